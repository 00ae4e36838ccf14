"""/query and /ping: docs/reference/INFLUXQL.md.  test_influxql_alike.py compares the answers with InfluxDB's."""

import json
import socket
import subprocess
import urllib.parse
from collections.abc import Iterator

import pytest

from support import rights
from support.charts import HOUR, ON, import_text, iso, midnight, publish, settle
from support.cluster import Broker, Cluster, Http, wait_for
from support.influx import FORM, ask, influxd, lines_of, need, rows, write
from support.speed import HUNG_S


@pytest.fixture
def http(broker: Broker) -> Iterator[Http]:
    with Http(broker.port, timeout=HUNG_S) as connection:
        yield connection


def values(http: Http, text: str) -> list[object]:
    return [row[-1] for row in rows(http, text)]


@pytest.mark.both_engines
def test_a_broker_without_statistics_answers_from_its_log(broker: Broker, http: Http) -> None:
    assert ask(http, "SHOW measurements") == [{"statement_id": 0}]
    publish(broker, [("tele/plug/SENSOR", {"ENERGY": {"Power": watts}}) for watts in (10, 30, 20)] + [("lamp", "ON"), ("note", "text")])
    assert values(http, "SHOW MEASUREMENTS") == ["lamp", "mqtt_consumer", "tele/plug/SENSOR"]
    assert values(http, "SELECT ENERGY_Power FROM mqtt_consumer WHERE topic =~ /plug/") == [10, 30, 20]
    assert values(http, "SELECT mean(ENERGY_Power) FROM mqtt_consumer WHERE time > now() - 1h AND topic != 'lamp'") == [20]
    assert values(http, "SELECT last(value) FROM lamp") == [1]
    answer = http("GET", "/ping")
    assert (answer.status, answer.headers["X-Influxdb-Version"]) == (204, "1.8.0-hearsay")


def test_a_topic_that_has_long_been_silent_is_still_found(broker: Broker) -> None:
    # The restart makes the broker note the newest message of each topic, so that a list need not read the whole log.
    publish(broker, [("silent", {"t": 1}), ("silent", {"t": 2}), ("changed", {"old": 3}), ("changed", {"new": 4})] + [("busy", 0)] * 10000)
    broker.restart()
    publish(broker, [("recent", 5)])
    with Http(broker.port) as http:
        assert values(http, 'SHOW TAG VALUES FROM mqtt_consumer WITH KEY = "topic"') == ["busy", "changed", "recent", "silent"]
        assert [values(http, f"SELECT last({field}) FROM {topic}") for topic, field in (("silent", "t"), ("changed", "old"), ("none", "t"))] == [[2], [3], []]


def test_a_row_of_the_statistics_counts_in_the_interval_in_which_it_begins(cluster: Cluster) -> None:
    broker, start = cluster.make(1, args=ON)[0], midnight(400)
    import_text(broker, f"time,ENERGY_Power\n{iso(start + 1000)},1\n{iso(start + 3000)},3\n", "--topic", "plug")
    publish(broker, [("plug", {"ENERGY": {"Power": 8}})])
    with Http(broker.port) as http:
        assert rows(http, f"SELECT mean(ENERGY_Power) FROM plug WHERE time >= {start}s AND time < {start + HOUR}s GROUP BY time(30m)") == [
            [start * 1000, 2], [(start + 1800) * 1000, None]]
        assert values(http, "SELECT sum(ENERGY_Power) FROM plug") == [12]
        assert values(http, "SELECT ENERGY_Power FROM plug") == [2, 8]
        assert broker.http("DELETE", "/topics/plug").status == 200
        assert rows(http, "SELECT sum(ENERGY_Power) FROM plug") == []


def test_each_way_to_log_in_works_and_no_password_reaches_the_log(cluster: Cluster) -> None:
    broker = rights.start_closed(cluster, "--trace", "debug")
    secret = "s3cret &+:%"
    rights.ask(broker, "POST", "/users/grafana", json.dumps({"add": True, "hash": rights.digest(secret), "subscribe": ["home/#"]}))
    for topic in ("home/hall", "private"):
        rights.ask(broker, "POST", "/topics/" + topic, "1")
    path = "/query?q=SHOW+MEASUREMENTS"
    with Http(broker.port) as http:
        for password, status in ((secret, 200), ("s3cret but wrong", 401), (secret, 200)):
            for query, headers in (("", rights.authorization(("grafana", password))), ("", {"Authorization": "Token grafana:" + password}),
                                   ("&" + urllib.parse.urlencode({"u": "grafana", "p": password}), {})):
                answer = http("GET", path + query, None, headers)
                assert answer.status == status and (b"home/hall" in answer.body) == (status == 200) and b"private" not in answer.body
                assert status == 200 or "no such user" in answer.json()["error"]
        for headers in ({}, rights.authorization(("", ""))):
            assert "log in" in http("GET", path + "&u=grafana", None, headers).json()["error"]
        assert http("GET", "/topics?" + urllib.parse.urlencode({"u": "grafana", "p": secret})).status == 401
        for text in ("SET PASSWORD FOR me = 's3cret'", "SELECT x FROM y 's3cret'"):
            assert b'"error"' in http("POST", "/query", urllib.parse.urlencode({"q": text}), FORM | rights.authorization(("grafana", secret))).body
    assert "s3cret" not in broker.stderr() and b"s3cret" not in rights.ask(broker, "GET", "/refusals").body


