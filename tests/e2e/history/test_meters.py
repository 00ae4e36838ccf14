"""Declared kinds of counters and doubtful figures (docs/reference/HISTORY.md); counter_test.c has the rules."""

import pathlib
from typing import Any

import pytest

from support import influx
from support.charts import DAY, HOUR, ON, iso, midnight, publish, series
from support.cluster import Broker, Cluster
from support.mixed_cluster import RELEASE_0_4
from support.releases import build

START = midnight(5)
DAYS = f"since={iso(START)}&until={iso(START + 3 * DAY)}&step=1d"
TIMES = f"time >= {START}s AND time < {START + 3 * DAY}s"
GUIDE = pathlib.Path(__file__).parents[3] / "docs/guides/GRAFANA.md"


def read(broker: Broker, topic: str, query: str = "") -> Any:
    [one] = series(broker, topic, f"{DAYS}&with=increase&{query}")["series"]
    return one


@pytest.mark.both_engines
def test_a_declaration_settles_the_doubt(cluster: Cluster, tmp_path: pathlib.Path) -> None:
    """Broken if a guess goes unmarked, or if the request or the topic's section does not decide the kind."""
    config = tmp_path / "meters.conf"
    config.write_text('[topic "declared"]\ncounter = E.Today:restarting, E.Grid:net\n')
    [broker] = cluster.make(1, args=["--config", str(config)])
    for kwh in (700, 701, 699, 697, 695):
        for topic in ("plain", "declared"):
            broker.publish(topic, f'{{"E":{{"Grid":{kwh}}}}}')

    def ask(topic: str, query: str = "") -> Any:
        return broker.http("GET", f"/series/{topic}?field=E.Grid&with=increase&{query}")

    [one] = ask("plain").json()["series"]
    assert [one[key] for key in ("increase", "doubtful", "likely_counter", "likely_increase")] == [1, True, "net", -5]
    assert "counter=net" in one["remedy"] and ask("plain", "format=csv").headers["Hearsay-Doubtful"] == "counter=net"
    for answer in (ask("plain", "counter=net"), ask("declared"), ask("declared", "counter=other:lifetime")):
        [one] = answer.json()["series"]
        assert (one["increase"], one["counter"]) == (-5, "net")
        assert "doubtful" not in one and "Hearsay-Doubtful" not in answer.headers
    assert ask("declared", "counter=lifetime").json()["series"][0]["increase"] == 1
    assert "lifetime, restarting or net" in ask("plain", "counter=daily").json()["detail"]
    [result] = influx.ask(broker.http, "SELECT increase(E_Grid), increase(E_Grid, 'net') FROM declared, plain")
    assert [one["values"] for one in result["series"]] == [[[0, -5, -5]], [[0, 1, -5]]]
    assert "plain is doubtful" in result["messages"][0]["text"]


@pytest.mark.ci
def test_a_dead_logger_makes_its_energy_doubtful(cluster: Cluster, tmp_path: pathlib.Path) -> None:
    """Broken if energy grows silently after the last reading, or if the remedy does not end the doubt."""
    config = tmp_path / "meters.conf"
    config.write_text('statistics = 1y\n[topic "limited"]\nstale-after = 1d\n')
    [broker] = cluster.make(1, args=["--config", str(config)])
    publish(broker, [(topic, "400", START + i * 300) for topic in ("held", "limited") for i in range(13)])
    one = read(broker, "held", "with=integral")
    assert (one["doubtful"], one["held_ms"]) == (True, 71000 * HOUR) and "stale-after" in one["remedy"]
    assert "doubtful" not in read(broker, "held") and "doubtful" not in read(broker, "limited", "with=integral")
    [result] = influx.ask(broker.http, f"SELECT average(value) FROM held WHERE {TIMES}")
    assert "stale-after" in result["messages"][0]["text"]


def select(broker: Broker, statement: str) -> list[Any]:
    return [row[1:] for row in influx.rows(broker.http, statement.replace("$timeFilter", TIMES))]


@pytest.mark.ci
def test_the_queries_of_the_guide(cluster: Cluster) -> None:
    """Broken if a single 0 spoils a day's energy in Grafana, or if the first day has no bar."""
    [broker] = cluster.make(1, args=ON)
    body = '{"ENERGY":{"Total":%d,"Power":400}}'
    publish(
        broker, [("tele/meter/SENSOR", body % (0 if i == 47 else 12000 + i), START + i * HOUR) for i in range(-1, 72)]
    )
    energy, power = [line for line in GUIDE.read_text().splitlines() if 'FROM "tele/meter/SENSOR"' in line]
    assert select(broker, energy.replace("Europe/Berlin", "UTC")) == [[24], [23], [25]]
    assert select(broker, power) == [[400]] * 72


