"""Sends Kombu's messages to queues and exchanges, and empties queues.

A message's body is the JSON of Kombu's envelope. Exchanges of two kinds exist:

    broadcasts   fanout exchanges, and those for remote control and events. Each is a topic that its queues follow.
    all others   The sender looks the queues up, and publishes to each. The bindings are retained messages, so a sender
                 also reaches the queues that only a worker has declared.
"""

import functools
import json
import re
import warnings
from collections import deque
from contextlib import suppress
from datetime import datetime, timedelta, timezone
from time import monotonic
from typing import Any, NamedTuple
from urllib.parse import quote

from celery import current_app
from kombu.transport.virtual.base import UndeliverableWarning
from kombu.transport.virtual.exchange import TopicExchange
from kombu.utils.json import dumps

from .._errors import HearsayError
from .._exchange import JSON, Call
from .._groups import IDS_MAX, Settler, path_of
from .._wire import Draft, encode_form
from .._worker import DONE, GIVE_BACK
from ._cluster import Cluster
from ._leases import warn_of_refusals
from ._names import level_of

BROADCAST_S = 300  # a worker that returns later than this must not obey an old "shutdown"
EVENT_TIMEOUT_S = 5  # Celery's event loop waits for each event
BINDINGS_KNOWN_S = 1
# A worker holds a task until its countdown ends, and 10,000 leases stop a queue. So countdowns become delayed
# messages. A few short ones stay with the workers, where `inspect scheduled` shows them.
SHORT_COUNTDOWN_S, SHORT_COUNTDOWNS_MAX = 10, 20
DELAY_S_MAX, DELAYED_BYTES_MAX = 365 * 86400, 256 * 1024
EARLIEST_ZONE = timezone(timedelta(hours=14))

Envelope = dict[str, Any]


class Binding(NamedTuple):
    exchange: str
    type: str
    key: str
    queue: str

    def matches(self, key: str) -> bool:
        if self.type == "topic":
            return bool(re.match(TopicExchange(None).key_to_pattern(self.key), key))
        return self.type == "fanout" or key == self.key


def is_for_events(exchange: str) -> bool:
    return exchange in ("celeryev", current_app.conf.event_exchange)


def is_built_in(exchange: str) -> bool:
    return exchange.endswith(".pidbox") or is_for_events(exchange)


def seconds_until(eta: object) -> float:
    """The worker decides what a time without a zone means, so such a task must not reach it too late."""
    try:
        time = datetime.fromisoformat(str(eta))
        return (time.replace(tzinfo=time.tzinfo or EARLIEST_ZONE) - datetime.now(timezone.utc)).total_seconds()
    except (ValueError, OverflowError):
        return 0