@pytest.mark.long
def test_a_request_beyond_a_limit_gets_an_answer_that_names_it(broker: Broker, http: Http) -> None:
    publish(broker, [(f"many/{i}", 1) for i in range(10001)] + [("a" * 40 + "!", 1)])
    for text, cause in (("SELECT max(value) FROM mqtt_consumer GROUP BY topic", "more than 10000 topics"),
                        ("SELECT value FROM /^many/", "more than 10000 topics"),
                        ("SELECT max(value) FROM mqtt_consumer WHERE time > now() - 1w GROUP BY time(1ms)", "more than 1000000 values"),
                        ("SHOW SERIES WHERE topic =~ /^(a+)+$/", "too many steps"), ("SHOW SERIES" + " " * 70000, "64 KiB"), (" ", 'parameter "q"')):
        assert cause in ask(http, text)[0]["error"]
    assert values(http, "SELECT count(value) FROM mqtt_consumer WHERE value > 0 AND topic =~ /y|!/") == [10002]
    assert "two hex digits" in http("GET", "/query?q=%zz").json()["error"]


def test_a_query_ends_when_its_client_leaves_and_holds_up_no_publish(broker: Broker) -> None:
    publish(broker, [("t", i) for i in range(20000)])
    body = urllib.parse.urlencode({"q": "SELECT sum(value) FROM t;" * 100})
    clients = [socket.create_connection(("127.0.0.1", broker.port)) for _ in range(40)]
    for client in clients:
        client.sendall(f"POST /query HTTP/1.1\r\nHost: localhost\r\nContent-Type: {FORM['Content-Type']}\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
    wait_for(lambda: broker.metric("reads_total") > 100, what="the queries")
    broker.publish("other", "1")
    for client in clients:
        with pytest.raises(BlockingIOError):
            client.recv(1, socket.MSG_DONTWAIT)
        client.close()
    # This query waits for the others, so its answer shows that they have ended.  They take thousands of steps a second until then.
    steps = broker.metric("reads_total")
    with Http(broker.port) as http:
        assert values(http, "SELECT last(value) FROM other") == [1]
    assert broker.metric("reads_total") - steps < 200


def shell(port: int, *args: str) -> str:
    done = subprocess.run([need("influx"), "-host", "127.0.0.1", "-port", str(port), *args], capture_output=True, text=True, timeout=60)
    return done.stdout + done.stderr


@pytest.mark.ci
def test_the_real_shell_and_a_client_library(cluster: Cluster) -> None:
    need("influx")
    library = pytest.importorskip("influxdb")
    broker = rights.start_closed(cluster)
    rights.ask(broker, "POST", "/topics/home/hall", '{"temperature":21.5}')
    user, secret = rights.add_user(broker, "reader", subscribe=["#"])
    login = ["-username", user, "-password", secret, "-format", "csv"]
    assert ",21.5,home/hall\n" in shell(broker.port, *login, "-execute", "use telegraf\nprecision rfc3339\nSELECT * FROM mqtt_consumer")
    assert "DROP DATABASE is not supported" in shell(broker.port, *login, "-execute", "DROP DATABASE telegraf")
    assert "not authorized to write" in shell(broker.port, *login, "-database", "telegraf", "-execute", "INSERT t value=1")
    assert "log in" in shell(broker.port, "-execute", "SHOW MEASUREMENTS")
    client = library.InfluxDBClient("127.0.0.1", broker.port, user, secret, "telegraf")
    assert client.ping() == "1.8.0-hearsay" and {"name": "home/hall"} in client.get_list_measurements()
    text = "SELECT mean(temperature) FROM mqtt_consumer WHERE topic = $topic GROUP BY topic"
    assert list(client.query(text, bind_params={"topic": "home/hall"}).get_points(tags={"topic": "home/hall"})) == [{"time": "1970-01-01T00:00:00Z", "mean": 21.5}]
    assert [point["temperature"] for chunk in client.query('SELECT * FROM "home/hall"', chunked=True) for point in chunk.get_points()] == [21.5]
    admin = ["-username", "writer", "-password", rights.add_user(broker, "writer", publish=["$influx/#"], subscribe=["$influx/#"])[1], "-format", "csv"]
    assert "t,5,a,1\n" in shell(broker.port, *admin, "-execute", "CREATE DATABASE new\nuse new\nINSERT t,k=a value=1 5\nSELECT * FROM t")


@pytest.mark.ci
def test_readings_move_from_influxdb_with_its_shell(cluster: Cluster) -> None:
    # Debian's package has no influx_inspect, so the guide also has this way.
    start = midnight(90) * 1000
    readings = [(topic, body, start + i * 700000) for i in range(100) for topic, body in (("tele/plug", {"ENERGY": {"Power": i}}), ("a, b", i / 4))]
    broker = cluster.make(1, args=ON)[0]
    text = f"SELECT mean(ENERGY_Power), max(value) FROM mqtt_consumer WHERE time >= {start}ms AND time < {start}ms + 1d GROUP BY time(2h), topic"
    with influxd(cluster.folder + "/influxdb") as reference, Http(broker.port) as http:
        write(reference, (line.replace(",", ",host=pi,", 1) for line in lines_of(readings)))
        import_text(broker, shell(reference.conn.port, "-database", "telegraf", "-format", "csv", "-execute", "SELECT *::field, topic FROM mqtt_consumer"))
        settle(broker)
        assert ask(http, text) == ask(reference, text)
