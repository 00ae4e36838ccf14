"""`hearsay user`, and how the other commands log in."""

import fcntl
import json
import os
import pty
import shlex
import shutil
import subprocess
import termios

import pytest

from support import mosquitto_setups
from support.cluster import BIN, ROOT, clean_env, wait_for
from support.user_commands import admin, refused, run, users, works

# Where `tools/setup --tests` unpacks it, or the system's.
PASSWD = shutil.which("mosquitto_passwd", path=f"{ROOT}/build/mosquitto/usr/bin:{os.environ['PATH']}")


def at(broker):
    return "--host", broker.host, "--port", broker.port


@pytest.fixture
def closed(broker):
    """A broker that wants logins."""
    works("user", "add", "anonymous", *at(broker))
    return broker


def test_from_open_to_closed(broker):
    # Broken if an operator is locked out, or others are not, or a secret is shown twice.
    added = works("user", "add", "lamp", "--publish", "lamps/%u", "--subscribe", "lamps/#", *at(broker))
    secret = added.stdout.strip()
    assert len(secret) == 32 and "only now" in added.stderr
    works("publish", *at(broker), "--topic", "t", "x")
    advice = works("user", "add", "o'brien", *at(broker)).stderr
    for says in ("may do nothing yet: hearsay", "may still do everything; to end that: hearsay"):
        command = advice.split(says)[1].splitlines()[0].replace("FILTER", "x")
        works(*shlex.split(command))  # as it is printed
    assert users(broker)["o'brien"]["publish"] == ["x"]
    works("user", "remove", "o'brien", *admin(broker))

    for command in (("publish", "--topic", "t", "x"), ("subscribe", "--count", "1"), ("status",),
                    ("user", "list"), ("forget", "127.0.0.9:1")):
        refused(*command, *at(broker), says="--credentials FILE")
    as_lamp = {"HEARSAY_USER": "lamp", "HEARSAY_PASSWORD": secret}
    works("publish", *at(broker), "--topic", "lamps/lamp", "on", env=as_lamp)
    refused("publish", *at(broker), "--topic", "lamps/door", "on", env=as_lamp, says="--publish FILTER")
    refused("status", *at(broker), env=as_lamp, says="--role monitor")
    refused("user", "list", *at(broker), env=as_lamp, says="--role admin")
    refused("status", *at(broker), env={**as_lamp, "HEARSAY_PASSWORD": "on"}, says="check --user")
    read = works("subscribe", *at(broker), "--topic", "lamps/#", "--from", "earliest", "--count", "1",
                 env=as_lamp)
    assert read.stdout == "lamps/lamp on\n"

    table = works("user", "list", *admin(broker)).stdout
    assert secret not in table and secret not in json.dumps(users(broker))
    assert [line.split()[0] for line in table.splitlines()] == ["NAME", "anonymous", "lamp"]
    works("user", "remove", "anonymous", *admin(broker))
    works("status", *at(broker))
    assert "may still do everything" in works("user", "remove", "lamp", *admin(broker)).stderr


def test_a_closed_broker_without_an_administrator_says_how_to_add_one(broker):
    advice = works("user", "add", "anonymous", *admin(broker)).stderr
    added = works(*shlex.split(advice.split("to add one: hearsay")[1]))
    assert "no administrator" not in added.stderr
    works("status", *admin(broker))
    works("status", *at(broker), env={"HEARSAY_USER": "admin", "HEARSAY_PASSWORD": added.stdout.strip()})


def test_set_replaces_what_is_given(closed):
    # Broken if a change of one thing takes another one along.
    old = works("user", "add", "a/b c", "--publish", "x", "--publish", "y/#", "--subscribe", "#",
                "--role", "monitor", *admin(closed)).stdout.strip()
    works("user", "set", "a/b c", "--publish", "z", *admin(closed))
    assert users(closed)["a/b c"] == {"role": "monitor", "publish": ["z"], "subscribe": ["#"],
                                      "secret": "generated"}
    works("user", "set", "a/b c", "--publish", "", "--role", "none", *admin(closed))
    assert users(closed)["a/b c"] == {"role": "", "publish": [], "subscribe": ["#"],
                                      "secret": "generated"}
    new = works("user", "set", "a/b c", "--new-secret", *admin(closed)).stdout.strip()
    reads = "subscribe", *at(closed), "--from", "earliest", "--timeout", "1ms"
    refused(*reads, env={"HEARSAY_PASSWORD": old}, says="login_refused")
    assert run(*reads, env={"HEARSAY_PASSWORD": new}).returncode == 124
    works("user", "set", "a/b c", "--password-stdin", "--role", "admin", stdin="open sesame\r\n",
          *admin(closed))
    works("user", "list", "--user", "a/b c", *at(closed), env={"HEARSAY_PASSWORD": "open sesame"})
    works("user", "remove", "a/b c", *admin(closed))
    assert list(users(closed)) == ["anonymous"]


