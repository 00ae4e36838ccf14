"""Who may do what: every way to a message, for users with and without the right (SECURITY.md)."""
import base64
import hashlib
import http.client
import itertools
import json
import os
import re
import select
import shutil
import socket
import threading
import time

import pytest

from support import cluster as harness
from support.cluster import JsonSocket, is_listening, wait_for
from support.mqtt import V311, V5, Client, properties
from support.raw import Raw
from support.speed import assert_no_wait, seconds_of
from support.users import SECRET, add, basic, change, digest


def add_users(broker):
    add(broker, "all", hash=digest(SECRET["all"]), publish=["#"], subscribe=["#"])
    add(broker, "reader", hash=digest(SECRET["reader"]), subscribe=["a/#"])
    add(broker, "writer", hash=digest(SECRET["writer"]), publish=["a/#"])
    add(broker, "monitor", hash=digest(SECRET["monitor"]), role="monitor")
    add(broker, "admin", hash=digest(SECRET["admin"]), role="admin")
    add(broker, "nothing", hash=digest(SECRET["nothing"]))
    add(broker, "anonymous")


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    c = harness.Cluster(tmp_path_factory.mktemp("access"))
    one = c.make(1, args=["--trace", "debug"])[0]
    for topic in ("a/x", "b/x"):
        one.publish(topic, "old", headers={"Hearsay-Retain": "1"})
    add_users(one)
    yield one
    problems = c.close()
    assert not problems, "\n".join(problems)


def bodies_seen(text):
    """Topics that an answer tells of, in whatever form."""
    return {topic for topic in ("a/x", "b/x") if topic in text}


# ---- every way to publish: True if the broker took the message ----


def http_publish(b, user, topic):
    return b.http("POST", "/topics/" + topic, "x", basic(user)).status == 201


def http_retain(b, user, topic):
    return b.http("POST", "/topics/" + topic, "x", {**basic(user), "Hearsay-Retain": "1"}).status == 201


def http_line(b, user, topic):
    body = json.dumps({"topic": topic, "body": "x"}) + "\n"
    said = b.http("POST", "/topics", body, {**basic(user), "Content-Type": "application/x-ndjson"}).body
    return b'"id"' in said and b'"status":403' not in said


def json_login(b, user):
    conn = JsonSocket(b.port)
    conn.send({"type": "login", "user": user, "password": SECRET[user], "ref": 1})
    assert conn.read() == {"type": "ok", "ref": 1}
    return conn


def json_publish(b, user, topic):
    conn = json_login(b, user)
    conn.send({"type": "publish", "topic": topic, "message": "x", "ack": True})
    said = conn.read()
    conn.close()
    return said["type"] == "ack"


def is_stored(b, topic, text):
    """Older versions of MQTT cannot say no: the message is dropped."""
    return text in {m["body"] for m in b.http("GET", f"/topics/{topic}?cursor=earliest&wait=0",
                                             headers=basic("all")).json()["messages"]}


def mqtt_publish(version, path=None):
    def publish(b, user, topic):
        client = Client(b, version=version, login=(user, SECRET[user]), path=path)
        text = f"{time.monotonic()}"
        client.publish(topic, text)
        client.close()
        return is_stored(b, topic, text)
    return publish


def mqtt_will(b, user, topic):
    client = Client(b, login=(user, SECRET[user]), will={"topic": topic, "payload": "will"})
    client.close()
    return client.code.value == 0


PUBLISH = {"http": http_publish, "retained": http_retain, "lines": http_line, "json": json_publish,
           "mqtt 5": mqtt_publish(V5), "mqtt 3.1.1": mqtt_publish(V311), "websocket": mqtt_publish(V5, "/mqtt"),
           "will": mqtt_will}

# ---- every way to read `filter`: the topics that came ----


def http_read(path, **headers):
    def read(b, user, topic_filter):
        where = path.format(topic_filter.replace("#", "%23"))
        answer = b.http("GET", where, headers={**basic(user), **headers})
        return bodies_seen(answer.body.decode()) if answer.status == 200 else set()
    return read


def http_stream(kind):
    def read(b, user, topic_filter):
        """A stream has no end: what came before a message that each reader of a/x or b/x gets."""
        sock = socket.create_connection((b.host, b.port), timeout=0.4)
        where = topic_filter.replace("#", "%23")
        sock.sendall((f"GET /topics/{where}?cursor=earliest HTTP/1.1\r\nHost: localhost\r\nAccept: {kind}\r\n"
                      f"Authorization: {basic(user)['Authorization']}\r\n\r\n").encode())
        text = b""
        try:
            while piece := sock.recv(1 << 16):
                text += piece
        except TimeoutError:
            pass
        sock.close()
        return bodies_seen(text.decode()) if b" 200 OK" in text else set()
    return read


