"""The ways to read: every message after a cursor, a finite range, or the present retained values."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from time import monotonic, time
from typing import Any, Protocol, TypeVar
from urllib.parse import quote

from ._brokers import PATIENCE_S, PAUSE_S_MIN, Attempts, Brokers
from ._causality import Causality, Cursor
from ._errors import HearsayError
from ._exchange import NDJSON, Call, Exchange
from ._runtime import Scope
from ._wire import Gap, Line, Message, Update, encode_form

PING_S = 15  # a stream has a line at least this often
LAG_S, LAG_CHECK_S = 2, 5
QUERY_BYTES_MAX = 1500  # leaves room for a token within the 8 KiB that a request head may have before its login

T = TypeVar("T", covariant=True)
OnGap = Callable[[Gap], object]


class Reader(Protocol[T]):
    async def read(self) -> Iterable[T | partial[Any]] | None:
        """Returns the next items, or None at the end. The caller goes through all of them before it reads again.

        An item of the type `partial` is a callback of the program, which the caller runs at that point.
        """

    def close(self) -> None:
        """Frees the connection. The garbage collector may call this in any thread."""


def make_read_call(form: str) -> Call:
    return Call("POST", "/read", form.encode()) if len(form) > QUERY_BYTES_MAX else Call("GET", f"/topics?{form}")


def check_filters(filter: str | Sequence[str]) -> None:
    if not filter:
        raise ValueError('give at least one filter, such as "orders/#"')


def refuse_gap(gap: Gap) -> None:
    advice = "Pass on_gap to continue without them, and consider a longer retention"
    raise HearsayError("gap", f"the messages {gap.stream}-{gap.first} to {gap.last} are gone. {advice}")


class Stream:
    """An endless answer, which continues at any broker. It calls connect() for each connection."""

    def __init__(
        self, brokers: Brokers, connect: Callable[[], Call], patience_s: float = PATIENCE_S, scope: Scope | None = None
    ) -> None:
        self._brokers, self._connect, self._scope = brokers, connect, scope or brokers.scope
        self._attempts = Attempts(brokers, scope=scope)
        self._attempts.patience_s = patience_s
        self._exchange: Exchange | None = None
        self._check_at = monotonic() + LAG_CHECK_S
        self._older: set[int] = set()  # brokers that answer a watch with a page

    async def read(self) -> list[Line]:
        while True:
            try:
                if lines := await self._read_connection():
                    return lines
                self.close()
                await self._attempts.sleep(PAUSE_S_MIN)
            except HearsayError as error:
                self.close()
                await self._attempts.recover(error)

    async def _read_connection(self) -> list[Line]:
        """Returns [] if the stream needs a new connection."""
        brokers, attempts = self._brokers, self._attempts
        if self._exchange:
            lines = await attempts.read(self._exchange, PING_S)
        else:
            self._exchange = await attempts.send(self._connect()._replace(accept=NDJSON))
            brokers.streams[self._exchange] = attempts.index
            lines = await attempts.read(self._exchange, slack_s=PING_S)
        if lines and "messages" in lines[0]:
            self._older.add(attempts.index)
            status = 503 if len(self._older) < len(brokers.routes) else None
            raise HearsayError("older_broker", "this broker is too old for watch(): upgrade it", status)
        if len(brokers.routes) > 1 and self._has_doubts(lines):
            if await brokers.leave_if_unready(self._scope, attempts.index, self._older, "?for=jobs"):
                return []
        if lines:
            self._older.discard(attempts.index)
            attempts.reset()
        return lines

    def _has_doubts(self, lines: list[Line]) -> bool:
        """A broker that is ill sends no messages, and one with a slow disk sends them late."""
        if any("topic" not in line and "gap" not in line for line in lines):
            return True
        if not lines or "time" not in lines[-1] or monotonic() < self._check_at:
            return False
        self._check_at = monotonic() + LAG_CHECK_S
        return time() - Message.decode(lines[-1]).time.timestamp() > LAG_S

    def close(self) -> None:
        exchange, self._exchange = self._exchange, None
        if exchange:
            self._brokers.streams.pop(exchange, None)
            exchange.link.close()
            self._scope.wakers.pop(exchange, None)


class Follower:
    def __init__(
        self,
        brokers: Brokers,
        causality: Causality,
        filter: str | Sequence[str],
        cursor: str | None = None,
        on_gap: OnGap = refuse_gap,
        on_progress: Callable[[str], object] | None = None,
        patience_s: float = PATIENCE_S,
        scope: Scope | None = None,
        **start: object,
    ) -> None:
        check_filters(filter)
        self._filter, self._cursor, self._start = filter, cursor, start
        self._causality, self._name = causality, object()
        self._on_gap, self._on_progress = on_gap, on_progress
        self._stream = Stream(brokers, self._connect, patience_s, scope)
        self.close = self._stream.close

    def _connect(self) -> Call:
        start: dict[str, Any] = {"cursor": self._cursor} if self._cursor else self._start
        return make_read_call(encode_form(filter=self._filter, **start))

    async def read(self) -> Iterator[Message | partial[Any]]:
        """The first result shows that the subscription has begun."""
        lines = await self._stream.read()
        for line in reversed(lines):
            if "topic" in line and "cursor" in line:
                self._causality.note_read(self._name, line["cursor"])
                break
        return self._decode(lines)

    def _decode(self, lines: list[Line]) -> Iterator[Message | partial[Any]]:
        decode = Message.decode
        for line in lines:
            before = self._cursor
            self._cursor = cursor = line.setdefault("cursor", before)
            if "topic" in line:
                yield decode(line)
                continue
            if gap := line.get("gap"):
                yield partial(self._on_gap, Gap(gap["stream"], gap["from"], gap["to"], cursor))
            if self._on_progress and cursor != before:
                yield partial(self._on_progress, cursor)


class Range:
    """Reads pages until it has caught up. Only ordinary reads report gaps, so it uses those where it can."""

    def __init__(
        self, brokers: Brokers, causality: Causality, filter: str | Sequence[str], on_gap: OnGap, **bounds: Any
    ) -> None:
        check_filters(filter)
        self._brokers, self._causality, self._filter, self._on_gap = brokers, causality, filter, on_gap
        if bounds["cursor"]:
            bounds["since"] = None
        self._is_bounded = bounds["until"] is not None or bounds["last"] is not None
        if not self._is_bounded:
            bounds.update(wait=0, cursor=bounds["cursor"] or (None if bounds["since"] else "earliest"))
        self._next: dict[str, Any] | None = bounds  # the parameters for the next page
        self._has_begun = False
        self._newest: tuple[int, str] | None = None  # a broker, and its newest message at the beginning

    async def _fetch(self, **parameters: object) -> Line:
        call = make_read_call(encode_form(filter=self._filter, **parameters))
        return await Attempts(self._brokers, self._brokers.timeout).call(call)

    async def read(self) -> list[Message | partial[Any]] | None:
        brokers, asked, gaps = self._brokers, self._next, []
        if asked is None:
            return None
        if not self._has_begun:
            self._has_begun = True
            await brokers.prefer_ready()
            if not self._is_bounded:  # without this end, a slow program would never catch up with a busy topic
                for message in (await self._fetch(last=1))["messages"]:
                    self._newest = (brokers.index, message["id"])
            elif asked["cursor"] and asked["last"] is None:
                first = await self._fetch(cursor=asked["cursor"], wait=0, limit=1)
                gaps = [gap for gap in first.get("gaps", []) if gap["at"] == 0]
        page = await self._fetch(**asked)
        if page.get("unreadable"):
            advice = "Read from another broker, or wait until a peer has repaired them"
            raise HearsayError("unreadable", f"{page['unreadable']} messages of this range are damaged. {advice}")
        messages, gaps = [Message.decode(line) for line in page.get("messages", [])], gaps or page.get("gaps", [])
        if self._is_bounded:
            self._next = asked | {"page": page["next"]} if page.get("next") else None
        elif (
            not page
            or page["cursor"] == asked["cursor"]
            or any((brokers.index, m.id) == self._newest for m in messages)
        ):
            self._next = None
        else:
            self._next = {"cursor": page["cursor"], "wait": 0}
        if messages and page.get("cursor"):
            if not self._is_bounded or (asked["until"] is None and not self._next):  # a range has the log's end
                messages[-1].cursor = page["cursor"]
            self._causality.note_read(object(), page["cursor"])
        items: list[Message | partial[Any]] = list(messages)
        for gap in reversed(gaps):
            cursor = skip_gap(asked["cursor"] or "earliest", gap)
            items.insert(gap["at"], partial(self._on_gap, Gap(gap["stream"], gap["from"], gap["to"], cursor)))
        return items

    def close(self) -> None:
        pass


def skip_gap(text: str, gap: Line) -> str:
    """A page has only one cursor. This one repeats the page's messages unless the gap comes first, and skips none."""
    if gap["at"] or not (cursor := Cursor.decode(text)):
        return text
    cursor.marks[bytes.fromhex(gap["stream"])] = gap["to"]
    return cursor.encode()


