"""TLS on the broker's one port, beside everything that comes without it."""

import contextlib
import hashlib
import json
import os
import re
import signal
import socket
import ssl
import subprocess
import threading
import time

import pytest

from support import mqtt, peer
from support.certificates import make_cert, openssl, sign
from support.cluster import BIN, SLOW, clean_env, curl, free_ports, hearsay, wait_for
from support.tls import connect, context, get, read_until
from support.users import add

DAY = 24 * 3600


@pytest.fixture
def secured(cluster):
    cert, key = make_cert(cluster.folder, "one")
    broker = cluster.add(free_ports(1)[0], args=["--tls-cert", cert, "--tls-key", key]).start()
    broker.cert = cert
    return broker


def test_every_protocol(secured):
    # Broken if a protocol works without TLS alone, or one port does not serve both.
    port = str(secured.port)
    code, said = curl("--cacert", secured.cert, "-d", "by curl",
                      f"https://localhost:{port}/topics/a")
    assert code == 0 and json.loads(said)["lamport"] > 0
    with connect(secured) as stream, connect(secured) as lines, connect(secured) as ws:
        stream.sendall(b"GET /topics/a?cursor=earliest HTTP/1.1\r\nHost: localhost\r\n"
                       b"Accept: text/event-stream\r\n\r\n")
        read_until(stream, b"by curl")
        lines.sendall(b'{"type":"publish","topic":"a","message":"by JSON"}\n')
        read_until(stream, b"by JSON")
        ws.sendall(b"GET /mqtt HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\n"
                   b"Connection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
                   b"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n"
                   b"Sec-WebSocket-Protocol: mqtt\r\n\r\n")
        assert read_until(ws, b"\r\n\r\n").startswith(b"HTTP/1.1 101")
        sub = subprocess.Popen(["mosquitto_sub", "-h", "localhost", "-p", port, "--cafile",
                                secured.cert, "-t", "a", "-C", "2", "-q", "2", "-W", "20"],
                               stdout=subprocess.PIPE, text=True, env=clean_env())
        wait_for(lambda: secured.metric("mqtt_filters") == 1, what="mosquitto_sub")
        subprocess.run(["mosquitto_pub", "-h", "localhost", "-p", port, "--cafile", secured.cert,
                        "-t", "a", "-m", "by MQTT", "-q", "2"], check=True, timeout=20,
                       env=clean_env())
        read_until(stream, b"by MQTT")
        # The client prints a message of QoS 2 only after PUBREL, so one of QoS 1 could overtake it.
        assert sub.stdout.readline() == "by MQTT\n"
        secured.publish("a", "plain")
        read_until(stream, b"plain")
        assert sub.communicate(timeout=20)[0] == "plain\n"


def test_versions_and_protocols(secured):
    # Broken if a client of today is refused, or one of 2010 is not.
    at = ["-connect", f"localhost:{secured.port}", "-CAfile", secured.cert]
    for version, works in (("-tls1_3", True), ("-tls1_2", True), ("-tls1_1", False)):
        done = openssl("s_client", *at, version, "-cipher", "ALL:@SECLEVEL=0", input="")
        assert ("Verify return code: 0 (ok)" in done.stdout and done.returncode == 0) == works
    for offered, chosen in ((["mqtt"], "mqtt"), (["h2", "http/1.1"], "http/1.1"), (["h2"], None),
                            (["mqtt", "http/1.1"], "http/1.1")):
        c = context(secured)
        c.set_alpn_protocols(offered)
        with connect(secured, c) as conn:
            assert conn.selected_alpn_protocol() == chosen


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
def test_a_session_is_resumed(secured, version):
    # Broken if a device that comes back pays for a whole handshake.
    c = context(secured, minimum_version=version, maximum_version=version)
    with connect(secured, c) as first:
        get(first)
        session = first.session
        assert not first.session_reused
    with connect(secured, c, session=session) as again:
        get(again)
        assert again.session_reused


