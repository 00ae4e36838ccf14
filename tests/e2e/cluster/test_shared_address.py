"""`hearsay invite --shared-address`, with the real keepalived on hosts in network namespaces. The commands come from the guide.

With `pytest -s`, test_the_address_follows_every_fault prints the times of BENCH.md.
"""

import contextlib
import json
import os
import re
import select
import signal
import socket
import ssl
import threading
import time

import pytest

from support.cluster import hearsay, wait_for
from support.disk import preload
from support.fleet import Fleet
from support.journeys import DATA, SHARED, needs_keepalived
from support.lan import Lan
from support.machines import AS_SERVICE, HAS_USERS, from_guide

pytestmark = pytest.mark.loopback_only
FAILOVER, CLUSTER = "docs/guides/FAILOVER.md", "docs/operation/CLUSTER.md"
OURS, THEIRS = "etc/keepalived/hearsay.conf", "etc/keepalived/keepalived.conf"
DEVICES, MOVE_S, MOVE_FROM_HANGING_DISK_S = 200, 5, 15
READY, LACKS_HISTORY = 160, 110  # priorities of keepalived
# In memory, a disk can be filled, and the syncs of other tests do not delay the broker.
DISK = "mkdir -p /var/lib/hearsay; mount -t tmpfs -o size=128m,mode=750 disk /var/lib/hearsay"
FILL = "fallocate -l $(df -B1 --output=avail /var/lib/hearsay | tail -1) /var/lib/hearsay/filler || cat /dev/zero > /var/lib/hearsay/filler || true"
WITH_SHIM = "export LD_PRELOAD=/run/disk_shim.so DISK_SHIM=/run/disk\n"
WRITABLE = "/readyz?for=publishes"


def report(text):
    print(f"failover at {time.strftime('%X')}: {text}")


def add_hosts(lan, first_address="192.168.1.11"):
    return lan.add("broker1.lan", first_address), lan.add("broker2.lan", "192.168.1.12")


def add_device_user(first, house):
    """Returns the password, and gives the house the authority's certificate."""
    house.write("home/ca.crt", first.run("cat /var/lib/hearsay/tls/ca.crt"))
    return first.run(f"hearsay user add device --publish '#' --subscribe '#' {DATA} 2> /dev/null").split()[-1]


