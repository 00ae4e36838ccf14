"""The values that a program sends and receives, and their forms in the HTTP API."""

import base64
import json
from collections.abc import Callable, Mapping
from dataclasses import KW_ONLY, dataclass, field
from datetime import datetime, timedelta, timezone
from json.encoder import encode_basestring as encode_text  # type: ignore[attr-defined]
from typing import Any, Literal, NamedTuple, Self, TypeAlias
from urllib.parse import quote, urlencode

Duration: TypeAlias = float | timedelta | str  # a number means seconds, and a text looks like "10m"
Moment: TypeAlias = Duration | datetime  # a duration means this long ago
Acks: TypeAlias = int | Literal["majority", "all"]
JobState: TypeAlias = Literal["waiting", "leased", "retrying", "dead", "settled"]
Line: TypeAlias = dict[str, Any]  # a JSON object from the broker


@dataclass(slots=True)
class Draft:
    """A message that is to be published. The fields are the arguments of publish().

    Pass all fields but `topic` and `body` by name, as in `Draft("orders/new", order, key="17")`.
    """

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
    """The broker's answer to a publish."""

    id: str | None  # None if the message was delivered without being stored
    copies: int  # how many brokers have the message on disk
    cursor: str  # follow() and read() continue after this message if you pass them this cursor
    causal: bool  # False if the broker lacked this client's previous message, so that the two may be out of order
    duplicate: bool  # the broker knew the key, and has stored nothing new
    due: datetime | None = None  # when a delayed message will be published


@dataclass
class Message:
    """A message that the client has read."""

    topic: str
    body: bytes
    time: datetime  # when a broker accepted the message
    id: str | None = None  # None if the message is not stored
    type: str | None = None  # the content type
    encoding: str | None = None  # how the body is compressed, if the publisher has said so
    meta: dict[str, str] = field(default_factory=dict)  # the names and values that were published with the message
    retain: bool = False  # the message was published as its topic's retained value
    outranked: bool = False  # published with `retain`, but it lost to an earlier message, which stays the value
    late: bool = False  # the message has arrived out of order, because of a crash or a lost message
    lost: int = 0  # how many messages of live topics the broker has dropped before this one
    key_hash: str | None = None  # equal for both copies of a publish that was repeated across a partition
    sender: str | None = None  # the publisher's login, if the topic has `sender = yes`
    cursor: str | None = None  # if it is set, pass it to follow() or read() to continue after this message

    @property
    def text(self) -> str:
        """The body as UTF-8, with U+FFFD for invalid bytes."""
        return self.body.decode(errors="replace")

    def json(self) -> Any:
        """Parses the body as JSON."""
        return json.loads(self.body)

    @classmethod
    def decode(cls, line: Line) -> Self:
        """Makes a message from the broker's JSON."""
        get = line.get
        return cls(  # keywords would double the cost
            line["topic"],
            line["body"].encode() if "body" in line else base64.b64decode(line["body_base64"]),
            decode_time(line["time"]),
            get("id"),
            get("type"),
            get("encoding"),
            get("meta") or {},
            get("retain", False),
            get("outranked", False),
            get("late", False),
            get("lost", 0),
            get("key_hash"),
            get("sender"),
            get("cursor"),
        )


@dataclass
class Job(Message):
    """A message that a work group has handed to a handler."""

    attempt: int = 1  # the number of this attempt, from 1
    lease_lost: bool = False  # becomes True when another worker may get the job; a long job can then give up
    stopping: bool = False  # becomes True when the worker stops; a handler that then raises an error costs no attempt


@dataclass
class JobInfo(Message):
    """A job as an operator sees it. Fields that do not apply in its state are None."""

    id: str = ""
    state: JobState = "waiting"  # "settled" may mean finished, cancelled, discarded, or retried under a new id
    attempt: int | None = None  # how many attempts have begun
    worker: str | None = None  # the worker that has the job, or at which it has last failed
    broker: str | None = None  # that worker's broker
    leased_at: datetime | None = None  # when the running attempt began
    lease_ends: datetime | None = None  # when its lease expires, unless the worker extends it
    next_attempt: datetime | None = None  # the earliest time for the next attempt
    reason: str | None = None  # why the last attempt failed
    failed_at: datetime | None = None  # when the last attempt failed
    letter_id: str | None = None  # the id of the job's dead letter
    retry_of: str | None = None  # the id of the dead job that was retried as this one
    whole_bytes: int | None = None  # the size of a body that was cut short; message() returns all of it
    partial: bool = False  # a broker has not answered, so a leased job may seem to be waiting

    def json(self) -> Any:
        """Parses the body as JSON. Raises ValueError if the body was cut short."""
        if self.whole_bytes:
            problem = f"the body of the job {self.id} has only the start of its {self.whole_bytes} bytes"
            raise ValueError(f"{problem}: message(job.letter_id or job.id) returns all of it")
        return super().json()

    @classmethod
    def decode(cls, line: Line) -> Self:
        job = super().decode(line)
        job.state, job.partial = line["state"], bool(line.get("partial"))
        for name in "attempt", "worker", "broker", "reason", "letter_id", "retry_of", "whole_bytes":
            setattr(job, name, line.get(name))
        for name in "leased_at", "lease_ends", "next_attempt", "failed_at":
            setattr(job, name, decode_time(line[name]) if line.get(name) else None)
        return job


