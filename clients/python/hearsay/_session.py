"""All that a client has in one process, or in one event loop. The first call there creates it."""

from collections.abc import Callable
from typing import Any, NamedTuple

from ._brokers import Attempts, Brokers
from ._causality import Causality
from ._exchange import Call
from ._login import Login, Token
from ._publisher import Publisher
from ._requests import Requests
from ._routes import Route
from ._runtime import Runtime
from ._wire import Line
from ._worker import Worker, calling_worker

FLUSH_S = 2  # the time that close() gives to publishes of other threads or tasks


class Settings(NamedTuple):
    routes: list[Route]
    login: str
    token: Token | None
    timeout: float
    replies: str
    json_default: Callable[[Any], Any] | None
    worker_name: str | None


def check_stop_timeout(timeout: object) -> None:
    if not (timeout is None or isinstance(timeout, (int, float)) and timeout >= 0):
        raise ValueError(f"timeout is {timeout!r}: give a number of seconds, or None to wait for all handlers")


class Session:
    def __init__(self, runtime: Runtime, settings: Settings) -> None:
        self.runtime = runtime
        login = Login(runtime, settings.login, settings.token)
        self.brokers = Brokers(runtime, settings.routes, login, settings.timeout)
        self.causality = Causality()
        self.publisher = Publisher(self.brokers, self.causality, settings.json_default)
        self.requests = Requests(self.brokers, self.causality, self.publisher, settings.replies)
        self.workers: set[Worker] = set()
        self.is_closing = False

    async def call(self, call: Call, missing: str = "") -> Line:
        return await Attempts(self.brokers, self.brokers.timeout).call(call, missing)

    async def run_worker(self, worker: Worker) -> None:
        self.brokers.scope.check()
        self.workers.add(worker)  # before the next line, since a signal handler may close the client at any moment
        if self.is_closing:
            return self.workers.discard(worker)
        await worker.run(on_end=self.workers.discard)

    def is_in_handler(self) -> bool:
        """A handler cannot wait for the end of its own worker."""
        return calling_worker.get() in self.workers

    def announce_close(self) -> None:
        self.is_closing = True
        for worker in list(self.workers):
            worker.announce_stop()

    async def drain(self, timeout: float | None) -> None:
        self.announce_close()
        workers = list(self.workers)
        for worker in workers:
            worker.stop(timeout)
        if not self.is_in_handler():
            for worker in workers:
                await worker.wait_ended()

    async def close(self, timeout: float | None) -> None:
        """Handlers can still use the client until they have ended."""
        try:
            await self.drain(timeout)
            await self.publisher.flush(FLUSH_S)
        finally:
            self.publisher.close()
            self.brokers.close()
        await self.runtime.pause()  # an event loop closes the sockets in its next turn
