"""The result backend. Each state of a task is a retained message that expires.

Of two retained messages that different brokers accept at once, either may win, so RETRY could replace a later SUCCESS.
A task therefore has a topic for each kind of state, and a reader takes the first of KINDS that has a value.
"""

import math
import weakref
from collections.abc import Callable, Iterable, Iterator
from time import monotonic, sleep
from typing import Any

from celery import signals, states
from celery.backends.base import BaseBackend
from celery.exceptions import BackendStoreError, ImproperlyConfigured, TimeoutError
from celery.result import result_from_tuple

from .._errors import HearsayError
from .._wire import Draft, Message
from ._chords import Chords, DeciderStep
from ._cluster import Cluster
from ._names import level_of
from ._settings import warn_ignored
from ._transport import Transport

KINDS = ("success", "failure", "progress")
STORE_PATIENCE_S = 600  # Celery acknowledges a task even if it could not store the result
FILTERS_MAX = 16  # of one read
POLL_S = 0.02  # for the last second before a timeout, since a broker waits only for whole seconds
READ_TIMEOUT_S_MIN = 4  # leaves time to pass a stalled broker
REDIS_SETTINGS = [f"redis_{name}" for name in "backend_use_ssl db host max_connections password port username".split()]

Meta = dict[str, Any]

# Celery makes a backend for each thread or greenlet.
clusters: "weakref.WeakKeyDictionary[Any, Cluster]" = weakref.WeakKeyDictionary()


def kind_of(state: str) -> str:
    return "success" if state == states.SUCCESS else "failure" if state in states.READY_STATES else "progress"


