"""Hooks (docs/reference/HOOKS.md) with real libcurl and real HTTP servers. sim/whole/scenarios/automation/hooks_test.c has the long waits."""

import contextlib
import itertools
import json
import pathlib
import re
import sqlite3
import subprocess
import sys
import threading
import time

import pytest

from support import browser_page, npm
from support.browser_page import PHONE, Page
from support.certificates import make_cert, sign
from support.cluster import ROOT, JsonSocket, clean_env, hearsay, wait_for
from support.endpoint import Endpoint, head
from support.hooks import KEYS, NOBODY, SECRETS, hook, recipe, reports, signature, start, write
from support.house import add_user
from support.reloading import reload

pytestmark = pytest.mark.loopback_only


@pytest.mark.both_engines
def test_a_request_has_the_message_and_its_signatures(cluster):
    certificate = make_cert(cluster.folder, "endpoint")
    endpoint = Endpoint(cluster, certificate=certificate)
    write(cluster, "secret", "\ufeff" + "\r\n".join(SECRETS) + "\r\n\r\n")
    broker = start(cluster, hook("h", endpoint.url.replace("//", "//user:pw@") + "/in/{2}?t={topic}", "secret-file = secret",
                                 f"ca-file = {certificate[0]}", "header = X-Site: 7"))
    broker.publish("other", "not for the hook")
    broker.publish("t/@a b?ü", b"\0\xff", headers={"Content-Type": "image/png", "Hearsay-Meta-Host": "elsewhere"})
    broker.publish("t/empty", b"")
    (request, empty), stored = endpoint.wait(2), broker.poll("t/#")[0][0]
    assert (request.path, request.body, empty.body) == ("/in/%40a%20b%3F%C3%BC?t=t%2F%40a%20b%3F%C3%BC", b"\0\xff", b"")
    headers = dict(request.headers)
    assert abs(int(headers.pop("webhook-timestamp")) - time.time()) < 60
    assert headers == {
        "Host": endpoint.url.split("//")[1], "User-Agent": "Hearsay", "Accept": "*/*", "Authorization": "Basic dXNlcjpwdw==",
        "X-Site": "7", "Content-Type": "image/png", "Content-Length": "2", "Hearsay-Topic": "t/%40a%20b%3F%C3%BC",
        "Hearsay-Id": stored["id"], "Hearsay-Time": stored["time"], "webhook-id": stored["id"],
        "webhook-signature": " ".join(signature(key, request) for key in KEYS)}


@pytest.mark.long
def test_requests_run_in_parallel_and_batches_have_a_size_limit(cluster):
    together = threading.Barrier(4, timeout=20)
    single, batches = Endpoint(cluster, lambda request: 200 + together.wait()), Endpoint(cluster)
    broker = start(cluster)
    assert "libcurl" not in pathlib.Path(f"/proc/{broker.pid}/maps").read_text()
    ids = [broker.publish("t/x", "x" * size)["id"] for size in (200_000, 200_000, 900_000, 1)]
    reload(broker, hook("single", single.url, "parallel = 4", "start = earliest"),
           hook("batches", batches.url, "batch = 10", "start = 1h"))
    assert {request.headers["webhook-id"] for request in single.wait(4)} == set(ids)
    wait_for(lambda: reports(broker)["batches"]["sent"] == 4)
    sent = [[json.loads(line)["id"] for line in request.body.splitlines()] for request in batches.requests]
    assert sum(sent, []) == ids and [ids[2]] in sent
    assert batches.requests[0].headers["Content-Type"] == "application/x-ndjson"


