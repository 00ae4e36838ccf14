"""Removing readings, renaming series, and the local time of devices: docs/operation/CORRECT.md."""

import datetime
import json
import pathlib
import random
import subprocess
import time
import urllib.parse
import zoneinfo
from typing import Any

import pytest

from support import bridges, influx
from support.browser_page import Page
from support.charts import (
    DAY,
    HOUR,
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
)
from support.clocks import Machine
from support.cluster import BIN, Broker, Cluster, free_ports, hearsay, wait_for
from support.mixed_cluster import add_old
from support.terminal import Terminal

KEPT = ["--readings", "10y"]
START = midnight(4)


def run(broker: Broker, *args: str, code: int = 0) -> str:
    done = broker.cli(*args, stdin="")
    assert done.returncode == code, done.stderr
    return done.stdout + done.stderr


def removal(topic: str, field: str, since: float, until: float) -> list[str]:
    return [
        "delete",
        "--readings",
        "--topic",
        topic,
        *["--field", field] * bool(field),
        "--since",
        iso(since),
        "--until",
        iso(until),
    ]


def values(broker: Broker, topic: str, field: str = "") -> list[float]:
    return points(broker, topic, f"field={field}&since={iso(START)}&until={iso(START + HOUR)}&step=1s", "last")


def answers(broker: Broker, topic: str) -> Any:
    """Returns what charts and Grafana show of the field kwh, at several zooms."""
    found: list[Any] = []
    for since, until, step in [
        (-DAY, 3 * DAY, "1d"),
        (0, 2 * DAY, "1h"),
        (19 * HOUR, 31 * HOUR, "7m"),
        (2 * DAY, 3 * DAY, "1h"),
    ]:
        times = f"since={iso(START + since)}&until={iso(START + until)}&step={step}"
        found += [
            {**one, "topic": ""} for one in series(broker, topic, f"field=kwh&with=average,increase&{times}")["series"]
        ]
    where = f"FROM mqtt_consumer WHERE topic = '{topic}' AND time >= {START}s AND time < {START + 3 * DAY}s"
    for text in [
        "kwh %s",
        "kwh %s LIMIT 2",
        "kwh %s ORDER BY time DESC LIMIT 30",
        "last(kwh) %s",
        f"last(kwh) %s AND time < {START + DAY}s",
        "count(kwh), max(kwh) %s GROUP BY time(5h)",
    ]:
        found.append(influx.rows(broker.http, "SELECT " + text % where))
    return json.loads(json.dumps(found), parse_float=lambda text: round(float(text), 6))


@pytest.mark.parametrize("args", [KEPT, []], ids=["statistics", "log"])
def test_a_corrected_series_equals_one_that_was_always_right(cluster: Cluster, args: list[str]) -> None:
    # Broken if any source or figure misses a correction, or mixes two meters that ran side by side.
    machine, dice = Machine(cluster.folder), random.Random(1)
    machine.set_clock(START - int(time.time()))
    [broker] = cluster.make(1, env=machine.env, args=[*args, "--retention", "0"])
    total = 0
    for i in range(90):
        machine.set_clock(START + i * 1300 + 60 - int(time.time()))
        total += dice.randrange(1, 9) * (i not in (30, 70))  # nothing counts between two devices
        shown = 9999 if i in (20, 80) else total
        messages = [("m/first", {"E": {"Total": shown if i < 30 else 5}})] * (i < 35)
        messages += [("m/second", {"kwh": shown if i < 70 else 7, "volt": 230})] * (i >= 30)
        messages += [("m/third", {"kwh": shown})] * (i >= 70) + [("truth", {"kwh": total})] * (shown == total)
        publish(broker, messages)
    machine.set_clock(0)
    before = answers(broker, "m/third")
    assert "(readings: 80)" in run(broker, "rename", "m/second", "m/third")
    assert "stay with the old name (5)" in run(broker, "rename", "m/first#E.Total", "m/second#kwh")
    for i in (20, 80):
        said = run(broker, *removal("m/third", "kwh", START + i * 1300, START + i * 1300 + 600))
        assert said.startswith("1 reading ") and "min 9999" in said
    assert answers(broker, "m/third") == answers(broker, "truth") != before
    broker.kill()
    broker.start()
    assert answers(broker, "m/third") == answers(broker, "truth")

    def counts(topics: str) -> dict[str, int]:
        return {
            one["topic"]: sum(p["count"] for p in one["points"])
            for one in series(broker, topics, "field=kwh&since=9d")["series"]
        }

    assert counts("m/#") == {"m/second": 20, "m/third": 88}, "no reading counts twice"
    assert counts("m/second") == {"m/second": 89}
    assert len(broker.read_all("m/third")) == 20
    run(broker, "rename", "--undo", "m/second")
    assert counts("m/#") == {"m/second": 89, "m/third": 19}
    assert run(broker, "rename", "--list").split("  ")[:-1] == ["m/first#E.Total -> m/second#kwh"]


