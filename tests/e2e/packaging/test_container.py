"""A broker with the command, variables and health check of packaging/Dockerfile. No container engine takes part."""

import json
import re
import signal
import socket
import subprocess

import pytest

from support.cluster import BIN, clean_env, port_is_free, wait_for
from support.image import IMAGE, VARIABLES, start
from support.users import as_admin

pytestmark = pytest.mark.loopback_only  # the image has fixed ports

HEALTH = json.loads(re.search(r"^HEALTHCHECK CMD (.*)$", IMAGE, re.M)[1])
CLOSED = {"HEARSAY_ADMIN_PASSWORD_FILE": "password"}


def hearsay(cluster, *args, **variables):
    return subprocess.run([BIN, *args], cwd=cluster.folder, env=clean_env({**VARIABLES, **variables}),
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=30)


def mqtt_takes(*login):
    command = ["mosquitto_pub", "-h", "127.0.0.1", "-q", "1", "-t", "door", "-m", "open", *login]
    return subprocess.run(command, capture_output=True, timeout=30).returncode == 0


def test_mqtt_clients_need_no_port_and_the_health_check_needs_no_other_program(cluster):
    # Broken if a device with its default port is refused, or if Docker takes a running broker for dead, or the reverse.
    broker = start(cluster)
    assert mqtt_takes()
    assert HEALTH[0] == "hearsay"
    assert hearsay(cluster, *HEALTH[1:], HEARSAY_HOST="broker1").stdout == "ok\n"
    assert hearsay(cluster, *HEALTH[1:], HEARSAY_PORT="3001").returncode == 1
    broker.kill()
    done = hearsay(cluster, *HEALTH[1:])
    assert done.returncode == 1 and "127.0.0.1:3000" in done.stderr


def test_the_default_port_gives_way(cluster, tmp_path):
    # Broken if the image overrides a user's `listen`, or does not start where port 1883 has another use.
    (tmp_path / "listen.conf").write_text("listen = 1884\n")
    (tmp_path / "section.conf").write_text('[listener "devices"]\naddress = 1883\nallow-anonymous = no\n')
    for args, variables in ((["--config", "listen.conf"], {}), (["--listen", "1884"], {}), ([], {"HEARSAY_LISTEN": "1884"})):
        broker = start(cluster, *args, **variables)
        assert port_is_free(1883) and not port_is_free(1884)
        broker.kill()
    broker = start(cluster, "--config", "section.conf")
    assert not port_is_free(1883) and not mqtt_takes()
    broker.kill()
    start(cluster, port=1883).kill()
    with socket.create_server(("127.0.0.1", 1883)):
        assert "default-listen is left out" in start(cluster).stderr()


@pytest.mark.ci
def test_a_password_file_closes_the_broker(cluster, tmp_path):
    # Broken if a new container serves strangers, or if the file is not the one source of the administrator's password.
    (tmp_path / "password").write_bytes(b"first secret\r\n")
    broker = start(cluster, **CLOSED)
    assert "warning" not in broker.stderr()
    assert hearsay(cluster, *HEALTH[1:], **CLOSED).returncode == 0
    assert broker.http("GET", "/topics").status == 401 and not mqtt_takes()
    assert mqtt_takes("-u", "admin", "-P", "first secret")
    broker.signal(signal.SIGHUP)
    wait_for(lambda: "reloaded" in broker.stderr())

    def user(*args):
        return hearsay(cluster, "user", *args, "--user", "admin", HEARSAY_PASSWORD="first secret")

    assert "admin" in user("list").stdout
    assert "admin-password-file" in user("remove", "admin").stderr
    secret = user("add", "lamp", "--publish", "door").stdout.strip()
    broker.kill()
    (tmp_path / "password").write_text("second")
    broker.start()
    assert mqtt_takes("-u", "lamp", "-P", secret) and not mqtt_takes()
    assert [broker.http("GET", "/users", headers=as_admin(p)).status for p in ("second", "first secret")] == [200, 401]


@pytest.mark.long
def test_a_closed_broker_links_only_with_a_key(cluster, tmp_path):
    # Broken if a stranger can read the messages of a closed container by starting a broker beside it.
    (tmp_path / "password").write_text("secret\n")
    closed = start(cluster, **CLOSED)
    closed.publish("door", "open", headers=as_admin("secret"))
    stranger = cluster.add(3001, args=["--join", "127.0.0.1:3000"]).start(ready=False)
    wait_for(lambda: "both brokers need the same cluster-key" in closed.stderr())
    assert stranger.metric("links_open") == 0
    stranger.kill()
    closed.kill()

    assert "join needs a cluster-key" in hearsay(cluster, "broker", "--check-config", "--join", "127.0.0.1:3000", **CLOSED).stderr
    (tmp_path / "cluster.key").write_text(hearsay(cluster, "key").stdout)
    start(cluster, "--cluster-key", "cluster.key", **CLOSED)
    second = start(cluster, "--cluster-key", "cluster.key", "--join", "127.0.0.1:3000", port=3002, **CLOSED)
    assert b"open" in second.http("GET", "/topics/door?cursor=earliest", headers=as_admin("secret")).body


def test_a_bad_password_file_stops_the_start(cluster, tmp_path):
    # Broken if a mistake with the secret leaves the broker open, or with a password that nobody can type.
    for content, words in ((None, "No such file"), (b"\n", "it is empty"), (b"one\ntwo\n", "single line"),
                           ("secret".encode("utf-16"), "single line"), (b"x" * 1025, "longer than 1024"), (b"x" * 100000, "large")):
        if content:
            (tmp_path / "password").write_bytes(content)
        done = hearsay(cluster, "broker", **CLOSED)
        assert done.returncode == 1 and words in done.stderr, done.stderr
