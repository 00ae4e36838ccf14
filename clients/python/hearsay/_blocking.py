"""The blocking client runs the methods of AsyncClient on threads, without an event loop (see _runtime.py).

A call does its own I/O, and callbacks run in the thread that made the call, so that they can use its database
connection, and Ctrl-C reaches them. Only workers, requests, probes and the function for tokens start threads.
"""

import _thread
import functools
import inspect
import os
import ssl
import sys
import weakref
from collections.abc import AsyncGenerator, Callable, Coroutine, Generator, Sequence
from contextlib import contextmanager
from typing import Any, Concatenate, ParamSpec, Self, TypeVar

from ._client import AsyncClient
from ._errors import HearsayError, closed_error
from ._on_threads import OnThreads
from ._reader import Reader
from ._session import Session, Settings, check_stop_timeout
from ._wire import Job
from ._worker import Handler

P = ParamSpec("P")
T = TypeVar("T")


@contextmanager
def until_closed() -> Generator[None, None, None]:
    try:
        yield
    except HearsayError as error:
        if error.code != "closed":
            raise


def is_in_gevent_hub() -> bool:
    """gevent runs signal handlers in its event loop, where nothing may block."""
    gevent = sys.modules.get("gevent")
    return gevent is not None and isinstance(gevent.getcurrent(), gevent.hub.Hub)


class ThreadSession(Session):
    runtime: OnThreads


class Threaded(AsyncClient):
    """Has a session for each process instead of each event loop."""

    _sessions: dict[object, Any]

    def _session(self) -> ThreadSession:
        pid = os.getpid()
        if not (session := self._sessions.get(pid)):
            # A child must not touch its parent's connections, and has none of its threads.
            for other in list(self._sessions):
                if other != pid:
                    self._sessions.pop(other, None)
            session = self._sessions.setdefault(pid, ThreadSession(OnThreads(), self._settings))
            if self._is_closed:
                session.brokers.close()
                raise closed_error()
            weakref.finalize(self, close_forgotten, weakref.ref(session.brokers.scope)).atexit = False
        return session

    def run(self, method: Callable[..., Coroutine[Any, Any, T]], args: Sequence[Any], kwargs: dict[str, Any]) -> T:
        session = self._session()
        if not session.runtime.is_inside():
            return session.runtime.run(method(self, *args, **kwargs))
        # A signal handler or a handler for logs has interrupted a call, which this one must not wait for.
        session.brokers.scope.check()
        nested = Threaded.with_settings(self._settings)
        brokers = nested._session().brokers
        brokers.index, brokers.failing = session.brokers.index, session.brokers.failing
        try:
            return nested.run(method, args, kwargs)
        finally:
            nested.close(None)

    @classmethod
    def with_settings(cls, settings: Settings) -> Self:
        client = cls()
        client._settings = settings
        return client

    def _iterate(self, begin: Callable[[Session], Reader[T]]) -> Generator[T, None, None]:  # type: ignore[override]
        with until_closed():
            session = self._session()
            reader, runtime, scope = begin(session), session.runtime, session.brokers.scope
            try:
                while (items := runtime.run(reader.read())) is not None:
                    for item in items:
                        if scope.is_closed:
                            return
                        if isinstance(item, functools.partial):
                            item()
                        else:
                            yield item
                    if runtime.is_gone():
                        raise RuntimeError("an iteration does not survive fork(): begin a new one with its last cursor")
            finally:
                reader.close()

    def _check_callback(self, callback: object, name: str) -> None:
        super()._check_callback(callback, name)
        if inspect.iscoroutinefunction(callback):
            raise TypeError(f"{callback!r} is not a plain function; for coroutine functions, use AsyncClient")

    def close(self, timeout: float | None) -> None:
        check_stop_timeout(timeout)
        self._is_closed = True
        if os.getpid() not in self._sessions or sys.is_finalizing():
            return
        session = self._session()
        if session.runtime.is_inside() or session.is_in_handler() or is_in_gevent_hub():
            session.announce_close()
            # threading.Thread would wait for its start, and take locks that the interrupted code may hold.
            _thread.start_new_thread(lambda: session.runtime.run(session.close(timeout)), ())
        else:
            session.runtime.run(session.close(timeout))


