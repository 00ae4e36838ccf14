"""Single readings in imports, exports and backups: docs/reference/STATISTICS.md and docs/operation/BACKUP.md."""

import base64
import csv
import json
import pathlib
import random
import struct
import subprocess
import urllib.parse

import pytest

from support import influx
from support.charts import HOUR, ON, import_text, iso, listed, midnight, path_of, points, publish, query, rows, settle
from support.cluster import clean_env, free_ports, hearsay, wait_for
from support.imports import START, damage_bytes, import_values
from support.releases import build

KEEP = [*ON, "--readings", "10y"]
TITLES = "time,topic,field,value,stored_as\n"
ODD = [" a b ", "=1+1", "'=x;'@y;-z", 'q"u,o=t"', "end\\", "%41%", "é\u202e", "value", "time", "a.b", "a_b", "v_str"]
CONTROLS = ["\x1b[2J\x9b", "two\r\nlines\t", "\0", "#", ""]


@pytest.fixture
def broker(cluster):
    return cluster.make(1, args=KEEP)[0]


def add_stranger(cluster, *args):
    return cluster.add(free_ports(1)[0], args=[*args, "--cluster", "other", "--peers", "/dev/null"]).start()


def export(broker, *args):
    done = broker.cli("export", "--history", *args)
    assert done.returncode == 0, done.stderr
    return done


def table(broker, *args):
    return list(csv.DictReader(export(broker, *args).stdout.splitlines()))


def values(broker, *args):
    return [row["value"] for row in table(broker, *args)]


def delete(broker, *args):
    done = broker.cli("delete", *args, "--yes", "--timeout", "1m", timeout=90)
    assert done.returncode == 0, done.stderr


# ---- imports ----


def test_points_replace_and_their_ids_undo_them(broker):
    # Broken if repeats within a file hide each other, or if a correction adds to the wrong values.
    import_values(broker, "t", [1, 2, 3], step=0)
    assert "of which 0 were new" in import_values(broker, "t", [1, 2, 3], step=0)
    assert "of which 1 were new" in import_values(broker, "t", [1, 2, 9], step=0)
    assert points(broker, "t", "since=1y", "count", "last") == [(3, 9)] and values(broker) == ["1", "2", "9"]
    assert broker.cli("export").stdout == "" and broker.http("GET", "/topics").json()["topics"] == []
    assert "$hearsay/points" not in broker.sqlite("SELECT topic FROM latest")
    delete(broker, "--id", broker.sqlite("SELECT id FROM log WHERE topic = '$hearsay/points'")[-1])
    assert points(broker, "t", "since=1y", "count", "last") == [(3, 3)] and values(broker) == ["1", "2", "3"]


def test_a_deletion_erases_the_message_and_keeps_its_other_points(cluster):
    # Broken if deleted points stay in a log, or if a broker that never saw the message lacks the others.
    first, second = cluster.make(2, args=KEEP)
    assert second.stop() == 0
    import_values(first, "secret", [1, 2, 3])
    import_values(first, "other", [4])
    first.kill()
    first.start()
    stored = "SELECT count(body) FROM log WHERE topic = '$hearsay/points'"
    assert first.http("DELETE", f"/topics/other?before={iso(START)}").status == 200
    assert first.http("DELETE", f"/topics/secret?before={iso(START + 1)}").status == 200
    wait_for(lambda: first.sqlite(stored) == ["1"], 30, "the erasure")
    second.start()
    wait_for(lambda: values(first) == values(second) == ["4", "2", "3"], 30, "the other points")
    assert second.sqlite(stored) == ["1"]


def test_many_topics_fit_through_a_small_max_message(cluster):
    # Broken if a reading is lost or doubled where pages are cut.
    [broker] = cluster.make(1, args=[*ON, "--max-message", "5K"])
    numbers = [repr(random.Random(i).random()) for i in range(3000)]
    lines = [f"t/{min(i, 200):03} value={n} {START + i}\n" for i, n in enumerate(numbers)]
    assert "only with the option readings" in import_text(broker, "".join(reversed(lines)) + f'u a="b" {START}\n')
    assert values(broker) == numbers


