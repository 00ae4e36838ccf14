"""`hearsay broker --free-port --temporary`, with which a test starts its own broker."""

import contextlib
import signal
import socket
import subprocess

import pytest

from support.cluster import BIN, Http, clean_env, hearsay, wait_for


@contextlib.contextmanager
def started(folder, *args, stdin=subprocess.PIPE, **env):
    """Yields the process and a connection to the port that it has printed."""
    with subprocess.Popen(
        [BIN, "broker", "--free-port", "--host", "127.0.0.1", *args],
        cwd=folder,
        stdin=stdin,
        stdout=subprocess.PIPE,
        env=clean_env({"TMPDIR": str(folder), **env}),
    ) as process:
        try:
            with Http(int(process.stdout.readline())) as http:
                http.port = http("GET", "/cluster").json()["self"]["address"].split(":")[1]
                yield process, http
        finally:
            process.kill()


@pytest.mark.parametrize("end", ["input", signal.SIGTERM, signal.SIGINT])
def test_nothing_is_left_behind(tmp_path, end):
    # Broken if the broker were not ready when it printed its port, outlived its parent, or left its folder.
    with started(tmp_path, "--temporary") as (process, http):
        assert http("GET", "/readyz").status == 200 and http("POST", "/topics/t", "x").status == 201
        assert len(list(tmp_path.glob("hearsay-broker.*/broker.db"))) == 1
        if end == "input":
            process.stdin.close()
        else:
            process.send_signal(end)
        assert (process.wait(30), process.stdout.read(), list(tmp_path.iterdir())) == (0, b"", [])


def test_it_keeps_away_from_the_real_broker_of_its_user(tmp_path):
    # Broken if a test's broker joined the cluster of the current folder, or took the data or the options of the variables.
    (tmp_path / "globalState.csv").write_text("not a peers file\n")
    (tmp_path / "conf").write_text("data = real\nport = 1\nmax-message = 1K\n")
    with started(tmp_path, "--temporary", "--config", "conf", stdin=subprocess.DEVNULL, HEARSAY_CLUSTER="real") as (
        _,
        http,
    ):
        assert http("GET", "/cluster").json()["cluster"] == "hearsay" and not (tmp_path / "real").exists()
        (tmp_path / "conf").write_text("data = real\nport = 1\nmax-message = 4K\n")
        reloaded = http("POST", "/reload", "")
        assert reloaded.status == 200 and b"--port" not in reloaded.body and b"--data" not in reloaded.body
        assert http("POST", "/topics/t", "x" * 2000).status == 201


def test_a_free_port_alone_keeps_its_data_and_ignores_its_input(tmp_path):
    # Broken if two brokers got the same port, or if --free-port brought the effects of --temporary.
    ours, theirs = socket.socketpair()
    with ours, theirs, started(tmp_path, "--data", "a") as (kept, first), started(
        tmp_path, "--temporary", stdin=theirs
    ) as (gone, second):
        assert first.port != second.port
        kept.stdin.close()
        ours.close()
        wait_for(lambda: gone.poll() == 0, 30, "the end of the temporary broker")
        assert first("POST", "/topics/t", "x").status == 201
        kept.terminate()
        assert kept.wait(30) == 0 and (tmp_path / "a" / "broker.db").exists()


@pytest.mark.parametrize(
    "args, code, text",
    [
        (["--free-port", "--port", "1"], 2, "leave out --port"),
        (["--temporary", "--data", "a"], 2, "leave out --data"),
        (["--port", "0"], 2, "--port '0'"),
        (["--free-prot"], 2, "did you mean --free-port?"),
        (["--temporary", "--free-port", "--tls-cert", "missing"], 1, "missing"),
        (["--temporary", "--free-port", "--check-config"], 0, "fine"),
    ],
)
def test_a_broker_that_does_not_start_prints_no_port(tmp_path, args, code, text):
    # Broken if a parent waited for a broker that never comes, or a failed start left a folder.
    done = hearsay("broker", *args, cwd=tmp_path, env={"TMPDIR": str(tmp_path)})
    assert (done.returncode, done.stdout, list(tmp_path.iterdir())) == (code, "", []) and text in done.stderr
