"""Publishes messages as lines of POST /topics, and repeats the lines that have no receipt."""

import asyncio
import secrets
from collections.abc import Iterable
from dataclasses import dataclass, replace

from ._brokers import Attempts, Brokers, Call
from ._errors import HearsayError
from ._wire import Draft, Line, Receipt, encode_draft, encode_duration

# httpx reads no receipts while it sends, so a much larger request could block both sides.
REQUEST_LINES_MAX = 1000
REQUEST_BYTES = 256 * 1024
COPIES_WAIT_S_MAX = 5


@dataclass(slots=True)
class Entry:
    draft: Draft
    key: str | None
    receipt: Receipt | None = None

    def record(self, answer: Line) -> HearsayError | None:
        """Applies the broker's answer, and returns any error."""
        match answer:
            case {"code": "not_stored"} if self.key and not self.draft.key:
                self.key = None  # the topic is live, so the message has to be sent without a key
            case {"code": code, "detail": detail, "status": status}:
                return HearsayError(code, f'cannot publish to "{self.draft.topic}": {detail}', status)
            case {"status": 202, "copies": copies}:
                text = f"only {copies} of the brokers confirmed {answer['id']}: repeat it with its key, or lower acks"
                return HearsayError("too_few_copies", text, 202)
            case {"copies": copies, "cursor": cursor, "causal": causal}:
                self.receipt = Receipt(answer.get("id"), copies, cursor, causal, answer.get("duplicate", False))
            case _:
                return HearsayError("unavailable", "the answer is not a receipt")
        return None


def choose_key(draft: Draft, random_key: str) -> str | None:
    """A delayed message cannot have a key, and with one, acks=0 would wait for the disk."""
    return draft.key if draft.key is not None or draft.delay or draft.acks == 0 else random_key


class Publisher:
    def __init__(self, brokers: Brokers) -> None:
        self._brokers = brokers
        self._after: str | None = None  # the last receipt's cursor keeps the next message in order at another broker

    async def publish(self, drafts: Iterable[Draft]) -> list[Receipt]:
        prefix = secrets.token_urlsafe(16)
        entries = [Entry(draft, choose_key(draft, f"{prefix}{index}")) for index, draft in enumerate(drafts)]
        attempts = Attempts(self._brokers, self._brokers.timeout)
        try:
            for at in range(0, len(entries), REQUEST_LINES_MAX):
                while waiting := [entry for entry in entries[at : at + REQUEST_LINES_MAX] if not entry.receipt]:
                    try:
                        await self._send(waiting, attempts)
                    except HearsayError as error:
                        await attempts.recover(error)
        except HearsayError as error:
            self._after = None  # the broker may have refused this very cursor
            error.unconfirmed = [replace(entry.draft, key=entry.key) for entry in entries if not entry.receipt]
            raise
        except asyncio.CancelledError:
            attempts.leave_broker()  # the caller's timeout may end each attempt before the client notices a stall
            raise
        return [entry.receipt for entry in entries if entry.receipt]

    async def _send(self, entries: list[Entry], attempts: Attempts) -> None:
        """Sends as many entries as fit into one request."""
        body, sent = bytearray(), []
        for entry in entries:
            body += encode_draft(entry.draft, entry.key, self._after if entry.key and not body else None)
            sent.append(entry)
            if len(body) >= REQUEST_BYTES:
                break
        unanswered, errors = sent[::-1], []
        # The broker has to report missing copies before the client gives up.
        wait = encode_duration(max(0.001, min(COPIES_WAIT_S_MAX, attempts.remaining_s / 2)))
        async for answer in attempts.send(Call(f"/topics?timeout={wait}", bytes(body), "application/x-ndjson")):
            if unanswered and (error := unanswered.pop().record(answer)):
                errors.append(error)
        if unanswered:
            errors.append(HearsayError("unavailable", "the answer ended before the last receipt"))
        if errors:
            raise next((error for error in errors if not error.is_transient), errors[0])
        attempts.reset()
        first, last = sent[0].receipt, sent[-1].receipt
        if first and not first.causal:
            self._after = None  # the broker has waited in vain, so later publishes should not wait again
        elif last:
            self._after = last.cursor
