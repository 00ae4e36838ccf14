"""Encodes the messages of a call, gives them keys, and puts them into the queue for their value of `acks`."""

import itertools
import math
import secrets
from collections.abc import Callable, Iterable
from time import monotonic
from typing import Any

from ._brokers import Brokers
from ._causality import Causality
from ._errors import HearsayError
from ._queue import Entry, Publish, Queue
from ._wire import Draft, Receipt, encode_draft, make_json_encoder

ACKS = (0, *range(2, 17), "majority", "all")


class Publisher:
    def __init__(self, brokers: Brokers, causality: Causality, json_default: Callable[[Any], Any] | None) -> None:
        self._brokers, self._causality = brokers, causality
        self._encode_json, self._has_hook = make_json_encoder(json_default), json_default is not None
        self._keys = map((secrets.token_urlsafe(16).encode() + b"%d").__mod__, itertools.count())
        self._queues: dict[object, Queue] = {}
        self._usual_queue = self._choose_queue(None)

    def _make_entry(self, draft: Draft) -> Entry:
        # A delayed message cannot have a key, and with one, acks=0 would wait for the disk.
        needs_key = draft.key is None and not draft.delay and draft.acks != 0
        return Entry(draft, encode_draft(draft, self._encode_json), next(self._keys) if needs_key else None)

    async def publish(self, draft: Draft, deadline: float = math.inf) -> Receipt:
        """`deadline` can end the call before the client's timeout."""
        entry = await self._brokers.runtime.call(self._make_entry, draft) if self._has_hook else self._make_entry(draft)
        call = Publish([entry], deadline)
        try:
            await (self._usual_queue if draft.acks is None else self._choose_queue(draft.acks)).publish(call)
        except HearsayError as error:
            call.error = call.error or error
        if not entry.receipt:
            raise explain_failure(call, [entry])
        return entry.receipt

    async def publish_batch(self, drafts: Iterable[Draft]) -> list[Receipt]:
        # The drafts may come from a generator that reads a database, or that uses this client.
        entries: list[Entry] = await self._brokers.runtime.call(list, map(self._make_entry, drafts))
        if entries:
            call = Publish(entries, math.inf)
            # A batch keeps its order, so it goes into one queue even if its messages differ in `acks`.
            acks = next((e.draft.acks for e in entries if e.draft.acks not in (None, 0, 1)), entries[0].draft.acks)
            try:
                await self._choose_queue(acks).publish(call)
            except HearsayError as error:
                call.error = call.error or error
            if call.error and not all(entry.receipt for entry in entries):
                raise explain_failure(call, entries)
        return [entry.receipt for entry in entries if entry.receipt]

    def _choose_queue(self, acks: object) -> Queue:
        name = 1 if acks is None or acks == 1 else acks if acks in ACKS else "other"
        if not (queue := self._queues.get(name)):
            queue = self._queues[name] = Queue(self._brokers, self._causality, waits_for_copies=name not in (0, 1))
        return queue

    async def flush(self, timeout_s: float) -> None:
        """Gives the publishes that are under way this long to end."""
        deadline = monotonic() + timeout_s
        for queue in list(self._queues.values()):
            while queue.calls and monotonic() < deadline:
                queue.emptied = queue.emptied or self._brokers.runtime.signal()
                await queue.emptied.wait(deadline - monotonic())

    def close(self) -> None:
        for queue in self._queues.values():
            queue.close()


def explain_failure(call: Publish, entries: list[Entry]) -> HearsayError:
    """Returns a copy of the call's error, which all calls of a round may share."""
    assert call.error
    error = HearsayError(call.error.code, call.error.message, call.error.status)
    error.__cause__ = call.error.__cause__
    error.unconfirmed = [entry.unconfirmed_draft() for entry in entries if not entry.receipt]
    return error
