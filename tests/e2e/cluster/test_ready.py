"""When a broker says that it is ready, and what its operator is told: docs/reference/HTTP.md, docs/operation/MONITORING.md."""
import shutil
import signal
import time

import pytest

from support.cluster import Http, free_ports, wait_for

MANY = 120_000


def publish_many(broker, count, topic="history"):
    """Lines of a few bytes, acknowledged."""
    with Http(broker.port) as connection:
        for first in range(0, count, 20_000):
            lines = b"".join(b"%d\n" % i for i in range(first, min(first + 20_000, count)))
            a = connection("POST", f"/topics/{topic}", lines,
                           {"Content-Type": "application/x-ndjson"})
            assert a.status == 200 and a.body.count(b'"id"') == min(20_000, count - first)


def answers(broker):
    try:
        return broker.http("GET", "/healthz", timeout=2).status == 200
    except OSError:
        return False


def holds_all_of(broker, vector):
    return all(broker.vector().get(stream, 0) >= head for stream, head in vector.items())


@pytest.mark.ci
def test_disks_are_replaced_one_after_the_other(cluster):
    # Broken if a broker with a new disk says that it is ready before it has what its peers have:
    # who then replaces the next disk loses it.
    a, b = cluster.make(2)
    cluster.wait_linked()
    publish_many(a, MANY)
    vector = cluster.wait_equal(timeout=60)
    for one in (b, a):
        assert one.stop() == 0
        shutil.rmtree(one.data)
        one.start(ready=False)
        wait_for(lambda: answers(one), 10, "an answer")
        missing = []
        while (said := one.http("GET", "/readyz")).status == 503:
            assert said.json()["code"] == "not_ready", said
            missing.append(said.json()["missing"])
            assert len(missing) < 6000, missing[-1]
            time.sleep(0.01)
        assert holds_all_of(one, vector), "ready, and it lacks something"
        assert max(missing) > MANY / 2, "it never said how much is missing"
        assert one.metric("ready") == 1 and one.cluster()["ready"] is True
    assert b.metric("lsn") >= MANY


def test_an_empty_broker_meets_a_full_one(cluster):
    # Broken if a broker that was alone, and ready, stays so though a peer has a history that it
    # lacks; or is not ready again once it has it.
    ports = free_ports(2)
    full = cluster.add(ports[0]).start()
    publish_many(full, 20_000)
    full.stop()
    empty = cluster.add(ports[1]).start()
    full.args = ["--join", f"127.0.0.1:{empty.port}"]
    full.start(ready=False)
    wait_for(lambda: "not ready any more" in empty.stderr(), 10, "it to take its word back")
    empty.wait_ready(30)
    assert holds_all_of(empty, full.vector())
    full.wait_ready()


@pytest.mark.long
def test_what_the_operator_is_told(cluster):
    # Broken if a member that is lost, or back, or a new coordinator, leaves no line; or `status`
    # shows what it knew of a member long ago as if it were so now.
    a, b, c = cluster.make(3)
    cluster.wait_linked()
    cluster.wait_coordinator(c)
    name = f"127.0.0.1:{c.port}"
    wait_for(lambda: f"coordinator is now {name}" in a.stderr(), 10, "the coordinator")
    c.signal(signal.SIGSTOP)
    wait_for(lambda: f"member {name} is unreachable" in a.stderr(), 20, "the loss")
    wait_for(lambda: f"coordinator is now 127.0.0.1:{b.port}" in a.stderr(), 20, "the next one")

    def lost():
        [m] = [m for m in a.cluster()["members"] if m["address"] == name]
        return m if m["heard_ms"] > 10_000 else None

    member = wait_for(lost, 20, "its age")
    assert member["reachable"] is False and member["able"] is False
    row = next(line for line in a.cli("status").stdout.splitlines() if line.startswith(name))
    assert " s ago" in row, row
    c.signal(signal.SIGCONT)
    wait_for(lambda: f"member {name} is reachable again after" in a.stderr(), 20, "its return")
    assert a.stderr().count(f"member {name} is unreachable") == 1
