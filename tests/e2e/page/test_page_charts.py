"""The page's charts (docs/operation/PAGE.md), in a browser."""

import datetime
import json
import urllib.parse
import zoneinfo

import pytest

from support import charts, house
from support.browser_page import Page, save_table
from support.deferred import LONG_INTERVAL, defer, on_disk, use_up_commits
from support.house import HOSTILE, publish_all

STATISTICS = ["--statistics", "10y"]


@pytest.mark.ci
def test_the_chart_of_a_topic(cluster, tmp_path):
    """Broken if a chart shows another range than was chosen, or misses or repeats a new value."""

    def reading(power):
        return [("plug", json.dumps({"ENERGY": {"Factor": 1, "Power": power}}))]

    def wait_legend(last, low, high, count):
        page.wait(f".legend li:has(b:text-is('{last} W')):has-text('min {low} ·'):has-text('max {high}')", f"{count} reading")

    broker = house.start_in_the_past(cluster, tmp_path, [100, 18, 12, 6, 0.5], reading)
    with Page(broker.url("/#topic/plug"), timezoneId="Asia/Kolkata") as page:
        wait_legend(0.5, 0.5, 100, 4)  # a range begins with the value before it
        page.click("#topic .spans >> text=7 days")
        wait_legend(0.5, 0.5, 100, 5)
        page.click("#topic .spans >> text=1 hour")
        wait_legend(0.5, 0.5, 6, 1)
        publish_all(broker, reading(-3))
        wait_legend(-3, -3, 6, 2)
        publish_all(broker, reading(1) * 1500 + reading(7))
        wait_legend(7, -3, 7, "1,503")
        page.click("#topic .spans >> text=24 hours")
        page.wait(".legend", "max 100")
        page("""const {x, y, width} = await page.locator('.plot svg').boundingBox();
                await page.mouse.move(x + 0.4 * width, y + 50); await page.mouse.down();
                await page.mouse.move(x + 0.9 * width, y + 50); await page.mouse.up(); await page.mouse.move(0, 0)""")
        wait_legend(6, 6, 18, 2)
        page.click("#topic .range button")  # the form has the same range in local time
        page("await page.mouse.move(0, 0); await page.reload()")
        wait_legend(6, 6, 18, 2)
        page.wait("#topic-log .body")
        assert page.texts("#topic-log .body") == [reading(n)[0][1] for n in (6, 12)]
        page.check()
        for query, words in (("field=Powr", "These fields have some: ENERGY.Factor, ENERGY.Power"),
                             ("since=1h&until=2h", "ends before it begins"), ("since=soon", "“soon” is not a time")):
            page.go("#topic/plug?" + query)
            page.wait(".plot", words)
        assert page("return complaints") == []


@pytest.mark.ci
def test_enter_adds_its_own_result_if_another_search_begins(cluster):
    """Broken if Enter adds nothing, or the result of an earlier search, while the broker is slow to answer."""
    [broker] = cluster.make(1, args=STATISTICS)
    charts.publish(broker, [("home/room", {"temperature": 20, "humidity": 50}, charts.midnight(1))])
    with Page(broker.url("/#charts")) as page:
        page.fill("#find-series", "temp")
        page.wait("#series-found li:only-child", "Temperature")
        page("""await page.route('**/*', route => setTimeout(() => route.continue().catch(() => {}), 1000));
                await page.fill('#find-series', 'humid');
                await page.keyboard.press('Enter');
                await page.keyboard.type('i')""")
        page.wait("#chart-sources li")
        assert page.texts("#chart-sources li > span") == ["home/room › Humidity"]


