"""Shared sections, over HTTP and with `hearsay section`: docs/reference/SECTIONS.md."""

import contextlib
import json
import pathlib
import random
import shutil
import sqlite3

import pytest

from support.cluster import BIN, JETSTREAM, free_ports, hearsay, wait_for
from support.endpoint import Endpoint
from support.releases import build

pytestmark = pytest.mark.loopback_only

SHARING = ["--shared-sections", "yes"]
ALARM = {"topic": "home/+", "when": "value() > 30"}
HOOK = {"topic": "t", "url": "http://127.0.0.1:9/s3cret"}


def ask(broker, method, path, body=None, headers={}):
    """Makes a request as the local administrator."""
    secret = pathlib.Path(broker.data, "local-admin").read_text().split()[-1]
    body = json.dumps(body) if isinstance(body, dict) else body
    return broker.http(method, path, body, {"Authorization": "Bearer " + secret, **headers})


def put(broker, name, options, **headers):
    answer = ask(broker, "PUT", "/sections/" + name, options, **headers)
    assert answer.status == 200, answer
    return answer


def command(broker, *words, stdin=None, code=0):
    done = hearsay("section", *words, "--data", broker.data, stdin=stdin)
    assert done.returncode == code, done.stderr
    return done.stdout if code == 0 else done.stderr


def with_key(cluster):
    pathlib.Path(cluster.folder, "cluster.key").write_text(hearsay("key").stdout)
    return ["--cluster-key", "cluster.key"]


@pytest.fixture
def sharing(cluster):
    return cluster.make(1, args=SHARING)[0]


def test_a_change_reaches_the_other_broker(cluster):
    # Broken if one broker goes on with the old bound, or with a removed alarm.
    a, b = cluster.make(2, args=SHARING + with_key(cluster))
    cluster.wait_linked()
    assert command(a, "set", "alarm", "warm", "topic=home/+", "when=value() > 30", "for=1h") == "alarm warm: added\n"
    wait_for(lambda: "warm" in command(b, "list"))
    assert command(b, "set", "alarm", "warm", "when=value() > 25", "for=") == "alarm warm: changed\n"
    a.publish("home/hall", "27")
    wait_for(lambda: b"home/hall" in a.http("GET", "/alarms").body)
    assert ask(a, "GET", "/sections/alarm/warm").json() == {"topic": ["home/+"], "when": "value() > 25"}
    assert command(a, "remove", "alarm", "warm") == "alarm warm: removed\n"
    wait_for(lambda: b"home/hall" not in b.http("GET", "/alarms").body)


def test_a_mistake_is_refused_with_its_option_and_reason(sharing):
    # Broken if the network can store what a file could not have, or a form cannot mark the wrong field.
    put(sharing, "republish/there", {"topic": "a -> b"})
    for name, body, option, reason in [
        ("alarm/a", {"when": "1"}, "topic", "needs a value"),
        ("alarm/a", ALARM | {"wehn": "1"}, "wehn", "did you mean when?"),
        ("alarm/a", ALARM | {"for": "soon"}, "for", "a time must be"),
        ("alarm/a", ALARM | {"for": {}}, "for", "it must be a string"),
        ("alarm/a", ALARM | {"topic": "a/b, c/d"}, "topic", "comma"),
        ("alarm/a", ALARM | {"when": ["1", "2"]}, "when", "twice"),
        ("alarm/a", ALARM | {"when": "load_extension('x')"}, "when", "not authorized"),
        ("alarm/a", ALARM | {"when": "1+" * 2048 + "1"}, "when", "4096"),
        ("alarm/a", ALARM | {"message": "a\n[hook x]"}, "message", "line break"),
        ("alarm/a", ALARM | {"message": "a\0b"}, "message", "control character"),
        ("alarm/a", ALARM | {"a=b\n": "1"}, None, "not the name of an option"),
        ("alarm/a", ALARM | {"when": "value('state') = 'ON'"}, "when", "text("),
        ("alarm/a", ALARM | {"message": "'Warm: ' + text('t')"}, "message", "write ||"),
        ("alarm/a", ALARM | {"message": "topic + ' is warm'"}, "message", "write ||"),
        ("alarm/a", ALARM | {"when": "value('$.t') > 30"}, "when", "leave out the $"),
        ("alarm/a", ALARM | {"when": "text_of('u', '$[0]') = 'ON'"}, "when", "leave out the $"),
        ("alarm/a", {"topic": "t", "silent": "1h", "field": "$.t"}, "field", "leave out the $"),
        ("alarm/a", "", None, "JSON object"),
        ("alarm/a", "[1]", None, "JSON object"),
        ("alarm/a", "[alarm a]\n[alarm b]", None, "one alarm"),
        ("alarm/a", "[hook a]", None, "another section"),
        ("alarm/a/b", ALARM, None, "needs a name"),
        ("bridge/a", HOOK, None, "stay in files"),
        ("hook/a", HOOK | {"header-file": "headers"}, "header-file", "names no file"),
        ("hook/a", HOOK | {"header": "s3cret"}, "header", "Name: value"),
        ("hook/a", HOOK | {"header": "(hidden)"}, "header", "there is none"),
        ("hook/a", HOOK | {"header": ["A: " + "s3cret" * 600] * 10}, "header", "32 KiB"),
        ("hook/a", HOOK | {"body": "s3cret"}, "body", "no such column"),
        ("hook/a", HOOK | {"parallel": 200, "batch": 200}, None, "more than 2000"),
        ("republish/back", {"topic": "b -> a"}, None, "would loop"),
    ]:
        problem = ask(sharing, "PUT", "/sections/" + name, body).json()
        assert (problem.get("code"), problem.get("option")) == ("bad_section", option), (body, problem)
        assert reason in problem["detail"] and "s3cret" not in problem["detail"]
    assert ask(sharing, "DELETE", "/sections/republish/there?dryrun=1").status == 400
    assert [one["name"] for one in ask(sharing, "GET", "/sections").json()["sections"]] == ["there"]


