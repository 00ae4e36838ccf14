"""Prometheus and Grafana: latencies in /metrics, the alarms and the dashboard of packaging/."""

import json
import os
import re
import subprocess
import urllib.parse

import pytest
import yaml

from support.cluster import ROOT, SLOW, Http, clean_env, free_ports, wait_for

PROMETHEUS = os.path.join(ROOT, "build", "prometheus", "usr", "bin")
needs_prometheus = pytest.mark.skipif(not os.path.exists(PROMETHEUS), reason="no Prometheus: tools/setup --long")

# Each alarm with a row that sets it off, as `promtool test rules` has them: start+step x times.
OFF = {
    "HearsayDown": ('up{job="hearsay"}', "0x20"),
    "HearsayNotReady": ("hearsay_ready", "0x20"),
    "HearsayDiskRefusesWrites": ("hearsay_disk_works", "0x20"),
    "HearsayNatsDisconnected": ("hearsay_nats_connected", "0x20"),
    "HearsayNatsStreamsDown": ("hearsay_nats_streams_down", "1x20"),
    "HearsayNatsReplicasDiffer": ("hearsay_nats_streams_diverged", "1x20"),
    "HearsayDiskAlmostFull": ("hearsay_disk_free_bytes", "200000000x20"),
    "HearsayBrokerUnreachable": ("hearsay_links_open", "1x20"),
    "HearsayMemberIll": ("hearsay_member_ill", "1x20"),
    "HearsayLacksMessages": ("hearsay_lack", "7x20"),
    "HearsayCommitsFail": ("hearsay_commits_failed_total", "0+1x20"),
    "HearsayDamagedBatches": ("hearsay_batches_damaged_total", "0+1x20"),
    "HearsayEarlierMessageMissing": ("hearsay_waived_total", "0+1x20"),
    "HearsayReloadRefused": ("hearsay_reload_refused", "1x20"),
    "HearsayCopyOfABroker": ("hearsay_streams_frozen", "1x20"),
    "HearsayBridgeOrHookDown": ("hearsay_connector_down", "1x20"),
    "HearsayBridgeOrHookLags": ("hearsay_connector_oldest_seconds", "1000x20"),
    "HearsayBridgeOrHookSkipsMessages": ("hearsay_connector_dead_total", "0+1x20"),
    "HearsayJobsLost": ("hearsay_group_removed_total", "0+1x20"),
    "HearsayJobsNearRetention": ("hearsay_group_near_retention", "1x20"),
    "HearsayGroupAtLimit": ("hearsay_group_at_limit", "1x20"),
    "HearsayJobsWait": ("hearsay_group_late", "1x20"),
    "HearsayNewDeadLetters": ("hearsay_group_dead", "0+1x20"),
    "HearsaySessionsAlmostFull": ("hearsay_mqtt_sessions", "95x20"),
    "HearsayManyRestarts": ("hearsay_streams", "1024x20"),
    "HearsayLongReader": ("hearsay_wal_bytes", "300000000x20"),
    "HearsayCertificateExpires": ("hearsay_tls_expires_timestamp_seconds", "1000000x20"),
    "HearsaySlowPublishes": ('hearsay_publish_seconds_bucket{le="0.25"}', "0+90x20"),
    "HearsayPublishersWait": ("hearsay_publishes_paused_total", "0+60x20"),
    "HearsayLiveMessagesLost": ("hearsay_live_missed_total", "0+1x20"),
}
WELL = {
    "hearsay_group_removed_total": "3x20",
    "hearsay_group_near_retention": "0x20",
    "hearsay_group_at_limit": "0x20",
    "hearsay_group_late": "0x20",
    "hearsay_group_dead": "3x20",
    "hearsay_member_ill": "0x20",
    'up{job="hearsay"}': "1x20", "hearsay_ready": "1x20", "hearsay_disk_works": "1x20",
    "hearsay_disk_free_bytes": "9000000000x20", "hearsay_members": "3x20", "hearsay_links_open": "2x20",
    "hearsay_lack": "1000-50x20", "hearsay_commits_failed_total": "3x20", "hearsay_batches_damaged_total": "3x20",
    "hearsay_late_total": "3x20", "hearsay_waived_total": "3x20", "hearsay_streams_frozen": "0x20",
    "hearsay_mqtt_sessions": "80x20", "hearsay_mqtt_sessions_limit": "100x20", "hearsay_streams": "40x20",
    "hearsay_reload_refused": "0x20", "hearsay_connector_down": "0x20", "hearsay_connector_oldest_seconds": "5x20",
    "hearsay_connector_dead_total": "3x20", "hearsay_connector_removed_total": "3x20",
    "hearsay_nats_connected": "1x20", "hearsay_nats_streams_down": "0x14 1 0x5", "hearsay_nats_streams_diverged": "0x20",
    "hearsay_wal_bytes": "9000000x20", "hearsay_tls_expires_timestamp_seconds": "0x20",
    'hearsay_publish_seconds_bucket{le="0.25"}': "0+100x20", 'hearsay_publish_seconds_bucket{le="1"}': "0+100x20",
    'hearsay_publish_seconds_bucket{le="+Inf"}': "0+100x20",
    "hearsay_publishes_paused_total": "3x20", "hearsay_live_lost_total": "3x20", "hearsay_live_missed_total": "3x20",
}


def source(name):
    with open(os.path.join(ROOT, "packaging", name)) as f:
        return f.read()


def rules():
    return yaml.safe_load(source("alerts.yml"))["groups"][0]["rules"]


def panels():
    return json.loads(source("grafana.json"))["panels"]


