"""Earlier brokers, their files and their commands beside those of now: docs/operation/CLUSTER.md, Upgrade."""

import contextlib
import json
import os
import pathlib
import sqlite3
import subprocess

import pytest

from support import charts
from support.clocks import DAY, HOUR, LOOKS_OFTEN, Machine, kept_without
from support.cluster import BIN, clean_env, free_ports, hearsay, wait_for
from support.groups import done, make, show, take
from support.mixed_cluster import Versioned, group
from support.mqtt import V311, Client
from support.releases import BLOCKS, PROGRAMS, SCHEMAS, STATISTICS, build
from support.users import basic

WITHOUT_USERS = ["c33cfb6", "6f0c75f"]
WITHOUT_RANGES = [*WITHOUT_USERS, "6bad1acc"]


@pytest.fixture(scope="module", params=PROGRAMS)
def earlier(request):
    """Each earlier program in turn."""
    return build(request.param)


def bodies(broker):
    return sorted(m["body"] for m in broker.read_all())


def rows(broker):
    return [(m["id"], m["lamport"], m["topic"], m["body"]) for m in broker.read_all()]


# ---- brokers ---------------------------------------------------------------


@pytest.mark.ci
@pytest.mark.parametrize("old_first", [True, False], ids=["new-joins-old", "old-joins-new"])
def test_both_in_one_cluster(cluster, earlier, old_first):
    # Broken if a cluster cannot be upgraded broker by broker: what one writes has to be on the
    # other's disk, what it missed has to be fetched, and they have to agree on who leads.
    a, b = group(cluster, *([earlier, BIN] if old_first else [BIN, earlier]))
    for broker in (a, b):
        for i in range(20):
            receipt = broker.publish("x", f"{broker.port} {i}", "?acks=all&timeout=20s")
            assert receipt["copies"] == 2
    cluster.wait_equal()
    want = sorted(f"{broker.port} {i}" for broker in (a, b) for i in range(20))
    assert bodies(a) == bodies(b) == want
    for gone, stays in ((b, a), (a, b)):
        gone.stop()
        stays.publish("x", f"while {gone.port} was away")
        gone.start()
        cluster.wait_linked()
        cluster.wait_equal()
    assert bodies(a) == bodies(b)
    assert len(bodies(a)) == len(want) + 2
    cluster.wait_coordinator(b)
    cursor = a.poll("x")[1]
    assert b.poll("x", cursor=cursor)[0] == []


@pytest.mark.ci
def test_the_clients_of_an_earlier_broker(cluster):
    # Broken if a list that lacks the clients of a broker looks complete.
    new, old = group(cluster, BIN, build("6bad1acc"))
    wait_for(lambda: f":{old.port} are left out: that broker runs an older release" in new.cli("clients").stderr)
    assert "upgrade that broker" in old.cli("clients").stderr


@pytest.mark.ci
def test_qos_0_beside_a_broker_that_does_not_defer(cluster):
    # Broken if the earlier broker gets a flag that it does not know, or a message that our disk lacks.
    new, old = group(cluster, BIN, build("6bad1acc"))
    with Client(new, "near") as near, Client(old, "far") as far:
        near.subscribe("x")
        far.subscribe("x")
        sent = [str(i) for i in range(80)]  # more than the commits that a broker saves up
        for i, body in enumerate(sent):
            (near if i % 2 else far).publish("x", body, qos=0)
            assert near.next().payload == far.next().payload == body.encode()
        new.kill()
    query = "SELECT body FROM log WHERE topic = 'x' ORDER BY lsn"
    assert new.sqlite(query) == old.sqlite(query) == sent


