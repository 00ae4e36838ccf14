"""Replacing the cluster key, as in SECURITY.md: which links end, and what becomes of `key_hash`."""

import hashlib
import pathlib
import shutil
import signal
import subprocess

import pytest

from support import groups
from support.cluster import BIN, free_ports, hearsay, wait_for
from support.releases import build

pytestmark = [pytest.mark.ci, pytest.mark.loopback_only]

RELEASE_0_5 = "cae38b3d"
OLD, NEW, NEWER = "01" * 32, "02" * 32, "03" * 32
STEPS = [OLD, NEW], [NEW, OLD], [NEW]


def write_keys(broker, keys, optional="no"):
    key_file = pathlib.Path(broker.folder, f"{broker.port}.key")
    key_file.write_text("".join(key + "\n" for key in keys))
    key_file.chmod(0o600)
    options = f"cluster-key = {key_file}\ncluster-key-optional = {optional}\n" if keys else "retention = 7d\n"
    pathlib.Path(broker.folder, f"{broker.port}.conf").write_text(options)
    broker.args = ["--config", f"{broker.port}.conf"]


def start(cluster, *programs, keys=(OLD,)):
    brokers = cluster.make(len(programs), start=False)
    for broker, program in zip(brokers, programs):
        broker.program = program
        write_keys(broker, keys)
        broker.start(ready=False)
    for broker in brokers:
        broker.wait_ready(30)
    if len(brokers) > 1:
        wait_for_links(brokers)
    return brokers


def wait_for_links(brokers):
    def count_linked(broker):
        return sum(member["linked"] for member in broker.cluster()["members"] if not member.get("self"))

    wait_for(lambda: all(count_linked(broker) >= len(brokers) - 1 for broker in brokers), 20, "the links")


def reload(broker, keys, optional="no"):
    write_keys(broker, keys, optional)
    done = broker.cli("reload")
    assert done.returncode == 0, done.stderr
    return done.stdout + done.stderr


def publish_order(broker):
    broker.publish("order", "x", headers={"Idempotency-Key": "17"})
    return read_hash(broker)


def read_hash(broker):
    return wait_for(lambda: broker.read_all("order"), what="the order")[0]["key_hash"]


@pytest.mark.parametrize("outsider_index", [0, 1], ids=["lowest", "middle"])
def test_only_the_member_without_the_new_key_is_cut_off(cluster, outsider_index):
    # Broken if the holder of a removed key stays linked, or if the others lose their coordinator or a lease.
    trusted = list(start(cluster, BIN, BIN, BIN))
    outsider = trusted.pop(outsider_index)
    worker, leader = trusted
    cluster.wait_coordinator(leader)
    office = leader.cluster()["coordinator"]
    groups.make(worker, lease="5m")
    worker.publish("t/1", "job", "?acks=3")
    [job] = groups.take(worker)
    for keys in STEPS:
        for broker, other in (worker, leader), (leader, worker):
            said = reload(broker, keys)
            assert (f":{outsider.port} is cut off" in said) == (keys == [NEW])
            assert str(other.port) not in said and "key_hash" not in said
    worker.publish("t/2", "secret", "?acks=2")
    outsider.publish("t/3", "foreign")
    assert [(next_job["body"], next_job["attempt"]) for next_job in groups.take(leader, max=10)] == [("secret", 1)]
    groups.done(worker, job)
    wait_for(lambda: cluster.reachable(outsider) == 1, what="the outsider to be alone")
    assert [message["body"] for message in outsider.read_all()] == ["job", "foreign"]
    for broker in trusted:
        assert [message["body"] for message in broker.read_all()] == ["job", "secret"]
        assert broker.cluster()["coordinator"] == office


def test_a_link_from_before_the_first_key_ends_when_the_key_is_demanded(cluster):
    # Broken if a stranger that has joined an open cluster stays in it, or if SIGHUP does less than the command.
    owner, stranger = start(cluster, BIN, BIN, keys=())
    before = publish_order(owner)
    said = reload(owner, [OLD], optional="yes")
    assert "changes the key_hash" in said and "cut off" not in said and read_hash(owner) != before
    owner.publish("both", "x", "?acks=2")
    write_keys(owner, [OLD])
    owner.signal(signal.SIGHUP)
    wait_for(lambda: f":{stranger.port} is cut off" in owner.stderr(), what="the warning")
    assert cluster.reachable(owner) == 1


def test_a_refused_reload_names_the_member_that_its_key_file_cuts_off(cluster):
    # Broken if a mistake in the options hides that the key file has been applied.
    owner, outsider = start(cluster, BIN, BIN)
    write_keys(owner, [NEW])
    with open(pathlib.Path(owner.folder, owner.args[1]), "a") as options:
        options.write("nonsense = 1\n")
    done = owner.cli("reload")
    assert done.returncode != 0 and f":{outsider.port} is cut off" in done.stderr


