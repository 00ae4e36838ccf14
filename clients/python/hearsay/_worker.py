"""Takes the jobs of a work group, extends their leases while they run, and reports their results."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from typing import TypeAlias
from urllib.parse import quote

from ._brokers import Brokers, Call, resolve
from ._errors import FinalFailure, HearsayError, RetryLater, describe, log
from ._wire import Job, Line, encode_duration, encode_form

TAKE_WAIT_S = 10
LEASE_MS_MIN = 100
SLOW_S = 1  # a result that takes this long may have met a slow disk
STOP_S = 2  # the time that a cancelled worker has to settle its jobs

Handler: TypeAlias = Callable[[Job], Awaitable[object]]


class Worker:
    def __init__(self, brokers: Brokers, group: str, handler: Handler) -> None:
        if not callable(handler):
            raise TypeError("pass the handler as the second argument")
        self._brokers, self._handler = brokers, handler
        self._path = "/groups/" + quote(group, safe="")
        self._lease_ms: int | None = None  # the group's lease, once a job has run long enough to need it

    async def run(self, concurrency: int, **settings: object) -> None:
        """Runs until the task is cancelled or a broker refuses."""
        if concurrency < 1:
            raise ValueError(f"concurrency is {concurrency}, but has to be at least 1")
        if form := encode_form(**settings):
            answer = await self._brokers.call(Call(self._path, form))
            if topic := answer.get("only_topic"):
                advice = "remove it first, or choose another name"
                raise HearsayError("other_topic", f"this group has only the topic {topic}: {advice}", 409)
        try:
            async with asyncio.TaskGroup() as tasks:
                for _ in range(concurrency):
                    tasks.create_task(self._take_jobs())
        except ExceptionGroup as errors:
            raise errors.exceptions[0] from None

    async def _take_jobs(self) -> None:
        take = Call(f"{self._path}/take", encode_form(wait=TAKE_WAIT_S), wait_s=TAKE_WAIT_S)
        while True:
            answer = await self._brokers.call(take)
            if not answer:
                await self._leave_unfit_broker()
            for line in answer.get("messages", []):
                await self._run_job(line)

    async def _leave_unfit_broker(self) -> None:
        await self._brokers.leave_if_unready(self._brokers.index, query="?for=jobs")

    async def _run_job(self, line: Line) -> None:
        def call(verb: str, **details: object) -> Call:
            return Call(f"{self._path}/{verb}", encode_form(id=line["id"], lease_token=line["lease_token"], **details))

        job = Job.decode(line)
        keeper = asyncio.create_task(self._keep_lease(job, call("extend")))
        result = call("later", delay="0s")
        try:
            try:
                await resolve(self._handler(job))
                result = call("done")  # may count even after the loss of the lease
            except RetryLater as later:
                result = call("later", delay=encode_duration(later.delay))
            except Exception as error:
                log.exception("job %s has failed in attempt %d", job.id, job.attempt)
                result = call("fail", reason=describe(error), final=int(isinstance(error, FinalFailure)))
            finally:
                keeper.cancel()
            settling_began = time.monotonic()
            await self._settle(job, result, self._brokers.timeout)
        except asyncio.CancelledError:
            job.lease_lost = True  # a blocking handler may still be running in its thread
            await self._settle(job, result, STOP_S)
            raise
        if time.monotonic() - settling_began >= SLOW_S:
            await self._leave_unfit_broker()

    async def _settle(self, job: Job, result: Call, timeout: float) -> None:
        try:
            await self._brokers.call(result, timeout)
        except HearsayError as error:
            self._lease_ms = None
            log.warning("job %s may run again: %s", job.id, error)

    async def _keep_lease(self, job: Job, extend: Call) -> None:
        try:
            while True:
                await asyncio.sleep((self._lease_ms or LEASE_MS_MIN) / 1000 / 3)
                await self._brokers.call(extend)
                self._lease_ms = self._lease_ms or (await self._brokers.call(Call(self._path)))["lease_ms"]
        except HearsayError:
            self._lease_ms = None  # somebody may have shortened the lease
            job.lease_lost = True
