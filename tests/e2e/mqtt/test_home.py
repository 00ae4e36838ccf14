"""A smart home: devices with wills and retained states, and dashboards that show them all."""
import asyncio
import json
import random
import struct
import time

import pytest

from support import cluster as harness
from support.mqtt import packet, text

DEVICES = 300
TRUE_WITHIN = 15  # seconds, after the network has healed
CUT = 60
OFFLINE = "offline"


async def read_packet(reader):
    first = (await reader.readexactly(1))[0]
    length = shift = 0
    while True:
        [byte] = await reader.readexactly(1)
        length, shift = length | (byte & 127) << shift, shift + 7
        if byte < 128:
            return first, await reader.readexactly(length)


class Thing:
    """An MQTT 3.1.1 client that goes to another broker when its own fails."""

    def __init__(self, name, brokers, at):
        self.name, self.brokers, self.at = name, brokers, at
        self.writer = None
        self.task = asyncio.create_task(self.run())

    async def run(self):
        while True:
            try:
                broker = self.brokers[self.at]
                reader, self.writer = await asyncio.wait_for(asyncio.open_connection(broker.ip, broker.port), 3)
                self.writer.write(self.connect_packet())
                assert await asyncio.wait_for(read_packet(reader), 10) == (0x20, b"\0\0")
                self.begin()
                while True:
                    self.take(*await read_packet(reader))
            except (OSError, EOFError, asyncio.TimeoutError, AssertionError):
                self.drop()
                self.at = (self.at + 1) % len(self.brokers)
                await asyncio.sleep(random.uniform(0.1, 1))

    def connect_packet(self):
        return packet(0x10, text(b"MQTT") + b"\4\2\0\0" + text(self.name.encode()))

    def begin(self):
        """Connected."""

    def take(self, first, body):
        """A packet of the broker's."""

    def drop(self):
        """As when the power fails."""
        if self.writer:
            self.writer.transport.abort()
        self.writer = None

    async def end(self):
        self.task.cancel()
        await asyncio.gather(self.task, return_exceptions=True)
        self.drop()


class Device(Thing):
    """Its topic has what it says last, and "offline" once it is lost."""

    def __init__(self, number, brokers):
        self.topic, self.turns, self.state, self.is_sure = f"home/{number}", 0, "", False
        super().__init__(f"device-{number}", brokers, number % 2)

    def connect_packet(self):
        clean_will_qos_1_retained = 2 | 4 | 8 | 32
        return packet(0x10, text(b"MQTT") + bytes([4, clean_will_qos_1_retained, 0, 0]) + text(self.name.encode())
                      + text(self.topic.encode()) + text(OFFLINE.encode()))

    def begin(self):
        self.say()

    def turn(self):
        self.turns += 1
        self.say()

    def say(self):
        """Once more if the connection fails before the acknowledgement: then it says so when it is back."""
        self.state = f"on {self.turns}"
        if self.writer:
            self.writer.write(packet(0x33, text(self.topic.encode()) + struct.pack("!H", self.turns + 1)
                                     + self.state.encode()))

    async def switch_off(self):
        await self.end()
        self.state = OFFLINE


class Dashboard(Thing):
    """What it shows of each topic: the newest that it was told."""

    def __init__(self, name, broker):
        self.shows = {}
        super().__init__(name, [broker], 0)

    def begin(self):
        self.writer.write(packet(0x82, b"\0\1" + text(b"home/#") + b"\0"))

    def take(self, first, body):
        if first & 0xF0 == 0x30:
            end = 2 + int.from_bytes(body[:2], "big")
            self.shows[body[2:end].decode()] = body[end:].decode()


def retained(broker):
    return {m["topic"]: m["body"] for m in broker.http("GET", "/retained/home/%23").json()["messages"]}


async def until_true(devices, dashboards, brokers, seconds, what):
    """Every device's state stands everywhere."""
    end = time.monotonic() + seconds * (3 if harness.SLOW else 1)
    while True:
        want = {d.topic: d.state for d in devices}
        shown = {d.name: d.shows for d in dashboards}
        shown.update({f"retained at {b.port}": await asyncio.to_thread(retained, b) for b in brokers})
        wrong = {where: {t: (states.get(t), state) for t, state in want.items() if states.get(t) != state}
                 for where, states in shown.items()}
        if not any(wrong.values()):
            return
        assert time.monotonic() < end, f"{what}: shown, and true: " + json.dumps(
            {where: [len(all_), dict(list(all_.items())[:5])] for where, all_ in wrong.items()}, indent=1)
        await asyncio.sleep(0.2)


async def live(cluster):
    a, b = cluster.brokers
    devices = [Device(i, cluster.brokers) for i in range(DEVICES)]
    boards = [Dashboard("board-a", a), Dashboard("board-b", b)]
    await until_true(devices, boards, [a, b], 30, "at first")

    a.kill()  # half of them go to the other broker, but for some that lose their power with it
    off = devices[:20]
    for device in off:
        await device.switch_off()
    for device in devices[20:60]:
        device.turn()
    await until_true(devices, boards[1:], [b], 30, "a broker died")
    await asyncio.to_thread(a.start)
    await asyncio.to_thread(cluster.wait_linked)
    for device in devices[100:200]:  # they come back
        device.at = 1
        device.drop()
    await until_true(devices, boards, [a, b], TRUE_WITHIN, "the broker is back")

    for relay in cluster.relays:
        relay.cut()
    healed = time.monotonic() + CUT
    while time.monotonic() < healed:
        await asyncio.sleep(0.5)
        for device in random.sample(devices[40:], 10):
            device.turn()
        if random.random() < 0.2:  # its own half of the network fails it
            random.choice(devices[40:]).drop()
        if off is not None and time.monotonic() > healed - CUT / 2:
            for device in devices[20:40]:
                await device.switch_off()
            off = None
    for relay in cluster.relays:
        relay.heal()
    await until_true(devices, boards, [a, b], TRUE_WITHIN, "the network has healed")
    for thing in devices + boards:
        await thing.end()


@pytest.mark.long
def test_every_device_shows_its_true_state(cluster):
    # Broken if a house full of devices was shown as offline, or one that is off as on, after a broker died or after a
    # network cut.
    cluster.make(2, relays=True)
    cluster.wait_linked()
    asyncio.run(live(cluster))
