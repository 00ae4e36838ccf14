"""The threads that fetch messages for a consumer: a Feed for a queue, and a Subscription for broadcasts.

Each puts its messages into `waiting`, and calls wake(). The thread that drains the connection takes them from there, so
Celery's callbacks run where Celery expects them. A source that cannot go on leaves its reason in `error`.
"""

import threading
from collections import deque
from collections.abc import Callable
from contextlib import closing, suppress
from time import monotonic

from .._causality import Causality
from .._errors import HearsayError
from .._groups import TAKE_WAIT_S, Taker
from .._reader import Follower
from .._runtime import Scope
from .._wire import Message
from .._worker import GIVE_BACK
from ._cluster import Cluster
from ._leases import Lease, Leases
from ._threads import Bell, NativeThread, start_thread

SURPLUS_S = 0.5
BROADCASTS_MAX = 1000  # further ones wait at the broker


class Feed:
    """Takes as many tasks as the channel has room for.

    The feeds of a channel wait for tasks at the same time, so together they may take too many. Quick tasks soon make
    room for this surplus. After SURPLUS_S, it goes back, so that another worker can run it.
    """

    def __init__(self, cluster: Cluster, leases: Leases, count_room: Callable[[], int], wake: Callable[[], None]):
        self._thread = NativeThread(cluster)
        self.leases, self.bell = leases, self._thread.bell
        self.waiting: deque[Lease] = deque()
        self.error: Exception | None = None
        self._cluster, self._count_room, self._wake = self._thread.cluster, count_room, wake
        self._taker = Taker(self._cluster.session.brokers, leases.path, "", None, is_hurried=False)
        self._is_stopping = False
        self._thread.start(self._run)

    def stop(self) -> None:
        """The last take goes on, because the tasks of an aborted one would be lost until their leases end."""
        self._is_stopping = True
        if not self._taker.is_taking:
            self._taker.scope.close()
        self._give_back(len(self.waiting))
        self.bell.ring()

    def join(self) -> None:
        self._thread.join(TAKE_WAIT_S + 1)
        self._taker.scope.close()

    def has_ended(self) -> bool:
        return self._thread.has_ended

    def _run(self) -> None:
        try:
            while not self._is_stopping:
                self._take_or_wait()
        except Exception as error:
            self.error = error
            self._wake()
        self._give_back(len(self.waiting))

    def _take_or_wait(self) -> None:
        taker, room = self._taker, self._count_room()
        if room <= 0:
            with suppress(IndexError):
                if monotonic() - self.waiting[0].taken_at >= SURPLUS_S:
                    self._give_back(-room)
            return self.bell.wait(SURPLUS_S)
        if lines := self._cluster.run(lambda _: taker.take(room, lambda: self._is_stopping)):
            self.waiting.extend([self.leases.add(line) for line in lines])
            self._wake()
        elif monotonic() >= taker.check_due_at and not self._is_stopping:
            self._cluster.run(lambda _: taker.leave_unfit_broker())

    def _give_back(self, count: int) -> None:
        with suppress(IndexError):
            for _ in range(count):
                self.leases.finish(self.waiting.pop(), GIVE_BACK)


class Subscription:
    def __init__(self, cluster: Cluster, filters: list[str], cursor: str, wake: Callable[[], None]) -> None:
        self.waiting: deque[Message] = deque()
        self.error: Exception | None = None
        self.bell = Bell(threading.Lock())
        self._cluster, self._wake, self._scope = cluster, wake, Scope()
        # No task depends on a broadcast, so the client's publishes need not carry this reader's cursor.
        brokers, causality = cluster.session.brokers, Causality()
        self._follower = Follower(brokers, causality, filters, cursor, on_gap=lambda _: None, scope=self._scope)
        start_thread(self._run)

    def stop(self) -> None:
        self._scope.close()
        self.bell.ring()

    def _run(self) -> None:
        try:
            with closing(self._follower) as follower:
                while not self._scope.is_closed:
                    if len(self.waiting) >= BROADCASTS_MAX:
                        self.bell.wait()
                        continue
                    items = self._cluster.run(lambda _: follower.read())
                    self.waiting.extend([item for item in items if isinstance(item, Message)])
                    if self.waiting:
                        self._wake()
        except Exception as error:
            if not (isinstance(error, HearsayError) and error.code == "closed"):
                self.error = error
                self._wake()
