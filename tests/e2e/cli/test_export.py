"""Messages that leave a broker as lines, and come back: hearsay export and import."""

import csv
import gzip
import re
import signal
import subprocess

import pytest

from support.cluster import BIN, SLOW, clean_env, hearsay, wait_for
from support.exports import apart, export, fill, messages
from support.terminal import Terminal

PEAK = "import os, sys; print(os.wait4(os.spawnv(os.P_NOWAIT, sys.argv[1], sys.argv[1:]), 0)[2].ru_maxrss)"  # in KiB


def test_what_comes_back_is_the_same(cluster, tmp_path):
    # Broken if a body, its type, encoding or meta, an order or a retained message is another one after a move, or a
    # topic is forgotten.
    old, new = apart(cluster), apart(cluster)
    fill(old)
    to = tmp_path / "all.ndjson"
    export(old, str(to))
    text = to.read_text()
    assert not re.search("[\x00-\x09\x0b-\x1f\x7f-\x9f\u202e]", text), "cat would run it"
    assert text.count("\n") == 10 and export(old, "--topic", "plain") == "".join(text.splitlines(True)[:2])
    assert "it exists already" in hearsay("export", "--port", str(old.port), str(to)).stderr
    done = hearsay("import", "--port", str(new.port), str(to))
    assert done.returncode == 0 and done.stderr == "10 published, 0 failed\n", done.stderr
    assert messages(export(new)) == messages(text)
    assert [m["body"] for m in new.http("GET", "/retained/%23").json()["messages"]] == ["on"]


def test_lines_that_are_refused(broker):
    # Broken if a line that is no message ends an import, or goes unnoticed.
    lines = ['{"topic":"t","body":"1"}', "no JSON", "", '{"gap":{"from":1}}', '{"topic":"t/#","body":"x"}', '{"topic":"t","body":"2"}']
    done = hearsay("import", "--port", str(broker.port), "-", stdin="\n".join(lines))
    assert done.returncode == 1 and "2 published, 2 failed" in done.stderr
    assert "line 2 was not stored: " in done.stderr and "line 5 was not stored: " in done.stderr
    done = hearsay("import", "--port", str(broker.port), "--skip", "5", stdin="\n".join(lines))
    assert done.returncode == 0, done.stderr
    assert [m["body"] for m in broker.read_all("t")] == ["1", "2", "2"]


def test_an_import_goes_on_where_the_disk_was_full(cluster, tmp_path):
    # Broken if whoever follows the advice leaves out lines that were never stored.
    [broker] = cluster.make(1, args=["--disk-reserve", "16000G"])
    (tmp_path / "all.ndjson").write_text("".join('{"topic":"t","body":"%d"}\n' % i for i in range(1500)))
    done = hearsay("import", "--port", str(broker.port), "--skip", "100", str(tmp_path / "all.ndjson"))
    assert done.returncode == 5 and "continue after line 100, add --skip 100" in done.stderr, done.stderr
    assert done.stderr.count("was not stored") == 1


def test_an_import_that_is_interrupted(broker):
    # Broken if nobody knows after Ctrl-C where to go on.
    run = subprocess.Popen([BIN, "import", "--port", str(broker.port), "-"], stdin=subprocess.PIPE,
                           stderr=subprocess.PIPE, text=True, env=clean_env())
    run.stdin.write('\n{"topic":"t","body":"1"}\n{"topic":"t","body":"2"}\n')
    run.stdin.flush()
    wait_for(lambda: len(broker.read_all("t")) == 2, 10, "two lines")
    run.send_signal(signal.SIGINT)
    assert run.wait(10) == -signal.SIGINT
    assert run.stderr.read() == "hearsay import: stopped; to continue after line 3, add --skip 3\n2 published, 0 failed\n"


def test_what_is_no_list_of_messages(broker, tmp_path):
    # Broken if each of a million lines of another file has an error, or an option is passed over.
    table = tmp_path / "table.csv"
    table.write_text("time,value\n" + "12:00,1\n" * 5000)
    (tmp_path / "packed").write_bytes(gzip.compress(b'{"topic":"t","body":"x"}'))
    for file, says in ((broker.db, "hearsay restore"), (tmp_path / "packed", "zcat"), (table, "the columns topic and body")):
        done = hearsay("import", "--port", str(broker.port), str(file))
        assert done.returncode == 1 and says in done.stderr and done.stderr.endswith("\n0 published, 0 failed\n")
    done = hearsay("import", "--port", str(broker.port), "--topic", "t", str(table))
    assert done.returncode == 2 and "--topic and --replace belong to --from" in done.stderr