@pytest.mark.ci
def test_all_versions_in_one_cluster(cluster):
    # Broken if all generations cannot work together while a slow upgrade lasts, or if a broker
    # whose program is replaced loses its place among them.
    binaries = [build(commit) for commit in PROGRAMS]
    brokers = group(cluster, *binaries, BIN)
    for broker in brokers:
        receipt = broker.publish("x", f"from {broker.port}", "?acks=all&timeout=20s")
        assert receipt["copies"] == len(brokers)
    for broker in brokers[:-1]:
        assert broker.stop() == 0
        broker.binary = BIN
        broker.start()
        cluster.wait_linked()
        broker.publish("x", f"upgraded {broker.port}", "?acks=all&timeout=20s")
    cluster.wait_equal()
    want = sorted([f"from {b.port}" for b in brokers] + [f"upgraded {b.port}" for b in brokers[:-1]])
    for broker in brokers:
        assert bodies(broker) == want


# ---- files -----------------------------------------------------------------


def topic_counts(broker):
    assert broker.stop() == 0
    with contextlib.closing(sqlite3.connect(f"file:{broker.db}?mode=ro", uri=True)) as db:
        return (dict(db.execute("SELECT id, count - removed FROM topics")),
                dict(db.execute("SELECT topic, count(*) FROM messages GROUP BY topic")))


@pytest.mark.long
def test_counts_after_a_crash_with_many_topics(cluster):
    # Broken if kill -9 between two ranges of topics makes a count wrong.
    broker = Versioned(BIN, cluster.folder, free_ports(1)[0])
    cluster.brokers.append(broker.start())
    load = [BIN, "bench", "--port", str(broker.port), "--topics", "20000", "--rate", "20000", "--time", "60s", "--subscribe", "none"]
    with subprocess.Popen(load, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL), \
            contextlib.closing(sqlite3.connect(f"file:{broker.db}?mode=ro", uri=True)) as db:
        try:
            wait_for(lambda: db.execute("SELECT name FROM meta WHERE name GLOB 'topics_range/*'").fetchall(), 50, "a range of topics")
        finally:
            broker.kill()
    written, stored = topic_counts(broker.start())
    assert written == stored


@pytest.mark.ci
@pytest.mark.parametrize("commit", SCHEMAS)
def test_its_file(cluster, commit):
    # Broken if an upgrade loses a message, an order or a cursor of the older file, or if the way
    # back to a program that knows the schema is closed.
    earlier = build(commit)
    port = free_ports(1)[0]
    broker = Versioned(earlier, cluster.folder, port)
    cluster.brokers.append(broker)
    broker.start()
    for i in range(50):
        broker.publish(f"stocks/{i % 5}", f"message {i}")
        if i == 19:
            cursor = broker.poll("stocks/#")[1]
    before = rows(broker)
    schema = broker.sqlite("pragma user_version")
    assert schema == [str(SCHEMAS[commit])], "tests/earlier names another schema"
    backup = os.path.join(cluster.folder, "backup.db")
    for args in (["backup", "--data", broker.data, backup], ["verify", "--data", broker.data], ["verify", backup]):
        subprocess.run([BIN, *args], env=clean_env(), timeout=30, check=True)
    assert broker.stop() == 0

    subprocess.run([BIN, "restore", "--data", broker.data, "--force", backup], env=clean_env(), timeout=30, check=True)
    broker.binary = BIN
    broker.start()
    assert rows(broker) == before
    assert len(broker.poll("stocks/#", cursor=cursor)[0]) == 30
    broker.publish("stocks/1", "and on")
    after, later = rows(broker), broker.poll("stocks/#")[1]
    assert len(after) == 51
    assert broker.sqlite("pragma integrity_check") == ["ok"]
    newer = broker.sqlite("pragma user_version")
    assert broker.stop() == 0

    broker.binary = earlier
    if schema == newer:
        broker.start()
        assert rows(broker) == after
        assert broker.poll("stocks/#", cursor=later)[0] == []
        broker.publish("stocks/1", "and back")
        assert [m["body"] for m in broker.poll("stocks/#", cursor=later)[0]] == ["and back"]
        assert broker.stop() == 0
    else:  # it refuses what it does not know, and changes nothing
        broker.start(ready=False)
        wait_for(lambda: broker.process.poll() is not None, 10, "the broker to refuse the file")
        assert broker.process.returncode == 1 and "broker.db" in broker.stderr()
        broker.process = None
    broker.binary = BIN
    assert rows(broker.start())[:51] == after


