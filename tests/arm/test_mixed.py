"""Brokers of three architectures share a cluster, and read each other's files."""

import os
import random
import shutil
import subprocess

from support.cluster import ROOT, clean_env, free_ports, wait_for
from support.mqtt import Client, Wire, packet, subscribe

PROGRAMS = [os.path.join(ROOT, "build", folder, "hearsay") for folder in ("", "armhf/emulated", "arm64/emulated")]
# xxHash has other code for each of these lengths, and the last body travels in parts.  Bytes above 127 are negative
# in a char of x86-64, and positive in one of ARM.
BODIES = [random.Random(length).randbytes(length) for length in (1, 7, 100, 200, 5000, 3 << 20)]
TOPIC = "küche/温度"


def run(program, *words):
    done = subprocess.run([program, *words], capture_output=True, text=True, timeout=120, env=clean_env())
    assert done.returncode == 0, done.stderr
    return done.stdout


def read_by_id(broker):
    return {message["id"]: message for message in broker.read_all()}


def begin_session(broker):
    with Wire(broker) as lamp:
        assert lamp.connect(b"lamp", clean=False) == (0, 0)
        lamp.send(subscribe(b"commands/+"))
        assert lamp.read() == (0x90, b"\0\1\1")


def resume_session(broker, command):
    """The session must be there, with this command as its only message."""
    with Wire(broker) as lamp:
        assert lamp.connect(b"lamp", clean=False) == (1, 0)
        _, body = lamp.read()
        assert body.endswith(command)
        lamp.send(packet(0x40, body[-len(command) - 2:-len(command)]), packet(0xC0))
        assert lamp.read() == (0xD0, b"")


def test_a_cluster_of_three_architectures(cluster, tmp_path):
    """Broken if a frame, a digest, a cursor or a moving session depends on the architecture."""
    key, ports = tmp_path / "cluster.key", free_ports(3)
    key.touch(0o600)
    key.write_text(run(PROGRAMS[1], "key"))
    cluster.write_peers(ports)
    brokers = [cluster.add(port, program=program, args=["--cluster-key", str(key)]).start(ready=False)
               for port, program in zip(ports, PROGRAMS)]
    for broker in brokers:
        broker.wait_ready()
    cluster.wait_linked()
    ids = {broker.publish(TOPIC, body, "?acks=all")["id"] for broker in brokers for body in BODIES}

    begin_session(brokers[0])
    for number, (here, there) in enumerate(zip(brokers, brokers[1:] + brokers[:1])):
        _, cursor = here.poll("commands/lamp")
        ids.add(here.publish("commands/lamp", f"command {number}", "?acks=all")["id"])
        assert [message["body"] for message in there.poll("commands/lamp", cursor)[0]] == [f"command {number}"]
        resume_session(there, b"command %d" % number)

    messages = read_by_id(brokers[0])
    assert set(messages) == ids
    for broker in brokers:  # each one gets its whole log back from the two other architectures
        broker.kill()
        shutil.rmtree(broker.data)
        broker.start()
        cluster.wait_equal()
        assert read_by_id(broker) == messages


def test_a_data_folder_moves_after_a_kill(cluster):
    """Broken if the file, its WAL, or the local state in it depends on the architecture that wrote it."""
    [broker] = cluster.make(1, program=PROGRAMS[0])
    secret = run(PROGRAMS[1], "user", "add", "ada", "--role", "admin", "--data", broker.data).strip()
    begin_session(broker)
    for number, program in enumerate(PROGRAMS[1:] + PROGRAMS[:1]):
        for body in BODIES:
            broker.publish(TOPIC, body)
        with Client(broker) as client:
            client.publish("state", f"state {number}", retain=True)
        key = {"Idempotency-Key": f"order-{number}"}
        order = broker.publish("orders", "tea", headers=key)
        broker.publish("later", "wake up", headers={"Hearsay-Delay": "1h"})
        messages, delayed = broker.read_all(), broker.http("GET", "/delayed/later").json()
        broker.kill()
        assert os.path.getsize(broker.db + "-wal") > 0

        broker.program = program
        broker.start()
        assert broker.read_all() == messages
        wait_for(lambda: broker.http("GET", "/delayed/later").json() == delayed, what="the delayed messages")
        assert broker.http("POST", "/topics/orders", "tea", key).json()["id"] == order["id"]
        with Client(broker, login=("ada", secret)) as client:
            client.subscribe("state")
            assert client.next().payload == b"state %d" % number
        broker.publish("commands/lamp", f"command {number}")
        resume_session(broker, b"command %d" % number)
        broker.restart()  # saves the session's position, so that the next kill repeats no command


def test_a_backup_is_verified_and_restored_by_other_architectures(cluster, tmp_path):
    """Broken if the backup of a Raspberry Pi is of no use on a PC, or the other way round."""
    [broker] = cluster.make(1, program=PROGRAMS[0])
    for number, writer in enumerate(PROGRAMS):
        restorer, verifier, backup = PROGRAMS[number - 2], PROGRAMS[number - 1], tmp_path / f"backup-{number}.db"
        for body in BODIES[:-1]:
            broker.publish(TOPIC, body)
        messages = broker.read_all()
        run(writer, "backup", "--data", broker.data, backup)
        run(verifier, "verify", backup)
        assert broker.stop() == 0
        shutil.rmtree(broker.data)
        run(restorer, "restore", "--data", broker.data, backup)
        broker.program = restorer
        assert broker.start().read_all() == messages
