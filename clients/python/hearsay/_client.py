"""The client for asyncio. The blocking client takes its methods, with their signatures, from this class."""

import asyncio
import ssl
from collections.abc import AsyncGenerator, Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Any, Literal, Self, TypeVar
from urllib.parse import quote

from ._brokers import Attempts, check_timeout
from ._errors import HearsayError, closed_error
from ._exchange import Call
from ._groups import declare_group, path_of
from ._jobs import JobPages, change_all_dead, change_jobs, read_job, read_message
from ._login import Token, encode_login
from ._on_asyncio import OnAsyncio
from ._reader import Follower, Range, Reader, Watch, read_retained, refuse_gap
from ._requests import group_of
from ._routes import Route, Trust
from ._session import Session, Settings, check_stop_timeout
from ._wire import (
    Acks,
    Draft,
    Duration,
    Gap,
    Group,
    JobChange,
    JobInfo,
    JobState,
    Message,
    Moment,
    Receipt,
    Update,
    encode_duration,
    encode_form,
    encode_moment,
)
from ._worker import Handler, Worker, calling_worker

T = TypeVar("T")


class AsyncClient:
    """A client of a cluster, for asyncio. It stays with one broker until that broker fails, and then moves on."""

    def __init__(
        self,
        brokers: str | Sequence[str] = "http://127.0.0.1:3000",
        *,
        user: str | None = None,
        password: str = "",
        token: Token | None = None,
        tls: ssl.SSLContext | None = None,
        timeout: float = 30,
        replies: str = "replies",
        json_default: Callable[[Any], Any] | None = None,
        worker_name: str | None = None,
    ) -> None:
        """Takes the URLs of one or more brokers. The first call connects.

        user, password: the login; without a login and a token, the client uses the host's entry in ~/.netrc
        token: a user's secret or a JSON Web Token; a function is called again when a broker refuses its last result
        tls: a context with your own certificate authority or client certificate
        timeout: seconds for which the client tries to finish a call, such as publish(), or to settle a job
        replies: the topic below which replies to requests arrive
        json_default: converts values that JSON cannot represent, such as dates, like `default` of json.dumps()
        worker_name: the name under which operators see this client's workers; HOST:PID by default, and "" sends none
        """
        urls, trust = [brokers] if isinstance(brokers, str) else list(brokers), Trust(tls)
        routes = [Route(url, trust, uses_netrc=not (user or token)) for url in urls or [""]]
        check_timeout(timeout)
        login = encode_login(user, password, token)
        self._settings = Settings(routes, login, token, timeout, replies, json_default, worker_name)
        self._sessions: dict[object, Session] = {}
        self._is_closed = False

    def _session(self) -> Session:
        """Connections belong to one event loop, so each loop that uses the client gets its own."""
        loop = asyncio.get_running_loop()
        if not (session := self._sessions.get(loop)):
            if self._is_closed:
                raise closed_error()
            session = Session(OnAsyncio(loop), self._settings)
            for other_loop, other in list(self._sessions.items()):
                session.brokers.index = other.brokers.index  # Django may create a loop for each request
                if isinstance(other_loop, asyncio.AbstractEventLoop) and other_loop.is_closed():
                    self._sessions.pop(other_loop, None)
            self._sessions[loop] = session
        return session

    async def _iterate(self, begin: Callable[[Session], Reader[T]]) -> AsyncGenerator[T, None]:
        session = self._session()
        reader = begin(session)
        try:
            while (items := await reader.read()) is not None:
                for item in items:
                    if isinstance(item, partial):
                        await session.runtime.call(item)
                    else:
                        yield item
                await session.runtime.pause()
        finally:
            reader.close()

    def _check_callback(self, callback: object, name: str) -> None:
        if not callable(callback):
            raise TypeError(f"{name} is {callback!r}: pass a function")

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    async def drain(self, timeout: float | None = None) -> None:
        """Stops all workers and servers in order: they take no further job, and finish those that are running.

        Their calls of work() and serve() then return, and later ones return at once. In a handler, drain() returns at once.

        timeout: seconds after which handlers are cancelled, and their jobs go back without costing an attempt
        """
        check_stop_timeout(timeout)
        if not self._is_closed or asyncio.get_running_loop() in self._sessions:
            await self._session().drain(timeout)

    async def aclose(self) -> None:
        """Closes the connections. Workers that still run are cancelled, so call drain() first."""
        self._is_closed = True
        if not (session := self._sessions.get(asyncio.get_running_loop())):
            return
        if session.is_in_handler():
            session.announce_close()
            token = calling_worker.set(None)  # the new task inherits this, and may wait for the handler
            session.runtime.spawn(session.close(None))
            return calling_worker.reset(token)
        for worker in session.workers:
            if not worker.is_stopping:
                worker.error = closed_error()
        await session.close(0)

    async def publish(
        self,
        topic: str,
        body: object,
        *,
        key: str | None = None,
        acks: Acks | None = None,
        retain: bool = False,
        type: str | None = None,
        meta: Mapping[str, str] | None = None,
        expire: Duration | None = None,
        delay: Duration | None = None,
    ) -> Receipt:
        """Returns when the message is stored. If the outcome is unknown, the client repeats the publish with its key.

        body: a string is sent as UTF-8, bytes as they are, and everything else as JSON
        key: makes the publish safe to repeat, also after a restart of your program; the default is a random key
        acks: how many brokers must have the message on disk; 1 by default
        retain: makes the message the topic's retained value; an empty body clears that value
        type: the content type
        meta: names and values to store with the message
        expire: the lifetime of the message, which must be a multiple of one second
        delay: the broker stores the message now, and publishes it after this time
        """
        draft = Draft(topic, body, key=key, acks=acks, retain=retain, type=type, meta=meta, expire=expire, delay=delay)
        return await self._session().publisher.publish(draft)

    async def publish_batch(self, drafts: Iterable[Draft]) -> list[Receipt]:
        """Publishes many messages with few requests. A batch is not atomic: see HearsayError.unconfirmed."""
        return await self._session().publisher.publish_batch(drafts)

    async def cancel_delayed(self, id: str) -> None:
        """Cancels a delayed message, given the id of its receipt. Raises the error "too_late" or "not_found"."""
        if not isinstance(id, str) or not id.strip("."):
            raise ValueError(f"cannot cancel {id!r}: give the id of the receipt")
        await self._remove(f"/delayed/{quote(id, safe='')}", "not_found")

    async def _remove(self, path: str, missing: str) -> None:
        brokers = self._session().brokers
        attempts = Attempts(brokers, brokers.timeout)
        try:
            await attempts.call(Call("DELETE", path), missing)
        except HearsayError as error:
            if error.code != missing or not attempts.may_have_succeeded:
                raise

    def follow(
        self,
        filter: str | Sequence[str],
        *,
        cursor: str | None = None,
        since: Moment | None = None,
        last: int | None = None,
        on_gap: Callable[[Gap], object] | None = None,
        on_progress: Callable[[str], object] | None = None,
    ) -> AsyncGenerator[Message, None]:
        """Yields each message once, whichever brokers fail.

        By default, it yields only messages that arrive after your loop has started and has connected to a broker.

        filter: one or more topic filters, in which + matches one level, and a final # all remaining ones
        cursor: the cursor of a message, or "earliest"; overrides `since` and `last`
        since: begin this long ago, or at this time
        last: begin with this many stored messages
        on_gap: is told of messages that are gone; without this function, a gap raises an error
        on_progress: gets a new cursor when the log has advanced, but no message matched; save it like a message's
            cursor, or your saved cursor may become older than the retention, and resuming then reports a gap
        """
        self._check_callback(on_gaps := on_gap or refuse_gap, "on_gap")
        if on_progress:
            self._check_callback(on_progress, "on_progress")
        start: dict[str, Any] = {"since": encode_moment(since), "last": last}
        return self._iterate(lambda s: Follower(s.brokers, s.causality, filter, cursor, on_gaps, on_progress, **start))

    def read(
        self,
        filter: str | Sequence[str],
        *,
        cursor: str | None = None,
        since: Moment | None = None,
        until: Moment | None = None,
        last: int | None = None,
        on_gap: Callable[[Gap], object] | None = None,
    ) -> AsyncGenerator[Message, None]:
        """Yields stored messages, by default all of them, and then ends. Without `until`, the last one has a cursor.

        cursor: begin after this cursor; overrides `since`
        since, until: a datetime, or this long ago; the range includes `since`, and excludes `until`
        last: only this many messages from the end of the range
        on_gap: is told of messages after the cursor that are gone; without this function, a gap raises an error
        """
        self._check_callback(on_gaps := on_gap or refuse_gap, "on_gap")
        bounds = {"cursor": cursor, "since": encode_moment(since), "until": encode_moment(until), "last": last}
        return self._iterate(lambda session: Range(session.brokers, session.causality, filter, on_gaps, **bounds))

    async def retained(self, topic: str) -> Message | None:
        """Returns the topic's retained value, if it has one. Its cursor lets follow() continue from there."""
        session = self._session()
        return await read_retained(session.brokers, session.causality, topic)

    async def message(self, id: str) -> Message:
        """Returns the stored message with this id, or raises the error "no_message"."""
        return await read_message(self._session().brokers, id)

    def watch(self, filter: str) -> AsyncGenerator[Update, None]:
        """Yields the retained values as soon as all of them are known, and again after each change."""
        return self._iterate(lambda session: Watch(session.brokers, filter))

    async def work(
        self,
        group: str,
        handler: Handler,
        /,
        *,
        concurrency: int = 1,
        topic: str | Sequence[str] | None = None,
        start: Moment | None = None,
        lease: Duration | None = None,
        retry: Duration | None = None,
        attempts: int | None = None,
        ordered_by: int | None = None,
        job_timeout: float | None = None,
        stop_timeout: float | None = None,
    ) -> None:
        """Runs the group's jobs, and extends their leases. A job fails if the handler raises, and otherwise is done.

        Returns after Client.close() or AsyncClient.drain(). A cancelled worker gives its running jobs back.

        If you give `lease`, `retry` or `attempts`, the worker changes that setting of the whole group when it starts.

        concurrency: how many jobs run at once
        topic: the filters with which the group is created; an existing group must have the same ones
        start: where a new group begins: "latest" by default, "earliest", or this long ago
        lease: the time after which the jobs of a lost worker run again
        retry: the delay before the second attempt
        attempts: how many attempts a job gets before it becomes a dead letter
        ordered_by: keeps jobs in order if their topics are equal in this many leading levels
        job_timeout: seconds after which a job fails
        stop_timeout: seconds after a stop at which running jobs go back without costing an attempt
        """
        self._check_callback(handler, "the handler")
        session = self._session()
        worker = Worker(
            session.brokers,
            group,
            partial(session.runtime.call, handler),
            concurrency,
            job_timeout,
            stop_timeout,
            self._settings.worker_name,
            topic=topic,
            start=encode_moment(start),
            lease=encode_duration(lease),
            retry=encode_duration(retry),
            attempts=attempts,
            ordered_by=ordered_by,
        )
        await session.run_worker(worker)

    async def create_group(
        self,
        name: str,
        *,
        topic: str | Sequence[str] | None = None,
        start: Moment | None = None,
        lease: Duration | None = None,
        retry: Duration | None = None,
        attempts: int | None = None,
        ordered_by: int | None = None,
        in_flight: int | None = None,
        per_worker: int | None = None,
        alarm_dead: bool | None = None,
        alarm_after: Duration | None = None,
    ) -> Group:
        """Creates a work group, or changes the given settings of an existing one.

        An existing group keeps its `start`. A different `topic` or `ordered_by` raises "other_topic" or "other_order".

        work() explains the settings from `topic` to `ordered_by`.

        in_flight: the most jobs that may be leased at once
        per_worker: the most jobs that may be leased to one connection
        alarm_dead: raises the broker's alarm for new dead letters
        alarm_after: raises the broker's alarm when a job has waited this long
        """
        form = encode_form(
            topic=topic,
            start=encode_moment(start),
            lease=encode_duration(lease),
            retry=encode_duration(retry),
            attempts=attempts,
            ordered_by=ordered_by,
            in_flight=in_flight,
            per_worker=per_worker,
            alarm_dead=None if alarm_dead is None else int(alarm_dead),
            alarm_after=encode_duration(alarm_after),
        )
        brokers = self._session().brokers
        await declare_group(Attempts(brokers, brokers.timeout), path_of(name), form)
        return await self.group(name)

    async def group(self, name: str) -> Group:
        """Returns a group's settings and figures, or raises the error "no_group"."""
        return Group.decode(await self._session().call(Call("GET", path_of(name)), missing="no_group"))

    async def groups(self) -> list[Group]:
        """Returns the groups that this login may see."""
        return [Group.decode(line) for line in (await self._session().call(Call("GET", "/groups")))["groups"]]

    async def pause_group(self, name: str) -> None:
        """Makes the group hand out no more jobs. Those that are running can finish."""
        await self._session().call(Call("POST", f"{path_of(name)}/pause"), missing="no_group")

    async def resume_group(self, name: str) -> None:
        """Makes a paused group hand out jobs again."""
        await self._session().call(Call("POST", f"{path_of(name)}/resume"), missing="no_group")

    async def remove_group(self, name: str) -> None:
        """Removes the group. Its workers end with the error "no_group"."""
        await self._remove(path_of(name), "no_group")

    def jobs(
        self, group: str, *, state: JobState | Literal["unfinished"] = "unfinished", contains: str | None = None
    ) -> AsyncGenerator[JobInfo, None]:
        """Yields the group's jobs in this state, and then ends. Bodies are cut at 4 KiB.

        state: "unfinished" means waiting, leased and retrying together
        contains: only jobs with this text in the topic, the body or a dead letter's reason
        """
        path = path_of(group)
        return self._iterate(lambda session: JobPages(session.brokers, path, state, contains))

    async def job(self, group: str, id: str) -> JobInfo:
        """Returns the job with the id of a receipt, or raises the error "no_job"."""
        return await read_job(self._session().brokers, path_of(group), id)

    async def cancel_jobs(self, group: str, ids: str | Iterable[str]) -> list[JobChange]:
        """Keeps unfinished jobs from running. A worker that has one of them already may still finish it.

        A job in another state stays as it is, so check `changed`. An unknown id raises the error "no_job".
        """
        return await change_jobs(self._session().brokers, f"{path_of(group)}/cancel", ids)

    async def retry_jobs(self, group: str, ids: str | Iterable[str]) -> list[JobChange]:
        """Ends the delay of retrying jobs, and sends dead ones back under new ids. See also cancel_jobs()."""
        return await change_jobs(self._session().brokers, f"{path_of(group)}/retry", ids)

    async def discard_jobs(self, group: str, ids: str | Iterable[str]) -> list[JobChange]:
        """Gives up dead jobs, so that no retry sends them back. See also cancel_jobs()."""
        return await change_jobs(self._session().brokers, f"{path_of(group)}/discard", ids)

    async def retry_dead(self, group: str) -> int:
        """Sends all present dead letters back to the group, and returns their number."""
        return (await change_all_dead(self._session().brokers, f"{path_of(group)}/retry-dead"))["retried"]

    async def discard_dead(self, group: str) -> int:
        """Gives up all present dead letters, and returns their number."""
        return (await change_all_dead(self._session().brokers, f"{path_of(group)}/discard-dead"))["discarded"]

    async def request(
        self,
        topic: str,
        body: object,
        *,
        type: str | None = None,
        meta: Mapping[str, str] | None = None,
        timeout: float | None = None,
    ) -> Message:
        """Publishes a request, and returns the first reply.

        body, type, meta: as in publish()
        timeout: seconds to wait for the reply; the client's timeout by default
        """
        draft = Draft(topic, body, type=type, meta=meta)
        return await self._session().requests.request(draft, self._settings.timeout if timeout is None else timeout)

    async def serve(
        self,
        filter: str,
        handler: Handler,
        /,
        *,
        concurrency: int = 1,
        group: str | None = None,
        job_timeout: float | None = None,
        stop_timeout: float | None = None,
    ) -> None:
        """Replies to requests with the handler's result, or with the text of the error that it raises. See also work().

        group: the work group in which the servers share the requests; by default, its name is derived from the filter
        concurrency, job_timeout, stop_timeout: as in work()
        """
        self._check_callback(handler, "the handler")
        session = self._session()
        reply, limits = partial(session.requests.reply, handler), (concurrency, job_timeout, stop_timeout)
        name = group or group_of(filter)
        worker_name = self._settings.worker_name
        worker = Worker(session.brokers, name, reply, *limits, worker_name, topic=filter, start="1m", lease="5s")
        worker.judge_timeout = session.requests.judge_timeout
        await session.run_worker(worker)
