"""The undo of an import: docs/reference/STATISTICS.md."""

import select
import shutil
import socket
import subprocess
import threading

import pytest

from support.charts import DAY, HOUR, ON, import_text, points, publish, rows, settle
from support.cluster import BIN, free_ports, hearsay, wait_for
from support.imports import KEEP, OLD, RECENT, import_table, table, undo_id
from support.mixed_cluster import RELEASE_0_3, RELEASE_0_4, RELEASE_0_5, Versioned
from support.releases import build


def undo(broker, said):
    done = broker.cli("delete", "--id", undo_id(said), "--timeout", "1m", timeout=90)
    assert done.returncode == 0, done.stderr


def refusal(broker, ids):
    answer = broker.http("DELETE", "/topics?id=" + ids)
    assert answer.status == 409, answer
    return answer.json()["code"]


def highest(broker):
    return max(points(broker, "meter", "field=power&since=1y&step=1d", "max"), default=None)


def page_ids(broker):
    return broker.sqlite("SELECT id FROM log WHERE topic = '$hearsay/points'")


def drop_readings(broker, tmp_path):
    """Restores the broker from a backup without readings, so all of its rows are bare."""
    settle(broker)
    assert broker.http("DELETE", "/topics/meter?messages-only=1").status == 200
    wait_for(lambda: broker.http("GET", "/deletions").json()["brokers"][0]["state"] == "erased", 30, "the erasure")
    backup = str(tmp_path / f"small-{broker.port}.db")
    assert hearsay("backup", "--data", broker.data, "--no-readings", backup).returncode == 0
    restore(broker, backup)
    return backup


def restore(broker, backup):
    assert broker.stop() == 0
    assert hearsay("restore", "--data", broker.data, "--force", backup).returncode == 0
    broker.start()
    settle(broker)


@pytest.mark.ci
@pytest.mark.parametrize("start", [OLD, RECENT], ids=["hours", "steps"])
def test_an_undo_leaves_the_bare_rows_that_the_import_did_not_change(cluster, tmp_path, start):
    # Broken if the undo drops rows that stayed, or those of another field, or if it keeps a row that the import added.
    [broker] = cluster.make(1, args=KEEP)
    old = [start + hour * HOUR + second for hour in range(0, 30, 2) for second in (60, 120, 1800)]
    import_table(broker, old, "200,7", "power,volts")
    drop_readings(broker, tmp_path)
    before = rows(broker)
    said = import_table(broker, [start + hour * HOUR + second for hour in range(30) for second in (0, 900)], 9000)
    assert "stay as they were" in said and rows(broker) != before
    preview = broker.cli("delete", "--id", undo_id(said), "--dry-run")
    assert "replaced ones return" in preview.stdout + preview.stderr and highest(broker) == 9000
    for _ in range(2):
        undo(broker, said)
        assert rows(broker) == before


def test_an_undo_that_would_cost_rows_is_refused(cluster, tmp_path):
    # Broken if an undo empties hours that it cannot rebuild, or says that it is done while the wrong values stay.
    [broker] = cluster.make(1, args=KEEP)
    import_table(broker, [OLD, OLD + DAY], 200)
    mixed = import_table(broker, [OLD + 60], 9000)
    drop_readings(broker, tmp_path)
    assert refusal(broker, undo_id(mixed)) == "no_undo"
    said = import_table(broker, [OLD + DAY + 60, OLD + DAY + 120], 500)
    assert "cannot be undone" in said and "to undo it" not in said
    before = rows(broker)
    assert refusal(broker, page_ids(broker)[-1]) == "no_undo"
    assert rows(broker) == before


