"""GET /topics: parts of the list, and lists that are longer than a part."""

import http.client
import json
import threading

from support.cluster import SLOW, wait_for
from support.raw import Raw, get_json, request
from support.turns import keeps_turns_short

MANY = 30_000


def fill(broker, count):
    for at in range(0, count, 10_000):
        lines = "".join(f'{{"topic":"t/{i}","body":"x"}}\n' for i in range(at, min(at + 10_000, count)))
        answer = broker.http("POST", "/topics", lines, {"Content-Type": "application/x-ndjson"})
        assert answer.status == 200, answer


def names(answer):
    return [row["topic"] for row in answer["topics"]]


def test_parts(broker):
    # Broken if the parts of a list do not make the whole, or a parameter is not what it says.
    fill(broker, 25)
    broker.publish("other/a b", "x")
    whole = names(get_json(broker, "/topics"))
    assert whole == [f"t/{i}" for i in range(25)] + ["other/a b"]
    got, after = [], ""
    while True:
        part = get_json(broker, f"/topics?limit=10&after={after}")
        assert part["total"] == 26
        got += names(part)
        if len(part["topics"]) < 10:
            break
        after = got[-1]
    assert got == whole
    assert names(get_json(broker, "/topics?prefix=t/1&after=t/1&limit=3")) == ["t/10", "t/11", "t/12"]
    assert names(get_json(broker, "/topics?prefix=other%2Fa%20")) == ["other/a b"]
    assert get_json(broker, "/topics?prefix=none") == {"topics": []}
    for query, status, code in (("after=none", 404, "not_found"), ("limit=0", 400, "bad_parameter"),
                                ("limit=x", 400, "bad_parameter"), ("prefix=%zz", 400, "bad_request")):
        got = request(broker, "GET", f"/topics?{query}")
        assert (got[0], json.loads(got[2])["code"]) == (status, code), query


def test_long_lists(broker):
    # Broken if a list that is streamed were another one than a short one, in HTTP/1.0 too, or if
    # what follows it on the connection gets lost.
    fill(broker, MANY)
    rows = ",".join(f'{{"topic":"t/{i}","messages":1,"newest_lsn":{i + 1}}}' for i in range(MANY))
    whole = f'{{"topics":[{rows}]}}\n'.encode()
    conn = http.client.HTTPConnection("127.0.0.1", broker.port, timeout=30)
    for _ in range(2):
        conn.request("GET", "/topics")
        assert conn.getresponse().read() == whole
    conn.close()
    with Raw(broker) as raw:
        raw.send(b"GET /topics HTTP/1.0\r\n\r\n")
        assert raw.rest().partition(b"\r\n\r\n")[2] == whole
    with Raw(broker) as raw:
        raw.send(b"GET /topics HTTP/1.1\r\nHost: a\r\n\r\nGET /healthz HTTP/1.1\r\nHost: a\r\n\r\n")
        raw.send_end()
        assert raw.rest().endswith(b"\r\n\r\nok\n")


def test_slow_readers(cluster, speed_goal):
    # Broken if lists that are not read, or lists at all, keep others waiting or cost memory.
    keeps_turns_short(cluster, speed_goal, read_slowly, share=0.05)


def read_slowly(broker):
    fill(broker, MANY)
    before = broker.resident_kib()
    slow = [Raw(broker) for _ in range(100)]
    for raw in slow:
        raw.send(b"GET /topics HTTP/1.0\r\n\r\n")
    readers = [threading.Thread(target=broker.http, args=("GET", "/topics")) for _ in range(10)]
    for reader in readers:
        reader.start()
    for reader in readers:
        reader.join(30)
    if not SLOW:  # a sanitizer keeps what was freed
        assert broker.resident_kib() - before < 100 * 400  # 170 MB, if they were all made
    broker.publish("later", "x")
    whole = json.loads(slow[0].rest().partition(b"\r\n\r\n")[2])
    assert names(whole) == [f"t/{i}" for i in range(MANY)] + ["later"]  # it came meanwhile
    for raw in slow:
        raw.close()
    wait_for(lambda: broker.metric("conns_open") == 1, what="their connections to be free")
