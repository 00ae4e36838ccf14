"""Broken if a mistake in setting up engine = jetstream goes unnamed, or a right setup does not work.

Most tests need only one server, which starts at once."""
import base64
import binascii
import hashlib
import http.server
import json
import os
import signal
import struct
import subprocess
import threading
import time

import pytest

from support import mqtt, nats
from support.cluster import BIN, ROOT, JsonSocket, Relay, clean_env, free_ports, hearsay, wait_for
from support.jetstream import broker_of, needs_nats, serve, wait_not_ready
from support.users import as_admin

ENGINE = ["--engine", "jetstream", "--nats", "127.0.0.1:1"]  # for --check-config, which connects to nothing


def check_config(tmp_path, text, *options):
    (tmp_path / "hearsay.conf").write_text(text)
    return hearsay("broker", "--check-config", "--config", "hearsay.conf", *options, cwd=tmp_path)


# ---- options


def test_the_embedded_engine_names_what_is_not_for_it(tmp_path):
    for text, words in (("engine = kafka", "it must be embedded or jetstream"), ("streams = 65", "streams"),
                        ('[user "anonymous"]', "use 'hearsay user add'"), ("[user anonymous]", 'line 1: write [user "NAME"]'),
                        ('[user "a"]\n[user "a"]', "line 2: this user has a section already"),
                        ('[user "a"]\nhash = secret', "line 2: hash: write sha256:"), ('[user "a"]\nrole = king', "line 2: role"),
                        ('[user "a"]\npublish = a/#/b', "line 2: publish"), ('[user "a"]\nport = 1', "the settings of a user are")):
        done = check_config(tmp_path, text + "\n")
        assert done.returncode == 1 and words in done.stderr, (text, done.stderr)


@pytest.mark.long
def test_a_build_without_libnats(tmp_path):
    # Only one file differs; it is linked before the archives, of which the linker takes what is still missing.
    rules = ("include Makefile\n"
             f"{tmp_path}/link.o: src/jetstream/nats_link.c\n\t$(CC) $(ALLFLAGS) -Werror -DHAS_LIBNATS=0 -c -o $@ $<\n"
             f"{tmp_path}/hearsay: {tmp_path}/link.o\n\t$(CC) $(LDFLAGS) -s -o $@ $^ $(call obj_of,cli) $(LINK) $(LIBS)\n")
    done = subprocess.run(["make", "-s", "-f", "-", f"{tmp_path}/hearsay"], input=rules, cwd=ROOT, env=clean_env(), text=True,
                          capture_output=True)
    assert done.returncode == 0, done.stderr
    for options, code, words in (([], 0, "the options are fine"), (ENGINE, 1, "install the package libnats-dev")):
        done = subprocess.run([tmp_path / "hearsay", "broker", "--check-config", *options], cwd=tmp_path, env=clean_env(), text=True,
                              capture_output=True)
        assert done.returncode == code and words in done.stderr, done


def test_the_embedded_engine_does_not_load_libnats(broker):
    with open(f"/proc/{broker.pid}/maps") as f:
        maps = f.read()
    assert os.path.basename(BIN) in maps and "libnats" not in maps


@pytest.mark.long
@needs_nats
def test_wrong_options(tmp_path):
    assert check_config(tmp_path, "engine = jetstream\nnats = nats://a:1, tls://u:p@b, [::1]:2\nnats = c\n").returncode == 0
    for text, words in (("", "needs 1 to 32 servers"), ("nats = http://a", "must begin with nats://"),
                        ("nats = nats://u:hunter2@a:99999", "nats 'a:99999': the port"), ("nats = nats://", "write nats://HOST:PORT"),
                        ("nats = a\nnats-user = u", "both nats-user and nats-password"), ("nats = a\nnats-key = k", "nats-cert"),
                        ("nats = a\nnats-credentials = none.creds", "nats-credentials 'none.creds' cannot be read"),
                        ("nats = a\nnats-monitor = localhost:8222", "write http://HOST:PORT"),
                        ("nats = a\nnats-monitor = http://", "write http://HOST:PORT")):
        done = check_config(tmp_path, f"engine = jetstream\n{text}\n")
        assert done.returncode == 1 and words in done.stderr and "hunter2" not in done.stderr, (text, done.stderr)


