"""Calls the body of a chord once, when all of its parts have returned.

Two parts may return at the same moment at different brokers, so neither can know that it is the last. Each part only
publishes to the chord's two topics:

    $celery/chords/ID/results   its state, its result and the chord's body
    $celery/chords/ID/parts     {"part": TASK}; this topic also gets {"size": N}, {"added": TASK} and {"called": true}

The messages of `parts` are the jobs of an ordered group, so for each chord, one *decider* at a time looks at them.
Each worker runs a decider. It keeps a tally of the chord with a cursor, and so reads each message only once.

A decider's broker may still lack what the previous decider has seen or published at another one. But before a broker
accepts a new idempotency key, it fetches all that its peers have announced. So a decider publishes to
$celery/chords/checks before each decision that no later job would correct.

During a partition, each side's decider may see only its own parts. So the job of {"size": N} also starts a chain of
delayed notes {"check": SECONDS, "until": TIME}, which ends when the body has been called.
"""

import math
import threading
import time
from collections import OrderedDict
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from celery import bootsteps, states
from celery._state import _task_stack
from celery.canvas import maybe_signature
from celery.exceptions import ChordError
from celery.result import ResultSet
from kombu.exceptions import OperationalError

from .._blocking import Threaded, until_closed
from .._errors import FinalFailure, HearsayError, RetryLater, log
from .._wire import Draft, Job, Message
from ._cluster import Cluster
from ._threads import start_thread

KEPT_S_MIN = 7 * 86400  # the first part has to last until the last one returns
DECIDERS = 4  # the chords that one worker looks at together
TALLIED_MAX = 200_000  # a worker forgets its oldest tallies beyond this many parts, and may have to read them again
TALLY_WEIGHT = 10  # an empty tally takes as much memory as this many parts
RESTART_S = 10
CHECK_S_MIN, CHECK_S_MAX = 10, 300
CHECK_TIMEOUT_S = 2
CHECKED_S_MAX = 30 * 86400  # for a chord that does not expire
HAND_OVER_S_MIN, HAND_OVER_S_MAX = 0.05, 60
PARTS_LOST = "the results of some parts have left the log; raise retention and result_expires"


class Tally:
    def __init__(self) -> None:
        self.cursor = "earliest"
        self.size: int | None = None
        self.is_called = False
        self.parts: set[str] = set()
        self.added: set[str] = set()
        self._newest: dict[str, int] = {}  # for each stream, the number of its newest part

    def count(self, message: Message) -> None:
        match decode_note(message):
            case {"part": str(task_id)}:
                stream, _, number = (message.id or "").partition("-")
                self._newest[stream] = int(number)
                self.parts.add(task_id)
            case {"size": int(size)}:
                self.size, self.is_called = size, False
            case {"added": str(task_id)}:
                self.added.add(task_id)
            case {"called": True}:  # a repeated part finds no size, and the same chord can be applied again
                self.size, self.parts, self.added, self.is_called = None, set(), set(), True

    def is_complete(self) -> bool:
        return self.size is not None and len(self.parts) >= self.size + len(self.added)

    def has_part_after(self, job_id: str) -> bool:
        """The jobs of one stream are handed out in the order of their numbers."""
        stream, _, number = job_id.partition("-")
        return self._newest.get(stream, 0) > int(number)

    def weight(self) -> int:
        return TALLY_WEIGHT + len(self.parts) + len(self.added)


def decode_note(message: Message) -> Any:
    try:
        return message.json()
    except ValueError:
        return None


def find_task_names(value: object) -> set[str]:
    """Returns the names in a signature, with those of its members and its error handlers."""
    if isinstance(value, dict):
        own = {value["task"]} if isinstance(value.get("task"), str) else set()
        return own | find_task_names(list(value.values()))
    return {name for item in value for name in find_task_names(item)} if isinstance(value, (list, tuple)) else set()


