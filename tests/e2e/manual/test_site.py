"""The manual as a site: `make docs`."""

import html
import os
import re
import shutil
import subprocess
from pathlib import Path
from urllib.parse import unquote, urlencode

import pytest

from support.browser import QUIET
from support.cluster import ROOT, clean_env
from support.documents import documents

pytestmark = pytest.mark.ci


def search(site, question, profile):
    """Returns the addresses that a browser finds from file://, the best first."""
    as_root = ["--no-sandbox"] if os.geteuid() == 0 else []
    url = f"{site.as_uri()}/search.html?{urlencode({'q': question})}"
    command = ["chromium", *QUIET, *as_root, f"--user-data-dir={profile}", "--dump-dom", url]
    page = subprocess.run(command, env=clean_env(), capture_output=True, text=True, check=True, timeout=300).stdout
    return re.findall(r'<li><a href="([^"]+)"', page)


def test_the_site_is_complete_and_works_offline(tmp_path):
    # Broken if the site does not build, lacks a page in its navigation or search, or needs a server or another host.
    subprocess.run(["make", "-s", "docs", f"BUILD={tmp_path}"], cwd=ROOT, env=clean_env(), check=True, timeout=600)
    site = tmp_path / "docs"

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

    short, long = (search(site, f"{word} message size", tmp_path / "profile") for word in ("max", "maximum"))
    assert short[:2] == long[:2]
    found = search(site, "How do I restore a backup?", tmp_path / "profile")
    assert any(url.startswith("docs/operation/BACKUP.html") for url in found[:3]), found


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
