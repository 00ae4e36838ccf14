"""Work groups beside a real broker of 0.4.0."""

import pytest

from support import releases
from support.client import Client
from support.cluster import free_ports, hearsay, wait_for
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


@pytest.mark.ci
def test_a_worker_declares_its_older_group_as_ever(cluster):
    # Broken if a worker that has always named a second topic stops after the upgrade, or is not told that it lacks it.
    broker = cluster.add(free_ports(1)[0], program=releases.build("08899128")).start()
    declarations = [
        ("g?topic=a&topic=b", None),
        ("h", "topic=b&topic=a/%23/c&topic=a"),
        ("i?topic=a", "topic=b&topic=c"),
    ]

    def declare(target, form):
        return broker.http("POST", f"/groups/{target}", form, {"Content-Type": "application/x-www-form-urlencoded"})

    assert [declare(*declaration).status for declaration in declarations] == [200] * 3
    assert broker.stop() == 0
    broker = cluster.add(broker.port).start()
    for declaration, topic in zip(declarations, "aba"):
        answer = declare(*declaration)
        assert (answer.status, answer.headers["Hearsay-Ignored"], answer.json()["only_topic"]) == (200, "topic", topic)
        assert show(broker, declaration[0][0])["topics"] == [topic]
    assert "Hearsay-Ignored" not in declare("g?topic=a&topic=a", None).headers
    assert declare("g?topic=a&topic=b&attempts=3", None).status == 200 and show(broker)["attempts"] == 3
    assert declare("g?topic=b&topic=a", None).json()["code"] == "other_topic"


@pytest.mark.long
@pytest.mark.parametrize("old_index", [0, 1], ids=["old follower", "old coordinator"])
def test_a_pause_that_a_member_ignores_causes_a_warning(cluster, old_index):
    # Broken if a group is called paused while its jobs run, or the warning outlasts the upgrade.
    ports = free_ports(2)
    new = cluster.add(ports[1 - old_index], args=["--self-alarms", "yes"]).start()
    make(new)
    assert call(new, "g/pause").status == 200 and "warnings" not in show(new)
    join = ["--join", f"127.0.0.1:{new.port}"]
    old = cluster.add(ports[old_index], program=releases.build("08899128"), args=join).start()
    [warning] = wait_for(lambda: show(new).get("warnings"), what="the warning")
    assert warning["code"] == "pause" and f":{old.port} was last seen running an older release" in warning["text"]
    assert warning["text"].endswith("gone for good.") and warning["text"] in new.cli("groups").stdout
    wait_for(lambda: 'hearsay_group_pause_ignored{group="g"} 1' in new.http("GET", "/metrics").body.decode(), 30)
    wait_for(lambda: "despite its pause" in new.stderr(), what="the line in the log")
    assert not [alarm for alarm in new.http("GET", "/alarms").json()["alarms"] if "groups" in alarm["topic"]]

    assert old.stop() == 0
    cluster.add(old.port, args=join).start()
    wait_for(lambda: "warnings" not in show(new), what="the end of the warning")
    assert new.stderr().count("despite its pause") == 1


@pytest.mark.ci
def test_the_commands_ask_for_the_upgrade_of_an_older_broker(cluster):
    # Broken if the user is left with a list of the calls that the older broker knows.
    old = cluster.add(free_ports(1)[0], program=releases.build("08899128")).start()
    make(old)
    for words in "work --retry-dead --group g", "groups retry g", "groups pause g", "groups rewind g 1h":
        done = hearsay(*words.split(), "--port", str(old.port))
        assert done.returncode == 5 and "upgrade it to 0.5.0" in done.stderr, done
    assert "no such group" in hearsay("groups", "retry", "none", "--port", str(old.port)).stderr
