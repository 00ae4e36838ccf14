"""The runtime of AsyncClient. _runtime.py describes the methods."""

import asyncio
import inspect
import math
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import suppress
from time import monotonic
from typing import Any, cast

from ._errors import connection_error
from ._runtime import Scope

UNREAD_BYTES_MAX = 256 * 1024


class OnAsyncio:
    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._tasks: set[asyncio.Task[None]] = set()  # the loop itself holds only weak references
        self._buffer = memoryview(bytearray(64 * 1024))  # asyncio would allocate 256 KiB for each read

    async def connect(self, host: str, port: int, scope: Scope, timeout_s: float) -> "LoopLink":
        # The option tries IPv4 and IPv6 side by side, but uvloop lacks it.
        options: dict[str, Any] = (
            {"happy_eyeballs_delay": 0.25} if isinstance(self._loop, asyncio.BaseEventLoop) else {}
        )
        limit = asyncio.timeout(timeout_s)
        try:
            async with limit:
                scope.wakers[limit] = lambda: None if limit.expired() or self.is_gone() else limit.reschedule(0)
                _, link = await self._loop.create_connection(
                    lambda: LoopLink(self._loop, self._buffer), host, port, **options
                )
        except OSError as error:
            raise connection_error(error) from error
        finally:
            scope.wakers.pop(limit, None)
        return link

    def signal(self) -> "LoopSignal":
        return LoopSignal(self._loop)

    def spawn(self, coroutine: Coroutine[Any, Any, None]) -> None:
        task = self._loop.create_task(coroutine, name="hearsay")
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def current_task(self) -> asyncio.Task[Any]:
        return cast(asyncio.Task[Any], asyncio.current_task())

    def lend_thread(self) -> None:
        return None

    async def pause(self) -> None:
        await asyncio.sleep(0)

    async def call(self, function: Callable[..., object], *args: Any) -> Any:
        result = function(*args)
        return await result if inspect.isawaitable(result) else result

    async def isolate(self, function: Callable[..., Awaitable[object]], *args: Any) -> None:
        async def run() -> BaseException | None:
            try:
                await function(*args)
                return None
            except BaseException as error:  # a task that raised SystemExit would end the event loop
                return error

        task = self._loop.create_task(run(), name="hearsay job")
        with suppress(asyncio.CancelledError):  # the task has got the cancellation, unless it was over already
            await task
        if (error := task.result()) is not None:
            raise error

    async def call_aside(self, function: Callable[[], object]) -> Any:
        result = await asyncio.to_thread(function)
        return await result if inspect.isawaitable(result) else result

    def is_gone(self) -> bool:
        return not self._loop.is_running()


def wake(waiter: asyncio.Future[None] | None) -> bool:
    if waiter is None or waiter.done():
        return False
    waiter.set_result(None)
    return True


class LoopSignal:
    __slots__ = ("_loop", "_waiters")

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._waiters: dict[asyncio.Future[None], None] = {}

    async def wait(self, timeout_s: float = math.inf) -> None:
        waiter = self._loop.create_future()
        timer = self._loop.call_later(timeout_s, wake, waiter) if timeout_s < math.inf else None
        self._waiters[waiter] = None
        try:
            await waiter
        finally:
            self._waiters.pop(waiter, None)
            if timer:
                timer.cancel()

    def notify_one(self) -> bool:
        while self._waiters:
            if wake(self._waiters.popitem()[0]):
                return True
        return False

    def notify(self) -> None:
        while self._waiters:
            wake(self._waiters.popitem()[0])

    notify_in_turn = notify


class LoopLink(asyncio.BufferedProtocol):
    """A timer for each read would cost a fifth of a publish, so a link keeps its timer until that fires."""

    _transport: asyncio.Transport

    def __init__(self, loop: asyncio.AbstractEventLoop, buffer: memoryview) -> None:
        self._loop, self._buffer = loop, buffer
        self._unread = b""
        self._has_ended = False
        self._error: Exception | None = None
        self._waiter: asyncio.Future[None] | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._timer_at = math.inf

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)

    def get_buffer(self, sizehint: int) -> memoryview:
        return self._buffer

    def buffer_updated(self, nbytes: int) -> None:
        self._unread += self._buffer[:nbytes]
        if len(self._unread) >= UNREAD_BYTES_MAX:
            self._transport.pause_reading()
        wake(self._waiter)

    def eof_received(self) -> None:
        self.abort()  # an orderly close would first wait for the rest of a refused upload

    def connection_lost(self, error: Exception | None) -> None:
        self._has_ended, self._error = True, error
        self._on_timer()

    def _on_timer(self) -> None:
        if self._timer:
            self._timer.cancel()
        self._timer, self._timer_at = None, math.inf
        wake(self._waiter)

    def write(self, data: bytes) -> None:
        if not self._transport.is_closing():
            self._transport.write(data)

    async def read(self, timeout_s: float) -> bytes | None:
        deadline = monotonic() + timeout_s
        while not self._unread:
            if self._error:
                raise connection_error(self._error) from self._error
            if self._has_ended:
                return b""
            if timeout_s <= 0:
                return None
            if deadline < self._timer_at:
                self._on_timer()
                self._timer, self._timer_at = self._loop.call_later(timeout_s, self._on_timer), deadline
            self._waiter = self._loop.create_future()
            await self._waiter
            timeout_s = deadline - monotonic()
        data, self._unread = self._unread, b""
        if len(data) >= UNREAD_BYTES_MAX and not self._transport.is_closing():
            self._transport.resume_reading()
        return data

    def can_resume(self) -> bool:
        return True

    def abort(self) -> None:
        if not self._loop.is_closed():
            self._transport.abort()

    close = abort
