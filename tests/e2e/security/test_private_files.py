"""The commands that set up a broker leave no secret that every user of the machine can read."""

import pytest

from support.machines import AS_SERVICE, HAS_USERS, Network

pytestmark = pytest.mark.loopback_only

CONF = "/etc/hearsay/hearsay.conf"


def public_files(machine, folders):
    return machine.run(f"find {folders} -type f -perm /o=rw ! -name '*.crt'").split()


@pytest.mark.parametrize("place", ["", "--container", "--service"])
def test_only_certificates_are_public(tmp_path, place):
    # Broken if a token in hearsay.conf, or in its earlier copy, is readable for everybody.
    with Network(tmp_path) as network:
        first, second = network.add("a.lan", "127.0.0.2"), network.add("b.lan", "127.0.0.3")
        service = place if place == "--service" else ""
        conf, folders = (CONF, "/etc/hearsay /var/lib/hearsay") if service else ("*.conf", ".")
        first.run(f"umask 0; hearsay init --yes --host a.lan {place}")
        assert public_files(first, folders) == []
        for command in (
            f"hearsay init --add-tls {service}",
            f"hearsay invite b.lan {service} | ssh b.lan hearsay join {place}",
        ):
            first.run(f"umask 0; chmod 644 {conf}; {command}")  # the mode of earlier releases
            assert public_files(first, folders) == []
        if service:
            first.run(f"chown 0:0 {CONF}; chmod 644 {CONF}; hearsay init --add-tls --service")
            first.run("systemctl start hearsay")
        assert public_files(second, folders) == []


@pytest.mark.skipif(not HAS_USERS, reason="it needs further users")
def test_who_finds_the_service_by_its_file(tmp_path):
    # Broken if the private file locks out the service, or leaves a stranger without advice.
    with Network(tmp_path) as network:
        machine = network.add("a.lan", "127.0.0.2")
        machine.run("umask 077; hearsay init --yes --service; systemctl start hearsay")
        status = f"hearsay status --config {CONF}"
        machine.run(f"{status}; {AS_SERVICE} {status}")
        stranger = "setpriv --reuid 3001 --regid 3001 --clear-groups"
        assert "with sudo, or name the broker" in machine.run(f"{stranger} {status}", fails=True)
