"""The calls for one work group: declaring it, taking its jobs, and settling them."""

import math
import os
import socket
from collections.abc import Callable, Sequence
from time import monotonic
from typing import NamedTuple
from urllib.parse import quote

from ._brokers import Attempts, Brokers
from ._errors import GroupRemoved, HearsayError
from ._exchange import Call
from ._runtime import Scope
from ._wire import Line, encode_form

IDS_MAX = 1000  # of one take, and of one request that settles
TAKE_WAIT_S = 2  # a stop awaits the take, because the jobs of an aborted one would be lost until their leases end
SETTLE_PATIENCE_S = 0.75  # lets a worker that stops pass a stalled broker in time; results are safe to repeat
READY_CHECK_S = 10  # how often an idle worker asks whether its broker is fit for jobs
OLDER_BROKER_S = 60  # how long a broker is taken to lack the parameter `leases`
TRANSIENT = ("outcome_unknown", "disk_full", "stopping")


def path_of(group: str) -> str:
    if not isinstance(group, str) or group in ("", ".", ".."):  # these would name another path
        raise HearsayError("bad_group", f'{group!r} is not the name of a group: give one such as "resize"', 400)
    return "/groups/" + quote(group, safe="")


async def declare_group(attempts: Attempts, path: str, form: str) -> None:
    answer = await attempts.call(Call("POST", path, form.encode()), missing="no_group")
    if topic := answer.get("only_topic"):
        advice = "remove it first, or choose another name"
        raise HearsayError("other_topic", f"this group has only the topic {topic}: {advice}", 409)


class Result(NamedTuple):
    """What a worker says about a job. Jobs with equal results share a request."""

    verb: str
    details: str = ""  # a form


class Taker:
    """Takes jobs from any broker that has the group.

    The removal of the group ends the worker. The code no_group means that if the broker says so, or has had the group.
    Otherwise, right after a change of brokers, it may mean that the new broker is cut off or behind.
    """

    def __init__(self, brokers: Brokers, path: str, settings: str, name: str | None, is_hurried: bool) -> None:
        self._brokers, self._path, self._settings = brokers, path, settings
        self._wait_s = 1 if is_hurried else TAKE_WAIT_S
        # A taker does not survive fork(), so the process id stays right.
        name = f"{socket.gethostname()}:{os.getpid()}" if name is None else name
        self._name_field = b"&worker=" + quote(name, safe=":", errors="replace").encode() if name else b""
        self.scope = Scope()
        self.is_taking = False
        self.check_due_at = monotonic() + READY_CHECK_S
        self._attempts = Attempts(brokers, scope=self.scope)
        self._home: int | None = None  # the broker that is known to have the group
        self._lacking: set[int] = set()

    async def declare(self) -> None:
        if self._settings:
            await declare_group(self._attempts, self._path, self._settings)
            self._feel_at_home()

    def _feel_at_home(self) -> None:
        self._home, self._attempts.has_reconnected = self._attempts.index, False
        self._attempts.end_detour()
        self._attempts.reset()

    async def take(self, limit: int, is_stopping: Callable[[], bool]) -> list[Line]:
        """Makes one attempt. After a failure, it prepares the next one, and returns no jobs."""
        form = b"wait=%d&limit=%d%b" % (self._wait_s, min(limit, IDS_MAX), self._name_field)
        try:
            self.is_taking = True
            try:
                answer = await self._attempts.call_once(Call("POST", f"{self._path}/take", form, wait_s=self._wait_s))
            finally:
                self.is_taking = False
        except HearsayError as error:
            if not is_stopping():
                await (self._find_group(error) if error.code == "no_group" else self._attempts.recover(error))
            return []
        self._feel_at_home()
        self._lacking.clear()
        return answer.get("messages", [])

    async def _find_group(self, error: HearsayError) -> None:
        attempts = self._attempts
        if isinstance(error, GroupRemoved) or (attempts.index == self._home and not attempts.has_reconnected):
            raise error
        if any(field.startswith("topic=") for field in self._settings.split("&")):
            await self.declare()
        elif not await attempts.try_elsewhere(self._lacking):
            if self._home is None or len(self._lacking) == len(self._brokers.routes):
                raise error
            await attempts.move_on(error)  # a broker that has the group may return

    async def leave_unfit_broker(self) -> None:
        self.check_due_at = monotonic() + READY_CHECK_S
        await self._brokers.leave_if_unready(self.scope, self._brokers.index, query="?for=jobs")


