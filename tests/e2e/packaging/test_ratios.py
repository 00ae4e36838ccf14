"""bench/peers/run measures the program that it is given, and judges each row by its goal."""

import os
import shutil
import subprocess
import sys

import pytest

from support.cluster import ROOT
from support.speed import HUNG_S

sys.path += [os.path.join(ROOT, "bench"), os.path.join(ROOT, "bench/peers")]
from ratios import Figure, Loads, judge  # noqa: E402


def judge_row(name, ours, *theirs):
    row = Loads("build", 1, None).rows()[name]
    [yardstick] = row.yardsticks
    return judge(row, yardstick, {row.hearsay: ours, **dict(zip(yardstick.contenders, theirs))}, len(theirs[0]))


def test_a_median_has_its_range():
    # Broken if the table hides how much the rounds differ.
    cells = judge_row("4k", [Figure(70, 2, 1), Figure(90, 4, 1), Figure(10, 3, 1)], [Figure(100)] * 3)
    assert cells[0] == "70/s (10 .. 90), 3.00 us CPU (2.00 .. 4.00), 1.00 us CPU of the load (1.00 .. 1.00)"
    assert cells[2:] == ["0.70 x", ">= 0.6 x", "yes"]


def test_plant_is_judged_by_processor_time():
    # Broken if a broker meets the goal by using more cores than Mosquitto.
    assert judge_row("plant", [Figure(200, 60)], [Figure(100, 50)])[2:] == ["1.20 x", "<= 1.0 x CPU", "NO"]
    assert judge_row("plant", [Figure(90, 40)], [Figure(100, 50)])[-1] == "yes"


def test_ping_is_judged_by_a_sum():
    # Broken if the yardstick leaves out the sync or the delivery.
    assert judge_row("ping", [Figure(120)], [Figure(70)], [Figure(30)])[2:] == ["1.20 x", "<= 1.4 x", "yes"]


@pytest.mark.ci
@pytest.mark.skipif(not shutil.which("dpkg-deb"), reason="dpkg is not installed")
def test_the_program_of_a_package_is_measured(tmp_path):
    # Broken if the figures are those of another program than the one that people install.
    files = {
        "DEBIAN/control": "Package: hearsay\nVersion: 1\nArchitecture: all\nMaintainer: nobody\nDescription: none\n",
        "usr/bin/hearsay": "#!/bin/sh\necho packaged\n",
    }
    for name, content in files.items():
        path = tmp_path / "package" / name
        path.parent.mkdir(parents=True)
        path.write_text(content)
        path.chmod(0o755)
        path.parent.chmod(0o755)
    subprocess.run(["dpkg-deb", "--build", "package"], cwd=tmp_path, check=True, capture_output=True)
    script = "import runpy, subprocess; subprocess.run(runpy.run_path('run')['Hearsay']().program)"
    command = [sys.executable, "-c", script, "--hearsay", tmp_path / "package.deb"]
    assert subprocess.check_output(command, cwd=f"{ROOT}/bench/peers", text=True, timeout=HUNG_S) == "packaged\n"
