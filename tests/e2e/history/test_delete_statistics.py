"""Whatever removes statistics says so first, and --messages-only keeps them."""

import contextlib
import os
import pathlib
import sqlite3
import time
from typing import Any

import pytest

from support.browser_page import Page
from support.charts import (
    DAY,
    HOUR,
    ON,
    import_text,
    import_years,
    iso,
    listed,
    midnight,
    path_of,
    points,
    publish,
    query,
    rows,
    settle,
    status,
)
from support.cluster import BIN, Broker, Cluster, free_ports, hearsay, wait_for
from support.deletion import bodies, delete
from support.disk import MiB, SmallDisk, runs_as_root
from support.mixed_cluster import add_old
from support.terminal import Terminal


@pytest.fixture
def counting(cluster: Cluster) -> Broker:
    return cluster.make(1, args=ON)[0]


def losses(broker: Broker, target: str) -> Any:
    answer = broker.http("DELETE", target + "&dry-run=1")
    assert answer.status == 200, answer
    return answer.json()["statistics"]


def preview(broker: Broker, *options: str) -> str:
    """Returns the only line of standard output, followed by standard error."""
    done = broker.cli("delete", *options, "--dry-run")
    assert done.returncode == 0 and len(done.stdout.splitlines()) == 1, done
    return done.stdout + done.stderr


def test_a_dry_run_has_one_line_except_at_a_terminal(counting: Broker) -> None:
    # Broken if `delete --dry-run | cut -d' ' -f1` gives a script more than the number.
    message = counting.publish("t", "1")["id"]
    for options, detail in (
        (["--topic", "t"], "The statistics of 1 series"),
        (["--id", message], "The statistics of 1 series"),
        (["--topic", "t", "--messages-only"], "The statistics would stay"),
        (["--topic", "t", "--readings", "--since", "1h", "--until", iso(time.time() + 60)], "  t# at "),
    ):
        said = preview(counting, *options)
        assert said.startswith("1 ") and detail in said
    command = f"{BIN} delete --host {counting.ip} --port {counting.port} --topic t --dry-run 2>/dev/null"
    terminal = Terminal("-c", command, program="sh")
    assert terminal.wait("The statistics of 1 series") == "1 message would be deleted\n"
    assert terminal.end() == 0


def test_the_dry_run_and_the_prompt_name_a_year_without_messages(counting: Broker) -> None:
    # Broken if "0 messages" is all that the user reads, or if other rows go than were named.
    first = midnight(400)
    import_text(
        counting, "time,power\n" + "".join(f"{first + day * DAY + 1800},1\n" for day in range(365)), "--topic", "meter"
    )
    options = ("--topic", "meter", "--before", iso(first + 100 * DAY + 60))
    line = f"  {iso(first)} to {iso(first + 100 * DAY + HOUR)}  meter#power"
    said = preview(counting, *options)
    assert said.startswith("0 messages") and line in said and "--messages-only" in said
    assert losses(counting, "/topics/meter?before=500d") == []
    terminal = Terminal("delete", "--host", counting.ip, "--port", str(counting.port), *options)
    assert line in terminal.wait("[y/N]")
    terminal.type("y\n")
    assert terminal.end() == 0
    assert len(rows(counting)) == 365 - 100, "the reading in the last named hour is later than --before"


def test_ids_name_their_whole_rows(counting: Broker) -> None:
    # Broken if a row's other fields are left out, or if a series counts once for each id.
    start = midnight(2)
    publish(
        counting,
        [("t", {"a": 1}, start + 10), ("t", {"b": 1}, start + 20), ("t", {"a": 1}, start + 610), ("t", {"c": 1})],
    )
    ids = [message["id"] for message in counting.read_all()]
    [loss] = losses(counting, f"/topics?id={ids[0]},{ids[2]}")
    assert [(s["field"], s["since"], s["until"]) for s in loss["series"]] == [
        ("a", iso(start), iso(start + 900)),
        ("b", iso(start), iso(start + 300)),
    ]


def test_many_series_are_counted_and_the_oldest_are_named(counting: Broker) -> None:
    # Broken if the list has no bound, hides the longest history, or passes an escape sequence on.
    publish(counting, [(f"t/{i}", "1") for i in range(99)] + [("t/z", {"x\x1b[2J": 1}, time.time() - DAY)])
    lines = preview(counting, "--topic", "t/#").splitlines()
    assert "100 series" in lines[1] and "t/z#x" in lines[2] and "\x1b" not in lines[2]
    assert lines[22] == "  and 80 more series"


