"""Bridges with default options, against imitations of the limits that cloud services document."""

import contextlib
import re
import socket
import ssl
import subprocess
import threading
import time

import pytest

from support.bridges import (
    CONNACK,
    PUBACK,
    PUBLISH,
    SUBACK,
    SUBSCRIBE,
    Call,
    FarSide,
    bodies,
    reports,
    section,
    start,
    wait_bodies,
    wait_until,
)
from support.certificates import Authority
from support.cluster import wait_for
from support.documents import source
from support.mqtt import Client, packet, text

pytestmark = pytest.mark.loopback_only
PUBREC, PUBREL, PUBCOMP, DUP = 0x50, 0x62, 0x70, 8
RETAIN = {"Hearsay-Retain": "1"}


class Cloud(FarSide):
    """Speaks MQTT 3.1.1 without the bridge bit. `judge(qos, retain)` returns "accept", "ignore" or "hang up" for a PUBLISH,
    and gets None as `retain` for a SUBSCRIBE."""

    def __init__(self, cluster, judge):
        super().__init__(cluster)
        self.judge, self.got, self.filters = judge, [], []
        self.listener.settimeout(None)
        cluster.closers.insert(0, lambda: self.listener.fileno() < 0 or self.listener.shutdown(socket.SHUT_RDWR))
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        with contextlib.suppress(OSError):
            while True:
                with Call(self.listener.accept()[0]) as call, contextlib.suppress(OSError, AssertionError, IndexError):
                    call.socket.settimeout(None)
                    if call.read_connect() == 4:
                        call.send(packet(CONNACK, b"\0\0"))
                        while (got := call.read()) and self.answer(call, *got):
                            pass

    def answer(self, call, first, body):
        kind, qos, retain = first & 0xF0, first >> 1 & 3, bool(first & 1)
        verdict = self.judge(qos, retain) if kind == PUBLISH else self.judge(body[-1], None) if first == SUBSCRIBE else "accept"
        if verdict == "accept" and kind == PUBLISH:
            rest = body[2 + body[1]:]
            self.got.append((rest[2 * bool(qos):].decode(), qos, retain))
            call.send(packet(PUBACK if qos == 1 else PUBREC, rest[:2]) * bool(qos))
        elif verdict == "accept" and first == SUBSCRIBE:
            self.filters.append(body[4:-1].decode())
            call.send(packet(SUBACK, body[:2] + body[-1:]))
        elif kind in (0x60, 0xC0):
            call.send(packet(PUBCOMP if kind == 0x60 else 0xD0, body[:2]))
        return verdict != "hang up"


@pytest.mark.long
@pytest.mark.parametrize("lacks_qos2, lacks_retain", [(True, False), (False, True), (True, True)])
def test_a_far_side_that_hangs_up_gets_everything_without_the_feature(cluster, lacks_qos2, lacks_retain):
    # Broken if such messages blocked the bridge or became dead letters, or if the bridge gave up the wrong feature.
    far = Cloud(cluster, lambda qos, retain: "hang up" if (lacks_qos2 and qos == 2) or (lacks_retain and retain) else "accept")
    site = start(cluster, section(far, "out = t"))
    with Client(site) as sensor:
        for i in range(4):
            sensor.publish("t", str(i), 2, retain=True)
    wait_for(lambda: far.got[-1:] == [("3", 1 if lacks_qos2 else 2, not lacks_retain)], 30, "the last message")
    wait_until(site, state="up", backlog=0, dead=0)
    assert list(dict.fromkeys(body for body, _, _ in far.got)) == list("0123")
    assert ("write qos = 1" in site.stderr()) >= lacks_qos2 and ("write retain = no" in site.stderr()) >= lacks_retain


@pytest.mark.long
def test_a_far_side_that_ignores_qos_2_gets_qos_1(cluster):
    # Broken if the bridge waited for ever for a SUBACK or PUBREC that AWS IoT Core never sends.
    far = Cloud(cluster, lambda qos, retain: "ignore" if qos == 2 else "accept")
    site = start(cluster, section(far, "out = t", "in = c", "timeout = 1s"))
    with Client(site) as sensor:
        sensor.publish("t", "1", 2)
    wait_for(lambda: far.got == [("1", 1, False)] and far.filters, 30, "the message and the subscription")
    assert "write qos = 1" in site.stderr() and "check the network" not in site.stderr()


