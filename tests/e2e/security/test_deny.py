"""Deny rules hold on every path to a message, and `hearsay user check` names them (SECURITY.md, Deny rules)."""
import json

import pytest

from support.cluster import Cluster, hearsay
from support.raw import Closed
from support.rights import ADMIN_LOGIN, HttpClient, JsonClient, MqttClient, add_user, ask, authorization, start_closed

GUEST = ("guest", "secret-of-guest")
DENIED, ALLOWED = "house/camera/door", "house/lamp"  # the denied topic is the older one, and sorts first


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("deny"))
    one = start_closed(cluster, "--accept-empty", "yes")
    for topic in (DENIED, ALLOWED):
        ask(one, "POST", "/topics/" + topic, "1", Hearsay_Retain="1")
        ask(one, "POST", "/topics/" + topic, "2", Hearsay_Delay="1h")
        ask(one, "POST", "/topics/$dead/g/" + topic, "3")
    ask(one, "POST", "/groups/whole?topic=house/%23")
    add_user(one, "guest", publish=["#", "$again/#"], subscribe=["#", "$dead/#"],
             deny_publish=["+/camera/#"], deny_subscribe=["house/camera/#"])
    yield one
    assert not cluster.close()


def call(broker, method, path, body=None, login=GUEST):
    with HttpClient(broker, login) as client:
        return client.call(method, path, body)


def user(broker, *words):
    return hearsay("user", *words, "--data", broker.data)


@pytest.mark.parametrize("path", [
    "/topics", "/topics?prefix=house", "/topics/%23?cursor=earliest&wait=0", "/topics/house/%23?last=9",
    "/topics/house/%23?order=newest", "/topics?filter=house/+/door&filter=house/+&cursor=earliest&wait=0",
    "/query?q=SHOW+SERIES", "/query?q=SELECT+count(*)+FROM+/./+GROUP+BY+*",
    "/series/house/%23", "/retained/house/%23", "/delayed/house/%23",
    "/topics/$dead/%23?cursor=earliest&wait=0", "/topics/$dead/g/%23?last=9"])
def test_a_wider_read_leaves_out_denied_topics(broker, path):
    assert DENIED.encode() in ask(broker, "GET", path).body
    shown = ask(broker, "GET", path, login=GUEST).body
    assert ALLOWED.encode() in shown and b"camera" not in shown


@pytest.mark.parametrize("method, path", [
    *(("GET", f"/{route}/{DENIED}") for route in ("topics", "latest", "series", "retained", "delayed", "latest/$dead/g")),
    ("POST", "/topics/" + DENIED), ("POST", "/topics/$again/g/" + DENIED),
    ("DELETE", "/retained/" + DENIED), ("DELETE", "/topics/" + DENIED),
    ("GET", "/groups/whole"), ("POST", "/groups/whole/take"), ("DELETE", "/groups/whole")])
def test_a_denied_topic_is_refused(broker, method, path):
    assert call(broker, method, path)[0] == 403


def test_no_other_http_or_json_request_touches_a_denied_topic(broker):
    assert call(broker, "POST", "/groups/mine?topic=house/%23")[0] == 403
    assert b"forbidden" in broker.http("POST", "/topics", json.dumps({"topic": DENIED, "body": "x"}) + "\n",
                                       authorization(GUEST) | {"Content-Type": "application/x-ndjson"}).body
    assert broker.http("POST", "/topics/" + DENIED, "x", authorization(GUEST) | {"Hearsay-Delay": "1s"}).status == 403
    for topic in ("shed/camera", "shed/lamp"):
        ask(broker, "POST", "/topics/" + topic, "1", Hearsay_Retain="1")
    assert ask(broker, "DELETE", "/retained/shed/%23", login=GUEST).json() == {"retained": 1}
    assert b"shed/camera" in ask(broker, "GET", "/retained/shed/%23").body
    with JsonClient(broker, GUEST) as client:
        assert client.call(type="publish", topic=DENIED, message="x", ref=1)["type"] == "error"
        assert client.call(type="subscribe", topic=DENIED, ref=2)["type"] == "error"


