"""Finds out whom an MQTT broker admits and what it delivers, so that two brokers can be compared.

Every caller tries every door. Those who get in subscribe to every topic and publish to every topic."""
import collections
import socket
import ssl
import struct

from support.cluster import wait_for
from support.mqtt import WAIT, Wire, packet, text

Door = collections.namedtuple("Door", "port ip tls websocket", defaults=("127.0.0.1", False, False))
Caller = collections.namedtuple("Caller", "door user password certificate")
Delivery = collections.namedtuple("Delivery", "sender receiver topic")  # the broker's own messages have no sender

LOGINS = [(None, None), ("alice", "alice-pw"), ("bob", "bob-pw"), ("jörg", "jörg-pw"), ("carol", "carol-pw"),
          ("alice", "wrong"), ("bob", None), ("stranger", "guess"), ("anonymous", "guess")]
# "sensor" also has alice as an alternative name, and "forged" is alice's from another authority.
# "chained" is alice's from an intermediate authority that has no revocation list.
CERTIFICATES = ["alice", "sensor", "unlisted", "revoked", "forged", "chained", "hearsay-admin"]
TOPICS = [f"{root}{rest}" for root in ("home", "public", "site")
          for rest in ("", "/alice", "/bob/state", "/sensor/state", "/secret", "/secret/key")] + [
    "clients/alice", "dev-bob/x", "küche/licht an", "/", "many/39", "$aws/shadow", "$SYS/broker/forged"]
FILTERS = TOPICS + ["#", "home/#", "home/+/state", "clients/+", "$SYS/broker/version"]


class WebSocket:
    """As much of RFC 6455 as Wire needs of a socket and its file."""

    def __init__(self, sock):
        self.socket, self.file, self.data = sock, sock.makefile("rb"), b""
        sock.sendall(b"GET /ws HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                     b"Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nSec-WebSocket-Version: 13\r\n"
                     b"Sec-WebSocket-Protocol: mqtt\r\n\r\n")
        assert b" 101 " in self.file.readline()
        while self.file.readline().strip():
            pass

    def sendall(self, data):
        size = bytes([128 + len(data)]) if len(data) < 126 else struct.pack("!BH", 254, len(data))
        self.socket.sendall(b"\x82" + size + bytes(4) + data)

    def read(self, count):
        while len(self.data) < count:
            head = self.file.read(2)
            if not head or head[0] == 0x88:
                return b""
            size = head[1] if head[1] < 126 else int.from_bytes(self.file.read(2 if head[1] == 126 else 8), "big")
            self.data += self.file.read(size)
        taken, self.data = self.data[:count], self.data[count:]
        return taken

    def close(self):
        self.file.close()
        self.socket.close()


class Visitor(Wire):
    """A client of MQTT 3.1.1. The constructor raises OSError if the broker refuses it."""

    def __init__(self, caller, number, certificates):
        door, self.number, self.got = caller.door, number, set()
        if door.port == 0:
            sock = socket.socket(socket.AF_UNIX)
            sock.settimeout(WAIT)
            sock.connect(door.ip)
        else:  # an address of its own spares it the delay after the wrong logins of others
            source = None if ":" in door.ip else (f"127.0.1.{number + 1}", 0)
            sock = socket.create_connection((door.ip, door.port), WAIT, source)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if door.tls:
            context = ssl.create_default_context(cafile=certificates / "ca.crt")
            if caller.certificate:
                context.load_cert_chain(*(certificates / f"{caller.certificate}.{end}" for end in ("crt", "key")))
            sock = context.wrap_socket(sock, server_hostname="localhost")
        self.socket, self.file = [WebSocket(sock)] * 2 if door.websocket else (sock, sock.makefile("rb"))
        flags = 2 | 0x80 * bool(caller.user) | 0x40 * bool(caller.password)
        fields = b"".join(text(f.encode()) for f in (f"c{number}", caller.user, caller.password) if f)
        self.send(packet(0x10, text(b"MQTT") + bytes([4, flags, 0, 60]) + fields))
        if self.file.read(4) != b"\x20\2\0\0":
            self.close()
            raise ConnectionRefusedError

    def exchange(self, packets):
        """Sends the packets, and collects messages until each packet has its answer."""
        self.send(*packets)
        for _ in packets:
            while (answer := self.read())[0] >> 4 == 3:
                end = 2 + struct.unpack("!H", answer[1][:2])[0]
                self.got.add((answer[1][2:end].decode(), answer[1][end:].decode()))

    def subscribe(self, filters):
        self.exchange([packet(0x82, b"\0\1" + b"".join(text(f.encode()) + b"\0" for f in filters))])

    def publish(self, topics, body):
        self.exchange([packet(0x32, text(t.encode()) + struct.pack("!H", i + 1) + body.encode())
                       for i, t in enumerate(topics)])

    def has_news(self):
        before = len(self.got)
        for _ in range(2):  # the first answer may overtake the messages of the same turn
            self.exchange([packet(0xC0)])
        return len(self.got) > before


def callers_at(door):
    with_certificate = [Caller(door, *login, name) for name in CERTIFICATES
                        for login in ((None, None), ("alice", None), ("bob", "bob-pw")) if door.tls]
    return [Caller(door, *login, None) for login in LOGINS] + with_certificate


def wait_for_bridge(near, far, word):
    """Returns when the bridge has carried the topic "sync" both ways, and so everything before it."""
    for sender, receiver in ((near, far), (far, near)):
        def has_crossed():
            sender.publish(["sync"], f"{word}{sender.number}")
            receiver.has_news()
            return ("sync", f"{word}{sender.number}") in receiver.got
        wait_for(has_crossed, 20, "the bridge")


def survey(doors, certificates, far_side=None, expected=()):
    """Returns the set of admitted callers and the set of deliveries. `far_side` is a caller beyond a bridge.

    Hearsay answers PINGREQ even while deliveries wait for its disk, so the survey also waits for those of the
    `expected` deliveries whose callers were admitted."""
    callers = [caller for door in doors for caller in callers_at(door)] + ([far_side] if far_side else [])
    visitors = []
    for number, caller in enumerate(callers):
        try:
            visitors.append(Visitor(caller, number, certificates))
        except TimeoutError:
            raise
        except OSError:
            continue
        visitors[-1].subscribe(FILTERS)
    if far_side:
        wait_for_bridge(visitors[0], visitors[-1], "start")
    for v in visitors:
        v.publish(TOPICS + [f"clients/c{v.number}"], str(v.number))
    if far_side:
        wait_for_bridge(visitors[0], visitors[-1], "end")
    admitted = {callers[v.number] for v in visitors}
    due = {d for d in expected if {d.sender, d.receiver} <= admitted | {None}}

    def deliveries():
        return {Delivery(callers[int(body)] if body.isdigit() else None, callers[v.number], topic)
                for v in visitors for topic, body in v.got if topic != "sync"}

    wait_for(lambda: not any([v.has_news() for v in visitors]) and due <= deliveries(), what="the last message")
    for v in visitors:
        v.close()
    return admitted, deliveries()
