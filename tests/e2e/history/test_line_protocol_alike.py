"""Broken if InfluxDB's clients cannot write to Hearsay, or if the two keep different points."""

import os
import subprocess
import sys

import pytest

from support import influx, npm
from support.cluster import ROOT, Http, clean_env
from support.influx import is_alike
from support.line_protocol import OLD, start
from support.rights import add_user, ask, start_closed

pytestmark = pytest.mark.ci

LINES = [
    r"plain v=1",
    r"types f=-1.5e3,g=.5,h=1.,i=-9223372036854775808i,j=9007199254740993i,b=T,c=false",
    r'texts a="21",b="on",c="",d="2026-01-02",e="a \"b\" \\ \n, c=d"',
    f'long s="{"ä, b=c " * 5000}",v=1',
    'newline s="a\nb"',
    r"a\ b\,c,k\ \,\==v\ \,\= f\ \,\==1",
    r"%,unit=m/s,x=+#$ a.b[0]=1,value=2",
    r'°C,path=C:\dir,q="x" v=1',
    r"  blanks,b=1,a=2   v=1  ",
    r"twice v=1,v=2",
    *["plain v=1i", 'plain v="x"', "types b=1", "texts a=t,z=1"],
    *["bad", "bad,t v=1", "bad,=1 v=1", "bad,t= v=1", "bad,a=1,a=2 v=1", "bad,a=b=c v=1", ",a=b v=1", "bad v="],
    *["bad v=1,", "bad v=NaN", "bad v=1.5i", "bad v=1..2", "bad v=yes", "bad v=+1", "bad v=1 x"],
]


def test_both_answer_and_keep_the_same(cluster, tmp_path):
    broker = start(cluster)
    with influx.influxd(str(tmp_path / "influx")) as theirs, Http(broker.port) as ours:
        for line in LINES:
            for body in f"{line} {OLD}000000007", f"good v=1 {OLD}000000000\n{line} {OLD}000000008":
                got, wanted = (http("POST", "/write?db=telegraf", body.encode()) for http in (ours, theirs))
                assert got.status == wanted.status, (got, wanted)
                assert got.status == 204 or got.json()["error"] == wanted.json()["error"]
        command = [
            sys.executable,
            f"{ROOT}/examples/influx_export.py",
            f"http://127.0.0.1:{theirs.conn.port}",
            "telegraf",
        ]
        exported = subprocess.check_output(command, env=clean_env(), text=True)
        assert broker.cli("import", "--history", "--database", "moved", stdin=exported).returncode == 0
        for [name] in influx.rows(theirs, "SHOW MEASUREMENTS"):
            wanted = influx.ask(theirs, f'SELECT * FROM "{name}" GROUP BY *', "ns")
            for database in "telegraf", "moved":
                assert influx.ask(ours, f'SELECT * FROM {database}.."{name}" GROUP BY *', "ns") == wanted


def test_both_compute_and_count_the_same(cluster, tmp_path):
    broker = start(cluster)
    lines = [f"m,k=k{i % 3} x=0.{7 * i % 10}1,n={i}i,b={i % 2 == 0} {OLD + i}000000000\n" for i in range(9)]
    with influx.influxd(str(tmp_path / "influx")) as theirs, Http(broker.port) as ours:
        for http in ours, theirs:
            influx.write(http, [*lines, f"other,k=a,j=b x=1 {OLD}000000000"])
        for text in [
            "SELECT sin(x), cos(x), tan(x), asin(x), acos(x), atan(x), log2(x), log(x, 3), atan2(x, n) FROM m",
            "SELECT n & 6, n | 1 * 2, n ^ 3 + 1, b ^ true FROM m WHERE n & 1 = 0",
            "SELECT top(mean, k, 3) FROM (SELECT mean(x) FROM m GROUP BY k)",
            "SELECT bottom(mean, k, 2) FROM (SELECT mean(x) FROM m GROUP BY k)",
            *(f"SHOW {kind} CARDINALITY" for kind in ("SERIES", "MEASUREMENT", "TAG KEY", "FIELD KEY")),
            *(f"SHOW {kind} EXACT CARDINALITY" for kind in ("SERIES", "MEASUREMENT")),
            "SHOW SERIES CARDINALITY FROM m WHERE k != 'k1'",
            "SHOW TAG VALUES CARDINALITY WITH KEY = k",
            "SHOW TAG VALUES WITH KEY = k ORDER BY time DESC",
        ]:
            wanted = influx.ask(theirs, text)
            assert wanted[0]["series"] and is_alike(influx.ask(ours, text), wanted), text


def test_the_real_clients_write_with_a_login(cluster):
    shell, library = influx.need("influx"), pytest.importorskip("influxdb")
    broker = start_closed(cluster, "--readings", "10y")
    name, secret = add_user(broker, "writer", publish=["$influx/home/#"])
    options = ["-host", "127.0.0.1", "-port", str(broker.port), "-username", name, "-password", secret]
    insert = r'INSERT °C,by=shell value=1,note="a \"b\""'
    subprocess.run([shell, *options, "-database", "home", "-execute", insert], env=clean_env(), check=True)
    client = library.InfluxDBClient("127.0.0.1", broker.port, name, secret, "home", gzip=True)
    client.create_database("home")
    client.write_points([])  # Home Assistant does this at its start
    client.write_points([{"measurement": "°C", "tags": {"by": "python"}, "fields": {"value": 2.0, "note": 'a "b"'}}])
    client.close()
    script = os.path.join(npm.install("influx_js"), "write.mjs")
    subprocess.run(["node", script, str(broker.port), name, secret], env=clean_env(), check=True)
    [series] = ask(broker, "GET", "/query?db=home&q=SELECT+*+FROM+/C/").json()["results"][0]["series"]
    writers = ["shell", "python", "influx 5", "client 2"]
    assert sorted(row[1:] for row in series["values"]) == sorted([by, 'a "b"', i + 1] for i, by in enumerate(writers))
