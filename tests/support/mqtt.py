"""MQTT for tests: Paho's client with queues to wait on, and a connection that shows each packet."""
import queue
import socket
import struct

import paho.mqtt.client as paho
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

WAIT = 10
V311, V5 = paho.MQTTv311, paho.MQTTv5
HANDSHAKE = {"Upgrade": "websocket", "Connection": "Upgrade", "Sec-WebSocket-Version": "13",
             "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ=="}


def properties(packet, **values):
    p = Properties(getattr(PacketTypes, packet))
    for name, value in values.items():
        setattr(p, name, value)
    return p


class Client:
    """Connected when it is made.  got: messages; said: (what, details) of everything else."""

    def __init__(self, broker, client_id="", version=V5, clean=True, will=None, path=None,
                 login=None, **options):
        extra = {} if version == V5 else {"clean_session": clean}
        if path:
            extra["transport"] = "websockets"
        self.paho = paho.Client(client_id, protocol=version, **extra)
        self.got, self.said, self.granted = queue.Queue(), queue.Queue(), queue.Queue()
        self.paho.on_message = lambda _c, _u, m: self.got.put(m)
        self.paho.on_connect = lambda _c, _u, flags, code, *more: self.said.put((flags, code, more))
        self.paho.on_subscribe = lambda _c, _u, _mid, codes, *_more: self.granted.put(codes)
        if path:
            self.paho.ws_set_options(path)
        if login:
            self.paho.username_pw_set(*login)
        if will:
            self.paho.will_set(**will)
        if version == V5:
            options["clean_start"] = clean
        self.paho.connect(broker.ip, broker.port, **options)
        self.paho.loop_start()
        self.flags, self.code, self.more = self.said.get(timeout=WAIT)

    def subscribe(self, topic, qos=0, **more):
        self.paho.subscribe(topic, qos, **more)
        return [int(getattr(c, "value", c)) for c in self.granted.get(timeout=WAIT)]

    def publish(self, topic, payload, qos=1, **more):
        self.paho.publish(topic, payload, qos, **more).wait_for_publish(WAIT)

    def next(self, timeout=WAIT):
        return self.got.get(timeout=timeout)

    def close(self):
        self.paho.disconnect()
        self.paho.loop_stop()

    def drop(self):
        """As when the network fails: no DISCONNECT."""
        self.paho.loop_stop()
        self.paho._sock_close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


def text(s):
    return struct.pack("!H", len(s)) + s


def length(n):
    """As MQTT writes it."""
    return bytes([n]) if n < 128 else bytes([n % 128 + 128]) + length(n // 128)


def packet(first, body=b""):
    return bytes([first]) + length(len(body)) + body


def subscribe(topic, qos=1):
    return packet(0x82, b"\0\1" + text(topic) + bytes([qos]))


class Wire:
    """Packets as bytes, so that a test shows what is sent and what must come back."""

    def __init__(self, broker, timeout=None):
        self.socket = socket.create_connection((broker.ip, broker.port), timeout=timeout or WAIT)
        self.file = self.socket.makefile("rb")

    def send(self, *packets):
        self.socket.sendall(b"".join(packets))

    def read(self):
        """The next packet: its first byte, and what stands behind the length.  None: the end."""
        first = self.file.read(1)
        if not first:
            return None
        length = shift = 0
        while True:
            byte = self.file.read(1)[0]
            length, shift = length | (byte & 127) << shift, shift + 7
            if byte < 128:
                return first[0], self.file.read(length)

    def connect(self, client, clean=True, version=4, keep_alive=0, props=b"\0", will=None):
        """What CONNACK says: session present, code.  `will`: its topic, at QoS 0."""
        last = b"\0" * (version == 5) + text(will) + text(b"gone") if will else b""
        self.send(packet(0x10, text(b"MQTT") + bytes([version, 2 * clean + 4 * bool(will)]) + struct.pack("!H", keep_alive)
                         + (props if version == 5 else b"") + text(client) + last))
        first, body = self.read()
        assert first == 0x20
        return tuple(body[:2])

    def close(self):
        self.file.close()
        self.socket.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()
