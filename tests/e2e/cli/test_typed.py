"""What people type into commands, and save into files, counts as they mean it."""

import json
import re
import subprocess

import pytest

from support.client import Client, broker_list
from support.cluster import BIN, clean_env, free_ports, hearsay
from support.raw import Raw
from support.terminal import Terminal

MARK = b"\xef\xbb\xbf"


# ---- publish and subscribe ------------------------------------------------


def test_publish_asks_on_a_terminal(broker):
    # Broken if who types `hearsay publish` alone is turned away, or if Enter, a text of their own or
    # Ctrl-D mean something else than the prompt says.
    t = Terminal("publish", "--host", broker.ip, "--port", str(broker.port))
    t.wait("Topic [stocks]: ")
    t.type("\n")
    t.wait("Message [")
    proposed = t.wait("]: ")
    assert re.fullmatch(r"Stock update at \d\d:\d\d:\d\d", proposed)
    t.type("\n")
    t.wait("Topic [stocks]: ")
    t.type(" news/rome \n")
    t.wait("]: ")
    t.type(" two  words \n")
    t.wait("Topic [stocks]: ")
    t.type("a/+\n")
    t.wait("]: ")
    t.type("x\n")
    t.wait("(bad_topic)")  # and goes on
    t.wait("Topic [stocks]: ")
    t.type("cut\n")
    t.wait("]: ")
    t.type("x" * 5000 + "\n")  # no terminal hands over so much of a line
    t.wait("not published: the terminal cut the line")
    t.wait("]: ")
    t.type("y\n")
    t.wait("Topic [stocks]: ")
    t.type("\x04")
    assert t.end() == 5
    assert [(m["topic"], m["body"]) for m in broker.read_all()] == [
        ("stocks", proposed), ("news/rome", " two  words "), ("cut", "y")]

    t = Terminal("publish", "--host", broker.ip, "--port", str(broker.port))
    t.wait("Topic [stocks]: ")
    t.type("\n")
    t.wait("]: ")
    t.type("\x04")  # half of a message is none
    assert t.end() == 0
    assert len(broker.read_all()) == 3


def test_nobody_is_asked_without_a_terminal(broker):
    # Broken if a script hangs at a prompt, or publishes what it did not name.
    for args in ([], ["x"], ["--lines"]):
        done = broker.cli("publish", *args, stdin="x\n")
        assert (done.returncode, done.stdout) == (2, "") and "name a topic" in done.stderr
    assert broker.read_all() == []


def test_subscribe_follows_all_topics(broker):
    # Broken if `hearsay subscribe` alone shows nothing, or nobody can tell the topics apart.
    reader = Client("subscribe", "--host", broker.ip, "--port", str(broker.port), "--count", "2")
    reader.wait_err("subscribed to #")
    broker.publish("stocks", "up")
    broker.publish("news/rome", "rain")
    assert reader.end() == 0
    assert reader.lines() == ["stocks up", "news/rome rain"]


# ---- messages and their lines ----------------------------------------------


def read(broker, topic):
    return [m.get("body", m.get("body_base64")) for m in broker.read_all(topic)]


@pytest.mark.parametrize("form, data, kept, warning", [
    ("crlf", b"a\r\nb\r\n", ["a\r", "b\r"], "lines end in CR LF"),
    ("bom", MARK + b"a\nb\n", ["\ufeffa", "b"], "a byte order mark"),
    ("utf16", "\ufeffa\nb\n".encode("utf-16-le"), None, "UTF-16"),
    ("utf16", "a\nb\n".encode("utf-16-be"), None, "UTF-16"),
])
def test_lines_of_windows(broker, form, data, kept, warning):
    # Broken if the bytes of messages change unasked, or nobody is told what is in them.
    def publish(topic, *args):
        done = subprocess.run([BIN, "publish", "--broker", broker_list(broker), "--topic", topic, "--lines",
                               *args], input=data, capture_output=True, env=clean_env(), timeout=30)
        assert done.returncode == 0, done
        return done.stderr.decode()

    said = publish("as-it-is")
    assert said.count(warning) == 1 and f"--{form} " in said
    assert kept is None or read(broker, "as-it-is") == kept
    assert warning not in publish("kept", f"--{form}=no")
    assert read(broker, "kept") == read(broker, "as-it-is")
    assert warning not in publish("clean", f"--{form}")
    assert read(broker, "clean") == ["a", "b"]


def test_utf16_beyond_16_bits(broker):
    # Broken if a character of two halves is cut where the input is, or half of one goes missing.
    text = "\u00e4\U0001f600" * 40000
    done = subprocess.run([BIN, "publish", "--broker", broker_list(broker), "--topic", "x", "--lines", "--utf16"],
                          input=("a" + text).encode("utf-16") + b"\n\0\x3d\xd8x\0", capture_output=True,
                          env=clean_env(), timeout=30)
    assert done.returncode == 0, done
    assert read(broker, "x") == ["a" + text, "\ufffdx"]