def test_bad_requests_change_nothing(broker):
    # Broken if a page is published before all of it is checked.
    import_values(broker, "t", [1])
    block = base64.b64decode(broker.http("GET", "/readings").json()["blocks"][0]["data"])

    def part(topic, data):
        return bytes([len(topic), *topic, len(data) + 1, len(data), *data])

    good = part(b"u", block)
    for bad in good[:-1], good * 64, part(b"v", block[::-1]), part(b"v\nretain: 1", block), part(b"#", block), b"\1v\0":
        assert broker.http("POST", "/readings", good + bad).status == 400
    for bad in "from=x", "from=AAAA", "since=soon", "since=1h&until=2h", "filter=a%23", "filter=%":
        assert broker.http("GET", "/readings?" + bad).status == 400
    for bad in ["--line-protocol"], ["--history", "--last", "1"], ["--history", "--csv", "--line-protocol"]:
        assert broker.cli("export", *bad).returncode == 2
    text = TITLES + f"{START},v,,x,number\n{START},v,,1,float\n{START},v,,%FF,text\n{START},%00,,1,number\n"
    assert "4 lines could not be used" in import_text(broker, text, code=1)
    assert listed(broker) == [("t", "")]
    assert len(broker.http("POST", "/readings", good).json()["ids"]) == 1 and values(broker) == ["1", "1"]


@pytest.mark.ci
def test_beside_an_earlier_release(cluster):
    # Broken if a broker or the command of 0.3.0 can no longer take part in an import.
    [old] = cluster.make(1, program=build("8c1487a7"), args=ON)
    new = cluster.add(free_ports(1)[0], args=[*KEEP, "--join", f"{old.host}:{old.port}"]).start()
    cluster.wait_linked()
    assert "gave 1 series with 2 rows" in import_values(old, "a", [1, 2])
    import_values(new, "b", [3, 4])
    command = [old.program, "import", "--history", "--host", new.ip, "--port", str(new.port)]
    subprocess.run(command, input=f"time,c\n{START},5\n", text=True, env=clean_env(), timeout=30, check=True)
    for broker in old, new:
        wait_for(lambda: points(broker, "#", "since=1y&step=1d", "last") == [1, 2, 3, 4, 5], 60, "all rows")
    assert "upgrade it" in old.cli("export", "--history").stderr and old.read_all() == []


# ---- exports ----


def fill_with_odd_readings(broker):
    """Returns the doubles of the topic `doubles`."""
    doubles = [x for (x,) in struct.iter_unpack("d", random.Random(1).randbytes(2400)) if abs(x) <= 1e100]
    doubles += [-0.0, 5e-324, -1e100, 0.1, 0.1 + 0.2, 2.0**63]
    at = midnight(2)
    publish(broker, [("doubles", repr(x), at + i) for i, x in enumerate(doubles)])
    publish(broker, [(name.replace("+", ""), "1", at) for name in ODD])
    fields = [{name: i for i, name in enumerate(ODD)}, {"a": {"b": [1]}}, 7, {"v": 1}, {"v": None}]
    publish(broker, [("fields", body, at + i) for i, body in enumerate(fields)])
    publish(broker, [("texts", {"v": text}, at + i) for i, text in enumerate(ODD + CONTROLS)])
    import_text(broker, f"typed v=-9223372036854775807i,on=t {START}000000007\ntyped v=true {START + 1}\n")
    import_text(broker, TITLES + "".join(f"{START},raw,{urllib.parse.quote(c)},ON,text\n" for c in CONTROLS))
    return doubles


@pytest.mark.parametrize("form", ["--csv", "--line-protocol"])
def test_an_import_of_an_export_gives_the_same_readings(cluster, broker, form):
    # Broken if a name, a text, a type or a bit changes, or if a text could act in a spreadsheet or a terminal.
    doubles = fill_with_odd_readings(broker)
    expected, exported = table(broker), export(broker, form)
    assert "only sums" not in exported.stderr and exported.stdout.replace("\n", "").isprintable()
    assert [float(x).hex() for x in values(broker, "--topic", "doubles")] == [x.hex() for x in doubles]
    assert values(broker, "--topic", "typed") == ["true", "-9223372036854775807", "true"]
    texts = values(broker, "--topic", "texts")
    assert [urllib.parse.unquote(text.replace("'", "")) for text in texts] == ODD + CONTROLS
    cells = texts + [row[key] for row in expected for key in ("topic", "field")]
    assert not [part for cell in cells for part in cell.split(";") if part.startswith(tuple("=+-@%"))]
    other = add_stranger(cluster, *KEEP)
    import_text(other, exported.stdout)
    assert "of which 0 were new" in import_text(broker, exported.stdout)
    assert table(other) == table(broker) == expected and rows(other) == rows(broker)


@pytest.mark.ci
def test_influxdb_keeps_each_line(cluster, broker):
    # Broken if InfluxDB refuses a name or a change of type, or overwrites a reading of the same time.
    fill_with_odd_readings(broker)
    publish(broker, [("repeats", "1")] * 3)
    lines = export(broker, "--line-protocol").stdout
    with influx.influxd(f"{cluster.folder}/influx") as http:
        influx.write(http, [lines])
        [[_, *counts]] = influx.rows(http, "SELECT count(*) FROM mqtt_consumer")
    assert sum(counts) == lines.count("\n") == len(table(broker))