@pytest.mark.long
def test_series_are_found_overlaid_and_saved(cluster):
    """Broken if a series is missing or unnamed, the cursor skips one, the URL loses one, or a spreadsheet would run a name."""
    [broker] = cluster.make(1, args=STATISTICS)
    start, odd = charts.midnight(2), f"=1+1,@{HOSTILE}".replace("+", "-")
    for hour in range(24):
        at = start + 3600 * hour
        charts.publish(broker, [("home/room 3", {"temperature": 20, "humidity": 50}, at), ("home/room 3", {"temperature": 22}, at + 1),
                                ("home/room 30", {"temperature": 17.5}, at), (odd, "OPEN" if hour < 6 else "CLOSED", at)])
    with Page(broker.url("/#charts"), timezoneId="UTC", locale="de-DE") as page:
        for words in ("room 3 temp", "room 30", "humid", "onerror"):
            page.fill("#find-series", words)
            page("await page.keyboard.press('Enter')")
            page.wait("#chart-sources li", words[:4] if words != "room 30" else words)
        page.click("#charts .spans >> text=7 days")
        page("await page.reload()")
        page.wait(".legend li:nth-child(4)", odd)
        assert page.texts(".legend a") == ["home/room 3 › Temperature", "home/room 30 › Temperature", "home/room 3 › Humidity", odd]
        assert page.texts(".legend b") == ["22°", "17.5°", "50 %", "Closed"]
        assert page("return page.locator('.plot .band').first().evaluate(e => e.getBBox().height)") > 20
        assert page("return page.locator('.plot .on').evaluate(e => e.getBBox().width)") > 10
        page("const on = await page.locator('.plot .on').boundingBox(); await page.mouse.move(on.x + on.width / 2, on.y)")
        assert page.texts(".legend b") == ["22°", "17.5°", "50 %", "Open"] and page.texts("img") == []
        page.check()
        titles, first, *_ = save_table(page, ";")
        assert titles[1:4] == ["home/room 3#temperature", "home/room 3#temperature min", "home/room 3#temperature max"]
        assert titles[-1] == "'" + odd.replace(",@", ",'@")
        assert first == [charts.iso(start)[:19].replace("T", " "), "21,998889", "20", "22", *["17,5"] * 3, *["50"] * 3, "1"]

        page.go("#topic/home/+?field=temperature&since=7d")
        page.wait(".legend li:nth-child(2):last-child")
        page("await page.hover('.legend li'); await page.setViewportSize({width: 1300, height: 900}); await page.hover('.legend li')")
        page.wait(".dimmed .color-0.lit")
        assert page.texts(".legend a") == ["home/room 3", "home/room 30"]


