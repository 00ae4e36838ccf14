"""acks=0 and early=1, and what the other readers get of messages that are not on disk yet."""

import json

import pytest

from support import mqtt
from support.cluster import Cluster, JsonSocket, free_ports, hearsay, wait_for
from support.deferred import LONG_INTERVAL, defer, on_disk, use_up_commits
from support.disk import sqlite
from support.raw import Raw, Stream, request_bytes

LINES = {"Content-Type": "application/x-ndjson"}


@pytest.fixture(scope="module")
def lone_brokers(request, tmp_path_factory):
    """A broker for each test that uses `busy`. They start together, since each takes 3 s to elect itself."""
    tests = [t for t in request.session.items if t.module is request.module and "busy" in t.fixturenames]
    clusters = [Cluster(tmp_path_factory.mktemp("lone")) for _ in tests]
    try:
        yield [c.make(1, args=LONG_INTERVAL)[0] for c in clusters]
    finally:
        assert [problem for c in clusters for problem in c.close()] == []


@pytest.fixture
def busy(lone_brokers):
    broker = lone_brokers.pop(0)
    wait_for(broker.coordinator)  # the election causes a commit
    return use_up_commits(broker)


def bodies(messages):
    return [m["body"] for m in messages]


def post_lines(broker, path, *lines, headers=None):
    text = "".join((line if isinstance(line, str) else json.dumps(line)) + "\n" for line in lines)
    answer = broker.http("POST", path, text.encode(), {**LINES, **(headers or {})})
    return [json.loads(line) for line in answer.body.splitlines()]


def by_socket(broker, *members):
    conn = JsonSocket(broker.port)
    conn.send(*({"type": "publish", "topic": "t", "message": "x", "ack": True, **m} for m in members))
    answers = [conn.read() for _ in members]
    conn.close()
    return answers


def by_command(broker, command, *words, stdin=None):
    done = broker.cli(command, "--topic", "t", "--json", *words, stdin=stdin)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def test_each_way_to_publish_defers(busy):
    # Broken if a path waited for the disk, claimed a copy, or gave MQTT a flight that a crash could lose.
    line, meta = {"topic": "t", "body": "x"}, {"meta": {"unit": "C"}}
    with mqtt.Client(busy) as client:
        client.subscribe("t", qos=1)
        receipts = [
            busy.publish("t", "x", "?acks=0", {"Hearsay-Meta-Unit": "C"}),
            *post_lines(busy, "/topics/t?acks=0", "x"),
            *post_lines(busy, "/topics?acks=0", line, {**line, **meta}),
            *post_lines(busy, "/topics", {**line, "acks": 0}, {**line, "acks": "0", "retain": True}),
            *by_socket(busy, {"acks": 0}, {"acks": "0", **meta}),
            by_command(busy, "publish", "--acks", "0", "x"),
            by_command(busy, "publish", "--acks", "0", "--lines", stdin="x\n"),
            by_command(busy, "pub", "--acks", "0", "-m", "x"),
        ]
        got = [client.next() for _ in receipts]
    assert [r["copies"] for r in receipts] == [m.qos for m in got] == [0] * 11
    assert got[0].properties.UserProperty == [("unit", "C")]
    assert "not on disk yet" in busy.cli("publish", "--topic", "u", "--acks", "0", "x").stderr
    assert on_disk(busy) == []
    assert [m["id"] for m in busy.poll("t")[0]] == [r["id"] for r in receipts]


