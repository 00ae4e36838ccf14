"""The page's views of topics, work groups and users (docs/operation/PAGE.md), in a browser."""
import base64
import json
import urllib.parse

import pytest

import house
from browser_page import PHONE, Page
from cluster import wait_for
from house import RETAIN, add_user, publish_all, refuse_next, take
from test_deferred_fronts import LONG_INTERVAL, defer, on_disk, use_up_commits

HOSTILE = "<img src=x onerror=alert(1)>"
SVG = '<svg xmlns="http://www.w3.org/2000/svg" onload="document.title=`ran`"><script>document.title=`ran`</script></svg>'


def open_topic(page, topic):
    page.go("#topic/" + urllib.parse.quote(topic))
    page.wait("#topic-name", topic)


def download(page, button):
    name, path = page(f"""const [file] = await Promise.all([page.waitForEvent('download'), page.click('{button}')]);
                          return [file.suggestedFilename(), await file.path()]""")
    with open(path, "rb") as f:
        return name, f.read()


def login(name, secret):
    return {"Authorization": "Basic " + base64.b64encode(f"{name}:{secret}".encode()).decode()}


def sign_in(page, name):
    page.fill("#login-user", name)
    page.fill("#login-secret", f"{name}-secret")
    page("await page.keyboard.press('Enter')")
    page.wait("#sign", "Sign out")


@pytest.mark.parametrize("screen", ({}, {**PHONE, "colorScheme": "dark"}), ids=("wide-light", "phone-dark"))
def test_each_view_of_a_house(cluster, tmp_path, screen):
    """Broken if a view with real content fails axe-core or is too wide, or if the first screen has no topics."""
    broker = house.start_house(cluster, tmp_path, 20)
    with Page(broker.url("/"), **screen) as page:
        page.wait("#cluster-line", "one broker")
        page.wait("#tree .level", "frigate")
        tree, line = page.box("#tree"), page.box("#cluster > .card")
        assert tree["y"] < 300 < line["y"] and line["height"] < 70
        for target, last in house.VIEWS.values():
            page.go(target)
            page.wait(last)
            page.check()


def test_the_value_and_history_of_a_topic(broker):
    """Broken if a click shows only one row, paging loses a message, or formatting changes a value."""
    bodies = [f'{{"n":{i},"id":12345678901234567890,"in":{{"t":21.50}}}}' for i in range(70)]
    publish_all(broker, [("a b/50%?", body) for body in bodies])
    with Page(broker.url("/")) as page:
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


def test_charts(cluster, tmp_path):
    """Broken if a chart shows another range than was chosen, or misses or repeats a new value."""
    def reading(power):
        return [("plug", json.dumps({"ENERGY": {"Power": power}}))]

    broker = house.start_in_the_past(cluster, tmp_path, [100, 18, 12, 6, 0.5], reading)
    with Page(broker.url("/#topic/plug"), timezoneId="Asia/Kolkata") as page:
        page.click("[aria-label='Chart ENERGY.Power']")
        page("await page.mouse.move(0, 0)")
        page.wait(".plot", "last 0.5 · min 0.5 · max 18 · 4 values")
        page.click("#spans >> text=Week")
        page.wait(".plot", "max 100 · 5 values")
        page.click("#spans >> text=Hour")
        page.wait(".plot", "max 0.5 · 1 value")
        publish_all(broker, reading(-3))
        page.wait(".plot", "last -3 · min -3 · max 0.5 · 2 values")
        publish_all(broker, reading(1) * 1500 + reading(7))
        page.wait(".plot", "last 7 · min -3 · max 7 · 1,503 values")
        page.wait("#topic-value", "7")
        page.click("#spans >> text=Day")
        page.wait(".plot", "max 18")
        page("""const {x, y, width} = await page.locator('.plot svg').boundingBox();
                await page.mouse.move(x + 0.4 * width, y + 50); await page.mouse.down();
                await page.mouse.move(x + 0.9 * width, y + 50); await page.mouse.up(); await page.mouse.move(0, 0)""")
        page.wait(".plot", "last 6 · min 6 · max 12 · 2 values")
        page.click("#range button")  # the form has the same range in local time
        page("await page.mouse.move(0, 0); await page.reload()")
        page.wait(".plot", "last 6 · min 6 · max 12 · 2 values")
        page.wait("#topic-log .body")
        assert page.texts("#topic-log .body") == [reading(n)[0][1] for n in (6, 12)]
        page.check()
        page.go("#topic/plug?field=Powr")
        page.wait(".plot", "These fields have some: ENERGY.Power")
        page.go("#topic/plug?field=Powr&since=1h&until=2h")
        page.wait(".plot", "until")
        assert page("return complaints") == []


