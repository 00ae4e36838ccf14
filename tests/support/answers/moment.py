"""Masks the parts of an answer that belong to the moment of asking. What the release has stored is never masked."""

import re

from support.answers.site import ASKED
from support.charts import iso

ASKING_S = 900
TIME = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z")
# A cursor names the new streams, too. The questions check cursors by reading on from them.
OPAQUE_KEYS = {"cursor", "hearsay-cursor", "next", "lease_token", "nonce"}
LAMPORT_KEYS = {"lamport", "lamport_timestamp", "hearsay-lamport", "stamp"}


class Moment:
    """Knows the streams that the brokers have begun since they were saved, and the last Lamport time before."""

    def __init__(self, new_streams, saved_lamport):
        self.new_id = re.compile(
            "(" + "|".join(f"{stream % 2**64:016x}" for stream in new_streams) + r")(-\d+(_\w+)?)?"
        )
        self.saved_lamport = saved_lamport

    def mask(self, value, varying="", path=""):
        """`varying` matches the end of the paths of further values to mask."""
        key = path.rpartition(".")[2]
        if varying and re.search(rf"(^|\.)({varying})$", path):
            return "(varies)"
        if isinstance(value, dict):
            if "key_hash" in value and self.new_id.match(value["id"]):  # sections make their keys from ids
                value = {**value, "key_hash": "(opaque)"}
            return {k: self.mask(v, varying, f"{path}.{k}".lstrip(".")) for k, v in value.items()}
        if isinstance(value, list):
            return [self.mask(item, varying, f"{path}[{index}]") for index, item in enumerate(value)]
        if key in OPAQUE_KEYS and value:
            return "(opaque)"
        if key in LAMPORT_KEYS and int(value) > self.saved_lamport:
            return "(later)"
        if not isinstance(value, str):
            return value
        text = self.new_id.sub("(new id)", value)
        return TIME.sub(lambda time: "(now)" if iso(ASKED)[:19] <= time[0] < iso(ASKED + ASKING_S) else time[0], text)
