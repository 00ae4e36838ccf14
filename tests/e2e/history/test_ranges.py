"""Ranges and series (docs/reference/HISTORY.md).  The answers are compared with SQL over the same file."""

import contextlib
import csv
import io
import json
import random
import re
import shutil
import socket
import sqlite3
import urllib.request
from datetime import datetime, timezone

import pytest

from support.clocks import DAY, HOUR, Machine
from support.cluster import Cluster, free_ports, wait_for
from support.ranges import ask, get, read_range

# Each filter, and the GLOB that selects the same topics.
FILTERS = {"room/3": "room/3", "room/+": "room/*", "rare": "rare", "meter": "meter", "#": "*", "none": "none"}
ROWS = " FROM messages m JOIN topics t ON t.id = m.topic WHERE flags & 1 = 0 AND name GLOB ? AND wall_ms >= ? AND wall_ms < ?"


def sql(broker, query, *values):
    with contextlib.closing(sqlite3.connect(broker.db)) as db, db:
        return db.execute(query, values).fetchall()


def iso(ms):
    return datetime.fromtimestamp(ms // 1000, timezone.utc).strftime("%Y-%m-%dT%H:%M:%S") + f".{ms % 1000:03}Z"


def bodies(broker, topic_filter, **query):
    return [m["body"] for m in read_range([broker], topic_filter, **query)]


def publish_all(broker, messages):
    lines = "".join(json.dumps({"topic": topic, "body": body}) + "\n" for topic, body in messages)
    answer = broker.http("POST", "/topics", lines, {"Content-Type": "application/x-ndjson"})
    assert answer.body.count(b'"id"') == len(messages)


def series_values(broker, topic_filter, **query):
    answer = get(broker, "/series/" + topic_filter, **query)
    return {s["topic"]: s["points"][-1]["last"] for s in answer["series"]}, answer["skipped"]


@pytest.fixture(scope="module")
def house(tmp_path_factory):
    """A broker with several segments in its index, whose clock has jumped back and forth."""
    cluster = Cluster(tmp_path_factory.mktemp("house"))
    machine, dice = Machine(cluster.folder), random.Random(1)
    broker = cluster.add(free_ports(1)[0], env=machine.env).start()
    topics = ["meter"] * 100 + [f"room/{i}" for i in range(20)] * 10 + ["rare"]
    for hours in [20, 19, 18, 17, 16, 15, 40, 14, 13, 12, 11, 19, 10, 9, 8, 7, 6, 30, 5]:
        machine.set_clock(-hours * HOUR)
        publish_all(broker, [(dice.choice(topics), json.dumps({"a": {"b": [0, dice.randrange(-999, 999) / 10]}} if i % 9 else {}))
                             for i in range(1000)])
        if hours == 40:
            broker.restart()  # The times of the open segment have to be recovered.
    machine.set_clock(0)
    yield broker
    assert not cluster.close()


def random_ranges(broker, count):
    """Yields a filter, its GLOB, and two times that lie on or right after those of messages."""
    dice = random.Random(2)
    times = [ms + later for ms, in sql(broker, "SELECT min(wall_ms) FROM messages GROUP BY (lsn - 1) / 1000") for later in (0, 1)]
    for _ in range(count):
        yield *dice.choice(list(FILTERS.items())), *sorted(dice.sample(times, 2))
    yield "room/3", "room/3", min(times), min(times) + 60000


def compare_ranges(broker, count):
    dice = random.Random(3)
    for topic_filter, glob, since, until in random_ranges(broker, count):
        since, until = dice.choice([(since, until), (since, until), (since, None), (None, until), (None, None)])
        last, order = dice.choice([None, 1, 10, 700]), dice.choice(["oldest", "newest"])
        want = sql(broker, "SELECT printf('%016x-%d', m.stream, m.seq), name, CAST(body AS TEXT)" + ROWS + " ORDER BY m.lsn DESC LIMIT ?",
                   glob, since or 0, until or 1 << 62, last or -1)
        query = dict(since=since and iso(since), until=until and iso(until), last=last, order=order, limit=len(want) // 3 + 1)
        got = [(m["id"], m["topic"], m["body"]) for m in read_range([broker], topic_filter, **query)]
        assert got == (want if order == "newest" else want[::-1]), (topic_filter, query)


# ---- ranges ----


def test_ranges_equal_sql(house):
    # Broken if a range lost or repeated a message at a bound, between pages, or after the clock was set back.
    compare_ranges(house, 60)
    assert read_range([house], "rare", order="oldest") == house.read_all("rare")


@pytest.mark.long
@pytest.mark.parametrize("damage", ["UPDATE segments SET hash = NULL", "DELETE FROM segments WHERE lsn_first < 6000"])
def test_ranges_need_no_index(house, cluster, damage):
    # Broken if a segment without times hid its messages.
    copy = cluster.make(1)[0]
    copy.stop()
    sql(house, "VACUUM INTO ?", copy.db + ".new")
    shutil.move(copy.db + ".new", copy.db)
    sql(copy, damage)
    compare_ranges(copy.start(), 10)


def test_forms_of_times(house):
    # Broken if durations and dates meant other instants than they do for the commands.
    want = [body for body, in sql(house, "SELECT body FROM log WHERE topic = 'room/1' AND lsn BETWEEN 2001 AND 4000")]
    assert bodies(house, "room/1", since="18h30m", until="990m") == want
    assert bodies(house, "rare", since="2001-01-02", until="2999-01-02 14:30+01:00") == bodies(house, "rare", last=999)
    assert get(house, "/topics/rare", since="2001-01-02", wait=0)["messages"]


def test_durations_count_from_the_first_page(cluster):
    # Broken if a client that takes its time between pages lost the oldest messages.
    machine = Machine(cluster.folder)
    broker = cluster.add(free_ports(1)[0], env=machine.env).start()
    publish_all(broker, [("t", "1"), ("t", "2")])
    query = dict(since="1h", order="newest", limit=1)
    page = get(broker, "/topics/t", **query)["next"]
    machine.sleep(2 * HOUR)
    assert [m["body"] for m in get(broker, "/topics/t", page=page, **query)["messages"]] == ["1"]


def test_pages_from_brokers_with_other_clocks_and_orders(cluster):
    # Broken if a range went by arrival, or if paging through a load balancer lost or repeated messages.
    machine = Machine(cluster.folder)
    machine.set_clock(-DAY)
    a, b = cluster.make(2, relays=True, start=False)
    b.env = machine.env
    for broker in (a, b):
        broker.start(ready=False)
    for broker in (a, b):
        broker.wait_ready()
    cluster.wait_linked()
    for relay in cluster.relays:
        relay.cut()
    for broker, name in ((a, "a"), (b, "b")):
        publish_all(broker, [("t", f"{name}{i}") for i in range(7)])
    for relay in cluster.relays:
        relay.heal()
    cluster.wait_equal()
    for order in ("oldest", "newest"):
        assert sorted(m["id"] for m in read_range([a, b], "t", order=order, limit=3)) == sorted(i for i, in sql(a, "SELECT id FROM log"))
    assert bodies(a, "t", until="12h") == [f"b{i}" for i in range(7)]


@pytest.mark.both_engines
@pytest.mark.parametrize("path", ["/topics/t?last=2", "/topics?filter=t&filter=u&order=newest&limit=1", "/series/t"])
def test_the_cursor_continues_live(broker, path):
    # Broken if a chart missed or repeated a value between its history and its live data.
    publish_all(broker, [("t", "1"), ("t", "2"), ("t", "3")])
    cursor = broker.http("GET", path).json()["cursor"]
    broker.publish("t", "4")
    assert [m["body"] for m in broker.poll("t", cursor)[0]] == ["4"] == bodies(broker, "t", last=3, cursor=cursor)
    assert bodies(broker, "t", last=3, cursor="latest") == []


@pytest.mark.both_engines
def test_a_stream_begins_with_the_last_messages(broker):
    # Broken if a stream with last= did not go on, or began again after a reconnect.
    def follow(count, **headers):
        request = urllib.request.Request(broker.url("/topics/t?last=2"), headers={"Accept": "application/x-ndjson", **headers})
        with urllib.request.urlopen(request, timeout=10) as stream:
            broker.publish("t", "new")
            messages = (m for m in map(json.loads, stream) if "body" in m)
            return [next(messages) for _ in range(count)]

    publish_all(broker, [("t", "1"), ("t", "2"), ("u", "x"), ("t", "3")])
    got = follow(3)
    assert [m["body"] for m in got] == ["2", "3", "new"]
    assert follow(1, **{"Last-Event-ID": got[1]["cursor"]})[0]["id"] == got[2]["id"]


def test_deferred_messages(broker):
    # Broken if a range lacked the newest QoS 0 messages, or if an early reader caused a sync or missed them.
    for i in range(200):
        broker.publish("t", str(i), "?acks=0")
    early = get(broker, "/topics/t", order="oldest", early=1)
    assert len(early["messages"]) == len(sql(broker, "SELECT 1 FROM log")) < 200
    assert bodies(broker, "t", last=2) == ["198", "199"]
    assert early["messages"] + broker.poll("t", early["cursor"])[0] == broker.read_all()


@pytest.mark.both_engines
def test_deleted_and_expired_messages_do_not_count(cluster):
    # Broken if history showed messages that are gone, before or after the broker has erased them.
    machine = Machine(cluster.folder)
    broker = cluster.add(free_ports(1)[0], env=machine.env).start()
    publish_all(broker, [("t", "1"), ("t", "2"), ("t", "3")])
    broker.publish("t", "4", headers={"Hearsay-Expire": "10m"})
    deleted = broker.publish("t", "5")["id"]
    assert broker.http("DELETE", "/topics?id=" + deleted).status < 300
    assert bodies(broker, "t", last=2) == ["3", "4"]
    wait_for(lambda: get(broker, "/deletions")["brokers"][0]["state"] in ("erased", "removed"), what="the erasing")
    machine.sleep(HOUR)
    assert bodies(broker, "#", last=2) == ["2", "3"]
    assert series_values(broker, "#") == ({"t": 3}, 0)
    assert "unreadable" not in get(broker, "/topics/t", last=9)


def test_a_damaged_message_is_counted(broker):
    # Broken if a flipped bit became a value in a chart, or went unnoticed.
    publish_all(broker, [("t", "1"), ("t", "2"), ("t", "3")])
    broker.stop()
    sql(broker, "UPDATE messages SET body = x'3939' WHERE body = x'32'")
    page = get(broker.start(), "/topics/t", last=3)
    assert ([m["body"] for m in page["messages"]], page["unreadable"]) == (["1", "3"], 1)
    series = get(broker, "/series/t", step="36500d")
    assert (series["series"][0]["points"][0]["max"], series["unreadable"]) == (3, 1)
    assert broker.metric("batches_damaged_total") > 0


def test_large_messages_end_their_pages(broker):
    # Broken if a camera's pictures were cut, or were all held in memory for one page.
    sent = ["1", "a" * (2 << 20), "", "2" + " " * (1 << 20), "3"]
    for body in sent:
        broker.publish("t", body)
    assert len(get(broker, "/topics/t", last=5)["messages"]) == 2
    assert bodies(broker, "t", last=4) == sent[1:]
    assert series_values(broker, "t") == ({"t": 3}, 3)


@pytest.mark.long
def test_many_readers_of_which_some_leave(house):
    # Broken if reads beyond those that run at once were lost, or if a client that left kept its place.
    clients = [socket.create_connection((house.ip, house.port), 30) for _ in range(30)]
    for client in clients:
        client.sendall(b"GET /series/meter?since=7d HTTP/1.0\r\n\r\n")
    for client in clients[:20]:
        client.close()
    for client in clients[20:]:
        with client, client.makefile("rb") as answer:
            assert b'"fields":["a.b[0]","a.b[1]"]' in answer.read()


# ---- series ----


def test_series_equal_sql(house):
    # Broken if a value counted for the wrong step or topic, or if CSV and JSON differed.
    points = ("SELECT DISTINCT name, step, min(v) OVER w, avg(v) OVER w, max(v) OVER w,"
              " first_value(v) OVER (w ORDER BY wall_ms DESC, lsn DESC), count(*) OVER w FROM"
              " (SELECT name, m.lsn, wall_ms, wall_ms - wall_ms % ? AS step, CAST(body AS TEXT) ->> '$.a.b[1]' AS v" + ROWS + ")"
              " WHERE v NOTNULL WINDOW w AS (PARTITION BY name, step) ORDER BY name, step")
    for i, (topic_filter, glob, since, until) in enumerate(random_ranges(house, 12)):
        query = dict(field="a.b[1]", since=iso(since), until=iso(until), step=[None, "7h", "36500d"][i % 3])
        answer = get(house, "/series/" + topic_filter, **query)
        got = [(p["time"], s["topic"], p["min"], p["mean"], p["max"], p["last"], p["count"]) for s in answer["series"] for p in s["points"]]
        want = sql(house, points, answer["step_ms"], glob, since, until)
        assert got == [(iso(ms), name, low, pytest.approx(mean), *rest) for name, ms, low, mean, *rest in want]
        assert [(answer["skipped"],)] == sql(house, "SELECT count(*)" + ROWS + " AND length(body) = 2", glob, since, until)
        table = ask(house, "/series/" + topic_filter, {"Accept": "text/csv"}, **query)
        head, *rows = csv.reader(io.StringIO(table.body.decode()))
        assert head == ["time", "topic", "min", "mean", "max", "last", "count"]
        assert [(*row[:2], *map(float, row[2:])) for row in rows] == got


@pytest.mark.both_engines
def test_an_unknown_field_names_the_others(broker):
    # Broken if a typing mistake gave an empty chart without a hint, or if a named field did not work.
    publish_all(broker, [("t", '{"ENERGY":{"Power":"5"},"pm2.5":[7],"name":"x"}'), ("t", "ON"), ("t", '{"cut":1')])
    answer = get(broker, "/series/t", field="power")
    assert (answer["series"], answer["skipped"], answer["step_ms"]) == ([], 3, 300000)
    values = {field: series_values(broker, "t", field=field)[0]["t"] for field in answer["fields"]}
    assert values == {"": 1, "ENERGY.Power": 5, "pm2\\.5[0]": 7}


def test_topics_stay_text_in_csv(broker):
    # Broken if a topic could add a column, or run as a formula in a spreadsheet.
    shown = {"=1*2": "'=1*2", "@a": "'@a", " -1": " '-1", 'a,"b"': 'a,"b"', "a;=1": "a;'=1", "a-b": "a-b"}
    publish_all(broker, [(topic, "-1") for topic in shown])
    rows = csv.DictReader(io.StringIO(ask(broker, "/series/#", format="csv").body.decode()))
    assert [(row["topic"], row["min"]) for row in rows] == [(shown[topic], "-1") for topic in sorted(shown)]


def test_a_long_table_arrives_whole(cluster):
    # Broken if an answer above 1 MiB, which the broker sends in pieces, was cut.
    machine = Machine(cluster.folder)
    broker = cluster.add(free_ports(1)[0], env=machine.env).start()
    for hour in range(22):
        publish_all(broker, [(f"{i:0500}", str(hour)) for i in range(100)])
        machine.sleep(HOUR)
    rows = csv.DictReader(io.StringIO(ask(broker, "/series/#", format="csv").body.decode()))
    assert [(row["topic"], row["last"]) for row in rows] == sql(broker, "SELECT topic, body FROM log ORDER BY topic, lsn")


# ---- bad input ----


@pytest.mark.both_engines
def test_refusals_suggest_values_that_work(broker):
    # Broken if a user who follows the advice of an error got another error.
    publish_all(broker, [(f"t/ä {i}", "1") for i in range(100)] + [("u", "1")])
    assert len(get(broker, "/series/t/+")["series"]) == 100
    get(broker, "/series/u", since=iso(0), until=iso(10000), step="1ms")
    for start, wrong in [("/topics/u?", "since=1h&until=2h"), ("/series/u?", "since=1h&until=2h"), ("/series/u?since=7d&", "step=1m"),
                         ("/series/u?since=1900-01-01&", "step=1d"), (f"/series/u?since={iso(0)}&until={iso(10001)}&", "step=1ms"),
                         ("/series/", "%23")]:
        answer = broker.http("GET", start + wrong)
        assert answer.status == 400, answer
        assert broker.http("GET", start + re.search(r"(?:try|such as) (\S+)$", answer.json()["detail"])[1]).status == 200


def test_bad_parameters_are_named(house):
    # Broken if a mistake in a parameter silently gave other messages.
    ranges = ["last=0", "last=1000001", "last=", "last=-1", "until=soon", "until=5", "since=2026-02-30&last=1", "order=up", "page=2&last=1",
              "page=1.1.AAAA&last=1", "covered=1&last=1", "skip_rest=1&last=1", "limit=0&last=1"]
    series = ["step=0s", "step=5", "step=99999999999d", "format=xml", "since=", "early=2", "field=" + "x" * 257]
    streams = ["until=1h", "order=newest", "last=x"]
    for path, queries, accept in [("/topics/t?", ranges, "*/*"), ("/series/t?", series, "*/*"), ("/topics/t?", streams, "text/event-stream")]:
        for query in queries:
            answer = house.http("GET", path + query, headers={"Accept": accept})
            assert answer.status == 400 and query.split("=")[0] in answer.json()["detail"], (query, answer)
    for path in ["/series/a%23", "/series/t?field=%zz", "/series/t?fields=a", "/series/$hearsay/records", "/topics/$hearsay/%23?last=1"]:
        assert house.http("GET", path).status == 400, path
