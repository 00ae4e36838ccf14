"""Retained messages for MQTT clients.  docs/reference/MQTT.md is the promise."""
import queue
import threading

import pytest
from paho.mqtt.subscribeoptions import SubscribeOptions

from support.cluster import wait_for
from support.messages import RETAIN, retained
from support.mqtt import V311, V5, WAIT, Client, Wire, packet, properties, subscribe, text

QUIET_S = 0.3


def all_got(client, count=0, timeout=QUIET_S):
    """Waits for `count` messages, and reads on until nothing comes: (topic, payload, retain)."""
    got = []
    while True:
        try:
            m = client.next(WAIT if len(got) < count else timeout)
        except queue.Empty:
            return got
        got.append((m.topic, m.payload.decode(), m.retain))


@pytest.mark.parametrize("version", [V311, V5])
def test_who_comes_later_is_told_the_state(broker, version):
    # Broken if a home automation shows its devices as unknown after a restart, or a removed one again.
    with Client(broker, version=version) as early, Client(broker, version=version) as device:
        early.subscribe("home/#", 1)
        device.publish("home/lamp", "on", retain=True)
        device.publish("home/door", "open", retain=True)
        device.publish("home/door", "", retain=True)
        device.publish("home/lamp", "plain")
        broker.publish("home/web", "yes", headers=RETAIN)
        want = [("home/lamp", "on"), ("home/door", "open"), ("home/door", ""), ("home/lamp", "plain"), ("home/web", "yes")]
        assert all_got(early, len(want)) == [(*m, False) for m in want]
        with Client(broker, version=version) as late:
            late.subscribe("home/#", 1)
            assert all_got(late, 2) == [("home/lamp", "on", True), ("home/web", "yes", True)]
            device.publish("home/lamp", "off", retain=True)
            assert all_got(late, 1) == [("home/lamp", "off", False)]
    assert retained(broker) == {"home/lamp": "off", "home/web": "yes"}


def test_retain_handling_and_as_published(broker):
    # Broken if a client that asked for silence is told all again each time it subscribes.
    with Client(broker) as c:
        c.publish("t", "state", retain=True)
        options = {h: SubscribeOptions(qos=1, retainHandling=h, retainAsPublished=True) for h in (0, 1, 2)}
        state = [("t", "state", True)]
        for handling, want in ((2, []), (0, state), (1, []), (0, state)):
            c.paho.subscribe("t", options=options[handling])
            assert all_got(c, len(want)) == want, handling
        c.paho.unsubscribe("t")
        c.paho.subscribe("t", options=options[1])
        assert all_got(c, 1) == state
        c.publish("t", "new", retain=True)
        assert all_got(c, 1) == [("t", "new", True)]


def test_identifiers_expiry_and_qos(broker):
    # Broken if a retained message comes without what its publisher said, or after its time.
    with Client(broker) as c:
        c.publish("a", "0", 0, retain=True)
        c.publish("b", "2", 2, retain=True, properties=properties("PUBLISH", MessageExpiryInterval=100))
        c.publish("gone", "x", 1, retain=True, properties=properties("PUBLISH", MessageExpiryInterval=1))
        wait_for(lambda: broker.publish("clock", "tick")["lamport"] and not is_sent(broker, "gone"), 5, "its end")
        c.paho.subscribe("#", 1, properties=properties("SUBSCRIBE", SubscriptionIdentifier=7))
        a, b = c.next(), c.next()
        assert (a.topic, a.qos, b.topic, b.qos) == ("a", 0, "b", 1)
        assert a.properties.SubscriptionIdentifier == b.properties.SubscriptionIdentifier == [7]
        assert 90 <= b.properties.MessageExpiryInterval <= 100


def is_sent(broker, topic, count=0):
    with Client(broker) as c:
        c.subscribe(topic)
        return all_got(c, count, 0.1)


def test_a_state_never_comes_behind_a_later_one(broker):
    # Broken if somebody who subscribes while a device reports is left with an old state.
    last = {}

    def report():
        with Client(broker) as device:
            for i in range(400):
                device.publish("state", str(i), retain=i % 3 == 0)
            last["state"] = "399"

    thread = threading.Thread(target=report)
    thread.start()
    while thread.is_alive():
        with Client(broker) as c:
            c.subscribe("state", 1)
            numbers = [int(m[1]) for m in all_got(c, timeout=0.02)]
            assert numbers == sorted(set(numbers))
    thread.join()
    assert last


@pytest.mark.ci
def test_who_subscribes_amid_a_change_is_told_of_it(three):
    # Broken if a light that was switched at another broker stayed as it was for who came at that moment.
    here, there = three.brokers[:2]
    with Wire(there) as device:
        device.connect(b"device")
        for i in range(300):
            with Wire(here) as w:
                w.connect(b"me")
                device.send(packet(0x33, text(b"light") + b"\0\1%d" % i))
                assert device.read()[0] == 0x40
                w.send(subscribe(b"light", 0))
                assert w.read()[0] == 0x90
                while w.read()[1] != text(b"light") + b"%d" % i:
                    pass


