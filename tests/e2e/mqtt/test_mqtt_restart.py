"""MQTT sessions survive the end of the broker's process."""
import random
import struct
import time

import pytest

from support.cluster import SLOW
from support.mqtt import V311, Client, Wire, packet, properties, subscribe, text

PING, PONG = packet(0xC0), (0xD0, b"")


def publish(qos, topic, ident, body, dup=False):
    return packet(0x30 | dup << 3 | qos << 1, text(topic) + struct.pack("!H", ident) + body)


def restart(broker):
    broker.kill()
    broker.start()


@pytest.mark.both_engines
def test_what_was_not_acknowledged_comes_again(broker):
    # Broken if a kill -9 cost a client its filters, its place, or what was in flight to it.
    with Wire(broker) as w:
        w.connect(b"me", clean=False)
        w.send(subscribe(b"t/+"))
        assert w.read() == (0x90, b"\0\1\1")
        for body in "12":
            broker.publish("t/a", body)
        assert [w.read()[1][-1:] for _ in "12"] == [b"1", b"2"]
        restart(broker)
    broker.publish("t/b", "3")
    with Wire(broker) as w:
        assert w.connect(b"me", clean=False) == (1, 0)
        got = [w.read() for _ in "123"]
        assert [body[-1:] for _, body in got] == [b"1", b"2", b"3"]
    with Wire(broker) as w:
        assert w.connect(b"me") == (0, 0)
        w.send(PING)
        assert w.read() == PONG
    restart(broker)
    with Wire(broker) as w: # a clean session ended the old one, for good
        assert w.connect(b"me", clean=False) == (0, 0)


@pytest.mark.both_engines
def test_qos_2_to_a_client_is_once(broker):
    # Broken if a client got a message under another identifier after a kill -9, or again after PUBREL.
    with Wire(broker) as w:
        w.connect(b"you", clean=False)
        w.send(subscribe(b"u", 2))
        w.read()
        with Client(broker, "writer") as writer:
            for body in "123":
                writer.publish("u", body, 2)
        assert [w.read() for _ in "123"] == [(0x34, text(b"u") + b"\0" + bytes([i]) + b"%d" % i) for i in (1, 2, 3)]
        w.send(packet(0x50, b"\0\2"))
        assert w.read() == (0x62, b"\0\2")
        restart(broker)
    with Wire(broker) as w:
        assert w.connect(b"you", clean=False) == (1, 0)
        assert [w.read() for _ in "123"] == [(0x3C, text(b"u") + b"\0\1" + b"1"), (0x62, b"\0\2"),
                                             (0x3C, text(b"u") + b"\0\3" + b"3")]
        w.send(packet(0x70, b"\0\2"), packet(0x50, b"\0\1"), packet(0x50, b"\0\3"))
        assert sorted(w.read() for _ in "12") == [(0x62, b"\0\1"), (0x62, b"\0\3")]
        w.send(packet(0x70, b"\0\1"), packet(0x70, b"\0\3"), PING)
        assert w.read() == PONG


@pytest.mark.both_engines
def test_qos_2_from_a_client_is_once(broker):
    # Broken if a message that was stored just before a kill -9 was stored again, or one with the same identifier
    # that follows it was taken for it.
    with Wire(broker) as w:
        w.connect(b"me", clean=False)
        w.send(publish(2, b"t", 7, b"a"), publish(2, b"t", 8, b"b"))
        assert sorted(w.read() for _ in "12") == [(0x50, b"\0\7"), (0x50, b"\0\x08")]
        w.send(packet(0x62, b"\0\x08"))
        assert w.read() == (0x70, b"\0\x08")
        restart(broker)
    with Wire(broker) as w:
        assert w.connect(b"me", clean=False) == (1, 0)
        w.send(publish(2, b"t", 7, b"a", dup=True), publish(2, b"t", 8, b"b", dup=True))
        assert [w.read() for _ in "12"] == [(0x50, b"\0\7"), (0x50, b"\0\x08")]
        w.send(packet(0x62, b"\0\7"), packet(0x62, b"\0\x08"))
        assert [w.read() for _ in "12"] == [(0x70, b"\0\7"), (0x70, b"\0\x08")]
    assert [m["body"] for m in broker.poll("t")[0]] == ["a", "b", "b"]


def test_a_session_that_is_to_end_with_its_connection(broker):
    # Broken if a client that gave up its session got it back from the disk after a kill -9, with messages of QoS 2 that
    # it had finished.
    def connect(wire, seconds):
        return wire.connect(b"me", version=5, clean=False, props=b"\5\x11" + struct.pack("!I", seconds))
    with Wire(broker) as w:
        connect(w, 1000)
        w.send(packet(0x82, b"\0\1\0" + text(b"t") + b"\2"))
        assert w.read()[0] == 0x90
        with Client(broker) as writer:
            writer.publish("t", "once", 2)
        assert w.read() == (0x34, text(b"t") + b"\0\1\0once")
    with Wire(broker) as w:
        assert connect(w, 0) == (1, 0)
        assert w.read() == (0x3C, text(b"t") + b"\0\1\0once")
        w.send(packet(0x50, b"\0\1"), packet(0x70, b"\0\1"), PING)
        assert [w.read(), w.read()] == [(0x62, b"\0\1"), PONG]
        restart(broker)
    with Wire(broker) as w:
        assert connect(w, 1000) == (0, 0)
        w.send(PING)
        assert w.read() == PONG


