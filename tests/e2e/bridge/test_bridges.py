"""Bridges to real brokers: Hearsay clusters and Mosquitto. sim/whole/scenarios/bridge/bridges_test.c has more faults."""

import os
import re
import signal
import socket
import subprocess

import pytest

from support.bridges import Call, FarSide, bodies, configure, reports, section, start, wait_bodies, wait_until
from support.certificates import Authority
from support.cluster import BIN, free_ports, wait_for
from support.mosquitto import PROGRAM, Mosquitto
from support.mqtt import Client, packet, properties
from support.reader import Reader

pytestmark = pytest.mark.loopback_only
needs_mosquitto = pytest.mark.skipif(not PROGRAM, reason="there is no mosquitto")


def numbers(begin, end):
    return [str(i) for i in range(begin, end)]


def publish_all(broker, topic, texts):
    lines = "".join(f'{{"topic":"{topic}","body":"{text}"}}\n' for text in texts)
    answer = broker.http("POST", "/topics?acks=majority", lines, {"Content-Type": "application/x-ndjson"})
    assert answer.body.count(b'"id"') == len(texts)


@pytest.mark.both_engines
def test_messages_keep_their_attributes_in_both_directions(cluster):
    # Broken if a bridge changed the QoS, the retain flag or a property, or sent a message back.
    hub = start(cluster)
    site = start(cluster, section(hub, "out = t/# -> site/t/#", "in = site/t/# -> t/#"))
    wait_until(site, state="up")
    sent = properties("PUBLISH", ContentType="a/b", ResponseTopic="r", CorrelationData=b"\0\1", MessageExpiryInterval=600,
                      UserProperty=[("k", "1"), ("k", "2")])
    for source, topic, target, renamed in (site, "t/a", hub, "site/t/a"), (hub, "site/t/b", site, "t/b"):
        with Client(source) as writer, Client(target) as reader:
            reader.subscribe(renamed, 2)
            for qos in range(3):
                writer.publish(topic, str(qos), qos, retain=qos == 1, properties=sent)
                got = reader.next()
                p = got.properties
                assert (got.qos, p.ContentType, p.ResponseTopic, p.CorrelationData) == (qos, "a/b", "r", b"\0\1")
                assert 590 < p.MessageExpiryInterval <= 600 and p.UserProperty[:2] == sent.UserProperty
            first = source.poll(topic)[0][-1]
            assert p.UserProperty[2:4] == [("bridge-id", first["id"]), ("bridge-time", first["time"])]
            assert b'"body":"1"' in target.http("GET", f"/retained/{renamed}").body
            reader.publish(renamed, "2", properties=p)  # this is a loop,
            reader.publish(renamed, "reply", properties=p)  # and this is a new message with copied properties
        wait_bodies(source, topic, ["0", "1", "2", "reply"])


def test_a_hub_packs_trails_and_shows_them_whole(cluster):
    # Broken if the store does not recognise the trails that the server writes, or if a reader notices that they are packed.
    hub = start(cluster)
    site = start(cluster, section(hub, "out = t/#"))
    wait_until(site, state="up")
    publish_all(site, "t/a", numbers(0, 20))
    site.http("POST", "/topics/t/b", "kept", {"Hearsay-Retain": "1"})
    wait_bodies(hub, "t/b", ["kept"])
    before = hub.poll("t/#")[0]
    assert [(m["meta"]["bridge-id"], m["meta"]["bridge-time"]) for m in before] == [(m["id"], m["time"]) for m in site.poll("t/#")[0]]
    assert hub.sqlite("SELECT DISTINCT length(headers) FROM messages WHERE typeof(headers) = 'blob' ORDER BY 1") == ["50", "60"]
    lines = [f"meta-{name}: {value}" for name, value in before[-1]["meta"].items()] + ["retain: 1"]
    key = hub.sqlite("SELECT headers FROM standing WHERE name = 't/b'")[0]  # this table packs nothing
    assert key.startswith("once: ")
    for view in "log", "latest", "retained":
        assert hub.sqlite(f"SELECT headers FROM {view} WHERE topic = 't/b'") == [key, *lines]
    hub.restart()
    assert hub.poll("t/#")[0] == before == hub.http("GET", "/topics/t/%23?last=21").json()["messages"]
    assert hub.http("GET", "/latest/t/a").headers["hearsay-meta-bridge-id"] == before[-2]["meta"]["bridge-id"]
    subprocess.run([BIN, "verify", "--data", hub.data], check=True, timeout=30)
    assert "damaged" not in hub.stderr()