class Pair:
    """Two brokers with a shared address, and their devices. Each fault ends with two brokers that are ready."""

    def __init__(self, lan):
        self.first, self.second = self.hosts = add_hosts(lan)
        self.house = lan.add("house.lan", "192.168.1.20")
        lan.point("mqtt.lan", SHARED)
        for host in self.hosts:
            host.run(DISK)
            preload(host.folder / "run", "disk_shim.c")
        self.first.run("hearsay init --service --tls --host broker1.lan; systemctl start hearsay")
        self.password = add_device_user(self.first, self.house)
        self.first.run(
            f"for _ in $(seq 16); do head -c 750000 /dev/urandom | base64 -w 0; echo; done | hearsay publish {DATA} --topic past --lines"
        )
        set_up, show = from_guide(FAILOVER, "Add a second broker")
        assert "warning" not in self.first.run(WITH_SHIM + set_up)
        self.changes, self.is_over = [(0, set())], threading.Event()
        threading.Thread(target=self.watch_address, daemon=True).start()
        self.wait_for_holders({self.first})
        self.wait_for_priority(self.second, READY)
        assert all(text in self.first.run(show) for text in ("192.168.1.12:3000", f"{SHARED}/32"))
        self.fleet = Fleet(self.house, DEVICES, "ca.crt", self.password, "mqtt.lan", SHARED)
        wait_for(lambda: len(self.fleet.reports["subscribed"]) == DEVICES, 60, "the subscriptions")
        self.fleet.start_publishing()
        self.wait_until_served(time.monotonic())

    def close(self):
        self.is_over.set()

    # ---- the address ----

    def watch_address(self):
        while not self.is_over.wait(0.02):
            holders = {host for host in self.hosts if host.has_address(SHARED)}
            if holders != self.changes[-1][1]:
                self.changes.append((time.monotonic(), holders))

    def wait_for_holders(self, hosts):
        wait_for(lambda: self.changes[-1][1] == hosts, 30, f"the address at {[host.name for host in hosts]}")
        return self.changes[-1][0]

    def wait_for_one_holder(self):
        wait_for(lambda: len(self.changes[-1][1]) == 1, 30, "one holder of the address")
        return self.changes[-1][0]

    def roles(self):
        """Returns the holder of the address, and the other host."""
        self.wait_for_one_holder()
        return self.hosts if self.first in self.changes[-1][1] else self.hosts[::-1]

    def wait_until_served(self, since):
        wait_for(lambda: time.sleep(0.2) or self.fleet.served_at(since), 60, "an acknowledgement for each device")
        return self.fleet.served_at(since)

    def record(self, fault, began, moved, limit_s=MOVE_S):
        served = self.wait_until_served(moved)
        report(f"{fault:46} address {moved - began:4.1f} s    all devices {served - began:4.1f} s")
        assert 0 < moved - began < limit_s, fault

    def check_move(self, fault, cause, to, limit_s=MOVE_S):
        began = time.monotonic()
        cause()
        self.record(fault, began, self.wait_for_holders({to}), limit_s)

    def wait_for_priority(self, host, priority):
        """The address can move to a host only when its keepalived has noticed that the broker is back."""
        wait_for(
            lambda: re.findall(r"priority from \d+ to (\d+)", host.read("run/keepalived.log"))[-1:] == [str(priority)],
            60,
            f"the priority {priority} at {host.name}",
        )

    @contextlib.contextmanager
    def address_stays(self):
        """A host that wants the address takes it within 2 s, so the devices publish for that long after the block."""
        before = self.changes[-1]
        yield
        self.wait_until_served(time.monotonic() + 1)
        assert self.changes[-1] == before

    # ---- the faults ----

    def slow_down_disk(self):
        holder, _ = self.roles()
        with self.address_stays():
            holder.write("run/disk", "fsync-crawls")
            for _ in range(4):
                began = time.monotonic()
                holder.run(f"hearsay publish {DATA} --topic slow --timeout 60s 1")
                assert time.monotonic() - began > 5
            holder.write("run/disk", "")

    def hang_disk(self):
        holder, other = self.roles()
        self.check_move(
            "its disk hangs", lambda: holder.write("run/disk", "fsync-waits"), other, MOVE_FROM_HANGING_DISK_S
        )
        with self.address_stays():
            holder.write("run/disk", "")
            self.wait_for_priority(holder, READY)

    def pull_cable(self):
        holder, other = self.roles()
        self.check_move("the cable is pulled", lambda: holder.plug(False), other)
        with self.address_stays():
            holder.plug(True)

    def cut_power(self):
        holder, other = self.roles()
        self.check_move("the power is cut", holder.power_off, other)
        with self.address_stays():
            holder.power_on()
            holder.run("systemctl start keepalived; systemctl start hearsay")
            self.wait_for_priority(holder, READY)

    def kill_broker(self):
        holder, other = self.roles()
        self.check_move("the broker is killed", holder.kill_broker, other)
        holder.run("systemctl start hearsay")
        self.wait_for_priority(holder, READY)

    def stall_broker(self):
        holder, other = self.roles()
        self.check_move("the broker stalls", lambda: holder.signal_broker(signal.SIGSTOP), other)
        holder.signal_broker(signal.SIGCONT)
        self.wait_for_priority(holder, READY)

    def fill_disk(self):
        holder, other = self.roles()
        self.check_move("its disk is full", lambda: holder.run(FILL), other)
        holder.run("rm /var/lib/hearsay/filler")
        self.wait_for_priority(holder, READY)

    def separate(self):
        """The devices follow the newer holder, so the other one publishes their wills."""
        holder, _ = self.roles()
        for host in self.hosts:
            host.isolate(True)
        self.wait_until_served(self.wait_for_holders(set(self.hosts)))
        wait_for(lambda: time.sleep(0.5) or "offline" in self.states(holder).values(), 60, "a false will")
        began = time.monotonic()
        for host in self.hosts:
            host.isolate(False)
        self.record("the two meet after a separation", began, self.wait_for_one_holder())

    def replace_first(self):
        """The first host comes back with nothing but the packages, and gets the history too slowly to become ready."""
        first, second = self.hosts
        first.run("systemctl stop keepalived")
        self.wait_until_served(self.wait_for_holders({second}))
        self.wait_until_copied(self.fleet.acknowledged())  # a message that only one disk has is lost with that disk
        first.power_off()
        first.power_on()
        first.run(
            f"umount /var/lib/hearsay; {DISK}; rm /etc/keepalived/*; cp /usr/share/hearsay/hearsay.conf /etc/hearsay"
        )
        first.run(
            f"nft add table inet slow; nft add chain inet slow in '{{ type filter hook input priority 0; }}'\n"
            f"nft add rule inet slow in ip saddr {second.address} meta l4proto tcp limit rate over 120 kbytes/second drop"
        )
        with self.address_stays():
            second.run(*from_guide(FAILOVER, "Replace a machine"))
            self.wait_for_priority(first, LACKS_HISTORY)

        self.check_move("its disk is full, and the other lacks history", lambda: second.run(FILL), first)
        assert (second.status_of("/readyz"), second.status_of(WRITABLE)) == ("200", "503")
        with self.address_stays():
            second.kill_broker()
        assert (first.status_of("/readyz"), first.status_of(WRITABLE)) == ("503", "200")

        second.run("rm /var/lib/hearsay/filler; systemctl start hearsay")
        first.run("nft delete table inet slow")
        for host in self.hosts:
            self.wait_for_priority(host, READY)
        self.wait_until_served(time.monotonic())

    def upgrade(self):
        for role, host in zip(("holder", "other broker"), self.roles()):
            began = time.monotonic()
            host.run(*from_guide(CLUSTER, "Upgrade"))
            self.wait_for_priority(host, READY)
            report(
                f"{'the ' + role + ' is upgraded':64}all devices {self.wait_until_served(time.monotonic()) - began:4.1f} s"
            )

    # ---- the promises ----

    def export(self, host, topics):
        lines = host.run(f"hearsay export {DATA} --topic '{topics}' --quiet").splitlines()
        return [record for record in map(json.loads, lines) if "topic" in record]

    def wait_until_copied(self, messages):
        for host in self.hosts:
            wait_for(
                lambda: {(int(m["topic"].split("/")[1]), int(m["body"])) for m in self.export(host, "readings/#")}
                >= messages,
                30,
                f"all acknowledged messages in the log of {host.name}",
            )

    def states(self, host):
        """Returns the retained state of each device, as a new subscriber gets it."""
        lines = host.run(f"mosquitto_sub -u device -P {self.password} -t 'states/#' -v -C {DEVICES} -W 30")
        return dict(line.split() for line in lines.splitlines())

    def check_promises(self):
        fleet = self.fleet
        fleet.stop_publishing()
        wait_for(fleet.is_done, 30, "the last acknowledgements")
        messages = self.fleet.acknowledged()
        self.wait_until_copied(messages)
        try:
            wait_for(lambda: set(fleet.received()) >= messages, 30, "all acknowledged messages at their subscribers")
        finally:
            report(
                f"{len(messages)} messages: {len(messages - set(fleet.received()))} missing, "
                f"{len(fleet.received()) - len(set(fleet.received()))} repeats"
            )
        assert sum(not is_present for _, _, is_present in fleet.reports["connected"]) == DEVICES, "a session was lost"
        for host in self.hosts:
            wait_for(
                lambda: list(self.states(host).values()) == ["online"] * DEVICES,
                30,
                f"all devices online at {host.name}",
            )


