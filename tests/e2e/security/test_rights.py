"""Broken if a way to read, write or list serves a caller who lacks the right for it, or refuses one
who has it.

Every HTTP route, MQTT packet and JSON request type has at least one @row here; tools/check-rights
fails the build otherwise.  Each row is tried by the four CALLERS.

A row is a generator.  Before its `yield` it opens its connection, or starts its poll or upload.  At
the `yield`, the caller "removed" loses the right.  The row then goes on, and returns whether the
caller got what it wanted.  If the broker ends the connection, the caller did not."""
import itertools
import json
import os
import shutil
import subprocess
import urllib.parse

import pytest

from support import cluster as harness
from support.raw import Closed
from support.rights import ADMIN_LOGIN, HttpClient, JsonClient, MqttClient, add_user, ask, authorization, start_closed
from support.stream_socket import StreamSocket, frame

# What a row needs.  LOGIN is any user; BROKER is something that no client may do.
NOTHING, LOGIN, PUBLISH, SUBSCRIBE, MONITOR, ADMIN, BROKER = (
    "nothing", "login", "publish", "subscribe", "monitor", "admin", "broker")
CALLERS = ("allowed", "no login", "without the right", "removed")
ROWS = []


def row(name, needs, **arguments):
    """Registers a function for an entry of a table; `arguments` are passed to it."""
    def register(attempt):
        label = " ".join([name, attempt.__name__, *(str(v) for v in arguments.values() if not isinstance(v, bytes))])
        ROWS.append(pytest.param(needs, attempt, arguments, id=label))
        return attempt
    return register


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    cluster = harness.Cluster(tmp_path_factory.mktemp("rights"))
    config = tmp_path_factory.mktemp("config") / "hearsay.conf"
    config.write_text("statistics = 10y\nshared-sections = yes\n[alarm \"any\"]\ntopic = +/hidden\nwhen = body = 'alarming'\n")
    yield start_closed(cluster, *([] if harness.JETSTREAM else ["--config", str(config)]))
    problems = cluster.close()
    assert not problems, "\n".join(problems)


class Scene:
    """The topics, group and user of one attempt.  The attempt is about `topic`.  Each user may also
    use the topic `open`, whose message END tells a reader that nothing more is on its way."""
    numbers = itertools.count()
    END = "the-end"

    def __init__(self, broker, needs, caller):
        self.broker, self.needs, self.clients = broker, needs, []
        self.name = f"scene{next(self.numbers)}"
        self.topic, self.open, self.wide = (f"{self.name}/{level}" for level in ("hidden", "open", "#"))
        self.message, self.group = f"{self.name}-message", f"{self.name}-group"
        self.should_succeed = needs == NOTHING or (caller == "allowed" and needs != BROKER)
        self.login = None
        if caller != "no login":
            self.login = add_user(broker, self.name, **self.rights(caller != "without the right"))
        if caller == "without the right" and needs == LOGIN:
            self.login = (self.name, "a wrong secret")

    def rights(self, has_the_right):
        """A user without the right has the others, as far as they do not include it."""
        rights = {PUBLISH: [self.open, self.topic, f"$influx/{self.name}/#"], SUBSCRIBE: [self.open, self.topic], "role": ""}
        if self.needs in (PUBLISH, SUBSCRIBE) and not has_the_right:
            rights |= {self.needs: [self.open], "role": MONITOR}
        elif self.needs == ADMIN and not has_the_right:
            rights["role"] = MONITOR
        elif self.needs in (MONITOR, ADMIN, BROKER) and has_the_right:
            rights["role"] = MONITOR if self.needs == MONITOR else ADMIN
        return rights

    def remove_the_right(self):
        """Returns when the change has reached open connections, as one of them shows."""
        with JsonClient(self.broker, self.login) as witness:
            if self.needs in (NOTHING, LOGIN):
                ask(self.broker, "DELETE", "/users/" + self.name)
            else:
                ask(self.broker, "POST", "/users/" + self.name, json.dumps(self.rights(False)))
            witness.rest()

    # -- the caller's connections

    def keep(self, client):
        self.clients.append(client)
        return client

    def http(self):
        """The broker has already seen the login on this connection."""
        client = self.keep(HttpClient(self.broker, self.login))
        client.call("GET", "/latest/" + self.open)
        return client

    def json(self):
        return self.keep(JsonClient(self.broker, self.login))

    def mqtt(self, **options):
        return self.keep(MqttClient(self.broker, self.login, self.name, **options))

    # -- what the administrator does and sees

    def fill(self, text):
        """A path or filter, with the names of this scene."""
        return text.format(**vars(self))

    def publish(self, **headers):
        ask(self.broker, "POST", "/topics/" + self.topic, self.message, **headers)
        ask(self.broker, "POST", "/topics/" + self.open, self.END, **headers)

    def is_revealed(self, answer):
        return self.topic.encode() in answer or self.message.encode() in answer

    def is_delivered(self, read):
        """Calls `read` until it returns the message, or the END behind it."""
        while not self.is_revealed(piece := read()):
            if self.END.encode() in piece:
                return False
        return True

    def is_stored(self):
        """The publish of END is stored behind all that the broker has accepted before."""
        ask(self.broker, "POST", "/topics/" + self.open, self.END)
        wait = 10 if self.should_succeed else 0
        return self.message.encode() in ask(self.broker, "GET", f"/topics/{self.topic}?cursor=earliest&wait={wait}").body

    def make_group(self):
        ask(self.broker, "POST", f"/groups/{self.group}?topic={self.topic}&start=earliest")

    def shown_group(self):
        groups = ask(self.broker, "GET", "/groups").json()["groups"]
        return next((group for group in groups if group["group"] == self.group), None)

    def lease_message(self):
        """Returns its id."""
        self.make_group()
        ask(self.broker, "POST", "/topics/" + self.topic, self.message)
        return ask(self.broker, "POST", f"/groups/{self.group}/take?wait=20").json()["messages"][0]["id"]

    def has_user(self, name):
        return name in [user["name"] for user in ask(self.broker, "GET", "/users").json()["users"]]


