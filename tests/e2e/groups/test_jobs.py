"""An operator lists, looks up, cancels and retries single jobs. The scenarios of jobs_test.c have the faults."""

import json
import urllib.parse
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import releases
from support.cluster import Http, free_ports, wait_for
from support.groups import call, done, make, show, take, wait_group
from support.rights import ADMIN_LOGIN, add_user, ask, authorization, start_closed

UNKNOWN_ID = "0123456789abcdef-1"


def job_of(broker, job_id):
    answer = broker.http("GET", f"/groups/g/jobs/{job_id}")
    assert answer.status == 200, answer
    return answer.json()


def list_jobs(brokers, **query):
    """Follows all pages, each at the next broker."""
    jobs = []
    for page_count in range(1000):
        answer = brokers[page_count % len(brokers)].http("GET", "/groups/g/jobs?" + urllib.parse.urlencode(query))
        assert answer.status == 200, answer
        jobs += answer.json()["jobs"]
        if "next" not in answer.json():
            return jobs
        query["page"] = answer.json()["next"]
    raise AssertionError("the pages do not end")


def bodies_in(brokers, state, **query):
    return sorted(job["body"] for job in list_jobs(brokers, state=state, **query))


def change(broker, verb, *ids):
    answer = call(broker, f"g/{verb}", id=",".join(ids))
    assert answer.status == 200, answer
    return answer.json()["jobs"]


def fail(broker, job, **form):
    assert call(broker, "g/fail", id=job["id"], lease_token=job["lease_token"], **form).status == 200


def make_dead(broker, count):
    make(broker, attempts=1)
    ids = [
        broker.publish("t/a", f"order {i}", headers={"Hearsay-Meta-Dead-Id": UNKNOWN_ID})["id"] for i in range(count)
    ]
    for _ in ids:
        fail(broker, take(broker)[0], reason="no+server")
    wait_for(lambda: show(broker).get("dead") == count, what="the dead letters")
    return ids


@pytest.mark.both_engines
def test_each_state_shows_at_a_broker_that_has_no_worker(cluster):
    # Broken if a broker knows only the leases and reasons of its own workers, or a job is in two lists or in none.
    a, b = cluster.make(2)
    make(a, retry="10m", lease="10m")
    wait_group(b)
    ids = [a.publish("t/a", state)["id"] for state in ("settled", "dead", "retrying", "leased", "waiting")]
    done(a, *take(a))
    fail(a, take(a)[0], final=1, reason="for+good")
    fail(a, take(a, worker="web-3:4711")[0], reason="%3Cb%3Eno+tax+number")
    take(a, worker="web-4:17")
    wait_for(lambda: show(b).get("dead") == 1 and show(b)["retrying"] == 1, what="the figures")
    for broker in a, b:
        settled, dead, retrying, leased, waiting = jobs = [job_of(broker, job_id) for job_id in ids]
        assert [(job["id"], job["state"], job["topic"]) for job in jobs] == [
            (i, j["body"], "t/a") for i, j in zip(ids, jobs)
        ]
        assert (dead["attempt"], dead["reason"], waiting["attempt"]) == (1, "for good", 0)
        assert (retrying["attempt"], retrying["reason"]) == (1, "<b>no tax number")
        assert (
            retrying["worker"].startswith("web-3:4711 (127.0.0.1:") and retrying["next_attempt"] > retrying["failed_at"]
        )
        assert leased["worker"].startswith("web-4:17 (") and leased["broker"].endswith(str(a.port))
        assert leased["attempt"] == 1 and leased["lease_ends"] > leased["leased_at"] and "attempt" not in settled
        for job in jobs:
            assert [listed["id"] for listed in list_jobs([broker], state=job["state"])] == [job["id"]]
        assert [job["body"] for job in list_jobs([broker])] == ["retrying", "leased", "waiting"]
        assert "newest_dead" in show(broker)


@pytest.mark.both_engines
def test_pages_have_each_job_once_at_any_broker(cluster):
    # Broken if a page drops or repeats a job where the dispatcher's open jobs end and the log begins.
    brokers = a, b = cluster.make(2)
    make(a, retry="10m", lease="10m", ordered_by=2)
    wait_group(b)
    for i in range(90):
        brokers[i % 2].publish(f"t/{i % 30}", f"job {i:02}")
    held = []
    while len(held) < 30:
        held += take(b, limit=30)
    for job in held[:10]:
        fail(b, job)
    done(b, *held[10:20])
    states = {"retrying": held[:10], "settled": held[10:20], "leased": held[20:]}
    expected = {state: sorted(job["body"] for job in jobs) for state, jobs in states.items()}
    expected["waiting"] = sorted({f"job {i:02}" for i in range(90)} - {job["body"] for job in held})
    wait_for(lambda: show(a).get("backlog") == 80, what="the figures")
    for limit in 1000, 7:
        assert {state: bodies_in(brokers, state, limit=limit) for state in expected} == expected
        assert len(bodies_in(brokers, "unfinished", limit=limit)) == 80
    assert bodies_in(brokers, "unfinished", contains="job 8", limit=3) == [f"job 8{i}" for i in range(10)]


