"""Decodes an answer of HTTP/1.1 (RFC 9112) from the bytes that it is given.

A publish is one line in an open request, and costs less than any library for HTTP needs to read a head.
"""

import json
import re

from ._errors import HearsayError
from ._wire import Line

HEAD_BYTES_MAX = 64 * 1024
LINE_BYTES_MAX = 256 * 1024 * 1024  # holds the largest message, even if each of its bytes is escaped
STATUS = re.compile(rb"http/1\.([01]) ([1-9]\d\d)\b")
FIELDS = re.compile(rb"\n(content-length|content-type|transfer-encoding|connection):[ \t]*([^\r]*)")
CURSOR = re.compile(rb"\nhearsay-cursor:[ \t]*([\w-]+)", re.IGNORECASE)
ONE_LINE = re.compile(rb"([0-9a-f]{1,4})\r\n(\{.*\n)\r\n")  # a whole chunk
decode_json = json.JSONDecoder().raw_decode


def malformed(part: str) -> HearsayError:
    return HearsayError("unavailable", f"{part} is malformed, so the server is no broker")


class Answer:
    def __init__(self, has_body: bool = True) -> None:
        self.status = 0  # until the head is complete
        self.is_problem = False  # the body is a broker's refusal
        self.is_done = False
        self.keeps_connection = False
        self._head = b""
        self._has_body = has_body
        self._is_chunked = self._is_last_chunk = self._is_between_lines = False
        self._left: int | None = (
            None  # bytes of the body, or of a chunk with its CRLF; None: up to the connection's end
        )
        self._undecoded = b""
        self._unfinished = bytearray()

    @property
    def cursor(self) -> str | None:
        """The cursor of a read that has found no message."""
        match = CURSOR.search(self._head)
        return match[1].decode() if match else None

    def feed(self, data: bytes) -> list[Line]:
        """Returns the JSON objects that these bytes complete. b"" is the end of the connection."""
        if self._is_between_lines and (match := ONE_LINE.fullmatch(data)) and int(match[1], 16) == len(match[2]):
            try:  # a receipt usually arrives like this
                return [decode_json(match[2].decode())[0]]
            except (ValueError, RecursionError):
                raise malformed("the JSON of the answer") from None
        if not data:
            if not self.status or self._left is not None:
                raise HearsayError("unavailable", "the connection was closed before the answer was complete")
            self.is_done, self.keeps_connection = True, False
        if self._undecoded:
            data, self._undecoded = self._undecoded + data, b""
        while not self.status:
            head, separator, rest = data.partition(b"\r\n\r\n")
            if not separator:
                self._keep_undecoded(data)
                return []
            self._decode_head(head.lower())
            self._head, data = head, rest
        if not self._has_body:
            self.is_done = True
            return []
        if self._is_chunked:
            data = self._decode_chunks(data)
        elif self._left is not None:
            self.keeps_connection &= len(data) <= self._left
            data = data[: self._left]
            self._left -= len(data)
            self.is_done = not self._left
        lines = self._decode_lines(data)
        self._is_between_lines = self._is_chunked and not (self._left or self._undecoded or self._unfinished)
        return lines

    def _keep_undecoded(self, data: bytes) -> None:
        if len(data) > HEAD_BYTES_MAX:
            raise malformed("the framing of the answer")
        self._undecoded = data

    def _decode_head(self, head: bytes) -> None:
        if not (match := STATUS.match(head)):
            raise malformed("the status line")
        if (status := int(match[2])) < 200:
            return
        self.status, fields = status, dict(FIELDS.findall(head))
        self.is_problem = fields.get(b"content-type", b"").startswith(b"application/problem+json")
        self.keeps_connection = match[1] == b"1" and b"close" not in fields.get(b"connection", b"")
        if status == 204 or (status >= 300 and not self.is_problem):
            self._has_body = False  # nobody needs a proxy's error page
        if coding := fields.get(b"transfer-encoding"):
            if coding.rstrip() != b"chunked":
                raise malformed("Transfer-Encoding")
            self._is_chunked, self._left = True, 0
        elif length := fields.get(b"content-length"):
            if not length.rstrip().isdigit() or len(length) > 20:
                raise malformed("Content-Length")
            self._left = int(length)

    def _decode_chunks(self, data: bytes) -> bytes:
        pieces, at, end, left = [], 0, len(data), self._left or 0
        while at < end:
            if not left:
                size_end = data.find(b"\r\n", at)
                if size_end < 0:
                    self._keep_undecoded(data[at:])
                    break
                try:
                    left = int(data[at:size_end].partition(b";")[0], 16) + 2
                except ValueError:
                    left = 0
                if left < 2:
                    raise malformed("the size of a chunk")
                at, self._is_last_chunk = size_end + 2, left == 2
            if left > 2:
                pieces.append(data[at : at + left - 2])
            at += left
            left = at - end if at > end else 0
            if self._is_last_chunk and not left:
                self.is_done = True
                self.keeps_connection &= at == end and data.endswith(b"\n")  # otherwise, trailers follow
                break
        self._left = left
        return b"".join(pieces)

    def _decode_lines(self, data: bytes) -> list[Line]:
        end = len(data) if self.is_done else data.rfind(b"\n") + 1
        if not end and not self.is_done:
            self._unfinished += data
            if len(self._unfinished) > LINE_BYTES_MAX:
                raise malformed("a line of the answer")
            return []
        whole = self._unfinished + data[:end] if self._unfinished else data[:end]
        self._unfinished[:] = data[end:]
        try:
            # One call for all lines costs half as much as a call for each.
            lines = decode_json("[" + whole.decode().strip().replace("\n", ",") + "]")[0]
        except (ValueError, RecursionError):
            raise malformed("the JSON of the answer") from None
        for line in lines:
            if type(line) is not dict:
                raise malformed("the JSON of the answer")
        return lines
