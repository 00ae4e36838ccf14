"""What the statistics count, and what a series answers with them: docs/reference/STATISTICS.md."""

import json
import os
import random
import time

import pytest

from support import bridges
from support.charts import (
    DAY,
    HOUR,
    MINUTE,
    ON,
    import_text,
    iso,
    listed,
    midnight,
    path_of,
    points,
    publish,
    query,
    series,
    settle,
    status,
)
from support.clocks import Machine
from support.cluster import Broker, Cluster, free_ports, wait_for


@pytest.fixture
def broker(cluster: Cluster) -> Broker:
    return cluster.make(1, args=ON)[0]


def test_the_answers_equal_those_from_the_log(cluster: Cluster) -> None:
    # Broken if rows, edges and newer messages overlap or leave a gap, for any range and step.
    machine, dice = Machine(cluster.folder), random.Random(1)
    machine.set_clock(-40 * DAY)
    [broker] = cluster.make(1, env=machine.env, args=["--retention", "0"])
    for ago in sorted((dice.randrange(dice.choice([HOUR, DAY, 40 * DAY])) for _ in range(150)), reverse=True):
        machine.set_clock(-ago)
        publish(broker, [(f"room/{dice.randrange(3)}", {"t": dice.randrange(-50, 50) / 4, **({"h": 7} if ago % 3 else {})}),
                         ("room/plain", str(ago % 17)), ("room/text", "no number")])
    now = int(time.time() * 1000)
    machine.set_clock(0)
    questions = []
    for _ in range(60):
        span = dice.choice([HOUR, DAY, 45 * DAY]) * 1000
        since = now - dice.randrange(span)
        step = dice.choice(["", "&step=1d", "&step=1h", "&step=7m", "&step=10m"] + ["&step=20s"] * (span < 2 * DAY * 1000))
        questions.append((dice.choice(["room/#", "room/1", "room/plain"]),
                          f"since={since}&until={since + dice.randrange(span) + 1}{step}" + dice.choice(["", "&field=t", "&field=t&field=h"])))

    def answers() -> list[tuple[object, ...]]:
        return [(q, a["series"], a["skipped"]) for q in questions for a in [series(broker, *q)]]

    from_the_log = answers()
    assert sum(len(s["points"]) for _, found, _ in from_the_log for s in found) > 500
    broker.args += ON
    broker.restart()
    settle(broker)
    assert status(broker)["series"] == 7
    for with_statistics, expected in zip(answers(), from_the_log, strict=True):
        assert with_statistics[:2] == expected[:2]


def test_the_numbers_outlive_their_messages(cluster: Cluster) -> None:
    machine = Machine(cluster.folder)
    machine.set_clock(-400 * DAY)
    [broker] = cluster.make(1, env=machine.env, args=[*ON, "--retention", "1d", "--retention-bytes", "1G"])
    publish(broker, [("meter", {"power": 10, "phase": [1, 2]}), ("meter", {"power": 30})])
    settle(broker)
    machine.sleep(400 * DAY)
    broker.publish("tick", "now")
    wait_for(lambda: broker.sqlite("SELECT count(*) FROM log WHERE topic = 'meter'") == ["0"], 20, "retention")
    assert listed(broker) == [("meter", "phase[0]"), ("meter", "phase[1]"), ("meter", "power")]
    assert points(broker, "meter", "field=power&since=2y", "min", "mean", "max", "last", "count") == [(10, 20, 30, 30, 2)]
    assert points(broker, "meter", "field=power&since=2y&step=1mo", "count") == [2]
    wait_for(lambda: listed(broker) and query(path_of(broker), "SELECT DISTINCT seconds FROM statistics") == [(3600,)], 20, "old steps to go")


