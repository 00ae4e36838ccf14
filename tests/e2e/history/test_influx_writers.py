"""Broken if a program that writes to InfluxDB cannot start, or if its policies, types or deletions work differently."""

import random
import subprocess
import sys
import time
import urllib.parse
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import charts, rights
from support.charts import drop_single_readings
from support.cluster import ROOT, Http, wait_for
from support.endpoint import Endpoint
from support.hooks import hook, reports
from support.hooks import start as start_with_hooks
from support.influx import influxd, need
from support.line_protocol import OLD, select, start, write
from support.mixed_cluster import RELEASE_0_4
from support.releases import build

WEEK = 7 * 86400
RECENT = int(time.time()) // 3600 * 3600 - 7200


@pytest.fixture(params=["yes", "no"])
def messages(request, tmp_path):
    (tmp_path / "points.conf").write_text(f'[topic "$influx/#"]\nmessages = {request.param}\n')
    return ["--config", str(tmp_path / "points.conf")]


def query(text, method="GET", **more):
    return method, "/query?" + urllib.parse.urlencode({"q": text, "db": "home", **more}), None


def points(lines, path="/write", **more):
    return "POST", path + "?" + urllib.parse.urlencode({"db": "home", "precision": "s", **more}), lines


def result(broker, text, login=None, **more):
    headers = rights.authorization(login) if login else {}
    return broker.http(*query(text, **{"method": "POST", **more}), headers).json()["results"][-1]


def names(broker, text, login=None, **more):
    return [row[0] for row in result(broker, text, login, **more)["series"][0]["values"]]


def values(broker, source):
    return [row[1] for row in select(broker, f"SELECT v FROM {source}")]


def deletions(broker):
    return broker.http("GET", "/deletions").json()["deletions"]


def at(seconds):
    return time.strftime("'%Y-%m-%dT%H:%M:%S.000Z'", time.gmtime(RECENT + seconds))


def iobroker():
    """These requests follow DatabaseInfluxDB1x.ts and main.ts of ioBroker.influxdb."""
    state, line = '"zigbee.0.boiler"', 'zigbee.0.boiler value={},ack=true,q=0,from="system.adapter.zigbee.0" {}'.format
    yield query('create database "home"', "POST", db="")
    yield query('SHOW RETENTION POLICIES ON "home"')
    yield query(
        'ALTER RETENTION POLICY "autogen" ON "home" DURATION 31536000s REPLICATION 1 SHARD DURATION 604800s DEFAULT'
    )
    yield points("\n".join(line(60 + i, RECENT + i) for i in range(9)), rp="")
    yield points(line("true", RECENT + 9))
    yield query(
        f"SELECT value from {state} WHERE time <= {at(1)} ORDER BY time DESC LIMIT 1;"
        f"SELECT mean(value) as val from {state} WHERE  time > {at(1)} AND  time < {at(7)} GROUP BY time(2000ms) "
        f"fill(previous) ORDER BY time ASC LIMIT 500;SELECT value from {state} WHERE time >= {at(7)} LIMIT 1"
    )
    for times in f"= {at(3)}", f">= {at(5)} AND time <= {at(6)}", f"<= {at(1)}", ">= '2000-01-01T00:00:00.000Z'":
        yield query(f"DELETE FROM {state} WHERE time {times}")
        yield query(f"SELECT * FROM {state}")
        yield points(line(20, RECENT + 3))
        yield query(f"SELECT * FROM {state} WHERE time = {at(3)}")


def openhab():
    """These follow openHAB's InfluxDB1RepositoryImpl and its query creator, which always name a policy."""
    yield query("CREATE DATABASE oh WITH DURATION 52w NAME year", "POST")
    yield "GET", "/ping", None
    yield points(f"air,item=Hall value=20.5 {RECENT}000000000", db="oh", rp="year", precision="n", consistency="one")
    yield points(f"air,item=Hall value=21 {RECENT + 86400}\nair,item=Attic value=30 {RECENT + 2}", db="oh")
    for source in '"year"."air"', "air":
        text = f'SELECT "value"::field,"item"::tag FROM {source} WHERE item = \'Hall\' AND time >= {at(0)}'
        yield query(text + " ORDER BY time DESC LIMIT 10;", db="oh", epoch="ms")
        yield query(f"SELECT count(value), last(value) FROM {source} GROUP BY item; SHOW SERIES", db="oh")


