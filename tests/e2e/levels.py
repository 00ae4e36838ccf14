"""Which command runs an end-to-end test. Each test gets its level as a marker, so `pytest -m quick` selects one.

    quick         ./test       the tests that no list names
    ci            .ci/run      those of ci.txt
    long, timed   ./test all   those of long.txt and timed.txt

Each command installs only what its tests need. A test that uses more would still pass on a machine that happens to have
it, so the helpers for the browser, earlier releases and NATS call require().
"""

import fnmatch
import functools
import os

import pytest

HERE = os.path.dirname(os.path.abspath(__file__))
LEVELS = ["quick", "ci", "long", "timed"]  # if several lists name a test, the last level counts

# The level of the running test. Programs that only borrow the helpers may use everything.
current = LEVELS[-1]


@functools.cache
def read_list(name: str) -> list[str]:
    """A line names `file.py` or `file.py::test`, and may have a `*`. With `-` before it, it makes an exception."""
    with open(os.path.join(HERE, name)) as f:
        return [line for text in f if (line := text.split("#")[0].strip())]


def matches(line: str, test: str) -> bool:
    return fnmatch.fnmatchcase(test, line if "::" in line else line + "::*")


@functools.cache
def is_listed(test: str, list_name: str) -> bool:
    lines = [line for line in read_list(list_name) if matches(line.removeprefix("-"), test)]
    return bool(lines) and not any(line.startswith("-") for line in lines)


def name_of(item: pytest.Item) -> str:
    """Returns `file.py::test`, without the parameters."""
    return f"{item.path.name}::{item.name.split('[')[0]}"


def level_of(item: pytest.Item) -> str:
    return next((level for level in reversed(LEVELS[1:]) if is_listed(name_of(item), f"{level}.txt")), LEVELS[0])


def require(level: str, what: str) -> None:
    if LEVELS.index(current) < LEVELS.index(level):
        pytest.fail(f"this test uses {what}, which its command does not install: name it in tests/e2e/{level}.txt")
