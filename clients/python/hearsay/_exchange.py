"""One HTTP request, whose answer is read as lines of JSON.

The request runs in a task of its own. httpx uses anyio, whose version 3 cancels the current task for its own purposes,
and may swallow a real cancellation. In the caller's task, that would break asyncio.timeout() and Ctrl-C.
"""

import asyncio
import json
from contextlib import aclosing

import httpx

from ._errors import HearsayError, closed_error, describe
from ._wire import Line


class Exchange:
    def __init__(self, http: httpx.AsyncClient, request: httpx.Request) -> None:
        self._http = http
        self._results: asyncio.Queue[list[Line] | Exception] = asyncio.Queue(maxsize=2)
        self._task = asyncio.create_task(self._run(request))

    async def read(self) -> list[Line]:
        """Returns the next lines, or [] at the end."""
        result = await self._results.get()
        if isinstance(result, list):
            return result
        if self._http.is_closed:
            raise closed_error()
        if isinstance(result, HearsayError):
            raise result
        raise HearsayError("unavailable", describe(result)) from result

    def close(self) -> None:
        if self._task.cancel():
            self._task.get_loop().call_later(0.1, self.close)

    async def _run(self, request: httpx.Request) -> None:
        try:
            async with aclosing(await self._http.send(request, stream=True)) as response:
                if not response.is_success:
                    raise await read_refusal(response)
                await self._read_lines(response)
            await self._results.put([])
        except Exception as error:  # httpx lets some errors of ssl and anyio through
            await self._results.put(error)

    async def _read_lines(self, response: httpx.Response) -> None:
        """Response.aiter_lines() would also split a line at a U+2028 in its body."""
        unfinished = bytearray()
        async for piece in response.aiter_bytes():
            unfinished += piece
            if b"\n" in piece:
                *lines, unfinished = unfinished.split(b"\n")
                await self._results.put([json.loads(line.decode()) for line in lines])
        if unfinished:
            await self._results.put([json.loads(unfinished)])


async def read_refusal(response: httpx.Response) -> HearsayError:
    status = response.status_code
    is_problem = response.headers.get("Content-Type", "").startswith("application/problem+json")
    if not is_problem or response.request.method == "HEAD":
        return HearsayError("http_error", f"status {status} from a proxy or another server", status)
    problem = json.loads(await response.aread())
    return HearsayError(problem["code"], problem["detail"], status)
