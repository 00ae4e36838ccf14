"""Messages that expire: from then on nobody gets them, and nobody is told that they are missing."""
import json
import signal

import pytest

from support import mqtt
from support.clocks import LOOKS_OFTEN
from support.cluster import free_ports, wait_for
from support.groups import call, done, make, show, take
from support.messages import retained
from support.raw import Raw, Stream, request
from support.retention import ruled

SOON = {"Hearsay-Expire": "1s"}
SSE, LINES = "text/event-stream", "application/x-ndjson"


def wait_expired(broker, topic):
    wait_for(lambda: broker.http("GET", f"/latest/{topic}").status == 404, what=f"the end of {topic}")


def read_everywhere(broker):
    """What each kind of reader gets of t/#, from the beginning up to "last"."""
    got = {"page": [m["body"] for m in broker.poll("t/#")[0]]}  # no gaps either
    with Stream(broker, "/topics/t/%23?cursor=earliest", SSE) as s:
        got["sse"] = []
        while "last" not in got["sse"]:
            fields = dict(s.block())
            assert fields.get("event") != "gap"
            got["sse"] += [json.loads(fields["data"])["body"]] if "event" not in fields else []
    with Stream(broker, "/topics/t/%23?cursor=earliest", LINES) as s:
        got["ndjson"] = []
        while "last" not in got["ndjson"]:
            row = s.row()
            assert "gap" not in row
            got["ndjson"] += [row["body"]] if "body" in row else []
    with Raw(broker) as raw:
        raw.send(b'{"type":"subscribe","topic":"t/#","cursor":"earliest"}')
        got["json"] = []
        while "last" not in got["json"]:
            row = raw.json_line()
            assert row["type"] != "gap"
            got["json"] += [row["message"]] if row["type"] == "publish" else []
    with mqtt.Client(broker) as c:
        c.subscribe("$from/earliest/t/#", 1)
        got["mqtt"] = []
        while "last" not in got["mqtt"]:
            got["mqtt"].append(c.next().payload.decode())
    text = broker.cli("subscribe", "--topic", "t/#", "--from", "earliest", "--count", "2").stdout
    got["cli"] = [line.split()[-1] for line in text.splitlines()]
    return got


def test_nobody_gets_what_has_expired(cluster):
    # Broken if a reader, of whatever kind, at whichever broker, got a message after its time, or was told of a gap.
    ports = free_ports(2)
    cluster.write_peers(ports)
    a, b = (cluster.add(port) for port in ports)
    a.start()
    with Stream(a, "/topics/t/%23?cursor=earliest", SSE) as early, mqtt.Client(a) as c:
        a.publish("t/1", "first")
        a.publish("t/2", "soon", headers={**SOON, "Hearsay-Retain": "1"})
        rows = [{"topic": "t/2", "body": "soon", "expire": "1s"}, {"topic": "t/2", "body": "soon"}]
        answer = a.http("POST", "/topics", "\n".join(map(json.dumps, rows)), {"Content-Type": LINES, **SOON})
        assert answer.status == 200 and answer.body.count(b'"id"') == 2
        answer = a.http("POST", "/topics/t/2", "soon\nsoon", {"Content-Type": LINES, **SOON})
        assert answer.body.count(b'"id"') == 2
        with Raw(a) as raw:
            raw.send(b'{"type":"publish","topic":"t/2","message":"soon","expire":"1s","ack":true}')
            assert raw.json_line()["type"] == "ack"
        c.publish("t/2", "soon", properties=mqtt.properties("PUBLISH", MessageExpiryInterval=1))
        assert a.cli("publish", "--topic", "t/2", "--expire", "1s", "soon").returncode == 0
        assert early.messages(9) == ["first"] + ["soon"] * 8  # others could now get the same bytes
    a.publish("t/1", "last")
    wait_expired(a, "t/2")
    want = dict.fromkeys(("page", "sse", "ndjson", "json", "mqtt", "cli"), ["first", "last"])
    assert read_everywhere(a) == want
    assert retained(a) == {}
    assert a.metric("expired_total") >= 8
    b.start()  # it gets them when they are over
    cluster.wait_equal()
    a.kill()
    assert read_everywhere(b) == want
    assert b.http("GET", "/latest/t/2").status == 404
    assert read_everywhere(a.start()) == want


