"""hearsay copy --move carries users, work groups and delayed messages; without it, the copy names them."""

import json
import signal
from datetime import datetime

import pytest

from support import groups, users
from support.client import Client
from support.cluster import Broker, Cluster, hearsay, wait_for
from support.exports import apart
from support.jetstream import publish_lines


def copy(old: Broker, new: Broker, *args: str, code: int = 0) -> str:
    done = hearsay("copy", "--from", old.url(), "--to", new.url(), *args, timeout=120)
    assert done.returncode == code, done.stderr
    return done.stderr


def drain(broker: Broker, name: str = "g") -> list[str]:
    """Finishes the group's whole backlog, and returns the bodies."""
    bodies: list[str] = []
    while jobs := groups.take(broker, name, limit=1000, wait=1):
        groups.done(broker, *jobs, name=name)
        bodies += [job["body"] for job in jobs]
    return bodies


def end_of_life(message: dict) -> float:
    return datetime.fromisoformat(message["time"]).timestamp() + int(message["meta"]["message-expiry"])


def write_login(tmp_path, name: str, secret: str) -> str:
    path = tmp_path / f"{name}.txt"
    path.write_text(f"{name}:{secret}")
    path.chmod(0o600)
    return str(path)


def test_exactly_the_unfinished_jobs_run_at_the_new_cluster(cluster: Cluster) -> None:
    # Broken if a finished, skipped or dead job runs again, if a waiting or retrying one is lost, or a setting is.
    old, new = apart(cluster), apart(cluster)
    old.publish("t/0", "before the group")
    settings = {"lease": "7s", "retry": "3s", "attempts": 4, "in_flight": 500, "per_worker": 200, "alarm_after": "1h"}
    groups.make(old, **settings, alarm_dead=1)
    publish_lines(old, [{"topic": f"t/{i % 7}", "body": str(i)} for i in range(100)])
    taken = []
    while len(taken) < 70:  # a take answers with the jobs that are at hand
        taken += groups.take(old, limit=70 - len(taken))
    groups.done(old, *taken[:3], *taken[5:])
    assert groups.call(old, "g/fail", id=taken[3]["id"], delay="1h").status == 200
    assert groups.call(old, "g/fail", id=taken[4]["id"], final=1, reason="broken").status == 200
    wait_for(lambda: groups.show(old)["dead"] == 1, what="the dead letter")

    assert "work group g is paused at --from, and has 31 unfinished jobs at --to" in copy(old, new, "--move")
    assert sorted(map(int, drain(new))) == [3, *range(70, 100)]
    assert groups.take(old, wait=0) == []
    before, after = groups.show(old), groups.show(new)
    for key in (
        "topics",
        "lease_ms",
        "retry_ms",
        "attempts",
        "in_flight",
        "per_worker",
        "alarm_after_ms",
        "alarm_dead",
    ):
        assert after[key] == before[key], key

    assert new.cli("groups", "retry", "g", taken[4]["id"]).returncode == 0
    assert drain(new) == ["4"]
    old.publish("t/0", "from a publisher that has not moved yet")
    assert "twice" not in copy(old, new, "--move")
    assert drain(new) == ["from a publisher that has not moved yet"]


def test_a_dead_letter_that_was_retried_stays_retried(cluster: Cluster) -> None:
    # Broken if the new cluster offers the letter again, or loses the job that the retry has made of it.
    old, new = apart(cluster), apart(cluster)
    groups.make(old)
    for body in ("retried", "still dead"):
        old.publish("t/0", body)
        groups.call(old, "g/fail", id=groups.take(old)[0]["id"], final=1)
        wait_for(lambda: groups.show(old)["dead"] == 1, what="the dead letter")
        if body == "retried":
            assert old.cli("groups", "retry", "g").returncode == 0
            wait_for(lambda: groups.show(old)["dead"] == 0, what="the retry")
            groups.call(old, "g/later", id=groups.take(old)[0]["id"], delay="1h")
    copy(old, new, "--move")
    assert drain(new) == ["retried"]
    wait_for(lambda: groups.show(new)["dead"] == 1, what="one dead letter")
    assert new.cli("groups", "retry", "g").returncode == 0
    assert drain(new) == ["still dead"]


