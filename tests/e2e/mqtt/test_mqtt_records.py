"""MQTT sessions as records: every broker knows the filters of every client."""
import json
import sqlite3

from support import cluster as harness
from support.mqtt import Wire, packet, subscribe, text


def records(broker):
    """What a broker knows of sessions, without their keys, and without the places of clients."""
    with sqlite3.connect(f"file:{broker.db}?mode=ro", uri=True) as db:
        rows = db.execute("SELECT key, body FROM records WHERE key LIKE 'mqtt/%' ORDER BY key").fetchall()
    places = ("by", "cursor", "since", "stamp")
    return [{name: value for name, value in json.loads(body).items() if name not in places} for _, body in rows]


def wait_for_records(brokers, wanted):
    for b in brokers:
        harness.wait_for(lambda b=b: records(b) == wanted, 10, f"{wanted} at {b.port}; there is {records(b)}")


def test_every_broker_knows_the_filters(three):
    # Broken if a client's broker took its filters to the grave, or if what the client gave up came back.
    here, *others = three.brokers
    session = {"client": "me", "expiry": 30 * 24 * 3600, "user": "anonymous"}
    with Wire(here) as w:
        w.connect(b"me", clean=False)
        w.send(subscribe(b"a/+", 1), packet(0x82, b"\0\2" + text(b"b") + b"\0"))
        assert [w.read()[0] for _ in "12"] == [0x90, 0x90]
        both = [{"filter": "a/+", "qos": 1}, {"filter": "b", "qos": 0}]
        for b in three.brokers:
            harness.wait_for(lambda b=b: len(records(b)) == 3, 10, f"records at {b.port}")
            assert records(b)[0] == session
            assert sorted(records(b)[1:], key=str) == both
        w.send(packet(0xA2, b"\0\3" + text(b"a/+")))
        assert w.read()[0] == 0xB0
        wait_for_records(three.brokers, [session, both[1]])
        here.kill()
    here.start()
    wait_for_records(three.brokers, [session, both[1]])
    with Wire(here) as w:
        assert w.connect(b"me") == (0, 0)
        wait_for_records(three.brokers, [])
    assert all(t["topic"] != "$hearsay/records" for b in others for t in b.http("GET", "/topics").json()["topics"])


def test_a_clean_start_beside_an_open_connection_deletes_the_old_records(three):
    # Broken if the filters of a discarded session stay in the cluster, and come back at a later CONNECT.
    here = three.brokers[0]
    with Wire(here) as old, Wire(here) as new:
        old.connect(b"me", clean=False)
        old.send(subscribe(b"a/+", 1))
        assert old.read()[0] == 0x90
        for b in three.brokers:
            harness.wait_for(lambda b=b: len(records(b)) == 2, 10, f"records at {b.port}")
        assert new.connect(b"me") == (0, 0)
        wait_for_records(three.brokers, [])


def test_a_session_that_waits_for_the_disk_is_resumed_without_an_expiry(broker):
    # Broken if the new connection waits for ever for a save that was cancelled, and gets no CONNACK.
    with Wire(broker) as old, Wire(broker) as new:
        old.connect(b"me", clean=False)
        old.send(subscribe(b"a", 1))
        assert old.read()[0] == 0x90
        broker.pause()  # so that the broker reads both packets in one turn
        old.send(subscribe(b"b", 1))
        new.send(packet(0x10, text(b"MQTT") + b"\5\0\0\0" + b"\0" + text(b"me")))
        broker.resume()
        first, body = new.read()
        assert (first, body[:2]) == (0x20, b"\1\0")
