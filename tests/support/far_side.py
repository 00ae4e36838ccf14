"""The far side of a bridge as a real broker, which a test can stop and start."""

import contextlib

from support import nats
from support.bridges import start
from support.cluster import free_ports, wait_for
from support.translation import run_mosquitto


class Server:
    """A broker that can be stopped and started, at an address as mqtt.Client needs it."""

    ip = "127.0.0.1"

    def __init__(self, port, run):
        self.port, self.run, self.stack = port, run, contextlib.ExitStack()

    def start(self):
        self.stack.enter_context(self.run())

    def stop(self):
        self.stack.close()


def make_far_side(kind, cluster, folder):
    """Its data lies in `folder`."""
    ports = free_ports(4)

    @contextlib.contextmanager
    def run():
        folder.mkdir(exist_ok=True)
        if kind == "mosquitto":
            (folder / "far.conf").write_text(
                f"listener {ports[0]}\nallow_anonymous true\npersistence true\npersistence_location {folder}/\n"
            )
            with run_mosquitto(folder / "far.conf"):
                yield
        elif kind == "nats":
            server = nats.Server(folder, "far", ports[1:], [], f"mqtt {{ listen: 127.0.0.1:{ports[0]} }}", "").start()
            try:
                wait_for(
                    lambda: "Server is ready" in server.said().rsplit("Starting nats-server", 1)[-1], what="nats-server"
                )
                yield
            finally:
                server.process.terminate()
                server.process.wait(20)
                (folder / "far.log").unlink()
        else:
            hub = start(cluster, f"data = {folder}", "mqtt-queue-qos0 = no", port=ports[0])
            yield
            hub.stop()

    return Server(ports[0], run)
