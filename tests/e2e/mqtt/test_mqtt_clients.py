"""MQTT clients of others run one scenario, all at the same time.

Each is a command, or a page, which is asked for one of these:
    sub URL ID FILTER                    subscribes with QoS 2, and prints each message: TOPIC PAYLOAD QOS RETAIN
    pub URL ID TOPIC QOS RETAIN COUNT    publishes 0, 1 and so on, and ends when all are acknowledged
Its session is persistent, it has a will, "gone" on the topic ID, and it connects again by itself.
"""
import os
import subprocess
import urllib.parse

import pytest

from support import npm
from support.browser import Browser
from support.cluster import SLOW, wait_for
from support.foreign_clients import WAIT, Command
from support.mqtt import Client

MANY = 2000 if SLOW else 5000  # with QoS 1, and as many with QoS 2


class Page:
    """The same by MQTT.js in a tab of the browser."""

    def __init__(self, browser, *words):
        self.browser, self.lines = browser, []
        browser.lines[words[2]] = self.lines
        self.tab = browser.open("page.html?" + urllib.parse.quote(" ".join(words)))

    def has_ended(self):
        return "done" in self.lines

    def pause(self):
        """It cannot, and so it is the last to begin."""

    resume = pause

    def kill(self):
        if self.tab:
            self.browser.close_tab(self.tab)
        self.tab = None


def mosquitto(what, url, name, topic, qos="2", retain="0", count="0"):
    words = ["-p", url.rsplit(":")[-1], "-i", name, "-c", "-t", topic, "-q", qos, "--will-topic", name,
             "--will-payload", "gone", "--will-qos", "1"]
    if what == "sub":
        return Command("stdbuf", "-oL", "mosquitto_sub", *words, "-F", "%t %p %q %r")
    text = "".join(f"{i}\n" for i in range(int(count)))
    return Command("mosquitto_pub", *words, "-l", *["-r"] * int(retain), text=text)


@pytest.fixture(scope="module")
def programs():
    """name -> (URL without its port, what starts the client)."""
    folder = npm.install("mqtt_clients")
    def at(name):
        return os.path.join(folder, name)
    subprocess.run(["cc", "-o", at("client"), at("client.c"), "-lpaho-mqtt3c"], check=True)
    browser = Browser(folder)
    yield browser.origin, {
        "mqtt.js-ws": ("ws://127.0.0.1", lambda *words: Command("node", at("client.js"), *words)),
        "mqtt.js": ("mqtt://127.0.0.1", lambda *words: Command("node", at("client.js"), *words)),
        "paho-python": ("tcp://127.0.0.1", lambda *words: Command("/usr/bin/python3", at("client.py"), *words)),
        "mosquitto": ("tcp://127.0.0.1", mosquitto),
        "paho-c-ws": ("ws://127.0.0.1", lambda *words: Command(at("client"), *words)),
        "paho-c": ("tcp://127.0.0.1", lambda *words: Command(at("client"), *words)),
        "chromium": ("ws://127.0.0.1", lambda *words: Page(browser, *words)),
    }
    browser.close()


class World:
    """All clients at one broker; what one does is on topics below its name."""

    def __init__(self, broker, programs):
        self.broker, self.programs, self.running = broker, programs, []
        self.subscribers = {}

    def start(self, name, what, role, topic, *rest):
        url, begin = self.programs[name]
        client = begin(what, f"{url}:{self.broker.port}", f"{name}/{role}", f"{name}/{topic}", *map(str, rest))
        self.running.append(client)
        return client

    def publish(self, topic, qos, retain, count):
        """By every client."""
        return {name: self.start(name, "pub", f"pub-{topic}", topic, qos, retain, count) for name in self.programs}

    def subscribe(self, role):
        """Every client to all that is below its name; returns when all have got the retained message."""
        started = {name: self.start(name, "sub", role, "#") for name in self.programs}
        self.wait_line(started, "kept 0 1 1")
        return started

    def wait_acknowledged(self, publishers, timeout=WAIT):
        self.wait(publishers, lambda _, client: client.has_ended(), "acknowledgements", timeout)

    def tell(self, topic, **headers):
        """Every client, by HTTP."""
        for name in self.programs:
            self.broker.publish(f"{name}/{topic}", "0", headers=headers)

    @staticmethod
    def wait(clients, condition, what, timeout=WAIT):
        """Until condition(name, client) holds for each; says at which it does not."""
        def missing():
            return [name for name, client in clients.items() if not condition(name, client)]
        try:
            wait_for(lambda: not missing(), timeout, what)
        except AssertionError as e:
            raise AssertionError(f"{e}: {missing()}") from None

    def wait_line(self, clients, line, timeout=WAIT):
        self.wait(clients, lambda name, client: f"{name}/{line}" in client.lines, line, timeout)

    def close(self):
        for client in self.running:
            client.kill()


