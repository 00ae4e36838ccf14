"""The jobs of work groups in the web UI (docs/operation/PAGE.md), in a browser."""

import urllib.parse

import pytest

from support.browser_page import PHONE, Page
from support.cluster import wait_for
from support.house import HOSTILE, add_user, publish_all, take

pytestmark = pytest.mark.long


def call(broker, path, **parameters):
    answer = broker.http(
        "POST", f"/groups/{path}?{urllib.parse.urlencode(parameters, quote_via=urllib.parse.quote)}", b""
    )
    assert answer.status < 300, answer
    return answer.json()


def fail_jobs(broker, count, reason, **parameters):
    while count > 0:
        jobs = call(broker, "mail/take", limit=count, worker=HOSTILE)["messages"]
        call(broker, "mail/fail", id=",".join(job["id"] for job in jobs), reason=reason, **parameters)
        count -= len(jobs)


def wait_for_figure(broker, key, value):
    wait_for(lambda: broker.http("GET", "/groups/mail").json().get(key) == value, 30, f"{key} = {value}")


def find(page, text):
    page.fill("#jobs-find", text)
    page.click("#jobs-search button")


def test_an_operator_sends_one_mail_again_and_discards_the_rest(three):
    """Broken if the overview hides dead letters, a reason cannot be found, or a button changes other jobs than it names."""
    a, b, c = three.brokers
    call(a, "mail", topic="mail", attempts=1, lease="1h")
    publish_all(a, [("mail", f"order {4700 + i}") for i in range(30)])
    fail_jobs(b, 30, "no such mailbox")
    wait_for_figure(c, "dead", 30)
    with Page(c.url("/")) as page:
        page.wait("#card-groups.trouble", "30 dead letters")
        assert "all brokers" in page.text("#card-groups h2") and f":{c.port}" in page.text("#card-disk h2")
        assert not page("return page.isVisible('#card-devices')")
        page.click("#card-groups li a")
        page.wait("#group-plots", "Failed attempts 30")
        page.click("#jobs-next")
        page.wait("#dead-list tbody tr:nth-child(5):last-child", "order 4729")
        page.click("#dead-list tbody tr:last-child input")
        page.click("#chosen-discard")
        page.click("#question-yes")
        page.wait("#dead-said", "Discarded 1 dead letter.")

        find(page, "4711")
        page.wait("#dead-list tbody tr:only-child", "no such mailbox")
        page.click("#dead-list button:text-is('Retry')")
        page.wait("#dead-list a", "Show the new job")
        assert take(a, "mail")["body"] == "order 4711"
        page.wait("#jobs-tabs", "Dead letters 28")
        page.click("#dead-discard")
        page.wait("#question", "Discard all 28 dead letters")
        a.publish("mail", "order 4730")
        fail_jobs(b, 1, "no such mailbox")
        wait_for_figure(c, "dead", 29)
        page.click("#question-yes")
        page.wait("#question:has-text('More jobs have died')", "Discard all 29 dead letters")
        page.click("#question-yes")
        page.wait("#dead-said", "Discarded 29 dead letters")
        page.click("#dead-list a")
        page.wait("#job-list tbody tr:only-child:has-text('in progress')", "order 4711")
        page.go("#overview")
        page.wait("#card-groups:not(.trouble)", "1 in progress")
        page.wait("#verdict", "Everything is all right")


def test_jobs_without_a_worker_need_attention(broker):
    """Broken if waiting jobs count as all right, a pause reads as a missing worker, or a job is cancelled without a question."""
    call(broker, "mail", topic="mail")
    job = broker.publish("mail", "hello")["id"]
    with Page(broker.url("/")) as page:
        page.wait("#card-groups.trouble", "No worker: 1 job waiting")
        assert page.text("#card-groups li .note").endswith("\N{NO-BREAK SPACE}s.")
        call(broker, "mail/pause")
        page.wait("#card-groups.trouble", "Paused: 1 job waiting")
        page.click("#card-groups li a")
        page.wait("#workers-note", "No worker is processing")  # a pause hides the idle workers
        page.click("#job-list button:text-is('Cancel…')")
        page.click("#question .close")
        assert broker.http("GET", f"/groups/mail/jobs/{job}").json()["state"] == "waiting"
        page.click("#job-list button:text-is('Cancel…')")
        page.click("#question-yes")
        page.wait("#jobs-note", "There are no waiting jobs")
        page.go("#overview")
        page.wait("#card-groups:not(.trouble)", "paused")
        page.wait("#verdict", "Everything is all right")


