"""Broken if clients can tell engine = jetstream from the embedded one, except as docs/operation/ENGINES.md says.

All tests share three real servers and two brokers; each has topics of its own."""
import base64
import json
import os
import random
import signal
import socket
import urllib.parse
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import mqtt, nats
from support.browser_page import Page
from support.client import Client
from support.cluster import SLOW, Cluster, JsonSocket, free_ports, hearsay, wait_for
from support.cursors import Cursor, strange
from support.jetstream import LINES, by_topic, publish_lines

pytestmark = [pytest.mark.long, pytest.mark.skipif(not nats.IS_INSTALLED, reason=nats.MISSING)]


@pytest.fixture(scope="module")
def world(tmp_path_factory):
    folder = tmp_path_factory.mktemp("jetstream")
    servers, c = nats.Servers(folder, 3), Cluster(folder)
    try:
        servers.start()
        options = servers.options()[:4] + ["--tail-bytes", "256K"]  # 8 streams
        for b in [c.add(port, args=options).start(ready=False) for port in free_ports(2)]:
            b.wait_ready(60)
        c.servers = servers
        yield c
    finally:
        problems = c.close()
        servers.close()
    assert not problems, "\n".join(problems)
    assert not os.path.exists(folder / "hearsay-data"), "a broker stored something"


@pytest.fixture
def a(world):
    return world.brokers[0]


@pytest.fixture
def b(world):
    return world.brokers[1]


def quoted(text):
    return urllib.parse.quote(text, safe="")


def bodies(messages):
    return [m["body"] for m in messages]


def assert_refused(answer, words):
    assert (answer.status, answer.json()["code"]) == (501, "unsupported"), answer
    assert "engine = jetstream" in answer.json()["detail"] and words in answer.json()["detail"], answer


# ---- the mapping


def test_the_streams_have_three_replicas(world, a):
    with nats.Direct(world.servers[0]) as direct:
        names = direct.api("STREAM.NAMES")["streams"]
        logs = [f"{i}{end}" for i in range(8) for end in ("", "-kept")]
        assert sorted(names) == sorted("hearsay-hearsay-" + name for name in logs + ["clients", "records"])
        config = direct.api("STREAM.INFO.hearsay-hearsay-5")["config"]
    assert (config["num_replicas"], config["storage"], config["max_age"]) == (3, "file", 30 * 86400 * 10**9)
    cursor = publish_lines(a, [{"topic": f"spread/{i}", "body": "x"} for i in range(200)])[-1]["cursor"]
    assert len(Cursor(cursor).marks) == 8


def test_any_topic_comes_back_as_it_was(a, b):
    topics = ["odd/" + t for t in ("a b", "a.b", "a/b", "*", ">", "a.*.>", "", "/", "//x/", "=20", "=", "_", "_/_", "%2E",
                                   "ü/日本/🙂", '"\\', "\u00a0", "é" * 254, "/".join("x" * 31))]
    receipts = publish_lines(a, [{"topic": t, "body": t, "retain": True} for t in topics])
    assert {m["topic"]: (m["id"], m["body"]) for m in b.read_all("odd/%23")} == {t: (r["id"], t) for t, r in zip(topics, receipts)}
    for topic in topics:
        assert bodies(b.read_all(quoted(topic))) == [topic]
        assert b.http("GET", "/latest/" + quoted(topic)).body.decode() == topic
    assert [m["topic"] for m in b.http("GET", "/retained/odd/%23").json()["messages"]] == sorted(topics, key=str.encode)
    assert [t["topic"] for t in b.http("GET", "/topics?prefix=odd/").json()["topics"]] == sorted(topics, key=str.encode)


def test_filters_match_as_in_mqtt(a, b):
    topics = ["f", "f/a", "f/b", "f/a/b", "f/a/", "ff", "$f/a"]
    publish_lines(a, [{"topic": t, "body": t} for t in topics * 20])  # enough for the servers to do the filtering
    for filters, want in ((["f/#"], topics[:5]), (["f/+"], ["f/a", "f/b"]), (["f/a/+"], ["f/a/b", "f/a/"]), (["$f/#"], ["$f/a"]),
                          (["f/+/b", "f"], ["f/a/b", "f"]), (["f/a/#", "f/a/b"], ["f/a", "f/a/b", "f/a/"])):
        assert sorted(bodies(b.read_all("&filter=".join(map(quoted, filters))))) == sorted(want * 20), filters
    assert "$f/a" not in bodies(b.read_all("%2B/a"))


