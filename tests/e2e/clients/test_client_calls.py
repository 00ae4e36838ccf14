"""The calls that spare a program raw HTTP, with today's broker and with that of release 0.5.0."""

import pytest

from support import groups, retention
from support.cluster import BIN, wait_for
from support.mixed_cluster import RELEASE_0_5
from support.releases import build
from support.remote_clients import assert_refused, finish


@pytest.fixture(params=["today", "0.5.0"])
def broker(request, cluster, connect):
    return cluster.make(1, program=BIN if request.param == "today" else build(RELEASE_0_5))[0]


def read_bodies(client, *arguments, **options):
    return [message["body"] for message in client.read(*arguments, **options).value()]


@pytest.mark.long
def test_the_life_of_a_group(broker, connect):
    # Broken if an option does not reach the group, its figures are wrong, or a pause hands out jobs.
    clients = connect(broker)
    options = {"lease": "7s", "retry": "2s", "attempts": 3, "ordered_by": 2, "in_flight": 9, "per_worker": 4}
    created = finish(c.create_group(c.form, topic=["a/#", "b"], alarm_dead=True, **options) for c in clients)
    finish(c.pause_group(c.form) for c in clients)
    broker.publish("a/1", "job")
    for c, group in zip(clients, created):
        assert (group["name"], list(group["topics"]), group["paused"]) == (c.form, ["a/#", "b"], False)
        shown = groups.show(broker, c.form)
        assert [shown[key] for key in ("lease_ms", "retry_ms", "attempts", "ordered_by")] == [7000, 2000, 3, 2]
        assert (shown["in_flight"], shown["per_worker"], bool(shown["alarm_dead"])) == (9, 4, True)
        wait_for(lambda: groups.show(broker, c.form).get("backlog") == 1, 30, "the figures")
        group = c.group(c.form).value()
        assert [group[key] for key in ("paused", "backlog", "waiting", "leased", "dead")] == [True, 1, 1, 0, 0]
        assert group["oldest"] and not groups.take(broker, c.form, wait=0)
        assert sorted(group["name"] for group in c.groups().value()) == sorted(map(str, clients))
    finish(c.resume_group(c.form) for c in clients)
    assert all(groups.take(broker, c.form) for c in clients)
    assert_refused((c.create_group(c.form, topic="other") for c in clients), "other_topic")
    finish(c.remove_group(c.form) for c in clients)
    assert_refused([call for c in clients for call in (c.group(c.form), c.pause_group(c.form))], "no_group")


@pytest.mark.ci
def test_one_retained_value(broker, connect):
    # Broken if a value is missing or stale, or its cursor does not continue with the next change.
    clients, topic = connect(broker), "config/a b/../ü?"
    assert finish(c.retained(topic) for c in clients) == [None] * len(clients)
    for body in "old", "current":
        clients[0].publish(topic, body, retain=True).value()
    values = finish(c.retained(topic) for c in clients)
    clients[0].publish(topic, "", retain=True).value()
    for c, value in zip(clients, values):
        assert (value["topic"], value["body"]) == (topic, b"current")
        assert c.follow(topic, cursor=value["cursor"]).bodies(1) == [b""]
        assert c.retained(topic).value() is None


@pytest.mark.ci
def test_a_finite_range(broker, connect):
    # Broken if a read does not end by itself, or misses or repeats a message.
    bodies = [b"%d" % number for number in range(5)]
    receipts = [broker.publish("t/a", body) for body in bodies]
    broker.publish("other", "x")
    for c in connect(broker):
        assert read_bodies(c, "t/#") == read_bodies(c, ["t/a", "none"], since="1h") == bodies
        assert read_bodies(c, "t/#", last=2) == read_bodies(c, "t/#", cursor=receipts[2]["cursor"]) == bodies[3:]
        assert read_bodies(c, "none") == read_bodies(c, "t/#", until="1h") == []
        assert_refused([c.read("a/#/b")], "bad_filter")
        # The cursor of a range with an end would skip the messages after that end.
        assert c.read("t/#", last=2).value()[-1]["cursor"] and not c.read("t/#", until="0s").value()[-1].get("cursor")


@pytest.mark.ci
def test_a_range_of_several_pages(cluster, connect):
    # Broken if a read ends after its first page, or repeats a message between two pages.
    [broker] = cluster.make(1)
    bodies = [b"%d" % number for number in range(1100)]
    broker.http("POST", "/topics/t", b"\n".join(bodies), {"Content-Type": "application/x-ndjson"})
    for c in connect(broker):
        assert read_bodies(c, "t") == bodies
        assert read_bodies(c, "t", last=1050) == bodies[50:]


@pytest.mark.long
def test_a_range_with_a_gap(cluster, connect):
    # Broken if a read skips removed messages without telling its program.
    [broker] = cluster.make(1, args=retention.SHORT)
    start, gone, _ = (broker.publish("news", body) for body in "abc")
    retention.wait_expired(broker, gone)
    for c in connect(broker):
        assert_refused([c.read("#", cursor=start["cursor"])], "gap")
        gaps = []
        read_bodies(c, "#", cursor=start["cursor"], on_gap=gaps.append)
        assert tuple(gaps[0][:2]) == retention.place(gone)


@pytest.mark.ci
def test_cancelling_a_delayed_message(broker, connect):
    # Broken if a cancelled message still waits, or the wrong one is cancelled.
    clients = connect(broker)
    kept = clients[0].publish("t", "kept", delay="1h").value()
    receipts = finish(c.publish("t", "cancelled", delay="1h") for c in clients)
    assert all(receipt["due"] for receipt in receipts)
    finish(c.cancel_delayed(receipt["id"]) for c, receipt in zip(clients, receipts))
    assert [message["id"] for message in broker.http("GET", "/delayed/t").json()["delayed"]] == [kept["id"]]
    assert all(c.cancel_delayed("nonsense").error().name == "HearsayError" for c in clients)
