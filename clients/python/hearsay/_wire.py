"""The values that a program sends and receives, and their forms in the HTTP API."""

import base64
import json
from collections.abc import Mapping
from dataclasses import KW_ONLY, dataclass, field
from datetime import datetime, timedelta
from typing import Any, Literal, NamedTuple, Self, TypeAlias
from urllib.parse import quote, urlencode

Duration: TypeAlias = float | timedelta | str  # a number means seconds, and a text looks like "10m"
Acks: TypeAlias = int | Literal["majority", "all"]
Line: TypeAlias = dict[str, Any]  # a JSON object from the broker


@dataclass(slots=True)
class Draft:
    """A message that is to be published. The fields are the arguments of publish()."""

    topic: str
    body: object
    _: KW_ONLY
    key: str | None = None
    acks: Acks | None = None
    retain: bool = False
    type: str | None = None
    meta: Mapping[str, str] | None = None
    expire: Duration | None = None
    delay: Duration | None = None


@dataclass(slots=True)
class Receipt:
    id: str | None  # None if the message was delivered without being stored
    copies: int
    cursor: str
    causal: bool  # False if the broker lacked this client's previous message, so that the two may be out of order
    duplicate: bool  # the broker knew the key, and has stored nothing new


@dataclass
class Message:
    topic: str
    body: bytes
    time: datetime
    id: str | None = None  # None if the message is not stored
    type: str | None = None
    encoding: str | None = None
    meta: dict[str, str] = field(default_factory=dict)
    retain: bool = False
    outranked: bool = False  # the message is retained, but has lost against one that came earlier
    late: bool = False  # the message has arrived after one that may depend on it
    lost: int = 0  # how many messages of live topics the broker has dropped before this one
    key_hash: str | None = None  # equal for both copies of a publish that was repeated across a partition
    sender: str | None = None  # the publisher's login, if the topic has `sender = yes`
    cursor: str | None = None  # set by follow(), which continues after this message if you pass it this cursor

    @property
    def text(self) -> str:
        """The body as UTF-8, with U+FFFD for invalid bytes."""
        return self.body.decode(errors="replace")

    def json(self) -> Any:
        return json.loads(self.body)

    @classmethod
    def decode(cls, line: Line) -> Self:
        """Makes a message from the broker's JSON."""
        known = {name: value for name, value in line.items() if name in cls.__dataclass_fields__}
        known["body"] = line["body"].encode() if "body" in line else base64.b64decode(line["body_base64"])
        known["time"] = datetime.fromisoformat(line["time"])
        return cls(**known)


@dataclass
class Job(Message):
    attempt: int = 1
    lease_lost: bool = False  # becomes True when another worker may get the job; a long job can then give up


class Gap(NamedTuple):
    """The messages `stream-first` to `stream-last` were removed or lost before the reader got them."""

    stream: str
    first: int
    last: int
    cursor: str  # continues after the gap


class Update(NamedTuple):
    values: Mapping[str, Message]  # by topic; the watch may reuse this mapping for its next update
    changed: list[str]  # the topics that were set or cleared since the previous update


def encode_duration(duration: Duration | None) -> str | None:
    if isinstance(duration, timedelta):
        duration = duration.total_seconds()
    return f"{round(duration * 1000)}ms" if isinstance(duration, (int, float)) else duration


def encode_draft(draft: Draft, key: str | None, after: str | None) -> bytes:
    """Returns a line for POST /topics."""
    line: Line = {
        "topic": draft.topic,
        "key": key,
        "after": after,
        "acks": draft.acks,
        "retain": draft.retain or None,
        "type": draft.type,
        "meta": draft.meta and dict(draft.meta),
        "expire": encode_duration(draft.expire),
        "delay": encode_duration(draft.delay or None),
    }
    if isinstance(draft.body, str):
        line["body"] = draft.body
    elif isinstance(draft.body, (bytes, bytearray, memoryview)):
        line["body_base64"] = base64.b64encode(draft.body).decode()
    else:
        line.update(body=encode_json(draft.body), type=draft.type or "application/json")
    return encode_json({name: value for name, value in line.items() if value is not None}).encode() + b"\n"


encode_json = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":")).encode


def encode_form(**parameters: object) -> str:
    """Leaves out the values that are None. A space must not become "+", which is a wildcard."""
    given = {name: value for name, value in parameters.items() if value is not None}
    return urlencode(given, doseq=True, quote_via=quote)
