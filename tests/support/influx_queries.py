"""Makes a small house with irregular readings, and random queries about it."""

import math
import random
from typing import Any

from support.charts import iso
from support.influx import Reading

MINUTE, HOUR, DAY = 60000, 3600000, 86400000
CLIMATES = ["home/hall/climate", "home/living room/climate", "shed/climate"]
PLUGS = ["tele/plug1/SENSOR", "tele/plug2/SENSOR"]
PLAIN = ["meter/total", "weather/°C"]
# Topics, and the fields that all of them have.
KINDS = [(CLIMATES, ["temperature", "humidity", "link quality"]), (PLUGS, ["ENERGY_Power", "ENERGY_Total", "phases_1"]), (PLAIN, ["value"])]
AGGREGATES = ["mean", "min", "max", "sum", "count", "last", "spread"]


def make_body(r: random.Random, topic: str, ms: int) -> Any:
    wave = math.sin(ms / DAY * 2 * math.pi)
    if topic in CLIMATES:
        return {"temperature": round(10 * wave + r.uniform(0, 5), 6), "link quality": r.randrange(5), "name": "x"} | (
            {"humidity": r.randrange(30, 70)} if r.random() < 0.7 else {})
    if topic in PLUGS:
        return {"ENERGY": {"Power": r.choice([0, r.randrange(2000)]), "Total": round(ms % (2 * DAY) / HOUR, 3)}, "phases": [1, r.random()]}
    return round(ms % (400 * DAY) / HOUR if topic == "meter/total" else wave, 2)


def make_readings(periods: list[tuple[int, int]], gap_ms: int) -> list[Reading]:
    """No two readings have the same time, since InfluxDB would order them at random.  Some are exactly at the start of a step."""
    r = random.Random(1)
    readings: dict[int, Reading] = {}
    for start, end in periods:
        for topic in CLIMATES + PLUGS + PLAIN:
            ms = start + r.randrange(gap_ms)
            while ms < end:
                at = ms - ms % (5 * MINUTE) if r.random() < 0.1 else ms
                readings[at] = (topic, make_body(r, topic, at), at)
                ms += r.randrange(1, 2 * gap_ms) * (20 if r.random() < 0.02 else 1)
    return [readings[ms] for ms in sorted(readings)]


