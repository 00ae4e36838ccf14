"""A figure that leaves something out says so, and the check of a configuration names what cannot work."""

import contextlib
import pathlib
import sqlite3

import pytest

from support import influx
from support.charts import HOUR, ON, drop_single_readings, iso, midnight, publish, series, settle
from support.cluster import Broker, Cluster, hearsay

START = midnight(20)


def warnings(broker: Broker, statement: str) -> str:
    [result] = influx.ask(broker.http, statement)
    return " ".join(message["text"] for message in result.get("messages", []))


def left_out(broker: Broker, request: str) -> str | None:
    return broker.http("GET", f"/series/{request}&format=csv").headers.get("Hearsay-Left-Out")


def test_an_increase_names_what_it_leaves_out(cluster: Cluster) -> None:
    """Broken if a meter's only sunny hour vanishes in silence, or if a plain meter gets a warning."""
    [broker] = cluster.make(1, args=ON)
    meters = {
        "sunny": ("lifetime", [9000, 9004, 9009, 9011, 10411, 10418, 10420], "leaps", iso(START + 4 * HOUR)),
        "fresh": ("net", [0, 5, 10], "ignored_readings", iso(START)),
        "plain": ("lifetime", [700, 701, 0, 702, 703], None, ""),
    }
    for topic, (kind, values, key, time) in meters.items():
        publish(broker, [(topic, str(value), START + i * HOUR) for i, value in enumerate(values)])
        text = warnings(broker, f"SELECT increase(value, '{kind}') FROM {topic} WHERE time >= {START}s")
        assert (f"of {topic} leaves out" in text and time in text) if key else text == ""
        assert left_out(broker, f"{topic}?since={iso(START)}&with=increase&counter={kind}") == key
    assert series(broker, "fresh", "since=30d&with=increase&counter=net")["series"][0]["ignored_readings"]
    assert "look wrong" in broker.cli("history", "--topic", "fresh", "--since", "30d", "--counter", "net").stderr


def test_a_divided_row_is_named(cluster: Cluster) -> None:
    """Broken if a sum lacks the readings of its first minutes without saying so."""
    [broker] = cluster.make(1, args=ON)
    publish(broker, [("t", "1", START + seconds) for seconds in (10, 200, HOUR)])
    settle(broker)
    drop_single_readings(broker)
    statement = "SELECT sum(value) FROM t WHERE time >= {}s".format
    assert "leaves out a row" in warnings(broker, statement(START + 100))
    assert warnings(broker, statement(START)) == ""
    assert series(broker, "t", f"since={iso(START + 100)}&step=1d")["cut_rows"]
    assert left_out(broker, f"t?since={iso(START + 100)}&step=1d") == "cut_rows"
    assert left_out(broker, f"t?since={iso(START)}&step=1d") is None
    for form in [], ["--csv"]:
        done = broker.cli("history", "--topic", "t", "--since", iso(START + 100), *form)
        assert done.returncode == 0 and done.stderr.count("left out a row") == 1, done


def test_a_damaged_message_is_named(broker: Broker) -> None:
    """Broken if InfluxQL or CSV passes over a damaged message in silence."""
    publish(broker, [("t", "1"), ("t", "2"), ("t", "3")])
    assert warnings(broker, "SELECT sum(value) FROM t") == ""
    broker.stop()
    with contextlib.closing(sqlite3.connect(pathlib.Path(broker.data, "broker.db"))) as db, db:
        db.execute("UPDATE messages SET body = x'3939' WHERE body = x'32'")
    assert "cannot read some messages" in warnings(broker.start(), "SELECT sum(value) FROM t")
    assert left_out(broker, "t?step=1d") == "unreadable"
    done = broker.cli("history", "--topic", "t", "--csv")
    assert done.returncode == 0 and "cannot read 1 message" in done.stderr, done


def check(folder: pathlib.Path, text: str) -> str:
    (folder / "conf").write_text("statistics = 10y\nreadings = 10y\ninflux-drop-tags = host\n" + text + "\n")
    done = hearsay("broker", "--check-config", "--config", "conf", cwd=folder)
    assert done.returncode == 0, done
    return done.stderr


@pytest.mark.parametrize(
    "setting",
    ["store = no", "keep = 5", "retention = 1d", "expire = 1h", "sender = yes", "cloudevents = yes", "statistics = no"]
    + [
        "statistics = 90d",
        "readings = 7d",
        "time-field = Time",
        "time-zone = UTC",
        "stale-after = 1h",
        "counter = net",
    ],
)
def test_the_check_names_each_cancelled_setting(tmp_path: pathlib.Path, setting: str) -> None:
    """Broken if a narrower section ends a setting in silence, or if repeating it does not end the warning."""
    sections = f'[topic "tele/#"]\n{setting}\n[topic "tele/water"]\ncounter = total:lifetime\n'
    assert f"cancels '{setting}'" in check(tmp_path, sections)
    assert "cancels" not in check(tmp_path, sections + setting)


def test_the_check_accepts_a_deliberate_change(tmp_path: pathlib.Path) -> None:
    """Broken if a section that says what it wants gets a warning, or if a live topic loses its sender in silence."""
    assert "cancels" not in check(tmp_path, '[topic "t/#"]\nstore = no\n[topic "t/a"]\nstore = yes')
    assert "cancels 'sender = yes'" in check(tmp_path, '[topic "t/#"]\nsender = yes\n[topic "t/a"]\nstore = no')
    counters = '[topic "t/#"]\ncounter = a:net, b:lifetime\n[topic "t/a"]\ncounter = b:restarting'
    assert "cancels 'counter = a:net' of" in check(tmp_path, counters)


@pytest.mark.parametrize(
    "lines, words",
    [
        ("topic = $influx/home/freezer", "Add the missing levels"),
        ("topic = $influx/home/freezer/room=cellar", "POLICY/MEASUREMENT/TAG=VALUE"),
        ("topic = $influx/home/autogen/freezer/cellar", "POLICY/MEASUREMENT/TAG=VALUE"),
        ("topic = $influx/home/autogen/freezer/room=cellar/+/id=1", "sorted by their keys"),
        ("topic = $influx/home/autogen/freezer/host=pi/#", "influx-drop-tags"),
        ("topic = t\nuntil = value_of('$influx/home/door', 'open') = 0", "Add the missing levels"),
        ("topic = $influx/home/#\nuntil = value() < 0", "value() is NULL"),
        ("topic = t\nno-data = 1h\ndevice = $influx/+/+/freezer", "messages = no"),
        ("topic = $influx/home/+/freezer/id=1/+/room=cellar", None),
        ("topic = $influx/home/#", None),
    ],
)
def test_the_check_names_an_alarm_that_sees_no_points(tmp_path: pathlib.Path, lines: str, words: str | None) -> None:
    """Broken if an alarm waits in silence for points that cannot reach it."""
    text = check(tmp_path, f'[topic "$influx/bulk/#"]\nmessages = no\n[alarm "a"]\nwhen = value(\'t\') > 0\n{lines}')
    assert ('[alarm "a"] cannot work' in text and words in text) if words else "warning" not in text, text
