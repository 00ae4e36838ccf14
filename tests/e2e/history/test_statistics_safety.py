"""The statistics are as safe as the log. The simulator has the power cuts and the random faults."""

import os
import shutil
import sqlite3
import time

import pytest

from support.charts import DAY, ON, import_years, listed, path_of, points, publish, query, rows, settle, status
from support.cluster import Broker, Cluster, free_ports, hearsay, wait_for
from support.disk import MiB, SmallDisk, runs_as_root

TOTAL = "SELECT sum(count), sum(sum) FROM statistics WHERE seconds = 300"


@pytest.fixture
def broker(cluster: Cluster) -> Broker:
    return cluster.make(1, args=ON)[0]


def test_each_reading_counts_once_through_kills(broker: Broker) -> None:
    for turn in range(6):
        publish(broker, [(f"t/{i % 7}", "1") for i in range(2000)])
        if turn % 2:
            listed(broker)
        publish(broker, [("t/0", "1")] * 500)
        broker.kill()
        broker.start()
        assert sum(points(broker, "t/#", "", "count")) == 2500 * (turn + 1)
    settle(broker)
    assert query(path_of(broker), TOTAL) == [(15000, 15000)] and status(broker)["missed"] == 0


@runs_as_root
def test_a_full_disk_stops_the_statistics_before_the_log(cluster: Cluster) -> None:
    disk = SmallDisk(os.path.join(cluster.folder, "hearsay-data"), 64 * MiB)
    cluster.closers.append(disk.close)
    [broker] = cluster.make(1, args=[*ON, "--disk-reserve", "8M"])
    publish(broker, [("t", "1")] * 10)
    settle(broker)
    disk.eat(leave=12 * MiB)
    wait_for(lambda: status(broker)["state"] == "paused", 20, "the pause")
    publish(broker, [("t", "1")] * 10)
    assert sum(points(broker, "t", "", "count")) == 20
    assert "paused (the disk is nearly full: free some space), 1 series" in broker.cli("status").stdout
    assert "10 messages and" in broker.cli("status").stdout
    disk.eat(leave=0)
    broker.kill()
    disk.give_back()
    broker.start()
    settle(broker)
    assert query(path_of(broker), TOTAL) == [(20, 20)]


def test_all_brokers_get_the_same_rows_and_an_empty_one_gets_the_years(cluster: Cluster) -> None:
    first, second, third = cluster.make(3, args=ON)
    import_years(first, "meter", 3)
    for i, broker in enumerate(cluster.brokers):
        publish(broker, [(f"room/{i}", {"t": n / 4}, time.time() - n * 1000) for n in range(200)])
    cluster.wait_equal()
    wait_for(lambda: rows(first) == rows(second) == rows(third), 60, "equal rows")
    expected = rows(first)
    assert len(expected) > 3 * 365 + 600
    assert third.stop() == 0
    shutil.rmtree(third.data)
    third.start()
    wait_for(lambda: rows(third) == expected, 60, "the rows at the empty broker")


def test_a_backup_has_the_statistics(broker: Broker) -> None:
    import_years(broker, "meter", 2)
    publish(broker, [("t", "5")])
    backup, expected = os.path.join(broker.folder, "backup.db"), rows(broker)
    publish(broker, [("u", "6")])
    assert hearsay("backup", "--data", broker.data, backup).returncode == 0
    assert query(backup, "SELECT body FROM log WHERE topic = 't'") == [("5",)]
    assert query(backup, "SELECT topic, last FROM statistics WHERE seconds = 300 AND topic < 'v' AND topic > 's'") == [("t", 5), ("u", 6)]
    checked = hearsay("verify", backup)
    assert checked.returncode == 0 and "3 series" in checked.stdout + checked.stderr
    publish(broker, [("after", "7")])
    assert broker.stop() == 0
    assert hearsay("restore", "--data", broker.data, "--force", backup).returncode == 0
    broker.start()
    assert [row for row in rows(broker) if row[0] != "u"] == expected
    assert broker.stop() == 0

    shutil.rmtree(broker.data)
    os.makedirs(broker.data)
    shutil.copy(backup, broker.db)
    broker.start()
    assert [row for row in rows(broker) if row[0] != "u"] == expected, "a backup that is copied by hand works, too"


