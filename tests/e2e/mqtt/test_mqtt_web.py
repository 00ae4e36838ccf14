"""MQTT over WebSocket, as browsers speak it.  docs/reference/MQTT.md is the promise."""
import struct

import pytest

from support.cluster import Http
from support.mqtt import HANDSHAKE, V311, V5, Client, packet, text
from support.raw import Raw


@pytest.mark.parametrize("path, version", [("/", V311), ("/mqtt", V5)])
def test_messages_go_both_ways(broker, path, version):
    # Broken if a web page missed messages, or long ones were cut at a frame.
    bodies = [b"x" * n for n in (0, 1, 110, 125, 126, 65000, 65536, 1 << 20)]
    with Client(broker, path=path, version=version) as web, Client(broker) as other:
        web.subscribe("from/others", 2)
        other.subscribe("from/web", 2)
        for qos in range(3):
            for body in bodies:
                web.paho.publish("from/web", body, qos)
                other.paho.publish("from/others", body, qos)
            assert [other.next().payload for _ in bodies] == bodies
            assert [web.next().payload for _ in bodies] == bodies


def ask(broker, path="/mqtt", **changed):
    """What the handshake is answered with; "_" stands for "-" in names of headers."""
    headers = dict(HANDSHAKE, **{name.replace("_", "-"): value for name, value in changed.items()})
    with Http(broker.port) as http:
        return http("GET", path, headers={name: value for name, value in headers.items() if value})


def test_the_handshake(broker):
    # Broken if a browser refused the answer: Chrome wants the subprotocol back that it offered, and no other.
    answer = ask(broker, Sec_WebSocket_Protocol="other, mqttv3.1,mqtt")
    assert (answer.status, answer.headers["Sec-WebSocket-Accept"]) == (101, "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=")
    assert answer.headers["Sec-WebSocket-Protocol"] == "mqttv3.1"
    assert "Sec-WebSocket-Protocol" not in ask(broker, "/").headers
    assert ask(broker, Sec_WebSocket_Protocol="wamp").status == 400
    assert ask(broker, Sec_WebSocket_Key="short").status == 400
    assert ask(broker, Sec_WebSocket_Version="8").headers["Sec-WebSocket-Version"] == "13"
    assert ask(broker, Upgrade=None).status == 426
    assert ask(broker, "/", Upgrade=None).status == 200


def test_pages_of_other_sites_are_refused(cluster):
    # Broken if any web page could publish at the broker of whoever opened it: browsers let it try.
    broker = cluster.make(1, args=["--cors", "https://board.example"])[0]
    assert ask(broker, Origin="https://evil.example").status == 403
    assert ask(broker, Origin="https://board.example").status == 101
    # A name that the owner of a page has pointed at the broker is in both headers.
    assert ask(broker, Host="evil.example:1", Origin="http://evil.example:1").status == 403
    # Paho says where it connects to.
    assert ask(broker, Host="127.0.0.1:1", Origin="https://127.0.0.1:1").status == 101


def test_a_refused_client_hears_the_end(broker):
    # Broken if a browser reported a lost connection where the broker had said why.
    with Raw(broker) as raw:
        raw.send("\r\n".join(["GET /mqtt HTTP/1.1", "Host: h", *(f"{n}: {v}" for n, v in HANDSHAKE.items()),
                              "", ""]).encode())
        connect = b"\x10\x0d\0\x04MQTT\x05\x02\0\0\0\0\0"
        raw.send(bytes([0x82, 0x80 | len(connect) + 2, 0, 0, 0, 0]) + connect + b"\xf0\0")
        said = b""
        while b"\x88\x02" not in said:
            more = raw.sock.recv(4096)
            assert more, said
            said += more
        frames = said.split(b"\r\n\r\n", 1)[1]
        assert frames.endswith(b"\xe0\x01\x82" + b"\x88\x02\x03\xe8"), frames


def test_each_packet_has_a_frame_of_its_own(broker):
    # Broken if Paho for C hung: of a frame it reads one packet, and the next one only when more bytes come.
    with Raw(broker) as raw:
        raw.send("\r\n".join(["GET /mqtt HTTP/1.1", "Host: h", *(f"{n}: {v}" for n, v in HANDSHAKE.items()),
                              "", ""]).encode())
        connect = b"\x10\x0d\0\x04MQTT\x04\x02\0\0\0\x01c"
        publishes = b"".join(b"\x32\x05\0\x01t\0" + bytes([i]) for i in (1, 2, 3))
        raw.send(bytes([0x82, 0x80 | len(connect + publishes), 0, 0, 0, 0]) + connect + publishes)
        wanted = b"\x82\x04\x20\x02\0\0" + b"".join(b"\x82\x04\x40\x02\0" + bytes([i]) for i in (1, 2, 3))
        said = b""
        while len(said.partition(b"\r\n\r\n")[2]) < len(wanted) and not said.endswith(b"\x40\x02\0\x03"):
            said += raw.sock.recv(4096)
        assert said.partition(b"\r\n\r\n")[2] == wanted


def test_a_frame_as_long_as_the_longest_message(broker):
    # Broken if a web page could not publish a picture that every other client can.
    body = bytes(range(256)) * (1 << 16)
    with Raw(broker) as raw:
        raw.send("\r\n".join(["GET /mqtt HTTP/1.1", "Host: h", *(f"{n}: {v}" for n, v in HANDSHAKE.items()),
                              "", ""]).encode())
        connect = b"\x10\x0d\0\x04MQTT\x04\x02\0\0\0\x01c"
        publish = packet(0x32, text(b"cam") + b"\0\x01" + body)
        raw.send(bytes([0x82, 0x80 | len(connect), 0, 0, 0, 0]) + connect)
        raw.send(b"\x82\xff" + struct.pack("!Q", len(publish)) + bytes(4) + publish)
        said = b""
        while not said.endswith(b"\x82\x04\x40\x02\0\x01"):
            more = raw.sock.recv(4096)
            assert more, said
            said += more
    assert broker.http("GET", "/latest/cam").body == body
