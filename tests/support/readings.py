"""Brokers that keep single readings, and a small series to fill them with."""

import contextlib
import sqlite3
from collections.abc import Iterator

from support.charts import midnight, path_of, points, publish, query
from support.cluster import Broker, Cluster, wait_for

ON = ["--readings", "10y"]
BRIEF = [*ON, "--retention", "1s"]
START = midnight(2)
VALUES = list(range(20))


def publish_values(broker: Broker, topic: str = "t") -> None:
    publish(broker, [(topic, str(value), START + value) for value in VALUES])


def values(broker: Broker, topic: str = "t") -> list[float]:
    return points(broker, topic, f"since={START * 1000}&until={(START + 300) * 1000}&step=1s", "last")


def stored(broker: Broker, topic: str = "t") -> int:
    return len(query(broker.db, f"SELECT 1 FROM log WHERE topic = '{topic}' AND length(body) > 0"))


@contextlib.contextmanager
def opened(broker: Broker) -> Iterator[sqlite3.Connection]:
    with contextlib.closing(sqlite3.connect(path_of(broker), isolation_level=None)) as db:
        yield db


def make_without_log(cluster: Cluster, count: int) -> list[Broker]:
    """Returns brokers that have the topics t and u only in their statistics."""
    brokers: list[Broker] = cluster.make(count, args=BRIEF)
    publish_values(brokers[0], "u")
    publish_values(brokers[0])
    cluster.wait_equal()
    wait_for(lambda: all(stored(b) == 0 and values(b) == VALUES for b in brokers), 30, "retention")
    return brokers
