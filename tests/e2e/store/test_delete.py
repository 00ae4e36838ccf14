"""`hearsay delete` and DELETE /topics."""
import contextlib
import datetime
import os
import pathlib
import shlex
import sqlite3
import time

import pytest

from support.cluster import free_ports, hearsay, wait_for
from support.deletion import MARK, bodies, delete
from support.disk import MiB, SmallDisk, runs_as_root
from support.messages import RETAIN, publish_lines
from support.mixed_cluster import Versioned
from support.releases import build
from support.terminal import Terminal


def marked_files(broker):
    return [f.name for f in pathlib.Path(broker.db).parent.iterdir() if f.is_file() and MARK.encode() in f.read_bytes()]


def test_a_marked_text_is_in_no_file_of_any_broker(cluster):
    # Broken if a copy survives anywhere, another message is lost, or a chain no longer verifies.
    a, b, c = cluster.make(3)
    cluster.wait_linked()
    publish_lines(a, ({"topic": "news", "body": str(i)} if i % 3 else {"topic": "cars/1", "body": MARK} for i in range(900)))
    b.publish("cars/" + MARK, "x", headers=RETAIN)
    b.publish("cars/2", MARK * 20000, headers=RETAIN)
    b.publish("cars/2", "x", headers=RETAIN | {"Hearsay-Meta-Driver": MARK})
    c.publish("cars/3", MARK, headers={"Hearsay-Delay": "1h"})
    job = a.publish("cars/job", MARK)["id"]
    assert a.http("POST", "/groups/g?topic=cars/job&start=earliest&attempts=1", "").status == 200
    assert a.http("POST", "/groups/g/take?wait=20", "").json()["messages"][0]["id"] == job
    assert a.http("POST", "/groups/g/fail?id=" + job, "").status == 200
    assert a.poll("$dead/g/cars/job", wait=20)[0]
    cluster.wait_equal()
    assert all(marked_files(broker) for broker in (a, b, c))
    assert c.stop() == 0
    wait_for(lambda: cluster.reachable(a) == 2, what="the stop to be noticed")

    assert delete(a, "--topic", "cars/#", "--dry-run") == "305 messages and 1 delayed message would be deleted\n"
    said = delete(a, "--topic", "cars/#")
    assert said.count("has erased any matching messages") == 2 and f"{c.port}: cannot be reached" in said
    assert marked_files(a) == marked_files(b) == []
    c.start()
    wait_for(lambda: a.cli("delete", "--status").stdout.count("has erased any matching messages") == 3, 20, "the third broker")
    for broker in (a, b, c):
        assert marked_files(broker) == []
        assert bodies(broker) == [str(i) for i in range(900) if i % 3]
        assert broker.http("GET", "/delayed/%23").json() == {"delayed": []}
        verified = hearsay("verify", broker.db)
        assert verified.returncode == 0, verified


@pytest.mark.both_engines
def test_ids_and_times_narrow_a_deletion(broker):
    # Broken if more is deleted than was named, or if a repeated deletion leaves a record each time.
    ids = [broker.publish("t", str(i))["id"] for i in range(3)]
    delete(broker, "--id", ids[1])
    delete(broker, "--topic", "t", "--before", "1h")
    assert bodies(broker) == ["0", "2"]
    last = datetime.datetime.fromisoformat(broker.read_all()[-1]["time"].replace("Z", "+00:00")).timestamp()
    wait_for(lambda: time.time() > last + 0.02, what="a later time")
    broker.publish("t", "3", headers=RETAIN)
    delete(broker, "--topic", "t", "--before", broker.read_all()[-1]["time"])
    assert bodies(broker) == ["3"]
    assert len(broker.http("GET", "/deletions").json()["deletions"]) == 2
    assert delete(broker, "--topic", "t", "--retained") == "1 retained message cleared\n"
    delete(broker, "--topic", "#", "--all")
    broker.publish("t", "4")
    broker.restart()
    assert bodies(broker) == ["4"]


def test_the_command_says_how_to_tell_the_subscribers_of_retained_messages(broker):
    broker.publish("t/1", "on", headers=RETAIN)
    broker.publish("t/2", "on")
    assert "would remove 1 retained message without" in broker.cli("delete", "--topic", "t/#", "--dry-run").stderr
    assert "retained" not in broker.cli("delete", "--topic", "t/2", "--yes").stderr
    with contextlib.closing(broker.subscribe("t/1")) as subscriber:
        advice = broker.cli("delete", "--topic", "t/#", "--yes").stderr.partition("to each topic: hearsay ")[2].splitlines()[0]
        assert broker.cli(*shlex.split(advice.replace("TOPIC", "t/1"))).returncode == 0
        wait_for(lambda: subscriber.bodies() == [""])


