#!/usr/bin/env python3
"""Runs the jobs of quote.py, and keeps each result for a day. docs/guides/RECIPES.md explains it.

usage: python3 quote_worker.py BROKER...      such as http://127.0.0.1:3000 http://127.0.0.1:3001
"""
import sys

import hearsay


def quote(job: hearsay.Job) -> None:
    client.publish(f"results/{job.id}", {"item": job.text, "price": 3.5}, retain=True, expire="1d")


with hearsay.Client(sys.argv[1:]) as client:
    client.work("quotes", quote, topic="quotes", start="earliest")
