"""A finished program, as an ordinary user runs it; platforms.mk names it in BROKER_BIN.

The program's root folder is empty, without even /dev, /etc, /proc or /tmp. A program for another processor has only qemu
beside it, and one that is not static has only its libraries, which are those of `ldd` and of the variable LOADS.
"""

import glob
import os
import platform
import re
import shutil
import socket
import struct
import subprocess
import threading

import pytest

from support import nats
from support.cluster import BIN, ROOT, Broker, clean_env, wait_for
from support.endpoint import Endpoint

NOBODY = 65534
PROCESSORS = {40: "arm", 62: "x86_64", 183: "aarch64"}


def read_loader():
    found = re.search(r"interpreter: (\S+)\]", subprocess.check_output(["readelf", "-l", BIN], text=True))
    return found and found[1]


def list_libraries():
    if not (loader := read_loader()):
        return []
    loaded = [path for pattern in os.environ.get("LOADS", "").split() for path in glob.glob(pattern)]
    lists = [subprocess.run([loader, "--list", path], capture_output=True, text=True).stdout for path in (BIN, *loaded)]
    return {loader, *loaded, *re.findall(r"=> (/\S+)", "".join(lists))}


class Machine:
    """A root folder with the program. The script `launcher` runs it there."""

    def __init__(self, cluster, folder):
        self.cluster, self.root, self.launcher = cluster, folder / "root", folder / "build/hearsay"
        self.copy(BIN, "hearsay")
        os.chown(self.root, NOBODY, NOBODY)
        for path in list_libraries():
            self.copy(path, path[1:])
            self.write("etc/hosts", "127.0.0.1 localhost\n")
        with open(BIN, "rb") as f:
            processor = PROCESSORS[f.read(20)[18]]
        emulator = "/qemu" if processor != platform.machine() else ""
        if emulator:
            self.copy(shutil.which(f"qemu-{processor}-static"), "qemu")
        self.launcher.parent.mkdir()
        self.launcher.write_text("#!/bin/sh\nunset LD_PRELOAD\n"
                                 f'exec chroot --userspec={NOBODY}:{NOBODY} {self.root} {emulator} /hearsay "$@"\n')
        self.launcher.chmod(0o755)

    def make_path(self, name):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        return self.root / name

    def copy(self, path, name):
        shutil.copy(path, self.make_path(name))

    def write(self, name, text):
        self.make_path(name).write_text(text)

    def run(self, *args, code=0):
        done = subprocess.run([self.launcher, *args], env=clean_env(), stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, timeout=60)
        assert done.returncode == code, done.stderr
        return done.stdout if code == 0 else done.stderr

    def start(self, port, *args):
        broker = Broker(self.cluster.folder, port)
        broker.command = lambda: [self.launcher, "broker", "--port", str(port), *args]
        self.cluster.brokers.append(broker)
        return broker.start()


@pytest.fixture
def machine(cluster, tmp_path):
    return Machine(cluster, tmp_path)


@pytest.fixture
def name_server(cluster):
    """Gives 127.0.0.1 for every name. A C library without /etc/resolv.conf asks at this address."""
    server = socket.socket(type=socket.SOCK_DGRAM)
    server.bind(("127.0.0.1", 53))

    def serve():
        while (received := server.recvfrom(512))[0]:
            query, client = received
            question = query[12:query.index(0, 12) + 5]
            is_for_ipv4 = question.endswith(b"\0\1\0\1")
            record = struct.pack(">HHHIH4B", 0xC00C, 1, 1, 60, 4, 127, 0, 0, 1) if is_for_ipv4 else b""
            server.sendto(query[:2] + struct.pack(">5H", 0x8180, 1, is_for_ipv4, 0, 0) + question + record, client)

    thread = threading.Thread(target=serve)
    thread.start()
    yield
    server.sendto(b"", server.getsockname())
    thread.join()
    server.close()


def test_the_commands_of_the_readme(machine):
    # Broken if somebody who has only this program cannot follow the README.
    with open(os.path.join(ROOT, "README.md")) as f:
        machine.write("README.md", re.sub(r"^(    |\$ )(tools/setup|make|\./run)\b.*\n", "", f.read(), flags=re.M))
    (machine.root / "build").symlink_to(machine.launcher.parent)
    done = subprocess.run([os.path.join(ROOT, "tests/fresh/reader")], cwd=machine.root, env=clean_env(),
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stdout + done.stderr


def test_names_tls_a_bridge_and_a_hook(machine, cluster, name_server):
    # Broken if one of these needs a library, a module or a path of the system that built the program.
    machine.write("etc/nsswitch.conf", "hosts: files mdns4_minimal [NOTFOUND=return] dns\n")
    machine.run("tls", "init", "--host", "hub.test")
    certificate = ("tls/hub.test.crt", "tls/hub.test.key")
    hub = machine.start(3001, "--cluster", "hub", "--tls-cert", certificate[0], "--tls-key", certificate[1])
    assert "certificate" in machine.run("status", "--host", "https://hub.test:3001", code=3)
    machine.run("publish", "--host", "hub.test:3001", "--cafile", "tls/ca.crt", "--topic", "greeting", "hello")
    assert "mismatch" in machine.run("status", "--host", "other.test.:3001", "--cafile", "tls/ca.crt", code=3)

    trust = "ca-file = tls/ca.crt"
    if not read_loader():  # a static program has to find the authorities of any distribution, here those of Fedora
        trust = ""
        machine.copy(machine.root / "tls/ca.crt", "etc/pki/tls/certs/ca-bundle.crt")
        machine.run("status", "--host", "https://hub.test:3001")
    endpoint = Endpoint(cluster, certificate=[machine.root / name for name in certificate])
    machine.write("site.conf", f'[bridge "hub"]\nurl = mqtts://hub.test:3001\nout = door\n{trust}\n'
                               f'[hook "door"]\ntopic = door\nurl = https://hub.test:{endpoint.server_port}/\n{trust}\n'
                               f'[hook "wrong"]\ntopic = door\nurl = https://other.test:{endpoint.server_port}/wrong\n{trust}\n')
    site = machine.start(3000, "--config", "site.conf")
    site.publish("door", "open")
    assert [m["body"] for m in hub.poll("door", wait=20)[0]] == ["open"]
    wait_for(lambda: re.search("wrong.*certificate", site.stderr()), what="the refusal of the wrong name")
    endpoint.wait(1)
    assert [(r.path, r.body) for r in endpoint.requests] == [("/", b"open")]


def test_a_closed_broker_survives_a_kill(machine):
    # Broken if setting up, recovery or a backup needs /dev, /proc or /tmp.
    machine.run("init", "--yes")
    login = ("--credentials", "admin.secret")
    broker = machine.start(3000, "--config", "hearsay.conf")
    machine.run("publish", *login, "--topic", "door", "open")
    broker.kill()
    broker.start()
    assert "open" in machine.run("subscribe", *login, "--from", "earliest", "--count", "1")
    assert "admin" in machine.run("user", "list", "--data", "data")
    machine.run("backup", "--data", "data", "copy.db")
    machine.run("verify", "copy.db")


@pytest.mark.skipif(not nats.IS_INSTALLED, reason=nats.MISSING)
def test_the_engine_jetstream(machine, cluster, tmp_path):
    # Broken if the program has only one of the two engines.
    servers = nats.Servers(tmp_path, 1)
    cluster.closers.append(servers.close)
    broker = machine.start(3000, *servers.start().options())
    broker.publish("door", "open")
    assert [m["body"] for m in broker.poll("door", wait=20)[0]] == ["open"]
    assert broker.stop() == 0
