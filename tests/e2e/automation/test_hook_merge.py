"""The options `merge` and `query` of a hook. sim/whole/scenarios/automation/merging_test.c has the faults."""

import contextlib
import json
import os
import time
import urllib.parse

import pytest

from support.cluster import hearsay, wait_for
from support.endpoint import Endpoint
from support.hooks import NOBODY, WATCHED, hook, recipe, reports, start, told, write
from support.ntfy import NTFY, notifications, start_ntfy
from support.reloading import reload

pytestmark = pytest.mark.loopback_only
needs_ntfy = pytest.mark.skipif(
    not os.path.exists(NTFY), reason="ntfy is not here: tools/setup --long, with micromamba"
)

TITLE, LINK = "Kühltruhe & Co. 100%", "http://127.0.0.1:3000/#charts?topic=freezer&since=1d"
FREEZER = f'[alarm "freezer"]\ntopic = freezer\nwhen = value() > -12\nmessage = Warm.\ntitle = {TITLE}\nlink = {LINK}\n'
PLUGS = "[alarm \"plugs\"]\ntopic = plug/+\nwhen = body = 'offline'\n"


def is_ntfy_up():
    with contextlib.suppress(ConnectionRefusedError):
        return notifications() == []


def start_with_ntfy(cluster):
    start_ntfy(cluster)
    wait_for(is_ntfy_up, 30, "ntfy")
    write(cluster, "ntfy.headers", "Authorization: Bearer YOUR_TOKEN\n")
    phone = recipe("phone").replace("https://ntfy.example.org", "http://127.0.0.1:8080")
    return start(cluster, WATCHED, FREEZER, PLUGS, phone)


def wait_for_states(broker, count, seconds):
    """Asks the broker, because each poll would count towards the limit of ntfy."""
    wait_for(lambda: reports(broker)["phone"]["sent"] == count, seconds, f"{count} states")


@pytest.mark.long
@needs_ntfy
def test_ntfy_shows_a_freezer_at_once_after_an_outage_of_100_devices(cluster):
    broker = start_with_ntfy(cluster)
    for number in range(100):
        broker.publish(f"plug/{number}", "offline")
    began = time.monotonic()
    broker.publish("freezer", "-5")
    wait_for_states(broker, 2, 10)
    print(f"the freezer's alarm took {time.monotonic() - began:.2f} s")
    broker.publish("freezer", "-18")
    wait_for_states(broker, 102, 90)
    shown = notifications()
    assert [(one["priority"], one["click"], one["message"]) for one in shown if one["title"] == TITLE] == [
        (4, LINK, "Warm."),
        (2, LINK, f"{TITLE} is back to normal."),
    ]
    first, summary = [one["message"] for one in shown if one["title"] == "plugs"]
    assert all(f"plug/{number}" in first + summary for number in range(100))
    assert reports(broker)["phone"]["failures"] == 0


@pytest.mark.ci
@pytest.mark.both_engines
def test_a_summary_lists_its_states_and_other_messages_do_not_wait(cluster):
    """The states come from a client, as they would from the bridge of a site. A restart ends their wait."""
    phone = Endpoint(cluster)
    broker = start(cluster, hook("phone", phone.url, "merge = yes", "topic = $alarms/#"))
    states = [{"state": "on", "alarm": "far", "topic": topic, "message": f'"{topic}" \\ ü'} for topic in "abc"]
    for state in states:
        body = json.dumps(state, separators=(",", ":"))
        assert broker.http("POST", f"/topics/$alarms/far/{state['topic']}", body, {"Hearsay-Retain": "1"}).status == 201
    broker.publish("t/x", "1")
    assert [json.loads(request.body) for request in phone.wait(2)] == [states[0], 1]
    wait_for_states(broker, 2, 10)
    broker.stop()
    broker.start()
    summary = phone.wait(3)[2]
    assert json.loads(summary.body) == {**states[2], "message": '"b" \\ ü\n"c" \\ ü', "merged": 2, "states": states[1:]}
    assert summary.headers["webhook-id"] != summary.headers["Hearsay-Id"]


@pytest.mark.both_engines
def test_query_adds_only_its_own_parameters(cluster):
    endpoint = Endpoint(cluster)
    broker = start(cluster, hook("h", endpoint.url + "/{2}?key=1", "query = body", "body = 'hello'"))
    hostile = "a&b=c #ü+\r\n"
    broker.publish("t/x", json.dumps({hostile: hostile, "none": None, "n": 2}))
    broker.publish("t/y", "no object")
    first, second = endpoint.wait(2)
    assert urllib.parse.parse_qsl(first.path.removeprefix("/x?")) == [("key", "1"), (hostile, hostile), ("n", "2")]
    assert (first.body, second.path) == (b"hello", "/y?key=1")
    assert "not a JSON object" in reports(broker)["h"]["last_error"]


def test_the_test_of_a_hook_fails_with_its_query(cluster):
    endpoint = Endpoint(cluster)
    broker = start(cluster, hook("h", endpoint.url, "query = body", "body = 'hello'"))
    test = ["hook", "test", "h", "--data", broker.data, "--body"]
    assert "`query`" in hearsay(*test, "no object").stderr
    assert hearsay(*test, "{}").returncode == 0


@pytest.mark.ci
def test_options_that_cannot_work_are_refused(cluster):
    alarm = '[alarm "a"]\ntopic = t\nsilent = 1h\n'
    for section, words in [
        (hook("h", NOBODY, "merge = yes", "wait = 1s"), "`merge` collects"),
        (hook("h", NOBODY, "merge = yes", "parallel = 2"), "`merge` collects"),
        (hook("h", NOBODY, "merge = yes", "ordered-by = 2"), "`merge` collects"),
        (hook("h", NOBODY, "query = body", "batch = 2"), "cannot have a `query`"),
        (alarm + "link = charts", "https://"),
        (alarm + "title = " + "ü" * 101, "200 bytes"),
    ]:
        write(cluster, "bad.conf", section)
        done = hearsay("broker", "--check-config", "--config", os.path.join(cluster.folder, "bad.conf"))
        assert done.returncode != 0 and words in done.stderr


@pytest.mark.long
def test_a_full_disk_is_reported_after_its_warning(cluster):
    phone, disk = Endpoint(cluster), os.statvfs(cluster.folder)
    free, section = disk.f_bavail * disk.f_frsize, hook("phone", phone.url, "merge = yes", topic="$alarms/#")
    broker = start(cluster, WATCHED, f"disk-reserve = {free * 2 // 3}\n", section)
    phone.wait(1)
    reload(broker, WATCHED, f"disk-reserve = {free * 2}\n", section)
    wait_for(lambda: told(phone, "/gone"), 150, "the state of the full disk")
    assert "its disk is full" in broker.cli("alarms").stdout