def test_a_new_certificate(secured):
    # Broken if SIGHUP drops a client, or new ones see the old certificate.
    def subject():
        with connect(secured, c) as conn:
            return dict(x[0] for x in conn.getpeercert()["subject"])["commonName"]

    c = context(secured)
    cert, key = make_cert(secured.folder, "two", key="rsa")
    c.load_verify_locations(cert)
    assert subject() == "one"
    with connect(secured, c) as stays:
        get(stays)
        os.replace(cert, secured.cert)
        os.replace(key, secured.cert.replace(".crt", ".key"))
        secured.signal(signal.SIGHUP)
        wait_for(lambda: subject() == "two", what="the new certificate")
        get(stays)


def test_a_faulty_certificate_changes_nothing(secured):
    # Broken if a mistake takes the certificate away, or does not say where it is.
    other, rsa = make_cert(secured.folder, "other"), make_cert(secured.folder, "rsa", key="rsa")
    locked = f"{secured.folder}/locked.key"
    openssl("ec", "-in", other[1], "-aes256", "-passout", "pass:x", "-out", locked)
    key = secured.cert.replace(".crt", ".key")
    kept = {name: open(name, "rb").read() for name in (secured.cert, key)}
    for name, content, says in (
            (secured.cert, b"", "holds no certificate that can be used"),
            (secured.cert, None, "cannot read"),
            (key, open(other[1], "rb").read(), "does not belong to the certificate"),
            (key, open(rsa[1], "rb").read(), "does not belong to the certificate"),
            (key, open(locked, "rb").read(), "without a passphrase"),
            (key, b"-----BEGIN", "holds no private key")):
        os.remove(name)
        if content is not None:
            with open(name, "wb") as f:
                f.write(content)
        before = secured.stderr().count(says)
        secured.signal(signal.SIGHUP)
        wait_for(lambda: secured.stderr().count(says) > before, what=says)  # noqa: B023
        assert name in next(line for line in secured.stderr().splitlines() if says in line)
        with connect(secured, context_of(kept[secured.cert])) as conn:
            get(conn)
        with open(name, "wb") as f:
            f.write(kept[name])


def context_of(cert):
    return ssl.create_default_context(cadata=cert.decode())


def test_it_says_when_the_certificate_expires(cluster):
    # Broken if the certificate ends without a word.
    cert, key = make_cert(cluster.folder, "soon", days=13)
    broker = cluster.add(free_ports(1)[0], args=["--tls-cert", cert, "--tls-key", key]).start()
    wait_for(lambda: "expires in 12 days" in broker.stderr(), what="the warning")
    assert abs(broker.metric("tls_expires_timestamp_seconds") - time.time() - 13 * DAY) < 600


def test_files_that_cannot_serve(cluster):
    # Broken if the broker starts without the TLS that it was told to speak.
    cert, key = make_cert(cluster.folder, "one")
    keys = make_key(cluster, "keys")
    with open(keys, "a") as f:
        f.write("half of a key\n")
    for options, says in ((["--cluster-key", keys], "line 2 of"),
                          (["--tls-cert", key], "no certificate"),
                          (["--tls-cert", cert], "name its file with tls-key"),
                          (["--tls-key", key], "without tls-cert"),
                          (["--cluster-key-optional", "yes"], "without cluster-key"),
                          (["--tls-cert", cluster.folder], "is a folder")):
        done = hearsay("broker", "--port", str(free_ports(1)[0]), *options)
        assert done.returncode in (1, 2) and says in done.stderr, done.stderr
    os.chmod(key, 0o644)
    broker = cluster.add(free_ports(1)[0], args=["--tls-cert", cert, "--tls-key", key]).start()
    assert f"chmod o= {key}" in broker.stderr()


