"""Parameters that the broker does not know: docs/reference/HTTP.md, bad_parameter."""


def status(broker, method, target):
    return broker.http(method, target, "x" if method == "POST" else None).status


def test_only_a_near_miss_that_matters_is_refused(broker):
    # Broken if a parameter for a proxy or a log makes a request fail, or if a typo silently changes its result.
    broker.publish("t", "x")
    page = "/topics/t?cursor=earliest&wait=0&"
    for method, target in (
            *(("GET", page + p) for p in ("size=10", "what=all", "sink=db", "limits=none", "limits=1000", "limits=0",
                                          "what=5", "curser=earliest", "filters=a", "prefixes=a", "covers=0", "size=%")),
            *(("GET", "/topics/t?wait=0&" + p) for p in ("curser=latest", "cursors=pointer", "covers=1", "size=10")),
            *(("GET", "/topics?" + p) for p in ("what=5", "size=1h", "filters=a/%23/b", "limits=x", "prefixes=")),
            *(("POST", "/topics/t?" + p) for p in ("act=open", "ack=1", "ack=true", "ack=2&acks=1", "timeouts=5s",
                                                   "timeout_=soon", "access_tokens=x")),
            ("GET", "/sessions?form=json"), ("GET", "/sessions?limits=0"), ("GET", "/retained/t?form=")):
        assert status(broker, method, target) < 300, target
    for method, target, meant in (
            ("POST", "/topics/t?ack=2", "acks"), ("POST", "/topics/t?ack=1&ACKS=%61ll", "acks"),
            ("GET", "/topics/t?sinse=1h", "since"), ("GET", "/topics/t?waits=0", "wait"),
            ("GET", page + "limits=5", "limit"), ("GET", page + "covers=1", "covered"),
            ("GET", page + "skiprest=1", "skip_rest"), ("GET", f"/topics/t?curser={broker.poll('t')[1]}", "cursor"),
            ("GET", "/topics?prefixes=t", "prefix"), ("GET", "/sessions?form=7", "from")):
        answer = broker.http(method, target)
        assert answer.status == 400 and f"did you mean {meant}?" in answer.json()["detail"], target


def test_from_stands_for_cursor_or_since(broker):
    # Broken if `from` is ignored, so that a reader misses old messages, or if it overrides or breaks a request
    # in which it means something else.
    cursor = broker.publish("t", "first")["cursor"]
    broker.publish("t", "second")

    def read(query, headers=None, body=None):
        answer = broker.http("GET", "/topics/t?wait=0&" + query, body, headers)
        assert answer.status in (200, 204), (query, answer)
        return [m["body"] for m in answer.json()["messages"]] if answer.status == 200 else []

    form = {"Content-Type": "application/x-www-form-urlencoded"}
    assert read("from=earliest") == read("from=1%68") == read("from=earliest", form) == ["first", "second"]
    assert read("from=" + cursor) == read("", form, "from=" + cursor) == ["second"]
    assert read("from=latest") == read("from=newsletter") == read("from=10") == read("from=") == []
    assert read("from=earliest&cursor=latest") == []
    assert read("from=latest&since=1h") == ["first", "second"]
    assert read("from=earliest", {"Last-Event-ID": cursor}) == ["second"]
    assert len(broker.http("GET", "/topics?filter=t&from=earliest&wait=0").json()["messages"]) == 2


def test_a_plus_within_a_level_is_a_space(cluster):
    # Broken if urlencode() makes a topic unreadable, or a request that worked changes its meaning.
    broker = cluster.make(1)[0]
    broker.publish("home/Living room", "21.5")
    for path in ("/latest?topic=home/Living+room", "/topics?last=1&filter=home%2FLiving+room", "/topics?last=1&filter=+/Living+room",
                 "/topics?cursor=earliest&filter=home%2F+", "/topics/home/+?last=1"):
        assert b"21.5" in broker.http("GET", path).body, path
    for path in ("/latest?topic=home/+", "/latest?topic=home/Living%2Broom", "/latest/home/Living+room", "/latest?topic=+%",
                 "/topics?filter=home/Living%2Broom"):
        assert broker.http("GET", path).status == 400, path
    assert broker.http("POST", "/groups/g?topic=+/Living+room", b"").json()["new"]
    assert broker.http("GET", "/groups/g").json()["topic"] == "+/Living room"
