"""No slip in the options, no wrong clock and no damage erases the years of the statistics."""

import contextlib
import pathlib
import shutil
import sqlite3

import pytest

from support.charts import (
    DAY,
    HOUR,
    import_text,
    import_years,
    listed,
    midnight,
    path_of,
    points,
    publish,
    query,
    settle,
    status,
)
from support.clocks import Machine
from support.cluster import hearsay, wait_for

TEN_YEARS = "reload-guard = yes\nstatistics = 10y\n"
DAYS = 3 * 365 - 1


@pytest.fixture
def machine(cluster):
    return Machine(cluster.folder)


@pytest.fixture
def broker(cluster, machine):
    """A broker with a reading of the topic `meter` for each day of three years."""
    pathlib.Path(cluster.folder, "conf").write_text(TEN_YEARS)
    [broker] = cluster.make(1, args=["--config", "conf"], env=machine.env)
    import_years(broker, "meter", 3)
    return broker


def reload(broker, text, *args, code=0):
    pathlib.Path(broker.folder, "conf").write_text(text)
    done = broker.cli("reload", *args)
    assert done.returncode == code, done.stderr
    return done.stderr


def days(broker):
    """A read applies the options and the clock first, and hides the rows that are about to go."""
    return sum(points(broker, "meter", "since=40y&step=1y", "count"))


def execute(broker, sql):
    with contextlib.closing(sqlite3.connect(path_of(broker))) as db:
        db.executescript(sql)


def zero_root_page(broker, name):
    [(page,)] = query(path_of(broker), f"SELECT rootpage FROM sqlite_schema WHERE name = '{name}'")
    with open(path_of(broker), "r+b") as f:
        f.seek((page - 1) * 4096)
        f.write(bytes(4096))


def kept_files(broker):
    return sorted(pathlib.Path(broker.data).glob("statistics.db.damaged*"))


def wait_for_state(broker, state):
    days(broker)  # damage shows only when it is read
    wait_for(lambda: status(broker)["state"] == state, 30, state)


def test_a_lowered_time_waits_for_a_day_of_running_time(broker, machine):
    # Broken if a restart, downtime or a step of the clock ends the wait, or if nothing does.
    assert "lowered from 3650d to 24m" in reload(broker, "statistics = 24m\n")
    assert days(broker) == DAYS and "--shrink-statistics" in broker.cli("status").stdout
    assert "lowered from 3650d to 730d" in reload(broker, "statistics = 24mo\n")
    assert days(broker) == DAYS
    machine.sleep(20 * HOUR)
    listed(broker)
    broker.kill()
    machine.sleep(2 * DAY)
    broker.start()
    machine.set_clock(2 * DAY)
    assert days(broker) == DAYS and "after 4 h" in status(broker)["warning"]
    machine.sleep(4 * HOUR)
    assert 720 < days(broker) <= 730 and "warning" not in status(broker)


def test_a_confirmation_counts_only_for_the_values_that_it_has_seen(broker):
    # Broken if a refused reload confirms the slip before it, or if a confirmation outlasts its values.
    reload(broker, "statistics = 24m\n")
    reload(broker, "statistics = 24 parsecs\n", "--shrink-statistics", code=5)
    assert days(broker) == DAYS
    assert "as you have confirmed" in reload(broker, "statistics = 2y\n", "--shrink-statistics")
    assert days(broker) in (729, 730)
    assert "after 24 h" in reload(broker, "statistics = 24m\n")
    assert days(broker) in (729, 730)


def test_the_guard_keeps_the_lines_of_the_statistics(broker):
    # Broken if a lost line stops the statistics, shrinks them, or lets them keep private numbers.
    reload(
        broker,
        TEN_YEARS + 'statistics-bytes = 0\n[topic "meter"]\nretention = 1d\nstatistics = yes\n'
        '[topic "scale"]\nkeep = 5\nstatistics = no\n[topic "phone"]\nstatistics = no\n',
    )
    for _ in range(2):
        said = reload(broker, 'reload-guard = yes\n[topic "meter"]\nretention = 1d\n[topic "scale"]\nkeep = 5\n')
        assert said.count("reload-guard keeps it in force") == 5, said
    publish(broker, [("scale", "80"), ("phone", "1")])
    settle(broker)
    assert listed(broker) == [("meter", "")] and days(broker) == DAYS


def test_a_wrong_time_server_removes_nothing(broker, machine):
    # Broken if the kernel's word for a clock makes the rows old, also across a restart.
    machine.set_clock(1024 * 7 * DAY)
    assert days(broker) == DAYS
    assert days(broker.restart()) == DAYS
    machine.sleep(2 * HOUR)
    assert days(broker) == DAYS
    machine.set_clock(0)
    publish(broker, [("meter", "1")])
    settle(broker)
    assert days(broker) == DAYS + 1


