"""Commands as people know them from other programs, and messages that mean them harm."""

import json
import os
import signal
import subprocess

import pytest

from support.client import Client
from support.cluster import BIN, clean_env, hearsay, wait_for
from support.terminal import Terminal

HOSTILE = ["$(touch pwned)", "`touch pwned`", "; touch pwned", "' ; touch pwned ; '", '"; touch pwned; "',
           "| touch pwned", "\n touch pwned\n", "--help"]


def here(broker):
    return ["-h", broker.ip, "-p", str(broker.port)]


# ---- the options of Mosquitto ----------------------------------------------


def both(which, *args, stdin=None):
    """What mosquitto_pub or mosquitto_sub prints for a line, and what `hearsay pub` or `sub` does."""
    done = [subprocess.run([*command, *args], capture_output=True, input=stdin, timeout=30, env=clean_env())
            for command in ([f"mosquitto_{which}"], [BIN, which])]
    assert [d.returncode for d in done] == [0, 0], done
    return [d.stdout for d in done]


def test_a_line_of_mosquitto_pub(broker, tmp_path):
    # Broken if a line that people have in their scripts publishes something else.
    file = tmp_path / "message"
    file.write_bytes(b"from\0a file\n")
    for args, stdin in (
        (["-m", "text", "-q", "1", "-i", "me", "-k", "30"], None),
        (["-m", "", "-V", "mqttv5"], None),
        (["-n"], None),
        (["-f", str(file), "-d"], None),
        (["-s"], b"all\nof it\n"),
        (["-l", "--qos", "2"], b"one\n\ntwo"),
        (["-r", "-m", "kept"], None),
        (["-m", "-5", "--id", "me"], None),
    ):
        both("pub", *here(broker), "-t", "t", *args, stdin=stdin)
    bodies = [m.get("body") for m in broker.read_all("t")]
    assert len(bodies) == 20
    at = 0
    for count in (1, 1, 1, 1, 1, 3, 1, 1):
        assert bodies[at:at + count] == bodies[at + count:at + 2 * count]
        at += 2 * count
    url = f"mqtt://{broker.ip}:{broker.port}/u"
    both("pub", "-L", url, "-m", "x")
    assert [m["topic"] for m in broker.read_all("u")] == ["u", "u"]


def test_a_line_of_mosquitto_sub(broker):
    # Broken if the same line prints something else, or does not end where it did.
    for topic, body in (("a/b", "one"), ("a/c", "two\n"), ("a/d", "")):
        broker.publish(topic, body or "x", headers={"Hearsay-Retain": "1"})
    for args in (["-t", "a/b", "-C", "1"], ["-t", "a/#", "-C", "3", "-v"], ["-t", "a/b", "-C", "1", "-N"],
                 ["-t", "a/#", "--retained-only", "-W", "5", "-F", "%t=%x %X %l %q%r", "-C", "3"],
                 ["-L", f"mqtt://{broker.ip}:{broker.port}/a/b", "-C", "1"]):
        mosquitto, own = both("sub", *([] if "-L" in args else here(broker)), *args)
        assert mosquitto.replace(b"\n\n", b"\n") == own, args
    done = hearsay("sub", *here(broker), "-t", "a/#", "-R", "-W", "0.2")
    assert (done.returncode, done.stdout) == (124, "")
    # Without -R: what is retained, and then what is new.
    run = Client("sub", *here(broker), "-t", "a/b", "-C", "2", "-F", "%r %p")
    run.wait_lines(1)
    broker.publish("a/b", "new")
    assert run.end() == 0 and run.lines() == ["1 one", "0 new"]


def test_who_takes_their_time_is_stopped(broker):
    # Broken if -W only counts the time without messages: a busy topic would never end.
    run = Client("sub", *here(broker), "-t", "t", "-W", "1")
    while run.process.poll() is None:
        broker.publish("t", "x")
    assert run.end() == 124


def test_options_that_mean_nothing_here(tmp_path):
    # Broken if an option is passed over in silence that somebody relies on.
    for args, told in ((["sub", "-c"], "--cursor-file"), (["sub", "-T", "x"], "grep -v"),
                       (["pub", "--insecure"], "--cafile"), (["pub", "--will-topic", "x"], "no will"),
                       (["pub", "-m", "x", "-l"], "not both"), (["pub", "-r"], "the message is missing"), (["pub", "--mesage", "x"], "did you mean --message?"),
                       (["pub", "-L", "localhost"], "mqtt://USER:PASSWORD@HOST:PORT/TOPIC"),
                       (["sub", "--retian-only"], "did you mean --retained-only?"), (["pub", "--qso", "1"], "did you mean --qos?")):
        done = subprocess.run([BIN, *args, "-t", "t"], cwd=tmp_path, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=30, env=clean_env())
        assert done.returncode == 2 and told in done.stderr, done


def test_a_value_of_two_words(tmp_path):
    # Broken if who types `--from 30 days` is told of topics.
    for args in (["subscribe", "--from"], ["broker", "--retention"], ["status", "--timeout"]):
        done = hearsay(*args, "30", "days", cwd=tmp_path)
        assert done.returncode == 2 and "put quotes around '30 days'" in done.stderr


