"""The dialog that adds or changes a phone (docs/operation/PAGE.md), in a browser."""

import json
import os
import urllib.parse

import pytest

from support import browser_page, npm, releases
from support.browser_page import Page, sign_in
from support.cluster import free_ports, hearsay, wait_for
from support.endpoint import Endpoint
from support.hooks import send_test, write
from support.house import add_user, login
from support.mixed_cluster import RELEASE_0_4

ALL_CLEAR = json.dumps({"state": "off", "title": "Freezer <1>", "link": "http://house/#chart", "message": "Cold."})


@pytest.fixture(scope="module")
def older_program():
    """A fixture of this scope runs outside the namespace, where npm reaches its registry."""
    npm.install("page")
    return releases.build(RELEASE_0_4)


@pytest.mark.long
@pytest.mark.loopback_only
def test_a_phone_begins_beside_an_older_broker_and_gets_new_addresses(older_program, cluster, monkeypatch):
    """Broken if an older member blocks the dialog, a change needs hidden values, or an all-clear is as loud as an alarm."""
    browser = browser_page.browser.__wrapped__()  # the shared one is outside the namespace
    cluster.closers += [browser.stdin.close, browser.wait]
    monkeypatch.setattr(browser_page, "browser", lambda: browser)
    write(cluster, "key", hearsay("key").stdout)
    os.chmod(os.path.join(cluster.folder, "key"), 0o600)
    ports, args = free_ports(2), ["--shared-sections", "yes", "--cluster-key", "key"]
    broker = cluster.add(ports[0], args=args).start()
    old = cluster.add(ports[1], program=older_program, args=[*args, "--join", f"127.0.0.1:{broker.port}"]).start()
    cluster.wait_linked()
    add_user(broker, "ada", role="admin")
    service = Endpoint(cluster)

    def options():
        return broker.http("GET", "/sections/hook/phone", headers=login("ada", "ada-secret")).json()

    def save_and_test(path):
        page.click("#phone-save")
        page("await page.waitForSelector('#phone', {state: 'hidden'})")
        wait_for(
            lambda: send_test(broker, "phone", "--body", ALL_CLEAR).returncode == 0
            and service.requests[-1].path.startswith(path),
            what=f"a test at {path}",
        )
        return service.requests[-1]

    def change(path, kind=None):
        page.click("[aria-label='Change phone']")
        page.wait("#phone-kept", "Leave the field empty")
        if kind:
            page(f"await page.selectOption('#phone-service', '{kind}')")
        page.fill("#phone-address", service.url + path)

    with Page(broker.url("/#alarms")) as page:
        page.click("#alarms-obstacle button")
        sign_in(page, "ada")
        page.click("#alarms-add-phone")
        page.fill("#phone-address", f"{service.url}/old")
        assert save_and_test("/old?title=test").headers["Priority"] == "high" and "merge" not in options()

        old.stop()
        old.program = broker.program
        old.start()
        cluster.wait_linked()
        change("/new")
        page.check()
        request = save_and_test("/new?")
        assert dict(urllib.parse.parse_qsl(request.path.partition("?")[2])) == {
            "title": "Freezer <1>",
            "click": "http://house/#chart",
            "priority": "low",
        }
        assert (request.body, request.headers.get("Priority"), options()["merge"]) == (b"Cold.", None, "yes")

        change("/mistake")
        page.fill("#phone-address", "")
        assert save_and_test("/new?").path == request.path

        change("/slack", "slack")
        assert json.loads(save_and_test("/slack").body) == {"text": "✅ Freezer &lt;1&gt;\nCold.\nhttp://house/#chart"}
        change("/discord", "discord")
        assert json.loads(save_and_test("/discord").body) == {
            "content": "✅ Freezer <1>\nCold.\nhttp://house/#chart",
            "allowed_mentions": {"parse": []},
            "flags": 4100,
        }