def json_read(b, user, topic_filter):
    conn, seen = json_login(b, user), set()
    conn.send({"type": "subscribe", "topic": topic_filter, "cursor": "earliest"})
    try:
        while said := conn.read(0.3):
            if said["type"] == "error":
                break
            seen.add(said["topic"])
    except TimeoutError:
        pass
    conn.close()
    return seen


def mqtt_read(prefix=""):
    def read(b, user, topic_filter):
        """Retained messages, and then new ones."""
        client, seen = Client(b, login=(user, SECRET[user])), set()
        code = client.subscribe(prefix + topic_filter, 1)[0]
        assert code in (1, 0x87)
        for body, topic in itertools.product(("new", "end"), ("a/x", "b/x")):
            b.http("POST", "/topics/" + topic, body, basic("all"))
        while code == 1:
            message = client.next()
            if message.payload == b"end":
                break
            seen.add(message.topic)
        client.close()
        return seen
    return read


READ = {"page": http_read("/topics/{}?cursor=earliest&wait=0"),
        "form": http_read("/topics?filter={}&cursor=earliest&wait=0"),
        "latest": http_read("/latest/{}"),
        "retained": http_read("/retained/{}"),
        "events": http_stream("text/event-stream"),
        "ndjson": http_stream("application/x-ndjson"),
        "json": json_read,
        "mqtt": mqtt_read(),
        "$share": mqtt_read("$share/g/")}


@pytest.mark.parametrize("topic", ["a/x", "b/x"])
@pytest.mark.parametrize("way", PUBLISH)
def test_who_may_publish(broker, way, topic):
    # Broken if one of the ways to publish forgets to ask.
    may = {"all", "admin"} | ({"writer"} if topic == "a/x" else set())
    assert {user for user in SECRET if PUBLISH[way](broker, user, topic)} == may


@pytest.mark.long
@pytest.mark.parametrize("way", READ)
def test_who_may_read(broker, way):
    # Broken if one of the ways to read forgets to ask, or gives more than the right reaches.
    alone = {"latest": "a/x"}.get(way)
    for user in SECRET:
        may = {"a/x", "b/x"} if user in ("all", "admin") else {"a/x"} if user == "reader" else set()
        if alone:
            text = broker.http("GET", "/latest/a/x", headers=basic(user))
            assert (text.status == 200) == ("a/x" in may), user
            assert broker.http("GET", "/latest/b/x", headers=basic(user)).status == (200 if "b/x" in may else 403)
        elif way == "$share" and user == "reader":
            assert READ[way](broker, user, "#") == set()  # what it may not read would be lost for all
            assert READ[way](broker, user, "a/#") == {"a/x"}
        else:
            assert READ[way](broker, user, "#") == may, user
            assert READ[way](broker, user, "b/#") == may & {"b/x"}, user


def test_a_refusal_does_not_tell_what_there_is(broker):
    # Broken if who may not read a topic learns from the answer whether it exists.
    for user, path in itertools.product(("reader", "writer"), ("/topics/{}?cursor=earliest&wait=0", "/topics/{}?cursor=bad", "/latest/{}",
                                                               "/retained/{}", "/topics?filter={}&wait=0", "/topics?prefix={}&limit=5",
                                                               "/topics?after={}")):
        there, missing = [broker.http("GET", path.format(topic), headers=basic(user)) for topic in ("b/x", "b/none")]
        assert (there.status, there.body) == (missing.status, missing.body), path
    there, missing = [broker.http("POST", "/topics/" + topic, "x", basic("writer")) for topic in ("b/x", "b/none")]
    assert there.status == 403 and there.body == missing.body


def test_a_key_belongs_to_its_user(broker):
    # Broken if a user could use up the keys that others will publish with, or be told what came of theirs.
    def put(user, body):
        return broker.http("POST", "/topics/a/x", body, {**basic(user), "Idempotency-Key": "order-1"})

    answers = [put("writer", "w"), put("all", "a"), put("all", "w"), put("writer", "w")]
    assert [a.status for a in answers] == [201, 201, 422, 201]
    assert answers[3].json()["id"] == answers[0].json()["id"]


def test_a_topic_alias_is_no_way_round(broker):
    # Broken if a topic that was refused once is accepted by its number.
    client = Client(broker, login=("writer", SECRET["writer"]))
    alias, text = properties("PUBLISH", TopicAlias=1), f"{time.monotonic()}"
    client.publish("a/x", text, properties=alias)
    client.publish("b/x", text, properties=alias)
    client.publish("", text, properties=alias)
    client.close()
    assert is_stored(broker, "a/x", text) and not is_stored(broker, "b/x", text)


