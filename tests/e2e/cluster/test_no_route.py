"""A machine that has lost its network has no route, so connect() fails at once instead of later."""

import pytest

from support.bridges import reports, section, start
from support.cluster import cluster_key, wait_for

pytestmark = pytest.mark.loopback_only
ELSEWHERE = "192.0.2.1:3000"


@pytest.mark.parametrize("has_key", [False, True])
def test_a_broker_without_a_route_to_its_peer_keeps_serving(cluster, has_key):
    # Broken if the broker ends, or stops dialling.
    key_lines = [f"cluster-key = {cluster_key(cluster)[1]}"] if has_key else []
    broker = start(cluster, f"join = {ELSEWHERE}", "accept-empty = yes", *key_lines)
    wait_for(lambda: broker.metric("dials_total") >= 2, 20, "a second attempt")
    assert broker.http("POST", "/topics/door", b"open").status == 201


@pytest.mark.parametrize("scheme", ["mqtt", "mqtts"])
def test_a_bridge_without_a_route_reports_the_error(cluster, scheme):
    # Broken if the broker ends, or the bridge fails in silence.
    site = start(cluster, section(f"{scheme}://{ELSEWHERE}", "out = #"))
    wait_for(lambda: reports(site)["up"].get("last_error"), 20, "the error")
    assert site.http("POST", "/topics/door", b"open").status == 201
