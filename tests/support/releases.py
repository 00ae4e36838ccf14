"""The programs of the commits in tests/earlier. `python3 -m support.releases` builds them all."""

import fcntl
import os
import subprocess
import tempfile

import pytest

from support import levels
from support.cluster import ROOT, clean_env

KEPT = os.path.join(ROOT, "build", "earlier")

with open(os.path.join(ROOT, "tests", "earlier")) as table:
    ROWS = [line.split() for line in table if line.strip() and not line.startswith("#")]
SCHEMAS = {commit: int(schema) for commit, schema, *_ in ROWS}
PROGRAMS = [commit for commit, _, tried, *_ in ROWS if tried == "program"]
STATISTICS = {row[0]: int(row[3]) for row in ROWS if len(row) > 3}
BLOCKS = {row[0]: int(row[4]) for row in ROWS if len(row) > 4}


def is_in_history(commit: str) -> bool:
    return subprocess.run(["git", "-C", ROOT, "cat-file", "-e", commit + "^{commit}"], capture_output=True).returncode == 0


def build(commit: str) -> str:
    """Returns the program of that commit, which is built once and kept below build/.

    A fresh clone has to build them all, so they are not optimized, which takes a third of the time."""
    levels.require("ci", "an earlier release")
    binary = os.path.join(KEPT, commit, "build", "hearsay")
    if os.path.exists(binary):
        return binary
    if not is_in_history(commit):
        pytest.skip(f"the history that is here lacks {commit}: git fetch --unshallow")
    os.makedirs(KEPT, exist_ok=True)
    with open(os.path.join(KEPT, commit + ".lock"), "w") as lock, tempfile.TemporaryDirectory(dir=KEPT) as folder:
        fcntl.flock(lock, fcntl.LOCK_EX)  # tests that run side by side may want the same program
        if os.path.exists(binary):
            return binary
        tree = subprocess.run(["git", "-C", ROOT, "archive", commit], capture_output=True, check=True).stdout
        subprocess.run(["tar", "x", "-C", folder], input=tree, check=True)
        made = subprocess.run(["make", "-s", f"-j{len(os.sched_getaffinity(0))}", "CFLAGS=-O0 -w", "build/hearsay"], cwd=folder,
                              timeout=900, env=clean_env(), capture_output=True, text=True)
        assert made.returncode == 0, made.stdout + made.stderr
        os.makedirs(os.path.dirname(binary), exist_ok=True)
        os.replace(os.path.join(folder, "build", "hearsay"), binary)
    return binary


def compared_program() -> str:
    """Returns the program whose answers today's has to give: the last release, unless COMPARED_PROGRAM names another."""
    other = os.environ.get("COMPARED_PROGRAM")
    return os.path.abspath(other) if other else build(PROGRAMS[-1])


if __name__ == "__main__":
    for known in filter(is_in_history, SCHEMAS):
        build(known)
