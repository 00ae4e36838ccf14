"""The role `viewer`: a user who can only look."""

import json
import os
import struct

import pytest

from support import house
from support.browser_page import Page, sign_in
from support.cluster import free_ports, hearsay, wait_for
from support.raw import Closed
from support.releases import build
from support.rights import ADMIN_LOGIN, JsonClient, MqttClient, add_user, ask, authorization, start_closed


def status(broker, login, method, path, body=None):
    return broker.http(method, path, body, headers=authorization(login)).status


def test_a_viewer_reads_everything_and_changes_nothing(cluster):
    # Broken if one command does not make such a user, or it can publish or touch a work group.
    broker = start_closed(cluster)
    made = hearsay(
        "user",
        "add",
        "wall",
        "--role",
        "viewer",
        "--deny-subscribe",
        "camera/#",
        "--port",
        str(broker.port),
        "--user",
        ADMIN_LOGIN[0],
        env={"HEARSAY_PASSWORD": ADMIN_LOGIN[1]},
    )
    assert made.returncode == 0, made.stderr
    wall = ("wall", made.stdout.strip())
    ask(broker, "POST", "/groups/jobs?topic=t&lease=1h")
    for topic in "t", "$boards/home", "camera/door":
        ask(broker, "POST", "/topics/" + topic, "1", Hearsay_Retain="1")
    leased = ask(broker, "POST", "/groups/jobs/take?wait=20").json()["messages"][0]["id"]
    before = ask(broker, "GET", "/groups").json()["groups"]

    for path in (
        "/latest/t",
        "/retained/$boards/%23",
        "/series/t?since=1h",
        "/topics/$dead/jobs/%23?last=1",
        "/groups/jobs",
        "/topics/$SYS/%23?last=1",
        "/cluster",
        "/sessions",
        "/rates",
    ):
        assert status(broker, wall, "GET", path) == 200, path
    refused = [
        ("GET", "/latest/camera/door"),
        ("GET", "/users"),
        ("GET", "/config"),
        ("POST", "/topics/t"),
        ("POST", "/topics/$boards/wall"),
        ("DELETE", "/retained/t"),
        ("DELETE", "/topics/t"),
        ("POST", "/users/wall"),
        ("POST", "/groups/new?topic=t"),
        ("POST", "/groups/new?topic=$SYS/%23"),
        ("POST", "/groups/jobs?lease=1s"),
        ("DELETE", "/groups/jobs"),
        ("POST", "/groups/jobs/take?wait=0"),
    ]
    verbs = ("done", "fail", "later", "extend")
    for method, path in refused + [("POST", f"/groups/jobs/{verb}?id={leased}") for verb in verbs]:
        assert status(broker, wall, method, path) == 403, path
    with JsonClient(broker, wall) as client:
        requests = [
            {"type": "take"},
            {"type": "group", "lease": "1s"},
            *({"type": verb, "id": leased} for verb in verbs),
        ]
        for request in requests:
            assert "a viewer may only look" in str(client.call(group="jobs", **request)), request
    after = ask(broker, "GET", "/groups").json()["groups"]
    assert [(g["group"], g["lease_ms"]) for g in after] == [(g["group"], g["lease_ms"]) for g in before]
    ask(broker, "POST", f"/groups/jobs/extend?id={leased}")  # it is still leased

    assert status(broker, ADMIN_LOGIN, "POST", "/users/wall", '{"publish":["t"]}') == 400
    assert "the role viewer allows it" in ask(broker, "GET", "/users/wall?subscribe=t").json()["reason"]
    broker.kill()
    broker.start()
    assert (status(broker, wall, "GET", "/latest/t"), status(broker, wall, "DELETE", "/groups/jobs")) == (200, 403)


