"""Makes certificates, certificate authorities and revocation lists with openssl."""

import datetime
import os
import subprocess

from support.clocks import HOUR

CA_CONFIG = """
[ca]
default_ca = own
[own]
database = index
new_certs_dir = .
serial = serial
default_md = sha256
policy = names
unique_subject = no
certificate = ca.crt
private_key = ca.key
[names]
commonName = supplied
[client]
authorityKeyIdentifier = keyid
[authority]
authorityKeyIdentifier = keyid
subjectKeyIdentifier = hash
basicConstraints = critical,CA:TRUE
[indirect]
issuingDistributionPoint = critical,indirectCRL:TRUE
[only_authorities]
issuingDistributionPoint = critical,onlyCA:TRUE
[only_clients]
issuingDistributionPoint = critical,onlyuser:TRUE
[one_reason]
issuingDistributionPoint = critical,onlysomereasons:keyCompromise
[other_place]
issuingDistributionPoint = critical,fullname:URI:http://ca.invalid/2.crl
[delta]
2.5.29.27 = critical,DER:02:01:01
[unknown]
1.2.3.4 = critical,DER:05:00
"""
NEW_KEY = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]


def moment(seconds_from_now):
    at = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=seconds_from_now)
    return at.strftime("%Y%m%d%H%M%SZ")


class Authority:
    """A certificate authority in a folder.  All roots have the same name, and all count serial numbers from 1."""

    def __init__(self, folder, parent=None, seconds=24 * HOUR):
        self.folder, self.count = folder, 0
        self.cert = folder / "ca.crt"
        folder.mkdir()
        for name, text in (("ca.cnf", CA_CONFIG), ("index", ""), ("serial", "01\n")):
            (folder / name).write_text(text)
        if parent:
            issued = parent.issue("intermediate", seconds, "authority")
            self.cert.write_text(issued.read_text())
            (folder / "ca.key").write_text(issued.with_suffix(".key").read_text())
        else:
            self.openssl("req", "-x509", *NEW_KEY, "-subj", "/CN=root", "-keyout", "ca.key", "-out", "ca.crt")
        self.chain = self.cert.read_text() if parent else ""

    def openssl(self, *args):
        done = subprocess.run(["openssl", *map(str, args)], cwd=self.folder, capture_output=True, text=True, timeout=30)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def issue(self, name="lamp", seconds=24 * HOUR, kind="client"):
        """Returns the file of the certificate and its chain; the key is beside it."""
        self.count += 1
        cert = self.folder / f"issued-{self.count}.crt"
        self.openssl(
            "req", "-new", *NEW_KEY, "-subj", f"/CN={name}", "-keyout", cert.with_suffix(".key"), "-out", "request"
        )
        text = self.openssl(
            "ca",
            "-batch",
            "-notext",
            "-config",
            "ca.cnf",
            "-extensions",
            kind,
            "-in",
            "request",
            "-startdate",
            moment(-HOUR),
            "-enddate",
            moment(seconds),
        )
        cert.write_text(text + self.chain)
        return cert

    def revoke(self, cert):
        self.openssl("ca", "-config", "ca.cnf", "-revoke", cert)

    def crl(self, seconds=24 * HOUR, options=()):
        """A revocation list in PEM format, which becomes outdated after so many seconds."""
        return self.openssl(
            "ca",
            "-config",
            "ca.cnf",
            "-gencrl",
            "-crl_lastupdate",
            moment(-4 * HOUR),
            "-crl_nextupdate",
            moment(seconds),
            *options,
        )


def openssl(*args, **more):
    return subprocess.run(["openssl", *args], capture_output=True, text=True, timeout=30, **more)


def make_cert(folder, name, days=30, key="ec"):
    """A certificate for localhost that signs itself; (its file, that of its key)."""
    cert, its_key = f"{folder}/{name}.crt", f"{folder}/{name}.key"
    kind = {"ec": ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"], "rsa": ["rsa:2048"]}[key]
    done = openssl(
        "req",
        "-x509",
        "-newkey",
        *kind,
        "-nodes",
        "-keyout",
        its_key,
        "-out",
        cert,
        "-days",
        str(days),
        "-subj",
        f"/CN={name}",
        "-addext",
        "subjectAltName=DNS:localhost,IP:127.0.0.1",
    )
    assert done.returncode == 0, done.stderr
    return cert, its_key


def sign(folder, name, alternative="", days=2):
    """A client's certificate from the authority that `hearsay tls init` made; days=-1: it has expired."""
    path = os.path.join(folder, name.replace("/", "_") or "none")
    extra = ["-addext", "subjectAltName=" + alternative] if alternative else []
    subprocess.run(
        [
            "openssl",
            "req",
            "-new",
            "-newkey",
            "ec",
            "-pkeyopt",
            "ec_paramgen_curve:P-256",
            "-nodes",
            "-keyout",
            path + ".key",
            "-out",
            path + ".csr",
            "-subj",
            f"/CN={name}",
            *extra,
        ],
        check=True,
        capture_output=True,
    )
    subprocess.run(
        [
            "openssl",
            "x509",
            "-req",
            "-in",
            path + ".csr",
            "-CA",
            os.path.join(folder, "ca.crt"),
            "-CAkey",
            os.path.join(folder, "ca.key"),
            "-copy_extensions",
            "copy",
            "-days",
            str(days),
            "-out",
            path + ".crt",
        ],
        check=True,
        capture_output=True,
    )
    return ["--cert", path + ".crt", "--key", path + ".key"]