def test_headers_and_bytes_are_kept(a, b):
    # The servers look for their own headers anywhere among those of a message.
    tricks = {"Hearsay-Meta-A": "Nats-Rollup: all", "Hearsay-Meta-B": "Nats-Expected-Stream: other", "Hearsay-Meta-C": "=41 \xfc"}
    body = bytes(range(256)) + b"\r\nPUB x 1\r\n"
    receipt = a.publish("bytes", body, headers={"Content-Type": "image/x; a=b", "Content-Encoding": "br", **tricks})
    (m,) = b.read_all("bytes")
    assert (m["id"], m["lamport"], m["origin"]) == (receipt["id"], receipt["lamport"], f"127.0.0.1:{a.port}")
    assert (m["type"], m["encoding"], base64.b64decode(m["body_base64"])) == ("image/x; a=b", "br", body)
    assert m["meta"] == {name[-1].lower(): value for name, value in tricks.items()}
    newest = b.http("GET", "/latest/bytes")
    assert (newest.body, newest.headers["Content-Type"], newest.headers["Hearsay-Id"]) == (body, "image/x; a=b", m["id"])


def test_the_lamport_time_of_a_client_counts_at_all_brokers(a, b):
    ahead = a.publish("clock", "x")["lamport"] + 10**9
    assert a.publish("clock", "y", headers={"Hearsay-Lamport": str(ahead)})["lamport"] > ahead
    wait_for(lambda: b.publish("clock", "z")["lamport"] > ahead)


def test_a_cursor_is_valid_at_every_broker(a, b):
    dice = random.Random(1)
    sent = [(f"hop/{dice.randrange(40)}" if dice.random() < 0.8 else "hop/rare" if i % 50 == 0 else "other", f"{i} " + "x" * 100)
            for i in range(4000)]
    publish_lines(a, [{"topic": t, "body": body} for t, body in sent])
    for topic_filter, want in (("hop/#", [s for s in sent if s[0] != "other"]), ("hop/7", [s for s in sent if s[0] == "hop/7"]),
                               ("+/rare", [s for s in sent if s[0] == "hop/rare"])):
        got, cursor, page = [], "earliest", True
        while page:
            page, cursor = dice.choice((a, b)).poll(topic_filter, cursor, extra=f"&limit={dice.choice((1, 50, 900))}")
            got += [(m["topic"], m["body"]) for m in page]
        assert by_topic(got) == by_topic(want) and want
    a.publish("hop/rare", "new")
    assert bodies(b.poll("+/rare", cursor, wait=20)[0]) == ["new"]


def test_since(a, b):
    publish_lines(a, [{"topic": f"since/{i % 9}", "body": "old"} for i in range(300)])

    def since(time):
        answer = b.http("GET", f"/topics/since/%23?since={time}&wait=0")
        return bodies(answer.json()["messages"]) if answer.status == 200 else []
    wait_for(lambda: since("300ms") == [], 20, "the messages to be older than that")
    assert set(wait_for(lambda: a.publish("since/2", "new") and since("300ms"))) == {"new"}
    assert since("1h")[0] == "old"


def test_a_subscription_begins_now(world, a):
    # This broker follows no stream yet. A message whose notice is still on its way would count as new, hence Hearsay-After.
    options = ["--engine", "jetstream", "--nats", a.cluster()["engine"]["server"]]
    fresh = world.add(free_ports(1)[0], args=options).start(ready=False)
    try:
        fresh.wait_ready(60)
        assert fresh.publish("elsewhere", "x", headers={"Hearsay-After": a.publish("now/x", "before")["cursor"]})["causal"]
        sub = fresh.subscribe("now/#")
        a.publish("now/x", "after")
        sub.wait_count(1)
        assert sub.bodies() == ["after"]
        sub.close()
    finally:
        assert fresh.stop() == 0


def test_streams_of_each_kind(a, b):
    def open_stream(kind):
        s = socket.create_connection((b.ip, b.port), timeout=20)
        s.sendall(f"GET /topics/kinds/%23?cursor=earliest HTTP/1.0\r\nAccept: {kind}\r\n\r\n".encode())
        return s.makefile("rb")
    a.publish("kinds/x", "old")
    sse, lines, sub = open_stream("text/event-stream"), open_stream("application/x-ndjson"), b.subscribe("kinds/#", "earliest")
    writer = JsonSocket(a.port)
    writer.send(*({"type": "publish", "topic": "kinds/x", "message": str(i), "ack": True, "ref": i} for i in range(500)))
    assert [writer.read(30)["ref"] for _ in range(500)] == list(range(500))
    want = ["old"] + [str(i) for i in range(500)]
    for stream in (sse, lines):
        found = (json.loads(line.removeprefix(b"data: "))["body"] for line in stream if b'"body"' in line)
        assert [next(found) for _ in want] == want
        stream.close()
    sub.wait_count(len(want))
    assert sub.bodies() == want
    sub.close()
    writer.close()