def test_the_statistics_of_peers_are_named(cluster: Cluster) -> None:
    # Broken if only the asked broker's statistics count, or if an absent broker goes unmentioned.
    ports = free_ports(3)
    cluster.write_peers(ports)
    plain, first, second = (
        cluster.add(port, args=args).start(ready=False) for port, args in zip(ports, ([], ON, ON), strict=True)
    )
    for broker in cluster.brokers:
        broker.wait_ready()
    cluster.wait_linked()
    first.publish("t", "1")
    cluster.wait_equal()
    [loss] = losses(plain, "/topics/t?all=0")
    assert loss["count"] == 1 and {int(name.split(":")[1]) for name in loss["brokers"]} == {first.port, second.port}
    assert second.stop() == 0
    assert f":{second.port}: that broker" in plain.cli("delete", "--topic", "t", "--dry-run").stderr


@pytest.mark.parametrize("option", ["retention", "expire"])
def test_a_rule_that_hides_statistics_is_announced(cluster: Cluster, tmp_path: pathlib.Path, option: str) -> None:
    # Broken if charts vanish without a word, or if a dry run overlooks their rows.
    config = tmp_path / "hearsay.conf"
    config.write_text("statistics = 10y\n")
    [broker] = cluster.make(1, args=["--config", str(config)])
    broker.publish("t", "1")
    settle(broker)
    for choice in ("", "statistics = yes\n"):
        config.write_text(f'statistics = 10y\n[topic "t"]\n{option} = 7d\n{choice}')
        for done in (hearsay("broker", "--check-config", "--config", str(config)), broker.cli("reload")):
            assert done.returncode == 0
            assert (f"sets {option}, which hides the statistics" in done.stderr) == (not choice)
        assert ("t (hidden" in preview(broker, "--topic", "t")) == (not choice)


def test_restore_names_the_statistics_that_it_replaces(counting: Broker) -> None:
    # Broken if the advice to use --force does not mention the years that this would cost.
    backup = os.path.join(counting.folder, "backup.db")
    assert hearsay("backup", "--data", counting.data, backup).returncode == 0
    import_text(counting, "time,value\n2025-01-02T12:00:00Z,1\n2025-06-07T12:00:00Z,1\n", "--topic", "t")
    assert counting.stop() == 0
    for options, code in ([], 1), (["--force"], 0):
        done = hearsay("restore", "--data", counting.data, *options, backup)
        assert done.returncode == code
        assert "(1 series from 2025-01-02 to 2025-06-07) with those of the backup (0 series)" in done.stderr


def test_statistics_that_have_outlived_the_log_can_be_deleted(counting: Broker) -> None:
    # Broken if an empty log makes the deletion succeed without any effect.
    counting.publish("t", "1")
    assert counting.stop() == 0
    os.remove(counting.db)
    counting.start()
    assert listed(counting) == [("t", "")]
    delete(counting, "--topic", "t")
    assert listed(counting) == []


@pytest.mark.both_engines
def test_messages_only_deletes_messages(broker: Broker) -> None:
    # Broken if the option needs statistics, or if a mistake in it deletes anything.
    ids = [broker.publish(topic, topic)["id"] for topic in "abc"]
    for wrong in ("messages-only", "messages-only=yes", "messages_only=1", "messages-only=1&messages-only=0", "=1"):
        assert broker.http("DELETE", "/topics/c?" + wrong).status == 400
    assert broker.cli("delete", "--topic", "c", "--messages-only", "--retained").returncode == 2
    delete(broker, "--topic", "a", "--messages-only")
    delete(broker, "--id", ids[1], "--messages-only")
    assert bodies(broker) == ["c"]


def test_messages_only_keeps_the_charts(counting: Broker) -> None:
    # Broken if a chart loses a reading, also one whose steps are shorter than the rows.
    import_years(counting, "t", 1)
    publish(counting, [("t", "1")] * 3)
    delete(counting, "--topic", "t", "--messages-only")
    counting.kill()
    counting.start()
    assert bodies(counting) == []
    assert sum(points(counting, "t", "since=2y&step=1d", "count")) == 364 + 3
    assert sum(points(counting, "t", "since=1h&step=1m", "count")) == 3
    assert [d["kind"] for d in counting.http("GET", "/deletions").json()["deletions"]] == ["messages-only"]


@pytest.mark.long
@runs_as_root
@pytest.mark.parametrize(("free_mib", "pictures"), [(2, 40), (12, 0)])
def test_messages_only_counts_first_on_a_full_disk(cluster: Cluster, free_mib: int, pictures: int) -> None:
    # Broken if readings from the pause are lost, or if counting and erasing wait for each other.
    disk = SmallDisk(os.path.join(cluster.folder, "hearsay-data"), 64 * MiB)
    cluster.closers.append(disk.close)
    [broker] = cluster.make(1, args=[*ON, "--disk-reserve", "8M"])
    for _ in range(pictures):
        broker.publish("home/camera", "x" * 400000)
    delete(broker, "--id", broker.publish("home/t", "1000")["id"])
    settle(broker)
    disk.eat(leave=12 * MiB)
    wait_for(lambda: status(broker)["state"] == "paused", 20, "the pause")
    publish(broker, [("home/t", "1")] * 10)
    disk.eat(leave=free_mib * MiB)
    delete(broker, "--topic", "home/#", "--messages-only")
    assert bodies(broker) == []
    assert sum(points(broker, "home/t", "", "count")) == 10
    wait_for(lambda: broker.http("POST", "/topics/t", "x").status == 201, 40, "room")


