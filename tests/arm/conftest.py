"""These tests use the harness of tests/support.  `tests/arm/run across` starts them, with the program for armhf as BROKER_BIN."""

import pathlib
import sys

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))

from support import cluster as harness  # noqa: E402


@pytest.fixture
def cluster(tmp_path):
    assert harness.BIN.endswith("armhf/emulated/hearsay"), "start these tests with `tests/arm/run across`"
    brokers = harness.Cluster(tmp_path)
    yield brokers
    assert brokers.close() == []
