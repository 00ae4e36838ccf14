"""The servers that bench/peers/run compares: how each is found, configured, started and stopped.

run() of each is a context, in which the server listens on loopback and has a new temporary folder. Limits of queues are
raised, so that no broker has a reason to drop messages.
"""

import contextlib
import getpass
import os
import pathlib
import shutil
import socket
import subprocess
import sys
import tempfile
import time

from support.cluster import BIN, Broker, free_ports, wait_for

paths = {}  # the programs that the command line names, by their usual names


@contextlib.contextmanager
def new_folder():
    os.sync()  # this server must not pay for the writes of the previous one
    with tempfile.TemporaryDirectory(prefix="hearsay-peers.", ignore_cleanup_errors=True) as folder:
        yield folder


def is_listening(port):
    with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port), 1):
        return True
    return False


class Server:
    def catch_up(self) -> None:
        """Waits for the work that the server does after it has delivered the messages."""

    def check(self, message_count: int) -> None:
        """Raises Fault if that work has left out a message."""


class Peer(Server):
    """Another project's broker: its Debian packages, its command line, and its configuration file."""

    def __init__(self, name, package, command, config=""):
        self.name, self.package, self.command, self.config = name, package, command, config
        self.program = command.split()[0]

    def binary(self):
        return paths.get(self.program) or shutil.which(self.program, path=os.environ["PATH"] + ":/usr/sbin:/usr/local/sbin")

    def config_of(self, _node):
        return self.config

    def is_ready(self, port):
        return is_listening(port)

    @contextlib.contextmanager
    def run_node(self, node):
        folder = pathlib.Path(self.folder, str(node))
        folder.mkdir()
        names = {"dir": folder, "port": self.ports[node], "user": getpass.getuser()}
        (folder / "conf").write_text(self.config_of(node) % names)
        with self.log.open("a") as log, subprocess.Popen([self.binary(), *(self.command % names).split()[1:]], cwd=folder,
                                                         stdin=subprocess.DEVNULL, stdout=log, stderr=log) as process:
            try:
                yield process
            finally:
                process.terminate()
                with contextlib.suppress(subprocess.TimeoutExpired):
                    process.wait(5)
                process.kill()

    @contextlib.contextmanager
    def run(self, nodes=1):
        with new_folder() as self.folder, contextlib.ExitStack() as stack:
            ports = free_ports(2 * nodes)
            self.ports, self.cluster_ports, self.log = ports[:nodes], ports[nodes:], pathlib.Path(self.folder, "log")
            processes = [stack.enter_context(self.run_node(node)) for node in range(nodes)]
            self.port, self.pid, self.pids = ports[0], processes[0].pid, [process.pid for process in processes]

            def has_started():
                if any(process.poll() is not None for process in processes):
                    sys.exit(f"bench/peers/run: {self.binary()} has ended at its start:\n{self.log.read_text()}")
                return all(map(self.is_ready, self.ports))
            wait_for(has_started, 60, f"{self.name} to start")
            yield self


class NatsCluster(Peer):
    """NATS with JetStream, alone or as a cluster."""

    def config_of(self, node):
        routes = ", ".join(f'"nats://127.0.0.1:{port}"' for port in self.cluster_ports)
        cluster = f'cluster {{ name: c, listen: "127.0.0.1:{self.cluster_ports[node]}", routes: [{routes}] }}\n'
        return self.config + cluster * (len(self.ports) > 1)

    def has_leader(self):
        return len(self.ports) == 1 or self.log.read_text().count("metadata leader") >= len(self.ports)

    def is_ready(self, port):
        return self.has_leader() and is_listening(port)


class NatsMqtt(NatsCluster):
    """NATS with its MQTT listener."""

    def is_ready(self, port):
        """The first CONNECT creates streams. If it comes before the election, it holds up all others for seconds."""
        if not self.has_leader():
            return False
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port), 5) as s:
            s.sendall(b"\x10\x0c\0\4MQTT\4\2\0\x3c\0\0")
            return s.recv(4) == b"\x20\2\0\0"
        return False


class Hearsay(Server):
    """With `live`, it stores nothing. fill(folder) may prepare its data."""

    name = "Hearsay"

    def __init__(self, options=(), fill=None, live=False, program=BIN):
        self.options, self.fill, self.live, self.program, self.pid = options, fill, live, program, None

    def rules(self, folder):
        if not self.live:
            return []
        path = os.path.join(folder, "live.ini")
        with open(path, "w") as f:
            f.write('[topic "#"]\nstore = no\n')
        return ["--config", path]

    @contextlib.contextmanager
    def run(self, nodes=1):
        with new_folder() as self.folder, contextlib.ExitStack() as stack:
            self.ports, self.pids = free_ports(nodes), []
            for node, self.port in enumerate(self.ports):
                joins = [word for port in self.ports[:node] for word in ("--join", f"127.0.0.1:{port}")]
                self.broker = Broker(self.folder, self.port, args=[*self.options, *self.rules(self.folder), *joins], program=self.program)
                if self.fill:
                    os.makedirs(self.broker.data)
                    self.fill(self.broker.data)
                begin = time.monotonic()
                stack.callback(self.broker.start().stop)
                self.started, self.pid = time.monotonic() - begin, self.broker.pid
                self.pids.append(self.pid)
            yield self


