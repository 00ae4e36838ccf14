"""Clients that ask for the same get the same bytes, which are written once and copied.  Beside each few of them is one
that has a filter more: it shares its place in the log with nobody, so its copy is always written anew."""
import os
import random
import re
import struct

import pytest

from support.cluster import free_ports
from support.mqtt import Wire, packet, text

TWINS, KINDS, MESSAGES = 2, 16, 400
FILTERS = [b"%s/#", b"%s/a", b"%s/+", b"#", b"+/b"]
ALIAS = re.compile(rb"\x23\0[\1\2]")
EXPIRY = re.compile(rb"\x02\0\0\x03[\xe0-\xe8]")  # 1000 s, of which some are over


def wish(rng):
    """What a client asks for beside its filters: version, properties of CONNECT and SUBSCRIBE, options of the filters."""
    version = rng.choice([4, 5, 5])
    limits = rng.choice([b"", b"", b"", b"\x22\0\2", b"\x27\0\0\1\0"])  # two aliases, packets of 256 bytes at most
    options = rng.choice([0, 0, 0, 1, 4, 8]) if version == 5 else rng.choice([0, 0, 1])
    return version, limits, rng.choice([b"", b"", b"\x0b\x07"]), options


def subscriber(broker, name, asked, filters):
    version, limits, number, options = asked
    wire = Wire(broker)
    assert wire.connect(name, version=version, props=bytes([len(limits)]) + limits) == (0, 0)
    number = bytes([len(number)]) + number if version == 5 else b""
    wire.send(packet(0x82, b"\0\1" + number + b"".join(text(f) + bytes([options]) for f in filters)))
    assert wire.read()[0] == 0x90
    return wire


def message(rng, root, number):
    qos, retain = rng.choice([0, 0, 0, 1]), root == b"log" and rng.random() < 0.1
    some = [b"\x03" + text(b"text/plain"), b"\x26" + text(b"a") + text(b"b"), b"\x01\1"]
    said = b"".join(p for p in some if rng.random() < 0.1)
    said += b"\x02\0\0\x03\xe8" if rng.random() < 0.002 else b""  # nothing around it is copied
    body = str(number).encode() + bytes(rng.choice([0, 10, 100, 100, 300]))
    return packet(0x30 | qos << 1 | retain, text(root + rng.choice([b"/a", b"/b"])) +
                  (struct.pack("!H", number + 1) if qos else b"") + bytes([len(said)]) + said + body)


def received(wire, version):
    """(first byte, topic, properties, payload) of each message, without what differs by chance: packet identifiers,
    aliases, seconds that are left."""
    came, topics = [], {}
    while not came or came[-1][3] != b"end":
        first, body = wire.read()
        if first >> 4 != 3:
            continue
        end = 2 + struct.unpack("!H", body[:2])[0]
        topic, rest, said = body[2:end], body[end + (2 if first & 6 else 0):], b""
        if version == 5:
            said, rest = rest[1:1 + rest[0]], rest[1 + rest[0]:]
        alias = ALIAS.search(said)
        if alias:
            topic = topics.setdefault(alias[0], topic)
        came.append((first, topic, EXPIRY.sub(b"", ALIAS.sub(b"", said)), rest))
    return came


@pytest.mark.both_engines
@pytest.mark.order_across_topics
@pytest.mark.parametrize("root", [b"live", b"log"])
@pytest.mark.parametrize("seed", range(1, 9))
def test_copies_are_the_same_as_what_is_written_anew(cluster, root, seed):
    # Broken if a client gets what was written for one that asked for something else.
    rng = random.Random(seed)
    rules = os.path.join(cluster.folder, "live.ini")
    with open(rules, "w") as f:
        f.write('[topic "live/#"]\nstore = no\n')
    broker = cluster.add(free_ports(1)[0], args=["--config", rules]).start()
    filters = [f.replace(b"%s", root) for f in rng.sample(FILTERS, rng.randrange(1, 4))] + [root + b"/end"]
    wishes = [wish(rng) for _ in range(KINDS)]
    twins = [[subscriber(broker, b"%d-%d" % (i, k), w, filters) for k in range(TWINS)] for i, w in enumerate(wishes)]
    alone = [subscriber(broker, b"alone-%d" % i, w, [*filters, b"%d" % i]) for i, w in enumerate(wishes)]
    with Wire(broker) as publisher:
        publisher.connect(b"publisher", version=5)
        publisher.send(*(message(rng, root, n) for n in range(MESSAGES)), packet(0x30, text(root + b"/end") + b"\0end"))
        for asked, copies, anew in zip(wishes, twins, alone):
            wanted = received(anew, asked[0])
            assert len(wanted) > MESSAGES / 4
            for wire in copies:
                assert received(wire, asked[0]) == wanted
                wire.close()
            anew.close()
