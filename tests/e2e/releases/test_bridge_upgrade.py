"""A bridge of 0.2.0 to a real Mosquitto is upgraded, and repeats no retained message."""

import pytest

from support.bridges import configure, section, wait_until
from support.cluster import BIN, free_ports, hearsay, wait_for
from support.far_side import make_far_side
from support.mixed_cluster import Versioned
from support.mosquitto import PROGRAM
from support.mqtt import Client
from support.releases import build

pytestmark = [
    pytest.mark.ci,
    pytest.mark.loopback_only,
    pytest.mark.skipif(not PROGRAM, reason="there is no mosquitto"),
]


@pytest.fixture
def far(cluster, tmp_path):
    server = make_far_side("mosquitto", cluster, tmp_path / "far")
    server.start()
    yield server
    server.stop()


def start_old_site(cluster, *lines):
    site = Versioned(build("7eb0908e"), cluster.folder, free_ports(1)[0])
    site.args = ["--config", f"{site.port}.conf", "--trace", "debug"]
    configure(site, *lines)
    cluster.brokers.append(site.start())
    wait_until(site, state="up")
    return site


def retain(broker, messages, qos=1):
    with Client(broker) as client:
        for topic, body in messages.items():
            client.publish(topic, body, qos, retain=True)
        client.publish("flush", "")


def history(site):
    return [(m["topic"], m["body"]) for m in site.read_all("c/%23")]


def start_and_take_offers(site, far):
    """Starts today's program, and returns when it has handled all offers."""
    offers = site.stderr().count(", as an offer")
    site.binary = BIN
    site.start()
    wait_for(lambda: site.stderr().count(", as an offer") > offers, 30, "the first offer")
    with Client(far) as client:
        client.publish("c/end", str(offers))
    wait_for(lambda: ("c/end", str(offers)) in history(site), what="the end of the offers")


def messages_since(site, before):
    return sorted(m for m in history(site)[len(before) :] if m[0] != "c/end")


@pytest.mark.parametrize("protocol", ["5", "3.1.1"])
def test_only_new_commands_come_in(cluster, far, protocol):
    # Broken if an upgrade carries out an old command again, or loses one that came meanwhile.
    names = ["kept", "cleared", "replaced", "deleted", "changed", "renewed", "repeated"]
    retain(far, {f"site/{name}": "open" for name in names})
    rules = "in = site/# -> c/#", "in = c/end"
    site = start_old_site(cluster, section(far, *rules, f"protocol = {protocol}"))
    retain(far, {"site/later": "open"})  # with MQTT 3.1.1, it arrives without its flag
    wait_for(lambda: len(history(site)) == len(names) + 1, what="the commands")
    retain(site, {"c/cleared": "", "c/renewed": "", "c/repeated": "", "c/replaced": "done"})
    assert hearsay("delete", "--port", str(site.port), "--topic", "c/deleted", "--yes").returncode == 0
    before = history(site)
    assert site.stop() == 0

    # Mosquitto does not queue QoS 0, so only its offers bring the first three.
    retain(far, {"site/changed": "shut", "site/renewed": "shut", "site/first": "shut"}, qos=0)
    retain(far, {"site/repeated": "open"})
    new = [("c/changed", "shut"), ("c/first", "shut"), ("c/renewed", "shut")]
    new += [("c/repeated", "open")]
    start_and_take_offers(site, far)
    assert messages_since(site, before) == new

    inherited = "SELECT count(*) FROM records WHERE body LIKE '%inherited%'"
    wait_for(lambda: site.sqlite(inherited) == ["0"], what="the complete table")
    site.kill()
    retain(far, {"site/deleted": "shut"}, qos=0)
    start_and_take_offers(site, far)
    assert messages_since(site, before) == sorted([*new, ("c/deleted", "shut")])


def test_an_upgrade_during_an_outage(cluster, far):
    # Broken if a restart before the first connect forgets that the table is incomplete, or if the
    # command before a deleted one passes for the last that has crossed.
    site = start_old_site(cluster, section(far, "in = c/#"))
    retain(far, {"c/door": "shut"})
    retain(far, {"c/door": "open"})
    wait_for(lambda: len(history(site)) == 2, what="the commands")
    last = site.read_all("c/door")[-1]["id"]
    assert hearsay("delete", "--port", str(site.port), "--id", last, "--yes").returncode == 0
    site.publish("c/door", "done")
    before = history(site)
    assert site.stop() == 0
    far.stop()
    site.binary = BIN
    wait_until(site.start(), state="down")
    assert site.stop() == 0
    far.start()
    start_and_take_offers(site, far)
    assert messages_since(site, before) == []


@pytest.mark.parametrize("rules", [["out = c/#"], ["out = c/#", "in = other"]], ids=["out", "both"])
def test_no_old_command_goes_out(cluster, far, rules):
    # Broken if the bridge takes the session that 0.2.0 never had for one that Mosquitto has lost.
    site = start_old_site(cluster, section(far, *rules))
    retain(site, {"c/door": "open"})
    wait_until(site, sent=1)
    retain(far, {"c/door": ""})
    assert site.stop() == 0
    with Client(far) as door:
        door.subscribe("c/#", 1)
        site.binary = BIN
        wait_until(site.start(), state="up")
        site.publish("c/end", "end")
        assert door.next().payload == b"end"
