"""Work groups beside a real broker of 0.4.0."""

import pytest

from support import releases
from support.cluster import free_ports
from support.groups import call, make, take, wait_group


@pytest.mark.long
def test_what_an_older_member_cannot_honour_is_refused(cluster):
    # Broken if the brokers came to disagree about a group, or if a refusal did not name the release.
    ports = free_ports(2)
    old = cluster.add(ports[0], program=releases.build("08899128")).start()
    new = cluster.add(ports[1], args=["--join", f"127.0.0.1:{old.port}"]).start()
    cluster.wait_linked()
    make(new, retry="0s")
    wait_group(old)

    def is_refused(path, **form):
        problem = call(new, path, **form).json()
        return (problem["status"], problem["code"]) == (409, "older_broker") and "0.4.0" in problem["detail"]

    def lease_at(broker, attempt):
        [job] = take(broker, wait=30)
        assert job["attempt"] == attempt
        return {"id": job["id"], "lease_token": job["lease_token"]}

    new.publish("t/a", "x")
    assert call(new, "g/fail", reason="why", **lease_at(new, 1)).status == 200
    lease = lease_at(old, 2)
    assert is_refused("g/done", **lease) and is_refused("g/fail", final=1, **lease)
    for is_away in False, True:
        if is_away:
            assert old.stop() == 0
        assert is_refused("g/pause") and is_refused("g/rewind", start="1h") and is_refused("h?topic=a&topic=b")
        assert call(new, "g/resume").status == 200
    assert call(new, "g/done", **lease).json()["settled"] == 1, "the older broker has handed its lease over"
