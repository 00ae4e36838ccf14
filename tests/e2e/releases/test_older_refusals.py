"""A command tells a broker that is too old from one that refuses for another reason, although both give the same code."""

import pytest

from support import releases
from support.cluster import free_ports

pytestmark = pytest.mark.ci
RENAME = ["rename", "a", "b", "--at", "1h"]


@pytest.mark.parametrize(
    "commit, command, advice",
    [
        ("c33cfb6", ["user", "list"], "a release that has no users"),
        ("8c1487a7", ["rename", "--list"], "0.3.0 or older"),
        ("08899128", [*RENAME, "--factor", "2"], "too old for --factor"),
        ("cae38b3d", ["rename", "a", "b", "--same-meter"], "too old for --same-meter"),
    ],
)
def test_an_older_broker_is_named_as_the_reason(cluster, commit, command, advice):
    # Broken if the user saw only that a path or a parameter is unknown.
    old = cluster.add(*free_ports(1), program=releases.build(commit)).start()
    done = old.cli(*command)
    assert done.returncode != 0 and advice in done.stderr, done.stderr


@pytest.mark.parametrize(
    "command, code",
    [
        (["user", "remove", "nobody"], "not_found"),
        (["rename", "--undo", "a"], "not_found"),
        (["rename", "a", "a", "--factor", "2"], "bad_parameter"),
    ],
)
def test_a_current_broker_is_not_called_old(broker, command, code):
    # Broken if a mistake of the user led to the advice to upgrade, or if the check hid the broker's own reason.
    done = broker.cli(*command)
    assert done.stderr.endswith(f"({code})\n") and "upgrade" not in done.stderr, done.stderr