def test_an_ordered_group_keeps_the_order_of_its_waiting_jobs(cluster: Cluster) -> None:
    # Broken if the jobs that wait behind a retry are handed out together, or in another order.
    old, new = apart(cluster), apart(cluster)
    groups.make(old, ordered_by=2)
    publish_lines(old, [{"topic": f"t/stuck/{i}", "body": str(i)} for i in range(3)])
    groups.call(old, "g/later", id=groups.take(old)[0]["id"], delay="1h")
    publish_lines(old, [{"topic": f"t/{i}", "body": "finished"} for i in range(20)])
    assert drain(old) == ["finished"] * 20
    copy(old, new, "--move")
    for body in "012":
        [job] = groups.take(new, limit=10)
        assert job["body"] == body
        groups.done(new, job)
    wait_for(lambda: groups.show(new)["backlog"] == 0, what="an empty backlog")


def test_a_paused_group_stays_paused(cluster: Cluster) -> None:
    # Broken if a move starts the jobs that an operator has stopped.
    old, new = apart(cluster), apart(cluster)
    groups.make(old)
    groups.call(old, "g/pause")
    old.publish("t/0", "job")
    assert "stays paused at --to" in copy(old, new, "--move")
    assert groups.take(new, wait=0) == []
    groups.call(new, "g/resume")
    assert drain(new) == ["job"]


def test_a_move_that_was_interrupted_starts_the_group_that_it_has_paused(cluster: Cluster) -> None:
    # Broken if the second run takes the first one's pause for an operator's, so that no job runs in either cluster.
    old, new = apart(cluster), apart(cluster)
    groups.make(old)
    publish_lines(old, [{"topic": "t/0", "body": body} for body in ("running", "waiting")])
    running = groups.take(old)
    copier = Client("copy", "--from", old.url(), "--to", new.url(), "--move")
    try:
        copier.wait_err("waiting for the running jobs of g: 1")
    finally:
        copier.kill()
    groups.done(old, *running)
    assert "warning" not in copy(old, new, "--move")
    assert drain(new) == ["waiting"]


def test_following_carries_only_what_is_new(cluster: Cluster, tmp_path) -> None:
    # Broken if a late group is stranded, or if a user that was removed from the new cluster comes back.
    old, new = apart(cluster), apart(cluster)
    for name in ("admin", "reader", "writer"):
        users.add(old, name, hash=users.digest(users.SECRET[name]), role="admin")
    login = write_login(tmp_path, "admin", users.SECRET["admin"])
    copier = Client("copy", "--from", old.url(), "--from-credentials", login, "--to", new.url(), "--move", "--follow")
    try:
        copier.wait_err("copying new messages")
        assert [users.change(b, name, "DELETE").status for b, name in ((new, "reader"), (old, "writer"))] == [200, 200]
        users.add(old, "late", hash=users.digest("late"))
        groups.make(old)
        copier.wait_err("work group g is paused at --from")
        old.publish("t/0", "waiting")
        users.add(old, "later", hash=users.digest("later"))
        cancelled, _ = (old.publish(f"later/{i}", "x", headers={"Hearsay-Delay": "1h"}) for i in range(2))
        assert old.http("DELETE", f"/delayed/{cancelled['id']}").status == 200
    finally:
        code = copier.kill(signal.SIGINT)
    assert code == 0, copier.err
    assert "the user 'writer' has been removed from --from" in copier.err
    assert [user["name"] for user in new.http("GET", "/users").json()["users"]] == ["admin", "late", "later", "writer"]
    assert [m["topic"] for m in new.http("GET", "/delayed/%23").json()["delayed"]] == ["later/1"]
    assert drain(new) == ["waiting"]


