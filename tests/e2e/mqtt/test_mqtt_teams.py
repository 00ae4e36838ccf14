"""Shared subscriptions whose members are connected to several brokers."""
import pytest

from support import cluster as harness
from support.mqtt import Client, Wire, packet, subscribe
from support.shares import SHARE, wait_known


@pytest.mark.both_engines
def test_each_message_goes_to_one_member_of_the_cluster(three):
    # Broken if workers at three brokers did the same work three times, or if one of them had none.
    workers = [Client(broker, f"worker-{i}") for i, broker in enumerate(three.brokers)]
    for worker in workers:
        assert worker.subscribe(SHARE, 1) == [1]
    wait_known(three, 3)
    wanted = {f"{i}" for i in range(300)}
    for i in range(300):
        three.brokers[i % 3].publish("t/a", f"{i}")
    three.wait_equal()
    harness.wait_for(lambda: sum(w.got.qsize() for w in workers) >= 300, what="the messages")
    for broker in three.brokers:
        broker.publish("t/end", "end")
    harness.wait_for(lambda: sum(w.got.qsize() for w in workers) >= 303, what="the last ones")
    got = [[w.next().payload.decode() for _ in range(w.got.qsize())] for w in workers]
    assert all(len(some) > 50 for some in got), [len(some) for some in got]
    assert sorted(sum(got, [])) == sorted([*wanted, "end", "end", "end"])
    for worker in workers:
        worker.close()


@pytest.mark.both_engines
def test_a_group_goes_on_at_another_broker(three):
    # Broken if messages got lost that no member acknowledged, or that came while all were away.
    a, b, c = three.brokers
    with Wire(a) as w:
        w.connect(b"first", clean=False)
        w.send(subscribe(SHARE.encode()))
        assert w.read() == (0x90, b"\0\1\1")
        a.publish("t/a", "1")
        assert w.read()[1][-1:] == b"1"  # not acknowledged
    for body in "23":
        c.publish("t/a", body)
    three.wait_equal()
    with Wire(b) as w:
        w.connect(b"second")
        w.send(subscribe(SHARE.encode()))
        assert w.read() == (0x90, b"\0\1\1")
        for body in b"1", b"2", b"3":
            first, got = w.read()
            assert got[-1:] == body
            w.send(packet(0x40, got[5:7]))
        a.publish("t/a", "4")
        assert w.read()[1][-1:] == b"4"


@pytest.mark.both_engines
def test_a_new_group_begins_at_once(three):
    # Broken if what was published right after SUBACK was nobody's, or if a group began with older messages.
    a, b, _ = three.brokers
    a.publish("t/a", "older")
    three.wait_equal()
    with Wire(a) as w:
        w.connect(b"me")
        w.send(subscribe(SHARE.encode()), packet(0x30, b"\0\3t/anew"))
        assert w.read()[0] == 0x90
        assert w.read()[1][-3:] == b"new"
        b.publish("t/a", "newer")
        assert w.read()[1][-5:] == b"newer"


@pytest.mark.long
def test_others_deliver_what_a_dead_broker_had(three):
    # Broken if a part of the messages waited for a broker that never comes back.
    a, b, c = three.brokers
    with Client(a, "gone") as gone, Client(b, "there") as there:
        assert gone.subscribe(SHARE, 1) == [1] and there.subscribe(SHARE, 1) == [1]
        wait_known(three, 2)
        a.kill()
        for i in range(40):
            c.publish("t/a", f"{i}")
        assert sorted(int(there.next(30).payload) for _ in range(40)) == list(range(40))