def durations(broker, name):
    """(count, seconds in total) of a histogram."""
    said = broker.http("GET", "/metrics").body.decode()
    return tuple(float(re.search(rf"^hearsay_{name}_seconds_{what} (\S+)$", said, re.M)[1]) for what in ("count", "sum"))


def test_how_long_it_takes(broker):
    # Broken if an operator sees no latency, or takes somebody who reads history for a slow delivery.
    broker.publish("a", "before")
    assert durations(broker, "publish")[0] == 1 and durations(broker, "delivery")[0] == 0
    assert broker.read_all("a") and durations(broker, "delivery")[0] == 0
    reader = broker.subscribe("a", "earliest")
    reader.wait_count(1)
    broker.publish("a", "now")
    reader.wait_count(2)
    reader.close()
    assert durations(broker, "delivery")[0] == 1
    count, seconds = durations(broker, "commit")
    assert count == broker.metric("commit_groups_total") and 0 < seconds < 30


@pytest.mark.loopback_only
def test_what_is_watched_exists(cluster, tmp_path):
    # Broken if an alarm or a panel waits for a metric that no broker has, or the manual names other alarms.
    (tmp_path / "hook.conf").write_text('[hook "h"]\ntopic = t\nurl = http://127.0.0.1:8099/\n')
    [broker] = cluster.make(1, args=["--config", "hook.conf"])
    assert broker.http("POST", "/groups/g?topic=a", b"").status == 200
    there = set(re.findall(r"^# TYPE (\w+)", broker.http("GET", "/metrics").body.decode(), re.M))
    with open(f"{ROOT}/src/jetstream/metrics.def") as f:
        there |= {"hearsay_" + name for name in re.findall(r"^METRIC\((nats_\w+)", f.read(), re.M)}
    exprs = [rule["expr"] for rule in rules()] + [t["expr"] for p in panels() for t in p["targets"]]
    asked = {re.sub("_bucket$", "", name) for expr in exprs for name in re.findall(r"\bhearsay_\w+", expr)}
    assert len(asked) > 25 and not asked - there, asked - there
    with open(f"{ROOT}/docs/operation/MONITORING.md") as f:
        alarms = f.read().split("\nAlarms, ")[1].split("\n\n")[1]
    told = set(re.findall(r"`(hearsay_\w+)`", "\n".join(a.split(": ")[0] for a in alarms.split("\n- "))))
    with open(f"{ROOT}/docs/operation/ENGINES.md") as f:
        [alarms] = [paragraph for paragraph in f.read().split("\n\n") if "alerts.yml" in paragraph]
    told |= set(re.findall(r"`(hearsay_nats_\w+)`", alarms))
    asked = {re.sub("_bucket$", "", x) for rule in rules() for x in re.findall(r"\bhearsay_\w+", rule["expr"])}
    assert told == asked, told ^ asked


@pytest.mark.long
@needs_prometheus
@pytest.mark.skipif(SLOW, reason="no broker takes part")
def test_alarms_go_off(tmp_path):
    # Broken if an alarm stays silent when it is needed, or goes off when all is well.
    assert set(OFF) == {rule["alert"] for rule in rules()}

    def case(rows, alert):
        series = [{"series": name, "values": values} for name, values in rows.items()]
        fires = [{"labels": f'{{alertname="{alert}"}}', "value": 1}] if alert else []
        return {"interval": "1m", "input_series": series, "promql_expr_test": [
            {"expr": 'count by (alertname) (ALERTS{alertstate="firing"})', "eval_time": "15m", "exp_samples": fires}]}

    tests = [case(WELL, None)] + [case(WELL | {name: values}, alert) for alert, (name, values) in OFF.items()]
    with open(tmp_path / "test.yml", "w") as f:
        yaml.safe_dump({"rule_files": [f"{ROOT}/packaging/alerts.yml"], "tests": tests}, f)
    done = subprocess.run([f"{PROMETHEUS}/promtool", "test", "rules", str(tmp_path / "test.yml")],
                          capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.long
@needs_prometheus
def test_panels_show_something(three, tmp_path):
    # Broken if Prometheus cannot read a broker, or a panel of the dashboard stays empty.
    assert three.brokers[0].http("POST", "/groups/g?topic=a", b"").status == 200
    [port] = free_ports(1)
    config = {"global": {"scrape_interval": "1s"}, "scrape_configs": [
        {"job_name": "hearsay", "static_configs": [{"targets": [f"127.0.0.1:{b.port}" for b in three.brokers]}]}]}
    with open(tmp_path / "prometheus.yml", "w") as f:
        yaml.safe_dump(config, f)
    with open(tmp_path / "log", "w") as log:
        prometheus = subprocess.Popen(
            [f"{PROMETHEUS}/prometheus", f"--config.file={tmp_path}/prometheus.yml", f"--storage.tsdb.path={tmp_path}/tsdb",
             f"--web.listen-address=127.0.0.1:{port}"], cwd=tmp_path, env=clean_env(), stdout=log, stderr=log)
    try:
        empty = {(p["title"], t["expr"]) for p in panels() for t in p["targets"]}

        def all_show():
            three.brokers[0].publish("a", "x")
            for title, expr in sorted(empty):
                query = urllib.parse.quote(expr.replace("$broker", ".*").replace("$__rate_interval", "10s"))
                with Http(port) as h:
                    found = h("GET", f"/api/v1/query?query={query}").json()
                assert found["status"] == "success", found
                if any(r["value"][1] != "NaN" for r in found["data"]["result"]):
                    empty.discard((title, expr))
            return not empty

        wait_for(lambda: "Server is ready" in (tmp_path / "log").read_text(), 30, "Prometheus")
        reader = three.brokers[0].subscribe("a")
        wait_for(all_show, 30, "a value in each panel")
        reader.close()
    finally:
        prometheus.terminate()
        prometheus.wait(20)
