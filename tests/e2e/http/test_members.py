"""Each member of src/base/publish.def, on each way to publish: it is honoured, or refused by name.

The names come from the table. A row needs a function case_ID(path) here, which publishes with
path.send() and checks what the member is for, and a wrong value in WRONG."""

import collections
import datetime
import itertools
import json
import os
import re
import subprocess
import time
import urllib.parse
from support.client import build_probe
from concurrent.futures import ThreadPoolExecutor

from support import cluster as harness
import pytest
from support.cursors import Cursor, strange

Row = collections.namedtuple("Row", "kind kept header line socket option")
with open(os.path.join(harness.ROOT, "src", "base", "publish.def")) as table:
    TEXT = table.read()
NAME = r',\s+"([^"]*)"'
ROWS = {found[0].lower(): Row(found[1], found[2] == "true", *found[3:]) for found in
        re.findall(r"^PUBLISH_MEMBER\((\w+),\s+(\w+),\s+(true|false)" + 4 * NAME, TEXT, re.M)}
LINES = {"Content-Type": "application/x-ndjson"}
NUMBERS = itertools.count(1)

# `receipt` is None where a path shows none. `fewer` says that copies were missing.
Stored = collections.namedtuple("Stored", "receipt fewer")


class Refused(Exception):
    pass


@pytest.fixture(scope="module")
def brokers(tmp_path_factory):
    """Two linked brokers. The second one parses on its connection threads."""
    c = harness.Cluster(tmp_path_factory.mktemp("members"))
    rules = os.path.join(c.folder, "rules.conf")
    with open(rules, "w") as f:
        f.write('[topic "live/#"]\nstore = no\n')
    loop, threads = c.make(2, start=False, args=["--config", rules])
    threads.args = [*threads.args, "--threads", "2", "--threads-always"]
    loop.start()
    threads.start()
    c.wait_linked()
    yield loop, threads
    problems = c.close()
    assert not problems, "\n".join(problems)


@pytest.fixture(scope="module")
def probe(tmp_path_factory):
    return build_probe("http/members_probe", tmp_path_factory.mktemp("probe"))


# ---- the paths: each publishes one message with members such as {"delay": "1s"} ----

def as_text(value):
    if isinstance(value, dict):
        return "=".join(*value.items())
    return "1" if value is True else str(value)


def post(path, target, body, members, headers):
    """With the members in the head of the request."""
    headers, query = dict(headers), {}
    for member, value in members.items():
        row = ROWS[member]
        if row.kind == "PAIRS":
            headers.update({row.header + name: text for name, text in value.items()})
        elif row.header:
            headers[row.header] = as_text(value)
        else:
            query[row.line] = value
    answer = path.broker.http("POST", f"{target}?{urllib.parse.urlencode(query)}", body.encode(), headers)
    receipt = answer.json()
    status = receipt.get("status", answer.status)
    if status >= 400:
        raise Refused(receipt["detail"])
    return Stored(receipt, status == 202)


def as_line(path, body, members):
    return json.dumps({"topic": path.topic, "body": body, **{ROWS[m].line: v for m, v in members.items()}})


def by_http(path, body, members):
    return post(path, f"/topics/{path.topic}", body, members, {})


def by_head_of_lines(path, body, members):
    return post(path, f"/topics/{path.topic}", body + "\n", members, LINES)


def by_head_of_objects(path, body, members):
    return post(path, "/topics", as_line(path, body, {}) + "\n", members, LINES)


def by_line(path, body, members):
    return post(path, "/topics", as_line(path, body, members) + "\n", {}, LINES)


def by_long_line(path, body, members):
    """A worker thread reads an object of this size."""
    return post(path, "/topics", as_line(path, body, members)[:-1] + " " * 300_000 + "}\n", {}, LINES)


def by_socket(path, body, members, **unknown):
    conn = harness.JsonSocket(path.broker.port)
    conn.send({"type": "publish", "topic": path.topic, "message": body, "ack": True, **unknown,
               **{ROWS[m].socket: v for m, v in members.items()}})
    answer = conn.read()
    conn.close()
    if answer["type"] == "error":
        raise Refused(answer["error"])
    return Stored(answer, answer.get("status") == 202)


