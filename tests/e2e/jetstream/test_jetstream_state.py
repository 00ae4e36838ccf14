"""Broken if, with engine = jetstream, a fault of brokers or servers loses a session, a will or the users.

What sessions and users do without faults is tested with both engines: see the marker `both_engines`."""
import base64
import json
import random
import re
import signal
import struct
import threading
import time

import pytest

from support import nats
from support.cluster import pause, wait_for
from support.jetstream import RECOVERY_S, Meddler, Worker, broker_of, needs_nats, publish_lines, serve, wait_not_ready
from support.mqtt import Wire, packet, subscribe, text
from support.owned_sessions import NEW, PING, RESUMED, Device, visit
from support.users import basic, digest

pytestmark = [pytest.mark.long, needs_nats]
CLIENTS, RECORDS = "hearsay-hearsay-clients", "hearsay-hearsay-records"
PUBACK, PUBREC, PUBREL, PUBCOMP = 0x40, 0x50, 0x62, 0x70
SESSION_WRITE, MESSAGE_WRITE = b"HPUB hearsay.hearsay.clients.session.", b"HPUB hearsay.hearsay.log."
UNAVAILABLE = (0, 3)
BOSS = basic("boss", "secret")


def start(cluster, count, servers=1, **settings):
    servers = serve(cluster, servers, **settings)
    brokers = [broker_of(cluster, *servers.options(), ready=False) for _ in range(count)]
    for b in brokers:
        b.wait_ready(60)
    return servers, *brokers


def meddled_broker(cluster, servers, **changes):
    b = broker_of(cluster, *Meddler(cluster, servers[0], **changes).options, "--streams", "2", ready=False)
    b.wait_ready(60)
    return b


def forget_keys(server):
    """Shortens the duplicate_window of both streams, and waits until it has passed."""
    with nats.Direct(server) as direct:
        for i in range(2):
            config = direct.api(f"STREAM.INFO.hearsay-hearsay-{i}")["config"]
            # NATS 2.15 sometimes keeps ids for the previous window after an update, so both windows are short.
            for window_ns in 200_000_000, 100_000_000:
                direct.api(f"STREAM.UPDATE.hearsay-hearsay-{i}", {**config, "duplicate_window": window_ns})
            probe = f"hearsay.hearsay.log.{i}.probe", b"", "Nats-Msg-Id: probe\r\n"
            direct.request(*probe)
            wait_for(lambda: "duplicate" not in direct.request(*probe))


def wills(broker):
    return sorted(m["topic"] for m in broker.read_all("will/%23"))


def session_subjects(direct):
    info = direct.api(f"STREAM.INFO.{CLIENTS}", {"subjects_filter": "hearsay.hearsay.clients.session.*"})
    return list(info["state"].get("subjects", ()))


def stored_value(direct):
    """Returns the subject and the bytes of the only session."""
    subject, = session_subjects(direct)
    return subject, base64.b64decode(direct.api(f"STREAM.MSG.GET.{CLIENTS}", {"last_by_subj": subject})["message"]["data"])


# ---- sessions and wills


def test_an_absent_session_is_in_no_broker(cluster):
    servers, a, b = start(cluster, 2)
    for name in "pqrst":
        d = Device(a, name, None)
        d.subscribe("for/" + name)
        d.leave()
    wait_for(lambda: a.metric("mqtt_sessions") == 0)

    def list_in_parts():
        found, position = [], 0
        while position is not None:
            part = b.http("GET", f"/sessions?all=1&limit=2&from={position}").json()
            found += [(s["client"], s["connected"], s["first_filters"], s["left_reason"]) for s in part["sessions"]]
            position = part["next"]
        return sorted(found)
    wait_for(lambda: list_in_parts() == [(name, False, ["for/" + name], "disconnected") for name in "pqrst"])
    assert b.cli("clients", "end", "p").returncode == 0
    assert [visit(a, name, None) for name in "pq"] == [NEW, RESUMED]
    for name in "pqrst":
        visit(b, name, None, clean=True)
    with nats.Direct(servers[0]) as direct:
        wait_for(lambda: not session_subjects(direct), what="the ended sessions to leave the bucket")


