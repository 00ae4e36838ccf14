"""A replaced sensor keeps its alarms and tiles (docs/operation/CORRECT.md)."""

import json

import pytest

from support.cluster import free_ports, hearsay, wait_for
from support.house import RETAIN, add_user, login, save_board
from support.section_moves import MOVES, parse_sides

ADA = login("ada", "ada-secret")
SHARING = ["--shared-sections", "yes"]
IN_FILE = '[alarm "local"]\ntopic = shed/a\nsilent = 1h\n'


def put(broker, path, text):
    answer = broker.http("PUT", f"/sections/{path}", text, ADA)
    assert answer.status == 200, (text, answer.body)


def move(broker, *words):
    return hearsay("rename", *words, "--move", "--data", broker.data)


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
    assert "moved: alarm frost\n" in move(broker, "shed/a", "shed/b").stdout

    done = move(broker, "shed/b#t", '$influx/c "d"#', "--json")
    assert done.returncode == 0 and json.loads(done.stdout)["from"] == "shed/b#t"
    assert retained(broker, "$boards/home") == [{"items": items('$influx/c "d"', "")}]
    assert move(broker, '$influx/c "d"', "last").returncode == 0
    broker.publish("last", "-6")
    wait_for(lambda: b'"topic":"last"' in broker.http("GET", "/alarms").body, 30, "the alarm")
    assert move(broker, "last", "spare").returncode == 0
    wait_for(lambda: not broker.http("GET", "/alarms").json()["alarms"], 30, "the end of the old sensor's alarm")

    put(broker, "alarm/quiet", json.dumps({"topic": "p", "silent": "1h"}))
    assert broker.http("POST", "/alarms/local/mute?for=1h&topic=shed/a", "", ADA).status == 200
    assert "left behind: mute local" in move(broker, "shed/a", "shed/b").stdout
    assert "warning: alarm quiet cannot watch" in move(broker, "p", "q").stdout
    broker.publish("r", "1")
    assert move(broker, "q", "r").stdout.endswith("moved: alarm quiet\n")
    assert "--move works only" in move(broker, "--undo", "q").stderr


COMMAND_MOVES = [
    ("t/a/S t/b/S", "alarm", "topic = t/{a|b}/S; when = value(); no-data = 1h; device = +/{a|b}/#", None),
    ("a b", "alarm", "topic = {a|b}; when = value(); title = {a|b} › T; message = '{a|b}: T' || body", None),
    ("ä& b", "alarm", "topic = {ä&|b}; silent = 1h; link = http://localhost/#charts?topic={%C3%A4%26|b}&field=t", None),
    ("a# b#t", "alarm", "topic = {a|b}; when = value({|'t'}); link = http://localhost/?topic={a|b&field=t}&x", None),
    ("a b --factor=1000", "alarm", "topic = {a|b}; when = {value('e')|(value('e') / 1000)} > 2", None),
    ("s/a x", "republish", "topic = s/+ -> out/+{|; topic = x -> out/a}", None),
    ("a b", "hook", "topic = {a|b}; url = http://127.0.0.1:9/{key|(hidden)}", None),
    ("a a --factor=1000 --at=now", "alarm", "topic = a; when = value() > 2", "new unit"),
    ("a b --factor=1000", "republish", "topic = a -> kw; body = text('e')", "new unit"),
    ("a#t b#t", "alarm", "topic = a; silent = 1h", "whole topic"),
    ("a#t b#u", "hook", "topic = +; url = http://127.0.0.1:9; body = {value('t')|(hidden)}", "secret"),
]


@pytest.mark.long
@pytest.mark.loopback_only
def test_the_command_rewrites_sections(cluster):
    """Broken if a use is missed, a text that only resembles the topic changes, or the broker refuses the result."""
    [broker] = cluster.make(1, args=SHARING)
    add_user(broker, "ada", role="admin")
    for words, kind, lines, problem in MOVES + COMMAND_MOVES:
        old, new = parse_sides(lines)
        put(broker, f"{kind}/x", json.dumps(old))
        done = move(broker, *words.split())
        assert done.returncode == 0 and broker.http("GET", f"/sections/{kind}/x").json() == new, (lines, done)
        assert problem in done.stdout if problem else (f": {kind} x" in done.stdout) == (old != new), lines
        assert broker.cli("rename", "--undo", words.split()[0]).returncode == 0
        assert broker.http("DELETE", f"/sections/{kind}/x", headers=ADA).status == 200


@pytest.mark.long
def test_an_alarm_in_the_file_of_a_peer_is_named(cluster, tmp_path):
    """Broken if the command is silent about an alarm that its broker cannot read."""
    (tmp_path / "a.conf").write_text(IN_FILE)
    here, there = free_ports(2)
    cluster.write_peers([here, there])
    broker = cluster.add(here).start()
    cluster.add(there, args=["--config", str(tmp_path / "a.conf")]).start()
    wait_for(lambda: "differences" in broker.http("GET", "/cluster").json(), 30, "the peer's sections")
    assert "not checked: alarm local at the broker" in broker.cli("rename", "shed/a", "shed/b").stdout


@pytest.mark.long
def test_the_command_warns_of_an_unreachable_member(cluster):
    """Broken if the command seems to have seen all uses, although an absent member may have further ones."""
    broker, peer = cluster.make(2)

    def reachable():
        return sorted(member["reachable"] for member in broker.http("GET", "/cluster").json()["members"])

    wait_for(lambda: reachable() == [True, True], 30, "the peer")
    assert "warning" not in move(broker, "shed/a", "shed/b").stdout
    peer.stop()
    wait_for(lambda: reachable() == [False, True], 30, "the peer's absence")
    done = move(broker, "shed/a", "shed/b")
    assert done.returncode == 0 and f":{peer.port} is unreachable, and may have alarms or boards" in done.stdout
