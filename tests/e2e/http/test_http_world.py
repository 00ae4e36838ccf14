"""What browsers, libraries, health checkers, load balancers and proxies send besides the plain
requests of test_http.py, answered as RFC 9110, RFC 9112 and the Fetch standard have it."""
import email.utils
import json
import re
import ssl
import time

import pytest

from support.cluster import wait_for
from support.raw import FORM, Raw, publish, request, request_bytes

HOST = b"Host: localhost\r\n"
PAGE = "https://page.example"

# Every path, with the methods that it has.
PATHS = {
    "/topics/t?wait=0&cursor=earliest": "GET, HEAD, POST, DELETE, OPTIONS",
    "/topics?filter=t&wait=0&cursor=earliest": "GET, HEAD, POST, DELETE, OPTIONS",
    "/topics": "GET, HEAD, POST, DELETE, OPTIONS",
    "/latest/t": "GET, HEAD, OPTIONS",
    "/retained/t": "GET, HEAD, DELETE, OPTIONS",
    "/latest/nothing": "GET, HEAD, OPTIONS",
    "/cluster": "GET, HEAD, OPTIONS",
    "/cluster/127.0.0.1:1": "DELETE, OPTIONS",
    "/healthz": "GET, HEAD, OPTIONS",
    "/readyz": "GET, HEAD, OPTIONS",
    "/": "GET, HEAD, OPTIONS",
    "/metrics": "GET, HEAD, OPTIONS",
    "/stream": "GET, HEAD, OPTIONS",
    "/mqtt": "GET, HEAD, OPTIONS",
    "/peer": "GET, HEAD, OPTIONS",
}


def asks(broker, target, method="GET"):
    try:
        return request(broker, method, target)[0]
    except OSError:
        return None


def head(raw, broker, target, headers=()):
    """(status, headers) of a HEAD; whatever were to follow it would spoil the next answer."""
    raw.send(request_bytes(broker, "HEAD", target, headers=headers))
    return head_of(raw)


def head_of(raw):
    status = int(raw.line().split(b" ")[1])
    headers = {}
    while (line := raw.line().strip()):
        name, _, value = line.decode("latin-1").partition(": ")
        assert name.lower() not in headers, f"{name} came twice"
        headers[name.lower()] = value
    return status, headers


@pytest.mark.parametrize("target", PATHS)
def test_head_is_get_without_the_body(broker, target):
    # Broken if `wget --spider`, `curl -I` or a monitor got another answer than GET has.
    publish(broker, "t", "hello", headers=[("Content-Type", "text/x"), ("Hearsay-Meta-A", "1")])
    with Raw(broker) as raw:
        got = head(raw, broker, target)
        raw.send(request_bytes(broker, "GET", target))
        status, headers, _ = raw.answer()
    for one in (got[1], headers):
        del one["date"]
        if target == "/metrics":  # its figures move
            del one["content-length"]
    assert got == (status, headers)


@pytest.mark.parametrize("target", PATHS)
def test_options_tells_the_methods(broker, target):
    # Broken if OPTIONS were an error, or 405 named other methods than there are.
    status, headers, body = request(broker, "OPTIONS", target)
    assert (status, body, headers["allow"]) == (204, b"", PATHS[target])
    status, headers, _ = request(broker, "PATCH", target, "")
    assert (status, headers["allow"]) == (405, PATHS[target])


def test_options_of_the_server(broker):
    # Broken if `OPTIONS *`, which asks for the server as a whole, found nothing there.
    status, headers, _ = request(broker, "OPTIONS", "*")
    assert (status, headers["allow"]) == (204, "GET, HEAD, POST, DELETE, OPTIONS")
    assert request(broker, "OPTIONS", "/nothing")[0] == 404


