"""`hearsay work` reads the standard error of its commands, which must not notice that."""

import contextlib
import os
import signal
import subprocess

import pytest

from support.cluster import BIN, clean_env, wait_for
from support.groups import make, show

pytestmark = pytest.mark.ci


@contextlib.contextmanager
def run_job(broker, script, stdout, stderr=subprocess.STDOUT):
    make(broker, attempts=1, retry="0s")
    broker.publish("t/a", "x")
    command = [BIN, "work", "--port", str(broker.port), "--group", "g", "--quiet", "--", "sh", "-c", script]
    with subprocess.Popen(command, stdout=stdout, stderr=stderr, env=clean_env(None), start_new_session=True) as worker:
        try:
            yield worker
        finally:
            worker.terminate()


def wait_reason(broker):
    [letter] = broker.poll("$dead/g/#", wait=30)[0]
    return letter["meta"]["dead-reason"]


def test_a_log_of_both_streams_keeps_their_order(broker, tmp_path):
    # Broken if the standard output overtook the standard error in `> log 2>&1`.
    script = "for i in $(seq 500); do echo error $i >&2; echo output $i; done; echo no paper >&2; false"
    with open(tmp_path / "log", "w") as log, run_job(broker, script, log):
        assert wait_reason(broker).endswith("no paper")
    assert (tmp_path / "log").read_text() == "".join(f"error {i}\noutput {i}\n" for i in range(1, 501)) + "no paper\n"


@pytest.mark.parametrize("streams", [subprocess.PIPE, subprocess.DEVNULL])
def test_the_reason_lacks_other_output(broker, streams):
    # Broken if a job's results went into its dead letter.
    with run_job(broker, "echo no paper >&2; echo result; false", streams, streams):
        assert wait_reason(broker) == "exit code 1: no paper"


@pytest.mark.parametrize("ending, code", [(signal.SIGTERM, 0), (signal.SIGKILL, -9)])
def test_a_process_keeps_its_standard_error_after_the_worker_has_ended(broker, tmp_path, ending, code):
    # Broken if SIGPIPE killed a process that a job had started, or if the worker left a process of its own behind.
    os.mkfifo(go := tmp_path / "go")
    script = f"setsid sh -c 'read -r _ < {go}; echo late >&2; echo alive' &"
    with run_job(broker, script, subprocess.PIPE, subprocess.PIPE) as worker:
        with open(go, "w"):
            os.killpg(worker.pid, ending)
            assert worker.wait(30) == code
        assert worker.communicate(timeout=30) == (b"alive\n", b"late\n")


@pytest.mark.parametrize("script, dead", [("exec cat", 1), ("cat; true", 0)])
def test_the_command_decides_whether_lost_output_is_a_failure(broker, script, dead):
    # Broken if a job counted as done because only the worker had seen the error of its write.
    reader, writer = os.pipe()
    os.close(reader)
    with open(writer, "w") as closed, run_job(broker, script, closed):
        if dead:
            assert "Broken pipe" in wait_reason(broker)
        wait_for(lambda: show(broker).get("backlog") == 0, 30, "the end of the job")
        assert len(broker.poll("$dead/g/#")[0]) == dead
