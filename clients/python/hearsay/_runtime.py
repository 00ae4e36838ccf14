"""What the client's rules need from the outside: connections, waits and tasks.

Each rule is written once, as a coroutine that does no I/O and awaits only the methods of a Runtime. With asyncio, these
methods suspend the coroutine. With threads, they block instead, so the coroutine runs to its end without an event loop.
Both runtimes promise that only one coroutine of a client runs between two awaits, so the rules need no locks.
"""

import math
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import AbstractContextManager
from time import monotonic
from typing import Any, Protocol

from ._errors import closed_error


class Link(Protocol):
    """A connection. Its failures are HearsayErrors with the code "unavailable"."""

    def write(self, data: bytes) -> None:
        """Queues the data, which leaves no later than during the next read()."""

    async def read(self, timeout_s: float) -> bytes | None:
        """Returns the next bytes, b"" at the end, or None after the timeout."""

    def can_resume(self) -> bool:
        """Returns True if a cancellation or Ctrl-C has ended read() while it waited, so that no byte is lost."""

    def abort(self) -> None:
        """Ends the read() of another task."""

    def close(self) -> None:
        """Frees the connection. No other task may be reading."""


class Signal(Protocol):
    """A condition variable. A notification is lost if no task waits."""

    async def wait(self, timeout_s: float = math.inf) -> None:
        """Returns after a notification or the timeout."""

    def notify_one(self) -> bool:
        """Wakes the task that began to wait last. Returns False if there is none."""

    def notify(self) -> None:
        """Wakes all tasks."""

    def notify_in_turn(self) -> None:
        """Is like notify(), but cheaper if many signals are notified at once."""


class Task(Protocol):
    def cancel(self) -> bool:
        """Raises an exception in the task. Returns False if that is impossible, as it is in most threads."""


class Runtime(Protocol):
    async def connect(self, host: str, port: int, scope: "Scope", timeout_s: float) -> Link:
        """Opens a TCP connection. Closing the scope ends the wait for it."""

    def signal(self) -> Signal:
        """Returns a new signal."""

    def spawn(self, coroutine: Coroutine[Any, Any, None]) -> None:
        """Starts a task, which does not keep the process alive."""

    def current_task(self) -> Task:
        """Returns the task that is running."""

    def lend_thread(self) -> AbstractContextManager[Task] | None:
        """Returns the calling thread as a task that may run handlers, or None if the runtime has no threads."""

    async def pause(self) -> None:
        """Lets the tasks run that have been woken."""

    async def call(self, function: Callable[..., object], *args: Any) -> Any:
        """Calls a function of the program, which may take long, and may use the client."""

    async def isolate(self, function: Callable[..., Awaitable[object]], *args: Any) -> None:
        """Runs a job so that its context variables and its cancellations do not affect the next job."""

    async def call_aside(self, function: Callable[[], object]) -> Any:
        """Is like call(), but also allows the function to block under asyncio."""

    def is_gone(self) -> bool:
        """Returns True if nothing may be awaited any more: the loop is closed, or this is a child of fork()."""


class Scope:
    """A set of operations that end together. After close(), their reads and waits raise the error "closed"."""

    def __init__(self) -> None:
        self.is_closed = False
        self.wakers: dict[object, Callable[[], None]] = {}

    def close(self) -> None:
        self.is_closed = True
        for wake in list(self.wakers.values()):
            wake()

    def check(self) -> None:
        if self.is_closed:
            raise closed_error()

    async def wait_until(self, signal: Signal, condition: Callable[[], object], timeout_s: float = math.inf) -> None:
        """Returns when the condition holds, or after the timeout. The signal announces changes of the condition."""
        deadline = monotonic() + timeout_s
        try:
            self.wakers[condition] = signal.notify
            while not condition() and (remaining_s := deadline - monotonic()) > 0:
                self.check()
                await signal.wait(remaining_s)
        finally:
            self.wakers.pop(condition, None)


class Crew:
    """Up to `limit` tasks that serve a queue, and start on demand.

    Only one task is woken at a time, and it wakes the next if work is left. So quick jobs need few switches of tasks.
    """

    def __init__(self, runtime: Runtime, limit: int, serve: Callable[[], Awaitable[None]]) -> None:
        self._runtime, self._limit, self._serve = runtime, limit, serve
        self._is_waking = False
        self.signal = runtime.signal()
        self.size = 0

    def wake(self) -> None:
        if not self._is_waking:
            self._is_waking = self.signal.notify_one()
            if not self._is_waking and self.size < self._limit:
                self._runtime.spawn(self._join())
                self.size += 1
                self._is_waking = True

    async def _join(self) -> None:
        self._is_waking = False
        await self._serve()

    async def rest(self) -> None:
        try:
            await self.signal.wait()
        finally:
            self._is_waking = False
