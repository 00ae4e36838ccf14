"""What a client has read and written, so that its next message comes after all of that at any broker.

Each reader and each queue of publishes notes its newest cursor. The next publish passes them on as `after`, and its
receipt's cursor then covers them. A line has room for one cursor, so several are merged; src/codec/cursor.h has the format.
"""

import base64
import zlib
from collections.abc import Collection
from time import monotonic
from typing import NamedTuple, Self

SOURCES_MAX = 16
# A reader's cursors keep naming the messages of a lost broker, and each publish would wait a second for them.
MUTE_S = 30


class Cursor(NamedTuple):
    prefix: bytes  # the version and the cluster
    stamp: int
    marks: dict[bytes, int]

    @classmethod
    def decode(cls, text: str) -> Self | None:
        """Returns None for a format that this client does not know."""
        at = 5

        def take_number() -> int:
            nonlocal at
            number = shift = 0
            while True:
                number, shift, at = number | (data[at] & 0x7F) << shift, shift + 7, at + 1
                if data[at - 1] < 0x80 or shift > 63:
                    return number

        try:
            data = base64.urlsafe_b64decode(text + "==")
            if data[0] != 1 or zlib.crc32(data[:-4]).to_bytes(4) != data[-4:]:
                return None
            cursor = cls(data[:5], take_number(), {})
            for _ in range(take_number()):
                stream, at = data[at : at + 8], at + 8
                cursor.marks[stream] = take_number()
        except (ValueError, IndexError):
            return None
        return cursor

    def encode(self) -> str:
        data = self.prefix + encode_number(self.stamp) + encode_number(len(self.marks))
        data += b"".join(stream + encode_number(number) for stream, number in sorted(self.marks.items()))
        return base64.urlsafe_b64encode(data + zlib.crc32(data).to_bytes(4)).rstrip(b"=").decode()


def encode_number(number: int) -> bytes:
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + encode_number(number >> 7)


def merge_cursors(texts: Collection[str]) -> str:
    """Returns a cursor that covers all of these. If they cannot be merged, the last one counts."""
    *others, last = texts
    if not others or not (merged := Cursor.decode(last)):
        return last
    for cursor in map(Cursor.decode, others):
        if cursor and cursor.prefix == merged.prefix:
            merged = merged._replace(stamp=max(merged.stamp, cursor.stamp))
            for stream, number in cursor.marks.items():
                merged.marks[stream] = max(number, merged.marks.get(stream, 0))
    return merged.encode()


class Causality:
    def __init__(self) -> None:
        self.written: dict[object, str] = {}  # by queue
        self._read: dict[object, str] = {}  # by reader
        self._muted = (-1, 0.0)  # at this broker, and until this time, the readers' cursors are left out

    def note_read(self, reader: object, cursor: str) -> None:
        self._read[reader] = cursor
        if len(self._read) > SOURCES_MAX:
            self._read = {object(): merge_cursors(self._read.values())}

    def has_only(self, queue: object) -> bool:
        """Returns True if the last receipt of this queue covers everything."""
        return not self._read and len(self.written) == 1 and queue in self.written

    def collect(self, index: int, covered_queue: object) -> dict[object, str]:
        """Returns the cursors for the next publish at this broker."""
        cursors = self.written.copy()
        cursors.pop(covered_queue, None)
        if self._read and (index != self._muted[0] or monotonic() > self._muted[1]):
            cursors.update(self._read)
        return cursors

    def forget(self, cursors: dict[object, str]) -> None:
        for noted in self.written, self._read:
            for source, cursor in cursors.items():
                if noted.get(source) is cursor:
                    del noted[source]

    def mute_readers(self, index: int) -> None:
        self._muted = (index, monotonic() + MUTE_S)

    def unmute_readers(self) -> None:
        self._muted = (-1, 0.0)
