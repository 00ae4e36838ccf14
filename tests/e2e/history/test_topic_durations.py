"""A [topic] section gives one database a shorter life than the others."""

import pathlib
import time

from support.charts import DAY, listed, status
from support.cluster import Cluster, wait_for
from support.line_protocol import write

SECTION = 'statistics = 10y\n[topic "$influx/servers/#"]\n'


def test_a_database_lives_as_long_as_its_section_says(cluster: Cluster) -> None:
    # Broken if a section ends or shortens a history without a warning, or shortens that of another database.
    config = pathlib.Path(cluster.folder, "conf")
    config.write_text(SECTION + "statistics = 1y\n")
    [broker] = cluster.make(1, args=["--config", "conf"])

    def reload(lines: str, *args: str) -> str:
        config.write_text(SECTION + lines)
        return broker.cli("reload", *args).stderr

    old = f"m v=1 {int(time.time()) - 100 * DAY}"
    for database in "servers", "home":
        write(broker, old, f"db={database}&precision=s")
    assert "such as 7d" in reload("readings = yes\n")
    assert "can only shorten" in reload("statistics = 20y\n")
    assert "Raise statistics" in reload("readings = 7d\nstatistics = 1d\n")
    warnings = reload("retention = 1d\nreadings = 7d\nstatistics = 90d\n")
    assert "--shrink-statistics" in warnings and "cannot work" not in warnings
    assert (
        'servers/#"] statistics = 90d readings = 7d' in status(broker)["warning"]
        and len(listed(broker, "$influx/#")) == 2
    )

    reload("statistics = 90d\n", "--shrink-statistics")
    wait_for(lambda: listed(broker, "$influx/#") == [("$influx/home/autogen/m", "v")], 30, "the old series to go")
    assert "beyond retention policy" in write(broker, old, "db=servers&precision=s", status=400)
    assert "stops counting" in reload("retention = 1d\n")
