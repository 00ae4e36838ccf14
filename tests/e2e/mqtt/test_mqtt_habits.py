"""What goes wrong between programs and brokers of MQTT, and how it has to go."""
import struct

import pytest

from support.mqtt import V311, V5, Client, Wire, packet, properties, subscribe, text

PING, PONG = packet(0xC0), (0xD0, b"")
EXPIRY = b"\x11\0\0\0\x64"


def connect(client, name=b"MQTT", level=5, flags=2, keep_alive=0, props=b"", will=b""):
    head = text(name) + bytes([level, flags]) + struct.pack("!H", keep_alive)
    return packet(0x10, head + (bytes([len(props)]) + props if level % 128 == 5 else b"") + text(client) + will)


def will(topic, body, props=b""):
    return bytes([len(props)]) + props + text(topic) + text(body)


def said_properties(connack):
    """Identifier -> raw value, of those that a broker sends."""
    sizes = {0x11: 4, 0x13: 2, 0x21: 2, 0x22: 2, 0x24: 1, 0x25: 1, 0x27: 4, 0x28: 1, 0x29: 1, 0x2A: 1}
    rest, found = connack[3:], {}
    while rest:
        n = sizes.get(rest[0]) or 2 + struct.unpack("!H", rest[1:3])[0]
        found[rest[0]], rest = rest[1:1 + n], rest[1 + n:]
    return found


def test_connack_is_right_for_strict_clients(broker):
    # Broken if a client hung up on Maximum QoS 2, or on a packet size above what MQTT can say.
    with Wire(broker) as w:
        w.send(connect(b"me", props=b"\x21\0\7"))
        said = said_properties(w.read()[1])
        assert 0x24 not in said
        assert struct.unpack("!I", said[0x27])[0] <= 268435455
        assert struct.unpack("!H", said.get(0x21, b"\xff\xff"))[0] >= 1024


def test_identifiers_that_brokers_give(broker):
    # Broken if two clients without an identifier shared a session, or one was kept that its client cannot know.
    given = []
    for _ in "12":
        with Wire(broker) as w:
            w.send(connect(b""))
            given.append(said_properties(w.read()[1])[0x12])
    assert len(set(given)) == 2
    for request, answer in ((connect(b"", level=4), b"\0\0"), (connect(b"", level=4, flags=0), b"\0\2"),
                            (connect(b"", b"MQIsdp", 3), b"\0\2"), (connect(b"i" * 60, b"MQIsdp", 3), b"\0\0"),
                            (connect(b"me", b"MQTT", 3), b"\0\1")):
        with Wire(broker) as w:
            w.send(request)
            assert w.read() == (0x20, answer), request


def test_packets_behind_connect(broker):
    # Broken if a client that does not wait for CONNACK lost what it sent, or one that is refused was heard.
    publish = packet(0x32, text(b"t") + b"\0\1hello")
    with Wire(broker) as w:
        w.send(connect(b"me", level=4), subscribe(b"t"), publish)
        assert [w.read()[0] for _ in range(4)] in ([0x20, 0x90, 0x40, 0x32], [0x20, 0x90, 0x32, 0x40])
    with Wire(broker) as w:
        w.send(connect(b"", level=4, flags=0), publish)
        assert w.read() == (0x20, b"\0\2") and w.read() is None
    assert len(broker.poll("t")[0]) == 1


def test_a_bridge_of_mosquitto(broker):
    # Broken if a bridge got its own messages back, lost the retain flag, or was cut off for the topic of its state.
    with Wire(broker) as w:
        w.send(connect(b"bridge", level=0x84), subscribe(b"#"))
        assert [w.read()[0] for _ in "12"] == [0x20, 0x90]
        w.send(packet(0x33, text(b"$SYS/broker/connection/b/state") + b"\0\1" + b"1"), packet(0x32, text(b"t") + b"\0\2x"))
        assert [w.read() for _ in "12"] == [(0x40, b"\0\1"), (0x40, b"\0\2")]
        with Client(broker) as other:
            other.publish("u", "y", retain=True)
        first, body = w.read()
        assert first & 1 and body.endswith(b"y")


@pytest.mark.parametrize("end, is_sent", [
    ([packet(0xE0)], False),
    ([packet(0xE0, b"\x04")], True),
    ([packet(0xE0, b"\x55")], True),  # no reason that there is
    ([packet(0xE0, b"\x00\x05\x11\0\0\0\x09")], True),  # from no expiry to some: an error, 0x82
    ([packet(0x30, b"\0\3a")], True),  # malformed
    ([], True),
])
def test_which_ends_send_the_will(broker, end, is_sent):
    # Broken if a device was shown as online after it had failed, or as dead after it had said good-bye.
    with Client(broker) as reader:
        reader.subscribe("#", 1)
        with Wire(broker) as w:
            w.send(connect(b"me", flags=6 | 8, will=will(b"state", b"gone")))
            w.read()
            w.send(*end)
        with Client(broker) as writer:
            writer.publish("last", "")
        got = [reader.next().topic]
        while got[-1] != "last":
            got.append(reader.next().topic)
        if is_sent and got == ["last"]:
            got.append(reader.next().topic)
        assert ("state" in got) == is_sent


