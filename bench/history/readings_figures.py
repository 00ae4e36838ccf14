"""The parts of bench/history/readings for the figures that respect time: their speed, and their error on real traces."""

import argparse
import contextlib
import itertools
import json
import random
import sqlite3
from collections.abc import Iterator
from pathlib import Path

from support import charts
from support.charts import DAY, HOUR
from support.cluster import Broker, Http
from kit import Results
from readings_kit import READINGS, START_MS, finish_work, open_broker, read_trace, time_in_turns

TRACE_DAYS = 4
FIRST = charts.midnight(TRACE_DAYS + 1)
END = FIRST + TRACE_DAYS * DAY
METER_WH = 1_500_000

Zoom = tuple[int, int, int]  # the range and its step, in seconds
ROW_ZOOMS = [(FIRST, END, HOUR), (FIRST + DAY, FIRST + 2 * DAY, DAY), (END - 1826 * DAY, END, 7 * DAY)]
FINE_ZOOMS = [(FIRST + 42 * HOUR + 17, FIRST + 43 * HOUR + 17, 10), (FIRST + DAY, FIRST + 2 * DAY, 300)]


def measure_speed(results: Results, folder: Path, _: argparse.Namespace) -> None:
    noise, wh, lines = random.Random(1), METER_WH, ["time,power,energy"]
    for second in range(charts.midnight(366), charts.midnight(0), 300):
        watts = int(noise.expovariate(1 / 400))
        wh += watts // 12
        lines.append(f"{second},{watts},{wh / 1000}")
    with open_broker(folder, READINGS) as broker:
        charts.import_text(broker, "\n".join(lines) + "\n", "--topic", "plug")
        finish_work(broker)
        for field, step in itertools.product(("energy", "power"), ("1d", "1h")):
            with Http(broker.port) as http:
                path = f"/series/plug?field={field}&since=365d&step={step}&with=average,increase"
                [ms] = time_in_turns([(http, broker.pid)], [[path]], b'"increase"')["processor"]
            results.add(f"a year of {field} with both figures, step {step}", f"{ms:.1f} ms", "<= 60 ms", ms <= 60)


def read_watts(kind: Path) -> list[int]:
    """Returns the power in each second of some recorded days, one after another."""
    watts = [0]
    for path in itertools.islice(itertools.cycle(sorted(kind.glob("*.csv"))), TRACE_DAYS):
        day = {(ms - START_MS) // 1000: json.loads(body)["power"] for ms, _, body in read_trace(path)}
        for second in range(DAY):
            watts.append(day.get(second, watts[-1]))
    return watts[1:]


def report_changes(watts: list[int], wh: list[int]) -> Iterator[str]:
    """A plug reports the changes of its power, and each minute those of three meters: one is sound, one restarts at
    midnight, and one says 0 for a minute in every second hour in which the appliance is off."""
    before: list[float] = [-1] * 4
    for second, power in enumerate(watts):
        if second % 60 != 0 and power == before[0]:
            continue
        total = (METER_WH + wh[second]) / 1000
        today = wh[second] - wh[max(second // DAY * DAY - 1, 0)]
        is_zero = second % (2 * HOUR) == 1800 and wh[second] == wh[second - 1]
        values = [power, total, today, 0 if is_zero else total] if second % 60 == 0 else [power, *before[1:]]
        if values != before:
            yield f"{FIRST + second}," + ",".join("" if new == old else str(new) for new, old in zip(values, before))
        before = values


def find_errors(broker: Broker, topic: str, watts: list[int], wh: list[int], zoom: Zoom) -> Iterator[tuple[float, str]]:
    """Yields the relative error of each point, and of each whole range."""
    since, until, step = zoom
    query = f"since={since}000&until={until}000&step={step}s&with=average,increase"
    found = charts.series(broker, topic, query + "&field=power&field=total&field=today&field=faulty")["series"]
    assert len(found) == 4, found
    starts = range(max(since, FIRST) // step * step, until, step)
    for one in found:
        spans = [(since, until), *((start, start + step) for start in starts)]
        for point, (start, end) in zip([one, *one["points"]], spans, strict=True):
            start, end = max(start, since, FIRST) - FIRST, min(end, until) - FIRST
            if one["field"] == "power":
                got, truth = point["average"], sum(watts[start:end]) / (end - start)
            else:
                got = point["increase"] * (1 if one["field"] == "today" else 1000)
                truth = wh[end - 1] - wh[max(start - 1, 0)]
            yield abs(got - truth) / (truth or 1), f"{topic} {one['field']}"


def measure_errors(results: Results, folder: Path, args: argparse.Namespace) -> None:
    errors: dict[str, list[tuple[float, str]]] = {"readings": [], "rows alone": []}
    for kind in sorted(path for path in Path(args.traces).iterdir() if any(path.glob("*.csv"))):
        watts = read_watts(kind)
        joules = [0, *itertools.accumulate(watts)]
        wh = [joules[second // 60 * 60] // HOUR for second in range(len(watts))]
        with open_broker(folder / kind.name, READINGS) as broker:
            lines = ["time,power,total,today,faulty", *report_changes(watts, wh), ""]
            charts.import_text(broker, "\n".join(lines), "--topic", kind.name)
            for zoom in ROW_ZOOMS + FINE_ZOOMS:
                errors["readings"] += find_errors(broker, kind.name, watts, wh, zoom)
        with contextlib.closing(sqlite3.connect(charts.path_of(broker))) as db, db:
            db.execute("DELETE FROM statistics_blocks")
        with open_broker(folder / kind.name, READINGS) as broker:
            for zoom in ROW_ZOOMS:
                errors["rows alone"] += find_errors(broker, kind.name, watts, wh, zoom)
    for source, found in errors.items():
        wrong = sorted({name for error, name in found if error > 0.01})
        figure = ", ".join([f"{100 * max(found)[0]:.4f} %", *wrong])
        results.add(f"the largest error of {len(found):,} figures from {source}", figure, "<= 1 %", not wrong)
