#!/usr/bin/env python3
"""Receives the batches of a hook, and stores each message as a row in SQLite.  See docs/reference/HOOKS.md.

usage: hook_to_sqlite.py PORT SECRET_FILE DATABASE
"""

import base64
import hmac
import json
import sqlite3
import sys
import time
from http.server import BaseHTTPRequestHandler, HTTPServer

port, secret_file, database = sys.argv[1:]
with open(secret_file) as f:
    key = base64.b64decode(f.readline().strip().removeprefix("whsec_"))
db = sqlite3.connect(database)
db.execute("CREATE TABLE IF NOT EXISTS readings (id TEXT PRIMARY KEY, time TEXT, topic TEXT, value NUMERIC)")


def is_signed(headers, body):
    """Checks the signature as Standard Webhooks specifies.  The timestamp keeps old requests from being replayed."""
    timestamp = headers.get("webhook-timestamp", "")
    if not timestamp.isdecimal() or abs(time.time() - int(timestamp)) > 300:
        return False
    signed = f"{headers.get('webhook-id')}.{timestamp}.".encode() + body
    expected = b"v1," + base64.b64encode(hmac.digest(key, signed, "sha256"))
    return any(hmac.compare_digest(expected, one) for one in headers.get("webhook-signature", "").encode().split())


class Handler(BaseHTTPRequestHandler):
    timeout = 10

    def do_POST(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if not is_signed(self.headers, body):
            self.send_error(401)
            return
        messages = [json.loads(line) for line in body.splitlines()]
        # A message may come twice, so its id is the key.  The answer has to wait for the commit.
        with db:
            db.executemany("INSERT OR IGNORE INTO readings VALUES (?, ?, ?, ?)",
                           [(m["id"], m["time"], m["topic"], m.get("body")) for m in messages])
        self.send_response(204)
        self.end_headers()


HTTPServer(("127.0.0.1", int(port)), Handler).serve_forever()
