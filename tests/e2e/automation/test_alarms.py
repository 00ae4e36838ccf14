"""Alarms, republishing and `hearsay try` (docs/reference/ALARMS.md). The scenarios of the same names have the long waits."""

import json
import os
import subprocess

import pytest

from support import disk
from support.bridges import configure, reports, start
from support.cluster import JsonSocket, free_ports, hearsay, wait_for
from support.rights import MqttClient, add_user, ask, start_closed

WARM = '[alarm "warm"]', "topic = room/+", "when = value('t') > 30"


def listed(broker):
    return [one["topic"] for one in broker.http("GET", "/alarms").json()["alarms"]]


def states(broker):
    return [json.loads(m["body"])["state"] for m in broker.poll("$alarms/#")[0]]


def mosquitto(program, broker, *args):
    return subprocess.run([program, "-h", broker.ip, "-p", str(broker.port), "-V", "5", *args], capture_output=True, text=True, timeout=20)


def test_an_alarm_is_listed_and_its_text_stays_text(cluster):
    note = 'a "b" \\ \x1b[31m\n<c>'
    broker = start(cluster, *WARM, "message = text('note')", '[alarm "quiet"]', "topic = plug", "silent = 200ms", "message = It is gone")
    assert broker.cli("alarms").stderr == "no alarm is on\n"
    assert mosquitto("mosquitto_pub", broker, "-t", 'room/"1"', "-m", json.dumps({"t": 31, "note": note})).returncode == 0
    broker.publish("plug", "1")
    wait_for(lambda: len(listed(broker)) == 2, what="both alarms")
    shown = [json.loads(line) for line in broker.cli("alarms", "--json").stdout.splitlines()]
    assert [(a["alarm"], a["topic"], a["message"]) for a in shown] == [("quiet", "plug", "It is gone"), ("warm", 'room/"1"', note)]
    table = broker.cli("alarms").stdout
    assert len(table.splitlines()) == 3 and "\x1b" not in table
    assert json.loads(mosquitto("mosquitto_sub", broker, "-t", "$alarms/warm/#", "-C", "1").stdout) == shown[1]
    wait_for(lambda: broker.metric('alarms_on{name="warm"}') == 1, what="the metric")


def test_a_long_list_comes_in_pages(cluster):
    broker = start(cluster, *WARM, "message = " + "long " * 200)
    lines = "".join(json.dumps({"topic": f"room/{i}", "body": '{"t":31}'}) + "\n" for i in range(3000))
    broker.http("POST", "/topics", lines, {"Content-Type": "application/x-ndjson"})
    wait_for(lambda: len(set(broker.cli("alarms", "--json").stdout.splitlines())) == 3000, 30, "all alarms")
    assert "next" in broker.http("GET", "/alarms").json()


def test_no_client_can_forge_or_clear_a_state(cluster):
    broker = start(cluster, *WARM)
    broker.publish("room/1", '{"t":31}')
    wait_for(lambda: listed(broker), what="the alarm")
    topic = "$alarms/warm/room/1"
    answer = broker.http("POST", "/topics/" + topic, "x")
    assert answer.status == 403 and b"alarm" in answer.body
    assert broker.http("POST", f"/topics/{topic}?delay=1s", "x").status == 403
    assert b'"id"' not in broker.http("POST", "/topics", json.dumps({"topic": topic, "body": "x"}), {"Content-Type": "application/x-ndjson"}).body
    broker.http("DELETE", "/retained/$alarms/%23")
    assert "Not authorized" in mosquitto("mosquitto_pub", broker, "-t", topic, "-q", "1", "-r", "-n").stderr
    assert mosquitto("mosquitto_pub", broker, "-t", "t", "-n", "--will-topic", topic).returncode != 0
    socket = JsonSocket(broker.port)
    socket.send({"type": "publish", "topic": topic, "message": "x"})
    assert "alarm" in json.dumps(socket.read())
    socket.close()
    broker.publish("$alarms/other/room/1", '{"state":"on"}', headers={"Hearsay-Retain": "1"})
    assert listed(broker) == ["room/1"] and len(broker.poll(topic)[0]) == 1


