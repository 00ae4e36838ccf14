"""Points with `messages = no` across a run of release 0.4.0, which passes over their packed writes."""

import os
import pathlib
import random
from typing import Any

import pytest

from support.charts import settle, status
from support.cluster import BIN, Broker, Cluster, hearsay, wait_for
from support.line_protocol import OLD, select, write
from support.mixed_cluster import BRIEF, RELEASE_0_4
from support.releases import build
from support.speed import HUNG_S

pytestmark = pytest.mark.ci

RELEASE_0_5 = "cae38b3d"
READINGS = ["--readings", "10y"]
WRITES = "SELECT id FROM log WHERE topic = '$hearsay/points' AND body NOT NULL"


def run(broker: Broker, release: str | None, *options: str) -> None:
    """Starts a stopped broker with a release, or with this program."""
    config = pathlib.Path(broker.folder, "points.conf")
    config.write_text('[topic "$influx/home/#"]\nmessages = no\n')
    broker.program = build(release) if release else BIN
    broker.args = [*READINGS, *options, *([] if release == RELEASE_0_4 else ["--config", str(config)])]
    broker.start()


def write_points(broker: Broker, seconds: range) -> None:
    for second in seconds:
        write(broker, f"m v=1 {OLD + second}\ngone v=1 {OLD + second}")


def commit(broker: Broker) -> None:
    settle(broker)
    assert broker.http("GET", "/series").status == 200


def sums(broker: Broker, measurement: str = "m") -> Any:
    """Returns the count and the sum, in which the single readings and the hour's row have to agree."""
    values = [value for _, value in select(broker, f"SELECT v FROM {measurement}")]
    times = f"time >= {OLD}s AND time < {OLD + 3600}s"
    rows = select(broker, f"SELECT count(v), sum(v) FROM {measurement} WHERE {times} GROUP BY time(1h)")
    assert [row[1:] for row in rows] == ([[len(values), sum(values)]] if values else [])
    return len(values), sum(values)


def crash_with_uncounted_points(cluster: Cluster, release: str | None) -> Broker:
    [broker] = cluster.make(1, start=False)
    run(broker, release)
    write_points(broker, range(5))
    commit(broker)
    write_points(broker, range(5, 10))
    broker.kill()
    return broker


@pytest.mark.parametrize("crashed", [None, RELEASE_0_5])
@pytest.mark.parametrize("end", ["stop", "kill"])
def test_points_survive_a_crash_and_an_earlier_release(cluster: Cluster, crashed: str | None, end: str) -> None:
    """Broken if a point is lost or counts twice, or if it wins over a later point or deletion."""
    broker = crash_with_uncounted_points(cluster, crashed)
    run(broker, RELEASE_0_4)
    write(broker, f"m v=100 {OLD + 7}\nm v=1000 {OLD + 20}")
    assert broker.cli("delete", "--topic", "$influx/home/autogen/gone", "--yes").returncode == 0
    commit(broker)
    getattr(broker, end)()
    for _ in range(2):
        run(broker, None)
        settle(broker)
        assert (sums(broker), sums(broker, "gone"), status(broker)["missed"]) == ((11, 1109), (0, 0), 0)
        broker.kill()


def test_a_backup_of_the_earlier_release_has_the_points(cluster: Cluster) -> None:
    """Broken if a backup forgets that release 0.4.0 has passed over some writes."""
    broker = crash_with_uncounted_points(cluster, None)
    run(broker, RELEASE_0_4)
    commit(broker)
    backup = os.path.join(cluster.folder, "backup.db")
    assert hearsay("backup", "--data", broker.data, backup).returncode == 0
    broker.stop()
    assert hearsay("restore", "--data", broker.data, "--force", backup).returncode == 0
    run(broker, None)
    settle(broker)
    assert sums(broker) == (10, 10)