class Chords:
    """The side of the producers and of the parts."""

    def __init__(self, backend: Any, cluster: Cluster) -> None:
        self._backend, self._cluster, self._names = backend, cluster, cluster.names
        self._expire = max(math.ceil(backend.expires), KEPT_S_MIN) if backend.expires else None

    def declare_group(self, is_worker: bool = False) -> None:
        filter = self._names.filter("chords", rest="+/parts")
        options = {"ordered_by": 3, "retry": "100ms", "start": "earliest"}  # an old job finds its chord called
        self._cluster.declare_group(self._names.chord_group, filter, is_worker, **options)

    def save_structure(self, group_id: str, results: Any) -> None:
        """The body gets a list for each nested group. The parts of a generator are not known yet, and stay flat."""
        if type(results) in (list, tuple) and any(isinstance(result, ResultSet) for result in results):
            self._backend.app.GroupResult(group_id, results).save(backend=self._backend)

    def _draft_note(self, group_id: str, **note: object) -> Draft:
        return Draft(self._names.topic("chords", group_id, "parts"), note, expire=self._expire)

    def note(self, group_id: str, **note: object) -> None:
        self._cluster.publish([self._draft_note(group_id, **note)])

    def check_later(self, topic: str, delay_s: float, until: float | None = None) -> None:
        """Only a fault needs this check, so the chord must not wait for room among the delayed messages."""
        until = until or time.time() + (self._expire or CHECKED_S_MAX)
        draft = Draft(topic, {"check": delay_s, "until": until}, expire=self._expire, delay=delay_s)
        try:
            if time.time() < until:
                self._cluster.publish_within(draft, CHECK_TIMEOUT_S)
        except HearsayError as error:
            if error.code == "closed":
                raise
            log.warning("the chord of %s may not finish after a network partition: %s", topic, error)

    def return_part(self, request: Any, state: str, result: object, patience_s: float) -> None:
        names = find_task_names([request.chord, {"task": getattr(request, "task", None)}])
        part = {
            "id": request.id,
            "group": request.group,
            "index": request.group_index,
            "root_id": request.root_id,
            "state": state,
            "result": self._backend.encode_result(result, state),
            "body": request.chord,
            "tasks": [name for name in names if name in self._backend.app.tasks],
        }
        topic = self._names.topic("chords", request.group, "results")
        draft = Draft(topic, self._backend.encode(part), type=self._backend.content_type, expire=self._expire)
        self.declare_group()
        self._cluster.publish([draft, self._draft_note(request.group, part=str(request.id))], patience_s)


class Decider:
    def __init__(self, app: Any) -> None:
        self._app = app
        self._cluster = Cluster(app.backend.cluster.settings)  # closing its client stops the decider
        self._tallies: OrderedDict[str, Tally] = OrderedDict()  # by topic; a running job has taken its tally out
        self._weight = 0
        self._lock = threading.Lock()
        self._is_stopped = threading.Event()
        self._thread = start_thread(self._run)

    def _run(self) -> None:
        group = self._cluster.names.chord_group
        while not self._is_stopped.is_set():
            try:
                with until_closed():
                    Chords(self._app.backend, self._cluster).declare_group(is_worker=True)
                    self._cluster.client.run(Threaded.work, (group, self._decide), {"concurrency": DECIDERS})
            except HearsayError as error:
                log.error("this worker cannot finish chords, and tries again in %d s: %s", RESTART_S, error)
                self._is_stopped.wait(RESTART_S)

    def announce_stop(self) -> None:
        if not self._is_stopped.is_set():
            self._is_stopped.set()
            start_thread(lambda: self._cluster.client.close(RESTART_S))

    def join(self) -> None:
        self._thread.join(RESTART_S)

    @contextmanager
    def _borrow_tally(self, topic: str) -> Iterator[Tally]:
        with self._lock:
            tally = self._tallies.pop(topic, None)
            self._weight -= tally.weight() if tally else 0
        yield (tally := tally or Tally())
        with self._lock:
            while self._tallies and self._weight + tally.weight() > TALLIED_MAX:
                self._weight -= self._tallies.popitem(last=False)[1].weight()
            if self._tallies.setdefault(topic, tally) is tally:
                self._weight += tally.weight()

    def _update(self, tally: Tally, topic: str) -> None:
        for messages, tally.cursor in self._cluster.read_pages(topic, tally.cursor):
            for message in messages:
                tally.count(message)

    def _decide(self, job: Job) -> None:
        chords = Chords(self._app.backend, self._cluster)
        match decode_note(job):
            case {"size": _}:
                chords.check_later(job.topic, CHECK_S_MIN)
            case {"part": _}:
                self._finish_if_complete(job)
            case {"check": int(delay_s), "until": float(until)}:
                if not self._finish_if_complete(job):
                    chords.check_later(job.topic, min(max(2 * delay_s, CHECK_S_MIN), CHECK_S_MAX), until)

    def _finish_if_complete(self, job: Job) -> bool:
        """Returns True if the body has been called, now or earlier."""
        with self._borrow_tally(job.topic) as tally:
            self._update(tally, job.topic)
            if tally.is_complete() or not (tally.is_called or tally.has_part_after(job.id or "")):
                check = Draft(self._cluster.names.topic("chords", "checks"), job.id, expire=60)
                self._cluster.client.run(Threaded.publish_batch, ([check],), {})
                self._update(tally, job.topic)
            if tally.is_complete():
                self._call_body(job, tally.parts)
            return tally.is_called or tally.is_complete()

    def _read_parts(self, job: Job, task_ids: set[str]) -> dict[str, dict[str, Any]]:
        """Returns the parts by their ids. The one that has returned last comes last."""
        parts: dict[str, dict[str, Any]] = {}
        for messages, _ in self._cluster.read_pages(job.topic.removesuffix("parts") + "results"):
            for message in messages:
                if message.type != self._app.backend.content_type:
                    raise hand_over(job)  # the chord belongs to an application with another serializer
                part = self._app.backend.decode(message.body)
                id = str(part["id"])
                if id in task_ids and parts.get(id, {}).get("state") != states.SUCCESS:
                    parts[id] = part
        return parts

    def _call_body(self, job: Job, task_ids: set[str]) -> None:
        self._app.set_current()
        backend, parts = self._app.backend, list(self._read_parts(job, task_ids).values())
        if not parts:
            raise FinalFailure(f"the chord cannot be finished: {PARTS_LOST}")
        # Routes and error handlers belong to tasks, so this worker has to know those that the last part's worker knew.
        if not all(name in self._app.tasks for name in parts[-1]["tasks"]):
            raise hand_over(job)
        with acting_as(self._app, parts[-1]):
            call_body(backend, parts, len(task_ids))
        Chords(backend, self._cluster).note(parts[-1]["group"], called=True)


