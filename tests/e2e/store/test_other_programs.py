"""Other programs that read or write broker.db: docs/reference/SQL.md."""

import contextlib
import glob
import json
import os
import random
import shutil
import sqlite3
import subprocess
import threading

import pytest

from support.cluster import ROOT, hearsay, pause, wait_for

LITESTREAM = os.path.join(ROOT, "build", "litestream", "bin", "litestream")


def connect(broker, **options):
    return contextlib.closing(sqlite3.connect(broker.db, isolation_level=None, **{"timeout": 20} | options))


def bodies(broker):
    return [m["body"] for m in broker.read_all("t")]


def as_python_sees(body):
    try:
        return body.decode()
    except UnicodeDecodeError:
        return body


def test_a_body_is_text_exactly_if_it_is_utf8(broker):
    pieces = [b"a", b"21.5", b"\0", *(c.encode() for c in "°€\U0001f600\ufffd\uffff"), b"\x80", b"\xc3", b"\xc0\xaf", b"\xed\xa0\x80",
              b"\xf4\x90\x80\x80", b"\xff"]
    draw = random.Random(1)
    sent = [*pieces, *(b"".join(draw.choices(pieces[:draw.choice([8, 8, 9, 14])], k=draw.randrange(1, 40))) for _ in range(80))]
    for i, body in enumerate(sent):
        broker.publish(f"t/{i:03}", body, headers={"Hearsay-Retain": "1", "Content-Type": "x/\xfc" if i == 0 else "x/y"})
    with connect(broker) as db:
        for _ in ("with the flag", "as earlier releases wrote the rows"):
            for view in ("log", "latest", "retained"):
                assert len(db.execute(f"SELECT * FROM {view}").fetchall()) >= len(sent)
                found = db.execute(f"SELECT body FROM {view} WHERE topic LIKE 't/%' ORDER BY topic").fetchall()
                assert [body for body, in found] == [as_python_sees(body) for body in sent]
            assert db.execute("SELECT topic FROM log WHERE body = 21.5 AND body LIKE '21%' LIMIT 1").fetchall() == [("t/001",)]
            broker.stop()
            db.execute("UPDATE messages SET flags = flags & 127")


@pytest.mark.parametrize("while_running", [False, True], ids=["stopped", "running"])
@pytest.mark.parametrize("statement, warning", [
    ("CREATE INDEX mine ON messages (wall_ms)", None),
    ("CREATE INDEX mine ON messages (json_extract(CAST(body AS TEXT), '$.c')) WHERE json_valid(CAST(body AS TEXT))", None),
    ("ALTER TABLE messages ADD COLUMN note", None),
    ("CREATE VIEW mine AS SELECT own(body) FROM log", None),
    ("CREATE INDEX mine ON messages (json_extract(CAST(body AS TEXT), '$.c'))", "has dropped"),
    ("CREATE INDEX mine ON messages (own(body))", "has dropped"),
    ("CREATE UNIQUE INDEX mine ON messages (body)", "has dropped"),
    ("CREATE TRIGGER mine AFTER INSERT ON messages BEGIN INSERT INTO missing VALUES (1); END", "runs no triggers"),
])
def test_a_users_own_objects_cost_no_message(broker, statement, warning, while_running):
    sent = ['{"c":1}', '{"c":1}', "no JSON", "after a restart"]
    broker.publish("t", sent[0])
    if not while_running:
        broker.stop()
    with connect(broker) as db:
        db.create_function("own", 1, len, deterministic=True)
        db.execute(statement)
    if not while_running:
        broker.start()
    for body in sent[1:3]:
        broker.publish("t", body)
    broker.restart().publish("t", sent[3])
    assert bodies(broker) == sent and not glob.glob(broker.db + ".*corrupt*")
    assert warning in broker.stderr() if warning else "has failed" not in broker.stderr()


def test_a_start_waits_for_a_brief_lock(broker):
    # A program that recovers the WAL after the broker's crash holds such a lock.
    broker.stop()
    with connect(broker) as db:
        db.executescript("PRAGMA locking_mode = EXCLUSIVE; BEGIN EXCLUSIVE")
        broker.start(ready=False)
        pause(0.5)
    broker.wait_ready()


