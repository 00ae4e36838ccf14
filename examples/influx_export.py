#!/usr/bin/env python3
"""Prints a database of a running InfluxDB 1.x as line protocol, for `hearsay import --history --database`.

    python3 influx_export.py http://localhost:8086 DATABASE > old.txt

Unlike influx_inspect, it needs no access to InfluxDB's files.  A login comes from the environment
variables INFLUX_USERNAME and INFLUX_PASSWORD."""

import base64
import json
import os
import re
import sys
import urllib.parse
import urllib.request
from collections.abc import Iterator
from typing import Any


def escape(text: str, characters: str) -> str:
    return re.sub(f"[{re.escape(characters)}]", r"\\\g<0>", text)


def quote(text: str) -> str:
    return '"' + escape(text, '"\\') + '"'


def read_series(url: str, database: str, query: str) -> Iterator[Any]:
    """Yields the answer in chunks, so that its size does not matter."""
    parameters = urllib.parse.urlencode({"db": database, "q": query, "epoch": "ns", "chunked": "true"})
    request = urllib.request.Request(f"{url.rstrip('/')}/query?{parameters}")
    if user := os.environ.get("INFLUX_USERNAME"):
        login = f"{user}:{os.environ.get('INFLUX_PASSWORD', '')}"
        request.add_header("Authorization", "Basic " + base64.b64encode(login.encode()).decode())
    result = {"error": "it has sent nothing"}
    with urllib.request.urlopen(request) as answer:
        for chunk in answer:
            [result] = json.loads(chunk)["results"]
            yield from result.get("series", [])
    if "error" in result or "partial" in result:
        raise OSError(result.get("error", "its answer has ended early"))


def format_value(value: str | float, kind: str) -> str:
    return quote(value) if isinstance(value, str) else f"{value}i" if kind == "integer" else str(value)


def export(url: str, database: str) -> None:
    """Reads each type of each field alone, because SELECT * leaves values out if a field has changed its type."""
    print(f"# DML\n# CONTEXT-DATABASE:{database}")
    for policy, *_ in next(read_series(url, database, "SHOW RETENTION POLICIES")).get("values", []):
        print(f"# CONTEXT-RETENTION-POLICY:{policy}")
        for measurement in list(read_series(url, database, f"SHOW FIELD KEYS FROM {quote(policy)}./.*/")):
            for field, kind in measurement["values"]:
                if kind == "integer" and [field, "float"] in measurement["values"]:
                    continue  # InfluxDB returns them among the floats
                query = f"SELECT {quote(field)}::{kind} FROM {quote(policy)}.{quote(measurement['name'])} GROUP BY *"
                for series in read_series(url, database, query):
                    tags = [f"{escape(k, ' ,=')}={escape(v, ' ,=')}" for k, v in series.get("tags", {}).items() if v]
                    start = ",".join([escape(series["name"], " ,"), *tags]) + " " + escape(field, ' ,="')
                    for time, value in series["values"]:
                        print(f"{start}={format_value(value, kind)} {time}")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    try:
        export(*sys.argv[1:])
    except OSError as error:
        sys.exit(f"The export from InfluxDB is incomplete: {error}")