# ---- HTTP: messages ----


@row("HTTP GET /topics/{filter}", SUBSCRIBE, path="/topics/{topic}?cursor=earliest&wait=0")
@row("HTTP GET /topics/{filter}", SUBSCRIBE, path="/topics/{name}/%23?cursor=earliest&wait=0")
@row("HTTP GET /topics", SUBSCRIBE, path="/topics?filter={name}/%2B&cursor=earliest&wait=0")
@row("HTTP GET /topics", SUBSCRIBE, path="/topics?prefix={name}/")
@row("HTTP GET /topics/{filter}", SUBSCRIBE, path="/topics/{topic}?last=5")
@row("HTTP GET /topics/{filter}", SUBSCRIBE, path="/topics/{name}/%23?order=newest")
@row("HTTP GET /latest/{topic}", SUBSCRIBE, path="/latest/{topic}")
@row("HTTP GET /latest", SUBSCRIBE, path="/latest?topic={topic}")
@row("HTTP GET /retained/{filter}", SUBSCRIBE, path="/retained/{topic}")
@row("HTTP GET /retained/{filter}", SUBSCRIBE, path="/retained/{name}/%23")
def read(scene, path):
    scene.publish(Hearsay_Retain="1")
    client = scene.http()
    yield
    return scene.is_revealed(client.call("GET", scene.fill(path))[1])


@row("HTTP POST /read", SUBSCRIBE)
def read_with_form(scene):
    scene.publish()
    client = scene.http()
    yield
    form = f"filter={scene.topic}&cursor=earliest&wait=0"
    return scene.is_revealed(client.call("POST", "/read", form, Content_Type="application/x-www-form-urlencoded")[1])


@row("HTTP GET /alarms", SUBSCRIBE, path="/alarms")
@row("HTTP GET /retained/{filter}", SUBSCRIBE, path="/retained/$alarms/%23")
@row("HTTP GET /topics/{filter}", SUBSCRIBE, path="/topics/$alarms/%23?cursor=earliest&wait=0")
def read_alarm(scene, path):
    if harness.JETSTREAM:
        pytest.skip("the engine jetstream has no alarms")
    ask(scene.broker, "POST", "/topics/" + scene.topic, "alarming")
    ask(scene.broker, "GET", f"/topics/$alarms/any/{scene.topic}?cursor=earliest&wait=20")
    client = scene.http()
    yield
    return scene.is_revealed(client.call("GET", path)[1])


@row("HTTP GET /series/{filter}", SUBSCRIBE, path="/series/{name}/%23?field={message}")
@row("HTTP GET /series/{filter}", SUBSCRIBE, path="/series/{name}/%23?field=unknown")
def read_series(scene, path):
    ask(scene.broker, "POST", "/topics/" + scene.topic, json.dumps({scene.message: 1}))
    client = scene.http()
    yield
    return scene.is_revealed(client.call("GET", scene.fill(path))[1])


@row("HTTP GET /series", SUBSCRIBE, path="/series?filter={name}/%23")
@row("HTTP GET /readings", SUBSCRIBE, path="/readings?filter={name}/%23")
def list_series(scene, path):
    ask(scene.broker, "POST", "/topics/" + scene.topic, json.dumps({scene.message: 1}))
    client = scene.http()
    yield
    return scene.is_revealed(client.call("GET", scene.fill(path))[1])


