"""Flawed alarms, mutes, and the recipes of docs/guides/ALARM-RECIPES.md. The scenarios have the long waits."""

import json
import pathlib
import re

import pytest

from support import cluster as harness
from support.bridges import reports, start
from support.cluster import hearsay, wait_for

pytestmark = pytest.mark.skipif(bool(harness.JETSTREAM), reason="the engine jetstream has no alarms")

ALARM = '[alarm "a"]\ntopic = t\n'
COPY = '[republish "r"]\n'


def sentences(broker):
    return [one["message"] for one in broker.http("GET", "/alarms").json()["alarms"]]


@pytest.mark.parametrize(
    "text, is_valid, says",
    [
        (ALARM + "when = 1\nuntil = value('s') = 'ON'", True, "line 4.*write text\\('s'\\) = 'ON'"),
        (ALARM + 'silent = 1h\n[topic "#"]\nstore = no', True, "line 2.*never stored"),
        (ALARM + "when = value_of('$SYS/broker/uptime') > 1", True, "never stored"),
        (ALARM + "when = value_of(topic)", False, "one topic without wildcards"),
        (ALARM + "when = value_of('a/+')", False, "one topic without wildcards"),
        (ALARM + "when = value_of('$hearsay/record')", False, "one topic"),
        (ALARM + "when = " + " + ".join(f"value_of('t{i}')" for i in range(9)), False, "at most 8"),
        (ALARM + "when = 1\nfield = t", False, "belongs to `silent`"),
        (ALARM + "silent = 1h\nno-data = 1h", False, "belongs to `when`"),
        (ALARM + "when = 1\nno-data = 5", False, "must be a number with .* months(?!, or 0)"),
        (ALARM + "when = 1\ndevice = d/#", False, "belongs to `no-data`"),
        (ALARM + "topic = u\nwhen = 1\nno-data = 1h\ndevice = d/#", False, "several topics"),
        (ALARM + 'when = 1\nno-data = 1h\n[topic "#"]\nstore = no', True, "never stored"),
        (ALARM + "when = 1\nmessage = printf('%s, topic)", False, "format must be"),
        (COPY + "topic = a -> $alarms\nlevel = body", False, "belong to the broker"),
        (COPY + "topic = a -> $hearsay\nlevel = body", False, "line 2"),
        (COPY + "topic = a/x -> a\nlevel = body", False, "loop"),
    ],
)
def test_a_flaw_is_a_warning_and_a_mistake_is_refused(tmp_path, text, is_valid, says):
    (tmp_path / "hearsay.conf").write_text(text + "\n")
    done = hearsay("broker", "--check-config", "--config", "hearsay.conf", cwd=tmp_path)
    assert (done.returncode == 0) == is_valid and re.search(says, done.stderr), done.stderr


def test_a_condition_needs_no_stored_readings(tmp_path):
    (tmp_path / "hearsay.conf").write_text(ALARM + 'when = value() > 1\n[topic "t"]\nstore = no\n')
    done = hearsay("broker", "--check-config", "--config", "hearsay.conf", cwd=tmp_path)
    assert done.returncode == 0 and "never stored" not in done.stderr, done.stderr


def test_a_dead_probe_shows_in_the_state_the_status_and_a_trial(cluster):
    broker = start(cluster, ALARM + "when = value() > 0", "no-data = 100ms", "device = plug/#")
    broker.publish("t", "nan")
    wait_for(lambda: sentences(broker) == ["t has had no fresh value for 100ms."])
    assert "a topic has had no value since 20" in broker.cli("status").stdout
    config = f"{broker.folder}/{broker.port}.conf"
    wait_for(lambda: '"reason":"no-data"' in broker.cli("try", "--config", config, "a").stdout)


def test_the_command_mutes_an_alarm(cluster):
    broker = start(cluster, ALARM + "when = value() > 0", "message = The freezer's door is open (cellar) # a comment")
    assert reports(broker)["a"]["last_value_time"] is None
    assert "muted: a for + until" in broker.cli("alarms", "mute", "a", "--for", "1h", "--topic", "+").stderr
    broker.publish("t", "1")
    wait_for(lambda: reports(broker)["a"]["last_value_time"], what="the reading")
    assert re.fullmatch("muted: a .*\nno alarm is on\n", broker.cli("alarms").stderr)
    assert "covers this one" in broker.cli("alarms", "unmute", "a", "--topic", "t").stderr
    assert "no alarm has this name" in broker.cli("alarms", "mute", "b", "--for", "1h").stderr
    assert broker.cli("alarms", "mute", "a").returncode == 2
    for query in "", "for=0", "for=2y", "for=1h&for=2h", "for=1h&topik=t", "for=1h&topic=", "for=1h&topic=a%0Ab":
        assert broker.http("POST", "/alarms/a/mute?" + query, "").status == 400, query
    answers = [broker.http("POST", f"/alarms/a/mute?for=1h&topic=x/{i}", "").status for i in range(64)]
    assert answers == [200] * 63 + [507]
    assert broker.cli("alarms", "unmute", "a").stderr == "no alarm is muted\n"
    wait_for(lambda: sentences(broker) == ["The freezer's door is open (cellar)"], what="the alarm")


def test_the_recipes_of_the_guide_work(cluster):
    guide = pathlib.Path(harness.ROOT, "docs/guides/ALARM-RECIPES.md").read_text()
    lines = re.findall(r"^    (\[.*|\S+ = .*)", guide, re.M)
    broker = start(cluster, *(re.sub("^for = .*", "for = 50ms", line) for line in lines))
    broker.publish("home/bath/window", '{"contact":false}')
    broker.publish("home/heating", '{"state":"ON"}')
    broker.publish("cellar/freezer", '{"temperature":-5}')
    for watts in 2000, 1:
        broker.publish("cellar/washer", json.dumps({"power": watts}))
    broker.publish("rtl_433/events", '{"model":"Nexus-TH","id":71,"temperature_C":4.5}')
    expected = [
        "The freezer is at -5 °C.",
        "The washing machine has finished.",
        "The bath window is open while the heating runs.",
    ]
    wait_for(lambda: sentences(broker) == expected, what="three alarms")
    assert [(m["topic"], m["retain"]) for m in broker.poll("sensors/#", wait=20)[0]] == [("sensors/Nexus-TH/71", True)]
    assert "[alarm" not in broker.stderr()
    assert expected[2] in broker.cli("try", "--config", f"{broker.port}.conf", "window").stdout
