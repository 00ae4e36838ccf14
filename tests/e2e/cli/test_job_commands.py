"""An operator finds and changes single jobs with `hearsay groups`, and reads any message with `hearsay message`."""

import json
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from support import releases
from support.client import build_probe
from support.cluster import BIN, Broker, Cluster, clean_env, free_ports, hearsay, wait_for
from support.endpoint import Endpoint
from support.groups import call, make, show, take
from support.mixed_cluster import RELEASE_0_5
from support.rights import add_user, start_closed

UNKNOWN_ID = "0123456789abcdef-1"
ESCAPES = "\x1b[2J\x9b\u202e"


def list_jobs(broker: Broker, *options: str) -> list[Any]:
    done = broker.cli("groups", "jobs", "g", "--json", *options)
    assert done.returncode == 0, done.stderr
    return [json.loads(line) for line in done.stdout.splitlines()]


def add_failed_job(broker: Broker, body: str, worker: str = "w", **form: object) -> str:
    broker.publish("t/a", body.encode())
    [job] = take(broker, worker=worker)
    assert call(broker, "g/fail", id=job["id"], lease_token=job["lease_token"], **form).status == 200
    return str(job["id"])


def test_chosen_jobs_change_and_no_others(broker: Broker) -> None:
    # Broken if a slip retries all dead letters, or a job that has not changed looks like a success.
    make(broker, retry="10m")
    dead = [add_failed_job(broker, f"order {i}", final=1, reason="no_mailbox") for i in range(4)]
    retrying = add_failed_job(broker, "order 4", reason="busy")
    wait_for(lambda: show(broker).get("dead") == 4, what="the dead letters")
    listed = broker.cli("groups", "jobs", "g")
    row = listed.stdout.splitlines()[1]
    assert (
        row.split()[:4] == [retrying, "retrying", "1", "w"]
        and row.endswith("  busy    t/a    order 4")
        and " min " in row
    )
    assert "4 dead jobs" in listed.stderr

    slips = [["retry", ""], ["retry", dead[0], ""], ["retry", "--contains", "order 1"], ["discard"], ["cancel"]]
    for verb, *words in [*slips, ["discard", dead[0], "--all"], ["jobs", "../x"]]:
        assert broker.cli("groups", verb, "g", *words).returncode == 2, (verb, words)
    assert broker.cli("groups", "retry", "g", dead[0], UNKNOWN_ID).returncode == 5
    assert [job["id"] for job in list_jobs(broker, "--state", "dead")] == dead

    [retried] = json.loads(broker.cli("groups", "retry", "g", dead[1], "--json").stdout)["jobs"]
    assert [(job["id"], job["body"]) for job in take(broker)] == [(retried["new_id"], "order 1")]
    done = broker.cli("groups", "discard", "g", dead[0], retrying)
    assert (done.returncode, done.stdout) == (1, "")
    assert f"{dead[0]} is discarded" in done.stderr and f"{retrying} is unchanged: it is retrying" in done.stderr
    assert broker.cli("groups", "cancel", "g", retrying).returncode == 0
    assert broker.cli("groups", "discard", "g", "--all").stderr == "hearsay groups: discarded 2 dead letters\n"
    assert [job["id"] for job in list_jobs(broker)] == [retried["new_id"]]


def test_the_command_says_that_no_worker_runs(broker: Broker) -> None:
    # Broken if an operator retries a job and waits in vain, or is warned although a worker runs.
    make(broker)
    first, second = (add_failed_job(broker, "job", final=1) for _ in range(2))
    for words in ["show", "g"], ["retry", "g", first]:
        assert "no worker" in broker.cli("groups", *words).stderr, words
    take(broker)
    for words in ["show", "g"], ["retry", "g", second]:
        assert "no worker" not in broker.cli("groups", *words).stderr, words


