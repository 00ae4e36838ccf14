"""A field with other numbers than 0 and 1 is no field of words: src/history/influx/words.c."""

import random
from pathlib import Path
from typing import Any

import pytest

from support.charts import DAY, HOUR, drop_single_readings, import_text, midnight, publish, settle
from support.cluster import Broker, Cluster
from support.line_protocol import select, start
from support.mixed_cluster import RELEASE_0_4
from support.releases import build

START, NIGHT = midnight(90), midnight(1)
AT_NIGHT = f"time >= {NIGHT}s"


def values(broker: Broker, text: str) -> list[Any]:
    return [row[-1] for row in select(broker, text)]


def import_values(broker: Broker, topic: str, numbers: list[Any], since: int = START, step: int = 1) -> None:
    lines = (f"m,topic={topic} value={number} {(since + i * step) * 10**9}\n" for i, number in enumerate(numbers))
    import_text(broker, "".join(lines))


def publish_night(broker: Broker, topic: str) -> None:
    publish(broker, [(topic, body, NIGHT + i) for i, body in enumerate([0, "Err", 1])])


@pytest.mark.ci
@pytest.mark.parametrize("kept", ["readings", "rows"])
def test_any_other_number_keeps_0_and_1_numbers(cluster: Cluster, kept: str) -> None:
    # Broken if one stray word turns the zeros of a power meter into "off".
    broker, dice = start(cluster), random.Random(1)
    earlier = {"watts": [0, 230], "negative": [-1, 0], "half": [0, 0.5, 1], "halves": [0, 0.5, 0.5, 1]}
    earlier["switch"] = [dice.randrange(2) for _ in range(9000)]
    for topic, numbers in earlier.items():
        import_values(broker, topic, numbers, step=29)
    if kept == "rows":
        drop_single_readings(broker)
    for topic in earlier:
        publish_night(broker, topic)
    for _ in "at once", "after a restart":
        for topic in earlier:
            night = ["off", "Err", "on"] if topic == "switch" else [0, "Err", 1]
            source = f"FROM {topic} WHERE {AT_NIGHT}"
            assert values(broker, f"SELECT value {source}") == night, topic
            assert values(broker, f"SELECT * FROM (SELECT v FROM (SELECT value AS v {source}))") == night
            assert values(broker, f"SELECT value {source} LIMIT 1") == night[:1]
            assert values(broker, f"SELECT count(value) {source} AND value =~ /^(off|Err)$/") == [1 + (0 not in night)]
        mixed = values(broker, f"SELECT v FROM (SELECT value AS v FROM mqtt_consumer WHERE {AT_NIGHT})")
        assert (mixed.count(0), mixed.count("off")) == (4, 1)
        broker.restart()


@pytest.mark.ci
def test_other_numbers_count_while_they_are_stored(cluster: Cluster) -> None:
    # Broken if the broker remembers an outdated verdict.
    broker = start(cluster)
    publish_night(broker, "plug")
    text = f"SELECT value FROM plug WHERE {AT_NIGHT} LIMIT 1"
    removal = ["--yes", "--readings", "--topic", "plug", "--since", f"{START}000"]
    for numbers in [7], [0, 1, 0, 1, 0.5, 0.5, 0, 1]:
        assert values(broker, text) == ["off"]
        import_values(broker, "plug", numbers)
        import_values(broker, "plug", numbers, START + DAY)
        for until, expected in (START + HOUR, 0), (START + DAY + HOUR, "off"):
            assert values(broker, text) == [0]
            assert broker.cli("delete", *removal, "--until", f"{until}000").returncode == 0
            assert values(broker, text) == [expected]
            settle(broker)
    broker.publish("plug", "0.5")
    assert values(broker, text) == [0]


@pytest.mark.ci
def test_other_numbers_count_in_the_log_and_under_an_old_name(cluster: Cluster, tmp_path: Path) -> None:
    # Broken if the answer depends on the range for a topic without statistics, or after a rename.
    (tmp_path / "conf").write_text('[topic "log/#"]\nstatistics = no\n')
    broker = start(cluster, "--config", str(tmp_path / "conf"))
    publish(broker, [("old", 230, NIGHT - HOUR)])
    publish_night(broker, "new")
    assert broker.http("POST", f"/renames?from=old&to=new&at={NIGHT - 60}000").status < 300
    assert values(broker, f"SELECT value FROM new WHERE {AT_NIGHT}") == [0, "Err", 1]
    publish(broker, [(topic, body) for body in (0, "Err", 1) for topic in ("log/meter", "log/mode")])
    publish(broker, [("log/meter", 0.5)])
    for topic, first in ("log/meter", [0, "Err"]), ("log/mode", ["off", "Err"]):
        assert values(broker, f'SELECT value FROM "{topic}" LIMIT 2') == first
    assert values(broker, 'SELECT value FROM "log/meter" WHERE value !~ /^o/ LIMIT 3') == [0, "Err", 1]


@pytest.mark.ci
def test_a_meter_with_a_word_gives_the_answers_of_0_4(cluster: Cluster) -> None:
    # Broken if a program that has read a meter with that release gets strings after the upgrade.
    [broker] = cluster.make(1, args=["--readings", "10y"], start=False)
    program, broker.program = broker.program, build(RELEASE_0_4)
    broker.start()
    import_values(broker, "plug", [i % 3 * 0.5 for i in range(150000)], step=10)
    publish_night(broker, "plug")
    settle(broker)
    conditions = "value = 0", "value = 'off'", "value != 'on'", "value =~ /off|Err/", "value !~ /on/", "value < 1"
    texts = [
        "SHOW FIELD KEYS",
        "SELECT value FROM plug",
        "SELECT value FROM mqtt_consumer WHERE value !~ /on/ GROUP BY topic",
        f"SELECT last(v), sum(v) FROM (SELECT value AS v FROM plug WHERE {AT_NIGHT})",
        *(f"SELECT * FROM plug WHERE {AT_NIGHT} AND {condition}" for condition in conditions),
    ]
    before = [select(broker, text) for text in texts]
    broker.stop()
    broker.program = program
    broker.start()
    for text, expected in zip(texts, before):
        assert select(broker, text) == expected, text