@pytest.mark.long
@needs_keepalived
def test_the_address_follows_every_fault(tmp_path):
    # Broken if the address moves late, leaves the only broker that can serve, or a device loses a message, its session or its state.
    with Lan(tmp_path) as lan, contextlib.closing(Pair(lan)) as pair:
        pair.slow_down_disk()  # these two come first, because a restarted broker has no shim
        pair.hang_disk()
        pair.pull_cable()
        pair.cut_power()
        pair.kill_broker()
        pair.stall_broker()
        pair.fill_disk()
        pair.separate()
        pair.replace_first()
        pair.upgrade()
        pair.check_promises()


@pytest.mark.long
@needs_keepalived
def test_the_old_brokers_address_becomes_the_shared_one(tmp_path):
    # Broken if a device that knows the old address or name has to change, or loses its session.
    with Lan(tmp_path) as lan:
        first, second = add_hosts(lan, SHARED)
        house = lan.add("house.lan", "192.168.1.20")
        first.run("hearsay init --service --tls --host broker1.lan")
        first.add_options(
            f'[listener "old"]\naddress = {SHARED}:1884\n[listener "private"]\naddress = 127.0.0.1:1885\n'
        )
        first.run("systemctl start hearsay; apt install keepalived; ssh 192.168.1.12 apt install keepalived")
        login = f"-u device -P {add_device_user(first, house)} -q 1 -t lamp"
        lamp = f"mosquitto_sub -h broker1.lan -p 8883 --cafile ca.crt {login} -i lamp -c"
        house.run(f"{lamp} -E")
        [invite] = from_guide(FAILOVER, "Keep the old broker's address")
        assert "give this machine a new address" in first.run(invite, fails=True)

        first.run(f"ip address delete {SHARED}/24 dev eth0; ip address add 192.168.1.11/24 dev eth0")
        assert "name that with --host" in first.run(invite.replace("--host 192.168.1.11", ""), fails=True)
        assert "warning" not in first.run(invite)
        first.run("".join(re.findall(".*systemctl.*\n", from_guide(FAILOVER, "Add a second broker")[0])))
        wait_for(lambda: first.has_address(SHARED), 30, "the address")
        house.run(f"mosquitto_pub -h {SHARED} -p 1884 {login} -m on; ! nc -z {SHARED} 1885")
        second.wait_until_ready()
        wait_for(lambda: '"on"' in second.run(f"hearsay export {DATA} --topic lamp --quiet"), 30, "the copy")

        first.power_off()
        wait_for(lambda: second.has_address(SHARED), 30, "the move")
        house.run(f"mosquitto_pub -h {SHARED} -p 1884 {login} -m off; ! nc -z {SHARED} 1885")
        assert house.run(f"{lamp} -C 2 -W 30") == "on\noff\n"


