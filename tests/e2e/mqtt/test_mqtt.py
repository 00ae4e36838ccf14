"""MQTT with real clients.  docs/reference/MQTT.md is the promise."""
import subprocess
import time

import pytest
from paho.mqtt.subscribeoptions import SubscribeOptions

from support import cluster as harness
from support.mqtt import V311, V5, Client, Wire, packet, properties, subscribe, text


def listen(port, *args):
    """mosquitto_sub, once it is subscribed."""
    sub = subprocess.Popen(["stdbuf", "-oL", "mosquitto_sub", "-d", "-p", str(port), *args], stdout=subprocess.PIPE,
                           text=True, env=harness.clean_env())
    while "SUBACK" not in sub.stdout.readline():
        assert sub.poll() is None
    return sub


def heard(sub):
    return [line for line in sub.communicate(timeout=10)[0].splitlines() if not line.startswith(("Client ", "Subscribed "))]


def test_mosquitto_clients(broker):
    # Broken if the programs that everybody has could not talk to each other, or to HTTP.
    sub = listen(broker.port, "-t", "a/#", "-v", "-C", "3")
    for qos in "012":
        subprocess.run(["mosquitto_pub", "-p", str(broker.port), "-t", "a/b", "-m", qos, "-q", qos], check=True,
                       timeout=10)
    assert heard(sub) == ["a/b 0", "a/b 1", "a/b 2"]
    assert [m["body"] for m in broker.poll("a/b")[0]] == ["0", "1", "2"]


@pytest.mark.long
@pytest.mark.parametrize("version", [V311, V5])
@pytest.mark.parametrize("qos", [0, 1, 2])
def test_many_messages_come_once_and_in_order(broker, version, qos):
    # Broken if windows, acknowledgements or identifiers lost, repeated or mixed up messages.
    count = 1000 if harness.SLOW else 5000
    with Client(broker, version=version) as reader, Client(broker, version=version) as writer:
        writer.paho.max_queued_messages_set(0)
        writer.paho.max_inflight_messages_set(1000)  # few waits for the disk
        assert reader.subscribe("t", qos) == [qos]
        for i in range(count):
            writer.paho.publish("t", str(i), qos)
        got = [reader.next() for _ in range(count)]
        assert [int(m.payload) for m in got] == list(range(count))
        assert {m.qos for m in got} == {qos}


def test_properties_reach_everybody(broker):
    # Broken if what an MQTT client says of a message was lost to others, or the other way round.
    said = properties("PUBLISH", ContentType="text/plain", ResponseTopic="answers", CorrelationData=b"\0\1",
                      MessageExpiryInterval=100, UserProperty=[("b", "1"), ("a", "2"), ("b", "3")])
    with Client(broker) as reader, Client(broker) as writer:
        reader.subscribe("t", 1)
        writer.publish("t", "m", properties=said)
        got = reader.next().properties
        assert (got.ContentType, got.ResponseTopic, got.CorrelationData) == ("text/plain", "answers", b"\0\1")
        assert got.UserProperty == said.UserProperty
        assert 98 <= got.MessageExpiryInterval <= 100
        message = broker.poll("t")[0][0]
        assert message["type"] == "text/plain"
        assert message["meta"] == {"response-topic": "answers", "message-expiry": "100", "b": "1", "a": "2"}
        broker.publish("t", "from HTTP", headers={"Content-Type": "text/html", "Hearsay-Meta-Room": "7"})
        m = reader.next()
        assert m.payload == b"from HTTP" and m.properties.ContentType == "text/html"
        assert m.properties.UserProperty == [("room", "7")]


def test_a_session_goes_on(broker):
    # Broken if a client that was away missed messages, or could not tell new ones from repeated ones.
    with Wire(broker) as first:
        assert first.connect(b"me", clean=False) == (0, 0)
        first.send(subscribe(b"t"))
        assert first.read() == (0x90, b"\0\1\1")
        broker.publish("t", "1")
        broker.publish("t", "2")
        assert first.read() == (0x32, text(b"t") + b"\0\1" + b"1")
        assert first.read() == (0x32, text(b"t") + b"\0\2" + b"2")
        first.send(packet(0x40, b"\0\1"), packet(0xC0))
        assert first.read() == (0xD0, b"")
    broker.publish("t", "3")
    with Wire(broker) as again:
        assert again.connect(b"me", clean=False) == (1, 0)
        assert again.read() == (0x3A, text(b"t") + b"\0\2" + b"2")
        assert again.read() == (0x32, text(b"t") + b"\0\3" + b"3")
    with Wire(broker) as anew:
        assert anew.connect(b"me") == (0, 0)
        broker.publish("t", "4")
        anew.send(packet(0xC0))
        assert anew.read() == (0xD0, b"")


def test_qos_2_is_delivered_once(broker):
    # Broken if a client that repeats a PUBLISH, or comes back in between, has its message delivered twice.
    publish = packet(0x34, text(b"t") + b"\0\7" + b"m")
    again = bytes([0x3C]) + publish[1:]
    with Wire(broker) as w:
        w.connect(b"me", clean=False)
        w.send(publish, again)
        assert [w.read(), w.read()] == 2 * [(0x50, b"\0\7")]
    with Wire(broker) as w:
        assert w.connect(b"me", clean=False) == (1, 0)
        w.send(again)
        assert w.read() == (0x50, b"\0\7")
        w.send(packet(0x62, b"\0\7"), packet(0x62, b"\0\7"))
        assert [w.read(), w.read()] == 2 * [(0x70, b"\0\7")]
        w.send(publish)
        assert w.read() == (0x50, b"\0\7")
    assert len(broker.poll("t")[0]) == 2


