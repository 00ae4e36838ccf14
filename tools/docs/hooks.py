"""Lets MkDocs build the manual from pages that are written for GitHub.

MkDocs' own parser is not CommonMark: it needs four spaces for a nested list, and does not find fenced code in a
list. So markdown-it parses the pages, and MkDocs supplies the navigation and the templates.

Here, a path always starts at the root of the repository. The site has the same layout. Each source file or folder
that a page links to gets a plain page below source/, so that no link needs the repository or a network.

Every warning fails the build, because mkdocs.yml is strict.
"""

import json
import logging
import posixpath
import re
import shutil
from collections.abc import Iterator
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import quote, unquote, urlsplit

import pygments
from markdown_it import MarkdownIt
from markdown_it.token import Token
from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files
from mkdocs.structure.pages import Page
from mkdocs.utils import get_relative_url
from pygments.formatters import HtmlFormatter
from pygments.lexers import get_lexer_by_name
from pygments.util import ClassNotFound

ROOT = Path(__file__).resolve().parents[2]
INDEX = "docs/README.md"
PICTURES = (".svg", ".webp", ".png", ".jpg")
COPIED_FILES = {
    "icon.svg": ROOT / "src/page/icon.svg",
    "lunr.js": Path("/usr/share/javascript/lunr/lunr.js"),
    "lunr-notice.txt": Path("/usr/share/doc/libjs-lunr/copyright"),
}

log = logging.getLogger("mkdocs.hooks")


@dataclass
class Paragraph:
    text: str  # without markup
    anchor: str = ""  # only a table's row has one


@dataclass
class Section:
    level: int
    title: str
    anchor: str
    parent: str = ""  # the heading above this one, unless that is the page's title
    paragraphs: list[Paragraph] = field(default_factory=list)  # a table's row counts as a paragraph


@dataclass
class Document:
    tokens: list[Token]
    sections: list[Section]


documents: dict[str, Document] = {}
sources: set[str] = set()
labels: dict[str, str] = {}  # what the index calls each page


def highlight(code: str, language: str, _attributes: str) -> str:
    """Returns HTML, or "" to let markdown-it show the code as plain text."""
    try:
        return pygments.highlight(code, get_lexer_by_name(language), HtmlFormatter(nowrap=True))
    except ClassNotFound:
        return ""


parser = MarkdownIt("commonmark", {"highlight": highlight}).enable(["table", "strikethrough"])


def plain_text(inline: Token) -> str:
    parts = [part for part in inline.children or [] if part.type not in ("image", "html_inline")]
    return "".join(" " if part.type.endswith("break") else part.content for part in parts)


def choose_anchor(title: str, taken: set[str], prefix: str = "") -> str:
    """Follows GitHub's rule, so that one link works in both places. Adds the anchor to those that are taken."""
    anchor = first = prefix + re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-")
    count = 0
    while anchor in taken:
        count += 1
        anchor = f"{first}-{count}"
    taken.add(anchor)
    return anchor


def parse_document(path: str) -> Document:
    tokens = parser.parse((ROOT / path).read_text(encoding="utf-8"))
    sections: list[Section] = []
    anchors: set[str] = set()
    for index, token in enumerate(tokens):
        if token.type == "heading_open":
            title = plain_text(tokens[index + 1])
            anchor = choose_anchor(title, anchors)
            token.attrSet("id", anchor)
            level = int(token.tag[1])
            parent = next((section.title for section in reversed(sections[1:]) if section.level < level), "")
            sections.append(Section(level, title, anchor, parent))
        elif not sections:
            continue
        elif token.type == "tr_open" and tokens[index + 1].type == "td_open":
            # No heading's anchor has a colon, so a row cannot take an anchor that a heading has on GitHub.
            anchor = choose_anchor(plain_text(tokens[index + 2]).lstrip("-")[:40], anchors, prefix="row:")
            token.attrSet("id", anchor)
            sections[-1].paragraphs.append(Paragraph("", anchor))
        elif token.type in ("paragraph_open", "tr_open", "fence", "code_block"):
            sections[-1].paragraphs.append(Paragraph(" ".join(token.content.split())))
        elif token.type == "inline" and tokens[index - 1].type != "heading_open":
            paragraph = sections[-1].paragraphs[-1]
            paragraph.text += (" · " if paragraph.text else "") + plain_text(token)
    if not sections:
        log.warning(f"{path}: the page has no heading; begin it with a title")
        sections.append(Section(1, path, ""))
    return Document(tokens, sections)


def all_tokens(document: Document) -> Iterator[Token]:
    for token in document.tokens:
        yield token
        yield from token.children or []


def links_in(document: Document) -> Iterator[tuple[Token, str]]:
    """Yields each link and picture, with the name of the attribute that holds its address."""
    for token in all_tokens(document):
        if token.type in ("link_open", "image"):
            yield token, "src" if token.type == "image" else "href"


def resolve_link(page: str, address: str) -> tuple[str, str] | None:
    """Returns the target's path and anchor, or None for another host."""
    parts = urlsplit(address)
    if parts.scheme or parts.netloc:
        return None
    path = posixpath.normpath(posixpath.join(posixpath.dirname(page), unquote(parts.path))) if parts.path else page
    return path, unquote(parts.fragment)


def is_in_repository(path: str) -> bool:
    return path.split("/")[0] not in ("", ".", "..", ".git", "build") and (ROOT / path).exists()