def test_handshakes_cut_and_broken(secured):
    # Broken if a client on a bad line gets no answer, or a hostile one harms others.
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    tls = context(secured).wrap_bio(incoming, outgoing, server_hostname="localhost")
    with socket.create_connection((secured.ip, secured.port), timeout=20) as plain:
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

        def step(call):
            while True:
                try:
                    result = call()
                except ssl.SSLWantReadError:
                    result = None
                for byte in outgoing.read():
                    plain.sendall(bytes([byte]))
                if result is not None:
                    return result
                incoming.write(plain.recv(65536))

        step(lambda: tls.do_handshake() or True)
        step(lambda: tls.write(b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n"))
        assert step(lambda: tls.read(65536)).startswith(b"HTTP/1.1 200")
    for rubbish in (b"\x16", b"\x16\x03\x01\x00\x05hello", b"\x16\x03\x01\xff\xff" + b"x" * 70000,
                    b"\x16\x03\x01\x00\x00", b"\x16" * 3000):
        with socket.create_connection((secured.ip, secured.port), timeout=20) as plain:
            plain.sendall(rubbish)
            plain.shutdown(socket.SHUT_WR)
            while plain.recv(65536):
                pass
    with connect(secured) as conn:
        get(conn)
    wait_for(lambda: secured.metric("conns_open") == 1, what="the others to go")


def test_handshakes_leave_room_for_others(cluster):
    # Broken if those who never end a handshake can take all connections, or are forgotten in the count.
    cert, key = make_cert(cluster.folder, "few")
    broker = cluster.add(free_ports(1)[0], args=["--tls-cert", cert, "--tls-key", key])
    broker.cert, broker.rlimit = cert, (256, 256)
    broker.start()
    begun = [socket.create_connection((broker.ip, broker.port), timeout=10) for _ in range(150)]
    for conn in begun:
        conn.sendall(b"\x16\x03\x01")
    wait_for(lambda: broker.metric("tls_conns_total") + broker.metric("conns_over_limit_total") >= 150, what="all handshakes counted")
    refused = int(broker.metric("conns_over_limit_total"))
    assert refused > 0
    assert broker.metric("tls_conns_total") == 150 - refused > 50
    assert broker.http("GET", "/healthz").status == 200
    for conn in begun:
        conn.close()
    wait_for(lambda: broker.metric("conns_open") == 1, what="the others to go")
    with connect(broker) as conn:
        get(conn)


@pytest.mark.long
def test_large_messages_and_slow_readers(secured):
    # Broken if what a socket does not take at once is lost, or sealed in the wrong order.
    bodies = [bytes([65 + i]) * 900_000 for i in range(12)]

    def publish():
        with connect(secured) as conn:
            for body in bodies:
                conn.sendall(b"POST /topics/large HTTP/1.1\r\nHost: localhost\r\n"
                             b"Content-Length: %d\r\n\r\n" % len(body) + body)
                read_until(conn, b"}")

    with connect(secured) as conn:
        conn.sendall(b"GET /topics/large HTTP/1.1\r\nHost: localhost\r\n"
                     b"Accept: application/x-ndjson\r\n\r\n")
        read_until(conn, b"\r\n\r\n")
        thread = threading.Thread(target=publish)
        thread.start()
        got = b""
        while got.count(b'"body":"') < len(bodies) or not got.endswith(b"\n"):
            part = conn.recv(4096 if len(got) < 1_000_000 else 65536)
            assert part
            got += part
        thread.join()
    for body in bodies:
        assert body in got


@pytest.mark.long
@pytest.mark.skipif(SLOW, reason="a sanitizer takes its own memory")
def test_memory_of_a_connected_client(secured):
    # Broken if a house full of devices costs a machine of its own.
    count, c = 400, context(secured)

    def idle():
        conn = connect(secured, c)
        conn.sendall(mqtt.packet(0x10, mqtt.text(b"MQTT") + bytes([4, 2, 0, 0])
                                 + mqtt.text(b"device%d" % len(conns))) + mqtt.subscribe(b"a"))
        assert conn.recv(100)
        return conn

    def memory():
        with open(f"/proc/{secured.process.pid}/status") as f:
            return int(re.search(r"VmRSS:\s+(\d+)", f.read())[1])

    conns = []
    conns += [idle() for _ in range(50)]
    before = memory()
    conns += [idle() for _ in range(count)]
    each = (memory() - before) / count
    print("KiB for each client:", each)
    assert each <= 24
    for conn in conns:
        conn.close()


def test_the_commands_that_tls_init_prints(cluster):
    # Broken if a newcomer does what is printed, and it does not work.
    port = free_ports(1)[0]
    done = subprocess.run([BIN, "tls", "init", "--host", "localhost", "--host", "127.0.0.1"],
                          cwd=cluster.folder, capture_output=True, text=True, env=clean_env())
    assert done.returncode == 0, done.stderr
    commands = [line.strip() for line in done.stdout.splitlines() if line.startswith("  ")]
    assert [c.split()[0] for c in commands] == ["hearsay", "curl", "hearsay",
                                                "mosquitto_pub"]
    options = re.findall(r"--tls\S+ \S+", commands[0])
    broker = cluster.add(port, args=" ".join(options).split()).start()
    for command in commands[1:]:
        command = command.replace("3000", str(port))
        command = command.replace("hearsay status", f"{BIN} status --port {port}")
        subprocess.run(["bash", "-c", command], cwd=cluster.folder, check=True, timeout=20,
                       env=clean_env())
    # mosquitto_pub does not wait until its message is there.
    wait_for(lambda: [m["body"] for m in broker.read_all("hello")] == ["hello, world"] * 2, what="both messages")
    again = subprocess.run([BIN, "tls", "init", "--host", "localhost"], cwd=cluster.folder,
                           capture_output=True, text=True, env=clean_env())
    assert again.returncode == 1 and "exists" in again.stderr
    wild = hearsay("tls", "init", "--host", "*.lan", "--dir", f"{cluster.folder}/wild")
    assert wild.returncode == 2 and "names no single broker" in wild.stderr
    wild = hearsay("tls", "init", "--host", "a.lan", "--host", "*.lan", "--dir", f"{cluster.folder}/wild")
    assert wild.returncode == 0 and "https://a.lan:3000" in wild.stdout


def test_an_authority_with_the_key_of_another(cluster):
    # Broken if a certificate is signed with a key that does not belong to ca.crt: no client would take it.
    for name in ("one", "two"):
        assert hearsay("tls", "init", "--host", "a.lan", "--dir", f"{cluster.folder}/{name}").returncode == 0
    os.replace(f"{cluster.folder}/two/ca.key", f"{cluster.folder}/one/ca.key")
    done = hearsay("tls", "init", "--host", "b.lan", "--dir", f"{cluster.folder}/one")
    assert done.returncode == 1 and "a certificate and its key" in done.stderr
    assert not os.path.exists(f"{cluster.folder}/one/b.lan.crt")


@pytest.fixture
def signed(cluster):
    """A broker whose certificate `hearsay tls init` has signed."""
    hearsay("tls", "init", "--host", "localhost", "--dir", f"{cluster.folder}/tls")
    at = f"{cluster.folder}/tls/localhost"
    return cluster.add(free_ports(1)[0], args=["--tls-cert", f"{at}.crt", "--tls-key",
                                               f"{at}.key"]).start()


def test_commands_speak_tls(signed):
    # Broken if an operator needs a port without TLS for the product's own commands.
    at = ["--broker", f"https://localhost:{signed.port}", "--cafile", f"{signed.folder}/tls/ca.crt"]
    lines = "".join(f"{i} {'x' * (i % 3000)}\n" for i in range(5000))
    done = hearsay("publish", *at, "--topic", "t", "--lines", stdin=lines)
    assert done.returncode == 0, done.stderr
    done = hearsay("subscribe", *at, "--topic", "t", "--from", "earliest", "--count", "5000")
    assert done.stdout == lines, done.stderr
    assert hearsay("status", *at).returncode == 0
    assert hearsay("topics", "--host", "localhost", "--port", str(signed.port), *at[2:]).returncode == 0
    assert signed.metric("tls_conns_total") >= 4


def test_whom_the_commands_trust(signed, cluster):
    # Broken if a stranger's certificate, or one for another name, is taken.
    stranger = make_cert(cluster.folder, "stranger")[0]
    plain = cluster.add(free_ports(1)[0]).start()
    ca = f"{cluster.folder}/tls/ca.crt"
    sign(f"{cluster.folder}/tls", "old", "DNS:localhost", days=-1)
    old = cluster.add(free_ports(1)[0], args=[f"--tls-{kind}={cluster.folder}/tls/old.{end}" for kind, end in
                                              (("cert", "crt"), ("key", "key"))]).start()
    wait_for(lambda: "has expired, and clients refuse it: renew it" in old.stderr(), what="the broker's own complaint")
    for host, port, cafile, says in (
            ("localhost", signed.port, stranger, "unable to get local issuer certificate; name the ca.crt"),
            ("127.0.0.1", signed.port, ca, "IP address mismatch; use a name that"),
            ("localhost", old.port, ca, "certificate has expired; renew it"),
            ("localhost", signed.port, f"{ca}.none", "No such file"),
            ("localhost", signed.port, f"{cluster.folder}/tls/localhost.key", "no certificate"),
            ("localhost", plain.port, ca, "the URL begins with http://")):
        done = hearsay("publish", "--host", host, "--port", str(port), "--cafile", cafile,
                       "--topic", "t", "x")
        assert done.returncode == 3 and says in done.stderr, done.stderr
    assert signed.read_all("t") == []


def test_clients_without_tls_are_refused(cluster):
    # Broken if one protocol lets them in, they are not told why, or brokers lose each other.
    cert, key = make_cert(cluster.folder, "one")
    secured = ["--tls-cert", cert, "--tls-key", key, "--tls-required", "yes"]
    brokers = cluster.make(2, args=secured)
    broker = brokers[0]
    broker.cert = cert
    wait_for(lambda: brokers[1].http("GET", "/readyz").status == 200, what="both")
    answer = broker.http("POST", "/topics/t", b"x")
    assert answer.status == 400 and answer.json()["code"] == "tls_required", answer
    assert "https://" in answer.json()["detail"]
    # What a load balancer asks; the same paths with an upgrade are MQTT.
    upgrade = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13",
               "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ==", "Sec-WebSocket-Protocol": "mqtt"}
    for method, path, status in (("GET", "/", 200), ("OPTIONS", "/", 204), ("GET", "/readyz", 200), ("GET", "/healthz", 200)):
        assert broker.http(method, path).status == status, path
    for path in ("/", "/readyz", "/mqtt"):
        assert broker.http("GET", path, headers=upgrade).status == 400, path
    with socket.create_connection((broker.ip, broker.port), timeout=20) as lines:
        lines.sendall(b'{"type":"publish","topic":"t","message":"x"}\n')
        assert b"tls_required" in lines.recv(1000)
        assert lines.recv(1000) == b""
    for version, refusal in ((4, 5), (5, 0x87)):
        with mqtt.Wire(broker) as wire:
            wire.send(mqtt.packet(0x10, mqtt.text(b"MQTT") + bytes([version, 2, 0, 0])
                                  + b"\0" * (version == 5) + mqtt.text(b"plain")))
            assert wire.read()[1][1] == refusal
    with connect(broker) as conn:
        conn.sendall(b"POST /topics/t?acks=2 HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n!")
        assert b'"copies":2' in read_until(conn, b"}")


def test_users_are_set_up_where_tls_is_required(signed):
    # Broken if an operator at the broker's machine has to find out its name and certificate for `--data`,
    # or if others may log in there without TLS.
    signed.args += ["--tls-required", "yes"]
    signed.restart()
    done = hearsay("user", "add", "ada", "--role", "admin", "--data", signed.data)
    assert done.returncode == 0, done.stderr
    login = {"Authorization": "Bearer " + done.stdout.strip()}
    assert signed.http("GET", "/users", headers=login).status == 200
    assert signed.http("GET", "/users").status == 200  # nobody has to log in yet
    assert signed.http("GET", "/cluster", headers=login).json()["code"] == "tls_required"


def test_certificates_of_clients(cluster, tmp_path):
    # Broken if a certificate opens more than its user may do, or one that nobody signed opens anything.
    keys, strangers = tmp_path / "keys", tmp_path / "strangers"
    for folder in (keys, strangers):
        made = hearsay("tls", "init", "--host", "localhost", "--dir", str(folder))
        assert made.returncode == 0, made.stderr
    one = cluster.make(1, args=["--tls-cert", f"{keys}/localhost.crt", "--tls-key", f"{keys}/localhost.key", "--tls-client-ca",
                                f"{keys}/ca.crt"])[0]
    add(one, "lamp", publish=["a"])
    add(one, "mail@example.org", publish=["b"])
    add(one, "anonymous")

    def publish(topic, *how):
        return curl("--cacert", f"{keys}/ca.crt", *how, "-d", "x", "-o", os.devnull, "-w", "%{http_code}",
                            f"https://localhost:{one.port}/topics/{topic}")[1]
    told, lamp = 0, sign(keys, "lamp")
    assert [publish(topic, *lamp) for topic in ("a", "b")] == ["201", "403"]
    other = sign(keys, "other", "email:mail@example.org,DNS:nobody")
    assert [publish(topic, *other) for topic in ("a", "b")] == ["403", "201"]
    assert publish("a", *sign(keys, "nobody")) == publish("a") == "401"
    for folder, days, why in ((strangers, 2, "signature failure"), (keys, -1, "has expired")):
        wait_for(lambda: time.monotonic() > told + 1)  # a line in each second
        assert publish("a", *sign(folder, "lamp", days=days)) == "000"
        [line] = wait_for(lambda why=why: [line for line in one.stderr().splitlines() if why in line], what=why)
        assert "refused the connection from 127.0.0.1:" in line and "; sign a new one" in line
        told = time.monotonic()
    lamp = sign(keys, "lamp")
    for name, code in (("lamp", 0), ("mail@example.org", 4)):
        done = subprocess.run(["mosquitto_pub", "-h", "localhost", "-p", str(one.port), "--cafile", f"{keys}/ca.crt", *lamp, "-u",
                               name, "-t", "a", "-m", "x"], capture_output=True, text=True, timeout=20)
        assert (done.returncode == 0) == (code == 0), done


def make_key(cluster, name):
    done = hearsay("key")
    assert re.fullmatch("[0-9a-f]{64}\n", done.stdout)
    path = f"{cluster.folder}/{name}.key"
    with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600), "w") as f:
        f.write(done.stdout)
    return path