# As their makers document them, or as they were seen on the wire.
CHECKS = {
    "haproxy": b"OPTIONS / HTTP/1.0\r\n\r\n",
    "haproxy, http-check": b"HEAD /healthz HTTP/1.0\r\n\r\n",
    "haproxy, 1.1": b"GET /readyz HTTP/1.1\r\nhost: hearsay\r\nconnection: close\r\n\r\n",
    "nginx": b"GET /readyz HTTP/1.0\r\nHost: hearsay_brokers\r\nConnection: close\r\n\r\n",
    "big-ip": b"GET / HTTP/1.1\r\nHost: \r\nConnection: Close\r\n\r\n",
    "aws": b"GET / HTTP/1.1\r\nHost: 10.0.0.7:3000\r\nConnection: close\r\n"
           b"User-Agent: ELB-HealthChecker/2.0\r\nAccept-Encoding: gzip, compressed\r\n\r\n",
    "gcp": b"GET / HTTP/1.1\r\nHost: 10.0.0.7\r\nUser-Agent: GoogleHC/1.0\r\nConnection: Keep-alive\r\n\r\n",
    "kubernetes": b"GET /healthz HTTP/1.1\r\nHost: 10.0.0.7:3000\r\nUser-Agent: kube-probe/1.29\r\n"
                  b"Accept: */*\r\nConnection: close\r\n\r\n",
    "consul": b"GET /healthz HTTP/1.1\r\nHost: [fd00::7]:3000\r\nAccept: text/plain, text/*, */*\r\n"
              b"Accept-Encoding: gzip\r\nConnection: close\r\n\r\n",
    "varnish": b"GET / HTTP/1.1\r\nHost: 10.0.0.7\r\nConnection: close\r\n\r\n",
    "a proxy": b"GET https://hearsay.example/healthz HTTP/1.1\r\nHost: hearsay.example\r\n"
               b"X-Forwarded-For: 10.0.0.1, 10.0.0.2\r\nX-Forwarded-Proto: https\r\nVia: 1.1 a, 1.0 b\r\n\r\n",
}


@pytest.mark.parametrize("name", CHECKS)
def test_health_checkers_find_a_broker_that_serves(broker, name):
    # Broken if a load balancer with its usual check took every broker for dead.
    with Raw(broker) as raw:
        raw.send(CHECKS[name])
        assert head_of(raw)[0] in (200, 204)


def test_what_they_ask_by_default_is_whether_it_serves(cluster):
    # Broken if a load balancer with its usual check sent clients to a broker whose disk is full,
    # though another one is able.
    full, _ = cluster.make(2, start=False)
    full.args += ["--disk-reserve", "15000G"]
    for broker in cluster.brokers:
        broker.start(ready=False)
    wait_for(lambda: asks(full, "/healthz") == 200)
    wait_for(lambda: any(m["able"] for m in full.cluster()["members"]), what="the other to be able")
    for method in ("GET", "OPTIONS"):
        wait_for(lambda: asks(full, "/", method) == 503, what="a full disk")
    assert json.loads(request(full, "GET", "/")[2])["code"] == "disk_full"


def test_every_answer_has_its_date(broker):
    # Broken if an answer lacked the Date that an origin server with a clock must send.
    publish(broker, "t", "x")
    for method, target, body in (("GET", "/healthz", None), ("GET", "/nothing", None), ("POST", "/topics/t", "x"),
                                 ("GET", "/topics/t?wait=0", None), ("POST", "/topics/%23", "x"),
                                 ("OPTIONS", "*", None), ("GET", "/latest/t", None)):
        status, headers, _ = request(broker, method, target, body)
        assert re.fullmatch(r"\w{3}, \d\d \w{3} \d{4} \d\d:\d\d:\d\d GMT", headers["date"]), (status, headers)
        assert abs(email.utils.parsedate_to_datetime(headers["date"]).timestamp() - time.time()) < 30
        assert headers["vary"] == "Origin", "what is answered depends on it, also without one"
    with Raw(broker) as raw:
        raw.send(request_bytes(broker, "GET", "/topics/t", headers=[("Accept", "text/event-stream")]))
        assert "date" in head_of(raw)[1]
    with Raw(broker) as raw:
        raw.send(b"nonsense\r\n\r\n")
        assert "date" in head_of(raw)[1]


