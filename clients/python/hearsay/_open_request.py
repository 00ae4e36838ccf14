"""Keeps one POST /topics open, on paths that pass each line on at once.

By default, nginx passes nothing on until a request ends, and HAProxy holds each piece back for 200 ms. So the request
begins with an empty line, and carries messages only if the head of its answer arrives promptly. Otherwise, each round
is a request of its own.
"""

import math
from contextlib import suppress
from time import monotonic

from ._brokers import Attempts
from ._errors import HearsayError
from ._exchange import NDJSON, Call, Exchange

PROMPT_S = 0.15
IDLE_S_MAX = 30  # proxies end a silent request after a minute, and firewalls may do so without a word
RETRY_S_MIN, RETRY_S_MAX = 5, 3600  # a probe that fails delays one publish, so it becomes rarer each time


class OpenRequest:
    def __init__(self, attempts: Attempts) -> None:
        self._attempts = attempts
        self.exchange: Exchange | None = None
        self.has_receipts = False
        self._index = -1
        self._used_at = self._probe_at = -math.inf
        self._retry_s = RETRY_S_MIN

    async def offer(self) -> None:
        """Turns the connection of a round that has just ended into the probe, if the program publishes often."""
        now, index = monotonic(), self._attempts.index
        is_busy, self._used_at = now - self._used_at < IDLE_S_MAX, now
        if not is_busy or (index == self._index and now < self._probe_at):
            return
        self._index, self._probe_at = index, now + self._retry_s
        self._retry_s = min(4 * self._retry_s, RETRY_S_MAX)
        probe = await self._attempts.send(Call("POST", "/topics", None, NDJSON, NDJSON))
        try:
            probe.write(b"\n")
            with suppress(HearsayError):
                is_open = await probe.read_status(PROMPT_S) == 200 and not probe.answer.is_done
                if is_open and monotonic() - now <= PROMPT_S:  # a busy program finds even a late answer waiting
                    self.exchange = probe
        finally:
            if self.exchange is not probe:
                probe.close()

    def take(self, index: int, now: float) -> Exchange | None:
        """Returns the open request if it can carry a round to this broker."""
        if self.exchange and index == self._index and now - self._used_at <= IDLE_S_MAX:
            self._used_at, self._attempts.index = now, index
        else:
            self.close()
        return self.exchange

    def close(self) -> None:
        exchange, self.exchange = self.exchange, None
        if exchange:
            exchange.close()
        if self.has_receipts:
            self.has_receipts, self._probe_at, self._retry_s = False, -math.inf, RETRY_S_MIN