@pytest.mark.ci
def test_a_file_with_every_kind_of_state(cluster):
    # Broken if an upgrade loses a user, a right, an MQTT session, the progress of a work group, a delayed
    # message or a retained one, or if it opens a closed broker.
    machine = Machine(cluster.folder)
    broker = Versioned(build("6bad1acc"), cluster.folder, free_ports(1)[0])
    broker.env = machine.env
    cluster.brokers.append(broker.start())

    def user(*words):
        return run(broker.binary, broker, "user", *words).strip()

    ada = {"Authorization": "Bearer " + user("add", "ada", "--role", "admin")}
    lamp = "lamp", user("add", "lamp", "--publish", "lamps/%u", "--subscribe", "lamps/#")
    user("add", "gone")
    user("remove", "gone")
    make(broker, "jobs", "jobs/%23")
    for body in ("finished", "waiting"):
        broker.publish("jobs/a", body)
    done(broker, *take(broker, "jobs", limit=1), name="jobs")
    group_topic = show(broker, "jobs")["topic"]
    broker.publish("state/door", "closed", headers={"Hearsay-Retain": "1"})
    delayed = broker.publish("jobs/later", "due", headers={"Hearsay-Delay": "1h", **ada})
    user("add", "anonymous", "--subscribe", "jobs/#")
    with Client(broker, "hall", V311, clean=False, login=lamp) as client:
        assert client.subscribe("lamps/#", 1) == [1]
    broker.publish("lamps/hall", "while it was away", headers=ada)
    users = broker.http("GET", "/users", headers=ada).json()["users"]
    assert [u["name"] for u in users] == ["ada", "anonymous", "lamp"]
    assert broker.stop() == 0

    assert hearsay("verify", "--data", broker.data).returncode == 0
    broker.binary = BIN
    broker.start()
    assert broker.http("GET", "/users", headers=ada).json()["users"] == users
    assert broker.http("GET", "/topics/state/door?wait=0").status == 401
    assert broker.http("POST", "/topics/lamps/door", "x", basic(*lamp)).status == 403
    retained = broker.http("GET", "/retained/%23", headers=ada).json()["messages"]
    assert [(m["topic"], m["body"]) for m in retained] == [("state/door", "closed")]
    with Client(broker, "hall", V311, clean=False, login=lamp) as client:
        assert client.flags["session present"]
        assert client.next().payload == b"while it was away"
        broker.publish("lamps/lamp", "on", headers=basic(*lamp))
        assert client.next().payload == b"on"
    assert show(broker, "jobs")["topic"] == group_topic
    waiting = take(broker, "jobs", limit=10)
    assert [m["body"] for m in waiting] == ["waiting"]
    done(broker, *waiting, name="jobs")
    assert broker.poll("jobs/later")[0] == []
    assert broker.stop() == 0
    machine.sleep(2 * HOUR)
    broker.start()
    due = wait_for(lambda: broker.poll("jobs/later")[0], 20, "the delayed message")
    assert [(m["body"], m["meta"]["delayed-id"]) for m in due] == [("due", delayed["id"])]


@pytest.mark.ci
def test_verify_counts_what_an_upgrade_would_hide(cluster):
    # Broken if messages vanish at an upgrade without a warning, because their meta has become a lifetime.
    broker = Versioned(build("6f0c75f"), cluster.folder, free_ports(1)[0])
    cluster.brokers.append(broker.start())
    broker.publish("x", "plain")
    assert hearsay("verify", "--data", broker.data).stderr == ""
    for value in ("0", "0", "86400", "tomorrow"):
        broker.publish("x", value, headers={"Hearsay-Meta-Message-Expiry": value})
    checked = hearsay("verify", "--data", broker.data)
    assert checked.returncode == 0 and "5 messages" in checked.stdout
    assert "would hide 2 messages as expired now, and 1 more later" in checked.stderr
    broker.binary = BIN
    assert bodies(broker.restart()) == ["86400", "plain", "tomorrow"]
    assert hearsay("verify", "--data", broker.data).stderr == ""


