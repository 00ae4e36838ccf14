"""What an operator sees of work groups, and does with them. The scenarios of figures_test.c have the faults."""

import gzip
import re

import pytest

from support.cluster import wait_for
from support.endpoint import Endpoint
from support.groups import call, make, show, take
from support.hooks import WATCHED, hook, start, told
from support.house import add_user


def fail_next(broker):
    [job] = take(broker)
    assert call(broker, "g/fail", id=job["id"]).status == 200
    wait_for(lambda: show(broker).get("dead") == 1 and "counting" not in show(broker), what="the dead letter")
    return job


def publish_lines(broker, topic, lines):
    answer = broker.http("POST", f"/topics/{topic}", "".join(lines), {"Content-Type": "application/x-ndjson"})
    assert answer.status == 200


@pytest.mark.both_engines
def test_a_dead_letter_is_shown_and_comes_back_as_it_was_published(broker):
    # Broken if a view lacks the group, or a retry drops the encoding or a key of the job's own.
    make(broker, attempts=1, alarm_dead=1)
    meta = {"Hearsay-Meta-Dead-Line": "noon", "Hearsay-Meta-Dead-Topic": "mine"}
    broker.publish("t/a", gzip.compress(b"x"), headers={"Content-Type": "a/b", "Content-Encoding": "gzip", **meta})
    first = fail_next(broker)
    wait_for(lambda: "the work group g has 1 dead letter" in broker.stderr(), what="the log line")
    for words in ["status"], ["groups"], ["groups", "show", "g"]:
        said = broker.cli(*words).stdout
        assert re.search(r"^g +active +0 +0 +0 +- +1 +0\nwarning +The work group g has 1", said, re.M), said
    assert b'hearsay_group_dead{group="g"} 1\n' in broker.http("GET", "/metrics").body
    assert broker.cli("groups", "retry", "g").stderr == "hearsay groups: retried 1 dead letter\n"
    [again] = take(broker)
    assert all(again[key] == first[key] for key in ("topic", "body_base64", "type", "encoding", "meta", "attempt"))
    assert show(broker)["dead"] == 0 and "g.dead" not in broker.cli("groups").stdout


@pytest.mark.long
@pytest.mark.both_engines
def test_a_job_that_dies_twice_keeps_all_that_a_worker_sees(cluster):
    # Broken if a retry drops the expiry, the key's hash or the sender, or a long reason displaces the metadata.
    broker = start(cluster, '[topic "t/#"]\nsender = yes\n')
    add_user(broker, "ann", publish=["t/#"])
    make(broker, attempts=1)
    headers = {"Authorization": "Bearer ann-secret", "Idempotency-Key": "k", "Content-Type": "a/b"}
    headers |= {"Hearsay-Meta-Long": "x" * 15800, "Hearsay-Expire": "1h"}
    assert broker.http("POST", "/topics/t/a", bytes(range(256)), headers).status == 201
    [first] = [job] = take(broker)
    for _ in range(2):
        assert call(broker, "g/fail", id=job["id"], reason="x" + "%C3%A4" * 240).status == 200
        wait_for(lambda: call(broker, "g/retry-dead").json()["retried"] == 1, what="the retry")
        [job] = take(broker)
        assert job.keys() == first.keys()
        assert all(job[key] == first[key] for key in ("topic", "body_base64", "type", "meta", "sender", "key_hash"))
    assert job["meta"]["message-expiry"] == "3600"
    assert call(broker, "g/rewind", start="earliest").status == 200
    assert take(broker)[0]["id"] == first["id"] and call(broker, "g/take", wait=1).status == 204


@pytest.mark.long
@pytest.mark.loopback_only
@pytest.mark.both_engines
def test_the_phone_hears_once_of_a_warning_and_of_its_end(cluster):
    # Broken if an engine tells nobody, repeats the alarm after a restart, or shows it to a user who may not monitor.
    phone = Endpoint(cluster)
    broker = start(cluster, WATCHED, hook("phone", phone.url, topic="$alarms/#"))
    add_user(broker, "lamp", subscribe=["#", "$alarms/#"])
    make(broker, attempts=1, alarm_dead=1)
    broker.publish("t/a", "x")
    fail_next(broker)
    [state] = wait_for(lambda: told(phone, "/g/dead"), 30, "the alarm")
    assert state["message"].startswith("The work group g has 1 dead letter")
    broker.stop()
    broker.start()
    path = f"/topics/$alarms/hearsay/{state['topic']}?cursor=earliest"
    assert broker.http("GET", path, None, {"Authorization": "Bearer lamp-secret"}).status == 403
    wait_for(lambda: show(broker).get("warnings"), 30, "the warning")
    assert call(broker, "g/retry-dead").status == 200
    wait_for(lambda: told(phone, "/g/dead")[-1]["state"] == "off", 30, "the all-clear")
    assert len(broker.http("GET", path).json()["messages"]) == 2