def test_a_resume_takes_one_write(cluster):
    servers, a = start(cluster, 1)
    sent = []
    b = meddled_broker(cluster, servers, up=lambda op: sent.append(op) or op)
    d = Device(a, "d", None)
    d.subscribe("for/d")
    d.leave()
    with Device(b, "d", None) as d:
        assert d.answer == RESUMED and sum(op.startswith(SESSION_WRITE) for op in sent) == 1
        a.http("POST", "/topics/for/d?acks=0", b"at most once")
        assert d.read() == (0x30, text(b"for/d") + b"at most once")
        b.kill()
    with Device(a, "d", None) as d:  # that one write has said that the client was connected
        a.publish("for/d", "next")
        assert d.message() == "next"


@pytest.mark.parametrize("removed", [None, 1, 5])
def test_a_resumed_session_reads_only_its_own_messages(cluster, removed):
    servers = serve(cluster)
    b = broker_of(cluster, *servers.options(1))
    with Device(b, "resident", None) as resident, nats.Direct(servers[0]) as direct:
        resident.subscribe("end")  # so the broker learns the topics of all messages
        a = broker_of(cluster, *servers.options(1))
        d = Device(a, "d", None)
        d.subscribe("for/0")
        d.leave()
        publish_lines(a, [{"topic": f"for/{i}", "body": str(k)} for k in range(40) for i in range(10)])
        a.publish("end", "x")
        resident.message()
        if removed:
            direct.api("STREAM.MSG.DELETE.hearsay-hearsay-0", {"seq": 10 * removed + 1, "no_erase": True})
        before, missed = b.metric("nats_reads_total"), [str(k) for k in range(40) if k != removed]
        with Device(b, "d", None) as d:
            assert [d.message() for _ in missed] == missed
        assert removed or b.metric("nats_reads_total") - before <= 40


def test_wills_of_dead_and_frozen_brokers_are_sent_once(cluster):
    _, killed, frozen, other = start(cluster, 3)
    with Device(killed, "lost", None, clean=True, will=True), Device(killed, "back", None, will=True), \
            Device(frozen, "stays", None, will=True) as stays, Device(frozen, "moves", None, will=True) as moves:
        Device(killed, "polite", None, will=True).leave()
        wait_for(lambda: killed.metric("mqtt_sessions") == 2)
        killed.publish("after/the/release", "x")
        killed.kill()
        frozen.pause()
        moves.close()
        with Device(other, "back", None, will=True) as back, Device(other, "moves", None, will=True) as moved:
            assert back.answer == moved.answer == RESUMED
            assert {"will/back", "will/moves"} <= set(wills(other))  # before CONNACK, and so before any birth message
            wait_for(lambda: len(wills(other)) >= 4, 40)
            frozen.resume()
            assert stays.read() is None  # its will is out, so it has to announce itself again
            wait_for(lambda: frozen.metric("mqtt_sessions") == 0)
            assert back.is_served() and moved.is_served()
            assert wills(other) == ["will/back", "will/lost", "will/moves", "will/stays"]


@pytest.mark.parametrize("then", ["recovers", "dies"])
def test_a_will_stays_in_the_servers_until_it_is_stored(cluster, then):
    servers, other = start(cluster, 1)
    is_leaderless = True

    def misdirect(op):
        return op.replace(MESSAGE_WRITE, b"HPUB nobody.") if is_leaderless else op
    a = meddled_broker(cluster, servers, up=misdirect)
    Device(a, "d", None, will=True).close()
    wait_for(lambda: a.stderr().count("may not have been stored") >= 2, 30, "the will to fail twice")
    if then == "dies":
        a.kill()
    else:
        is_leaderless = False
        wait_for(lambda: wills(other))
    assert visit(other, "d", None) == RESUMED
    assert wills(other) == ["will/d"]