def varken():
    """These follow Varken's dbmanager.py.  InfluxDB 1.6 lacks /api/v2/write, so `rp` stands for the bucket."""
    yield query('CREATE DATABASE "varken"', "POST", db="varken")
    yield query('SHOW RETENTION POLICIES ON "varken"', db="varken")
    policy = '"varken 30d-1h" ON "varken" DURATION 30d REPLICATION 1 SHARD DURATION 1h DEFAULT'
    yield query(f"CREATE RETENTION POLICY {policy}", "POST", db="varken")
    yield points(f"Tautulli,server=1 streams=2i {RECENT}", db="varken", rp="varken 30d-1h")
    yield points(f"Tautulli,server=1 streams=3i {RECENT - 86400}", db="varken")
    yield query('SELECT * FROM Tautulli; SELECT * FROM "varken 30d-1h".Tautulli', db="varken")


def other_deletions():
    yield query("CREATE RETENTION POLICY long ON home DURATION INF REPLICATION 1", "POST")
    keys = "m", "m,k=a", "m,k=a,z=1", "m,k=b/#", "m2,k=a", "n,k=c"
    for text in (
        "DROP SERIES FROM m WHERE k = 'a' AND z = ''",
        "DROP SERIES WHERE k =~ /^[ab]/",
        "DROP SERIES FROM /^m/",
        "DROP MEASUREMENT m",
        "DELETE FROM m, n WHERE k != 'a'",
        f"DELETE WHERE k = 'a' AND time > {at(0)}",
        "DELETE FROM n WHERE time < now()",
    ):
        for policy, value in ("autogen", 1), ("long", 2):
            yield points("\n".join(f"{key} v={value} {RECENT + s}" for key in keys for s in (0, 1, 86400)), rp=policy)
        yield query(text, "POST")
        yield query("SELECT v FROM /^[mn]2?$/ GROUP BY k, z")
        yield query("SELECT sum(v) FROM m, m2, n", rp="long")


def both_names():
    """Two writers overwrite each other's points, and only one of them names the default policy."""
    yield query("CREATE DATABASE two WITH NAME year", "POST")
    chance = random.Random(1)
    for policy, days in ("year", (0, 1, 2)), ("", (1, 2, 3)), ("year", (2,)):
        times = [OLD + day * 86400 + 1000 * chance.randrange(8) for day in days * 12]
        fields = "v={}", "w={}i", 'v={0},s="{0}"'
        lines = [f"m,k={'ab'[t // 1000 % 2]} {chance.choice(fields).format(chance.randrange(9999))} {t}" for t in times]
        yield points("\n".join(lines), db="two", rp=policy)
        for text in (
            "SELECT * FROM m; SELECT count(*), sum(v), median(v) FROM m GROUP BY k; SELECT max(v) FROM m",
            "SELECT v FROM m WHERE w > 3000; SELECT v FROM m WHERE k = 'a' ORDER BY time DESC LIMIT 5",
            f"SELECT last(v) FROM m WHERE time < {OLD + 200000}s; SELECT first(v) FROM m WHERE time > {OLD + 88000}s",
            f"SELECT sum(w) FROM m WHERE time >= {OLD}s AND time < {OLD + WEEK}s GROUP BY time(1h) fill(none)",
        ):
            yield query(text, db="two")
    yield query(f"DELETE FROM m WHERE time > {OLD + 90000}s; SELECT * FROM m", "POST", db="two")


def essence(answer):
    results = answer.json().get("results", [answer.json()]) if answer.body else []
    return answer.status, [(one.get("series"), one.get("error")) for one in results]


@pytest.mark.long
def test_real_writers_get_the_answers_of_influxdb(cluster, messages):
    broker = start(cluster, *messages)
    with influxd(cluster.folder + "/influxdb") as reference, Http(broker.port) as http:
        for request in *iobroker(), *openhab(), *varken(), *other_deletions(), *both_names():
            assert essence(http(*request)) == essence(reference(*request)), request


