"""Input that is easy to misjudge: the command does what was meant, or names the real cause."""
from support.cluster import hearsay
from support.speed import HUNG_S


def test_semicolons_between_brokers():
    # Broken if somebody who separates brokers with semicolons is told about IPv6.
    done = hearsay("broker", "--check-config", "--join", "localhost:1;localhost:2")
    assert done.returncode == 2 and "commas, not with semicolons" in done.stderr


def test_each_topic_gets_the_message(broker):
    # Broken if one of several topics is dropped, or if a repeat with the same key stores a message again.
    topics = "--topic", "a", "--topic", "b", "--topic", "b"
    for _ in range(2):
        assert broker.cli("publish", *topics, "--key", "k", "x").returncode == 0
        assert broker.cli("publish", *topics, "--key", "k", "--lines", stdin="1\n2\n").returncode == 0
    done = broker.cli("publish", "--topic", "a/#", "--topic", "c", "y")
    assert done.returncode != 0 and "'a/#'" in done.stderr
    assert [m["topic"] + m["body"] for m in broker.read_all()] == ["ax", "bx", "a1", "b1", "a2", "b2", "cy"]


def test_a_password_as_editors_save_it(broker):
    # Broken if an empty last line is refused, or a byte order mark becomes a part of the password.
    done = broker.cli("user", "add", "ada", "--role", "admin", "--password-stdin", stdin="\ufeffsesame\r\n\r\n", timeout=HUNG_S)
    assert done.returncode == 0, done.stderr
    done = hearsay("status", "--port", str(broker.port), "--user", "ada", "--timeout", f"{HUNG_S}s",
                   env={"HEARSAY_PASSWORD": "sesame"}, timeout=HUNG_S)
    assert done.returncode == 0, done.stderr


def test_files_of_mosquitto_are_named(broker, tmp_path):
    # Broken if a command that gets a file of Mosquitto only complains about its first line.
    files = {"configuration": "# ours\nuser mosquitto\nlistener 1883\n", "password_file": "a:$7$101$A$B\nb:$6$A$B\n",
             "acl_file": "user a\ntopic read a/1\n", "dynamic-security.json": '{\n"defaultACLAccess": {}\n}\n'}
    path, port = tmp_path / "file", str(broker.port)
    path.touch(0o600)
    for kind, text in files.items():
        path.write_text(text)
        for command in (("broker", "--check-config", "--config"), ("broker", "--check-config", "--peers"),
                        ("import", "--port", port), ("status", "--port", port, "--credentials")):
            done = hearsay(*command, path)
            assert done.returncode != 0 and f"{kind} of Mosquitto" in done.stderr, (command, done.stderr)
