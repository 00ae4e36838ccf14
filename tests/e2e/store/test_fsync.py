"""fsync is real: what was not fsynced is not acknowledged, delivered or announced."""

import contextlib
import http.client
import struct
import threading

import pytest

from support.cluster import Http, JsonSocket, free_ports, wait_for
from support.disk import Shim
from support.load import Worker
from support.mqtt import Wire, packet, text


@pytest.fixture
def slow_disk(cluster):
    shim = Shim(cluster.folder)
    return cluster.pair_on(shim)


class Post(threading.Thread):
    """A publish whose answer may take long."""

    def __init__(self, broker, body):
        super().__init__(daemon=True)
        self.broker, self.body, self.answer = broker, body, None
        self.start()

    def run(self):
        self.answer = self.broker.http("POST", "/topics/x", self.body, timeout=120)


@pytest.mark.long
def test_nothing_leaves_before_fsync(slow_disk):
    # Broken if an acknowledgement, a delivery or a durable ack runs ahead of the disk.
    cluster, shim, a, b = slow_disk
    # Both streams exist, so a later batch may be pushed beside its commit.
    for broker in (a, b):
        assert broker.publish("x", "first", "?acks=all&timeout=20s")["copies"] == 2
    subscriber = a.subscribe("x")
    publisher = JsonSocket(a.port)
    known = a.vector()

    shim.fail("fsync-waits")
    post = Post(a, b"by HTTP")
    publisher.send({"type": "publish", "topic": "x", "message": "by JSON", "ack": True})
    shim.wait_blocked()

    # B's message reaches A, which cannot store it: so A never counts as a copy.  That
    # answer's timeout is also the time for which A has to be silent: longer than 5 s, so
    # that the HEADS which leaves when nothing happens is among what has to be.
    with Http(b.port) as http:
        answer = http("POST", "/topics/x?acks=all&timeout=6s", b"from B")
    assert answer.status == 202 and answer.json()["copies"] == 1, answer
    assert a.http("GET", "/healthz").status == 200, "its loop goes on while its disk hangs"
    assert post.answer is None, "acknowledged before the fsync"
    assert publisher.is_silent(), "acknowledged before the fsync"
    assert subscriber.bodies() == [], "delivered before the fsync"
    assert a.vector() == known, "announced as durable before the fsync"

    shim.work()
    post.join(30)
    assert post.answer is not None and post.answer.status == 201
    assert publisher.read(10)["type"] == "ack"
    subscriber.wait_count(3)
    assert sorted(subscriber.bodies()) == ["by HTTP", "by JSON", "from B"]
    cluster.wait_equal()
    assert b.publish("x", "again", "?acks=all&timeout=20s")["copies"] == 2
    publisher.close()
    subscriber.close()


@pytest.mark.long
def test_mqtt_waits_for_the_fsync(slow_disk):
    # Broken if PUBACK or PUBREC ran ahead of the disk, or if a client was cut off since the broker's disk is slow.
    _, shim, broker, _ = slow_disk
    broker.publish("t", "first")

    def publishes(count):
        return b"".join(packet(0x32, text(b"t") + struct.pack("!H", i)) for i in range(1, count + 1))

    with Wire(broker) as w, Wire(broker) as busy, Wire(broker) as silent:
        w.connect(b"w")
        busy.connect(b"busy", keep_alive=1)
        shim.fail("fsync-waits")
        w.send(publishes(1), packet(0x34, text(b"t") + b"\0\2"))
        busy.send(publishes(20000))  # more than the broker takes before the first is stored
        shim.wait_blocked()
        w.send(packet(0xC0))
        assert w.read() == (0xD0, b""), "acknowledged before the fsync"
        silent.connect(b"silent", version=5, keep_alive=1)
        assert silent.read() == (0xE0, b"\x8d")  # so long has nothing been read from the busy one
        shim.work()
        assert [w.read(), w.read()] == [(0x40, b"\0\1"), (0x50, b"\0\2")]
        for i in range(1, 20001):
            assert busy.read() == (0x40, struct.pack("!H", i))


@pytest.mark.long
def test_the_first_batch_of_a_stream_waits_too(slow_disk):
    # Broken if a peer learns of a stream whose birth is not on its broker's disk.
    cluster, shim, a, b = slow_disk
    subscriber = b.subscribe("x")
    shim.fail("fsync-waits")
    post = Post(a, b"born")
    shim.wait_blocked()
    with Http(b.port) as http:
        answer = http("POST", "/topics/y?acks=all&timeout=2s", b"from B")
    assert answer.status == 202, answer
    assert subscriber.bodies() == [] and post.answer is None
    shim.work()
    subscriber.wait_count(1)
    assert subscriber.bodies() == ["born"]
    post.join(30)
    assert post.answer.status == 201
    subscriber.close()


