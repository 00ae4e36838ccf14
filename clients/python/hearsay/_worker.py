"""Runs the jobs of a work group.

A worker has `concurrency` slots. A job fills one from its take until its result is settled. These tasks serve it:

    the taker        asks for as many jobs as there are free slots
    runners          call the handler; with one slot, the blocking client uses the thread that has called work()
    reporters        send the results, of which equal ones share a request
    the keeper       extends the leases
    the supervisor   enforces the time limits, and ends the worker

After stop(), no job begins, and the worker ends when the last take has returned and all slots are free. A handler that
cannot be interrupted at a time limit is *abandoned*: its job is settled, and a new runner takes over its slot.
"""

import asyncio
import math
import operator
import sys
import traceback
from collections import deque
from collections.abc import Awaitable, Callable
from contextlib import suppress
from contextvars import ContextVar
from functools import partial
from time import monotonic
from typing import TypeAlias

from ._brokers import Brokers, check_timeout
from ._errors import FinalFailure, HearsayError, Interrupted, RetryLater, describe_with_type, log
from ._groups import IDS_MAX, TAKE_WAIT_S, Result, Settler, Taker, path_of
from ._runtime import Crew, Scope, Task
from ._wire import Job, encode_duration, encode_form

LEASE_S_MIN = 0.1
SLOW_S = 1  # a result that takes this long may have met a slow disk
STOP_S = 2.5  # the time for the last take and the last results, after the last handler
CLEANUP_S = 1  # the time that an interrupted handler has to end
HOG_S = 0.005  # a runner that was busy for this long lets the event loop serve the other tasks
REPORTERS_MAX = 8
ABANDONED_MAX = 100  # in addition to one for each slot

DONE, GIVE_BACK, EXTEND = Result("done"), Result("later", "delay=0s"), Result("extend")

Handler: TypeAlias = Callable[[Job], Awaitable[object]]  # the blocking client takes a plain function instead
calling_worker: ContextVar["Worker | None"] = ContextVar("hearsay_worker", default=None)  # is set for handlers


def fail_with(error: BaseException) -> Result:
    return Result("fail", encode_form(reason=describe_with_type(error), final=int(isinstance(error, FinalFailure))))


def judge_failure(error: BaseException, is_stopping: bool) -> Result:
    if isinstance(error, RetryLater):
        try:
            return Result("later", encode_form(delay=encode_duration(error.delay)))
        except (ValueError, OverflowError) as bad_delay:
            return fail_with(bad_delay)
    return GIVE_BACK if is_stopping and not isinstance(error, FinalFailure) else fail_with(error)


def ends_program(error: BaseException, is_callers_thread: bool) -> bool:
    """In the caller's thread, a signal handler or gevent may raise any class to end the worker."""
    if isinstance(error, (SystemExit, KeyboardInterrupt)):
        return True
    is_ordinary = isinstance(error, (Exception, asyncio.CancelledError, GeneratorExit, BaseExceptionGroup))
    return is_callers_thread and not is_ordinary and type(error).__module__ != "gevent.timeout"


def comes_from_outside(error: BaseException) -> bool:
    """Returns True if Ctrl-C, gevent or a signal handler has raised the error, so that the job is not to blame."""
    if isinstance(error, KeyboardInterrupt) or type(error).__name__ == "GreenletExit":
        return True
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    # Only a signal handler gets the frame that it has interrupted as an argument.
    for interrupted, frame in zip(frames, frames[1:]):
        for value in frame.f_locals.values():
            if value is interrupted or (type(value) is tuple and any(item is interrupted for item in value)):
                return True
    return "gevent" in sys.modules  # it runs signal handlers in its own greenlet, and passes their errors on


class Lease:
    __slots__ = ("job", "name", "renewed_at", "runner", "ends_at", "verdict", "is_interrupted")

    def __init__(self, job: Job, name: str, now: float) -> None:
        self.job, self.name, self.renewed_at = job, name, now
        self.runner: Task | None = None
        self.ends_at = math.inf  # when the supervisor interrupts the handler, or abandons it
        self.verdict: Result | None = None  # the result in that case; None: the job has timed out
        self.is_interrupted = False


