"""Shows a broker the files of a container with little memory.

They cover /sys/fs/cgroup in the broker's own mount namespace, so the machine's control groups stay as they are. The
kernel does not enforce this limit; tests compare it with the broker's peak of resident memory.
"""

import pathlib


class SmallContainer:
    def __init__(self, folder, memory_bytes):
        self.groups = pathlib.Path(folder, "cgroup")
        (self.groups / "memory").mkdir(parents=True)
        self.launcher = ["unshare", "-Urm", "sh", "-c", 'mount --bind "$0" /sys/fs/cgroup && exec "$@"', str(self.groups)]
        self.resize(memory_bytes)

    def resize(self, memory_bytes):
        for name in ("memory.max", "memory/memory.limit_in_bytes"):  # versions 2 and 1
            (self.groups / name).write_text(f"{memory_bytes}\n")
