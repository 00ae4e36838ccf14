"""`hearsay init --from-mosquitto`: the translated broker beside Debian's Mosquitto, and files with mistakes."""
import contextlib
import os
import re
import subprocess

import pytest

from support.cluster import hearsay, wait_for
from support.mosquitto import PROGRAM
from support.mosquitto_setups import ACL, CERTIFICATE, DYNAMIC, HUB, LOGIN, PASSWORDS, SETUPS, client, dynamic, role
from support.survey import CERTIFICATES, Caller, Door, Visitor, survey
from support.translation import run_mosquitto, start_broker, translate, write_files

pytestmark = pytest.mark.loopback_only


@pytest.fixture(scope="module")
def certificates(tmp_path_factory):
    folder = tmp_path_factory.mktemp("certs")

    def openssl(words):
        subprocess.run(["openssl", *words.split()], cwd=folder, check=True, capture_output=True)

    for authority in (".", "other"):
        assert hearsay("tls", "init", "--host", "localhost", "--dir", authority, cwd=folder).returncode == 0
    # The authority of `hearsay tls init` allows no intermediate one, so it gets other extensions.
    (folder / "extensions").write_text("basicConstraints=critical,CA:TRUE\n")
    openssl("x509 -in ca.crt -key ca.key -extfile extensions -out ca.crt")
    signed_by = {"forged": ("other/ca", "alice"), "chained": ("middle", "alice"), "site": ("middle", "localhost")}
    for name in ("middle", "site", *CERTIFICATES):
        authority, subject = signed_by.get(name, ("ca", name))
        openssl(f"req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={subject} -keyout {name}.key "
                f"-out {name}.crt -CA {authority}.crt -CAkey {authority}.key "
                f"-addext basicConstraints=CA:{'TRUE' if name == 'middle' else 'FALSE'}"
                + " -addext subjectAltName=DNS:alice" * (name == "sensor"))
    with open(folder / "chained.crt", "a") as chained:
        chained.write((folder / "middle.crt").read_text())
    write_files(folder, {"index": "", "hashed/ca.crt": (folder / "ca.crt").read_text(), "ca.cnf": (
        "[ca]\ndefault_ca=own\n[own]\ncertificate=ca.crt\nprivate_key=ca.key\ndatabase=index\ndefault_md=sha256\n")})
    openssl("ca -config ca.cnf -revoke revoked.crt")
    openssl("ca -config ca.cnf -gencrl -crldays 30 -out crl.pem")
    openssl("rehash hashed")
    write_files(folder, {"hashed/unhashed.crt": (folder / "other/ca.crt").read_text()})
    return folder


def check_differences(old, new, intended):
    assert not list(new - old), "Hearsay allows more than Mosquitto"
    assert not [lost for lost in old - new if not any(explains(lost) for explains in intended.values())]
    assert not [reason for reason, explains in intended.items() if not any(map(explains, old - new))]


@pytest.mark.long
@pytest.mark.skipif(not PROGRAM, reason="there is no mosquitto")
@pytest.mark.parametrize("name", SETUPS)
def test_both_brokers_serve_the_same(name, cluster, tmp_path, certificates, monkeypatch):
    # Broken if Hearsay admits a caller or delivers a message that Mosquitto does not, or does less without a reason.
    setup = SETUPS[name]
    monkeypatch.chdir(tmp_path)
    (tmp_path / "certs").symlink_to(certificates)
    done = translate(tmp_path, setup.conf, {"hub.conf": HUB, **setup.files})
    assert done.returncode == 0, done.stdout + done.stderr
    print(done.stdout)
    far_side = Caller(Door(1999), "alice", "alice-pw", None) if name.startswith("bridge") else None

    def run_hub():
        return run_mosquitto(tmp_path / "hub.conf") if far_side else contextlib.nullcontext()

    with run_hub(), run_mosquitto(tmp_path / "mosquitto.conf"):
        old_callers, old_deliveries = survey(setup.doors, certificates, far_side)
    old_deliveries = {d._replace(topic=setup.renamed.get(d.topic, d.topic)) for d in old_deliveries}
    expected = {d for d in old_deliveries if not any(explains(d) for explains in setup.withheld.values())}
    with run_hub():
        start_broker(cluster, tmp_path / "new")
        callers, deliveries = survey(setup.doors, certificates, far_side, expected)
    assert hearsay("user", "list", "--data", "new/data").returncode == 0
    assert any(d.sender for d in deliveries)
    check_differences(old_callers, callers, setup.refused)
    check_differences({d for d in old_deliveries if {d.sender, d.receiver} <= callers | {None}}, deliveries, setup.withheld)


