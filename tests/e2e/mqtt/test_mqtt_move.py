"""MQTT clients that move between brokers: their sessions come along."""
import shutil
import struct
import subprocess

import pytest

from support import cluster as harness
from support.mqtt import Client, Wire, packet, properties, subscribe, text
from support.speed import HUNG_S

PING, PONG = packet(0xC0), (0xD0, b"")


@pytest.mark.both_engines
def test_a_client_goes_on_at_another_broker(three):
    # Broken if a client that changes its broker missed messages, got one twice, or had to subscribe again.
    a, b, c = three.brokers
    with Wire(a) as w:
        assert w.connect(b"me", clean=False) == (0, 0)
        w.send(subscribe(b"t/+"))
        assert w.read() == (0x90, b"\0\1\1")
        a.publish("t/a", "1")
        assert w.read()[1][-1:] == b"1"
        w.send(packet(0x40, b"\0\1"), PING)
        assert w.read() == PONG
    for i, broker in enumerate((b, c, a), 2):
        broker.publish("t/b", str(i))
        three.wait_equal()
    for number, broker in enumerate((b, c, a, b)):
        with Wire(broker) as w:
            assert w.connect(b"me", clean=False) == (1, 0)
            if number == 0:
                got = [w.read() for _ in "234"]
                assert [body[-1:] for _, body in got] == [b"2", b"3", b"4"]
                w.send(*(packet(0x40, body[5:7]) for _, body in got))
            broker.publish("t/c", f"x{number}")
            first, body = w.read()
            assert body[-2:] == b"x%d" % number
            w.send(packet(0x40, body[5:7]), PING)
            assert w.read() == PONG


@pytest.mark.both_engines
def test_the_old_connection_is_closed(three):
    # Broken if a client had two connections, or if "offline" overwrote "online" at some broker.
    a, b, _ = three.brokers
    expiry = properties("CONNECT", SessionExpiryInterval=60)
    with Wire(a) as old:
        will = b"\0" + text(b"state") + text(b"offline")
        old.send(packet(0x10, text(b"MQTT") + b"\5\x2c\0\0\5\x11\0\0\0\x3c" + text(b"me") + will))
        assert old.read()[0] == 0x20
        old.send(packet(0x33, text(b"state") + b"\0\1\0online"))
        assert old.read()[0] == 0x40
        with Client(b, "me", clean=False, properties=expiry) as new:
            assert new.flags["session present"] == 1
            new.publish("state", "online", retain=True)
            assert old.read() == (0xE0, b"\x8e")
            assert old.read() is None
            three.wait_equal()
            for broker in three.brokers:
                assert [m["body"] for m in broker.poll("state")[0]] == ["online", "offline", "online"]


@pytest.mark.both_engines
def test_what_is_in_flight_goes_along(three):
    # Broken if a client got a message with QoS 2 under another identifier, or if its own was stored twice.
    a, b, _ = three.brokers
    with Wire(a) as w:
        w.connect(b"me", clean=False)
        w.send(subscribe(b"u", 2))
        w.read()
        with Client(a, "writer") as writer:
            for body in "123":
                writer.publish("u", body, 2)
        assert [w.read() for _ in "123"] == [(0x34, text(b"u") + b"\0" + bytes([i]) + b"%d" % i) for i in (1, 2, 3)]
        w.send(packet(0x50, b"\0\2"), packet(0x34, text(b"v") + struct.pack("!H", 7) + b"mine"))
        assert sorted(w.read() for _ in "12") == [(0x50, b"\0\7"), (0x62, b"\0\2")]
        with Wire(b) as x:
            assert x.connect(b"me", clean=False) == (1, 0)
            assert w.read() is None
            resent = [(0x3C, text(b"u") + b"\0\1" + b"1"), (0x3C, text(b"u") + b"\0\3" + b"3")]
            resent.insert(1 if harness.JETSTREAM else 0, (0x62, b"\0\2"))  # MQTT allows both orders
            assert [x.read() for _ in "123"] == resent
            x.send(packet(0x3C, text(b"v") + struct.pack("!H", 7) + b"mine"), packet(0x62, b"\0\7"))
            assert [x.read() for _ in "12"] == [(0x50, b"\0\7"), (0x70, b"\0\7")]
    three.wait_equal()
    assert [m["body"] for m in b.poll("v")[0]] == ["mine"]


