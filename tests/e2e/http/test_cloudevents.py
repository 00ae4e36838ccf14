"""With `cloudevents = yes`, an event in binary mode crosses between HTTP and MQTT."""

import json
import subprocess

import pytest

from support import bridges, groups, hooks, npm
from support.cluster import wait_for
from support.endpoint import Endpoint
from support.mqtt import Client, properties

pytestmark = pytest.mark.both_engines

SETTING = '[topic "t/#"]\ncloudevents = yes\n[topic "t/plain"]\ncloudevents = no\n'
REQUIRED = {"specversion": "1.0", "id": "7", "source": "/shop/a%2Fb", "type": "order.paid"}
EVENT = {
    **REQUIRED,
    "time": "2026-01-02T15:04:05.000Z",
    "subject": "100% of a%20b",
    "region": "north",
    "datacontenttype": "text/plain",
    "data": "tea",
}


def prefixed(attributes):
    return {f"ce-{name}": value for name, value in attributes.items()}


def with_properties(*pairs, **others):
    return properties("PUBLISH", UserProperty=list(pairs), **others)


def user_properties(message):
    return sorted(getattr(message.properties, "UserProperty", []))


def latest_attributes(broker, topic):
    headers = broker.http("GET", f"/latest/{topic}").headers
    return {name: value for name, value in headers.items() if name.startswith("ce-")}


@pytest.fixture(scope="module")
def sdk():
    """The scope has the SDK installed before a test leaves the network."""
    folder = npm.install("cloudevents")

    def run(verb, binding, value):
        command = ["node", "bindings.mjs", verb, binding, json.dumps(value)]
        return json.loads(subprocess.check_output(command, cwd=folder, timeout=60))

    return run


@pytest.mark.ci
@pytest.mark.loopback_only
@pytest.mark.parametrize("binding", ["HTTP", "MQTT"])
def test_the_sdk_reads_its_event_at_each_kind_of_reader(binding, sdk, cluster):
    # Broken if some way out of the broker yields no valid event, or another one than was published.
    endpoint = Endpoint(cluster)
    broker = hooks.start(cluster, SETTING, hooks.hook("h", endpoint.url, "start = earliest"))
    groups.make(broker, "http"), groups.make(broker, "mqtt")
    sent = sdk("write", binding, EVENT)
    with Client(broker) as client:
        client.subscribe("t/#", 1)
        if binding == "HTTP":
            broker.publish("t/a", sent["body"], headers={**sent["headers"], "Hearsay-Retain": "1"})
        else:
            described = with_properties(*sent["headers"].items(), ContentType=sent["type"])
            client.publish("t/a", sent["body"], retain=True, properties=described)
        packets = [client.next()]
    for topic in ("t/a", "$share/mqtt/t/#"):
        with Client(broker) as client:
            client.subscribe(topic, 1)
            packets.append(client.next())
    over_mqtt = [
        {"headers": dict(user_properties(p)), "type": p.properties.ContentType, "body": p.payload.decode()}
        for p in packets
    ]
    assert sdk("read", "MQTT", over_mqtt) == [EVENT, EVENT, {**EVENT, "attempt": "1"}]

    endpoint.wait(1)
    answers = [broker.http("GET", "/latest/t/a"), endpoint.requests[0]]
    over_http = [{"headers": dict(answer.headers), "body": answer.body.decode()} for answer in answers]
    retained = broker.http("GET", "/retained/t/a").json()["messages"]
    for message in broker.read_all("t/a") + retained + groups.take(broker, "http"):
        over_http.append({"headers": {**message["meta"], "content-type": message["type"]}, "body": message["body"]})
    assert sdk("read", "HTTP", over_http) == [EVENT] * 5


def test_from_http_to_mqtt(cluster):
    # Broken if a value is decoded wrongly, other metadata poses as an attribute, or another message is changed.
    event = prefixed(REQUIRED)
    unchanged = ["100%", "a%20b", "%FF", "%C0%A0", "%C3%A4%", "%C3%A4%00", "%C3%A4%0A"]
    cases = [
        ({"ce-subject": "Euro%20%e2%82%AC%25"}, {"subject": "Euro €%"}),
        ({"ce-subject": "%20a"}, {"subject": " a"}),
        ({"ce-subject": "Grüße"}, {"subject": "Grüße"}),
        ({"ce-source": "/caf%C3%A9"}, {"source": "/caf%C3%A9"}),
        *[({"ce-subject": value}, {"subject": value}) for value in unchanged],
        ({"Hearsay-Meta-Id": "8", "Hearsay-Meta-Time": "noon", "Hearsay-Meta-Room": "1"}, {"room": "1"}),
        ({"Content-Type": "a/b", "ce-datacontenttype": "c/d"}, {"datacontenttype": "a/b"}),
        ({"Idempotency-Key": "k", "Hearsay-Expire": "1h"}, {}),
        ({"Hearsay-Delay": "10ms"}, {}),
    ]
    broker = hooks.start(cluster, SETTING)
    with Client(broker) as client:
        client.subscribe("t/#", 1)
        for headers, wanted in cases:
            assert broker.http("POST", "/topics/t/a", "x", {**event, **headers}).status // 100 == 2
            assert user_properties(client.next()) == sorted({**REQUIRED, **wanted}.items())
        assert broker.http("POST", "/topics/t/a?acks=0", "x", event).status // 100 == 2
        deferred = client.next()
        assert (deferred.qos, user_properties(deferred)) == (0, sorted(REQUIRED.items()))

        structured = {"Content-Type": "Application/CloudEvents+json"}
        others = [("t/plain", event, {}), ("t/a", event, structured), ("t/a", {"ce-id": "7"}, {})]
        for topic, attributes, headers in others:
            broker.publish(topic, "x", headers={**attributes, **headers})
            assert user_properties(client.next()) == sorted(attributes.items())
            assert latest_attributes(broker, topic) == {}