@pytest.mark.ci
def test_pages_filters_and_ranges(broker):
    # Broken if the end of a page within an hour loses a reading, or makes the hour look incomplete.
    import_values(broker, "a", range(70000), step=0.125)
    import_values(broker, "b", [7])
    assert "next" in broker.http("GET", "/readings").json()
    assert values(broker, "--topic", "a", "--topic", "+") == [*map(str, range(70000)), "7"]
    part = "--since", iso(START + 1), "--until", iso(START + 2 * HOUR + 1)
    assert values(broker, *part) == [*map(str, range(8, 57608))] and "only sums" not in export(broker, *part).stderr


def test_an_expired_text_is_not_exported(broker):
    # Broken if an export shows what subscribers may no longer see.
    assert broker.http("POST", "/topics/t", "gone", {"Hearsay-Meta-Message-Expiry": "1"}).status == 201
    broker.publish("t", json.dumps("stays"))
    wait_for(lambda: broker.read_all()[0]["body"] != "gone", 10, "the expiry")
    assert values(broker) == ["stays"]


# ---- backups ----


def restore(broker, backup):
    done = hearsay("restore", "--data", broker.data, "--force", backup)
    assert done.returncode == 0, done.stderr
    assert "faults" not in hearsay("verify", "--data", broker.data).stderr
    settle(broker.start())
    return done.stderr


def test_a_backup_has_every_table_and_column(broker):
    # Broken if the schema has grown, and the copy has not.
    import_values(broker, "t", [1, 3, 2], step=1)
    backup = f"{broker.folder}/backup.db"
    assert broker.stop() == 0 and hearsay("backup", "--data", broker.data, backup).returncode == 0
    for (name,) in query(path_of(broker), "SELECT name FROM sqlite_schema WHERE type = 'table'"):
        assert query(backup, f"SELECT * FROM {name}") == query(path_of(broker), f"SELECT * FROM {name}"), name


def test_a_backup_without_readings_leaves_sums(broker):
    # Broken if the log's readings do not return, or if nobody says that an hour has only sums.
    import_values(broker, "old", [1, 2, 3], step=1)
    delete(broker, "--topic", "old", "--messages-only")
    broker.publish("new", "4")
    backup, expected = f"{broker.folder}/backup.db", rows(broker)
    assert "2 series with 0 readings" in hearsay("backup", "--data", broker.data, "--no-readings", backup).stderr
    assert broker.stop() == 0
    assert "without readings" in restore(broker, backup)
    assert values(broker) == ["4"] and rows(broker) == expected
    assert f"from {iso(START)} to {iso(START + HOUR)}, the broker has only sums" in export(broker).stderr
    assert "1 rows stay as they were" in import_values(broker, "old", [5, 6], step=1) and rows(broker) == expected
    assert "stay" not in import_values(broker, "old", [5, 6, 7], step=1)
    assert points(broker, "old", "since=1y", "min", "count") == [(5, 3)] and "only sums" not in export(broker).stderr


def damage_page(path):
    [(page, size)] = query(
        path, "SELECT pageno, pgsize FROM dbstat WHERE name = 'statistics_blocks' AND pagetype = 'overflow' LIMIT 1"
    )
    with open(path, "r+b") as f:
        f.seek((page - 1) * size)
        f.write(b"\xff" * size)


@pytest.mark.parametrize("damage", [damage_bytes, damage_page])
@pytest.mark.parametrize("is_in_backup", [False, True])
def test_a_damaged_block_costs_only_its_own_readings(broker, damage, is_in_backup):
    # Broken if verify overlooks the block, or if it keeps other readings out of a backup or a restore.
    import_values(broker, "large", [random.Random(i).random() for i in range(6000)], step=1)
    import_values(broker, "small", [1, 2])
    delete(broker, "--topic", "#", "--all", "--messages-only")
    backup, expected = f"{broker.folder}/backup.db", rows(broker)
    assert "2 series with 6002 readings" in hearsay("backup", "--data", broker.data, backup).stderr
    assert broker.stop() == 0
    damage(backup if is_in_backup else path_of(broker))
    if not is_in_backup:
        assert hearsay("verify", "--data", broker.data).returncode == 1
        done = hearsay("backup", "--data", broker.data, "--force", backup)
        assert done.returncode == 0 and "is damaged, in the topic 'large'" in done.stderr
        assert pathlib.Path(backup + ".before-damage").exists()
    assert hearsay("verify", backup).returncode == 1
    assert "damaged blocks: 1" in restore(broker, backup)
    assert rows(broker) == expected and values(broker) == ["1", "2"]