@pytest.mark.parametrize("certificate, remedy", [("hearsay-admin", "no user with a role"), ("chained", "tls-crl-required")])
def test_certificates_that_gain_nothing(certificate, remedy, cluster, tmp_path, certificates):
    # Broken if a device's certificate makes an administrator, or an intermediate authority gets around the crlfile.
    setup = SETUPS["certificates_as_users"]
    (tmp_path / "certs").symlink_to(certificates)
    assert translate(tmp_path, setup.conf, setup.files).returncode == 0
    broker = start_broker(cluster, tmp_path / "new")
    Visitor(Caller(setup.doors[0], None, None, "alice"), 0, certificates).close()
    with pytest.raises(OSError):
        Visitor(Caller(setup.doors[0], None, None, certificate), 1, certificates)
    wait_for(lambda: remedy in broker.stderr(), what="the refusal")


def test_the_chain_of_the_certificate_stays_whole(tmp_path, certificates):
    # Broken if devices miss the intermediate certificate that Mosquitto took from cafile, at once or after a renewal.
    site, middle, other = ((certificates / f"{name}.crt").read_text() for name in ("site", "middle", "chained"))
    for certfile, fullchain, used in ((site, site + middle, "certs/fullchain.pem"), (site, other, "new/chain.crt"),
                                      (site + middle, "", "certs/site.crt")):
        files = {"certs/site.crt": certfile, "certs/site.key": "", "certs/middle.crt": middle, "certs/fullchain.pem": fullchain}
        said = translate(tmp_path, SETUPS["lets_encrypt"].conf, files, "--dry-run").stdout
        assert f"tls-cert = {tmp_path / used}\n" in said and ("for renewals" in said) == (used == "new/chain.crt")


def test_localhost_with_only_ipv6(tmp_path):
    # Broken if a listener moves to an address at which Mosquitto did not listen.
    said = translate(tmp_path, "listener 1883 localhost\nsocket_domain ipv6\nallow_anonymous true\n", {}, "--dry-run").stdout
    assert re.findall("^address = (.*)", said, re.M) == ["[::1]:1883"]


def test_a_role_without_wildcards_also_limits_later_roles(tmp_path):
    # Broken if a user may read the topics of a filter to which Mosquitto 2.1 refused every subscription.
    roles = [role("narrow") | {"allowwildcardsubs": False}, role("wide", "subscribeLiteral allow home/#")]
    for order, may_read in ((["narrow", "wide"], False), (["wide", "narrow"], True)):
        users = dynamic(["publishClientReceive"], clients=[client("alice", order)], roles=roles)
        done = translate(tmp_path, DYNAMIC, {"dynamic-security.json": users}, "--dry-run")
        assert done.returncode == 0 and ("subscribe home/#" in done.stdout) == may_read


def test_each_directive_has_a_line(tmp_path):
    # Broken if a directive is passed over, a limit is misread, or a secret is shown or left open to other users.
    lines = {"listener 1883": "taken over", "password_file /mosquitto/config/passwd": "taken over",
             "persistence true": "not needed", "max_qos 1": "lacking", "message_size_limit 100": "lacking",
             "persistent_client_expiration 2m": "taken over", "connection ../up\x1b": "taken over",
             "address ::1:1999 localhost": "taken over", "username a:b": "taken over", "password sesame #1": "taken over",
             "topic # both": "taken over", "topic $SYS/# in": "lacking"}
    done = translate(tmp_path, "\n".join(lines), {})
    assert done.returncode == 0, done.stderr
    assert re.findall(r"^(.*?) +mosquitto.conf:\d+: ", done.stdout, re.M) == list(lines.values())
    conf = (tmp_path / "new/hearsay.conf").read_text()
    assert {"mqtt-session-time = 1440h", "max-message = 1024", "url = mqtt://[::1]:1999", "out = #"} <= set(conf.split("\n"))
    assert not re.search("sesame|\x1b", done.stdout + conf)
    [secret] = (tmp_path / "new").glob("bridge-*.secret")
    assert secret.read_text() == "a:b\nsesame #1\n" and secret.stat().st_mode & 0o077 == 0