def test_wills_leave_when_they_are_due(broker):
    # Broken if a short delay waited for a long one, or if a will came later than the end of its session.
    delay = b"\x18\0\0\0"
    with Client(broker) as reader:
        reader.subscribe("#", 1)
        for name, seconds, expiry in ((b"late", 3, 100), (b"soon", 1, 100), (b"ended", 60, 2)):
            with Wire(broker) as w:
                w.send(connect(name, flags=6 | 8, props=b"\x11\0\0\0" + bytes([expiry]),
                               will=will(name, b"", delay + bytes([seconds]))))
                w.read()
        assert [reader.next().topic for _ in "123"] == ["soon", "ended", "late"]


@pytest.mark.parametrize("is_clean, delay, is_sent", [(True, 5, True), (False, 0, True), (False, 5, False)])
def test_the_will_at_a_take_over(broker, is_clean, delay, is_sent):
    # Broken if "offline" overwrote the "online" of the same device.
    with Client(broker) as reader:
        reader.subscribe("state", 1)
        with Wire(broker) as old, Wire(broker) as new:
            old.send(connect(b"me", flags=4 | 8, props=EXPIRY, will=will(b"state", b"off", b"\x18\0\0\0" + bytes([delay]))))
            old.read()
            new.send(connect(b"me", flags=2 * is_clean, props=EXPIRY), packet(0x32, text(b"state") + b"\0\1\0on"))
            assert [new.read()[0] for _ in "12"] == [0x20, 0x40]
            assert old.read() == (0xE0, b"\x8e")
        got = [reader.next().payload]
        if is_sent:
            got.append(reader.next().payload)
        assert got == ([b"off"] if is_sent else []) + [b"on"]


def test_suback_comes_before_retained_messages(broker):
    # Broken if small clients, which read SUBACK and nothing else after SUBSCRIBE, failed.
    with Client(broker) as c:
        for i in range(1200):
            c.paho.publish(f"home/{i}/config", "x" * 100, 0, retain=True)
        c.publish("home/last/config", "x", retain=True)
    with Wire(broker) as w:
        w.connect(b"me")
        w.send(subscribe(b"home/+/config", 0))
        assert w.read()[0] == 0x90
        assert len({w.read()[1][:16] for _ in range(1201)}) > 1000


@pytest.mark.parametrize("topic, alias, reason", [(b"t", 0, 0x94), (b"t", 9999, 0x94), (b"", 3, 0x82)])
def test_wrong_aliases(broker, topic, alias, reason):
    # Broken if a message of a client with a stale alias went to another topic.
    with Wire(broker) as w:
        w.send(connect(b"me"), packet(0x30, text(topic) + b"\x03\x23" + struct.pack("!H", alias) + b"x"))
        assert [w.read()[0], w.read()] == [0x20, (0xE0, bytes([reason]))]
        assert "client 'me': its topic alias is " in broker.stderr()


def test_topics_with_a_dollar(broker):
    # Broken if `#` got what is meant for programs alone, or `a/+` missed the attributes of a device.
    with Client(broker) as reader, Client(broker) as writer:
        for f in ("#", "+/b", "$share/g/#", "$share/h/+/b"):
            assert reader.subscribe(f, 1) == [1]
        assert reader.subscribe("a/+", 1) == [1]
        writer.publish("$x/b", "hidden")
        writer.publish("a/$b", "shown")
        assert {reader.next().payload for _ in "12"} == {b"shown"}


@pytest.mark.parametrize("version", [V311, V5])
def test_hundreds_of_filters_in_a_packet(broker, version):
    # Broken if a home automation that subscribes in bulk got codes for some, or in another order.
    with Client(broker, version=version) as c:
        wanted = [(f"device/{i}/+/state", i % 3) for i in range(1000)]
        c.paho.subscribe(wanted if version == V311 else [(f, _options(q)) for f, q in wanted])
        codes = c.granted.get(timeout=10)
        assert [int(getattr(x, "value", x)) for x in codes] == [q for _, q in wanted]


def _options(qos):
    from paho.mqtt.subscribeoptions import SubscribeOptions

    return SubscribeOptions(qos)


def test_text_that_is_none(broker):
    # Broken if one topic that is no text kept every subscriber of `#` from connecting, for ever.
    for bad in (b"a\0b", b"\xff", b"\xed\xa0\x80"):
        with Wire(broker) as w:
            w.send(connect(b"me"), packet(0x30, text(bad) + b"\0x"))
            assert [w.read()[0], w.read()[0], w.read()] == [0x20, 0xE0, None]
    assert broker.http("POST", "/topics/%FF", b"x").status == 400
    with Client(broker) as c:
        c.publish("\ufeffbom", "kept", properties=properties("PUBLISH", ContentType="\ufefft"))
    assert broker.poll("#")[0][0]["topic"] == "\ufeffbom"
