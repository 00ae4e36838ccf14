"""The questions of docs/reference/SQL.md, asked of a broker under load."""

import re
import sqlite3
import statistics
import time

import pytest

from support.cluster import wait_for
from support.documents import questions
from support.load import Load

RATE, WINDOW_S = 10_000, 0.7


def ask(db, seconds=0.0):
    """All of them, again and again for so long; how many rows each gave."""
    began, rows = time.monotonic(), None
    while rows is None or time.monotonic() - began < seconds:
        rows = [len(db.execute(q).fetchall()) for q in questions()]
    return rows


def rate_of(load, while_it):
    began, acked = time.monotonic(), load.acked
    while_it()
    return (load.acked - acked) / (time.monotonic() - began)


@pytest.mark.long
def test_ten_questions_are_answered_under_load(broker, speed_goal):
    # Broken if a question of SQL.md answers nothing, or holds up who publishes.
    assert len(questions()) >= 10
    broker.publish("stocks", "up")
    broker.publish("stocks/a", '{"price": 3}')
    broker.publish("sensors/one", "17", headers={"Hearsay-Retain": "1"})
    load = Load(broker, RATE)
    db = sqlite3.connect(f"file:{broker.db}?mode=ro", uri=True)
    alone, asked = [], []
    wait_for(lambda: load.acked > RATE / 4, 20, "the load to run")
    for _ in range(3):
        alone.append(rate_of(load, lambda: time.sleep(WINDOW_S)))
        asked.append(rate_of(load, lambda: ask(db, WINDOW_S)))
    db.execute("BEGIN")
    ask(db)
    sent = load.sent
    wait_for(lambda: load.acked > sent, 60, "publishes while a reader holds its transaction open")
    db.rollback()
    load.stop()
    rows = dict(zip(questions(), ask(db)))
    empty = [q for q, n in rows.items() if n == 0 and not re.search(r"lag|floor|kind|BETWEEN", q)]
    assert not empty, empty
    first, last, count = db.execute("SELECT min(lsn), max(lsn), count(*) FROM messages").fetchone()
    assert (first, last, count) == (1, load.sent + 3, load.sent + 3)
    assert db.execute("SELECT count(*) FROM log").fetchone()[0] == count
    speed_goal("share of the rate that the questions cost", 1 - statistics.median(asked) / max(statistics.median(alone), 1), 0.2)
