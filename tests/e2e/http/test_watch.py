"""GET /retained/FILTER?watch=1: the values, a mark, and the changes."""

import json
import struct
import time

import pytest

from support import peer, users
from support.cluster import JETSTREAM
from support.messages import RETAIN, publish_lines
from support.raw import Stream

pytestmark = pytest.mark.both_engines


def watch(broker, topic_filter, **headers):
    return Stream(broker, f"/retained/{topic_filter}?watch=1", "*/*", **headers)


def next_row(stream):
    while not (row := stream.row()):
        pass
    return row


def values(stream):
    return [(row["topic"], row["body"]) for row in iter(lambda: next_row(stream), {"complete": True})]


def test_values_a_mark_and_changes(broker):
    # Broken if a watcher cannot tell when it has all values, or takes a plain message for a change.
    for topic, body in [("c/b", "old"), ("c/b", "2"), ("c/a", "1"), ("other", "x")]:
        broker.publish(topic, body, headers=RETAIN)
    with watch(broker, "c/%23") as stream:
        assert values(stream) == [("c/a", "1"), ("c/b", "2")]
        broker.publish("c/a", "not retained")
        for body in ("3", ""):
            broker.publish("c/a", body, headers=RETAIN)
            assert next_row(stream)["body"] == body
    with Stream(broker, "/retained/c/%23?watch=1&early=1", "text/event-stream") as stream:
        assert json.loads(dict(stream.block())["data"])["body"] == "2"
        assert stream.block() == [("event", "complete"), ("data", "{}")]
    for query in ("c?watch=1&from=c", "c?watch=maybe", "c+?watch=1"):
        assert broker.http("GET", "/retained/" + query).status == 400
    assert broker.http("HEAD", "/retained/c?watch=1").status == 200


@pytest.mark.ci
def test_a_change_during_a_slow_read_is_neither_lost_nor_undone(broker):
    # Broken if a page is missing, or if the changes take the watcher back behind a value that it has.
    lines = [{"topic": f"c/{i:02}", "body": "x" * (600_000 if i % 2 else 90_000), "retain": True} for i in range(40)]
    publish_lines(broker, lines)
    with watch(broker, "c/%23") as stream:
        for topic, body in [("c/00", "new"), ("c/last", "1"), ("c/last", "2")]:
            broker.publish(topic, body, headers=RETAIN)
        got = values(stream)
        assert got[:40] == [(line["topic"], line["body"]) for line in lines]
        broker.publish("c/last", "3", headers=RETAIN)
        while not {("c/00", "new"), ("c/last", "3")} <= set(got):
            row = next_row(stream)
            got.append((row["topic"], row["body"]))
        assert [body for topic, body in got if topic == "c/last"] in (["2", "3"], ["1", "2", "3"])


@pytest.mark.ci
def test_a_watch_has_the_rights_of_its_user(broker):
    # Broken if a watch shows foreign topics, or outlives its user.
    users.add(broker, "admin", role="admin", hash=users.digest(users.SECRET["admin"]))
    users.add(broker, "reader", subscribe=["c/mine"], hash=users.digest(users.SECRET["reader"]))

    def set_both(body):
        for topic in ("c/foreign", "c/mine"):
            broker.publish(topic, body, headers={**RETAIN, **users.basic("admin")})

    set_both("1")
    assert broker.http("GET", "/retained/c/foreign?watch=1", headers=users.basic("reader")).status == 403
    with watch(broker, "c/%23", **users.basic("reader")) as stream:
        assert values(stream) == [("c/mine", "1")]
        set_both("2")
        assert next_row(stream)["topic"] == "c/mine"
        assert users.change(broker, "reader", "DELETE").status // 100 == 2
        assert b"topic" not in stream.answer.fp.read()


@pytest.mark.long
def test_a_deletion_ends_the_watch(broker):
    # Broken if a watcher keeps a value that was deleted, of which no message tells.
    broker.publish("c/a", "1", headers=RETAIN)
    with watch(broker, "c/%23") as stream:
        assert values(stream) == [("c/a", "1")]
        assert broker.http("DELETE", "/topics/c/a").status == 200
        assert "" in (stream.line() for _ in range(10))
    with watch(broker, "c/%23") as stream:
        assert values(stream) == []


@pytest.mark.long
def test_only_the_expiry_of_a_present_value_clears_it(broker):
    # Broken if a watcher keeps a value that the broker no longer has, or loses one that has replaced it.
    expiring = {"topic": "c/a", "body": "1", "retain": True, "expire": "3s"}
    with watch(broker, "c/%23") as stream:
        assert values(stream) == []
        publish_lines(broker, [expiring, {"topic": "c/a", "body": "2", "retain": True}])
        stream.reads('"body":"2"')
        assert [stream.row(), stream.row()] == [{}, {}]
        publish_lines(broker, [expiring])
        assert "" in (stream.row().get("body") for _ in range(5))
    with watch(broker, "c/%23") as stream:
        assert values(stream) == []


@pytest.mark.long
def test_one_expiry_among_many_values_sends_one_line(broker):
    # Broken if an expiry ends the watch, so that the client gets all other values again.
    publish_lines(broker, [{"topic": f"c/{i}", "body": "x", "retain": True, "expire": "1h"} for i in range(3000)])
    with watch(broker, "c/%23") as stream:
        assert len(values(stream)) == 3000
        [short] = publish_lines(broker, [{"topic": "c/short", "body": "1", "retain": True, "expire": "2s"}])
        while (row := next_row(stream))["body"]:
            assert row["id"] == short
        assert (row["id"], row["topic"], row["retain"]) == (short, "c/short", True)
        broker.publish("c/0", "new", headers=RETAIN)
        assert next_row(stream)["body"] == "new"


@pytest.mark.skipif(JETSTREAM, reason="that engine has no partitions")
def test_a_winner_that_expired_behind_a_partition_clears_the_value(broker):
    # Broken if a watcher keeps the loser, which never expires.
    broker.publish("c/a", "loser", headers=RETAIN)
    winner = peer.message("winner", topic="c/a", headers="retain: 1\nmeta-message-expiry: 1\n")
    batch = peer.Stream(lamport=time.time_ns() // 1000).batch(
        winner, wall=struct.pack(">q", int(time.time() - 60) * 1000)
    )
    with watch(broker, "c/%23") as stream, peer.Peer(broker, ("127.0.0.1", 9)).up() as link:
        assert values(stream) == [("c/a", "loser")]
        link.push(batch)
        assert "" in (stream.row().get("body") for _ in range(3))
