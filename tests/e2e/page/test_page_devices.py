"""The devices that announce themselves with Home Assistant's discovery messages (docs/operation/PAGE.md), in a browser."""

import json
import subprocess

import pytest

from support import npm
from support.browser_page import Page
from support.cluster import clean_env
from support.house import HOSTILE, announcement, publish_all, publish_lines, save_board
from support.mixed_house import READ_CARDS

pytestmark = pytest.mark.long

# The component, its template and further keys, the body of its message, and what the card shows.
FORMS = {
    "Body": ("sensor", "", {"unit_of_measurement": "°F"}, 51.8, "51.8 °F"),
    "Path": ("sensor", "{{value_json['a:0']['pm2.5'].value}}", {}, {"a:0": {"pm2.5": {"value": 9}}}, "9"),
    "Index": (
        "sensor",
        "{{ value_json.get('l')[1] | float(0) | round(1) }}",
        {"unit_of_meas": "mV"},
        {"l": [1, 2950]},
        "2,950 mV",
    ),
    "Precise": ("sensor", "", {"sug_dsp_prc": 1}, 1234.56, "1,234.6"),
    "Factor": ("sensor", "{{ (float(value) * 1.5) | round(1) }}", {}, 4, "6"),
    "Scale": ("sensor", "{{ value_json.raw / 10 + 2 }}", {"unit_of_measurement": "L"}, {"raw": 50}, "7 L"),
    "If": ("switch", "{%- if value_json.runs -%} ON {%- else -%} OFF {%- endif -%}", {}, {"runs": True}, "On"),
    "Guard": ("sensor", "{% if 'g' in value_json %}{{ value_json.g / 2 }}{% endif %}", {}, {"g": 8}, "4"),
    "Inline": ("binary_sensor", "{{ 'OFF' if value_json.rpm == 0 else 'ON' }}", {}, {"rpm": 0}, "Off"),
    "Gate": (
        "binary_sensor",
        "{{ value_json.contact }}",
        {"dev_cla": "door", "pl_on": False, "pl_off": True},
        {"contact": True},
        "Closed",
    ),
    "Table": (
        "sensor",
        "{{ {0: 'cold', 1: 'very hot'}[value_json.mode] | default('?') }}",
        {},
        {"mode": 1},
        "very hot",
    ),
    "Lamp": ("light", None, {"schema": "json"}, {"state": "ON"}, "On"),
    "Filter": ("sensor", "", {"state_topic": "+/Filter"}, 40, "40"),
    "Serial": ("sensor", "{{ value_json.id }}", {}, {"id": 12345678901234567890}, "12345678901234567890"),
    "Unknown": ("sensor", "{{ value_json.n * (2 + 3) }}", {"unit_of_measurement": "W"}, {"n": 2}, "2"),
    "Hex": ("sensor", "{{ value | int(base=16) }}", {"unit_of_measurement": "W"}, 10, "10"),
}


