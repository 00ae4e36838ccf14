"""What the loads for Python share: their arguments, and a meter that counts operations."""

import json
import sys
import time

# The arguments are those that bench/clients/run passes to every load.
SYSTEM, ROW, URL = sys.argv[1:4]
SECONDS, LIMIT = float(sys.argv[4]), int(sys.argv[5])
BODY = "x" * 100
CALLERS = {"publish": 1, "callers": 100}
CONCURRENCY = {"jobs": 50, "jobs-cheapest": 50, "job": 1}


class Meter:
    """Warms up for SECONDS or a third of LIMIT, and then measures for SECONDS or until LIMIT."""

    def __init__(self) -> None:
        self.bodies: list[object] = []
        self.is_done = False
        self._marks: list[tuple[int, float, float]] = []
        self._next_count, self._next_s = LIMIT // 3, time.monotonic() + SECONDS

    def count(self, body: object = None) -> bool:
        """Notes one operation. Returns True for the one that ends the measurement."""
        self.bodies.append(body)
        if self.is_done or (len(self.bodies) < self._next_count and time.monotonic() < self._next_s):
            return False
        self._next_count, self._next_s = LIMIT, time.monotonic() + SECONDS
        self._marks.append((len(self.bodies), time.monotonic(), time.process_time()))
        self.is_done = len(self._marks) > 1 and self._marks[-1][0] > self._marks[0][0] + 100
        return self.is_done

    def report(self) -> None:
        count, seconds, processor_s = (after - before for before, after in zip(self._marks[0], self._marks[-1]))
        totals = {"total": len(self.bodies), "distinct": len(set(self.bodies))}
        print(json.dumps({"count": count, "seconds": seconds, "processor_s": processor_s, **totals}))
