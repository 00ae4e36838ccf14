"""Starts a broker from a configuration file, and tries its listeners."""

from pathlib import Path
from types import SimpleNamespace

from support.cluster import wait_for
from support.raw import Closed
from support.rights import MqttClient


def start(cluster, config="", **options):
    Path(cluster.folder, "hearsay.conf").write_text(config)
    broker = cluster.add(3000, args=["--config", "hearsay.conf"], **options)
    broker.ip = broker.host
    broker.start()
    return broker


def at(port, host="127.0.0.1"):
    return SimpleNamespace(host=host, ip=host, port=port)


def wait_for_line(broker, *words):
    wait_for(lambda: any(all(word in line for word in words) for line in broker.stderr().splitlines()), what=str(words))


def may_connect(place, login=None):
    with MqttClient(place, login, "") as client:
        try:
            return bool(client.connect())
        except Closed:
            return False
