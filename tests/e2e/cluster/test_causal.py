"""What cannot come, and publishes after what a client has seen: real brokers, and a peer (peer.py)
that has what the test wants it to have."""

import json
import threading
import time

import pytest

from support.cluster import JsonSocket, hearsay, wait_for
from support.cursors import Cursor, strange
from support.peer import Peer, Stream
from support.raw import Raw, publish, request, request_bytes
from support.reloading import config_file, reload
from support.speed import assert_no_wait, seconds_of

ADDR = ("127.0.0.1", 9)  # below every broker: nobody waits for it to lead
KEEP = ["--retention", "0"]  # what the peer sends is years old
AFTER_WAIT_S = 1  # how long a publish waits for what its cursor has seen
DEFAULT_CAUSAL_WAIT_S = 10


def wait_body(broker, body, timeout=10):
    wait_for(lambda: [m for m in broker.read_all() if m["body"] == body], timeout, body)


# ---- late --------------------------------------------------------------------


@pytest.fixture
def short(cluster):
    """One broker that waits 1 s for what nobody has."""
    return cluster.make(1, args=[*config_file(cluster, "causal-wait = 1s\n"), *KEEP])[0]


def faces(broker):
    """Each way to read, from the beginning: name -> [(body, late)]."""
    seen = {}
    page = broker.http("GET", "/topics/peer/topic?cursor=earliest&wait=0").json()
    seen["poll"] = [(m["body"], m.get("late", False)) for m in page["messages"]]
    n = len(page["messages"])
    for name in ("text/event-stream", "application/x-ndjson"):
        seen[name] = []
        with Raw(broker) as raw:
            raw.send(request_bytes(broker, "GET", "/topics/peer/topic?cursor=earliest",
                                   headers=[("Accept", name)]))
            while len(seen[name]) < n:
                line = raw.line().decode().removeprefix("data: ").strip()
                if line.startswith("{") and "body" in line:
                    m = json.loads(line)
                    seen[name].append((m["body"], m.get("late", False)))
    conn = JsonSocket(broker.port)
    conn.send({"type": "subscribe", "topic": "peer/topic", "cursor": "earliest"})
    got = [conn.read() for _ in range(n)]
    conn.close()
    seen["sockets"] = [(m["message"], m.get("late", False)) for m in got]
    done = hearsay("subscribe", "--host", broker.host, "--port", str(broker.port), "--topic",
                   "peer/topic", "--from", "earliest", "--json", "--count", str(n))
    got = [json.loads(line) for line in done.stdout.splitlines()]
    seen["cli"] = [(m["body"], m.get("late", False)) for m in got]
    return seen


@pytest.mark.long
def test_what_nobody_has_comes_late_once(short, speed_goal):
    # Broken if one lost message held up all that came after it, at each of them anew; or if
    # what comes in good order were called late, or what is late not.
    lost, b, c, d = (Stream() for _ in range(4))
    question = lost.batch("question")
    subscriber = short.subscribe("peer/topic")
    with Peer(short, ADDR).up() as link:
        start = time.monotonic()
        link.push(b.batch("answer", deps={lost.id: 1}), b.batch("and more"))
        subscriber.wait_count(2)
        spent = time.monotonic() - start
        assert 1 <= spent < DEFAULT_CAUSAL_WAIT_S
        speed_goal("seconds for a causal wait of 1 s", spent, 2.5)
        reload(short, "causal-wait = 1h\n")  # A second wait would outlast the test.
        spent, _ = seconds_of(lambda: (link.push(c.batch("another", deps={lost.id: 1})),
                                       subscriber.wait_count(3)))
        speed_goal("seconds for a message that need not wait", spent, 0.5)
        link.push(question, d.batch("a third", deps={lost.id: 1, b.id: 2}))
        subscriber.wait_count(5)
    want = [("answer", True), ("and more", False), ("another", True), ("question", False),
            ("a third", False)]
    assert [(m["message"], m.get("late", False)) for m in subscriber.messages] == want
    subscriber.close()
    assert faces(short) == dict.fromkeys(faces(short), want)
    rows = short.sqlite("select l.body, m.flags & 2 from log l join messages m using (lsn)")
    assert rows == [f"{body}|{2 if late else 0}" for body, late in want]


@pytest.mark.long
def test_a_waiver_outlives_the_process(short, speed_goal):
    # Broken if a restart waited once more for what was given up before it, or forgot on disk
    # what came late.
    lost, b, c = (Stream() for _ in range(3))
    with Peer(short, ADDR).up() as link:
        link.push(b.batch("answer", deps={lost.id: 7}))
        wait_body(short, "answer")
    reload(short, "causal-wait = 1h\n")  # A second wait would outlast the test.
    short.restart()
    with Peer(short, ADDR).up() as link:
        spent, _ = seconds_of(lambda: (link.push(c.batch("another", deps={lost.id: 7})),
                                       wait_body(short, "another")))
        speed_goal("seconds for a message that need not wait", spent, 0.5)
        reload(short, "causal-wait = 1s\n")
        spent, _ = seconds_of(lambda: (link.push(c.batch("a longer one", deps={lost.id: 8})),
                                       wait_body(short, "a longer one")))
        assert spent >= 0.9
    want = [("answer", True), ("another", True), ("a longer one", True)]
    assert faces(short) == dict.fromkeys(faces(short), want)