@pytest.mark.long
def test_each_bad_endpoint_gives_one_line_and_holds_up_nothing(cluster):
    assert hearsay("tls", "init", "--dir", "tls", "--host", "localhost", cwd=cluster.folder).returncode == 0
    expired = sign(f"{cluster.folder}/tls", "old", "IP:127.0.0.1", days=-1)[1::2]
    misnamed = sign(f"{cluster.folder}/tls", "misnamed", "DNS:other.invalid")[1::2]
    good = Endpoint(cluster)

    def answers(*pieces, then=None):
        return Endpoint(cluster, lambda request: itertools.chain(pieces, itertools.repeat(then) if then else [])).url

    cases = {
        "refused": (NOBODY, "could not connect: Connection refused"),
        "unknown": ("http://nowhere.invalid", "Could not resolve host"),
        "untrusted": (Endpoint(cluster, certificate=misnamed).url, "unable to get local issuer"),
        "expired": (Endpoint(cluster, certificate=expired).url, "certificate has expired", "ca-file = tls/ca.crt"),
        "misnamed": (Endpoint(cluster, certificate=misnamed).url, "subject name", "ca-file = tls/ca.crt"),
        "password": (answers(b"HTTP/1.1 401 hidden\r\nContent-Length: 6\r\n\r\nhidden"), "answered 401; check the hook's secret"),
        "redirect": (answers(*head(307, f"Location: {good.url}/hidden")), "follows no redirect"),
        "silent": (answers(), "within 100 ms", "timeout = 100ms"),
        "garbage": (answers(b"\x1b[2J hidden\r\n\r\n"), "the answer is not HTTP"),
        "headers": (answers(b"HTTP/1.1 200 OK\r\n", then=b"A: " + b"b" * 999 + b"\r\n"), "headers of the answer are longer"),
        "endless": (answers(b"HTTP/1.1 200 OK\r\n\r\n", then=b"x" * 65536), "accepted a request, but the answer is longer"),
        "later": (answers(*head(503, "Retry-After: 600")), "answered 503"),
        "dated": (answers(*head(429, "Retry-After: Thu, 01 Jan 2037 00:00:00 GMT")), "answered 429"),
        "gone": (answers(*head(410)), "answered 410 Gone"),
    }
    paused = {"later", "dated", "gone"}
    write(cluster, "secret", SECRETS[0])
    broker = start(cluster, hook("good", good.url), *(
        hook(name, url.replace("//", "//hidden:hidden@") + "/hidden?hidden", "header = X-Key: hidden", "secret-file = secret",
             "retry = 10ms", "attempts = 1", *options) for name, (url, _, *options) in cases.items()))
    broker.publish("t/x", "1")
    wait_for(lambda: all(r["sent"] or r["state"] == "paused" or (r["state"] == "down" and r["failures"] > 1)
                         for r in reports(broker).values()), 30)
    broker.publish("t/x", "2")
    good.wait(2)
    assert good.accepted() == ["1", "2"] and not broker.poll("$dead/#")[0]
    assert {name: r["failures"] for name, r in reports(broker).items() if r["state"] == "paused"} == dict.fromkeys(paused, 1)
    for name, (_, words, *_) in cases.items():
        [line] = re.findall(rf"warning.* hook {name}: .*", broker.stderr())
        assert words in line
    shown = broker.stderr() + broker.cli("status").stdout + "".join(
        broker.http("GET", path).body.decode() for path in ("/cluster", "/metrics", "/groups"))
    assert "hidden" not in shown and SECRETS[0][6:] not in shown

    silent = Endpoint(cluster, lambda request: [])
    reload(broker, hook("silent", silent.url, "timeout = 10m"))
    silent.wait(1)
    reload(broker)  # removes a hook in the middle of a request
    assert not reports(broker)


def test_operators_see_an_outage_and_repair_it_with_sighup(cluster):
    endpoint = Endpoint(cluster)
    broker = start(cluster, hook("door", NOBODY))
    broker.publish("t/x", "1")
    broker.publish("t/x", "2")
    wait_for(lambda: (r := reports(broker)["door"])["backlog"] == 2 and r["oldest_ms"] and r["state"] == "down")
    status, metrics = broker.cli("status").stdout, broker.http("GET", "/metrics").body.decode()
    assert re.search(rf"hook +door +{NOBODY} +down +127.0.0.1:{broker.port} +2 .*\nlast error +hook door at .*refused", status), status
    for line in ("up{%s} 0", "down{%s} 1", "backlog{%s} 2", 'last_error_timestamp_seconds{%s,error="could not connect'):
        assert "\nhearsay_connector_" + line % 'kind="hook",name="door"' in metrics
    reload(broker, hook("door", endpoint.url, "parallel = 0"), says="from 1 to 256; the options stay as they are")
    assert reports(broker)["door"]["target"] == NOBODY
    reload(broker, hook("door", endpoint.url))
    assert [request.body for request in endpoint.wait(2)] == [b"1", b"2"]
    wait_for(lambda: "accepts messages again" in broker.stderr())


