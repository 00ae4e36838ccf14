"""Workers that ask for messages and disconnect: docs/reference/WORK.md."""
import itertools
import json
import socket
import time

import pytest

from support import cluster as harness
from support.groups import done, make, show, take, wait_group, worker as mqtt_worker

pytestmark = pytest.mark.long

TAKES = {
    "http": b"POST /groups/g/take?wait=%d HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n",
    "hold": b"POST /groups/g/take?wait=%d&hold=1 HTTP/1.1\r\nHost: localhost\r\n"
            b"Content-Length: 0\r\n\r\n",
    "json": b'{"type":"take","group":"g","wait":%d}\n',
}


def ask(broker, kind, wait=60):
    sock = socket.create_connection((broker.ip, broker.port), timeout=20)
    sock.sendall(TAKES[kind] % wait)
    return sock


def start_group(broker, **options):
    """When this returns, a coordinator hands out the group's messages."""
    make(broker, **options)
    broker.publish("t/a", "first")
    done(broker, *take(broker))


def wait_until_read(broker):
    """The broker takes new connections in order, so it has read the earlier ones by now."""
    show(broker)
    show(broker)


@pytest.mark.parametrize("kind", [*TAKES, "mqtt"])
def test_ten_thousand_workers_only_disconnect(broker, kind, speed_goal):
    # Broken if a message went to a worker that has left, or lost an attempt to it, or if such
    # workers stayed in the group or in memory.
    start_group(broker)
    before = broker.resident_kib()
    for i in range(10_000):
        (mqtt_worker(broker, b"w%d" % i) if kind == "mqtt" else ask(broker, kind)).close()
        # The broker's pools keep their peak size.  Without this wait, the scheduler would decide
        # how many connections pile up, and so how much memory the broker keeps.
        if i % 1000 == 0:
            harness.wait_for(lambda: broker.metric("conns_open") < 1000, what="the end of earlier workers")
    wait_until_read(broker)
    began = time.monotonic()
    broker.publish("t/a", "second")
    assert [(m["body"], m["attempt"]) for m in take(broker)] == [("second", 1)]
    speed_goal("seconds for a take after 10,000 workers have left", time.monotonic() - began, 1)
    assert [w["messages"] for w in show(broker)["workers"]] == [1]
    harness.wait_for(lambda: broker.metric("conns_open") < 5, what="their end")
    assert harness.SLOW or broker.resident_kib() - before < 16 << 10


@pytest.mark.parametrize("kind", TAKES)
def test_workers_that_gave_up_on_a_busy_broker_get_nothing(broker, kind):
    # Broken if requests whose clients left before they were read took messages of the backlog.
    start_group(broker, attempts=1)
    broker.publish("t/a", "work")
    broker.pause()
    for _ in range(100):
        ask(broker, kind).close()
    broker.resume()
    assert [(m["body"], m["attempt"]) for m in take(broker)] == [("work", 1)]


def answer_of(sock):
    with sock, sock.makefile("rb") as f:
        return json.loads(f.read().split(b"\r\n\r\n")[-1])


def test_a_worker_that_closes_only_its_sending_side_gets_its_message(cluster):
    # Broken if `nc -N` were taken for a worker that has left.
    brokers = cluster.make(2)
    cluster.wait_linked()
    start_group(brokers[0], retry="1h")
    wait_group(*brokers)
    for broker, kind in itertools.product(brokers, TAKES):
        sock = ask(broker, kind)
        sock.shutdown(socket.SHUT_WR)
        wait_until_read(broker)
        broker.publish("t/a", "later")
        assert [m["attempt"] for m in answer_of(sock)["messages"]] == [1]
        broker.publish("t/a", "earlier")
        sock = ask(broker, kind, wait=1)
        sock.shutdown(socket.SHUT_WR)
        assert [m["attempt"] for m in answer_of(sock)["messages"]] == [1]


def test_half_closed_workers_on_a_slow_link(broker):
    # Broken if a worker got nothing because its machine acknowledges late, or is never up to date.
    start_group(broker, retry="1h")
    for _ in range(100):
        broker.publish("other", "x" * 100_000)
    page = b"GET /topics/other?cursor=earliest&limit=3 HTTP/1.1\r\nHost: localhost\r\n\r\n"
    history = b'{"type":"subscribe","topic":"other","cursor":"earliest"}\n'
    for request, stall_s in (page + TAKES["http"] % 0, 0.5), (history + TAKES["json"] % 60, 0):
        broker.publish("t/a", "work")
        with socket.socket() as sock:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
            sock.settimeout(10)
            sock.connect((broker.ip, broker.port))
            broker.pause()
            sock.sendall(request)
            sock.shutdown(socket.SHUT_WR)
            broker.resume()
            harness.pause(stall_s)
            got = b""
            while b'"attempt":1' not in got[-40_000:]:
                more = sock.recv(16384)
                assert more and len(got) < 9_000_000
                got += more
                harness.pause(0.002)
