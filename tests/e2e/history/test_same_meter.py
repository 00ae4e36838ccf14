"""The advance of a meter across a rename (docs/operation/CORRECT.md); counter_test.c has the rules."""

import os
from typing import Any

import pytest

from support import influx
from support.charts import DAY, HOUR, ON, import_text, iso, midnight, publish, series, settle
from support.cluster import BIN, Broker, Cluster, hearsay, wait_for
from support.mixed_cluster import BRIEF, RELEASE_0_4
from support.readings import stored
from support.releases import build

START, STEP = midnight(25), DAY // 2
RELEASE_0_5 = "cae38b3d"


def publish_meter(broker: Broker, topic: str, steps: range, unit: float = 1) -> None:
    """The meter counts 10 in each step."""
    publish(broker, [(topic, {"kwh": (1000 + 10 * step) / unit}, START + step * STEP) for step in steps])


def read(broker: Broker, topic: str = "gas", first: int = 0, end: int = 45) -> Any:
    times = f"since={iso(START + first * STEP)}&until={iso(START + end * STEP)}"
    [one] = series(broker, topic, f"{times}&step=12h&with=increase&field=kwh")["series"]
    return one


def total(broker: Broker, *where: Any) -> tuple[float, float | None]:
    one = read(broker, *where)
    assert one.get("doubtful", False) == ("left_out_increase" in one), one
    return one["increase"], one.get("left_out_increase")


def rename(broker: Broker, *words: str) -> Any:
    done = broker.cli("rename", *words)
    assert done.returncode == 0, done
    return done


def start_with_a_gap(broker: Broker) -> None:
    publish_meter(broker, "cellar", range(10))
    publish_meter(broker, "gas", range(30, 40))


@pytest.mark.parametrize("source", ["readings", pytest.param("rows", marks=pytest.mark.ci)])
def test_an_advance_is_doubtful_until_it_is_declared(cluster: Cluster, source: str) -> None:
    """Broken if a total silently lacks an advance, if other ranges are marked, or if the remedy does not work."""
    [broker] = cluster.make(1, args=[*ON, *(BRIEF if source == "rows" else ["--readings", "10y"])])
    start_with_a_gap(broker)
    if source == "rows":
        settle(broker)
        wait_for(lambda: stored(broker, "gas") == 0, 20, "retention")
    said = rename(broker, "cellar", "gas").stderr
    assert "gas#kwh leaves out an advance of 210" in said and "--same-meter" in said
    assert total(broker) == (180, 210) and total(broker, "gas", 30, 31) == (0, 210)
    assert total(broker, "gas", 0, 30) == (90, None) and total(broker, "gas", 31, 45) == (90, None)
    assert total(broker, "cellar") == (90, None) and "--same-meter" in read(broker)["remedy"]
    assert (
        broker.http("GET", "/series/gas?since=90d&field=kwh&with=increase").headers["Hearsay-Doubtful"] == "same-meter"
    )
    [result] = influx.ask(broker.http, "SELECT increase(kwh) FROM gas WHERE time > now() - 90d")
    assert "advance of 210" in result["messages"][0]["text"]
    words = ["history", "--topic", "gas", "--field", "kwh", "--since", "90d", "--step", "1d", "--with", "increase"]
    assert "advance of 210" in broker.cli(*words).stderr

    [before] = broker.http("GET", "/renames").json()["renames"]
    assert "the same meter" in rename(broker, "cellar", "gas", "--same-meter").stdout
    assert broker.cli("rename", "cellar", "gas").returncode == 5
    broker.restart()
    assert broker.http("GET", "/renames").json()["renames"] == [{**before, "same_meter": True}]
    assert "the same meter" in rename(broker, "--list").stdout
    assert total(broker) == (390, None) and "doubtful" not in broker.cli(*words).stderr
    rename(broker, "cellar", "gas", "--same-meter=no")
    assert total(broker) == (180, 210)
    rename(broker, "cellar", "gas", "--same-meter")
    rename(broker, "--undo", "cellar")
    rename(broker, "cellar", "gas")
    assert total(broker) == (180, 210)


