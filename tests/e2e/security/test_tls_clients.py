"""Node and Chromium log in over TLS: MQTT.js, fetch and EventSource, while the broker gets new certificates."""
import base64
import hashlib
import os
import shutil
import signal
import ssl
import subprocess
import urllib.parse

import pytest

from support import npm
from support.browser import Browser
from support.certificates import sign
from support.cluster import free_ports, hearsay, wait_for
from support.foreign_clients import Command
from support.users import add, digest

IP = "127.0.0.1"


def secret(name):
    return f"{name}-0123456789abcdef"


def fingerprint(cert):
    """Of its public key: by that, Chromium is told to trust a certificate."""
    key = subprocess.run(["openssl", "x509", "-in", cert, "-noout", "-pubkey"], check=True, capture_output=True).stdout
    der = subprocess.run(["openssl", "pkey", "-pubin", "-outform", "der"], input=key, check=True, capture_output=True).stdout
    return base64.b64encode(hashlib.sha256(der).digest()).decode()


@pytest.fixture
def keys(tmp_path):
    """A folder with the certificate of the broker, and two for later."""
    folder = str(tmp_path / "keys")
    made = hearsay("tls", "init", "--host", IP, "--dir", folder)
    assert made.returncode == 0, made.stderr
    for name in ("second", "third"):
        sign(folder, name, f"IP:{IP}")
    return folder


@pytest.fixture
def browser(keys):
    trusted = ",".join(fingerprint(f"{keys}/{name}.crt") for name in (IP, "second", "third"))
    b = Browser(npm.install("mqtt_clients"), f"--ignore-certificate-errors-spki-list={trusted}")
    yield b
    b.close()


@pytest.mark.long
def test_new_certificates_while_clients_publish(cluster, keys, browser, monkeypatch):
    # Broken if a program in Node or a web page cannot log in over TLS, or a renewal costs one its connection.
    broker = cluster.add(free_ports(1)[0], args=["--tls-cert", f"{keys}/{IP}.crt", "--tls-key", f"{keys}/{IP}.key", "--tls-required",
                                                "yes", "--cors", browser.origin]).start()
    for name in ("node", "page"):
        add(broker, name, hash=digest(secret(name)), publish=["%u/#"], subscribe=["%u/#"])
    add(broker, "anonymous")
    monkeypatch.setenv("NODE_EXTRA_CA_CERTS", f"{keys}/ca.crt")

    def words(name):
        return [name, f"{IP}:{broker.port}", name, secret(name)]
    node = Command("node", os.path.join(npm.install("mqtt_clients"), "secured.js"), *words("node"))
    browser.open("secured.html?" + urllib.parse.quote(" ".join(words("page"))))
    said = {"node": node.lines, "page": browser.lines["page"]}
    ways = [("node", "wss"), ("node", "mqtts"), ("node", "https"), ("page", "wss"), ("page", "https")]

    def count(name, way):
        return max((int(line.split()[1]) for line in said[name] if line.startswith(way + " ")), default=-1)

    def go_on():
        """Everybody publishes fifty more, and reads them."""
        wanted = {(name, kind + way): count(name, kind + way) + 50 for name, way in ways for kind in ("", "read-")}

        def are_there():
            lost = {name: [line for line in lines if line.startswith("lost")] for name, lines in said.items()}
            assert not any(lost.values()), lost
            return all(count(*each) >= least for each, least in wanted.items())
        wait_for(are_there, 60, f"more messages; there are {said}")

    def shown():
        return ssl.get_server_certificate((IP, broker.port))
    try:
        go_on()
        for name in ("second", "third"):
            for kind in ("crt", "key"):
                shutil.copy(f"{keys}/{name}.{kind}", f"{keys}/{IP}.{kind}")
            broker.signal(signal.SIGHUP)
            with open(f"{keys}/{name}.crt") as f:
                wanted = f.read().strip()
            wait_for(lambda wanted=wanted: shown().strip() == wanted, what="the new certificate")
            go_on()
    finally:
        node.kill()
