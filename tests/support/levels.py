"""The markers that say which command runs an end-to-end test. A test without one is `quick`.

Each command installs only what its tests need. A test that uses more would still pass on a machine that happens to have
it, so the helpers for the browser, earlier releases and NATS call require().
"""

import pytest

COMMANDS = {"quick": "./test", "ci": ".ci/run", "long": "./test all"}
LEVELS = list(COMMANDS)

# The level of the running test. Programs that only borrow the helpers may use everything.
current = LEVELS[-1]


def level_of(item: pytest.Item) -> str:
    found = {marker.name for marker in item.iter_markers() if marker.name in LEVELS}
    if len(found) > 1:
        raise pytest.UsageError(f"{item.nodeid} has the markers {sorted(found)}: mark each test instead of its file")
    return found.pop() if found else LEVELS[0]


def require(level: str, what: str) -> None:
    if LEVELS.index(current) < LEVELS.index(level):
        pytest.fail(f"this test uses {what}, which its command does not install: add @pytest.mark.{level}")