@pytest.mark.ci
def test_the_log_alone_shows_the_advance(cluster: Cluster) -> None:
    """Broken if a broker without statistics misses an advance whose start lies long before the range."""
    [broker] = cluster.make(1)
    steps = [*range(10), *range(30, 40)]
    influx.write(broker.http, [f"{'ab'[i >= 30]} kwh={1000 + 10 * i} {START + i * STEP}000000000\n" for i in steps])
    old, new = (f"$influx/telegraf/autogen/{name}" for name in "ab")
    assert "advance of 210" in rename(broker, old, new).stderr
    assert [total(broker, new, *part) for part in ((0, 45), (30, 31), (31, 45))] == [(180, 210), (0, 210), (90, None)]
    rename(broker, old, new, "--same-meter")
    assert total(broker, new) == (390, None)


@pytest.mark.ci
def test_each_rename_of_a_chain_has_its_own_declaration(cluster: Cluster) -> None:
    """Broken if a declaration changes a factor or another rename, or if the command names another rename's advance."""
    [broker] = cluster.make(1, args=[*ON, "--readings", "10y"])
    publish_meter(broker, "a", range(10), 1000)
    publish_meter(broker, "b", range(12, 20))
    publish_meter(broker, "gas", range(25, 30))
    assert "advance of 30 " in rename(broker, "a#kwh", "b#kwh", "--factor", "1000").stderr
    assert "advance of 60 " in rename(broker, "b", "gas", "--at", "now").stderr
    assert total(broker) == (200, 90)
    assert "another time or factor" in broker.cli("rename", "a#kwh", "b#kwh", "--factor", "2", "--same-meter").stderr
    assert "already renamed" in broker.cli("rename", "b", "other", "--same-meter").stderr
    rename(broker, "a#kwh", "b#kwh", "--same-meter")
    assert total(broker) == (230, 60)
    rename(broker, "--undo", "b")
    assert rename(broker, "b", "gas", "--same-meter").stderr == ""
    assert total(broker) == (290, None)

    publish_meter(broker, "own", range(10), 1000)
    publish_meter(broker, "own", range(10, 20))
    assert "advance of 10 " in rename(broker, "own", "own", "--factor", "1000", "--at", iso(START + 10 * STEP)).stderr
    rename(broker, "own", "own", "--same-meter")
    assert total(broker, "own") == (190, None)


