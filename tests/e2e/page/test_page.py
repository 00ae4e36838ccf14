"""The broker's page as people use it: each view, a broker that dies, many topics, the keyboard, a phone."""
import gzip
import json
import os
import re
import signal
import subprocess

import pytest

from support import mqtt
from support.browser_page import PHONE, Page
from support.cluster import ROOT, curl, free_ports, wait_for
from support.deferred import LONG_INTERVAL, defer, on_disk, use_up_commits
from support.house import HOSTILE, TABS

HTML = {"Accept": "text/html,*/*;q=0.8"}


def check_views(page, url):
    """Nothing that a screen reader stumbles over, or that runs out of the screen."""
    for view in TABS:
        page(f"await page.goto({json.dumps(url + '#' + view)})")
        page.wait(f"#{view}")
        page.check()


@pytest.mark.ci
def test_each_view(three):
    """Broken when a view shows nothing, or runs what others have written."""
    a, b, c = three.brokers
    three.wait_coordinator(c)
    a.publish(HOSTILE, HOSTILE)
    a.publish("home/hall/temperature", "21.5")
    with mqtt.Client(a, HOSTILE) as client, Page(a.url("/")) as page:
        client.subscribe("home/#")
        page.wait("#state", "All 3 brokers are connected")
        page.open_tab("System")
        page.wait("#brokers li", "coordinator in term")
        page.wait("#brokers li", f"{b.port}: up to date, Lamport clock", timeout=5)
        assert page("return page.locator('#picture line:not(.cut)').count()") == 3
        page.open_tab("Topics")
        page.wait("#tree [role=treeitem]", HOSTILE)
        page.wait("#tree [role=treeitem]", "21.5")
        page.wait("#tail td", HOSTILE)
        b.publish("home/hall/temperature", "22.5")
        page.wait("#tail td", "22.5")
        page.click("#tail-publish summary")
        page("""await page.fill('#publish-topic', 'home/hall/lamp'); await page.fill('#publish-body', 'on');
                await page.check('#publish-retain'); await page.click('#publish button')""")
        page.wait("#publish-said", "stored at")
        page.wait("#tail td", "home/hall/lamp")
        assert c.http("GET", "/retained/home/%23").json()["messages"][0]["body"] == "on"

        page.open_tab("History")
        page.wait("#found td", HOSTILE)
        page("await page.fill('#search-text', '22.'); await page.click('#search-go')")
        page.wait("#search-said", "1 found in 4 messages")
        page("await page.click('#found button')")
        page.wait("#found tr.open td", "Lamport time")

        page.open_tab("Clients")
        page.wait("#sessions tr", HOSTILE)
        page.wait("#sessions .topics", "home/#")

        assert page("return page.locator('img, main script').count()") == 0
        check_views(page, a.url("/"))


@pytest.mark.long
def test_it_moves_to_another_broker(three):
    """Broken when the page stands still while its broker is away, or misses what was published meanwhile."""
    a, b, _ = three.brokers
    with Page(a.url("/#topics")) as page:
        page.wait("#state", "All 3 brokers are connected")
        a.publish("t", "before")
        page.wait("#tail td", "before")
        a.kill()
        b.publish("t", "meanwhile")
        page.wait("#tail td", "meanwhile")
        page.wait("#state", f"127.0.0.1:{a.port} did not answer")
        page.open_tab("System")
        page.wait("#brokers li", "unreachable")
        page.click("nav >> text=Overview")
        page.wait("#card-brokers.trouble", "1 of 3 brokers unreachable")
        page.open_tab("Topics")
        a.start()
        a.publish("t", "afterwards")
        page.wait("#tail td", "afterwards")
        page.wait("#state", "All 3 brokers are connected")
        bodies = page("return page.locator('#tail td:nth-child(3)').allInnerTexts()")
        assert bodies == ["afterwards", "meanwhile", "before"]


