"""One set of scenarios for the installed clients. All four forms go through a scenario together, each with its topics."""

import base64
import collections
import hmac
import json
import re
import socket
import subprocess
import threading
import time
from pathlib import Path

import pytest

from support import client_packages, groups, lost_answers, proxies, retention, users
from support.certificates import make_cert
from support.cluster import free_ports, hearsay, pause, wait_for
from support.cursors import Cursor, strange
from support.disk import Shim
from support.mixed_cluster import RELEASE_0_4
from support.releases import build
from support.remote_clients import FORMS, Thrown, assert_refused, finish, stored

RETAIN = {"Hearsay-Retain": "1"}


def wait_values(watch, wanted):
    def values():
        return {topic: message["body"] for topic, message in watch.wait_items(1)[-1][0].items()}

    wait_for(lambda: values() == wanted, 30, f"{wanted} from {watch.what}")


def wait_jobs_done(broker):
    wait_for(lambda: all(groups.show(broker, form).get("backlog") == 0 for form in FORMS), 60, "empty backlogs")


@pytest.mark.ci
@pytest.mark.both_engines
def test_messages_arrive_as_they_were_sent(cluster, connect):
    # Broken if a body, a topic or an option changes on its way, or a cursor does not continue after its message.
    clients = connect(*cluster.make(1))
    text, binary = 'ä "\n\u2028😀' * 7000, bytes(range(256)) * 40
    for c in clients:
        topic = f"{c}/ /../a&b=%20?ü"
        for body in text, binary, "":
            assert c.publish(topic, body).value()["copies"] == 1
        c.publish(topic, {"a": [1, None]}, meta={"unit": "°C"}, retain=True, expire="1h").value()
        c.publish(topic.replace(" ", "x"), "a space in a filter is not a wildcard").value()
        reader = c.follow([topic, "other"], cursor="earliest")
        assert reader.bodies(4) == [text.encode(), binary, b"", b'{"a":[1,null]}']
        last = reader.items[3]
        assert (last["topic"], last["type"], last["retain"]) == (topic, "application/json", True)
        assert last["meta"] == {"unit": "°C", "message-expiry": "3600"}
        assert c.follow(topic, cursor=reader.items[2]["cursor"]).wait_items(1)[0]["id"] == last["id"]
        assert c.follow(topic, last=1).wait_items(1)[0]["id"] == last["id"]
        finish([c.close(), reader])


@pytest.mark.ci
@pytest.mark.both_engines
def test_a_publish_without_an_answer_is_repeated_with_its_key(cluster, connect):
    # Broken if a message is stored twice or not at all after half of the receipts were lost.
    [broker] = cluster.make(1)
    bodies = [str(number) for number in range(1100)]
    for c in connect(lost_answers.start(cluster, broker), broker):
        receipts = c.publish_batch([{"topic": c.form, "body": body} for body in bodies]).value()
        assert stored(broker, c.form) == bodies
        assert [r["id"] for r in receipts] == [m["id"] for m in broker.read_all(c.form)]
        assert receipts[999]["duplicate"] and not receipts[0].get("duplicate")


