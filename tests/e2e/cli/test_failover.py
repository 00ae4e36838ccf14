"""Clients with several brokers to choose from, while brokers die."""

import contextlib
import fcntl
import json
import re
import signal
import socket
import subprocess
import sys
import termios
import threading
import time
from collections import Counter
from pathlib import Path

import pytest

from support.client import Client, Feeder, broker_list
from support.cluster import BIN, clean_env, free_ports, hearsay, wait_for
from support.speed import seconds_of

FAILOVER_S = 2  # the goal after a kill -9
DEFAULT_TIMEOUT_S = 10
# A client that leaves a dead broker only after this timeout fails the test on any machine.
PATIENT = ["--timeout", "10m"]


def bodies(client):
    return [json.loads(line)["body"] for line in client.lines()]


def subscribe(*brokers, topic="x", extra=()):
    c = Client("subscribe", "--broker", broker_list(*brokers), "--topic", topic, "--json", *extra)
    c.wait_err("subscribed to")
    return c


# ---- subscribe -------------------------------------------------------------


@pytest.mark.long
def test_a_subscriber_outlives_its_brokers(three, speed_goal):
    # Broken if a waiting subscriber hangs at a dead broker, or loses or repeats at the next.
    a, b, c = three.brokers
    reader = subscribe(a, b, c)
    want = []

    def publish(broker, count=20):
        for _ in range(count):
            want.append(f"{len(want)}")
            broker.publish("x", want[-1], "?acks=2&timeout=20s")

    def kill(broker, on):
        broker.kill()
        killed = time.monotonic()
        publish(on, 1)
        reader.wait_lines(len(want))
        speed_goal("seconds until a subscriber goes on", reader.out_at[-1] - killed, FAILOVER_S)

    publish(a)
    publish(c)
    reader.wait_lines(len(want))
    kill(a, on=b)
    reader.wait_err(f"continuing at 127.0.0.1:{b.port}")
    publish(c)
    a.start()
    publish(a)
    reader.wait_lines(len(want))
    kill(b, on=c)
    assert reader.kill(signal.SIGINT) == -signal.SIGINT
    assert bodies(reader) == want


def test_what_one_broker_alone_had_comes_once(cluster):
    # Broken if the cursor of a broker that died with messages of its own makes the next one
    # skip others, or repeat these when it is back.
    a, b = cluster.make(2, relays=True)
    cluster.wait_linked()
    reader = Client("subscribe", "--broker", f"127.0.0.2:{a.port},127.0.0.2:{b.port}",
                    "--topic", "x", "--json")
    reader.wait_err("subscribed to")
    a.publish("x", "both", "?acks=2&timeout=20s")
    for r in cluster.relays:
        r.cut()
    a.publish("x", "a alone")
    reader.wait_lines(2)
    b.publish("x", "b meanwhile")
    a.kill()
    reader.wait_lines(3)
    for r in cluster.relays:
        r.heal()
    a.start()
    b.publish("x", "later")
    cluster.wait_equal()
    b.publish("x", "last", "?acks=2&timeout=20s")
    reader.wait_lines(5)
    reader.kill()
    assert bodies(reader) == ["both", "a alone", "b meanwhile", "later", "last"]


class Cutter:
    """Passes one connection on to a broker, and `bytes` of what it answers, or fewer so as to
    end `within` an answer's line; then calls `then` and breaks everything."""

    def __init__(self, target, bytes, then, within=False):
        self.target, self.bytes, self.then, self.within = target, bytes, then, within
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.passed = 0
        threading.Thread(target=self._run, daemon=True).start()

    def _run(self):
        near, _ = self.listener.accept()
        self.listener.close()
        far = socket.create_connection(("127.0.0.1", self.target))
        threading.Thread(target=self._up, args=(near, far), daemon=True).start()
        while self.passed < self.bytes:
            piece = far.recv(min(4096, self.bytes - self.passed))
            if not piece:
                break
            self.passed += len(piece)
            at_end = self.passed == self.bytes
            near.sendall(piece.rstrip(b"\n") if at_end and self.within else piece)
        self.then()
        for s in (near, far):
            with contextlib.suppress(OSError):  # who was killed has closed already
                s.shutdown(socket.SHUT_RDWR)
            s.close()

    @staticmethod
    def _up(near, far):
        try:
            while piece := near.recv(4096):
                far.sendall(piece)
        except OSError:
            pass


