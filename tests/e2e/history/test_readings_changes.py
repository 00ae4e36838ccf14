"""Readings stay right when options change, disks are replaced, or messages expire."""

import pathlib
import shutil

import pytest

from support.charts import path_of, points, query, settle
from support.clocks import Machine
from support.cluster import Broker, Cluster, wait_for
from support.readings import ON, VALUES, make_without_log, opened, values

pytestmark = pytest.mark.ci


def exported(broker: Broker) -> str:
    return str(broker.cli("export", "--history").stdout)


def is_on_disk(broker: Broker, trace: bytes) -> bool:
    return any(trace in path.read_bytes() for path in pathlib.Path(broker.data).glob("statistics.db*"))


def test_a_topic_that_is_left_out_outlives_all_disks(cluster: Cluster) -> None:
    # Broken if a new disk refuses the readings that its peer still keeps, or forgets the pause.
    brokers = make_without_log(cluster, 2)
    for broker in brokers:  # u has only its rows, as after an upgrade
        assert broker.stop() == 0
        with opened(broker) as db:
            db.execute("DELETE FROM statistics_blocks WHERE topic = (SELECT min(topic) FROM statistics_blocks)")
        broker.start()
    pathlib.Path(cluster.folder, "conf").write_text('[topic "+"]\nstatistics = no')
    for broker in brokers:
        broker.kill()
        shutil.rmtree(broker.data)
        broker.args = [*ON, "--config", "conf"]
        broker.start()
    assert values(broker) == []
    broker.publish("t", "777.5")
    broker.args = ON
    broker.restart()
    settle(broker)
    assert values(broker) == VALUES and "777.5" in exported(broker)
    assert points(broker, "u", "since=9d&step=1d", "count") == [len(VALUES)]


def test_the_bytes_of_an_expired_text_go(cluster: Cluster) -> None:
    # Broken if the old block stays in the file or its WAL.
    machine = Machine(cluster.folder)
    [broker] = cluster.make(1, args=ON, env=machine.env)
    broker.publish("t", "away", headers={"Hearsay-Expire": "1h"})
    broker.restart()
    [(block,)] = query(path_of(broker), "SELECT data FROM statistics_blocks")
    assert is_on_disk(broker, block)
    machine.sleep(3600)

    def is_gone_after_a_commit() -> bool:
        machine.sleep(30)
        return not is_on_disk(broker, block)

    wait_for(is_gone_after_a_commit, 20, "the erasure")
