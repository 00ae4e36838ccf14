"""The parts of bench/history/readings that compare Hearsay with an earlier release, or with itself under a larger load."""

import argparse
import itertools
import json
import random
import shutil
import statistics
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from support import charts
from support.clocks import Machine
from support.cluster import BIN, Broker, Cluster, Http, pause
from kit import Results
from readings_kit import (
    DAY_MS,
    READINGS,
    ROWS,
    START_MS,
    finish_work,
    open_broker,
    publish,
    read_house,
    time_in_turns,
    time_ms,
    wait_idle,
)

YEAR_HOURS = 365 * 24
COMMIT_S = 10  # a broker collects a house's messages for this long


def import_hours(broker: Broker, hours_ago: range) -> None:
    """Gives each of 20 series a reading in each of these hours."""
    now, noise = int(time.time()), random.Random(1)
    lines = ["time" + "".join(f",plug/{i}#power" for i in range(20))]
    for hour in reversed(hours_ago):
        lines.append(str(now - hour * 3600) + "".join(f",{noise.random() * 100:.1f}" for _ in range(20)))
    charts.import_text(broker, "\n".join(lines) + "\n")
    finish_work(broker)


def time_chart_ms(broker: Broker, query: str) -> float:
    with Http(broker.port) as http:
        return time_ms(http, "/series/" + query, b'"mean"')


def measure_years(results: Results, folder: Path, _: argparse.Namespace) -> None:
    with open_broker(folder / "one", READINGS) as one, open_broker(folder / "ten", READINGS) as ten:
        import_hours(one, range(YEAR_HOURS))
        for year in reversed(range(10)):
            import_hours(ten, range(year * YEAR_HOURS, (year + 1) * YEAR_HOURS))
        with Http(one.port) as first, Http(ten.port) as second:
            times = time_in_turns(
                [(first, one.pid), (second, ten.pid)], [["/series/plug/7?field=power&since=365d"]] * 2, b'"mean"'
            )
        for kind, (one_ms, ten_ms) in times.items():
            results.add(f"a year of one series, {kind}", f"{one_ms:.1f} ms", "<= 30 ms", one_ms <= 30)
            results.add("the same with ten years in the file", f"{ten_ms:.1f} ms", "< 2 x", ten_ms < 2 * one_ms)

        charts.publish(ten, [("hall", i, time.time() - 10 * i) for i in range(360)])
        waits_ms = []
        with ThreadPoolExecutor(12) as pool:
            panels = [pool.submit(time_chart_ms, ten, "plug/+?field=power&since=365d") for _ in range(5 * 12)]
            while not all(panel.done() for panel in panels):
                pause(0.02)
                waits_ms.append(time_chart_ms(ten, "hall?since=1h"))
        panel_ms = statistics.median(panel.result() for panel in panels)
        results.add("12 panels at once, each with a year of 20 series", f"{panel_ms:.0f} ms")
        figure = f"{statistics.median(waits_ms):.0f} ms, {max(waits_ms):.0f} ms"
        results.add("a chart of an hour meanwhile: median, slowest", figure, "<= 100 ms", max(waits_ms) <= 100)


