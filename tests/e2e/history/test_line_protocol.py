"""Broken if /write (docs/reference/LINE-PROTOCOL.md) changes, doubles or silently drops a point."""

import concurrent.futures
import contextlib
import gzip
import random
import sqlite3
import time

import pytest

from support import charts
from support.cluster import JETSTREAM, wait_for
from support.disk import SmallDisk, runs_as_root
from support.line_protocol import OLD, select, start, write
from support.rights import add_user, ask, authorization, start_closed

GZIP = {"Content-Encoding": "gzip"}


def messages(broker):
    return [(m["topic"], m["body"], int(m["meta"]["time-ns"])) for m in broker.read_all("$influx/%23")]


@pytest.mark.both_engines
def test_each_line_becomes_a_message(cluster):
    [broker] = cluster.make(1, args=["--influx-drop-tags", "id"])
    write(broker, '%,unit=m/s,id=7,at=#\\ + a=1,b=-2i,c=T,d="x\\"\ny" -5\n# a comment\n\n', "db=a/b&rp=long")
    for unit in "n", "u", "ms", "s", "m", "h":
        write(broker, gzip.compress(b"m v=1") + gzip.compress(b".5 2\r\n"), "db=d&precision=" + unit, GZIP)
    assert broker.http("POST", "/api/v2/write?org=x&bucket=d/long&precision=us", "m v=1u 2").status == 204
    write(broker, "")
    assert messages(broker) == [
        ("$influx/a%2Fb/long/%25/at=%23 %2B/unit=m%2Fs", '{"a":1.0,"b":-2,"c":true,"d":"x\\"\\ny"}', -5),
        *[("$influx/d/autogen/m", '{"v":1.5}', ns) for ns in (2, 2e3, 2e6, 2e9, 120e9, 7200e9)],
        ("$influx/d/long/m", '{"v":1}', 2000),
    ]
    assert broker.read_all() == []


@pytest.mark.both_engines
def test_a_bad_request_stores_nothing(cluster):
    [broker] = cluster.make(1, args=["--max-message", "2M"])
    assert write(broker, "m v=1", "", status=400) == "database is required"
    assert "precision" in write(broker, "m v=1", "db=d&precision=days", status=400)
    assert "too long" in write(broker, "m v=1", "db=" + "d" * 600, status=400)
    assert "max-message" in write(broker, gzip.compress(b"m v=1\n" * 400000), headers=GZIP, status=413)
    assert "gzip" in write(broker, gzip.compress(b"m v=1\n" * 100000)[:-1], headers=GZIP, status=400)
    if not JETSTREAM:  # NATS limits the whole body to less
        assert "1 MiB" in write(broker, gzip.compress(b'm v="\n' + b"m v=1\n" * 200000), headers=GZIP, status=400)
    assert write(broker, b"\xff\x1b\rm", status=400) == "unable to parse '???m': missing fields"
    assert write(broker, "m\n" * 1000, status=400).endswith("unable to parse 995 more lines")
    assert messages(broker) == []


@pytest.mark.parametrize("ahead_s", [-400 * 86400, 0, 2 * 86400])
def test_a_repeated_point_replaces_its_fields(cluster, ahead_s):
    broker, at = start(cluster), int(time.time()) + ahead_s
    totals = "SELECT count(a), sum(a), sum(b) FROM m"
    write(broker, f"m a=1,b=2 {at}\nm a=10 {at + 1}")
    assert select(broker, totals) == [[0, 2, 11, 2]]
    for value, stop in (3, None), (4, broker.kill), (5, broker.stop), (6, None):
        write(broker, f"m a={value} {at}\nm a=10 {at + 1}")
        if stop:
            stop()
            broker.start()
        assert select(broker, totals) == [[0, 2, 10 + value, 2]]


def test_long_strings_come_back(cluster):
    broker, noise = start(cluster), random.Random(1)
    texts = ["x" * 65, 'ä"\n\\' * 300, *(noise.randbytes(32 << 10).hex() for _ in range(12)), "y" * 65535 + "!"]
    escaped = [text.replace("\\", "\\\\").replace('"', '\\"') for text in texts]
    write(broker, "\n".join(f'm s="{text}",v=1 {OLD + i}' for i, text in enumerate(escaped)))
    for _ in range(2):
        assert select(broker, "SELECT s, v FROM m") == [[OLD + i, text, 1] for i, text in enumerate(texts)]
        assert select(broker, "SELECT last(s) FROM m") == [[OLD + 14, texts[-1]]]
        assert select(broker, "SELECT count(s) FROM m WHERE s =~ /y!/") == [[0, 1]]
        broker.restart()