def test_ndjson_of_windows(broker):
    # Broken if a CR becomes part of a message, or the first line of a saved file is refused.
    kind = {"Content-Type": "application/x-ndjson"}
    full = b"x" * (1 << 20)
    for body, want in ((b"a\r\n\r\nb\rc\r\nd\r", ["a", "b\rc", "d\r"]), (b"a\nb", ["a", "b"]),
                       (full + b"\r\ne\r\n", [full.decode(), "e"])):
        topic = f"t{len(body)}"
        answer = broker.http("POST", f"/topics/{topic}", body, kind)
        assert all(json.loads(line)["id"] for line in answer.body.splitlines())
        assert read(broker, topic) == want
    line = b'{"topic":"o","body":"1"}\r\n'
    answer = broker.http("POST", "/topics", MARK + line + b" \t\r\n" + MARK + line + "{}".encode("utf-16"), kind)
    *receipts, wide = [json.loads(line) for line in answer.body.splitlines()]
    assert [bool(r.get("id")) for r in receipts] == [True, True]
    assert wide["code"] == "bad_line" and "UTF-16" in wide["detail"]
    assert read(broker, "o") == ["1", "1"]


def test_members_that_are_null(broker):
    # Broken if a program that writes null for what it leaves out, or 7.0 for 7, could not publish.
    with Raw(broker) as raw:
        for verb in (b'{"type":"publish","message":"1","message_base64":null,"retain":null,"after":null',
                     b'{"type":"subscribe","cursor":null'):
            raw.send(verb + b',"topic":"n","lamport_timestamp":7.0,"ref":null,"ack":true}')
            assert "error" not in raw.json_line()
        raw.send(b'{"type":"publish","topic":"n","message":null}')
        assert "missing" in raw.json_line()["error"]
    line = b'{"topic":"n","body":null,"body_base64":"Mg==","type":null,"meta":null,"retain":null,"after":null}'
    answer = broker.http("POST", "/topics", line, {"Content-Type": "application/x-ndjson"})
    assert answer.json()["lamport"] > 7
    assert read(broker, "n") == ["1", "2"]


@pytest.mark.parametrize("front, told", [
    (MARK, None), (b" \r\n" + MARK, None), ("\ufeff".encode("utf-16"), "UTF-16"), (b"'", "begins with '{'"),
    (b"[", "begins with '{'"),
])
def test_an_object_of_windows(broker, front, told):
    # Broken if what a .NET client or `echo` on Windows sends vanishes without a word, however cut.
    line = b'{"type":"publish","topic":"x","message":"hi","ack":true}'
    with Raw(broker) as raw:
        for byte in front:
            raw.send(bytes([byte]))
        raw.send(line + b"\r\n" + line + b"\r\n")
        answer = raw.json_line()
        assert answer["type"] == ("error" if told else "ack"), answer
        assert not told or told in answer["error"]
        assert raw.json_line()["type"] == "ack"


def test_a_cursor_file_that_was_saved(broker, tmp_path):
    # Broken if a place is lost because an editor has saved it.
    file = tmp_path / "cursor"
    first = broker.publish("x", "one")["cursor"]
    broker.publish("x", "two")

    def run(data):
        file.write_bytes(data)
        return broker.cli("subscribe", "--topic", "x", "--cursor-file", str(file), "--count", "1", "--quiet")

    for form in ("\ufeff{}\r\n", '"{}"\n', " {} \n\n"):
        done = run(form.format(first).encode())
        assert (done.returncode, done.stdout, done.stderr) == (0, "two\n", "")
    done = run(first.encode("utf-16"))
    assert done.returncode == 1 and "it is in UTF-16" in done.stderr


# ---- commands --------------------------------------------------------------


def test_places_to_begin_at(broker):
    # Broken if a place is taken for another, or the message names a cause that is none.
    before = broker.http("GET", "/topics/x?wait=0").headers["Hearsay-Cursor"]  # the shortest there is
    broker.publish("x", "one")
    for place in (before, "Earliest", "1h30m", "2 days", "'earliest'"):
        done = broker.cli("subscribe", "--topic", "x", "--from", place, "--count", "1")
        assert (done.returncode, done.stdout) == (0, "one\n"), done
    for place in ("yesterday", "today", "2026-01-02", "2026-01-02T10:00:00Z", "2026-01-02 10:00"):
        done = broker.cli("subscribe", "--topic", "x", "--from", place, "--count", "1")
        assert (done.returncode, done.stdout) == (0, "one\n"), done
    for place in ("tomorrow", "90", "2026-02-30", "9999-01-01", "-10m"):
        done = broker.cli("subscribe", "--topic", "x", "--from", place, "--timeout", "100ms")
        assert done.returncode == 5
        assert done.stderr.startswith("hearsay subscribe: --from takes earliest, latest, a cursor, a time ago")
        assert done.stderr.endswith(f", not '{place}'\n")


