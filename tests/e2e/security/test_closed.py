"""A broker goes on requiring a login, whatever happens to its disk (src/server/access/gate.h)."""
import contextlib
import os
import shutil
import signal
import socket
import sqlite3

import pytest

from support import mqtt
from support.cluster import Broker, Cluster, JsonSocket, cluster_key, free_ports, hearsay, is_listening, wait_for
from support.disk import MiB, SmallDisk, flip_in, runs_as_root, unmount
from support.users import add, basic, change, digest

ADA = basic("ada", "ada's secret")
CONNACK, ACCEPTED, UNAVAILABLE, NOT_AUTHORIZED = 0x20, 0, 3, 5


def stranger_gets(broker: Broker, headers: dict | None = None) -> int:
    """The status of a call that only administrators may make."""
    return broker.http("GET", "/users", headers=headers).status


def close(broker: Broker) -> None:
    add(broker, "ada", hash=digest("ada's secret"), role="admin")
    add(broker, "anonymous")
    assert stranger_gets(broker) == 401


def remove_anonymous(broker: Broker) -> int:
    return change(broker, "anonymous", "DELETE").status


def start_waiting(broker: Broker) -> None:
    """Starts a broker that cannot become ready by itself."""
    broker.start(ready=False)
    wait_for(lambda: is_listening(broker) and broker.http("GET", "/healthz").status == 200)


def wait_for_log(broker: Broker, text: str) -> None:
    wait_for(lambda: text in broker.stderr(), 20, f"{text!r} in the log")


def damage(broker: Broker, body_has: bytes) -> None:
    """Flips one bit in the stored record that contains these bytes. The broker must be stopped."""
    with contextlib.closing(sqlite3.connect(broker.db)) as db, db:
        (key, body), = [row for row in db.execute("SELECT key, body FROM promises") if body_has in row[1]]
        db.execute("UPDATE promises SET body = ? WHERE key = ?", (body[:-1] + bytes([body[-1] ^ 1]), key))


def remove_files(broker: Broker, *names: str) -> None:
    for name in names:
        with contextlib.suppress(FileNotFoundError):
            os.remove(os.path.join(broker.data, name))


# ---- require-login ----


def test_require_login_needs_no_user(cluster):
    # Broken if require-login depends on anything in broker.db, or cannot be changed by SIGHUP.
    conf = os.path.join(cluster.folder, "hearsay.conf")
    with open(conf, "w") as f:
        f.write("require-login = yes\n")
    broker = cluster.make(1, args=["--config", conf])[0]
    assert broker.http("POST", "/topics/a", "x").status == 401
    assert broker.http("POST", "/topics/a", "x", basic("DVES_USER", "unknown")).status == 401
    with mqtt.Wire(broker) as wire:
        assert wire.connect(b"stranger") == (0, NOT_AUTHORIZED)

    add(broker, "anonymous", publish=["a"])
    assert [broker.http("POST", f"/topics/{t}", "x").status for t in "ab"] == [201, 401]
    assert remove_anonymous(broker) == 200
    assert broker.http("POST", "/topics/a", "x").status == 401

    with open(conf, "w") as f:
        f.write("require-login = no\n")
    broker.signal(signal.SIGHUP)
    wait_for_log(broker, "was closed and is open now")
    with mqtt.Wire(broker) as wire:
        assert wire.connect(b"stranger") == (0, ACCEPTED)
        with open(conf, "w") as f:
            f.write("require-login = yes\n")
        broker.signal(signal.SIGHUP)
        assert wire.read() is None
    assert stranger_gets(broker) == 401


# ---- damage ----


def flip_a_bit(broker: Broker) -> None:
    damage(broker, b'"anonymous"')


def flip_a_bit_in_an_older_folder(broker: Broker) -> None:
    flip_a_bit(broker)
    remove_files(broker, "closed")


def lose_the_file(broker: Broker) -> None:
    remove_files(broker, "broker.db", "broker.db-wal", "broker.db-shm")


def lose_the_file_and_the_text_of_the_marker(broker: Broker) -> None:
    lose_the_file(broker)
    os.truncate(os.path.join(broker.data, "closed"), 0)


def corrupt_the_file(broker: Broker) -> None:
    with open(broker.db, "r+b") as f:
        f.write(b"\xff" * 8192)
    broker.args += ["--accept-empty", "yes"]


@pytest.mark.parametrize("fault", [flip_a_bit, flip_a_bit_in_an_older_folder, lose_the_file,
                                   lose_the_file_and_the_text_of_the_marker, corrupt_the_file])