def linked(brokers):
    wait_for(lambda: all(b.metric("links_open") == len(brokers) - 1 for b in brokers), 20,
             what="all links")


def test_brokers_with_the_same_key(cluster):
    # Broken if a cluster with a key does not work as one, or a stranger joins it or reads from it.
    key, other = make_key(cluster, "one"), make_key(cluster, "other")
    brokers = cluster.make(3, args=["--cluster-key", key])
    linked(brokers)
    assert brokers[0].http("POST", "/topics/t?acks=3", b"x" * 200_000).json()["copies"] == 3
    for args, here, there in (
            ([], "", "this cluster has a key"),
            (["--cluster-key", other, "--accept-empty", "yes"], "does not have the key", "does not have the key")):
        stranger = cluster.add(free_ports(1)[0], args=["--join", f"127.0.0.1:{brokers[0].port}",
                                                       *args]).start(ready=False)
        wait_for(lambda: there in stranger.stderr(), 20, what="the reason")
        assert "0.0.0.0:0" not in stranger.stderr()
        wait_for(lambda: stranger.metric("links_open") == 0, what="the end of a refused link")  # noqa: B023
        assert stranger.metric("streams") == 0
        assert brokers[0].metric("members") == 3
        stranger.kill()
    for says in ("without the key of this cluster", "refused the key of the broker at 127.0.0.1:"):
        assert any(says in b.stderr() for b in brokers), says


