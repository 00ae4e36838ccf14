"""The marker `loopback_only`, on which the tests of bridges, hooks and key sets rely."""

import os
import socket

import pytest


@pytest.mark.loopback_only
def test_a_marked_test_and_its_broker_have_only_loopback(broker):
    ours = os.readlink("/proc/thread-self/ns/net")
    assert os.readlink(f"/proc/{broker.pid}/ns/net") == ours
    with open("/proc/thread-self/net/route") as routes:
        assert routes.readlines()[1:] == []
    assert socket.if_nameindex()[0] == (1, "lo")