@pytest.mark.both_engines
def test_a_writer_lists_its_databases_and_cannot_delete(cluster):
    check_rights_of_writers(rights.start_closed(cluster))


@pytest.mark.ci
@pytest.mark.parametrize("messages", ["no"], indirect=True)
def test_a_writer_has_the_same_rights_without_messages(cluster, messages):
    check_rights_of_writers(rights.start_closed(cluster, "--readings", "10y", *messages))


def check_rights_of_writers(broker):
    for database in "home", "read", "secret":
        rights.ask(broker, *points("m v=1", db=database))
    writer = rights.add_user(broker, "writer", publish=["$influx/home/#", "$influx/new/#"])
    both = rights.add_user(broker, "both", publish=["$influx/home/+/m/#"], subscribe=["$influx/read/#"])
    assert names(broker, "show databases", writer, db="new") == ["hearsay", "home", "telegraf"]
    assert names(broker, "show databases", both, db="") == ["hearsay", "home", "read", "telegraf"]
    default = "ALTER RETENTION POLICY year ON home DEFAULT"
    assert "whole database" in result(broker, default, both)["messages"][0]["text"]
    assert names(broker, "SHOW RETENTION POLICIES", writer) == ["autogen"]
    assert names(broker, default + "; SHOW RETENTION POLICIES", writer) == ["autogen", "year"]
    for text in "DELETE FROM m", "CREATE DATABASE home; DROP MEASUREMENT m", "DROP SERIES FROM /./":
        assert [broker.http(*query(text), rights.authorization(login)).status for login in (writer, both)] == [403, 403]
    admin = rights.authorization(rights.ADMIN_LOGIN)
    assert broker.http(*query("DELETE FROM m"), {**admin, "User-Agent": "Mozilla/5.0"}).status == 400
    assert "series" in result(broker, "SELECT v FROM year.m", rights.ADMIN_LOGIN)
    assert result(broker, "DROP MEASUREMENT m; SELECT v FROM m", rights.ADMIN_LOGIN) == {"statement_id": 1}
    assert "series" in result(broker, "SELECT v FROM secret..m", rights.ADMIN_LOGIN)


@pytest.mark.ci
@pytest.mark.both_engines
def test_a_default_policy_reaches_each_broker_and_survives_a_restart(cluster):
    first, second = cluster.make(2)
    wait_for(lambda: result(first, 'CREATE DATABASE home WITH NAME "a b"') == {"statement_id": 0}, what="the members")
    for i, bucket in enumerate(["home", "home/a b", "home/other"]):
        assert first.http(*points(f"m v={i} {OLD + i}", "/api/v2/write", bucket=bucket)).status == 204
    for _ in range(2):
        wait_for(lambda: values(second, "other.m") == [2] and values(second, "m") == [0, 1], what="the policy")
        assert (values(second, '"a b".m'), values(second, "autogen.m")) == ([1], [0])
        assert [row[0] for row in select(second, "SHOW RETENTION POLICIES") if row[-1]] == ["a b"]
        assert names(second, "SELECT v FROM m", rp="other", epoch="s") == [OLD + 2]
        second.restart()
    result(first, "ALTER RETENTION POLICY autogen ON home DEFAULT")
    wait_for(lambda: values(second, "m") == [0], what="the change")


@pytest.mark.ci
@pytest.mark.parametrize("uncounted", ["none", "year", "autogen", "+"])
def test_a_point_under_both_names_of_the_default_counts_once(cluster, tmp_path, uncounted):
    (tmp_path / "conf").write_text(f'[topic "$influx/home/{uncounted}/#"]\nstatistics = no\n')
    broker = start(cluster, "--config", str(tmp_path / "conf"))
    for policy, hours, error in ("", range(40, 44), 900), ("year", range(60), 0), ("", range(50, 100), 0):
        lines = "\n".join(f"m v={100 + hour + error} {OLD + 3600 * hour}" for hour in hours)
        write(broker, lines, f"db=home&precision=s&rp={policy}")
    result(broker, "ALTER RETENTION POLICY year ON home DEFAULT")
    assert values(broker, "m") == list(range(100, 200))
    text = f"SELECT count(v), max(v), increase(v), average(v) FROM m WHERE time >= {OLD}s AND time < {OLD + 360000}s"
    assert select(broker, text) == [[OLD, 100, 199, 99, 149.5]]


