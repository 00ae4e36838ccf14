"""The layers log under the names of the broker's modules, by which users choose levels and filter lines."""

import json
import os

import pytest

from support.cluster import wait_for
from support.hooks import hook, write


def modules_of(broker, start):
    lines = [json.loads(line) for line in broker.stderr().splitlines() if line.endswith("}")]
    return {line["module"] for line in lines if line["text"].startswith(start)}


@pytest.mark.loopback_only
def test_hooks_log_as_server_and_the_statistics_as_store(cluster):
    # Broken if `trace = store=debug`, or a filter on the key `module`, loses the lines of a layer.
    write(cluster, "a.conf", "trace-format = json\nstatistics = 1y\n" + hook("door", "http://127.0.0.1:9/"))
    [broker] = cluster.make(1, args=["--config", "a.conf"])
    assert wait_for(lambda: modules_of(broker, "hook door"), what="a line of the hook") == {"server"}
    broker.stop()
    with open(os.path.join(broker.data, "statistics.db"), "wb") as file:
        file.write(b"damaged " * 1024)
    broker.start()
    wait_for(lambda: "store" in modules_of(broker, "statistics"), what="a line about the damage")
