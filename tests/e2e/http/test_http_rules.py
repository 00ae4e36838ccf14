"""Each call of src/*/http/routes.def against the rules of RFC 9110, RFC 9112 and the Fetch standard.
http_rules.tsv lists the rules; what holds for one call alone is in the tests that it names."""
import email.utils
import os
import re
import time

import pytest

from support import cluster as harness
from support.raw import Raw, publish, request
from support.routes import ASKED, ROUTES
from support.tables import check_shown_by, read_table

HERE = os.path.dirname(os.path.abspath(__file__))
PAGE = "https://page.example"

each_call = pytest.mark.parametrize("call", ROUTES)


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    c = harness.Cluster(tmp_path_factory.mktemp("rules"))
    one = c.make(1, args=["--cors", PAGE])[0]
    publish(one, "rules/a", "x")
    yield one
    problems = c.close()
    assert not problems, "\n".join(problems)


def head_of(call, headers="", version="HTTP/1.1", host="Host: localhost\r\n", base=""):
    """A request without its body."""
    target, own, body, _ = ASKED[call]
    length = f"Content-Length: {len(body)}\r\n" if body is not None else ""
    return f"{call.split()[0]} {base}{target} {version}\r\n{host}{own}{length}{headers}\r\n".encode()


def body_of(call):
    return (ASKED[call][2] or "").encode()


def status_of(call):
    return ASKED[call][3]


def answer(raw):
    """(status, [(name, value)], body) of one answer, by the rules of RFC 9112 6.3 alone."""
    line = raw.line()
    assert re.fullmatch(rb"HTTP/1\.1 \d\d\d [ -~]*\r", line), line
    status, headers = int(line.split(b" ")[1]), []
    while (line := raw.line()) != b"\r":
        assert re.fullmatch(rb"[!#$%&'*+.^_`|~0-9A-Za-z-]+:[ -~\x80-\xff]*\r", line), line
        name, _, value = line.decode("latin-1").partition(":")
        headers.append((name.lower(), value.strip()))
    fields = dict(headers)
    assert len(fields) == len(headers), f"a header came twice: {headers}"
    if status < 200 or status in (204, 304):
        assert "content-length" not in fields and "transfer-encoding" not in fields
        return status, fields, b""
    if fields.get("transfer-encoding") == "chunked":
        assert "content-length" not in fields
        body = b""
        while (size := int(raw.line(), 16)) > 0:
            body += take(raw, size)
            assert take(raw, 2) == b"\r\n"
        assert raw.line() == b"\r"
        return status, fields, body
    if "content-length" in fields:
        return status, fields, take(raw, int(fields["content-length"]))
    assert fields["connection"] == "close"
    return status, fields, raw.rest()


def take(raw, size):
    while len(raw.kept) < size:
        assert raw.more(), "it ended within a body"
    data, raw.kept = raw.kept[:size], raw.kept[size:]
    return data


def test_each_rule_has_its_test():
    # Broken if a call were added without a look at the rules, or a rule's test were gone.
    rows = read_table(os.path.join(HERE, "http_rules.tsv"))
    named = set()
    for rule, calls, shown_by in rows:
        assert re.match(r"(RFC 911[02] \d+(\.\d+)*|Fetch|RFC 6455 \d+(\.\d+)*): ", rule), rule
        if calls != "each":
            named |= set(calls.split(", "))
        check_shown_by(rule, shown_by)
    assert len({rule for rule, _, _ in rows}) == len(rows)
    assert named == set(ROUTES) == set(ASKED)


@each_call
def test_an_answer_is_framed_dated_and_on_time(broker, call):
    # Broken if a client could not tell where an answer ends, or a proxy how old it is.
    with Raw(broker) as raw:
        for _ in range(2):  # the connection stays
            raw.send(head_of(call) + body_of(call))
            status, fields, body = answer(raw)
            assert status == status_of(call)
            assert "connection" not in fields or status == 426
            assert ("content-type" in fields) == (body != b"" and call != "GET /latest/{topic}")
            is_kept = call == "GET /page/{file}"
            assert fields["vary"] == ("Origin, Accept, Accept-Encoding" if is_kept else "Origin")
            assert fields["cache-control"] == ("no-cache" if is_kept else "no-store")
            date = email.utils.parsedate_to_datetime(fields["date"])
            assert fields["date"] == email.utils.format_datetime(date, usegmt=True)
            assert abs(date.timestamp() - time.time()) < 30


