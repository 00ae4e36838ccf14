"""A job queue behind one address: each request of a worker may reach another broker."""

import collections
import http.client
import os
import subprocess
import threading

import pytest

from support.client import Client, build_probe
from support.cluster import Http, JsonSocket, free_ports, pause, wait_for
from support.groups import call, make, show, take
from support.proxies import Proxy, program

pytestmark = pytest.mark.both_engines

HAPROXY = """
defaults
    mode http
    timeout connect 5s
    timeout client 75s
    timeout server 75s
listen hearsay
    bind 127.0.0.1:{port}
    balance roundrobin
    option redispatch 1
    option httpchk GET /readyz
    {option}
"""


@pytest.fixture
def haproxy(request, three, tmp_path):
    [port] = free_ports(1)
    servers = "".join(f"    server b{b.port} 127.0.0.1:{b.port} check inter 500ms rise 1\n" for b in three.brokers)
    (tmp_path / "haproxy.cfg").write_text(HAPROXY.format(port=port, option=getattr(request, "param", "")) + servers)
    proxy = Proxy([program("haproxy"), "-db", "-f", "haproxy.cfg"], tmp_path, port, None)
    try:
        wait_for(lambda: proxy.says("/readyz") == 200, what="HAProxy")
        yield proxy
    finally:
        proxy.stop()


class Crew:
    """Workers that repeat a call after a 5xx or a lost connection, as the manual says."""

    def __init__(self, port):
        self.port, self.is_stopping = port, False
        self.runs, self.confirmed, self.refusals = [], [], []
        self.threads = [threading.Thread(target=self.work, daemon=True) for _ in range(4)]
        for thread in self.threads:
            thread.start()

    def post(self, client, verb, form):
        while not self.is_stopping:
            try:
                answer = client("POST", f"/groups/g/{verb}", form)
                if answer.status < 500:
                    return answer
            except (OSError, http.client.HTTPException):
                client.close()
            pause(0.05)
        return None

    def work(self):
        with Http(self.port, timeout=70) as client:
            while taken := self.post(client, "take", "limit=20&wait=1"):
                by_token = collections.defaultdict(list)
                for job in taken.json()["messages"] if taken.status == 200 else []:
                    by_token[job["lease_token"]].append(job["id"])
                    self.runs.append(job["id"])
                pause(0.03)
                for token, ids in by_token.items():
                    answer = self.post(client, "done", f"lease_token={token}&id={','.join(ids)}")
                    (self.confirmed if answer and answer.status == 200 else self.refusals).extend(ids)

    def wait_for_jobs(self, count):
        wait_for(lambda: len(set(self.confirmed)) >= count, 120, f"{count} finished jobs")

    def stop(self):
        self.is_stopping = True
        for thread in self.threads:
            thread.join()


@pytest.fixture
def crew(three, haproxy):
    make(three.brokers[0])
    workers = Crew(haproxy.port)
    yield workers
    workers.stop()


def add_jobs(broker, count):
    answer = broker.http("POST", "/topics/t/a", "x\n" * count, {"Content-Type": "application/x-ndjson"})
    assert answer.body.count(b'"id"') == count


@pytest.mark.long
def test_each_job_runs_once_during_a_rolling_restart(three, crew):
    # Broken if a result were refused or lost at a broker that does not hold the lease, or while a broker stops.
    add_jobs(three.brokers[0], 2500)
    for index, broker in enumerate(three.brokers, 1):
        crew.wait_for_jobs(2500 * index - 500)
        add_jobs(broker, 2500)
        broker.restart()
    crew.wait_for_jobs(10000)
    wait_for(lambda: show(three.brokers[0]).get("backlog") == 0, 30, "an empty group")
    assert (len(crew.runs), len(set(crew.runs)), crew.refusals) == (10000, 10000, [])
    assert three.brokers[0].poll("$dead/g/#")[0] == []


