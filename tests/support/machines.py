"""Machines with the installed package, as mount namespaces in the network of a `loopback_only` test.

Each has its own /etc, /var/lib and /run, and an address on the loopback interface. Scripts stand in for sudo, ssh, apt and
systemctl; the last one starts the broker with the user, folder and command of packaging/hearsay.service.
"""

import contextlib
import glob
import os
import re
import shutil
import signal
import subprocess

import pytest

from support.cluster import BIN, SLOW, clean_env, wait_for
from support.documents import blocks, source
from support.mosquitto import HOME, PROGRAM

# The root of a user namespace cannot become another user.
HAS_USERS = open("/proc/self/uid_map").read().split()[2] != "1"
SERVICE_UID = 3000 if HAS_USERS else 0
AS_SERVICE = f"setpriv --reuid {SERVICE_UID} --regid {SERVICE_UID} --clear-groups" if HAS_USERS else "env"
UNIT = dict(re.findall(r"^(\w+)=(.*)$", source("packaging/hearsay.service"), re.M))
SCRIPTS = {
    "sudo": f'[ "$1 $2" != "-u hearsay" ] || exec {AS_SERVICE} "${{@:3}}"\nexec "$@"',
    "ssh": 'machine="$MACHINES/$1"; shift; exec $(cat "$machine/enter") bash -c "cd $machine/home; $*"',
    "apt": '[ "$2" != keepalived ] || exec mkdir -p /etc/keepalived\n'
           'install "$PACKAGED" /run/bin/next && mv /run/bin/next /run/bin/hearsay && systemctl restart hearsay',
    "systemctl": f'''
        unit=${{*: -1}} file=/run/${{*: -1}}.pid
        is_active() {{ [ -s $file ] && grep -qs '^State:.[^Z]' /proc/$(cat $file)/status; }}
        stop() {{ if is_active; then kill $(cat $file); fi; while is_active; do sleep 0.05; done; rm -f $file; }}
        start() {{
            is_active && return
            umask {UNIT["UMask"]}
            : >/run/$unit.log
            if [ $unit = mosquitto ]; then
                mosquitto -c /etc/mosquitto/mosquitto.conf >>/run/$unit.log 2>&1 </dev/null &
            elif [ $unit = keepalived ]; then
                keepalived --dont-fork --log-console --no-syslog --pid /run/vrrp-parent.pid >>/run/$unit.log 2>&1 </dev/null &
            else
                install -d -m {UNIT["StateDirectoryMode"]} -o hearsay -g hearsay {UNIT["WorkingDirectory"]}
                cd {UNIT["WorkingDirectory"]}
                {AS_SERVICE} {UNIT["ExecStart"].replace("/usr", "/run")} >>/run/$unit.log 2>&1 </dev/null &
            fi
            echo $! >$file
            until grep -qE 'listening on|running$|Startup complete' /run/$unit.log; do is_active || {{ cat /run/$unit.log; exit 1; }}; sleep 0.05; done
        }}
        case " $* " in
        *" is-active "*) is_active ;;
        *" stop "* | *" disable --now "*) stop ;;
        *" start "* | *" enable --now "*) start ;;
        *" restart "*) stop; start ;;
        *" reload "*) kill -HUP $(cat $file) ;;
        *) exit 64 ;;
        esac''',
}
MOUNTS = """mount --bind etc /etc; mount --bind ../hosts /etc/hosts; mount --bind lib /var/lib; mount --bind run /run
    mount --rbind /usr/share /run/share; mount --bind share /usr/share; echo; exec sleep infinity"""


def from_guide(page, heading):
    """Returns the blocks below that heading which the page leaves to a test of its own, each as one text."""
    lines = source(page).split("\n")
    first = lines.index(f"## {heading}")
    last = next((i for i in range(first + 1, len(lines)) if lines[i].startswith("## ")), len(lines))
    found = ["\n".join(text) + "\n" for line, told, _, text in blocks(page) if told == "elsewhere" and first < line <= last]
    assert found, f"{page} has no such block below '{heading}'"
    return found


