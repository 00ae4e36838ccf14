"""Each refusal explains itself in the log, and the options that say where the log goes."""
import json
import os
import re
import signal
import socket
import ssl
import struct
import time

import pytest

from support import cluster as harness
from support.cluster import JsonSocket, hearsay, wait_for
from support.mqtt import Wire, packet, subscribe, text

TIME = r"20\d\d-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z"
UPGRADE = (b"GET /mqtt HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
           b"Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nSec-WebSocket-Version: 13\r\n")


@pytest.fixture(scope="module")
def closed(tmp_path_factory):
    """A broker with TLS, whose only user is lamp."""
    folder = tmp_path_factory.mktemp("refusals")
    cluster = harness.Cluster(folder)
    assert hearsay("tls", "init", "--host", "localhost", cwd=folder).returncode == 0
    [certificate] = [path for path in folder.rglob("*.crt") if path.name != "ca.crt"]
    broker = cluster.make(1, args=["--require-login", "yes", "--max-message", "1K", "--mqtt-packet-size", "4K", "--data", "data",
                                   "--tls-cert", str(certificate), "--tls-key", str(certificate.with_suffix(".key"))])[0]
    added = hearsay("user", "add", "lamp", "--publish", "lamps/#", "--subscribe", "lamps/#", "--data", "data", cwd=folder)
    broker.secret = re.search(r"[0-9a-f]{32}", added.stdout)[0].encode()
    yield broker
    assert cluster.close() == []


def connect(client, login=(), will=(), version=4, flags=2, properties=b""):
    flags |= 0xC0 * bool(login) | 4 * bool(will)
    return packet(0x10, text(b"MQTT") + bytes([version, flags, 0, 60]) + properties + b"".join(map(text, (client, *will, *login))))


def only_line(broker, sock):
    """Returns the line about this socket's connection."""
    address = re.compile(rf" from 127\.0\.0\.1:{sock.getsockname()[1]}\b")
    [line] = wait_for(lambda: list(filter(address.search, broker.stderr().splitlines())), what="the line")
    return line


CASES = {
    "no login": (lambda login: connect(b"a"), "refused the connection from .*client 'a': the client has not logged in; give"),
    "unknown user": (lambda login: connect(b"b", (b"lump", login[1])), "warning: refused the login of 'lump' .*'b': there is no such user"),
    "wrong password": (lambda login: connect(b"c", (b"lamp", b"x")), "client 'c': the password is wrong"),
    "secret as name": (lambda login: connect(b"d", login[::-1]), "of a secret in the place of a user name"),
    "will": (lambda login: connect(b"e", login, (b"tele/LWT", b"off")), "of 'lamp' .*will 'tele/LWT': .*check NAME publish"),
    "reserved flag": (lambda login: connect(b"f", login, flags=3), "bad CONNECT: the packet is malformed"),
    "version": (lambda login: connect(b"g", version=9), "set the client to MQTT 3.1"),
    "empty id": (lambda login: connect(b"", login, flags=0), "the client id is empty"),
    "control characters": (lambda login: connect(b"h'\n\x1b[2J", login), re.escape(r"client 'h\x27\x0a\x1b[2J': the client id")),
    "C1 control": (lambda login: connect("h\x9b".encode(), login), re.escape(r"client 'h\xc2\x9b': the client id")),
    "long id": (lambda login: connect("é".encode() * 3000), r"éé\.\.\.': .*hearsay user add"),
    "long CONNECT": (lambda login: connect(b"i" * 9000), "longer than 8192 bytes, the limit before a login"),
    "subscription": (lambda login: connect(b"j", login) + subscribe(b"doors/#"), "client 'j', filter 'doors/#': .*check NAME subscribe"),
    "misplaced wildcard": (lambda login: connect(b"p", login) + subscribe(b"home/#/temperature"),
                           "'home/#/temperature': its SUBSCRIBE has an invalid filter: '#' may only be the last level"),
    "UNSUBSCRIBE": (lambda login: connect(b"q", login, version=5, properties=b"\0") + packet(0xA2, b"\0\1\0" + text(b"a") + text(b"a+")),
                    r"'a\+': its UNSUBSCRIBE has an invalid filter: '\+' must be a level"),
    "empty filter": (lambda login: connect(b"r", login) + subscribe(b""), "invalid filter: a filter must have at least one"),
    "binary filter": (lambda login: connect(b"s", login) + subscribe(b"\xff\0\n"), re.escape(r"'\xff\x00\x0a'") + ".*must be UTF-8"),
    "name of a share": (lambda login: connect(b"t", login) + subscribe(b"$share/+/lamps"), r"'\$share/\+/lamps': the NAME in"),
    "share without filter": (lambda login: connect(b"u", login) + subscribe(b"$share/lamps"), "the FILTER in .* is missing"),
    "history without filter": (lambda login: connect(b"v", login) + subscribe(b"$from/10m"), r"'\$from/10m': a filter must follow"),
    "publish": (lambda login: connect(b"k", login) + packet(0x30, text(b"doors/1")) * 50, "dropped .*'k', topic 'doors/1': .*check NAME publish"),
    "long message": (lambda login: connect(b"l", login) + packet(0x30, text(b"lamps/1") + bytes(2000)), "max-message"),
    "long packet": (lambda login: connect(b"m", login) + packet(0x30, bytes(5000)), "closed .*'m': .*mqtt-packet-size"),
    "second CONNECT": (lambda login: connect(b"n", login) * 2, "closed .*'n': it sent a bad CONNECT"),
    "small client": (lambda login: connect(b"o", login, version=5, properties=b"\5\x27\0\0\0\x40")
                     + packet(0x82, b"\0\1\0" + text(b"lamps/o") + b"\0") + packet(0x30, text(b"lamps/o") + bytes(100)),
                     "skipped a message .*'lamps/o': .*Maximum Packet Size of 64"),
    "other protocol": (lambda login: b"\0\0\0\1", "first bytes are not"),
    "web page": (lambda login: UPGRADE + b"Origin: http://localhost:1\r\n\r\n", "Origin: http://localhost:1.*cors"),
    "text frame": (lambda login: UPGRADE + b"\r\n\x81\x81\0\0\0\0x", "binary WebSocket frames"),
    "HTTP": (lambda login: b"POST /topics/doors/2?access_token=%s HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nx" % login[1],
             "of 'lamp' .*'POST /topics/doors/2': the right 'publish'"),
    "HTTP login": (lambda login: b"GET /topics?access_token=x HTTP/1.1\r\nHost: localhost\r\n\r\n", "refused the login of a token"),
    "JSON": (lambda login: b'{"type":"publish","topic":"doors/3","message":"x"}\n', "dropped a message .*topic 'doors/3'"),
}


