"""The three servers of bench/clients/run. Each has the stream `bench`, and a work group of the same name."""

import contextlib
import shutil
import subprocess
from typing import Protocol

import redis  # type: ignore[import]

from support import groups, nats
from support.cluster import Cluster, free_ports, wait_for


class Store(Protocol):
    """The constructor starts a new server, and tells the stack how to stop it."""

    name: str
    url: str
    pid: int

    def __init__(self, folder: str, stack: contextlib.ExitStack) -> None:
        ...

    def add_group(self, concurrency: int) -> None:
        ...

    def fill(self, count: int) -> None:
        """Stores this many different bodies of 100 bytes."""

    def count_stored(self) -> int:
        ...

    def count_unfinished(self) -> int:
        ...


class Hearsay:
    name = "hearsay"

    def __init__(self, folder: str, stack: contextlib.ExitStack) -> None:
        [self.broker] = stack.enter_context(contextlib.closing(Cluster(folder))).make(1)
        self.url: str = self.broker.url()
        self.pid: int = self.broker.pid

    def add_group(self, concurrency: int) -> None:
        groups.make(self.broker, "bench", "bench", start="earliest")

    def fill(self, count: int) -> None:
        for first in range(0, count, 10_000):
            lines = "".join(f"{number:x>100}\n" for number in range(first, min(first + 10_000, count)))
            self.broker.http("POST", "/topics/bench", lines, {"Content-Type": "application/x-ndjson"})

    def count_stored(self) -> int:
        return self.broker.http("GET", "/topics?prefix=bench").json()["topics"][0]["messages"]

    def count_unfinished(self) -> int:
        figures = groups.show(self.broker, "bench")
        return -1 if figures.get("counting") else figures["backlog"]


class JetStream:
    name = "nats"

    def __init__(self, folder: str, stack: contextlib.ExitStack) -> None:
        [server] = stack.enter_context(contextlib.closing(nats.Servers(folder, 1))).start()
        self.url = f"nats://127.0.0.1:{server.port}"
        self.pid: int = server.process.pid
        self.direct = stack.enter_context(nats.Direct(server))
        self.direct.api("STREAM.CREATE.bench", {"name": "bench", "subjects": ["bench"], "storage": "file"})

    def add_group(self, concurrency: int) -> None:
        config = {"durable_name": "bench", "ack_policy": "explicit", "max_ack_pending": concurrency}
        self.direct.api("CONSUMER.DURABLE.CREATE.bench.bench", {"stream_name": "bench", "config": config})

    def fill(self, count: int) -> None:
        self.direct.socket.sendall("".join(f"PUB bench 100\r\n{number:x>100}\r\n" for number in range(count)).encode())

    def count_stored(self) -> int:
        return self.direct.api("STREAM.INFO.bench")["state"]["messages"]

    def count_unfinished(self) -> int:
        figures = self.direct.api("CONSUMER.INFO.bench.bench")
        return figures["num_pending"] + figures["num_ack_pending"]


class Redis:
    name = "redis"

    def __init__(self, folder: str, stack: contextlib.ExitStack) -> None:
        [port] = free_ports(1)
        options = f"--bind 127.0.0.1 --port {port} --appendonly yes --appendfsync everysec --logfile log --save".split()
        # Debian's package redis-server would start a service. It only adds a name for this program of redis-tools.
        program = shutil.which("redis-server") or shutil.which("redis-check-rdb")
        process = stack.enter_context(subprocess.Popen(["redis-server", *options, ""], executable=program, cwd=folder))
        stack.callback(process.kill)
        self.url, self.pid = f"redis://127.0.0.1:{port}", process.pid
        self.client = stack.enter_context(redis.Redis.from_url(self.url))
        wait_for(self.is_ready, 20, "Redis")

    def is_ready(self) -> bool:
        with contextlib.suppress(redis.ConnectionError):
            return self.client.ping()
        return False

    def add_group(self, concurrency: int) -> None:
        self.client.xgroup_create("bench", "bench", id="0", mkstream=True)

    def fill(self, count: int) -> None:
        body = "string.rep('x', 100 - #tostring(n)) .. n"
        self.client.eval(f"for n = 1, {count} do redis.call('XADD', 'bench', '*', 'body', {body}) end", 0)

    def count_stored(self) -> int:
        return self.client.xlen("bench")

    def count_unfinished(self) -> int:
        [figures] = self.client.xinfo_groups("bench")
        return self.count_stored() - figures["entries-read"] + figures["pending"]
