"""Broken if Hearsay and Debian's InfluxDB have the same readings, and answer a query differently, in a way
that docs/reference/INFLUXQL.md does not list.  INFLUX_QUERIES sets the number of queries of each test."""

import datetime
import json
import os
import re
import time
import zoneinfo
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

import pytest

from support.charts import ON, import_text, settle
from support.cluster import Cluster, Http, pause
from support.influx import ask, influxd, is_alike, lines_of, publish_late, write
from support.influx_queries import CLIMATES, DAY, HOUR, MINUTE, PLAIN, PLUGS, Queries, make_readings

COUNT = int(os.environ.get("INFLUX_QUERIES", "1500"))
Pair = tuple[Http, Http]


def find_changes(zone: str, days: range) -> list[int]:
    """Returns a time on each day, so many days ago, on which the zone's clocks were changed."""
    def offset(ms: int) -> Any:
        return datetime.datetime.fromtimestamp(ms / 1000, zoneinfo.ZoneInfo(zone)).utcoffset()
    today = int(time.time() * 1000) // DAY * DAY
    return [ms for ms in (today - day * DAY for day in days) if offset(ms) != offset(ms + DAY)]


def without_listed_differences(text: str, results: Any) -> Any:
    has_one_extreme = len(set(re.findall(r'\b\w+\("[^"]*"', text))) == 1 and re.search(r"\b(min|max|last)\(", text) and "time(" not in text
    for result in results:
        assert ("messages" not in result) or "MQTT topics have no tag" in result.pop("messages")[0]["text"]
        if "POLICIES" in text:
            result["series"][0]["values"][0][2] = "any length of a shard"
        result["series"] = [series for series in result.get("series", []) if series.get("values")]
        for series in result["series"] if has_one_extreme and "last(" not in text else []:
            series["values"][0][0] = "any time"
    return results


def compare(pair: Pair, queries: Iterable[str]) -> int:
    """Returns the number of answers that had rows."""
    differences, with_rows = [], 0
    for number, text in enumerate(queries):
        epoch = ["ms", "ms", "ms", "", "s", "ns"][number % 6]
        ours, theirs = (without_listed_differences(text, ask(http, text, epoch)) for http in pair)
        with_rows += bool(ours[0]["series"])
        if not is_alike(ours, theirs):
            mine, other = json.dumps(ours, sort_keys=True), json.dumps(theirs, sort_keys=True)
            at = max(0, len(os.path.commonprefix([mine, other])) - 80)
            differences.append(f"{text}\n   Hearsay: {mine[at:at + 200]}\n  InfluxDB: {other[at:at + 200]}")
    assert not differences, f"{len(differences)} answers differ:\n" + "\n".join(sorted(differences, key=len)[:12])
    return with_rows


@pytest.fixture
def reference(tmp_path: Path) -> Iterator[Http]:
    """With a single shard, InfluxDB's answers do not depend on where its shards begin."""
    with influxd(str(tmp_path / "influxdb"), "5200w") as http:
        yield http


@pytest.fixture
def late_house(cluster: Cluster, reference: Http) -> Iterator[tuple[Pair, list[tuple[int, int]], str]]:
    """Both have the last three days, and three days around each change of the clocks in the last ten months."""
    zone = next(z for z in ("Europe/Berlin", "Australia/Sydney") if any(
        datetime.datetime.fromtimestamp(ms / 1000 + 86400, zoneinfo.ZoneInfo(z)).dst() for ms in find_changes(z, range(7, 330))))
    today = int(time.time() * 1000) // DAY * DAY
    periods = [(today - 3 * DAY, today)] + [(ms - DAY, ms + 2 * DAY) for ms in find_changes(zone, range(7, 330))]
    readings = make_readings(periods, 25 * MINUTE)
    broker = cluster.make(1, args=ON)[0]
    with Http(broker.port) as http:
        publish_late(http, readings)
        write(reference, lines_of(readings, as_measurements=True))
        settle(broker)
        yield (http, reference), periods, zone


@pytest.mark.long
def test_generated_queries_with_statistics_and_the_log(late_house: Any) -> None:
    pair, periods, zone = late_house
    queries = Queries(1, periods, zone, True, ["7m", "10m", "30m", "1h", "1h", "3h", "12h", "1d", "1d", "1w"])
    assert compare(pair, (queries.any() for _ in range(COUNT))) > COUNT / 2


@pytest.mark.long
def test_generated_queries_on_imported_years(cluster: Cluster, reference: Http) -> None:
    periods = [(ms - 4 * DAY, ms + 4 * DAY) for ms in find_changes("Europe/Berlin", range(400, 770))]
    readings = make_readings(periods, 40 * MINUTE)
    broker = cluster.make(1, args=ON)[0]
    import_text(broker, "".join(lines_of(readings)))
    write(reference, lines_of(readings, as_measurements=True))
    queries = Queries(2, periods, "Europe/Berlin", False, ["1h", "6h", "1d", "1d", "2d", "1w"])
    with Http(broker.port) as http:
        assert compare((http, reference), (queries.any() for _ in range(COUNT))) > COUNT / 2


@pytest.mark.ci
def test_generated_queries_without_statistics(cluster: Cluster, reference: Http) -> None:
    broker = cluster.make(1)[0]
    with Http(broker.port) as http:
        for topic, body, _ in make_readings([(0, DAY)], 30 * MINUTE):
            publish_late(http, [(topic, body, 0)])
            pause(0.002)
        readings = [(m["topic"], json.loads(m["body"]), round(datetime.datetime.fromisoformat(m["time"]).timestamp() * 1000)) for m in broker.read_all()]
        write(reference, lines_of(readings, as_measurements=True))
        queries = Queries(3, [(readings[0][2], readings[-1][2])], "Asia/Kolkata", True, ["20ms", "50ms", "200ms", "1s", "1d"])
        assert compare((http, reference), (queries.any() for _ in range(COUNT))) > COUNT / 2


@pytest.mark.ci
def test_queries_of_grafana_and_of_public_dashboards(late_house: Any) -> None:
    """A line names what Hearsay refuses in its query.  Each other query runs on each period, and for several topics."""
    pair, periods, zone = late_house
    lines = [line.split("\t") for line in Path(__file__).with_name("influx_dashboards.tsv").read_text().splitlines() if line and line[0] != "#"]
    for refused, text in (line for line in lines if line[0]):
        (result,) = ask(pair[0], re.sub(r"\$[\w_]+", lambda m: {"$timeFilter": "time > 0", "$__interval": "1h", "$zone": zone}.get(m[0], "x"), text))
        assert refused in result["error"] and "not supported" in result["error"], text
    queries = [text.replace("$timeFilter", f"time >= {start + 12345}ms and time <= {end - HOUR}ms").replace("$__interval", interval).replace("$zone", zone)
               .replace("$climates", "(" + "|".join(CLIMATES[:2]).replace("/", r"\/") + ")").replace("$climate", CLIMATES[number % 3])
               .replace("$plug", PLUGS[number % 2]).replace("$plain", PLAIN[number % 2])
               for number, (start, end) in enumerate(periods) for interval in ("2m", "30m", "1d") for refused, text in lines if not refused]
    assert compare(pair, queries) > len(queries) * 0.8