def test_thousands_of_filters_go_along(three):
    # Broken if a client with many filters missed what some of them match.
    a, b, _ = three.brokers
    with Wire(a, HUNG_S) as w:
        w.connect(b"me", clean=False)
        for first in range(0, 2500, 500):
            w.send(packet(0x82, b"\0\1" + b"".join(text(b"f/+/%d" % i) + b"\1" for i in range(first, first + 500))))
            assert w.read()[0] == 0x90
    for i in (0, 999, 1000, 2499):
        a.publish(f"f/1/{i}", "missed")
    three.wait_equal()
    with Wire(b, HUNG_S) as w:
        w.send(packet(0x10, text(b"MQTT") + b"\4\0\0\0" + text(b"me")), packet(0x30, text(b"f/1/9") + b"later"))
        assert w.read() == (0x20, b"\1\0")
        got = [w.read()[1] for _ in range(5)]
        assert [body[2:2 + body[1]] for body in got] == [b"f/1/0", b"f/1/999", b"f/1/1000", b"f/1/2499", b"f/1/9"]


@pytest.mark.both_engines
def test_a_clean_start_ends_the_session_everywhere(three):
    # Broken if a client got back a session that it had ended at another broker.
    a, b, _ = three.brokers
    with Wire(a) as w:
        w.connect(b"me", clean=False)
        w.send(subscribe(b"t"))
        w.read()
    with Wire(b) as w:
        assert w.connect(b"me") == (0, 0)
    with Wire(a) as w:
        assert w.connect(b"me", clean=False) == (0, 0)
        a.publish("t", "1")
        w.send(PING)
        assert w.read() == PONG


def test_mosquitto_goes_on_at_another_broker(three):
    # Broken if the client that most people have could not change its broker.
    a, b, _ = three.brokers

    def listen(broker, count):
        return subprocess.Popen(["mosquitto_sub", "-p", str(broker.port), "-i", "me", "-c", "-q", "1", "-t", "t/#",
                                 "-C", str(count), "-W", "20"], stdout=subprocess.PIPE, text=True)

    first = listen(a, 1)
    harness.wait_for(lambda: a.metric("mqtt_filters") == 1, what="the subscription")
    a.publish("t/1", "one")
    assert first.communicate(timeout=30)[0] == "one\n"
    for i, broker in enumerate(three.brokers):
        broker.publish("t/2", str(i))
        three.wait_equal()
    assert listen(b, 3).communicate(timeout=30)[0] == "0\n1\n2\n"


@pytest.mark.long
def test_a_fleet_that_has_left_at_different_times():
    # Broken if a device of a fleet misses its command, or if the benchmark no longer runs.
    done = subprocess.run([harness.ROOT + "/bench/mqtt/fleets", "--devices", "200", "--messages", "100000", "apart"],
                          env={**harness.clean_env(), "BROKER_BIN": harness.BIN}, capture_output=True, text=True,
                          timeout=HUNG_S)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.long
def test_clients_that_return_at_once():
    # Broken if one of many clients that return after a fault missed a message, got one twice, or had to subscribe again.
    done = subprocess.run([harness.ROOT + "/bench/mqtt/sessions", "--clients", "300", "return", "elsewhere", "died"],
                          env={**harness.clean_env(), "BROKER_BIN": harness.BIN}, capture_output=True, text=True,
                          timeout=HUNG_S)
    assert done.returncode == 0, done.stdout + done.stderr


def test_a_session_survives_the_restart_of_both_brokers(three):
    # Broken if the broker that had lent a session ended it everywhere, or the new one did not know its place.
    a, b, _ = three.brokers
    with Wire(a) as w:
        w.connect(b"me", clean=False)
        w.send(subscribe(b"t"))
        w.read()
    a.publish("t", "1")
    three.wait_equal()
    with Wire(b) as w:
        assert w.connect(b"me", clean=False) == (1, 0)
        assert w.read()[1][-1:] == b"1"
        w.send(packet(0x40, b"\0\1"), PING)
        assert w.read() == PONG
    for broker in (a, b):
        broker.restart()
        three.wait_linked()
    a.publish("t", "2")
    three.wait_equal()
    with Wire(b) as w:
        assert w.connect(b"me", clean=False) == (1, 0)
        assert w.read()[1][-1:] == b"2"


@pytest.mark.both_engines
def test_a_client_goes_on_when_its_broker_dies(three):
    # Broken if the death of a broker cost its clients their subscriptions, or messages that they had not acknowledged.
    a, b, c = three.brokers
    with Wire(a) as w, Wire(a) as away:
        away.connect(b"away", clean=False)
        away.send(subscribe(b"t"))
        away.read()
        w.connect(b"me", clean=False)
        w.send(subscribe(b"t"))
        w.read()
        a.publish("t", "1")
        assert w.read()[1][-1:] == b"1"
        w.send(packet(0x40, b"\0\1"))
        assert away.read()[1][-1:] == b"1"
        away.send(packet(0x40, b"\0\1"), packet(0xE0))
        assert away.read() is None
        b.publish("t", "2")
        assert w.read()[1][-1:] == b"2"  # not acknowledged
        three.wait_equal()
        a.kill()
    b.publish("t", "3")
    for name in (b"me", b"away"):
        with Wire(c) as w:
            assert w.connect(name, clean=False) == (1, 0)
            got = []
            while b"3" not in got:
                first, body = w.read()
                assert first & 0xF0 == 0x30
                got.append(body[-1:])
                w.send(packet(0x40, body[3:5]))
            assert got[-2:] == [b"2", b"3"]
            assert got in ([b"2", b"3"], [b"1", b"2", b"3"])


