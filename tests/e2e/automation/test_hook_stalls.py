"""A request that libcurl has not sent when its broker stalls. sim/whole/scenarios/automation/hook_stalls_test.c has the other cases."""

import threading

import pytest

from support.certificates import make_cert
from support.cluster import wait_for
from support.endpoint import Endpoint
from support.hooks import hook, start

pytestmark = pytest.mark.loopback_only


class SlowEndpoint(Endpoint):
    """Delays the TLS handshake of its first connection until `may_go_on` is set."""

    def __init__(self, cluster, certificate):
        self.has_connection, self.may_go_on, self.has_ended = (threading.Event() for _ in range(3))
        super().__init__(cluster, certificate=certificate)
        cluster.closers.append(self.may_go_on.set)

    def finish_request(self, request, client_address):
        if self.has_connection.is_set():
            super().finish_request(request, client_address)
            return
        self.has_connection.set()
        self.may_go_on.wait()
        try:
            super().finish_request(request, client_address)
        finally:
            self.has_ended.set()


@pytest.mark.long
def test_a_request_that_was_still_connecting_is_withdrawn(cluster):
    # Broken if the old value arrives behind the new one, which another broker has posted meanwhile.
    certificate = make_cert(cluster.folder, "endpoint")
    endpoint = SlowEndpoint(cluster, certificate)
    start(cluster, hook("h", endpoint.url, f"ca-file = {certificate[0]}", "timeout = 5m"), brokers=2)
    cluster.wait_linked()

    def states():
        return [broker.cluster()["connectors"][0]["state"] for broker in cluster.brokers]

    wait_for(lambda: sorted(states()) == ["standby", "up"], 30, "a runner")
    runner, other = cluster.brokers if states()[0] == "up" else reversed(cluster.brokers)
    other.publish("t/total", "1")
    assert endpoint.has_connection.wait(20)
    runner.pause()
    other.publish("t/total", "2")
    wait_for(lambda: "2" in endpoint.accepted(), 60, "the takeover")
    endpoint.may_go_on.set()
    runner.resume()
    wait_for(lambda: endpoint.has_ended.is_set() or len(endpoint.requests) > 2, 20, "the first connection to end")
    assert endpoint.accepted() == ["1", "2"]
