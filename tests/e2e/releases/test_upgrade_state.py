"""An upgrade from 0.2.0 neither repeats finished work nor loses the work that waits."""

import pytest

from support.cluster import BIN, free_ports, wait_for
from support.endpoint import Endpoint
from support.groups import done, make, take
from support.hooks import hook, reports, write
from support.mixed_cluster import Versioned
from support.mqtt import V311, Client
from support.releases import build

pytestmark = pytest.mark.loopback_only

SESSIONS = {"plain": "t/#", "member": "$share/team/t/#"}


@pytest.mark.long
def test_hooks_groups_sessions_and_keys_go_on(cluster):
    # Broken if a reader begins again or at the end, or if a key or a deletion is forgotten.
    endpoint = Endpoint(cluster)
    write(cluster, "hearsay.conf", hook("h", endpoint.url))
    broker = Versioned(build("7eb0908e"), cluster.folder, free_ports(1)[0])
    broker.args = ["--config", "hearsay.conf"]
    cluster.brokers.append(broker.start())
    wait_for(lambda: reports(broker)["h"]["state"] == "up", what="the hook")
    make(broker, "jobs", "t/%23")
    clients = [Client(broker, name, V311, clean=False) for name in SESSIONS]
    for client, topic in zip(clients, SESSIONS.values()):
        client.subscribe(topic, 1)
    key = {"Idempotency-Key": "k", "Hearsay-Retain": "1"}
    first = broker.publish("t/a", "finished", headers=key)
    for client in clients:
        assert client.next().payload == b"finished"
        client.publish("flush", "")  # after this round trip, the client has sent its PUBACK
        client.close()
    done(broker, *take(broker, "jobs"), name="jobs")
    wait_for(lambda: reports(broker)["h"]["sent"] == 1, what="the first request")
    endpoint.answer = lambda _: 503
    broker.publish("t/a", "waiting")
    broker.publish("t/b", "deleted", headers={"Hearsay-Retain": "1"})
    assert broker.http("DELETE", "/topics/t/b").status < 300
    assert broker.stop() == 0

    endpoint.answer = lambda _: 200
    broker.binary = BIN
    broker.start()
    assert broker.http("POST", "/topics/t/a", "finished", key).json()["id"] == first["id"]
    broker.publish("t/a", "new")
    for name in SESSIONS:
        with Client(broker, name, V311, clean=False) as client:
            assert [client.next().payload, client.next().payload] == [b"waiting", b"new"]
    assert sorted(m["body"] for m in take(broker, "jobs", limit=10)) == ["new", "waiting"]  # it has no ordered_by
    wait_for(lambda: len(endpoint.accepted()) >= 3, 30, "the hook's backlog")
    assert endpoint.accepted() == ["finished", "waiting", "new"]