@pytest.mark.ci
def test_ages_outlive_an_earlier_broker(cluster):
    # Broken if going back to the release before ages were noted loses messages of a file that has
    # some, or if the way forward again does: 6f0c75f must leave the note alone and read the rest.
    machine = Machine(cluster.folder)
    broker = Versioned(BIN, cluster.folder, free_ports(1)[0])
    broker.args += LOOKS_OFTEN
    broker.env = machine.env
    cluster.brokers.append(broker)
    machine.set_clock(-10 * DAY)
    broker.start()
    broker.publish("x", "old")
    machine.sleep(6 * DAY)
    broker.publish("x", "1")
    machine.set_clock(0)
    broker.publish("x", "2")
    before, cursor = rows(broker), broker.poll("x")[1]
    assert broker.stop() == 0
    note = "select value from meta where name = 'ages'"
    ages = broker.sqlite(note)
    upto, add_ms = ages[0].split()[3].split(":")
    assert upto == "2" and round(int(add_ms) / 1000) == 10 * DAY

    with contextlib.closing(sqlite3.connect(broker.db)) as db:  # without packs, the file is one of schema 3
        db.execute("PRAGMA user_version = 3")
    broker.binary = build("6f0c75f")
    broker.start()
    assert rows(broker) == before
    assert broker.poll("x", cursor=cursor)[0] == []
    broker.publish("x", "3")
    assert broker.stop() == 0
    assert broker.sqlite(note) == ages

    with contextlib.closing(sqlite3.connect(broker.db)) as db:  # the upgrade adds the column again
        db.execute("ALTER TABLE batches DROP COLUMN pack")
    broker.binary = BIN
    broker.start()
    assert rows(broker)[:3] == before
    assert [m["body"] for m in broker.poll("x", cursor=cursor)[0]] == ["3"]
    assert broker.http("GET", "/topics").status == 200  # by the store's thread, which has then read the clocks once
    machine.sleep(25 * DAY)
    assert kept_without(broker, "old") == ["1", "2", "3"]  # by its row, "1" is 35 days old


def test_each_schema_has_its_commit(broker):
    # Broken if files of some schema lie on disks and no test opens one: the schema rose, and
    # tests/earlier lacks the last commit that wrote the one before.
    newest = int(broker.sqlite("pragma user_version")[0])
    assert set(range(1, newest)) <= set(SCHEMAS.values())


@pytest.mark.ci
def test_statistics_beside_and_after_an_earlier_release(cluster):
    # Broken if the questions for rows disturb an earlier broker, or if an upgrade leaves out its log.
    old, new = group(cluster, build("7eb0908e"), BIN)
    new.args += charts.ON
    new.restart()
    charts.import_years(new, "meter", 1)
    charts.publish(old, [("t", "1"), ("t", "2")])
    cluster.wait_equal()
    assert sum(charts.points(new, "t", "", "count")) == 2
    assert "upgrade it" in old.cli("history", "--topic", "t", "--tz", "UTC").stderr
    assert "warning" not in old.stderr() and "error" not in old.stderr()
    old.binary, old.args = BIN, charts.ON
    old.restart()
    wait_for(lambda: charts.rows(old) == charts.rows(new), 90, "equal rows")


