"""Compares /series, InfluxQL and the export with a plain list of the readings, for generated histories.

HISTORY_SEEDS=50 tries that many histories for each place, and HISTORY_SEED=7 begins with another one.
"""

import csv
import datetime
import os
import random
import time
import urllib.parse
from typing import Any, NamedTuple

import pytest

from support import bridges, influx
from support.charts import DAY, HOUR, import_text, iso, midnight, path_of, points, publish, query, series, settle
from support.clocks import Machine
from support.cluster import Broker, Cluster, Http, free_ports, wait_for

FIRST_SEED = int(os.environ.get("HISTORY_SEED", "3"))
SEEDS = range(FIRST_SEED, FIRST_SEED + int(os.environ.get("HISTORY_SEEDS", "1")))
WRITTEN = "$influx/telegraf/autogen/"
TOPICS = [prefix + name for prefix in ("room/", WRITTEN) for name in "abc"]
FIELDS = ["x", "y"]
KEPT = ["statistics = 10y", "readings = 10y"]
PRIVATE = ["room/b", WRITTEN + "b"]
# The settings that decide where the readings are.
PLACES = {
    "blocks": KEPT,
    "log": [],
    "both": [*KEPT, *(f'[topic "{topic}"]\nretention = 100d' for topic in PRIVATE)],
    "no_room": KEPT,
    "room_again": KEPT,
}


class Reading(NamedTuple):
    topic: str
    field: str
    ms: int
    value: float


def parse_ms(text: str) -> int:
    return round(datetime.datetime.fromisoformat(text).timestamp() * 1000)


