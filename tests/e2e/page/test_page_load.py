"""What the page costs while 10,000 messages a second are published.

`make page-load T=300` is the benchmark, with 3 million messages. Only that run judges the broker's
processor time, which varies by more than the page's share while other tests run."""
import json
import os
import threading
import time

import pytest

from support.browser_page import Page
from support.cluster import SLOW, pause

SECONDS = int(os.environ.get("PAGE_SECONDS", "12"))
IS_BENCHMARK = "PAGE_SECONDS" in os.environ
A_SECOND = 10000
BODY_BYTES = 50
HEAP_GROWS = 1 << 20
COSTS = 0.01  # of a core


class Load(threading.Thread):
    """A batch each tenth of a second, from a thread of its own."""

    def __init__(self, broker):
        super().__init__(daemon=True)
        self.broker, self.over, self.sent = broker, threading.Event(), 0
        line = json.dumps({"topic": "load/%d", "body": "x" * BODY_BYTES})
        self.batch = "\n".join(line % (i % 100) for i in range(A_SECOND // 10)).encode()
        self.start()

    def run(self):
        due = time.monotonic()
        while not self.over.is_set():
            said = self.broker.http("POST", "/topics", self.batch, {"Content-Type": "application/x-ndjson"})
            assert said.status == 200, said
            self.sent += A_SECOND // 10
            due += 0.1
            self.over.wait(max(0, due - time.monotonic()))

    def end(self):
        self.over.set()
        self.join(30)


def core_seconds(broker):
    """Of all its threads, in nanoseconds' resolution."""
    tasks = f"/proc/{broker.pid}/task"
    total = 0
    for task in os.listdir(tasks):
        with open(f"{tasks}/{task}/schedstat") as f:
            total += int(f.read().split()[0])
    return total / 1e9


def share(broker, seconds):
    """Of a core, that the broker uses."""
    before, began = core_seconds(broker), time.monotonic()
    pause(seconds)
    return (core_seconds(broker) - before) / (time.monotonic() - began)


HEAP = """const cdp = await context.newCDPSession(page);
await cdp.send('HeapProfiler.enable');
for (let i = 0; i < 3; i++) await cdp.send('HeapProfiler.collectGarbage');
const {usedSize} = await cdp.send('Runtime.getHeapUsage');
await cdp.detach();
return usedSize"""

COUNT_RECEIVED = """const cdp = await context.newCDPSession(page);
globalThis.receivedBytes = 0;
cdp.on('Network.dataReceived', event => { globalThis.receivedBytes += event.dataLength; });
await cdp.send('Network.enable');
return 0"""


@pytest.mark.long
@pytest.mark.skipif(SLOW, reason="a sanitized broker costs more")
def test_a_page_that_is_open_for_long(broker):
    """Broken when the page keeps what it showed, or has the broker send it everything."""
    load = Load(broker)
    pause(2)
    alone = share(broker, max(4, SECONDS / 5))
    with Page(broker.url("/#topics")) as page:
        page.wait("#tail td", "too many to show")
        pause(4)  # until all rows are there
        heap, sent, began = page(HEAP), load.sent, time.monotonic()
        most = page("""const rows = document.querySelector('#tail tbody');
            let now = 0; window.most = 0;
            new MutationObserver(all => { now += all.reduce((n, m) => n + [...m.addedNodes].filter(r => r.message).length, 0); }).observe(rows, {childList: true});
            setInterval(() => { window.most = Math.max(window.most, now); now = 0; }, 1000);
            return 0""".replace("const rows", "await page.evaluate(() => { const rows").replace("return 0", "}); return 0"))
        assert most == 0
        page(COUNT_RECEIVED)
        both = share(broker, SECONDS)
        received = page("return globalThis.receivedBytes")
        grown, passed = page(HEAP) - heap, load.sent - sent
        most = page("return page.evaluate(() => window.most)")
        shown = int(page.text("#tail-count").split()[0].replace(",", ""))
        took = time.monotonic() - began
    load.end()
    print(f"{passed} messages in {took:.0f} s: heap {grown / 1024:+.0f} KiB, {both - alone:+.2%} of a core, "
          f"at most {most} rows a second, {shown} counted, {received / 1024:.0f} KiB received")
    assert not IS_BENCHMARK or passed > 0.8 * A_SECOND * SECONDS
    assert grown < HEAP_GROWS
    assert 0 < received < passed * BODY_BYTES / 4
    assert not IS_BENCHMARK or both - alone < COSTS
    assert 0 < most <= 100  # 50 in each of two seconds that this second overlaps
    assert shown > 0.8 * passed