@pytest.mark.ci
def test_a_damaged_file_is_kept_and_a_backup_fills_in(broker):
    # Broken if damage costs the file or the last good backup, stops a backup, or hides behind "ok".
    backup = f"{broker.folder}/backup.db"
    assert hearsay("backup", "--data", broker.data, backup).returncode == 0
    broker.publish("note", "in the log")
    for count in 1, 2:
        assert broker.stop() == 0
        zero_root_page(broker, "statistics_hours")
        done = hearsay("backup", "--quiet", "--force", "--data", broker.data, backup)
        assert done.returncode == 0 and "the log, but no statistics" in done.stderr, done.stderr
        assert query(backup, "SELECT body FROM log WHERE topic = 'note'") == [("in the log",)]
        assert hearsay("verify", backup).returncode == 0
        days(broker.start())
        wait_for(pathlib.Path(f"{path_of(broker)}.damaged-{count}").exists, 30, "the kept file")
        wait_for_state(broker, "damaged")
    assert "could not be read completely" in broker.restart().cli("status").stdout
    assert broker.stop() == 0
    shutil.copy(backup + ".before-damage", path_of(broker) + ".damaged")
    broker.start()
    wait_for(lambda: len(kept_files(broker)) == 3 and status(broker)["state"] == "damaged", 30, "the copy")
    assert days(broker) == DAYS
    for path in kept_files(broker):
        path.unlink()
    wait_for_state(broker, "ok")


def test_a_file_that_was_read_completely_is_removed(broker):
    # Broken if harmless damage leaves a warning for ever, or costs the rows of a hidden topic.
    reload(broker, TEN_YEARS + '[topic "meter"]\nstatistics = no\n')
    listed(broker)
    assert broker.stop() == 0
    zero_root_page(broker, "statistics_state")
    broker.start()
    wait_for(lambda: "all rows of the damaged file are copied" in broker.stderr(), 30, "the copy")
    reload(broker, TEN_YEARS + '[topic "meter"]\nstatistics = yes\n')
    wait_for_state(broker, "ok")
    assert days(broker) == DAYS and kept_files(broker) == []


def test_a_file_that_is_cut_short_gives_its_other_rows(broker):
    # Broken if the loss of the last page makes the whole file unreadable.
    assert broker.stop() == 0
    with open(path_of(broker), "r+b") as f:
        f.truncate(f.seek(-4096, 2))
    wait_for_state(broker.start(), "damaged")
    assert days(broker) > DAYS * 0.8


def test_what_a_user_has_added_is_no_damage(broker):
    # Broken if a trigger, an index or a column costs the file, a row, the user's table or a backup.
    assert broker.stop() == 0
    execute(
        broker,
        """CREATE TABLE mine AS SELECT 7;
        CREATE TRIGGER copy AFTER INSERT ON statistics_steps BEGIN INSERT INTO missing VALUES (1); END;
        CREATE UNIQUE INDEX once ON statistics_steps (last) WHERE last > 0;
        ALTER TABLE statistics_hours ADD COLUMN note;""",
    )
    publish(broker.start(), [("t", "5")])
    fives = "SELECT topic FROM statistics WHERE seconds = 300 AND last = 5 ORDER BY 1"
    wait_for(
        lambda: broker.http("GET", "/series") and query(path_of(broker), fives) == [("meter",), ("t",)], 30, "the row"
    )
    assert days(broker) == DAYS and query(path_of(broker), "SELECT * FROM mine") == [(7,)]
    assert "trigger 'copy'" in broker.stderr() and "damaged" not in broker.stderr()
    assert "statistics of 2 series" in hearsay("backup", "--data", broker.data, f"{broker.folder}/backup.db").stderr


def test_an_import_needs_no_right_clock_at_the_broker(broker, machine):
    # Broken if a broker whose clock is behind leaves out the last days of a file.
    machine.set_clock(-3 * DAY)
    import_years(broker, "other", 1)
    machine.set_clock(0)
    assert sum(points(broker, "other", "since=2y&step=1y", "count")) == 364


@pytest.mark.ci
def test_a_raised_limit_fetches_the_readings_again(cluster):
    # Broken if a slip that was confirmed at one broker leaves it with only the sums of its peer.
    options = "retention = 2s\nretention-bytes = 1G\nreadings = 10y\n"
    pathlib.Path(cluster.folder, "conf").write_text(options)
    broker, peer = cluster.make(2, args=["--config", "conf"])
    import_text(broker, f"time,meter\n{midnight(400)},1\n{midnight(400) + 60},2\n")
    in_log = "SELECT count(*) FROM log WHERE topic = '$hearsay/points'"
    wait_for(lambda: listed(peer) and broker.sqlite(in_log) == ["0"], 30, "retention")
    reload(broker, options + "statistics = 1y\n", "--shrink-statistics")
    wait_for(lambda: status(broker)["readings_bytes"] == 0, 30, "the removal")
    reload(broker, options + "statistics = 10y\n")
    minutes = f"since={midnight(400)}000&until={midnight(399)}000&step=1m"
    wait_for(lambda: points(broker, "meter", minutes, "last") == [1, 2], 15, "the readings")


def test_each_damage_keeps_the_backup_before_it(broker):
    # Broken if the backup from before an earlier damage lets a later good one be replaced.
    damaged = pathlib.Path(path_of(broker) + ".damaged-1")
    for _ in range(2):
        for prepare in lambda: damaged.unlink(missing_ok=True), damaged.touch:
            prepare()
            assert hearsay("backup", "--force", "--data", broker.data, f"{broker.folder}/backup.db").returncode == 0
    assert len(list(pathlib.Path(broker.folder).glob("backup.db.before-damage*"))) == 2
