"""Work groups: each message goes to one of several workers, until one has finished it."""
import json
import os
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import cluster as harness
from support.client import Client
from support.clocks import HOUR, Machine
from support.groups import Workers, call, done, make, show, take, wait_group
from support.retention import ruled


@pytest.mark.long
@pytest.mark.both_engines
def test_each_message_goes_to_one_worker(three):
    # Broken if workers at three brokers did the same work twice, or if a message was forgotten.
    make(three.brokers[0])
    wait_group(*three.brokers)
    bodies = [f"{i}" for i in range(300)]
    workers = Workers(three.brokers, bodies)
    for i, body in enumerate(bodies):
        three.brokers[i % 3].publish("t/a", body)
    workers.join()
    assert sorted(workers.got) == sorted(bodies)
    harness.wait_for(lambda: all(show(b)["backlog"] == 0 for b in three.brokers), what="an empty group")


@pytest.mark.long
@pytest.mark.both_engines
def test_messages_of_a_kind_are_done_in_order(three):
    # Broken if workers at several brokers had two messages of one door at a time, or got them in another order.
    assert make(three.brokers[0], ordered_by=2, retry="0s")["new"]
    wait_group(*three.brokers)
    assert show(three.brokers[1])["ordered_by"] == 2
    begun, busy, lock = {door: [] for door in range(5)}, set(), threading.Lock()

    def work(broker):
        while sum(len(set(of)) for of in begun.values()) < 60:
            for m in take(broker, limit=3, wait=1):
                door, number = int(m["topic"].split("/")[1]), int(m["body"])
                with lock:
                    assert door not in busy, (door, busy)
                    busy.add(door)
                    begun[door].append(number)
                fails = number == 7 and m["attempt"] == 1
                with lock:
                    busy.remove(door)
                assert call(broker, "g/fail" if fails else "g/done", id=m["id"]).status == 200

    for i in range(60):
        three.brokers[i % 5 % 3].publish(f"t/{i % 5}/{i}", f"{i // 5}")
    with ThreadPoolExecutor() as pool:
        for worker in [pool.submit(work, b) for b in three.brokers * 2]:
            worker.result(timeout=60)
    assert all(of == sorted([*range(12), 7]) for of in begun.values()), begun


@pytest.mark.long
def test_what_a_worker_leaves_goes_to_others(broker):
    # Broken if a message was lost, or came late, when its lease ended, its worker refused it, went away or had no room.
    make(broker, lease="1s", retry="0s")
    broker.publish("t/a", "x")
    first = take(broker)[0]
    assert first["attempt"] == 1 and first["topic"] == "t/a" and first["body"] == "x"
    second = take(broker)[0]  # the lease has expired
    assert second["id"] == first["id"] and second["attempt"] == 2
    assert call(broker, "g/extend", id=second["id"], lease="10s").status == 200
    assert take(broker, wait=2) == []
    assert call(broker, "g/fail", id=second["id"]).status == 200
    with harness.Http(broker.port) as worker:
        answer = worker("POST", "/groups/g/take", "hold=1&wait=5")
        assert answer.json()["messages"][0]["attempt"] == 3
        assert call(broker, "g/extend", id=second["id"], lease="1h").status == 200
    began = time.monotonic()
    fourth = take(broker)[0]
    assert fourth["attempt"] == 4 and time.monotonic() - began < 9  # not an hour
    assert done(broker, fourth) == {"settled": 1, "already_done": 0}
    assert done(broker, fourth) == {"settled": 0, "already_done": 1}
    for i in range(12):
        broker.publish("large/a", f"{i}".ljust(500_000, "."))
    make(broker, "large", topic="large/%23", start="earliest")
    bodies = []
    while len(bodies) < 12:  # an answer has no room for all
        messages = take(broker, "large", limit=1000)
        assert 0 < sum(len(m["body"]) for m in messages) < 4 << 20
        assert all(m["attempt"] == 1 for m in messages)
        bodies += [int(m["body"].rstrip(".")) for m in messages]
        done(broker, *messages, name="large")
    assert sorted(bodies) == list(range(12))