@pytest.mark.parametrize("prefix", ["", "$last/9/"])
def test_mqtt_delivers_no_denied_message(broker, prefix):
    with MqttClient(broker, GUEST, "").connect() as guest, MqttClient(broker, ADMIN_LOGIN, "").connect() as admin:
        assert not guest.subscribe(prefix + DENIED) and not guest.subscribe("$share/s/house/#")
        admin.publish("house/camera/yard", "in memory only", retain=True)
        admin.ping()
        assert guest.subscribe(prefix + "house/#")
        for topic in (DENIED, ALLOWED):
            admin.publish(topic, "end" + prefix + ".")
        received = guest.next_message()
        while not received.endswith(f"end{prefix}.".encode()):
            received += guest.next_message()
        assert b"camera" not in received


def test_mqtt_takes_no_denied_publish_or_will(broker):
    with MqttClient(broker, GUEST, "").connect() as guest:
        guest.publish(DENIED, "x", qos=1)
        assert guest.get()[1][2] == 0x87
    with MqttClient(broker, GUEST, "") as guest, pytest.raises(Closed):
        guest.connect(will=(DENIED, "x"))


def test_a_new_rule_ends_the_connection_and_drops_its_will(broker):
    login = add_user(broker, "late", publish=["late/#"])
    with MqttClient(broker, login, "late").connect(will=("late/will", "x")) as client:
        assert user(broker, "set", "late", "--deny-publish", "late/will").returncode == 0
        client.rest()
    ask(broker, "POST", "/topics/late/end", "x", login)
    assert b"late/will" not in ask(broker, "GET", "/topics/late/%23?last=9").body


def test_check_names_the_rule_that_decides(broker):
    add_user(broker, "watch", role="monitor", publish=["to/%c"], deny_subscribe=["$SYS/broker/version"])
    for question, answer in {
        "guest subscribe " + DENIED: "denied: the rule deny-subscribe 'house/camera/#' forbids it",
        "guest subscribe house/#": "partly allowed: the rule subscribe '#' allows it, except for what the rule deny-subscribe",
        "guest publish " + ALLOWED: "allowed: the rule publish '#' allows it",
        "guest publish $x": "denied: no publish rule matches; a rule that begins with #",
        "admin publish a": "allowed: the role admin",
        "watch subscribe $SYS/broker/uptime": "allowed: the role monitor",
        "watch subscribe $SYS/broker/version": "denied: the rule deny-subscribe",
        "watch publish to/7": "denied: no publish rule matches; the user has rules with %c",
        "watch publish to/7 --client-id 7": "allowed: the rule publish 'to/7'",
        "nobody publish a": "denied: there is no such user",
    }.items():
        done = user(broker, "check", *question.split())
        assert done.stdout.startswith(answer) and done.returncode == answer.startswith("denied"), (question, done)
    assert user(broker, "check", "guest", "write", "a").returncode == 2
    for query in ("", "publish=a&subscribe=a", "publish=a/%23", "subscribe=", "publish=%ff", "publish=a&client_id=%zz"):
        assert call(broker, "GET", "/users/guest?" + query, login=ADMIN_LOGIN)[0] == 400


@pytest.mark.parametrize("change", [
    {"role": "admin"}, {"deny-publish": ["a"]}, {"deny_publish": "a"}, {"deny_publish": ["a/#/b"]},
    {"publish": [str(i) for i in range(1001)]}, {"publish": [f"{i:0500}" for i in range(300)]}])
def test_rules_that_cannot_be_kept_are_refused(broker, change):
    assert call(broker, "POST", "/users/guest", json.dumps(change), ADMIN_LOGIN)[0] == 400


def test_a_thousand_rules_survive_a_restart(cluster):
    broker = start_closed(cluster, "--accept-empty", "yes")
    login = add_user(broker, "many")
    rules = [f"--{rule}=%u/{i}/{end}" for i in range(1000) for rule, end in (("publish", "#"), ("deny-publish", "+/key"))]
    assert user(broker, "set", "many", *rules).returncode == 0
    broker.restart()
    assert [call(broker, "POST", "/topics/many/" + end, "x", login)[0] for end in ("999/a", "999/a/key", "1000/a")] == [201, 403, 403]
    assert "DENY PUBLISH" in user(broker, "list").stdout
