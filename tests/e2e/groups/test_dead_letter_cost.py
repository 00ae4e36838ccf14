"""Jobs that die in bulk."""

import random

import pytest

from support.cluster import pause, wait_for
from support.groups import call, make, show, take
from support.messages import publish_lines

pytestmark = [pytest.mark.both_engines, pytest.mark.long]


def publish_jobs(broker, count):
    for first in range(0, count, 5000):
        publish_lines(broker, [{"topic": f"t/{i}", "body": "x" * 50} for i in range(first, first + 5000)])


def test_a_dead_letter_costs_about_as_much_as_a_publish_and_a_finished_job(broker):
    """Broken if each job that dies reads a page of the log by itself."""
    count = 20_000

    def settle_all(name, verb, **how):
        left = count
        while left > 0:
            ids = [job["id"] for job in take(broker, name, limit=1000)]
            assert ids
            random.Random(left).shuffle(ids)
            assert call(broker, f"{name}/{verb}", id=",".join(ids), **how).status == 200
            left -= len(ids)

    make(broker, "good")
    make(broker, "bad")
    began = broker.cpu_seconds()
    publish_jobs(broker, count)
    settle_all("good", "done")
    ordinary = broker.cpu_seconds() - began
    broker.restart()  # the jobs are now only on disk
    began = broker.cpu_seconds()
    settle_all("bad", "fail", final=1)
    wait_for(lambda: show(broker, "bad").get("dead") == count, timeout=120, what="all dead letters")
    assert broker.cpu_seconds() - began < 6 * ordinary


def test_leases_that_expire_together_die_at_their_last_attempt(broker):
    """Broken if the broker runs out of readers for dead letters, and hands the other jobs out again."""
    make(broker, attempts=1, in_flight=5000, lease="1h")
    publish_jobs(broker, 5000)
    ids = []
    while len(ids) < 5000:
        ids += [job["id"] for job in take(broker, limit=1000)]
    for first in range(0, 5000, 1000):
        assert call(broker, "g/extend", id=",".join(ids[first : first + 1000]), lease="2s").status == 200
    broker.pause()
    pause(2)
    broker.resume()
    wait_for(lambda: show(broker).get("dead") == 5000, timeout=60, what="all dead letters")


def test_a_job_that_dies_alone_costs_about_as_much_as_one_that_is_finished(broker):
    """Broken if a dead letter reads its neighbours from disk too, or looks up all their topics."""

    def measure(verb, **how):
        jobs = []
        while len(jobs) < 1000:
            jobs += take(broker, limit=1000 - len(jobs))
        began = broker.cpu_seconds()
        for job in jobs:
            assert call(broker, f"g/{verb}", id=job["id"], **how).status == 200
        wait_for(lambda: show(broker).get("dead") == 1000, timeout=60, what="the dead letters")
        return (broker.cpu_seconds() - began) / len(jobs)

    make(broker, lease="1h")
    publish_jobs(broker, 20_000)
    broker.restart()  # the jobs are now only on disk
    assert measure("fail", final=1) < 3 * measure("done")
