"""The programs of examples/ in other languages than C, as their readers run them.

test_install.py has those in C, test_sse.py the page for browsers."""

import os
import shutil
import signal
import subprocess
import sys

import pytest

from support.cluster import ROOT, SLOW, clean_env, free_ports, wait_for

EXAMPLES = os.path.join(ROOT, "examples")
ARDUINO = "/usr/share/arduino/hardware/arduino/avr"


class Talker:
    """Somebody at the keyboard of a chat."""

    def __init__(self, folder, name, *command):
        self.name, self.output = name, str(folder / name)
        with open(self.output, "w") as f:
            self.process = subprocess.Popen(command, env=clean_env(), text=True, stdin=subprocess.PIPE, stdout=f, stderr=f)

    def say(self, text):
        self.process.stdin.write(f"{text}\n")
        self.process.stdin.flush()

    def read(self):
        with open(self.output) as f:
            return f.read().splitlines()

    def leave(self):
        self.process.stdin.close()
        assert self.process.wait(20) == 0, self.read()


@pytest.mark.long
def test_a_chat_outlives_a_broker(cluster, tmp_path):
    # Broken if what people copy from examples/ loses or repeats a line when it changes brokers.
    brokers = cluster.make(2)
    cluster.wait_linked()
    urls = [b.url() for b in brokers]
    ann = Talker(tmp_path, "ann", sys.executable, f"{EXAMPLES}/chat.py", "ann", *urls)
    wait_for(lambda: ann.read(), 20, "the chat in Python")
    bob = Talker(tmp_path, "bob", "node", f"{EXAMPLES}/chat.mjs", "bob", *urls)
    said = ["ann is here", "bob is here"]
    wait_for(lambda: ann.read() == said, 20, "the chat in JavaScript")
    for turn, (who, text) in enumerate([(ann, "hello"), (bob, "it's \"me\" <b>"), (ann, "still there?"), (bob, "yes: ä")]):
        if turn == 2:
            brokers[0].kill()
        who.say(text)
        said.append(f"{who.name}: {text}")
        wait_for(lambda: ann.read() == said and bob.read() == said[1:], 20, f"{said}, not {ann.read()}, {bob.read()}")
    # Nor if a stranger's bytes end the chat, or clear the terminal.
    for body in (b"\xff\x00", b"\x1b[2J"):
        brokers[1].publish("chat", body)
    said += ["(not text)", "?[2J"]
    wait_for(lambda: ann.read() == said and bob.read() == said[1:], 20, f"{said}, not {ann.read()}, {bob.read()}")
    for who in (ann, bob):
        who.leave()


def test_a_sensor_without_a_broker(cluster, tmp_path):
    # Broken if readings are lost while no broker runs, or come in another order.
    [port] = free_ports(1)
    waiting = tmp_path / "waiting"
    waiting.write_text("first\nsecond\n")
    sensor = subprocess.Popen(["sh", f"{EXAMPLES}/sensor.sh", "0.1", str(waiting), f"http://127.0.0.1:{port}"],
                              env=clean_env(), start_new_session=True)
    try:
        wait_for(lambda: len(waiting.read_text().splitlines()) >= 4, 20, "readings that wait")
        broker = cluster.add(port).start()
        wait_for(lambda: len(broker.read_all()) >= 6, 20, "readings at the broker")
    finally:
        os.killpg(sensor.pid, signal.SIGTERM)
        sensor.wait(10)
    found = broker.read_all()
    assert [m["body"] for m in found[:2]] == ["first", "second"]
    assert {m["topic"] for m in found} == {f"sensors/{os.uname().nodename}/load"}
    assert all(float(m["body"]) >= 0 for m in found[2:])


@pytest.mark.long
@pytest.mark.skipif(SLOW, reason="no broker takes part")
def test_a_sketch_is_compiled(tmp_path):
    # Broken if the Arduino's compiler refuses the lamp.
    if not shutil.which("avr-g++") or not os.path.exists(ARDUINO):
        pytest.skip("no compiler for Arduino: tools/setup --long")
    done = subprocess.run(
        ["avr-g++", "-mmcu=atmega328p", "-DF_CPU=16000000L", "-DARDUINO=10819", "-Os", "-std=gnu++11", "-Wall", "-Werror",
         f"-I{ARDUINO}/cores/arduino", f"-I{ARDUINO}/variants/standard", f"-I{ROOT}/tests/e2e/library/arduino",
         "-include", "Arduino.h", "-c", "-x", "c++", f"{EXAMPLES}/lamp/lamp.ino", "-o", str(tmp_path / "lamp.o")],
        capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, done.stderr