@pytest.mark.parametrize("keys, is_refused", [([NEW, OLD], False), ([NEW], True)])
def test_a_handshake_from_before_the_reload_needs_a_present_key(cluster, keys, is_refused):
    # Broken if a connection that has shown the old key can become a link after that key was removed.
    [broker] = start(cluster, BIN)
    name = hashlib.sha256(b"hearsay cluster key 1 " + bytes.fromhex(OLD)).hexdigest()
    command = ["timeout", "20", "openssl", "s_client", "-connect", f"127.0.0.1:{broker.port}", "-quiet"]
    command += ["-ciphersuites", "TLS_AES_128_GCM_SHA256", "-psk_identity", name, "-psk", OLD]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as client:
        client.stdin.write(b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
        assert b"200" in client.stdout.readline()
        reload(broker, keys)
        client.stdin.write(b"GET /peer HTTP/1.1\r\nHost: localhost\r\n")
        client.stdin.write(b"Connection: Upgrade\r\nUpgrade: hearsay-peer/1\r\n\r\n")
        answer = client.stdout.read()
    assert (b"this cluster has a key" in answer, b"HEARSAY1" in answer) == (is_refused, not is_refused)


@pytest.mark.both_engines
def test_the_values_outlive_reloads_and_restarts(cluster):
    # Broken if a reader no longer recognises a publish after the key was replaced.
    [broker] = start(cluster, BIN)
    before = publish_order(broker)
    for keys in STEPS:
        assert "key_hash" not in reload(broker, keys)
        assert read_hash(broker) == before
    write_keys(broker, [NEWER])
    broker.restart()
    assert read_hash(broker) == before


def test_the_values_of_the_last_release_survive_an_upgrade_and_a_backup(cluster, tmp_path):
    # Broken if the stored secret is a new one, is missing in a backup, or shows a key.
    [broker] = start(cluster, build(RELEASE_0_5))
    before = publish_order(broker)
    broker.program = BIN
    broker.restart()
    broker.publish("later", "x")
    backup = tmp_path / "backup.db"
    assert hearsay("backup", "--data", broker.data, str(backup)).returncode == 0
    assert b"section/key-hash/" in backup.read_bytes()
    assert OLD.encode() not in backup.read_bytes() and bytes.fromhex(OLD) not in backup.read_bytes()
    assert "key-hash" not in broker.http("GET", "/topics/$hearsay/%23?cursor=earliest&wait=0").body.decode()
    assert broker.stop() == 0
    shutil.rmtree(broker.data)
    assert hearsay("restore", "--data", broker.data, str(backup)).returncode == 0
    write_keys(broker, [NEW])
    assert read_hash(broker.start()) == before


@pytest.mark.parametrize("starts_alone", [False, True])
def test_a_broker_with_only_the_new_key_learns_the_secret(cluster, starts_alone):
    # Broken if a later broker has other values, or if the record that it has written alone wins.
    [first] = start(cluster, BIN)
    before = publish_order(first)
    reload(first, [NEW])
    later = cluster.add(free_ports(1)[0])
    write_keys(later, [NEW])
    if starts_alone:
        assert first.stop() == 0
        later.args += ["--accept-empty", "yes"]
        later.start(ready=False).wait_ready(30)
        assert publish_order(later) != before
        first.start()
    else:
        later.start()
    wait_for_links([first, later])
    wait_for(lambda: read_hash(later) == before, what="the cluster's secret")
    later.publish("last", "x", "?acks=2")
    assert read_hash(first) == before


def test_beside_the_last_release_the_values_change_at_all_brokers(cluster):
    # Broken if two brokers give one publish different values, or if the reload is silent about the change.
    new, old = start(cluster, BIN, build(RELEASE_0_5))
    before = publish_order(new)
    for keys in STEPS:
        said = reload(new, keys)
        assert ("before 0.6.0" in said and "key_hash" in said) == (keys == [NEW, OLD]) and "cut off" not in said
        reload(old, keys)
    after = read_hash(old)
    assert read_hash(new) == after != before
    old.program = BIN
    old.restart()
    wait_for_links([new, old])
    assert "key_hash" not in reload(new, [NEWER, NEW])
    assert read_hash(new) == read_hash(old) == after


def test_the_secret_does_not_make_an_empty_broker_look_used(cluster):
    # Broken if a broker that has once run alone serves everybody before it knows the users of its new cluster.
    [broker] = start(cluster, BIN)
    assert broker.stop() == 0
    broker.args += ["--join", f"127.0.0.1:{free_ports(1)[0]}"]
    broker.start(ready=False)
    wait_for(lambda: "accept-empty" in broker.stderr(), 20, "the advice of a waiting broker")
    assert not broker.is_ready()


def test_the_secret_is_stored_with_the_first_message(cluster):
    # Broken if a crash and a new key change the values of a young broker.
    [broker] = start(cluster, BIN)
    before = publish_order(broker)
    broker.publish("later", "x")
    broker.kill()
    write_keys(broker, [NEW])
    assert read_hash(broker.start()) == before