def test_a_refused_head_has_no_body(broker):
    # Broken if the text of a problem were taken for the next answer.
    for rest in (b"Content-Length: 99999999\r\n", b"Host: twice\r\n"):
        with Raw(broker) as raw:
            raw.send(b"HEAD /healthz HTTP/1.1\r\n" + HOST + rest + b"\r\n")
            status, headers = head_of(raw)
            assert status in (400, 413) and int(headers["content-length"]) > 0
            assert raw.rest() == b""


def test_peers_are_told_to_upgrade(broker):
    # Broken if a proxy dropped the Upgrade of a 426, which Connection has to name.
    status, headers, _ = request(broker, "GET", "/peer")
    assert (status, headers["upgrade"], headers["connection"]) == (426, "hearsay-peer/1", "Upgrade")


def test_chunks_with_blanks_before_their_extensions(broker):
    # Broken if a client that pads what RFC 9112 lets it pad could not publish.
    with Raw(broker) as raw:
        raw.send(b"POST /topics/t HTTP/1.1\r\n" + HOST + b"Transfer-Encoding: chunked\r\n\r\n"
                 b"3 ;a=b\r\nabc\r\n2\t; c = \"d\"\r\nde\r\n0 ;e\r\nX-Trailer: f\r\n\r\n")
        assert raw.answer()[0] == 201
    assert request(broker, "GET", "/latest/t")[2] == b"abcde"


@pytest.mark.long
def test_an_empty_line_does_not_end_an_idle_connection(broker):
    # Broken if a client that ends its body with a line of its own found a 408 in place of its next answer.
    with Raw(broker, timeout=20) as idle, Raw(broker, timeout=20) as slow:
        for raw in (idle, slow):
            raw.send(request_bytes(broker, "POST", "/topics/t", "x") + b"\r\n")
            assert raw.answer()[0] == 201
        slow.send(b"G")
        assert slow.answer()[0] == 408, "this one has begun a request"
        idle.send(request_bytes(broker, "GET", "/healthz"))
        assert idle.answer()[0] == 200


def test_a_public_page_may_use_a_broker_nearby(cluster):
    # Broken if a listed page could not reach a broker in a private network, or could not send
    # Authorization, for which the star does not stand, or could not read why it got a 404.
    broker = cluster.make(1, args=["--cors", PAGE])[0]
    ask = [("Origin", PAGE), ("Access-Control-Request-Method", "POST"),
           ("Access-Control-Request-Headers", "authorization,hearsay-meta-x")]
    for target in ("/topics/t", "/nothing"):
        status, headers, _ = request(broker, "OPTIONS", target, headers=ask)
        assert (status, headers["access-control-allow-origin"]) == (204, PAGE)
        names = re.split(r"\s*,\s*", headers["access-control-allow-headers"].lower())
        assert {"authorization", "hearsay-meta-x", "content-type", "*"} <= set(names)
        assert "access-control-allow-private-network" not in headers
        assert "access-control-allow-credentials" not in headers
    _, headers, _ = request(broker, "OPTIONS", "/topics/t",
                            headers=ask + [("Access-Control-Request-Private-Network", "true")])
    assert headers["access-control-allow-private-network"] == "true"
    # Not a preflight: what the path can do, for the page to read.
    status, headers, _ = request(broker, "OPTIONS", "/topics/t", headers=[("Origin", PAGE)])
    assert (status, headers["allow"]) == (204, PATHS["/topics"])
    assert headers["access-control-allow-origin"] == PAGE
    assert request(broker, "OPTIONS", "/nothing", headers=[("Origin", PAGE)])[0] == 404


