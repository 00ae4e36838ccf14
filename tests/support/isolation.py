"""Runs the tests that are marked `loopback_only` in a network namespace that has nothing but loopback.

Brokers with bridges, hooks or key sets call the addresses in their configuration. In such a namespace, not even a
mistake can reach another machine, or another program on this one. The test, its fixtures of function scope, and all
threads and processes that they start are inside. Fixtures of a wider scope stay outside.
"""

import contextlib
import ctypes
import errno
import fcntl
import os
import socket
import struct
import subprocess
import sys

import pytest

from support import levels
from support.disk import cannot, check

CLONE_NEWNET = 0x40000000
SIOCSIFFLAGS, IFF_UP = 0x8914, 1
libc = ctypes.CDLL(None, use_errno=True)


@contextlib.contextmanager
def new_network():
    """Moves the calling thread into a new namespace, and back at the end. This needs root."""
    with open("/proc/thread-self/ns/net", "rb") as outside:
        check(libc.unshare(CLONE_NEWNET), "unshare(CLONE_NEWNET)")
        try:
            with socket.socket() as s:
                fcntl.ioctl(s, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
            yield
        finally:
            # The root of a user namespace may not return. It then stays in the new namespace.
            if libc.setns(outside.fileno(), CLONE_NEWNET) != 0:
                assert ctypes.get_errno() == errno.EPERM, os.strerror(ctypes.get_errno())


def in_user_namespace(item):
    """Returns a test without the item's fixtures, which runs the item as the root of a user namespace."""

    def run(tmp_path):
        done = subprocess.run(
            ["unshare", "-Ur", sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider",
             f"--basetemp={tmp_path}/t", f"{item.path}::{item.name}"],
            capture_output=True, text=True, timeout=600)
        if done.returncode != 0 and "unshare:" in done.stderr:
            cannot(done.stderr.strip())
        assert done.returncode == 0, done.stdout + done.stderr
        if "passed" not in done.stdout:
            cannot(done.stdout)

    outer = pytest.Function.from_parent(item.parent, name=item.name, callobj=run)
    outer.add_marker(levels.level_of(item))
    return outer
