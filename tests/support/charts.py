"""Helpers for the tests of the statistics."""

import contextlib
import datetime
import json
import os
import sqlite3
import time
import urllib.parse
from collections.abc import Iterable
from typing import Any

from support.cluster import Broker, wait_for

ON = ["--statistics", "10y"]
MINUTE, HOUR, DAY = 60, 3600, 86400


def iso(seconds: float) -> str:
    return datetime.datetime.fromtimestamp(seconds, datetime.UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def midnight(days_ago: int) -> int:
    return (int(time.time()) // DAY - days_ago) * DAY


def publish(broker: Broker, messages: Iterable[tuple[Any, ...]]) -> None:
    """Each message is a topic, a body and, optionally, the time of its measurement in seconds."""
    lines = "".join(json.dumps({"topic": topic, "body": body if isinstance(body, str) else json.dumps(body),
                                **({"meta": {"measured": iso(rest[0])}} if rest else {})}) + "\n"
                    for topic, body, *rest in messages)
    answer = broker.http("POST", "/topics", lines.encode(), {"Content-Type": "application/x-ndjson"})
    assert answer.status == 200, answer


def series(broker: Broker, topics: str, query: str = "") -> Any:
    answer = broker.http("GET", f"/series/{urllib.parse.quote(topics)}?{query}")
    assert answer.status == 200, answer
    return answer.json()


def points(broker: Broker, topics: str, query: str = "", *keys: str) -> list[Any]:
    """Returns the points of all matching series: the value of one key, or a tuple of several."""
    found = [tuple(p[key] for key in keys) for s in series(broker, topics, query)["series"] for p in s["points"]]
    return [p[0] for p in found] if len(keys) == 1 else found


def listed(broker: Broker, topics: str = "#") -> list[tuple[str, str]]:
    """This request also makes the broker commit its statistics."""
    answer = broker.http("GET", "/series?filter=" + urllib.parse.quote(topics))
    assert answer.status == 200, answer
    return [(s["topic"], s["field"]) for s in answer.json()["series"]]


def status(broker: Broker) -> Any:
    return broker.cluster()["statistics"]


def settle(broker: Broker, timeout: float = 60) -> None:
    """Waits until the broker has counted its log, has filled its hole, and has committed."""
    wait_for(lambda: {"state": "ok", "lag": 0, "hole_hours": 0}.items() <= status(broker).items(), timeout, "the statistics")
    listed(broker, "$SYS")


def path_of(broker: Broker) -> str:
    return os.path.join(broker.data, "statistics.db")


def query(path: str, sql: str) -> list[Any]:
    with contextlib.closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as db:
        return db.execute(sql).fetchall()


def drop_single_readings(broker: Broker, which: str = "true") -> None:
    """Leaves only the rows of the blocks that meet the SQL condition, as if their readings had aged out."""
    broker.stop()
    with contextlib.closing(sqlite3.connect(path_of(broker))) as db, db:
        db.execute(f"DELETE FROM statistics_blocks WHERE {which}")
    broker.start()


def rows(broker: Broker) -> list[Any]:
    """Leaves out the hours of the last two hours, which the brokers close at slightly different times."""
    settle(broker)
    return query(path_of(broker), "SELECT topic, field, seconds, time, min, max, sum, last, count FROM statistics "
                 f"WHERE seconds = 300 OR time_ms < {(time.time() - 2 * HOUR) * 1000} ORDER BY 1, 2, 3, 4")


def import_text(broker: Broker, text: str | bytes, *args: str, code: int = 0) -> str:
    """Runs `hearsay import --history`, and returns its messages."""
    path = os.path.join(broker.folder, "history")
    with open(path, "wb") as f:
        f.write(text.encode() if isinstance(text, str) else text)
    done = broker.cli("import", "--history", *args, path, timeout=120)
    assert done.returncode == code, done.stderr
    return done.stderr


def import_years(broker: Broker, topic: str, years: int) -> None:
    """Imports a reading for each day."""
    import_text(broker, "time,value\n" + "".join(f"{iso(midnight(day))},{day}\n" for day in range(1, 365 * years)), "--topic", topic)
