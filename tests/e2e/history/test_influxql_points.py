"""InfluxQL for written points, texts and old rows: docs/reference/INFLUXQL.md."""

import json
import os
import random
import urllib.parse
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from support import bridges, rights
from support.charts import ON, import_text, midnight, publish, settle
from support.cluster import Broker, Cluster, Http, wait_for
from support.influx import ask, influxd, is_alike, rows, write

READINGS = [*ON, "--readings", "10y"]
START = midnight(400)
COUNT = int(os.environ.get("INFLUX_QUERIES", "600"))


def values(http: Http, text: str) -> list[Any]:
    return [row[-1] for row in rows(http, text)]


def warning(http: Http, text: str) -> str:
    return "".join(message["text"] for message in ask(http, text)[0].get("messages", []))


def make_lines() -> Iterator[str]:
    """No two points have the same time or the same `t`, since InfluxDB would order them at random."""
    dice = random.Random(1)
    for key in "air,room=hall,floor=1", r"air,room=a\ b/ü,floor=1", "air,room=shed", "°C,room=hall", "°C":
        for _ in range(80):
            fields = [f"t={dice.uniform(-20, 40)}", f"n={dice.randrange(-3, 9)}i", f"ok={dice.choice('tf')}"]
            fields.append(f's="{dice.choice(["on", "21", "a b"])}"')
            ns = START * 10**9 + dice.randrange(2 * 86400 * 10**9)
            yield f"{key} {','.join(dice.sample(fields, 3))} {ns}\n"
            if dice.random() < 0.1:
                yield f"{key} t={dice.uniform(-20, 40)} {ns}\n"


def make_query(dice: random.Random) -> str:
    def pick(choices: str) -> str:
        return dice.choice(choices.split("|"))

    def aggregate(number: str, other: str) -> str:
        numeric = f"{pick('mean|min|max|sum|spread|median|stddev')}({number})"
        return pick(f"{numeric}|{numeric}|{pick('count|first|last')}({other})")

    since, until = sorted(START + dice.randrange(-9999, 190000) for _ in range(2))
    times = f"time >= {since}s AND time < {until}s"
    tag = pick("room = 'hall'|room != 'hall'|floor = ''|room =~ /h/ AND floor::tag = '1'|room !~ /^a/|none = ''")
    field = pick("t > 5|n = 2|ok = true|s = 'on'|s =~ /a/|abs(t) < 9|(n < 0 OR room = 'shed')")
    source = pick('air|air|"°C"|autogen.air|/^(air)$/|telegraf..air|air, "°C"')
    rest = f"FROM {source} WHERE {times}" + pick(f"|| AND {tag}| AND {field}| AND {tag} AND {field}")
    keys, fill = pick("room|*|floor, room|/oo/"), pick("|fill(none)|fill(0)|fill(previous)")
    by_tags = pick(f"|GROUP BY {keys}")
    by_time = f"GROUP BY time({pick('45m|1h|6h|1d')}){pick(f'|, {keys}')}"
    by_any, end = pick(f"{by_tags}|{by_time} {fill}"), pick("|||LIMIT 2|ORDER BY time DESC LIMIT 3")
    one, two = (aggregate(pick("t|n"), pick("t|n|s|ok")) for _ in range(2))
    inner = pick(f"t AS x {rest}|mean(t) AS x {rest} {by_time} fill(none)|max(t) * 2 AS x {rest} GROUP BY time(1h)")
    return dice.choice(
        [
            f"SELECT {pick('*|t, room|s, ok|n / 2, n % 3|round(t), abs(t)|difference(n)|elapsed(t, 1s)')} {rest} {by_tags} {end}",
            f"SELECT {one} {rest} {by_any} {end}",
            f"SELECT {one}, {two} {rest} {by_any} {end}",
            f"SELECT {pick('mean(*)|last(*)|count(distinct(s))|percentile(t, 90)|round(mean(t))')} {rest} {by_any}",
            f"SELECT {pick('max(n)|last(t) - first(t)|derivative(first(n), 1h)')} {rest} {by_time} fill(linear)",
            f"SELECT {pick('distinct(n)|DISTINCT s')} FROM air WHERE {times} AND room = 'hall' {by_any}",
            f"SELECT {pick('top(t, 3)|bottom(t, 2), s|top(t, room, 2)')} {rest} {pick(f'{by_tags}|{by_time}')}",
            f"SELECT {pick('max|first|last')}(t), room, n {rest} {by_tags}",
            f"SELECT integral(t{pick('|, 1h')}) FROM air WHERE {times} AND {tag} {pick('|GROUP BY time(3h) fill(0)')}",
            f"SELECT {aggregate('x', 'x')} FROM (SELECT {inner}) {pick(f'|WHERE {times} GROUP BY time(1d) {fill}|GROUP BY room')}",
            f"SELECT * FROM (SELECT mean(t), count(s) {rest} GROUP BY time(6h), room fill(none)) WHERE mean > 9 GROUP BY room",
            f"SHOW {pick('SERIES|TAG KEYS|TAG VALUES WITH KEY = room|TAG VALUES FROM air WITH KEY =~ /o/')} {pick(f'|WHERE {tag}')}",
            pick(
                "SHOW MEASUREMENTS|SHOW MEASUREMENTS WHERE floor = '1'|SHOW FIELD KEYS|SHOW FIELD KEYS ON telegraf FROM air"
            ),
        ]
    )


