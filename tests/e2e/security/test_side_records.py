"""The records below $names and $imports have the rights and the life of their topics (SECURITY.md, DELETE.md)."""

import json

import pytest

from support.charts import ON, import_text, midnight
from support.cluster import Cluster, hearsay, wait_for
from support.rights import ADMIN_LOGIN, HttpClient, JsonClient, MqttClient, add_user, ask, start_closed

# In each pair, the private record sorts first.
PRIVATE = ["$names/a/private", "$imports/1/a/private", "$imports/1"]
PUBLIC = ["$names/b/public", "$imports/1/b/public"]
BOTH = ["b/#", "$names/#", "$imports/#"]
USERS = {
    "denied": {
        "publish": ["#", "$*/#"],
        "subscribe": ["#", "$*/#"],
        "deny_publish": ["a/#"],
        "deny_subscribe": ["a/#"],
    },
    "narrow": {"publish": BOTH, "subscribe": BOTH},
}


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("side"))
    one = start_closed(cluster)
    for topic in *PRIVATE, *PUBLIC, "$names/$influx/db/m":
        ask(one, "POST", "/topics/" + topic, "private" if topic in PRIVATE else "public", Hearsay_Retain="1")
    for name, rights in USERS.items():
        add_user(one, name, **rights)
    yield one
    assert not cluster.close()


@pytest.fixture(params=USERS)
def login(request):
    return request.param, "secret-of-" + request.param


@pytest.mark.both_engines
@pytest.mark.parametrize("root", ["$names", "$imports"])
def test_a_wider_read_leaves_out_the_records_of_other_topics(broker, login, root):
    for path in (
        "/retained/{}/%23",
        "/topics/{}/%23?last=9",
        "/topics/{}/%23?cursor=earliest&wait=0",
        "/topics?prefix={}",
    ):
        wait_for(lambda: b"private" in ask(broker, "GET", path.format(root)).body, 10, "the records")
        shown = ask(broker, "GET", path.format(root), login=login).body
        assert b"b/public" in shown and b"private" not in shown, path
        assert (b"$influx" in shown) == (root == "$names" and login[0] == "denied"), path
    with MqttClient(broker, login, "").connect() as client, MqttClient(broker, ADMIN_LOGIN, "").connect() as admin:
        assert not client.subscribe(f"$share/s/{root}/#") and client.subscribe(root + "/#")
        for topic in *PRIVATE, *PUBLIC:
            admin.publish(topic, "private" if topic in PRIVATE else "end")
        received = client.next_message()
        while not received.endswith(b"end"):
            received += client.next_message()
        assert b"private" not in received


@pytest.mark.both_engines
def test_the_record_of_another_topic_is_refused(broker, login):
    with HttpClient(broker, login) as http, JsonClient(broker, login) as lines:
        for topic in PRIVATE:
            for method, route in ("GET", "latest"), ("GET", "retained"), ("POST", "topics"), ("DELETE", "retained"):
                assert http.call(method, f"/{route}/{topic}")[0] == 403, (method, route, topic)
            assert lines.call(type="publish", topic=topic, message="x", ref=1)["type"] == "error"
            assert lines.call(type="subscribe", topic=topic, ref=2)["type"] == "error"
        assert http.call("POST", "/groups/all?topic=$names/%23")[0] == 403
        assert http.call("POST", "/groups/some?topic=$names/b/%23")[0] < 300
        assert http.call("POST", "/topics/$names/b/public", "public")[0] == 201
    for topic, answer in ("$names/a/private", "denied"), ("$names/#", "partly"), ("$names/b/#", "allowed"):
        assert hearsay("user", "check", login[0], "subscribe", topic, "--data", broker.data).stdout.startswith(answer)