@pytest.mark.both_engines
def test_a_cancelled_job_never_runs_and_a_retried_one_runs_now(cluster):
    # Broken if an order reaches only the broker that got it, or changes a job whose state does not suit it.
    a, b = cluster.make(2)
    make(a, retry="1h")
    wait_group(b)
    failing, running, first, unwanted, last = (a.publish("t/a", str(i))["id"] for i in range(5))
    fail(a, take(a)[0])
    [held] = take(a)
    assert [job["was"] for job in change(b, "cancel", unwanted, running)] == ["waiting", "leased"]
    assert change(a, "cancel", unwanted) == [{"id": unwanted, "was": "settled", "changed": False}]
    assert [job["changed"] for job in change(b, "retry", first, failing)] == [False, True]
    assert not change(b, "discard", last)[0]["changed"]
    refusal = call(b, "g/cancel", id=f"{last},{UNKNOWN_ID}").json()
    assert refusal["code"] == "no_job" and UNKNOWN_ID in refusal["detail"]
    fail(a, held, final=1)
    got = []
    while len(got) < 3:
        got += take(b, limit=10)
    assert sorted(job["id"] for job in got) == sorted([failing, first, last])
    done(b, *got)
    wait_for(lambda: show(a)["backlog"] == 0, what="an empty group")
    assert (show(a)["dead"], show(a)["removed"], job_of(a, running)["state"]) == (0, 0, "settled")


@pytest.mark.both_engines
def test_chosen_dead_letters_are_retried_or_discarded(broker):
    # Broken if a double click sends a letter back twice, or a later retry of all letters revives a discarded one.
    wanted, unwanted, *others = make_dead(broker, 5)
    with ThreadPoolExecutor(4) as pool:
        [result] = [job for [job] in pool.map(lambda _: change(broker, "retry", wanted), range(4)) if job["changed"]]
    assert job_of(broker, result["new_id"])["retry_of"] == wanted and job_of(broker, wanted)["state"] == "settled"
    assert change(broker, "discard", unwanted) == [{"id": unwanted, "was": "dead", "changed": True}]
    assert [job["id"] for job in list_jobs([broker], state="dead", limit=2)] == others
    [again] = take(broker, limit=10)
    assert (again["id"], again["topic"], again["body"]) == (result["new_id"], "t/a", "order 0")
    assert call(broker, "g/discard-dead", id=others[0]).status == 400
    assert call(broker, "g/discard-dead").json() == {"discarded": 3}
    assert call(broker, "g/retry-dead").json()["retried"] == 0 and show(broker)["dead"] == 0


def test_a_retry_of_all_letters_ignores_an_id(broker):
    # Broken if a program of 0.5.0 that sends an id gets another answer than it did.
    job_id, _ = make_dead(broker, 2)
    assert broker.http("POST", f"/groups/g/retry-dead?id={job_id}", "").json()["retried"] == 2


def test_a_dead_job_is_found_by_its_reason_and_has_no_stamp_of_its_letter(broker):
    [job_id] = make_dead(broker, 1)
    [job] = list_jobs([broker], state="dead", contains="no server")
    assert job == job_of(broker, job_id) and not job.keys() & {"lamport", "origin"}


@pytest.mark.both_engines
def test_a_job_is_dead_as_soon_as_its_last_failure_is_answered(cluster):
    # Broken if a discard that follows at once finds the job leased or waiting, and changes nothing.
    brokers = a, b = cluster.make(2)
    make(a)
    wait_group(b)
    for i in range(20):
        job_id = a.publish("t/a", "x")["id"]
        fail(a, take(a)[0], final=1)
        assert change(brokers[i % 2], "discard", job_id)[0]["was"] == "dead", i


def test_each_job_names_its_own_worker_behind_a_proxy(broker):
    # Broken if a take renames the earlier leases of its connection.
    make(broker)
    ids = [broker.publish("t/a", "x")["id"] for _ in range(2)]
    with Http(broker.port) as shared:
        assert [shared("POST", f"/groups/g/take?worker={name}", "").status for name in "ab"] == [200, 200]
    assert [job_of(broker, job_id)["worker"][:3] for job_id in ids] == ["a (", "b ("]


