#!/usr/bin/env python3
"""Prints a topic's readings from statistics.db as JSON lines.  See docs/internals/BLOCKS.md.

usage: read_blocks.py DATABASE TOPIC

It prints the blocks as they are stored.  Unlike the broker, it does not merge blocks that overlap,
and does not leave out readings that have expired or that an import has replaced.
"""

import io
import json
import sqlite3
import struct
import sys
import zlib
from collections.abc import Iterator
from contextlib import closing
from itertools import accumulate
from pathlib import Path

DECIMAL, INTEGER, BOOLEAN, TEXT, END, DOUBLE = range(6)
ZEROS, CONSTANT, VALUES = range(3)
QUERY = """SELECT data FROM statistics_blocks b JOIN statistics_series s ON s.id = b.topic
           WHERE s.topic = ? ORDER BY from_ms"""

Value = float | str | None


class Reader(io.BytesIO):
    """Has a method for each element of the format."""

    def varint(self) -> int:
        byte = self.read(1)[0]
        return (byte & 0x7F) | (self.varint() << 7 if byte & 0x80 else 0)

    def signed(self) -> int:
        value = self.varint()
        return (value >> 1) ^ -(value & 1)

    def string(self) -> bytes:
        return self.read(self.varint())

    def chunk(self) -> "Reader":
        saved, stored = self.varint(), self.string()
        return Reader(zlib.decompress(stored, -zlib.MAX_WBITS) if saved else stored)

    def words(self) -> list[str]:
        count, chunk = self.varint(), self.chunk()
        return [chunk.string().decode() for _ in range(count)]

    def column(self, count: int) -> list[int]:
        form = self.varint() if count else ZEROS
        if form < VALUES:
            return [self.signed() if form == CONSTANT else 0] * count
        first, centre, unit = self.signed(), self.signed(), self.varint()
        residuals = self.chunk() if unit else Reader(bytes(count))
        terms = [centre + unit * residuals.signed() for _ in range(count - 1)]
        for _ in range(form - VALUES):
            terms = list(accumulate(terms))
        base = 0 if form == VALUES else first
        return [first] + [(base + term + 2**63) % 2**64 - 2**63 for term in terms]


def read_section(section: Reader) -> dict[int, Value]:
    """Returns the readings of one field by the index of their sample."""
    count = section.varint()
    absences, kinds, scale = section.column(count), section.column(count), section.varint()
    columns = [section.column(kinds.count(kind)) for kind in range(DOUBLE + 1)]
    texts = section.words() if columns[TEXT] else []
    values: dict[int, Iterator[Value]] = {
        DECIMAL: (n / 10.0**scale for n in columns[DECIMAL]),
        INTEGER: iter(columns[INTEGER]),
        BOOLEAN: (bool(n) for n in columns[BOOLEAN]),
        TEXT: (texts[n] for n in columns[TEXT]),
        END: (None for _ in columns[END]),
        DOUBLE: (struct.unpack("d", struct.pack("q", n))[0] for n in columns[DOUBLE]),
    }
    return {i + absences[i]: next(values[kind]) for i, kind in enumerate(kinds)}


def print_block(data: bytes) -> None:
    if data[:1] != b"\x01" or zlib.crc32(data[:-4]) != int.from_bytes(data[-4:], "big"):
        sys.exit("read_blocks.py: a block is damaged, or has a newer format")
    block = Reader(data[1:-4])
    count = block.varint()
    block.column(block.varint())  # the streams
    times, nanoseconds, *_ = [block.column(count) for _ in range(11)]
    samples: list[dict[str, Value]] = [{} for _ in range(count)]
    for field in block.words():
        for index, value in read_section(Reader(block.string())).items():
            samples[index][field] = value
    for ms, ns, readings in zip(times, nanoseconds, samples, strict=True):
        print(json.dumps({"ms": ms, "ns": ns, "readings": readings}))


if __name__ == "__main__":
    try:
        path, topic = sys.argv[1:]
    except ValueError:
        sys.exit(__doc__)
    with closing(sqlite3.connect(f"{Path(path).resolve().as_uri()}?mode=ro", uri=True)) as db:
        # A long read would keep the broker from checkpointing its write-ahead log.
        rows = db.execute(QUERY, (topic,)).fetchall()
    for row in rows:
        print_block(row[0])