def test_a_partial_write_keeps_the_good_lines(cluster):
    broker = start(cluster)
    wide = ",".join(f"f{i}=1" for i in range(1000))
    for i, (line, reason) in enumerate(
        [
            ("m v=on", "unable to parse 'm v=on': invalid boolean dropped=0"),
            ("m v=1 1000", "points beyond retention policy"),
            (f"m,t={'x' * 500} v=1", "max key length exceeded"),
            (f"m v=1,{wide[5:]},z=1", "a line may have 1000 fields"),
            (f"m {wide}", "would have more than 1000 fields"),
            (f'm a="{"x" * 40000}",b="{"x" * 40000}"', "may have 64 KiB"),
        ]
    ):
        error = write(broker, f"{line}\nm v=1 {OLD + i}", status=400)
        assert error.startswith("partial write: ") and reason in error
    assert len(messages(broker)) == 6 and select(broker, "SELECT count(v) FROM m") == [[0, 6]]


def count_refused(broker):
    charts.listed(broker)
    return charts.status(broker)["refused"]


def test_each_limit_counts_the_readings_that_it_refuses(cluster):
    broker = start(cluster)
    write(broker, "m " + ",".join(f"f{i}=1" for i in range(1000)))
    write(broker, 'm v=on\nm f0="text"\nm,time=1 f0=1\nn v=1 1000', status=400)
    assert count_refused(broker) == 0, "mistakes and old times are not limits"
    tags = ",".join(f"t{i}=a" for i in range(29))
    for line, total in ("m f0=1,z=1", 2), (f"n,t={'x' * 500} a=1,b=1", 4), (f"n,{tags} v=1", 5):
        write(broker, line, status=400)
        assert count_refused(broker) == total and "kept out readings" in charts.status(broker)["warning"]
    assert "refused some of a client's points: '$influx/home/autogen/m' would have" in broker.stderr()
    charts.publish(broker, [("wordy", {f"k{i}": "heat" for i in range(103)})])
    assert count_refused(broker) == 8 and "the topic 'wordy' are left out" in broker.stderr()
    assert broker.cli("import", "--history", "--topic", "old", stdin="time,a,b\n2001-01-01,1,2\n").returncode == 1
    assert count_refused(broker) == 8


def test_a_string_that_no_query_would_find_is_refused_without_its_numbers(cluster):
    broker = start(cluster)
    lines = ["m v=1," + ",".join(f'f{k}_{i}="a"' for i in range(600)) + f" {OLD + k}" for k in range(2)]
    error = write(broker, "\n".join(lines), status=400)
    assert error.startswith("partial write: ") and "no strings in new fields" in error and error.endswith("dropped=0")
    assert select(broker, "SELECT sum(v), count(f0_599), count(f1_0) FROM m") == [[0, 2, 1, 1]]
    assert count_refused(broker) == 100
    write(broker, f'm f0_0="b" {OLD + 2}')


def test_a_file_without_room_for_readings_says_so(cluster):
    broker = start(cluster, "--statistics-bytes", "64K")
    write(broker, "m v=1")
    assert "no room for single readings" in write(broker, f'm v=2,s="a" {int(time.time()) - 60}', status=400)
    for _ in range(2):
        assert select(broker, "SELECT sum(v) FROM m") == [[0, 3]]
        wait_for(lambda: charts.status(broker)["state"] == "full", 10, "the state")
        assert charts.status(broker)["readings_days"] == 0 and "statistics-bytes" in charts.status(broker)["warning"]
        broker.restart()


def test_a_field_keeps_its_type_for_a_week(cluster):
    broker, monday = start(cluster), OLD - (OLD - 4 * 86400) % (7 * 86400)
    error = 'field type conflict: input field "v" on measurement "m" is type string, already exists as type float'
    text = f'm,k=b v="off",w=1 {monday + 7 * 86400 - 1}'
    assert write(broker, f"m,k=a v=1 {monday}\n{text}", status=400) == f"partial write: {error} dropped=1"
    broker.restart()
    assert error in write(broker, text, status=400)
    write(broker, f'm v=2i {monday - 1}\nm w=true {monday}\nn v="off" {monday}')
    write(broker, text, "db=home&rp=other&precision=s")
    assert select(broker, "SELECT v FROM m") == [[monday - 1, 2], [monday, 1]]
    assert broker.http("DELETE", "/topics/$influx/home/autogen/m/%23").status == 200
    wait_for(lambda: broker.http("POST", "/write?db=home&precision=s", text).status == 204, 30, "the deletion")


