"""Sections [listener], proxies, Unix sockets and localhost (docs/operation/LISTENERS.md)."""
import os
import signal
import socket
import ssl
import struct
import subprocess
from pathlib import Path

import pytest

from support import mqtt
from support.cluster import curl, hearsay
from support.listeners import at, may_connect, start, wait_for_line
from support.raw import Closed
from support.rights import HttpClient, JsonClient, MqttClient, add_user

pytestmark = pytest.mark.loopback_only

HEALTH = b"GET /healthz HTTP/1.0\r\n\r\n"
PROXY_V1 = b"PROXY TCP4 192.0.2.1 127.0.0.1 7 1883\r\n"
PROXY_V2 = b"\r\n\r\n\0\r\nQUIT\n\x21\x11" + struct.pack("!H8BHH", 12, 192, 0, 2, 2, 127, 0, 0, 1, 7, 1883)
PROXIED = '[listener "proxy"]\naddress = 1883\nproxy-protocol = yes\ntrusted-proxies = 127.0.0.0/31\n'


def exchange(port, data, source="127.0.0.1"):
    """Returns the beginning of the answer, which is empty if the broker hangs up."""
    with socket.create_connection(("127.0.0.1", port), 5, (source, 0)) as connection:
        try:
            connection.sendall(data)
            return connection.recv(4096)
        except ConnectionError:
            return b""


def test_a_listener_demands_a_login_that_the_main_port_does_not(cluster):
    broker = start(cluster, '[listener "public"]\naddress = *:1883\nallow-anonymous = no\n')
    public, lamp = at(1883, "127.0.0.3"), add_user(broker, "lamp", publish=["#"])
    for is_open in (True, False):
        assert may_connect(broker) and may_connect(public, lamp)
        assert not any(may_connect(public, login) for login in (None, ("anonymous", "x"), ("unknown", "x")))
        with HttpClient(public, None) as http, JsonClient(public, None) as lines:
            assert http.call("POST", "/topics/t", "x")[0] == 401
            assert http.call("GET", "/peer", Connection="Upgrade", Upgrade="hearsay-peer/1")[0] == 403
            assert lines.call(type="publish", topic="t", message="x", ref=1)["type"] == "error"
        if is_open:
            assert broker.http("POST", "/users/anonymous", '{"add":true,"publish":["#"]}').status == 200


def test_a_port_for_operators(cluster):
    # Broken if a device can use the main port, keeps its connection there, or loses its own listener.
    section = '[listener "devices"]\naddress = 1883\n'
    broker = start(cluster, section)
    lamp, watch = add_user(broker, "lamp", publish=["#"]), add_user(broker, "watch", role="monitor")
    assert broker.http("POST", "/users/anonymous", '{"add":true,"publish":["#"]}').status == 200
    assert may_connect(broker, ("anonymous", "x")) and not may_connect(at(1883), ("anonymous", "x"))
    with MqttClient(broker, lamp, "").connect() as client, HttpClient(broker, lamp) as http:
        assert http.call("POST", "/topics/t", "x")[0] == 201
        Path(cluster.folder, "hearsay.conf").write_text("operators-only = yes\n" + section)
        broker.signal(signal.SIGHUP)
        assert client.rest().startswith(b"\xe0")
    with HttpClient(broker, lamp) as http:
        status, problem = http.call("POST", "/topics/t", "x")
    assert status == 401 and b"only for administrators and monitors" in problem
    wait_for_line(broker, "'lamp'", "operators-only = no")
    with HttpClient(broker, ("lamp", "wrong")) as http:  # the answer must not confirm a password
        assert http.call("POST", "/topics/t", "x") == (status, problem)
    assert [may_connect(broker, login) for login in (None, lamp, watch)] == [False, False, True]
    assert all(may_connect(at(1883), login) for login in (None, lamp, watch))


def test_sighup_closes_a_listener_and_a_mistake_does_not_open_it(cluster):
    section = '[listener "a"]\naddress = %d\nallow-anonymous = %s\n'
    broker = start(cluster, section % (1883, "yes"))
    with MqttClient(at(1883), None, "").connect() as client:
        for settings, line in [((1883, "no"), "were reloaded"), ((1883, "ja"), "stay as they are"), ((1884, "yes"), "restart the broker")]:
            Path(cluster.folder, "hearsay.conf").write_text(section % settings)
            broker.signal(signal.SIGHUP)
            wait_for_line(broker, line)
            assert not may_connect(at(1883))
        assert client.rest().startswith(b"\xe0")


