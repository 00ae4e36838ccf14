"""A query that names the default policy or autogen prefers it to the other: src/history/influx/shared_days.c."""

import random
import urllib.parse
from pathlib import Path
from typing import Any

import pytest

from support.charts import DAY, HOUR, drop_single_readings, iso, settle
from support.cluster import Broker, Cluster, Http
from support.influx import influxd, is_alike
from support.line_protocol import OLD, select, start, write

DEFAULT = "CREATE RETENTION POLICY raw ON home DURATION INF REPLICATION 1 DEFAULT"


def ask(server: Any, text: str, **more: str) -> Any:
    query = urllib.parse.urlencode({"q": text, "db": "home", "epoch": "s", **more})
    [result] = server("POST", "/query?" + query).json()["results"]
    assert "error" not in result, (text, result)
    return result


def warns(result: Any) -> bool:
    return any("both retention policies" in message["text"] for message in result.get("messages", []))


def write_to(broker: Broker, policy: str, lines: list[str]) -> None:
    write(broker, "\n".join(lines), f"db=home&precision=s&rp={policy}")


def make_queries(since: int, until: int) -> list[str]:
    """In each text, @ stands for the policy."""
    times = f"time >= {since}s AND time < {until}s"
    return [
        f"SELECT v, k FROM @.m WHERE {times} AND k = 'a'",
        f"SELECT v FROM home.@./^m$/ WHERE {times} GROUP BY k ORDER BY time DESC LIMIT 3",
        f"SELECT count(v), sum(v), min(v) FROM @.m WHERE {times} GROUP BY k",
        f"SELECT sum(v) FROM @.m WHERE {times} GROUP BY time(1d), k fill(none) tz('Asia/Tokyo')",
        f"SELECT median(v) FROM @.m WHERE {times} AND v > 5 GROUP BY time(2d) fill(none)",
        f"SELECT difference(max(v)) FROM @.m WHERE {times} GROUP BY time(1d), k",
        f"SELECT max(x) FROM (SELECT sum(v) AS x FROM @.m GROUP BY time(1d), k) WHERE {times} GROUP BY k",
        *(f"SELECT {function}(v) FROM @.m WHERE {times} GROUP BY k" for function in ("first", "last", "max")),
    ]


@pytest.mark.ci
@pytest.mark.parametrize("kept", ["readings", "rows", "log", "packed", "raw in the log", "autogen in the log"])
def test_the_other_policy_shows_only_on_days_of_its_own(cluster: Cluster, tmp_path: Path, kept: str) -> None:
    # Broken if daily totals in one policy add to the hourly values in the other, or if imported history vanishes.
    sections = {
        "packed": '[topic "$influx/#"]\nmessages = no\n',
        "raw in the log": '[topic "$influx/home/raw/#"]\nstatistics = no\n',
        "autogen in the log": '[topic "$influx/home/autogen/#"]\nstatistics = no\n',
    }
    (tmp_path / "conf").write_text(sections.get(kept, ""))
    broker = cluster.make(1)[0] if kept == "log" else start(cluster, "--config", str(tmp_path / "conf"))
    ask(broker.http, DEFAULT)
    days = {
        "raw": {"a": {3, 4, 5, 7, 70, 71}, "b": {0, 1}, "c": {4}},
        "autogen": {"a": {0, 1, 3, 4, 5, 6, 70, 72}, "b": {2, 3}, "d": {4}},
    }
    hours = {"raw": (13, 14, 23), "autogen": (0, 14)}

    def lines(policy: str, key: str, chosen: set[int]) -> list[str]:
        value = {"raw": 0, "autogen": 0.5}[policy]
        return [
            f"m,k={key} v={day * 24 + hour + value} {OLD + day * DAY + hour * HOUR}"
            for day in sorted(chosen)
            for hour in hours[policy]
        ]

    for policy, other in ("raw", "autogen"), ("autogen", "raw"):
        own = [line for key, chosen in days[policy].items() for line in lines(policy, key, chosen)]
        guests = [
            line for key in days[other] for line in lines(other, key, days[other][key] - days[policy].get(key, set()))
        ]
        write_to(broker, policy, own)
        write_to(broker, "like_" + policy, own + guests)
    if kept == "rows":
        drop_single_readings(broker)
    for first, last, is_shared in (
        (0, 80 * 24, True),
        (0, 3 * 24, False),
        (0, 3 * 24 + 6, True),
        (5 * 24 + 14, 7 * 24 + 14, True),
        (3 * 24 + 5, 4 * 24 + 20, True),
        (6 * 24, 70 * 24, False),
        (71 * 24, 80 * 24, False),
    ):
        since, until = OLD + first * HOUR, OLD + last * HOUR
        meters = f"SELECT increase(v), average(v) FROM @.m WHERE time >= {since}s AND time < {until}s GROUP BY k"
        for text in *make_queries(since, until), meters:
            for policy in days:
                got, expected = (ask(broker.http, text.replace("@", name)) for name in (policy, "like_" + policy))
                assert is_alike(got.get("series"), expected.get("series")), (text, policy)
                assert warns(got) == is_shared or "difference" in text, (text, policy)
                assert ask(broker.http, text.replace("home.@.", "home..").replace("@.", ""), rp=policy) == got
    for source in "m", "raw.m, autogen.m", "raw.m, m":
        both = ask(broker.http, f"SELECT count(v) FROM {source} WHERE k = 'a' AND time < {OLD + 4 * DAY}s")
        assert both["series"][0]["values"] == [[0, 8]] and not warns(both)


