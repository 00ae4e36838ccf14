"""Very many points have one timestamp, and the last one wins. crowds_test.c has the blocks."""

import pathlib

import pytest

from support.charts import settle
from support.cluster import Cluster, wait_for
from support.line_protocol import OLD, select, start, write


@pytest.mark.parametrize("messages", ["yes", pytest.param("no", marks=pytest.mark.ci)])
def test_the_last_point_wins(cluster: Cluster, tmp_path: pathlib.Path, messages: str) -> None:
    """Broken if several points of a timestamp are left, or if its fields do not come in one row."""
    config = tmp_path / "points.conf"
    config.write_text(f'[topic "$influx/#"]\nmessages = {messages}\n')
    start(cluster, "--config", str(config), count=2)
    first, second = cluster.brokers
    write(first, f"m early=1 {OLD}")
    write(first, "".join(f"m v={i} {OLD}\n" for i in range(40000)))
    assert select(first, "SELECT early, v FROM m") == [[OLD, 1, 39999]]
    wait_for(lambda: select(second, "SELECT v FROM m") == [[OLD, 39999]], 30, "the points at the peer")
    first.restart()
    write(second, f"m v=-1 {OLD}")
    for broker in first, second:
        wait_for(lambda: select(broker, "SELECT early, v FROM m") == [[OLD, 1, -1]], 30, "the last point")
        settle(broker)
        assert select(broker, "SELECT count(v), sum(v) FROM m") == [[0, 1, -1]]
    hours = [OLD + 3600, OLD + 7200]
    write(first, "".join(f"other v={i} {hours[i % 2]}\n" for i in range(4)))
    assert select(first, "SELECT v FROM other") == [[hours[0], 2], [hours[1], 3]]
    exported = first.cli("export", "--history", "--topic", "$influx/+/+/m", "--quiet").stdout
    assert [line.split(",")[3] for line in exported.splitlines()[1:]] == ["1", "-1"]
