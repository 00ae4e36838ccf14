"""A house with devices of each maker that the web UI knows, and what their cards have to show."""

import json
import time

from support.house import publish_lines


def expose(kind, name, **keys):
    return {"type": kind, "name": name, "property": name, "access": 1, **keys}


def notification(method, components):
    return {"src": "shelly", "method": method, "params": {"ts": 1767323045.5, **components}}


DOOR = [
    expose("binary", "contact", value_on=False, value_off=True),
    expose("numeric", "battery", unit="%", category="diagnostic"),
    expose("enum", "effect", access=2),
    {"type": "climate", "features": [expose("numeric", "local_temperature", unit="°C", label="Air")]},
]
TASMOTA = {"dn": "Chest", "md": "Sonoff TH", "mac": "0A0B0C0D0E0F", "t": "chest", "ofln": "Weg", "onln": "Da"}
TANK = {"name": "Cistern", "nodes": {"tank": {"properties": {"fill": {"name": "Water", "unit": "L"}}}}}
MESSAGES = [
    (
        "z2m/bridge/devices",
        [
            {"friendly_name": "Coordinator"},
            {"friendly_name": "Back door", "definition": {"vendor": "Aqara", "exposes": DOOR}},
        ],
    ),
    ("z2m/Back door", {"contact": False, "battery": 80, "local_temperature": 18}),
    ("zigbee2mqtt/Sink", {"water_leak": True, "temperature": 19, "linkquality": 90}),
    ("zigbee2mqtt/Sink/set", {"sensitivity": 3}),
    ("zigbee2mqtt/bridge/health", {"os": {"memory_percent": 40}}),
    ("tasmota/discovery/0A0B0C0D0E0F/config", {**TASMOTA, "ft": "%topic%/%id%/%prefix%/", "tp": ["c", "s", "t"]}),
    ("tasmota/discovery/0A0B0C0D0E0F/sensors", {"sn": {"DS18B20": {"Temperature": -17.7}}, "ver": 1}),
    ("chest/0D0E0F/t/SENSOR", {"DS18B20": {"Temperature": -2.5}, "TempUnit": "F"}),
    ("chest/0D0E0F/t/LWT", "Weg"),
    ("tele/washer/SENSOR", {"ENERGY": {"Total": 412.5, "Power": 60, "Voltage": 230}}),
    ("tele/washer/STATE", {"POWER": "OFF", "Heap": 25}),
    ("tele/washer/LWT", "Online"),
    ("stat/washer/POWER", "ON"),
    ("stat/washer/STATUS10", {"StatusSNS": {"ENERGY": {"Power": 1}}}),
    ("shellies/shellyht-0A0B0C/sensor/temperature", 12.5),
    ("shellies/shellyht-0A0B0C/sensor/battery", 3),
    ("shellies/shellyht-0A0B0C/online", False),
    ("shellies/gas/sensor/gas", "mild"),
    ("smoke/status/smoke:0", {"id": 0, "alarm": True, "mute": False}),
    ("shellies/pump/relay/1", "on"),
    ("shellies/pump/relay/1/energy", 6000),
    ("shellies/pump/online", False),
    ("dryer/status/switch:0", {"id": 0, "output": True, "apower": 8.5, "aenergy": {"total": 70, "by_minute": [1]}}),
    (
        "shellyplusht-0d0e0f/events/rpc",
        notification(
            "NotifyFullStatus", {"temperature:0": {"tC": 20, "tF": 68}, "devicepower:0": {"battery": {"percent": 2}}}
        ),
    ),
    ("shellyplusht-0d0e0f/events/rpc", notification("NotifyStatus", {"temperature:0": {"tC": 20.5}})),
    ("usb/status/devicepower:0", {"battery": {"percent": 0}, "external": {"present": True}}),
    ("homie/pool/$homie", "4.0"),
    ("homie/pool/$name", "Pool"),
    ("homie/pool/$state", "lost"),
    ("homie/pool/water/t/$name", "Warmth"),
    ("homie/pool/water/t/$unit", "°C"),
    ("homie/pool/water/t", 26),
    ("homie/5/cistern/$description", TANK),
    ("homie/5/cistern/$state", "sleeping"),
    ("homie/5/cistern/tank/fill", 900),
    ("homie/5/cistern/$alert/pump", "The pump is dry"),
    ("inverter", {"log": "x" * 60000, "power": 5}),
    ("shed/temperature", "nan"),
    ("shed/battery", 3.7),
    ("shed/rain", 2),
    ("shed/status", "offline"),
    ("sensors/gas", 1200),
    ("jobs/mail", {"id": 7, "to": "ada"}),
]
POINTS = [
    'kWh,domain=sensor,entity_id=main friendly_name_str="Grid import",device_class_str="energy",state_class_str="total_increasing",value=700',
    '%,domain=sensor,entity_id=lock friendly_name_str="Lock 2",friendly_name=2,device_class_str="battery",value=9',
    'binary_sensor.gate,domain=binary_sensor,entity_id=gate device_class_str="door",state="on",value=1',
    "greenhouse,corner=north humidity=71",
]
CARDS = {
    "Back door": {"Contact": "Open", "Air": "18 °C", "Battery": "80 %"},
    "Sink": {"Water leak": "Wet", "Temperature": "19 °C"},
    "Chest": {"Temperature": "-2.5 °F"},
    "washer": {"Switch": "On", "Power": "60 W", "Energy": "412.5 kWh"},
    "shellyht-0A0B0C": {"Temperature": "12.5°", "Battery": "3 %"},
    "pump": {"Switch 2": "On", "Energy 2": "100 Wh"},
    "dryer": {"Switch": "On", "Power": "8.5 W", "Energy": "70 Wh"},
    "shellyplusht-0d0e0f": {"Temperature": "20.5 °C", "Battery": "2 %"},
    "gas": {"Gas": "Detected"},
    "smoke": {"Smoke": "Detected"},
    "inverter": {"Power": "5 W"},
    "usb": {},
    "Pool": {"Warmth": "26 °C"},
    "Cistern": {"Water": "900 L"},
    "shed": {"Temperature": "nan", "Rain": "2", "Battery": "3.7"},
    "sensors/gas": {"Value": "1,200"},
    "Grid import": {"Energy": "700 kWh"},
    "Lock 2": {"Battery": "9 %"},
    "Gate": {"Door": "Open"},
    "greenhouse · north": {"Humidity": "71 %"},
}
READ_CARDS = """return page.locator('#devices .device').evaluateAll(cards => Object.fromEntries(cards.map(card => [
    card.querySelector('h2').textContent,
    Object.fromEntries([...card.querySelectorAll('.rows a')].map(row => [row.firstChild.textContent, row.lastChild.textContent]))])))"""


def retain(broker, messages):
    """A body that is not a string is sent as JSON."""
    publish_lines(
        broker,
        (
            {"topic": topic, "body": body if isinstance(body, str) else json.dumps(body), "retain": True}
            for topic, body in messages
        ),
    )


def write(broker, lines, database="home"):
    body = "".join(f"{line} {int(time.time()) - 5}\n" for line in lines)
    answer = broker.http("POST", f"/write?db={database}&precision=s", body.encode(), timeout=120)
    assert answer.status == 204, answer.body


def fill(broker):
    retain(broker, MESSAGES)
    write(broker, POINTS)