@pytest.mark.long
@pytest.mark.parametrize("acks", ["1", "0"])
def test_a_backlog_outlasts_a_limit_of_100_messages_a_second(cluster, acks):
    # Broken if the bridge crawled, or lost the messages with QoS 0 that the far side drops in silence.
    bucket = {"left": 100.0, "at": time.monotonic()}

    def judge(_qos, _retain):
        now = time.monotonic()
        bucket.update(left=min(100, bucket["left"] + 100 * (now - bucket["at"])), at=now)
        bucket["left"] -= (is_taken := bucket["left"] >= 1)
        return "accept" if is_taken else "ignore"

    far = Cloud(cluster, judge)
    site = start(cluster, section(far, "out = t"))
    site.http("POST", f"/topics/t?acks={acks}", "\n".join(map(str, range(400))), {"Content-Type": "application/x-ndjson"})
    wait_for(lambda: len({body for body, _, _ in far.got}) == 400, 40, "all messages")
    assert "write rate = " in site.stderr() and reports(site)["up"]["dead"] == 0


def test_a_connect_without_user_properties_follows_a_refusal(cluster):
    # Broken if Azure Event Grid could not be reached, or only with MQTT 3.1.1.
    far = FarSide(cluster)
    site = start(cluster, section(far, "out = t"))
    with far.accept() as call:
        assert b"with" in call.expect(0x10)
        call.send(packet(CONNACK, b"\0\x83\0"))
    call = far.accept()
    connect = call.expect(0x10)
    assert connect[6] == 5 and b"with" not in connect
    call.send(packet(CONNACK, b"\0\0\0"))
    wait_until(site, state="up", failures=0)
    assert "write connect-properties = no" in site.stderr()


def test_a_bridge_without_in_rules_does_without_a_session(cluster):
    # Broken if a far side that allows only clean sessions, and worked with earlier releases, refused the bridge for ever.
    far = FarSide(cluster)
    site = start(cluster, section(far, "out = t", "protocol = 5"))
    with far.accept() as call:
        assert not call.expect(0x10)[7] & 2
        call.send(packet(CONNACK, b"\0\x87\0"))
    call = far.accept()
    assert call.expect(0x10)[7] & 2
    call.send(packet(CONNACK, b"\0\0\0"))
    wait_until(site, state="up")


def test_a_resumed_session_gets_the_same_ids_and_no_other_pubrel(cluster):
    # Broken if QoS 2 were delivered twice after a lost connection, or nats-server got a PUBREL without a cause.
    far = FarSide(cluster)
    site = start(cluster, section(far, "out = t"))
    with Client(site) as sensor:
        for body, qos in ("a", 1), ("b", 2), ("c", 2):
            sensor.publish("t", body, qos)
    with far.accept().welcome() as call:
        a, b, c = call.expect(PUBLISH | 2), call.expect(PUBLISH | 4), call.expect(PUBLISH | 4)
        call.send(packet(PUBREC, b[3:5]))
        assert call.expect(PUBREL) == b[3:5]
    call = far.accept().welcome(has_session=True)
    assert [call.expect(first) for first in (PUBLISH | DUP | 2, PUBREL, PUBLISH | DUP | 4)] == [a, b[3:5], c]
    call.send(packet(PUBACK, a[3:5]), packet(PUBCOMP, b[3:5]), packet(PUBREC, c[3:5]))
    call.send(packet(PUBCOMP, call.expect(PUBREL)))
    wait_until(site, sent=3, backlog=0)


def test_an_incoming_qos_2_is_stored_once_across_a_lost_connection(cluster):
    # Broken if the repeat were stored, or if a later message with the same id and body were taken for a repeat.
    far = FarSide(cluster)
    site = start(cluster, section(far, "in = c", "resend-retained = no", "protocol = 3.1.1"))
    message = text(b"c") + b"\0\7pay"
    with far.accept().welcome() as call:
        call.grant(2)
        call.send(packet(PUBLISH | 4, message))
    call = far.accept().welcome(has_session=True)
    for flags, count in (DUP, 1), (0, 2):
        call.send(packet(PUBLISH | flags | 4, message))
        call.send(packet(PUBREL, call.expect(PUBREC)))
        call.expect(PUBCOMP)
        assert bodies(site, "c") == ["pay"] * count


