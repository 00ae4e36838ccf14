"""Every command finds a broker that requires a login by --data or --config, and only by these flags."""

import contextlib
import json
import os
import pathlib
import re
import select
import subprocess

import pytest

from support.cluster import BIN, ROOT, free_ports, hearsay, wait_for

USAGE, UNREACHABLE, REFUSED = 2, 3, 5
WITHOUT_BROKER = {"init", "broker", "tls", "key", "invite", "join"}
ALARM = '[alarm "warm"]\ntopic = home/#\nwhen = value() > 20\n'


class Site:
    """A folder with a hearsay.conf whose `data` is relative, as `hearsay init` writes it."""

    def __init__(self, folder, options="data = data\n"):
        self.folder, self.port, self.process = folder, free_ports(1)[0], None
        self.config, self.data = str(folder / "hearsay.conf"), str(folder / "data")
        folder.mkdir()
        pathlib.Path(self.config).write_text(f"host = 127.0.0.1\nport = {self.port}\nrequire-login = yes\n{options}{ALARM}")

    def start(self, cwd=None):
        with open(self.folder / "log", "a") as log:
            self.process = subprocess.Popen([BIN, "broker", "--config", self.config], cwd=cwd or self.folder, stderr=log)
        wait_for(lambda: hearsay("health", "--host", "127.0.0.1", "--port", str(self.port)).returncode == 0, 15, "the broker")
        return self

    def stop(self):
        if self.process:
            self.process.terminate()
            self.process.wait(15)


@pytest.fixture
def sites(tmp_path):
    with contextlib.ExitStack() as stack:
        def add(name, *options):
            site = Site(tmp_path / name, *options)
            stack.callback(site.stop)
            return site
        yield add


def works(*words, **how):
    done = hearsay(*words, **how)
    assert done.returncode == 0, (words, done.stderr)
    return done.stdout


def test_each_command_has_both_flags():
    # Broken if a new command cannot be pointed at a broker's files.
    for name in set(re.findall(r"^  (\w+)  ", works("help"), re.M)) - WITHOUT_BROKER:
        text = works(name, "--help")
        assert "\n  --data DIR" in text and "\n  --config FILE" in text, name


@pytest.mark.parametrize("flag", ["--data", "--config"])
def test_commands_need_nothing_else(sites, tmp_path, flag):
    # Broken if a command asks port 3000, wants a password, or looks for `data` in the wrong folder.
    site, other = sites("site").start(), sites("other").start()
    where = [flag, site.data if flag == "--data" else site.config]

    def run(*words):
        return works(*words, *where, cwd=tmp_path)

    run("publish", "--topic", "home/hall", "21.5", "--retain")
    run("pub", "-t", "home/attic", "-m", "7")
    assert "21.5" in run("subscribe", "--topic", "home/hall", "--from", "earliest", "--count", "1")
    assert run("sub", "-t", "home/hall", "-C", "1") == "21.5\n"
    assert f"127.0.0.1:{site.port}" in run("status")
    assert run("sub", "-t", "home/hall", "--last", "1", "-C", "1") == "21.5\n" and "/series/" not in run("clients", "refused")
    assert run("health") == "ok\n"
    assert "home/attic" in run("topics")
    assert "21.5" in run("history", "--topic", "home/hall")
    wait_for(lambda: "home/hall" in run("alarms"), 10, "the alarm")
    assert "home/hall" in works("try", "warm", *where, "--config", site.config, cwd=tmp_path)
    for words in ["delayed"], ["config"], ["reload"], ["clients"], ["user", "list"], ["verify"], ["backup", "copy.db"]:
        run(*words)
    assert json.loads(run("bench", "--count", "10", "--warm", "0", "--json"))["errors"] == 0
    (tmp_path / "lines").write_text(run("export", "--topic", "home/attic"))
    run("import", "lines")
    assert len(run("export", "--topic", "home/attic").splitlines()) == 2
    assert "login" not in hearsay("forget", "127.0.0.1:1", *where).stderr
    run("delete", "--topic", "home/attic", "--yes")

    login = tmp_path / "login"
    login.touch(0o600)
    login.write_text(works("user", "add", "mover", "--role", "admin", "--config", other.config))
    run("copy", "--to", f"127.0.0.1:{other.port}", "--to-credentials", "login", "--topic", "home/hall")
    assert "home/hall" in works("topics", "--data", other.data)
    works("publish", "--topic", "far", "kept", "--retain", "--data", other.data)
    run("import", "--from", f"mqtt://127.0.0.1:{other.port}", "--from-credentials", "login", "--topic", "far")
    assert run("sub", "-t", "far", "-C", "1") == "kept\n"

    site.stop()
    run("compact")
    run("restore", "copy.db", "--force")
    assert hearsay("health", *where).returncode == 1
    assert not (tmp_path / "data").exists()


