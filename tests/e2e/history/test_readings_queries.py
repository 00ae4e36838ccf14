"""What /series and InfluxQL answer from the single readings of the statistics."""

import random
import select
import socket
import time
from typing import Any

import pytest

from support import bridges
from support.charts import DAY, HOUR, ON, import_text, iso, midnight, points, publish, series, settle
from support.clocks import LOOKS_OFTEN, Machine
from support.cluster import Cluster, Http, wait_for
from support.influx import ask, rows

READINGS = [*ON, "--readings", "10y"]


def choose_range(dice: random.Random, now: int) -> tuple[int, int, int]:
    """Returns a beginning, an end and a step, in milliseconds."""
    span = dice.choice([HOUR, DAY, 45 * DAY]) * 1000
    since = now - dice.randrange(span)
    steps = [1000, 20000, 300000, 420000, 600000, 3600000, 5400000, 86400000, span // 307]
    return since, since + dice.randrange(span) + 1, dice.choice([s for s in steps if span < s * 9000])


def choose_chart(dice: random.Random, now: int) -> tuple[str, str]:
    since, until, step = choose_range(dice, now)
    more = dice.choice(["", "&field=t", "&field=t&field=h"]) + dice.choice(["", "&tz=%2B05:45"])
    topics = dice.choice(["room/#", "room/1", "room/plain"])
    return topics, f"since={since}&until={until}&step={step}ms{more}"


def choose_statement(dice: random.Random, now: int) -> str:
    since, until, step = choose_range(dice, now)
    columns = dice.choice(["t", "t, h", "*", "difference(t)", "last(t)", "last(*)", "sum(t), count(h)"])
    source = dice.choice(["mqtt_consumer", '"room/1"', "/room|mqtt/"])
    times = dice.choice([f"time > {since}ms AND time <= {until}ms"] * 3 + [f"time < {until}ms"])
    condition = dice.choice(["", "", " AND t > 3", " AND (h = 7 OR t < 0)"])
    groups = dice.choice(["", "GROUP BY topic"])
    if columns.startswith(("last", "sum")) and dice.random() < 0.5:
        groups = f"GROUP BY time({step}ms){dice.choice(['', ', topic'])} fill(none)"
    end = dice.choice(["", "ORDER BY time DESC"]) + dice.choice(["", " LIMIT 1", " LIMIT 7 OFFSET 2"])
    return f"SELECT {columns} FROM {source} WHERE {times}{condition} {groups} {end}"


@pytest.mark.long
def test_the_answers_outlast_their_messages(cluster: Cluster) -> None:
    # Broken if any answer needs the log, or differs from what a broker finds in its log alone.
    machine, dice = Machine(cluster.folder), random.Random(1)
    machine.set_clock(-40 * DAY)
    [broker] = cluster.make(1, env=machine.env, args=["--retention", "100d", *LOOKS_OFTEN])
    for ago in sorted({dice.randrange(dice.choice([HOUR, DAY, 40 * DAY])) for _ in range(200)})[::-1]:
        machine.set_clock(-ago)
        body: dict[str, Any] = {"t": dice.randrange(-50, 50) / 4 if ago % 11 else "unavailable"}
        body |= {"h": 7} if ago % 3 else {}
        publish(broker, [(f"room/{ago % 4}", body), ("room/plain", ago % 17), ("room/mode", "unknown")])
    machine.set_clock(0)
    now = int(time.time() * 1000)
    charts = [choose_chart(dice, now) for _ in range(100)]
    statements = [choose_statement(dice, now) for _ in range(300)]

    def answers() -> list[Any]:
        with Http(broker.port) as http:
            found = [(text, ask(http, text, "ns")) for text in statements]
        return [*found, *((q, a["series"], a["skipped"]) for q in charts for a in [series(broker, *q)])]

    def check() -> None:
        settle(broker)
        for found, expected in zip(answers(), from_the_log, strict=True):
            assert found == expected

    from_the_log = answers()
    assert str(from_the_log).count("'values'") > 300 and "error" not in str(from_the_log)
    broker.args += READINGS
    broker.restart()
    check()
    machine.sleep(400 * DAY)
    broker.publish("tick", "now")
    left = "SELECT count(*) FROM log WHERE topic LIKE 'room/%'"
    wait_for(lambda: broker.sqlite(left) == ["0"], 20, "retention")
    check()


@pytest.mark.ci
def test_no_single_reading_outlasts_its_expiry_unless_its_topic_says_so(cluster: Cluster) -> None:
    machine = Machine(cluster.folder)
    broker = bridges.start(cluster, "statistics = 10y", "readings = 10y", '[topic "kept"]', "statistics = yes")
    broker.env = machine.env
    broker.restart()
    start = midnight(1)
    for topic in "kept", "brief":
        for second in 10, 20:
            headers = {"Hearsay-Expire": "1h", "Hearsay-Meta-Measured": iso(start + second)}
            assert broker.http("POST", f"/topics/{topic}", str(second), headers).status < 300

    def readings(topic: str) -> list[Any]:
        with Http(broker.port) as http:
            return [
                [value for _, value in rows(http, f"SELECT value FROM {topic}")],
                rows(http, f"SELECT count(value) FROM {topic} WHERE value > 15"),
                points(broker, topic, f"since={iso(start)}&until={iso(start + 60)}&step=1s", "mean"),
            ]

    assert readings("kept") == readings("brief") == [[10, 20], [[0, 1]], [10, 20]]
    machine.sleep(2 * HOUR)
    assert readings("kept") == [[10, 20], [[0, 1]], [10, 20]]
    assert readings("brief") == [[15], [], [15]], "only the row is left"


@pytest.mark.ci
def test_points_keep_their_nanoseconds_and_hide_earlier_readings(cluster: Cluster) -> None:
    [broker] = cluster.make(1, args=READINGS)
    start = midnight(400)
    ns = start * 10**9
    import_text(broker, f"m,topic=a v=1 {ns}\nm,topic=a v=9 {ns + 250}\nm,topic=b v=4 {ns + 500}\n")
    import_text(broker, f"m,topic=a v=2 {ns + 250}\nm,topic=a v=8i {ns + 750}\n")
    with Http(broker.port) as http:

        def found(columns: str, rest: str = "") -> list[Any]:
            [result] = ask(http, f"SELECT {columns} FROM mqtt_consumer {rest}", "ns")
            return [(at - ns, value) for at, value in result["series"][0]["values"]]

        assert found("v") == [(0, 1), (250, 2), (500, 4), (750, 8)]
        assert found("v", f"WHERE time > {ns} AND time < {ns + 750}") == [(250, 2), (500, 4)]
        assert found("v", f"WHERE time = '{iso(start)[:-1]}0005Z'") == [(500, 4)]
        assert found("sum(v)", f"WHERE time >= {ns} AND time <= {ns + 250}") == [(0, 3)]
        assert found("last(v)") == found("v", "ORDER BY time DESC LIMIT 1") == [(750, 8)]
        assert found("last(v)", "WHERE v < 8") == [(500, 4)]
        assert found("derivative(v, 1u)") == [(250, 4), (500, 8), (750, 16)]


@pytest.mark.ci
def test_long_queries_take_turns_and_end_with_their_clients(cluster: Cluster) -> None:
    [broker] = cluster.make(1, args=READINGS)
    start, count = midnight(40), 30000
    head = "time," + ",".join(f"plug/{i}" for i in range(16)) + "\n"
    import_text(broker, head + "".join(f"{start + 5 * i}{',5' * 16}\n" for i in range(count)))
    broker.publish("hall", "21")
    settle(broker)
    with Http(broker.port) as http:
        first = rows(http, 'SELECT value FROM "plug/3" LIMIT 2 OFFSET 20000')
        last = rows(http, 'SELECT value FROM "plug/3" ORDER BY time DESC LIMIT 2 OFFSET 20000')
    assert [(ms / 1000 - start) / 5 for ms, _ in first + last] == [20000, 20001, 9999, 9998]

    long = "since=41d&step=47m"
    clients = [socket.create_connection(("127.0.0.1", broker.port), 60) for _ in range(24)]
    for client in clients:
        client.sendall(f"GET /series/plug/+?{long} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
    assert points(broker, "hall", "since=1h", "last") == [21]
    assert select.select(clients, [], [], 0)[0] == [], "the small chart has waited for a long one"

    # A query reads the log at its end.  A client that has only ended its side still gets an answer.
    steps = broker.metric("reads_total")
    for client in clients[1:]:
        client.close()
    with clients[0] as client, client.makefile("rb") as answer:
        client.shutdown(socket.SHUT_WR)
        assert answer.readline() == b"HTTP/1.1 200 OK\r\n"
    assert sum(points(broker, "plug/+", long, "count")) == 16 * count
    assert broker.metric("reads_total") - steps < 2 * len(clients)