def test_files_as_editors_save_them(tmp_path):
    # Broken if a byte order mark, line endings or blanks change the translation.
    for setup in (SETUPS["guests_may_read"], SETUPS["dynamic_groups"]):
        plain = translate(tmp_path, setup.conf, setup.files, "--dry-run")
        assert "# user bob\n#     publish " in plain.stdout and not (tmp_path / "new").exists()
        files = {"mosquitto.conf": setup.conf, "passwd": PASSWORDS, **setup.files}
        for ending in ("\r\n", "\r", " \t\n  "):
            saved = {name: "\ufeff" + (text + "\n").replace("\n", ending) for name, text in files.items()}
            assert translate(tmp_path, "", saved, "--dry-run").stdout == plain.stdout


def test_doubtful_files_make_no_broker(tmp_path):
    # Broken if a restriction that was not understood is dropped, or a failure leaves files behind.
    rules = LOGIN + "acl_file @/acl\n"
    no_certificates = dict.fromkeys(("certs/ca.crt", "certs/localhost.crt", "certs/localhost.key"), "BEGIN CERTIFICATE")
    for conf, files, cause in (
            (LOGIN + "acl_flie acl\n", {}, "mosquitto.conf:3: 'acl_flie' is not a known directive"),
            (LOGIN + "acl_file /nowhere/rules\n", {}, "does not exist"),
            (LOGIN + "include_dir /nowhere/conf.d\n", {}, "does not exist"),
            (LOGIN + "allow_anonymous no\n", {}, "true or false"),
            (LOGIN + "password_file @/passwd\n", {}, "twice"),
            (LOGIN + "per_listener_settings true\n", {}, "has to come before"),
            (LOGIN + "auth_plugin go-auth.so\nauth_opt_pg_password sesame\n", {}, "no listener can be taken over"),
            (LOGIN + "clientid_prefixes sesame\n", {}, "without clientid_prefixes"),
            (LOGIN + "bind_interface eth7\n", {}, "without bind_interface"),
            ("listener 1883\n", {}, "admits no anonymous client"),
            ("listener 70000\n", {}, "1 to 65535"),
            (LOGIN.encode("utf-16"), {}, "UTF-16"),
            (LOGIN + "listener 3000\n", {}, "with --port"),
            ("", {}, "it is empty"),
            (ACL, {}, "it is an acl_file"),
            (rules, {"acl": b"user bob\ntopic #\ntopic deny k\xfcche\n"}, "acl:3: "),
            (rules, {"acl": "user hearsay-admin\n"}, "--admin"),
            (DYNAMIC, {"dynamic-security.json": '{"clients": ['}, "not the JSON"),
            (DYNAMIC + "acl_file @/acl\n", {}, "both an acl_file and"),
            (LOGIN + CERTIFICATE, no_certificates, "a broker would not start"),
            (LOGIN + "protocol http_api\n", {}, "neither mqtt nor websockets")):
        done = translate(tmp_path, conf, files)
        said = done.stdout + done.stderr
        assert done.returncode == 1 and cause in said and "sesame" not in said, (conf, said)
        assert not os.path.exists(tmp_path / "new")


def test_a_bridge_gets_the_defaults_of_mosquitto(tmp_path):
    # Broken if a will, the treatment of QoS 0 or a topic were lost in silence, or if two lines had the same reason.
    lines = ["listener 1883", "allow_anonymous true", "connection hub", "address hub", "remote_clientid site7", "cleansession true", "bridge_outgoing_retain false",
             'topic "living room/#" out 1', "topic a/b,c/d both 2", "topic pulse out", "topic pulse out 1",
             "topic a sideways", "topic a out 3", "topic $share/g/a in", "topic a->b out", "topic # out 0 +/ x/"]
    done = translate(tmp_path, "\n".join(lines), {})
    assert done.returncode == 0, done.stderr
    assert {"client-id = site7", "status-topic = $SYS/broker/connection/site7/state", "clean-session = yes", "retain = no", "queue-qos0 = no",
            "out = living room/# qos=1", 'in = "a/b,c/d"', "out = pulse qos=0"} <= set((tmp_path / "new/hearsay.conf").read_text().split("\n"))
    assert len(set(re.findall(r"^lacking .* topic .*?\((.*)\)$", done.stdout, re.M))) == 5