def test_a_worker_that_finishes_the_retried_job_at_once_is_not_missed(cluster: Cluster, broker: Broker) -> None:
    # Broken if a retry warns of absent workers because its job is done, and the worker has not yet asked for the next one.
    make(broker)
    dead = add_failed_job(broker, "job", final=1)

    def relay(request: Any) -> list[bytes]:
        answer = broker.http(request.method, request.path, request.body or None, dict(request.headers))
        if request.method == "POST":
            [job] = taken.result()
            assert call(broker, "g/done", id=job["id"], lease_token=job["lease_token"]).status == 200
        return [b"HTTP/1.1 %d X\r\nContent-Length: %d\r\n\r\n" % (answer.status, len(answer.body)), answer.body]

    with ThreadPoolExecutor() as pool:
        taken = pool.submit(take, broker, wait=30)
        wait_for(lambda: show(broker)["workers"], what="the waiting worker")
        retry = hearsay("groups", "retry", "g", dead, "--port", str(Endpoint(cluster, relay).server_port))
    assert retry.returncode == 0 and "is retried" in retry.stderr, retry.stderr
    assert "no worker" not in retry.stderr


def test_the_command_names_the_dead_letters_that_it_passes_over(broker: Broker) -> None:
    # Broken if a search seems complete, or old letters come as a surprise after a rewind or in a new group.
    make(broker)
    add_failed_job(broker, "job", final=1)
    wait_for(lambda: show(broker).get("dead") == 1, what="the dead letter")
    assert "searched only the unfinished jobs" in broker.cli("groups", "jobs", "g", "--contains", "job").stderr
    assert "1 dead letter stays dead" in broker.cli("groups", "rewind", "g", "earliest").stderr
    wait_for(lambda: show(broker).get("dead") == 1, what="the figures")
    assert "1 dead letter stays on $dead/g/#" in broker.cli("groups", "remove", "g").stderr


def test_errors_say_what_was_seen_and_what_to_do(broker: Broker) -> None:
    make(broker)
    for words, advice in {
        "jobs g 4711": "--contains",
        f"cancel g {UNKNOWN_ID}": "hearsay delayed",
        "create a/b --topic t": "1 to 64 letters",
    }.items():
        assert advice in broker.cli("groups", *words.split()).stderr, words


def test_a_list_follows_its_pages(broker: Broker) -> None:
    # Broken if the list ends at an empty page or exceeds its limit, or a command takes only a few ids.
    make(broker)
    lines = "".join(f"job {i}.\n" for i in range(12000))
    assert broker.cli("publish", "--topic", "t/a", "--lines", "--quiet", stdin=lines).returncode == 0
    assert [job["body"] for job in list_jobs(broker, "--contains", "job 11999.")] == ["job 11999."]
    assert [len(list_jobs(broker, *limit)) for limit in ([], ["--limit", "0"])] == [100, 12000]
    jobs = list_jobs(broker, "--limit", "1001")
    assert len(jobs) == 1001 and broker.cli("groups", "cancel", "g", *(job["id"] for job in jobs[1:])).returncode == 0


def test_strangers_texts_cannot_control_the_terminal(broker: Broker) -> None:
    # Broken if a body, a reason or a worker's name can forge output, or --json changes their values.
    make(broker, retry="10m")
    body, escaped = f"{ESCAPES}one\ntwo", "".join(f"%{byte:02X}" for byte in ESCAPES.encode())
    job_id = add_failed_job(broker, body, worker=escaped, reason=escaped)
    for words in ["groups", "jobs", "g"], ["groups", "jobs", "g", job_id], ["message", job_id]:
        plain, exact = broker.cli(*words).stdout, broker.cli(*words, "--json").stdout
        assert job_id in plain and not set("\x1b\x9b\u202e") & set(plain + exact)
        assert json.loads(exact)["body"] == body
        assert plain.endswith("one?two\n" if words[-1] == "g" else "one\ntwo\n")
    missing = broker.cli("message", UNKNOWN_ID)
    assert missing.returncode == 5 and missing.stderr.endswith("(no_message)\n")