@pytest.mark.both_engines
def test_a_mistake_deletes_nothing(broker):
    # Broken if a typo, an empty shell variable or a variable for another command deletes messages.
    known = broker.publish("t", "x")["id"]
    for wrong in ("", "/", "/%23", "/+/%23", "/$hearsay/%23", "/t?befor=1h", "/t?before=", "/t?before=2025", "/t?dryrun=1",
                  "/t?id=" + known, "?id=,", "?id=1-1", "?filter=t", "?id=" + ",".join([known] * 257)):
        assert broker.http("DELETE", "/topics" + wrong).status == 400, wrong
    assert broker.http("DELETE", f"/topics?id={known},{known}0").status == 404
    for wrong in ([], ["--topic", "#"], ["--topic", ""], ["--id", ""], ["--topic", "t", "--before", ""],
                  ["--topic", "t", "--before", "2025"], ["--topic", "t", "--id", known], ["--topic", "u", "--topic", "t"],
                  ["--id", known, "--before", "1h"], ["--id", known, "--retained"], ["--topic", "t", "--status"]):
        done = hearsay("delete", "--host", broker.ip, "--port", str(broker.port), "--yes", *wrong,
                       env={"HEARSAY_TOPIC": "t", "HEARSAY_ALL": "1"})
        assert done.returncode in (2, 5), done
    assert bodies(broker) == ["x"]


def test_a_filter_that_matches_nothing_is_explained(broker):
    # Broken if a user who names only the parent of a topic gets no advice, or a correct filter gets some.
    broker.publish("home/hall", "x")
    done = broker.cli("delete", "--topic", "home", "--dry-run")
    assert (done.returncode, done.stdout) == (0, "0 messages would be deleted\n") and "nothing matches" in done.stderr
    assert broker.cli("delete", "--topic", "home/#", "--dry-run").stderr == ""


def test_a_terminal_is_asked_first(broker):
    # Broken if Enter alone deletes.
    broker.publish("t", "x")
    for answer, code, left in ("\n", 1, ["x"]), ("y\n", 0, []):
        terminal = Terminal("delete", "--host", broker.ip, "--port", str(broker.port), "--topic", "t")
        assert "1 message would be deleted" in terminal.wait("[y/N]")
        terminal.type(answer)
        assert (terminal.end(), bodies(broker)) == (code, left)


def test_a_retained_message_of_a_forgotten_stream_is_deleted(broker):
    # Broken if the heads alone decide: a retained message outlives all knowledge of its stream.
    broker.publish("t", "x", headers=RETAIN)
    assert broker.stop() == 0
    db = sqlite3.connect(broker.db)
    db.executescript("UPDATE standing SET stream = 77, lsn = 0, lamport = lamport + 1")
    db.close()
    broker.start()
    assert broker.http("GET", "/retained/t").json()["messages"][0]["id"].startswith("000000000000004d")
    delete(broker, "--topic", "t")
    assert broker.http("GET", "/retained/t").json()["messages"] == []


@pytest.mark.long
@runs_as_root
def test_deleting_works_on_full_disks(cluster, tmp_path):
    # Broken if the deletion needs the room that it is about to make, here or at a peer.
    ports = free_ports(2)
    cluster.write_peers(ports)
    disks = [SmallDisk(str(tmp_path / f"disk-{port}"), 64 * MiB) for port in ports]
    try:
        for port, disk in zip(ports, disks):
            broker = cluster.add(port, args=["--data", disk.path, "--disk-reserve", "12M"]).start(ready=False)
            broker.db = os.path.join(disk.path, "broker.db")
        for broker in cluster.brokers:
            broker.wait_ready()
        cluster.wait_linked()
        for _ in range(80):
            broker.publish("camera", MARK * 17000)
        cluster.wait_equal()
        for broker, disk in zip(cluster.brokers, disks):
            wait_for(lambda: os.path.getsize(broker.db + "-wal") < 7 * MiB, what="a short WAL")
            disk.eat(leave=2 * MiB)
            wait_for(lambda: broker.http("POST", "/topics/t", "x").status == 507, what="a full disk")
        assert delete(broker, "--topic", "camera").count("has erased any matching messages") == 2
        for broker in cluster.brokers:
            assert marked_files(broker) == []
            wait_for(lambda: broker.http("POST", "/topics/t", "x").status == 201, 40, "room")
    finally:
        for disk in disks:
            disk.close()


@pytest.mark.long
def test_deleting_is_refused_beside_an_earlier_release(cluster):
    # Broken if a deletion is accepted that a reachable broker would ignore, or if that broker keeps
    # the messages after its upgrade.
    old = Versioned(build("6f0c75f"), cluster.folder, free_ports(1)[0])
    cluster.brokers.append(old)
    old.start()
    new = cluster.add(free_ports(1)[0], args=["--join", f"127.0.0.1:{old.port}"]).start()
    cluster.wait_linked()
    old.publish("t", MARK)
    cluster.wait_equal()
    assert new.http("DELETE", "/topics/t").json()["code"] == "older_broker"
    assert f"{old.port}: runs a release that cannot delete" in new.cli("delete", "--status").stdout
    assert old.stop() == 0
    wait_for(lambda: new.http("DELETE", "/topics/t").status == 200, what="the deletion")
    old.binary = new.command()[0]
    old.start()
    wait_for(lambda: new.cli("delete", "--status").stdout.count("has erased any matching messages") == 2, 20, "the upgraded broker")
    assert marked_files(old) == []
