"""What a delivery waited for at each moment, from a trace of the kernel: the text of `perf script`.

A durable message passes three threads: the load program, the loop and the store.  The store is the slowest of them, so a moment counts for
whatever the store is doing.  While the store has no work it counts for the loop, and while the loop has none for the load program.  If all
three sleep although a message is due, the load program's timer is late.  In doubt, the broker gets the blame: every sync during a round of
the copier counts for the copier, and a checkpoint also counts for deliveries that the loop is already sending.  The syncer, which waits
for the syncs of large commits, takes the place of the store while that sleeps.

In a virtual machine, the host may run something else in place of a processor.  The trace shows that in two ways: a thread was on the
processor for longer than the kernel says it ran, or a thread was woken for an idle processor and did not start.  The disk of such a machine
is a program of the host, too; its delays count for the sync that waits for it.
"""

import bisect
import collections
import platform
import re

CALLS = {"x86_64": dict(pwrite=18, fsync=74, fdatasync=75, ftruncate=77, sync_file_range=277, brk=12, madvise=28, munmap=11),
         "aarch64": dict(pwrite=68, fsync=82, fdatasync=83, ftruncate=46, sync_file_range=84, brk=214, madvise=233, munmap=215)}
CALL_NAMES = {number: name for name, number in CALLS.get(platform.machine(), {}).items()}
SYNCS, MEMORY_CALLS = ("fsync", "fdatasync"), ("brk", "madvise", "munmap")
WAL_HEADER_BYTES = 32
WAKE_NS = 50_000  # an idle processor starts a thread within this time, unless the host holds it up

WORK, SYNC, WAKING, SHARING = "work", "the commit's sync", "waking a thread", "a core is shared with the other two"
CHECKPOINT, COPIER, GROWTH, MEMORY = "checkpoint", "beside the copier", "growth of the WAL", "memory from and to the system"
OTHERS, HOST = "other programs", "the host holds a processor up"
CAUSES = [WORK, SYNC, WAKING, SHARING, CHECKPOINT, COPIER, GROWTH, MEMORY, OTHERS, HOST]

LINE = re.compile(r" *(-?\d+) \[(\d+)\] +(\d+)\.(\d{9}): +\w+:(\w+): (.*)")
SWITCH = re.compile(r".* prev_pid=(\d+) .* prev_state=(\S+) ==> next_comm=(.*) next_pid=(\d+) ")
WAKE = re.compile(r".* pid=(\d+) .*target_cpu=(\d+)")
RUNTIME = re.compile(r".* pid=(\d+) runtime=(\d+)")
CALL = re.compile(r"NR (\d+) \((.*)\)")


class Line:
    """A value that changes over time."""

    def __init__(self, first=None):
        self.times, self.values = [0], [first]

    @property
    def last(self):
        return self.values[-1]

    def set(self, ns, value):
        self.times.append(max(ns, self.times[-1]))
        self.values.append(value)

    def spans(self, begin, end):
        """(begin, end, value) for each value within that time."""
        i = bisect.bisect_right(self.times, begin) - 1
        while begin < end:
            until = min(end, self.times[i + 1]) if i + 1 < len(self.times) else end
            if until > begin:
                yield begin, until, self.values[i]
            begin, i = until, i + 1


class Core:
    def __init__(self):
        self.thread, self.is_stolen, self.accounted = Line(0), Line(False), 0


