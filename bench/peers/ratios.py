"""The question `ratios` of bench/peers/run: the loads that users have, each beside its yardstick.

A yardstick is the best of some other brokers, or what the machine allows without a broker. Each round measures all
contenders of a row one after another, in a turning order, and each with a new broker. A round in which a message is
lost, repeated or damaged does not count; if the broker is Hearsay, the row fails.

Each figure is the median of all rounds, followed by their range. Beside it stands the processor time of the brokers for
each message that the figure counts, which depends less on the load program and on the machine's other work. The rows of
MQTT also show the load program's processor time: where that is the higher one, the rate says little about the broker.
Their times begin after all handshakes and logins, and end before the clients disconnect.
"""

import collections
import json
import os
import statistics
import subprocess
import tempfile
import time

import plant
from support.cluster import BIN
from kit import Fault, processor_s, say
from servers import EVERYSEC, FLASHMQ, FLASHMQ_1, MOSQUITTO, NATS, NATS_MQTT, Bare, Hearsay

RATE, TIME = "/s", " us"
NAMES = ["plant", "fanin", "firehose", "broadcast", "reqrep", "ping", "4k", "256k", "256k-live", "3-firehose", "durable", "posts"]

# A contender that is not a server has no processor time.
Figure = collections.namedtuple("Figure", "value processor_us load_us", defaults=[None, None])
# measure() returns the Figure of one round, or raises Fault.
Contender = collections.namedtuple("Contender", "name measure")
# The figure of a yardstick is that of its best contender, or else the sum of all. `field` is the part of a Figure
# that the goal is for.
Yardstick = collections.namedtuple("Yardstick", "goal contenders is_sum field", defaults=[False, "value"])
Row = collections.namedtuple("Row", "title unit hearsay yardsticks")


def measure_sync_us():
    """Returns the median time to overwrite and sync 4 KiB, which is the least that a commit can take."""
    times = []
    with tempfile.NamedTemporaryFile(prefix="hearsay-peers.") as f:
        while sum(times) < 0.5:
            began = time.monotonic()
            os.pwrite(f.fileno(), b"x" * 4096, 0)
            os.fdatasync(f.fileno())
            times.append(time.monotonic() - began)
    return Figure(statistics.median(times) * 1e6)


