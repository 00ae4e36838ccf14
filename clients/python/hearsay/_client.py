"""The client for asyncio. The blocking client takes its methods, with their signatures, from this class."""

import ssl
from collections.abc import AsyncGenerator, Callable, Iterable, Mapping, Sequence
from typing import Self

from . import _reader
from ._brokers import Brokers, Login, Token
from ._publisher import Publisher
from ._requests import Requests
from ._wire import Acks, Draft, Duration, Gap, Message, Receipt, Update, encode_duration
from ._worker import Handler, Worker


class AsyncClient:
    """A client of a cluster. The client stays with one broker until that broker fails, and then moves to the next."""

    def __init__(
        self,
        brokers: str | Sequence[str] = "http://127.0.0.1:3000",
        *,
        user: str | None = None,
        password: str = "",
        token: Token | None = None,
        tls: ssl.SSLContext | None = None,
        timeout: float = 30,
        replies: str = "replies",
    ) -> None:
        """Takes the URLs of one or more brokers. The first call connects.

        token: a user's secret or a JSON Web Token; a function is called again when a broker refuses its last result
        tls: a context with your own certificate authority or client certificate
        timeout: seconds for which the client tries to publish, to settle a job, or to get a reply
        replies: the topic below which replies to requests arrive
        """
        self._brokers = Brokers(brokers, Login(user, password, token), tls, timeout)
        self._publisher = Publisher(self._brokers)
        self._requests = Requests(self._brokers, self._publisher, replies)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    async def aclose(self) -> None:
        """Closes the connections. Cancel the tasks that use the client first."""
        await self._requests.close()
        await self._brokers.close()

    async def publish(
        self,
        topic: str,
        body: object,
        *,
        key: str | None = None,
        acks: Acks | None = None,
        retain: bool = False,
        type: str | None = None,
        meta: Mapping[str, str] | None = None,
        expire: Duration | None = None,
        delay: Duration | None = None,
    ) -> Receipt:
        """Returns when the message is stored. If the outcome is unknown, the client repeats the publish with its key.

        body: a string is sent as UTF-8, bytes as they are, and everything else as JSON
        key: makes the publish safe to repeat, also after a restart of your program; the default is a random key
        acks: how many brokers must have the message on disk; 1 by default
        retain: makes the message the topic's retained value; an empty body clears that value
        type: the content type
        expire: the lifetime of the message, in whole seconds
        """
        draft = Draft(topic, body, key=key, acks=acks, retain=retain, type=type, meta=meta, expire=expire, delay=delay)
        [receipt] = await self._publisher.publish([draft])
        return receipt

    async def publish_batch(self, drafts: Iterable[Draft]) -> list[Receipt]:
        """Publishes many messages with few requests. A batch is not atomic: see HearsayError.unconfirmed."""
        return await self._publisher.publish(drafts)

    def follow(
        self,
        filter: str | Sequence[str],
        *,
        cursor: str | None = None,
        since: Duration | None = None,
        last: int | None = None,
        on_gap: Callable[[Gap], object] | None = None,
    ) -> AsyncGenerator[Message, None]:
        """Yields each message once, whichever brokers fail. By default, it begins when the iteration reaches a broker.

        cursor: the cursor of a message, or "earliest"; overrides `since` and `last`
        since, last: begin this long ago, or with this many stored messages
        on_gap: is told of messages that are gone; without this function, a gap raises an error
        """
        lines = _reader.subscribe(self._brokers, filter, cursor, since=encode_duration(since), last=last)
        return _reader.follow(lines, on_gap or _reader.refuse_gap)

    def watch(self, filter: str) -> AsyncGenerator[Update, None]:
        """Yields the retained values as soon as all of them are known, and again after each change."""
        return _reader.watch(self._brokers, filter)

    async def work(
        self,
        group: str,
        handler: Handler,
        /,
        *,
        concurrency: int = 1,
        topic: str | Sequence[str] | None = None,
        start: Duration | None = None,
        lease: Duration | None = None,
        retry: Duration | None = None,
        attempts: int | None = None,
        ordered_by: int | None = None,
    ) -> None:
        """Runs the group's jobs, and extends their leases. A job is done if the handler returns, and else it fails.

        A worker that is cancelled or interrupted gives its running jobs back.

        concurrency: how many jobs run at once
        topic: creates the group with these filters, unless it exists
        start: where a new group begins: "latest" by default, "earliest", or this long ago
        lease: the time after which the jobs of a lost worker run again
        retry: the delay before the second attempt
        ordered_by: keeps jobs in order if their topics share this many levels
        """
        start, lease, retry = map(encode_duration, (start, lease, retry))
        await Worker(self._brokers, group, handler).run(
            concurrency, topic=topic, start=start, lease=lease, retry=retry, attempts=attempts, ordered_by=ordered_by
        )

    async def request(
        self,
        topic: str,
        body: object,
        *,
        type: str | None = None,
        meta: Mapping[str, str] | None = None,
        timeout: float | None = None,
    ) -> Message:
        """Publishes a request, and returns the first reply."""
        draft = Draft(topic, body, type=type, meta=meta)
        return await self._requests.request(draft, self._brokers.timeout if timeout is None else timeout)

    async def serve(self, filter: str, handler: Handler, /, *, concurrency: int = 1, group: str | None = None) -> None:
        """Replies to requests with the handler's result, or with the text of the error that it raises.

        group: the work group in which the servers share the requests; by default, its name is derived from the filter
        """
        await self._requests.serve(filter, handler, group, concurrency)