@pytest.mark.ci
@pytest.mark.parametrize("commit", STATISTICS)
def test_its_statistics(cluster, commit):
    # Broken if an upgrade, or the restore of an earlier release's backup, loses a row.
    [broker] = cluster.make(1, program=build(commit), args=charts.ON)
    charts.import_years(broker, "meter", 2)
    charts.publish(broker, [("t", "1"), ("t", "2")])
    expected, backup = charts.rows(broker), os.path.join(cluster.folder, "backup.db")
    assert charts.query(charts.path_of(broker), "PRAGMA user_version") == [(STATISTICS[commit],)]
    subprocess.run([broker.program, "backup", "--data", broker.data, backup], env=clean_env(), timeout=30, check=True)
    broker.program = BIN
    assert charts.rows(broker.restart()) == expected
    [(newest,)] = charts.query(charts.path_of(broker), "PRAGMA user_version")
    assert set(range(1, newest)) <= set(STATISTICS.values()), "tests/earlier lacks a version"
    assert broker.stop() == 0
    assert hearsay("restore", "--data", broker.data, "--force", backup).returncode == 0
    assert charts.rows(broker.start()) == expected


@pytest.mark.ci
@pytest.mark.parametrize("commit, args", [*((c, []) for c in SCHEMAS), *((c, charts.ON) for c in STATISTICS)])
def test_the_way_back(cluster, commit, args):
    # Broken if a release does not start, or has lost something, after today's program has restored its backup.
    def contents():
        return rows(broker), charts.rows(broker) if args else None

    earlier, backup = build(commit), os.path.join(cluster.folder, "backup.db")
    [broker] = cluster.make(1, program=earlier, args=args)
    broker.publish("t", "1")
    if args:
        charts.publish(broker, [("late", "2", charts.midnight(3))])
    expected = contents()
    makers = [earlier] * (commit in PROGRAMS and commit not in WITHOUT_USERS) + [BIN]
    for index, program in enumerate(makers):
        subprocess.run([program, "backup", "--data", broker.data, f"{backup}{index}"], env=clean_env(), timeout=30, check=True)
    for index in range(len(makers)):
        if index > 0 and not args:
            os.rename(f"{backup}.statistics", charts.path_of(broker))
        broker.program, broker.args = BIN, [*charts.ON, "--readings", "10y", "--self-alarms", "yes", "--shared-sections", "yes"]
        broker.restart().publish("t", "3")
        charts.settle(broker)
        assert broker.stop() == 0
        done = hearsay("restore", "--data", broker.data, "--force", f"{backup}{index}")
        assert done.returncode == 0 and ("older release" in done.stderr) == (not args), done.stderr
        if not args:
            os.rename(charts.path_of(broker), f"{backup}.statistics")
        broker.program, broker.args = earlier, args
        broker.start()
        assert contents() == expected
        assert "error" not in broker.stderr()
    if args:
        charts.publish(broker, [("late", "4", charts.midnight(3))])
        assert charts.points(broker, "late", "since=1y&step=1d", "mean") == [3]
        subprocess.run([earlier, "backup", "--data", broker.data, backup], env=clean_env(), timeout=30, check=True)


@pytest.mark.ci
@pytest.mark.parametrize("commit", BLOCKS)
def test_its_blocks(cluster, commit):
    # Broken if an upgrade, or the restore of an earlier release's backup, loses a reading that is only in a block.
    def versions():
        charts.settle(broker)
        return {data[0] for (data,) in charts.query(charts.path_of(broker), "SELECT data FROM statistics_blocks")}

    def readings():
        charts.settle(broker)
        return run(broker.program, broker, "export", "--history").splitlines()

    [broker] = cluster.make(1, program=build(commit), args=[*charts.ON, "--readings", "10y", "--retention", "1s"])
    values = ["1", "-2.5", "1e300", "heat", '{"a":{"b":0.1}}']
    charts.publish(broker, [("t", value, charts.midnight(100) + i) for i, value in enumerate(values)])
    wait_for(lambda: broker.sqlite("SELECT count(*) FROM log WHERE topic = 't'") == ["0"], 30, "retention")
    expected, backup = readings(), os.path.join(cluster.folder, "backup.db")
    assert len(expected) == 1 + len(values)
    assert versions() == {BLOCKS[commit]}, "tests/earlier names another version"
    subprocess.run([broker.program, "backup", "--data", broker.data, backup], env=clean_env(), timeout=30, check=True)
    broker.program = BIN
    broker.restart()
    assert readings() == expected
    assert broker.stop() == 0
    assert hearsay("restore", "--data", broker.data, "--force", backup).returncode == 0
    broker.start()
    assert readings() == expected
    broker.publish("t", "3")
    assert set(range(1, max(versions()))) <= set(BLOCKS.values()), "tests/earlier lacks a version"