def test_other_publishes_stay_urgent(busy):
    # Broken if a key, a delay or a script that does not ask for acks=0 lost its wait for the disk.
    line = {"topic": "t", "body": "x"}
    for count, publish in enumerate((
        lambda: busy.publish("t", "x", "?acks=0", {"Idempotency-Key": "a"}),
        lambda: post_lines(busy, "/topics/t?acks=0", "x", headers={"Idempotency-Key": "b"})[0],
        lambda: post_lines(busy, "/topics?acks=0", {**line, "acks": 1})[0],
        lambda: by_socket(busy, {"acks": 0, "key": "c"})[0],
        lambda: by_socket(busy, {"acks": 0, "topic": "u"}, {})[1],
        lambda: by_command(busy, "publish", "--acks", "0", "--lines", "--key", "d", stdin="x\n"),
        lambda: by_command(busy, "pub", "-m", "x"),
        lambda: by_command(busy, "pub", "-q", "0", "-m", "x"),
    ), 1):
        assert publish().get("copies", 1) == 1 and len(on_disk(busy)) == count
    assert busy.publish("t", "x", "?acks=0", {"Hearsay-Delay": "1h"})["copies"] == 1


def test_mixed_pipelines_get_their_copies(cluster):
    # Broken if a wait for copies were tied to a deferred message, which no disk takes for minutes.
    cluster.make(2, args=LONG_INTERVAL)
    cluster.wait_linked()
    a, b = map(use_up_commits, cluster.brokers)
    wanted = (0, 2, 0, 0, 2, 0)
    with Raw(a) as raw:
        raw.send(b"".join(request_bytes(a, "POST", f"/topics/t?acks={n}", "x") for n in wanted))
        requests = [json.loads(raw.answer()[2]) for _ in wanted]
    lines = post_lines(a, "/topics", *({"topic": "t", "body": "x", "acks": n} for n in wanted))
    for receipts in requests, lines, by_socket(a, *({"acks": n} for n in wanted)):
        assert [r.get("copies") == 2 for r in receipts] == [n == 2 for n in wanted]
        assert not any("status" in r for r in receipts)
    cursor = a.publish("t", "question", "?acks=0")["cursor"]
    assert b.publish("t", "answer", "?acks=0", {"Hearsay-After": cursor})["causal"]
    assert bodies(b.poll("t", cursor, 5, extra="&covered=1")[0]) == ["answer"]


def test_what_a_reader_gets_is_on_disk(busy):
    # Broken if a reader missed a message that was visible at its start, or got one that a crash loses.
    start = busy.poll("t")[1]
    readers = {
        "poll": lambda: busy.poll("t", start)[0][-1]["body"],
        "since": lambda: busy.http("GET", "/topics/t?since=1m&wait=0").json()["messages"][-1]["body"],
        "latest": lambda: busy.http("GET", "/latest/t").body.decode(),
        "retained": lambda: busy.http("GET", "/retained/t").json()["messages"][0]["body"],
        "export": lambda: json.loads(busy.cli("export", "--topic", "t").stdout.splitlines()[-1])["body"],
    }
    for name, read in readers.items():
        defer(busy, name, {"Hearsay-Retain": "1"})
        assert read() == name == on_disk(busy)[-1]

    defer(busy, "list")
    assert busy.http("GET", "/topics?prefix=t").json()["topics"][0]["messages"] == len(on_disk(busy)) == 6
    cursor = defer(busy, "covered")["cursor"]
    assert busy.poll("other", cursor, extra="&covered=1")[0] == [] and on_disk(busy)[-1] == "covered"

    conn = JsonSocket(busy.port)
    conn.send({"type": "subscribe", "topic": "t", "ack": True})
    conn.read()
    busy.publish("t", "socket", "?acks=0")
    assert conn.read()["message"] == "socket" == on_disk(busy)[-1]
    conn.close()


def test_cursors_cover_deferred_messages(busy):
    # Broken if reading on from a receipt or from a snapshot repeated its message.
    for name, find_cursor in {
        "receipt": lambda receipt: receipt["cursor"],
        "retained": lambda _: busy.http("GET", "/retained/t").json()["cursor"],
        "retained early": lambda _: busy.http("GET", "/retained/t?early=1").json()["cursor"],
        "latest": lambda _: busy.http("GET", "/latest/t").headers["Hearsay-Cursor"],
        "latest early": lambda _: busy.http("GET", "/latest/t?early=1").headers["Hearsay-Cursor"],
    }.items():
        cursor = find_cursor(defer(busy, name, {"Hearsay-Retain": "1"}))
        busy.publish("t", "next")
        assert bodies(busy.poll("t", cursor)[0]) == ["next"], name