@pytest.mark.both_engines
def test_a_session_that_its_client_ends(broker):
    # Broken if a client that gave up its session found it again, since the broker died soon after.
    with Wire(broker) as w:
        w.connect(b"me", version=5, clean=False, props=b"\5\x11\0\0\1\0")
        w.send(packet(0x82, b"\0\1\0" + text(b"t") + b"\1"))
        assert w.read()[0] == 0x90
        w.send(packet(0xE0, b"\0\5\x11\0\0\0\0"))
        assert w.read() is None
    broker.publish("t", "stored behind it")
    restart(broker)
    with Wire(broker) as w:
        assert w.connect(b"me", version=5, clean=False) == (0, 0)


@pytest.mark.long
def test_wills_of_clients_that_do_not_come_back(broker):
    # Broken if a device that died together with the broker was shown as online for ever.
    will = dict(topic="state", payload="offline", qos=1, retain=True)
    gone = Client(broker, "gone", will=will)
    back = Client(broker, "back", version=V311, clean=False, will=dict(will, topic="other"))
    broker.publish("sync", "1")
    time.sleep(1.5)
    broker.kill()
    gone.drop()
    back.drop()
    broker.start()
    with Client(broker, "back", version=V311, clean=False), Client(broker) as reader:
        reader.subscribe("#", 1)
        assert reader.next(15).topic == "state"
        assert reader.got.empty()


def test_a_share_goes_on(broker):
    # Broken if messages for a group were lost when the broker died, or if a member got them in the place of the group.
    with Wire(broker) as w:
        w.connect(b"one", clean=False)
        w.send(subscribe(b"$share/g/t"))
        assert w.read() == (0x90, b"\0\1\1")
        broker.publish("t", "1")
        assert w.read()[1][-1:] == b"1"
        w.send(PING)
        assert w.read() == PONG
        restart(broker)
    broker.publish("t", "2")
    with Wire(broker) as w:
        assert w.connect(b"one", clean=False) == (1, 0)
        assert {w.read()[1][-1:] for _ in "12"} == {b"1", b"2"}


@pytest.mark.long
@pytest.mark.parametrize("qos", [1, 2])
def test_thousands_across_a_kill(broker, qos):
    # Broken if QoS 1 lost a message, or if QoS 2 lost or repeated one, or changed their order.  test_mqtt_clients.py
    # does the same with MQTT 3.1.1.
    count, seed = 2000 if SLOW else 10000, 7
    expiry = properties("CONNECT", SessionExpiryInterval=3600)
    reader = Client(broker, "reader", clean=False, properties=expiry)
    writer = Client(broker, "writer", clean=False, properties=expiry)
    for c in (reader, writer):
        c.paho.max_queued_messages_set(0)
        c.paho.max_inflight_messages_set(1000)  # few waits for the disk
        c.paho.reconnect_delay_set(1, 1)
    assert reader.subscribe("t", qos) == [qos]
    for i in range(count):
        writer.paho.publish("t", str(i), qos)
    got, kill_at = [], random.Random(seed).randrange(count // 10, count * 8 // 10)
    while len(got) < kill_at:
        got.append(int(reader.next().payload))
    restart(broker)
    while len(set(got)) < count:
        got.append(int(reader.next(20).payload))
    time.sleep(0.3)
    while not reader.got.empty():
        got.append(int(reader.next().payload))
    reader.close()
    writer.close()
    assert set(got) == set(range(count))
    if qos == 2:
        assert got == list(range(count))


@pytest.mark.both_engines
def test_a_full_window_is_sent_again(cluster):
    # Broken if a client that comes back with all it may have unacknowledged never got anything again.
    broker = cluster.make(1, args=["--mqtt-in-flight", "3"])[0]
    with Wire(broker) as w:
        w.connect(b"me", clean=False)
        w.send(subscribe(b"t"))
        w.read()
        for i in range(5):
            broker.publish("t", str(i))
        assert [w.read()[1][-1:] for _ in "123"] == [b"0", b"1", b"2"]
        w.send(packet(0x40, b"\0\2"))
        assert w.read()[1][-1:] == b"3"
    with Wire(broker) as w:
        assert w.connect(b"me", clean=False) == (1, 0)
        assert [w.read()[1][-1:] for _ in "123"] == [b"0", b"2", b"3"]
        w.send(packet(0x40, b"\0\1"))
        assert w.read()[1][-1:] == b"4"
