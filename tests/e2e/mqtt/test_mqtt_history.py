"""MQTT clients that ask for what was published before they subscribed."""
import pytest

from support.mqtt import Client, Wire, packet, properties, subscribe, text

PING, PONG = packet(0xC0), (0xD0, b"")
TWO_AT_ONCE = b"\x08\x11\0\0\0\x3c\x21\0\2"  # session expiry 60 s, receive maximum 2


def bodies(wire, count):
    """Of PUBLISH packets, which are acknowledged."""
    got = []
    for _ in range(count):
        first, body = wire.read()
        assert first & 0xF0 == 0x30, (first, body)
        end = 2 + int.from_bytes(body[:2], "big")
        got.append(body[end + 2:].decode().lstrip("\0"))
        wire.send(packet(0x40, body[end:end + 2]))
    return got


def subscribe_from(topic, when):
    """Of MQTT 5.0."""
    prop = b"\x26" + text(b"from") + text(when)
    return packet(0x82, b"\0\1" + bytes([len(prop)]) + prop + text(topic) + b"\1")


@pytest.mark.parametrize("when,want", [("earliest", "123"), ("1h", "123"), ("0s", ""), ("latest", ""), (None, "")])
def test_history_comes_before_what_is_new(broker, when, want):
    # Broken if a dashboard that asks for the last hour missed some of it, or got it behind newer messages.
    for body in "123":
        broker.publish("t/" + body, body)
    broker.publish("other", "x")
    more = {"properties": properties("SUBSCRIBE", UserProperty=("from", when))} if when else {}
    with Client(broker) as c:
        assert c.subscribe("t/#", 1, **more) == [1]
        broker.publish("t/4", "4")
        assert [c.next().payload.decode() for _ in want + "4"] == list(want + "4")


def test_clients_of_3_1_1_name_it_in_the_filter(broker):
    # Broken if clients without user properties had no history, or could not unsubscribe.
    for body in "123":
        broker.publish("t/" + body, body)
    with Wire(broker) as w:
        w.connect(b"me")
        w.send(subscribe(b"$from/10m/t/+"))
        assert w.read() == (0x90, b"\0\1\1")
        assert bodies(w, 3) == ["1", "2", "3"]
        w.send(packet(0xA2, b"\0\2" + text(b"$from/10m/t/+")))
        assert w.read() == (0xB0, b"\0\2")
        broker.publish("t/4", "4")
        w.send(PING)
        assert w.read() == PONG


def test_history_behind_a_cursor(three):
    # Broken if a client that goes on where an HTTP reader stopped got messages twice, at any broker.
    a, b, _ = three.brokers
    a.publish("t", "1")
    cursor = a.poll("t")[1]
    a.publish("t", "2")
    three.wait_equal()
    with Wire(b) as w:
        w.connect(b"me", version=5)
        w.send(subscribe_from(b"t", cursor.encode()))
        assert w.read()[0] == 0x90
        assert bodies(w, 1) == ["2"]
        b.publish("t", "3")
        assert bodies(w, 1) == ["3"]


def test_nonsense_is_refused(broker):
    # Broken if a client that mistypes the time waited for history that never comes.
    with Wire(broker) as w:
        w.connect(b"me", version=5)
        for topic, when in ((b"t", b"yesterday"), (b"t", b"10 m"), (b"$share/g/t", b"10m")):
            w.send(subscribe_from(topic, when))
            assert w.read() == (0x90, b"\0\1\0\x83")
    with Wire(broker) as w:
        w.connect(b"me")
        w.send(subscribe(b"$from/soon/t"))
        assert w.read() == (0x90, b"\0\1\x80")


@pytest.mark.both_engines
def test_a_client_goes_on_in_the_middle(broker):
    # Broken if a client that lost its connection missed the rest of its history, or got all of it again.
    for i in range(6):
        broker.publish("t", str(i))
    with Wire(broker) as w:
        assert w.connect(b"me", version=5, clean=False, props=TWO_AT_ONCE) == (0, 0)
        w.send(subscribe_from(b"t", b"earliest"))
        assert w.read()[0] == 0x90
        assert bodies(w, 1) == ["0"]
        assert [w.read()[1][-1:] for _ in "12"] == [b"1", b"2"]  # not acknowledged
    broker.publish("t", "6")
    with Wire(broker) as w:
        assert w.connect(b"me", version=5, clean=False, props=TWO_AT_ONCE) == (1, 0)
        assert bodies(w, 6) == ["1", "2", "3", "4", "5", "6"]
        w.send(subscribe_from(b"t", b"earliest"))  # it is not new
        assert w.read()[0] == 0x90
        broker.publish("t", "7")
        assert bodies(w, 1) == ["7"]


@pytest.mark.both_engines
def test_history_goes_on_elsewhere(three):
    # Broken if a client whose broker restarted, or that came to another one, missed the rest of its history.
    a, b, _ = three.brokers
    for i in range(4):
        a.publish("t", str(i))
    with Wire(a) as w:
        w.connect(b"me", version=5, clean=False, props=TWO_AT_ONCE)
        w.send(subscribe_from(b"t", b"earliest"))
        assert w.read()[0] == 0x90
        assert [w.read()[1][-1:] for _ in "01"] == [b"0", b"1"]
    a.restart()
    three.wait_linked()
    with Wire(a) as w:
        assert w.connect(b"me", version=5, clean=False, props=TWO_AT_ONCE) == (1, 0)
        assert [w.read()[1][-1:] for _ in "01"] == [b"0", b"1"]  # not acknowledged
    with Wire(b) as w:
        assert w.connect(b"me", version=5, clean=False, props=TWO_AT_ONCE) == (1, 0)
        assert bodies(w, 4) == ["0", "1", "2", "3"]
        a.publish("t", "4")
        assert bodies(w, 1) == ["4"]


