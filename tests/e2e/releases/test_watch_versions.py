"""Outranked messages, hashes of keys and senders beside a member of the last release."""

import pytest

from support import hooks, users
from support.cluster import BIN, cluster_key, hearsay, wait_for
from support.messages import RETAIN
from support.mixed_cluster import RELEASE_0_4
from support.releases import build

pytestmark = pytest.mark.long

LOGIN = users.basic("admin")


def read(broker, topic):
    answer = broker.http("GET", f"/topics/{topic}?cursor=earliest&wait=0", headers=LOGIN)
    return answer.json()["messages"] if answer.status == 200 else []


def switch(broker, program, args):
    assert broker.stop() == 0
    broker.program, broker.args = program, args
    broker.start()


def test_both_sides_write_while_one_is_older(cluster):
    # Broken if a mark or a hash needs the accepting broker's help, or if 0.4.0 trips over a mark or a sender.
    key = cluster_key(cluster)
    hooks.write(cluster, "new.conf", '[topic "#"]\nsender = yes\n')
    new, old = cluster.make(2, args=key, start=False)
    new.args, old.program = [*key, "--config", "new.conf"], build(RELEASE_0_4)
    new.start(ready=False), old.start(), new.wait_ready()
    users.add(new, "admin", role="admin", hash=users.digest(users.SECRET["admin"]))
    new.publish("linked", "x", "?acks=2&timeout=30s", LOGIN)
    for broker, other, body in ((old, new, "loser"), (new, old, "winner")):
        assert other.stop() == 0
        if not broker.is_running():
            broker.start()
        broker.publish("value", body, headers={**LOGIN, **RETAIN})
        broker.publish("order", "x", headers={**LOGIN, "Idempotency-Key": "17"})
    old.start()
    wait_for(lambda: len(read(new, "order")) == len(read(old, "order")) == 2, 30, "both copies")
    marked = read(new, "value")
    assert [(m["body"], m.get("outranked"), m.get("sender")) for m in marked] == [
        ("winner", None, "admin"),
        ("loser", True, None),
    ]
    (key_hash,) = {m["key_hash"] for m in read(new, "order")}

    switch(old, BIN, key)
    assert [(m["key_hash"], m.get("sender")) for m in read(old, "order")] == [(key_hash, None), (key_hash, "admin")]
    switch(new, build(RELEASE_0_4), key)
    assert [m["body"] for m in read(new, "value")] == ["winner", "loser"]
    assert new.stop() == 0
    assert hearsay("compact", "--data", new.data).returncode == 0
    new.program = BIN
    new.start()
    assert read(new, "value") == marked

    hooks.write(cluster, "cluster.key", "02" * 32 + "\n" + "01" * 32 + "\n")
    new.restart()
    assert read(new, "order")[0]["key_hash"] == key_hash
