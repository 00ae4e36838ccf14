"""Work groups, delays, shares, bridges and hooks with engine = jetstream, whose brokers store nothing.

The tests of their calls and answers are marked `both_engines`. This file has the faults and limits of the engine."""
import collections
import contextlib
import json
import time

import pytest

from support import bridges, nats
from support.cluster import free_ports, pause, wait_for
from support.endpoint import Endpoint
from support.groups import Workers, call, done, make, show, take, wait_group
from support.hooks import hook, write
from support.jetstream import RECOVERY_S, Worker, by_topic, publish_lines
from support.mqtt import Client, Wire, packet, subscribe, text

pytestmark = [
    pytest.mark.long,
    pytest.mark.loopback_only,
    pytest.mark.skipif(not nats.IS_INSTALLED, reason=nats.MISSING),
]
SHARE = b"$share/s/t/#"
RECORDS = "hearsay-hearsay-records"


def use_servers(cluster, count=1):
    servers = nats.Servers(cluster.folder, count)

    def close():
        """The brokers go first, or each would wait for the servers."""
        try:
            assert not any([b.stop() for b in cluster.brokers if b.is_running()])
        finally:
            servers.close()

    cluster.closers.append(close)
    cluster.use_servers(servers.start())
    return servers


def add_brokers(cluster, count, **options):
    brokers = [cluster.add(port, **options).start(ready=False) for port in free_ports(count)]
    for b in brokers:
        b.wait_ready(RECOVERY_S)
    return brokers


def replace(cluster, broker):
    """Kills the broker, and returns a new one with another address."""
    broker.kill()
    return add_brokers(cluster, 1)[0]


def join(broker, client, clean=False, qos=1):
    w = Wire(broker)
    assert w.connect(client, clean=clean) == (0, 0)
    w.send(subscribe(SHARE, qos))
    assert w.read() == (0x90, bytes([0, 1, qos]))
    return w


def leave(w):
    with w:
        w.send(packet(0xE0))
        assert w.read() is None


def test_new_groups_and_shares_begin_after_what_other_brokers_have_acknowledged(cluster):
    use_servers(cluster)
    a, b = add_brokers(cluster, 2)
    b.publish("u/a", "old")
    make(a, topic="u/a")
    b.publish("t/a", "old")
    with join(a, b"member", clean=True) as w:
        b.publish("t/a", "new")
        assert w.read()[1].endswith(b"new")
    b.publish("u/a", "new")
    assert [m["body"] for m in take(a, limit=2)] == ["new"]


def test_brokers_with_the_same_address_work_together(cluster):
    # Broken if containers, which all call themselves localhost:3000, were taken for one broker.
    use_servers(cluster)
    endpoint, port = Endpoint(cluster), free_ports(1)[0]
    write(cluster, "hearsay.conf", hook("h", endpoint.url))
    brokers = [cluster.add(port, bind=f"127.0.0.{i}", args=["--config", "hearsay.conf"]).start() for i in (2, 3, 4)]
    make(brokers[0])
    wait_group(*brokers)
    bodies = sorted(map(str, range(60)))
    members = [Client(b) for b in brokers]
    for m in members:
        cluster.closers.append(m.drop)
        assert m.subscribe(SHARE.decode(), 1) == [1]
    workers = Workers(brokers, bodies)
    for body in bodies:
        brokers[0].publish("t/a", body)
    workers.join()
    endpoint.wait(len(bodies))
    wait_for(lambda: sum(m.got.qsize() for m in members) >= len(bodies), what="the messages of the share")
    assert sorted(workers.got) == sorted(endpoint.accepted()) == bodies
    assert sorted(message.payload.decode() for m in members for message in m.got.queue) == bodies
    assert len(brokers[0].http("GET", "/sessions?all=1").json()["sessions"]) == len(members)


def test_more_brokers_than_the_embedded_engine_has_serve_groups_and_shares(cluster):
    use_servers(cluster)
    first, *_, last = add_brokers(cluster, 1) + add_brokers(cluster, 16) + add_brokers(cluster, 1)
    make(first, topic="job")
    wait_group(last)
    first.publish("job", "x")
    assert [m["body"] for m in take(last)] == ["x"]
    with join(last, b"member", clean=True) as w:
        first.publish("t/a", "shared")
        assert w.read()[1].endswith(b"shared")
        wait_for(lambda: b'"member"' in first.http("GET", "/sessions?all=1").body, what="the client in the list")
    wait_for(lambda: first.http("GET", "/refusals?all=1").json()["missing"] == [], what="all brokers to answer")


