"""Names that have no address yet, lead to this machine alone, or lead elsewhere after a restart.

Each story runs in namespaces of its own, with loopback as the only network and its own /etc/hosts.
"""

import os
import re
import socket
import subprocess
import sys
import tempfile
import time

import pytest
import yaml

from support import bridges
from support.cluster import ROOT, Cluster, free_ports, hearsay, wait_for
from support.disk import cannot

NAME = "broker1.example.org"


def write_hosts(domain=".example.org", **hosts):
    with open("/etc/hosts", "w") as f:
        f.write("127.0.0.1 localhost\n")
        f.writelines(f"{ip} {name}{domain}\n" for name, ip in hosts.items())


def said(broker, *texts):
    wait_for(lambda: all(t in broker.stderr() for t in texts), 15, f"{texts} in the log")


def a_name_that_leads_home(cluster):
    # Broken if a cluster never forms on a stock Debian, and nobody is told why.
    write_hosts(broker1="127.0.1.1")
    b = cluster.add(free_ports(1)[0], host=NAME, bind="127.0.0.1").start()
    said(b, f"--host '{NAME}' resolves to 127.0.1.1:", "/etc/hosts")
    for host in ("localhost", "127.0.0.1"):
        quiet = cluster.add(free_ports(1)[0], host=host).start()
        assert "/etc/hosts" not in quiet.stderr()


def a_name_that_comes_late(cluster):
    # Broken if a broker ends because its container has no network yet, or cannot be stopped then.
    write_hosts()
    b = cluster.add(free_ports(1)[0], host=NAME, bind="127.0.0.1").start(ready=False)
    said(b, f"--host '{NAME}' has no address yet")
    assert b.stop() == 0
    b.start(ready=False)
    wait_for(lambda: b.stderr().count("has no address yet") == 2, 15, "the second start")
    write_hosts(broker1="10.9.0.1")
    b.wait_ready()
    assert "/etc/hosts, or give" not in b.stderr()


def zones(cluster):
    # Broken if the zone of an address is dropped, and others are told to look at the rest of it.
    port = str(free_ports(1)[0])
    done = hearsay("broker", "--host", "fe80::1%lo", "--port", port, cwd=cluster.folder)
    assert done.returncode == 1 and "with a zone" in done.stderr, done
    b = cluster.add(int(port), args=["--join", "[fe80::1%lo]:3000"]).start()
    said(b, "the peer fe80::1%lo is left out")


def a_peers_file_that_is_missing(cluster):
    # Broken if --join needs a peers file, or if a mistyped one is silent.
    port = free_ports(1)[0]
    peers = ["--peers", "none.csv"]
    done = hearsay("broker", "--port", str(port), *peers, cwd=cluster.folder)
    assert done.returncode == 1 and "none.csv" in done.stderr, done
    first = cluster.add(port).start()
    b = cluster.add(free_ports(1)[0], args=[*peers, "--join", f"127.0.0.1:{port}"]).start()
    said(b, "peers file 'none.csv'")
    wait_for(lambda: first.metric("links_open") == 1, 15, "a link")


def the_peers_file_that_is_read(cluster):
    # Broken if a broker that was started in the wrong folder does not say where it looked.
    port = free_ports(1)[0]
    cluster.write_peers([port])
    first = cluster.add(port).start()
    said(first, f"peers file {cluster.folder}/globalState.csv: it names 1 broker\n")
    os.remove(f"{cluster.folder}/globalState.csv")
    first.restart()
    said(first, f"there is no peers file {cluster.folder}/globalState.csv: ")


def no_word_about_a_peers_file(cluster):
    # Broken if a broker that is alone, or has joined another, talks about a file that it has never had.
    ports = free_ports(2)
    first = cluster.add(ports[0]).start()
    second = cluster.add(ports[1], args=["--join", f"127.0.0.1:{ports[0]}"]).start()
    cluster.wait_linked()
    second.args = []
    for broker in first, second:
        broker.restart()
    assert not re.search("globalState|peers file", first.stderr() + second.stderr())


def all_brokers_move(cluster):
    # Broken if brokers that all have other addresses after a restart never meet again.
    write_hosts(a="10.9.0.1", b="10.9.0.2")
    port = free_ports(1)[0]
    a = cluster.add(port, host="a.example.org", args=["--join", f"b.example.org:{port}"])
    b = cluster.add(port, host="b.example.org")
    a.log, b.log = a.log + ".a", b.log + ".b"
    a.ip, b.ip = "10.9.0.1", "10.9.0.2"
    b.start()
    a.start()
    wait_for(lambda: b.metric("links_open") == 1, 15, "a link")
    receipt = a.publish("t", "before")
    a.stop()
    b.stop()
    a.args = []
    write_hosts(a="10.9.0.3", b="10.9.0.4")
    a.ip, b.ip = "10.9.0.3", "10.9.0.4"
    a.start(ready=False)
    b.start(ready=False)
    a.wait_ready(40)
    wait_for(lambda: a.metric("links_open") == 1, 40, "a link at the new addresses")
    wait_for(lambda: receipt["id"] in [m["id"] for m in b.read_all("t")], 15, "the message")


