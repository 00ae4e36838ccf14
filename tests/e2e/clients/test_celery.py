"""The real Celery on real brokers. The tests are the producer, and start workers with Celery's own command."""

import collections
import importlib
import json
import os
import re
import shutil
import signal
import subprocess
import time
import warnings
from pathlib import Path

import pytest

from support import groups, users
from support.certificates import make_cert
from support.client_packages import PYTHON, environment
from support.cluster import ROOT, pause, wait_for

POOLS = ["prefork", "threads", "gevent"]
WAIT_S = 120


def url_of(*brokers):
    return ";".join(broker.url().replace("http", "hearsay") for broker in brokers)


class Shop:
    def __init__(self, folder, packages):
        self.folder, self.packages, self.processes, self.apps = folder, packages, [], []
        self.celery, self.module = importlib.import_module("celery"), importlib.import_module("celery_shop")
        shutil.copy(self.module.__file__, folder)
        (folder / "runs").touch()

    def open(self, url, **settings):
        """Returns the producer's application. Workers that start later get the same settings."""
        self.settings = {"broker_url": url, **settings}
        (self.folder / "shop.json").write_text(json.dumps(self.settings))
        self.apps.append(self.module.make_app(self.settings))
        self.apps[-1].set_current()
        return self.apps[-1]

    def start(self, *arguments, url=None):
        env = environment(self.packages) | ({"CELERY_BROKER_URL": url} if url else {})
        log = self.folder / f"celery-{len(self.processes)}.log"
        with open(log, "w") as output:
            command = [PYTHON, "-m", "celery", "-A", "celery_shop", *arguments]
            process = subprocess.Popen(
                command, cwd=self.folder, env=env, stdout=output, stderr=output, start_new_session=True
            )
        process.log = log
        self.processes.append(process)
        return process

    def workers(self, *urls, pool="prefork", options=("--without-mingle",)):
        """Starts a worker for each URL, or one with the producer's."""
        started = []
        for url in urls or [None]:
            name = f"worker{len(self.processes)}@shop"
            started.append(self.start("worker", "-P", pool, "-c", "2", "-n", name, "-l", "info", *options, url=url))
            started[-1].name = name
        for worker in started:
            wait_for(lambda: worker.poll() is not None or " ready." in worker.log.read_text(), WAIT_S, "a worker")
            assert worker.poll() is None, worker.log.read_text()
        return started

    def runs(self):
        return collections.Counter((self.folder / "runs").read_text().split())

    def kill(self, process):
        try:
            os.killpg(process.pid, signal.SIGKILL)
        except ProcessLookupError:
            pass
        process.wait()

    def close(self):
        for process in self.processes:
            self.kill(process)
            print(process.log.read_text()[-5000:])
        for app in self.apps:
            app.pool.force_close_all()


