"""Shared subscriptions in the files and beside the brokers of the last release, which knows no claims."""
import pytest

from support.cluster import BIN, free_ports, wait_for
from support.mixed_cluster import Versioned, group
from support.mqtt import Client, Wire, packet, subscribe
from support.releases import build
from support.shares import SHARE, wait_known

OLDER = "6bad1acc"


def join(w):
    assert w.connect(b"worker", clean=False) == (0, 0)
    w.send(subscribe(SHARE.encode()))
    assert w.read() == (0x90, b"\0\1\1")


def work(w, last, skip=()):
    """Reads up to the message `last`, acknowledges all but those in `skip`, and returns the bodies."""
    bodies = []
    while last not in bodies:
        got = w.read()[1]
        bodies.append(got[7:].decode())
        if bodies[-1] not in skip:
            w.send(packet(0x40, got[5:7]))
    w.send(packet(0xC0))
    assert w.read() == (0xD0, b"")
    return bodies


def publish(broker, *bodies):
    for body in bodies:
        broker.publish("t/a", body)


@pytest.mark.ci
def test_a_share_survives_an_upgrade(cluster):
    # Broken if another release lost the backlog or the unacknowledged messages of a share.
    broker = Versioned(build(OLDER), cluster.folder, free_ports(1)[0])
    cluster.brokers.append(broker.start())
    publish(broker, "too early")
    with Wire(broker) as w:
        join(w)
        publish(broker, "1", "2", "3")
        assert work(w, "3", skip=["2"]) == ["1", "2", "3"]
    broker.stop()
    broker.binary = BIN
    publish(broker.start(), "4", "5")
    with Wire(broker) as w:
        assert w.connect(b"worker", clean=False) == (1, 0)
        assert work(w, "5", skip=["5"]) == ["2", "4", "5"]
    broker.stop()
    publish(broker.start(), "6")
    with Wire(broker) as w:
        assert w.connect(b"worker", clean=False) == (1, 0)
        assert work(w, "6")[-2:] == ["5", "6"]


@pytest.mark.long
@pytest.mark.parametrize("older_first", [True, False], ids=["older-first", "newer-first"])
def test_the_backlog_follows_a_member_between_releases(cluster, older_first):
    # Broken if a broker began at the end of the log because a broker of the other release had the position.
    brokers = group(cluster, *([build(OLDER), BIN] if older_first else [BIN, build(OLDER)]))
    with Wire(brokers[0]) as w:
        join(w)
        wait_known(cluster, 1)
        publish(brokers[0], "0a", "0b")
        assert work(w, "0b", skip=["0b"]) == ["0a", "0b"]
    for turn in 1, 2, 3:
        wait_known(cluster, 0)
        publish(brokers[0], f"{turn}a", f"{turn}b")
        cluster.wait_equal()
        with Wire(brokers[turn % 2]) as w:
            assert w.connect(b"worker", clean=False) == (1, 0)
            wanted = [f"{turn - 1}b", f"{turn}a", f"{turn}b"]
            assert work(w, f"{turn}b", skip=[f"{turn}b"])[-3:] == wanted
            wait_known(cluster, 1)


@pytest.mark.long
def test_a_rolling_upgrade_loses_no_message(cluster):
    # Broken if brokers of two releases each left some messages to the other, or to a broker that has stopped.
    brokers = group(cluster, build(OLDER), build(OLDER))
    workers, got = [], set()

    def connect(i):
        workers.append(Client(brokers[i], f"worker-{len(workers)}"))
        assert workers[-1].subscribe(SHARE, 1) == [1]
        wait_known(cluster, min(len(workers), 2))

    def all_arrive(name, at):
        wanted = {f"{name} {n}" for n in range(30)}
        publish(at, *wanted)

        def have_arrived():
            got.update(w.next().payload.decode() for w in workers for _ in range(w.got.qsize()))
            return wanted <= got
        wait_for(have_arrived, timeout=30, what=f"the messages '{name}'")

    connect(0)
    connect(1)
    for i in 0, 1:
        all_arrive(f"before upgrade {i}", brokers[i])
        workers[i].drop()
        brokers[i].stop()
        all_arrive(f"during upgrade {i}", brokers[1 - i])
        brokers[i].binary = BIN
        brokers[i].start()
        cluster.wait_linked()
        connect(i)
    all_arrive("afterwards", brokers[0])
    for worker in workers[2:]:
        worker.close()