def test_tls_and_certificates_are_demanded_for_each_listener(cluster):
    folder = Path(cluster.folder)
    assert hearsay("tls", "init", "--host", "localhost", cwd=folder).returncode == 0
    subprocess.run("openssl req -x509 -newkey ed25519 -nodes -subj /CN=lamp -CA tls/ca.crt -CAkey tls/ca.key -keyout lamp.key -out lamp.crt".split(),
                   cwd=folder, check=True, capture_output=True)
    broker = start(cluster, "tls-cert = tls/localhost.crt\ntls-key = tls/localhost.key\ntls-client-ca = tls/ca.crt\n" + PROXIED +
                   '[listener "tls"]\naddress = 8883\ntls-required = yes\n'
                   '[listener "certificate"]\naddress = 8884\ntls-client-required = yes\n'
                   '[listener "both"]\naddress = 8885\ntls-client-required = yes\ntls-client-login = no\nallow-anonymous = no\n')
    password = "-u", ":".join(add_user(broker, "lamp", publish=["#"]))
    certificate = "--cert", folder / "lamp.crt", "--key", folder / "lamp.key"

    def may_publish(port, *options):
        return curl("-f", "--cacert", folder / "tls/ca.crt", *options, f"https://localhost:{port}/topics/t", "-d", "x")[0] == 0

    assert may_connect(broker) and not may_connect(at(8883)) and not may_connect(at(8884))
    assert b"tls_required" in exchange(8884, b"GET /users HTTP/1.0\r\n\r\n")
    assert may_publish(8883) and may_publish(8884, *certificate) and not may_publish(8884, *password)
    assert may_publish(8885, *certificate, *password) and not may_publish(8885, *certificate)
    assert may_publish(1883, "--haproxy-protocol")
    wait_for_line(broker, "has shown no certificate")
    hello = ssl.MemoryBIO()  # in the same segment as the header
    with pytest.raises(ssl.SSLWantReadError):
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_bio(ssl.MemoryBIO(), hello, server_hostname="localhost").do_handshake()
    assert exchange(1883, PROXY_V2 + hello.read()).startswith(b"\x16\x03")


def test_a_trusted_proxy_names_the_address_of_its_client(cluster):
    broker = start(cluster, "require-login = yes\ntrusted-proxies = 127.0.0.1\n" + PROXIED)
    for name, header, address in [("one", PROXY_V1, "192.0.2.1:7"), ("two", PROXY_V2, "192.0.2.2:7")]:
        with MqttClient(at(1883), (name, "wrong"), name) as client, pytest.raises(Closed):
            client.send(header[:14])
            assert broker.is_ready()  # the broker has read the first part by now
            client.send(header[14:])
            client.connect()
        wait_for_line(broker, f"'{name}'", address)
    request = b"GET /topics HTTP/1.0\r\nAuthorization: Bearer x\r\nX-Forwarded-For: 192.0.2.66\r\nX-Forwarded-For: 192.0.2.%d\r\n\r\n"
    assert b" 401 " in exchange(3000, request % 3) and b" 401 " in exchange(3000, request % 66, source="127.0.0.4")
    wait_for_line(broker, "192.0.2.3")
    wait_for_line(broker, "127.0.0.4")
    assert "192.0.2.66" not in broker.stderr()


def test_a_forged_or_missing_proxy_header_is_refused(cluster):
    broker = start(cluster, PROXIED)
    assert b" 200 " in exchange(1883, PROXY_V1 + HEALTH)
    assert exchange(1883, PROXY_V1 + HEALTH, source="127.0.0.2") == b""
    for port, front in [(3000, PROXY_V1), (3000, PROXY_V2), (1883, b""), (1883, PROXY_V2 + PROXY_V1),
                        (1883, PROXY_V2[:14] + b"\xff\xff"), (1883, b"PROXY " + b"\x1b" * 9000)]:
        assert exchange(port, front + HEALTH) == b""
    for words in ("add this address to trusted-proxies", "has sent a PROXY header", "valid PROXY header"):
        wait_for_line(broker, words)
    assert "192.0.2.1" not in broker.stderr()


