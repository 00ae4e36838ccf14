"""Idempotency-Key: a publish that is repeated is stored once."""
import json
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.cluster import free_ports, wait_for
from support.peer import Peer
from support.raw import Raw, request_bytes
from support.retention import ruled

LINES = {"Content-Type": "application/x-ndjson"}


def put(broker, key, body="x", topic="t", query="", **headers):
    return broker.http("POST", f"/topics/{topic}{query}", body, {"Idempotency-Key": key, **headers})


def bodies(broker, topic="%23"):
    return [m["body"] for m in broker.read_all(topic)]


def same(first, again):
    a, b = first.json(), again.json()
    return again.status == 201 and b.pop("duplicate") is True and (a["id"], a["lamport"]) == (b["id"], b["lamport"])


def test_the_first_receipt_comes_again(broker):
    # Broken if a repeated publish were stored twice, also when the broker was killed in between, or another message took its place.
    first = put(broker, "order-1")
    assert first.status == 201 and "duplicate" not in first.json()
    assert same(first, put(broker, "order-1"))
    broker.kill()
    broker.start()
    assert same(first, put(broker, "order-1", **{"Hearsay-Meta-A": "b"}))
    assert put(broker, "order-2").json()["id"] != first.json()["id"]
    for other in ({"body": "y"}, {"topic": "u"}):
        answer = put(broker, "order-1", **other)
        assert answer.status == 422 and answer.json()["code"] == "key_reused"
    assert [set(m) & {"meta", "key", "once"} for m in broker.read_all()] == [set(), set()]


def test_while_the_first_is_being_written(broker):
    # Broken if a client that loses patience, and repeats a publish at once, had its message stored twice.
    with ThreadPoolExecutor(16) as pool:
        ids = {a.json()["id"] for a in pool.map(lambda i: put(broker, f"{i % 4}", f"{i % 4}"), range(64))}
    assert len(ids) == 4
    request = b"POST /topics/t HTTP/1.1\r\nHost: x\r\nIdempotency-Key: p\r\nContent-Length: 1\r\n\r\np"
    with Raw(broker) as raw:
        raw.send(request * 3)
        answers = [json.loads(raw.answer()[2]) for _ in range(3)]
    assert len({a["id"] for a in answers}) == 1
    assert ["duplicate" in a for a in answers] == [False, True, True]
    assert sorted(bodies(broker)) == ["0", "1", "2", "3", "p"]


def test_a_broker_that_is_killed(broker):
    # Broken if a publisher that repeats what got no answer, until it gets one, lost a message or stored one twice.
    wanted, stop = [f"{i}" for i in range(400)], threading.Event()

    def publish(part):
        for body in part:
            while True:
                try:
                    answer = put(broker, "k" + body, body)
                    if answer.status == 201:
                        break
                except OSError:
                    stop.wait(0.01)

    with ThreadPoolExecutor(8) as pool:
        done = [pool.submit(publish, wanted[i::8]) for i in range(8)]
        for count in (50, 150, 250):
            wait_for(lambda: broker.metric("publishes_total") > 20 or all(d.done() for d in done), what=f"{count}")
            broker.kill()
            broker.start()
        for d in done:
            d.result(60)
    assert sorted(bodies(broker)) == sorted(wanted)


def test_at_another_broker(three):
    # Broken if a client that goes on at the next broker stored what that has already, or waited in vain for copies.
    a, b, _ = three.brokers
    first = put(a, "k", query="?acks=all&timeout=20s")
    assert first.status == 201
    again = put(b, "k", query="?acks=all&timeout=20s")
    assert same(first, again) and again.json()["copies"] == 3
    assert again.json()["origin"] == first.json()["origin"]
    assert bodies(b) == ["x"]


