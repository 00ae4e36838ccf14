"""The markers that choose tests, and the table of ./test."""

import re
import subprocess

import pytest

from support import releases
from support.cluster import ROOT
from support.documents import source


def test_a_test_may_not_use_what_its_command_does_not_install() -> None:
    # Broken if ./test could pass on a developer's machine and fail on a new one.
    with pytest.raises(pytest.fail.Exception, match="add @pytest.mark.ci"):
        releases.build(releases.PROGRAMS[-1])


def test_each_part_is_scheduled_once() -> None:
    # Broken if a part of ./test is in its table, but never runs.
    script = source("test")
    table, schedule = (re.search(rf"^{name}='(.*?)'", script, re.M | re.S)[1] for name in ("parts", "schedule"))
    parts = sorted(["subject-e2e", "subject-unit", *(line.split()[0] for line in table.strip().splitlines())])
    assert parts == sorted(schedule.replace("|", " ").split()) == sorted(re.findall(r"^part_(\S+)\(\)", script, re.M))


@pytest.mark.parametrize("words", [["--help"], ["quick"], ["all", "nothing"], [""], ["ll"]])
def test_an_unknown_word_shows_the_parts(words: list[str]) -> None:
    # Broken if a mistyped part runs no test, and reports success.
    done = subprocess.run(["./test", *words], cwd=ROOT, capture_output=True, text=True, timeout=60)
    assert done.returncode == 2 and re.search(r"^ +mutants +release +the tests notice", done.stdout, re.M), done
