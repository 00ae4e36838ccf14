"""An alarm whose sensor stops or is replaced (docs/operation/PAGE.md), in a browser."""

import json
import time

import pytest

from support import charts, releases
from support.browser_page import Page, sign_in
from support.cluster import free_ports, hearsay, wait_for
from support.house import HOSTILE, RETAIN, add_user, login, publish_all, save_board, start_in_the_past
from support.section_moves import MOVES, parse_sides

SHARING = ["--shared-sections", "yes"]


def options_of(broker, alarm):
    return broker.http("GET", f"/sections/alarm/{alarm}").json()


def add_frost_alarm(page, pace):
    page.click("#chart-alarm")
    page.click("#alarm-obstacle button")
    sign_in(page, "ada")
    page("await page.selectOption('#alarm-kind', 'below')")
    page.fill("#alarm-limit", "1")
    page.fill("#alarm-name", "frost")
    page.wait("#alarm-pace", pace)


@pytest.mark.long
def test_a_sensor_stops_and_is_replaced(cluster, tmp_path):
    """Broken if a new alarm misses a dead sensor, looks all right without values, or stays with the old sensor."""
    (tmp_path / "a.conf").write_text('[alarm "local"]\ntopic = shed/old\nsilent = 1h\n')
    [broker] = cluster.make(1, args=[*SHARING, "--statistics", "1y", "--config", str(tmp_path / "a.conf")])
    add_user(broker, "ada", role="admin")
    add_user(broker, "mo", role="monitor", subscribe=["#"])
    rows = "".join(f"{charts.iso(time.time() - 600 * i)},{4 + i % 3}\n" for i in range(1, 50))
    charts.import_text(broker, "time,shed/old#temperature\n" + rows)
    publish_all(broker, [("shed/old", '{"temperature":4,"battery":80}'), ("new one", '{"temp":-6,"humidity":50}')])
    broker.publish("$names/shed/old", json.dumps({"name": HOSTILE}), headers=RETAIN)
    save_board(broker, "home", [{"topic": "shed/old", "field": field} for field in ("temperature", "battery")])

    with Page(broker.url("/#charts?topic=shed/old&field=temperature")) as page:
        add_frost_alarm(page, "reports about every 10 min")
        page.click("#alarm-save")
        page.click("#toast a")
        assert {
            "no-data": "30m",
            "title": f"{HOSTILE} › Temperature",
            "link": broker.url("/#charts?topic=shed/old&field=temperature&since=1d"),
        }.items() <= options_of(broker, "frost").items()
        page.wait(".alarm:has-text('30 minutes without data') .badge", "OK")
        broker.publish("shed/old", '{"temperature":"nan","battery":80}')
        page.wait(".alarm:has-text('No value since') .badge", "No data")
        broker.publish("shed/old/availability", "offline", headers=RETAIN)
        page.wait(".alarm:has-text('frost') .badge", "Offline", timeout=60)

    with Page(broker.url("/#alarms"), extraHTTPHeaders=login("mo", "mo-secret")) as page:
        page.wait(".alarm:has-text('local')", "Some devices are offline", timeout=60)

    with Page(broker.url("/#device/shed/old")) as page:
        page.click("#device-replace")
        page("await page.selectOption('#replace-device', {label: 'new one'})")
        page.wait("#replace-moving", "Alarm “frost”")
        assert page.texts("#replace-staying li") == [
            "Alarm “local”\nChange it in the configuration file.",
            "Battery on the board “home”\nNo new value continues it.",
        ]
        page.check()
        page.click("#replace-obstacle button")
        sign_in(page, "ada")
        page.click("#replace-go")
        page.wait("#toast", "“local” did not move")
        page.go("#boards")
        page.wait(".tile.trouble", "-6")
        assert page.texts("img") == []
    assert options_of(broker, "frost")["link"].endswith("topic=new%20one&field=temp&since=1d")
    assert len(broker.http("GET", "/series/new%20one?field=temp&step=10m").json()["series"][0]["points"]) >= 49
    [name] = broker.http("GET", "/retained/$names/%23").json()["messages"]
    assert (name["topic"], json.loads(name["body"])["name"]) == ("$names/new one", HOSTILE)


@pytest.mark.ci
def test_deleting_a_replaced_sensor_keeps_the_inherited_history(cluster):
    """Broken if an owner who tidies up after a replacement erases the past of the new sensor."""
    [broker] = cluster.make(1, args=["--statistics", "1y"])
    rows = "".join(f"{charts.iso(time.time() - 3600 * i)},4\n" for i in range(2, 12))
    charts.import_text(broker, "time,shed/old\n" + rows)
    publish_all(broker, [("shed/old", "4"), ("new", "5")])
    assert broker.cli("rename", "shed/old", "new").returncode == 0
    assert broker.cli("rename", "new", "newest").returncode == 0
    with Page(broker.url("/#topics")) as page:
        page.click("#tree .level:text-is('shed/old')")
        page.click("main .menu summary:visible")
        page.click(".actions button:visible:has-text('Delete')")
        page.wait("#removal-text", "The charts of new, newest begin with this history")
        page.click("#removal-go")
        page.wait("#removal-text", "Deleted")
    assert charts.points(broker, "new", "since=1d&step=1h", "max")[:10] == [4] * 10


