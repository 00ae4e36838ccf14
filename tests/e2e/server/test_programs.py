"""`hearsay clients --programs` and GET /programs, and the versions of the members in `hearsay status`."""

import json
import re
import socket

import pytest

from support import releases
from support.cluster import Http, JsonSocket, wait_for
from support.groups import make, take
from support.mqtt import Wire, packet, text
from support.stream_socket import StreamSocket


def list_programs(broker, *words):
    done = broker.cli("clients", "--programs", "--json", *words)
    assert (done.returncode, done.stderr) == (0, "")
    return [json.loads(line) for line in done.stdout.splitlines()]


@pytest.mark.both_engines
def test_programs_of_all_brokers_are_listed(cluster):
    # Broken if each connection makes a row, if probes or MQTT clients make one, or if a way to publish or read is not counted.
    here, there = cluster.make(2)
    cluster.wait_linked()
    with Wire(there) as device:
        device.connect(b"device")
        device.send(packet(0x32, text(b"t/mqtt") + b"\0\1x"))
        assert device.read()[0] == 0x40
    for path in "/readyz", "/metrics", "/cluster", "/sessions":
        assert there.http("GET", path).status == 200
    assert list_programs(here) == []

    for _ in range(20):
        there.publish("t/http", "x")
    there.http("POST", "/topics/t/lines", "1\n2\n", {"Content-Type": "application/x-ndjson"})
    program = JsonSocket(here.port)
    program.send({"type": "publish", "topic": "t/json", "message": "x" * 9000, "ack": True})
    program.read()
    rows = [(p["broker"], p["protocol"], p["published"]) for p in list_programs(here, "--sort", "messages")]
    assert rows == [(f"127.0.0.1:{there.port}", "http", 22), (f"127.0.0.1:{here.port}", "json", 1)]
    assert [p["protocol"] for p in list_programs(there, "--sort", "bytes")] == ["json", "http"]
    assert [p["connections"] for p in list_programs(there, "JSON")] == [1]
    assert re.search(r"\nanonymous +127.0.0.1 +http ", here.cli("clients", "--programs").stdout)
    program.close()

    def reader():
        return there.http("GET", "/programs").json()["programs"][0]

    def read_messages(count):
        cursor = "earliest"
        while count > 0:  # a page may be shorter than its limit
            page = there.http("GET", f"/topics/t/http?cursor={cursor}&limit={count}").json()
            cursor, count = page["cursor"], count - len(page["messages"])

    read_messages(5)
    assert reader()["read"] == 5 and reader()["lag_ms"] > 0
    read_messages(20)
    assert there.http("POST", "/groups/g?topic=t/lines&start=earliest", "").status == 200
    assert there.http("POST", "/groups/g/take?wait=10", "").status == 200
    assert reader()["read"] == 26
    wait_for(lambda: reader()["lag_ms"] > 0, what="the group's figures, which show a waiting job")
    assert there.http("GET", "/topics/t/none?cursor=latest&wait=0").status in (200, 204)
    assert reader()["lag_ms"] == 0
    with StreamSocket(there).get("/topics/t/lines?cursor=earliest"):
        wait_for(lambda: reader()["read"] == 28, what="the reads of the WebSocket")

    assert here.http("GET", "/programs?sort=age").status == 400
    for words in ["--sort", "age"], ["kick", "a"], ["refused"]:
        assert here.cli("clients", "--programs", *words).returncode == 2


@pytest.mark.both_engines
def test_a_worker_lags_only_while_jobs_wait(broker):
    # Broken if a worker keeps the age of its last job although it has emptied the queue.
    make(broker)
    for _ in range(2):
        broker.publish("t/a", "x")
    wait_for(lambda: broker.http("GET", "/groups/g").json().get("waiting") == 2, what="the figures")
    take(broker)
    assert list_programs(broker)[0]["lag_ms"] > 0
    take(broker)
    wait_for(lambda: list_programs(broker)[0]["lag_ms"] == 0, 10, "the end of the lag")


def test_a_stream_that_is_not_read_lags(broker):
    # Broken if lag is updated only by deliveries, of which a stuck reader gets none.
    with socket.socket() as stream:
        stream.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        stream.connect(("127.0.0.1", broker.port))
        stream.sendall(b"GET /topics/t HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\n")
        assert stream.recv(12) == b"HTTP/1.1 200"
        for _ in range(40):
            broker.publish("t", "x" * 250_000)
        wait_for(
            lambda: broker.http("GET", "/programs?sort=lag").json()["programs"][0]["lag_ms"] > 1500, what="the lag"
        )


@pytest.mark.loopback_only
def test_many_addresses_do_not_hide_the_flood(cluster):
    # Broken if the table grows with the addresses behind a proxy, or if they push the busiest program out.
    [broker] = cluster.make(1, args=["--trusted-proxies", "127.0.0.1"])
    request = "POST /topics/t HTTP/1.1\r\nHost: localhost\r\nX-Forwarded-For: %s\r\nContent-Length: 1\r\n\r\nx"
    with socket.create_connection(("127.0.0.1", broker.port)) as proxy, proxy.makefile("rb") as answers:
        for high in range(100):
            senders = [f"10.0.{high}.{low}" for low in range(200)] + ["2001:db8::7"] * 5 * (high >= 50)
            proxy.sendall("".join(request % sender for sender in senders).encode())
            for _ in senders:
                while b"HTTP/1.1 201" not in (line := answers.readline()):
                    assert line
    found = broker.http("GET", "/programs?limit=1").json()
    assert found["total"] <= 4096
    assert [(p["address"], p["published"]) for p in found["programs"]] == [("2001:db8::7", 250)]


@pytest.mark.both_engines
def test_users_that_share_a_connection_have_their_own_rows(broker):
    # Broken if a connection stays with the row of its first login.
    ada = {"Authorization": "Bearer " + broker.cli("user", "add", "ada", "--role", "admin").stdout.strip()}
    change = json.dumps({"add": True, "publish": ["#"]})
    assert broker.http("POST", "/users/anonymous", change, ada).status == 200
    with Http(broker.port) as connection:
        for login in ada, {}, ada:
            assert connection("POST", "/topics/t", "x", login).status == 201
    rows = broker.http("GET", "/programs", None, ada).json()["programs"]
    assert {p["user"]: p["published"] for p in rows} == {"ada": 2, "anonymous": 1}


@pytest.mark.long
@pytest.mark.both_engines
@pytest.mark.parametrize("commit, version", [("cae38b3d", "0.5.0"), ("08899128", "0.4.0")])
def test_an_older_member_is_named(cluster, commit, version):
    # Broken if the list waits for that member or hides it, or if the status names versions that agree.
    new, old = cluster.make(2, start=False)
    old.program = releases.build(commit)
    old.start()
    new.start()
    cluster.wait_linked()
    said = new.cli("clients", "--programs").stderr
    assert f"127.0.0.1:{old.port} are left out: that broker runs an older release" in said
    assert "upgrade that broker" in old.cli("clients", "--programs").stderr
    assert f"127.0.0.1:{old.port} runs {version}" in new.cli("status").stdout
    assert len({m["version"] for m in new.cluster()["members"]}) == 2

    assert old.stop() == 0
    old.program = new.program
    old.start()
    wait_for(lambda: not any("version" in m for m in new.cluster()["members"]), 20, "equal versions")
    assert "versions" not in new.cli("status").stdout