def test_a_unix_socket_is_replaced_only_if_nobody_listens(cluster, monkeypatch):
    monkeypatch.chdir(cluster.folder)
    broker = start(cluster, '[listener "local"]\naddress = unix:mqtt.sock\nsocket-mode = 0606\n')
    assert "a program listens there" in hearsay("broker", "--port", "3001", "--config", "hearsay.conf").stderr
    broker.kill()
    broker.start()
    assert os.stat("mqtt.sock").st_mode & 0o777 == 0o606
    subprocess.run("mosquitto_pub --unix mqtt.sock -q 1 -t t -m hello".split(), check=True, timeout=10)
    assert curl("--unix-socket", "mqtt.sock", "http://localhost/latest/t")[1] in ("hello", b"hello")
    assert broker.stop() == 0 and not os.path.exists("mqtt.sock")


def test_localhost_is_served_until_another_broker_needs_it(cluster):
    first = start(cluster, 'listen = 1883, 1884, 127.0.0.1:1884\n[listener "a"]\naddress = 1885\nallow-anonymous = no\n', host="127.0.0.2")
    assert [may_connect(at(port)) for port in (3000, 1883, 1884, 1885)] == [True, True, True, False]
    first.publish("t", "x")
    second = cluster.add(3000)
    second.log += ".second"
    second.start(ready=False)
    wait_for_line(second, "listening on")
    second.wait_ready()
    assert second.http("GET", "/latest/t").status == 404 and may_connect(at(1883))


def test_localhost_is_left_to_a_peer_with_that_address(cluster):
    broker = start(cluster, "join = 127.0.0.1:3000\naccept-empty = yes\n", host="127.0.0.2")
    wait_for_line(broker, "belongs to another broker")
    socket.create_server(("127.0.0.1", 3000)).close()


def test_mqtt_over_websocket_works_at_any_path(cluster):
    broker = start(cluster, "allowed-hosts = localhost\n")
    for path in ("/ws", "/mqtt/", "/a/b?c=d", "/topics/t", "/peer"):
        with MqttClient(broker, None, "", path=path) as client:
            client.connect().ping()
    upgrade = {"Connection": "Upgrade", "Upgrade": "websocket"}
    assert broker.http("GET", "/topics", headers=upgrade).status == 200
    assert broker.http("GET", "/peer", headers=upgrade | {"Host": "other", "Sec-WebSocket-Protocol": "mqtt"}).status == 421


def test_server_keep_alive(cluster):
    broker = start(cluster, "mqtt-max-keep-alive = 1m\n")
    for version, asked, applied in [(5, 0, 60), (5, 61, 60), (5, 60, 60), (5, 10, 10), (4, 600, 600)]:
        with mqtt.Wire(broker) as wire:
            wire.send(mqtt.packet(0x10, mqtt.text(b"MQTT") + struct.pack("!BBH", version, 2, asked) + b"\0" * (version == 5) + mqtt.text(b"c")))
            assert (b"\x13\0\x3c" in wire.read()[1]) == (asked != applied)
            assert broker.http("GET", "/sessions").json()["sessions"][0]["keep_alive"] == applied


@pytest.mark.parametrize("settings, words", [
    ("", "address"),
    ("address = 70000", "out of range"),
    ("address = 3000", "has this port already"),
    ("address = /run/a.sock", "write a Unix socket"),
    ("address = unix:", "write a Unix socket"),
    ("address = unix:a\nsocket-mode = 0999", "such as 0660"),
    ("address = 1\nproxy-protocol = yes", "list the addresses of your proxies"),
    ("address = 1\ntrusted-proxies = proxy", "write IP addresses"),
    ("address = 1\ntls-required = yes", "name it with tls-cert"),
    ("address = 1\ntls-client-required = yes", "name it with tls-client-ca"),
    ("address = 1\nrequire-login = yes", "allow-anonymous = no"),
    ("address = 1" + "".join(f'\n[listener "{i}"]\naddress = {i}' for i in range(2, 18)), "more than 16")],
    ids=lambda value: value[-24:])
def test_wrong_settings_are_named(tmp_path, settings, words):
    (tmp_path / "hearsay.conf").write_text(f'[listener "a"]\n{settings}\n')
    done = hearsay("broker", "--check-config", "--config", "hearsay.conf", cwd=tmp_path)
    assert done.returncode == 1 and words in done.stderr and "line " in done.stderr, done


def test_the_log_names_every_port(cluster):
    wait_for_line(cluster.add(3000, args=["--listen", "1883"]).start(), "clients can also connect to 127.0.0.1:1883")
