"""Calls the client for Python as support/remote_clients.py says. usage: driver.py blocking|asyncio SERVER"""

import asyncio
import collections
import dataclasses
import functools
import json
import ssl
import sys
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import hearsay

form, server = sys.argv[1:]
clients, tasks = {}, collections.defaultdict(list)


def encode(value):
    if isinstance(value, bytes):
        return {"hex": value.hex()}
    return dataclasses.asdict(value) if dataclasses.is_dataclass(value) else str(value)


def decode(value):
    if "callback" in value:
        return functools.partial(post, value["callback"])
    if "tls" in value:
        value["tls"] = ssl.create_default_context(cafile=value["tls"])
    if "topic" in value and "body" in value:
        return hearsay.Draft(**value)
    return bytes.fromhex(value["hex"]) if "hex" in value else value


def post(path, *args):
    with urllib.request.urlopen(f"{server}/{path}", json.dumps(args, default=encode).encode()) as response:
        answer = json.load(response, object_hook=decode)
    if "error" in answer:
        raise getattr(hearsay, answer["error"], Exception)(answer["message"])
    return answer["value"]


def perform_blocking(client, verb, args, options, emit):
    result = getattr(clients[client], verb)(*args, **options)
    if verb not in ("follow", "watch"):
        return list(result) if verb in ("read", "jobs") else result
    for item in result:
        emit(item)


async def perform_async(client, verb, args, options, emit):
    if verb == "close":
        cancelled = [task for task in tasks[client] if task.cancel()]
        await asyncio.gather(*cancelled, return_exceptions=True)
        return await clients[client].aclose()
    tasks[client].append(asyncio.current_task())
    args = [functools.partial(asyncio.to_thread, arg) if callable(arg) else arg for arg in args]
    limit_s = options.pop("cancel_after", None)
    result = getattr(clients[client], verb)(*args, **options)
    if verb in ("read", "jobs"):
        return [message async for message in result]
    if verb not in ("follow", "watch"):
        async with asyncio.timeout(limit_s):
            return await result
    async for item in result:
        emit(item)


async def run(finish, fail, **call):
    try:
        if call["verb"] == "open":
            kind = hearsay.Client if form == "blocking" else hearsay.AsyncClient
            clients[call["client"]] = kind(*call["args"], **call["options"])
            finish(None)
        else:
            finish(await (asyncio.to_thread(perform_blocking, **call) if form == "blocking" else perform_async(**call)))
    except asyncio.CancelledError:
        finish(None)
    except Exception as error:
        fail(type(error).__name__, str(error), getattr(error, "code", None), getattr(error, "unconfirmed", []))


async def main():
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(64))
    async with asyncio.TaskGroup() as group:
        while True:
            if command := await asyncio.to_thread(post, form):
                group.create_task(run(**command))


asyncio.run(main())