@pytest.mark.long
def test_mistakes_get_errors_that_say_what_to_do(cluster, connect):
    # Broken if a client retries a mistake for ever, or hides which messages are not stored.
    [broker] = cluster.make(1)
    clients = connect(broker)
    assert_refused((c.follow("a/#/b") for c in clients), "bad_filter")
    assert_refused((c.watch("a/#/b") for c in clients), "bad_filter")
    assert_refused((c.follow("a", cursor="nonsense") for c in clients), "bad_cursor")
    assert_refused((c.work("missing", print, concurrency=2) for c in clients), "no_group")
    idle = [c.follow("silent") for c in clients]
    assert_refused((c.request("nobody", "", timeout=0.5) for c in connect(broker)), "no_reply", "serves this topic")
    batch = [{"topic": topic, "body": "x"} for topic in ("good", "bad/#", "good")]
    for error in assert_refused((c.publish_batch(batch) for c in clients), "bad_line", '"bad/#"'):
        assert [draft["topic"] for draft in error.unconfirmed] == ["bad/#"]
    for c in clients:
        assert "such as" in str(c.open(f"127.0.0.1:{broker.port}").error())
        assert "at least one filter" in str(c.follow([]).error())
        assert "at least 1" in str(c.work("g", print, concurrency=0).error())
        assert "one filter" in str(c.watch(["a", "b"]).error())
        assert "ack" in str(c.publish("a", "x", ack=2).error())
        assert "positive number" in str(c.request("a", "x", timeout="1s").error())

    lossy = lost_answers.start(cluster, broker)
    errors = assert_refused((c.publish(c.form, "x") for c in connect(lossy, timeout=0.5)), "unavailable", lossy)
    for c, error in zip(clients, errors):
        c.publish_batch(error.unconfirmed).value()
        assert stored(broker, c.form) == ["x"]
    finish([c.close() for c in clients] + idle)


@pytest.mark.long
def test_messages_that_cannot_have_a_key(cluster, connect):
    # Broken if the key that a client adds makes the broker refuse a live or a delayed message.
    clients = connect(retention.ruled(cluster, *free_ports(1)).start())
    readers = [c.follow([f"ticks/{c}", f"later/{c}"], since="1h") for c in clients]
    finish(c.publish(f"later/{c}", "delayed", delay="100ms") for c in clients)
    for c, reader in zip(clients, readers):
        reader.wait_items(1)
        assert not c.publish(f"ticks/{c}", "live").value().get("id")
        assert reader.bodies(2) == [b"delayed", b"live"] and reader.items[1]["cursor"]
    assert_refused((c.publish("ticks/a", "x", key="mine") for c in clients), "not_stored")


@pytest.mark.long
def test_a_gap_is_never_silent(cluster, connect):
    # Broken if a reader skips removed messages without telling its program.
    [broker] = cluster.make(1, args=retention.SHORT)
    start, gone, _ = (broker.publish("news", body) for body in "abc")
    retention.wait_expired(broker, gone)
    for c in connect(broker):
        assert_refused([c.follow("#", cursor=start["cursor"])], "gap", gone["id"])
        gaps = []
        reader = c.follow(c.form, cursor=start["cursor"], on_gap=gaps.append)
        assert tuple(wait_for(lambda: gaps, 30)[0][:2]) == retention.place(gone)
        broker.publish(c.form, "after the gap")
        assert reader.bodies(1) == [b"after the gap"]


@pytest.mark.long
def test_a_long_cursor(cluster, connect):
    # Broken if a reader cannot resume with a cursor that fits neither a URL nor the limit for messages.
    [broker] = cluster.make(1, args=["--max-message", "4096"])
    cursor = Cursor(broker.publish("news", "read already")["cursor"])
    cursor.marks.update(strange(3000))
    broker.publish("news", "one")
    readers = [c.follow("news", cursor=cursor.text()) for c in connect(broker)]
    assert all(len(reader.wait_items(1)[0]["cursor"]) > 50_000 for reader in readers)
    broker.restart().publish("news", "two")
    assert all(reader.bodies(2) == [b"one", b"two"] for reader in readers)
    assert "filter is missing" in broker.http("POST", "/read", "").json()["detail"]


