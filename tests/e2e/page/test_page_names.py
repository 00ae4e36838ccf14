"""The devices of all makers, the owner's names, and the search (docs/operation/PAGE.md), in a browser."""

import json

import pytest

from support import mixed_house, mqtt
from support.browser_page import PHONE, Page, sign_in
from support.cluster import wait_for
from support.house import HOSTILE, add_user, announcement, publish_lines, save_board
from support.mixed_house import READ_CARDS, retain, write

STATISTICS = ["--statistics", "10y", "--readings", "10y"]


def read_names(broker):
    return {
        one["topic"]: json.loads(one["body"]) for one in broker.http("GET", "/retained/$names/%23").json()["messages"]
    }


def wait_for_series(broker, topic):
    wait_for(lambda: broker.http("GET", f"/series?filter={topic}").json()["series"], 60, "the statistics")


@pytest.mark.ci
def test_devices_lists_the_whole_house(cluster):
    """Broken if a maker's device is missing or looks better than it is, or a command or a sample counts as a reading."""
    [broker] = cluster.make(1, args=STATISTICS)
    mixed_house.fill(broker)
    with Page(broker.url("/#devices")) as page:
        page.wait(".device")
        assert page(READ_CARDS) == mixed_house.CARDS
        names = "return page.locator('.device.%s h2').allTextContents()"
        urgent, low = ["Cistern", "gas", "Sink", "smoke"], ["Lock 2", "shellyht-0A0B0C", "shellyplusht-0d0e0f"]
        assert page(names % "trouble") == urgent + low
        assert page(names % "stale") == ["Chest", "Pool", "pump", "shed"]
        page.check()
        page.wait("#attention", "11 devices in trouble")
        page.go("#charts")
        page.fill("#find-series", "ds18b20")
        page.wait("#series-found li:only-child", "-2.5 °F · offline")
        page.fill("#find-series", "grid import")
        page.click("#series-found li:only-child label:has-text('700 kWh')")
        page.wait(".legend .as-meter", "Grid import")


@pytest.mark.long
def test_the_owner_names_a_device(cluster, tmp_path):
    """Broken if a view ignores a name or runs it, a device's page lacks a part, or names cannot be removed."""
    (tmp_path / "a.conf").write_text('[alarm "much"]\ntopic = sensors/gas\nwhen = value() > 5\n')
    [broker] = cluster.make(1, args=[*STATISTICS, "--config", str(tmp_path / "a.conf")])
    wait_for(lambda: broker.cluster()["connectors"][0]["state"] == "up", 30, "the alarm")
    flow = {"name": HOSTILE, "room": "Cellar", "fields": {"": {"name": "Flow"}}, "mine": 1}
    retain(broker, [("sensors/gas", 1200), ("z/flow", 3), ("$names/z/flow", flow)])
    save_board(broker, "home", [{"topic": "sensors/gas"}])
    with mqtt.Client(broker, "gas"), Page(broker.url("/#devices"), colorScheme="dark", **PHONE) as page:
        page.click("[aria-label='Name sensors/gas']")
        for selector, text in (
            ("#naming-name", HOSTILE),
            ("#naming-room", "Cellar"),
            ("#naming [name=name]", "Gas"),
            ("#naming [name=unit]", "m³"),
        ):
            page.fill(selector, text)
        page("await page.selectOption('#naming select', 'lifetime')")
        page.check()
        page.click("#naming-save")
        page.wait(".device:only-child", "m³")
        assert page(READ_CARDS) == {HOSTILE: {"Gas": "1,200 m³", "Flow": "3"}}
        gas = {"name": "Gas", "unit": "m³", "counter": "lifetime"}
        assert read_names(broker)["$names/sensors/gas"] == {"name": HOSTILE, "room": "Cellar", "fields": {"": gas}}
        page.go("#boards/home")
        page.wait(".tile:has-text('› Gas')", "1,200m³")
        page.go("#devices")
        page.click("#devices h2 a")
        page.wait("#device-alarms .bad", "much")
        page.wait("#device-connection", "connected from")
        page.wait("#device-charts .as-meter", "m³")
        assert page.text("#device-name") == HOSTILE and page.texts("img") == []
        page.check()
        page.click("#device-naming")
        page("await page.locator('#naming form').evaluate(form => form.reset())")
        page.click("#naming-save")
        page.wait("#device-name", "sensors/gas")
        assert page("return page.title()") == "sensors/gas – Hearsay"
        assert read_names(broker) == {"$names/z/flow": {"mine": 1}}