def test_the_page_and_the_broker_find_the_same_numbers(broker):
    """Broken if a chart that continued live differs from the same chart after a reload."""
    plain = ("1.5", " 2\n", '"3"', '" 3"', "ON", "oFF", '"true"', "+4", ".5", "5.", "007", "1e3", "1e101", "NaN", "Infinity", "0x10",
             "1" * 64, "null", "", "21 C")
    cases = [(body, "") for body in plain] + [
        ('{"a.b":{"c[":[0,{"d":"7"}]}}', r"a\.b.c\[[1].d"), ('[{},[],{"x":false}]', "[2].x"), (r'{"\u00e4":1}', "ä"),
        ('{"a":1,"a":2}', "a"), ('{"a":1,', "a"), ('{"a":1e999}', "a"),
        *(('{"a":1,"b":' + "[" * depth + "1" + "]" * depth + "}", "a") for depth in (31, 32, 5000))]
    publish_all(broker, [(f"t/{i}", body) for i, (body, _) in enumerate(cases)])
    with Page(broker.url("/#clients")) as page:
        found = page(f"""return page.evaluate(async cases => {{
            const {{numberAt}} = await import('/page/fields.js');
            return cases.map(one => numberAt(...one) ?? null) }}, {json.dumps(cases)})""")
    expected = []
    for i, (_, field) in enumerate(cases):
        series = broker.http("GET", f"/series/t/{i}" + (field and "?field=" + urllib.parse.quote(field))).json()["series"]
        expected.append(series[0]["points"][0]["last"] if series else None)
    assert [(case, ours, theirs) for case, ours, theirs in zip(cases, found, expected) if ours != theirs] == []


def test_an_open_chart_causes_no_commit(cluster):
    """Broken if a chart lacks QoS 0 messages that are not on disk yet, or makes the broker sync them."""
    [broker] = cluster.make(1, args=LONG_INTERVAL)
    cluster.wait_coordinator(broker)
    use_up_commits(broker)
    broker.publish("t", "1")
    defer(broker, "2")
    with Page(broker.url("/#topic/t")) as page:
        page.wait(".plot", "max 2 · 2 values")
        defer(broker, "3")
        page.wait(".plot", "max 3 · 3 values")
        page.wait("#topic-log .body", "3")
        assert page.texts("#topic-log .body") == ["3", "2", "1"]
    assert on_disk(broker) == ["1"]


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
        page.click("#topic-log >> text=Open whole")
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
    with Page(broker.url("/")) as page:
        page.wait("#tree [aria-expanded] .newest", "newer")
        page.wait("#tree .badge", "retained")
        page.click("#tree .arrow")
        page("await page.locator('#tree > div').last().scrollIntoViewIfNeeded()")
        page.wait("#tree > div:has-text('value 79') .age", "3 hours")
        assert page.texts("#tree .badge:not(:empty)") == ["retained"]


def test_a_subtree_is_searched_cleared_and_deleted(broker):
    """Broken if the question has the wrong number, Cancel removes something, or other topics are hit."""
    for topic in ("car/a", "car/a", "car/b", "cart"):
        broker.publish(topic, "x", headers=RETAIN)
    publish_all(broker, [("z/../cart", "dots")])

    def ask(action, question):
        page.click(f".actions button:visible:has-text('{action}')")
        page.wait("#removal-text", question)

    def confirm(result):
        page.click("#removal-go")
        page.wait("#removal-text", result)
        page.click("#removal-close")

    with Page(broker.url("/")) as page:
        page.click("#tree .level:text-is('car')")
        ask("Delete", "3 messages")
        page.check()
        page.click("#removal-close")
        page.click("#tail-actions >> text=Search")
        page.wait("#search-said", "3 messages")
        page.click("text=Overview")
        ask("Clear", "2 retained messages will be cleared")
        confirm("Cleared 2")
        assert [m["topic"] for m in broker.http("GET", "/retained/%23").json()["messages"]] == ["cart"]
        ask("Delete", "5 messages")
        confirm("Deleted")
        page.wait("#tail-note", "Nothing yet")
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
            page.wait("#dead-said", "Sent 1 dead letter back")
            page.wait("#dead-list tbody tr:first-child", "sent back")
            again = refuse_next(broker, "resize")
            assert all(again[member] == first[member] for member in ("topic", "body_base64", "meta"))
    assert len(broker.poll("$again/#")[0]) == 2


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
    with Page(broker.url("/#users")) as page:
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
        lamp = login("lamp", page.text("#users-said .secret"))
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
    publish_all(broker, [("news", "1"), ("private", "2")])
    add_user(broker, "guest", subscribe=["news"])
    add_user(broker, "anonymous")
    with Page(broker.url("/#topic/news")) as page:
        sign_in(page, "guest")
        page.wait(".plot", "1 value")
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
    with Page(broker.url("/")) as page:
        page.wait(".figure[aria-label=Published]", "peak")
