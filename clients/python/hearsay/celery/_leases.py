"""The tasks that one channel has taken from one queue, from their take until their result is stored.

Celery's event loop never waits for a broker here. It only queues results, and two threads do the rest:

    the reporter   sends the results, of which equal ones share a request
    the keeper     extends the leases, however long a task runs or waits

The threads share deques and dicts, whose single operations are atomic. They take no lock, because Celery also calls its
channel from signal handlers.
"""

import os
from collections import deque
from contextlib import suppress
from time import monotonic

from .._errors import HearsayError, log
from .._groups import IDS_MAX, Result, Settler, path_of
from .._runtime import Scope
from .._wire import Line
from .._worker import EXTEND, GIVE_BACK
from ._cluster import Cluster
from ._threads import NativeThread

KEEPER_SLEEP_S_MAX = 10
CLOSE_S = 10  # the time for the last results


class Lease:
    __slots__ = ("line", "name", "renewed_at", "taken_at", "is_lost")

    def __init__(self, line: Line) -> None:
        self.line, self.name = line, f"{line['id']}:{line['lease_token']}"
        self.renewed_at = self.taken_at = monotonic()
        self.is_lost = False


class Leases:
    def __init__(self, cluster: Cluster, group: str, lease_s: float) -> None:
        self._lease_s, self.path = lease_s, path_of(group)
        self._pid = os.getpid()
        self._held: dict[str, Lease] = {}
        self._results: deque[tuple[Result, str]] = deque()
        self._scope = Scope()
        self._is_closing = False
        self._reporter, self._keeper = NativeThread(cluster), NativeThread(cluster)
        self._reporter.start(self._report_results)
        self._keeper.start(self._keep_leases)

    def add(self, line: Line) -> Lease:
        lease = Lease(line)
        self._held[lease.name] = lease
        return lease

    def finish(self, lease: Lease, result: Result) -> None:
        if self._held.pop(lease.name, None):
            self._results.append((result, lease.name))
            self._reporter.bell.ring()

    def close(self) -> None:
        """Gives back the tasks that have no result, and waits until a broker has all results."""
        if os.getpid() != self._pid:
            return
        for lease in list(self._held.values()):
            self.finish(lease, GIVE_BACK)
        self._is_closing = True
        self._reporter.bell.ring()
        self._reporter.join(CLOSE_S)
        self._scope.close()
        self._keeper.bell.ring()
        self._keeper.join(CLOSE_S)

    def _report_results(self) -> None:
        cluster = self._reporter.cluster
        settler = Settler(cluster.session.brokers, self.path, self._scope)
        while self._results or not self._is_closing:
            if not self._results:
                self._reporter.bell.wait()
            batches: dict[Result, list[str]] = {}
            for _ in range(min(len(self._results), IDS_MAX)):
                result, name = self._results.popleft()
                batches.setdefault(result, []).append(name)
            for result, names in batches.items():
                cluster.run(lambda _: settler.settle(result, names, warn_of_refusals))

    def _keep_leases(self) -> None:
        """A lease is at most half over when it is extended."""
        cluster = self._keeper.cluster
        settler = Settler(cluster.session.brokers, self.path, self._scope)
        while not self._scope.is_closed:
            self._keeper.bell.wait(min(self._lease_s / 4, KEEPER_SLEEP_S_MAX))
            now = monotonic()
            held = [lease for lease in list(self._held.values()) if not lease.is_lost]
            due = [lease for lease in held if now - lease.renewed_at > self._lease_s / 4]
            for first in range(0, len(due), IDS_MAX):
                names = [lease.name for lease in due[first : first + IDS_MAX]]
                cluster.run(lambda _: settler.settle(EXTEND, names, self._on_extended))
            for lease in due:
                lease.renewed_at = now
            if due:  # an operator may have changed the group's lease
                with suppress(HearsayError):
                    self._lease_s = cluster.run(lambda _: settler.read_lease_s())

    def _on_extended(self, answers: dict[str, str | None]) -> None:
        for name, refusal in answers.items():
            if refusal and (lease := self._held.get(name)):
                lease.is_lost = True


def warn_of_refusals(answers: dict[str, str | None]) -> None:
    for name, refusal in answers.items():
        if refusal:
            log.warning("job %s may run again: %s", name.partition(":")[0], refusal)
