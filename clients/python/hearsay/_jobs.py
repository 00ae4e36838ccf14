"""The calls that list, look up and change single jobs, and that read a message by its id."""

import re
from collections.abc import Iterable

from ._brokers import Attempts, Brokers
from ._errors import HearsayError
from ._exchange import Call
from ._groups import IDS_MAX
from ._wire import JobChange, JobInfo, Line, Message, encode_form

PAGE_JOBS = 200
CHANGE_WAIT_S = 3  # a broker waits this long for the others to learn of a change
LOOKUP_S = 0.03  # a busy broker on a small machine may need this long to find one job


def check_id(id: object) -> str:
    """An id becomes part of a path or of a list, where other characters would change the request."""
    if not isinstance(id, str) or not re.fullmatch(r"[0-9A-Za-z-]+", id):
        raise ValueError(f'{id!r} is not the id of a message: give one such as "5f0c6a1b2d3e4f50-17"')
    return id


def older_broker_error() -> HearsayError:
    problem = "the broker runs release 0.5.0 or earlier, which lacks this call"
    return HearsayError("older_broker", f"{problem}: upgrade it", 404)


class JobAttempts(Attempts):
    def blames_broker(self, error: HearsayError) -> bool:
        if error.code == "too_many":  # the group's limits are the same at every broker
            raise error
        return super().blames_broker(error)


async def send(brokers: Brokers, call: Call) -> Line:
    try:
        return await JobAttempts(brokers, brokers.timeout).call(call, missing="no_group")
    except HearsayError as error:
        if error.code == "not_found":
            raise older_broker_error() from error
        raise


async def read_below_group(brokers: Brokers, path: str, rest: str) -> Line:
    """Brokers up to 0.5.0 take "NAME/jobs" for the name of a group, and answer no_group although NAME exists."""
    for is_group_known in False, True:  # the group may have been created right after the first attempt
        try:
            return await send(brokers, Call("GET", path + rest))
        except HearsayError as error:
            if error.code != "no_group":
                raise
        if not is_group_known:
            await send(brokers, Call("GET", path))
    raise older_broker_error()


class JobPages:
    """Is a Reader of a group's jobs. Any broker can continue the list, so each page is a call of its own."""

    def __init__(self, brokers: Brokers, path: str, state: str, contains: str | None) -> None:
        self._brokers, self._path, self._state, self._contains = brokers, path, state, contains
        self._page: str | None = None
        self._has_ended = False

    async def read(self) -> list[JobInfo] | None:
        if self._has_ended:
            return None
        query = encode_form(state=self._state, contains=self._contains, limit=PAGE_JOBS, page=self._page)
        answer = await read_below_group(self._brokers, self._path, f"/jobs?{query}")
        self._page = answer.get("next")
        self._has_ended = self._page is None
        return [JobInfo.decode({**line, "partial": answer.get("partial")}) for line in answer["jobs"]]

    def close(self) -> None:
        """No connection stays open between two pages."""


async def read_job(brokers: Brokers, path: str, id: str) -> JobInfo:
    return JobInfo.decode(await read_below_group(brokers, path, f"/jobs/{check_id(id)}"))


async def read_message(brokers: Brokers, id: str) -> Message:
    return Message.decode(await send(brokers, Call("GET", f"/messages/{check_id(id)}")))


async def change_jobs(brokers: Brokers, path: str, ids: str | Iterable[str]) -> list[JobChange]:
    """`path` ends with the verb."""
    checked = [check_id(id) for id in ([ids] if isinstance(ids, str) else ids)]
    changes: list[JobChange] = []
    for first in range(0, len(checked), IDS_MAX):
        chosen = checked[first : first + IDS_MAX]
        form, wait_s = "id=" + ",".join(chosen), CHANGE_WAIT_S + LOOKUP_S * len(chosen)
        answer = await send(brokers, Call("POST", path, form.encode(), wait_s=wait_s))
        changes += [JobChange(job["id"], job["was"], job["changed"], job.get("new_id")) for job in answer["jobs"]]
    return changes


async def change_all_dead(brokers: Brokers, path: str) -> Line:
    """A broker that is busy with many letters keeps the call, since a second broker would retry some of them twice."""
    return await send(brokers, Call("POST", path, wait_s=brokers.timeout))