@pytest.fixture
def world(cluster, programs):
    origin, clients = programs
    w = World(cluster.make(1, args=["--cors", origin])[0], clients)
    yield w
    w.close()


def payloads(client, topic):
    return [int(line.split()[1]) for line in client.lines if line.startswith(topic + " ")]


@pytest.mark.ci
def test_each_qos_retained_messages_and_wills(world):
    # Broken if a program that works with other brokers did not with this one.
    world.wait_acknowledged(world.publish("kept", 1, 1, 1))
    subscribers = world.subscribe("sub")
    publishers = [world.publish(f"qos{qos}", qos, 0, 20) for qos in range(3)]
    for client in world.subscribe("dies").values():
        client.kill()
    for each in publishers:
        world.wait_acknowledged(each)
    for last in ("dies gone 1 0", *(f"qos{qos} 19 {qos} 0" for qos in range(3))):
        world.wait_line(subscribers, last)
    for name, client in subscribers.items():
        assert sorted(client.lines, key=lambda line: line.split()[0]) == [
            f"{name}/dies gone 1 0", f"{name}/kept 0 1 1",
            *(f"{name}/qos{qos} {i} {qos} 0" for qos in range(3) for i in range(20))]


@pytest.mark.long
def test_the_broker_is_killed_amid_thousands_of_messages(world):
    # Broken if a client lost a message with QoS 1 or 2, or got one with QoS 2 twice, since the broker died.
    world.tell("kept", **{"Hearsay-Retain": "1"})
    subscribers = world.subscribe("sub")
    publishers = {}
    for name in world.programs:  # each waits for the others: all are to be in the middle at the same time
        for qos in (1, 2):
            publishers[name, qos] = world.start(name, "pub", f"pub{qos}", f"many{qos}", qos, 0, MANY)
        wait_for(lambda: all(len(payloads(subscribers[name], f"{name}/many{qos}")) > 50 for qos in (1, 2)), WAIT,
                 f"messages of {name}")
        for qos in (1, 2):
            publishers[name, qos].pause()
    before = {name: len(client.lines) for name, client in subscribers.items()}
    for client in publishers.values():
        client.resume()
    # The fastest has soon got all, while a browser on a busy machine still waits for its next one.
    wait_for(lambda: any(len(client.lines) > before[name] + 100 for name, client in subscribers.items()), WAIT,
             "further messages")
    world.broker.kill()
    got = {name: len(client.lines) for name, client in subscribers.items()}
    assert max(got.values()) < 2 * MANY, f"too late: {got}"
    world.broker.start()
    world.wait(publishers, lambda _, client: client.has_ended(), "acknowledgements")
    with Client(world.broker) as last:
        for name in subscribers:
            last.publish(f"{name}/end", "0", 2)
    world.wait_line(subscribers, "end 0 2 0")
    found = {}
    for name, client in subscribers.items():
        least, once = payloads(client, f"{name}/many1"), payloads(client, f"{name}/many2")
        found[name] = (MANY - len(set(least)), MANY - len(set(once)), len(once) - len(set(once)))
    assert found == dict.fromkeys(found, (0, 0, 0)), "lost with QoS 1, lost with QoS 2, repeated with QoS 2"
