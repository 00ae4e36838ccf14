"""Asks Hearsay and Debian's InfluxDB in InfluxQL, and gives both the same readings."""

import contextlib
import json
import math
import os
import shutil
import subprocess
import urllib.parse
from collections.abc import Iterable, Iterator
from typing import Any

import pytest

from support.cluster import ROOT, Http, free_ports, port_is_free, wait_for

INFLUXD = os.path.join(ROOT, "build/influxdb/usr/bin/influxd")
FORM = {"Content-Type": "application/x-www-form-urlencoded"}
# A topic, a body that is a number or an object, and the milliseconds since 1970.
Reading = tuple[str, Any, int]


def need(program: str) -> str:
    path = shutil.which(program)
    if not path:
        (pytest.fail if os.environ.get("MUST") else pytest.skip)(f"{program} is missing: run tools/setup --ci")
    return str(path)


def ask(http: Http, text: str, epoch: str = "ms") -> Any:
    """Sends the query as Grafana does, and returns its results, or the error of the whole request."""
    answer = http("POST", f"/query?db=telegraf&epoch={epoch}".removesuffix("&epoch="), urllib.parse.urlencode({"q": text}), FORM)
    return answer.json()["results"] if answer.status == 200 else [{"error": answer.json()["error"]}]


def rows(http: Http, text: str) -> list[Any]:
    """Returns the rows of all series of one statement, which must succeed."""
    (result,) = ask(http, text)
    assert "error" not in result, result
    return [row for series in result.get("series", []) for row in series["values"]]


def flatten(value: Any, name: str = "") -> dict[str, float]:
    """Names the numbers of a body as Telegraf does."""
    if isinstance(value, dict | list):
        items = value.items() if isinstance(value, dict) else enumerate(value)
        return {k: v for key, inner in items for k, v in flatten(inner, f"{name}_{key}".removeprefix("_")).items()}
    return {name or "value": value} if type(value) in (int, float) else {}


def lines_of(readings: Iterable[Reading], as_measurements: bool = False) -> Iterator[str]:
    """Yields the line protocol of Telegraf's MQTT input.  Each topic can also be a measurement, as in Hearsay."""
    for topic, body, ms in readings:
        name = topic.replace(",", r"\,").replace(" ", r"\ ")
        fields = ",".join(key.replace(" ", r"\ ") + f"={value}" for key, value in flatten(body).items())
        for measurement in ["mqtt_consumer", name][:1 + as_measurements] if fields else []:
            yield f"{measurement},topic={name} {fields} {ms}000000\n"


def write(http: Http, lines: Iterable[str]) -> None:
    answer = http("POST", "/write?db=telegraf", "".join(lines).encode())
    assert answer.status == 204, answer


def publish_late(http: Http, readings: Iterable[Reading]) -> None:
    """Publishes the readings as a bridge would after an outage, which may have lasted a year."""
    lines = "".join(json.dumps({"topic": topic, "body": json.dumps(body), "meta": {"bridge-time": str(ms)}}) + "\n" for topic, body, ms in readings)
    answer = http("POST", "/topics", lines.encode(), {"Content-Type": "application/x-ndjson"})
    assert answer.status == 200 and b'"status":4' not in answer.body, answer


@contextlib.contextmanager
def influxd(folder: str, shard_duration: str = "1w", cold_s: int = 5) -> Iterator[Http]:
    """Runs an InfluxDB with the database `telegraf`, on loopback only."""
    port, rpc_port = free_ports(2)
    os.makedirs(folder, exist_ok=True)
    with open(config := os.path.join(folder, "influxdb.conf"), "w") as f:
        f.write(f'reporting-enabled = false\nreporting-disabled = true\nbind-address = "127.0.0.1:{rpc_port}"\n[meta]\ndir = "{folder}/meta"\n'
                f'[data]\ndir = "{folder}/data"\nwal-dir = "{folder}/wal"\nquery-log-enabled = false\n'
                f'cache-snapshot-write-cold-duration = "{cold_s}s"\n[monitor]\nstore-enabled = false\n[coordinator]\nwrite-timeout = "2m"\n'
                f'[http]\nbind-address = "127.0.0.1:{port}"\nlog-enabled = false\nmax-body-size = 0\n')
    with open(os.path.join(folder, "log"), "a") as log, subprocess.Popen([need(INFLUXD), "-config", config], stdout=log, stderr=log) as process:
        try:
            wait_for(lambda: not port_is_free(port), 60, "InfluxDB")
            with Http(port, timeout=120) as http:
                assert ask(http, f"CREATE DATABASE telegraf WITH SHARD DURATION {shard_duration} NAME autogen") == [{"statement_id": 0}]
                yield http
        finally:
            process.kill()


def is_alike(ours: Any, theirs: Any) -> bool:
    if isinstance(theirs, dict):
        return isinstance(ours, dict) and ours.keys() == theirs.keys() and all(key == "error" or is_alike(ours[key], theirs[key]) for key in theirs)
    if isinstance(theirs, list):
        return ours == theirs or (isinstance(ours, list) and len(ours) == len(theirs) and all(map(is_alike, ours, theirs)))
    is_inexact = {type(ours), type(theirs)} in ({float}, {float, int})
    return math.isclose(ours, theirs, rel_tol=1e-9, abs_tol=1e-7) if is_inexact else ours == theirs
