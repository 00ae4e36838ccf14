"""A client certificate counts only while it is valid: expiry, revocation lists, tickets and open connections."""

import signal
import socket
import ssl

import pytest

from support import mqtt
from support.certificates import Authority
from support.clocks import HOUR, Machine
from support.cluster import free_ports, hearsay, wait_for
from support.users import add

VERSIONS = [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3]
REFUSED = 0  # in the place of an HTTP status: the handshake failed, or the connection ended

# Tickets are valid for two hours, so a certificate has to end sooner to show that they are checked.
SOON_S = HOUR // 2


class Site:
    """A closed broker with the user `lamp`, and the files that it reads."""

    def __init__(self, cluster, folder):
        self.cluster, self.folder, self.broker = cluster, folder, None
        made = hearsay("tls", "init", "--host", "localhost", "--dir", str(folder / "tls"))
        assert made.returncode == 0, made.stderr
        self.authority = Authority(folder / "authority")
        self.ca_file, self.crl_file, self.config = folder / "clients.pem", folder / "lists.pem", folder / "broker.conf"
        self.ca_file.write_text(self.authority.cert.read_text())
        self.configure(f"tls-client-ca = {self.ca_file}")

    def configure(self, *lines):
        own = self.folder / "tls" / "localhost"
        self.config.write_text("\n".join([f"tls-cert = {own}.crt", f"tls-key = {own}.key", *lines, ""]))

    def use_crl(self, text):
        self.crl_file.write_bytes(text if isinstance(text, bytes) else text.encode())
        self.configure(f"tls-client-ca = {self.ca_file}", f"tls-crl = {self.crl_file}")

    def start(self, env=None):
        [self.broker] = self.cluster.make(1, args=["--config", str(self.config)], env=env)
        add(self.broker, "lamp", subscribe=["#"])
        add(self.broker, "anonymous")

    def reload(self, says="the options were reloaded"):
        before = self.broker.stderr().count(says)
        self.broker.signal(signal.SIGHUP)
        wait_for(lambda: self.broker.stderr().count(says) > before, what=says)

    def wait_for_line(self, text):
        wait_for(lambda: text in self.broker.stderr(), what=text)


class Device:
    """A client with a certificate, which resumes its last session whenever it can."""

    def __init__(self, site, cert, version=ssl.TLSVersion.TLSv1_3):
        self.site, self.ticket, self.has_resumed = site, None, False
        self.context = ssl.create_default_context(cafile=site.folder / "tls" / "ca.crt")
        self.context.minimum_version = self.context.maximum_version = version
        self.show(cert)

    def show(self, cert):
        self.context.load_cert_chain(cert, cert.with_suffix(".key"))

    def connect(self):
        plain = socket.create_connection((self.site.broker.ip, self.site.broker.port), 20)
        conn = self.context.wrap_socket(plain, server_hostname="localhost", session=self.ticket)
        self.site.cluster.closers.append(conn.close)
        self.has_resumed = conn.session_reused
        return conn

    def log_in(self):
        try:
            with self.connect() as conn:
                status = ask(conn)
                if status == 200:
                    self.ticket = conn.session
                return status
        except (ssl.SSLError, ConnectionError):
            return REFUSED

    def connect_mqtt(self):
        conn = self.connect()
        conn.sendall(mqtt.packet(0x10, mqtt.text(b"MQTT") + b"\x05\x02\0\0\0" + mqtt.text(b"")))
        connack = conn.recv(4096)
        assert (connack[0], connack[3]) == (0x20, 0)
        return conn


def ask(conn):
    """The status of a request that needs a login."""
    try:
        conn.sendall(b"GET /topics HTTP/1.1\r\nHost: localhost\r\n\r\n")
        return int(conn.recv(65536)[9:12] or REFUSED)
    except (ssl.SSLError, ConnectionError):
        return REFUSED


def read_to_end(conn):
    return b"".join(iter(lambda: conn.recv(4096), b""))


def assert_not_authorized(mqtt_conn):
    disconnect = read_to_end(mqtt_conn)
    assert (disconnect[0], disconnect[2]) == (0xE0, 0x87)


def assert_alive(mqtt_conn):
    mqtt_conn.sendall(mqtt.packet(0xC0))
    assert mqtt_conn.recv(2) == mqtt.packet(0xD0)


@pytest.fixture
def site(cluster, tmp_path):
    return Site(cluster, tmp_path)


# ---- expiry ----


