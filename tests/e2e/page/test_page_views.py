"""The page's views of topics, work groups and users (docs/operation/PAGE.md), in a browser."""
import json
import urllib.parse

import pytest

from support import house
from support.browser_page import PHONE, Page, download, sign_in
from support.cluster import wait_for
from support.house import HOSTILE, RETAIN, add_user, login, publish_all, refuse_next, take

pytestmark = pytest.mark.long

SVG = '<svg xmlns="http://www.w3.org/2000/svg" onload="document.title=`ran`"><script>document.title=`ran`</script></svg>'


def open_topic(page, topic):
    page.go("#topic/" + urllib.parse.quote(topic))
    page.wait("#topic-name", topic)


@pytest.mark.parametrize("screen", ({}, {**PHONE, "colorScheme": "dark"}), ids=("wide-light", "phone-dark"))
def test_each_view_of_a_house(cluster, tmp_path, screen):
    """Broken if a view with real content fails axe-core or is too wide, or if the first screen lacks the device that has died."""
    broker = house.start_house(cluster, tmp_path, 60)
    with Page(broker.url("/"), **screen) as page:
        page.wait("#card-devices", "Cellar sensor")
        assert page.box("#urgent li:first-child a")["y"] < page.box("#pinned")["y"] < 300
        for target, last in house.VIEWS.values():
            page.go(target)
            page.wait(last)
            page.check()


def test_each_view_of_the_demonstration(cluster, tmp_path):
    """Broken if the house of ./run lacks what it is there to show, or if a red or faded tile fails axe-core."""
    broker = house.start_demo(cluster, tmp_path)
    for screen in ({}, {**PHONE, "colorScheme": "dark"}):
        with Page(broker.url("/"), **screen) as page:
            page.wait("#card-devices li:has-text('Cellar')", "Battery: 2 %")
            page.click(".tile:has-text('Freezer')")  # in its middle, and not on its title
            page.wait("#topic-name", "Freezer")
            page.go("#devices")
            page.wait(".device.trouble:has-text('Attic')", "Alarm: hot")
            for name, value in (("Washing machine", " W"), ("Bathroom", "9 %"), ("Greenhouse", "°C"), ("Water meter", "m³"), ("balcony", "Soil")):
                page.wait(f".device:has-text('{name}')", value)
            assert page.texts(".device:has-text('Attic') a:has(.bad) span") == ["Temperature"]
            for target, last in house.DEMO_VIEWS.values():
                page.go(target)
                page.wait(last)
                page.check()
            page.click("#chart-alarm")
            page.fill("#alarm-limit", "-12")
            page.wait("#alarm .verdict", "would have fired once")
            page.check()


def test_the_value_and_history_of_a_topic(broker):
    """Broken if a click shows only one row, paging loses a message, or formatting changes a value."""
    bodies = [f'{{"n":{i},"id":12345678901234567890,"in":{{"t":21.50}}}}' for i in range(70)]
    publish_all(broker, [("a b/50%?", body) for body in bodies])
    with Page(broker.url("/#topics")) as page:
        page.click("#tree .has-value")
        page.wait("#topic-value mark", "69")
        page("await page.reload()")
        page.wait("#topic-value", "12345678901234567890")
        assert page.texts("#topic-value mark") == ["69"] and "21.50" in page.text("#topic-value")
        bodies.append(json.dumps({"n": 69, "in": {"t": 22}, HOSTILE: HOSTILE}))
        page.click("#topic-publish summary")
        page.fill("#publish-body", bodies[-1])
        page.click("#publish button")
        page.wait("#topic-value mark", "22")
        assert page.texts("#topic-value mark") == ["22", f'"{HOSTILE}"'] and page.texts("img") == []
        page.click("#topic-older")
        page.wait("#topic-log td", '"n":0,')
        assert page.texts("#topic-log .body") == bodies[::-1]
        page("await page.goBack()")
        page.wait("#tail td", HOSTILE)


