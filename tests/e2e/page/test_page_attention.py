"""No view looks better than the house is, and the tabs fit its user (docs/operation/PAGE.md), in a browser."""

import json

import pytest

from support import mqtt
from support.browser_page import PHONE, Page
from support.cluster import free_ports, wait_for
from support.house import HOSTILE, add_user, announcement, login, publish_all, publish_lines, save_board
from support.mixed_house import retain

pytestmark = pytest.mark.long


def test_each_view_names_the_troubles(cluster, tmp_path):
    """Broken if a tile, a chart, a topic or the wall hides a trouble, or names one that its user may not see."""
    (tmp_path / "conf").write_text(
        "[alarm \"leak\"]\ntopic = floor/+\nwhen = value('wet') = 1\nmessage = text('say')\n"
    )
    broker = cluster.add(free_ports(1)[0], args=["--config", str(tmp_path / "conf")]).start()
    floods = [(f"floor/{i}", json.dumps({"wet": 1, "say": f"Water {i} {HOSTILE}"})) for i in range(12)]
    rooms = [("rooms/hall", '{"temperature":20,"battery":2}'), ("rooms/shed", '{"temperature":5}')]
    publish_all(broker, [*floods, *rooms, ("rooms/shed/availability", "offline")])
    hall, shed, both = ({"topic": f"rooms/{name}", "field": "temperature"} for name in ("hall", "shed", "+"))
    save_board(broker, "home", [hall, shed, {"series": [both]}])
    with Page(broker.url("/#boards/home?wall=1")) as page:
        page.wait("#wall-troubles .alarm-on:nth-child(12)", HOSTILE)
        page.wait("#wall-troubles li:has-text('hall')", "Battery: 2 %")
        page.wait(".tile:nth-child(1)", "Battery: 2 %")
        page.wait(".tile.stale:nth-child(2)", "offline for")
        page.wait(".tile.wide:not(.stale)", "shed · offline for")
        assert page.box(".tiles")["y"] < 450 and page.texts("img") == []
        page.check()
        page.go("#charts?topic=rooms/+&field=temperature&topic=floor/3&field=wet")
        for words in ("Battery: 2 %", "offline for", "Water 3"):
            page.wait("#chart-troubles", words)
        assert page.texts("#attention a") == ["12 alarms on", "2 devices in trouble"]
        page.go("#topic/rooms/shed")
        page.wait("#topic-troubles li:only-child", "offline for")
        broker.publish("rooms/shed/availability", "online")
        page.wait("#attention", "1 device in trouble")
        with mqtt.Wire(broker) as wire:
            wire.connect(b"shed")
        page.go("#boards/home?wall=1")
        page.wait("#wall-troubles li:has-text('rooms/shed')", "connection lost")
        page.wait(".tile.stale:nth-child(2)", "offline for")

        add_user(broker, "guest", subscribe=["floor/3", "$alarms/leak/floor/3", "$boards/#"])
        add_user(broker, "anonymous")
        page.go("#boards/home?wall=1")
        page.wait("#wall-troubles", "The alarms could not be checked")
        page.fill("#login-user", "guest")
        page.fill("#login-secret", "guest-secret")
        page("await page.keyboard.press('Enter')")
        page.wait("#wall-troubles li:only-child", "Water 3")


