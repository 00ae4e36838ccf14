"""A POST without a length, as `curl -X POST` sends it."""

import socket

import pytest


def post(broker, path, rest="\r\n"):
    """Returns all that the broker sends until it closes the connection."""
    with socket.create_connection(("127.0.0.1", broker.port), timeout=10) as client:
        client.sendall(f"POST {path} HTTP/1.1\r\nHost: localhost\r\n{rest}".encode())
        return client.makefile("rb").read().decode()


@pytest.mark.both_engines
def test_calls_that_need_no_body_need_no_length(broker):
    # Broken if such a call is refused, or answers differently from one with an empty body.
    assert post(broker, "/groups/g?topic=t").startswith("HTTP/1.1 200")
    job = broker.publish("t", "1")["id"]
    assert job in post(broker, "/groups/g/take?wait=10")
    for path in f"/groups/g/done?id={job}", "/groups/g/pause":
        assert post(broker, path).startswith("HTTP/1.1 200")
    assert broker.http("GET", "/groups/g").json()["paused"]
    for path in (
        f"/groups/g/cancel?id={job}",
        "/reload",
        "/reload/shrink-statistics",
        "/alarms/a/mute?for=1h",
        "/hooks/h/test",
        "/renames?from=a",
        "/query?q=SHOW+DATABASES",
        "/read?filter=t&wait=0",
    ):
        assert int(post(broker, path).split()[1]) == broker.http("POST", path, "").status, path


@pytest.mark.both_engines
def test_a_forgotten_length_is_refused(broker):
    # Broken if an empty message is stored by mistake, or if a body without a length is run as a request.
    for path in (
        "/topics/t",
        "/topics",
        "/write",
        "/api/v2/write",
        "/users/a",
        "/series",
        "/readings",
        "/groups/g/take?hold=1",
    ):
        assert post(broker, path).startswith("HTTP/1.1 411"), path
    smuggled = "\r\nPOST /topics/t HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nx"
    for rest in smuggled, "Expect: 100-continue\r\n\r\n":
        answer = post(broker, "/groups/g?topic=t", rest)
        assert answer.startswith("HTTP/1.1 411") and answer.count("HTTP/1.1") == 1
    assert broker.read_all() == [] and broker.http("GET", "/groups").json()["groups"] == []