@pytest.mark.both_engines
def test_a_message_that_always_fails_is_put_aside(broker):
    # Broken if one bad message kept workers busy for ever, or vanished without a trace.
    make(broker, attempts=2, retry="0s")
    broker.publish("t/a/b", "bad", headers={"Hearsay-Meta-From": "me"})
    for attempt in 1, 2:
        bad = take(broker)[0]
        assert bad["attempt"] == attempt
        assert call(broker, "g/fail", id=bad["id"]).status == 200
    harness.wait_for(lambda: broker.poll("$dead/g/#")[0], what="the dead letter")
    letter, = broker.poll("$dead/g/#")[0]
    assert letter["topic"] == "$dead/g/t/a/b" and letter["body"] == "bad"
    assert letter["meta"] == {"from": "me", "dead-topic": "t/a/b", "dead-id": bad["id"],
                              "dead-reason": "its worker refused it", "dead-attempts": "2"}
    assert take(broker, wait=1) == []
    harness.wait_for(lambda: show(broker)["dead"] == 1 and show(broker)["backlog"] == 0, what="the count")


def test_a_message_with_long_headers_is_put_aside(broker):
    # Broken if a message whose headers leave no room for the reason ended its broker.
    make(broker, attempts=1)
    line = json.dumps({"topic": "t/a", "body": "x", "meta": {"long": "y" * 16300}})
    assert broker.http("POST", "/topics", line.encode(), {"Content-Type": "application/x-ndjson"}).status == 200
    assert call(broker, "g/fail", id=take(broker)[0]["id"]).status == 200
    harness.wait_for(lambda: broker.poll("$dead/g/#")[0], what="the dead letter")
    letter, = broker.poll("$dead/g/#")[0]
    assert letter["body"] == "x" and letter["meta"]["dead-topic"] == "t/a" and "long" not in letter["meta"]


def test_what_is_done_stays_done_after_a_restart(broker):
    # Broken if a restart gave workers again what they had finished, or forgot what they had not.
    make(broker)
    for i in range(20):
        broker.publish("t/a", f"{i}")
    messages = []
    while len(messages) < 20:
        messages += take(broker, limit=20)
    done(broker, *messages[::2])
    broker.kill()
    broker.start()
    again = []
    while len(again) < 10:
        again += take(broker, limit=20)
    assert sorted(int(m["body"]) for m in again) == list(range(1, 20, 2))


@pytest.mark.long
def test_a_group_survives_its_coordinator(three):
    # Broken if work stopped, or was lost, when the broker died that hands it out.
    a, b, c = three.brokers
    three.wait_coordinator(c)
    make(a)
    wait_group(*three.brokers)
    bodies = [f"{i}" for i in range(100)]
    for body in bodies:
        a.publish("t/a", body)
    three.wait_equal()
    held = take(c, limit=10)
    assert len(held) == 10
    kept = take(a, limit=10)
    done(c, *held[:5])
    three.wait_equal()
    c.kill()
    began = time.monotonic()
    first = take(b, wait=20)
    assert first and time.monotonic() - began < 10
    done(b, *first)
    done(a, *kept)  # its lease lasts
    left = set(bodies) - {m["body"] for m in held[:5] + kept + first}
    workers = Workers([a, b], left)
    workers.join()
    assert len(workers.got) == len(left)


@pytest.mark.long
@pytest.mark.both_engines
def test_workers_are_named(cluster):
    # Broken if nobody could find out which worker keeps a message to itself, or who has what is refused elsewhere.
    cluster.make(2)
    a, b = cluster.brokers
    cluster.wait_linked()
    make(a, lease="3s", retry="1h")
    wait_group(a, b)
    with harness.Http(b.port) as worker, harness.Http(a.port) as idle:
        idle("GET", "/groups")
        sent = a.publish("t/a", "x")["id"]
        assert worker("POST", "/groups/g/take", "hold=1&wait=20").json()["messages"][0]["id"] == sent
        name, = {"%s:%d" % worker.conn.sock.getsockname()}
        for broker in a, b:
            seen, = show(broker)["workers"]
            assert (seen["worker"], seen["messages"]) == (name, 1), seen
            assert seen["broker"].endswith(f":{b.port}") and seen["since"].endswith("Z")
        refused = call(a, "g/done", id=f"{sent},0123456789abcdef-7", attempt=2)
        assert (refused.status, refused.json()["code"]) == (409, "not_leased")
        assert f"{sent} (and 1 more) has ended: {name} at the broker {seen['broker']} has it" in refused.json()["detail"]
        harness.wait_for(lambda: not show(a)["workers"], what="the end of the lease")
        for broker in a, b:
            refused = call(broker, "g/done", id=sent)
            assert refused.status == 409 and "its lease has ended" in refused.json()["detail"]


