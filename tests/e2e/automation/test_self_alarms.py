"""The broker watches itself. sim/whole/scenarios/automation/self_alarms_test.c has the long waits."""

import os

import pytest

from support.certificates import make_cert
from support.charts import path_of
from support.cluster import hearsay, wait_for
from support.endpoint import Endpoint
from support.hooks import WATCHED, hook, start, told
from support.reloading import reload

pytestmark = [pytest.mark.ci, pytest.mark.loopback_only]


def test_the_phone_hears_of_a_certificate_and_the_heartbeat_waits_for_a_new_one(cluster):
    phone, monitor = Endpoint(cluster), Endpoint(cluster)
    cert, key = make_cert(cluster.folder, "broker", days=3)
    options = f"{WATCHED}tls-cert = {cert}\ntls-key = {key}\nheartbeat-url = {monitor.url}/ping/abc?status=up\n"
    broker = start(cluster, options, hook("phone", phone.url, topic="$alarms/#"))
    phone.wait(1)
    [state] = told(phone, "/certificate")
    assert state["state"] == "on" and "expires on" in state["message"]
    assert monitor.requests == []
    make_cert(cluster.folder, "broker", days=90)
    reload(broker, options, hook("phone", phone.url, topic="$alarms/#"))
    phone.wait(2)
    assert [state["state"] for state in told(phone, "/certificate")] == ["on", "off"]
    assert [(r.method, r.path) for r in monitor.wait(1)] == [("GET", "/ping/abc?status=up")]


def test_the_disk_is_reported_while_publishes_still_succeed(cluster):
    phone, disk = Endpoint(cluster), os.statvfs(cluster.folder)
    reserve = f"disk-reserve = {disk.f_bavail * disk.f_frsize * 2 // 3}\n"
    broker = start(cluster, WATCHED, reserve, hook("phone", phone.url, topic="$alarms/#"))
    phone.wait(1)
    assert "will soon be full" in told(phone, "/disk")[0]["message"]
    assert broker.cli("publish", "--topic", "t", "1").returncode == 0


def test_lost_statistics_are_reported_only_to_those_who_may_monitor(cluster):
    broker = start(cluster, WATCHED, "readings = 1y\n")
    assert broker.cli("publish", "--topic", "t", "1").returncode == 0
    assert broker.stop() == 0
    os.remove(path_of(broker))
    broker.start()
    wait_for(lambda: "have lost readings" in broker.cli("alarms").stdout, 30, "the alarm")
    for name, rights in ("watcher", ["--role", "monitor"]), ("lamp", ["--subscribe", "#", "--subscribe", "$alarms/#"]):
        secret = hearsay("user", "add", name, *rights, "--data", broker.data).stdout.strip()
        shown = hearsay("alarms", "--port", str(broker.port), "--user", name, env={"HEARSAY_PASSWORD": secret})
        assert shown.returncode == 0, shown.stderr
        assert ("have lost readings" in shown.stdout) == (name == "watcher")


def test_the_url_of_the_heartbeat_stays_secret(cluster):
    monitor = Endpoint(cluster, lambda request: 404)
    broker = start(cluster, f"heartbeat-url = {monitor.url}/s3cret\n")
    wait_for(lambda: "status 404" in broker.stderr(), 20, "the warning")
    reload(broker, f"heartbeat-url = {monitor.url}/other-s3cret\n")
    assert monitor.wait(2)[1].path == "/other-s3cret"
    reload(broker, "heartbeat-url = s3cret\n", says="must begin with https://")
    shown = broker.cli("config").stdout + broker.cli("status").stdout + broker.stderr()
    assert f"{monitor.url}/(hidden)" in shown and "s3cret" not in shown


def test_a_section_cannot_take_the_name_of_the_built_in_alarm(cluster):
    own = '[alarm "hearsay"]\ntopic = t\nsilent = 1h\n'
    reload(start(cluster, own), WATCHED, own, says="self-alarms uses this name")
