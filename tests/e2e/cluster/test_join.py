"""`hearsay invite`, `hearsay join` and `hearsay init --add-tls`, for brokers in folders."""

import base64
import hashlib
import re
import shutil
import subprocess

import pytest

from support.cluster import BIN, Broker, clean_env, hearsay, wait_for
from support.mosquitto_setups import LOGIN
from support.terminal import Terminal
from support.translation import translate

pytestmark = pytest.mark.loopback_only
BEGIN, END = "-----BEGIN HEARSAY INVITATION-----\n", "-----END HEARSAY INVITATION-----\n"


def ok(*args, cwd):
    done = hearsay(*args, cwd=cwd)
    assert done.returncode == 0, done.stdout + done.stderr
    return done


def join(folder, invitation):
    return subprocess.run([BIN, "join", "--dir", folder], input=invitation, env=clean_env(), capture_output=True, text=True, timeout=30)


def start(cluster, folder, port=3000, *flags):
    broker = Broker(folder, port)
    broker.command = lambda: [BIN, "broker", "--config", "hearsay.conf", *flags]
    cluster.brokers.append(broker)
    return broker.start()


def admits(port, *options):
    command = ["mosquitto_pub", "-h", "localhost", "-p", str(port), "-t", "a", "-m", "1", "-q", "1", *map(str, options)]
    return subprocess.run(command, capture_output=True, timeout=30).returncode == 0


def contents(folder):
    return {str(path.relative_to(folder)): path.is_file() and path.read_bytes() for path in folder.rglob("*")}


def pack(*files):
    body = b"".join(b"%s %d\n%s" % (name, len(text), text) for name, text in files)
    return BEGIN + base64.encodebytes(hashlib.sha256(body).digest() + body).decode() + END


def test_a_translated_broker_with_tls_gets_a_twin(cluster, tmp_path):
    # Broken if Mosquitto's users are refused at a port of either broker, strangers are admitted, or the authority's key travels.
    first, second, alice = tmp_path / "new", tmp_path / "second", ("-u", "alice", "-P", "alice-pw")
    assert translate(tmp_path, LOGIN, {}, "--tls").returncode == 0
    start(cluster, first)
    invitation = ok("invite", "localhost:3100", cwd=first).stdout
    carried = base64.b64decode(invitation[len(BEGIN):-len(END)])
    assert not [name for name in ("tls/ca.key", "hearsay-admin.secret", "tls/localhost.key") if (first / name).read_bytes() in carried]
    assert join(second, f"$ a prompt\r\n{invitation}more".replace("\n", "\r\n  ")).returncode == 0
    start(cluster, second, 3100)
    for shift in 0, 100:
        tls = ("--cafile", first / "tls/ca.crt")
        assert admits(1883 + shift, *alice) and admits(8883 + shift, *alice, *tls)
        assert not admits(1883 + shift) and not admits(8883 + shift, *tls) and not admits(8883 + shift, *alice)
        assert not admits(3000 + shift, *alice)
    assert not [name for name in ("hearsay.conf", "cluster.key", "tls/localhost.key") if (second / name).stat().st_mode & 0o077]
    assert "run this command at localhost:3000" in hearsay("init", "--add-tls", cwd=second).stderr


def test_a_reload_names_a_section_that_no_other_broker_has(cluster, tmp_path):
    # Broken if notifications depend on one of two brokers without a word, or a lone broker talks about others.
    first, second, advice = tmp_path / "first", tmp_path / "second", "no other reachable broker has the section 'alarm quiet'"

    def reload(folder):
        return ok("reload", "--data", "data", cwd=folder).stdout

    ok("init", "--dir", first, cwd=tmp_path)
    assert join(second, ok("invite", "localhost:3100", cwd=first).stdout).returncode == 0
    start(cluster, first)
    with open(first / "hearsay.conf", "a") as conf:
        conf.write('[alarm "quiet"]\ntopic = home/+\nsilent = 2h\n')
    assert advice not in reload(first)
    start(cluster, second, 3100)
    wait_for(lambda: advice in reload(first))
    assert join(second, ok("invite", "localhost:3100", cwd=first).stdout).returncode == 0
    reload(second)
    wait_for(lambda: advice not in reload(first))
    with open(first / "hearsay.conf", "a") as conf:
        conf.write('[alarm "warm"]\ntopic = home/+\nwhen = value() > 30\n')
    assert "the section 'alarm warm'" in reload(first)


