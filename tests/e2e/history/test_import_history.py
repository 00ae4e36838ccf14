"""`hearsay import --history`: docs/reference/STATISTICS.md, Importing old readings."""

import gzip
import re
import subprocess

import pytest

from support.charts import ON, import_text, listed, points, publish, rows
from support.client import Client
from support.cluster import Broker, Cluster, free_ports

YEAR = "since=2024-01-01&until=2025-01-01&step=1h&"
NOON = "2024-05-06T12:00:00.000Z"

INFLUX = """# INFLUXDB EXPORT: 1677-09-21T00:12:43Z - 2262-04-11T23:47:16Z
# DDL
CREATE DATABASE telegraf WITH NAME autogen
# DML
# CONTEXT-DATABASE:telegraf
# CONTEXT-RETENTION-POLICY:autogen
# writing tsm data
mqtt_consumer,host=pi,topic=tele/plug/SENSOR ENERGY_Power=40 1714996800000000000
mqtt_consumer,host=pi,topic=tele/plug/SENSOR ENERGY_Power=60 1714996810000000000
mqtt_consumer,host=pi,topic=tele/plug/SENSOR Note="two
lines, and \\"quotes\\"" 1714996800000000000
°C,domain=sensor,entity_id=living\\ room value=21.5 1714996800000000000
door,room=hall count=7i,is_open=true 1714996800000000000
# CONTEXT-DATABASE:_internal
runtime,hostname=pi Alloc=5i 1714996800000000000
"""


@pytest.fixture
def broker(cluster: Cluster) -> Broker:
    return cluster.make(1, args=ON)[0]


def test_an_import_adds_no_topic(broker: Broker) -> None:
    """Broken if the message that tells other brokers of an import is listed, although no client can read its topic."""
    import_text(broker, INFLUX)
    publish(broker, [("later", "1")])
    assert [one["topic"] for one in broker.http("GET", "/topics").json()["topics"]] == ["later"]


def test_line_protocol(broker: Broker) -> None:
    publish(broker, [("tele/plug/SENSOR", {"ENERGY": {"Power": 1}})])
    assert "gave 4 series" in import_text(broker, INFLUX)
    assert listed(broker) == [("door/hall", "count"), ("door/hall", "is_open"), ("tele/plug/SENSOR", "ENERGY.Power"), ("°C/sensor/living room", "")]
    assert points(broker, "tele/#", YEAR + "field=ENERGY.Power", "time", "mean", "last", "count") == [(NOON, 50, 60, 2)]


@pytest.mark.parametrize("table, args", [
    ("time,power\n2024-05-06T12:00:00Z,1.5\n2024-05-06T12:10:00Z,2.5\n", ["--topic", "meter"]),
    ("\ufeffMy meter\r\n\r\nZeit;power\r\n2024-05-06 14:00:00+02:00;1,5\r\n2024-05-06 14:10:00+02:00;2,5\r\n;\r\n", ["--topic", "meter"]),
    ("timestamp\tmeter#power\n1714996800\t1.5 W\n1714997400000\t2.5 W\n", []),
    ("topic,field,value,time\nmeter,power,1.5,1714996800\nmeter,power,2.5,1714997400\n", []),
    ('time,topic,body\n1714996800,meter,"{""power"":1.5}"\n1714997400,meter,"{""power"":\n2.5}"\n', []),
], ids=["plain", "spreadsheet", "series in titles", "a row for each value", "bodies"])
def test_tables(broker: Broker, table: str, args: list[str]) -> None:
    import_text(broker, table, *args)
    assert points(broker, "#", YEAR + "field=power", "time", "min", "max", "count") == [(NOON, 1.5, 2.5, 2)]


@pytest.mark.parametrize("form", [[], ["--csv"]])
def test_an_export_gives_the_same_rows_and_a_second_import_changes_nothing(cluster: Cluster, broker: Broker, form: list[str]) -> None:
    publish(broker, [(f"room/{i % 3}", {"t": i / 4, "door": "OPEN"}) for i in range(300)])
    exported, expected = broker.cli("export", *form).stdout, rows(broker)
    other = cluster.add(free_ports(1)[0], args=[*ON, "--cluster", "other", "--peers", "/dev/null"]).start()
    assert "of which 0 were new" not in import_text(other, exported)
    assert other.read_all() == [], "no subscriber gets the readings"
    for target in (other, broker):
        assert "of which 0 were new" in import_text(target, exported)
        assert rows(target) == expected


def test_bad_lines_are_named_and_the_others_count(broker: Broker) -> None:
    said = import_text(broker, "time,t\n2024-05-06T12:00:00Z,1\n5/6/2024,2\n2099-01-01T00:00:00Z,3\n2024-05-06T12:00:00Z,4,5\n", code=1)
    assert "line 3: it has no time" in said and "line 4: its time lies in the future" in said and "line 5: it has a stray quote" in said
    assert points(broker, "t", YEAR, "count") == [1]


@pytest.mark.parametrize("content, advice", [(gzip.compress(b"time,t\n", mtime=0), "zcat"), (b"PK\3\4", "CSV UTF-8"), (b"hello\n", "neither"),
                                             (b"time,t\n2024-05-06,words\n", "no numbers")], ids=["gzip", "zip", "text", "words"])
def test_other_files_are_refused(broker: Broker, content: bytes, advice: str) -> None:
    assert advice in import_text(broker, content, code=1)
    assert listed(broker) == []


def test_a_malformed_page_changes_nothing(broker: Broker) -> None:
    assert broker.http("POST", "/series", b"\x04t\x05\x03\x80").status == 400
    assert listed(broker) == []


def test_a_terminal_shows_the_progress(broker: Broker) -> None:
    # Broken if the import of years of readings says nothing for minutes.
    command = Client("import", "--history", "--topic", "meter", "--port", str(broker.port), tty=True, stdin=subprocess.PIPE)
    assert command.process.stdin
    command.process.stdin.write(b"time,power\n")
    for start in range(1714996800, 1724996800, 10000):
        command.process.stdin.write(b"".join(b"%d,1.5\n" % second for second in range(start, start + 10000)))
        if re.search(r"reading: \d+ lines, \d+ lines/s", command.err):
            break
    command.process.stdin.close()
    assert command.end() == 0 and "lines/s" in command.err and "gave 1 series" in command.err


@pytest.mark.parametrize("tty, counts", [(False, "1 rows, of which 1 were new"), (True, "1 row, of which 1 was new")])
def test_the_counts_keep_their_wording_for_scripts(cluster, tmp_path, tty, counts):
    # Broken if a script that reads the counts failed for a single row, or a person got bad grammar.
    [broker] = cluster.make(1, args=ON)
    (file := tmp_path / "meter.csv").write_text(f"time,power\n{NOON},230\n")
    command = Client("import", "--port", str(broker.port), "--history", "--topic", "meter", str(file), tty=tty)
    command.wait_err(counts)
    assert command.end() == 0