@pytest.mark.parametrize("version", [4, 5])
def test_a_viewer_disturbs_no_mqtt_client(cluster, version):
    # Broken if a viewer can join a share, leave a will or a session, or take the client id of a device.
    broker = start_closed(cluster)
    wall = add_user(broker, "wall", role="viewer")
    ask(broker, "POST", "/users/anonymous", '{"subscribe":["t"]}')
    for_an_hour = struct.pack("!BI", 0x11, 3600)
    with MqttClient(broker, None, "lamp") as lamp, MqttClient(broker, wall, "lamp", version) as viewer:
        lamp.connect()
        viewer.connect(clean=False, properties=for_an_hour)
        lamp.ping()
        assert not viewer.subscribe("$share/g/t") and not viewer.subscribe("$share/g/$SYS/#")
        assert viewer.subscribe("t", 1)
        ask(broker, "POST", "/topics/t", "hello")
        assert viewer.next_message().endswith(b"hello")
    wait_for(lambda: ask(broker, "GET", "/sessions").json()["sessions"] == [])
    with MqttClient(broker, wall, "wall", version) as viewer, pytest.raises(Closed):
        viewer.connect(will=("t", "gone"))


@pytest.mark.long
def test_a_viewer_has_no_rights_at_an_older_broker(cluster):
    # Broken if 0.3.0 lets a viewer use work groups, or keeps the role that the user had before.
    key, ports = os.path.join(cluster.folder, "cluster.key"), free_ports(2)
    with open(os.open(key, os.O_WRONLY | os.O_CREAT, 0o600), "w") as file:
        file.write(hearsay("key").stdout)
    cluster.write_peers(ports)
    old = cluster.add(ports[0], program=build("8c1487a7"), args=["--cluster-key", key]).start(ready=False)
    new = cluster.add(ports[1], args=["--cluster-key", key]).start()
    cluster.wait_linked()
    viewers = [add_user(new, "wall", role="viewer"), add_user(new, "demoted", role="admin", subscribe=["#"])]
    add_user(new, "admin", role="admin")
    ask(
        new,
        "POST",
        "/users/demoted",
        json.dumps({"role": "viewer", "subscribe": []}),
        login=("admin", "secret-of-admin"),
    )
    wait_for(lambda: status(old, viewers[1], "GET", "/users") == 403)
    wait_for(lambda: status(old, viewers[1], "GET", "/topics/t?last=1") == 403)
    for viewer in viewers:
        assert status(new, viewer, "GET", "/topics/t?last=1") == 200
        for method, path in ("POST", "/groups/g?topic=t"), ("POST", "/groups/g?topic=$SYS/%23"), ("POST", "/topics/t"):
            assert status(old, viewer, method, path) == 403, path
    old.program = new.program
    old.restart()
    assert [status(old, viewer, "GET", "/topics/t?last=1") for viewer in viewers] == [200, 200]


@pytest.mark.long
def test_the_page_adds_a_viewer_who_sees_each_view(cluster, tmp_path):
    # Broken if the button makes another kind of user, or a view refuses a viewer or offers it a change.
    broker = house.start_house(cluster, tmp_path, 60)
    house.add_user(broker, "anonymous")
    with Page(broker.url("/#users")) as page:
        sign_in(page, "ada")
        page.click("#viewer-add")
        page.fill("#user-name", "wall")
        page.check()
        page.click("#user-save")
        page.wait("#user-list tr:has-text('wall')", "viewer")
        secret = page.text("#users-said .secret")
        page.click("#sign")
        page.fill("#login-secret", secret)
        page("await page.keyboard.press('Enter')")
        page.wait("#sign", "Sign out")
        page("page.on('response', answer => [401, 403].includes(answer.status()) && complaints.push(answer.url()))")
        for name, (target, last) in house.VIEWS.items():
            if name != "users":
                page.go(target)
                page.wait(last)
                offered = page(
                    "return page.getByRole('button', {name: /^(Pin|Edit|Retry|Publish|Remove r|Disconnect|End s)/}).count()"
                )
                assert offered == 0, name
        page.check()
