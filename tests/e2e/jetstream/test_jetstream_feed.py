"""Broken if a broker with engine = jetstream receives what nobody wants, misses what somebody wants, or removes too much."""
import json
import random
import re
import signal

import pytest

from support import nats
from support.cluster import JsonSocket, free_ports, wait_for
from support.deletion import MARK, delete
from support.jetstream import Meddler, broker_of, by_topic, publish_lines, serve
from support.ranges import read_range
from support.retention import ruled

pytestmark = [
    pytest.mark.long,
    pytest.mark.skipif(not nats.IS_INSTALLED, reason=nats.MISSING),
    pytest.mark.loopback_only,
]
RETAIN = {"Hearsay-Retain": "1"}


def subscribe(cluster, broker, *args):
    sub = broker.subscribe(*args)
    cluster.closers.append(sub.close)
    return sub


def numbered(count, start=0):
    return [{"topic": f"site/{i % 10}/meter{i % 7}", "body": str(i)} for i in range(start, start + count)]


def assert_gets(sub, sent, prefix):
    want = [(m["topic"], m["body"]) for m in sent if m["topic"].startswith(prefix)]
    sub.wait_count(len(want), 30)
    assert by_topic((m["topic"], m["message"]) for m in sub.messages) == by_topic(want)


def test_a_broker_receives_only_what_its_clients_want(cluster):
    servers = serve(cluster)
    a, b = (broker_of(cluster, *servers.options()) for _ in range(2))
    subs = [subscribe(cluster, b, topic_filter) for topic_filter in ["site/3/#"] * 5 + ["+/3/+"]]
    assert b.poll("site/3/#")[0] == []  # the server now has the subscriptions
    publish_lines(a, sent := numbered(500))
    for sub in subs:
        assert_gets(sub, sent, "site/3/")
    assert b.metric("nats_received_total") == 50
    assert b.metric("shared_deliveries_total") > 0 and all(sub.messages == subs[0].messages for sub in subs[:5])
    for topic_filter, prefix in ("site/4/+", "site/4/"), ("#", ""):  # so far, the broker knows only their topics
        assert_gets(subscribe(cluster, b, topic_filter, "earliest"), sent, prefix)


@pytest.mark.parametrize("loss", [0.3, 1])
def test_lost_messages_and_notices_are_fetched(cluster, loss):
    servers, dice = serve(cluster), random.Random(1)
    a = broker_of(cluster, *servers.options())
    lossy = Meddler(cluster, servers[0], down=lambda op: b"" if re.match(rb"H?MSG hearsay.hearsay.(live|new)", op) and dice.random() < loss else op)
    sub = subscribe(cluster, broker_of(cluster, *lossy.options, "--streams", "2"), "site/3/#")
    for start in range(0, 400, 20):
        publish_lines(a, numbered(20, start))
    assert_gets(sub, numbered(400), "site/3/")


@pytest.mark.parametrize("headers", ["", "Hearsay: 1 1 earlier-release:3000\r\n"], ids=["program", "broker"])
def test_a_stream_with_other_publishers_is_received_whole(cluster, headers):
    # Broken if every message of another program goes on holding up the subscribers until it is fetched.
    servers = serve(cluster)
    b = broker_of(cluster, *servers.options(1))
    subscribe(cluster, b, "wanted")
    with nats.Direct(servers[0]) as direct:
        wait_for(lambda: direct.request("hearsay.hearsay.log.0.m.other._", b"x", headers) and b.metric("nats_received_total"), 30)


def test_the_servers_limit_the_subscriptions(cluster):
    b = broker_of(cluster, *serve(cluster, settings="max_subscriptions: 20").options())
    subs = [subscribe(cluster, b, f"t/{i}") for i in range(30)]
    wait_for(lambda: "max_subscriptions" in b.stderr() and b.metric("nats_connects_total") == 2 and b.metric("nats_streams_down") == 0)
    b.publish("t/29", "x")
    subs[29].wait_count(1)
    assert b.metric("nats_connects_total") == 2


