"""The parts of bench/history/readings that give the same values to Hearsay, InfluxDB and VictoriaMetrics."""

import argparse
import contextlib
import os
import random
import re
import sqlite3
import subprocess
import urllib.parse
from collections.abc import Iterable, Iterator
from pathlib import Path

from support import charts, influx
from support.cluster import ROOT, Http, free_ports, pause, port_is_free, wait_for
from kit import Results
from readings_kit import (
    DAY_MS,
    READINGS,
    START_MS,
    Message,
    Server,
    finish_work,
    open_broker,
    read_house,
    read_traces,
    time_in_turns,
)

VICTORIA = f"{ROOT}/build/victoria-metrics/usr/bin/victoria-metrics"
BLOCK_TABLES = ["blocks", "ids", "sizes", "untidy"]


def replay(folder: Path, build: str, messages: Iterable[Message]) -> None:
    """Writes data/statistics.db, and the file `lines` with the same values."""
    (folder / "data").mkdir(parents=True)
    command = [f"{build}/bench/history/replay", f"{folder}/data/statistics.db"]
    with open(folder / "lines", "w") as out, subprocess.Popen(
        command, stdin=subprocess.PIPE, stdout=out, text=True
    ) as process:
        assert process.stdin
        process.stdin.writelines(f"{ms}\t{topic}\t{body}\n" for ms, topic, body in messages)
    assert process.returncode == 0


def copy_rows(folder: Path, days_ago: range, condition: str = "true") -> None:
    """Copies the hours of the recorded day to earlier days, for the series that meet the condition."""
    day = START_MS // DAY_MS
    rows = f"statistics_hours WHERE day = {day} AND series IN (SELECT id FROM statistics_series WHERE {condition})"
    with contextlib.closing(sqlite3.connect(folder / "data/statistics.db")) as db:
        db.executescript(
            f"PRAGMA journal_mode = OFF; CREATE TEMP TABLE copy AS SELECT * FROM {rows}; DELETE FROM {rows}"
        )
        columns = ", ".join(name for (name,) in db.execute("SELECT name FROM pragma_table_info('copy') WHERE cid > 0"))
        for ago in [*days_ago, 0]:  # in the order of time, as a broker writes them
            db.execute(f"INSERT INTO statistics_hours SELECT day - {ago}, {columns} FROM copy")
        db.execute(f"UPDATE statistics_series SET first_day = min(first_day, {day - days_ago[0]}) WHERE {condition}")
        db.commit()


def query_number(folder: Path, sql: str) -> int:
    return charts.query(f"{folder}/data/statistics.db", sql)[0][0]


def count_page_bytes(folder: Path, tables: list[str]) -> int:
    """Includes the indexes of the tables, and the unused parts of all pages."""
    names = ", ".join(f"'statistics_{table}'" for table in tables)
    return query_number(
        folder, f"SELECT sum(pgsize) FROM dbstat JOIN sqlite_schema USING (name) WHERE tbl_name IN ({names})"
    )


def count_file_bytes(folder: Path, pattern: str) -> int:
    total = 0
    for path in folder.glob(pattern):
        with contextlib.suppress(FileNotFoundError):
            total += path.stat().st_size if path.is_file() else 0
    return total


def send_lines(http: Http, folder: Path) -> None:
    with open(folder / "lines") as lines:
        while chunk := lines.readlines(2 << 20):
            influx.write(http, chunk)


@contextlib.contextmanager
def open_influx(folder: Path) -> Iterator[Server]:
    """Yields when InfluxDB has moved all values from its WAL into its compressed files."""
    with influx.influxd(f"{folder}/influx") as http:
        send_lines(http, folder)
        wait_for(lambda: count_file_bytes(folder, "influx/**/*.wal") == 0, 600, "InfluxDB's WAL")
        wait_for(lambda: not any(folder.glob("influx/**/*.tmp")), 600, "InfluxDB's compaction")
        yield http, int(subprocess.check_output(["pgrep", "--parent", str(os.getpid()), "influxd"]))


def read_victoria_metric(http: Http, name: str) -> int:
    text = http("GET", "/metrics").body.decode()
    return sum(map(int, re.findall(rf'^vm_{name}{{type="storage/\w+"}} (\d+)', text, re.M)))


def merge_victoria(http: Http, value_count: int) -> None:
    """Waits until VictoriaMetrics has all values, and merging leaves no fewer parts."""
    part_counts = [0]

    def is_merged() -> bool:
        http("GET", "/internal/force_flush")
        http("GET", "/internal/force_merge")
        pause(2)  # the metrics are cached for a second
        part_counts.append(read_victoria_metric(http, "parts"))
        is_idle = read_victoria_metric(http, "active_merges") == 0 and part_counts[-1] == part_counts[-2]
        return is_idle and read_victoria_metric(http, "rows") == value_count

    wait_for(is_merged, 300, "VictoriaMetrics to merge all values")


@contextlib.contextmanager
def open_victoria(folder: Path, value_count: int) -> Iterator[Server]:
    [port] = free_ports(1)
    command = [
        influx.need(VICTORIA),
        f"-httpListenAddr=127.0.0.1:{port}",
        f"-storageDataPath={folder}/victoria",
        "-retentionPeriod=1y",
        "-http.idleConnTimeout=1h",
        "-http.connTimeout=1h",
        "-loggerLevel=ERROR",
    ]
    with subprocess.Popen(command) as process, Http(port, timeout=120) as http:
        try:
            wait_for(lambda: not port_is_free(port), 60, "VictoriaMetrics")
            send_lines(http, folder)
            merge_victoria(http, value_count)
            yield http, process.pid
        finally:
            process.kill()


