"""The runtime of the blocking client. _runtime.py describes the methods.

A thread holds the runtime's lock while it runs a coroutine, and releases that lock only where asyncio would suspend.
Sockets, locks and threads are looked up when they are needed, so gevent may patch them after this module is imported.
"""

import asyncio
import inspect
import math
import os
import select
import signal
import socket
import sys
import threading
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Coroutine, Iterator
from contextlib import contextmanager, suppress
from time import monotonic
from typing import Any, TypeVar

from ._errors import Interrupted, connection_error
from ._runtime import Scope

T = TypeVar("T")

# Only the main thread runs handlers for signals, and a signal that the kernel gives to another thread does not wake it.
MAIN_WAIT_S_MAX = 0.1


def is_main_thread() -> bool:
    return threading.get_ident() == threading.main_thread().ident


class OnThreads:
    def __init__(self) -> None:
        self._pid = os.getpid()
        self._lock: Any = threading.RLock()  # is never nested, but knows its owner after Ctrl-C
        self._inside: set[int] = set()
        self.in_turn: OrderedDict[Any, None] = OrderedDict()  # the first of these waiters is awake, and wakes the next

    def is_inside(self) -> bool:
        """Returns True if this thread is in the middle of run(), as a signal handler or a handler for logs may be."""
        return threading.get_ident() in self._inside

    def run(self, coroutine: Coroutine[Any, Any, T]) -> T:
        thread = threading.get_ident()
        try:
            self._inside.add(thread)
            self._lock.acquire()
            coroutine.send(None)
        except StopIteration as end:
            return end.value
        finally:
            try:
                self._lock.release()
            except RuntimeError:  # Ctrl-C has ended the wait for the lock
                coroutine.close()
            finally:
                self._inside.discard(thread)
        raise AssertionError("a rule of the client has awaited something other than its runtime")

    def block(self, function: Callable[..., T], *args: Any) -> T:
        """Calls a function while other threads may use the client."""
        try:
            self._lock.release()
            return function(*args)
        finally:
            try:
                self._lock.acquire()
            except BaseException:
                if not self._lock._is_owned():
                    self._lock.acquire()
                raise

    async def connect(self, host: str, port: int, scope: Scope, timeout_s: float) -> "SocketLink":
        try:
            *others, last = self.block(socket.getaddrinfo, host, port, 0, socket.SOCK_STREAM)
            for address in others:
                with suppress(OSError):
                    return self._connect_to(address, scope, timeout_s)
            return self._connect_to(last, scope, timeout_s)
        except OSError as error:
            raise connection_error(error) from error

    def _connect_to(self, address: tuple[Any, ...], scope: Scope, timeout_s: float) -> "SocketLink":
        scope.check()
        link = SocketLink(self, new := socket.socket(*address[:3]))
        try:
            scope.wakers[link] = link.abort
            new.settimeout(max(timeout_s, 0.001))
            self.block(new.connect, address[4])
            new.setblocking(False)
            return link
        except BaseException:
            new.close()
            raise
        finally:
            scope.wakers.pop(link, None)

    def signal(self) -> "ThreadSignal":
        return ThreadSignal(self)

    def spawn(self, coroutine: Coroutine[Any, Any, None]) -> None:
        threading.Thread(target=self.run, args=[coroutine], name="hearsay", daemon=True).start()

    def current_task(self) -> "ThreadTask":
        return ThreadTask()

    @contextmanager
    def lend_thread(self) -> Iterator["ThreadTask"]:
        """Only a signal interrupts a thread. Programs hardly use SIGURG, and a late one is ignored."""
        task = ThreadTask()
        with suppress(AttributeError, ValueError):  # this is Windows, or not the main thread
            if signal.getsignal(signal.SIGURG) == signal.SIG_DFL:
                signal.signal(signal.SIGURG, task.on_signal)
                task.has_signal = True
        try:
            yield task
        finally:
            if task.has_signal:
                signal.signal(signal.SIGURG, signal.SIG_DFL)

    async def pause(self) -> None:
        if self.in_turn and not is_main_thread():
            waiter = threading.Lock()
            waiter.acquire()
            try:
                self.in_turn[waiter] = None
                self.block(waiter.acquire)
            finally:
                self.end_turn(waiter)

    def end_turn(self, waiter: Any) -> None:
        if waiter in self.in_turn:
            del self.in_turn[waiter]
            if self.in_turn:
                wake(next(iter(self.in_turn)))

    async def call(self, function: Callable[..., object], *args: Any) -> Any:
        result = self.block(self._call_outside, function, args)
        if inspect.iscoroutine(result):
            result.close()
            raise TypeError(f"{function!r} has returned a coroutine; for coroutines, use AsyncClient")
        return result

    def _call_outside(self, function: Callable[..., object], args: tuple[Any, ...]) -> object:
        thread = threading.get_ident()
        try:
            self._inside.discard(thread)
            return function(*args)
        finally:
            self._inside.add(thread)
            if os.getpid() != self._pid:
                self._lock = threading.RLock()  # the function has forked, perhaps while another thread held the lock

    async def isolate(self, function: Callable[..., Awaitable[object]], *args: Any) -> None:
        await function(*args)

    async def call_aside(self, function: Callable[[], object]) -> Any:
        result = self.block(function)
        return self.block(asyncio.run, result) if inspect.iscoroutine(result) else result

    def is_gone(self) -> bool:
        return os.getpid() != self._pid or sys.is_finalizing()


