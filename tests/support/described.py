"""Checks the answers that tests get against the broker's OpenAPI description.

The HTTP clients of cluster.py and raw.py report the answers of the program under test, but not those of earlier releases,
proxies or mocks. A sample of them is checked after the test, so that its timing does not change.

The check is stricter than JSON Schema. Clients have to ignore members that they do not know, but here a member that the
description lacks is an error, and so is a successful status that it does not list.
"""
import collections
import json
import pathlib
import re

ANSWERS_OF_A_KIND = 20
BODY_BYTES_MAX = 256 << 10
ITEMS_AT_EACH_END = 10

TYPES = {"string": [str], "integer": [int], "number": [int, float], "boolean": [bool], "null": [type(None)],
         "array": [list], "object": [dict]}
TIME = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z")


def route_tables():
    """Returns the text of the broker's routes.def, and of those of its layers."""
    return "".join(path.read_text() for path in sorted(pathlib.Path(__file__).resolve().parents[2].glob("src/*/http/routes.def")))


class Sample:
    """Keeps answers of different lengths for each method, first level of the path, and status."""

    def __init__(self):
        self.kinds = collections.defaultdict(dict)

    def add(self, method, target, status, headers, body):
        if method not in ("GET", "POST", "PUT", "DELETE") or not target.startswith("/") or status == 100 or len(body) > BODY_BYTES_MAX:
            return
        path = target.partition("?")[0].partition("#")[0]
        kind = self.kinds[method, path.split("/", 2)[1], status]
        if len(kind) < ANSWERS_OF_A_KIND and len(body) not in kind:
            kind[len(body)] = (method, path, status, {name.lower(): value for name, value in headers.items()}, body)

    def answers(self):
        return [answer for kind in list(self.kinds.values()) for answer in list(kind.values())]


class Description:
    def __init__(self, document):
        self.schemas = document["components"]["schemas"]
        # Longer templates come first, because /groups/{name} also matches /groups/a/take.
        self.paths = [(re.compile(re.sub(r"\{\w+\}", ".*", template)), document["paths"][template])
                      for template in sorted(document["paths"], key=len, reverse=True)]

    def operation(self, method, path):
        return next((item[method.lower()] for pattern, item in self.paths
                     if method.lower() in item and pattern.fullmatch(path)), None)

    def differences(self, method, path, status, headers, body):
        """Yields a sentence for each difference between an answer and the description."""
        where = f"{status} to {method} {path[:80]}"
        responses = (self.operation(method, path) or {}).get("responses", {})
        if not responses and status >= 400:
            return
        response = responses.get(str(status), responses.get(f"{status // 100}XX", responses["default"] if status >= 400 else None))
        if not response:
            yield f"{where}: the status is not described"
            return
        for name, header in response.get("headers", {}).items():
            if header.get("required") and name.lower() not in headers:
                yield f"{where}: the header {name} is missing"
        content, media_type = response.get("content", {}), headers.get("content-type", "").partition(";")[0]
        is_watch = status == 200 and "watch=" in path and media_type != "application/json"  # described only in words
        if "*/*" in content or not (content or body) or is_watch:
            return
        if media_type not in content:
            yield f"{where}: the type {media_type!r} is not described"
        elif media_type.endswith("json"):
            for text in both_ends(body.splitlines()) if media_type.endswith("ndjson") else [body]:
                yield from self.compare(json.loads(text), content[media_type]["schema"], f"{where}: body")

    def compare(self, value, schema, where):
        if "$ref" in schema:
            schema = self.schemas[schema["$ref"].rpartition("/")[2]]
        if "anyOf" in schema:
            yield from min((list(self.compare(value, one, where)) for one in schema["anyOf"]), key=len)
        elif type(value) not in TYPES[schema["type"]]:
            yield f"{where} is {value!r:.80}, which is no {schema['type']}"
        elif "enum" in schema and value not in schema["enum"]:
            yield f"{where} is {value!r}, which is not in {schema['enum']}"
        elif schema.get("format") == "date-time" and not TIME.fullmatch(value):
            yield f"{where} is {value!r}, which is no time"
        elif "items" in schema:
            for item in both_ends(value):
                yield from self.compare(item, schema["items"], f"{where}[]")
        elif "properties" in schema or "additionalProperties" in schema:
            yield from (f"{where}.{name} is missing" for name in schema.get("required", []) if name not in value)
            for name, member in value.items():
                if known := schema.get("properties", {}).get(name, schema.get("additionalProperties")):
                    yield from self.compare(member, known, f"{where}.{name}")
                else:
                    yield f"{where}.{name} is not described"


def both_ends(items):
    return items[:ITEMS_AT_EACH_END] + items[ITEMS_AT_EACH_END:][-ITEMS_AT_EACH_END:]
