"""Retained messages: what a topic says to those who come later."""

import json
import subprocess

import pytest

from support.cluster import BIN, clean_env, free_ports, wait_for
from support.messages import RETAIN, retained
from support.mixed_cluster import Versioned
from support.raw import Raw, request
from support.releases import build
from support.retention import SHORT, wait_expired


def test_each_face_can_retain_and_take_back(broker):
    # Broken if a message that one kind of client retained is none for the others.
    broker.publish("http", "1", headers=RETAIN)
    broker.publish("http", "not this one")
    lines = [{"topic": "lines", "body": "1", "retain": True}, {"topic": "plain", "body": "1", "retain": False}]
    status, _, _ = request(broker, "POST", "/topics", "".join(json.dumps(o) + "\n" for o in lines),
                           [("Content-Type", "application/x-ndjson")])
    assert status == 200
    with Raw(broker) as raw:
        raw.send(json.dumps({"type": "publish", "topic": "json", "message": "1", "retain": True,
                             "ack": True}).encode())
        assert raw.json_line()["type"] == "ack"

    def command(topic, message):
        subprocess.run([BIN, "publish", "--port", str(broker.port), "--topic", topic, "--retain", message],
                       check=True, env=clean_env(), capture_output=True, timeout=20)

    command("command", "1")
    command("command/taken back", "1")
    command("command/taken back", "")
    assert retained(broker) == {"http": "1", "lines": "1", "json": "1", "command": "1"}
    assert retained(broker, "command/#") == {"command": "1"}
    assert broker.sqlite("select topic, body from retained where topic = 'json'") == ["json|1"]
    wait_for(lambda: broker.metric("retained_messages") == 4, 5, "the count")


@pytest.mark.parametrize("path, headers, code", [
    ("/topics/t", [("Hearsay-Retain", "yes")], "bad_header"),
    ("/topics/t", [("Hearsay-Retain", "1"), ("Hearsay-Retain", "0")], "bad_header"),
])
def test_a_publish_that_says_it_badly_is_refused(broker, path, headers, code):
    # Broken if a typing error makes a message that was to stay one that does not.
    status, _, body = request(broker, "POST", path, "x", headers)
    assert (status, json.loads(body)["code"]) == (400, code)
    assert retained(broker) == {}


@pytest.mark.parametrize("path, code", [
    ("/retained/a%2", "bad_request"), ("/retained/a+", "bad_filter"), ("/retained/", "bad_filter"),
    ("/retained/a?from=%2", "bad_parameter"), ("/retained/a?from=" + "x" * 513, "bad_parameter"),
])
def test_a_question_that_is_wrong_is_refused(broker, path, code):
    # Broken if a client with a typing error is told that nothing is retained.
    status, _, body = request(broker, "GET", path)
    assert (status, json.loads(body)["code"]) == (400, code)


def test_what_is_retained_is_stored_whatever_the_topic(cluster):
    # Broken if the state of a device whose readings are not stored is gone with the process.
    broker = cluster.add(free_ports(1)[0])
    with open(f"{cluster.folder}/h.conf", "w") as f:
        f.write("[topic \"live/#\"]\nstore = no\n")
    broker.args = ["--config", f"{cluster.folder}/h.conf"]
    broker.start()
    broker.publish("live/state", "on", headers=RETAIN)
    assert json.loads(request(broker, "POST", "/topics/live/reading", "1")[2])["stored"] is False
    broker.kill()
    broker.start()
    assert retained(broker) == {"live/state": "on"}


def test_pages_of_a_long_list(broker):
    # Broken if who asks for more than a page misses some of it, or gets it twice.
    want = {f"d/{i:03}": "x" * 40000 for i in range(60)}
    for topic, body in want.items():
        broker.publish(topic, body, headers=RETAIN)
    assert retained(broker, "d/+") == want
    assert retained(broker, "d/017") == {"d/017": want["d/017"]}


def test_a_state_whose_time_is_over(broker):
    # Broken if a web page showed a device as online that says so every minute, and has been silent for a day.
    for topic, seconds in (("a", "0"), ("b", "100"), ("c", "0"), ("d", "soon")):
        broker.publish(topic, "on", headers=dict(RETAIN, **{"Hearsay-Meta-Message-Expiry": seconds}))
    assert retained(broker) == {"b": "on", "d": "on"}


def test_on_from_there(broker):
    # Broken if who asks what is retained and then follows the topics misses what came between.
    broker.publish("t", "1", headers=RETAIN)
    page = json.loads(request(broker, "GET", "/retained/t")[2])
    broker.publish("t", "2")
    assert [m["body"] for m in broker.poll("t", page["cursor"])[0]] == ["2"]


def test_a_broker_that_joins_late_has_it(cluster):
    # Broken if what retention took from the log is unknown to a broker that comes later; or comes
    # back with one that was away when it was taken back.
    a, b = cluster.make(2, args=SHORT)
    b.publish("old", "1", headers=RETAIN)
    cluster.wait_equal()
    b.stop()
    a.publish("old", "", headers=RETAIN)
    a.publish("old", "plain")
    a.publish("state", "on", headers=RETAIN)
    wait_expired(a, a.publish("state", "plain"))
    b.start()
    late = cluster.add(free_ports(1)[0], args=SHORT + ["--join", f"127.0.0.1:{a.port}"]).start()
    for broker in (a, b, late):
        wait_for(lambda broker=broker: retained(broker) == {"state": "on"}, 20, f"it at {broker.port}")


@pytest.mark.ci
def test_beside_and_before_an_earlier_release(cluster):
    # Broken if an upgrade, broker by broker, loses what was retained while one was still to come, or
    # if the file went from 6bad1acc back to 6f0c75f.
    old = Versioned(build("6f0c75f"), cluster.folder, free_ports(1)[0])
    cluster.brokers.append(old)
    old.start()
    new = cluster.add(free_ports(1)[0], args=["--join", f"127.0.0.1:{old.port}"]).start()
    cluster.wait_linked()
    new.publish("a", "1", headers=RETAIN)
    new.publish("b", "1", headers=RETAIN)
    cluster.wait_equal()
    assert old.stop() == 0
    earlier, old.binary = old.binary, build("6bad1acc")
    old.start()
    assert retained(old) == {"a": "1", "b": "1"}
    assert old.stop() == 0
    old.binary = earlier
    old.start()
    cluster.wait_linked()
    new.publish("b", "2", headers=RETAIN)
    new.publish("a", "", headers=RETAIN)
    cluster.wait_equal()
    assert old.stop() == 0
    old.binary = BIN
    old.start()
    assert retained(old) == {"b": "2"}
