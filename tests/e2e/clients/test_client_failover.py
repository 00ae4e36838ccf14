"""All forms of the clients find the broker that can serve them."""

import contextlib
import http.server
import socket
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import groups
from support.cluster import BIN, free_ports, wait_for
from support.mixed_cluster import RELEASE_0_5
from support.releases import build
from support.remote_clients import FORMS, assert_refused, finish, stored


class ProxyWithoutBroker(http.server.BaseHTTPRequestHandler):
    """Answers every request by itself, with the status that begins the path."""

    def answer(self):
        self.server.paths.append(self.path)
        self.send_response_only(204 if self.command == "OPTIONS" else int(self.path.split("/")[1]))
        self.send_header("Location", "/200/login")
        self.send_header("Access-Control-Allow-Origin", "*")
        self.send_header("Access-Control-Allow-Headers", "*")
        self.send_header("Content-Length", "0")
        self.end_headers()
        self.connection.shutdown(socket.SHUT_WR)
        with contextlib.suppress(OSError):
            self.rfile.read()  # closing with unread bytes would reset the connection

    do_GET = do_POST = do_OPTIONS = answer


@pytest.fixture
def proxy():
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), ProxyWithoutBroker) as server:
        server.url, server.paths = f"http://127.0.0.1:{server.server_port}", []
        threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        yield server
        server.shutdown()


def listen_in_silence(cluster):
    """Returns the URL of a socket that behaves like a frozen broker: the kernel accepts connections for it."""
    listener = socket.create_server(("127.0.0.1", 0))
    cluster.closers.append(listener.close)
    return f"http://127.0.0.1:{listener.getsockname()[1]}"


def start_workers(clients, **options):
    """Returns the workers, and the set of (form, body) that they fill."""
    worked = set()
    return [c.work(c.form, lambda job, c=c: worked.add((c.form, job["body"])), **options) for c in clients], worked


def wait_worked(worked, body):
    wait_for(lambda: worked >= {(form, body) for form in FORMS}, 60, f"the job {body} in all forms")


def make_partition(cluster):
    left, right = cluster.make(2, relays=True)
    cluster.wait_linked()
    for relay in cluster.relays:
        relay.cut()
    wait_for(lambda: cluster.reachable(left) == cluster.reachable(right) == 1, 30, "the partition")
    return left, right


@pytest.mark.long
def test_several_stalled_brokers_in_a_row(cluster, connect):
    # Broken if a client waits for each stalled broker in turn, which takes longer than this test waits.
    healthy, stalled = cluster.make(2)
    cluster.wait_linked()
    addresses = stalled, *(listen_in_silence(cluster) for _ in range(7)), healthy
    publishers = connect(*addresses)
    _, worked = start_workers(connect(*addresses), topic="t", start="earliest", lease="2s")
    finish(c.publish("t", "before", acks=2) for c in publishers)
    wait_worked(worked, b"before")
    stalled.pause()
    readers = [c.follow("t", cursor="earliest") for c in connect(*addresses)]
    finish(c.publish("t", "after") for c in publishers)
    wait_worked(worked, b"after")
    assert all(reader.bodies(8) == [b"before"] * 4 + [b"after"] * 4 for reader in readers)
    stalled.kill()


@pytest.mark.long
def test_a_short_timeout_reaches_the_healthy_broker(cluster, connect):
    # Broken if a publish spends its whole timeout on brokers that hang.
    [healthy] = cluster.make(1)
    clients = connect(listen_in_silence(cluster), listen_in_silence(cluster), healthy, timeout=4)
    finish(c.publish("t", c.form) for c in clients)
    assert sorted(stored(healthy, "t")) == sorted(FORMS)


@pytest.mark.long
def test_a_broker_that_cannot_get_the_copies(cluster, connect):
    # Broken if a client stays at a broker that is cut off, although the others could store its messages twice.
    pair = cluster.make(2)
    cluster.wait_linked()
    alone = cluster.add(*free_ports(1), args=["--cluster", "alone", "--peers", "/dev/null"]).start()
    clients = connect(alone, *pair, timeout=4)
    assert_refused((c.publish("t", "first", acks=2) for c in clients), "too_few_copies")
    assert all(receipt["copies"] == 2 for receipt in finish(c.publish("t", "next", acks=2) for c in clients))


@pytest.mark.long
def test_a_broker_that_lacks_the_group(cluster, connect):
    # Broken if a worker ends at a broker that has not heard of its group, or revives a group that was removed.
    left, right = make_partition(cluster)
    groups.make(right, "given", "given")
    given = set()
    for c in connect(left, right):
        c.work("given", lambda job, c=c: given.add(c.form))
    wait_for(lambda: right.publish("given", "") and given == set(FORMS), 60, "jobs at the broker with the group")

    _, worked = start_workers(connect(right, left), topic="t", start="earliest")
    right.publish("t", "right")
    wait_worked(worked, b"right")
    right.kill()
    left.publish("t", "left")
    wait_worked(worked, b"left")