def test_a_get_whose_body_was_dropped(broker):
    # Broken if who reads through a proxy that drops the body of a GET got another page than asked for,
    # and skipped all that its cursor had not seen.
    publish(broker, "t", "x")
    for target in ("/topics/t?wait=0", "/topics"):
        for body in (None, ""):
            status, _, text = request(broker, "GET", target, body, [FORM])
            assert (status, json.loads(text)["code"]) == (400, "body_missing"), target
    # Nothing is lost where the query says it all, or the body came.
    for target, body, headers in (("/topics/t?cursor=earliest", None, [FORM]),
                                  ("/topics/t?since=1h", "", [FORM]),
                                  ("/topics/t?wait=0", "cursor=earliest", [("Content-Type", FORM[1] + "; charset=\"UTF-8\"")])):
        status, headers, text = request(broker, "GET", target, body, headers)
        assert status == 200 and json.loads(text)["messages"][0]["body"] == "x"
        assert "hearsay-ignored" not in headers


def test_a_body_that_does_not_count_is_told(broker):
    # Broken if a client that sends a body with every request were refused, or one that sends a cursor
    # as JSON were not told that it is ignored.
    publish(broker, "t", "x")
    for method, target in (("GET", "/topics/t?wait=0"), ("GET", "/topics"), ("GET", "/healthz"), ("GET", "/latest/t"),
                           ("OPTIONS", "/topics")):
        status, headers, _ = request(broker, method, target, '{"cursor":"earliest"}', [("Content-Type", "application/json")])
        assert status in (200, 204) and headers["hearsay-ignored"] == "body"


def test_a_head_does_not_wait(broker):
    # Broken if a HEAD of a read took half a minute, never ended, or took messages from the GET behind it.
    with Raw(broker) as raw:
        began = time.monotonic()
        status, headers = head(raw, broker, "/topics/t?wait=60")
        assert status == 204 and headers["hearsay-cursor"] and time.monotonic() - began < 20
        for accept in ("text/event-stream", "application/x-ndjson"):
            status, headers = head(raw, broker, "/topics/t", [("Accept", accept)])
            assert (status, headers["content-type"]) == (200, accept) and "content-length" not in headers
        raw.send(request_bytes(broker, "GET", "/healthz"))
        assert raw.answer()[2] == b"ok\n"
    with Raw(broker) as raw:
        raw.send(b"HEAD /topics/t HTTP/1.0\r\nAccept: text/event-stream\r\nConnection: keep-alive\r\n\r\n")
        assert head_of(raw)[0] == 200 and raw.rest() == b""


def test_a_head_leaves_what_is_live_to_the_next_get(cluster):
    # Broken if what came between two polls of a connection went to a HEAD, which shows nobody a body.
    broker = cluster.make(1, start=False)[0]
    with open(f"{broker.folder}/live.conf", "w") as f:
        f.write('[topic "#"]\nstore = no\n')
    broker.args = ["--config", "live.conf"]
    broker.start()
    with Raw(broker) as raw:
        raw.send(request_bytes(broker, "GET", "/topics/t?wait=0"))
        assert raw.answer()[0] == 204
        assert request(broker, "POST", "/topics/t", "between")[0] == 200
        assert head(raw, broker, "/topics/t")[0] == 204
        raw.send(request_bytes(broker, "GET", "/topics/t?wait=10"))
        assert json.loads(raw.answer()[2])["messages"][0]["body"] == "between"


def test_letters_beyond_ascii_in_headers(broker):
    # Broken if what Node and Python send of a name with an umlaut were refused, or stored as other letters.
    for sent in ("M\u00fcller \u00df".encode("latin-1"), "M\u00fcller \u00df".encode()):
        with Raw(broker) as raw:
            raw.send(b"POST /topics/t HTTP/1.1\r\n" + HOST + b"Content-Length: 1\r\nContent-Type: text/x; n=\"" + sent
                     + b"\"\r\nHearsay-Meta-Name: " + sent + b"\r\n\r\nx")
            assert raw.answer()[0] == 201
    page = json.loads(request(broker, "GET", "/topics/t?cursor=earliest")[2])
    assert [m["meta"] for m in page["messages"]] == [{"name": "M\u00fcller \u00df"}] * 2
    assert {m["type"] for m in page["messages"]} == {"text/x; n=\"M\u00fcller \u00df\""}
    assert request(broker, "GET", "/latest/t")[1]["hearsay-meta-name"].encode("latin-1").decode() == "M\u00fcller \u00df"


