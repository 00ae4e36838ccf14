"""Work groups over JSON sockets: docs/reference/WORK.md."""
import json
import select
import socket
import struct
import time

import pytest

from support import cluster as harness
from support.disk import Shim
from support.groups import call
from support.load import Worker as Thread
from support.raw import Raw


class Worker(Raw):
    def ask(self, kind, **members):
        self.tell(kind, **members)
        return self.json_line()

    def tell(self, kind, **members):
        self.send(json.dumps({"type": kind, "group": "g", **members}).encode() + b"\n")

    def take(self, **members):
        answer = self.ask("take", **members)
        assert answer["type"] == "taken", answer
        return answer["messages"]

    def take_all(self, count, **members):
        """Takes until it has `count` messages or more. On a slow machine, one take may get only some of them."""
        messages = []
        while len(messages) < count:
            more = self.take(**members)
            assert more, f"only {len(messages)} of {count} messages came"
            messages += more
        return messages


@pytest.fixture
def worker(broker):
    with Worker(broker) as one:
        assert one.ask("group", topic="t/#", retry="0s", attempts=20, ref=1) == {
            "type": "group", "group": "g", "new": True, "ref": 1}
        yield one


@pytest.mark.long
@pytest.mark.both_engines
def test_a_worker_needs_nothing_but_a_socket(broker, worker):
    # Broken if a JSON client could not take, finish, refuse or keep messages, or see its group.
    assert worker.ask("group", topic="t/#")["new"] is False
    assert worker.take(wait=0) == []
    worker.tell("take", ref="a")  # it waits
    sent = broker.publish("t/ä", "x\0")["id"]
    taken = worker.json_line()
    first, = taken["messages"]
    assert (taken["type"], taken["ref"]) == ("taken", "a")
    assert (first["topic"], first["message"], first["id"], first["attempt"]) == ("t/ä", "x\0", sent, 1)
    assert "cursor" not in first
    assert [w["messages"] for w in worker.ask("group")["workers"]] == [1]
    assert worker.ask("extend", id=sent, lease="1h")["settled"] == 1
    assert worker.ask("fail", id=sent, delay="0s")["settled"] == 1
    assert worker.take()[0]["attempt"] == 2
    assert worker.ask("later", id=[sent], delay="10ms")["settled"] == 1
    assert worker.take()[0]["attempt"] == 2
    assert worker.ask("done", id=sent, ref=7) == {"type": "settled", "settled": 1, "already_done": 0, "ref": 7}
    assert worker.ask("done", id=[sent]) == {"type": "settled", "settled": 0, "already_done": 1}
    harness.wait_for(lambda: worker.ask("group").get("backlog") == 0, what="an empty group")
    assert worker.ask("group")["topic"] == "t/#"
    long = "ä" * (1 << (18 if harness.JETSTREAM else 20))
    broker.publish("t/long", long.encode())
    broker.publish("t/a", "y")
    got = worker.take(limit=10)
    while len(got) < 2:
        got += worker.take(limit=10)
    assert sorted(m["message"] for m in got) == ["y", long] and all(m["attempt"] == 1 for m in got)


@pytest.mark.both_engines
def test_answers_keep_their_order(broker, worker):
    # Broken if a call of a work group overtook a publish, or if a take that waits held up what was sent behind it.
    lines = []
    for i in range(20):
        lines += [{"type": "publish", "topic": "t/a", "message": f"{i}", "ack": True, "ref": f"p{i}"},
                  {"type": "group", "group": "g", "ref": f"g{i}"},
                  {"type": "take", "group": "g", "wait": 60, "ref": f"t{i}"},
                  {"type": "done", "group": "g", "id": "0123456789abcdef-7", "ref": f"d{i}"}]
    began = time.monotonic()
    worker.send(b"".join(json.dumps(line).encode() for line in lines))
    answers = worker.json_lines(len(lines))
    assert [a["ref"] for a in answers] == [line["ref"] for line in lines]
    assert time.monotonic() - began < 30
    ids = [m["id"] for a in answers if a["type"] == "taken" for m in a["messages"]]
    while len(ids) < 20:
        ids += [m["id"] for m in worker.take(limit=20)]
    for one in ids:
        worker.tell("done", id=one, ref=one)
    assert [worker.json_line()["ref"] for _ in ids] == ids
    worker.tell("take", wait=60, ref=1)
    time.sleep(0.3)  # of the wait that is cut short
    assert worker.ask("done", id=ids[0])["messages"] == []
    assert worker.json_line()["already_done"] == 1


