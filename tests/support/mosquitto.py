"""Finds and starts Debian's Mosquitto."""

import glob
import os
import shutil
import subprocess

from support import cluster as harness

HOME = f"{harness.ROOT}/build/mosquitto/usr"  # where `tools/setup --tests` unpacks it
PROGRAM = shutil.which("mosquitto", path=f"{HOME}/sbin:{os.environ['PATH']}:/usr/sbin")


class Mosquitto:
    """As a broker is for mqtt.Client."""

    ip = "127.0.0.1"

    def __init__(self, folder, *lines, port=None):
        self.port = port or harness.free_ports(1)[0]
        path = folder / "mosquitto.conf"
        path.write_text("\n".join(["user root", f"listener {self.port} {self.ip}", *lines]) + "\n")
        env = {"LD_LIBRARY_PATH": ":".join(glob.glob(f"{HOME}/lib/*"))}
        with open(folder / "mosquitto.log", "w") as log:
            self.process = subprocess.Popen(
                [PROGRAM, "-c", path], stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=env
            )
        harness.wait_for(lambda: not harness.port_is_free(self.port), what="Mosquitto")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.terminate()
        self.process.wait(10)
