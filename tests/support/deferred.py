"""Publishes with acks=0, so that a message is in memory but not yet on disk."""

from support.cluster import Http

LONG_INTERVAL = ["--sync-interval", "10m"]
SAVED_COMMITS = 30


def use_up_commits(broker):
    """From now on, a deferred message stays in memory until somebody asks for it."""
    with Http(broker.port) as http:
        for _ in range(SAVED_COMMITS + 5):
            assert http("POST", "/topics/warm?acks=0", b"x").status == 201
            assert http("GET", "/latest/warm").status == 200
    return broker


def on_disk(broker):
    return broker.sqlite("SELECT body FROM log WHERE topic = 't' ORDER BY lsn")


def defer(broker, body, headers=None):
    receipt = broker.publish("t", body, "?acks=0", headers)
    assert receipt["copies"] == 0 and body not in on_disk(broker)
    return receipt
