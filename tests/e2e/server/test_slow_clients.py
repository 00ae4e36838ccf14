"""Clients on slow links are served, however long it takes; those that only hold a connection are not."""

import json
import select
import socket
import threading
import time

import pytest

from support.cluster import hearsay, wait_for
from support.mqtt import Wire, packet, text
from support.raw import Raw, publish

PAGE = 600_000  # bytes, more than the systems on both sides hold


class Together:
    """What takes ten seconds of waiting each is waited for at once."""

    def __init__(self):
        self.threads, self.got = [], {}

    def begin(self, name, work):
        thread = threading.Thread(target=lambda: self.got.update({name: work()}), daemon=True)
        thread.start()
        self.threads.append(thread)

    def end(self):
        for thread in self.threads:
            thread.join(60)
        return self.got


def send_slowly(broker, data, pieces, seconds):
    """The status of the answer, and when it came."""
    begun = time.monotonic()
    with Raw(broker, timeout=30) as raw:
        step = -(-len(data) // pieces)
        for at in range(0, len(data), step):
            raw.send(data[at:at + step])
            raw.sock.settimeout(seconds / pieces)
            try:
                if raw.more():
                    break
            except (TimeoutError, socket.timeout):
                pass
        raw.sock.settimeout(30)
        return raw.answer()[0], time.monotonic() - begun


def read_slowly(broker, request, bytes_per_s):
    """Over a connection that the broker closes behind its answer."""
    sock = socket.socket()
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16 << 10)
    sock.connect((broker.host, broker.port))
    sock.sendall(request)
    got = b""
    while True:
        data = sock.recv(bytes_per_s // 20)
        if not data:
            sock.close()
            return got
        got += data
        time.sleep(0.05)


def send_slowly_over_mqtt(broker):
    """What comes back for a message that takes six times as long as the keep alive."""
    with Wire(broker) as w:
        w.connect(b"slow", keep_alive=1)
        data = packet(0x32, text(b"devices") + b"\0\7" + b"x" * PAGE)
        for at in range(0, len(data), PAGE // 24):
            w.send(data[at:at + PAGE // 24])
            time.sleep(0.25)
        return w.read()


@pytest.mark.long
def test_each_slow_request_earns_its_own_time(broker):
    # Broken if the extra time that one request has earned is deducted from the next one on its connection.
    with Raw(broker) as raw:
        for _ in range(2):
            raw.send(b"GET /healthz HTTP/1.1\r\nHost: localhost\r\nX: " + b"y" * 7000)  # may take 10 s + 14 s
            assert not select.select([raw], [], [], 12)[0], raw.answer()
            raw.send(b"\r\n\r\n")
            assert raw.answer()[0] == 200


@pytest.mark.long
def test_slow_links(broker):
    # Broken if a long head, a long message over MQTT, or a last answer, is cut off at a fixed time; or if a byte now and
    # then keeps a connection.
    publish(broker, "big", "x" * PAGE)
    fields = b"".join(b"X-%d: %s\r\n" % (i, b"y" * 1000) for i in range(13))
    long_head = b"GET /healthz HTTP/1.1\r\nHost: a\r\n" + fields + b"\r\n"
    page = b"GET /topics/big?cursor=earliest&wait=0 HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n"
    all_of = Together()
    all_of.begin("head", lambda: send_slowly(broker, long_head, 130, 13))
    all_of.begin("drops", lambda: send_slowly(broker, b"GET /healthz HTTP/1.1\r\nHost: a\r\nX: y", 60, 60))
    all_of.begin("page", lambda: read_slowly(broker, page, 60_000))
    all_of.begin("mqtt", lambda: send_slowly_over_mqtt(broker))
    got = all_of.end()
    assert got["mqtt"] == (0x40, b"\0\7")
    assert got["head"][0] == 200 and got["head"][1] > 12
    assert got["drops"][0] == 408 and got["drops"][1] < 15
    assert len(json.loads(got["page"].partition(b"\r\n\r\n")[2])["messages"][0]["body"]) == PAGE
    wait_for(lambda: broker.metric("conns_open") == 1, what="all connections to be closed")


def test_command_over_a_slow_link(cluster):
    # Broken if `hearsay publish` gives up a message that the broker still takes.
    broker = cluster.make(1)[0]
    relay = socket.create_server(("127.0.0.1", 0))
    relay.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16 << 10)

    def carry():
        near, _ = relay.accept()
        far = socket.create_connection((broker.host, broker.port))
        near.settimeout(0.02)
        far.settimeout(0.001)
        while True:
            for a, b in ((near, far), (far, near)):
                try:
                    data = a.recv(8 << 10)
                except (TimeoutError, socket.timeout):
                    continue
                except OSError:
                    data = b""
                if not data:
                    near.close()
                    far.close()
                    return
                b.sendall(data)
            time.sleep(0.02)

    threading.Thread(target=carry, daemon=True).start()
    begun = time.monotonic()
    done = hearsay("publish", "--port", str(relay.getsockname()[1]), "--topic", "a", "--timeout", "1s",
                   stdin="x" * 1_000_000)
    assert done.returncode == 0, done.stderr
    assert time.monotonic() - begun > 2
    relay.close()