def test_a_slow_reader_gets_everything_later(a, b):
    slow = JsonSocket(b.port)
    slow.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
    slow.send({"type": "subscribe", "topic": "slow/#", "ack": True})
    assert slow.read()["type"] == "subscribed"
    sent = [(f"slow/{i % 5}", f"{i} " + "x" * 20000) for i in range(500)]  # far more than sockets and the tail hold
    reads = b.metric("nats_reads_total")
    publish_lines(a, [{"topic": t, "body": body} for t, body in sent])
    assert by_topic((m["topic"], m["message"]) for m in (slow.read(30) for _ in sent)) == by_topic(sent)
    assert b.metric("nats_reads_total") > reads
    slow.close()


def test_many_readers_of_large_messages(a, b):
    # A server drops a client that asks for too much at once.
    publish_lines(a, [{"topic": "light", "body": "x"}] * 2000)
    for _ in range(20):  # small answers, after which the broker asks for more at once
        assert b.poll("light", extra="&limit=10")[0]
    for _ in range(12):
        a.publish("heavy", "x" * 900000)
    connects, readers = b.metric("nats_connects_total"), [JsonSocket(b.port) for _ in range(40)]
    for r in readers:
        r.send({"type": "subscribe", "topic": "heavy", "cursor": "earliest"})
    assert all(len(r.read(60)["message"]) == 900000 for r in readers)
    for r in readers:
        r.close()

    def read_latest():
        answer = b.http("GET", "/latest/heavy", timeout=60)
        # A sanitized broker may need more than the 10 s after which it gives a lookup up.
        if SLOW and answer.status == 503 and "the servers do not answer" in answer.json()["detail"]:
            return None
        assert answer.status == 200, answer.body
        return len(answer.body)

    with ThreadPoolExecutor(80) as pool:
        assert set(pool.map(lambda _: wait_for(read_latest, 120, "the newest message"), range(80))) == {900000}
    assert b.metric("nats_connects_total") == connects


def test_the_newest_and_the_retained_message(a, b):
    assert b.http("GET", "/latest/state/door").status == 404
    retained = a.publish("state/door", "open", headers={"Hearsay-Retain": "1"})
    a.publish("state/door", "a draught")
    newest = b.http("GET", "/latest/state/door")
    assert newest.body == b"a draught"
    for topic_filter in ("state/door", "state/+"):
        (m,) = b.http("GET", f"/retained/{topic_filter}").json()["messages"]
        assert (m["id"], m["body"], m["retain"]) == (retained["id"], "open", True)
    a.publish("state/door", "", headers={"Hearsay-Retain": "1"})
    assert b.http("GET", "/retained/state/%23").json()["messages"] == []
    assert bodies(b.poll("state/door", newest.headers["Hearsay-Cursor"], wait=10)[0])[-1] in ("", "a draught", "open")
    assert [t["messages"] for t in b.http("GET", "/topics?prefix=state/").json()["topics"]] == [3]


def test_long_lists_come_in_parts(a, b):
    topics = [f"many/{i:04}" for i in range(2500)]
    publish_lines(a, [{"topic": t, "body": "x" * 600, "retain": True} for t in topics])
    assert [t["topic"] for t in b.http("GET", "/topics?prefix=many/").json()["topics"]] == topics
    part = b.http("GET", "/topics?prefix=many/&after=many/0007&limit=2").json()
    assert ([t["topic"] for t in part["topics"]], part["total"]) == (topics[8:10], 2500)
    assert b.http("GET", "/topics?after=many/none").status == 404
    got, page, pages = [], {"next": ""}, 0
    while "next" in page:
        page, pages = b.http("GET", "/retained/many/%23?from=" + quoted(page["next"])).json(), pages + 1
        got += [m["topic"] for m in page["messages"]]
    assert got == topics and pages > 1