def test_a_reading_of_years_ago_goes_after_a_question(cluster: Cluster) -> None:
    # Broken if a dry run removes anything, if a neighbour goes, or if the right value cannot be imported afterwards.
    [broker], start = cluster.make(1, args=KEPT), midnight(900)
    import_text(broker, f"time,t,h\n{start},20,1\n{start + 1},85,2\n{start + 2},22,3\n", "--topic", "attic")
    command = removal("attic", "t", start + 1, start + 2)
    assert "would be removed: min 85, max 85" in run(broker, *command, "--dry-run")
    assert '["h","t"]' in run(broker, *removal("attic", "typo", start, start + 2), "--dry-run")
    terminal = Terminal(*command, "--port", str(broker.port))
    assert "1 reading " in terminal.wait("[y/N]")
    terminal.type("y\n")
    assert terminal.end() == 0
    assert query(path_of(broker), "SELECT field, max, count FROM statistics ORDER BY 1") == [("h", 3, 3), ("t", 22, 2)]
    assert ",85" not in run(broker, "export", "--history", "--csv")
    assert broker.http("GET", "/deletions").json()["deletions"][0]["field"] == "t"
    import_text(broker, f"time,t\n{start + 1},21\n", "--topic", "attic")
    assert points(broker, "attic", "field=t&since=3y", "mean", "count") == [(21, 3)]


def test_a_text_goes_and_a_field_changes_its_name(cluster: Cluster) -> None:
    # Broken if a field without rows is overlooked, or if a renamed field takes the others along.
    [broker] = cluster.make(1, args=KEPT)
    publish(broker, [("t", {"a": 1, "n": 5, "mode": "oops"}, START), ("t", {"b": 2, "n": 6, "mode": "eco"}, START + 9)])
    run(broker, "rename", "t#a", "t#b")
    run(broker, *removal("t", "mode", START, START + 1))
    assert [values(broker, "t", field) for field in "abn"] == [[1], [1, 2], [5, 6]]
    publish(broker, [("plain", "0", START), ("last", "3", START + 20)])
    run(broker, "rename", "plain#", "t#c")
    run(broker, "rename", "t#b", "last#")
    assert [values(broker, "t", "c"), values(broker, "last")] == [[0], [1, 2, 3]]
    exported = run(broker, "export", "--history", "--csv")
    assert "eco" in exported and "oops" not in exported


@pytest.mark.parametrize("args", [KEPT, []], ids=["statistics", "log"])
def test_written_points_are_corrected_too(cluster: Cluster, args: list[str]) -> None:
    # Broken if InfluxQL does not find a series that has only a past, or goes by the times of the messages.
    [broker], topic = cluster.make(1, args=args), "$influx/home/autogen/air/room="
    lines = "".join(f"air,room={room} t={i} {START + i}\n" for i, room in enumerate("aaaba"))
    assert broker.http("POST", "/write?db=home&precision=s", lines.encode()).status == 204
    run(broker, "rename", topic + "a", topic + "b")
    run(broker, "rename", topic + "b", topic + "c")
    assert run(broker, *removal(topic + "c", "t", START + 1, START + 2)).startswith("1 reading ")
    assert [row[1] for row in influx.rows(broker.http, "SELECT t FROM home..air WHERE room = 'c'")] == [0, 2, 3]


@pytest.mark.ci
def test_a_point_can_be_written_again_right_after_its_removal(cluster: Cluster) -> None:
    # Broken if /write takes a row that waits for its repair for one whose readings are gone.
    [broker] = cluster.make(1, args=KEPT)
    times = [(START + hour * HOUR) * 1000 for hour in range(5)]
    influx.write(broker.http, (f"air t=99 {ms}000000\n" for ms in times))
    settle(broker)
    for ms in times:
        assert (
            broker.http("DELETE", f"/series/$influx/telegraf/autogen/air?field=t&since={ms}&until={ms + 1}").status
            == 200
        )
        influx.write(broker.http, [f"air t=20 {ms}000000\n"])
    assert influx.rows(broker.http, "SELECT t FROM air") == [[ms, 20] for ms in times]


