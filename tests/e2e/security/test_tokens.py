"""Logins with tokens that the npm package jose has signed (docs/operation/TOKENS.md)."""
import base64
import http.server
import json
import signal
import ssl
import subprocess
import threading
import time
from pathlib import Path

import pytest

from support import npm
from support.cluster import Http, hearsay, wait_for
from support.listeners import may_connect, start, wait_for_line
from support.raw import Closed
from support.rights import HttpClient, JsonClient, MqttClient, digest
from support.stream_socket import StreamSocket
from support.users import add, change

pytestmark = pytest.mark.loopback_only

SECTION = '[jwt "shop"]\nissuer = https://shop/\naudience = hearsay\n'
BY_CLAIM, BY_ROLE = SECTION + "key = keys\nrights-claim = rights\n", SECTION + "key = keys\nrole = device\n"
BY_URL = SECTION + "keys-url = http://127.0.0.1:8080/keys\nrights-claim = rights\n"


class Issuer:
    def __init__(self, process):
        self.process, self.keys = process, json.loads(process.stdout.readline())

    def sign(self, kid="ES256", header=None, **claims):
        claims = {"iss": "https://shop/", "aud": "hearsay", "sub": "lamp", "exp": time.time() + 600,
                  "rights": {"publish": ["%u/#"], "subscribe": ["#"]}} | claims
        print(json.dumps({"kid": kid, "header": header, "claims": claims}), file=self.process.stdin, flush=True)
        return self.process.stdout.readline().strip()

    def key_set(self, *kids):
        return json.dumps({"keys": [self.keys[kid]["jwk"] for kid in kids]}, indent=1)