@pytest.mark.long
def test_tls_and_logins(cluster, connect, drivers):
    # Broken if a client cannot log in over TLS, or accepts a certificate that nobody has told it to trust.
    cert, key = drivers.trusted
    other_cert, other_key = make_cert(cluster.folder, "other")
    ports = free_ports(2)
    broker = cluster.add(ports[0], args=["--tls-cert", cert, "--tls-key", key, "--require-login", "yes"]).start()
    cluster.add(ports[1], args=["--tls-cert", other_cert, "--tls-key", other_key]).start()
    users.add(broker, "ann", hash=users.digest("sécret:1"), publish=["ann/#"])
    trusted, untrusted = (f"https://127.0.0.1:{port}" for port in ports)
    login = {"user": "ann", "password": "sécret:1"}
    clients = connect(trusted, forms=FORMS[:3], tls=cert, **login) + connect(broker, forms=["chromium"], **login)
    finish(c.publish("ann/a", "x") for c in clients)
    assert_refused((c.publish("bob/a", "x") for c in clients), "forbidden")
    assert_refused((c.request("ann/a", "x") for c in clients), "forbidden", "replies/")
    assert_refused((c.follow("a") for c in connect(broker, token="wrong")), "login_refused", "user and password")
    assert_refused((c.publish("a", "x") for c in connect(untrusted, timeout=1)), "unavailable", "certificate")


@pytest.mark.long
def test_tokens_that_expire(cluster, connect):
    # Broken if a reader or a publish ends with its token, or with one failure of the service that issues tokens.
    secret = b"s" * 32

    def sign(seconds):
        rights = {"publish": ["#"], "subscribe": ["#"]}
        claims = {"iss": "shop", "aud": "hearsay", "sub": "ann", "exp": int(time.time()) + seconds, "rights": rights}
        text = b".".join(
            base64.urlsafe_b64encode(json.dumps(x).encode()).strip(b"=") for x in ({"alg": "HS256"}, claims)
        )
        return (text + b"." + base64.urlsafe_b64encode(hmac.digest(secret, text, "sha256")).strip(b"=")).decode()

    def issuer():
        lifetimes = iter([None, 3])

        def issue():
            if seconds := next(lifetimes, 600):
                return sign(seconds)
            raise Thrown("Error", "the issuer is down")

        return issue

    Path(cluster.folder, "secret").write_bytes(secret)
    section = '[jwt "shop"]\nissuer = shop\naudience = hearsay\nsecret-file = secret\nrights-claim = rights\n'
    broker = retention.ruled(cluster, *free_ports(1), section).start()
    writers, clients = ([connect(broker, forms=[form], token=issuer())[0] for form in FORMS] for _ in range(2))
    readers = [c.follow(c.form, cursor="earliest") for c in clients]
    finish(c.publish(c.form, "before") for c in writers)
    assert all(reader.wait_items(1) for reader in readers)
    expiring = sign(3)
    assert_refused((c.follow("a") for c in connect(broker, token=lambda: expiring)), "login_refused")
    finish(c.publish("large", "x" * 2_000_000) for c in writers)
    finish(c.publish(c.form, "after") for c in writers)
    assert all(reader.bodies(2) == [b"before", b"after"] for reader in readers)


@pytest.mark.ci
@pytest.mark.both_engines
def test_a_worker_does_not_lose_a_topic_in_silence(cluster, connect):
    # Broken if a worker starts although its group lacks one of its topics.
    [broker] = cluster.make(1)
    assert broker.http("POST", "/groups/g?topic=a").status == 200
    for c in connect(broker):
        for topics in ["a", "b"], ["b", "a"]:
            assert c.work("g", lambda job: None, topic=topics).error().code == "other_topic"


@pytest.mark.long
@pytest.mark.both_engines
def test_the_results_of_jobs(cluster, connect):
    # Broken if a handler's error is not retried, counts wrongly, or does not reach the dead letter.
    [broker] = cluster.make(1)
    attempts = collections.defaultdict(list)

    def handle(job):
        attempts[job["topic"]].append(job["attempt"])
        kind = job["topic"].split("/")[1]
        if kind in ("Error", "FinalFailure"):
            raise Thrown(kind, "no such user: ä & b")
        if kind == "RetryLater" and len(attempts[job["topic"]]) == 1:
            raise Thrown(kind, "50ms")

    wanted = {"fine": [1], "Error": [1, 2], "FinalFailure": [1], "RetryLater": [1, 1]}
    for c in connect(broker):
        c.publish_batch([{"topic": f"{c}/{kind}", "body": ""} for kind in wanted]).value()
        c.work(c.form, handle, topic=f"{c}/#", start="earliest", attempts=2, retry="100ms")
    wait_for(lambda: len(broker.read_all("$dead/%23")) == 2 * len(FORMS), 60, "the dead letters")
    wait_jobs_done(broker)
    assert attempts == {f"{form}/{kind}": counts for form in FORMS for kind, counts in wanted.items()}
    for letter in broker.read_all("$dead/%23"):
        assert re.fullmatch(r"(Error|Exception|FinalFailure): no such user: ä & b", letter["meta"]["dead-reason"])


