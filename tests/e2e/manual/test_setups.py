"""The set-ups of SECURITY.md, word for word: what a newcomer pastes into a shell, block by block.

Each runs in namespaces of its own, with loopback as the only network, where the names of the document lead to
10.9.0.1, and its ports are free.
"""
import base64
import os
import re
import socket
import subprocess
import sys
import tempfile

import pytest

from support.cluster import BIN, Http, clean_env, wait_for
from support.disk import cannot
from support.documents import blocks, source
from support.reader import pattern
from support.speed import HUNG_S

PAGE, HERE = "SECURITY.md", "10.9.0.1"
HOSTS = f"127.0.0.1 localhost\n{HERE} broker.lan\n"


def section(heading):
    """Its blocks: (name of the file or None, text)."""
    lines = source(PAGE).split("\n")
    first = lines.index("## " + heading)
    last = next((i for i in range(first + 1, len(lines)) if lines[i].startswith("## ")), len(lines))
    found = [(argument if told == "file" else None, "\n".join(text) + "\n")
             for line, told, argument, text in blocks(PAGE) if first < line <= last and told in ("file", "elsewhere")]
    assert found, heading
    return found


def commands(text):
    """Splits a block into (command, output) at each `$ `. A block without these is one command."""
    if not text.startswith("$ "):
        return [(text, "")]
    parts = [part.partition("\n") for part in re.split(r"^\$ ", text, flags=re.M)[1:]]
    return [(command + "\n", output.strip()) for command, _, output in parts]


class Shell:
    """One bash, into which the blocks are pasted."""

    def __init__(self, folder):
        self.folder, self.pasted = folder, 0
        os.makedirs(f"{folder}/.home/bin")
        os.symlink(BIN, f"{folder}/.home/bin/hearsay")
        with open(f"{folder}/.home/.curlrc", "w") as f:
            f.write("fail\nsilent\nshow-error\n")
        env = clean_env({"HOME": f"{folder}/.home", "CURL_HOME": f"{folder}/.home",
                         "PATH": f"{folder}/.home/bin:" + os.environ["PATH"]})
        self.output = open(f"{folder}/.home/output", "w+")
        self.process = subprocess.Popen(["bash"], cwd=folder, env=env, stdin=subprocess.PIPE, stdout=self.output,
                                        stderr=self.output, text=True)
        self.paste("set -o pipefail; trap 'echo \"FAILED: $BASH_COMMAND\"' ERR\n")

    def said(self):
        with open(self.output.name) as f:
            return f.read()

    def paste(self, text):
        """What came out of it."""
        self.pasted += 1
        before, end = len(self.said()), f"end of block {self.pasted}\n"
        self.process.stdin.write(f"{text}echo {end}")
        self.process.stdin.flush()
        wait_for(lambda: end in self.said(), HUNG_S, f"the end of:\n{text}")
        said = self.said()[before:]
        assert "FAILED: " not in said, said
        return said

    def follow(self, heading):
        """All that a section says; the broker that it starts is ready before the next block."""
        said = ""
        for name, text in section(heading):
            if name:
                with open(os.path.join(self.folder, name), "w") as f:
                    f.write(text)
                continue
            for command, output in commands(text):
                printed = self.paste(("! " if "# fails" in command else "") + command)
                assert re.search(pattern(output), printed, re.S), f"{command}printed\n{printed}"
                said += printed
                if "hearsay broker" in command:
                    wait_for(lambda: status("127.0.0.1", "GET", "/readyz") == 200, 15, "the broker")
        return said

    def close(self):
        self.paste("kill $!; wait $!\n")
        self.process.stdin.close()
        assert self.process.wait(20) == 0
        self.output.close()


def status(ip, method, path, user=None, secret=None):
    """Of a request without TLS; None: there is no broker."""
    login = base64.b64encode(f"{user}:{secret}".encode()).decode()
    try:
        with Http(3000, ip, HUNG_S) as http:  # On a busy machine, the check of a password takes seconds.
            return http(method, path, "x" if method == "POST" else None, {"Authorization": "Basic " + login} if user else {}).status
    except ConnectionError:
        return None


def secret_in(said):
    [found] = re.findall(r"^[0-9a-f]{32}$", said, re.M)
    return found


def laptop(shell):
    # Broken if a broker that nobody has set up can be reached from elsewhere.
    shell.follow("On a laptop")
    assert status("127.0.0.1", "POST", "/topics/a") == 201
    assert status(HERE, "GET", "/readyz") is None


