"""TLS connections to a broker."""

import socket
import ssl


def context(broker, **more):
    c = ssl.create_default_context(cafile=broker.cert)
    for name, value in more.items():
        setattr(c, name, value)
    return c


def connect(broker, c=None, **more):
    plain = socket.create_connection((broker.ip, broker.port), timeout=20)
    return (c or context(broker)).wrap_socket(plain, server_hostname="localhost", **more)


def read_until(conn, text):
    got = b""
    while text not in got:
        part = conn.recv(65536)
        assert part, got
        got += part
    return got


def get(conn, path="/version"):
    conn.sendall(f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
    return read_until(conn, b"}")
