"""The parts of bench/history/readings that load a dashboard of 20 panels, one panel after another.

The panels expect the topics of Tasmota, Shelly, Zigbee2MQTT, ESPHome and Victron."""

import argparse
import itertools
import json
import re
import urllib.parse
from pathlib import Path

from support import charts
from support.cluster import Http
from kit import Results
from readings_kit import DAY_MS, READINGS, START_MS, Server, finish_work, open_broker, read_house, time_in_turns
from readings_rivals import (
    copy_rows,
    count_values,
    make_query,
    merge_victoria,
    open_influx,
    open_victoria,
    replay,
    send_lines,
)

MONTH_DAYS = 30
INNER_DAYS_AGO = range(MONTH_DAYS - 2, 0, -1)
CALL = re.compile(r'(\w+)\("(\w+)"\)')
# What a panel selects, the pattern of its topics, and how many of those it shows.
PANELS = [
    ('mean("value")', "Ac/L1", 1),
    ('mean("value")', "Ac/L2", 1),
    ('max("value")', "Ac/L3", 1),
    ('mean("value")', "^N/", 3),
    ('mean("apower")', "^shelly", 1),
    ('min("voltage"), max("voltage")', "^shelly", 1),
    ('mean("apower")', "^shelly", 8),
    ('non_negative_difference(last("aenergy_total"))', "^shelly", 1),
    ('mean("temperature_tC")', "^shelly", 4),
    ('mean("ENERGY_Power")', "^tele", 1),
    ('mean("ENERGY_Power")', "^tele", 10),
    ('max("ENERGY_Current")', "^tele", 1),
    ('last("ENERGY_Today")', "^tele", 5),
    ('mean("ENERGY_Voltage")', "^tele", 1),
    ('mean("value")', "^esphome", 1),
    ('moving_average(mean("value"), 6)', "^esphome", 1),
    ('mean("temperature")', "climate", 6),
    ('mean("humidity")', "climate", 6),
    ('mean("temperature"), mean("humidity")', "climate", 1),
    ('min("battery")', "climate", 3),
]

Panel = tuple[str, list[str]]  # what it selects, and its topics


def choose_panels(house: str) -> list[Panel]:
    topics = sorted({topic for _, topic, _ in itertools.islice(read_house(house), 50_000)})
    return [(columns, [t for t in topics if re.search(pattern, t)][:count]) for columns, pattern, count in PANELS]


def list_series(panels: list[Panel]) -> set[tuple[str, str]]:
    return {(topic, field) for columns, topics in panels for topic in topics for _, field in CALL.findall(columns)}


def make_month(folder: Path, args: argparse.Namespace, panels: list[Panel]) -> int:
    """The last day has the whole house, and the first has the panels' topics.  The days between get
    copies of the panels' rows, since a query in steps of an hour reads blocks only at its ends.
    Returns the number of values without these copies."""
    shown = {topic for topic, _ in list_series(panels)}
    house = list(read_house(args.house))
    first = [(ms - (MONTH_DAYS - 1) * DAY_MS, topic, body) for ms, topic, body in house if topic in shown]
    replay(folder, args.build, first + house)
    count = count_values(folder)
    names = ", ".join(f"'{topic}#{field}'" for topic, field in list_series(panels))
    copy_rows(
        folder, INNER_DAYS_AGO, f"topic || '#' || iif(field = '', 'value', replace(field, '.', '_')) IN ({names})"
    )
    return count