@pytest.mark.long
def test_the_only_broker_comes_back(broker):
    """Broken when the page has to be loaded anew after a restart, or knows the cluster in one view alone."""
    with Page(broker.url("/#clients")) as page:
        page.wait("#state", "The broker is running")
        page.open_tab("Topics")
        page.wait("#tail-note", "Nothing has been published yet")
        broker.publish("t", "before")
        page.wait("#tail td", "before")
        broker.kill()
        page.wait("#state", "No broker answers")
        broker.start()
        broker.publish("t", "afterwards")
        page.wait("#tail td", "afterwards")
        page.wait("#state", "The broker is running")


@pytest.mark.long
def test_a_user_without_a_role_sees_that_the_broker_is_gone(broker):
    """Broken when old values look current to a user who may not ask for the state of the cluster."""
    assert broker.http("POST", "/users/anonymous", json.dumps({"add": True, "publish": ["#"], "subscribe": ["#"]})).status == 200
    broker.publish("hall", "21.5")
    with Page(broker.url("/#charts?topic=hall")) as page:
        page.wait("#series-found", "21.5")
        broker.kill()
        page.wait("#state", "No broker answers")
        page("""await page.evaluate(async () => {
            const {events} = await import(new URL('broker.js', document.querySelector('script[type=module]').src));
            await new Promise(done => events.addEventListener('cluster', done));
        })""")
        assert "No broker answers" in page.text("#state")
        broker.start()
        wait_for(lambda: not page.text("#state"), what="the end of the notice")
        broker.publish("hall", "17.7")
        wait_for(lambda: "17.7" in page.text("#series-found"), 30, "the new value in the list of series")


@pytest.mark.long
def test_each_message_is_shown_once(broker):
    """Broken when what comes while the page opens is shown twice, or another view empties the list."""
    broker.publish("t", "before")
    with Page(broker.url("/#topics")) as page:
        page.wait("#tail td", "before")
        page.wait("#tree .newest", "before")  # from here on, only the page that is loaded next asks
        page(f"""let n = 0, turn = page.waitForResponse(answer => answer.url().includes('cursor=latest')); // the tail begins there
            const publish = async () => {{
                if (n < 2) await fetch({json.dumps(broker.url("/topics/t"))}, {{method: 'POST', body: `during ${{n++}}`}});
            }};
            await page.route(url => url.pathname === '/latest', async route => {{
                await (turn = turn.then(publish));
                await route.continue();
            }});
            await page.reload()""")
        page.wait("#tail td", "during 0")
        page.wait("#tail td", "during 1")
        bodies = "return page.locator('#tail td:nth-child(3)').allInnerTexts()"
        shown = page(bodies)
        assert shown in (["during 1", "during 0"], ["during 1", "during 0", "before"])
        page.open_tab("History")
        page.wait("#found td", "during 1")
        broker.publish("t", "meanwhile")
        page.open_tab("Topics")
        page.wait("#tail td", "meanwhile")
        assert page(bodies) == ["meanwhile", *shown]
        page.open_tab("History")
        lines = "\n".join(json.dumps({"topic": "t", "body": f"{i} of 199"}) for i in range(200))
        assert broker.http("POST", "/topics", lines.encode(), {"Content-Type": "application/x-ndjson"}).status == 200
        page.open_tab("Topics")
        page.wait("#tail td", "199 of 199")
        assert page(bodies) == ["199 of 199", "Many more messages arrived meanwhile. History has them.", "meanwhile", *shown]


@pytest.mark.long
def test_a_hundred_thousand_topics(broker):
    """Broken when the page draws all topics, or does not find one."""
    for part in range(10):
        lines = "\n".join(json.dumps({"topic": f"house/{i % 100}/sensor/{i}", "body": str(i)})
                          for i in range(part * 10000, (part + 1) * 10000))
        assert broker.http("POST", "/topics", lines.encode(), {"Content-Type": "application/x-ndjson"}).status == 200
    with Page(broker.url("/#topics")) as page:
        page.wait("#tree [role=treeitem]", "100,000")
        assert page("return page.locator('#tree > div').count()") == 1
        page("await page.click('#tree > div')")
        page.wait("#tree [role=treeitem]", "9/sensor")
        page("await page.fill('#find-topic', 'sensor/77777')")
        page.wait("#tree [role=treeitem]", "house/77/sensor/77777")
        page.wait("#tree .newest", "77,777")
        page("await page.fill('#find-topic', 'sensor')")
        page.wait("#tree-note", "100,000 of 100,000 topics")
        page("await page.focus('#tree'); await page.keyboard.press('End')")
        page.wait("#tree > div:has-text('house/99/sensor/99999') .newest", "99,999")
        assert page("return page.locator('#tree > div').count()") < 60