def test_a_sound_file_is_put_aside_only_on_request(broker):
    broker.publish("t", "kept")
    broker.stop()
    with connect(broker) as db:
        db.executescript("PRAGMA legacy_alter_table = ON; ALTER TABLE streams RENAME TO mine")
        done = hearsay(*broker.command()[1:], cwd=broker.folder)
        assert done.returncode != 0 and "SQLite finds no damage" in done.stderr, done
        db.execute("ALTER TABLE mine RENAME TO streams")
    assert bodies(broker.start()) == ["kept"]


def test_a_second_writer_that_also_makes_checkpoints(broker):
    # Litestream does both. The large bodies make the broker grow its WAL meanwhile.
    is_done, written = threading.Event(), []

    def write():
        with connect(broker, timeout=0) as db:
            while not is_done.wait(0.002):
                with contextlib.suppress(sqlite3.OperationalError):
                    db.execute("CREATE TABLE IF NOT EXISTS results (value)")
                    written.append(db.execute("INSERT INTO results VALUES (randomblob(20000))").lastrowid)
                    if len(written) % 20 == 0:
                        db.execute(f"PRAGMA wal_checkpoint({'TRUNCATE' if len(written) % 40 else 'PASSIVE'})")

    writer = threading.Thread(target=write)
    writer.start()
    try:
        sent = [f"{i:50000}" for i in range(200)]
        for body in sent:
            broker.publish("t", body)
        wait_for(lambda: len(written) > 40)
    finally:
        is_done.set()
        writer.join()
    broker.kill()
    assert bodies(broker.start()) == sent
    assert broker.sqlite("PRAGMA integrity_check; SELECT count(*) FROM results") == ["ok", str(len(written))]


@pytest.mark.parametrize("kind", ["view", "table"])
def test_an_object_of_a_newer_sqlite_costs_no_message(broker, kind):
    broker.publish("t", "kept")
    broker.stop()
    with connect(broker) as db:
        db.executescript(f"CREATE {kind} mine AS SELECT 1; PRAGMA writable_schema = ON;"
                         "UPDATE sqlite_schema SET sql = sql || ' WITH NEW SYNTAX' WHERE name = 'mine'")
    if kind == "view":
        assert bodies(broker.start()) == ["kept"] and "WITH NEW SYNTAX" in broker.stderr()
    else:
        assert "malformed database schema (mine)" in hearsay(*broker.command()[1:], cwd=broker.folder).stderr
    assert not glob.glob(broker.db + ".*corrupt*")


@pytest.mark.long
@pytest.mark.loopback_only
@pytest.mark.skipif(not os.path.exists(LITESTREAM), reason="litestream is not here: tools/setup --long, with micromamba")
def test_litestream_restores_every_message_after_kills_of_both(broker, tmp_path):
    config, copy, sent = tmp_path / "litestream.yml", tmp_path / "copy.db", []

    def is_restored():
        copy.unlink(missing_ok=True)
        if subprocess.run([LITESTREAM, "restore", "-o", copy, replica], capture_output=True, timeout=60).returncode != 0:
            return False
        with contextlib.closing(sqlite3.connect(copy)) as db:
            return [body for body, in db.execute("SELECT body FROM log WHERE topic = 't'")] == sent

    for number in range(3):
        # Litestream 0.5.10 may miss frames of any SQLite program: while it is down, and during its own checkpoints.
        replica = f"file://{tmp_path}/replica{number}"
        shutil.rmtree(os.path.join(broker.data, ".broker.db-litestream"), ignore_errors=True)
        config.write_text(json.dumps({"dbs": [{"path": broker.db, "replica": {"url": replica}, "checkpoint-interval": "24h",
                                               "min-checkpoint-page-count": 1_000_000, "truncate-page-n": 2_000_000}]}))
        with subprocess.Popen([LITESTREAM, "replicate", "-config", config]) as litestream:
            try:
                # Only a new message shows that this process has opened the file, and so holds on to the WAL.
                sent.append("first")
                broker.publish("t", sent[-1])
                wait_for(is_restored, 30, "the replica to catch up")
                for _ in range(300):
                    sent.append(f"{len(sent):30000}")
                    broker.publish("t", sent[-1])
                broker.kill()
                broker.start()
                wait_for(is_restored, 30, "the replica to be complete")
            finally:
                litestream.kill()
    assert bodies(broker) == sent
    for file in (broker.db, copy):
        assert hearsay("verify", str(file)).returncode == 0