def by_long_socket_object(path, body, members):
    """The fast parser declines an object with an unknown member."""
    return by_socket(path, body, members, padding="." * 300_000)


def outcome_of(done):
    if not done.stdout:
        assert done.returncode > 0, done
        raise Refused(done.stderr)
    return Stored(json.loads(done.stdout), "confirmed in time" in done.stderr)


def run_command(path, command, members, *more, stdin=None):
    options = [f"--{ROWS[m].option}={'yes' if v is True else as_text(v)}" for m, v in members.items()]
    return outcome_of(path.broker.cli(command, "--topic", path.topic, "--json", *options, *more, stdin=stdin))


def by_publish(path, body, members):
    return run_command(path, "publish", members, body)


def by_publish_lines(path, body, members):
    return run_command(path, "publish", members, "--lines", stdin=body + "\n")


def by_pub(path, body, members):
    return run_command(path, "pub", members, "-m", body)


def by_import(path, body, members):
    done = path.broker.cli("import", stdin=as_line(path, body, members) + "\n")
    if done.returncode != 0:
        raise Refused(done.stderr)
    return Stored(None, "fewer copies" in done.stderr)


def by_library(path, body, members):
    words = [word for member, value in members.items() for word in (member, as_text(value))]
    return outcome_of(subprocess.run([path.probe, f"127.0.0.1:{path.broker.port}", path.topic, body, *words],
                                     capture_output=True, text=True, timeout=60))


def by_library_with_a_long_cursor(path, body, members):
    """The library sends such a publish as a line."""
    return by_library(path, body, {"after": unknown_cursor(path.broker, 400), **members})


IN_HEADS = [by_http, by_head_of_lines, by_head_of_objects]
IN_OBJECTS = [by_line, by_long_line, by_socket, by_long_socket_object, by_import]
COMMANDS = [by_publish, by_publish_lines, by_pub]
SENDERS = [*IN_HEADS, *IN_OBJECTS, *COMMANDS, by_library, by_library_with_a_long_cursor]
ON_THREADS = [by_http, by_line, by_socket]

# The members that a path refuses, and the name in its answer. It has to honour all others.
REFUSED = {
    **{(sender, member): ROWS[member].header for sender in (by_head_of_lines, by_head_of_objects)
       for member in ("encoding", "delay", "at")},
    (by_library_with_a_long_cursor, "delay"): "`after`",
    (by_library_with_a_long_cursor, "at"): "`after`",
}
# Content-Type is what makes a request one of lines, so it cannot describe them as well.
IMPOSSIBLE = {(by_head_of_lines, "type"), (by_head_of_objects, "type")}


class Path:
    """One way to publish, with a topic of its own."""

    def __init__(self, sender, broker, probe=None):
        self.sender, self.broker, self.probe = sender, broker, probe
        self.topic = f"{sender.__name__}/{next(NUMBERS)}"

    def send(self, body="x", **members):
        return self.sender(self, body, members)

    def messages(self):
        return self.broker.poll(self.topic)[0]

    def message(self, **members):
        self.send(**members)
        (message,) = self.messages()
        return message

    def refusal(self, **members):
        with pytest.raises(Refused) as refused:
            self.send(**members)
        assert self.messages() == []
        return str(refused.value)


def on_all_paths(brokers, probe, check):
    """The paths run at the same time, because some cases wait for a second."""
    paths = [Path(s, brokers[0], probe) for s in SENDERS] + [Path(s, brokers[1]) for s in ON_THREADS]
    with ThreadPoolExecutor(len(paths)) as pool:
        for path, result in [(path, pool.submit(check, path)) for path in paths]:
            if result.exception():
                raise AssertionError(f"{path.topic} at port {path.broker.port}") from result.exception()


# ---- the cases ----

def unknown_cursor(broker, streams):
    """A cursor that has seen streams which no broker has."""
    cursor = Cursor(broker.poll("none", cursor="latest")[1])
    cursor.marks = strange(streams, next(NUMBERS))
    return cursor.text()