@pytest.mark.long
def test_a_full_disk_keeps_no_work(cluster):
    # Broken if a message stayed with a broker that could not record its end, or if workers there got more of them.
    path = f"{cluster.folder}/options"
    with open(path, "w") as f:
        f.write("retention = 1h\n")
    cluster.make(2, args=["--config", path])
    full, other = cluster.brokers
    cluster.wait_coordinator(other)
    make(full, lease="1h", retry="0s")
    wait_group(full, other)
    sent = other.publish("t/a", "x")["id"]
    assert [m["id"] for m in take(full)] == [sent]
    with open(path, "w") as f:
        f.write("disk-reserve = 16000G\n")
    full.signal(signal.SIGHUP)
    harness.wait_for(lambda: full.http("POST", "/topics/x", b"x").status == 507, what="a full disk")
    assert call(full, "g/done", id=sent).status == 507
    again, = take(other)
    assert (again["id"], again["attempt"]) == (sent, 1)
    other.publish("t/a", "y")
    assert take(full, wait=1) == []
    done(other, again, *take(other))


@pytest.mark.long
def test_a_worker_does_not_wait_while_a_backlog_is_counted(broker, speed_goal):
    # Broken if messages that nobody asked for yet hold up those that a worker waits for.
    lines = b'{"topic":"t/a","body":"x"}\n' * 20_000
    make(broker)
    publishes, waits = [], []
    for _ in range(8):
        began = time.monotonic()
        assert broker.http("POST", "/topics", lines, {"Content-Type": "application/x-ndjson"}).status == 200
        publishes.append(time.monotonic() - began)
        began = time.monotonic()
        assert take(broker, limit=100)
        waits.append(time.monotonic() - began)
    assert sorted(waits)[4] < sorted(publishes)[4], (waits, publishes)
    speed_goal("seconds for a take beside a backlog", sorted(waits)[4], 0.2)


@pytest.mark.both_engines
def test_where_a_group_begins(broker):
    # Broken if a new group left out older messages that it was to have, or had those that it was not.
    broker.publish("t/a", "older")
    for name, start in ("all", "earliest"), ("hour", "1h"), ("new", "latest"):
        make(broker, name, start=start)
    broker.publish("t/a", "newer")
    assert [m["body"] for m in take(broker, "all", limit=2) + take(broker, "all", wait=1)][:2] == ["older", "newer"]
    assert take(broker, "hour")[0]["body"] == "older"
    assert take(broker, "new")[0]["body"] == "newer"


@pytest.mark.both_engines
def test_wrong_calls_are_explained(broker):
    # Broken if a mistake was answered with silence, or with success.
    def refused(path, status, code, **wanted):
        answer = call(broker, path, **wanted)
        assert (answer.status, answer.json()["code"]) == (status, code), answer
        return answer.json()["detail"]

    refused("resize", 400, "bad_parameter")
    refused("re%20size", 400, "bad_group", topic="t")
    refused("resize", 400, "bad_filter", topic="a/%23/b")
    refused("resize", 400, "bad_parameter", topic="t", lease="never")
    refused("resize", 400, "bad_parameter", topic="t", attempts="0")
    make(broker, "resize")
    assert make(broker, "resize")["new"] is False
    assert make(broker, "resize", attempts=3)["new"] is False
    harness.wait_for(lambda: show(broker, "resize")["attempts"] == 3, what="the change")
    refused("resize", 409, "other_topic", topic="other")
    refused("resize", 409, "other_order", ordered_by="1")
    refused("resize", 400, "bad_parameter", ordered_by="33")
    assert "did you mean resize?" in refused("resice/take", 404, "no_group")
    refused("resize/drop", 404, "not_found")
    wrong = broker.cli("work", "--group", "resize/done", "--", "true")
    assert wrong.returncode == 2 and "the name of a group has" in wrong.stderr, wrong
    refused("resize/take", 400, "bad_parameter", limit="0")
    refused("resize/done", 400, "bad_parameter", id="7")
    refused("resize/done", 409, "not_leased", id="0123456789abcdef-7")
    refused("resize/done", 413, "body_too_large", id="0123456789abcdef-7," * 20000)
    assert broker.http("DELETE", "/groups/resize").status == 200
    assert broker.http("GET", "/groups/resize").status == 404
    assert broker.http("GET", "/groups").json() == {"groups": []}


