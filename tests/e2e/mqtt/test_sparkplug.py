"""Sparkplug nodes of the npm package sparkplug-client, whose births are not on the topic of their wills.

sim/whole/scenarios/mqtt/wills_test.c has the cases that depend on exact timing."""

import collections
import subprocess

import pytest

from support import npm
from support.cluster import clean_env, wait_for
from support.mqtt import Client

NODES = [f"pump{i}" for i in range(10)]
BIRTH = ["NBIRTH", "DBIRTH"]


class Host:
    """A host application, which notes the types of each node's messages."""

    def __init__(self, client):
        self.client, self.types = client, collections.defaultdict(list)
        client.subscribe("spBv1.0/#", 0)

    def has_got(self, types):
        while not self.client.got.empty():
            _, _, kind, node, *_ = self.client.next().topic.split("/")
            self.types[node].append(kind)
        return self.types == {node: types for node in NODES}

    def expect(self, types):
        wait_for(lambda: self.has_got(types), 60, f"{types} from each node")


def count_will_records(broker):
    return int(broker.sqlite("SELECT count(*) FROM records WHERE key LIKE 'mqtt-will/%' AND length(body) > 0")[0])


@pytest.mark.long
def test_nodes_are_born_again_after_false_wills(cluster):
    # Broken if a connected node stays dead for its host after its broker has stood still, or dies a second time.
    folder = npm.install("sparkplug")
    stalled, other = cluster.make(2)
    cluster.wait_linked()
    with Client(stalled, keepalive=600) as near_client, Client(other) as far_client:
        near, far = Host(near_client), Host(far_client)
        command = ["node", "nodes.mjs", f"mqtt://127.0.0.1:{stalled.port}", str(len(NODES))]
        with subprocess.Popen(command, cwd=folder, env=clean_env()) as nodes:
            try:
                far.expect(BIRTH)
                wait_for(lambda: count_will_records(other) == len(NODES), 30, "the other broker to know the wills")
                stalled.pause()
                far.expect([*BIRTH, "NDEATH"])
                stalled.resume()
                for host in near, far:
                    host.expect([*BIRTH, "NDEATH", *BIRTH])
            finally:
                nodes.kill()
        for host in near, far:
            host.expect([*BIRTH, "NDEATH", *BIRTH, "NDEATH"])