@pytest.mark.long
@pytest.mark.both_engines
def test_requests_between_all_forms(cluster, connect):
    # Broken if concurrent requests get each other's replies, a server's error is lost, or two servers both reply.
    [broker] = cluster.make(1)
    clients, served = connect(broker), []

    def reverse(request):
        served.append(request["id"])
        if not request["body"]:
            raise Thrown("Error", "nothing to reverse")
        return request["body"][::-1]

    asked = [(c, f"ask/{s}", f"{c} {s} {n}".encode() + b"\xff") for c in clients for s in clients for n in range(2)]
    calls = [c.request(topic, body) for c, topic, body in asked]
    servers = [c.serve(topic, reverse) for c in clients for topic in (f"ask/{c}", "ask/😀/+")]
    assert [reply["body"] for reply in finish(calls)] == [body[::-1] for _, _, body in asked]
    assert_refused((c.request(f"ask/{c}", "") for c in clients), "request_failed", "nothing to reverse")
    by_mqtt = ["mosquitto_rr", "-h", broker.ip, "-p", str(broker.port), "-t", "ask/😀/a", "-e", "mine", "-m", "abc"]
    assert subprocess.check_output(by_mqtt, timeout=60) == b"cba\n"
    finish([c.close() for c in clients] + servers)
    assert len(served) == len(set(served))
    assert len(broker.http("GET", "/groups").json()["groups"]) == len(clients) + 1


@pytest.mark.long
def test_brokers_are_killed_in_turn(cluster, connect):
    # Broken if the loss of a broker costs or repeats a message, stops a worker, or leaves a watch behind.
    brokers = cluster.make(3)
    cluster.wait_linked()
    clients, worked, sent = connect(*brokers), set(), []
    readers = [c.follow(c.form, cursor="earliest") for c in clients]
    watches = [c.watch(c.form) for c in clients]
    for c in clients:
        c.work(c.form, lambda job: worked.add((job["topic"], job["body"])), topic=c.form, start="earliest", lease="2s")
    for victim in brokers:
        for step in range(4):
            sent.append(f"{victim.port} {step}".encode())
            calls = [c.publish(c.form, sent[-1], acks=2, retain=True) for c in clients]
            if step == 1:
                victim.kill()
            finish(calls)
        wait_for(lambda: len(worked) == len(sent) * len(clients), 60, "all jobs")
        victim.start()
        cluster.wait_linked()
    cluster.wait_equal()
    for c, reader, watch in zip(clients, readers, watches):
        # The victim may have stored a publish without telling its peers, so that the repeat became a second copy.
        ids = [message["id"] for message in brokers[0].read_all(c.form)]
        assert sorted(message["id"] for message in reader.wait_items(len(ids))) == sorted(ids)
        assert list({message["key_hash"]: message["body"] for message in reader.items}.values()) == sent
        wait_values(watch, {c.form: brokers[0].http("GET", f"/retained/{c}").json()["messages"][0]["body"].encode()})


@pytest.mark.long
def test_a_broker_that_hangs(cluster, connect):
    # Broken if a client waits for ever on an open connection, or takes too few copies for a success.
    hanging, healthy = cluster.make(2)
    cluster.wait_linked()
    clients = connect(hanging, healthy)
    finish(c.publish(c.form, "before", acks=2) for c in clients)
    readers = [c.follow(c.form, cursor="earliest") for c in clients]
    assert all(reader.wait_items(1) for reader in readers)
    hanging.pause()
    finish(c.publish(c.form, "after") for c in clients)
    assert_refused((c.publish("other", "x", acks=2) for c in clients), "too_few_copies", "only 1")
    assert all(reader.bodies(2) == [b"before", b"after"] for reader in readers)


