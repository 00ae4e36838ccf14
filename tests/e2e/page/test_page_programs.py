"""The programs and the members' versions in the web UI (docs/operation/PAGE.md), in a browser."""

import pytest

from support.browser_page import Page
from support.house import add_user, login

pytestmark = pytest.mark.long


def test_the_programs_of_all_brokers_are_listed(three):
    """Broken if a program at another broker is missing, appears among the MQTT clients, or ignores the search."""
    a, b, _ = three.brokers
    add_user(b, "shop", publish=["orders"])
    b.publish("orders", "4711", headers=login("shop", "shop-secret"))
    with Page(a.url("/#clients")) as page:
        page.wait("#programs-list tr:has-text('shop')", f":{b.port}")
        page.wait("#clients-note", "No MQTT client yet")
        page.check()
        page.fill("#client-id", "nobody")
        page.wait("#programs-note", "No program matches")


def test_the_overview_names_versions_that_differ(broker):
    """Broken if the overview hides a member's version during an upgrade. The answer of a mixed cluster is imitated."""
    with Page(broker.url("/")) as page:
        page.wait("#card-brokers", ", version ")
        page(
            """await page.route('**/cluster', async route => {
                    const json = await (await route.fetch()).json(), [own] = json.members;
                    json.members = [{...own, version: json.version}, {...own, self: false, host: 'old', version: '0.4.0'}];
                    await route.fulfill({json});
                })"""
        )
        page.wait("#card-brokers", f"old:{broker.port} runs 0.4.0")
        page("await page.unrouteAll({behavior: 'ignoreErrors'})")


def test_missing_brokers_are_named(three):
    """Broken if the overview names a healthy broker as the missing one, or leaves one out of its count."""
    a, b, c = three.brokers
    with Page(a.url("/")) as page:
        page.wait("#state", "All 3 brokers are connected")
        assert a.stop() == 0
        page.wait("#card-brokers.trouble:has-text('1 of 3 brokers stopped')", f":{a.port} is stopped.")
        c.kill()
        page.wait("#card-brokers:has-text('2 of 3 brokers stopped or unreachable')", f":{c.port} is unreachable.")
        assert f":{b.port}" not in page.text("#card-brokers .findings")
        page.go("#clients")
        page.wait("#clients-note", f":{b.port}: every port")