@pytest.mark.long
@pytest.mark.parametrize("at", [1, 200, 2000, 900_000])
def test_a_broker_dies_within_a_page(three, at):
    # Broken if what came of a page is printed, and again from the next broker; or never.
    a, b, c = three.brokers
    want = [f"{i}-".ljust(1000, "x") for i in range(1500)]
    done = a.cli("publish", "--topic", "x", "--lines", "--acks", "all", "--quiet",
                 stdin="\n".join(want) + "\n", timeout=60)
    assert done.returncode == 0, done.stderr
    cutter = Cutter(a.port, at, a.kill)
    reader = Client("subscribe", "--broker", broker_list(cutter, a, b, c), "--topic", "x",
                    "--from", "earliest", "--json", "--count", str(len(want)))
    assert reader.end() == 0, reader.err
    assert cutter.passed == at
    assert not a.is_running()
    assert bodies(reader) == want


@pytest.mark.long
def test_the_first_of_the_list_is_dead_at_start(cluster, speed_goal):
    # Broken if a client needs the first broker of its list.
    broker = cluster.make(1)[0]
    dead = free_ports(1)[0]
    start = time.monotonic()
    for i in range(2):
        done = hearsay("publish", *PATIENT, "--broker", broker_list(dead, broker), "--topic", "x", str(i))
        assert done.returncode == 0, done.stderr
    done = hearsay("publish", *PATIENT, "--broker", broker_list(dead, broker), "--topic", "x", "--lines",
                   stdin="2\n3\n")
    assert done.returncode == 0 and "2 published, 0 failed\n" in done.stderr
    done = hearsay("subscribe", "--broker", broker_list(dead, broker), "--topic", "x",
                   "--from", "earliest", "--count", "4")
    assert (done.returncode, done.stdout) == (0, "0\n1\n2\n3\n"), done.stderr
    done = hearsay("status", *PATIENT, "--broker", broker_list(dead, broker))
    assert done.returncode == 0 and f"127.0.0.1:{broker.port}" in done.stdout
    speed_goal("seconds for five commands", time.monotonic() - start, FAILOVER_S)


# ---- publish --lines -------------------------------------------------------


def named(err, what):
    """The numbers of the lines of which `what` was said."""
    found = set()
    for first, last in re.findall(rf"lines? (\d+)(?:-(\d+))?: {what}", err):
        found |= set(range(int(first), int(last or first) + 1))
    return found


TWICE = "stored, possibly twice"
UNKNOWN = "outcome unknown"


def publish_lines(*brokers, extra=()):
    c = Client("publish", "--broker", broker_list(*brokers), "--topic", "x", "--lines", "--json",
               *extra, stdin=subprocess.PIPE)
    return c, Feeder(c)


def stored(cluster, broker):
    cluster.wait_equal(timeout=30)
    return Counter(int(m["body"].split()[1]) for m in broker.read_all())


def test_an_interrupt_loses_no_receipt_that_waits_for_its_reader(broker, tmp_path):
    # Broken if a signal ends a blocked write, and the receipts in it are dropped.
    (tmp_path / "lines").write_text("x\n" * 100_000)
    command = [BIN, "publish", "--broker", broker_list(broker), "--topic", "x", "--lines", "--json"]
    with open(tmp_path / "lines", "rb") as lines, subprocess.Popen(
            command, stdin=lines, stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=clean_env()) as writer:
        status, pipe_bytes = Path(f"/proc/{writer.pid}/status"), fcntl.fcntl(writer.stdout, fcntl.F_GETPIPE_SZ)

        def is_blocked():
            unread = int.from_bytes(fcntl.ioctl(writer.stdout, termios.FIONREAD, bytes(4)), sys.byteorder)
            return unread > pipe_bytes // 2 and "(sleeping)" in status.read_text()

        try:
            wait_for(is_blocked, 20, "a full pipe")
            writer.send_signal(signal.SIGINT)
            wait_for(lambda: re.search(r"ShdPnd:\s+0+\n", status.read_text()), 20, "the signal to arrive")
        finally:
            receipts, summary = writer.communicate(timeout=60)
    assert summary.decode().endswith(f"\n{len(receipts.splitlines())} published, 0 failed\n")