@pytest.mark.parametrize("statistics", ["0", "1y"])
def test_no_alert_is_hidden(cluster, statistics):
    """Broken if a partial message, an owner's unit or a full wall hides an alert, or a dead sensor looks healthy."""
    [broker] = cluster.make(1, args=["--statistics", statistics])
    publish_lines(
        broker,
        [
            announcement("Loft", "Loft", "binary_sensor", "loft", dev_cla="smoke", val_tpl="{{value_json.s}}"),
            announcement("Odd", "Smoke", "binary_sensor", "odd", dev_cla="smoke", val_tpl="{{f(value_json.s)}}"),
            announcement("Tub", "Leak", "binary_sensor", "tub", dev_cla="moisture"),
        ],
    )
    leaks = [{"water_leak": True, "battery": 3}, {"linkquality": 3}]
    retain(
        broker,
        [
            *((f"zigbee2mqtt/leak{i}", body) for i in range(6) for body in leaks),
            *(("loft", body) for body in [{"s": "ON"}, *[{"rssi": 1}] * 60]),
            ("tele/zb/SENSOR", {"ZbReceived": {"0x1": {"Water": 1}}}),
            ("tele/zb/SENSOR", {"ZbReceived": {"0x2": {"Humidity": 40}}}),
            ("tub", "unavailable"),
            ("tele/frz/SENSOR", {"DS18B20": {"Temperature": None}}),
            ("zigbee2mqtt/tuya", {"battery_state": "low"}),
            ("yard", {"battery": 4, "temperature_C": 4}),
            ("$names/yard", {"fields": {"battery": {"name": "Akku", "unit": "Prozent"}}}),
            ("homie/5/a/$description", {"name": "A"}),
            ("homie/5/a/$alert/battery", "Nearly empty"),
        ],
    )
    with Page(broker.url("/#boards/home?wall=1")) as page:
        page.wait("#wall-troubles .alarm-on:nth-child(8) + li", "5 more devices")
        page.go("#overview")
        page.wait("#unchecked", "The template of “Odd”")
        page.click("#card-devices button")
        for words in ("Battery: 3 %", "Smoke: Detected", "Leak: no reading", "Temperature: no reading", "4 Prozent"):
            page.wait("#card-devices", words)
        retain(broker, [("loft", {"s": "OFF"}), ("loft", {"rssi": 1})])
        page.go("#devices")
        page.wait(".device:has-text('yard')", "Temperature4 °C")
        assert page.texts(".device.absent h2") == ["frz", "Odd", "Tub"]
        page.wait(".device:has-text('Loft')", "Clear")


@pytest.mark.parametrize("statistics", ["0", "1y"])
def test_an_alert_behind_many_partial_messages(cluster, statistics):
    """Broken if the search for an alert gives up silently, or finds an alert that has ended."""
    [broker] = cluster.make(1, args=["--statistics", statistics])

    def bury(topic, *bodies):
        for part in [*([body] for body in bodies), [{"rssi": -60}] * 550, [{"rssi": -61}] * 550]:
            publish_all(broker, [(topic, json.dumps(body)) for body in part])

    keys = {"dev_cla": "smoke", "val_tpl": "{{value_json.s}}"}
    publish_lines(broker, [announcement("Loft", "Smoke", "binary_sensor", "loft", **keys)])
    bury("loft", {"s": "OFF"}, {"s": "ON"})
    bury("yard", {"battery": 90}, {"battery": 4})
    bury("shed", {"battery": 5}, {"battery": 100})
    bury("tele/zb/SENSOR", {"ZbReceived": {"0x1": {"Water": 1}}})
    for name, is_on_mains in (("hall", False), ("desk", True)):
        power = {"battery": {"percent": 2}, "external": {"present": is_on_mains}}
        bury(f"{name}/events/rpc", {"params": {"devicepower:0": power}})
    with Page(broker.url("/")) as page:

        def expect(*names):
            wait_for(lambda: sorted(page.texts("#card-devices li a")) == list(names), 90, f"the devices {names}")

        expect("Loft", "hall", "yard", "zb")
        for words in ("Smoke: Detected", "Battery: 4 %", "Battery: 2 %", "Wet"):
            page.wait("#card-devices", words)
        assert page.text("#card-devices .count") == "4" and page.text("#unchecked") == ""
        bury("yard", {"battery": 99})
        bury("shed", {"battery": 1})
        expect("Loft", "hall", "shed", "zb")

        # No series has these words.
        bury("den", {"s": "fire"})
        publish_lines(broker, [announcement("Den", "S", "binary_sensor", "den", pl_on="fire", pl_off="calm", **keys)])
        page("await page.reload()")
        page.wait("#unchecked", "has left out 1 topic", timeout=60)
        broker.publish("den", '{"s":"calm"}')
        wait_for(lambda: page.text("#unchecked") == "", 90, "a complete search")