class ThreadTask:
    def __init__(self) -> None:
        self.has_signal = self._is_cancelled = False
        self._thread = threading.get_ident()

    def cancel(self) -> bool:
        if self.has_signal:
            self._is_cancelled = True
            os.kill(os.getpid(), signal.SIGURG)
        return self.has_signal

    def on_signal(self, *_: object) -> None:
        if self._is_cancelled and threading.get_ident() == self._thread:  # under gevent, any greenlet may get here
            self._is_cancelled = False
            raise Interrupted("the time for stopping the worker is up")


def wake(waiter: Any) -> None:
    if waiter.locked():
        waiter.release()


def acquire(lock: Any, timeout_s: float, slice_s: float) -> None:
    deadline = monotonic() + timeout_s
    while timeout_s > 0:
        wait_s = min(timeout_s, slice_s)
        if lock.acquire(True, wait_s if wait_s < threading.TIMEOUT_MAX else -1):
            return
        timeout_s = deadline - monotonic()


class ThreadSignal:
    __slots__ = ("_runtime", "_waiters")

    def __init__(self, runtime: OnThreads) -> None:
        self._runtime = runtime
        self._waiters: dict[Any, bool] = {}  # locks, each with whether the main thread waits for it

    async def wait(self, timeout_s: float = math.inf) -> None:
        waiter = threading.Lock()
        waiter.acquire()
        try:
            self._waiters[waiter] = is_main = is_main_thread()
            self._runtime.block(acquire, waiter, timeout_s, MAIN_WAIT_S_MAX if is_main else math.inf)
        finally:
            self._waiters.pop(waiter, None)
            self._runtime.end_turn(waiter)

    def notify_in_turn(self) -> None:
        """Threads that wake together would only fall asleep again, until the interpreter's lock is free."""
        in_turn = self._runtime.in_turn
        for waiter, is_main in self._waiters.items():
            if is_main or not in_turn:
                wake(waiter)
            if not is_main:  # a signal handler may hold the main thread up, so no other may wait for it
                in_turn[waiter] = None

    def notify_one(self) -> bool:
        if not self._waiters:
            return False
        wake(self._waiters.popitem()[0])
        return True

    def notify(self) -> None:
        # If Ctrl-C ends this loop, a repetition still finds the waiters that are left.
        if self._waiters:
            for waiter in list(self._waiters):
                wake(waiter)
            self._waiters.clear()


class SocketLink:
    """The socket never blocks, so that an answer can arrive while a large request is still leaving."""

    def __init__(self, runtime: OnThreads, new: socket.socket) -> None:
        self._runtime, self._socket = runtime, new
        self._unsent: bytes | memoryview = b""
        self._is_waiting = False
        self._poll = select.poll() if hasattr(select, "poll") else None
        self._events = 0
        new.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def __del__(self) -> None:
        self._socket.close()

    def write(self, data: bytes) -> None:
        self._unsent = bytes(self._unsent) + data if self._unsent else data

    async def read(self, timeout_s: float) -> bytes | None:
        return self._runtime.block(self._transfer, timeout_s)

    def _transfer(self, timeout_s: float) -> bytes | None:
        deadline, wait_s = monotonic() + timeout_s, MAIN_WAIT_S_MAX
        if timeout_s < wait_s:
            wait_s = timeout_s if timeout_s > 0 else 0
        while True:
            if self._unsent:
                self._send()
            self._is_waiting = True
            is_ready = self._wait(wait_s)
            self._is_waiting = False
            if is_ready:
                try:
                    return self._socket.recv(64 * 1024)
                except BlockingIOError:
                    pass
                except OSError as error:
                    raise connection_error(error) from error
            if (wait_s := deadline - monotonic()) <= 0:
                return None
            if is_main_thread():
                wait_s = min(wait_s, MAIN_WAIT_S_MAX)

    def _send(self) -> None:
        try:
            count = self._socket.send(self._unsent)
        except BlockingIOError:
            return
        except OSError:  # the next read gets a refusal that the broker may have sent, or the error
            count = len(self._unsent)
        self._unsent = memoryview(self._unsent)[count:] if count < len(self._unsent) else b""

    def _wait(self, timeout_s: float) -> object:
        if not self._poll:
            return any(select.select([self._socket], [self._socket] if self._unsent else [], [], timeout_s))
        events = select.POLLIN | select.POLLOUT if self._unsent else select.POLLIN
        if events != self._events:
            self._poll.register(self._socket, events)
            self._events = events
        return self._poll.poll(timeout_s * 1000)

    def can_resume(self) -> bool:
        return self._is_waiting

    def abort(self) -> None:
        if not self._runtime.is_gone():  # in a child, shutdown() would also end the parent's connection
            with suppress(OSError):
                self._socket.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        if self._unsent and not self._runtime.is_gone():
            self._send()
        self.abort()  # a child of fork() may hold a copy of the socket
        self._socket.close()