@pytest.mark.ci
def test_a_broker_without_readings_reaches_the_same_result(cluster, tmp_path):
    # Broken if a broker that has only rows keeps an undone import, refuses an undo that its peer can carry out, or
    # hands the wrong rows to a new disk.
    first, second = cluster.make(2, args=KEEP)
    import_table(first, range(OLD, OLD + DAY, 600), 200)
    publish(first, [("meter", {"power": 100}, RECENT + second) for second in range(0, HOUR, 60)])
    before = rows(first)
    said = import_table(first, [*range(OLD + 300, OLD + 2 * DAY, 600), RECENT + 60, RECENT + 90], 9000)
    cluster.wait_equal()
    backup = drop_readings(second, tmp_path)
    cluster.wait_linked()
    undo(second, said)
    wait_for(lambda: rows(first) == rows(second) == before, 30, "the rows from before the import")
    restore(second, backup)
    wait_for(lambda: rows(second) == before, 30, "the undo at the restored broker")
    assert first.stop() == 0
    shutil.rmtree(first.data)
    first.start()
    wait_for(lambda: rows(first) == before, 30, "the rows on the new disk")


def test_an_undo_covers_no_later_import_of_the_same_file(cluster):
    # Broken if a finished or undone import shares its id with a repeat.
    [broker] = cluster.make(1, args=KEEP)
    first, second = (import_table(broker, [OLD], 5) for _ in range(2))
    undo(broker, first)
    assert highest(broker) == 5
    undo(broker, second)
    assert highest(broker) is None
    import_table(broker, [OLD], 5)
    undo(broker, second)
    assert highest(broker) == 5


def lose_answer_to_page(listener, broker):
    """Relays connections until the broker answers a page with points."""
    while True:
        client, _ = listener.accept()
        with client, socket.create_connection((broker.ip, broker.port)) as server:
            request = b""
            while (ready := select.select([client, server], [], [])[0][0]) and (data := ready.recv(1 << 16)):
                if ready is server and b"POST /readings" in request and b"meter" in request:
                    return
                request = request + data if ready is client else b""
                (server if ready is client else client).sendall(data)


def import_until_answer_is_lost(broker, text):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        relay = threading.Thread(target=lose_answer_to_page, args=(listener, broker), daemon=True)
        relay.start()
        port = str(listener.getsockname()[1])
        done = hearsay("import", "--host", "127.0.0.1", "--port", port, "--history", "--topic", "meter", stdin=text)
        relay.join(10)
    return done


@pytest.mark.ci
def test_an_interrupted_import_that_replaced_bare_rows_prints_no_undo(cluster, tmp_path):
    # Broken if the run that lost the broker's answer, or its repeat, prints an undo that the broker refuses.
    [broker] = cluster.make(1, args=KEEP)
    import_table(broker, [OLD], 200)
    drop_readings(broker, tmp_path)
    runs = [import_until_answer_is_lost(broker, table([OLD + 30], 9000)).stderr for _ in range(2)]
    for said in [*runs, import_table(broker, [OLD + 30], 9000)]:
        assert "the import cannot be undone" in said and "to undo it" not in said


@pytest.mark.parametrize("is_repeated", [False, True])
def test_an_undo_finds_the_page_whose_answer_was_lost(cluster, is_repeated):
    # Broken if the undo names only the pages that were answered, or only those of the second run.
    [broker] = cluster.make(1, args=KEEP)
    text = table(range(OLD, OLD + DAY, 600), 9000)
    done = import_until_answer_is_lost(broker, text)
    assert done.returncode != 0 and "incomplete" in done.stderr and highest(broker) == 9000
    broker.kill()
    broker.start()
    said = import_text(broker, text, "--topic", "meter") if is_repeated else done.stderr
    assert undo_id(said) == undo_id(done.stderr)
    undo(broker, said)
    assert highest(broker) is None
    assert undo_id(import_text(broker, text, "--topic", "meter")) != undo_id(said) and highest(broker) == 9000