class Bare:
    """A server that does the least possible: bench/peers/bare.c."""

    name = "bare server"

    def __init__(self, syncs):
        self.syncs, self.port, self.pid = syncs, None, None

    @contextlib.contextmanager
    def run(self):
        self.port = free_ports(1)[0]
        with new_folder() as f:
            command = [paths["bare"], str(self.port), *([f"{f}/log"] if self.syncs else [])]
            with subprocess.Popen(command, stdin=subprocess.PIPE) as process:
                self.pid = process.pid
                wait_for(lambda: is_listening(self.port), 10, "the bare server")
                yield self


REDIS_CONFIG = """bind 127.0.0.1
port %%(port)d
dir %%(dir)s
save ""
protected-mode no
appendonly yes
appendfsync %s
"""
# With max_inflight_messages 0, Mosquitto 2.1 logs a warning for each message.
MOSQUITTO_CONFIG = """listener %(port)d 127.0.0.1
allow_anonymous true
user %(user)s
log_type error
persistence true
persistence_location %(dir)s/
max_inflight_messages 65000
max_queued_messages 0
set_tcp_nodelay true
"""
FLASHMQ_CONFIG = """storage_dir %(dir)s
allow_anonymous true
log_level warning
rlimit_nofile 4096
max_qos_msg_pending_per_client 65000
max_qos_bytes_pending_per_client 268435456
client_max_write_buffer_size 268435456
listen {
  protocol mqtt
  inet_protocol ip4
  inet4_bind_address 127.0.0.1
  port %(port)d
  tcp_nodelay true
}
"""
NATS_MQTT_CONFIG = """server_name: n%(port)d
listen: "127.0.0.1:-1"
jetstream { store_dir: "%(dir)s" }
mqtt { listen: "127.0.0.1:%(port)d" }
"""
NATS_CLUSTER_CONFIG = """server_name: n%(port)d
listen: "127.0.0.1:%(port)d"
jetstream { store_dir: "%(dir)s" }
"""
NGINX_CONFIG = """load_module /usr/lib/nginx/modules/ngx_nchan_module.so;
daemon off; user root; worker_processes auto; worker_rlimit_nofile 65536;
pid %(dir)s/pid; error_log %(dir)s/error;
events { worker_connections 30000; }
http {
  access_log off; keepalive_requests 1000000000; nchan_shared_memory_size 512M;
  client_body_temp_path %(dir)s/b; proxy_temp_path %(dir)s/p; fastcgi_temp_path %(dir)s/f;
  uwsgi_temp_path %(dir)s/u; scgi_temp_path %(dir)s/s;
  server {
    listen 127.0.0.1:%(port)d;
    location ~ ^/pub/(\\w+)$ {
      nchan_publisher; nchan_channel_id $1; nchan_message_buffer_length 10000;
    }
    location ~ ^/sub/(\\w+)$ {
      nchan_subscriber; nchan_channel_id $1; nchan_subscriber_first_message newest;
    }
  }
}
"""
NATS = Peer("NATS", "nats-server", "nats-server -a 127.0.0.1 -p %(port)d -js -sd %(dir)s")
EVERYSEC = Peer("Redis everysec", "redis-server", "redis-server %(dir)s/conf", REDIS_CONFIG % "everysec")
ALWAYS = Peer("Redis always", "redis-server", "redis-server %(dir)s/conf", REDIS_CONFIG % "always")
NATS_CLUSTER = NatsCluster("NATS", "nats-server", "nats-server -c %(dir)s/conf", NATS_CLUSTER_CONFIG)
NATS_MQTT = NatsMqtt("NATS", "nats-server", "nats-server -c %(dir)s/conf", NATS_MQTT_CONFIG)
MOSQUITTO = Peer("Mosquitto", "mosquitto", "mosquitto -c %(dir)s/conf", MOSQUITTO_CONFIG)
FLASHMQ = Peer("FlashMQ", "", "flashmq -c %(dir)s/conf", FLASHMQ_CONFIG)
# On a small machine, this may be faster, because it leaves a core to the load.
FLASHMQ_1 = Peer("FlashMQ with one thread", "", FLASHMQ.command, FLASHMQ_CONFIG + "thread_count 1\n")
NCHAN = Peer("nchan", "nginx libnginx-mod-nchan", "nginx -e %(dir)s/error -p %(dir)s -c %(dir)s/conf", NGINX_CONFIG)
NCHAN_MODULE = "/usr/lib/nginx/modules/ngx_nchan_module.so"


def install(questions):
    """Installs Debian's packages for the peers that were neither named nor found."""
    missing = [p for peer in (NATS, EVERYSEC, MOSQUITTO) if not peer.binary() for p in peer.package.split()]
    if {"wide", "idle"} & set(questions) and not os.path.exists(NCHAN_MODULE):
        missing += NCHAN.package.split()
    if "ceiling" in questions and not shutil.which("redis-benchmark"):
        missing.append("redis-tools")
    missing = sorted(set(missing))
    if not missing:
        return
    command = ["apt-get", "install", "-y", "--no-install-recommends", *missing]
    if os.geteuid() != 0:
        sys.exit("bench/peers/run: missing packages; as root: " + " ".join(command))
    env = dict(os.environ, DEBIAN_FRONTEND="noninteractive")
    if subprocess.run(command, env=env, stdout=sys.stderr).returncode != 0:
        sys.exit("bench/peers/run: that failed; try: apt-get update; " + " ".join(command))
    services = [s for s in ("nats-server", "redis-server", "mosquitto", "nginx") if s in missing]
    if services and os.path.isdir("/run/systemd/system"):
        # Installed for a measurement: not to run as services from now on.
        subprocess.run(["systemctl", "disable", "--now", *services], check=True)
