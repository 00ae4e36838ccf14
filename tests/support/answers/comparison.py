"""Finds the differences between an answer of the release and today's answer to the same question.

Today's answer may have more keys in any object, which also allows new headers and metrics. Its standard error is free.
Everything else has to be equal: each value and its type, the length and order of each list, and each line of text.
"""

import dataclasses
import itertools
import json
import re
from typing import Any

ABSENT = "(absent)"


@dataclasses.dataclass
class Exchange:
    question: str
    answer: dict
    place: str = ""


@dataclasses.dataclass
class Difference:
    path: str  # such as body.messages[2].topic
    old: Any
    new: Any


@dataclasses.dataclass(frozen=True)
class Correction:
    """Excuses differences from one release.

    `question` is a part of the question's text, and `path` a regular expression for the whole path of the difference.
    `old` and `new` are the two values; leave one out only if it differs from run to run."""

    release: str
    reason: str
    question: str
    path: str
    old: Any = ...
    new: Any = ...

    def excuses(self, question, difference):
        return bool(
            self.question in question
            and re.fullmatch(self.path, difference.path)
            and self.old in (..., difference.old)
            and self.new in (..., difference.new)
        )


def as_object(text):
    """Parses a text that holds a JSON object, such as the state of an alarm. Returns None for anything else."""
    try:
        return json.loads(text) if isinstance(text, str) and text.startswith("{") else None
    except ValueError:
        return None


def align(old, new):
    """Pairs the items of two lists of different lengths. The shorter one is padded where they first differ."""
    same = len(list(itertools.takewhile(lambda pair: not any(find_differences(*pair, "item")), zip(old, new))))
    length = max(len(old), len(new))
    return zip(*(items[:same] + [ABSENT] * (length - len(items)) + items[same:] for items in (old, new)))


def find_differences(old, new, path=""):
    if isinstance(old, dict) and isinstance(new, dict):
        # A new `error` is no addition: that key is how InfluxQL fails.
        for key in [*old, *({"error"} & new.keys() - old.keys())]:
            if path or key != "stderr":
                yield from find_differences(old.get(key, ABSENT), new.get(key, ABSENT), f"{path}.{key}".lstrip("."))
    elif isinstance(old, list) and isinstance(new, list):
        for index, pair in enumerate(zip(old, new) if len(old) == len(new) else align(old, new)):
            yield from find_differences(*pair, f"{path}[{index}]")
    elif old != new and None not in (objects := (as_object(old), as_object(new))) and objects[0] != objects[1]:
        yield from find_differences(*objects, path)
    elif type(old) is not type(new) or old != new:
        yield Difference(path, old, new)


def abridge(value, length):
    text = json.dumps(value, ensure_ascii=False)
    return text if len(text) <= length else text[:length] + "…"


def compare(old_exchanges, new_exchanges, corrections):
    """Returns a text for each answer with a difference that no correction excuses, and for each unused correction."""
    problems, used = [], []
    for old, new in zip(old_exchanges, new_exchanges):
        lines = []
        for difference in find_differences(old.answer, new.answer):
            excuses = [correction for correction in corrections if correction.excuses(old.question, difference)]
            used += excuses
            if not excuses:
                lines.append(f"{difference.path}: {abridge(difference.old, 300)} -> {abridge(difference.new, 300)}")
        if lines:
            answers = [f"release: {abridge(old.answer, 2000)}", f"today:   {abridge(new.answer, 2000)}"]
            problems.append("\n    ".join([f"{old.question} ({old.place})", *lines[:10], *answers]))
    return problems + [f"this correction matches nothing; remove it: {c}" for c in corrections if c not in used]
