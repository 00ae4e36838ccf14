"""A restart publishes no will that was discarded, and none a second time."""
import pytest

from support.cluster import BIN, free_ports
from support.mixed_cluster import Versioned
from support.mqtt import packet, text
from support.owned_sessions import ANONYMOUS, Device, stored, visit
from support.releases import build

CLIENTS = {"clean": True, "persistent": False}


def wait_for_notes(broker):
    """The SUBACK of a persistent session leaves once all earlier notes are on disk."""
    with Device(broker, "marker", ANONYMOUS) as marker:
        marker.subscribe("nothing")
        marker.leave()


def publish_once(device):
    device.send(packet(0x32, text(b"x") + b"\0\1"))
    assert device.read() == (0x40, b"\0\1")


def wills_after_a_clean_start(broker, client):
    """A clean start makes the broker publish at once any will that it has of the client."""
    with Device(broker, client, ANONYMOUS, clean=True) as device:
        publish_once(device)  # it is stored behind the will
    return stored(broker, "will/" + client)


@pytest.mark.parametrize("count", [1, 2], ids=["one broker", "two brokers"])
@pytest.mark.parametrize("end", ["stop", "kill"])
def test_a_restart_sends_no_will_after_disconnect(cluster, count, end):
    # Broken if a restart published the wills of clients that had left with DISCONNECT, or lost those of connected ones.
    broker = cluster.make(count)[0]
    devices = [Device(broker, name, ANONYMOUS, clean, will=True) for name, clean in CLIENTS.items()]
    with Device(broker, "connected", ANONYMOUS, clean=True, will=True):
        wait_for_notes(broker)
        for device in devices:
            device.leave()
        wait_for_notes(broker)
        getattr(broker, end)()
    broker.start()
    for name in CLIENTS:
        assert wills_after_a_clean_start(broker, name) == []
    assert wills_after_a_clean_start(broker, "connected") == ["gone"]


def test_a_client_that_returns_right_after_disconnect_has_no_will(cluster):
    # Broken if a CONNECT, at the same broker or another, published a will whose record was still being deleted.
    brokers = cluster.make(2)
    cluster.wait_linked()
    for i in range(40):
        device = Device(brokers[i // 2 % 2], "mover", ANONYMOUS, clean=True, will=True)
        publish_once(device)  # by then the record of the will is on disk, too
        device.leave()
    visit(brokers[0], "mover", ANONYMOUS, clean=True)
    assert [wills_after_a_clean_start(b, "mover") for b in brokers] == [[], []]


@pytest.mark.ci
@pytest.mark.parametrize("end", ["stop", "kill"])
def test_an_upgrade_sends_no_will_after_disconnect(cluster, end):
    # Broken if the wills that an older broker failed to remove from its file were published, or true ones were lost.
    broker = Versioned(build("6bad1acc"), cluster.folder, free_ports(1)[0])
    cluster.brokers.append(broker)
    broker.start()
    for name, clean in CLIENTS.items():
        Device(broker, name, ANONYMOUS, clean, will=True).leave()
    with Device(broker, "connected", ANONYMOUS, clean=True, will=True):
        wait_for_notes(broker)
        getattr(broker, end)()
    broker.binary = BIN
    broker.start()
    if end == "stop":  # after a crash, that file does not say which clients had left
        assert [wills_after_a_clean_start(broker, name) for name in CLIENTS] == [[], []]
    assert wills_after_a_clean_start(broker, "connected") == ["gone"]