def test_backup_and_copy_have_deferred_messages(busy, cluster, tmp_path):
    # Broken if a copy of a running broker lacked messages that its subscribers had got before.
    defer(busy, "1")
    done = hearsay("backup", "--quiet", "--data", busy.data, str(tmp_path / "backup.db"))
    assert (done.returncode, done.stderr) == (0, "")
    assert sqlite(str(tmp_path / "backup.db"), "SELECT body FROM log WHERE topic = 't'") == ["1"]

    new = cluster.add(free_ports(1)[0], args=["--cluster", "new"])
    new.start()
    defer(busy, "2")
    done = hearsay("copy", "--from", f"127.0.0.1:{busy.port}", "--to", f"127.0.0.1:{new.port}")
    assert done.returncode == 0, done.stderr
    assert on_disk(new) == ["1", "2"]


def test_early_readers_and_monitoring_cause_no_commit(busy):
    # Broken if a dashboard or Prometheus wore out the disk of a broker with steady QoS 0 messages.
    busy.publish("t", "stored", headers={"Hearsay-Retain": "1"})
    defer(busy, "1")
    conn = JsonSocket(busy.port)
    conn.send({"type": "subscribe", "topic": "t", "early": True, "ack": True})
    conn.read()
    with Stream(busy, "/topics/t?early=1", "application/x-ndjson") as stream:
        stream.row()
        newest = defer(busy, "2", {"Hearsay-Retain": "1"})
        assert stream.row()["body"] == conn.read()["message"] == "2"
    conn.close()
    assert bodies(busy.poll("t", extra="&early=1")[0]) == ["stored", "1", "2"]
    assert busy.poll("t", newest["cursor"], extra="&early=1&covered=1")[0] == []
    latest = busy.http("GET", "/latest/t?early=1")
    assert (latest.body, latest.headers["Hearsay-Id"]) == (b"2", newest["id"])
    assert busy.http("GET", "/latest/warm?early=1").body == b"x"
    assert bodies(busy.http("GET", "/retained/t?early=1").json()["messages"]) == ["2"]
    assert busy.cli("subscribe", "--early", "--topic", "t", "--from", "earliest", "--count", "3").stdout == "stored\n1\n2\n"
    assert busy.cli("sub", "--early", "-t", "t", "-C", "1").stdout == "2\n"
    assert busy.cli("status").returncode == 0
    for path in "/metrics", "/cluster", "/readyz", "/sessions", "/topics?early=1":
        assert busy.http("GET", path).status == 200
    assert on_disk(busy) == ["stored"]


def test_wrong_values_of_early_are_refused(broker):
    # Broken if a typing error silently cost a sync for each message.
    for path in "/topics/t", "/topics", "/latest/t", "/retained/t":
        assert broker.http("GET", path + "?early=2").json()["detail"] == "early must be 0 or 1"
    conn = JsonSocket(broker.port)
    conn.send({"type": "subscribe", "topic": "t", "early": "soon"})
    assert conn.read()["error"] == '"early" must be true or false'
    conn.close()


def test_a_full_disk_still_delivers(cluster):
    # Broken if acks=0 were refused on a full disk, or if its answer claimed that the message is stored.
    cluster.make(1, start=False)
    broker = cluster.brokers[0]
    broker.args += ["--disk-reserve", "1000G"]
    broker.start(ready=False)
    wait_for(lambda: broker.cli("publish", "--topic", "u", "x").returncode == 5)
    with mqtt.Client(broker) as client:
        client.subscribe("t")
        answer = broker.http("POST", "/topics/t?acks=0", b"x")
        assert answer.status == 200
        for receipt in answer.json(), *post_lines(broker, "/topics/t?acks=0", "x"), *by_socket(broker, {"acks": 0}):
            assert receipt["stored"] is False and client.next().payload == b"x"