@pytest.mark.both_engines
def test_many_lines(broker):
    # Broken if a batch that failed half-way could not be repeated as it is.
    def post(path, text, **headers):
        answer = broker.http("POST", path, text, {**LINES, **headers})
        assert answer.status == 200, answer
        return [json.loads(line) for line in answer.body.splitlines()]

    half = post("/topics/t", "a\nb\n", **{"Idempotency-Key": "batch"})
    for query in ("", "?acks=majority"):
        full = post("/topics/t" + query, "a\nb\na\n", **{"Idempotency-Key": "batch"})
        assert [r["id"] for r in full[:2]] == [r["id"] for r in half]
        assert [r.get("duplicate") for r in full] == [True, True, True if query else None]
    rows = [{"topic": "u", "body": "c", "key": "c"}, {"topic": "u", "body": "d"}, {"topic": "u", "body": "c", "key": "c"}]
    one, two, three = post("/topics", "\n".join(map(json.dumps, rows)))
    assert one["id"] == three["id"] != two["id"] and three["duplicate"] is True
    wrong = post("/topics", json.dumps({"topic": "u", "body": "e", "key": "c"}))[0]
    assert (wrong["status"], wrong["code"]) == (422, "key_reused")
    assert post("/topics", '{"topic":"u","body":"e","key":""}')[0]["code"] == "bad_line"
    assert bodies(broker) == ["a", "b", "a", "c", "d"]


def test_commands(broker):
    # Broken if a script that runs again after a failure published everything twice.
    for _ in range(2):
        seen = broker.cli("publish", "--topic", "t", "--key", "k", "x")
        assert seen.returncode == 0
        assert broker.cli("publish", "--topic", "t", "--key", "l", "--lines", stdin="1\n2\n").returncode == 0
    assert "published before" in seen.stderr
    assert broker.cli("publish", "--topic", "t", "--key", "l", "--lines", stdin="1\n2\n3\n").returncode == 0
    seen = broker.cli("publish", "--topic", "t", "--key", "k", "y")
    assert seen.returncode == 5 and "use a new key" in seen.stderr
    assert broker.cli("publish", "--topic", "t", "--key", "k" * 256, "y").returncode == 2
    assert bodies(broker) == ["x", "1", "2", "3"]


def test_keys_that_cannot_be(cluster):
    # Broken if a client believed that a key protects it where none does.
    b = ruled(cluster, free_ports(1)[0], '[topic "live"]\nstore = no\n').start()
    for key, said in (("", "1 to 255 bytes"), ("k" * 256, "1 to 255 bytes")):
        answer = put(b, key)
        assert answer.status == 400 and said in answer.json()["detail"]
    answer = put(b, "k", topic="live")
    assert answer.status == 400 and answer.json()["code"] == "not_stored" and "leave out the key" in answer.json()["detail"]
    assert put(b, "k" * 255).status == 201


def test_a_broker_fetches_what_was_announced_before_it_accepts_a_key(cluster):
    # Broken if a publish that is repeated at another broker were stored again, if a later publish of its connection overtook it, or if
    # a message that never arrives held publishes back for good.
    first_broker, broker = (cluster.add(port).start() for port in free_ports(2))
    with Peer(first_broker).up() as listener:
        first = put(first_broker, "order-1").json()
        batch = listener.expect("PUSH")
    with Peer(broker).up() as peer, Raw(broker) as client:
        peer.say_heads({batch["stream"]: 1})
        peer.settle()
        client.send(request_bytes(broker, "POST", "/topics/t", "x", [("Idempotency-Key", "order-1")]) +
                    request_bytes(broker, "POST", "/topics/t", "later"))
        peer.expect("PULL")
        peer.push(batch)
        again = json.loads(client.answer()[2])
        assert again["duplicate"] is True and again["id"] == first["id"]
        assert client.answer()[0] == 201
        peer.say_heads({batch["stream"]: 2})
        peer.settle()
        assert put(broker, "order-2", "new").status == 201
    assert bodies(broker, "t") == ["x", "later", "new"]
