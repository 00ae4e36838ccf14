"""Two linked brokers whose stored state can be served again and again, by any program.

Their clocks show a fixed date. The brokers are filled at FILLED, and each program starts to serve at ASKED. So no run
meets the end of an hour, and a time tells by itself whether it was stored or belongs to the moment.

The clients return an answer as a dictionary of plain values, with JSON parsed and other text split into lines.
"""

import contextlib
import datetime
import json
import pathlib
import re
import shutil
import sqlite3
import subprocess
import time

from support import mqtt
from support.clocks import Machine
from support.cluster import JsonSocket, clean_env, cluster_key, wait_for
from support.endpoint import Endpoint, head
from support.users import basic

FILLED = int(datetime.datetime.fromisoformat("2030-03-12T10:01:00Z").timestamp())
ASKED = FILLED + 2 * 3600 + 600
PATIENCE_S = 30
PARTIAL_WRITE = b'{"error":"partial write: max-series-per-database limit exceeded: (1000000) dropped=1"}'


def version_of(program):
    text = subprocess.check_output([program, "--version"], env=clean_env(), text=True)
    return re.search(r"\d+\.\d+\.\d+", text)[0]


def secret_of(user):
    return f"{user}-0123456789abcdef"


def parse(text):
    """Returns a JSON document, or else a list of lines, in which JSON objects are parsed."""

    def parse_line(line):
        with contextlib.suppress(ValueError):
            return json.loads(line) if line.startswith("{") else line
        return line

    lines = [parse_line(line) for line in text.splitlines()]
    return lines[0] if len(lines) == 1 and isinstance(lines[0], dict) else lines


