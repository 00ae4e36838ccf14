"""The page's boards (docs/operation/PAGE.md), in a browser."""

import json

import pytest

from support.browser_page import PHONE, Page, sign_in
from support.cluster import wait_for
from support.house import HOSTILE, RETAIN, add_user, announcement, publish_all, publish_lines, save_board


def items_of(broker, name="home"):
    return [json.loads(m["body"])["items"] for m in broker.http("GET", f"/retained/$boards/{name}").json()["messages"]]


def pin(page, button, name, unit=""):
    page.click(button)
    page.wait("#pin")
    page.fill("#pin-name", name)
    page.fill("#pin-unit", unit)
    page.check()
    page.click("#pin-save")


@pytest.mark.ci
def test_values_and_charts_are_pinned_named_and_ordered(cluster):
    """Broken if a board is not a retained message that other brokers show, or an edit hits another item or undoes another browser's."""
    here, there = cluster.make(2)
    here.publish("hall", '{"temperature":21.456,"door":"open"}')
    with Page(here.url("/#topic/hall")) as page:
        for button, name, unit in (("[aria-label='Pin temperature']", "Hall", "°C"), ("[aria-label='Pin door']", HOSTILE, ""), ("#topic-pin", "Curve", "K")):
            pin(page, button, name, unit)
            page("await page.locator('#pin').waitFor({state: 'hidden'})")
        page.click("nav >> text=Overview")
        page.wait("#pinned .tile:has-text('Hall')", "21.46°C")
        page.wait("#pinned .legend", "21.46 K")
        wait_for(lambda: [len(items) for items in items_of(there)] == [3], what="the board at the other broker")

        page.go(there.url("/#boards"))
        page.click("#board-edit")
        page.click("[aria-label='Move earlier: Curve']")
        page.wait(".tile:nth-child(2)", "Curve")
        page.click("[aria-label='Rename: Hall']")
        save_board(there, "home", [{"topic": "new", "mine": 1}, *items_of(there)[0]])
        page.fill("#pin-name", "Entrance")
        page.click("#pin-save")
        page.wait(".tile", "Entrance")
        assert page.texts(".tile h2") == ["new", "Entrance", "Curve", HOSTILE] and page.texts("img") == []
        page.check()
        page.click("[aria-label='Remove: Curve']")
        page.wait(".tile:nth-child(3)", HOSTILE)
        page.click("#toast >> text=Undo")
        page.wait(".tile:nth-child(3)", "Curve")
        assert items_of(there)[0][:2] == [{"topic": "new", "mine": 1}, {"name": "Entrance", "unit": "°C", "topic": "hall", "field": "temperature"}]
        page("page.once('dialog', dialog => dialog.accept()); await page.click('#board-remove')")
        page.wait("#board-note", "This board is empty")
        assert items_of(there) == []


@pytest.mark.long
def test_a_wall_display_stays_live(broker):
    """Broken if values, charts or the board itself stand still, also after a crash, or if old values look current meanwhile."""
    broker.publish("t", "5")
    chart = {"series": [{"topic": "t"}], "since": "1h"}
    save_board(broker, "wall", [{"name": "Now", "topic": "t", "unit": "W"}, chart, {**chart, "name": "Twin"}])
    with Page(broker.url("/#boards/wall?wall=1"), **PHONE) as page:
        page.wait(".reading", "5W")
        assert page("return page.isHidden('header nav')")
        broker.publish("t", "6")
        page.wait(".reading", "6W")
        page.wait(".legend b", "6")
        page("await page.locator('.plot svg').first().tap()")
        assert page("return page.locator('.marker').evaluateAll(all => all.map(e => e.width.baseVal.value > 0))") == [True, True]
        page.check()
        broker.kill()
        page.wait("#state", "No broker answers")
        broker.start()
        broker.publish("t", "7")
        page.wait(".reading", "7W")
        save_board(broker, "wall", [{"name": "Later", "topic": "t"}])
        page.wait(".tile:only-child", "Later")