@pytest.mark.long
@needs_nats
def test_a_share_of_the_file_system(tmp_path):
    # Broken if a share becomes a stream's limit in bytes.
    done = check_config(tmp_path, "retention-bytes = 25%\n", *ENGINE)
    assert done.returncode == 1 and "give a size such as 10G instead of a share" in done.stderr


# ---- reaching the servers


@pytest.mark.long
@needs_nats
def test_no_server_is_reachable(cluster):
    servers = serve(cluster, start=False)
    b = broker_of(cluster, *servers.options(), ready=False)
    wait_not_ready(b, "no server is reachable")
    assert b.http("GET", "/healthz").status == 200
    for method, path in (("POST", "/topics/a"), ("GET", "/topics/a"), ("GET", "/topics"), ("GET", "/latest/a"), ("GET", "/retained/a")):
        answer = b.http(method, path, b"")
        assert (answer.status, answer.json()["code"]) == (503, "not_ready") and "no server" in answer.json()["detail"], path
    s = JsonSocket(b.port)
    s.send({"type": "publish", "topic": "a", "message": "x"}, {"type": "subscribe", "topic": "a"})
    assert all("no server is reachable" in s.read()["error"] for _ in range(2))
    s.close()
    with mqtt.Wire(b) as w:
        assert w.connect(b"early") == (0, 3)
    assert "no server is reachable" in b.cli("status").stdout

    servers.start()
    b.wait_ready(30)
    sub = b.subscribe("a")
    b.publish("a", "before")
    servers[0].process.terminate()
    servers[0].process.wait(30)
    wait_not_ready(b, "no server is reachable")
    servers.start()
    wait_for(lambda: all(s["up"] for s in b.cluster()["engine"]["streams"]), 30, "all streams")
    b.publish("a", "after")
    sub.wait_count(2)
    assert sub.bodies() == ["before", "after"]
    sub.close()


@pytest.mark.long
@needs_nats
def test_what_a_broker_missed_is_read_from_the_stream(cluster):
    servers = serve(cluster)
    near, far = broker_of(cluster, *servers.options()), free_ports(1)[0]
    relay = Relay(far, "127.0.0.1")
    relay.goal = ("127.0.0.1", servers[0].port)
    cluster.relays.append(relay)
    b = broker_of(cluster, "--engine", "jetstream", "--nats", f"127.0.0.1:{far}", *servers.options()[4:])
    sub = b.subscribe("#")
    relay.cut()
    for i in range(200):
        near.publish("a", str(i))
    relay.heal()
    sub.wait_count(200, 30)
    assert sub.bodies() == [str(i) for i in range(200)]
    sub.close()


@pytest.mark.long
@needs_nats
def test_user_password_and_permissions(cluster):
    calls = ", ".join(f'"$JS.API.{call}.*"' for call in ("STREAM.INFO", "STREAM.CREATE", "STREAM.MSG.GET", "DIRECT.GET"))
    allowed = f'publish: ["hearsay.hearsay.>", "$JS.API.INFO", {calls}], subscribe: ["hearsay.hearsay.>", "_INBOX.>"]'
    servers = serve(cluster, settings=f"""authorization {{ users: [
        {{user: broker, password: hunter2, permissions: {{ {allowed} }} }}
        {{user: mute, password: x, permissions: {{ publish: "other" }} }} ] }}""")
    wrong = broker_of(cluster, *servers.options(), "--nats-user", "broker", "--nats-password", "hunter3", ready=False)
    mute = broker_of(cluster, *servers.options(scheme="nats://mute:x@"), ready=False)
    wait_not_ready(wrong, "refuses the login")
    wait_not_ready(mute, "Permissions Violation")
    right = broker_of(cluster, *servers.options(), "--nats-user", "broker", "--nats-password", "hunter2")
    by_url = broker_of(cluster, *servers.options(scheme="nats://broker:hunter2@"))
    right.publish("a", "x")
    assert [m["body"] for m in by_url.read_all()] == ["x"] and by_url.http("GET", "/latest/a").body == b"x"
    assert "refuses" not in right.stderr() + by_url.stderr()
    assert not [b for b in cluster.brokers if "hunter" in b.stderr() + json.dumps(b.cluster())]


