"""The part of bench/history/readings in which 50 heavy queries meet a publisher in a small container."""

import argparse
import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from support import charts, influx
from support.cluster import Broker, Cluster, Http, pause
from support.small_container import SmallContainer
from kit import Results
from readings_kit import READINGS, finish_work

MEMORY_MIB, DAYS = 128, 12
QUERIES = ["SELECT median(w) FROM meter GROUP BY time(1d) fill(none)", "SELECT percentile(w, 95) FROM meter"] * 25


def time_publish_ms(http: Http) -> float:
    pause(0.005)
    began = time.monotonic()
    assert http("POST", "/topics/lamp", b"on").status < 300
    return (time.monotonic() - began) * 1000


def is_answered(broker: Broker, text: str) -> bool:
    with Http(broker.port, timeout=120) as http:
        result = influx.ask(http, text)[0]
    assert "series" in result or "try again" in result["error"], result
    return "series" in result


def measure_crowd(results: Results, folder: Path, _: argparse.Namespace) -> None:
    cluster, start_s = Cluster(folder), charts.midnight(90)
    try:
        broker = cluster.make(1, args=READINGS, launcher=SmallContainer(folder, MEMORY_MIB << 20).launcher)[0]
        lines = (f"meter w={s * s % 9973} {start_s + s}000000000\n" for s in range(0, DAYS * charts.DAY, 10))
        charts.import_text(broker, "".join(lines), "--database", "telegraf")
        finish_work(broker)
        with Http(broker.port) as http, ThreadPoolExecutor(len(QUERIES)) as pool:
            alone_ms, crowded_ms = [time_publish_ms(http) for _ in range(300)], []
            panels = [pool.submit(is_answered, broker, text) for text in QUERIES]
            while not all(panel.done() for panel in panels):
                crowded_ms.append(time_publish_ms(http))
        mib = broker.peak_resident_kib() / 1024
    finally:
        cluster.close()
    results.add(f"answers to {len(QUERIES)} heavy queries at once", str(sum(panel.result() for panel in panels)))
    results.add("most resident memory", f"{mib:.0f} MiB", f"< {MEMORY_MIB} MiB", mib < MEMORY_MIB)
    for name, times_ms in ("alone", alone_ms), ("beside the queries", crowded_ms):
        percentiles = statistics.quantiles(times_ms, n=100, method="inclusive")
        figure = f"{percentiles[49]:.1f} ms, {percentiles[98]:.1f} ms, {max(times_ms):.1f} ms"
        results.add(f"a publish {name}: median, 99 %, slowest", figure)
