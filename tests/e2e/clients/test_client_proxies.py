"""All forms of the clients behind the real nginx and HAProxy, while the brokers are restarted or upgraded."""

import pytest

from support import groups, proxies
from support.cluster import BIN, wait_for
from support.mixed_cluster import RELEASE_0_5
from support.releases import build
from support.remote_clients import FORMS, assert_refused, finish, stored


class Program:
    """Publishes, follows, works and serves with one client, below a topic of its own."""

    def __init__(self, client, name):
        self.client, self.name, self.sent, self.worked = client, name, [], []
        self.reader = client.follow(name, cursor="earliest")
        options = {"topic": name, "start": "earliest", "lease": "3s", "concurrency": 3}
        self.worker = client.work(name, lambda job: self.worked.append(job["body"]), **options)
        self.server = client.serve(f"echo/{name}", lambda request: request["body"])

    def publish(self):
        bodies = [b"%d" % number for number in range(len(self.sent), len(self.sent) + 3)]
        self.sent += bodies
        return self.client.publish_batch([{"topic": self.name, "body": body} for body in bodies])

    def check(self):
        assert self.reader.bodies(len(self.sent)) == self.sent, self.name
        wait_for(lambda: len(self.worked) >= len(self.sent) or self.worker.done(), 60, f"the jobs of {self.name}")
        assert sorted(self.worked) == sorted(self.sent), self.name


def exercise(programs, meanwhile=lambda: None):
    calls = [program.publish() for program in programs]
    meanwhile()
    finish(calls)
    replies = finish(program.client.request(f"echo/{program.name}", "hello") for program in programs)
    assert {reply["body"] for reply in replies} == {b"hello"}
    for program in programs:
        program.check()


def restart_in_turn(cluster, programs):
    """Each broker returns with today's program."""
    exercise(programs)
    for broker in cluster.brokers:
        exercise(programs, broker.stop)
        broker.program = BIN
        exercise(programs, broker.start)
        cluster.wait_linked()
    for program in programs:
        wait_for(lambda: groups.show(broker, program.name).get("backlog") == 0, 60, f"the results of {program.name}")
        program.check()
    finish(program.client.close() for program in programs)


def start_programs(cluster, connect, name, proxy):
    cluster.closers.append(proxy.stop)
    wait_for(lambda: proxy.says("/readyz") == 200, 30, name)
    return [Program(c, f"{name}-{c}") for c in connect(proxy)]


@pytest.mark.long
def test_a_rolling_restart_behind_proxies(cluster, connect, tmp_path_factory):
    # Broken if a proxy's buffer holds a publish back, or its errors during a restart lose or repeat anything.
    first, second = cluster.make(2)
    cluster.wait_linked()
    folder = tmp_path_factory.mktemp
    programs = [
        *start_programs(cluster, connect, "our-nginx", proxies.start_nginx(folder("p"), first, proxies.OURS, second)),
        *start_programs(cluster, connect, "plain-nginx", proxies.start_nginx(folder("p"), first, backup=second)),
        *start_programs(cluster, connect, "haproxy", proxies.start_our_haproxy(folder("p"), first, second)),
    ]
    restart_in_turn(cluster, programs)


@pytest.mark.long
def test_a_rolling_upgrade_from_0_5(cluster, connect):
    # Broken if a client needs a new broker, or assumes that the next request reaches a broker of the same release.
    brokers = cluster.make(2, program=build(RELEASE_0_5))
    cluster.wait_linked()
    programs = [Program(c, f"direct-{c}") for c in connect(*brokers)]
    haproxy = proxies.start_our_haproxy(cluster.folder, *brokers, check="/readyz")
    programs += start_programs(cluster, connect, "haproxy", haproxy)
    restart_in_turn(cluster, programs)


@pytest.mark.ci
def test_publishes_that_together_exceed_the_limit_of_nginx(cluster, connect):
    # Broken if callers that share a request are refused for its size, or with one message that is too large by itself.
    [broker] = cluster.make(1)
    proxy = proxies.start_nginx(cluster.folder, broker, f"client_max_body_size 20k; {proxies.PLAIN}")
    cluster.closers.append(proxy.stop)
    wait_for(lambda: proxy.says("/readyz") == 200, 30, "nginx")
    clients = connect(proxy, forms=FORMS[:3])  # a page may not read nginx's own refusal
    broker.pause()
    before = [c.publish(c.form, "x" * 8000) for c in clients for _ in range(4)]
    too_large = [c.publish(c.form, "x" * 30_000) for c in clients]
    after = [c.publish(c.form, "x" * 8000) for c in clients for _ in range(4)]
    connect(broker)  # a driver begins its commands in order, so all publishes have begun by now
    broker.resume()
    finish(before + after)
    assert_refused(too_large, "http_error", "413")
    assert all(stored(broker, c.form) == ["x" * 8000] * 8 for c in clients)
