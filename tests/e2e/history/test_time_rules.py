"""Broken if a reading counts twice, because the broker rereads its log after `time-field` or `time-zone` has changed."""

import contextlib
import pathlib
import sqlite3
import time

import pytest

from support.charts import HOUR, MINUTE, ON, iso, path_of, points, publish, settle
from support.cluster import BIN, Broker, Cluster, free_ports, hearsay
from support.mixed_cluster import add_old

pytestmark = pytest.mark.ci

NOW = int(time.time())
AT, SENT = "time-field = at\n", "time-field = sent\n"
# Each topic has the rules under which its batches are counted, and then the rule under which they are reread.
CHANGES = {
    "kept": [AT, AT],
    "added": ["", AT],
    "removed": [AT, ""],
    "moved": [AT, SENT],
    "midway": ["", AT, AT],
    "west": [AT, AT + "time-zone = America/New_York\n"],
    "east": [AT, AT + "time-zone = Europe/Berlin\n"],
}
BATCH = 400  # a reading a minute, which is longer than either zone shifts them


def configure(broker: Broker, rules: dict[str, str]) -> None:
    path = pathlib.Path(broker.folder, "rules.conf")
    path.write_text("".join(f'[topic "{topic}"]\n{rule}' for topic, rule in rules.items() if rule))
    broker.args = [*ON, "--config", str(path)]


def count_under_earlier_rules(broker: Broker, changes: dict[str, list[str]]) -> None:
    """Leaves the broker stopped, with the last rule of each topic."""
    broker.env = {"TZ": "UTC"}
    for batch in range(2):
        rules = {topic: history[batch] for topic, history in changes.items() if batch + 1 < len(history)}
        configure(broker, rules)
        broker.start()
        times = [NOW - 30 * HOUR + (batch * BATCH + i) * MINUTE for i in range(BATCH)]
        publish(
            broker,
            [(topic, {"rain": 1, "at": iso(at)[:19], "sent": at + 12 * HOUR}) for topic in rules for at in times],
        )
        settle(broker)
        assert broker.stop() == 0
    configure(broker, {topic: history[-1] for topic, history in changes.items()})


def assert_counts_once(broker: Broker, changes: dict[str, list[str]]) -> None:
    broker.start()
    settle(broker)
    expected = {topic: BATCH * (len(history) - 1) for topic, history in changes.items()}
    for step in "1h", "1m":
        assert {
            topic: sum(points(broker, topic, f"field=rain&since=3d&step={step}", "count")) for topic in changes
        } == expected
    assert len(points(broker, "kept", "field=rain&since=3d&step=1m", "count")) == BATCH, "the single readings are there"


def test_an_upgrade_keeps_the_times_of_0_3_0(cluster: Cluster) -> None:
    broker = add_old(cluster, free_ports(1)[0])
    count_under_earlier_rules(broker, CHANGES)
    broker.binary = BIN
    assert_counts_once(broker, CHANGES)


def restore_without_readings(broker: Broker) -> None:
    backup = str(pathlib.Path(broker.folder, "backup.db"))
    assert hearsay("backup", "--data", broker.data, "--no-readings", backup).returncode == 0
    assert hearsay("restore", "--data", broker.data, "--force", backup).returncode == 0


def damage_file(broker: Broker) -> None:
    with contextlib.closing(sqlite3.connect(path_of(broker))) as db, db:
        db.execute("DROP TABLE statistics_untidy")


def raise_readings(broker: Broker) -> None:
    """Makes the file believe that it has kept no readings so far."""
    with contextlib.closing(sqlite3.connect(path_of(broker))) as db, db:
        db.execute("UPDATE statistics_state SET value = 1 WHERE name = 'readings_ms'")


@pytest.mark.parametrize("cause", [restore_without_readings, damage_file, raise_readings])
def test_rereading_keeps_the_times(cluster: Cluster, cause) -> None:
    [broker] = cluster.make(1, start=False)
    changes = {topic: history for topic, history in CHANGES.items() if topic != "west"}
    count_under_earlier_rules(broker, changes)
    cause(broker)
    assert_counts_once(broker, changes)
