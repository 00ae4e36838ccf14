"""Records: what brokers promise each other, on a topic that clients have no access to."""

import json

import pytest

from support.cluster import BIN, free_ports, wait_for
from support.messages import post_lines
from support.mixed_cluster import Versioned, group
from support.mqtt import Client
from support.peer import Peer, Stream, message
from support.raw import Raw, request
from support.releases import build
from support.retention import SHORT

TOPIC = "$hearsay/records"
CAN_RECORDS = 16


def record(key, body, line="record"):
    return message(body, TOPIC, f"{line}: {key}\n")


def rows(broker):
    return broker.sqlite("select key, body from records")


def take(broker, stream, *messages):
    """The broker stores a batch that a peer wrote."""
    with Peer(broker).up() as link:
        link.push(stream.batch(*messages))
        link.expect_head(stream.id, stream.next - 1)


@pytest.mark.parametrize("method, path, body", [
    ("POST", "/topics/$hearsay/records", "x"),
    ("GET", "/topics/$hearsay/records?cursor=earliest", None),
    ("GET", "/topics?filter=b&filter=%24hearsay/%23&cursor=earliest", None),
    ("GET", "/latest/$hearsay/records", None),
    ("GET", "/retained/$hearsay/%23", None),
])
def test_http_has_no_access(broker, method, path, body):
    # Broken if any client can promise something in the name of all brokers, or read it.
    status, _, answer = request(broker, method, path, body)
    assert status == 400 and b"$hearsay/ are for brokers" in answer, answer
    assert broker.read_all() == []


def test_lines_json_and_mqtt_have_no_access(broker):
    # The same for lines and for the other protocols.
    line = json.dumps({"topic": TOPIC, "body": "x"}) + "\n"
    assert "are for brokers alone" in str(post_lines(broker, "/topics", line))
    with Raw(broker) as raw:
        for ask in ({"type": "publish", "topic": TOPIC, "message": "x"},
                    {"type": "subscribe", "topic": [TOPIC]}):
            raw.send(json.dumps(ask).encode())
            assert "are for brokers alone" in str(raw.json_line())
    with Client(broker) as client:
        assert client.subscribe("$hearsay/#") == [0x87]
        client.publish(TOPIC, "x")
    assert broker.sqlite("select count(*) from messages") == ["0"]


def test_what_a_peer_promised(broker):
    # Broken if a record is not kept, or users meet it among their messages.
    stream = Stream()
    broker.publish("mine", "1")
    take(broker, stream, record("a", "1"), record("b", "1"), record("b", ""), message("2", "mine"))
    take(broker, stream, message("not a record", TOPIC))
    for _ in range(2):
        assert rows(broker) == ["a|1"]
        assert [m["body"] for m in broker.read_all()] == ["1", "2"]
        assert [t["topic"] for t in broker.http("GET", "/topics").json()["topics"]] == ["mine"]
        assert broker.http("GET", "/topics?limit=9").json()["total"] == 1
        assert "$hearsay" not in broker.cli("status").stdout
        assert broker.sqlite("select topic from log") == ["mine"] * 2
        assert broker.sqlite("select topic from latest") == ["mine"]
        broker.restart()


@pytest.mark.long
def test_a_new_broker_gets_what_retention_left(cluster):
    # Broken if a session is known to those brokers alone that saw the message which made it.
    a, = cluster.make(1, args=SHORT)
    stream = Stream()
    take(a, stream, record("a", "1"), record("b", "1"))
    take(a, stream, record("b", ""))
    wait_for(lambda: a.sqlite("select count(*) from messages") == ["0"], 20, "the log to be empty")
    assert rows(a) == ["a|1"]
    b = Versioned(BIN, cluster.folder, free_ports(1)[0], a.port)
    cluster.brokers.append(b)
    b.start()
    wait_for(lambda: rows(b) == ["a|1"], 20, "the record")


def test_a_peer_that_asks_is_answered(broker):
    # Broken if other programs that keep to docs/internals/PEER.md cannot compare records.
    stream = Stream()
    take(broker, stream, record("a", "1"), record("b", "2"))
    with Peer(broker, capabilities=CAN_RECORDS).up() as link:
        link.say("MEMBERS", members=[], rows=[])
        asked = link.expect("SUMS")
        assert (asked["after"], len(asked["sums"]), asked["sums"][0]["upto"]) == ("", 1, "")
        link.say("SUMS", after="", sums=[{"upto": "", "sum": asked["sums"][0]["sum"]}])
        answer = link.expect("RECORDS")
        assert (answer["spans"], answer["records"]) == ([], [])
        link.say("SUMS", after="a", sums=[{"upto": "", "sum": 0}])
        answer = link.expect("RECORDS")
        assert [(r["key"], r["body"]) for r in answer["records"]] == [("b", b"2")]
        assert answer["seen"][stream.id] == 2
        # We have seen all of it, and know of no record: both were deleted.
        link.say("RECORDS", after="", upto="", spans=[{"after": "", "upto": ""}], records=[],
                 seen={stream.id: 2})
        wait_for(lambda: rows(broker) == [], 10, "them to be gone")


@pytest.mark.ci
def test_records_outlive_an_earlier_broker(cluster):
    # Broken if a file that went from 6bad1acc back to 6f0c75f loses a record of either release.
    broker = Versioned(build("6bad1acc"), cluster.folder, free_ports(1)[0])
    stream = Stream()
    cluster.brokers.append(broker)
    broker.start()
    take(broker, stream, record("a", "1"), record("b", "1"), record("c", "1"))
    assert broker.stop() == 0
    broker.binary = build("6f0c75f")
    broker.start()
    take(broker, stream, record("b", "2"), record("c", ""), record("d", "2"))
    assert broker.stop() == 0
    broker.binary = BIN
    broker.start()
    assert rows(broker) == ["a|1", "b|2", "d|2"]
    assert broker.sqlite("select count(*) from kept") == ["0"]
    assert broker.sqlite("pragma user_version") == ["6"]


@pytest.mark.ci
def test_a_file_of_an_earlier_broker(cluster):
    # Broken if an upgrade leaves the views of before, which list records, or finds none of those
    # that the earlier broker was sent.
    broker = Versioned(build("6f0c75f"), cluster.folder, free_ports(1)[0])
    cluster.brokers.append(broker)
    broker.start()
    take(broker, Stream(), record("a", "1"), record("s/1", "1"), record("s", "", "record-ends"))
    assert broker.stop() == 0
    broker.binary = BIN
    broker.start()
    assert rows(broker) == ["a|1"]
    assert broker.sqlite("select count(*) from log") == ["0"]


@pytest.mark.ci
def test_none_are_written_beside_an_earlier_broker(cluster):
    # Broken if nobody learns why MQTT sessions stay at one broker, or which one is to be upgraded.
    old, new = group(cluster, build("6f0c75f"), BIN)
    line = f"records      none are written until 127.0.0.1:{old.port} is upgraded"

    def known():
        return {m["address"]: m["records"] for m in new.cluster()["members"]}

    assert known() == {f"127.0.0.1:{old.port}": False, f"127.0.0.1:{new.port}": True}
    assert line in new.cli("status").stdout
    assert "records  " not in old.cli("status").stdout
    assert old.stop() == 0
    wait_for(lambda: line not in new.cli("status").stdout, 20, "it to be gone")
    old.binary = BIN
    old.start()
    cluster.wait_linked()
    assert set(known().values()) == {True}
    assert line not in new.cli("status").stdout
