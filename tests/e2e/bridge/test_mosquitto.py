"""A real Mosquitto beside the broker: bridges, and moving away from it."""
import concurrent.futures
import os
import shutil
import socket
import subprocess

import pytest

from support import cluster as harness
from support.mosquitto import HOME, PROGRAM, Mosquitto
from support.mqtt import V311, Client, packet, properties, text

PASSWD = shutil.which("mosquitto_passwd", path=f"{HOME}/bin:{os.environ['PATH']}")
pytestmark = pytest.mark.skipif(not PROGRAM, reason="there is no mosquitto")


def run_import(broker, *args):
    done = harness.hearsay("import", "--host", broker.ip, "--port", str(broker.port), *args)
    return done.returncode, done.stderr


@pytest.mark.long
def test_retained_messages_are_imported(broker, tmp_path):
    # Broken if somebody who moves to Hearsay lost the states of devices, or got old ones in the place of new ones.
    with Mosquitto(tmp_path, "allow_anonymous true") as old:
        with Client(old) as c:
            c.publish("lamp/1", "on", retain=True,
                      properties=properties("PUBLISH", ContentType="text/plain", UserProperty=("by", "me")))
            for i in range(2, 2000):
                c.publish(f"lamp/{i}", "x" * i, 0, retain=True)
            c.publish("door", "open", retain=True)
            c.publish("door", "not retained")
        broker.publish("door", "closed", headers={"Hearsay-Retain": "1"})
        url = f"mqtt://{old.ip}:{old.port}"
        assert run_import(broker, "--from", url, "-t", "lamp/1") == \
            (0, "hearsay import: 1 retained message copied\n")
        assert run_import(broker, "--from", url) == \
            (0, "hearsay import: 1998 retained messages copied; 2 left out, since their topics have one here "
                "(--replace)\n")
        with Client(broker) as c:
            c.subscribe("#", 1)
            got = {m.topic: m for m in (c.next() for _ in range(2000))}
            assert got["lamp/1"].payload == b"on" and got["lamp/1"].retain
            assert got["lamp/1"].properties.ContentType == "text/plain"
            assert got["lamp/1"].properties.UserProperty == [("by", "me")]
            assert got["lamp/1999"].payload == b"x" * 1999
            assert got["door"].payload == b"closed"
        assert run_import(broker, "--from", url, "-t", "door", "--replace")[0] == 0
        assert broker.http("GET", "/latest/door").body == b"open"
        assert "without DISCONNECT" not in broker.stderr()


def serve_busy_target(listener):
    """Follows the first PUBACK with a long message, and returns the bytes that the client sends after that."""
    conn, _ = listener.accept()
    with conn:
        conn.settimeout(30)
        conn.recv(4096)
        conn.sendall(packet(0x20, b"\0\0\0"))
        packet_id = conn.recv(4096).split(text(b"door"))[1][:2]
        conn.sendall(packet(0x40, packet_id) + packet(0x30, text(b"news") + b"\0" + b"x" * 1_000_000))
        return conn.recv(4096)


def test_an_import_says_goodbye_while_messages_arrive(broker):
    # Broken if the target logs a lost connection because the import still had something to read.
    broker.publish("door", "open", headers={"Hearsay-Retain": "1"})
    with socket.create_server(("127.0.0.1", 0)) as listener, concurrent.futures.ThreadPoolExecutor(1) as pool:
        listener.settimeout(30)
        last_bytes = pool.submit(serve_busy_target, listener)
        done = harness.hearsay("import", "--host", "127.0.0.1", "--port", str(listener.getsockname()[1]),
                               "--from", f"mqtt://{broker.ip}:{broker.port}", "--replace")
        assert (done.returncode, last_bytes.result()) == (0, packet(0xE0)), done.stderr


def test_an_import_that_fails_says_why(broker, tmp_path):
    # Broken if a wrong password or address looked like a broker without retained messages.
    passwords = tmp_path / "passwords"
    subprocess.run([PASSWD, "-c", "-b", passwords, "me", "right"], check=True)
    with Mosquitto(tmp_path, "allow_anonymous false", f"password_file {passwords}") as old:
        url = f"mqtt://{old.ip}:{old.port}"
        code, said = run_import(broker, "--from", url)
        assert code == 5 and "a login is needed: --from-credentials FILE" in said
        login = tmp_path / "login"
        for password, code in (("wrong", 5), ("right", 0)):
            login.write_text(f"me:{password}\n")
            login.chmod(0o600)
            got, said = run_import(broker, "--from", url, "--from-credentials", login)
            assert got == code and ("wrong user name or password" in said) == (code == 5)
    code, said = run_import(broker, "--from", url)
    assert code == 3 and "refused" in said
    code, said = run_import(broker, "--from", f"http://{broker.ip}:1x")
    assert code == 2 and "port" in said


@pytest.mark.long
@pytest.mark.parametrize("version", ["mqttv311", "mqttv50"])
def test_a_bridge_in_both_directions(three, tmp_path, version):
    # Broken if a message went round between the brokers, or one did not cross the bridge.
    a, b, _ = three.brokers
    with Mosquitto(tmp_path, "allow_anonymous true", "connection hearsay", f"address {a.ip}:{a.port}",
                   f"bridge_protocol_version {version}", "topic # both 1", "restart_timeout 1") as old:
        with Client(old, version=V311) as there, Client(b) as here:
            there.subscribe("#", 1)
            here.subscribe("#", 1)
            harness.wait_for(lambda: (there.publish("probe", "x"), a.poll("probe")[0])[1], 20, "the bridge")
            for i in range(50):
                there.publish("old/t", str(i))
                here.publish("new/t", str(i))
            there.publish("state", "on", retain=True)
            there.publish("end", "there")
            here.publish("end", "here")
            for c in (here, there):
                got = []
                while [m.topic for m in got].count("end") < 2:
                    got.append(c.next())
                for topic in ("old/t", "new/t"):
                    assert [m.payload.decode() for m in got if m.topic == topic] == [str(i) for i in range(50)]
        three.wait_equal()
        assert b.http("GET", "/retained/state").json()["messages"][0]["body"] == "on"
        assert len(b.poll("old/t")[0]) == len(b.poll("new/t")[0]) == 50