@each_call
def test_clients_of_http_1_0(broker, call):
    # Broken if a client of HTTP/1.0 got chunks or a 100, or waited for an end that does not come.
    for host in ("", "Host: localhost\r\n"):
        with Raw(broker) as raw:
            raw.send(head_of(call, "Expect: 100-continue\r\nConnection: Upgrade\r\nUpgrade: websocket, hearsay-peer/1\r\n",
                             "HTTP/1.0", host) + body_of(call))
            status, fields, _ = answer(raw)
            assert status == status_of(call)
            assert "transfer-encoding" not in fields and "close" in fields["connection"] and raw.rest() == b""
    with Raw(broker) as raw:
        raw.send(head_of(call, "Connection: keep-alive\r\n", "HTTP/1.0") + body_of(call))
        fields = answer(raw)[1]
        stays = "content-length" in fields or status_of(call) == 204
        assert ("keep-alive" in fields["connection"] or "Upgrade" in fields["connection"]) == stays
        assert raw.is_closed() != stays


@each_call
def test_close_ends_the_connection(broker, call):
    # Broken if what stands behind a last request were carried out, or the client waited for more.
    behind = f"rules/behind/{ROUTES.index(call)}"
    with Raw(broker) as raw:
        raw.send(head_of(call, "Connection: TE, Close\r\n") + body_of(call)
                 + f"POST /topics/{behind} HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\nx".encode())
        status, fields, _ = answer(raw)
        assert status == status_of(call) and "close" in fields["connection"] and raw.rest() == b""
    assert request(broker, "GET", f"/latest/{behind}")[0] == 404


@each_call
def test_a_target_may_be_absolute(broker, call):
    # Broken if a client that takes the broker for its proxy, or a proxy, got another answer; or if a
    # request without a Host were served, which HTTP/1.1 forbids.
    with Raw(broker) as raw:
        raw.send(head_of(call, base="http://localhost:1", host="Host: other.example\r\n") + body_of(call))
        assert answer(raw)[0] == status_of(call)
    for host in ("", "Host: a\r\nHost: a\r\n", "Host: a b\r\n", "Host: a]\r\n", 'Host: "a"\r\n'):
        for base in ("", "http://localhost:1"):
            with Raw(broker) as raw:
                raw.send(head_of(call, base=base, host=host) + body_of(call))
                assert answer(raw)[0] == 400 and raw.rest() == b""


@each_call
def test_what_is_not_supported_is_ignored(broker, call):
    # Broken if a range, a coding or a protocol that a client would like made a difference.
    with Raw(broker) as raw:
        raw.send(head_of(call, 'Range: bytes=0-0\r\nIf-Range: "x"\r\nAccept-Encoding: gzip;q=1, br\r\nTE: trailers\r\n'
                         "Accept: application/xml\r\nAccept-Charset: x\r\nAccept-Language: x\r\nMax-Forwards: 0\r\n"
                         "If-Modified-Since: Fri, 01 Jan 2100 00:00:00 GMT\r\nX-Unknown: ,;\"\r\n"
                         "Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABkAAQAAP__\r\n")
                 + body_of(call))
        status, fields, _ = answer(raw)
        assert status == status_of(call)
        assert not {"content-range", "content-encoding", "trailer"} & set(fields)


@each_call
def test_expectations(broker, call):
    # Broken if a client that waits for a 100 waited in vain, or one that expects more were served.
    with Raw(broker) as raw:
        raw.send(head_of(call, "Expect: 100-continue\r\n"))
        status = answer(raw)[0]
        assert status == (100 if body_of(call) else status_of(call))
        if status == 100:
            raw.send(body_of(call))
            assert answer(raw)[0] == status_of(call)
    with Raw(broker) as raw:
        raw.send(head_of(call, "Expect: more\r\n") + body_of(call))
        assert answer(raw)[0] == 417


def test_a_client_that_waits_behind_others_is_told(broker):
    # Broken if a 100 came among the answers before it, or never: then a client waits a second, or for ever.
    post = head_of("POST /topics/{topic}") + b"x"
    waits = head_of("POST /topics/{topic}", "Expect: 100-continue\r\n")
    for headers, status in (("", 100), ("Hearsay-Lamport: x\r\n", 400)):
        with Raw(broker) as raw:
            raw.send(post * 3 + waits[:-2] + headers.encode() + b"\r\n")
            assert [answer(raw)[0] for _ in range(4)] == [201] * 3 + [status]
            if status == 100:
                raw.send(b"x")
                assert answer(raw)[0] == 201


