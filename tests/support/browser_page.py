"""The broker's page in Debian's Chromium, driven by playwright-core."""
import atexit
import csv
import functools
import io
import json
import os
import shutil
import subprocess

from support import levels, npm
from support.cluster import SLOW, clean_env
from support.speed import HUNG_S

PHONE = {"viewport": {"width": 360, "height": 740}, "hasTouch": True, "isMobile": True}


@functools.cache
def browser():
    """One for all tests of this process."""
    process = subprocess.Popen(
        ["node", os.path.join(npm.install("page"), "driver.mjs"), shutil.which("chromium")],
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=clean_env())
    atexit.register(lambda: (process.stdin.close(), process.wait(60)))
    return process


class Page:
    """An empty profile each time.  Options are those of Playwright's newContext."""

    def __init__(self, url, **options):
        levels.require("ci", "the browser")
        self.process = browser()
        self._ask(options)
        self(f"context.setDefaultTimeout({60000 if SLOW else 20000})")
        self(f"context.setDefaultNavigationTimeout({HUNG_S * 1000})")  # A page may compute for seconds while it loads.
        self(f"await page.goto({json.dumps(url)})")

    def _ask(self, what):
        self.process.stdin.write(json.dumps(what) + "\n")
        self.process.stdin.flush()
        line = self.process.stdout.readline()
        assert line, f"the browser ended during: {what}"
        said = json.loads(line)
        assert "error" not in said, f"{what}\n{said['error']}"
        return said["value"]

    def __call__(self, script):
        """What the body of an async function with `page` returns."""
        return self._ask(script)

    def text(self, selector):
        return self(f"return page.locator({json.dumps(selector)}).innerText()")

    def texts(self, selector):
        return self(f"return page.locator({json.dumps(selector)}).allInnerTexts()")

    def box(self, selector):
        return self(f"return page.locator({json.dumps(selector)}).boundingBox()")

    def click(self, selector):
        self(f"await page.click({json.dumps(selector)})")

    def fill(self, selector, text):
        self(f"await page.fill({json.dumps(selector)}, {json.dumps(text)})")

    def go(self, target):
        """Goes to a URL that is relative to the present one."""
        self(f"await page.goto(new URL({json.dumps(target)}, page.url()).href)")

    def open_tab(self, name):
        """Clicks the link to a view, which may be in the menu, or be on its way from there to the tabs."""
        self.click("body[data-view] #more-views summary")
        self.click(f"header nav a:text-is('{name}')")

    def check(self):
        """Fails if axe-core objects to the view, the view is wider than the screen, or a script has failed."""
        url, problems = self("return [page.url(), [...await axe(), ...complaints]]")
        assert problems == [], f"{url}: {problems}"
        excess = self("return await page.evaluate(() => document.documentElement.scrollWidth) - page.viewportSize().width")
        assert excess <= 0, f"{url} is {excess} pixels too wide"

    def wait(self, selector, text="", timeout=20):
        """Until the element is shown with this text in it."""
        self(f"await page.locator({json.dumps(selector)}).filter({{hasText: {json.dumps(text)}}})"
             f".first().waitFor({{timeout: {timeout * 1000 * (3 if SLOW else 1)}}})")

    def close(self):
        self("await page.goto('about:blank')")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


def download(page, button):
    name, path = page(f"""const [file] = await Promise.all([page.waitForEvent('download'), page.click('{button}')]);
                          return [file.suggestedFilename(), await file.path()]""")
    with open(path, "rb") as f:
        return name, f.read()


def sign_in(page, name):
    page.fill("#login-user", name)
    page.fill("#login-secret", f"{name}-secret")
    page("await page.keyboard.press('Enter')")
    page.wait("#sign", "Sign out")


def save_table(page, delimiter=",", button="#chart-csv"):
    name, data = download(page, button)
    assert name.endswith(".csv")
    return list(csv.reader(io.StringIO(data.decode("utf-8-sig")), delimiter=delimiter))
