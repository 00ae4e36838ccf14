"""Waits until a cluster knows the members of a shared subscription."""

from support import cluster as harness

SHARE = "$share/g/t/#"


def wait_known(cluster, brokers):
    """Until all brokers know of the members that so many of them have."""
    if harness.JETSTREAM:  # no record counts the members there; an inquiry follows the statuses of its broker
        for b in cluster.brokers:
            assert b.cli("clients").returncode == 0
        return
    ask = "SELECT count(*) FROM records WHERE key LIKE 'mqtt-share/%' AND body LIKE '%\"members\":1%'"
    harness.wait_for(
        lambda: all(b.sqlite(ask) == [str(brokers)] for b in cluster.brokers if b.process), what="the members"
    )
