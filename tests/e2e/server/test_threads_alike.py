"""A client gets the same bytes, whether the loop or a connection thread parses and encodes them."""

import base64
import contextlib
import json
import re
import socket
import struct
import threading

import pytest

from support import mqtt
from support.certificates import make_cert
from support.cluster import Http
from support.mqtt import HANDSHAKE
from support.threads import ALWAYS, send_in_pieces, start
from support.tls import connect

NEVER = ["--threads", "0"]
BODIES = [b"%d" % i + (b"", b'"\n\x01', b"\xff")[i % 3] + b"." * (i * 37 % 400) for i in range(500)]


@pytest.fixture
def both(cluster):
    return start(cluster, *NEVER), start(cluster, *ALWAYS)


def neutral(text):
    """Without what differs between two brokers, or with the cuts between commits."""
    text = re.sub(rb"[0-9a-f]{16}-", b"", text)
    return re.sub(rb'"(cursor|origin|time)":"[^"]*"', b"", text)


def exchange(broker, request):
    """All that a client gets which sends `request`, and then closes its sending side."""
    with socket.create_connection((broker.ip, broker.port), timeout=60) as s, s.makefile("rb") as answers:
        sender = threading.Thread(target=lambda: (send_in_pieces(s, request, 4), s.shutdown(socket.SHUT_WR)))
        sender.start()
        got = answers.read()
        sender.join()
    return got


def stored(broker):
    return neutral(broker.http("GET", "/topics/%23?cursor=earliest&limit=10000&wait=0").body)


def test_json_publishes_with_options(both):
    # Broken if a thread loses an option, or an acknowledgement passes an error.
    def run(broker):
        cursor = broker.http("GET", "/topics/t?wait=0").headers["Hearsay-Cursor"]
        options = [{}, {"retain": True}, {"expire": "1h"}, {"after": cursor}, {"ref": "r\n"}, {"expire": "soon"}, {"after": "x"}]
        lines = [{"type": "publish", "topic": f"t/{i % 5}", "message_base64": base64.b64encode(body).decode(), "ack": True,
                  "ref": i, **options[i % 50 % len(options) if i % 50 < 14 else 0]} for i, body in enumerate(BODIES)]
        return neutral(exchange(broker, "\n".join(map(json.dumps, lines)).encode())), stored(broker)
    alone, helped = map(run, both)
    assert helped == alone
    assert (alone[0].count(b'"ack"'), alone[0].count(b'"error":'), alone[0].count(b'"causal":true')) == (460, 40, 20)


@pytest.mark.parametrize("version", ["1.0", "1.1"])
def test_lines_with_options(both, version):
    # Broken if a thread loses an option, or garbles a receipt or its chunk.
    options = [{}, {"retain": True}, {"expire": "1h"}, {"meta": {"k": "v"}, "type": "a/b"}, {"key": "once", "body_base64": "YQ=="},
               {"body_base64": "", "retain": False}, {"retain": 1}]
    lines = "".join(json.dumps({"topic": f"t/{i % 5}", "body_base64": base64.b64encode(body).decode(),
                                **options[i % 50 if i % 50 < len(options) else 0]}) + "\n" for i, body in enumerate(BODIES))

    def run(broker):
        if version == "1.1":
            receipts = broker.http("POST", "/topics", lines.encode(), {"Content-Type": "application/x-ndjson"}).body
        else:
            receipts = exchange(broker, f"POST /topics HTTP/1.0\r\nContent-Type: application/x-ndjson\r\n"
                                        f"Content-Length: {len(lines)}\r\n\r\n{lines}".encode()).split(b"\r\n\r\n", 1)[1]
        return neutral(receipts), stored(broker)
    alone, helped = map(run, both)
    assert helped == alone
    assert (alone[0].count(b"\n"), alone[0].count(b'"duplicate"'), alone[0].count(b"bad_line")) == (500, 9, 10)


