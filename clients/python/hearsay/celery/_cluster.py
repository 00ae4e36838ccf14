"""The blocking calls that the transport and the backend need. All of a process's connections share one client."""

import functools
import math
from collections.abc import Awaitable, Callable, Iterator, Sequence
from time import monotonic, sleep
from typing import TypeVar
from urllib.parse import quote

from .._blocking import Threaded
from .._brokers import Attempts
from .._errors import HearsayError
from .._exchange import Call
from .._groups import declare_group, path_of
from .._reader import make_read_call
from .._session import Session
from .._wire import Draft, Line, Message, encode_duration, encode_form
from ._names import Names
from ._settings import Settings

T = TypeVar("T")

GROUP_KNOWN_S = 1  # the tasks that are sent within this time after a group's removal go with the group
PAUSE_S = 0.2  # between two tries to get enough copies


class Cluster:
    def __init__(self, settings: Settings) -> None:
        self.settings, self.names = settings, Names(settings.namespace)
        self.client = Threaded(
            settings.urls,
            user=settings.user,
            password=settings.password,
            token=settings.token or (None if settings.user else settings.password),
            tls=settings.make_tls_context(),
            timeout=settings.timeout_s,
        )
        self._group_known_until: dict[str, float] = {}

    @property
    def session(self) -> Session:
        return self.client._session()

    def run(self, rule: Callable[[Session], Awaitable[T]]) -> T:
        async def call(client: Threaded) -> T:
            return await rule(client._session())

        return self.client.run(call, (), {})

    def call(self, call: Call, missing: str = "", timeout_s: float | None = None) -> Line:
        """An answer without a body has only the cursor from its head, if there is one."""

        async def ask(session: Session) -> Line:
            attempts = Attempts(session.brokers, call.wait_s + (timeout_s or self.settings.timeout_s))
            return await attempts.call(call, missing) or {"cursor": attempts.answer.cursor}

        return self.run(ask)

    # ---- messages ----

    def publish(self, drafts: list[Draft], patience_s: float = 0) -> None:
        """Repeats the messages with their keys until they have enough copies.

        patience_s: for how long it also outlasts an outage of all brokers
        """
        began_at = monotonic()
        for draft in drafts:
            draft.acks = self.settings.acks
        while drafts:
            try:
                if len(drafts) == 1:
                    self.run(lambda session: session.publisher.publish(drafts[0]))
                else:
                    self.run(lambda session: session.publisher.publish_batch(drafts))
                return
            except HearsayError as error:
                drafts, limit_s = error.unconfirmed, patience_s if error.is_transient else 0
                if error.code == "too_few_copies":
                    if any(draft.delay for draft in drafts):
                        raise  # it has no key, so each repetition would be another task
                    limit_s = max(patience_s, self.settings.timeout_s)
                if monotonic() >= began_at + limit_s:
                    raise
            sleep(PAUSE_S)

    def publish_within(self, draft: Draft, timeout_s: float) -> None:
        self.run(lambda session: session.publisher.publish(draft, monotonic() + timeout_s))

    def read_retained(self, filter: str, timeout_s: float | None = None) -> tuple[list[Message], str]:
        """Also returns the cursor from which a read gets all later values."""
        path = f"/retained/{quote(filter, safe='')}"
        self.run(lambda session: session.brokers.prefer_ready())
        page = self.call(Call("GET", path), timeout_s=timeout_s)
        lines, cursor = page["messages"], page["cursor"]
        while page.get("next"):
            page = self.call(Call("GET", f"{path}?{encode_form(**{'from': page['next']})}"), timeout_s=timeout_s)
            lines += page["messages"]
        return [Message.decode(line) for line in lines], cursor

    def clear_retained(self, filter: str) -> None:
        self.call(Call("DELETE", f"/retained/{quote(filter, safe='')}"))

    def poll(self, filters: str | Sequence[str], cursor: str, wait_s: int = 0, timeout_s: float | None = None) -> Line:
        """Returns a page with at least the key `cursor`."""
        call = make_read_call(encode_form(filter=filters, cursor=cursor, wait=wait_s))
        page = self.call(call._replace(wait_s=wait_s), timeout_s=timeout_s)
        return page if page["cursor"] else page | {"cursor": cursor}

    def read_pages(self, topic: str, cursor: str = "earliest") -> Iterator[tuple[list[Message], str]]:
        """Yields the stored messages after the cursor, each page with the cursor that follows it."""
        while True:
            page = self.poll(topic, cursor)
            yield [Message.decode(line) for line in page.get("messages", [])], page["cursor"]
            if "messages" not in page or page["cursor"] == cursor:
                return
            cursor = page["cursor"]

    # ---- work groups ----

    def find_group(self, name: str) -> Line | None:
        try:
            return self.call(Call("GET", path_of(name)), missing="no_group")
        except HearsayError as error:
            if error.code != "no_group":
                raise
            return None

    def declare_group(self, name: str, filter: str, is_worker: bool = False, **options: object) -> None:
        """Creates the group unless it exists. An operator's changes stay, except that a worker applies its `lease`."""
        if not is_worker and monotonic() < self._group_known_until.get(name, -math.inf):
            return
        lease = encode_duration(self.settings.lease_s)
        if not (group := self.find_group(name)):
            form = encode_form(topic=filter, lease=lease, in_flight=10_000, attempts=100, **options)
        elif group["topic"] != filter or (is_worker and lease and lease != f"{group['lease_ms']}ms"):
            form = encode_form(topic=filter, lease=lease)  # the broker refuses another filter, and says why
        else:
            form = ""
        if form:
            self.run(lambda s: declare_group(Attempts(s.brokers, s.brokers.timeout), path_of(name), form))
        self._group_known_until[name] = monotonic() + GROUP_KNOWN_S

    def take(self, path: str, limit: int) -> list[Line]:
        """Waits for a second, because a broker has to ask the coordinator for jobs."""
        call = Call("POST", f"{path}/take", b"wait=1&limit=%d" % limit, wait_s=1)
        return self.call(call, missing="no_group").get("messages", [])

    def remove_group(self, name: str) -> None:
        self._group_known_until.pop(name, None)
        if self.find_group(name):
            self.client.run(Threaded.remove_group, (name,), {})


find_cluster = functools.cache(Cluster)