@pytest.mark.long
def test_lines_go_on_at_the_next_broker(three, speed_goal):
    # Broken if a line is lost, or is there twice without being named.
    a, b, c = three.brokers
    writer, feeder = publish_lines(a, b, c, extra=PATIENT)
    for victim, want in ((a, 2000), (b, 4000)):
        writer.wait_lines(want)
        victim.kill()
        writer.wait_lines(len(writer.lines()) + 1000)
    count = feeder.end()
    assert writer.end() == 0, writer.err
    assert len(writer.lines()) == count
    speed_goal("seconds until a publisher goes on", writer.longest_pause(), FAILOVER_S)
    a.start()
    b.start()
    held = stored(three, c)
    assert set(held) == set(range(1, count + 1)), "a line is lost"
    twice = named(writer.err, TWICE)
    assert {n for n, times in held.items() if times > 1} <= twice
    assert len(twice) <= 128, "two windows at most"
    end = f", {len(twice)} possibly stored twice\n" if twice else "\n"
    assert f"{count} published, 0 failed{end}" in writer.err


@pytest.mark.long
@pytest.mark.parametrize("once", [True, False])
def test_lines_whose_answers_are_cut_off(three, once, speed_goal):
    # Broken if a line is lost or repeated without being named, or any is repeated by --once.
    # One answer has begun: what it would have said is unknown, and its line not sent again.
    a, b, c = three.brokers
    cutter = Cutter(a.port, 200_000, a.kill, within=True)
    writer, feeder = publish_lines(cutter, a, b, c, extra=[*PATIENT, "--once"] if once else PATIENT)
    writer.wait_lines(3000)
    assert cutter.passed == cutter.bytes
    count = feeder.end()
    assert writer.end() == 1, writer.err
    speed_goal("seconds until a publisher goes on", writer.longest_pause(), FAILOVER_S)
    a.start()
    held = stored(three, b)
    unknown, twice = named(writer.err, UNKNOWN), named(writer.err, TWICE)
    assert set(range(1, count + 1)) - set(held) <= unknown, "a line is lost and was not named"
    assert {n for n, times in held.items() if times > 1} <= twice, "a line came twice"
    assert 1 <= len(unknown) <= (64 if once else 1)
    assert len(twice) <= (0 if once else 63)
    assert len(writer.lines()) == count - len(unknown)
    assert f"{len(writer.lines())} published, 0 failed, {len(unknown)} of unknown" in writer.err


def test_lines_outlive_a_restart_of_the_only_broker(broker):
    # Broken if a long run of lines ends because its broker is restarted.
    writer, feeder = publish_lines(broker)
    writer.wait_lines(1000)
    assert broker.stop() == 0
    broker.start()
    writer.wait_lines(len(writer.lines()) + 1000)
    broker.kill()
    broker.start()
    writer.wait_lines(len(writer.lines()) + 1000)
    count = feeder.end()
    assert writer.end() == 0, writer.err
    held = Counter(int(m["body"].split()[1]) for m in broker.read_all())
    assert set(held) == set(range(1, count + 1))
    assert {n for n, times in held.items() if times > 1} <= named(writer.err, TWICE)


@pytest.mark.long
def test_lines_leave_a_broker_that_stops(three, speed_goal):
    # Broken if a broker that is stopped in good order takes lines along, or makes repeats.
    a, b, _ = three.brokers
    writer, feeder = publish_lines(a, b, extra=PATIENT)
    writer.wait_lines(2000)
    assert a.stop() == 0
    writer.wait_lines(len(writer.lines()) + 1000)
    count = feeder.end()
    assert writer.end() == 0, writer.err
    speed_goal("seconds until a publisher goes on", writer.longest_pause(), FAILOVER_S)
    held = Counter(int(m["body"].split()[1]) for m in b.read_all())
    assert set(held) == set(range(1, count + 1))
    assert {n for n, times in held.items() if times > 1} <= named(writer.err, TWICE)


