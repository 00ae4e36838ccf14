"""QoS 2 when a broker of a cluster is killed: clients go on at another one, and each message comes once."""
import struct

import paho.mqtt.client as paho
import pytest

from support import cluster as harness
from support.mqtt import Client, Wire, packet, subscribe, text

MINE = text(b"v") + struct.pack("!H", 7) + b"mine"


@pytest.mark.both_engines
def test_a_handshake_goes_on_at_another_broker(three):
    # Broken if the death of a broker repeated a message with QoS 2 to a client or from one, or lost what PUBREL releases.
    a, b, _ = three.brokers
    with Wire(a) as w:
        w.connect(b"me", clean=False)
        w.send(subscribe(b"u", 2))
        w.read()
        with Client(a, "writer") as writer:
            for body in "1234":
                writer.publish("u", body, 2)
        assert [w.read() for _ in "1234"] == [(0x34, text(b"u") + b"\0" + bytes([i]) + b"%d" % i) for i in (1, 2, 3, 4)]
        w.send(packet(0x50, b"\0\4"), packet(0x50, b"\0\2"), packet(0x34, MINE))
        assert sorted(w.read() for _ in "123") == [(0x50, b"\0\7"), (0x62, b"\0\2"), (0x62, b"\0\4")]
        w.send(packet(0x70, b"\0\4"))
        a.kill()
    with Wire(b) as x:
        assert x.connect(b"me", clean=False) == (1, 0)
        got = [x.read() for _ in "1234"]
        assert sorted(p for p in got if p[0] == 0x62) == [(0x62, b"\0\2"), (0x62, b"\0\4")]
        assert [p for p in got if p[0] != 0x62] == [(0x3C, text(b"u") + b"\0\1" + b"1"), (0x3C, text(b"u") + b"\0\3" + b"3")]
        x.send(packet(0x3C, MINE), packet(0x62, b"\0\7"))
        assert [x.read() for _ in "12"] == [(0x50, b"\0\7"), (0x70, b"\0\7")]
        x.send(packet(0x34, MINE))  # another message, which looks the same
        assert x.read() == (0x50, b"\0\7")
    assert [m["body"] for m in b.poll("v")[0]] == ["mine", "mine"]


@pytest.mark.both_engines
def test_a_publish_whose_answer_was_lost(three):
    # Broken if a message was stored twice since its client never got PUBREC from the broker that died, or a new one not at all.
    a, b, _ = three.brokers
    with Wire(a) as w:
        w.connect(b"me", clean=False)
        w.send(packet(0x34, MINE))
        harness.wait_for(lambda: b.poll("v")[0], what="the message at another broker")
        a.kill()
    with Wire(b) as x:
        x.connect(b"me", clean=False)
        x.send(packet(0x3C, MINE), packet(0x62, b"\0\7"), packet(0x3C, MINE[:-4] + b"next"))
        assert [x.read()[0] for _ in "123"] == [0x50, 0x70, 0x50]
    assert [m["body"] for m in b.poll("v")[0]] == ["mine", "next"]


def test_a_client_returns_to_a_broker_that_was_killed(three):
    # Broken if a client got old messages again, or its publish was stored twice, since its broker was killed and started.
    a, b, _ = three.brokers
    with Wire(a) as w:
        w.connect(b"me", clean=False)
        w.send(subscribe(b"u", 1))
        w.read()
        for sent, answer in ((packet(0x34, MINE), 0x50), (packet(0x62, b"\0\7"), 0x70)):
            w.send(sent)  # from now on, the others keep its state
            assert w.read() == (answer, b"\0\7")
        with Client(a, "writer") as writer:
            for body in "123":
                writer.publish("u", body, 1)
                w.send(packet(0x40, w.read()[1][3:5]))
        w.send(packet(0x34, MINE))
        assert w.read() == (0x50, b"\0\7")
        a.kill()
    a.start()
    three.wait_linked()
    with Wire(a) as x:
        assert x.connect(b"me", clean=False) == (1, 0)
        for sent, answer in ((packet(0x3C, MINE), (0x50, b"\0\7")), (packet(0xC0), (0xD0, b""))):
            x.send(sent)
            assert x.read() == answer
    assert [m["body"] for m in b.poll("v")[0]] == ["mine", "mine"]


class Roamer:
    """Paho's client, which goes from broker to broker and keeps what it is in the middle of."""

    def __init__(self, name):
        self.got, self.granted = [], []
        self.paho = paho.Client(name, protocol=paho.MQTTv311, clean_session=False)
        self.paho.on_message = lambda _c, _u, m: self.got.append(int(m.payload))
        self.paho.on_connect = lambda c, *_: c.subscribe("once/#", 2) if name == "reader" else None
        self.paho.on_subscribe = lambda _c, _u, _mid, codes: self.granted.extend(codes)
        self.paho.max_inflight_messages_set(50)

    def stop(self):
        """It reads no more.  If it tried to reach a dead broker, Paho would forget that PUBREC came."""
        self.paho.loop_stop()

    def go_to(self, broker):
        self.paho._sock_close()
        self.paho.connect(broker.ip, broker.port)
        self.paho.loop_start()

    def close(self):
        self.paho.disconnect()
        self.paho.loop_stop()


@pytest.mark.long
def test_killed_in_the_middle_of_handshakes(three):
    # Broken if a message with QoS 2 came twice, or not at all, though its broker was killed.
    reader, writer, sent = Roamer("reader"), Roamer("writer"), 0
    reader.go_to(three.brokers[0])
    harness.wait_for(lambda: reader.granted, what="the subscription")
    writer.go_to(three.brokers[0])
    for k in range(3):
        home, other = three.brokers[k % 3], three.brokers[(k + 1) % 3]
        for _ in range(300):
            writer.paho.publish("once/t", str(sent), 2)
            sent += 1
        harness.wait_for(lambda: len(reader.got) > sent - 250, what="some of the messages")
        reader.stop()
        writer.stop()
        home.kill()
        reader.go_to(other)
        writer.go_to(other)
        harness.wait_for(lambda: len(set(reader.got)) == sent, 20, f"all {sent} messages")
        home.start()
        three.wait_linked()
    reader.close()
    writer.close()
    assert sorted(reader.got) == list(range(sent))