@each_call
def test_pages(broker, call):
    # Broken if a page that is allowed could not read an answer or a header of it, or another could.
    with Raw(broker) as raw:
        raw.send(head_of(call, f"Origin: {PAGE}\r\n") + body_of(call))
        status, fields, _ = answer(raw)
        assert (status, fields["access-control-allow-origin"]) == (status_of(call), PAGE)
        shown = {x.strip().lower() for x in fields["access-control-expose-headers"].split(",")}
        ours = {x for x in fields if x.startswith("hearsay-") or x in ("etag", "allow", "date")}
        assert ours <= shown and "access-control-allow-credentials" not in fields
        raw.send(head_of(call, "Origin: https://evil.example\r\n") + body_of(call))
        status, fields, _ = answer(raw)
        assert status == 403 and "access-control-allow-origin" not in fields and fields["vary"] == "Origin"


@each_call
def test_pages_that_ask_before(broker, call):
    # Broken if a browser did not let an allowed page call this, with any header that we know.
    method, target = call.split()[0], ASKED[call][0]
    wanted = ["authorization", "content-type", "hearsay-after", "hearsay-lamport", "hearsay-meta-x", "hearsay-retain",
              "if-match", "if-none-match", "last-event-id"]
    status, fields, body = request(broker, "OPTIONS", target, headers=[
        ("Origin", PAGE), ("Access-Control-Request-Method", method), ("Access-Control-Request-Headers", ",".join(wanted))])
    assert (status, body, fields["access-control-allow-origin"]) == (204, b"", PAGE)
    assert method in re.split(r"\s*,\s*", fields["access-control-allow-methods"])
    assert set(wanted) <= set(re.split(r"\s*,\s*", fields["access-control-allow-headers"].lower()))


@pytest.mark.parametrize("call", ["POST /topics/{topic}", "POST /topics"])
def test_a_publish_has_no_conditions(broker, call):
    # Broken if a client that publishes only when nobody was faster published in any case.
    for condition in ('If-Match: "1-1"', "If-None-Match: *", 'If-Match: *\r\nIf-None-Match: "a", *'):
        with Raw(broker) as raw:
            raw.send(head_of(call, f"{condition}\r\n") + body_of(call))
            assert answer(raw)[0] == 412
    for condition in ("If-Match: *", 'If-None-Match: "1-1"'):
        with Raw(broker) as raw:
            raw.send(head_of(call, f"{condition}\r\n") + body_of(call))
            assert answer(raw)[0] == status_of(call)
    assert request(broker, "POST", "/topics/%23", "x", [("If-Match", '"1"')])[0] == 400, "conditions come last"


def test_a_compressed_message_says_so(broker):
    # Broken if a reader got compressed bytes that are called text.
    publish(broker, "rules/gzip", b"\x1f\x8b", headers=[("Content-Type", "text/plain"), ("Content-Encoding", "gzip")])
    fields = request(broker, "GET", "/latest/rules/gzip")[1]
    assert (fields["content-type"], fields["content-encoding"]) == ("text/plain", "gzip")
    page = harness.json.loads(request(broker, "GET", "/topics/rules/gzip?cursor=earliest")[2])
    assert (page["messages"][0]["type"], page["messages"][0]["encoding"]) == ("text/plain", "gzip")
    publish(broker, "rules/gzip", b"x", headers=[("Content-Encoding", "identity")])
    assert "content-encoding" not in request(broker, "GET", "/latest/rules/gzip")[1]


def test_compressed_lines_are_told_what_to_send(broker):
    # Broken if a log shipper did not learn that it has to send its lines as they are; or took any 415 for that.
    lines = ("Content-Type", "application/x-ndjson")
    status, fields, _ = request(broker, "POST", "/topics/t", "x\n", [lines, ("Content-Encoding", "gzip")])
    assert (status, fields["accept-encoding"]) == (415, "identity")
    status, fields, _ = request(broker, "POST", "/topics", "{}", [("Content-Type", "application/json")])
    assert status == 415 and "accept-encoding" not in fields


@pytest.mark.parametrize("line, status", [
    ("GET *", 400), ("HEAD *", 400), ("POST *", 400), ("OPTIONS *", 204), ("OPTIONS http://localhost", 204),
    ("CONNECT localhost:80", 501), ("CONNECT localhost", 501), ("get /", 501), ("G" * 9000 + " /", 501),
    ("GET ftp://localhost/", 400), ("GET http://me@localhost/", 400), ("GET localhost", 400), ("GET /#x", 400),
    ("GET http:///", 400), ("GET /?" + "x" * 8000, 200),
])
def test_targets(broker, line, status):
    # Broken if a client that takes the broker for something else were not told.
    with Raw(broker) as raw:
        raw.send(f"{line} HTTP/1.1\r\nHost: localhost\r\n{'Content-Length: 0' if line[0] == 'P' else 'X: y'}\r\n\r\n".encode())
        assert int(raw.line().split(b" ")[1]) == status


