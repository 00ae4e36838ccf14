"""The parts of bench/readings that read a whole file: for one query, and for an empty peer."""

import argparse
import json
import random
import shutil
import statistics
import time
from pathlib import Path

import charts
import influx
from cluster import Cluster, Http
from kit import Results
from readings_kit import DAY_MS, READINGS, START_MS, finish_work, open_broker, processor_seconds, read_house, wait_idle
from readings_rivals import copy_rows, count_values, replay

YEAR_DAYS, TOPIC_COUNT, FIELD_COUNT = 365, 144, 10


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
    results.add("a year of 1,440 series by day, processor", f"{median:.2f} s", "<= 1.5 s", median <= 1.5)


def time_fetch(folder: Path, original: Path) -> list[float]:
    """Returns the elapsed seconds, and the processor seconds of the empty broker and of its peer."""
    folder.mkdir()
    cluster = Cluster(folder)
    try:
        full, empty = cluster.make(2, args=READINGS)
        cluster.wait_linked()
        for broker in empty, full:
            broker.stop()
        shutil.rmtree(empty.data)
        shutil.copy(original, charts.path_of(full))
        full.start(ready=False).wait_ready(120)
        wait_idle(full)
        peer_began, began = processor_seconds(full.pid), time.monotonic()
        empty.start(ready=False).wait_ready(600)
        charts.settle(empty, 600)
        seconds = [time.monotonic() - began, finish_work(empty), finish_work(full) - peer_began]
        sql = "SELECT sum(count) FROM statistics_hours WHERE runs NOT NULL"  # only readings give a row its runs
        assert charts.query(charts.path_of(empty), sql) == charts.query(charts.path_of(full), sql)
        return seconds
    finally:
        cluster.close()


def measure_fetch(results: Results, folder: Path, args: argparse.Namespace) -> None:
    """Takes every fifth topic of the house, for two spans, to show that the time grows linearly.
    Like most of a year, these days are too old for rows of 5 minutes."""
    house = list(read_house(args.house))
    topics = set(sorted({topic for _, topic, _ in house})[::5])
    day = [message for message in house if message[1] in topics]
    for days in 2, 6:
        home = folder / str(days)
        replay(
            home, args.build, ((ms + (i - 60) * DAY_MS, topic, body) for i in range(days) for ms, topic, body in day)
        )
        millions = count_values(home) / 1e6
        elapsed_s, own_s, peer_s = time_fetch(home / "cluster", home / "data/statistics.db")
        name, rate = f"fetching {millions:.1f} million values", millions / elapsed_s
        results.add(name, f"{rate:.1f} million a second", ">= 20", rate >= 20)
        results.add(f"{name}, processor: broker, peer", f"{own_s:.2f} s, {peer_s:.2f} s")