class Settler:
    def __init__(self, brokers: Brokers, path: str, scope: Scope) -> None:
        self._brokers, self._path, self._scope = brokers, path, scope
        self._older_until: dict[int, float] = {}

    async def read_lease_s(self) -> float:
        group = await Attempts(self._brokers, scope=self._scope).call(Call("GET", self._path), missing="no_group")
        return group["lease_ms"] / 1000

    async def settle(
        self, result: Result, leases: Sequence[str], on_answers: Callable[[dict[str, str | None]], None]
    ) -> None:
        """Sends the result for up to IDS_MAX leases, each of which is "ID:TOKEN".

        After each attempt, on_answers() gets the leases that are decided: with None, or the reason for a refusal.
        """
        attempts = Attempts(self._brokers, math.inf if result.verb == "extend" else self._brokers.timeout, self._scope)
        attempts.patience_s = min(attempts.patience_s, SETTLE_PATIENCE_S)
        lacking: set[int] = set()
        while leases:
            answers: dict[str, str | None] = {}
            try:
                await self._send(attempts, result, leases, answers)
                return on_answers(answers)
            except HearsayError as error:
                on_answers(answers)
                leases = [lease for lease in leases if lease not in answers]
                try:
                    if error.code == "bad_parameter" and result.verb == "later":
                        reason = f"ValueError: the delay of RetryLater is invalid: {error}"
                        result = Result("fail", encode_form(reason=reason))
                    elif error.code != "no_group":
                        await attempts.recover(error)
                    elif not await attempts.try_elsewhere(lacking):
                        raise
                except HearsayError as final:
                    return on_answers(dict.fromkeys(leases, str(final)))

    async def _post(self, attempts: Attempts, result: Result, form: str) -> Line:
        form = f"{form}&{result.details}" if result.details else form
        return await attempts.call_once(Call("POST", f"{self._path}/{result.verb}", form.encode()))

    async def _send(
        self, attempts: Attempts, result: Result, leases: Sequence[str], answers: dict[str, str | None]
    ) -> None:
        """Fills `answers`, and raises an error unless all leases are decided."""
        if self._older_until and self._older_until.get(attempts.next_index, 0) > monotonic():
            return await self._send_by_token(attempts, result, leases, answers)
        try:
            codes = (await self._post(attempts, result, "leases=" + ",".join(leases))).get("results", [])
        except HearsayError as error:
            if error.code != "bad_parameter":
                raise
            await self._send_by_token(attempts, result, leases, answers)
            self._older_until[attempts.index] = monotonic() + OLDER_BROKER_S
            return
        for lease, code in zip(leases, codes):
            if code == "settled" or (code == "already_done" and result.verb != "extend"):
                answers[lease] = None
            elif code not in TRANSIENT:
                answers[lease] = "its lease has ended" if code == "not_leased" else f"the broker has answered {code}"
        if len(answers) < len(leases):
            code = next((code for code in codes if code in TRANSIENT), "unavailable")
            raise HearsayError(code, f"the broker has not confirmed all results ({code})", 503)

    async def _send_by_token(
        self, attempts: Attempts, result: Result, leases: Sequence[str], answers: dict[str, str | None]
    ) -> None:
        """Brokers up to 0.5.0 accept one token in a request, and refuse the request if one of its leases has ended."""
        by_token: dict[str, list[str]] = {}
        for lease in leases:
            by_token.setdefault(lease.partition(":")[2], []).append(lease)
        for token, together in by_token.items():
            ids = ",".join(lease.partition(":")[0] for lease in together)
            try:
                await self._post(attempts, result, f"id={ids}&lease_token={token}")
                answers.update(dict.fromkeys(together))
            except HearsayError as error:
                if error.status != 409:
                    raise
                if len(together) > 1 and result.verb in ("done", "extend"):  # a repetition shows which one it was
                    for lease in together:
                        await self._send_by_token(attempts, result, [lease], answers)
                else:
                    answers.update(dict.fromkeys(together, str(error)))
