"""Broken if `messages = no` changes or reveals a point, or if the operator is not told what it leaves out."""

import contextlib
import os
import random
import sqlite3
from pathlib import Path

import pytest

from support.cluster import free_ports, hearsay, wait_for
from support.disk import MiB, SmallDisk, runs_as_root
from support.jetstream import needs_nats
from support.line_protocol import OLD, select, start, write
from support.mixed_cluster import Versioned
from support.releases import build
from support.rights import ADMIN_LOGIN, add_user, ask, authorization, start_closed

SETTING = '[topic "$influx/home/#"]\nmessages = no\n'
WRITES = "SELECT id FROM log WHERE topic = '$hearsay/points'"


def configure(cluster, text=SETTING):
    path = Path(cluster.folder, "points.conf")
    path.write_text(text)
    return ["--config", str(path)]


def test_points_are_kept_without_messages(cluster):
    broker = start(cluster, *configure(cluster, SETTING + '[topic "$influx/home/+/door"]\nmessages = yes\n'))
    lines = f'm a=0.1,b=-2i,c=T,d="x" {OLD}\ndoor v=1\nm a="text" {OLD}\nm a=1e-9 {OLD + 1}'
    assert "field type conflict" in write(broker, lines, status=400)
    assert select(broker, "SELECT * FROM m") == [[OLD, 0.1, -2, True, "x"], [OLD + 1, 1e-9, None, None, None]]
    assert [m["topic"] for m in broker.read_all("$influx/%23")] == ["$influx/home/autogen/door"]
    assert len(broker.sqlite(WRITES)) == 1
    for options in [], ["--no-readings"]:
        done = hearsay("backup", "--data", broker.data, "--force", *options, os.path.join(cluster.folder, "copy.db"))
        assert done.returncode == 0 and ("lacks the points" in done.stderr) == bool(options), done


@pytest.mark.ci
def test_a_large_request_becomes_several_writes(cluster):
    broker = start(cluster, *configure(cluster))
    rows = [[OLD + i, random.Random(i).randbytes(30000).hex()] for i in range(25)]
    write(broker, "".join(f'm t="{text}" {at}\n' for at, text in rows))
    assert select(broker, "SELECT t FROM m") == rows
    assert len(broker.sqlite(WRITES)) == 3


@pytest.mark.long
@runs_as_root
def test_paused_statistics_acknowledge_no_packed_point(cluster):
    disk = SmallDisk(os.path.join(cluster.folder, "hearsay-data"), 64 * MiB)
    cluster.closers.append(disk.close)
    broker = start(cluster, "--disk-reserve", "8M", *configure(cluster))
    write(broker, f"m v=1 {OLD}")
    disk.eat(leave=12 * MiB)
    wait_for(lambda: broker.cluster()["statistics"]["state"] == "paused", 20, "the pause")
    assert "free some space" in write(broker, f"m v=2 {OLD + 1}", status=507)
    assert broker.http("POST", "/write?db=other", "m v=3").status == 204
    assert select(broker, "SELECT v FROM m") == [[OLD, 1]]


@pytest.mark.long
@runs_as_root
def test_the_largest_database_is_refused_before_the_pause(cluster):
    disk = SmallDisk(os.path.join(cluster.folder, "hearsay-data"), 256 * MiB)
    cluster.closers.append(disk.close)
    broker = start(cluster, "--disk-reserve", "32M", *configure(cluster, SETTING.replace("home/", "")))
    noise = random.Random(1)
    for i in range(60):
        write(broker, "".join(f'm t="{noise.randbytes(30000).hex()}" {OLD + 10 * i + k}\n' for k in range(10)))
    assert broker.http("GET", "/series").status == 200  # commits the statistics
    wait_for(lambda: broker.sqlite(WRITES + " AND body NOT NULL") == [], 180, "the writes to leave")

    def is_crowded():  # the log and the WALs shrink meanwhile
        disk.eat(leave=68 * MiB)
        return "refuses the largest database" in broker.cluster()["statistics"].get("warning", "")

    wait_for(is_crowded, 60, "the warning")
    write(broker, "m v=1", status=507)
    assert broker.http("POST", "/write?db=small", "m v=1").status == 204
    assert broker.cluster()["statistics"]["state"] == "full"