def test_sound_expressions_are_not_taken_for_mistakes(sharing):
    # Broken if the check refuses sums of numbers in texts, SQLite's own paths, or a plain sentence.
    for when in "text('t') + '1.5' > 30", "json_extract(body, '$.t') > 30", "value('$t') > 30":
        put(sharing, "alarm/a", ALARM | {"when": when, "message": "It's warm + it's humid"})


def test_set_takes_the_spellings_of_the_file(sharing):
    # Broken if an option that is written with an underscore can be added, but not changed or removed.
    put(sharing, "hook/h", HOOK | {"reject-status": "400"})
    for word in "reject_status=401", "Reject_Status=":
        assert command(sharing, "set", "hook", "h", word) == "hook h: changed\n"
    assert "reject" not in command(sharing, "print")


def test_set_does_not_undo_a_change_that_it_has_not_seen(cluster, sharing):
    # Broken if `set` writes back old options over those of another administrator.
    def relay(request):
        conditions = {name: value for name, value in request.headers.items() if name.startswith("If-")}
        answer = ask(sharing, request.method, request.path, request.body, conditions)
        if request.method == "GET":
            put(sharing, "alarm/a", ALARM | {"for": f"{len(proxy.requests) + 1}s"})
        return [b"HTTP/1.1 %d X\r\nContent-Length: %d\r\n\r\n" % (answer.status, len(answer.body)), answer.body]

    proxy = Endpoint(cluster, relay)
    for _ in "added", "changed":
        done = hearsay("section", "set", "alarm", "a", "topic=t", "when=value() > 1", "--port", str(proxy.server_port))
        assert done.returncode != 0 and "somebody else" in done.stderr
        assert ask(sharing, "GET", "/sections/alarm/a").json()["when"] == ALARM["when"]