@pytest.mark.long
def test_a_bad_board_is_reported_and_not_run(broker):
    """Broken if a malformed or huge board breaks the page, causes requests, or is overwritten by a pin."""
    chart = {"series": [{"topic": "t"}]}
    cases = [("{", "not JSON"), (b"\xff", "not JSON"), ("null", "no list"), ("[" * 30000, "not JSON"), ("x" * 70000, "larger than"), ("x" * (8 << 20), "larger than"),
             ([None], "item 1 needs a “topic”"), ([{"topic": "a/#"}], "without + or #"), ([chart, {"topic": "t", "name": {}}], "item 2 has a “name”"),
             ([{"topic": "\ud800"}], "needs a “topic”"), ([{"topic": "t", "field": 1}], "“field”"), ([{"series": "t"}], "1 to 16"),
             ([{"series": [{"topic": "t", "as": "constructor"}]}], "“as”"), ([{**chart, "since": "9999y"}], "no range of time"),
             ([chart] * 101, "more than 100 items"), ([{"series": [{"topic": "t"}] * 16}] * 13, "more than 200 series")]
    for i, (board, _) in enumerate(cases):
        broker.publish(f"$boards/{i}", json.dumps({"items": board}) if isinstance(board, list) else board, headers=RETAIN)
    broker.publish("$boards/home", "{", headers=RETAIN)
    broker.publish("t", "1")
    with Page(broker.url("/")) as page:
        page.wait("#pinned .warning", "The board “home” cannot be shown")
        page("globalThis.asked = []; page.on('request', request => asked.push(request.url()))")
        for i, (_, words) in enumerate(cases):
            page.go(f"#boards/{i}")
            page.wait(f"#boards .warning:has-text('“{i}”')", words)
        page.check()
        assert page.texts(".tile") == [] and [url for url in page("return asked") if "/series/" in url] == []
        page.go("#topic/t")
        pin(page, "[aria-label='Pin value']", "T")
        page.wait("#pin-problem", "not JSON")
    assert broker.http("GET", "/latest/$boards/home").body == b"{"


@pytest.mark.long
def test_rights_apply_to_boards(broker):
    """Broken if a board shows a topic that the user may not read, or a refused change looks saved."""
    broker.publish("open", "1")
    broker.publish("secret", "737")
    save_board(broker, "home", [{"topic": "open"}])
    save_board(broker, "guest", [{"topic": "open"}, {"topic": "secret"}, {"series": [{"topic": "secret"}]}])
    add_user(broker, "guest", subscribe=["open", "$boards/%u"])
    add_user(broker, "anonymous")
    with Page(broker.url("/")) as page:
        sign_in(page, "guest")
        page.wait("#pinned .tile:nth-child(1)", "1")
        page.wait("#pinned .tile:nth-child(2)", "No message that you may read")
        page.wait("#pinned .tile:nth-child(3)", "No message that you may read")
        assert page.texts("#pinned .tile h2") == ["open", "–", "–"]
        assert "737" not in page.text("#pinned .tiles")
        page.click("#pinned-edit")
        page.click("#board-edit")
        page.click("[aria-label='Remove: open']")
        page.wait("#boards .warning", "The board was not saved")
        page.go("#device/open")
        page.wait("#device-connection", "No message that you may read says")


@pytest.mark.long
def test_tiles_fill_their_rows_keep_their_units_and_fade(broker):
    """Broken if a row has a gap, a long number pushes its unit out, a word gets a unit, or an old value looks current."""
    publish_lines(broker, [announcement("Probe", "Level", "sensor", "probe", expire_after=1)])
    publish_all(broker, [("meter", "123456789012"), ("stat/lamp/POWER", "ON"), ("probe", "7")])
    values = [{"topic": "meter", "unit": "kWh per day"}, {"topic": "stat/lamp/POWER", "unit": "W"}, {"topic": "probe"}, *({"topic": f"t{i}"} for i in range(6))]
    save_board(broker, "home", values + [{"series": [{"topic": "meter"}], "name": str(i)} for i in range(3)])
    with Page(broker.url("/#boards/home?wall=1")) as page:
        page.wait(".tile.stale", "silent for")
        assert page.texts(".reading")[:3] == ["123,456,789,012kWh per day", "On", "7"] and len(page.texts(".tile.stale")) == 1
        for width, rows in ((1920, [5, 4, 3]), (1000, [5, 4, 2, 1]), (360, [2, 2, 2, 2, 1, 1, 1, 1])):
            page(f"await page.setViewportSize({{width: {width}, height: 1080}})")
            wait_for(lambda: page("""return page.locator('.tile').evaluateAll(tiles =>
                [...Map.groupBy(tiles, tile => tile.offsetTop).values()].map(row => row.length))""") == rows, 30, f"the rows {rows}")
            grid, tile, unit = (page.box(selector) for selector in (".tiles", ".tile >> nth=0", ".unit >> nth=0"))
            last = page.box(".tile >> nth=8")
            assert abs(last["x"] + last["width"] - grid["x"] - grid["width"]) < 1 and unit["x"] + unit["width"] < tile["x"] + tile["width"]
            page.check()
