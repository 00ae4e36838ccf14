"""`hearsay user --data` reaches the broker of a data folder, and sends its secret to no other program.

Each story runs in a network namespace that has nothing but loopback."""

import contextlib
import fcntl
import os
import pathlib
import select
import socket
import stat
import subprocess
import sys
import tempfile
import threading

import pytest

from support.cluster import BIN, Broker, Cluster, hearsay, wait_for
from support.disk import cannot
from support.releases import build
from support.user_commands import refused, run, works

PORT = 3000
ADDRESS = "192.0.2.7"  # given to the loopback device of the namespace
UNREACHABLE = 3
WITHOUT_SOCKET = "6bad1acc"  # the last program that has `local-admin` alone


class LocalBroker(Broker):
    def __init__(self, cluster, *options, host=ADDRESS, data="data", binary=BIN):
        super().__init__(cluster.folder, PORT, host)
        self.binary, self.ip, self.data = binary, host, os.path.join(cluster.folder, data)
        self.args = ["--data", self.data, *options]
        self.socket = os.path.join(self.data, "local-admin.sock")
        cluster.brokers.append(self)

    def command(self):
        return [self.binary, *super().command()[1:]]


def administer(broker, name, *options):
    """Closes the broker, so that only an administrator can go on, and adds a user."""
    if "anonymous" not in works("user", "list", "--data", broker.data, *options).stdout.split():
        works("user", "add", "anonymous", "--data", broker.data, *options)
    works("user", "add", name, "--data", broker.data, *options)
    assert name in works("user", "list", "--data", broker.data, *options).stdout.split()


def listen_at_localhost():
    """Another program, which has the broker's port at 127.0.0.1."""
    return socket.create_server(("127.0.0.1", PORT))


def has_visitor(listener):
    return bool(select.select([listener], [], [], 0)[0])


def a_broker_at_an_address(cluster):
    # Broken if the command needs the broker at localhost, or if tls-required or allowed-hosts keeps it out.
    tls = os.path.join(cluster.folder, "tls")
    works("tls", "init", "--host", ADDRESS, "--dir", tls)
    broker = LocalBroker(cluster, "--tls-cert", f"{tls}/{ADDRESS}.crt", "--tls-key", f"{tls}/{ADDRESS}.key",
                         "--tls-required", "yes", "--allowed-hosts", "broker.invalid")
    with listen_at_localhost() as other:
        broker.start()
        administer(broker, "ada")
        for command in ["status"], ["reload"], ["publish", "--topic", "a", "text"], ["topics"]:
            works(*command, "--data", broker.data)
        administer(broker, "bob", "--host", "localhost")
        administer(broker, "eve", "--host", ADDRESS, "--cafile", f"{tls}/ca.crt")
        assert not has_visitor(other)


def the_socket_gives_no_right_by_itself(cluster):
    # Broken if others than the owner can connect, or if a connection is an administrator's without the secret.
    os.umask(0)
    broker = LocalBroker(cluster).start()
    administer(broker, "ada")
    assert os.lstat(broker.socket).st_mode == stat.S_IFSOCK | 0o600
    with socket.socket(socket.AF_UNIX) as conn:
        conn.connect(broker.socket)
        conn.sendall(b"GET /users HTTP/1.1\r\nHost: localhost\r\n\r\n")
        assert conn.recv(4096).startswith(b"HTTP/1.1 401")


def a_long_path_and_restarts(cluster):
    # Broken if a path beyond sun_path has no socket, a stale socket stays in the way, or a second broker takes it away.
    broker = LocalBroker(cluster, data="long" * 50 + "/" + "path" * 50)
    with listen_at_localhost() as other:
        broker.start()
        administer(broker, "ada")
        broker.kill()
        assert stat.S_ISSOCK(os.lstat(broker.socket).st_mode)
        refused("user", "list", "--data", broker.data, says="start the broker of that folder", code=UNREACHABLE)
        broker.start()
        assert "another broker uses it" in hearsay("broker", "--port", str(PORT + 1), "--data", broker.data).stderr
        # From another network namespace, nothing but the socket leads to the broker.
        listed = subprocess.run(["unshare", "-n", BIN, "user", "list", "--data", broker.data],
                                capture_output=True, text=True, timeout=30)
        assert "ada" in listed.stdout.split(), listed
        assert broker.stop() == 0 and not os.path.lexists(broker.socket)
        refused("user", "list", "--data", broker.data, says="start the broker of that folder", code=UNREACHABLE)
        assert not has_visitor(other)


