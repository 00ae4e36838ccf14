"""Real nats-servers for the tests and the benchmark of engine = jetstream, and a client that speaks to them directly."""
import contextlib
import json
import os
import signal
import socket
import subprocess

from support import levels
from support.cluster import JETSTREAM, ROOT, Cluster, free_ports, wait_for

SERVER = os.environ.get("NATS_SERVER", os.path.join(ROOT, "build", "nats-server", "usr", "sbin", "nats-server"))
IS_INSTALLED = os.path.exists(SERVER)
MISSING = "nats-server is not here: tools/setup --nats"
os.environ.setdefault("LSAN_OPTIONS", f'print_suppressions=0:suppressions="{ROOT}/tests/support/libnats.supp"')


class Server:
    """One process; its folder and its ports outlive its restarts."""

    def __init__(self, folder, name, ports, routes, settings, jetstream):
        self.name, (self.port, self.route, self.monitor) = name, ports
        self.base, self.routes, self.process = os.path.join(str(folder), name), routes, None
        self.configure(settings, jetstream)

    def configure(self, settings="", jetstream=""):
        """For its next start."""
        text = (f'server_name: {self.name}\nlisten: 127.0.0.1:{self.port}\nhttp: 127.0.0.1:{self.monitor}\n'
                f'jetstream {{ store_dir: "{self.base}"\n{jetstream} }}\n{settings}\n')
        if len(self.routes) > 1:
            routes = ", ".join(f'"nats://127.0.0.1:{p}"' for p in self.routes)
            text += f"cluster {{ name: test\nlisten: 127.0.0.1:{self.route}\nroutes: [{routes}] }}\n"
        with open(self.base + ".conf", "w") as f:
            f.write(text)

    def start(self):
        levels.require("long", "a NATS server")
        with open(self.base + ".log", "ab") as log:
            self.process = subprocess.Popen([SERVER, "-c", self.base + ".conf"], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return self

    def listens(self):
        assert self.process.poll() is None, self.said()
        with socket.socket() as s:
            return s.connect_ex(("127.0.0.1", self.port)) == 0

    def said(self):
        with open(self.base + ".log", errors="replace") as f:
            return f.read()

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait(10)
        self.process = None

    def pause(self):
        self.process.send_signal(signal.SIGSTOP)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)


class Servers(list):
    """A cluster of them, or one alone."""

    def __init__(self, folder, count, settings="", jetstream=""):
        ports = [free_ports(3) for _ in range(count)]
        super().__init__(Server(folder, f"n{i + 1}", p, [q[1] for q in ports], settings, jetstream) for i, p in enumerate(ports))

    def grow(self):
        """Starts one more server, whose routes name the existing ones."""
        ports = free_ports(3)
        routes = [s.route for s in self] + [ports[1]]
        self.append(Server(os.path.dirname(self[0].base), f"n{len(self) + 1}", ports, routes, "", "").start())
        wait_for(self[-1].listens, 20, "the new nats-server")

    def start(self):
        for s in self:
            s.start()
        for s in self:
            wait_for(s.listens, 20, f"nats-server {s.name}")
        return self

    def close(self):
        for s in self:
            s.kill()

    def named(self, name):
        return next(s for s in self if s.name == name)

    def options(self, streams=2, scheme="nats://"):
        """Of a broker."""
        return ["--engine", "jetstream", "--nats", ",".join(f"{scheme}127.0.0.1:{s.port}" for s in self),
                "--streams", str(streams), *(["--nats-replicas", "1"] if len(self) == 1 else [])]


@contextlib.contextmanager
def cluster_in(folder):
    """A Cluster whose brokers have the engine that E2E_ENGINE names. Their complaints fail the test."""
    c = Cluster(folder)
    with contextlib.closing(Servers(folder, 1 if JETSTREAM else 0)) as servers:
        if servers:
            c.use_servers(servers.start())
        try:
            yield c
        finally:
            problems = c.close()
    assert not problems, "\n".join(problems)


class Direct:
    """A connection with one server."""

    def __init__(self, server):
        self.socket = socket.create_connection(("127.0.0.1", server.port), timeout=20)
        self.file, self.count = self.socket.makefile("rb"), 0
        self.file.readline()
        self.socket.sendall(b'CONNECT {"verbose":false,"headers":true,"no_responders":true}\r\nSUB answer.* 1\r\n')

    def request(self, subject, body=b"", headers=""):
        """The answer, from JSON; None: nobody listens."""
        self.count += 1
        body = body if isinstance(body, bytes) else json.dumps(body).encode()
        head = f"NATS/1.0\r\n{headers}\r\n".encode() if headers else b""
        line = f"HPUB {subject} answer.{self.count} {len(head)}" if head else f"PUB {subject} answer.{self.count}"
        self.socket.sendall(f"{line} {len(head + body)}\r\n".encode() + head + body + b"\r\n")
        while True:
            words = self.file.readline().split()
            assert words, "the server closed the connection"
            if words[0] == b"PING":
                self.socket.sendall(b"PONG\r\n")
            if words[0] not in (b"MSG", b"HMSG"):
                continue
            data = self.file.read(int(words[-1]) + 2)[:-2]
            if words[1] == f"answer.{self.count}".encode():
                return json.loads(data) if words[0] == b"MSG" else None

    def api(self, call, body=b""):
        answer = self.request("$JS.API." + call, body)
        assert answer and "error" not in answer, answer
        return answer

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.file.close()
        self.socket.close()