@pytest.mark.long
@pytest.mark.both_engines
def test_behind_round_robin(cluster, connect):
    # Broken if order, a lease, a result or a reply depends on the next request reaching the same broker.
    brokers = cluster.make(3)
    cluster.wait_linked()
    [port] = free_ports(1)
    lines = ["listen all", "mode http", "maxconn 200", "balance roundrobin", f"bind 127.0.0.1:{port}"]
    lines += [f"server s{b.port} 127.0.0.1:{b.port}" for b in brokers]
    Path(cluster.folder, "haproxy.cfg").write_text("\n".join(lines) + "\n")
    proxy = proxies.Proxy([proxies.program("haproxy"), "-n", "200", "-f", "haproxy.cfg"], cluster.folder, port, None)
    cluster.closers.append(proxy.stop)
    clients, runs = connect(f"http://127.0.0.1:{port}"), []
    bodies = [b"slow", *(b"%d" % number for number in range(6))]
    others_have_run = threading.Event()

    def handle(job):
        runs.append((job["topic"], job["body"]))
        if job["body"] == b"slow":
            others_have_run.wait(90)
            pause(6)  # longer than the lease

    for c in clients:
        c.work(c.form, handle, topic=c.form, start="earliest", lease="5s", concurrency=2)
        c.serve(f"echo/{c}", lambda request: request["body"])
    for body in bodies:
        finish(c.publish(c.form, body) for c in clients)
    wait_for(lambda: len(runs) >= len(bodies) * len(clients), 60, "the jobs beside the slow one")
    others_have_run.set()
    for c in clients:
        assert c.request(f"echo/{c}", "hello").value()["body"] == b"hello"
        assert c.follow(c.form, cursor="earliest").bodies(len(bodies)) == bodies
    wait_jobs_done(brokers[0])
    assert sorted(runs) == sorted((form, body) for form in FORMS for body in bodies)


@pytest.mark.long
def test_a_watch_across_a_partition(cluster, connect):
    # Broken if a watch keeps a value that has lost, or one that was cleared while the watch was at another broker.
    left, right = cluster.make(2, relays=True)
    cluster.wait_linked()
    for name in "limit", "cleared", "same":
        left.publish(f"config/{name}", "1", "?acks=2", RETAIN)
    moving, staying = ([c.watch("config/#") for c in connect(*order)] for order in ((left, right), (right,)))
    for watch in moving + staying:
        assert sorted(watch.wait_items(1)[0][1]) == ["config/cleared", "config/limit", "config/same"]
    for relay in cluster.relays:
        relay.cut()
    wait_for(lambda: cluster.reachable(left) == cluster.reachable(right) == 1, 30, "the partition")
    left.publish("config/limit", "loser", headers=RETAIN)
    right.publish("config/cleared", "", headers=RETAIN)
    right.publish("config/limit", "winner", headers=RETAIN | {"Hearsay-Lamport": "1000"})
    assert all(watch.wait_items(2)[1][0]["config/limit"]["body"] == b"loser" for watch in moving)
    left.kill()
    assert all(sorted(watch.wait_items(3)[2][1]) == ["config/cleared", "config/limit"] for watch in moving)
    for relay in cluster.relays:
        relay.heal()
    left.start().publish("config/healed", "1", headers=RETAIN)
    for watch in moving + staying:
        wait_values(watch, {"config/limit": b"winner", "config/same": b"1", "config/healed": b"1"})
    for c in connect(right):
        messages = c.follow("config/limit", cursor="earliest").wait_items(3)
        assert [message["body"] for message in messages if message["outranked"]] == [b"loser"]