class NKey:
    """An Ed25519 key as NATS writes it; `kind`: O, A or U for an operator, an account or a user."""

    def __init__(self, folder, kind, name):
        seed, self.file, prefix = hashlib.sha256(name.encode()).digest(), os.path.join(folder, name + ".der"), (ord(kind) - 65) << 3
        with open(self.file, "wb") as f:
            f.write(bytes.fromhex("302e020100300506032b657004220420") + seed)
        public = subprocess.check_output(["openssl", "pkey", "-inform", "DER", "-in", self.file, "-pubout", "-outform", "DER"])[-32:]
        self.public, self.seed = self.text(bytes([prefix]) + public), self.text(bytes([18 << 3 | prefix >> 5, prefix << 3 & 255]) + seed)

    @staticmethod
    def text(raw):
        return base64.b32encode(raw + struct.pack("<H", binascii.crc_hqx(raw, 0))).decode().rstrip("=")

    def vouch(self, other, **claims):
        def encode(data):
            return base64.urlsafe_b64encode(data).decode().rstrip("=")
        text = ".".join(encode(json.dumps(part).encode()) for part in (
            {"typ": "JWT", "alg": "ed25519-nkey"},
            {"jti": other.public, "iat": int(time.time()), "iss": self.public, "sub": other.public, "nats": {"version": 2, **claims}}))
        with open(self.file + ".text", "w") as f:
            f.write(text)
        return text + "." + encode(subprocess.check_output(
            ["openssl", "pkeyutl", "-sign", "-rawin", "-keyform", "DER", "-inkey", self.file, "-in", self.file + ".text"]))


@pytest.mark.long
@needs_nats
def test_a_credentials_file(cluster, tmp_path):
    operator, system, account, user, stranger = (NKey(cluster.folder, kind, f"key{i}") for i, kind in enumerate("OAAUU"))
    free = dict.fromkeys(("subs", "data", "payload"), -1)
    limits = {**free, **dict.fromkeys(("conn", "disk_storage", "streams", "consumer"), -1), "wildcards": True}
    servers = serve(cluster, settings=f"""operator: "{operator.vouch(operator, type='operator')}"
        system_account: {system.public}
        resolver: MEMORY
        resolver_preload {{ {system.public}: "{operator.vouch(system, type='account')}"
                           {account.public}: "{operator.vouch(account, type='account', limits=limits)}" }}""")

    def write(key):
        (tmp_path / "new").write_text(
            f"-----BEGIN NATS USER JWT-----\n{account.vouch(user, type='user', **free)}\n------END NATS USER JWT------\n\n"
            f"-----BEGIN USER NKEY SEED-----\n{key.seed}\n------END USER NKEY SEED------\n")
        os.rename(tmp_path / "new", tmp_path / "broker.creds")
    write(stranger)
    b = broker_of(cluster, *servers.options(), "--nats-credentials", "broker.creds", ready=False)
    wait_not_ready(b, "refuses the login")
    write(user)  # it needs no restart
    b.wait_ready(30)
    b.publish("a", "x")


@pytest.mark.long
@needs_nats
def test_tls(cluster):
    for name in ("ours", "theirs"):
        assert hearsay("tls", "init", "--host", "localhost", "--dir", name, cwd=cluster.folder).returncode == 0
    ours = os.path.join(cluster.folder, "ours")
    cert, key = (next(os.path.join(ours, f) for f in os.listdir(ours) if f.endswith(end) and f != "ca" + end) for end in (".crt", ".key"))
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=broker",
                    "-keyout", "client.key", "-out", "client.crt"], cwd=cluster.folder, check=True, capture_output=True)
    servers = serve(cluster, settings=f'tls {{ cert_file: "{cert}", key_file: "{key}", ca_file: "{cluster.folder}/client.crt", verify: true }}')

    def start(ca, host="localhost", login=("--nats-cert", "client.crt", "--nats-key", "client.key")):
        return broker_of(cluster, "--engine", "jetstream", "--nats", f"tls://{host}:{servers[0].port}", "--nats-replicas", "1",
                         "--streams", "1", "--nats-ca", f"{ca}/ca.crt", *login, ready=False)
    right, wrong = start("ours"), [start("theirs"), start("ours", "127.0.0.1"), start("ours", login=())]
    for b in wrong:
        wait_not_ready(b, "check the options nats, nats-ca")
    right.wait_ready(30)
    right.publish("a", "x" * 100000)
    assert len(right.read_all()[0]["body"]) == 100000


# ---- the streams