@pytest.mark.long
@needs_keepalived
def test_an_ipv6_address_moves(tmp_path):
    # Broken if keepalived refuses the configuration for IPv6, or a broker does not listen at an address that it gets later.
    with Lan(tmp_path) as lan:
        first, second = lan.add("broker1.lan", "fd00::11"), lan.add("broker2.lan", "fd00::12")
        first.run("hearsay init --service --host broker1.lan; systemctl start hearsay")
        first.run(from_guide(FAILOVER, "Add a second broker")[0].replace(SHARED, "fd00::10"))
        second.wait_until_ready()
        first.kill_broker()
        first.run("for _ in $(seq 150); do curl -sf -m 1 '[fd00::10]:1883/readyz' && exit; sleep 0.2; done; exit 1")


@pytest.mark.ci
def test_a_check_does_not_wait_behind_handshakes(cluster, tmp_path):
    # Broken if a broker at which all devices connect at once seems to stall, so that the address moves to and fro for ever.
    assert hearsay("tls", "init", "--host", "localhost", cwd=tmp_path).returncode == 0
    [broker] = cluster.make(
        1,
        args=[
            "--shared-address",
            SHARED,
            "--listen",
            "8883",
            "--tls-cert",
            f"{tmp_path}/tls/localhost.crt",
            "--tls-key",
            f"{tmp_path}/tls/localhost.key",
        ],
    )
    hello = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        ssl.create_default_context().wrap_bio(ssl.MemoryBIO(), hello, server_hostname="localhost").do_handshake()
    with contextlib.ExitStack() as stack, select.epoll() as answers:

        def connect(port, request):
            connection = stack.enter_context(socket.create_connection(("127.0.0.1", port)))
            answers.register(connection, select.EPOLLIN | select.EPOLLONESHOT)
            connection.sendall(request)
            return connection

        devices, hello = [connect(8883, b"") for _ in range(DEVICES)], hello.read()
        check = connect(broker.port, b"")
        wait_for(lambda: len(os.listdir(f"/proc/{broker.pid}/fd")) > DEVICES + 1, 30, "the connections")
        broker.pause()
        for device in devices:
            device.sendall(hello)
        check.sendall(b"GET /readyz HTTP/1.0\r\n\r\n")
        broker.resume()
        order = [
            answers.poll(30, 1)[0][0] for _ in range(DEVICES + 1)
        ]  # epoll reports sockets in the order of their answers
        assert order.index(check.fileno()) < DEVICES / 2
    assert broker.http("GET", "/readyz?for=publish").status == 400