def test_only_an_explicit_removal_opens_a_broker(broker, fault):
    # Broken if a fault that hides the user "anonymous" gives strangers every right, or closes a broker for good.
    close(broker)
    broker.stop()
    fault(broker)
    broker.start()
    assert stranger_gets(broker) == 401 and stranger_gets(broker, basic("nobody", "x")) == 401
    assert "stays closed" in broker.stderr() or "has no rights" in broker.stderr()
    broker.kill()
    broker.start()
    assert stranger_gets(broker) == 401

    done = hearsay("user", "remove", "anonymous", "--data", broker.data)
    assert done.returncode == 0, done.stderr
    assert stranger_gets(broker) == 200
    assert "the local administrator removes the user 'anonymous'" in broker.stderr()
    broker.restart()
    assert stranger_gets(broker) == 200 and remove_anonymous(broker) == 404


@pytest.mark.parametrize("where", ["body", "key"])
def test_a_damaged_record_gives_no_right_back(broker, where):
    # Broken if an administrator who was demoted is one again once the record of that change is damaged.
    close(broker)
    assert change(broker, "ada", role="monitor").status == 200
    assert stranger_gets(broker, ADA) == 403
    key, = broker.sqlite("SELECT key FROM promises WHERE key LIKE '%/role'")
    broker.stop()
    if where == "body":
        damage(broker, b'{"role":"monitor"}')
    else:  # "user/..." becomes "wser/...", which lies behind all users
        flip_in(broker.db, key.encode(), 0x02, "SELECT key FROM promises")
    broker.start()
    assert stranger_gets(broker, ADA) == 401 and "has no rights" in broker.stderr()


def test_a_peer_repairs_a_damaged_user(cluster):
    # Broken if a user stays locked out although another broker has its records.
    one, two = cluster.make(2)
    close(one)
    wait_for(lambda: stranger_gets(two) == 401)
    two.stop()
    damage(two, b'"ada"')
    two.start()
    wait_for(lambda: stranger_gets(two, ADA) == 200, 20)
    assert [u["name"] for u in two.http("GET", "/users", headers=ADA).json()["users"]] == ["ada", "anonymous"]


def test_a_removal_reaches_a_broker_that_was_away(cluster):
    # Broken if one broker stays closed after its cluster was opened, or nobody can see who opened it.
    one, two = cluster.make(2)
    close(one)
    wait_for(lambda: stranger_gets(two) == 401)
    two.stop()
    assert one.http("DELETE", "/users/anonymous", headers=ADA).status == 200
    assert "ada at 127.0.0.1:" in one.stderr() and "removes the user 'anonymous'" in one.stderr()
    two.start()
    wait_for(lambda: stranger_gets(two) == 200)
    assert "was closed and is open now" in two.stderr()
    assert not os.path.exists(os.path.join(two.data, "closed"))


@runs_as_root
def test_the_marker_is_written_on_a_full_disk(cluster):
    # Broken if a full disk keeps a broker from noting that it is closed.
    broker = cluster.add(free_ports(1)[0], args=["--disk-reserve", "0"])
    disk = SmallDisk(broker.data, 8 * MiB)
    try:
        close(broker.start())
        broker.stop()
        remove_files(broker, "closed")
        disk.eat(32 << 10)  # SQLite needs this much to open the file
        start_waiting(broker)
        wait_for_log(broker, "the file 'closed'")
        marker = os.path.join(broker.data, "closed")
        assert os.path.getsize(marker) == 0 and stranger_gets(broker) == 401
        os.remove(disk.hog)
        wait_for(lambda: os.path.getsize(marker) > 0, what="the text of the marker")
        broker.stop()
    finally:
        unmount(disk.path)


# ---- a broker that starts empty ----


def closed_cluster_that_is_down(cluster: Cluster) -> tuple[Broker, list[str]]:
    key = cluster_key(cluster)
    first = cluster.add(free_ports(1)[0], args=[*key, "--accept-empty", "yes"]).start()
    close(first)
    first.stop()
    return first, key


def joining(cluster: Cluster, key: list[str], *others: Broker) -> Broker:
    return cluster.add(free_ports(1)[0], args=key + [w for b in others for w in ("--join", f"127.0.0.1:{b.port}")])


