"""A replaced sensor keeps its alarms and tiles (docs/operation/CORRECT.md)."""

import json
import re
from urllib.parse import urlencode

import pytest

from support.cluster import free_ports, wait_for
from support.house import RETAIN, add_user, login, save_board

ADA = login("ada", "ada-secret")
SHARING = ["--shared-sections", "yes"]
IN_FILE = '[alarm "local"]\ntopic = shed/a\nsilent = 1h\n'


def put(broker, path, text):
    answer = broker.http("PUT", f"/sections/{path}", text, ADA)
    assert answer.status == 200, (text, answer.body)


def retained(broker, topic):
    return [json.loads(one["body"]) for one in broker.http("GET", f"/retained/{topic}").json()["messages"]]


def test_the_command_names_and_moves_the_uses(cluster, tmp_path):
    """Broken if a rename leaves an alarm, a tile or a name behind in silence, or moves one without being asked."""
    (tmp_path / "a.conf").write_text(IN_FILE)
    [broker] = cluster.make(1, args=[*SHARING, "--config", str(tmp_path / "a.conf")])
    add_user(broker, "ada", role="admin")
    put(broker, "alarm/frost", json.dumps({"topic": "shed/a", "when": "value('t') < 1"}))

    def items(topic, field="t"):
        source = {"topic": topic, "field": field}
        return [{"name": "shed/a", **source, "x": [1]}, {"series": [{"topic": "shed/ab"}, {**source, "as": "line"}]}]

    save_board(broker, "home", items("shed/a"))
    save_board(broker, "wide", [{"series": [{"topic": "+/a"}]}])
    save_board(broker, "odd", [7, {"topic": 7}, {"series": [None, {"topic": "shed/+"}]}])
    broker.publish("$names/shed/a", '{"name":"Shed"}', headers=RETAIN)
    assert broker.cli("rename", "shed/a", "shed/b").stdout.splitlines()[1:] == [
        "left behind: alarm frost",
        "left behind: alarm local: change it in the configuration file",
        "left behind: board home",
        "left behind: board wide: the filter of a chart does not match the new sensor",
        "left behind: name $names/shed/a",
        "To move what is shared, repeat this command with --move.",
    ]
    assert retained(broker, "$boards/home") == [{"items": items("shed/a")}]

    anonymous = broker.cli("rename", "shed/a", "shed/b", "--move")
    assert anonymous.returncode == 5 and "left behind: alarm frost: " in anonymous.stdout
    assert retained(broker, "$boards/home") == [{"items": items("shed/b")}]
    assert (retained(broker, "$names/shed/a"), retained(broker, "$names/shed/b")) == ([], [{"name": "Shed"}])
    move = ["--move", "--user", "ada", "--password", "ada-secret"]
    assert "moved: alarm frost\n" in broker.cli("rename", "shed/a", "shed/b", *move).stdout

    done = broker.cli("rename", "shed/b#t", '$influx/c "d"#', "--json", *move)
    assert done.returncode == 0 and json.loads(done.stdout)["from"] == "shed/b#t"
    assert retained(broker, "$boards/home") == [{"items": items('$influx/c "d"', "")}]
    assert broker.cli("rename", '$influx/c "d"', "last", *move).returncode == 0
    broker.publish("last", "-6")
    wait_for(lambda: b'"topic":"last"' in broker.http("GET", "/alarms").body, 30, "the alarm")


