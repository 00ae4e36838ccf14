#!/usr/bin/env python3
"""Publishes a job for quote_worker.py, and waits up to a minute for its result.

usage: python3 quote.py BROKER...      such as http://127.0.0.1:3000 http://127.0.0.1:3001
"""
import asyncio
import sys

import hearsay


async def wait_for_result(client: hearsay.AsyncClient, topic: str) -> hearsay.Message:
    async for update in client.watch(topic):
        if topic in update.values:
            return update.values[topic]
    raise RuntimeError("the client was closed")


async def main() -> None:
    async with hearsay.AsyncClient(sys.argv[1:]) as client:
        receipt = await client.publish("quotes", "tea")
        result = await asyncio.wait_for(wait_for_result(client, f"results/{receipt.id}"), timeout=60)
        print(result.json()["price"])


asyncio.run(main())
