"""statistics.db outlives broker.db, and the other way round. applied_test.c has the rules for deletions."""

import glob
import os
import shutil

import pytest

from support.charts import ON, import_text, iso, midnight, points, publish, settle
from support.cluster import BIN, Broker, Cluster, free_ports, wait_for
from support.mixed_cluster import BRIEF, Versioned, add_old, import_year
from support.releases import build

pytestmark = pytest.mark.ci

READINGS = [*ON, "--readings", "10y", "--accept-empty", "yes"]
YESTERDAY = midnight(1)


def remove(broker: Broker, name: str) -> None:
    for path in glob.glob(os.path.join(broker.data, name + "*")):
        os.remove(path)


def correct(broker: Broker, value: int) -> list[float]:
    """Replaces a reading with an import, and a point with /write. Returns what the broker shows then."""
    import_text(broker, f"time,power\n{iso(YESTERDAY)},{value}\n", "--topic", "meter")
    assert broker.http("POST", "/write?db=home&precision=s", f"energy power={value} {YESTERDAY}".encode()).status == 204
    settle(broker)
    return [
        total
        for topic in ("meter", "$influx/home/autogen/energy")
        for total in points(broker, topic, "field=power&since=3d&step=1d", "last")
    ]


def lose_log_and_correct(broker: Broker) -> None:
    assert broker.stop() == 0
    remove(broker, "broker.db")
    broker.start()
    assert correct(broker, 200) == [200, 200]


def test_a_correction_wins_after_the_log_is_lost(cluster: Cluster) -> None:
    [broker] = cluster.make(1, args=READINGS)
    publish(broker, [("light", "on")] * 100)
    assert correct(broker, 9000) == [9000, 9000]
    lose_log_and_correct(broker)


def test_an_import_replaces_a_reading_that_0_4_0_has_counted_from_a_lost_log(cluster: Cluster) -> None:
    broker = Versioned(build("08899128"), cluster.folder, free_ports(1)[0])
    broker.args = READINGS
    cluster.brokers.append(broker)
    broker.start()
    publish(broker, [("light", "on")] * 100 + [("meter", {"power": 9000}, YESTERDAY)])
    settle(broker)
    broker.binary = BIN
    lose_log_and_correct(broker)


def count_days(broker: Broker) -> int:
    settle(broker)
    return len(points(broker, "meter", "since=2y&step=1d", "count"))


def delete_meter(broker: Broker) -> None:
    broker.publish("meter", "1")
    assert broker.http("DELETE", "/topics/meter").status == 200
    wait_for(lambda: broker.http("GET", "/deletions").json()["brokers"][0]["state"] == "erased", 20, "the deletion")


@pytest.mark.parametrize("lost", ["broker.db", "statistics.db"])
def test_a_file_that_is_rebuilt_from_a_peer_repeats_no_deletion(cluster: Cluster, lost: str) -> None:
    first = add_old(cluster, free_ports(1)[0])
    first.args = [*ON, *BRIEF]
    first.start()
    delete_meter(first)
    import_year(first, "meter")
    first.binary = BIN
    first.restart()
    second = cluster.add(free_ports(1)[0], args=[*ON, *BRIEF, "--join", f"127.0.0.1:{first.port}"])
    second.start()
    assert count_days(second) == 360
    assert second.stop() == 0
    with open(os.path.join(second.data, lost), "r+b") as file:
        file.write(bytes(4096))
    second.start()
    wait_for(
        lambda: [b["state"] for b in first.http("GET", "/deletions").json()["brokers"]] == ["erased"] * 2,
        20,
        "the deletion",
    )
    assert [count_days(first), count_days(second)] == [360, 360]


def test_an_older_log_repeats_no_deletion_that_0_3_0_has_forgotten(cluster: Cluster) -> None:
    broker = add_old(cluster, free_ports(1)[0])
    broker.start()
    delete_meter(broker)
    assert broker.stop() == 0
    backup = shutil.copy(os.path.join(broker.data, "broker.db"), cluster.folder)
    broker.start()
    delete_meter(broker)  # replaces the first deletion
    import_year(broker, "meter")
    assert broker.stop() == 0
    shutil.copy(backup, broker.data)
    broker.binary = BIN
    broker.start()
    assert count_days(broker) == 360
    delete_meter(broker)
    assert count_days(broker) == 0
