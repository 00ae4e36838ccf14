"""`hearsay clients`, its routes and its view in the page. sim/whole/scenarios/server/clients_test.c has the cases with faults."""
import json
import re

import pytest

from support import cluster as harness
from support.browser_page import PHONE, Page
from support.cluster import wait_for
from support.mqtt import Wire, packet, subscribe, text

ODD = "a/../b?c#%41 +\"\\<b>é"


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    cluster = harness.Cluster(tmp_path_factory.mktemp("clients"))
    cluster.make(2, args=["--client-events", "yes"])
    cluster.wait_linked()
    yield cluster.brokers
    assert cluster.close() == []


def listed(broker, *words):
    done = broker.cli("clients", "--json", *words)
    assert (done.returncode, done.stderr) == (0, "")
    return [json.loads(line) for line in done.stdout.splitlines()]


@pytest.mark.both_engines
def test_find_kick_and_end_from_another_broker(pair):
    # Broken if an operator has to know the client's broker, or if an odd client id cannot be named.
    here, there = pair
    with Wire(there) as device:
        device.connect(ODD.encode(), clean=False, keep_alive=60)
        address = "127.0.0.1:%d" % device.socket.getsockname()[1]
        [found] = listed(here, address)
        assert (found["client"], found["keep_alive"], found["broker"]) == (ODD, 60, f"127.0.0.1:{there.port}")
        assert re.search(rf"\n{re.escape(ODD)} +connected +anonymous +{address} +3.1.1 ", here.cli("clients", "B?C").stdout)
        assert "is disconnected from" in here.cli("clients", "kick", ODD).stderr
        assert device.read() is None
    assert "is not connected" in here.cli("clients", "kick", ODD).stderr
    assert "closed: the administrator 'anonymous' has disconnected it" in here.cli("clients", "refused", address).stdout
    assert here.cli("clients", "end", ODD).returncode == 0
    assert ODD not in [s["client"] for s in listed(here)]
    assert [(s["ended"], s["left_reason"]) for s in listed(here, "list", ODD)] == [(True, "kicked")]
    again = here.cli("clients", "end", ODD)
    assert again.returncode != 0 and "no broker has a session" in again.stderr

    events = wait_for(lambda: len(found := [m for m in here.read_all("$SYS/clients/%2B") if address in m["body"]]) == 2 and found)
    assert events[0]["topic"] == '$SYS/clients/a%2F..%2Fb?c%23%2541 %2B"\\<b>é'
    assert [json.loads(m["body"])["online"] for m in events] == [1, 0]
    assert not [m for m in here.read_all() if m["topic"].startswith("$")]


def test_long_ids_come_in_several_parts(pair):
    # Broken if clients with huge ids make an answer too long for the link between brokers.
    here, there = pair
    names = [f"long{i}" + '"' * 65000 for i in range(6)]
    wires = [Wire(there) for _ in names]
    for wire, name in zip(wires, names):
        wire.connect(name.encode())
    assert [s["client"] for s in listed(here, "long")] == names
    assert len(here.cli("clients", "long").stdout) < 2000
    events = wait_for(lambda: [m for m in there.read_all("$SYS/clients/%2B") if "/long" in m["topic"]])
    assert all(len(m["body"]) < 1000 for m in events)
    for wire in wires:
        wire.close()


def test_wrong_requests(pair):
    # Broken if a mistake silently does something else than was meant.
    broker = pair[0]
    for call in ("GET /sessions?all=yes", "GET /sessions?ended=2", "GET /sessions?search=%", "GET /sessions?serch=a",
                 "GET /sessions?client=a&search=b", "GET /refusals?limit=1001", "DELETE /sessions/", "DELETE /sessions/a?end=true",
                 "DELETE /sessions/a?ends=1"):
        assert broker.http(*call.split()).status == 400, call
    for position in 2**30 - 1, 2**32 - 1, 2**64 - 1:
        assert broker.http("GET", f"/sessions?all=1&ended=1&from={position}").status == 200
    assert broker.http("DELETE", "/sessions/%00%ff").status == 404
    for words in ["kick"], ["end", ""], ["kik", "a"], ["kick", "a", "b"]:
        assert broker.cli("clients", *words).returncode == 2


@pytest.mark.long
@pytest.mark.parametrize("screen", [{}, PHONE], ids=["wide", "phone"])
def test_the_page(pair, screen):
    # Broken if the page lacks the clients or refusals of another broker, or its buttons hit another client.
    here, there = pair
    with Wire(there) as device, Wire(here) as other:
        device.connect(ODD.encode(), clean=False)
        other.connect(b"bystander")
        device.send(packet(0x30, text(b"$SYS/<i>")), subscribe(b"plugs/#"))
        assert device.read()[0] == 0x90
        with Page(here.url("/#clients"), **screen) as page:
            page.wait("#sessions", "bystander")
            page.wait("#refusals", "Message dropped: $SYS/<i>")
            page.check()
            page.fill("#client-id", "<B>")
            page.wait("#sessions tbody tr:only-child", "plugs/#")
            page.click("#sessions >> text=Disconnect")
            assert device.read() is None
            page.wait("#clients-said", "was disconnected")
            page("await page.evaluate(() => { window.confirm = () => true; })")
            page.click("#sessions >> text=End session")
            page.wait("#clients-said", "has ended")
            page.check()
        assert [s["client"] for s in listed(there)] == ["bystander"]
