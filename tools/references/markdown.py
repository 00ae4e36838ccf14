"""The pieces of Markdown that the generated pages share."""

import re
from collections.abc import Mapping, Sequence


def escape(text: str) -> str:
    """Keeps a description from being read as HTML or as emphasis. Its backquotes stay."""
    return re.sub(r"(`[^`]*`)|[<*]", lambda found: found[1] or {"<": "&lt;", "*": r"\*"}[found[0]], text)


def table(titles: Sequence[str], rows: Sequence[Sequence[str]]) -> str:
    """Leaves out the columns that are empty, and returns nothing if there are no rows."""
    if not rows:
        return ""
    columns = [index for index in range(len(titles)) if any(row[index] for row in rows)]
    lines = ["| " + " | ".join(row[index].replace("|", r"\|") for index in columns) + " |\n" for row in [titles, *rows]]
    return "".join(["\n", lines[0], "|---" * len(columns) + "|\n", *lines[1:]])


def anchor(heading: str) -> str:
    return "#" + re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-")


def link_type(text: str, anchors: Mapping[str, str]) -> str:
    """Shows a type of Python or TypeScript. Each of its alternatives links to the first known name in it."""
    alternatives: list[str] = []
    for part in text.split(" | "):
        unpaired = re.sub(r"=>", "", alternatives[-1]) if alternatives else ""
        if len(re.findall(r"[(\[<{]", unpaired)) > len(re.findall(r"[)\]>}]", unpaired)):
            alternatives[-1] += " | " + part
        else:
            alternatives.append(part)
    shown = []
    for alternative in alternatives:
        known = [name for name in re.findall(r"\w+", alternative) if name in anchors]
        shown.append(f"[`{alternative}`]({anchors[known[0]]})" if known else f"`{alternative}`")
    return " or ".join(shown)