def test_a_port_that_both_brokers_would_use_is_warned_of(tmp_path):
    # Broken if a second broker on this machine is set up without a word, and then cannot start.
    assert translate(tmp_path, LOGIN, {}).returncode == 0
    assert "both brokers would listen at *:1883" in ok("invite", "127.0.0.2", cwd=tmp_path / "new").stderr
    assert "warning" not in ok("invite", "127.0.0.2:3100", cwd=tmp_path / "new").stderr


def test_lines_of_other_guides_can_be_appended(tmp_path):
    # Broken if an appended option lands in a listener's section, or the check passes options with which the broker does not start.
    assert translate(tmp_path, LOGIN, {}).returncode == 0
    for step, line, code in ((["key"], "retention = 1y", 0), (["init", "--add-tls"], "cors = https://x.org", 0), (["key"], "cluster = site7", 1)):
        ok(*step, cwd=tmp_path / "new")
        with open(tmp_path / "new/hearsay.conf", "a") as conf:
            conf.write(line + "\n")
        done = hearsay("broker", "--check-config", "--config", "hearsay.conf", cwd=tmp_path / "new")
        assert done.returncode == code, done.stderr
    assert 'belongs to the cluster "hearsay"' in done.stderr


def test_an_open_broker_gets_a_key_and_keeps_its_data(cluster, tmp_path):
    # Broken if inviting changes a line that it need not, or moves a broker with the default folder to an empty one.
    options = "# mine\nRETENTION = 1y ; long\n\n# ticks\n[topic \"ticks/#\"]\nstore = no\n"
    (tmp_path / "hearsay.conf").write_text(options)
    first = start(cluster, tmp_path)
    first.publish("door", "open")
    for _ in range(2):
        done = ok("invite", "127.0.0.1:3001", "--host", "127.0.0.1", cwd=tmp_path)
        assert "restart the broker" in done.stderr
    assert [line for line in (tmp_path / "hearsay.conf").read_text().split("\n") if line in options.split("\n")] == options.split("\n")
    assert (tmp_path / "hearsay.conf.old").read_text() == options
    first.stop()
    first.start()
    assert not ok("invite", "127.0.0.1:3001", cwd=tmp_path).stderr
    assert join(tmp_path / "second", done.stdout).returncode == 0
    second = start(cluster, tmp_path / "second", 3001)
    wait_for(lambda: second.http("GET", "/latest/door").body == b"open")


def test_what_an_invitation_cannot_carry_is_refused(cluster, tmp_path):
    # Broken if a new key splits a cluster that has none, or the new broker lacks a protection that came from a flag.
    (tmp_path / "hearsay.conf").write_text("data = data\n")
    broker = start(cluster, tmp_path, 3000, "--require-login")
    assert "first write 'require-login = yes'" in hearsay("invite", "localhost:3100", cwd=tmp_path).stderr
    broker.kill()
    start(cluster, tmp_path)
    cluster.add(3001, args=["--join", "127.0.0.1:3000"]).start()
    for operands, code, cause in ((["localhost:3100"], 1, "the cluster has no key"), (["localhost"], 1, "is this broker"),
                                  (["192.0.2.7"], 1, "with --host"), ([], 2, "name the new"), (["mqtt://a"], 2, "name the new"),
                                  (["a:0"], 2, "name the new"), (["a\nb"], 2, "name the new"), (["3001"], 2, "name the new"),
                                  (["a", "--dir", "data"], 1, "there is no 'hearsay.conf'")):
        done = hearsay("invite", *operands, cwd=tmp_path)
        assert (done.returncode, done.stdout) == (code, "") and cause in done.stderr, done.stderr
    assert (tmp_path / "hearsay.conf").read_text() == "data = data\n" and not (tmp_path / "cluster.key").exists()