def test_rules_leave_topics_out(cluster: Cluster) -> None:
    rules = ['statistics = 10y', '[topic "noise/#"]', "statistics = no", '[topic "private"]', "retention = 1h",
             '[topic "brief"]', "keep = 1", '[topic "wanted"]', "retention = 1h", "statistics = yes"]
    broker = bridges.start(cluster, *rules)
    publish(broker, [(topic, str(i)) for i in range(3) for topic in ("noise/a", "private", "brief", "wanted")])
    assert listed(broker) == [("brief", ""), ("wanted", "")]
    assert sum(points(broker, "brief", "", "count")) == 3
    assert sum(points(broker, "noise/a", "", "count")) == 3, "the log answers for it"
    bridges.configure(broker, "statistics = 10y")
    wait_for(lambda: len(listed(broker)) == 4, 20, "the topics to be counted from the log")
    assert query(path_of(broker), "SELECT sum(count) FROM statistics WHERE seconds = 300 GROUP BY topic") == [(3,)] * 4


VALUES = {"OPEN": 1, "CLOSED": 0, "online": 1, "offline": 0, "21.5 °C": 21.5, "-3dBm": -3, "7\0": 7, '"12 km/h"': 12}
NO_VALUES = ["2026-01-02", "12:30", "1.2.3", "2beta", "3f", "007A", "v2", "0x1F", "192.168.1.2", "12 apples"]


@pytest.mark.parametrize("args", [ON, []], ids=["with", "without"])
def test_more_values_count_only_with_statistics(cluster: Cluster, args: list[str]) -> None:
    [broker] = cluster.make(1, args=args)
    publish(broker, [(f"v/{i:02}", body, time.time() - 2 * DAY) for i, body in enumerate([*VALUES, *NO_VALUES])] + [("late", "1", time.time() - 2 * DAY)])
    assert points(broker, "v/#", "since=3d", "last") == (list(VALUES.values()) if args else [])
    assert points(broker, "late", "", "count") == ([] if args else [1])
    assert os.path.exists(path_of(broker)) == bool(args)


def test_readings_keep_their_own_time(cluster: Cluster) -> None:
    broker = bridges.start(cluster, "statistics = 10y", '[topic "z2m/#"]', "time-field = last_seen")
    start = midnight(2)
    publish(broker, [("probe", str(i), start + i * MINUTE) for i in range(10)])
    publish(broker, [("z2m/a", {"t": 5, "last_seen": iso(start)}), ("z2m/a", {"t": 6, "last_seen": (start + HOUR) * 1000})])
    hour = f"since={iso(start)}&until={iso(start + 2 * HOUR)}"
    assert points(broker, "probe", hour + "&step=5m", "time", "count") == [(iso(start), 5), (iso(start + 300), 5)]
    assert points(broker, "probe", hour + "&step=1m", "last") == list(range(10))
    assert points(broker, "z2m/a", hour + "&step=1h&field=t", "time", "last") == [(iso(start), 5), (iso(start + HOUR), 6)]
    assert points(broker, "probe", "since=1h", "count") == []


def test_a_wrong_clock_of_a_device_damages_no_chart(broker: Broker) -> None:
    publish(broker, [("t", "1", 0), ("t", "2", 4070908800), ("t", "3")])
    assert sum(points(broker, "t", "since=10m", "count")) == 3
    [entry] = broker.http("GET", "/series").json()["series"]
    assert iso(midnight(1)) <= entry["since"] < entry["until"] <= iso(midnight(-1))


@pytest.mark.loopback_only
def test_readings_from_a_bridge_after_an_outage(cluster: Cluster) -> None:
    # Broken if all readings of the outage fall into the point in which the bridge delivers them.
    machine, hub_port = Machine(cluster.folder), free_ports(1)[0]
    machine.set_clock(-3 * HOUR)
    site = cluster.add(free_ports(1)[0], env=machine.env, args=["--config", "site.conf"])
    with open(os.path.join(cluster.folder, "site.conf"), "w") as f:
        f.write(bridges.section(f"mqtt://127.0.0.1:{hub_port}", "out = cabin/#") + "\n")
    site.start()
    for hours in (3, 2, 1, 0):
        machine.set_clock(-hours * HOUR)
        site.publish("cabin/t", str(hours))
    hub = bridges.start(cluster, "statistics = 10y", port=hub_port)
    bridges.wait_bodies(hub, "cabin/t", ["3", "2", "1", "0"])
    assert points(hub, "cabin/t", "step=30m", "last") == [3, 2, 1, 0]
    assert points(hub, "cabin/t", "step=1m", "last") == [3, 2, 1, 0]


