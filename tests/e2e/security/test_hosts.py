"""The names by which a broker may be asked for: the option `allowed-hosts`, against DNS rebinding."""
import json

import pytest

from support.cluster import hearsay, wait_for
from support.raw import Raw, request_bytes
from support.rights import ADMIN_LOGIN, ask as ask_as_admin, authorization, start_closed


def ask(broker, host, method="GET", target="/cluster", headers=(), body=None):
    """(status, code) of a request with this Host."""
    data = request_bytes(broker, method, target, body, headers)
    with Raw(broker) as raw:
        raw.send(data.replace(f"Host: {broker.host}:{broker.port}".encode(), f"Host: {host}".encode()))
        status, _, text = raw.answer()
        return status, json.loads(text).get("code") if status >= 400 else None


def test_a_name_that_is_not_listed_is_refused(cluster):
    # Broken if a web page could read a broker by pointing its own name at the broker's address.
    broker = cluster.make(1, args=["--allowed-hosts", "hearsay.example,*.x.org"])[0]
    lines = [("Content-Type", "application/x-ndjson")]
    for method, target, headers, body in (("GET", "/cluster", (), None), ("GET", "/topics/t?wait=0", (), None),
                                          ("POST", "/topics/t", (), "x"), ("POST", "/topics/t", lines, "x\n"),
                                          ("GET", "/nothing", (), None), ("OPTIONS", "/", (), None),
                                          ("DELETE", "/cluster/127.0.0.1:1", (), None)):
        assert ask(broker, "evil.example", method, target, headers, body) == (421, "unknown_host"), target
    for host in ("hearsay.example", "HEARSAY.example:80", "a.x.org", "localhost:1", "127.0.0.1", "[::1]:3000",
                 "10.0.0.7", "", f"{broker.host}:{broker.port}"):
        assert ask(broker, host) == (200, None), host
    assert ask(broker, "evil.example", target="/latest/t")[0] == 421, "nothing was stored"
    assert ask(broker, "localhost", target="/latest/t") == (404, "no_message")
    with Raw(broker) as raw:
        raw.send(b"GET /cluster HTTP/1.1\r\nHost: evil.example\r\n\r\n")
        _, _, text = raw.answer()
        assert "'evil.example'" in json.loads(text)["detail"] and "allowed-hosts" in json.loads(text)["detail"]
        # HTTP/1.0 has no Host, and no browser speaks it.
        raw.send(b"GET /cluster HTTP/1.0\r\n\r\n")
        assert raw.answer()[0] == 200
    assert "does not answer to the name 'evil.example'" in broker.stderr() and "addressed this broker as" not in broker.stderr()


def test_a_page_behind_a_proxy_is_of_the_listed_host(cluster):
    # Broken if a page that a proxy serves beside the broker could read, but not publish.
    broker = cluster.make(1, args=["--allowed-hosts", "hearsay.example"])[0]
    page = [("Origin", "https://hearsay.example")]
    assert ask(broker, "hearsay.example", "POST", "/topics/t", page, "x") == (201, None)
    assert ask(broker, "hearsay.example", "POST", "/topics/t", [("Origin", "https://evil.example")], "x") == \
        (403, "foreign_origin")
    assert ask(broker, "evil.example", "POST", "/topics/t", [("Origin", "https://evil.example")], "x") == \
        (403, "foreign_origin")


@pytest.mark.loopback_only
def test_an_unlisted_name_is_the_same_origin_only_where_a_login_is_required(cluster):
    # Broken if the web UI cannot write under another name of the machine, or a page at a rebound name can.
    broker, name = start_closed(cluster), "raspberrypi.local:3000"
    page, admin = [("Origin", f"http://{name}")], list(authorization(ADMIN_LOGIN).items())
    assert ask(broker, name, "POST", "/topics/t", page + admin, "x") == (201, None)
    assert ask(broker, name, "POST", "/topics/t", page, "x") == (401, "login_required")
    for origin in "http://other.example", "http://raspberrypi.local:3001", "null":
        assert ask(broker, name, "POST", "/topics/t", [("Origin", origin)] + admin, "x") == (403, "foreign_origin")
    for rights in {"publish": ["t/%c"]}, {"subscribe": ["t"]}, {"role": "monitor"}:
        ask_as_admin(broker, "POST", "/users/anonymous", json.dumps({"publish": [], "subscribe": [], "role": ""} | rights))
        assert ask(broker, name, "POST", "/topics/t", page, "x") == (403, "foreign_origin"), rights
    ask_as_admin(broker, "DELETE", "/users/anonymous")
    assert ask(broker, name, "POST", "/topics/t", page, "x") == (403, "foreign_origin")