@pytest.mark.ci
def test_a_new_meter_or_a_thermometer_gets_no_remark(cluster: Cluster) -> None:
    """Broken if the command speaks of an advance where no meter has one."""
    [broker] = cluster.make(1, args=[*ON, "--readings", "10y"])
    publish_meter(broker, "cellar", range(10))
    publish(broker, [("gas", {"kwh": 2 + 10 * step}, START + (12 + step) * STEP) for step in range(5)])
    degrees = [20, 21, 22, 21, 20, 19, 20, 21, 22, 21, 20, 19]
    publish(broker, [("ab"[i // 6], value, START + i * 600) for i, value in enumerate(degrees)])
    assert rename(broker, "cellar", "gas").stderr == "" and total(broker) == (130, None)
    assert rename(broker, "a", "b").stderr == ""


def publish_hours(broker: Broker, topic: str, values: list[float], first: int) -> None:
    times = [first + i * HOUR for i in range(len(values))]
    publish(broker, [(topic, {"t": time * 1000, "kwh": value}, time) for time, value in zip(times, values)])


@pytest.mark.ci
def test_a_fall_a_gauge_or_a_clock_is_no_advance(cluster: Cluster) -> None:
    """Broken if the command reports a replaced net meter, a thermometer that zigzags, or a time field."""
    [broker] = cluster.make(1, args=[*ON, "--readings", "10y"], start=False)
    config = os.path.join(cluster.folder, "topics.conf")
    with open(config, "w") as file:
        file.write('[topic "net/#"]\ntime-field = t\ncounter = net\n[topic "#"]\ntime-field = t\n')
    broker.args += ["--config", config]
    broker.start()
    cases = {"net": ([700, 701, 702], [0.5, 1, 2]), "air": ([21, 20.5, 21.2, 20.8], [21.5, 21, 21.3])}
    for name, (old, new) in cases.items():
        publish_hours(broker, f"{name}/old", old, START)
        publish_hours(broker, f"{name}/new", new, START + 6 * HOUR)
        assert rename(broker, f"{name}/old", f"{name}/new").stderr == ""
    assert total(broker, "net/new") == (3.5, None)


@pytest.mark.ci
@pytest.mark.parametrize("source", ["readings", "rows"])
def test_an_advance_of_any_size_follows_any_past(cluster: Cluster, source: str) -> None:
    """Broken if the size, a long gap, few readings, a rest or noise hides an advance from a total or a command."""
    [broker] = cluster.make(1, args=[*ON, *(BRIEF if source == "rows" else ["--readings", "10y"])])
    pasts: list[list[float]] = [[102], [100, 101, 102], [100, *[102] * 300], [102, 101.99, 101.98] * 4 + [102]]
    cases = [(past, gap, first) for past in pasts for gap in (4 * HOUR, 200 * DAY) for first in (110, 5000)]
    for i, (past, gap, first) in enumerate(cases):
        lines = [f"{iso(START - gap - (len(past) - k) * HOUR)},{value}\n" for k, value in enumerate(past)]
        import_text(broker, "time,kwh\n" + "".join(lines), "--topic", f"old{i}")
        publish_hours(broker, f"new{i}", [first, first + 1, first + 2], START)
    if source == "rows":
        settle(broker)
        wait_for(lambda: stored(broker, f"new{len(cases) - 1}") == 0, 20, "retention")
    for i, (_, _, first) in enumerate(cases):
        advance = f"advance of {first - 102} "
        assert f"new{i}#kwh leaves out an {advance}" in rename(broker, f"old{i}", f"new{i}").stderr, cases[i]
        assert total(broker, f"new{i}") == (2, first - 102), cases[i]
        words = ["history", "--topic", f"new{i}", "--field", "kwh", "--since", "30d", "--with", "increase"]
        assert advance in broker.cli(*words).stderr and advance in broker.cli(*words, "--csv").stderr


@pytest.mark.ci
@pytest.mark.parametrize("release", [RELEASE_0_4, RELEASE_0_5])
def test_a_declaration_outlasts_an_earlier_release(cluster: Cluster, release: str) -> None:
    """Broken if an earlier release loses the rename or the declaration, or if a declaration outlasts an undo there."""
    [broker] = cluster.make(1, args=[*ON, "--readings", "10y"], start=False)

    def run(program: str) -> None:
        assert broker.stop() == 0
        broker.program = program
        broker.start()

    broker.program = build(release)
    broker.start()
    start_with_a_gap(broker)
    assert broker.http("POST", "/renames?from=cellar&to=gas").status == 200
    earlier = read(broker)["increase"]
    refused = broker.cli("rename", "cellar", "gas", "--same-meter")
    assert refused.returncode == 5 and "upgrade all brokers to 0.6.0" in refused.stderr
    run(BIN)
    assert total(broker) == (180, 210)
    rename(broker, "cellar", "gas", "--same-meter")
    run(build(release))
    assert read(broker)["increase"] == earlier and len(broker.http("GET", "/renames").json()["renames"]) == 1
    run(BIN)
    assert total(broker) == (390, None)

    backup = os.path.join(cluster.folder, "backup.db")
    assert hearsay("backup", "--data", broker.data, backup).returncode == 0
    run(build(release))
    assert broker.http("DELETE", "/renames?from=cellar").status == 200
    assert broker.http("POST", "/renames?from=cellar&to=gas").status == 200
    run(BIN)
    assert total(broker) == (180, 210)
    assert broker.stop() == 0
    restored = hearsay("restore", "--data", broker.data, "--force", backup)
    assert restored.returncode == 0, restored
    assert total(broker.start()) == (390, None)


@pytest.mark.ci
def test_a_declaration_waits_for_every_member_and_reaches_it(cluster: Cluster) -> None:
    """Broken if a member would ignore a declaration, or misses one that was made while it was away."""
    new, old = cluster.make(2, args=[*ON, "--readings", "10y"], start=False)
    old.program = build(RELEASE_0_5)
    new.start(), old.start()
    cluster.wait_linked()
    start_with_a_gap(new)
    assert new.http("POST", "/renames?from=cellar&to=gas&same-meter=1").json()["code"] == "older_broker"
    assert new.http("GET", "/renames").json()["renames"] == []
    rename(new, "cellar", "gas")
    old.stop()
    assert "0.6.0" in new.cli("rename", "cellar", "gas", "--same-meter").stderr
    old.program = BIN
    old.start()
    cluster.wait_linked()
    old.stop()
    rename(new, "cellar", "gas", "--same-meter")
    old.start()
    wait_for(lambda: total(old) == (390, None), 20, "the declaration")