@pytest.mark.ci
def test_copies_under_both_names_count_once_without_their_readings(cluster):
    broker = start(cluster)
    result(broker, "CREATE DATABASE home WITH NAME year")
    for policy, steps in ("year", range(18)), ("", range(9, 30)), ("whole", range(30)):
        write(broker, "\n".join(f"m v={i + 1} {OLD + 600 * i}" for i in steps), f"db=home&precision=s&rp={policy}")
    drop_single_readings(broker)
    text = f"SELECT count(v), sum(v), increase(v) FROM {{}} WHERE time >= {OLD}s".format
    [row] = select(broker, text("m"))
    assert row[1:3] == [30, 465] and [row] == select(broker, text("whole.m"))


@pytest.mark.ci
@pytest.mark.parametrize("messages", ["no"], indirect=True)
@pytest.mark.parametrize("end", ["min", "max"])
def test_copies_count_once_if_only_one_name_has_lost_its_readings(cluster, messages, end):
    broker = start(cluster, *messages)
    result(broker, "CREATE DATABASE home WITH NAME year")
    for policy in "year", "":
        write(broker, "\n".join(f"m v={i + 1} {OLD + 600 * i}" for i in range(30)), f"db=home&precision=s&rp={policy}")
    drop_single_readings(broker, f"rowid = (SELECT {end}(rowid) FROM statistics_blocks)")
    assert select(broker, "SELECT count(v), sum(v) FROM m") == [[0, 30, 465]]


@pytest.mark.ci
@pytest.mark.parametrize("kept", ["readings", "rows", "messages"])
def test_a_point_under_both_names_counts_once_after_a_rename(cluster, kept):
    broker = cluster.make(1)[0] if kept == "messages" else start(cluster)
    result(broker, "CREATE DATABASE home WITH NAME year")
    for policy, steps in ("year", range(18)), ("", range(9, 30)):
        keys = "old", "tag,k=a", "field", "unit", "merged"
        lines = "\n".join(f"{key} v={i + 1} {OLD + 600 * i}" for key in keys for i in steps)
        write(broker, lines, f"db=home&precision=s&rp={policy}")
    if kept == "rows":
        drop_single_readings(broker)
    for old, new, more in (
        ("year/old", "year/new", {}),
        ("autogen/old", "autogen/new", {}),
        ("autogen/tag/k=a", "autogen/tag/k=b", {}),
        ("year/field#v", "year/field#w", {}),
        ("autogen/field#v", "autogen/field#w", {}),
        ("year/unit", "year/unit", {"factor": 10}),
        ("autogen/unit", "autogen/unit", {"factor": 10}),
        ("year/merged", "autogen/merged", {}),
    ):
        rename = {"from": f"$influx/home/{old}", "to": f"$influx/home/{new}", "at": at(0).strip("'"), **more}
        answer = broker.http("POST", "/renames?" + urllib.parse.urlencode(rename))
        assert answer.status < 300, answer.body
    for name, field, factor in (
        ("new", "v", 1),
        ("tag", "v", 1),
        ("field", "w", 1),
        ("unit", "v", 10),
        ("merged", "v", 1),
    ):
        assert select(broker, f"SELECT count({field}), sum({field}) FROM {name}") == [[0, 30, 465 * factor]], name
        [[_, increase]] = select(broker, f"SELECT increase({field}) FROM {name} WHERE time >= {OLD}s")
        assert kept == "rows" or increase == 28 * factor  # no meter counts across the boundary of a rename
    assert select(broker, "SELECT count(v) FROM tag WHERE k = 'b'") == [[0, 21]]
    if kept != "rows":
        write(broker, f"old v=99 {OLD + 6000}", "db=home&precision=s&rp=year")
        assert values(broker, "new") == [*range(1, 11), 99, *range(12, 31)]


