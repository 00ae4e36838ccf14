"""The part of bench/history/readings that writes the same batches of line protocol to Hearsay and to InfluxDB."""

import argparse
import os
import random
import subprocess
import time
from pathlib import Path

from support import influx
from support.cluster import Http
from kit import Results
from readings_kit import READINGS, open_broker

BATCH_LINES, LINE_COUNT = 5000, 1_000_000


def make_batches(sensor_count: int) -> list[str]:
    """Each sensor sends three fields every ten seconds, until now."""
    noise, start_s = random.Random(1), int(time.time()) - 10 * LINE_COUNT // sensor_count
    lines = [
        f"air,room=r{i % 10},sensor=s{i % sensor_count} temperature={noise.gauss(21, 2):.2f},"
        f"humidity={noise.gauss(50, 5):.1f},battery={noise.randrange(100)}i "
        f"{start_s + i // sensor_count * 10}000000000\n"
        for i in range(LINE_COUNT)
    ]
    return ["".join(lines[i : i + BATCH_LINES]) for i in range(0, LINE_COUNT, BATCH_LINES)]


def write_batches(http: Http, pid: int, batches: list[str]) -> list[float]:
    """Returns the elapsed seconds and the server's processor seconds, and its most resident MiB."""
    began = time.monotonic()
    for batch in batches:
        influx.write(http, [batch])
    elapsed_s = time.monotonic() - began
    ticks = sum(map(int, Path(f"/proc/{pid}/stat").read_text().split()[13:15]))
    peak_kib = int(Path(f"/proc/{pid}/status").read_text().split("VmHWM:")[1].split()[0])
    assert influx.rows(http, "SELECT count(battery) FROM air") == [[0, LINE_COUNT]]
    return [elapsed_s, ticks / os.sysconf("SC_CLK_TCK"), peak_kib / 1024]


def measure_writes(results: Results, folder: Path, args: argparse.Namespace) -> None:
    for sensor_count in 100, 5000:
        batches = make_batches(sensor_count)
        with influx.influxd(f"{folder}/influx-{sensor_count}") as http:
            pid = int(subprocess.check_output(["pgrep", "--parent", str(os.getpid()), "influxd"]))
            theirs = write_batches(http, pid, batches)
        with open_broker(folder / str(sensor_count), READINGS) as broker, Http(broker.port) as http:
            ours = write_batches(http, broker.pid, batches)
        for what, own, other in zip(["seconds", "processor seconds", "MiB"], ours, theirs):
            results.add(f"writes: {sensor_count} sensors, {what}", f"{own:.1f}", f"<= {other:.1f}", own <= other)


def time_one_timestamp(folder: Path, count: int, batch_lines: int) -> float:
    """Returns the processor seconds for writing the points and reading the last one."""
    at_ns = (int(time.time()) - 7200) * 10**9
    with open_broker(folder, [*READINGS, "--max-message", "16M"]) as broker, Http(broker.port, timeout=600) as http:
        began_s = broker.cpu_seconds()
        for first in range(0, count, batch_lines):
            influx.write(http, [f"meter v={i} {at_ns}\n" for i in range(first, first + batch_lines)])
        assert [row[1] for row in influx.rows(http, "SELECT v FROM meter")] == [count - 1]
        return float(broker.cpu_seconds() - began_s)


def measure_one_timestamp(results: Results, folder: Path, args: argparse.Namespace) -> None:
    for name, batch_lines in ("one request", 0), ("many requests", BATCH_LINES):
        few, many = (time_one_timestamp(folder / f"{name} {n}", n, batch_lines or n) for n in (30_000, 300_000))
        results.add(f"one-time: {name}, processor seconds", f"{few:.2f} and {many:.2f}", "<= 15 x", many <= 15 * few)
