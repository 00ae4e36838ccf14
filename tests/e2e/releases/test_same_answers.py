"""Sends the same generated requests to 0.4.0 and to this program, and compares the answers.

Each request is a valid one with one parameter changed. COMPARED_PROGRAM names another program than 0.4.0."""

import collections
import os
import random
import re

import pytest

from support import cluster as harness, releases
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
NOISE = re.compile(
    r'"(cursor|next|state)":"[^"]*"|"(lamport|newest_lsn|percent)":\d+|\d{4}-\d\d-\d\dT[\d:.]+Z'
    r"|[0-9a-f]{16}(-\d+)?|127\.0\.0\.1:\d+"
)
TOPIC_NAMES = {"prefix", "after", "from", "to", "publish", "subscribe"}


def find_reason(name, values, old, new):
    """Returns why the difference is intended, or None."""
    if name in TOPIC_NAMES and "+" in values[0] and new[0] != 400:
        return "a plus is a space"
    if len(set(values)) == 2 and "two different values" in new[1]:
        return "a second value would be lost"
    if len(values) == 2 and values[0] == values[1] and re.search("once|repeated", old[1]):
        return "the same value twice is no mistake"
    if values[0] == "%31" and old[0] == 400:
        return "every number is percent-decoded"
    if name in ("import", "alarm_dead", "alarm_after", "counter") and old[0] == 200:
        return "0.4.0 does not know the parameter"
    if name == "rp" and values == ["%zz"] and old[0] == 200:
        return "0.4.0 ignores the policy of a query"
    if new == (old[0], old[1].replace('"admin":true}', '"admin":true,"points":true}')):
        return "the rights have one more key"
    if name in ("final", "grace", "own_address") and new[0] == 400:
        return "0.4.0 does not know this parameter of work groups"
    if name in ("factor", "same-meter") or new[1] != old[1] == new[1].replace(", factor, same-meter", ""):
        return "a rename has a factor, and may join the same meter"
    if name == "start" and "start must be" in new[1]:
        return "an existing group refuses an invalid start"
    if "give either" in old[1] and values == ["%zz"] and new[0] == 400:
        return "of two mistakes, the other is named"
    return None


def generate_requests(route, description):
    """Yields the changed parameter, its values, and the arguments of the request."""
    method, (first_target, header, body, _) = route.split()[0], ASKED[route]
    headers = dict([header.strip().split(": ")]) if header else {}
    for target in VALID.get(route, [first_target]):
        path, _, query = target.partition("?")
        yield "", [""], (method, target, body, headers)
        declared = [p["name"] for p in description.operation(method, path)["parameters"] if p["in"] == "query"]
        declared = [name for name in declared if name != "watch"]  # 0.4.0 lacks it, and its answer never ends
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
                    yield key, given, (method, path, text, {"Content-Type": "application/x-www-form-urlencoded"})
                else:
                    yield key, given, (method, f"{path}?{text}", None if "/groups" in path else body, headers)


def ask(broker, request):
    answer = broker.http(*request)
    is_varying = answer.status == 200 and VARYING.match(request[1])
    return answer.status, "" if is_varying else NOISE.sub("", answer.body.decode())


@pytest.mark.long
def test_the_answers_are_those_of_the_release(cluster, description, tmp_path):
    # Broken if a request that works with 0.4.0 gets another answer, or a mistake another error message.
    (tmp_path / "earlier").mkdir()
    earlier = harness.Cluster(tmp_path / "earlier")
    cluster.closers.append(earlier.close)
    program = os.environ.get("COMPARED_PROGRAM") or releases.build("08899128")
    args = ["--statistics", "10y"]
    brokers = earlier.make(1, program=program, args=args) + cluster.make(1, args=args)
    for broker in brokers:
        broker.publish("rules/a", '{"v":1,"a+b":2}', headers={"Hearsay-Retain": "1"})
    counts, unintended = collections.Counter(), []
    known = brokers[0].http("GET", "/openapi.json").json()["paths"]
    routes = [route for route in ROUTES if any(path.split("{")[0] == route.split()[1].split("{")[0] for path in known)]
    assert len(routes) >= 64
    # The reads come first, so that intended differences of the other requests do not show in them.
    for route in sorted(routes, key=lambda route: not route.startswith("GET")):
        for name, values, request in generate_requests(route, description):
            old, new = (ask(broker, request) for broker in brokers)
            reason = "equal" if old == new else find_reason(name, values, old, new)
            counts[reason] += 1
            if not reason:
                unintended.append(f"{request[:3]!s:.150}\n  {old!s:.300}\n  {new!s:.300}")
    print(f"{sum(counts.values())} requests to {len(routes)} routes: {dict(counts)}")
    assert not unintended, "\n".join(unintended)
