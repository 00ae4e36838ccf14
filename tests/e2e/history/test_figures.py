"""The figures of GET /series that respect time (docs/reference/HISTORY.md)."""

import pathlib
import time
from typing import Any

import pytest

from support import charts, house
from support.browser_page import Page, save_table
from support.charts import DAY, HOUR, ON, import_text, iso, midnight, points, publish, series, settle
from support.cluster import Cluster, free_ports, wait_for
from support.deferred import LONG_INTERVAL, defer, on_disk, use_up_commits
from support.mixed_cluster import add_old, import_year

START = midnight(3)


def hours(first: int, count: int) -> str:
    return f"since={iso(START + first * HOUR)}&until={iso(START + (first + count) * HOUR)}&step=1h"


def test_a_deletion_removes_the_ends_of_values_also_after_a_restart(cluster: Cluster) -> None:
    """Broken if a deleted "unavailable" goes on ending a value."""
    [broker] = cluster.make(1, args=ON)
    publish(broker, [(topic, body, START + i * HOUR) for topic in "abc" for i, body in enumerate(["7", "unavailable"])])
    for topic, left in ("b", 2), ("c", 1), ("a", 0):
        settle(broker)
        assert broker.cli("delete", "--yes", "--topic", topic).returncode == 0
        settle(broker)
        assert charts.query(charts.path_of(broker), "SELECT count(*) FROM statistics_ends") == [(left,)]
        broker.restart()


def test_every_form_has_the_figures(cluster: Cluster) -> None:
    """Broken if a form lacks a figure or a step, or if a request without `with` gets either."""
    [broker] = cluster.make(1, args=ON)
    readings = [("10", -20 * DAY), ("14", 1.25 * HOUR), ("unavailable", 2.5 * HOUR), ("15", 4 * HOUR)]
    publish(broker, [("m", body, START + offset) for body, offset in readings])
    query = hours(0, 5) + "&with=average,increase"
    expected = [(0, 10, 0), (1, 13, 4), (0, 14, 0), (0, None, 0), (1, 15, 1)]
    assert points(broker, "m", query, "count", "average", "increase") == expected
    [whole] = series(broker, "+", query + "&with=integral")["series"]
    assert [whole[key] for key in ("integral", "increase", "covered_ms", "leaps")] == [45, 5, 3500 * HOUR, 0]
    assert whole["average"] == pytest.approx(45 / 3.5) and "approximate" not in whole
    plain = {"time": iso(START + HOUR), "min": 14, "mean": 14, "max": 14, "last": 14, "count": 1}
    assert series(broker, "m", hours(0, 4))["series"] == [{"topic": "m", "points": [plain]}]

    def history(*args: str) -> list[str]:
        times = ["--since", iso(START), "--until", iso(START + 2 * HOUR), "--step", "1h"]
        return broker.cli("history", "--topic", "m", *times, *args).stdout.splitlines()

    assert history("--with", "average,increase", "--csv") == [
        "time,topic,min,mean,max,last,count,average,increase",
        f"{iso(START)},m,,,,,0,10,0",
        f"{iso(START + HOUR)},m,14,14,14,14,1,13,4",
    ]
    assert history("--columns", "increase") == ["time,m", f"{iso(START)},0", f"{iso(START + HOUR)},4"]
    assert history("--with", "average,increase,total", "--csv")[3:] == ["total,m,,,,,,11.5,4"]
    assert history("--columns", "increase", "--with", "total")[3:] == ["total,4"]
    for wrong in ("with=total&format=csv", "with=average,total&format=columns&value=max"):
        assert "total needs" in broker.http("GET", "/series/m?" + wrong).json()["detail"]
    total = history("--with", "average", "--with", "increase")[-1].split()
    assert [total[0], *total[-3:]] == ["total", "11.5", "4", "m"]
    assert broker.cli("history", "--topic", "m", "--with", "mean").returncode == 2
    for wrong in ("with=mean", "with=average,,increase", "with=average,increase&format=columns"):
        assert broker.http("GET", "/series/m?" + wrong).json()["code"] == "bad_parameter"
    for empty in ("since=0&until=0", "since=2200-01-01", "since=2200-01-01&until=2201-01-01"):
        assert series(broker, "m", empty + "&with=average,increase")["series"] == []

    publish(broker, [("new", str(kwh), START + i * HOUR) for i, kwh in enumerate((700, 701, 9000, 9001))])
    for form in (["--with", "increase"], ["--with", "increase", "--csv"], ["--columns", "increase"]):
        assert "leaves out 1 leap" in broker.cli("history", "--topic", "new", "--since", "9d", *form).stderr

    broker.kill()
    assert points(broker.start(), "m", query, "count", "average", "increase") == expected


