"""`hearsay init` sets up a broker that requires a login. The tests use the real ports, in a network of their own."""
import json
import os
import re
import subprocess
import types

import pytest

from support import groups, npm
from support.clocks import DAY, Machine
from support.cluster import BIN, clean_env, hearsay, wait_for
from support.mqtt import V311, Client
from support.terminal import Terminal
from support.translation import start_broker

pytestmark = pytest.mark.loopback_only
MQTT = types.SimpleNamespace(ip="127.0.0.1", port=1883)


def test_the_printed_commands_work(cluster, tmp_path):
    # Broken if the new broker is open, a secret is readable by others, or a suggested command fails.
    folder = tmp_path / "my broker"
    done = hearsay("init", "--dir", folder, "--host", "127.0.0.2", "--tls", env={"HEARSAY_ENGINE": "jetstream"})
    assert done.returncode == 0 and "hearsay init --for programs" in done.stderr, done.stderr
    assert {"listen = 1883", "require-login = yes", "mqtt-queue-qos0 = no",
            "retention-bytes = 25%", "readings = 10y"} <= set((folder / "hearsay.conf").read_text().split("\n"))
    assert not [name for name in ("cluster.key", "admin.secret", "tls/ca.key") if (folder / name).stat().st_mode & 0o077]
    enter, start, *others = [line.strip() for line in done.stdout.split("\n") if line.startswith("  ")]
    assert start == "hearsay broker --config hearsay.conf &"
    broker = start_broker(cluster, folder)
    pasted = subprocess.run(["bash", "-ec", "\n".join([f'hearsay() {{ "{BIN}" "$@"; }}', enter, *others])],
                            env=clean_env(), capture_output=True, text=True, timeout=60)
    assert pasted.returncode == 0, pasted.stderr
    will = {"topic": "$SYS/broker/connection/old/state", "payload": "0"}  # as a Mosquitto bridge has
    with Client(MQTT, version=V311, login=("lamp", pasted.stdout.split()[-1]), will=will) as lamp:
        assert lamp.code == 0
    assert broker.http("POST", "/topics/t", "x").status == 401
    status = hearsay("status", "--host", "127.0.0.2", "--port", "8883", "--cafile", "tls/ca.crt", "--credentials",
                     "admin.secret", "--json", cwd=folder)
    assert len(json.loads(status.stdout)["members"]) == 1 and "warning" not in broker.stderr()


def test_nothing_is_overwritten(tmp_path):
    # Broken if an existing name is replaced or followed, or a failure leaves half a broker behind.
    for name in ("hearsay.conf", "cluster.key", "admin.secret", "data", "tls"):
        (tmp_path / name).symlink_to("elsewhere")
        done = hearsay("init", "--tls", cwd=tmp_path)
        assert done.returncode == 1 and f"{name}' exists" in done.stderr and os.listdir(tmp_path) == [name]
        (tmp_path / name).unlink()
    for options in (("--host", "a\nrequire-login = no"), ("--host", "0.0.0.0"), ("--admin", "../a"), ("--port", "0"),
                    ("--admin", "anonymous"), ("--from-mosquitto", "old.conf", "--tls"), ("--alias", "a"),
                    ("--from-mosquitto", "old.conf", "--mqtt-port", "1"), ("--service", "--dir", "a"), ("--service", "--container"),
                    ("--add-tls", "--port", "1"), ("--for", "devices"), ("--for", ""), ("--add-tls", "--for", "programs"),
                    ("--tls", "--alias", "a,b")):
        assert hearsay("init", *options, cwd=tmp_path).returncode == 2 and not os.listdir(tmp_path)


def test_a_broker_for_programs_and_its_twin(cluster, tmp_path):
    # Broken if either broker keeps statistics or lacks a setting, or if a variable chooses these settings.
    wanted = {"statistics = 0", "retention = 30d", "topic-retention = 30d", "protect-groups = yes"}
    plain = hearsay("init", "--dry-run", env={"HEARSAY_FOR": "programs"})
    assert not wanted & set(plain.stdout.split("\n")) and "--for" not in plain.stdout
    first, second = tmp_path / "first", tmp_path / "second"
    done = hearsay("init", "--for", "programs", "--dir", first)
    assert (done.returncode, done.stderr) == (0, "") and "device" not in done.stdout
    broker = start_broker(cluster, first)
    assert hearsay("join", "--dir", second, stdin=hearsay("invite", "localhost:3100", cwd=first).stdout).returncode == 0
    for folder in first, second:
        text = (folder / "hearsay.conf").read_text()
        assert wanted <= set(text.split("\n")) and "\nreadings" not in text
    assert not (first / "data/statistics.db").exists() and "warning" not in broker.stderr()