def test_a_client_of_a_lost_disk_misses_nothing(cluster):
    # Broken if a client missed messages because its broker had lost its disk, and died again: what that broker said of
    # its new clients was taken for a client that it did not know any more.
    a, b = cluster.make(2)
    cluster.wait_linked()
    with Wire(a) as w:
        w.connect(b"me", clean=False)
        w.send(subscribe(b"t"))
        assert w.read()[0] == 0x90
        cluster.wait_equal()
        a.kill()
    b.publish("t", "missed")
    shutil.rmtree(a.data)
    a.start()
    cluster.wait_linked()
    cluster.wait_equal()
    b.restart()  # it forgets what it was told
    cluster.wait_linked()
    with Wire(a) as w:
        w.connect(b"other", clean=False)
        w.send(subscribe(b"u"))
        assert w.read()[0] == 0x90
        cluster.wait_equal()
        a.kill()
    with Wire(b) as w:
        assert w.connect(b"me", clean=False) == (1, 0)
        assert w.read()[1][-6:] == b"missed"


@pytest.mark.long
def test_of_two_connections_one_stays_after_a_cut(cluster):
    # Broken if a client that connected on both sides of a network cut stayed there twice.
    a, b = cluster.make(2, relays=True)
    cluster.wait_linked()
    with Wire(a) as old:
        assert old.connect(b"me", version=5, clean=False, props=b"\5\x11\0\0\0\x3c") == (0, 0)
        old.send(packet(0x82, b"\0\1\0" + text(b"t") + b"\1"))
        assert old.read()[0] == 0x90
        cluster.wait_equal()
        for relay in cluster.relays:
            relay.cut()
        harness.wait_for(lambda: cluster.reachable(b) == 1, 20, "the cut")
        with Wire(b) as new:
            assert new.connect(b"me", version=5, clean=False, props=b"\5\x11\0\0\0\x3c") == (1, 0)
            for relay in cluster.relays:
                relay.heal()
            assert old.read() == (0xE0, b"\x98")
            assert old.read() is None
            a.publish("t", "1")
            assert new.read()[1][-1:] == b"1"


WILL = b"\0" + text(b"state") + text(b"offline")  # not delayed


def connect_with_will(broker, client):
    """A connection that keeps its session for a minute."""
    w = Wire(broker)
    w.send(packet(0x10, text(b"MQTT") + b"\5\x2c\0\0\5\x11\0\0\0\x3c" + text(client) + WILL))
    assert w.read()[0] == 0x20
    w.send(packet(0x33, text(b"state") + b"\0\1\0online"))
    assert w.read()[0] == 0x40
    return w


@pytest.mark.long
def test_the_will_of_a_dead_broker_s_client(three):
    # Broken if a device that died with its broker was shown as online until that broker came back.
    a, b, c = three.brokers
    with connect_with_will(a, b"gone"), connect_with_will(a, b"back"):
        three.wait_equal()
        harness.wait_for(lambda: len(c.sqlite("SELECT key FROM records WHERE key LIKE 'mqtt-will/%'")) == 2,
                         what="the wills")
        a.kill()
        with connect_with_will(b, b"back"):
            assert [m["body"] for m in b.poll("state")[0]] == ["online", "online", "offline", "online"]
            harness.wait_for(lambda: len(b.poll("state")[0]) == 5, 30, "the other will")
            assert b.poll("state")[0][-1]["body"] == "offline"
            a.start()
            three.wait_linked()
            three.wait_equal()
            # Or it would send them once more, 10 s after its start.
            harness.wait_for(lambda: not a.sqlite("SELECT key FROM notes WHERE hex(key) LIKE '77%'"),
                             what="the end of both wills")
            assert len(c.poll("state")[0]) == 5


def test_a_delayed_will_is_sent_once(three):
    # Broken if a clean start had the will of the session before it sent twice.
    a = three.brokers[0]
    will = b"\5\x18\0\0\0\x3c" + text(b"state") + text(b"offline")
    with Wire(a) as w:
        w.send(packet(0x10, text(b"MQTT") + b"\5\x0c\0\0\5\x11\0\0\0\x3c" + text(b"me") + will))
        assert w.read()[0] == 0x20
        harness.wait_for(lambda: a.sqlite("SELECT key FROM records WHERE key LIKE 'mqtt-will/%'"), what="the will")
    with Wire(a) as w:
        assert w.connect(b"me") == (0, 0)
        harness.wait_for(lambda: not a.sqlite("SELECT key FROM records WHERE key LIKE 'mqtt-will/%'"), what="its end")
        assert states(a) == ["offline"]


