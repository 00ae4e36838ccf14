"""Workers in processes of their own, which are stopped with SIGTERM. The three forms go through a test together."""

import json
import shutil
import time
from pathlib import Path

import pytest

from support import groups
from support.client_packages import PYTHON, link_modules
from support.cluster import wait_for

FORMS = ["blocking", "asyncio", "node"]


class Worker:
    """A process of deployed.py or deployed.mjs."""

    def __init__(self, launch, folder, form, *arguments):
        self.form, self.output = form, folder / f"{form}.out"
        program = ["node", "deployed.mjs"] if form == "node" else [PYTHON, "deployed.py"]
        with self.output.open("a") as output:
            self.process = launch(*program, form, *arguments, stdout=output)

    def lines(self):
        return self.output.read_text().splitlines()

    def wait_line(self, line):
        wait_for(lambda: line in self.lines(), 60, f'"{line}" from {self.form}')

    def wait_ended(self):
        assert self.process.wait(60) == 0, self.form


@pytest.fixture
def deploy(broker, packages, launch, tmp_path):
    """Returns a function that gives each form a group with these jobs and one attempt, and starts its worker."""
    link_modules(tmp_path, packages)
    for program in Path(__file__).parent.glob("deployed.*"):
        shutil.copy(program, tmp_path)

    def start(jobs, lease="1h", stops=0, **options):
        for form in FORMS:
            groups.make(broker, form, "jobs", attempts=1, lease=lease)
        broker.http("POST", "/topics/jobs", "\n".join(jobs), {"Content-Type": "application/x-ndjson"})
        return [Worker(launch, tmp_path, form, broker.url(), json.dumps(options), str(stops)) for form in FORMS]

    return start


def terminate(workers):
    for worker in workers:
        worker.process.terminate()


def wait_backlogs_empty(broker):
    """The figures lag, so they only mean something after the workers have begun."""
    wait_for(lambda: all(groups.show(broker, form).get("backlog") == 0 for form in FORMS), 60, "empty backlogs")


@pytest.mark.long
def test_100_orderly_stops_run_each_of_10000_jobs_once(broker, deploy):
    # Broken if a stop repeats a job, keeps the lease of one, or turns one into a dead letter.
    jobs = [str(number) for number in range(10_000)]
    workers = deploy(jobs, stops=100, concurrency=10)
    for worker in workers:
        worker.wait_line(jobs[-1])
    wait_backlogs_empty(broker)
    terminate(workers)
    for worker in workers:
        worker.wait_ended()
        assert sorted(worker.lines()) == sorted(jobs + ["stopped"] * 101), worker.form
    assert not broker.read_all("$dead/%23")


@pytest.mark.long
@pytest.mark.parametrize("concurrency", [1, 4])
def test_a_stop_lets_the_running_job_finish(concurrency, broker, deploy, speed_goal):
    # Broken if a handler cannot see the stop, its lease runs out during the drain, or the worker lingers afterwards.
    workers = deploy(["outlasts the stop"], lease="1s", concurrency=concurrency)
    for worker in workers:
        worker.wait_line("outlasts the stop")
    terminate(workers)
    wait_for(lambda: any("finished" in worker.lines() for worker in workers), 60, "the end of a handler")
    finished = time.monotonic()
    for worker in workers:
        worker.wait_ended()
        assert worker.lines() == ["outlasts the stop", "finished", "stopped"]
    speed_goal("a worker ends after its last handler", time.monotonic() - finished, 3)
    wait_backlogs_empty(broker)
    assert not broker.read_all("$dead/%23")


@pytest.mark.long
def test_a_worker_ends_although_its_broker_hangs(broker, deploy, speed_goal):
    # Broken if a stopped worker keeps waiting for the answer to its last take or result.
    workers = deploy(["outlasts the stop"], concurrency=2)
    for worker in workers:
        worker.wait_line("outlasts the stop")
    broker.pause()
    terminate(workers)
    for worker in workers:
        worker.wait_line("finished")
    finished = time.monotonic()
    for worker in workers:
        worker.wait_ended()
    speed_goal("a worker ends after its last handler, while its broker hangs", time.monotonic() - finished, 3)


@pytest.mark.long
def test_a_stop_ends_at_its_limit(broker, deploy):
    # Broken if a handler that hangs keeps the process alive, or its job stays leased or loses its only attempt.
    workers = deploy(["hangs", "has not begun"], stop_timeout=0.3)
    for worker in workers:
        worker.wait_line("hangs")
    terminate(workers)
    for worker in workers:
        worker.wait_ended()
        assert worker.lines() == ["hangs", "stopped"]
        jobs = groups.take(broker, worker.form) + groups.take(broker, worker.form)
        assert sorted((job["body"], job["attempt"]) for job in jobs) == [("hangs", 1), ("has not begun", 1)]


@pytest.mark.long
def test_a_worker_outlives_jobs_that_hang_or_fail(broker, deploy):
    # Broken if a job that hangs takes the worker's only slot for ever, or a dead letter does not say what happened.
    workers = deploy(["hangs", "has a bug", "is fine"], job_timeout=1)
    for worker in workers:
        worker.wait_line("is fine")
    wait_for(lambda: len(broker.read_all("$dead/%23")) >= 2 * len(FORMS), 60, "the dead letters")
    wait_backlogs_empty(broker)
    for worker in workers:
        assert worker.lines() == ["hangs", "has a bug", "is fine"] and worker.process.poll() is None
        letters = broker.read_all(f"$dead/{worker.form}/%23")
        reasons = {letter["body"]: letter["meta"]["dead-reason"] for letter in letters}
        assert reasons.keys() == {"hangs", "has a bug"}
        assert "timeout" in reasons["hangs"].lower() and reasons["has a bug"].startswith("TypeError: ")