def test_a_broker_for_programs_forgets_only_expired_results(cluster, tmp_path):
    # Broken if the topic of an expired result stays, or an unexpired value or an unfinished job goes with it.
    assert hearsay("init", "--for", "programs", cwd=tmp_path).returncode == 0
    text = re.sub(r"(require-login|cluster-key|data) = .*", "", (tmp_path / "hearsay.conf").read_text())
    (tmp_path / "open.conf").write_text(text)
    clock = Machine(tmp_path)
    broker = cluster.add(3000, args=["--config", str(tmp_path / "open.conf"), "--sync-interval", "0"], env=clock.env).start()
    groups.make(broker, topic="jobs/%23")
    for topic, expiry in (("results/old", "1d"), ("results/young", "90d"), ("config", None)):
        broker.publish(topic, "x", headers={"Hearsay-Retain": "1", **({"Hearsay-Expire": expiry} if expiry else {})})
    clock.sleep(2 * DAY)
    wait_for(lambda: broker.sqlite("SELECT count(*) FROM standing") == ["2"], 30, "the result to be erased")
    broker.publish("jobs/1", "waits for 29 days")
    clock.sleep(29 * DAY)
    wait_for(lambda: b"results/old" not in broker.http("GET", "/topics").body, 30, "the topic to end")
    assert {m["topic"] for m in broker.http("GET", "/retained/%23").json()["messages"]} == {"results/young", "config"}
    assert [job["topic"] for job in groups.take(broker)] == ["jobs/1"]


def test_questions_at_a_terminal(tmp_path):
    # Broken if an answer is ignored, a wrong one is accepted, or Ctrl-D sets up a broker.
    terminal = Terminal("init", "--dir", tmp_path, "--host", "localhost")
    assert "address" not in terminal.wait("TLS? [no] ")
    terminal.type("\4")
    assert terminal.end() == 2 and not os.listdir(tmp_path)
    terminal = Terminal("init", "--dir", tmp_path)
    for question, answer in (("[localhost] ", "mqtt://pi"), ("[localhost] ", "pi.test"), ("[no] ", "Y"), ("[admin] ", "")):
        terminal.wait(question)
        terminal.type(answer + "\n")
    terminal.wait("Devices connect to pi.test")
    assert terminal.end() == 0 and (tmp_path / "tls/pi.test.crt").exists() and (tmp_path / "admin.secret").exists()


@pytest.fixture(scope="module", autouse=True)
def node_red(request):
    """Without root, only an automatic fixture runs outside the test's network, where npm can reach its registry."""
    is_needed = any(item.name == "test_node_red" for item in request.session.items)
    return is_needed and os.path.join(npm.install("node_red"), "node_modules", "node-red", "red.js")


def echo_flow(version):
    """A flow that answers on red/VERSION/out, and keeps its state on red/VERSION/state."""
    root, broker = f"red/{version}", f"broker{version}"
    return [{"id": broker, "type": "mqtt-broker", "broker": "127.0.0.1", "port": 1883, "protocolVersion": version,
             "autoConnect": True, "cleansession": True, "keepalive": 60,
             "birthTopic": f"{root}/state", "birthPayload": "online", "birthQos": "1", "birthRetain": "true",
             "willTopic": f"{root}/state", "willPayload": "offline", "willQos": "1", "willRetain": "true"},
            {"id": f"in{version}", "type": "mqtt in", "z": "tab", "x": 1, "y": 1, "broker": broker, "topic": "red/in/+",
             "qos": "2", "datatype": "utf8", "wires": [[f"out{version}"]]},
            {"id": f"out{version}", "type": "mqtt out", "z": "tab", "x": 2, "y": 1, "broker": broker,
             "topic": f"{root}/out", "qos": "2", "retain": "false", "wires": []}]


@pytest.mark.long
def test_node_red(node_red, cluster, tmp_path):
    # Broken if Node-RED, with MQTT 3.1.1 or 5.0, cannot log in, receive, publish or leave its will.
    assert hearsay("init", cwd=tmp_path).returncode == 0
    start_broker(cluster, tmp_path)
    added = hearsay("user", "add", "red", "--publish", "red/#", "--subscribe", "red/#", "--data", "data", cwd=tmp_path)
    login = {"user": "red", "password": added.stdout.strip()}
    (tmp_path / "flows.json").write_text(json.dumps([{"id": "tab", "type": "tab"}, *echo_flow(4), *echo_flow(5)]))
    (tmp_path / "flows_cred.json").write_text(json.dumps({"broker4": login, "broker5": login}))
    (tmp_path / "settings.js").write_text("module.exports = " + json.dumps({
        "flowFile": "flows.json", "credentialSecret": False, "httpAdminRoot": False, "httpNodeRoot": False,
        "telemetry": {"enabled": False}, "externalModules": {"palette": {"allowInstall": False}}}))
    with Client(MQTT, version=V311, login=("admin", (tmp_path / "admin.secret").read_text().strip())) as admin:
        def expect(**bodies):
            wanted = sorted((f"red/{version}/{end}", body) for version in (4, 5) for end, body in bodies.items())
            assert sorted((m.topic, m.payload.decode()) for m in [admin.next(90) for _ in wanted]) == wanted

        admin.subscribe([("red/4/#", 2), ("red/5/#", 2)])
        admin.publish("red/in/a", "retained", retain=True)
        process = subprocess.Popen(["node", node_red, "--userDir", tmp_path], stdin=subprocess.DEVNULL)
        try:
            expect(state="online", out="retained")
            admin.publish("red/in/b", "21 °C", 2)
            expect(out="21 °C")
        finally:
            process.kill()
            process.wait()
        expect(state="offline")