def copy_victoria_days(http: Http, panels: list[Panel]) -> None:
    """Gives VictoriaMetrics the readings for which the copied rows stand."""
    for topic, field in list_series(panels):
        query = {"match[]": f'mqtt_consumer_{field}{{topic="{topic}"}}', "start": START_MS // 1000}
        day = http("GET", "/api/v1/export?" + urllib.parse.urlencode(query)).json()
        times = day.pop("timestamps")
        head = json.dumps(day).removesuffix("}")
        lines = (f'{head},"timestamps":{[ms - ago * DAY_MS for ms in times]}}}\n' for ago in INNER_DAYS_AGO)
        assert http("POST", "/api/v1/import", "".join(lines).encode()).status == 204


def make_metricsql(columns: str, topics: list[str], step_s: int, days: int) -> str:
    """Translates a panel.  VictoriaMetrics gives a step the time of its end."""
    choice = f'="{topics[0]}"' if len(topics) == 1 else f'=~"{"|".join(topics)}"'
    window_s = 6 * step_s if "moving_average" in columns else step_s
    calls = []
    for function, field in CALL.findall(columns):
        rollup = "increase" if "difference" in columns else function.replace("mean", "avg") + "_over_time"
        calls.append(f"{rollup}(mqtt_consumer_{field}{{topic{choice}}}[{window_s}s])")
    named = ", ".join(f'alias({call}, "column{i}")' for i, call in enumerate(calls))
    text, end_s = f"union({named})" if len(calls) > 1 else calls[0], (START_MS + DAY_MS) // 1000
    query = {"query": text, "start": end_s - days * charts.DAY + step_s, "end": end_s, "step": step_s}
    return "/api/v1/query_range?" + urllib.parse.urlencode(query)


def compare_with_victoria(results: Results, servers: list[Server], panels: list[Panel], step_s: int, days: int) -> None:
    """VictoriaMetrics caches its results, so it is measured both for a first look and for a reload."""
    ours = [make_query(*panel, f"{step_s}s", days) for panel in panels]
    cached = [make_metricsql(*panel, step_s, days) for panel in panels]
    for own_path, other_path in zip(ours, cached):
        own_series = servers[0][0]("GET", own_path).json()["results"][0]["series"]
        own_count = sum(value is not None for series in own_series for row in series["values"] for value in row[1:])
        other_count = sum(len(series["values"]) for series in servers[1][0]("GET", other_path).json()["data"]["result"])
        # In InfluxQL, a moving average starts later, and the fall of a meter on each copied day gives no value.
        assert abs(own_count - other_count) <= 5 + days, (own_path, own_count, other_count)
    for name, theirs in ("VictoriaMetrics", [path + "&nocache=1" for path in cached]), ("its cache", cached):
        for kind, (own, other) in time_in_turns(servers, [ours, theirs], b'"values"').items():
            figure = f"{own:.1f} ms, {other:.1f} ms"
            results.add(f"20 panels of {days} d, {kind}: Hearsay, {name}", figure, "less", own < other)


def measure_panels(results: Results, folder: Path, args: argparse.Namespace) -> None:
    panels = choose_panels(args.house)
    replayed_count = make_month(folder, args, panels)
    month_count = count_values(folder)
    with open_victoria(folder, replayed_count) as reference, open_broker(folder, READINGS) as broker:
        copy_victoria_days(reference[0], panels)
        merge_victoria(reference[0], month_count)
        finish_work(broker)
        with Http(broker.port) as http:
            for step_s, days in (300, 1), (charts.HOUR, MONTH_DAYS):
                compare_with_victoria(results, [(http, broker.pid), reference], panels, step_s, days)


def measure_written(results: Results, folder: Path, args: argparse.Namespace) -> None:
    paths = [make_query(*panel, "5m") for panel in choose_panels(args.house)]
    replay(folder, args.build, read_house(args.house))
    with open_influx(folder) as reference:
        for name, home in ("messages", folder), ("written points", folder / "written"):
            with open_broker(home, READINGS) as broker:
                if home != folder:
                    with Http(broker.port, timeout=120) as http:
                        send_lines(http, folder)
                finish_work(broker)
                with Http(broker.port) as http:
                    times = time_in_turns([(http, broker.pid), reference], [paths, paths], b'"values"')
            for kind, (own, other) in times.items():
                figure = f"{own:.1f} ms, {other:.1f} ms"
                results.add(f"20 panels of {name}, {kind}: Hearsay, InfluxDB", figure, "<= half", 2 * own <= other)
