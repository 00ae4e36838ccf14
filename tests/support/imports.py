"""Imports small tables of readings, and undoes or damages them."""

import contextlib
import re
import sqlite3

from support.charts import DAY, ON, import_text, iso, midnight

START = midnight(100)
KEEP = [*ON, "--readings", "10y"]
OLD, RECENT = midnight(100), midnight(3)


def import_values(broker, topic, numbers, step=DAY):
    text = "time,value\n" + "".join(f"{iso(START + i * step)},{n}\n" for i, n in enumerate(numbers))
    return import_text(broker, text, "--topic", topic)


def damage_bytes(path):
    with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as db:
        db.execute("UPDATE statistics_blocks SET data = substr(data, 2) WHERE length(data) > 9000")


def table(times, value, title="power"):
    return f"time,{title}\n" + "".join(f"{iso(at)},{value}\n" for at in times)


def import_table(broker, times, value, title="power"):
    return import_text(broker, table(times, value, title), "--topic", "meter")


def undo_id(said):
    [ids] = re.findall(r"to undo it: hearsay delete .*--id (\S+)", said)
    return ids