def test_a_key_makes_a_retry_safe_at_every_broker(a, b):
    key = {"Idempotency-Key": "order 17"}
    first, again = a.publish("orders", "x", headers=key), b.publish("orders", "x", headers=key)
    assert again["duplicate"] and "duplicate" not in first
    assert [again[k] for k in ("id", "lamport", "origin")] == [first[k] for k in ("id", "lamport", "origin")]
    other = b.http("POST", "/topics/orders", b"y", key)
    assert (other.status, other.json()["code"]) == (422, "key_reused")
    assert bodies(a.read_all("orders")) == ["x"]


def test_members_of_a_publish_on_a_json_socket(a):
    # Broken if this engine ignores a key or a delay that comes over a socket.
    s, publish = JsonSocket(a.port), {"type": "publish", "topic": "members", "message": "x", "ack": True}
    s.send(*({**publish, **more} for more in ({"key": "m"}, {"key": "m"}, {"key": "m", "message": "y"},
                                              {"delay": "1h"}, {"acks": "majority"})))
    first, again, other, delayed, copied = (s.read(30) for _ in range(5))
    s.close()
    assert (again["id"], again["duplicate"]) == (first["id"], True)
    assert "with this key" in other["error"] and "error" not in delayed
    assert copied["copies"] >= 2 and "status" not in copied
    assert bodies(a.read_all("members")) == ["x", "x"]


def test_other_programs_may_publish_to_the_streams(world, a):
    sub = a.subscribe("#")
    a.publish("guest", "first")
    with nats.Direct(world.servers[0]) as direct:
        for i in range(8):  # only one of them is the stream of this topic
            assert direct.request(f"hearsay.hearsay.log.{i}.m.guest._", b"second", "Nats-Sequence: 99999999\r\nHearsay: x y =ZZ\r\n")["seq"]
        for rest in ("m.a=2Fb._", "x.guest._", "m.=FF._", "m.=24hearsay.user._", "m"):
            assert direct.request(f"hearsay.hearsay.log.0.{rest}", b"junk")["seq"]
    a.publish("guest", "third")
    wait_for(lambda: "third" in sub.bodies())
    assert sub.bodies() == bodies(a.read_all("guest")) == ["first", "second", "third"]
    assert "junk" not in [m.get("body") for m in a.poll("#", sub.cursor)[0]]
    sub.close()


# ---- MQTT


@pytest.mark.parametrize("version", [mqtt.V311, mqtt.V5])
def test_mqtt_with_clean_sessions(a, b, version):
    home = f"home{version}"
    with mqtt.Client(a, "writer", version) as writer, mqtt.Client(b, "reader", version) as reader:
        writer.publish(f"{home}/door", "open", retain=True)
        writer.publish(f"{home}/lamp", "before")
        assert len(b.read_all(f"{home}/%23")) == 2  # or they might reach b after the subscription, and be new
        assert reader.subscribe(f"{home}/door", 2) == [2]
        m = reader.next()
        assert (m.payload, m.retain) == (b"open", True)
        assert reader.subscribe(f"{home}/+", 2) == [2]
        assert reader.next().payload == b"open"
        for qos in (0, 1, 2):
            writer.publish(f"{home}/lamp", f"qos {qos}", qos)
            m = reader.next()
            assert (m.payload, m.qos, m.retain) == (f"qos {qos}".encode(), qos, False)
        doomed = mqtt.Client(a, "doomed", version, will={"topic": f"{home}/will", "payload": "gone", "qos": 1})
        doomed.drop()
        assert reader.next().payload == b"gone"
        assert reader.got.empty()


def test_mqtt_properties_and_history(a, b):
    said = mqtt.properties("PUBLISH", ContentType="text/x", UserProperty=[("a", "1"), ("a", "2")], CorrelationData=b"\0\xff")
    with mqtt.Client(a) as writer, mqtt.Client(b) as reader:
        for i in range(30):
            writer.publish("past/x", str(i), properties=said)
        assert reader.subscribe("$from/earliest/past/#", 1) == [1]
        writer.publish("past/x", "30", properties=said)
        got = [reader.next() for _ in range(31)]
        writer.publish("past/x", "end")
        assert [m.payload for m in got] + [reader.next().payload] == [str(i).encode() for i in range(31)] + [b"end"]
        p = got[0].properties
        assert (p.ContentType, p.UserProperty, p.CorrelationData) == ("text/x", [("a", "1"), ("a", "2")], b"\0\xff")