def test_headers_that_contradict_each_other(broker):
    # Broken if a receipt covered one of two cursors and nobody knew which.
    cursor = publish(broker, "t", "x")["cursor"]
    for name, one, two in (("Hearsay-Lamport", "5", "6"), ("Hearsay-After", cursor, "AX")):
        status, _, text = request(broker, "POST", "/topics/t", "x", [(name, one), (name.lower(), two)])
        assert (status, json.loads(text)["code"]) == (400, "bad_parameter")
        assert request(broker, "POST", "/topics/t", "x", [(name, one), (name, one)])[0] == 201


def test_if_match(broker):
    # Broken if a client that wants certain bytes alone got others.
    publish(broker, "t", "1")
    tag = request(broker, "GET", "/latest/t")[1]["etag"]
    for value in (tag, "*", f'"a", {tag}'):
        assert request(broker, "GET", "/latest/t", headers=[("If-Match", value)])[0] == 200
    assert request(broker, "GET", "/latest/t", headers=[("If-Match", tag), ("If-None-Match", tag)])[0] == 304
    publish(broker, "t", "2")
    for value in (tag, "W/" + request(broker, "GET", "/latest/t")[1]["etag"], ""):
        status, _, text = request(broker, "GET", "/latest/t", headers=[("If-Match", value)])
        assert (status, json.loads(text)["code"]) == (412, "other_message")


@pytest.mark.parametrize("method, target, headers, status, number", [
    ("POST", "/topics/t", [("Content-Length", str((16 << 20) + 1))], 413, "16777216"),
    ("GET", "/topics/t", [("Content-Length", str(300 << 10))], 413, "278528"),
    ("GET", "/topics/" + "t" * 17000, [], 414, "16 KiB"),
    ("GET", "/topics/t", [("X", "y" * 17000)], 431, "16 KiB"),
    ("GET", "/topics/t", [("X", "y")] * 64, 431, "64"),
    ("GET", "/topics?" + "filter=a&" * 17, [], 400, "16"),
    ("GET", "/topics/t?wait=61", [], 400, "60"),
    ("GET", "/topics/t?limit=10001", [], 400, "10000"),
    ("POST", "/topics/" + "t" * 513, [("Content-Length", "0")], 400, "512"),
    ("POST", "/topics/t" + "/t" * 32, [("Content-Length", "0")], 400, "32"),
    ("POST", "/topics/t", [("Hearsay-Meta-A", "y" * 8300), ("Content-Length", "0")], 201, ""),
    ("POST", "/topics/t", [("Hearsay-Meta-A", "\u00fc" * 8300), ("Content-Length", "0")], 400, "16 KiB"),
])
def test_a_refusal_names_the_limit(broker, method, target, headers, status, number):
    # Broken if whoever is refused had to guess how much is allowed.
    with Raw(broker) as raw:
        head = f"{method} {target} HTTP/1.1\r\nHost: x\r\n" + "".join(f"{n}: {v}\r\n" for n, v in headers)
        raw.send(head.encode("latin-1") + b"\r\n")
        got, _, text = raw.answer()
    assert got == status and number in json.loads(text).get("detail", ""), text


@pytest.mark.parametrize("target, headers, status", [
    ("/topics/t%23", b"", 400), ("/topics/t?acks=-1", b"", 400), ("/nothing", b"", 404), ("/healthz", b"", 405),
    ("/topics/t", b"Origin: https://evil.example\r\n", 403), ("/topics/t", b"Content-Type: a\r\nContent-Type: b\r\n", 400),
    ("/topics/t", b"", 100),
])
def test_a_client_that_waits_is_told_at_once(broker, target, headers, status):
    # Broken if a client sent a long body only to learn what its head had decided (RFC 9110 10.1.1).
    with Raw(broker) as raw:
        raw.send(f"POST {target} HTTP/1.1\r\n".encode() + HOST + headers
                 + b"Expect: 100-continue\r\nContent-Length: 1000000\r\n\r\n")
        got, fields, _ = raw.answer()
        assert got == status
        assert status == 100 or (fields["connection"] == "close" and raw.rest() == b"")