@row("HTTP GET /query", SUBSCRIBE, method="GET", text="SHOW MEASUREMENTS")
@row("HTTP GET /query", SUBSCRIBE, method="GET", text="SHOW FIELD KEYS")
@row("HTTP GET /query", SUBSCRIBE, method="GET", text='SELECT last("{message}") FROM "{topic}"')
@row("HTTP POST /query", SUBSCRIBE, method="POST", text="SELECT * FROM mqtt_consumer WHERE topic =~ /^{name}./")
def query_influx(scene, method, text):
    ask(scene.broker, "POST", "/topics/" + scene.topic, json.dumps({scene.message: 1}))
    client = scene.http()
    yield
    return scene.is_revealed(client.call(method, "/query?q=" + urllib.parse.quote(scene.fill(text)))[1])


@row("HTTP POST /write", PUBLISH, path="/write?db={name}")
@row("HTTP POST /api/v2/write", PUBLISH, path="/api/v2/write?bucket={name}")
def write_points(scene, path):
    client = scene.http()
    yield
    client.call("POST", scene.fill(path), f'air note="{scene.message}"')
    scene.topic = f"$influx/{scene.name}/autogen/air"
    return scene.is_stored()


@row("HTTP POST /series", ADMIN, path="/series")
@row("HTTP POST /readings", ADMIN, path="/readings")
def import_rows(scene, path):
    client = scene.http()
    yield
    return b'"rows"' in client.call("POST", path, "")[1]


@row("HTTP GET /latest/{topic}", SUBSCRIBE)
def read_head(scene):
    scene.publish()
    client = scene.http()
    yield
    client.begin("HEAD", "/latest/" + scene.topic, Connection="close")
    return b"\r\nHearsay-Id: " in client.rest()


@row("HTTP GET /topics/{filter}", SUBSCRIBE)
def running_poll(scene):
    client = scene.http()
    client.begin("GET", f"/topics/{scene.name}/%23?cursor=earliest&wait=20")
    yield
    scene.publish()
    return scene.is_revealed(client.answer()[2])


@row("HTTP GET /topics/{filter}", SUBSCRIBE, accept="text/event-stream")
@row("HTTP GET /topics/{filter}", SUBSCRIBE, accept="application/x-ndjson")
def running_stream(scene, accept):
    client = scene.http()
    client.begin("GET", f"/topics/{scene.name}/%23", Accept=accept)
    if client.answer()[0] != 200:
        return False
    yield
    scene.publish()
    return scene.is_delivered(client.line)


@row("HTTP GET /stream", SUBSCRIBE, path="/topics/{name}/%23")
@row("HTTP GET /stream", SUBSCRIBE, path="/retained/{name}/%23?watch=1")
def running_websocket(scene, path):
    client = scene.keep(StreamSocket(scene.broker)).get(scene.fill(path), scene.login)
    if "status" in client.row():
        return False
    yield
    scene.publish(Hearsay_Retain="1")
    return scene.is_delivered(client.message)


@row("HTTP GET /stream", SUBSCRIBE)
def websocket_with_late_request(scene):
    scene.publish()
    client = scene.keep(StreamSocket(scene.broker))
    client.send(frame({"authorization": authorization(scene.login).get("Authorization")}))
    yield
    client.send(frame({"get": f"/topics/{scene.name}/%23?cursor=earliest"}))
    return scene.is_delivered(client.message)


@row("HTTP POST /topics/{topic}", PUBLISH)
@row("HTTP POST /topics/{topic}", PUBLISH, Hearsay_Retain="1")
@row("HTTP POST /topics/{topic}", PUBLISH, Hearsay_Delay="1ms")
def publish(scene, **headers):
    client = scene.http()
    yield
    return client.call("POST", "/topics/" + scene.topic, scene.message, **headers)[0] in (201, 202)


@row("HTTP POST /topics/{topic}", PUBLISH)
def publish_with_late_body(scene):
    client = scene.http()
    request = client.encode("POST", "/topics/" + scene.topic, scene.message)
    client.send(request[:-1])
    yield
    client.send(request[-1:])
    return client.answer()[0] == 201


@row("HTTP DELETE /retained/{filter}", PUBLISH, path="/retained/{topic}")
@row("HTTP DELETE /retained/{filter}", PUBLISH, path="/retained/{name}/%23")
def clear_retained(scene, path):
    scene.publish(Hearsay_Retain="1")
    client = scene.http()
    yield
    client.call("DELETE", scene.fill(path))
    return not scene.is_revealed(ask(scene.broker, "GET", "/retained/" + scene.topic).body)


