"""Small MQTT 3.1.1 clients, of which one thread can run thousands."""

import selectors
import socket
import struct
import time

CONNACK, SUBACK, PUBLISH = 0x20, 0x90, 0x30


def text(s):
    return struct.pack("!H", len(s)) + s


def packet(first, body=b""):
    size, rest = b"", len(body)
    while rest > 127:
        size, rest = size + bytes([rest % 128 + 128]), rest // 128
    return bytes([first]) + size + bytes([rest]) + body


class Device:
    """A client with a session; it acknowledges all that it gets."""

    def __init__(self, broker, name, has_will=False):
        self.socket = socket.create_connection((broker.ip, broker.port))
        self.socket.setblocking(False)
        self.rest, self.bodies, self.said = b"", [], []
        flags, will = (0x2C, text(b"state/" + name) + text(b"offline")) if has_will else (0, b"")  # retained, with QoS 1
        self.socket.send(packet(0x10, text(b"MQTT") + bytes([4, flags, 0, 0]) + text(name) + will))

    def read(self):
        more = self.socket.recv(1 << 16)
        if not more:
            raise ConnectionError(f"a broker closed a connection after {self.said}, {len(self.bodies)} messages")
        data, at, acks = self.rest + more, 0, []
        while len(data) - at >= 2:
            size, shift, body = 0, 0, at + 1
            while body < len(data):
                byte = data[body]
                size, shift, body = size | (byte & 127) << shift, shift + 7, body + 1
                if byte < 128:
                    break
            else:
                break
            if len(data) < body + size:
                break
            first = data[at] & 0xF0
            if first == PUBLISH:
                topic = body + 2 + struct.unpack_from("!H", data, body)[0]
                if data[at] & 6:
                    acks.append(b"\x40\2" + data[topic:topic + 2])
                    topic += 2
                self.bodies.append(data[topic:body + size])
            else:
                self.said.append((first, data[body:body + size]))
            at = body + size
        self.rest = data[at:]
        if acks:
            self.socket.send(b"".join(acks))


def run(devices, is_done, seconds):
    """Reads until is_done() of each; returns those that are not."""
    end, left = time.monotonic() + seconds, set()
    with selectors.EpollSelector() as poll:
        for d in devices:
            if not is_done(d):
                poll.register(d.socket, selectors.EVENT_READ, d)
                left.add(d)
        while left and time.monotonic() < end:
            for key, _ in poll.select(1):
                key.data.read()
                if is_done(key.data):
                    poll.unregister(key.fileobj)
                    left.discard(key.data)
    return left


def connect(brokers, count):
    return [Device(brokers[i % len(brokers)], b"device-%d" % i) for i in range(count)]
