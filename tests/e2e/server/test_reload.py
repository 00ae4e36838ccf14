"""A configuration file that an accident has emptied, cut off or shortened: docs/reference/CONFIG.md, Reloading."""

import json
import signal
from pathlib import Path

import pytest

from support.certificates import make_cert
from support.cluster import free_ports, hearsay, wait_for
from support.listeners import at, may_connect, start, wait_for_line

pytestmark = pytest.mark.loopback_only

CLOSED = "retention = 0\nrequire-login = yes\ncluster-key = key\n"
GUARD = "reload-guard = yes\n"
LISTENER = '[listener "public"]\naddress = 1883\n'
RULES = '[topic "#"]\nretention = 1h\n'


@pytest.fixture(autouse=True)
def key(cluster):
    Path(cluster.folder, "key").write_text(hearsay("key").stdout, encoding="utf-8")


def run(broker, *words):
    """Runs a command as the administrator who can read the data folder."""
    return hearsay(*words, "--data", broker.data, cwd=broker.folder)


def save(broker, text):
    Path(broker.folder, "hearsay.conf").write_text(text, encoding="utf-8")


def reload(broker, text):
    save(broker, text)
    return run(broker, "reload")


def in_force(broker):
    options = json.loads(run(broker, "config", "--json").stdout)["options"]
    return {(o.get("section", "") + " " + o["name"]).strip(): (o["value"], o["source"]) for o in options}


def test_a_file_that_was_not_saved_whole_is_refused(cluster):
    broker = start(cluster, CLOSED)
    before = in_force(broker)
    for text in ["", "\n \n", "\ufeff", *(CLOSED[:end] for end in range(1, len(CLOSED) - 1) if "\n" not in CLOSED[end - 1:end + 1])]:
        done = reload(broker, text)
        assert done.returncode == 5 and "as after a save on a full disk" in done.stderr, (text, done.stderr)
    assert in_force(broker) == before and not may_connect(broker)
    assert reload(broker, CLOSED.rstrip()).returncode == 0


def test_a_refused_reload_is_shown_and_still_reads_certificates_and_peers(cluster):
    files = make_cert(cluster.folder, "own")
    config = f"tls-cert = {files[0]}\ntls-key = {files[1]}\n"
    broker = start(cluster, config)
    other = cluster.add(3001, args=["--peers", "/dev/null"]).start()
    make_cert(cluster.folder, "own")
    cluster.write_peers([3000, 3001])
    save(broker, "")
    broker.signal(signal.SIGHUP)
    wait_for_line(broker, "it has become empty", "the options stay as they are")
    wait_for(lambda: cluster.reachable(other) == 2)
    status = hearsay("status", "--broker", "https://127.0.0.1:3000", "--cafile", files[0])
    assert "reload       refused at" in status.stdout and "it has become empty" in status.stdout, status
    assert broker.metric("reload_refused") == 1
    assert reload(broker, config).returncode == 0
    assert "refused" not in broker.cli("status").stdout and broker.metric("reload_refused") == 0


@pytest.mark.parametrize("guard", ["", GUARD], ids=["unguarded", "guarded"])
@pytest.mark.parametrize("rest, lost, name, written_out", [
    ("", "cluster-key = key\n", "cluster-key", "cluster-key =\n"),
    ("", "require-login = yes\n", "require-login", "require-login = no\n"),
    ("", "allow-anonymous = no\n", "allow-anonymous", "allow-anonymous = yes\n"),
    ("", "retention = 0\n", "retention", "retention = 30d\n"),
    ("", "retention = 10y\n", "retention", "retention = 30d\n"),
    ("", "tls-cert = own.crt\ntls-key = own.key\n", "tls-cert", "tls-cert =\ntls-key =\n"),
    (LISTENER, "allow-anonymous = no\n", '[listener "public"] allow-anonymous', "allow-anonymous = yes\n"),
    (RULES, '[topic "books/#"]\nretention = 20d\n', '[topic "books/#"] retention', '[topic "books/#"]\nretention = 1h\n'),
])
def test_a_removed_protection_gets_a_warning_and_the_guard_keeps_it(cluster, guard, rest, lost, name, written_out):
    made = make_cert(cluster.folder, "own")
    rest = guard + "sync-interval = 1s\n" + rest
    broker = start(cluster, rest + lost.replace("own.crt", made[0]).replace("own.key", made[1]))
    old = in_force(broker)[name][0]
    for _ in range(2 if guard else 1):
        done = reload(broker, rest)
        assert done.returncode == 0 and "was removed from the file" in done.stderr, done
        assert (in_force(broker).get(name, ("", ""))[0] == old) == bool(guard)
    if guard:
        assert in_force(broker)[name][1] == "reload-guard"
        done = reload(broker, rest + written_out)
        assert done.returncode == 0 and "was removed" not in done.stderr and in_force(broker)[name][0] != old


def test_the_guard_guards_itself_until_a_restart(cluster):
    broker = start(cluster, "# a comment\n" + GUARD + "require-login = yes\n" + LISTENER + "operators-only = yes\n")
    assert reload(broker, "# a comment\n").returncode == 0
    assert not may_connect(broker) and not may_connect(at(1883))
    broker.restart()
    assert may_connect(broker)
    wait_for_line(broker, "has last run with a required login, and now runs without")


