"""What a bridge does with the limits, refusals and faults of a scripted far side, and with wrong options."""

import contextlib
import socket
import sqlite3
import ssl

import pytest

from support.bridges import (
    CONNACK,
    PINGREQ,
    PINGRESP,
    PUBACK,
    PUBLISH,
    UNSUBSCRIBE,
    FarSide,
    bodies,
    configure,
    reports,
    section,
    start,
    wait_bodies,
    wait_until,
)
from support.certificates import Authority
from support.cluster import hearsay, wait_for
from support.mqtt import Client, packet, text
from support.users import add, digest

pytestmark = pytest.mark.loopback_only
SECRET = "never-to-be-shown"


def test_the_limits_in_connack_count(cluster):
    # Broken if the bridge exceeded a limit, for which a broker would disconnect it again and again.
    far = FarSide(cluster)
    site = start(cluster, section(far, "out = t"))
    with Client(site) as sensor:
        for body in "1", "x" * 300, "2", "3":
            sensor.publish("t", body, 2, retain=True)
    # Receive Maximum 2, Maximum QoS 1, no retain, Maximum Packet Size 256, Server Keep Alive 1
    call = far.accept().welcome(bytes.fromhex("210002 2401 2500 2700000100 130001"))
    first, second = call.take(b"1"), call.take(b"2")
    call.expect(PINGREQ)
    call.send(packet(PINGRESP), first)
    call.send(second, call.take(b"3"))
    wait_until(site, sent=3, dead=1, backlog=0)


def test_a_missing_puback_leads_to_the_next_address(cluster):
    # Broken if a broker that answers pings but acknowledges nothing held the bridge for ever.
    deaf, spare = FarSide(cluster), FarSide(cluster)
    site = start(cluster, section(deaf, f"url = mqtt://{spare.ip}:{spare.port}", "out = t", "timeout = 1s"))
    site.publish("t", "1")
    call = deaf.accept().welcome()
    call.take(b"1")
    while call.read():
        call.send(packet(PINGRESP))
    call = spare.accept().welcome()
    call.send(call.take(b"1"))
    wait_until(site, sent=1, dead=0)
    assert "no acknowledgement within 1 s" in reports(site)["up"]["last_error"]


def test_a_passing_refusal_changes_no_order(cluster):
    # Broken if one "quota exceeded" made a dead letter, or let the next message overtake.
    far = FarSide(cluster)
    site = start(cluster, section(far, "out = t"))
    site.publish("t", "1")
    site.publish("t", "2")
    call = far.accept().welcome()
    call.send(*[packet(0x40, call.take(body)[2:] + b"\x97") for body in (b"1", b"2")])
    call.send(call.take(b"1"))
    call.send(call.take(b"2"))
    wait_until(site, sent=2, dead=0, state="up")


def start_with_backlog(cluster, *texts):
    """Returns a site that sends these messages one at a time, and its connection."""
    far = FarSide(cluster)
    site = start(cluster, section(far, "out = t", "in-flight = 1"))
    for body in texts:
        site.publish("t", body)
    return site, far.accept().welcome()


def answer(call, reason, texts):
    """Expects a message for each word of `texts`, and answers it with this reason code."""
    for body in texts.split():
        call.send(packet(PUBACK, call.take(body.encode())[2:] + bytes([reason])))


@pytest.mark.long
def test_no_probe_overtakes_while_a_quota_is_briefly_exceeded(cluster):
    # Broken if a hub that was busy for a few seconds got a later message first.
    site, call = start_with_backlog(cluster, "1", "2")
    answer(call, 0x97, "1 1 1 1")
    answer(call, 0, "1 2")
    wait_until(site, sent=2, dead=0, backlog=0)


@pytest.mark.long
def test_a_refused_probe_is_offered_again_before_a_later_one(cluster):
    # Broken if 3 overtook 2, which had only met a passing fault.
    site, call = start_with_backlog(cluster, "bad", "2", "3")
    answer(call, 0x80, "bad bad bad 2 bad")
    answer(call, 0, "2")
    answer(call, 0x80, "bad")
    answer(call, 0, "3")
    wait_until(site, sent=2, dead=1, backlog=0)


def test_a_probe_that_has_overtaken_is_repeated_in_its_place(cluster):
    # Broken if the far side were left with "open" as the topic's last value.
    site, call = start_with_backlog(cluster, "open", "closed")
    answer(call, 0x87, "open")
    answer(call, 0, "closed open closed")
    wait_until(site, sent=2, dead=0, backlog=0)


