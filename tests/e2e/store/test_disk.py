"""Disks that fill up, fail, turn read-only or lie on a network; and a log that others read."""

import functools
import http.client
import itertools
import json
import os
import shutil
import signal
import sqlite3

import pytest

from support import groups
from support.cluster import Http, JsonSocket, free_ports, hearsay, pause, wait_for
from support.disk import MiB, Shim, runs_as_root
from support.load import Worker
from support.mqtt import Wire
from support.reloading import config_file, reload


def post(broker, body, topic="load", query="", timeout=30):
    a = broker.http("POST", f"/topics/{topic}{query}", body, timeout=timeout)
    return a.status, a.json()


def fill(broker, bytes_each, most=2000):
    """Publishes until it is refused: (bodies acknowledged by id, the body that was refused).
    None in its place: all of them were taken."""
    acked = {}
    with Http(broker.port, broker.ip) as http:
        for i in range(most):
            body = f"{broker.port}-{i}-".ljust(bytes_each, "x")
            a = http("POST", "/topics/load", body)
            if a.status == 507:
                assert a.json()["code"] == "disk_full"
                return acked, body
            assert a.status == 201, a
            acked[a.json()["id"]] = body
    return acked, None


def is_full(broker):
    try:
        return broker.cluster()["disk"] == "full"
    except OSError:
        return False  # it has only just started


def readiness(broker):
    """What each place says: all of them the same."""
    told = {"/cluster": broker.cluster()["ready"], "/metrics": broker.metric("ready") == 1}
    for method, path in (("GET", "/readyz"), ("GET", "/"), ("OPTIONS", "/")):
        a = broker.http(method, path)
        assert a.status in (200, 204) or (a.status, a.json()["code"]) == (503, "disk_full"), a
        told[f"{method} {path}"] = a.status != 503
    return told


def wait_says(broker, ready):
    wait_for(lambda: set(readiness(broker).values()) == {ready}, 15,
             f"{broker.port} to say everywhere that it is {'' if ready else 'not '}ready")


@pytest.mark.long
@runs_as_root
def test_a_full_disk_matters_where_another_broker_is_able(cluster, small):
    # Broken if clients are kept from brokers that could serve readers when every disk is full,
    # are sent to a full one though another takes publishes, or if two places disagree on that.
    ports = free_ports(2)
    cluster.write_peers(ports)
    a, b = [small(p, 24 * MiB, "--disk-reserve", "6M").start(ready=False) for p in ports]
    for broker in (a, b):
        broker.wait_ready()
    cluster.wait_linked()
    wait_for(lambda: all(m["able"] for m in a.cluster()["members"]), 15, "both to be able")
    a.disk.eat(leave=3 * MiB)
    wait_for(lambda: is_full(a), 5, "a full disk")
    wait_says(a, False)
    wait_says(b, True)
    b.disk.eat(leave=3 * MiB)
    wait_for(lambda: is_full(b), 5, "two full disks")
    wait_says(a, True)
    wait_says(b, True)
    assert post(a, "refused")[0] == 507
    b.disk.give_back()
    wait_says(a, False)
    assert b.stop() == 0
    wait_says(a, True)


def takes(broker, body="it takes again"):
    return post(broker, body)[0] == 201


def bodies_in_file(broker):
    return set(broker.sqlite("select substr(body, 1, 40) from log"))


def streams_of(broker, origin):
    return int(broker.sqlite(
        f"select count(*) from streams where origin like '%:{origin.port}'")[0])


# ---- full ------------------------------------------------------------------


