"""The README's way from Mosquitto and InfluxDB to two brokers. The commands come from the three guides."""

import json
import pathlib
import re
import shlex

import pytest

from support.cluster import wait_for
from support.documents import source
from support.influx import INFLUXD, need
from support.journeys import FAILOVER, MOSQUITTO, MOSQUITTO_FILES, SHARED, install_mosquitto, needs_keepalived, publish
from support.lan import Lan
from support.machines import Machine, from_guide

pytestmark = [pytest.mark.loopback_only, needs_keepalived]
GRAFANA = "docs/guides/GRAFANA.md"
INFLUX_CONFIG = """reporting-enabled = false
reporting-disabled = true
[meta]
dir = "influx/meta"
[data]
dir = "influx/data"
wal-dir = "influx/wal"
"""


def install_influxdb(machine: Machine) -> None:
    need("influx")
    machine.write("home/influxdb.conf", INFLUX_CONFIG)
    machine.start(f"exec {need(INFLUXD)} -config influxdb.conf > /run/influxdb.log 2>&1")
    machine.run("until influx -execute 'CREATE DATABASE home'; do sleep 0.1; done")


def last_column(machine: Machine, host: str, query: str) -> list[float]:
    """Asks with Grafana's login."""
    form = shlex.quote(f"q={query}")
    answer = machine.run(
        f'curl -s -u "grafana:$(cat grafana.secret)" {host}:1883/query?db=home --data-urlencode {form}'
    )
    [result] = json.loads(answer)["results"]
    assert "error" not in result, result
    return [row[-1] for series in result.get("series", []) for row in series["values"]]


@pytest.mark.long
def test_a_house_moves_to_two_brokers(tmp_path: pathlib.Path) -> None:
    # Broken if the guides do not fit together, or a dashboard loses a point or counts it twice after a failover.
    with Lan(tmp_path) as lan:
        first, second = lan.add("broker1.lan", "192.168.1.11"), lan.add("broker2.lan", "192.168.1.12")
        (first.folder / "share/doc").unlink()  # This link leads to the folder of the real machine.
        first.write("share/doc/hearsay/examples/influx_export.py", source("examples/influx_export.py"))
        install_mosquitto(first, {name: text.replace(" 192.168.1.11", "") for name, text in MOSQUITTO_FILES.items()})
        install_influxdb(first)
        first.run("curl -sf 'localhost:8086/write?db=home&precision=s' -d \"kWh value=1 $(date -d '-1 year' +%s)\"")

        first.run("".join(from_guide(MOSQUITTO, "Replace the service")))
        add_writer, subscribe, copy, compare = from_guide(GRAFANA, "From an existing InfluxDB")
        first.run(from_guide(GRAFANA, "The data source")[0] + add_writer + subscribe)
        # InfluxDB starts a subscription in the background, so the test repeats the same point until it arrives.
        write = f"curl -sf 'localhost:8086/write?db=home' -d 'kWh value=2 {first.run('date +%s%N').strip()}'"
        points = "SELECT value FROM kWh"
        wait_for(lambda: first.run(write) or last_column(first, "localhost", points) == [2], 30, "the subscription")
        first.run(copy)
        assert "kWh" in first.run(compare)

        first.run("".join(from_guide(FAILOVER, "Add a second broker")))
        second.wait_until_ready()
        wait_for(lambda: last_column(first, second.name, points) == [1, 2], 30, "the history at the second broker")
        first.kill_broker()
        wait_for(lambda: second.has_address(SHARED) and not first.has_address(SHARED), 30, "the shared address")
        first.run(f"curl -sf -u \"writer:$(cat writer.secret)\" {SHARED}:1883/write?db=home -d 'kWh value=3'")
        first.run(publish("home/hall", """'{"temperature":21.5}'""", host=SHARED))
        wait_for(lambda: last_column(first, SHARED, points) == [1, 2, 3], 30, "the new point")
        [chart] = re.findall(r"^    (SELECT mean.*)", source(GRAFANA), re.M)
        assert last_column(first, SHARED, chart.replace("$timeFilter", "time > now() - 6h")) == [21.5]
