"""`hearsay tls init` with long names, and with RSA keys for old devices."""

import re
import socket
import ssl
import subprocess

import pytest

from support.certificates import openssl
from support.cluster import BIN, clean_env
from support.disk import cannot
from support.tls import get


def name_of(length, first="a"):
    """A host name with that many characters.  No test looks it up."""
    labels = (first * 59 + ".") * 5
    return labels[:length - len("x.invalid")] + "x.invalid"


def init(folder, *options):
    """Runs it without a network.  Returns the options of the broker command that it prints, and its warnings."""
    if subprocess.run(["unshare", "-rn", "true"], capture_output=True).returncode != 0:
        cannot("no namespaces here; run as root, or allow user namespaces")
    done = subprocess.run(["unshare", "-rn", BIN, "tls", "init", "--dir", folder, *options],
                          capture_output=True, text=True, timeout=60, env=clean_env())
    assert done.returncode == 0, done.stderr
    return list(re.search(r"(--tls-cert) (\S+) (--tls-key) (\S+)", done.stdout).groups()), done.stderr


@pytest.mark.parametrize("length", [64, 65, 253])
def test_a_long_name(tmp_path, length):
    # Broken if a name gets no certificate because it does not fit into a common name or a file name.
    name = name_of(length)
    options, _ = init(tmp_path, "--host", name)
    verified = openssl("verify", "-x509_strict", "-purpose", "sslserver", "-verify_hostname", name,
                       "-CAfile", tmp_path / "ca.crt", options[1])
    assert verified.returncode == 0, verified
    ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(options[1], options[3])


def test_as_many_long_names_as_the_option_takes(tmp_path):
    # Broken if the list of names overflows its buffer, or names are dropped from it.
    names = [name_of(253, first) for first in "abcdefghijklmnopqrstuvwxyz012345"]
    options, _ = init(tmp_path, *(word for name in names for word in ("--host", name)))
    shown = openssl("x509", "-in", options[1], "-noout", "-ext", "subjectAltName").stdout
    assert re.findall(r"DNS:([^,\s]+)", shown) == names


@pytest.mark.ci
def test_rsa_serves_a_device_without_elliptic_curves(cluster, tmp_path):
    # Broken if any key or signature that a device has to check is not RSA.
    options, warnings = init(tmp_path / "tls", "--host", "localhost", "--rsa")
    assert warnings == ""
    for file in (options[1], tmp_path / "tls" / "ca.crt"):
        shown = openssl("x509", "-in", file, "-noout", "-text").stdout
        assert "sha256WithRSAEncryption" in shown and "Algorithm: rsaEncryption" in shown and "2048 bit" in shown
    assert "Key Encipherment" in openssl("x509", "-in", options[1], "-noout", "-text").stdout
    [broker] = cluster.make(1, args=options)
    context = ssl.create_default_context(cafile=tmp_path / "tls" / "ca.crt")
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    context.set_ciphers("AES128-GCM-SHA256")
    with context.wrap_socket(socket.create_connection((broker.ip, broker.port), 20), server_hostname="localhost") as conn:
        assert get(conn, "/topics").startswith(b"HTTP/1.1 200")


def test_rsa_beside_an_authority_with_an_elliptic_curve(tmp_path):
    # Broken if --rsa replaces the authority that clients trust, or silently makes a chain that old devices refuse.
    init(tmp_path, "--host", "one.invalid")
    authority = (tmp_path / "ca.crt").read_text()
    _, warnings = init(tmp_path, "--host", "two.invalid", "--rsa")
    assert "has no RSA key" in warnings and "--dir" in warnings
    assert (tmp_path / "ca.crt").read_text() == authority