@pytest.mark.ci
def test_generated_queries_get_the_answers_of_influxdb(cluster: Cluster, tmp_path: Path) -> None:
    dice, differences, with_rows = random.Random(1), [], 0
    [broker] = cluster.make(1, args=READINGS)
    with Http(broker.port) as http:
        write(http, make_lines())
    settle(broker)
    with influxd(str(tmp_path / "influxdb"), "5200w") as reference, Http(broker.restart().port) as http:
        write(reference, make_lines())
        for text in (make_query(dice) for _ in range(COUNT)):
            ours, theirs = (ask(server, text, "ns")[0] for server in (http, reference))
            with_rows += "series" in theirs
            if not is_alike(ours, theirs):
                differences.append(f"{text}\n   Hearsay: {ours}\n  InfluxDB: {theirs}")
    assert not differences, f"{len(differences)} answers differ, such as {min(differences, key=len)}"
    assert with_rows > COUNT * 0.8


def test_rarer_forms_get_the_answers_of_influxdb(cluster: Cluster, tmp_path: Path) -> None:
    times = f"time >= {START + 6 * 3600}s AND time < {START + 86400}s"
    changes = "SELECT difference(last(t)) AS x FROM air"
    queries = [
        f"SELECT sum(x) FROM ({changes} GROUP BY time(3h), room) WHERE {times}",
        f"SELECT sum(x) FROM ({changes} WHERE {times} GROUP BY time(3h), room)",
        f"SELECT difference(sum(x)) FROM ({changes} GROUP BY time(3h)) WHERE {times} GROUP BY time(3h)",
        "SELECT distinct(room) FROM (SELECT last(t) FROM air GROUP BY room)",
        "SELECT count(room), last(room) FROM (SELECT t FROM air GROUP BY *)",
        "SELECT count(t) FROM /./ WHERE _name = 'air'",
        "SHOW TAG VALUES WITH KEY = room WHERE _name =~ /C/",
        "SELECT count(t) FROM air WHERE 'All' =~ /^All$/ OR room = 'All'",
        "SELECT count(t) FROM air WHERE ('hall' =~ /^All$/ OR room = 'hall') AND ('' !~ /^$/ OR t > 5)",
        "SELECT exponential_moving_average(n, 4), exponential_moving_average(t, 1) FROM air GROUP BY room",
        f"SELECT exponential_moving_average(mean(t), 3) FROM air WHERE {times} GROUP BY time(1h), room",
        f"SELECT exponential_moving_average(difference(max(t)), 5) FROM air WHERE {times} GROUP BY time(1h) fill(0)",
        "SELECT room FROM (SELECT last(t) FROM air GROUP BY room)",
        "SELECT floor, last FROM (SELECT last(t) FROM air GROUP BY *) LIMIT 2",
        "SELECT t, room FROM (SELECT t, n FROM air GROUP BY room)",
        "SELECT t, room::tag FROM (SELECT t, room FROM air) WHERE room::tag = 'hall'",
        "SELECT count(*) FROM (SELECT t, room FROM air)",
        "SHOW MEASUREMENTS WHERE room !~ /shed/",
        "SHOW MEASUREMENTS WHERE room = 'shed' AND floor = '1' OR k != 'x'",
        "SHOW SERIES WHERE s = 'on'",
        "SHOW TAG VALUES FROM air WITH KEY = room WHERE ok = true AND floor = 1",
        "SELECT * FROM twice",
        "SELECT * FROM twice GROUP BY k",
        "SELECT k FROM twice WHERE k = 'field'",
        "SHOW SERIES FROM twice WHERE k::tag = 'tag'",
    ]
    [broker] = cluster.make(1, args=READINGS)
    with influxd(str(tmp_path / "influxdb"), "5200w") as reference, Http(broker.port) as http:
        for server in http, reference:
            write(server, [*make_lines(), f'twice,k=tag k="field" {START * 10**9}\n'])
        answers = [(text, ask(http, text), ask(reference, text)) for text in queries]
    differences = [str(answer) for answer in answers if "series" not in answer[1][0] or not is_alike(*answer[1:])]
    assert not differences, "\n".join(differences)


