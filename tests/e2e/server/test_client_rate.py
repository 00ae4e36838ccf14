"""Finding and slowing down a client that floods (docs/operation/CLIENTS.md). The scenario client_rate_test.c has the exact rates."""

import json
import subprocess
import time

import pytest

from support.bridges import start
from support.cluster import JsonSocket, free_ports, wait_for
from support.rights import MqttClient

COUNT, RATE = 200, 100


def flood_with_mqtt(broker, port=None):
    subprocess.run(["mosquitto_pub", "-h", broker.ip, "-p", str(port or broker.port), "-i", "loop", "-t", "t", "-q", "1", "-l"],
                   input="".join(f"{i}\n" for i in range(COUNT)), text=True, check=True, timeout=30)


def flood_with_lines(broker):
    lines = "".join(json.dumps({"topic": "t", "body": str(i)}) + "\n" for i in range(COUNT))
    assert broker.http("POST", "/topics", lines, {"Content-Type": "application/x-ndjson"}).body.count(b'"id"') == COUNT


def flood_with_json(broker):
    socket = JsonSocket(broker.port)
    socket.send(*({"type": "publish", "topic": "t", "message": str(i), "ack": True} for i in range(COUNT)))
    assert all("id" in socket.read() for _ in range(COUNT))
    socket.close()


@pytest.mark.both_engines
@pytest.mark.parametrize("flood, name", [(flood_with_mqtt, "'loop'"), (flood_with_lines, "without an id"), (flood_with_json, "without an id")])
def test_a_flood_is_slowed_down_and_loses_nothing(cluster, flood, name):
    broker, began = start(cluster, f"client-rate = {RATE}"), time.monotonic()
    flood(broker)
    assert time.monotonic() - began > COUNT / RATE - 1.05
    assert [m["body"] for m in broker.read_all("t")] == [str(i) for i in range(COUNT)]
    assert broker.stderr().count(f"the client {name} ") == 1


def test_a_listener_has_its_own_limit(cluster):
    [port] = free_ports(1)
    broker = start(cluster, "client-rate = 1", '[listener "trusted"]', f"address = {port}", "client-rate = 0")
    flood_with_mqtt(broker, port)
    assert broker.metric("publishes_slowed_total") == 0


def test_clients_are_sorted_by_their_rates(broker):
    def busiest(by):
        return [json.loads(line)["client"] for line in broker.cli("clients", "--sort", by, "--json").stdout.splitlines()]

    with MqttClient(broker, None, "camera").connect() as camera, MqttClient(broker, None, "loop").connect() as loop:
        camera.publish("picture", "x" * 100_000)
        for _ in range(COUNT):
            loop.publish("t", "x")
        wait_for(lambda: (busiest("messages"), busiest("bytes")) == (["loop", "camera"], ["camera", "loop"]), what="both orders")
        assert "MESSAGES/S" in broker.cli("clients", "--sort", "bytes").stdout and "MESSAGES/S" not in broker.cli("clients").stdout