def let_retention_remove_the_writes(broker: Broker) -> None:
    run(broker, RELEASE_0_4, *BRIEF)
    broker.publish("other", "1")
    commit(broker)
    wait_for(lambda: broker.sqlite(WRITES) == [], 60, "retention")
    broker.stop()


@pytest.mark.parametrize("crashed", [None, RELEASE_0_5])
def test_the_status_reports_writes_that_are_gone(cluster: Cluster, crashed: str | None) -> None:
    """Broken if points are lost in silence.  The store has kept the last write."""
    broker = crash_with_uncounted_points(cluster, crashed)
    let_retention_remove_the_writes(broker)
    run(broker, None)
    wait_for(lambda: "points may be lost" in status(broker).get("warning", ""), 20, "the warning")
    assert (sums(broker), status(broker)["missed"]) == ((6, 6), 4)
    broker.restart()
    settle(broker)
    assert status(broker)["missed"] == 4


def test_the_status_reports_the_part_that_is_gone(cluster: Cluster) -> None:
    """Broken if a loss goes unnoticed because the later writes are still in the log."""
    [broker] = cluster.make(1, start=False)
    run(broker, RELEASE_0_5)
    commit(broker)
    broker.stop()
    statistics = pathlib.Path(broker.data, "statistics.db")
    without_points = statistics.read_bytes()
    broker.start()
    noise = random.Random(1)
    for second in range(60):
        lines = "".join(f'big,k={k} t="{noise.randbytes(30000).hex()}" {OLD + second}\n' for k in range(4))
        assert broker.http("POST", "/write?db=home&precision=s", lines.encode(), timeout=HUNG_S).status == 204
    broker.kill()
    # The broker may have committed its statistics meanwhile, by the clock or for a full buffer.  This undoes that.
    for file in statistics.parent.glob("statistics.db-*"):
        file.unlink()
    statistics.write_bytes(without_points)
    run(broker, RELEASE_0_4, "--retention-bytes", "4M")
    wait_for(lambda: len(broker.sqlite(WRITES)) < 60, 60, "retention")
    broker.stop()
    left = len(broker.sqlite(WRITES))
    run(broker, None)
    settle(broker)
    count = len(select(broker, "SELECT t FROM big WHERE k = '0'"))
    assert 0 < left <= count < 60 and status(broker)["missed"] >= 60 - count


@pytest.mark.parametrize("first", [None, RELEASE_0_5])
def test_an_orderly_way_back_reports_no_loss(cluster: Cluster, first: str | None) -> None:
    """Broken if writes that were counted before they left the log are reported as missed."""
    [broker] = cluster.make(1, start=False)
    run(broker, first)
    write_points(broker, range(10))
    broker.stop()
    let_retention_remove_the_writes(broker)
    run(broker, None)
    settle(broker)
    assert (sums(broker), status(broker)["missed"]) == ((10, 10), 0)


@pytest.mark.parametrize("loses_writes", [False, True])
def test_a_member_that_goes_back_gets_all_points(cluster: Cluster, loses_writes: bool) -> None:
    """Broken if a member lacks the writes that it had not counted, or those that it got at release 0.4.0."""
    stays, goes = cluster.make(2, start=False)
    run(stays, None), run(goes, None)
    cluster.wait_linked()
    commit(goes)
    write_points(stays, range(5))
    write_points(goes, range(5, 10))
    wait_for(lambda: len(goes.sqlite(WRITES)) == len(stays.sqlite(WRITES)) == 10, 20, "the copies")
    goes.kill()
    write_points(stays, range(10, 15))
    run(goes, RELEASE_0_4, *(BRIEF if loses_writes else []))
    cluster.wait_linked()
    write_points(stays, range(15, 20))
    commit(goes)
    if loses_writes:
        wait_for(lambda: goes.sqlite(WRITES) == [], 60, "retention")
    goes.stop()
    run(goes, None)
    cluster.wait_linked()
    settle(goes)
    assert (sums(goes), sums(stays), status(goes)["missed"]) == ((20, 20), (20, 20), 0)
