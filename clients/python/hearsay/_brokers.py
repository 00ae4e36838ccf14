"""HTTP with failover. All calls of a client use the same broker, and the first call that sees it fail moves on.

A broker is *late* when its answer is overdue by the call's patience. The call then probes /readyz of all brokers at
once, and moves if its own broker fails that probe and another passes it. So any number of stalled brokers cost twice
the patience, and a broker that is merely slow keeps its callers for SILENCE_S.
"""

import math
import random
from collections.abc import Container, Iterable
from contextlib import closing
from dataclasses import dataclass
from time import monotonic

from ._errors import HearsayError, log
from ._exchange import Call, Exchange, Pool, Stale
from ._login import Login
from ._routes import Route
from ._runtime import Runtime, Scope
from ._wire import Line

SILENCE_S = 10  # a broker whose answer is this late counts as lost
PATIENCE_S = 2  # a call with a short timeout has less
PROBE_S = 2  # the longest wait for /readyz
READY_S = 1
PAUSE_S_MIN, PAUSE_S_MAX = 0.05, 2
UNFIT = (None, 502, 503, 504)  # results of a probe; any other status comes from a proxy that hides /readyz
# A proxy's own 200 has none of these keys.
ANSWER_KEYS = {
    "messages",
    "group",
    "groups",
    "settled",
    "removed",
    "cancelled",
    "jobs",
    "topic",
    "retried",
    "discarded",
    "retained",
    "delayed",
    "admin",
}


def check_timeout(timeout: object, name: str = "timeout") -> None:
    if not (isinstance(timeout, (int, float)) and timeout > 0):
        raise ValueError(f"{name} is {timeout!r}: give a positive number of seconds")


def is_from_proxy(error: HearsayError) -> bool:
    """A proxy may answer with 404 or a redirect while it has no broker behind it."""
    return error.code == "http_error" and (error.status == 404 or 300 <= (error.status or 0) < 400)


class Late(HearsayError):
    def __init__(self, ready_index: int | None = None) -> None:
        super().__init__("unavailable", "no answer in time")
        self.ready_index = ready_index


@dataclass
class Probe:
    index: int
    status: int | None = None  # None: the broker has not answered
    is_done: bool = False


class Brokers:
    def __init__(self, runtime: Runtime, routes: list[Route], login: Login, timeout: float) -> None:
        self.runtime, self.routes, self.login, self.timeout = runtime, routes, login, timeout
        self.scope = Scope()
        self.pools = [Pool() for _ in routes]
        self.index = 0
        self.failing: set[int] = set()  # brokers whose failure has been logged, and that have not answered since
        self.has_answered = False  # some address has answered as a broker
        self.streams: dict[Exchange, int] = {}  # endless answers, each with the index of its broker
        self._probes: dict[tuple[int, str], Probe] = {}
        self._probed = runtime.signal()
        self._checked_at = -math.inf

    def close(self) -> None:
        self.scope.close()
        for pool in self.pools:
            pool.is_closed = True
            pool.clear()

    def others(self, index: int, excluded: Container[int] = ()) -> list[int]:
        """Returns the other brokers, beginning with the next one."""
        in_turn = [*range(index + 1, len(self.routes)), *range(index)]
        return [other for other in in_turn if other not in excluded]

    def probe(self, index: int, query: str = "") -> Probe:
        """Starts to ask for /readyz, or returns the probe that is doing so already."""
        probe = self._probes.get((index, query))
        if not probe or probe.is_done:
            probe = Probe(index)
            self.runtime.spawn(self._run_probe(probe, query))
            self._probes[index, query] = probe
        return probe

    async def _run_probe(self, probe: Probe, query: str) -> None:
        try:
            status = await self._ask_readiness(self.routes[probe.index], query)
            is_older = status == 400 and query  # brokers up to 0.5.0 refuse for=jobs
            probe.status = await self._ask_readiness(self.routes[probe.index], "") if is_older else status
        finally:
            probe.is_done = True
            if not self.runtime.is_gone():
                self._probed.notify()

    async def _ask_readiness(self, route: Route, query: str) -> int | None:
        try:
            link = await route.connect(self.runtime, self.scope, PROBE_S)
            with closing(Exchange(link, self.scope).begin(route, Call("HEAD", f"/readyz{query}"))) as exchange:
                return None if await exchange.read(PROBE_S) is None else 200
        except HearsayError as error:
            return error.status

    async def find_ready(self, scope: Scope, probes: list[Probe], timeout_s: float) -> int | None:
        """Returns the first broker that turns out to be ready."""

        def first_ready() -> int | None:
            return next((probe.index for probe in probes if probe.status == 200), None)

        def is_decided() -> bool:
            return first_ready() is not None or all(probe.is_done for probe in probes)

        await scope.wait_until(self._probed, is_decided, timeout_s)
        return first_ready()

    async def prefer_ready(self) -> None:
        """Prepares a single read. A program that reads often pays for one probe in READY_S."""
        if monotonic() >= self._checked_at + READY_S:
            await self.leave_if_unready(self.scope, self.index, timeout_s=min(PROBE_S, self.timeout / 4))
            self._checked_at = monotonic()

    async def leave_if_unready(
        self, scope: Scope, index: int, unfit: Container[int] = (), query: str = "", timeout_s: float = PROBE_S
    ) -> bool:
        """Moves to a ready broker if this one is not ready, and returns True if it has moved.

        A broker that has a full disk or is catching up still answers readers and workers, but lacks messages.
        `query` is that of /readyz.
        """
        if not (others := self.others(index, unfit)):
            return False
        await self.find_ready(scope, [own := self.probe(index, query)], timeout_s)
        if own.status != 503:
            return False
        ready = await self.find_ready(scope, [self.probe(other, query) for other in others], timeout_s)
        if ready is None:
            return False
        if self.index != ready:
            log.warning("%s is not ready; moving to %s", self.routes[index].url, self.routes[ready].url)
        self.index = ready
        return True


