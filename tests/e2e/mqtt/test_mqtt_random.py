"""Packets at random, mostly well-formed, from clients that take over each other's sessions, acknowledge or do not, and
leave in the middle.  Whatever they do, the broker goes on, and ends without a complaint."""
import random
import socket
import struct
import time

import pytest

from support.mqtt import packet, text

pytestmark = pytest.mark.long

TOPICS = [b"a", b"a/b", b"b", b"$x/y", b"a/b/c"]
FILTERS = TOPICS + [b"#", b"+", b"a/#", b"+/b", b"$share/g/a/#", b"$share/g/+", b"$share/h/a"]
SECONDS = 3


class Client:
    def __init__(self, rng, port):
        self.rng, self.version, self.came = rng, rng.choice([3, 4, 5, 5]), b""
        self.socket = socket.create_connection(("127.0.0.1", port))
        self.socket.sendall(self.connect())
        self.socket.setblocking(False)

    def properties(self, *some):
        """Each of them or not; nothing before 5.0."""
        chosen = b"".join(p for p in some if self.rng.random() < 0.5)
        return bytes([len(chosen)]) + chosen if self.version == 5 else b""

    def connect(self):
        pick, has_will = self.rng.choice, self.rng.random() < 0.4
        flags = pick([0, 0, 2]) | (4 | pick([0, 8, 16]) | pick([0, 32]) if has_will else 0)
        body = text(b"MQIsdp" if self.version == 3 else b"MQTT") + bytes([self.version, flags, 0, pick([0, 1, 60])])
        body += self.properties(b"\x11" + struct.pack("!I", pick([0, 1, 100, 0xFFFFFFFF])),
                                b"\x21" + struct.pack("!H", pick([1, 2, 100])), b"\x22\0\2", b"\x27\0\0\0\x40")
        body += text(pick([b"A", b"B", b"C"]))
        if has_will:
            body += self.properties(b"\x18\0\0\0" + pick([b"\0", b"\1"])) + text(pick(TOPICS)) + text(b"gone")
        return packet(0x10, body)

    def anything(self):
        pick, chance = self.rng.choice, self.rng.random()
        number = struct.pack("!H", self.rng.randrange(1, 20))
        if chance < 0.4:
            qos = self.rng.randrange(3)
            said = self.properties(b"\x23\0" + pick([b"\1", b"\2"]), b"\2\0\0\0" + pick([b"\0", b"\1"]))
            return packet(0x30 | qos << 1 | pick([0, 1]) | (pick([0, 8]) if qos else 0),
                          text(pick(TOPICS)) + (number if qos else b"") + said + bytes(pick([0, 3, 200, 20000])))
        if chance < 0.6:
            wanted = [text(pick(FILTERS)) + bytes([self.rng.randrange(3)]) for _ in range(self.rng.randrange(1, 4))]
            return packet(0x82, number + self.properties() + b"".join(wanted))
        if chance < 0.7:
            return packet(0xA2, number + self.properties() + text(pick(FILTERS)))
        return packet(pick([0x40, 0x50, 0x62, 0x70]), number) if chance < 0.98 else packet(pick([0xC0, 0xE0]))

    def answer(self, first, body):
        """As a client should, but for some."""
        if first >> 4 == 3 and first & 6:
            at = 2 + struct.unpack("!H", body[:2])[0]
            reply = packet(0x40 if first & 6 == 2 else 0x50, body[at:at + 2])
        else:
            reply = {5: packet(0x62, body[:2]), 6: packet(0x70, body[:2])}.get(first >> 4, b"")
        return reply if self.rng.random() < 0.8 else b""

    def read(self):
        """What is to be said to it."""
        self.came += self.socket.recv(1 << 20)
        replies = b""
        while len(self.came) > 1:
            length = shift = 0
            for at in range(1, len(self.came)):
                length, shift = length | (self.came[at] & 127) << shift, shift + 7
                if self.came[at] < 128:
                    break
            end = at + 1 + length
            if self.came[at] > 127 or len(self.came) < end:
                break
            replies += self.answer(self.came[0], self.came[at + 1:end])
            self.came = self.came[end:]
        return replies

    def step(self):
        try:
            self.socket.send(self.read())
        except BlockingIOError:
            pass
        self.socket.send(b"".join(self.anything() for _ in range(self.rng.randrange(1, 5))))


def start(cluster, rng):
    return cluster.make(1, args=["--mqtt-in-flight", str(rng.choice([1, 3, 50])), "--mqtt-filters", "6"])[0]


def go_on(rng, broker, seconds):
    """Clients come, do something, and leave."""
    clients, end = [], time.monotonic() + seconds
    while time.monotonic() < end:
        if len(clients) < 5:
            clients.append(Client(rng, broker.port))
        client = rng.choice(clients)
        try:
            client.step()
        except BlockingIOError:
            continue
        except OSError:
            client.socket.close()
            clients.remove(client)
        if rng.random() < 0.01 and client in clients:
            client.socket.close()
            clients.remove(client)
    return clients


def leave(clients):
    for client in clients:
        client.socket.close()


@pytest.mark.parametrize("seed", range(1, 4))
def test_clients_at_random(cluster, seed):
    # Broken if some order of packets that nobody thought of ends the broker, and everybody's connections with it.
    rng = random.Random(seed)
    broker = start(cluster, rng)
    leave(go_on(rng, broker, SECONDS))
    assert broker.http("GET", "/healthz").status == 200
    assert broker.stop() == 0


@pytest.mark.parametrize("seed", range(1, 5))
def test_the_broker_ends_at_random(cluster, seed):
    # Broken if what is left of sessions, in memory or on disk, stops a broker to which their clients come back.
    rng = random.Random(seed)
    broker = start(cluster, rng)
    for end in (broker.kill, broker.kill, broker.stop) * 2:
        clients = go_on(rng, broker, rng.random() * 1.2)
        end()
        leave(clients)
        broker.start()
    assert broker.http("GET", "/healthz").status == 200
    assert broker.stop() == 0
