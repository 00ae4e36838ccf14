"""What a reader learns of a publish: the hash of its key, its trace and CloudEvent, and its sender."""

import json
import re
import subprocess

import pytest

from support import bridges, hooks, npm, users
from support.cluster import hearsay, wait_for
from support.endpoint import Endpoint
from support.mqtt import Client, properties
from support.raw import Raw

pytestmark = pytest.mark.both_engines

TRACE = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
SENDER = '[topic "t/#"]\nsender = yes\n[topic "t/plain"]\nsender = no\n'
ADMIN, WRITER = users.basic("admin"), users.basic("writer")


def add_users(broker):
    for name in ("admin", "writer"):
        users.add(broker, name, role="admin", hash=users.digest(users.SECRET[name]))


def read(broker, count):
    def all_messages():
        answer = broker.http("GET", "/topics/t/%23?cursor=earliest", headers=ADMIN)
        return len(found := answer.json()["messages"]) >= count and found

    return wait_for(all_messages, 30, f"{count} messages")


def test_a_key_shows_as_a_hash(broker):
    # Broken if two publishes look like copies of one, or if a JSON socket gets another hash than HTTP.
    for headers in ({"Idempotency-Key": "a"}, {"Idempotency-Key": "b"}, {}):
        broker.publish("t", "x", headers=headers)
    hashes = [m.get("key_hash") for m in broker.read_all()]
    assert re.fullmatch("[0-9a-f]{32}", hashes[0]) and len(set(hashes)) == 3 and hashes[2] is None
    with Raw(broker) as raw:
        raw.send(b'{"type":"subscribe","topic":"t","cursor":"earliest"}\n')
        assert [m.get("key_hash") for m in raw.json_lines(3)] == hashes


def test_context_headers_become_meta_and_refuse_nothing(broker):
    # Broken if a header that a proxy adds makes a publish fail, or replaces what the publisher has set.
    bad_traces = ["x", TRACE + "-0", TRACE.upper(), "ff" + TRACE[2:], "00-" + "0" * 32 + TRACE[35:]]
    cases = [
        (
            {"Traceparent": TRACE, "tracestate": "a=1", "CE-Id": "7"},
            {"traceparent": TRACE, "tracestate": "a=1", "ce-id": "7"},
        ),
        ({"tracestate": "a=1", "ce-id": "7", "Tracestate": "b=2"}, {"tracestate": "a=1,b=2", "ce-id": "7"}),
        ({"ce-source": "/a%2Fb", "ce-subject": "100% sure"}, {"ce-source": "/a%2Fb", "ce-subject": "100% sure"}),
        ({"ce-id": "7", "Hearsay-Meta-Ce-Id": "mine"}, {"ce-id": "mine"}),
        ({"ce-id": "7", "Ce-Id": "8", "ce-long": "x" * 9000}, {"ce-id": "7"}),
        ({"ce-": "x", "ce-a!": "x", "ce-empty": "", "ce-tab": "a\tb", "tracestate": "x"}, None),
        ({"Hearsay-Meta-A": "x" * 15000, "ce-id": "\xe4" * 900, "Idempotency-Key": "k"}, {"a": "x" * 15000}),
        *[({"traceparent": bad}, None) for bad in bad_traces],
    ]
    for headers, _ in cases:
        broker.publish("t", "x", headers=headers)
    assert [m.get("meta") for m in broker.read_all()] == [meta for _, meta in cases]


@pytest.fixture(scope="module")
def sdk():
    """The scope has the SDK installed before a test leaves the network."""
    folder = npm.install("cloudevents")
    return lambda *words: json.loads(subprocess.check_output(["node", "event.mjs", *words], cwd=folder, timeout=60))