@pytest.mark.ci
def test_an_export_omits_values_that_the_other_name_has_replaced(cluster):
    broker = start(cluster)
    result(broker, "CREATE DATABASE home WITH NAME year")
    for policy, fields in ("year", "a=1,b=1"), ("", "b=2,c=2"), ("year", "c=3"), ("other", "a=4"):
        write(broker, f"m {fields} {OLD}\nm {fields} {OLD + 1}", f"db=home&precision=s&rp={policy}")
    exported = [line.split()[1] for line in export(broker).splitlines() if line[0] != "#"]
    assert sorted(exported) == sorted(["a=1", "b=2", "c=3", "a=4"] * 2)


@pytest.mark.long
def test_a_deletion_warns_of_the_points_that_it_leaves(cluster):
    broker, other = cluster.make(2)
    write(broker, f"old v=1 {RECENT}\nnew v=2 {RECENT + 100}\nm v=3")
    assert broker.cli("rename", "$influx/home/autogen/old", "$influx/home/autogen/new").returncode == 0
    inherited, method = result(broker, "DROP MEASUREMENT new", method="GET")["messages"]
    assert inherited["text"].endswith("$influx/home/autogen/old") and "use a POST" in method["text"]
    broker.stop(), other.stop(), broker.start()
    wait_for(lambda: broker.http(*query("DROP MEASUREMENT absent")).status == 200, 30, what="the end of the wait")
    for name in "m", "absent":
        assert "has met no other" in result(broker, f"DROP MEASUREMENT {name}")["messages"][0]["text"]


@pytest.mark.ci
def test_default_policies_have_a_limit(broker):
    for first in range(0, 256, 16):
        text = ";".join(f"CREATE DATABASE d{first + i} WITH NAME year" for i in range(16))
        assert "messages" not in result(broker, text)
    assert "256 databases" in result(broker, "CREATE DATABASE more WITH NAME year")["messages"][0]["text"]
    change = "ALTER RETENTION POLICY month ON d0 DEFAULT"
    assert 'changed from "year" to "month"' in result(broker, change)["messages"][0]["text"]
    assert "messages" not in result(broker, change)
    assert "name is empty" in result(broker, 'ALTER RETENTION POLICY "" ON d0 DEFAULT')["messages"][0]["text"]


@pytest.mark.long
def test_a_deletion_beyond_a_limit_deletes_nothing(cluster):
    [broker], fields = cluster.make(1), ",".join(f"f{i}=1" for i in range(9))
    write(broker, "\n".join(f"m,k={k},g={k // 200} v=1,{fields} {OLD + s}" for k in range(410) for s in range(3)))
    assert "more than 4096" in result(broker, "DELETE FROM m WHERE time > 0")["error"]
    answers = [result(broker, f"DELETE FROM m WHERE g = '0' AND time = {OLD + s}s") for s in range(3)]
    assert [one.get("error", "")[:19] for one in answers] == ["", "", "nothing was deleted"]
    broker.restart()
    assert select(broker, "SELECT count(v), count(f8) FROM m GROUP BY g") == [[0, 200, 200], [0, 600, 600], [0, 30, 30]]
    further = f"DELETE FROM m WHERE g = '2' AND time = {OLD}s"
    assert "DROP SERIES" in result(broker, further)["error"]
    broker.publish("attic", "85")
    assert broker.cli(*"delete --readings --topic attic --since 10m --until now --yes".split()).returncode == 0
    assert result(broker, f"DROP SERIES WHERE g = '0' AND k =~ /^1.$/; {further}") == {"statement_id": 1}
    broker.restart()
    assert select(broker, "SELECT count(v) FROM m GROUP BY g") == [[0, 190], [0, 600], [0, 20]]


@pytest.mark.long
@pytest.mark.both_engines
def test_a_deletion_is_whole_although_its_client_leaves(cluster):
    first, second = cluster.make(2)
    write(first, "\n".join(f"m,k={k} v={k}" for k in range(300)))
    with Http(first.port) as http:
        http.conn.request(*query("DROP SERIES FROM m WHERE k != '7'", "POST"))
        wait_for(lambda: deletions(first), what="the first deletion")
    wait_for(lambda: values(first, "m") == values(second, "m") == [7], 30, what="all deletions")


