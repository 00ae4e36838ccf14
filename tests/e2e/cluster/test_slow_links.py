"""Links that take less than the brokers have to say."""

import pytest

from support.cluster import wait_for
from support.peer import CAN_PART, GIVEN_UP, MALFORMED, NO_TOKEN, PUSH, Peer, Stream, encode, parts, push

ADDR = ("127.0.0.1", 9)  # lower than every broker; nobody listens there
LARGE = "x" * (1 << 20)


def test_a_broker_reads_from_a_peer_that_takes_nothing(broker):
    """Two brokers with much to say would stop reading from each other, for ever."""
    wait_for(broker.coordinator, 20, "a coordinator")
    broker.publish("t", "first")
    stream = Stream()
    with Peer(broker, ADDR).up() as link:
        for _ in range(8):  # more than the kernel takes for a peer that reads nothing
            broker.publish("t", LARGE)
        for n in range(5):
            link.push(stream.batch(f"from the peer {n}"))
            wait_for(lambda: any(int(h["stream"], 16) == stream.id and h["head"] > n
                                 for h in broker.cluster()["heads"]), 5, f"batch {n}")


def test_a_peer_that_asks_and_reads_no_answers_is_closed(broker):
    """Its answers would take all memory."""
    wait_for(broker.coordinator, 20, "a coordinator")
    with Peer(broker, ADDR).up() as link:
        pings = encode("PING", id=1, reply=0, token=NO_TOKEN) * 10000
        for _ in range(60):  # 20 MB of answers
            link.send(pings)
        wait_for(lambda: broker.metric("links_open") == 0, 15, "the end of the link")
    assert broker.resident_kib() < 100 << 10


# ---- frames in slices ----------------------------------------------------------


def test_control_frames_come_between_the_slices(broker):
    """A ping would wait for a whole message, or a message in slices would never arrive."""
    stream = Stream()
    with Peer(broker, ADDR, capabilities=CAN_PART).up() as link:
        slices = parts(stream.batch("y" * 200000))
        for part in slices[:-1]:
            link.send(part)
            link.settle()
        link.send(slices[-1])
        link.expect_head(stream.id, 1)
        given_up = parts(stream.batch("z" * 200000))[0]
        link.send(given_up)
        total = len(push(stream.batch("z" * 200000))) - 9  # the next one is as long
        link.say("PART", flags=GIVEN_UP, kind=PUSH, total=total, at=16 << 10, bytes=b"")
        link.settle()


def test_a_long_message_goes_in_slices_to_who_knows_them(broker):
    """It would hold up pings for as long as it takes, or an older broker could not read it."""
    wait_for(broker.coordinator, 20, "a coordinator")
    broker.publish("t", "first")
    with Peer(broker, ADDR, capabilities=CAN_PART).up() as link, \
            Peer(broker, ("127.0.0.1", 8)).up() as old:
        broker.publish("t", LARGE)
        got, total = b"", 1
        while len(got) < total:
            f = link.expect("PART")
            assert f["kind"] == PUSH and f["at"] == len(got) and len(f["bytes"]) <= 16 << 10
            got, total = got + f["bytes"], f["total"]
        assert old.expect("PUSH").raw[9:] == got


@pytest.mark.parametrize("what", ["before HELLO", "interleaved", "a batch between", "too long",
                                  "empty"])
def test_slices_that_make_no_frame_are_refused(broker, what):
    """A peer could have memory filled, or a frame put together that it never sent."""
    stream = Stream()
    one, other = parts(stream.batch("y" * 50000)), parts(stream.batch("z" * 50000))
    link = Peer(broker, ADDR, hello=what != "before HELLO", capabilities=CAN_PART)
    with link:
        if what != "before HELLO":
            link.up()
        link.send({"before HELLO": one[0],
                   "interleaved": one[0] + other[0],
                   "a batch between": one[0] + push(Stream().batch("short")),
                   "too long": encode("PART", flags=0, kind=PUSH, total=19 << 20, at=0, bytes=b"x"),
                   "empty": encode("PART", flags=0, kind=PUSH, total=9, at=0, bytes=b"")}[what])
        assert link.until_closed() == MALFORMED
