"""While one of two brokers is well, every duty resumes there within 30 s, and it reports the other one."""

import json
import os
import re
import subprocess
import time
import urllib.request

import pytest

from support import browser_page, groups, mqtt, npm
from support.cluster import SLOW, free_ports, hearsay, pause, wait_for
from support.disk import MiB, Shim, SmallDisk
from support.endpoint import Endpoint
from support.hooks import hook, reports, start, write
from support.messages import bodies
from support.reloading import reload

pytestmark = pytest.mark.loopback_only

PROMISE_S, HEARTBEAT_S, STOP_S = 30, 25, 5
WRITABLE = "/readyz?for=publishes"
LEAK = '[alarm "leak"]\ntopic = cellar/+\nwhen = value() = 1\n'
# How the healthy broker describes each illness.
HEALTH = {
    "dead": "unreachable",
    "stalled": "unreachable",
    "behind": "behind",
    "full": "cannot store",
    "read-only": "cannot store",
    "hanging": "cannot store",
}


def wait_until_none(missing, deadline):
    """`missing()` returns what has not happened yet."""
    while (left := missing()) and time.monotonic() < deadline:
        pause(0.25)
    assert not left


def is_writable(broker):
    return hearsay("health", "--writable", "--host", broker.ip, "--port", str(broker.port)).returncode == 0