@pytest.mark.ci
def test_the_command_pauses_resumes_and_rewinds(broker):
    # Broken if a verb has no effect, or a mistake looks like success.
    broker.publish("t/a", "earlier")
    make(broker, "mail", alarm_after="1h")
    for words in ["pause"], ["stop", "mail"], ["rewind", "mail"], ["pause", "a/b"]:
        assert broker.cli("groups", *words).returncode == 2
    for words in ["groups", "retry", "mial"], ["groups", "pause", "mial"], ["work", "--group", "mial", "--retry-dead"]:
        wrong = broker.cli(*words)
        assert wrong.returncode == 5 and "did you mean mail?" in wrong.stderr, wrong
    assert broker.cli("groups", "rewind", "mail", "soon").returncode == 5
    assert broker.cli("groups", "pause", "mail").returncode == 0 and "paused" in broker.cli("groups").stdout
    assert broker.cli("groups", "rewind", "mail", "2020-01-02T15:04:05+01:00").returncode == 0
    assert broker.cli("groups", "resume", "mail").returncode == 0
    assert take(broker, "mail")[0]["body"] == "earlier" and show(broker, "mail")["alarm_after_ms"] == 3600000


@pytest.mark.long
def test_figures_and_retries_need_their_rights(broker):
    # Broken if a worker's login sees all groups, or sends letters back without the rights to both of their topics.
    make(broker, attempts=1)
    broker.publish("t/a", "x")
    fail_next(broker)
    users = (
        ("writer", ["t/#"], ["$again/g/#"], 403),
        ("reader", ["t/#", "$dead/g/#"], ["t/#"], 403),
        ("both", ["$dead/g/#"], ["$again/g/#"], 200),
    )
    for name, subscribe, publish, _ in users:
        add_user(broker, name, subscribe=subscribe, publish=publish)
    for name, _, _, status in users:
        login = {"Authorization": f"Bearer {name}-secret"}
        assert [broker.http("GET", path, None, login).status for path in ("/metrics", "/cluster")] == [403, 403]
        answer = broker.http("POST", "/groups/g/retry-dead", b"", login)
        assert answer.status == status, answer
    assert answer.json() == {"retried": 1, "topics": ["t/a"]}


@pytest.mark.long
@pytest.mark.both_engines
def test_a_full_log_is_announced_and_its_losses_are_counted(cluster):
    # Broken if retention-bytes takes jobs without a warning before, or the count needs a worker or ends at a restart.
    [broker] = cluster.make(1, args=["--retention-bytes", "8M"])
    make(broker)
    published = 0

    def publish_until(code):
        nonlocal published
        publish_lines(broker, "t/a", ["x" * 2000 + "\n"] * 150)
        published += 150
        # The broker looks at its groups once a second, and an unpaced test would fill the whole log in between.
        wait_for(lambda: sum(map(show(broker).get, ["backlog", "removed"], [0, 0])) == published, 30, "the figures")
        return code in [warning["code"] for warning in show(broker).get("warnings", [])]

    def is_counted():
        group = show(broker)
        first = broker.http("GET", "/topics/t/a?cursor=earliest&limit=1").json()["messages"][0]
        return group.get("oldest") == first["time"] and group["backlog"] + group["removed"] == published and group

    wait_for(lambda: publish_until("retention"), 60, "the warning")
    wait_for(lambda: "the work group g will soon lose jobs" in broker.stderr(), what="the log line")
    wait_for(lambda: publish_until("lost"), 60, "the loss")
    for _ in range(2):
        wait_for(lambda: (group := is_counted()) and group["backlog"] == len(broker.read_all("t/a")), 60, "the count")
        broker.stop()
        broker.start()