def test_series_that_the_condition_leaves_out_still_shape_the_answer(cluster: Cluster, tmp_path: Path) -> None:
    lines = ["m,k=a x=1", 'm,k=b,extra=e x=2,y=3i,s="on"', "moved,k=a x=4", 'moved x=5,k="a"', 'moved,k=b x=6,k="a"']
    times = f"time >= {START}s AND time < {START + 120}s"
    queries = [
        f"SELECT sum(x), sum(y) FROM m WHERE k = 'a' AND {times} GROUP BY time(1m) fill(7)",
        "SELECT * FROM m WHERE k = 'a'",
        "SELECT x FROM m WHERE k = 'a' GROUP BY *",
        "SELECT x FROM m WHERE k = 'a' AND s != 'on'",
        "SELECT x FROM m WHERE k = 'a' AND extra != 'e'",
        "SELECT x FROM m WHERE k = 'a' OR x = 2",
        "SELECT x FROM m WHERE k = 'a' OR k =~ /b/",
        "SELECT x FROM m WHERE k = 'old'",
        "SELECT x FROM year.m WHERE k = 'old'",
        "SELECT x FROM m WHERE k = '' AND k::tag =~ /^$/",
        "SELECT x FROM moved WHERE k = 'a'",
        "SELECT x FROM moved WHERE k = 'b'",
        "SELECT x FROM moved WHERE k::tag = 'a'",
    ]
    [broker] = cluster.make(1, args=READINGS)
    publish(broker, [("m", {"x": 9})])
    with influxd(str(tmp_path / "influxdb")) as reference, Http(broker.port) as http:
        ask(reference, "CREATE RETENTION POLICY year ON telegraf DURATION INF REPLICATION 1")
        for policy, batch in ("autogen", lines), ("year", ["m,k=old x=8"]):
            body = "".join(f"{line} {START + i}\n" for i, line in enumerate(batch))
            for server in http, reference:
                assert server("POST", f"/write?db=telegraf&rp={policy}&precision=s", body).status == 204
            for text in queries:
                results = ask(http, text)
                if policy == "autogen" and "year.m" in text:  # only InfluxDB knows that policy yet
                    assert "reads autogen instead" in results[0].pop("messages")[0]["text"]
                assert results == ask(reference, text), text


def test_a_clause_without_effect_gets_a_warning(broker: Broker) -> None:
    with Http(broker.port) as http:
        assert "[topic " in warning(http, "ALTER RETENTION POLICY year ON d DURATION 52w DEFAULT")
        write(http, ["m x=1.5,n=1i\n"])
        assert "::integer" in warning(http, "SELECT sum(x::integer) FROM m")
        assert not warning(http, "SELECT n::integer, x::float FROM m")


