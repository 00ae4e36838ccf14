"""What the benchmarks share: figures, the machine, ids."""

import array
import ctypes
import os
import platform
import sqlite3
import subprocess
import sys
import tempfile
import time

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))


def say(text):
    print(text, file=sys.stderr, flush=True)


class Fault(Exception):
    """A round has lost, repeated or damaged a message."""


def processor_s(pid: int) -> float:
    """Returns the processor time of all threads of a process, with a finer resolution than /proc/PID/stat has."""
    clock = ctypes.c_int()
    if error := ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(clock)):
        raise OSError(error, os.strerror(error))
    return time.clock_gettime(clock.value)


class Results:
    """Lines of the table: what, figure, wanted, whether it is so."""

    def __init__(self):
        self.lines = []

    def add(self, what, figure, wanted="", good=None):
        mark = "" if good is None else ("yes" if good else "NO")
        self.lines.append((what, figure, wanted, mark))
        print(f"{what:<58} {figure:>26}  {wanted:<14} {mark}", flush=True)


def fate(r, subscribers, dropped):
    """What became of the messages of a load.  `dropped`: by the broker's own count; None: it has none."""
    missing = r["lost"]
    counted = min(missing, dropped or 0)
    late = min(missing - counted, r["overdue"])
    parts = [f"{r['published']:,} published to {subscribers} subscribers", f"{r['delivered']:,} delivered"]
    if dropped is not None:
        parts.append(f"{counted:,} dropped and counted by the broker")
    parts += [f"{late:,} not there after 10 s of silence", f"{missing - counted - late:,} lost", f"{r['repeated']:,} repeated"]
    return ", ".join(parts)


# ---- what the machine can do -------------------------------------------------


def sync_rate(seconds=1.0):
    """How many fdatasync a second, each after 4 KiB written: the floor under everything."""
    with tempfile.NamedTemporaryFile(prefix="hearsay-bench.") as f:
        block, n, end = b"x" * 4096, 0, time.monotonic() + seconds
        while time.monotonic() < end:
            os.write(f.fileno(), block)
            os.fdatasync(f.fileno())
            n += 1
        return round(n / seconds)


class Stolen:
    """The share of processor time that the host of a virtual machine takes away during a `with` block."""

    def __init__(self):
        self.before, self.share = None, None

    @staticmethod
    def ticks():
        with open("/proc/stat") as f:
            return [int(word) for word in f.readline().split()[1:9]]  # the last of these is "steal"

    def __enter__(self):
        self.before = self.ticks()
        return self

    def __exit__(self, *_):
        passed = [now - before for now, before in zip(self.ticks(), self.before)]
        self.share = passed[-1] / max(sum(passed), 1)


def machine():
    cpu = "unknown processor"
    with open("/proc/cpuinfo") as f:
        for line in f:
            if line.startswith("model name"):
                cpu = line.split(":", 1)[1].strip()
                break
    memory = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") / (1 << 30)
    disk = subprocess.run(["stat", "-f", "-c", "%T", tempfile.gettempdir()],
                          capture_output=True, text=True).stdout.strip()
    return (f"{os.cpu_count()} x {cpu}, {memory:.0f} GiB, Linux {platform.release()}, data on "
            f"{disk}; load average {os.getloadavg()[0]:.1f} beforehand")


# ---- every acknowledged id is in the database --------------------------------


def check_ids(db, path):
    """Each id of the file is in the log, once; what is missing or doubled is an error."""
    ids = array.array("Q")
    with open(path, "rb") as f:
        ids.frombytes(f.read())
    acked = {}
    for stream, seq in zip(ids[0::2], ids[1::2]):
        acked.setdefault(stream, []).append(seq)
    with sqlite3.connect(f"file:{db}?mode=ro", uri=True) as c:
        for stream, seqs in acked.items():
            wanted = set(seqs)
            if len(wanted) != len(seqs):
                return f"{len(seqs) - len(wanted)} ids acknowledged twice"
            stored = {}
            for (seq,) in c.execute("SELECT seq FROM messages WHERE stream = ?", (stream,)):
                stored[seq] = stored.get(seq, 0) + 1
            missing = [s for s in wanted if stored.get(s) != 1]
            if missing:
                return f"{len(missing)} acknowledged ids are not there once, such as {missing[0]}"
    return None
