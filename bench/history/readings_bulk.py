"""The parts of bench/history/readings that read a whole file: for one query, and for an empty peer."""

import argparse
import contextlib
import json
import os
import random
import shutil
import sqlite3
import statistics
import time
from pathlib import Path

from support import charts, influx
from support.cluster import Cluster, Http
from kit import Results
from readings_kit import DAY_MS, READINGS, START_MS, finish_work, open_broker, processor_seconds, read_house, wait_idle
from readings_rivals import copy_rows, count_values, replay

YEAR_DAYS, TOPIC_COUNT, FIELD_COUNT = 365, 144, 10
# With longer limits than those of bench/history/replay, the full broker would fetch everything back from the empty one.
REPLAY_LIMITS = ["--statistics", "3650d", "--readings", "3650d"]


def make_year(folder: Path, build: str) -> None:
    """Copies the rows of one day to the rest of a year.  A query of whole days reads no blocks."""
    noise = random.Random(1)
    messages = (
        (ms, f"meter/{i}", json.dumps({f"field{k}": round(noise.gauss(50 * k, 3), 1) for k in range(FIELD_COUNT)}))
        for ms in range(START_MS, START_MS + DAY_MS, 300_000)
        for i in range(TOPIC_COUNT)
    )
    replay(folder, build, messages)
    copy_rows(folder, range(YEAR_DAYS - 1, 0, -1))


def measure_wide(results: Results, folder: Path, args: argparse.Namespace) -> None:
    make_year(folder, args.build)
    until_ms = START_MS + DAY_MS
    text = f"SELECT mean(*) FROM mqtt_consumer WHERE time >= {until_ms - YEAR_DAYS * DAY_MS}ms "
    text += f"AND time < {until_ms}ms GROUP BY time(1d), topic"
    with open_broker(folder, READINGS) as broker, Http(broker.port, timeout=1200) as http:
        seconds = []
        for _ in range(3):
            began = finish_work(broker)
            rows = influx.rows(http, text)
            seconds.append(processor_seconds(broker.pid) - began)
            assert sum(value is not None for row in rows for value in row[1:]) == YEAR_DAYS * TOPIC_COUNT * FIELD_COUNT
    median = statistics.median(seconds)
    results.add("a year of 1,440 series by day, processor", f"{median:.2f} s")


def time_fetch(folder: Path, original: Path) -> list[float]:
    """Returns the elapsed seconds, and the processor seconds of the empty broker and of its peer."""
    folder.mkdir()
    cluster = Cluster(folder)
    try:
        full, empty = cluster.make(2, args=REPLAY_LIMITS)
        cluster.wait_linked()
        for broker in empty, full:
            broker.stop()
        shutil.rmtree(empty.data)
        shutil.copy(original, charts.path_of(full))
        full.start(ready=False).wait_ready(120)
        wait_idle(full)
        assert charts.status(full)["hole_hours"] == 0, "the full broker wants to fetch, too"
        peer_began, began = processor_seconds(full.pid), time.monotonic()
        empty.start(ready=False).wait_ready(600)
        charts.settle(empty, 600)
        seconds = [time.monotonic() - began, finish_work(empty), finish_work(full) - peer_began]
        sql = "SELECT sum(count) FROM statistics_hours WHERE runs NOT NULL"  # only readings give a row its runs
        assert charts.query(charts.path_of(empty), sql) == charts.query(charts.path_of(full), sql)
        return seconds
    finally:
        cluster.close()
        shutil.rmtree(folder)


def replay_days(folder: Path, args: argparse.Namespace) -> None:
    """Repeats the house's day on days that are spread evenly over the last year.  So about a twelfth
    of them are young enough for rows of 5 minutes, as in a whole year."""
    topics = set(sorted({topic for _, topic, _ in read_house(args.house)})[:: args.fetch_every])
    day = [message for message in read_house(args.house) if message[1] in topics]
    ages_ms = [i * YEAR_DAYS // args.fetch_days * DAY_MS for i in reversed(range(args.fetch_days))]
    (folder / "lines").symlink_to(os.devnull)  # no other database needs the values
    replay(folder, args.build, ((ms - age_ms, topic, body) for age_ms in ages_ms for ms, topic, body in day))
    with contextlib.closing(sqlite3.connect(folder / "data/statistics.db")) as db:
        # A new file wants the rows of its peers, which a member would have fetched a year ago.
        db.executescript("UPDATE statistics_state SET value = 0 WHERE name IN ('hole_from_ms', 'hole_until_ms')")


def measure_fetch(results: Results, folder: Path, args: argparse.Namespace) -> None:
    """The time runs from the start of the empty broker until it has committed all readings and rows.
    Only numbers count as values, although the texts are fetched too."""
    replay_days(folder, args)
    millions = count_values(folder) / 1e6
    runs = [time_fetch(folder / "cluster", folder / "data/statistics.db") for _ in range(3)]
    elapsed_s, own_s, peer_s = (statistics.median(run[i] for run in runs) for i in range(3))
    name, rate = f"fetching {millions:.1f} million values", millions / elapsed_s
    results.add(name, f"{rate:.1f} million a second", ">= 20", rate >= 20)
    results.add(f"{name}, processor: broker, peer", f"{own_s:.2f} s, {peer_s:.2f} s")
