"""The view of alarms, and the dialog that adds one (docs/operation/PAGE.md), in a browser."""

import json
import os
import time

import pytest

from support import browser_page, charts, npm
from support.browser_page import Page, sign_in
from support.cluster import free_ports, wait_for
from support.house import HOSTILE, add_user, announcement, login, publish_all, publish_lines, save_board
from support.ntfy import NTFY, notifications, start_ntfy

ADA = login("ada", "ada-secret")
NAME = f"Freezer's 100% {HOSTILE}"


@pytest.fixture(scope="module")
def playwright():
    """A fixture of this scope runs outside the namespace, where npm reaches its registry."""
    npm.install("page")


def options_of(broker, path):
    return broker.http("GET", f"/sections/{path}", headers=ADA).json()


@pytest.mark.long
@pytest.mark.loopback_only
@pytest.mark.skipif(not os.path.exists(NTFY), reason="ntfy is not here: tools/setup --long, with micromamba")
def test_the_alarm_of_a_freezer_reaches_a_phone(playwright, cluster, monkeypatch):
    """Broken if the dialog saves another condition than it shows, a phone misses an alarm that fires at once, a name becomes
    part of an expression, a tile stays black, or an alarm that cannot fire looks all right."""
    browser = browser_page.browser.__wrapped__()  # the shared one is outside the namespace
    cluster.closers += [browser.stdin.close, browser.wait]
    monkeypatch.setattr(browser_page, "browser", lambda: browser)
    start_ntfy(cluster)
    broker = cluster.add(free_ports(1)[0], args=["--statistics", "1y", "--shared-sections", "yes"]).start()
    add_user(broker, "ada", role="admin")
    add_user(broker, "guest", subscribe=["freezer", "$boards/#", "$alarms/#"])
    publish_lines(
        broker,
        [
            announcement(
                NAME,
                "Temperature",
                "sensor",
                "freezer",
                value_template="{{ value_json.t / 10 }}",
                unit_of_measurement="°C",
            )
        ],
    )
    # It was too warm for 5 minutes, and later for an hour.
    rows = [
        (charts.iso(time.time() - 60 * minutes), -50 if minutes == 2000 or 1000 <= minutes < 1060 else -190)
        for minutes in range(5, 3000, 5)
    ]
    charts.import_text(broker, "time,freezer#t\n" + "".join(f"{when},{tenths}\n" for when, tenths in rows))
    broker.publish("freezer", '{"t":-190,"battery":80}')
    save_board(broker, "home", [{"topic": "freezer", "field": "t"}, {"topic": "freezer", "field": "battery"}])

    with Page(broker.url("/#charts?topic=freezer&field=t")) as page:
        page.click("#chart-alarm")
        page.click("#alarm summary")
        page.fill("#alarm [name=repeat]", "often")
        page.fill("#alarm-limit", "-12")
        page.wait("#alarm .verdict", "would have fired 2 times")
        page("await page.selectOption('#alarm-wait', '10m')")
        page.wait("#alarm .verdict", "would have fired once")
        page.wait("#alarm .fired")
        assert page("return page.isDisabled('#alarm-save')")
        page.click("#alarm-obstacle button")
        sign_in(page, "ada")
        page("await page.selectOption('#alarm-wait', '')")
        page.click("#alarm-add-phone")
        page.fill("#phone-address", "http://127.0.0.1:8080")
        page.click("#phone-save")
        page.wait("#phone-problem", "Enter the server and the topic")
        page.fill("#phone-address", "http://127.0.0.1:8080/house")
        page.click("#phone summary")
        page.check()
        page.click("#phone-save")
        page.click("#alarm-phones button")
        page.wait("#alarm-phones", "accepted the test")
        page.fill("#alarm-name", "freezer")
        page.fill("#alarm-release", "-5")
        page.click("#alarm-save")
        page.wait("#alarm-problem", "must not be above the limit")
        page.fill("#alarm-release", "-15")
        page.click("#alarm-save")
        page.wait("#alarm-problem", "repeat")
        page.check()
        page.fill("#alarm [name=repeat]", "1h")
        broker.publish("freezer", '{"t":-85,"battery":80}')
        page.click("#alarm-save")
        page.click("#toast a")
        sentence = f"{NAME}: Temperature is -8.5 °C, which is above -12 °C."
        page.wait(".alarm.trouble", sentence)
        wait_for(lambda: len(notifications()) == 2, 30, "the notification")
        assert [(one["title"], one["message"]) for one in notifications()] == [
            ("test", "This is a test from Hearsay."),
            (f"{NAME} › Temperature", sentence),
        ]
        assert {
            "when": "value('t') * 0.1 > -12",
            "until": "value('t') * 0.1 < -15",
            "repeat": "1h",
        }.items() <= options_of(broker, "alarm/freezer").items()
        page.go("#boards")
        page.wait(".tile.trouble", "-8.5")
        assert len(page.texts(".tile.trouble")) == 1, "the battery has no alarm"
        page.check()

        page.go("#alarms")
        page.click(".alarm .menu summary")
        page.click("text=For 1 hour")
        page.wait(".alarm", "Muted until")
        assert [mute["alarm"] for mute in broker.http("GET", "/alarms").json()["muted"]] == ["freezer"]
        page.click("[aria-label='Unmute freezer']")
        broker.publish("freezer", '{"t":-190}')
        page.wait(".alarm .badge", "OK")
        page.click(".alarm > details summary")
        page.wait(".episodes", sentence)
        page.check()

        # A change keeps the options that the controls do not know, and the secret of the phone.
        page.click("[aria-label='Change freezer']")
        page.wait("#alarm .verdict", "would have fired")
        assert page("return page.inputValue('#alarm-limit')") == "-12"
        page("await page.selectOption('#alarm-kind', 'silent'); await page.uncheck('#alarm-phones input')")
        page.click("#alarm-save")
        page.wait(".alarm:has-text('is silent for 2 hours')", "No phone is notified")
        assert {"silent": "2h", "field": "t", "repeat": "1h"}.items() <= options_of(broker, "alarm/freezer").items()
        assert options_of(broker, "hook/phone")["when"] == "text('alarm') NOT IN ('freezer')"
        page.click("#alarms-phone-list >> text=Send a test")
        page.wait("#alarms-phone-list", "accepted the test")
        assert notifications()[-1]["title"] == "test"

        misspelt = json.dumps({"topic": ["freezer"], "when": "value('temp') > 1"})
        assert broker.http("PUT", "/sections/alarm/misspelt", misspelt, ADA).status == 200
        page.wait(".alarm:has-text('misspelt')", "Check the field name")
        page("page.once('dialog', dialog => dialog.accept()); await page.click('[aria-label=\"Remove misspelt\"]')")
        page.wait(".alarm:only-child")
        assert page.texts("img") == []

        page.click("#sign")
        add_user(broker, "anonymous")
        page("await page.reload()")
        sign_in(page, "guest")
        page.wait(".alarm", "Fired once")
        assert page("return page.locator('#alarms button:visible').count()") == 0


