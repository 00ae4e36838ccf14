"""No answer and no log line shows the secrets of a hook or a bridge."""

import pathlib

import pytest

from support.bridges import configure, reports, start
from support.cluster import Broker, Cluster, wait_for

pytestmark = pytest.mark.loopback_only

TOKEN = "tok3nofmine"
HOOK = ['[hook "h"]', "topic = t", f"url = http://me:{TOKEN}@127.0.0.1:9/{TOKEN}?key={TOKEN}"]
BRIDGE = ['[bridge "b"]', "out = t"]


def assert_is_hidden(broker: Broker) -> None:
    texts = [broker.http("POST", "/reload", "").body.decode(), broker.stderr()]
    for path in "/cluster", "/config", "/metrics", "/groups", "/refusals", "/sessions":
        texts.append(broker.http("GET", path).body.decode())
    assert [line for text in texts for line in text.splitlines() if TOKEN in line] == []


def test_a_mistake_does_not_show_the_token(cluster: Cluster) -> None:
    broker = start(cluster)
    for lines, reason in (
        ([*HOOK, f"body = json_object('key' '{TOKEN}')"], "syntax error at byte 19 "),
        ([*HOOK, f"body = json_object('key', {TOKEN})"], "no such column"),
        ([*HOOK, f"body = json_object('key', 1{TOKEN})"], "unrecognized token"),
        ([*HOOK, f"body = {TOKEN}(1)"], "no such function"),
        ([*HOOK, f"body = 1 IN {TOKEN}"], "body: "),
        ([*HOOK, f"when = text('key') '{TOKEN}'"], "syntax error"),
        ([*HOOK, f"header = Bearer {TOKEN}"], "Name: value"),
        ([*HOOK, "header = Authorization: Basic", f"{TOKEN}=="], "unknown option"),
        ([*HOOK, f"secret-file = {TOKEN}"], "cannot be read"),
        ([*HOOK, f"header-file = Key: {TOKEN}"], "cannot be read"),
        ([*HOOK, f"timeout = {TOKEN}"], "timeout"),
        ([*HOOK[:2], f"url = 127.0.0.1/{TOKEN}"], "must begin with"),
        ([*BRIDGE, f"url = mqtt://me:{TOKEN}@127.0.0.1"], "credentials"),
        ([*BRIDGE, "url = mqtt://127.0.0.1", f"credentials = me:{TOKEN}"], "cannot read"),
        ([*BRIDGE, "url = mqtt://127.0.0.1", f"password = {TOKEN}"], "unknown option"),
    ):
        configure(broker, *lines)
        assert reason in broker.cluster()["refused_reload"]["problem"]
        assert_is_hidden(broker)


def test_failures_and_changes_do_not_show_the_token(cluster: Cluster) -> None:
    broker = start(cluster, "trace = debug")
    pathlib.Path(broker.folder, "login").write_text(f"me:{TOKEN}\n")
    configure(
        broker,
        "trace = debug",
        *HOOK,
        f"header = Authorization: Bearer {TOKEN}",
        '[hook "fails"]',
        *HOOK[1:],
        f"body = json_extract(body, '{TOKEN}')",
        '[hook "rejected"]',
        "attempts = 1",
        "topic = t",
        f"url = http://127.0.0.1:{broker.port}/topics/u?acks={TOKEN}",
        f"body = '{TOKEN}'",
        *BRIDGE,
        f"url = ws://127.0.0.1:9/{TOKEN}?key={TOKEN}",
        "credentials = login",
    )
    broker.publish("t", "{}")
    wait_for(lambda: all(r.get("last_error") for r in reports(broker).values()), what="the failures")
    wait_for(lambda: broker.read_all("$dead/%23"), what="the dead letter")
    assert TOKEN not in str(broker.read_all("$dead/%23"))
    assert_is_hidden(broker)
    configure(broker, *HOOK, f"body = '{TOKEN}'")
    assert_is_hidden(broker)
