"""The clients list and change single jobs, read a message by its id, and name their workers."""

import json
import re
import socket
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from support import groups
from support.cluster import Broker, Cluster, wait_for
from support.mixed_cluster import RELEASE_0_5
from support.releases import build
from support.remote_clients import RemoteClient, assert_refused, finish

Connect = Callable[..., list[RemoteClient]]
UNKNOWN_ID = "0123456789abcdef-1"


def add_dead_job(broker: Broker, group: str) -> str:
    broker.publish(group, "dead")
    [job] = groups.take(broker, group)
    assert groups.call(broker, f"{group}/fail", id=job["id"], final=1, reason="full").status == 200
    return str(job["id"])


def list_ids(client: RemoteClient, **options: str) -> list[str]:
    return [job["id"] for job in client.jobs(client.form, **options).value()]


def outcomes(call: Any) -> list[tuple[str, bool]]:
    return [(change["was"], change["changed"]) for change in call.value()]


@pytest.mark.ci
def test_single_jobs(cluster: Cluster, connect: Connect) -> None:
    # Broken if a list ends with its first page, or a call changes other jobs than it names.
    [broker] = cluster.make(1)
    for c in connect(broker):
        groups.make(broker, c.form, topic=c.form)
        dead = [add_dead_job(broker, c.form) for _ in range(4)]
        drafts = [{"topic": c.form, "body": f"job {i}."} for i in range(1100)]
        waiting = [receipt["id"] for receipt in c.publish_batch(drafts).value()]
        assert list_ids(c) == waiting and list_ids(c, contains="job 1099.") == waiting[-1:]
        wait_for(lambda: list_ids(c, state="dead") == dead, what="the dead letters")
        job = c.job(c.form, dead[0]).value()
        assert (job["state"], job["attempt"], job["reason"], job["body"]) == ("dead", 1, "full", b"dead")
        assert c.message(waiting[7]).value()["body"] == b"job 7."
        assert_refused([c.message(UNKNOWN_ID)], "no_message")
        assert_refused([c.job(c.form, UNKNOWN_ID), c.cancel_jobs(c.form, [UNKNOWN_ID])], "no_job")
        assert_refused([c.jobs("none")], "no_group")

        assert c.retry_jobs(c.form, []).value() == []
        assert c.retry_jobs(c.form, "").error().name in ("ValueError", "TypeError")
        assert outcomes(c.cancel_jobs(c.form, [*waiting, dead[0]])) == [("waiting", True)] * 1100 + [("dead", False)]
        assert (
            outcomes(c.retry_jobs(c.form, dead[0])) == outcomes(c.discard_jobs(c.form, dead[1:2])) == [("dead", True)]
        )
        if c.form in ("node", "chromium"):
            assert "discardJobs" in str(c.discard_dead(c.form, dead[2:3]).error())
            assert "retryJobs" in str(c.retry_dead(c.form, dead[2]).error())
        assert c.discard_dead(c.form).value() == 2 and c.retry_dead(c.form).value() == 0


@pytest.mark.long
def test_the_limit_of_cancellations_is_final(cluster: Cluster, connect: Connect) -> None:
    # Broken if the client repeats the call until its timeout, and then blames the connection.
    [broker] = cluster.make(1)
    groups.make(broker)
    lines = '{"body":"x"}\n' * 15_002
    receipts = broker.http("POST", "/topics/t/a", lines, {"Content-Type": "application/x-ndjson"}).body.splitlines()
    ids = [json.loads(receipt)["id"] for receipt in receipts]
    clients = connect(broker)
    clients[0].cancel_jobs("g", ids[1:-1]).value()
    assert_refused([c.cancel_jobs("g", ids[-1]) for c in clients], "too_many")


@pytest.mark.ci
def test_listed_jobs_are_partial_while_a_member_is_missing(cluster: Cluster, connect: Connect) -> None:
    # Broken if the client drops the mark, which is on the page and not on its jobs.
    broker, other = cluster.make(2)
    groups.make(broker)
    broker.publish("t/a", "job")
    other.stop()
    for c in connect(broker):
        assert [job["partial"] for job in c.jobs("g").value()] == [True], c.form


@pytest.mark.ci
def test_a_body_that_was_cut_is_not_parsed(broker: Broker) -> None:
    # Broken if json() reports a syntax error in a valid body, or returns the first digits of a number.
    groups.make(broker)
    broker.publish("t/a", json.dumps("x" * 5000))
    url, clients = f"http://127.0.0.1:{broker.port}", Path(__file__).parents[3] / "clients"
    python = f"import hearsay; next(iter(hearsay.Client('{url}').jobs('g'))).json()"
    node = f"import {{Client}} from './src/index.js'; for await (const job of new Client('{url}').jobs('g')) job.json()"
    for folder, command in {
        "python": [sys.executable, "-Bc", python],
        "javascript": ["node", "--input-type=module", "-e", node],
    }.items():
        done = subprocess.run(command, cwd=clients / folder, capture_output=True, text=True, timeout=60)
        assert "only the start of its 5002 bytes" in done.stderr, done.stderr


@pytest.mark.ci
def test_workers_name_themselves(cluster: Cluster, connect: Connect) -> None:
    # Broken if an operator cannot tell which process has failed a job, or a browser invents a name.
    [broker] = cluster.make(1)

    def fail(_: object) -> None:
        raise RuntimeError("no server")

    default = rf"{re.escape(socket.gethostname())}:\d+ \("
    workers = [(c, "127" if c.form == "chromium" else default) for c in connect(broker)]
    workers += [(c, r"a b&c \(") for c in connect(broker, worker_name="a b&c")]
    for index, (c, pattern) in enumerate(workers):
        groups.make(broker, f"g{index}", topic=f"t{index}", retry="10m")
        path = f"/groups/g{index}/jobs/{broker.publish(f't{index}', 'job')['id']}"
        c.work(f"g{index}", fail)
        wait_for(lambda: broker.http("GET", path).json()["state"] == "retrying", what="the failure")
        assert re.match(pattern, broker.http("GET", path).json()["worker"]), c.form


@pytest.mark.ci
def test_an_older_broker_has_to_be_upgraded(cluster: Cluster, connect: Connect) -> None:
    # Broken if 0.5.0's answer "no such group" is passed on, or a retry of one job falls back to all dead letters.
    [broker] = cluster.make(1, program=build(RELEASE_0_5))
    clients = connect(broker)
    groups.make(broker, topic="g")
    job_id = add_dead_job(broker, "g")
    for c in clients:
        with_id = [call("g", job_id) for call in (c.job, c.cancel_jobs, c.retry_jobs, c.discard_jobs)]
        assert_refused([*with_id, c.jobs("g"), c.discard_dead("g"), c.message(job_id)], "older_broker")
    wait_for(lambda: groups.show(broker).get("dead") == 1, what="the dead letter")
    assert [finish([c.retry_dead("g")]) for c in clients] == [[1], [0], [0], [0]]
