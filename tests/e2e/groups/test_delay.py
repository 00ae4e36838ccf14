"""Messages that are published later: Hearsay-Delay and Hearsay-At."""
import datetime
import time

import pytest

from support import cluster as harness
from support.messages import bodies
from support.users import SECRET, add, basic, change, digest, token


def later(broker, topic, body, **headers):
    return broker.http("POST", f"/topics/{topic}", body, {name.replace("_", "-"): v for name, v in headers.items()})


def instant(seconds):
    at = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=seconds)
    return at.isoformat(timespec="milliseconds")


def wait_end(brokers, wanted):
    """What was due before the last message is there by then, however often it was published."""
    assert later(brokers[0], "t/a", "end", Hearsay_Delay="100ms").status == 201
    for broker in brokers:
        harness.wait_for(lambda: "end" in bodies(broker, "t/a"), 30, what="the last message")
        assert sorted(bodies(broker, "t/a")) == sorted([*wanted, "end"])


@pytest.mark.both_engines
def test_a_message_comes_when_it_is_due(broker):
    # Broken if a message came early, late or twice, was seen before, or was lost by a restart.
    began = time.time()
    receipt = later(broker, "t/a", "soon", Hearsay_Delay="2s", Hearsay_Meta_From="me", Content_Type="text/plain")
    assert receipt.status == 201 and receipt.json()["due"].endswith("Z"), receipt
    assert later(broker, "t/a", "far", Hearsay_At=instant(3600)).status == 201
    assert later(broker, "t/a", "first", Hearsay_At=instant(1)).status == 201
    broker.publish("t/a", "now")
    assert bodies(broker, "#") == ["now"]
    assert [t["topic"] for t in broker.http("GET", "/topics").json()["topics"]] == ["t/a"]
    broker.restart()
    harness.wait_for(lambda: len(bodies(broker, "#")) == 3, what="what is due")
    assert time.time() - began > 2
    message = broker.poll("t/a")[0][2]
    assert (message["body"], message["type"]) == ("soon", "text/plain")
    assert message["meta"] == {"from": "me", "delayed-id": receipt.json()["id"]}
    wait_end([broker], ["now", "first", "soon"])


@pytest.mark.long
def test_what_is_due_survives_the_coordinator(three):
    # Broken if a message was lost with the coordinator, or published by the old and by the new one.
    leader = three.brokers[2]
    three.wait_coordinator(leader)
    others = [b for b in three.brokers if b is not leader]
    for i in range(20):
        assert later(others[i % 2], "t/a", f"{i}", Hearsay_Delay=f"{i * 300 + 500}ms").status == 201
    harness.wait_for(lambda: len(bodies(others[0], "t/a")) > 3, what="the first messages")
    leader.kill()
    harness.wait_for(lambda: len(bodies(others[0], "t/a")) >= 20, 30, what="the other messages")
    leader.start()
    harness.wait_for(lambda: len(bodies(leader, "t/a")) >= 20, 30, what="the messages at the old coordinator")
    three.wait_coordinator(leader)
    wait_end(three.brokers, [f"{i}" for i in range(20)])


def test_the_command_publishes_later(broker):
    # Broken if --delay or --at published at once, or if a mistake in them published anything.
    due = {"delay": instant(1)}
    done = broker.cli("publish", "--topic", "t/a", "--delay", "1s", "delay")
    assert done.returncode == 0, done
    due["at"] = instant(0.7)
    assert broker.cli("publish", "--topic", "t/a", "--at", due["at"], "at").returncode == 0
    harness.wait_for(lambda: sorted(bodies(broker, "#")) == ["at", "delay"], what="both messages")
    for message in broker.read_all():
        assert datetime.datetime.fromisoformat(message["time"]) >= datetime.datetime.fromisoformat(due[message["body"]])
    for wrong, status in (["--at", "yesterday"], 2), (["--at", instant(9), "--delay", "1s"], 2), (["--delay", "soon"], 5):
        done = broker.cli("publish", "--topic", "t/a", *wrong, "x")
        assert done.returncode == status and "such as" in done.stderr or "not both" in done.stderr, done
    assert len(bodies(broker, "#")) == 2