def test_the_life_of_a_group(broker: Broker) -> None:
    # Broken if an option does not reach the group, `change` creates one, or `create` hides that one existed.
    assert broker.cli("groups", "change", "g", "--attempts", "2").stderr.endswith("(no_group)\n")
    assert broker.cli("groups", "change", "g", "--topic", "a").returncode == 2
    create = "create g --topic a/+ --topic b/# --start earliest --ordered-by 2 --lease 7s --attempts 3 --retry 2s"
    assert "is created" in broker.cli("groups", *create.split()).stderr
    assert "existed already" in broker.cli("groups", *create.split()).stderr
    change = "change g --in-flight 9 --per-worker 4 --alarm-dead yes --alarm-after 1m"
    assert broker.cli("groups", *change.split()).returncode == 0
    expected = {"topics": ["a/+", "b/#"], "ordered_by": 2, "lease_ms": 7000, "attempts": 3, "retry_ms": 2000}
    expected |= {"in_flight": 9, "per_worker": 4, "alarm_dead": True, "alarm_after_ms": 60000}
    assert {key: show(broker)[key] for key in expected} == expected
    assert broker.cli("groups", "change", "g", "--alarm-dead", "no", "--alarm-after", "0").returncode == 0
    assert not show(broker).get("alarm_dead") and not show(broker).get("alarm_after_ms")
    assert [broker.cli("groups", "remove", "g").returncode for _ in range(2)] == [0, 5]
    assert broker.cli("groups", "jobs", "g").stderr.endswith("(no_group)\n")


@pytest.mark.parametrize("options", [[], ["--worker", "a b&c"]])
def test_a_worker_names_itself(broker: Broker, options: list[str]) -> None:
    # Broken if an operator cannot tell which process has failed a job.
    make(broker, retry="10m")
    broker.publish("t/a", "job")
    command = [BIN, "work", "--port", str(broker.port), "--group", "g", *options, "--", "sh", "-c"]
    with subprocess.Popen([*command, "echo $PPID >&2; exit 1"], env=clean_env(), stderr=subprocess.DEVNULL) as worker:
        try:
            [job] = wait_for(lambda: list_jobs(broker, "--state", "retrying"), what="the failure")
        finally:
            worker.terminate()
    name = options[1] if options else f"{socket.gethostname()}:{job['reason'].split()[-1]}"
    assert job["worker"].startswith(f"{name} (")


def test_the_library_names_the_child_of_a_fork(broker: Broker, tmp_path: Path) -> None:
    # Broken if a child sends the process id of the parent that has opened the handle.
    make(broker, retry="10m")
    for _ in range(3):
        broker.publish("t/a", "job")
    subprocess.run([build_probe("cli/worker_name_probe", tmp_path), f"127.0.0.1:{broker.port}"], check=True, timeout=60)
    jobs = list_jobs(broker)
    parent, child = (f"{socket.gethostname()}:{job['reason']}" for job in jobs[:2])
    assert [job["worker"].split(" (")[0] for job in jobs] == [parent, child, "mailer"] and parent != child


def test_a_refused_login_names_the_data_folder(cluster: Cluster) -> None:
    # Broken if an operator on the broker's machine is not told of the way in that needs no password.
    broker = start_closed(cluster)
    user, secret = add_user(broker, "lamp")
    make_group = ["groups", "create", "g", "--topic", "t"]
    for words in ["status"], make_group:
        for login in (
            {},
            {"HEARSAY_USER": user, "HEARSAY_PASSWORD": "wrong"},
            {"HEARSAY_USER": user, "HEARSAY_PASSWORD": secret},
        ):
            done = hearsay(*words, "--port", str(broker.port), env=login)
            assert done.returncode == 5 and "--data" in done.stderr, done.stderr


@pytest.mark.ci
def test_an_older_broker_has_to_be_upgraded(cluster: Cluster) -> None:
    # Broken if 0.5.0's answer "no such group" is passed on, or `retry` with an id falls back to all dead letters.
    old = cluster.add(*free_ports(1), program=releases.build(RELEASE_0_5)).start()
    assert old.cli("groups", "create", "g", "--topic", "t/#").returncode == 0
    job_id = add_failed_job(old, "job", final=1)
    with_id = [["groups", verb, "g", job_id] for verb in ("jobs", "cancel", "retry", "discard")]
    for words in *with_id, ["groups", "jobs", "g"], ["groups", "discard", "g", "--all"], ["message", job_id]:
        done = old.cli(*words)
        assert done.returncode == 5 and "upgrade it" in done.stderr, done.stderr
    wait_for(lambda: show(old).get("dead") == 1, what="the dead letter")
    assert old.cli("groups", "retry", "g").stderr == "hearsay groups: retried 1 dead letter\n"