def moment(seconds):
    at = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=seconds)
    return at.isoformat(timespec="milliseconds").replace("+00:00", "Z")


def case_type(path):
    assert path.message(type="text/csv")["type"] == "text/csv"


def case_encoding(path):
    assert path.message(encoding="gzip")["encoding"] == "gzip"


def case_meta(path):
    assert path.message(meta={"room": "a=b"})["meta"] == {"room": "a=b"}


def case_retain(path):
    assert path.message(retain=True)["retain"] is True


def case_expire(path):
    assert path.message(expire="10m")["meta"] == {"message-expiry": "600"}


def case_delay(path):
    began = moment(0)
    receipt = path.send("late", delay="1h").receipt
    assert receipt is None or receipt["due"] > moment(1800)
    path.send("soon", delay="100ms")
    (message,) = harness.wait_for(path.messages, 30, "the message that is due")
    assert message["body"] == "soon" and "delayed-id" in message["meta"] and message["time"] > began


def case_at(path):
    at = moment(3600)
    receipt = path.send(at=at).receipt
    assert path.messages() == [] and (receipt is None or receipt["due"] == at)


def case_key(path):
    first, second = (path.send(key=path.topic).receipt for _ in range(2))
    assert first is None or (second["id"], second["duplicate"], "duplicate" in first) == (first["id"], True, False)
    with pytest.raises(Refused, match="with this key"):
        path.send("another body", key=path.topic)
    assert len(path.messages()) == 1


def case_lamport(path):
    ahead = path.broker.cluster()["lamport"] + 100_000
    assert path.message(lamport=ahead)["lamport"] > ahead


def case_after(path):
    cursor, began = unknown_cursor(path.broker, 1), time.monotonic()
    receipt = path.send(after=cursor).receipt
    assert time.monotonic() - began > 0.9 and (receipt is None or receipt["causal"] is False)


def case_acks(path):
    if path.sender is by_import:  # it shows no receipts, and only says when copies are missing
        assert path.send(acks=3, timeout="1s").fewer
        return
    for acks in (2, "all"):
        stored = path.send(acks=acks)
        assert (stored.receipt["copies"], stored.fewer) == (2, False)


def case_timeout(path):
    began = time.monotonic()
    assert path.send(acks=3, timeout="6s").fewer  # there are two brokers, and the default is 5 s
    assert time.monotonic() - began > 5.9


CASES = {name[len("case_"):]: case for name, case in globals().items() if name.startswith("case_")}
# None: every text that such a path can carry is right. Objects are tried with a list as well.
WRONG = {"type": None, "encoding": None, "meta": None, "retain": "perhaps", "expire": "soon", "delay": "soon",
         "at": "12:99", "key": "k" * 256, "lamport": 2 ** 53, "after": "no cursor", "acks": "some", "timeout": "700s"}
RIGHT = {"encoding": "gzip", "delay": "1h", "at": moment(86400)}  # for the paths that refuse them


def test_each_row_has_a_case():
    # Broken if a member could be added to the table without being tried on every path.
    assert len(ROWS) == len(re.findall(r"^PUBLISH_MEMBER\(", TEXT, re.M))
    assert set(ROWS) == set(CASES) == set(WRONG)


def check_member(brokers, probe, member):
    def check(path):
        if (path.sender, member) in REFUSED:
            assert REFUSED[path.sender, member] in path.refusal(**{member: RIGHT[member]})
        elif (path.sender, member) not in IMPOSSIBLE:
            CASES[member](path)

    on_all_paths(brokers, probe, check)


@pytest.mark.ci
@pytest.mark.parametrize("member", [member for member in ROWS if member != "timeout"])
def test_a_member_is_honoured_or_refused_by_name(brokers, probe, member):
    # Broken if a path ignores a member without a word.
    check_member(brokers, probe, member)


@pytest.mark.long
def test_the_timeout_is_honoured(brokers, probe):
    # Broken if a path waits for copies for the default time, whatever the publish says.
    check_member(brokers, probe, "timeout")


