"""A peer that is no broker (peer.py) against a real one: what it may send, what it gets."""

import random
import struct
import socket
import subprocess
import time
from types import SimpleNamespace

import pytest

from support import cluster as harness, peer
from support.cluster import SLOW, wait_for
from support.peer import (
    COPY,
    DUPLICATE,
    FORGOTTEN,
    FULL,
    HEADS_FULL,
    MALFORMED,
    NO_TOKEN,
    SELF,
    STAMP_MAX,
    U63_MAX,
    VERSION,
    Peer,
    Stream,
    encode,
    message,
    push,
    sealed,
)

# Lower than every broker, so that nobody waits for it to lead; nobody listens there.
ADDR = ("127.0.0.1", 9)
LIVES, CLOSED = "the link lives", "closed without a word"


# ---- what must not change ----------------------------------------------------

TABLES = """
    SELECT * FROM messages ORDER BY lsn;
    SELECT * FROM batches ORDER BY stream, first;
    SELECT stream, origin, head, head_chain, head_stamp, head_lsn, floor, floor_chain, floor_stamp, floor_deps, flags, waived
      FROM heads ORDER BY stream;
    SELECT id, name FROM topics ORDER BY id;  -- the rest are counts, written now and then
    SELECT * FROM meta WHERE name NOT IN ('topics_lsn', 'standing_lsn', 'promises_lsn', 'probe', 'ages') ORDER BY name;
"""