@pytest.fixture
def shop(packages, tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(f"{packages}/python")
    monkeypatch.syspath_prepend(Path(__file__).parent)
    monkeypatch.chdir(tmp_path)
    opened = Shop(tmp_path, packages)
    yield opened
    opened.close()
    # The next test may find another broker at the same port.
    importlib.import_module("hearsay.celery._cluster").find_cluster.cache_clear()
    importlib.import_module("kombu.pools").reset()


def backlog(broker, queue="celery"):
    return groups.show(broker, f"celery.{queue}").get("backlog")


@pytest.mark.parametrize(
    "pool", [pytest.param(pool, marks=pytest.mark.ci if pool == "prefork" else pytest.mark.long) for pool in POOLS]
)
def test_an_application_runs_unchanged(pool, shop, broker):
    # Broken if a kind of task, a command or an event that works on Redis fails with this pool.
    app = shop.open(url_of(broker), task_track_started=True)
    echo, total, divide = (app.tasks[name] for name in ("echo", "total", "divide"))
    early = echo.delay("early")
    assert early.state == "PENDING"
    with pytest.raises(shop.celery.exceptions.TimeoutError):
        early.get(0.05)
    [job] = broker.http("GET", "/groups/celery.celery/jobs").json()["jobs"]
    assert job["topic"] == "$celery/queues/celery/echo" and "early" in job["body"][:40]
    assert job["topic"] in broker.cli("groups", "jobs", "celery.celery").stdout
    [worker] = shop.workers(pool=pool, options=["-E"])
    assert "mingle: all alone" in worker.log.read_text()
    assert early.get(WAIT_S) == "early"
    early.forget()
    assert app.AsyncResult(early.id).state == "PENDING"

    assert (echo.s(6) | divide.s(4)).delay().get(WAIT_S) == 1.5
    assert shop.celery.group([echo.s(n) for n in range(40)])().get(WAIT_S) == list(range(40))
    assert shop.celery.chord([echo.s(n) for n in range(40)], echo.s())().get(WAIT_S) == list(range(40))
    failed = shop.celery.chord([echo.s(1, 0.1), divide.s(1, 0)], total.s())()
    with pytest.raises(ZeroDivisionError):
        failed.get(WAIT_S)
    assert isinstance(failed.get(WAIT_S, propagate=False), shop.celery.exceptions.ChordError)
    with pytest.raises(ZeroDivisionError):
        (divide.s(1, 0) | echo.s()).delay().get(WAIT_S)
    seen = []
    assert app.tasks["flaky"].delay().get(WAIT_S, on_message=lambda meta: seen.append(meta["status"])) == 2
    assert {"RETRY", "PROGRESS", "SUCCESS"} <= set(seen) and seen[-1] == "SUCCESS"
    assert app.tasks["refuse"].delay(True).get(WAIT_S) == "again"
    app.tasks["refuse"].delay(False)
    wait_for(lambda: groups.show(broker, "celery.celery").get("dead") == 1, WAIT_S, "the dead letter")

    inspect = app.control.inspect([worker.name], timeout=WAIT_S)
    revoked = echo.apply_async(["revoked"], countdown=9)
    wait_for(lambda: inspect.scheduled()[worker.name], WAIT_S, "the countdown")
    revoked.revoke()
    assert inspect.revoked() == {worker.name: [revoked.id]}
    assert inspect.conf()[worker.name]["broker_url"].startswith("hearsay://")

    events = []
    with app.connection() as connection:
        receiver = app.events.Receiver(connection, {"*": events.append}, routing_key="task.#")
        receiver.on_consume_ready = lambda *_, **__: echo.delay("watched")
        for _ in receiver.itercapture(timeout=WAIT_S):
            if any(event["type"] == "task-succeeded" and event["result"] == "'watched'" for event in events):
                break
    assert all(event["type"].startswith("task-") for event in events)

    worker.terminate()
    assert worker.wait(WAIT_S) == 0
    assert "revoked" not in shop.runs() and "total" not in shop.runs()
    assert not re.search("IgnoredSetting|Unrecoverable|may run again", worker.log.read_text())


@pytest.mark.long
def test_routes_and_odd_names(shop, broker):
    # Broken if two names share a queue, or a producer misses a queue that only the workers have declared.
    app = shop.open(url_of(broker) + "/shop", has_exchanges=True)
    odd = shop.module.ODD
    shop.workers(None, None, options=["--without-mingle", "-Q", ",".join(["celery", "feeds", *odd[1:]])])
    ignored = app.tasks["a/b"].apply_async(queue=odd[0])
    results = [app.tasks[name].apply_async(queue=name, task_id=name) for name in odd[1:]]
    assert [result.get(WAIT_S) for result in results] == [[name, name] for name in odd[1:]]
    assert ignored.state == "PENDING"
    names = {group["group"] for group in broker.http("GET", "/groups").json()["groups"]}
    assert len(names) == len(odd) + 3 and all(name.startswith("celery-shop") for name in names)

    stranger = shop.open(url_of(broker) + "/shop")
    assert stranger.send_task("echo", ["routed"], exchange="news", routing_key="feed.a.b").get(WAIT_S) == "routed"
    with pytest.warns(UserWarning, match="no queue is bound"):
        stranger.send_task("echo", ["lost"], exchange="news", routing_key="other")
    shop.open(url_of(broker) + "/shop", has_exchanges=True)
    shop.workers(None, None)
    stranger.send_task("echo", ["all"], exchange="everybody", routing_key="any")
    wait_for(lambda: shop.runs()["all"] == 2, WAIT_S, "the broadcast")


@pytest.mark.long
def test_beat_and_purge(shop, broker):
    # Broken if beat's tasks do not arrive, or if a purge misses countdowns, or takes a running task or another queue's.
    schedule = {"tick": {"task": "echo", "schedule": 0.2, "args": ["tick"]}}
    app = shop.open(url_of(broker), beat_schedule=schedule, task_acks_late=True, worker_prefetch_multiplier=1)
    echo = app.tasks["echo"]
    beat = shop.start("beat")
    shop.workers()
    wait_for(lambda: shop.runs()["tick"] >= 2, WAIT_S, "two ticks")
    shop.kill(beat)
    wait_for(lambda: backlog(broker) == 0, WAIT_S, "the last tick")
    for _ in range(2):
        echo.delay("running", 600)
    wait_for(lambda: shop.runs()["running"] == 2, WAIT_S, "both processes to be busy")
    for number in range(1200):
        echo.apply_async([number], countdown=600 if number < 5 else None)
    echo.apply_async(["other"], queue="other")
    purge = shop.start("purge", "-f")
    assert purge.wait(WAIT_S) == 0 and "Purged 1200 messages" in purge.log.read_text()
    wait_for(lambda: (backlog(broker), backlog(broker, "other")) == (2, 1), WAIT_S, "the figures")
    assert broker.http("GET", "/delayed/$celery/%23").json()["delayed"] == []


@pytest.mark.long
@pytest.mark.parametrize("pool", POOLS)
def test_tasks_that_run_or_wait_for_ten_leases_run_once(pool, shop, broker):
    # Broken if a lease is not extended: while a task blocks gevent, waits for its turn, or waits for its countdown.
    app = shop.open(url_of(broker) + "?lease=1", task_acks_late=True)
    [worker] = shop.workers(pool=pool)
    results = [app.tasks["echo"].apply_async(["countdown"], countdown=10), app.tasks["echo"].delay("sleeps", 10)]
    results += [
        app.tasks["compute" if pool == "gevent" else "echo"].delay("busy", 10),
        app.tasks["echo"].delay("waits"),
    ]
    assert [result.get(WAIT_S) for result in results] == ["countdown", "sleeps", "busy", "waits"]
    wait_for(lambda: backlog(broker) == 0, WAIT_S, "the acknowledgements")
    assert set(shop.runs().values()) == {1} and "may run again" not in worker.log.read_text()


@pytest.mark.long
@pytest.mark.parametrize("pool", POOLS)
def test_a_stopped_worker_repeats_and_strands_nothing(pool, shop, broker):
    # Broken if prefetched tasks stay leased after a warm shutdown, or if a finished task is not acknowledged.
    app = shop.open(url_of(broker) + "?lease=600", task_acks_late=True)
    results = [app.tasks["echo"].delay(number, 0.3, "go") for number in range(24)]
    [first] = shop.workers(pool=pool)
    # On any broker, a stopping worker forgets a task whose start the pool has not yet reported (AsynPool.flush).
    inspect = app.control.inspect([first.name], timeout=WAIT_S)
    wait_for(lambda: len(inspect.active()[first.name]) == 2, WAIT_S, "two running tasks")
    first.terminate()
    wait_for(lambda: "Warm shutdown" in first.log.read_text(), WAIT_S, "the shutdown")
    (shop.folder / "go").touch()
    assert first.wait(WAIT_S) == 0
    shop.workers(pool=pool)
    assert [result.get(WAIT_S) for result in results] == list(range(24))
    wait_for(lambda: backlog(broker) == 0, WAIT_S, "the acknowledgements")
    assert set(shop.runs().values()) == {1}


@pytest.mark.long
def test_a_busy_worker_holds_only_its_prefetch_of_several_queues(shop, broker):
    # Broken if each queue fills the prefetch count, so that tasks wait at a busy worker while another one is idle.
    app = shop.open(url_of(broker), task_acks_late=True, worker_prefetch_multiplier=1)
    for number in range(4):
        app.tasks["echo"].apply_async([number, 600], queue="ab"[number % 2])
    for count in 2, 4:
        shop.workers(options=["--without-mingle", "-Q", "a,b"])
        wait_for(lambda: len(shop.runs()) == count, WAIT_S, f"{count} running tasks")


@pytest.mark.long
def test_killing_each_broker_and_a_worker_loses_no_task(shop, cluster):
    # Broken if a task or its result is lost, or a producer or worker does not move on.
    brokers = cluster.make(3)
    cluster.wait_linked()
    options = {"acks": 2, "lease": 3}
    app = shop.open(url_of(*brokers), task_acks_late=True, broker_transport_options=options)
    workers = shop.workers(url_of(*brokers[1:], brokers[0]), url_of(brokers[2], *brokers[:2]), None, pool="threads")
    results = []
    for number in range(10_000):
        results.append(app.tasks["echo"].delay(number))
        if number in (1000, 3500, 6000):
            victim = brokers[number // 2500]
            victim.kill()
        elif number in (2000, 4500, 7000):
            victim.start()
        elif number == 8500:
            shop.kill(workers[0])
    assert app.ResultSet(results).get(5 * WAIT_S) == list(range(10_000))
    assert len(shop.runs()) == 10_000


@pytest.mark.long
def test_the_tasks_of_a_killed_worker_return_with_their_lease(shop, broker):
    # Broken if the lease is not the option's, or a retry delay is added to it.
    app = shop.open(url_of(broker), task_acks_late=True, broker_transport_options={"lease": 2})
    [first] = shop.workers()
    app.tasks["echo"].delay("long", 600)
    wait_for(shop.runs, WAIT_S, "the task")
    shop.workers()
    shop.kill(first)
    wait_for(lambda: shop.runs()["long"] == 2, 25, "the task to return before the default lease ends")
    group = groups.show(broker, "celery.celery")
    assert (group["lease_ms"], group["retry_ms"]) == (2000, 0)


@pytest.mark.long
def test_countdowns_wait_at_the_broker(shop, broker):
    # Broken if countdowns hold leases, of which a queue has only 10,000, or if a delayed task runs early or never.
    app = shop.open(url_of(broker))
    echo = app.tasks["echo"]
    shop.workers()
    for _ in range(200):
        echo.apply_async(["late"], countdown=3600)
    began = time.monotonic()
    short = [echo.apply_async([number], countdown=5) for number in range(100)]
    assert echo.delay("now").get(WAIT_S) == "now"
    assert len(broker.http("GET", "/groups/celery.celery/jobs").json()["jobs"]) <= 21 or time.monotonic() > began + 5
    assert app.ResultSet(short).get(WAIT_S) == list(range(100)) and time.monotonic() >= began + 5
    assert len(broker.http("GET", "/delayed/$celery/%23").json()["delayed"]) == 200 and "late" not in shop.runs()


@pytest.mark.long
def test_a_final_state_stays(shop, cluster):
    # Broken if the later or the higher of two retained messages decides.
    brokers = cluster.make(2)
    cluster.wait_linked()
    backends = [shop.open(url_of(broker)).backend for broker in brokers]
    for id, (first, second) in enumerate([("SUCCESS", "RETRY"), ("FAILURE", "STARTED"), ("SUCCESS", "FAILURE")], 1):
        backends[0].store_result(str(id), KeyError() if first == "FAILURE" else 1, first)
        backends[1].store_result(str(id), None if second == "STARTED" else KeyError(), second)
        cluster.wait_equal()
        assert [backend.get_state(str(id)) for backend in backends] == [first, first]
    backends[0].store_result("2", 1, "SUCCESS")
    assert backends[0].get_state("2") == "SUCCESS"


@pytest.mark.long
def test_chords_across_brokers_call_their_bodies_once(shop, cluster):
    # Broken if parts that return together at different brokers call the body twice, or never.
    brokers = cluster.make(3)
    cluster.wait_linked()
    app = shop.open(url_of(*brokers), worker_prefetch_multiplier=1)
    shop.workers(*map(url_of, brokers), pool="threads")
    sizes = [3] * 150 + [1000]
    results = [shop.celery.chord([app.tasks["echo"].s(1)] * size, app.tasks["total"].s())() for size in sizes]
    assert [result.get(WAIT_S) for result in results] == sizes
    for name in "celery_chords", "celery.celery":
        pause(2)  # the figures lag
        wait_for(lambda: groups.show(brokers[0], name).get("backlog") == 0, WAIT_S, "the last jobs")
    assert shop.runs()["total"] == len(sizes)


@pytest.mark.long
def test_a_chord_finishes_after_a_partition(shop, cluster):
    # Broken if each side sees only its own part, and nobody looks again.
    brokers = cluster.make(2, relays=True)
    cluster.wait_linked()
    app = shop.open(url_of(brokers[0]))
    parts = [app.tasks["echo"].s(number).set(queue=queue) for number, queue in enumerate("ab", 1)]
    result = shop.celery.chord(parts, app.tasks["total"].s())()
    shop.workers()
    wait_for(lambda: groups.show(brokers[1], "celery_chords").get("backlog") == 0, WAIT_S, "the chord's size")
    cluster.wait_equal()
    shop.kill(shop.processes[0])
    for relay in cluster.relays:
        relay.cut()
    for broker, queue in zip(brokers, "ab"):
        shop.workers(url_of(broker), options=["--without-mingle", "-Q", f"celery,{queue}"])

    def is_decided(broker):
        jobs = broker.http("GET", "/groups/celery_chords/jobs?state=settled").json()["jobs"]
        return any('"part"' in job["body"] for job in jobs)

    wait_for(lambda: all(map(is_decided, brokers)), WAIT_S, "a decision on each side")
    for relay in cluster.relays:
        relay.heal()
    assert result.get(WAIT_S) == 3


@pytest.mark.long
def test_a_worker_leaves_the_chords_of_other_tasks_alone(shop, broker):
    # Broken if a worker that lacks the body's task sends it to the default queue.
    shop.open(url_of(broker))
    shop.workers()
    app = shop.open(url_of(broker), has_own_total=True)
    shop.workers(options=["--without-mingle", "-Q", "own"])
    part, body = app.tasks["echo"].s(1).set(queue="own"), shop.celery.signature("own_total")
    assert [result.get(WAIT_S) for result in [shop.celery.chord([part] * 2, body.clone())() for _ in range(20)]] == [
        2
    ] * 20


@pytest.mark.long
def test_a_task_with_too_few_copies_is_stored_once(shop, cluster):
    # Broken if Celery repeats the publish with a new key.
    broker, absent = cluster.make(2)
    cluster.wait_linked()
    app = shop.open(url_of(broker), broker_transport_options={"acks": 2, "timeout": 6})
    app.tasks["echo"].delay(0)
    absent.kill()
    with pytest.raises(shop.celery.exceptions.OperationalError):
        app.tasks["echo"].delay(1)
    assert len(broker.read_all("$celery/queues/%23")) == 2


@pytest.mark.long
def test_the_users_of_the_guide_over_tls(shop, cluster, tmp_path):
    # Broken if a user needs more rights than the guide gives, if fewer rights show results, or TLS is not checked.
    cert, key = make_cert(tmp_path, "broker")
    [broker] = cluster.make(1, args=["--tls-cert", cert, "--tls-key", key])
    guide = Path(ROOT, "docs/guides/CELERY.md").read_text().replace("\\\n", "")
    for name, rules in re.findall(r"hearsay user add (\w+) (.*) --data", guide):
        rights = {kind: re.findall(rf"--{kind} '(.*?)'", rules) for kind in ("publish", "subscribe")}
        users.add(broker, name, hash=users.digest("p@ss/word"), **rights)
    users.add(broker, "sender", hash=users.digest("p@ss/word"), publish=["$celery/#"], subscribe=["$celery/queues/#"])

    def url(name, password="p%40ss%2Fword"):
        return f"hearsays://{name}:{password}@127.0.0.1:{broker.port}?ssl_ca_certs={cert}"

    app = shop.open(url("web"))
    [worker] = shop.workers(url("worker"), options=["-E"])
    assert "word" not in worker.log.read_text()
    result = shop.celery.chord([app.tasks["echo"].s(1)] * 3, app.tasks["total"].s())()
    assert result.get(WAIT_S) == 3
    refused = importlib.import_module("hearsay").HearsayError
    with pytest.raises(refused, match="right .* is missing"):
        app.control.revoke("any")
    with pytest.raises(refused, match="right .* is missing"):
        result.forget()
    stats = shop.open(url("worker")).control.inspect([worker.name], WAIT_S).stats()[worker.name]
    assert "%2Fword" not in str(stats) and "p@ss" not in str(stats) and "worker:**@" in stats["broker"]["hostname"]
    with pytest.raises(refused, match="right .* is missing"):
        shop.open(url("sender")).AsyncResult(result.id).get(WAIT_S)
    with pytest.raises(refused, match="password"):
        shop.open(url("web", "wrong")).send_task("echo")
    with pytest.raises(Exception, match="CERTIFICATE_VERIFY_FAILED"):
        shop.open(url("web").partition("?")[0], broker_connection_timeout=0.5).connection().ensure_connection(None, 0)


@pytest.mark.ci
def test_settings_without_effect_and_bad_settings(shop, broker):
    # Broken if a setting of Redis or RabbitMQ is ignored in silence, or an ambiguous URL is accepted.
    options = {"visibility_timeout": 3600, "max_retries": 1}
    app = shop.open(url_of(broker), broker_transport_options=options, task_queue_max_priority=9)
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        app.tasks["echo"].apply_async([1], priority=3)
    ignored = {str(one.message).split()[3] for one in caught if one.category.__name__ == "IgnoredSetting"}
    assert ignored == {"visibility_timeout", "x-max-priority", "priority"}
    for url, problem in [
        ("redis://secret@localhost", "broker_url is invalid"),
        ("hearsay://a:secret@one;hearsay://b:secret@two", "differ in their user"),
        ("hearsay://one/a/b", "namespace"),
        ("hearsay://one?acks=0", "acks is '0'"),
        ("hearsay://one?lease=1m", "lease is '1m'"),
    ]:
        with pytest.raises(shop.celery.exceptions.ImproperlyConfigured, match=problem) as raised:
            shop.open(url).connection().connect()
        assert "secret" not in str(raised.value)


@pytest.mark.long
def test_foreign_messages_and_a_removed_queue(shop, broker):
    # Broken if a message that Celery has not sent, or the removal of a group, ends a worker.
    app = shop.open(url_of(broker))
    [worker] = shop.workers()
    for topic in "queues/celery/x", "broadcasts/celery.pidbox", "chords/x/parts", "bindings/celery/x/y":
        for body in b"\xff", b"[]", b'{"part":"x"}':
            broker.publish("$celery/" + topic, body, headers={"Hearsay-Retain": "1"})
    wait_for(lambda: groups.show(broker, "celery.celery").get("dead") == 3, WAIT_S, "the dead letters")
    assert broker.http("DELETE", "/groups/celery.celery").status == 200
    wait_for(lambda: broker.http("GET", "/groups/celery.celery").status == 200, WAIT_S, "the worker's new group")
    assert app.tasks["echo"].delay(1).get(WAIT_S) == 1
    assert app.control.ping([worker.name], WAIT_S) == [{worker.name: {"ok": "pong"}}]