@pytest.mark.parametrize("query", ["import=x", "import=00c0ffee00c0ffee-2", "import=00c0ffee00c0ffee-1&last=yes"])
def test_a_malformed_id_is_refused(cluster, query):
    # Broken if a page is stored under an id that no undo can name.
    [broker] = cluster.make(1, args=KEEP)
    assert broker.http("POST", "/readings?" + query, b"").json()["code"] == "bad_parameter"
    assert broker.http("DELETE", "/topics?id=00c0ffee00c0ffee-1").status == 404


def upgrade(broker, program=BIN):
    assert broker.stop() == 0
    broker.program = program
    broker.start()
    settle(broker)


@pytest.mark.ci
@pytest.mark.parametrize("has_log", [True, False])
def test_the_ids_that_the_last_release_printed_get_the_same_guard(cluster, tmp_path, has_log):
    # Broken if an undo by the ids of pages erases the rows of 0.3.0, or misses a peer that has no readings.
    [broker] = cluster.make(1, args=ON, program=build(RELEASE_0_3))
    import_table(broker, [OLD, OLD + 60], 200)
    broker.args = KEEP
    upgrade(broker, build(RELEASE_0_4))
    before = rows(broker)
    over, beside = import_table(broker, [OLD + 30], 9000), import_table(broker, [OLD + DAY], 9000)
    assert "upgrade the brokers before an undo" in over and "upgrade" not in beside
    upgrade(broker)
    if not has_log:
        assert broker.http("DELETE", "/topics/meter?messages-only=1").status == 200
        wait_for(lambda: not page_ids(broker), 30, "the erasure")
    assert refusal(broker, undo_id(over)) == "no_undo"
    undo(broker, beside)
    assert rows(broker) == before


@pytest.mark.ci
@pytest.mark.parametrize("source", ["messages", "rows", "points"])
def test_an_import_that_the_last_release_stored_over_bare_rows_is_not_undone(cluster, tmp_path, source):
    # Broken if the undo empties the hours that the import has replaced, or if an ordinary undo is refused.
    [broker] = cluster.make(1, args=ON, program=build(RELEASE_0_3 if source == "rows" else RELEASE_0_4))
    if source == "messages":
        publish(broker, [("meter", {"power": 200}, RECENT)])
    else:
        import_table(broker, [RECENT] if source == "rows" else [RECENT, RECENT + HOUR], 200)
    if source == "rows":
        upgrade(broker, build(RELEASE_0_4))
    else:
        drop_readings(broker, tmp_path)
    said = import_table(broker, [RECENT], 9000)
    assert "the import cannot be undone" in said and "to undo it" not in said
    over = page_ids(broker)[-1]
    publish(broker, [("meter", {"power": 200}, RECENT + DAY)])
    before = rows(broker)
    beside = import_table(broker, [RECENT - DAY, RECENT + DAY], 9000)
    upgrade(broker)
    assert refusal(broker, over) == "no_undo"
    undo(broker, beside)
    assert rows(broker) == before


@pytest.mark.ci
def test_a_page_of_an_older_client_that_replaced_bare_rows_is_not_undone(cluster, tmp_path):
    # Broken if the undo that the command of 0.4.0 prints empties the hours that its import has replaced.
    [broker] = cluster.make(1, args=KEEP)
    import_table(broker, [OLD], 200)
    drop_readings(broker, tmp_path)
    (tmp_path / "table.csv").write_text(table([OLD + 30], 9000))
    command = [
        build(RELEASE_0_4),
        "import",
        "--port",
        str(broker.port),
        "--history",
        "--topic",
        "meter",
        tmp_path / "table.csv",
    ]
    said = subprocess.run(command, capture_output=True, text=True, timeout=60, check=True).stderr
    assert refusal(broker, undo_id(said)) == "no_undo"
    assert highest(broker) == 9000