def test_the_options_are_rewritten_for_the_other_machine(tmp_path):
    # Broken if the new broker lacks a file, listens at an address of the first one, or serves before it has the users.
    for name in ("a/login", "b/login"):
        (tmp_path / name).parent.mkdir()
        (tmp_path / name).write_text(f"user:{name}\n")
    (tmp_path / "hearsay.conf").write_text(
        "host = 192.0.2.1\nbind = 192.0.2.1\naccept-empty = yes\nlisten = 1883, 192.0.2.1:1884\ndata = elsewhere\n"
        '[listener "vpn"]\naddress = 10.8.0.1:1885\nallow-anonymous = yes\n[listener "all"]\naddress = *:1886\nallow-anonymous = no\n'
        f'[bridge "a"]\nurl = mqtt://192.0.2.8\nout = a/#\ncredentials = a/login # mine\n'
        f'[bridge "b"]\nurl = mqtt://localhost:1999\nout = b/#\ncredentials = "{tmp_path}/b/login"\n')
    done = ok("invite", "192.0.2.2", cwd=tmp_path)
    assert "10.8.0.1:1885 is left out" in done.stderr and join(tmp_path / "second", done.stdout).returncode == 0
    assert 'the url of [bridge "b"] names localhost' in done.stderr
    conf = (tmp_path / "second/hearsay.conf").read_text()
    assert {"host = 192.0.2.2", "join = 192.0.2.1:3000", "listen = 1883, 192.0.2.2:1884", "data = data", "address = *:1886"} <= set(conf.split("\n"))
    assert not [word for word in ("bind", "accept-empty", "vpn", "allow-anonymous = yes") if word in conf]
    logins = [(tmp_path / "second" / line.split(" = ")[1]).read_text() for line in conf.split("\n") if line.startswith("credentials")]
    assert logins == ["user:a/login\n", "user:b/login\n"]


def test_a_bad_invitation_changes_nothing(tmp_path):
    # Broken if a damaged invitation sets up half a broker, writes outside its folder, or replaces the broker of another cluster.
    for name in ("first", "stranger"):
        ok("init", "--dir", name, cwd=tmp_path)
    good = ok("invite", "localhost:3100", cwd=tmp_path / "first").stdout
    assert join(tmp_path / "member", good).returncode == 0
    key, before = (b"cluster.key", (tmp_path / "first/cluster.key").read_bytes()), contents(tmp_path)
    lines = good.splitlines(keepends=True)
    for folder, invitation, cause in (
            ("new", "", "has no invitation"), ("new", good[:300], "incomplete"), ("new", BEGIN + END, "damaged"),
            ("new", "".join(lines[:3] + lines[4:]), "damaged"), ("new", pack(key), "does not understand"),
            *(("new", pack(key, (b"hearsay.conf", b""), (name, b"x")), "does not understand")
              for name in (b"../x", b"files/../../x", b"files/..", b"/x", b"data/broker.db", b"cluster.key", b"tls/")),
            ("new", pack(key, (b"hearsay.conf", b"prot = 1\n")), "would not start"),
            ("member", pack(key, (b"hearsay.conf", b"port = 3100\nprot = 1\n"), (b"files/x", b"x")), "would not start"),
            ("stranger", good, "without this cluster's key"), ("first", good, "the invitation is for localhost:3100")):
        done = join(tmp_path / folder, invitation)
        assert done.returncode == 1 and cause in done.stderr and contents(tmp_path) == before, (invitation, done.stderr)