@pytest.mark.long
@pytest.mark.parametrize("scheme, protocol", [("mqtts", "5"), ("ws", "5"), ("wss", "5"), ("wss", "3.1.1")])
def test_large_messages_cross_each_transport_in_both_directions(cluster, tmp_path, scheme, protocol):
    # Broken if TLS or WebSocket damaged the stream, or both brokers stopped reading while they write.
    ca = Authority(tmp_path / "ca")
    cert = ca.issue("localhost")
    hub = start(cluster, f"tls-cert = {cert}", f"tls-key = {cert.with_suffix('.key')}")
    lines = section(f"{scheme}://localhost:{hub.port}", "out = a", "in = b", f"protocol = {protocol}",
                    "" if scheme == "ws" else f"ca-file = {ca.cert}")
    site = start(cluster, lines)
    wait_until(site, state="up")
    configure(site)
    body = os.urandom(12 << 20)
    site.publish("a", body)
    hub.publish("b", body)
    configure(site, lines)
    wait_until(site, sent=1, received=1, failures=0)
    assert hub.http("GET", "/latest/a").body == site.http("GET", "/latest/b").body == body


@pytest.mark.both_engines
def test_live_topics_cross_while_the_bridge_is_up(cluster):
    # Broken if a topic that is not stored could not be bridged.
    hub = start(cluster)
    site = start(cluster, '[topic "t"]', "store = no", section(hub, "out = t"))
    wait_until(site, state="up")
    site.http("POST", "/topics/t", "now")
    wait_bodies(hub, "t", ["now"])


@pytest.mark.both_engines
def test_subscribers_see_the_state_below_sys(cluster):
    # Broken if a dashboard could not tell whether the bridge is up.
    hub = start(cluster)
    site = start(cluster, section(hub, "out = t"))
    wait_bodies(site, "$SYS/broker/connection/up/state", ["0", "1"])
    with Client(site) as dashboard:
        dashboard.subscribe("$SYS/broker/connection/+/state")
        first = dashboard.next()
        hub.kill()
        assert (first.payload, first.retain, dashboard.next().payload) == (b"1", True, b"0")


def test_operators_see_an_outage(cluster):
    # Broken if the status or the metrics hid a bridge's state, backlog, age or last error.
    site = start(cluster, section("mqtt://127.0.0.1:1", "out = t"))
    publish_all(site, "t", numbers(0, 2000))
    wait_until(site, state="down", backlog=2000)
    status, metrics = site.cli("status").stdout, site.http("GET", "/metrics").body.decode()
    assert re.search(r"bridge +up +mqtt://127.0.0.1:1 +down +\S+ +2,?000 .*\nlast error +bridge up at .*refused", status), status
    for line in "down{%s} 1", "backlog{%s} 2000", "oldest_seconds{%s} ", 'last_error_timestamp_seconds{%s,error="cannot connect':
        assert "\nhearsay_connector_" + line % 'kind="bridge",name="up"' in metrics
    assert reports(site)["up"]["oldest_ms"] > 0


@pytest.mark.long
def test_the_log_and_a_metric_count_what_retention_removed(cluster):
    # Broken if messages that the bridge never sent disappeared silently.
    lines = section(start(cluster), "out = t")
    site = start(cluster, lines)
    wait_until(site, state="up")
    configure(site, "retention = 1s")
    publish_all(site, "t", numbers(0, 300))
    wait_for(lambda: len(bodies(site, "t")) <= 1, 30, "retention")
    site.stop()
    configure(site, lines)
    site.start()
    count = wait_for(lambda: re.search(r'bridge "up": (\d+) messages, of any topic, were removed', site.stderr()))[1]
    assert 299 <= int(count) < 320
    assert f'hearsay_connector_removed_total{{kind="bridge",name="up"}} {count}\n' in site.http("GET", "/metrics").body.decode()


@pytest.mark.both_engines
def test_a_cut_link_loses_and_repeats_nothing(cluster):
    # Broken if the hub stored the five messages twice whose PUBACK the cut swallowed, or never got the other five.
    hub, link = start(cluster), FarSide(cluster)
    site = start(cluster, section(link, f"url = mqtt://{hub.ip}:{hub.port}", "out = t", "timeout = 2s", "client-id = site7"))
    publish_all(site, "t", numbers(0, 10))
    with link.accept() as near, Call(socket.create_connection((hub.ip, hub.port))) as far:
        connect = packet(*near.read())
        assert connect.endswith(b"\0\5site7")
        far.send(connect)
        near.send(packet(*far.read()))
        far.send(*[packet(*near.read()) for _ in range(5)])
        wait_until(site, sent=10)
    assert bodies(hub, "t") == numbers(0, 10)


def start_three(cluster, *lines):
    first = start(cluster, *lines)
    brokers = [first] + [start(cluster, f"join = {first.ip}:{first.port}", *lines) for _ in range(2)]
    wait_for(lambda: all(cluster.reachable(b) == 3 for b in brokers), what="all links")
    return brokers