@pytest.mark.both_engines
def test_points_in_the_log_alone_have_their_own_times_and_replace_each_other(broker: Broker) -> None:
    with Http(broker.port) as http:
        write(http, ["m,k=a x=1,y=2i 1000000\n", 'm,k=a x=3,s="on" 1000000\n', "m,k=b x=5 2000000\n"])
        assert rows(http, "SELECT * FROM m WHERE time < 2ms") == [[1, "a", "on", 3, 2]]
        assert values(http, "SELECT sum(x) FROM m GROUP BY k") == [3, 5]


def test_no_point_is_silently_missing_if_the_statistics_leave_it_out(cluster: Cluster) -> None:
    broker = bridges.start(cluster, "statistics = 10y", '[topic "$influx/+/+/m/k=a"]', "statistics = no")
    with Http(broker.port) as http:
        write(http, (f'm,k={k} x=1,s="{k * 65}" {START * 10**9}\n' for k in "ab"))
        settle(broker)
        assert rows(http, f"SELECT sum(x), count(s) FROM m WHERE time <= {START}s") == [[0, 2, 2]]
        assert values(http, "SELECT s FROM m") == ["a" * 65, "b" * 65]


def test_databases_policies_and_topics_stay_apart(cluster: Cluster) -> None:
    [broker] = cluster.make(1, args=READINGS)
    publish(broker, [("m", {"x": 7}), ("hall", {"x": 8})])
    with Http(broker.port) as http:
        for target, line in (
            ("telegraf", "m x=1\nnew x=9007199254740993i"),
            ("telegraf&rp=year", "m x=2\nold x=3"),
            ("other", "m x=4\nmqtt_consumer x=5"),
        ):
            assert http("POST", f"/write?db={target}", line).status == 204
        expected = {
            "m": [1],
            "year.m": [2],
            "old": [3],
            "year.new": [],
            "unknown.m": [1],
            "other..m": [4],
            "none..m": [7],
            "hall": [8],
            "mqtt_consumer": [15],
            "other..mqtt_consumer": [5],
            "/^[hm]/": [1, 15],
            "new": [2**53 + 1],
        }
        assert {source: values(http, f"SELECT sum(x) FROM {source}") for source in expected} == expected
        assert values(http, "SHOW MEASUREMENTS") == ["m", "mqtt_consumer", "new", "old"]
        assert [(row[0], row[-1]) for row in rows(http, "SHOW RETENTION POLICIES")] == [
            ("autogen", True),
            ("year", False),
        ]
        assert ask(http, 'CREATE DATABASE "a/b"') == [{"statement_id": 0}]
        assert values(http, "SHOW DATABASES") == ["a/b", "hearsay", "other", "telegraf"]
        assert "does not apply" in warning(http, "CREATE RETENTION POLICY p ON d DURATION 1d REPLICATION 1 DEFAULT")
        assert http("POST", "/write?db=telegraf&rp=week", "old x=6").status == 204
        assert "several retention policies" in warning(http, "SELECT x FROM old")
        assert http("GET", "/ping").headers["X-Influxdb-Build"] == "OSS"


def test_a_text_ends_a_number_and_is_a_value_if_it_is_kept(cluster: Cluster) -> None:
    [broker] = cluster.make(1, args=READINGS)
    publish(
        broker,
        [
            ("hvac", {"t": 20, "mode": "off"}),
            ("hvac", {"t": 22, "mode": "heat"}),
            ("hvac", {"t": "unavailable"}),
            ("fan", "low"),
        ],
    )
    for _ in "before", "after a crash":
        with Http(broker.port) as http:
            assert rows(http, "SELECT last(t), mean(t), last(mode), count(mode) FROM hvac") == [
                [0, None, 21, "heat", 2]
            ]
            assert values(http, "SELECT last(t) FROM hvac WHERE t > -1000") == [22]
            assert values(http, "SELECT last(t) FROM hvac GROUP BY time(1h) fill(previous)")[-1] is None
            assert [values(http, f"SELECT t FROM hvac WHERE mode = '{mode}'") for mode in ("off", "heat")] == [
                [20],
                [22],
            ]
            assert values(http, "SELECT last(value) FROM mqtt_consumer") == values(http, "SELECT * FROM fan") == ["low"]
            assert rows(http, "SHOW FIELD KEYS FROM fan") == [["value", "string"]]
            for rest in "GROUP BY host", "WHERE host = 'pi'":
                assert 'no tag "host"' in warning(http, f"SELECT mean(t) FROM hvac {rest}")
            assert not warning(http, "SELECT mean(t) FROM hvac WHERE mode = 'heat' GROUP BY topic")
        settle(broker)
        broker.kill()
        broker.start()
    assert broker.http("DELETE", "/topics/fan").status == 200
    with Http(broker.port) as http:
        assert rows(http, "SELECT last(value) FROM fan") == rows(http, "SHOW FIELD KEYS FROM fan") == []