def test_an_export_can_be_imported_where_the_same_alarm_exists(cluster):
    old, new = start(cluster, *WARM), start(cluster, *WARM)
    old.publish("room/1", '{"t":31}')
    wait_for(lambda: listed(old), what="the alarm")
    done = new.cli("import", "-", stdin=old.cli("export").stdout)
    assert done.returncode == 0 and "1 published, 0 failed" in done.stderr and "states of alarms are left out" in done.stderr
    wait_for(lambda: states(new) == ["on"], what="the new broker's own state")


def test_a_new_alarm_continues_with_imported_states(cluster):
    old, new = start(cluster, *WARM), start(cluster, "# no section yet")
    old.publish("room/1", '{"t":31}')
    wait_for(lambda: listed(old), what="the alarm")
    assert new.cli("import", "-", stdin=old.cli("export").stdout).returncode == 0
    configure(new, *WARM)
    wait_for(lambda: listed(new), what="the imported alarm")
    new.publish("room/1", '{"t":20}')
    wait_for(lambda: states(new) == ["on", "off"], what="its end")


def test_a_state_needs_exactly_the_right_to_its_topic(cluster):
    with open(os.path.join(cluster.folder, "hearsay.conf"), "w") as f:
        f.write("\n".join(WARM))
    broker = start_closed(cluster, "--config", "hearsay.conf")
    tenant, nosy = add_user(broker, "tenant", subscribe=["room/1"]), add_user(broker, "nosy", subscribe=["$alarms/#"])
    for room in 2, 1:
        ask(broker, "POST", f"/topics/room/{room}", '{"t":31}')
    with MqttClient(broker, tenant, "tenant").connect() as phone:
        assert phone.subscribe("$alarms/#") and b"$alarms/warm/room/1" in phone.next_message()
    assert [one["topic"] for one in ask(broker, "GET", "/alarms", login=tenant).json()["alarms"]] == ["room/1"]
    assert ask(broker, "GET", "/alarms", login=nosy).json()["alarms"] == []


def test_a_killed_and_replaced_broker_loses_no_alarm(cluster):
    ports = free_ports(2)
    brokers = [start(cluster, f"join = 127.0.0.1:{other}", *WARM, port=port) for port, other in (ports, ports[::-1])]
    cluster.wait_linked()
    wait_for(lambda: sorted(reports(b)["warm"]["state"] for b in brokers) == ["standby", "up"], 20, "one runner")
    runner, other = sorted(brokers, key=lambda b: reports(b)["warm"]["state"] != "up")
    cluster.wait_equal()
    runner.kill()
    other.publish("room/1", '{"t":31}')
    other.publish("room/1", '{"t":20}')
    wait_for(lambda: states(other) == ["on", "off"], 30, "both states")
    os.rename(runner.data, runner.data + ".lost")
    runner.start()
    cluster.wait_equal()
    assert other.stop() == 0
    runner.publish("room/1", '{"t":32}')
    wait_for(lambda: listed(runner), 30, "the new alarm")
    assert states(runner) == ["on", "off", "on"]


@disk.runs_as_root
def test_an_alarm_waits_for_space_on_a_full_disk(cluster):
    small = disk.SmallDisk(os.path.join(cluster.folder, "hearsay-data"), 96 * disk.MiB)
    broker = start(cluster, '[alarm "quiet"]', "topic = plug", "silent = 3s")
    cluster.closers.append(small.close)
    broker.publish("plug", "1")
    small.eat(0)
    wait_for(lambda: broker.http("POST", "/topics/fill", "x" * 500_000).status == 507, 30, "a full disk")
    wait_for(lambda: "disk is full" in (reports(broker)["quiet"]["last_error"] or "") or listed(broker), 20, "the reason")
    small.give_back()
    wait_for(lambda: states(broker) == ["on"], 30, "the alarm")


def test_a_copy_keeps_its_properties(cluster):
    broker = start(cluster, '[republish "r"]', "topic = old/# -> home/shed/#")
    properties = ["user-property", "k", "v"], ["content-type", "a/b"], ["response-topic", "back"], ["message-expiry-interval", "500"]
    mosquitto("mosquitto_pub", broker, "-t", "old/x", "-m", "on", "-q", "2", "-r", *(w for p in properties for w in ("-D", "publish", *p)))
    assert broker.poll("home/#", wait=20)[0]
    got = mosquitto("mosquitto_sub", broker, "-t", "home/#", "-q", "2", "-C", "1", "-F", "%t %p %q %r %P %C %R %E").stdout.split()
    assert got[:-1] == ["home/shed/x", "on", "2", "1", "k:v", "a/b", "back"] and 400 < int(got[-1]) <= 500


