"""A Kombu channel: the calls of AMQP that Celery makes, in terms of work groups and topics."""

import base64
import weakref
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, NamedTuple

from amqp.protocol import queue_declare_ok_t
from celery import signals
from kombu.exceptions import ChannelError, OperationalError
from kombu.exceptions import ConnectionError as KombuConnectionError
from kombu.transport import virtual
from kombu.utils.json import loads
from kombu.utils.uuid import uuid

from .._errors import HearsayError, describe_with_type, log
from .._groups import Result, path_of
from .._wire import encode_duration, encode_form
from .._worker import DONE, GIVE_BACK
from ._leases import Lease, Leases
from ._queues import Binding, Envelope, is_built_in
from ._settings import warn_ignored
from ._sources import Feed, Subscription

if TYPE_CHECKING:
    from ._transport import Transport

PREFETCH_MAX = 10_000  # a group has no more leases than this
UNLIMITED_PREFETCH = 1000  # stands for a prefetch count of 0
REQUEUE_S_MIN, REQUEUE_S_MAX = 0.05, 60

worker_consumers: "weakref.WeakSet[Any]" = weakref.WeakSet()


@signals.worker_ready.connect  # type: ignore[misc]
def note_worker_consumer(sender: Any, **_: Any) -> None:
    worker_consumers.add(sender)
    send_events_of_threads_at_once()


def send_events_of_threads_at_once() -> None:
    """Celery empties its buffer of events after a publish, and so drops those that the pool's threads add meanwhile."""
    for consumer in list(worker_consumers):
        if consumer.event_dispatcher and type(consumer.pool).__module__ == "celery.concurrency.thread":
            consumer.event_dispatcher.buffer_group = frozenset()


@contextmanager
def as_kombu_errors() -> Iterator[None]:
    """Kombu reconnects and retries after its own errors. A refusal, such as a missing right, stays a HearsayError."""
    try:
        yield
    except HearsayError as error:
        if error.code == "too_few_copies":  # a retry by Kombu would have a new key, and so be a second task
            problem = (
                "fewer brokers than the option acks asks for have stored the message, but it may still be delivered"
            )
            raise OperationalError(f"{problem}: check the brokers") from error
        if error.is_transient or error.code == "no_group":
            raise KombuConnectionError(str(error)) from error
        raise


def fail_finally(reason: str) -> Result:
    return Result("fail", encode_form(reason=reason, final=1))


class Consumer(NamedTuple):
    queue: str
    source: Feed | Subscription
    callback: Callable[[Any], object]
    no_ack: bool


