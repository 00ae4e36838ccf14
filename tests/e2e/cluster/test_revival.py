"""Network cuts that outlast the retirement of streams. sim/swarm_long_cut.c has the faults that may come on top."""

import json

import pytest

from support import bridges, releases
from support.clocks import DAY, LOOKS_OFTEN, Machine
from support.cluster import BIN, hearsay, wait_for
from support.cursors import Cursor
from support.endpoint import Endpoint
from support.groups import done, make, take
from support.mqtt import Client, properties

pytestmark = [pytest.mark.long, pytest.mark.loopback_only]

# The oldest readings of a cut have left the blocks, too, so only their rows can be fetched.
OPTIONS = ["--retention", "7d", "--readings", "8d", "--statistics", "10y", *LOOKS_OFTEN]
STEP = 3 * DAY
WITHOUT_REVIVAL = "08899128"


class Site:
    """Brokers on one clock. Each has a sensor, whose readings are numbered."""

    def __init__(self, cluster, *programs):
        self.cluster, self.machine, self.count = cluster, Machine(cluster.folder), 0
        self.brokers = cluster.make(len(programs), relays=True, start=False, env=self.machine.env)
        for broker, program in zip(self.brokers, programs):
            broker.program, broker.args = program, [*OPTIONS, "--config", f"{broker.port}.conf"]
            bridges.configure(broker, "# The tests add sections.")
            broker.start(ready=False)
        for broker in self.brokers:
            broker.wait_ready()
        cluster.wait_linked()
        self.streams = self.measure()
        cluster.wait_equal()

    def measure(self):
        """Publishes the next reading at each broker, and returns their streams."""
        self.count += 1
        return [
            broker.publish(f"t/{broker.port}", json.dumps({"n": self.count}))["id"].split("-")[0]
            for broker in self.brokers
        ]

    def cut(self):
        for relay in self.cluster.relays:
            relay.cut()
        wait_for(lambda: all(self.cluster.reachable(broker) == 1 for broker in self.brokers), 20, "the cut")

    def pass_days(self, steps):
        for _ in range(steps):
            self.machine.sleep(STEP)
            self.measure()

    def cut_until_retired(self):
        """Of the five readings of each sensor, the first two have then expired."""
        self.cut()
        self.pass_days(4)
        for broker, own in zip(self.brokers, self.streams):
            wait_for(lambda: retired(broker) >= set(self.streams) - {own}, 20, "the peers' streams to retire")

    def heal(self):
        for relay in self.cluster.relays:
            relay.heal()

    def wait_readings(self, broker, origin):
        def count():
            answer = broker.http("GET", f"/series/t/{origin.port}?field=n&step=1d&since=100d").json()
            return sum(point["count"] for series in answer["series"] for point in series["points"])

        wait_for(lambda: count() == self.count, 30, f"{self.count} readings")


def retired(broker):
    return set(broker.sqlite("SELECT printf('%016x', stream) FROM streams WHERE flags & 2"))


def wait_newest(broker, origin, number):
    wait_for(
        lambda: broker.http("GET", f"/latest/t/{origin.port}").body == json.dumps({"n": number}).encode(),
        30,
        f"reading {number}",
    )


def read(broker, origin, cursor):
    """Returns the origin's messages after the cursor, and the gaps."""
    messages, gaps = [], []
    while (answer := broker.http("GET", f"/topics/t/{origin.port}?cursor={cursor}&wait=0")).status == 200:
        page = answer.json()
        messages, gaps, cursor = messages + page["messages"], gaps + page["gaps"], page["cursor"]
    assert answer.status == 204, answer
    return messages, gaps


def read_to_end(broker, cursor):
    while (answer := broker.http("GET", f"/topics/t/%23?cursor={cursor}&wait=0")).status == 200:
        cursor = answer.json()["cursor"]
    return answer.headers["Hearsay-Cursor"]


def numbers(bodies):
    return [json.loads(body)["n"] for body in bodies]


def assert_resumes(broker, origin, stream, cursor, head):
    """The cursor has dropped the stream at `head`, after the first reading."""
    messages, gaps = read(broker, origin, cursor)
    assert numbers(m["body"] for m in messages) == [3, 4, 5, 6]
    first = int(messages[0]["id"].split("-")[1])
    assert min(gap["from"] for gap in gaps if gap["stream"] == stream) > head
    assert max(gap["to"] for gap in gaps if gap["stream"] == stream) < first
    return messages


def test_cursors_resume_at_the_retired_head_at_any_broker_and_after_a_restart(cluster):
    # Broken if a broker stays deaf, if a cursor repeats or misses messages, or if a client can revive a stream.
    site = Site(cluster, BIN, BIN)
    (main, spare), stream = site.brokers, site.streams[0]
    site.cut_until_retired()
    head = int(spare.sqlite(f"SELECT head FROM streams WHERE stream = {int(stream, 16)}")[0])
    dropped = spare.poll("t/#", "latest")[1]
    assert int(stream, 16) not in Cursor(dropped).marks
    travelled = read_to_end(spare, main.poll("t/#", "latest")[1])
    assert len(spare.vector()) == 1
    make(main, "made-in-the-cut")

    site.heal()
    wait_newest(spare, main, 5)
    assert site.measure() == site.streams
    wait_newest(spare, main, 6)
    wait_newest(main, spare, 6)
    for _ in range(2):
        for broker in main, spare:
            assert not any(m.get("late") for m in assert_resumes(broker, main, stream, dropped, head))
            assert numbers(m["body"] for m in read(broker, main, travelled)[0]) == [6]
        site.wait_readings(spare, main)
        site.wait_readings(main, spare)
        wait_for(lambda: spare.http("GET", "/groups/made-in-the-cut").status == 200, 20, "the record")
        spare.restart()
        main.restart()


