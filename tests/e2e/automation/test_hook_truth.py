"""Tests of hooks on request, and what a broker says about a hook that another one runs."""

import json
import pathlib
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import browser_page, npm
from support.cluster import wait_for
from support.endpoint import Endpoint
from support.hooks import KEYS, NOBODY, SECRETS, hook, reports, send_test, signature, start, write
from support.reloading import reload
from support.rights import ADMIN_LOGIN, ask, authorization, start_closed

pytestmark = pytest.mark.loopback_only


def test_a_test_is_shaped_and_signed_like_a_real_request(cluster):
    endpoint = Endpoint(cluster, lambda request: 204)
    write(cluster, "secret", SECRETS[0])
    options = "when = value() > 9", "body = text('message')", "secret-file = secret"
    broker = start(cluster, hook("h", endpoint.url + "/{2}", *options))
    assert "answered 204" in send_test(broker, "h").stdout
    assert send_test(broker, "h", "--topic", "t/a b", "--body", json.dumps({"message": 'ü"'})).returncode == 0
    first, second = endpoint.requests
    assert (first.path, first.body, first.headers["Hearsay-Test"]) == ("/test", b"This is a test from Hearsay.", "1")
    assert (second.path, second.body.decode()) == ("/a%20b", 'ü"')
    assert first.headers["webhook-signature"] == signature(KEYS[0], first)
    assert first.headers["webhook-id"] != second.headers["webhook-id"]
    assert reports(broker)["h"]["sent"] == 0 and broker.read_all() == []


@pytest.mark.both_engines
def test_an_administrator_sends_a_test_over_http(cluster):
    endpoint = Endpoint(cluster)
    write(cluster, "hearsay.conf", hook("h", endpoint.url))
    broker = start_closed(cluster, "--config", "hearsay.conf")
    for wrong in "{", "[]", '{"topic":1}', '{"body":null}', '{"body":""}', '{"url":"x"}', '{"topic":"a\\r\\nb"}':
        assert broker.http("POST", "/hooks/h/test", wrong, authorization(ADMIN_LOGIN)).status == 400
    assert ask(broker, "POST", "/hooks/h/test", '{"body":"ring"}').json() == {"status": 200}
    assert [request.body for request in endpoint.requests] == [b"ring"]


def test_a_test_that_fails_says_why_and_shows_no_secret(cluster):
    endpoint = Endpoint(cluster, lambda request: 401)
    broker = start(cluster, hook("h", endpoint.url + "/TOKEN/{2}", "body = text('message')"), hook("off", NOBODY))
    assert broker.http("POST", "/hooks/h/test", "").status == 403
    for words, reason in [
        (["h"], "answered 401"),
        (["off"], "could not connect"),
        (["other"], "no hook of this name"),
        (["h", "--body", "{}"], "has no value"),
        (["h", "--topic", "t/.."], "does not fit"),
        (["h", "--topic", "t/#"], "#"),
    ]:
        done = send_test(broker, *words)
        assert done.returncode == 5 and reason in done.stderr and "TOKEN" not in done.stderr
    assert len(endpoint.requests) == 1


def test_a_broker_sends_one_test_at_a_time_which_outlives_its_hook(cluster):
    asked, released = threading.Event(), threading.Event()
    endpoint = Endpoint(cluster, lambda request: (asked.set(), released.wait(30), 200)[-1])
    broker = start(cluster, hook("h", endpoint.url))
    with ThreadPoolExecutor() as pool:
        first = pool.submit(send_test, broker, "h")
        assert asked.wait(10) and "an earlier test" in send_test(broker, "h").stderr
        reload(broker)
        released.set()
        assert "answered 200" in first.result().stdout


def start_pair_that_differs(cluster):
    """Returns the broker that stands by, once it knows that the hook is down at the other one."""
    start(cluster, hook("h", NOBODY + "/TOKEN", "start = earliest"), brokers=2).publish("t/x", "1")

    def knows(broker):
        return reports(broker)["h"].get("runner", {}).get("state") == "down"

    wait_for(lambda: any(map(knows, cluster.brokers)), 30, "the runner's report")
    spare = next(filter(knows, cluster.brokers))
    reload(spare, hook("h", NOBODY + "/OTHER_TOKEN", "start = earliest"), says='the hook "h" differs')
    return spare


@pytest.mark.both_engines
def test_the_status_of_a_spare_shows_the_failure_and_the_difference(cluster):
    spare = start_pair_that_differs(cluster)
    status = spare.cli("status").stdout
    assert all(words in status for words in ("standby", "hook h is down at", "could not connect", '"h" differs'))
    assert "TOKEN" not in status + json.dumps(spare.cluster()) + spare.stderr()


@pytest.fixture(scope="module")
def playwright():
    """A fixture of this scope runs outside the namespace, where npm reaches its registry."""
    npm.install("page")


@pytest.mark.long
def test_the_page_of_a_spare_shows_the_failure_and_the_difference(playwright, cluster, monkeypatch):
    browser = browser_page.browser.__wrapped__()  # the shared one is outside the namespace
    cluster.closers += [browser.stdin.close, browser.wait]
    monkeypatch.setattr(browser_page, "browser", lambda: browser)
    with browser_page.Page(start_pair_that_differs(cluster).url("/")) as page:
        page.wait("#state", "The hook “h” is down at")
        page.wait("#card-connectors.trouble", "Connection refused")
        page.wait("#card-brokers.trouble", "configurations differ")
        page.click("#card-connectors li a")
        page.wait("#connector-list .failing", "down at")
        page.wait("#differences", 'The hook "h" differs')
        page.check()


@pytest.mark.long
def test_a_request_that_has_timed_out_does_not_arrive_when_the_network_is_back(cluster):
    # Broken if the kernel goes on sending an old state, which then arrives after the present one.
    def unsent_bytes():
        rows = [line.split() for line in pathlib.Path("/proc/thread-self/net/tcp").read_text().splitlines()[1:]]
        return sum(int(row[4].split(":")[0], 16) for row in rows if row[2].endswith(f":{endpoint.server_port:04X}"))

    endpoint = Endpoint(cluster)
    broker = start(cluster, hook("h", endpoint.url, "timeout = 2s", "retry = 1h"))
    broker.publish("t/x", "opens the connection")
    wait_for(lambda: reports(broker)["h"]["sent"] == 1, what="the first answer")
    rule = f"pref 1 ipproto tcp dport {endpoint.server_port} blackhole"
    rules = f"rule add pref 2 table local\nrule del pref 0\nrule add {rule}\n"
    subprocess.run(["ip", "-batch", "-"], input=rules, text=True, check=True)
    broker.publish("t/x", "old")
    wait_for(lambda: reports(broker)["h"]["failures"] > 0, what="the timeout")
    wait_for(lambda: unsent_bytes() == 0, what="the kernel to drop the request")
    assert len(endpoint.requests) == 1
