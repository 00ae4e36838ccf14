"""The retained messages of a SUBSCRIBE with many filters, which the broker reads together (front/read_ahead.h)."""

import random

import pytest
from paho.mqtt.client import topic_matches_sub

from support.mqtt import Wire, packet, text
from support.rights import add_user, ask, start_closed
from support.speed import HUNG_S

RETAINED, RETAINED_QOS_1, PUBACK, SUBACK, PINGREQ, PINGRESP = 0x31, 0x33, 0x40, 0x90, 0xC0, 0xD0


def store(wire, states):
    wire.send(*(packet(RETAINED_QOS_1, text(t) + (i + 1).to_bytes(2, "big") + states[t]) for i, t in enumerate(states)))
    assert all(wire.read()[0] == PUBACK for _ in states)


def subscribe_to(wire, filters, qos=0, properties=b""):
    wire.send(packet(0x82, b"\0\1" + properties + b"".join(text(f) + bytes([qos]) for f in filters)))


def read_states(wire, count):
    """Expects a SUBACK, and returns the retained messages with QoS 0 that follow it."""
    packets = [wire.read() for _ in range(count + 1)]
    assert [first for first, _ in packets] == [SUBACK] + [RETAINED] * count
    return [body for _, body in packets[1:]]


def test_thousands_of_states_take_few_reads(broker):
    # Broken if a home automation waits for one read of the disk for each of its devices.
    states = {b"t/%d" % i: b"%d" % i for i in range(2000)}
    with Wire(broker, HUNG_S) as wire:
        wire.connect(b"home")
        store(wire, states)
        reads = broker.metric("reads_total")
        subscribe_to(wire, states)
        assert read_states(wire, len(states)) == [text(topic) + state for topic, state in states.items()]
    assert broker.metric("reads_total") - reads < len(states) / 20


@pytest.mark.parametrize("largest_bytes", [10, 30000])
def test_each_filter_gets_its_own_states(broker, largest_bytes):
    # Broken if a state is lost or repeated where filters overlap, a page is full, or the disk lacks the newest value.
    dice = random.Random(largest_bytes)
    topics = [b"%d/%d" % (room, device) for room in range(10) for device in range(10)]
    filters = topics + [pattern % i for i in range(12) for pattern in (b"%d/#", b"+/%d")]
    dice.shuffle(filters)
    states = {topic: b"x" * dice.choice([1, 1, largest_bytes]) for topic in dice.sample(topics, 60)}
    with Wire(broker, HUNG_S) as wire:
        wire.connect(b"home")
        store(wire, states)
        for topic in dice.sample(topics, 80):  # After its first commits, the broker keeps these in memory.
            states[topic] = dice.choice([b"", b"new", b"y" * largest_bytes])
            wire.send(packet(RETAINED, text(topic) + states[topic]), packet(PINGREQ))
            assert wire.read()[0] == PINGRESP
        subscribe_to(wire, [b"end"])
        read_states(wire, 0)
        wire.send(packet(0x30, text(b"end")))
        assert wire.read() == (0x30, text(b"end"))
        subscribe_to(wire, filters)
        wanted = [
            text(t) + states[t]
            for f in filters
            for t in states
            if states[t] and topic_matches_sub(f.decode(), t.decode())
        ]
        assert sorted(read_states(wire, len(wanted))) == sorted(wanted)
        wire.send(packet(0x30, text(b"end")))
        assert wire.read() == (0x30, text(b"end"))


def test_a_new_subscription_does_not_get_an_old_page(broker):
    # Broken if a slow client that subscribes again gets the state from the time of its first SUBSCRIBE.
    with Wire(broker, HUNG_S) as device, Wire(broker, HUNG_S) as slow:
        device.connect(b"device")
        store(device, dict.fromkeys([b"a", b"b", b"c"], b"old"))
        slow.connect(b"slow", version=5, props=b"\3\x21\0\1")  # Receive Maximum is 1.
        subscribe_to(slow, [b"a", b"b", b"c"], 1, b"\0")
        assert slow.read()[0] == SUBACK
        _, body = slow.read()
        slow.send(packet(0xA2, b"\0\2\0" + text(b"c")))
        assert slow.read()[0] == 0xB0
        store(device, {b"c": b"new"})
        subscribe_to(slow, [b"c"], 1, b"\0")
        assert slow.read()[0] == SUBACK
        for topic, state in (b"b", b"old"), (b"c", b"new"):
            slow.send(packet(PUBACK, body[3:5]))
            _, body = slow.read()
            assert (body[:3], body[-3:]) == (text(topic), state)


def test_deny_rules_hold_for_every_filter(cluster):
    # Broken if a client can read a denied state through a filter that is not the first of its SUBSCRIBE.
    broker = start_closed(cluster, "--accept-empty", "yes")
    for topic in ("a/camera", "a/lamp", "b/camera", "b/lamp"):
        ask(broker, "POST", "/topics/" + topic, "on", Hearsay_Retain="1")
    add_user(broker, "guest", subscribe=["#"], deny_subscribe=["+/camera"])
    with Wire(broker, HUNG_S) as wire:
        wire.send(packet(0x10, text(b"MQTT") + b"\4\xc2\0\0" + text(b"me") + text(b"guest") + text(b"secret-of-guest")))
        assert wire.read() == (0x20, b"\0\0")
        subscribe_to(wire, [b"a/+", b"b/+"])
        assert read_states(wire, 2) == [text(b"a/lamp") + b"on", text(b"b/lamp") + b"on"]
