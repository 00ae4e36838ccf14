"""The tasks that one channel has taken from one queue, from their take until their result is stored.

Celery's event loop never waits for a broker here. It only queues results, and two threads do the rest:

    the reporter   sends the results, of which equal ones share a request
    the keeper     extends the leases, however long a task runs or waits

The threads share deques and dicts, whose single operations are atomic. They take no lock, because Celery also calls its
channel from signal handlers.
"""

import _thread
import os
import sys
import threading
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from time import monotonic, sleep

from .._errors import HearsayError, log
from .._groups import IDS_MAX, Result, Settler, path_of
from .._runtime import Scope
from .._wire import Line
from .._worker import EXTEND, GIVE_BACK
from ._cluster import Cluster

KEEPER_SLEEP_S_MAX = 10
CLOSE_S = 10  # the time for the last results


class Bell:
    """Wakes one thread. A ring before the wait counts."""

    def __init__(self) -> None:
        self._lock = threading.Lock()

    def ring(self) -> None:
        if self._lock.locked():
            with suppress(RuntimeError):
                self._lock.release()

    def wait(self, timeout_s: float = -1) -> None:
        self._lock.acquire(True, timeout_s)


def start_thread(function: Callable[[], None]) -> threading.Thread:
    thread = threading.Thread(target=function, name="hearsay", daemon=True)
    thread.start()
    return thread


def start_native_thread(function: Callable[[], None]) -> None:
    """A greenlet would stand still while a task computes, or calls a library that blocks."""
    start = _thread.start_new_thread
    if monkey := sys.modules.get("gevent.monkey"):
        start = monkey.get_original("_thread", "start_new_thread")
    start(function, ())


class Lease:
    __slots__ = ("line", "name", "renewed_at", "taken_at", "is_lost")

    def __init__(self, line: Line) -> None:
        self.line, self.name = line, f"{line['id']}:{line['lease_token']}"
        self.renewed_at = self.taken_at = monotonic()
        self.is_lost = False


class Leases:
    def __init__(self, cluster: Cluster, group: str, lease_s: float) -> None:
        self._cluster, self._lease_s, self.path = cluster, lease_s, path_of(group)
        self._pid = os.getpid()
        self._held: dict[str, Lease] = {}
        self._results: deque[tuple[Result, str]] = deque()
        self._bell, self._scope = Bell(), Scope()
        self._is_closing = False
        self._reporter = start_thread(self._report_results)
        start_native_thread(self._keep_leases)

    def add(self, line: Line) -> Lease:
        lease = Lease(line)
        self._held[lease.name] = lease
        return lease

    def finish(self, lease: Lease, result: Result) -> None:
        if self._held.pop(lease.name, None):
            self._results.append((result, lease.name))
            self._bell.ring()

    def close(self) -> None:
        """Gives back the tasks that have no result, and waits until a broker has all results."""
        if os.getpid() != self._pid:
            return
        for lease in list(self._held.values()):
            self.finish(lease, GIVE_BACK)
        self._is_closing = True
        self._bell.ring()
        self._reporter.join(CLOSE_S)
        self._scope.close()

    def _report_results(self) -> None:
        settler = Settler(self._cluster.session.brokers, self.path, self._scope)
        while self._results or not self._is_closing:
            if not self._results:
                self._bell.wait()
            batches: dict[Result, list[str]] = {}
            for _ in range(min(len(self._results), IDS_MAX)):
                result, name = self._results.popleft()
                batches.setdefault(result, []).append(name)
            for result, names in batches.items():
                self._cluster.run(lambda _: settler.settle(result, names, warn_of_refusals))

    def _keep_leases(self) -> None:
        """A lease is at most half over when it is extended. Greenlets' connections are of no use in this thread."""
        own = Cluster(self._cluster.settings)
        settler = Settler(own.session.brokers, self.path, own.session.brokers.scope)
        while not self._scope.is_closed:
            sleep(min(self._lease_s / 4, KEEPER_SLEEP_S_MAX))
            now = monotonic()
            held = [lease for lease in list(self._held.values()) if not lease.is_lost]
            due = [lease for lease in held if now - lease.renewed_at > self._lease_s / 4]
            for first in range(0, len(due), IDS_MAX):
                names = [lease.name for lease in due[first : first + IDS_MAX]]
                own.run(lambda _: settler.settle(EXTEND, names, self._on_extended))
            for lease in due:
                lease.renewed_at = now
            if due:  # an operator may have changed the group's lease
                with suppress(HearsayError):
                    self._lease_s = own.run(lambda _: settler.read_lease_s())
        own.client.close(0)

    def _on_extended(self, answers: dict[str, str | None]) -> None:
        for name, refusal in answers.items():
            if refusal and (lease := self._held.get(name)):
                lease.is_lost = True


def warn_of_refusals(answers: dict[str, str | None]) -> None:
    for name, refusal in answers.items():
        if refusal:
            log.warning("job %s may run again: %s", name.partition(":")[0], refusal)