@pytest.mark.not_emulated("/proc shows the emulator's command line")
def test_a_password_leaves_the_command_line(broker):
    # Broken if each user of the machine can read it as long as the command runs.
    for args in (["-u", "ada", "-P", "hush-1"], ["-L", f"mqtt://ada:hush-1@{broker.ip}:{broker.port}/t"]):
        run = Client("sub", *here(broker), *args, "-t", "t")
        with open(f"/proc/{run.process.pid}/cmdline") as words:
            wait_for(lambda: words.seek(0) == 0 and "hush" not in words.read())
        run.kill(signal.SIGTERM)


def test_a_password_with_an_at_sign(broker):
    # Broken if its end is taken for the host, and printed.
    done = hearsay("pub", "-L", f"mqtt://ada:hush@1@{broker.ip}:{broker.port}/t", "-m", "x")
    assert done.returncode == 0, done.stderr


# ---- for each message ------------------------------------------------------


def test_a_command_for_each_message(broker, tmp_path):
    # Broken if whoever may publish can run commands at whoever reads.
    folder = tmp_path / "empty"
    folder.mkdir()
    for i, text in enumerate(HOSTILE):
        broker.publish(f"t/{i}" if "\n" in text else f"t/{text}", text, headers={"Content-Type": "text/plain"})
    done = hearsay("subscribe", *here(broker), "--from", "earliest", "--count", str(len(HOSTILE)), "--quiet", "--exec",
                   'printf "%s|%s|" "$MESSAGE_TOPIC" "$MESSAGE_TYPE"; cat; echo "|$MESSAGE_ID"', cwd=folder)
    assert done.returncode == 0 and os.listdir(folder) == [], done
    assert done.stdout == "".join(f"{m['topic']}|text/plain|{m['body']}|{m['id']}\n" for m in broker.read_all())


def test_the_command_has_its_users_variables(broker):
    # Broken if one that is not the message's own is lost.
    broker.publish("t", "x")
    done = hearsay("subscribe", *here(broker), "--from", "earliest", "--count", "1", "--quiet", "--exec",
                   'echo "$MESSAGE_TO $MESSAGE_TOPIC"', env={"MESSAGE_TO": "ada", "MESSAGE_TOPIC": "another"})
    assert done.stdout == "ada t\n", done


def test_a_command_that_fails(broker, tmp_path):
    # Broken if one message ends the run, or a script cannot tell; or if after kill -9 a message is
    # never handled.
    for i in range(3):
        broker.publish("t", str(i))
    args = ["subscribe", *here(broker), "--topic", "t", "--from", "earliest", "--quiet"]
    done = hearsay(*args, "--count", "3", "--exec", "read x; echo $x; test $x != 1")
    assert (done.returncode, done.stdout) == (1, "0\n1\n2\n") and "exit code 1" in done.stderr
    file = tmp_path / "cursor"
    run = Client(*args, "--cursor-file", str(file), "--exec", "read x; echo $x; test $x != 1 || while kill -0 $PPID; do sleep 0.1; done")
    run.wait_lines(2)
    run.kill()
    done = hearsay(*args, "--cursor-file", str(file), "--count", "2", "--exec", "cat; echo")
    assert done.stdout == "1\n2\n"


def test_a_format(broker):
    # Broken if a script cannot have messages as it needs them.
    broker.publish("a/b", "x\n")
    args = ["subscribe", *here(broker), "--from", "earliest", "--count", "1", "--quiet"]
    for form, printed in (("%t %p", "a/b x\n"), ("%t\\n", "a/b\n"), ("%l", "2\n"), ("%t\\0", "a/b\0")):
        assert hearsay(*args, "--format", form).stdout == printed
    done = hearsay(*args, "--format", "%y")
    assert done.returncode == 2 and "'%y' stands for nothing" in done.stderr
    assert hearsay(*args, "--json", "--exec", "cat").returncode == 2


# ---- a terminal ------------------------------------------------------------


def test_a_message_does_not_type(broker):
    # Broken if a message moves the cursor, forges a line or types for the reader; or if a pipe gets
    # anything but the message.
    body = "\x1b[2Jred\rline \x9b1m é\tend"
    broker.publish("t", body)
    args = ["subscribe", *here(broker), "--from", "earliest", "--count", "1", "--quiet"]
    t = Terminal(*args)
    assert t.wait("end") == "t ?[2Jred?line ?1m é\t"
    assert t.end() == 0
    done = subprocess.run([BIN, *args], capture_output=True, timeout=30, env=clean_env())
    assert done.stdout.decode() == f"t {body}\n"


@pytest.mark.parametrize("env", [{"TERM": "xterm"}, {"TERM": "xterm", "NO_COLOR": "1"}, {"TERM": "dumb"}])
def test_colours(broker, env):
    # Broken if a file or somebody who wants none gets colours.
    t = Terminal("status", *here(broker), env=env)
    assert ("\x1b[1m" in t.wait("topics")) == (env == {"TERM": "xterm"})
    assert t.end() == 0
    assert "\x1b" not in hearsay("status", *here(broker), env=env).stdout


@pytest.mark.long
def test_watching_the_status(broker):
    # Broken if who watches a broker that restarts has to begin again.
    run = Client("status", *here(broker), "--watch", "--json")
    run.wait_lines(1)
    broker.restart()
    count = len(run.lines())
    wait_for(lambda: len(run.lines()) > count, 15)
    run.kill(signal.SIGINT)
    assert all(json.loads(line)["cluster"] == "hearsay" for line in run.lines())
