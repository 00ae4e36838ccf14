"""HTTP with failover. All calls of a client use the same broker, and the first call that sees it fail moves on."""

import asyncio
import base64
import inspect
import math
import random
import re
import ssl
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Container, Sequence
from contextlib import aclosing, closing, suppress
from typing import Any, NamedTuple, TypeAlias

import httpx

from ._errors import HearsayError, describe, log
from ._exchange import Exchange
from ._wire import Line

SILENCE_S = 10  # a broker whose answer is this late counts as lost
PING_S = 15  # a stream has a line at least this often
PROBE_S = 2  # the longest wait for /readyz
UPLOAD_BYTES_PER_S = 20_000  # the slowest link for which a large request gets enough time
PAUSE_S_MIN, PAUSE_S_MAX = 0.05, 2

Token: TypeAlias = str | Callable[[], str | Awaitable[str]]


class Call(NamedTuple):
    path: str
    body: str | bytes = ""  # makes the call a POST
    type: str = "application/x-www-form-urlencoded"
    wait_s: float = 0  # how long a healthy broker may stay silent


async def resolve(result: object) -> Any:
    """Returns the result of a callback, which may be a plain function or a coroutine function."""
    return await result if inspect.isawaitable(result) else result


def check_timeout(timeout: object) -> None:
    if not (isinstance(timeout, (int, float)) and timeout > 0):
        raise ValueError(f"timeout is {timeout!r}: give a positive number of seconds")


class Login:
    """The header Authorization, which concurrent calls share."""

    def __init__(self, user: str | None, password: str, token: Token | None) -> None:
        self.renew = token if callable(token) else None
        self._lock = asyncio.Lock()
        self._header = ""
        if isinstance(token, str) and token:
            self._header = f"Bearer {token.strip()}"
        elif user and not token:
            self._header = "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()

    async def header(self, timeout: float) -> str:
        try:
            async with asyncio.timeout(timeout), self._lock:
                if self.renew and not self._header:
                    token = await resolve(await asyncio.to_thread(self.renew))
                    self._header = f"Bearer {token.strip()}"
        except Exception as error:
            raise HearsayError("unavailable", f"the token function failed: {describe(error)}") from error
        return self._header

    def drop(self, refused_header: str) -> None:
        if self._header == refused_header:
            self._header = ""


class Brokers:
    def __init__(self, urls: str | Sequence[str], login: Login, tls: ssl.SSLContext | None, timeout: float) -> None:
        self.urls = [url.rstrip("/") for url in ([urls] if isinstance(urls, str) else urls)]
        if not self.urls or not all(re.fullmatch(r"https?://[^@?#,\s]+", url) for url in self.urls):
            raise ValueError('give each broker as a URL such as "http://127.0.0.1:3000", and a login as arguments')
        check_timeout(timeout)
        self.login, self.timeout = login, timeout
        self.index = 0
        self.failing: set[str] = set()  # brokers whose failure has been logged, and that have not answered since
        # Each subscription and each waiting worker holds a connection, so a limit could starve the publishes.
        self.http = httpx.AsyncClient(verify=tls or True, limits=httpx.Limits(max_connections=None))

    async def close(self) -> None:
        with suppress(RuntimeError):  # httpx 0.23 complains about open streams after it has closed them
            await self.http.aclose()

    async def call(self, call: Call, timeout: float = math.inf) -> Line:
        """Repeats a call until a broker answers, and returns the JSON of that answer, or {}."""
        attempts = Attempts(self, timeout)
        while True:
            try:
                lines = [line async for line in attempts.send(call)]
                return lines[0] if lines else {}
            except HearsayError as error:
                await attempts.recover(error)

    async def stream(self, connect: Callable[[], Call]) -> AsyncGenerator[Line, None]:
        """Yields the lines of an endless answer, and calls connect() for each connection."""
        attempts = Attempts(self, math.inf)
        older: set[int] = set()  # brokers that answer a watch with a page
        while True:
            index = self.index
            try:
                async with aclosing(attempts.send(connect()._replace(wait_s=PING_S))) as lines:
                    async for line in lines:
                        if "messages" in line:
                            older.add(index)
                            status = 503 if len(older) < len(self.urls) else None
                            raise HearsayError("older_broker", "this broker is too old for watch(): upgrade it", status)
                        if "topic" not in line and "gap" not in line and await self.leave_if_unready(index, older):
                            break
                        older.discard(index)
                        attempts.reset()
                        yield line
                await asyncio.sleep(PAUSE_S_MIN)
            except HearsayError as error:
                await attempts.recover(error)

    async def leave_if_unready(self, index: int, unfit: Container[int] = (), query: str = "") -> bool:
        """Moves to a ready broker if this one is not ready, and returns True if it has moved.

        A broker that has a full disk or is catching up still answers readers and workers, but lacks messages.
        `query` is that of /readyz.
        """
        others = [other for other in range(len(self.urls)) if other != index and other not in unfit]
        if others and await self._probe(index, query) == 503:
            for other in others:
                if await self._probe(other, query) == 200:
                    if self.index != other:
                        log.warning("%s is not ready; moving to %s", self.urls[index], self.urls[other])
                    self.index = other
                    return True
        return False

    async def _probe(self, index: int, query: str = "") -> int | None:
        """Returns the status of /readyz, or None if the broker does not answer."""
        request = self.http.build_request("HEAD", f"{self.urls[index]}/readyz{query}", timeout=PROBE_S)
        try:
            with closing(Exchange(self.http, request)) as exchange:
                await exchange.read()
        except HearsayError as error:
            is_older = error.status == 400 and query  # brokers up to 0.5.0 refuse for=jobs
            return await self._probe(index) if is_older else error.status
        return 200


