"""Publishes messages as lines of POST /topics, in the order of the calls, and repeats the lines that have no receipt.

Calls wait in a queue, one for each value of `acks`, since receipts come in order. A *round* sends the waiting lines
together, and reads their receipts. The oldest call *leads*: its own thread or task runs the rounds, so a lone publish
wakes nobody. A round belongs to the queue, so when the leader is done or cancelled, the next call continues it.
"""

import math
from collections import deque
from contextlib import suppress
from dataclasses import replace
from time import monotonic

from ._brokers import Attempts, Brokers, Late
from ._causality import Causality, merge_cursors
from ._errors import HearsayError
from ._exchange import NDJSON, Call, Exchange, Stale
from ._open_request import OpenRequest
from ._runtime import Signal
from ._wire import Draft, Line, Receipt, decode_time, encode_text

ROUND_LINES_MAX = 1000
ROUND_BYTES_MAX = 256 * 1024  # a larger message travels alone, so that a proxy's limit refuses only that one
COPIES_WAIT_S_MAX = 5
UPLOAD_BYTES_PER_S = 20_000  # the slowest link for which a large round gets enough time
SHORTCUT_S = 0.05  # a lone publish that takes longer gets the general treatment, with its deadlines and probes


def decode_receipt(line: Line) -> Receipt:
    try:
        due = decode_time(line["due"]) if "due" in line else None
        return Receipt(
            line.get("id"), line["copies"], line["cursor"], line["causal"], line.get("duplicate", False), due
        )
    except (KeyError, TypeError, ValueError):
        raise HearsayError("unavailable", "the answer is not a receipt") from None


class Entry:
    """One message. `fields` is its JSON without the braces, and without a key that the client has chosen."""

    __slots__ = ("draft", "fields", "chosen_key", "receipt", "omits_after")

    def __init__(self, draft: Draft, fields: bytes, chosen_key: bytes | None) -> None:
        self.draft, self.fields, self.chosen_key = draft, fields, chosen_key
        self.receipt: Receipt | None = None
        self.omits_after = False

    def unconfirmed_draft(self) -> Draft:
        return replace(self.draft, key=self.chosen_key.decode() if self.chosen_key else self.draft.key)


class Publish:
    """One caller's messages. All entries before `next` have a receipt."""

    __slots__ = ("entries", "next", "began_at", "deadline", "is_over", "is_failing", "error", "signal")

    def __init__(self, entries: list[Entry], deadline: float) -> None:
        self.entries, self.next, self.began_at, self.deadline = entries, 0, monotonic(), deadline
        self.is_over = False
        self.is_failing = False  # the broker keeps refusing it for now, so the progress of others gains it no time
        self.error: HearsayError | None = None
        self.signal: Signal | None = None

    def advance(self) -> None:
        entries, count = self.entries, len(self.entries)
        while self.next < count and entries[self.next].receipt:
            self.next += 1
        if self.next == count:
            self.finish()

    def finish(self) -> None:
        if self.signal:
            self.signal.notify_in_turn()
        self.is_over = True


