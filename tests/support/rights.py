"""For tests of access rights: a closed broker, its administrator, and clients of each protocol that
log in as a given user.  The clients raise raw.Closed when the broker ends their connection."""
import base64
import hashlib
import json
import os
import struct

from support import mqtt
from support.cluster import Http, hearsay
from support.raw import Closed, Raw, request_bytes

ADMIN_LOGIN = ("admin", "secret-of-admin")


def authorization(login):
    """The header for a login, which is (name, secret) or None."""
    return {"Authorization": "Basic " + base64.b64encode(":".join(login).encode()).decode()} if login else {}


def digest(secret):
    return "sha256:" + hashlib.sha256(secret.encode()).hexdigest()


def start_closed(cluster, *options):
    """One broker with a cluster key, where callers without a login may do nothing."""
    key = os.path.join(cluster.folder, "cluster.key")
    with open(os.open(key, os.O_WRONLY | os.O_CREAT, 0o600), "w") as f:
        f.write(hearsay("key").stdout)
    broker = cluster.make(1, args=["--cluster-key", key, *options])[0]
    made = broker.http("POST", "/users/admin", json.dumps({"add": True, "role": "admin", "hash": digest(ADMIN_LOGIN[1])}))
    assert made.status == 200, made
    ask(broker, "POST", "/users/anonymous", '{"add":true}')
    return broker


def ask(broker, method, path, body=None, login=ADMIN_LOGIN, **headers):
    """A request that must succeed."""
    with Http(broker.port, broker.ip) as http:
        answer = http(method, path, body, authorization(login) | {k.replace("_", "-"): v for k, v in headers.items()})
    assert answer.status < 300, (method, path, answer)
    return answer


def add_user(broker, name, **rights):
    """Returns its login."""
    secret = "secret-of-" + name
    ask(broker, "POST", "/users/" + name, json.dumps({"add": True, "hash": digest(secret), **rights}))
    return name, secret


class HttpClient(Raw):
    def __init__(self, broker, login):
        super().__init__(broker, timeout=30)
        self.broker, self.login = broker, login

    def encode(self, method, path, body=None, **headers):
        fields = authorization(self.login) | {name.replace("_", "-"): value for name, value in headers.items()}
        return request_bytes(self.broker, method, path, body or ("" if method == "POST" else None), fields.items())

    def begin(self, method, path, body=None, **headers):
        self.send(self.encode(method, path, body, **headers))

    def call(self, method, path, body=None, **headers):
        """Returns the status and the body."""
        self.begin(method, path, body, **headers)
        status, _, answer = self.answer()
        return status, answer


class JsonClient(Raw):
    def __init__(self, broker, login):
        super().__init__(broker, timeout=30)
        if login:
            self.call(type="login", user=login[0], password=login[1])

    def begin(self, **members):
        self.send(json.dumps(members).encode() + b"\n")

    def call(self, **members):
        self.begin(**members)
        return self.json_line()


class MqttClient(Raw):
    """`path`: over WebSocket, where the broker sends each packet in a frame of its own."""

    def __init__(self, broker, login, client, version=5, path=None):
        super().__init__(broker, timeout=30)
        self.login, self.client, self.version, self.is_web = login, client, version, bool(path)
        if path:
            self.send(request_bytes(broker, "GET", path, headers=[
                ("Upgrade", "websocket"), ("Connection", "Upgrade"), ("Sec-WebSocket-Version", "13"),
                ("Sec-WebSocket-Key", "AAAAAAAAAAAAAAAAAAAAAA=="), ("Sec-WebSocket-Protocol", "mqtt")]))
            assert self.answer()[0] == 101

    def properties(self, encoded=b""):
        return mqtt.length(len(encoded)) + encoded if self.version == 5 else b""

    def put(self, first, body=b""):
        packet = mqtt.packet(first, body)
        frame = b""
        if self.is_web:  # with a mask of zeros
            size = bytes([0x80 | len(packet)]) if len(packet) < 126 else struct.pack("!BH", 0xfe, len(packet))
            frame = b"\x82" + size + bytes(4)
        self.send(frame + packet)

    def take(self, count):
        while len(self.kept) < count:
            if not self.more():
                raise Closed(self.kept)
        taken, self.kept = self.kept[:count], self.kept[count:]
        return taken

    def get(self):
        """The first byte of the next packet, and what follows its length."""
        if self.is_web:
            opcode, size = self.take(2)
            if opcode != 0x82:
                raise Closed(self.kept)
            self.take(2 if size == 126 else 0)
        first, length, shift = self.take(1)[0], 0, 0
        while (byte := self.take(1)[0]) & 128:
            length, shift = length | (byte & 127) << shift, shift + 7
        body = self.take(length | byte << shift)
        if first == 0xe0:
            raise Closed(body)
        return first, body

    def connect(self, clean=True, will=None, properties=b""):
        """`will`: its topic and its message."""
        flags = 2 * clean | 4 * bool(will) | 0xc0 * bool(self.login)
        texts = [*(will or ()), *(self.login or ())]
        self.put(0x10, mqtt.text(b"MQTT") + bytes([self.version, flags, 0, 0]) + self.properties(properties)
                 + mqtt.text(self.client.encode()) + (self.properties() if will else b"")
                 + b"".join(mqtt.text(text.encode()) for text in texts))
        first, body = self.get()
        assert first == 0x20
        if body[1] != 0:
            raise Closed(body)
        return self

    def subscribe(self, topic_filter, qos=0):
        """True if it is granted."""
        self.put(0x82, b"\0\1" + self.properties() + mqtt.text(topic_filter.encode()) + bytes([qos]))
        first, body = self.get()
        assert first == 0x90
        return body[-1] == qos

    def publish(self, topic, message, qos=0, retain=False):
        self.put(0x30 | qos << 1 | retain,
                 mqtt.text(topic.encode()) + b"\0\2" * bool(qos) + self.properties() + message.encode())

    def ping(self):
        self.put(0xc0)
        assert self.get() == (0xd0, b"")

    def next_message(self):
        """The whole PUBLISH, after it was acknowledged as its QoS demands."""
        while (packet := self.get())[0] >> 4 != 3:
            assert packet[0] == 0x62
            self.put(0x70, packet[1][:2])
        return self.acknowledge(*packet)

    def acknowledge(self, first, body):
        after_topic = 2 + struct.unpack("!H", body[:2])[0]
        if first & 6:
            self.put(0x40 if first & 2 else 0x50, body[after_topic:after_topic + 2])
        return body