def home_network(shell):
    # Broken if a device that worked before is locked out, or a guest reads what the house does.
    shell.follow("Require a login")
    assert status(HERE, "POST", "/topics/sensors/door") == 401
    shell.follow("Devices without a login")
    lamp = "lamp", secret_in(shell.paste("cat lamp.secret\n"))
    assert status(HERE, "POST", "/topics/lamps/lamp/on", *lamp) == 201
    assert status(HERE, "GET", "/topics/lamps/lamp/set?wait=0", *lamp) == 204
    assert status(HERE, "POST", "/topics/lamps/other/on", *lamp) == 403
    assert status(HERE, "POST", "/topics/sensors/door") == 201
    assert status(HERE, "GET", "/topics/sensors/door?wait=0") == 401
    assert status(HERE, "GET", "/cluster") == 401
    assert status(HERE, "POST", "/topics/tele/plug/STATE", "DVES_USER", "DVES_PASS") == 201
    assert status(HERE, "POST", "/topics/tasmota/discovery/A4CF12/config", "DVES_USER", "DVES_PASS") == 201
    shell.paste("mosquitto_pub -h broker.lan -u DVES_USER -P DVES_PASS -t tele/plug/LWT -m Online -q 1\n")
    shell.paste("! mosquitto_pub -h broker.lan -u OTHER_USER -P DVES_PASS -t tele/plug/LWT -m Online -q 1\n")
    [command] = re.findall(r"`(hearsay clients refused [^`]*)`", source(PAGE))
    shell.paste(command + " | grep OTHER_USER\n")


def internet(shell):
    # Broken if somebody gets in without TLS or a login, or Prometheus or an administrator does not.
    shell.follow("Require a login")
    assert "ready, disk ok" in shell.follow("Internet")
    [add_monitor] = re.findall(r"`(hearsay user add prometheus [^`]*)`", source("docs/operation/MONITORING.md"))
    shell.paste(add_monitor + "\n")
    for path in ("/users", "/topics", "/metrics"):
        assert status(HERE, "GET", path) == 400, "without TLS"
        assert status("127.0.0.1", "GET", path) == (401 if path == "/users" else 400)
    with socket.create_connection((HERE, 8883), timeout=5):
        pass

    def code(request):
        said = shell.paste("curl --no-fail -o /dev/null -w '%{http_code}\\n' --cacert tls/ca.crt "
                           f"https://broker.lan:3000{request}\n")
        return int(re.search(r"^(\d{3})$", said, re.M)[1])  # the broker's lines are there, too
    monitor = "-H \"Authorization: Bearer $(cat prometheus.secret)\""
    assert [code(f"/metrics {monitor}"), code(f"/topics/hello?wait=0 {monitor}")] == [200, 403]
    assert [code("/metrics"), code("/topics/hello?wait=0")] == [401, 401]
    shell.follow("Client certificates")
    assert code("/topics/lamps/lamp/on --cert lamp.crt --key lamp.key -d 1") == 201
    reloads = shell.said().count("the options were reloaded")
    shell.follow("Revoking a certificate")
    wait_for(lambda: shell.said().count("the options were reloaded") > reloads, what="the revocation list")
    assert code("/topics/lamps/lamp/on --cert lamp.crt --key lamp.key -d 1 || true") == 0
    wait_for(lambda: "certificate revoked" in shell.said(), what="the reason")
    old = secret_in(shell.paste("cat admin.secret\n"))
    assert secret_in(shell.follow("Users and rights")) != old
    assert code(f"/users -H 'Authorization: Bearer {old}'") == 401


STORIES = [laptop, home_network, internet]


@pytest.mark.long
@pytest.mark.parametrize("story", [s.__name__ for s in STORIES])
def test_a_set_up_works_as_it_is_written(story):
    spaces = ["unshare", "-rnm"]
    if subprocess.run([*spaces, "true"], capture_output=True).returncode != 0:
        cannot("no namespaces here; run as root, or allow user namespaces")
    done = subprocess.run([*spaces, sys.executable, __file__, story], capture_output=True, text=True, timeout=2 * HUNG_S)
    assert done.returncode == 0, done.stdout + done.stderr


def main(name):
    with tempfile.TemporaryDirectory() as folder:
        with open(f"{folder}/hosts", "w") as f:
            f.write(HOSTS)
        subprocess.run(["mount", "--bind", f"{folder}/hosts", "/etc/hosts"], check=True)
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        subprocess.run(["ip", "address", "add", f"{HERE}/32", "dev", "lo"], check=True)
        shell = Shell(f"{folder}/new")
        try:
            next(s for s in STORIES if s.__name__ == name)(shell)
        finally:
            shell.close()
            subprocess.run(["umount", "/etc/hosts"], check=True)


if __name__ == "__main__":
    main(sys.argv[1])
