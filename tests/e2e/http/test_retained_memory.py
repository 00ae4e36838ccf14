"""Many readers of retained values, which do not read their sockets."""

import contextlib
import select
import socket
import subprocess
from urllib.parse import quote

import pytest

from support.cluster import JETSTREAM, SLOW, wait_for
from support.disk import MiB, cannot
from support.messages import publish_lines
from support.mqtt import Wire, packet, subscribe, text
from support.small_container import SmallContainer

pytestmark = [pytest.mark.both_engines, pytest.mark.long]

STALLED_COUNT = 100 if JETSTREAM else 900  # that engine asks NATS for each value
MANY_TOPICS = "/latest?" + "&".join(f"topic=v/{i}" for i in range(100))


@pytest.fixture
def broker(cluster, tmp_path):
    launcher = SmallContainer(tmp_path, 128 * MiB).launcher
    tried = subprocess.run([*launcher, "true"], capture_output=True, text=True)
    if tried.returncode != 0:
        cannot(tried.stderr)
    return cluster.make(1, launcher=launcher)[0]


def get(path, accept="*/*"):
    return f"GET {path} HTTP/1.1\r\nHost: 127.0.0.1\r\nAccept: {accept}\r\n\r\n".encode()


def connect_and_subscribe(qos):
    return packet(0x10, text(b"MQTT") + b"\x04\x02\0\0" + text(b"")) + subscribe(b"v/#", qos)


def connect_without_reading(broker):
    """With the segments of a real network, the kernel takes little of the output."""
    client = socket.socket()
    client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    client.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
    client.connect((broker.ip, broker.port))
    return client


def has_got_a_value(client):
    poll = select.poll()
    poll.register(client, select.POLLIN)
    return poll.poll(0) and b"v/" in client.recv(4096, socket.MSG_PEEK)


def read_all_pages(broker):
    values, start = {}, ""
    while start is not None:
        page = broker.http("GET", "/retained/v/%23" + (start and "?from=" + quote(start)), timeout=60).json()
        values.update((message["topic"], message["body"]) for message in page["messages"])
        start = page.get("next")
    return values


@pytest.mark.parametrize(
    "request_bytes, count, size",
    [
        pytest.param(get("/retained/v/%23"), 4500, 50, id="page"),
        pytest.param(get("/retained/v/%23?watch=1"), 4500, 50, id="watch"),
        pytest.param(get("/retained/v/%23?watch=1", "text/event-stream"), 10, 300_000, id="long-values"),
        pytest.param(get(MANY_TOPICS), 100, 10_000, id="latest"),
        pytest.param(connect_and_subscribe(0), 10, 300_000, id="mqtt"),
        pytest.param(connect_and_subscribe(1), 4500, 1, id="mqtt-without-acknowledgements"),
    ],
)
def test_stalled_readers_share_the_memory_and_starve_nobody(broker, request_bytes, count, size):
    """Broken if each reader of retained values takes memory of its own, or if those that stall lock the others out."""
    values = {f"v/{i}": f"{i % 10}" * size for i in range(count)}
    publish_lines(broker, [{"topic": topic, "body": body, "retain": True} for topic, body in values.items()])
    with contextlib.ExitStack() as stack:
        stalled = [stack.enter_context(connect_without_reading(broker)) for _ in range(STALLED_COUNT)]
        for client in stalled:
            client.sendall(request_bytes)
        wait_for(lambda: all(map(has_got_a_value, stalled)), timeout=120, what="every client's turn")
        broker.publish("other", "x")
        assert read_all_pages(broker) == values
        for message in (latest := broker.http("GET", MANY_TOPICS).json())["messages"]:
            assert message["body"] == values[message["topic"]][: (1 << 20) // 100]
        assert len(latest["messages"]) == len(latest["retained"]) == min(count, 100)
        with Wire(broker, timeout=60) as wire:
            wire.send(connect_and_subscribe(1))
            assert [wire.read()[0], wire.read()[0]] == [0x20, 0x90]
            for topic in sorted(values):
                body, name = wire.read()[1], text(topic.encode())
                assert body.startswith(name) and body[len(name) + 2 :] == values[topic].encode()
                wire.send(packet(0x40, body[len(name) : len(name) + 2]))
    assert SLOW or broker.peak_resident_kib() < 128 * 1024