def states(broker):
    return [m["body"] for m in broker.poll("state")[0]]


@pytest.mark.long
def test_a_cut_does_not_leave_clients_offline(cluster):
    # Broken if a device was shown as offline after a network cut, though it was connected all the time, or if what it
    # had said with QoS 2 was said again with its identifier, so that the next message with that one was dropped.
    a, b = cluster.make(2, relays=True)
    cluster.wait_linked()
    with connect_with_will(a, b"me") as w, Client(a, "watcher") as watcher:
        w.send(packet(0x35, text(b"state") + b"\0\7\0online"))
        assert w.read()[0] == 0x50
        w.send(packet(0x62, b"\0\7"))
        assert w.read()[0] == 0x70
        watcher.subscribe("state")
        assert watcher.next().payload == b"online"
        cluster.wait_equal()
        for relay in cluster.relays:
            relay.cut()
        harness.wait_for(lambda: states(b) == ["online", "online", "offline"], 40, "the will")
        for relay in cluster.relays:
            relay.heal()
        harness.wait_for(lambda: states(b)[-1:] == ["online"], 20, "the true state")
        cluster.wait_equal()
        assert states(a) == ["online", "online", "offline", "online"]
        a.publish("state", "end")
        assert [watcher.next().payload for _ in "12"] == [b"online", b"end"]  # and nothing of "offline"
        w.send(PING)
        assert w.read() == PONG
        a.kill()
    a.start()
    with Wire(a) as w:
        assert w.connect(b"me", version=5, clean=False, props=b"\5\x11\0\0\0\x3c") == (1, 0)
        w.send(packet(0x34, text(b"new") + b"\0\7\0mine"))
        assert w.read()[0] == 0x50
    assert [m["body"] for m in a.poll("new")[0]] == ["mine"]


def test_a_will_that_comes_after_a_cut(cluster):
    # Broken if a device that changed its broker during a cut was shown as offline once the cut had healed.
    a, b = cluster.make(2, relays=True)
    cluster.wait_linked()
    old = connect_with_will(a, b"me")
    cluster.wait_equal()
    for relay in cluster.relays:
        relay.cut()
    old.close()
    harness.wait_for(lambda: states(a) == ["online", "offline"], what="the will")
    with connect_with_will(b, b"me") as w:
        assert states(b) == ["online", "offline", "online"]
        for relay in cluster.relays:
            relay.heal()
        harness.wait_for(lambda: states(b)[3:] == ["offline", "online"], 20, "the true state")
        cluster.wait_equal()
        assert states(a)[-1] == "online"
        w.send(PING)
        assert w.read() == PONG


@pytest.mark.long
@pytest.mark.both_engines
@pytest.mark.parametrize("where", ["same", "restarted", "other"])
def test_retained_messages_in_flight_outlast_the_log(cluster, where):
    # Broken if a device that lost its connection just after SUBSCRIBE never got a setting that is older than the retention.
    brokers = cluster.make(1 + (where == "other"), args=["--retention", "1s"])
    a, b = brokers[0], brokers[-1]
    with Client(a, "writer") as writer:
        for topic, qos in ("set/acknowledged", 1), ("set/cleared", 2), ("set/one", 1), ("two", 2), ("unwanted", 1):
            writer.publish(topic, "old", qos, retain=True)
    for broker in brokers:
        harness.wait_for(lambda: broker.http("GET", "/latest/unwanted").status == 200)
        harness.wait_for(lambda: b'"body"' not in broker.http("GET", "/topics/%23?cursor=earliest&wait=0").body, 30, "retention to empty the log")
    with Wire(a) as w:
        w.connect(b"me", clean=False)
        w.send(subscribe(b"set/#", 2))
        _, acknowledged, cleared, one = (w.read()[1] for _ in range(4))
        w.send(packet(0x40, acknowledged[-5:-3]), subscribe(b"two", 2))
        _, two = (w.read()[1] for _ in range(2))
    with Client(b, "writer") as writer:
        writer.publish("set/cleared", "", 1, retain=True)
    if where == "restarted":
        a.restart()
    with Wire(b) as w:
        assert w.connect(b"me", clean=False) == (1, 0)
        assert sorted(w.read() for _ in range(3)) == [(0x3B, one), (0x3D, two), (0x62, cleared[-5:-3])]
        assert w.read()[1][:-2] == text(b"set/cleared")