def test_a_new_run_brings_back_nothing_that_was_removed(cluster: Cluster, tmp_path) -> None:
    # Broken if a user regains its rights, a removed group returns, or a cancelled message is published after all.
    old, new = apart(cluster), apart(cluster)
    for name in ("admin", "writer"):
        users.add(old, name, hash=users.digest(users.SECRET[name]), role="admin")
    groups.make(old)
    old.publish("later/far", "x", headers={"Hearsay-Delay": "1h"})
    move = ("--move", "--from-credentials", write_login(tmp_path, "admin", users.SECRET["admin"]))
    copy(old, new, *move)
    [waiting] = new.http("GET", "/delayed/%23").json()["delayed"]
    for path in (f"/delayed/{waiting['id']}", "/groups/g", "/users/writer"):
        assert new.http("DELETE", path, headers=users.basic("admin")).status == 200, path

    said = copy(old, new, *move)
    assert "the user 'writer' has been removed from --to" in said
    assert "the work group g has been removed from --to" in said
    assert [user["name"] for user in new.http("GET", "/users").json()["users"]] == ["admin"]
    assert new.http("GET", "/groups").json()["groups"] == []
    assert new.http("GET", "/delayed/%23").json()["delayed"] == []
    groups.call(old, "g/resume")
    assert "work group g is paused at --from" in copy(old, new, *move)


def test_a_new_run_does_not_copy_a_deleted_job_again(cluster: Cluster) -> None:
    # Broken if an erased message returns, and runs as a new job although it was finished.
    old, new = apart(cluster), apart(cluster)
    groups.make(old)
    old.publish("t/0", "finished")
    assert drain(old) == ["finished"]
    copy(old, new, "--move")
    assert new.http("DELETE", "/topics/t/0").status == 200
    wait_for(lambda: new.read_all() == [], what="the deletion")
    old.publish("t/0", "later")
    copy(old, new, "--move")
    assert drain(new) == ["later"]


def test_a_move_back_into_the_old_cluster_is_refused(cluster: Cluster) -> None:
    # Broken if the old cluster gets copies of its own messages, and runs them as new jobs.
    old, new = apart(cluster), apart(cluster)
    old.publish("t/0", "once")
    copy(old, new, "--move")
    assert "move into an empty cluster" in copy(new, old, "--move", code=2)
    assert [m["body"] for m in old.read_all()] == ["once"]


def test_the_last_message_of_a_quiet_topic_moves_too(cluster: Cluster) -> None:
    # Broken if /latest answers at the old cluster but not at the new one, or with a cut body.
    old, new = apart(cluster, args=["--retention", "1s"]), apart(cluster)
    bodies = {f"quiet/{i} ä%?": str(i) for i in range(250)} | {"quiet/large": "0123456789" * 50000}
    old.publish("quiet/large", "older")
    old.publish("quiet/large", "retained", headers={"Hearsay-Retain": "1"})
    publish_lines(old, [{"topic": topic, "body": body} for topic, body in bodies.items()])

    def has_aged_out() -> bool:
        old.publish("busy", "x")
        return all(t["messages"] == 0 for t in old.http("GET", "/topics?prefix=quiet").json()["topics"])

    wait_for(has_aged_out, 60, "retention")
    assert "a topic's last message stays behind" in copy(old, apart(cluster))
    for _ in range(2):
        copy(old, new, "--move")
        copies = [(m["topic"], m["body"]) for m in new.read_all() if m["topic"] != "busy"]
        assert sorted(copies) == sorted([*bodies.items(), ("quiet/large", "retained")])
    assert new.http("GET", "/latest/quiet/large").body.decode() == bodies["quiet/large"]


