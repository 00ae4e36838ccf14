"""The machines of machines.py as hosts of a local network: each has a network namespace, and a cable to one switch.

The switch is a bridge in the namespace of a `loopback_only` test. The hosts run Debian's keepalived.
"""

import contextlib
import glob
import os
import shutil
import signal
import subprocess

from support.cluster import ROOT
from support.machines import HAS_USERS, Machine, Network

UNPACKED = f"{ROOT}/build/keepalived"  # by `tools/setup --long`
KEEPALIVED = shutil.which("keepalived", path=f"{UNPACKED}/usr/sbin:/usr/sbin")
LIBRARIES = ":".join(glob.glob(f"{UNPACKED}/lib/*-linux-*") + glob.glob(f"{UNPACKED}/usr/lib/*-linux-*"))
NOBODY = 65534 if HAS_USERS else 0


def at_switch(command):
    subprocess.run(command.split(), check=True)


class Host(Machine):
    def __init__(self, lan, name, address):
        super().__init__(lan, name)
        self.address, self.port = address, f"port{len(lan.machines)}"
        self.write("etc/passwd", self.read("etc/passwd") + f"nobody:x:{NOBODY}:{NOBODY}::/nonexistent:/bin/false\n")
        self.write("run/bin/keepalived", f'#!/bin/sh\nLD_LIBRARY_PATH={LIBRARIES} exec {KEEPALIVED} "$@"\n', 0o755)
        self.power_on()

    def power_on(self):
        """Gives the host a new network stack, which knows no earlier connection or address."""
        self.stack = subprocess.Popen(
            ["unshare", "--net", "sh", "-c", "echo; exec sleep infinity"],
            stdout=subprocess.PIPE,
            process_group=self.holder.pid,
        )
        self.started.append(self.stack)
        assert self.stack.stdout.readline()
        # As under systemd, each program has a session of its own, and thus its own share of a busy processor.
        self.write("enter", f"setsid --wait nsenter -m -t {self.holder.pid} --net=/proc/{self.stack.pid}/ns/net")
        at_switch(f"ip link add name {self.port} type veth peer name eth0 netns {self.stack.pid}")
        at_switch(f"ip link set dev {self.port} master switch up")
        prefix = "64 nodad" if ":" in self.address else "24"
        self.run(
            f"rm -f /run/*.pid; ip link set lo up; ip address add {self.address}/{prefix} dev eth0; ip link set eth0 up"
        )

    def processes(self):
        """Returns the ids of all processes on this host, in whichever session."""
        stack, found = os.readlink(f"/proc/{self.stack.pid}/ns/net"), []
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError):
                found += [int(pid)] * (os.readlink(f"/proc/{pid}/ns/net") == stack)
        return found

    def power_off(self):
        """The cable goes first, so that no program and no socket says goodbye."""
        at_switch(f"ip link delete dev {self.port}")
        while others := set(self.processes()) - {self.stack.pid}:
            for pid in others:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
        self.stack.kill()
        self.stack.wait()

    def plug(self, is_plugged):
        at_switch(f"ip link set dev {self.port} {'up' if is_plugged else 'down'}")

    def isolate(self, is_isolated):
        """Two isolated hosts cannot reach each other, but both reach all other hosts."""
        at_switch(f"bridge link set dev {self.port} isolated {'on' if is_isolated else 'off'}")

    def signal_broker(self, number):
        os.kill(int(self.read("run/hearsay.pid")), number)

    def has_address(self, address):
        """This starts no program, so a test can ask often. It knows only IPv4."""
        try:
            with open(f"/proc/{self.stack.pid}/net/fib_trie") as routes:
                return f"-- {address}\n" in routes.read()
        except OSError:  # the power is off
            return False

    def status_of(self, path):
        return self.run(f"curl -s -o /dev/null -w '%{{http_code}}' 'localhost:3000{path}' || true")


class Lan(Network):
    def __enter__(self):
        at_switch("ip link add name switch up type bridge")
        return self

    def __exit__(self, *error):
        for host in self.machines:
            if host.stack.returncode is None:
                host.power_off()
        super().__exit__(*error)

    def add(self, name, address):
        self.point(name, address)
        self.machines.append(Host(self, name, address))
        with contextlib.suppress(FileExistsError):
            (self.folder / address).symlink_to(name)  # for ssh
        return self.machines[-1]