def test_a_table_that_a_spreadsheet_has_saved(broker, tmp_path):
    # Broken if an exported table cannot be imported, or its messages change on the way.
    for body in ('{"a":"b;c",\n"d":1}', "=1+1", "a;=1", "'quoted'", "-21.5", " 21 °C", "", b"\xfb\xff"):
        broker.publish("=t", body)
    table = tmp_path / "table.csv"
    export(broker, "--csv", str(table))
    with open(table, newline="", encoding="utf-8") as f:
        rows = list(csv.reader(f))
    assert broker.cli("import", str(table)).returncode == 0
    forms = (("utf-8-sig", ";"), ("utf-16", "\t"))
    for encoding, separator in forms:
        with open(table, "w", newline="", encoding=encoding) as f:
            csv.writer(f, delimiter=separator).writerows([["Messages"], [], *(row[::-1] for row in rows), [""] * 6])
        assert broker.cli("import", str(table)).stderr == "8 published, 0 failed\n"
    found = [[m.get(key) for key in ("topic", "type", "body", "body_base64")] for m in broker.read_all()]
    assert found == found[:8] * (2 + len(forms))
    assert broker.cli("import", "--skip", "10", str(table)).stderr == "1 published, 0 failed\n"
    assert broker.cli("import", stdin="id, topic, body\n1, padded, 21.5\n").returncode == 0
    assert [m["body"] for m in broker.read_all("padded")] == ["21.5"]
    for row, cause in ((b"t;21 \xb0C", "CSV UTF-8"), (b't;"open', "quote"), (b"t;a;b", "more cells"), (b";x", "no topic")):
        table.write_bytes(b"topic;body\nt;fine\n" + row)
        done = broker.cli("import", str(table))
        assert done.returncode == 1 and re.fullmatch(f".*row 3: .*{cause}.*\n0 published, 0 failed\n", done.stderr)


@pytest.mark.long
def test_a_table_need_not_fit_into_memory(broker, tmp_path):
    table, rows = tmp_path / "table.csv", 1000
    table.write_text("topic,body\n" + f't,"{"x" * 30_000}\n{"y" * 30_000}"\n' * rows)
    for words in (f"{table}", f"< <(cat {table})"):
        command = f"/usr/bin/env python3 -c '{PEAK}' {BIN} import --port {broker.port} --skip {rows - 1} {words}"
        done = subprocess.run(["bash", "-c", command], capture_output=True, text=True, timeout=60, env=clean_env())
        assert done.stderr == "2 published, 0 failed\n" and (SLOW or int(done.stdout) * 1024 < table.stat().st_size / 2)


def test_a_missing_column_is_named(broker):
    for header, column in (("time,topic,value", "body"), ("subject;body", "topic")):
        done = broker.cli("import", stdin=header + "\n")
        assert done.returncode == 1 and f"lacks the column '{column}'" in done.stderr


def test_a_table_has_no_formula(broker, tmp_path):
    # Broken if a spreadsheet that opens what strangers published runs it, also one that cuts at semicolons; or if a
    # temperature below zero is no number there.
    bodies = {"=1+1": "'=1+1", "  =cmd|'/c calc'!A0": "'  =cmd|'/c calc'!A0", "@SUM(A1)": "'@SUM(A1)", "-1+A1": "'-1+A1",
              "\t=1": "\t'=1", "\r=1": "?=1", "＝1": "'＝1", "a;=1;b": "a;'=1;b", "a\n+A1": "a\n'+A1", "-": "'-",
              "a,\"b\"\nc": "a,\"b\"\nc", "1": "1", "-21.5": "-21.5", "+1e-3": "+1e-3", "1;-2;;": "1;-2;;", "": "", "\x1b[2J": "?[2J"}
    for body in bodies:
        broker.publish("=t", body)
    export(broker, "--csv", str(tmp_path / "table.csv"))
    with open(tmp_path / "table.csv", newline="") as f:
        rows = list(csv.reader(f))
    assert rows[0] == ["time", "topic", "id", "type", "body", "body_base64"]
    assert [row[4] for row in rows[1:]] == list(bodies.values())
    assert {row[1] for row in rows[1:]} == {"'=t"}


def test_messages_on_a_terminal(broker):
    # Broken if what a stranger published moves the cursor of whoever looks at it, or types for them.
    broker.publish("t", "a\x1b]0;title\x07b\x9b2Jc\nend")
    for form in ("--csv", "--quiet"):
        terminal = Terminal("export", "--port", str(broker.port), "--quiet", form)
        shown = terminal.wait("end")
        assert not set("\x1b\x07\x9b") & set(shown) and "2Jc" in shown
        assert terminal.end() == 0


def test_retained_messages_that_the_log_has_no_more(cluster):
    # Broken if the state of a topic is lost since retention took the message that tells it, or comes twice, or after
    # newer messages of its topic.
    [broker] = cluster.make(1, args=["--retention", "1s"])
    broker.publish("lamp", "on", headers={"Hearsay-Retain": "1"})
    broker.publish("lamp", "x")
    wait_for(lambda: broker.poll("lamp")[0] == [], 20, "retention")
    broker.publish("lamp", "new")
    broker.publish("door", "open", headers={"Hearsay-Retain": "1"})
    assert [m["body"] for m in messages(export(broker))] == ["on", "new", "open"]