def test_a_peer_that_dies_in_the_handshake_is_not_said_to_lack_the_key(cluster):
    # Broken if the operator is told to replace a correct key because a broker has crashed.
    port, dying_port = free_ports(2)
    with socket.create_server(("127.0.0.1", dying_port)) as dying:
        dying.settimeout(20)
        args = ["--cluster-key", make_key(cluster, "one"), "--join", f"127.0.0.1:{dying_port}"]
        broker = cluster.add(port, args=args).start(ready=False)
        with dying.accept()[0] as link:
            link.recv(1)
    wait_for(lambda: "no link with the broker at" in broker.stderr(), 20, what="the warning")
    assert "does not have the key" not in broker.stderr()


@pytest.mark.long
def test_a_paused_peer_is_not_said_to_lack_the_key(cluster):
    # Broken if the operator is told to replace a correct key because a broker did not answer.
    a, b = cluster.make(2, args=["--cluster-key", make_key(cluster, "one")])
    linked([a, b])
    b.stop()
    a.pause()
    b.start(ready=False)
    wait_for(lambda: "no link with the broker at" in b.stderr(), 20, what="the warning")
    assert "does not have the key" not in b.stderr()
    a.resume()
    linked([a, b])


def test_a_link_without_the_key_gets_one_frame(cluster):
    # Broken if somebody who knows the cluster's name reads a byte of its data.
    broker = cluster.add(free_ports(1)[0], args=["--cluster-key", make_key(cluster, "one")]).start()
    broker.publish("secret", "secret")
    for c in (None, ssl._create_unverified_context()):
        conn = socket.create_connection((broker.ip, broker.port), timeout=10)
        if c:
            with pytest.raises(ssl.SSLError):  # there is no certificate
                c.wrap_socket(conn)
            continue
        conn.sendall(b"GET /peer HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\n"
                     b"Upgrade: hearsay-peer/1\r\n\r\n")
        got = b""
        while part := conn.recv(65536):
            got += part
        assert got.startswith(b"HTTP/1.1 101") and len(got) < 250
        assert b"secret" not in got and b"cluster-key" in got