@pytest.mark.long
def test_a_topic_that_is_gone(cluster):
    """Broken when an open page keeps each topic that was used for one answer, and grows without end."""
    [broker] = cluster.make(1, args=["--retention", "1s"])
    broker.publish("home/lamp", "on")

    def is_seen():  # on a slow machine, the first ones are gone before the page is there
        for topic in ("reply/17", "reply/to/18"):
            broker.publish(topic, "x", headers={"Hearsay-Meta-Message-Expiry": "1"})
        return page("return page.locator('#tree [role=treeitem]').filter({hasText: 'reply'}).count()")

    with Page(broker.url("/#topics")) as page:
        wait_for(is_seen, 20, "a topic in the tree")
        page("await page.locator('#tree [role=treeitem]').filter({hasText: 'reply'}).first().waitFor({state: 'detached', timeout: 60000})")
        assert page("return page.locator('#tree .level').allInnerTexts()") == ["home/lamp"]


@pytest.mark.long
def test_keyboard_alone(broker):
    """Broken when something can be reached by a mouse alone."""
    broker.publish("home/hall/door", "open")
    broker.publish("home/hall/lamp", "off")
    with Page(broker.url("/")) as page:
        page.wait("#verdict", "all right")
        at = """return page.evaluate(() => { const focused = document.activeElement;
            return (document.getElementById(focused.getAttribute('aria-activedescendant'))?.textContent ?? focused.id) || focused.textContent; })"""
        press = "for (const key of %s) await page.keyboard.press(key); "
        assert page(press % '["Tab"]' + at) == "Skip to the content"
        page("await page.focus('nav >> text=Topics'); " + press % '["Enter"]')
        page.wait("#tree [role=treeitem]", "lamp")
        page("await page.focus('#find-topic')")
        assert "home" in page(press % '["Tab"]' + at)
        assert "lamp" in page(press % '["ArrowDown", "ArrowDown"]' + at)
        page(press % '["Enter"]')
        page.wait("#topic-log td", "off")
        assert page.text("#topic-name") == "home/hall/lamp"
        assert "home" in page(press % '["ArrowLeft", "ArrowLeft"]' + at)
        assert page("return page.locator('#tree > div').count()") == 1
        assert page(press % (["Tab"] * 7) + at) == "Chart"
        assert page(press % ["Tab", "Tab", "Tab", "Enter", "Tab", "Tab"] + at) == "publish-body"
        page("await page.keyboard.type('on'); " + press % '["Enter"]')
        page.wait("#topic-log .body", "on")
        assert page("await page.focus('nav >> text=Topics'); " + press % '["Tab", "Enter", "Tab", "Escape"]' + at) == "More"
        page(press % '["Enter"]' + "await page.focus('nav >> text=Work groups'); " + press % '["Tab", "Enter"]')
        page.wait("#search-said", "3 messages")


@pytest.mark.long
def test_a_phone(three):
    """Broken when a view is wider than a phone, or cuts the end of a topic, which tells it from others."""
    three.brokers[0].publish("a/topic/with/many/levels/" + "x" * 200, "y" * 5000)
    three.brokers[0].publish("home/cellar/temperature", "21.5")
    with Page(three.brokers[0].url("/#topics"), **PHONE) as page:
        page.wait("#tail td", "yyy")
        page.wait("#tail td", "21.5")
        topic = "page.locator('#tail td').filter({hasText: 'home/cellar/temperature'})"
        assert page(f"return {topic}.evaluate(e => e.scrollWidth <= e.clientWidth)"), "the topic is cut"
        assert page.box("#topics")["y"] < 200, "the first screen has no topics"
        check_views(page, three.brokers[0].url("/"))


