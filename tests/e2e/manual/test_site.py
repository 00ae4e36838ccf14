"""The manual as a site: `make docs`."""

import html
import json
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import unquote

import pytest

from support.browser_page import Page
from support.cluster import ROOT, clean_env
from support.documents import documents

pytestmark = pytest.mark.ci

OPTIONS = "docs/reference/OPTIONS.html"


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Path:
    build = tmp_path_factory.mktemp("site")
    subprocess.run(["make", "-s", "docs", f"BUILD={build}"], cwd=ROOT, env=clean_env(), check=True, timeout=600)
    return build / "docs"


@pytest.fixture(scope="module")
def tab(site: Path) -> Iterator[Page]:
    """One tab for all tests, which opens the site from file://."""
    with Page(f"{site.as_uri()}/index.html") as page:
        yield page


def search_all(tab: Page, site: Path, questions: list[str]) -> list[list[str]]:
    """Returns the addresses that each question finds, the best first. An open search page keeps its index."""
    if not tab("return page.url()").startswith(f"{site.as_uri()}/search.html"):
        tab.go(f"{site.as_uri()}/search.html")
    script = """(field, questions) => questions.map(question => {
        field.value = question;
        field.dispatchEvent(new Event("input"));
        return [...document.querySelectorAll("#results a")].map(link => link.getAttribute("href"));
    })"""
    return tab(f"return page.$eval('input[name=q]', {script}, {json.dumps(questions)})")


def search(tab: Page, site: Path, question: str) -> list[str]:
    return search_all(tab, site, [question])[0]


def test_the_site_is_complete_and_works_offline(site: Path, tab: Page) -> None:
    # Broken if the site does not build, lacks a page in its navigation or search, or needs a server or another host.
    navigation = (site / "index.html").read_text().split('<nav class="pages"')[1]
    sections = (site / "sections.js").read_text()
    for name in documents():
        url = name.replace("README.md", "index.md").replace(".md", ".html")
        assert f'href="{url}"' in navigation, name
        assert f'"url": "{url}"' in sections or name == "docs/README.md", name

    for page in site.rglob("*.html"):
        for tag, address in set(re.findall(r'<(\w+)[^<>]* (?:href|src|action)="([^"#]+)', page.read_text())):
            is_external_link = tag == "a" and re.match("https?://|mailto:", address)
            assert is_external_link or (page.parent / unquote(html.unescape(address))).is_file(), (page, address)
    assert not re.search(r"url\(|@import", (site / "site.css").read_text())

    short, long = (search(tab, site, f"{word} message size") for word in ("max", "maximum"))
    assert short[:2] == long[:2]
    found = search(tab, site, "How do I restore a backup?")
    assert any(url.startswith("docs/operation/BACKUP.html") for url in found[:3]), found


def test_an_option_is_found_by_its_flag_variable_or_name(site: Path, tab: Page) -> None:
    # Broken if a reader who copies an option from a script does not get its row.
    names = re.findall(r"^\| `(.+?)`", Path(ROOT, "docs/reference/OPTIONS.md").read_text(), re.M)
    assert len(names) > 50
    flags = [f"--{name}" for name in names]
    variables = ["HEARSAY_" + name.upper().replace("-", "_") for name in names]
    for questions in (flags, variables):
        first_hits = [found[:1] for found in search_all(tab, site, questions)]
        assert first_hits == [[f"{OPTIONS}#row:{name}"] for name in names]
    for question in ("--retention 7d", "HEARSAY_RETENTION=7d", "what does --retention do?"):
        assert search(tab, site, question)[0] == f"{OPTIONS}#row:retention", question
    assert f"{OPTIONS}#row:retention" in search(tab, site, "retention")[:2]
    assert search(tab, site, "cluster").index(f"{OPTIONS}#row:cluster") == 1  # This word is more than an option.


def test_results_stay_while_a_word_is_typed(site: Path, tab: Page) -> None:
    # Broken if an unfinished word finds nothing because it is longer than the word's stem.
    words = ("idempotent", "authentication", "notification", "compatibility", "retention")
    beginnings = [word[:length] for word in words for length in range(6, len(word))]
    assert [typed for typed, found in zip(beginnings, search_all(tab, site, beginnings)) if not found] == []


def test_a_version_finds_its_release_notes(site: Path, tab: Page) -> None:
    # Broken if the digits of a version match other versions, or the notes rank low for being history.
    versions = re.findall(r"^## (\d\S+)", Path(ROOT, "CHANGELOG.md").read_text(), re.M)
    upgrade, back = (f"CHANGELOG.html#{words}-" for words in ("upgrading-from", "going-back-to"))
    assert upgrade + versions[1].replace(".", "") in search(tab, site, f"upgrade to {versions[0]}")[:2]
    for version in ("0.5.0", "0.3.0"):
        assert search(tab, site, f"go back to {version}")[0] == back + version.replace(".", "")
    assert search(tab, site, "go back to v0.4")[0] == back + "040"


