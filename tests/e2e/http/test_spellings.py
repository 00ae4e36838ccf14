"""A `+` in a parameter that holds a name, and parameters that are repeated: docs/reference/HTTP.md."""

import json

import pytest

from support import cluster as harness
from support.mqtt import Wire

pytestmark = pytest.mark.skipif(bool(harness.JETSTREAM), reason="the engine jetstream cannot correct history")

FIELDS = {"Total power": 1, "A+": 2, "x+y": 3, "x y": 4, "L1+L2 sum": 5}
SPAN = "&since=1h&until=2100-01-01"


@pytest.fixture(params=[[], ["--statistics", "10y"]], ids=["log", "statistics"])
def meter(cluster, request):
    broker = cluster.make(1, args=request.param)[0]
    broker.publish("my plug", json.dumps(FIELDS))
    return broker


def chart(broker, query, topic="my%20plug"):
    return sorted(s["points"][0]["last"] for s in broker.http("GET", f"/series/{topic}?{query}").json()["series"])


def test_a_chart_finds_either_spelling(meter):
    # Broken if urlencode() gives an empty chart, or a field with a real plus is lost.
    for more in "", "&with=average":
        assert chart(meter, "field=Total+power" + more) == [1]
        assert chart(meter, "field=A+&field=Total+power&field=x+y&field=L1%2BL2+sum" + more) == [1, 2, 3, 5]
        assert chart(meter, "field=Total%2Bpower&field=no+such" + more) == []
    assert b"Total power" in meter.http("GET", "/series/+?field=Total+power&field=A+&format=columns").body


def test_a_removal_never_guesses(meter):
    # Broken if the readings of the wrong field are removed, or none.
    assert "%2B" in meter.http("DELETE", "/series/my%20plug?field=x+y" + SPAN).json()["detail"]
    assert meter.http("DELETE", "/series/my%20plug?field=x%2By&field=x+y" + SPAN).status == 400
    for field, value in ("Total+power", 1), ("A+", 2), ("x%2By", 3):
        assert meter.http("DELETE", f"/series/my%20plug?field={field}{SPAN}").json()["max"] == value
    assert chart(meter, "field=Total%20power&field=A%2B&field=x%2By&field=x%20y") == [4]


def test_a_rename_never_guesses(meter):
    # Broken if a rename or its undoing takes the wrong name.
    def rename(old, new):
        return meter.http("POST", "/renames", f"from=my+plug%23{old}&to=my+plug%23{new}").json()

    def undo(old):
        return meter.http("DELETE", f"/renames?from=my+plug%23{old}").json()

    assert "%2B" in rename("x+y", "z")["detail"] and "%2B" in rename("z", "x+y")["detail"]
    assert rename("Total+power", "all+power")["to"] == "my plug#all power"
    assert chart(meter, "field=all+power") == [1]
    assert rename("z", "A+")["to"] == "my plug#A+"
    assert rename("A+", "B+")["to"] == "my plug#B+"
    assert rename("L1%2BL2+sum", "C+")["to"] == "my plug#C+"
    assert undo("Total+power")["from"] == "my plug#Total power"
    assert rename("x%2By", "p")["readings"] == rename("x%20y", "q")["readings"] == 1
    assert "%2B" in undo("x+y")["detail"]
    assert [undo(old)["to"] for old in ("x%20y", "x+y")] == ["my plug#q", "my plug#p"]
    assert meter.http("POST", "/renames?from=a/+&to=b", "").status == 400


def test_lists_find_names_with_spaces(cluster):
    # Broken if a list is empty, or skips entries, because its parameter came from urlencode().
    broker = cluster.make(1, args=["--statistics", "10y"])[0]
    for topic in "a a", "a b":
        broker.publish(topic, "1", headers={"Hearsay-Retain": "1"})
    harness.wait_for(lambda: b"a b" in broker.http("GET", "/series?from=a+b").body)
    for target in "/topics?prefix=a+b", "/topics?after=a+a", "/sizes?prefix=a+b", "/retained/%23?from=a+b":
        assert b'"a b"' in broker.http("GET", target).body, target
    for query in "publish=a+b", "subscribe=+/a+b":
        assert broker.http("GET", "/users/nobody?" + query).status == 200
    clients = {name: Wire(broker) for name in (b"my lamp", b"x+y", b"x y")}
    for name, wire in clients.items():
        wire.connect(name)
    for name in "client", "search":
        for text, found in ("my+lamp", ["my lamp"]), ("x+y", ["x+y"]), ("my%2Blamp", []), ("no+such", []):
            assert [s["client"] for s in broker.http("GET", f"/sessions?{name}={text}").json()["sessions"]] == found


