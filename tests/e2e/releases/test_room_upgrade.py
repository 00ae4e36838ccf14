"""A file of version 0.4.0 does not say whose room its rows take."""

import os
import shutil
import time

import pytest

from support import releases
from support.charts import DAY, HOUR, listed, settle, status
from support.cluster import BIN, Broker, Cluster, free_ports, hearsay, wait_for
from support.line_protocol import OLD, select, write
from support.mixed_cluster import BRIEF, RELEASE_0_4, Versioned

ON = ["--readings", "10y"]


def start_earlier(cluster: Cluster, *args: str) -> Versioned:
    broker = Versioned(releases.build(RELEASE_0_4), cluster.folder, free_ports(1)[0])
    broker.args = [*ON, *args]
    cluster.brokers.append(broker)
    return broker.start()


def assert_only_the_servers_have_paid(broker: Broker) -> None:
    settle(broker)
    assert select(broker, "SELECT v FROM meter") == [[OLD + i, i / 7] for i in range(3000)]
    assert select(broker, "SELECT count(v) FROM servers.autogen.cpu") == [[0, 20 * 6 * 24 * 6]]


@pytest.mark.long
def test_the_largest_database_pays_after_an_upgrade(cluster: Cluster) -> None:
    # Broken if the small database pays, or if the sums of the large one change in a backup or at a peer of 0.4.0.
    broker = start_earlier(cluster)
    now = int(time.time()) // HOUR * HOUR
    write(broker, "\n".join(f"meter v={i / 7} {OLD + i}" for i in range(3000)))
    lines = (f"cpu,host={i} v={at % 997 / 7} {at}" for at in range(now - 6 * DAY, now, 600) for i in range(20))
    write(broker, "\n".join(lines), "db=servers&precision=s")
    settle(broker)
    limit = status(broker)["bytes"] * 3 // 4
    broker.binary, broker.args = BIN, [*ON, "--statistics-bytes", str(limit)]
    broker.restart()
    broker.cli("reload", "--shrink-statistics")
    wait_for(lambda: listed(broker, "$influx/#") and status(broker)["bytes"] <= limit, 60, "the file to shrink")
    assert status(broker)["readings_topics"] == "$influx/servers/#"
    assert_only_the_servers_have_paid(broker)
    assert len(select(broker, "SELECT v FROM servers.autogen.cpu WHERE host = '0'")) == 6 * 24 * 6, "from the log"

    backup = os.path.join(cluster.folder, "backup.db")
    assert hearsay("backup", "--data", broker.data, backup).returncode == 0
    assert broker.stop() == 0
    shutil.rmtree(broker.data)
    assert hearsay("restore", "--data", broker.data, backup).returncode == 0
    broker.args += BRIEF
    broker.start()
    wait_for(lambda: broker.sqlite("SELECT count(*) < 100 FROM log") == ["1"], 60, "retention")
    assert_only_the_servers_have_paid(broker)

    peer = start_earlier(cluster, "--join", f"127.0.0.1:{broker.port}")
    wait_for(lambda: len(listed(peer, "$influx/#")) == 21, 60, "the series at the peer")
    assert_only_the_servers_have_paid(peer)