@pytest.mark.long
def test_uncounted_writes_obey_rights_and_deletions(cluster):
    broker = start_closed(cluster, "--readings", "10y", *configure(cluster))
    guest = add_user(broker, "guest", subscribe=["#", "$influx/home/+/m/k=open"], publish=["$influx/home/+/m/k=open"])

    def read_values(login):
        [result] = ask(broker, "GET", "/query?db=home&q=SELECT+v+FROM+m", login=login).json()["results"]
        return sorted(value for _, value in result["series"][0]["values"])

    broker.stop()
    with contextlib.closing(sqlite3.connect(os.path.join(broker.data, "statistics.db"))) as other_program:
        other_program.execute("BEGIN EXCLUSIVE")
        broker.start()
        write(broker, "m,k=open v=1\nm,k=secret v=2\nm,k=wrong v=3", headers=authorization(ADMIN_LOGIN))
        write(broker, f"m,k=open v=4 {OLD}\nm,k=secret v=5", headers=authorization(guest), status=403)
        ask(broker, "DELETE", "/topics/$influx/home/autogen/m/k=wrong")
        wait_for(lambda: ask(broker, "GET", "/cluster").json()["statistics"]["state"] == "paused", 30)
        assert (read_values(ADMIN_LOGIN), read_values(guest)) == ([1, 2, 4], [1, 4])
        for name in "%23", "%2B/points", "$hearsay/points", "$hearsay/%23":
            for path in f"/topics/{name}?since=1h&until=now", f"/latest?topic={name}", f"/series/{name}?since=1h":
                body = broker.http("GET", path, None, authorization(guest)).body
                assert b"points-filter" not in body and b"secret" not in body
        assert broker.http("POST", "/topics/$hearsay/points", "x", authorization(ADMIN_LOGIN)).status == 400
    broker.restart()
    assert (read_values(ADMIN_LOGIN), read_values(guest)) == ([1, 2, 4], [1, 4])


@pytest.mark.ci
@pytest.mark.loopback_only
@pytest.mark.parametrize(
    "text, is_refused, words",
    [
        ("readings = 0\n" + SETTING, True, "needs the option readings"),
        pytest.param(
            "readings = 0\nengine = jetstream\nnats = nats://127.0.0.1:1\n" + SETTING,
            True,
            "needs the engine embedded",
            marks=needs_nats,
        ),
        ('[topic "#"]\nmessages = no\n', True, "needs a filter such as"),
        (SETTING + "statistics = no\n", True, "needs statistics"),
        (SETTING + "store = no\n", True, "needs statistics"),
        (SETTING + '[topic "$influx/home/+/m"]\nkeep = 1\n', False, "cancels 'messages = no'"),
        (SETTING + '[alarm "hot"]\ntopic = $influx/#\nsilent = 1h\n', False, '[alarm "hot"] cannot work'),
        (SETTING + '[hook "h"]\ntopic = $influx/home/#\nurl = http://127.0.0.1:1/\n', False, '[hook "h"] cannot work'),
        ('[topic "$influx/#"]\nstore = no\n', False, 'warning: [topic "$influx/#"] has store = no'),
    ],
)
def test_the_check_names_what_cannot_work(cluster, text, is_refused, words):
    options = configure(cluster, text if text.startswith("readings") else "readings = 1y\n" + text)
    done = hearsay("broker", "--check-config", *options, cwd=cluster.folder)
    assert (done.returncode != 0) == is_refused and words in done.stderr, done


@pytest.mark.ci
def test_a_shared_alarm_that_waits_for_points_is_named(cluster):
    broker = start(cluster, "--shared-sections", "yes", *configure(cluster))
    command = ["section", "set", "alarm", "hot", "silent=1h", "--data", broker.data]
    assert "has messages = no" in hearsay(*command, "topic=$influx/home/#").stderr
    assert hearsay(*command, "topic=$influx/#").returncode == 0
    wait_for(lambda: '[alarm "hot"] cannot work' in broker.stderr())


@pytest.mark.ci
def test_an_earlier_release_that_joins_gets_all_points(cluster):
    new = start(cluster, *configure(cluster))
    write(new, f"m v=0 {OLD - 1}")
    old = Versioned(build("08899128"), cluster.folder, free_ports(1)[0])
    cluster.write_peers([new.port, old.port])
    old.args = ["--readings", "10y"]
    cluster.brokers.append(old)
    old.start()
    cluster.wait_linked()
    write(new, f"m v=1 {OLD}")
    wait_for(lambda: select(old, "SELECT v FROM m") == [[OLD - 1, 0], [OLD, 1]], 60)
    old.stop()
    write(new, "m v=2")
    assert len(new.sqlite(WRITES)) == 1 and "older release" in new.cluster()["statistics"]["warning"]


@pytest.mark.long
def test_the_broker_names_the_database_that_shortens_the_log(cluster):
    [broker] = cluster.make(1, args=["--retention-bytes", "16M"])
    write(broker, "m v=1\n" * 300, "db=small")
    for _ in range(30):
        write(broker, f'm t="{"x" * 60000}"\n' * 10)
    wait_for(lambda: '[topic "$influx/home/#"] messages = no' in broker.stderr(), 60)
    assert "$influx/small" not in broker.stderr()
    assert broker.stderr().count("last only as long as their messages") == 1