@pytest.mark.ci
def test_users_sign_in(broker):
    """Broken when strangers see messages, or a login leaves the tab."""
    def add(name, **rights):
        assert broker.http("POST", f"/users/{name}", json.dumps({"add": True, **rights})).status == 200

    secret = "a-secret-of-ada"
    digest = subprocess.run(["sha256sum"], input=secret.encode(), capture_output=True, check=True).stdout.decode()[:64]
    broker.publish("news/today", "rain")
    add("ada", role="admin", hash=f"sha256:{digest}", publish=[], subscribe=[])
    add("anonymous", publish=["news/#"], subscribe=[])
    with Page(broker.url("/#topics")) as page:
        page.wait("#login", "Sign in")
        page("await page.fill('#login-user', 'ada'); await page.fill('#login-secret', 'wrong'); await page.keyboard.press('Enter')")
        page.wait("#login-why", "the password is wrong")
        assert page("return await axe()") == []
        page(f"await page.fill('#login-secret', {json.dumps(secret)}); await page.keyboard.press('Enter')")
        page.wait("#tail td", "rain")
        assert page("return page.evaluate(() => localStorage.length)") == 0
        assert secret not in page("return page.url()")
        page.open_tab("Users")
        page.wait("#user-list td", "ada")
        page.wait("#users-command", f"--host http://127.0.0.1:{broker.port} --user 'ada'")
        page("await page.click('text=Sign out')")
        page.wait("#login", "Sign in")


@pytest.mark.long
def test_a_port_for_operators_says_so(cluster):
    """Broken when the page blames the password, although the port admits no user without a role."""
    broker = cluster.add(free_ports(1)[0], args=["--require-login", "yes", "--operators-only", "yes"]).start()
    with Page(broker.url("/")) as page:
        page.wait("#login", "Sign in")
        page("await page.fill('#login-user', 'lamp'); await page.fill('#login-secret', 'any'); await page.keyboard.press('Enter')")
        page.wait("#login-why", "only for administrators and monitors")


# ---- what the broker serves ----


def test_browsers_alone_get_the_page(broker):
    """Broken when a load balancer gets a page, or a browser 'ready'."""
    for accept in (None, "*/*", "text/plain", "application/json"):
        assert broker.http("GET", "/", headers={"Accept": accept} if accept else {}).body == b"ready\n"
    assert curl("-f", broker.url("/")) == (0, "ready\n")
    plain = broker.http("GET", "/", headers=HTML)
    packed = broker.http("GET", "/", headers={**HTML, "Accept-Encoding": "gzip, br"})
    assert gzip.decompress(packed.body) == plain.body and b"<title>Hearsay" in plain.body
    again = broker.http("GET", "/", headers={**HTML, "Accept-Encoding": "gzip", "If-None-Match": packed.headers["ETag"]})
    assert (again.status, again.body) == (304, b"") and plain.headers["ETag"] != packed.headers["ETag"]
    assert broker.http("GET", "/page/main.j").status == 404


def test_monitors_that_ask_like_browsers(cluster):
    """Broken when they take a broker for ready that is not, since it shows the page."""
    a, b = cluster.make(2)
    cluster.wait_linked()
    b.signal(signal.SIGSTOP)
    assert a.stop() == 0
    a.start(ready=False)
    wait_for(lambda: curl(a.url("/healthz"))[0] == 0, 10, "an answer")
    said = a.http("GET", "/", headers=HTML)
    assert said.status == 503 and b"<title>Hearsay" in said.body
    b.signal(signal.SIGCONT)
    wait_for(lambda: a.http("GET", "/", headers=HTML).status == 200, 20, "a ready broker")