def test_a_backup_without_statistics_leaves_the_years(broker: Broker) -> None:
    # Broken if an earlier release's backup costs the years, or if its messages count twice.
    import_years(broker, "meter", 1)
    publish(broker, [("t", "5")])
    backup = os.path.join(broker.folder, "backup.db")
    broker.sqlite(f"VACUUM INTO '{backup}'")
    publish(broker, [("t", "6")])
    assert broker.stop() == 0
    assert hearsay("restore", "--data", broker.data, "--force", backup).returncode == 0
    broker.start()
    publish(broker, [("t", "7")])
    assert sum(points(broker, "meter", "since=2y", "count")) == 364
    assert sum(points(broker, "t", "since=1h&step=1h", "count")) == 3


def test_verify_finds_wrong_rows(broker: Broker) -> None:
    publish(broker, [("t", "5")])
    assert broker.stop() == 0
    assert hearsay("verify", "--data", broker.data).returncode == 0
    db = sqlite3.connect(path_of(broker), isolation_level=None)
    db.execute("UPDATE statistics_steps SET min = 9")
    db.close()
    checked = hearsay("verify", "--data", broker.data)
    assert checked.returncode == 1 and "contradict each other" in checked.stdout + checked.stderr


def test_the_readable_rows_of_a_damaged_file_are_saved(broker: Broker) -> None:
    import_years(broker, "meter", 5)
    publish(broker, [("t", "5")])
    assert broker.stop() == 0
    with open(path_of(broker), "r+b") as f:
        f.seek((os.path.getsize(path_of(broker)) // 4096 - 5) * 4096)
        f.write(b"\xff" * 4096)
    broker.start()
    points(broker, "meter", "since=6y", "count")
    wait_for(lambda: "readable rows of the damaged file are copied" in broker.stderr(), 30, "the repair")
    wait_for(lambda: sum(points(broker, "meter", "since=6y", "count")) == 1824, 30, "the rows from the blocks and the log")
    assert points(broker, "t", "", "count") == [1]
    assert hearsay("verify", "--data", broker.data).returncode == 0


def test_the_file_of_another_cluster_is_refused(cluster: Cluster, broker: Broker) -> None:
    assert broker.stop() == 0
    folder = os.path.join(cluster.folder, "other")
    os.makedirs(folder)
    shutil.copy(path_of(broker), folder)
    done = hearsay("broker", "--port", str(free_ports(1)[0]), "--data", folder, "--cluster", "other", *ON, cwd=folder)
    assert done.returncode == 1 and "belongs to another cluster" in done.stderr


def files_with(broker: Broker, text: bytes) -> list[str]:
    def holds(name: str) -> bool:
        with open(os.path.join(broker.data, name), "rb") as f:
            return text in f.read()
    return [name for name in os.listdir(broker.data) if name.startswith("statistics.db") and holds(name)]


def test_a_deletion_removes_rows_and_their_bytes(cluster: Cluster) -> None:
    first, second = cluster.make(2, args=ON)
    import_years(first, "scale/secret-person", 2)
    publish(first, [("scale/secret-person", {"secret-weight": 81.5}), ("scale/cat", "4")])
    wait_for(lambda: len(rows(second)) > 700 and len(listed(second)) == 3, 60, "the rows at the peer")
    assert files_with(second, b"secret-weight")
    done = first.cli("delete", "--topic", "scale/secret-person", "--yes", "--timeout", "1m", timeout=90)
    assert done.returncode == 0, done.stderr
    for broker in (first, second):
        assert files_with(broker, b"secret-") == []
        assert {row[0] for row in rows(broker)} == {"scale/cat"}


def test_a_deletion_by_id_or_time_keeps_the_other_readings(broker: Broker) -> None:
    import_years(broker, "t", 1)
    broker.publish("t", "1000")
    spike = broker.publish("t", "99999")["id"]
    broker.publish("t", "1002")
    assert broker.http("DELETE", f"/topics?id={spike}").status == 200
    assert broker.http("DELETE", "/topics/t?before=100d").status == 200
    wait_for(lambda: max(row[5] for row in rows(broker)) == 1002, 30, "the repair")
    assert sum(points(broker, "t", "since=1h&step=1d", "count")) == 2
    assert len(query(path_of(broker), f"SELECT 1 FROM statistics WHERE seconds = 3600 AND time_ms < {(time.time() - 100 * DAY) * 1000}")) == 0
    assert sum(points(broker, "t", "since=2y&step=1d", "count")) == 2 + 99