@pytest.mark.long
def test_only_counted_messages_are_erased_while_the_statistics_fail(counting: Broker) -> None:
    # Broken if failing statistics keep the deletion from making room, or lose a reading to it.
    counting.publish("t", "1")
    settle(counting)
    with contextlib.closing(sqlite3.connect(path_of(counting), isolation_level=None)) as db:
        db.execute("BEGIN IMMEDIATE")
        counting.publish("t", "2")
        assert counting.http("DELETE", "/topics/t?messages-only=1").status == 200
        wait_for(lambda: query(counting.db, "SELECT body FROM log WHERE topic = 't'") == [("2",)], 20, "the erasure")
        assert "problem" in losses(counting, "/topics/t?all=0")[0]
        counting.kill()
    counting.start()
    wait_for(lambda: counting.cli("delete", "--status").returncode == 0, 20, "the rest")
    assert sum(points(counting, "t", "", "count")) == 2


@pytest.mark.ci
def test_messages_only_is_refused_beside_an_earlier_release(cluster: Cluster) -> None:
    # Broken if 0.3.0 takes the request, or its record, for a deletion of the statistics.
    ports = free_ports(2)
    cluster.write_peers(ports)
    new, old = cluster.add(ports[0], args=ON), add_old(cluster, ports[1])
    new.start(ready=False)
    old.start()
    new.wait_ready()
    cluster.wait_linked()
    new.publish("t", "1")
    cluster.wait_equal()
    request = ("DELETE", "/topics/t?messages-only=1")
    assert (old.http(*request).status, new.http(*request).status) == (400, 409)
    assert "upgrade" in hearsay("delete", "--port", str(old.port), "--topic", "t", "--messages-only").stderr
    for port in ports:
        assert "older release" in hearsay("delete", "--port", str(port), "--topic", "t", "--dry-run").stderr
    assert old.stop() == 0
    assert new.http(*request).json()["code"] == "older_broker"

    # A member that was forgotten may return, and then gets the record.
    wait_for(lambda: new.http("DELETE", f"/cluster/127.0.0.1:{old.port}").status < 300, 30, "the member to go")
    delete(new, "--topic", "t", "--messages-only")
    old.start()
    wait_for(lambda: "lacks --messages-only" in new.cli("delete", "--status").stdout, 20, "the link")
    wait_for(lambda: b"\nmessages-only" in pathlib.Path(old.db + "-wal").read_bytes(), 20, "the record")
    assert old.http("GET", "/deletions").json()["deletions"] == [] and listed(old) == [("t", "")]
    assert old.stop() == 0
    old.binary = new.command()[0]
    old.start()
    assert bodies(old) == [] and points(old, "t", "", "count") == [1]


@pytest.mark.ci
def test_the_dialog_names_the_statistics_and_can_keep_them(counting: Broker) -> None:
    # Broken if the web UI deletes charts without naming them, or although the box is ticked.
    import_years(counting, "home/meter", 2)
    publish(counting, [("home/meter", "1"), ("home/hall", {"<b>t</b>": 21})])
    with Page(counting.url("/#topics")) as page:
        page.click("#tree .level:text-is('home')")
        for question, keeps in ("2 messages", True), ("no messages to delete. But these statistics", False):
            page.click("main .menu summary:visible")
            page.click(".actions button:visible:has-text('Delete')")
            page.wait("#removal-text", question)
            page.wait("#removal-series", "home/hall#<b>t</b>")
            page.check()
            if keeps:
                page.click("#removal-keep")
                page.wait("#removal-text", "The statistics stay")
            page.click("#removal-go")
            page.wait("#removal-text", "Deleted")
            page.click("#removal-close")
            assert bodies(counting) == [] and len(listed(counting)) == (2 if keeps else 0)


def test_the_dry_run_names_texts_that_are_older_than_the_numbers(cluster: Cluster) -> None:
    # Broken if one number in a topic hides the loss of its texts.
    [broker] = cluster.make(1, args=["--readings", "10y"])
    publish(broker, [("door", {"visitor": "Ada"}, midnight(3) + HOUR), ("door", {"battery": 90})])
    settle(broker)
    assert len(losses(broker, "/topics/door?before=1d")) == 1
    assert losses(broker, f"/topics/door?before={iso(midnight(3) + 60)}") == []
