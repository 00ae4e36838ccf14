"""Requests and replies.

Both are ordinary messages with the response topic and correlation data of MQTT 5, so the other side can be an MQTT
client. Servers are the workers of a group: they share the requests, and a request waits for a server.
"""

import asyncio
import math
import re
import secrets
from contextlib import suppress
from dataclasses import replace
from typing import Any

from ._brokers import Brokers, check_timeout, resolve
from ._errors import FinalFailure, HearsayError, closed_error, describe, log
from ._publisher import Publisher
from ._reader import subscribe
from ._wire import Draft, Job, Message
from ._worker import Handler, Worker


class Inbox:
    """One subscription for all replies."""

    def __init__(self, brokers: Brokers, topic: str) -> None:
        self.opened: asyncio.Future[None] = asyncio.Future()
        self.waiting: dict[str, asyncio.Future[Message]] = {}
        self.reader = asyncio.create_task(self._read(brokers, topic))

    async def _read(self, brokers: Brokers, topic: str) -> None:
        try:
            async for line in subscribe(brokers, topic):
                if not self.opened.done():
                    self.opened.set_result(None)
                if reply := self.waiting.pop(line.get("meta", {}).get("correlation-data"), None):
                    reply.set_result(Message.decode(line))
        except HearsayError as error:
            raise HearsayError(error.code, f'cannot read "{topic}": {error.message}', error.status) from error

    async def wait(self, future: asyncio.Future[Any]) -> None:
        """Waits for the future, unless the subscription fails first."""
        await asyncio.wait([future, self.reader], return_when=asyncio.FIRST_COMPLETED)
        if self.reader.cancelled():
            raise closed_error()
        if not future.done():
            self.reader.result()


class Requests:
    def __init__(self, brokers: Brokers, publisher: Publisher, replies: str) -> None:
        self._brokers, self._publisher = brokers, publisher
        self._reply_topic = f"{replies}/{secrets.token_hex(16)}"
        self._inbox: Inbox | None = None

    async def close(self) -> None:
        if self._inbox:
            self._inbox.reader.cancel()
            await asyncio.gather(self._inbox.reader, return_exceptions=True)

    async def request(self, draft: Draft, timeout: float) -> Message:
        check_timeout(timeout)
        if not self._inbox or self._inbox.reader.done():
            self._inbox = Inbox(self._brokers, self._reply_topic)
        inbox, id = self._inbox, secrets.token_hex(16)
        meta = {**(draft.meta or {}), "response-topic": self._reply_topic, "correlation-data": id}
        expire = math.ceil(timeout) if timeout < math.inf else None
        future = inbox.waiting.setdefault(id, asyncio.Future())
        try:
            async with asyncio.timeout(timeout):
                await inbox.wait(inbox.opened)
                await self._publisher.publish([replace(draft, meta=meta, expire=expire)])
                await inbox.wait(future)
        except TimeoutError:
            advice = f"Check that a program serves this topic, and may publish to {self._reply_topic}"
            raise HearsayError("no_reply", f'no reply from "{draft.topic}" within {timeout} s. {advice}') from None
        finally:
            inbox.waiting.pop(id, None)
        reply = future.result()
        if "error" in reply.meta:
            raise HearsayError("request_failed", f'the server of "{draft.topic}" has failed: {reply.text}')
        return reply

    async def serve(self, filter: str, handler: Handler, group: str | None, concurrency: int) -> None:
        worker = Worker(self._brokers, group or group_of(filter), lambda request: self._reply(request, handler))
        await worker.run(concurrency, topic=filter, start="1m", lease="5s")

    async def _reply(self, request: Job, handler: Handler) -> None:
        topic, id = request.meta.get("response-topic"), request.meta.get("correlation-data")
        if not topic:
            raise FinalFailure("the message has no response-topic: send it with request()")
        meta = {"correlation-data": id} if id else {}
        try:
            body = await resolve(handler(request))
        except Exception as error:
            log.exception("request %s has failed", request.id)
            body, meta["error"] = describe(error), "1"
        try:
            await self._publisher.publish([Draft(topic, body, meta=meta, expire="1m")])
        except Exception as error:
            if isinstance(error, HearsayError) and error.is_transient:
                raise
            with suppress(HearsayError):
                await self._publisher.publish([Draft(topic, describe(error), meta=meta | {"error": "1"}, expire="1m")])
            # Another attempt would repeat the handler's effects, only to be refused again.
            raise FinalFailure(describe(error)) from error


def group_of(filter: str) -> str:
    """The client for JavaScript derives the same name."""
    return ("serve." + re.sub(r"[^\w.-]", "_", filter.replace("/", "."), flags=re.ASCII))[:64]