@pytest.mark.loopback_only
def test_a_refused_name_gets_a_page(cluster):
    # Broken if a login overrides the list, a visitor gets JSON, or the name becomes HTML.
    broker = start_closed(cluster, "--allowed-hosts", "hearsay.example")
    headers = [("Origin", "http://other.example"), *authorization(ADMIN_LOGIN).items()]
    assert ask(broker, "other.example", "POST", "/topics/t", headers, "x") == (421, "unknown_host")
    answer = broker.http("GET", "/", headers={"Host": "a&lt.example", "Accept": "text/html"})
    assert answer.status == 421 and answer.body.startswith(b"<!doctype html>")
    assert b"allowed-hosts" in answer.body and b"a&#38;lt.example" in answer.body


@pytest.mark.parametrize("value", ["*", "x.org", "https://x.org; script-src *", "https://x.org;", "http://[::1]:8123"])
def test_only_origins_may_frame_the_page(value):
    # Broken if the option can let every page in, change the rest of the policy, or be ignored by browsers.
    run = hearsay("broker", "--check-config", "--frame-ancestors", value)
    assert run.returncode == 2 and "frame-ancestors" in run.stderr


def test_without_the_option_it_is_logged_once(broker):
    # Broken if an operator never heard of the option, or a stranger could fill the log.
    for _ in range(3):
        assert ask(broker, "hearsay.example:3000") == (200, None)
    for i in range(100):
        assert ask(broker, f"n{i}.example") == (200, None)
    wait_for(lambda: "no more of them are logged" in broker.stderr())
    said = [x for x in broker.stderr().splitlines() if "addressed this broker as" in x]
    assert sum("'hearsay.example'" in x for x in said) == 1 and len(said) == 32
    assert "allowed-hosts" in said[0]


def test_sighup_reads_it_again(cluster):
    # Broken if an operator had to stop a broker to let a new name in.
    broker = cluster.make(1, start=False)[0]
    broker.args = ["--config", "hosts.conf"]
    conf = f"{broker.folder}/hosts.conf"
    with open(conf, "w") as f:
        f.write("allowed-hosts = one.example\n")
    broker.start()
    assert (ask(broker, "one.example")[0], ask(broker, "two.example")[0]) == (200, 421)
    with open(conf, "w") as f:
        f.write("allowed-hosts = two.example\n")
    broker.process.send_signal(1)
    wait_for(lambda: ask(broker, "two.example")[0] == 200)
    assert ask(broker, "one.example")[0] == 421


def test_brokers_link_whatever_they_call_each_other(cluster):
    # Broken if brokers that know each other by other names than clients use lost each other.
    brokers = cluster.make(2, args=["--allowed-hosts", "hearsay.example"])
    cluster.wait_linked()
    with Raw(brokers[0]) as raw:
        raw.send(b"GET /peer HTTP/1.1\r\nHost: broker-7.internal\r\nConnection: Upgrade\r\n"
                 b"Upgrade: hearsay-peer/1\r\n\r\n")
        assert raw.answer()[0] == 101


@pytest.mark.parametrize("value, says", [
    ("*", "any web page"), ("https://x.org", "without scheme"), ("x.org:3000", "without scheme"), ("a b", "a name like"),
])
def test_nonsense_is_refused_at_the_start(tmp_path, value, says):
    # Broken if a list that can never match, or matches all, were taken for protection.
    run = hearsay("broker", "--allowed-hosts", value, cwd=tmp_path)
    assert run.returncode == 2 and "allowed-hosts" in run.stderr and says in run.stderr
