"""An MQTT session belongs to the user who made it (SECURITY.md), at one broker and in a cluster."""
import pytest

from support import cluster as harness
from support.cluster import free_ports, wait_for
from support.mixed_cluster import Versioned
from support.owned_sessions import ANONYMOUS, NEW, REFUSED, RESUMED, Device, as_admin, secret, stored, visit
from support.releases import build
from support.users import add, change, digest


def add_user(broker, name, **rights):
    add(broker, name, hash=digest(secret(name)), **(rights or {"publish": ["#"], "subscribe": ["#"]}))


def add_users(brokers):
    for name in ("lamp", "other"):
        add_user(brokers[0], name)
    add_user(brokers[0], "ada", role="admin")
    add(brokers[0], "anonymous", publish=["#"], subscribe=["#"])
    for b in brokers:
        wait_for(lambda: b.http("GET", "/cluster").status in (401, 403), what="the users")


def publish(broker, topic, body):
    broker.publish(topic, body, headers=as_admin(broker))


def leave_session(broker, client, user):
    """A stored session, for which the message "waiting" waits on the topic CLIENT."""
    device = Device(broker, client, user)
    assert device.answer == NEW
    device.subscribe(client)
    device.leave()
    publish(broker, client, "waiting")


def assert_whole(broker, client, user):
    with Device(broker, client, user) as device:
        assert device.answer == RESUMED
        assert device.message() == "waiting"
        device.leave()


def assert_empty(broker, client, user):
    with Device(broker, client, user) as device:
        assert device.answer == NEW
        device.subscribe("mark/" + client)
        publish(broker, client, "for the former session")
        publish(broker, "mark/" + client, "mark")
        assert device.message() == "mark"
        device.leave()


def assert_refuses_strangers(broker, client):
    assert {visit(broker, client, user, clean) for user in (ANONYMOUS, "other") for clean in (False, True)} == {REFUSED}


def wait_records(broker, client, user):
    if harness.JETSTREAM:  # CONNACK has waited for the servers
        return
    query = f"""SELECT count(*) FROM promises WHERE key LIKE 'mqtt/%' AND CAST(body AS TEXT) LIKE '%"{client}"%"{user}"%'"""
    wait_for(lambda: broker.sqlite(query) == ["1"], what="the record of the session")


def make_brokers(cluster, count):
    brokers = cluster.make(count)
    if count > 1:
        cluster.wait_linked()
    add_users(brokers)
    return brokers


@pytest.fixture(scope="module", params=[1, 2], ids=["one broker", "two brokers"])
def pair(request, tmp_path_factory):
    """The broker of the session, and the broker to which the next client connects."""
    c = harness.Cluster(tmp_path_factory.mktemp("owners"))
    brokers = make_brokers(c, request.param)
    yield brokers[0], brokers[-1]
    problems = c.close()
    assert not problems, "\n".join(problems)


@pytest.mark.both_engines
def test_a_stored_session_is_its_owners_alone(pair):
    # Broken if another user could end a session, or take the messages that wait for it.
    here, there = pair
    leave_session(here, "stored", "lamp")
    assert_refuses_strangers(there, "stored")
    assert "client 'stored': that client id belongs to a session of user 'lamp'. Give" in there.stderr()
    assert_whole(there, "stored", "lamp")
    assert_refuses_strangers(here, "stored")


@pytest.mark.parametrize("will", [False, True])
def test_a_connected_client_is_not_taken_over(pair, will):
    # Broken if another user could disconnect a client with a clean session, or set off its will.
    here, there = pair
    client = f"connected-{will}"
    with Device(here, client, "lamp", clean=True, will=will) as lamp:
        assert_refuses_strangers(there, client)
        assert lamp.is_served()
        lamp.leave()
    assert visit(there, client, "other", clean=True) == NEW  # the id is free as soon as the session has ended
    assert stored(here, "will/" + client) == stored(there, "will/" + client) == []


@pytest.mark.parametrize("owner, caller", [(ANONYMOUS, "lamp"), ("ada", "lamp"), ("lamp", "ada")])
def test_who_replaces_a_session_gets_an_empty_one(pair, owner, caller):
    # Broken if a stranger or an administrator could block a client id, or if their subscriptions went to the next user.
    here, there = pair
    client = f"{owner}-{caller}"
    leave_session(here, client, owner)
    assert_empty(there, client, caller)
    assert visit(here, client, caller) == RESUMED


def test_a_connected_administrator_is_not_taken_over(pair):
    # Broken if any user could disconnect an administrator, or if an administrator could not free a client id.
    here, there = pair
    with Device(here, "console", "ada", clean=True) as ada:
        assert_refuses_strangers(there, "console")
        assert ada.is_served()
    with Device(here, "stuck", "lamp") as lamp:
        assert visit(there, "stuck", "ada", clean=True) == NEW
        assert lamp.read() is None
    assert visit(here, "stuck", "other") == NEW