@dataclass(slots=True)
class JobChange:
    """What a call has done to one job."""

    id: str
    was: JobState  # the job's state before the call
    changed: bool  # False if the job's state did not suit the call
    new_id: str | None  # the id under which a dead job runs again


class GroupWarning(NamedTuple):
    code: str  # the stable name of the warning, such as "retention"
    text: str  # what is wrong, and what to do


@dataclass(slots=True, kw_only=True)
class Group:
    """A work group's settings and figures. The figures lag by a second or two, and are None until they are known."""

    name: str
    topics: list[str]  # the group's topic filters
    paused: bool
    lease: timedelta  # the time after which the jobs of a lost worker run again
    retry: timedelta  # the delay before the second attempt
    attempts: int  # how many attempts a job gets before it becomes a dead letter
    in_flight: int  # the most jobs that may be leased at once
    per_worker: int  # the most jobs that may be leased to one connection; 0 means no limit
    ordered_by: int  # jobs stay in order if their topics are equal in this many leading levels; 0 means unordered
    alarm_dead: bool  # new dead letters raise the broker's alarm
    alarm_after: timedelta | None  # a job that has waited this long raises the broker's alarm
    backlog: int | None  # unfinished jobs: the sum of `waiting`, `leased` and `retrying`
    waiting: int | None  # jobs that wait for their first attempt
    leased: int | None  # jobs that workers hold
    retrying: int | None  # jobs that wait for a further attempt
    dead: int | None  # dead letters that nobody has retried
    removed: int | None  # unfinished jobs that were lost to retention, expiry or deletion
    dead_removed: int | None  # dead letters that were removed before anybody retried them
    oldest: datetime | None  # when the oldest unfinished job was published
    counting: bool  # the figures may still be too low
    warnings: list[GroupWarning]

    @classmethod
    def decode(cls, line: Line) -> Self:
        counts = ("backlog", "waiting", "leased", "retrying", "dead", "removed", "dead_removed")
        return cls(
            name=line["group"],
            topics=line.get("topics") or [line["topic"]],
            lease=timedelta(milliseconds=line["lease_ms"]),
            retry=timedelta(milliseconds=line["retry_ms"]),
            alarm_after=timedelta(milliseconds=line.get("alarm_after_ms", 0)) or None,
            oldest=decode_time(line["oldest"]) if line.get("oldest") else None,
            warnings=[GroupWarning(warning["code"], warning["text"]) for warning in line.get("warnings", [])],
            **{name: line.get(name, 0) for name in ("attempts", "in_flight", "per_worker", "ordered_by")},
            **{name: line.get(name, False) for name in ("paused", "alarm_dead", "counting")},
            **{name: line[name] if name in line else None for name in counts},
        )


class Gap(NamedTuple):
    """The messages `stream-first` to `stream-last` were removed or lost before the reader got them."""

    stream: str  # the first part of the missing messages' ids
    first: int  # the number of the first missing message
    last: int  # the number of the last missing message
    cursor: str  # continues after the gap


class Update(NamedTuple):
    """The state of the retained values that watch() follows."""

    values: Mapping[str, Message]  # the retained value of each topic; the next update may reuse this mapping
    changed: list[str]  # the topics that were set or cleared since the previous update


def encode_duration(duration: Duration | None) -> str | None:
    if isinstance(duration, timedelta):
        duration = duration.total_seconds()
    return f"{round(duration * 1000)}ms" if isinstance(duration, (int, float)) else duration


def encode_moment(moment: Moment | None) -> str | None:
    if isinstance(moment, datetime):
        return moment.astimezone(timezone.utc).isoformat(timespec="milliseconds").replace("+00:00", "Z")
    return encode_duration(moment)


def make_json_encoder(default: Callable[[Any], Any] | None = None) -> Callable[[object], str]:
    return json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=default).encode


encode_json = make_json_encoder()
decode_time = datetime.fromisoformat


def encode_draft(draft: Draft, encode_body: Callable[[object], str]) -> bytes:
    """Returns the inside of a line for POST /topics, without its braces."""
    body, type = draft.body, draft.type
    topic = encode_text(draft.topic) if isinstance(draft.topic, str) else encode_json(draft.topic)
    if isinstance(body, str):
        text = f'"topic":{topic},"body":{encode_text(body)}'
    elif isinstance(body, (bytes, bytearray, memoryview)):
        text = f'"topic":{topic},"body_base64":"{base64.b64encode(body).decode()}"'
    else:
        text = f'"topic":{topic},"body":{encode_text(encode_body(body))}'
        type = type or "application/json"
    if draft.key is not None:
        text += f',"key":{encode_json(draft.key)}'
    if draft.acks is not None:
        text += f',"acks":{encode_json(draft.acks)}'
    if draft.retain:
        text += f',"retain":{encode_json(draft.retain)}'
    if type is not None:
        text += f',"type":{encode_json(type)}'
    if draft.meta:
        text += f',"meta":{encode_json(dict(draft.meta))}'
    if draft.expire is not None:
        text += f',"expire":{encode_json(encode_duration(draft.expire))}'
    if draft.delay:
        text += f',"delay":{encode_json(encode_duration(draft.delay))}'
    return text.encode()


def encode_form(**parameters: object) -> str:
    """Leaves out the values that are None. A space must not become "+", which is a wildcard."""
    given = {name: value for name, value in parameters.items() if value is not None}
    return urlencode(given, doseq=True, quote_via=quote)