@pytest.mark.ci
def test_who_has_it_is_waited_for(short):
    # Broken if a message came late while a member said that it has what came before.
    lost, b = Stream(), Stream()
    question = lost.batch("question")
    with Peer(short, ADDR).up() as link:
        link.say_heads({lost.id: 1})
        link.push(b.batch("answer", deps={lost.id: 1}))
        assert link.expect("PULL")
        end = time.monotonic() + 2
        while time.monotonic() < end:
            link.settle()
        assert short.read_all() == []
        link.push(question)
        wait_body(short, "answer")
    assert [m["body"] for m in short.read_all()] == ["question", "answer"]
    assert not any("late" in m for m in short.read_all())


@pytest.mark.long
def test_what_lies_behind_a_hole_is_dropped(short, speed_goal):
    # Broken if batches that can never be stored filled the memory for ever, or if they could
    # not come again.
    def held_back():
        return short.metric("held_back")

    b = Stream()
    one, two = b.batch("one"), b.batch("two")
    with Peer(short, ADDR).up() as link:
        start = time.monotonic()
        link.push(two)
        link.settle()
        wait_for(lambda: held_back() == 0, 10, "it to be dropped")
        spent = time.monotonic() - start
        assert spent > 0.9, "the batch was not held back"
        speed_goal("seconds for a causal wait of 1 s", spent, 2.5)
        link.say_heads({b.id: 2})
        link.expect("PULL")
        link.push(one, two)
        wait_body(short, "two")
    assert [(m["body"], m.get("late")) for m in short.read_all()] == [("one", None), ("two", None)]


# ---- after -------------------------------------------------------------------


def by_http(broker, cursor, body):
    return [publish(broker, "x", body, headers=[("Hearsay-After", cursor)])]


def by_lines(broker, cursor, body):
    status, _, answer = lines(broker, cursor, body)
    assert status == 200, answer
    return [json.loads(line) for line in answer.splitlines()]


def lines(broker, cursor, body):
    with Raw(broker) as raw:
        raw.send(request_bytes(broker, "POST", "/topics/x", f"{body}\n{body} too\n", headers=[
            ("Content-Type", "application/x-ndjson"), ("Hearsay-After", cursor),
            ("Connection", "close")]))
        head, _, rest = raw.rest().partition(b"\r\n\r\n")
    if b"chunked" in head:
        whole = b""
        while rest and (size := int(rest.split(b"\r\n", 1)[0], 16)):
            rest = rest.split(b"\r\n", 1)[1]
            whole, rest = whole + rest[:size], rest[size + 2:]
        rest = whole
    return int(head.split(b" ")[1]), head, rest


def by_socket(broker, cursor, body):
    conn = JsonSocket(broker.port)
    conn.send({"type": "publish", "topic": "x", "message": body, "after": cursor, "ack": True})
    answer = conn.read()
    conn.close()
    return [answer]


FACES = [by_http, by_lines, by_socket]


def publish_without_wait(face, broker, cursor, is_causal):
    """Returns the seconds that the publish took."""
    def measure():
        spent, answers = seconds_of(lambda: face(broker, cursor, "effect"))
        assert {a["causal"] for a in answers} == {is_causal}
        return spent

    return assert_no_wait(AFTER_WAIT_S, measure)


@pytest.fixture
def pair(cluster):
    """A cursor that has seen a message of an origin that is no broker, and the broker that
    lacks it: (broker, cursor, the message's batch)."""
    near, far = cluster.make(2, start=False, args=KEEP)
    far.start()
    seen = Stream()
    batch = seen.batch("cause")
    with Peer(far, ADDR).up() as link:
        link.push(batch)
        wait_body(far, "cause")
        cursor = far.poll("peer/topic")[1]
    far.stop()
    near.start()
    return near, cursor, batch


@pytest.mark.long
@pytest.mark.parametrize("face", FACES)
def test_after_what_is_here(broker, face, speed_goal):
    # Broken if a publish waited for what is here, or said nothing of it.
    cursor = publish(broker, "x", "cause")["cursor"]
    spent = publish_without_wait(face, broker, cursor, True)
    speed_goal("seconds for a message that need not wait", spent, 0.5)


