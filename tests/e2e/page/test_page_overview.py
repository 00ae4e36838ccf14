"""The page's first screen, and what the page asks of the broker (docs/operation/PAGE.md), in a browser."""

import json

import pytest

from support import house, mqtt
from support.browser_page import Page, sign_in
from support.cluster import wait_for
from support.house import HOSTILE, RETAIN, add_user, login


@pytest.mark.long
def test_a_healthy_house_is_all_right(cluster, tmp_path):
    """Broken if a button that is pressed now and then, a burst of messages, or a client that has left in good order counts as trouble."""

    def messages_at(hours):
        return [("sensor", "1")] + [("button", "1")] * (hours in (9, 8.9, 8.8, 8.7, 8, 7.9, 7, 6.9, 6)) + [("log", "1")] * 20 * (hours == 9)

    broker = house.start_in_the_past(cluster, tmp_path, [i / 10 for i in range(90, -1, -1)], messages_at)
    broker.publish("tele/plug/LWT", "Online", headers=RETAIN)
    mqtt.Client(broker, "visitor").close()
    with mqtt.Client(broker, "quiet"), mqtt.Client(broker, "chatty") as chatty, Page(broker.url("/")) as page:
        page.wait("#card-disk", "Holds 9 hours of messages")
        page.wait("#verdict", "Everything is all right")
        assert "Delete" not in page.text("body")
        page.check()
        page.open_tab("System")
        for _ in range(50):
            chatty.publish("chat", "x")
        page.wait("#card-clients li:first-child", "chatty")
        page.click("#card-clients li:first-child a")
        page.wait("#sessions tbody tr:only-child", "chatty")
        page.click("nav >> text=Overview")
        page.click("#card-disk li a")
        page.click("#sizes-go")
        page.wait("#sizes td", "sensor")
        broker.kill()
        page.click("nav >> text=Overview")
        page.wait("#verdict", "No broker answers")


@pytest.mark.ci
def test_each_kind_of_trouble_leads_to_its_details(cluster, tmp_path):
    """Broken if the first screen lacks an alarm or a device in trouble, runs its name, or keeps it after it has recovered."""
    (tmp_path / "hearsay.conf").write_text("[alarm \"warm\"]\ntopic = attic\nwhen = value('t') > 30\nmessage = text('note')\n")
    hours_ago = [i / 4 for i in range(24, -1, -1)]
    broker = house.start_in_the_past(cluster, tmp_path, hours_ago, lambda hours: [("alive", "1")] + [("dead", "2")] * (hours >= 3),
                                     "--config", str(tmp_path / "hearsay.conf"))
    wait_for(lambda: broker.cluster()["connectors"][0]["state"] == "up", 30, "the alarm")
    broker.publish("attic", json.dumps({"t": 31, "note": HOSTILE}))
    broker.publish(f"zigbee2mqtt/{HOSTILE}/availability", '{"state":"offline"}', headers=RETAIN)
    with mqtt.Wire(broker) as wire:
        wire.connect(b"unplugged")
    with mqtt.Wire(broker) as wire, Page(broker.url("/")) as page:
        wire.connect(b"mistaken")
        wire.send(mqtt.packet(0x30, mqtt.text(b"$SYS/x")))
        page.wait("#verdict", "5 things need your attention")
        assert page.texts("img") == []
        page.check()
        for name, detail, target, text in ((HOSTILE, "“warm” has been on", "#topic-name", "attic"),
                                           ("dead", "silent for 3 hours; it used to send every 15 min", "#topic-facts", "silent for 3 hours"),
                                           (f"zigbee2mqtt/{HOSTILE}", "offline for", "#topic-value", "offline"),
                                           ("unplugged", "connection lost", "#sessions tbody tr:only-child", "unplugged"),
                                           ("mistaken", "message dropped", "#refusals", "$SYS/x")):
            row = f"#checks li:has(a:text-is('{name}'))"
            page.wait(row, detail)
            page.click(f"{row} a")
            page.wait(target, text)
            page("await page.goBack()")
        page.go("#devices")
        page.wait(".device.stale:has-text('dead')", "silent for 3 hours")
        page.go("#overview")
        house.publish_all(broker, [("attic", '{"t":20}'), ("dead", "3"), (f"zigbee2mqtt/{HOSTILE}/availability", "online")])
        with mqtt.Client(broker, "unplugged"):
            page.wait("#verdict", "1 thing needs your attention")


@pytest.mark.long
def test_the_forecast_for_the_disk(broker):
    """Broken if a disk that retention will not save is called all right, or one that it will save is not."""
    day, gb = 86400000, 10**9
    cases = [((10, 90, 30, 0), "There is room for about 100 days. Messages are kept for 30 days.", False),
             ((10, 90, 0, 0), "There is room for about 100 days.", False),
             ((10, 4, 30, 0), "The disk will be full in about 4 days.", True),
             ((10, 4, 30, 12), "The limit of 12.0 GB has room for about 12 days.", False),
             ((10, 0, 30, 0), "The disk is full.", True)]
    disks = [{"file_bytes": a * gb, "free_bytes": b * gb, "retention_ms": c * day, "retention_bytes": d * gb} for (a, b, c, d), _, _ in cases]
    with Page(broker.url("/#clients")) as page:
        found = page(f"""return page.evaluate(async disks => {{
            const {{forecast}} = await import('/page/disk.js');
            return disks.map(disk => forecast(disk, {10 * day})) }}, {json.dumps(disks)})""")
    assert [(one["outlook"][:len(words)], one["isTrouble"]) for one, (_, words, _) in zip(found, cases)] == [case[1:] for case in cases]


@pytest.mark.long
@pytest.mark.parametrize("anonymous", ([], ["news/#"]), ids=("closed", "partly-open"))
def test_a_visit_adds_no_refusal(broker, anonymous):
    """Broken if the page tries requests that the visitor may not make, before or after a login."""
    broker.publish("news/today", "7")
    house.save_board(broker, "home", [{"topic": "news/today"}])
    add_user(broker, "ada", role="admin")
    add_user(broker, "guest", subscribe=["news/#"])
    add_user(broker, "anonymous", subscribe=anonymous)

    def visit_all():
        for view in (*house.TABS, "charts?topic=news/today", "topic/news/today"):
            page.go("#" + view)
            page.wait(f"body[data-view={view.split('/')[0].split('?')[0]}]")

    with Page(broker.url("/")) as page:
        page("globalThis.refused = []; page.on('response', r => [401, 403].includes(r.status()) && refused.push(r.url())); await page.reload()")
        page.wait("#verdict", "No problems in what you may see" if anonymous else "Sign in")
        visit_all()
        if anonymous:
            page.click("#sign")
        sign_in(page, "guest")
        visit_all()
        page.wait(".legend", "1 reading")
        assert page("return refused") == []
    assert broker.http("GET", "/refusals", headers=login("ada", "ada-secret")).json()["refusals"] == []
