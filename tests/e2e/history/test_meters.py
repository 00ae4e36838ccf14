"""Declared kinds of counters and doubtful figures (docs/reference/HISTORY.md); counter_test.c has the rules."""

import pathlib
from typing import Any

import pytest

from support.charts import DAY, HOUR, iso, midnight, publish, series
from support.cluster import Broker, Cluster

START = midnight(5)
DAYS = f"since={iso(START)}&until={iso(START + 3 * DAY)}&step=1d"


def read(broker: Broker, topic: str, query: str = "") -> Any:
    [one] = series(broker, topic, f"{DAYS}&with=increase&{query}")["series"]
    return one


@pytest.mark.both_engines
def test_a_declaration_settles_the_doubt(cluster: Cluster, tmp_path: pathlib.Path) -> None:
    """Broken if a guess goes unmarked, or if the request or the topic's section does not decide the kind."""
    config = tmp_path / "meters.conf"
    config.write_text('[topic "declared"]\ncounter = E.Today:restarting, E.Grid:net\n')
    [broker] = cluster.make(1, args=["--config", str(config)])
    for kwh in (700, 701, 699, 697, 695):
        for topic in ("plain", "declared"):
            broker.publish(topic, f'{{"E":{{"Grid":{kwh}}}}}')

    def ask(topic: str, query: str = "") -> Any:
        return broker.http("GET", f"/series/{topic}?field=E.Grid&with=increase&{query}")

    [one] = ask("plain").json()["series"]
    assert [one[key] for key in ("increase", "doubtful", "likely_counter", "likely_increase")] == [1, True, "net", -5]
    assert "counter=net" in one["remedy"] and ask("plain", "format=csv").headers["Hearsay-Doubtful"] == "counter=net"
    for answer in (ask("plain", "counter=net"), ask("declared"), ask("declared", "counter=other:lifetime")):
        [one] = answer.json()["series"]
        assert (one["increase"], one["counter"]) == (-5, "net")
        assert "doubtful" not in one and "Hearsay-Doubtful" not in answer.headers
    assert ask("declared", "counter=lifetime").json()["series"][0]["increase"] == 1
    assert "lifetime, restarting or net" in ask("plain", "counter=daily").json()["detail"]


@pytest.mark.ci
def test_a_dead_logger_makes_its_energy_doubtful(cluster: Cluster, tmp_path: pathlib.Path) -> None:
    """Broken if energy grows silently after the last reading, or if the remedy does not end the doubt."""
    config = tmp_path / "meters.conf"
    config.write_text('statistics = 1y\n[topic "limited"]\nstale-after = 1d\n')
    [broker] = cluster.make(1, args=["--config", str(config)])
    publish(broker, [(topic, "400", START + i * 300) for topic in ("held", "limited") for i in range(13)])
    one = read(broker, "held", "with=integral")
    assert (one["doubtful"], one["held_ms"]) == (True, 71000 * HOUR) and "stale-after" in one["remedy"]
    assert "doubtful" not in read(broker, "held") and "doubtful" not in read(broker, "limited", "with=integral")
