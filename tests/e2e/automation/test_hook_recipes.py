"""Hooks that choose and shape their requests, and the recipes of docs/reference/HOOKS.md for notifications."""

import contextlib
import json
import os
import re
import time

import pytest

from support.bridges import reports
from support.cluster import JETSTREAM, Http, pause, wait_for
from support.deferred import use_up_commits
from support.endpoint import Endpoint
from support.hooks import hook, recipe, send_test, start, write
from support.ntfy import NTFY, notifications, start_ntfy
from support.rights import MqttClient

pytestmark = pytest.mark.loopback_only

ALARM = '[alarm "water"]\ntopic = leak/+\nwhen = value(\'wet\')\nmessage = text(\'note\')\n'
HOSTILE = 'Wet "floor" <!channel> @everyone & ü\\\r\nX-Evil: 1'


def start_with_recipe(cluster, name, url):
    """Leaves `merge` to test_hook_merge.py, since it makes each further state wait for a minute."""
    write(cluster, "ntfy.headers", "Authorization: Bearer YOUR_TOKEN\n")
    broker = start(cluster, ALARM, re.sub(r"https?://[^/]+", url, recipe(name).replace("merge = yes", "")))
    broker.publish("leak/cellar", json.dumps({"wet": True, "note": HOSTILE}))
    return broker


