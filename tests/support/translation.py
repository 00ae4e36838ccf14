"""Runs one configuration of Mosquitto in Mosquitto and, after `hearsay init` has translated it, in Hearsay."""

import contextlib
import glob
import subprocess

from support.cluster import BIN, Broker, hearsay, wait_for
from support.mosquitto import HOME, PROGRAM
from support.mosquitto_setups import PASSWORDS

LIBRARIES = {"LD_LIBRARY_PATH": ":".join(glob.glob(f"{HOME}/lib/*"))}
PLUGINS = [path for usr in (HOME, "/usr") for path in glob.glob(f"{usr}/lib/*/mosquitto_dynamic_security.so")]


def start_broker(cluster, folder):
    broker = Broker(folder, 3000)
    broker.command = lambda: [BIN, "broker", "--config", "hearsay.conf"]
    cluster.brokers.append(broker)
    return broker.start()


def write_files(folder, files):
    plugin = (PLUGINS or ["mosquitto_dynamic_security.so"])[0].encode()
    for name, text in files.items():
        data = text if isinstance(text, bytes) else text.encode()
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_bytes(data.replace(b"@", bytes(folder)).replace(b"PLUGIN", plugin))


def translate(folder, conf, files, *options):
    write_files(folder, {"mosquitto.conf": conf, "passwd": PASSWORDS, **files})
    return hearsay("init", "--from-mosquitto", folder / "mosquitto.conf", "--dir", folder / "new", *options)


@contextlib.contextmanager
def run_mosquitto(conf):
    copy, log = conf.with_suffix(".run"), conf.with_suffix(".err")
    copy.write_bytes(b"user root\nlog_dest stderr\n" + conf.read_bytes())
    with open(log, "w") as out:
        process = subprocess.Popen(
            [PROGRAM, "-c", copy], stdin=subprocess.DEVNULL, stdout=out, stderr=out, env=LIBRARIES
        )
    try:
        wait_for(lambda: b" running\n" in log.read_bytes() or process.poll() is not None, what="Mosquitto")
        assert process.poll() is None, log.read_text()
        yield
    finally:
        process.terminate()
        process.wait(10)
