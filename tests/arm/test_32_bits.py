"""Sizes and times that do not fit into 32 bits, on armhf."""

import datetime
import os
import pathlib
import re
import struct
import subprocess
import time

import pytest

from support.clocks import DAY, HOUR, LOOKS_OFTEN, Machine, kept, kept_without
from support.cluster import hearsay, wait_for
from support.disk import sqlite

PAGE_BYTES = 4096
FOUR_GIB = 1 << 32


def run(*words, **how):
    done = hearsay(*words, **how)
    assert done.returncode == 0, done.stderr
    return done.stdout


def append_free_pages(path, file_bytes):
    """Grows the file with free pages, of which SQLite will use the last ones first.  Only the list of these pages is
    written (www.sqlite.org/fileformat.html, "The Freelist"), so the file is sparse, and takes a few MiB of disk."""
    sqlite(path, "PRAGMA auto_vacuum = NONE; VACUUM")  # or else the broker would shrink it again
    lock_page, last_page = (1 << 30) // PAGE_BYTES + 1, file_bytes // PAGE_BYTES
    free = [page for page in range(os.path.getsize(path) // PAGE_BYTES + 1, last_page + 1) if page != lock_page]
    with open(path, "r+b") as file:
        file.truncate(file_bytes)
        next_trunk = 0
        for at in range(0, len(free), 1000):
            trunk, *leaves = free[at:at + 1000]
            file.seek((trunk - 1) * PAGE_BYTES)
            file.write(struct.pack(f">{2 + len(leaves)}I", next_trunk, len(leaves), *leaves))
            next_trunk = trunk
        file.seek(28)
        file.write(struct.pack(">3I", last_page, next_trunk, len(free)))


def test_a_file_above_4_gib(cluster, tmp_path):
    """Broken if the broker or a command cuts an offset or a size to 32 bits."""
    [broker] = cluster.make(1)
    bodies = ["at the start", *(f"message {number} is far back; " * 5000 for number in range(20))]
    broker.publish("t", bodies[0])
    assert broker.stop() == 0
    append_free_pages(broker.db, FOUR_GIB + (16 << 20))

    broker.start()
    for body in bodies[1:]:
        broker.publish("t", body)
    wait_for(lambda: broker.metric("file_bytes") > FOUR_GIB, what="the size of the file")
    broker.kill()
    assert kept(broker.start().restart()) == bodies
    with open(broker.db, "rb") as file:
        file.seek(FOUR_GIB)
        assert len(set(re.findall(rb"message \d+ is far back", file.read()))) == 20

    run("verify", broker.db)
    run("backup", "--data", broker.data, tmp_path / "backup.db")
    assert sqlite(tmp_path / "backup.db", "SELECT count(*) FROM messages") == [str(len(bodies))]
    assert broker.stop() == 0
    run("compact", "--data", broker.data)
    assert os.path.getsize(broker.db) < 16 << 20
    assert kept(broker.start()) == bodies


def day_of(seconds):
    return datetime.datetime.fromtimestamp(seconds, datetime.timezone.utc).date().isoformat()


@pytest.mark.parametrize("overflow_s", [1 << 31, 1 << 32], ids=["2038", "2106"])
def test_a_broker_runs_through_the_end_of_32_bit_time(cluster, overflow_s):
    """Broken if dates, delays, expiry, retention or the times of files overflow."""
    machine = Machine(cluster.folder)
    machine.set_clock(overflow_s - DAY - int(time.time()))
    [broker] = cluster.make(1, args=[*LOOKS_OFTEN, "--log-time"], env=machine.env)
    broker.publish("t", "before")
    broker.publish("t", "expires", headers={"Hearsay-Expire": "30h"})
    broker.publish("t", "delayed", headers={"Hearsay-Delay": "30h"})
    assert kept(broker) == ["before", "expires"]

    machine.sleep(2 * DAY)
    wait_for(lambda: kept(broker) == ["before", "delayed"], what="the expiry and the end of the delay")
    broker.kill()
    for path in pathlib.Path(cluster.folder).rglob("*"):
        os.utime(path, (overflow_s + HOUR, overflow_s + HOUR))
    broker.start().publish("t", "after")
    earlier, later = day_of(overflow_s - DAY), day_of(overflow_s + DAY)
    assert [message["time"][:10] for message in broker.read_all()] == [earlier, later, later]
    assert f"\n{later}T" in broker.stderr()
    since = broker.http("GET", f"/topics/t?since={later}T00:00:00Z&wait=0").json()
    assert [message["body"] for message in since["messages"]] == ["delayed", "after"]

    machine.sleep(29 * DAY)
    assert kept_without(broker, "before") == ["delayed", "after"]


def test_certificates_after_2038(cluster, tmp_path):
    """Broken if OpenSSL has another time than the program, so that it issues or accepts the wrong certificates."""
    machine = Machine(cluster.folder)
    machine.set_clock((1 << 31) + 400 * DAY - int(time.time()))
    printed = run("tls", "init", "--dir", tmp_path / "tls", "--host", "127.0.0.1", env=machine.env)
    options = re.search(r"(--tls-cert) (\S+) (--tls-key) (\S+)", printed).groups()
    assert "2039 GMT" in subprocess.check_output(["openssl", "x509", "-in", options[1], "-noout", "-startdate"], text=True)
    [broker] = cluster.make(1, args=options, env=machine.env)
    publish = ["publish", "--host", "127.0.0.1", "--port", str(broker.port), "--cafile", tmp_path / "tls/ca.crt", "--topic", "t"]
    run(*publish, "in time", env=machine.env)
    machine.sleep(50 * 365 * DAY)
    assert "expired" in hearsay(*publish, "too late", env=machine.env).stderr
