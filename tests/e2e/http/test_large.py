"""Messages of up to 16 MiB: docs/reference/HTTP.md."""

import base64
import hashlib
import json
import re
import signal
import socket
import sqlite3
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

from support import mqtt, peer
from support.cluster import BIN, JsonSocket, clean_env, free_ports, hearsay, pause, wait_for
from support.disk import runs_as_root
from support.mixed_cluster import group
from support.peer import parts
from support.releases import build

LARGE = 2 | 32  # capabilities: it takes PART, and bodies of more than 1 MiB
MiB = 1 << 20
MOST = 16 * MiB


def picture(size=MOST, seed=1):
    """Bytes that are no text, and of which no two parts are the same."""
    return hashlib.shake_128(bytes([seed])).digest(size)


def text(size=MOST):
    part = 'line of "text" \\ ä€😀\n'.encode()
    return (part * (size // len(part) + 1))[: size - size % len(part)]


def body_of(message, name="body"):
    coded = message.get(name + "_base64")
    return message[name].encode() if coded is None else base64.b64decode(coded)


def longest_ms(broker):
    said = broker.http("GET", "/metrics").body.decode()
    return 1000 * float(re.search(r"^hearsay_turn_longest_seconds (\S+)$", said, re.M)[1])


class Lines:
    """What a stream of HTTP tells, line by line."""

    def __init__(self, broker, topic, kind):
        self.socket = socket.create_connection(("127.0.0.1", broker.port), timeout=30)
        self.socket.sendall(f"GET /topics/{topic} HTTP/1.0\r\nAccept: {kind}\r\n\r\n".encode())
        self.file = self.socket.makefile("rb")
        self.until(b"\r\n")

    def until(self, begin):
        return next(line for line in self.file if line.startswith(begin))


@pytest.mark.long
@pytest.mark.parametrize("make", [picture, text])
def test_through_http(broker, make):
    # Broken if a camera's picture or a long list of devices is refused, cut or changed.
    body = make()
    receipt = broker.publish("cam", body, headers={"Hearsay-Retain": "1"})
    assert broker.http("GET", "/latest/cam").body == body
    messages, _ = broker.poll("cam")
    assert [(m["id"], body_of(m)) for m in messages] == [(receipt["id"], body)]
    retained = broker.http("GET", "/retained/cam").json()["messages"]
    assert [body_of(m) for m in retained] == [body]
    broker.restart()
    assert broker.http("GET", "/latest/cam").body == body
    assert body_of(broker.poll("cam")[0][0]) == body
    print("longest turn", longest_ms(broker))


def test_beyond_the_limit(broker):
    # Broken if a client learns late, or not at all, that its message is too long.
    answer = broker.http("POST", "/topics/x", b"x" * (MOST + 1))
    assert (answer.status, answer.json()["code"]) == (413, "body_too_large")
    assert "16777216" in answer.json()["detail"]


@pytest.mark.ci
def test_a_lower_limit(cluster, tmp_path):
    # Broken if `max-message` holds for some clients only, or keeps out what other brokers took.
    config = tmp_path / "lower.conf"
    config.write_text("max-message = 2M\n")
    a, b = cluster.make(2)
    a.args += ["--config", str(config)]
    a.restart()
    cluster.wait_linked()

    def answers(body):
        line = json.dumps({"topic": "x", **as_json("body", body)}).encode()
        lines = a.http("POST", "/topics", line, headers={"Content-Type": "application/x-ndjson"}).json()
        plain = a.http("POST", "/topics/x", body)
        objects = JsonSocket(a.port, timeout=30)
        objects.send({"type": "publish", "topic": "x", "ack": True, **as_json("message", body)})
        command = subprocess.run([BIN, "publish", "--port", str(a.port), "--topic", "x"], input=body,
                                 timeout=30, env=clean_env(), capture_output=True)
        with mqtt.Wire(a) as wire:
            wire.connect(b"me", version=5)
            wire.send(mqtt.packet(0x32, mqtt.text(b"x") + b"\0\1\0" + body))
            said = wire.read()[1][2:]
        return (plain.status, plain.json().get("code"), lines.get("status"), lines.get("code"),
                objects.read(timeout=30)["type"], command.returncode, said)

    longer = picture(2 * MiB + 1)
    assert answers(longer) == (413, "body_too_large", 413, "body_too_large", "error", 5, b"\x97")
    assert a.read_all("x") == []
    taken = (201, None, None, None, "ack", 0, b"")
    assert answers(longer[1:]) == taken
    b.publish("y", longer, "?acks=all&timeout=20s")
    assert body_of(a.read_all("y")[0]) == longer
    config.write_text("max-message = 3M\n")
    a.signal(signal.SIGHUP)
    wait_for(lambda: a.http("POST", "/topics/y", longer).status == 201, what="the new limit")
    assert answers(longer) == taken


@pytest.mark.long
@pytest.mark.parametrize("make", [picture, text])
def test_streams(broker, make):
    # Broken if whoever follows a topic live gets a long message cut, or the next one within it.
    sse, ndjson = Lines(broker, "cam", "text/event-stream"), Lines(broker, "cam", "application/x-ndjson")
    objects = JsonSocket(broker.port, timeout=30)
    objects.send({"type": "subscribe", "topic": "cam", "ack": True})
    assert objects.read()["type"] == "subscribed"
    for said in (make(), b"and the next", make()):
        broker.publish("cam", said)
        assert body_of(json.loads(sse.until(b"data: {\"id")[6:])) == said
        assert body_of(json.loads(ndjson.until(b"{\"id"))) == said
        assert body_of(objects.read(timeout=30), "message") == said
    print("longest turn", longest_ms(broker))


def plain(size=MOST):
    """A text in which JSON escapes nothing."""
    return picture(size // 2).hex().encode()


def as_json(name, body):
    if body[:1] in b"l0123456789abcdef":
        return {name: body.decode()}
    return {name + "_base64": base64.b64encode(body).decode()}


@pytest.mark.long
@pytest.mark.parametrize("make", [picture, text, plain])
def test_objects_and_lines(broker, make):
    # Broken if a program that speaks JSON can read a long message and not publish one.
    body = make()
    objects = JsonSocket(broker.port, timeout=30)
    for message in (body, b"behind it", body):
        objects.send({"type": "publish", "topic": "a", "ack": True, **as_json("message", message)})
    for _ in range(3):
        assert objects.read(timeout=30)["type"] == "ack"
    lines = [json.dumps({"topic": "b", **as_json("body", b)}).encode() for b in (body, b"9", body)]
    answer = broker.http("POST", "/topics", b"\n".join(lines),
                         headers={"Content-Type": "application/x-ndjson"})
    assert answer.status == 200 and answer.body.count(b'"id"') == 3
    for topic in "ab":
        assert broker.http("GET", f"/latest/{topic}").body == body
        assert [len(body_of(m)) for m in broker.read_all(topic)][::2] == [len(body)] * 2
    longest = longest_ms(broker)
    print("longest turn", longest)


@pytest.mark.ci
def test_a_text_whose_escapes_are_too_long(broker):
    # Broken if whoever sends a text that JSON makes too long does not learn what to do, or loses what
    # comes behind it.
    body = "\u0001" * (6 * MiB)  # six bytes each
    objects = JsonSocket(broker.port, timeout=30)
    objects.send({"type": "publish", "topic": "a", "message": body, "ack": True, "ref": 1})
    said = objects.read(timeout=30)
    assert said["type"] == "error" and "32 MiB" in said["error"] and "message_base64" in said["error"]
    lines = [json.dumps({"topic": "b", **o}).encode() for o in ({"body": body}, {"body": "behind"})]
    answer = broker.http("POST", "/topics", b"\n".join(lines), headers={"Content-Type": "application/x-ndjson"})
    first, second = (json.loads(line) for line in answer.body.splitlines())
    assert (first["status"], first["code"]) == (413, "body_too_large") and "body_base64" in first["detail"]
    assert "id" in second
    coded = base64.b64encode(body.encode()).decode()
    objects.send({"type": "publish", "topic": "a", "message_base64": coded, "ack": True, "ref": 2})
    assert objects.read(timeout=30)["type"] == "ack"
    assert broker.http("GET", "/latest/a").body == body.encode()


@pytest.mark.ci
def test_who_leaves_while_it_is_read(broker):
    # Broken if a client that is gone takes the broker with it.
    body = json.dumps({"type": "publish", "topic": "a", **as_json("message", picture())}).encode()
    head = (b"POST /topics HTTP/1.1\r\nHost: x\r\nContent-Type: application/x-ndjson\r\n"
            b"Content-Length: %d\r\n\r\n" % (len(body) + 1))
    for begin in (b"", head):
        for wait in (0, 0.01, 0.03, 0.1):
            with socket.create_connection(("127.0.0.1", broker.port), timeout=30) as s:
                s.sendall(begin + body + b"\n")
                pause(wait)
    wait_for(lambda: broker.metric("conns_open") <= 1, what="them to be gone")


@pytest.mark.long
@pytest.mark.parametrize("path", [None, "/mqtt"])
@pytest.mark.parametrize("qos", [0, 1, 2])
def test_mqtt(broker, qos, path):
    # Broken if Home Assistant's pictures and device lists are lost at some QoS or over WebSockets.
    body = picture()
    with mqtt.Client(broker, "reader", path=path) as reader:
        reader.subscribe("cam", qos)
        with mqtt.Client(broker, "writer") as writer:
            writer.publish("cam", body, qos, retain=True)
            writer.publish("cam", b"next", qos)
        assert reader.next(30).payload == body
        assert reader.next(30).payload == b"next"
    with mqtt.Client(broker, "later", path=path) as later:
        later.subscribe("cam", qos)
        assert later.next(30).payload == body
    print("longest turn", longest_ms(broker))


def test_commands(broker, tmp_path):
    # Broken if a file that the broker would take is refused by the command, or comes out otherwise.
    file = tmp_path / "picture"
    file.write_bytes(picture())
    with open(file, "rb") as f:
        done = subprocess.run([BIN, "publish", "--port", str(broker.port), "--topic", "cam"], stdin=f,
                              timeout=30, env=clean_env())
    assert done.returncode == 0
    done = hearsay("subscribe", "--port", str(broker.port), "--topic", "cam", "--from", "earliest",
                   "--count", "1", "--json")
    assert body_of(json.loads(done.stdout)) == file.read_bytes()
    assert broker.http("GET", "/latest/cam").body == file.read_bytes()


# ---- between brokers -------------------------------------------------------


@pytest.mark.long
def test_every_broker_has_it(three):
    # Broken if a large message stays at the broker that took it, or comes late to one that was away.
    a, b, c = three.brokers
    first, second = picture(seed=1), picture(seed=2)
    receipt = a.publish("cam", first, "?acks=all&timeout=20s", headers={"Hearsay-Retain": "1"})
    assert receipt["copies"] == 3
    c.stop()
    b.publish("cam", second)
    b.publish("cam", b"small")
    c.start()
    three.wait_linked()
    three.wait_equal()
    for broker in three.brokers:
        assert [body_of(m) for m in broker.poll("cam")[0]] == [first]
        assert sorted(len(body_of(m)) for m in broker.read_all()) == [5, MOST, MOST]
        assert broker.http("GET", "/retained/cam").json()["messages"][0]["id"] == receipt["id"]
        print("longest turn", longest_ms(broker))


def test_what_one_interface_takes_every_other_one_gives(cluster, tmp_path):
    # Broken if a large message reaches only those who speak like its publisher.
    a, b = cluster.make(2)
    cluster.wait_linked()
    bodies = [picture(MiB + 1, i) for i in range(5)]
    (tmp_path / "picture").write_bytes(bodies[0])
    lines = [Lines(b, "cam", "text/event-stream"), Lines(b, "cam", "application/x-ndjson")]
    objects, wire = JsonSocket(b.port, timeout=30), JsonSocket(a.port, timeout=30)
    objects.send({"type": "subscribe", "topic": "cam", "ack": True})
    assert objects.read()["type"] == "subscribed"
    with mqtt.Client(b, "reader") as reader, mqtt.Client(a, "writer") as writer:
        reader.subscribe("cam", 1)
        with open(tmp_path / "picture", "rb") as f:
            subprocess.run([BIN, "publish", "--port", str(a.port), "--topic", "cam"], stdin=f,
                           timeout=30, env=clean_env(), check=True)
        a.publish("cam", bodies[1])
        line = json.dumps({"topic": "cam", **as_json("body", bodies[2])}).encode()
        said = a.http("POST", "/topics", line, headers={"Content-Type": "application/x-ndjson"})
        assert "id" in said.json()
        wire.send({"type": "publish", "topic": "cam", "ack": True, **as_json("message", bodies[3])})
        assert wire.read(timeout=30)["type"] == "ack"
        writer.publish("cam", bodies[4], 1)
        assert [reader.next(30).payload for _ in bodies] == bodies
    for stream, begin in zip(lines, (b'data: {"id', b'{"id')):
        assert [body_of(json.loads(stream.until(begin).removeprefix(b"data: "))) for _ in bodies] == bodies
    assert [body_of(objects.read(timeout=30), "message") for _ in bodies] == bodies
    assert [body_of(m) for m in b.read_all("cam")] == bodies
    done = hearsay("subscribe", "--port", str(b.port), "--topic", "cam", "--from", "earliest",
                   "--count", "5", "--json")
    assert [body_of(json.loads(said)) for said in done.stdout.splitlines()] == bodies


@pytest.mark.long
@pytest.mark.parametrize("commit", ["6f0c75f", "c33cfb6"])
def test_beside_an_older_release(cluster, commit):
    # Broken if an upgrade broker by broker loses a large message, counts a copy that is none, or ends
    # the older one; or if what it missed does not come to it once it is upgraded.
    old, a, b = group(cluster, build(commit), BIN, BIN)
    body = picture()
    a.publish("cam", b"before")
    answer = a.http("POST", "/topics/cam?acks=all&timeout=15s", body)
    assert (answer.status, answer.json()["copies"]) == (202, 2)
    a.publish("cam", b"after", "?acks=all&timeout=20s")
    cluster.wait_equal()
    assert [body_of(m) for m in old.read_all()] == [b"before", b"after"]
    assert old.sqlite("select length(digest), body from messages where flags = 1") == ["16|"]
    said = a.cli("status").stdout
    assert f"more than 1 MiB do not reach 127.0.0.1:{old.port}" in said
    assert body_of(b.read_all()[1]) == body

    assert old.stop() == 0
    old.binary = BIN
    old.start()
    cluster.wait_linked()
    wait_for(lambda: len(old.read_all()) == 3, 30, "the message that it missed")
    assert body_of(old.read_all()[1]) == body
    assert "do not reach" not in a.cli("status").stdout


@pytest.mark.long
def test_an_upgraded_broker_fetches_what_it_lacks(cluster):
    # Broken if a client is promised a copy that is but a digest, or if large messages that came during
    # an upgrade are missing on a broker until somebody asks for them.
    old, a, b = group(cluster, build("6f0c75f"), BIN, BIN)
    bodies = [picture(MiB + 1, i) for i in range(70)]  # more than are noted at a time
    for i, body in enumerate(bodies[:-1]):
        a.publish(f"cam/{i}", body)
    with ThreadPoolExecutor(1) as pool:
        waits = pool.submit(a.http, "POST", "/topics/cam/last?acks=all&timeout=60s", bodies[-1], timeout=70)
        wait_for(lambda: old.sqlite("select count(*) from messages where flags = 1") == ["70"], 30,
                 "the digests")
        assert old.stop() == 0
        said_before = len(old.stderr())
        old.binary = BIN
        old.start()
        answer = waits.result()
        whole = old.sqlite(f"select seq from messages where length(body) = {MiB + 1} order by 1 desc limit 1")
    assert (answer.status, answer.json()["copies"]) == (201, 3)
    assert whole == [answer.json()["id"].split("-")[-1]], (whole, answer.json())
    wait_for(lambda: old.sqlite("select count(*) from messages where flags = 1") == ["0"], 30, "all of them")
    for i in (0, 68):
        latest = old.http("GET", f"/latest/cam/{i}")
        assert latest.status == 200 and latest.body == bodies[i], latest.status
    assert "cannot be read" not in old.stderr()[said_before:]
    assert old.metric("batches_damaged_total") == old.metric("batches_mended_total") == 0


@pytest.mark.long
def test_an_upgraded_broker_learns_what_was_replaced(cluster, tmp_path):
    # Broken if a broker takes its healthy file for broken, since nobody has the pictures any more that it
    # has digests of; or if who reads during the upgrade is told that others are gone.
    rules = tmp_path / "rules.conf"
    rules.write_text('[topic "door"]\nkeep = 1\n')
    old, a, b = group(cluster, build("6f0c75f"), BIN, BIN)
    for broker in (a, b):
        broker.args += ["--config", str(rules)]
        broker.restart()
    cluster.wait_linked()
    for i in range(4):
        a.publish("door", picture(MiB + 1, i))
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda i: a.publish("cam", picture(MiB + 1, i)), range(66)))
    wait_for(lambda: old.sqlite("select count(*) from messages where flags = 1") == ["70"], 30, "the digests")
    for broker in (a, b):
        broker.restart()  # it serves from its disk
    assert old.stop() == 0
    said_before = len(old.stderr())
    old.binary = BIN
    old.start()
    cluster.wait_linked()
    got, gaps, cursor = 0, [], "earliest"
    while got < 66:
        page = old.http("GET", f"/topics/cam?cursor={cursor}&wait=20", timeout=30).json()
        got, cursor = got + len(page["messages"]), page["cursor"]
        gaps += page["gaps"]
    assert (got, gaps) == (66, [])  # it learns the topic of what was replaced
    wait_for(lambda: old.sqlite("select count(*) from messages where flags = 1") == ["0"], 30, "all of them")
    pause(2)  # who finds damage again after so long takes the file for broken
    assert len(old.read_all()) == 67
    assert "broken" not in old.stderr()[said_before:] and "cannot be read" not in old.stderr()[said_before:]


@pytest.mark.long
def test_back_to_an_older_release(cluster):
    # Broken if a file with a large message cannot be read after it went from 6bad1acc back to 6f0c75f.
    body = picture()
    broker = group(cluster, build("6bad1acc"))[0]
    broker.publish("cam", body, headers={"Hearsay-Retain": "1"})
    broker.publish("x", "small")
    for binary in (build("6f0c75f"), BIN):
        assert broker.stop() == 0
        broker.binary = binary
        broker.start()
        assert body_of(broker.read_all("cam")[0]) == body
        assert broker.http("GET", "/latest/cam").body == body
        broker.publish("x", "on")
    assert [body_of(m) for m in broker.read_all("x")] == [b"small", b"on", b"on"]


def test_a_live_message_is_an_event_without_an_id(cluster, tmp_path):
    # Broken if an empty id makes a browser forget its cursor, so that it misses messages when it reconnects.
    rules = tmp_path / "rules.conf"
    rules.write_text('[topic "cam"]\nstore = no\n')
    [broker] = cluster.make(1, args=["--config", str(rules)])
    sse = Lines(broker, "cam", "text/event-stream")
    sse.until(b"data: {}")
    body = picture(2 * MiB)
    assert broker.http("POST", "/topics/cam", body).status == 200
    name, _, value = sse.until((b"id:", b"data:")).partition(b":")
    assert name == b"data" and body_of(json.loads(value)) == body


@pytest.mark.long
def test_live_topics(cluster, tmp_path):
    # Broken if what is not stored has another limit, or reaches the other brokers' clients cut.
    rules = tmp_path / "rules.conf"
    rules.write_text('[topic "cam/#"]\nstore = no\n')
    a, b = cluster.make(2, args=["--config", str(rules)])
    cluster.wait_linked()
    here, there = (Lines(broker, "cam/1", "application/x-ndjson") for broker in (a, b))
    for seed in range(4):
        body = picture(MOST, seed)
        assert a.http("POST", "/topics/cam/1", body).status == 200
        for lines in (here, there):
            assert body_of(json.loads(lines.until(b'{"stored":false'))) == body


# ---- memory ----------------------------------------------------------------


@pytest.mark.long
def test_a_crowd(broker):
    # Broken if 100 clients that publish and 100 that read large messages at once take the machine's
    # memory, or if some of them, slower than the others, keep these from getting on.
    count, body = 100, picture(2 * MiB)
    slow = [Lines(broker, "cam/0", "application/x-ndjson") for _ in range(20)]
    begun = [socket.create_connection(("127.0.0.1", broker.port)) for _ in range(10)]
    for s in begun:  # a request that comes so slowly that it never ends
        s.sendall(f"POST /topics/x HTTP/1.1\r\nHost: x\r\nContent-Length: {len(body)}\r\n\r\n".encode()
                  + body[: 3 * MiB // 2])
    most = [0]

    def publish(i):
        broker.publish(f"cam/{i}", body, timeout=300)
        most[0] = max(most[0], broker.resident_kib() >> 10)

    def read(i):
        assert broker.http("GET", f"/latest/cam/{i}", timeout=300).body == body
        most[0] = max(most[0], broker.resident_kib() >> 10)

    with ThreadPoolExecutor(count) as pool:
        list(pool.map(publish, range(count)))
        list(pool.map(read, range(count)))
    print(f"most memory {most[0]} MiB, longest turn {longest_ms(broker)} ms")
    assert most[0] < 600
    for one in slow:
        assert body_of(json.loads(one.until(b'{"id'))) == body


# ---- topics of which the newest message counts -----------------------------


@pytest.mark.long
def test_pictures_that_are_replaced(cluster, tmp_path):
    # Broken if a camera fills the disk with pictures that nobody looks at again, or if what goes takes
    # the newest one, another topic or a peer's peace along.
    rules = tmp_path / "rules.conf"
    rules.write_text('[topic "frigate/#"]\nkeep = 1\n')
    cluster.make(2, args=["--config", str(rules)])
    cluster.wait_linked()
    a, b = cluster.brokers
    a.publish("frigate/gate", kept := picture(2 * MiB), headers={"Hearsay-Retain": "1"})
    a.publish("frigate/gate", "closed")
    for i in range(12):
        a.publish("frigate/door", picture(4 * MiB, i), "?acks=all&timeout=20s")
        b.publish("other", f"{i}")
    cluster.wait_equal()
    newest = picture(4 * MiB, 11)
    for broker in (a, b):
        assert broker.http("GET", "/latest/frigate/door").body == newest
        assert broker.sqlite("select kind, count(*) from log where topic = 'frigate/door' group by 1") \
            == ["message|1", "removed|11"]
        used = sum(int(n) * sign for n, sign in zip(broker.sqlite(
            "select page_count from pragma_page_count union all select freelist_count from "
            "pragma_freelist_count"), (1, -1))) * 4096
        assert used < 10 * MiB, used
        broker.restart()
        page = broker.http("GET", "/topics?filter=frigate/%23&cursor=earliest&wait=0").json()
        assert [body_of(m) for m in page["messages"]] == [kept]  # no rule erases a retained message
        page = broker.http("GET", f"/topics?filter=frigate/%23&cursor={page['cursor']}&wait=0").json()
        assert [body_of(m) for m in page["messages"]] == [b"closed", newest]
        assert sum(g["to"] - g["from"] + 1 for g in page["gaps"]) == 11
        retained = broker.http("GET", "/retained/frigate/gate").json()["messages"]
        assert [body_of(m) for m in retained] == [kept]  # though a later one is not retained
    c = cluster.add(free_ports(1)[0], args=["--config", str(rules), "--join", f"127.0.0.1:{a.port}"]).start()
    cluster.wait_linked()
    cluster.wait_equal()
    assert len(c.read_all("other")) == 12
    assert c.http("GET", "/latest/frigate/door").body == newest
    assert all("cannot be read" not in broker.stderr() for broker in cluster.brokers)


# ---- faults ----------------------------------------------------------------


def test_a_body_that_changes_on_the_way(broker):
    # Broken if a large message is stored that is not the one which its origin has sealed.
    stream, body = peer.Stream(), picture(3 * MiB)
    sealed = stream.make(peer.message(body))
    changed = {**sealed, "messages": [peer.message(body[:-1] + b"!")]}
    with peer.Peer(broker, capabilities=LARGE) as link:
        link.up().send(b"".join(parts(changed)))
        assert link.until_closed() == peer.MALFORMED
    assert broker.read_all("peer/topic") == []
    with peer.Peer(broker, capabilities=LARGE) as link:
        link.up().send(b"".join(parts(sealed)))
        wait_for(lambda: broker.read_all("peer/topic"), what="the right one")
    assert body_of(broker.read_all("peer/topic")[0]) == body


@pytest.mark.long
def test_a_link_that_breaks_half_way(cluster):
    # Broken if a transfer that was cut never begins again, or what came of it is taken for the whole.
    a, b = cluster.make(2, relays=True)
    cluster.wait_linked()
    for i in range(3):
        a.publish("cam", picture(MOST, i))
        for relay in cluster.relays:
            relay.cut()
        pause(0.3)
        for relay in cluster.relays:
            relay.heal()
    a.publish("cam", picture(MOST, 3))
    b.kill()  # while it comes
    b.start(ready=False).wait_ready(60)  # it is ready only after the transfer
    cluster.wait_linked(30)
    cluster.wait_equal(60)
    assert [body_of(m) for m in b.read_all()] == [picture(MOST, i) for i in range(4)]


@pytest.mark.long
def test_a_link_that_never_lets_it_through(cluster):
    # Broken if a message that never gets through is sent for ever, and all behind it waits.
    a, b = cluster.make(2, relays=True)
    cluster.wait_linked()
    for relay in cluster.relays:
        relay.most = 6 * MiB
    before = sum(relay.bytes for relay in cluster.relays)
    a.publish("cam", picture(MOST))
    a.publish("x", "small")
    # A reader may wait through the next attempts to send the large message, so the file tells when to count.
    wait_for(lambda: b.sqlite("SELECT body FROM log WHERE topic = 'x'") == ["small"], 30, "what follows it")
    sent = sum(relay.bytes for relay in cluster.relays) - before
    assert sent < 6 * 7 * MiB, f"{sent >> 20} MiB were sent"
    wait_for(lambda: [m["body"] for m in b.read_all("x")] == ["small"], 30, "a reader to pass the large one")
    for relay in cluster.relays:
        relay.most = None
    wait_for(lambda: [body_of(m) for m in b.read_all("cam")] == [picture(MOST)], 60, "the large one")


@pytest.mark.ci
@runs_as_root
def test_a_disk_that_is_too_small(small):
    # Broken if a large message that does not fit takes small ones along, or is acknowledged.
    broker = small(free_ports(1)[0], 80 * MiB, "--disk-reserve", "4M").start()
    stored, statuses = 0, set()
    for i in range(6):
        answer = broker.http("POST", "/topics/cam", picture(MOST, i))
        statuses.add(answer.status)
        stored += answer.status == 201
    assert 0 < stored < 6 and statuses <= {201, 503, 507}, statuses
    wait_for(lambda: broker.http("POST", "/topics/x", b"small").status == 201, 10, "room for a small one")
    assert len(broker.read_all("cam")) >= stored
    broker.restart()
    assert broker.read_all("x")


@pytest.mark.ci
@runs_as_root
def test_a_peer_whose_disk_takes_small_ones_alone(cluster, small):
    # Broken if a large message that a disk has no room for is fetched for ever, keeps small ones
    # from it, or does not come when there is room.
    ports = free_ports(2)
    cluster.write_peers(ports)
    a = cluster.add(ports[0]).start(ready=False)
    b = small(ports[1], 100 * MiB, "--disk-reserve", "4M").start(ready=False)
    for broker in (a, b):
        broker.wait_ready()
    cluster.wait_linked()
    b.disk.eat(leave=24 * MiB)
    a.publish("cam", picture(MOST))
    a.publish("x", "small")
    wait_for(lambda: [m["body"] for m in b.read_all("x")] == ["small"], 15, "what follows it")
    answer = b.http("POST", "/topics/cam", picture(MOST, 2))
    assert (answer.status, answer.json()["code"]) == (507, "disk_full")
    b.publish("x", "small")
    b.disk.give_back()
    wait_for(lambda: [body_of(m) for m in b.read_all("cam")] == [picture(MOST)], 15, "the large one")
    said = b.stderr()
    assert said.count("MiB more are needed for a message of 16.0 MiB") == 1, said
    assert said.count("the disk works again") == 1, said


def keep_one_picture(broker):
    """The newest message of its topic, of which the log has only a gap."""
    broker.publish("cam", picture(MOST), headers={"Hearsay-Retain": "1"})
    for _ in range(15):
        broker.publish("x", "1" * 100000)
    wait_for(lambda: broker.read_all("cam") == [], 60, "retention")


def has_picture(broker):
    return broker.http("GET", "/latest/cam").body == picture(MOST)


@pytest.mark.long
def test_links_that_break_while_a_joiner_gets_what_is_kept(cluster):
    # Broken if the newest message of a topic, which is no longer in the log, is lost with a link.
    a, b = cluster.make(2, relays=True, start=False, args=["--retention-bytes", "1M"])
    a.start(ready=False)
    a.wait_ready(30)
    keep_one_picture(a)
    for relay in cluster.relays:
        relay.most = 6 * MiB
    b.start(ready=False)
    wait_for(lambda: sum(relay.bytes for relay in cluster.relays) > 9 * MiB, 30, "two links")
    for relay in cluster.relays:
        relay.most = None
    wait_for(lambda: has_picture(b), 30, "the picture")


@pytest.mark.long
@runs_as_root
@pytest.mark.parametrize("killed", [False, True])
def test_a_joiner_that_has_no_room_yet_for_what_is_kept(cluster, small, killed):
    # Broken if such a message keeps a joiner from all that follows, or does not come when there is
    # room; also if the joiner was killed meanwhile.
    ports = free_ports(2)
    cluster.write_peers(ports)
    a = cluster.add(ports[0], args=["--retention-bytes", "1M"]).start(ready=False)
    a.wait_ready(30)
    keep_one_picture(a)
    b = small(ports[1], 100 * MiB, "--disk-reserve", "4M")
    b.disk.eat(leave=24 * MiB)
    b.start(ready=False)
    b.wait_ready(30)
    a.publish("y", "now")
    wait_for(lambda: [m["body"] for m in b.read_all("y")] == ["now"], 30, "what follows it")
    assert b.http("GET", "/latest/cam").status == 404
    if killed:
        b.kill()
    b.disk.give_back()
    if killed:
        b.start(ready=False)
        b.wait_ready(30)
    wait_for(lambda: has_picture(b), 30, "the picture")
    assert b.stderr().count("the disk works again") == 1, b.stderr()


@pytest.mark.long
@runs_as_root
def test_a_picture_whose_digest_was_removed_comes_from_the_log_of_a_peer(cluster, small):
    # Broken if a broker that had no room for a retained message keeps the previous one for ever,
    # because its own retention has removed the digest and the peer's retention removes nothing.
    ports = free_ports(2)
    cluster.write_peers(ports)
    a = cluster.add(ports[0]).start(ready=False)
    b = small(ports[1], 100 * MiB, "--disk-reserve", "4M", "--retention-bytes", "1M")
    b.start(ready=False)
    a.wait_ready(30)
    b.wait_ready(30)
    a.publish("cam", "old", headers={"Hearsay-Retain": "1"})
    b.disk.eat(leave=24 * MiB)
    a.publish("cam", picture(MOST), headers={"Hearsay-Retain": "1"})
    a.publish("y", "behind the picture")
    wait_for(lambda: b.http("GET", "/latest/y").status == 200, 30, "what follows the picture")
    for _ in range(15):
        a.publish("x", "1" * 100000)
    wait_for(lambda: b.read_all("y") == [], 60, "retention")
    assert b.http("GET", "/latest/cam").body == b"old"
    b.kill()
    b.disk.give_back()
    b.start(ready=False)
    b.wait_ready(30)
    wait_for(lambda: has_picture(b), 30, "the picture")
    here, there = (broker.http("GET", "/latest/cam").headers for broker in (b, a))
    assert here["Hearsay-Origin"] == there["Hearsay-Origin"]


@pytest.mark.long
def test_a_joiner_that_is_killed_while_it_gets_what_is_kept(cluster):
    # Broken if retained messages of publishers that ended long ago are missing for ever at a broker
    # that was killed while it got them, and lacks nothing else.
    a, b = cluster.make(2, start=False, args=["--retention", "1d"])
    pictures = {f"cam/{i}": picture(4 * MiB, i) for i in range(6)}
    a.start(ready=False)
    a.wait_ready(30)
    for topic, body in pictures.items():
        a.publish(topic, body, headers={"Hearsay-Retain": "1"})
    a.stop()
    with closing(sqlite3.connect(a.db)) as file, file:
        file.execute("update streams set head_ms = head_ms - 8 * 86400000")
        file.execute("update batches set received_ms = received_ms - 8 * 86400000")
    a.start(ready=False)
    a.wait_ready(30)
    wait_for(lambda: a.vector() == {}, 30, "their stream to retire")

    def lacking():
        return [t for t, body in pictures.items() if b.http("GET", f"/latest/{t}").body != body]

    b.start(ready=False)
    b.wait_ready(30)
    b.publish("y", "own")
    a.publish("y", "now")
    wait_for(lambda: len(b.read_all("y")) == 2, 30, "what is new")
    a.pause()
    print(len(lacking()), "are missing")
    b.kill()
    a.resume()
    b.start(ready=False)
    b.wait_ready(30)
    wait_for(lambda: not lacking(), 30, "all pictures")
