"""`hearsay work` beside a broker that answers, but is unfit for jobs."""

import pytest

from support.client import Client, broker_list
from support.cluster import wait_for
from support.disk import Shim
from support.groups import make


@pytest.mark.long
def test_the_command_leaves_a_slow_disk(cluster):
    # Broken if a worker that keeps getting jobs stays at a broker where each result takes seconds.
    shim = Shim(cluster.folder)
    _, _, slow, fast = cluster.pair_on(shim)
    make(fast)
    worker = Client("work", "--broker", broker_list(slow, fast), "--group", "g", "--", "echo")
    try:
        fast.publish("t/a", "first")
        worker.wait_lines(1)
        shim.fail("fsync-crawls")
        fast.http("POST", "/topics/t/a", "job\n" * 100, {"Content-Type": "application/x-ndjson"})
        wait_for(lambda: len(worker.out) > 100, 120, "jobs that would take 500 s at the slow broker")
    finally:
        worker.signal(15)
        worker.end()