@pytest.mark.long
def test_a_new_broker_waits_for_one_that_is_down(cluster):
    # Broken if a stranger can add an administrator at a new broker, however long its cluster is away.
    first, key = closed_cluster_that_is_down(cluster)
    second = joining(cluster, key, first)
    third = joining(cluster, key, second)  # it can reach all that it names, but these wait, too
    start_waiting(second)
    add(second, "early")  # the local administrator is served, and the folder is no longer empty
    second.kill()
    start_waiting(second)
    start_waiting(third)

    for broker in second, third:
        answer = broker.http("POST", "/users/eve", '{"add":true,"role":"admin"}')
        assert answer.status == 503 and "accept-empty" in answer.json()["detail"]
        assert broker.http("GET", "/readyz").status == 503 and "accept-empty" in broker.stderr()
    with mqtt.Wire(second) as wire:
        assert wire.connect(b"lamp") == (0, UNAVAILABLE)
    with contextlib.closing(JsonSocket(second.port)) as conn:
        conn.send({"type": "publish", "topic": "a", "message": "x"})
        assert "accept-empty" in str(conn.read())

    first.start()
    for broker in second, third:
        broker.wait_ready(20)
        assert (stranger_gets(broker), stranger_gets(broker, ADA)) == (401, 200)
    assert [u["name"] for u in first.http("GET", "/users", headers=ADA).json()["users"]] == ["ada", "anonymous", "early"]


def test_a_new_broker_is_never_open_while_users_arrive(cluster):
    # Broken if a new broker serves strangers between the arrival of the first user and that of "anonymous".
    key = cluster_key(cluster)
    first = cluster.add(free_ports(1)[0], args=[*key, "--accept-empty", "yes"]).start()
    add(first, "early")
    for _ in range(24):
        first.publish("filler", b"x" * MiB)
    close(first)
    second = joining(cluster, key, first)
    start_waiting(second)
    statuses = set()
    wait_for(lambda: statuses.add(stranger_gets(second)) or second.is_ready(), 30)
    assert statuses | {503} == {401, 503}


def test_the_first_broker_of_a_cluster_loses_its_disk(cluster):
    # Broken if a broker that names no other one is open until its peers call it again.
    first, key = closed_cluster_that_is_down(cluster)
    first.args = key
    second = joining(cluster, key, first.start()).start()
    assert stranger_gets(second) == 401
    first.kill()
    shutil.rmtree(first.data)
    start_waiting(first)
    assert stranger_gets(first) == 401


def test_clients_that_wait_are_served_afterwards(cluster):
    # Broken if a client that came during the wait is dropped when it ends, or accept-empty does not end it.
    conf = os.path.join(cluster.folder, "hearsay.conf")
    open(conf, "w").close()
    absent, port = free_ports(2)
    broker = cluster.add(port, args=[*cluster_key(cluster), "--join", f"127.0.0.1:{absent}", "--config", conf])
    start_waiting(broker)
    with mqtt.Wire(broker) as wire, contextlib.closing(JsonSocket(port)) as json_conn, \
            socket.create_connection((broker.ip, port), timeout=10) as http_conn:
        wire.send(mqtt.packet(0x10, mqtt.text(b"MQTT") + b"\4\2\0\0" + mqtt.text(b"lamp")))
        json_conn.send({"type": "publish", "topic": "a", "message": "x", "ack": True})
        http_conn.sendall(b"POST /topics/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nx")
        assert broker.http("GET", "/readyz").status == 503 and json_conn.is_silent()

        with open(conf, "w") as f:
            f.write("accept-empty = yes\n")
        broker.signal(signal.SIGHUP)
        assert wire.read() == (CONNACK, bytes([0, ACCEPTED]))
        assert json_conn.read()["type"] == "ack"
        assert b" 201 " in http_conn.recv(100)
        assert "accept-empty is set" in broker.stderr()

        wait_for(lambda: not os.path.exists(os.path.join(broker.data, "joining")), what="the end of the wait")
        wire.send(mqtt.packet(0xC0))
        assert wire.read() == (0xD0, b"")


# ---- users that have not changed ----


def test_a_comparison_of_records_throws_nobody_out(cluster):
    # Broken if logged-in clients lose their connection because their broker is told of their user again.
    one, two = cluster.make(2)
    close(one)
    wait_for(lambda: stranger_gets(two) == 401)
    two.stop()
    one.stop()
    damage(one, b'"anonymous"')  # the two now differ, so the comparison will bring all users
    one.start()
    with mqtt.Client(one, login=("ada", "ada's secret")) as client, contextlib.closing(JsonSocket(one.port)) as guest:
        assert client.subscribe("a") == [0]
        add(one, "guest", hash=digest("guest"))
        guest.send({"type": "login", "user": "guest", "password": "guest"})
        assert guest.read()["type"] == "ok"
        two.start()
        wait_for(lambda: "damaged-" not in one.http("GET", "/users", headers=ADA).body.decode(), 20, "the comparison")
        # The broker ends the connections of changed users in one pass, so this shows that the pass is over.
        assert change(one, "guest", "DELETE").status == 200
        assert guest.read()["type"] == "error"
        one.publish("a", "still here", headers=ADA)
        assert client.next().payload == b"still here" and client.said.empty()