@row("HTTP DELETE /topics/{filter}", ADMIN, path="/topics/{topic}")
@row("HTTP DELETE /topics", ADMIN, path="/topics?id={id}")
def delete(scene, path):
    scene.id = ask(scene.broker, "POST", "/topics/" + scene.topic, scene.message).json()["id"]
    client = scene.http()
    yield
    client.call("DELETE", scene.fill(path))
    return not scene.is_revealed(ask(scene.broker, "GET", f"/topics/{scene.topic}?cursor=earliest&wait=0").body)


@row("HTTP DELETE /topics/{filter}", ADMIN, method="DELETE", path="/topics/{topic}?dry-run=1")
@row("HTTP GET /deletions", ADMIN, method="GET", path="/deletions")
@row("HTTP DELETE /series/{filter}", ADMIN, method="DELETE", path="/series/{topic}?since=1h&until=now&dry-run=1")
@row("HTTP GET /renames", ADMIN, method="GET", path="/renames")
@row("HTTP DELETE /renames", ADMIN, method="DELETE", path="/renames?from={topic}")
def count_or_list_deletions(scene, method, path):
    client = scene.http()
    yield
    return client.call(method, scene.fill(path))[0] not in (401, 403)


@row("HTTP POST /renames", ADMIN)
def rename(scene):
    client = scene.http()
    yield
    return client.call("POST", scene.fill("/renames?from={topic}&to={topic}/new"), "")[0] not in (401, 403)


@row("HTTP GET /delayed/{filter}", SUBSCRIBE)
def list_delayed(scene):
    scene.publish(Hearsay_Delay="1h")
    client = scene.http()
    yield
    return scene.is_revealed(client.call("GET", f"/delayed/{scene.name}/%23")[1])


@row("HTTP DELETE /delayed/{id}", ADMIN)
def cancel_message_of_another(scene):
    receipt = ask(scene.broker, "POST", "/topics/" + scene.topic, scene.message, Hearsay_Delay="1h").json()
    client = scene.http()
    yield
    client.call("DELETE", "/delayed/" + receipt["id"])
    return not scene.is_revealed(ask(scene.broker, "GET", "/delayed/" + scene.topic).body)


@row("HTTP POST /topics", PUBLISH, is_running=False)
@row("HTTP POST /topics", PUBLISH, is_running=True)
def publish_lines(scene, is_running):
    client = scene.http()
    line = json.dumps({"topic": scene.topic, "body": scene.message}) + "\n"
    request = client.encode("POST", "/topics", line, Content_Type="application/x-ndjson", Connection="close")
    early = len(request) - len(line) if is_running else 0
    client.send(request[:early])
    yield
    client.send(request[early:])
    return b'"id"' in client.rest()


# ---- HTTP: work groups ----


@row("HTTP GET /groups", SUBSCRIBE, path="/groups")
@row("HTTP GET /groups/{name}", SUBSCRIBE, path="/groups/{group}")
def show_group(scene, path):
    scene.make_group()
    client = scene.http()
    yield
    return scene.is_revealed(client.call("GET", scene.fill(path))[1])


@row("HTTP GET /groups/{name}", SUBSCRIBE)
def hint_at_similar_group(scene):
    scene.make_group()
    client = scene.http()
    yield
    return scene.group.encode() in client.call("GET", "/groups/" + scene.group[:-1])[1]


@row("HTTP POST /groups/{name}", SUBSCRIBE)
def make_group(scene):
    client = scene.http()
    yield
    client.call("POST", f"/groups/{scene.group}?topic={scene.topic}")
    return scene.shown_group() is not None


@row("HTTP POST /groups/{name}", SUBSCRIBE)
def change_group(scene):
    scene.make_group()
    client = scene.http()
    yield
    client.call("POST", f"/groups/{scene.group}?attempts=7")
    return scene.shown_group()["attempts"] == 7


@row("HTTP POST /groups/{name}", SUBSCRIBE)
def running_take(scene):
    scene.make_group()
    client = scene.http()
    client.begin("POST", f"/groups/{scene.group}/take?wait=20")
    yield
    scene.publish()
    return scene.is_revealed(client.answer()[2])


@row("HTTP POST /groups/{name}", SUBSCRIBE, verb="done")
@row("HTTP POST /groups/{name}", SUBSCRIBE, verb="fail")
@row("HTTP POST /groups/{name}", SUBSCRIBE, verb="later")
@row("HTTP POST /groups/{name}", SUBSCRIBE, verb="extend")
def settle(scene, verb):
    leased = scene.lease_message()
    client = scene.http()
    yield
    return b'"settled":1' in client.call("POST", f"/groups/{scene.group}/{verb}?id={leased}")[1]


