"""Settling with `leases`, where each message has its own token and its own result."""

import pytest

from support import releases
from support.cluster import JsonSocket, free_ports, wait_for
from support.groups import call, make, show, take, wait_group


def lease(job):
    return f"{job['id']}:{job['lease_token']}"


def settle(broker, verb, *leases, **form):
    answer = call(broker, f"g/{verb}", leases=",".join(leases), **form)
    assert answer.status == 200, answer
    body = answer.json()
    assert [body["results"].count(name) for name in ("settled", "already_done")] == [
        body["settled"],
        body["already_done"],
    ]
    return body["results"]


def lease_at(*holders):
    """Returns a lease with a token of its own from each of the brokers."""
    leases = []
    for holder in holders:
        holder.publish("t/a", "x")
        [job] = take(holder, wait=30)
        leases.append(lease(job))
    return leases


def swap_token(own, other):
    return own.split(":")[0] + ":" + other.split(":")[1]


def test_each_message_has_its_own_result(broker):
    # Broken if one stale token failed the other messages, or if a token were not checked.
    make(broker, retry="0s")
    a, b, c, d = lease_at(*[broker] * 4)
    assert settle(broker, "extend", a, b, c, d, lease="1h") == ["settled"] * 4
    assert settle(broker, "done", a) == ["settled"]
    assert settle(broker, "done", swap_token(b, c), a, c) == ["not_leased", "already_done", "settled"]
    assert settle(broker, "later", b, delay="0s") == ["settled"]
    [again] = take(broker)
    assert settle(broker, "fail", b, d, lease(again), final=1, reason="why") == ["not_leased", "settled", "settled"]
    wait_for(
        lambda: [m["meta"]["dead-reason"] for m in broker.poll("$dead/g/#")[0]] == ["why"] * 2, what="two dead letters"
    )
    broker.kill()
    broker.start()
    assert take(broker, wait=0) == []


def test_a_wrong_list_settles_nothing(broker):
    # Broken if a list were applied in part, or without its tokens.
    make(broker)
    [good] = lease_at(broker)
    job_id, token = good.split(":")
    wrong = [
        job_id,
        job_id + ":",
        ":" + token,
        good + "0",
        good + ":" + token,
        job_id + ":" + "0" * 16,
        ",".join([good] * 1000),
    ]
    forms = [{"leases": f"{good},{item}"} for item in wrong] + [{"leases": ""}, {"leases": ","}]
    forms += [{"leases": good, name: value} for name, value in (("lease_token", token), ("attempt", 1))]
    for form in forms:
        assert call(broker, "g/done", **form).json()["code"] == "bad_parameter", form
    assert call(broker, "g/extend", id=job_id, leases="as in 0.5.0").json() == {"settled": 1, "already_done": 0}
    repeated = broker.http(
        "POST", f"/groups/g/done?leases={good.replace(':', '%3A')}", "leases=" + ",".join([good] * 999)
    )
    assert repeated.json()["results"] == ["settled"] * 1000


def test_one_call_settles_the_leases_of_several_brokers(three):
    # Broken if the parts of a forwarded call were mixed up, or a JSON socket answered before the last one.
    first, second, third = three.brokers
    make(first)
    leases = lease_at(first, second, third, second, first)
    stale = swap_token(leases[1], leases[3])
    for broker in three.brokers:
        assert (
            settle(broker, "extend", *leases[:2], stale, *leases[2:])
            == ["settled"] * 2 + ["not_leased"] + ["settled"] * 3
        )
    client = JsonSocket(first.port)
    client.send(
        {"type": "done", "group": "g", "leases": leases[:1]},
        {"type": "done", "group": "g", "leases": [stale, *leases[2:], leases[0]]},
        {"type": "done", "group": "g", "leases": [7]},
        {"type": "done", "group": "g", "leases": leases[1]},
    )
    assert [client.read(30).get("results") for _ in range(4)] == [
        ["settled"],
        ["not_leased", *["settled"] * 3, "already_done"],
        None,
        ["settled"],
    ]
    client.close()
    assert settle(third, "done", *leases) == ["already_done"] * 5


@pytest.mark.long
def test_a_silent_holder_leaves_only_its_own_messages_in_doubt(cluster):
    # Broken if a worker were told to drop a job whose holder has merely not answered.
    holder, other = cluster.make(2)
    cluster.wait_linked()
    make(other)
    held, own = lease_at(holder, other)
    holder.pause()
    try:
        assert settle(other, "extend", held, own) == ["outcome_unknown", "settled"]
    finally:
        holder.resume()


@pytest.mark.ci
def test_beside_a_member_of_0_5_0(cluster):
    # Broken if that release settled such a call without its tokens, or if its leases could not be settled elsewhere.
    ports = free_ports(2)
    old = cluster.add(ports[0], program=releases.build("cae38b3d")).start()
    new = cluster.add(ports[1], args=["--join", f"127.0.0.1:{old.port}"]).start()
    cluster.wait_linked()
    make(new)
    wait_group(old)
    a, b, c = lease_at(old, new, old)
    assert call(old, "g/done", leases=a).json()["code"] == "bad_parameter"
    assert settle(new, "done", swap_token(a, c), b, c) == ["not_leased", "settled", "settled"]
    assert settle(new, "done", a) == ["settled"]
    wait_for(lambda: show(old).get("backlog") == 0, what="an empty group")