def test_topics_are_listed_to_who_may_read_them(broker):
    for user in SECRET:
        listed = {t["topic"] for t in broker.http("GET", "/topics", headers=basic(user)).json()["topics"]}
        assert listed == ({"a/x", "b/x"} if user in ("all", "admin") else {"a/x"} if user == "reader" else set())


def test_a_short_list_between_hidden_topics(cluster, speed_goal):
    # Broken if the broker looks at the topics one by one for a user who may read few of them.
    one = cluster.make(1)[0]
    add_users(one)
    text = "\n".join(f'{{"topic":"{name}","body":"x"}}' for name in ("a/1", *(f"b/{i}" for i in range(20000)), "a/2"))
    assert one.http("POST", "/topics", text, basic("all") | {"Content-Type": "application/x-ndjson"}).status == 200
    before, turns = one.cpu_seconds(), one.metric("turn_seconds_count", headers=basic("monitor"))
    for limit, listed in ((1, ["a/1"]), (2, ["a/1", "a/2"]), (3, ["a/1", "a/2"])):
        got = one.http("GET", f"/topics?limit={limit}", headers=basic("reader")).json()
        assert [t["topic"] for t in got["topics"]] == listed and got["total"] == len(listed)
    # Each trip to the thread that reads the topics takes a turn of the loop.
    assert one.metric("turn_seconds_count", headers=basic("monitor")) - turns < 2000
    speed_goal("processor seconds for three short lists", one.cpu_seconds() - before, 0.3)


def test_operators_calls(broker):
    # Broken if somebody learns of the cluster, or changes it, without the role.
    for user in SECRET:
        watches, rules = user in ("monitor", "admin"), user == "admin"
        ask = lambda method, path: broker.http(method, path, headers=basic(user)).status  # noqa: B023, E731
        assert ask("GET", "/metrics") == ask("GET", "/cluster") == (200 if watches else 403)
        assert ask("GET", "/users") == (200 if rules else 403)
        assert ask("DELETE", "/cluster/127.0.0.1:1") == ask("DELETE", "/users/nobody") == (404 if rules else 403)
        assert ask("GET", "/healthz") == ask("GET", "/readyz") == 200


def test_strangers(broker):
    # Broken if who has no login, or a wrong one, gets more than the advice to log in.
    answer = broker.http("GET", "/topics/a/x?wait=0")
    assert answer.status == 401 and answer.headers["WWW-Authenticate"].startswith("Basic ")
    assert broker.http("POST", "/topics/a/x", "x").status == 401
    assert broker.http("POST", "/topics/a/x", "x", basic("writer", "wrong")).status == 401
    assert broker.http("POST", "/topics/a/x", "x", basic("writer", "")).status == 401
    assert broker.http("GET", "/topics", headers=basic("nobody", "x")).status == 401
    for header in ("Basic", "Basic !!", "Bearer ", "Digest x"):
        assert broker.http("GET", "/topics", headers={"Authorization": header}).status == 400, header
    assert broker.http("GET", "/topics?access_token=" + SECRET["reader"]).status == 200
    assert broker.http("GET", "/topics", headers={"Authorization": "Bearer " + SECRET["reader"]}).status == 200
    assert broker.http("GET", "/topics").status == 401  # an empty list would say that there are none
    for login, codes in ((("writer", "wrong"), (4, 0x86)), (None, (5, 0x87))):
        for version, code in zip((V311, V5), codes):
            client = Client(broker, version=version, login=login)
            assert getattr(client.code, "value", client.code) == code, (login, version)
            client.close()
    conn = JsonSocket(broker.port)
    conn.send({"type": "publish", "topic": "a/x", "message": "x"}, {"type": "login", "user": "writer"})
    assert "publish" in conn.read()["error"] and "refused" in conn.read()["error"]
    conn.close()
    assert broker.is_running()


def test_a_long_message_right_behind_a_login(broker):
    # Broken if a client must wait for the answer to its login before it publishes.
    iterations = 40000 if harness.SLOW else 400000  # the login has to succeed within 10 s
    add(broker, "chosen", hash=slow_hash("by people", iterations), publish=["a/#"])
    conn = JsonSocket(broker.port)
    conn.send({"type": "login", "user": "chosen", "password": "by people"},
              {"type": "publish", "topic": "a/x", "message": "x" * 20000, "ack": True})
    assert [conn.read()["type"], conn.read()["type"]] == ["ok", "ack"]
    conn.close()


