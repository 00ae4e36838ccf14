#!/usr/bin/env python3
"""Runs a job every five seconds, once, however many copies of this program run. docs/guides/RECIPES.md explains it.

usage: python3 schedule.py BROKER...      such as http://127.0.0.1:3000 http://127.0.0.1:3001
"""
import asyncio
import sys
import time
from datetime import datetime, timezone

import hearsay

PERIOD_S = 5


async def tick(client: hearsay.AsyncClient) -> None:
    while True:
        due = (time.time() // PERIOD_S + 1) * PERIOD_S
        await asyncio.sleep(due - time.time())
        text = datetime.fromtimestamp(due, timezone.utc).isoformat(timespec="milliseconds")
        try:
            await client.publish("ticks/cleanup", text.replace("+00:00", "Z"))  # as in the recipe for JavaScript
        except hearsay.HearsayError as error:
            print(error, file=sys.stderr)


async def clean_up(job: hearsay.Job) -> None:
    print("cleaning up at", job.text, flush=True)


async def main() -> None:
    async with hearsay.AsyncClient(sys.argv[1:]) as client:

        async def decide(job: hearsay.Job) -> None:
            await client.publish("jobs/cleanup", job.text, key=f"cleanup-{job.text}")

        await asyncio.gather(
            tick(client),
            client.work("cleanup-ticks", decide, topic="ticks/cleanup", start="earliest", ordered_by=2, lease="5s"),
            client.work("cleanup", clean_up, topic="jobs/cleanup", start="earliest"),
        )


asyncio.run(main())