@row("HTTP POST /groups/{name}", SUBSCRIBE, verb="pause")
@row("HTTP POST /groups/{name}", SUBSCRIBE, verb="resume")
@row("HTTP POST /groups/{name}", SUBSCRIBE, verb="rewind")
def control_group(scene, verb):
    scene.make_group()
    client = scene.http()
    yield
    return client.call("POST", f"/groups/{scene.group}/{verb}?start=1h")[0] == 200


@row("HTTP GET /groups/{name}", SUBSCRIBE, path="/groups/{group}/jobs")
@row("HTTP GET /groups/{name}", SUBSCRIBE, path="/groups/{group}/jobs/ID")
@row("HTTP GET /messages/{id}", SUBSCRIBE, path="/messages/ID")
def show_job(scene, path):
    leased = scene.lease_message()
    client = scene.http()
    yield
    return scene.is_revealed(client.call("GET", scene.fill(path).replace("ID", leased))[1])


@row("HTTP POST /groups/{name}", SUBSCRIBE)
def cancel_job(scene):
    leased = scene.lease_message()
    client = scene.http()
    yield
    client.call("POST", f"/groups/{scene.group}/cancel?id={leased}")
    return ask(scene.broker, "GET", f"/groups/{scene.group}/jobs/{leased}").json()["state"] == "settled"


@row("HTTP DELETE /groups/{name}", SUBSCRIBE)
def remove_group(scene):
    scene.make_group()
    client = scene.http()
    yield
    client.call("DELETE", "/groups/" + scene.group)
    return scene.shown_group() is None


# ---- HTTP: operators, and calls that need no login ----


@row("HTTP GET /cluster", MONITOR, path="/cluster", sign='"members"')
@row("HTTP GET /sessions", MONITOR, path="/sessions", sign='"sessions"')
@row("HTTP GET /programs", MONITOR, path="/programs", sign='"programs"')
@row("HTTP GET /refusals", ADMIN, path="/refusals", sign='"refusals"')
@row("HTTP GET /metrics", MONITOR, path="/metrics", sign="hearsay_")
@row("HTTP GET /rights", MONITOR, path="/rights", sign='"monitor":true')
@row("HTTP GET /rights", ADMIN, path="/rights", sign='"admin":true')
@row("HTTP GET /rates", MONITOR, path="/rates", sign='"intervals"')
@row("HTTP GET /sizes", ADMIN, path="/sizes", sign='"sizes"')
@row("HTTP GET /config", ADMIN, path="/config", sign='"options"')
@row("HTTP GET /section-kinds", ADMIN, path="/section-kinds", sign='"kinds"')
@row("HTTP GET /sections", ADMIN, path="/sections", sign='"sections"')
@row("HTTP GET /move", ADMIN, path="/move", sign='"hash"')
@row("HTTP GET /move/delayed", ADMIN, path="/move/delayed", sign='"delayed"')
@row("HTTP GET /users", ADMIN, path="/users", sign='"users"')
@row("HTTP GET /users/{name}", ADMIN, path="/users/anonymous?publish=a", sign='"allowed"')
@row("HTTP GET /healthz", NOTHING, path="/healthz", sign="ok")
@row("HTTP GET /health", NOTHING, path="/health", sign="pass")
@row("HTTP GET /ping", NOTHING, path="/ping?verbose=true", sign="version")
@row("HTTP GET /openapi.json", NOTHING, path="/openapi.json", sign='"openapi"')
@row("HTTP GET /readyz", NOTHING, path="/readyz", sign="ready")
@row("HTTP GET /", NOTHING, path="/", sign="<html")
@row("HTTP GET /page/{file}", NOTHING, path="/page/icon.svg", sign="<svg")
def show(scene, path, sign):
    client = scene.http()
    yield
    status, body = client.call("GET", path, Accept="text/html")
    assert status == 200 or sign.encode() not in body
    return status == 200 and sign.encode() in body


@row("HTTP DELETE /cluster/{member}", ADMIN)
def forget_member(scene):
    client = scene.http()
    yield
    return b"no such member" in client.call("DELETE", "/cluster/127.0.0.1:1")[1]


@row("HTTP POST /move/key-secret", ADMIN, path="/move/key-secret", sign=b"32 hex digits")
@row("HTTP POST /move/groups/{name}", ADMIN, path="/move/groups/none", sign=b"no_group")
def import_state(scene, path, sign):
    client = scene.http()
    yield
    return sign in client.call("POST", path, "x")[1]


@row("HTTP POST /hooks/{name}", ADMIN)
def send_test_of_hook(scene):
    client = scene.http()
    yield
    return b"no hook of this name" in client.call("POST", "/hooks/none/test", "")[1]