@pytest.mark.parametrize("version", VERSIONS, ids=lambda version: version.name)
def test_a_ticket_ends_with_its_certificate(site, version):
    # Broken if a ticket logs in after its certificate, or an intermediate one, has expired, or if no ticket is resumed.
    machine = Machine(site.folder)
    intermediate = Authority(site.folder / "intermediate", site.authority, SOON_S)
    certs = site.authority.issue(), site.authority.issue(seconds=SOON_S), intermediate.issue()
    site.start(machine.env)
    lasting, *ending = devices = [Device(site, cert, version) for cert in certs]
    for device in devices:
        assert [(device.log_in(), device.has_resumed) for _ in range(3)] == [(200, False), (200, True), (200, True)]
    machine.sleep(SOON_S + 60)
    assert (lasting.log_in(), lasting.has_resumed) == (200, True)
    assert [device.log_in() for device in ending] == [REFUSED, REFUSED]
    site.wait_for_line("certificate has expired")
    ending[0].show(site.authority.issue())
    assert (ending[0].log_in(), ending[0].has_resumed) == (200, False)


def test_a_connection_ends_with_its_certificate(site):
    # Broken if a client keeps its rights beyond the end of its certificate by staying connected.
    machine = Machine(site.folder)
    site.start(machine.env)
    ending, lasting = Device(site, site.authority.issue(seconds=SOON_S)), Device(site, site.authority.issue())
    http, subscriber, other = ending.connect(), ending.connect_mqtt(), lasting.connect_mqtt()
    assert ask(http) == 200
    machine.sleep(SOON_S + 60)
    assert ask(http) in (401, REFUSED)
    assert_not_authorized(subscriber)
    assert_alive(other)


# ---- revocation ----


@pytest.mark.parametrize("where", ["tls-crl", "tls-crl in DER", "tls-client-ca"])
def test_a_revoked_certificate_is_refused(site, where):
    # Broken if a list is ignored, or refuses others, such as the same serial number of an authority of the same name.
    other = Authority(site.folder / "other")
    lost, good, of_other = site.authority.issue(), site.authority.issue(), other.issue()
    site.authority.revoke(lost)
    crl = site.authority.crl()
    site.ca_file.write_text(other.cert.read_text() + site.authority.cert.read_text() + (crl if where == "tls-client-ca" else ""))
    if where != "tls-client-ca":
        site.use_crl(crl)
    if where == "tls-crl in DER":
        site.authority.openssl("crl", "-in", site.crl_file, "-outform", "DER", "-out", "list.der")
        site.use_crl((site.authority.folder / "list.der").read_bytes())
    site.start()
    for version in VERSIONS:
        assert [Device(site, cert, version).log_in() for cert in (lost, good, of_other)] == [REFUSED, 200, 200]
    site.wait_for_line("certificate revoked")


@pytest.mark.ci
@pytest.mark.parametrize("version", VERSIONS, ids=lambda version: version.name)
@pytest.mark.parametrize("change", ["certificate revoked", "intermediate revoked", "authority removed"])
def test_a_reload_takes_a_certificate_back(site, change, version):
    # Broken if a ticket or an open connection outlives the reload that refuses its certificate, or if others suffer.
    root = Authority(site.folder / "root")
    issuer = Authority(site.folder / "issuer", root) if change == "intermediate revoked" else root
    lost = issuer.issue()
    kept = Authority(site.folder / "kept", site.authority).issue()
    site.ca_file.write_text(site.authority.cert.read_text() + root.cert.read_text())
    site.start()
    thief, honest = Device(site, lost, version), Device(site, kept, version)
    assert thief.log_in() == honest.log_in() == 200
    idle, subscriber, other = thief.connect(), thief.connect_mqtt(), honest.connect_mqtt()
    assert thief.has_resumed and honest.has_resumed and ask(idle) == 200
    if change == "authority removed":
        site.ca_file.write_text(site.authority.cert.read_text())
    else:
        root.revoke(lost if issuer is root else issuer.cert)
        site.use_crl(root.crl())
    site.reload()
    assert_not_authorized(subscriber)
    assert read_to_end(idle) == b""
    assert_alive(other)
    assert (thief.log_in(), honest.log_in()) == (REFUSED, 200)


def test_a_reload_without_the_option_ends_logins_by_certificate(site):
    # Broken if a client stays logged in by a certificate that the broker no longer asks for.
    site.start()
    device = Device(site, site.authority.issue())
    assert device.log_in() == 200
    subscriber = device.connect_mqtt()
    site.configure()
    site.reload()
    assert_not_authorized(subscriber)
    assert device.log_in() == 401


