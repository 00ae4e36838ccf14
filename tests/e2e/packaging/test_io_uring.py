"""The broker uses io_uring wherever the kernel allows it, and its status says so."""

import contextlib
import ctypes
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from support.systemd import allowed_calls

pytestmark = pytest.mark.not_emulated("the emulator has no io_uring")

IO_URING_SETUP, PARAMETER_BYTES = 425, 120
# Like ProcSubset=pid in the unit, this hides the kernel's settings.
WITHOUT_SYSCTL = ["unshare", "-Urm", "sh", "-c", 'mount -t tmpfs none /proc/sys && exec "$@"', "sh"]
OLD_KERNEL = ["setarch", "--uname-2.6"]


def kernel_allows_io_uring():
    ring = ctypes.CDLL(None).syscall(IO_URING_SETUP, 1, ctypes.create_string_buffer(PARAMETER_BYTES))
    if ring >= 0:
        os.close(ring)
    return ring >= 0 and [int(n) for n in re.findall(r"\d+", os.uname().release)] >= [6, 6]


def start_with(cluster, launcher):
    tried = subprocess.run([*launcher, "true"], capture_output=True, text=True)
    if tried.returncode != 0:
        pytest.skip(tried.stderr.strip())
    return cluster.make(1, launcher=launcher)[0]


def check_status(broker, is_used):
    assert broker.cluster()["io_uring"] is is_used
    assert ("io_uring     used" if is_used else "io_uring     not used") in broker.cli("status").stdout
    files = []
    for link in Path(f"/proc/{broker.pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            files.append(os.readlink(link))
    assert not is_used or "anon_inode:[io_uring]" in files


def test_the_service_need_not_see_the_settings_of_the_kernel(cluster):
    # Broken if the hardened service is slower than the same program in a terminal.
    check_status(start_with(cluster, WITHOUT_SYSCTL), kernel_allows_io_uring())


def test_an_old_kernel_is_not_trusted(cluster):
    # Broken if one full socket can stall the broker on an old kernel.
    check_status(start_with(cluster, OLD_KERNEL), False)


def test_connection_threads_send_without_it(cluster):
    # Broken if the status claims io_uring for a broker whose sends all bypass the loop.
    check_status(cluster.make(1, args=["--threads", "2", "--threads-always"])[0], False)


@pytest.mark.ci
def test_the_unit_allows_the_calls():
    # Broken if the unit's filter of system calls takes io_uring away from the service.
    if not shutil.which("systemd-analyze"):
        pytest.skip("systemd is not installed")
    assert {"uname", "io_uring_setup", "io_uring_enter"} <= allowed_calls()