def test_a_stranger_sends_little(broker):
    # Broken if someone without a login makes the broker keep megabytes, or a connection for long.
    for first in (b'{"type":"publish","message":"', b"POST /topics/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9999999"
                  b"\r\n\r\n", b"\x10\xff\xff\x03\x00\x04MQTT\x05"):
        with socket.create_connection((broker.host, broker.port), timeout=5) as sock:
            sock.sendall(first + b"x" * 20000)
            try:
                while sock.recv(4096):  # it is told why
                    pass
            except ConnectionResetError:
                pass


def test_a_long_head_comes_after_a_login(broker):
    # Broken if a stranger may send more than 8 KiB, or a user less than ever.
    conn = http.client.HTTPConnection(broker.host, broker.port, timeout=10)

    def get(length, **headers):
        conn.request("GET", "/topics", headers=headers | {"X-Long": "x" * length})
        answer = conn.getresponse()
        return answer.status, answer.read()

    assert get(7000)[0] == 401
    assert get(7000, **basic("reader"))[0] == 200
    assert get(15000, **basic("reader"))[0] == 200
    conn.close()
    for headers in ({}, basic("reader")):
        status, text = get(9000, **headers)
        assert status == 431 and b"log in first" in text
        conn.close()


def slow_hash(password, iterations, salt=b"0123456789ab"):
    """As mosquitto_passwd writes it."""
    made = hashlib.pbkdf2_hmac("sha512", password.encode(), salt, iterations)
    return f"$7${iterations}${base64.b64encode(salt).decode()}${base64.b64encode(made).decode()}"


def log_in_together(broker, logins):
    """Of each: the status, and the broker's processor seconds until it came."""
    conns, begin, came = {}, broker.cpu_seconds(), []
    for user, password in logins:
        sock = socket.create_connection((broker.host, broker.port), timeout=60)
        sock.sendall(f"GET /topics HTTP/1.1\r\nHost: localhost\r\nAuthorization: "
                     f"{basic(user, password)['Authorization']}\r\n\r\n".encode())
        conns[sock] = user
    while conns:
        for sock in select.select(list(conns), [], [], 60)[0]:
            came.append((int(sock.recv(4096).split()[1]), broker.cpu_seconds() - begin))
            del conns[sock]
            sock.close()
    return came


def test_a_will_is_of_the_user_who_left_it(broker):
    # Broken if an administrator who takes the client id loses the will, or publishes what its user may not any more.
    add(broker, "guest", hash=digest("guest"), publish=["a/#"])
    assert http_publish(broker, "all", "a/will")

    def leave(user, secret, text):
        will = {"topic": "a/will", "payload": text, "properties": properties("WILLMESSAGE", WillDelayInterval=60)}
        Client(broker, "same", login=(user, secret), will=will,
               properties=properties("CONNECT", SessionExpiryInterval=100)).drop()
    leave("writer", SECRET["writer"], "of writer")
    Client(broker, "same", login=("admin", SECRET["admin"])).close()
    wait_for(lambda: is_stored(broker, "a/will", "of writer"))
    leave("guest", "guest", "of guest")
    assert change(broker, "guest", publish=[]).status == 200
    Client(broker, "same", login=("admin", SECRET["admin"])).close()
    broker.http("POST", "/topics/a/will", "end", basic("all"))
    assert is_stored(broker, "a/will", "end") and not is_stored(broker, "a/will", "of guest")


def test_a_session_that_another_user_takes_over(broker):
    # Broken if who knows the client id of another user gets what waits for that one.
    options = {"clean": False, "properties": properties("CONNECT", SessionExpiryInterval=100)}
    owner = Client(broker, "owned", login=("all", SECRET["all"]), **options)
    assert owner.subscribe("#", 1) == [1]
    owner.paho.loop_stop()
    for topic in ("b/x", "a/x"):
        assert http_publish(broker, "all", topic)
    assert select.select([owner.paho.socket()], [], [], 5)[0]
    owner.drop()  # what was sent is not acknowledged
    for topic in ("b/x", "a/x"):
        assert http_publish(broker, "all", topic)
    other = Client(broker, "owned", login=("reader", SECRET["reader"]), **options)
    other.close()
    assert other.code.value == 0x87 and other.got.empty()
    assert "belongs to a session of another user" in other.more[0].ReasonString
    with Client(broker, "owned", login=("all", SECRET["all"]), **options) as owner:
        assert [owner.next().topic for _ in range(4)] == ["b/x", "a/x", "b/x", "a/x"]


def test_json_says_what_may_not_be_read(broker):
    # Broken if a client waits for ever for messages that its user may not read.
    conn = json_login(broker, "reader")
    conn.send({"type": "subscribe", "topic": ["a/#", "b/#"], "ref": 2, "ack": True})
    said = conn.read()
    assert said["type"] == "error" and said["ref"] == 2 and "the right \"subscribe\"" in said["error"]
    conn.close()