@pytest.mark.parametrize("name, path, expected", [
    ("slack", "/services/YOUR/WEBHOOK/PATH", {"text": HOSTILE.replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")}),
    ("discord", "/api/v10/webhooks/YOUR_ID/YOUR_TOKEN?wait=true", {"content": HOSTILE, "allowed_mentions": {"parse": []}}),
    ("assistant", "/api/webhook/YOUR_WEBHOOK_ID", {"state": "on", "topic": "leak/cellar", "message": HOSTILE})])
def test_a_recipe_posts_what_its_service_documents(cluster, name, path, expected):
    service = Endpoint(cluster, lambda request: 204)
    start_with_recipe(cluster, name, service.url)
    [request] = service.wait(1)
    assert (request.method, request.path, request.headers["Content-Type"]) == ("POST", path, "application/json")
    assert expected.items() <= json.loads(request.body).items() and "X-Evil" not in request.headers


@pytest.mark.long
@pytest.mark.skipif(not os.path.exists(NTFY), reason="ntfy is not here: tools/setup --long, with micromamba")
def test_ntfy_shows_an_alarm_that_began_while_it_was_down(cluster):
    broker = start_with_recipe(cluster, "phone", "http://127.0.0.1:8080")
    wait_for(lambda: reports(broker)["phone"]["failures"] > 0, what="a failed request")
    start_ntfy(cluster)
    broker.publish("leak/cellar", '{"wet":false}')
    wait_for(lambda: reports(broker)["phone"]["sent"] == 2, 30, "both requests")
    assert [(one["title"], one["priority"], one["message"]) for one in notifications()] == [
        ("water", 4, HOSTILE), ("water", 2, "The alarm water has ended for leak/cellar.")]


@pytest.mark.long
@pytest.mark.skipif(not os.path.exists(NTFY), reason="ntfy is not here: tools/setup --long, with micromamba")
def test_ntfy_behind_a_failing_proxy_shows_the_present_state_last_and_then_a_test(cluster):
    failures = [502, 502]

    def forward(request):
        if b"has ended" in request.body and failures:
            return failures.pop()
        with contextlib.suppress(ConnectionRefusedError), Http(8080) as http:
            return http("POST", request.path, request.body).status
        return 502  # ntfy is still starting.

    start_ntfy(cluster)
    broker = start_with_recipe(cluster, "phone", Endpoint(cluster, forward).url)
    broker.publish("leak/cellar", '{"wet":false}')
    broker.publish("leak/cellar", '{"wet":true,"note":"Wet again"}')
    wait_for(lambda: reports(broker)["phone"]["sent"] == 3, 30, "all states")
    assert send_test(broker, "phone").returncode == 0
    assert [(one["title"], one["message"]) for one in notifications()] == [
        ("water", HOSTILE), ("water", "The alarm water has ended for leak/cellar."), ("water", "Wet again"),
        ("test", "This is a test from Hearsay.")]


@pytest.mark.both_engines
def test_when_body_method_and_several_topics(cluster):
    endpoint = Endpoint(cluster)
    broker = start(cluster, hook("h", endpoint.url + "/{1}", "topic = u/#", "method = PUT", "when = value() > 1",
                                 "body = level(2) || ' has ' || value() ; a comment"))
    for topic, body in ("t/a", "1"), ("t/b", "2"), ("other", "3"), ("t/c", "none"), ("u/d", "4"):
        broker.publish(topic, body)
    assert [(r.method, r.path, r.body, r.headers["Content-Type"]) for r in endpoint.wait(2)] == [
        ("PUT", "/t", b"b has 2.0", "text/plain; charset=utf-8"), ("PUT", "/u", b"d has 4.0", "text/plain; charset=utf-8")]
    wait_for(lambda: reports(broker)["h"]["backlog"] == 0, what="the end of the backlog")
    assert (reports(broker)["h"]["sent"], reports(broker)["h"]["removed"]) == (2, 0)


def test_only_auto_posts_json_with_its_type(cluster):
    plain, auto, getter = Endpoint(cluster), Endpoint(cluster), Endpoint(cluster)
    broker = start(cluster, hook("plain", plain.url), hook("auto", auto.url, "content-type = auto"),
                   hook("get", getter.url, "method = GET"))
    with MqttClient(broker, None, "device").connect() as device:
        for body in '{"a":1}', '{"a":':
            device.publish("t/x", body)
        assert [r.headers["Content-Type"] for r in plain.wait(2)] == ["text/plain; charset=utf-8"] * 2
    assert [r.headers["Content-Type"] for r in auto.wait(2)] == ["application/json", "text/plain; charset=utf-8"]
    assert [(r.method, r.body) for r in getter.wait(2)] == [("GET", b"")] * 2


def test_an_expression_that_fails_holds_up_no_other_message(cluster):
    endpoint = Endpoint(cluster)
    broker = start(cluster, hook("h", endpoint.url, "body = json(body)"))
    for body in "{", "x" * 100_000, b"\xff", "[1]":
        broker.publish("t/x", body)
    assert [r.body for r in endpoint.wait(1)] == [b"[1]"]
    assert reports(broker)["h"]["failures"] == 3 and broker.stderr().count("has failed for a message") == 1


@pytest.mark.skipif(JETSTREAM, reason="that engine has no disk")
@pytest.mark.parametrize("options, syncs_per_request", [((), 1), (("wait = 700ms",), 2)])
def test_readings_with_qos_0_cost_few_syncs(cluster, options, syncs_per_request):
    endpoint = Endpoint(cluster)
    broker = use_up_commits(start(cluster, "sync-interval = 10m\n", hook("h", endpoint.url, *options)))
    with MqttClient(broker, None, "sensor").connect() as sensor:
        sensor.publish("t/x", "first")
        wait_for(lambda: reports(broker)["h"]["sent"] == 1 and reports(broker)["h"]["backlog"] == 0, what="the first request")
        broker.publish("other", "on disk")  # So is the hook's progress, whose sync must not count below.
        syncs, began = broker.metric("disk_syncs_total"), time.monotonic()
        for _ in range(15):
            sensor.publish("t/x", "21.5")
            pause(0.1)
        wait_for(lambda: sum(r.body.count(b"21.5") for r in endpoint.requests) >= 15, what="all readings")
    requests = len(endpoint.requests) - 1
    assert requests <= ((time.monotonic() - began) / 0.7 if options else 15)
    assert broker.metric("disk_syncs_total") - syncs <= syncs_per_request * requests