def test_a_job_queue_in_one_line(broker, tmp_path):
    # Broken if a command missed its message, or if its exit status did not decide what becomes of that.
    out = tmp_path / "out"
    script = f'read -r body; echo "$MESSAGE_TOPIC $body $MESSAGE_ATTEMPT" >> {out}; exit "$body"'
    worker = Client("work", "--port", str(broker.port), "--group", "g", "--topic", "t/#", "--jobs", "2", "--",
                    "sh", "-c", script)
    wait_group(broker)
    assert call(broker, "g", retry="0s").status == 200
    for body in "0", "75", "3":
        broker.publish("t/a", f"{body}\n")
    for line, count in ("t/a 0 1", 1), ("t/a 75 1", 4), ("t/a 3 3", 1):  # two jobs run at once, at any pace
        harness.wait_for(lambda: out.exists() and out.read_text().splitlines().count(line) >= count, what=line)
    lines = out.read_text().splitlines()
    assert lines.count("t/a 0 1") == 1  # done
    assert lines.count("t/a 75 1") > 1  # again and again, and never a failure
    assert lines.count("t/a 3 1") == 1 and "t/a 3 2" in lines
    worker.wait_err("has failed (attempt 1): exit code 3")
    broker.publish("t/a", "0\n")
    worker.signal(15)
    assert worker.end() == 0


@pytest.mark.not_emulated("qemu turns vfork() into fork(), so posix_spawn() cannot report a missing command")
def test_a_misspelt_command_uses_up_no_attempts(broker):
    # Broken if a typing error put all messages of a group aside.
    make(broker, attempts=1, retry="0s")
    broker.publish("t/a", "x")
    wrong = broker.cli("work", "--group", "g", "--", "no-such-command")
    assert wrong.returncode == 1 and "no-such-command: it cannot be started" in wrong.stderr, wrong
    assert take(broker)[0]["attempt"] == 1


@pytest.mark.long
@pytest.mark.both_engines
def test_one_command_sends_back_what_was_given_up(broker):
    # Broken if messages stayed aside after their reason was mended, or were sent back twice.
    make(broker, "n" * 64)
    longest = Client("work", "--port", str(broker.port), "--group", "n" * 64, "--retry-dead")
    make(broker, attempts=1)
    broker.publish("t/a", "x", headers={"Hearsay-Meta-From": "me"})
    assert call(broker, "g/fail", id=take(broker)[0]["id"]).status == 200
    harness.wait_for(lambda: broker.poll("$dead/g/#")[0], what="the dead letter")
    for said in "hearsay work: t/a is sent back\n", "":
        done_so = broker.cli("work", "--group", "g", "--retry-dead")
        assert (done_so.returncode, done_so.stderr) == (0, said), done_so
    again, = take(broker)
    assert (again["topic"], again["body"], again["meta"], again["attempt"]) == ("t/a", "x", {"from": "me"}, 1)
    done(broker, again)
    assert take(broker, wait=1) == []
    assert longest.end() == 0


def test_ids_may_be_written_as_libraries_write_forms(broker):
    # Broken if a client that encodes commas was refused, or if all ids but the first were forgotten.
    make(broker)
    for between in "%2C", "&id=":
        ids = [broker.publish("t/a", "x")["id"] for _ in range(2)]
        got = take(broker)
        while len(got) < 2:
            got += take(broker)
        assert sorted(m["id"] for m in got) == sorted(ids)
        assert call(broker, "g/done", id=between.join(ids)).json()["settled"] == 2


@pytest.mark.long
def test_a_command_may_take_longer_than_a_short_lease(broker, tmp_path):
    # Broken if a message was worked on twice since its lease was short, or if a killed worker looked like success.
    out = tmp_path / "out"
    make(broker, lease="1s", retry="0s")
    worker = Client("work", "--port", str(broker.port), "--group", "g", "--", "sh", "-c",
                    f'echo "$MESSAGE_ATTEMPT" >> {out}; sleep 1.5; echo end >> {out}')
    broker.publish("t/a", "x")
    harness.wait_for(lambda: out.exists() and "end" in out.read_text(), what="the command")
    harness.wait_for(lambda: show(broker)["backlog"] == 0, what="an empty group")
    assert out.read_text() == "1\nend\n"
    with open(f"/proc/{worker.process.pid}/task/{worker.process.pid}/children") as children:
        os.kill(int(children.read().split()[0]), signal.SIGKILL)
    worker.wait_err("ended by signal 9")
    assert worker.end() == 1