def test_pictures_binary_and_long_bodies(broker):
    """Broken if a body is shown in the wrong form, is run, or differs after a download."""
    picture, long = house.png(64, 48), "ä word " * 40000 + "the end"
    broker.publish("camera", picture)
    broker.publish("damaged", picture[:20])
    broker.publish("drawing.svg", SVG, headers={"Content-Type": "image/svg+xml"})
    publish_all(broker, [("long", long), ("long", "short"), ("deep", "[" * 50000 + "]" * 50000)])
    publish_all(broker, [("wide", json.dumps({"k" * 300000: [1] * 100000}))] * 2)  # its paths add up to 30 GB
    with Page(broker.url("/#topic/camera")) as page:
        page.wait("#tree .newest", "PNG picture, 9.3 KB")
        assert page("return page.locator('#topic-value img').evaluate(async e => (await e.decode(), e.naturalWidth))") == 64
        assert download(page, "#topic-download") == ("camera.png", picture)
        open_topic(page, "damaged")
        page.wait("#topic-value .hex", "89 50 4e 47")
        open_topic(page, "drawing.svg")
        page.wait("#topic-value", SVG)
        assert page.texts("#topic-value :is(img, svg)") == [] and page("return page.title()") == "drawing.svg – Hearsay"
        assert download(page, "#topic-download") == ("drawing-svg.txt", SVG.encode())
        for topic in ("deep", "wide"):
            open_topic(page, topic)
            page.wait("#topic-value", "only the beginning")
        open_topic(page, "long")
        page.click("#topic-log .body:has-text('word')")
        page.click("#topic-log >> text=Full message")
        page.click("#whole-body button")
        page.wait("#whole-body", "the end")
        assert download(page, "#whole-download") == ("long.txt", long.encode())
        page.click("#whole .close")
        page.click("#topic-whole")
        page.wait("#whole-body", "short")
        page.check()


def test_the_tree_has_a_value_for_every_topic(cluster, tmp_path):
    """Broken if a topic with children, or one far down, lacks its value, its age or its mark."""
    broker = house.start_in_the_past(cluster, tmp_path, [3], lambda _: [(f"lamp/{i}", f"value {i}") for i in range(80)])
    broker.publish("lamp", "kept", headers=RETAIN)
    broker.publish("lamp", "newer")
    with Page(broker.url("/#topics")) as page:
        page.wait("#tree [aria-expanded] .newest", "newer")
        page.wait("#tree .badge", "retained")
        page.click("#tree .arrow")
        page("await page.locator('#tree').evaluate(tree => { tree.scrollTop = tree.scrollHeight; })")
        page.wait("#tree > div:has-text('value 79') .age", "3 hours")
        assert page.texts("#tree > div:has-text('value') .badge:not(:empty)") == []


def test_the_tree_shows_the_values_that_matter(broker):
    """Broken if a row shows times, ids or signal strengths before readings, or the values take a request each."""
    cases = {"climate": ({"battery": 97, "humidity": 48.123, "last_seen": "2026-01-02T03:04:05Z", "linkquality": 80, "temperature": 21.5}, "21.5° · 48.12 %"),
             "door": ({"battery": 97, "contact": False, "linkquality": 60}, "Open"),
             "inverter": ({"value": 1500.4}, "1,500"),
             "other": ({"id": 7, "ts": 1767323045, "level": 3, "mode": HOSTILE[:20]}, f"level 3 · mode {HOSTILE[:20]}"),
             "plug": ({"Time": "2026-01-02T03:04:05", "ENERGY": {"Total": 412.5, "Factor": 0.9, "Power": 60, "Voltage": 230}}, "60 W · 412.5 kWh")}
    publish_all(broker, [(topic, json.dumps(body)) for topic, (body, _) in cases.items()])
    with Page(broker.url("/#clients")) as page:
        page("globalThis.asked = []; page.on('request', request => asked.push(request.url()))")
        page.open_tab("Topics")
        page.wait("#tree .newest", "21.5")
        assert page.texts("#tree .newest") == [headline for _, headline in cases.values()]
        assert {url.count("topic=") for url in page("return asked") if "inverter" in url} == {len(cases)}
        publish_all(broker, [("inverter", '{"value":7}')])
        page.wait("#tree .newest:text-is('7')")
        page("await page.setViewportSize({width: 2400, height: 900})")
        assert page.box("#topics")["width"] > 2300


def test_the_history_begins_with_the_newest_message(broker):
    """Broken if a search begins in the past, or loses a message between its pages."""
    publish_all(broker, [("t", str(i)) for i in range(250)])
    with Page(broker.url("/#history")) as page:
        page.click("#search-more")
        page.wait("#search-said", "250 messages")
        assert page.texts("#found .body") == [str(i) for i in reversed(range(250))]


