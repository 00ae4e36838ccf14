"""Keeps one POST /topics open, on paths that pass each line on at once.

By default, nginx passes nothing on until a request ends. So the request begins with an empty line, and carries
messages only after the head of its answer has arrived. Until then, each round is a request of its own.
"""

import math
from contextlib import suppress
from time import monotonic

from ._brokers import PROBE_S, Attempts
from ._errors import HearsayError
from ._exchange import NDJSON, Call, Exchange

OPEN_IDLE_S_MAX = 30  # proxies end a silent request after a minute, and firewalls may do so without a word
OPEN_RETRY_S = 60  # the time between probes of a path that does not stream


class OpenRequest:
    def __init__(self, attempts: Attempts) -> None:
        self._attempts = attempts
        self.exchange: Exchange | None = None
        self.has_receipts = False
        self._index = -1
        self._used_at = self._probed_at = -math.inf

    async def offer(self) -> None:
        """Turns the connection of a round that has just ended into the probe, if the program publishes often."""
        now, index = monotonic(), self._attempts.index
        if self.exchange:
            return
        if now - self._used_at < OPEN_IDLE_S_MAX and (index != self._index or now - self._probed_at > OPEN_RETRY_S):
            self._index, self._probed_at = index, now
            self.exchange = await self._attempts.send(Call("POST", "/topics", None, NDJSON, NDJSON))
            self.exchange.write(b"\n")
            await self._check_probe(self.exchange)
        self._used_at = now

    async def take(self, index: int) -> Exchange | None:
        """Returns the open request if it can carry a round to this broker."""
        if self.exchange:
            now = monotonic()
            if index != self._index or now - self._used_at > OPEN_IDLE_S_MAX:
                self.close()
            elif self.has_receipts or await self._check_probe(self.exchange):
                self._used_at, self._attempts.index = now, index
                return self.exchange
            elif now - self._probed_at > PROBE_S:
                self.close()
        return None

    def take_proven(self, index: int, now: float) -> Exchange | None:
        """Is like take(), but only for a request that has carried messages."""
        if self.has_receipts and index == self._index and now - self._used_at <= OPEN_IDLE_S_MAX:
            self._used_at, self._attempts.index = now, index
            return self.exchange
        return None

    async def _check_probe(self, exchange: Exchange) -> bool:
        with suppress(HearsayError):
            if await exchange.read(0) is None:
                return exchange.answer.status == 200
        self.close()
        return False

    def close(self) -> None:
        if self.exchange:
            self.exchange.close()
        if self.has_receipts:
            self._probed_at = -math.inf
        self.exchange, self.has_receipts = None, False