@pytest.mark.long
@needs_nats
def test_foreign_streams_are_named_and_never_changed(cluster):
    servers = serve(cluster)
    good = broker_of(cluster, *servers.options())
    with nats.Direct(servers[0]) as direct:
        direct.api("STREAM.CREATE.hearsay-taken-0", {"name": "hearsay-taken-0", "subjects": ["orders.>"]})
        taken = broker_of(cluster, *servers.options(), "--cluster", "taken", ready=False)
        more = broker_of(cluster, *servers.options(streams=4), ready=False)
        three = broker_of(cluster, *servers.options(), "--nats-replicas", "3", "--cluster", "three", ready=False)
        shorter = broker_of(cluster, *servers.options(), "--retention", "1h")
        wait_not_ready(taken, "stream hearsay-taken-0 has a foreign setting, which the broker does not change: subjects is")
        wait_not_ready(more, "but this broker has streams = 4")
        wait_not_ready(three, "stream hearsay-three-0 cannot be created")
        assert "stream hearsay-hearsay-0 has max_age 2592000000 ms" in shorter.stderr()
        assert taken.http("POST", "/topics/a", b"x").status == 503

        config = direct.api("STREAM.INFO.hearsay-hearsay-1")["config"]
        direct.api("STREAM.UPDATE.hearsay-hearsay-1", {**config, "max_msgs_per_subject": 5})
        wait_not_ready(good, "stream hearsay-hearsay-1 has a foreign setting, which the broker does not change: max_msgs_per_subject is 5")
        streams = {s["config"]["name"]: s["config"] for s in direct.api("STREAM.LIST")["streams"]}
        assert len(streams) == 7 and streams["hearsay-taken-0"]["subjects"] == ["orders.>"]
        assert direct.api("STREAM.INFO.hearsay-hearsay-1")["config"] == {**config, "max_msgs_per_subject": 5}
        direct.api("STREAM.UPDATE.hearsay-hearsay-1", config)
    good.wait_ready(30)


@pytest.mark.long
@needs_nats
def test_a_stream_that_was_deleted_is_a_new_one(cluster):
    servers = serve(cluster)
    b = broker_of(cluster, *servers.options(streams=1))
    sub = b.subscribe("a")
    old = [b.publish("a", "old") for _ in range(3)][-1]
    with nats.Direct(servers[0]) as direct:
        direct.api("STREAM.DELETE.hearsay-hearsay-0")
        wait_not_ready(b, "hearsay-hearsay-0-kept belongs to a stream hearsay-hearsay-0 that was deleted")
        direct.api("STREAM.DELETE.hearsay-hearsay-0-kept")
    broker_of(cluster, *b.args)
    wait_for(lambda: b.http("POST", "/topics/a", b"new").status == 201, 30)
    assert "is a new one" in b.stderr()
    assert [m["body"] for m in b.poll("a", old["cursor"])[0]] == ["new"]
    assert b.http("GET", "/latest/a").body == b"new"
    sub.wait_count(4)
    sub.close()


@pytest.mark.long
@needs_nats
@pytest.mark.parametrize("limit", [("--retention", "1s"), ("--retention-bytes", "100K")])
def test_retention_leaves_the_newest_and_the_retained_message(cluster, limit):
    servers = serve(cluster)
    b = broker_of(cluster, *servers.options(streams=1), *limit)
    with nats.Direct(servers[0]) as direct:
        def state(end=""):
            return direct.api("STREAM.INFO.hearsay-hearsay-0" + end)["state"]
        wait_for(lambda: b.publish("other", "x") and state("-kept")["messages"] == 1, 30, "the servers to copy")
        cursor = b.publish("other", "seen")["cursor"]
        retained = b.publish("door", "open", headers={"Hearsay-Retain": "1"})
        newest = b.publish("door", "a draught", headers={"Content-Type": "text/x"})
        seq = int(retained["id"].split("-")[1])
        wait_for(lambda: state("-kept")["messages"] == 3, 30)
        wait_for(lambda: b.publish("other", "x" * 20000) and state()["first_seq"] > seq + 1, 30)
        wait_for(lambda: limit[1] != "1s" or state()["messages"] == 0, 30, "retention to end")
    for topic_filter in ("door", "%23"):
        def first_gap():  # the broker learns of retention once a second
            gap = b.http("GET", f"/topics/{topic_filter}?cursor={cursor}").json()["gaps"][0]
            return gap["to"] > seq and gap
        assert [wait_for(first_gap)[name] for name in ("from", "at")] == [seq, 0]
    assert b.poll("door")[0] == []
    answer = b.http("GET", "/latest/door")
    assert (answer.body, answer.headers["Hearsay-Id"], answer.headers["Content-Type"]) == (b"a draught", newest["id"], "text/x")
    assert [(m["id"], m["body"]) for m in b.http("GET", "/retained/%23").json()["messages"]] == [(retained["id"], "open")]
    assert "door" in [t["topic"] for t in b.http("GET", "/topics").json()["topics"]]
    with nats.Direct(servers[0]) as direct:
        config = direct.api("STREAM.INFO.hearsay-hearsay-0")["config"]
        direct.api("STREAM.UPDATE.hearsay-hearsay-0", {**config, "max_age": 0, "max_bytes": -1})
        wait_for(lambda: "has max_age 0 ms and max_bytes 0" in b.stderr(), what="the broker to see the new limits")
        assert b.http("GET", "/latest/door").body == b"a draught"
        direct.api("STREAM.DELETE.hearsay-hearsay-0-kept")
    assert (b.http("GET", "/topics").status, b.http("GET", "/latest/door").status) == (200, 404)


