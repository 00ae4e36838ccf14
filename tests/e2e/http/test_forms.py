"""A route that takes a form applies a body in another format, or says that it has ignored the body."""

import json

from support.cluster import Answer, Broker
from support.raw import FORM

JSON = "application/json"
TYPES = [FORM[1], JSON, "text/plain"]
MULTIPART = "multipart/form-data; boundary=b"


def is_ignored(answer: Answer) -> bool:
    assert answer.status < 300, answer
    return answer.headers.get("Hearsay-Ignored") == "body"


def make_parts(name: str, value: object) -> str:
    return f'--b\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n--b--\r\n'


def test_the_settings_of_a_group_may_be_json(broker: Broker) -> None:
    # Broken if a group silently gets the default lease, or if the body overrules the URL.
    broker.publish("é/a", "early")
    numbers = {"attempts": 3, "in_flight": 7, "per_worker": 2, "ordered_by": 1}
    settings = {"topic": "é/#", "start": "earliest", "lease": "5m", "retry": "2s", **numbers}
    for index, kind in enumerate(TYPES):
        path = f"/groups/g{index}"
        assert is_ignored(broker.http("POST", path + "?retry=9s", json.dumps(settings), {"Content-Type": kind}))
        expected = {"topic": "é/#", "lease_ms": 300000, "retry_ms": 9000, **numbers}
        assert expected.items() <= broker.http("GET", path).json().items()
        assert broker.http("POST", path + "/take").json()["messages"][0]["body"] == "early"
    assert not is_ignored(broker.http("POST", "/groups/g0", '{"max-deliver":"4","lease":null}'.encode("utf-8-sig")))
    assert broker.http("GET", "/groups/g0").json()["attempts"] == 4


def test_a_setting_in_json_that_cannot_be_applied_is_ignored(broker: Broker) -> None:
    # Broken if a program of 0.3.0 is refused, or is not told that a part of its body did not count.
    wrong: list[dict[str, object]] = [{"lease": 30}, {"lease": "soon"}, {"retry": True}, {"retry": 5}, {"start": 0}]
    wrong += [{"attempts": 1.5}, {"start": ["earliest"]}, {"ordered_by": 99}, {"topic": ["t"]}, {"topic": "u"}]
    wrong += [{"lease_ms": 1000}, {"max_deliver": 2}, {"in-flight": 2}, {"limit": 2}]
    expected = {"topic": "t", "lease_ms": 30000, "retry_ms": 1000, "attempts": 10, "in_flight": 7, "ordered_by": 0}
    for index, body in enumerate(wrong):
        assert is_ignored(broker.http("POST", f"/groups/g{index}?topic=t", json.dumps({**body, "in_flight": 7}))), body
        assert expected.items() <= broker.http("GET", f"/groups/g{index}").json().items(), body
    for query, body in ("", {"ordered_by": 1}), ("", {"topic": "u"}), ("?max-deliver=10", {"attempts": 2}):
        assert is_ignored(broker.http("POST", "/groups/g0" + query, json.dumps(body))), body
    assert expected.items() <= broker.http("GET", "/groups/g0").json().items()


def test_a_new_group_needs_a_valid_topic_in_json(broker: Broker) -> None:
    for topic in ["a"], "", "a\0b", "a/#/b":
        assert broker.http("POST", "/groups/g", json.dumps({"topic": topic})).status == 400, topic
    assert broker.http("GET", "/groups/g").status == 404


def test_a_body_without_readable_settings_is_ignored(broker: Broker) -> None:
    lease = '{"lease":"5m"}'
    bodies: list[str | bytes] = ["'{lease:5m}'", f"\n [{lease}]", json.dumps(lease), lease[:-1], lease.encode("utf-16")]
    bodies += ["{}", "[]", '{"note":"&lease=x&"}', '{"lease_ms":1000}']
    for body, kind in [(make_parts("lease", "5m"), MULTIPART), *((b, JSON) for b in bodies)]:
        assert is_ignored(broker.http("POST", "/groups/g?topic=t", body, {"Content-Type": kind})), body
    for body in "", "null", "note=1", '{"topic":"t","lease":null}':
        assert not is_ignored(broker.http("POST", "/groups/g?topic=t", body, {"Content-Type": JSON})), body
    assert broker.http("GET", "/groups/g").json()["lease_ms"] == 30000


def test_a_worker_that_sends_json_does_its_jobs(broker: Broker) -> None:
    # Broken if such a worker is refused, or gets more jobs than it has always got.
    assert broker.http("POST", "/groups/g?topic=t&retry=0s", "").status == 200
    for body, kind in (make_parts("limit", 5), MULTIPART), ('{"limit":5,"attempt":9,"delay":"1h"}', JSON):
        ids = {broker.publish("t", "x")["id"] for _ in range(2)}
        for verbs in ["extend", "later"], ["fail"], ["done"], ["done"]:
            answer = broker.http("POST", "/groups/g/take", body, {"Content-Type": kind})
            [job] = answer.json()["messages"]
            assert is_ignored(answer) and job["id"] in ids
            for verb in verbs:
                assert is_ignored(broker.http("POST", f"/groups/g/{verb}?id={job['id']}", body, {"Content-Type": kind}))


def test_reads_ignore_a_body_that_is_no_form(broker: Broker) -> None:
    broker.publish("t", "x")
    for method, path, name, value in (
        ("POST", "/query?q=SHOW+DATABASES", "q", "SHOW MEASUREMENTS"),
        ("GET", "/query?q=SELECT+value+FROM+t", "epoch", "ms"),
        ("GET", "/topics/t?wait=0", "cursor", "earliest"),
        ("GET", "/topics?filter=t&wait=0", "cursor", "earliest"),
        ("GET", "/topics", "prefix", "a"),
    ):
        for body, kind in (make_parts(name, value), MULTIPART), *((json.dumps({name: value}), k) for k in TYPES):
            answer = broker.http(method, path, body, {"Content-Type": kind})
            assert is_ignored(answer) and answer.body == broker.http(method, path).body, (path, kind)


def test_a_request_that_needs_its_body_says_where_the_parameters_belong(broker: Broker) -> None:
    assert broker.http("POST", "/groups/g?topic=t", "").status == 200
    for path, name, status in ("/groups/g/done", "id", 400), ("/query", "q", 400), ("/renames", "from", 415):
        answer = broker.http("POST", path, json.dumps({name: "a"}), {"Content-Type": JSON})
        assert answer.status == status and f"put {name}".encode() in answer.body and b"into the URL" in answer.body