@pytest.fixture(scope="module")
def issuer():
    with subprocess.Popen(["node", "issuer.mjs"], cwd=npm.install("jose"), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        yield Issuer(process)


@pytest.fixture
def keys(cluster, issuer):
    path = Path(cluster.folder, "keys")
    path.write_text(issuer.key_set("RS256", "ES256", "EdDSA"))
    return path


@pytest.fixture
def key_server(issuer):
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            server.requests += 1
            self.send_response(server.status)
            self.end_headers()
            self.wfile.write(server.body.encode())

    with http.server.HTTPServer(("127.0.0.1", 8080), Handler) as server:
        server.requests, server.status, server.body = 0, 200, issuer.key_set("ES256", "HS256")
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        yield server
        server.shutdown()


def bearer(token):
    return {"Authorization": "Bearer " + token}


def publish(broker, token, topic="lamp/state", **headers):
    return broker.http("POST", "/topics/" + topic, "on", bearer(token) | headers)


def encode(text):
    return base64.urlsafe_b64encode(text.encode()).decode().rstrip("=")


def test_every_algorithm_with_keys_as_editors_save_them(cluster, issuer):
    forms = {"plain": lambda key: key["text"], "jwk": lambda key: "\ufeff" + json.dumps(key["jwk"]),
             "windows": lambda key: "\ufeff" + "".join(f"  {line} \r\n" for line in key["text"].splitlines()) + "\r\n"}
    cases, config = [(kid, form) for kid in ("HS256", "RS256", "ES256", "EdDSA") for form in forms], ""
    cases += [("RS384", "plain"), ("RS512", "jwk"), ("PS256", "plain"), ("ES384", "jwk")]
    for kid, form in cases:
        Path(cluster.folder, kid + form).write_text(forms[form](issuer.keys[kid]), encoding="utf-8")
        option = "secret-file" if kid == "HS256" and form != "jwk" else "key"
        config += f'[jwt "{kid}{form}"]\nissuer = https://shop/\naudience = {kid}{form}\n{option} = {kid}{form}\nrights-claim = rights\n'
    broker = start(cluster, config)
    for kid, form in cases:
        token, other = (issuer.sign(kid, aud=["other", kid + form], sub=sub) for sub in ("lamp", "fan"))
        assert publish(broker, token).status == 201, (kid, form)
        signed = token.rpartition(".")[0]
        for signature in (other.rpartition(".")[2], token.rpartition(".")[2][:20], "A" * 86):
            assert b"signature is wrong" in publish(broker, signed + "." + signature).body


@pytest.mark.parametrize("command", ["rsa -pubin -in public -RSAPublicKey_out", "x509 -new -subj /CN=shop -force_pubkey public -key signer"])
def test_a_key_in_other_forms_of_pem(cluster, issuer, command):
    Path(cluster.folder, "public").write_text(issuer.keys["RS256"]["text"])
    for words in ("genpkey -algorithm ed25519 -out signer", command + " -out keys"):
        subprocess.run(["openssl", *words.split()], cwd=cluster.folder, check=True, capture_output=True)
    assert publish(start(cluster, BY_CLAIM), issuer.sign("RS256")).status == 201


def test_every_client_takes_a_long_token_with_the_rights_of_its_claim(cluster, issuer, keys):
    broker = start(cluster, BY_CLAIM)
    token = issuer.sign(padding="x" * 4000, rights={"publish": ["%u/#"], "deny_publish": ["%u/key"], "role": "admin"})
    assert [publish(broker, token, topic).status for topic in ("lamp/a", "lamp/key", "fan/a")] == [201, 403, 403]
    assert broker.http("GET", "/users?access_token=" + token).status == 403
    assert may_connect(broker, ("any", token)) and not may_connect(broker)
    with JsonClient(broker, None) as client:
        assert client.call(type="login", token=token)["type"] == "ok"
    assert hearsay("publish", "--topic", "lamp/a", "on", env={"HEARSAY_PASSWORD": token}).returncode == 0


def test_bad_tokens_are_refused_with_their_reason(cluster, issuer, keys):
    broker = start(cluster, BY_CLAIM)
    add(broker, "anonymous", publish=["#"])  # a bad token must not count as no login
    head, claims, signature = issuer.sign().split(".")
    for token, reason in [
        (encode('{"alg":"none"}') + f".{claims}.", "unsigned"),
        (encode('{"alg":"none"}') + f".{claims}.{signature}", "unsigned"),
        (f"{head}.{claims}.", "unsigned"),
        (f"{head}.{claims}.{signature}.a.b", "malformed"),
        (head + "." + encode('{"sub":"a","sub":"b"}') + "." + signature, "malformed"),
        (issuer.sign("publicAsSecret", {"kid": "RS256"}), "no key"),
        (issuer.sign("next"), "no key"),
        (issuer.sign("next", {"kid": None, "jwk": issuer.keys["next"]["jwk"]}), "signature is wrong"),
        (issuer.sign(header={"crit": ["b64"], "b64": True}), "extensions"),
        (issuer.sign(padding="x" * 5000), "longer than"),
        (issuer.sign(exp=int(time.time())), "has expired"),
        *((issuer.sign(exp=exp), "no valid expiry") for exp in (None, "2000000000", -1, 1.5e30, int(time.time() * 1000))),
        *((issuer.sign(**{claim: time.time() + 300}), "not valid yet") for claim in ("nbf", "iat")),
        (issuer.sign(iss="https://shop"), "final slash"),
        *((issuer.sign(aud=aud), "another service") for aud in (None, [], "hearsay2")),
        *((issuer.sign(sub=sub), "names no user") for sub in (None, "", "a\tb", "a\0", "x" * 129, ["lamp"])),
        *((issuer.sign(rights=rights), "rights-claim") for rights in (None, {"publish": ["#"], "deny": ["a"]})),
    ]:
        answer = publish(broker, token)
        assert answer.status == 401 and reason.encode() in answer.body, (reason, answer)
        assert not may_connect(broker, (token[:100], token))
    assert publish(broker, issuer.sign(sub="+")).status == 403
    wait_for_line(broker, "the token is unsigned")
    assert "eyJ" not in broker.stderr()


def test_the_log_names_a_claim_that_has_none_of_the_lists(cluster, issuer, keys):
    broker = start(cluster, BY_CLAIM)
    assert publish(broker, issuer.sign(rights={})).status == 403 and "gives no rights" not in broker.stderr()
    assert publish(broker, issuer.sign(rights={"pub": ["#"]})).status == 403
    wait_for_line(broker, "its claim 'rights' has none of the lists")


def test_a_key_serves_only_the_algorithm_that_it_names(cluster, issuer, keys):
    keys.write_text(json.dumps(issuer.keys["PS256"]["jwk"] | {"alg": "RS256"}))
    assert publish(start(cluster, BY_CLAIM), issuer.sign("PS256")).status == 401


def test_a_claim_chooses_only_among_the_listed_roles(cluster, issuer, keys):
    broker = start(cluster, BY_ROLE + "role = staff\nrole = missing\nrole-claim = realm.roles\nuser-claim = https://shop.example/id\n")
    add(broker, "device", publish=["%u/#"])
    add(broker, "staff", role="admin")
    add(broker, "root", role="admin")
    for roles, statuses in [(["x", "device"], [201, 403]), ("staff", [201, 201]), (["root"], [401, 401]), (["missing"], [401, 401])]:
        token = issuer.sign(realm={"roles": roles}, **{"https://shop.example/id": 7})
        assert [publish(broker, token, topic).status for topic in ("7/a", "8/a")] == statuses


@pytest.mark.parametrize("subject", ["lamp", "ä" * 60], ids=["short", "long"])
def test_a_session_belongs_to_the_subject(cluster, issuer, keys, subject):
    broker = start(cluster, BY_CLAIM)
    add(broker, "lamp", hash=digest("ewald.m.1980"), subscribe=["#"])
    assert may_connect(broker, ("lamp", "ewald.m.1980"))
    with MqttClient(broker, ("", issuer.sign(sub=subject)), "id", 4).connect(clean=False) as client:
        assert client.subscribe("lamp/state", 1)
    broker.restart()
    for login in [("lamp", "ewald.m.1980"), ("", issuer.sign(sub=subject + "2"))]:
        with MqttClient(broker, login, "id") as client, pytest.raises(Closed):
            client.connect()
    assert publish(broker, issuer.sign()).status == 201
    with MqttClient(broker, ("", issuer.sign(sub=subject)), "id", 4).connect(clean=False) as client:
        assert client.next_message().endswith(b"on")


@pytest.mark.long
def test_connections_end_with_their_token_and_the_will_is_sent(cluster, issuer, keys):
    broker = start(cluster, BY_CLAIM)
    expiry = int(time.time()) + 3
    short, long = ("any", issuer.sign(exp=expiry)), ("any", issuer.sign())
    with (MqttClient(broker, long, "watcher").connect() as watcher, MqttClient(broker, short, "lamp") as lamp,
          JsonClient(broker, short) as lines, JsonClient(broker, short) as renewed,
          HttpClient(broker, short) as idle, HttpClient(broker, short) as stream,
          StreamSocket(broker).get("/topics/t", short) as web):
        assert watcher.subscribe("lamp/will") and idle.call("GET", "/topics")[0] == 200
        lamp.connect(will=("lamp/will", "gone"))
        stream.begin("GET", "/topics/t", Accept="text/event-stream")
        renewed.call(type="login", token=long[1])
        assert watcher.next_message().endswith(b"gone") and time.time() > expiry - 0.5
        assert lamp.rest().startswith(b"\xe0") and b"expired" in lines.rest() and b" 200 " in stream.rest()
        assert "cursor" in web.row() and web.close_code() == 1000
        wait_for(lambda: time.time() >= expiry)
        assert idle.call("GET", "/topics")[0] == 401
        assert renewed.call(type="publish", topic="lamp/a", message="x", ack=True)["type"] == "ack"
    wait_for_line(broker, "shop:lamp", "its token has expired")


@pytest.mark.long
def test_the_role_decides_about_wills_and_delayed_messages_when_they_are_due(cluster, issuer, keys):
    broker = start(cluster, BY_ROLE)
    add(broker, "device", publish=["%u/#"], subscribe=["#"])
    token = issuer.sign()
    for name in ("denied", "allowed"):
        assert publish(broker, token, f"lamp/{name}/later", **{"Hearsay-Delay": "3s"}).status < 300
    waiting = "/delayed/" + publish(broker, token, **{"Hearsay-Delay": "1h"}).json()["id"]
    assert [broker.http("DELETE", waiting, headers=bearer(issuer.sign(sub=sub))).status for sub in ("fan", "lamp")] == [403, 200]
    with MqttClient(broker, ("", token), "a").connect(will=("lamp/denied/will", "x")) as client:
        assert change(broker, "device", deny_publish=["%u/denied/#"]).status == 200
        client.rest()
    with MqttClient(broker, ("", token), "b").connect(will=("lamp/allowed/will", "x")):
        wait_for(lambda: publish(broker, token).status == 201 and b"allowed/will" in Path(broker.db + "-wal").read_bytes(),
                 what="the will on disk")
        broker.kill()
    broker.start()

    def topics():
        return {row["topic"] for row in broker.http("GET", "/topics", headers=bearer(token)).json()["topics"]}

    wait_for(lambda: len(topics()) >= 3, 40)
    assert topics() == {"lamp/state", "lamp/allowed/will", "lamp/allowed/later"}


def test_sighup_ends_only_the_connections_of_a_removed_key(cluster, issuer, keys):
    broker = start(cluster, BY_CLAIM)
    with MqttClient(broker, ("", issuer.sign()), "").connect() as kept, MqttClient(broker, ("", issuer.sign("EdDSA")), "").connect() as ended:
        for text, line in [("{", "stay as they are"), (issuer.key_set("ES256"), "were reloaded")]:
            ended.ping()
            keys.write_text(text)
            broker.signal(signal.SIGHUP)
            wait_for_line(broker, line)
        ended.rest()
        kept.ping()


@pytest.mark.long
def test_a_new_key_is_fetched_at_once_but_not_for_each_unknown_one(cluster, issuer, key_server):
    broker = start(cluster, BY_URL)
    with MqttClient(broker, ("", issuer.sign()), "").connect() as client:
        key_server.body = issuer.key_set("next", "HS256")
        began = time.monotonic()
        assert publish(broker, issuer.sign("next")).status == 201
        client.rest()
    assert publish(broker, issuer.sign("HS256")).status == 401  # a published secret is none
    rest = issuer.sign().partition(".")[2]
    with Http(broker.port) as call:
        for i in range(500):
            assert call("GET", "/topics", headers=bearer(encode('{"alg":"ES256","kid":"%d"}' % i) + "." + rest)).status == 401
    assert key_server.requests <= 2 + (time.monotonic() - began) / 10
    assert broker.stderr().count("\n") < 50


@pytest.mark.long
def test_saved_keys_serve_during_an_outage_unless_they_are_damaged(cluster, issuer, key_server):
    broker, token = start(cluster, BY_URL), issuer.sign()
    assert publish(broker, token).status == 201
    for count, answer in enumerate([(503, issuer.key_set()), (200, "<html>"), (200, " " * 300000 + issuer.key_set())], 1):
        key_server.status, key_server.body = answer
        broker.restart()
        wait_for(lambda: broker.stderr().count("uses the keys that it has") == count)
        assert publish(broker, token).status == 201
    copy = Path(broker.data, "jwt-shop.keys")
    copy.write_text(copy.read_text().replace("HS256", "HS257"))
    broker.restart()
    assert publish(broker, token).status == 401


@pytest.mark.long
def test_keys_come_only_from_a_server_whose_certificate_is_trusted(cluster, issuer, key_server):
    folder, context = Path(cluster.folder), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    assert hearsay("tls", "init", "--host", "127.0.0.1", cwd=folder).returncode == 0
    context.load_cert_chain(folder / "tls/127.0.0.1.crt", folder / "tls/127.0.0.1.key")
    key_server.socket = context.wrap_socket(key_server.socket, server_side=True)
    config = BY_URL.replace("http://", "https://")
    broker = start(cluster, config)
    assert publish(broker, issuer.sign()).status == 401
    wait_for_line(broker, "certificate", "refuses these tokens")
    (folder / "hearsay.conf").write_text(config + "ca-file = tls/ca.crt\n")
    broker.signal(signal.SIGHUP)
    wait_for(lambda: publish(broker, issuer.sign()).status == 201)


@pytest.mark.long
def test_a_regular_fetch_notices_that_the_last_key_was_revoked(cluster, issuer, key_server):
    broker = start(cluster, BY_URL + "refresh = 1s\n")
    with MqttClient(broker, ("", issuer.sign()), "").connect() as client:
        key_server.body = issuer.key_set()
        client.rest()
    key_server.status = 503
    broker.restart()
    assert publish(broker, issuer.sign()).status == 401


@pytest.mark.long
def test_wrong_sections_and_keys_are_named(cluster, issuer, keys):
    pem, jwk = issuer.keys["RS256"]["text"], issuer.keys["RS256"]["jwk"]
    by_secret = BY_CLAIM.replace("key =", "secret-file =")
    for config, key, words in [
        (BY_CLAIM.replace("audience = hearsay", "audience ="), pem, "audience"),
        (SECTION + "key = keys\n", pem, "either role"),
        (BY_ROLE + "role = other\n", pem, "role-claim"),
        (BY_URL + "key = keys\n", pem, "exactly one"),
        (BY_URL.replace(":8080", ":1@other"), pem, "https://"),
        (BY_CLAIM.replace('"shop"', '"local"'), pem, "choose a name"),
        (BY_CLAIM + BY_CLAIM.replace('"shop"', '"two"'), pem, "same issuer"),
        (BY_CLAIM.replace("keys", "none"), pem, "cannot be read"),
        (by_secret, "short", "32 to 1024"),
        (by_secret, "".join(pem.splitlines()[1:-1]), "public key"),
        (BY_CLAIM, "", "neither PEM"),
        (BY_CLAIM, pem[:200], "damaged"),
        (BY_CLAIM, pem.replace("PUBLIC", "PRIVATE"), "private key"),
        (BY_CLAIM, json.dumps(jwk | {"n": jwk["n"][:172]}), "2048"),
        (BY_CLAIM, json.dumps(jwk | {"alg": "HS256"}), "another kind"),
        (BY_CLAIM, json.dumps(jwk | {"e": "AQ"}), "damaged"),
        (BY_CLAIM, json.dumps(issuer.keys["ES256"]["jwk"] | {"y": "A" * 43}), "damaged"),
        (BY_CLAIM, json.dumps({"keys": [jwk | {"kty": "rsa"}, jwk]}), "damaged"),
        (BY_CLAIM, issuer.key_set(*["EdDSA"] * 65), "more than 64"),
    ]:
        keys.write_text(key)
        Path(cluster.folder, "hearsay.conf").write_text(config)
        done = hearsay("broker", "--check-config", "--config", "hearsay.conf", cwd=cluster.folder)
        assert done.returncode == 1 and words in done.stderr, (words, done)
