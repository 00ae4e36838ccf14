import os
import sys

import pytest

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

from support import cluster as harness, isolation  # noqa: E402


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    """Puts the test into a network that has nothing but loopback, and ends what it has started."""
    if os.geteuid() != 0:
        pytest.skip("only root can change the root folder and the user")
    for name in [name for name in os.environ if name.lower().endswith("_proxy") or name.startswith("SSL_CERT_")]:
        monkeypatch.delenv(name)
    with isolation.new_network():
        c = harness.Cluster(tmp_path)
        yield c
        assert not c.close()
