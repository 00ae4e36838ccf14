"""The messages, brokers and stopwatches of bench/history/readings.  The caller puts tests/ on the path."""

import contextlib
import datetime
import heapq
import itertools
import json
import re
import statistics
import time
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

from support import charts
from support.cluster import BIN, Broker, Http, free_ports, pause

DAY_MS = 86_400_000
START_MS = charts.midnight(3) * 1000  # all recordings are moved to this day
ROWS = ["--statistics", "11y"]
READINGS = [*ROWS, "--readings", "11y"]
ROUNDS = 30

Server = tuple[Http, int]  # a connection, and the id of the process
Message = tuple[int, str, str]  # the milliseconds since 1970, the topic and the body


def read_house(path: str) -> Iterator[Message]:
    shift_ms = None
    with open(path) as lines:
        for message in map(json.loads, lines):
            ms = round(datetime.datetime.fromisoformat(message["time"]).timestamp() * 1000)
            if shift_ms is None:
                shift_ms = START_MS - ms // DAY_MS * DAY_MS
            yield ms + shift_ms, message["topic"], message["body"]


def read_trace(path: Path) -> list[Message]:
    """A line has a time, and the mean power of the last second and of the last eight seconds.
    InfluxDB keeps only the last line of each time, so the others are left out."""
    bodies = {}
    for hour, minute, second, short, long in re.findall(r" (\d+):(\d+):(\d+);(\d+);(\d+)", path.read_text()):
        bodies[int(hour) * 3600 + int(minute) * 60 + int(second)] = f'{{"power":{short},"power8":{long}}}'
    topic = f"plug/{path.parent.name}"
    return [(START_MS + seconds * 1000, topic, body) for seconds, body in sorted(bodies.items())]


def read_traces(folder: str) -> Iterable[Message]:
    """Takes the first day of each kind of appliance, as if all stood in one house."""
    return heapq.merge(*(read_trace(min(kind.glob("*.csv"))) for kind in Path(folder).iterdir() if kind.is_dir()))


@contextlib.contextmanager
def open_broker(folder: Path, args: list[str], program: str = BIN, env: Any = None) -> Iterator[Broker]:
    """The broker's data are in the subfolder `data`, which may exist already."""
    (folder / "data").mkdir(parents=True, exist_ok=True)
    broker = Broker(folder, free_ports(1)[0], args=[*args, "--data", "data"], env=env, program=program)
    broker.data = str(folder / "data")
    broker.db = str(folder / "data" / "broker.db")
    try:
        broker.start(ready=False).wait_ready(120)
        yield broker
    finally:
        broker.stop(120)


def publish(brokers: list[Broker], messages: Iterable[dict[str, Any]]) -> None:
    lines = map(json.dumps, messages)
    while chunk := "\n".join(itertools.islice(lines, 2000)).encode():
        for broker in brokers:
            answer = broker.http("POST", "/topics", chunk, {"Content-Type": "application/x-ndjson"})
            assert answer.status == 200 and b'"status":' not in answer.body, answer


def time_ms(http: Http, path: str, expected: bytes) -> float:
    began = time.monotonic()
    answer = http("GET", path)
    assert answer.status == 200 and expected in answer.body, (path, answer)
    return (time.monotonic() - began) * 1000


def processor_seconds(pid: int) -> float:
    return sum(int(path.read_text().split()[0]) for path in Path(f"/proc/{pid}/task").glob("*/schedstat")) / 1e9


def time_in_turns(servers: list[Server], paths: list[list[str]], expected: bytes) -> dict[str, list[float]]:
    """Returns the median elapsed and the mean processor milliseconds of each server for its paths."""
    began = [processor_seconds(pid) for _, pid in servers]
    rounds = [
        [sum(time_ms(http, path, expected) for path in own) for (http, _), own in zip(servers, paths, strict=True)]
        for _ in range(ROUNDS)
    ]
    used = [(processor_seconds(pid) - seconds) * 1000 / ROUNDS for (_, pid), seconds in zip(servers, began)]
    return {"elapsed": [statistics.median(times) for times in zip(*rounds)], "processor": used}


def wait_idle(broker: Broker) -> None:
    before = 0.0
    while (seconds := processor_seconds(broker.pid)) - before > 0.003:
        before = seconds
        pause(0.3)


def finish_work(broker: Broker) -> float:
    """Waits until the broker has nothing left to do, and returns its processor seconds since its start.
    Polling the status all the time would add to them."""
    wait_idle(broker)
    charts.settle(broker, 300)
    return processor_seconds(broker.pid)
