"""Further ports (--listen): each speaks every protocol."""

import json
import socket

import pytest

from support.cluster import free_ports, hearsay


def healthz(ip, port):
    with socket.create_connection((ip, port), timeout=5) as s:
        s.sendall(b"GET /healthz HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
        return s.makefile("rb").readline()


def test_further_ports(cluster):
    # Broken if a port that was asked for is closed, or one that is open to others lies elsewhere.
    port, second, third = free_ports(3)
    cluster.add(port, args=["--listen", str(second), "--listen", f"127.0.0.2:{third}"]).start()
    for at in [("127.0.0.1", port), ("127.0.0.1", second), ("127.0.0.2", third)]:
        assert b" 200 " in healthz(*at), at
    with pytest.raises(ConnectionRefusedError):
        healthz("127.0.0.1", third)
    with socket.create_connection(("127.0.0.1", second), timeout=5) as s:
        s.sendall(b'{"type":"publish","topic":"t","message":"x","ack":true}\n')
        assert json.loads(s.makefile().readline())["type"] == "ack"


@pytest.mark.parametrize("value, words", [
    ("0", "out of range (1 to 65535)"),
    ("65536", "out of range (1 to 65535)"),
    ("mqtt", "write a port"),
    ("http://localhost:1883", "write a port"),
    (",".join(str(20000 + i) for i in range(17)), "more than 16 ports"),
])
def test_ports_that_are_none(tmp_path, value, words):
    # Broken if a typing error opens another port, or none, in silence.
    for args in [["--check-config"], ["--port", str(free_ports(1)[0])]]:
        done = hearsay("broker", "--listen", value, *args, cwd=tmp_path)
        assert done.returncode == (1 if "more than" in words else 2) and "--listen" in done.stderr and words in done.stderr, done


def test_a_port_in_use(tmp_path):
    # Broken if a broker runs without a port that its clients need.
    with socket.create_server(("127.0.0.1", 0)) as other:
        taken = other.getsockname()[1]
        done = hearsay("broker", "--port", str(free_ports(1)[0]), "--listen", str(taken), cwd=tmp_path)
        assert done.returncode == 1 and str(taken) in done.stderr, done