def test_a_refused_login_spoils_no_later_request(broker):
    # Broken if a refusal that has waited behind a publish is repeated for the next user of a proxy's connection.
    logins = [basic("all", SECRET["all"]), basic("mistyped", "x"), basic("all", SECRET["all"])]
    head = "POST /topics/a/x HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\nAuthorization: {Authorization}\r\n\r\n"
    with Raw(broker) as raw:
        raw.send("".join(head.format(**login) for login in logins).encode())
        assert [raw.answer()[0] for _ in logins] == [201, 401, 201]


@pytest.mark.long
@pytest.mark.parametrize("method, path", [("GET", "/topics"), ("POST", "/topics/a/x")])
def test_a_wrong_login_counts_once(cluster, method, path, speed_goal):
    # Broken if a login that waits behind publishes is refused again with each answer, and locks its user out.
    def ask(method, path, user, secret):
        return (f"{method} {path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n"
                f"Authorization: {basic(user, secret)['Authorization']}\r\n\r\n").encode()

    def measure():
        broker.restart()  # The broker forgets the wrong logins.
        begin = time.monotonic()
        with socket.create_connection((broker.host, broker.port), timeout=20) as sock:
            for _ in range(50):
                sock.sendall(ask("POST", "/topics/a/x", "all", SECRET["all"]))
            sock.sendall(ask(method, path, method, "x"))
            answers = b""
            while b" 401 " not in answers:
                answers += sock.recv(65536)
        assert answers.count(b" 201 ") == 50
        for _ in range(3):  # the fifth would have to wait
            assert broker.http("GET", "/topics", headers=basic(method, "x")).status == 401
        return time.monotonic() - begin

    broker = cluster.make(1)[0]
    add_users(broker)
    speed_goal("seconds for 50 publishes and four wrong logins", assert_no_wait(1, measure), 0.9)


def test_each_refused_login_is_told(broker):
    # Broken if devices with old passwords that come back together are not all named in the log.
    names = [f"old{i}" for i in range(20)]
    assert {status for status, _ in log_in_together(broker, [(name, "x") for name in names])} == {401}
    assert [name for name in names if f"refused the login of '{name}' from 127.0.0.1" not in broker.stderr()] == []


def test_refusals_do_not_fill_the_disk(broker):
    # Broken if a stranger makes the broker write a line for each name that is tried.
    def lines():
        return broker.stderr().count("refused the login of")
    before, begin = lines(), time.monotonic()
    with harness.Http(broker.port) as http:
        for i in range(300):
            assert http("GET", "/topics", headers=basic(f"nobody{i}", "x")).status == 401
    told = lines() - before
    assert told <= 10 * (time.monotonic() - begin) + 102
    wait_for(lambda: broker.http("GET", "/topics", headers=basic(f"late{time.monotonic()}", "x")) and lines() > before + told)
    wait_for(lambda: sum(map(int, re.findall(r"(\d+) more refusals", broker.stderr()))) >= 300 - told, what="the sum")


@pytest.mark.ci
@pytest.mark.not_emulated("compares the broker's processor time with that of a native program")
def test_a_password_is_checked_once_for_all_who_have_it(broker):
    # Broken if devices that share a password time out when they all come back at once.
    add(broker, "fleet", hash=slow_hash("of all", 400000), subscribe=["#"])
    before = broker.cpu_seconds()
    assert {status for status, _ in log_in_together(broker, [("fleet", "of all")] * 100)} == {200}
    begin = time.process_time()
    slow_hash("of all", 400000)
    assert broker.cpu_seconds() - before < 10 * (time.process_time() - begin) + 0.5


@pytest.mark.long
def test_passwords_that_were_checked_are_remembered(cluster):
    # Broken if hundreds of devices with their own passwords have them checked again at each request.
    one, count = cluster.make(1)[0], 600
    for i in range(count):
        add(one, f"own{i}", hash=slow_hash(f"of {i}", 10000, salt=b"%012d" % i))

    def cpu_of_round(login):
        before = one.cpu_seconds()
        with harness.Http(one.port) as http:
            for i in range(count):
                assert http("GET", "/latest/a", headers=login(i)).status == 403
        return one.cpu_seconds() - before
    add(one, "cheap", hash=digest("of cheap"))
    first, second = (cpu_of_round(lambda i: basic(f"own{i}", f"of {i}")) for _ in range(2))
    requests_alone = cpu_of_round(lambda i: basic("cheap", "of cheap"))
    assert second - requests_alone < 0.07 * first


