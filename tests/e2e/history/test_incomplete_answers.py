"""An answer that lacks readings has to say so, and an upgrade must not bring an old value back."""

import contextlib
import glob
import os
import sqlite3

import pytest

from support.charts import ON, import_text, iso, midnight, publish, series, settle
from support.cluster import BIN, Broker, Cluster, Http, free_ports, wait_for
from support.influx import ask, rows, write
from support.mixed_cluster import Versioned
from support.releases import build

pytestmark = pytest.mark.ci

READINGS = [*ON, "--readings", "10y"]
POINTS = "$influx/telegraf/autogen/m"
LOST = "readings may be missing"


def warnings_of(broker: Broker, text: str) -> str:
    with Http(broker.port) as http:
        return " ".join(message["text"] for message in ask(http, text)[0].get("messages", []))


def last_values(broker: Broker) -> dict[str, object]:
    settle(broker)
    with Http(broker.port) as http:
        [result] = ask(http, "SELECT last(value) FROM mqtt_consumer GROUP BY topic")
    return {one["tags"]["topic"]: one["values"][0][1] for one in result.get("series", [])}


def test_a_word_that_0_4_0_has_not_kept_still_ends_a_number(cluster: Cluster) -> None:
    broker = Versioned(build("08899128"), cluster.folder, free_ports(1)[0])
    broker.args = ON
    cluster.brokers.append(broker)
    broker.start()
    publish(broker, [("mode", "off"), ("mode", "heat"), ("meter", 5)])
    assert last_values(broker) == {"meter": 5, "mode": None}
    broker.binary = BIN
    broker.restart()
    publish(broker, [("meter", "null")])
    assert last_values(broker) == {"meter": 5}
    broker.restart()
    assert last_values(broker) == {"meter": 5}
    publish(broker, [("mode", "off"), ("mode", "null")])
    assert last_values(broker) == {"meter": 5, "mode": 0}


def remove(broker: Broker, name: str) -> None:
    for path in glob.glob(os.path.join(broker.data, name + "*")):
        os.remove(path)


def lose_statistics(broker: Broker) -> None:
    """Leaves the broker with a point of 20, while an earlier one of 100 was only in the statistics."""
    with Http(broker.port) as http:
        write(http, [f"m v=100 {midnight(1)}000000000"])
        settle(broker)
        assert broker.cli("delete", "--topic", "$influx/telegraf/#", "--messages-only", "--yes").returncode == 0
        write(http, [f"m v=20 {midnight(1) + 60}000000000"])
    settle(broker)
    assert warnings_of(broker, "SELECT mean(v) FROM m") == ""
    assert "warning" not in series(broker, POINTS, "field=v&since=3d")
    assert broker.stop() == 0
    remove(broker, "statistics.db")


def test_each_kind_of_query_warns_until_the_loss_is_dealt_with(cluster: Cluster) -> None:
    [broker] = cluster.make(1, args=READINGS)
    lose_statistics(broker)
    broker.start()
    assert LOST in warnings_of(broker, "SELECT mean(v) FROM m")
    assert LOST in warnings_of(broker, "SHOW MEASUREMENTS")
    assert LOST in series(broker, POINTS, "field=v&since=3d")["warning"]
    assert LOST in broker.http("GET", f"/series/{POINTS}?field=v&format=csv").headers["Hearsay-Warning"]
    assert LOST in broker.http("GET", "/series?filter=%23").json()["warning"]
    for form in ([], ["--csv"], ["--columns", "average"], ["--list"]):
        done = broker.cli("history", "--topic", POINTS, "--field", "v", "--since", "3d", *form)
        assert (done.returncode, done.stderr.count(LOST)) == (0, 1), done
    remove(broker, "statistics.db.damaged")
    wait_for(lambda: warnings_of(broker, "SELECT mean(v) FROM m") == "", 90, "the end of the warning")


