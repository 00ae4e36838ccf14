"""What a broker knows of the releases of its members, and mutes and work groups beside the last release."""

import pathlib
import subprocess

import pytest

from support.cluster import BIN, JETSTREAM, cluster_key, free_ports, wait_for
from support.imports import KEEP, OLD, import_table, undo_id
from support.mixed_cluster import RELEASE_0_4
from support.releases import build

pytestmark = [pytest.mark.ci, pytest.mark.skipif(bool(JETSTREAM), reason="the engine jetstream has no members")]


def objection(broker):
    """Returns why the broker refuses an undo, which is new in 0.5.0, or an empty text."""
    answer = broker.http("DELETE", "/topics?id=" + undo_id(import_table(broker, [OLD], 9000)))
    if answer.status == 200:
        return ""
    assert answer.json()["code"] == "older_broker", answer
    return answer.json()["detail"]


def switch(broker, program):
    assert broker.stop() == 0
    broker.program = program
    broker.start()


def test_a_member_behind_a_third_broker_is_followed_through_a_downgrade(cluster):
    # Broken if only a direct link tells a release, or if a restart forgets it.
    first, _, far = cluster.make(3, relays=True, args=KEEP, start=False)
    cluster.relays[0].cut(), cluster.relays[2].cut()
    for broker in cluster.brokers:
        broker.start(ready=False)
    for broker in cluster.brokers:
        broker.wait_ready(30)
    wait_for(lambda: not objection(first), 30, "the releases of all members")

    switch(far, build(RELEASE_0_4))
    says = f"the member 127.0.0.1:{far.port} was last seen running an older release (0.4.0)"
    wait_for(lambda: says in objection(first), 30, "the downgrade")
    assert far.stop() == 0
    first.restart()
    assert says in objection(first)
    assert first.http("DELETE", "/topics/t?messages-only=1").status == 200

    far.program = BIN
    far.start(ready=False)
    far.wait_ready(30)
    wait_for(lambda: not objection(first), 30, "the upgrade")
    assert far.stop() == 0
    assert not objection(first.restart())


def test_a_member_that_nobody_has_met_counts_as_older_until_it_is_forgotten(cluster):
    port, dead = free_ports(2)
    cluster.write_peers([port, dead])
    broker = cluster.add(port, args=KEEP).start(ready=False)
    broker.wait_ready(30)
    says = objection(broker)
    assert f"127.0.0.1:{dead} has not shown its release" in says and f"'hearsay forget 127.0.0.1:{dead}'" in says
    assert broker.cli("forget", f"127.0.0.1:{dead}").returncode == 0
    assert not objection(broker)


def test_no_data_is_not_shared_beside_the_last_release(cluster):
    options = ["--shared-sections=yes", *cluster_key(cluster)]
    new, old = cluster.make(2, args=options)
    switch(old, build(RELEASE_0_4))
    cluster.wait_linked()
    section = "[alarm a]\ntopic = t\nwhen = value() > 1\n"
    admin = {"Authorization": "Bearer " + pathlib.Path(new.data, "local-admin").read_text().split()[-1]}
    wait_for(lambda: new.http("PUT", "/sections/alarm/a", section, admin).status < 300, 30, "the section")
    assert new.http("PUT", "/sections/alarm/a", section + "no-data = 1h", admin).json()["code"] == "older_broker"


def muted(broker):
    return sorted(mute["topic"] for mute in broker.http("GET", "/alarms").json().get("muted", []))


def change_mute(broker, method, topic):
    query = f"topic={topic}" + ("&for=7d" if method == "POST" else "")
    wait_for(lambda: broker.http(method, "/alarms/warm/mute?" + query, "").status == 200, 30, "the alarm")


def test_mutes_survive_the_upgrade_and_merge_beside_the_last_release(cluster):
    # Broken if an upgrade ends a mute, or if a member that runs 0.4.0 has other mutes than the rest.
    pathlib.Path(cluster.folder, "hearsay.conf").write_text('[alarm "warm"]\ntopic = +\nwhen = value() > 10\n')
    new, old = cluster.make(2, args=["--config", "hearsay.conf"], program=build(RELEASE_0_4))
    cluster.wait_linked()
    change_mute(new, "POST", "freezer"), change_mute(new, "POST", "wine")
    wait_for(lambda: muted(old) == ["freezer", "wine"])
    switch(new, BIN)
    assert muted(new) == ["freezer", "wine"]

    assert old.stop() == 0
    change_mute(new, "DELETE", "freezer"), change_mute(new, "POST", "cheese")
    assert new.stop() == 0
    change_mute(old.start(), "POST", "fridge"), change_mute(old, "DELETE", "wine")
    new.start()
    wait_for(lambda: muted(new) == muted(old) == ["cheese", "fridge"], 30, "the merge")


def test_the_options_of_a_group_follow_a_change_by_the_last_release(cluster):
    # Broken if the record of a single option outranks a later definition of 0.4.0, at once or after the next change.
    def change(broker, query, lease_ms, attempts):
        wait_for(lambda: broker.http("POST", "/groups/g?topic=job&" + query, "").status == 200, 30, "the change")
        for member in cluster.brokers:
            wait_for(
                lambda m=member: [m.http("GET", "/groups/g").json().get(key) for key in ("lease_ms", "attempts")]
                == [lease_ms, attempts]
            )

    first, second = cluster.make(2)
    cluster.wait_linked()
    change(first, "lease=1s&attempts=1", 1000, 1)
    change(first, "lease=2s", 2000, 1)
    switch(second, build(RELEASE_0_4))
    change(second, "lease=1s", 1000, 1)
    switch(second, BIN)
    cluster.wait_linked()
    change(first, "attempts=2", 1000, 2)


def test_dead_letters_and_alarms_of_a_group_beside_the_last_release(cluster):
    # Broken if a letter that 0.4.0 has retried comes back again, or a group gets an alarm that 0.4.0 would not raise.
    old, new = cluster.make(2, program=build(RELEASE_0_4))
    cluster.wait_linked()
    assert old.http("POST", "/groups/g?topic=job", "").status == 200
    old.publish("$dead/g/job", "first", headers={"Hearsay-Meta-Dead-Topic": "job"})
    command = [old.program, "work", "--port", str(old.port), "--group", "g", "--retry-dead"]
    wait_for(lambda: b"sent back" in subprocess.run(command, capture_output=True).stderr, 30, "the old retry")
    switch(new, BIN)
    new.publish("$dead/g/job", "second")
    assert new.http("POST", "/groups/g/retry-dead", "", timeout=30).json()["retried"] == 1
    assert new.http("POST", "/groups/g?alarm_dead=1", "").json()["code"] == "older_broker"
    wait_for(lambda: all(b.http("GET", "/groups/g").json().get("backlog") == 2 for b in (old, new)))