def test_an_mqtt_client_has_one_connection(a, b):
    with mqtt.Wire(a) as old, mqtt.Wire(b) as new:
        assert old.connect(b"twin", version=5) == (0, 0)
        connected = a.cluster()["lamport"]
        wait_for(lambda: b.cluster()["lamport"] > connected)
        assert new.connect(b"twin", version=5) == (0, 0)
        first, body = old.read()
        assert (first, body[0]) == (0xE0, 0x98)
        new.send(mqtt.packet(0xC0))
        assert new.read()[0] == 0xD0
    with mqtt.Wire(a) as dropped:
        assert dropped.connect(b"dropped", will=b"wills/dropped") == (0, 0)
    assert [m["topic"] for m in wait_for(lambda: b.read_all("wills/%23"))] == ["wills/dropped"]


# ---- the commands and the page


def test_sections_that_need_the_log_are_refused(tmp_path):
    (tmp_path / "hearsay.conf").write_text('engine = jetstream\nnats = nats://127.0.0.1:1\n[alarm "a"]\ntopic = t\nsilent = 1h\n')
    done = hearsay("broker", "--check-config", "--config", "hearsay.conf", cwd=tmp_path)
    assert done.returncode != 0 and "the engine jetstream has no alarms" in done.stderr


def test_the_commands(world, a, b, tmp_path):
    assert a.cli("publish", "--topic", "cli/a", "one").returncode == 0
    assert a.cli("publish", "--topic", "cli/b", "--retain", "--acks", "majority", "two").returncode == 0
    place = str(tmp_path / "cursor")
    assert "one" in b.cli("subscribe", "--topic", "cli/a", "--from", "earliest", "--count", "1", "--cursor-file", place).stdout
    a.publish("cli/a", "three")
    assert "three" in a.cli("subscribe", "--topic", "cli/a", "--count", "1", "--cursor-file", place).stdout
    assert "cli/b" in b.cli("topics", "--prefix", "cli/").stdout
    exported = b.cli("export", "--topic", "cli/#")
    assert sorted(json.loads(line)["body"] for line in exported.stdout.splitlines()) == ["one", "three", "two"], exported
    wait_for(lambda: world.reachable(b) == 2)
    status = b.cli("status").stdout
    assert "engine       jetstream, connected with" in status and "hearsay-hearsay-7" in status and f":{a.port}" in status, status
    assert b.metric("nats_connected") == 1 and b"hearsay_disk_free_bytes" not in b.http("GET", "/metrics").body


def test_the_page(world):
    a, b = (world.add(port, args=[*world.servers.options(), "--cluster", "page"]).start(ready=False) for port in free_ports(2))
    for broker in (a, b):
        broker.wait_ready(60)
    a.publish("home/hall", "21.5")
    with Page(a.url("/#topics")) as page:
        page.wait("#state", "All 2 brokers are connected")
        page.wait("#tree [role=treeitem]", "21.5")
        page.wait("#tail td", "21.5")
        a.kill()
        b.publish("home/hall", "22.5")
        page.wait("#tail td", "22.5")
        page.open_tab("History")
        page.wait("#search-said", "2 messages")
        page.click("#found a")
        page.wait("#topic-value", "22.5")
        b.publish("home/hall", "23.5")
        page.wait("#topic-value", "23.5")
        page.click("nav >> text=Overview")
        page.wait("#card-alarms", "No alarm")
        page.wait("#card-devices", "No device")
    assert b.stop() == 0


def test_copy_moves_a_cluster_while_both_run(world, a, b, cluster):
    (old,) = cluster.make(1)
    history = [{"topic": f"move/{i % 11}", "body": str(i), "type": "text/x", "meta": {"n": str(i)}, "retain": i < 3} for i in range(1500)]
    publish_lines(old, history)
    command = ("copy", "--from", old.url(), "--to", a.url(), "--topic", "move/#")
    copier = Client(*command, "--follow")
    try:
        copier.wait_err("1500 copied now; 1500 messages are the same at both", 60)
        old.publish("move/new", "while both run")
        assert bodies(b.poll("move/new", wait=30)[0]) == ["while both run"]
        old.kill()
        old.start().publish("move/new", "after a restart")
        wait_for(lambda: len(b.read_all("move/new")) == 2, 60, f"the next message; it said {copier.err}")
    finally:
        code = copier.kill(signal.SIGINT)
    assert code == 0, copier.err
    assert by_topic((m["topic"], m["body"]) for m in b.read_all("move/%23")) == by_topic((m["topic"], m["body"]) for m in old.read_all())
    assert len(b.http("GET", "/retained/move/%23").json()["messages"]) == 3
    assert "0 copied now; 1502 messages are the same" in hearsay(*command, timeout=60).stderr
    back = cluster.add(free_ports(1)[0], args=["--cluster", "back", "--peers", os.devnull]).start()
    assert "1502 copied now; 1502 messages" in hearsay("copy", "--from", b.url(), "--to", back.url(), "--topic", "move/#", timeout=60).stderr