def test_a_dead_job_outlasts_its_message(broker):
    # Broken if a job whose message is gone cannot be found or retried, although its letter is there.
    make(broker, attempts=1)
    wait_for(lambda: "backlog" in show(broker), what="the dispatcher")
    job_id = broker.publish("t/a", "order 0", headers={"Hearsay-Expire": "2s"})["id"]
    fail(broker, take(broker)[0])
    wait_for(lambda: broker.http("GET", f"/messages/{job_id}").status == 404, what="the expiry")
    assert (job_of(broker, job_id)["state"], job_of(broker, job_id)["body"]) == ("dead", "order 0")
    assert change(broker, "retry", job_id)[0]["changed"] and take(broker)[0]["body"] == "order 0"


@pytest.mark.both_engines
def test_any_message_is_found_by_its_id_at_once(cluster):
    # Broken if another broker does not wait for a new message, or a topic with '$' or a large body is left out.
    a, b = cluster.make(2)
    cluster.wait_linked()
    for topic, body in [("a/b", "small"), ("$own/c", "hidden from #"), ("a/large", "é" * 400_000)] * 3:
        receipt = a.publish(topic, body)
        found = b.http("GET", "/messages/" + receipt["id"]).json()
        assert (found["id"], found["topic"], found["body"]) == (receipt["id"], topic, body)
    stream = receipt["id"].split("-")[0]
    assert [b.http("GET", f"/messages/{i}").status for i in (UNKNOWN_ID, f"{stream}-999999", f"{stream}-0", "x")] == [
        404,
        404,
        400,
        400,
    ]


def test_long_bodies_are_cut_between_characters(broker):
    # Broken if a page grows with the bodies, or a cut turns text into base64.
    make(broker)
    job_id = broker.publish("t/a", "x" + "é" * 1_000_000)["id"]
    [listed] = list_jobs([broker])
    assert (listed["body"], listed["whole_bytes"]) == ("x" + "é" * 2047, 2_000_001)
    assert len(job_of(broker, job_id)["body"]) == 131072
    assert len(broker.http("GET", f"/messages/{job_id}").json()["body"]) == 1_000_001


def test_bad_requests_are_refused_with_their_reasons(broker):
    make(broker)
    other = broker.publish("elsewhere", "no job")["id"]
    for query in "state=done", "state=dead&state=waiting", "status=dead", "limit=0", "limit=1001", "page=x":
        assert broker.http("GET", f"/groups/g/jobs?{query}").status == 400, query
    for ids in "", "x", ",".join(f"0123456789abcdef-{i + 1}" for i in range(1001)):
        assert call(broker, "g/cancel", id=ids).status == 400
    assert [broker.http("GET", f"/groups/g/jobs/{i}").status for i in (other, UNKNOWN_ID, "x")] == [404, 404, 400]
    assert broker.http("GET", "/groups/h/jobs").json()["code"] == "no_group"
    assert broker.http("GET", "/groups/g/cancel").status == 405
    assert broker.http("POST", "/groups/g/discard-dead", json.dumps({"id": other})).status == 400


def test_cancelling_far_ahead_of_the_workers_has_a_limit(broker):
    # Broken if the group's snapshots can grow without end.
    make(broker)
    lines = '{"body":"x"}\n' * 16_001
    receipts = broker.http("POST", "/topics/t/a", lines, {"Content-Type": "application/x-ndjson"}).body.splitlines()
    ids = [json.loads(receipt)["id"] for receipt in receipts][1:]
    statuses = [call(broker, "g/cancel", id=",".join(ids[i : i + 1000])).status for i in range(0, 16_000, 1000)]
    assert statuses == [200] * 15 + [507]
    broker.restart()
    assert len(list_jobs([broker], limit=1000)) == 1001
    wait_for(lambda: show(broker).get("backlog") == 1001, what="the figures")


@pytest.mark.both_engines
def test_the_results_of_all_brokers_add_up(cluster):
    # Broken if a dead letter or a cancelled job counts as finished, or the chart has only one broker's workers.
    a, b = cluster.make(2)
    make(a, attempts=1)
    wait_group(b)
    ids = [a.publish("t/a", "x")["id"] for _ in range(5)]
    done(a, *take(a))
    done(b, *take(b))
    fail(b, take(b)[0])
    change(a, "cancel", ids[3])

    def sum_up():
        steps = a.http("GET", "/groups/g/rates").json()["steps"] or [{"finished": 0, "failed": 0}]
        return sum(step["finished"] for step in steps), sum(step["failed"] for step in steps), steps[-1].get("backlog")

    wait_for(lambda: sum_up() == (2, 1, 1), what="the rates")
    counts = [
        [broker.metric(f'group_{name}_total{{group="g"}}') for name in ("finished", "failed")] for broker in (a, b)
    ]
    assert counts == [[1, 0], [1, 1]]


