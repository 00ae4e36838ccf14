"""PYTHON-API.md, from the source of the client for Python.

In a docstring, a line `name: text` describes that parameter or attribute. A field or an alias is described by the
comment at the end of its line.
"""

import ast
import re

from . import ROOT
from .markdown import anchor, escape, link_type, table

Function = ast.FunctionDef | ast.AsyncFunctionDef
PACKAGE = ROOT / "clients/python/hearsay"
HIDDEN = ("decode", "_")  # only the client itself decodes the broker's JSON; `_` is the mark KW_ONLY


def split_docstring(node: Function | ast.ClassDef) -> tuple[str, dict[str, str]]:
    """Returns the paragraphs, and the meaning of each name."""
    text = re.sub(r"\n    ", " ", ast.get_docstring(node) or "")
    line = re.compile(r"^([a-z_]+(?:, [a-z_]+)*): (.*)\n?", re.M)
    meanings = {name: escape(meaning) for names, meaning in line.findall(text) for name in names.split(", ")}
    prose = escape(line.sub("", text).strip())
    return f"\n{prose}\n" if prose else "", meanings


def show(node: ast.expr | None) -> str:
    return ast.unparse(node).replace("'", '"') if node else ""


def list_parameters(function: Function) -> list[ast.arg]:
    """Leaves out `self`."""
    kinds = function.args
    return [*kinds.posonlyargs, *kinds.args, *filter(None, [kinds.vararg]), *kinds.kwonlyargs][1:]


def show_parameters(function: Function) -> str:
    """Returns the parameters as in a signature, without `self` and the types."""
    arguments = ast.parse(f"def f({ast.unparse(function.args)}): pass")
    for node in ast.walk(arguments):
        if isinstance(node, ast.arg):
            node.annotation = None
    return re.sub(r"^def f\(self(, )?|\):\s+pass$", "", ast.unparse(arguments)).replace("'", '"')


def find_methods(definition: ast.ClassDef) -> dict[str, Function]:
    return {node.name: node for node in definition.body if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef))}


class Page:
    def __init__(self) -> None:
        self.classes: dict[str, ast.ClassDef] = {}
        self.aliases: dict[str, ast.AnnAssign] = {}
        self.comments: dict[ast.AST, str] = {}
        self.public: list[str] = []
        for path in sorted(PACKAGE.glob("*.py")):
            self.read_module(path.read_text("utf-8"))
        self.public_aliases = [name for name in self.public if name in self.aliases]
        self.public = [name for name in self.public if name in self.classes]
        shown = "".join(ast.unparse(self.classes[name]) for name in self.public)
        del self.aliases["Line"], self.aliases["Token"]  # the signatures on the page do not use them
        self.aliases = {name: node for name, node in self.aliases.items() if f": {name}" in shown}
        self.anchors = {name: anchor(name) for name in self.public} | dict.fromkeys(self.aliases, "#type-aliases")

    def read_module(self, source: str) -> None:
        module, lines = ast.parse(source), source.split("\n")
        for node in ast.walk(module):
            if isinstance(node, ast.AnnAssign):
                self.comments[node] = escape(lines[node.lineno - 1].partition("  # ")[2])
        for node in module.body:
            if isinstance(node, ast.ClassDef):
                self.classes[node.name] = node
            elif isinstance(node, ast.AnnAssign) and show(node.annotation) == "TypeAlias":
                self.aliases[show(node.target)] = node
            elif isinstance(node, ast.Assign) and show(node.targets[0]) == "__all__":
                self.public += ast.literal_eval(node.value)

    def link(self, annotation: ast.expr | None) -> str:
        return link_type(show(annotation), self.anchors)

    def describe_function(self, name: str, function: Function, documented: Function | None = None) -> str:
        prose, meanings = split_docstring(documented or function)
        parameters = list_parameters(function)
        rows = [(f"`{each.arg}`", self.link(each.annotation), meanings.pop(each.arg, "")) for each in parameters]
        if meanings:
            raise SystemExit(f"the docstring of {name} describes {', '.join(meanings)}, which it does not take")
        returns = show(function.returns)
        if item := re.fullmatch(r"AsyncGenerator\[(\w+), None\]", returns):
            result = f" yields {link_type(item[1], self.anchors)}"
        else:
            result = "" if returns == "None" else f" returns {self.link(function.returns)}"
        signature = f"\n`{name}({show_parameters(function)})`{result}\n"
        return signature + prose + table(["parameter", "type", "meaning"], rows)

    def describe_method(self, owner: str, function: Function) -> str:
        return f"\n### {owner}.{function.name}\n" + self.describe_function(function.name, function)

    def describe_clients(self) -> str:
        """Client derives most of its methods from AsyncClient, so the page lists them once."""
        client, async_client = self.classes["Client"], self.classes["AsyncClient"]
        own, methods = find_methods(client), find_methods(async_client)
        derived = [show(node.targets[0]) for node in client.body if isinstance(node, ast.Assign)]
        text = "\n## Client\n" + split_docstring(client)[0]
        text += self.describe_function("Client", own["__init__"], methods["__init__"])
        for name, function in ({name: methods[name] for name in derived} | own).items():
            text += "" if name.startswith("_") else self.describe_method("Client", function)
        text += "\n## AsyncClient\n" + split_docstring(async_client)[0]
        text += (
            "\nIt has the parameters and methods of [Client](#client), except `close()`. Use `async for` with the methods "
            "that yield, and `await` with the others. The function for `token` may be a coroutine function.\n"
        )
        for name, function in methods.items():
            text += "" if name.startswith("_") or name in derived else self.describe_method("AsyncClient", function)
        return text

    def describe_class(self, name: str) -> str:
        definition = self.classes[name]
        prose, meanings = split_docstring(definition)
        text = f"\n### {name}\n{prose}"
        for base in definition.bases:
            if show(base) in self.anchors:
                text += f"\nIt also has the attributes and methods of {self.link(base)}.\n"
        rows = [(f"`{attribute}`", "", meaning) for attribute, meaning in meanings.items()]
        constructor = ""
        for node in definition.body:
            if isinstance(node, ast.AnnAssign) and show(node.target) not in HIDDEN:
                rows.append((f"`{show(node.target)}`", self.link(node.annotation), self.comments[node]))
            elif isinstance(node, ast.FunctionDef) and node.name == "__init__" and ast.get_docstring(node):
                constructor = self.describe_function(name, node)
            elif isinstance(node, ast.FunctionDef) and not node.name.startswith("_") and node.name not in HIDDEN:
                call = "" if "property" in map(show, node.decorator_list) else f"({show_parameters(node)})"
                meaning = " ".join(split_docstring(node)[0].split())
                rows.append((f"`{node.name}{call}`", self.link(node.returns), meaning))
        return text + constructor + table(["attribute", "type", "meaning"], rows)


def write_python_api() -> str:
    page = Page()
    names = [name for name in page.public if name not in ("Client", "AsyncClient", "Broker")]
    errors = [name for name in names if "Exception" in map(show, page.classes[name].bases)]
    text = page.describe_clients()
    text += "\n## Values\n" + "".join(page.describe_class(name) for name in names if name not in errors)
    text += "\n## Errors\n" + "".join(map(page.describe_class, errors))
    text += "\n## hearsay.testing\n" + page.describe_class("Broker")
    rows = [(f"`{name}`", page.link(node.value), page.comments[node]) for name, node in page.aliases.items()]
    exported = ", ".join(f"`{name}`" for name in page.public_aliases)
    text += f"\n## Type aliases\n\nThe signatures use these names for types. The package exports only {exported}.\n"
    return text + table(["name", "type", "meaning"], rows)