class Attempts:
    """The attempts at one operation, which calls send() and recover() in turn until it succeeds."""

    def __init__(self, brokers: Brokers, timeout: float) -> None:
        self._brokers, self._timeout = brokers, timeout
        self._index, self._login = 0, ""
        self.reset()

    def reset(self) -> None:
        """Forgets the failures, because the operation has made progress."""
        self._failures = self._refused_logins = 0
        self._deadline = time.monotonic() + self._timeout

    @property
    def remaining_s(self) -> float:
        return self._deadline - time.monotonic()

    async def send(self, call: Call) -> AsyncGenerator[Line, None]:
        """Sends the call to the current broker, and yields the lines of its answer."""
        brokers = self._brokers
        self._index = brokers.index
        url = brokers.urls[self._index]
        remaining_s = self.remaining_s
        connect_s = min(SILENCE_S, remaining_s)
        silence_s = min(SILENCE_S + call.wait_s + len(call.body) / UPLOAD_BYTES_PER_S, remaining_s)
        self._login = await brokers.login.header(connect_s)
        headers = {"Accept": "application/x-ndjson"}
        if self._login:
            headers["Authorization"] = self._login
        if call.body:
            headers["Content-Type"] = call.type
        method, timeout = "POST" if call.body else "GET", httpx.Timeout(silence_s, connect=connect_s)
        request = brokers.http.build_request(
            method, url + call.path, content=call.body, headers=headers, timeout=timeout
        )
        with closing(Exchange(brokers.http, request)) as exchange:
            while lines := await exchange.read():
                brokers.failing.discard(url)
                for line in lines:
                    yield line
        brokers.failing.discard(url)

    def leave_broker(self) -> None:
        """Moves the client on from the broker of the last attempt, unless another call has done so."""
        if self._brokers.index == self._index:
            self._brokers.index = (self._index + 1) % len(self._brokers.urls)

    async def recover(self, error: HearsayError) -> None:
        """Prepares the next attempt, or raises an error if there should be none."""
        brokers = self._brokers
        url, count = brokers.urls[self._index], len(brokers.urls)
        if error.status == 401 and brokers.login.renew:
            # One broker may still lack the issuer's keys, so each broker gets to see a new token.
            brokers.login.drop(self._login)
            self._refused_logins += 1
            if self._refused_logins == 1:
                return
            if self._refused_logins > count:
                raise error
        elif error.is_transient:
            self._refused_logins = 0
        else:
            raise error
        self.leave_broker()

        rounds = min(self._failures // count, 10)
        pause_s = min(PAUSE_S_MIN * 2**rounds, PAUSE_S_MAX) * random.uniform(0.5, 1)
        self._failures += 1
        if time.monotonic() + pause_s + PAUSE_S_MIN >= self._deadline:
            advice = "Check that a broker runs there, and that its certificate is trusted"
            raise HearsayError("unavailable", f"no broker is available ({url}: {error}). {advice}") from error
        if url not in brokers.failing:
            log.warning("%s: %s; retrying", url, str(error).rstrip("."))
        brokers.failing.add(url)
        await asyncio.sleep(pause_s)
