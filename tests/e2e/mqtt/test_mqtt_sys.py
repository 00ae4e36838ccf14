"""$SYS/broker/: what monitors of Mosquitto look for."""
import queue

import pytest

from support.mqtt import Client

COUNTS = """clients/connected clients/disconnected clients/total clients/maximum clients/expired messages/received
    messages/sent messages/stored publish/messages/received publish/messages/sent publish/messages/dropped
    publish/bytes/received publish/bytes/sent bytes/received bytes/sent subscriptions/count
    shared_subscriptions/count store/messages/count store/messages/bytes""".split() + ["retained messages/count"]
LOADS = [f"load/{what}/{minutes}min" for minutes in (1, 5, 15) for what in
         ("messages/received", "messages/sent", "publish/received", "publish/sent", "bytes/received", "bytes/sent",
          "connections", "sockets")]


def read(client, count):
    got = [client.next(15) for _ in range(count)]
    return {m.topic.removeprefix("$SYS/broker/"): m for m in got}


def test_a_subscriber_gets_all_facts(broker):
    # Broken if a dashboard for Mosquitto stayed empty, or got a name that it cannot read, or if `#` of a client that
    # wants all messages were flooded with counters.
    names = {"version", "uptime", *COUNTS, *LOADS}
    with Client(broker, "writer") as writer, Client(broker, "reader") as reader:
        writer.publish("t", "12345", retain=True)
        reader.subscribe("$SYS/#", 1)
        first = read(reader, len(names))
        assert set(first) == names
        assert all(m.retain and m.qos == 0 for m in first.values())
        assert first["version"].payload.startswith(b"hearsay version ")
        assert first["uptime"].payload.endswith(b" seconds")
        assert all(float(first[name].payload) >= 0 for name in COUNTS + LOADS)
        said = [first[name].payload for name in ("clients/connected", "publish/bytes/received", "store/messages/count")]
        assert said == [b"2", b"5", b"1"]
        writer.subscribe("#", 1)
        assert writer.next().topic == "t"
        later = read(reader, 5)
        assert not any(m.retain for m in later.values())
        with pytest.raises(queue.Empty):
            writer.next(0.1)
        assert broker.poll("$SYS/#")[0] == []