@pytest.mark.long
@pytest.mark.parametrize("restores", [False, True], ids=["restart", "backup"])
@runs_as_root
def test_a_clean_start_outlasts_a_disk_without_a_free_byte(cluster, small, tmp_path, restores):
    # Broken if the file that keeps the end of a session needs free space on a real file system, or a backup lacks that end.
    def is_present(clean):
        with Wire(broker) as wire:
            return wire.connect(b"lamp", clean=clean) == (1, 0)

    broker = small(free_ports(1)[0], 24 * MiB, "--disk-reserve", "6M").start()
    assert not is_present(clean=False) and is_present(clean=False)
    fallback = os.path.join(broker.data, "fallback")
    wait_for(lambda: os.path.exists(fallback) and os.path.getsize(fallback) > MiB // 4, 5, "the saved session")
    broker.disk.eat(leave=0)
    wait_for(lambda: is_full(broker) and not takes(broker), 5, "a full disk")
    if broker.disk.free() > 0:  # the broker has truncated its WAL
        broker.disk.eat(leave=0)
    assert not is_present(clean=True)
    broker.stop()
    broker.disk.give_back()
    if restores:
        assert hearsay("backup", "--data", broker.data, str(tmp_path / "copy.db")).returncode == 0
        shutil.rmtree(broker.data)
        assert hearsay("restore", "--data", broker.data, str(tmp_path / "copy.db")).returncode == 0
    broker.start()
    assert not is_present(clean=False)


@pytest.mark.long
@runs_as_root
def test_full_disk(cluster, small):
    # Broken if a refused publish leaves a trace anywhere, a stream is burned for nothing,
    # or a broker with a full disk does not serve what it has.
    ports = free_ports(2)
    cluster.write_peers(ports)
    a = small(ports[0], 24 * MiB, "--disk-reserve", "6M").start()
    b = cluster.add(ports[1])
    subscriber = a.subscribe("load")
    acked, refused = fill(a, 20000)
    assert refused and len(acked) > 200
    assert a.disk.free() > 2 * MiB, "a part of the reserve is for what was handed over"
    a.disk.eat(leave=2 * MiB)  # it stays full when the WAL is cut
    assert is_full(a) and a.cluster()["disk"] == "full"
    status, problem = post(a, "refused too", query="?acks=all&timeout=2s")
    assert (status, problem["code"]) == (507, "disk_full")

    # It serves readers, and a broker that comes now gets everything from it.
    subscriber.wait_count(len(acked))
    b.start()
    cluster.wait_linked()
    cluster.wait_equal()
    assert {m["id"]: m["body"] for m in a.read_all()} == acked
    assert {m["id"]: m["body"] for m in b.read_all()} == acked

    # The other one publishes; that stays there until there is room.
    there = b.publish("load", "published there")["id"]
    assert not takes(a)
    assert there not in {m["id"] for m in a.read_all()}

    a.stop()
    a.start(ready=False)
    wait_for(lambda: is_full(a), 10, "a start on a full disk")
    assert not takes(a), "a start on a full disk takes publishes"
    a.disk.give_back()
    wait_for(lambda: takes(a), 10, "publishes to resume by themselves")
    wait_for(lambda: a.http("GET", "/readyz").status == 200, 5, "/readyz")
    cluster.wait_equal()
    for broker in (a, b):
        found = bodies_in_file(broker)
        assert refused[:40] not in found and "refused too" not in found
        assert "published there" in found and "it takes again" in found
        assert len(broker.read_all()) == len(acked) + 2
        # One of the first life, one of the second: nothing was minted for what was refused.
        assert streams_of(broker, a) == 2
    assert len(subscriber.bodies()) == len(acked)
    subscriber.close()


@runs_as_root
def test_a_disk_in_memory(small):
    # Broken if nobody is told that the log is gone after a reboot.
    a = small(free_ports(1)[0], 8 * MiB, "--disk-reserve", "1M").start()
    assert "is on tmpfs" in a.stderr()


@pytest.mark.long
@runs_as_root
def test_space_that_others_take_and_free(cluster, small):
    # Broken if the disk is looked at only when something is committed, or a stream is burned
    # each time another program fills it.
    a = small(free_ports(1)[0], 24 * MiB, "--disk-reserve", "4M").start()
    a.publish("load", "first")
    for i in range(2):
        a.disk.eat(leave=MiB if i % 2 else 3 * MiB)
        wait_for(lambda: is_full(a), 5, "a broker that sees the disk fill up")
        assert post(a, f"refused {i}")[0] == 507
        a.disk.give_back()
        wait_for(lambda: takes(a, f"taken {i}"), 5, "publishes to resume by themselves")
    got = [m["body"] for m in a.read_all()]
    assert got == ["first", "taken 0", "taken 1"]
    assert streams_of(a, a) == 1
    log = a.stderr()
    assert log.count("publishes are refused until then") == 2, log
    assert log.count("there is room again") == 2, log


@runs_as_root
def test_a_disk_at_the_edge_does_not_flap(cluster, small):
    # Broken if each publish that fits is followed by one that does not, for ever.
    a = small(free_ports(1)[0], 32 * MiB, "--disk-reserve", "8M").start()
    a.publish("load", "first")
    rounds = 0
    while not is_full(a):
        rounds += 1
        fill(a, 50000)
        # What the WAL takes is given back when it is quiet: then there may be room once more.
        wait_for(lambda: a.metric("wal_bytes") == 0, 10, "the WAL to be cut")
    assert rounds <= 2
    assert a.stderr().count("there is room again") < rounds
    assert 7 * MiB < a.disk.free() < 12 * MiB


@pytest.mark.long
@runs_as_root
def test_retention_makes_room(cluster, small):
    # Broken if pages that retention freed within the file do not count as room.
    a = small(free_ports(1)[0], 40 * MiB, "--disk-reserve", "8M", *config_file(cluster, "retention-bytes = 1G\n"))
    a.start()
    acked, refused = fill(a, 200000)
    assert refused
    reload(a, "retention-bytes = 16M\n")  # Any earlier, retention could keep pace with slow publishes.
    newest = max(int(i.split("-")[1]) for i in acked)
    wait_for(lambda: takes(a), 10, "retention to make room")
    assert len(fill(a, 100000, 200)[0]) > 20
    wait_for(lambda: takes(a), 10, "retention to make room once more")
    assert streams_of(a, a) == 1
    left = [int(i.split("-")[1]) for i in a.sqlite("select id from log where topic is not null")]
    assert left == list(range(min(left), max(left) + 1)) and min(left) > 1 and max(left) > newest


@runs_as_root
def test_retention_takes_a_share_of_the_file_system(cluster, small, tmp_path):
    # Broken if a share is taken for bytes or for a share of the free space, or if SIGHUP does not change it.
    conf = tmp_path / "share.conf"
    conf.write_text("retention-bytes = 10%\n")
    a = small(free_ports(1)[0], 40 * MiB, "--disk-reserve", "1M", "--config", str(conf)).start()

    def used_mib():
        pages, free = map(int, a.sqlite("pragma page_count; pragma freelist_count"))
        return (pages - free) * 4096 / MiB

    for _ in range(60):
        a.publish("load", "x" * 100000)
    wait_for(lambda: 3.7 < used_mib() <= 4, 10, "the file to use a tenth of the disk")
    conf.write_text("retention-bytes = 5%\n")
    a.signal(signal.SIGHUP)
    wait_for(lambda: 1.7 < used_mib() <= 2, 10, "the file to use a twentieth of the disk")


def lines(broker, count, bytes_each):
    """Receipts of so many lines in one request."""
    body = "".join(json.dumps({"topic": f"d/{i % 3}", "body": "x" * bytes_each}) + "\n"
                   for i in range(count))
    a = broker.http("POST", "/topics", body, {"Content-Type": "application/x-ndjson"}, timeout=30)
    assert a.status == 200, a
    return [json.loads(line) for line in a.body.splitlines()]


@pytest.mark.long
@runs_as_root
def test_age_makes_room_on_a_small_disk(cluster, small):
    # Broken if what is written in one go takes the room that the WAL needs to be copied, and
    # retention to be stored: then nothing is ever taken again.
    ports = free_ports(2)
    cluster.write_peers(ports)
    keep = config_file(cluster, "retention = 1h\n")
    a = small(ports[0], 20 * MiB, "--disk-reserve", "2M", *keep).start(ready=False)
    b = cluster.add(ports[1], args=["--disk-reserve", "1M", *keep]).start(ready=False)
    for broker in (a, b):
        broker.wait_ready()
    cluster.wait_linked()
    acked, refused, start = set(), [], a.poll("d/0", cursor="latest")[1]

    def load(broker):
        receipts = lines(broker, 300, 3000)
        acked.update(r["id"] for r in receipts if "lamport" in r)
        refused.extend(r["code"] for r in receipts if "lamport" not in r)
        return "lamport" in receipts[-1]

    for _ in range(21):
        load(a)
        load(b)
    # What was on its way to the store when the room ran out may be more than so small a reserve.
    assert "disk_full" in refused and set(refused) <= {"disk_full", "outcome_unknown"}
    for broker in (a, b):  # Any earlier, retention could keep pace with slow publishes.
        reload(broker, "retention = 4s\n")
    for _ in range(3):
        wait_for(lambda: load(a), 20, "retention to make room")
    cluster.wait_equal(timeout=30)
    assert len(acked) > 3000 and acked <= a.told(start), "neither there nor named"
    assert a.sqlite("pragma integrity_check") == ["ok"]


class Load:
    """Publishers at several brokers, each with its own words; what became of each is kept."""

    def __init__(self, cluster, brokers, count):
        cluster.closers.append(self.stop)
        self.acked, self.refused, self.unknown = {}, set(), set()
        self.counter, self.stopping = itertools.count(), False
        self.workers = [Worker(functools.partial(self._run, brokers[i % len(brokers)]))
                        for i in range(count)]

    def _run(self, broker):
        conn = None
        while not self.stopping:
            body = f"{broker.port}-{next(self.counter)}-"
            try:
                conn = conn or Http(broker.port, broker.ip, timeout=20)
                a = conn("POST", "/topics/load?acks=all&timeout=2s", body.ljust(3000, "x"))
            except (OSError, http.client.HTTPException):
                conn = None
                self.unknown.add(body)
                continue
            if a.status in (201, 202):
                self.acked[a.json()["id"]] = body
            elif a.status == 507:
                self.refused.add(body)
            else:
                assert a.status == 503, a
                self.unknown.add(body)

    def wait_more(self, count):
        goal = len(self.acked) + count
        wait_for(lambda: len(self.acked) >= goal, 30, f"{count} more acknowledged")

    def wait_refused(self):
        goal = len(self.refused) + 5
        wait_for(lambda: len(self.refused) >= goal, 30, "refused publishes")

    def stop(self):
        self.stopping = True
        for w in self.workers:
            w.end(60)


@pytest.mark.long
@runs_as_root
def test_full_twice_under_load_with_kill_9(cluster, small):
    # Broken if a full disk, or a crash while it is full, loses what was acknowledged or keeps
    # what was refused.
    ports = free_ports(3)
    cluster.write_peers(ports)
    a = small(ports[0], 48 * MiB, "--disk-reserve", "8M").start(ready=False)
    others = [cluster.add(p).start(ready=False) for p in ports[1:]]
    for b in cluster.brokers:
        b.wait_ready()
    cluster.wait_linked()
    load = Load(cluster, [a, a, a, others[0]], 8)
    for _ in range(2):
        load.wait_more(200)
        a.disk.eat(leave=5 * MiB)
        load.wait_refused()
        a.kill()
        a.start(ready=False)
        load.wait_refused()
        a.disk.give_back()
        wait_for(lambda: a.http("GET", "/readyz").status == 200, 10, "/readyz")
    load.wait_more(200)
    load.stop()
    cluster.wait_linked()
    cluster.wait_equal(timeout=30)
    for broker in cluster.brokers:
        got = broker.read_all()
        held = {m["id"]: m["body"].rstrip("x") for m in got}
        assert len(held) == len(got)
        assert load.acked.items() <= held.items(), "lost what was acknowledged"
        assert not load.refused & set(held.values()), "kept what was refused"
        assert set(held.values()) <= set(load.acked.values()) | load.unknown
        assert streams_of(broker, a) <= 3, "a life of a broker is one stream"


# ---- failing ---------------------------------------------------------------


def wait_idle(broker, seconds):
    def is_idle():
        syncs = broker.metric("disk_syncs_total")
        pause(seconds)
        return broker.metric("disk_syncs_total") == syncs

    wait_for(is_idle, 30, "an idle disk")


@pytest.fixture
def failing(cluster):
    """Two brokers; the first has a disk that fails when told."""
    _, shim, a, b = cluster.pair_on(Shim(cluster.folder))
    # New members store each other and their first election, and such a commit must not be the one that fails.
    cluster.wait_coordinator(b)
    wait_idle(a, 1.2)
    return cluster, shim, a, b


def stream_of(mark):
    return mark.split("-")[0]


def test_a_commit_that_fails(failing):
    # Broken if a failed commit is answered as stored or as refused, its stream goes on, or
    # the brokers do not agree afterwards.
    cluster, shim, a, b = failing
    before = a.publish("x", "before", "?acks=all&timeout=20s")["id"]
    shim.fail_commit_of("doomed")
    status, problem = post(a, "doomed", "x")
    assert (status, problem["code"]) == (503, "outcome_unknown"), problem
    assert problem["id"].startswith(stream_of(before) + "-")
    assert post(a, "refused", "x")[0] == 507
    assert is_full(a) and set(readiness(a).values()) == {False}
    assert [m["body"] for m in a.read_all()] == ["before"]
    shim.work()
    wait_for(lambda: takes(a, "after"), 10, "publishes to resume by themselves")
    cluster.wait_equal()
    held = [{m["id"]: m["body"] for m in x.read_all()} for x in (a, b)]
    assert held[0] == held[1]
    # It was pushed beside its commit, so it is at the other one, and comes home from there.
    assert held[0][problem["id"]] == "doomed"
    assert "refused" not in held[0].values()
    after = next(i for i, body in held[0].items() if body == "after")
    assert stream_of(after) != stream_of(before), "the stream is burned"
    assert streams_of(a, a) == streams_of(b, a) == 2


@pytest.mark.long
def test_a_failing_disk_gets_no_work(failing):
    # Broken if workers did the same message again and again where nobody can record that it is done.
    cluster, shim, a, b = failing
    cluster.wait_coordinator(b)
    groups.make(a, lease="1h", retry="0s")
    groups.wait_group(a, b)
    sent = b.publish("t/a", "x")["id"]
    assert [m["id"] for m in groups.take(a)] == [sent]
    shim.fail_commit_of("doomed")
    assert post(a, "doomed", "x")[0] == 503
    assert groups.call(a, "g/done", id=sent).status == 507
    assert groups.take(a, wait=1) == []
    groups.done(b, *groups.take(b))
    shim.work()


@pytest.mark.long
def test_lines_whose_commit_fails(failing):
    # Broken if lines that may be stored are answered as refused: their client sends them again.
    cluster, shim, a, b = failing
    before = a.publish("x", "before", "?acks=all&timeout=20s")["id"]
    for turn, query in enumerate(("", "?acks=2&timeout=1s")):
        shim.fail_commit_of(f"doomed-{turn}")
        answer = a.http("POST", "/topics/x" + query, f"doomed-{turn}\ntwo\n",
                        {"Content-Type": "application/x-ndjson"})
        problems = [json.loads(line) for line in answer.body.splitlines()]
        assert [(p["status"], p["code"]) for p in problems] == [(503, "outcome_unknown")] * 2
        seq = int(before.split("-")[1])
        assert [p["id"] for p in problems] == [f"{stream_of(before)}-{seq + n}" for n in (1, 2)]
        shim.work()
        wait_for(lambda: takes(a, "between"), 10, "publishes to resume by themselves")
        before = a.publish("x", "before", "?acks=all&timeout=20s")["id"]
    cluster.wait_equal()


@pytest.mark.long
def test_the_first_commit_of_a_stream_fails(failing):
    # Broken if a message that never reached a disk spreads, or leaves its stream behind.
    cluster, shim, a, b = failing
    shim.fail_commit_of("doomed")
    conn = JsonSocket(a.port)
    conn.send({"type": "publish", "topic": "x", "message": "doomed", "ack": True, "ref": 7})
    answer = conn.read()
    assert answer["type"] == "error" and answer["ref"] == 7 and "id" in answer, answer
    assert "outcome unknown" in answer["error"]
    conn.close()
    assert post(b, "from b", "x", "?acks=all&timeout=1s")[0] == 202
    shim.work()
    wait_for(lambda: takes(a, "after"), 10, "publishes to resume by themselves")
    cluster.wait_equal()
    for broker in (a, b):
        assert sorted(m["body"] for m in broker.read_all()) == ["after", "from b"]
        assert streams_of(broker, a) == 1


def test_a_failed_fsync(failing):
    # Broken if a broker goes on after a failed fsync, does not say why it ended, or what it
    # had acknowledged is gone.
    cluster, shim, a, b = failing
    acked = {a.publish("x", str(i))["id"] for i in range(20)}
    shim.fail("fsync-eio")
    with pytest.raises((OSError, http.client.HTTPException)):
        a.publish("x", "never acknowledged")
    assert a.process.wait(10) == 1
    a.process = None
    assert any("failed to sync" in x and "start again" in x for x in a.stderr().splitlines())
    shim.work()
    a.start()
    cluster.wait_linked()
    cluster.wait_equal()
    for broker in (a, b):
        got = [m["id"] for m in broker.read_all()]
        assert acked <= set(got) and len(set(got)) == len(got)
        assert len(got) <= len(acked) + 1
    assert stream_of(a.publish("x", "again")["id"]) not in {stream_of(i) for i in acked}


# ---- read-only -------------------------------------------------------------


@pytest.mark.long
def test_a_disk_that_turns_read_only(failing):
    # Broken if a broker burns a stream, or stops serving, when the system makes its disk
    # read-only; or waits for a restart when it is writable again.
    cluster, shim, a, b = failing
    first = a.publish("x", "first", "?acks=all&timeout=20s")["id"]
    wait_idle(a, 5.5)  # within 5 s, a commit notes what the peer has, and its failure would burn the stream
    shim.fail("read-only")
    wait_for(lambda: is_full(a), 5, "a broker that sees it")
    wait_for(lambda: "has become read-only" in a.stderr(), 5, "the reason in the log")
    assert "read-only" in post(a, "refused", "x")[1]["detail"]
    assert post(a, "refused", "x")[0] == 507
    there = b.publish("x", "there")["id"]
    assert [m["id"] for m in a.read_all()] == [first]
    assert a.poll("x")[0][0]["id"] == first
    shim.work()
    wait_for(lambda: takes(a, "again"), 5, "publishes to resume by themselves")
    cluster.wait_equal()
    got = {m["body"]: m["id"] for m in a.read_all()}
    assert set(got) == {"first", "there", "again"} and got["there"] == there
    assert streams_of(a, a) == 1


def refuses_to_start(broker):
    """What it says on the way out."""
    done = hearsay(*broker.command()[1:], cwd=broker.folder, env=broker.env, timeout=20)
    assert done.returncode == 1, done.stderr
    assert "Sanitizer" not in done.stderr, done.stderr
    return done.stderr


@runs_as_root
def test_a_start_on_a_read_only_disk(cluster, small):
    # Broken if a broker starts that can store nothing, or does not say what to do.
    a = small(free_ports(1)[0], 8 * MiB, "--disk-reserve", "1M").start()
    a.publish("x", "kept")
    assert a.stop() == 0
    a.disk.set_read_only(True)
    said = refuses_to_start(a)
    assert "read-only" in said and "--data" in said and a.data in said, said
    a.disk.set_read_only(False)
    a.start()
    assert [m["body"] for m in a.read_all()] == ["kept"]


def test_network_file_systems(cluster):
    # Broken if a broker trusts locks and syncs that a network does not keep.
    shim = Shim(cluster.folder)
    a = cluster.add(free_ports(1)[0], env=shim.env())
    for word, name in (("nfs", "NFS"), ("smb", "SMB2")):
        shim.fail(word)
        said = refuses_to_start(a)
        assert name in said and "--data" in said, said
        assert not os.path.exists(a.db)
    shim.fail("fuse")  # may be a fine local one
    a.start()
    assert "is on FUSE" in a.stderr()


# ---- other readers ---------------------------------------------------------


@pytest.mark.long
def test_a_reader_that_does_not_end(broker):
    # Broken if a WAL that grows for another program's sake is not told, stops the broker, or
    # stays long when that program is done.
    wait_for(lambda: broker.metric("coordinates"), 10, "the last commit of a start")
    broker.publish("x", "first")
    reader = sqlite3.connect(f"file:{broker.db}?mode=ro", uri=True, isolation_level=None)
    reader.execute("BEGIN")
    assert reader.execute("SELECT count(*) FROM messages").fetchone() == (1,)
    with Http(broker.port) as connection:
        for i in range(110):
            assert connection("POST", "/topics/x", b"x" * 1000000).status == 201
    assert reader.execute("SELECT count(*) FROM messages").fetchone() == (1,)
    said = [line for line in broker.stderr().splitlines() if "read transaction" in line]
    assert 1 <= len(said) <= 2 and "broker.db-wal holds" in said[0] and "end it" in said[0], said
    # By then it was tidied up, as far as the reader allows; nothing follows that it could
    # be tidied up after.
    wait_for(lambda: broker.metric("tail_bytes") <= 2 * MiB, 10, "a quiet second")
    assert broker.metric("wal_bytes") > 100 * MiB
    reader.close()
    wait_for(lambda: broker.metric("wal_bytes") == 0, 10, "the WAL to be cut")
    assert os.path.getsize(broker.db + "-wal") < MiB
    assert broker.metric("file_bytes") == os.path.getsize(broker.db) > 100 * MiB
    assert broker.metric("disk_free_bytes") > 0


def test_a_kill_beside_a_reader(broker):
    # Broken if a start, which has the WAL's index made anew, changes what another program reads at
    # that moment, or waits for it.
    for i in range(20):
        broker.publish("x", f"{i}")
    reader = sqlite3.connect(f"file:{broker.db}?mode=ro", uri=True, isolation_level=None)
    count, text = "SELECT count(*) FROM messages", "SELECT group_concat(body) FROM messages"
    reader.execute("BEGIN")
    before = reader.execute(text).fetchone()
    for i in range(3):
        broker.publish("x", f"before kill {i}")
        broker.kill()
        broker.start()
        broker.publish("x", f"after kill {i}")
        assert reader.execute(text).fetchone() == before
    reader.execute("COMMIT")
    assert reader.execute(count).fetchone() == (26,)
    assert reader.execute("PRAGMA integrity_check").fetchone() == ("ok",)
    reader.close()
    assert len(broker.read_all()) == 26


def test_a_start_waits_for_a_writer(cluster):
    # Broken if the WAL is written over itself while another program is writing to it, which would take
    # back what that wrote, or if nobody is told what the broker waits for.
    broker = cluster.add(free_ports(1)[0]).start()
    broker.publish("x", "kept")
    broker.kill()
    writer = sqlite3.connect(broker.db, isolation_level=None)
    writer.execute("BEGIN IMMEDIATE")
    broker.start(ready=False)
    wait_for(lambda: "another program is writing to" in broker.stderr(), 10, "a word about the writer")
    writer.execute("CREATE TABLE theirs (x)")
    writer.execute("COMMIT")
    broker.wait_ready()
    assert broker.sqlite("SELECT count(*) FROM theirs") == ["0"]
    writer.close()
    assert [m["body"] for m in broker.read_all()] == ["kept"]