def test_a_worker_may_ask_for_more_before_it_is_answered(broker, worker):
    # Broken if each batch waited for the disk twice, or if new messages overtook the answer to those before.
    sent = [broker.publish("t/a", str(i))["id"] for i in range(30)]
    taken = [worker.take()[0]["id"]]
    while len(taken) < len(sent):
        worker.tell("done", id=taken[-1], ref="done")
        worker.tell("take", ref="take")
        settled, more = worker.json_lines(2)
        assert (settled["ref"], settled["settled"], more["ref"]) == ("done", 1, "take")
        taken += [m["id"] for m in more["messages"]]
    assert taken == sent
    worker.tell("done", id=taken[-1])
    worker.tell("take", wait=0)
    assert worker.json_line()["settled"] == 1 and worker.json_line()["messages"] == []


@pytest.mark.both_engines
def test_a_worker_that_disconnects_leaves_its_messages_to_others(broker, worker):
    # Broken if messages waited for the end of a lease of an hour, or went to a worker that is gone.
    assert worker.ask("group", lease="1h")["new"] is False
    with Worker(broker) as waits, Worker(broker) as other:
        waits.tell("take", wait=60)
        other.tell("take", wait=60)
        broker.publish("t/a", "x")
        harness.wait_for(lambda: worker.ask("group").get("leased") == 1, what="the lease")
    began = time.monotonic()
    again, = worker.take()
    assert again["attempt"] >= 2 and time.monotonic() - began < 5


@pytest.mark.both_engines
def test_a_worker_hears_that_its_group_was_removed(broker, worker):
    # Broken if workers waited for messages of a group that is gone.
    worker.tell("take", wait=60)
    began = time.monotonic()
    assert broker.http("DELETE", "/groups/g").status == 200
    assert worker.json_line()["messages"] == [] and time.monotonic() - began < 5
    assert worker.ask("take")["code"] == "no_group"


def test_wrong_calls_name_the_mistake(broker, worker):
    # Broken if a mistake was answered with silence or with success, or if what came behind it was lost.
    for kind, members, code, text in (
            ("take", {"group": "h"}, "no_group", "did you mean g?"),
            ("take", {"limit": 0}, "bad_parameter", "limit must be"),
            ("take", {"wait": -1}, "bad_parameter", "wait must be"),
            ("take", {"limit": [1]}, None, "strings or numbers"),
            ("take", {"group": 7}, None, "must be the name of a group"),
            ("done", {}, "bad_parameter", "id must be"),
            ("done", {"id": []}, "bad_parameter", "id must be"),
            ("done", {"id": "7"}, "bad_parameter", "id must be"),
            ("done", {"id": [7]}, None, "or a list of them"),
            ("done", {"id": "0123456789abcdef-7"}, "not_leased", "0123456789abcdef-7"),
            ("done", {"id": ["0123456789abcdef-7"] * 20000}, None, "name fewer messages"),
            ("fail", {"id": "0123456789abcdef-7", "delay": 5}, "bad_parameter", "times up to 1d"),
            ("group", {"topic": "other"}, "other_topic", "choose another name"),
            ("group", {"ordered_by": 3}, "other_order", "choose another name"),
            ("group", {"group": "a b", "topic": "t"}, "bad_group", "1 to 64 letters")):
        answer = worker.ask(kind, ref="r", **members)
        assert (answer["type"], answer.get("code"), answer["ref"]) == ("error", code, "r"), answer
        assert text in answer["error"], answer
    assert worker.take(wait=0) == []


