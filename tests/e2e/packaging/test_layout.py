"""The layout of the end-to-end tests: docs/internals/TESTING.md."""

import collections
import pathlib
import re

from support.cluster import ROOT

E2E = pathlib.Path(ROOT, "tests/e2e")


def test_nothing_imports_a_test():
    # Broken if a change to one test can break another file. Shared code belongs in tests/support.
    paths = [path for folder in ("tests/e2e", "tests/support") for path in pathlib.Path(ROOT, folder).rglob("*.py")]
    assert len(paths) > 200
    import_of_test = re.compile(r"^ *(from|import) .*\b(test_\w+|conftest)\b", re.M)
    assert not [path for path in paths if import_of_test.search(path.read_text())]


def test_each_file_has_a_subject_and_a_name_of_its_own():
    # Broken if no subject runs a file, or pytest cannot import two files together.
    paths = list(E2E.rglob("test_*.py"))
    assert not [path for path in paths if path.parent.parent != E2E]
    assert not [name for name, count in collections.Counter(path.name for path in paths).items() if count > 1]
