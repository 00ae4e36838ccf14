"""The procedures of docs/operation/ENGINES.md for the NATS servers: adding room, and repairing replicas.

The tool `nats` is in no package archive that we use, so the tests send the requests that its commands stand for."""

import collections
import itertools
import shutil
from pathlib import Path

import pytest

from support import nats
from support.cluster import Broker, Cluster, Http, pause, wait_for
from support.jetstream import RECOVERY_S, Worker, broker_of, needs_nats, publish_lines, serve

pytestmark = [pytest.mark.long, pytest.mark.loopback_only, needs_nats]
STREAM = "hearsay-hearsay-0"


def list_streams(broker: Broker) -> dict[str, dict]:
    engine = broker.cluster()["engine"]
    return {stream["name"]: stream for stream in engine["streams"] + engine["state_streams"]}


def is_in_step(broker: Broker, name: str, without: str = "") -> bool:
    stream = list_streams(broker)[name]
    held_by = stream.get("held_by", [])
    return stream["up"] and len(held_by) == 3 and without not in held_by and not stream.get("lagging")


def count_members(servers: nats.Servers) -> int:
    """Returns how many servers the leader of their meta group lists as current, as `nats server report jetstream` does."""
    for server in servers:
        with Http(server.monitor) as monitor:
            group = monitor("GET", "/jsz").json().get("meta_cluster", {})
        if group.get("leader") == server.name:
            return 1 + sum(replica["current"] and not replica.get("offline") for replica in group.get("replicas", []))
    return 0


def call_api(server: nats.Server, call: str, body: dict | bytes = b"") -> dict:
    """Repeats a request while the servers elect a leader."""

    def try_once() -> dict | None:
        try:
            with nats.Direct(server) as direct:
                direct.socket.settimeout(5)
                answer = direct.request("$JS.API." + call, body)
        except TimeoutError:
            return None
        return answer if answer and "error" not in answer else None

    return wait_for(try_once, RECOVERY_S, call)


class Publisher(Worker):
    def __init__(self, brokers: list[Broker]) -> None:
        super().__init__("publisher", brokers)
        self.numbers, self.acknowledged = itertools.count(), []

    def work(self, broker: Broker) -> None:
        for number in itertools.islice(self.numbers, 20):
            if broker.http("POST", f"/topics/t/{number % 40}", str(number)).status == 201:
                self.acknowledged.append(str(number))
            pause(0.005)


def test_streams_spread_over_five_servers_under_load(cluster: Cluster) -> None:
    # Broken if a reader loses or repeats a message while replicas move, or if the status does not show where they are.
    servers = serve(cluster, 3)
    brokers = [broker_of(cluster, *servers.options(streams=5), "--retention-bytes", "50M") for _ in range(2)]
    history = [{"topic": f"t/{i % 40}", "body": f"old {i} {'x' * 1000}"} for i in range(2000)]
    publish_lines(brokers[0], history)
    subscriber, publisher = brokers[1].subscribe("t/#", "earliest"), Publisher(brokers)
    publisher.start()
    try:
        servers.grow()
        servers.grow()
        wait_for(lambda: count_members(servers) == 5, RECOVERY_S, "five servers in the group that places the streams")
        for name in list_streams(brokers[0]):
            wait_for(lambda name=name: is_in_step(brokers[0], name), RECOVERY_S, f"three replicas of {name}")
            streams = list_streams(brokers[0])
            load = collections.Counter(server for stream in streams.values() for server in stream["held_by"])
            fullest = max(streams[name]["held_by"], key=load.get)
            call_api(servers[0], f"STREAM.PEER.REMOVE.{name}", {"peer": fullest})
            wait_for(lambda n=name, s=fullest: is_in_step(brokers[0], n, without=s), RECOVERY_S, f"a new {name}")
        count = len(publisher.acknowledged)
        wait_for(lambda: len(publisher.acknowledged) > count + 100, RECOVERY_S, "further publishes")
    finally:
        publisher.end()

    wanted = {m["body"] for m in history} | set(publisher.acknowledged)
    wait_for(lambda: set(subscriber.bodies()) >= wanted, RECOVERY_S, "all messages at the subscriber")
    subscriber.close()
    late = broker_of(cluster, *servers.options(streams=5))
    for bodies in (subscriber.bodies(), [m["body"] for m in late.read_all()]):
        assert set(bodies) >= wanted
        assert len(bodies) == len(set(bodies))
    streams = late.cluster()["engine"]["streams"]
    load = collections.Counter(server for stream in streams for server in stream["held_by"])
    assert sorted(load) == ["n1", "n2", "n3", "n4", "n5"]
    assert all(1 <= stream["percent_full"] <= 20 for stream in streams), streams
    row = next(line for line in late.cli("status").stdout.splitlines() if line.startswith(STREAM + " "))
    assert all(server in row for server in streams[0]["held_by"]), row


