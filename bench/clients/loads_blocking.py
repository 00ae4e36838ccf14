"""The loads of bench/clients/run for the blocking forms of our client and of redis-py."""

import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import redis  # type: ignore[import]
from meter import BODY, CALLERS, CONCURRENCY, ROW, SYSTEM, URL, Meter

import hearsay

meter = Meter()


def repeat(call: Callable[[], object], callers: int) -> None:
    def loop() -> None:
        while not meter.is_done:
            meter.count(call())

    with ThreadPoolExecutor(callers) as pool:
        for caller in [pool.submit(loop) for _ in range(callers)]:
            caller.result()


def load_hearsay(client: hearsay.Client) -> None:
    def handle(job: hearsay.Job) -> None:
        if meter.count(job.body):
            threading.Thread(target=client.close).start()

    if ROW in CALLERS:
        repeat(lambda: client.publish("bench", BODY).id, CALLERS[ROW])
    elif ROW in CONCURRENCY:
        client.work("bench", handle, concurrency=CONCURRENCY[ROW])
    elif ROW == "request":
        threading.Thread(target=client.serve, args=["bench", lambda request: request.body]).start()
        repeat(lambda: client.request("bench", f"{len(meter.bodies):0100}").body, 1)
    else:
        for message in client.follow("bench", cursor="earliest"):
            if meter.count(message.body):
                break


def work_redis(client: redis.Redis, concurrency: int) -> None:
    """One reader takes as many jobs as there are free threads."""
    free = threading.Semaphore(concurrency)

    def handle(id: bytes, fields: dict[bytes, bytes]) -> None:
        meter.count(fields[b"body"])
        client.xack("bench", "bench", id)
        free.release()

    with ThreadPoolExecutor(concurrency) as pool:
        while not meter.is_done:
            count = int(free.acquire())
            while free.acquire(blocking=False):
                count += 1
            [(_, jobs)] = client.xreadgroup("bench", "worker", {"bench": ">"}, count=count, block=2000)
            for job in jobs:
                pool.submit(handle, *job)


def load_redis(client: redis.Redis) -> None:
    last = "0"  # the id of the last message that was read

    def serve() -> None:
        while True:
            [(_, [(id, fields)])] = client.xreadgroup("bench", "server", {"bench": ">"}, count=1, block=0)
            client.xadd(fields[b"reply"], {"body": fields[b"body"]})
            client.xack("bench", "bench", id)

    def request() -> object:
        nonlocal last
        client.xadd("bench", {"body": f"{len(meter.bodies):0100}", "reply": "replies"})
        [(_, [(last, fields)])] = client.xread({"replies": last}, block=0)
        return fields[b"body"]

    if ROW in CALLERS:
        repeat(lambda: client.xadd("bench", {"body": BODY}), CALLERS[ROW])
    elif ROW == "jobs":
        work_redis(client, CONCURRENCY[ROW])
    elif ROW in CONCURRENCY:
        while not meter.is_done:
            [(_, jobs)] = client.xreadgroup("bench", "worker", {"bench": ">"}, count=CONCURRENCY[ROW], block=2000)
            for _, fields in jobs:
                meter.count(fields[b"body"])
            client.xack("bench", "bench", *(id for id, _ in jobs))
    elif ROW == "request":
        threading.Thread(target=serve, daemon=True).start()
        repeat(request, 1)
    else:
        while not meter.is_done:
            [(_, messages)] = client.xread({"bench": last}, count=1000, block=2000)
            for last, fields in messages:
                meter.count(fields[b"body"])


if SYSTEM == "hearsay":
    with hearsay.Client(URL) as ours:
        load_hearsay(ours)
else:
    load_redis(redis.Redis.from_url(URL))
meter.report()