@pytest.mark.ci
def test_an_undo_waits_for_the_upgrade_of_every_member(cluster):
    # Broken if a member that would skip the undo, or drop whole rows for it, gets one, also while it is away.
    first, second = cluster.make(2, args=KEEP, start=False)
    second.program = build(RELEASE_0_4)
    first.start(), second.start()
    cluster.wait_linked()
    said = import_table(first, [OLD], 9000)
    assert refusal(first, undo_id(said)) == refusal(first, page_ids(first)[0]) == "older_broker"
    wait_for(lambda: highest(second) == 9000, 30, "the import")
    assert second.http("DELETE", "/topics?id=" + undo_id(said)).status == 404
    assert second.stop() == 0
    assert refusal(first, undo_id(said)) == "older_broker"
    second.program = BIN
    second.start()
    cluster.wait_linked()
    undo(second, said)
    assert highest(first) is None and highest(second) is None


@pytest.mark.ci
def test_an_older_broker_that_joins_after_an_undo_is_reported(cluster):
    # Broken if no log says why the new member does not become ready, or if an upgrade does not help.
    [first] = cluster.make(1, args=KEEP)
    import_table(first, [OLD], 200)
    undo(first, import_table(first, [OLD + DAY], 9000))
    [port] = free_ports(1)
    cluster.write_peers([first.port, port])
    second = cluster.add(port, args=KEEP, program=build(RELEASE_0_4)).start(ready=False)
    wait_for(lambda: "too old for a deletion or an undo" in first.stderr(), 30, "the warning")
    upgrade(second)
    wait_for(lambda: highest(second) == 200, 30, "the statistics")


def test_an_undo_gives_no_advice_about_its_own_record_of_units(cluster):
    # Broken if the user is told to clear retained messages that only the import has published.
    [broker] = cluster.make(1, args=KEEP)
    done = broker.cli("delete", "--id", undo_id(import_table(broker, [OLD], "1 kW")))
    assert done.returncode == 0 and "retained" not in done.stderr, done.stderr


@pytest.mark.long
def test_an_undone_import_does_not_return_from_a_backup_without_readings(cluster, tmp_path):
    # Broken if the log gives the import's steps their readings back, and the bare hours around them keep its values.
    first, spare = cluster.make(2, args=KEEP)
    times = range(RECENT, RECENT + 2 * HOUR, 600)
    import_table(first, times, 200)
    wait_for(lambda: highest(spare) == 200, 30, "the readings")
    assert first.http("DELETE", "/topics/meter?messages-only=1").status == 200
    said = import_table(first, [time + 300 for time in times], 9000)
    wait_for(lambda: highest(spare) == 9000, 30, "the import")
    wait_for(lambda: all(b["state"] == "erased" for b in first.http("GET", "/deletions").json()["brokers"]), 30)
    rows(spare)  # commits the statistics
    backup = str(tmp_path / "night.db")
    assert hearsay("backup", "--data", spare.data, "--no-readings", backup).returncode == 0
    undo(first, said)
    restore(spare, backup)
    wait_for(lambda: highest(spare) == 200 and rows(spare) == rows(first), 30, "the undo")


@pytest.mark.long
def test_outdated_hours_pass_to_and_from_the_last_release(cluster, tmp_path):
    # Broken if 0.5.0 cannot open a file with marks, loses them, or cannot exchange rows with a broker that has some.
    [broker] = cluster.make(1, args=KEEP)
    import_table(broker, [OLD, OLD + 60], 200)
    drop_readings(broker, tmp_path)
    import_table(broker, [OLD + 30], 9000)
    upgrade(broker, build(RELEASE_0_5))
    assert highest(broker) == 200
    upgrade(broker)
    assert "outdated" in broker.cli("history", "--topic", "meter", "--field", "power", "--since", "1y").stderr
    assert "outdated" in broker.cli("status").stdout
    older = Versioned(build(RELEASE_0_5), cluster.folder, free_ports(1)[0], broker.port)
    older.args += KEEP
    cluster.brokers.append(older.start())
    wait_for(lambda: highest(older) == 200 and rows(older) == rows(broker), 30, "the rows")
    assert broker.cluster()["statistics"]["outdated_hours"] == 1