@pytest.mark.long
@pytest.mark.parametrize("face", FACES)
def test_after_what_is_on_its_way(pair, face, speed_goal):
    # Broken if a publish went ahead of its cause though that came 300 ms later.
    broker, cursor, batch = pair
    arrivals = []

    def send_cause():
        link.push(batch)
        wait_body(broker, "cause")
        arrivals.append(time.monotonic())

    with Peer(broker, ADDR).up() as link:
        later = threading.Timer(0.3, send_cause)
        began = time.monotonic()
        later.start()
        spent, answers = seconds_of(lambda: face(broker, cursor, "effect"))
        later.join()
    if min(spent, arrivals[0] - began) > 0.95 * AFTER_WAIT_S:
        pytest.skip("the machine was too slow to deliver the cause while the publish waited")
    speed_goal("seconds for a publish whose cause comes after 0.3 s", spent, 0.9)
    assert [a["causal"] for a in answers] == [True] * len(answers)
    bodies = [m["body"] for m in broker.read_all()]
    assert bodies[:2] == ["cause", "effect"]


@pytest.mark.long
@pytest.mark.parametrize("face", FACES)
def test_after_what_does_not_come(pair, face, speed_goal):
    # Broken if a publish waited for ever, was refused, or passed for one after its cause.
    broker, cursor, batch = pair
    spent, answers = seconds_of(lambda: face(broker, cursor, "effect"))
    assert spent > 0.95
    speed_goal("seconds for a wait of 1 s", spent, 1.5)
    assert [a["causal"] for a in answers] == [False] * len(answers)
    assert broker.read_all()[0]["body"] == "effect"
    if "cursor" in answers[0]:  # it goes on from both, wherever that is
        with Peer(broker, ADDR).up() as link:
            link.push(batch)
            wait_body(broker, "cause")
        path = f"/topics/x?cursor={answers[0]['cursor']}&covered=1&wait=0"
        assert broker.http("GET", path).status in (200, 204)


@pytest.mark.long
def test_what_does_not_come_is_waited_for_once(pair, speed_goal):
    # Broken if a client that moved from a broker that is gone publishes once a second, on its
    # connection or each time anew; or if what comes after all is not waited for any more.
    broker, cursor, batch = pair
    conn = JsonSocket(broker.port)
    one = {"type": "publish", "topic": "x", "message": "m", "after": cursor, "ack": True}

    def many(count):
        for _ in range(count):
            conn.send(one)
        return [conn.read()["causal"] for _ in range(count)]

    spent, causal = seconds_of(lambda: many(1))
    assert 0.95 < spent and causal == [False]
    spent, causal = seconds_of(lambda: many(200) + many(1) + many(1))
    assert causal == 202 * [False]
    speed_goal("seconds for 202 messages that need not wait", spent, 0.5)
    assert_no_wait(AFTER_WAIT_S, lambda: seconds_of(lambda: many(1))[0])
    for face in FACES:
        spent = publish_without_wait(face, broker, cursor, False)
        speed_goal("seconds for a message that need not wait", spent, 0.5)
    with Peer(broker, ADDR).up() as link:
        later = threading.Timer(0.3, link.push, [batch])
        later.start()
        spent, causal = seconds_of(lambda: many(1))
        assert causal == [True] or spent > 0.95, "the publish did not wait for its cause"
        speed_goal("seconds for a publish whose cause comes after 0.3 s", spent, 0.9)
        later.join()
        wait_body(broker, "cause")
        assert many(1) == [True]
    conn.close()


@pytest.mark.long
def test_what_is_sent_together_waits_together(pair, speed_goal):
    # Broken if each of the publishes that stand behind one another waits for a second of its own.
    broker, cursor, batch = pair
    conn = JsonSocket(broker.port)
    lines = []
    for i in range(5):
        after = Cursor(cursor)
        after.marks = strange(1, i)
        lines.append({"type": "publish", "topic": "x", "message": f"{i}", "after": after.text(),
                      "ack": True})

    def send(lines):
        conn.send(*lines)
        return [conn.read()["causal"] for _ in lines]

    spent, causal = seconds_of(lambda: send(lines))
    assert 0.95 < spent < 0.95 * len(lines) * AFTER_WAIT_S and causal == 5 * [False]
    speed_goal("seconds for a wait of 1 s", spent, 1.5)
    lines[0]["after"] = cursor  # what is sent later has a time of its own
    spent, causal = seconds_of(lambda: send(lines))
    assert 0.95 < spent < 0.95 * len(lines) * AFTER_WAIT_S and causal == 5 * [False]
    speed_goal("seconds for a wait of 1 s", spent, 1.5)
    conn.close()


NONSENSE = {"empty": "", "short": "x", "no check": "AAAA", "no base64": "\u00e9", "long": "A" * 5000}


@pytest.mark.parametrize("bad", NONSENSE.values(), ids=NONSENSE)
def test_after_nonsense(broker, bad):
    # Broken if a broken cursor were taken for none, and the order lost in silence.
    status, _, body = request(broker, "POST", "/topics/x", "y",
                              [("Hearsay-After", bad.encode().decode("latin-1"))])
    assert (status, json.loads(body)["code"]) == (400, "bad_cursor"), body
    status, _, body = lines(broker, bad.encode().decode("latin-1"), "y")
    assert (status, json.loads(body)["code"]) == (400, "bad_cursor"), body
    answer = by_socket(broker, bad, "y")[0]
    assert answer["type"] == "error" and answer["error"]
    assert broker.read_all() == []