def test_status_counts_the_settings_that_the_guard_keeps(cluster):
    broker = start(cluster, GUARD + "retention = 0\n")
    assert reload(broker, GUARD).returncode == 0
    assert "reload-guard keeps until a restart: 1" in broker.cli("status").stdout


def test_a_harmless_removal_takes_effect_and_the_log_names_each_change(cluster):
    hook = '[hook "h"]\ntopic = t\nurl = http://127.0.0.1:9/{}\nheader = X-Key: {}\n'
    broker = start(cluster, GUARD + "retention = 1h\ndisk-reserve = 1M\n" + hook.format("first-secret", "first-secret"))
    done = reload(broker, GUARD + "disk-reserve = 2M\n" + hook.format("other-secret", "other-secret"))
    changes = ["disk-reserve has changed from 1M to 2M", "retention has changed from 1h to 30d",
               'header of [hook "h"] has changed from (hidden) to (hidden)',
               'url of [hook "h"] has changed from http://127.0.0.1:9/(hidden) to http://127.0.0.1:9/(hidden)']
    assert [line for line in done.stdout.splitlines() if "has changed" in line] == changes and done.stderr == ""
    assert all(line in broker.stderr() for line in changes) and "-secret" not in broker.stderr()


def test_the_changes_of_many_alarms_are_counted_and_hide_no_other_change(cluster):
    alarms = "".join(f'[alarm "a{i}"]\ntopic = t\nsilent = 1h\n' for i in range(60))
    said = reload(start(cluster, GUARD), GUARD + alarms + RULES).stdout
    assert said.count(" of [alarm ") == 100 and 'retention of [topic "#"] has changed' in said
    assert "further changes in alarms and republish sections: 20" in said


def test_config_prints_the_sources_and_no_secret(cluster):
    broker = start(cluster, 'retention = 2y\n[hook "h"]\ntopic = t\nurl = http://me:secret@127.0.0.1:9\n',
                   env={"HEARSAY_DISK_RESERVE": "1M", "HEARSAY_NATS_PASSWORD": "secret"})
    text = run(broker, "config").stdout
    lines = [" ".join(line.split()) for line in text.splitlines()]
    for line in ("retention = 730d # file, line 1", "port = 3000 # flag", "disk-reserve = 1M # environment",
                 "require-login = no # default", '[hook "h"]', "url = (hidden) # file, line 4"):
        assert line in lines, text
    assert "secret" not in text


@pytest.mark.parametrize("protection", ["cluster-key = key\n", "require-login = yes\n", "retention = 0\n"])
@pytest.mark.parametrize("data", ["", "data = log\n"], ids=["default folder", "folder in the file"])
def test_a_protected_broker_does_not_start_from_an_empty_file(cluster, protection, data):
    broker = start(cluster, data + protection)
    broker.kill()
    save(broker, "")
    for more in ([], ["--check-config"]):
        done = hearsay(*broker.command()[1:], *more, cwd=broker.folder)
        assert done.returncode != 0 and "is empty" in done.stderr and "has last run with" in done.stderr, done
    save(broker, "# all defaults\n")
    assert may_connect(broker.start())


def test_an_open_broker_starts_from_an_empty_file(cluster):
    broker = start(cluster, "require-login = yes\n")
    assert reload(broker, "require-login = no\n").returncode == 0
    save(broker, "")
    assert may_connect(broker.restart())


@pytest.mark.parametrize("config, words", [
    ('[topic "a/#"]\nretention = 1y\n', "its retention is 365d, but the log removes all messages after 30d"),
    ('[topic "a/b"]\nkeep = 1\n[topic "a/#"]\nkeep = 5\n', "Move it below that section"),
    ('[topic "a"]\nstore = no\n[hook "h"]\ntopic = a\nurl = http://127.0.0.1:9\n', "a hook posts only stored messages"),
    ('[topic "a/b, c/d"]\nkeep = 1\n', "one filter with a comma"),
    ("retention = 0\ntopic-retention = 1d\n", "topic-retention cannot work"),
    ('retention = 0\n[topic "a/#"]\nretention = 1y\n[topic "a/b"]\nkeep = 1\n', None),
])
def test_settings_that_cannot_work_get_a_warning(cluster, config, words):
    broker = start(cluster, config)
    checked = hearsay("broker", "--config", "hearsay.conf", "--port", str(free_ports(1)[0]), "--check-config", cwd=cluster.folder)
    assert checked.returncode == 0
    for text in (broker.stderr(), checked.stderr):
        assert words in text if words else "cannot work" not in text


def test_a_list_in_the_place_of_one_value_is_refused(cluster):
    def check(topic):
        save(cluster, f'[hook "h"]\ntopic = {topic}\nurl = http://127.0.0.1:9\n')
        return hearsay("broker", "--config", "hearsay.conf", "--check-config", cwd=cluster.folder)

    for topic in ("door/front, door/back", "door/front,door/back", "front, back"):
        assert "a line of its own" in check(topic).stderr and check(topic).returncode != 0
    assert "one value with a comma" in check("price/1,5").stderr and check("price/1,5").returncode == 0
    assert "comma" not in check('"front, back"').stderr and check('"front, back"').returncode == 0