@pytest.mark.ci
@pytest.mark.parametrize("option", ["port", "data"])
def test_the_job_of_a_killed_worker_does_not_wait_for_its_lease(broker, option):
    # Broken if `hearsay work` had a grace even without a proxy.
    make(broker, lease="1h", attempts=1)
    broker.publish("t/a", "x")
    worker = Client("work", f"--{option}", str(getattr(broker, option)), "--group", "g", "--", "sh", "-c", "sleep 0.2; kill -9 $PPID")
    assert worker.end() == 1
    [letter] = broker.poll("$dead/g/#", wait=30)[0]
    assert letter["meta"]["dead-reason"] == "its worker disconnected"


@pytest.mark.long
@pytest.mark.both_engines
def test_a_running_command_outlasts_a_restart(broker, tmp_path):
    # Broken if a restart gave a message to a second worker while the first one's command was running,
    # or if `hearsay work` gave up a result because the broker was down for a moment.
    out, go = tmp_path / "out", tmp_path / "go"
    os.mkfifo(go)
    make(broker)
    worker = Client("work", "--port", str(broker.port), "--group", "g", "--jobs", "2", "--", "sh", "-c",
                    f'echo started >> {out}; read -r _ < {go}; echo ended >> {out}')
    broker.publish("t/a", "x")
    harness.wait_for(out.exists, what="the command")
    broker.restart()
    assert take(broker, wait=1) == []
    assert broker.stop() == 0
    go.write_text("\n")
    harness.wait_for(lambda: "ended" in out.read_text(), what="the end of the command")
    broker.start()
    harness.wait_for(lambda: show(broker).get("backlog") == 0, what="an empty group")
    assert out.read_text() == "started\nended\n"
    worker.signal(15)
    assert worker.end() == 0


@pytest.mark.both_engines
def test_only_topics_of_the_group_are_sent_back_to_it(broker):
    # Broken if workers got topics that their group does not have, such as those of an older one of its name.
    make(broker)
    make(broker, "all", topic="%23")
    for topic in "$again/all/", "$again/all/t/b":
        broker.publish(topic, "x")
    assert take(broker, "all")[0]["topic"] == "t/b"  # and none without a topic
    for topic in "$again/g/other/a", "$again/g/t/a":
        broker.publish(topic, "x")
    again, = take(broker, limit=2)
    assert again["topic"] == "t/a"
    done(broker, again)
    assert take(broker, wait=0) == []
    harness.wait_for(lambda: show(broker).get("backlog") == 0, what="an empty group")


def test_a_late_refusal_leaves_the_next_attempt_alone(broker):
    # Broken if a worker whose lease had ended could end, or prolong, that of the worker after it.
    make(broker, lease="100ms", retry="0s")
    sent = broker.publish("t/a", "x")["id"]
    assert take(broker)[0]["attempt"] == 1
    make(broker, lease="1h")
    assert take(broker)[0]["attempt"] == 2
    for verb in ("fail", "later", "extend", "done"):
        answer = call(broker, f"g/{verb}", id=sent, attempt=1)
        assert (answer.status, answer.json().get("code")) == (409, "not_leased"), answer
        assert f"your lease of the message {sent} has ended: 127.0.0.1:" in answer.json()["detail"]
    for wrong in ("0", "x", ""):
        assert "attempt must be" in call(broker, "g/fail", id=sent, attempt=wrong).json()["detail"]
    assert call(broker, "g/done", id=sent, attempt=2).json() == {"settled": 1, "already_done": 0}
    assert call(broker, "g/fail", id=sent, attempt=1).json() == {"settled": 0, "already_done": 1}


def test_a_command_from_before_a_crash_cannot_finish_the_next_attempt(broker, tmp_path):
    # Broken if `hearsay work` did not name its lease: after the crash, both attempts have the number 1.
    out, go = tmp_path / "out", tmp_path / "go"
    os.mkfifo(go)
    make(broker)
    worker = Client("work", "--port", str(broker.port), "--group", "g", "--", "sh", "-c",
                    f'echo started >> {out}; read -r _ < {go}')
    broker.publish("t/a", "x")
    harness.wait_for(out.exists, what="the command")
    broker.kill()
    broker.start()
    current, = take(broker)
    go.write_text("\n")
    worker.wait_err("has ended")
    answer = call(broker, "g/done", id=current["id"], lease_token=current["lease_token"])
    assert answer.json() == {"settled": 1, "already_done": 0}
    worker.signal(15)
    assert worker.end() == 0