def test_what_cannot_be_asked(closed):
    # Broken if a mistake changes something, or is answered with a riddle.
    for words, says in (
            (("add",), "write 'hearsay user"), (("ad", "x"), "did you mean 'add'"), ((), "write 'hearsay"),
            (("list", "x"), "write 'hearsay user"), (("add", "x", "--role", "boss"), "admin, monitor"),
            (("set", "x"), "say what to set"), (("remove", "x", "--role", "admin"), "goes with add"),
            (("add", "anonymous", "--new-secret"), "has no secret"), (("add", "x", "--password", "y"), "stdin"),
            (("add", "x", "--new-secret", "--password-stdin"), "not both"),
            (("add", "x", "--password-stdin"), "1 to 1024 bytes"),
            (("list", "--port", "1"), "leave out --port")):
        refused("user", *words, *admin(closed), says=says, code=2)
    for line in ("\n", "a\nb\n", "x" * 1025):
        refused("user", "add", "x", "--password-stdin", *admin(closed), stdin=line, says="1024", code=2)
    refused("user", "list", "--data", closed.folder, says="broker.db", code=2)
    refused("user", "add", "a:b", *admin(closed), says="':'")
    refused("user", "add", "x", "--publish", "a/#/b", *admin(closed), says="bad_user")
    refused("user", "set", "x", "--role", "admin", *admin(closed), says="not_found")
    refused("user", "remove", "x", *admin(closed), says="not_found")
    refused("user", "add", "anonymous", *admin(closed), says="exists")
    assert list(users(closed)) == ["anonymous"]


def test_a_password_in_the_place_of_a_name(closed):
    # Broken if somebody who is used to curl -u is not told where a password belongs, or sees it again.
    for more, env in ((("--user", "ada:sesame"), {}), ((), {"HEARSAY_USER": "ada:sesame", "HEARSAY_PASSWORD": "x"})):
        done = refused("status", *at(closed), *more, env=env, says="takes the name alone: set HEARSAY_PASSWORD", code=2)
        assert "sesame" not in done.stderr


def test_a_password_is_typed_unseen(closed):
    # Broken if it can be read over a shoulder, or at a terminal there is no way to give it.
    def type_password(*args):
        terminal, own = pty.openpty()
        process = subprocess.Popen([BIN, *map(str, args)], stdin=own, stdout=subprocess.PIPE, stderr=own,
                                   env=clean_env(), start_new_session=True, text=True,
                                   preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0))
        os.close(own)
        seen = b""
        while b"password of ada: " not in seen:
            seen += os.read(terminal, 1000)
        os.write(terminal, b"open sesame\n")
        said, _ = process.communicate(timeout=60)
        seen += os.read(terminal, 1000)
        os.close(terminal)
        assert process.returncode == 0 and b"sesame" not in seen, seen
        return said

    type_password("user", "add", "ada", "--role", "admin", "--password-stdin", *admin(closed))
    assert "ada" in type_password("user", "list", "--user", "ada", *at(closed))


@pytest.mark.ci
def test_a_benchmark_logs_in(closed):
    # Broken if a broker that wants logins cannot be measured.
    env = {"HEARSAY_PASSWORD": 'open "sesame"', "HEARSAY_USER": "bench"}
    works("user", "add", "bench", "--publish", "bench", "--subscribe", "bench", "--password-stdin",
          *admin(closed), stdin=env["HEARSAY_PASSWORD"])
    for publish, subscribe in (("json", "json"), ("http", "sse"), ("ndjson", "poll")):
        done = works("bench", *at(closed), "--publish", publish, "--subscribe", subscribe, "--time", "100ms",
                     "--warm", "1ms", "--json", env=env)
        counted = json.loads(done.stdout)
        assert counted["errors"] == 0 and counted["delivered"] > 0, done.stdout


def test_credentials_in_a_file(closed, tmp_path):
    # Broken if a secret that everybody can read is used, or one that is not cannot be.
    file = tmp_path / "lamp"
    file.write_text(works("user", "add", "lamp", "--publish", "#", *admin(closed)).stdout)
    publish = "publish", *at(closed), "--topic", "t", "--credentials", file
    file.chmod(0o644)
    refused(*publish, "x", says=f"chmod 600 {file}", code=2)
    file.chmod(0o600)
    works(*publish, "x")
    secret = file.read_text()
    file.write_text(f"\ufefflamp:{secret}\r\n")
    works(*publish, "x")
    works(*publish[:-2], "x", env={"HEARSAY_CREDENTIALS": str(file)})
    file.write_text(f"door:{secret}")
    refused(*publish, "x", says="login_refused")
    done = run(*publish, "--lines", stdin="x\n" * 100000)
    assert done.returncode == 5 and "gave up" in done.stderr and "login_refused" in done.stderr


