"""Broken if a hook with `format = line-protocol` loses or changes a reading, or gives it another time."""

import contextlib
import json
import re
import subprocess
import time

import pytest

from support import influx
from support.cluster import ROOT, Http, port_is_free, wait_for
from support.endpoint import Endpoint
from support.hooks import hook, recipe, reports, start
from support.line_protocol import write

pytestmark = [pytest.mark.both_engines, pytest.mark.loopback_only]

VICTORIA = f"{ROOT}/build/victoria-metrics/usr/bin/victoria-metrics"
EARLIER = int(time.time()) - 7200


def test_each_message_with_readings_becomes_a_line(cluster):
    endpoint = Endpoint(cluster)
    section = hook("h", endpoint.url, "topic = $influx/#", "format = line-protocol", "batch = 5", "wait = 100ms")
    broker = start(cluster, '[topic "t/#"]\ntime-field = time\n', section)
    point = rf'a\ b,k=m/s\,x f.g=0.1,i=9007199254740993i,b=true,s="\"" {EARLIER}000000007'
    write(broker, point, "db=home")
    broker.publish("t/none", "unavailable")
    broker.publish("t/a b\\", json.dumps({"time": EARLIER, "E": {"P": 41.5}, "E_P": 0, "x\nm v": "ON", "s": "eco"}))
    broker.http("POST", "/topics/t/burst", "1\n2\n", {"Content-Type": "application/x-ndjson"})
    wait_for(lambda: reports(broker)["h"]["sent"] == 4, what="four lines")
    lines = b"".join(request.body for request in endpoint.wait(1)).decode().splitlines()
    assert lines[:2] == [point, rf"mqtt_consumer,topic=t/a\ b%5C E_P=41.5,x%0Am\ v=1 {EARLIER}000000000"]
    first, second = (int(re.fullmatch(r"mqtt_consumer,topic=t/burst value=\d (\d+)", line)[1]) for line in lines[2:])
    assert first < second and abs(first / 1e9 - time.time()) < 60


@pytest.mark.ci
@pytest.mark.parametrize("status", [400, 422])
def test_a_partial_write_is_final_and_shows_its_reason(cluster, status):
    def answer(request):
        body = json.dumps({"error": "partial write: unable to parse 'it's secret': bad \"x\" dropped=1", "key": "k"})
        code = status if endpoint.requests else 500  # With 500, too few of InfluxDB's replicas have the points.
        return [f"HTTP/1.1 {code} X\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()]

    endpoint = Endpoint(cluster, answer)
    broker = start(cluster, hook("h", endpoint.url, "format = line-protocol", "retry = 50ms"))
    broker.publish("t/a", "1")
    wait_for(lambda: reports(broker)["h"]["dead"] == 1, what="the end of the attempts")
    report = reports(broker)["h"]
    assert (len(endpoint.requests), report["sent"], report["failures"]) == (2, 0, 2)
    assert report["last_error"] == "partial write: unable to parse '...': bad \"x\" dropped=1"
    [letter] = wait_for(lambda: broker.read_all("$dead/%23"), what="the dead letter")
    assert (letter["topic"], letter["body"]) == ("$dead/hook.h/t/a", "1")
    assert letter["meta"]["dead-reason"] == f"the endpoint answered {status}: {report['last_error']}"


@pytest.mark.long
def test_the_points_that_influxdb_drops_become_dead_letters(cluster):
    # Broken if a refused point is lost, a stored one becomes a dead letter, or refused points hold up new ones.
    def find_stored():
        return sorted(row[1] for row in influx.rows(archive, "SELECT speed FROM air"))

    def find_dead():
        return sorted(json.loads(letter["body"])["speed"] for letter in broker.read_all("$dead/%23"))

    with influx.influxd(f"{cluster.folder}/influxd") as archive:
        influx.ask(archive, "ALTER RETENTION POLICY autogen ON telegraf DURATION 7d SHARD DURATION 1d")
        url = f"http://127.0.0.1:{archive.conn.port}/write?db=telegraf"
        broker = start(cluster, hook("h", url, "format = line-protocol", "retry = 1h", topic="$influx/#"))
        old = [*range(100), 150, 151, 299]
        write(broker, "\n".join(f"air speed={i} {EARLIER + i - (i in old) * 20 * 86400}" for i in range(300)))
        wait_for(lambda: find_dead() == old, 60, "the dead letters")
        wait_for(lambda: reports(broker)["h"]["sent"] == 300 - len(old), what="the other points")
        assert find_stored() == sorted(set(range(300)) - set(old))
        wait_for(lambda: reports(broker)["h"]["state"] == "up", what="a hook that is up")
        report = reports(broker)["h"]
        assert report["dead"] == len(old) and report["failures"] < 60
        assert "beyond retention policy" in report["last_error"]

        influx.ask(archive, "ALTER RETENTION POLICY autogen ON telegraf DURATION 30d")
        assert broker.cli("groups", "retry", "hook.h").returncode == 0
        wait_for(lambda: find_stored() == list(range(300)), 60, "the retried points")


@contextlib.contextmanager
def run_victoria(folder):
    options = ["-httpListenAddr=127.0.0.1:8428", f"-storageDataPath={folder}/victoria", "-loggerLevel=ERROR"]
    with subprocess.Popen([influx.need(VICTORIA), *options, "-dedup.minScrapeInterval=1ms"]) as process:
        try:
            wait_for(lambda: not port_is_free(8428), 60, "VictoriaMetrics")
            yield
        finally:
            process.terminate()


@pytest.mark.long
def test_victoria_metrics_gets_each_reading_through_outages(cluster):
    def send(numbers):
        write(broker, "\n".join(f"air,room=hall speed={i} {EARLIER + i}" for i in numbers))
        lines = ({"topic": "plug", "body": str(i), "meta": {"measured": str(EARLIER + i)}} for i in numbers)
        broker.http("POST", "/topics", "\n".join(map(json.dumps, lines)), {"Content-Type": "application/x-ndjson"})

    def has_all(count):
        with Http(8428) as http:
            http("GET", "/internal/force_flush")
            body = http("GET", "/api/v1/export?match[]=air_speed&match[]=mqtt_consumer_value").body
        found = [list(zip(series["timestamps"], series["values"])) for series in map(json.loads, body.splitlines())]
        return found == 2 * [[(1000 * (EARLIER + i), i) for i in range(count)]]

    section = recipe("archive").replace("archive.local", "127.0.0.1").replace("wait = 10s", "retry = 50ms")
    broker = start(cluster, section)
    with run_victoria(cluster.folder):
        send(range(500))
        wait_for(lambda: has_all(500), 60, "the first readings")
    send(range(500, 1500))
    wait_for(lambda: reports(broker)["archive"]["state"] == "down", what="the outage")
    with run_victoria(cluster.folder):
        wait_for(lambda: has_all(1500), 60, "the readings of the outage")
        send(range(1500, 4000))
        broker.kill()
        broker.start()
        wait_for(lambda: has_all(4000), 120, "the readings from before the crash")
