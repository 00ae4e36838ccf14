"""Brokers with bridges, and a far side that a test scripts packet by packet."""

import os
import signal
import socket
import urllib.parse

from support.cluster import JETSTREAM, free_ports, wait_for
from support.mqtt import WAIT, Wire, packet, text

CONNECT, CONNACK, PUBLISH, PUBACK, SUBSCRIBE, SUBACK, UNSUBSCRIBE = 0x10, 0x20, 0x30, 0x40, 0x82, 0x90, 0xA2
PINGREQ, PINGRESP = 0xC0, 0xD0


def section(url, *lines, name="up"):
    """`url` may also be a broker."""
    url = url if isinstance(url, str) else f"mqtt://{url.ip}:{url.port}"
    return "\n".join([f'[bridge "{name}"]', f"url = {url}", *lines])


def configure(broker, *lines):
    """Writes the broker's file, and has a running broker read it."""
    with open(os.path.join(broker.folder, f"{broker.port}.conf"), "w") as f:
        f.write("\n".join(lines) + "\n")
    if broker.is_running():
        before = broker.stderr().count("the options ")
        broker.signal(signal.SIGHUP)
        wait_for(lambda: broker.stderr().count("the options ") > before, what="the reload")


def start(cluster, *lines, port=None):
    """Starts a broker with these lines in its file. It is a cluster of its own unless they say `join`."""
    port = port or free_ports(1)[0]
    broker = cluster.add(port, args=["--config", f"{port}.conf"])
    if JETSTREAM:
        first = next((line.split(":")[-1] for line in lines if line.startswith("join = ")), port)
        broker.engine_env = {**broker.engine_env, "HEARSAY_CLUSTER": f"c{first}"}
    configure(broker, *lines)
    return broker.start()


def reports(broker):
    return {c["name"]: c for c in broker.cluster()["connectors"]}


def wait_until(broker, name="up", **wanted):
    """Waits until the bridge's report has these values."""
    wait_for(lambda: wanted.items() <= reports(broker)[name].items(), 30, f"{wanted} of the bridge {name}")


def bodies(broker, topic):
    if JETSTREAM:
        return [m["body"] for m in broker.read_all(urllib.parse.quote(topic))]
    return broker.sqlite(f"SELECT body FROM log WHERE topic = '{topic}' ORDER BY lsn")


def wait_bodies(broker, topic, wanted):
    wait_for(lambda: len(bodies(broker, topic)) >= len(wanted), 30, f"{len(wanted)} messages of {topic}")
    assert bodies(broker, topic) == wanted


class Call(Wire):
    """A connection that a bridge has made."""

    def __init__(self, accepted):
        accepted.settimeout(WAIT)
        self.socket, self.file, self.level = accepted, accepted.makefile("rb"), None

    def expect(self, first):
        """Returns the body of the next packet, and answers the pings before it."""
        while (got := self.read()) == (PINGREQ, b"") and first != PINGREQ:
            self.send(packet(PINGRESP))
        assert got and got[0] == first, got
        return got[1]

    def read_connect(self):
        self.level = self.expect(CONNECT)[6]
        return self.level

    def welcome(self, properties=b"", has_session=False):
        rest = bytes([len(properties)]) + properties if self.read_connect() == 5 else b""
        self.send(packet(CONNACK, bytes([has_session, 0]) + rest))
        return self

    def grant(self, code=1):
        """Answers a SUBSCRIBE, and returns its filter and options."""
        body, empty = self.expect(SUBSCRIBE), b"\0" * (self.level == 5)
        self.send(packet(SUBACK, body[:2] + empty + bytes([code])))
        return body[4 + len(empty):-1], body[-1]

    def take(self, payload):
        """Expects a PUBLISH with QoS 1 and without the retain flag. Returns its PUBACK."""
        body = self.expect(PUBLISH | 2)
        assert body.endswith(payload), body
        return packet(PUBACK, body[2 + body[1]:4 + body[1]])

    def give(self, topic, payload, properties=b""):
        """Sends a PUBLISH with QoS 1 in MQTT 5, and expects its PUBACK."""
        self.send(packet(PUBLISH | 2, text(topic) + b"\0\7" + packet(0, properties)[1:] + payload))
        assert self.expect(PUBACK) == b"\0\7"


class FarSide:
    ip = "127.0.0.1"

    def __init__(self, cluster):
        self.cluster, self.listener = cluster, socket.create_server((self.ip, 0))
        self.port = self.listener.getsockname()[1]
        self.listener.settimeout(WAIT)
        cluster.closers.append(self.listener.close)

    def accept(self, tls=None):
        accepted = self.listener.accept()[0]
        call = Call(tls.wrap_socket(accepted, server_side=True) if tls else accepted)
        self.cluster.closers.append(call.close)
        return call