def test_many_readers_share_one_read_of_the_history(cluster):
    b = broker_of(cluster, *serve(cluster).options())
    publish_lines(b, sent := numbered(200))
    subs = [subscribe(cluster, b, f"site/{i % 10}/#", "earliest") for i in range(150)]
    for i, sub in enumerate(subs):
        assert_gets(sub, sent, f"site/{i % 10}/")
    reads = b.metric("nats_reads_total")
    assert len(b.read_all()) == 200 and b.metric("nats_reads_total") == reads


# ---- the answers of current servers


def publish_at_once(broker, requests):
    s = JsonSocket(broker.port)
    s.send(*({"type": "publish", "message": "x", "ack": True, **request} for request in requests))
    answers = [s.read(20) for _ in requests]
    s.close()
    return [answer["id"] for answer in answers]


@pytest.mark.parametrize("answer", [{"error": {"err_code": 10158}}, {"duplicate": True}, {"error": {"err_code": 10167}}])
def test_one_postponed_publish_stalls_no_other(cluster, answer):
    sent, text = [], json.dumps({"stream": "hearsay-hearsay-0", "seq": 0, **answer}).encode()

    def answer_the_first(op):
        if found := re.match(rb"HPUB hearsay.hearsay.log.0.m.(\w+)._ (\S+)", op):
            sent.append(found[1].decode())
            if found[1] == b"first" and "later" not in sent:
                return b"PUB %s %d\r\n%s\r\n" % (found[2], len(text), text)
        return op
    b = broker_of(cluster, *Meddler(cluster, serve(cluster)[0], up=answer_the_first).options, "--streams", "1")
    ids = publish_at_once(b, [{"topic": "first", "key": "k"}, {"topic": "later"}])
    assert sent == ["first", "later", "first"] and [m["id"] for m in b.read_all()] == ids[::-1]
    assert b.metric("nats_suspicions_total") == 0