def test_steps_follow_the_calendar_of_a_zone(broker: Broker) -> None:
    first = 1711753200  # midnight in Berlin on 2024-03-30; the next day has 23 hours
    import_text(broker, "time,value\n" + "".join(f"{iso(first + i * HOUR)},1\n" for i in range(24 * 40)), "--topic", "t")
    days = "since=2024-03-30&until=2024-04-02&step=1d&tz=Europe/Berlin"
    assert points(broker, "t", days, "time", "count") == [(iso(first), 24), (iso(first + DAY), 23), (iso(first + 47 * HOUR), 24)]
    assert points(broker, "t", "since=2024-01-01&until=2025-01-01&step=1mo&tz=Europe/Berlin", "count") == [47, 720, 193]
    assert points(broker, "t", "since=2024-03-25&until=2024-04-08&step=7d&tz=Europe/Berlin", "count") == [47, 168]
    assert points(broker, "t", "since=2024-03-30&until=2024-04-01&step=1d&tz=%2B05:00", "count") == [20, 24]
    table = broker.cli("history", "--topic", "t", "--since", "2024-03-30", "--until", "2024-04-01", "--step", "1d",
                       "--tz", "Europe/Berlin", "--columns", "count")
    assert table.stdout.splitlines() == ["time,t", "2024-03-30 00:00:00,24", "2024-03-31 00:00:00,23"], table.stderr


def test_a_column_for_each_series(broker: Broker) -> None:
    start = midnight(1)
    publish(broker, [("=a", {"x": 1, "y": 2}, start), ("=a", {"x": 3}, start + 1), ("b,c", {"x": 5}, start + HOUR)])
    answer = broker.http("GET", f"/series/%23?field=x&field=y&since={start * 1000}&step=1h&format=columns")
    assert answer.body.decode().splitlines() == ["time,'=a#x,'=a#y,\"b,c#x\"", f"{iso(start)},2,2,", f"{iso(start + HOUR)},,,5"]
    table = broker.cli("history", "--topic", "#", "--field", "x", "--field", "y", "--since", "3d", "--step", "1d")
    assert [line.split()[-2:] for line in table.stdout.splitlines()] == [["TOPIC", "FIELD"], ["=a", "x"], ["=a", "y"], ["b,c", "x"]]
    assert [line.split()[2:] for line in broker.cli("history", "--list", "--topic", "=a").stdout.splitlines()[1:]] == [["=a", "x"], ["=a", "y"]]
    assert len(json.loads(broker.cli("history", "--list", "--json").stdout)["series"]) == 3


@pytest.mark.parametrize("target, detail", [
    ("/series/t?tz=Mars/Olympus", "tz must be"), ("/series/t?tz=../../../etc/passwd", "tz must be"),
    ("/series/t?step=none&with=average", "need a step"), ("/series/t?step=none&format=columns&value=increase", "need a step"),
    ("/series/t?step=0mo", "step must be"), ("/series/t?format=columns&value=median", "value must be"),
    ("/series/t?" + "&".join(f"field=f{i}" for i in range(17)), "at most 16 fields"), ("/series?filter=a/%23/b", "#")])
def test_bad_requests(broker: Broker, target: str, detail: str) -> None:
    answer = broker.http("GET", target)
    assert answer.status == 400 and detail in answer.json()["detail"], answer