def test_the_old_value_holds_until_the_new_sensor_reports(cluster: Cluster) -> None:
    # Broken if a set point from long before the range is not found under its old name.
    [broker] = cluster.make(1, args=KEPT)
    publish(broker, [("old", "10", START - 20 * DAY), ("old", "99", START - 15 * DAY), ("new", "20", START + HOUR)])
    run(broker, "rename", "old", "new", "--at", iso(START - 15 * DAY))
    assert points(
        broker, "new", f"with=average&since={iso(START)}&until={iso(START + 2 * HOUR)}&step=1h", "average"
    ) == [10, 20]


@pytest.mark.parametrize("args", [KEPT, []], ids=["statistics", "log"])
def test_texts_are_readings_too(cluster: Cluster, args: list[str]) -> None:
    # Broken if a preview conceals texts that will go, or if a rename mixes the texts of two sensors.
    [broker] = cluster.make(1, args=args)
    publish(broker, [("mixed", "7"), ("mixed", "unavailable"), ("mode", "eco")])
    for topic, start, end in [("mixed", "2 readings ", ": min 7, max 7, 1 text"), ("mode", "1 reading ", ": 1 text")]:
        said = run(broker, *removal(topic, "", START, time.time() + 1), "--dry-run")
        assert said.startswith(start) and said.splitlines()[0].endswith(end) and "check" not in said
    [first] = broker.http("GET", "/topics/mode?last=1").json()["messages"]
    assert f"before {first['time']}" in run(broker, "rename", "mixed", "mode")


def test_corrections_within_an_hour_that_has_only_sums(cluster: Cluster) -> None:
    # Broken if a rename drops the old meter's last half hour, or if a preview promises that nothing goes.
    [broker], start = cluster.make(1, args=ON), midnight(100)
    for topic, steps, level in [("old", range(18), 100), ("new", range(18, 36), -18)]:
        import_text(broker, "time,v\n" + "".join(f"{start + 300 * i},{level + i}\n" for i in steps), "--topic", topic)
    assert f"before {iso(start + 5400)} (readings: 18)" in run(broker, "rename", "old", "new")
    assert series(broker, "new", "field=v&since=1y&with=increase")["series"][0]["increase"] == 34
    for since, until, count in [(600, 601, "up to 12"), (0, 1, "up to 12"), (0, HOUR, "12")]:
        assert run(broker, *removal("new", "v", start + since, start + until), "--dry-run").startswith(count)


def test_a_silent_series_goes_back_to_the_value_before_a_removed_one(cluster: Cluster) -> None:
    # Broken if a wildcard over the log judges a series by its newest message alone.
    machine = Machine(cluster.folder)
    machine.set_clock(-2 * HOUR)
    [broker] = cluster.make(1, env=machine.env)
    publish(broker, [("set/hall", "20")])
    machine.set_clock(-HOUR)
    publish(broker, [("set/hall", "99")])
    machine.set_clock(0)
    for _ in range(6):  # the broker looks at all messages near the end of its log
        publish(broker, [("other", "1")] * 1000)
    run(broker, *removal("set/hall", "", time.time() - 1.5 * HOUR, time.time()))
    [found] = series(broker, "set/+", "with=average&since=10m")["series"]
    assert found["average"] == 20


def test_a_field_beyond_the_limit_keeps_its_past(cluster: Cluster) -> None:
    # Broken if a renamed field that only the log has is lost, or if another field loses its years to the log.
    [broker] = cluster.make(1, args=KEPT)
    import_text(broker, f"time,early\n{START},5\n", "--topic", "big")
    publish(broker, [("big", {f"f{k}_{i}": 1 for i in range(100)}) for k in range(3)] + [("big", {"late": 7})])
    assert ("big", "late") not in listed(broker)
    run(broker, "rename", "big", "new")
    assert points(broker, "new", "field=late", "last") == [7]
    run(broker, "rename", "big#late", "one#v")
    run(broker, "rename", "big#early", "two#v")
    assert points(broker, "one", "field=v", "last") == [7]
    assert values(broker, "two", "v&field=other") == [5]


