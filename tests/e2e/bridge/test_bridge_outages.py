"""One mosquitto.conf runs in Mosquitto and, translated, in Hearsay. Both go through the same outages, and have to agree."""

import contextlib
import queue
import shutil

import pytest

from support import nats
from support.cluster import Relay, free_ports, wait_for
from support.far_side import Server, make_far_side
from support.mosquitto import PROGRAM
from support.mqtt import V311, Client
from support.translation import run_mosquitto, start_broker, translate

pytestmark = [pytest.mark.loopback_only, pytest.mark.skipif(not PROGRAM, reason="there is no mosquitto")]

SITE = """listener 1883 127.0.0.1
allow_anonymous true
persistence true
persistence_location @/
connection hub
address 127.0.0.1:{port}
try_private {is_private}
restart_timeout 1
notification_topic status/site
topic up/# out 1 "" site/
topic down/# in 1
topic both/# both 1
topic pulse/# out 0
"""
FAR_FILTERS, SITE_FILTERS = ("site/#", "down/#", "both/#", "pulse/#", "status/#"), ("up/#", "down/#", "both/#")


def publish(server, topic, body, qos=1, retain=False):
    with Client(server, version=V311) as client:
        client.publish(topic, body, qos, retain=retain)
        client.publish("flush", "x")


def listen(server, filters):
    client = Client(server, version=V311)
    for text in (*filters, "end"):
        client.subscribe(text, 1)
    return client


def collect(client):
    """Returns the messages up to now."""
    client.publish("end", "x")
    return list(iter_until(client, "end"))


def iter_until(client, topic):
    while (message := client.next()).topic != topic:
        yield message


def read_retained(server, filters):
    with listen(server, filters) as client:
        return {m.topic: m.payload.decode() for m in collect(client) if m.retain and m.payload}


def await_marker(sender, topic, receiver, there):
    """Returns the messages that `receiver` gets until a marker has crossed. The bridge may not have subscribed yet."""
    got = []
    for _ in range(60):
        publish(sender, topic, "marker")
        with contextlib.suppress(queue.Empty):
            while (message := receiver.got.get(timeout=0.5)).topic != there:
                got.append(message)
            return {(m.topic, m.payload.decode()) for m in got if not m.topic.startswith("status/")}
    raise AssertionError(f"no message of {topic} crosses")


def go_through_outages(site, far, link, folder, check):
    """Calls check(step, read_states, messages) after each outage."""
    def empty_far_side():
        far.stop()
        shutil.rmtree(folder)
        far.start()

    def restart(server):
        server.stop()
        server.start()

    def heal(step):
        with listen(far, FAR_FILTERS) as there, listen(site, SITE_FILTERS) as here:
            collect(there), collect(here)
            link.heal()
            messages = await_marker(site, "up/marker", there, "site/up/marker") | await_marker(far, "down/marker", here, "down/marker")
        check(step, lambda: (read_retained(site, SITE_FILTERS), read_retained(far, FAR_FILTERS)), messages)

    link.cut()
    far.start()
    site.start()
    for server, topic in (site, "up/old"), (far, "down/old"), (site, "both/ours"), (far, "both/theirs"):
        publish(server, topic, "first", retain=True)
    heal("start")
    for step, fault in [("cut", lambda: None), ("restart of the site", lambda: restart(site)),
                        ("restart of the far side", lambda: restart(far)), ("empty far side", empty_far_side)]:
        link.cut()
        wait_for(lambda: read_retained(far, ["status/#"]) == {"status/site": "0"}, what="the will")
        fault()
        publish(site, "up/door", step, 0, retain=True)
        publish(site, "up/event", step)
        publish(site, "pulse/gate", step, 0)
        publish(far, "down/door", step, 0, retain=True)
        publish(far, "down/event", step)
        heal(step)


@pytest.mark.long
@pytest.mark.parametrize("kind", ["mosquitto", "hearsay", "nats"])
def test_both_bridges_leave_the_same_behind(kind, cluster, tmp_path):
    # Broken if a door stayed "closed" after an outage, an empty far side got no states back, or a command was queued.
    if kind == "nats" and not nats.IS_INSTALLED:
        pytest.skip(nats.MISSING)
    link = Relay(free_ports(1)[0], "127.0.0.1")
    cluster.closers.append(link.close)
    done = translate(tmp_path, SITE.format(port=link.port, is_private=str(kind != "nats").lower()), {})
    assert done.returncode == 0 and ", 0 lacking" in done.stdout, done.stdout + done.stderr
    expected, brokers = {}, []

    @contextlib.contextmanager
    def run_hearsay():
        brokers.append(start_broker(cluster, tmp_path / "new"))
        yield
        brokers[-1].stop()

    def record(step, read_states, messages):
        expected[step] = read_states(), messages

    def compare(step, read_states, messages):
        states, least = expected[step]
        with contextlib.suppress(AssertionError):
            wait_for(lambda: read_states() == states)
        assert read_states() == states, step
        assert states[0].get("down/door") == states[1].get("site/up/door") == (None if step == "start" else step)
        assert {m for m in least if "event" in m[0]} <= messages, step
        assert not [m for m in messages | least if m[0].startswith("pulse/")], step

    for name, run, check in ("old", lambda: run_mosquitto(tmp_path / "mosquitto.conf"), record), ("new", run_hearsay, compare):
        folder = tmp_path / f"far-{name}"
        far, site = make_far_side(kind, cluster, folder), Server(1883, run)
        link.goal = (far.ip, far.port)
        with far.stack, site.stack:
            go_through_outages(site, far, link, folder, check)
            if name == "new":
                with listen(site, ["$last/9/down/old"]) as client:
                    assert [m.payload for m in collect(client)] == [b"first"], "the history has duplicates"