@pytest.mark.long
def test_workers_and_followers_leave_a_slow_disk(cluster, connect):
    # Broken if a worker or follower that keeps getting messages stays at a broker where each sync takes seconds.
    shim = Shim(cluster.folder)
    cluster.closers.append(shim.work)
    fast, slow = cluster.make(2, start=False)
    slow.env = shim.env()
    slow.start(ready=False)
    fast.start()
    slow.wait_ready()
    cluster.wait_coordinator(slow)
    worked = collections.Counter()
    for c in connect(slow, fast):
        c.work(c.form, lambda job, form=c.form: worked.update([form]), topic="t", start="earliest")
    followers = [c.follow("news", cursor="earliest") for c in connect(slow, fast)]
    fast.publish("t", "first")
    wait_for(lambda: len(worked) == len(FORMS), 60, "the first jobs")
    shim.fail("fsync-crawls")
    fast.http("POST", "/topics/t", "job\n" * 100, {"Content-Type": "application/x-ndjson"})
    wait_for(lambda: min(worked.values()) > 100, 120, "jobs that would take 500 s at the slow broker")
    statuses = [slow.http("GET", f"/readyz{query}").status for query in ("", "?for=publishes", "?for=jobs")]
    assert statuses == [200, 200, 503] and "is slow: its disk" in fast.cli("status").stdout
    wait_for(lambda: fast.publish("news", "x") and slow.metric("subscriptions") == 0, 60, "the followers to move")
    assert all(follower.wait_items(1) for follower in followers)


@pytest.mark.long
def test_readers_and_workers_leave_a_full_disk(cluster, connect):
    # Broken if a client stays at a broker that answers but gets no messages, or refuses the last broker that it has.
    ill = retention.ruled(cluster, *free_ports(1), "disk-reserve = 1M\n").start()
    healthy = cluster.add(*free_ports(1), args=["--join", f"127.0.0.1:{ill.port}"]).start()
    cluster.wait_linked()
    healthy.publish("t", "old", "?acks=2&timeout=30s", RETAIN)
    readers = [c.follow("t", cursor="earliest") for c in connect(ill, healthy)]
    watches, worked = [c.watch("t") for c in connect(ill, healthy)], set()
    for c in connect(ill, healthy):
        c.work(c.form, lambda job, form=c.form: worked.add((form, job["body"])), topic="t", start="earliest")
    wait_for(lambda: len(worked) == len(FORMS), 60, "the first jobs")
    wait_jobs_done(healthy)
    assert all(call.wait_items(1) for call in readers + watches)
    Path(cluster.folder, f"{ill.port}.ini").write_text("disk-reserve = 16000G\n")
    assert hearsay("reload", "--port", str(ill.port)).returncode == 0
    wait_for(lambda: ill.http("GET", "/readyz").status == 503, 30, "the full disk")
    healthy.publish("t", "new", headers=RETAIN)
    assert all(c.watch("t").wait_items(1)[0][0]["t"]["body"] == b"new" for c in connect(ill, healthy))
    wait_for(lambda: len(worked) == 2 * len(FORMS), 60, "the second jobs")
    assert all(reader.bodies(2) == [b"old", b"new"] for reader in readers)
    for watch in watches:
        wait_values(watch, {"t": b"new"})
    healthy.kill()
    assert all(c.watch("t").wait_items(1) for c in connect(ill, healthy))


@pytest.mark.long
def test_a_watch_passes_over_an_older_broker(cluster, connect):
    # Broken if a watch ends during a rolling upgrade, or waits for ever although no broker can serve it.
    old, new = cluster.make(2, start=False)
    old.program = build(RELEASE_0_4)
    old.start(ready=False), new.start().publish("t", "1", headers=RETAIN)
    for c in connect(old, new):
        wait_values(c.watch("t"), {"t": b"1"})
    assert_refused((c.watch("t") for c in connect(old)), "older_broker")


@pytest.mark.long
def test_too_few_copies_within_a_short_timeout(cluster, connect):
    # Broken if the client gives up before the broker does, and calls a healthy broker unavailable.
    assert_refused((c.publish("t", "x", acks=2) for c in connect(*cluster.make(1), timeout=4.9)), "too_few_copies")