def test_a_point_for_an_hour_without_its_readings_is_refused(cluster):
    broker = start(cluster)
    write(broker, f"m v=1 {OLD}\nm v=2 {OLD + 1}")
    broker.stop()
    with contextlib.closing(sqlite3.connect(f"{broker.data}/statistics.db")) as db, db:
        db.execute("DELETE FROM statistics_blocks")
    broker.start()
    assert "only sums left" in write(broker, f"m v=5 {OLD + 2}\nm v=4 {OLD + 3600}", status=400)
    assert select(broker, "SELECT sum(v) FROM m") == [[0, 7]]


def test_all_points_of_many_writers_reach_the_peer(cluster):
    broker = start(cluster, count=2)
    with concurrent.futures.ThreadPoolExecutor(80) as pool:
        list(pool.map(lambda _: write(broker, "m v=1", "db=home"), range(240)))
    lines = "".join(f'm v=1,s="{"x" * 40}\n{i}" {OLD + i}\n' for i in range(10000))
    write(broker, gzip.compress(lines.encode()), headers=GZIP)
    for one in cluster.brokers:
        wait_for(lambda: select(one, "SELECT count(v), count(s) FROM m") == [[0, 10240, 10000]], 30, "all points")


@pytest.mark.ci
def test_a_tag_that_differs_in_each_line_leaves_room_for_others(cluster):
    broker = start(cluster)
    fields = ",".join(f"f{i}=1" for i in range(40))
    error = write(broker, "\n".join(f"web,host=pi,request={i},zone=a {fields}" for i in range(1200)), status=400)
    assert "max-series-per-database" in error and "tag 'request'" in error
    assert error.endswith(f"dropped={1200 - len(messages(broker))}")
    assert "tag 'request'" in broker.stderr()
    broker.restart()
    assert "tag 'request'" in write(broker, f"web,host=pi,request=new,zone=a {fields}", status=400)
    write(broker, f'web,host=pi,request=0,zone=a f0=2 {OLD}\nweb,host=nas v=3 {OLD}\ndoor state="open" {OLD}')
    assert select(broker, "SELECT state FROM door") == [[OLD, "open"]]


@runs_as_root
def test_a_full_disk_makes_the_writer_try_again(cluster):
    disk = SmallDisk(f"{cluster.folder}/hearsay-data", 64 << 20)
    cluster.closers.append(disk.close)
    broker = start(cluster, "--disk-reserve", "8M")
    lines = "\n".join(f"m v=1 {OLD + i}000000000" for i in range(3000))
    disk.eat(leave=4 << 20)
    wait_for(lambda: broker.http("POST", "/write?db=home", lines).status == 507, 30, "the refusal")
    disk.give_back()
    wait_for(lambda: broker.http("POST", "/write?db=home", lines).status == 204, 30, "room")
    wait_for(lambda: select(broker, "SELECT sum(v) FROM m") == [[0, 3000]], 60, "each point to count once")


def test_a_user_writes_only_what_its_rules_allow(cluster):
    broker = start_closed(cluster, "--readings", "10y")
    name, secret = login = add_user(broker, "ha", publish=["#", "$influx/home/+/air/#"])
    write(broker, "air v=1", f"db=home&u={name}&p={secret}")
    token = {"Authorization": f"Token {name}:{secret}"}
    assert broker.http("POST", "/api/v2/write?bucket=home", "air v=1", token).status == 204
    write(broker, "air v=1", f"db=home&u={name}&p=wrong", status=401)
    write(broker, "", status=401)
    write(broker, "", "db=other", authorization(login), status=403)
    write(broker, "", "db=home/x/air", authorization(login), status=403)
    assert write(broker, "air/x v=1\ndoor v=1\nair,a=b v=1", headers=token, status=403).endswith("dropped=2")
    listed = ask(broker, "GET", "/series?filter=$influx/%23").json()["series"]
    assert [one["topic"] for one in listed] == ["$influx/home/autogen/air", "$influx/home/autogen/air/a=b"]