@pytest.mark.long
def test_who_was_checked_waits_for_few_others(broker):
    # Broken if the first of many slow passwords is answered only when all are checked.
    made = slow_hash("x", 1).replace("$7$1$", "$7$2000000$")
    for i in range(6):
        add(broker, f"slow{i}", hash=made)
    seconds = [after for _, after in log_in_together(broker, [(f"slow{i}", f"guess {i}") for i in range(6)])]
    assert seconds[3] < 0.85 * seconds[5]


def test_who_asks_before_a_long_body_is_refused_at_once(broker):
    # Broken if `Expect: 100-continue` lets someone without a login send megabytes.
    for login in ("", f"Authorization: {basic('nothing', 'no')['Authorization']}\r\n"):
        with socket.create_connection((broker.host, broker.port), timeout=5) as sock:
            sock.sendall(f"POST /topics/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9999999\r\n{login}"
                         "Expect: 100-continue\r\n\r\n".encode())
            assert sock.recv(4096).startswith(b"HTTP/1.1 401 ")


def test_another_login_takes_the_rights_of_the_one_before(broker):
    # Broken if a subscription goes on with the rights of a user that the connection is no longer.
    conn = json_login(broker, "reader")
    conn.send({"type": "subscribe", "topic": "a/#", "ack": True})
    assert conn.read()["type"] == "subscribed"
    conn.send({"type": "login", "user": "writer", "password": SECRET["writer"]})
    assert conn.read() == {"type": "ok"}
    assert http_publish(broker, "all", "a/x")
    conn.send({"type": "login", "user": "reader", "password": SECRET["reader"]})
    assert conn.read() == {"type": "ok"}  # and no message before it
    assert http_publish(broker, "all", "a/x")
    assert conn.read()["topic"] == "a/x"
    conn.close()


def test_each_further_guess_waits(broker, speed_goal):
    # Broken if a password can be guessed as fast as the network carries guesses.
    begin = time.monotonic()
    for _ in range(5):
        assert broker.http("GET", "/topics", headers=basic("nothing", "guess")).status == 401
    assert time.monotonic() - begin > 0.9
    speed_goal("seconds for five guesses", time.monotonic() - begin, 5)
    assert broker.http("GET", "/topics", headers=basic("all")).status == 200
    assert "refused the login of 'nothing' from 127.0.0.1" in broker.stderr()
    assert "guess" not in broker.stderr()


def test_a_secret_in_the_place_of_a_name(broker):
    # Broken if the token of a device that sends it as its user name stands in the log.
    secret = "0123456789abcdef" * 2

    def is_told():
        assert broker.http("GET", "/topics", headers=basic(secret, "")).status == 401
        return "refused the login of a secret in the place of a user name" in broker.stderr()
    wait_for(is_told, what="the line")
    assert secret not in broker.stderr()


@pytest.mark.long
def test_old_secrets_at_one_address_stop_nobody_else(cluster, speed_goal):
    # Broken if a device with an old secret makes those behind the same router wait.
    def ask(headers):
        return broker.http("GET", "/topics", headers=headers).status

    def measure():
        broker.restart()  # The broker forgets the wrong logins.
        wrong, right = [{"Authorization": f"Bearer {secret}"} for secret in ("old", SECRET["reader"])]
        for headers in (wrong, basic("reader", "old")):
            assert [ask(headers) for _ in range(4)] == [401] * 4
        begin = time.monotonic()
        assert ask(right) == ask(basic("reader")) == 200
        return time.monotonic() - begin

    broker = cluster.make(1)[0]
    add_users(broker)
    speed_goal("seconds for two right logins after wrong ones", assert_no_wait(1, measure), 0.7)


def test_secrets_stand_nowhere(broker):
    # Broken if a secret can be read out of the broker's files, lines, or answers.
    secret = SECRET["reader"]
    paths = ("topics", "topics/a/x?wait=0", "topics/a/x?cursor=bad", "topics/%zz", "latest/a", "cluster", "metrics", "mqtt", "nothing")
    for method, path in [("POST", "topics/a/x"), ("PUT", "topics/a/x"), *itertools.product(("GET", "POST", "PUT"), paths)]:
        answer = broker.http(method, f"/{path}{'&' if '?' in path else '?'}access_token={secret}", "x")
        assert secret not in f"{answer.headers} {answer.body}"
    for said in ({"type": "login", "token": secret}, {"type": "login", "token": secret, "user": 1},
                 {"type": "login", "user": "reader", "password": secret}, {"type": secret}):
        conn = JsonSocket(broker.port)
        conn.send(said)
        assert secret not in str(conn.read())
        conn.close()
    for version, name in itertools.product((V311, V5), ("reader", "nobody")):
        Client(broker, version=version, login=(name, secret)).close()
    wait_for(lambda: "mqtt: closed" in broker.stderr(), what="the lines of level debug")
    for name in set(os.listdir(broker.data)) - {"local-admin.sock"}:
        with open(os.path.join(broker.data, name), "rb") as f:
            data = f.read()
        assert not [user for user, secret in SECRET.items() if secret.encode() in data], name
    assert not [user for user, secret in SECRET.items() if secret in broker.stderr()]
    assert os.stat(os.path.join(broker.data, "local-admin")).st_mode & 0o777 == 0o600