@pytest.mark.ci
def test_pages_of_long_polls(both):
    # Broken if a page has other messages or another length, also where it outgrows a draft.
    bodies = [b"x" * 600, *BODIES, *[b"\x01" * 60_000] * 12, *BODIES[:9], b"y" * 1_500_000, b"last"]

    def run(broker):
        with Http(broker.port) as ask:
            for body in bodies:
                assert ask("POST", "/topics/t", body).status == 201
            pages = [ask("GET", f"/topics/t?cursor=earliest&wait=0&limit={n}").body for n in (1, 5, 6, 501, 1000)]
            assert ask("HEAD", "/topics/t?cursor=earliest&limit=20").status == 200
            pages.append(ask("GET", f"/topics/t?cursor={json.loads(pages[-1])['cursor']}").body)
        assert max(map(len, pages)) <= 4 << 20
        return [neutral(page) for page in pages]
    alone, helped = map(run, both)
    assert helped == alone
    assert [page.count(b'"lamport"') for page in alone[:4]] == [1, 5, 6, 501]


class WebWire(mqtt.Wire):
    """MQTT packets in WebSocket frames."""

    def __init__(self, sock):
        self.socket, self.file = sock, sock.makefile("rb")
        head = ["GET /mqtt HTTP/1.1", "Host: localhost", *(f"{n}: {v}" for n, v in HANDSHAKE.items()), "", ""]
        sock.sendall("\r\n".join(head).encode())
        while self.file.readline().strip():
            pass

    def send(self, *packets):
        def frame(p):
            size = bytes([0x80 | len(p)]) if len(p) < 126 else b"\xfe" + struct.pack("!H", len(p))
            return b"\x82" + size + b"\7" * 4 + bytes(b ^ 7 for b in p)
        send_in_pieces(self.socket, b"".join(map(frame, packets)), 5)

    def read(self):
        first, size = self.file.read(2)
        size = size if size < 126 else int.from_bytes(self.file.read(2 if size == 126 else 8), "big")
        got = super().read()
        assert (first, size) == (0x82, len(mqtt.packet(*got)))
        return got


@pytest.mark.parametrize("is_web", [False, True])
@pytest.mark.parametrize("version", [4, 5])
def test_mqtt_packets(both, is_web, version):
    # Broken if a thread loses a flag or a property, or a frame has not exactly one packet.
    own = b"\x07\x26" + mqtt.text(b"k") + mqtt.text(b"v") if version == 5 else b""

    def run(broker):
        with contextlib.ExitStack() as stack:
            reader, writer = (stack.enter_context(WebWire(socket.create_connection((broker.ip, broker.port), 60))
                                                  if is_web else mqtt.Wire(broker)) for _ in range(2))
            reader.connect(b"reader", version=version, props=b"\x06\x22\0\2\x21\x10\0")
            reader.send(mqtt.packet(0x82, b"\0\1" + b"\2\x0b\7" * (version == 5) + mqtt.text(b"t/#") + b"\1"))
            assert reader.read()[0] == 0x90
            writer.connect(b"writer", version=version)
            got = []
            for at in range(0, len(BODIES), 100):
                writer.send(*(mqtt.packet(0x32, mqtt.text(b"t/%d" % (i % 5)) + struct.pack("!H", i + 1) + own + BODIES[i])
                              for i in range(at, at + 100)))
                got += [w.read() for w in (writer, reader) for _ in range(100)]
            return got
    alone, helped = map(run, both)
    assert helped == alone
    assert [rest.endswith(body) for (_, rest), body in zip((p for p in alone if p[0] == 0x32), BODIES)] == [True] * len(BODIES)


@pytest.mark.parametrize("threads", [NEVER, ALWAYS], ids=["loop", "threads"])
def test_frames_over_tls_are_made_once(cluster, threads):
    # Broken if what TLS did not take at once is put into frames a second time.
    cert, key = make_cert(cluster.folder, "one")
    broker = start(cluster, *threads, "--tls-cert", cert, "--tls-key", key)
    broker.cert = cert
    body = bytes(range(256)) * 800
    with WebWire(connect(broker)) as reader:
        reader.connect(b"reader")
        reader.send(mqtt.subscribe(b"t", 0))
        assert reader.read()[0] == 0x90
        for sent in (body, b"next"):
            broker.publish("t", sent)
            assert reader.read() == (0x30, mqtt.text(b"t") + sent)
