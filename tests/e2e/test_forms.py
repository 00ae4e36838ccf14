"""A route that takes a form does not succeed without the parameters of a body in another format."""

import json

from cluster import Broker
from raw import FORM

JSON = "application/json"


def test_parameters_in_json_are_refused(broker: Broker) -> None:
    assert broker.http("POST", "/groups/g?topic=t", "").status == 200
    message = broker.publish("t", "x")["id"]
    for method, path, name, value in (
        ("POST", "/groups/g", "lease", "5m"),
        ("POST", "/groups/new?topic=t", "start", "earliest"),
        ("POST", "/groups/g/take?wait=0", "limit", 5),
        ("POST", "/groups/g/take?wait=0", "wait", 5),
        ("POST", f"/groups/g/fail?id={message}", "delay", "1h"),
        ("POST", "/query?q=SHOW+DATABASES", "epoch", "ms"),
        ("GET", "/topics/t?wait=0", "cursor", "earliest"),
        ("GET", "/topics", "prefix", "a"),
    ):
        for kind in [FORM[1], JSON, "text/plain"] if method == "POST" else [FORM[1]]:
            answer = broker.http(method, path, json.dumps({name: value}), {"Content-Type": kind})
            assert answer.status == 415 and f"put {name} into".encode() in answer.body, path
    assert broker.http("GET", "/groups/new").status == 404


def test_other_bodies_that_are_no_forms_are_refused(broker: Broker) -> None:
    lease = '{"lease":"5m"}'
    part = '--b\r\nContent-Disposition: form-data; name="lease"\r\n\r\n5m\r\n--b--\r\n'
    bodies: list[str | bytes] = ["'{lease:5m}'", f"\n [{lease}]", json.dumps(lease), lease[:-1]]
    bodies += [lease.encode("utf-8-sig"), lease.encode("utf-16")]
    for body, kind in [(part, "multipart/form-data; boundary=b"), *((b, JSON) for b in bodies)]:
        assert broker.http("POST", "/groups/g?topic=t", body, {"Content-Type": kind}).status == 415


def test_a_body_that_changes_nothing_is_accepted(broker: Broker) -> None:
    for body in "{}", "[]", "null", '{"note":"&lease=x&"}', '{"topic":"t","lease":null}', "note=1":
        assert broker.http("POST", "/groups/g?topic=t", body, {"Content-Type": JSON}).status == 200