class Crowd(Worker):
    """Sends the heartbeats of 32 old brokers that do not exist."""

    def work(self, server):
        with nats.Direct(server) as direct:
            while not self.stops:
                self.announce(direct, leaves=False)
                pause(0.5)
            self.announce(direct, leaves=True)

    @staticmethod
    def announce(direct, leaves):
        for i in range(1, 33):
            beat = json.dumps({"broker": f"{i:016x}", "rank": i, "host": "localhost", "ip": "127.0.0.1", "port": i, "leaves": leaves})
            direct.socket.sendall(f"PUB hearsay.hearsay.brokers {len(beat)}\r\n{beat}\r\n".encode())
        direct.api("INFO")


def test_a_broker_beyond_the_limit_says_so_until_others_have_gone(cluster):
    servers = use_servers(cluster)
    (last,) = add_brokers(cluster, 1)
    make(last)
    crowd = Crowd("crowd", [servers[0]])
    cluster.closers.append(lambda: setattr(crowd, "stops", True))
    with join(last, b"member") as w, join(last, b"clean", clean=True) as other:
        crowd.start()
        assert w.read() is other.read() is None
    refusal = call(last, "g/take", wait=0)
    assert refusal.status == 501 and b"32 brokers" in refusal.body
    with Client(last) as member:
        assert member.subscribe(SHARE.decode(), 1) == [0x9E]
    with Wire(last) as w:
        assert w.connect(b"member", clean=False, version=5, props=b"\5\x11\0\0\xff\xff") == (1, 0)
        first, body = w.read()
        assert (first, body[0]) == (0xE0, 0x9E)
    last.publish("t/a", "job", headers={"Hearsay-Delay": "100ms"})
    crowd.end()
    wait_group(last)
    assert [m["body"] for m in take(last)] == ["job"]
    with Wire(last) as w:
        assert w.connect(b"member", clean=False) == (1, 0)
        assert w.read()[1].endswith(b"job")


def test_a_share_outlasts_all_brokers_while_its_member_is_away(cluster):
    use_servers(cluster)
    (broker,) = add_brokers(cluster, 1)
    with join(broker, b"away"):
        broker = replace(cluster, broker)
    broker.publish("t/a", "missed")
    with join(broker, b"other", clean=True) as w:
        assert w.read()[1].endswith(b"missed")


def test_a_share_ends_with_the_session_of_its_last_member(cluster):
    use_servers(cluster)
    (broker,) = add_brokers(cluster, 1)
    leave(join(broker, b"member"))
    broker.publish("t/a", "1")
    with Wire(broker) as w:
        assert w.connect(b"member", clean=False) == (1, 0)
        assert w.read()[1].endswith(b"1")
        w.send(packet(0xA2, b"\0\2" + text(SHARE)))
        assert w.read() == (0xB0, b"\0\2")
    for clean, body in (False, b"2"), (True, b"3"):
        w = join(broker, b"next", clean=clean)
        broker.publish("t/a", body)
        assert w.read()[1].endswith(body)
        leave(w)


def test_the_records_of_former_brokers_go_and_their_results_stay(cluster):
    servers = use_servers(cluster)
    (broker,) = add_brokers(cluster, 1)
    make(broker)
    broker.publish("t/a", "tomorrow")
    assert call(broker, "g/later", id=take(broker)[0]["id"], delay="1d").status == 200

    def count_records():
        with nats.Direct(servers[0]) as direct:
            subjects = direct.api(f"STREAM.INFO.{RECORDS}", {"subjects_filter": ">"})["state"]["subjects"]
            return sum("data" in direct.api(f"STREAM.MSG.GET.{RECORDS}", {"last_by_subj": s})["message"]
                       for s in subjects if ".group" in s and "figures" not in s)

    for body in "123":
        broker.restart()
        broker.publish("t/a", body)
        (job,) = take(broker, limit=9)
        assert job["body"] == body
        done(broker, job)
        wait_for(lambda: count_records() == 5, what="the creation, the definition, the delay, a snapshot and a delta")


def test_a_group_outlasts_its_bucket(cluster):
    servers = use_servers(cluster)
    (old,) = add_brokers(cluster, 1)
    make(old)
    old.publish("t/a", "job")
    with nats.Direct(servers[0]) as direct:
        direct.api(f"STREAM.DELETE.{RECORDS}")
    (new,) = add_brokers(cluster, 1)
    wait_group(new)
    assert [m["body"] for m in take(new)] == ["job"]