def test_the_fields_of_an_alarm(cluster, tmp_path):
    """Broken if GET /alarms?fields=1 names too few fields, so that a tile stays black, or changes the answer without it."""
    fields = {
        "when = VALUE('a.b') > 1 AND text( 'c' ) <> 'value(''x'')'": ["a.b", "c"],
        "when = value('c') AND body LIKE '%'": [],
        "when = value('c') AND value('a' || '.b')": [],
        "silent = 100ms\nfield = c": ["c"],
        "silent = 100ms": [],
    }
    (tmp_path / "alarms.conf").write_text(
        "".join(f'[alarm "a{i}"]\ntopic = t\n{lines}\n' for i, lines in enumerate(fields))
    )
    broker = cluster.add(free_ports(1)[0], args=["--config", str(tmp_path / "alarms.conf")]).start()
    publish_all(broker, [("t", '{"a":{"b":2},"c":1}')])
    wait_for(lambda: len(broker.http("GET", "/alarms").json()["alarms"]) == len(fields), 30, "all alarms")
    assert [one["fields"] for one in broker.http("GET", "/alarms?fields=1").json()["alarms"]] == list(fields.values())
    assert b"fields" not in broker.http("GET", "/alarms").body and broker.http("GET", "/alarms?fields=x").status == 400


@pytest.mark.long
def test_a_rule_is_replayed_as_the_broker_runs_it(broker):
    """Broken if the preview ignores the wait, the second limit, a peak within a step, or a silence that still lasts."""
    steps = [(0, 0, 0), (0, 9, 0), (0, 0, 0), (0, 9, 9), (9, 9, 9), (9, 9, 9), (4, 4, 4), (9, 9, 9), (1, 1, 1)]
    points = [
        {"time": charts.iso(60 * i), "min": low, "max": high, "last": last} for i, (low, high, last) in enumerate(steps)
    ]
    cases = [
        ({}, [[1, 2], [3, 6], [7, 8]]),
        ({"release": 2}, [[1, 2], [3, 8]]),
        ({"wait": "2m"}, [[5, 6]]),
        ({"limit": 9}, []),
        ({"kind": "below", "limit": 2, "wait": "5m"}, [[13, 20]]),
        ({"kind": "silent", "wait": "5m"}, [[14, 20]]),
    ]
    with Page(broker.url("/#alarms")) as page:
        page.wait("#alarms-help", "No alarm is set up")
        found = page(
            f"""return page.evaluate(async ([points, rules]) => {{
            const {{replay}} = await import('/page/alarm_rule.js'), usual = {{topic: 't', field: '', kind: 'above', limit: 5, release: NaN, wait: ''}};
            return rules.map(rule => replay({{...usual, ...rule}}, points, 60000, 20 * 60000).map(span => [span.since / 60000, span.until / 60000]));
        }}, {json.dumps([points, [rule for rule, _ in cases]])})"""
        )
        assert found == [spans for _, spans in cases]
        page.wait("#alarms-obstacle", "--shared-sections yes")
        page.wait("#alarms-obstacle a", "Users")


@pytest.mark.long
def test_a_healthy_broker_has_no_warning_for_its_own_alarm(cluster):
    """Broken if the built-in alarm, which reads no messages, looks like one that cannot fire."""
    [broker] = cluster.make(1, args=["--self-alarms", "yes"])
    with Page(broker.url("/#alarms")) as page:
        page.wait(".alarm .badge", "OK")
