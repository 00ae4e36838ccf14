"""MQTT messages whose memory the broker hands on or shares, instead of copying it."""

import pathlib
import random

import pytest

from support.cluster import free_ports, wait_for
from support.mqtt import Wire, length, packet, subscribe, text

PINGREQ, PINGRESP = packet(0xC0), (0xD0, b"")


@pytest.fixture(name="broker")
def broker_fixture(cluster):
    rules = pathlib.Path(cluster.folder, "live.ini")
    rules.write_text('[topic "live/#"]\nstore = no\n')
    return cluster.add(free_ports(1)[0], args=["--config", str(rules)]).start()


def open_client(broker, name, *filters):
    wire = Wire(broker)
    assert wire.connect(name) == (0, 0)
    for topic_filter in filters:
        wire.send(subscribe(topic_filter, 0))
        assert wire.read()[0] == 0x90
    return wire


@pytest.mark.parametrize("topic", [b"log/t", b"live/t"])
def test_long_packets_arrive_whole_however_they_are_cut(broker, topic):
    # Broken if reading straight into a packet's buffer loses, repeats or mixes bytes.
    rng = random.Random(1)
    sizes = [0, 100, 20_000, 65_520, 65_535, 65_536, 70_000, 262_144, 400_000] * 3 + [1 << 20, (1 << 20) + 1]
    bodies = [rng.randbytes(size) for size in rng.sample(sizes, len(sizes))]
    with open_client(broker, b"s", topic) as subscriber, open_client(broker, b"p") as publisher, open_client(broker, b"o") as other:
        stream = memoryview(b"".join(packet(0x32, text(topic) + bytes([1, i]) + body) for i, body in enumerate(bodies)))
        while stream:
            cut = rng.choice([1, 2, 1400, 16_384, 65_536, 300_000])
            publisher.send(stream[:cut])
            stream = stream[cut:]
            other.send(PINGREQ)  # lets the broker read this piece alone
            assert other.read() == PINGRESP
        for i, body in enumerate(bodies):
            assert publisher.read() == (0x40, bytes([1, i]))
            assert subscriber.read() == (0x30, text(topic) + body)
    if topic == b"log/t":
        broker.kill()
        with open_client(broker.start(), b"s", b"$last/100/log/t") as subscriber:
            for body in bodies:
                assert subscriber.read()[1] == text(topic) + body


def test_an_announced_length_reserves_little_memory(broker):
    # Broken if clients that never finish their packets can use up the address space of a 32-bit machine.
    def mapped_mib():
        return int(pathlib.Path(f"/proc/{broker.pid}/status").read_text().split("VmData:")[1].split()[0]) / 1024

    clients = [open_client(broker, b"c%d" % i) for i in range(50)]
    before = mapped_mib()
    for client in clients[1:]:
        client.send(b"\x30" + length(8 << 20) + text(b"t") + bytes(20_000))
    clients[0].send(packet(0x32, text(b"t") + b"\0\1"))
    assert clients[0].read() == (0x40, b"\0\1")
    assert mapped_mib() - before < 50
    for client in clients:
        client.close()


def test_a_slow_subscriber_may_add_a_filter(broker):
    # Broken if it then gets the cached output of a client that had both filters all along, and so loses its own messages.
    def publish(*messages):
        publisher.send(*(packet(0x30, message) for message in messages))
        assert [fast.read()[1] for _ in messages] == list(messages)

    filler, a, b = text(b"live/a") + bytes(70_000), text(b"live/a") + b"1", text(b"live/b") + b"2"
    with (open_client(broker, b"slow", b"live/a") as slow, open_client(broker, b"fast", b"live/a", b"live/b") as fast,
          open_client(broker, b"p") as publisher):
        for _ in range(30):
            publish(filler)
        publish(a, b, b)
        published = broker.metric("publishes_total")
        slow.send(subscribe(b"live/b", 0), packet(0x30, text(b"live/subscribed")))
        wait_for(lambda: broker.metric("publishes_total") > published)
        assert [body for first, body in (slow.read() for _ in range(32)) if first == 0x30] == [filler] * 30 + [a]
        slow.send(PINGREQ)
        assert slow.read() == PINGRESP