def records_of(broker):
    return broker.sqlite("SELECT key FROM promises WHERE key LIKE 'group/%/%' AND length(body) > 0")


@pytest.mark.long
def test_a_removed_group_leaves_no_records(cluster):
    # Broken if what workers had finished stayed on disk after the end of its group, at a broker that was away, too;
    # or if the records of another group went with it.
    away, here = cluster.make(2)
    cluster.wait_coordinator(here)
    make(here, "other", topic="u")
    here.publish("u", "x")
    done(here, *take(here, "other"), name="other")
    others = records_of(here)
    make(here)
    wait_group(away)
    for broker in (away, here) * 3:
        broker.publish("t/a", "x")
        done(broker, *take(broker))
    assert len(records_of(away)) > len(others) + 3
    assert away.stop() == 0
    assert here.http("DELETE", "/groups/g").status == 200
    away.start()
    group = others[0].split("/")[1]
    harness.wait_for(lambda: all({key.split("/")[1] for key in records_of(b)} == {group} for b in (away, here)),
                     what="the end of the records")
    assert set(others) <= set(records_of(here))
    make(here, start="earliest")  # its namesake begins anew
    assert len(take(here, limit=10)) > 0


@pytest.mark.long
def test_records_of_a_broker_that_never_returns_go_too(cluster):
    # Broken if another broker deleted them at once, while their writer may still use them; or never.
    machine = Machine(cluster.folder)
    gone, here = cluster.make(2, env=machine.env)
    make(here)
    wait_group(gone)
    here.publish("t/a", "x")
    done(gone, *take(gone))
    harness.wait_for(lambda: records_of(here), what="the records")
    assert gone.stop() == 0
    assert here.http("DELETE", "/groups/g").status == 200
    assert here.stop() == 0 and records_of(here) != []
    machine.set_clock(2 * HOUR)
    here.start()
    harness.wait_for(lambda: records_of(here) == [], what="the end of the records")


@pytest.mark.long
def test_a_backlog_on_disk_is_counted(cluster):
    # Broken if the backlog were wrong when it is counted with the index of the log: for a frequent topic, for rare
    # ones, or for a group that begins in the middle.
    broker, = cluster.make(1, args=["--tail-bytes", "0"])

    def fill(count):
        rows = [{"topic": f"t/{i % 7}" if i % 10 == 0 else "u", "body": "x"} for i in range(count)]
        answer = broker.http("POST", "/topics", "\n".join(map(json.dumps, rows)),
                             {"Content-Type": "application/x-ndjson"})
        assert answer.body.count(b'"id"') == count

    fill(10000)
    make(broker, "late", topic="%23")
    fill(10000)
    broker.restart()
    make(broker, "rare", start="earliest")
    make(broker, "frequent", topic="u", start="earliest")
    wanted = {"rare": 2000, "frequent": 18000, "late": 10000}
    harness.wait_for(lambda: {name: show(broker, name).get("backlog") for name in wanted} == wanted, what="the backlogs")
    while wanted["rare"] > 0:
        wanted["rare"] -= done(broker, *take(broker, "rare", limit=1000), name="rare")["settled"]
    harness.wait_for(lambda: show(broker, "rare")["backlog"] == 0, what="an empty group")
    assert show(broker, "rare")["removed"] == 0


@pytest.mark.long
def test_replaced_messages_are_no_backlog(cluster):
    # Broken if the count with the index of the log included messages of which only the newest is kept.
    broker = ruled(cluster, harness.free_ports(1)[0], '[topic "t/#"]\nkeep = 1\n', "--tail-bytes", "0").start()
    for _ in range(20):
        rows = "\n".join(json.dumps({"topic": f"t/{i % 7}", "body": "x" * 200}) for i in range(1000))
        assert broker.http("POST", "/topics", rows, {"Content-Type": "application/x-ndjson"}).status == 200
    harness.wait_for(lambda: broker.sqlite("SELECT count(*) FROM messages WHERE body IS NOT NULL") == ["7"],
                     what="the replacement")
    make(broker.restart(), start="earliest", in_flight=1)
    harness.wait_for(lambda: show(broker).get("backlog") == 7, what="the backlog")
