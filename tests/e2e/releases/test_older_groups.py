"""Work groups beside a real broker of 0.4.0."""

import pytest

from support import releases
from support.client import Client
from support.cluster import free_ports, wait_for
from support.groups import call, make, show, take, wait_group
from support.jetstream import needs_nats, serve


@pytest.mark.long
def test_what_an_older_member_cannot_honour_is_refused(cluster):
    # Broken if the brokers came to disagree about a group, or if a refusal did not name the release.
    ports = free_ports(2)
    old = cluster.add(ports[0], program=releases.build("08899128")).start()
    new = cluster.add(ports[1], args=["--join", f"127.0.0.1:{old.port}"]).start()
    cluster.wait_linked()
    make(new, retry="0s")
    wait_group(old)

    def is_refused(path, **form):
        problem = call(new, path, **form).json()
        return (problem["status"], problem["code"]) == (409, "older_broker") and "0.4.0" in problem["detail"]

    def lease_at(broker, attempt):
        [job] = take(broker, wait=30)
        assert job["attempt"] == attempt
        return {"id": job["id"], "lease_token": job["lease_token"]}

    new.publish("t/a", "x")
    assert call(new, "g/fail", reason="why", **lease_at(new, 1)).status == 200
    lease = lease_at(old, 2)
    assert is_refused("g/done", **lease) and is_refused("g/fail", final=1, **lease)
    for is_away in False, True:
        if is_away:
            assert old.stop() == 0
        assert is_refused("g/pause") and is_refused("g/rewind", start="1h") and is_refused("h?topic=a&topic=b")
        assert call(new, "g/resume").status == 200
    assert call(new, "g/done", **lease).json()["settled"] == 1, "the older broker has handed its lease over"


@pytest.mark.long
@pytest.mark.loopback_only
@needs_nats
def test_brokers_on_jetstream_know_an_older_one(cluster):
    # Broken if a request that 0.4.0 would ignore were accepted beside it, or were still refused after the upgrade.
    cluster.use_servers(serve(cluster))
    ports = free_ports(2)
    old = cluster.add(ports[0], program=releases.build("08899128")).start()
    new = cluster.add(ports[1]).start()
    requests = "g/pause", "g/rewind?start=1h", "h?topic=a&topic=b", "g?alarm_dead=1"

    def wait_for_members(broker, count):
        wait_for(lambda: len(broker.http("GET", "/cluster").json()["members"]) == count, 40, f"{count} members")

    wait_for_members(old, 2)
    wait_for_members(new, 2)
    make(new)
    for path in requests:
        problem = call(new, path).json()
        assert problem.get("code") == "older_broker", problem
        assert f":{old.port} runs 0.4.0" in problem["detail"]
    assert call(new, "g/resume").status == 200

    assert old.stop() == 0
    wait_for_members(new, 1)
    upgraded = cluster.add(ports[0]).start()
    wait_for_members(new, 2)
    assert [call(new, path).status for path in requests] == [200] * len(requests)
    assert (upgraded.stop(), new.stop()) == (0, 0)


@pytest.mark.ci
def test_an_older_broker_makes_a_group_for_the_last_topic(cluster):
    # Broken if the same command line served another topic than with 0.4.0, and failed after the broker's upgrade.
    old = cluster.add(free_ports(1)[0], program=releases.build("08899128")).start()
    worker = Client("work", "--port", str(old.port), "--group", "g", "--topic", "a", "--topic", "b", "--", "true")
    try:
        wait_group(old)
        assert show(old)["topic"] == "b"
    finally:
        worker.signal(15)
        worker.end()
