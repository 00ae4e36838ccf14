"""The fallbacks of src/io/portable.h, where the kernel or a container runtime lacks the calls after Linux 3.10."""

import os
import platform
import subprocess
import sys

import pytest

from support.cluster import BIN, ROOT, clean_env


def is_native_x86_64():
    with open(BIN, "rb") as f:
        header = f.read(20)
    return platform.machine() == "x86_64" and header[:4] == b"\x7fELF" and header[18] == 62


@pytest.mark.skipif(not is_native_x86_64(), reason="old_kernel.py knows only the system calls of x86-64")
@pytest.mark.parametrize("error", ["ENOSYS", "EPERM"])
def test_a_broker_and_its_commands_on_an_old_kernel(cluster, tmp_path, error):
    # Broken if the program needs a recent system call, and so fails on a NAS with an old kernel.
    launcher = [sys.executable, "-S", os.path.join(ROOT, "tests/e2e/server/old_kernel.py"), error]
    scratch = tmp_path / "scratch"
    scratch.mkdir()
    [broker] = cluster.make(1, launcher=launcher)

    def hearsay(*args, code=0):
        done = subprocess.run([*launcher, BIN, *args], cwd=tmp_path, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              env=clean_env({"HEARSAY_PORT": str(broker.port), "TMPDIR": str(scratch)}), timeout=30)
        assert done.returncode == code, done.stderr
        return done.stdout

    hearsay("publish", "--topic", "a", "kept")
    assert broker.metric("wal_bytes") > 0
    broker.kill()
    broker.start()
    assert hearsay("subscribe", "--from", "earliest", "--count", "1", "--exec", "cat") == "kept"
    assert not os.listdir(scratch)
    hearsay("backup", "--data", broker.data, "copy.db")
    assert os.stat(tmp_path / "copy.db").st_nlink == 1
    hearsay("verify", "copy.db")
    assert hearsay("key") != hearsay("key")
    hearsay("bench", "--rate", "2000", "--warm", "0", "--count", "50")