# ---- the commands alone ----

INVITE = f"hearsay invite broker2.lan --service --shared-address {SHARED}"


def files_of(host):
    return host.run("find /etc/hearsay /etc/keepalived /var/lib -type f ! -path '*/data/*' -exec sha256sum {} + | sort")


def check_refusal(host, command, words):
    before = files_of(host)
    assert words in host.run(command, fails=True)
    assert files_of(host) == before


@pytest.fixture
def hosts(tmp_path, own_network):
    """Two hosts with keepalived's folder. The first has a broker with TLS, which does not run."""
    with Lan(tmp_path) as lan:
        first, second = add_hosts(lan)
        first.run(
            "hearsay init --service --tls --host broker1.lan; apt install keepalived; ssh broker2.lan apt install keepalived"
        )
        yield first, second


@pytest.mark.ci
def test_another_configuration_of_keepalived_is_never_overwritten(hosts):
    # Broken if a command changes a file that the operator has written, or leaves half of its work behind.
    first, second = hosts
    join = f"hearsay join --service < {first.folder}/home/invitation"
    for host, command in (first, f"{INVITE} > invitation"), (second, join):
        host.write(THEIRS, "vrrp_instance router {\n}\n# include /etc/keepalived/hearsay.conf\n")
        check_refusal(host, command, "add the line 'include /etc/keepalived/hearsay.conf'")
        theirs = host.read(THEIRS) + "  include /etc/keepalived/hearsay.conf\n"
        host.write(THEIRS, theirs)
        host.write(OURS, "vrrp_instance mine {\n}\n")
        check_refusal(host, command, "never overwritten")
        host.run(f"rm /{OURS}; mount -t tmpfs -o size=4k full /etc/keepalived; cp {host.folder}/{THEIRS} /{THEIRS}")
        check_refusal(host, command, "No space left")
        assert "restart keepalived" in host.run(f"umount /etc/keepalived; {command}")
        assert host.read(THEIRS) == theirs and SHARED in host.read(OURS)
        assert (host.folder / OURS).stat().st_uid == 0

    said = first.run("hearsay invite broker2.lan --service | ssh broker2.lan hearsay join --service")
    assert "keepalived" not in said and f"shared-address = {SHARED}" in second.read("etc/hearsay/hearsay.conf")
    first.run(INVITE.replace(SHARED, "192.168.1.9") + " | ssh broker2.lan hearsay join --service")
    assert all("192.168.1.9\n" in host.read(OURS) and host.read(THEIRS) == theirs for host in hosts)
    assert "goes on taking it" in first.run(
        "sed -i /^shared-address/d /etc/hearsay/hearsay.conf\n"
        "hearsay invite broker2.lan --service | ssh broker2.lan hearsay join --service"
    )


