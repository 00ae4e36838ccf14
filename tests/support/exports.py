"""Fills a broker with awkward messages, and exports them for comparison with another broker."""

import gzip
import json
import os

from support.cluster import Broker, free_ports, hearsay

OWN = ("id", "lamport", "origin", "time")  # of each broker


def export(broker, *args):
    done = hearsay("export", "--port", str(broker.port), *args)
    assert done.returncode == 0, done.stderr
    return done.stdout


def messages(text):
    return [{k: v for k, v in json.loads(line).items() if k not in OWN} for line in text.split("\n") if line]


def apart(cluster, **options):
    """A broker that no other one knows."""
    port = free_ports(1)[0]
    folder = os.path.join(cluster.folder, f"apart-{port}")
    os.mkdir(folder)
    cluster.brokers.append(Broker(folder, port, **options))
    return cluster.brokers[-1].start()


def fill(broker):
    """What is hard to carry."""
    many = {f"Hearsay-Meta-{i}": f"value {i}" for i in range(40)}
    broker.publish("plain", "text")
    broker.publish("plain", "")
    broker.publish("ü/%2F#?".replace("#", "") + " x", 'line 1\nline 2\r\n\t"\\ \u2028 \x1b[2J \x9b2J \x7f \u202e \x00')
    broker.publish("bytes", bytes(range(256)) * 8, headers={"Content-Type": "application/x-\xfc"})
    broker.publish(
        "zipped", gzip.compress(b"x" * 1000), headers={"Content-Type": "text/plain", "Content-Encoding": "gzip"}
    )
    broker.publish("meta", "x", headers={"Hearsay-Meta-A": '"=1"', **many})
    broker.publish("kept", "on", headers={"Hearsay-Retain": "1"})
    broker.publish("kept", "not kept")
    broker.publish("$app/state", "below a $")
    broker.publish("large", os.urandom(3 << 19))