@pytest.mark.parametrize("protocol, size", [("3.1.1", (17 << 20) - 9), ("3.1.1", 40 << 20), ("5", 18 << 20)])
def test_a_huge_incoming_message_blocks_no_other(cluster, protocol, size):
    # Broken if the bridge hung up, because the far side would send the same message after each reconnect.
    far, properties = FarSide(cluster), b"\0" * (protocol == "5")
    site = start(cluster, section(far, "in = c", f"protocol = {protocol}"))
    call = far.accept().welcome()
    call.grant()
    messages = {b"\0\1": b"before", b"\0\2": bytes(size), b"\0\3": b"after"}
    call.send(*[packet(PUBLISH | 2, text(b"c") + number + properties + body) for number, body in messages.items()])
    assert [call.expect(PUBACK) for _ in messages] == list(messages)
    assert bodies(site, "c") == ["before", "after"] and reports(site)["up"]["failures"] == 0
    assert site.stderr().count("larger than max-message") == 1


@pytest.mark.parametrize("damage, keeps_session", [
    ("body = CAST(replace(CAST(body AS TEXT), 'cursor', 'bursor') AS BLOB)", True),
    ("key = replace(key, 'bridge', 'bridgd')", True),
    ("body = zeroblob(9)", False),
    ("key = key || 'x', body = zeroblob(9)", False)], ids=["cursor", "key", "body", "both"])
def test_a_damaged_position_skips_no_message(cluster, damage, keeps_session):
    # Broken if the bridge began at the end of the log, or needlessly left its session at the hub.
    hub = start(cluster)
    lines = section(hub, "out = t", "in = c")
    site = start(cluster, lines)
    site.publish("t", "1")
    wait_until(site, sent=1)
    configure(site)
    site.publish("t", "2")
    hub.publish("c", "waited")
    site.stop()
    with contextlib.closing(sqlite3.connect(site.db)) as db, db:
        assert db.execute(f"UPDATE promises SET {damage} WHERE key LIKE 'section/bridge/%'").rowcount == 1
    configure(site, lines, section(hub, "out = t -> new", name="new"))
    site.start()
    site.publish("t", "3")
    wait_bodies(hub, "t", ["1", "2", "3"])
    assert site.stderr().count('bridge "up": its saved position is damaged') == 1
    if keeps_session:
        wait_bodies(site, "c", ["waited"])
        wait_bodies(hub, "new", ["3"])


def test_older_brokers_get_older_dialects(cluster):
    # Broken if a broker without MQTT 5, or without Mosquitto's bridge bit, could not be reached.
    far = FarSide(cluster)
    site = start(cluster, section(far, "in = c"))
    with far.accept() as call:
        assert call.read_connect() == 5
        call.send(packet(CONNACK, b"\0\1"))
    with far.accept() as call:
        assert call.read_connect() == 0x84
    call = far.accept().welcome()
    assert (call.level, call.grant()) == (4, (b"c", 2))
    wait_until(site, state="up", failures=0)


def test_subscriptions_follow_the_rules(cluster):
    # Broken if a removed rule stayed in the far side's session, or a refused one went unnoticed.
    far = FarSide(cluster)
    site = start(cluster, section(far, "in = old", "qos = 1"))
    assert far.accept().welcome().grant() == (b"old", 0x1D)
    wait_until(site, state="up")
    configure(site, section(far, "in = new"))
    call = far.accept().welcome(has_session=True)
    assert call.expect(UNSUBSCRIBE).endswith(b"old") and call.grant(0x87)[0] == b"new"
    wait_until(site, state="paused")
    assert "refuses the subscription to new: not authorized" in site.stderr()
    configure(site, section(far, "in = a/#/b"))
    call.give(b"new", b"the old options still count")