@pytest.mark.both_engines
def test_a_rule_for_topics(cluster):
    # Broken if messages outlive the time that the operator gave their topic, or not the one that they say themselves.
    port = free_ports(1)[0]
    b = ruled(cluster, port, '[topic "t/#"]\nexpire = 1s\n[topic "t/kept"]\nexpire = 1h\n').start()
    b.publish("t/1", "soon")
    b.publish("t/2", "later", headers={"Hearsay-Expire": "10m"})
    b.publish("t/kept", "later")
    with mqtt.Client(b) as c:
        c.subscribe("t/#")
        c.publish("t/1", "soon", qos=0)
        assert c.next().properties.MessageExpiryInterval == 1
    wait_expired(b, "t/1")
    assert [(m["body"], m["meta"]["message-expiry"]) for m in b.poll("t/#")[0]] == [("later", "600"), ("later", "3600")]


@pytest.mark.long
def test_a_work_group_is_done_with_it(broker):
    # Broken if a worker got a message after its time, or if that counted as a failure.
    make(broker, attempts=1)
    broker.publish("t/1", "first")
    done(broker, *take(broker))  # groups begin once there is a coordinator
    broker.publish("t/1", "taken", headers=SOON)
    taken = take(broker)
    assert [m["body"] for m in taken] == ["taken"]
    for _ in range(5):
        broker.publish("t/1", "soon", headers=SOON)
    wait_expired(broker, "t/1")
    assert call(broker, "g/fail", id=taken[0]["id"]).status == 200  # it would be its last attempt
    broker.publish("t/2", "fresh")
    fresh = take(broker)
    assert [(m["body"], m["attempt"]) for m in fresh] == [("fresh", 1)]
    done(broker, *fresh)
    wait_for(lambda: show(broker)["backlog"] == 0 and show(broker)["removed"] == 6, what="an empty backlog")
    assert show(broker)["dead"] == 0 and broker.poll("$dead/#")[0] == []


@pytest.mark.long
def test_no_gap_for_what_expired_before_retention_came(cluster):
    # Broken if a reader were told that it missed messages that it would not have got, or not of one that it would
    # have; or if a group waited for ever for such a message.
    path = f"{cluster.folder}/options"
    with open(path, "w") as f:
        f.write("retention = 1h\n")
    b, = cluster.make(1, args=["--config", path, *LOOKS_OFTEN])
    make(b)
    cluster.wait_coordinator(b)
    b.publish("t/1", "first")
    held, = take(b)
    cursor = b.poll("t/#")[1]
    seqs = [int(b.publish("t/1", "x", headers=h)["id"].split("-")[1]) for h in ({}, SOON, SOON, SOON)]
    wait_for(lambda: show(b).get("backlog") == 5, what="the backlog")
    wait_expired(b, "t/1")
    with open(path, "w") as f:
        f.write("retention = 1s\n")
    b.signal(signal.SIGHUP)
    wait_for(lambda: int(b.sqlite("SELECT max(floor) FROM streams")[0]) >= seqs[-1], what="retention")
    gap, = b.http("GET", f"/topics/t/%23?cursor={cursor}&wait=0").json()["gaps"]
    assert gap["from"] <= seqs[0] <= gap["to"] < seqs[1]
    done(b, held)
    assert take(b, wait=1) == []
    wait_for(lambda: (show(b)["removed"], show(b)["backlog"]) == (4, 0), what="the count")


def test_no_gap_at_all_if_everything_expired(cluster):
    # Broken if a reader that missed only expired messages were told of a gap, also after a restart.
    b, = cluster.make(1, args=["--retention", "2s"])
    cursor = b.publish("t/1", "first")["cursor"]
    for _ in range(2):  # in two steps of retention
        seq = b.publish("t/1", "soon", headers=SOON)["id"].split("-")[1]
        wait_for(lambda: b.sqlite("SELECT max(floor) FROM streams") == [seq], what="retention")
    assert b.poll("t/#", cursor)[0] == []  # and no gaps
    assert b.restart().poll("t/#", cursor)[0] == []