def test_announcements_name_values_everywhere_and_bad_ones_hide_nothing(broker):
    """Broken if a form of template gives a wrong number or unit, a view guesses what a device has announced, or a hostile,
    malformed or huge announcement is run, causes a request, or hides another device."""
    publish_lines(
        broker,
        [
            {
                **announcement("Farm", name, component, f"farm/{name}", value_template=template, **keys),
                "retain": name != "Body",
            }
            for name, (component, template, keys, _, _) in FORMS.items()
        ],
    )
    publish_all(broker, [(f"farm/{name}", json.dumps(form[3])) for name, form in FORMS.items()])
    barn = {
        "~": "barn",
        "dev": {"ids": "b", "name": "Barn"},
        "stat_t": "~/state",
        "avty_t": "~/up",
        "cmps": {
            "a": {"p": "sensor", "dev_cla": "battery", "unit_of_meas": "%", "val_tpl": "{{ value_json.b }}"},
            "b": {
                "p": "sensor",
                "name": "Yield",
                "stat_cla": "total_increasing",
                "unit_of_meas": "kWh",
                "val_tpl": "{{ value_json.y }}",
            },
            "c": {
                "p": "number",
                "name": "Gap",
                "ent_cat": "config",
                "min": 0,
                "max": 90,
                "val_tpl": "{{ value_json.g }}",
            },
        },
        "padding": " " * 200_000,
    }
    link = "http://127.0.0.1:1/fetched"
    evil = {
        "name": HOSTILE,
        "unit_of_measurement": HOSTILE,
        "state_topic": "evil",
        "entity_picture": link,
        "__proto__": {"x": 1},
        "device": {
            "identifiers": ["__proto__"],
            "name": HOSTILE + "\ud800\u202e" + "x" * 9999,
            "model": {},
            "configuration_url": link,
        },
        "value_template": "{{ ''.constructor.constructor('alert(1)')() }}" + "{{'(" * 9999,
        "availability": [None, 1, {"topic": "a/#/b"}],
    }
    rejected = [
        "{",
        "null",
        "[]",
        "[" * 100_000,
        "x" * (4 << 20),
        *(
            json.dumps({"state_topic": topic})
            for topic in (7, "a\0", "\ud800", "a+", "#/a", "$hearsay/x", "é" * 300, "/" * 40)
        ),
    ]
    publish_all(
        broker,
        [
            ("homeassistant/device/barn/config", json.dumps(barn)),
            ("barn/state", '{"b":3,"y":7.5,"g":15}'),
            ("barn/up", "offline"),
            ("homeassistant/sensor/evil/config", json.dumps(evil)),
            ("evil", HOSTILE),
            ("homeassistant/number/limits/config", '{"min":0,"max":4711}'),
            ("homeassistant/device/many/config", json.dumps({"cmps": dict.fromkeys(range(9000), 0)})),
            *((f"homeassistant/sensor/bad{i}/config", body) for i, body in enumerate(rejected)),
        ],
    )
    broker.publish("homeassistant/sensor/binary/config", b"\xff")
    save_board(broker, "home", [{"topic": "farm/Gate", "field": "contact"}, {"topic": "farm/Scale", "field": "raw"}])

    with Page(broker.url("/#clients")) as page:
        page("globalThis.asked = []; page.on('request', request => asked.push(request.url()))")
        page.click("nav >> text=Devices")
        page.wait("#devices-rejected", f"{len(rejected) + 2} announcements cannot be used")
        page.click(".device summary")
        page.wait(".device details", "15")
        page("await page.locator('.device:has-text(\"Farm\") summary').click()")
        page.wait(".device:has-text('Farm') details .rows a")
        cards = page(READ_CARDS)
        assert cards["Farm"] == {name + "raw" * (name in ("Unknown", "Hex")): form[4] for name, form in FORMS.items()}
        assert cards["Barn"] == {"Yield": "7.5 kWh", "Battery": "3 %", "Gap": "15"}
        assert [values for name, values in cards.items() if name.startswith(HOSTILE)] == [{HOSTILE + "raw": HOSTILE}]
        page.wait(".device.trouble.stale:first-child h2", "Barn")
        assert page.texts("img") == []
        assert page.text("#devices-note") == ""
        page.click("#devices-rejected summary")
        page.check()
        page.fill("#find-device", "yield")
        page.wait(".device:only-child h2", "Barn")
        page.click(".device >> text=Yield")
        page.wait("#chart-name", "Barn › Yield")
        page.wait(".legend .as-meter", "kWh")
        page.wait("#chart-plot", "increase per month")
        page.click("#chart-range >> text=7 days")
        page.wait("#chart-plot", "increase per day")

        page.go("#charts?topic=farm/Scale&field=raw&topic=farm/Gate&field=contact")
        page.wait(".legend li:has-text('Farm › Scale')", "7 L")
        page.wait(".legend li:has-text('Farm › Gate')", "Closed")
        assert "open for 0 %" in page.text(".legend") and page("return page.getAttribute('.plot .on', 'd')") == ""
        page.fill("#find-series", "barn yield")
        page.wait("#series-found li:only-child", "7.5 kWh")
        page.fill("#find-series", "limits max")
        page.wait("#series-note", "No series matches")
        page.go("#topic/farm/Gate")
        page.wait("#topic-value .meaning", "Closed")
        page.go("#topic/homeassistant/number/limits/config")
        page.wait("#topic-value", "4711")
        assert page.texts("#topic-value button") == []
        page.go("#overview")
        page.wait("#card-devices li:has-text('Barn')", "Battery: 3 %")
        page.wait(".tile:has-text('Farm › Gate') .reading", "Closed")
        page.wait(".tile:has-text('Farm › Scale') .reading", "7L")

        page.go("#devices")
        publish_all(broker, [("homeassistant/device/barn/config", "")])
        publish_lines(broker, [announcement("Shed", "Later", "sensor", "farm/Body")])
        page.wait(".device:has-text('Shed')", "51.8")
        assert "Barn" not in page(READ_CARDS)
        assert [url for url in page("return asked") if not url.startswith(broker.url("/"))] == []