@pytest.mark.ci
@pytest.mark.parametrize("args", [[], ON])
def test_the_functions_work_like_other_aggregates(cluster: Cluster, args: list[str]) -> None:
    """Broken if the meters of a group are mixed, or if the functions fail beside the rest of InfluxQL."""
    [broker] = cluster.make(1, args=args)
    points = [("a", -20, 100), ("a", 0.75, 104), ("a", 1.5, 106), ("b", 0, 9000), ("b", 2, 9001)]
    influx.write(broker.http, [f"m,room={room} v={v}i {int(START + day * DAY)}000000000\n" for room, day, v in points])
    daily = "FROM m WHERE $timeFilter GROUP BY time(1d)"
    for statement, expected in {
        f"SELECT increase(v) * 2, count(v) {daily}": [[8, 2], [4, 1], [2, 1]],
        f"SELECT average(v) {daily}, room": [[101], [105], [106], [9000], [9000], [9001]],
        f"SELECT cumulative_sum(increase(*, 'net')) {daily} ORDER BY time DESC": [[1], [3], [7]],
        f"SELECT difference(increase(v)) {daily}": [[4], [-2], [-1]],
        f"SELECT max(x) FROM (SELECT increase(v) AS x {daily})": [[4]],
        "SELECT increase(v), median(v) FROM m WHERE room = 'a'": [[6, 104]],
        "SELECT increase(v), average(w) FROM m WHERE time > now() + 30d": [],
    }.items():
        assert select(broker, statement) == expected, statement
    for statement, words in {
        "SELECT increase(v, 'daily') FROM m": "'restarting'",
        "SELECT increase(v, net) FROM m": "single quotes",
        "SELECT average(v, 'net') FROM m": "number of arguments",
        "SELECT increase(v) FROM m WHERE v > 0": "all readings",
        "SELECT average(v) FROM (SELECT v FROM m)": "all readings",
        "SELECT average(v) FROM m GROUP BY time(1s)": "max-select-buckets",
    }.items():
        assert words in influx.ask(broker.http, statement)[0]["error"], statement


@pytest.mark.ci
@pytest.mark.parametrize("args", [[], ON])
def test_a_rename_is_a_boundary_with_a_factor(cluster: Cluster, args: list[str]) -> None:
    """Broken if the step between two meters counts, or if a reader of old readings misses a factor of their chain."""
    [broker] = cluster.make(1, args=args)
    days = [("a", 50, 52), ("b", 85, 86), ("c", 90000, 90500)]
    influx.write(
        broker.http,
        [
            f"{name} v={v}i {START + i * DAY + k * 1200}000000000\n"
            for i, (name, *values) in enumerate(days)
            for k, v in enumerate(values)
        ],
    )
    a, b, c = (f"$influx/telegraf/autogen/{name}" for name in "abc")
    assert broker.cli("rename", a, b).returncode == 0
    assert "multiplied by 1000" in broker.cli("rename", b + "#v", c + "#v", "--factor", "1000").stdout
    broker.stop()
    broker.start()
    assert read(broker, b, "field=v")["increase"] == 3
    for query in ("", "&counter=lifetime", "&counter=restarting", "&counter=net"):
        found = read(broker, c, "field=v" + query)["points"]
        assert [(p["increase"], p["mean"]) for p in found] == [(2000, 51000), (1000, 85500), (500, 90250)]
    assert select(broker, "SELECT v FROM c LIMIT 1") == [[50000]]
    assert select(broker, "SELECT average(v), max(v) FROM c GROUP BY time(10m) LIMIT 1") == [[50000, 50000]]

    assert "time of the change" in broker.cli("rename", c, c, "--factor", "0.001").stderr
    assert broker.cli("rename", c, c, "--factor", "0.001", "--at", iso(START + 2 * DAY + 600)).returncode == 0
    assert select(broker, "SELECT v FROM c") == [[50], [52], [85], [86], [90], [90500]]
    assert read(broker, c, "field=v&counter=net")["increase"] == 3
    for factor in ("0", "-1", "nan", "on", "1e99", "", "1,5"):
        assert broker.http("POST", f"/renames?from=x&to=y&factor={factor}").status == 400


@pytest.mark.ci
def test_a_row_with_two_units_is_left_out(cluster: Cluster, tmp_path: pathlib.Path) -> None:
    """Broken if a factor also multiplies the readings after the change, because only their row is left."""
    [broker] = cluster.make(1, args=["--statistics", "10y"])
    start, table = midnight(100), tmp_path / "meter.csv"
    values = (1, 2, 3, 4000, 5000, 6000)
    table.write_text("time,value\n" + "".join(f"{iso(start + i * 1800)},{v}\n" for i, v in enumerate(values)))
    assert broker.cli("import", "--history", "--topic", "m", str(table)).returncode == 0
    assert broker.cli("rename", "m", "m", "--factor", "1000", "--at", iso(start + 5400)).returncode == 0
    [one] = series(broker, "m", f"since={iso(start)}&until={iso(start + DAY)}&step=1d&with=increase")["series"]
    assert (one["points"][0]["max"], one["increase"], one["approximate"]) == (6000, 2000, True)


@pytest.mark.ci
def test_a_factor_waits_for_the_upgrade_of_every_member(cluster: Cluster) -> None:
    """Broken if a member that would ignore the rename gets one with a factor, also while it is away."""
    new, old = cluster.make(2, start=False)
    old.program = build(RELEASE_0_4)
    new.start(), old.start()
    cluster.wait_linked()
    assert new.http("POST", "/renames?from=a&to=b").status == 200
    assert old.cli("rename", "c", "d", "--factor", "2").returncode != 0
    old.stop()
    assert new.http("POST", "/renames?from=c&to=d&factor=2").json()["code"] == "older_broker"