class Loads:
    """Makes the rows. `generate` is durable_load() of bench/peers/run."""

    def __init__(self, build, seconds, generate, program=BIN):
        self.build, self.seconds, self.generate, self.program = build, seconds, generate, program

    def hearsay(self, live=False):
        return Hearsay(live=live, program=self.program)

    def run_program(self, name, *words):
        done = subprocess.run([f"{self.build}/bench/peers/{name}", *map(str, words)], capture_output=True, text=True, timeout=900)
        if done.returncode != 0:
            raise Fault(done.stderr.strip())
        return json.loads(done.stdout)

    def run_mqtt_load(self, server, options):
        """Returns the load program's figures, the seconds until the server has caught up, and the processor time
        of the server and of the load program, in microseconds for each delivery."""
        command = [f"{self.build}/bench/load/mqtt_load", ",".join(map(str, server.ports)), f"seconds={self.seconds}", "hold=1", *options.split()]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as load:
            def read_line():
                if not (line := load.stdout.readline()):
                    raise Fault(load.stderr.read().strip())
                return line
            def read_clocks():
                return time.monotonic(), sum(map(processor_s, server.pids)), processor_s(load.pid)
            read_line()
            before = read_clocks()
            print(file=load.stdin, flush=True)
            r = json.loads(read_line())
            server.catch_up()
            took_s, *used_s = (end - start for start, end in zip(before, read_clocks()))
        server.check(r["published"] + r["probes"])
        return r, took_s, [seconds * 1e6 / r["delivered"] for seconds in used_s]

    def over_mqtt(self, server, options, unit=RATE, nodes=1):
        def measure():
            with server.run(nodes):
                r, _, used_us = self.run_mqtt_load(server, options)
            return Figure(r["delivered_s"] if unit == RATE else r["delivery_us"]["p50"], *used_us)
        return Contender(server.name, measure)

    def in_plant(self, server):
        """The time ends when the history and the alarms have the last message, so a backlog cannot raise the rate."""
        def measure():
            with server.run():
                r, took_s, used_us = self.run_mqtt_load(server, plant.LOAD)
            say(f"  plant: {server.name} delivered {r['delivered_s']:,.0f}/s, and had finished all work after {took_s:.2f} s")
            return Figure(r["delivered"] / took_s, *used_us)
        return Contender(server.name, measure)

    def over_own_protocol(self, server, publish, subscribe, **options):
        def measure():
            with server.run():
                r = self.generate(server, publish, subscribe, warm=0.2, **options)
            if r["lost"] or r["repeated"] or r["acked"] != r["published"]:
                raise Fault(f"{r['lost']} messages lost, {r['repeated']} repeated, {r['published'] - r['acked']} unacknowledged")
            return Figure(r["acked_s"], r["broker_s"] * 1e6 / r["acked"])
        return Contender(server.name, measure)

    def beside_peers(self, title, goal, options, unit=RATE, live=False, nodes=1):
        # With QoS 1, NATS writes to JetStream, and is no yardstick for speed.
        peers = [FLASHMQ, FLASHMQ_1, MOSQUITTO] * (nodes == 1) + [NATS_MQTT] * ("qos=1" not in options)
        return Row(title, unit, self.over_mqtt(self.hearsay(live=live), options, unit, nodes),
                   [Yardstick(goal, [self.over_mqtt(peer, options, unit, nodes) for peer in peers if peer.binary()])])

    def beside_append(self, kib, goal, window, ahead):
        """While a broker syncs one half of the messages in flight, the other half can arrive."""
        half, seconds = 4 * window // 2, max(1, round(self.seconds))

        def measure():
            os.sync()
            with tempfile.NamedTemporaryFile(prefix="hearsay-peers.") as f:
                return Figure(self.run_program("append", f.name, half * kib << 10, seconds, 0)["syncs"] * half / seconds)
        return Row(f"QoS 1, 4 -> 1, {kib} KiB, {window} in flight each", RATE,
                   self.over_mqtt(self.hearsay(), f"qos=1 publishers=4 bytes={kib << 10} window={window} ahead={ahead}"),
                   [Yardstick(goal, [Contender(f"a bare append of {half} at a time", measure)])])

    def rows(self):
        firehose = "publishers=4 subscribers=4 ahead=2000"
        unstored = self.over_mqtt(self.hearsay(live=True), "qos=1", TIME)._replace(name="store = no")
        durable, posts = dict(publishers=4, window=500, subscribers=1), dict(publishers=64, window=1)
        jetstream = self.over_own_protocol(NATS, "jetstream", "nats", **durable)._replace(name="JetStream")
        return {
            "plant": Row("fanin with TLS, logins, all readings and ten alarms", RATE, self.in_plant(plant.PlantHearsay(program=self.program)),
                         [Yardstick(1.0, [self.in_plant(plant.PlantMosquitto())], field="processor_us")]),
            "fanin": self.beside_peers("QoS 1, 1,000 -> 1, one in flight each", 1.0, "qos=1 publishers=1000 ahead=8"),
            "firehose": self.beside_peers("QoS 0, 4 -> 4", 1.2, firehose),
            "broadcast": self.beside_peers("QoS 0, 1 -> 1,000", 2.5, "shape=fanout subscribers=1000 ahead=50"),
            "reqrep": self.beside_peers("QoS 0, request and response, median", 1.1, "shape=reqrep", TIME),
            "ping": Row("QoS 1, one in flight, median", TIME, self.over_mqtt(self.hearsay(), "qos=1", TIME),
                        [Yardstick(1.4, [Contender("one sync", measure_sync_us), unstored], is_sum=True)]),
            "4k": self.beside_append(4, 0.6, window=20, ahead=100),
            "256k": self.beside_append(256, 0.7, window=4, ahead=8),
            "256k-live": self.beside_peers("QoS 1, 4 -> 1, 256 KiB, store = no", 0.9,
                                           "qos=1 publishers=4 bytes=262144 window=4 ahead=8", live=True),
            "3-firehose": self.beside_peers("QoS 0, 4 -> 4, from two brokers to a third", 1.3, firehose, nodes=3),
            "durable": Row("JSON, 4 -> 1, 500 in flight each", RATE, self.over_own_protocol(self.hearsay(), "json", "json", **durable),
                           [Yardstick(1.6, [self.over_own_protocol(EVERYSEC, "redis-stream", "redis-stream", **durable)]),
                            Yardstick(3.5, [jetstream])]),
            "posts": Row("single POSTs, 64 connections", RATE, self.over_own_protocol(self.hearsay(), "http", "-", **posts),
                         [Yardstick(0.9, [self.over_own_protocol(Bare(syncs=True), "http", "-", **posts)])]),
        }