class Site:
    def __init__(self, cluster, release):
        self.cluster, self.folder = cluster, pathlib.Path(cluster.folder)
        self.program, self.release = release, version_of(release)
        self.machine = Machine(cluster.folder)
        self.machine.set_clock(FILLED - int(time.time()))
        self.env = {**self.machine.env, "TZ": "UTC"}
        self.endpoint, self.is_office_open = Endpoint(cluster, self.answer_hook), False
        args = ["--config", "hearsay.conf", *cluster_key(cluster)]
        self.a, self.b = self.brokers = cluster.make(2, start=False, args=args, env=self.env)

    def release_has(self, version):
        """Tells whether the older program of the pair has the features of that version."""
        return [*map(int, self.release.split("."))] >= [*map(int, version.split("."))]

    def answer_hook(self, request):
        if request.path.startswith("/office") and not self.is_office_open:
            return 429
        if b"overflow" in request.body:
            start = f"HTTP/1.1 400 X\r\nContent-Length: {len(PARTIAL_WRITE)}\r\n\r\n"
            return [start.encode() + PARTIAL_WRITE]
        return head(400 if b"jammed" in request.body else 200)

    # ---- the stored state

    def start(self, program):
        self.program = program
        for broker in self.brokers:
            if not broker.is_running():
                broker.program = program
                broker.start(ready=False)
        for broker in self.brokers:
            broker.wait_ready(PATIENCE_S)
        self.cluster.wait_linked(PATIENCE_S)
        self.cluster.wait_coordinator(self.b, timeout=PATIENCE_S)

    def stop(self):
        assert [broker.stop() for broker in self.brokers] == [0, 0]

    def save(self):
        self.stop()
        shutil.copytree(self.folder / "hearsay-data", self.folder / "saved")

    def serve_saved(self, program):
        self.stop()
        shutil.rmtree(self.folder / "hearsay-data")
        shutil.copytree(self.folder / "saved", self.folder / "hearsay-data")
        self.machine.sleep(ASKED - int(time.time()) - self.machine.wrong - self.machine.slept)
        self.endpoint.requests.clear()
        self.is_office_open = True

        def runs_all_sections():
            return all(section["state"] != "standby" for section in self.b.cluster()["connectors"])

        # A section stays with the broker that runs it first, and the answers name that broker.
        self.b.program = program
        self.b.start(ready=False).wait_ready(PATIENCE_S)
        wait_for(runs_all_sections, PATIENCE_S, "the second broker to run the sections")
        self.start(program)

    def settle(self):
        """Waits until both brokers have all messages, and have counted them in their statistics."""

        def has_counted(broker):
            return {"state": "ok", "lag": 0, "hole_hours": 0}.items() <= broker.cluster()["statistics"].items()

        self.cluster.wait_equal(PATIENCE_S)
        for broker in self.brokers:
            wait_for(lambda: has_counted(broker), PATIENCE_S, "the statistics")
            self.http(broker, "GET /series?filter=none")  # makes the broker commit them

    def streams(self):
        return {row[0] for broker in self.brokers for row in self.sql(broker, "SELECT stream FROM heads")["rows"]}

    # ---- clients

    def http(self, broker, request, body=None, headers=None, user="ada"):
        method, target = request.split(" ", 1)
        login = basic(user, secret_of(user)) if user else {}
        answer = broker.http(method, target.replace("#", "%23"), body and body.encode(), {**login, **(headers or {})})
        names = re.compile(r"hearsay-.*|content-(type|encoding)|etag|allow|www-authenticate", re.I)
        return {
            "status": answer.status,
            "headers": {name.lower(): value for name, value in answer.headers.items() if names.fullmatch(name)},
            "body": parse(answer.body.decode(errors="backslashreplace")),
        }

    def run(self, broker, line, stdin="", user="ada"):
        """Runs a line of the shell. Variables tell `hearsay` the broker and the login, and $DATA is its folder."""
        env = {**self.env, "PROGRAM": self.program, "DATA": broker.data}
        env |= {"HEARSAY_HOST": broker.host, "HEARSAY_PORT": str(broker.port)}
        env |= {"HEARSAY_USER": user, "HEARSAY_PASSWORD": secret_of(user)} if user else {}
        command = ["bash", "-c", 'hearsay() { "$PROGRAM" "$@"; }; ' + line]
        done = subprocess.run(
            command, input=stdin.encode(), capture_output=True, cwd=self.folder, env=clean_env(env), timeout=90
        )
        stdout, stderr = (text.decode(errors="backslashreplace") for text in (done.stdout, done.stderr))
        return {"exit": done.returncode, "stdout": parse(stdout), "stderr": stderr}

    def sql(self, broker, query, file="broker.db"):
        with contextlib.closing(sqlite3.connect(f"file:{broker.data}/{file}?mode=ro", uri=True)) as db:
            rows = db.execute(query).fetchall()
        return {"rows": [[value.hex() if isinstance(value, bytes) else value for value in row] for row in rows]}

    def json(self, broker, requests, last_message=None, user="ada"):
        """Reads a reply to each request, and then on until the message with that body."""
        with contextlib.closing(JsonSocket(broker.port)) as connection:
            replies = []
            for request in [{"type": "login", "user": user, "password": secret_of(user)}, *requests]:
                connection.send(request)
                replies.append(connection.read(PATIENCE_S))
            while last_message and replies[-1].get("message") != last_message and replies[-1]["type"] != "error":
                replies.append(connection.read(PATIENCE_S))
        return {"replies": replies}

    def connect(self, broker, client_id, version=mqtt.V5, user="ada", **options):
        """Connects an MQTT client whose session outlasts the connection."""
        if version == mqtt.V5:
            options["properties"] = mqtt.properties("CONNECT", SessionExpiryInterval=7 * 86400)
        return mqtt.Client(broker, client_id, version, clean=False, login=(user, secret_of(user)), **options)

    def mqtt(self, broker, client_id, filters=(), version=mqtt.V5, user="ada"):
        """Subscribes, and receives all that comes before a mark, which the client itself publishes."""
        mark, messages = f"marks/{client_id}", []
        with self.connect(broker, client_id, version, user) as client:
            granted = [client.subscribe(topic, 1) for topic in [*filters, mark]]
            client.publish(mark, "end")
            while (message := client.next(PATIENCE_S)).topic != mark:
                properties = message.properties.json() if version == mqtt.V5 else {}
                body = message.payload.decode(errors="backslashreplace")
                flags = {"qos": message.qos, "retain": bool(message.retain)}
                messages.append({"topic": message.topic, "body": body, **flags, **properties})
        return {"session_present": client.flags["session present"], "granted": granted, "messages": messages}