def test_a_subtree_is_searched_cleared_and_deleted(broker):
    """Broken if the question has the wrong number, Cancel removes something, or other topics are hit."""
    for topic in ("car/a", "car/a", "car/b", "cart"):
        broker.publish(topic, "x", headers=RETAIN)
    publish_all(broker, [("z/../cart", "dots")])

    def ask(action, question):
        page.click("main .menu summary:visible")
        page.click(f".actions button:visible:has-text('{action}')")
        page.wait("#removal-text", question)

    def confirm(result):
        page.click("#removal-go")
        page.wait("#removal-text", result)
        page.click("#removal-close")

    with Page(broker.url("/#topics")) as page:
        page.click("#tree .level:text-is('car')")
        ask("Delete", "3 messages")
        page.check()
        page.click("#removal-close")
        page.click("#tail-actions summary")
        page.click("#tail-actions >> text=Search")
        page.wait("#search-said", "3 messages")
        page.open_tab("Topics")
        ask("Clear", "2 retained messages will be cleared")
        confirm("Cleared 2")
        assert [m["topic"] for m in broker.http("GET", "/retained/%23").json()["messages"]] == ["cart"]
        ask("Delete", "5 messages")
        confirm("Deleted")
        page.wait("#tail-note", "no messages yet")
        open_topic(page, "z/../cart")
        page.wait("#topic-value", "dots")
        assert page.box("#topic-value .json")["height"] < 30, "a short value is broken into lines"
        ask("Delete", "1 message ")
        confirm("Deleted")
        page.wait("#topic-note", "no messages")
    assert [m["topic"] for m in broker.read_all()] == ["cart"]


def test_dead_letters_are_sent_back_once(broker):
    """Broken if a group's state is not shown, or a dead letter returns changed or twice."""
    assert broker.http("POST", "/groups/resize?topic=jobs/%23&attempts=1&lease=1h", b"").status < 300
    broker.publish("jobs/" + HOSTILE, b"\xff\x00", headers={"Hearsay-Meta-Size": "small"})
    broker.publish("jobs/slow", "slow")
    first = refuse_next(broker, "resize")
    take(broker, "resize")
    with Page(broker.url("/#groups/resize")) as page:
        page.wait("#group-list [data-column=Backlog]", "1")
        page.wait("#worker-list [data-column=Messages]", "1")
        page.wait("#dead-list tr:has-text('its worker refused it')", HOSTILE)
        for _ in range(2):
            page.wait("#dead-list td", "waiting")
            page.click("#dead-retry")
            page.wait("#dead-said", "Retried 1 dead letter")
            page.wait("#dead-list tbody tr:first-child", "retried")
            again = refuse_next(broker, "resize")
            assert all(again[member] == first[member] for member in ("topic", "body_base64", "meta"))
    assert len(broker.poll("$again/#")[0]) == 2


def test_a_group_is_paused_and_rewound(broker):
    """Broken if a button has no effect, a warning is not shown, or a worker's reason is taken for markup."""
    assert broker.http("POST", "/groups/mail?topic=mail&attempts=1&alarm_dead=1", b"").status < 300
    broker.publish("mail", "hello")
    assert broker.http("POST", f"/groups/mail/fail?id={take(broker, 'mail')['id']}&reason=%3Cb%3Eno%3C/b%3E", b"").status == 200
    with Page(broker.url("/#groups/mail")) as page:
        page.wait("#dead-list [data-column=Reason]", "<b>no</b>")
        page.wait("#group-warnings", "has 1 dead letter")
        page.click("#group-pause")
        page.wait("#group-list [data-column=State]", "paused")
        page.click("#group-rewind")
        page.fill("#rewind-time", "2020-01-02T03:04:05")
        page.click("#rewind-go")
        page.wait("#group-list [data-column=Waiting]", "1")
        page.click("#group-pause:has-text('Resume')")
        assert take(broker, "mail")["body"] == "hello"