@pytest.mark.parametrize("coding, status", [
    ("chunked", 201), ("Chunked", 201), (", chunked", 201), ("gzip", 400), ("chunked, gzip", 400), ("gzip, chunked", 501),
    ("gzip\r\nTransfer-Encoding: chunked", 501), ("chunked\r\nTransfer-Encoding: gzip", 400), ("chunked, chunked", 400),
])
def test_transfer_codings(broker, coding, status):
    # Broken if a body whose end nobody can tell were taken, or its rest for the next request.
    with Raw(broker) as raw:
        raw.send(f"POST /topics/rules/t HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: {coding}\r\n\r\n0\r\n\r\n".encode())
        assert answer(raw)[0] == status
        assert status == 201 or raw.rest() == b""


@pytest.mark.parametrize("path, protocol", [("/mqtt", ""), ("/", ""), ("/stream", ""), ("/stream", "Sec-WebSocket-Protocol: hearsay.v1\r\n")])
def test_upgrades(broker, path, protocol):
    # Broken if a client that offers several protocols got none, or one that it did not offer.
    def upgrade(method="GET", upgrade="Upgrade: websocket\r\n", version="13"):
        with Raw(broker) as raw:
            raw.send(f"{method} {path} HTTP/1.1\r\nHost: x\r\nConnection: keep-alive, Upgrade\r\n{upgrade}{protocol}"
                     f"Sec-WebSocket-Version: {version}\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n".encode())
            return raw.answer()[:2] if method == "GET" else (int(raw.line().split(b" ")[1]), None)
    for offer in ("Upgrade: websocket\r\n", "Upgrade: h2c, WebSocket\r\n", "Upgrade: h2c\r\nUpgrade: websocket\r\n"):
        status, fields = upgrade(upgrade=offer)
        assert (status, fields["upgrade"], fields["connection"]) == (101, "websocket", "Upgrade")
    status, fields = upgrade(version="8")
    assert (status, fields["upgrade"], fields["sec-websocket-version"]) == (426, "websocket", "13")
    assert upgrade("HEAD")[0] == (200 if path == "/" else 426)
    with Raw(broker) as raw:
        raw.send(f"GET {path} HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n{protocol}Expect: 100-continue\r\n"
                 "Content-Length: 1\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n".encode())
        assert raw.answer()[0] == 100
        raw.send(b"x")
        assert raw.answer()[0] == 101


def test_not_modified(broker):
    # Broken if a client that keeps a message lost what the answer said of it.
    with Raw(broker) as raw:
        raw.send(head_of("GET /latest/{topic}") + head_of("GET /latest/{topic}", "If-None-Match: *\r\n"))
        whole, short = answer(raw), answer(raw)
    assert (whole[0], short[0], short[2]) == (200, 304, b"")
    for name in ("cache-control", "vary", "etag", "hearsay-id", "hearsay-cursor"):
        assert whole[1][name] == short[1][name]
    assert "date" in short[1]


def test_trailers_are_no_headers(broker):
    # Broken if what stands behind a body changed what was said before it.
    with Raw(broker) as raw:
        raw.send(b"POST /topics/rules/trailers HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n0\r\n"
                 b"Host: y\r\nContent-Length: 9\r\nContent-Type: text/x\r\nHearsay-Meta-A: b\r\n\r\n")
        assert answer(raw)[0] == 201
        raw.send(head_of("GET /healthz"))
        assert answer(raw)[0] == 200
    fields = request(broker, "GET", "/latest/rules/trailers")[1]
    assert not {"content-type", "hearsay-meta-a"} & set(fields)


@pytest.mark.parametrize("head, body", [("Content-Length: 5", b"ab"), ("Transfer-Encoding: chunked", b"2\r\nab\r\n")])
def test_half_a_message_is_none(broker, head, body):
    # Broken if a client that was cut off published the beginning of its message.
    with Raw(broker) as raw:
        raw.send(f"POST /topics/rules/half HTTP/1.1\r\nHost: x\r\n{head}\r\n\r\n".encode() + body)
        raw.send_end()
        raw.rest()
    assert request(broker, "GET", "/latest/rules/half")[0] == 404