def close_forgotten(scope: "weakref.ref[Any]") -> None:
    """Ends the thread that reads the replies of a client that nobody has closed."""
    if alive := scope():
        alive.close()


# Each of the following functions derives a kind of blocking method from a method of AsyncClient.


def blocking(
    method: Callable[Concatenate[AsyncClient, P], Coroutine[Any, Any, T]]
) -> Callable[Concatenate["Client", P], T]:
    @functools.wraps(method)
    def call(self: "Client", /, *args: Any, **kwargs: Any) -> T:
        return self._threaded.run(method, args, kwargs)

    return call


def iterating(
    method: Callable[Concatenate[AsyncClient, P], AsyncGenerator[T, None]]
) -> Callable[Concatenate["Client", P], Generator[T, None, None]]:
    @functools.wraps(method)
    def iterate(self: "Client", /, *args: Any, **kwargs: Any) -> Any:
        return method(self._threaded, *args, **kwargs)

    return iterate


def handling(
    method: Callable[Concatenate[AsyncClient, str, Handler, P], Coroutine[Any, Any, None]]
) -> Callable[Concatenate["Client", str, Callable[[Job], object], P], None]:
    @functools.wraps(method)
    def handle(self: "Client", name: str, handler: Callable[[Job], object], /, *args: Any, **kwargs: Any) -> None:
        with until_closed():
            self._threaded.run(method, (name, handler, *args), kwargs)

    return handle


class Client:
    """A client of a cluster, whose calls block. It stays with one broker until that broker fails, and then moves on.

    Threads, greenlets and the children of fork() may share a client.
    """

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
        json_default: Callable[[Any], Any] | None = None,
        worker_name: str | None = None,
    ) -> None:
        self._threaded = Threaded(
            brokers,
            user=user,
            password=password,
            token=token,
            tls=tls,
            timeout=timeout,
            replies=replies,
            json_default=json_default,
            worker_name=worker_name,
        )

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self, timeout: float | None = None) -> None:
        """Lets all workers finish their running jobs, and closes the connections. Iterators end without an error.

        In a handler, or a signal handler that has interrupted this client, close() returns at once, and work() returns
        after the drain.

        timeout: seconds after which running jobs go back without costing an attempt
        """
        self._threaded.close(timeout)

    publish = blocking(AsyncClient.publish)
    publish_batch = blocking(AsyncClient.publish_batch)
    cancel_delayed = blocking(AsyncClient.cancel_delayed)
    follow = iterating(AsyncClient.follow)
    read = iterating(AsyncClient.read)
    retained = blocking(AsyncClient.retained)
    message = blocking(AsyncClient.message)
    watch = iterating(AsyncClient.watch)
    work = handling(AsyncClient.work)
    create_group = blocking(AsyncClient.create_group)
    group = blocking(AsyncClient.group)
    groups = blocking(AsyncClient.groups)
    pause_group = blocking(AsyncClient.pause_group)
    resume_group = blocking(AsyncClient.resume_group)
    remove_group = blocking(AsyncClient.remove_group)
    jobs = iterating(AsyncClient.jobs)
    job = blocking(AsyncClient.job)
    cancel_jobs = blocking(AsyncClient.cancel_jobs)
    retry_jobs = blocking(AsyncClient.retry_jobs)
    discard_jobs = blocking(AsyncClient.discard_jobs)
    retry_dead = blocking(AsyncClient.retry_dead)
    discard_dead = blocking(AsyncClient.discard_dead)
    request = blocking(AsyncClient.request)
    serve = handling(AsyncClient.serve)