class Machine:
    def __init__(self, network, name):
        self.name, self.folder = name, network.folder / name
        ids = f"{SERVICE_UID}:{SERVICE_UID}"
        for folder in ("home", "lib/mosquitto", "run/share", "run/systemd/system", "etc/mosquitto"):
            (self.folder / folder).mkdir(parents=True)
        for path, text in {"etc/passwd": f"root:x:0:0::/root:/bin/sh\nhearsay:x:{ids}::/var/lib/hearsay:/bin/false\n",
                           "etc/group": f"root:x:0:\nhearsay:x:{SERVICE_UID}:\n", "etc/hosts": "", "etc/nsswitch.conf": "hosts: files\n",
                           "etc/hearsay/hearsay.conf": source("packaging/hearsay.conf"),
                           "share/hearsay/hearsay.conf": source("packaging/hearsay.conf"),
                           **{f"run/bin/{name}": f"#!/bin/bash\n{text}\n" for name, text in SCRIPTS.items()}}.items():
            self.write(path, text, 0o755 if "/bin/" in path else 0o644)
        shutil.copy(BIN, self.folder / "run/bin/hearsay")
        shutil.copy("/etc/ld.so.cache", self.folder / "etc")
        shutil.copytree("/etc/alternatives", self.folder / "etc/alternatives", symlinks=True)
        for shared in set(os.listdir("/usr/share")) - {"hearsay"}:
            (self.folder / "share" / shared).symlink_to(f"/run/share/{shared}")
        if PROGRAM:
            self.write("run/bin/mosquitto", f'#!/bin/sh\nLD_LIBRARY_PATH={":".join(glob.glob(f"{HOME}/lib/*"))} exec {PROGRAM} "$@"\n', 0o755)
        subprocess.run(["chmod", "-R", "a+rX", self.folder], check=True)
        self.env = clean_env({"PATH": "/run/bin:/usr/bin:/usr/sbin:/bin", "MACHINES": str(network.folder), "PACKAGED": BIN,
                              "PYTHONUNBUFFERED": "1"})
        self.holder = subprocess.Popen(["unshare", "--mount", "sh", "-ec", MOUNTS], cwd=self.folder, stdout=subprocess.PIPE, process_group=0)
        self.started = [self.holder]
        assert self.holder.stdout.readline()
        self.write("enter", f"nsenter -m -t {self.holder.pid}")

    def write(self, path, text, mode=0o644):
        (self.folder / path).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / path).write_text(text)
        (self.folder / path).chmod(mode)

    def read(self, path):
        return (self.folder / path).read_text()

    def add_options(self, text):
        with open(self.folder / "etc/hearsay/hearsay.conf", "a") as conf:
            conf.write("\n" + text)

    def start(self, script, **streams):
        command = [*self.read("enter").split(), "bash", "-e", "-o", "pipefail", "-c", f"cd {self.folder}/home\n{script}"]
        self.started.append(subprocess.Popen(command, env=self.env, text=True, process_group=self.holder.pid,
                                             **{"stdin": subprocess.DEVNULL, **streams}))
        return self.started[-1]

    def run(self, script, fails=False):
        """Types the commands as root, and returns what they have printed."""
        with open(self.folder / "printed", "w") as printed:
            code = self.start(script, stdout=printed, stderr=printed).wait(90)
        assert (code != 0) == fails, f"{self.name}: {script}\n{self.read('printed')}"
        return self.read("printed")

    def wait_until_ready(self):
        self.run(f"for _ in $(seq 300); do curl -sf -H Host:localhost {self.name}:3000/readyz && exit; sleep 0.1; done; exit 1")

    def kill_broker(self):
        os.kill(int(self.read("run/hearsay.pid")), signal.SIGKILL)
        wait_for(lambda: self.start("systemctl is-active hearsay").wait() != 0)


class Network:
    """`with Network(folder) as network` ends everything that was started on its machines."""

    def __init__(self, folder):
        if SLOW:
            pytest.skip("a sanitizer cannot trace a process that changes its user")
        self.folder, self.addresses, self.machines = folder, {}, []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for machine in self.machines:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(machine.holder.pid, signal.SIGKILL)
            for process in machine.started:
                process.wait()
            for log in machine.folder.glob("run/*.log"):
                print(f"---- {machine.name}: {log.name}\n{log.read_text()[-4000:]}")
            (machine.folder / "run/bin/hearsay").unlink()

    def point(self, name, address):
        """Changes the address of a name at all machines."""
        self.addresses[name] = address
        text = "127.0.0.1 localhost\n" + "".join(f"{address:15} {name}\n" for name, address in self.addresses.items())
        with open(os.open(self.folder / "hosts", os.O_WRONLY | os.O_CREAT), "w") as hosts:  # readers never see it empty
            os.fchmod(hosts.fileno(), 0o644)
            hosts.write(text)

    def add(self, name, address):
        subprocess.run(["ip", "address", "add", f"{address}/32", "dev", "lo"], check=True)
        self.point(name, address)
        self.machines.append(Machine(self, name))
        return self.machines[-1]