@pytest.mark.both_engines
def test_the_sessions_of_a_removed_user(pair):
    # Broken if a removed user blocked its client ids, or if a user who was added again lost its sessions.
    here, there = pair
    add_user(here, "guest")
    leave_session(here, "guest-1", "guest")
    leave_session(here, "guest-2", "guest")
    assert change(here, "guest", "DELETE").status == 200
    wait_for(lambda: visit(there, "probe", "guest", clean=True) != NEW, what="the removal")
    assert_empty(there, "guest-1", "other")
    add_user(there, "guest")
    assert_whole(there, "guest-2", "guest")


@pytest.mark.both_engines
def test_a_session_gets_only_what_its_user_may_still_read(pair):
    # Broken if messages that were in flight or waiting still reached a user who has lost the right to read them.
    here, there = pair
    add_user(there, "reader")
    wait_for(lambda: visit(here, "probe", "reader", clean=True) == NEW, what="the user")
    with Device(here, "narrowed", "reader") as reader:
        reader.subscribe("n/#")
        publish(here, "n/hidden", "in flight")
        assert reader.message() == "in flight"  # and it is not acknowledged
        reader.leave()
    publish(here, "n/hidden", "waiting")
    publish(here, "n/open", "allowed")
    assert change(there, "reader", subscribe=["n/open"]).status == 200
    with Device(there, "narrowed", "reader") as reader:
        assert reader.answer == RESUMED
        assert reader.message() == "allowed"


def test_a_member_without_the_right_holds_up_no_shared_messages(pair):
    # Broken if the part of a shared subscription that falls to a member who may not read it reached nobody.
    here, there = pair
    add_user(here, "member")
    with Device(here, "member-1", "member") as member:
        member.subscribe("$share/g/jobs")
        member.leave()
    assert change(here, "member", subscribe=["news"]).status == 200
    with Device(there, "member-2", "other") as worker, Device(here, "member-1", "member") as member:
        assert member.answer == RESUMED
        worker.subscribe("$share/g/jobs")
        jobs = {str(i) for i in range(20)}
        for job in jobs:
            publish(here, "jobs", job)
        while jobs:
            jobs.discard(worker.message())
        assert member.is_served()


@pytest.mark.parametrize("end", ["stop", "kill"])
def test_the_owner_outlives_a_restart(cluster, end):
    # Broken if a restart gave the sessions, or the wills of clients that are about to return, to whoever came first.
    broker, = make_brokers(cluster, 1)
    with Device(broker, "clean", "lamp", clean=True, will=True):
        leave_session(broker, "stored", "lamp")  # its SUBACK waits for all notes so far
        getattr(broker, end)()
    broker.start()
    assert_refuses_strangers(broker, "stored")
    if end == "kill":
        assert_refuses_strangers(broker, "clean")
    assert_whole(broker, "stored", "lamp")


def test_the_owner_counts_while_its_broker_is_down(cluster):
    # Broken if the death of a broker let anybody end the sessions that it had.
    here, there = make_brokers(cluster, 2)
    for client in ("stored", "replaced"):
        leave_session(here, client, "lamp")
    wait_for(lambda: stored(there, "replaced"), what="the last message")
    wait_records(there, "replaced", "lamp")
    here.kill()
    assert_refuses_strangers(there, "stored")
    assert_whole(there, "stored", "lamp")
    assert_empty(there, "replaced", "ada")


def test_refused_clients_do_not_fill_the_log(cluster):
    # Broken if a device that retries without a pause could fill the disk with log lines.
    broker, = make_brokers(cluster, 1)
    with Device(broker, "busy", "lamp"):
        assert {visit(broker, "busy", "other") for _ in range(200)} == {REFUSED}
    assert 1 <= broker.stderr().count("that client id belongs to") < 10


@pytest.mark.ci
def test_a_session_of_an_older_file_goes_to_the_first_user(cluster):
    # Broken if an upgrade cost a device its session, or left that session without an owner for ever.
    broker = Versioned(build("6bad1acc"), cluster.folder, free_ports(1)[0])
    cluster.brokers.append(broker)
    add_users([broker.start()])
    leave_session(broker, "older", "lamp")
    broker.stop()
    broker.binary = harness.BIN
    assert_whole(broker.start(), "older", "lamp")
    broker.kill()
    assert_refuses_strangers(broker.start(), "older")


@pytest.mark.ci
def test_sessions_move_to_and_from_an_older_broker(cluster):
    # Broken if the owner in TAKE or GIVE ended the link to a broker that does not know it, or lost a session.
    ports = free_ports(2)
    old = Versioned(build("6bad1acc"), cluster.folder, ports[0])
    new = Versioned(harness.BIN, cluster.folder, ports[1], join=ports[0])
    cluster.brokers += [old, new]
    old.start()
    new.start()
    cluster.wait_linked()
    add_users([new, old])
    leave_session(new, "mixed", "lamp")
    assert_whole(old, "mixed", "lamp")
    assert_whole(new, "mixed", "lamp")
    assert_refuses_strangers(new, "mixed")