def test_a_topic_that_is_no_pattern(broker):
    # Broken if who knows the patterns of others waits for ever without a word.
    for topic, told in (("news.*", "use + for one level"), ("a,b", "repeat --topic"), ("news.>", "for all the rest")):
        done = broker.cli("subscribe", "--topic", topic, "--timeout", "50ms")
        assert done.returncode == 124 and told in done.stderr


def test_join_takes_a_url(cluster):
    # Broken if the address of a page cannot be copied into --join.
    [a] = cluster.make(1)
    cluster.add(free_ports(1)[0], args=["--join", a.url("/")]).start()
    cluster.wait_linked()


def test_words_before_and_for_a_command(tmp_path):
    # Broken if `hearsay -h HOST publish ...` ends well and has published nothing, or a name that
    # others have for a command leads nowhere.
    for args, told in ((["-h", "localhost", "publish", "--topic", "x", "y"], "options go after the command"),
                       (["--port", "1", "status"], "options go after the command"),
                       (["pubish"], "did you mean 'publish'?"), (["serve"], "did you mean 'broker'?")):
        done = hearsay(*args, cwd=tmp_path)
        assert (done.returncode, done.stdout) == (2, "") and told in done.stderr, done
    assert "--cursor-file" in hearsay("--help", "subscribe").stdout
    assert hearsay("version").stdout == hearsay("-V").stdout == hearsay("-v").stdout == hearsay("--version").stdout != ""


def offline(*args):
    """A command that reaches nobody, whatever it takes for an address."""
    return subprocess.run(["unshare", "-rn", BIN, *args], capture_output=True, text=True, timeout=30,
                          env=clean_env())


def test_no_command_acts_elsewhere():
    # Broken if half of an address is dialled, or half of a command carried out.
    if subprocess.run(["unshare", "-rn", "true"], capture_output=True).returncode != 0:
        pytest.skip("no network namespaces here")
    for args, told in (
        (["--broker", "127.0.0.1,3001"], "a number alone is not a host"),
        (["--host", "127.0.0.1,3001"], "write host:port"),
        (["--host", "127.0.0.1:3001", "--port", "3002"], "names a different port"),
        (["--broker", "ftp://127.0.0.1:3001"], "a broker's URL begins with http://"),
        (["--host", "http://127.0.0.1:3001/topics/t"], "leave out what is behind host and port"),
        (["--broker", "127.0.0.1:3001;127.0.0.1:3002"], "a comma between several"),
        (["--host", "*", "--port", "3001"], "is not a host"),
        (["--port", "3001", "--type", "--once"], "--type needs a value"),
        (["--port", "3001", "Stock"], "unexpected argument"),
    ):
        done = offline("publish", *args, "--topic", "t", "update")
        assert done.returncode == 2 and told in done.stderr, done


def test_a_list_over_several_lines(broker, tmp_path):
    # Broken if a variable that a file of YAML or systemd sets over several lines were refused.
    two = f"\"127.0.0.1:1\",\n  127.0.0.1:{broker.port}\n"
    for brokers in (two, two.replace(",", ""), broker.url("/#history")):
        done = hearsay("publish", "--topic", "t", "x", env={"HEARSAY_BROKER": brokers})
        assert done.returncode == 0, done
    lists = {"HEARSAY_CORS": "https://a.example\nhttps://b.example\n", "HEARSAY_ALLOWED_HOSTS": "\n  a.example,\n  *.lan"}
    assert hearsay("broker", "--check-config", env=lists, cwd=tmp_path).returncode == 0


def test_a_wrong_variable_is_named(tmp_path):
    # Broken if who set a variable were told of an option that nobody gave.
    for name, value in (("HEARSAY_BROKER", "ftp://127.0.0.1:1"), ("HEARSAY_HOST", "a/b"), ("HEARSAY_PORT", "70000")):
        done = hearsay("status", env={name: value}, cwd=tmp_path)
        assert done.returncode == 2 and done.stderr.startswith(f"hearsay status: {name} "), done


def test_retain_as_mosquitto_pub_has_it(tmp_path):
    # Broken if who looks for --retain were told that there is none.
    done = hearsay("publish", "-t", "t", "-r", "x", cwd=tmp_path)
    assert done.returncode == 2 and "--retain" in done.stderr, done


def test_short_options(broker):
    # Broken if what mosquitto_pub and redis-cli have taught people publishes nothing, or elsewhere.
    for args in (["--host", f"127.0.0.1:{broker.port}"], ["-h", "127.0.0.1", "-p", str(broker.port)]):
        assert hearsay("publish", *args, "-t", "t", "-5").returncode == 0
    assert read(broker, "t") == ["-5", "-5"]
