"""Requests whose answers have a topic each."""
import pytest

from support import cluster as harness
from support.mqtt import Client, properties


@pytest.mark.long
def test_topics_of_answers_disappear(cluster):
    # Broken if a broker whose clients have a topic for each answer needed more memory with every request.
    broker = cluster.make(1, args=["--retention", "2s"])[0]

    def topics():
        return [t["topic"] for t in broker.http("GET", "/topics").json()["topics"]]

    with Client(broker, "service") as service:
        for i in range(200):
            service.publish(f"reply/{i}", "x", properties=properties("PUBLISH", MessageExpiryInterval=1))
        service.publish("state", "on")
        harness.wait_for(lambda: topics() == ["state"], 60, "the end of the other topics")
        assert broker.http("GET", "/latest/state").body == b"on"
        assert broker.http("GET", "/latest/reply/7").status == 404
        service.publish("reply/7", "y")
        assert broker.http("GET", "/latest/reply/7").body == b"y"
        assert set(topics()) == {"state", "reply/7"}