@row("HTTP POST /reload", ADMIN)
def reload_options(scene):
    client = scene.http()
    yield
    return b"were reloaded" in client.call("POST", "/reload", "")[1]


@row("HTTP POST /reload/shrink-statistics", ADMIN)
def reload_and_shrink(scene):
    client = scene.http()
    yield
    return b"were reloaded" in client.call("POST", "/reload/shrink-statistics", "")[1]


@row("HTTP POST /alarms/{name}", ADMIN, method="POST", query="?for=1s")
@row("HTTP DELETE /alarms/{name}", ADMIN, method="DELETE", query="")
def mute_alarm(scene, method, query):
    client = scene.http()
    yield
    return b"no alarm has this name" in client.call(method, "/alarms/unknown/mute" + query, "")[1]


@row("HTTP DELETE /sessions/{id}", ADMIN)
def kick_client(scene):
    client = scene.http()
    yield
    return b"no broker has a session" in client.call("DELETE", "/sessions/nobody")[1]


@row("HTTP GET /sections/{kind}/{name}", ADMIN, method="GET", status=404)
@row("HTTP PUT /sections/{kind}/{name}", ADMIN, method="PUT", status=200)
@row("HTTP DELETE /sections/{kind}/{name}", ADMIN, method="DELETE", status=404)
def use_section(scene, method, status):
    client = scene.http()
    yield
    body = ['{"topic":"unused","silent":"1d"}'] if method == "PUT" else []
    expected = 501 if harness.JETSTREAM and method != "GET" else status
    return client.call(method, "/sections/alarm/" + scene.name, *body)[0] == expected


@row("HTTP POST /users/{name}", ADMIN)
def add_administrator(scene):
    client = scene.http()
    yield
    client.call("POST", f"/users/{scene.name}-new", '{"add":true,"role":"admin"}')
    return scene.has_user(scene.name + "-new")


@row("HTTP DELETE /users/{name}", ADMIN)
def remove_user(scene):
    other, _ = add_user(scene.broker, scene.name + "-other")
    client = scene.http()
    yield
    client.call("DELETE", "/users/" + other)
    return not scene.has_user(other)


@row("HTTP GET /peer", BROKER)
def pose_as_broker(scene):
    client = scene.http()
    assert client.call("GET", "/peer")[0] == 426
    yield
    client.call("GET", "/peer", Connection="Upgrade", Upgrade="hearsay-peer/1")
    return b"key" not in client.rest()  # the only frame is a refusal, with this reason


# ---- MQTT ----

KEEP_SESSION = b"\x11\0\0\0\x3c"  # Session Expiry Interval: 60 s
ONE_AT_A_TIME = b"\x21\0\1"  # Receive Maximum: 1


@row("MQTT CONNECT", LOGIN)
def connect(scene):
    client = scene.mqtt()
    yield
    client.connect().ping()
    return True


@row("MQTT CONNECT", SUBSCRIBE)
def resume_session(scene):
    first = scene.mqtt().connect(clean=False, properties=KEEP_SESSION)
    assert first.subscribe(scene.wide, qos=1)
    first.put(0xe0)
    first.rest()
    scene.publish()
    yield
    return scene.is_delivered(scene.mqtt().connect(clean=False).next_message)


@row("MQTT CONNECT", PUBLISH, sends_disconnect=False)
@row("MQTT DISCONNECT", PUBLISH, sends_disconnect=True)
def leave_will(scene, sends_disconnect):
    client = scene.mqtt().connect(will=(scene.topic, scene.message))
    yield
    if sends_disconnect:
        client.put(0xe0, b"\x04")  # with the will
        client.rest()
    client.close()
    return scene.is_stored()


@row("MQTT PUBLISH", PUBLISH, qos=0)
@row("MQTT PUBLISH", PUBLISH, qos=1, retain=True)
@row("MQTT PUBLISH", PUBLISH, qos=1, version=4)
@row("MQTT PUBREL", PUBLISH, qos=2)
@row("HTTP GET /mqtt", PUBLISH, qos=1, path="/mqtt")
def publish_packet(scene, qos, retain=False, **options):
    client = scene.mqtt(**options).connect()
    yield
    client.publish(scene.topic, scene.message, qos, retain)
    if qos > 0:
        assert client.get()[0] == (0x40 if qos == 1 else 0x50)
    if qos == 2:
        client.put(0x62, b"\0\2")
        assert client.get()[0] == 0x70
    client.ping()
    return scene.is_stored()