def test_a_sender_cancels_its_delayed_message_by_the_old_receipt(cluster: Cluster, tmp_path) -> None:
    # Broken if the message becomes the administrator's, or if another user can cancel it.
    old, new = apart(cluster), apart(cluster)
    users.add(old, "admin", hash=users.digest(users.SECRET["admin"]), role="admin")
    for name in ("reader", "writer"):
        users.add(old, name, hash=users.digest(users.SECRET[name]), publish=["#"], subscribe=["#"])
    receipt = old.publish("later", "x", headers={"Hearsay-Delay": "1h", **users.basic("writer")})
    copy(old, new, "--move", "--from-credentials", write_login(tmp_path, "admin", users.SECRET["admin"]))
    path = f"/delayed/{receipt['id']}"
    assert [new.http("DELETE", path, headers=users.basic(name)).status for name in ("reader", "writer")] == [404, 200]
    assert new.http("GET", "/delayed/%23").json()["delayed"] == []


def test_a_group_keeps_its_creator(cluster: Cluster, tmp_path) -> None:
    # Broken if protect-groups locks a user out of the group that the user has created.
    old, new = (apart(cluster, args=["--protect-groups", "yes"]) for _ in range(2))
    users.add(old, "admin", hash=users.digest(users.SECRET["admin"]), role="admin")
    for name in ("reader", "writer"):
        users.add(old, name, hash=users.digest(users.SECRET[name]), publish=["#"], subscribe=["#"])
    assert old.http("POST", "/groups/g?topic=t/%23", "", users.basic("writer")).status == 200
    copy(old, new, "--move", "--from-credentials", write_login(tmp_path, "admin", users.SECRET["admin"]))
    rewinds = [
        new.http("POST", "/groups/g/rewind?start=latest", "", users.basic(name)) for name in ("reader", "writer")
    ]
    assert [answer.status for answer in rewinds] == [403, 200]


def test_a_delayed_message_is_published_once_at_its_time(cluster: Cluster) -> None:
    # Broken if a second run carries it again, or copies the message that the old cluster has published meanwhile.
    old, new = apart(cluster), apart(cluster)
    far = old.publish("later/far", "far", headers={"Hearsay-Delay": "1h", "Hearsay-Meta-Colour": "red"})
    old.publish("later/near", "near", headers={"Hearsay-Delay": "2s"})
    copy(old, new, "--move")
    for broker in (old, new):
        assert [m["body"] for m in broker.poll("later/near", wait=20)[0]] == ["near"]
    copy(old, new, "--move")
    assert [m["body"] for m in new.read_all()] == ["near"]
    [waiting] = new.http("GET", "/delayed/%23").json()["delayed"]
    assert (waiting["topic"], waiting["due"]) == ("later/far", far["due"])


@pytest.mark.parametrize("option", [[], ["--move"]])
def test_a_copy_keeps_its_remaining_lifetime_and_its_key(cluster: Cluster, option: list[str]) -> None:
    # Broken if a lifetime begins anew, or if a reader takes a repeated publish for a new one.
    old, new = apart(cluster), apart(cluster)
    old.publish("code", "1234", headers={"Hearsay-Expire": "1h"})
    old.publish("clock", "x", headers={"Hearsay-Delay": "3s"})
    old.poll("clock", wait=20)
    old.publish("order", "tea", headers={"Idempotency-Key": "order-7"})
    assert "idempotency" not in copy(old, new, *option)
    assert abs(end_of_life(new.poll("code")[0][0]) - end_of_life(old.poll("code")[0][0])) <= 1.5
    new.publish("order", "tea", headers={"Idempotency-Key": "order-7"})
    assert {m["key_hash"] for m in new.poll("order")[0]} == {old.poll("order")[0][0]["key_hash"]}


def test_a_plain_copy_names_what_stays_behind(cluster: Cluster) -> None:
    # Broken if "the same at both" is all that an operator hears.
    old, new = apart(cluster), apart(cluster)
    groups.make(old, name="mail")
    users.add(old, "lamp", hash=users.digest(users.SECRET["all"]))
    old.publish("reminder", "x", headers={"Hearsay-Delay": "1h"})
    warnings = [line for line in copy(old, new, "--quiet").splitlines() if "without --move" in line]
    assert [line.rsplit(": ", 1)[1] for line in warnings] == ["mail", "reminder", "lamp"]
    assert new.http("GET", "/groups").json()["groups"] == []


