"""The option mqtt-acks (docs/reference/CONFIG.md): PUBACK and PUBREC wait for copies.

The other broker is played by the test, which so decides when a copy exists."""
import os
import signal

import pytest

from support.cluster import hearsay, wait_for
from support.mqtt import Wire, packet, text
from support.peer import Peer

PUBACK, PUBREC = 0x40, 0x50
PINGREQ, PINGRESP = packet(0xC0), (0xD0, b"")


def publish(number, qos=1, version=4, dup=False):
    packet_id = bytes([0, number]) if qos else b""
    return packet(0x30 | dup << 3 | qos << 1, text(b"t") + packet_id + b"\0" * (version == 5) + b"%d" % number)


def bodies(broker):
    return [m["body"] for m in broker.read_all()]


def wait_stored(broker, *expected):
    wait_for(lambda: bodies(broker) == list(expected), what=f"the messages {expected}")


def confirm_all(broker, peer):
    peer.say_heads({int(stream, 16): head for stream, head in broker.vector().items()})


def assert_unanswered(client):
    client.send(PINGREQ)
    assert client.read() == PINGRESP


def test_acknowledgements_wait_for_copies_in_order(cluster):
    # Broken if PUBACK or PUBREC promised a copy that does not exist.
    broker = cluster.make(1, args=["--mqtt-acks", "majority"])[0]
    with Peer(broker).up() as peer, Wire(broker) as client:
        client.connect(b"c")
        client.send(publish(1), publish(2, qos=0), publish(3, qos=2))
        wait_stored(broker, "1", "2", "3")
        assert_unanswered(client)
        confirm_all(broker, peer)
        assert [client.read(), client.read()] == [(PUBACK, b"\0\1"), (PUBREC, b"\0\3")]


def test_too_few_brokers_store_nothing(cluster):
    # Broken if a publish that cannot get its copies were stored or acknowledged, if a later one overtook it, or if SIGHUP were ignored.
    config = os.path.join(cluster.folder, "hearsay.conf")
    with open(config, "w") as f:
        f.write("mqtt-acks = 2\n")
    broker = cluster.make(1, args=["--config", config])[0]
    with Wire(broker) as old, Wire(broker) as new:
        old.connect(b"old")
        old.send(publish(1), publish(2, qos=0))
        assert old.read() is None
        new.connect(b"new", version=5)
        new.send(publish(3, version=5), publish(4, qos=2, version=5), publish(5, qos=0, version=5))
        assert [new.read(), new.read()] == [(PUBACK, b"\0\3\x83"), (PUBREC, b"\0\4\x83")]
        wait_stored(broker, "5")

        with open(config, "w") as f:
            f.write("mqtt-acks = 1\n")
        broker.signal(signal.SIGHUP)
        wait_for(lambda: "the options were reloaded" in broker.stderr())
        new.send(publish(4, qos=2, version=5))
        assert new.read() == (PUBREC, b"\0\4")
    assert bodies(broker) == ["5", "4"]
    assert "mqtt-acks needs 2 brokers" in broker.stderr()


@pytest.mark.parametrize("value", ["0", "-1", "33", "most", "2.5"])
def test_a_wrong_number_of_copies_is_refused(value):
    # Broken if a mistyped option silently promised fewer copies.
    done = hearsay("broker", "--check-config", "--mqtt-acks=" + value)
    assert done.returncode == 2 and "majority, all, or a number from 1 to" in done.stderr


def test_jetstream_refuses_more_copies_than_it_waits_for():
    # Broken if the option promised copies that the NATS servers do not wait for.
    done = hearsay("broker", "--check-config", "--engine", "jetstream", "--nats", "nats://127.0.0.1:4222", "--mqtt-acks", "all")
    assert done.returncode != 0 and "mqtt-acks: every publish waits for a majority" in done.stderr