def test_secrets_are_kept_but_never_shown_or_redirected(cluster):
    # Broken if an administrator, or a reader of the log, can get at the token of a hook.
    broker, web, other = cluster.make(1, args=[*SHARING, "--trace", "debug"])[0], Endpoint(cluster), Endpoint(cluster)
    url = web.url.replace("//", "//me:s3cret@") + "/s3cret"
    put(broker, "hook/h", {"topic": "t", "url": url, "header": ["A: s3cret", "B: s3cret2"], "body": "'s3cret'"})
    shown = ask(broker, "GET", "/sections/hook/h").json()
    assert shown == {"topic": ["t"], "url": web.url + "/(hidden)", "header": ["(hidden)"] * 2, "body": "(hidden)"}
    for change in [
        {"url": other.url},
        {"url": web.url + "/mine"},
        {"url": other.url + "/(hidden)", "header": None, "body": None},
        {"header": ["(hidden)", "(hidden)", "Host: mine"]},
        {"header": ["(hidden)"]},
    ]:
        assert ask(broker, "PUT", "/sections/hook/h", shown | change).status == 400, change
    printed = command(broker, "print")
    assert command(broker, "apply", "-", stdin=printed + "method = PUT\n") == "hook h: changed\n"
    broker.publish("t", "1")
    sent = web.wait(1)[0]
    assert (sent.method, sent.path, sent.headers["B"], sent.body) == ("PUT", "/s3cret", "s3cret2", b"s3cret")

    paths = [
        "/sections",
        "/config",
        "/cluster",
        "/metrics",
        "/refusals",
        "/groups",
        "/topics/$hearsay/%23?cursor=earliest&wait=0",
    ]
    texts = [printed, broker.stderr(), *(ask(broker, "GET", path).body.decode() for path in paths)]
    exported = broker.cli("export", "-")
    assert exported.returncode == 0 and "s3cret" not in "".join([exported.stdout, *texts])

    put(broker, "hook/h", {"topic": "t", "url": other.url})
    broker.publish("t", "2")
    assert not {"A", "B", "Authorization"} & set(other.wait(1)[0].headers)


def test_a_failing_hook_shows_its_secrets_at_no_broker(cluster):
    # Broken if a dead letter, an announcement or an SQL view quotes the section, or the endpoint's echo of it.
    brokers = cluster.make(2, args=[*SHARING, *with_key(cluster), "--trace", "debug"])
    web = Endpoint(cluster, lambda request: [b"HTTP/1.1 400 s3cret\r\nContent-Length: 6\r\n\r\ns3cret"])
    cluster.wait_linked()
    secrets = {"url": web.url + "/s3cret", "header": "A: s3cret", "body": "'s3cret'"}
    put(brokers[0], "hook/h", {"topic": "t", "attempts": 1, "start": "earliest", **secrets})
    brokers[0].publish("t", "1")
    dead = "/topics/$dead/%23?cursor=earliest&wait=0"
    for broker in brokers:
        for path in "/cluster", dead:
            wait_for(lambda: b"answered 400" in ask(broker, "GET", path).body)
            assert b"s3cret" not in ask(broker, "GET", path).body
        for words in ["status"], ["config"], ["export", "-"], ["hook", "test", "h"]:
            done = hearsay(*words, "--data", broker.data)
            assert done.returncode != 2 and "s3cret" not in done.stdout + done.stderr, words
        assert "s3cret" not in broker.stderr()
        with contextlib.closing(sqlite3.connect(f"file:{broker.db}?mode=ro", uri=True)) as db:
            views = [name for (name,) in db.execute("SELECT name FROM sqlite_master WHERE type = 'view'")]
            assert [name for name in views if "s3cret" in str(db.execute(f"SELECT * FROM {name}").fetchall())] == []


def test_a_printed_file_has_the_same_values(sharing):
    # Broken if quotes or comment signs change a value on its way through a record or through git.
    rng, wanted = random.Random(1), {}
    for i in range(150):
        text = "".join(rng.choices([*"a#;,=\"' \t\u201c\u201d\u00a0", " #", " ;"], k=4))
        options = {"topic": [text.replace("#", "\\")], "silent": "1h", "message": rng.choice([text, f"'{text}'"])}
        if ask(sharing, "PUT", f"/sections/alarm/a{i}", options).status == 200:
            wanted[f"a{i}"] = options
    assert len(wanted) > 40
    assert command(sharing, "apply", "-", stdin=command(sharing, "print")).count("unchanged") == len(wanted)
    assert {one["name"]: one["options"] for one in ask(sharing, "GET", "/sections").json()["sections"]} == wanted