class Channel(virtual.Channel):  # type: ignore[misc]
    connection: "Transport"

    def __init__(self, connection: "Transport", **options: Any) -> None:
        super().__init__(connection, **options)
        self._cluster, self._queues = connection.cluster, connection.queues
        self._bindings, self._cursors = connection.broadcast_bindings, connection.broadcast_cursors
        self._prefetch = UNLIMITED_PREFETCH
        self._by_tag: dict[str, Consumer] = {}
        self._feeds: list[Feed] = []  # also those that are stopping
        self._leases: dict[str, Leases] = {}  # by queue
        self.unacked: dict[str, tuple[Leases, Lease]] = {}  # by delivery tag

    # ---- queues ----

    def prepare_queue_arguments(self, arguments: dict[str, Any], **options: Any) -> dict[str, Any]:
        return {**arguments, **{name: value for name, value in options.items() if value is not None}}

    def queue_declare(self, queue: str | None = None, passive: bool = False, **options: Any) -> Any:
        """Only a binding shows whether a queue needs a group, so the first task or consumer creates that."""
        queue = queue or f"amq.gen-{uuid()}"
        if not queue.endswith(".pidbox"):
            is_temporary = options.get("auto_delete") or options.get("exclusive")
            expected = ("expires", "message_ttl") if is_temporary else ()
            warn_ignored((name for name in options.get("arguments") or {} if name not in expected), "queue's option")
        if not passive or queue in self._bindings:
            return queue_declare_ok_t(queue, 0, 0)
        with as_kombu_errors():
            group = self._cluster.find_group(self._cluster.names.group(queue))
        if not group:
            raise ChannelError(f"NOT_FOUND - no queue {queue!r}", (50, 10), "Channel.queue_declare", "404")
        return queue_declare_ok_t(queue, group.get("waiting", 0) + group.get("retrying", 0), 0)

    def _describe_binding(self, queue: str, exchange: str | None, key: str | None) -> Binding:
        exchange = exchange or "amq.direct"
        return Binding(exchange, self.state.exchanges.get(exchange, {}).get("type", "direct"), key or "", queue)

    def queue_bind(self, queue: str, exchange: str | None = None, routing_key: str = "", **_: Any) -> None:
        binding = self._describe_binding(queue, exchange, routing_key)
        if binding.type not in ("direct", "topic", "fanout"):
            raise ChannelError(f"Hearsay has no exchanges of the type {binding.type!r}: use direct, topic or fanout")
        with as_kombu_errors():
            if binding.type == "fanout" or is_built_in(binding.exchange):
                if queue not in self._cursors:  # from here on, the queue misses nothing
                    self._cursors[queue] = self._cluster.poll(self._queues.broadcast_filter(binding), "latest")[
                        "cursor"
                    ]
                self._bindings.setdefault(queue, set()).add(binding)
            self._queues.bind(binding)

    def queue_unbind(self, queue: str, exchange: str | None = None, routing_key: str = "", **_: Any) -> None:
        binding = self._describe_binding(queue, exchange, routing_key)
        if queue in self._bindings:
            return self._bindings[queue].discard(binding)
        with as_kombu_errors():
            self._queues.unbind(binding)

    def queue_purge(self, queue: str, **_: Any) -> int:
        with as_kombu_errors():
            return self._queues.purge(queue)

    def queue_delete(self, queue: str, if_unused: bool = False, if_empty: bool = False, **_: Any) -> None:
        if queue in self._bindings or queue.endswith(".pidbox"):
            self._bindings.pop(queue, None)
            self._cursors.pop(queue, None)
            return
        with as_kombu_errors():
            group = self._cluster.find_group(self._cluster.names.group(queue)) or {}
            if not (if_empty and group.get("backlog", 1)) and not (if_unused and group.get("workers")):
                self._queues.remove(queue)

    # ---- sending ----

    def encode_body(self, body: str | bytes, encoding: str | None = None) -> tuple[str, str | None]:
        """Text stays readable for operators."""
        return (body, None) if isinstance(body, str) else (base64.b64encode(body).decode(), "base64")

    def basic_publish(self, message: Envelope, exchange: str | None, routing_key: str | None, **_: Any) -> None:
        if message["properties"].get("priority"):
            warn_ignored(["priority"], "task's option")
        message["body"], message["properties"]["body_encoding"] = self.encode_body(message["body"])
        message["properties"]["delivery_info"].update(exchange=exchange, routing_key=routing_key)
        exchange_type = self.state.exchanges.get(exchange, {}).get("type", "direct")
        with as_kombu_errors():
            self._queues.send(message, exchange or "", exchange_type, routing_key or "")

    # ---- consuming ----

    def basic_qos(self, prefetch_size: int = 0, prefetch_count: int = 0, apply_global: bool = False) -> None:
        self._prefetch = min(prefetch_count or UNLIMITED_PREFETCH, PREFETCH_MAX)
        self._on_room()

    def _count_room(self) -> int:
        return self._prefetch - len(self.unacked) - sum(len(feed.waiting) for feed in self._feeds)

    def is_full(self) -> bool:
        return len(self.unacked) >= self._prefetch

    def _on_room(self) -> None:
        for feed in self._feeds:
            feed.bell.ring()
            if feed.waiting:
                self.connection.wake()

    def _open_leases(self, queue: str) -> Leases:
        self._queues.declare(queue, is_worker=True)
        if queue not in self._leases:
            name = self._cluster.names.group(queue)
            group = self._cluster.find_group(name)
            self._leases[queue] = Leases(self._cluster, name, group["lease_ms"] / 1000 if group else 1)
        return self._leases[queue]

    def basic_consume(self, queue: str, no_ack: bool, callback: Any, consumer_tag: str, **_: Any) -> None:
        source: Feed | Subscription
        wake = self.connection.open_wake()
        send_events_of_threads_at_once()  # a worker that reconnects has a new dispatcher
        with as_kombu_errors():
            if bindings := self._bindings.get(queue):
                filters = sorted({self._queues.broadcast_filter(binding) for binding in bindings})
                source = Subscription(self._cluster, filters, self._cursors[queue], wake)
            else:
                source = Feed(self._cluster, self._open_leases(queue), self._count_room, wake)
                self._feeds = [source, *(feed for feed in self._feeds if not feed.has_ended())]
        self._by_tag[consumer_tag] = Consumer(queue, source, callback, no_ack)

    def basic_cancel(self, consumer_tag: str) -> None:
        if consumer := self._by_tag.pop(consumer_tag, None):
            consumer.source.stop()

    def basic_get(self, queue: str, no_ack: bool = False, **_: Any) -> Any:
        with as_kombu_errors():
            leases = self._leases.get(queue) or self._open_leases(queue)
            for line in self._cluster.take(path_of(self._cluster.names.group(queue)), 1):
                return self._open_task(leases, leases.add(line), no_ack)
        return None

    def deliver_one(self) -> bool:
        """Calls a consumer with one message, if any is waiting. The consumers take turns."""
        for tag, consumer in list(self._by_tag.items()):
            if consumer.source.error:
                with as_kombu_errors():
                    raise consumer.source.error
            if message := self._next_message(consumer):
                if self._by_tag.pop(tag, None):
                    self._by_tag[tag] = consumer
                consumer.callback(message)
                return True
        return False

    def _next_message(self, consumer: Consumer) -> Any:
        source, message = consumer.source, None
        while source.waiting and not message:
            if isinstance(source, Subscription):
                message = self._open_broadcast(consumer.queue, source)
            elif self.is_full():
                break
            else:
                try:
                    message = self._open_task(source.leases, source.waiting.popleft(), consumer.no_ack)
                except IndexError:  # the feed has just given it back
                    break
                if consumer.no_ack or not message:
                    source.bell.ring()
        return message

    def _decode(self, body: str | bytes, tag: str, is_redelivered: bool = False) -> Any:
        envelope = loads(body)
        envelope["properties"]["delivery_tag"] = tag
        envelope["properties"]["delivery_info"]["redelivered"] = is_redelivered
        return self.Message(envelope, channel=self)

    def _open_task(self, leases: Leases, lease: Lease, no_ack: bool) -> Any:
        if lease.is_lost:  # another worker may have it by now
            return leases.finish(lease, GIVE_BACK)
        try:
            message = self._decode(lease.line["body"], lease.name, lease.line["attempt"] > 1)
        except Exception as error:
            log.error("job %s is no message of Celery, and becomes a dead letter", lease.line["id"])
            return leases.finish(lease, fail_finally(f"this is no message of Celery ({describe_with_type(error)})"))
        if no_ack:
            leases.finish(lease, DONE)
        else:
            self.unacked[lease.name] = (leases, lease)
        return message

    def _open_broadcast(self, queue: str, source: Subscription) -> Any:
        broadcast = source.waiting.popleft()
        if not source.waiting:
            source.bell.ring()
        if queue in self._cursors and broadcast.cursor:
            self._cursors[queue] = broadcast.cursor
        try:
            message = self._decode(broadcast.body, f"broadcast {broadcast.id}")
            exchange, key = message.delivery_info["exchange"], message.delivery_info["routing_key"] or ""
            bindings = self._bindings.get(queue, ())
            return message if any(one.exchange == exchange and one.matches(key) for one in bindings) else None
        except Exception:
            log.error("message %s in %s is no message of Celery, and is ignored", broadcast.id, broadcast.topic)
            return None

    # ---- acknowledging ----

    def _settle(self, tag: str, result: Result) -> None:
        if held := self.unacked.pop(tag, None):
            held[0].finish(held[1], result)
            self._on_room()

    def basic_ack(self, delivery_tag: str, multiple: bool = False) -> None:
        tags = list(self.unacked) if multiple and delivery_tag in self.unacked else [delivery_tag]
        for tag in tags[: tags.index(delivery_tag) + 1]:
            self._settle(tag, DONE)

    def basic_reject(self, delivery_tag: str, requeue: bool = False) -> None:
        """A requeue counts as an attempt, so a task that keeps killing its process ends as a dead letter."""
        if not requeue:
            self._settle(delivery_tag, fail_finally("the worker has rejected the task; its log says why"))
        elif held := self.unacked.get(delivery_tag):
            delay_s = min(REQUEUE_S_MIN * 2 ** min(held[1].line["attempt"] - 1, 20), REQUEUE_S_MAX)
            form = encode_form(reason="the worker has requeued the task", delay=encode_duration(delay_s))
            self._settle(delivery_tag, Result("fail", form))

    def basic_recover(self, requeue: bool = False) -> None:
        for tag in list(self.unacked):
            self._settle(tag, GIVE_BACK)

    def close(self) -> None:
        if not self.closed:
            for tag in list(self._by_tag):
                self.basic_cancel(tag)
            # Under gevent, Celery 5.2 closes the channel while the acknowledgements of the last tasks are still queued.
            for consumer in list(worker_consumers) if self.unacked else ():
                consumer.perform_pending_operations()
            self.basic_recover()
            for feed in self._feeds:
                feed.join()
            for leases in self._leases.values():
                leases.close()
        super().close()
