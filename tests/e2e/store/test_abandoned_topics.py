"""Topics that nobody uses any more pile up, and the operator hears of it."""
import json

from support.cluster import wait_for
from support.users import SECRET, add, basic, digest

LINES = {"Content-Type": "application/x-ndjson"}


def test_reply_topics_cause_a_warning_until_topic_retention_is_set(cluster):
    """Broken if the warning is missing somewhere, repeats, outlasts its remedy, or shows names without the right."""
    (broker,) = cluster.make(1, args=["--retention", "200ms"])
    for first in range(0, 60000, 1000):
        lines = "".join(
            json.dumps({"topic": f"shop/{i % 7}/reply/{i}", "body": "ok"}) + "\n" for i in range(first, first + 1000)
        )
        assert broker.http("POST", "/topics", lines, LINES).status == 200
    wait_for(lambda: broker.metric("topics_abandoned") == 60000, 30)
    found = broker.cluster()["abandoned_topics"]
    assert found["filter"] == "shop/+/reply/+" and "set topic-retention" in found["warning"]
    assert found["warning"] in broker.cli("status").stdout
    (line,) = [one for one in broker.stderr().splitlines() if "topics pile up" in one]
    assert "'shop/+/reply/+'" in line and "topic-retention" in line

    add(broker, "monitor", hash=digest(SECRET["monitor"]), role="monitor")
    hidden = broker.http("GET", "/cluster", headers=basic("monitor")).json()["abandoned_topics"]
    assert hidden["count"] == 60000 and "shop" not in json.dumps(hidden)

    broker.stop()
    broker.args += ["--topic-retention", "7d"]
    broker.start()
    assert "abandoned_topics" not in broker.http("GET", "/cluster", headers=basic("monitor")).json()
    assert broker.stderr().count("topics pile up") == 1