@pytest.mark.long
@needs_nats
def test_a_full_server(cluster):
    b = broker_of(cluster, *serve(cluster, jetstream="max_file_store: 2MB").options(), "--retention", "0")
    answers = [b.http("POST", "/topics/a", b"x" * 100000) for _ in range(30)]
    assert (answers[-1].status, answers[-1].json()["code"]) == (507, "disk_full")
    assert "Give JetStream more storage" in answers[-1].json()["detail"]
    assert [b.http("GET", "/readyz" + query).status for query in ("", "?for=publishes")] == [200, 503]
    assert [m["id"] for m in b.read_all()] == [a.json()["id"] for a in answers if a.status == 201] != []


@pytest.mark.long
@needs_nats
def test_an_account_that_is_nearly_full(cluster):
    servers = serve(cluster, settings="accounts { A: { jetstream: { max_file: 100MB }, users: [{user: u, password: p}] } }")
    b = broker_of(cluster, *servers.options(scheme="nats://u:p@"), "--disk-reserve", "99M")
    wait_for(lambda: b.http("POST", "/topics/a", b"x" * 100000).status == 507, 30)
    assert "the account has less room than disk-reserve" in b.stderr()


# ---- users and rules of the file


@pytest.mark.long
@needs_nats
def test_users_come_from_the_file(cluster, tmp_path):
    def user(name, secret, *lines):
        return "\n".join((f'[user "{name}"]', f"hash = sha256:{hashlib.sha256(secret.encode()).hexdigest()}", *lines, ""))

    def login(name, secret):
        return {"Authorization": "Basic " + base64.b64encode(f"{name}:{secret}".encode()).decode()}
    lamp = user("lamp", "s1", "publish = lamps/#", "publish = state/%u", "subscribe = lamps/+")
    rest = '[user "anonymous"]\n' + user("boss", "s2", "role = admin", "publish = #") + '[topic "lamps/#"]\nexpire = 1h\n'
    (tmp_path / "hearsay.conf").write_text(lamp + rest)
    b = broker_of(cluster, *serve(cluster).options(), "--config", "hearsay.conf")
    for who, topic, status in (({}, "lamps/a", 401), (login("lamp", "s2"), "lamps/a", 401), (login("lamp", "s1"), "doors/a", 403),
                               (login("lamp", "s1"), "lamps/a", 201), (login("lamp", "s1"), "state/lamp", 201),
                               (login("boss", "s2"), "doors/a", 201)):
        assert b.http("POST", f"/topics/{topic}", b"x", {**who, "Hearsay-Retain": "1"}).status == status, (who, topic)
    for path, member in (("/topics/%23?cursor=earliest", "messages"), ("/retained/%23", "messages"), ("/topics", "topics")):
        assert [m["topic"] for m in b.http("GET", path, headers=login("lamp", "s1")).json()[member]] == ["lamps/a"]
    assert b.http("GET", "/latest/doors/a", headers=login("lamp", "s1")).status == 403
    assert b.http("GET", "/latest/lamps/a", headers=login("lamp", "s1")).headers["Hearsay-Meta-Message-Expiry"] == "3600"
    assert [u["name"] for u in b.http("GET", "/users", headers=login("boss", "s2")).json()["users"]] == ["anonymous", "boss", "lamp"]
    assert b.http("GET", "/users/boss?publish=a", headers=login("boss", "s2")).json()["allowed"] == "all"
    assert b.http("POST", "/users/new", b'{"add":true}', login("boss", "s2")).status == 200
    assert "from the configuration file" in b.http("DELETE", "/users/lamp", headers=login("boss", "s2")).json()["detail"]

    sockets = {name: JsonSocket(b.port) for name in ("lamp", "boss")}
    for (name, s), secret in zip(sockets.items(), ("s1", "s2")):
        s.send({"type": "login", "user": name, "password": secret})
        assert s.read()["type"] == "ok"
    (tmp_path / "hearsay.conf").write_text("mqtt-acks = all\n" + rest)
    b.signal(signal.SIGHUP)
    wait_for(lambda: "the options stay as they are" in b.stderr())
    (tmp_path / "hearsay.conf").write_text(rest)
    b.signal(signal.SIGHUP)
    assert "this user was changed" in sockets["lamp"].read()["error"]
    sockets["boss"].send({"type": "publish", "topic": "a", "message": "x", "ack": True})
    assert sockets["boss"].read()["type"] == "ack"
    assert b.http("POST", "/topics/lamps/a", b"x", login("lamp", "s1")).status == 401


