"""Requests and replies.

Both are ordinary messages with the response topic and correlation data of MQTT 5, so the other side can be an MQTT
client. Servers are the workers of a group: they share the requests, and a request waits for a server.
"""

import math
import re
import secrets
from collections.abc import Callable
from contextlib import closing, suppress
from dataclasses import dataclass
from functools import partial
from time import monotonic

from ._brokers import PATIENCE_S, Brokers, check_timeout
from ._causality import Causality
from ._errors import FinalFailure, HearsayError, closed_error, describe, log
from ._groups import Result
from ._publisher import Publisher
from ._reader import Follower
from ._runtime import Signal
from ._wire import Draft, Job, Message
from ._worker import DONE


@dataclass(slots=True)
class Caller:
    signal: Signal
    reply: Message | None = None


class Inbox:
    """One subscription for all replies."""

    def __init__(self, brokers: Brokers, follower: Follower, topic: str) -> None:
        self.callers: dict[str, Caller] = {}
        self.is_open = False
        self.error: HearsayError | None = None
        self._runtime = brokers.runtime
        self._runtime.spawn(self._read(follower, topic))

    async def _read(self, follower: Follower, topic: str) -> None:
        try:
            with closing(follower):
                while True:
                    for reply in await follower.read():
                        if isinstance(reply, Message):
                            if caller := self.callers.pop(reply.meta.get("correlation-data", ""), None):
                                caller.reply = reply
                                caller.signal.notify()
                    if not self.is_open:
                        self.is_open = True
                        self._wake_callers()
        except HearsayError as error:
            if error.code != "closed":
                self.error = HearsayError(error.code, f'cannot read "{topic}": {error.message}', error.status)
        finally:
            self.error = self.error or closed_error()
            if not self._runtime.is_gone():
                self._wake_callers()

    def _wake_callers(self) -> None:
        for caller in self.callers.values():
            caller.signal.notify()

    async def wait(self, caller: Caller, condition: Callable[[], object], deadline: float) -> bool:
        """Returns False at the deadline. Raises an error if the subscription fails first."""
        while not condition():
            if self.error:
                raise HearsayError(self.error.code, self.error.message, self.error.status)
            if monotonic() >= deadline:
                return False
            await caller.signal.wait(deadline - monotonic())
        return True


class Requests:
    def __init__(self, brokers: Brokers, causality: Causality, publisher: Publisher, replies: str) -> None:
        self._brokers, self._causality, self._publisher = brokers, causality, publisher
        self._reply_topic = f"{replies}/{secrets.token_hex(16)}"
        self._inbox: Inbox | None = None

    async def request(self, draft: Draft, timeout: float) -> Message:
        check_timeout(timeout)
        brokers, deadline = self._brokers, monotonic() + timeout
        if not self._inbox or self._inbox.error:
            follower = Follower(brokers, self._causality, self._reply_topic, patience_s=min(PATIENCE_S, timeout / 4))
            self._inbox = Inbox(brokers, follower, self._reply_topic)
        inbox, id, caller = self._inbox, secrets.token_hex(16), Caller(brokers.runtime.signal())
        draft.meta = {**(draft.meta or {}), "response-topic": self._reply_topic, "correlation-data": id}
        draft.expire = math.ceil(timeout) if timeout < math.inf else None
        try:
            inbox.callers[id] = caller
            if await inbox.wait(caller, lambda: inbox.is_open, deadline):
                await self._publisher.publish(draft, deadline)
                await inbox.wait(caller, lambda: caller.reply, deadline)
        except HearsayError as error:
            if error.code != "unavailable" or timeout >= brokers.timeout:
                raise
        finally:
            inbox.callers.pop(id, None)
        if not (reply := caller.reply):
            advice = f"Check that a program serves this topic, and may publish to {self._reply_topic}"
            raise HearsayError("no_reply", f'no reply from "{draft.topic}" within {timeout} s. {advice}')
        if "error" in reply.meta:
            raise HearsayError("request_failed", f'the server of "{draft.topic}" has failed: {reply.text}')
        return reply

    async def reply(self, handler: Callable[[Job], object], request: Job) -> None:
        topic, id = request.meta.get("response-topic"), request.meta.get("correlation-data")
        if not topic:
            raise FinalFailure("the message has no response-topic: send it with request()")
        meta, runtime = {"correlation-data": id} if id else {}, self._brokers.runtime
        try:
            body = await runtime.call(handler, request)
        except Exception as error:
            if request.stopping:
                raise  # the request goes back, and another server replies
            await runtime.call(partial(log.exception, "request %s has failed", request.id))
            body, meta["error"] = describe(error), "1"
        try:
            await self._publisher.publish(Draft(topic, body, meta=meta, expire="1m"))
        except Exception as error:
            if isinstance(error, HearsayError) and error.is_transient:
                raise
            await self._reply_with_error(request, error)
            # Another attempt would repeat the handler's effects, only to be refused again.
            raise FinalFailure(describe(error)) from error

    def judge_timeout(self, request: Job, error: TimeoutError) -> Result:
        """A request that takes too long is answered like one whose handler has raised an error."""
        self._brokers.runtime.spawn(self._reply_with_error(request, error))
        return DONE

    async def _reply_with_error(self, request: Job, error: Exception) -> None:
        id = request.meta.get("correlation-data")
        meta = ({"correlation-data": id} if id else {}) | {"error": "1"}
        with suppress(HearsayError):
            await self._publisher.publish(
                Draft(request.meta["response-topic"], describe(error), meta=meta, expire="1m")
            )


def group_of(filter: str) -> str:
    """The client for JavaScript derives the same name."""
    return ("serve." + re.sub(r"[^\w.-]", "_", filter.replace("/", "."), flags=re.ASCII))[:64]
