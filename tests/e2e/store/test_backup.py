"""Backups of a broker that runs, and what it means to go back to one: docs/operation/BACKUP.md, Backup and Restore."""

import os
import pty
import re
import resource
import signal
import subprocess
import threading

import pytest

from support.client import Client
from support.cluster import BIN, clean_env, wait_for


def run(*args, code=0, **how):
    done = subprocess.run([BIN, *args], capture_output=True, timeout=60, env=clean_env(), **how)
    assert done.returncode == code, (args, done.stderr)
    return done.stderr.decode()


def by_command(broker, to):
    run("backup", "--data", broker.data, to)


def by_sqlite(broker, to):
    done = subprocess.run(["sqlite3", "-readonly", broker.db, f".backup {to}"], capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, done.stderr


def restore(broker, of):
    assert broker.stop() == 0
    assert "it exists already; --force replaces it" in run("restore", "--data", broker.data, of, code=1)
    assert "Start the broker with its usual options" in run("restore", "--data", broker.data, "--force", of)
    broker.start()


class Publisher(threading.Thread):
    """One message after the other until it is told to end; `ids` are acknowledged."""

    def __init__(self, broker):
        super().__init__(daemon=True)
        self.broker, self.ids, self.failed, self.over = broker, [], None, threading.Event()

    def run(self):
        try:
            while not self.over.is_set():
                self.ids.append(self.broker.publish("t", f"{len(self.ids)} " + "x" * 5000)["id"])
        except (AssertionError, OSError) as e:
            self.failed = e

    def end(self):
        self.over.set()
        self.join(30)
        assert not self.failed, self.failed


def test_a_copy_made_under_load(cluster, tmp_path):
    # Broken if a copy lacks what was acknowledged before it was begun, or is no log that a
    # broker starts from; or if making it disturbs who publishes.
    [broker] = cluster.make(1)
    publisher = Publisher(broker)
    publisher.start()
    while len(publisher.ids) < 200 and not publisher.failed:
        publisher.over.wait(0.01)
    before, to = list(publisher.ids), str(tmp_path / "backup.db")
    by_command(broker, to)
    publisher.end()
    assert len(publisher.ids) > len(before), "nothing was published meanwhile"
    restore(broker, to)
    kept = [m["id"] for m in broker.read_all("t")]
    assert kept[:len(before)] == before
    assert kept == publisher.ids[:len(kept)], "not a beginning of what was published"


@pytest.mark.parametrize("copy", [by_command, by_sqlite])
def test_a_broker_alone_is_as_it_was(cluster, tmp_path, copy):
    # Broken if what came behind the copy is half there, a position is used twice, or a cursor of
    # that time is refused, repeats what it has seen or passes over what is new.
    [broker] = cluster.make(1)
    kept = [broker.publish("t", f"kept {i}")["id"] for i in range(5)]
    _, old = broker.poll("t")
    copy(broker, str(tmp_path / "backup.db"))
    lost = [broker.publish("t", f"lost {i}")["id"] for i in range(5)]
    _, newer = broker.poll("t")
    restore(broker, str(tmp_path / "backup.db"))
    assert [m["id"] for m in broker.read_all("t")] == kept
    for cursor in (old, newer):
        assert broker.poll("t", cursor)[0] == []
    fresh = [broker.publish("t", f"fresh {i}")["id"] for i in range(3)]
    assert not set(fresh) & set(kept + lost)
    for cursor in (old, newer):
        assert [m["id"] for m in broker.poll("t", cursor)[0]] == fresh
    assert [m["id"] for m in broker.read_all("t")] == kept + fresh


def test_in_a_cluster_nothing_is_lost(cluster, tmp_path):
    # Broken if a broker that was set back keeps a hole, or the others take its new messages for
    # those that they have.
    a, b = cluster.make(2)
    cluster.wait_linked()
    ids = [a.publish("t", "before")["id"]]
    by_command(a, str(tmp_path / "backup.db"))
    ids += [a.publish("t", f"after {i}")["id"] for i in range(5)]
    cluster.wait_equal()
    restore(a, str(tmp_path / "backup.db"))
    cluster.wait_linked()
    cluster.wait_equal()
    ids.append(a.publish("t", "a new stream")["id"])
    cluster.wait_equal()
    for broker in (a, b):
        assert [m["id"] for m in broker.read_all("t")] == ids


def test_a_pipe_from_one_machine_to_another(broker, tmp_path):
    # Broken if a backup has to lie on a disk of the broker's machine, or half of one is restored.
    ids = [broker.publish("t", bytes(range(256)) * 100)["id"] for _ in range(20)]
    sent = subprocess.run([BIN, "backup", "--data", broker.data, "-"], capture_output=True, timeout=60, env=clean_env())
    assert sent.returncode == 0, sent.stderr
    folder = str(tmp_path / "other")
    said = run("restore", "--data", folder, "-", input=sent.stdout[:-1], code=1)
    assert f"it is cut off: it ends at byte {len(sent.stdout) - 1}" in said
    assert not os.path.exists(folder)
    run("restore", "--data", folder, "-", input=sent.stdout)
    assert "another broker uses it" in run("restore", "--data", broker.data, "--force", "-", input=sent.stdout, code=1)
    assert broker.stop() == 0
    broker.args += ["--data", folder]
    assert [m["id"] for m in broker.start().read_all("t")] == ids


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_root_restores_what_a_service_owns(broker, tmp_path):
    # Broken if the service cannot read the folder that root has made for it.
    run("backup", "--data", broker.data, str(tmp_path / "backup.db"))
    os.mkdir(tmp_path / "service")
    os.chown(tmp_path / "service", 3000, 3001)
    data = tmp_path / "service" / "data"
    owners = lambda *paths: {(s.st_uid, s.st_gid) for s in map(os.stat, paths)}
    run("restore", "--data", str(data), str(tmp_path / "backup.db"))
    assert owners(data, data / "lock", data / "broker.db") == {(3000, 3001)}


def test_a_restore_that_fails_leaves_nothing(tmp_path):
    # Broken if a mistyped name makes a folder in which a broker then starts without its messages.
    data = tmp_path / "data"
    run("restore", "--data", str(data), str(tmp_path / "none.db"), code=1)
    assert not data.exists()
    data.mkdir()
    run("restore", "--data", str(data), str(tmp_path / "none.db"), code=1)
    assert data.exists()


def test_a_folder_without_a_broker(tmp_path):
    # Broken if whoever forgets --data is told only that a file is missing.
    for words in (["backup", "backup.db"], ["verify"]):
        assert "name the broker's data folder with --data" in run(*words, code=1, cwd=tmp_path)


def test_the_broker_knows_its_last_backup(broker, tmp_path):
    # Broken if a failed backup counts, or one of a stopped broker does not, or if the mark is written through a link.
    mark = os.path.join(broker.data, "last-backup")
    assert "backup_time" not in broker.http("GET", "/rates").json()["disk"]
    run("backup", "--data", broker.data, "--force", broker.db, code=1)
    assert not os.path.exists(mark) and broker.stop() == 0
    os.symlink(tmp_path / "elsewhere", mark)
    run("backup", "--data", broker.data, "--rotate", "1", str(tmp_path / "copies"))
    assert not (tmp_path / "elsewhere").exists()
    os.utime(mark, (1e9, 1e9))
    broker.start()
    wait_for(lambda: broker.http("GET", "/rates").json()["disk"].get("backup_time") == "2001-09-09T01:46:40.000Z", 30, "the time")


def test_no_backup_replaces_a_log(broker):
    # Broken if a mistyped name stops a broker: it would write to a file that nobody finds any more.
    broker.publish("t", "before")
    assert "'hearsay restore' replaces it" in run("backup", "--data", broker.data, "--force", broker.db, code=1)
    broker.publish("t", "after")
    assert [m["body"] for m in broker.read_all("t")] == ["before", "after"]
    assert not [name for name in os.listdir(broker.data) if "new" in name]


def test_a_slow_line(broker, tmp_path):
    # Broken if a copy from one machine to another says nothing for an hour.
    for _ in range(20):
        broker.publish("t", os.urandom(1 << 16))
    near, far = pty.openpty()
    sender = subprocess.Popen([BIN, "backup", "--data", broker.data, "-"], stdout=subprocess.PIPE, stderr=far, env=clean_env())
    os.close(far)
    receiver = Client("restore", "--data", str(tmp_path / "other"), "-", tty=True, stdin=subprocess.PIPE)
    while piece := sender.stdout.read(1 << 12):
        threading.Event().wait(0.01)
        receiver.process.stdin.write(piece)
    receiver.process.stdin.close()
    assert sender.wait(20) == 0 and receiver.end() == 0
    assert re.search(r"sending: \d+ %, \d+ s left", os.read(near, 1 << 16).decode())
    assert re.search(r"reading: \d+ %, \d+ s left", receiver.err)
    os.close(near)


@pytest.mark.long
def test_a_backup_that_does_not_end(broker, tmp_path):
    # Broken if kill -9, a full disk or damage leaves half a file where a backup is expected, or costs the old one.
    for _ in range(16):
        broker.publish("t", os.urandom(1 << 20))
    to = tmp_path / "backup.db"
    half = tmp_path / "backup.db.hearsay-new"
    args = ("backup", "--data", broker.data, "--force", str(to))

    def end_with(number):
        to.write_text("old")
        process = subprocess.Popen([BIN, *args], stderr=subprocess.DEVNULL, env=clean_env())
        wait_for(lambda: half.exists() and half.stat().st_size > 0, 10, "the copy to grow")
        process.send_signal(number)
        return process.wait(10) == -number  # else it was faster

    for number in (signal.SIGTERM, signal.SIGKILL):
        wait_for(lambda: end_with(number), 20, "a copy that is interrupted")
        assert to.read_text() == "old"
        assert half.exists() == (number == signal.SIGKILL)
    few = lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (10 << 20, 10 << 20))
    assert "File too large" in run(*args, code=1, preexec_fn=few, restore_signals=False)
    assert broker.stop() == 0
    subprocess.run(["sqlite3", broker.db, "update messages set body = 'x' where lsn = 3"], check=True, timeout=30)
    assert "at lsn 3: its topic, headers or body are damaged" in run(*args, code=1)
    assert to.read_text() == "old" and sorted(os.listdir(tmp_path))[:1] == ["backup.db"] and not half.exists()
    run(*args, "--damaged")
    assert "faults found: 1" in run("verify", str(to), code=1)