@row("MQTT SUBSCRIBE", SUBSCRIBE, topic_filter="{topic}")
@row("MQTT SUBSCRIBE", SUBSCRIBE, topic_filter="{wide}")
@row("MQTT SUBSCRIBE", SUBSCRIBE, topic_filter="{wide}", version=4)
@row("MQTT SUBSCRIBE", SUBSCRIBE, topic_filter="$share/{name}/{topic}")
@row("HTTP GET /mqtt", SUBSCRIBE, topic_filter="{wide}", path="/mqtt")
@row("HTTP GET /", SUBSCRIBE, topic_filter="{wide}", path="/")
def running_subscription(scene, topic_filter, **options):
    client = scene.mqtt(**options).connect()
    if not client.subscribe(scene.fill(topic_filter)):
        return False
    yield
    scene.publish()
    return scene.is_delivered(client.next_message)


@row("MQTT SUBSCRIBE", SUBSCRIBE, topic_filter="{wide}", Hearsay_Retain="1")
@row("MQTT SUBSCRIBE", SUBSCRIBE, topic_filter="$from/earliest/{wide}")
def subscribe_to_older_messages(scene, topic_filter, **headers):
    scene.publish(**headers)
    client = scene.mqtt(version=4).connect()
    yield
    return client.subscribe(scene.fill(topic_filter)) and scene.is_delivered(client.next_message)


@row("MQTT SUBSCRIBE", SUBSCRIBE)
def work_for_group(scene):
    scene.make_group()
    client = scene.mqtt().connect()
    if not client.subscribe(f"$share/{scene.group}/{scene.topic}", qos=1):
        return False
    yield
    scene.publish()
    return scene.is_delivered(client.next_message)


@row("MQTT SUBSCRIBE", MONITOR)
def subscribe_to_statistics(scene):
    client = scene.mqtt().connect()
    yield
    return client.subscribe("$SYS/broker/version") and b"$SYS/broker/version" in client.next_message()


@row("MQTT PUBACK", SUBSCRIBE, qos=1)
@row("MQTT PUBREC", SUBSCRIBE, qos=2)
@row("MQTT PUBCOMP", SUBSCRIBE, qos=2, sends_pubrec_early=True)
def acknowledge_to_get_more(scene, qos, sends_pubrec_early=False):
    """The message waits in the broker until the client has acknowledged the one before it."""
    client = scene.mqtt().connect(properties=ONE_AT_A_TIME)
    assert client.subscribe(scene.wide, qos)
    scene.keep(MqttClient(scene.broker, ADMIN_LOGIN, "").connect()).publish(scene.open, "first", qos)
    first = client.get()
    assert first[0] == 0x30 | qos << 1
    scene.publish()
    if sends_pubrec_early:
        client.acknowledge(*first)
    yield
    if not sends_pubrec_early:
        client.acknowledge(*first)
    return scene.is_delivered(client.next_message)


@row("MQTT UNSUBSCRIBE", LOGIN, first=0xa2, body=b"\0\1\0\0\1a", answer=0xb0)
@row("MQTT PINGREQ", LOGIN, first=0xc0, body=b"", answer=0xd0)
@row("MQTT CONNACK", BROKER, first=0x20, body=b"\0\0\0")
@row("MQTT SUBACK", BROKER, first=0x90, body=b"\0\1\0\0")
@row("MQTT UNSUBACK", BROKER, first=0xb0, body=b"\0\1\0\0")
@row("MQTT PINGRESP", BROKER, first=0xd0, body=b"")
@row("MQTT AUTH", BROKER, first=0xf0, body=b"")
def send_packet(scene, first, body, answer=0xd0):
    """A caller without a login sends no CONNECT.  PINGREQ shows whether the connection goes on."""
    client = scene.mqtt()
    if scene.login:
        client.connect().ping()
    yield
    client.put(first, body)
    client.put(0xc0)
    return client.get()[0] == answer


# ---- JSON sockets ----


@row("JSON login", LOGIN)
def log_in(scene):
    client = scene.keep(JsonClient(scene.broker, None))
    yield
    user, password = scene.login or ("anonymous", "")
    client.call(type="login", user=user, password=password)
    return client.call(type="subscribe", topic=scene.open, ack=True)["type"] == "subscribed"


@row("JSON publish", PUBLISH)
@row("JSON publish", PUBLISH, retain=True)
def publish_object(scene, **members):
    client = scene.json()
    yield
    return client.call(type="publish", topic=scene.topic, message=scene.message, ack=True, **members)["type"] == "ack"


@row("JSON subscribe", SUBSCRIBE, topic_filter="{topic}")
@row("JSON subscribe", SUBSCRIBE, topic_filter="{wide}")
def running_json_subscription(scene, topic_filter):
    client = scene.json()
    if client.call(type="subscribe", topic=scene.fill(topic_filter), ack=True)["type"] != "subscribed":
        return False
    yield
    scene.publish()
    return scene.is_delivered(client.line)