@pytest.mark.parametrize("member", ROWS)
def test_a_wrong_value_is_refused_by_name(brokers, probe, member):
    # Broken if a message is published without a member whose value is wrong.
    row = ROWS[member]
    also = {"acks": 2} if member == "timeout" else {}

    def check(path):
        if path.sender in IN_OBJECTS:
            name = row.socket if "socket" in path.topic else row.line
            assert f'"{name}"' in path.refusal(**also, **{member: ["a list"]})
        is_typed = member == "retain" and "library" in path.topic  # an int has no wrong value
        if WRONG[member] is not None and not is_typed and (path.sender, member) not in REFUSED:
            word = "cursor" if member == "after" else row.line
            assert re.search(rf"\b{word}\b", path.refusal(**also, **{member: WRONG[member]}).replace("_", " "), re.I)

    on_all_paths(brokers, probe, check)


def test_copy_keeps_the_members_that_readers_see(brokers, cluster):
    # Broken if `hearsay copy`, or an export and its import, lose a member that is stored with a message.
    values = {"type": "text/csv", "encoding": "gzip", "meta": {"room": "hall"}, "retain": True}
    assert set(values) == {member for member, row in ROWS.items() if row.kept}
    path, other = Path(by_line, brokers[0]), cluster.make(1)[0]
    original = path.message(expire="1h", **values)
    done = harness.hearsay("copy", "--from", brokers[0].url(), "--to", other.url(), "--topic", path.topic)
    assert done.returncode == 0, done
    assert other.cli("import", stdin=brokers[0].cli("export", "--topic", path.topic).stdout).returncode == 0
    copied, imported = other.poll(path.topic)[0]
    del copied["meta"]["copy-of"], copied["meta"]["copy-time"]
    for member in values:
        assert copied[ROWS[member].line] == imported[ROWS[member].line] == original[ROWS[member].line]


# ---- members together, and members that nobody knows ----

@pytest.mark.parametrize("sender", [by_line, by_socket])
def test_members_that_cannot_be_honoured_together(brokers, sender):
    # Broken if one of two members that exclude each other is dropped.
    path = Path(sender, brokers[0])
    for members, said in (({"at": moment(60)}, "not both"), ({"key": "k"}, '"key"'), ({"retain": True}, '"retain"'),
                          ({"body": "x" * 300_000}, "256 KiB")):
        assert said in path.refusal(delay="1s", **members)
    assert "365 days" in path.refusal(at=moment(366 * 86400))
    assert "16 KiB" in path.refusal(meta={"long": "x" * 17_000})
    path.topic = "live/a"
    for members, said in (({"key": "k"}, "the key"), ({"delay": "1s"}, "the delay"), ({"acks": 2}, "acks")):
        assert "leave out " + said in path.refusal(**members)


def test_objects_that_ask_for_nothing_are_published_as_ever(brokers):
    # Broken if a program is refused for members of its own, for null, or for the time of its event in "at".
    broker, nulls = brokers[0], {row.socket: None for row in ROWS.values()}
    conn = harness.JsonSocket(broker.port)
    for own in nulls, {"delay": 0}, {"delay": "0s"}, {"at": "2020-01-02T03:04:05Z", "timeout": 30, "acks": 1}, {"id": 7, "unit": []}:
        conn.send({"type": "publish", "topic": "own", "message": "x", "ack": True, **own})
        assert set(conn.read()) == {"type", "id", "lamport_timestamp"}
        line = json.dumps({"topic": "own", "body": "x", **own})
        assert "id" in broker.http("POST", "/topics", line.encode(), LINES).json()
    conn.close()
    assert len(broker.poll("own")[0]) == 10
    assert Path(by_socket, broker).message(meta={"t": 21.5, "on": True})["meta"] == {"t": "21.5", "on": "true"}