@pytest.mark.long
def test_two_clusters_lose_nothing_when_brokers_at_both_ends_are_killed(cluster):
    # Broken if the bridge did not move to another broker or address, or the hub stored its repeats.
    hubs = start_three(cluster, "mqtt-acks = majority")
    sites = start_three(cluster, section(", ".join(f"mqtt://{b.ip}:{b.port}" for b in hubs), "out = t", "in = c", "rate = 3000"))
    runner = wait_for(lambda: [b for b in sites if reports(b)["up"]["state"] == "up"])[0]
    other = next(b for b in sites if b is not runner)
    publish_all(other, "t", numbers(0, 5000))
    for victim, count in (hubs[0], 500), (runner, 2000):
        wait_for(lambda: len(bodies(hubs[2], "t")) >= count, 30)
        victim.kill()
        publish_all(hubs[2], "c", [str(count)])
    wait_bodies(hubs[2], "t", numbers(0, 5000))
    wait_bodies(other, "c", ["500", "2000"])


@pytest.mark.both_engines
def test_a_ring_of_three_stores_each_message_once(cluster):
    # Broken if a message went round. The second round follows any repeat of the first.
    ports = free_ports(3)
    ring = [start(cluster, section(f"mqtt://127.0.0.1:{ports[i - 1]}", "out = #"), port=ports[i]) for i in range(3)]
    for end in 3, 6:
        for broker, text in zip(ring, numbers(end - 3, end)):
            broker.publish("t", text)
        wait_for(lambda: all(sorted(bodies(b, "t")) == numbers(0, end) for b in ring))


@pytest.mark.long
@needs_mosquitto
@pytest.mark.parametrize("protocol", ["5", "3.1.1"])
def test_a_mosquitto_hub_gets_the_whole_backlog_in_order(cluster, tmp_path, protocol):
    # Broken if an outage or kill -9 lost a message, or if a change of the QoS reordered messages.
    lines = "allow_anonymous true", "max_queued_messages 0", "set_tcp_nodelay true"
    with Mosquitto(tmp_path, *lines) as hub:
        site = start(cluster, section(hub, "out = t", "in = t", f"protocol = {protocol}"))
        wait_until(site, state="up")
        hub.process.send_signal(signal.SIGSTOP)
        publish_all(site, "t", numbers(0, 4800))
        hub.process.kill()
    with Client(site) as sensor:
        for i in range(4800, 5000):
            sensor.publish("t", str(i), i % 3 if i < 4830 else 2)
    wait_until(site, state="down", backlog=5000)
    site.kill()
    with Mosquitto(tmp_path, *lines, port=hub.port) as hub, Client(hub) as reader:
        reader.subscribe("t", 0)
        site.start()
        assert [reader.next().payload.decode() for _ in range(5000)] == numbers(0, 5000)
        reader.publish("t", "from the hub")
        wait_bodies(site, "t", numbers(0, 5000) + ["from the hub"])


@needs_mosquitto
@pytest.mark.parametrize("protocol", ["5", "3.1.1"])
def test_a_mosquitto_at_the_edge_keeps_messages_for_a_killed_broker(cluster, tmp_path, protocol):
    # Broken if the bridge had no lasting session, or fetched the retained messages at each connection.
    with Mosquitto(tmp_path, "allow_anonymous true") as edge, Client(edge) as sensor:
        sensor.publish("t", "0", retain=True)
        site = start(cluster, section(edge, "in = t", "out = back", f"protocol = {protocol}"))
        wait_until(site, received=1)
        site.publish("back", "x")  # it follows the PUBACK
        wait_until(site, sent=1)
        site.kill()
        for i in range(1, 100):
            sensor.publish("t", str(i), 1 if i < 50 else 2)
        site.start()
        wait_until(site, state="up")
        sensor.publish("t", "100", 2)
        wait_bodies(site, "t", numbers(0, 101))
        wait_until(site, failures=0)


@pytest.mark.long
@needs_mosquitto
@pytest.mark.parametrize("protocol, reason", [("5", "packet too large"), ("3.1.1", "hangs up")])
def test_a_message_that_mosquitto_never_takes_becomes_a_dead_letter(cluster, tmp_path, protocol, reason):
    # Broken if one oversized message blocked the bridge, or took its neighbours along.
    with Mosquitto(tmp_path, "allow_anonymous true", "max_packet_size 500") as hub, Client(hub) as reader:
        reader.subscribe("t", 1)
        site = start(cluster, section(hub, "out = t", f"protocol = {protocol}"))
        publish_all(site, "t", ["1", "x" * 1000, "2", "3"])
        wait_until(site, sent=3, dead=1, backlog=0)
        got = []
        while "3" not in got:
            got.append(reader.next().payload.decode())
        assert list(dict.fromkeys(got)) == ["1", "2", "3"]
        [letter] = site.poll("$dead/up/t", wait=10)[0]
        assert letter["body"] == "x" * 1000 and reason in letter["meta"]["dead-reason"]


@needs_mosquitto
def test_the_recipes_work(tmp_path):
    # Broken if a command or file of the guide did not do what the page shows.
    with Mosquitto(tmp_path, "allow_anonymous true", port=1883) as device:
        with Client(device) as c:
            c.publish("battery/charge", "87", retain=True)
        with Reader(tmp_path) as reader:
            reader.follow("docs/guides/SITE-AND-HUB.md")
