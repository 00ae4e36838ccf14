"""Streams over a WebSocket (GET /stream). test_rights.py and test_tokens.py take its rights away."""

import base64
import hashlib
import json
import os
import ssl

import pytest

from support.certificates import make_cert
from support.cluster import JETSTREAM, wait_for
from support.cursors import Cursor, strange
from support.raw import Stream
from support.rights import ADMIN_LOGIN, add_user, ask, authorization, start_closed
from support.stream_socket import BINARY, CLOSE, PING, PONG, TEXT, StreamSocket, frame, opening

pytestmark = pytest.mark.both_engines
RETAIN = {"Hearsay-Retain": "1"}


def bodies(client, count):
    rows = (row for row in iter(client.row, None) if "id" in row)
    return [next(rows)["body"] for _ in range(count)]


def test_the_lines_are_those_of_ndjson(broker):
    # Broken if readers with different framings got each other's cached output, or if a cursor did not resume.
    broker.publish("t", "old")
    target = "/topics/t?cursor=earliest"
    with StreamSocket(broker).get(target) as one, StreamSocket(broker).get(target) as two, Stream(
        broker, target, "application/x-ndjson"
    ) as plain:
        assert one.headers["sec-websocket-protocol"] == "hearsay.v1"
        for body in "é" * 100, "x" * 70000, b"\xff":
            broker.publish("t", body)
        rows = [plain.row() for _ in range(5)]
        assert [one.row() for _ in rows] == [two.row() for _ in rows] == rows
    with StreamSocket(broker).get(f"/topics?filter=t&filter=u&cursor={rows[1]['cursor']}") as resumed:
        assert bodies(resumed, 1) == ["é" * 100]
    with StreamSocket(broker).get("/topics/t?last=2") as last:
        assert bodies(last, 1) == ["x" * 70000]


def test_a_watch_sends_values_and_closes_at_its_end(broker):
    # Broken if a watch lacked its mark, or if a stopping broker cut the WebSocket without a close frame.
    broker.publish("lamp", "on", headers=RETAIN)
    with StreamSocket(broker).get("/retained/%23?watch=1") as client:
        assert (client.row()["body"], client.row()) == ("on", {"complete": True})
        broker.publish("lamp", "off", headers=RETAIN)
        assert bodies(client, 1) == ["off"]
        assert broker.stop() == 0
        assert client.rest().endswith(b"\x88\x02\x03\xe8")


@pytest.mark.skipif(bool(JETSTREAM), reason="NATS takes no message above 1 MiB")
@pytest.mark.parametrize("target", ["/topics/t?cursor=earliest", "/retained/t?watch=1"])
def test_a_large_message_is_one_message_in_many_frames(broker, target):
    # Broken if a browser got a part of a line, or a pong tore a frame apart.
    text, binary = "é\n" * 500_000, os.urandom(1_500_000)
    broker.publish("t", text.encode(), headers=RETAIN)
    with StreamSocket(broker).get(target) as client:
        assert bodies(client, 1) == [text]
        client.send(frame(b"p", PING))
        while client.frame() != (PONG, b"p"):
            pass
        broker.publish("t", binary, headers=RETAIN)
        assert base64.b64decode(next(row for row in iter(client.row, None) if "id" in row)["body_base64"]) == binary


def test_a_slow_reader_falls_behind_alone(broker):
    # Broken if a reader that stalls lost messages, or held up another one.
    sent = [f"{i:020000}" for i in range(500)]
    with StreamSocket(broker).get("/topics/t") as slow, StreamSocket(broker).get("/topics/t") as fast:
        assert "cursor" in slow.row() and "cursor" in fast.row()
        broker.http("POST", "/topics/t", "\n".join(sent), {"Content-Type": "application/x-ndjson"})
        assert bodies(fast, 500) == sent and bodies(slow, 500) == sent


def test_the_opening_may_be_cut_anywhere(broker):
    # Broken if bytes that came with the handshake were lost, or a frame or a line could not span reads.
    request = json.dumps({"get": "/topics/t"}).encode()
    frames = frame(b"{}\n") + frame(request[:5], 0x01) + frame(b"", PING) + frame(request[5:], 0x80)
    for cut in range(len(frames) + 1):
        with StreamSocket(broker, early=frames[:cut]) as client:
            client.send(frames[cut:])
            assert client.frame() == (PONG, b"") and "cursor" in client.row()
            client.send(frame(b"\x03\xe8", CLOSE))
            assert client.close_code() == 1000


def test_refusals_are_frames(broker):
    # Broken if a refusal came as HTTP inside the WebSocket, or if a route without a stream could be reached.
    refused = {
        "/topics/a%23b": (400, "bad_filter"),
        "/topics/t?cursor=x": (400, "bad_cursor"),
        "/topics/t?until=1h": (400, "bad_parameter"),
        "/topics": (400, "bad_parameter"),
        "/retained/t": (400, "bad_parameter"),
        "/users": (404, "not_found"),
        "/stream": (404, "not_found"),
        "/latest/t": (404, "not_found"),
        "topics/t": (400, "bad_request"),
        "/topics/a b": (400, "bad_request"),
        "/topics/é": (400, "bad_request"),
        "/retained/" + "a" * 20000 + "?watch=1": (400, "bad_request"),
        "/topics/t?cursor=" + "A" * 280_000: (414, "head_too_large"),
        7: (400, "bad_request"),
    }
    for target, refusal in refused.items():
        with StreamSocket(broker).get(target) as client:
            assert client.refusal() == refusal, str(target)[:40]
    for login in b"[]", b"{", b'{"authorization":1}', b'{"authorization":"Bearer a\\r\\nb"}':
        with StreamSocket(broker, early=frame(login)) as client:
            assert client.refusal() == (400, "bad_request"), login
    with StreamSocket(broker).get("/topics/t") as client:
        client.row()
        client.send(frame({"get": "/topics/u"}))
        assert client.refusal() == (400, "bad_request")


