#!/usr/bin/env python3
"""Publishes the rows of the table `outbox` in shop.db. docs/guides/RECIPES.md creates the table.

usage: python3 outbox.py BROKER...      such as http://127.0.0.1:3000 http://127.0.0.1:3001
"""
import sqlite3
import sys
import time

import hearsay

db = sqlite3.connect("shop.db")
with hearsay.Client(sys.argv[1:]) as client:
    while True:
        for number, topic, body in db.execute("SELECT id, topic, body FROM outbox ORDER BY id").fetchall():
            # After a crash between these two steps, the key tells the broker that the publish is a repeat.
            client.publish(topic, body, key=f"shop-{number}")
            with db:
                db.execute("DELETE FROM outbox WHERE id = ?", [number])
        time.sleep(0.2)