def test_repeated_keys_at_three_servers(cluster):
    b = broker_of(cluster, *serve(cluster, 3).options(1))
    before = b.metric("nats_suspicions_total")
    ids = publish_at_once(b, [{"topic": "t", "key": str(i // 2)} for i in range(200)])
    assert ids[::2] == ids[1::2] == [m["id"] for m in b.read_all()]
    assert b.metric("nats_suspicions_total") == before


# ---- ranges and removal


def test_ranges_equal_a_model(cluster):
    # The topic "burst" lies dense and far back, so that a backward read has to abandon a chunk.
    servers, dice = serve(cluster), random.Random(1)
    a, b = (broker_of(cluster, *servers.options()) for _ in range(2))
    publish_lines(a, [{"topic": "burst", "body": "x" * 20000}] * 200 + numbered(1000))
    everything = a.read_all()
    assert read_range([b], "burst", order="newest") == everything[:200][::-1]
    for _ in range(15):
        topic_filter = dice.choice(["#", "site/3/#", "site/1/meter1", "burst", "none"])
        since, until = (dice.choice([None, time]) for time in sorted(dice.choice(everything)["time"] for _ in range(2)))
        last, order = dice.choice([1, 10, 100]), dice.choice(["oldest", "newest"])
        want = [m for m in everything if m["topic"].startswith(topic_filter.strip("#")) and (since or "") <= m["time"] < (until or "9")][-last:]
        query = dict(since=since, until=until, last=last, order=order, limit=len(want) // 3 + 1)
        assert read_range([a, b], topic_filter, **query) == (want if order == "oldest" else want[::-1]), (topic_filter, query)
    assert read_range([b], "#", until="1h") == []
    servers.close()
    assert b.http("GET", "/topics/burst?last=1").json()["code"] == b.http("DELETE", "/topics/burst").json()["code"] == "not_ready"


def stored_subjects(server, suffix=""):
    with nats.Direct(server) as direct:
        state = direct.api(f"STREAM.INFO.hearsay-hearsay-0{suffix}", {"subjects_filter": ">"})["state"]
    return {subject.removeprefix("hearsay.hearsay.log.0."): count for subject, count in state.get("subjects", {}).items()}


def test_a_new_cluster_deletes_as_soon_as_it_is_ready(cluster):
    # Broken if a deletion is refused because the broker has not yet written its first record.
    servers = serve(cluster, 1)
    for number in range(5):
        b = ruled(cluster, free_ports(1)[0], "", *servers.options(1), "--cluster", f"new{number}").start(ready=False)
        b.wait_ready(60)
        assert b.http("DELETE", "/topics/car").status == 200


def test_removals_outlast_kills_and_spare_other_messages(cluster, tmp_path):
    servers = serve(cluster, 3)
    a = ruled(cluster, free_ports(1)[0], "", *servers.options(1), "--tail-bytes", "0").start(ready=False)
    a.wait_ready(60)
    cursor = a.publish("news", "first")["cursor"]
    a.publish("meter", "state", headers=RETAIN)
    publish_lines(a, [{"topic": topic, "body": MARK if topic == "car" else str(i)} for i in range(40) for topic in ("news", "meter", "camera", "car")])
    a.publish("lamp", "old", headers=RETAIN)
    wrong = a.publish("lamp", MARK, headers=RETAIN)["id"]
    assert a.http("DELETE", "/topics/car").status == 200
    a.kill()
    a.start()
    assert a.read_all("car") == []
    assert "may still hold copies" in delete(a, "--id", wrong)
    with open(a.args[1], "w") as rules:
        rules.write('[topic "camera"]\nretention = 1s\n[topic "meter"]\nkeep = 2\n')
    a.signal(signal.SIGHUP)
    left = {"m.news._": 41, "r.meter._": 1, "m.meter._": 2, "m.camera._": 1, "r.lamp._": 1}
    wait_for(lambda: stored_subjects(servers[0]) == left, 30, "the removals")
    assert set(stored_subjects(servers[0], "-kept")) == set(left) - {"r.lamp._"}
    wait_for(lambda: not [f for f in tmp_path.glob("n?/jetstream/*/streams/*-0/msgs/*.blk") if MARK.encode() in f.read_bytes()])

    a.kill()
    servers.close()
    servers.start()
    a.start(ready=False).wait_ready(90)
    wait_for(lambda: stored_subjects(servers[0]) == left, 30, "the same messages")
    got = []
    while (page := a.poll("#", cursor))[0]:  # which fails at a gap
        got, cursor = got + page[0], page[1]
    assert by_topic((m["topic"], m["body"]) for m in got) == {
        "news": [str(i) for i in range(40)], "meter": ["state", "38", "39"], "camera": ["39"], "lamp": ["old"]}
    assert [m["body"] for m in a.http("GET", "/retained/%23").json()["messages"]] == ["state"]
    assert a.http("GET", "/latest/lamp").status == a.http("GET", "/latest/car").status == 404


def test_live_and_stored_messages_of_a_topic_keep_their_order(cluster):
    servers, dice = serve(cluster), random.Random(1)
    a = ruled(cluster, free_ports(1)[0], '[topic "tick"]\nstore = no\n', *servers.options()).start()
    sub = subscribe(cluster, b := broker_of(cluster, *servers.options()), "tick")
    assert b.poll("tick")[0] == []
    sent = [{"topic": dice.choice(["tick", "tick", "a", "b", "c"]), "body": str(i), "retain": dice.random() < 0.3} for i in range(600)]
    assert a.http("POST", "/topics", "\n".join(map(json.dumps, sent)), {"Content-Type": "application/x-ndjson"}).status == 200
    assert_gets(sub, sent, "tick")
    assert [m["body"] for m in b.read_all("tick")] == [m["body"] for m in sent if m["topic"] == "tick" and m["retain"]]


def test_keys_and_keep_allow_for_removed_messages(cluster):
    servers, key = serve(cluster), {"Idempotency-Key": "k"}
    a = ruled(cluster, free_ports(1)[0], '[topic "meter/#"]\nkeep = 2\n', *servers.options(1)).start()
    a.publish("other", "the stream begins here")
    first, _, wrong = a.publish("meter", "1", headers=key), a.publish("meter", "2"), a.publish("meter", "3")
    wait_for(lambda: stored_subjects(servers[0]).get("m.meter._") == 2, 30, "the removal")
    again = a.publish("meter", "1", headers=key)
    assert (again["id"], again["duplicate"]) == (first["id"], True)
    delete(a, "--id", wrong["id"])
    a.publish("meter", "4")
    publish_lines(a, [{"topic": "meter/later", "body": "x"}] * 3)
    wait_for(lambda: stored_subjects(servers[0]).get("m.meter.later._") == 2, 30, "the rule to get that far")
    assert [m["body"] for m in a.read_all("meter")] == ["2", "4"]


def test_silent_topics_end(cluster):
    servers = serve(cluster)
    a = broker_of(cluster, *servers.options(1), "--retention", "3s", "--topic-retention", "1s")
    wait_for(lambda: a.publish("busy", "x") and stored_subjects(servers[0], "-kept"), 30, "the servers to copy")
    publish_lines(a, [{"topic": topic, "body": body, "retain": retain} for topic, body, retain in (
        ("door", "open", True), ("door", "a draught", False), ("lamp", "on", True), ("lamp", "hot", False), ("lamp", "", True),
        ("request", "x", False))])

    def topics():
        a.publish("busy", "x")
        return [t["topic"] for t in a.http("GET", "/topics").json()["topics"]]
    wait_for(lambda: topics() == ["busy", "door"], 30, "the other topics to end")
    assert a.http("GET", "/latest/lamp").status == a.http("GET", "/latest/request").status == 404
    assert a.http("GET", "/latest/door").body == b"a draught"
    assert [m["body"] for m in a.http("GET", "/retained/%23").json()["messages"]] == ["open"]


def test_a_deletion_covers_a_delayed_message_that_its_broker_has_missed(cluster):
    servers = serve(cluster)
    a = broker_of(cluster, *servers.options(1))
    deaf = Meddler(cluster, servers[0], down=lambda operation: b"" if re.match(rb"H?MSG \S+\.changed\.records\.", operation) else operation)
    b = broker_of(cluster, *deaf.options, "--streams", "1")
    a.publish("car", "where it is", headers={"Hearsay-Delay": "1h"})
    assert b"car" in a.http("GET", "/delayed/%23").body
    assert b.http("DELETE", "/topics/car").status == 200
    wait_for(lambda: b"car" not in a.http("GET", "/delayed/%23").body, what="the delayed message to go")


def test_old_deletions_are_retired_and_no_message_returns(cluster):
    def deletions():
        return a.http("GET", "/deletions").json()["deletions"]

    servers = serve(cluster, 1)
    a = ruled(cluster, free_ports(1)[0], "", *servers.options(1)).start()
    a.publish("car", MARK, headers=RETAIN)
    a.publish("news", "stays")
    delete(a, "--topic", "car")
    with nats.Direct(servers[0]) as direct:  # the coordinator would need minutes to finish so many
        prefix = direct.api("STREAM.INFO.hearsay-hearsay-records")["config"]["subjects"][0].removesuffix(">")
        for i in range(1, 2049):
            assert "seq" in direct.request(f"{prefix}deleted.done.{i:016x}", b"1")
            assert "seq" in direct.request(f"{prefix}delete.{i:016x}", f"cars/{i}\n\n{1:016x}-1".encode())
    wait_for(lambda: "oldest deletions are retired" in a.stderr() and len(deletions()) < 2048, 60, "the retirement")
    assert a.stop() == 0
    a.start(ready=False).wait_ready(60)  # the start carries out each deletion, which is slow on a busy machine
    assert len(deletions()) < 2048 and "car" not in [d.get("filter") for d in deletions()]
    assert [m["body"] for m in a.read_all()] == ["stays"] and a.http("GET", "/retained/car").json()["messages"] == []
