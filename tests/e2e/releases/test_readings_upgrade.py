"""The statistics of version 0.3.0, which has only rows, in an upgrade and in a mixed cluster."""

import os
import shutil
from typing import Any

import pytest

from support.charts import DAY, HOUR, ON, listed, path_of, publish, query, rows, series, settle, status
from support.cluster import BIN, Broker, Cluster, free_ports, hearsay, wait_for
from support.disk import MiB, SmallDisk, runs_as_root
from support.mixed_cluster import BRIEF, Versioned, add_old, import_year
from support.readings import START, VALUES, publish_values, stored, values

pytestmark = pytest.mark.ci

NEW = [*ON, "--readings", "10y"]
RANGES = [(-400 * DAY, DAY, "1d"), (-40 * DAY, DAY, "1h"), (0, DAY, "5m"), (0, HOUR, "7m"), (0, 300, "1s")]


def charts(broker: Broker) -> list[Any]:
    return [
        series(broker, topic, f"since={(START + since) * 1000}&until={(START + until) * 1000}&step={step}")["series"]
        for topic in ("year", "gone", "half", "t", "bulk")
        for since, until, step in RANGES
    ]


def make_old_data(cluster: Cluster, bulk_count: int = 0) -> tuple[Versioned, list[Any]]:
    """The log has all readings of t and bulk, every second one of half, and none of year and gone."""
    broker = add_old(cluster, free_ports(1)[0])
    broker.args = [*ON, *BRIEF]
    broker.start()
    import_year(broker, "year")
    publish_values(broker, "half")
    publish_values(broker, "gone")
    wait_for(lambda: stored(broker, "gone") == 0, 20, "retention")
    broker.args = ON
    broker.restart()
    for first in range(0, bulk_count, 2000):
        publish(broker, [("bulk", list(range(i, i + 10)), START + i) for i in range(first, first + 2000)])
    publish_values(broker, "half")
    publish_values(broker)
    settle(broker)
    expected = charts(broker)
    assert broker.stop() == 0
    broker.binary, broker.args = BIN, NEW
    return broker, expected


def assert_no_chart_is_poorer(broker: Broker, expected: list[Any]) -> None:
    """A chart may have become finer, but then it counts at least as many readings."""
    for index, (found, old) in enumerate(zip(charts(broker), expected, strict=True)):
        counts = [[p["count"] for s in chart for p in s["points"]] for chart in (found, old)]
        assert found == old or (len(counts[0]) > len(counts[1]) and sum(counts[0]) >= sum(counts[1])), (index, counts)


def assert_is_converted(broker: Broker, expected: list[Any]) -> None:
    broker.args = [*broker.args, *BRIEF]
    broker.restart()
    wait_for(lambda: stored(broker) == 0, 60, "retention")
    settle(broker)
    assert_no_chart_is_poorer(broker, expected)
    assert values(broker) == VALUES and status(broker)["missed"] == 0
    assert hearsay("verify", "--data", broker.data).returncode == 0


def test_the_conversion_survives_kills_and_holds_the_log(cluster: Cluster) -> None:
    # Broken if a reading counts twice, or if retention takes a message before it is in a block.
    broker, expected = make_old_data(cluster, 60000)
    broker.args = [*NEW, *BRIEF]
    unfinished = []
    for commits in False, True, False, True:
        broker.start()
        if commits:
            listed(broker)
        broker.kill()
        unfinished += query(path_of(broker), "SELECT 1 FROM statistics_state WHERE name = 'is_rereading' AND value")
    assert unfinished, "a kill has hit the conversion"
    assert_no_chart_is_poorer(broker.start(), expected)
    assert_is_converted(broker, expected)
    assert query(path_of(broker), "PRAGMA user_version") == [(2,)]


@runs_as_root
@pytest.mark.parametrize("free_kib", [2048, 128])  # SQLite needs 32 KiB to open each of the two files
def test_the_conversion_waits_for_room(cluster: Cluster, free_kib: int) -> None:
    # Broken if the rows cannot be read until the new tables are committed.
    disk = SmallDisk(os.path.join(cluster.folder, "hearsay-data"), 512 * MiB)
    cluster.closers.append(disk.close)
    broker, expected = make_old_data(cluster)
    disk.eat(leave=free_kib * 1024)
    broker.start()
    assert status(broker)["state"] == "paused"
    wait_for(lambda: series(broker, "year", "since=1y")["series"], 30, "the next attempt after a failed commit")
    assert_no_chart_is_poorer(broker, expected)
    disk.give_back()
    assert_is_converted(broker, expected)


def test_a_mixed_cluster_exchanges_rows_and_later_readings(cluster: Cluster) -> None:
    ports = free_ports(2)
    cluster.write_peers(ports)
    old, new = (add_old(cluster, port) for port in ports)
    old.args, new.args, new.binary = [*ON, *BRIEF], [*NEW, *BRIEF], BIN
    old.start()
    import_year(old, "year/old")
    publish_values(old, "bare")
    wait_for(lambda: stored(old, "bare") == 0, 20, "retention")

    new.start()
    assert listed(new) == [("bare", ""), ("year/old", "")], "a ready broker has the rows"
    assert rows(new) == rows(old) and "0.3.0" in status(new)["warning"]
    import_year(new, "year/new")
    publish_values(old)
    wait_for(lambda: len(listed(old)) == 4 and rows(new) == rows(old) and stored(new) == 0, 60, "the rows")
    expected = rows(new)

    assert old.stop() == 0
    shutil.rmtree(old.data)
    old.start()
    wait_for(lambda: rows(old) == expected, 60, "the rows at the empty broker")

    old.binary, old.args = BIN, new.args
    old.restart()
    wait_for(lambda: values(old) == VALUES and "warning" not in status(new), 30, "the readings")
    assert rows(old) == rows(new) == expected


def test_a_bare_row_brings_no_deleted_reading_back(cluster: Cluster) -> None:
    # Broken if the row of a peer that cannot locate a deleted id wins because it counts more.
    ports = free_ports(2)
    cluster.write_peers(ports)
    old, new = (add_old(cluster, port) for port in ports)
    old.args, new.args, new.binary = [*ON, *BRIEF], [*NEW, *BRIEF], BIN
    old.start()
    new.start()
    ids = [new.publish("t", value)["id"] for value in ("1", "999")]
    wait_for(lambda: listed(old) and stored(old, "t") == stored(new, "t") == 0, 30, "retention")
    assert new.cli("delete", "--id", ids[1], "--yes").returncode == 0
    old.binary = BIN
    settle(old.restart())
    assert {row[5] for row in rows(new)} == {1}