def test_the_page_is_strict(broker):
    """Broken when the page needs another host, or may run what is in a message."""
    for name in sorted(os.listdir(os.path.join(ROOT, "src", "page"))):
        said = broker.http("GET", f"/page/{name}", headers={"Accept-Encoding": "gzip"})
        if said.status == 404 and name.endswith(".js") and name != "main.js":
            continue  # the module is part of the bundle main.js
        text = gzip.decompress(said.body).decode()
        assert not re.search(r"https?://(?!www\.w3\.org/2000/svg)\w", text), name
        assert not re.search(r"innerHTML|outerHTML|insertAdjacentHTML|document\.write|\beval\b|\son\w+=|\sstyle=", text), name
        policy = said.headers["Content-Security-Policy"]
        assert "default-src 'none'" in policy and "unsafe" not in policy and "*" not in policy


def test_pages_of_members_alone_may_go_on_here(three):
    """Broken when the page cannot move to another broker, or any page of that machine may use this one."""
    a, b, _ = three.brokers
    for origin, status in ((b.url(), 201), (f"https://127.0.0.1:{b.port}", 201),
                           ("http://127.0.0.1:1", 403), ("http://127.0.0.1", 403),
                           (f"http://evil.example:{b.port}", 403), ("null", 403)):
        said = a.http("POST", "/topics/t", "x", {"Origin": origin})
        if said.status == 201:
            assert said.headers["Access-Control-Allow-Origin"] == origin
        assert said.status == status, origin


def test_the_rest_is_counted(broker):
    """Broken when a reader that skips is sent too much, or is not told how much it left out."""
    start = broker.publish("t/0", "0")["cursor"]
    for i in range(1, 30):
        broker.publish(f"t/{i % 2}", str(i))
    page = broker.http("GET", f"/topics/t/1?cursor={start}&limit=5&skip_rest=1").json()
    assert [m["body"] for m in page["messages"]] == ["1", "3", "5", "7", "9"] and page["skipped"] == 10
    assert broker.http("GET", f"/topics/t/1?cursor={page['cursor']}&wait=0&skip_rest=1").status == 204
    assert broker.http("GET", "/topics/t/1?skip_rest=yes").json()["code"] == "bad_parameter"


@pytest.mark.parametrize("query, says", (("limit=0", "from 1 to 1000"), ("limit=1001", "from 1 to 1000"),
                                         ("from=x", "`next`"), ("client=%zz", "hex digits"), ("clent=x", "client")))
def test_a_list_of_sessions_is_refused(broker, query, says):
    """Broken when a bad parameter is taken for none."""
    said = broker.http("GET", f"/sessions?{query}")
    assert said.status == 400 and says in said.json()["detail"]


def test_all_sessions_in_parts(broker):
    """Broken when a part of the list lacks clients, or has more than was asked for."""
    assert broker.http("GET", "/sessions").json() == {"sessions": [], "next": None, "total": 0}
    names = {f"sensor-{i}" for i in range(250)}
    for name in names:
        with mqtt.Wire(broker) as wire:
            wire.connect(name.encode(), clean=False)
    found, query = [], "?limit=40"
    while query:
        part = broker.http("GET", "/sessions" + query).json()
        assert len(part["sessions"]) <= 40 and part["total"] == 250
        found += [s["client"] for s in part["sessions"]]
        query = part["next"] and f"?limit=40&from={part['next']}"
    assert sorted(found) == sorted(names)
    one = broker.http("GET", "/sessions?client=sensor-7").json()["sessions"]
    assert [(s["client"], s["connected"], s["filters"]) for s in one] == [("sensor-7", False, 0)]


@pytest.mark.long
def test_an_open_page_causes_no_commit(cluster):
    """Broken if a forgotten tab made the broker sync for each QoS 0 message."""
    broker = cluster.make(1, args=LONG_INTERVAL)[0]
    cluster.wait_coordinator(broker)  # the election causes a commit
    use_up_commits(broker)
    broker.publish("t", "stored")
    defer(broker, "before")
    with Page(broker.url("/#topics")) as page:
        page.wait("#tree [role=treeitem]", "before")
        page.wait("#tail td", "before")
        defer(broker, "after")
        page.wait("#tail td", "after")
        page.open_tab("History")
        page.wait("#found tbody tr:first-child", "after")
        page.click("nav >> text=Overview")
        page.wait("#verdict", "all right")
    assert on_disk(broker) == ["stored"]