def hand_over(job: Job) -> RetryLater:
    """Leaves a job to another worker. The pauses grow, since there may be none."""
    age_s = time.time() - job.time.timestamp()
    return RetryLater(min(max(age_s / 10, HAND_OVER_S_MIN), HAND_OVER_S_MAX))


@contextmanager
def acting_as(app: Any, part: dict[str, Any]) -> Iterator[None]:
    """Celery takes the parent and the root of a new task from the task that is running."""
    task = app.tasks["celery.chord"]
    task.push_request(id=part["id"], root_id=part["root_id"], called_directly=False, delivery_info={})
    _task_stack.push(task)
    try:
        yield
    finally:
        _task_stack.pop()
        task.pop_request()


def call_body(backend: Any, parts: list[dict[str, Any]], part_count: int) -> None:
    """Calls the body, or fails it. If no broker is available, the error makes the decider's job run again."""
    last = parts[-1]
    body = maybe_signature(last["body"], app=backend.app)
    try:
        if len(parts) < part_count:
            raise ChordError(PARTS_LOST)
        body.delay(collect_results(backend, last["group"], parts))
    except Exception as error:
        if isinstance(error, OperationalError) or backend.exception_safe_to_retry(error):
            raise
        log.error("the chord %s has failed: %r", last["group"], error)
        if not isinstance(error, ChordError):
            error = ChordError(f"Callback error: {error!r}")
        backend.chord_error_from_stack(body, error)


def collect_results(backend: Any, group_id: str, parts: list[dict[str, Any]]) -> list[Any]:
    """Returns the results in the order of the header, or raises ChordError for the first part that has failed."""
    parts = sorted(parts, key=lambda part: math.inf if part["index"] is None else part["index"])
    for part in parts:
        if part["state"] in states.PROPAGATE_STATES:
            cause = backend.exception_to_python(part["result"])
            raise ChordError(f"Dependency {part['id']} raised {cause!r}") from cause
    values = {part["id"]: part["result"] for part in parts}
    if (header := backend.restore_group(group_id, cache=False)) is None:
        return list(values.values())

    def collect(result: Any) -> Any:
        if isinstance(result, ResultSet):
            return [collect(member) for member in result.results]
        if result.id in values:
            return values[result.id]
        return result.get(timeout=backend.app.conf.result_chord_join_timeout, disable_sync_subtasks=False)

    return collect(header)


class DeciderStep(bootsteps.StartStopStep):  # type: ignore[misc]
    label = "Chords"
    requires = ("celery.worker.components:Pool",)  # the first children are forked before any thread starts
    _decider: Decider | None = None

    def start(self, worker: Any) -> None:
        self._decider = Decider(worker.app)

    def close(self, worker: Any) -> None:
        if self._decider:
            self._decider.announce_stop()

    def stop(self, worker: Any) -> None:
        if self._decider:
            self._decider.announce_stop()
            self._decider.join()

    terminate = close