class Queues:
    def __init__(self, cluster: Cluster) -> None:
        self._cluster, self._names = cluster, cluster.names
        self._stored: set[Binding] = set()
        self._known: dict[str, tuple[float, list[Binding]]] = {}  # by exchange, with the time of their reading
        self._short_countdowns: deque[float] = deque(maxlen=SHORT_COUNTDOWNS_MAX)  # when the last ones were sent

    def declare(self, queue: str, is_worker: bool = False) -> None:
        # A lost worker's tasks return without a delay.
        self._cluster.declare_group(self._names.group(queue), self._filter_of(queue), is_worker, retry="0s")

    def _filter_of(self, queue: str) -> str:
        return self._names.filter("queues", queue)

    # ---- bindings ----

    def bind(self, binding: Binding) -> None:
        """A sender only has to learn that a fanout exchange is one, so all of its queues share a record."""
        if binding.type == "fanout":
            binding = binding._replace(key="", queue="")
        if binding not in self._stored and not is_built_in(binding.exchange):
            if binding not in self._read_bindings(binding.exchange):
                self._cluster.publish([Draft(self._topic_of(binding), json.dumps(binding), type=JSON, retain=True)])
                self._known.pop(binding.exchange, None)
            self._stored.add(binding)

    def unbind(self, binding: Binding) -> None:
        self._cluster.clear_retained(self._topic_of(binding))
        self._stored.discard(binding)
        self._known.pop(binding.exchange, None)

    def _topic_of(self, binding: Binding) -> str:
        return self._names.topic("bindings", binding.exchange, binding.queue, binding.key)

    def _read_bindings(self, exchange: str) -> list[Binding]:
        bindings = []
        for message in self._cluster.read_retained(self._names.filter("bindings", exchange))[0]:
            with suppress(ValueError, TypeError):
                bindings.append(Binding(*map(str, message.json())))
        self._known[exchange] = (monotonic(), bindings)
        return bindings

    def _find_bindings(self, exchange: str, key: str) -> list[Binding]:
        read_at, bindings = self._known.get(exchange, (0, []))
        matching = [binding for binding in bindings if binding.matches(key)]
        if matching and monotonic() < read_at + BINDINGS_KNOWN_S:
            return matching
        return [binding for binding in self._read_bindings(exchange) if binding.matches(key)]

    def broadcast_filter(self, binding: Binding) -> str:
        """A worker that follows "worker.#" does not get the events of all tasks."""
        word = binding.key.partition(".")[0]
        is_narrow = binding.type == "topic" and is_for_events(binding.exchange) and word not in ("*", "#")
        return self._names.filter("broadcasts", binding.exchange, *[word] * is_narrow)

    # ---- sending ----

    def send(self, envelope: Envelope, exchange: str, exchange_type: str, key: str) -> None:
        body = dumps(envelope)
        if not exchange:
            return self._send_to_queues(envelope, body, [key])
        if is_for_events(exchange):
            topic = self._names.topic("broadcasts", exchange, key.partition(".")[0])
            event = Draft(topic, body, type=JSON, expire=BROADCAST_S, acks=0)
            return self._cluster.publish_within(event, EVENT_TIMEOUT_S)
        if exchange_type != "fanout" and not is_built_in(exchange):
            bindings = self._find_bindings(exchange, key)
            if not bindings:
                text = f"no queue is bound to the exchange {exchange!r} with the key {key!r}, so a message is dropped"
                return warnings.warn(text, UndeliverableWarning)
            if queues := sorted({binding.queue for binding in bindings if binding.type != "fanout"}):
                return self._send_to_queues(envelope, body, queues)
        self._cluster.publish([Draft(self._names.topic("broadcasts", exchange), body, type=JSON, expire=BROADCAST_S)])

    def _send_to_queues(self, envelope: Envelope, body: str, queues: list[str]) -> None:
        headers = envelope["headers"]
        name = headers.get("task") or "message"
        delay_s = self._choose_delay(headers["eta"], body) if headers.get("eta") else None
        for queue in queues:
            self.declare(queue)
        topics = [self._names.topic("queues", queue, name) for queue in queues]
        self._cluster.publish([Draft(topic, body, type=JSON, delay=delay_s) for topic in topics])

    def _choose_delay(self, eta: object, body: str) -> float | None:
        delay_s, sent_at, now = seconds_until(eta), self._short_countdowns, monotonic()
        if delay_s < 0.01 or len(body.encode()) > DELAYED_BYTES_MAX:
            return None
        has_room = len(sent_at) < SHORT_COUNTDOWNS_MAX or sent_at[0] < now - SHORT_COUNTDOWN_S
        if delay_s <= SHORT_COUNTDOWN_S and has_room:
            sent_at.append(now)
            return None
        return min(delay_s, DELAY_S_MAX)

    # ---- emptying ----

    def purge(self, queue: str) -> int:
        """Discards the tasks that no worker has, and returns their number."""
        if not self._cluster.find_group(self._names.group(queue)):
            return 0
        return self._cancel_delayed(queue) + self._discard_waiting(queue)

    def _cancel_delayed(self, queue: str) -> int:
        path, query, count = f"/delayed/{quote(self._filter_of(queue), safe='')}", "", 0
        while True:
            page = self._cluster.call(Call("GET", path + query))
            for message in page["delayed"]:
                try:
                    self._cluster.call(Call("DELETE", f"/delayed/{quote(message['id'], safe='')}"))
                    count += 1
                except HearsayError as error:
                    if error.code == "forbidden":
                        warnings.warn("the countdowns of other users stay: purge them as an administrator")
                    elif error.code not in ("too_late", "not_found"):
                        raise
            if not page.get("next"):
                return count
            query = "?" + encode_form(**{"from": page["next"]})

    def _discard_waiting(self, queue: str) -> int:
        """Works like a worker, since a rewind would also forget the running tasks. Tasks that come meanwhile stay."""
        cluster, path, count = self._cluster, path_of(self._names.group(queue)), 0
        settler = Settler(cluster.session.brokers, path, cluster.session.brokers.scope)
        newest = cluster.call(Call("GET", "/topics?" + encode_form(filter=self._filter_of(queue), last=1)))["messages"]
        while newest:
            lines = cluster.take(path, IDS_MAX)
            old = [line for line in lines if line["time"] <= newest[0]["time"]]
            new = [line for line in lines if line["time"] > newest[0]["time"]]
            for result, chosen in (DONE, old), (GIVE_BACK, new):
                names = [f"{line['id']}:{line['lease_token']}" for line in chosen]
                cluster.run(lambda _: settler.settle(result, names, warn_of_refusals))
            count += len(old)
            if not old:
                break
        return count

    def remove(self, queue: str) -> None:
        self._cancel_delayed(queue)
        self._cluster.remove_group(self._names.group(queue))
        self._cluster.clear_retained(self._names.filter("bindings", rest=f"+/{level_of(queue)}/+"))
        self._stored = {binding for binding in self._stored if binding.queue != queue}
        self._known.clear()


find_queues = functools.cache(Queues)
