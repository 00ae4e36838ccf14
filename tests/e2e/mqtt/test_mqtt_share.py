"""$share/NAME/FILTER: clients that divide messages among them.  docs/reference/MQTT.md is the promise."""
import pytest

from support.mqtt import Client, Wire, packet, properties, subscribe, text

pytestmark = pytest.mark.both_engines


def test_each_message_goes_to_one_member(broker):
    # Broken if two workers did the same work, one did all of it, or a message was left out.
    count = 1000
    with Client(broker) as a, Client(broker) as b, Client(broker) as all_of_it, Client(broker) as writer:
        for worker, number in ((a, 1), (b, 2)):
            worker.subscribe("$share/g/t/#", 1, properties=properties("SUBSCRIBE", SubscriptionIdentifier=number))
        all_of_it.subscribe("t/#")
        for i in range(count):
            writer.paho.publish("t/a", str(i), 1)
        assert [int(all_of_it.next().payload) for _ in range(count)] == list(range(count))
        writer.publish("t/a", "end")
        writer.publish("t/a", "end")
        got = {}
        for worker, number in ((a, 1), (b, 2)):
            for m in iter(worker.next, None):
                assert m.properties.SubscriptionIdentifier == [number]
                if m.payload == b"end":
                    break
                got.setdefault(number, []).append(int(m.payload))
        assert sorted(got[1] + got[2]) == list(range(count))
        assert got[1] == sorted(got[1]) and len(got[1]) > count / 4 and len(got[2]) > count / 4


def test_another_member_gets_what_one_did_not_acknowledge(broker):
    # Broken if the work of a worker that died was lost, or done twice where it had been done.
    with Wire(broker) as a, Wire(broker) as b:
        for w, name in ((a, b"a"), (b, b"b")):
            w.connect(name)
            w.send(subscribe(b"$share/g/t"))
            w.read()
        for i in "1234":
            broker.publish("t", i)
        assert [a.read()[1][-1:], a.read()[1][-1:]] == [b"1", b"3"]
        assert [b.read()[1][-1:], b.read()[1][-1:]] == [b"2", b"4"]
        a.send(packet(0x40, b"\0\2"))
        a.send(packet(0xC0))
        a.read()
        a.close()
        assert b.read() == (0x32, text(b"t") + b"\0\3" + b"1")
        broker.publish("t", "5")
        assert b.read() == (0x32, text(b"t") + b"\0\4" + b"5")


def test_messages_wait_while_all_members_are_away(broker):
    # Broken if messages were kept for one member, which may never come back, and not for whoever comes first.
    for name in (b"a", b"b"):
        with Wire(broker) as w:
            w.connect(name, clean=False)
            w.send(subscribe(b"$share/g/t"))
            w.read()
    for i in "123":
        broker.publish("t", i)
    with Wire(broker) as w:
        assert w.connect(b"b", clean=False) == (1, 0)
        assert [w.read()[1][-1:] for _ in range(3)] == [b"1", b"2", b"3"]
        w.send(packet(0xA2, b"\0\1" + text(b"$share/g/t")))
        assert w.read() == (0xB0, b"\0\1")
        broker.publish("t", "4")
        w.send(packet(0xC0))
        assert w.read() == (0xD0, b"")


def test_qos_2_stays_with_its_member(broker):
    # Broken if a message that one client may have received was given to another as well.
    with Wire(broker) as b:
        with Wire(broker) as a:
            for w, name in ((a, b"a"), (b, b"b")):
                w.connect(name, clean=False)
                w.send(subscribe(b"$share/g/t", 2))
                w.read()
            with Client(broker) as writer:
                for i in "123":
                    writer.publish("t", i, 2)
            assert [a.read(), a.read()] == [(0x34, text(b"t") + b"\0\1" + b"1"), (0x34, text(b"t") + b"\0\2" + b"3")]
            a.send(packet(0x50, b"\0\2"))
            assert a.read() == (0x62, b"\0\2")
        with Client(broker) as writer:
            writer.publish("t", "4", 2)
        assert [b.read()[1][-1:], b.read()[1][-1:]] == [b"2", b"4"]
        with Wire(broker) as a:
            a.connect(b"a", clean=False)
            assert [a.read(), a.read()] == [(0x3C, text(b"t") + b"\0\1" + b"1"), (0x62, b"\0\2")]


def test_what_is_in_flight_is_finished_after_unsubscribe(broker):
    # Broken if a client that unsubscribed, and lost its connection, never got what was on its way.
    with Wire(broker) as w:
        w.connect(b"me", clean=False)
        w.send(subscribe(b"t"))
        w.read()
        broker.publish("t", "1")
        w.read()
        w.send(packet(0xA2, b"\0\1" + text(b"t")))
        w.read()
        broker.publish("t", "2")
    with Wire(broker) as w:
        w.connect(b"me", clean=False)
        assert w.read() == (0x3A, text(b"t") + b"\0\1" + b"1")
        broker.publish("t", "3")
        w.send(packet(0xC0))
        assert w.read() == (0xD0, b"")


def test_names_of_shares(broker):
    # Broken if a filter was shared under a name that 4.8.2 forbids.
    with Wire(broker) as w:
        w.connect(b"me", version=5)
        for wrong in (b"$share", b"$share/", b"$share/g", b"$share/g/", b"$share//t", b"$share/+/t"):
            w.send(packet(0x82, b"\0\1\0" + text(wrong) + b"\1"))
            first, body = w.read()
            assert (first, body[-1]) == (0x90, 0x8F if wrong != b"$share" else 1), wrong
        w.send(packet(0x82, b"\0\1\0" + text(b"$share/g/t") + b"\5"))
        assert w.read() == (0xE0, b"\x82")
