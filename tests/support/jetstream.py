"""Brokers with engine = jetstream, their clients, and a relay that disturbs their link to NATS."""

import collections
import http.client
import json
import re
import socket
import threading

import pytest

from support import nats
from support.cluster import free_ports, pause, wait_for

LINES = {"Content-Type": "application/x-ndjson"}
RECOVERY_S = 90
needs_nats = pytest.mark.skipif(not nats.IS_INSTALLED, reason=nats.MISSING)


def publish_lines(broker, objects):
    answer = broker.http("POST", "/topics", "\n".join(map(json.dumps, objects)).encode(), LINES, timeout=120)
    receipts = [json.loads(line) for line in answer.body.splitlines()]
    assert len(receipts) == len(objects) and all("id" in r for r in receipts), receipts[:3]
    return receipts


def by_topic(pairs):
    found = {}
    for topic, body in pairs:
        found.setdefault(topic, []).append(body)
    return found


class Worker(threading.Thread):
    """Works at one broker until that fails, then at the next."""

    def __init__(self, name, brokers):
        super().__init__(daemon=True)
        self.name, self.brokers, self.stops, self.failure = name, collections.deque(brokers), False, None

    def run(self):
        try:
            while not self.stops:
                try:
                    self.work(self.brokers[0])
                except (OSError, http.client.HTTPException):
                    pause(0.05)
                self.brokers.rotate()
        except BaseException as e:
            self.failure = e

    def end(self):
        self.stops = True
        self.join(60)
        assert not self.is_alive() and not self.failure, self.failure


class Meddler:
    """Stands between one broker and its server. `up` and `down` get each operation of the NATS protocol on its way to
    and from the server, and return the bytes to pass on."""

    def __init__(self, cluster, server, up=bytes, down=bytes):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.options = [
            "--engine",
            "jetstream",
            "--nats",
            f"127.0.0.1:{self.listener.getsockname()[1]}",
            "--nats-replicas",
            "1",
        ]
        cluster.closers.append(self.listener.close)
        threading.Thread(target=self.accept, args=(server, up, down), daemon=True).start()

    def accept(self, server, up, down):
        with self.listener.accept()[0] as near, socket.create_connection(("127.0.0.1", server.port)) as far:
            threading.Thread(target=self.pump, args=(near, far, up), daemon=True).start()
            self.pump(far, near, down)

    @staticmethod
    def pump(source, target, change):
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        try:
            with source.makefile("rb") as lines:
                for line in lines:
                    has_body = re.match(rb"H?(PUB|MSG) ", line)
                    target.sendall(change(line + (lines.read(int(line.split()[-1]) + 2) if has_body else b"")))
        except OSError:
            pass


def serve(cluster, count=1, start=True, **settings):
    servers = nats.Servers(cluster.folder, count, **settings)
    cluster.closers.append(servers.close)
    return servers.start() if start else servers


def broker_of(cluster, *options, ready=True):
    b = cluster.add(free_ports(1)[0], args=options).start(ready=False)
    if ready:
        b.wait_ready(60)
    return b


def wait_not_ready(broker, words):
    def says_so():
        broker.is_ready()
        try:
            answer = broker.http("GET", "/readyz")
        except OSError:
            return False
        return answer.status == 503 and answer.json()["code"] == "not_ready" and words in answer.json()["detail"]

    wait_for(says_so, 40, f"{words!r} at /readyz")
    wait_for(lambda: words in broker.stderr(), 10, f"{words!r} in the log")