# ---- commands --------------------------------------------------------------


def run(binary, broker, command, *args, stdin=None):
    done = subprocess.run([binary, command, "--port", str(broker.port), *args], input=stdin,
                          capture_output=True, text=True, timeout=30, env=clean_env())
    assert done.returncode == 0, (binary, command, args, done.stderr)
    return done.stdout


@pytest.mark.ci
@pytest.mark.parametrize("old_broker", [True, False], ids=["new-commands", "old-commands"])
def test_commands_of_another_version(cluster, earlier, tmp_path, old_broker):
    # Broken if a script that publishes, reads or looks has to be changed on the day that the broker
    # is, or a cursor file is understood by the program alone that wrote it.
    server, client = (earlier, BIN) if old_broker else (BIN, earlier)
    broker = group(cluster, server)[0]
    run(client, broker, "publish", "--topic", "x", "one message")
    run(client, broker, "publish", "--topic", "x", "--lines", stdin="line 1\nline 2\n")
    receipt = json.loads(run(client, broker, "publish", "--topic", "x", "--json", "the last"))
    assert receipt["id"] == broker.read_all()[-1]["id"]

    def read(binary, count):
        return run(binary, broker, "subscribe", "--topic", "x", "--from", "earliest", "--count",
                   str(count), "--cursor-file", str(tmp_path / "cursor")).splitlines()

    assert read(client, 1) == ["one message"]
    assert read(server, 1) == ["line 1"]
    assert read(client, 2) == ["line 2", "the last"]
    assert f"127.0.0.1:{broker.port}" in run(client, broker, "status")
    assert json.loads(run(client, broker, "status", "--json"))["members"]


# ---- users -----------------------------------------------------------------


@pytest.mark.ci
@pytest.mark.parametrize("commit", WITHOUT_USERS)
def test_users_beside_an_earlier_broker(cluster, commit):
    # Broken if a broker that serves everybody joins one that has users, or if users are added beside it.
    def add(broker, name):
        with open(os.path.join(broker.data, "local-admin")) as f:
            login = {"Authorization": "Bearer " + f.read().split()[1]}
        return broker.http("POST", "/users/" + name, '{"add":true}', login)

    old, new = group(cluster, build(commit), BIN)
    answer = add(new, "anonymous")
    assert answer.status == 409 and answer.json()["code"] == "older_broker", answer
    status = subprocess.run([BIN, "status", "--port", str(new.port)], env=clean_env(), capture_output=True, text=True)
    assert f"until 127.0.0.1:{old.port} is upgraded" in status.stdout
    assert old.stop() == 0
    wait_for(lambda: add(new, "lamp").status == 200, 20, "the older broker to be gone")
    old.start(ready=False)
    wait_for(lambda: "its release knows no users, and would serve everybody: upgrade it" in new.stderr(), 20, "a reason")
    wait_for(lambda: "this cluster has users, which your release does not know: upgrade it" in old.stderr(), 20, "another")
    new.publish("x", "not for everybody")
    wait_for(old.is_ready, 20, "the older broker, alone")
    assert bodies(old) == []


