"""JAVASCRIPT-API.md, from the type declarations of the client for JavaScript.

The declarations have one member on each line, with its comment above it. Any other line is an error.
"""

import re
from dataclasses import dataclass, field

from . import ROOT
from .markdown import anchor, escape, link_type, table

MODULES = {
    "hearsay-client": "api.d.cts",
    "hearsay-client/socket.io": "socket-io-api.d.cts",
    "hearsay-client/testing": "testing.d.cts",
}
# A line of code, with the comment that documents it.
LINE = re.compile(r"^ *(?:/\*\*((?s:.*?))\*/\n *)?(\S.*)", re.M)
EXPORT = re.compile(r"export (type|interface|class|function) (\w+)(.*?)(?: \{\}?|;)")
PROPERTY = re.compile(r"(?:readonly )?(\w+)(\??): (.*);")
METHOD = re.compile(r"(\w*)(?:<.*?>)?\((.*?)\)(?:: (.*))?")


@dataclass
class Declaration:
    kind: str
    name: str
    rest: str  # what follows the name: the bases, the value of a type, or the signature of a function
    comment: str
    members: list[tuple[str, str]] = field(default_factory=list)  # each with its comment


def read_declarations(file: str) -> list[Declaration]:
    declarations: list[Declaration] = []
    for comment, line in LINE.findall((ROOT / "clients/javascript/src" / file).read_text("utf-8")):
        comment = escape(" ".join(re.sub(r"^ *\* ", "", comment, flags=re.M).split()))
        if found := EXPORT.fullmatch(line):
            declarations.append(Declaration(found[1], found[2], found[3].strip(), comment))
        elif line.startswith(("//", "import ")) or line == "}":
            continue
        elif PROPERTY.fullmatch(line) or line.endswith(";") and METHOD.fullmatch(line[:-1]):
            declarations[-1].members.append((line, comment))
        else:
            raise SystemExit(f"{file} has a line that is not one whole declaration: {line}")
    return declarations


def paragraph(text: str) -> str:
    return f"\n{text}\n" if text else ""


def list_types(text: str, anchors: dict[str, str]) -> str:
    return ", ".join(
        f"[{name}]({anchors[name]})" for name in dict.fromkeys(re.findall(r"\w+", text)) if name in anchors
    )


def describe_function(signature: str, comment: str, anchors: dict[str, str]) -> str:
    types = list_types(signature.partition("(")[2], anchors)
    return paragraph(f"`{signature}`") + paragraph(comment) + paragraph(types and f"Types: {types}.")


def describe(declaration: Declaration, anchors: dict[str, str]) -> str:
    name, rest = declaration.name, declaration.rest
    text = f"\n### {name}\n"
    if declaration.kind == "function":
        return text + describe_function(name + rest, declaration.comment, anchors)
    if declaration.kind == "type":
        return text + paragraph(link_type(rest.removeprefix("= "), anchors)) + paragraph(declaration.comment)
    text += paragraph(declaration.comment)
    if bases := re.findall(r"\w+(?:<.*?>)?", rest.removeprefix("extends ")):
        text += paragraph(f"Extends {' and '.join(link_type(base, anchors) for base in bases)}.")
    rows, methods = [], ""
    for line, comment in declaration.members:
        signature = line.removesuffix(";")
        if found := PROPERTY.fullmatch(line):
            rows.append((f"`{found[1]}`{found[2]}", link_type(found[3], anchors), comment))
        elif line.startswith("constructor("):
            text += describe_function(signature.replace("constructor", f"new {name}", 1), comment, anchors)
        elif declaration.kind == "class":
            methods += f"\n#### {name}.{line.partition('(')[0]}\n" + describe_function(signature, comment, anchors)
        else:
            call, _, result = signature.rpartition(": ")
            rows.append((f"`{call}`", link_type(result, anchors), comment))
    return text + table(["property", "type", "meaning"], rows) + methods


def write_javascript_api() -> str:
    modules = {module: read_declarations(file) for module, file in MODULES.items()}
    anchors = {each.name: anchor(each.name) for declarations in modules.values() for each in declarations}
    text = ""
    for module, declarations in modules.items():
        # What a program imports comes before the types that only describe it.
        declarations.sort(key=lambda each: (each.kind in ("type", "interface"), each.name))
        text += f"\n## {module}\n" + "".join(describe(each, anchors) for each in declarations)
    return text
