"""Damage costs no readable data, even during a slip, under a wrong clock, or in a backup."""

import pathlib

import pytest

from support.charts import DAY, import_years, listed, path_of, points, query, status
from support.clocks import Machine
from support.cluster import hearsay, wait_for

pytestmark = pytest.mark.ci

RIGHT = "readings = 10y\n"
FEW_READINGS = "readings = 24m\nstatistics = 10y\n"
DAYS = 364


@pytest.fixture
def machine(cluster):
    return Machine(cluster.folder)


@pytest.fixture
def broker(cluster, machine):
    """A stopped broker with a year of readings, which its log no longer has."""
    pathlib.Path(cluster.folder, "conf").write_text(RIGHT)
    [broker] = cluster.make(1, args=["--config", "conf", "--retention", "1s"], env=machine.env)
    import_years(broker, "meter", 1)
    machine.sleep(3 * DAY)
    listed(broker)
    wait_for(lambda: not query(broker.db, "SELECT 1 FROM log WHERE length(body) > 0"), 30, "an empty log")
    assert broker.stop() == 0
    return broker


def zero_root_page(path, table):
    [(page, size)] = query(
        path, f"SELECT rootpage, page_size FROM sqlite_schema, pragma_page_size WHERE name = '{table}'"
    )
    with open(path, "r+b") as f:
        f.seek((page - 1) * size)
        f.write(bytes(size))


def start_damaged(broker, options, table):
    pathlib.Path(broker.folder, "conf").write_text(options)
    zero_root_page(path_of(broker), table)
    broker.start()
    wait_for(lambda: "rows of the damaged file are copied" in broker.stderr(), 30, "the copy")


def days(broker):
    return sum(points(broker, "meter", "since=40y&step=1y", "count"))


@pytest.mark.parametrize(("options", "wrong_days"), [("statistics = 24m\n", 0), (FEW_READINGS, 0), (RIGHT, 7300)])
def test_a_repair_trusts_no_slip_and_no_clock(broker, machine, options, wrong_days):
    # Broken if the new file forgets the limits and the time that the damaged one knew.
    machine.set_clock(wrong_days * DAY)
    start_damaged(broker, options, "statistics_stale")
    assert days(broker) == DAYS
    assert ("was lowered" in status(broker).get("warning", "")) == (options != RIGHT)
    assert broker.stop() == 0
    assert query(path_of(broker), "SELECT count(*) FROM statistics_blocks") == [(DAYS,)]


def test_a_file_with_unknown_limits_is_kept_for_its_older_readings(broker):
    # Broken if readings count as copied although the new limit removes them at once.
    start_damaged(broker, FEW_READINGS, "statistics_state")
    assert query(path_of(broker) + ".damaged-1", "SELECT count(*) FROM statistics_blocks") == [(DAYS,)]


def test_the_log_of_a_backup_with_damaged_sums_can_be_restored(broker):
    # Broken if a bad page of the statistics costs the backup's log, or the folder's statistics.
    backup = f"{broker.folder}/backup.db"
    for table in "statistics_hours", "statistics_series", "statistics_state":
        assert hearsay("backup", "--force", "--data", broker.data, backup).returncode == 0
        zero_root_page(backup, table)
        done = hearsay("restore", "--force", "--data", broker.data, backup)
        assert done.returncode == 1 and "--damaged" in done.stderr, done.stderr
        done = hearsay("restore", "--force", "--damaged", "--data", broker.data, backup)
        assert done.returncode == 0 and "left out" in done.stderr, done.stderr
    assert days(broker.start()) == DAYS


def test_a_file_that_is_removed_while_the_statistics_are_off_is_not_missed(broker):
    # Broken if the broker complains of the removal that it has suggested.
    for options in "statistics = 0\n", RIGHT:
        pathlib.Path(broker.folder, "conf").write_text(options)
        pathlib.Path(path_of(broker)).unlink(missing_ok=True)
        assert broker.start().stop() == 0
    assert "warning" not in status(broker.start())


@pytest.mark.parametrize("lose", [lambda file: file.write_bytes(b""), pathlib.Path.unlink], ids=["emptied", "removed"])
def test_a_lost_file_counts_as_damage(broker, lose):
    # Broken if the loss hides behind "ok", and the next backup replaces the last good one.
    backup = f"{broker.folder}/backup.db"
    assert hearsay("backup", "--data", broker.data, backup).returncode == 0
    lose(pathlib.Path(path_of(broker)))
    assert "was damaged" in status(broker.start()).get("warning", "")
    assert broker.stop() == 0
    broker.start()
    wait_for(lambda: status(broker)["state"] == "damaged", 30, "the state damaged")
    assert hearsay("backup", "--force", "--data", broker.data, backup).returncode == 0
    assert query(backup + ".before-damage", "SELECT count(*) FROM statistics_blocks") == [(DAYS,)]