# ---- the differences of docs/operation/ENGINES.md


def test_acks(a):
    assert a.publish("acks0", "x", "?acks=0")["copies"] == 1
    assert bodies(a.poll("acks0", extra="&early=1")[0]) == ["x"]
    assert [a.publish("acks", "x", f"?acks={n}")["copies"] for n in ("majority", "2")] == [2, 2]
    assert json.loads(a.http("POST", "/topics/acks?acks=2", b"x\n", LINES).body)["copies"] == 2
    for n in ("3", "all"):
        assert_refused(a.http("POST", f"/topics/acks?acks={n}", b"y"), "2 of 3 servers")
        assert_refused(a.http("POST", f"/topics/acks?acks={n}", b"y", LINES), "2 of 3 servers")
    assert bodies(a.read_all("acks")) == ["x"] * 3


def test_covered(a, b):
    cursor = "earliest"
    for i in range(100):
        a.publish("fresh", str(i))
        page, cursor = b.poll("fresh", cursor)
        assert bodies(page) == [str(i)]
        assert b.poll("fresh", a.publish("covered", "x")["cursor"], extra="&covered=1")[0] == []


def test_after(a, b):
    for i in range(20):
        cursor = a.publish("after", "question")["cursor"]
        assert b.publish("after", "answer", headers={"Hearsay-After": cursor})["causal"]
    assert publish_lines(b, [{"topic": "after", "body": "line", "after": cursor}])[0]["causal"]
    s = JsonSocket(b.port)
    s.send({"type": "publish", "topic": "after", "message": "socket", "after": cursor, "ack": True})
    assert s.read(30)["causal"]
    s.close()
    assert bodies(a.read_all("after")) == ["question", "answer"] * 20 + ["line", "socket"]
    for marks in strange(1), dict.fromkeys(Cursor(cursor).marks, 1 << 40):  # a deleted stream, and lost messages
        unknown = Cursor(cursor)
        unknown.marks = marks
        assert not b.publish("after", "anyway", headers={"Hearsay-After": unknown.text()})["causal"]


def test_order_within_a_topic(a, b):
    receipts = [a.publish("talk", "first")]
    for i in range(40):
        receipts.append((b, a)[i % 2].publish("talk", str(i), headers={"Hearsay-Lamport": str(receipts[-1]["lamport"])}))
    assert [r["lamport"] for r in receipts] == sorted({r["lamport"] for r in receipts})
    for broker in (a, b):
        assert [m["id"] for m in broker.read_all("talk")] == [r["id"] for r in receipts]


def test_clients_of_other_brokers(a, b):
    # Broken if the clients of another broker seem not to exist, or cannot be disconnected.
    wait_for(lambda: len(b.cluster()["members"]) == 2, what="a heartbeat")
    with mqtt.Wire(a) as w:
        w.connect(b"unwanted")
        assert "unwanted" in b.cli("clients").stdout
        assert b.cli("clients", "end", "unwanted").returncode == 0
        assert w.read() is None


def test_history_is_not_corrected(a):
    assert_refused(a.http("POST", "/renames?from=a&to=b", b""), "cannot be corrected")
    assert_refused(a.http("DELETE", "/series/a?since=1h&until=now"), "cannot be corrected")


def test_no_members_to_manage(a, b):
    assert_refused(a.http("DELETE", f"/cluster/127.0.0.1:{b.port}"), "need not be forgotten")
    assert_refused(a.http("GET", "/peer", headers={"Upgrade": "hearsay-peer/1", "Connection": "Upgrade"}), "no links")


def test_the_servers_limit_the_size(a, b):
    most = (1 << 20) - (50 << 10)
    a.publish("large", "x" * most, headers={"Hearsay-Meta-A": "\xfc" * 7000})
    assert len(b.http("GET", "/latest/large").body) == len(b.read_all("large")[0]["body"]) == most
    answer = a.http("POST", "/topics/large", b"x" * (most + 1))
    assert answer.status == 413 and "max_payload" in answer.json()["detail"], answer