def announce_with_zigbee2mqtt(broker, *words):
    done = subprocess.run(
        ["node", "announce.mjs", *words],
        cwd=npm.install("zigbee2mqtt"),
        env=clean_env(),
        capture_output=True,
        text=True,
        timeout=300,
    )
    assert done.returncode == 0, done.stderr
    lines = [json.loads(line) for line in done.stdout.splitlines()]
    publish_lines(broker, lines)
    return lines


def test_the_announcements_of_zigbee2mqtt(broker):
    """Broken if the real Zigbee2MQTT's devices lack a name, a unit or a word, or if one of its announcements is refused."""
    states = {
        "Door=MCCGQ11LM": {"contact": False, "battery": 91},
        "Plug=ZNCZ04LM": {"state": "ON", "power": 41.5, "energy": 12.25},
        "Lamp=LED1545G12": {"state": "OFF"},
        "Leak=SJCGQ11LM": {"water_leak": True},
        "Blind=E1757": {"state": "CLOSE", "position": 0},
        "Radiator=SPZB0001": {"local_temperature": 19.5, "occupied_heating_setpoint": 21, "running_state": "heat"},
    }
    announce_with_zigbee2mqtt(broker, *states)
    publish_all(
        broker,
        [(f"zigbee2mqtt/{name.split('=')[0]}", json.dumps(state)) for name, state in states.items()]
        + [
            ("zigbee2mqtt/bridge/state", '{"state":"online"}'),
            ("zigbee2mqtt/Lamp/availability", '{"state":"offline"}'),
        ],
    )
    with Page(broker.url("/#devices")) as page:
        page.wait(".device")
        assert {
            name: {key: shown for key, shown in values.items() if shown != "–"}
            for name, values in page(READ_CARDS).items()
        } == {
            "Door": {"Door": "Open", "Battery": "91 %"},
            "Plug": {"State": "On", "Power": "41.5 W", "Energy": "12.25 kWh"},
            "Lamp": {"Light": "Off"},
            "Leak": {"Moisture": "Wet"},
            "Blind": {"State": "Closed", "Position": "0 %"},
            "Radiator": {"Temperature": "19.5 °C", "Set point": "21 °C", "Activity": "heating"},
        }
        assert page.texts(".device.trouble h2") == ["Leak"] and page.texts(".device.stale h2") == ["Lamp"]
        page.check()

        # With this many, the page begins with the retained messages, of which the first is outdated.
        [first, *_] = announce_with_zigbee2mqtt(broker, "--every", "20")
        publish_lines(
            broker, [{**announcement("Newer", "Power", "sensor", "t"), "topic": first["topic"], "retain": False}]
        )
        page("await page.reload()")
        page.wait(".device:nth-child(200)", timeout=60)
        page.wait(".device h2", "Newer", timeout=60)
        values, raw, rejected = page(
            """return page.evaluate(async () => {
            const {devices, rejected} = await import('/page/directory.js'), values = devices.flatMap(device => device.values);
            return [values.length, values.filter(value => value.isRaw).length, rejected] })"""
        )
        assert values > 1000 and raw < values / 200 and rejected == []
