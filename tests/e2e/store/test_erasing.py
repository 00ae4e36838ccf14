"""Rules for topics and expiry free space, and the file shrinks: docs/operation/ERASING.md."""

import os
import signal
import sqlite3
from contextlib import closing

import pytest

from support.cluster import BIN, free_ports, hearsay, wait_for
from support.mixed_cluster import group
from support.releases import build
from support.retention import ruled

QUICK = ["--sync-interval", "0", "--tail-bytes", "0"]  # a round each second; peers are served from the file
RETAIN = {"Hearsay-Retain": "1"}
EXPIRE = {"Hearsay-Expire": "1s"}


def history(broker, topic):
    """The bodies that a reader gets, and the number of messages in its gaps."""
    page = broker.http("GET", f"/topics/{topic}?cursor=earliest&wait=0").json()
    return [m["body"] for m in page["messages"]], sum(g["to"] - g["from"] + 1 for g in page["gaps"])


def wait_erased(broker, count):
    query = "select count(*) from log where kind <> 'message'"
    wait_for(lambda: broker.sqlite(query) == [str(count)], 20, f"{count} erased messages")


def test_new_rules_shrink_the_file(cluster):
    # Broken if a rule spares what was stored before it, if the file keeps its size, or if a broker that joins
    # tells its readers of gaps in other topics, or brings an older retained message back.
    a = ruled(cluster, free_ports(1)[0], "", *QUICK).start()
    a.publish("lamp", "old", headers=RETAIN)
    a.publish("lamp", "new", headers=RETAIN | EXPIRE)
    for i in range(4):
        a.publish("camera/door", "x" * 900_000 if i < 3 else "last")
        a.publish("meter", str(i))
    wait_for(lambda: os.path.getsize(a.db) > 2_000_000, 20, "a checkpoint")
    with open(a.args[1], "w") as rules:
        rules.write('[topic "camera/#"]\nretention = 1s\n[topic "meter"]\nkeep = 2\n')
    a.signal(signal.SIGHUP)
    wait_erased(a, 6)
    wait_for(lambda: os.path.getsize(a.db) < 500_000, 20, "a smaller file")
    b = cluster.add(free_ports(1)[0], args=["--join", f"127.0.0.1:{a.port}"]).start()
    cluster.wait_equal()
    for broker in (a, b):
        assert history(broker, "camera/door") == (["last"], 3)
        assert history(broker, "meter") == (["2", "3"], 2)
        assert history(broker, "lamp") == (["old"], 0)
        assert broker.http("GET", "/retained/lamp").json()["messages"] == []
        assert broker.http("GET", "/latest/lamp").status == 404
        assert hearsay("verify", broker.db).returncode == 0


def test_a_tombstone_reaches_a_broker_after_retention(cluster):
    # Broken if a broker that was away keeps a retained message that a newer, expired one has replaced.
    cluster.make(2, args=[*QUICK, "--retention", "1s"])
    cluster.wait_linked()
    a, b = cluster.brokers
    a.publish("lamp", "old", "?acks=all", headers=RETAIN)
    assert b.stop() == 0
    a.publish("lamp", "new", headers=RETAIN | EXPIRE)
    wait_for(lambda: not a.sqlite("select 1 from log union select 1 from standing union select 1 from kept"), 20)
    b.start()
    wait_for(lambda: b.http("GET", "/retained/lamp").json()["messages"] == [], 20, "the tombstone")


@pytest.mark.long
def test_a_broker_without_the_rule_asks_the_others(cluster):
    # Broken if a broker that keeps everything settles for the digests that a broker with `keep` has sent.
    ports = free_ports(3)
    small = ruled(cluster, ports[0], '[topic "meter"]\nkeep = 1\n', *QUICK).start()
    full, late = (cluster.add(port, args=["--join", f"127.0.0.1:{small.port}"]).start() for port in ports[1:])
    cluster.wait_linked()
    assert late.stop() == 0
    for i in range(3):
        small.publish("meter", str(i), "?acks=2")
    full.pause()
    late.start(ready=False)
    wait_for(lambda: late.sqlite("select count(*) from log") == ["3"], 20, "the digests")
    small.pause()  # otherwise its second answer may come before the link with the third broker
    full.resume()
    wait_erased(late, 0)
    small.resume()
    assert history(late, "meter") == (["0", "1", "2"], 0)