# ---- changes ----


def may_read(broker, user, topic="a/x"):
    return broker.http("GET", f"/topics/{topic}?wait=0", headers=basic(user)).status in (200, 204)


@pytest.mark.long
def test_a_change_counts_at_once_everywhere(cluster, speed_goal):
    # Broken if somebody who was removed goes on reading, at any broker.
    def wait_briefly(condition, what):
        speed_goal(f"seconds until {what}", seconds_of(lambda: wait_for(condition, what=what))[0], 1)

    brokers = cluster.make(3)
    cluster.wait_linked()
    add_users(brokers[0])
    wait_briefly(lambda: all(may_read(b, "reader") for b in brokers), "the users at each broker")
    conn = json_login(brokers[1], "reader")
    conn.send({"type": "subscribe", "topic": "a/#", "ack": True})
    assert conn.read()["type"] == "subscribed"
    mqtt = Client(brokers[2], login=("reader", SECRET["reader"]))
    assert mqtt.subscribe("a/#") == [0]
    gone = threading.Event()
    mqtt.paho.on_disconnect = lambda *_: gone.set()
    assert change(brokers[0], "reader", subscribe=["b/#"]).status == 200
    begin = time.monotonic()
    assert conn.read()["type"] == "error" and conn.read() is None
    assert gone.wait(10)
    speed_goal("seconds until a changed user is disconnected", time.monotonic() - begin, 1)
    mqtt.close()
    assert not may_read(brokers[1], "reader") and may_read(brokers[2], "reader", "b/x")
    assert change(brokers[2], "reader", "DELETE").json() == {"removed": True}
    wait_briefly(lambda: not any(may_read(b, "reader", "b/x") for b in brokers), "the end of a user")
    brokers[1].restart()
    assert not may_read(brokers[1], "reader", "b/x") and may_read(brokers[1], "all")


def stream_waits(kind):
    def begin(b):
        sock = socket.create_connection((b.host, b.port), timeout=5)
        sock.sendall(f"GET /topics/a/%23 HTTP/1.1\r\nHost: localhost\r\nAccept: {kind}\r\n"
                     f"Authorization: {basic('reader')['Authorization']}\r\n\r\n".encode())
        assert b" 200 OK" in sock.recv(4096)

        def end():
            while sock.recv(4096):
                pass
            ended = time.monotonic()
            sock.close()
            return ended
        return end
    return begin


def poll_waits(b):
    """It is answered as if its time were over, and the next one is refused."""
    conn = http.client.HTTPConnection(b.host, b.port, timeout=5)
    conn.request("GET", "/topics/a/%23?wait=30", headers=basic("reader"))
    wait_for(lambda: b"\nhearsay_subscriptions 1\n" in b.http("GET", "/metrics", headers=basic("monitor")).body)

    def end():
        answer = conn.getresponse()
        ended = time.monotonic()
        assert answer.status == 204 and answer.headers["Hearsay-Cursor"]
        answer.read()
        conn.request("GET", "/topics/a/%23?wait=30", headers=basic("reader"))
        assert conn.getresponse().status == 401
        conn.close()
        return ended
    return end


def mqtt_waits(b):
    client, gone = Client(b, login=("reader", SECRET["reader"]), path="/mqtt"), threading.Event()
    assert client.subscribe("a/#") == [0]
    client.paho.on_disconnect = lambda *_: gone.set()

    def end():
        assert gone.wait(5)
        ended = time.monotonic()
        client.close()
        return ended
    return end


@pytest.mark.parametrize("begin", [stream_waits("text/event-stream"), stream_waits("application/x-ndjson"), poll_waits,
                                   mqtt_waits], ids=["events", "ndjson", "poll", "websocket"])
def test_who_is_removed_hears_no_more(cluster, begin):
    # Broken if one of the ways to wait for messages outlives the user who waits.
    one = cluster.make(1)[0]
    add_users(one)
    when_it_ends = begin(one)
    since = time.monotonic()
    assert change(one, "reader", "DELETE").status == 200
    assert when_it_ends() - since < 1