def test_a_partial_look_is_not_all_right(cluster, tmp_path):
    """Broken if the overview reassures its reader although an alarm is blind, or an unread will says "offline"."""
    (tmp_path / "conf").write_text('[alarm "warm"]\ntopic = probe\nwhen = value() > 5\n')
    [broker] = cluster.make(1, args=["--config", str(tmp_path / "conf")])
    wait_for(lambda: broker.cluster()["connectors"][0]["state"] == "up", 30, "the alarm")
    broker.publish("probe", "nan")
    for first in range(0, 10001, 500):
        publish_all(broker, [(f"d{i}/LWT", "Online" if i else "Offline") for i in range(first, first + 500)])
    with Page(broker.url("/")) as page:
        for words in ("has left out 5,500 topics", "Only 10,000 of 10,501 topics", "“warm” gets no usable value"):
            page.wait("#unchecked", words, timeout=60)
        page.wait("#verdict", "Not everything could be checked")


@pytest.mark.parametrize(
    "rights", [{"role": "viewer", "deny_subscribe": ["cellar/#"]}, {"subscribe": ["hall/#"]}], ids=["viewer", "user"]
)
def test_a_restricted_user_is_not_reassured(broker, rights):
    """Broken if a denied topic counts as checked, or the user's visit looks like a refused device."""
    retain(broker, [("cellar/probe", {"water_leak": True}), ("hall/probe", {"temperature": 20})])
    add_user(broker, "kid", **rights)
    with Page(broker.url("/"), extraHTTPHeaders=login("kid", "kid-secret")) as page:
        page.wait("#verdict", "No problems in what you may see")
        page.go("#device/hall/probe")
        page.wait("#device-charts .legend", "20")
    assert broker.http("GET", "/refusals").json()["refusals"] == []


def test_a_bridge_does_not_vouch_for_its_devices(broker):
    """Broken if a Zigbee device without a will is online merely because Zigbee2MQTT is."""
    retain(broker, [("zigbee2mqtt/bridge/state", {"state": "online"}), ("zigbee2mqtt/hall", {"temperature": 20})])
    with Page(broker.url("/#device/zigbee2mqtt/hall")) as page:
        page.wait("#device-connection", "does not report whether it is online")
        retain(broker, [("zigbee2mqtt/bridge/state", {"state": "offline"})])
        page.wait("#device-connection", "Offline for")


def test_the_tabs_follow_the_contents(broker):
    """Broken if a family gets a programmer's tabs or the reverse, or if a view without a tab cannot be reached."""

    def expect(*tabs):
        wait_for(lambda: page.texts("#tabs a") == ["Overview", *tabs], 60, f"the tabs {tabs}")

    assert broker.http("POST", "/groups/mail?topic=jobs", b"").status < 300
    broker.publish("jobs", '{"size":3}')
    with Page(broker.url("/#history"), **PHONE) as page:
        expect("Topics", "Work groups", "History")
        assert broker.http("DELETE", "/groups/mail").status < 300
        publish_lines(broker, [announcement("Freezer", "Temperature", "sensor", "freezer")])
        save_board(broker, "home", [])
        page.go("/")
        expect("Boards", "Devices", "Alarms", "Charts")
        page.click("#more-views summary")
        assert page.texts("#more-views a") == ["Topics", "Work groups", "History", "Clients", "Users", "System"]
        page.check()
        page.click("#more-views >> text=System")
        page.wait("#tabs [aria-current]", "System")


def test_a_client_is_not_called_a_device(broker):
    """Broken if the header speaks of devices where there are none."""
    with mqtt.Wire(broker) as wire:
        wire.connect(b"shop")
    with Page(broker.url("/#history")) as page:
        page.wait("#attention", "1 client in trouble")