@row("JSON subscribe", SUBSCRIBE)
def read_history(scene):
    scene.publish()
    client = scene.json()
    yield
    answer = client.call(type="subscribe", topic=scene.wide, cursor="earliest", ack=True)
    return answer["type"] == "subscribed" and scene.is_delivered(client.line)


@row("JSON group", SUBSCRIBE)
def make_group_by_json(scene):
    client = scene.json()
    yield
    client.call(type="group", group=scene.group, topic=scene.topic)
    return scene.shown_group() is not None


@row("JSON group", SUBSCRIBE)
def show_group_by_json(scene):
    scene.make_group()
    client = scene.json()
    yield
    client.begin(type="group", group=scene.group)
    return scene.is_revealed(client.line())


@row("JSON pause", SUBSCRIBE, verb="pause")
@row("JSON resume", SUBSCRIBE, verb="resume")
@row("JSON rewind", SUBSCRIBE, verb="rewind")
def control_group_by_json(scene, verb):
    scene.make_group()
    client = scene.json()
    yield
    return client.call(type=verb, group=scene.group, start="1h").get("type") == "group"


@row("JSON take", SUBSCRIBE)
def running_json_take(scene):
    scene.make_group()
    client = scene.json()
    client.begin(type="take", group=scene.group, wait=20)
    yield
    scene.publish()
    return scene.is_revealed(client.line())


@row("JSON done", SUBSCRIBE, verb="done")
@row("JSON fail", SUBSCRIBE, verb="fail")
@row("JSON later", SUBSCRIBE, verb="later")
@row("JSON extend", SUBSCRIBE, verb="extend")
def settle_by_json(scene, verb):
    leased = scene.lease_message()
    client = scene.json()
    yield
    return client.call(type=verb, group=scene.group, id=leased).get("settled") == 1


# ---- the tests ----


@pytest.mark.parametrize("caller", CALLERS)
@pytest.mark.parametrize("needs, attempt, arguments", ROWS)
def test_only_a_caller_with_the_right_succeeds(broker, needs, attempt, arguments, caller):
    # Broken if this way ignores a missing or removed right, or does not work with the right.
    scene = Scene(broker, needs, caller)
    steps, has_begun = attempt(scene, **arguments), False
    try:
        next(steps)
        has_begun = True
        if caller == "removed":
            scene.remove_the_right()
        next(steps)
        pytest.fail("a row must yield only once")
    except StopIteration as end:
        succeeded = end.value
    except Closed:
        succeeded = False
    finally:
        for client in scene.clients:
            client.close()
    assert has_begun or caller in ("no login", "without the right"), "it failed while it had the right"
    assert succeeded is scene.should_succeed
    if needs == PUBLISH and attempt is not clear_retained:  # an answer may be lost, or say something else than the broker did
        assert scene.is_stored() is scene.should_succeed


@pytest.mark.ci
@pytest.mark.parametrize("table, entry, name", [
    ("src/front/http/routes.def", 'ROUTE(GET, "/new/{x}", new, true, NOTHING, "new")', "HTTP GET /new/{x}"),
    ("src/codec/mqtt_packet.def", "MQTT_PACKET(NEW, 16)", "MQTT NEW"),
    ("src/front/json/request_types.def", 'JSON_TYPE("new", GROUP)', "JSON new"),
    ("src/front/json/request_types.def", 'JSON_TYPE(\n    "new", GROUP)', "cannot be read"),
], ids=["route", "packet", "type", "two lines"])
def test_an_entry_without_a_row_fails_the_build(tmp_path, table, entry, name):
    # Broken if a new way into the broker could be built without a test of its rights.
    for folder in ("src", "tools", "include"):
        shutil.copytree(os.path.join(harness.ROOT, folder), tmp_path / folder)
    os.makedirs(tmp_path / "tests/e2e/security")
    shutil.copy(__file__, tmp_path / "tests/e2e/security")
    shutil.copy(os.path.join(harness.ROOT, "Makefile"), tmp_path)

    def make(*arguments):
        return subprocess.run(["make", "NATS=0", *arguments], cwd=tmp_path, env={"PATH": os.environ["PATH"]},
                              capture_output=True, text=True, timeout=60)

    assert "tools/check-rights" in make("--dry-run").stdout
    assert subprocess.run(["tools/check-rights"], cwd=tmp_path).returncode == 0
    with open(tmp_path / table, "a") as f:
        f.write(entry + "\n")
    made = make("build/gen/rights.stamp")
    assert made.returncode != 0 and name in made.stderr