def find_messages(server: nats.Server) -> Path:
    return Path(server.base, "jetstream/$G/streams", STREAM, "msgs")


def stop_gently(server: nats.Server) -> None:
    server.process.terminate()
    server.process.wait(30)


def test_replicas_that_differ_are_reported_and_repaired(cluster: Cluster, tmp_path: Path) -> None:
    # Broken if the broker says "ready" and nothing else while one server has other messages under the same numbers.
    # A full server diverges only by chance, so this one gets the messages of an unrelated server.
    (tmp_path / "unrelated").mkdir()
    unrelated = nats.Servers(tmp_path / "unrelated", 1)
    cluster.closers.append(unrelated.close)
    stranger = broker_of(cluster, *unrelated.start().options(streams=1))
    publish_lines(stranger, [{"topic": "t", "body": f"wrong {i}"} for i in range(50)])
    stranger.stop()
    stop_gently(unrelated[0])

    servers = serve(cluster, 3)
    broker = broker_of(cluster, *servers.options(streams=1), "--tail-bytes", "256K")
    wanted = [f"right {i}" for i in range(50)]
    publish_lines(broker, [{"topic": "t", "body": body} for body in wanted])
    wait_for(lambda: is_in_step(broker, STREAM), RECOVERY_S, "three replicas")
    assert broker.metric("nats_streams_diverged") == 0
    leader = list_streams(broker)[STREAM]["leader"]
    victim = next(server for server in servers if server.name != leader)
    stop_gently(victim)
    shutil.rmtree(find_messages(victim))
    shutil.copytree(find_messages(unrelated[0]), find_messages(victim))
    wait_for(lambda: list_streams(broker)[STREAM]["servers"] == 2, RECOVERY_S, "the missing server")
    victim.start()

    wait_for(lambda: broker.metric("nats_streams_diverged") == 1, RECOVERY_S, "the metric")
    assert f"the replicas of stream {STREAM} hold different messages" in broker.stderr()
    assert any(line.startswith("warning") and STREAM in line for line in broker.cli("status").stdout.splitlines())
    assert [m["body"] for m in broker.read_all()] == wanted

    healthy = servers.named(leader)
    config = call_api(healthy, f"STREAM.INFO.{STREAM}")["config"]
    call_api(healthy, f"STREAM.UPDATE.{STREAM}", {**config, "num_replicas": 1})
    wait_for(lambda: "replicas" not in call_api(healthy, f"STREAM.INFO.{STREAM}")["cluster"], what="a single replica")
    call_api(healthy, f"STREAM.UPDATE.{STREAM}", {**config, "num_replicas": 3})
    wait_for(lambda: is_in_step(broker, STREAM), RECOVERY_S, "three replicas again")
    wait_for(lambda: broker.metric("nats_streams_diverged") == 0, RECOVERY_S, "the end of the warning")

    healthy.kill()
    late = broker_of(cluster, *servers.options(streams=1))
    wait_for(lambda: late.http("POST", "/topics/u", "x").status == 201, RECOVERY_S, "a new leader")
    assert [m["body"] for m in late.read_all("t")] == wanted
