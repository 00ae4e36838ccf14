"""Publishes an hour of messages again and again, under a fast clock.  The caller puts tests/e2e on the path."""

import datetime
import json
from typing import Any

import charts
from clocks import Machine
from cluster import Broker, Http

STEP_S = 300
Steps = list[list[dict[str, Any]]]


def read_steps(path: str) -> Steps:
    """Returns the messages of each 5 minutes.  Each has a topic, a body, and the milliseconds since the start of its hour."""
    steps: Steps = [[] for _ in range(12)]
    with open(path) as f:
        for m in map(json.loads, f):
            ms = round(datetime.datetime.fromisoformat(m["time"]).timestamp() * 1000) % 3600000
            steps[ms // 1000 // STEP_S].append({"topic": m["topic"], "body": m["body"], "ms": ms})
    return steps


def feed(broker: Broker, clock: Machine, steps: Steps, hours: int, commits: bool = False) -> None:
    chunks = [["".join(json.dumps({"topic": m["topic"], "body": m["body"]}) + "\n" for m in step[i:i + 2000]).encode()
               for i in range(0, len(step), 2000)] for step in steps]
    with Http(broker.port) as http:
        for step in chunks * hours:
            for chunk in step:
                assert http("POST", "/topics", chunk, {"Content-Type": "application/x-ndjson"}).status == 200
            if commits:
                charts.listed(broker, "$SYS")
            clock.sleep(STEP_S)