def test_groups_sessions_and_sections_resume_at_the_retired_head(cluster):
    # Broken if a reader that has dropped the stream gets its first reading again, or lacks a later one.
    far = bridges.start(cluster)
    cluster.brokers.remove(far)
    cluster.closers.append(far.kill)
    site = Site(cluster, BIN, BIN)
    main, spare = site.brokers
    topic, endpoint = f"t/{main.port}", Endpoint(cluster)
    bridges.configure(
        spare,
        '[hook "h"]',
        f"topic = {topic}",
        f"url = {endpoint.url}",
        "start = earliest",
        bridges.section(far, f"out = {topic}", "start = earliest"),
        '[republish "r"]',
        f"topic = {topic} -> copy",
    )
    endpoint.wait(1)
    bridges.wait_bodies(far, topic, ['{"n": 1}'])
    make(spare, "old", topic, start="earliest")
    done(spare, *take(spare, "old"), name="old")
    forever = {"properties": properties("CONNECT", SessionExpiryInterval=0xFFFFFFFF), "clean": False}
    with Client(spare, "session", **forever) as session, Client(spare, "member", **forever) as member:
        session.subscribe(topic, 1)
        member.subscribe(f"$share/s/{topic}", 1)
    site.cut_until_retired()
    make(spare, "new", topic)
    spare.restart()

    site.heal()
    wait_newest(spare, main, 5)
    site.measure()
    wait_newest(spare, main, 6)
    for name in "old", "new":
        jobs = []
        while len(jobs) < 4:
            jobs += take(spare, name, limit=10) or pytest.fail(f"the group {name} has only {jobs}")
        assert numbers(job["body"] for job in jobs) == [3, 4, 5, 6]
    for name in "session", "member":
        with Client(spare, name, **forever) as client:
            assert numbers(client.next().payload for _ in range(4)) == [3, 4, 5, 6]
    assert numbers(request.body for request in endpoint.wait(5)) == [1, 3, 4, 5, 6]
    bridges.wait_bodies(far, topic, [json.dumps({"n": n}) for n in (1, 3, 4, 5, 6)])
    wait_for(lambda: numbers(bridges.bodies(spare, "copy"))[-4:] == [3, 4, 5, 6], 20, "the copies")
    assert 1 not in numbers(bridges.bodies(spare, "copy"))


def test_a_third_broker_relays_the_revived_streams(cluster):
    # Broken if only a link to its origin revives a stream.
    site = Site(cluster, BIN, BIN, BIN)
    left, _, right = site.brokers
    site.cut_until_retired()
    cluster.relays[1].heal()
    site.measure()
    for broker, origin in (left, right), (right, left):
        wait_newest(broker, origin, 6)
        assert numbers(m["body"] for m in read(broker, origin, "earliest")[0]) == [3, 4, 5, 6]
        site.wait_readings(broker, origin)


def test_a_stream_that_both_sides_have_retired_leaves_its_readings(cluster):
    # Broken if the readings or the retained message of a stream's end are lost because no gap tells of them.
    site = Site(cluster, BIN, BIN)
    main, spare = site.brokers
    site.cut()
    site.measure()
    main.publish("state", "on", "?retain=1")
    main.restart()
    site.machine.sleep(4 * STEP)
    for broker in main, spare:
        wait_for(lambda: site.streams[0] in retired(broker), 20, "the stream to retire")
    site.heal()
    wait_for(lambda: spare.http("GET", "/latest/state").body == b"on", 20, "the retained message")
    site.wait_readings(spare, main)


def test_a_deaf_folder_heals_after_the_upgrade(cluster):
    # Broken if messages that an earlier release has refused stay lost, or follow their effects without a mark.
    earlier = releases.build(WITHOUT_REVIVAL)
    site = Site(cluster, earlier, earlier)
    (main, spare), stream = site.brokers, site.streams[0]
    site.cut_until_retired()
    head = int(spare.sqlite(f"SELECT head FROM streams WHERE stream = {int(stream, 16)}")[0])
    site.heal()
    cluster.wait_linked(30)
    site.measure()
    main.restart()
    main.publish("effect", "of reading 6")
    wait_for(lambda: spare.http("GET", "/latest/effect").status == 200, 20, "the main broker's new stream")
    dropped = spare.poll("t/#", "latest")[1]
    assert read(spare, main, "earliest")[0] == []

    for broker in spare, main:
        broker.program = BIN
        broker.restart()
    wait_for(lambda: len(read(spare, main, "earliest")[0]) == 4, 30, "the refused messages")
    assert all(m["late"] for m in assert_resumes(spare, main, stream, dropped, head))
    site.wait_readings(spare, main)
    site.wait_readings(main, spare)
    spare.stop()
    check = hearsay("verify", "--data", spare.data)
    assert check.returncode == 0, check.stdout + check.stderr


def test_a_member_of_an_earlier_release_hears_a_new_stream(cluster):
    # Broken if a member that cannot revive a stream gets no more of this broker's messages and readings.
    site = Site(cluster, BIN, releases.build(WITHOUT_REVIVAL))
    main, spare = site.brokers
    site.cut()
    site.machine.sleep(6 * DAY)
    site.measure()
    site.machine.sleep(2 * DAY)
    wait_for(
        lambda: site.streams[0] in retired(spare) and site.streams[1] in retired(main), 20, "the streams to retire"
    )
    site.heal()
    wait_newest(main, spare, 2)
    assert site.measure()[0] != site.streams[0]
    wait_newest(spare, main, 3)
    wait_newest(main, spare, 3)
    site.wait_readings(spare, main)
    site.wait_readings(main, spare)
