"""Reads ranges of the log over HTTP."""

import urllib.parse


def ask(broker, path, headers=None, **query):
    given = urllib.parse.urlencode({k: v for k, v in query.items() if v is not None}, quote_via=urllib.parse.quote)
    return broker.http("GET", f"{urllib.parse.quote(path)}?{given}", headers=headers)


def get(broker, path, **query):
    answer = ask(broker, path, **query)
    assert answer.status == 200, answer
    return answer.json()


def read_range(brokers, topic_filter, **query):
    """Returns the messages of all pages, which it reads from the brokers in turn."""
    pages = [get(brokers[0], "/topics/" + topic_filter, **query)]
    while "next" in pages[-1]:
        pages.append(
            get(brokers[len(pages) % len(brokers)], "/topics/" + topic_filter, page=pages[-1]["next"], **query)
        )
        assert 0 < len(pages[-1]["messages"]) <= query.get("limit", 1000)
    return [m for page in pages for m in page["messages"]]