# The names, the kind, and the section, in which {OLD|NEW} changes; then a part of the problem, if there is one.
CASES = [
    ("s/a s/b", "alarm", "topic = s/+; when = value('t') < 1", None),
    ("s/a s/b", "alarm", "topic = s/ab; when = text('s/a') = 's/a'", None),
    ("s/a#u s/b#v", "alarm", "topic = s/a; when = value('t') < 1", None),
    ("s/a x", "alarm", "topic = s/+; silent = 1h{|; topic = x}", None),
    ("s/a s/b", "alarm", "topic = {s/a|s/b}; topic = s/b; silent = 1h; message = It's a value (or text)", None),
    ("s/a it's", "alarm", "topic = o; when = VALUE_OF({ 's/a' ,|'it''s', }'t') > value('t')", None),
    ("s/a# b#t", "alarm", "topic = {s/a|b}; when = value({|'t'}) > value_of({'s/a'|'b', 't'}) -- value()", None),
    ("s/a s/b", "alarm", "topic = s/+; when = topic IN ('x', '{s/a|s/b}') AND text('k') = 's/a'", None),
    ("s/a#t s/a#u", "alarm", "topic = s/a; silent = 1h; field = {t|u}", None),
    ("a#t b#u a b", "alarm", "topic = {a|b}; when = value('{t|u}') > value('h')", None),
    ("t/a/S t/b/S", "alarm", "topic = t/{a|b}/S; when = value(); no-data = 1h; device = +/{a|b}/#", None),
    ("t/a/S b", "alarm", "topic = {t/a/S|b}; when = value(); no-data = 1h; device = {t/a/L|b}", None),
    ("a b", "alarm", "topic = o; when = value(); no-data = 1h; device = {a|b}", None),
    ("a b", "alarm", "topic = {a|b}; when = value(); title = {a|b} › T; message = '{a|b}: T' || body", None),
    ("ä& b", "alarm", "topic = {ä&|b}; silent = 1h; link = http://localhost/#charts?topic={%C3%A4%26|b}&field=t", None),
    ("s/a s/b", "republish", "topic = {s/a|s/b} -> out", None),
    ("s/a x", "republish", "topic = s/+ -> out/+{|; topic = x -> out/a}", None),
    ("s/a x", "hook", "topic = $alarms/+/{s/a|x}; url = http://127.0.0.1:9/{key|(hidden)}", None),
    ("s/a s/b", "republish", "topic = in -> s/a", "publishes to"),
    ("s/a s/b", "alarm", "topic = s/+; when = level(2) = 'a'", "levels"),
    ("s/a#t s/b#u", "alarm", "topic = s/+; when = value('t')", "other topics"),
    ("a#t b#t", "alarm", "topic = a; when = value('t') > value('h')", "different topics"),
    ("a#t b#t", "alarm", "topic = a; silent = 1h", "whole topic"),
    ("a b a#t ", "alarm", "topic = a; when = value('t')", "lacks"),
    ("a#t b#u", "hook", "topic = a; url = http://127.0.0.1:9/; body = value('t')", "secret"),
]


@pytest.mark.ci
@pytest.mark.loopback_only
def test_the_broker_rewrites_sections(cluster):
    """Broken if a use is missed, a text that only resembles the topic changes, or the broker refuses its own result."""
    [broker] = cluster.make(1, args=SHARING)
    add_user(broker, "ada", role="admin")
    for names, kind, lines, problem in CASES:
        text = f'[{kind} "x"]\n' + lines.replace("; ", "\n") + "\n"
        old, new = (re.sub(r"\{([^|]*)\|([^}]*)\}", side, text) for side in (r"\1", r"\2"))
        put(broker, f"{kind}/x", old)
        form = urlencode(list(zip(["from", "to"] * 2, names.split(" "))))
        uses = broker.http("POST", "/uses", form).json()["sections"]
        if problem:
            assert problem in uses[0]["problem"] and "text" not in uses[0], lines
        else:
            assert [use.get("text", use) for use in uses] == [new] * (old != new), lines
            put(broker, f"{kind}/x", new)
        assert broker.http("DELETE", f"/sections/{kind}/x", headers=ADA).status == 200
    for form in ("", "from=a", "from=a&to=b%23t", "from=a/%2B&to=b", "from=a%23&to=b%23%0A", "from=a&to=b&" * 129):
        assert broker.http("POST", "/uses", form).status == 400, form


@pytest.mark.long
def test_an_alarm_in_the_file_of_a_peer_is_named(cluster, tmp_path):
    """Broken if the command is silent about an alarm that its broker cannot read."""
    (tmp_path / "a.conf").write_text(IN_FILE)
    here, there = free_ports(2)
    cluster.write_peers([here, there])
    broker = cluster.add(here).start()
    cluster.add(there, args=["--config", str(tmp_path / "a.conf")]).start()
    wait_for(lambda: "differences" in broker.http("GET", "/cluster").json(), 30, "the peer's sections")
    assert "alarm local: check in the file of" in broker.cli("rename", "shed/a", "shed/b").stdout