def test_corrections_reach_a_broker_that_was_away(cluster: Cluster) -> None:
    # Broken if a returning broker keeps a removed reading or an undone rename.
    here, away = cluster.make(2, args=KEPT)
    publish(here, [("old", "1", START), ("old", "99", START + 1), ("other", "7", START + 2), ("new", "2", START + 9)])
    run(here, "rename", "other", "new")
    wait_for(lambda: values(away, "new") == [7, 2])
    away.kill()
    wait_for(lambda: "cannot be reached" in run(here, "delete", "--status"), 30)
    run(here, "rename", "--undo", "other")
    run(here, "rename", "old", "new")
    run(here, *removal("new", "", START + 1, START + 2))
    away.start()
    wait_for(lambda: values(away, "new") == values(here, "new") == [1, 2], 30)


def test_the_past_needs_the_right_to_both_topics(cluster: Cluster) -> None:
    # Broken if a rename shows a reader the numbers of a forbidden topic.
    [broker] = cluster.make(1, args=KEPT)
    publish(broker, [("private", "1", START), ("public", "2", START + 9)])
    run(broker, "rename", "private", "public")
    for name, topics, count in [("one", ["public"], 1), ("both", ["public", "private"], 2)]:
        made = hearsay("user", "add", name, "--data", broker.data, *(f"--subscribe={topic}" for topic in topics))
        login = {"Authorization": "Bearer " + made.stdout.strip()}
        [found] = broker.http("GET", "/series/public?since=9d&step=1d", headers=login).json()["series"]
        assert found["points"][0]["count"] == count


def test_bad_corrections_are_refused(cluster: Cluster) -> None:
    # Broken if a slip changes the history.
    [broker] = cluster.make(1, args=KEPT)
    publish(broker, [("a", "1", START)])
    run(broker, "rename", "a", "b")
    run(broker, "rename", "b", "c")
    for *names, words in [
        ("c", "a", "circle"),
        ("d", "d", "circle"),
        ("c#x", "a#x", "circle"),
        ("a", "d", "already"),
        ("d/#", "e/#", "wildcards"),
        ("d#x", "e", "two topics"),
        ("--undo", "c", "no rename"),
    ]:
        assert words in run(broker, "rename", *names, code=5)
    assert "ends before it begins" in run(broker, *removal("a", "", START + 1, START), code=2)
    assert "--readings" in run(broker, "delete", "--topic", "a", "--since", "1d", code=2)
    for target in [
        "a?since=1d&until=9d",
        "a?since=9d",
        "a?since=9d&until=x",
        "%23?since=9d&until=now",
        *(
            f"a?since=9d&until=now&{slip}"
            for slip in ("dryrun=1", "dry-run", "dry-run=yes", "field=&field=b", "field=%00")
        ),
    ]:
        assert broker.http("DELETE", "/series/" + target).status == 400, target
    assert broker.http("DELETE", "/topics/a?readings=1").status == 400
    assert values(broker, "c") == [1]


@pytest.mark.ci
def test_corrections_wait_for_the_upgrade_and_spare_other_bare_rows(cluster: Cluster) -> None:
    # Broken if 0.3.0 is left with another history, or if a field's removal costs its neighbour an hour.
    ports, start = free_ports(2), midnight(400)
    cluster.write_peers(ports)
    new, old = cluster.add(ports[0], args=KEPT), add_old(cluster, ports[1])
    new.start(ready=False)
    old.start()
    new.wait_ready()
    cluster.wait_linked()
    path = pathlib.Path(cluster.folder, "old.csv")
    path.write_text(f"time,t,h\n{start},20,1\n{start + 60},85,2\n{start + HOUR},22,3\n")
    subprocess.run(
        [old.binary, "import", "--port", str(old.port), "--history", "--topic", "a", path], check=True, timeout=60
    )
    wait_for(lambda: sum(points(new, "a", "field=t&since=2y", "count")) == 3, 30)
    commands = [["rename", "a", "b"], removal("b", "t", start + 60, start + 61)]
    for broker in (new, old):
        for command in commands:
            done = hearsay(*command, "--port", str(broker.port))
            assert done.returncode == 5 and "0.3.0" in done.stderr, done.stderr
    assert old.stop() == 0
    old.binary = BIN
    old.start()
    cluster.wait_linked()
    run(new, *commands[0])
    assert f"whole rows go, from {iso(start)} to {iso(start + HOUR)}" in run(new, *commands[1])
    for broker in (new, old):
        settle(broker)
        assert points(broker, "b", "field=t&field=h&since=2y&step=1d", "max", "count") == [(22, 1), (3, 3)]