def test_a_file_is_checked_before_it_is_applied(sharing):
    # Broken if a wrong or empty file changes a part of the sections, or a dry run changes any.
    put(sharing, "alarm/old", ALARM)
    before, new = command(sharing, "print"), '[republish "new"]\ntopic = a -> b\n'
    for text, reason in [
        (new + "[alarm b]\n", "topic"),
        (new + "[alarn b]\n", "line 3"),
        (new * 2, "line 3"),
        ("", "no alarm"),
    ]:
        done = hearsay("section", "apply", "-", "--prune", "--data", sharing.data, stdin=text)
        assert done.returncode != 0 and reason in done.stderr
    assert "alarm old: would be removed" in command(sharing, "apply", "-", "--prune", "--dry-run", stdin=new)
    assert command(sharing, "print") == before
    command(sharing, "apply", "-", "--prune", stdin="\ufeffport = 1\r\n" + new)
    assert command(sharing, "print") == command(sharing, "print", "republish", "new") == new
    assert "one word" in command(sharing, "set", "alarm", "a", "when", "=", "1", code=2)


def test_a_section_survives_a_kill_and_a_restore(sharing, tmp_path):
    # Broken if an acknowledged section, or its version, is not in the file or in its backup.
    version = put(sharing, "alarm/warm", ALARM).headers["ETag"]
    sharing.kill()
    sharing.start()
    assert hearsay("backup", "--data", sharing.data, str(tmp_path / "copy.db")).returncode == 0
    sharing.stop()
    shutil.rmtree(sharing.data)
    assert hearsay("restore", "--data", sharing.data, str(tmp_path / "copy.db")).returncode == 0
    sharing.start().publish("home/attic", "35")
    wait_for(lambda: b"home/attic" in sharing.http("GET", "/alarms").body)
    put(sharing, "alarm/warm", ALARM | {"for": "1s"}, headers={"If-Match": version})
    assert ask(sharing, "DELETE", "/sections/alarm/warm", headers={"If-Match": version}).status == 412


def test_a_damaged_section_is_shown_and_does_not_run(sharing):
    # Broken if a flipped bit changes a bound, or ends an alarm while the status is fine.
    put(sharing, "alarm/warm", ALARM)
    sharing.stop()
    file = pathlib.Path(sharing.db)
    file.write_bytes(file.read_bytes().replace(b"value() > 30", b"value() > 70"))
    assert "its record is damaged" in sharing.start().cli("status").stdout
    command(sharing, "apply", "-", stdin="[alarm warm]\ntopic = t\nsilent = 1h\nmessage = It's quiet # why\n")
    assert "active" in command(sharing, "list") and command(sharing, "print").endswith("It's quiet\n")


@pytest.mark.long
def test_the_number_of_sections_has_a_limit(sharing):
    # Broken if sections pile up without end, or a full cluster cannot change or replace one.
    for i in range(256):
        put(sharing, f"alarm/a{i}", ALARM)
    assert ask(sharing, "PUT", "/sections/alarm/more", ALARM).status == 507
    put(sharing, "alarm/a0", ALARM | {"for": "1s"})
    command(sharing, "remove", "alarm", "a1")
    put(sharing, "alarm/more", ALARM)


@pytest.mark.both_engines
def test_by_default_nothing_is_shared(broker):
    # Broken if an upgrade lets clients make the broker send requests, or forms cannot learn the options.
    assert broker.http("PUT", "/sections/hook/h", json.dumps(HOOK)).status == 401
    assert ("jetstream" if JETSTREAM else "shared-sections") in broker.http("GET", "/sections").json()["not_sharing"]
    assert JETSTREAM or ask(broker, "PUT", "/sections/hook/h", HOOK).json()["code"] == "not_sharing"
    kinds = {kind["kind"]: kind["options"] for kind in broker.http("GET", "/section-kinds").json()["kinds"]}
    assert set(kinds) == {"alarm", "republish", "hook"}
    assert all(option.pop("help") for options in kinds.values() for option in options if option["type"] != "path")
    assert {"name": "body", "type": "expression", "required": False, "repeated": False, "secret": True} in kinds["hook"]


def test_a_peer_without_the_key_brings_no_hook(cluster, sharing):
    # Broken if a broker runs the hook of any program that joins it.
    pathlib.Path(cluster.folder, "globalState.csv").unlink()
    web, stranger = Endpoint(cluster), cluster.add(free_ports(1)[0], args=SHARING).start()
    put(stranger, "hook/h", {"topic": "t", "url": web.url})
    stranger.args = ["--join", f"127.0.0.1:{sharing.port}"]
    stranger.restart()
    sharing.publish("t", "1")
    wait_for(lambda: "cluster-key" in command(sharing, "list"))
    assert "cluster-key" in sharing.cli("status").stdout and not web.requests
    stranger.stop()
    wait_for(lambda: sharing.cli("forget", f"127.0.0.1:{stranger.port}").returncode == 0)
    assert "cluster-key" in command(sharing.restart(), "list")