@pytest.mark.parametrize("case", CASES)
def test_a_refusal_has_one_line(closed, case):
    # Broken if a refusal has no line or several, or its line lacks the cause or shows a secret.
    sent, expected = CASES[case]
    with Wire(closed) as wire:
        wire.send(sent((b"lamp", closed.secret)))
        assert re.search(expected, only_line(closed, wire.socket))
    assert closed.secret.decode() not in closed.stderr()


@pytest.mark.parametrize("sends_alert", [True, False])
def test_a_client_that_distrusts_the_certificate(closed, sends_alert):
    # Broken if the most common mistake with TLS leaves no trace of the device.
    with Wire(closed) as wire:
        if sends_alert:
            with pytest.raises(ssl.SSLError):
                ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_socket(wire.socket.dup(), server_hostname="localhost")
        else:
            wire.send(b"\x16\3\1")
            wire.socket.shutdown(socket.SHUT_WR)
        assert "trusts the broker's certificate" in only_line(closed, wire.socket)


def test_only_trouble_is_logged(broker):
    # Broken if clients that work fill the log, or if a reset connection loses its address.
    with Wire(broker), Wire(broker) as good, Wire(broker) as lost:
        good.connect(b"good")
        good.send(packet(0xE0))
        assert good.read() is None
        assert broker.http("GET", "/latest/nothing").status == 404
        JsonSocket(broker.port).close()
        lost.connect(b"lost")
        lost.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        address = "127.0.0.1:%d" % lost.socket.getsockname()[1]
    [refusal] = wait_for(lambda: broker.http("GET", "/refusals").json()["refusals"])
    assert (refusal["client"], refusal["address"], refusal["code"]) == ("lost", address, "connection_lost")


def test_a_flood_adds_few_lines(broker):
    # Broken if one client can fill the disk with log lines, or hide the refusal of another.
    begin = time.monotonic()
    with Wire(broker) as flooder, Wire(broker) as other:
        flooder.connect(b"flooder")
        flooder.send(*(packet(0x30, text(b"$SYS/%d" % i)) for i in range(10000)), packet(0xC0))
        assert flooder.read() == (0xD0, b"")
        other.send(b"\x16\3\1")
        assert "the broker has no certificate" in only_line(broker, other.socket)
        assert broker.stderr().count("flooder") <= 31 + time.monotonic() - begin
        shown = [json.loads(line) for line in broker.cli("clients", "refused", "--json").stdout.splitlines()]
        assert [r.get("subject") for r in shown] == [f"$SYS/{i}" for i in range(9001, 10000)] + [None]