def test_only_wanted_messages_get_in(cluster):
    # Broken if the far side could write outside the rules, or a message could cross bridges for ever.
    far = FarSide(cluster)
    site = start(cluster, "max-message = 1K", section(far, "in = x/# -> #", "out = probe"))
    call = far.accept().welcome()
    call.grant()
    for topic in b"other", b"x", b"x/$hearsay/records", b"x/$SYS/a", b"x/a\nb", b"x/" + b"a" * 600:
        call.give(topic, b"bad")
    call.give(b"x/t", b"bad" * 1000)
    call.give(b"x/t", b"bad", b"\x26" + text(b"k") + text(b"v" * 20000))
    site.publish("probe", "body")
    body_hash = call.expect(0x32).split(b"bridge-via")[1][2:10]
    for hops in 8, 7:
        call.give(b"x/%d" % hops, b"body", b"\x26" + text(b"bridge-via") + text(body_hash + b",0123456789abcdef" * hops))
    assert reports(site)["up"]["received"] == 1 and bodies(site, "7") == ["body"]


def test_tls_has_the_name_the_protocol_and_the_certificate(cluster, tmp_path):
    # Broken if a cloud broker that needs SNI, ALPN and a client certificate could not be used.
    ca, far, names = Authority(tmp_path / "ca"), FarSide(cluster), []
    server, own = ca.issue("hub.test"), ca.issue("site7")
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=ca.cert)
    tls.load_cert_chain(server, server.with_suffix(".key"))
    tls.set_alpn_protocols(["x-mqtt"])
    tls.verify_mode, tls.sni_callback = ssl.CERT_REQUIRED, lambda _socket, name, _context: names.append(name)
    site = start(cluster, section(f"mqtts://{far.ip}:{far.port}", "out = t", "server-name = hub.test", "alpn = x-mqtt",
                                  f"ca-file = {ca.cert}", f"cert-file = {own}", f"key-file = {own.with_suffix('.key')}"))
    call = far.accept(tls).welcome()
    assert (names, call.socket.selected_alpn_protocol()) == (["hub.test"], "x-mqtt")
    assert call.socket.getpeercert()["subject"] == ((("commonName", "site7"),),)
    wait_until(site, state="up")


@pytest.mark.long
def test_each_fault_gives_one_line_and_holds_up_nothing(cluster, tmp_path):
    # Broken if a fault filled the log, had no clear reason, showed a secret or stopped another bridge.
    ca = Authority(tmp_path / "ca")
    hub, expired = (start(cluster, f"tls-cert = {cert}", f"tls-key = {cert.with_suffix('.key')}")
                    for cert in (ca.issue("localhost"), ca.issue("localhost", -60)))
    add(hub, "site", hash=digest("right"), publish=["#"])
    add(hub, "anonymous")
    (tmp_path / "right").write_text("site\r\nright\r\n")
    (tmp_path / "wrong").write_text(f"site:{SECRET}\n")
    scripts = {"junk": b"SSH-2.0\r\n", "huge": b"\x20\xff\xff\xff\x7f", "malformed": b"\x20\3\0\0\0\x32\1\0",
               "endless": b"HTTP/1.1 101 OK\r\n" + b"a: b\r\n" * 5000, "missing": b"HTTP/1.1 404 No\r\n\r\n"}
    far = {name: FarSide(cluster) for name in [*scripts, "silent"]}
    faults = {
        "password": (hub, "credentials = wrong", "check the user and password"),
        "untrusted": (f"mqtts://localhost:{hub.port}", "", "unable to get local issuer certificate"),
        "misnamed": (f"mqtts://127.0.0.1:{hub.port}", f"ca-file = {ca.cert}", "set the option server-name"),
        "renamed": (f"mqtts://localhost:{hub.port}", f"ca-file = {ca.cert}\nserver-name = hub.test", "set the option server-name"),
        "expired": (f"mqtts://localhost:{expired.port}", f"ca-file = {ca.cert}", "certificate has expired"),
        "nameless": ("mqtt://hub.invalid", "", "does not resolve"),
        "closed": ("mqtt://127.0.0.1:1", "", "connection was refused"),
        "silent": (far["silent"], "timeout = 1s", "no answer within 1 s"),
        "junk": (far["junk"], "", "is not MQTT"),
        "huge": (far["huge"], "", "is not MQTT"),
        "malformed": (far["malformed"], "", "malformed packet"),
        "endless": (f"ws://127.0.0.1:{far['endless'].port}", "", "does not speak WebSocket"),
        "missing": (f"ws://127.0.0.1:{far['missing'].port}/?token={SECRET}", "", "HTTP status 404"),
    }
    site = start(cluster, section(hub, "out = t", "credentials = right"),
                 *[section(url, "out = t", line, name=name) for name, (url, line, _) in faults.items()])
    site.publish("t", "1")
    for name, script in list(scripts.items()) * 2:
        call = far[name].accept()
        call.socket.recv(1, socket.MSG_PEEK)
        call.send(script)
    wait_bodies(hub, "t", ["1"])
    wait_for(lambda: all(reports(site)[name]["failures"] >= 2 for name in faults), what="two failures of each")
    for name, (_, _, reason) in faults.items():
        [line] = [line for line in site.stderr().splitlines() if f'bridge "{name}"' in line]
        assert reason in line
    assert SECRET not in site.stderr() + str(site.cluster()) + site.cli("status").stdout + str(site.http("GET", "/metrics").body)
    (tmp_path / "wrong").write_text("site:right")
    configure(site, section(hub, "out = t", "credentials = wrong", name="password"))
    wait_until(site, "password", sent=1)