def test_small_words_and_american_spelling_are_understood(site: Path, tab: Page) -> None:
    # Broken if a word that usually only phrases a question is ignored where it matters, or if spelling decides.
    assert search(tab, site, "configure") and search(tab, site, "enable")
    assert "docs/guides/EVERYDAY.html#log-in" in search(tab, site, "how do I log in")[:2]
    for american, british in (("license", "licence"), ("behavior", "behaviour"), ("recognizes", "recognises")):
        assert search(tab, site, american) == search(tab, site, british) != [], american


def test_only_the_start_of_a_long_question_counts(site: Path, tab: Page) -> None:
    # Broken if the search reads a pasted text to its end, which freezes the tab.
    for unknown in ("qz" * 2500, " ".join(f"qzjvk{number}" for number in range(20000))):
        assert search(tab, site, f"backup {unknown}") != []
        assert search(tab, site, f"{unknown} backup") == []


def test_a_hit_in_a_table_leads_to_its_row(site: Path, tab: Page) -> None:
    # Broken if the reader has to search a long table again.
    assert "#row:" in search(tab, site, "connections per broker")[0]
    search(tab, site, "mqtt-acks")
    tab.click("#results a")
    tab(f"await page.waitForURL(/{Path(OPTIONS).name}/)")
    assert tab.texts("tr:target td")[:1] == ["mqtt-acks"]
    assert tab.box("header")["height"] <= tab.box("tr:target")["y"] < 200
    colours = tab("return page.$$eval('tbody tr', rows => rows.map(row => getComputedStyle(row).backgroundColor))")
    assert len(set(colours)) == 2


@pytest.mark.parametrize("width", [375, 1100, 1400])
def test_a_page_lists_its_sections_at_any_width(site: Path, tab: Page, width: int) -> None:
    # Broken if a reader has to scroll through a long reference to find a method, or cannot read the search field.
    tab(f"await page.setViewportSize({{width: {width}, height: 800}})")
    tab.go(f"{site.as_uri()}/docs/reference/JAVASCRIPT-API.html")
    assert tab.box("input[name=q]")["width"] >= 160
    assert tab("return page.evaluate(() => document.documentElement.scrollWidth)") <= width
    tab.click(":text-is('On this page'):visible")
    tab.click("a:text-is('Client.publish'):visible")
    assert tab.text(":target").startswith("Client.publish")


def build_page(root, text):
    """Builds a site that has a page with this text."""
    shutil.copytree(Path(ROOT, "tools/docs"), root / "tools/docs")
    files = {
        "README.md": "# Home\n\n## Install\n",
        "docs/README.md": "# Index\n\n## Start\n\n- [home](../README.md)\n- [tutorial](TUTORIAL.md)\n",
        "docs/TUTORIAL.md": f"# Tutorial\n\n{text}\n",
        "src/main.c": "#include <stdio.h>\n",
        "src/page/icon.svg": "<svg/>",
    }
    for name, content in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(content)
    command = ["/usr/bin/python3", "-B", "-m", "mkdocs", "build", "--config-file", "tools/docs/mkdocs.yml"]
    return subprocess.run(command, cwd=root, env=clean_env(), capture_output=True, text=True, timeout=300)


def test_each_broken_link_fails_the_build(tmp_path):
    # Broken if a reader can meet a dead link, or the author is not told which link it is.
    links = ["MISSING.md", "../README.md#missing", "#nowhere", "../src/missing.c", "../src/main.c#main", "../../"]
    pictures = ["missing.svg", "https://example.org/picture.svg"]
    text = [f"[link]({link})" for link in links] + [f"![picture]({picture})" for picture in pictures]
    done = build_page(tmp_path, " ".join(text) + ' <img src="raw.svg">')
    assert done.returncode != 0
    for address in [*links, *pictures, '<img src="raw.svg">;']:
        assert re.search(rf"docs/TUTORIAL.md: .* {re.escape(address)} ", done.stderr), done.stderr


PAGE = """
## `GET /a/{b}`, $share & max_bytes
## Again
## Again

[home](../README.md#install) [second](#again-1) [source](../src/main.c)

1. step
   - detail

   ```
   fenced
   ```

<!-- test: in the tree -->

    make <all>

| cell |
|---|
| `a \\| b` |
"""


def test_a_page_looks_as_it_does_on_github(tmp_path):
    # Broken if anchors, nested lists, blocks of code or tables work only in the repository.
    done = build_page(tmp_path, PAGE)
    assert done.returncode == 0, done.stderr
    page = (tmp_path / "build/docs/docs/TUTORIAL.html").read_text().replace("\n", "")
    assert re.findall(r'<h2 id="(.*?)"', page) == ["get-ab-share--max_bytes", "again", "again-1"]
    assert '<a href="../index.html#install">home</a>' in page
    assert "<ul><li>detail</li></ul><pre><code>fenced</code></pre></li></ol>" in page
    assert "<pre><code>make &lt;all&gt;</code></pre>" in page and "test:" not in page
    assert "<td><code>a | b</code></td>" in page
    assert '<a href="../source/src/main.c.html">source</a>' in page
    assert "#include &lt;stdio.h&gt;" in (tmp_path / "build/docs/source/src/main.c.html").read_text()
