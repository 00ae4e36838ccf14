"""A week in a house with Zigbee2MQTT, a Tasmota plug and a camera, for the tests and screenshots of the page."""
import hashlib
import json
import math
import struct
import zlib

from clocks import HOUR, Machine
from cluster import free_ports, wait_for

SENSOR, PLUG, CAMERA = "zigbee2mqtt/Living room sensor", "tele/tasmota_7A3F21/SENSOR", "frigate/front_door/person/snapshot"
SWITCH, FIRMWARE = "stat/tasmota_7A3F21/POWER", "esphome/garage/firmware"
RETAIN = {"Hearsay-Retain": "1"}
# The views that have something to show in this house: the URL's hash, and an element that appears last.
VIEWS = {
    "overview": ("#overview", "#tree .badge:not(:empty)"),
    "sensor": (f"#topic/{SENSOR}?field=temperature&field=humidity&since=7d", ".plot + .plot .curve"),
    "plug": (f"#topic/{PLUG}?field=ENERGY.Power", ".plot:has-text('Power') .curve"),
    "camera": (f"#topic/{CAMERA}", "#topic-value img"),
    "switch": (f"#topic/{SWITCH}", ".plot .curve"),
    "firmware": (f"#topic/{FIRMWARE}", "#topic-value .hex"),
    "history": ("#history/frigate/%23", "#found td"),
    "groups": ("#groups", "#dead-list td"),
    "clients": ("#clients", "#sessions td, #clients-note:not(:empty)"),
    "users": ("#users", "#user-list td"),
}


def png(width, height):
    def chunk(kind, data):
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))

    rows = b"".join(b"\0" + bytes((90, 150, 230 - 180 * y // height)) * width for y in range(height))
    header = struct.pack(">IIBBBBB", width, height, 8, 2, 0, 0, 0)
    return b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", header) + chunk(b"IDAT", zlib.compress(rows, 0)) + chunk(b"IEND", b"")


def publish_all(broker, messages):
    lines = "".join(json.dumps({"topic": topic, "body": body}) + "\n" for topic, body in messages)
    assert broker.http("POST", "/topics", lines.encode(), {"Content-Type": "application/x-ndjson"}).status == 200


def add_user(broker, name, **rights):
    """The user's secret is its name, followed by "-secret"."""
    digest = hashlib.sha256(f"{name}-secret".encode()).hexdigest()
    assert broker.http("POST", f"/users/{name}", json.dumps({"add": True, "hash": f"sha256:{digest}", **rights})).status == 200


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


def readings(hours_ago):
    wave, is_on = math.sin(hours_ago * math.pi / 12) + math.sin(hours_ago / 17) / 2, hours_ago % 7 < 2
    sensor = {"battery": 87, "humidity": round(48 - 6 * wave, 2), "linkquality": 120 + int(hours_ago * 14) % 30,
              "temperature": round(21 + 2 * wave, 2), "update": {"state": "idle"}}
    energy = {"TotalStartTime": "2025-03-14T09:26:53", "Total": round(412 - hours_ago / 9, 3),
              "Power": round(1800 + 90 * wave) if is_on else 0, "Voltage": 231}
    compact = json.JSONEncoder(separators=(",", ":")).encode
    return [(SENSOR, compact(sensor)), (PLUG, compact({"ENERGY": energy})), (SWITCH, "ON" if is_on else "OFF")]


def start_in_the_past(cluster, folder, hours_ago, messages_at):
    """Returns a broker that has published messages_at(hours) at each of these times."""
    machine = Machine(str(folder))
    machine.set_clock(-round(hours_ago[0] * HOUR))
    broker = cluster.add(free_ports(1)[0], env=machine.env).start()
    for hours in hours_ago:
        machine.set_clock(-round(hours * HOUR))
        publish_all(broker, messages_at(hours))
    machine.set_clock(0)
    return broker


def start_house(cluster, folder, reading_count):
    broker = start_in_the_past(cluster, folder, [160 * i / reading_count for i in reversed(range(reading_count))], readings)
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