def test_compressed_lines(broker):
    # Broken if what a log shipper compresses were stored as if it were its lines.
    lines = [("Content-Type", "application/x-ndjson")]
    status, _, text = request(broker, "POST", "/topics/t", b"\x1f\x8b\n\0\n", lines + [("Content-Encoding", "gzip")])
    assert (status, json.loads(text)["code"]) == (415, "unsupported_type")
    assert request(broker, "GET", "/latest/t")[0] == 404
    for plain in ("identity", "UTF-8", "utf8"):
        assert request(broker, "POST", "/topics/t", b"x\n", lines + [("Content-Encoding", plain)])[0] == 200


def test_escapes_in_parameters(broker):
    # Broken if a client that escapes more than it must were refused, or answered with another page.
    publish(broker, "t", "x", "?acks=%31&timeout=5%73")
    for target in ("/topics/%74?%63ursor=%65arliest&wait=%30", "/topics?filter=%74&since=1%68&limit=%31%30&covered=%30"):
        assert json.loads(request(broker, "GET", target)[2])["messages"][0]["body"] == "x"
    for target in ("/topics/t?wait=%3", "/topics/t?since=%zz", "/topics/t?cursor=%", "/topics?filter=%4"):
        assert request(broker, "GET", target)[0] == 400
    assert request(broker, "POST", "/topics/t?acks=%", "x")[0] == 400


@pytest.mark.parametrize("method, target, meant", [
    ("POST", "/topics/t?ack=all", "acks"), ("POST", "/topics/t?Timeout=1s", "timeout"), ("GET", "/topics/t?curser=earliest", "cursor"),
    ("GET", "/topics?fliter=t", "filter"), ("GET", "/topics?limits=1", "limit"), ("GET", "/retained/t?form=a", "from"),
])
def test_a_parameter_that_is_mistyped_is_refused(broker, method, target, meant):
    # Broken if a publish that wants all copies had one, or a reader that wants all messages got new ones alone.
    body = "x" if method == "POST" else None
    status, _, text = request(broker, method, target, body)
    assert (status, json.loads(text)["code"]) == (400, "bad_parameter") and f"mean {meant}?" in json.loads(text)["detail"]
    assert request(broker, "GET", "/latest/t")[0] == 404, "nothing was stored"
    # What others add, such as a browser's page against caches, is no mistake.
    assert request(broker, method, target.split("?")[0] + "?_=1&v=2&utm_source=x&wait=0&cursor=EARLIEST", body)[0] < 300


def test_https_is_told_apart(broker):
    # Broken if a client that was given https:// only learned that its connection ended.
    with Raw(broker) as raw:
        raw.send(b"\x16\x03\x01\x00\xc8\x01\x00\x00\xc4\x03\x03" + bytes(200))
        status, _, _ = raw.answer()
        assert status == 400 and b"http://" in raw.rest()
    with pytest.raises(ssl.SSLError, match="WRONG_VERSION_NUMBER|wrong version number"):
        ssl.create_default_context().wrap_socket(Raw(broker).sock, server_hostname="localhost")


def test_the_limit_of_a_line_is_that_of_its_kind(broker):
    # Broken if a line of JSON that is too long were told the limit of a plain one.
    lines = [("Content-Type", "application/x-ndjson")]
    for target, size, limit in (("/topics/t", 16 << 20, "16777216 bytes"), ("/topics", 32 << 20, "32 MiB")):
        with Raw(broker) as raw:
            raw.send(request_bytes(broker, "POST", target, b"x" * (size + 9) + b"\n", lines + [("Connection", "close")]))
            assert limit.encode() in raw.rest()