@pytest.mark.parametrize("args", [[], ON, READINGS], ids=["log", "statistics", "readings"])
def test_only_a_word_ends_a_number(cluster: Cluster, args: list[str]) -> None:
    # Broken if null hides a meter's last value, if a dead sensor keeps its number, or if a name gets an empty tile.
    [broker] = cluster.make(1, args=args)
    ends = {"null": None, "date": "2026-01-02", "dead": "unavailable", "word": "heat", "long": "Error! " * 10}
    publish(broker, [(topic, {"v": v, "n": 1}) for topic, end in ends.items() for v in (7, end)])
    publish(broker, [("name", {"v": "Kitchen plug"}), ("never", {"v": None}), ("unknown", {"v": "unknown"})])
    shown = {"null": 7, "date": 7} | ({"word": "heat", "name": "Kitchen plug"} if args == READINGS else {})

    def tiles(columns: str, rest: str = "") -> dict[str, Any]:
        with Http(broker.port) as http:
            [result] = ask(http, f"SELECT {columns} FROM mqtt_consumer GROUP BY topic{rest}")
        return {series["tags"]["topic"]: series["values"][0][1] for series in result["series"]}

    for _ in "from the log", "from the blocks":
        assert tiles("last(v)") == tiles("last(v), n") == tiles("last(v)", " fill(0)") == shown
        assert tiles("last(v)", ", time(1000w)") == {"dead": None, "word": None, "long": None} | shown
        assert tiles("last(v), count(v)") == {"dead": None, "word": None, "long": None} | shown
        assert tiles("last(v)", " SLIMIT 2") == dict(sorted(shown.items())[:2])
        with Http(broker.port) as http:
            assert values(http, 'SELECT last(v) FROM "null"') == [7]
        if not args:
            break
        broker.args = [*args, "--retention", "1s"]
        broker.restart()
        wait_for(lambda: broker.sqlite("SELECT count(*) FROM log WHERE topic = 'unknown'") == ["0"], 20, "retention")


@pytest.mark.ci
def test_a_limit_skips_no_series_that_has_one_of_its_rows(cluster: Cluster) -> None:
    [broker], dice = cluster.make(1, args=READINGS), random.Random(1)
    for hour in range(3):
        with Http(broker.port) as http:
            times = [(START + 3600 * hour) * 10**9 + ns for ns in (0, 1, 2, 10**6, 10**6 + 1)]
            if hour != 1:  # after the restart, only the file knows the newest times
                write(http, (f"m,k={dice.randrange(30)} x={i} {dice.choice(times)}\n" for i in range(60)))
            settle(broker)
            for text in "SELECT * FROM m", "SELECT * FROM m ORDER BY time DESC":
                everything = rows(http, text)
                assert all(rows(http, f"{text} LIMIT {count}") == everything[:count] for count in (1, 2, 7, 20))
        if hour == 0:
            broker.restart()