def test_from_mqtt_to_http(cluster):
    # Broken if a value can break a header, a property poses as an attribute, or MQTT's own readers notice a change.
    cases = [
        ([("subject", 'Euro € 100% "a"')], {"subject": "Euro%20%E2%82%AC%20100%25%20%22a%22"}),
        ([("subject", " a")], {"subject": "%20a"}),
        ([("subject", "a\r\nb: c")], {"subject": "a%0D%0Ab:%20c"}),
        ([("id", "8"), ("ce-id", "9"), ("ce-time", "noon"), ("Not-One", "x"), ("empty", "")], {}),
        ([("datacontenttype", "a/b")], {}),
    ]
    broker = hooks.start(cluster, SETTING)
    with Client(broker) as client:
        client.subscribe("t/#", 2)
        for more, wanted in cases:
            pairs = [*REQUIRED.items(), *more]
            client.publish("t/a", "x", qos=2, properties=with_properties(*pairs))
            echo = client.next()
            assert (echo.qos, echo.properties.UserProperty) == (2, pairs)
            assert latest_attributes(broker, "t/a") == prefixed({**REQUIRED, **wanted})
        assert broker.read_all("t/a")[-1]["type"] == "a/b"

        structured = {"ContentType": "application/cloudevents+json"}
        others = [("t/plain", REQUIRED, {}), ("t/b", REQUIRED, structured), ("t/c", {"id": "7"}, {})]
        for topic, attributes, more in others:
            client.publish(topic, "x", properties=with_properties(*attributes.items(), **more))
            assert broker.read_all(topic)[0]["meta"] == attributes and latest_attributes(broker, topic) == {}


def test_an_event_that_does_not_fit_is_refused_unless_it_is_a_will(cluster):
    # Broken if an event silently lacks its other form, the promised size does not fit, or a will is lost.
    broker = hooks.start(cluster, SETTING)
    for delay in ({}, {"Hearsay-Delay": "1h"}):
        answer = broker.http("POST", "/topics/t/a", "x", {**prefixed(REQUIRED), "ce-long": "x" * 7500, **delay})
        assert answer.status // 100 == 4 and b"16 KiB" in answer.body, answer
    for size in 8130, 9000:  # beyond the room for headers that travel unasked
        event = {"ce-long": "x" * size, **prefixed(REQUIRED)}
        assert [broker.http("POST", f"/topics/{topic}", "x", event).status for topic in ("t/a", "$other")] == [431, 201]
    for topic, size in (("t/fits", 4000), ("t/long", 6000)):
        pairs = [*REQUIRED.items(), ("long", "x" * size)]
        will = {"topic": f"{topic}/will", "payload": "x", "properties": properties("WILLMESSAGE", UserProperty=pairs)}
        with Client(broker) as client:
            client.publish(topic, "x", properties=with_properties(*pairs))
        Client(broker, will=will).drop()
    wait_for(lambda: len(broker.read_all("t/%2B/will")) == 2, 30, "the wills")
    converted = {message["topic"]: "ce-long" in message["meta"] for message in broker.read_all()}
    assert converted == {"t/fits": True, "t/fits/will": True, "t/long/will": False}


def test_the_broker_that_accepts_an_event_decides(cluster):
    # Broken if a reader's broker needs the setting, or a reload does not apply it.
    first = bridges.start(cluster)
    second = bridges.start(cluster, f"join = 127.0.0.1:{first.port}")
    bridges.configure(first, SETTING)
    assert first.cli("reload").returncode == 0 and "cloudevents = yes" in first.cli("config").stdout
    for accepting, reading, wanted in ((first, second, REQUIRED), (second, first, prefixed(REQUIRED))):
        topic = f"t/{accepting.port}"
        with Client(reading) as client:
            client.subscribe(topic, 1)
            accepting.publish(topic, "x", headers=prefixed(REQUIRED))
            assert user_properties(client.next()) == sorted(wanted.items())
        assert latest_attributes(reading, topic) == (prefixed(REQUIRED) if accepting is first else {})


def test_a_retried_dead_letter_is_still_the_event(cluster):
    # Broken if the broker's own copies of an event lose one of its forms.
    broker = hooks.start(cluster, SETTING)
    groups.make(broker, attempts=1, lease="100ms")
    broker.publish("t/a", "x", headers=prefixed(REQUIRED))
    groups.take(broker)
    wait_for(lambda: groups.show(broker)["dead"] == 1, 30, "the dead letter")
    assert broker.cli("groups", "retry", "g").returncode == 0
    with Client(broker) as worker:
        worker.subscribe("$share/g/t/#", 1)
        assert dict(user_properties(worker.next())) == {**REQUIRED, "attempt": "1"}