@pytest.mark.ci
def test_an_address_that_cannot_be_shared_is_refused(hosts):
    # Broken if the commands set up a failover that cannot work, or change a file before they refuse.
    first, second = hosts
    for address, words in {
        "mqtt.lan": "--alias",
        f"{SHARED}/24": "without prefix",
        "127.0.0.2": "free address",
        "224.0.0.18": "free address",
        "''": "not empty",
        "10.0.0.1": "network of broker1.lan",
        "fd00::1": "network of broker1.lan",
        "192.168.1.255": "network of broker1.lan",
        "192.168.1.0": "network of broker1.lan",
        "192.168.1.11": "--host",
        "192.168.1.12": "its own address",
    }.items():
        check_refusal(first, INVITE.replace(SHARED, address), words)
    for guest in "10.0.0.2", "broker1.lan:3100":
        check_refusal(first, INVITE.replace("broker2.lan", guest), "cannot take over")
    check_refusal(first, f"{INVITE} --alias 'a b'", "--alias 'a b'")
    check_refusal(first, "hearsay invite broker2.lan --service --alias mqtt.lan", "give --shared-address")
    check_refusal(
        first,
        f"mkdir -p -m 700 /run/private; cp /run/bin/hearsay /run/private; /run/private/{INVITE}",
        "as the user nobody",
    )
    (first.folder / "run/private/hearsay").unlink()
    assert "--host" in first.run(
        "hearsay broker --check-config --host 192.168.1.11 --shared-address 192.168.1.11", fails=True
    )
    assert "write one address" in first.run("hearsay broker --check-config --shared-address mqtt.lan", fails=True)

    second.write("home/invitation", first.run(f"{INVITE} 2> /dev/null"))
    check_refusal(second, "hearsay join --container < invitation", "container")
    assert "apt install keepalived" in second.run(
        "rmdir /etc/keepalived; hearsay join --service < invitation", fails=True
    )
    second.run("mkdir /etc/keepalived; ln -s nowhere /etc/keepalived/keepalived.conf")
    check_refusal(second, "hearsay join --service < invitation", "cannot read")
    second.run("rm /etc/keepalived/*; ip link set eth0 down; ip link set eth0 name '#lan' up")
    check_refusal(second, "hearsay join --service < invitation", "rename the interface")
    second.run("ip link set '#lan' down; ip link set '#lan' name eth0 up; ip address flush dev eth0")
    check_refusal(second, "hearsay join --service < invitation", "not an address of this machine")

    said = first.run("hearsay invite 10.0.0.2 --service | hearsay join --dir far")
    assert "does not get the shared address" in said and "shared-address" not in first.read("home/far/hearsay.conf")


@pytest.mark.ci
def test_brokers_in_folders_share_an_address_and_its_names(hosts):
    # Broken if root's work for another user leaves keepalived's files to that user, or a certificate or allowed-hosts lacks a name.
    first, second = hosts
    first.run(
        "hearsay init --dir /run/own --tls --host broker1.lan; sed -i '1i allowed-hosts = localhost' /run/own/hearsay.conf\n"
        "chown -R hearsay: /run/own"
    )
    invite = f"hearsay invite broker2.lan --dir /run/own --shared-address {SHARED} --alias mqtt.lan"
    if HAS_USERS:
        check_refusal(first, f"cd /; {AS_SERVICE} {invite} | cat", "sudo")
    first.run(f"{invite} | ssh broker2.lan hearsay join --dir /run/own")
    for host in hosts:
        names = host.run(f"openssl x509 -noout -ext subjectAltName -in /run/own/tls/{host.name}.crt")
        assert "DNS:mqtt.lan" in names and f"IP Address:{SHARED}" in names
        assert "allowed-hosts = mqtt.lan" in host.read("run/own/hearsay.conf")
        assert (host.folder / OURS).stat().st_uid == 0 and host.read(OURS).count("user nobody") == 2
    assert "does not name mqtt2.lan" in second.run(
        f"{invite.replace('broker2', 'broker1')} --alias mqtt2.lan > /dev/null"
    )