async def read_retained(brokers: Brokers, causality: Causality, topic: str) -> Message | None:
    if not isinstance(topic, str) or topic in ("", ".", "..") or {"+", "#"} & set(topic.split("/")):
        raise ValueError(f'cannot read {topic!r}: give one topic, such as "config/limit", or use watch() for a filter')
    await brokers.prefer_ready()
    page = await Attempts(brokers, brokers.timeout).call(Call("GET", f"/retained/{quote(topic, safe='')}"))
    for line in page["messages"]:
        causality.note_read(object(), page["cursor"])
        return Message.decode(line | {"cursor": page["cursor"]})
    return None


class Watch:
    """A watch has no cursor. Each connection begins with a snapshot, which replaces the values once it is complete."""

    def __init__(self, brokers: Brokers, filter: str) -> None:
        if not isinstance(filter, str) or filter in ("", ".", ".."):  # a URL's path cannot end in these dots
            raise ValueError(f'cannot watch {filter!r}: give one filter, such as "config/#"')
        self._filter = filter
        self._values: dict[str, Message] = {}
        self._shown: dict[str, Message] | None = None  # the mapping that the consumer has
        self._stream = Stream(brokers, self._connect)
        self.close = self._stream.close

    def _connect(self) -> Call:
        self._values = {}
        return Call("GET", f"/retained/{quote(self._filter, safe='')}?watch=1")

    async def read(self) -> Iterator[Update]:
        return self._apply(await self._stream.read())

    def _apply(self, lines: list[Line]) -> Iterator[Update]:
        values = self._values
        for line in lines:
            if "complete" in line:
                old = self._shown or {}
                changed = [topic for topic in values | old if id_of(values.get(topic)) != id_of(old.get(topic))]
                if self._shown is None or changed:
                    yield Update(values, changed)
                self._shown = values
            elif topic := line.get("topic"):
                before = values.pop(topic, None)
                if line.get("body") != "":
                    values[topic] = Message.decode(line)
                if self._shown is values and id_of(values.get(topic)) != id_of(before):
                    yield Update(values, [topic])


def id_of(message: Message | None) -> str | None:
    return message.id if message else None
