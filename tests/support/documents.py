"""Finds the commands in the Markdown pages. reader.py runs them.

A block of code counts as commands if its first line begins with one. If it begins with `$ `, each such line is a
command, and the lines that follow are its output. In an output, whole numbers, ids and times may differ, and dots
stand for anything. A command with the comment `# fails` has to fail. `make` and `tools/...` run in the source tree.

Comments, which a rendered page does not show, say what else the test has to know about the next block:

    <!-- test: file NAME -->          the block is the content of this file
    <!-- test: stays running -->      the command runs in a terminal of its own, as if it ended with `&`
    <!-- test: in the tree -->        the block runs in the source tree
    <!-- test: elsewhere PATH -->     the test at PATH runs the block
    <!-- test: not run: REASON -->    no test runs it

These comments need no block:

    <!-- test: stop 3000 -->          end the broker at this port with SIGTERM, or with SIGKILL for `kill`
    <!-- test: do COMMAND -->         run a command in the place of a device, or of a step that the text describes
"""

import glob
import os
import re
import textwrap

from support.cluster import ROOT

COMMAND = re.compile(
    r"\(?(curl|hearsay|nc|sqlite3|echo|printf|for|kill|cp|mv|rm|mkdir|python3|cd|make|git|ls|grep|tail|cc|sudo|cat"
    r"|mosquitto_[ps]ub|node|npm|npx|go|pip|haproxy|docker|certbot|openssl|apt|systemctl|journalctl|export|umask|scp"
    r"|\./\S+|tools/\S+|build/hearsay|\w+=\$\S+|[A-Z_]+=\S+ (hearsay|make|\./\S+))(\s|$)")
DIRECTIVE = re.compile(r"<!-- test: (file|stays|stop|kill|do|in|elsewhere|not run:) (.*?) -->$")
WITHOUT_BLOCK = ("stop", "kill", "do")
IN_TREE = re.compile(r"(make|tools/\S+)(\s|$)")


def documents():
    found = glob.glob(os.path.join(ROOT, "*.md")) + glob.glob(os.path.join(ROOT, "docs", "**", "*.md"), recursive=True)
    return sorted(os.path.relpath(f, ROOT) for f in found)


def source(name):
    with open(os.path.join(ROOT, name), encoding="utf-8") as f:
        return f.read()


def blocks(name):
    """(line, directive or None, its argument, lines) of each block of code, and of each
    directive that stands by itself."""
    lines = source(name).split("\n")
    found, told, i = [], None, 0
    while i < len(lines):
        directive = DIRECTIVE.match(lines[i])
        if directive:
            told = (i + 1, directive.group(1).rstrip(":"), directive.group(2))
            if told[1] in WITHOUT_BLOCK:
                found.append((*told, []))
                told = None
            i += 1
            continue
        fenced, indented = lines[i].startswith("```"), is_indented(lines, i)
        if not (fenced or indented):
            assert not told or not lines[i].strip(), f"{name}:{told[0]}: no block follows"
            i += 1
            continue
        start, i = i, i + 1
        while i < len(lines) and (not lines[i].startswith("```") if fenced else
                                  lines[i].startswith("    ") or inner_blank(lines, i)):
            i += 1
        inside = lines[start + 1:i] if fenced else lines[start:i]
        text = textwrap.dedent("\n".join(inside)).split("\n")
        i += fenced
        where, what, argument = told or (start + 1, None, None)
        found.append((start + 1 if not told else where, what, argument, text))
        told = None
    return found


def is_indented(lines, i):
    before = lines[i - 1].strip() if i > 0 else ""
    return lines[i].startswith("    ") and (not before or bool(DIRECTIVE.match(before)))


def inner_blank(lines, i):
    return not lines[i].strip() and i + 1 < len(lines) and lines[i + 1].startswith("    ")


def steps(name):
    """Yields (line, kind, argument) for each thing that a reader of the page does, in order."""
    for line, told, argument, text in blocks(name):
        joined = "\n".join(text).replace("\\\n", " ")
        if told == "file":
            yield line, "file", (argument, "\n".join(text) + "\n")
        elif told in ("stop", "kill"):
            yield line, told, int(argument)
        elif told == "do":
            yield line, "run", (argument, "")
        elif told == "elsewhere":
            assert os.path.exists(os.path.join(ROOT, argument)), f"{name}:{line}: there is no {argument}"
        elif told == "not run":
            continue
        elif joined.startswith("$ "):
            for part in re.split(r"^\$ ", joined, flags=re.M)[1:]:
                command, _, output = part.partition("\n")
                yield line, "run", (command + (" &" if told == "stays" else ""), output.strip())
        elif told or COMMAND.match(joined):
            for command in filter(str.strip, joined.split("\n")):
                if told == "in" or IN_TREE.match(command):
                    yield line, "tree", command
                else:
                    yield line, "run", (command + (" &" if told == "stays" else ""), "")


def prose(name):
    """Returns the page without its blocks of code."""
    return re.sub(r"^```(?s:.*?)^```|^    .*", "", source(name), flags=re.M)


def links(name):
    """Yields (path from the root, heading or "") for each link that stays within the repository."""
    for target in re.findall(r"\]\(([^)\s]+)\)", prose(name)):
        if not re.match(r"https?:|mailto:", target):
            path, _, heading = target.partition("#")
            yield os.path.normpath(os.path.join(os.path.dirname(name), path)) if path else name, heading


def headings(name):
    return [re.sub(r"[^\w -]", "", h).strip().lower().replace(" ", "-")
            for h in re.findall(r"^#+ (.*)", prose(name), re.M)]


def questions():
    """Returns the queries that docs/reference/SQL.md shows."""
    with open(os.path.join(ROOT, "docs/reference/SQL.md")) as f:
        block = re.search(r"```sql\n(.*?)```", f.read(), re.S).group(1)
    lines = [line for line in block.splitlines() if not line.startswith("--")]
    return [q.strip() for q in "\n".join(lines).split(";") if q.strip()]