def test_wrong_times_are_explained(broker):
    # Broken if a mistake published a message at once, or never.
    for headers, why in (({"Hearsay_Delay": "soon"}, "90s"), ({"Hearsay_Delay": "0s"}, "90s"),
                         ({"Hearsay_Delay": "366d"}, "365d"), ({"Hearsay_At": instant(-5)}, "has passed"),
                         ({"Hearsay_At": "2030-01-02 03:04"}, "such as"), ({"Hearsay_At": "2030-02-31T03:04:05Z"}, "such as"),
                         ({"Hearsay_At": "2400-01-02T03:04:05Z"}, "365 days"),
                         ({"Hearsay_At": instant(5), "Hearsay_Delay": "5s"}, "not both"),
                         ({"Hearsay_Delay": "5s", "Hearsay_Retain": "1"}, "Hearsay-Retain"),
                         ({"Hearsay_Delay": "5s", "Idempotency_Key": "k"}, "Idempotency-Key"),
                         ({"Hearsay_Delay": "5s", "Content_Type": "application/x-ndjson"}, "for one message")):
        answer = later(broker, "t/a", "{}", **headers)
        assert answer.status == 400 and why in answer.json()["detail"], (headers, answer)
    assert later(broker, "t/a", "x" * 300_000, Hearsay_Delay="5s").status == 413
    assert bodies(broker, "#") == []


@pytest.mark.both_engines
def test_messages_of_a_removed_user_are_dropped(broker):
    # Broken if a user could publish after being removed, also through a namesake; or if others lost their messages.
    for name in ("all", "writer"):
        add(broker, name, hash=digest(SECRET[name]), publish=["t/#"])
    assert later(broker, "t/a", "all", Hearsay_Delay="3s", **basic("all")).status == 201
    assert later(broker, "t/a", "writer", Hearsay_Delay="3s", **basic("writer")).status == 201
    assert later(broker, "t/a", "nobody", Hearsay_Delay="3s").status == 201
    assert change(broker, "writer", "DELETE").status == 200
    add(broker, "writer", hash=digest(SECRET["writer"]), publish=["t/#"])
    harness.wait_for(lambda: "nobody" in bodies(broker, "t/a"), what="the last message")
    wait_end([broker], ["all", "nobody"])
    if harness.JETSTREAM:  # the rest needs SQL
        return
    assert broker.sqlite("SELECT count(*) FROM messages WHERE headers LIKE '%delayed-by%'") == ["0"]
    harness.wait_for(lambda: broker.sqlite("SELECT key FROM promises WHERE key LIKE 'delay/%' AND length(body) > 0") == [],
                     what="the end of the records")


@pytest.mark.ci
@pytest.mark.parametrize("count", [1, 2], ids=["one broker", "two brokers"])
def test_the_right_to_publish_is_checked_when_a_message_is_due(cluster, count):
    # Broken if a message outlived its sender's right, or if a sender who kept the right lost its message.
    brokers = cluster.make(count)
    first = brokers[0]  # of two, the other one is the coordinator
    local = {"Authorization": "Bearer " + token(first)}
    for name in ("all", "writer"):
        add(first, name, hash=digest(SECRET[name]), publish=["t/#"])
    senders = {"t/stranger": {}, "t/public": {}, "t/all": basic("all"), "t/other": basic("all"),
               "t/writer": basic("writer"), "t/local": local}
    for topic, login in senders.items():
        assert later(first, topic, topic, Hearsay_Delay="3s", **login).status == 201
    add(first, "anonymous", publish=["t/public"])
    assert change(first, "all", publish=["t/%u"]).status == 200
    assert change(first, "writer", publish=["t/%c"]).status == 200
    for broker in brokers:
        harness.wait_for(lambda: broker.sqlite("SELECT count(*) FROM promises WHERE key LIKE 'delay/%' AND length(body) = 0")
                         == [str(len(senders))], 30, what="the end of the records")
        answer = broker.http("GET", "/topics/t/%23?cursor=earliest&wait=0", headers={"Authorization": "Bearer " + token(broker)})
        assert {m["body"] for m in answer.json()["messages"]} == {"t/public", "t/all", "t/local"}
        assert broker.sqlite("SELECT count(*) FROM messages WHERE headers LIKE '%delayed-by%'") == ["0"]
    assert any("for 't/stranger' is dropped: its sender may no longer publish" in b.stderr() for b in brokers)
