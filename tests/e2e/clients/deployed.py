"""A worker that stops at SIGTERM as the manual shows, for test_client_deployment.py.

usage: deployed.py blocking|asyncio BROKER OPTIONS STOPS
The group has the name of the form, and a job's body says what the handler does. Before its last run, the worker
sends itself SIGTERM in the middle of a backlog STOPS times, and starts again with a new client.
"""

import asyncio
import itertools
import json
import math
import os
import signal
import sys
import time

import hearsay

form, url, options, stops = sys.argv[1], sys.argv[2], json.loads(sys.argv[3]), int(sys.argv[4])


def say(text):
    os.write(1, f"{text}\n".encode())


def perform(job):
    """Yields the seconds for which the handler has to sleep."""
    say(job.text)
    if (number := next(job_counter)) == stop_at:
        os.kill(os.getpid(), signal.SIGTERM)
    # If the signal is late on a busy machine, this run must not use up the backlog of the others.
    while number > stop_at + 20 and not job.stopping:
        yield 0.02
    if job.text == "outlasts the stop":
        while not job.stopping:
            yield 0.02
        yield 1.5
        say("finished")
    elif job.text == "hangs":
        yield 600
    elif job.text == "has a bug":
        len(None)
    elif job.text.isdigit():
        yield int(job.text) % 3 / 1000


def run_blocking():
    def handle(job):
        for seconds in perform(job):
            time.sleep(seconds)

    client = hearsay.Client(url)
    signal.signal(signal.SIGTERM, lambda *_: client.close())
    client.work(form, handle, **options)


async def run_async():
    async def handle(job):
        for seconds in perform(job):
            await asyncio.sleep(seconds)

    async with hearsay.AsyncClient(url) as client, asyncio.TaskGroup() as tasks:
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, lambda: tasks.create_task(client.drain()))
        await client.work(form, handle, **options)


for stop_at in [*(1 + run * 37 % 120 for run in range(stops)), math.inf]:
    job_counter = itertools.count(1)
    run_blocking() if form == "blocking" else asyncio.run(run_async())
    say("stopped")