def test_a_bridge_begins_at_a_time_and_gets_past_many_refused_messages(cluster):
    # Broken if the search for the start lost a message, or a probe from far ahead was sent twice.
    use_servers(cluster)
    far, site = bridges.FarSide(cluster), bridges.start(cluster)
    sent = [f"bad {i}" for i in range(70)] + ["good", "last"]
    for i, body in enumerate(sent):
        site.publish(f"t/{i}", body)
    bridges.configure(site, bridges.section(far, "out = t/#", "start = 10m", "in-flight = 1"))
    link, accepted = far.accept().welcome(), []
    while b"last" not in accepted:
        body = link.expect(bridges.PUBLISH | 2)
        is_good = body.endswith((b"good", b"last"))
        accepted += [body[-4:]] * is_good
        link.send(packet(bridges.PUBACK, body[2 + body[1]:4 + body[1]] + (b"\0" if is_good else b"\x87")))
    assert accepted == [b"good", b"last"]
    wait_for(lambda: sorted(m["body"] for m in site.read_all("$dead/%23")) == sorted(sent[:-2]), what="the dead letters")


def test_a_deleted_job_is_not_handed_out_again(cluster):
    use_servers(cluster)
    (broker,) = add_brokers(cluster, 1)
    make(broker, retry="1ms")
    for topic in "t/first", "t/secret", "t/last":
        broker.publish(topic, "x")
    jobs = []
    wait_for(lambda: jobs.extend(take(broker, limit=3)) or len(jobs) == 3, what="the jobs")
    assert broker.cli("delete", "--topic", "t/secret", "--yes").returncode == 0
    assert call(broker, "g/fail", id=f"{jobs[1]['id']},{jobs[2]['id']}").status == 200
    assert [m["topic"] for m in take(broker, limit=3)] == ["t/last"]
    wait_for(lambda: show(broker).get("removed") == 1, what="the count")


def test_nothing_is_finished_before_its_message_is_stored(cluster):
    # Broken if a delayed message or a dead letter was lost because its stream refused it, while records worked.
    servers = use_servers(cluster)
    (broker,) = add_brokers(cluster, 1, args=["--streams", "1"])
    make(broker, attempts=1)
    broker.publish("t/a", "bad" * 1000)
    (job,) = take(broker)
    with nats.Direct(servers[0]) as direct:
        config = direct.api("STREAM.INFO.hearsay-hearsay-0")["config"]
        direct.api("STREAM.UPDATE.hearsay-hearsay-0", {**config, "max_msg_size": 1000})
        broker.publish("later", "due" * 1000, headers={"Hearsay-Delay": "1ms"})
        assert call(broker, "g/fail", id=job["id"]).status == 200
        wait_for(lambda: "max_msg_size" in broker.stderr(), what="the broker to give up on the stream")
        direct.api("STREAM.UPDATE.hearsay-hearsay-0", config)
    broker.wait_ready()
    for topic in "later", "$dead/g/t/a":
        assert len(broker.poll(topic, wait=30)[0]) == 1


class Producer(Worker):
    """Every third message is delayed."""

    def __init__(self, brokers):
        super().__init__("producer", brokers)
        self.number, self.acknowledged = 0, []

    def work(self, broker):
        while not self.stops:
            pause(0.01)
            self.number += 1
            delay = {"Hearsay-Delay": "200ms"} if self.number % 3 == 0 else {}
            answer = broker.http("POST", f"/topics/t/{self.number % 7}", str(self.number), delay, timeout=3)
            assert answer.status in (201, 503), answer
            if answer.status == 503:
                return
            self.acknowledged.append(str(self.number))


class Consumer(Worker):
    def __init__(self, name, brokers, got):
        super().__init__(name, brokers)
        self.got = got


class GroupWorker(Consumer):
    def work(self, broker):
        while not self.stops:
            answer = broker.http("POST", "/groups/g/take", "limit=50&wait=1", timeout=3)
            if answer.status == 200:
                jobs = answer.json()["messages"]
                self.got += [job["body"] for job in jobs]
                answer = broker.http("POST", "/groups/g/done", "id=" + ",".join(job["id"] for job in jobs), timeout=3)
            assert answer.status in (200, 204, 409, 503), answer
            if answer.status == 503:
                return pause(0.02)


class Member(Consumer):
    def work(self, broker):
        with Wire(broker) as w:
            w.socket.settimeout(3)
            w.send(packet(0x10, text(b"MQTT") + b"\4\0\0\0" + text(self.name.encode())), subscribe(SHARE))
            while not self.stops and (got := w.read()):
                if got[0] >> 4 == 3:
                    self.got.append(got[1][7:].decode())
                    w.send(packet(0x40, got[1][5:7]))
        pause(0.05)


