"""A year in a house with Zigbee2MQTT, a Tasmota plug and a camera, for the tests and screenshots of the page."""
import base64
import hashlib
import json
import math
import struct
import subprocess
import time
import zlib

from support import charts
from support.clocks import HOUR, Machine
from support.cluster import BIN, ROOT, clean_env, free_ports, wait_for

SENSOR, PLUG, CAMERA = "zigbee2mqtt/Living room sensor", "tele/tasmota_7A3F21/SENSOR", "frigate/front_door/person/snapshot"
SWITCH, FIRMWARE = "stat/tasmota_7A3F21/POWER", "esphome/garage/firmware"
RETAIN = {"Hearsay-Retain": "1"}
HOSTILE = "<img src=x onerror=alert(1)>"
TABS = ("overview", "boards", "devices", "alarms", "charts", "topics", "history", "clients", "groups", "users", "system")
ROOMS = [SENSOR, "zigbee2mqtt/Bedroom sensor", "zigbee2mqtt/Cellar sensor"]
BOARD = [
    *({"name": room.split("/")[1][:-7], "unit": "°C", "topic": room, "field": "temperature"} for room in ROOMS),
    {"name": "Humidity", "unit": "%", "topic": SENSOR, "field": "humidity"},
    {"name": "Heater", "unit": "W", "topic": PLUG, "field": "ENERGY.Power"},
    {"name": "Relay", "topic": SWITCH},
    {"name": "Rooms", "unit": "°C", "series": [{"topic": room, "field": "temperature"} for room in ROOMS[:2]], "since": "7d"},
    {"name": "Energy", "unit": "kWh", "series": [{"topic": PLUG, "field": "ENERGY.Total"}], "since": "30d"},
    {"name": "Heating", "series": [{"topic": SENSOR, "field": "temperature"}, {"topic": SWITCH}]},
]
# The views that have something to show in this house: the URL's hash, and an element that appears last.
VIEWS = {
    "overview": ("#overview", "#overview:has(#card-devices.trouble) .plot .on"),
    "board": ("#boards/home", "#boards .plot .on"),
    "wall": ("#boards/home?wall=1", ".wall #boards .plot .on"),
    "new-chart": ("#charts", "#series-found li"),
    "rooms": ("#charts?topic=zigbee2mqtt/+&field=temperature&since=30d", ".plot .color-2 .curve"),
    "mixed": (f"#charts?topic={SENSOR}&field=temperature&topic={SENSOR}&field=humidity&topic={SWITCH}&since=7d", ".plot .on"),
    "energy": (f"#charts?topic={PLUG}&field=ENERGY.Total&since=1y", ".plot .bars"),
    "topics": ("#topics", "#tree .badge:not(:empty)"),
    "sensor": (f"#topic/{SENSOR}?field=temperature&field=humidity&since=7d", ".plot .color-1 .curve"),
    "plug": (f"#topic/{PLUG}?field=ENERGY.Power", ".plot:has-text('Power') .curve"),
    "camera": (f"#topic/{CAMERA}", "#topic-value img"),
    "switch": (f"#topic/{SWITCH}", ".plot .on"),
    "firmware": (f"#topic/{FIRMWARE}", "#topic-value .hex"),
    "history": ("#history/frigate/%23", "#found td"),
    "groups": ("#groups", "#dead-list td"),
    "clients": ("#clients", "#sessions td, #clients-note:not(:empty)"),
    "users": ("#users", "#user-list td"),
    "system": ("#system", "#disk-facts:not(:empty)"),
}
# The same for the house of ./run.
DEMO_VIEWS = {
    "overview": ("#overview", "#overview:has(#card-devices.trouble):has(.tile.trouble):has(.curve) .bars"),
    "board": ("#boards/home", "#boards:has(.tile.trouble):has(.tile.stale):has(.curve) .bars"),
    "wall": ("#boards/home?wall=1", ".wall #boards:has(.tile.trouble):has(.curve) .bars"),
    "devices": ("#devices", ".device.trouble"),
    "device": ("#device/tele/washer/SENSOR", "#device .curve"),
    "alarms": ("#alarms", ".alarm.trouble > details summary"),
    "year": ("#charts?topic=zigbee2mqtt/Heat pump&field=energy&per=month&since=last-year", "#charts .bars"),
    "door": ("#topic/zigbee2mqtt/Front door?since=7d", "#topic .plot .off"),
    "freezer": ("#charts?topic=zigbee2mqtt/Freezer&field=temperature&since=7d", "#charts .curve"),
}