@pytest.mark.long
def test_an_older_broker_gets_erased_messages_and_is_compacted(cluster):
    # Broken if an older release refuses what is left of an erased message, or if its file loses anything, or
    # cannot shrink, after `hearsay compact`.
    old, new = group(cluster, build("6bad1acc"), BIN)
    assert old.stop() == 0
    new.args += QUICK
    new.restart()
    new.publish("a", "expires", headers=RETAIN | EXPIRE)
    new.publish("a", "stays")
    wait_erased(new, 1)
    old.start()
    cluster.wait_equal()
    assert history(old, "a") == (["stays"], 1)
    old.kill()
    assert hearsay("compact", "--data", old.data).returncode == 0
    assert old.sqlite("pragma auto_vacuum") == ["2"]
    old.binary = BIN
    assert history(old.start(), "a") == (["stays"], 1)


def test_compact_replaces_the_file_only_when_that_is_safe(cluster):
    # Broken if compact takes the file from a broker or a reader, loses what is in the WAL, or hides damage.
    broker = cluster.add(free_ports(1)[0]).start()
    broker.publish("a", "in the WAL")
    before = os.stat(broker.db)

    def compact(*args):
        return hearsay("compact", "--data", broker.data, *args)

    assert "MiB of free disk" in compact("--dry-run").stdout
    assert compact().returncode == 1
    broker.kill()
    with closing(sqlite3.connect(f"file:{broker.db}?mode=ro", uri=True)) as other:
        other.execute("select * from log").fetchall()
        assert "another program" in compact().stderr
    assert os.stat(broker.db).st_ino == before.st_ino
    assert "now has" in compact().stdout
    assert os.stat(broker.db).st_mode == before.st_mode
    assert history(broker.start(), "a") == (["in the WAL"], 0)
    assert broker.stop() == 0
    with closing(sqlite3.connect(broker.db, isolation_level=None)) as other:
        other.execute("update messages set body = 'damaged'")
    assert "--damaged" in compact().stderr
    assert not [name for name in os.listdir(broker.data) if "hearsay-new" in name]


def test_sizes_are_summed_by_level(cluster):
    # Broken if an operator cannot see which topics fill the disk.
    broker = cluster.add(free_ports(1)[0]).start()
    for topic, size in (("meter", 44), ("camera/door/1", 1944), ("camera/door/2", 944), ("camera/gate", 444)):
        broker.publish(topic, "x" * size)

    def rows(*args):
        return [line.split() for line in broker.cli("topics", "--sizes", *args).stdout.splitlines()[1:]]

    assert rows() == [["3500", "3", "camera/#"], ["100", "1", "meter"]]
    assert rows("--prefix", "camera/") == [["3000", "2", "camera/door/#"], ["500", "1", "camera/gate"]]
    assert rows("--levels", "3", "--limit", "1") == [["2000", "1", "camera/door/1"]]
    assert rows("--estimate") == rows()
    assert broker.cli("topics", "--estimate").returncode == 2
    for query in ("estimate=yes", "levels=0", "levels=x", "limit=1001", "prefix=%", "prefix=" + "x" * 513):
        assert broker.http("GET", "/sizes?" + query).status == 400
    assert broker.cli("topics", "--levels", "2").returncode == 2


@pytest.mark.ci
def test_sizes_of_a_long_log_are_estimated(cluster):
    # Broken if --estimate reads the whole log, or leaves out the messages that the table of topics has not counted yet.
    broker = cluster.add(free_ports(1)[0]).start()
    for i in range(60):  # a sample needs 262,144 counted messages, and the count may lag by 300,000
        lines = (b"1\n", b"123456789\n")[i % 2] * 10000
        assert broker.http("POST", f"/topics/meter/{i % 4}", lines, {"Content-Type": "application/x-ndjson"}).status == 200
    broker.publish("camera", "x" * 944)
    exact, estimate = (broker.http("GET", f"/sizes?estimate={n}").json() for n in (0, 1))
    assert "estimated" not in exact and estimate["estimated"]
    assert [row["topic"] for row in estimate["sizes"]] == ["meter/#", "camera"]
    assert estimate["sizes"][1] == exact["sizes"][1] and estimate["messages"] == exact["messages"]
    assert abs(estimate["bytes"] / exact["bytes"] - 1) < 0.02