def all_connections_are_taken(cluster):
    # Broken if clients that fill the broker keep its administrator out.
    broker = LocalBroker(cluster)
    broker.rlimit = (128, 128)
    broker.start()
    clients = [socket.create_connection((ADDRESS, PORT), 20) for _ in range(65)]
    refused_clients = select.select(clients, [], [], 20)[0]  # the last one may get the place of the probe that start() has closed
    assert b"too_many_connections" in refused_clients[0].recv(4096)
    administer(broker, "ada")
    for client in clients:
        client.close()


def a_broker_that_waits_for_its_cluster(cluster):
    # Broken if a new broker that serves nobody, since it has not heard from its cluster, keeps its administrator waiting too.
    key = os.path.join(cluster.folder, "cluster.key")
    with open(os.open(key, os.O_WRONLY | os.O_CREAT, 0o600), "w") as f:
        f.write(works("key").stdout)
    broker = LocalBroker(cluster, "--cluster-key", key, "--join", f"{ADDRESS}:{PORT + 1}").start(ready=False)
    wait_for(lambda: "listening on" in broker.stderr(), what="the broker")
    administer(broker, "ada")


def a_folder_that_cannot_hold_the_socket(cluster):
    # Broken if the broker does not start without its socket, says nothing of it, or cannot be administered.
    broker = LocalBroker(cluster)
    os.makedirs(broker.socket)
    with listen_at_localhost() as other:
        broker.start()
        assert f"cannot make the socket '{broker.socket}'" in broker.stderr()
        administer(broker, "ada")
        assert not has_visitor(other)
    assert broker.stop() == 0
    broker.args += ["--bind", "0.0.0.0"]
    administer(broker.start(), "bob")


def other_programs_take_and_release_locks(cluster):
    # Broken if the command overlooks the broker's lock because /proc/locks changes while it is read.
    broker = LocalBroker(cluster)
    os.makedirs(broker.socket)
    broker.start()
    is_over = threading.Event()

    def churn():
        with contextlib.ExitStack() as stack:
            files = [stack.enter_context(tempfile.TemporaryFile()) for _ in range(40)]
            while not is_over.is_set():
                for operation in fcntl.LOCK_EX, fcntl.LOCK_UN:
                    for file in files:
                        fcntl.flock(file, operation)

    thread = threading.Thread(target=churn)
    thread.start()
    try:
        for _ in range(40):
            works("user", "list", "--data", broker.data)
    finally:
        is_over.set()
        thread.join()


def an_earlier_broker(cluster, earlier):
    # Broken if the command cannot administer a broker without a socket, or looks for it at localhost.
    newer = LocalBroker(cluster).start()
    newer.kill()  # leaves a stale socket, as before a downgrade
    for file in pathlib.Path(newer.data).glob("broker.db*"):  # the earlier broker refuses this schema
        file.unlink()
    broker = LocalBroker(cluster, binary=earlier).start()
    with listen_at_localhost() as other:
        administer(broker, "ada")
        assert broker.stop() == 0
        assert run("user", "list", "--data", broker.data).returncode == UNREACHABLE
        assert not has_visitor(other)
    administer(LocalBroker(cluster, binary=earlier, host="127.0.0.1").start(), "bob")


def an_earlier_command(cluster, earlier):
    # Broken if the broker stops writing `local-admin`, or stops accepting its secret at the TCP port.
    broker = LocalBroker(cluster, host="127.0.0.1").start()
    administer(broker, "ada")
    listed = subprocess.run([earlier, "user", "list", "--data", broker.data], capture_output=True, text=True, timeout=30)
    assert "ada" in listed.stdout.split(), listed


def run_in_namespace(story, *args):
    if subprocess.run(["unshare", "-rn", "true"], capture_output=True).returncode != 0:
        cannot("no namespaces here; run as root, or allow user namespaces")
    done = subprocess.run(["unshare", "-rn", sys.executable, __file__, story.__name__, *args],
                          capture_output=True, text=True, timeout=200)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("story", [a_broker_at_an_address, the_socket_gives_no_right_by_itself, a_long_path_and_restarts,
                                   all_connections_are_taken, a_broker_that_waits_for_its_cluster,
                                   a_folder_that_cannot_hold_the_socket, other_programs_take_and_release_locks])
def test_local_admin(story):
    run_in_namespace(story)


@pytest.mark.ci
@pytest.mark.parametrize("story", [an_earlier_broker, an_earlier_command])
def test_local_admin_with_an_earlier_program(story):
    run_in_namespace(story, build(WITHOUT_SOCKET))


def main(name, *args):
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    subprocess.run(["ip", "address", "add", f"{ADDRESS}/32", "dev", "lo"], check=True)
    with tempfile.TemporaryDirectory() as folder:
        cluster = Cluster(folder)
        try:
            globals()[name](cluster, *args)
        finally:
            problems = cluster.close()
        assert not problems, problems


if __name__ == "__main__":
    main(*sys.argv[1:])