@pytest.mark.ci
def test_alarms_wait_until_all_brokers_are_upgraded(cluster):
    # Broken if a broker that does not know the rights to $alarms/ gets a state.
    ports = free_ports(2)
    cluster.write_peers(ports)
    old = cluster.add(ports[0], program=build("7eb0908e")).start()
    with open(os.path.join(cluster.folder, "hearsay.conf"), "w") as f:
        f.write('[alarm "a"]\ntopic = t\nwhen = value() > 30\n')
    new = cluster.add(ports[1], args=["--config", "hearsay.conf"]).start()
    cluster.wait_linked()
    old.publish("t", "31")
    wait_for(lambda: "older release" in new.cli("status").stdout, 20, "the reason in the status")
    assert old.poll("$alarms/#")[0] == [] and "upgrade" in old.cli("alarms").stderr
    old.program = BIN
    old.restart()
    wait_for(lambda: old.http("GET", "/alarms").json()["alarms"], 20, "the alarm")


@pytest.mark.ci
def test_deny_rules_beside_an_earlier_broker(cluster):
    # Broken if a broker that ignores deny rules gets a user who has them, from a peer or from the command.
    def add(broker, *rules):
        return hearsay("user", "add", "guest", "--subscribe", "#", *rules, "--data", broker.data)

    old, new = group(cluster, build(next(commit for commit in PROGRAMS if commit not in WITHOUT_USERS)), BIN)
    assert "has neither deny rules" in add(old, "--deny-subscribe", "a").stderr
    assert "knows neither deny rules" in add(new, "--deny-subscribe", "a").stderr
    assert "knows neither deny rules" in add(new, *(f"--publish={i}" for i in range(33))).stderr
    assert old.stop() == 0
    assert "knows neither deny rules" in add(new, "--deny-subscribe", "a").stderr
    new.restart()  # it now knows nothing about the other's release
    assert add(new, "--deny-subscribe", "a").returncode == 0
    old.start(ready=False)
    wait_for(lambda: "this cluster has deny rules" in old.stderr(), 20, "the refusal")
    assert hearsay("user", "set", "guest", "--deny-subscribe", "", "--data", new.data).returncode == 0
    old.restart()
    wait_for(lambda: [user["subscribe"] for user in old.http("GET", "/users").json()["users"]] == [["#"]], 20, "the user")


@pytest.mark.ci
@pytest.mark.parametrize("commit", WITHOUT_RANGES)
def test_commands_say_that_an_earlier_broker_has_no_ranges(cluster, commit):
    # Broken if a broker that ignores `last` and `until` makes a command print the wrong messages.
    broker, = group(cluster, build(commit))
    broker.publish("n", "1")
    for command in "subscribe --last 1", "export --until yesterday", "history":
        done = broker.cli(*command.split(), "--topic", "n")
        assert (done.returncode, done.stdout) == (5, "") and "runs an older release" in done.stderr, done.stderr


@pytest.mark.ci
def test_an_upgrade_leaves_old_bodies_to_retention(cluster):
    # Broken if installing a new version erases history, or if later messages and later rules are spared, too.
    def kept():
        return dict(line.split("|") for line in broker.sqlite("SELECT topic, count(body) FROM log GROUP BY topic"))

    def fill():
        for i in range(5):
            broker.publish("state", str(i))
            broker.publish("later", str(i))
            broker.publish("meter", str(i), headers={"Hearsay-Expire": "1h"})

    machine, config = Machine(cluster.folder), pathlib.Path(cluster.folder, "conf")
    [broker] = cluster.make(1, program=build("6bad1acc"))
    fill()
    broker.stop()
    config.write_text('[topic "state"]\nkeep = 1\n')
    broker.program, broker.args, broker.env = BIN, ["--config", "conf"], machine.env
    broker.start()
    fill()
    machine.sleep(2 * HOUR)
    wait_for(lambda: kept() == {"state": "6", "later": "10", "meter": "5"}, 40, "the new messages to go")
    config.write_text(config.read_text() + '[topic "later"]\nkeep = 1\n')
    broker.restart()
    wait_for(lambda: kept() == {"state": "6", "later": "1", "meter": "5"}, 40, "the later rule to act")
    assert "leave its old messages to retention" in broker.stderr()
