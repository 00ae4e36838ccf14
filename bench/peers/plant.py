"""The brokers of the row `plant` of bench/peers/run, with TLS, and with a login and a rule for each device.

Mosquitto only forwards the messages. Hearsay also stores them, keeps all their readings, and has ten alarms, each of
which watches one field of all devices. The names of clients, topics and fields are those of mqtt_load.c.
"""

import base64
import contextlib
import hashlib
import json
import secrets
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from support import charts
from support.cluster import BIN, Http, wait_for
from kit import Fault
from servers import MOSQUITTO, Hearsay, Peer

DEVICES, PATIENCE_S = 1000, 600
PASSWORD = secrets.token_hex(16)
LOAD = f"qos=1 publishers={DEVICES} ahead=8 tls=1 json=1 password={PASSWORD}"
FIELDS = ["count", "temperature", "humidity", "pressure", "voltage", "current", "power", "speed", "flow", "level"]
TOPICS = {f"loadp{i}": f"load/site/{i}/state" for i in range(DEVICES)}  # by user
SUBSCRIBER, FILTER = "loads0", "load/site/+/state"


def make_certificate(folder: str) -> str:
    """Returns the path of the certificate and its key, without the ending .crt or .key."""
    subprocess.run([BIN, "tls", "init", "--host", "localhost"], cwd=folder, check=True, capture_output=True)
    return f"{folder}/tls/localhost"


class PlantMosquitto(Peer):
    def __init__(self) -> None:
        super().__init__(MOSQUITTO.name, MOSQUITTO.package, MOSQUITTO.command)

    def config_of(self, _node: int) -> str:
        salt, iterations = secrets.token_bytes(12), 101
        key = hashlib.pbkdf2_hmac("sha512", PASSWORD.encode(), salt, iterations)
        hashed = f"$7${iterations}${base64.b64encode(salt).decode()}${base64.b64encode(key).decode()}"
        passwords, rules, tls = (
            Path(self.folder, "passwords"),
            Path(self.folder, "rules"),
            make_certificate(self.folder),
        )
        passwords.write_text("".join(f"{user}:{hashed}\n" for user in [SUBSCRIBER, *TOPICS]))
        rules.write_text(
            f"user {SUBSCRIBER}\ntopic read {FILTER}\n"
            + "".join(f"user {user}\ntopic write {topic}\n" for user, topic in TOPICS.items())
        )
        access = f"certfile {tls}.crt\nkeyfile {tls}.key\npassword_file {passwords}\nacl_file {rules}"
        return str(MOSQUITTO.config).replace("allow_anonymous true", access)


class PlantHearsay(Hearsay):
    def rules(self, folder: str) -> list[str]:
        path, tls = Path(folder, "plant.ini"), make_certificate(folder)
        path.write_text(
            f"tls-cert = {tls}.crt\ntls-key = {tls}.key\nstatistics = 10y\nreadings = 10y\n"
            + "".join(f"[alarm \"{field}\"]\ntopic = {FILTER}\nwhen = value('{field}') < 0\n" for field in FIELDS)
        )
        return ["--config", str(path)]

    def ask(self, path: str, posted: Any = None) -> Any:
        token = Path(self.broker.data, "local-admin").read_text().split()[1]
        with Http(self.port, timeout=PATIENCE_S) as http:
            answer = http(
                "POST" if posted else "GET", path, posted and json.dumps(posted), {"Authorization": f"Bearer {token}"}
            )
        if answer.status >= 300:
            raise Fault(f"{path}: {answer}")
        return answer.json()

    def wait_for_alarms(self, **wanted: Any) -> None:
        def are_there() -> bool:
            reports = {report["name"]: report for report in self.ask("/cluster")["connectors"]}
            return all(wanted.items() <= reports[field].items() for field in FIELDS)

        wait_for(are_there, PATIENCE_S, f"{wanted} of all alarms")

    @contextlib.contextmanager
    def run(self, nodes: int = 1) -> Iterator["PlantHearsay"]:
        login = {"add": True, "hash": "sha256:" + hashlib.sha256(PASSWORD.encode()).hexdigest()}
        with super().run(nodes):
            for user, topic in TOPICS.items():
                self.ask(f"/users/{user}", {**login, "publish": [topic]})
            self.ask(f"/users/{SUBSCRIBER}", {**login, "subscribe": [FILTER]})
            self.wait_for_alarms(state="up")
            yield self

    def catch_up(self) -> None:
        """Only this last message sets the alarms off, and each alarm reads the log in order."""
        self.ask("/topics/load/site/0/state", dict.fromkeys(FIELDS, -1))
        self.wait_for_alarms(sent=1, removed=0)
        self.ask("/series/load/site/0/state?field=count")  # otherwise the last messages would wait for a timer
        wait_for(lambda: self.ask("/cluster")["statistics"]["lag"] == 0, PATIENCE_S, "the statistics")
        self.ask("/series?filter=none")  # a list makes the statistics commit

    def check(self, message_count: int) -> None:
        counts = dict(
            charts.query(
                charts.path_of(self.broker), "SELECT field, sum(count) FROM statistics WHERE seconds = 300 GROUP BY 1"
            )
        )
        if counts != dict.fromkeys(FIELDS, message_count + 1):
            raise Fault(f"the history should have {message_count + 1} readings of each field, but has {counts}")
        status = self.ask("/cluster")["statistics"]
        if status["missed"] or status["refused"] or not status["readings_bytes"]:
            raise Fault(f"the statistics have not kept all readings: {status}")