@pytest.mark.long
def test_the_dialog_keeps_what_another_user_has_saved(broker):
    """Broken if a dialog that was opened earlier erases a room or a unit that it has never shown."""
    retain(broker, [("shed", 4)])
    with Page(broker.url("/#devices")) as page:
        page.click("[aria-label='Name shed']")
        others = {"room": "Garden", "fields": {"": {"unit": "°C"}}}
        retain(broker, [("$names/shed", others)])
        page.fill("#naming-name", "Tool shed")
        page.click("#naming-save")
        page.wait(".device", "Tool shed")
    assert read_names(broker) == {"$names/shed": {"name": "Tool shed", **others}}


@pytest.mark.long
def test_names_follow_rights_and_bad_ones_hide_nothing(cluster):
    """Broken if a user learns the name of a topic that it may not read, or a malformed description breaks the list."""
    [broker] = cluster.make(1, args=STATISTICS)
    odd = {"toString": 1, "valueOf": 1}
    bad = [
        ("$names/open/a", "{"),
        ("$names/open/b", {"fields": {"": {"counter": "x"}}}),
        ("$names/open/d", {"fields": [None]}),
        ("open/bridge/devices", {}),
        ("tasmota/discovery/1/config", {"ft": "#", "tp": 1}),
    ]
    retain(
        broker,
        [
            *bad,
            ("open/a", 1),
            ("open/c", '{"__proto__":2,"\\ud800":3}'),
            ("$names/open/c", {"name": odd, "fields": {"__proto__": {"name": HOSTILE, "unit": odd}, "\ud800": None}}),
            (
                "open/2/bridge/devices",
                [
                    None,
                    {"friendly_name": "a/#", "definition": {}},
                    {
                        "friendly_name": HOSTILE,
                        "definition": {
                            "exposes": [None, {"property": "p", "access": odd}, mixed_house.expose("numeric", "q")]
                        },
                    },
                ],
            ),
            ("open/h/$description", {"name": odd, "root": "+", "nodes": 1}),
            ("open/h/n/p", 4),
            ("open/2/" + HOSTILE, {"q": 1}),
            ("tasmota/discovery/2/config", {"dn": "Lodger", "t": "x", "ft": "%prefix%/%topic%/"}),
            ("homeassistant/sensor/x/config", {"name": "Lodger", "stat_t": "private"}),
            ("private", 5),
            ("$names/private", {"name": "Lodger", "room": "Lodger", "fields": {"": {"name": "Lodger"}}}),
        ],
    )
    write(broker, ['W,domain=sensor,entity_id=x friendly_name_str="Lodger",value=1'])
    add_user(broker, "anonymous", subscribe=["open/#", "tasmota/#", "homeassistant/#", "$names/#"])
    with Page(broker.url("/#devices")) as page:
        page.wait("#devices-rejected", f"{len(bad)} announcements")
        assert page(READ_CARDS) == {
            "open/a": {"Value": "1"},
            "open/c": {HOSTILE: "2"},
            HOSTILE: {"Q": "1"},
            "open/h": {"P": "4"},
        }
        assert page.text("#devices-note") == "" and page.texts("img") == []
        page.go("#device/private")
        page.wait("#device-note", "No device that you may see")
        page.go("#device/open/a")
        page.click("#device-naming")
        page.fill("#naming-name", "Mine")
        page.click("#naming-save")
        page.wait("#naming-problem", "could not be saved")
        assert "Lodger" not in page("return page.content()") and page("return complaints") == []