def png(width, height):
    def chunk(kind, data):
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))

    rows = b"".join(b"\0" + bytes((90, 150, 230 - 180 * y // height)) * width for y in range(height))
    header = struct.pack(">IIBBBBB", width, height, 8, 2, 0, 0, 0)
    return b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", header) + chunk(b"IDAT", zlib.compress(rows, 0)) + chunk(b"IEND", b"")


def publish_lines(broker, objects):
    lines = "".join(json.dumps(one) + "\n" for one in objects)
    assert broker.http("POST", "/topics", lines.encode(), {"Content-Type": "application/x-ndjson"}).status == 200


def publish_all(broker, messages):
    publish_lines(broker, ({"topic": topic, "body": body} for topic, body in messages))


def announcement(device, name, component, topic, **keys):
    """Returns one of Home Assistant's discovery messages, for publish_lines()."""
    node = hashlib.sha256(device.encode()).hexdigest()[:18]
    config = {"name": name, "state_topic": topic, "device": {"identifiers": [node], "name": device}, **keys}
    return {"topic": f"homeassistant/{component}/{node}/{name}/config", "body": json.dumps(config), "retain": True}


def add_user(broker, name, **rights):
    """The user's secret is its name, followed by "-secret"."""
    digest = hashlib.sha256(f"{name}-secret".encode()).hexdigest()
    assert broker.http("POST", f"/users/{name}", json.dumps({"add": True, "hash": f"sha256:{digest}", **rights})).status == 200


def login(name, secret):
    return {"Authorization": "Basic " + base64.b64encode(f"{name}:{secret}".encode()).decode()}


def save_board(broker, name, items):
    broker.publish(f"$boards/{name}", json.dumps({"items": items}), headers=RETAIN)


def take(broker, group):
    answer = broker.http("POST", f"/groups/{group}/take?wait=60", b"", timeout=90)
    assert answer.status == 200, answer
    return answer.json()["messages"][0]


def refuse_next(broker, group):
    """Turns the next message of a group with attempts=1 into a dead letter, and returns the message."""
    before = len(broker.poll(f"$dead/{group}/#")[0])
    message = take(broker, group)
    assert broker.http("POST", f"/groups/{group}/fail?id={message['id']}", b"").status == 200
    wait_for(lambda: len(broker.poll(f"$dead/{group}/#")[0]) > before, 60, "a dead letter")
    return message


def weather(hours_ago):
    return math.sin(hours_ago * math.pi / 12) + math.sin(hours_ago / 17) / 2 + math.sin(hours_ago / 61) / 2


def meter(hours_ago):
    """The heater uses more in winter."""
    return round(2000 - hours_ago / 9 - 100 * math.sin(hours_ago / 1394) - math.sin(hours_ago / 31), 3)


def readings(hours_ago):
    """The sensor in the cellar has died two days ago."""
    wave, is_on = weather(hours_ago), hours_ago % 7 < 2
    sensors = [(room, {"battery": 87, "humidity": round(48 - 6 * weather(hours_ago + 3), 2), "linkquality": 120 + int(hours_ago * 14) % 30,
                       "temperature": round(21 - 3 * i + wave * (1.2 - i / 2), 2), "update": {"state": "idle"}})
               for i, room in enumerate(ROOMS) if i < 2 or hours_ago > 48]
    energy = {"TotalStartTime": "2025-03-14T09:26:53", "Total": meter(hours_ago), "Power": round(1800 + 90 * wave) if is_on else 0, "Voltage": 231}
    compact = json.JSONEncoder(separators=(",", ":")).encode
    return [(topic, compact(body)) for topic, body in (*sensors, (PLUG, {"ENERGY": energy}))] + [(SWITCH, "ON" if is_on else "OFF")]


def import_year(broker):
    """Imports the hours before the week that the log has."""
    rows = [["time", f"{PLUG}#ENERGY.Total", *(f"{room}#temperature" for room in ROOMS)]]
    rows += [[charts.iso(time.time() - hours * HOUR), meter(hours), *(round(21 - 3 * i + weather(hours) * (1.2 - i / 2), 2) for i in range(3))]
             for hours in range(162, 366 * 24)]
    charts.import_text(broker, "".join(",".join(map(str, row)) + "\n" for row in rows))


def start_in_the_past(cluster, folder, hours_ago, messages_at, *args):
    """Returns a broker that has published messages_at(hours) at each of these times."""
    machine = Machine(str(folder))
    machine.set_clock(-round(hours_ago[0] * HOUR))
    broker = cluster.add(free_ports(1)[0], env=machine.env, args=args).start()
    for hours in hours_ago:
        machine.set_clock(-round(hours * HOUR))
        publish_all(broker, messages_at(hours))
    machine.set_clock(0)
    return broker


def start_demo(cluster, folder):
    """Returns a broker with the house of ./run, and the administrator ada."""
    program, config = f"{ROOT}/tools/demo-house", f"{folder}/demo.conf"
    with open(config, "w") as f:
        subprocess.run([program, "config"], stdout=f, check=True)
    broker = cluster.add(free_ports(1)[0], args=["--readings", "10y", "--shared-sections", "yes", "--config", config]).start()
    subprocess.run([program, "fill", BIN, str(broker.port)], env=clean_env(), check=True, timeout=120)
    add_user(broker, "ada", role="admin")
    return broker


def start_house(cluster, folder, reading_count):
    broker = start_in_the_past(cluster, folder, [160 * i / reading_count for i in reversed(range(reading_count))], readings, "--statistics", "10y")
    import_year(broker)
    save_board(broker, "home", BOARD)
    assert broker.http("POST", "/groups/recognize-faces?topic=frigate/%23&attempts=1&lease=1h", b"").status < 300
    broker.publish(CAMERA, png(640, 360), headers=RETAIN)
    for label in ("person", "cat", "car"):
        broker.publish("frigate/events", json.dumps({"type": "new", "after": {"camera": "front_door", "label": label}}))
    broker.publish(FIRMWARE, bytes(range(256)) * 40)
    for topic, body in ((SENSOR + "/availability", '{"state":"online"}'), ("tele/tasmota_7A3F21/LWT", "Online"),
                        ("homeassistant/sensor/0x00158d0004a1b2c3/temperature/config", '{"unit_of_measurement":"°C"}')):
        broker.publish(topic, body, headers=RETAIN)
    for _ in range(2):
        refuse_next(broker, "recognize-faces")
    take(broker, "recognize-faces")
    add_user(broker, "ada", role="admin")
    add_user(broker, "grafana", role="monitor", subscribe=["tele/#"])
    add_user(broker, "zigbee2mqtt", publish=["zigbee2mqtt/#", "homeassistant/#"], subscribe=["zigbee2mqtt/#", "homeassistant/status"])
    return broker
