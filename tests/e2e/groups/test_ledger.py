"""The group NAME.dead remembers which dead letters of NAME are dealt with, so its users can make letters disappear."""

import pytest

from support.cluster import wait_for
from support.groups import call, make, show, take
from support.mqtt import Wire, packet, text
from support.rights import add_user, ask, authorization, start_closed

LETTERS = "$dead/g/%23"


def add_dead_job(broker):
    make(broker, attempts=1)
    job_id = broker.publish("t/a", "order\n")["id"]
    take(broker)
    assert call(broker, "g/fail", id=job_id).status == 200
    wait_for(lambda: show(broker).get("dead") == 1, what="the dead letter")


def test_a_ledger_that_skips_letters_is_reported(broker):
    # Broken if a program can no longer drop the letters this way, or they disappear in silence.
    add_dead_job(broker)
    created = broker.cli("groups", "create", "g.dead", "--topic", "$dead/g/#")
    assert "no longer count as dead in g" in created.stderr
    wait_for(lambda: show(broker)["dead"] == 0, what="the figures")
    assert "earlier dead letters no longer count" in broker.stderr()


@pytest.mark.parametrize("has_ledger", [False, True])
def test_only_the_creator_uses_the_ledger_of_a_protected_group(cluster, has_ledger):
    # Broken if another user can discard letters through the ledger, or take its name.
    broker = start_closed(cluster, "--protect-groups")
    ann, bob = (add_user(broker, name, subscribe=["t/#", "$dead/#"]) for name in ("ann", "bob"))

    def post(login, path):
        return broker.http("POST", f"/groups/{path}", "", authorization(login)).status

    assert post(bob, "g.dead?topic=t/other") == 403
    assert post(ann, "g?topic=t/%23&attempts=1") == 200
    if not has_ledger:
        assert [post(bob, f"g.dead?topic={topic}") for topic in (LETTERS, "t/other")] == [403, 403]
        assert post(ann, f"g.dead?topic={LETTERS}") == 200
        return
    assert post(bob, "g/retry-dead") == 200
    job_id = ask(broker, "POST", "/topics/t/a", "x").json()["id"]
    assert post(bob, "g/take") == post(bob, f"g/fail?id={job_id}") == 200
    letter = wait_for(lambda: ask(broker, "GET", f"/groups/g/jobs/{job_id}").json().get("letter_id"), what="the letter")
    for path in "/take?wait=0", f"/done?id={letter}", "/pause", "?attempts=1":
        assert post(bob, "g.dead" + path) == 403, path
    with Wire(broker) as device:
        login = b"".join(text(word.encode()) for word in ("device", *bob))
        device.send(packet(0x10, text(b"MQTT") + b"\5\xc2\0\0\0" + login))
        assert device.read()[1][:2] == b"\0\0"
        device.send(packet(0x82, b"\0\1\0" + text(b"$share/g.dead/$dead/g/#") + b"\0"))
        assert device.read() == (0x90, b"\0\1\0\x87")
    assert post(ann, "g.dead/take") == post(ann, f"g.dead/done?id={letter}") == 200
