"""Broken if a fault of three real NATS servers loses an acknowledged message, or leaves clients without a clear answer.

The checker of the chaos run judges what publishers were told and what readers were given."""
import collections
import json
import os
import signal
import sys
import time

import pytest

from support import nats
from support.cluster import ROOT, JsonSocket, free_ports, pause, wait_for
from support.jetstream import RECOVERY_S, Worker
from support.speed import assert_no_wait

sys.path.append(os.path.join(ROOT, "tests", "chaos"))
import check  # noqa: E402
import records  # noqa: E402

pytestmark = [pytest.mark.long, pytest.mark.skipif(not nats.IS_INSTALLED, reason=nats.MISSING)]
STREAMS, TOPICS = 2, 6


class Publisher(Worker):
    """Bursts of publishes on a JSON connection."""

    def __init__(self, name, brokers):
        super().__init__(name, brokers)
        self.log, self.number, self.acked = records.Published(), 0, collections.Counter()

    def work(self, broker):
        s = JsonSocket(broker.port)
        try:
            while not self.stops:
                self.burst(s)
                pause(0.01)
        finally:
            s.close()

    def burst(self, s):
        numbers = range(self.number, self.number + 30)
        self.number = numbers.stop
        self.log.outcomes.update({n: ("U", None, "-", 0) for n in numbers})
        s.send(*({"type": "publish", "topic": f"t/{n % TOPICS}", "message": records.make_body(self.name, n), "ack": True, "ref": n}
                 for n in numbers))
        for n in numbers:
            answer = s.read(60)
            if answer is None:
                raise ConnectionResetError
            assert answer["ref"] == n, answer
            if answer["type"] == "ack":
                self.log.outcomes[n] = ("A", records.parse_id(answer["id"]), "-", 2)
                self.acked[answer["id"][:16]] += 1
            elif not answer["error"].startswith("outcome unknown"):
                self.log.outcomes[n] = ("R", None, "-", 0)


def event_of(o):
    """Brokers give Lamport times before a stream orders their messages: the seq stands in for them."""
    event = records.from_object(o)
    return event[:3] + (event[2],) + event[4:] if event and event[0] == "m" else event


class Subscriber(Worker):
    def __init__(self, name, brokers):
        super().__init__(name, brokers)
        self.events, self.cursor, self.owed = [], "earliest", None

    def work(self, broker):
        s = JsonSocket(broker.port)
        s.send({"type": "subscribe", "topic": "t/#", "cursor": self.cursor})
        try:
            while not self.stops:
                try:
                    o = s.read(0.2)
                except TimeoutError:
                    continue
                if o is None or o["type"] == "error":
                    raise ConnectionResetError
                self.events.append(event_of(o))
                self.cursor = o["cursor"]
        finally:
            s.close()


class Poller(Subscriber):
    """One topic, a page at each broker in turn."""

    def __init__(self, name, brokers):
        super().__init__(name, brokers)
        self.owed = "t/1".__eq__

    def work(self, broker):
        answer = broker.http("GET", f"/topics/t/1?cursor={self.cursor}&wait=1&limit=200")
        assert answer.status in (200, 204, 503), answer
        if answer.status == 200:
            assert not answer.json()["gaps"], answer
            self.events += map(event_of, answer.json()["messages"])
            self.cursor = answer.json()["cursor"]
        pause(0.02)


def read_everything(broker):
    def attempt():
        try:
            return broker.read_all()
        except AssertionError as e:
            assert "not_ready" in str(e)
    return [event_of(m) for m in wait_for(attempt, RECOVERY_S, "the history")]


def judge(publishers, readers, brokers):
    verdict = check.Verdict()
    truth = check.Truth({p.name: p.log for p in publishers}, [], verdict)
    held = read_everything(brokers[0])
    for event in held:
        truth.add(event)
    truth.check_acknowledged()
    check.compare("the other broker", read_everything(brokers[1]), truth)
    for r in readers:
        owed = sum(not r.owed or r.owed(e[4]) for e in held)
        wait_for(lambda: len(r.events) >= owed or r.failure, RECOVERY_S, f"{r.name} to have {owed} messages")
        r.end()
    for name, events, owed in [("history", held, None)] + [(r.name, r.events, r.owed) for r in readers]:
        reader = check.Reader(name, truth, owed)
        for event in events:
            reader.take(event)
        reader.end()
    assert not verdict.found, verdict.examples
    assert not [e for r in readers for e in r.events if e[0] == "gap"]
    assert min(verdict.looks[c] for c in check.CLASSES if c != "inverted") >= len(held) > 500
    last = {}
    for _, stream, seq, _, topic, body, _ in held:  # of one publisher's acknowledged messages to one topic
        name, number = records.parse_body(body)[:2]
        if truth.published[name].outcomes[number][0] == "A":
            assert last.get((name, topic), -1) < number, f"{name}.{number} came after {last[name, topic]}"
            last[name, topic] = number
    return verdict