@pytest.mark.ci
def test_a_selection_in_a_chart_is_removed(cluster: Cluster) -> None:
    # Broken if the dialog removes other readings than it has shown, or the chart keeps them.
    [broker] = cluster.make(1, args=KEPT)
    publish(
        broker,
        [
            ("attic", {"<b>t&": value}, time.time() - hours * HOUR)
            for hours, value in [(20, 20), (12, 85), (11.5, 21), (2, 22)]
        ],
    )
    field = urllib.parse.quote("<b>t&")
    assert broker.cli("rename", "attic", "loft").returncode == 0
    with Page(broker.url(f"/#charts?topic=attic&field={field}"), timezoneId="Asia/Kolkata") as page:
        page.wait(".legend", "max 85")
        page(
            """const {x, y, width} = await page.locator('.plot svg').boundingBox();
            await page.mouse.move(x + 0.4 * width, y + 50); await page.mouse.down();
            await page.mouse.move(x + 0.7 * width, y + 50); await page.mouse.up(); await page.mouse.move(0, 0)"""
        )
        page.wait(".legend", "2 readings")
        page.click("#chart-correct")
        page.wait("#correction-text", "2 readings (21 to 85) will be removed")
        page.wait("#correction-text", "The charts of loft#<b>t& begin with this history")
        for hours, words in [(30, "later than the start"), (11.75, "1 reading (85)")]:
            end = datetime.datetime.fromtimestamp(time.time() - hours * HOUR, zoneinfo.ZoneInfo("Asia/Kolkata"))
            page.fill("#correction-until", end.strftime("%Y-%m-%dT%H:%M"))
            page.wait("#correction-text", words)
        page.click("#correction-go")
        page.wait(".legend", "max 21")
        page.go("#topic/attic")
        page.wait("#plots .legend", "3 readings")
        page.click("#topic-correct")
        page.wait("#correction-text", "3 readings (20 to 22)")
        for button, words in [("highest", "1 reading (22)"), ("lowest", "1 reading (20)")]:
            page.click(f"#correction-{button}")
            page.wait("#correction-text", words)
        page.click("#correction .close")
        page.check()
    assert points(broker, "attic", f"field={field}", "max") == [20, 21, 22]


def test_local_times_follow_their_zone_or_get_a_warning(cluster: Cluster) -> None:
    # Broken if a zone is ignored, if a wrong one goes unnoticed, or if a backlog is taken for one.
    rules = [
        '[topic "tele/#"]',
        "time-field = Time",
        "time-zone = UTC",
        '[topic "tele/known"]',
        "time-field = Time",
        "time-zone = Asia/Kolkata",
    ]
    broker = bridges.start(cluster, "statistics = 10y", *rules)
    offsets = {"known": [5.5] * 6, "west": [-8] * 6, "east": [5.5] * 6, "backlog": [-1.3, -1.2] + [-1] * 6}
    publish(
        broker,
        [
            (f"tele/{name}", {"Time": iso(time.time() + hours * HOUR - 120 * (name == "known"))[:19], "w": 1})
            for name in offsets
            for hours in offsets[name]
        ],
    )
    assert sum(points(broker, "tele/known", "field=w&since=5m&until=110s", "count")) == 6
    wait_for(lambda: "tele/east" in broker.stderr())
    west, east = [line for line in broker.stderr().splitlines() if "time-zone" in line]
    assert "'tele/west' is always 8 h behind" in west and "5.5 h ahead" in east


def test_the_check_names_what_a_later_section_cancels(tmp_path: pathlib.Path) -> None:
    # Broken if a section that only names a zone silently lifts the limits of its topics.
    def check(*lines: str) -> str:
        earlier = ["statistics = 10y", '[topic "tele/#"]', "retention = 1d", "keep = 5", "statistics = no"]
        (tmp_path / "conf").write_text("\n".join([*earlier, *lines, ""]))
        return hearsay("broker", "--check-config", "--config", "conf", cwd=tmp_path).stderr

    assert "cancels 'retention = 1d' and 'keep = 5' and 'statistics = no'" in check(
        '[topic "+/plug"]', "time-zone = UTC"
    )
    assert "cancels" not in check('[topic "tele/plug"]', "keep = all", "statistics = yes")
    assert "cancels" not in check('[topic "other"]', "time-zone = UTC")
    assert "Europe/Berlin" in check("time-zone = Mars/Olympus")