@pytest.mark.long
@pytest.mark.parametrize("damage", ["body = zeroblob(9)", "key = key || 'x'"], ids=["body", "key"])
def test_a_damaged_group_skips_no_message(cluster, damage):
    endpoint = Endpoint(cluster)
    broker = start(cluster, hook("h", NOBODY))
    broker.publish("t/x", "1")
    wait_for(lambda: reports(broker)["h"]["state"] == "down")
    broker.stop()
    with contextlib.closing(sqlite3.connect(broker.db)) as db, db:
        assert db.execute(f"UPDATE promises SET {damage} WHERE key LIKE 'group/{'_' * 16}'").rowcount == 1
    write(cluster, "hearsay.conf", hook("h", endpoint.url))
    broker.start()
    broker.publish("t/x", "2")
    wait_for(lambda: "2" in endpoint.accepted())
    assert endpoint.accepted() == ["1", "2"] and "hook h: its work group is damaged" in broker.stderr()


@pytest.mark.both_engines
def test_only_an_administrator_removes_the_group_of_a_former_hook(cluster):
    broker = start(cluster, hook("h", NOBODY))
    wait_for(lambda: broker.http("GET", "/groups/hook.h").json().get("hook"))
    with contextlib.closing(JsonSocket(broker.port)) as client:
        client.send({"type": "take", "group": "hook.h"})
        assert client.read()["code"] == "hook_group"
    assert broker.http("DELETE", "/groups/hook.h").status == 409
    reload(broker)
    assert not reports(broker)
    add_user(broker, "boss", role="admin")
    add_user(broker, "reader", subscribe=["#"])
    assert broker.http("DELETE", "/groups/hook.h", headers={"Authorization": "Bearer reader-secret"}).status == 409
    assert broker.http("DELETE", "/groups/hook.h", headers={"Authorization": "Bearer boss-secret"}).status == 200


def test_mistakes_in_a_section_are_named(cluster):
    write(cluster, "plain", "hidden password\n")
    write(cluster, "empty", "\n")
    for text, words in (
            (hook("h", "http://{1}.invalid/hidden"), 'line 3: [hook "h"], url: a placeholder is allowed only in the path'),
            (hook("h", NOBODY, topic="$hearsay/#"), 'line 2: [hook "h"], topic: '),
            (hook("h", NOBODY, "secret-file = hidden"), "secret-file: the file cannot be read"),
            (hook("h", NOBODY, "secret-file = plain"), "line 1 of 'plain': a secret is whsec_"),
            (hook("h", NOBODY, "secret-file = empty"), "'empty' is empty"),
            (hook("h", NOBODY, "header-file = plain"), "write a header as Name: value"),
            (hook("h", NOBODY, "header = content-length: 1"), "controls this header itself"),
            (hook("h", NOBODY, "ca-file = plain"), "has no certificate"),
            (hook("h", NOBODY, "start = soon"), "it must be latest, earliest"),
            (hook("h", NOBODY, "reject-status = 200"), "from 300 to 599"),
            (hook("h", NOBODY + "/{1}", "batch = 2"), "cannot have placeholders"),
            (hook("h", NOBODY, "batch = 1000", "parallel = 3"), "more than 2000"),
            ("".join(hook(f"h{i}", NOBODY) for i in range(65)), "can have 64 hooks")):
        write(cluster, "hearsay.conf", text)
        done = hearsay("broker", "--config", "hearsay.conf", "--check-config", cwd=cluster.folder)
        assert done.returncode == 1 and words in done.stderr and "hidden" not in done.stderr, done.stderr


@pytest.mark.long
def test_the_recipe_for_a_database_survives_kills_of_both_sides(cluster):
    def start_receiver():
        process = subprocess.Popen([sys.executable, f"{ROOT}/examples/hook_to_sqlite.py", "8080", "database.secret", "readings.db"],
                                   cwd=cluster.folder)
        cluster.closers += [process.kill, process.wait]
        return process

    def publish(values):
        answer = broker.http("POST", "/topics/sensors/hall", "".join(f"{v}\n" for v in values), {"Content-Type": "application/x-ndjson"})
        assert answer.body.count(b'"id"') == len(values)

    def rows():
        with contextlib.closing(sqlite3.connect(f"{cluster.folder}/readings.db", timeout=20)) as db:
            return [value for value, in db.execute("SELECT value FROM readings ORDER BY value")]

    write(cluster, "database.secret", SECRETS[0])
    receiver, broker = start_receiver(), start(cluster, recipe("database"))
    publish(range(3000))
    wait_for(lambda: reports(broker)["database"]["sent"] > 0, 30)
    receiver.kill()
    receiver.wait()
    publish(range(3000, 5000))
    broker.kill()
    start_receiver()
    broker.start()
    wait_for(lambda: rows() == list(range(5000)), 40, "each reading once")