def test_a_client_that_leaves_in_the_middle_goes_on_there(broker):
    # Broken if a device with a short window or a bad link never learns of the second half.
    count = 300
    lines = "".join('{"topic":"d/%03d","body":"%d","retain":true}\n' % (i, i) for i in range(count))
    assert broker.http("POST", "/topics", lines.encode(), {"Content-Type": "application/x-ndjson"}).status == 200
    got = []
    receive_10 = b"\x08\x11\xff\xff\xff\xff\x21\0\x0a"  # session expiry: never; receive maximum: 10
    # The window is 10, so the broker has read 15 acknowledgements when it sends the 25th message.
    for connection in range(count // 15):
        with Wire(broker) as w:
            w.connect(b"me", clean=connection == 0, version=5, props=receive_10)
            if connection == 0:
                w.send(packet(0x82, b"\0\1\0" + text(b"d/#") + b"\1"))
                assert w.read()[0] == 0x90
            for _ in range(25):
                _, body = w.read()
                topic = body[2:7].decode()
                if topic not in got:
                    got.append(topic)
                w.send(packet(0x40, body[7:9]))
                if len(got) == count:
                    break
        if len(got) == count:
            break
        with Wire(broker) as w:  # this one leaves before the next page is read
            w.connect(b"me", clean=False, version=5, props=receive_10)
    assert got == [f"d/{i:03}" for i in range(count)]


@pytest.mark.both_engines
def test_a_restart_in_the_middle_repeats_and_loses_nothing(broker):
    # Broken if the stored session lacks the topic at which its retained messages continue.
    lines = "".join('{"topic":"d/%03d","body":"x","retain":true}\n' % i for i in range(60))
    assert broker.http("POST", "/topics", lines.encode(), {"Content-Type": "application/x-ndjson"}).status == 200

    def take(wire, numbers):
        for number in numbers:
            _, body = wire.read()
            assert body[2:7] == b"d/%03d" % number
            wire.send(packet(0x40, body[7:9]))

    receive_10 = b"\x08\x11\xff\xff\xff\xff\x21\0\x0a"  # session expiry: never; receive maximum: 10
    with Wire(broker) as w:
        w.connect(b"me", clean=False, version=5, props=receive_10)
        w.send(packet(0x82, b"\0\1\0" + text(b"d/#") + b"\1"))
        assert w.read()[0] == 0x90
        take(w, range(30))
        for _ in range(10):  # the last of these shows that the broker has read all acknowledgements
            w.read()
        broker.stop()
    broker.start()
    with Wire(broker) as w:
        w.connect(b"me", clean=False, version=5, props=receive_10)
        take(w, range(30, 60))


def test_each_broker_of_a_cluster_and_after_a_kill(cluster):
    # Broken if a client that moves to another broker finds its house unknown there.
    a, b = cluster.make(2)
    with Client(a) as device:
        device.publish("lamp", "on", retain=True)
    cluster.wait_equal()
    a.kill()
    a.start()
    for broker in (a, b):
        assert is_sent(broker, "#", 1) == [("lamp", "on", True)]


def test_a_will_is_retained_even_where_nothing_is_stored(cluster):
    # Broken if a device that died is shown as online to those who come later.
    with open(f"{cluster.folder}/h.conf", "w") as f:
        f.write('[topic "live/#"]\nstore = no\n')
    broker = cluster.make(1, args=["--config", f"{cluster.folder}/h.conf"])[0]
    will = {"topic": "live/lamp", "payload": "offline", "qos": 1, "retain": True}
    Client(broker, will=will).drop()
    wait_for(lambda: retained(broker) == {"live/lamp": "offline"}, 10, "the will")


def test_a_will_is_stored_even_where_nothing_is(cluster):
    # Broken if nobody can find out later that a device died, because its readings are not stored.
    with open(f"{cluster.folder}/h.conf", "w") as f:
        f.write('[topic "live/#"]\nstore = no\n')
    broker = cluster.make(1, args=["--config", f"{cluster.folder}/h.conf"])[0]
    Client(broker, will={"topic": "live/lamp", "payload": "offline", "qos": 1}).drop()
    wait_for(lambda: [m["body"] for m in broker.poll("live/lamp")[0]] == ["offline"], 10, "the will")


@pytest.mark.parametrize("dies", [False, True])
def test_a_retained_message_that_is_sent_again_is_still_marked(broker, dies):
    # Broken if Home Assistant took an old state for a new event after the connection was lost.
    broker.publish("kept", "state", headers={"Hearsay-Retain": "1"})
    with Wire(broker) as c:
        c.connect(b"me", clean=False)
        c.send(subscribe(b"kept"))
        assert c.read()[0] == 0x90
        assert c.read()[0] == 0x33  # not acknowledged
    if dies:
        broker.kill()
        broker.start()
    with Wire(broker) as c:
        assert c.connect(b"me", clean=False) == (1, 0)
        assert c.read()[0] & ~8 == 0x33  # DUP or not
