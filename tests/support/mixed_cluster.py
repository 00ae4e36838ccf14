"""Clusters whose brokers run different releases."""

import pathlib
import subprocess

from support.charts import ON, midnight
from support.cluster import Broker, Cluster, free_ports
from support.releases import build

BRIEF = ["--retention", "1s"]
RELEASE_0_3, RELEASE_0_4, RELEASE_0_5 = "8c1487a7", "08899128", "cae38b3d"


class Versioned(Broker):
    """A broker of some binary, that finds others by --join alone."""

    def __init__(self, binary, folder, port, join=None):
        super().__init__(folder, port, args=["--join", f"127.0.0.1:{join}"] if join else [])
        self.binary = binary

    def command(self):
        return [self.binary, *super().command()[1:]]


def add_old(cluster: Cluster, port: int) -> Versioned:
    broker = Versioned(build("8c1487a7"), cluster.folder, port)
    broker.args = ON
    cluster.brokers.append(broker)
    return broker


def import_year(broker: Versioned, topic: str) -> None:
    """Uses the broker's own version of the command."""
    path = pathlib.Path(broker.folder, "year.csv")
    path.write_text("time,value\n" + "".join(f"{midnight(day)},{day}\n" for day in range(5, 365)))
    command = ["import", "--port", str(broker.port), "--history", "--topic", topic, str(path)]
    subprocess.run([broker.binary, *command], check=True, capture_output=True, timeout=60)


def group(cluster, *binaries):
    """A broker of each binary; those behind the first join it."""
    ports = free_ports(len(binaries))
    for binary, port in zip(binaries, ports):
        join = ports[0] if port != ports[0] else None
        cluster.brokers.append(Versioned(binary, cluster.folder, port, join).start())
    cluster.wait_linked()
    return cluster.brokers
