"""The application of bench/clients/beside-celery, and its producer, which prints the figures of one load as JSON."""

import json
import os
import statistics
import sys
import time
from typing import Any

from celery import Celery, chord

WAIT_S = 600

app = Celery("load")
app.conf.update(json.loads(os.environ["CELERY_SETTINGS"]))


def read_clock(*_: object) -> float:
    return time.monotonic()


clock: Any = app.task(name="clock")(read_clock)


def measure_rate(count: int) -> float:
    """Returns the tasks a second, from the first call of delay() until the producer has all results."""
    began = time.monotonic()
    results = [clock.delay() for _ in range(count)]
    assert all(result.get(WAIT_S) >= began for result in results)
    return count / (time.monotonic() - began)


def measure_start(count: int) -> float:
    """Returns the median of the milliseconds from delay() until an idle worker runs the task."""
    delays = []
    for _ in range(count):
        time.sleep(0.02)
        began = time.monotonic()
        delays.append(clock.delay().get(WAIT_S) - began)
    return 1000 * statistics.median(delays)


def measure_chord(count: int) -> float:
    """Returns the seconds until the body of a chord has run."""
    began = time.monotonic()
    chord([clock.s() for _ in range(count)], clock.s())().get(WAIT_S)
    return time.monotonic() - began


def measure_beside_countdowns(count: int) -> float:
    for _ in range(count):
        clock.apply_async(countdown=3600, ignore_result=True)
    return measure_start(50)


LOADS = {"rate": measure_rate, "start": measure_start, "chord": measure_chord, "countdowns": measure_beside_countdowns}

if __name__ == "__main__":
    measure_rate(50)  # waits for the worker, and warms it up
    print(json.dumps([LOADS[name](int(count)) for name, count in (load.split("=") for load in sys.argv[1:])]))