@pytest.mark.long
def test_a_reply_that_cannot_be_published(cluster, connect):
    # Broken if the caller waits for its timeout, and is then told that no program serves the topic.
    clients = connect(*cluster.make(1, args=["--max-message", "4096"]))
    for c in clients:
        c.serve(c.form, lambda request: "x" * 5000)
    assert_refused((c.request(c.form, "") for c in clients), "request_failed", "max-message")


@pytest.mark.ci
@pytest.mark.parametrize("language", ["javascript", "python"])
def test_a_cancelled_publish_leaves_a_broker_that_hangs(cluster, tmp_path_factory, language):
    # Broken if a program whose own timeout is shorter than the client's never reaches the healthy broker.
    javascript = """
        import {rejects} from "node:assert";
        import {Client} from "hearsay-client";
        const client = new Client(process.argv.slice(1), {onError: () => process.exit(1)});
        await rejects(client.publish("t", "cancelled", {signal: AbortSignal.timeout(200)}), {name: "TimeoutError"});
        await client.publish("t", "stored");
    """
    python = """if True:
        import asyncio, contextlib, hearsay, sys
        async def main():
            async with hearsay.AsyncClient(sys.argv[1:]) as client:
                with contextlib.suppress(TimeoutError):
                    await asyncio.wait_for(client.publish("t", "cancelled"), 0.2)
                await client.publish("t", "stored")
        asyncio.run(main())
    """
    program = {
        "javascript": ["node", "--input-type=module", "-e", javascript],
        "python": [client_packages.PYTHON, "-c", python],
    }
    [healthy], folder = cluster.make(1), client_packages.installed(tmp_path_factory)
    with socket.create_server(("127.0.0.1", 0)) as hanging:
        urls = [f"http://127.0.0.1:{hanging.getsockname()[1]}", healthy.url()]
        env = client_packages.environment(folder)
        done = subprocess.run([*program[language], *urls], cwd=folder, env=env, capture_output=True, timeout=60)
    assert done.returncode == 0 and b"retrying" not in done.stderr, done
    assert stored(healthy, "t") == ["stored"]


@pytest.mark.ci
def test_javascript_refuses_what_it_would_garble(tmp_path_factory):
    # Broken if a Map is published as {}, or if fetch turns a filter into another path.
    program = """
        import {rejects} from "node:assert";
        import {Client} from "hearsay-client";
        const client = new Client(new URL("http://127.0.0.1"), {fetch: () => process.exit(1)});
        for (const body of [new Map(), new Set()]) await rejects(client.publish("t", body), /value for JSON/);
        for (const filter of [undefined, ".."]) await rejects(client.watch(filter).next(), /one filter/);
    """
    folder = client_packages.installed(tmp_path_factory)
    subprocess.run(["node", "--input-type=module", "-e", program], cwd=folder, check=True, timeout=60)


@pytest.mark.ci
def test_javascript_ends_a_call_although_fetch_ignores_its_signal(tmp_path_factory):
    # Broken if a reader or a timeout hangs in Node.js 18, whose fetch loses the signal in a garbage collection.
    program = """
        import {ok, rejects} from "node:assert";
        import {Client} from "hearsay-client";
        const stop = new AbortController();
        let isCancelled = false;
        const silent = new ReadableStream({cancel: () => (isCancelled = true)});
        const answer = async () => (setTimeout(() => stop.abort()), new Response(silent));
        const reader = new Client("http://127.0.0.1", {fetch: answer}).follow("t", {signal: stop.signal});
        ok((await reader.next()).done && isCancelled);
        const stalled = new Client("http://127.0.0.1", {fetch: () => new Promise(() => {}), timeout: 50});
        await rejects(stalled.publish("t", "x"), /no answer/);
    """
    folder = client_packages.installed(tmp_path_factory)
    subprocess.run(["node", "--input-type=module", "-e", program], cwd=folder, check=True, timeout=60)