@pytest.mark.long
def test_the_rules_of_home_assistant(broker):
    """Broken if availability, off_delay or a removed component is judged differently than in Home Assistant, or if
    naming a device also names the others on its topic."""
    wills = [{"topic": "down"}, {"topic": "up"}, {"topic": "odd"}]

    def sensor(device, name="N", component="sensor", **keys):
        return announcement(device, name, component, "hub", val_tpl=f"{{{{value_json.{device}{name}}}}}", **keys)

    publish_lines(
        broker,
        [
            sensor("Latest", availability=wills),
            sensor("Later", availability=[*wills, {"topic": "last"}]),
            sensor("All", availability=wills, avty_mode="all"),
            sensor("Any", availability=[*wills, {"topic": "last"}], avty_mode="any"),
            sensor("Half", "A", avty_t="up"),
            sensor("Half", "B", avty_t="down"),
            sensor("Hall", "A", "binary_sensor", dev_cla="motion", off_dly=1),
            sensor("Hall", "B", "binary_sensor", dev_cla="motion", off_delay=9999),
        ],
    )
    barn = {
        "dev": {"ids": "b", "name": "Barn"},
        "stat_t": "barn",
        "cmps": {"a": {"p": "switch"}, "b": {"p": "sensor", "name": "Kept"}},
    }
    retain(broker, [("down", "offline"), ("up", "online"), ("last", "offline"), ("odd", "booting"), ("barn", 1)])
    retain(
        broker,
        [("hub", {"HalfA": 1, "HalfB": 2, "HallA": "ON", "HallB": "ON"}), ("homeassistant/device/b/config", barn)],
    )
    with Page(broker.url("/#devices")) as page:
        page.wait(".device", "Clear")
        assert page.texts(".device.stale h2") == ["All", "Later"]
        cards = page(READ_CARDS)
        assert [cards[name] for name in ("Half", "Hall", "Barn")] == [
            {"A": "1", "B": "offline"},
            {"A": "Clear", "B": "Detected"},
            {"Kept": "1"},
        ]
        page.click("[aria-label='Name Hall']")
        page.fill("#naming-name", "Porch")
        page.click("#naming-save")
        page.click(".device a:text-is('Porch')")
        page.wait("#device-values", "Detected")
        assert set(page(READ_CARDS)) ^ set(cards) == {"Hall", "Porch"}


@pytest.mark.long
def test_written_series_are_found_among_many(cluster, tmp_path):
    """Broken if the search, Devices or `history --list` lacks written series that have no messages, or needs the right to #."""
    (tmp_path / "a.conf").write_text('[topic "$influx/home/#"]\nmessages = no\n')
    [broker] = cluster.make(1, args=[*STATISTICS, "--config", str(tmp_path / "a.conf")])
    fields = ",".join(f"f{i}={i}" for i in range(50))
    write(broker, [f"cpu{i % 2},host=h{i} {fields}" for i in range(1000)])
    write(broker, [*mixed_house.POINTS, 'zone,it\'s=a/"b" depth=7'])
    wait_for_series(broker, "$influx/home/autogen/zone/%23")
    assert "--topic '$influx/#'" in broker.cli("history", "--list").stderr
    add_user(broker, "reader", subscribe=["$influx/home/#"])
    add_user(broker, "anonymous")
    with Page(broker.url("/#charts")) as page:
        sign_in(page, "reader")
        for words, remark in ("zone depth", "7"), ("h777 f42", "42"), ("grid import", "700 kWh"):
            page.fill("#find-series", words)
            page.wait(f"#series-found li:first-child .note:text-is('{remark}')", timeout=60)
        page.go("#devices/lock")
        page.wait(".device.trouble", "9 %", timeout=60)
        page.wait("#devices-note", "of 1,005 topics are examined")
