"""MQTT clients as the workers of a group: docs/reference/WORK.md."""
import pytest

from support import cluster as harness
from support.groups import make, show, worker
from support.mqtt import V311, Client, packet, text
from support.users import SECRET, add, change, digest

PUBACK, REFUSED = 0x40, b"\x80"


def take(w):
    """(body, attempt, identifier) of the next PUBLISH, with QoS 1."""
    first, body = w.read()
    assert first == 0x32
    rest = body[2 + int.from_bytes(body[:2], "big"):]
    number, properties, payload = rest[:2], rest[3:3 + rest[2]], rest[3 + rest[2]:]
    return payload, int(properties.split(text(b"attempt"))[1][2:]), number


def ping(w):
    """All that was to come has come."""
    w.send(packet(0xC0))
    assert w.read() == (0xD0, b"")


@pytest.mark.both_engines
def test_mqtt_clients_are_workers(broker):
    # Broken if an MQTT client missed its work, lost it by an error, or kept it from others when it had left.
    make(broker, attempts=3, retry="0s")
    a, b = worker(broker, b"a", qos=2), worker(broker, b"b")
    broker.publish("t/a", "1")
    harness.wait_for(lambda: show(broker).get("leased") == 1, what="the lease")
    holder, = [w["worker"] for w in show(broker)["workers"] if w["messages"]]
    first, other = (a, b) if holder == "a" else (b, a)
    body, attempt, number = take(first)
    assert (body, attempt) == (b"1", 1)
    ping(other)  # and nothing else
    broker.publish("t/a", "2")
    assert take(other)[:2] == (b"2", 1)
    first.send(packet(PUBACK, number + REFUSED))
    body, attempt, number = take(first)
    assert (body, attempt) == (b"1", 2)
    first.send(packet(PUBACK, number))
    other.close()  # it did not acknowledge
    body, attempt, number = take(first)
    assert (body, attempt) == (b"2", 2)
    first.send(packet(PUBACK, number + REFUSED))
    assert take(first)[:2] == (b"2", 3)
    first.close()
    harness.wait_for(lambda: broker.poll("$dead/g/#")[0], what="the dead letter")
    letter, = broker.poll("$dead/g/#")[0]
    assert (letter["topic"], letter["body"], letter["meta"]["dead-attempts"]) == ("$dead/g/t/a", "2", "3")
    harness.wait_for(lambda: show(broker)["backlog"] == 0, what="an empty group")


@pytest.mark.long
def test_a_worker_of_version_3_with_a_session(broker):
    # Broken if a client got again what it had done, since its session or its broker went on, or if the end of the group
    # was the end of its messages.
    make(broker, retry="0s")
    with Client(broker, "a", version=4, clean=False) as a:
        assert a.subscribe("$share/g/t/#", 2) == [1]
        for i in range(50):
            broker.publish("t/a", str(i))
        assert sorted(int(a.next().payload) for _ in range(50)) == list(range(50))
        harness.wait_for(lambda: show(broker).get("backlog") == 0, what="an empty group")
    broker.publish("t/a", "x")
    broker.kill()
    broker.start()
    with Client(broker, "a", version=4, clean=False) as a:
        assert a.next().payload == b"x"
        assert broker.http("DELETE", "/groups/g").status == 200
        harness.wait_for(lambda: broker.publish("t/a", "y") and not a.got.empty(), what="a message without a group")


@pytest.mark.long
def test_one_client_works_for_several_groups(broker):
    # Broken if a client got work of one group alone, or if work that it cannot take any more was lost to others.
    for name in "g", "h":
        make(broker, name, topic=f"{name}/%23", retry="0s")
    with Client(broker, "a") as a, Client(broker, "b") as b:
        for name in "g", "h":
            a.subscribe(f"$share/{name}/{name}/#", 1)
        for i in range(20):
            broker.publish("gh"[i % 2], str(i))
        assert sorted(int(a.next().payload) for _ in range(20)) == list(range(20))
        b.subscribe("$share/h/h/#", 0)
        a.paho.unsubscribe("$share/h/h/#")
        for i in range(6):
            broker.publish("h", str(i))
        broker.publish("g", "end")
        got = []
        while (body := a.next().payload) != b"end":  # before UNSUBSCRIBE came
            got.append(int(body))
        while len(got) < 6:
            got.append(int(b.next().payload))
        assert sorted(got) == list(range(6))
        for name in "g", "h":
            harness.wait_for(lambda: show(broker, name).get("backlog") == 0, what="an empty group")


@pytest.mark.both_engines
def test_a_worker_loses_its_right(broker):
    # Broken if a client whose user may not read the topics any more gets them for its old session.
    make(broker)
    add(broker, "reader", hash=digest(SECRET["reader"]), subscribe=["t/#"])
    a = {"client_id": "a", "version": V311, "clean": False, "login": ("reader", SECRET["reader"])}
    with Client(broker, **a) as old:
        assert old.subscribe("$share/g/t/#", 1) == [1]
        harness.wait_for(lambda: show(broker)["workers"], what="a worker")
    assert change(broker, "reader", subscribe=["other"]).status == 200
    with Client(broker, **a) as old, Client(broker, "b") as other:
        assert old.subscribe("other") == [0]
        broker.publish("t/a", "secret")
        broker.publish("other", "end")
        assert old.next().payload == b"end"
        other.subscribe("$share/g/t/#", 1)
        assert other.next().payload == b"secret"
        assert old.got.empty()


@pytest.mark.both_engines
def test_other_shares_are_as_before(broker):
    # Broken if a group took messages from a shared subscription that only has its name, or that was there before.
    with Client(broker) as older, Client(broker) as other:
        older.subscribe("$share/g/t/#", 1)
        make(broker)
        other.subscribe("$share/g/#", 2)
        broker.publish("t/a", "x")
        assert older.next().payload == other.next().payload == b"x"
        harness.wait_for(lambda: show(broker).get("backlog") == 1, what="the message of the group")


def test_a_late_refusal_fails_no_other_attempt(broker):
    # Broken if the PUBACK of a client whose lease had ended took the message from the next worker.
    make(broker, lease="100ms", retry="0s")
    slow = worker(broker, b"slow")
    broker.publish("t/a", "1")
    _, attempt, late = take(slow)
    make(broker, lease="1h")
    second = worker(broker, b"second")
    assert (attempt, take(second)[1]) == (1, 2)
    slow.send(packet(PUBACK, late + REFUSED))
    broker.publish("t/a", "2")
    assert take(slow)[:2] == (b"2", 1)
    assert {w["worker"]: w["messages"] for w in show(broker)["workers"]} == {"slow": 1, "second": 1}
    slow.close()
    second.close()
