"""Each limit of MQTT has an option and an answer: docs/reference/MQTT.md, Limits."""
import struct
import time

import pytest

from support.cluster import wait_for
from support.mqtt import Wire, length, packet, subscribe, text
from support.speed import HUNG_S

UNSUPPORTED, QUOTA = 0x84, 0x97


@pytest.fixture
def limited(cluster):
    def make(*args):
        return cluster.make(1, args=args)[0]
    return make


def metric(broker, name):
    return broker.metric("mqtt_" + name)


def test_packet_size(limited):
    # Broken if a client filled the broker's memory, or was not told how much it may send.
    broker = limited("--mqtt-packet-size", "1K")
    with Wire(broker) as w:
        w.send(packet(0x10, text(b"MQTT") + b"\5\2\0\0\0" + text(b"me")))
        assert b"\x27" + struct.pack("!I", 1024) in w.read()[1]
        w.send(b"\x30\xfd\x07", text(b"t"), b"\0", bytes(1024 - 7))  # 1024 bytes
        w.send(packet(0xC0))
        assert w.read() == (0xD0, b"")
        w.send(b"\x30\xfe\x07")
        assert w.read() == (0xE0, b"\x95")
        assert w.read() is None


def test_clients(limited):
    # Broken if clients that never come back used up the memory.
    broker = limited("--mqtt-clients", "2")
    with Wire(broker) as a, Wire(broker) as b, Wire(broker) as c, Wire(broker) as d:
        assert a.connect(b"a", clean=False) == (0, 0)
        assert b.connect(b"b") == (0, 0)
        assert c.connect(b"c", version=5) == (0, QUOTA)
        assert d.connect(b"d") == (0, 3)
        assert metric(broker, "sessions_limit") == 2
        assert broker.stderr().count("has 2 sessions, which is the limit mqtt-clients") == 1
        a.close()
        b.close()
        wait_for(lambda: metric(broker, "clients") == 0, 10, "the broker to notice that both have left")
        with Wire(broker) as e:
            assert e.connect(b"e") == (0, 0)
            assert (metric(broker, "clients"), metric(broker, "sessions"), metric(broker, "refused_total")) == (1, 2, 2)


def publish(topic, body=b"", props=b""):
    return packet(0x32, text(topic) + b"\0\1" + length(len(props)) + props + body)


@pytest.mark.parametrize("wrong, reason", [
    (publish(b"x" * 513), 0x90), (publish(b"x" * 65535), 0x90), (publish(b"/" * 32), 0x90),
    (publish(b"t", bytes(1025)), QUOTA), (publish(b"t", props=b"\x26" + text(b"name") + text(bytes([120]) * 12288)), QUOTA),
])
def test_what_cannot_be_stored(limited, wrong, reason):
    # Broken if a client was cut off for one message, came back, and sent it again for ever.
    broker = limited("--max-message", "1K")
    with Wire(broker) as w:
        w.connect(b"me", version=5)
        w.send(wrong, publish(b"x" * 512, bytes(1024)))
        assert [w.read(), w.read()] == [(0x40, bytes([0, 1, reason])), (0x40, b"\0\1")]
    assert len(broker.poll("#")[0]) == 1


def connect_with_will(version, topic, body=b"", props=b""):
    own, of_will = (b"\0", length(len(props)) + props) if version == 5 else (b"", b"")
    return packet(0x10, text(b"MQTT") + bytes([version, 6, 0, 0]) + own + text(b"me") + of_will + text(topic) + text(body))


def test_a_will_has_the_limits_of_other_messages(limited):
    # Broken if a client relied on a will that the broker could never publish, or if its refusal ended another connection.
    broker = limited("--max-message", "1K")
    refused = [(connect_with_will(5, b"will", bytes(1025)), 0x95, "the will has 1025 bytes"),
               (connect_with_will(4, b"will", bytes(1026)), 5, "the will has 1026 bytes"),
               (connect_with_will(5, b"will", props=b"\x26" + text(b"name") + text(b"x" * 12288)), 0x95, "the properties"),
               (connect_with_will(5, b"x" * 513), 0x90, "the topic of the will"),
               (connect_with_will(4, b"/" * 32), 5, "the topic of the will"),
               (connect_with_will(5, b"$hearsay/records"), 0x87, "the topic of the will")]
    with Wire(broker) as accepted:
        accepted.send(connect_with_will(4, b"will", bytes(1024)))
        assert accepted.read() == (0x20, b"\0\0")
        for connect, reason, why in refused:
            with Wire(broker) as w:
                w.send(connect)
                first, body = w.read()
                assert (first, body[1], w.read()) == (0x20, reason, None)
                assert reason == 5 or why.encode() in body
                assert "client 'me': " + why.replace("1026", "1025") in broker.stderr()  # the second size is a repeat
        accepted.send(packet(0xC0))
        assert accepted.read() == (0xD0, b"")
    wait_for(lambda: broker.poll("#")[0], 5, "the will")
    assert len(broker.poll("#")[0]) == 1


def test_ten_thousand_filters_at_once(broker, speed_goal):
    # Broken if a home automation that subscribes to each of its devices could not, or got a message for each filter.
    with Wire(broker, HUNG_S) as w:
        w.connect(b"me", version=5)
        began, reads = time.monotonic(), broker.metric("reads_total")
        w.send(packet(0x82, b"\0\1\0" + b"".join(text(b"t/%d/+" % i) + b"\1" for i in range(10001))))
        assert w.read() == (0x90, b"\0\1\0" + 10000 * b"\1" + bytes([QUOTA]))
        broker.publish("t/9999/state", "on")
        assert w.read() == (0x32, text(b"t/9999/state") + b"\0\1\0on")
    assert broker.metric("reads_total") - reads < 5  # one for the filters; the broker may read for other reasons, too
    speed_goal("seconds to subscribe to 10,000 filters", time.monotonic() - began, 10)