def test_a_member_may_have_the_name_that_it_has_on_the_other_path(brokers):
    # Broken if "lamport" is ignored on a socket, or "content_type" in a line.
    broker = brokers[0]
    ahead = broker.cluster()["lamport"] + 100_000
    assert by_socket(Path(by_socket, broker), "x", {}, lamport=ahead).receipt["lamport_timestamp"] > ahead
    line = json.dumps({"topic": "names", "body": "x", "content_type": "a/b", "lamport_timestamp": ahead + 1000})
    assert broker.http("POST", "/topics", line.encode(), LINES).json()["lamport"] > ahead + 1000
    assert broker.poll("names")[0][0]["type"] == "a/b"


@pytest.mark.parametrize("threads", [0, 1])
def test_answers_keep_their_order(brokers, threads):
    # Broken if a duplicate, a delayed message or a wait for copies mixes up the answers of a pipeline.
    broker, topic = brokers[threads], f"order/{threads}"
    members = [{}, {"key": topic}, {"key": topic}, {}, {"delay": "1h"}, {"acks": 2}, {}, {"delay": 5},
               {"key": topic, "acks": "all"}, {"acks": 3, "timeout": "10ms"}, {}]

    def check(answers):
        assert [i for i, a in enumerate(answers) if a.get("duplicate")] == [2, 8]
        assert [i for i, a in enumerate(answers) if "due" in a] == [4]
        assert [i for i, a in enumerate(answers) if "id" not in a] == [7]
        assert [i for i, a in enumerate(answers) if a.get("status") == 202] == [9]
        assert answers[5]["copies"] == answers[8]["copies"] == 2

    conn = harness.JsonSocket(broker.port)
    conn.send(*({"type": "publish", "topic": topic, "message": "x", "ack": True, "ref": i, **m}
                for i, m in enumerate(members)))
    conn.sock.shutdown(1)
    answers = list(iter(conn.read, None))
    conn.close()
    assert [a["ref"] for a in answers] == list(range(len(members)))
    check(answers)
    lines = "".join(json.dumps({"topic": topic, "body": "x", **m}).replace(topic, topic + "/lines") + "\n"
                    for m in members)
    check([json.loads(line) for line in broker.http("POST", "/topics", lines.encode(), LINES).body.splitlines()])
    assert len(broker.poll(topic)[0]) == len(broker.poll(topic + "/lines")[0]) == 7


@pytest.mark.parametrize("threads", [0, 1])
def test_a_line_overrides_the_head_of_its_request(brokers, threads):
    # Broken if a header of POST /topics wins over what a line says, or is lost for the other lines.
    broker, topic = brokers[threads], f"head/{threads}"
    lines = "".join(json.dumps({"topic": topic, "body": "x", **own}) + "\n"
                    for own in ({"retain": False, "expire": "1h", "meta": {"a": "line"}}, {}))
    broker.http("POST", "/topics", lines.encode(),
                {**LINES, "Hearsay-Retain": "1", "Hearsay-Expire": "2h", "Hearsay-Meta-A": "head", "Hearsay-Meta-B": "b"})
    assert [(m.get("retain"), m["meta"]) for m in broker.poll(topic)[0]] == [
        (None, {"a": "line", "b": "b", "message-expiry": "3600"}),
        (True, {"a": "head", "b": "b", "message-expiry": "7200"})]


def test_old_exports_are_imported(brokers):
    # Broken if a member with which an export describes a message makes its import fail, or delays it.
    line = ('{"id":"5f0c6a1b2d3e4f50-1","topic":"exported","lamport":8,"origin":"localhost:3000","type":"a/b",'
            '"time":"2026-01-02T03:04:05.678Z","meta":{"delayed-id":"5f0c6a1b2d3e4f50-0"},"body":"x","late":true}\n')
    for broker in brokers:
        assert broker.cli("import", stdin=line).returncode == 0
        assert broker.poll("exported")[0][-1]["meta"] == json.loads(line)["meta"]


def test_a_message_may_have_the_type_of_lines(brokers):
    # Broken if `--type application/x-ndjson` splits the message instead of being stored with it.
    message = Path(by_publish, brokers[0]).message(body="1\n2\n", type=LINES["Content-Type"])
    assert (message["body"], message["type"]) == ("1\n2\n", LINES["Content-Type"])
