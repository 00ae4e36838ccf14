"""An installation with logins and running workers moves between the engines, as docs/operation/ENGINES.md says."""

import collections
import itertools
import os
import shlex
import signal
from pathlib import Path

import pytest

from support import users
from support.client import Client
from support.cluster import ROOT, Broker, Cluster, cluster_key, free_ports, hearsay, pause, wait_for
from support.exports import apart
from support.jetstream import Worker, broker_of, needs_nats, publish_lines, serve

pytestmark = [pytest.mark.long, pytest.mark.loopback_only, needs_nats]
ADMIN, APP = users.basic("admin"), users.basic("all")
ADMIN_HASH = users.digest(users.SECRET["admin"])


class Publisher(Worker):
    """Publishes jobs at the first of its brokers, and remembers the acknowledged ones."""

    def __init__(self, brokers: list[Broker]) -> None:
        super().__init__("publisher", brokers)
        self.numbers, self.acknowledged = itertools.count(), []

    def work(self, broker: Broker) -> None:
        number = next(self.numbers)
        headers = {**APP, "Hearsay-Delay": "4s"} if number % 10 == 0 else {**APP, "Idempotency-Key": f"job-{number}"}
        answer = broker.http("POST", f"/topics/jobs/{number % 13}", str(number), headers)
        if answer.status == 201:
            self.acknowledged.append(number)
        pause(0.01)


class JobWorker(Worker):
    """Is slower than the publisher while `is_slow` is set, so that a move meets waiting and running jobs."""

    def __init__(self, brokers: list[Broker], is_slow: bool) -> None:
        super().__init__("worker", brokers)
        self.is_slow, self.ran = is_slow, []

    def work(self, broker: Broker) -> None:
        answer = broker.http("POST", "/groups/mail/take", "limit=5&wait=1", APP)
        if answer.status != 200:
            pause(0.1)
            return
        jobs = answer.json()["messages"]
        self.ran += [int(job["body"]) for job in jobs]
        pause(0.4 if self.is_slow else 0)
        ids = "id=" + ",".join(job["id"] for job in jobs)
        wait_for(lambda: broker.http("POST", "/groups/mail/done", ids, APP).status == 200, 20, "the result")


def start_pair(cluster: Cluster, engine: str, name: str) -> list[Broker]:
    ports, options = free_ports(2), ["--cluster", name, "--require-login", "yes"]
    if engine == "jetstream":
        Path(cluster.folder, "admin.conf").write_text(f'[user "admin"]\nrole = admin\nhash = {ADMIN_HASH}\n')
        options += ["--config", "admin.conf", *serve(cluster, 3).options(streams=4)]
    else:
        cluster.write_peers(ports)
        options += cluster_key(cluster)
    brokers = [cluster.add(port, args=options).start(ready=False) for port in ports]
    for broker in brokers:
        broker.wait_ready(60)
    if engine == "embedded":
        users.add(brokers[0], "admin", role="admin", hash=ADMIN_HASH)
    return brokers


def read_command(folder: str, old: Broker, new: Broker) -> list[str]:
    """Returns the arguments of the manual's command, for these brokers."""
    page = Path(ROOT, "docs/operation/ENGINES.md").read_text().replace("\\\n", "")
    [line] = [line for line in page.splitlines() if line.startswith("    hearsay copy")]
    login = Path(folder, "admin.txt")
    login.write_text("admin:" + users.SECRET["admin"])
    os.chmod(login, 0o600)
    actual = {"http://old:3000": old.url(), "http://new:3000": new.url(), "old.txt": str(login), "new.txt": str(login)}
    return [actual.get(word, word) for word in shlex.split(line)[1:]]


@pytest.mark.parametrize(("source", "destination"), [("embedded", "jetstream"), ("jetstream", "embedded")])
def test_every_acknowledged_job_runs_once(cluster: Cluster, source: str, destination: str) -> None:
    # Broken if a waiting, running or delayed job is lost or runs in both clusters, or if a login or a key is lost.
    old, new = start_pair(cluster, source, "old"), start_pair(cluster, destination, "new")
    app = f'{{"add":true,"hash":"{users.digest(users.SECRET["all"])}","publish":["jobs/#"],"subscribe":["jobs/#"]}}'
    assert old[0].http("POST", "/users/all", app, ADMIN).status == 200
    wait_for(lambda: old[1].http("GET", "/rights", headers=APP).status == 200, 20, "the user at the other broker")
    assert old[0].http("POST", "/groups/mail?topic=jobs/%23&lease=60s", "", APP).status == 200
    publisher, old_workers = Publisher(old), [JobWorker([broker], is_slow=True) for broker in old]
    new_workers = [JobWorker([broker], is_slow=False) for broker in new]
    running: list[Worker] = [publisher, *old_workers]
    for thread in running:
        thread.start()
    wait_for(lambda: len(publisher.acknowledged) > 150 and all(w.ran for w in old_workers), 60, "a backlog")

    copier = Client(*read_command(cluster.folder, old[0], new[0]))
    try:
        copier.wait_err("copying new messages", 90)
        for worker in new_workers:
            worker.start()
            running.append(worker)
        count = len(publisher.acknowledged)
        wait_for(lambda: len(publisher.acknowledged) > count + 50, 60, "jobs that arrive after the handover")
        publisher.brokers = collections.deque(new)
        wait_for(lambda: len(publisher.acknowledged) > count + 100, 60, "jobs at the new cluster")
        publisher.end()
        assert copier.kill(signal.SIGINT) == 0, copier.err

        def list_runs() -> list[int]:
            return sorted(number for worker in old_workers + new_workers for number in worker.ran)

        wait_for(lambda: set(list_runs()) >= set(publisher.acknowledged), 60, f"all jobs; the copy said {copier.err}")
        wait_for(lambda: new[0].http("GET", "/groups/mail", headers=APP).json()["backlog"] == 0, 30, "no backlog")
    finally:
        copier.process.kill()
        for thread in running:
            thread.end()
    assert [number for number, runs in collections.Counter(list_runs()).items() if runs > 1] == []
    assert all(worker.ran for worker in new_workers)

    if source == "jetstream":  # which has no secret for key_hash to hand over
        assert "readers may not recognise the repeat" in copier.err
        return
    assert "warning" not in copier.err
    new[1].publish("jobs/1", "1", headers={**APP, "Idempotency-Key": "job-1"})

    def list_hashes() -> list[str]:
        page = new[1].http("GET", "/topics/jobs/1?cursor=earliest&limit=1000", headers=APP).json()
        return [m["key_hash"] for m in page["messages"] if m["body"] == "1"]

    wait_for(lambda: len(list_hashes()) == 2, 20, "the copy and the repeat")
    assert len(set(list_hashes())) == 1


def test_repeated_moves_publish_each_delayed_message_once(cluster: Cluster) -> None:
    # Broken if a run overlooks the messages that become due at the new cluster while it reads that cluster.
    old, new = apart(cluster), broker_of(cluster, *serve(cluster).options(streams=4))
    count = 3000
    publish_lines(old, [{"topic": f"t/{i % 8}", "body": str(i), "delay": f"{3000 + 3 * i}ms"} for i in range(count)])
    while old.http("GET", "/delayed/%23").json()["delayed"]:
        done = hearsay("copy", "--from", old.url(), "--to", new.url(), "--move", timeout=60)
        assert done.returncode == 0, done.stderr
    wait_for(lambda: not new.http("GET", "/delayed/%23").json()["delayed"], 30, "the last delayed message")
    assert sorted(int(m["body"]) for m in new.read_all()) == list(range(count))
