"""The numbers that the web UI saves, and those of named meters and of the disk (docs/operation/PAGE.md), in a browser."""

import json
import os
import re
import subprocess

import pytest

from support import charts
from support.browser_page import Page, save_table
from support.cluster import BIN, clean_env, wait_for
from support.house import RETAIN

pytestmark = pytest.mark.long


def test_downloads_have_true_readings_and_the_disk_counts_them(cluster, tmp_path):
    """Broken if an average is saved as a minimum, a reading is rounded, lost or repeated, or a file takes no room."""
    [broker] = cluster.make(1, args=["--readings", "10y"])
    start = charts.midnight(2)
    readings = [(start, 10), (start + 450, 30.123456789), *((start + 900 + i / 2, i) for i in range(20001))]
    charts.import_text(broker, "time,old\n" + "".join(f"{charts.iso(at)},{value}\n" for at, value in readings))
    assert broker.cli("rename", "old", "t").returncode == 0
    times = f"since={charts.iso(start)}&until={charts.iso(start + charts.DAY)}"
    with Page(broker.url(f"/#charts?topic=t&{times}"), timezoneId="UTC") as page:
        page.wait(".legend", "20,003 readings")
        assert save_table(page)[2][1:] == ["20.061728", "30.123456789", "30.123456789"]
        assert save_table(page, button="#chart-readings") == [
            ["time", "topic", "field", "value", "unit"],
            *([charts.iso(at)[:23].replace("T", " "), "t", "", str(value), ""] for at, value in readings),
        ]
        page.go("#overview")
        page.wait("#card-disk", "No backup is recorded")
        subprocess.run([BIN, "backup", "--data", broker.data, tmp_path / "copy"], env=clean_env(), check=True)
        page.wait("#card-disk", "Last backup")

        def shows_all_files():
            number, unit = re.search(r"([\d.]+) (KB|MB) used", page.text("#card-disk")).groups()
            names = ("broker.db", "broker.db-wal", "statistics.db", "statistics.db-wal")
            size = sum(os.path.getsize(os.path.join(broker.data, name)) for name in names)
            return abs(float(number) - size / {"KB": 1e3, "MB": 1e6}[unit]) <= (0.06 if "." in number else 0.6)

        wait_for(shows_all_files, 60, "the size of both databases and their WALs")


def test_charts_and_tiles_follow_the_owner(broker):
    """Broken if a pinned tile keeps an old name or unit, or if a filter's meters do not each count by their own kind."""

    def name(topic, device, unit, counter):
        names = {"name": device, "fields": {"n": {"name": "Use", "unit": unit, "counter": counter}}}
        broker.publish(f"$names/{topic}", json.dumps(names), headers=RETAIN)

    charts.publish(broker, [(topic, {"n": n}) for n in (700, 702, 695) for topic in ("m/a", "m/b")])
    name("m/a", "Grid", "kWh", "net")
    name("m/b", "Oven", "Wh", "lifetime")
    with Page(broker.url("/#charts?topic=m/+&field=n")) as page:
        page.wait(".legend li:has-text('Grid')", "-5 kWh")
        page.wait(".legend li:has-text('Oven')", "2 Wh")
        page.go("#charts?topic=m/a&field=n")
        page.wait("#chart-name", "Grid › Use")
        page.click("#chart-pin")
        page.click("#pin-save")
        page.click("#toast a")
        page.wait(".tile .legend", "-5 kWh")
        name("m/a", "Well", "L", "lifetime")
        page.wait(".tile:has(h2:has-text('Well › Use')) .legend", "2 L")