@pytest.mark.long
def test_removing_a_group_ends_its_workers(cluster, connect):
    # Broken if a worker with several brokers creates its group again, or searches for it for ever.
    brokers = cluster.make(2)
    cluster.wait_linked()
    workers, worked = start_workers(connect(*brokers), topic="t", start="earliest")
    brokers[0].publish("t", "job")
    wait_worked(worked, b"job")
    for form in FORMS:
        assert brokers[0].http("DELETE", f"/groups/{form}").status == 200
    assert_refused(workers, "no_group")
    assert all(broker.http("GET", "/groups").json()["groups"] == [] for broker in brokers)


@pytest.mark.long
@pytest.mark.parametrize("release", ["today", "0.5.0"])
def test_a_busy_worker_does_not_revive_a_removed_group(release, cluster, connect):
    # Broken if the refusal of a result moves the client to another broker, where its next take creates the group.
    brokers = cluster.make(2, program=BIN if release == "today" else build(RELEASE_0_5))
    cluster.wait_linked()
    brokers[0].publish("t", "job")

    def remove(form):
        assert brokers[0].http("DELETE", f"/groups/{form}").status == 200
        wait_for(lambda: brokers[1].http("GET", f"/groups/{form}").status == 404, 30, "the removal")

    clients = connect(*brokers)
    workers = [c.work(c.form, lambda _, c=c: remove(c.form), topic="t", start="earliest") for c in clients]
    assert_refused(workers, "no_group")


@pytest.mark.long
def test_a_worker_learns_of_a_removal_after_its_broker_is_lost(cluster, connect):
    # Broken if a worker takes the removal for a broker's ignorance, creates the group again, and repeats its jobs.
    first, second = cluster.make(2)
    cluster.wait_linked()
    workers, worked = start_workers(connect(first, second), topic="t", start="earliest")
    first.publish("t", "job")
    wait_worked(worked, b"job")
    first.pause()
    with ThreadPoolExecutor(len(FORMS)) as pool:
        assert set(pool.map(lambda form: second.http("DELETE", f"/groups/{form}").status, FORMS)) == {200}
    first.kill()
    assert_refused(workers, "no_group")
    assert second.http("GET", "/groups/never").json().get("removed") is None


@pytest.mark.ci
def test_a_proxy_that_answers_with_200(cluster, connect, proxy):
    # Broken if a maintenance page counts as a broker's answer, so that a call succeeds without an effect.
    [broker], wrong = cluster.make(1), f"{proxy.url}/200"
    finish(c.publish("t", "job", retain=True) for c in connect(broker))
    assert all(value["body"] == b"job" for value in finish(c.retained("t") for c in connect(wrong, broker)))
    _, worked = start_workers(connect(wrong, broker), topic="t", start="earliest")
    wait_worked(worked, b"job")


@pytest.mark.ci
@pytest.mark.parametrize("status", [404, 302, 307])
def test_a_proxy_that_answers_by_itself(status, cluster, connect, proxy):
    # Broken if a proxy's own answer ends a call, a redirect is preferred to a broker, or a wrong address is tried for ever.
    [broker], wrong = cluster.make(1), f"{proxy.url}/{status}"
    finish(c.publish("t", "job", retain=True) for c in connect(wrong, broker))
    assert all(reader.wait_items(4) for reader in [c.follow("t", cursor="earliest") for c in connect(wrong, broker)])
    assert all(watch.wait_items(1) for watch in [c.watch("t") for c in connect(wrong, broker)])
    _, worked = start_workers(connect(wrong, broker), topic="t", start="earliest")
    wait_worked(worked, b"job")
    assert "/200/login" not in proxy.paths

    lost = connect(wrong)
    assert_refused(
        [call for c in lost for call in (c.publish("t", ""), c.follow("t"), c.work("g", print))], "http_error"
    )


@pytest.mark.long
def test_an_answer_is_ordered_after_the_question_that_was_read(cluster, connect):
    # Broken if a client that has changed brokers claims an order that the new broker cannot give.
    left, right = make_partition(cluster)
    left.publish("question", "how many?")
    clients = connect(left, right)
    assert all(reader.wait_items(1) for reader in [c.follow("question", cursor="earliest") for c in clients])
    left.kill()
    assert [receipt["causal"] for receipt in finish(c.publish("answer", "42") for c in clients)] == [False] * len(FORMS)


@pytest.mark.long
def test_a_follower_of_a_quiet_topic_learns_its_progress(cluster, connect):
    # Broken if a follower's saved cursor stays behind other topics' messages, which retention will turn into a gap.
    [broker] = cluster.make(1)
    broker.publish("quiet", "only")
    cursors = {form: [] for form in FORMS}
    readers = [c.follow("quiet", cursor="earliest", on_progress=cursors[c.form].append) for c in connect(broker)]
    assert all(reader.wait_items(1) for reader in readers)
    broker.publish("busy", "other")
    for saved in cursors.values():
        wait_for(lambda: saved and not broker.poll("#", saved[-1])[0], 60, "a cursor after all messages")
    assert all(reader.bodies(1) == [b"only"] for reader in readers)