@pytest.mark.ci
def test_any_field_claims_a_day_until_it_is_deleted(cluster: Cluster) -> None:
    # Broken if the selected fields decide which policy counts, or if a named policy narrows a deletion or a list.
    broker = start(cluster)
    ask(broker.http, DEFAULT)
    write_to(broker, "autogen", [f"m v={day} {OLD + day * DAY}" for day in range(4)])
    write_to(broker, "raw", [f'm note="a b" {OLD + DAY + HOUR}', f"m w=1 {OLD + 2 * DAY + HOUR}"])
    settle(broker)
    assert [row[1] for row in select(broker, "SELECT v FROM raw.m")] == [0, 3]
    for text in "SHOW FIELD KEYS", "SHOW SERIES", "SHOW MEASUREMENTS", "SHOW RETENTION POLICIES":
        assert ask(broker.http, text, rp="raw") == ask(broker.http, text)
    ask(broker.http, f"DELETE FROM m WHERE time > {OLD + 2 * DAY}s", rp="raw")
    assert [row[1] for row in select(broker, "SELECT v FROM raw.m")] == [0, 2]


@pytest.mark.ci
@pytest.mark.parametrize("renamed", [["autogen"], ["autogen", "raw"]], ids=["one", "both"])
def test_the_days_follow_a_rename(cluster: Cluster, renamed: list[str]) -> None:
    # Broken if the totals under an old name add to the hourly values again.
    broker = start(cluster)
    ask(broker.http, DEFAULT)
    name = "old" if "raw" in renamed else "new"
    write_to(broker, "autogen", [f"old v=100 {OLD + day * DAY}" for day in range(3)])
    write_to(broker, "raw", [f"{name} v=1 {OLD + DAY + hour * HOUR}" for hour in range(24)])
    for policy in renamed:
        names = {"from": f"$influx/home/{policy}/old", "to": f"$influx/home/{policy}/new", "at": iso(OLD + 9 * DAY)}
        assert broker.http("POST", "/renames?" + urllib.parse.urlencode(names)).status < 300
    for _ in "readings", "rows":
        assert [select(broker, f"SELECT sum(v) FROM {policy}.new") for policy in ("raw", "autogen")] == [
            [[0, 224]],
            [[0, 300]],
        ]
        drop_single_readings(broker)


@pytest.mark.long
def test_policies_with_the_same_days_get_the_answers_of_influxdb(cluster: Cluster) -> None:
    # Broken if a dashboard that names its policies shows other figures than with InfluxDB.
    broker, dice = start(cluster), random.Random(1)
    with influxd(cluster.folder + "/influxdb") as reference, Http(broker.port) as http:
        servers = http, reference
        for server in servers:
            ask(server, "CREATE DATABASE home")
            ask(server, DEFAULT)
        for policy, step in ("raw", HOUR), ("autogen", DAY):
            times = range(OLD, OLD + 9 * DAY, step)
            lines = "\n".join(f"m,k={key} v={dice.uniform(0, 99)} {time}" for time in times for key in "ab")
            for server in servers:
                assert server("POST", f"/write?db=home&precision=s&rp={policy}", lines).status == 204
        for _ in range(10):
            since, until = sorted(OLD + dice.randrange(-DAY, 10 * DAY) for _ in range(2))
            # InfluxDB drops a subquery's first interval if that begins before the range.
            texts = [text for text in make_queries(since, until) if "(SELECT" not in text]
            for text in texts + make_queries(since // DAY * DAY, until):
                for policy in "raw", "autogen":
                    ours, theirs = (ask(server, text.replace("@", policy)).get("series") for server in servers)
                    assert is_alike(ours, theirs), (text, policy)
