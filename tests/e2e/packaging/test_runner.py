"""The subjects of ./test, and how ./test release resumes."""

import pathlib
import re
import shutil
import subprocess

import pytest

from support.cluster import ROOT
from support.documents import source

pytestmark = pytest.mark.ci

# These functions replace the real parts. Each prints the file of its name, and fails if that file says so.
SMALL_PARTS = """
parts='
    first   test     -  unit   a part that reads no end-to-end test
    second  release  -  tests  a part that reads them'
schedule='second | first'
report() { echo "$1" >>build/ran; sh -c "${MEANWHILE:-}"; cat "build/$1"; grep -q ' 0 failed' "build/$1"; }
part_first() { step report first; }
part_second() { step report second; }
"""


class Tree:
    def __init__(self, path):
        self.path = path
        shutil.copytree(f"{ROOT}/tests/runner", path / "tests/runner")
        self.write("test", source("test").replace("# ---- the run ----", SMALL_PARTS))
        self.write("tools/setup", "#!/bin/sh\n")
        self.write("Makefile", "all:\n")
        self.write("tests/e2e/cluster/__pycache__/compiled", "")
        self.write("build/hearsay", "a program")
        self.write("build/first", "10 passed, 0 failed\n")
        self.write("build/second", "100 passed, 0 failed\n")

    def write(self, name, text):
        (self.path / name).parent.mkdir(parents=True, exist_ok=True)
        (self.path / name).write_text(text)
        (self.path / name).chmod(0o755)

    def run(self, *words, **env):
        """Returns the parts that ran, and the last line."""
        self.write("build/ran", "")
        env["PATH"] = f"{self.path}/bin:/usr/bin:/bin"
        done = subprocess.run(["bash", "test", *words], cwd=self.path, env=env, capture_output=True, text=True)
        assert (done.returncode == 0) == done.stdout.endswith(" 0 failed\n"), done
        return sorted((self.path / "build/ran").read_text().split()), done.stdout.splitlines()[-1]


@pytest.fixture
def tree(tmp_path):
    return Tree(tmp_path)


@pytest.mark.parametrize("counts", ["99 passed, 1 failed", "1 skipped, 0 passed, 0 failed"])
def test_a_release_runs_only_the_parts_that_have_not_passed(tree, counts):
    # Broken if hours of tests are repeated, or if a part that failed or was skipped counts as done.
    tree.write("build/second", counts + "\n")
    assert tree.run("release")[0] == ["first", "second"]
    tree.write("build/second", "100 passed, 0 failed\n")
    assert tree.run("release") == (["second"], "111 passed, 0 failed")
    assert tree.run("release") == ([], "111 passed, 0 failed")


@pytest.mark.parametrize(
    "changed, repeated",
    [
        ("build/hearsay", ["first", "second"]),
        ("src/core/log/queue_test.c", ["first", "second"]),
        ("tests/e2e/http/test_new.py", ["second"]),
        ("sim/whole/mutants/new.patch", []),
    ],
)
def test_a_change_repeats_the_parts_that_read_it(tree, changed, repeated):
    # Broken if a record vouches for another program, or for other tests.
    tree.run("release")
    tree.write(changed, "something else")
    assert tree.run("release")[0] == repeated


def test_other_commands_record_but_never_resume(tree):
    # Broken if a named part does not run, or if its failure leaves the older record in force.
    assert tree.run()[0] == tree.run()[0] == ["first"]
    assert tree.run("release")[0] == ["second"]
    tree.write("build/second", "99 passed, 1 failed\n")
    assert tree.run("release", "second") == (["second"], "100 passed, 1 failed")
    assert tree.run("release")[0] == ["second"]


@pytest.mark.parametrize("env", [{"SEED": "7"}, {"MEANWHILE": "touch edited"}])
def test_a_run_of_other_tests_does_not_count(tree, env):
    # Broken if a selection of tests, or a tree that was edited during the run, passes for the whole part.
    tree.run("release", **env)
    (tree.path / "edited").unlink(missing_ok=True)
    assert tree.run("release")[0] == ["first", "second"]


def test_a_part_that_does_not_run_to_its_end_fails(tree):
    # Broken if a mistake in a part's function hides that part.
    tree.write("test", (tree.path / "test").read_text().replace("step report first", "echo $undefined"))
    assert tree.run("release") == (["second"], "101 passed, 1 failed")


def test_all_parts_run_if_the_priority_cannot_be_set(tree):
    # Broken if `nice ./test` leaves out the unit tests for a user who may not raise a priority.
    tree.write("bin/renice", "#!/bin/sh\nexit 1\n")
    assert tree.run("release") == (["first", "second"], "111 passed, 0 failed")


def test_each_test_has_a_subject():
    # Broken if a new folder of tests is missing from every ./test SUBJECT.
    root = pathlib.Path(ROOT)
    table = re.search(r"^subjects='(.*?)'", source("test"), re.M | re.S)[1]
    names = {line.split()[0] for line in table.strip().splitlines()}
    assert names == {path.parent.name for path in root.glob("tests/e2e/**/test_*.py")}
    assert names >= {path.parent.name for path in root.glob("sim/whole/scenarios/**/*_test.c")}

    def unit_files_of(*subjects):
        script = 'subjects=$0 && . tests/runner/parts.sh && unit_files_of "$@"'
        return set(subprocess.check_output(["bash", "-c", script, table, *subjects], cwd=ROOT, text=True).split())

    files = [path for top in ("src", "sim", "tests", "bench") for path in root.glob(f"{top}/**/*_test.c")]
    assert unit_files_of(*names) == {str(path.relative_to(root)) for path in files}
    assert "src/front/mqtt/flight_test.c" in unit_files_of("mqtt") - unit_files_of("http")
