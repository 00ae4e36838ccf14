"""A machine whose clocks say what a test wants: clock_shim.c, preloaded into its brokers."""

import os
import struct

from support.cluster import wait_for
from support.disk import preload

HOUR, DAY = 3600, 86400
LOOKS_OFTEN = ["--retention-bytes", "1G"]  # once a second, not once a minute, for what is too old


class Machine:
    """What a broker's system says of the time, all in seconds."""

    def __init__(self, folder):
        self.path = os.path.join(folder, "machine")
        self.wrong, self.slept, self.is_synced = 0, 0, True
        self.env = {**preload(folder, "clock_shim.c"), "CLOCK_SHIM": self.path}
        self.write()

    def write(self):
        with open(self.path, "r+b" if os.path.exists(self.path) else "wb") as f:
            f.write(struct.pack("=qqq", self.wrong, self.slept, self.is_synced))

    def set_clock(self, wrong, is_synced=True):
        self.wrong, self.is_synced = wrong, is_synced
        self.write()

    def sleep(self, seconds):
        self.slept += seconds
        self.write()


def kept(broker):
    return [m["body"] for m in broker.read_all()]


def kept_without(broker, gone):
    """What is left when retention has taken that."""
    wait_for(lambda: gone not in kept(broker), 10, f"{gone!r} to expire")
    return kept(broker)