@pytest.mark.both_engines
def test_deleting_a_whole_topic_deletes_its_records(cluster):
    broker = cluster.make(1)[0]

    def delete(*words):
        done = broker.cli("delete", "--yes", *words)
        assert done.returncode == 0, done.stderr
        pages = [broker.http("GET", f"/retained/{root}/%23").json() for root in ("$names", "$imports")]
        return {message["topic"] for page in pages for message in page["messages"]}

    for topic in *PRIVATE, *PUBLIC:
        assert broker.http("POST", "/topics/" + topic, "x", {"Hearsay-Retain": "1"}).status == 201
    assert (
        delete("--topic", "a/#", "--messages-only")
        == delete("--topic", "a/#", "--before", "now")
        == {*PRIVATE, *PUBLIC}
    )
    assert delete("--topic", "a/#") == {"$imports/1", *PUBLIC}
    wait_for(lambda: b"private" not in broker.http("GET", "/topics?prefix=$").body, 10, "the erasure")
    assert delete("--topic", "#", "--all") == set()


def test_an_import_has_a_record_for_each_topic(cluster):
    # Broken if a name outlives its topic, or if the record of one topic can dictate the unit of another.
    broker, start = cluster.make(1, args=ON)[0], midnight(9)
    import_text(broker, f"time,topic,name,p\n{start},a,Lodger,1 kW\n{start},b,Owner,2 kW\n")
    records = {
        one["topic"].split("/")[2]: one["body"]
        for one in broker.http("GET", "/retained/$imports/%23").json()["messages"]
    }
    assert "Lodger" in records["a"] and "Lodger" not in records["b"]
    assert broker.cli("delete", "--yes", "--topic", "a").returncode == 0
    assert "Lodger" not in json.dumps(broker.http("GET", "/topics/$imports/%23?last=9").json())
    import_text(broker, f"time,a#p\n{start},1\n")
    for topic, is_converted in ("$imports/1/b", False), ("$imports/1", True):
        assert broker.http("POST", "/topics/" + topic, records["a"], {"Hearsay-Retain": "1"}).status == 201
        said = broker.cli("import", "--history", "--dry-run", stdin=f"time,a#p\n{start},5 W\n").stdout
        assert ("converted to kW" in said) == is_converted


def import_hour(broker, topic, hour, cells="Lodger,1 kW", *args):
    return import_text(broker, f"time,name,p\n{midnight(9) + hour * 3600},{cells}\n", "--topic", topic, *args)


def converts(broker, topic):
    return "converted to kW" in import_hour(broker, topic, 99, "Lodger,5 W")


def list_records(broker):
    return broker.http("GET", "/retained/$imports/%23").json()["messages"]


@pytest.mark.parametrize("topic", ["a/" * 31 + "b", "x" * 500], ids=["deep", "long"])
def test_the_longest_topics_have_records_too(cluster, topic):
    # Broken if such a topic mixes units, or if a record that its deletion cannot find reveals a name.
    broker = cluster.make(1, args=ON)[0]
    assert "warning" not in import_hour(broker, topic, 0) and converts(broker, topic)
    assert "Lodger" not in json.dumps(list_records(broker))
    assert "an earlier import" in import_hour(broker, topic, 1, "Owner,1 kW")


def test_a_record_lasts_while_an_import_needs_it(cluster):
    # Broken if an undo takes the unit of another import along, leaves its own behind, or if records pile up.
    broker = cluster.make(1, args=ON)[0]

    def undo(said):
        assert broker.cli("delete", "--id", said.split("--id ")[1].strip()).returncode == 0

    for topic, undone in ("a", 0), ("b", 1):
        said = [import_hour(broker, topic, hour) for hour in range(2)]
        undo(said.pop(undone))
        said.append(import_hour(broker, topic, 2, "Lodger,5 W"))
        assert "converted to kW" in said[1]
        for one in said:
            undo(one)
        assert list_records(broker) == []
    said = [import_hour(broker, "c", hour) for hour in range(7)]
    assert len(list_records(broker)) == 5
    for one in said[:-1]:
        undo(one)
    assert converts(broker, "c")