# ---- what "acknowledged" means


@pytest.mark.long
@needs_nats
def test_what_acknowledged_means(cluster):
    class Varz(http.server.BaseHTTPRequestHandler):
        """Debian's server is older than the setting: this answers as 2.10 does."""

        def do_GET(self):
            self.send_response(200)
            self.end_headers()
            self.wfile.write(json.dumps({"server_id": "N", "jetstream": {"config": self.server.config}}, indent=2).encode())

        def log_message(self, *_):
            pass

    def newer(**config):
        server = http.server.HTTPServer(("127.0.0.1", free_ports(1)[0]), Varz)
        server.config = config
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        cluster.closers += [server.shutdown, server.server_close]
        return f"http://127.0.0.1:{server.server_port}"
    servers = serve(cluster)
    always, lazy = newer(sync_interval=120 * 10**9, sync_always=True), newer(sync_interval=120 * 10**9)
    cases = [([], "warning", "cannot know when the servers sync acknowledged"), ([always], "info", "acknowledged means on disk"),
             ([always, lazy], "warning", "syncs to disk only every 120000 ms"),
             ([f"http://127.0.0.1:{servers[0].monitor}"], "warning", "if a majority of the servers loses power"),
             ([always, f"http://127.0.0.1:{servers[0].port}"], "warning", "not the monitoring port")]
    brokers = [broker_of(cluster, *servers.options(), *(f"--nats-monitor={url}" for url in urls), ready=False) for urls, _, _ in cases]
    for b, (_, level, words) in zip(brokers, cases):
        assert level in wait_for(lambda: next((line for line in b.stderr().splitlines() if words in line), None), 20, words)
        b.wait_ready(30)
        wait_for(lambda: words in b.cluster()["engine"]["acknowledged"], 20, words)


@pytest.mark.long
def test_a_password_file_closes_the_broker_from_its_start(cluster, tmp_path):
    (tmp_path / "password").write_text("a secret\n")
    servers = serve(cluster, start=False)
    b = broker_of(cluster, *servers.options(), "--admin-password-file", str(tmp_path / "password"), ready=False)
    wait_for(lambda: "jetstream:" in b.stderr())
    assert b.http("GET", "/cluster").status == 401
    servers.start()
    b.wait_ready(60)
    added = hearsay("user", "add", "lamp", "--publish", "door", "--port", str(b.port), "--user", "admin", env={"HEARSAY_PASSWORD": "a secret"})
    assert added.returncode == 0, added
    b.signal(signal.SIGHUP)
    wait_for(lambda: "reloaded" in b.stderr())
    assert b.http("POST", "/topics/door", b"x").status == 401
    b.kill()
    (tmp_path / "password").write_text("another")
    b.start()
    assert [b.http("GET", "/users", headers=as_admin(p)).status for p in ("another", "a secret")] == [200, 401]
    lamp = {"Authorization": "Bearer " + added.stdout.strip()}
    assert [b.http("POST", "/topics/" + t, b"x", lamp).status for t in ("door", "safe")] == [201, 403]
    assert b.http("POST", "/topics/door", b"x").status == 401
