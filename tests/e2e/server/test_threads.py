"""Connection threads and shared buffers: clients notice neither."""

import contextlib
import json
import os
import socket
import threading

import pytest

from support import mqtt
from support.certificates import make_cert
from support.cluster import SLOW, Http, JsonSocket, hearsay, wait_for
from support.subscribers import Json, Sse, Stream
from support.threads import ALWAYS, send_in_pieces, start
from support.tls import connect


def thread_names(broker):
    tasks = f"/proc/{broker.pid}/task"
    names = []
    for task in os.listdir(tasks):
        with contextlib.suppress(OSError), open(f"{tasks}/{task}/comm") as f:
            names.append(f.read().strip())
    return sorted(n for n in names if n.startswith("conn-"))


def publish_json(broker, topic, bodies):
    lines = [json.dumps({"type": "publish", "topic": topic, "message": b, "ack": True, "ref": i}) for i, b in enumerate(bodies)]
    with contextlib.closing(JsonSocket(broker.port, timeout=60)) as s:
        send_in_pieces(s.sock, "\n".join(lines).encode(), 1)
        assert [s.read(60)["ref"] for _ in bodies] == list(range(len(bodies)))


def publish_lines(broker, topic, bodies):
    text = "\r\n".join(json.dumps({"topic": topic, "body": b}) for b in bodies).encode()
    chunks = b"".join(b"%x\r\n%s\r\n" % (len(c), c) for c in (text[at:at + 9000] for at in range(0, len(text) + 9000, 9000)))
    with socket.create_connection((broker.ip, broker.port), timeout=60) as s, s.makefile("rb") as answers:
        s.sendall(b"POST /topics HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/x-ndjson\r\n"
                  b"Transfer-Encoding: chunked\r\nConnection: close\r\n\r\n")
        send_in_pieces(s, chunks, 3)
        assert answers.read().count(b'{"id":') == len(bodies)


def publish_mqtt(broker, topic, bodies):
    with mqtt.Wire(broker) as w:
        w.connect(b"publisher")
        ids = [(i + 1).to_bytes(2, "big") for i in range(len(bodies))]
        send_in_pieces(w.socket, b"".join(mqtt.packet(0x32, mqtt.text(topic.encode()) + i + b.encode()) for i, b in zip(ids, bodies)), 2)
        assert [w.read() for _ in bodies] == [(0x40, i) for i in ids]


def publish_https(broker, topic, bodies):
    with connect(broker) as s, s.makefile("rb") as answers:
        for at in range(0, len(bodies), 50):
            some = [b.encode() for b in bodies[at:at + 50]]
            send_in_pieces(s, b"".join(b"POST /topics/%s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s"
                                       % (topic.encode(), len(b), b) for b in some), at)
            for _ in some:
                assert answers.readline().split()[1] == b"201"
                while not answers.readline().startswith(b"{"):
                    pass


def test_every_protocol_through_the_threads(cluster):
    """Broken if a connection thread loses, repeats, reorders or garbles anything, in either direction."""
    cert, key = make_cert(cluster.folder, "one")
    broker = start(cluster, *ALWAYS, "--tls-cert", cert, "--tls-key", key)
    broker.cert = cert
    bodies = [f"{i} " + ('"\n' if i % 7 == 0 else "") + "." * (i * 37 % 1500) for i in range(600)]
    readers = [kind(broker, "#") for kind in (Json, Json, Sse, Sse, Stream)]
    with contextlib.ExitStack() as stack:
        wires = [stack.enter_context(mqtt.Wire(broker)) for _ in range(3)]
        for qos, w in zip((0, 0, 1), wires):
            w.connect(b"")
            w.send(mqtt.subscribe(b"by/mqtt", qos))
            assert w.read()[0] == 0x90
        for r in readers:
            stack.callback(r.close)
        ways = {"by/json": publish_json, "by/mqtt": publish_mqtt, "by/https": publish_https, "by/lines": publish_lines}
        threads = [threading.Thread(target=way, args=(broker, topic, bodies)) for topic, way in ways.items()]
        for t in threads:
            t.start()
        for t in threads:
            t.join()
        for r in readers:
            got = r.wait(len(ways) * len(bodies))
            assert all([g[1] for g in got if g[0] == topic] == bodies for topic in ways)
            assert [g[2] for g in got] == [g[2] for g in readers[0].got]
        for w in wires:
            for body in bodies:
                first, rest = w.read()
                assert rest[len(mqtt.text(b"by/mqtt")) + (2 if first & 6 else 0):] == body.encode()
                if first & 6:
                    w.send(mqtt.packet(0x40, rest[9:11]))
    assert thread_names(broker) == ["conn-0", "conn-1", "conn-2"]
    assert broker.metric("thread_reads_total") > 0 and broker.metric("thread_sends_total") > 0


def test_threads_wait_for_load(cluster):
    """Broken if a calm broker pays for threads, or `threads = 0` starts one."""
    for broker in (start(cluster, "--threads", "auto", "--threads-always=no"), start(cluster, "--threads", "0", "--threads-always")):
        broker.publish("t", "x")
        assert broker.metric("thread_reads_total") == 0
        assert thread_names(broker) == []


@pytest.mark.parametrize("value, said", [("65", "from 0 to 64"), ("many", "a number, or auto"), ("-1", "a number, or auto")])
def test_a_wrong_number_of_threads(tmp_path, value, said):
    done = hearsay("broker", f"--threads={value}", cwd=tmp_path)
    assert done.returncode == 2 and said in done.stderr


@pytest.mark.skipif(SLOW, reason="a sanitizer has memory of its own")
@pytest.mark.parametrize("face", ["sse", "poll", "mqtt0", "mqtt1"])
def test_one_copy_for_all_subscribers(cluster, face):
    """Broken if each subscriber that reads slowly holds its own copy: 100 MiB here."""
    broker = start(cluster, "--threads-always=no")
    count, body = 100, "x" * 1_000_000
    with contextlib.ExitStack() as stack:
        for _ in range(count):
            if face.startswith("mqtt"):
                w = stack.enter_context(mqtt.Wire(broker))
                w.connect(b"")
                w.send(mqtt.subscribe(b"t", int(face[-1])))
                assert w.read()[0] == 0x90
                continue
            s = stack.enter_context(socket.create_connection((broker.ip, broker.port), 30))
            accept = "text/event-stream" if face == "sse" else "application/json"
            s.sendall(f"GET /topics/t HTTP/1.1\r\nHost: localhost\r\nAccept: {accept}\r\n\r\n".encode())
        wait_for(lambda: broker.metric("subscriptions") == count, what="all to subscribe")
        before = broker.resident_kib()
        with Http(broker.port) as http:
            assert http("POST", "/topics/t", body.encode()).status == 201
        wait_for(lambda: broker.metric("deliveries_total") == count, 30, "all deliveries")
        assert broker.resident_kib() - before < 20 << 10
