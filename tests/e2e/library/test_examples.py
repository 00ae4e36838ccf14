"""The programs of examples/ in other languages than C, as their readers run them.

test_install.py has those in C, test_client_recipes.py the outbox."""

import os
import shutil
import signal
import subprocess

import pytest

from support.cluster import ROOT, SLOW, clean_env, free_ports, wait_for

EXAMPLES = os.path.join(ROOT, "examples")
ARDUINO = "/usr/share/arduino/hardware/arduino/avr"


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