class Worker:
    def __init__(
        self,
        brokers: Brokers,
        group: str,
        handler: Handler,
        concurrency: int,
        job_timeout: float | None,
        stop_timeout: float | None,
        name: str | None = None,
        **settings: object,
    ) -> None:
        if operator.index(concurrency) < 1:
            raise ValueError(f"concurrency is {concurrency}, but has to be at least 1")
        if job_timeout is not None:
            check_timeout(job_timeout, "job_timeout")
        if stop_timeout is not None and stop_timeout != 0:
            check_timeout(stop_timeout, "stop_timeout")
        self._runtime = runtime = brokers.runtime
        self._handler, self._concurrency = handler, concurrency
        self._job_s = math.inf if job_timeout is None else job_timeout
        self._stop_s = math.inf if stop_timeout is None else stop_timeout
        self._scope = Scope()  # is closed when the worker has ended
        is_hurried = self._stop_s < TAKE_WAIT_S
        self._taker = Taker(brokers, path_of(group), encode_form(**settings), name, is_hurried)
        self._settler = Settler(brokers, path_of(group), self._scope)
        self._runners = Crew(runtime, concurrency, lambda: self._guard(self._run_jobs))
        self._reporters = Crew(runtime, REPORTERS_MAX, lambda: self._guard(self._report_results))
        self._slot_freed, self._job_taken, self._changed = runtime.signal(), runtime.signal(), runtime.signal()

        self._filled_slots = self._abandoned = 0
        self._leases: dict[str, Lease] = {}  # the jobs without a result: waiting for a runner, or running
        self._waiting: deque[Lease] = deque()
        self._results: dict[Result, list[str]] = {}
        self._travelling: set[Result] = set()  # a further job with such a result waits, to share the next request
        self._lease_s: float | None = None  # the group's lease, once a job has run long enough to need it
        self._is_declared = False
        self._active_at = 0.0  # the stop, or the end of a handler after it
        self._limit_at = math.inf  # of the stop
        self.is_stopping = False
        self.error: BaseException | None = None  # run() raises it at the end
        self.judge_timeout: Callable[[Job, TimeoutError], Result] = lambda _, error: fail_with(error)

    # ---- the life of the worker ----

    async def run(self, on_end: Callable[["Worker"], None]) -> None:
        """Returns when the worker has drained. Raises what a broker's refusal or the program's exit has caused."""
        needs_caller = self._concurrency == 1 and self._job_s == self._stop_s == math.inf
        callers_thread = self._runtime.lend_thread() if needs_caller else None
        self._runners.size = int(callers_thread is not None)
        try:
            self._runtime.spawn(self._supervise(on_end))
            for task in self._take_jobs, self._keep_lease:
                self._runtime.spawn(self._guard(task))
            if callers_thread:
                with callers_thread as runner:
                    await self._run_jobs(runner)
            await self.wait_ended()
        except BaseException as error:
            if self._runtime.is_gone():
                raise
            if isinstance(error, asyncio.CancelledError) and not self._runtime.lend_thread():
                await self._stop_hard()
                raise
            await self._drain_after_exit(0 if callers_thread else None)
            if not isinstance(error, Interrupted):
                raise
        if self.error:
            raise self.error

    async def _stop_hard(self) -> None:
        """Cancels the handlers, and gives their jobs back. The last take ends in the background."""
        self.stop()
        self._limit_at = self._stop_s = math.inf
        for lease in self._leases.values():
            lease.verdict = GIVE_BACK
            if lease.runner and not lease.is_interrupted:
                lease.is_interrupted = lease.runner.cancel()
        try:
            while self._filled_slots and not self._scope.is_closed:
                await self._changed.wait()
        except asyncio.CancelledError:
            self.stop(0)

    async def _drain_after_exit(self, timeout_s: float | None) -> None:
        """Other threads cannot be interrupted, so their jobs may finish. A second Ctrl-C gives them back instead."""
        try:
            self.stop(timeout_s)
            await self.wait_ended()
        except BaseException:
            self.stop(0)
            await self.wait_ended()

    def announce_stop(self) -> None:
        """Is the part of stop() that a signal handler may call at any moment."""
        if not self.is_stopping:
            self._active_at, self.is_stopping = monotonic(), True
        for lease in list(self._leases.values()):
            lease.job.stopping = True

    def stop(self, timeout_s: float | None = None) -> None:
        self.announce_stop()
        while self._waiting:
            self._finish(self._waiting.popleft(), GIVE_BACK)
        limit_s = min(self._stop_s, math.inf if timeout_s is None else timeout_s)
        self._limit_at = ends_at = min(self._limit_at, monotonic() + limit_s)
        for lease in self._leases.values():
            if ends_at < lease.ends_at:
                lease.ends_at, lease.verdict = ends_at, GIVE_BACK
        if not self._taker.is_taking:
            self._taker.scope.close()
        for signal in self._slot_freed, self._runners.signal, self._changed:
            signal.notify()

    async def wait_ended(self) -> None:
        while not self._scope.is_closed:
            await self._changed.wait()

    async def _guard(self, task: Callable[[], Awaitable[None]]) -> None:
        """No task may end in silence. asyncio.run() cancels all tasks at its end, but the jobs still have to go back."""
        while not self._scope.is_closed:
            try:
                return await task()
            except asyncio.CancelledError:
                await self._runtime.pause()
            except Exception as error:
                if self._runtime.is_gone():
                    raise
                if not (isinstance(error, HearsayError) and error.code == "closed"):
                    self._fail(error)
                return

    def _fail(self, error: BaseException) -> None:
        self.error = self.error or error
        self.stop()

    async def _supervise(self, on_end: Callable[["Worker"], None]) -> None:
        await self._guard(self._enforce_limits)
        if self._filled_slots:
            log.warning("the worker stops before a broker has confirmed %d results", self._filled_slots)
        self._taker.scope.close()
        self._scope.close()
        on_end(self)
        for signal in self._reporters.signal, self._runners.signal, self._slot_freed, self._job_taken, self._changed:
            signal.notify()

    async def _enforce_limits(self) -> None:
        """Returns when the drain is over."""
        while True:
            now = monotonic()
            for lease in [lease for lease in self._leases.values() if lease.ends_at <= now]:
                self._interrupt(lease)
            # A job that begins during this wait ends after it, so runners need not wake the supervisor.
            wake_at = min([now + self._job_s, *(lease.ends_at for lease in self._leases.values())])
            if self.is_stopping and not self._leases:
                wake_at = self._active_at + STOP_S
                if self._filled_slots and self._limit_at < math.inf:
                    wake_at = max(wake_at, self._limit_at)  # the results may use the time that the program has allowed
                if now >= wake_at or not (self._filled_slots or self._taker.is_taking):
                    return
            await self._changed.wait(wake_at - now)

    def _interrupt(self, lease: Lease) -> None:
        job = lease.job
        if not lease.verdict:
            log.error("job %s has failed in attempt %d: it has exceeded job_timeout", job.id, job.attempt)
            error = TimeoutError(f"the job has run longer than its job_timeout of {self._job_s:g} s")
            lease.verdict = self.judge_timeout(job, error)
        job.lease_lost = True
        if not lease.is_interrupted and lease.runner and lease.runner.cancel():
            lease.is_interrupted, lease.ends_at = True, monotonic() + CLEANUP_S
            return
        self._finish(lease, lease.verdict)
        self._runners.size -= 1
        self._abandoned += 1
        if self._abandoned > self._concurrency + ABANDONED_MAX:
            advice = "Give the handler's own calls a timeout, and restart the worker"
            self._fail(HearsayError("stuck", f"{self._abandoned} handlers still run after job_timeout. {advice}"))

    # ---- the way of a job ----

    async def _take_jobs(self) -> None:
        taker, idle_at = self._taker, -math.inf  # when a take last came back empty
        if not self._is_declared:
            await taker.declare()
            self._is_declared = True
        while not self.is_stopping:
            if self._filled_slots >= self._concurrency:
                await self._slot_freed.wait()
                continue
            if taker.check_due_at <= idle_at:
                await taker.leave_unfit_broker()
                continue
            try:
                lines = await taker.take(self._concurrency - self._filled_slots, lambda: self.is_stopping)
            finally:
                if self.is_stopping and not self._runtime.is_gone():
                    self._changed.notify()
            now = monotonic()
            for line in lines:
                lease = Lease(Job.decode(line), f"{line['id']}:{line['lease_token']}", now)
                lease.job.attempt = line["attempt"]
                self._leases[lease.name] = lease
                self._waiting.append(lease)
                self._filled_slots += 1
            if self.is_stopping:
                return self.stop()
            if lines:
                self._runners.wake()
                self._job_taken.notify()
            else:
                idle_at = now

    async def _run_jobs(self, callers_thread: Task | None = None) -> None:
        runner, waiting = callers_thread or self._runtime.current_task(), self._waiting
        token = calling_worker.set(self)
        try:
            while not self.is_stopping:
                if not waiting:
                    await self._runners.rest()
                    continue
                if len(waiting) > 1:
                    self._runners.wake()
                lease, began_at = waiting.popleft(), monotonic()
                lease.runner, lease.ends_at = runner, began_at + self._job_s
                if not await self._run_job(lease, callers_thread is not None):
                    return
                if monotonic() - began_at > HOG_S:
                    await self._runtime.pause()
        finally:
            if callers_thread:
                calling_worker.reset(token)

    async def _run_job(self, lease: Lease, is_callers_thread: bool) -> bool:
        """Returns False if the runner has to end, because it is replaced."""
        result = DONE  # it may count even after the loss of the lease
        try:
            await self._runtime.isolate(self._handler, lease.job)
        except BaseException as error:
            if self._runtime.is_gone():
                raise
            result = await self._judge(lease, error, is_callers_thread)
        if lease.name not in self._leases:
            self._abandoned -= 1
            return False
        self._finish(lease, result)
        return True

    async def _judge(self, lease: Lease, error: BaseException, is_callers_thread: bool) -> Result:
        job = lease.job
        if isinstance(error, asyncio.CancelledError):
            with suppress(asyncio.CancelledError):  # if all tasks were cancelled, run() now cancels this one again
                await self._runtime.pause()
        if lease.is_interrupted or lease.name not in self._leases:
            job.lease_lost = True  # the handler may have left a thread behind
            return lease.verdict or GIVE_BACK
        result = judge_failure(error, self.is_stopping)
        if ends_program(error, is_callers_thread):
            if isinstance(error, SystemExit) and not self.is_stopping:
                log.warning("the worker stops, because job %s has raised %s", job.id, describe_with_type(error))
            self._fail(error)
            return GIVE_BACK if comes_from_outside(error) else result
        if not isinstance(error, RetryLater) and not (self.is_stopping and isinstance(error, asyncio.CancelledError)):
            report = partial(log.error, "job %s has failed in attempt %d", job.id, job.attempt, exc_info=error)
            await self._runtime.call(report)  # a handler for logs may be slow
        return result

    def _finish(self, lease: Lease, result: Result) -> None:
        del self._leases[lease.name]
        if names := self._results.get(result):
            names.append(lease.name)
        else:
            self._results[result] = [lease.name]
            if result not in self._travelling:
                self._reporters.wake()
        if self.is_stopping:
            if lease.runner:
                self._active_at = monotonic()
            self._changed.notify()

    async def _report_results(self) -> None:
        while not self._scope.is_closed:
            due = [result for result in self._results if result not in self._travelling]
            if len(due) > 1:
                self._reporters.wake()
            await (self._report(due[0]) if due else self._reporters.rest())

    async def _report(self, result: Result) -> None:
        names = self._results.pop(result)
        if len(names) > IDS_MAX:
            names, self._results[result] = names[:IDS_MAX], names[IDS_MAX:]
        undecided, began_at, is_first_attempt = set(names), monotonic(), True

        def on_answers(answers: dict[str, str | None]) -> None:
            nonlocal is_first_attempt
            undecided.difference_update(answers)
            if is_first_attempt:  # later results need not wait for the repetitions
                is_first_attempt = False
                self._travelling.discard(result)
                if undecided and result in self._results:
                    self._reporters.wake()
            self._free_slots(answers, is_slow=monotonic() - began_at >= SLOW_S)

        self._travelling.add(result)
        try:
            await self._settler.settle(result, names, on_answers)
        except asyncio.CancelledError:
            self._travelling.discard(result)
            self._results.setdefault(result, []).extend(undecided)
            raise

    def _free_slots(self, answers: dict[str, str | None], is_slow: bool) -> None:
        self._filled_slots -= len(answers)
        if is_slow:
            self._taker.check_due_at = -math.inf
        (self._changed if self.is_stopping else self._slot_freed).notify()
        for name, refusal in answers.items():
            if refusal:
                self._forget_lease_time()
                log.warning("job %s may run again: %s", name.partition(":")[0], refusal)

    async def _keep_lease(self) -> None:
        """Extends a lease after a third of its time, together with all others that have used half as much."""
        while not self._scope.is_closed:
            now, third_s = monotonic(), (self._lease_s or LEASE_S_MIN) / 3
            held = [lease for lease in self._leases.values() if lease.renewed_at < math.inf]
            if not held:
                await self._job_taken.wait()
            elif (wait_s := min(lease.renewed_at for lease in held) + third_s - now) > 0:
                known_s = self._lease_s
                await self._scope.wait_until(self._changed, lambda: self._lease_s != known_s, wait_s)
            else:
                due = [lease for lease in held if now - lease.renewed_at > third_s / 2][:IDS_MAX]
                for lease in due:
                    lease.renewed_at = now
                await self._settler.settle(EXTEND, [lease.name for lease in due], self._on_extended)
                if not self._lease_s:
                    with suppress(HearsayError):
                        self._lease_s = await self._settler.read_lease_s()

    def _on_extended(self, answers: dict[str, str | None]) -> None:
        for name, refusal in answers.items():
            if refusal and (lease := self._leases.get(name)):
                lease.job.lease_lost, lease.renewed_at = True, math.inf
                self._forget_lease_time()

    def _forget_lease_time(self) -> None:
        """Somebody may have shortened the group's lease."""
        self._lease_s = None
        self._changed.notify()
