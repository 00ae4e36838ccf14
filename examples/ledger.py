#!/usr/bin/env python3
"""Books each order from outbox.py exactly once in ledger.db. docs/guides/RECIPES.md creates the tables.

usage: python3 ledger.py BROKER...      such as http://127.0.0.1:3000 http://127.0.0.1:3001
"""
import sqlite3
import sys

import hearsay

db = sqlite3.connect("ledger.db")
[(cursor,)] = db.execute("SELECT cursor FROM progress")


def save_progress(cursor: str) -> None:
    """Without this, the saved cursor would lead to a gap after a quiet time that is longer than the retention."""
    with db:
        db.execute("UPDATE progress SET cursor = ?", [cursor])


with hearsay.Client(sys.argv[1:]) as client:
    for message in client.follow("orders/new", cursor=cursor, on_progress=save_progress):
        with db:
            # A publish that was repeated across a partition arrives twice, with the same key_hash.
            if db.execute("INSERT OR IGNORE INTO seen VALUES (?)", [message.key_hash or message.id]).rowcount:
                db.execute("INSERT INTO sales VALUES (?)", [message.text])
            db.execute("UPDATE progress SET cursor = ?", [message.cursor])
