"""A broker in a container with little memory."""

import concurrent.futures
import contextlib
import signal
import socket
import subprocess

import pytest

from support.cluster import SLOW, wait_for
from support.disk import MiB, cannot
from support.small_container import SmallContainer


@pytest.fixture
def container(tmp_path):
    small = SmallContainer(tmp_path, 512 * MiB)
    tried = subprocess.run([*small.launcher, "true"], capture_output=True, text=True)
    if tried.returncode != 0:
        cannot(tried.stderr)
    return small


def test_the_tail_follows_the_container_at_the_start_and_at_sighup(cluster, container):
    """Broken if the newest messages alone can fill a small container."""

    def find_largest_tail():
        sizes = []
        for _ in range(12):
            broker.publish("t", bytes(MiB // 2))
            sizes.append(broker.metric("tail_bytes"))
        return max(sizes)

    container.resize(64 * MiB)
    [broker] = cluster.make(1, launcher=container.launcher)
    assert 3 * MiB < find_largest_tail() <= 4 * MiB
    container.resize(32 * MiB)
    broker.signal(signal.SIGHUP)
    wait_for(lambda: broker.metric("memory_limit_bytes") == 32 * MiB, what="the new limit")
    assert find_largest_tail() <= 2 * MiB


@pytest.mark.long
def test_the_largest_messages_and_stalled_readers_fit_into_512_mib(cluster, container):
    """Broken if 32 senders of 16 MiB, each with a subscriber that does not read, exhaust a Raspberry Pi."""
    [broker] = cluster.make(1, launcher=container.launcher)
    topics, body = [f"camera/{number}" for number in range(32)], b"x" * (16 * MiB)
    with contextlib.ExitStack() as readers:
        for topic in topics:
            reader = readers.enter_context(socket.create_connection((broker.ip, broker.port), timeout=10))
            reader.sendall(b'{"type":"subscribe","topic":"%s","ack":true}\n' % topic.encode())
            assert b"subscribed" in reader.recv(4096)
        with concurrent.futures.ThreadPoolExecutor(len(topics)) as senders:
            list(senders.map(lambda topic: broker.publish(topic, body, timeout=120), topics))
        wait_for(lambda: "does not read a large message" in broker.stderr(), what="a stalled reader to be disconnected")
    print(f"the peak was {broker.peak_resident_kib() // 1024} MiB")
    assert SLOW or broker.peak_resident_kib() < 384 * 1024
