"""The messages of one cluster in another one, each once: hearsay copy."""

import os
import subprocess

import pytest

from support.cluster import BIN, clean_env, hearsay, wait_for
from support.disk import Shim
from support.exports import apart, export, fill, messages


def copy(old, new, *args, code=0):
    done = hearsay("copy", "--from", old.url(), "--to", f"localhost:{new.port}", *args, timeout=120)
    assert done.returncode == code, done.stderr
    return done.stderr


def without_marks(all_messages):
    for m in all_messages:
        m["meta"] = {k: v for k, v in m.get("meta", {}).items() if k not in ("copy-of", "copy-time")}
    return all_messages


def test_run_again_and_again(cluster):
    # Broken if a copy lacks or changes something, or if a second run copies again what is there.
    old, new = apart(cluster), apart(cluster)
    fill(old)
    new.publish("plain", "of the new cluster")
    assert "10 copied now; 10 messages are the same at both" in copy(old, new)
    assert "0 copied now; 10 messages are the same at both" in copy(old, new)
    old.publish("plain", "later")
    assert "1 copied now; 11 messages are the same at both" in copy(old, new)
    want = without_marks(messages(export(old)))
    assert without_marks(messages(export(new)))[1:] == want
    first = old.poll("plain")[0][0]
    assert new.poll("plain")[0][1]["meta"] == {"copy-of": first["id"], "copy-time": first["time"]}
    assert "are of one cluster" in copy(old, old, code=2)


@pytest.mark.long
def test_killed_at_any_moment(cluster):
    # Broken if a copy that was interrupted loses a message, or has one twice, or in another order.
    old, new = apart(cluster), apart(cluster)
    lines = "".join(f"{i} {'x' * 300}\n" for i in range(10000))
    assert hearsay("publish", "--port", str(old.port), "--topic", "t", "--lines", "--quiet", stdin=lines).returncode == 0
    for part in range(1, 4):
        process = subprocess.Popen([BIN, "copy", "--from", old.url(), "--to", new.url()], stderr=subprocess.DEVNULL, env=clean_env())
        wait_for(lambda: new.cluster()["heads"] and new.cluster()["heads"][0]["head"] > part * 2000, 60, "a part of it")
        process.kill()
        process.wait(10)
    assert "10000 messages are the same at both" in copy(old, new)
    assert [m["body"] for m in new.read_all("t")] == lines.splitlines()


def test_run_again_before_the_disk_has_the_last_request(cluster):
    # Broken if a run sends again what the broker took from a killed run, and has yet to store.
    shim = Shim(cluster.folder)
    cluster.closers.append(shim.work)
    old, new = apart(cluster), apart(cluster, env=shim.env())
    lines = "".join(f"{i} {'x' * 300}\n" for i in range(1500))
    assert hearsay("publish", "--port", str(old.port), "--topic", "t", "--lines", "--quiet", stdin=lines).returncode == 0
    command = [BIN, "copy", "--from", old.url(), "--to", new.url()]
    shim.fail("fsync-waits")
    with subprocess.Popen(command, stderr=subprocess.DEVNULL, env=clean_env()) as first:
        shim.wait_blocked()
        first.kill()
    with subprocess.Popen(command, stderr=subprocess.DEVNULL, env=clean_env()) as second:
        with pytest.raises(subprocess.TimeoutExpired):
            second.wait(1)
        shim.work()
        assert second.wait(60) == 0
    assert [m["body"] for m in new.read_all("t")] == lines.splitlines()


def test_what_cannot_be_stored(cluster):
    # Broken if a copy with fewer messages counts as one.
    old, new = apart(cluster), apart(cluster)
    old.publish("t", "small")
    old.publish("t", os.urandom(5000))
    assert new.stop() == 0
    new.args += ["--max-message", "4K"]
    new.start()
    said = copy(old, new, code=1)
    assert f"message {old.poll('t')[0][1]['id']} was not stored: " in said
    assert "--from has 2 messages, and --to has copies of 1;" in said


@pytest.mark.parametrize("args, why", [
    ((), "--from URL: it is missing"),
    (("--from", "localhost:x", "--to", "localhost"), "the port must be a number"),
])
def test_brokers_that_are_none(args, why):
    done = hearsay("copy", *args)
    assert done.returncode == 2 and why in done.stderr, done.stderr


@pytest.mark.long
def test_an_outranked_message_stays_a_loser(cluster):
    # Broken if a copy or an import ends with the retained values that have lost in a partition.
    left, right = cluster.make(2, relays=True)
    cluster.wait_linked()
    for relay in cluster.relays:
        relay.cut()
    wait_for(lambda: cluster.reachable(left) == cluster.reachable(right) == 1, 30, "the partition")
    for topic, winner, loser in ("both", "win", "lose"), ("cleared", "", "lose"), ("kept", "win", ""):
        left.publish(topic, winner, headers={"Hearsay-Retain": "1", "Hearsay-Lamport": "1000"})
        right.publish(topic, loser, headers={"Hearsay-Retain": "1"})
    for relay in cluster.relays:
        relay.heal()
    wait_for(lambda: len(left.read_all()) == 6, 30, "the losers")
    copied, imported = apart(cluster), apart(cluster)
    copy(left, copied)
    assert hearsay("import", "--port", str(imported.port), stdin=export(left)).returncode == 0
    for broker in left, copied, imported:
        values = broker.http("GET", "/retained/%23").json()["messages"]
        assert {m["topic"]: m["body"] for m in values} == {"both": "win", "kept": "win"}
        assert len(broker.read_all()) == 6
    assert "0 copied now; 6 messages are the same" in copy(right, copied)