class Trace:
    """`threads`: the ids of "store", "syncer", "loop", "load" and "copier".  `files`: descriptor -> "wal" or "db"."""

    def __init__(self, lines, threads, files):
        self.threads, self.files = threads, files
        self.cores = collections.defaultdict(Core)
        self.state = collections.defaultdict(lambda: Line(("sleeps", None, 0)))  # of a thread: what, on which core, since when
        self.call = collections.defaultdict(Line)  # of a thread: the cause that its system call stands for
        self.copying = Line(False)  # from the copier's first call in a round to its last, with the pauses
        self.names, self.entered = {}, {}
        self.wal_end, self.next_sync = 0, SYNC
        for line in lines:
            if found := LINE.match(line):
                thread, core, seconds, ns, event, text = found.groups()
                getattr(self, "on_" + event)(int(thread), int(core), int(seconds + ns), text)

    def on_sched_switch(self, _thread, core, ns, text):
        before, state, name, after = SWITCH.match(text).groups()
        self.state[int(before)].set(ns, ("waits" if state[0] == "R" else "blocks" if state[0] == "D" else "sleeps", core, ns))
        started = self.state[int(after)]
        if started.last[0] == "waits":  # only now is it known for which core
            started.values[-1] = ("waits", core, started.last[2])
        started.set(ns, ("runs", core, ns))
        self.names[int(after)] = name
        self.cores[core].thread.set(ns, int(after))
        self.cores[core].accounted = ns

    def on_sched_waking(self, waker, _core, ns, text):
        thread, core = map(int, WAKE.match(text).groups())
        state = self.state[thread]
        if state.last[0] not in ("sleeps", "blocks"):
            return
        if state.last[0] == "sleeps" and (waker, thread) == (self.threads["copier"], self.threads["store"]):
            state.values[-1] = ("awaits the copier", *state.last[1:])
        state.set(ns, ("waits", core, ns))

    def on_sched_stat_runtime(self, _thread, _core, ns, text):
        thread, ran = map(int, RUNTIME.match(text).groups())
        what, number, _ = self.state[thread].last
        if what != "runs":
            return
        core = self.cores[number]
        if ns - core.accounted - ran > WAKE_NS:
            core.is_stolen.set(core.accounted + ran, True)
            core.is_stolen.set(ns, False)
        core.accounted = ns

    def on_sys_enter(self, thread, _core, ns, text):
        number, words = CALL.match(text).groups()
        name, (fd, length, count, offset, *_) = CALL_NAMES[int(number)], (int(w, 16) for w in words.split(","))
        self.entered[thread] = (name, self.files.get(fd))
        if self.entered[thread] == ("ftruncate", "wal"):
            self.wal_end = length
        if name in MEMORY_CALLS:
            self.call[thread].set(ns, MEMORY)
        elif thread == self.threads["copier"]:
            self.copying.set(ns, True)
        elif thread in (self.threads["store"], self.threads["syncer"]):
            self.call[thread].set(ns, self.cause_of_call(name, self.files.get(fd), count, offset))

    def on_sys_exit(self, thread, _core, ns, _text):
        name, file = self.entered.get(thread, (None, None))
        if thread == self.threads["copier"] and name in SYNCS and file == "db":
            self.copying.set(ns, False)
        if (name, file) != ("pwrite", "db"):  # otherwise the checkpoint goes on
            self.call[thread].set(ns, None)

    def cause_of_call(self, name, file, count, offset):
        if file != "wal" or name == "ftruncate":
            return CHECKPOINT
        if name in SYNCS:  # one that follows no write is the first step of a checkpoint
            cause, self.next_sync = self.next_sync, CHECKPOINT
            return cause
        if count == WAL_HEADER_BYTES:
            return CHECKPOINT
        if offset + count > self.wal_end:
            self.wal_end, self.next_sync = offset + count, GROWTH
            return GROWTH
        if self.next_sync != GROWTH:
            self.next_sync = SYNC
        return None

    def causes(self, begin, end, roles=("store", "syncer", "loop", "load")):
        """(ns, cause) for all of that time."""
        if not roles:
            yield end - begin, HOST
            return
        thread = self.threads[roles[0]]
        for a, b, (what, core, since) in self.state[thread].spans(begin, end):
            if what == "sleeps":
                yield from self.causes(a, b, roles[1:])
            elif what == "awaits the copier":
                yield b - a, CHECKPOINT
            elif what == "waits":
                yield from self.causes_of_wait(a, b, core, since, thread)
            elif what == "blocks":
                yield from self.causes_of_call(a, b, thread)
            else:
                for c, d, is_stolen in self.cores[core].is_stolen.spans(a, b):
                    yield from [(d - c, HOST)] if is_stolen else self.causes_of_call(c, d, thread)

    def causes_of_call(self, begin, end, thread):
        for a, b, cause in self.call[thread].spans(begin, end):
            if cause not in (SYNC, GROWTH):
                yield b - a, cause or WORK
                continue
            for c, d, copying in self.copying.spans(a, b):
                yield d - c, COPIER if copying else cause

    def causes_of_wait(self, begin, end, number, since, thread):
        core = self.cores[number]
        for a, b, other in core.thread.spans(begin, end):
            for c, d, is_stolen in core.is_stolen.spans(a, b):
                if is_stolen:
                    yield d - c, HOST
                elif other == 0:
                    late = max(0, d - max(c, since + WAKE_NS))
                    yield from [(late, HOST), (d - c - late, WAKING)]
                elif self.names[other].endswith("H") and self.names[other].startswith("kworker"):  # it serves the disk
                    yield from self.causes_of_call(c, d, thread)
                else:
                    yield d - c, COPIER if other == self.threads["copier"] else SHARING if other in self.threads.values() else OTHERS

    def spent_us(self, due, came):
        """cause -> what this delivery spent on it."""
        spent = collections.Counter()
        for ns, cause in self.causes(due, came):
            spent[cause] += ns / 1000
        return spent