def count_values(folder: Path) -> int:
    assert query_number(folder, "SELECT count(*) FROM statistics_untidy") == 0, "some blocks are not merged"
    return query_number(folder, "SELECT sum(count) FROM statistics WHERE seconds = 3600")


def compare_sizes(results: Results, folder: Path, name: str) -> tuple[int, float]:
    """Returns the number of values, and VictoriaMetrics' bytes for each."""
    count = count_values(folder)
    ours = count_page_bytes(folder, BLOCK_TABLES) / count
    with open_victoria(folder, count) as (http, _):
        victoria = read_victoria_metric(http, "data_size_bytes") / count  # without the index of the series' names
    results.add(f"{name}: values", f"{count:,}")
    results.add(
        f"{name}: bytes a value in Hearsay, VictoriaMetrics", f"{ours:.2f}, {victoria:.2f}", "less", ours < victoria
    )
    results.add(f"{name}: bytes a value in InfluxDB", f"{count_file_bytes(folder, 'influx/**/*.tsm') / count:.2f}")
    return count, victoria


def make_query(columns: str, topics: list[str], step: str, days: int = 1) -> str:
    """The range ends with the recorded day.  As in Grafana, its ends lie inside a step."""
    from_ms = START_MS - (days - 1) * DAY_MS + 1234
    choice = f"= '{topics[0]}'" if len(topics) == 1 else "=~ /^(" + "|".join(topics).replace("/", r"\/") + ")$/"
    text = f"SELECT {columns} FROM mqtt_consumer WHERE topic {choice} AND time >= {from_ms}ms "
    text += f"AND time <= {START_MS + DAY_MS - 1234}ms GROUP BY time({step}), topic fill(null)"
    return "/query?db=telegraf&epoch=ms&q=" + urllib.parse.quote(text)


def compare_series(results: Results, name: str, servers: list[Server], topic: str, field: str, step: str) -> None:
    counts = [http("GET", make_query(f"count({field})", [topic], step)).json() for http, _ in servers]
    assert counts[0] == counts[1], "the two servers have different readings"
    paths = [make_query(f"mean({field})", [topic], step)]
    for kind, (ours, theirs) in time_in_turns(servers, [paths, paths], b'"values"').items():
        results.add(f"{name}, {kind}: Hearsay, InfluxDB", f"{ours:.1f} ms, {theirs:.1f} ms", "less", ours < theirs)


def measure_house(results: Results, folder: Path, args: argparse.Namespace) -> None:
    """The query expects the topic of a Shelly."""
    replay(folder, args.build, read_house(args.house))
    with open_influx(folder) as reference:
        count, _ = compare_sizes(results, folder, "house")
        each = count_page_bytes(folder, BLOCK_TABLES) / count
        results.add("house: bytes a value", f"{each:.2f}", "<= 1.2", each <= 1.2)
        days = query_number(folder, "SELECT count(DISTINCT step) FROM statistics_steps") / 288
        for tables, kept_days in ((BLOCK_TABLES, 365), (["hours"], 365), (["steps"], 30)):
            results.add(
                f"house: the {tables[0]} of {kept_days} days",
                f"{count_page_bytes(folder, tables) / days * kept_days / 1e9:.2f} GB",
            )
        with open_broker(folder, READINGS) as broker, Http(broker.port) as http:
            charts.settle(broker)
            topic = min(topic for topic, _ in charts.listed(broker) if topic.startswith("shelly"))
            compare_series(results, "a day in steps of 10 s", [(http, broker.pid), reference], topic, "apower", "10s")


def measure_odd_steps(results: Results, folder: Path, args: argparse.Namespace) -> None:
    noise = random.Random(1)
    times = (START_MS + i * DAY_MS // 50_000 + noise.randrange(100) for i in range(50_000))
    replay(folder, args.build, ((ms, "meter", f"{noise.gauss(400, 8):.1f}") for ms in times))
    with open_influx(folder) as reference, open_broker(folder, READINGS) as broker, Http(broker.port) as http:
        charts.settle(broker)
        compare_series(results, "300 odd steps", [(http, broker.pid), reference], "meter", "value", "289s")


def measure_newest(results: Results, folder: Path, args: argparse.Namespace) -> None:
    """All hosts report at the same times, as they do with Telegraf."""
    lines = (f"cpu,host=h{host} load={i} {START_MS + i * 60_000}000000\n" for i in range(40) for host in range(5000))
    (folder / "lines").write_text("".join(lines))
    paths = ["/query?db=telegraf&epoch=ms&q=" + urllib.parse.quote("SELECT * FROM cpu ORDER BY time DESC LIMIT 1")]
    with open_influx(folder) as reference, open_broker(folder, READINGS) as broker:
        with Http(broker.port, timeout=120) as http:
            send_lines(http, folder)
        finish_work(broker)
        with Http(broker.port) as http:
            times = time_in_turns([(http, broker.pid), reference], [paths, paths], b",39]]")
    for kind, (ours, theirs) in times.items():
        figure = f"{ours:.1f} ms, {theirs:.1f} ms"
        results.add(f"the newest of 5,000 series, {kind}: Hearsay, InfluxDB", figure, "less", ours < theirs)


def measure_traces(results: Results, folder: Path, args: argparse.Namespace) -> None:
    replay(folder, args.build, read_traces(args.traces))
    with open_influx(folder):
        count, victoria = compare_sizes(results, folder, "traces")
    with open_broker(folder / "imported", READINGS) as broker:
        charts.import_text(broker, (folder / "lines").read_bytes())
        finish_work(broker)
        finish_work(broker.restart())  # a start begins a round of merging
    assert count_values(folder / "imported") == count
    ours = count_page_bytes(folder / "imported", BLOCK_TABLES) / count
    results.add("traces: bytes a value in Hearsay after an import", f"{ours:.2f}", f"< {victoria:.2f}", ours < victoria)