@pytest.mark.parametrize("count", [2, 4])
def test_history_goes_on_when_its_broker_dies(three, count):
    # Broken if a client lost the history that it had not acknowledged because its broker died, in the middle of it or
    # right behind the last message.
    a, b, _ = three.brokers
    want = [str(i) for i in range(count)]
    for body in want:
        a.publish("t", body)
    with Wire(a) as w:
        w.connect(b"me", version=5, clean=False, props=TWO_AT_ONCE)
        w.send(subscribe_from(b"t", b"earliest"))
        assert w.read()[0] == 0x90
        assert [w.read()[1][-1:] for _ in "01"] == [b"0", b"1"]  # not acknowledged
        three.wait_equal()
        a.kill()
    with Wire(b) as w:
        assert w.connect(b"me", version=5, clean=False, props=TWO_AT_ONCE) == (1, 0)
        assert bodies(w, count) == want
        b.publish("t", "new")
        assert bodies(w, 1) == ["new"]


# ---- the last messages ----


@pytest.mark.both_engines
@pytest.mark.parametrize("count,want", [(1, "RS3"), (3, "R2S3"), (99, "R12S3")])
def test_the_last_messages(broker, count, want):
    # Broken if $last counted other topics, lost an older retained message, or sent a newer one twice.
    for body in "R12S3":
        broker.publish("t/" + body, body, headers={"Hearsay-Retain": "1"} if body.isalpha() else None)
        broker.publish("other", "x")
    with Wire(broker) as w:
        w.connect(b"me")
        w.send(subscribe(b"$last/%d/t/+" % count))
        assert w.read() == (0x90, b"\0\1\1")
        broker.publish("t/4", "4")
        assert bodies(w, len(want) + 1) == list(want + "4")
        w.send(packet(0xA2, b"\0\2" + text(b"$last/%d/t/+" % count)))
        assert w.read() == (0xB0, b"\0\2")
        broker.publish("t/5", "5")
        for wrong in (b"$last/0/t", b"$last/1h/t", b"$last/1000001/t", b"$last//t", b"$last/3", b"$last/3/$share/g/t"):
            w.send(subscribe(wrong))
            assert w.read() == (0x90, b"\0\1\x80")


@pytest.mark.both_engines
def test_each_filter_has_its_last_messages(broker):
    # Broken if the filters of one packet shared a count, or if QoS 0 messages that wait for their commit did not count.
    for i in range(100):
        broker.publish("ab"[i % 2], str(i), "?acks=0")
    with Wire(broker) as w:
        w.connect(b"me")
        w.send(packet(0x82, b"\0\1" + b"".join(text(b"$last/2/" + name) + b"\0" for name in (b"a", b"none", b"b"))))
        assert w.read() == (0x90, b"\0\1\0\0\0")
        broker.publish("none", "!")
        assert [w.read()[1][2:] for _ in range(5)] == [b"a96", b"a98", b"b97", b"b99", b"none!"]


@pytest.mark.both_engines
@pytest.mark.parametrize("moves", [False, True])
def test_the_last_messages_wait_for_their_client(cluster, moves):
    # Broken if a client that left before the search lost its last messages, or those that were published since.
    a, *others = cluster.make(1 + moves)
    cluster.wait_linked()
    for body in "123":
        a.publish("t", body)
    with Wire(a) as w:
        w.connect(b"me", version=5, clean=False, props=TWO_AT_ONCE)
        w.send(subscribe_from(b"window", b"latest"))
        assert w.read()[0] == 0x90
        for body in "xy":  # These fill the client's window, so the search does not begin.
            a.publish("window", body)
            assert w.read()[1].endswith(body.encode())
        w.send(packet(0x82, b"\0\2\0" + text(b"$last/2/t") + b"\1"))
        assert w.read()[0] == 0x90
    for body in "456":
        a.publish("t", body)
    cluster.wait_equal()
    with Wire(others[0] if moves else a.restart()) as w:
        assert w.connect(b"me", version=5, clean=False, props=TWO_AT_ONCE) == (1, 0)
        assert bodies(w, 7) == list("xy23456")


@pytest.mark.parametrize("where", ["CONNECT", "SUBSCRIBE"])
def test_ids_and_times_as_user_properties(broker, where):
    # Broken if a retained or replayed value looked new, or if a client got properties that another one had asked for.
    asking = {where: {"properties": properties(where, UserProperty=("with", "id, time"))}}
    broker.publish("t/a", "retained", headers={"Hearsay-Retain": "1"})
    broker.publish("t/b", "replayed")
    with Client(broker) as plain, Client(broker, **asking.get("CONNECT", {})) as c:
        plain.subscribe("$last/1/t/#", 0)
        c.subscribe("$last/1/t/#", 0, **asking.get("SUBSCRIBE", {}))
        broker.publish("t/c", "new")
        for row in broker.sqlite("SELECT id, time FROM log"):
            assert c.next().properties.UserProperty == list(zip(["hearsay-id", "hearsay-time"], row.split("|")))
            assert not hasattr(plain.next().properties, "UserProperty")