@pytest.mark.long
def test_lines_leave_a_broker_that_stands_still(three, speed_goal):
    # Broken if a stopped process holds its clients for longer than --timeout.
    a, b, _ = three.brokers
    writer, feeder = publish_lines(a, b, extra=["--timeout", "4s"])
    writer.wait_lines(2000)
    a.pause()
    try:
        writer.wait_lines(len(writer.lines()) + 1000)
        assert writer.longest_pause() < DEFAULT_TIMEOUT_S
        speed_goal("seconds beyond the timeout", writer.longest_pause() - 4, FAILOVER_S)
    finally:
        a.resume()
    count = feeder.end()
    assert writer.end() == 0, writer.err
    held = stored(three, b)
    assert set(held) == set(range(1, count + 1))
    assert {n for n, times in held.items() if times > 1} <= named(writer.err, TWICE)


def test_lines_when_no_broker_is_left(broker):
    # Broken if nobody is told where to go on.
    writer, feeder = publish_lines(broker, extra=["--timeout", "1s"])
    writer.wait_lines(1000)
    broker.kill()
    assert writer.end() == 3, writer.err
    feeder.end()
    acked = len(writer.lines())
    last = int(re.search(r"gave up; no line after line (\d+) was sent", writer.err)[1])
    unknown, not_stored = named(writer.err, UNKNOWN), named(writer.err, "not stored")
    assert set(range(acked + 1, last + 1)) == unknown | not_stored
    assert not unknown & not_stored
    broker.start()
    held = {int(m["body"].split()[1]) for m in broker.read_all()}
    assert set(range(1, acked + 1)) <= held <= set(range(1, acked + 1)) | unknown


@pytest.mark.long
def test_lines_that_follow_what_a_dead_broker_alone_had(cluster, speed_goal):
    # Broken if each line waits anew for what nobody can supply, or says that it is in order.
    a, b = cluster.make(2, relays=True)
    cluster.wait_linked()
    writer = Client("publish", "--broker", f"127.0.0.2:{a.port},127.0.0.2:{b.port}", "--topic",
                    "x", "--lines", "--json", *PATIENT, stdin=subprocess.PIPE)
    feeder = Feeder(writer)
    writer.wait_lines(1000)
    for r in cluster.relays:
        r.cut()
    writer.wait_lines(len(writer.lines()) + 1000)
    a.kill()
    killed = time.monotonic()
    at_b = lambda: [line for line in writer.lines() if f"127.0.0.1:{b.port}" in line]
    wait_for(at_b, 20, "a line at the other broker")
    speed_goal("seconds until a publisher goes on", time.monotonic() - killed, FAILOVER_S)
    # A wait of a second for each window of 64 lines would add up to 31 s.
    spent, _ = seconds_of(lambda: wait_for(lambda: len(at_b()) >= 2000, 25, "many lines"))
    speed_goal("seconds for 2,000 further lines", spent, 5)
    assert not any(json.loads(line)["causal"] for line in at_b())
    for r in cluster.relays:
        r.heal()
    a.start()
    wait_for(lambda: json.loads(writer.lines()[-1])["causal"], 30, "order again")
    feeder.end()
    assert writer.end(60) == 0, writer.err


@pytest.mark.parametrize("how", [signal.SIGINT, signal.SIGTERM])
def test_lines_that_are_interrupted(broker, how):
    # Broken if Ctrl-C leaves nobody knowing which lines were published.
    writer, feeder = publish_lines(broker)
    writer.wait_lines(1000)
    writer.signal(how)
    assert writer.end() == -how
    feeder.end()
    acked = len(writer.lines())
    assert f"stopped; no line after line {acked} was sent\n{acked} published, 0 failed\n" \
        in writer.err
    held = [int(m["body"].split()[1]) for m in broker.read_all()]
    assert held == list(range(1, acked + 1))

    # Also while it waits for the next line.
    writer = Client("publish", "--broker", broker_list(broker), "--topic", "y", "--lines", "--json",
                    stdin=subprocess.PIPE)
    writer.process.stdin.write(b"one\n")
    writer.process.stdin.flush()
    writer.wait_lines(1)
    writer.signal(how)
    assert writer.end() == -how
    assert "stopped; no line after line 1 was sent\n1 published, 0 failed\n" in writer.err
