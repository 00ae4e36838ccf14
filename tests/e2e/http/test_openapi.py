"""GET /openapi.json, with real tools from npm. described.py checks the answers of all other tests against it."""
import json
import pathlib
import re
import subprocess
import urllib.parse

import pytest

from support import described, npm, raw
from support.cluster import ROOT


def source(name):
    return pathlib.Path(ROOT, name).read_text()


def node(folder, *args, stdin=""):
    return subprocess.run(["node", *args], cwd=folder, input=stdin, capture_output=True, text=True, timeout=180)


@pytest.mark.long
def test_the_description_is_valid(broker):
    # Broken if tools refuse the description, or if the validator accepts anything.
    folder, text = npm.install("openapi"), broker.http("GET", "/openapi.json").body.decode()
    assert json.loads(text)["openapi"] == "3.1.0"
    done = node(folder, "validate.mjs", stdin=text)
    assert done.returncode == 0, done.stdout + done.stderr
    done = node(folder, "validate.mjs", stdin=text.replace("/latest/{topic}", "/latest/{other}"))
    assert done.returncode == 1 and "/latest/{other}" in done.stdout


@pytest.mark.long
def test_a_generated_client_works(broker):
    # Broken if the types do not compile, accept mistakes, or lead to requests that the broker misunderstands.
    folder = npm.install("openapi")
    pathlib.Path(folder, "hearsay.json").write_bytes(broker.http("GET", "/openapi.json").body)
    for command in ("node_modules/.bin/openapi-typescript hearsay.json -o hearsay.d.ts",
                    "node_modules/.bin/tsc --strict --skipLibCheck --module nodenext --target es2022 client.mts",
                    f"client.mjs {broker.url()}"):
        done = node(folder, *command.split())
        assert done.returncode == 0, done.stdout + done.stderr
    assert json.loads(done.stdout) == {"copies": 1, "read": "21.5", "retained": "house/living room", "settled": 1,
                                       "error": "no_group", "changed": True}


def test_the_servers_lead_to_a_broker(broker):
    # Broken if a tool that has loaded the description, from the broker or from a file, does not know where to send requests.
    own, other = raw.get_json(broker, "/openapi.json")["servers"]
    assert urllib.parse.urljoin(broker.url("/openapi.json"), own["url"]) == broker.url("/")
    assert other["url"].format(**{name: v["default"] for name, v in other["variables"].items()}) == "http://localhost:3000"


def test_every_route_is_described(description):
    # Broken if a route lacks its operation in src/front/http/openapi, or if two paths differ only in a parameter's name.
    routes = re.findall(r'^ROUTE\((\w+), "([^"]+)"[^"]+"(?:NAME(/\w+):)?', described.route_tables(), re.M)
    # The help of a route begins with "NAME/action:" if it serves only that path.
    assert routes and not [path for method, path, action in routes if not description.operation(method, path + action)]
    assert len({pattern for pattern, _ in description.paths}) == len(description.paths)


def test_every_parameter_is_explained(description):
    # Broken if a parameter, such as the second one of a path, is described only by its own name.
    operations = [operation for _, item in description.paths for operation in item.values()]
    assert not [(o["operationId"], p["name"]) for o in operations for p in o["parameters"] if p["description"] == p["name"]]


def test_every_member_of_a_publish_is_described(description):
    # Broken if a row of publish.def is unknown to generated clients. OpenAPI has no parameters for the two exceptions.
    members = re.findall(r'^PUBLISH_MEMBER\(\w+, \w+, \w+, "(.*?)", "(\w+)"', source("src/base/publish.def"), re.M)
    parameters = {p["name"] for p in description.operation("POST", "/topics/a")["parameters"]}
    assert {header or line for header, line in members} - parameters == {"Content-Type", "Hearsay-Meta-"}
    assert {line for _, line in members} <= set(description.schemas["PublishLine"]["properties"])


def test_answers_that_differ_are_noticed(broker, description, sampled_answers):
    # Broken if the check that follows every test sees no answers, or accepts wrong ones.
    broker.publish("a", "x")
    page = raw.get_json(broker, "/topics/a?cursor=earliest")
    assert {("POST", "/topics/a", 201), ("GET", "/topics/a", 200)} <= {a[:3] for a in sampled_answers.answers()}

    def differences(body, status=200, media_type="application/json"):
        return "\n".join(description.differences("GET", "/topics/a", status, {"content-type": media_type}, json.dumps(body)))

    assert differences(page) == ""
    assert "the status is not described" in differences(page, status=201)
    assert "the type 'text/plain' is not described" in differences(page, media_type="text/plain")
    assert "body.code is missing" in differences({}, 400, "application/problem+json")
    for change, text in [({"new": 1}, "new is not described"), ({"lamport": True}, "no integer"), ({"time": "now"}, "no time"),
                         ({"meta": {"a": 1}}, "no string")]:
        assert text in differences({**page, "messages": [{**page["messages"][0], **change}]})