@pytest.mark.long
def test_only_jobs_in_progress_repeat_after_a_crash(three, crew):
    # Broken if kill -9 lost a job, or brought back one whose result had been confirmed.
    survivor, _, victim = three.brokers
    add_jobs(survivor, 3000)
    crew.wait_for_jobs(1000)
    confirmed = set(crew.confirmed)
    victim.kill()
    crew.wait_for_jobs(3000)
    wait_for(lambda: show(survivor).get("backlog") == 0, 30, "an empty group")
    repeated = {job for job, runs in collections.Counter(crew.runs).items() if runs > 1}
    assert not repeated & confirmed and len(repeated) <= 4 * 20


@pytest.mark.long
@pytest.mark.parametrize("haproxy", ["option http-server-close"], indirect=True)
def test_the_command_works_behind_a_proxy_that_closes_its_connections(three, haproxy, tmp_path):
    # Broken if the lease of a running command ended with the proxy's connection to the broker.
    broker, out = three.brokers[0], tmp_path / "out"
    make(broker, attempts=1)
    broker.publish("t/a", "x")
    worker = Client("work", "--port", str(haproxy.port), "--group", "g", "--", "sh", "-c", f"sleep 5; cat >> {out}")
    wait_for(lambda: out.exists() and show(broker).get("backlog") == 0, 40, "the job")
    assert out.read_text() == "x" and broker.poll("$dead/g/#")[0] == []
    worker.signal(15)
    assert worker.end() == 0


@pytest.mark.long
@pytest.mark.parametrize("haproxy", ["option http-server-close"], indirect=True)
def test_the_library_works_behind_a_proxy_that_closes_its_connections(three, haproxy, tmp_path):
    # Broken if a lease ended with the proxy's connection to the broker despite hearsay_set_hold(h, 0).
    broker = three.brokers[0]
    make(broker, attempts=1)
    add_jobs(broker, 5)
    probe = build_probe("groups/worker_probe", tmp_path)
    for _ in range(5):
        subprocess.run([probe, f"127.0.0.1:{haproxy.port}", "g"], check=True, timeout=60)
    wait_for(lambda: show(broker).get("backlog") == 0, 30, "an empty group")
    assert broker.poll("$dead/g/#")[0] == []


@pytest.mark.long
def test_json_sockets_control_and_settle_at_another_broker(cluster):
    # Broken if a JSON socket lacked one of the calls, or mixed up the answers to requests that it got at once.
    holder, other = cluster.make(2)
    cluster.wait_linked()
    client = JsonSocket(other.port)

    def ask(*requests):
        client.send(*({"group": "g", "ref": ref, **request} for ref, request in enumerate(requests)))
        answers = [client.read(30) for _ in requests]
        assert [answer.pop("ref") for answer in answers] == list(range(len(requests)))
        return answers

    made, paused = ask({"type": "group", "topics": ["u", "t/#"]}, {"type": "pause"})
    assert made["new"] and paused == {"type": "group", "group": "g", "paused": True}
    assert {"paused": True, "topics": ["t/#", "u"]}.items() <= show(holder).items()
    holder.publish("t/a", "one")
    holder.publish("u", "two")
    assert take(holder, wait=1) == []
    ask({"type": "resume"})
    one, two = ({key: job[key] for key in ("id", "lease_token")} for job in take(holder, wait=30) + take(holder))
    answers = ask(
        {"type": "extend", **one},
        {"type": "done", **one, "lease_token": two["lease_token"]},
        {"type": "done", **one},
        {"type": "fail", **two, "final": True, "reason": "é" * 5000},
    )
    assert [answer.get("settled") or answer["code"] for answer in answers] == [1, "not_leased", 1, 1]
    [letter] = holder.poll("$dead/g/#", wait=10)[0]
    assert letter["meta"]["dead-reason"] == "é" * 248 + "..."
    assert ask({"type": "rewind", "start": "1h"})[0]["rewound"]
    assert sorted(job["body"] for job in take(holder) + take(other)) == ["one", "two"]
    assert call(other, "g/fail", id=two["id"], final=1, reason="100% full").status == 200
    wait_for(lambda: len(holder.poll("$dead/g/#")[0]) == 2, what="a second dead letter of the same job")
    assert holder.poll("$dead/g/#")[0][1]["meta"]["dead-reason"] == "100% full"
    client.close()