@pytest.mark.ci
@pytest.mark.loopback_only
def test_an_event_of_the_sdk_reaches_each_kind_of_reader(sdk, cluster):
    # Broken if the SDK cannot read its event back, or if the trace ends at the broker.
    plain, shaped = Endpoint(cluster), Endpoint(cluster)
    broker = hooks.start(
        cluster,
        hooks.hook("plain", plain.url, "start = earliest"),
        hooks.hook("shaped", shaped.url, "start = earliest", "body = 'other'", "header = Traceparent: own"),
    )
    with Client(broker) as client:
        client.subscribe("t/#", 1)
        event = sdk("emit", broker.url("/topics/t/orders"), TRACE)
        meta = {
            f"ce-{name}": event[name] for name in ("id", "type", "source", "subject", "region", "time", "specversion")
        }
        meta["traceparent"] = TRACE
        assert dict(client.next().properties.UserProperty) == meta
    assert broker.read_all()[0]["meta"] == meta
    plain.wait(1), shaped.wait(1)
    request = plain.requests[0]
    assert request.headers["traceparent"] == TRACE
    parsed = sdk("parse", json.dumps({"headers": dict(request.headers), "body": request.body.decode()}))
    assert event.items() <= parsed.items()
    assert shaped.requests[0].headers.get_all("traceparent") == ["own"] and "ce-id" not in shaped.requests[0].headers


@pytest.mark.ci
@pytest.mark.loopback_only
def test_each_way_to_publish_names_its_sender(cluster):
    # Broken if a message lacks its sender, or if a client can pose as another.
    endpoint = Endpoint(cluster)
    broker = hooks.start(cluster, SENDER, hooks.hook("h", endpoint.url, "start = earliest", topic="t/http"))
    broker.publish("t/anonymous", "x")
    add_users(broker)
    asks = properties("CONNECT", UserProperty=[("with", "sender")])
    with Client(broker, login=("admin", users.SECRET["admin"]), properties=asks) as reader:
        reader.subscribe("t/mqtt", 1)
        device = Client(
            broker, "device", login=("writer", users.SECRET["writer"]), will={"topic": "t/will", "payload": "x"}
        )
        lies = properties("PUBLISH", UserProperty=[("hearsay-sender", "admin"), ("sender", "admin")])
        device.publish("t/mqtt", "x", properties=lies)
        assert reader.next().properties.UserProperty == [("sender", "admin"), ("hearsay-sender", "writer")]
        device.drop()
    broker.publish(
        "t/http", "x", headers={**WRITER, "Sender": "admin", "Hearsay-Sender": "admin", "Idempotency-Key": "k"}
    )
    broker.publish("t/plain", "x", headers={**WRITER, "Hearsay-Meta-Sender": "admin"})
    broker.http("POST", "/topics/t/delayed", "x", {**WRITER, "Hearsay-Delay": "10ms"})
    line = '{"topic":"t/line","body":"x","sender":"admin"}\n'
    broker.http("POST", "/topics", line, {**WRITER, "Content-Type": "application/x-ndjson"})
    with Raw(broker) as raw:
        raw.send(json.dumps({"type": "login", "user": "writer", "password": users.SECRET["writer"]}).encode())
        raw.send(
            b'{"type":"subscribe","topic":"t/json"}{"type":"publish","topic":"t/json","message":"x","sender":"admin"}'
        )
        assert raw.json_lines(2)[1]["sender"] == "writer"
    named = dict.fromkeys(["t/mqtt", "t/will", "t/http", "t/delayed", "t/line", "t/json"], "writer")
    assert {m["topic"]: m.get("sender") for m in read(broker, 8)} == {**named, "t/plain": None, "t/anonymous": None}
    assert broker.http("GET", "/latest/t/http", headers=ADMIN).headers["hearsay-sender"] == "writer"
    endpoint.wait(1)
    assert endpoint.requests[0].headers["Hearsay-Sender"] == "writer"


@pytest.mark.ci
@pytest.mark.loopback_only
def test_bridges_and_imports_drop_the_sender(cluster, tmp_path):
    # Broken if a login of one cluster passes for the user with that name in another.
    far = bridges.start(cluster, SENDER)
    add_users(far)
    users.add(far, "anonymous", subscribe=["#"])
    far.publish("t/a", "x", headers={**WRITER, "Hearsay-Retain": "1", "Idempotency-Key": "k"})
    near = bridges.start(cluster, SENDER, bridges.section(far, "in = t/#"))
    wait_for(near.read_all, 30, "the bridged message")
    export = tmp_path / "export.ndjson"
    export.write_text(json.dumps({**read(far, 1)[0], "topic": "t/imported"}) + "\n")
    assert '"sender": "writer"' in export.read_text()
    done = hearsay("import", "--port", str(near.port), str(export))
    assert done.returncode == 0, done.stderr
    assert {m["topic"]: m.get("sender") for m in near.read_all()} == {"t/a": None, "t/imported": None}
