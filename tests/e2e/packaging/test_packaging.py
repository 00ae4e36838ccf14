"""What is in packaging/: a service of systemd, images and brokers in containers."""

import glob
import json
import os
import re
import shutil
import socket
import subprocess

import pytest
import yaml

from support.cluster import BIN, ROOT, SLOW, clean_env
from support.systemd import allowed_calls, source

UNIT = os.path.join(ROOT, "packaging", "hearsay.service")


# ---- a service -------------------------------------------------------------


class Systemd:
    """Hears what a service says."""

    def __init__(self, folder):
        self.path = str(folder / "notify")
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(self.path)
        self.socket.settimeout(10)

    def hear(self):
        return self.socket.recv(4096).decode().split("\n")[0]

    def hear_until(self, wanted):
        heard = [self.hear()]
        while heard[-1] != wanted:
            heard.append(self.hear())
        return heard


def test_systemd_hears_how_a_broker_fares(cluster, tmp_path):
    # Broken if systemd starts what needs the broker too early, ends it while it lives, or leaves it when it hangs.
    systemd = Systemd(tmp_path)
    [broker] = cluster.make(1, start=False, env={"NOTIFY_SOCKET": systemd.path, "WATCHDOG_USEC": "200000"})
    broker.start(ready=False)
    assert systemd.hear() == "EXTEND_TIMEOUT_USEC=86400000000"
    assert systemd.hear() == "READY=1"
    assert broker.http("GET", "/healthz").status == 200
    assert [systemd.hear() for _ in range(3)] == 3 * ["WATCHDOG=1"]
    broker.signal(1)
    assert systemd.hear_until("READY=1")[-2] == "RELOADING=1"
    assert broker.stop() == 0
    systemd.hear_until("STOPPING=1")


@pytest.mark.ci
def test_the_service_is_hardened():
    # Broken if a broker that somebody takes over can do more on its machine than it has to.
    if not shutil.which("systemd-analyze"):
        pytest.skip("systemd is not installed")
    done = subprocess.run(["systemd-analyze", "security", "--offline=yes", "--threshold=20", UNIT],
                          capture_output=True, text=True, timeout=30)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.ci
@pytest.mark.skipif(SLOW, reason="a sanitizer has system calls of its own")
def test_the_service_may_do_what_it_has_to(cluster, tmp_path):
    # Broken if the unit forbids a system call of the broker, which then works worse and does not say so.
    if not shutil.which("systemd-analyze") or not shutil.which("strace"):
        pytest.skip("systemd or strace is not installed")
    [broker] = cluster.make(1, start=False)
    broker.command = lambda: ["strace", "-D", "-f", "-qq", "-o", f"{tmp_path}/calls", *type(broker).command(broker)]
    broker.start()
    broker.publish("a", "x")
    assert broker.read_all("a")
    broker.signal(1)
    assert broker.stop() == 0
    with open(f"{tmp_path}/calls") as f:
        called = set(re.findall(r"^\d+ +(\w+)\(", f.read(), re.M)) - {"fchown"}  # SQLite's, when root runs it
    assert {"clock_adjtime", "fdatasync", "accept4"} <= called
    assert not called - allowed_calls(), called - allowed_calls()


def test_the_options_of_the_service(tmp_path):
    # Broken if the service of the package does not start, since its broker refuses the options.
    checks_out(["--config", f"{ROOT}/packaging/hearsay.conf"], tmp_path)


# ---- containers ------------------------------------------------------------


def checks_out(args, folder, env=None):
    done = subprocess.run([BIN, "broker", "--check-config", *args], cwd=folder, env=clean_env(env),
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=20)
    assert done.returncode == 0 and "warning" not in done.stderr, done.stderr


@pytest.mark.not_emulated("inspects the program's file, which is a script there")
def test_a_container_has_every_library():
    # Broken if the broker does not start in the container of packaging/Dockerfile.
    packages = source("Dockerfile").split("\nFROM ")[2].split(" install -y ")[1].split("&&")[0].split()
    header = subprocess.check_output(["objdump", "-p", BIN], text=True)
    needed = re.findall(r"NEEDED +lib(\w+)\.so\.(\d+)", header)
    in_debian = {"c", "m", "z", "crypto"}  # in every image, or in the package of libssl
    of_sanitizers = {"asan", "ubsan", "tsan", "gcc_s", "stdc"}
    wanted = [f"lib{name}{'-' if name[-1].isdigit() else ''}{number}" for name, number in needed
              if name not in in_debian | of_sanitizers]
    assert len(wanted) >= 4 and not set(wanted) - set(packages), wanted


def entry():
    return json.loads(re.search(r"^ENTRYPOINT (\[.*\])$", source("Dockerfile"), re.M)[1])[2:]


def test_containers_have_good_options(tmp_path):
    # Broken if a broker refuses the options of packaging/, or what Kubernetes sets for the services there.
    cluster = list(yaml.safe_load_all(source("kubernetes.yaml")))
    [pod] = cluster[2]["spec"]["template"]["spec"]["containers"]
    names = [part["metadata"]["name"] for part in cluster if part["kind"] == "Service"]
    env = {f"{name.upper().replace('-', '_')}_{what}": value for name in names for what, value in (
        ("PORT", "tcp://10.0.0.1:3000"), ("SERVICE_HOST", "10.0.0.1"), ("PORT_3000_TCP_ADDR", "10.0.0.1"))}
    for more in ([], [re.sub(r"^[^,]+\.hearsay\b", "localhost", a).replace("$(NAMESPACE)", "home") for a in pod["args"]]):
        checks_out([*entry(), *more], tmp_path, env)


@pytest.mark.long
@pytest.mark.skipif(SLOW, reason="no broker takes part")
def test_the_source_is_packed_alike(tmp_path):
    # Broken if two people who pack one commit cannot compare what they have.
    archives = []
    for time in ("a", "b"):
        folder = tmp_path / time
        folder.mkdir()
        subprocess.run(["make", "-s", "dist", f"DIST={folder}"], cwd=ROOT, env=clean_env(), check=True, timeout=60)
        [archive] = glob.glob(f"{folder}/hearsay-*.tar.gz")
        with open(archive, "rb") as f:
            archives.append(f.read())
    assert archives[0] == archives[1] and len(archives[0]) > 100000