@pytest.mark.parametrize("when", ["soon", "late"])
def test_a_qos2_publish_that_only_the_log_has_is_not_stored_twice(cluster, when):
    servers, b = start(cluster, 1)
    dying = threading.Event()

    def drop_later_writes(op):
        if op.startswith(MESSAGE_WRITE) and b"first" in op:
            dying.set()
        return b"" if (dying.is_set() and op.startswith(SESSION_WRITE)) or b"third" in op else op

    def publishes(first, bodies):
        return [packet(first, text(b"once") + bytes([0, i]) + body.encode()) for i, body in enumerate(bodies, 7)]

    def complete(d, first, bodies):
        ids = [bytes([0, 7 + i]) for i in range(len(bodies))]
        d.send(*publishes(first, bodies))
        assert [d.read() for _ in ids] == [(PUBREC, i) for i in ids]
        d.send(*(packet(PUBREL, i) for i in ids))
        assert [d.read() for _ in ids] == [(PUBCOMP, i) for i in ids]

    def stored():
        return [m["body"] for m in b.read_all("once") if m["body"] != "noise"]
    a, bodies = meddled_broker(cluster, servers, up=drop_later_writes), ["first", "second", "third"]
    publish_lines(b, [{"topic": topic, "body": "noise"} for topic in ["once", *"abcd"] * 20])
    with Device(a, "meter", None) as d:
        d.send(*publishes(0x34, bodies))
        wait_for(lambda: stored() == bodies[:2])
        a.kill()
    if when == "late":
        forget_keys(servers[0])
        b.restart()
    with Device(b, "meter", None) as d:
        for count, first in enumerate((0x3C, 0x34, 0x3C), 1):  # the repeats, and new messages with their packet ids
            complete(d, first, bodies)
            assert stored() == bodies * count


