"""A broker with a narrow uplink, among three and among five, at each speed: narrow.py says what has
to hold.  MUST=1: that the machine cannot do it is a failure."""

import concurrent.futures
import os
import subprocess
import sys

import pytest

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))
BIN = os.path.abspath(os.environ.get("BROKER_BIN", os.path.join(ROOT, "build", "hearsay")))
SKIPPED = 77
# Side by side: (rate, brokers, seconds) one after the other.  At 256 kbit/s there is time for both.
LANES = [
    [("256kbit", 3, 40)],
    [("256kbit", 5, 40)],
    [("2mbit", 3, 15), ("2mbit", 5, 15)],
    [("256kbit", 3, 3, "--all", "--meanwhile")],
]
# At this rate, delay.py needs so much processor time that other runs would leave the uplink idle.
ALONE = [("10mbit", 3, 10), ("10mbit", 5, 10)]


def run(lane):
    return [subprocess.run(
        [sys.executable, os.path.join(HERE, "narrow.py"), "--build", os.path.dirname(BIN),
         "--rate", rate, "--brokers", str(brokers), "--seconds", str(seconds), *more],
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=300)
        for rate, brokers, seconds, *more in lane]


def test_a_narrow_uplink_carries_one_copy():
    # Broken if each peer gets its copy over an uplink that is too narrow for one, if that stands
    # idle meanwhile, or if its links break or its coordinator changes; or if a large message holds
    # up those of other brokers.
    with concurrent.futures.ThreadPoolExecutor(len(LANES)) as pool:
        done = [d for lane in pool.map(run, LANES) for d in lane]
    done += run(ALONE)
    said, codes = "".join(d.stdout for d in done), {d.returncode for d in done}
    print(said)
    if codes == {SKIPPED} and not os.environ.get("MUST"):
        pytest.skip(said.splitlines()[-1])
    assert codes == {0}, said