def check(folder, *lines):
    (folder / "hearsay.conf").write_text("\n".join(lines) + "\n")
    done = hearsay("broker", "--check-config", "--config", "hearsay.conf", cwd=folder)
    assert (done.returncode == 0) == ("are fine" in done.stderr) and SECRET not in done.stderr
    return done.stderr


def test_wrong_options_are_explained(tmp_path):
    # Broken if a mistake showed only later, as a bridge that never connects.
    for url, line, says in [
        ("hub", "", "begins with mqtt://"), (f"mqtt://site:{SECRET}@hub", "", "option credentials"),
        ("mqtt://hub:0", "", "1 to 65535"), ("mqtt://[::1", "", "in brackets"), ("mqtt://hub/t", "", "have a path"),
        ("mqtt://a mqtt://b", "", "commas"), ("mqtt://a," * 9, "", "at most 8"), ("wss://[::1]:8/a?b", "", "are fine"),
        ("mqtt://hub", "out = a/# -> b", "same wildcards"), ("mqtt://hub", "out = t -> u", "two rules"),
        ("mqtt://hub", "in = $SYS/#", "rename"), ("mqtt://hub", "in = # -> $hearsay/#", "$hearsay/"),
        ("mqtt://hub", "out = u qos=3", "qos=keep"), ("mqtt://hub", "status-topic = a/#", "status-topic"),
        ("mqtt://hub", "\n".join(f"in = {i}" for i in range(1001)), "at most 1000"),
        ("mqtt://hub", "qos = 3", "keep, 0"), ("mqtt://hub", "start = soon", "earliest"),
        ("mqtt://hub", f"credentials = site:{SECRET}", "cannot read"), ("mqtt://hub", "alpn = mqtt", "no URL uses it"),
        ("mqtts://hub", "ca-file = hearsay.conf", "no certificate"), ("mqtts://hub", "cert-file = none", "cannot read"),
    ]:
        assert says in check(tmp_path, section(url, "out = t", line)), (url, line)
    assert "no rule" in check(tmp_path, section("mqtt://hub"))


def test_check_config_finds_loops(tmp_path):
    # Broken if rules that send messages in a circle were accepted, or harmless ones refused.
    up = section("mqtt://hub", "out = a/# -> site/a/#")
    assert "loop through 'out = a/# -> site/a/#' of \"up\" and 'in = site/# -> #' of \"down\"" in \
        check(tmp_path, up, section("mqtt://spare, mqtt://HUB:1883", "in = site/# -> #", name="down"))
    assert "whose url is this broker" in check(tmp_path, section("mqtt://127.0.0.1:3000", "out = a/# -> a/b/#"))
    for harmless in ("in = site/# -> #", section("mqtt://other", "in = site/# -> #", name="down"),
                     section("mqtt://hub", "in = # -> #", name="down")):
        assert "are fine" in check(tmp_path, up, harmless)


@pytest.mark.parametrize("client_id", ["", "client-id = site"])
def test_a_bridge_without_in_rules_may_change_its_user(cluster, tmp_path, client_id):
    # Broken if the session of the earlier user locked the bridge out of a Hearsay hub.
    hub = start(cluster)
    site = start(cluster)
    for user in "first", "second":
        add(hub, user, hash=digest("secret"), publish=["#"])
        (tmp_path / user).write_text(f"{user}:secret")
    for count, user in enumerate(["first", "second"], 1):
        configure(site, section(hub, "out = t", client_id, f"credentials = {tmp_path / user}"))
        site.publish("t", user)
        wait_until(site, sent=count)