def test_users_keep_their_secrets_and_rights(cluster: Cluster, tmp_path) -> None:
    # Broken if a user needs a new password, gains a right, or replaces a user of the new cluster.
    old, new = apart(cluster), apart(cluster)
    users.add(old, "writer", hash=users.digest(users.SECRET["writer"]), publish=["a/#"], subscribe=[])
    users.add(old, "admin", hash=users.digest("the old secret"), role="admin")
    users.add(new, "admin", hash=users.digest("the new secret"), role="admin")
    assert "hash" not in old.http("GET", "/move").body.decode()
    assert "only after a login" in copy(old, new, "--move", code=2)
    said = copy(old, new, "--move", "--from-credentials", write_login(tmp_path, "admin", "the old secret"))
    assert "users carried: 1" in said
    assert "the user 'admin' has another secret" in said
    assert [new.http("POST", f"/topics/{t}/x", b"", users.basic("writer")).status for t in "ab"] == [201, 403]
    assert new.http("GET", "/users", headers=users.as_admin("the old secret")).status == 401


def test_a_move_that_cannot_work_changes_nothing(cluster: Cluster, tmp_path) -> None:
    # Broken if the old group is paused before the command finds out, or if protected messages become public.
    old, new = apart(cluster), apart(cluster)
    groups.make(old)
    old.publish("t/0", "job")
    groups.make(new, topic="other/%23")
    assert "leave out --topic" in copy(old, new, "--move", "--topic", "t/#", code=2)
    assert "with other topics" in copy(old, new, "--move", code=2)
    users.add(old, "writer", hash=users.digest(users.SECRET["writer"]))
    login = write_login(tmp_path, "writer", users.SECRET["writer"])
    assert "needs an administrator" in copy(old, new, "--move", "--from-credentials", login, code=2)
    assert drain(old) == ["job"]

    users.add(old, "admin", hash=users.digest(users.SECRET["admin"]), role="admin")
    old.args += ["--require-login", "yes"]
    old.restart()
    login = write_login(tmp_path, "admin", users.SECRET["admin"])
    assert "anybody could read the copies" in copy(old, new, "--move", "--from-credentials", login, code=2)
    assert new.read_all() == []


def test_wrong_progress_is_refused(broker: Broker) -> None:
    # Broken if an import can settle jobs that do not exist yet, or if a part of a refused one takes effect.
    groups.make(broker)
    job = broker.publish("t/0", "job")["id"]
    stream, owner = job.split("-")[0], "owner 0000000000000000\n"
    for lines in (
        "",
        f"done {job}\n",
        f"{owner}done {job}\nfinished {job}\n",
        f"{owner}done {job} {job}\n",
        f"{owner}through {stream}-999999\n",
        f"{owner}done {stream}-999999\n",
        f"{owner}open {job}\n",
        f"{owner}done \xff\0\n",
    ):
        assert broker.http("POST", "/move/groups/g", lines.encode("latin-1")).status == 400, lines
    assert broker.http("POST", "/move/groups/unknown", owner).status == 404
    assert broker.http("POST", "/move/key-secret", "xyz").status == 400
    assert drain(broker) == ["job"]


def test_only_an_administrator_may_give_a_copy_its_key_hash(broker: Broker) -> None:
    # Broken if a publisher can make readers drop the message of another as a repeat.
    users.add(broker, "writer", hash=users.digest(users.SECRET["writer"]), publish=["#"])
    line = json.dumps({"topic": "t", "body": "x", "copied_key_hash": "ab" * 16})
    broker.http("POST", "/topics", line, {"Content-Type": "application/x-ndjson", **users.basic("writer")})
    assert [m.get("key_hash") for m in broker.read_all()] == [None]