def test_variables_make_nobody_the_administrator(sites):
    # Broken if a script in the broker's container gains rights, or talks to another broker than before.
    site = sites("site").start()
    env = {"HEARSAY_DATA": site.data, "HEARSAY_CONFIG": site.config, "HEARSAY_HOST": "127.0.0.1", "HEARSAY_PORT": str(site.port)}
    for words in ["publish", "--topic", "a", "b"], ["status"], ["topics"], ["export"], ["config"], ["reload"]:
        done = hearsay(*words, env=env)
        assert done.returncode == REFUSED and "--data" in done.stderr, done.stderr
    assert "There is no variable for --data or --config.\n" in works("status", "--help")
    works("user", "list", env=env)


def test_a_login_beside_the_file_has_only_its_own_rights(sites):
    # Broken if --config ignores --user, and acts as the administrator.
    site = sites("site").start()
    env = {"HEARSAY_PASSWORD": works("user", "add", "lamp", "--publish", "lamps/#", "--config", site.config).strip()}
    login = ["--config", site.config, "--user", "lamp"]
    works("publish", "--topic", "lamps/1", "on", *login, env=env)
    assert hearsay("publish", "--topic", "doors/1", "open", *login, env=env).returncode == REFUSED
    assert hearsay("status", "--data", site.data, "--user", "lamp", env=env).returncode == USAGE


def test_a_relative_folder_is_never_guessed(sites, tmp_path):
    # Broken if a command acts on another broker's data, or misses a broker that was started elsewhere.
    site, other = sites("site").start(), sites("other").start()
    done = hearsay("status", "--config", site.config, cwd=other.folder)
    assert done.returncode == USAGE and "name the right one with --data" in done.stderr
    elsewhere = sites("third", "").start(cwd=tmp_path)
    assert f":{elsewhere.port}" in works("status", "--config", elsewhere.config, cwd=tmp_path)


def test_the_file_of_the_service_leads_to_its_folder(sites):
    # Broken if --config /etc/hearsay/hearsay.conf looks for the data in /etc/hearsay.
    site = sites("site").start()
    script = f"""mount -t tmpfs none /etc && mount -t tmpfs none /var/lib && mkdir /etc/hearsay &&
        cp {site.config} /etc/hearsay && ln -s {site.folder} /var/lib/hearsay &&
        {BIN} status --config /etc/hearsay/hearsay.conf"""
    if subprocess.run(["unshare", "-rm", "true"]).returncode != 0:
        pytest.skip("needs a mount namespace")
    done = subprocess.run(["unshare", "-rm", "sh", "-c", script], cwd=ROOT, capture_output=True, text=True)
    assert f":{site.port}" in done.stdout, done.stderr


def test_a_subscriber_outlasts_a_restart(sites):
    # Broken if the command keeps the secret of the broker's earlier run.
    site = sites("site").start()
    works("publish", "--topic", "a", "first", "--data", site.data)
    with subprocess.Popen([BIN, "sub", "-t", "a", "--from", "earliest", "-C", "2", "--data", site.data], stdout=subprocess.PIPE) as reader:
        try:
            assert select.select([reader.stdout], [], [], 10)[0] and os.read(reader.stdout.fileno(), 99) == b"first\n"
            site.stop()
            site.start()
            works("publish", "--topic", "a", "second", "--data", site.data)
            assert reader.communicate(timeout=20)[0] == b"second\n"
        finally:
            reader.kill()


def test_mistakes_are_explained(sites, tmp_path):
    # Broken if a wrong file, a stopped broker or curl's --data ends in a riddle.
    site = sites("site").start()
    site.stop()
    (tmp_path / "bad.conf").write_text("port = many\n")
    for words, code, text in [
            (["status", "--config", site.config], UNREACHABLE, "start the broker of that folder"),
            (["status", "--config", "none.conf"], USAGE, "config file 'none.conf'"),
            (["backup", "x.db", "--config", "bad.conf"], USAGE, "line 1"),
            (["bench", "--data", site.data], USAGE, "no broker runs in"),
            (["copy", "--data", site.data], USAGE, "either --from or --to"),
            (["publish", "--topic", "a", "--data", "hello"], USAGE, "the message is an argument")]:
        done = hearsay(*words, cwd=tmp_path)
        assert done.returncode == code and text in done.stderr, (words, done.stderr)