def show_spread(values, decimals, unit):
    middle, low, high = (f"{pick(values):,.{decimals}f}" for pick in (statistics.median, min, max))
    return middle + unit + f" ({low} .. {high})" * (len(values) > 1)


def show(figures, unit):
    formats = [(0, unit), (2, " us CPU"), (2, " us CPU of the load")]
    return ", ".join(show_spread(column, *form) for column, form in zip(zip(*figures), formats) if None not in column)


def measure_row(name, row, rounds):
    """Returns the figures of each contender's faultless rounds."""
    contenders = [row.hearsay, *(c for yardstick in row.yardsticks for c in yardstick.contenders)]
    figures = {c: [] for c in contenders}
    for _ in range(rounds):
        for c in contenders:
            try:
                figures[c].append(c.measure())
            except Fault as fault:
                say(f"  {name}: {c.name} FAILED: {fault}")
        contenders.append(contenders.pop(0))
    for c, found in figures.items():
        say(f"  {name}: {c.name}: " + " | ".join(show([figure], row.unit) for figure in found))
    return figures


def judge(row, yardstick, figures, rounds):
    """Returns the cells for Hearsay, the yardstick, the ratio, the goal, and whether it is met."""
    def median_of(found):
        return statistics.median(getattr(figure, yardstick.field) for figure in found)
    is_more_better = row.unit == RATE and yardstick.field == "value"
    goal = f"{'>=' if is_more_better else '<='} {yardstick.goal} x" + " CPU" * (yardstick.field == "processor_us")
    others = [c for c in yardstick.contenders if figures[c]]
    faultless = [row.hearsay, *yardstick.contenders * yardstick.is_sum]
    if not others or any(len(figures[c]) < rounds for c in faultless):
        return ["", "", "FAILED", goal, "NO"]
    if not yardstick.is_sum:
        others = [(max if is_more_better else min)(others, key=lambda c: median_of(figures[c]))]
    ratio = median_of(figures[row.hearsay]) / sum(median_of(figures[c]) for c in others)
    is_met = ratio >= yardstick.goal if is_more_better else ratio <= yardstick.goal
    theirs = " plus ".join(f"{c.name}: {show(figures[c], row.unit)}" for c in others)
    return [show(figures[row.hearsay], row.unit), theirs, f"{ratio:.2f} x", goal, "yes" if is_met else "NO"]


def print_table(loads, names, rounds, other_build=None):
    """Measures the rows with these names. Returns true if all goals are met."""
    if not FLASHMQ.binary() and not other_build:
        say("  FlashMQ is left out, because it was not found; name its program with --flashmq.")
    table, rows = [["name", "load", "Hearsay", "yardstick", "ratio", "goal", "met"]], loads.rows()
    for name in names:
        row = rows[name]
        if other_build:  # the goal allows a tenth for noise
            other = Loads(loads.build, loads.seconds, loads.generate, other_build).rows()[name].hearsay
            row = row._replace(yardsticks=[Yardstick(0.9 if row.unit == RATE else 1.1, [other._replace(name="the other build")])])
        figures = measure_row(name, row, rounds)
        table += [[name, row.title, *judge(row, yardstick, figures, rounds)] for yardstick in row.yardsticks]
    widths = [max(map(len, column)) for column in zip(*table)]
    for line in [table[0], ["-" * width for width in widths], *table[1:]]:
        print("| " + " | ".join(map(str.ljust, line, widths)) + " |", flush=True)
    return all(line[-1] != "NO" for line in table)
