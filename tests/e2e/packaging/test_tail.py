"""bench/server/causes.py: the time of a delivery counts for what the trace shows.  Broken if `make bench-tail` blames the wrong cause."""

import os
import sys

import pytest

from support.cluster import ROOT

sys.path.append(os.path.join(ROOT, "bench/server"))
import causes  # noqa: E402
from causes import CHECKPOINT, COPIER, GROWTH, HOST, MEMORY, OTHERS, SHARING, SYNC, WAKING, WORK  # noqa: E402

pytestmark = pytest.mark.skipif(not causes.CALL_NAMES, reason="bench/server/tail does not know the system calls of this processor")

THREADS = {"store": 11, "loop": 12, "load": 13, "copier": 14, "syncer": 15}
IDS = THREADS | {"idle": 0, "make": 99}
FILES = {"wal": 5, "db": 6}
BEGIN_US = 1000


class Script:
    """Lines as `perf script` prints them; times in us."""

    def __init__(self):
        self.lines, self.on = [], {0: "idle", 1: "idle"}

    def add(self, us, thread, event, text, core=0):
        self.lines.append(f"{IDS[thread]:>6} [{core:03}] 0.{us * 1000:09}: {event}: {text}")
        return self

    def switch(self, us, to, state="S", core=0):
        before, self.on[core] = self.on[core], to
        return self.add(us, before, "sched:sched_switch", f"prev_comm={before} prev_pid={IDS[before]} prev_prio=120 prev_state={state} ==> "
                        f"next_comm={to} next_pid={IDS[to]} next_prio=120", core)

    def wake(self, us, thread, by="idle"):
        return self.add(us, by, "sched:sched_waking", f"comm={thread} pid={IDS[thread]} prio=120 target_cpu=000")

    def ran(self, us, thread, ran_us):
        return self.add(us, thread, "sched:sched_stat_runtime", f"comm={thread} pid={IDS[thread]} runtime={ran_us * 1000} [ns]")

    def call(self, us, took_us, thread, name, file="wal", count=0, offset=0):
        number = next(n for n, known in causes.CALL_NAMES.items() if known == name)
        self.add(us, thread, "raw_syscalls:sys_enter", f"NR {number} ({FILES[file]:x}, 0, {count:x}, {offset:x}, 0, 0)")
        return self.add(us + took_us, thread, "raw_syscalls:sys_exit", f"NR {number} = 0")

    def spent(self, until_us):
        trace = causes.Trace(self.lines, THREADS, {fd: name for name, fd in FILES.items()})
        return +trace.spent_us(BEGIN_US * 1000, until_us * 1000)


def committing():
    """The store runs, and its WAL has 64 KiB."""
    return Script().switch(0, "store").call(1, 1, "store", "pwrite", count=65536).call(3, 1, "store", "fdatasync")


def test_a_commit():
    s = committing().call(1100, 10, "store", "pwrite", count=4120, offset=32).call(1110, 200, "store", "fdatasync")
    assert s.spent(1400) == {WORK: 200, SYNC: 200}


def test_a_commit_whose_sync_is_left_to_the_syncer():
    s = committing().call(1100, 10, "store", "pwrite", count=4120, offset=32).switch(1110, "syncer")
    assert s.call(1110, 200, "syncer", "fdatasync").spent(1310) == {WORK: 110, SYNC: 200}


def test_a_commit_beside_the_copier():
    s = committing().call(1100, 10, "store", "pwrite", count=4120, offset=32).call(1110, 900, "store", "fdatasync")
    assert s.call(1000, 810, "copier", "fdatasync", "db").spent(2010) == {WORK: 110, COPIER: 700, SYNC: 200}


def test_the_copier_counts_during_its_pauses():
    s = committing().call(1100, 10, "store", "pwrite", count=4120, offset=65536).call(1110, 400, "store", "fdatasync")
    s.call(900, 50, "copier", "sync_file_range", "db").call(2000, 100, "copier", "fdatasync", "db")
    assert s.spent(1510) == {WORK: 100, COPIER: 410}


def test_a_wal_that_grows():
    s = committing().call(1000, 50, "store", "pwrite", count=65536, offset=65536)
    s.call(1050, 10, "store", "pwrite", count=4120, offset=65536).call(1060, 400, "store", "fdatasync")
    assert s.spent(1460) == {GROWTH: 450, WORK: 10}


def test_a_checkpoint():
    s = committing().call(1000, 80, "store", "fdatasync").call(1080, 5, "store", "pwrite", "db", 4096)
    s.call(1100, 400, "store", "fdatasync", "db").call(1500, 10, "store", "pwrite", count=32).call(1510, 200, "store", "fdatasync")
    assert s.spent(1710) == {CHECKPOINT: 710}


def test_a_store_that_waits_for_the_copier():
    s = committing().switch(1000, "idle").wake(9000, "store", by="copier").switch(9020, "store")
    assert s.spent(9020) == {CHECKPOINT: 8000, WAKING: 20}


def test_the_loop_counts_while_the_store_sleeps():
    s = Script().switch(0, "loop", core=1).call(1000, 700, "loop", "madvise").switch(1200, "store")
    assert s.spent(1700) == {MEMORY: 200, WORK: 500}


@pytest.mark.parametrize("other, cause", [("make", OTHERS), ("load", SHARING), ("copier", COPIER)])
def test_a_core_that_is_taken(other, cause):
    assert Script().switch(0, other).wake(1000, "store").switch(3000, "store", "R").spent(3100) == {cause: 2000, WORK: 100}


def test_the_host():
    assert Script().wake(1000, "store").switch(4000, "store").spent(4000) == {WAKING: 50, HOST: 2950}
    moved = Script().switch(0, "load").wake(1000, "store").switch(4000, "store", core=1)
    assert moved.spent(4000) == {WAKING: 50, HOST: 2950}, "it was woken for the other core"
    assert Script().switch(1000, "store").ran(6000, "store", 300).spent(6000) == {WORK: 300, HOST: 4700}
    assert Script().spent(3000) == {HOST: 2000}, "the load program's timer is late"