class Attempts:
    """The attempts at one operation, which sends and reads, and calls recover() after each failure."""

    def __init__(self, brokers: Brokers, timeout_s: float = math.inf, scope: Scope | None = None) -> None:
        self._brokers, self._scope = brokers, scope or brokers.scope
        self.index, self._login = brokers.index, ""
        self._detour: int | None = None  # see try_elsewhere()
        self.has_reconnected = False  # behind one address, that may have been a change of brokers
        self.may_have_succeeded = False  # an attempt of call_once() was sent, and its answer is missing
        self.limit(timeout_s, monotonic() + timeout_s)
        self.reset()

    def limit(self, timeout_s: float, deadline: float) -> None:
        self._timeout_s, self.deadline = timeout_s, deadline
        self.patience_s = PATIENCE_S if timeout_s > 4 * PATIENCE_S else timeout_s / 4

    def reset(self) -> None:
        """Forgets the failures, because the operation has made progress."""
        self.failures = self._refused_logins = 0
        self._tried: frozenset[int] = frozenset()
        self._proxy_error: HearsayError | None = None

    @property
    def next_index(self) -> int:
        return self._brokers.index if self._detour is None else self._detour

    def _within(self, seconds: float) -> float:
        remaining_s = self.deadline - monotonic()
        return seconds if seconds < remaining_s else remaining_s

    async def call(self, call: Call, missing: str = "") -> Line:
        """Repeats a call until a broker answers, and returns the JSON of that answer, or {}.

        missing: the code of a refusal that may only mean that this broker is cut off or behind
        """
        lacking: set[int] = set()
        while True:
            try:
                return await self.call_once(call)
            except HearsayError as error:
                if error.code != missing:
                    await self.recover(error)
                elif not await self.try_elsewhere(lacking):
                    raise

    async def call_once(self, call: Call) -> Line:
        exchange = await self.send(call)
        try:
            lines = await self.read(exchange, call.wait_s)
            while not exchange.answer.is_done:
                await self.read(exchange)
        except HearsayError as error:
            self.may_have_succeeded |= error.status in (None, 502, 504)
            raise
        finally:
            exchange.close()
        self.answer = exchange.answer
        if exchange.answer.status != 204 and not (lines and lines[0].keys() & ANSWER_KEYS):
            raise HearsayError("unavailable", "the answer is not from a broker")
        return lines[0] if lines else {}

    async def send(self, call: Call) -> Exchange:
        """Begins a request at the current broker. The caller closes the exchange."""
        brokers = self._brokers
        self._scope.check()
        self.index = self.next_index
        route, pool = brokers.routes[self.index], brokers.pools[self.index]
        self._login = await brokers.login.fetch(self._scope, self._within(SILENCE_S)) or route.login
        if link := pool.take():
            return Exchange(link, self._scope, pool, was_idle=True).begin(route, call, self._login)
        # Once each broker has failed, the cause may be a slow network, so connections get more time.
        has_choice = self.failures < len(brokers.routes) > 1
        timeout_s = self._within(2 * self.patience_s if has_choice else SILENCE_S)
        link = await route.connect(brokers.runtime, self._scope, timeout_s)
        return Exchange(link, self._scope, pool).begin(route, call, self._login)

    async def read(self, exchange: Exchange, wait_s: float = 0, slack_s: float = 0) -> list[Line]:
        """Returns the next lines, or [] at the end.

        wait_s: how long a healthy broker may stay silent
        slack_s: how much longer it may take if it passes the probes
        """
        brokers = self._brokers
        if len(brokers.routes) == 1:
            lines = await exchange.read(self._within(wait_s + slack_s + SILENCE_S))
        elif (lines := await exchange.read(self._within(wait_s + self.patience_s))) is None:
            lines = await self._read_late(exchange, monotonic() - self.patience_s + slack_s)
        if lines is None:
            raise Late()
        if lines or exchange.answer.status == 204:
            brokers.has_answered = True
            brokers.failing.discard(self.index)
        return lines

    async def _read_late(self, exchange: Exchange, due_at: float) -> list[Line] | None:
        brokers, lines = self._brokers, None
        lost_at = min(due_at + SILENCE_S, self.deadline)
        while lines is None and monotonic() < lost_at:
            own, others = brokers.probe(self.index), [brokers.probe(other) for other in brokers.others(self.index)]
            await brokers.find_ready(self._scope, [own], self._within(self.patience_s))
            # With a short timeout, the second half of it belongs to another broker.
            if own.status in UNFIT or monotonic() >= due_at + self._timeout_s / 2:
                ready = await brokers.find_ready(self._scope, others, self._within(self.patience_s))
                if ready is not None and (lines := await exchange.read(0)) is None:
                    if own.status is None:
                        self._end_streams(ready)
                    raise Late(ready)
            if lines is None:
                lines = await exchange.read(min(self.patience_s, lost_at - monotonic()))
        return lines

    def _end_streams(self, ready: int) -> None:
        """Takes the readers along, which would notice the stall only when their next keep-alive is overdue."""
        self.leave_broker(ready)
        for exchange, index in list(self._brokers.streams.items()):
            if index == self.index:
                exchange.link.abort()

    def leave_broker(self, target: int | None = None) -> None:
        """Moves the client on from the broker of the last attempt, unless another call has done so."""
        brokers = self._brokers
        if brokers.index == self.index:
            brokers.index = (self.index + 1) % len(brokers.routes) if target is None else target

    async def try_elsewhere(self, lacking: set[int]) -> bool:
        """Adds this broker to those that lack something, and turns to another ready one, or returns False.

        The rest of the client stays, because a worker that finds itself at another broker creates its group there.
        """
        lacking.add(self.index)
        self._detour = await self._find_ready(self._brokers.others(self.index, lacking))
        return self._detour is not None

    def end_detour(self) -> None:
        """Moves the whole client to the broker that try_elsewhere() has found."""
        self._brokers.index, self._detour = self.next_index, None

    async def _find_ready(self, indexes: Iterable[int], accepts_unready: bool = False) -> int | None:
        probes = [self._brokers.probe(index) for index in indexes]
        ready = await self._brokers.find_ready(self._scope, probes, self._within(self.patience_s))
        if ready is None and accepts_unready:
            return next((probe.index for probe in probes if probe.status), probes[0].index)
        return ready

    async def recover(self, error: HearsayError) -> None:
        """Prepares the next attempt, or raises an error if there should be none."""
        if self.blames_broker(error):
            await self.move_on(error)

    def blames_broker(self, error: HearsayError) -> bool:
        """Returns True if another broker should be tried, and False to try this one again. Raises a final error."""
        brokers = self._brokers
        brokers.has_answered |= error.status is not None and error.code != "http_error"
        if error.status == 401 and brokers.login.renew:
            # One broker may still lack the issuer's keys, so each broker gets to see a new token.
            brokers.login.drop(self._login)
            self._refused_logins += 1
            if self._refused_logins > len(brokers.routes):
                raise error
            return self._refused_logins > 1
        if not (error.is_transient or is_from_proxy(error)):
            raise error
        self._refused_logins, self.has_reconnected = 0, True
        return not isinstance(error, Stale)

    async def move_on(self, error: HearsayError) -> None:
        """Chooses the next broker, and pauses. Raises an error if the time is up."""
        brokers, count = self._brokers, len(self._brokers.routes)
        self._tried, self._detour = self._tried | {self.index}, None
        self._proxy_error = error if is_from_proxy(error) else self._proxy_error
        if len(self._tried) == count:
            self._tried = frozenset()
            if self._proxy_error and not brokers.has_answered:
                raise HearsayError("http_error", f"{self._proxy_error}: check the URLs", self._proxy_error.status)
        if isinstance(error, Late) and error.ready_index is not None:
            self.leave_broker(error.ready_index)
        elif count > 1 and brokers.index == self.index:
            others = brokers.others(self.index, self._tried)
            self.leave_broker(others[0] if len(others) == 1 else await self._find_ready(others, accepts_unready=True))

        rounds = min(self.failures // count, 10)
        pause_s = min(PAUSE_S_MIN * 2**rounds, PAUSE_S_MAX) * random.uniform(0.5, 1)
        self.failures += 1
        if monotonic() + pause_s + PAUSE_S_MIN >= self.deadline:
            raise self.give_up(error) from error
        if self.index not in brokers.failing:
            brokers.failing.add(self.index)
            log.warning("%s: %s; retrying", brokers.routes[self.index].url, str(error).rstrip("."))
        await self.sleep(pause_s)

    def give_up(self, error: HearsayError) -> HearsayError:
        url = self._brokers.routes[self.index].url
        advice = "Check that a broker runs there, and that its certificate is trusted"
        return HearsayError("unavailable", f"no broker is available ({url}: {error}). {advice}")

    async def sleep(self, seconds: float) -> None:
        await self._scope.wait_until(self._brokers.runtime.signal(), lambda: False, seconds)
