"""The two ways to read: every message after a cursor, or the present retained values."""

from collections.abc import AsyncGenerator, Callable, Sequence
from contextlib import aclosing
from urllib.parse import quote

from ._brokers import Brokers, Call, resolve
from ._errors import HearsayError
from ._wire import Gap, Line, Message, Update, encode_form

QUERY_BYTES_MAX = 1500  # leaves room for a token within the 8 KiB that a request head may have before its login


async def subscribe(
    brokers: Brokers, filter: str | Sequence[str], cursor: str | None = None, **start: object
) -> AsyncGenerator[Line, None]:
    """Yields the lines of a subscription, each with its cursor. The first shows that the subscription has begun."""
    if not filter:
        raise ValueError('give at least one filter, such as "orders/#"')

    def connect() -> Call:
        form = encode_form(filter=filter, cursor=cursor) if cursor else encode_form(filter=filter, **start)
        return Call("/read", form) if len(form) > QUERY_BYTES_MAX else Call(f"/topics?{form}")

    async with aclosing(brokers.stream(connect)) as lines:
        async for line in lines:
            cursor = line.setdefault("cursor", cursor)
            yield line


async def follow(lines: AsyncGenerator[Line, None], on_gap: Callable[[Gap], object]) -> AsyncGenerator[Message, None]:
    async with aclosing(lines):
        async for line in lines:
            if "topic" in line:
                yield Message.decode(line)
            elif gap := line.get("gap"):
                await resolve(on_gap(Gap(gap["stream"], gap["from"], gap["to"], line["cursor"])))


def refuse_gap(gap: Gap) -> None:
    advice = "Pass on_gap to continue without them, and consider a longer retention"
    raise HearsayError("gap", f"the messages {gap.stream}-{gap.first} to {gap.last} are gone. {advice}")


async def watch(brokers: Brokers, filter: str) -> AsyncGenerator[Update, None]:
    """A watch has no cursor. Each connection begins with a snapshot, which replaces the values once it is complete."""
    if not isinstance(filter, str) or filter in ("", ".", ".."):  # a URL's path cannot end in these dots
        raise ValueError(f'cannot watch {filter!r}: give one filter, such as "config/#"')
    values: dict[str, Message] = {}
    shown: dict[str, Message] | None = None  # the mapping that the consumer has

    def connect() -> Call:
        nonlocal values
        values = {}
        return Call(f"/retained/{quote(filter, safe='')}?watch=1")

    async with aclosing(brokers.stream(connect)) as lines:
        async for line in lines:
            if "complete" in line:
                old = shown or {}
                changed = [topic for topic in values | old if id_of(values.get(topic)) != id_of(old.get(topic))]
                if shown is None or changed:
                    yield Update(values, changed)
                shown = values
            elif topic := line.get("topic"):
                before = values.pop(topic, None)
                if line.get("body") != "":
                    values[topic] = Message.decode(line)
                if shown is values and id_of(values.get(topic)) != id_of(before):
                    yield Update(values, [topic])


def id_of(message: Message | None) -> str | None:
    return message.id if message else None