def test_a_user_sees_only_what_it_may_read(cluster):
    # Broken if an id tells whether a hidden message exists, or a job's dead letter shows without its right.
    broker = start_closed(cluster)
    login = authorization(add_user(broker, "ann", subscribe=["t/#"]))
    ask(broker, "POST", "/groups/g?topic=t/%23&attempts=1")
    job_id, hidden = (ask(broker, "POST", f"/topics/{topic}", "x").json()["id"] for topic in ("t/a", "hidden"))
    ask(broker, "POST", "/groups/g/take")
    ask(broker, "POST", f"/groups/g/fail?id={job_id}&reason=secret")
    wait_for(lambda: ask(broker, "GET", "/groups/g").json().get("dead") == 1, what="the dead letter")
    letter = ask(broker, "GET", f"/groups/g/jobs/{job_id}").json()["letter_id"]
    record = job_id.split("-")[0] + "-1"

    def answer_for(method, path, message_id):
        problem = broker.http(method, path + message_id, "" if method == "POST" else None, login).json()
        return problem["status"], problem["code"], problem["detail"].replace(message_id, "")

    for method, path in ("GET", "/messages/"), ("GET", "/groups/g/jobs/"), ("POST", "/groups/g/discard?id="):
        assert len({answer_for(method, path, i) for i in (hidden, letter, record, UNKNOWN_ID)}) == 1, path
    assert broker.http("GET", f"/messages/{record}", headers=authorization(ADMIN_LOGIN)).status == 404
    seen = broker.http("GET", f"/groups/g/jobs/{job_id}", headers=login).json()
    assert seen["state"] == "dead" and "reason" not in seen
    for method, path in ("GET", "/groups/g/jobs?state=dead"), ("POST", f"/groups/g/discard?id={job_id}"):
        status, _, detail = answer_for(method, path, "")
        assert status == 403 and "$dead/g/#" in detail


@pytest.mark.parametrize("is_protected", [False, True])
def test_only_the_creator_drops_the_jobs_of_a_protected_group(cluster, is_protected):
    # Broken if the option changes the default, keeps a worker from working, or forgets the creator in a rewind.
    broker = start_closed(cluster, *(["--protect-groups"] if is_protected else []))
    ann, bob = (authorization(add_user(broker, name, subscribe=["t/#", "$dead/#"])) for name in ("ann", "bob"))

    def post(login, path):
        return broker.http("POST", f"/groups/{path}", "", login).status

    assert post(ann, "g?topic=t/%23&alarm_dead=1") == post(ann, "g/rewind?start=earliest") == 200
    job_id = ask(broker, "POST", "/topics/t/a", "x").json()["id"]
    for path in (
        "g?topic=t/%23&alarm_dead=1&lease=1m",
        "g/take",
        f"g/later?id={job_id}",
        f"g/retry?id={job_id}",
        "g/retry-dead",
    ):
        assert post(bob, path) == 200, path
    guarded = [
        f"g/cancel?id={job_id}",
        f"g/discard?id={job_id}",
        "g/discard-dead",
        "g?alarm_after=1h",
        "g.dead/rewind?start=latest",
    ]
    for path in [*guarded, "g/rewind?start=latest"]:
        assert (post(bob, path), post(ann, path)) == (403 if is_protected else 200, 200), path
    removal = broker.http("DELETE", "/groups/g", headers=bob)
    assert (removal.status, b"protect-groups" in removal.body) == ((403, True) if is_protected else (200, False))


@pytest.mark.long
def test_an_older_member_honours_a_cancellation_and_blocks_an_early_retry(cluster):
    # Broken if a list hides that it lacks the leases of 0.5.0, or a retry that 0.5.0 would ignore is accepted.
    low, high = free_ports(2)
    old = cluster.add(high, program=releases.build("cae38b3d")).start()
    new = cluster.add(low, args=["--join", f"127.0.0.1:{old.port}"]).start()
    cluster.wait_linked()
    make(new, retry="1h")
    failing, unwanted, wanted = (new.publish("t/a", str(i))["id"] for i in range(3))
    fail(new, take(new, wait=30)[0])
    assert call(new, "g/retry", id=failing).json()["code"] == "older_broker"
    assert new.http("GET", "/groups/g/jobs").json()["partial"]
    assert change(new, "cancel", unwanted)[0]["changed"]
    assert [job["id"] for job in take(old, limit=10)] == [wanted]
