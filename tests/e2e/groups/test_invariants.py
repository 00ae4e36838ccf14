"""No job leaves a work group without a word. The scenarios of invariants_test.c have the faults."""

import json

import pytest

from support import releases
from support.cluster import JsonSocket, wait_for
from support.groups import call, done, make, show, take


def work_off(broker, wanted):
    """Finishes jobs until all wanted bodies have come, and then those that follow. Returns all bodies."""
    bodies = []
    while jobs := take(broker, wait=8 if wanted <= set(bodies) else 40):
        done(broker, *jobs)
        bodies.append(jobs[0]["body"])
    return sorted(bodies)


def split(cluster):
    for relay in cluster.relays:
        relay.cut()
    wait_for(lambda: all(cluster.reachable(b) == 1 for b in cluster.brokers), 30, "the partition")


@pytest.mark.ci
@pytest.mark.both_engines
def test_a_rewind_says_how_many_jobs_it_skips(broker):
    # Broken if unfinished jobs vanish without a word, or if a preview changes the group.
    make(broker)
    for body in "abc":
        broker.publish("t/a", body)
    done(broker, *take(broker))
    assert call(broker, "g/preview-rewind", start="latest").json() == {"group": "g", "rewound": False, "skipped": 2}
    command = broker.cli("groups", "rewind", "g", "latest")
    assert command.returncode == 0 and "skipped 2 unfinished jobs" in command.stderr
    broker.publish("t/a", "d")
    client = JsonSocket(broker.port)
    client.send({"type": "rewind", "group": "g", "start": "latest"})
    assert '"skipped": 1' in json.dumps(client.read())
    client.close()


@pytest.mark.ci
@pytest.mark.both_engines
def test_a_late_done_finishes_the_job(broker):
    # Broken if a job that has succeeded runs again, because its lease has expired.
    make(broker, lease="100ms", retry="1h")
    broker.publish("t/a", "slow")
    [job] = take(broker)
    wait_for(lambda: show(broker).get("retrying") == 1, what="the expiry")
    assert call(broker, "g/done", id=job["id"], lease_token=job["lease_token"]).json()["settled"] == 1
    wait_for(lambda: show(broker)["backlog"] == 0, what="the empty backlog")


@pytest.mark.long
@pytest.mark.both_engines
def test_removed_dead_letters_are_counted(broker):
    # Broken if a dead letter leaves without a count, or the count does not survive a restart.
    make(broker, attempts=1)
    broker.publish("t/a", "x")
    assert call(broker, "g/fail", id=take(broker)[0]["id"]).status == 200
    wait_for(lambda: show(broker).get("dead") == 1, what="the dead letter")
    assert broker.http("DELETE", "/topics/$dead/g/t/a").status < 300
    wait_for(lambda: show(broker).get("dead_removed") == 1, 60, "the count")
    assert "has lost 1 dead letter" in broker.cli("groups").stderr
    broker.restart()
    wait_for(lambda: show(broker).get("dead_removed") == 1, 30, "the count after a restart")
    assert show(broker)["removed"] == 0
    metric = b'hearsay_group_dead_removed_total{group="g"} 1'
    wait_for(lambda: metric in broker.http("GET", "/metrics").body, what="the metric")


@pytest.mark.long
def test_a_stop_says_how_many_messages_no_other_member_has(cluster):
    # Broken if an operator may replace the only disk with acknowledged messages, and is not warned.
    first, second = cluster.make(2, relays=True)
    cluster.wait_linked()
    first.publish("t/a", "shared", query="?acks=2")
    split(cluster)
    make(first)
    for body in "abc":
        first.publish("t/a", body)
    assert first.stop() == 0 and second.stop() == 0
    assert "stopping with 3 messages that no other member" in first.stderr()
    assert "no other member" not in second.stderr()


@pytest.mark.long
@pytest.mark.parametrize("older", [0, 1])
@pytest.mark.parametrize("release", ["08899128", "cae38b3d"])
def test_the_first_creation_counts_beside_an_older_member(cluster, release, older):
    # Broken if jobs are skipped when an older release has made either creation, or after a return to it.
    first, second = cluster.make(2, relays=True, start=False)
    cluster.brokers[older].program = releases.build(release)
    for broker in cluster.brokers:
        broker.start()
    cluster.wait_linked()
    first.publish("t/a", "1", query="?acks=2")
    split(cluster)
    make(first, start="earliest")
    second.publish("t/a", "2")
    make(second)
    for relay in cluster.relays:
        relay.heal()
    bodies = work_off(first, {"1", "2"})
    # An older release does not say what it had finished, so its jobs may run again.
    assert (sorted(set(bodies)) if older == 0 else bodies) == ["1", "2"]
    newer = cluster.brokers[1 - older]
    assert newer.stop() == 0
    newer.program = releases.build("cae38b3d")
    newer.start().publish("t/a", "3")
    assert work_off(newer, {"3"}) == ["3"]