@pytest.mark.ci
def test_a_default_policy_only_warns_while_an_older_member_is_away(cluster):
    new, old = cluster.make(2, start=False)
    old.program = build(RELEASE_0_4)
    new.start(), old.start()
    cluster.wait_linked()
    old.stop()
    assert "may run 0.4.0" in result(new, "CREATE DATABASE home WITH NAME year")["messages"][0]["text"]
    assert names(new, "SHOW RETENTION POLICIES") == ["autogen"]


@pytest.mark.ci
@pytest.mark.parametrize("options", [[], ["--readings", "10y"]])
def test_a_deletion_takes_only_the_points_that_it_names(cluster, options):
    [broker], ns = cluster.make(1, args=options), OLD * 10**9
    write(broker, f'm v=1 {ns + 1}\nm v=2 {ns + 2}\nm v=3,a.b="x" {ns + 10**9 + 5}\nm v=4 {ns + 10**10}', "db=home")
    broker.publish("hall", '{"v":7}')
    for text, error in {
        "DELETE FROM m WHERE v > 2": "fields not supported",
        "DELETE FROM m WHERE \"a.b\" != 'x'": "fields not supported",
        f"DELETE FROM m WHERE time = {ns + 1} OR time > 0": "OR with time",
        "DROP SERIES FROM m WHERE time > 0": "doesn't support time",
        f"DELETE FROM m WHERE time >= {ns + 2}": "one millisecond",
        "DELETE FROM hall": "hearsay delete",
    }.items():
        assert error in result(broker, text)["error"], text
    for text in "DROP MEASUREMENT x", "DELETE WHERE topic = 'hall'", f"DELETE FROM m WHERE time <= {ns}":
        assert result(broker, text) == {"statement_id": 0}
    assert deletions(broker) == []
    result(broker, f"DELETE FROM m WHERE time > {ns + 2} AND time <= {ns + 10**9 + 5}")
    assert [row[1:] for row in select(broker, 'SELECT v, "a.b" FROM m')] == [[1, None], [2, None], [4, None]]
    result(broker, "DROP SERIES FROM /.*/")
    assert (values(broker, "m"), values(broker, "hall")) == ([], [7])


@pytest.mark.ci
def test_many_deletions_at_once_find_points_that_have_no_messages(cluster):
    broker = start(cluster)
    charts.import_text(broker, "".join(f'm v={i},s="x" {OLD + i}\n' for i in range(14)), "--database", "home")
    with ThreadPoolExecutor(12) as pool:
        text = "DELETE FROM m WHERE time = {}s; SELECT * FROM m".format
        assert all("series" in one for one in pool.map(lambda i: result(broker, text(OLD + i)), range(12)))
    assert select(broker, "SELECT * FROM m") == [[OLD + 12, "x", 12], [OLD + 13, "x", 13]]


@pytest.mark.ci
def test_a_row_without_readings_keeps_its_type_and_is_deleted_by_its_start(cluster):
    broker = start(cluster)
    write(broker, "\n".join(f"m v={i} {OLD + 3600 * i + 100}" for i in range(3)))
    drop_single_readings(broker)
    assert "field type conflict" in write(broker, f"m,k=a v=true {OLD}", status=400)
    assert "messages" in result(broker, f"DELETE FROM m WHERE time > {OLD + 50}s AND time <= {OLD + 3800}s")
    assert values(broker, "m") == [0, 2]


@pytest.mark.ci
def test_only_the_points_of_its_own_week_fix_a_type(cluster, messages):
    broker = start(cluster, *messages)
    write(broker, f"m,k=a v=1i {OLD}\nm,k=a v=2i {OLD + 400 * WEEK}")
    for week, value in (1, "0.5"), (2, '"off"'):
        write(broker, f"m,k=a v={value} {OLD + week * WEEK}")
        broker.restart()
        assert "field type conflict" in write(broker, f"m,k=b v=3i {OLD + week * WEEK}", status=400)
        assert "exists as type integer" in write(broker, f"m,k=a v={value} {OLD + 1}", status=400)
        write(broker, f"m,k=b v={value} {OLD + week * WEEK}")
    for text, value in (f"DELETE FROM m WHERE time = {OLD}s", "true"), ("DROP MEASUREMENT m", "1.5"):
        result(broker, text)
        write(broker, f"m,k=a v={value} {OLD}")
    assert values(broker, "m") == [1.5]


