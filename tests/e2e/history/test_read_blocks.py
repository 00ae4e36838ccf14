"""The example that reads statistics.db without Hearsay: docs/internals/BLOCKS.md."""

import json
import random
import subprocess
import sys
import time

from support.charts import HOUR, ON, path_of, publish, settle
from support.cluster import ROOT, Cluster


def test_the_example_prints_what_was_published(cluster: Cluster) -> None:
    # Broken if the example and the broker disagree about the tables or the format of a block.
    [broker] = cluster.make(1, args=[*ON, "--readings", "10y"])
    dice, start = random.Random(1), int(time.time()) - HOUR
    bodies: dict[int, dict[str, object]] = {
        start + i: {"t": dice.randrange(-20, 20) / 10, "total": i * i, "mode": dice.choice(["heat", "kühl", 3])}
        for i in range(300)
    }
    bodies[start + 7] = {"t": 1 / 3, "rare": -1e100}
    publish(broker, [("cellar", "5"), *(("attic", body, at) for at, body in bodies.items())])
    settle(broker)

    output = subprocess.check_output([sys.executable, f"{ROOT}/examples/read_blocks.py", path_of(broker), "attic"])
    printed = [json.loads(line) for line in output.splitlines()]
    assert printed == [{"ms": at * 1000, "ns": 0, "readings": body} for at, body in bodies.items()]