def test_changes_on_both_sides_of_a_cut(cluster):
    # Broken if a right that was taken away, or a user who was removed, comes back when a cut heals.
    one, two = cluster.make(2)
    cluster.wait_linked()
    add_users(one)
    wait_for(lambda: may_read(two, "reader"))
    two.stop()
    assert change(one, "reader", subscribe=["b/#"]).status == 200
    assert change(one, "all", "DELETE").status == 200
    one.stop()
    two.start(ready=False)
    wait_for(two.is_ready, 15)
    assert may_read(two, "reader")
    assert change(two, "reader", hash=digest("other")).status == 200
    assert change(two, "all", publish=["x"]).status == 200
    add(two, "late", hash=digest("late"), subscribe=["#"])
    one.start(ready=False)
    wait_for(one.is_ready, 15)

    def agree():
        return all(b.http("GET", "/topics/b/x?wait=0", headers=basic("reader", "other")).status == 204
                   and b.http("GET", "/topics/b/x?wait=0", headers=basic("late", "late")).status == 204
                   and b.http("GET", "/topics/a/x?wait=0", headers=basic("reader", "other")).status == 403
                   and b.http("GET", "/topics/a/x?wait=0", headers=basic("all")).status == 401 for b in (one, two))
    wait_for(agree, 15, "the same users at both")


def test_a_new_broker_asks_the_others_first(cluster):
    # Broken if a broker with an empty folder serves everybody until the users reach it.
    key = os.path.join(cluster.folder, "cluster.key")
    with open(key, "w") as f:
        f.write("01" * 32 + "\n")
    one, two = cluster.make(2, start=False, args=["--cluster-key", key])
    two.start(ready=False)  # nobody is there whom it could ask
    wait_for(lambda: is_listening(two))
    conn = socket.create_connection((two.host, two.port), timeout=1.5)
    conn.sendall(b"POST /topics/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nx")
    with pytest.raises(TimeoutError):
        conn.recv(100)
    one.start(ready=False)
    conn.settimeout(20)
    assert b" 201 " in conn.recv(100)  # there are no users
    conn.close()
    add_users(one)
    one.wait_ready()
    two.kill()
    shutil.rmtree(two.data)
    two.start(ready=False)
    wait_for(lambda: is_listening(two))
    assert two.http("POST", "/topics/a", "x").status == 401


def test_who_is_anonymous(cluster):
    # Broken if a broker without users asks for logins, or refuses Tasmota, which always sends one.
    one = cluster.make(1)[0]
    add(one, "lamp", hash=digest("x"), publish=["lamp/%u/#", "own/%c"])
    assert one.http("POST", "/topics/free", "x", basic("DVES_USER", "none")).status == 201
    assert one.http("POST", "/topics/free", "x").status == 201
    assert one.http("POST", "/topics/free", "x", basic("lamp", "wrong")).status == 401
    assert one.http("POST", "/topics/free", "x", basic("lamp", "x")).status == 403
    assert one.http("POST", "/topics/lamp/lamp/1", "x", basic("lamp", "x")).status == 201
    for name, reaches in (("me", True), ("#", False), ("+", False)):
        client = Client(one, name, login=("lamp", "x"), will={"topic": "own/me", "payload": "x"})
        assert (client.code.value == 0) == reaches, name
        client.close()
    add(one, "anonymous", publish=["free"])
    assert one.http("POST", "/topics/free", "x").status == 201
    assert one.http("POST", "/topics/other", "x").status == 401
    assert one.http("POST", "/topics/free", "x", basic("DVES_USER", "none")).status == 401


def test_bad_changes(cluster):
    one = cluster.make(1)[0]
    for name, members, status in (("a:b", {"add": True}, 400), ("x" * 65, {"add": True}, 400), ("%zz", {"add": True}, 400),
                                  ("x", {"add": 1}, 400), ("x", {"add": True, "role": "root"}, 400), ("x", {}, 404),
                                  ("x", {"add": True, "hash": "plain"}, 400), ("x", {"add": True, "publish": ["a#"]}, 400)):
        assert change(one, name, **members).status == status, (name, members)
    assert change(one, "x", "DELETE").status == 404
    assert one.http("POST", "/users/x", "[1]").status == 400
    assert one.http("GET", "/users").json() == {"users": [], "anonymous": "all", "warnings": []}
    add(one, "x")
    assert change(one, "x", add=True).status == 409


def test_a_group_tells_nothing_to_those_who_may_not_read_it(broker):
    # Broken if a user without the right to a group's topics learned which topics it does not have.
    def define(user, topic):
        return broker.http("POST", "/groups/jobs", f"topic={topic}", basic(user)).status

    assert define("all", "b/%23") == 200
    assert [define("reader", topic) for topic in ("b/%23", "b/x", "a/%23")] == [403, 403, 403]
    assert define("all", "a/%23") == 409
