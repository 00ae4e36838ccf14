"""What a user who may only read some topics can learn about the others, and what it can store."""
import json
import urllib.parse

import pytest

from support import cluster as harness, nats
from support.rights import ADMIN_LOGIN, JsonClient, add_user, ask, authorization, digest, start_closed
from support.speed import HUNG_S


@pytest.fixture(scope="module")
def closed(tmp_path_factory):
    cluster = harness.Cluster(tmp_path_factory.mktemp("readers"))
    yield start_closed(cluster)
    problems = cluster.close()
    assert not problems, "\n".join(problems)


def retain(broker, messages):
    """`messages`: pairs of topic and body."""
    with JsonClient(broker, ADMIN_LOGIN) as client:
        client.sock.settimeout(HUNG_S)
        client.send(b"".join(json.dumps({"type": "publish", "topic": topic, "message": body, "retain": True,
                                         "ack": i + 1 == len(messages)}).encode()
                             for i, (topic, body) in enumerate(messages)))
        assert client.json_line()["type"] == "ack"


def retained_pages(broker, login, topic_filter):
    """Of each page: its topics, and its `next`."""
    pages, query = [], ""
    while not pages or pages[-1][1]:
        page = ask(broker, "GET", f"/retained/{urllib.parse.quote(topic_filter)}{query}", login=login).json()
        pages.append(([message["topic"] for message in page["messages"]], page.get("next")))
        query = "?from=" + urllib.parse.quote(page.get("next", ""))
    return pages


def test_pages_of_retained_messages_do_not_depend_on_hidden_topics(closed):
    # Broken if `next` names a hidden topic, or if the place where a page ends tells of one.
    login = add_user(closed, "pager", subscribe=["pages/b", "pages/d/#", "pages/f"])
    retain(closed, [("pages/" + name, "x" * 1100000) for name in ("a", "b", "c", "d/1", "e", "f", "g")])
    assert retained_pages(closed, login, "pages/#") == [
        (["pages/b"], "pages/d/1"), (["pages/d/1"], "pages/f"), (["pages/f"], None)]


def test_a_long_search_among_hidden_topics_names_none(closed):
    # Broken if `next` is the name at which the store paused, which it does after 65536 names.
    login = add_user(closed, "seeker", subscribe=["many/+/open"])
    retain(closed, [("many/a/open", "x"), *((f"many/hidden{i}/x", "x") for i in range(66000)), ("many/z/open", "x")])
    assert retained_pages(closed, login, "many/#") == [(["many/a/open"], "many/a/open "), (["many/z/open"], None)]


@pytest.mark.long
@pytest.mark.skipif(not nats.IS_INSTALLED, reason=nats.MISSING)
def test_jetstream_names_no_hidden_topic_either(cluster, tmp_path):
    # Broken if `next` is the name at which this engine ends a page, which has at most 2000 names.
    servers = nats.Servers(cluster.folder, 1)
    cluster.closers.append(servers.close)
    (tmp_path / "hearsay.conf").write_text(
        f'[user "anonymous"]\n[user "admin"]\nhash = {digest(ADMIN_LOGIN[1])}\nrole = admin\n'
        f'[user "reader"]\nhash = {digest("secret")}\nsubscribe = +/open\n')
    broker = cluster.add(harness.free_ports(1)[0], args=[*servers.start().options(), "--config", "hearsay.conf"])
    broker.start(ready=False).wait_ready(60)
    retain(broker, [("a/open", "x"), *((f"hidden/{i}", "x") for i in range(2100)), ("z/open", "x")])
    assert retained_pages(broker, ("reader", "secret"), "#") == [(["a/open", "z/open"], None)]


def test_a_dead_letter_is_not_retained(closed):
    # Broken if a user who may only read can store messages that retention never removes.
    login = add_user(closed, "refuser", subscribe=["news/#"])
    ask(closed, "POST", "/topics/news/today", "text", Hearsay_Retain="1", Hearsay_Meta_Colour="red")
    ask(closed, "POST", "/groups/refused?topic=news/%23&start=earliest&attempts=1", login=login)
    taken = ask(closed, "POST", "/groups/refused/take?wait=20", login=login).json()["messages"][0]
    ask(closed, "POST", "/groups/refused/fail?id=" + taken["id"], login=login)
    letter = ask(closed, "GET", "/topics/$dead/%23?cursor=earliest&wait=20").json()["messages"][0]
    assert (letter["body"], letter["meta"]["colour"], "retain" in letter) == ("text", "red", False)
    assert ask(closed, "GET", "/retained/$dead/%23").json()["messages"] == []


@pytest.mark.both_engines
def test_a_user_may_make_a_hundred_groups(cluster):
    # Broken if one user can take all groups of a cluster, by many requests at once or after a restart.
    broker = start_closed(cluster)
    greedy, modest = (add_user(broker, name, subscribe=["a"]) for name in ("greedy", "modest"))

    def make_at_once(login, count):
        with JsonClient(broker, login) as client:
            client.send(b"".join(json.dumps({"type": "group", "group": f"{login[0]}{i}", "topic": "a"}).encode()
                                 for i in range(count)))
            return [answer.get("code", "made") for answer in client.json_lines(count)]

    def make(login, name):
        return broker.http("POST", f"/groups/{name}?topic=a&attempts=3", headers=authorization(login))

    assert make_at_once(greedy, 150) == ["made"] * 100 + ["too_many"] * 50
    assert make_at_once(ADMIN_LOGIN, 101) == ["made"] * 101
    assert make(modest, "greedy0").status == 200  # a change by another user moves no group to that user
    broker.restart()
    refused = make(greedy, "more")
    assert refused.status == 507 and "this user has made 100 groups" in refused.json()["detail"]
    assert make(greedy, "greedy1").status == make(modest, "modest0").status == 200
    ask(broker, "DELETE", "/groups/greedy0", login=greedy)
    assert make(modest, "greedy0").status == 200
    assert [make(greedy, name).status for name in ("more", "still-more")] == [200, 507]
