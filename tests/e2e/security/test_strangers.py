"""What a client without a login can cost a closed broker, and what an open broker makes of logins
that are not meant for it."""
import base64
import json
import select
import time

import pytest

from support import cluster as harness
from support.raw import Raw, request, request_bytes
from support.rights import HttpClient, JsonClient, MqttClient, add_user, ask, authorization, start_closed

FOREIGN_LOGINS = [("", {"Authorization": value}) for value in (
    "Negotiate YIIB", "Digest username=\"a\"", "AWS4-HMAC-SHA256 Credential=a", "token", "", "Basic", "Basic !!",
    "Basic " + base64.b64encode(b":only a password").decode(), "Bearer", "Bearer " + "x" * 3000)
] + [("?access_token=" + value, {}) for value in ("%zz", "x" * 3000)]


@pytest.fixture(scope="module")
def closed(tmp_path_factory):
    cluster = harness.Cluster(tmp_path_factory.mktemp("strangers"))
    yield start_closed(cluster)
    problems = cluster.close()
    assert not problems, "\n".join(problems)


def test_an_open_broker_ignores_logins_that_it_cannot_read(broker):
    # Broken if a program fails because it, or a gateway, sends credentials that are for somebody else.
    for query, headers in FOREIGN_LOGINS:
        assert broker.http("POST", "/topics/a" + query, "x", headers).status == 201, (query, headers)
        assert broker.http("GET", "/latest/a" + query, headers=headers).body == b"x", (query, headers)


def test_a_login_that_cannot_be_read_grants_nothing(closed):
    # Broken if such a request got the rights of the user who asked before on the same connection.
    user = authorization(add_user(closed, "earlier", role="admin"))
    with harness.Http(closed.port) as http:
        for query, headers in FOREIGN_LOGINS:
            assert http("GET", "/users", headers=user).status == 200
            assert http("GET", "/users" + query, headers=headers).status == 400, (query, headers)


@pytest.mark.parametrize("method, path, headers, status", [
    ("POST", "/nothing", {}, 404), ("PUT", "/topics/a", {}, 405), ("POST", "/healthz", {}, 405),
    ("OPTIONS", "/topics/a", {}, 204), ("GET", "/healthz", {}, 413), ("GET", "/page/icon.svg", {}, 413),
    ("POST", "/topics/a", {"Origin": "https://other.example"}, 403)])
@pytest.mark.parametrize("framing", ["length", "chunks", "expect"])
def test_a_stranger_cannot_make_the_broker_hold_a_body(closed, method, path, headers, status, framing):
    # Broken if the broker waits for the rest of a long body that it will never use.
    fields = {"length": {"Content-Length": 200000}, "chunks": {"Transfer-Encoding": "chunked"},
              "expect": {"Content-Length": 200000, "Expect": "100-continue"}}[framing]
    with Raw(closed) as raw:
        raw.send(request_bytes(closed, method, path, headers=(headers | fields).items())
                 + (b"30d40\r\n" + b"x" * 9000 if framing == "chunks" else b""))
        assert raw.answer()[0] == status
        assert raw.rest() == b""


def test_no_body_is_read_while_a_login_waits(closed):
    # Broken if a few wrong guesses, after which the next login has to wait, let a long body in.
    guess = authorization(("guesser", "wrong"))
    for _ in range(4):
        assert closed.http("GET", "/topics", headers=guess).status == 401
    with Raw(closed) as raw:
        raw.send(request_bytes(closed, "POST", "/topics/a", headers=(guess | {"Content-Length": 9999999}).items()))
        assert raw.answer()[0] == 401


def test_a_health_check_is_told_to_use_a_new_connection(closed):
    # Broken if a load balancer keeps a connection that the broker will end in the middle of a check.
    for method, path, status in (("GET", "/healthz", 200), ("GET", "/readyz", 200), ("OPTIONS", "/", 204)):
        answer = request(closed, method, path)
        assert (answer[0], answer[1]["connection"]) == (status, "close")


@pytest.mark.long
def test_strangers_are_disconnected_and_users_are_not(closed):
    # Broken if any request lets a client stay without a login, or if the time limit ends a user's connection.
    login = add_user(closed, "user", publish=["a"], subscribe=["a"])
    late, idle, listener = HttpClient(closed, None), HttpClient(closed, login), JsonClient(closed, login)
    device = MqttClient(closed, login, "device", path="/mqtt").connect()
    assert late.call("GET", "/", Accept="text/html")[0] == 200  # as the page does before its login
    assert late.call("GET", "/topics")[0] == 401
    late.login = login
    assert late.call("GET", "/topics")[0] == idle.call("GET", "/topics")[0] == 200

    def http(method, path, login=None):
        return request_bytes(closed, method, path, headers=authorization(login).items())

    def json_login(user):
        return json.dumps({"type": "login", "user": user, "password": ""}).encode()

    once = {"401": http("GET", "/topics"), "404": http("GET", "/nothing"), "JSON as anonymous": json_login("anonymous"),
            "many guesses": http("GET", "/topics", ("many", "wrong")) * 20, "many JSON guesses": json_login("json") * 20,
            "after a user": http("GET", "/topics", login) + http("GET", "/topics"),
            "half a body": http("POST", "/nothing")[:-2] + b"Content-Length: 100\r\n\r\nx"}
    repeated = {"401 again": http("GET", "/topics"), "OPTIONS again": http("OPTIONS", "/topics"),
                "page again": http("GET", "/page/icon.svg"), "health again": http("GET", "/healthz") + b"\r\n",
                "JSON again": json_login("anonymous")}
    strangers = {name: Raw(closed) for name in once | repeated}
    for name, said in (once | repeated).items():
        strangers[name].send(said)
    strangers["WebSocket"] = MqttClient(closed, None, "", path="/mqtt")
    repeated["WebSocket"] = b"\x89\x80\0\0\0\0"  # a ping
    strangers["removed user"] = HttpClient(closed, add_user(closed, "removed", subscribe=["a"]))
    assert strangers["removed user"].call("GET", "/topics")[0] == 200
    ask(closed, "DELETE", "/users/removed")

    end = time.monotonic() + 30  # 10 s, and 8 s more for a guess that was waiting by then
    while strangers:
        assert time.monotonic() < end, list(strangers)
        ready = select.select(list(strangers.values()), [], [], 0.5)[0]
        for name, raw in list(strangers.items()):
            if raw in ready and not raw.more():
                strangers.pop(name).close()
            elif not ready and name in repeated:
                raw.send(repeated[name])

    assert late.call("GET", "/topics")[0] == idle.call("GET", "/topics")[0] == 200
    assert listener.call(type="publish", topic="a", message="x", ack=True)["type"] == "ack"
    device.ping()
    for client in (late, idle, listener, device):
        client.close()
