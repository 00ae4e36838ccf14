"""Values that a device has stopped sending (docs/operation/PAGE.md), in a browser."""

import json

import pytest

from support.browser_page import Page
from support.cluster import wait_for
from support.house import publish_all

pytestmark = pytest.mark.long


@pytest.mark.parametrize("statistics", ["0", "1y"])
def test_a_device_keeps_a_value_that_has_stopped(cluster, tmp_path, statistics):
    """Broken if a value vanishes behind many later messages, with or without an alarm, or if the log has no reading of it."""
    alarm = "[alarm \"{0}\"]\ntopic = chest\nwhen = value('{0}') > -12\nno-data = 2s\n"
    (tmp_path / "hearsay.conf").write_text(alarm.format("temperature") + alarm.format("lid"))
    [broker] = cluster.make(1, args=["--statistics", statistics, "--config", str(tmp_path / "hearsay.conf")])
    broker.publish("chest", json.dumps({"temperature": -19.5, "humidity": 61, "power": 40}))
    publish_all(broker, [("chest", '{"power":41}')] * 200)
    wait_for(lambda: len(broker.http("GET", "/alarms").json()["alarms"]) == 2, 40, "both alarms")
    with Page(broker.url("/#device/chest")) as page:
        page.wait("#device-values a:has-text('Temperature'):has-text('-19.5') .bad", "ago")
        page.wait("#device-values a:has-text('Humidity')", "61")
        page.wait("#device-values a:has-text('Lid') .bad", "–")
        page.wait("#device-alarms li.bad", "temperature")
        page.wait("#device-alarms li.bad", "lid")