def count_upgraded(broker):
    with contextlib.closing(sqlite3.connect(f"file:{broker.db}?mode=ro", uri=True)) as db:
        return db.execute("SELECT count(*) FROM records WHERE key GLOB 'section/upgraded/*'").fetchone()[0]


@pytest.mark.ci
def test_an_older_member_prevents_sharing(cluster):
    # Broken if an alarm is accepted that a broker of 0.3.0 could not take over.
    key, ports = with_key(cluster), free_ports(2)
    cluster.write_peers(ports)
    old = cluster.add(ports[0], program=build("8c1487a7"), args=key).start(ready=False)
    new = cluster.add(ports[1], args=SHARING + key).start()
    cluster.wait_linked()
    wait_for(lambda: count_upgraded(new) == 1)
    for _ in "running", "stopped":
        assert "0.3.0" in ask(new, "PUT", "/sections/alarm/a", ALARM).json()["detail"]
        old.stop()
    new.restart()
    assert ask(new, "PUT", "/sections/alarm/a", ALARM).json().get("code") == "older_broker"
    assert ask(new, "DELETE", "/topics/t?messages-only=1").json().get("code") == "older_broker"
    old.program = new.program
    old.start()
    wait_for(lambda: ask(new, "PUT", "/sections/alarm/a", ALARM).status == 200)
    wait_for(lambda: count_upgraded(new) == 2)
    old.stop()
    put(new.restart(), "alarm/b", ALARM)


@pytest.mark.long
def test_a_member_that_was_down_during_the_upgrade_prevents_sharing(cluster):
    # Broken if a member counts as upgraded only because no upgraded broker has seen it.
    key, ports, program = with_key(cluster), free_ports(2), build("8c1487a7")
    cluster.write_peers(ports)
    first, second = [cluster.add(port, program=program, args=key).start(ready=False) for port in ports]
    wait_for(lambda: first.is_ready() and second.is_ready() and not any(pathlib.Path(cluster.folder).rglob("joining")))
    assert first.stop() == second.stop() == 0
    first.program, first.args = BIN, SHARING + key
    assert ask(first.start(), "PUT", "/sections/alarm/a", ALARM).json().get("code") == "older_broker"
    wait_for(lambda: first.cli("forget", f"127.0.0.1:{second.port}").returncode == 0)
    put(first, "alarm/a", ALARM)


@pytest.mark.long
@pytest.mark.parametrize("old_index", [0, 1])
def test_a_mixed_cluster_runs_each_section_once(cluster, old_index):
    # Broken if the two releases disagree about the runner, or the built-in alarm disturbs the others.
    web, ports = Endpoint(cluster), sorted(free_ports(2))
    pathlib.Path(cluster.folder, "both.conf").write_text(
        '[republish "r"]\ntopic = t -> u\n[alarm "a"]\ntopic = t\nwhen = value() > 30\n'
        f'[hook "h"]\ntopic = u\ntopic = $alarms/#\nurl = {web.url}/{{1}}\n'
    )
    args = ["--config", "both.conf", *with_key(cluster)]
    cluster.write_peers(ports)
    old = cluster.add(ports[old_index], program=build("8c1487a7"), args=args).start(ready=False)
    new = cluster.add(ports[1 - old_index], args=[*args, *SHARING, "--self-alarms", "yes"]).start()
    cluster.wait_linked()

    def running(brokers):
        reports = [one for broker in brokers for one in broker.http("GET", "/cluster").json()["connectors"]]
        return sorted((one["name"], one["state"]) for one in reports if one["state"] != "standby")

    brokers = [old, new] if old_index == 0 else [new, old]
    for value, count in ("35", 2), ("20", 4):
        names = ["a", "h", "hearsay", "r"] if new in brokers else ["a", "h", "r"]
        wait_for(lambda: running(brokers) == [(name, "up") for name in names], 30)
        brokers[-1].publish("t", value)
        web.wait(count)
        brokers.pop(0).stop()
    assert [r.body for r in web.requests if r.path == "/u"] == [b"35", b"20"]
    assert [json.loads(r.body)["state"] for r in web.requests if r.path != "/u"] == ["on", "off"]
