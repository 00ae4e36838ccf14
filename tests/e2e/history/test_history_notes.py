"""The notes of `hearsay history` on doubtful figures and on zones."""

import subprocess

import pytest

from support.charts import HOUR, ON, midnight, publish
from support.cluster import BIN, Cluster, clean_env


def test_a_doubtful_figure_names_its_remedy(cluster: Cluster) -> None:
    # Broken if a doubt is missing, ends up in a script's input, or stays after --counter.
    [broker] = cluster.make(1, args=ON)
    levels = [*range(1000, 1024), *range(1024, 975, -1)]
    publish(broker, [("grid", level, midnight(19) + i * HOUR) for i, level in enumerate(levels)])
    ask = ["history", "--topic", "grid", "--since", "20d", "--step", "1d"]
    for form in [], ["--csv"], ["--columns", "increase"]:
        done = broker.cli(*ask, *form, "--with", "increase")
        assert done.returncode == 0 and "doubtful" not in done.stdout
        assert "give -24. If so, add --counter net" in done.stderr and "stale-after" not in done.stderr
        done = broker.cli(*ask, *form, "--counter", "net", "--with", "total")
        assert done.stderr == "" and "-24" in done.stdout.splitlines()[-1]
    assert "stale-after" in broker.cli(*ask, "--with", "integral").stderr
    done = broker.cli(*ask, "--counter", "daily")
    assert done.returncode != 0 and "restarting" in done.stderr


@pytest.mark.ci
def test_days_in_another_zone_than_the_range(cluster: Cluster) -> None:
    # Broken if days begin in another zone without a note, or if the note comes without a cause.
    [broker] = cluster.make(1)
    for machine, words, zone in (
        ("Asia/Tokyo", "--since yesterday --step 1d", "UTC"),
        ("Asia/Tokyo", "--since 2025-01-01 --until 2026-01-01 --csv", "UTC"),
        ("UTC", "--since 2025-01-01T00:00-05:00 --step 1mo", "UTC"),
        ("UTC", "--since 2025-01-01T00:00Z --step 1mo --tz Asia/Tokyo", "Asia/Tokyo"),
        ("UTC", "--since 2025-01-01T00:00+09:00 --step 1mo --tz Asia/Tokyo", ""),
        ("UTC", "--since yesterday --step 1d", ""),
        ("Asia/Tokyo", "--since yesterday --step 1d --tz +01:00", ""),
        ("Asia/Tokyo", "--since yesterday --step 1h", ""),
        ("Asia/Tokyo", "--since 7d --step 1d", ""),
    ):
        command = [BIN, "history", "--port", str(broker.port), "--topic", "t", *words.split()]
        done = subprocess.run(command, env={**clean_env(), "TZ": machine}, capture_output=True, text=True, check=True)
        assert (f"days begin at midnight in {zone}" in done.stderr) == bool(zone), words
