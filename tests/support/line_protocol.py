"""Writes line protocol to a broker, and reads the points back."""

import time
import urllib.parse

OLD = (int(time.time()) // 86400 - 400) * 86400


def start(cluster, *options, count=1):
    return cluster.make(count, args=["--readings", "10y", *options])[0]


def write(broker, lines, query="db=home&precision=s", headers=None, status=204):
    answer = broker.http("POST", "/write?" + query, lines.encode() if isinstance(lines, str) else lines, headers)
    assert answer.status == status, answer
    return answer.json()["error"] if answer.body else ""


def select(broker, text):
    answer = broker.http("GET", "/query?db=home&epoch=s&q=" + urllib.parse.quote(text))
    [result] = answer.json()["results"]
    assert "error" not in result, result
    return [row for series in result.get("series", []) for row in series["values"]]