@pytest.mark.parametrize("options", ["", "statistics = 1y\n", 'statistics = 1y\n[topic "#"]\nstatistics = no\n'])
def test_a_range_begins_with_the_reading_before_it(cluster: Cluster, tmp_path: pathlib.Path, options: str) -> None:
    """Broken if the log gives other figures than the statistics, or either misses a reading of weeks ago."""
    messages = {
        700: [("v/zero", '{"v":1500}'), ("v/negative", '{"v":1500}'), ("v/daily", '{"v":0}')],
        650: [("v/daily", '{"v":900}')],
        640: [("v/zero", '{"v":0}'), ("v/negative", '{"v":-1}'), ("v/daily", '{"v":0}')],
        600: [("t/set", '{"v":19}'), ("t/set", '{"v":21}'), ("t/meter", '{"v":1500}'), ("t/old", '{"v":1}')],
        550: [("u/quiet", '{"v":5}'), ("u/chatty", '{"v":6}'), ("u/other", '{"w":1}')],
        500: [("t/set", '{"battery":90}'), ("u/quiet", '{"battery":90}')],
        400: [("filler", "x")] * 5000,  # the search for silent topics reads the end of the log in full
        300: [("v/zero", '{"v":0}'), ("v/negative", '{"v":-1}'), ("v/daily", '{"v":0}')],
        3: [("t/meter", '{"v":1501}'), ("t/stale", '{"v":7}')],
        2: [("t/meter", '{"v":0}'), ("u/chatty", '{"battery":90}')],
        1: [
            ("t/meter", '{"v":1502}'),
            ("v/zero", '{"v":1530}'),
            ("v/negative", '{"v":1530}'),
            ("v/daily", '{"v":903}'),
        ],
    }
    config = tmp_path / "hearsay.conf"
    config.write_text(
        f'retention = 1y\n{options}[topic "t/stale"]\nstale-after = 30m\n[topic "t/old"]\nstale-after = 1d\n'
    )
    broker = house.start_in_the_past(cluster, tmp_path, list(messages), messages.get, "--config", str(config))
    broker.stop()  # which saves the table of each topic's newest message
    broker.start()

    def read(topics: str, figures: str) -> dict[str, Any]:
        return {one["topic"]: one for one in series(broker, topics, f"field=v&since=4h&with={figures}")["series"]}

    found = read("t/+", "average,increase")
    assert list(found) == ["t/meter", "t/set", "t/stale"]
    assert found["t/meter"]["average"] == pytest.approx(4503 / 4, rel=0.01)
    assert found["t/meter"]["increase"] == read("t/meter", "increase")["t/meter"]["increase"] == 2
    assert found["t/set"]["average"] == read("t/set", "average")["t/set"]["average"] == 21
    assert found["t/stale"]["covered_ms"] == 500 * HOUR
    assert {topic: one["average"] for topic, one in read("u/+", "average").items()} == {"u/chatty": 6, "u/quiet": 5}
    increases = {"v/daily": 903, "v/negative": 30, "v/zero": 30}
    assert {topic: one["increase"] for topic, one in read("v/+", "increase").items()} == increases
    assert {topic: read(topic, "increase")[topic]["increase"] for topic in increases} == increases


@pytest.mark.both_engines
def test_the_newest_value_holds_until_now(cluster: Cluster) -> None:
    """Broken if an engine has no figures, or if a value holds into the future."""
    [broker] = cluster.make(1)
    for body in ("100", "101", "0", "102"):
        broker.publish("m", body)
    assert series(broker, "m", "with=increase")["series"][0]["increase"] == 2
    since = time.time() + 0.01
    query = f"with=average&since={iso(since)}&until={iso(since + DAY)}"
    for topics in ("m", "+"):
        [one] = wait_for(lambda: series(broker, topics, query)["series"], 10, "the held value")
        assert one["average"] == 102 and one["covered_ms"] <= (time.time() - since + 1) * 1000


@pytest.mark.parametrize("args", [[], ON])
def test_early_figures_have_the_deferred_messages(cluster: Cluster, args: list[str]) -> None:
    """Broken if a live chart lags behind, causes a sync, or takes the same message for news again."""
    [broker] = cluster.make(1, args=[*LONG_INTERVAL, *args])
    cluster.wait_coordinator(broker)
    use_up_commits(broker)
    broker.publish("t", "1")
    defer(broker, "3")
    answer = series(broker, "t", "early=1&with=increase")
    assert answer["series"][0]["increase"] == 2 and sum(p["count"] for p in answer["series"][0]["points"]) == 2
    assert broker.http("GET", f"/topics/t?early=1&wait=0&cursor={answer['cursor']}").status == 204
    assert sum(points(broker, "t", "early=1", "count")) == 1 and on_disk(broker) == ["1"]