class Queue:
    def __init__(self, brokers: Brokers, causality: Causality, waits_for_copies: bool) -> None:
        self._brokers, self._causality, self._waits_for_copies = brokers, causality, waits_for_copies
        self._attempts = Attempts(brokers)
        self._open = OpenRequest(self._attempts)
        self.calls: deque[Publish] = deque()
        self.emptied: Signal | None = None
        self._is_led = False
        self._is_smooth = False  # the last round had one line, and went well on the open request
        self._progress_at = -math.inf
        self._round_bytes_max = ROUND_BYTES_MAX
        self._trouble: HearsayError | None = None  # the leader has to move on before the next round
        self._last_trouble: HearsayError = Late()
        # The rest describes the round.
        self._exchange: Exchange | None = None
        self._unanswered: deque[tuple[Publish, Entry]] = deque()
        self._refused: list[Publish] = []
        self._after: tuple[Entry, dict[object, str]] | None = None  # the line that carries cursors, and those
        self._is_causal = True
        self._keeps_request = True  # behind a proxy, only a new request can reach a better broker
        self._line_count = 0
        self._upload_s = self._copies_s = 0.0

    async def publish(self, call: Publish) -> None:
        calls = self.calls
        try:
            calls.append(call)
            while not call.is_over:
                if not self._is_led and calls[0] is call:
                    await self._lead(call)
                elif call.deadline < math.inf and monotonic() >= call.deadline:
                    raise self._attempts.give_up(self._last_trouble)
                else:
                    call.signal = call.signal or self._brokers.runtime.signal()
                    await call.signal.wait(call.deadline - monotonic())
            self._hand_over()  # not in `finally`, where Ctrl-C could end it and leave the queue without a leader
        except BaseException:
            call.is_over = True
            if not self._is_led and self._unanswered and not self._has_other_callers(call):
                self._abandon_round()
            self._hand_over()
            raise

    def _hand_over(self) -> None:
        calls = self.calls
        if not self._is_led:
            while calls and calls[0].is_over:
                calls.popleft()
            if signal := calls[0].signal if calls else self.emptied:
                signal.notify()

    def close(self) -> None:
        if not self._is_led:
            self._open.close()

    async def _lead(self, call: Publish) -> None:
        attempts, timeout = self._attempts, self._brokers.timeout
        try:
            self._is_led = True
            if self._is_smooth and len(self.calls) == 1:
                await self._publish_alone(call)
            while not call.is_over:
                attempts.limit(min(timeout, call.deadline - call.began_at), self._deadline_of(call))
                if trouble := self._trouble:
                    self._trouble, self._last_trouble = None, trouble
                    await attempts.move_on(trouble)
                if monotonic() >= attempts.deadline:
                    raise attempts.give_up(self._last_trouble)
                try:
                    await self._continue_round()
                except HearsayError as error:
                    if isinstance(error, Late) and monotonic() >= attempts.deadline and self._has_other_callers(call):
                        raise attempts.give_up(error) from None
                    self._break_round(error)
        except BaseException as error:
            can_resume = self._exchange and (isinstance(error, HearsayError) or self._exchange.link.can_resume())
            if self._unanswered and not can_resume:
                self._abandon_round()
            if len(self.calls) == 1:
                attempts.reset()
            raise
        finally:
            self._is_led = False

    async def _publish_alone(self, call: Publish) -> None:
        """Is the shortcut for a program that publishes one message at a time, and saves a third of its cost.

        If anything but a prompt receipt happens, it leaves the round to _continue_round().
        """
        entry = call.entries[0]
        if len(call.entries) > 1 or not entry.chosen_key or not self._causality.has_only(self):
            return
        if not self._open.has_receipts:
            return
        if not (exchange := self._open.take(self._brokers.index, call.began_at)):
            return
        self._is_smooth, self._exchange, self._after = False, exchange, None
        self._unanswered.append((call, entry))
        exchange.write(b'{%b,"key":"%b"}\n' % (entry.fields, entry.chosen_key))
        try:
            answers = await exchange.read(SHORTCUT_S)
            if answers and len(answers) == 1 and "status" not in answers[0]:
                entry.receipt = receipt = decode_receipt(answers[0])
                self._causality.written[self] = receipt.cursor
                self._exchange, self._progress_at = None, call.began_at
                self._unanswered.clear()
                call.is_over = self._is_smooth = True
            elif answers:
                self._record(answers)
                self._end_round(keeps_request=not self._trouble)
        except HearsayError as error:
            self._break_round(error)
        self._upload_s = len(entry.fields) / UPLOAD_BYTES_PER_S

    def _deadline_of(self, call: Publish) -> float:
        """While the broker stores messages, a long queue or a large batch is no reason to give up."""
        since = call.began_at if call.is_failing else max(call.began_at, self._progress_at)
        return min(since + self._brokers.timeout, call.deadline)

    def _has_other_callers(self, call: Publish) -> bool:
        return any(other is not call and not other.is_over for other, _ in reversed(self._unanswered))

    async def _continue_round(self) -> None:
        if not self._unanswered and not await self._begin_round():
            return
        exchange = self._exchange
        assert exchange
        answers = await self._attempts.read(exchange, self._upload_s, self._copies_s)
        if not answers:
            kind = Stale if exchange is self._open.exchange else HearsayError
            raise kind("unavailable", "the answer ended before the last receipt")
        self._record(answers)
        if self._unanswered:
            return
        if exchange is self._open.exchange:
            self._open.has_receipts = True
            is_sound = self._keeps_request and not self._trouble and not exchange.answer.is_done
            self._end_round(keeps_request=is_sound)
            self._is_smooth = is_sound and self._line_count == 1 and not self._waits_for_copies
            return
        try:
            with suppress(HearsayError):
                await exchange.read(self._attempts.patience_s)  # the end of the answer frees the connection
        finally:
            self._end_round(keeps_request=True)
        if exchange.is_reusable() and not self._trouble and self._attempts.index == self._brokers.index:
            await self._open.offer()

    async def _begin_round(self) -> bool:
        """Returns False if no line is left to send."""
        self._is_smooth = False
        if self._line_count > 1:
            await self._brokers.runtime.pause()  # the callers of the last round may be about to publish again
        index = self._brokers.index
        exchange = self._open.take(index, monotonic())
        cursors = self._causality.collect(index, self if exchange and self._open.has_receipts else None)
        if not (body := self._collect_lines(cursors)):
            return False
        self._upload_s = len(body) / UPLOAD_BYTES_PER_S
        if exchange:
            exchange.write(body)
        self._exchange = exchange or await self._attempts.send(Call("POST", "/topics", body, NDJSON, NDJSON))
        return True

    def _collect_lines(self, cursors: dict[object, str]) -> bytes:
        lines: list[bytes] = []
        size = self._copies_s = 0
        self._is_causal = self._keeps_request = True
        self._after = None
        for call in self.calls:
            if call.next or call.entries[0].receipt:
                call.advance()  # Ctrl-C in the leader may have come between a receipt and this step
            if call.is_over:
                continue
            start = b"{"
            if self._waits_for_copies:
                # The broker has to report missing copies before the caller gives up.
                wait_s = max(0.001, min(COPIES_WAIT_S_MAX, (self._deadline_of(call) - monotonic()) / 2))
                start, self._copies_s = b'{"timeout":"%dms",' % (wait_s * 1000), max(self._copies_s, wait_s)
            for entry in call.entries[call.next : call.next + ROUND_LINES_MAX]:
                if entry.receipt:
                    continue
                fields = entry.fields
                size += len(fields)
                if lines and (size > self._round_bytes_max or len(lines) == ROUND_LINES_MAX):
                    break
                if cursors and (entry.chosen_key or entry.draft.key) and not entry.omits_after:
                    fields += b',"after":' + encode_text(merge_cursors(cursors.values())).encode()
                    self._after, cursors = (entry, cursors), {}
                key = entry.chosen_key
                lines.append(b'%b%b,"key":"%b"}\n' % (start, fields, key) if key else start + fields + b"}\n")
                self._unanswered.append((call, entry))
            if size > self._round_bytes_max or len(lines) == ROUND_LINES_MAX:
                break
        self._line_count = len(lines)
        return b"".join(lines)

    def _record(self, answers: list[Line]) -> None:
        unanswered, receipt = self._unanswered, None
        if len(answers) > len(unanswered):
            self._trouble = HearsayError("unavailable", "the answer has more lines than the request")
        for answer in answers[: len(unanswered)]:
            call, entry = unanswered[0]
            if "status" in answer:
                self._record_refusal(call, entry, answer)
            else:
                entry.receipt = receipt = decode_receipt(answer)
                if entry.omits_after:  # so the broker had refused the cursors, which may be those of another cluster
                    self._causality.forget(self._causality.collect(-1, None))
                elif self._after and self._after[0] is entry:
                    self._causality.forget(self._after[1])
                    # All later receipts of this request would name the missing messages.
                    self._is_causal = self._keeps_request = receipt.causal
                call.is_failing = False
                call.advance()
            unanswered.popleft()
        if receipt:
            self._progress_at = monotonic()
            if self._attempts.failures or self._attempts.has_reconnected:
                self._attempts.has_reconnected = False
                self._attempts.reset()
            if self._is_causal:
                self._causality.written[self] = receipt.cursor
            else:  # the broker has waited in vain, so later publishes should not wait again
                self._causality.mute_readers(self._attempts.index)

    def _record_refusal(self, call: Publish, entry: Entry, answer: Line) -> None:
        match answer:
            case {"code": "not_stored"} if entry.chosen_key:
                entry.chosen_key = None  # the topic is live, so the message has to be sent without a key
                return
            case {"code": "bad_line"} if self._after and self._after[0] is entry:
                entry.omits_after = True
                return
            case {"code": code, "detail": detail, "status": status}:
                error = HearsayError(code, f'cannot publish to "{entry.draft.topic}": {detail}', status)
            case {"status": 202, "copies": copies, "id": id}:
                text = f"only {copies} of the brokers confirmed {id}: repeat it with its key, or lower acks"
                error = HearsayError("too_few_copies", text, 202)
                self._keeps_request = False
                self._attempts.leave_broker()
            case _:
                raise HearsayError("unavailable", "the answer is not a receipt")
        if error.status == 401:
            raise error
        if error.is_transient:
            self._trouble = self._trouble or error
            if not call.is_failing:
                call.is_failing, call.began_at = True, max(call.began_at, self._progress_at)
        elif not call.error:
            call.error = error
            self._refused.append(call)

    def _end_round(self, keeps_request: bool) -> None:
        if not keeps_request:
            self._open.close()
        if self._exchange and self._exchange is not self._open.exchange:
            self._exchange.close()
        self._exchange = None
        self._unanswered.clear()
        # A refused batch waits for the end of its round, so that its error lists only what is really unconfirmed.
        while self._refused:
            self._refused.pop().finish()

    def _break_round(self, error: HearsayError) -> None:
        self._causality.unmute_readers()
        try:
            if error.status == 413 and len(self._unanswered) > 1:  # a proxy may accept each message alone
                self._round_bytes_max = sum(len(entry.fields) for _, entry in self._unanswered) // 2
            elif self._attempts.blames_broker(error):
                self._trouble = error
        except HearsayError:
            self._attempts.reset()
            for call, _ in self._unanswered:
                call.error = call.error or error
                self._refused.append(call)
        self._end_round(keeps_request=self._exchange is not self._open.exchange)

    def _abandon_round(self) -> None:
        """The callers' own timeouts may end each round before the client notices a stall, so this leaves the broker."""
        self._attempts.leave_broker()
        self._end_round(keeps_request=False)