def test_the_log_file_is_reopened(cluster, tmp_path):
    # Broken if a rotated log file keeps growing, or lines lack their time.
    def reload(options, sign):
        config.write_text(options)
        before = broker.stderr().count(sign)
        broker.signal(signal.SIGHUP)
        wait_for(lambda: broker.stderr().count(sign) > before, what=sign)

    def visit(client):
        with Wire(broker) as wire:
            wire.connect(client, keep_alive=60)
            wire.send(packet(0xE0))
            assert wire.read() is None

    config, log, rotated = tmp_path / "hearsay.conf", tmp_path / "log", tmp_path / "log.1"
    config.write_text("log-file = log\nlog-connections = yes\n")
    log.write_text("earlier\n")
    broker = cluster.make(1, args=["--config", str(config)])[0]
    visit(b"first")
    assert re.search(rf"(?s)^earlier\n.*\n{TIME} hearsay: info: client 'first' of 'anonymous' connected from 127.0.0.1:\d+: "
                     r"MQTT 3.1.1, keep alive 60 s.*'first' of 'anonymous' disconnected", log.read_text())
    assert "\nhearsay: info: client 'first'" in broker.stderr()

    os.rename(log, rotated)
    reload("mistake\n", "the options stay")
    reload("log-file = no/folder\nlog-connections = yes\nlog-time = yes\n", "cannot be opened")
    visit(b"second")
    assert "'second'" in log.read_text() and "'second'" not in rotated.read_text()
    assert re.search(rf"\n{TIME} hearsay: info: client 'second'", broker.stderr())

    reload("log-connections = yes\n", "were reloaded")
    visit(b"third")
    assert "'third'" in broker.stderr() and "'third'" not in log.read_text()

    refused = hearsay("broker", "--port", str(broker.port), "--log-file", "no/folder", cwd=tmp_path)
    assert refused.returncode == 1 and "log-file 'no/folder' cannot be opened" in refused.stderr


def test_a_refusal_names_the_port_that_the_client_used(cluster, tmp_path):
    # Broken if an operator sees only the main port, or is told to add a user where no device may log in.
    [other] = harness.free_ports(1)
    (tmp_path / "hearsay.conf").write_text(f'require-login = yes\noperators-only = yes\n[listener "devices"]\naddress = 127.0.0.1:{other}\n')
    [broker] = cluster.make(1, args=["--config", "hearsay.conf"])
    for port, cause in (broker.port, "only for administrators and monitors"), (other, "give it the name and password of a user"):
        with socket.create_connection(("127.0.0.1", port)) as sock:
            sock.sendall(connect(b"plug"))
            assert re.search(f" at port {port}, client 'plug': .*{cause}", only_line(broker, sock))
    listed = hearsay("clients", "refused", "plug", "--data", broker.data).stdout
    assert re.findall(r"  at \S+:(\d+)\n", listed) == [str(broker.port), str(other)]
    assert "only for administrators and monitors" in broker.http("GET", "/topics").json()["detail"]


def client_hello(version, cipher):
    hello = version + bytes(32) + b"\0" + b"\0\2" + cipher + b"\1\0"
    handshake = b"\1" + len(hello).to_bytes(3, "big") + hello
    return b"\x16" + version + len(handshake).to_bytes(2, "big") + handshake


@pytest.mark.parametrize("version, cause", [(b"\3\0", "old version of TLS"), (b"\3\1", "old version of TLS"), (b"\3\2", "old version of TLS"),
                                            (b"\3\3", "no algorithm that the broker can use")])
def test_an_old_device_is_not_blamed_for_distrust(closed, version, cause):
    # Broken if a device with an old TLS library sends its owner to check certificates and clocks.
    with socket.create_connection(("127.0.0.1", closed.port)) as sock:
        sock.sendall(client_hello(version, b"\0\5"))  # RC4
        address = f"127.0.0.1:{sock.getsockname()[1]}"  # repeats have no line of their own in the log
        line = wait_for(lambda: hearsay("clients", "refused", address, "--data", "data", cwd=closed.folder).stdout, what="the refusal")
    assert cause in line and "trusts" not in line