# The statistics do not keep the order of fields, which has no meaning in line protocol.
ODD_LINES = (
    rf'a\ b,k=m/s\,x\=é b=true,e="",f.g=0.1,i=9007199254740993i,s="\" \\ %41" {OLD}000000007'
    f"\nair,room=hall big=1e100,count=3i {RECENT}000000000\nair count=-4i {RECENT}000000001"
)


def export(broker):
    charts.settle(broker)
    done = broker.cli("export", "--history", "--line-protocol", "--own-names")
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.ci
@pytest.mark.loopback_only
def test_an_export_has_the_lines_of_a_hook(cluster):
    endpoint = Endpoint(cluster)
    section = hook("h", endpoint.url, "topic = $influx/#", "format = line-protocol")
    broker = start_with_hooks(cluster, "readings = 10y\n", section)
    write(broker, ODD_LINES, "db=home")
    broker.publish("t/plug", '{"E":{"P":41.5},"on":"ON","mode":"eco"}')
    broker.http("POST", "/topics/t/burst", "1\n2\n", {"Content-Type": "application/x-ndjson"})
    wait_for(lambda: reports(broker)["h"]["sent"] == 6, what="six lines")
    exported = [line for line in export(broker).splitlines() if not line.startswith("#")]
    assert sorted(exported) == sorted("".join(endpoint.accepted()).splitlines())


@pytest.mark.long
@pytest.mark.loopback_only
@pytest.mark.parametrize("has_messages", [True, False])
def test_points_go_back_to_influxdb(cluster, tmp_path, has_messages):
    everything = query('SELECT * FROM "a b", air; SELECT * FROM long.air; SHOW FIELD KEYS FROM "a b", air', epoch="ns")
    create = "CREATE DATABASE home WITH NAME {}; CREATE RETENTION POLICY long ON home DURATION INF REPLICATION 1".format
    with influxd(cluster.folder + "/influxdb") as reference:
        url = f"http://127.0.0.1:{reference.conn.port}"
        reference(*query(create("autogen"), "POST"))
        reference(*query("CREATE DATABASE short WITH DURATION 7d", "POST"))
        reference(*points(ODD_LINES.encode(), precision="n"))
        reference(*points(f"air count=0.5 {OLD}", rp="long"))
        original = reference(*everything).json()
        assert all("series" in one for one in original["results"])
        section = hook("h", url + "/write?db=short", "format = line-protocol", topic="$influx/new/#")
        section += "" if has_messages else '\n[topic "$influx/home/#"]\nmessages = no\n'
        broker = start_with_hooks(cluster, "readings = 10y\n", section)
        script = [sys.executable, f"{ROOT}/examples/influx_export.py", url, "home"]
        if has_messages:
            charts.import_text(broker, subprocess.check_output(script, text=True), "--database", "home")
        else:
            write(broker, ODD_LINES, "db=home")
            write(broker, f"air count=0.5 {OLD}", "db=home&rp=long&precision=s")
        reference(*query("DROP DATABASE home", "POST"))
        reference(*query(create("year"), "POST"))
        (tmp_path / "lines").write_text(export(broker))
        shell = [need("influx"), "-host", "127.0.0.1", "-port", str(reference.conn.port)]
        subprocess.run([*shell, "-import", "-path", tmp_path / "lines"], check=True, timeout=60)
        assert reference(*everything).json() == original

        write(broker, f"m v=1 {OLD}\nm v=2 {RECENT}", "db=new&precision=s")
        wait_for(lambda: reports(broker)["h"]["sent"] == reports(broker)["h"]["dead"] == 1, what="both points")
        assert reports(broker)["h"]["last_error"] == "partial write: points beyond retention policy dropped=1"
        assert b",2]]" in reference(*query("SELECT v FROM short..m")).body