def test_a_rewind_asks_before_it_skips_jobs(broker):
    """Broken if one click drops unfinished jobs, or the question does not say how many."""
    assert broker.http("POST", "/groups/mail?topic=mail", b"").status < 300
    broker.publish("mail", "one")
    broker.publish("mail", "two")
    with Page(broker.url("/#groups/mail")) as page:
        page.wait("#group-list [data-column=Waiting]", "2")
        page.click("#group-rewind")
        page.fill("#rewind-time", "2020-01-02T03:04:05")
        page("await page.selectOption('#rewind-start', 'latest')")
        page.click("#rewind-go")
        page.wait("#rewind-problem", "This skips 2 unfinished jobs")
        assert broker.http("POST", "/groups/mail/preview-rewind?start=latest", b"").json()["skipped"] == 2
        page.click("#rewind-go")
        page.wait("#group-said", "has skipped 2 unfinished jobs")


def test_a_dead_letter_stays_if_it_cannot_be_sent_back(broker):
    """Broken if a user without the right to publish loses a dead letter, or leaves it leased."""
    assert broker.http("POST", "/groups/mail?topic=mail&attempts=1&lease=1h", b"").status < 300
    assert broker.http("POST", "/groups/mail.dead?topic=$dead/mail/%23&lease=1h", b"").status < 300
    broker.publish("mail", "hello")
    refuse_next(broker, "mail")
    add_user(broker, "anonymous", role="monitor", subscribe=["mail", "$dead/#"])
    with Page(broker.url("/#groups/mail")) as page:
        page.click("#dead-retry")
        page.wait("#dead-said", "Stopped after 0 dead letters: log in")
    assert take(broker, "mail.dead")["body"] == "hello"


def test_an_administrator_adds_and_changes_users(broker):
    """Broken if a secret or password from the page does not work, or the list hides the rights of a role."""
    add_user(broker, "ada", role="admin")
    add_user(broker, "anonymous")
    with Page(broker.url("/#users"), permissions=["clipboard-read", "clipboard-write"]) as page:
        sign_in(page, "ada")
        page.wait("#user-list tr:has-text('ada') [data-column='May read']", "everything")
        page.click("#user-add")
        page.fill("#user-name", "lamp")
        page.fill("#user-publish", "lamps/#/x")
        page.click("#user-save")
        page.wait("#user-problem", "#")
        page.check()
        page.fill("#user-publish", "lamps/#\nliving room/%u\n")
        page.click("#user-save")
        page.click("#users-said button")
        page.wait("#users-said button", "Copied")
        lamp = login("lamp", page("return page.evaluate(() => navigator.clipboard.readText())"))
        broker.publish("living room/lamp", "on", headers=lamp)
        assert broker.http("GET", "/cluster", headers=lamp).status == 403

        page.click("[aria-label='Change lamp']")
        page("await page.selectOption('#user-role', 'monitor')")
        page.click("#user-save")
        page.wait("#user-list tr:has-text('lamps/#')", "$SYS/#")
        assert broker.http("GET", "/cluster", headers=lamp).status == 200

        page.click("[aria-label='Change ada']")
        page("await page.selectOption('#user-login', 'password')")
        page.fill("#user-password", "grüne Tür")
        page.click("#user-save")
        page.wait("#user-list tr:has-text('ada')", "password")
        assert broker.http("GET", "/users", headers=login("ada", "grüne Tür")).status == 200


def test_a_reader_is_told_what_it_may_not_do(broker):
    """Broken if the topic's view needs more than the right to read, or hides a refusal."""
    publish_all(broker, [("news", "5"), ("private", "2")])
    add_user(broker, "guest", subscribe=["news"])
    add_user(broker, "anonymous")
    with Page(broker.url("/#topic/news")) as page:
        sign_in(page, "guest")
        page.wait(".legend", "1 reading")
        page.click("#topic-actions summary")
        page.click("#topic-actions >> text=Delete")
        page.wait("#removal-text", "admin")
        assert page("return page.isHidden('#removal-go')")
        page.click("#removal-close")
        open_topic(page, "private")
        page.wait("#topic-note", "subscribe")
        assert page("return page.isHidden('#topic-value')")


def test_rates_from_before_the_page_opened(broker):
    """Broken if the charts of rates begin empty, or /rates loses publishes."""
    def publishes():
        return [interval["publishes"] for interval in broker.http("GET", "/rates").json()["intervals"]]

    wait_for(publishes, 60, "the first interval")
    publish_all(broker, [("t", "x")] * 500)
    wait_for(lambda: sum(publishes()[:-1]) == 500, 60, "a quiet interval after the publishes")
    with Page(broker.url("/#system")) as page:
        page.wait(".figure[aria-label=Published]", "peak")