def test_answers_come_behind_whatever_waits(broker):
    # Broken if a client that reads slowly never learned that it is unsubscribed, since the answer found no room.
    with Wire(broker) as w:
        w.connect(b"me")
        w.send(subscribe(b"t", 0))
        assert w.read()[0] == 0x90
        for _ in range(20):
            broker.publish("t", bytes(1 << 20))  # more than the sockets take
        w.send(packet(0xA2, b"\0\2" + text(b"t")), packet(0xC0))
        firsts = []
        while 0xD0 not in firsts:
            firsts.append(w.read()[0])
        assert firsts[-2:] == [0xB0, 0xD0] and set(firsts[:-2]) == {0x30}


def test_filters(limited):
    # Broken if a client could have more filters than the broker can match, or lost others with them.
    broker = limited("--mqtt-filters", "2")
    with Wire(broker) as w:
        w.connect(b"me", version=5)
        w.send(packet(0x82, b"\0\1\0" + b"".join(text(t) + b"\0" for t in (b"a", b"b", b"a", b"c"))))
        assert w.read() == (0x90, b"\0\1\0\0\0\0" + bytes([QUOTA]))
        assert metric(broker, "filters") == 2
        w.send(packet(0xA2, b"\0\1\0" + text(b"a")))
        w.read()
        w.send(packet(0x82, b"\0\1\0" + text(b"$share/g/c") + b"\0"))
        assert w.read() == (0x90, b"\0\1\0\0")


def test_messages_in_flight(limited):
    # Broken if a client that never finishes made the broker remember without end.
    broker = limited("--mqtt-in-flight", "2")
    with Wire(broker) as w:
        w.connect(b"me", version=4)
        w.send(subscribe(b"t"))
        w.read()
        for body in "123":
            broker.publish("t", body)
        assert [w.read()[1][-1:], w.read()[1][-1:]] == [b"1", b"2"]
        w.send(packet(0xC0))
        assert w.read() == (0xD0, b"")
        w.send(packet(0x40, b"\0\1"))
        assert w.read()[1][-1:] == b"3"
    with Wire(broker) as w:
        w.send(packet(0x10, text(b"MQTT") + b"\5\2\0\0\0" + text(b"me")))
        assert b"\x21\0\2" in w.read()[1]
        for i, answer in ((1, (0x50, b"\0\1")), (2, (0x50, b"\0\2")), (3, (0xE0, b"\x93"))):
            w.send(packet(0x34, text(b"t") + bytes([0, i, 0])))
            assert w.read() == answer


def test_a_client_comes_back_and_takes_fewer_at_once(broker):
    # Broken if messages with QoS 1 or 2 were lost since a client has less room for them than it had before.
    def connect(wire, room):
        props = b"\x08\x11\0\0\1\0\x21\0" + bytes([room])  # the session outlives the connection; Receive Maximum
        return wire.connect(b"me", clean=False, version=5, props=props)
    with Wire(broker) as w:
        connect(w, 9)
        w.send(packet(0x82, b"\0\1\0" + text(b"t") + b"\1"))
        w.read()
        for body in "123456":
            broker.publish("t", body)
        assert [w.read()[1][-1:] for _ in range(6)] == [b"1", b"2", b"3", b"4", b"5", b"6"]
    with Wire(broker) as w:
        assert connect(w, 2) == (1, 0)
        for i in range(1, 7):
            first, body = w.read()
            assert (first, body[3:5], body[-1:]) == (0x3A, bytes([0, i]), b"%d" % i)
            w.send(packet(0x40, bytes([0, i])))
        w.send(packet(0xC0))
        assert w.read() == (0xD0, b"")


def test_connect(limited):
    # Broken if connections that never say who they are could be held open, or made to grow.
    broker = limited("--mqtt-connect-size", "256", "--mqtt-connect-time", "300ms")
    with Wire(broker) as w:
        w.send(packet(0x10, text(b"MQTT") + b"\4\2\0\0" + text(b"me"))[:-1])
        assert w.read() is None
    with Wire(broker) as w:
        w.send(b"\x10\xfe\x01")  # 257 bytes
        assert w.read() is None
    with Wire(broker) as w:
        assert w.connect(b"x" * 100) == (0, 0)


def test_sessions_before_5_0_end(limited):
    # Broken if devices that were thrown away long ago had their sessions for ever, or for as long as somebody else likes.
    broker = limited("--mqtt-session-time", "1s")
    with Wire(broker) as w:
        w.connect(b"me", clean=False)
    wait_for(lambda: metric(broker, "sessions") == 0, 5, "the end of the session")


def test_what_a_client_does_not_take_is_counted(broker):
    # Broken if one long message held up all that come behind it [MQTT-3.1.2-25].
    with Wire(broker) as w:
        w.connect(b"me", version=5, props=b"\5\x27\0\0\0\x20")
        w.send(packet(0x82, b"\0\1\0" + text(b"t") + b"\1"))
        w.read()
        broker.publish("t", "x" * 100)
        broker.publish("t", "short")
        assert w.read()[1].endswith(b"short")
        assert metric(broker, "too_long_total") == 1
        w.send(packet(0x32, text(b"\1") + b"\0\1\0"))
        assert w.read() == (0x40, b"\0\1\x90")
        assert metric(broker, "refused_messages_total") == 1
        broker.publish("state", "on", headers={"Hearsay-Retain": "1"})
        wait_for(lambda: broker.metric("retained_messages") == 1, what="the next look at the disk")
        said = broker.cli("status").stdout
        assert "retained     messages: 1\n" in said
        assert "messages dropped: 2 (1 refused, 1 too long for the client, 0 expired)\n" in said