@pytest.mark.long
def test_what_is_finished_while_the_broker_is_busy(cluster):
    # Broken if a worker that says that it is done got no answer, for ever, where publishes had to wait.
    _, shim, broker, _ = cluster.pair_on(Shim(cluster.folder))
    with Worker(broker) as w:
        w.ask("group", topic="t/#")
        ids = [broker.publish("t/a", str(i))["id"] for i in range(2)]
        got = []
        while len(got) < 2:
            got += w.take(limit=2)
        shim.fail("fsync-waits")
        busy = [Thread(lambda: broker.http("POST", "/topics/x", "x\n" * 1500, {"Content-Type": "application/x-ndjson"}, timeout=30))
                for _ in range(30)]
        harness.wait_for(lambda: broker.metric("publishes_paused_total") > 0, what="more than the broker takes")
        w.tell("done", id=ids[0])
        other = Thread(lambda: call(broker, "g/fail", id=ids[1]).status == 200 or 1 / 0)
        shim.work()
        assert w.json_line()["settled"] == 1
        for b in [other, *busy]:
            b.end(30)


@pytest.mark.long
def test_who_leaves_has_failed_at_nothing_that_it_never_saw(broker):
    # Broken if messages were set aside, or lost an attempt, since a worker left while the broker still read them from the disk.
    for _ in range(5):
        broker.http("POST", "/topics/t/a", ("x" * 60000 + "\n") * 50, {"Content-Type": "application/x-ndjson"})
    with Worker(broker) as w:
        w.ask("group", topic="t/#", attempts=1000, retry="0s", start="earliest")
        harness.wait_for(lambda: w.ask("group").get("backlog") == 250, what="the whole group")
    harness.pause(3)  # The test needs jobs that are slow to read, and those of the last seconds are not.
    answered = 0
    for i in range(60):
        w = Worker(broker)
        w.tell("take", limit=25)
        time.sleep(i % 6 / 1000)
        answered += bool(select.select([w.sock], [], [], 0)[0])
        w.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # at once
        w.close()
    lost = seen = 0
    with Worker(broker) as w:
        while seen < 250:
            for m in w.take(limit=25):
                seen, lost = seen + 1, lost + m["attempt"] - 1
    assert lost <= 25 * (answered + 10)


def test_a_late_refusal_is_known_by_its_connection(broker, worker):
    # Broken if a worker whose lease had ended failed the attempt of the next one, or if a connection that takes
    # nothing could not settle for others.
    worker.ask("group", lease="100ms")
    sent = broker.publish("t/a", "x")["id"]
    assert worker.take()[0]["attempt"] == 1
    with Worker(broker) as second, Worker(broker) as clerk:
        second.ask("group", lease="1h")
        assert second.take()[0]["attempt"] == 2
        for verb in ("fail", "later", "extend"):
            assert worker.ask(verb, id=sent).get("code") == "not_leased"
        assert clerk.ask("extend", id=sent)["settled"] == second.ask("extend", id=sent, attempt=2)["settled"] == 1
        assert worker.ask("done", id=sent)["settled"] == 1  # the work is done, however late


def test_options_for_each_worker_and_for_the_start(broker, worker):
    # Broken if a connection got more messages than per_worker, or if a group did not begin at the given moment.
    for _ in range(5):
        broker.publish("t/a", "x")
    for wrong in (-1, 10001, "many"):
        assert "per_worker must be" in worker.ask("group", per_worker=wrong)["error"]
    worker.ask("group", per_worker=2, **{"max-deliver": 3})
    assert [worker.ask("group")[name] for name in ("per_worker", "attempts")] == [2, 3]
    first = worker.take_all(2, limit=10)
    assert len(first) == 2 and worker.take(wait=0) == []
    worker.tell("take", limit=10)  # it waits for room
    assert call(broker, "g/done", id=first[0]["id"]).status == 200
    assert len(worker.json_line()["messages"]) == 1
    assert "start must be" in worker.ask("group", group="local", topic="t/#", start="2020-01-01T00:00")["error"]
    assert "lies ahead" in worker.ask("group", group="future", topic="t/#", start="2200-01-01T00:00:00Z")["error"]
    assert worker.ask("group", group="past", topic="t/#", start="2020-01-01T01:00:00+01:00")["new"]
    assert len(worker.take_all(5, group="past", limit=10)) == 5
