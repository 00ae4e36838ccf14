"""HTTP-CALLS.md, from a broker's OpenAPI description.

http_examples.md gives the order of the page, and the examples. Each of its headings `### operationId` is replaced by the
description of that call. A test runs the examples of the finished page from top to bottom.
"""

import http.client
import json
import re
import sys
from typing import Any

from . import ROOT
from .markdown import anchor, escape, table

Json = dict[str, Any]
FORMATS = {"date-time": "time", "binary": "bytes"}


def fetch_description(program: str) -> Json:
    sys.path.insert(0, str(ROOT / "clients/python"))
    from hearsay.testing import Broker

    with Broker(program=program) as broker:
        connection = http.client.HTTPConnection("127.0.0.1", broker.port, timeout=60)
        connection.request("GET", "/openapi.json")
        return json.load(connection.getresponse())


def describe_type(schema: Json) -> str:
    if "$ref" in schema:
        name = schema["$ref"].split("/")[-1]
        return f"[{name}]({anchor(name)})"
    if "anyOf" in schema:
        return " or ".join(map(describe_type, schema["anyOf"]))
    if "enum" in schema:
        return ", ".join(f"`{value}`" if value else '`""`' for value in schema["enum"])
    if "items" in schema:
        return "list of " + describe_type(schema["items"])
    if "minimum" in schema:
        least, most = schema["minimum"], schema["maximum"]
        return "0 or 1" if (least, most) == (0, 1) else f"{least} to {most}"
    if "additionalProperties" in schema:
        return "object of strings"
    return FORMATS.get(schema.get("format", ""), schema["type"])


def describe_content(content: Json) -> str:
    return "; ".join(f"`{media_type}`: {describe_type(form['schema'])}" for media_type, form in content.items())


def describe_parameters(parameters: list[Json]) -> str:
    rows = []
    for parameter in parameters:
        name, place, meaning = parameter["name"], parameter["in"], parameter["description"]
        if parameter.get("required") and place != "path":
            place += ", required"
        rows.append((f"`{name}`", place, describe_type(parameter["schema"]), escape(meaning)))
    return table(["parameter", "in", "type", "meaning"], rows)


def describe_answers(answers: Json) -> str:
    """Leaves out the error that every call may return."""
    rows = [
        (status, escape(answer["description"]), describe_content(answer.get("content", {})))
        for status, answer in answers.items()
        if status != "default"
    ]
    headers = {name: header for answer in answers.values() for name, header in answer.get("headers", {}).items()}
    header_rows = [(f"`{name}`", escape(header["description"])) for name, header in headers.items()]
    return table(["status", "meaning", "body"], rows) + table(["header of the answer", "meaning"], header_rows)


def describe_call(method: str, path: str, operation: Json) -> str:
    summary = escape(operation["summary"])
    text = f"### {method.upper()} {path}\n\n{summary[0].upper()}{summary[1:]}. {escape(operation['description'])}\n"
    text += describe_parameters(operation["parameters"])
    if "requestBody" in operation:
        text += f"\nThe request's body is {describe_content(operation['requestBody']['content'])}.\n"
    return text + describe_answers(operation["responses"])


def describe_object(name: str, schema: Json) -> str:
    rows = []
    for key, value in schema["properties"].items():
        mark = "" if key in schema["required"] else "?"
        rows.append((f"`{key}`{mark}", describe_type(value), escape(value.get("description", ""))))
    return f"\n### {name}\n" + table(["key", "type", "meaning"], rows)


def write_http_calls(program: str) -> str:
    description = fetch_description(program)
    calls = {
        operation["operationId"]: describe_call(method, path, operation)
        for path, operations in description["paths"].items()
        for method, operation in operations.items()
    }
    examples = (ROOT / "tools/references/http_examples.md").read_text("utf-8")
    heading = re.compile(r"^### (.*)\n", re.M)
    if unmatched := set(calls) ^ set(heading.findall(examples)):
        sys.exit(f"tools/references/http_examples.md needs a heading for each call, and no other: {sorted(unmatched)}")
    objects = [describe_object(name, schema) for name, schema in sorted(description["components"]["schemas"].items())]
    return "\n" + heading.sub(lambda found: calls[found[1]], examples) + "".join(objects)
