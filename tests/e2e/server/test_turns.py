"""Whatever thousands of clients do at once, the loop spreads the work over many short turns.

The tests compare the longest turn with the processor time of all turns. The goal of 5 ms is for `make bench-goals`."""
import resource
import socket
import struct

import pytest

from support import mqtt, peer
from support.cluster import SLOW, wait_for
from support.speed import HUNG_S
from support.turns import keeps_turns_short

CROWD = 8000
STREAMS = 6000
FILTERS = 10000

pytestmark = [pytest.mark.long, pytest.mark.skipif(SLOW, reason="a sanitizer takes its own time")]

SSE = b"GET /topics/t HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\n"


class AtOnce:
    """Nothing reaches the broker before all of it is there."""

    def __init__(self, broker):
        self.broker = broker

    def __enter__(self):
        self.broker.pause()

    def __exit__(self, *_):
        self.broker.resume()


def connect(broker, count):
    conns = []
    for _ in range(count):
        conns.append(socket.create_connection((broker.ip, broker.port), timeout=HUNG_S))
    return conns


def crowd():
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
    if limit < CROWD + 100:
        pytest.skip(f"only {limit} open files")
    return CROWD


def answered(conns):
    for c in conns:
        assert c.recv(1 << 16)


def leave(broker, conns):
    with AtOnce(broker):
        for c in conns:
            c.close()
    wait_for(lambda: broker.metric("conns_open") <= 1, HUNG_S, "all connections to end")


def test_thousands_of_readers(cluster, speed_goal):
    # Broken if thousands that subscribe, are delivered to, or are cut off at once keep others waiting.
    def story(broker):
        conns = connect(broker, crowd())
        with AtOnce(broker):
            for c in conns:
                c.send(SSE)
        answered(conns)
        broker.publish("t", "x")
        leave(broker, conns)

    keeps_turns_short(cluster, speed_goal, story)


def test_thousands_of_devices(cluster, speed_goal):
    # Broken if MQTT clients that connect, subscribe or leave at once keep others waiting.
    def story(broker):
        conns = connect(broker, crowd())
        for say in (lambda i: mqtt.packet(0x10, mqtt.text(b"MQTT") + bytes([4, 2, 0, 0])
                                          + mqtt.text(b"device%d" % i)),
                    lambda i: mqtt.subscribe(b"to/%d" % i)):
            with AtOnce(broker):
                for i, c in enumerate(conns):
                    c.send(say(i))
            answered(conns)
        leave(broker, conns)

    keeps_turns_short(cluster, speed_goal, story)


def large(first, body):
    n, length = len(body), b""
    while n > 127:
        length, n = length + bytes([n & 127 | 128]), n >> 7
    return bytes([first]) + length + bytes([n]) + body


def test_thousands_of_filters(cluster, speed_goal):
    # Broken if a client with thousands of filters keeps others waiting when it subscribes or leaves,
    # or if a filter is not answered in its place.
    names = [mqtt.text(b"f/%d" % i) for i in range(FILTERS)]

    def story(broker):
        with mqtt.Wire(broker, HUNG_S) as wire:
            wire.connect(b"many")
            wire.send(large(0x82, struct.pack("!H", 7) + b"".join(
                name + bytes([i % 3]) for i, name in enumerate(names))))
            assert wire.read() == (0x90, b"\0\7" + bytes(i % 3 for i in range(FILTERS)))
            broker.publish("f/9999", "x")
            assert wire.read()[1].endswith(b"f/9999x")
            wire.send(large(0xa2, struct.pack("!H", 8) + b"".join(names[:6000])))
            assert wire.read() == (0xb0, b"\0\x08")
            wire.send(*(mqtt.subscribe(b"g/%d" % i) for i in range(200)))
            for _ in range(200):
                assert wire.read()[0] == 0x90
        wait_for(lambda: broker.metric("subscriptions") == 0, what="the subscription to end")

    keeps_turns_short(cluster, speed_goal, story)


def test_thousands_of_wildcards(cluster, speed_goal):
    # Broken if a client with thousands of wildcards keeps others waiting when it comes back and reads what it missed.
    wanted = large(0x82, b"\0\7" + b"".join(mqtt.text(b"f/+/%d" % i) + b"\1" for i in range(FILTERS)))

    def story(broker):
        with mqtt.Wire(broker, HUNG_S) as wire:
            wire.connect(b"many", clean=False)
            wire.send(wanted)
            assert wire.read()[0] == 0x90
        with mqtt.Wire(broker, HUNG_S) as writer:
            writer.connect(b"writer")
            writer.send(*(mqtt.packet(0x30, mqtt.text(b"f/1/%d" % i)) for i in range(FILTERS - 10, FILTERS + 5000)))
            writer.send(mqtt.packet(0xC0))
            assert writer.read() == (0xD0, b"")
        with mqtt.Wire(broker, HUNG_S) as wire:
            wire.send(mqtt.packet(0x10, mqtt.text(b"MQTT") + bytes([4, 0, 0, 0]) + mqtt.text(b"many")),
                      mqtt.packet(0x30, mqtt.text(b"f/1/9") + b"x"))
            assert wire.read() == (0x20, b"\1\0")
            got = [wire.read()[1] for _ in range(11)]
            assert [body[2:10] for body in got] == [b"f/1/%d" % i for i in range(FILTERS - 10, FILTERS)] + [b"f/1/9x"]
            wire.send(mqtt.packet(0xC0))
            assert wire.read() == (0xD0, b"")

    keeps_turns_short(cluster, speed_goal, story)


def test_thousands_of_streams(cluster, speed_goal):
    # Broken if a peer that knows thousands of streams, or subscribers at a broker that does, keep
    # others waiting.
    streams = [peer.Stream(lamport=i + 1) for i in range(STREAMS)]
    batches = [peer.push(s.batch("x")) for s in streams]
    heads = peer.encode("HEADS", flags=peer.HEADS_FULL, token=peer.NO_TOKEN, heads=[
        {"stream": s, "head": 1, "floor": 0} for s in sorted(s.id for s in streams)])

    def story(broker):
        with peer.Peer(broker) as p:
            p.expect("HEADS")
            p.send(heads)
            p.send(b"".join(batches))
            wait_for(lambda: broker.metric("streams") == STREAMS, HUNG_S, "all streams")
        conns = connect(broker, 100)
        with AtOnce(broker):
            for c in conns:
                c.send(SSE)
        answered(conns)
        broker.publish("t", "x")
        with peer.Peer(broker) as p:
            p.expect("HEADS", where=lambda f: len(f["heads"]) > STREAMS)
            p.send(heads)
        leave(broker, conns)

    keeps_turns_short(cluster, speed_goal, story, share=0.05)  # One turn handles the whole vector of heads.
