"""The web UI under other names, behind nginx and in frames, in a browser."""

import functools
import pathlib
import re

import pytest

from support import browser_page, levels, npm
from support.browser_page import Page, sign_in
from support.cluster import ROOT, wait_for
from support.house import add_user, login
from support.proxies import start_nginx

pytestmark = [pytest.mark.long, pytest.mark.loopback_only]
NAME = "raspberrypi.local"  # the browser maps it to 127.0.0.1
BELOW_A_PATH = re.search(
    r"^location /hearsay/ {.*?^}", pathlib.Path(ROOT, "docs/operation/PROXIES.md").read_text(), re.M | re.S
).group()


@pytest.fixture(scope="module")
def installed():
    levels.require("ci", "the browser")
    npm.install("page")


@pytest.fixture(autouse=True)
def own_browser(installed, monkeypatch):
    """The shared browser runs outside of the test's network namespace."""
    start = functools.cache(browser_page.browser.__wrapped__)
    monkeypatch.setattr(browser_page, "browser", start)
    yield
    start().stdin.close()
    start().wait(60)


@pytest.fixture
def nginx(tmp_path):
    started = []

    def start(broker, locations):
        started.append(proxy := start_nginx(tmp_path, broker, locations))
        wait_for(lambda: proxy.says("/"))
        return proxy.port

    yield start
    for proxy in started:
        proxy.stop()


def require_login(broker):
    add_user(broker, "ada", role="admin")
    add_user(broker, "anonymous")


def publish(page, topic, body):
    page.go("#topics")
    page.click("#tail-publish summary")
    page.fill("#publish-topic", topic)
    page.fill("#publish-body", body)
    page.click("#publish button")
    page.wait("#topics .messages", body)


def test_another_name_of_the_machine(broker):
    """Broken if the web UI stays at "Connecting" without a reason, or fails where a login protects the broker."""
    broker.publish("Living room", "21.5")
    with Page(f"http://{NAME}:{broker.port}/#topics") as page:
        page.wait("#unknown-name", f"allowed-hosts = {NAME}")
        page.check()
        require_login(broker)
        page("await page.reload()")
        sign_in(page, "ada")
        assert page("return page.isHidden('#unknown-name')")
        publish(page, "greeting", "hello")
        page.go("#charts?topic=Living+room")
        page.wait(".legend", "21.5")
        broker.args = ["--allowed-hosts", "hearsay.example"]
        broker.restart()
        page("await page.reload()")
        page.wait("main", "allowed-hosts")
        page.check()


def test_behind_nginx_with_a_path_and_a_login_cookie(broker, nginx):
    """Broken if a request lacks the path or the cookie, a topic is rewritten, or the browser asks for the login itself."""
    require_login(broker)
    port = nginx(
        broker,
        BELOW_A_PATH.replace("{", "{ if ($cookie_gate != open) { return 401; }", 1)
        + 'location = /enter { add_header Set-Cookie "gate=open; Path=/; HttpOnly"; return 302 /hearsay; }'
        + "location / { return 404; } absolute_redirect off;",
    )
    with Page(f"http://{NAME}:{port}/enter") as page:
        page.fill("#login-user", "ada")
        page.fill("#login-secret", "wrong")
        challenge = page(
            """const [answer] = await Promise.all([page.waitForResponse(r => r.status() === 401), page.keyboard.press('Enter')]);
               return answer.headerValue('WWW-Authenticate')"""
        )
        assert challenge.startswith("Bearer")
        page.wait("#login-why", "wrong")
        sign_in(page, "ada")
        publish(page, "a//b c", "hello")
        assert broker.http("GET", "/latest/a%2F%2Fb%20c", headers=login("ada", "ada-secret")).body == b"hello"
        page.go("#topic/a%2F%2Fb%20c")
        page.wait("#topic-value", "hello")
        page.check()
        page("await context.clearCookies()")
        page.go("#users")
        page.wait("#users-note", "proxy")


def test_a_proxy_that_drops_the_host_is_explained(broker, nginx):
    """Broken if nginx's default leaves the web UI at "Connecting"."""
    port = nginx(broker, f"location / {{ proxy_pass http://127.0.0.1:{broker.port}; }}")
    with Page(f"http://{NAME}:{port}/") as page:
        page.wait("#unknown-name", "forward the Host header")


def test_only_listed_origins_frame_it(broker, nginx):
    """Broken if any page can frame the web UI, or a listed one cannot."""
    broker.publish("greenhouse", "21.5")
    frame = f"<iframe width=1200 height=800 src={broker.url('/#topics')}></iframe>"
    port = nginx(broker, f'location / {{ default_type text/html; return 200 "{frame}"; }}')

    def is_framed(page, host):
        page.go(f"http://{host}:{port}/")
        return page("return page.frames()[1].locator('#state').count()") == 1

    with Page("about:blank") as page:
        assert not is_framed(page, NAME)
        broker.args = ["--frame-ancestors", "https://one.example", "--frame-ancestors", f"http://{NAME}:{port}"]
        broker.restart()
        assert not is_framed(page, "localhost")
        assert is_framed(page, NAME)
        page("await page.frameLocator('iframe').locator('#tree', {hasText: 'greenhouse'}).waitFor()")