def measure_running(results: Results, folder: Path, args: argparse.Namespace) -> None:
    clock = Machine(folder)
    clock.set_clock(START_MS // 1000 - int(time.time()))
    with (
        open_broker(folder / "new", READINGS, env=clock.env) as new,
        open_broker(folder / "old", ROWS, args.earlier, clock.env) as old,
    ):
        brokers, seconds = [new, old], 0
        for tick, messages in itertools.groupby(read_house(args.house), lambda message: message[0] // 1000 // COMMIT_S):
            clock.sleep(max(0, tick * COMMIT_S - int(time.time()) - clock.wrong - clock.slept))
            publish(brokers, ({"topic": topic, "body": body} for _, topic, body in messages))
            seconds += COMMIT_S
            if tick * COMMIT_S % charts.HOUR == 90:  # in real time, the work on the last hour would be over
                wait_idle(new)
        clock.sleep(charts.DAY)  # the blocks of the day are merged when it has ended
        for broker in brokers:
            broker.publish("end", "1")
            charts.settle(broker)
            finish_work(broker)

        def read_daily_gb(metric: str) -> list[float]:
            return [broker.metric(metric) * charts.DAY / seconds / 1e9 for broker in brokers]

        log, kept = read_daily_gb("disk_written_bytes_total"), read_daily_gb("statistics_written_bytes_total")
        now, before = log[0] + kept[0], log[1] + kept[1]
        results.add("written a day: now, earlier", f"{now:.2f} GB, {before:.2f} GB", "<= +15 %", now <= 1.15 * before)
        results.add("of that, by the statistics", f"{kept[0]:.2f} GB, {kept[1]:.2f} GB")
        now, before = (broker.peak_resident_kib() / 1024 for broker in brokers)
        results.add(
            "most resident memory: now, earlier", f"{now:.1f} MiB, {before:.1f} MiB", "<= +16 MiB", now <= before + 16
        )


def make_meters(topic_count: int, rounds: int) -> Iterator[dict[str, str]]:
    noise = random.Random(1)
    bodies = [json.dumps({f"field{k}": round(noise.gauss(50 * k, 3), 1) for k in range(10)}) for _ in range(1000)]
    return ({"topic": f"meter/{i}", "body": noise.choice(bodies)} for _ in range(rounds) for i in range(topic_count))


def measure_counting(results: Results, folder: Path, args: argparse.Namespace) -> None:
    """Both programs count copies of one log."""
    topic_count, rounds = 9000, 40
    with open_broker(folder / "log", [], args.earlier) as broker:
        publish([broker], make_meters(topic_count, rounds))

    def measure_rate(program: str, options: list[str]) -> float:
        shutil.copytree(folder / "log", folder / "copy")
        with open_broker(folder / "copy", options, program) as broker:
            seconds = finish_work(broker)
            assert sum(charts.points(broker, "meter/8999", "field=field9&since=1d", "count")) == rounds
        shutil.rmtree(folder / "copy")
        return topic_count * rounds / seconds

    pairs = [(measure_rate(BIN, READINGS), measure_rate(args.earlier, ROWS)) for _ in range(5)]
    now, before = (float(statistics.median(rates)) for rates in zip(*pairs))
    results.add(
        "messages counted a processor second: now, earlier",
        f"{now:,.0f}, {before:,.0f}",
        ">= 0.7 x",
        now >= 0.7 * before,
    )


def time_fetch_and_deletion(folder: Path, topic_count: int) -> tuple[float, float]:
    """Returns the processor seconds of both brokers.  The log has lost the messages by then."""
    folder.mkdir()
    cluster, rounds = Cluster(folder), 10
    try:
        first, second = cluster.make(2, args=READINGS)

        def delete(*options: str) -> None:
            done = first.cli("delete", "--yes", "--timeout", "5m", "--topic", "meter/#", *options, timeout=300)
            assert done.returncode == 0, done

        cluster.wait_linked()
        publish([first], make_meters(topic_count, rounds))
        delete("--messages-only")
        second.stop()
        shutil.rmtree(second.data)
        began = finish_work(first)
        second.start(ready=False).wait_ready(300)
        fetched = finish_work(second) + finish_work(first)
        assert (
            sum(charts.points(second, f"meter/{topic_count - 1}", "field=field9&since=1h&step=7s", "count")) == rounds
        )
        delete()
        deleted = finish_work(second) + finish_work(first)
        assert charts.listed(first) == charts.listed(second) == []
        return fetched - began, deleted - fetched
    finally:
        cluster.close()


def measure_scaling(results: Results, folder: Path, _: argparse.Namespace) -> None:
    times = [time_fetch_and_deletion(folder / str(count), count) for count in (900, 9000)]
    for name, few, many in zip(("fetching", "deleting"), *times):
        results.add(f"{name} 9,000 and 90,000 series", f"{few:.2f} s, {many:.2f} s", "<= 12 x", many <= 12 * few)


def measure_floods(results: Results, folder: Path, _: argparse.Namespace) -> None:
    """The times include merging the blocks.  A small tail keeps the log's cache out of the memory."""
    noise, now_ms = random.Random(1), int(time.time() * 1000)
    floods: dict[str, Callable[[], dict[str, Any]]] = {
        "numbers": lambda: {"body": str(noise.randrange(1000))},
        "new texts": lambda: {"body": "x" + noise.randbytes(30).hex()},
        "different hours": lambda: {"body": "1", "meta": {"bridge-time": str(now_ms - noise.randrange(364 * DAY_MS))}},
        "times of a day": lambda: {"body": "1", "meta": {"bridge-time": str(START_MS + noise.randrange(DAY_MS))}},
    }
    clock = Machine(folder)
    for name, make_message in floods.items():
        seconds, mib = [], []
        for count in (200_000, 800_000):
            clock.sleep(-clock.slept)
            with open_broker(folder / f"{name}{count}", [*READINGS, "--tail-bytes", "4M"], env=clock.env) as broker:
                publish([broker], ({"topic": "flood", **make_message()} for _ in range(count)))
                finish_work(broker)
                clock.sleep(charts.DAY)
                broker.publish("end", "1")
                charts.settle(broker)
                seconds.append(finish_work(broker))
                mib.append(broker.peak_resident_kib() / 1024)
        results.add(
            f"200,000 and 800,000 {name}: time",
            "{:.2f} s, {:.2f} s".format(*seconds),
            "<= 6 x",
            seconds[1] <= 6 * seconds[0],
        )
        results.add(
            f"200,000 and 800,000 {name}: memory",
            "{:.0f} MiB, {:.0f} MiB".format(*mib),
            "<= +16 MiB",
            mib[1] <= mib[0] + 16,
        )
