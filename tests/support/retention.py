"""Brokers that keep messages briefly or not at all, and waits for a message to expire."""

import os

from support import cluster as harness

SHORT = ["--retention", "2s"]
RULES = """
[topic "ticks/#"]
store = no

[topic "ticks/audit"]
store = yes
"""


def place(receipt):
    stream, seq = receipt["id"].split("-")
    return stream, int(seq)


def floor(broker, stream):
    rows = broker.sqlite(f"select floor from streams where stream = {int(stream, 16)}")
    return int(rows[0]) if rows else 0


def wait_expired(broker, receipt, timeout=20):
    stream, seq = place(receipt)
    harness.wait_for(lambda: floor(broker, stream) >= seq, timeout, f"{receipt['id']} to expire")


def ruled(cluster, port, rules=RULES, *args):
    path = os.path.join(cluster.folder, f"{port}.ini")
    with open(path, "w") as f:
        f.write(rules)
    return cluster.add(port, args=["--config", path, *args])