def test_a_right_is_checked_for_a_client_id_with_a_space(broker):
    # Broken if the check denies what the client may do.
    user = {"add": True, "hash": "sha256:" + "0" * 64, "publish": ["lamps/%c"]}
    assert broker.http("POST", "/users/u", json.dumps(user)).status == 200
    for client, allowed in ("my+lamp", "all"), ("my%2Blamp", "none"):
        assert broker.http("GET", f"/users/u?publish=lamps/my+lamp&client_id={client}").json()["allowed"] == allowed
    user |= {"hash": "sha256:" + "1" * 64, "publish": ["#"], "deny_publish": ["c/%c"]}
    assert broker.http("POST", "/users/v", json.dumps(user)).status == 200
    assert broker.http("GET", "/users/v?publish=c/x&client_id=e+f").json()["allowed"] == "none"


def test_a_second_value_is_refused_only_if_it_would_be_lost(broker):
    # Broken if a group silently lacks a topic, or a harmless repeat makes a request fail.
    for method, target, status in (
        ("POST", "/groups/g?topic=a&topic=%61", 200),
        ("POST", "/groups/g?topic=b&topic=a", 409),
        ("POST", "/topics/t?acks=1&acks=all", 400),
        ("POST", "/topics/t?acks=all&acks=1", 201),
        ("GET", "/readings?filter=a&filter=b", 400),
        ("GET", "/topics/t?wait=0&wait=60", 204),
        ("DELETE", "/topics/t?dry-run=0&dry-run=1", 400),
        ("DELETE", "/topics/t?dry-run=1&dry-run=1", 200),
    ):
        assert broker.http(method, target).status == status, target


def test_a_plus_means_the_same_in_every_range(meter):
    # Broken if a chart shows another field once its range has no reading of the field with a plus.
    assert meter.http("POST", "/write?db=d&precision=s", "m x+y=3 1600000000\nm x\\ y=4,a\\ b=5").status == 204
    for more in "", "&with=average":
        assert chart(meter, "field=x+y&field=a+b&since=2020-01-01" + more, "$influx/%23") == [3, 5]
    assert chart(meter, "field=x+y&field=a+b&since=1h", "$influx/%23") == [5]


def test_influx_routes_drop_no_second_value(meter):
    # Broken if points silently miss a database or get the wrong time, or a statement is skipped.
    writes = (
        "/write?db=a&db=b /write?db=a&rp=a&rp=b /write?db=a&precision=s&precision=ms /api/v2/write?bucket=a&bucket=b"
    )
    for target in writes.split():
        assert b"two different values" in meter.http("POST", target, "m v=1").body, target
    for more in "q=SHOW+SERIES", "db=a&db=b", "params={}&params=[]":
        assert b"two different values" in meter.http("GET", "/query?q=SHOW+DATABASES&" + more).body, more
    assert meter.http("POST", "/write?db=a&db=%61&db=", "m v=1").status == 204
    assert meter.http("POST", "/api/v2/write?bucket=a&org=a&org=b&rp=a&rp=b", "m v=1").status == 204


def test_a_whole_level_of_plus_stays_the_wildcard(broker):
    # Broken if a filter from Go's url.PathEscape(), which leaves a plus as it is, no longer makes its group.
    meanings = {"a%2F%20%2Fb": "a/ /b", "a+b%2F%2B": "a b/+", "a/+/b": "a/+/b", "a%2F+%2Fb": "a/+/b"}
    for i, (text, meant) in enumerate(meanings.items()):
        assert broker.http("POST", f"/groups/g{i}?topic={text}").status == 200
        assert broker.http("GET", f"/groups/g{i}").json()["topic"] == meant
    broker.publish("a/ /b", "x")
    assert b"a/ /b" in broker.http("GET", "/topics?last=1&filter=a%2F+%2Fb").body
