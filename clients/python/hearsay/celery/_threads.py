"""The threads that work beside Celery's event loop.

Under gevent, an ordinary thread is a greenlet, which stands still while a task computes or calls a library that blocks.
A lease would end meanwhile. So all that takes, extends or settles leases runs in threads of the operating system.
"""

import _thread
import os
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from ._cluster import Cluster

JOIN_POLL_S = 0.005


def is_under_gevent() -> bool:
    monkey = sys.modules.get("gevent.monkey")
    return bool(monkey and monkey.is_module_patched("threading"))


def find_native(name: str) -> Any:
    return sys.modules["gevent.monkey"].get_original("_thread", name) if is_under_gevent() else getattr(_thread, name)


class Bell:
    """Wakes one thread. A ring before the wait counts."""

    def __init__(self, lock: Any) -> None:
        self._lock = lock

    def ring(self) -> None:
        if self._lock.locked():
            with suppress(RuntimeError):
                self._lock.release()

    def wait(self, timeout_s: float = -1) -> None:
        self._lock.acquire(True, timeout_s)


def start_thread(function: Callable[[], None]) -> threading.Thread:
    thread = threading.Thread(target=function, name="hearsay", daemon=True)
    thread.start()
    return thread


class NativeThread:
    """Its function has to use `cluster` and `bell`, because it cannot share connections or waits with greenlets."""

    def __init__(self, shared: Cluster) -> None:
        self._has_own_cluster = is_under_gevent()
        self.cluster = Cluster(shared.settings) if self._has_own_cluster else shared
        self.bell = Bell(find_native("allocate_lock")())
        self.has_ended = False
        self._task_path = ""

    def start(self, function: Callable[[], None]) -> None:
        find_native("start_new_thread")(self._run, (function,))

    def _run(self, function: Callable[[], None]) -> None:
        self._task_path = f"/proc/self/task/{_thread.get_native_id()}"
        try:
            function()
        finally:
            try:
                if self._has_own_cluster:
                    self.cluster.client.close(0)
                    sys.modules["gevent"].get_hub().destroy(destroy_loop=True)
            finally:
                self.has_ended = True

    def join(self, timeout_s: float) -> None:
        """Polls, so that greenlets go on meanwhile.

        greenlet cleans up after a thread's last line of Python, and crashes if the interpreter ends just then. So this
        waits for the kernel's word where that is available.
        """
        deadline = time.monotonic() + timeout_s
        while (not self.has_ended or os.path.exists(self._task_path)) and time.monotonic() < deadline:
            time.sleep(JOIN_POLL_S)
