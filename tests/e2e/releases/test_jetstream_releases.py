"""Brokers of earlier releases and of today on the same NATS servers."""

import pytest

from support import releases
from support.cluster import free_ports, wait_for
from support.jetstream import needs_nats, serve
from support.messages import bodies

WITH_JETSTREAM = releases.PROGRAMS[releases.PROGRAMS.index("6bad1acc") :]


@pytest.mark.long
@pytest.mark.loopback_only
@needs_nats
@pytest.mark.parametrize("commit", WITH_JETSTREAM)
def test_both_releases_share_the_streams(cluster, commit):
    # Broken if an upgrade, or going back, loses a message, a retained value or a reader's cursor.
    cluster.use_servers(serve(cluster))
    old_port, new_port = free_ports(2)
    old = cluster.add(old_port, program=releases.build(commit)).start()
    old.publish("t", "before", headers={"Hearsay-Retain": "1"})
    _, cursor = old.poll("t", cursor="earliest")

    new = cluster.add(new_port).start()
    assert new.http("GET", "/latest/t").body == b"before"
    new.publish("t", "new", headers={"Hearsay-Retain": "1"})
    old.publish("t", "old")
    wait_for(lambda: bodies(new, "t") == bodies(old, "t") == ["before", "new", "old"], what="all messages at both")
    assert [message["body"] for message in new.poll("t", cursor=cursor)[0]] == ["new", "old"]

    assert (new.stop(), old.stop()) == (0, 0)
    old.start()
    assert bodies(old, "t") == ["before", "new", "old"]
    assert [message["body"] for message in old.http("GET", "/retained/t").json()["messages"]] == ["new"]