@pytest.mark.long
@pytest.mark.parametrize("retention", ["2s", "1h"])  # the gap lies below the floor, or in the log
def test_no_gap_for_what_expired_while_a_broker_was_away(cluster, retention):
    # Broken if only the broker that removed the messages knew that they had expired: the broker that is told of the
    # gap has to know it too, also after a restart, and has to tell the next one.
    a, b, c = cluster.make(3, start=False)
    for broker, time in (a, "2s"), (b, retention), (c, "1h"):
        broker.args += ["--retention", time]
        broker.start()
    first = a.publish("t/1", "first", query="?acks=3")["cursor"]
    b.stop()
    c.stop()
    missed = a.publish("t/1", "missed")
    seq = [a.publish("t/1", "soon", headers=SOON)["id"].split("-")[1] for _ in range(3)][-1]
    wait_for(lambda: a.sqlite("SELECT max(floor) FROM streams") == [seq], what="retention")
    a.restart()

    def assert_told(broker):
        wait_for(lambda: broker.sqlite("SELECT max(head) FROM streams") == [seq], what="the gap")
        gap, = broker.http("GET", f"/topics/t/%23?cursor={first}&wait=5").json()["gaps"]
        assert f"{gap['stream']}-{gap['from']}" == f"{gap['stream']}-{gap['to']}" == missed["id"]
        assert broker.poll("t/#", missed["cursor"])[0] == []  # and no gaps

    assert_told(b.start())
    a.stop()
    assert_told(b.restart())
    assert_told(c.start())


def test_a_dead_letter_stays(broker):
    # Broken if nobody could see why a message failed, since the letter expired as the message would have.
    make(broker, attempts=1)
    broker.publish("t/1", "bad", headers={"Hearsay-Expire": "1h"})
    call(broker, "g/fail", id=take(broker)[0]["id"])
    letter = broker.poll("$dead/#", wait=10)[0][0]
    assert letter["body"] == "bad" and "message-expiry" not in letter["meta"]


def test_times_that_are_none(broker):
    # Broken if a publisher who mistypes a time got a message that lasts for ever, or no clear answer.
    said = "must be a time from 1s to 36500d, in whole seconds, such as 10m"
    for value in ("", "60", "0s", "1.5s", "never", "40000d"):
        answer = broker.http("POST", "/topics/t", "x", {"Hearsay-Expire": value}).json()
        assert answer["code"] == "bad_parameter" and said in answer["detail"], value
        row = json.dumps({"topic": "t", "body": "x", "expire": value})
        answer = broker.http("POST", "/topics", row, {"Content-Type": LINES}).json()
        assert answer["code"] == "bad_line" and said in answer["detail"], value
        with Raw(broker) as raw:
            raw.send(json.dumps({"type": "publish", "topic": "t", "message": "x", "expire": value}).encode())
            assert said in raw.json_line()["error"], value
        seen = broker.cli("publish", "--topic", "t", "--expire=" + value, "x")
        assert seen.returncode == 2 and (said if value else "--expire") in seen.stderr, value
    assert broker.poll("t")[0] == []


def test_two_times(broker):
    # Broken if a message that says two times got one of them, and its publisher did not know which.
    both = [("Hearsay-Expire", "1h"), ("Hearsay-Meta-Message-Expiry", "60")]
    status, _, body = request(broker, "POST", "/topics/t", "x", both)
    assert status == 400 and "not both" in json.loads(body)["detail"]
    status, _, body = request(broker, "POST", "/topics/t", "x", [both[0], ("Hearsay-Expire", "2h")])
    assert status == 400 and "at most once" in json.loads(body)["detail"]
    row = json.dumps({"topic": "t", "body": "x", "expire": "1h", "meta": {"message-expiry": "60"}})
    assert "not both" in broker.http("POST", "/topics", row, {"Content-Type": LINES}).json()["detail"]