@pytest.mark.parametrize("rules, filters", [(["a/b -> x", "a/# -> y/#"], ["a/#"]), (["+/b -> x/+", "a/+ -> y/+"], ["+/+"])])
def test_a_far_side_without_identifiers_gets_filters_that_do_not_overlap(cluster, rules, filters):
    # Broken if a far side that sends a copy for each subscription made the bridge store a message twice.
    far = Cloud(cluster, lambda qos, retain: "accept")
    wait_until(start(cluster, section(far, *[f"in = {rule}" for rule in rules])), state="up")
    assert far.filters == filters


def test_identifiers_tell_the_copies_of_overlapping_subscriptions_apart(cluster):
    # Broken if both copies were stored, or if the identifier became a property of the message.
    far = FarSide(cluster)
    site = start(cluster, section(far, "in = +/b -> x/+", "in = a/+ -> y/+"))
    call = far.accept().welcome()
    subscriptions = [call.expect(SUBSCRIBE), call.expect(SUBSCRIBE)]
    call.send(*[packet(SUBACK, body[:2] + b"\0\1") for body in subscriptions])
    ids = [body[3:3 + body[2]] for body in subscriptions]
    for body, properties in (b"1", ids[1]), (b"1", ids[0]), (b"2", ids[1] + ids[0]):
        call.give(b"a/b", body, properties)
    assert bodies(site, "x/a") == ["1", "2"]
    with Client(site) as reader:
        reader.subscribe("$last/1/x/a")
        assert not hasattr(reader.next().properties, "SubscriptionIdentifier")


@pytest.mark.parametrize("name, extension, works", [
    ("127.0.0.1", "basicConstraints=CA:FALSE", True), ("127.0.0.2", "basicConstraints=CA:FALSE", False),
    ("127.0.0.1", "subjectAltName=DNS:other.test", False)])
def test_a_home_made_certificate(cluster, tmp_path, name, extension, works):
    # Broken if ca-file could not hold the far side's own certificate, or if a common name counted beside other names.
    ca, far, cert, key = Authority(tmp_path / "ca"), FarSide(cluster), tmp_path / "far.crt", tmp_path / "far.key"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", f"/CN={name}",
                    "-addext", extension, "-CA", ca.cert, "-CAkey", ca.cert.with_suffix(".key"), "-keyout", key, "-out", cert],
                   check=True, capture_output=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(cert, key)
    site = start(cluster, section(f"mqtts://{far.ip}:{far.port}", "out = t", f"ca-file = {cert}"))
    if works:
        far.accept(tls).welcome()
        wait_until(site, state="up")
    else:
        with pytest.raises(OSError):
            far.accept(tls).welcome()
        wait_for(lambda: "mismatch" in reports(site)["up"]["last_error"], what="the error")


@pytest.mark.ci
def test_a_thousand_rules_in_each_direction(cluster):
    # Broken if a rule beyond the 64th did not work, or were new again after a restart.
    hub = start(cluster)
    site = start(cluster, section(hub, *[f"{way} = {way}/{i}" for way in ("out", "in") for i in range(1000)], "protocol = 3.1.1"))
    for body in "12":
        wait_until(site, state="up")
        site.publish("out/999", body, headers=RETAIN)
        hub.publish("in/999", body, headers=RETAIN)
        wait_bodies(hub, "out/999", list("12"[:int(body)]))
        wait_bodies(site, "in/999", list("12"[:int(body)]))
        site.restart()


@pytest.mark.parametrize("name, topic, forbids", [
    ("aws", "sensors/a", lambda qos, retain: qos == 2), ("azure", "sensors/a", lambda qos, retain: qos == 2),
    ("things", "lora/a/down", lambda qos, retain: qos or retain), ("victron", "victron-write/a", lambda qos, retain: False)])
def test_the_sections_of_the_guide_need_no_second_attempt(cluster, name, topic, forbids):
    # Broken if a section of the guide had a mistake, or broke a limit that its service documents.
    far = Cloud(cluster, lambda qos, retain: "hang up" if forbids(qos, retain) else "accept")
    lines = re.search(rf'^    \[bridge "{name}"\]\n((    .*\n)+)', source("docs/guides/CLOUDS.md"), re.M)[1].split("\n")
    site = start(cluster, section(far, *[line.strip() for line in lines if not re.match(" *(url|cert-file|key-file|credentials) ", line)]))
    wait_until(site, state="up")
    with Client(site) as sensor:
        sensor.publish(topic, "1", 2, retain=True)
    wait_until(site, sent=1, failures=0)
    assert len(far.filters) == 1
