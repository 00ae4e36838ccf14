"""All queries share one budget of memory: docs/operation/CAPACITY.md."""

import concurrent.futures
import contextlib
import json
import socket
import statistics
import subprocess
import urllib.parse
from pathlib import Path
from typing import Any, BinaryIO

import pytest

from support import rights
from support.charts import DAY, ON, import_text, midnight, publish
from support.cluster import SLOW, Broker, Cluster, Http, wait_for
from support.disk import MiB, cannot
from support.influx import ask, rows
from support.small_container import SmallContainer
from support.speed import HUNG_S

READINGS = [*ON, "--readings", "10y"]
START = midnight(90)
MEDIANS = "SELECT median(w) FROM meter GROUP BY time(1d) fill(none)"


def start_small(cluster: Cluster, folder: Path, mib: int, args: list[str]) -> Broker:
    container = SmallContainer(folder, mib * MiB)
    tried = subprocess.run([*container.launcher, "true"], capture_output=True, text=True)
    if tried.returncode != 0:
        cannot(tried.stderr)
    return cluster.make(1, args=args, launcher=container.launcher)[0]


def import_meter(broker: Broker, days: int) -> list[list[int]]:
    """Three phases take turns every 10 s.  Returns the milliseconds and the value of each reading."""
    readings = [[(START + 10 * i) * 1000, i * i % 9973] for i in range(days * DAY // 10)]
    lines = (f"meter,phase={i % 3} w={w} {ms}000000\n" for i, (ms, w) in enumerate(readings))
    import_text(broker, "".join(lines), "--database", "telegraf")
    return readings


def find_medians(readings: list[list[int]]) -> list[list[float]]:
    days = (readings[i : i + DAY // 10] for i in range(0, len(readings), DAY // 10))
    return [[day[0][0], statistics.median(w for _, w in day)] for day in days]


def ask_alone(broker: Broker, text: str) -> Any:
    with Http(broker.port, timeout=4 * HUNG_S) as http:
        return ask(http, text)[0]


@pytest.mark.ci
def test_more_readings_than_fit_are_read_in_portions(cluster: Cluster, tmp_path: Path) -> None:
    broker = start_small(cluster, tmp_path, 32, READINGS)
    readings = import_meter(broker, 10)
    with Http(broker.port, timeout=HUNG_S) as http:
        assert "needs more memory" in ask(http, "SELECT median(w) FROM meter")[0]["error"]
        assert rows(http, MEDIANS) == find_medians(readings)
        assert rows(http, "SELECT w FROM meter ORDER BY time DESC") == readings[::-1]
        assert rows(http, "SELECT w FROM meter GROUP BY phase") == readings[::3] + readings[1::3] + readings[2::3]
        assert rows(http, "SELECT w FROM meter LIMIT 2 OFFSET 30000") == readings[30000:30002]
    assert broker.cluster()["queries"] == {"running": 0, "waiting": 0, "refused": 1}


@pytest.mark.ci
def test_charts_wait_for_their_memory_or_are_refused(cluster: Cluster, tmp_path: Path) -> None:
    broker = start_small(cluster, tmp_path, 32, READINGS)
    head = "time," + ",".join(f"plug/{i}" for i in range(10)) + "\n"
    import_text(broker, head + "".join(f"{START + i}{',5' * 10}\n" for i in range(6000)))
    path = f"/series/plug/+?since={START}000&until={START + 6000}000&step="
    refusal = broker.http("GET", path + "1s")
    assert refusal.status == 400 and b"needs more memory" in refusal.body
    with concurrent.futures.ThreadPoolExecutor(6) as clients:
        for answer in clients.map(lambda _: broker.http("GET", path + "4s"), range(6)):
            assert answer.status == 200 and answer.body.count(b'"count":4') == 15000
    assert broker.cluster()["queries"] == {"running": 0, "waiting": 0, "refused": 1}


@pytest.mark.both_engines
def test_a_long_answer_comes_in_chunks_and_may_end_with_an_error(broker: Broker) -> None:
    publish(broker, [("a", 1), ("b", 2)])
    text = "SELECT max(value) FROM a, b WHERE time > now() - 1h GROUP BY time(100ms); SELECT sinh(value) FROM a"
    path = "/query?epoch=ms&q=" + urllib.parse.quote(text)
    with Http(broker.port, timeout=HUNG_S) as http:
        assert http("HEAD", path).status == 200
        answer = http("GET", path)
    first, second = answer.json()["results"]
    assert answer.headers["X-Influxdb-Version"].startswith("1.")
    assert answer.headers["Transfer-Encoding"] == "chunked" and "not supported" in second["error"]
    assert [len(series["values"]) for series in first["series"]] == [36001, 36001]


@pytest.mark.ci
def test_a_stop_refuses_the_queries_whose_answer_has_not_begun(cluster: Cluster, tmp_path: Path) -> None:
    broker = start_small(cluster, tmp_path, 32, [])
    publish(broker, [("x" * 400, 1)] * 1000)
    path = "/query?q=" + urllib.parse.quote(f"SELECT value{', topic' * 100} FROM mqtt_consumer")
    with contextlib.ExitStack() as stack:

        def send(target: str, connection: str = "close") -> BinaryIO:
            client = stack.enter_context(socket.create_connection((broker.ip, broker.port), HUNG_S))
            client.sendall(f"GET {target} HTTP/1.1\r\nHost: localhost\r\nConnection: {connection}\r\n\r\n".encode())
            return stack.enter_context(client.makefile("rb"))

        begun = [send(path) for _ in range(3)]
        assert all(client.read(12) == b"HTTP/1.1 200" for client in begun)
        waiting = [send(path), send("/series/t", "keep-alive")]
        wait_for(lambda: broker.metric("queries_waiting") == 2, what="queries that wait")
        broker.process.terminate()
        for answer in (client.read() for client in waiting):
            assert answer.startswith(b"HTTP/1.1 503") and answer.count(b'"code":"stopping"') == 1
        assert all(b"HTTP/1.1" not in client.read() for client in begun)
    assert broker.process.wait(HUNG_S) == 0


@pytest.mark.long
def test_fifty_heavy_queries_get_an_answer_or_a_reason(cluster: Cluster, tmp_path: Path) -> None:
    broker = start_small(cluster, tmp_path, 128, READINGS)
    readings = import_meter(broker, 12)
    expected = {
        MEDIANS: find_medians(readings),
        "SELECT median(w) FROM meter": [[0, statistics.median(w for _, w in readings)]],
    }
    with concurrent.futures.ThreadPoolExecutor(50) as clients:
        panels = [(text, clients.submit(ask_alone, broker, text)) for text in list(expected) * 25]
        wait_for(lambda: broker.metric("queries_waiting") > 0, what="a query that waits")
        broker.publish("lamp", "on")
    refusals = [panel.result()["error"] for _, panel in panels if "error" in panel.result()]
    assert (
        all("try again" in reason for reason in refusals)
        and broker.metric("queries_refused_total") == len(refusals) < 50
    )
    assert all(
        panel.result()["series"][0]["values"] == expected[text]
        for text, panel in panels
        if "error" not in panel.result()
    )
    assert SLOW or broker.peak_resident_kib() < 96 * 1024


@pytest.mark.long
def test_stalled_readers_hold_up_only_their_own_user_and_not_for_ever(cluster: Cluster, tmp_path: Path) -> None:
    # With 32 MiB, a user gets three of the four seats, and 48 places in the queue.
    key = tmp_path / "cluster.key"
    key.touch(0o600)
    key.write_text(rights.hearsay("key").stdout)
    broker = start_small(cluster, tmp_path, 32, ["--cluster-key", str(key)])
    publish(broker, [("x" * 400, 1)] * 1000)
    admin = {"add": True, "role": "admin", "hash": rights.digest(rights.ADMIN_LOGIN[1])}
    assert broker.http("POST", "/users/admin", json.dumps(admin)).status == 200
    path = "/query?q=" + urllib.parse.quote(f"SELECT value{', topic' * 100} FROM mqtt_consumer")
    short = "/query?q=SHOW+MEASUREMENTS"
    with contextlib.ExitStack() as stack:

        def send(target: str) -> socket.socket:
            client = stack.enter_context(socket.create_connection((broker.ip, broker.port), HUNG_S))
            client.sendall(f"GET {target} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
            return client

        for _ in range(3):
            assert send(path).recv(12) == b"HTTP/1.1 200"
        waiting = [send(target) for target in [short, "/series/t"] * 24]
        wait_for(lambda: broker.metric("queries_waiting") == 48, what="a full queue")
        assert "try again" in broker.http("GET", short).json()["error"]
        assert broker.http("GET", short, None, rights.authorization(rights.ADMIN_LOGIN)).status == 200
        assert broker.metric("queries_waiting") == 48
        assert all(client.recv(12) == b"HTTP/1.1 200" for client in waiting)
    wait_for(lambda: broker.metric("queries_running") == 0, what="the end of the stalled queries")
    assert "too slowly" in broker.stderr()