def test_simultaneous_connections_leave_one_owner(cluster):
    _, *brokers = start(cluster, 3)

    def is_served(wire):
        try:
            wire.send(PING)
            return wire.read() is not None
        except ConnectionError:
            return False
    for attempt in range(20):  # the first attempt of each client id finds no session
        wires = [Wire(b) for b in brokers * 2]
        for w in wires:
            w.send(packet(0x10, text(b"MQTT") + b"\4\0\0\0" + text(b"twin%d" % (attempt // 4))))
        for w in wires:
            w.read()
        wait_for(lambda: sum(map(is_served, wires)) == 1, what="one connection to remain")
        for w in wires:
            w.close()


def test_a_write_that_loses_a_tie_is_not_acknowledged(cluster):
    servers, _ = start(cluster, 1, servers=3)

    def add_rival(op):
        """Another broker takes the session at the same moment, so its write has the same headers."""
        if not (op.startswith(SESSION_WRITE) and b"too/late" in op):
            return op
        rival = bytearray(re.sub(rb" _INBOX\S+", b"", op, count=1))
        rival[rival.index(b"\4tied") - 2] ^= 1  # the claim's id precedes the client's
        return rival + op
    with Device(meddled_broker(cluster, servers, up=add_rival), "tied", None) as d:
        d.send(subscribe(b"too/late"))
        assert d.read() is None


def roomy_and_full_brokers(cluster, reserve):
    """Returns two brokers of a server that has 1 GiB free and the session of "d".  The second has this disk-reserve."""
    servers, roomy = start(cluster, 1, jetstream="max_file_store: 1GB")
    assert visit(roomy, "d", None) == NEW
    full = broker_of(cluster, *servers.options(), f"--disk-reserve={reserve}", f"--nats-monitor=http://127.0.0.1:{servers[0].monitor}")
    wait_for(lambda: full.metric("disk_works") == 0)
    return roomy, full


def test_full_servers_take_no_new_sessions(cluster):
    _, full = roomy_and_full_brokers(cluster, "3G")
    assert [visit(full, "d", None), visit(full, "new", None), visit(full, "new", None, clean=True)] == [RESUMED, UNAVAILABLE, NEW]


def test_wills_may_use_half_of_the_reserve(cluster):
    roomy, full = roomy_and_full_brokers(cluster, "1500M")
    for _ in range(5):
        with Device(full, "d", None, will=True) as d:
            assert d.answer == RESUMED
    full.kill()
    assert visit(roomy, "d", None) == RESUMED
    assert wills(roomy) == ["will/d"] * 5


def test_a_will_waits_in_full_servers(cluster):
    roomy, full = roomy_and_full_brokers(cluster, "3G")
    Device(full, "d", None, will=True).close()
    assert visit(full, "d", None) == UNAVAILABLE
    full.kill()
    assert visit(roomy, "d", None) == RESUMED
    assert wills(roomy) == ["will/d"]


def test_damaged_and_oversized_sessions(cluster):
    servers, b = start(cluster, 1, settings="max_payload: 8192")
    with Device(b, "d", None, will=True) as d, nats.Direct(servers[0]) as direct:
        d.subscribe("a/#")
        b.publish("a/b", "in flight")
        d.message()
        d.subscribe("b/+")
        subject, value = stored_value(direct)
        d.send(*(subscribe(b"%0200d" % i) for i in range(30)))
        assert {d.read()[1][2] for _ in range(30)} == {1, 0x80}
        d.leave()
        for at in range(0, len(value), 7):
            for damaged in value[:at], value[:at] + b"\xff" + value[at + 1:]:
                direct.request(subject, damaged)
                assert b.http("GET", "/sessions?all=1").json()["missing"] == []
                with Wire(b) as w:
                    w.send(packet(0x10, text(b"MQTT") + b"\4\0\0\0" + text(b"d")))
                    w.read()
    wait_for(lambda: b.metric("mqtt_sessions") == 0)


class Roamer(Worker):
    """A device that keeps its side of the session.  It publishes numbers to itself, and often changes its broker."""

    def __init__(self, name, brokers, qos):
        super().__init__(name, brokers)
        self.qos, self.topic, self.is_subscribed, self.publishes = qos, f"to/{name}".encode(), False, True
        self.count, self.unfinished, self.held, self.got = 0, {}, set(), []

    def work(self, broker):
        with Wire(broker) as w:
            w.socket.settimeout(3)
            w.send(packet(0x10, text(b"MQTT") + b"\4\0\0\0" + text(self.name.encode())))
            is_present, code = self.read(w)[1]
            if code:
                raise ConnectionRefusedError
            assert is_present or not self.is_subscribed, "the session is lost"
            if not self.is_subscribed:
                w.send(subscribe(self.topic, self.qos))
                self.is_subscribed = self.read(w)[0] == 0x90
            w.send(*self.unfinished.values())
            for _ in range(random.randrange(200)):
                packet_id = struct.pack("!H", self.count % 20 + 1)
                if self.publishes and packet_id not in self.unfinished and self.count < len(set(self.got)) + 5:
                    body = text(self.topic) + packet_id + b"%d" % self.count
                    self.unfinished[packet_id] = packet(0x38 | self.qos << 1, body)
                    self.count += 1
                    w.send(packet(0x30 | self.qos << 1, body))
                    pause(0.005)
                else:
                    self.answer(w, *self.read(w))

    @staticmethod
    def read(wire):
        if got := wire.read():
            return got
        raise ConnectionResetError

    def answer(self, w, first, body):
        if first >> 4 == 3:
            packet_id, number = body[2 + len(self.topic):][:2], int(body[4 + len(self.topic):])
            if packet_id not in self.held:
                self.got.append(number)
            if self.qos == 2:
                self.held.add(packet_id)
            w.send(packet(PUBREC if self.qos == 2 else PUBACK, packet_id))
        elif first == PUBREL:
            self.held.discard(body)
            w.send(packet(PUBCOMP, body))
        elif first == PUBREC:
            self.unfinished[body] = packet(PUBREL, body)
            w.send(self.unfinished[body])
        else:
            del self.unfinished[body]


def test_sessions_outlive_brokers_and_servers(cluster):
    servers, *brokers = start(cluster, 3, servers=3)
    devices = [Roamer(f"d{i}", random.sample(brokers, 3), 1 + (i > 1)) for i in range(6)]
    began = time.monotonic()
    for d in devices:
        cluster.closers.append(lambda d=d: setattr(d, "stops", True))
        d.start()

    def wait_for_progress(after):
        before = [d.count for d in devices]
        wait_for(lambda: all(d.failure or d.count > n + 30 for d, n in zip(devices, before)), RECOVERY_S, f"messages after {after}")
        assert not [d.failure for d in devices if d.failure]
        print(f"{time.monotonic() - began:5.1f} s: messages go on after {after}")
    wait_for_progress("the start")
    for b, end in (brokers[0], "kill"), (brokers[1], "stop"), (brokers[2], "kill"):
        getattr(b, end)()
        b.start(ready=False)
        wait_for_progress(f"a broker's {end}")
    brokers[0].pause()
    wait_for_progress("a broker froze")
    brokers[0].resume()
    with nats.Direct(servers[0]) as direct:
        servers.named(direct.api(f"STREAM.INFO.{CLIENTS}")["cluster"]["leader"]).kill()
    wait_for_progress("the death of the bucket's leader")
    for d in devices:
        d.publishes = False
    wait_for(lambda: all(len(set(d.got)) == d.count and not d.unfinished for d in devices), RECOVERY_S, "all messages")
    for d in devices:
        assert not d.failure and sorted(d.got if d.qos == 2 else set(d.got)) == list(range(d.count))
    print([(d.qos, d.count, len(d.got)) for d in devices])


# ---- users


def close_cluster(broker):
    for name, members in ("boss", {"hash": digest("secret"), "role": "admin"}), ("anonymous", {}):
        assert broker.http("POST", f"/users/{name}", json.dumps({"add": True, **members})).status == 200


def statuses(broker):
    return [broker.http("POST", "/topics/t", b"x", who).status for who in ({}, BOSS)]


@pytest.mark.parametrize("accident", ["PURGE", "DELETE"])
def test_lost_users_never_open_a_broker(cluster, accident):
    servers, a = start(cluster, 1)
    close_cluster(a)
    a.kill()
    a.start()
    assert statuses(a) == [401, 201]
    with nats.Direct(servers[0]) as direct:
        wait_for(lambda: "hearsay-hearsay-has-users" in direct.api("STREAM.NAMES")["streams"])
        direct.api(f"STREAM.{accident}.{RECORDS}")
        newcomer = broker_of(cluster, *servers.options(), ready=False)
        for b in a, newcomer:
            wait_not_ready(b, "has lost users")
            assert statuses(b) == [503, 503] and visit(b, "x", None, clean=True) == (0, 3)
        assert newcomer.http("GET", "/sessions?all=1").status == 401
        direct.api("STREAM.DELETE.hearsay-hearsay-has-users")
    a.restart()
    assert statuses(a) == [201, 201]


def test_a_user_of_the_file_hides_a_stored_one_only_while_it_is_there(cluster, tmp_path):
    servers, a = start(cluster, 1)
    close_cluster(a)
    config = tmp_path / "hearsay.conf"
    config.write_text(f'[user "anonymous"]\npublish = #\n[user "boss"]\nhash = {digest("another")}\n')
    b = broker_of(cluster, *servers.options(), "--config", "hearsay.conf")
    assert statuses(b) == [201, 401]
    config.write_text("# no users\n")
    b.process.send_signal(signal.SIGHUP)
    wait_for(lambda: statuses(b) == [401, 201])


def test_a_broker_that_cannot_read_its_users_serves_nobody(cluster):
    servers, a = start(cluster, 1)
    close_cluster(a)
    with Wire(a) as w:
        w.send(packet(0x10, text(b"MQTT") + b"\4\xc2\0\0" + text(b"x") + text(b"boss") + text(b"secret")))
        assert w.read() == (0x20, b"\0\0")
        servers[0].pause()
        w.socket.settimeout(40)
        assert w.read() is None
    assert "cannot read its users" in a.http("GET", "/users", headers=BOSS).json()["detail"]
    servers[0].resume()
    wait_for(lambda: statuses(a) == [401, 201], 30)
