"""Sends the same generated requests to the last release and to this program, and compares the answers.

Each request is a valid one with one parameter changed. COMPARED_PROGRAM names another older program."""

import random
import re

import pytest

from support import cluster as harness, releases
from support.answers import corrections
from support.answers.comparison import Exchange, compare
from support.answers.site import parse
from support.described import Description
from support.routes import ASKED, ROUTES

SEED, VALUES_FOR_EACH = 1, 9
VALUES = "0 1 2 61 1001 99999999999999999999 -1 true x 1h 2020-01-02 earliest newest csv rules/a %23 + a+b a%2Bb %31"
VALID = {
    "POST /groups/{name}": ["/groups/g?topic=jobs"]
    + [f"/groups/g/{verb}?id=00c0ffee00c0ffee-1" for verb in ("done", "fail", "later", "extend")]
    + ["/groups/none/take?wait=0"],
    "GET /topics": ["/topics?wait=0&prefix=rules/a", "/topics?filter=rules/a&cursor=earliest&wait=0"],
    "POST /topics/{topic}": ["/topics/rules/b?timeout=10ms"],
    "POST /topics": ["/topics?timeout=10ms"],
    "GET /series/{filter}": ["/series/rules/a?field=v&since=2020-01-01&until=2100-01-01&step=100000d"],
    "GET /series": ["/series?filter=none"],
    "GET /readings": ["/readings?filter=none"],
    "POST /renames": ["/renames?from=same&to=same"],
}
# The bodies of these successful answers depend on the release, or on the moment.
VARYING = re.compile(
    r"/(cluster|config|metrics|rates|openapi|page|refusals|sizes|deletions|reload|section-kinds|readings)"
)
NOISY_KEY = re.compile(r'("(?:cursor|next|state)"):"[^"]*"|("(?:lamport|newest_lsn|percent)"):\d+')
NOISE = re.compile(r"\d{4}-\d\d-\d\dT[\d:.]+Z|[0-9a-f]{16}(-\d+)?|127\.0\.0\.1:\d+")


def generate_requests(route, description):
    """Yields the arguments of each request. It changes only the parameters that the release knows."""
    method, (first_target, header, body, _) = route.split()[0], ASKED[route]
    headers = dict([header.strip().split(": ")]) if header else {}
    for target in VALID.get(route, [first_target]):
        path, _, query = target.partition("?")
        yield method, target, body, headers
        declared = [p["name"] for p in description.operation(method, path)["parameters"] if p["in"] == "query"]
        declared = [name for name in declared if name != "watch"]  # its answer never ends
        for name in declared + ["unknown"]:
            dice = random.Random(f"{SEED} {method} {target} {name}")
            values = ["", "%zz", "x" * 600, "1", *dice.sample(VALUES.split(), VALUES_FOR_EACH)]
            changes = [(name, [v]) for v in values] + [(name, ["1", "1"]), (name, ["1", "2"])]
            changes += [(name + "s", [v]) for v in values[3:5]]
            changes += [(name, ["a%2F+"])] if name == "topic" else []
            for key, given in changes if name in declared else changes[:2]:
                pairs = [p for p in query.split("&") if p and not p.startswith(key + "=")]
                text = "&".join(pairs + [f"{key}={v}" for v in given])
                if (
                    route.startswith(("GET /topics", "POST /groups", "POST /query", "POST /ren"))
                    and dice.random() < 0.3
                ):
                    yield method, path, text, {"Content-Type": "application/x-www-form-urlencoded"}
                else:
                    yield method, f"{path}?{text}", None if "/groups" in path else body, headers


def ask(broker, request):
    answer = broker.http(*request)
    is_varying = answer.status == 200 and VARYING.match(request[1])
    text = "" if is_varying else NOISE.sub("", NOISY_KEY.sub(r"\1\2:0", answer.body.decode()))
    return Exchange(" ".join(filter(None, request[:3])), {"status": answer.status, "body": parse(text)}, "as nobody")


@pytest.mark.long
def test_the_answers_are_those_of_the_release(cluster, tmp_path):
    # Broken if a request that works with the last release gets another answer, or a mistake another error message.
    (tmp_path / "earlier").mkdir()
    earlier = harness.Cluster(tmp_path / "earlier")
    cluster.closers.append(earlier.close)
    release, args = releases.compared_program(), ["--statistics", "10y"]
    brokers = earlier.make(1, program=release, args=args) + cluster.make(1, args=args)
    for broker in brokers:
        broker.publish("rules/a", '{"v":1,"a+b":2}', headers={"Hearsay-Retain": "1"})
    document = brokers[0].http("GET", "/openapi.json").json()
    known = {path.split("{")[0] for path in document["paths"]}
    routes = [route for route in ROUTES if route.split()[1].split("{")[0] in known]
    assert len(routes) >= 64
    # The reads come first, so that intended differences of the other requests do not show in them.
    routes.sort(key=lambda route: not route.startswith("GET"))
    description = Description(document)
    requests = [request for route in routes for request in generate_requests(route, description)]
    old, new = ([ask(broker, request) for request in requests] for broker in brokers)
    print(f"{len(requests)} requests to {len(routes)} routes")
    if problems := compare(old, new, corrections.select(corrections.OF_PARAMETERS, release)):
        pytest.fail("\n\n".join(problems), pytrace=False)