def stored(broker):
    done = subprocess.run(["sqlite3", "-readonly", "-quote", "-cmd", ".timeout 5000", broker.db,
                           TABLES], capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()


def shown(broker):
    """/cluster without the clock, which counts, and without who is alive."""
    c = broker.cluster()
    del c["lamport"]
    c["members"] = [{k: m[k] for k in ("address", "host", "nonce", "self")} for m in c["members"]]
    return c


class House:
    """One broker with something in it, for many tests that change nothing."""

    def __init__(self, broker):
        self.broker, self.nonce = broker, 0x1234567890ABCDEF
        wait_for(broker.coordinator, 20, "a coordinator")
        broker.publish("own/topic", "of the broker itself")
        self.own = int(broker.cluster()["heads"][0]["stream"], 16)
        self.stream = Stream()
        self.batches = [self.stream.batch("a", "b"), self.stream.batch("c")]
        with self.link() as link:
            link.push(*self.batches)
            link.expect_head(self.stream.id, 3)
        self.before = stored(broker), shown(broker)

    def link(self, **changes):
        return Peer(self.broker, ADDR, self.nonce, **changes).up()

    def check_unchanged(self):
        assert stored(self.broker) == self.before[0]
        assert shown(self.broker) == self.before[1]


@pytest.fixture(scope="module")
def house(tmp_path_factory):
    c = harness.Cluster(tmp_path_factory.mktemp("house"))
    try:
        yield House(c.make(1)[0])
    finally:
        problems = c.close()
    if problems:
        pytest.fail("\n".join(problems))


def expect_end(link, expected):
    if expected == LIVES:
        link.settle()
    else:
        assert link.until_closed() == (None if expected == CLOSED else expected)


# ---- the table: before the HELLO -----------------------------------------------

HELLOS = {
    "another cluster": (peer.CLUSTER, {"cluster": "other"}),
    "an empty cluster": (MALFORMED, {"cluster": ""}),
    "a cluster of 65 bytes": (MALFORMED, {"cluster": "x" * 65}),
    "a cluster that is not UTF-8": (MALFORMED, {"cluster": b"\xff"}),
    "only later versions": (VERSION, {"version_min": 2, "version_max": 9}),
    "version 0": (MALFORMED, {"version_min": 0, "version_max": 1}),
    "versions the wrong way round": (MALFORMED, {"version_min": 2, "version_max": 1}),
    "later versions as well": (LIVES, {"version_max": 255}),
    "another magic": (MALFORMED, {"magic": b"HEARSAY2"}),
    "the broker's own nonce": (SELF, {"nonce": "the broker's"}),
    "the broker's own address": (COPY, {"addr": "the broker's"}),
    "address family 5": (MALFORMED, {"addr": b"\5\x7f\0\0\1\0\x09"}),
    "address family 0": (MALFORMED, {"addr": b"\0"}),
    "port 0": (MALFORMED, {"addr": ("127.0.0.1", 0)}),
    "a control character in the host": (MALFORMED, {"host": "a\nb"}),
    "DEL in the host": (MALFORMED, {"host": "a\x7fb"}),
    "a host that is not UTF-8": (MALFORMED, {"host": b"\xc3\x28"}),
    "capabilities that nobody knows": (LIVES, {"capabilities": 0xFFFFFFFF}),
}


@pytest.mark.parametrize("name", HELLOS)
def test_hello(house, name):
    # Broken if a HELLO that does not fit brings a link up, or is refused with a reason that
    # sends its operator the wrong way.
    house.check_unchanged()
    expected, changes = HELLOS[name]
    changes = dict(changes)
    if changes.get("nonce"):
        changes["nonce"] = int(house.broker.cluster()["self"]["nonce"], 16)
    if changes.get("addr") == "the broker's":
        changes["addr"] = ("127.0.0.1", house.broker.port)
    with Peer(house.broker, ADDR, house.nonce, hello=False) as link:
        link.send(link.hello(**changes))
        expect_end(link, expected)
    house.check_unchanged()


def hello_of(h):
    return Peer.hello(SimpleNamespace(addr=ADDR, nonce=h.nonce))


FIRST = {
    "PING": (MALFORMED, lambda h: encode("PING", id=1, reply=0, token=NO_TOKEN)),
    "PUSH": (MALFORMED, lambda h: push(Stream().batch("x"))),
    "AWAY": (MALFORMED, lambda h: encode("AWAY")),
    "REFUSE": (CLOSED, lambda h: encode("REFUSE", reason=8, text="no")),
    "an unknown kind, then a HELLO": (LIVES, lambda h: peer.frame(99, b"x") + hello_of(h)),
    "nothing": (CLOSED, None),
    "HTTP": (MALFORMED, lambda h: b"GET / HTTP/1.1\r\n\r\n"),
}


@pytest.mark.parametrize("name", FIRST)
def test_before_the_hello(house, name):
    # Broken if a stranger's frames count before it said who it is.
    house.check_unchanged()
    expected, make = FIRST[name]
    with Peer(house.broker, hello=False) as link:
        if make:
            link.send(make(house))
        else:
            link.sock.shutdown(1)
        expect_end(link, expected)
    house.check_unchanged()


# ---- the table: on a link that is up ---------------------------------------------


def raw(name, payload):
    return peer.frame(peer.NUMBER[name], payload)


def damaged_crc(f):
    return f[:4] + bytes([f[4] ^ 1]) + f[5:]


def ping(**changes):
    return encode("PING", **{"id": 7, "reply": 1, "token": NO_TOKEN, **changes})


def heads(*entries, flags=0, token=NO_TOKEN, gaps=None):
    return encode("HEADS", flags=flags, token=token,
                  heads=[dict(zip(("stream", "head", "floor"), e)) for e in entries],
                  gaps=gaps and [dict(zip(("place", "gap"), g)) for g in gaps])


def pull(have, credit=0):
    return encode("PULL", have=have, credit=credit)


def fresh(*messages, **changes):
    """The first batch of a stream that nobody knows, sound but for the changes."""
    return Stream().make(*(messages or ("x",)), **changes)


def topic(name):
    return push(fresh(message("x", topic=name)))


def next_of(h, *messages, **changes):
    return h.stream.make(*(messages or ("x",)), **changes)


def members(*entries, rows=()):
    entry = {"addr": ADDR, "host": "python", "version": 0, "nonce": 1, "flags": 0}
    return encode("MEMBERS", members=[{**entry, **e} for e in entries],
                  rows=[{"member": 0, "able": 1, "nonce": 1, "count": 1, "heard": 0, **r}
                        for r in rows])


def election(**changes):
    return encode("ELECTION", **{"stamp": 1, "token": NO_TOKEN, **changes})


def gap(**changes):
    """One that is never taken: what comes before it is missing."""
    return encode("GAP", **{"stream": 1, "from": 2, "to": 3, "chain": peer.ZERO, "stamp": 1,
                            "came": bytes(8), "origin": "a:1", "deps": {}, **changes})


def live(*messages, **changes):
    made = [message(m) if isinstance(m, str) else m for m in messages or ("x",)]
    return encode("LIVE", **{"count": len(made), "lamport_first": 1, "wall": bytes(8),
                             "origin": "a:1", "messages": made, **changes})


def with_tail(f, tail=b"\0"):
    return peer.fitting(f + tail)


MANY = peer.STREAMS_MAX + 1
CONTROL_PING = raw("PING", bytes(8) + b"\2" + bytes(17))

UP = {
    # frames
    "a second HELLO": (MALFORMED, hello_of),
    "a bad CRC": (MALFORMED, lambda h: damaged_crc(ping())),
    "a bad CRC of a good batch": (MALFORMED, lambda h: damaged_crc(push(fresh()))),
    "length 0": (MALFORMED, lambda h: bytes(4)),
    "length 4": (MALFORMED, lambda h: struct.pack(">I", 4)),
    "length 2 MiB - 3": (MALFORMED, lambda h: struct.pack(">I", (2 << 20) - 3)),
    "length 2^32-1": (MALFORMED, lambda h: b"\xff\xff\xff\xff"),
    "the longest frame, unknown": (LIVES, lambda h: peer.frame(200, bytes((2 << 20) - 9))),
    "an unknown kind": (LIVES, lambda h: peer.frame(99, b"whatever")),
    "an unknown kind without payload": (LIVES, lambda h: peer.frame(255, b"")),
    "kind 0": (LIVES, lambda h: peer.frame(0, b"")),
    "an unknown kind with a bad CRC": (MALFORMED, lambda h: damaged_crc(peer.frame(99, b"x"))),
    "bytes behind a PING": (LIVES, lambda h: with_tail(ping())),
    "bytes behind a PUSH": (LIVES, lambda h: with_tail(push(h.batches[0]))),
    "bytes behind a PULL": (LIVES, lambda h: with_tail(pull({}))),
    "bytes behind a HEADS": (LIVES, lambda h: with_tail(heads())),
    "bytes behind MEMBERS": (LIVES, lambda h: with_tail(members({}))),
    "a PING too short": (MALFORMED, lambda h: peer.fitting(ping()[:-1])),
    "an empty PUSH": (MALFORMED, lambda h: raw("PUSH", b"")),
    "a REFUSE": (CLOSED, lambda h: encode("REFUSE", reason=99, text="I do not like you")),
    "a REFUSE of 1025 bytes": (MALFORMED, lambda h: encode("REFUSE", reason=1, text="x" * 1025)),
    "a REFUSE with a control character": (
        MALFORMED, lambda h: encode("REFUSE", reason=1, text="\x1b[2J")),
    # flags and bools
    "a bool of 2": (MALFORMED, lambda h: CONTROL_PING),
    "HEADS flag 16": (MALFORMED, lambda h: heads(flags=16)),
    "HEADS with a flag and no gaps": (MALFORMED, lambda h: heads((1, 9, 0), flags=8)),
    "HEADS with a gap above its head": (
        MALFORMED, lambda h: heads((1, 9, 0), flags=8, gaps=[(0, 10)])),
    "HEADS with a gap at its floor": (
        MALFORMED, lambda h: heads((1, 9, 3), flags=8, gaps=[(0, 3)])),
    "HEADS with a gap of no stream": (
        MALFORMED, lambda h: heads((1, 9, 0), flags=8, gaps=[(1, 4)])),
    "HEADS with gaps unsorted": (
        MALFORMED, lambda h: heads((1, 9, 0), (2, 9, 0), flags=8, gaps=[(1, 4), (0, 4)])),
    "PUSH flag 4": (MALFORMED, lambda h: push(fresh(), flags=4)),
    "message flag 2": (MALFORMED, lambda h: push(fresh({**message("x"), "flags": 2}))),
    "member flag 4": (MALFORMED, lambda h: members({"flags": 4})),
    "a row able 2": (MALFORMED, lambda h: members({}, rows=[{"able": 2}])),
    # live
    "LIVE": (LIVES, lambda h: live()),
    "LIVE, twice": (LIVES, lambda h: live() + live()),
    "LIVE without messages": (MALFORMED, lambda h: live(count=0, messages=[])),
    "LIVE of 1025 messages": (MALFORMED, lambda h: live(*["x"] * 1025)),
    "LIVE of 2 MiB": (MALFORMED, lambda h: live(*["x" * 700000] * 2)),
    "LIVE of nobody": (MALFORMED, lambda h: live(origin="")),
    "LIVE at stamp 0": (MALFORMED, lambda h: live(lamport_first=0)),
    "LIVE beyond the last stamp": (
        MALFORMED, lambda h: live("x", "y", lamport_first=peer.STAMP_MAX)),
    "LIVE to a filter": (MALFORMED, lambda h: live(message("x", topic="a/#"))),
    "LIVE with a digest": (MALFORMED, lambda h: live({"flags": 1, "digest": bytes(16)})),
    "bytes behind a LIVE": (LIVES, lambda h: with_tail(live())),
    # lists
    "PULL unsorted": (MALFORMED, lambda h: pull([(2, 1), (1, 1)])),
    "PULL with a stream twice": (MALFORMED, lambda h: pull([(1, 1), (1, 2)])),
    "HEADS unsorted": (MALFORMED, lambda h: heads((2, 1, 0), (1, 1, 0))),
    "HEADS with a stream twice": (MALFORMED, lambda h: heads((1, 1, 0), (1, 1, 0))),
    "deps unsorted": (MALFORMED, lambda h: push(fresh(deps=[(2, 1), (1, 1)]))),
    "deps with a stream twice": (MALFORMED, lambda h: push(fresh(deps=[(1, 1), (1, 1)]))),
    "PULL of 6145 streams": (MALFORMED, lambda h: pull([(i + 1, 1) for i in range(MANY)])),
    "PULL of 6144 streams": (LIVES, lambda h: pull([(i + 1, 1) for i in range(MANY - 1)])),
    "HEADS of 6145 streams": (MALFORMED, lambda h: heads(*((i + 1, 1, 0) for i in range(MANY)))),
    "deps of 6145 streams": (
        MALFORMED, lambda h: push(fresh(deps=[(i + 1, 1) for i in range(MANY)]))),
    "a list that is not there": (MALFORMED, lambda h: raw("PULL", b"\x80\x30" + bytes(8))),
    "81 members": (MALFORMED, lambda h: members(*[{}] * 81)),
    "81 rows": (MALFORMED, lambda h: members({}, rows=[{}] * 81)),
    "a row of no member": (MALFORMED, lambda h: members({}, rows=[{"member": 1}])),
    "a row that heard no member": (MALFORMED, lambda h: members({}, rows=[{"heard": 2}])),
    # numbers
    "stream 0 in HEADS": (MALFORMED, lambda h: heads((0, 1, 0))),
    "stream 2^63 in HEADS": (MALFORMED, lambda h: heads((1 << 63, 1, 0))),
    "head 0": (MALFORMED, lambda h: heads((1, 0, 0))),
    "a head of 2^63": (MALFORMED, lambda h: heads((1, 1 << 63, 0))),
    "a floor above its head": (MALFORMED, lambda h: heads((1, 1, 2))),
    "stream 0 in PULL": (MALFORMED, lambda h: pull({0: 1})),
    "stream 2^63 in PULL": (MALFORMED, lambda h: pull({1 << 63: 1})),
    "seq 0 in PULL": (MALFORMED, lambda h: pull({1: 0})),
    "a varint that is too long": (
        MALFORMED, lambda h: raw("PULL", b"\1" + bytes(7) + b"\1\x81\0" + bytes(8))),
    "a varint without end": (MALFORMED, lambda h: raw("PULL", b"\xff" * 20)),
    "stream 0 in PUSH": (MALFORMED, lambda h: push(fresh(stream=0))),
    "stream 2^63 in PUSH": (MALFORMED, lambda h: push(fresh(stream=1 << 63))),
    "seq 0 in PUSH": (MALFORMED, lambda h: push(fresh(first=0, origin=""))),
    "seq 2^63 in PUSH": (MALFORMED, lambda h: push(fresh(first=1 << 63, origin=""))),
    "a batch that ends at seq 2^63": (
        MALFORMED, lambda h: push(fresh("x", "y", first=U63_MAX, origin=""))),
    "deps with seq 0": (MALFORMED, lambda h: push(fresh(deps={1: 0}))),
    "deps on the stream itself": (
        MALFORMED, lambda h: push(next_of(h, deps={h.stream.id: 1}))),
    "no stamp": (MALFORMED, lambda h: push(fresh(lamport_first=0))),
    "a stamp of 2^53": (MALFORMED, lambda h: push(fresh(lamport_first=STAMP_MAX + 1))),
    "the last stamp 2^53": (MALFORMED, lambda h: push(fresh("x", "y", lamport_first=STAMP_MAX))),
    "a stamp of 2^64-1": (MALFORMED, lambda h: push(fresh(lamport_first=(1 << 64) - 1))),
    "ELECTION with a stamp of 2^53": (MALFORMED, lambda h: election(stamp=STAMP_MAX + 1)),
    "GAP the wrong way round": (MALFORMED, lambda h: gap(to=1, **{"from": 2})),
    "GAP without a stamp": (MALFORMED, lambda h: gap(stamp=0)),
    "GAP without an origin": (MALFORMED, lambda h: gap(origin="")),
    "GAP with deps on the stream itself": (MALFORMED, lambda h: gap(deps={1: 1})),
    "GAP": (LIVES, lambda h: gap()),
    "LATEST": (LIVES, lambda h: encode("LATEST", stream=1, seq=1, stamp=1, wall=bytes(8),
                                       message=message("x"))),
    "LATEST of a digest": (
        MALFORMED, lambda h: encode("LATEST", stream=1, seq=1, stamp=1, wall=bytes(8),
                                    message={"flags": 1, "digest": bytes(16)})),
    "LATEST to a filter": (
        MALFORMED, lambda h: encode("LATEST", stream=1, seq=1, stamp=1, wall=bytes(8),
                                    message=message("x", topic="a/#"))),
    "LATEST with a body that is cut": (
        MALFORMED, lambda h: peer.fitting(encode("LATEST", stream=1, seq=1, stamp=1, wall=bytes(8),
                                                 message=message("x"))[:-1])),
    "all the credit there is, twice": (
        LIVES, lambda h: encode("CREDIT", more=(1 << 64) - 1) * 2),
    # addresses
    "a member of family 5": (MALFORMED, lambda h: members({"addr": b"\5" + bytes(6)})),
    "a member at port 0": (MALFORMED, lambda h: members({"addr": ("127.0.0.1", 0)})),
    "a member's host with a line feed": (MALFORMED, lambda h: members({"host": "a\nb"})),
    "FORGET of family 0": (
        MALFORMED, lambda h: encode("FORGET", addr=b"\0", version=1, nonce=1)),
    "a token of an epoch without an address": (
        MALFORMED, lambda h: ping(token=(1, None, 1))),
    "a token of family 7": (
        MALFORMED, lambda h: ping(token=(1, b"\7" + bytes(6), 1))),
    # batches
    "a chain that does not fit": (
        MALFORMED, lambda h: push({**next_of(h), "chain": bytes(15) + b"\1"})),
    "another body than sealed": (
        MALFORMED, lambda h: push({**next_of(h), "messages": [message("y")]})),
    "another stamp than sealed": (MALFORMED, lambda h: push({**next_of(h), "lamport_first": 77})),
    "another clock than sealed": (MALFORMED, lambda h: push({**next_of(h), "wall": bytes(8)})),
    "another origin than sealed": (MALFORMED, lambda h: push({**fresh(), "origin": "b:2"})),
    "other deps than sealed": (
        MALFORMED, lambda h: push({**next_of(h), "deps": {h.own: 1}})),
    "a digest that is another's": (
        MALFORMED, lambda h: push({**next_of(h), "messages": [{"flags": 1, "digest": bytes(16)}]})),
    "no message": (MALFORMED, lambda h: push(sealed(fresh(), count=0, messages=[]))),
    "1025 messages": (MALFORMED, lambda h: push(fresh(*["x"] * 1025))),
    "more messages than there are": (MALFORMED, lambda h: push(sealed(fresh(), count=2))),
    "2^32-1 messages": (MALFORMED, lambda h: push({**fresh(), "count": (1 << 32) - 1})),
    "a first batch without origin": (MALFORMED, lambda h: push(fresh(origin=""))),
    "a later batch with origin": (MALFORMED, lambda h: push(next_of(h, origin="a:1"))),
    "an origin with a control character": (MALFORMED, lambda h: push(fresh(origin="a\t:1"))),
    "an origin that is not UTF-8": (MALFORMED, lambda h: push(fresh(origin=b"\xff"))),
    "bodies of 1 MiB + 1": (MALFORMED, lambda h: push(fresh(bytes(1 << 20), b"x"))),
    "headers of 16 KiB + 1": (
        MALFORMED, lambda h: push(fresh(message("x", headers="a: " + "x" * 16381 + "\n")))),
    "headers and topics of 128 KiB + 1": (
        MALFORMED,
        lambda h: push(fresh(*[message("x", "t" * 512, "meta-a: " + "x" * 15863 + "\n")] * 8))),
    "a topic with +": (MALFORMED, lambda h: topic("a/+")),
    "a topic with #": (MALFORMED, lambda h: topic("a/#")),
    "a topic with a wildcard in a word": (MALFORMED, lambda h: topic("a+b")),
    "a topic with a control character": (MALFORMED, lambda h: topic("a\nb")),
    "a topic with NUL": (MALFORMED, lambda h: topic("a\0b")),
    "a topic with DEL": (MALFORMED, lambda h: topic("a\x7fb")),
    "a topic that is not UTF-8": (MALFORMED, lambda h: topic(b"a\xff")),
    "a topic with a surrogate": (MALFORMED, lambda h: topic(b"\xed\xa0\x80")),
    "a topic in overlong UTF-8": (MALFORMED, lambda h: topic(b"\xc1\x81")),
    "no topic": (MALFORMED, lambda h: topic("")),
    "a topic of 513 bytes": (MALFORMED, lambda h: topic("t" * 513)),
    "a topic of 33 levels": (MALFORMED, lambda h: topic("/" * 32)),
    "headers that are not UTF-8": (
        MALFORMED, lambda h: push(fresh(message("x", headers=b"meta-a: \xff\n")))),
    "headers with a NUL": (
        MALFORMED, lambda h: push(fresh(message("x", headers="meta-a: \0\n")))),
    "headers with a carriage return": (
        MALFORMED, lambda h: push(fresh(message("x", headers="meta-a: x\r\n")))),
    "headers with DEL": (
        MALFORMED, lambda h: push(fresh(message("x", headers="meta-a: \x7f\n")))),
    # sound, and yet nothing to take
    "what is known": (LIVES, lambda h: push(h.batches[0]) + push(h.batches[1])),
    "what is known, as an answer": (LIVES, lambda h: push(h.batches[1], flags=1)),
    "a batch of the broker's own stream": (
        LIVES, lambda h: push(fresh(stream=h.own, first=2, origin=""))),
    "another first batch of its own stream": (LIVES, lambda h: push(fresh(stream=h.own))),
    "a batch after one that is missing": (
        LIVES, lambda h: push(next_of(h, first=5))),
    "a batch that ends at seq 2^63-1": (LIVES, lambda h: push(next_of(h, first=U63_MAX))),
    "a batch that depends on what nobody has": (LIVES, lambda h: push(fresh(deps={1: U63_MAX}))),
}


@pytest.mark.parametrize("name", UP)
def test_on_a_link(house, name):
    # Broken if what a peer sends wrongly is taken, even in part, or if what is to be skipped
    # costs the link.
    house.check_unchanged()
    expected, make = UP[name]
    with house.link() as link:
        link.send(make(house))
        expect_end(link, expected)
    house.check_unchanged()


@pytest.mark.parametrize("bytes_sent", [1, 3, 4, 7, 8, 9, 40])
def test_truncated_then_closed(house, bytes_sent):
    # Broken if half a frame is taken for a whole one when the connection ends behind it.
    house.check_unchanged()
    with house.link() as link:
        link.send(push(next_of(house))[:bytes_sent])
        link.sock.shutdown(1)
        expect_end(link, CLOSED)
    house.check_unchanged()


def test_a_byte_at_a_time(house):
    # Broken if a frame has to come in one piece.
    with house.link() as link:
        for byte in push(house.batches[1]) + ping():
            link.send(bytes([byte]))
        link.settle()
    house.check_unchanged()


# ---- who is who ----------------------------------------------------------------


def test_a_younger_link_of_one_instance_replaces_the_older(house):
    # Broken if a peer that gave up a dead link cannot come back until we notice.
    older = house.link()
    younger = house.link()
    assert older.until_closed() == DUPLICATE
    younger.settle()
    older.close()
    younger.close()


def test_a_copy_is_refused_while_the_older_answers(house):
    # Broken if a second process at one address drives out the first, which is well.
    with house.link() as older:
        with Peer(house.broker, ADDR, house.nonce ^ 1) as younger:
            older.more(5)  # the ping that asks whether it is alive
            older.settle()
            assert younger.until_closed() == COPY
        older.settle()
    house.check_unchanged()


def test_a_restart_takes_the_place_of_a_dead_link(broker):
    # Broken if a peer that was killed and started again has to wait for the half-open link
    # to time out, or if what it says before that is taken.
    older = Peer(broker, ADDR, 1).up()
    older.answers_pings = False
    younger = Peer(broker, ADDR, 2)
    early, late = Stream(), Stream()
    younger.push(early.batch("ignored"))
    younger.up()
    assert older.until_closed() is None
    younger.push(late.batch("taken"))
    younger.expect_head(late.id, 1)
    assert [m["body"] for m in broker.read_all()] == ["taken"]
    [member] = [m for m in broker.cluster()["members"] if not m["self"]]
    assert int(member["nonce"], 16) == 2 and member["linked"]
    older.close()
    younger.close()


def test_who_was_forgotten_stays_away_until_it_restarts(broker):
    # Broken if a removed member comes back by itself, or never may.
    with Peer(broker, ADDR, 11).up() as link:
        assert broker.http("DELETE", "/cluster/127.0.0.1:9").status == 200
        assert link.until_closed() == FORGOTTEN
    with Peer(broker, ADDR, 11) as link:
        assert link.until_closed() == FORGOTTEN
    with Peer(broker, ADDR, 12).up() as link:
        link.settle()


def test_the_seventeenth_member_is_refused(broker):
    # Broken if the roster grows beyond what rows and bit masks hold.
    links = [Peer(broker, ("127.0.0.1", i + 1)).up() for i in range(15)]
    with Peer(broker, ("127.0.0.1", 16)) as link:
        assert link.until_closed() == FULL
    for link in links:
        link.settle()
        link.close()
    assert len(broker.cluster()["members"]) == 16


def test_a_member_that_the_broker_dials(cluster):
    # Broken if the request for an upgrade is not the documented one, or if the side that was
    # dialled is served less.
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(20)
        addr = listener.getsockname()
        [port] = harness.free_ports(1)
        broker = cluster.add(port, args=["--join", "{}:{}".format(*addr)]).start(ready=False)
        stream = Stream()
        with Peer(listener, addr) as link:
            link.up()
            link.push(stream.batch("x"))
            link.expect_head(stream.id, 1)
        with Peer(listener, addr, nonce=link.nonce) as link:  # it dials again
            assert {h["stream"]: h["head"] for h in link.up().full["heads"]} == {stream.id: 1}
            link.say_heads({stream.id: 1}, HEADS_FULL)
            wait_for(broker.is_ready, 10)


def own_rows(link, broker, count):
    """MEMBERS that say: we are able, and hear the broker."""
    link.say("MEMBERS", members=[
        {"addr": link.addr, "host": "python", "version": 0, "nonce": link.nonce, "flags": 0},
        {"addr": ("127.0.0.1", broker.port), "host": broker.host, "version": 0,
         "nonce": int(broker.cluster()["self"]["nonce"], 16), "flags": 0}],
        rows=[{"member": 0, "able": 1, "nonce": link.nonce, "count": count, "heard": 2}])


def leading(link, broker, token):
    """Rows for as long as it takes until the broker follows us."""
    count = 0
    want = "{}:{}".format(*link.addr)

    def follows():
        nonlocal count
        count += 1
        own_rows(link, broker, count)
        link.say("COORDINATOR", stamp=count, token=token)
        link.settle()
        return broker.coordinator() == want

    wait_for(follows, 20, "the broker to follow")


def test_a_higher_member_leads(broker):
    # Broken if the election, as documented, cannot be joined by another implementation, or if
    # an accepted token is lost by a restart.
    high = ("127.0.0.9", 9)
    with Peer(broker, high) as link:
        f = link.expect("ELECTION")  # it comes up below us
        link.say("OK", stamp=f["stamp"] + 1, token=NO_TOKEN)
        token = (7, high, link.nonce)
        leading(link, broker, token)
        c = broker.cluster()
        assert c["epoch"] == 7 and c["election"] == "follow"
        assert all(m["reachable"] for m in c["members"])
        link.say("COORDINATOR", stamp=99, token=(6, high, link.nonce))
        f = link.expect("COORDINATOR")  # refused: a higher one was accepted
        assert f["token"] == token and f["stamp"] > 99
        assert broker.coordinator() == "127.0.0.9:9"
        broker.publish("x", "the next commit writes it as well")
        wait_for(lambda: broker.sqlite("SELECT value FROM meta WHERE name = 'epoch'") == ["7"],
                 5, "the epoch on disk")
    broker.restart()
    wait_for(broker.coordinator, 20, "a coordinator")
    assert broker.cluster()["epoch"] == 8


def test_a_stamp_or_an_epoch_far_ahead_is_not_taken(house):
    # Broken if one frame with a huge number uses up the clock or the terms of a cluster.
    before = house.broker.cluster()["lamport"]
    with house.link() as link:
        link.send(election(stamp=STAMP_MAX) + ping(token=((1 << 64) - 1, ADDR, 5)))
        link.say("CLOCKS", wall=b"\x7f" * 8, stamp=STAMP_MAX)
        link.say_heads({})
        link.settle()
    assert house.broker.cluster()["lamport"] < before + (1 << 32) + 100
    house.check_unchanged()


def test_who_goes_away_stays_a_member(broker):
    # Broken if a broker that stops on purpose counts as alive, or is forgotten.
    with Peer(broker, ADDR).up() as link:
        own_rows(link, broker, 1)
        link.say("AWAY")
        link.settle()
        [member] = [m for m in broker.cluster()["members"] if not m["self"]]
        assert member["away"] and not member["reachable"]


def test_forget_is_passed_on(broker):
    # Broken if a member that was removed at one broker lives on at the others.
    others = [Peer(broker, ("127.0.0.1", i), i).up() for i in (7, 8)]
    gone, link = others
    link.say("FORGET", addr=gone.addr, version=5, nonce=gone.nonce)
    assert gone.until_closed() == FORGOTTEN
    with Peer(broker, ("127.0.0.1", 6)) as later:
        entries = later.up() and next(f for f in later.seen if f.name == "MEMBERS")["members"]
        [tombstone] = [m for m in entries if m["flags"] & 1]
        assert tombstone["addr"] == gone.addr and tombstone["version"] == 5
        later.say("FORGET", addr=link.addr, version=9, nonce=link.nonce)
        assert link.until_closed() == FORGOTTEN
    assert len(broker.cluster()["members"]) == 2


# ---- a good stream ---------------------------------------------------------------


def quiet(link, seconds, *names):
    """None of these frames comes for a while."""
    before = len(link.seen)
    try:
        while True:
            link.expect("nothing of that name", seconds)
    except TimeoutError:
        pass
    assert not [f for f in link.seen[before:] if f.name in names]


def test_a_stream_is_stored_acked_and_delivered(broker):
    # Broken if another implementation's batches, or the digests and chains it computes from
    # the document, are not taken; or if HEADS comes before the disk has it.
    subscriber = broker.subscribe("peer/topic")
    stream = Stream(origin="elsewhere:7")
    with Peer(broker, ADDR).up() as link:
        link.push(stream.batch("one", "two"))
        link.expect_head(stream.id, 2, timeout=3)
        assert broker.sqlite("SELECT count(*) FROM messages") == ["2"]
        headers = "content-type: text/plain\nmeta-k: v\tw\n"
        link.push(stream.batch(message("three", headers=headers)))
        link.expect_head(stream.id, 3, timeout=3)
    subscriber.wait_count(3)
    assert subscriber.bodies() == ["one", "two", "three"]
    assert subscriber.ids() == [f"{stream.id:016x}-{i}" for i in (1, 2, 3)]
    last = broker.read_all()[-1]
    assert last["origin"] == "elsewhere:7" and last["lamport"] == 3
    assert last["type"] == "text/plain" and last["meta"] == {"k": "v\tw"}
    subscriber.close()


def test_what_is_live_is_delivered_once_and_stored_nowhere(broker):
    # Broken if another implementation's LIVE is not delivered, is stored, is shown in HEADS, or
    # comes twice where its stamps do not rise.
    subscriber = broker.subscribe("peer/topic")
    stream = Stream()
    with Peer(broker, ADDR).up() as link:
        link.send(live("one", message("two", headers="content-type: text/plain\n"),
                       lamport_first=500, origin="elsewhere:7"))
        link.send(live("two again", lamport_first=501))
        link.send(live("three", lamport_first=502))
        link.push(stream.batch("stored"))
        link.expect_head(stream.id, 1, timeout=3)
        subscriber.wait_count(4)
        assert [s for s, _ in broker.vector().items()] == [f"{stream.id:016x}"]
    got = subscriber.messages
    assert [m["message"] for m in got] == ["one", "two", "three", "stored"]
    assert [m.get("stored", True) for m in got] == [False, False, False, True]
    assert [m["lamport_timestamp"] for m in got[:3]] == [500, 501, 502]
    assert broker.sqlite("SELECT count(*) FROM messages") == ["1"]
    assert broker.publish("t", "x")["lamport"] > 502
    subscriber.close()


def test_everything_at_its_limit_is_taken(broker):
    # Broken if two implementations disagree by one about a limit: one would refuse what the
    # other has stored, for ever.
    stream = Stream(origin="o" * 255)
    batches = [
        stream.batch(*["x"] * 1024),
        stream.batch(message(bytes(1 << 20), "t" * 512)),
        stream.batch(message("x", "/" * 31)),
        stream.batch(message("x", headers="meta-a: " + "x" * 16375 + "\n")),
        stream.batch(*[message("x", "t" * 512, "meta-a: " + "x" * 15863 + "\n")] * 7,
                     message("x", "t" * 512, "meta-a: " + "x" * 15863)),
        stream.batch("", message("", "$x")),
    ]
    with Peer(broker, ADDR).up() as link:
        for b in batches:
            link.push(b)
            link.expect_head(stream.id, b["first"] + b["count"] - 1)
        link.send(pull({}, 1 << 40))
        for b in batches:
            assert link.expect("PUSH").raw == push(b, flags=1)


def test_a_stamp_at_its_limit(broker):
    # Broken if a batch with the greatest stamp, which is legal, ends the broker, is refused, or
    # makes a publish take a stamp that peers call malformed.
    stream = Stream()
    with Peer(broker, ADDR).up() as link:
        link.push(stream.batch("x", lamport_first=STAMP_MAX))
        link.expect_head(stream.id, 1)
        answer = broker.http("POST", "/topics/x", b"after it")
        assert answer.status == 507, answer  # there is no later time that it could be given
        assert [m["body"] for m in broker.read_all()] == ["x"]
        other = Stream()
        link.push(other.batch("lower"))
        link.expect_head(other.id, 1)


def test_duplicates_are_dropped(broker):
    # Broken if a batch that comes twice is stored twice.
    stream = Stream()
    batches = [stream.batch("a"), stream.batch("b", "c"), stream.batch("d")]
    with Peer(broker, ADDR).up() as link:
        link.push(*batches)
        link.expect_head(stream.id, 4)
        before = stored(broker)
        link.push(*batches, *reversed(batches))
        link.settle()
        with Peer(broker, ("127.0.0.1", 8)).up() as other:
            other.push(*batches)
            other.settle()
        assert stored(broker) == before


def test_out_of_order_is_held_back(broker):
    # Broken if a batch is shown before the one it builds on, lost while it waits, or asked
    # for although it is here.
    subscriber = broker.subscribe("peer/topic")
    stream = Stream()
    first, second, third = (stream.batch(x) for x in "abc")
    with Peer(broker, ADDR).up() as link:
        link.push(third, second)
        quiet(link, 0.6, "PULL", "REFUSE")
        assert subscriber.bodies() == [] and broker.vector() == {}
        link.push(first)
        link.expect_head(stream.id, 3)
        subscriber.wait_count(3)
        assert subscriber.bodies() == ["a", "b", "c"]
        quiet(link, 0.6, "PULL", "REFUSE")
    subscriber.close()


def test_what_a_batch_depends_on_comes_first(broker):
    # Broken if an effect is shown before its cause, which another stream holds, or if the cause
    # is not asked for, or the effect is, which waits here.
    subscriber = broker.subscribe("peer/topic")
    cause, effect = Stream(), Stream(origin="127.0.0.1:8", lamport=2)
    with Peer(broker, ADDR).up() as link:
        link.push(effect.batch("effect", deps={cause.id: 1}), effect.batch("later"))
        link.say_heads({cause.id: 1, effect.id: 2})
        assert link.expect("PULL", 3)["have"] == {effect.id: 2}
        assert subscriber.bodies() == [] and broker.vector() == {}
        link.push({**cause.batch("cause"), "flags": 1})
        link.expect_head(effect.id, 2)
        subscriber.wait_count(3)
        assert subscriber.bodies() == ["cause", "effect", "later"]
    subscriber.close()


# ---- pulling ---------------------------------------------------------------------


@pytest.mark.long
def test_a_head_that_never_came_is_pulled(broker, speed_goal):
    # Broken if a lost push is lost for good, is asked for at once although it is on its way,
    # or if the vector asks for what is here.
    broker.publish("x", "own")
    own = {int(s, 16): n for s, n in broker.vector().items()}
    here, lost = Stream(), Stream()
    with Peer(broker, ADDR).up() as link:
        link.push(here.batch("a", "b"))
        link.expect_head(here.id, 2)
        lost_batch = lost.batch("lost")
        start = time.monotonic()
        link.say_heads({lost.id: 1})
        f = link.expect("PULL")
        took = time.monotonic() - start
        assert f["have"] == {**own, here.id: 2} and f["credit"] > 0
        assert took > 0.14
        speed_goal("seconds until the first PULL", took, 1)
        f = link.expect("PULL")
        both_took = time.monotonic() - start
        assert f["have"] == {**own, here.id: 2}
        assert both_took > 0.14 + 0.45
        speed_goal("seconds until the second PULL", both_took - took, 1.5)
        link.push({**lost_batch, "flags": 1})
        link.expect_head(lost.id, 1)
        quiet(link, 1, "PULL")
        assert broker.cluster()["lack"] == 0


def test_credit_is_granted_for_what_was_stored(broker):
    # Broken if a long catch-up stops when the first credit is used up.
    stream = Stream()
    batches = [stream.batch(bytes(200_000)) for _ in range(60)]  # 12 MB: three windows
    with Peer(broker, ADDR).up() as link:
        link.say_heads({stream.id: 60})
        credit = link.expect("PULL")["credit"]
        for b in batches:
            while credit <= 0:
                credit += link.expect("CREDIT")["more"]
            link.push({**b, "flags": 1})
            credit -= peer.cost(b)
        link.expect_head(stream.id, 60)
        assert not [f for f in link.seen if f.name == "PULL"][1:]


def filled(broker, link):
    """Own and foreign batches of many sizes, in a known order; the broker's vector."""
    streams = [Stream(origin=f"127.0.0.1:{i + 1}") for i in range(3)]
    rand = random.Random(7)
    for i in range(90):
        s = rand.choice(streams)
        link.push(s.batch(*[rand.randbytes(rand.randrange(9000)) for _ in range(1 + i % 4)]))
        link.expect_head(s.id, s.next - 1)
        if i % 9 == 0:
            broker.publish("own", f"own {i}")
    return {int(s, 16): n for s, n in broker.vector().items()}


def served(link, have, credit, expected_count):
    """What a PULL brings, under the credit; more is granted only when it is used up."""
    got, left = [], credit
    link.send(pull(have, credit))
    while True:
        if left <= 0:
            quiet(link, 0.15, "PUSH")  # the credit is overdrawn by one batch, not by two
            left += credit
            link.say("CREDIT", more=credit)
        try:
            f = link.expect("PUSH", 30 if len(got) < expected_count else 0.7)
        except TimeoutError:
            return got
        assert f["flags"] == 1
        got.append(f)
        left -= peer.cost(f)


def check_chains(batches, vector):
    """Each stream from seq 1 to its head, each batch on the chain before it."""
    at = {}
    for b in batches:
        seq, last_chain, stamp = at.get(b["stream"], (0, peer.ZERO, 0))
        assert b["first"] == seq + 1 and b["prev"] == last_chain
        assert b["lamport_first"] > stamp
        assert all(at[s][0] >= n for s, n in b["deps"].items())
        end = b["count"] - 1
        at[b["stream"]] = b["first"] + end, b["chain"], b["lamport_first"] + end
    assert {s: seq for s, (seq, _, _) in at.items()} == vector


@pytest.mark.long
def test_a_pull_is_served_in_order_under_credit(broker):
    # Broken if a peer gets more than it has room for, an effect before its cause, or from
    # disk other bytes than were pushed.
    order = "SELECT stream, first FROM batches ORDER BY lsn"
    with Peer(broker, ADDR).up() as link:
        vector = filled(broker, link)
        got = served(link, {}, 300_000, len(broker.sqlite(order)))
        check_chains(got, vector)
        assert [f"{b['stream']}|{b['first']}" for b in got] == broker.sqlite(order)
    broker.restart()
    with Peer(broker, ADDR).up() as link:
        assert {h["stream"]: h["head"] for h in link.full["heads"]} == vector
        again = served(link, {}, 300_000, len(got))
        assert [b.raw for b in again] == [b.raw for b in got]
        # A part: above what we say we have, and nothing of what we freeze.
        have = {**vector, got[0]["stream"]: U63_MAX}
        b = next(x for x in reversed(got) if x["stream"] != got[0]["stream"])
        have[b["stream"]] = b["first"] - 1
        assert [x.raw for x in served(link, have, 1 << 30, 1)] == [b.raw]


def test_a_pull_takes_the_place_of_the_one_before(broker):
    # Broken if a peer that asks anew is still served what it asked for first.
    with Peer(broker, ADDR).up() as link:
        vector = filled(broker, link)
        link.send(pull({}, 1) + pull(vector, 1 << 30))
        link.settle()
        before = len(link.seen)
        quiet(link, 0.3)
        assert len([f for f in link.seen[before:] if f.name == "PUSH"]) <= 1
        broker.publish("own", "live")
        assert link.expect("PUSH", where=lambda f: f["messages"][0]["topic"] == b"own")


# ---- forks -----------------------------------------------------------------------

FORKS = {
    "another branch": lambda s, b: sealed(b[1], messages=[message("else")]),
    "on another chain": lambda s, b: s.make("x", prev=bytes(15) + b"\1"),
    "an overlap": lambda s, b: s.make("b2", "x", first=2, prev=b[0]["chain"], lamport_first=2),
    "an overlap on the chain held": lambda s, b: s.make("b2", "x", first=2),
    "a stamp that stands still": lambda s, b: s.make("x", lamport_first=2),
    "a stamp that falls": lambda s, b: s.make("x", lamport_first=1),
}


@pytest.mark.long
@pytest.mark.parametrize("name", FORKS)
def test_a_fork_freezes_its_stream_alone(broker, name):
    # Broken if brokers keep different bytes for one id, if one bad stream stops the others,
    # or if a restart forgets that it is bad.
    bad, good, lost = Stream(), Stream(origin="127.0.0.1:8"), Stream()
    batches = [bad.batch("one"), bad.batch("two")]
    fork = FORKS[name](bad, batches)
    following = bad.batch("after")
    link = Peer(broker, ADDR).up()
    link.push(*batches)
    link.expect_head(bad.id, 2)
    link.push(fork, following, good.batch("good"))
    link.expect_head(good.id, 1)
    link.settle()
    for restarted in (False, True):
        if restarted:
            link.close()
            broker.restart()
            link = Peer(broker, ADDR).up()
        wait_for(lambda: broker.sqlite(f"SELECT flags FROM streams WHERE stream = {bad.id}")
                 == ["1"], 5, "the frozen stream on disk")
        link.push(following, good.batch("more"))
        link.expect_head(good.id, good.next - 1)
        link.say_heads({bad.id: 3, lost.id: 1})
        assert link.expect("PULL")["have"] == {bad.id: U63_MAX, good.id: good.next - 1}
        assert broker.vector()[f"{bad.id:016x}"] == 2
        assert broker.cluster()["lack"] == 1  # of the lost one alone
        link.send(pull({good.id: U63_MAX}, 1 << 30))
        assert [link.expect("PUSH").raw for _ in batches] == [push(b, flags=1) for b in batches]
        link.settle()
    link.close()
    assert f"stream frozen at {bad.id:016x}-3" in broker.stderr()
    assert sorted(m["body"] for m in broker.read_all()) == ["good", "more", "more", "one", "two"]


def test_a_stream_may_be_frozen_before_anything_of_it_is_held(broker):
    # Broken if a stream of which nothing may ever be taken ends the broker at its next start,
    # or shows up in HEADS with a head of nothing.
    bad, good = Stream(), Stream()
    with Peer(broker, ADDR).up() as link:
        link.push(bad.make("x", prev=bytes(15) + b"\1"), good.batch("good"))
        link.expect_head(good.id, 1)
        link.settle()
    for _ in range(2):
        with Peer(broker, ADDR).up() as link:
            listed = {h["stream"]: h["head"] for h in link.full["heads"]}
            assert listed[good.id] == 1 and bad.id not in listed
            link.push(bad.make("x"))
            link.settle()
            receipt = broker.publish("x", "own")
            f = link.expect("PUSH")
            assert f"{f['stream']:016x}-{f['first']}" == receipt["id"]
            assert bad.id not in f["deps"]
            messages, _ = broker.poll("peer/topic")
            assert [m["body"] for m in messages] == ["good"]
        broker.restart()


# ---- chance ----------------------------------------------------------------------

ROUNDS = 2000
# What is sound and yet says something new would be believed.
TELLS = ("HELLO", "MEMBERS", "HEADS", "LATEST", "ELECTION", "OK", "COORDINATOR", "AWAY", "FORGET",
         "RETIRED", "TAKE", "GIVE", "PLACE", "GROUP")


def good_frames(h):
    token = (1, ADDR, 5)
    return [
        push(h.batches[0]), push(h.batches[1]), push(h.batches[1], flags=1),
        push(next_of(h, "x" * 300, first=9, deps={h.own: 1})),
        heads((1, 5, 2), (7, 1, 0), flags=1, token=token),
        pull({1: 5, h.stream.id: 300}, 1000), encode("CREDIT", more=5),
        gap(deps={5: 6, 7: 200}), ping(), ping(token=token), encode("AWAY"),
        encode("LATEST", stream=1, seq=1, stamp=1, wall=bytes(8), message=message("x")),
        members({}, {"addr": ("::1", 7), "flags": 2}, rows=[{}, {"member": 1, "heard": 3}]),
        election(token=token), encode("COORDINATOR", stamp=9, token=token),
        encode("FORGET", addr=("127.0.0.1", 7), version=1, nonce=1),
        live("x", message("y" * 300, headers="meta-a: b\n"), lamport_first=7),
        encode("REFUSE", reason=3, text="why"), encode("CLOCKS", wall=bytes(8), stamp=7),
        peer.frame(99, b"new"), *of_clients(),
    ]


def of_clients():
    route = {"to": ADDR, "from": ("::1", 7), "hops": 1, "id": 5}
    return [
        encode("TAKE", **route, key=1, stamp=9, flags=1),
        encode("GIVE", **route, kind=2, stamp=9, after=None, seen={7: 3}, seen_stamp=9,
               sent=[{"mark": (7, 4)}], session=b"session"),
        encode("PLACE", origin="a:1", stamp=9, seen={7: 3}),
        encode("GROUP", to=ADDR, **{"from": ("::1", 7)}, hops=1, text=b"g 1 2 3 0 "),
    ]


def mutated(rand, data):
    data = bytearray(data)
    for _ in range(rand.choice((1, 1, 1, 2, 5))):
        at = rand.randrange(len(data) + 1)
        what = rand.randrange(5)
        if what == 0 and at < len(data):
            data[at] ^= 1 << rand.randrange(8)
        elif what == 1 and at < len(data):
            data[at] = rand.choice((0, 1, 127, 128, 255))
        elif what == 2:
            del data[at : at + rand.randrange(1, 9)]
        elif what == 3:
            data[at:at] = rand.randbytes(rand.randrange(1, 9))
        elif what == 4:
            data[at:at] = data[at : at + rand.randrange(1, 40)]
    return bytes(data)


def judge(data):
    """What the document says that a broker does with these bytes, ended by nothing else."""
    try:
        f = peer.decode(data, exact=False)
    except peer.Malformed:
        return MALFORMED, None
    if f is None:
        return LIVES, None
    return (MALFORMED if f.name == "HELLO" else CLOSED if f.name == "REFUSE" else LIVES), f.name


def one_mutant(rand, good):
    """(bytes, what comes of them); half of them have a length and a CRC that fit."""
    while True:
        data = mutated(rand, rand.choice(good))
        if len(data) < 9:
            continue
        if rand.random() < 0.75:
            data = peer.fitting(data)
            expected, name = judge(data)
            if name not in TELLS or expected == MALFORMED:
                return data, expected
        else:
            n = struct.unpack_from(">I", data)[0]
            if n == len(data) - 4:
                expected, name = judge(data)
                if name not in TELLS:
                    return data, expected
            elif n > peer.FRAME_MAX - 4 or n < 5:
                return data, MALFORMED


def test_a_refusal_may_overtake_batches(broker):
    # Broken if a peer does not learn why its link ends while batches wait for it.
    for _ in range(400):
        broker.publish("large", "x" * 10000)
    with Peer(broker, ADDR, 1).up() as link:
        link.send(pull({}, 1 << 30))
        link.expect("PUSH")
        link.send(raw("PULL", b"\xff" * 20))
        wait_for(lambda: "refused" in broker.stderr(), 20, "the refusal")
        assert link.until_closed() == MALFORMED


@pytest.mark.ci
def test_random_mutations(house):
    # Broken if any bytes end the broker, leak, or change what is stored; or if the broker and
    # the document disagree about what is malformed.
    rand = random.Random(20260101)
    good = good_frames(house)
    link, rss, tally = house.link(), 0, {}
    for i in range(ROUNDS):
        data, expected = one_mutant(rand, good)
        tally[expected] = tally.get(expected, 0) + 1
        link.send(data)
        try:
            expect_end(link, expected)
        except (AssertionError, TimeoutError, peer.Refused) as e:
            raise AssertionError(f"round {i}: {data.hex()}: expected {expected}: {e!r}") from e
        if expected != LIVES:
            link.close()
            link = house.link()
        if i == ROUNDS // 4:
            rss = house.broker.resident_kib()
    link.close()
    assert min(tally[MALFORMED], tally[LIVES]) > ROUNDS // 10, tally
    house.check_unchanged()
    if not SLOW:  # the sanitizer keeps what was freed for a while
        assert house.broker.resident_kib() - rss < 4096
