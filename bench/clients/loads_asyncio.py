"""The loads of bench/clients/run for the asyncio forms of our client and of redis-py."""

import asyncio
from collections.abc import Awaitable, Callable

from meter import BODY, CALLERS, CONCURRENCY, ROW, SYSTEM, URL, Meter
from redis.asyncio import Redis  # type: ignore[import]

import hearsay

meter = Meter()


async def repeat(call: Callable[[], Awaitable[object]], callers: int) -> None:
    async def loop() -> None:
        while not meter.is_done:
            meter.count(await call())

    await asyncio.gather(*(loop() for _ in range(callers)))


async def load_hearsay(client: hearsay.AsyncClient) -> None:
    async def publish() -> object:
        return (await client.publish("bench", BODY)).id

    async def handle(job: hearsay.Job) -> None:
        if meter.count(job.body):
            worker.cancel()

    async def echo(request: hearsay.Job) -> bytes:
        return request.body

    async def request() -> object:
        return (await client.request("bench", f"{len(meter.bodies):0100}")).body

    if ROW in CALLERS:
        await repeat(publish, CALLERS[ROW])
    elif ROW in CONCURRENCY:
        worker = asyncio.create_task(client.work("bench", handle, concurrency=CONCURRENCY[ROW]))
        await asyncio.wait([worker])
    elif ROW == "request":
        server = asyncio.create_task(client.serve("bench", echo))
        await repeat(request, 1)
        server.cancel()
        await asyncio.wait([server])
    else:
        async for message in client.follow("bench", cursor="earliest"):
            if meter.count(message.body):
                break


async def work_redis(client: Redis, concurrency: int) -> None:
    """One reader takes as many jobs as there are free slots, and starts a task for each."""
    free = asyncio.Semaphore(concurrency)

    async def handle(id: bytes, fields: dict[bytes, bytes]) -> None:
        meter.count(fields[b"body"])
        await client.xack("bench", "bench", id)
        free.release()

    async with asyncio.TaskGroup() as tasks:
        while not meter.is_done:
            count = 0
            while count == 0 or not free.locked():
                count += await free.acquire()
            [(_, jobs)] = await client.xreadgroup("bench", "worker", {"bench": ">"}, count=count, block=2000)
            for job in jobs:
                tasks.create_task(handle(*job))


async def load_redis(client: Redis) -> None:
    last = "0"  # the id of the last message that was read

    async def serve() -> None:
        while not meter.is_done:
            for _, [(id, fields)] in await client.xreadgroup("bench", "server", {"bench": ">"}, count=1, block=500):
                await client.xadd(fields[b"reply"], {"body": fields[b"body"]})
                await client.xack("bench", "bench", id)

    async def request() -> object:
        nonlocal last
        await client.xadd("bench", {"body": f"{len(meter.bodies):0100}", "reply": "replies"})
        [(_, [(last, fields)])] = await client.xread({"replies": last}, block=0)
        return fields[b"body"]

    if ROW in CALLERS:
        await repeat(lambda: client.xadd("bench", {"body": BODY}), CALLERS[ROW])
    elif ROW == "jobs":
        await work_redis(client, CONCURRENCY[ROW])
    elif ROW in CONCURRENCY:
        while not meter.is_done:
            [(_, jobs)] = await client.xreadgroup("bench", "worker", {"bench": ">"}, count=CONCURRENCY[ROW], block=2000)
            for _, fields in jobs:
                meter.count(fields[b"body"])
            await client.xack("bench", "bench", *(id for id, _ in jobs))
    elif ROW == "request":
        await asyncio.gather(serve(), repeat(request, 1))
    else:
        while not meter.is_done:
            [(_, messages)] = await client.xread({"bench": last}, count=1000, block=2000)
            for last, fields in messages:
                meter.count(fields[b"body"])


async def main() -> None:
    if SYSTEM == "hearsay":
        async with hearsay.AsyncClient(URL) as client:
            await load_hearsay(client)
    else:
        await load_redis(Redis.from_url(URL))
    meter.report()


asyncio.run(main())
