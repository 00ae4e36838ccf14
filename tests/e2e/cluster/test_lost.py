"""Messages that were lost with every disk that had them."""

import time

import pytest

from support.peer import HEADS_FULL, Peer, Stream, message


def gap_after(broker, cursor, link):
    """The first gap behind that place; the peer goes on answering meanwhile."""
    end = time.monotonic() + 30
    while time.monotonic() < end:
        link.settle()
        answer = broker.http("GET", f"/topics/x?cursor={cursor}&wait=1")
        if answer.status == 200 and answer.json()["gaps"]:
            return answer.json()["gaps"][0]
        assert answer.status in (200, 204), answer
        cursor = answer.headers["Hearsay-Cursor"]
    raise AssertionError(f"no gap came; it said:\n{broker.stderr()}")


@pytest.mark.long
def test_a_stream_that_never_came_has_no_origin(cluster):
    # Broken if a gap names a broker that does not exist, where nobody knows who published.
    broker = cluster.make(1, args=["--causal-wait", "1s"])[0]
    start = broker.publish("x", "seen")["cursor"]
    lost, there = Stream(), Stream()
    with Peer(broker).up() as link:
        link.say_heads({}, HEADS_FULL)
        link.push(there.batch(message("it depends on them", topic=b"x"), deps={lost.id: 2}))
        gap = gap_after(broker, start, link)
    assert (gap["stream"], gap["from"], gap["to"]) == (f"{lost.id:016x}", 1, 2)
    assert gap["origin"] == ""
    broker.publish("x", "last")
    done = broker.cli("subscribe", "--topic", "x", "--from", start, "--count", "2")
    assert "gap: 2 messages of an unknown broker " in done.stderr, done.stderr