@pytest.mark.long
def test_a_meter_has_a_bar_for_each_local_day(cluster):
    """Broken if days follow UTC or ignore summer time, the first day lacks its start, or a reset of the meter loses energy."""
    [broker] = cluster.make(1, args=STATISTICS)
    zone = zoneinfo.ZoneInfo("America/New_York")
    year = datetime.datetime.now(zone).year - 1
    first, reset, end = (int(datetime.datetime(*day, tzinfo=zone).timestamp()) for day in ((year - 1, 12, 20), (year, 6, 1, 12), (year + 1, 1, 1)))
    # The meter counts one for each hour. At the reset, it has one reading before and one after.
    readings = [(at + 1800, (at - (first if at < reset else reset)) // 3600 + 1) for at in range(first, end, 3600)] + [(reset, 0)]
    charts.import_text(broker, "time,energy\n" + "".join(f"{charts.iso(at)},{value}\n" for at, value in readings), "--topic", "house")
    with Page(broker.url("/#charts"), timezoneId=zone.key) as page:
        page.click("#series-found label:has-text('house')")
        page.click(f"#charts .spans >> text={year}")
        page.wait(".plot", "increase per day")
        titles, *rows = save_table(page)
        assert titles == ["time", "house#energy increase", "house#energy reading"]
        assert (rows[0][0], rows[-1][0]) == (f"{year}-01-01", f"{year}-12-31")
        assert [(row[0][5:7], row[1]) for row in rows if row[1] != "24"] == [("03", "23"), ("11", "25")]
        assert page.texts(".legend b") == [f"{24 * len(rows):,}"]
        page("await page.selectOption('#chart-sources select', 'line'); await page.reload()")
        page.wait(".plot .curve")
        page.click("#charts .spans >> text=5 years")
        page.wait(".caption", str((datetime.datetime.now(zone) - datetime.timedelta(days=5 * 365)).year))
        page.check()


@pytest.mark.long
def test_the_kind_of_a_counter(cluster, tmp_path):
    """Broken if a doubtful figure lacks its remedy, or if the menu, a board or an announcement does not set the kind."""
    (tmp_path / "own.conf").write_text('[topic "own"]\ncounter = restarting\n')
    [broker] = cluster.make(1, args=[*STATISTICS, "--config", str(tmp_path / "own.conf")])
    start, menu = charts.midnight(5), "'select[aria-label^=\"Kind of counter\"]'"
    levels = [*range(1000, 1024), *range(1024, 975, -1)]
    charts.publish(broker, [(topic, {"energy": level}, start + 3600 * i) for topic in ("grid", "own") for i, level in enumerate(levels)])
    charts.publish(broker, [("plug", {"power": 500 + i}, start + 60 * i) for i in range(200)])
    with Page(broker.url("/#charts?topic=grid&field=energy&since=7d"), timezoneId="UTC") as page:
        page.wait(".doubts", "looks like a net counter, which would give -24")
        page.check()
        page.click(".doubts a")
        page.wait(".legend b", "-24")
        assert page.text(".doubts") == "" and page(f"return page.inputValue({menu})") == "net"
        page.click("#chart-pin")
        page.click("#pin-save")
        page.click("#toast a")
        page.wait(".tile .legend b", "-24")

        page.go("#charts?topic=plug&field=power&as=energy&since=7d")
        page.wait(".doubts", "stale-after")

        for topic in "grid", "own":
            config = {"name": topic, "stat_t": topic, "val_tpl": "{{value_json.energy}}", "stat_cla": "total"}
            broker.http("POST", f"/topics/homeassistant/sensor/{topic}/config", json.dumps(config).encode(), {"Hearsay-Retain": "1"})
        page.go("#charts?topic=%2B&field=energy&since=7d")
        page("await page.reload()")
        page.wait("#charts .legend b", "-24", timeout=70)
        assert page.texts("#charts .legend b") == ["-24", "24"]  # a section wins over an announcement
        page(f"await page.selectOption({menu}, 'restarting'); await page.reload()")
        page.wait(".legend li:first-child b:text-is('24')")


@pytest.mark.long
def test_an_advance_across_a_rename_is_doubtful(cluster):
    """Broken if the chart of a renamed meter hides that its total lacks an advance, or names another remedy."""
    [broker] = cluster.make(1, args=STATISTICS)
    start = charts.midnight(5)
    charts.publish(broker, [("old" if i < 5 else "gas", {"energy": 100 + 3 * i}, start + 3600 * i) for i in range(10)])
    assert broker.http("POST", "/renames?from=old&to=gas").status == 200
    with Page(broker.url("/#charts?topic=gas&field=energy&since=7d"), timezoneId="UTC") as page:
        page.wait(".doubts", "a rename leaves out an advance of 3")
        assert "--same-meter" in page.text(".doubts")


@pytest.mark.long
def test_a_year_of_a_meter_has_twelve_months(cluster):
    """Broken if the bars of a range such as "1 year", and so their total, cover more than that range."""
    [broker] = cluster.make(1, args=STATISTICS)
    now = int(datetime.datetime.now().timestamp())
    readings = "".join(f"{charts.iso(now - ago * 43200)},{900 - ago}\n" for ago in range(900, -1, -1))
    charts.import_text(broker, "time,energy\n" + readings, "--topic", "house")
    with Page(broker.url("/#charts"), timezoneId="UTC") as page:
        for since, period, bars in (("1y", "month", 12), ("7d", "day", 7)):
            page.go(f"#charts?topic=house&field=energy&per={period}&since={since}")
            page.wait(".plot", f"increase per {period}")
            _, *rows = save_table(page)
            assert len(rows) == bars
            assert page.text(".caption").startswith(f"{int(rows[0][0][8:10] or 1)} ")


@pytest.mark.long
def test_yesterday_is_a_day_of_the_browser(cluster):
    """Broken if "Yesterday" begins at the broker's midnight, or has readings of other days."""
    [broker] = cluster.make(1, args=STATISTICS)
    zone = zoneinfo.ZoneInfo("Asia/Kathmandu")
    today = int(datetime.datetime.now(zone).replace(hour=0, minute=0, second=0, microsecond=0).timestamp())
    charts.publish(broker, [("t", "2", today - 86401), ("t", "3", today - 86400), ("t", "4", today - 1), ("t", "5", today)])
    with Page(broker.url("/#charts?topic=t"), timezoneId=zone.key) as page:
        page.click("#charts .spans >> text=Yesterday")
        page.wait(".legend", "min 3 · average 3 · max 4")
        _, first, *_, last = save_table(page)
        assert (first[0][11:], last[0][11:]) == ("00:00:00", "23:55:00")


@pytest.mark.long
def test_the_page_and_the_broker_find_the_same_numbers(cluster):
    """Broken if the page offers a chart for other fields than those that have one, with or without statistics."""
    plain = ("1.5", " 2\n", '"3"', '" 3"', "ON", "oFF", '"true"', "+4", ".5", "5.", "007", "1e3", "1e101", "NaN", "Infinity", "0x10",
             "1" * 64, "null", "", "21 C", "21.5 °C", "12km/h", "OPEN", "offline", "7\0", "007A", "1.2.3", "2026-01-02")
    cases = [(body, "") for body in plain] + [
        ('{"a.b":{"c[":[0,{"d":"7"}]}}', r"a\.b.c\[[1].d"), ('[{},[],{"x":false}]', "[2].x"), (r'{"\u00e4":1}', "ä"),
        ('{"a":1,"a":2}', "a"), ('{"a":1,', "a"), ('{"a":1e999}', "a"),
        *(('{"a":1,"b":' + "[" * depth + "1" + "]" * depth + "}", "a") for depth in (31, 32, 5000))]
    [broker] = cluster.make(1)
    publish_all(broker, [(f"t/{i}", body) for i, (body, _) in enumerate(cases)])
    for args in ([], STATISTICS):
        broker.args += args
        broker.restart()
        with Page(broker.url("/#clients")) as page:
            page.wait("#clients-note")
            found = page(f"""return page.evaluate(async cases => {{
                const {{numberAt}} = await import('/page/fields.js');
                return cases.map(one => numberAt(...one) ?? null) }}, {json.dumps(cases)})""")
        expected = []
        for i, (_, field) in enumerate(cases):
            series = broker.http("GET", f"/series/t/{i}" + (field and "?field=" + urllib.parse.quote(field))).json()["series"]
            expected.append(series[0]["points"][0]["last"] if series else None)
        assert [(case, ours, theirs) for case, ours, theirs in zip(cases, found, expected) if ours != theirs] == []


@pytest.mark.long
def test_an_open_chart_causes_no_commit(cluster):
    """Broken if a chart lacks QoS 0 messages that are not on disk yet, or makes the broker sync them."""
    [broker] = cluster.make(1, args=LONG_INTERVAL)
    cluster.wait_coordinator(broker)
    use_up_commits(broker)
    broker.publish("t", "1")
    defer(broker, "2")
    with Page(broker.url("/#topic/t")) as page:
        page.wait(".legend li:has-text('max 2')", "2 readings")
        defer(broker, "3")
        page.wait(".legend li:has-text('max 3')", "3 readings")
        page.wait("#topic-log .body", "3")
        assert page.texts("#topic-log .body") == ["3", "2", "1"]
    assert on_disk(broker) == ["1"]