def test_a_broker_without_statistics_says_how_to_turn_them_on(cluster: Cluster) -> None:
    [broker] = cluster.make(1)
    for done in (broker.cli("history", "--list"), broker.cli("import", "--history", stdin="time,t\n2024-01-01,1\n")):
        assert done.returncode != 0 and "statistics = 10y" in done.stderr


def test_a_new_key_in_each_body_crowds_out_nothing(broker: Broker) -> None:
    publish(broker, [("chatty", {"kept": 1, f"k{i}": i}) for i in range(1500)] + [("house", {"t": 20})])
    assert len(listed(broker, "chatty")) == 256 and listed(broker, "house") == [("house", "t")]
    assert "the topic 'chatty' has 256 fields" in broker.stderr() and status(broker)["refused"] == 1245
    assert "kept out readings" in status(broker)["warning"]
    assert sum(points(broker, "chatty", "field=kept", "count")) == 1500
    assert points(broker, "chatty", "field=k1499", "last") == [1499], "the log answers for it"


@pytest.mark.ci
def test_a_topic_for_each_request_crowds_out_nothing(broker: Broker) -> None:
    publish(broker, [("house/old", "1")])
    for first in range(0, 11000, 1000):
        publish(broker, [(f"reply/{i}", {key: 1 for key in "abcdefghij"}) for i in range(first, first + 1000)])
    publish(broker, [("house/old", "2"), ("house/new", "3")])
    settle(broker, 120)
    assert listed(broker, "house/#") == [("house/new", ""), ("house/old", "")]
    assert "the topics 'reply/+'" in broker.stderr() and 99000 <= status(broker)["series"] <= 100000
    assert broker.sqlite("SELECT count(*) FROM log WHERE topic LIKE 'reply/%'") == ["11000"]


def test_a_year_is_a_calendar_year(cluster: Cluster) -> None:
    # Broken if years begin in December, because they have 365 days or are labelled in UTC.
    [broker] = cluster.make(1, args=ON)
    year = int(iso(midnight(400))[:4])
    import_text(broker, f"time,hall\n{year}-06-01T00:00:00Z,21\n")
    wait_for(lambda: points(broker, "hall", "since=3y&step=1y", "time") == [f"{year}-01-01T00:00:00.000Z"])
    for zone in "Europe/Berlin", "+05:30":
        table = broker.cli("history", "--topic", "hall", "--since", "3y", "--step", "1y", "--tz", zone).stdout
        assert f"\n{year}-01-01 00:00:00  " in table


def test_the_size_of_the_file_is_limited(cluster: Cluster) -> None:
    [broker] = cluster.make(1, args=[*ON, "--statistics-bytes", "1M"])
    header = "time," + ",".join(f"plug/{i}" for i in range(20)) + "\n"
    import_text(broker, header + "".join(iso(midnight(40) - hour * HOUR) + ",1.5" * 20 + "\n" for hour in range(2400)))
    wait_for(lambda: "the topics 'plug/+' have 20 of the 20 series" in broker.stderr(), 30, "a warning")
    wait_for(lambda: listed(broker) and status(broker)["bytes"] <= 1 << 20, 30, "the file to shrink")
    days = points(broker, "plug/1", "since=1y&step=1d", "time")
    assert len(days) == 101 and days[-1] == iso(midnight(40)), "the log still has the import"
    kept = query(path_of(broker), "SELECT DISTINCT substr(time, 1, 10) FROM statistics WHERE topic = 'plug/1' ORDER BY 1")
    assert 20 < len(kept) < 60 and kept[-1] == (days[-1][:10],)


def test_each_parameter_of_the_list_works_alone(cluster: Cluster) -> None:
    broker = cluster.make(1, args=ON)[0]
    publish(broker, [("a/!", 1), ("a/b", 1), ("c", 1)])
    assert listed(broker, "a/+") == [("a/!", ""), ("a/b", "")]
    assert [s["topic"] for s in broker.http("GET", "/series?from=a/b").json()["series"]] == ["a/b", "c"]