@pytest.mark.parametrize("is_influxql", [False, True])
def test_the_query_that_finds_the_damage_warns_too(cluster: Cluster, is_influxql: bool) -> None:
    [broker] = cluster.make(1, args=READINGS)
    import_text(
        broker, "time,v\n" + "".join(f"{iso(midnight(300) + 600 * i)},{i}\n" for i in range(40000)), "--topic", "old"
    )
    settle(broker)
    assert broker.stop() == 0
    path = os.path.join(broker.data, "statistics.db")
    with contextlib.closing(sqlite3.connect(path)) as file:
        [[page]] = file.execute("SELECT rootpage FROM sqlite_master WHERE name = 'statistics_hours'")
    with open(path, "r+b") as file:
        file.seek((page - 1) * 4096)
        file.write(b"\xff" * 4096)
    broker.start()
    for _ in range(3):
        if is_influxql:
            assert LOST in warnings_of(broker, "SELECT count(v) FROM old")
        else:
            assert LOST in series(broker, "old", "field=v&since=1y&step=30d")["warning"]


def test_a_query_warns_until_a_peer_has_supplied_the_lost_readings(cluster: Cluster) -> None:
    broker, peer = cluster.make(2, args=READINGS)
    lose_statistics(broker)
    settle(peer)
    assert peer.stop() == 0
    broker.start()
    assert LOST in warnings_of(broker, "SELECT mean(v) FROM m")
    peer.start()
    wait_for(lambda: warnings_of(broker, "SELECT mean(v) FROM m") == "", 60, "the peer's readings")
    with Http(broker.port) as http:
        assert rows(http, "SELECT mean(v) FROM m") == [[0, 60]]


@pytest.mark.parametrize("options", [[], ["--retention", "2s"]], ids=["deleted", "aged"])
def test_the_warning_stays_if_no_peer_has_the_readings(cluster: Cluster, options: list[str]) -> None:
    brokers = cluster.make(2, args=[*READINGS, *options, "--self-alarms", "yes"])
    publish(brokers[0], [("meter", 100)])
    for broker in brokers:
        wait_for(lambda: series(broker, "meter")["series"], 20, "the reading")
        settle(broker)
    if not options:
        assert brokers[0].cli("delete", "--topic", "meter", "--messages-only", "--yes").returncode == 0
    for broker in brokers:
        wait_for(lambda: broker.sqlite("SELECT count(*) FROM log WHERE topic = 'meter'") == ["0"], 20, "the removal")
    for broker in brokers:
        assert broker.stop() == 0
        remove(broker, "statistics.db")
    for broker in brokers:
        broker.start()
    wait_for(lambda: b"lost readings" in brokers[0].http("GET", "/alarms").body, 30, "the broker's own alarm")
    assert "statistics.db is damaged" in warnings_of(brokers[0], "SELECT mean(value) FROM meter")


def test_a_broker_with_all_readings_does_not_warn_of_a_member_that_it_cannot_ask(cluster: Cluster) -> None:
    [broker] = cluster.make(1, args=READINGS)
    publish(broker, [("meter", 100)])
    settle(broker)
    paused = [*READINGS, "--disk-reserve", "16000G", "--join", f"127.0.0.1:{broker.port}"]
    cluster.add(free_ports(1)[0], args=paused).start(ready=False)
    wait_for(lambda: broker.http("GET", "/cluster").json()["statistics"]["hole_hours"] > 0, 20, "the new member")
    assert warnings_of(broker, "SELECT mean(value) FROM meter") == ""


@pytest.mark.parametrize("args", [[], ON])
def test_a_query_names_the_option_that_would_keep_its_strings(cluster: Cluster, args: list[str]) -> None:
    [broker] = cluster.make(1, args=args)
    publish(broker, [("mode", "off"), ("mode", "heat"), ("meter", "unavailable"), ("meter", 5)])
    if args:
        settle(broker)
    warning = warnings_of(broker, "SELECT last(value) FROM typo..mode")
    assert warning.endswith("only with the option readings") and "not found" not in warning
    for text in ("SELECT value FROM meter", "SELECT last(value) FROM mqtt_consumer GROUP BY topic"):
        assert warnings_of(broker, text) == ""


def test_an_export_for_an_archive_counts_the_strings_that_it_leaves_out(cluster: Cluster) -> None:
    [broker] = cluster.make(1, args=READINGS)
    publish(broker, [("valve", {"t": 21, "mode": "heat"}), ("valve", {"mode": "auto"}), ("meter", 5)])
    settle(broker)
    options = ["--history", "--line-protocol", "--own-names", "--topic"]
    assert "left out 2 strings" in broker.cli("export", *options, "valve").stderr
    assert "left out" not in broker.cli("export", *options, "meter").stderr
