"""Neither a client's message nor a limit of the statistics makes a broker ill."""

import json
import os

import pytest

from support import charts, users
from support.cluster import wait_for
from support.endpoint import Endpoint
from support.hooks import WATCHED, hook, start
from support.line_protocol import write
from support.reloading import reload

pytestmark = pytest.mark.loopback_only

COUNTING = WATCHED + "statistics = 1y\nreadings = 1y\n"
ORDER = {"items": [{"sku": f"S-{n}", "name": f"Tea {n}", "unit": "box", "price": 2.5} for n in range(40)]}


def list_alarms(broker):
    return broker.cli("alarms").stdout


def expect_heartbeat(broker, monitor, options, *sections):
    """A new URL is called in the next second in which the broker finds itself well."""
    count = len(monitor.requests)
    reload(broker, options, f"heartbeat-url = {monitor.url}/{count}\n", *sections)
    assert monitor.wait(count + 1)[count].path == f"/{count}"


@pytest.mark.ci
def test_a_body_with_too_many_fields_gets_a_warning_and_no_alarm(cluster):
    # Broken if an ordinary order wakes the operator, or if nobody can find out which topic has lost readings.
    broker, monitor = start(cluster, COUNTING), Endpoint(cluster)
    line = "m " + ",".join(f"f{n}=1" for n in range(1001))
    for topic, body in (
        ("order", ORDER),
        ("numbers", {f"k{n}": n for n in range(1500)}),
        ("$influx/home/autogen/m", None),
    ):
        if body:
            broker.publish(topic, json.dumps(body))
        else:
            write(broker, line, status=400)
        named = f"the topic '{topic}'"
        wait_for(lambda: named in charts.status(broker).get("warning", ""), what="the warning")
        assert named in broker.stderr()
    assert charts.status(broker)["refused"] == 20 + 500 + 1000
    expect_heartbeat(broker, monitor, COUNTING)
    assert "/statistics" not in broker.sqlite("SELECT group_concat(CAST(body AS TEXT)) FROM records")[0]
    users.add(broker, "watcher", role="monitor", hash=users.digest("secret"))
    shown = broker.http("GET", "/cluster", headers=users.basic("watcher", "secret")).json()["statistics"]["warning"]
    assert "kept out readings" in shown and "$influx" not in shown


@pytest.mark.parametrize("limit", ["fields", "bytes", "tag"])
@pytest.mark.ci
def test_other_limits_raise_the_alarm_and_spare_the_heartbeat(cluster, limit):
    # Broken if a limit is no longer reported, or if it makes the broker look dead.
    options = COUNTING + ("statistics-bytes = 64K\n" if limit == "bytes" else "")
    broker = start(cluster, options)
    if limit == "fields":
        charts.publish(broker, [("chatty", {f"k{n}": n}) for n in range(300)])
    if limit == "tag":
        write(broker, f"m,tag={'x' * 512} v=1", status=400)
    wait_for(lambda: "/statistics" in list_alarms(broker), 30, "the alarm")
    expect_heartbeat(broker, Endpoint(cluster), options)


@pytest.mark.ci
def test_lost_statistics_stop_the_heartbeat(cluster):
    # Broken if damage passes for a limit.
    broker, monitor = start(cluster, COUNTING), Endpoint(cluster)
    broker.publish("t", "1")
    reload(broker, COUNTING, f"heartbeat-url = {monitor.url}/\n")
    monitor.wait(1)
    assert broker.stop() == 0
    os.remove(charts.path_of(broker))
    broker.start()
    wait_for(lambda: "have lost readings" in list_alarms(broker), 30, "the alarm")
    assert len(monitor.requests) == 1


@pytest.mark.long
def test_a_rejected_message_stops_the_heartbeat_only_if_it_was_an_alarm(cluster):
    # Broken if one bad order makes the broker look dead, or if a phone that rejects every alarm goes unnoticed.
    shop, monitor = Endpoint(cluster, lambda request: 400), Endpoint(cluster)
    orders, phone = hook("orders", shop.url, "attempts = 1"), hook("phone", shop.url, "attempts = 1", topic="$alarms/#")
    broker = start(cluster, COUNTING, orders, phone)
    wait_for(lambda: broker.cluster()["connectors"][0]["state"] == "up", what="the hook")
    broker.publish("t/1", "malformed")
    wait_for(lambda: "hook/orders" in list_alarms(broker), 60, "the alarm about the orders")
    expect_heartbeat(broker, monitor, COUNTING, orders, phone)
    wait_for(lambda: "hook/phone" in list_alarms(broker), 60, "the alarm about the phone")
    reload(broker, COUNTING, f"heartbeat-url = {monitor.url}/ill\n", orders, phone)
    write(broker, f"m,tag={'x' * 512} v=1", status=400)
    wait_for(lambda: "/statistics" in list_alarms(broker), what="a later check, which finds only a limit")
    assert "/ill" not in [request.path for request in monitor.requests]
