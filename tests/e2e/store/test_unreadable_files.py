"""A file that cannot be examined is not a missing file. A link that points at itself stands in for
an I/O error: every stat() of it fails, for root as well."""

import os
import shutil
import subprocess

import pytest

from support.cluster import BIN, clean_env, free_ports

REASON = "Too many levels of symbolic links"


def refused(*args, cwd=None):
    done = subprocess.run([BIN, *map(str, args)], capture_output=True, text=True, timeout=60, env=clean_env(), cwd=cwd)
    assert done.returncode == 1, (args, done.stderr)
    return done.stderr


def make_unreadable(path):
    os.symlink(path.name, path)


@pytest.fixture
def backup(cluster, tmp_path):
    [broker] = cluster.make(1)
    broker.publish("t", "kept")
    assert broker.stop() == 0
    (tmp_path / "old").mkdir()
    (tmp_path / "new").mkdir()
    return shutil.copy(broker.db, tmp_path / "old" / "broker.db")


def test_restore_keeps_a_wal_that_it_cannot_examine(backup, tmp_path):
    # Broken if a restore without --force removes a WAL that may hold acknowledged messages.
    wal = tmp_path / "new" / "broker.db-wal"
    make_unreadable(wal)
    assert REASON in refused("restore", "--data", wal.parent, backup)
    assert wal.is_symlink() and not (wal.parent / "broker.db").exists()


def test_backup_does_not_replace_a_file_that_a_broker_may_use(backup, tmp_path):
    # Broken if a backup overwrites a broker's file because the lock beside it cannot be examined.
    target = tmp_path / "new" / "broker.db"
    target.write_text("in use")
    make_unreadable(target.parent / "lock")
    assert REASON in refused("backup", "--force", "--data", backup, target)
    assert target.read_text() == "in use"


def test_backup_does_not_leave_out_a_wal_that_it_cannot_examine(backup, tmp_path):
    # Broken if a backup succeeds without the newest messages, which are only in the WAL.
    make_unreadable(tmp_path / "old" / "broker.db-wal")
    assert "-wal" in refused("backup", "--data", backup, tmp_path / "copy.db")
    assert not (tmp_path / "copy.db").exists()


def test_a_broker_does_not_start_empty_beside_a_log_that_it_cannot_examine(tmp_path):
    # Broken if `data = box #2` chooses the empty folder `box` because the log in `box #2` cannot be examined.
    for name in ("box", "box #2"):
        (tmp_path / name).mkdir()
    make_unreadable(tmp_path / "box #2" / "broker.db")
    (tmp_path / "hearsay.conf").write_text("data = box #2\n")
    said = refused("broker", "--config", "hearsay.conf", "--port", free_ports(1)[0], cwd=tmp_path)
    assert "box #2/broker.db" in said and not (tmp_path / "box" / "broker.db").exists()