def test_no_acknowledged_message_is_lost_when_brokers_and_servers_fail(cluster):
    hub, endpoint = bridges.start(cluster), Endpoint(cluster)
    servers = use_servers(cluster, 3)
    write(cluster, "hearsay.conf", hook("h", endpoint.url) + bridges.section(hub, "out = t/#", "in = down/#"))
    brokers = add_brokers(cluster, 3, args=["--config", "hearsay.conf"])
    make(brokers[0], lease="2s", retry="10ms", attempts=1000)
    wait_group(*brokers)
    wait_group(*brokers, name="hook.h")
    wait_for(lambda: any(bridges.reports(b)["up"]["state"] == "up" for b in brokers), what="the bridge")
    leave(join(brokers[0], b"member-0"))
    producer, jobs, shared, sent_down = Producer(brokers), [], [], []
    threads = [producer]
    for i in range(2):
        threads += [GroupWorker(f"worker-{i}", brokers[i:] + brokers[:i], jobs), Member(f"member-{i}", brokers[i:] + brokers[:i], shared)]
    for t in threads:
        cluster.closers.append(lambda t=t: setattr(t, "stops", True))
        t.start()
    received = {"group": jobs.copy, "share": shared.copy, "hook": endpoint.accepted, "bridge": hub.subscribe("t/#", "earliest").bodies}
    began = time.monotonic()

    def wait_for_all(after):
        sent_down.append(after)
        hub.publish("down/a", after)
        count = len(producer.acknowledged) + 20
        wait_for(lambda: len(producer.acknowledged) >= count or producer.failure, RECOVERY_S, f"publishes after {after}")
        for name, got in received.items():
            wait_for(lambda: set(producer.acknowledged[:count]) <= set(got()) or any(t.failure for t in threads),
                     RECOVERY_S, f"the {name} after {after}")
        assert not [t.failure for t in threads if t.failure]
        print(f"{time.monotonic() - began:5.1f} s: all have {count} messages after {after}")

    def leader():
        return wait_for(lambda: next((b for b in brokers if b.coordinator() == f"127.0.0.1:{b.port}"), None), RECOVERY_S, "a leader")

    def server_of_records():
        def ask():
            with contextlib.suppress(TimeoutError), nats.Direct(servers[0]) as direct:
                return (direct.request(f"$JS.API.STREAM.INFO.{RECORDS}") or {}).get("cluster", {}).get("leader")
        return servers.named(wait_for(ask, RECOVERY_S, "a leader of the records"))

    wait_for_all("the start")
    for _ in range(2):
        leader().restart()
    wait_for_all("two restarts")
    assert len(endpoint.accepted()) == len(set(endpoint.accepted()))
    for kind, find in ("broker", leader), ("server", server_of_records):
        victim = find()
        victim.pause()
        wait_for_all(f"SIGSTOP of a {kind}")
        if kind == "server" and "Version:  2.9." in victim.said():
            break  # its replica may differ from the others after SIGCONT: see "Faults" in ENGINES.md
        victim.resume()
        wait_for_all(f"SIGCONT of a {kind}")
    else:
        victim = server_of_records()
    victim.kill()
    for b in brokers:
        b.kill()
    for b in brokers[1:]:
        b.start(ready=False)
    wait_for_all("the death of a server and all brokers")
    producer.end()
    for name, got in received.items():
        wait_for(lambda: set(producer.acknowledged) <= set(got()), RECOVERY_S, f"the last messages of the {name}")
    for t in threads:
        t.end()
    stored = collections.Counter(m["body"] for m in brokers[1].read_all("t/%23"))
    assert max(stored.values()) == 1
    wait_for(lambda: set(sent_down) <= {m["body"] for m in brokers[1].read_all("down/a")}, RECOVERY_S, "the messages of the hub")
    print({name: f"{len(got()) - len(set(got()))} repeats" for name, got in received.items()})


@pytest.mark.parametrize("way", ["one request", "one by one", "mqtt"])
def test_an_ordered_group_keeps_the_order_across_streams(cluster, way):
    # Broken if a door is closed before it is opened, because its two topics lie in different streams.
    use_servers(cluster, 3)
    a, b = add_brokers(cluster, 2, args=["--streams", "8"])
    make(a, topic="door/%23", ordered_by=2)
    wait_group(a, b)
    steps = ["open", "close", "lock"]
    jobs = [(f"door/{door}/{step}", f"{door} {step}") for door in range(150) for step in steps]
    workers = Workers([a, b], [body for _, body in jobs], each=1)
    if way == "one request":
        publish_lines(a, [{"topic": topic, "body": body} for topic, body in jobs])
    elif way == "one by one":
        for i, (topic, body) in enumerate(jobs):
            (a, b)[i % 2].publish(topic, body)
    else:
        with Wire(b) as w:
            w.connect(b"doors")
            w.send(b"".join(packet(0x30, text(topic.encode()) + body.encode()) for topic, body in jobs))
            workers.join()
    workers.join()
    assert by_topic(body.split() for body in workers.taken) == {str(door): steps for door in range(150)}
