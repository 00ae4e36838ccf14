"""Messages that client-rate holds back survive the end of their connection, with each protocol.

The scenarios of drain_test.c have the rules for order and time.
"""

import json
import socket
import ssl
import struct
from collections.abc import Callable

import pytest

from support import mqtt
from support.bridges import start
from support.certificates import make_cert
from support.cluster import Broker, Cluster, wait_for
from support.raw import Raw, request_bytes
from support.rights import MqttClient

pytestmark = pytest.mark.both_engines

Encoder = Callable[[Broker], bytes]

RATE = 50
BODIES = [str(i) for i in range(70)]


def as_mqtt(_broker: Broker) -> bytes:
    hello = mqtt.packet(0x10, mqtt.text(b"MQTT") + b"\4\2\0\0" + mqtt.text(b"logger"))
    ping = mqtt.packet(0xC0, b"")
    return hello + b"".join(mqtt.packet(0x30, mqtt.text(b"t") + b.encode()) + ping for b in BODIES)


def as_websocket(broker: Broker) -> bytes:
    headers = {
        "Upgrade": "websocket",
        "Connection": "Upgrade",
        "Sec-WebSocket-Version": "13",
        "Sec-WebSocket-Key": "AAAAAAAAAAAAAAAAAAAAAA==",
        "Sec-WebSocket-Protocol": "mqtt",
    }
    packets = as_mqtt(broker)
    frame = struct.pack("!BBH4x", 0x82, 0xFE, len(packets)) + packets
    close_frame = b"\x88\x80" + bytes(4)
    return request_bytes(broker, "GET", "/mqtt", headers=headers.items()) + frame + close_frame


def as_json(_broker: Broker) -> bytes:
    requests = ({"type": "publish", "topic": "t", "message": b, "ack": True} for b in BODIES)
    return "".join(json.dumps(request) + "\n" for request in requests).encode()


def as_requests(broker: Broker) -> bytes:
    return b"".join(request_bytes(broker, "POST", "/topics/t", body) for body in BODIES)


def as_lines(broker: Broker) -> bytes:
    lines = "".join(json.dumps({"topic": "t", "body": body}) + "\n" for body in BODIES)
    return request_bytes(broker, "POST", "/topics", lines, [("Content-Type", "application/x-ndjson")])


PROTOCOLS = [as_mqtt, as_websocket, as_json, as_requests, as_lines]


def upload(broker: Broker, encode: Encoder, certificate: str | None = None) -> Raw:
    """Returns the client when the broker has begun to hold its messages back."""
    client = Raw(broker)
    if certificate:
        context = ssl.create_default_context(cafile=certificate)
        client.sock = context.wrap_socket(client.sock, server_hostname="localhost")
    client.send(encode(broker))
    wait_for(lambda: broker.metric("publishes_slowed_total") > 0, what="the limit")
    return client


def await_all(broker: Broker) -> None:
    wait_for(lambda: [m["body"] for m in broker.read_all("t")] == BODIES, what="all messages")


@pytest.mark.parametrize("has_tls", [False, True])
@pytest.mark.parametrize("encode", PROTOCOLS)
def test_a_reset_loses_nothing(cluster: Cluster, encode: Encoder, has_tls: bool) -> None:
    certificate, key = make_cert(cluster.folder, "broker")
    broker = start(cluster, f"client-rate = {RATE}", f"tls-cert = {certificate}", f"tls-key = {key}")
    with upload(broker, encode, certificate if has_tls else None) as client:
        client.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    await_all(broker)


@pytest.mark.parametrize("encode", PROTOCOLS)
def test_a_stop_loses_nothing(cluster: Cluster, encode: Encoder) -> None:
    broker = start(cluster, "client-rate = 1")
    upload(broker, encode).close()
    broker.stop()
    await_all(broker.start())


@pytest.mark.parametrize("will", [None, ("state", "gone")])
@pytest.mark.parametrize("moves", [False, True])
def test_a_takeover_loses_nothing(cluster: Cluster, moves: bool, will: tuple[str, str] | None) -> None:
    brokers = cluster.make(1 + moves, args=["--client-rate", "1"])
    with MqttClient(brokers[0], None, "logger").connect(will=will) as old:
        old.send(b"".join(mqtt.packet(0x30, mqtt.text(b"t") + b"\0" + b.encode()) for b in BODIES))
        wait_for(lambda: brokers[0].metric("publishes_slowed_total") > 0, what="the limit")
        with MqttClient(brokers[-1], None, "logger").connect(will=will):
            await_all(brokers[0])


def test_a_close_frame_is_answered_after_the_packets_before_it(cluster: Cluster) -> None:
    broker = start(cluster, f"client-rate = {RATE}")
    with upload(broker, as_websocket) as client:
        while client.more():
            pass
        assert client.kept.endswith(b"\x82\2\xd0\0" * len(BODIES) + b"\x88\0")