def test_a_failing_expression_is_counted_and_logged_once(cluster):
    broker = start(cluster, '[republish "r"]', "topic = a -> b", "body = json_extract(body, '$.x')")
    for body in "{", "x" * 1_000_000, b"\xff\0", '{"x":"good"}':
        broker.publish("a", body)
    assert [m["body"] for m in broker.poll("b", wait=20)[0]] == ["good"]
    assert broker.metric('connector_failures_total{kind="republish",name="r"}') == 3
    assert broker.stderr().count("republish r: ") == 1


def test_an_old_point_changes_neither_an_alarm_nor_its_trial(cluster):
    broker = start(cluster, WARM[0], "topic = $influx/#", WARM[2])
    lines = "attic t=35 1700000002\nattic t=20 1700000001\ncellar t=35 1700000000"
    assert broker.http("POST", "/write?db=home&precision=s", lines).status == 204
    wait_for(lambda: "$influx/home/autogen/cellar" in listed(broker), what="the last point's alarm")
    wait_for(lambda: states(broker) == ["on", "on"], what="both states")
    trial = broker.cli("try", "--config", f"{broker.port}.conf", "--json", "warm").stdout
    assert [json.loads(json.loads(line)["body"])["state"] for line in trial.splitlines()] == ["on", "on"]


def test_try_prints_what_sections_would_have_sent(broker):
    for degrees in 20, 31, 32, 20:
        broker.publish("room/1", json.dumps({"t": degrees}))
    with open(os.path.join(broker.folder, "new.conf"), "w") as f:
        f.write("\n".join([*WARM, '[republish "x"]', "topic = room/+ -> t/+", "changed = value('t')", "by = 5", "body = text('t')",
                           '[hook "x"]', "topic = room/#", "url = http://127.0.0.1:1/", "when = value('t') = 32"]))

    def sent(*section):
        done = broker.cli("try", "--config", "new.conf", "--json", *section)
        assert done.returncode == 0 and "read 4 messages" in done.stderr, done.stderr
        return [(one["topic"], one["body"]) for one in map(json.loads, done.stdout.splitlines())]

    assert [(topic, json.loads(body)["state"]) for topic, body in sent("warm")] == [("$alarms/warm/room/1", s) for s in ("on", "off")]
    assert sent("republish", "x") == [("t/1", "20"), ("t/1", "31"), ("t/1", "20")]
    assert sent("hook", "x") == [("room/1", '{"t": 32}')]
    assert all(broker.cli("try", "--config", "new.conf", name).returncode == 1 for name in ("x", "none"))
    assert len(broker.read_all()) == 4 and states(broker) == []


@pytest.mark.parametrize("lines, says", [
    ([*WARM[:2], "when = temperature > 30"], ["line 3", "no such column: temperature", "value('NAME')"]),
    ([*WARM[:2], "when = value('t' > 30"], ["line 3", "bracket"]),
    ([*WARM[:2], "when = load_extension('x')"], ["line 3", "load_extension"]),
    ([*WARM, "silent = 1h"], ["line 4", "either `when` or `silent`"]),
    ([*WARM[:2], "when = " + "1 + " * 1100 + "1"], ["line 3", "4096"]),
    (['[republish "a"]', "topic = a/# -> b/#", '[republish "b"]', "topic = b/# -> a/#"], ["loop"]),
    (['[republish "a"]', "topic = a/# -> a/copy/#"], ["loop"]),
    (['[republish "a"]', "topic = a/# -> $alarms/warm/#"], ["line 2", "belong to the broker"])])
def test_a_mistake_is_named_with_its_line(tmp_path, lines, says):
    (tmp_path / "hearsay.conf").write_text("\n".join(lines) + "\n")
    done = hearsay("broker", "--check-config", "--config", "hearsay.conf", cwd=tmp_path)
    assert done.returncode != 0 and all(part in done.stderr for part in says), done.stderr


def test_a_reload_brings_and_ends_an_alarm_with_a_long_line(cluster):
    broker = start(cluster, "# no section yet")
    broker.publish("room/1", "x" * 4000)
    configure(broker, *WARM[:2], f"when = body = '{'x' * 4000}'")
    wait_for(lambda: listed(broker), what="the alarm")
    configure(broker, "# no section any more")
    wait_for(lambda: states(broker) == ["on", "off"], what="its end")
