"""No crash, replaced disk or slip in the options costs single readings, and the status names those that are missing."""

import contextlib
import pathlib
import shutil
import struct
import time

import pytest

from support import bridges
from support.browser_page import Page
from support.charts import DAY, path_of, points, query, settle, status
from support.clocks import Machine
from support.cluster import Broker, Cluster, hearsay, wait_for
from support.mqtt import V311, Client
from support.readings import BRIEF, ON, VALUES, make_without_log, opened, publish_values, stored, values

QUICK = ["readings = 10y", "sync-interval = 0"]


def total(broker: Broker) -> int:
    return int(sum(points(broker, "t", "since=11y&step=1y", "count")))


@pytest.mark.parametrize(
    "options",
    [
        '[topic "t"]\nstatistics = yes\nretention = 1s\nkeep = 1',
        '[topic "t"]\nstatistics = yes\nexpire = 1s',
        "retention = 1s",
        "retention-bytes = 1M",
        '[topic "#"]\nkeep = 1',
    ],
    ids=["topic", "expiry", "retention", "size", "megabytes under keep"],
)
def test_a_limit_acts_soon_but_after_a_commit(cluster: Cluster, options: str) -> None:
    # Broken if the log waits for the regular commit, or does not wait at all.
    broker = bridges.start(cluster, *QUICK, options)
    settle(broker)
    publish_values(broker)
    for _ in range(0 if "1s" in options else 10):
        broker.publish("camera", "x" * 1000000)
    wait_for(lambda: stored(broker) <= 1, 30, "the erasure")
    broker.kill()
    settle(broker.start())
    assert values(broker) == VALUES and status(broker)["missed"] == 0


def test_keep_waits_for_the_regular_commit(cluster: Cluster) -> None:
    # Broken if keep causes commits, holds topics without statistics, or forgets the messages that it has held.
    machine = Machine(cluster.folder)
    machine.set_clock(300 - int(time.time()) % 300)  # the next commit is five minutes away
    rules = ['[topic "t"]', "keep = 1", '[topic "other"]', "retention = 1s"]
    pathlib.Path(cluster.folder, "conf").write_text("\n".join(QUICK + rules))
    [broker] = cluster.make(1, args=["--config", "conf"], env=machine.env)
    settle(broker)
    publish_values(broker)
    publish_values(broker, "other")
    wait_for(lambda: stored(broker, "other") == 1, 20, "a round of erasing")
    assert stored(broker) == len(VALUES) and query(path_of(broker), "SELECT 1 FROM statistics") == []
    machine.sleep(400)
    wait_for(lambda: stored(broker) == 1, 20, "the commit")


@pytest.mark.parametrize("end", ["stop", "kill"])
def test_keep_loses_no_reading_at_the_end(cluster: Cluster, end: str) -> None:
    # Broken if the first messages of a new file, or the deferred ones of a stop, are erased uncounted.
    broker = bridges.start(cluster, "readings = 10y", '[topic "t"]', "keep = 1")
    client = Client(broker, "meter", V311)
    client.subscribe("t", 0)
    for _ in range(200):
        client.publish("t", "1", qos=int(end == "kill"))
        client.next()
    getattr(broker, end)()
    client.close()
    settle(broker.start())
    assert total(broker) == 200
    wait_for(lambda: stored(broker) == 1, 20, "the erasure")


def test_new_statistics_get_the_log_before_a_new_limit(cluster: Cluster) -> None:
    # Broken if the limit acts before the statistics have read the messages that are already stored.
    broker = bridges.start(cluster, "sync-interval = 0")
    publish_values(broker)
    bridges.configure(broker, *QUICK, '[topic "t"]', "keep = 1")
    wait_for(lambda: stored(broker) == 1, 20, "the erasure")
    assert values(broker) == VALUES


def test_paused_statistics_do_not_hold_the_log(cluster: Cluster) -> None:
    [broker] = cluster.make(1, args=BRIEF)
    settle(broker)
    with opened(broker) as db:
        db.execute("BEGIN IMMEDIATE")
        publish_values(broker)
        wait_for(lambda: stored(broker) == 0, 20, "retention")
        assert status(broker)["state"] == "paused"


def test_each_disk_can_be_replaced_when_the_other_broker_is_ready(cluster: Cluster) -> None:
    brokers = make_without_log(cluster, 2)
    for broker in brokers:
        broker.kill()
        shutil.rmtree(broker.data)
        broker.start()
    assert [values(broker) for broker in brokers] == [VALUES, VALUES]