@pytest.mark.long
@pytest.mark.both_engines
def test_dead_letters_have_their_reason_and_can_be_sent_again(cluster):
    endpoint = Endpoint(cluster, lambda request: 422)
    broker = start(cluster, hook("door", endpoint.url + "/in/{2}", "attempts = 2", "retry = 10ms"))
    broker.publish("t/x", "refused")
    assert b'"id"' in broker.http("POST", "/topics", '{"topic":"t/..","body":"escapes"}\n', {"Content-Type": "application/x-ndjson"}).body
    letters = wait_for(lambda: len(found := broker.poll("$dead/hook.door/#")[0]) == 2 and found)
    assert {m["body"]: m["meta"]["dead-reason"] for m in letters} == {
        "refused": "the endpoint answered 422", "escapes": "its topic does not fit into the URL's path"}
    assert [request.path for request in endpoint.requests] == ["/in/x"] * 2
    endpoint.answer = lambda request: 200
    reload(broker, hook("door", endpoint.url + "/in?{topic}"))
    assert broker.cli("work", "--group", "hook.door", "--retry-dead").returncode == 0
    assert {request.path for request in endpoint.wait(4)[2:]} == {"/in?t%2Fx", "/in?t%2F.."}


@pytest.mark.long
def test_another_broker_takes_over_after_a_kill(cluster):
    endpoint = Endpoint(cluster, lambda request: 200 if len(endpoint.requests) < 20 else 503)
    start(cluster, hook("h", endpoint.url, "parallel = 4", "ordered-by = 2", "retry = 100ms"), brokers=3)
    cluster.wait_linked()
    for number in range(30):
        for publisher, broker in enumerate(cluster.brokers):
            broker.publish(f"t/{publisher}", f"{publisher} {number}", "" if cluster.servers else "?acks=all")
    wait_for(lambda: next((b for b in cluster.brokers if reports(b)["h"]["state"] == "down"), None), 30).kill()
    endpoint.answer = lambda request: 200
    wait_for(lambda: len(set(endpoint.accepted())) == 90, 60, "all messages")
    for publisher in "012":
        assert [int(body[2:]) for body in dict.fromkeys(endpoint.accepted()) if body[0] == publisher] == list(range(30))


@pytest.fixture(scope="module")
def playwright():
    """A fixture of this scope runs outside the namespace, where npm reaches its registry."""
    npm.install("page")


@pytest.mark.long
def test_the_page_shows_a_hook_that_is_down(playwright, cluster, monkeypatch):
    browser = browser_page.browser.__wrapped__()  # the shared one is outside the namespace
    cluster.closers += [browser.stdin.close, browser.wait]
    monkeypatch.setattr(browser_page, "browser", lambda: browser)
    broker = start(cluster, hook("door", NOBODY + "/hidden"))
    broker.publish("t/x", "1")
    with Page(broker.url("/")) as page:
        page.wait("#state", "The hook “door” is down")
        page.wait("#card-connectors.trouble", "Connection refused")
        page.click("#card-connectors li a")
        page.wait("#connector-list td:nth-child(4)", "1")
        cells = page.texts("#connector-list td")
        assert cells[:3] == ["hook door", "down", NOBODY] and cells[-1].endswith("Connection refused")
        page.check()
        page(f"await page.setViewportSize({json.dumps(PHONE['viewport'])})")
        page.check()


@pytest.mark.long
def test_a_build_without_libcurl(tmp_path):
    # Only one file differs; it is linked before the archives, of which the linker takes what is still missing.
    rules = ("include Makefile\n"
             f"{tmp_path}/client.o: src/io/http_client.c\n\t$(CC) $(ALLFLAGS) -Werror -DHAS_LIBCURL=0 -c -o $@ $<\n"
             f"{tmp_path}/hearsay: {tmp_path}/client.o\n\t$(CC) $(LDFLAGS) -s -o $@ $^ $(call obj_of,cli) $(LINK) $(LIBS)\n")
    subprocess.run(["make", "-s", "-f", "-", f"{tmp_path}/hearsay"], input=rules, cwd=ROOT, env=clean_env(), text=True, check=True)
    for text, code, words in (("", 0, "the options are fine"), (hook("h", NOBODY), 1, "install the package libcurl4-openssl-dev")):
        (tmp_path / "hearsay.conf").write_text(text)
        done = subprocess.run([tmp_path / "hearsay", "broker", "--check-config", "--config", "hearsay.conf"], cwd=tmp_path,
                              env=clean_env(), text=True, capture_output=True)
        assert done.returncode == code and words in done.stderr, done