def test_the_invitation_stays_secret(tmp_path):
    # Broken if other users can read a saved invitation, or a terminal shows one that is pasted.
    ok("init", "--tls", cwd=tmp_path)
    subprocess.run(["sh", "-c", f"umask 0; '{BIN}' invite localhost:3100 > saved"], cwd=tmp_path, env=clean_env(), check=True)
    assert (tmp_path / "saved").stat().st_mode & 0o777 == 0o600
    terminal = Terminal("join", "--dir", tmp_path / "second")
    terminal.wait("press Enter: ")
    terminal.type((tmp_path / "saved").read_text())
    assert terminal.wait("The new broker is set up") == "\n" and terminal.end() == 0


def test_tls_is_added_and_renewed(cluster, tmp_path):
    # Broken if adding TLS locks a device out, or a renewal needs a new ca.crt or loses a name.
    ok("init", cwd=tmp_path)
    login, tls = ("-u", "admin", "-P", (tmp_path / "admin.secret").read_text().strip()), ("--cafile", tmp_path / "tls/ca.crt")
    assert "write --add-tls" in hearsay("init", "--tls", cwd=tmp_path).stderr
    assert "localhost, mqtt.lan." in ok("init", "--add-tls", "--alias", "mqtt.lan", cwd=tmp_path).stdout
    start(cluster, tmp_path)
    assert admits(1883, *login) and admits(8883, *login, *tls)
    before = contents(tmp_path / "tls"), (tmp_path / "hearsay.conf").read_text()
    assert "localhost, mqtt.lan, 192.0.2.7." in ok("init", "--add-tls", "--host", "192.0.2.7", cwd=tmp_path).stdout
    ok("reload", "--data", "data", cwd=tmp_path)
    assert admits(8883, *login, *tls) and (tmp_path / "hearsay.conf").read_text() == before[1]
    assert {name for name, text in contents(tmp_path / "tls").items() if text != before[0].get(name)} == {"localhost.crt", "localhost.key"}

    (tmp_path / "tls/ca.key").unlink()
    kept = contents(tmp_path / "tls")
    assert "has TLS already" in hearsay("init", "--add-tls", cwd=tmp_path).stderr and contents(tmp_path / "tls") == kept
    assert "gets a copy of that certificate" in ok("invite", "localhost:3100", cwd=tmp_path).stderr


def test_tls_is_added_to_the_listeners_of_devices(cluster, tmp_path):
    # Broken if port 8883 copies a private listener that happens to come first, or only one address of the devices' port.
    devices = "".join(f"listener 1883 {address}\npassword_file @/passwd\n" for address in ("0.0.0.0", "::"))
    conf = "per_listener_settings true\nlistener 1884 192.0.2.1\nallow_anonymous true\n" + devices
    subprocess.run(["ip", "address", "add", "192.0.2.1/32", "dev", "lo"], check=True)
    assert translate(tmp_path, conf, {}, "--tls").returncode == 0
    assert re.findall("address = (.*):8883", (tmp_path / "new/hearsay.conf").read_text()) == ["0.0.0.0", "[::]"]
    start(cluster, tmp_path / "new")
    tls = ("--cafile", tmp_path / "new/tls/ca.crt")
    assert admits(8883, "-u", "alice", "-P", "alice-pw", *tls) and not admits(8883, *tls)


def test_each_broker_keeps_its_own_listeners(tmp_path):
    # Broken if a new invitation removes the listener that the first one asked for, or another section without a word.
    first, second = tmp_path / "first", tmp_path / "second"
    ok("init", "--dir", first, cwd=tmp_path)
    assert join(second, ok("invite", "localhost:3100", cwd=first).stdout).returncode == 0
    for folder, sections in ((first, '[listener "own-vpn"]\naddress = 10.8.0.1:1885\n'),
                             (second, '[listener "own-vpn"]\naddress = 10.8.0.2:1885\n[listener "guests"]\naddress = *:1886\n')):
        with open(folder / "hearsay.conf", "a") as conf:
            conf.write(sections)
    for removed in ['[listener "guests"]'], []:
        done = join(second, ok("invite", "localhost:3100", cwd=first).stdout)
        assert done.returncode == 0 and re.findall(r"(\[.*\]) is removed", done.stderr) == removed, done.stderr
        assert re.findall("address = (.*)", (second / "hearsay.conf").read_text()) == ["10.8.0.2:1885"]


