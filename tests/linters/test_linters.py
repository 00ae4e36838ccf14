"""Each check of tools/lint and tools/format notices a planted mistake, in a small tree that has only the checks."""

import os
import pathlib
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
CHECKS = """tools/lint tools/format tools/lint-exempt tools/linters
    .clang-format .clang-tidy .prettierrc eslint.config.mjs pyproject.toml""".split()
PYTHON, NODE = "#!/usr/bin/python3\n", "#!/usr/bin/env node\n"

# These names are exempt. Both files have no types, a type error and a bad layout.
OLD_FILES = {
    "src/page/words.js": "export function twice( n ) { var unused = (1).length; return 2*n }\n",
    "bench/kit.py": "def twice( n ): return 2*n\nwrong: int = ''\n",
}


@pytest.fixture(scope="module")
def npm_folder(tmp_path_factory):
    return tmp_path_factory.mktemp("linters")


@pytest.fixture
def tree(tmp_path, npm_folder):
    subprocess.run(["cp", "-r", "--parents", *CHECKS, tmp_path], cwd=ROOT, check=True)
    (tmp_path / "build").mkdir()
    (tmp_path / "build/linters").symlink_to(npm_folder)
    for name, text in OLD_FILES.items():
        write(tmp_path / name, text)
    return tmp_path


def write(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755 if text.startswith("#!") else 0o644)


def run(tree, *command, **variables):
    env = {**os.environ, "BUILD": "build", **variables}
    done = subprocess.run(command, cwd=tree, env=env, capture_output=True, text=True, timeout=300)
    return done.returncode, done.stdout + done.stderr


MISTAKES = {
    "src/page/loose.js": ("export const isHome = location.hash == document.title;\n", "eqeqeq"),
    "src/page/untyped.js": ("export const half = n => n / 2;\n", "TS7006"),
    "src/page/misused.js": ('import {twice} from "./words.js";\ntwice(1).trim();\n', "TS2339"),
    "examples/nullable.mjs": ("process.env.HOME.trim();\n", "TS18048"),
    "tests/node-program": (NODE + "misspelt();\n", "no-undef"),
    "tests/unused.py": ("import os\n", "imported but unused"),
    "tools/untyped": (PYTHON + "def half(n):\n    return n / 2\n", "no-untyped-def"),
    "examples/mistyped.py": ('count: int = "1"\n', "[assignment]"),
    "tools/unquoted": ("#!/bin/sh -e\nls $1\n", "SC2086"),
}


@pytest.mark.parametrize("name", MISTAKES)
def test_a_mistake_in_a_new_file_fails(tree, name):
    """Broken when a linter or type checker misses a kind of file, or its failure is lost."""
    text, complaint = MISTAKES[name]
    write(tree / name, text)
    status, output = run(tree, "tools/lint", name)
    assert status == 1 and complaint in output, output


def test_a_mistake_among_clean_c_files_fails_each_time(tree):
    """Broken when a batch of files hides the mistake of one, or marks that file as clean."""
    write(tree / "src/a.c", "int size(void) { return sizeof(sizeof(int)); }\n")
    write(tree / "src/b.c", "int count;\n")
    for _ in range(2):
        status, output = run(tree, "tools/lint", "src", LINT="quick")
        assert status == 1 and "bugprone-sizeof-expression" in output, output


LAYOUTS = {
    "src/new.c": ("int  n;\n", "int n;\n"),
    "src/page/new.js": ("alert( 'a' )\n", 'alert("a");\n'),
    "tests/node-program": (NODE + "f( 1 )\n", NODE + "f(1);\n"),
    "bench/new": (PYTHON + "print( 'a' )\n", PYTHON + 'print("a")\n'),
    "tools/new.sh": ("echo   a\n", "echo a\n"),
}


@pytest.mark.parametrize("name", LAYOUTS)
def test_a_bad_layout_fails_and_is_corrected(tree, name):
    """Broken when a formatter misses a language, or --check changes a file."""
    before, after = LAYOUTS[name]
    write(tree / name, before)
    status, output = run(tree, "tools/format", "--check", name)
    assert status == 1 and name in output and (tree / name).read_text() == before, output
    assert run(tree, "tools/format", name) == (0, "")
    assert (tree / name).read_text() == after


def test_old_files_and_tests_need_no_types(tree):
    """Broken when the errors of an exempt file count against a new file that imports it."""
    write(tree / "src/page/new.js", 'import {twice} from "./words.js";\nalert(twice(1));\n')
    write(tree / "bench/new", PYTHON + "import kit\n\nprint(kit.twice(1))\n")
    write(tree / "tests/new.mjs", "export const half = n => n / 2;\n")
    write(tree / "tests/new.py", "def half(n):\n    return n / 2\n")
    assert run(tree, "tools/lint", "src", "bench", "tests") == (0, "")
    assert run(tree, "tools/format", "--check") == (0, "")


@pytest.mark.parametrize(
    "script, programs",
    [("lint", "clang-tidy-22 shellcheck pyflakes3 mypy node"), ("format", "clang-format black shfmt")],
)
def test_a_missing_program_fails(tree, script, programs):
    """Broken when a check passes because its program is not installed."""
    (tree / "build/dirname").symlink_to(shutil.which("dirname"))
    status, output = run(tree, f"tools/{script}", PATH=str(tree / "build"))
    assert status == 1 and f"not installed: {programs}" in output and "tools/setup" in output, output


def test_a_mistake_in_a_workflow_fails(tmp_path):
    """Broken when the failure of actionlint is lost."""
    write(tmp_path / "ci.yml", (ROOT / ".github/workflows/ci.yml").read_text().replace("fetch-depth", "fetch-dept"))
    status, output = run(ROOT, "tools/lint-workflows", tmp_path / "ci.yml")
    assert status == 1 and 'input "fetch-dept" is not defined' in output, output
