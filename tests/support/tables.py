"""Tables that name a test for each rule of a standard: tests/mqtt/statements.tsv and http_rules.tsv."""
import os
import re

from support import cluster as harness


def read_table(path):
    """Its rows without the head."""
    with open(path) as f:
        return [line.rstrip("\n").split("\t") for line in f][1:]


def check_shown_by(rule, shown_by, dialogues=()):
    """It is "FILE::TEST", "FILE TEST" for unit tests, "dialogue NAME", or "- REASON"."""
    where, _, name = re.split(r"( |::)", shown_by, maxsplit=1)
    if where == "dialogue":
        assert name in dialogues, (rule, name)
    elif where == "-":
        assert name, rule
    else:
        with open(os.path.join(harness.ROOT, where)) as f:
            assert re.search(rf"^(def )?{name}\(", f.read(), re.M), (rule, shown_by)