def test_a_rogue_at_each_point_of_the_handshake(cluster):
    # Broken if somebody who knows all but the key, also its name, which goes over the line, learns more than that.
    path = make_key(cluster, "one")
    broker = cluster.add(free_ports(1)[0], args=["--cluster-key", path]).start()
    broker.publish("secret", "secret")
    with open(path) as f:
        name = hashlib.sha256(b"hearsay cluster key 1 " + bytes.fromhex(f.read())).hexdigest()
    done = openssl("s_client", "-connect", f"{broker.ip}:{broker.port}", "-tls1_3", "-ciphersuites", "TLS_AES_128_GCM_SHA256",
                   "-psk_identity", name, "-psk", "ab" * 32, input="GET /peer HTTP/1.1\r\n\r\n")
    assert done.returncode != 0 and "alert" in done.stderr and "secret" not in done.stdout

    upgrade = b"GET /peer HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: hearsay-peer/1\r\n\r\n"
    hello = peer.encode("HELLO", magic=b"HEARSAY1", version_min=1, version_max=1, cluster="hearsay", addr=("127.0.0.9", 9),
                        host="rogue", nonce=7, capabilities=126)
    heads = peer.encode("HEADS", flags=peer.HEADS_FULL, token=peer.NO_TOKEN, heads=[])
    said = upgrade + hello + heads
    for end in (10, len(upgrade) - 1, len(upgrade), len(upgrade) + 5, len(upgrade + hello), len(said)):
        with socket.create_connection((broker.ip, broker.port), timeout=10) as conn:
            conn.sendall(said[:end])
            conn.shutdown(socket.SHUT_WR)
            got = b""
            with contextlib.suppress(ConnectionResetError):
                while part := conn.recv(65536):
                    got += part
        assert len(got) < 400 and b"secret" not in got and b"rogue" not in got
    assert len(broker.cluster()["members"]) == 1


