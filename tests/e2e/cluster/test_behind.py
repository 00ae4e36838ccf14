"""A broker that is behind (src/core/past.h), with real processes, also beside the last release.

sim/whole/scenarios/cluster/behind_test.c has the cases that depend on exact timing."""

import pathlib

import pytest

from support import releases
from support.cluster import BIN, free_ports, wait_for
from support.endpoint import Endpoint
from support.mqtt import Client

pytestmark = pytest.mark.loopback_only

RETAIN = {"Hearsay-Retain": "1"}


def make_pair(cluster, peer_program, config="# no options\n"):
    """Returns a running broker, and an empty one that will join it."""
    pathlib.Path(cluster.folder, "hearsay.conf").write_text(config, encoding="utf-8")
    first, second = free_ports(2)
    old = cluster.add(first, args=["--config", "hearsay.conf"], program=peer_program).start()
    return old, cluster.add(second, args=["--config", "hearsay.conf", "--join", f"127.0.0.1:{first}"])


def start_alone(broker):
    """Starts the broker, and returns when it serves clients, which is long before it is ready."""
    def is_healthy():
        try:
            return broker.http("GET", "/healthz").status == 200
        except OSError:
            return False

    broker.start(ready=False)
    wait_for(is_healthy, what="the empty broker to listen")


def read_bodies(broker, topic):
    return [message["body"] for message in broker.poll(topic)[0]]


def read_retained(broker, topic):
    return [message["body"] for message in broker.http("GET", "/retained/" + topic).json()["messages"]]


def test_a_new_subscriber_gets_no_old_command(cluster, peer_program=BIN):
    # Broken if a gate carries out the commands of a month, because its broker has a new disk.
    old, empty = make_pair(cluster, peer_program)
    for i in range(20):
        old.publish("gate", f"toggle {i}")
    old.publish("gate", "state", headers=RETAIN)
    old.pause()
    start_alone(empty)
    with Client(empty) as gate:
        gate.subscribe("gate", 1)
        old.resume()
        state = gate.next()
        assert (state.payload, state.retain) == (b"state", True)
        wait_for(lambda: len(read_bodies(empty, "gate")) == 21, what="the empty broker to catch up")
        old.publish("gate", "now")
        assert gate.next().payload == b"now"


def test_the_newer_retained_message_stays(cluster, peer_program=BIN):
    # Broken if a state from before the loss of a disk wins over one that was acknowledged later.
    old, empty = make_pair(cluster, peer_program, '[topic "door"]\nkeep = 1\n')
    for _ in range(20):
        old.publish("readings", "21.5")
    old.publish("door", "open", headers=RETAIN)
    old.stop()
    start_alone(empty)
    empty.publish("door", "closed", headers=RETAIN)
    old.start()
    cluster.wait_linked()
    cluster.wait_equal()
    assert read_retained(old, "door") == read_retained(empty, "door") == ["closed"]


@pytest.mark.ci
@pytest.mark.parametrize("story", [test_a_new_subscriber_gets_no_old_command, test_the_newer_retained_message_stays])
def test_beside_a_release_that_does_not_tell_its_clocks(cluster, story):
    # Broken if the rule holds only after all brokers have been upgraded.
    story(cluster, releases.build("7eb0908e"))


def test_a_hook_posts_each_acknowledged_message_and_no_older_one(cluster):
    # Broken if an empty broker invents the position of a hook, and so skips or repeats messages.
    endpoint = Endpoint(cluster)
    old, empty = make_pair(cluster, BIN)
    old.publish("t", "before the hook")
    pathlib.Path(cluster.folder, "hearsay.conf").write_text(f'[hook "h"]\ntopic = t\nurl = {endpoint.url}\n', encoding="utf-8")
    old.restart()
    old.publish("t", "first")
    endpoint.wait(1)
    old.stop()
    start_alone(empty)
    empty.publish("t", "second")
    old.start()
    cluster.wait_linked()
    old.publish("t", "third")
    wait_for(lambda: {"second", "third"} <= set(endpoint.accepted()), 30, "the hook to post both messages")
    assert "before the hook" not in endpoint.accepted()
