"""Publishes batches of messages over HTTP, and reads stored and retained messages back."""

import http.client
import json
import urllib.parse

from support.raw import request

RETAIN = {"Hearsay-Retain": "1"}


def publish_lines(broker, lines):
    answer = broker.http(
        "POST", "/topics", "".join(json.dumps(line) + "\n" for line in lines), {"Content-Type": "application/x-ndjson"}
    )
    return [json.loads(line)["id"] for line in answer.body.splitlines()]


def bodies(broker, topic):
    return [m["body"] for m in broker.read_all(topic.replace("#", "%23"))]


def post_lines(broker, target, body, headers=()):
    """(status, receipts) of a request of lines."""
    conn = http.client.HTTPConnection(broker.ip, broker.port, timeout=30)
    conn.request("POST", target, body=body, headers={"Content-Type": "application/x-ndjson", **dict(headers)})
    answer = conn.getresponse()
    text = answer.read()
    conn.close()
    return answer.status, [json.loads(x) for x in text.splitlines()]


def retained(broker, topic_filter="#"):
    """All that is retained, page by page: {topic: body}."""
    path = "/retained/" + urllib.parse.quote(topic_filter, safe="/")
    got, query = {}, ""
    while True:
        status, _, body = request(broker, "GET", path + query)
        assert status == 200, body
        page = json.loads(body)
        for m in page["messages"]:
            assert m["retain"] is True and m["topic"] not in got
            got[m["topic"]] = m["body"]
        if "next" not in page:
            return got
        query = "?from=" + urllib.parse.quote(page["next"], safe="")