def test_a_ticket_is_no_key(cluster):
    # Broken if a client that resumes its own session with TLS counts as a broker.
    cert, cert_key = make_cert(cluster.folder, "one")
    broker = cluster.add(free_ports(1)[0], args=["--cluster-key", make_key(cluster, "k"),
                                                 "--tls-cert", cert, "--tls-key", cert_key]).start()
    broker.cert = cert
    c = context(broker)
    with connect(broker, c) as first:
        get(first)
        session = first.session
    with connect(broker, c, session=session) as again:
        assert again.session_reused
        again.sendall(b"GET /peer HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\n"
                      b"Upgrade: hearsay-peer/1\r\n\r\n")
        assert b"cluster-key" in read_until(again, b"too")


@pytest.mark.long
def test_a_running_cluster_gets_a_key(cluster):
    # Broken if brokers lose each other while one after another gets the key, or another one.
    brokers = cluster.make(3)
    linked(brokers)
    key = make_key(cluster, "one")
    for optional in ("yes", "no"):
        for broker in brokers:
            assert broker.stop() == 0
            broker.args = ["--cluster-key", key, "--cluster-key-optional", optional]
            broker.start()
            linked(brokers)
    old = open(key).read()
    new = hearsay("key").stdout
    for text in (old + new, new + old, new):
        with open(key, "w") as f:
            f.write(text)
        for broker in brokers:
            broker.signal(signal.SIGHUP)
            assert broker.stop() == 0
            broker.start()
            linked(brokers)
