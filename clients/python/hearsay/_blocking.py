"""The blocking client runs an AsyncClient in a thread of its own, which extends leases while a handler blocks.

Callbacks run in the thread that made the call, so that they can use its database connection, and Ctrl-C reaches them.
Only handlers with a concurrency above 1, and the function for tokens, run in other threads.
"""

import asyncio
import functools
import inspect
import os
import queue
import ssl
import threading
import weakref
from collections.abc import AsyncGenerator, Awaitable, Callable, Coroutine, Generator, Iterable, Sequence
from concurrent.futures import Executor, Future, ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any, Concatenate, ParamSpec, Self, TypeVar

from ._client import AsyncClient
from ._errors import HearsayError, closed_error
from ._wire import Draft, Job, Receipt
from ._worker import Handler

P = ParamSpec("P")
T = TypeVar("T")


class Caller(Executor):
    """Runs functions in a thread that waits for a result of the event loop."""

    def __init__(self) -> None:
        self._calls: queue.SimpleQueue[tuple[Future[Any], Callable[[], Any]] | None] = queue.SimpleQueue()

    def submit(self, function: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> Future[T]:
        future: Future[T] = Future()
        self._calls.put((future, functools.partial(function, *args, **kwargs)))
        return future

    def wait(self, result: Future[T]) -> T:
        result.add_done_callback(lambda _: self._calls.put(None))
        while call := self._calls.get():
            future, function = call
            if future.set_running_or_notify_cancel():
                try:
                    future.set_result(function())
                except Exception as error:
                    future.set_exception(error)
        if result.cancelled():
            raise closed_error()
        return result.result()


def run_in(executor: Executor, callback: Callable[[T], object]) -> Callable[[T], Awaitable[object]]:
    """Turns a blocking callback into one for AsyncClient."""
    if not callable(callback) or inspect.iscoroutinefunction(callback):
        raise TypeError(f"{callback!r} is not a plain function; for coroutine functions, use AsyncClient")

    def call(argument: T) -> object:
        try:
            return callback(argument)
        except StopIteration as error:  # a future of asyncio cannot hold this error, and would never finish
            raise RuntimeError("the callback raised StopIteration") from error

    return lambda argument: asyncio.wrap_future(executor.submit(call, argument))


class LoopThread:
    def __init__(self, client: AsyncClient) -> None:
        self.client = client
        self._pid = os.getpid()
        self._loop = asyncio.new_event_loop()
        self._lock = threading.RLock()  # keeps calls from being scheduled after the end
        self._tasks: set[asyncio.Task[Any]] = set()
        self._closed: Future[None] = Future()
        self._thread = threading.Thread(target=self._run_loop, name="hearsay", daemon=True)
        self._thread.start()

    def _run_loop(self) -> None:
        with asyncio.Runner(loop_factory=lambda: self._loop) as runner:
            runner.run(self._run_until_closed())

    async def _run_until_closed(self) -> None:
        async with self.client:
            try:
                await asyncio.wrap_future(self._closed)
            finally:
                # A task that is cancelled already may be giving its job back.
                for task in self._tasks:
                    if not task.cancelling():
                        task.cancel()
                await asyncio.gather(*self._tasks, return_exceptions=True)

    async def _track(self, start: Callable[[], Awaitable[T]]) -> T:
        task = asyncio.current_task()
        assert task
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return await start()

    def run(self, start: Callable[[], Awaitable[T]], caller: Caller | None = None) -> T:
        if os.getpid() != self._pid:
            raise RuntimeError("a client does not survive fork(): create one in each process")
        with self._lock:
            if self._closed.done() or not self._thread.is_alive():
                raise closed_error()
            result = asyncio.run_coroutine_threadsafe(self._track(start), self._loop)
        try:
            return (caller or Caller()).wait(result)
        finally:
            result.cancel()  # after Ctrl-C

    def stop(self) -> None:
        with self._lock:
            if not self._closed.done():
                self._closed.set_result(None)

    def join(self) -> None:
        self._thread.join()


@contextmanager
def until_closed() -> Generator[None, None, None]:
    try:
        yield
    except HearsayError as error:
        if error.code != "closed":
            raise


# Each of the following functions derives a kind of blocking method from a method of AsyncClient.


def blocking(
    method: Callable[Concatenate[AsyncClient, P], Coroutine[Any, Any, T]]
) -> Callable[Concatenate["Client", P], T]:
    @functools.wraps(method)
    def call(self: "Client", /, *args: Any, **kwargs: Any) -> T:
        return self._loop.run(lambda: method(self._loop.client, *args, **kwargs))

    return call


def iterating(
    method: Callable[Concatenate[AsyncClient, P], AsyncGenerator[T, None]]
) -> Callable[Concatenate["Client", P], Generator[T, None, None]]:
    @functools.wraps(method)
    def iterate(self: "Client", /, *args: Any, **kwargs: Any) -> Generator[T, None, None]:
        caller = Caller()
        kwargs = {name: run_in(caller, value) if callable(value) else value for name, value in kwargs.items()}
        items = method(self._loop.client, *args, **kwargs)  # the loop closes this generator once it is dropped
        with until_closed():
            while True:
                yield self._loop.run(items.__anext__, caller)

    return iterate


def handling(
    method: Callable[Concatenate[AsyncClient, str, Handler, P], Coroutine[Any, Any, None]]
) -> Callable[Concatenate["Client", str, Callable[[Job], object], P], None]:
    @functools.wraps(method)
    def handle(self: "Client", name: str, handler: Callable[[Job], object], /, *args: Any, **kwargs: Any) -> None:
        caller, concurrency = Caller(), kwargs.get("concurrency", 1)
        executor: Executor = ThreadPoolExecutor(concurrency) if concurrency > 1 else caller
        with executor, until_closed():
            self._loop.run(lambda: method(self._loop.client, name, run_in(executor, handler), *args, **kwargs), caller)

    return handle


class Client:
    """The blocking form of AsyncClient. Threads may share a client."""

    def __init__(
        self,
        brokers: str | Sequence[str] = "http://127.0.0.1:3000",
        *,
        user: str | None = None,
        password: str = "",
        token: str | Callable[[], str] | None = None,
        tls: ssl.SSLContext | None = None,
        timeout: float = 30,
        replies: str = "replies",
    ) -> None:
        self._loop = LoopThread(
            AsyncClient(brokers, user=user, password=password, token=token, tls=tls, timeout=timeout, replies=replies)
        )
        weakref.finalize(self, self._loop.stop).atexit = False

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the connections. Iterators and workers in other threads end without an error."""
        self._loop.stop()
        self._loop.join()

    publish = blocking(AsyncClient.publish)
    follow = iterating(AsyncClient.follow)
    watch = iterating(AsyncClient.watch)
    work = handling(AsyncClient.work)
    request = blocking(AsyncClient.request)
    serve = handling(AsyncClient.serve)

    def publish_batch(self, drafts: Iterable[Draft]) -> list[Receipt]:
        """Publishes many messages with few requests. A batch is not atomic: see HearsayError.unconfirmed."""
        batch = list(drafts)  # a generator may read from this thread's database connection
        return self._loop.run(lambda: self._loop.client.publish_batch(batch))