def test_a_field_of_words_stays_one_of_words(cluster: Cluster) -> None:
    [broker] = cluster.make(1, args=READINGS)
    modes = ["off", "heat", "on", "off"]
    import_text(broker, f'mqtt_consumer,topic=fan value="low" {START * 10**9}\n')
    publish(broker, [("hvac", mode) for mode in modes] + [("fan", "off")])
    publish(broker, [("watts", value) for value in (0, "unavailable", "unknown", "nan", 1)])
    settle(broker)
    with Http(broker.restart().port) as http:
        assert (
            values(http, "SELECT value FROM hvac")
            == values(http, "SELECT v FROM (SELECT value AS v FROM hvac)")
            == modes
        )
        assert values(http, "SELECT value FROM mqtt_consumer WHERE time > now() - 1h AND value = 0 GROUP BY topic") == [
            "off",
            "off",
            "off",
            0,
        ]
        assert values(http, "SELECT value FROM hvac WHERE value =~ /^(off|heat)$/") == ["off", "heat", "off"]
        assert values(http, "SELECT count(value) FROM hvac WHERE value !~ /off/") == [2]
        assert values(http, "SELECT v FROM (SELECT value AS v FROM hvac) WHERE v =~ /on/") == ["on"]
        assert values(http, "SELECT value FROM watts WHERE value !~ /[a-z]/") == [0, 1]
        assert values(http, "SELECT value * 1 FROM hvac") == [0, None, 1, 0]
        assert values(http, "SELECT sum(value) FROM (SELECT value FROM hvac)") == [1]


def test_a_field_has_numbers_again_once_its_last_word_is_deleted(cluster: Cluster) -> None:
    [broker] = cluster.make(1, args=READINGS)
    old = {START: 'watts="n/a",mode="heat"', START + 86400: 'watts="unknown"', START + 9 * 86400: 'watts="n/a"'}
    import_text(broker, "".join(f"mqtt_consumer,topic=plug {old[second]} {second * 10**9}\n" for second in old))
    broker.publish("plug", '{"watts":0,"mode":"off"}')
    stray = broker.publish("plug", '{"watts":"error"}')["id"]
    oldest, later = (
        ["--readings", "--topic", "plug", "--field", "watts", "--since", f"{second}000", "--until", f"{second}001"]
        for second in (START, START + 9 * 86400)
    )
    for choice, watts in (oldest, "off"), (["--id", stray], "off"), (later, 0):
        assert broker.cli("delete", "--yes", *choice).returncode == 0
        settle(broker)
        with Http(broker.restart().port) as http:
            assert rows(http, "SELECT watts, mode FROM plug WHERE time > now() - 1h")[0][1:] == [watts, "off"]


@pytest.mark.ci
@pytest.mark.parametrize("args", [[], READINGS], ids=["log", "readings"])
def test_a_star_stands_for_a_thousand_fields(cluster: Cluster, args: list[str]) -> None:
    [broker] = cluster.make(1, args=args)
    with Http(broker.port) as http:
        write(http, ["wide " + ",".join(f"f{i:03}={i}" for i in range(1000))])
        for columns in "*", "last(*)":
            assert rows(http, f"SELECT {columns} FROM wide")[0][1:] == list(range(1000))


def test_previous_and_linear_fill_the_steps_within_a_row(cluster: Cluster) -> None:
    # Broken if an old chart loses its line, or if the power of a meter gets spikes from that.
    [broker] = cluster.make(1, args=ON)
    readings = [(h * 4, START + 3600 * h + 60 * minute) for h in (0, 1, 3) for minute in range(60)]
    import_text(broker, "".join(f"mqtt_consumer,topic=m kwh={kwh} {at * 10**9}\n" for kwh, at in readings))
    rest = f"WHERE time >= {START}s AND time <= {START + 3 * 3600}s GROUP BY time(30m)"
    with Http(broker.port) as http:
        for fill, expected in ("previous", [0, 0, 4, 4, 4, 4, 12]), ("linear", [0, 2, 4, 6, 8, 10, 12]):
            for function in "mean", "last", "median":
                assert values(http, f"SELECT {function}(kwh) FROM m {rest} fill({fill})") == expected
            inner = f"(SELECT max(kwh) AS x FROM m {rest} fill({fill}))"
            assert values(http, f"SELECT sum(x) FROM {inner} {rest}") == expected
            assert (
                values(http, f"SELECT max(x) FROM (SELECT max(kwh) AS x FROM m {rest}) {rest} fill({fill})") == expected
            )
        first_hour = rest.replace(f"{START + 3 * 3600}s", f"{START + 3600}s")
        assert values(http, f"SELECT derivative(last(kwh), 1h) FROM m {first_hour} fill(linear)") == [4, 4]
        assert values(http, f"SELECT derivative(last(kwh), 1h) FROM m {first_hour} fill(previous)") == [4]
        inner = f"(SELECT last(kwh) AS x FROM m {first_hour} fill(previous))"
        assert values(http, f"SELECT derivative(sum(x), 1h) FROM {inner} {first_hour}") == [4]
        assert values(http, f"SELECT cumulative_sum(count(kwh)) FROM m {first_hour} fill(previous)") == [60, 120]