@pytest.mark.ci
def test_a_subscription_is_logged_in_everywhere(three):
    # Broken if it ends when its broker does, or goes on when its user is gone.
    a, b, c = three.brokers
    secret = works("user", "add", "reader", "--subscribe", "news/#", *at(a)).stdout.strip()
    works("user", "add", "anonymous", *at(a))
    wait_for(lambda: all("anonymous" in users(x) for x in (b, c)), what="the users at all brokers")
    reader = subprocess.Popen([BIN, "subscribe", "--topic", "news/#", "--broker",
                               f"127.0.0.1:{a.port},127.0.0.1:{b.port}"], text=True,
                              env=clean_env({"HEARSAY_PASSWORD": secret}), stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE)
    try:
        assert "subscribed" in reader.stderr.readline()
        works("user", "add", "writer", "--publish", "#", "--password-stdin", *admin(c), stdin="w")
        writes = "publish", "--topic", "news/1", "--user", "writer"
        works(*writes, "one", *at(c), env={"HEARSAY_PASSWORD": "w"})
        assert reader.stdout.readline() == "news/1 one\n"
        a.kill()
        works(*writes, "two", *at(c), env={"HEARSAY_PASSWORD": "w"})
        assert reader.stdout.readline() == "news/1 two\n"
        works("user", "remove", "reader", *admin(c))
        assert reader.wait(30) == 5
        assert "login_refused" in reader.stderr.read()
    finally:
        reader.kill()
        reader.communicate()


@pytest.mark.skipif(not PASSWD, reason="there is no mosquitto_passwd")
def test_users_of_mosquitto(broker, tmp_path):
    # Broken if they have to choose new passwords, or may do what they could not.
    passwords, acls = tmp_path / "passwords", tmp_path / "acls"
    passwords.touch(0o600)
    for name, kind in (("lamp", "sha512-pbkdf2"), ("door", "sha512")):
        subprocess.run([PASSWD, "-H", kind, "-b", passwords, name, f"of {name}"], check=True,
                       capture_output=True)
    acls.write_bytes(b"# ours\r\ntopic read news/#\r\nuser lamp\r\ntopic send x\r\npattern write homes/%u\r\n")
    done = run("user", "import", passwords, acls, *at(broker))
    assert done.returncode == 2 and f"{acls}:4: 'send'" in done.stderr and users(broker) == {}
    done = run("user", "import", passwords, passwords, *at(broker))
    assert done.returncode == 2 and "it is a password_file" in done.stderr and "$" not in done.stderr
    acls.write_text(acls.read_text().replace("topic send x", "topic readwrite x"))
    for says in ("3 users added, 0 changed", "0 users added, 3 changed"):
        done = works("user", "import", passwords, acls, "--allow-anonymous", *admin(broker))
        assert says in done.stderr
        assert users(broker) == {
            "anonymous": {"role": "", "publish": [], "subscribe": ["news/#"], "secret": "none"},
            "lamp": {"role": "", "publish": ["x", "homes/%u"], "subscribe": ["x"], "secret": "password"},
            "door": {"role": "", "publish": ["homes/%u"], "subscribe": [], "secret": "password"}}
    for name in ("lamp", "door"):
        works("publish", *at(broker), "--topic", f"homes/{name}", "--user", name, "x",
              env={"HEARSAY_PASSWORD": f"of {name}"})
        refused("publish", *at(broker), "--topic", "homes/gate", "--user", name, "x",
                env={"HEARSAY_PASSWORD": f"of {name}"}, says="forbidden")


def test_further_users_of_mosquitto(broker, tmp_path):
    # Broken if deny rules, users with only a certificate, those of the plugin, or the $ topics of a user without rules
    # are lost, or if such a user may write the broker's own topics.
    passwords, acls, plugin = tmp_path / "passwords", tmp_path / "acls", tmp_path / "plugin"
    passwords.write_text(mosquitto_setups.passwords("hub"))
    acls.write_text("user sensor\ntopic #\ntopic deny keys/#\n")
    plugin.write_text(mosquitto_setups.SETUPS["dynamic_roles"].files["dynamic-security.json"])
    works("user", "import", passwords, *admin(broker))
    works("user", "set", "hub", "--deny-subscribe", "$aws/key", *admin(broker))
    login = {"Authorization": "Basic " + mosquitto_setups.encode(b"hub:hub-pw"), "Hearsay-Retain": "1"}
    assert [broker.http("POST", f"/topics/{topic}", "x", login).status
            for topic in ("$aws/state", "$aws/key", "$SYS/x")] == [201, 201, 403]
    for path in ("/retained/$aws/%23", "/topics/$aws/%23?last=5"):
        assert [m["topic"] for m in broker.http("GET", path, None, login).json()["messages"]] == ["$aws/state"]
    assert "'sensor' was left out" in works("user", "import", passwords, acls, *admin(broker)).stderr
    works("user", "import", passwords, acls, "--certificate-users", *admin(broker))
    works("user", "add", "alice", "--role", "admin", *admin(broker))
    assert "'alice' was left out" in works("user", "import", plugin, *admin(broker)).stderr
    found = users(broker)
    assert found["alice"]["secret"] == "generated"
    assert found["sensor"]["deny_publish"] == ["keys/#"] and found["bob"]["deny_subscribe"] == ["+/secret"]