class History:
    """Makes each change both at a broker and in a list."""

    def __init__(self, broker: Broker, http: Http, dice: random.Random, counted: list[str]) -> None:
        self.broker, self.http, self.dice, self.counted = broker, http, dice, counted
        self.stored: list[Reading] = []
        self.renames: dict[str, tuple[str, int]] = {}
        self.start = self.now_ms = midnight(3) * 1000
        # Few times in few hours, so that readings share their rows and replace each other.
        hours = [dice.randrange(70) for _ in range(4)]
        self.times = [self.start + (dice.choice(hours) * HOUR + dice.randrange(HOUR)) * 1000 for _ in range(14)]

    def run(self, *args: str) -> str:
        done = self.broker.cli(*args, stdin="")
        assert done.returncode == 0, done.stderr
        return done.stdout

    def choose_values(self) -> dict[str, float]:
        return {field: self.dice.randrange(-99, 99) / 4 for field in self.dice.sample(FIELDS, self.dice.randint(1, 2))}

    def choose_span(self) -> tuple[int, int]:
        since, until = sorted(self.dice.sample([self.start, *self.times, self.start + 3 * DAY * 1000], 2))
        return since, until + self.dice.choice([1, 1000])

    def make_line(self, topic: str, name: str, times: list[int]) -> str:
        ms, values = self.dice.choice(times), self.choose_values()
        self.stored = [r for r in self.stored if (r.topic, r.ms) != (topic, ms) or r.field not in values]
        self.stored += [Reading(topic, field, ms, value) for field, value in values.items()]
        return f"{name} {','.join(f'{field}={value}' for field, value in values.items())} {ms}000000\n"

    def write_points(self) -> None:
        lines = [self.make_line(WRITTEN + name, name, self.times) for name in self.dice.choices("abc", k=5)]
        for _ in range(self.dice.randint(1, 2)):
            influx.write(self.http, lines)

    def import_points(self) -> None:
        past = [ms for ms in self.times if ms < self.now_ms] or [self.start]
        if topics := [topic for topic in self.counted if topic in TOPICS[:3]]:
            lines = [self.make_line(t, f"m,topic={t}", past) for t in self.dice.choices(topics, k=6)]
            import_text(self.broker, "".join(lines))

    def publish_message(self) -> None:
        topic, values, ms = self.dice.choice(TOPICS[:3]), self.choose_values(), self.dice.choice(self.times)
        if topic in self.counted and ms < self.now_ms:
            publish(self.broker, [(topic, values, ms / 1000)])
        else:
            publish(self.broker, [(topic, values)])
            ms = parse_ms(self.http("GET", f"/topics/{topic}?last=1").json()["messages"][0]["time"])
        self.stored += [Reading(topic, field, ms, value) for field, value in values.items()]

    def remove_readings(self) -> None:
        topic, field, (since, until) = self.dice.choice(TOPICS), self.dice.choice(FIELDS), self.choose_span()
        answer = self.http("DELETE", f"/series/{topic}?field={field}&since={since}&until={until}")
        assert answer.status == 200, answer
        self.stored = [r for r in self.stored if r[:2] != (topic, field) or not since <= r.ms < until]

    def delete_topic(self) -> None:
        topic = self.dice.choice(TOPICS)
        self.run("delete", "--topic", topic, "--yes")
        self.stored = [r for r in self.stored if r.topic != topic]

    def rename(self, old: str, new: str) -> None:
        self.renames[old] = new, self.dice.choice(self.times)
        form = urllib.parse.urlencode({"from": old, "to": new, "at": self.renames[old][1]})
        answer = self.http("POST", "/renames", form, influx.FORM)
        assert answer.status == 200, answer

    def generate(self, machine: Machine) -> None:
        changes = [self.publish_message] * 30 + [self.write_points] * 12 + [self.import_points] * 2
        changes += [self.remove_readings] * 3 + [self.delete_topic]
        self.dice.shuffle(changes)
        for i, change in enumerate(changes):
            self.now_ms = self.start + i * 3 * DAY * 1000 // len(changes)
            machine.set_clock(self.now_ms // 1000 - int(time.time()))
            change()
        machine.set_clock(0)
        for family in TOPICS[:3], TOPICS[3:]:
            chain = self.dice.sample(family, self.dice.randint(2, 3))
            for old, new in zip(chain, chain[1:]):
                self.rename(old, new)

    def find(self, topics: list[str], since: int, until: int) -> list[Reading]:
        """A reading appears under the last of its names that a request asks for."""
        found = []
        for r in self.stored:
            names = [r.topic]
            while r.ms < self.renames.get(names[-1], ("", 0))[1]:
                names.append(self.renames[names[-1]][0])
            found += [r._replace(topic=name) for name in names if name in topics and since <= r.ms < until][-1:]
        return found


def sum_up(readings: list[Reading], step_ms: int) -> dict[Any, Any]:
    steps: dict[Any, list[float]] = {}
    for r in readings:
        steps.setdefault((r.topic, r.field, r.ms - r.ms % step_ms), []).append(r.value)
    return {key: [len(v), min(v), max(v), pytest.approx(sum(v) / len(v))] for key, v in steps.items()}


def check_chart(h: History, topic: str, since: int, until: int, step_ms: int) -> None:
    wanted = h.dice.choice([topic, topic[:-1] + "+"])
    asked = f"field=x&field=y&since={since}&until={until}&step={step_ms}ms"
    found = {
        (s["topic"], s["field"], parse_ms(p["time"])): [p["count"], p["min"], p["max"], p["mean"]]
        for s in series(h.broker, wanted, asked)["series"]
        for p in s["points"]
    }
    topics = [name for name in TOPICS if name.startswith(wanted.rstrip("+"))]
    assert found == sum_up(h.find(topics, since, until), step_ms), (wanted, asked)


def check_integral(h: History, topic: str, since: int, until: int) -> None:
    readings = sorted((r.ms, r.value) for r in h.find([topic], 0, until) if r.field == "x")
    if len(dict(readings)) < len(readings):  # the list does not say which of two values of one time holds
        return
    ends = [ms for ms, _ in readings[1:]] + [until]
    area = sum(value * max(0, end - max(ms, since)) for (ms, value), end in zip(readings, ends))
    asked = f"field=x&since={since}&until={until}&step=1d&with=integral"
    found = sum(s["integral"] for s in series(h.broker, topic, asked)["series"])
    assert found == pytest.approx(area / HOUR / 1000, abs=1e-6), (topic, asked)


def check_statements(h: History, topic: str, since: int, until: int, step_ms: int) -> None:
    readings = h.find([topic], since, until)
    of_x = [r for r in readings if r.field == "x"]
    rest = f'FROM "{topic.removeprefix(WRITTEN)}" WHERE time >= {since}ms AND time < {until}ms'
    rows = influx.rows(h.http, f"SELECT x, y {rest}")
    found = [(topic, field, ms, v) for ms, *values in rows for field, v in zip(FIELDS, values) if v is not None]
    assert sorted(found) == sorted(readings), rest
    rows = influx.rows(h.http, f"SELECT count(x), min(x), max(x), mean(x) {rest} GROUP BY time({step_ms}ms) fill(none)")
    assert {(topic, "x", ms): values for ms, *values in rows} == sum_up(of_x, step_ms), (rest, step_ms)
    newest = [[[r.ms, r.value]] for r in of_x if r.ms == max(r.ms for r in of_x)] or [[]]
    for text in f"SELECT last(x) {rest}", f"SELECT x {rest} ORDER BY time DESC LIMIT 1":
        assert influx.rows(h.http, text) in newest, text


def check_export(h: History) -> None:
    """The export has the readings of the statistics, under their stored names."""
    found = [
        (row["topic"], row["field"], parse_ms(row["time"]), float(row["value"]))
        for wanted in ("room/#", WRITTEN + "#")
        for row in csv.DictReader(h.run("export", "--history", "--topic", wanted, "--since", iso(0)).splitlines())
    ]
    assert sorted(found) == sorted(r for r in h.stored if r.topic in h.counted)


def take_room_away(h: History) -> None:
    """Leaves no blocks, and only the rows since yesterday."""
    settle(h.broker)
    h.broker.args += ["--statistics-bytes", "16K"]
    h.broker.restart()
    h.run("reload", "--shrink-statistics")
    left = f"SELECT 1 FROM statistics_blocks UNION SELECT 1 FROM statistics WHERE time_ms < {h.start + 2 * DAY * 1000}"
    wait_for(lambda: h.broker.http("GET", "/series") and not query(path_of(h.broker), left), 60, "a smaller file")


MARKS = {"log": [pytest.mark.ci], "blocks": [pytest.mark.ci], "no_room": [pytest.mark.long]}
MARKS["room_again"] = MARKS["no_room"]
CASES = [pytest.param(place, seed, marks=MARKS.get(place, [])) for place in PLACES for seed in SEEDS]
# In this history, the last reading of a topic without statistics comes from an old name that has them.
CASES += [pytest.param("both", 8, marks=pytest.mark.ci, id="last_of_an_old_name")]


@pytest.mark.parametrize("place, seed", CASES)
def test_all_answers_agree_with_a_list_of_the_readings(cluster: Cluster, place: str, seed: int) -> None:
    # Broken if an answer depends on where the readings are, or misses a replacement, a deletion or a rename.
    machine, dice = Machine(cluster.folder), random.Random(seed)
    machine.set_clock(midnight(3) - int(time.time()))
    broker = cluster.add(port := free_ports(1)[0], args=["--config", f"{port}.conf"], env=machine.env)
    bridges.configure(broker, "retention = 100d", *PLACES[place])
    broker.start()
    counted = [topic for topic in TOPICS if place != "log" and (place != "both" or topic not in PRIVATE)]
    with Http(broker.port) as http:
        history = History(broker, http, dice, counted)
        history.generate(machine)
    if place in ("no_room", "room_again"):
        take_room_away(history)
    if place == "room_again":
        broker.args[-1] = "1G"
        broker.restart()
        settle(broker)
    with Http(broker.port) as history.http:
        for topic in TOPICS * 4:
            span, step_ms = history.choose_span(), dice.choice([30, 300, 420, HOUR, DAY]) * 1000
            check_chart(history, topic, *span, step_ms)
            check_integral(history, topic, *span)
            check_statements(history, topic, *span, step_ms)
    if place in ("blocks", "both"):
        settle(broker)
        check_export(history)


@pytest.mark.long
def test_the_log_supplies_an_import_that_lay_ahead_of_the_clock(cluster: Cluster) -> None:
    # Broken if the log fills in only for imports after their points, or only while the file is full.
    machine = Machine(cluster.folder)
    machine.set_clock(-3 * DAY)
    args = ["--statistics", "10y", "--readings", "10y", "--retention", "100d"]
    [broker] = cluster.make(1, args=args, env=machine.env)
    import_text(broker, f"time,x\n{iso(midnight(1))},1\n{iso(midnight(1) + 60)},2\n", "--topic", "room/a")
    machine.set_clock(0)
    with Http(broker.port) as http:
        take_room_away(History(broker, http, random.Random(), []))
    assert points(broker, "room/a", f"field=x&since={iso(midnight(1))}&step=1m", "mean") == [1, 2]
    broker.args[-1] = "1G"
    broker.restart()
    settle(broker)
    assert points(broker, "room/a", f"field=x&since={iso(midnight(1))}&step=1m", "mean") == [1, 2]


@pytest.mark.ci
def test_old_points_of_the_log_count_under_the_name_of_an_mqtt_topic(cluster: Cluster) -> None:
    broker = cluster.add(port := free_ports(1)[0], args=["--config", f"{port}.conf"])
    bridges.configure(broker, *PLACES["both"])
    broker.start()
    influx.write(broker.http, [f"b x=7 {midnight(50)}000000000\n"])
    assert broker.http("POST", "/renames", f"from={WRITTEN}b&to=room/a", influx.FORM).status == 200
    settle(broker)
    assert points(broker, "room/a", "field=x&since=52d&until=49d", "mean") == [7]


@pytest.mark.both_engines
def test_a_chart_counts_a_rewritten_point_once(broker: Broker) -> None:
    for value in 100, 20:
        influx.write(broker.http, [f"power w={value} {midnight(1)}000000000\n"])
    [chart] = series(broker, WRITTEN + "power", f"field=w&since=3d&until={iso(midnight(0))}&step=1d")["series"]
    assert [(p["count"], p["mean"]) for p in chart["points"]] == [(1, 20)]