@pytest.mark.ci
@pytest.mark.parametrize("was_alone", [False, True])
def test_an_empty_broker_serves_but_is_not_ready_without_the_readings(cluster: Cluster, was_alone: bool) -> None:
    # Broken if a start without peers, a lost link or a restart makes the broker forget what it waits for.
    full, empty = make_without_log(cluster, 2)

    def wait_for_reason(text: bytes) -> None:
        def has_reason() -> bool:
            with contextlib.suppress(OSError):
                return text in empty.http("GET", "/readyz").body
            return False

        wait_for(has_reason, 20, "the reason")

    assert empty.stop() == 0 and full.stop() == 0
    shutil.rmtree(empty.data)
    with opened(full) as db:
        db.executescript("PRAGMA locking_mode = EXCLUSIVE; BEGIN EXCLUSIVE")  # so that it cannot answer
        if was_alone:
            empty.start()
        full.start()
        if not was_alone:
            empty.start(ready=False)
        wait_for_reason(b"fetching the statistics")
        empty.publish("served", "yes")
        wait_for(lambda: empty.metric("statistics_hole_messages") > 0, 20, "the hole")
        assert status(empty)["state"] == "catching-up" and "still to be fetched" in empty.cli("status").stdout
        full.kill()
    empty.kill()
    empty.start(ready=False)
    wait_for_reason(b"missing in the statistics")
    full.start()
    empty.wait_ready()
    assert values(empty) == VALUES


def damage_block(broker: Broker) -> None:
    assert broker.stop() == 0
    with opened(broker) as db:
        db.execute(
            "UPDATE statistics_blocks SET data = substr(data, 1, length(data) - 1)"
            " WHERE topic = (SELECT max(topic) FROM statistics_blocks)"
        )
    values(broker.start())  # damage shows only when it is read


def test_a_damaged_block_costs_only_its_single_readings(cluster: Cluster) -> None:
    [broker] = make_without_log(cluster, 1)
    damage_block(broker)
    broker.restart()
    assert total(broker) == len(VALUES) and values(broker, "u") == VALUES
    said = broker.cli("status").stdout
    assert "found damaged: 1" in said and "warning: some single readings between" in said
    assert broker.metric("statistics_damaged_blocks_total") == 1
    wait_for(lambda: status(broker)["state"] == "damaged", 10, "the state")


@pytest.mark.parametrize("source", ["log", "peer"])
def test_a_damaged_block_is_healed(cluster: Cluster, source: str) -> None:
    if source == "peer":
        broker = make_without_log(cluster, 2)[0]
    else:
        [broker] = cluster.make(1, args=ON)
        publish_values(broker)
    damage_block(broker)
    settle(broker)
    assert values(broker) == VALUES and total(broker) == len(VALUES)
    assert status(broker)["damaged_blocks"] == 1 and "warning" not in status(broker)


@pytest.mark.ci
def test_the_system_view_shows_the_readings(cluster: Cluster) -> None:
    [broker] = make_without_log(cluster, 1)
    damage_block(broker)
    with Page(broker.url("/#system")) as page:
        page.wait("#disk-statistics", "days. The broker has found 1 damaged block of readings.")


def test_the_bytes_of_a_deleted_reading_go_without_a_log(cluster: Cluster) -> None:
    # Broken if the old block stays in a free page or the WAL. It is compressed, so the test looks for its bytes.
    brokers = cluster.make(2, args=BRIEF)
    secret = brokers[0].publish("t", "987654.321")["id"]
    brokers[0].publish("t", "1")
    wait_for(lambda: all(total(b) == 2 and stored(b) == 0 for b in brokers), 30, "retention")
    first_block = "SELECT data FROM statistics_blocks ORDER BY from_ms, id LIMIT 1"
    traces = [struct.pack(">d", 987654.321), *(query(path_of(b), first_block)[0][0] for b in brokers)]

    def count_traces(broker: Broker) -> int:
        files = b"".join(path.read_bytes() for path in pathlib.Path(broker.data).glob("statistics.db*"))
        return sum(trace in files for trace in traces)

    assert all(count_traces(broker) >= 2 for broker in brokers)
    assert brokers[0].cli("delete", "--id", secret, "--yes").returncode == 0
    for broker in brokers:
        assert count_traces(broker) == 0 and points(broker, "t", "", "max") == [1]


@pytest.mark.parametrize(
    ("options", "advice"),
    [
        ("--readings 10y", ""),
        ("--readings 24m", "readings is only 24 minutes"),
        ("--statistics 24m", "write 24mo"),
        ("--readings 10y --statistics 1y", "longer than statistics"),
        ("--readings 10y --statistics 0", "longer than statistics"),
        ("--readings 10y --engine jetstream --nats nats://127.0.0.1:4222", "readings: they are"),
    ],
)
def test_the_check_notices_slips(tmp_path: pathlib.Path, options: str, advice: str) -> None:
    said = hearsay("broker", "--check-config", *options.split(), cwd=tmp_path).stderr
    assert advice in said if advice else "readings" not in said


def test_the_guard_keeps_readings_and_the_statistics_that_they_imply(cluster: Cluster) -> None:
    broker = bridges.start(cluster, "reload-guard = yes", "readings = 10y")
    for lines, kept_count in (["readings = 10y"], 0), ([], 1), ([], 1):
        bridges.configure(broker, "reload-guard = yes", *lines)
        assert broker.cli("reload").stderr.count("keeps it in force") == kept_count
        settle(broker)
        assert "warning" not in status(broker) and "will last 3650 days" in broker.cli("status").stdout
    assert broker.metric("statistics_readings_seconds") == 3650 * DAY