def test_rows_stand_for_readings_that_are_gone_and_are_not_filled(cluster: Cluster) -> None:
    [broker] = cluster.make(1, args=ON)
    import_text(broker, "".join(f"mqtt_consumer,topic=m kw=2,kwh={i} {(START + 60 * i) * 10**9}\n" for i in range(120)))
    rest = f"FROM m WHERE time >= {START + 1800}s AND time < {START + 9000}s GROUP BY time(30m)"
    with Http(broker.port) as http:
        assert rows(http, "SELECT kw, kwh FROM m") == [[START * 1000, 2, 29.5], [(START + 3600) * 1000, 2, 89.5]]
        assert "are gone" in warning(http, "SELECT median(kw) FROM m")
        assert values(http, "SELECT kw, kwh FROM m ORDER BY time DESC LIMIT 1") == [89.5]
        assert rows(http, "SELECT last(kwh) - first(kwh), integral(kw, 1m), count(kw) FROM m") == [[0, 119, 238, 120]]
        for function in "mean", "median":
            assert values(http, f"SELECT {function}(kw) {rest} fill(0)") == [None, 2, None, 0]
        assert values(http, f"SELECT sum(mean) FROM (SELECT mean(kw) {rest}) {rest[6:]} fill(0)") == [None, 2, None, 0]


def test_a_user_lists_only_what_it_may_read_and_names_stay_text(cluster: Cluster) -> None:
    broker = rights.start_closed(cluster, *READINGS)
    odd = '"}]<b>/+#%2F'
    lines = f"m,a=1,{odd}={odd} x={json.dumps(odd)}\nm,a=secret,secret=1 secret=1\nsecret x=1"
    for path, body in (("/write?db=home", lines), ("/write?db=home&rp=secret", "m x=1"), ("/write?db=secret", "m x=1")):
        assert rights.ask(broker, "POST", path, body).status == 204
    reader = rights.add_user(broker, "reader", subscribe=["$influx/home/autogen/m/+/a=1"])
    others = rights.add_user(broker, "others", subscribe=["#"])
    writer = rights.add_user(broker, "writer", publish=["$influx/secret2/#"])
    lists = (
        "DATABASES",
        "RETENTION POLICIES",
        "MEASUREMENTS",
        "SERIES",
        "FIELD KEYS",
        "TAG KEYS",
        "TAG VALUES WITH KEY =~ /./",
    )
    everything = (
        "".join(f"SHOW {name};" for name in lists) + "SELECT * FROM secret..m; SELECT * FROM (SELECT * FROM /./)"
    )

    def send(login: Any, text: str) -> Any:
        return broker.http("POST", "/query?db=home&q=" + urllib.parse.quote(text), "", rights.authorization(login))

    assert send(writer, "CREATE DATABASE secret2").json() == {"results": [{"statement_id": 0}]}
    assert send(writer, everything).status == 403
    for login in writer, others, reader:
        answer = send(login, "CREATE DATABASE secret3;" + everything)
        foreign = answer.body.replace(b'["secret2"]', b"") if login == writer else answer.body
        assert answer.status == 200 and b"secret" not in foreign and (b"<b>" in answer.body) == (login == reader)
    [series] = answer.json()["results"][-1]["series"]
    assert (series["columns"], series["values"][0][1:]) == (["time", odd, "a", "x"], [odd, "1", odd])