class Queries:
    """With `has_log` false, the queries need only the hourly rows of an import."""

    def __init__(self, seed: int, periods: list[tuple[int, int]], zone: str, has_log: bool, intervals: list[str]) -> None:
        self.random, self.periods, self.zone, self.has_log, self.intervals = random.Random(seed), periods, zone, has_log, intervals

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def pick(self, *choices: str) -> str:
        return self.random.choice(choices)

    def field(self, fields: list[str]) -> str:
        return f'"{self.pick(*fields)}"{self.pick("", "", "::field")}'

    def transform(self, inner: str) -> str:
        name = self.pick("difference", "non_negative_difference", "derivative", "non_negative_derivative", "cumulative_sum", "moving_average")
        second = self.pick(", 2", ", 5") if name == "moving_average" else self.pick("", ", 1s", ", 1h") if "derivative" in name else ""
        return f"{name}({inner}{second})"

    def operand(self, fields: list[str], form: str) -> str:
        text = self.field(fields)
        if form in ("total", "intervals"):
            text = f"{self.pick(*AGGREGATES)}({text})"
        if form == "changes" or (form == "intervals" and self.chance(0.3)):
            # Rounding decides whether a change of 0 is negative, so only exact values go into the inner function.
            text = self.transform(text.replace("mean(", "max(").replace("sum(", "last("))
            if form == "intervals" and "_sum" not in text and "moving" not in text and self.chance(0.3):
                text = self.pick(f"cumulative_sum({text})", f"moving_average({text}, 3)", f"difference({text})")
        return text

    def column(self, fields: list[str], form: str) -> str:
        text = self.operand(fields, form)
        if self.chance(0.3):
            other = self.operand(fields, form)
            text = self.pick(f"{text} / 1000", f"{text} * -1.5 + 32", f"-{text}", f"100 - {text}", f"{text} - {other}", f"({text} + {other}) / 2", f"{text} / 0")
        return text + self.pick("", "", "", ' AS "a b"', " as x")

    def topic_condition(self, topics: list[str]) -> str:
        tag, one, two = self.pick('"topic"', '"topic"::tag', "topic"), self.pick(*topics), self.pick(*topics)
        one_escaped, two_escaped = one.replace("/", r"\/"), two.replace("/", r"\/")
        return self.pick(f"{tag} = '{one}'", f"{tag} != '{one}'", f"{tag} <> '{one}' AND {tag} =~ /e/", f"{tag} =~ /^{one_escaped}$/",
                         f"{tag} =~ /^({one_escaped}|{two_escaped})$/", f"{tag} !~ /(?i)HALL|1/", f"{tag} = '{one}' OR {tag} = '{two}'",
                         f"{tag} = 'none' OR {tag} =~ /\\d|l\\// AND {tag} != '{one}'", f"{tag} = '{one}' AND \"room\" = ''")

    def times(self) -> str:
        start, end = self.random.choice(self.periods)
        unit = self.random.choice([1, 1, 5 * MINUTE, HOUR]) if self.has_log and end - start > DAY else 1 if self.has_log else HOUR
        first, last = sorted(self.random.randrange(start - (end - start) // 10, end + (end - start) // 10) // unit * unit for _ in range(2))
        form = self.pick("{ms}ms", "{ms}ms", "{ms}000000", "'{iso}'")
        since, until = (form.format(ms=ms, iso=iso(ms / 1000)) for ms in (first, last))
        if not self.has_log:
            return f"time >= {since} and time < {until}"
        return self.pick(f"time >= {since} and time <= {until}", f"time > {since} AND time < {until}", f"{until} > time AND time >= {since}")

    def select(self) -> str:
        topics, fields = self.random.choice(KINDS)
        form = self.pick("intervals", "intervals", "intervals", "total", *(["readings", "changes"] if self.has_log else []))
        columns = ", ".join(self.column(fields, form) for _ in range(self.random.choice([1, 1, 2, 3])))
        source = self.pick('"mqtt_consumer"', '"autogen"."mqtt_consumer"', "telegraf..mqtt_consumer", f'"{self.pick(*topics)}"', "/^(home|tele|meter)/", "/./")
        if self.chance(0.1) and source[1:-1] in topics and form != "changes":
            columns = self.pick("*", "*::field", "/e/", f"topic, {self.field(fields)}") if form == "readings" else self.pick("max(*), min(/e/)", "sum(*) AS s")
        conditions = [self.times()] + [f"({self.topic_condition(topics)})"] * self.chance(0.6)
        if self.has_log and self.chance(0.1):
            conditions.append(f'{self.field(fields)} {self.pick(">", "<=", "=", "> 1 +")} {self.pick("0", "3", "40.5")}')
        groups = [self.pick('"topic"::tag', "topic", "*", '"room", "topic"')] * self.chance(0.5)
        text = f"SELECT {columns} FROM {source} WHERE {' AND '.join(self.random.sample(conditions, len(conditions)))}"
        interval = self.pick(*self.intervals)
        has_zone = self.chance(0.5) and interval not in ("7m", "3h", "6h")  # the reference lists how these differ
        if form == "intervals":
            groups.append(f"time({interval}{self.pick(', 2h', ', -7h') if not has_zone and self.chance(0.1) else ''})")
        text += f" GROUP BY {', '.join(groups)}" * bool(groups)
        if form == "intervals":
            text += self.pick("", " fill(null)", " fill(none)", " fill(0)", " fill(-1.5)", " fill(previous)", " fill(linear)")
        text += self.pick("", "", " ORDER BY time ASC", " ORDER BY time DESC") + self.pick("", "", "", " LIMIT 1", " limit 7", " LIMIT 5 OFFSET 3")
        return text + f" tz('{self.zone}')" * has_zone

    def show(self) -> str:
        topics, _ = self.random.choice(KINDS)
        source = self.pick("", ' FROM "mqtt_consumer"', f' FROM "autogen"."{self.pick(*topics)}"', " FROM /^home/", ' FROM "autogen"./SENSOR|mqtt/', ' FROM "none"')
        where, limit = self.pick("", f" WHERE {self.topic_condition(topics)}"), self.pick("", "", " LIMIT 100", " LIMIT 2", " LIMIT 2 OFFSET 1")
        key = self.pick('= "topic"', 'IN ("room", "topic")', "=~ /top/", '= "room"', '!= "room"')
        return self.pick(f"SHOW MEASUREMENTS{self.pick('', ' WITH MEASUREMENT =~ /(?i)CLIM/', ' WITH MEASUREMENT = mqtt_consumer')}{where}{limit}",
                         f"SHOW FIELD KEYS{source}", f"SHOW TAG KEYS{source}{where}", f"SHOW TAG VALUES{source} WITH KEY {key}{where}{limit}",
                         f"SHOW SERIES{source}{where}")

    def any(self) -> str:
        return self.show() if self.chance(0.08) else self.select()