def test_owed_pubrel_is_sent_again(broker):
    # Broken if a client that lost its connection between PUBREC and PUBREL kept the message for ever.
    with Wire(broker) as w:
        w.connect(b"me", clean=False)
        w.send(subscribe(b"t", 2))
        w.read()
        with Client(broker) as writer:
            for body in "12":
                writer.publish("t", body, 2)
        assert w.read() == (0x34, text(b"t") + b"\0\1" + b"1")
        assert w.read() == (0x34, text(b"t") + b"\0\2" + b"2")
        w.send(packet(0x50, b"\0\2"))
        assert w.read() == (0x62, b"\0\2")
    with Wire(broker) as w:
        w.connect(b"me", clean=False)
        assert w.read() == (0x3C, text(b"t") + b"\0\1" + b"1")
        assert w.read() == (0x62, b"\0\2")


def test_another_connection_takes_over(broker):
    # Broken if two connections shared a client identifier, or the old one was not told.
    with Client(broker) as watcher, Wire(broker) as old:
        watcher.subscribe("#")
        old.connect(b"me", version=5)
        with Wire(broker) as new:
            new.connect(b"me", version=5)
            assert old.read() == (0xE0, b"\x8e")
            assert old.read() is None
            new.send(packet(0xC0))
            assert new.read() == (0xD0, b"")


def test_wills(broker):
    # Broken if nobody heard that a client is gone, or heard it of one that said good-bye.
    def client(name, **more):
        return Client(broker, name, will={"topic": "will", "payload": name, "qos": 1, **more})

    with Client(broker) as watcher:
        watcher.subscribe("will", 1)
        client("polite").close()
        client("lost").drop()
        assert watcher.next().payload == b"lost"
        late = client("late", properties=properties("WILLMESSAGE", WillDelayInterval=1))
        late.drop()  # its session ends with the connection, and so the delay
        assert watcher.next().payload == b"late"


def test_overlapping_filters_give_one_copy(broker):
    # Broken if a client got a message for each of its filters, or could not tell which ones matched.
    with Client(broker) as c, Client(broker) as other:
        for number, topic, qos in ((1, "a/#", 0), (2, "a/b", 1), (3, "+/b", 2)):
            c.subscribe(topic, qos, properties=properties("SUBSCRIBE", SubscriptionIdentifier=number))
        other.publish("a/b", "m", 2)
        m = c.next()
        assert m.qos == 2 and sorted(m.properties.SubscriptionIdentifier) == [1, 2, 3]
        other.publish("a/b", "end")
        assert c.next().payload == b"end"


def test_no_local(broker):
    # Broken if a bridge got back what it sent, and sent it again for ever.
    with Client(broker) as c, Client(broker) as other:
        c.subscribe("t", options=SubscribeOptions(qos=1, noLocal=True, retainAsPublished=True))
        c.publish("t", "own")
        other.publish("t", "others'", retain=True)
        m = c.next()
        assert (m.payload, m.retain) == (b"others'", True)


def test_a_refused_topic_does_not_end_the_connection(broker):
    # Broken if a client sent the same message again for ever.
    long = b"x" * 100 + b"\x01"
    with Wire(broker) as old, Wire(broker) as new:
        old.connect(b"old")
        old.send(packet(0x32, text(long) + b"\0\1"))
        assert old.read() == (0x40, b"\0\1")
        for _ in "12":  # nothing else tells its owner, who is to be told once
            old.send(packet(0x32, text(b"$SYS/x") + b"\0\1"))
            assert old.read() == (0x40, b"\0\1")
        assert broker.stderr().count("client 'old', topic 'xxx") == 1
        assert broker.stderr().count("client 'old', topic '$SYS/x'") == 1
        new.connect(b"new", version=5)
        new.send(packet(0x32, text(long) + b"\0\1\0"))
        assert new.read() == (0x40, b"\0\1\x90")
        new.send(packet(0xC0))
        assert new.read() == (0xD0, b"")
    assert broker.poll("#")[0] == []


def test_a_broker_that_stops_says_so(broker):
    # Broken if clients waited for a broker that is gone, or nobody heard of those that it had.
    with Wire(broker) as watcher, Wire(broker) as other:
        watcher.connect(b"watcher", version=5)
        watcher.send(packet(0x82, b"\0\1\0" + text(b"will") + b"\0"))
        watcher.read()
        other.send(packet(0x10, text(b"MQTT") + b"\4\6\0\0" + text(b"other") + text(b"will") + text(b"gone")))
        other.read()
        # A broker that stops does not wait for a subscriber that lags, so let the watcher catch up.
        other.send(packet(0x30, text(b"will") + b"here"))
        assert watcher.read() == (0x30, text(b"will") + b"\0here")
        broker.stop()
        assert watcher.read() == (0x30, text(b"will") + b"\0gone")
        assert watcher.read() == (0xE0, b"\x8b")
        assert watcher.read() is None and other.read() is None


def test_keep_alive(broker):
    # Broken if a client whose network is gone was held for connected since the broker has messages for it, or if one
    # that pings after one and a half times its keep alive was cut off.
    with Wire(broker) as w, Wire(broker) as forever:
        forever.connect(b"forever", keep_alive=0)
        began = time.monotonic()
        w.connect(b"me", version=5, keep_alive=1)
        w.send(packet(0x82, b"\0\1\0" + text(b"t") + b"\0"))
        assert w.read()[0] == 0x90
        first = 0x30
        while first == 0x30:
            assert time.monotonic() < began + 10
            broker.publish("t", "x")
            first, body = w.read()
        assert (first, body) == (0xE0, b"\x8d")
        assert time.monotonic() > began + 1.5
        assert w.read() is None
        forever.send(packet(0xC0))
        assert forever.read() == (0xD0, b"")