def test_a_retry_is_judged_by_its_delay_and_by_the_rates(broker):
    """Broken if an overdue retry is all right, a later one is not, or a worker between two requests counts as missing."""
    for group, delay in (("mail", "1h"), ("later", "1h"), ("overdue", "1s")):
        call(broker, group, topic=group)
        broker.publish(group, "old")
        call(broker, f"{group}/fail", id=take(broker, group)["id"], delay=delay)
    broker.publish("mail", "new")
    wait_for_figure(broker, "waiting", 1)
    with Page("about:blank") as page:
        # The rates of "mail" imitate a fast worker. The others lose their failed attempt, which would count for 20 s.
        page(
            """await page.route('**/groups/*/rates', async route => {
                    const finished = route.request().url().includes('/mail/') && !page.hasWorkerLeft ? 2500 : 0;
                    await route.fulfill({json: {...await (await route.fetch()).json(), steps: [{finished, failed: 0}]}});
                })"""
        )
        page.go(broker.url("/"))
        page.wait("#card-groups li:has([href$='overdue?state=retrying'])", "No worker: a retry is overdue.")
        assert page.text("#card-groups .count") == "1"
        page("page.hasWorkerLeft = true")
        page.wait("#card-groups li:has-text('mail')", "No worker: 1 job waiting.")
        assert page.text("#card-groups .count") == "2"
        page("await page.unrouteAll({behavior: 'ignoreErrors'})")


def test_a_refresh_keeps_what_the_user_is_doing(broker):
    """Broken if a refresh drops a tick, an open body or typed text, if others' words become markup, or a viewer gets buttons."""
    call(broker, "mail", topic="mail/#", lease="1h")
    publish_all(broker, [(f"mail/{HOSTILE}", f"{HOSTILE}\x1b[2J {i}") for i in range(3)])
    fail_jobs(broker, 1, HOSTILE, final=1)
    fail_jobs(broker, 1, HOSTILE, delay="1h")
    with Page(broker.url("/#groups/mail?state=open"), **PHONE) as page:
        for column, text in (
            ("Worker", HOSTILE),
            ("Reason", HOSTILE),
            ("Message", "␛[2J 1"),
            ("State", "next attempt in"),
        ):
            page.wait(f"#job-list [data-column={column}]", text)
        page.click("#dead-list tbody input")
        page.click("#job-list tr:has-text('[2J 2') summary")
        page.fill("#jobs-find", "half a wo")
        call(broker, "mail/done", id=take(broker, "mail")["id"])
        page.wait("#job-list tr:has([open])", "settled")
        page.wait("#dead-count", "1 selected")
        assert page("return page.inputValue('#jobs-find')") == "half a wo" and page.texts("main img") == []
        page.check()
        page.click("#job-list button:text-is('Retry now')")
        assert take(broker, "mail")["attempt"] == 2

        add_user(broker, "anonymous", role="viewer")
        page(
            """await page.route('**/groups/mail/{jobs,rates}*', async route =>
                    route.fulfill({json: {...await (await route.fetch()).json(), partial: true}}));
                await page.reload()"""
        )
        page.wait("#dead-list td", HOSTILE)
        page.wait("#dead-list [data-column=State]", "awaiting a decision")
        page.wait("#jobs-partial")
        page.wait("#group-chart-note", "A broker is stopped, does not answer")
        assert page.texts("#jobs-controls :is(button, input):visible") == []
        page.go("#overview")
        page.wait("#overview:has(#pinned-help:not([hidden]))")
        assert page.texts("#pinned-name:visible") == []
        page("await page.unrouteAll({behavior: 'ignoreErrors'})")


def test_a_search_leads_to_the_other_states(broker):
    """Broken if a search in the wrong tab is a dead end, or the user loses sight of a job that they have retried."""
    call(broker, "mail", topic="mail", lease="1h")
    publish_all(broker, [("mail", f"order {4500 + i}") for i in range(11)])
    fail_jobs(broker, 10, "no such mailbox", final=1)
    fail_jobs(broker, 1, "rate limited", delay="1h")
    wait_for_figure(broker, "dead", 10)
    with Page(broker.url("/#groups/mail?state=dead&find=4510"), viewport={"width": 1280, "height": 800}) as page:
        page.click("#jobs-note a:text-is('Search all open jobs')")
        page.wait("#job-list tbody tr:only-child", "rate limited")
        page.wait("#workers-note", "No worker is connected")
        page.go("#groups/mail?state=dead")
        page.wait("#dead-list tbody tr:nth-child(10)")
        page("await page.locator('#dead-list tbody tr').first().evaluate(row => row.scrollIntoView({block: 'end'}))")
        page.click("#dead-list tbody tr:first-child button:text-is('Retry')")
        page.wait("#dead-list a", "Show the new job")
        box = page.box("#dead-list a")
        assert 0 < box["y"] < 800 - box["height"]
        page.go("#groups/mail?state=settled")
        page.click("#jobs-settled a")
        page.wait("#search-said", "10 messages")


def test_history_finds_a_message_by_its_id(broker):
    """Broken if the topics of the search hide the message, a longer id counts as a mention, or an unknown id is not reported."""
    wanted = broker.publish("orders/new", "order 4711")["id"]
    with Page(broker.url("/#history/other")) as page:
        page.wait("#search-said", "There are no messages")
        page.fill("#search-text", f" {wanted} ")
        page.click("#search-go")
        page.wait("#found tr.open", "order 4711")
        page.wait("#search-said", "mention the id")
        publish_all(broker, [("other", f"about {wanted}."), ("other", f"about {wanted}01.")])
        page.click("#search-go")
        page.wait("#search-said", "1 of 2 messages in these topics and this time range mentions the id.")
        page.fill("#search-text", wanted + "000")
        page.click("#search-go")
        page.wait("#search-id", "No stored message")
