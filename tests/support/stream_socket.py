"""A client of GET /stream that shows each frame, and can send any bytes."""
import json
import os
import struct

from support.raw import Closed, Raw, request_bytes
from support.rights import authorization

TEXT, BINARY, CLOSE, PING, PONG = 0x81, 0x82, 0x88, 0x89, 0x8A
UPGRADE = {
    "Upgrade": "websocket",
    "Connection": "Upgrade",
    "Sec-WebSocket-Version": "13",
    "Sec-WebSocket-Key": "AAAAAAAAAAAAAAAAAAAAAA==",
    "Sec-WebSocket-Protocol": "hearsay.v1",
}


def frame(payload, first=TEXT):
    """A masked frame. A dictionary becomes JSON."""
    data = json.dumps(payload).encode() if isinstance(payload, dict) else payload
    if len(data) < 126:
        size = bytes([0x80 | len(data)])
    else:
        size = struct.pack("!BH", 0xFE, len(data)) if len(data) < 1 << 16 else struct.pack("!BQ", 0xFF, len(data))
    mask = os.urandom(4)
    return bytes([first]) + size + mask + bytes(byte ^ mask[i % 4] for i, byte in enumerate(data))


def opening(target, login=None):
    """The two frames of a client. `login` is (name, secret)."""
    return frame({name.lower(): value for name, value in authorization(login).items()}) + frame({"get": target})


class StreamSocket(Raw):
    def __init__(self, broker, headers=None, early=b"", tls=None):
        """`early` is sent together with the handshake, and `tls` is an SSLContext."""
        super().__init__(broker, timeout=45)
        if tls:
            self.sock = tls.wrap_socket(self.sock, server_hostname="localhost")
        self.send(request_bytes(broker, "GET", "/stream", headers=(UPGRADE | (headers or {})).items()) + early)
        self.status, self.headers, self.body = self.answer()

    def get(self, target, login=None):
        assert self.status == 101, self.body
        self.send(opening(target, login))
        return self

    def take(self, count):
        while len(self.kept) < count:
            if not self.more():
                raise Closed(self.kept)
        taken, self.kept = self.kept[:count], self.kept[count:]
        return taken

    def frame(self):
        """Returns its first byte and its payload."""
        first, size = self.take(2)
        if size >= 126:
            size = int.from_bytes(self.take(2 if size == 126 else 8), "big")
        return first, self.take(size)

    def message(self):
        """Returns the next message, which has to be one whole line of text."""
        first, text = self.frame()
        if first == CLOSE:
            raise Closed(text)
        assert first & 0x7F == 1, first
        while not first & 0x80:
            first, more = self.frame()
            assert first & 0x7F == 0, first
            text += more
        assert text.decode().count("\n") == 1 and text.endswith(b"\n")
        return text

    def row(self):
        return json.loads(self.message())

    def close_code(self):
        """The next frame has to be the last one."""
        first, payload = self.frame()
        assert first == CLOSE and self.rest() == b"", (first, payload)
        return int.from_bytes(payload[:2], "big")

    def refusal(self):
        problem = self.row()
        assert self.close_code() == 1000
        return problem["status"], problem["code"]