def test_crash_with_a_commit_under_way(slow_disk):
    # Broken if a message that was never acknowledged comes back twice, or one that was
    # acknowledged is lost with the commit that hung.
    cluster, shim, a, b = slow_disk
    kept = a.publish("x", "kept")["id"]
    shim.fail("fsync-waits")
    post = Worker(lambda: swallow(a))
    shim.wait_blocked()
    a.kill()
    post.end(30)
    shim.work()
    a.start()
    cluster.wait_linked()
    cluster.wait_equal()
    for broker in (a, b):
        got = broker.read_all()
        assert [m["id"] for m in got].count(kept) == 1
        assert [m["body"] for m in got].count("perhaps") <= 1


def swallow(broker):
    try:
        broker.http("POST", "/topics/x", b"perhaps", timeout=60)
    except OSError:
        pass
    except Exception as e:  # http.client has errors of its own for a closed connection
        assert type(e).__module__ == "http.client", e


def test_why_a_sync_failed(broker, tmp_path):
    # Broken if the broker's last line names another reason than the disk's, or "Success".
    shim = Shim(str(tmp_path))
    assert broker.stop() == 0
    broker.env = shim.env()
    broker.start().publish("x", "stored")
    shim.fail("fsync-eio")
    swallow(broker)
    assert broker.process.wait(10) == 1
    broker.process = None
    assert "failed to sync broker.db (Input/output error)" in broker.stderr()


def test_a_write_that_a_checkpoint_loses(broker, tmp_path):
    # Broken if the WAL begins anew although the disk has refused a part of its copy.
    shim = Shim(str(tmp_path))
    assert broker.stop() == 0
    broker.env = shim.env()
    broker.start()
    shim.fail("piece-eio")
    acknowledged = 0
    with contextlib.suppress(OSError, http.client.HTTPException):
        while acknowledged < 200:
            assert broker.http("POST", "/topics/x", b"x" * 200_000).status == 201
            acknowledged += 1
    assert broker.process.wait(10) == 1
    broker.process = None
    assert "failed to sync broker.db (Input/output error)" in broker.stderr()
    shim.work()
    assert len(broker.start().read_all("x")) in (acknowledged, acknowledged + 1)


def test_a_repeated_publish_waits_for_the_first_one(cluster):
    # Broken if a client that connected anew got PUBREC for a message that its broker has not stored yet.
    shim = Shim(cluster.folder)
    cluster.closers.append(shim.work)
    broker = cluster.add(free_ports(1)[0], env=shim.env()).start()
    with Wire(broker) as old, Wire(broker) as new:
        old.connect(b"c", clean=False)
        old.send(packet(0x34, text(b"t") + b"\0\1x"))
        assert old.read() == (0x50, b"\0\1")
        shim.fail("fsync-waits")
        old.send(packet(0x34, text(b"t") + b"\0\2x"))
        shim.wait_blocked()
        assert new.connect(b"c", clean=False) == (1, 0)
        new.send(packet(0x3c, text(b"t") + b"\0\2x"), packet(0xC0))
        assert new.read() == (0xD0, b""), "acknowledged before the fsync"
        shim.work()
        assert new.read() == (0x50, b"\0\2")


def test_qos_2_comes_again_after_a_full_disk(cluster):
    # Broken if a message with QoS 2 was lost since the disk was full, and its client was told that it is stored.
    shim = Shim(cluster.folder)
    cluster.closers.append(shim.work)
    broker = cluster.add(free_ports(1)[0], env=shim.env()).start()
    with Wire(broker) as old, Wire(broker) as new:
        old.connect(b"c", clean=False)
        shim.fail("write-enospc")
        old.send(packet(0x34, text(b"t") + b"\0\2x"))
        assert old.read() is None
        shim.work()
        wait_for(lambda: broker.http("POST", "/topics/u", b"").status == 201, what="room")
        assert new.connect(b"c", clean=False) == (1, 0)
        new.send(packet(0x3c, text(b"t") + b"\0\2x"))
        assert new.read() == (0x50, b"\0\2")
    assert [m["body"] for m in broker.poll("t")[0]] == ["x"]