@pytest.mark.parametrize(
    "bad, code",
    [
        (frame(b"{}", BINARY), 1003),
        (frame(b"\xff"), 1007),
        (b"\x81\x02{}", 1002),
        (frame(b"{}", 0x80), 1002),
        (frame(b"{}", TEXT | 0x40), 1002),
    ],
    ids=["binary", "not UTF-8", "unmasked", "continuation", "reserved bit"],
)
def test_a_bad_frame_closes_it(broker, bad, code):
    # Broken if a violation of RFC 6455 were overlooked, or not shown to the operator.
    with StreamSocket(broker, early=bad) as client:
        assert client.close_code() == code
    assert b"bad_websocket_frame" in broker.http("GET", "/refusals").body


def test_the_handshake_follows_the_rules_of_http(cluster):
    # Broken if a foreign page could read, if TLS could be evaded, or if /stream were lost to MQTT clients.
    cert, key = make_cert(cluster.folder, "one")
    [broker] = cluster.make(
        1, args=["--cors", "https://page.example", "--tls-cert", cert, "--tls-key", key, "--tls-required"]
    )
    trust = ssl.create_default_context(cafile=cert)
    with StreamSocket(broker) as client:
        assert client.status == 400 and b"tls_required" in client.body
    for headers, status in [
        ({"Origin": "https://evil.example"}, 403),
        ({"Origin": "null"}, 403),
        ({"Upgrade": "h2c"}, 426),
        ({"Sec-WebSocket-Version": "8"}, 426),
        ({"Sec-WebSocket-Protocol": "other"}, 400),
        ({"Sec-WebSocket-Key": "x"}, 400),
    ]:
        with StreamSocket(broker, headers, tls=trust) as client:
            assert client.status == status, headers
    with StreamSocket(broker, {"Sec-WebSocket-Protocol": "mqtt"}, tls=trust) as client:
        assert client.headers["sec-websocket-protocol"] == "mqtt"
    with StreamSocket(broker, {"Origin": "https://page.example"}, tls=trust).get("/topics/t") as client:
        assert "cursor" in client.row()


def test_logins(cluster):
    # Broken if a stranger could read or fill the memory, a long cursor could not follow a login, or a listed page rode on the browser's login.
    broker = start_closed(cluster, "--cors", "https://page.example")
    salt = b"twelve bytes"
    hashed = [base64.b64encode(part).decode() for part in (salt, hashlib.pbkdf2_hmac("sha512", b"word", salt, 20000))]
    add_user(broker, "slow", subscribe=["t"], hash="$7$20000$" + "$".join(hashed))
    cursor = Cursor(ask(broker, "POST", "/topics/t", "before").json()["cursor"])
    cursor.marks.update(strange(4000))
    ask(broker, "POST", "/topics/t", "after")
    with StreamSocket(broker, early=opening("/topics/t?cursor=" + cursor.text(), ("slow", "word"))) as client:
        assert bodies(client, 1) == ["after"]
    for login, target, refusal in [
        (None, "t", (401, "login_required")),
        (("slow", "word"), "u", (403, "forbidden")),
        (("slow", "wrong"), "t", (401, "login_refused")),
    ]:
        with StreamSocket(broker).get("/topics/" + target, login) as client:
            assert client.refusal() == refusal
    assert b"login_refused" in ask(broker, "GET", "/refusals").body
    with StreamSocket(broker, early=frame(b" " * 100_000)[:9000]) as client:
        assert client.refusal() == (431, "head_too_large")
    with StreamSocket(broker, authorization(ADMIN_LOGIN)).get("/topics/t") as client:
        assert "cursor" in client.row()
    with StreamSocket(broker, authorization(ADMIN_LOGIN) | {"Origin": "https://page.example"}).get(
        "/topics/t"
    ) as client:
        assert client.refusal() == (401, "login_required")


@pytest.mark.skipif(bool(JETSTREAM), reason="only the embedded engine has this metric")
def test_a_client_that_vanishes_is_released(broker):
    # Broken if a connection without a close frame kept its subscription.
    with StreamSocket(broker).get("/topics/t") as client:
        client.row()
        assert broker.metric("subscriptions") == 1
    wait_for(lambda: broker.metric("subscriptions") == 0, what="the end of the subscription")


@pytest.mark.long
def test_the_login_has_a_time_limit(broker):
    # Broken if a client could hold a connection without ever sending its login.
    with StreamSocket(broker, early=frame(b"{", 0x01)) as client:
        assert client.refusal() == (408, "head_timeout")
