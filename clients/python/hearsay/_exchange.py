"""One request with its answer, and the idle connections that later requests reuse."""

from time import monotonic
from typing import NamedTuple

from ._errors import GroupRemoved, HearsayError, closed_error
from ._http import Answer
from ._routes import Route
from ._runtime import Link, Scope
from ._wire import Line

FORM, JSON, NDJSON = "application/x-www-form-urlencoded", "application/json", "application/x-ndjson"
IDLE_LINKS_MAX = 16
IDLE_S_MAX = 5  # a firewall may forget an older connection without telling either side


class Call(NamedTuple):
    method: str
    path: str
    body: bytes | None = b""  # None: the request stays open, and write() adds to it
    type: str = FORM
    accept: str = JSON
    wait_s: float = 0  # how long a healthy broker may stay silent


class Stale(HearsayError):
    """A connection that was idle has ended without an answer. That says nothing about the broker."""


class Pool:
    def __init__(self) -> None:
        self._idle: list[tuple[Link, float]] = []
        self.is_closed = False

    def take(self) -> Link | None:
        if self._idle and monotonic() - self._idle[-1][1] > IDLE_S_MAX:
            self.clear()
        return self._idle.pop()[0] if self._idle else None

    def put(self, link: Link) -> None:
        if self.is_closed or len(self._idle) >= IDLE_LINKS_MAX:
            link.close()
        else:
            self._idle.append((link, monotonic()))

    def clear(self) -> None:
        while self._idle:
            self._idle.pop()[0].close()


class Exchange:
    def __init__(self, link: Link, scope: Scope, pool: Pool | None = None, was_idle: bool = False) -> None:
        self.link, self._scope, self._pool, self._was_idle = link, scope, pool, was_idle
        self._is_open = False
        scope.wakers[self] = link.abort

    def begin(self, route: Route, call: Call, login: str = "") -> "Exchange":
        self.answer = Answer(has_body=call.method != "HEAD")
        head = f"{call.method} {route.prefix}{call.path} HTTP/1.1\r\n{route.fields}Accept: {call.accept}\r\n"
        if login:
            head += f"Authorization: {login}\r\n"
        if call.body is None:
            self._is_open = True
            head += f"Content-Type: {call.type}\r\nTransfer-Encoding: chunked\r\n"
        elif call.method == "POST":
            head += f"Content-Type: {call.type}\r\nContent-Length: {len(call.body)}\r\n"
        self.link.write(f"{head}\r\n".encode() + (call.body or b""))
        return self

    def write(self, data: bytes) -> None:
        """Adds to an open request."""
        self._was_idle = True
        self.link.write(b"%x\r\n%b\r\n" % (len(data), data))

    async def read_status(self, timeout_s: float) -> int:
        """Returns the status, or 0 if the head is late. The answer must have no lines yet."""
        deadline = monotonic() + timeout_s
        while not self.answer.status and (data := await self.link.read(deadline - monotonic())) is not None:
            self.answer.feed(data)
        return self.answer.status

    async def read(self, timeout_s: float) -> list[Line] | None:
        """Returns the next lines, [] at the end, or None if no byte arrives in time. A refusal raises an error."""
        answer = self.answer
        lines: list[Line] = []
        try:
            while not (answer.is_done or lines or self._scope.is_closed):
                if (data := await self.link.read(timeout_s)) is None:
                    return None
                lines = answer.feed(data)
                self._was_idle = False
        except HearsayError as error:
            self._scope.check()
            if self._was_idle and self._pool:
                self._pool.clear()
                raise Stale(error.code, error.message) from error
            raise
        if self._scope.is_closed:
            raise closed_error()
        if answer.status >= 300:
            raise decode_refusal(lines[0] if lines else {}, answer.status)
        return lines

    def is_reusable(self) -> bool:
        answer = self.answer
        return answer.is_done and answer.keeps_connection and answer.status < 300 and not self._is_open

    def close(self) -> None:
        if self._scope.wakers.pop(self, None) is None:
            return
        if self._pool and self.is_reusable() and not self._scope.is_closed:
            self._pool.put(self.link)
        else:
            self.link.close()


def decode_refusal(problem: Line, status: int) -> HearsayError:
    match problem:
        case {"code": str(code), "detail": str(detail)}:
            return (GroupRemoved if problem.get("removed") else HearsayError)(code, detail, status)
    return HearsayError("http_error", f"status {status} from a proxy or another server", status)
