"""Subscribers that run on threads, one class for each streaming format."""

import http.client
import json
import socket
import threading

from support.cluster import wait_for


class Reader(threading.Thread):
    """A subscription that runs on a thread; `got` are (topic, body, cursor)."""

    def __init__(self, broker, pattern):
        super().__init__(daemon=True)
        self.broker, self.pattern, self.got, self.ready = broker, pattern, [], threading.Event()
        self.sock = None
        self.start()
        assert self.ready.wait(10)

    def run(self):
        try:
            for line in self.lines():
                self.take(line)
        except (OSError, ValueError, http.client.HTTPException):
            pass  # closed

    def wait(self, count):
        wait_for(lambda: len(self.got) >= count, 30, f"{count} messages, not {len(self.got)}")
        return self.got

    def close(self):
        self.sock.shutdown(socket.SHUT_RDWR)
        self.join(10)
        self.sock.close()


class Json(Reader):
    def lines(self):
        self.sock = socket.create_connection(("127.0.0.1", self.broker.port), 30)
        ask = {"type": "subscribe", "topic": self.pattern, "ack": True}
        self.sock.sendall(json.dumps(ask).encode())
        with self.sock.makefile("rb") as lines:
            yield from lines

    def take(self, line):
        o = json.loads(line)
        if o["type"] == "publish":
            self.got.append((o["topic"], o["message"], o["cursor"]))
        self.ready.set()


class Stream(Reader):
    accept, version = "application/x-ndjson", 11

    def lines(self):
        conn = http.client.HTTPConnection("127.0.0.1", self.broker.port, timeout=30)
        conn._http_vsn, conn._http_vsn_str = self.version, f"HTTP/1.{self.version - 10}"
        conn.request("GET", "/topics/" + self.pattern.replace("#", "%23"), headers={"Accept": self.accept})
        self.sock = socket.socket(fileno=socket.dup(conn.sock.fileno()))
        with conn.getresponse() as answer:
            while line := answer.readline():
                yield line

    def take(self, line):
        o = json.loads(line)
        if "body" in o:
            self.got.append((o["topic"], o["body"], o["cursor"]))
        self.ready.set()


class Sse(Stream):
    accept, id = "text/event-stream", None

    def take(self, line):
        name, _, value = line.decode().rstrip("\n").partition(": ")
        if name == "id":
            self.id = value
        elif name == "data" and "body" in (o := json.loads(value)):
            self.got.append((o["topic"], o["body"], self.id))
        self.ready.set()