def the_brokers_of_the_compose_file(cluster):
    # Broken if the containers of packaging/compose.yaml do not find each other, or not again after Docker gave
    # each the address of another.
    with open(f"{ROOT}/packaging/compose.yaml") as f:
        services = yaml.safe_load(f)["services"]
    names = sorted(services)
    assert len(names) == 3
    for i, name in enumerate(names):
        args = services[name]["command"]
        assert args[:2] == ["--host", name]
        cluster.add(3000, host=name, args=args[2:]).log += name
    for turn in range(2):
        ips = [f"10.9.0.{(i + turn) % 3 + 1}" for i in range(3)]
        write_hosts(**dict(zip(names, ips)), domain="")
        for broker, ip in zip(cluster.brokers, ips):
            broker.ip = ip
            broker.start(ready=False)
        for broker in cluster.brokers:
            broker.wait_ready(40)
        wait_for(lambda: all(b.metric("links_open") == 2 for b in cluster.brokers), 40, "all links")
        cluster.brokers[turn].publish("t", f"turn {turn}")
        for broker in cluster.brokers:
            wait_for(lambda: len(broker.read_all("t")) == turn + 1, 15, "the messages")
            broker.stop()


def a_lookup_without_an_answer(cluster):
    # Broken if a broker that is told to stop waits for a name server that says nothing.
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as server:
        server.bind(("127.0.0.1", 53))
        b = cluster.add(free_ports(1)[0], args=["--join", "silent.example.org:3000"])
        b.start(ready=False)
        assert server.recv(512)
        wait_for(lambda: "listening on" in b.stderr(), what="the start")  # until then, SIGTERM kills the process
        began = time.monotonic()
        code = b.stop()
        assert code == 0, f"exit code {code}: {b.stderr()}"
        assert time.monotonic() - began < 3


def localhost_within_a_container(cluster):
    # Broken if a broker that others reach by its name is not there for who asks for localhost; or if
    # it takes that from another broker on the same port.
    write_hosts(broker1="10.9.0.1")
    port = free_ports(1)[0]
    first = cluster.add(port).start()
    b = cluster.add(port, host=NAME)
    b.ip, b.log = "10.9.0.1", b.log + ".named"
    b.start()
    said(b, "not reachable as localhost")
    first.stop()
    b.stop()
    b.start()
    b.ip = "127.0.0.1"
    assert b.publish("t", "from within")["id"]


def a_bridge_tries_every_address(cluster):
    with open("/etc/hosts", "w") as f:
        f.writelines(f"10.9.0.{i} {NAME}\n" for i in (1, 2, 3))
    hub = cluster.add(free_ports(1)[0], host="10.9.0.2", bind="10.9.0.2").start()
    site = bridges.start(cluster, bridges.section(f"mqtt://{NAME}:{hub.port}", "out = t"))
    bridges.wait_until(site, state="up", failures=0)
    bridges.configure(site, bridges.section(f"mqtts://{NAME}:{hub.port}", "out = t"))
    wait_for(lambda: bridges.reports(site)["up"]["failures"] > 1, what="two rounds")
    assert "was refused" not in bridges.reports(site)["up"]["last_error"], "the last address hides the error of the server"


STORIES = [a_bridge_tries_every_address, a_name_that_leads_home, a_name_that_comes_late, zones, a_peers_file_that_is_missing,
           the_peers_file_that_is_read, no_word_about_a_peers_file, all_brokers_move, the_brokers_of_the_compose_file,
           a_lookup_without_an_answer, localhost_within_a_container]


@pytest.mark.long
@pytest.mark.parametrize("story", [s.__name__ for s in STORIES])
def test_names(story):
    spaces = ["unshare", "-rnm"]
    if subprocess.run([*spaces, "true"], capture_output=True).returncode != 0:
        cannot("no namespaces here; run as root, or allow user namespaces")
    done = subprocess.run([*spaces, sys.executable, __file__, story], capture_output=True,
                          text=True, timeout=200)
    assert done.returncode == 0, done.stdout + done.stderr


def main(name):
    with tempfile.TemporaryDirectory() as folder:
        hosts = f"{folder}/hosts"
        with open(hosts, "w"):
            pass
        resolver = f"{folder}/resolv.conf"
        with open(resolver, "w") as f:
            f.write("nameserver 127.0.0.1\n")
        subprocess.run(["mount", "--bind", hosts, "/etc/hosts"], check=True)
        subprocess.run(["mount", "--bind", resolver, "/etc/resolv.conf"], check=True)
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        for i in range(1, 5):
            subprocess.run(["ip", "address", "add", f"10.9.0.{i}/32", "dev", "lo"], check=True)
        write_hosts()
        cluster = Cluster(folder)
        try:
            next(s for s in STORIES if s.__name__ == name)(cluster)
        finally:
            problems = cluster.close()
            subprocess.run(["umount", "/etc/hosts", "/etc/resolv.conf"], check=True)
        assert not problems, problems


if __name__ == "__main__":
    main(sys.argv[1])
