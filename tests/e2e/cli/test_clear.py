"""Clearing retained messages, and listing and cancelling delayed ones."""
import json

import pytest

from support.messages import RETAIN, publish_lines
from support.rights import HttpClient, add_user, ask, start_closed


def retained_topics(broker):
    return [m["topic"] for m in broker.http("GET", "/retained/%23").json()["messages"]]


@pytest.mark.both_engines
def test_retained_messages_are_cleared_below_a_filter(broker):
    # Broken if a page is skipped, another topic is cleared, or a mistyped request clears anything.
    topics = [*(f"lamps/{i}" for i in range(600)), "door"]
    publish_lines(broker, ({"topic": topic, "body": "x" * 400, "retain": True} for topic in topics))
    for wrong in ("%23", "+/%23", "lamps/%23?dryrun=1", "lamps/%23?dry-run", "lamps/%23?dry-run=yes",
                  "lamps/%23?dry-run=1&dry-run=0", "lamps/%23?before=1h", "a/%23/b", "%zz", ""):
        assert broker.http("DELETE", "/retained/" + wrong).status == 400, wrong
    assert broker.http("DELETE", "/retained/lamps/%23", "dry-run=1").status == 400
    assert broker.http("DELETE", "/retained/%23?all=1&dry-run=1").json() == {"retained": 601}
    assert broker.http("DELETE", "/retained/lamps/%23").json() == {"retained": 600}
    assert retained_topics(broker) == ["door"]
    assert [m["body"] for m in broker.poll("lamps/7")[0]] == ["x" * 400, ""]


@pytest.mark.both_engines
def test_the_right_to_publish_is_enough(cluster):
    # Broken if a publisher cannot remove its own messages, or learns anything about other topics.
    broker = start_closed(cluster)
    for topic in ("lamps/hall", "lamps/vault"):
        ask(broker, "POST", "/topics/" + topic, "on", Hearsay_Retain="1")
    other = ask(broker, "POST", "/topics/lamps/hall", "off", Hearsay_Delay="1h").json()["id"]
    with HttpClient(broker, add_user(broker, "lamp", publish=["lamps/hall"], subscribe=["lamps/none"])) as lamp:
        assert lamp.call("DELETE", "/retained/lamps/vault?dry-run=1")[0] == 403
        assert lamp.call("DELETE", "/retained/lamps/%23") == (200, b'{"retained":1}\n')
        assert json.loads(lamp.call("GET", "/retained/lamps/%23")[1])["messages"] == []
        own = json.loads(lamp.call("POST", "/topics/lamps/hall", "off", Hearsay_Delay="1h")[1])["id"]
        assert [m["id"] for m in json.loads(lamp.call("GET", "/delayed/%23")[1])["delayed"]] == [own]
        assert lamp.call("DELETE", "/delayed/" + other)[0] == 404
        assert lamp.call("DELETE", "/delayed/" + own)[0] == 200


@pytest.mark.both_engines
def test_sub_removes_the_retained_messages_that_it_receives(broker):
    # Broken if --remove-retained differs from that of mosquitto_sub.
    for topic in ("a/1", "a/2", "a/3", "b/1", "c"):
        broker.publish(topic, "on", headers=RETAIN)
    assert broker.cli("sub", "--remove-retained", "--retained-only").returncode == 2
    assert broker.cli("sub", "-t", "a/#", "--remove-retained", "-C", "1", "-v").stdout == "a/1 on\n"
    assert broker.cli("sub", "-t", "a/#", "--remove-retained", "--retained-only", "-v").stdout == "a/2 on\na/3 on\n"
    assert broker.cli("sub", "-t", "b/#", "--remove-retained", "--retained-only", "-R").stdout == ""
    assert retained_topics(broker) == ["c"]


def test_delayed_messages_are_listed_and_cancelled(broker):
    # Broken if the pages lose or repeat a message, or a restart brings a cancelled one back.
    def listed(*options):
        return [json.loads(line)["id"] for line in broker.cli("delayed", "--json", *options).stdout.splitlines()]
    ids = publish_lines(broker, ({"topic": f"t/{i}", "body": "x", "delay": f"{3000 - i}h"} for i in range(2500)))
    assert listed() == ids[::-1]
    assert broker.cli("delayed", "--topic", "t/5").stdout.split()[-3:] == [ids[5], "1", "t/5"]
    assert broker.cli("delayed", "--cancel", ids[0], "--cancel", ids[1]).returncode == 0
    assert "not_found" in broker.cli("delayed", "--cancel", ids[0]).stderr
    assert broker.http("DELETE", "/delayed/t").status == broker.http("GET", "/delayed/t?from=x").status == 400
    broker.restart()
    assert listed() == ids[:1:-1]