def test_empty_steps_count_towards_the_limits(cluster: Cluster) -> None:
    """Broken if a few old readings can make an answer of any size, or if dead topics displace living ones."""
    [broker] = cluster.make(1, args=ON)
    publish(broker, [(f"t/{i // 20}/{i}", "1", START + i) for i in range(101)])
    broker.publish("t/living", "2")
    answer = broker.http("GET", "/series/t/%23?with=average&step=1d")
    assert {one["topic"] for one in answer.json()["series"]} == {
        "t/living",
        *(f"t/{i // 20}/{i}" for i in range(2, 101)),
    }
    assert (answer.json()["omitted"], answer.headers["Hearsay-Omitted"]) == (2, "2")
    for form in ("--with", "--columns"):
        assert "2 series" in broker.cli("history", "--topic", "t/#", form, "average", "--step", "1d").stderr
    assert broker.http("GET", "/series/t/%23?with=average&since=5d").json()["code"] == "bad_filter"
    assert "try step=" in broker.http("GET", "/series/t/0/+?with=average&step=10s").json()["detail"]


@pytest.mark.ci
def test_rows_of_an_earlier_release_are_approximate(cluster: Cluster) -> None:
    """Broken if old years have no figures or claim to be exact, or if an old broker silently ignores --with."""
    old = add_old(cluster, free_ports(1)[0]).start()
    import_year(old, "year")
    assert "older release" in old.cli("history", "--topic", "year", "--with", "average").stderr
    assert "no --counter" in old.cli("history", "--topic", "year", "--counter", "net").stderr
    old.stop()
    broker = cluster.add(old.port, args=ON).start()
    settle(broker)
    answer = broker.http("GET", f"/series/year?with=average&since={iso(midnight(101))}&until={iso(midnight(99))}")
    [one] = answer.json()["series"]
    assert (one["average"], one["approximate"], answer.headers["Hearsay-Approximate"]) == (100.5, True, "true")


@pytest.mark.long
def test_the_page_draws_the_figures(cluster: Cluster) -> None:
    """Broken if bars ignore their period, a power has no energy, or an unchanged value is not drawn."""
    [broker] = cluster.make(1, args=ON)
    days = [midnight(ago) for ago in range(800, 0, -1)]
    rows = [
        f"{iso(day + hour * HOUR)},{3 * i},{500 * on},{on}\n"
        for i, day in enumerate(days)
        for hour, on in ((0, 1), (6, 0))
    ]
    import_text(broker, "time,energy,power,output\n" + "".join(rows), "--topic", "heater")
    publish(broker, [("setpoint", "21.5", midnight(20))])
    times = f"&since={iso(midnight(400))}&until={iso(midnight(0))}"
    with Page(broker.url("/#charts?topic=heater&field=energy" + times), timezoneId="UTC") as page:
        for period, letters in (("month", 7), ("year", 4), ("day", 10)):
            page(f"await page.selectOption('#chart-sources select + select', '{period}')")
            page.wait(".plot", f"increase per {period}")
            page.wait(".legend li:has(b:text-is('1,200'))", "in total")
            assert len(save_table(page)) - 1 == len({iso(day)[:letters] for day in days[400:]})
        page.go("#charts?topic=heater&field=power&topic=heater&field=output" + times)
        page.wait(".legend", "average 125 · max 500 · 1,200 kWh in total")
        page.wait(".legend", "on for 25 % of the time")
        page.go("#charts?topic=heater&field=power&as=energy&per=hour&since=yesterday")
        page.wait(".plot", "energy per hour, kWh")
        assert [row[1] for row in save_table(page)[1:]] == ["0.5"] * 6 + ["0"] * 18
        house.save_board(
            broker, "b", [{"series": [{"topic": "heater", "field": "energy", "per": "year"}], "since": "1y"}]
        )
        page.go("#boards/b")
        page.wait(".tile", "increase per year")
        page.go("#charts?topic=setpoint&since=1h")
        page.wait(".legend", "average 21.5")
        # A redraw replaces the curve, and a detached curve has no width.
        measure = "return page.locator('.plot .curve').evaluate(e => e.getBBox().width)"
        wait_for(lambda: page(measure) > 300, what="a line across the whole chart")
        page.check()