def source_url(path: str) -> str:
    # GitHub Pages leaves out names that begin with a dot, such as .ci.
    return "source/" + re.sub(r"(^|/)\.", r"\1_", path) + ".html"


def read_navigation() -> list[dict[str, Any]]:
    """Each heading of the index is a part. A part holds the links of a list, or a group for each row of a table."""
    navigation: list[dict[str, Any]] = [{"Contents": INDEX}]
    part: list[dict[str, Any]] = []
    group = part
    tokens = parse_document(INDEX).tokens
    for before, token in zip(tokens, tokens[1:]):
        if before.type == "heading_open" and before.tag == "h2":
            group = part = []
            navigation.append({plain_text(token): part})
        elif before.type == "td_open" and "](" not in token.content:
            group = []
            part.append({plain_text(token): group})
        else:
            for label, address in re.findall(r"\[([^]]+)\]\(([^)]+\.md)\)", token.content):
                if target := resolve_link(INDEX, address):
                    path, _ = target
                    labels[path] = label.replace("`", "")
                    group.append({labels[path]: path})
    return navigation


def on_config(config: MkDocsConfig) -> None:
    config["nav"] = read_navigation()
    config["theme"].static_templates.discard("sitemap.xml")  # Its date would make each build differ.


def on_files(files: Files, config: MkDocsConfig) -> Files:
    """Reads the manual's pages, and finds everything that they link to."""
    documents.clear()
    sources.clear()
    pictures: set[str] = set()
    waiting = sorted(str(path.relative_to(ROOT)) for path in [*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md")])
    while waiting:
        page = waiting.pop(0)
        if page in documents:
            continue
        documents[page] = parse_document(page)
        for token, attribute in links_in(documents[page]):
            path, _ = resolve_link(page, str(token.attrs[attribute])) or ("", "")
            if not is_in_repository(path):
                continue
            if path.endswith(".md"):
                waiting.append(path)
            else:
                (pictures if path.endswith(PICTURES) else sources).add(path)

    theme = [file for file in files if Path(file.abs_src_path).resolve().is_relative_to(ROOT / "tools/docs")]
    return Files(theme + [File(path, str(ROOT), config["site_dir"], False) for path in [*documents, *sorted(pictures)]])


def on_page_markdown(markdown: str, **_: object) -> str:
    return ""  # This leaves nothing for MkDocs' own parser.


def on_page_content(content: str, page: Page, config: MkDocsConfig, files: Files) -> str:
    name = page.file.src_uri
    document = documents[name]
    for token, attribute in links_in(document):
        address = str(token.attrs[attribute])
        target = resolve_link(name, address)
        if target is None:
            if token.type == "image":
                log.warning(f"{name}: the picture {address} is on another host; put it into docs/images")
            continue
        path, anchor = target
        file = files.get_file_from_path(path)
        if not is_in_repository(path):
            log.warning(f"{name}: the link {address} is broken: the repository has no {path}")
        elif anchor and anchor not in [s.anchor for s in (documents[path].sections if path in documents else [])]:
            log.warning(f"{name}: the link {address} is broken: {path} has no such heading")
        url = get_relative_url(file.url if file else quote(source_url(path)), page.url)
        token.attrSet(attribute, f"{url}#{quote(anchor)}" if anchor else url)

    for token in all_tokens(document):
        if token.type.startswith("html_"):
            token.content = re.sub(r"<!--.*?-->", "", token.content, flags=re.S)
            if re.search(r"\b(href|src)\s*=", token.content):
                log.warning(f"{name}: the build cannot check {token.content.strip()}; write the link in Markdown")

    page.meta["sections"] = document.sections
    content = parser.renderer.render(document.tokens, parser.options, {})
    return re.sub(r'(<h[2-6] id="([^"]*)">.*?)(</h[2-6]>)', r'\1<a class="anchor" href="#\2">#</a>\3', content)


def write_source_page(path: str, config: MkDocsConfig) -> None:
    source = ROOT / path
    if source.is_dir():
        entries = [entry for entry in source.iterdir() if entry.name not in ("__pycache__", "node_modules")]
        text = "\n".join(sorted(entry.name + ("/" if entry.is_dir() else "") for entry in entries))
    else:
        text = source.read_text(encoding="utf-8", errors="replace")
    url = source_url(path)
    template = config["theme"].get_env().get_template("source.html")
    output = Path(config["site_dir"], url)
    output.parent.mkdir(parents=True, exist_ok=True)
    root = "/".join([".."] * url.count("/"))
    output.write_text(template.render(config=config, base_url=root, path=path, text=text), encoding="utf-8")


def on_post_build(config: MkDocsConfig) -> None:
    site = Path(config["site_dir"])
    for path in sources:
        write_source_page(path, config)

    entries = [
        {
            "url": File(path, "", "", False).url + (f"#{section.anchor}" if section.level > 1 else ""),
            "page": document.sections[0].title,
            "label": labels.get(path, ""),
            "title": section.title,
            "parent": section.parent,
            "paragraphs": [asdict(paragraph) for paragraph in section.paragraphs],
        }
        for path, document in documents.items()
        if path != INDEX
        for section in document.sections
    ]
    # This is a script instead of JSON, because a page from file:// may not fetch files.
    (site / "sections.js").write_text(f"var sections = {json.dumps(entries)};\n")
    for name, original in COPIED_FILES.items():
        shutil.copyfile(original, site / name)