class Pair:
    """Two brokers. The one that will fall ill starts first, so it runs the alarms and hooks."""

    def __init__(self, cluster, is_coordinator_ill, options=""):
        self.cluster, self.phone, self.shim = cluster, Endpoint(cluster), Shim(cluster.folder)
        hooks = hook("door", self.phone.url, topic="door") + hook("phone", self.phone.url, topic="$alarms/#")
        write(cluster, "hearsay.conf", "self-alarms = yes\n" + options + LEAK + hooks)
        subprocess.run("ip link set lo mtu 1500 gso_max_segs 1".split(), check=True)  # for throttle_link()
        low, high = map(self.add_broker, free_ports(2))
        self.ill, self.well = (high, low) if is_coordinator_ill else (low, high)
        self.highest, self.address = high, f"127.0.0.1:{self.ill.port}"
        self.disk = SmallDisk(self.ill.data, 160 * MiB)
        cluster.closers += [self.shim.work, self.disk.close]

        self.ill.env = self.shim.env()
        self.ill.start()
        wait_for(lambda: self.runs_sections(self.ill), 20, "the sections")
        self.well.args += ["--join", self.address]
        self.well.start()
        self.wait_until_well()
        wait_for(lambda: self.runs_sections(self.ill), 20, "the sections to stay")

    def add_broker(self, port):
        """Clients use another address than the peer does, so that a throttled link does not slow them down."""
        flags = ["--config", "hearsay.conf", "--disk-reserve", "8M", "--listen", f"127.0.0.2:{port}"]
        broker = self.cluster.add(port, args=flags)
        broker.ip = "127.0.0.2"
        return broker

    @staticmethod
    def runs_sections(broker):
        return {name for name, report in reports(broker).items() if report["state"] == "up"} >= {
            "leak",
            "door",
            "phone",
        }

    def throttle_link(self):
        rules = "add table ip slow; add chain ip slow in { type filter hook input priority 0; }"
        for port in f"dport {self.ill.port}", f"sport {self.well.port}":
            rules += f"; add rule ip slow in ip saddr 127.0.0.1 ip daddr 127.0.0.1 tcp {port}"
            rules += " limit rate over 120 kbytes/second drop"
        subprocess.run(["nft", rules], check=True)

    def cause(self, illness):
        """Returns the cure."""
        if illness == "dead":
            self.ill.kill()
            return self.ill.start
        if illness == "stalled":
            self.ill.pause()
            return self.ill.resume
        if illness == "behind":
            self.throttle_link()
            for _ in range(64):  # the link needs over two minutes for these
                self.well.publish("pictures", os.urandom(MiB // 4))
            return lambda: subprocess.run(["nft", "delete table ip slow"], check=True)
        if illness == "full":
            self.disk.eat(leave=2 * MiB)
            return self.disk.give_back
        self.shim.fail({"read-only": "read-only", "hanging": "fsync-waits"}[illness])
        return self.shim.work

    def wrong_views(self, health):
        """Returns the views of the healthy broker that do not show this health for the other one."""
        members = [member.get("health") for member in self.well.cluster()["members"] if not member["self"]]
        if members != [health]:
            return {"/cluster": members}
        status = hearsay("status", "--host", self.well.ip, "--port", str(self.well.port)).stdout
        words = set(re.findall(rf"{self.address}.*?(behind|cannot store)", status))
        if re.search(rf"{self.address} +\S+ +\S+ +no ", status):  # the column REACHABLE
            words.add("unreachable")
        if words != {health} - {"ok"}:
            return {"status": status}
        metric = self.well.metric(f'member_ill{{member="{self.address}"}}')
        return {"metric": metric} if metric != (health != "ok") else {}

    def wait_until_well(self):
        wait_until_none(lambda: self.wrong_views("ok"), time.monotonic() + 60)
        self.cluster.wait_coordinator(self.highest, timeout=PROMISE_S)

    def alarms_at_phone(self):
        """Returns the topics whose alarm is on."""
        states = {s["topic"]: s["state"] for s in (json.loads(b) for b in self.phone.accepted() if b.startswith("{"))}
        return [topic for topic, state in states.items() if state == "on"]

    def has_own_alarm(self):
        return any(f"brokers/{self.address}/" in topic for topic in self.alarms_at_phone())


class Duties:
    """Each piece of work has a name that says which duty it needs. `open` holds those that are not done yet."""

    def __init__(self, pair, rounds):
        self.pair, self.open, self.devices = pair, set(), {}
        ill, well = pair.ill, pair.well
        self.members = [mqtt.Client(broker) for broker in (ill, well)]
        for member in self.members:
            pair.cluster.closers.append(member.drop)
            member.paho.on_connect = lambda client, *_: client.subscribe("$share/team/orders", 1)
            assert member.subscribe("$share/team/orders", 1) == [1]
        for when in rounds:
            self.devices[when] = {f"wills/{when}-at-ill": mqtt.Wire(ill), f"wills/{when}-at-well": mqtt.Wire(well)}
            for topic, wire in self.devices[when].items():
                assert wire.connect(topic.encode(), will=topic.encode()) == (0, 0)
                pair.cluster.closers.append(wire.close)
        wait_for(
            lambda: well.publish("orders", "probe") and not any(member.got.empty() for member in self.members),
            what="orders for both members",
        )
        groups.make(well, topic="jobs", lease="1h")
        groups.wait_group(ill, well)
        well.publish("jobs", self.expect("job leased at the ill broker"))
        [self.leased] = groups.take(ill)
        ill.publish("later", self.expect("delayed at the ill broker"), headers={"Hearsay-Delay": "3s"})
        pair.cluster.wait_equal()

    def expect(self, name):
        self.open.add(name)
        return name

    def missing(self):
        well = self.pair.well
        jobs = groups.take(well, wait=1)
        if jobs:
            groups.done(well, *jobs)
        self.open -= {job["body"] for job in jobs} | {will["topic"] for will in well.read_all("wills/%23")}
        self.open -= {*bodies(well, "later"), *self.pair.phone.accepted(), *self.pair.alarms_at_phone()}
        for member in self.members:
            while not member.got.empty():
                self.open.discard(member.next().payload.decode())
        return ", ".join(sorted(self.open))

    def check(self, when):
        well, began = self.pair.well, time.monotonic()
        for topic, wire in self.devices.get(when, {}).items():
            self.expect(topic)
            wire.close()
        well.publish("jobs", self.expect(f"job {when}"))
        well.publish("door", self.expect(f"hook {when}"))
        well.publish(self.expect(f"cellar/alarm-{when}"), "1")
        well.publish("later", self.expect(f"delayed {when}"), headers={"Hearsay-Delay": "100ms"})
        for i in range(12):
            well.publish("orders", self.expect(f"share {when} {i}"))
        wait_until_none(self.missing, began + PROMISE_S)
        print(f"duties {when}: {time.monotonic() - began:.1f} s")


@pytest.mark.long
@pytest.mark.parametrize("role", ["coordinator", "follower"])
@pytest.mark.parametrize("illness", HEALTH)
def test_every_duty_outlasts_every_illness(cluster, illness, role):
    # Broken if an ill broker holds up a duty, the healthy one does not report it, or it does not get its office back.
    pair = Pair(cluster, role == "coordinator")
    duties = Duties(pair, ["unnoticed", "noticed"])
    assert pair.runs_sections(pair.ill)
    cure, began = pair.cause(illness), time.monotonic()
    if illness == "behind":  # that broker can still record results, so its worker keeps the job
        duties.open.remove(duties.leased["body"])
    duties.check("unnoticed")
    wait_until_none(lambda: pair.wrong_views(HEALTH[illness]), began + PROMISE_S)
    cluster.wait_coordinator(pair.well, [pair.well])
    duties.check("noticed")
    if illness == "behind":
        groups.done(pair.ill, duties.leased)
    wait_for(lambda: groups.show(pair.well)["leased"] == 0, what="the end of all leases")
    wait_for(pair.has_own_alarm, 60, "the broker's own alarm")
    assert not pair.wrong_views(HEALTH[illness]) and pair.runs_sections(pair.well)
    if HEALTH[illness] == "cannot store":
        cause = f"{pair.address} cannot store: its disk"
        assert cause in pair.well.stderr() and any(cause in post for post in pair.phone.accepted())
    if illness == "hanging":
        assert "free some" not in pair.ill.stderr() + json.dumps(reports(pair.ill))

    cure()
    pair.wait_until_well()
    duties.check("cured")
    wait_for(lambda: not pair.has_own_alarm(), 60, "the end of the broker's own alarm")


def test_a_coordinator_with_a_hanging_disk_is_passed_over(cluster):
    # Broken if a broker whose syncs do not return passes its checks, or keeps its office and its jobs.
    shim = Shim(cluster.folder)
    cluster.closers.append(shim.work)
    well, ill = cluster.make(2, start=False)
    ill.env, ill.args = shim.env(), ["--disk-timeout", "1s"]
    ill.start(ready=False)
    well.start()
    ill.wait_ready()
    cluster.wait_coordinator(ill)
    groups.make(well, lease="1h", retry="0s")
    groups.wait_group(ill, well)
    shim.fail("fsync-waits")
    well.publish("t/a", "job")
    cluster.wait_coordinator(well, [well])
    assert [job["body"] for job in groups.take(well)] == ["job"]
    assert [member["health"] for member in well.cluster()["members"] if not member["self"]] == ["cannot store"]
    assert [ill.http("GET", path).status for path in ("/healthz", "/readyz", WRITABLE)] == [200, 503, 503]
    assert ill.http("POST", "/topics/a", "refused").status == 507


@pytest.mark.long
def test_a_device_that_waits_for_a_hanging_disk_is_let_go(cluster):
    # Broken if an unanswered publish keeps a device at the ill broker, and holds up its will.
    pair = Pair(cluster, True, "disk-timeout = 3s\n")
    with mqtt.Wire(pair.ill) as wire:
        assert wire.connect(b"sensor", will=b"wills/sensor") == (0, 0)
        pair.cause("hanging")
        wire.send(mqtt.packet(0x32, mqtt.text(b"a") + b"\0\1stuck"))
        wait_for(lambda: pair.well.read_all("wills/%23"), PROMISE_S, "the will")
    assert "this broker's disk hangs" in pair.ill.stderr() and "without DISCONNECT" not in pair.ill.stderr()


@pytest.mark.long
def test_a_share_repeats_no_unstored_message_after_the_cure(cluster):
    # Broken if the member at the ill broker later gets QoS 0 messages that the other member has had.
    pair = Pair(cluster, True)
    at_ill, at_well = Duties(pair, []).members
    cure = pair.cause("full")
    cluster.wait_coordinator(pair.well, [pair.well])
    for i in range(20):
        pair.well.publish("orders", "stored")
    assert all(next_order(at_well) == b"stored" for _ in range(20))
    for i in range(20):
        assert pair.ill.http("POST", "/topics/orders?acks=0", "unstored").status == 200
    assert all(next_order(at_well) == b"unstored" for _ in range(20))
    cure()
    pair.wait_until_well()
    for i in range(128):
        pair.well.publish("orders", "cured")
    assert next_order(at_ill) == b"cured"


def next_order(member):
    while (payload := member.next().payload) == b"probe":
        pass
    return payload


@pytest.fixture(scope="module")
def playwright():
    """A fixture of this scope runs outside the namespace, where npm reaches its registry."""
    npm.install("page")


@pytest.mark.long
def test_the_page_names_a_member_that_cannot_store(playwright, cluster, monkeypatch):
    # Broken if the web UI of the healthy broker says that all is well.
    pair = Pair(cluster, True)
    browser = browser_page.browser.__wrapped__()  # the shared one is outside the namespace
    cluster.closers += [browser.stdin.close, browser.wait]
    monkeypatch.setattr(browser_page, "browser", lambda: browser)
    with browser_page.Page(f"http://127.0.0.1:{pair.well.port}/") as page:
        pair.cause("full")
        page.wait("body", f"{pair.ill.port} cannot store")
        page.wait("#verdict", "attention")


def hang_disk(broker, shim):
    """An idle broker writes nothing, so it takes a publish to find out."""
    shim.fail("fsync-waits")
    with mqtt.Wire(broker) as wire:
        wire.connect(b"sensor")
        wire.send(mqtt.packet(0x32, mqtt.text(b"a") + b"\0\1stuck"))
        shim.wait_blocked()


@pytest.mark.long
def test_the_heartbeat_pauses_while_the_disk_hangs(cluster):
    # Broken if a lone broker that acknowledges nothing reports that all is well, or looks dead to its supervisor.
    shim, monitor = Shim(cluster.folder), Endpoint(cluster)
    cluster.closers.append(shim.work)
    [broker] = cluster.make(1, env=shim.env(), args=["--heartbeat-url", monitor.url])
    monitor.wait(1)
    hang_disk(broker, shim)
    end = time.monotonic() + HEARTBEAT_S + 5
    while time.monotonic() < end:
        assert broker.http("GET", "/healthz").status == 200 and len(monitor.requests) == 1
        pause(0.5)
    assert broker.cluster()["disk"] == "hanging" and broker.is_ready() and is_writable(broker)
    shim.work()
    wait_for(lambda: len(monitor.requests) > 1, HEARTBEAT_S + 10, "the next heartbeat")
    assert bodies(broker, "a") == ["stuck"]


@pytest.mark.long
@pytest.mark.parametrize("is_noticed", [False, True])
def test_a_stop_does_not_wait_for_a_hanging_disk(cluster, is_noticed):
    # Broken if a broker with a hanging disk has to be killed, or loses an acknowledged message by its stop.
    pair = Pair(cluster, True, "readings = 1y\n")
    pair.ill.publish("kept", "1")
    hang_disk(pair.ill, pair.shim)
    if is_noticed:
        wait_for(lambda: pair.ill.http("GET", WRITABLE).status == 503, 15, "the failing check")
    began = time.monotonic()
    assert pair.ill.stop() == 1 and "the disk does not answer" in pair.ill.stderr()
    assert "did not read them" not in pair.ill.stderr()
    print(f"stop: {time.monotonic() - began:.1f} s")
    assert time.monotonic() - began < STOP_S or SLOW
    pair.shim.work()
    assert pair.well.stop() == 0
    assert bodies(pair.ill.start(), "kept") == ["1"]


@pytest.mark.long
def test_a_hang_of_reads_alone_is_noticed(cluster):
    # Broken if a broker that can only write stays ready, lets a CONNECT wait for ever, or cannot be stopped.
    pair = Pair(cluster, True, "disk-timeout = 2s\nmqtt-connect-time = 1s\n")
    pair.shim.fail("read-waits")
    pair.ill.publish("a", "a commit empties the reader's cache")
    with mqtt.Wire(pair.ill) as wire:
        wire.send(mqtt.packet(0x10, mqtt.text(b"MQTT") + b"\4\2\0\0" + mqtt.text(b"sensor")))
        assert wire.read() is None
    assert pair.ill.cluster()["disk"] == "hanging"
    cluster.wait_coordinator(pair.well, [pair.well])
    assert pair.ill.stop() == 1 and "the disk does not answer" in pair.ill.stderr()


@pytest.mark.long
def test_a_stream_gets_a_keep_alive_soon_after_its_broker_has_given_way(cluster):
    # Broken if followers, which check /readyz at each keep-alive, stay for up to 15 s more.
    pair = Pair(cluster, True)
    request = urllib.request.Request(pair.ill.url("/topics/quiet"), headers={"Accept": "application/x-ndjson"})
    pair.cause("full")
    wait_for(lambda: not pair.ill.is_ready(), 20, "the broker to give way")
    with urllib.request.urlopen(request, timeout=12) as stream:
        assert all("cursor" in json.loads(stream.readline()) for _ in range(2))


def test_a_lone_broker_with_a_full_disk_stays_ready(cluster):
    # Broken if readers are kept from the only broker, or it gives up an office that no other broker can take.
    broker = start(cluster, "disk-reserve = 1M\n")
    broker.publish("a", "kept")
    cluster.wait_coordinator(broker)
    reload(broker, "disk-reserve = 16000G\n")
    wait_for(lambda: not is_writable(broker), what="a full disk")
    cluster.wait_coordinator(broker)
    assert broker.is_ready() and bodies(broker, "a") == ["kept"]