def test_each_broker_keeps_its_own_options(tmp_path):
    # Broken if one broker calls the heartbeat of the other, or a new invitation replaces a value that belongs to the invited broker.
    first, second = tmp_path / "hearsay.conf", tmp_path / "second/hearsay.conf"
    (tmp_path / "first.csv").write_text("localhost,3000\n")
    first.write_text("bind = 0.0.0.0\nlog-file = first.log\npeers = first.csv\nretention = 1y\n"
                     "# heartbeat-url = http://localhost:9/first\n;HEARTBEAT_URL=http://localhost:9/first\n"
                     '[topic "a"]\nstore = no\n[broker]\nHEARTBEAT_URL = http://localhost:9/first\n')
    done = ok("invite", "localhost:3100", cwd=tmp_path)
    assert b"first" not in base64.b64decode(done.stdout[len(BEGIN):-len(END)]) and "leaves out heartbeat-url" in done.stderr
    assert join(second.parent, done.stdout).returncode == 0
    assert {"bind = 0.0.0.0", "log-file = hearsay.log"} <= set(second.read_text().split("\n"))

    own = ["bind = 127.0.0.1", "log-file = own.log", "peers = own.csv", "accept-empty = yes", 'heartbeat-url = "http://localhost:9/a;b"']
    (second.parent / "own.csv").write_text("localhost,3000\n")
    second.write_text(re.sub("(bind|log-file) = .*\n", "", second.read_text()) + "\n".join(own))
    first.write_text(first.read_text().replace("1y", "2y"))
    for _ in range(2):
        assert join(second.parent, ok("invite", "localhost:3100", cwd=tmp_path).stdout).returncode == 0
        assert {*own, "retention = 2y"} <= set(second.read_text().split("\n"))


def test_the_heartbeat_in_an_earlier_invitation_is_left_out(tmp_path):
    # Broken if an invitation of 0.4.0, which has the URL of its author, is refused, or passes that URL on.
    key, conf = ok("key", cwd=tmp_path).stdout.encode(), tmp_path / "hearsay.conf"
    invitation = pack((b"cluster.key", key), (b"hearsay.conf", b"cluster-key = cluster.key\nheartbeat-url = http://localhost:9/first\n"))
    for urls in [], ["http://localhost:9/second"]:
        done = join(tmp_path, invitation)
        assert done.returncode == 0 and re.findall("heartbeat-url = (.*)", conf.read_text()) == urls, done.stderr
        assert "heartbeat-url belongs to the other broker" in done.stderr and "/first" not in done.stderr
        conf.write_text(conf.read_text() + "heartbeat-url = http://localhost:9/second\n")


def test_a_replaced_first_broker_signs_again(tmp_path):
    # Broken if each of two brokers sends the user to the other one for a new certificate.
    lost, second, new = tmp_path / "lost", tmp_path / "second", tmp_path / "new"
    ok("init", "--tls", "--dir", lost, cwd=tmp_path)
    assert join(second, ok("invite", "localhost:3100", cwd=lost).stdout).returncode == 0
    assert join(new, ok("invite", "localhost:3000", cwd=second).stdout).returncode == 0
    assert "restore tls/ca.key and tls/ca.crt" in hearsay("init", "--add-tls", cwd=new).stderr
    shutil.copytree(lost / "tls", new / "tls")
    assert "Devices keep their ca.crt" in ok("init", "--add-tls", "--alias", "mqtt.lan", cwd=new).stdout
    assert join(second, ok("invite", "localhost:3100", cwd=new).stdout).returncode == 0
    subprocess.run(["openssl", "verify", "-CAfile", lost / "tls/ca.crt", "-verify_hostname", "mqtt.lan", second / "tls/localhost.crt"], check=True)