def test_a_handshake_that_spans_the_reload(site):
    # Broken if a client escapes a new list by starting its handshake before the reload and finishing it afterwards.
    lost = site.authority.issue()
    site.start()
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    tls = Device(site, lost).context.wrap_bio(incoming, outgoing, server_hostname="localhost")
    with socket.create_connection((site.broker.ip, site.broker.port), 20) as plain:
        def complete(step):
            while True:
                try:
                    return step()
                except ssl.SSLWantReadError:
                    plain.sendall(outgoing.read())
                    received = plain.recv(65536)
                    assert received, "the broker closed the connection without ending TLS"
                    incoming.write(received)
        complete(tls.do_handshake)  # the client's certificate still waits in `outgoing`
        site.authority.revoke(lost)
        site.use_crl(site.authority.crl())
        site.reload()
        tls.write(b"GET /topics HTTP/1.1\r\nHost: localhost\r\n\r\n")
        assert complete(tls.read).startswith(b"HTTP/1.1 401")


def test_an_outdated_list_refuses_the_certificates_of_its_authority(site):
    # Broken if a list that may lack recent revocations admits clients, or if the broker does not say so in time.
    machine = Machine(site.folder)
    other = Authority(site.folder / "other")
    site.ca_file.write_text(site.authority.cert.read_text() + other.cert.read_text())
    site.use_crl(site.authority.crl(SOON_S))
    site.start(machine.env)
    device = Device(site, site.authority.issue())
    assert device.log_in() == 200
    subscriber = device.connect_mqtt()
    site.wait_for_line(f"a revocation list in {site.crl_file} becomes outdated in 0 hours")
    machine.sleep(SOON_S + 60)
    assert device.log_in() == REFUSED
    assert_not_authorized(subscriber)
    site.wait_for_line(f"a revocation list in {site.crl_file} is outdated")
    site.wait_for_line("CRL has expired; replace the outdated revocation list")
    site.broker.restart()
    assert (device.log_in(), Device(site, other.issue()).log_in()) == (REFUSED, 200)
    site.use_crl(site.authority.crl())
    site.reload()
    assert device.log_in() == 200


@pytest.mark.ci
def test_a_bad_list_changes_nothing(site):
    # Broken if a broker starts with a list that it cannot obey, or drops its good list for one at SIGHUP.
    lost, good = site.authority.issue(), site.authority.issue()
    site.authority.revoke(lost)
    crl, authority = site.authority.crl(), site.authority.cert.read_text()
    foreign = Authority(site.folder / "foreign").crl()
    site.use_crl(crl)
    site.start()

    def assert_refused(says):
        done = hearsay("broker", "--config", str(site.config), "--port", str(free_ports(1)[0]), cwd=site.folder)
        assert done.returncode != 0 and says in done.stderr, done.stderr
        site.reload(says)
        assert (Device(site, lost).log_in(), Device(site, good).log_in()) == (REFUSED, 200)

    for text, says in (("", "holds no revocation list"), (authority, "holds no revocation list"),
                       (crl + crl[:100], "is damaged"), (crl + foreign, "is not signed by any authority"),
                       (site.authority.crl(options=["-crlexts", "indirect"]), "is an indirect list"),
                       (crl * 257, "one more than the 256 lists")):
        site.use_crl(text)
        assert_refused(says)
    site.crl_file.unlink()
    assert_refused("tls-crl: cannot read")
    site.configure(f"tls-crl = {site.crl_file}")
    assert_refused("name it with tls-client-ca")
    site.configure(f"tls-client-ca = {site.ca_file}")
    for text, says in ((crl[:100], "tls-client-ca: a certificate or revocation list"), (foreign, "tls-client-ca: the revocation list")):
        site.ca_file.write_text(authority + text)
        assert_refused(says)


def test_a_partial_list_does_not_count_as_a_whole_one(site):
    # Broken if tls-crl-required admits a certificate about which the list says nothing.
    device = Device(site, site.authority.issue())
    site.use_crl(site.authority.crl())
    site.config.write_text(site.config.read_text() + "tls-crl-required = yes\n")
    site.start()
    for kind in ("only_authorities", "one_reason", "other_place", "delta", "unknown", "only_clients"):
        site.crl_file.write_text(site.authority.crl(options=["-crlexts", kind]))
        site.reload()
        assert device.log_in() == (200 if kind == "only_clients" else REFUSED), kind
    site.wait_for_line("is partial: it may lack revoked certificates")