class Run:
    def __init__(self, cluster, *options, jetstream=""):
        self.servers = nats.Servers(cluster.folder, 3, jetstream=jetstream)
        cluster.closers.append(self.servers.close)
        self.servers.start()
        options = [*self.servers.options(STREAMS), *options, *(f"--nats-monitor=http://127.0.0.1:{s.monitor}" for s in self.servers)]
        self.brokers = [cluster.add(p, args=options).start(ready=False) for p in free_ports(2)]
        for b in self.brokers:
            b.wait_ready(60)
        self.publishers = [Publisher("a", self.brokers), Publisher("b", self.brokers[::-1])]
        self.readers = [Subscriber("subscriber", self.brokers), Poller("poller", self.brokers)]
        for w in self.publishers + self.readers:
            cluster.closers.append(lambda w=w: setattr(w, "stops", True))
            w.start()
        self.began = time.monotonic()
        self.wait_for_progress("the start")

    def engine(self):
        return self.brokers[0].cluster()["engine"]

    def leader(self):
        return self.servers.named(wait_for(lambda: self.engine()["streams"][0].get("leader"), RECOVERY_S, "a leader"))

    def wait_for_progress(self, after):
        """Each publisher gets acknowledgements from each stream."""
        before = [p.acked.copy() for p in self.publishers]
        wait_for(lambda: any(p.failure for p in self.publishers) or
                 all(sum(n >= 100 for n in (p.acked.copy() - b).values()) == STREAMS for p, b in zip(self.publishers, before)),
                 RECOVERY_S, f"acknowledgements after {after}")
        assert not [p.failure for p in self.publishers if p.failure]
        print(f"{time.monotonic() - self.began:5.1f} s: publishes go on after {after}")

    def wait_for_all_servers(self):
        wait_for(lambda: all(s["servers"] == 3 for s in self.engine()["streams"]), RECOVERY_S, "three replicas")

    def judge(self, *others):
        for p in self.publishers:
            p.end()
        verdict = judge(self.publishers + list(others), self.readers, self.brokers)
        print(collections.Counter(o[0] for p in self.publishers for o in p.log.outcomes.values()), dict(verdict.looks))


def test_leaders_move_and_servers_and_brokers_fail(cluster):
    run = Run(cluster)
    a = run.brokers[0]
    for _ in range(2):
        old = run.leader()
        with nats.Direct(old) as direct:
            def has_moved():  # a leader that has no current follower is elected again
                answer = direct.request("$JS.API.STREAM.INFO.hearsay-hearsay-0") or {}
                if answer.get("cluster", {}).get("leader") == old.name:
                    direct.request("$JS.API.STREAM.LEADER.STEPDOWN.hearsay-hearsay-0")
                    pause(0.5)
                return run.leader() is not old
            wait_for(has_moved, RECOVERY_S, "another leader")
        run.wait_for_progress("a leader stepped down")

    slow = run.leader()
    slow.pause()
    wait_for(lambda: not run.engine()["streams"][0]["up"], 30, "the broker to notice the slow server")
    slow.resume()
    run.wait_for_progress("a leader stood still")

    a.kill()
    a.start(ready=False).wait_ready(RECOVERY_S)
    run.wait_for_progress("a broker was killed")

    run.wait_for_all_servers()
    run.leader().kill()
    run.wait_for_progress("a leader was killed")
    run.judge()


def test_without_a_majority(cluster, speed_goal):
    run = Run(cluster, "--tail-bytes", "0")  # history comes from the servers
    a = run.brokers[0]
    first = a.poll("t/2", extra="&limit=20")[0]
    survivor = run.leader()
    gone = [s for s in run.servers if s is not survivor]
    for s in gone:
        s.kill()
    wait_for(lambda: a.http("GET", "/readyz").status == 503, 30, "503 at /readyz")

    def refuse(n):
        began = time.monotonic()
        answer = a.http("POST", f"/topics/t/{n}", b"refused")
        assert (answer.status, answer.json()["code"]) == (503, "not_ready"), answer
        return time.monotonic() - began

    for n in range(TOPICS):
        speed_goal("seconds for a refusal without a majority", assert_no_wait(2, lambda: refuse(n)), 2)
    assert "NOT READY" in a.cli("status").stdout

    def read():
        answer = a.http("GET", "/topics/t/2?cursor=earliest&limit=20&wait=5")
        return answer.status == 200 and json.loads(answer.body)["messages"][:len(first)] == first
    wait_for(read, 30, "history from the last server")
    wait_for(lambda: a.http("GET", "/latest/t/2").status == 200, 30, "the newest message from the last server")

    for s in gone:
        s.start()
    run.wait_for_progress("the majority came back")
    run.judge()


def test_full_servers(cluster, tmp_path):
    (tmp_path / "hearsay.conf").write_text("disk-reserve = 97M\n")
    run = Run(cluster, "--config", "hearsay.conf", jetstream="max_file_store: 100MB")
    a = run.brokers[0]
    ballast = Publisher("ballast", run.brokers)

    def is_refused():
        n, ballast.number = ballast.number, ballast.number + 1
        answer = a.http("POST", "/topics/t/ballast", records.make_body("ballast", n, padding="x" * 100000 * (n < 40)).encode())
        status = "A" if answer.status == 201 else "U" if answer.json()["code"] == "outcome_unknown" else "R"
        ballast.log.outcomes[n] = (status, records.parse_id(answer.json()["id"]) if status == "A" else None, "-", 2)
        return answer.status == 507 and answer
    assert "Give JetStream more storage" in wait_for(is_refused, RECOVERY_S, "507").json()["detail"]
    assert [a.http("GET", "/readyz" + query).status for query in ("", "?for=publishes")] == [200, 503]
    assert a.metric("disk_works") == 0 and a.poll("t/ballast", extra="&limit=1")[0]
    (tmp_path / "hearsay.conf").write_text("disk-reserve = 1M\n")
    for b in run.brokers:
        b.signal(signal.SIGHUP)
    run.wait_for_progress("there was room again")
    assert a.http("GET", "/readyz?for=publishes").status == 200
    run.judge(ballast)
