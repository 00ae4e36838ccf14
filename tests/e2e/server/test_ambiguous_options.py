"""Options with two readings, and HEARSAY_ variables that are meant for other programs: docs/reference/CONFIG.md."""

import contextlib
import json
import os
import sqlite3

from support.cluster import free_ports, hearsay
from support.speed import HUNG_S
from support.terminal import Terminal


def configure(cluster, text):
    path = os.path.join(cluster.folder, "hearsay.conf")
    with open(path, "w") as f:
        f.write(text)
    return path


def bodies(broker):
    return [m["body"] for m in broker.read_all()]


def test_a_hash_sign_may_be_part_of_a_name(cluster, tmp_path):
    # Broken if a broker starts empty beside its log, since it takes a part of a name for a comment or the reverse.
    conf = configure(cluster, "data = box #2\ncluster = shop #2\n")
    broker = cluster.add(free_ports(1)[0], args=["--config", conf]).start()
    broker.publish("x", "in the first folder")
    assert broker.cluster()["cluster"] == "shop" and (tmp_path / "box" / "broker.db").exists()
    assert broker.stop() == 0

    with contextlib.closing(sqlite3.connect(tmp_path / "box" / "broker.db")) as db, db:
        db.execute("update meta set value = 'shop #2' where name = 'cluster'")
    os.rename(tmp_path / "box", tmp_path / "box #2")
    assert bodies(broker.start()) == ["in the first folder"]
    assert broker.cluster()["cluster"] == "shop #2" and not (tmp_path / "box").exists()
    assert "the data folder is named box #2" in broker.stderr()
    assert broker.stop() == 0

    broker.args = ["--data", "box"]
    broker.start().publish("x", "in the second folder")
    broker.args = ["--config", configure(cluster, "data = box #2\n")]
    assert bodies(broker.restart()) == ["in the second folder"]
    assert "both have a log: the broker uses 'box'; to use 'box #2'" in broker.stderr()


def test_a_file_is_found_under_either_reading(cluster, tmp_path):
    # Broken if a broker does not find the list of its peers, and serves alone.
    def check(line):
        return hearsay("broker", "--check-config", "--config", configure(cluster, line + "\n"), cwd=tmp_path)

    for name in ("list #2", "#3", '"quoted"', '"half'):
        (tmp_path / name).write_text("localhost,99999\n")
        done = check(f"peers = {name}")
        assert done.returncode == 1 and f"broker: {name}:1: " in done.stderr, done.stderr
    (tmp_path / "list").write_text("localhost,3001\n")
    assert check("peers = list #2").returncode == 0
    assert check("cluster = #2").returncode == 0


def test_a_broker_ignores_variables_that_do_not_fit(cluster):
    # Broken if a variable of a container image stops the broker, or if a typo in a restriction lifts it.
    foreign = {"HEARSAY_ENGINE": "docker", "HEARSAY_LISTEN": "yes", "HEARSAY_STREAMS": "orders,invoices",
               "HEARSAY_MAX_MESSAGE": "100", "HEARSAY_THREADS": "many"}
    broker = cluster.add(free_ports(1)[0], env=foreign).start()
    broker.publish("x", "y" * 200)
    for name in foreign:
        assert f"{name} is ignored: " in broker.stderr()
    for name, value in (("HEARSAY_TLS_REQUIRED", "ture"), ("HEARSAY_ENGINE", "JetStrem"), ("HEARSAY_RETENTION", "long")):
        assert hearsay("broker", "--check-config", env={name: value}, cwd=cluster.folder).returncode != 0, name


def test_commands_ignore_variables_that_do_not_fit(broker, tmp_path):
    # Broken if a script stops working because an option has got the name of one of its variables.
    def works(env, command, *args):
        done = hearsay(command, "--port", str(broker.port), *args, env=env, stdin="")
        assert done.returncode == 0, (env, command, done.stderr)
        assert "sesame" not in done.stderr
        return done

    program = tmp_path / "bin" / "hearsay"
    program.parent.mkdir()
    program.touch(0o755)
    foreign = {"USER": "hearsay", "DELAY": "5", "AT": "home", "EXPIRE": "never", "RETAIN": "7d", "KEY": "a\nb",
               "BOM": "bom.json", "FORMAT": "json", "EXEC": str(program), "PREFIX": str(tmp_path), "LIMIT": "0",
               "WATCH": "/srv"}
    read = "subscribe", "--from", "earliest", "--count", "1", "--topic", "t"
    for more in ({}, {"USER": "1000:1000"}, {"CREDENTIALS": "ada:sesame"}, {"PASSWORD": "sesame"},
                 {"USER": "", "PASSWORD": "open sesame!"}):
        env = {"HEARSAY_" + name: value for name, value in {**foreign, **more}.items()}
        assert "HEARSAY_DELAY is ignored" in works(env, "publish", "--topic", "t", "x").stderr
        assert works(env, *read).stdout == "x\n"
        assert json.loads(works(env, "topics", "--json").stdout)["topics"][0]["topic"] == "t"
        works(env, "status")
    assert bodies(broker) == ["x"] * 5
    assert works({"HEARSAY_USER": "hearsay"}, "status").stderr == ""
    works({"HEARSAY_USER": "hearsay"}, "bench", "--count", "1", "--warm", "0")

    # A value that fits is the option, unless a flag makes another choice.
    assert works({"HEARSAY_FORMAT": "%t=%p"}, *read).stdout == "t=x\n"
    assert json.loads(works({"HEARSAY_FORMAT": "%t", "HEARSAY_EXEC": "false"}, *read, "--json").stdout)["body"] == "x"
    assert "due" in json.loads(works({"HEARSAY_DELAY": "1h"}, "publish", "--topic", "t", "--json", "x").stdout)
    assert "HEARSAY_KEY sets --key" in works({"HEARSAY_KEY": "sesame"}, "publish", "--topic", "t", "x").stderr


def test_a_user_variable_asks_for_a_password_only_where_one_is_needed(broker):
    # Broken if a script that runs at a terminal waits for a password that nobody has, or if a person is not asked.
    status = "status", "--port", str(broker.port), "--timeout", f"{HUNG_S}s"  # A password is slow to check.
    terminal = Terminal(*status, env={"HEARSAY_USER": "ada"})
    assert "password" not in terminal.wait(f":{broker.port}")
    assert terminal.end() == 0
    assert broker.cli("user", "add", "ada", "--role", "admin", "--password-stdin", stdin="sesame\n", timeout=HUNG_S).returncode == 0
    assert broker.cli("user", "add", "anonymous").returncode == 0
    terminal = Terminal(*status, env={"HEARSAY_USER": "ada"})
    terminal.wait("password of ada: ")
    terminal.type("sesame\n")
    assert terminal.end() == 0
    done = hearsay(*status, env={"HEARSAY_USER": "ada"}, stdin="")
    assert done.returncode == 5 and "HEARSAY_PASSWORD" in done.stderr
