"""MQTT clients that log in as a user and keep a session."""

import struct

from support.mqtt import Wire, packet, subscribe, text
from support.users import token

PING, PONG = packet(0xC0), (0xD0, b"")
RESUMED, NEW, REFUSED = (1, 0), (0, 0), (0, 5)
ANONYMOUS = None


def secret(user):
    return user + "-0123456789abcdef"


def as_admin(broker):
    return {"Authorization": "Bearer " + token(broker)}


class Device(Wire):
    """MQTT 3.1.1. `answer` is what CONNACK says: session present, code. The will is "gone", on the topic will/CLIENT."""

    def __init__(self, broker, client, user, clean=False, will=False):
        super().__init__(broker)
        flags = 2 * clean | 4 * will | 0xC0 * bool(user)
        fields = [client, *(["will/" + client, "gone"] if will else []), *([user, secret(user)] if user else [])]
        self.send(packet(0x10, text(b"MQTT") + bytes([4, flags, 0, 0]) + b"".join(text(f.encode()) for f in fields)))
        first, body = self.read()
        assert first == 0x20
        self.answer = tuple(body)

    def is_served(self):
        self.send(PING)
        return self.read() == PONG

    def subscribe(self, topic):
        self.send(subscribe(topic.encode()))
        assert self.read() == (0x90, b"\0\1\1")

    def message(self):
        """The body of the next message, which has QoS 1."""
        first, body = self.read()
        assert first >> 4 == 3
        return body[4 + struct.unpack("!H", body[:2])[0] :].decode()

    def leave(self):
        """DISCONNECT; the broker has carried it out when it closes the connection."""
        self.send(packet(0xE0))
        while self.read():
            pass
        self.close()


def visit(broker, client, user, clean=False):
    device = Device(broker, client, user, clean)
    if device.answer[1] == 0:
        device.leave()
    device.close()
    return device.answer


def stored(broker, topic):
    answer = broker.http("GET", f"/topics/{topic}?cursor=earliest&wait=0", headers=as_admin(broker))
    return [] if answer.status == 204 else [m["body"] for m in answer.json()["messages"]]