class Backend(BaseBackend):  # type: ignore[misc]
    supports_autoexpire = supports_native_join = True

    def __init__(self, app: Any, url: str | None = None, **options: Any) -> None:
        if url:
            raise ImproperlyConfigured('this backend uses broker_url: set result_backend = "hearsay.celery:Backend"')
        super().__init__(app, **options)

    @property
    def cluster(self) -> Cluster:
        if not (cluster := clusters.get(self.app)):
            transport = self.app.connection_for_write().transport
            if not isinstance(transport, Transport):
                raise ImproperlyConfigured('this backend needs broker_transport = "hearsay.celery:Transport"')
            warn_ignored(self.app.conf.get("result_backend_transport_options") or {}, "backend's option")
            warn_ignored((name for name in REDIS_SETTINGS if self.app.conf.get(name)), "setting")
            cluster = clusters[self.app] = transport.cluster
        return cluster

    def as_uri(self, include_password: bool = False) -> str:
        return self.app.connection_for_write().as_uri(include_password)

    def exception_safe_to_retry(self, error: Exception) -> bool:
        return isinstance(error, HearsayError) and error.is_transient

    # ---- storing ----

    @property
    def _expire_s(self) -> int | None:
        return math.ceil(self.expires) if self.expires else None

    def _store(self, id: str, kind: str, value: object) -> None:
        topic = self.cluster.names.topic("results", id, kind)
        draft = Draft(topic, self.encode(value), type=self.content_type, retain=True, expire=self._expire_s)
        self.cluster.publish([draft], STORE_PATIENCE_S if self.app.current_worker_task else 0)

    def _store_result(
        self, task_id: str, result: object, state: str, traceback: str | None = None, request: Any = None, **_: Any
    ) -> None:
        meta = self._get_result_meta(result=result, state=state, traceback=traceback, request=request)
        try:
            self._store(task_id, kind_of(state), meta | {"task_id": task_id})
        except HearsayError as error:
            if error.is_transient:
                raise
            raise BackendStoreError(str(error), state=state, task_id=task_id) from error

    def _forget(self, task_id: str) -> None:
        """Clearing by a filter would pass over the topics for which the user lacks the right, without an error."""
        messages, _ = self.cluster.read_retained(self._filter_of(task_id))
        self.cluster.publish([Draft(message.topic, b"", retain=True, expire=self._expire_s) for message in messages])

    def _save_group(self, group_id: str, result: Any) -> Any:
        self._store(group_id, "group", {"result": result.as_tuple()})
        return result

    def _restore_group(self, group_id: str) -> Meta | None:
        for message in self.cluster.read_retained(self.cluster.names.topic("results", group_id, "group"))[0]:
            return {"result": result_from_tuple(self.decode(message.body)["result"], self.app)}
        return None

    def _delete_group(self, group_id: str) -> None:
        self.cluster.clear_retained(self.cluster.names.topic("results", group_id, "group"))

    # ---- reading ----

    def _filter_of(self, task_id: str) -> str:
        if not task_id:
            raise ValueError(f"the id of a task is {task_id!r}, but must not be empty")
        return self.cluster.names.filter("results", task_id, rest="+")

    def _read_state(self, task_id: str, timeout_s: float | None = None) -> tuple[Meta | None, str]:
        messages, cursor = self.cluster.read_retained(self._filter_of(task_id), timeout_s)
        bodies = {message.topic.rpartition("/")[2]: message.body for message in messages}
        return next((self.decode_result(bodies[kind]) for kind in KINDS if kind in bodies), None), cursor

    def _get_task_meta_for(self, task_id: str) -> Meta:
        return self._read_state(task_id)[0] or {"status": states.PENDING, "result": None}

    def _follow_states(
        self, task_ids: Iterable[str], timeout: float | None, on_interval: Callable[[], object] | None
    ) -> Iterator[tuple[str, Meta]]:
        """Yields the present states, and then the new ones, until each task has a final state. It outlasts outages."""
        deadline = monotonic() + timeout if timeout else math.inf
        unread = list(task_ids)[::-1]
        pending: dict[str, str] = {}  # the ids, by their level in a topic
        cursor, interval_at = "", monotonic() + 1
        while unread or pending:
            timeout_s = min(max(deadline - monotonic(), READ_TIMEOUT_S_MIN), self.cluster.settings.timeout_s)
            try:
                while unread:
                    meta, read_cursor = self._read_state(unread[-1], timeout_s)
                    task_id = unread.pop()
                    if not meta or meta["status"] not in states.READY_STATES:
                        pending[level_of(task_id)], cursor = task_id, cursor or read_cursor
                    if meta:
                        yield task_id, meta
                if not pending:
                    return
                page = self._poll_states(pending, cursor, deadline, timeout_s)
            except HearsayError as error:
                if not error.is_transient:
                    raise
                page = {"cursor": cursor}
            cursor = page["cursor"]
            for line in page.get("messages", []):
                _, _, level, kind = line["topic"].split("/")
                if level in pending and kind in KINDS and line.get("body") != "":
                    task_id = pending[level] if kind == "progress" else pending.pop(level)
                    yield task_id, self.decode_result(Message.decode(line).body)
            if page.get("gaps"):  # the retained values outlast the log
                unread, pending, cursor = list(pending.values()), {}, ""
            if unread or pending:
                if on_interval and monotonic() >= min(interval_at, deadline):
                    on_interval()
                    interval_at = monotonic() + 0.5
                if monotonic() >= deadline:
                    raise TimeoutError("The operation timed out.")

    def _poll_states(self, pending: dict[str, str], cursor: str, deadline: float, timeout_s: float) -> dict[str, Any]:
        if len(pending) > FILTERS_MAX:
            filters = [self.cluster.names.filter("results", rest="+/+")]
        else:
            filters = [self._filter_of(task_id) for task_id in pending.values()]
        wait_s = int(deadline - monotonic() >= 1)
        page = self.cluster.poll(filters, cursor, wait_s, timeout_s)
        if not wait_s and "messages" not in page:
            sleep(max(0, min(POLL_S, deadline - monotonic())))
        return page

    def get_many(
        self,
        task_ids: Iterable[str],
        timeout: float | None = None,
        on_message: Callable[[Meta], object] | None = None,
        on_interval: Callable[[], object] | None = None,
        **_: Any,
    ) -> Iterator[tuple[str, Meta]]:
        """Yields the final states as they come. on_message() also gets the others."""
        for task_id, meta in self._follow_states(task_ids, timeout, on_interval):
            if on_message:
                on_message(meta)
            if meta["status"] in states.READY_STATES:
                yield task_id, meta

    def iter_native(self, result: Any, timeout: float | None = None, **options: Any) -> Iterator[tuple[str, Any]]:
        self._ensure_not_eager()
        unknown = {}
        for member in result.results:
            if hasattr(member, "results"):
                yield member.id, member.results
            elif member._cache:
                yield member.id, member._cache
            else:
                unknown[member.id] = member
        for task_id, meta in self.get_many(unknown, timeout, **options):
            yield task_id, unknown[task_id]._maybe_set_cache(meta)

    def wait_for_pending(
        self, result: Any, timeout: float | None = None, callback: Any = None, propagate: bool = True, **options: Any
    ) -> Any:
        self._ensure_not_eager()
        for _, meta in self.get_many([result.id], timeout, **options):
            result._maybe_set_cache(meta)
            if meta["status"] != states.SUCCESS and options.get("on_interval"):
                options["on_interval"]()  # as on Redis, a failed chord raises the exception of its part
        return result.maybe_throw(propagate=propagate, callback=callback)

    # ---- chords ----

    def apply_chord(self, header_result_args: tuple[str, Any], body: Any, **_: Any) -> None:
        Chords(self, self.cluster).save_structure(*header_result_args)

    def set_chord_size(self, group_id: str, chord_size: int) -> None:
        Chords(self, self.cluster).note(group_id, size=chord_size)

    def add_to_chord(self, group_id: str, result: Any) -> None:
        Chords(self, self.cluster).note(group_id, added=result.id)

    def on_chord_part_return(self, request: Any, state: str, result: object, **_: Any) -> None:
        if request.group and request.id:
            Chords(self, self.cluster).return_part(request, state, result, STORE_PATIENCE_S)


@signals.worker_init.connect  # type: ignore[misc]
def add_decider(sender: Any, **_: Any) -> None:
    if isinstance(sender.app.backend, Backend):
        sender.app.steps["worker"].add(DeciderStep)