def test_the_command_reports_why_a_job_failed(broker):
    # Broken if a dead letter lacked the end of the standard error, or the operator no longer saw that output.
    make(broker, retry="1h")
    script = r"seq -f %0300g 300 >&2; printf 'no such file\n\377 & 100%%\n' >&2; exit $(cat)"
    worker = Client("work", "--port", str(broker.port), "--group", "g", "--final-exit", "65", "--", "sh", "-c", script)
    broker.publish("t/a", "1")
    broker.publish("t/a", "65")
    [letter] = broker.poll("$dead/g/#", wait=30)[0]
    assert letter["meta"]["dead-reason"] == rf"exit code 65: {300:0300} no such file \xff & 100%"
    worker.wait_err("no such file")
    worker.signal(15)
    assert worker.end() == 0
    assert call(broker, "g/take", grace="soon").status == 400
    for address in "x", "127.0.0.1:99999", "example.org:1", ":1":
        assert call(broker, "g/take", wait=0, own_address=address).status == 400
    assert call(broker, "g/take", wait=0, own_address="[::1]:1").status == 204
    assert broker.cli("work", "--group", "g", "--final-exit", "0", "--", "true").returncode == 2


@pytest.mark.ci
def test_the_command_creates_a_group_with_several_filters(broker):
    # Broken if only the last --topic counted, so that the jobs of the others never ran.
    topics = [letter * 200 + "/+" for letter in "abcdefgh"]
    options = [word for topic in topics for word in ("--topic", topic)]
    worker = Client("work", "--port", str(broker.port), "--group", "g", *options, "--", "true")
    try:
        wait_for(lambda: call(broker, "g").status == 200, what="the group")
        assert show(broker)["topics"] == topics
    finally:
        worker.signal(15)
        worker.end()


@pytest.mark.ci
def test_the_command_serves_a_group_that_has_only_its_last_filter(broker):
    # Broken if a worker no longer started with the group that 0.4.0 had made from the same options.
    make(broker, topic="t/b")
    broker.publish("t/b", "job\n")
    assert broker.cli("work", "--group", "g", "--topic", "t/b", "--topic", "t/a", "--", "cat").returncode == 5
    worker = Client("work", "--port", str(broker.port), "--group", "g", "--topic", "t/a", "--topic", "t/b", "--", "cat")
    try:
        worker.wait_lines(1)
        worker.wait_err("only the topic t/b")
    finally:
        worker.signal(15)
        worker.end()


@pytest.mark.ci
def test_the_command_reports_a_failure_although_its_log_is_closed(broker):
    # Broken if SIGPIPE ended the worker between a job and its result.
    def break_standard_error():
        reader, writer = os.pipe()
        os.close(reader)
        os.dup2(writer, 2)

    make(broker, attempts=1)
    worker = Client("work", "--port", str(broker.port), "--group", "g", "--", "false", preexec_fn=break_standard_error)
    broker.publish("t/a", "x")
    [letter] = broker.poll("$dead/g/#", wait=30)[0]
    worker.end()
    assert letter["meta"]["dead-reason"] == "exit code 1"


@pytest.mark.ci
def test_the_command_can_keep_its_errors_out_of_dead_letters(broker):
    # Broken if readers of the dead letters see what the command has printed, or the operator's log lacks it.
    make(broker, attempts=1)
    command = "--", "sh", "-c", "echo password=sesame >&2; exit 3"
    worker = Client("work", "--port", str(broker.port), "--group", "g", "--no-stderr-reason", *command)
    try:
        broker.publish("t/a", "x")
        [letter] = broker.poll("$dead/g/#", wait=30)[0]
        worker.wait_err("password=sesame")
    finally:
        worker.signal(15)
        worker.end()
    assert letter["meta"]["dead-reason"] == "exit code 3"