@pytest.mark.long
def test_a_name_with_quotes_gets_an_alarm(cluster):
    """Broken if the dialog suggests a title that the broker refuses, or a card shows the alarm's generated name."""
    [broker] = cluster.make(1, args=SHARING)
    add_user(broker, "ada", role="admin")
    broker.publish("rack", "-3")
    broker.publish("$names/rack", json.dumps({"name": "The lab's 19\" rack #2"}), headers=RETAIN)
    with Page(broker.url("/#charts?topic=rack")) as page:
        add_frost_alarm(page, "usual pace yet")
        page.fill("#alarm-limit", "-9")
        page.wait("dialog .verdict", "would not have fired")
        assert "days" not in page.text("dialog .verdict"), "the sensor has reported for only a moment"
        page.fill("#alarm-limit", "1")
        page.click("#alarm-save")
        page.wait("#toast", "Saved the alarm")
        page.go("#devices")
        page.wait(".device", "Alarm: below 1")


@pytest.mark.long
def test_the_dialog_names_what_it_cannot_move(cluster):
    """Broken if a meter in another unit, or the changes at an absent broker, stay behind without a word."""
    a, b = cluster.make(2)
    cluster.wait_linked()
    a.publish("tele/old/SENSOR", '{"ENERGY":{"Total":4.5,"Power":30}}')
    a.publish("new/status/switch:0", '{"output":true,"apower":31,"aenergy":{"total":2}}')
    b.kill()
    wait_for(lambda: not all(one["reachable"] for one in a.cluster()["members"]), 30, "the loss of the peer")
    with Page(a.url("/#device/tele/old/SENSOR")) as page:
        page.click("#device-replace")
        page("await page.selectOption('#replace-device', {label: 'new'})")
        page.wait("#replace-staying li:has-text('History of Energy')", "rename --factor")
        page.wait("#replace-staying", "unreachable broker")
        assert page.texts("#replace-pairs option:enabled") == ["Nothing", "Nothing", "Power"]


@pytest.mark.long
def test_the_wait_follows_the_pace(cluster, tmp_path):
    """Broken if an outage lengthens the wait, or a nightly pause or a sensor that reports only changes raises false alarms."""
    cases = [  # the pauses in minutes
        ([5] * 50 + [900, 5, 700], "30m", []),
        (([5] * 50 + [600]) * 7, "1d", []),
        ([60] * 9, "3h", []),
        ([2, 90, 4, 600, 8, 30, 200], "2d", ["t"]),
        ([5], "2d", ["t"]),
    ]
    switch = [("tele/pump/STATE", '{"Heap":25,"POWER":"ON"}')]
    broker = start_in_the_past(cluster, tmp_path, range(8, 0, -1), lambda _: switch)
    broker.publish("stat/pump/POWER", "ON")
    weeks = [[{"time": charts.iso(60 * sum(pauses[:i]))} for i in range(len(pauses) + 1)] for pauses, *_ in cases]
    with Page(broker.url("/#alarms")) as page:
        found = page(
            f"""return page.evaluate(async weeks => {{
            const {{advise}} = await import('/page/alarm_pace.js');
            return Promise.all(weeks.map(points => advise({{topic: 't', field: ''}}, [{{points}}])));
        }}, {json.dumps(weeks)})"""
        )
        page.go("#charts?topic=stat/pump/POWER")
        page.click("#chart-alarm")
        page.wait("#alarm-pace", "only changes. Its device reports about every")
        assert page("return page.inputValue('#alarm [name=no-data]')") == "3h"
        assert page("return page.inputValue('#alarm [name=device]')") == "stat/pump/POWER\ntele/pump/STATE"
    assert [(one["wait"], one["device"]) for one in found] == [case[1:] for case in cases]


@pytest.mark.long
def test_the_dialog_works_beside_an_older_member(cluster, tmp_path):
    """Broken if the options that 0.4.0 lacks keep an alarm from being saved, or are left out in silence."""
    (tmp_path / "key").touch(0o600)
    (tmp_path / "key").write_text(hearsay("key").stdout)
    ports, args = free_ports(2), [*SHARING, "--cluster-key", str(tmp_path / "key")]
    broker = cluster.add(ports[0], args=args).start()
    older = cluster.add(
        ports[1], args=[*args, "--join", f"127.0.0.1:{broker.port}"], program=releases.build("08899128")
    ).start()
    cluster.wait_linked()
    add_user(broker, "ada", role="admin")
    broker.publish("shed", "4")
    with Page(broker.url("/#charts?topic=shed")) as page:
        add_frost_alarm(page, "watches the whole device")
        page.click("#alarm-save")
        page.wait("#toast", "upgrade all brokers")
    assert set(options_of(broker, "frost")) == {"topic", "when", "message"}
    wait_for(lambda: "when" in options_of(older, "frost"), 30, "the alarm at the older member")
    assert "left behind: alarm frost" in older.cli("rename", "shed", "hut").stdout


@pytest.mark.long
def test_the_dialog_rewrites_sections_as_the_command_does(broker):
    """Broken if a use is missed, or a text that only resembles the topic changes."""
    cases = [[parse_sides(lines)[0], *(name.split("#") for name in names.split())] for names, _, lines, _ in MOVES]
    with Page(broker.url("/#alarms")) as page:
        found = page(
            f"""return page.evaluate(async cases => {{
            const {{moveOptions}} = await import('/page/section_move.js');
            const move = async ([options, from, to]) => moveOptions(options, from[0], (field = '') =>
                (from[1] ?? field) === field ? {{topic: to[0], field: to[1] ?? field}} : {{topic: from[0], field}});
            return Promise.all(cases.map(one => move(one).catch(problem => problem.message)));
        }}, {json.dumps(cases)})"""
        )
    for (*_, lines, problem), moved in zip(MOVES, found):
        assert (
            problem in moved
            if problem
            else {**moved, "field": moved.get("field", "")} == {"field": "", **parse_sides(lines)[1]}
        ), lines
