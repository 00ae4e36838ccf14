"""Bridges, hooks and key sets trust the same authorities, and follow the same rules for proxies."""

import json
import shutil
from pathlib import Path

import pytest

from support.certificates import make_cert
from support.cluster import wait_for
from support.endpoint import Endpoint
from support.hooks import hook, reports
from support.listeners import start, wait_for_line
from support.reloading import reload
from support.users import add

pytestmark = pytest.mark.loopback_only


def key_set(url, *options):
    return "\n".join(['[jwt "shop"]', "issuer = shop", "audience = hearsay", f"keys-url = {url}", "rights-claim = r", "refresh = 1s", *options, ""])


def start_with(cluster, env, *sections):
    broker = start(cluster, "# A [jwt] section closes the broker, so this user comes first.", env=env)
    add(broker, "anonymous", role="admin")
    reload(broker, *sections)
    return broker


@pytest.mark.parametrize("option", ["ca-file = trusted.pem", ""], ids=["ca-file", "system"])
def test_all_three_read_their_authorities_again(cluster, option):
    certificate, trusted = make_cert(cluster.folder, "far"), Path(cluster.folder, "trusted.pem")
    far = cluster.add(3001, args=["--peers", "/dev/null", "--cluster", "far", "--tls-cert", certificate[0], "--tls-key", certificate[1]]).start()
    posts, keys = Endpoint(cluster, certificate=certificate), Endpoint(cluster, certificate=certificate)
    sections = [hook("h", posts.url, option), key_set(keys.url, option), f'[bridge "b"]\nurl = mqtts://127.0.0.1:3001\nout = t/#\n{option}\n']
    shutil.copy(make_cert(cluster.folder, "other")[0], trusted)
    broker = start_with(cluster, {} if option else {"SSL_CERT_FILE": str(trusted)}, *sections)
    broker.publish("t/1", "x")
    wait_for_line(broker, '[jwt "shop"]', "certificate")
    wait_for(lambda: all("certificate" in str(reports(broker)[name].get("last_error")) for name in "hb"))
    assert not posts.requests and not keys.requests and not far.read_all("t/1")
    shutil.copy(certificate[0], trusted)
    reload(broker, *sections)
    wait_for(lambda: posts.requests and keys.requests and far.read_all("t/1"), 20, "all three to trust the new authority")


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost", "LOCALHOST", "0x7f.1"])
def test_loopback_goes_through_no_proxy(cluster, host):
    proxy, local = Endpoint(cluster), Endpoint(cluster)
    url = local.url.replace("127.0.0.1", host)
    broker = start_with(cluster, {"http_proxy": proxy.url, "ALL_PROXY": proxy.url}, hook("near", url + "/near"),
                        hook("far", "http://far.invalid/"), key_set(local.url.replace("127.0.0.1", "localhost") + "/keys"))
    broker.publish("t/1", "x")
    wait_for(lambda: {request.path for request in local.requests} == {"/near", "/keys"})
    assert [request.path for request in proxy.wait(1)] == ["http://far.invalid/"]


@pytest.mark.parametrize("proxy", ["nonsense://me:secret@proxy.invalid", "http://me:secret@proxy.invalid:99999", "http://me:se/cret@127.0.0.1:9"])
def test_no_error_text_has_a_secret(cluster, proxy):
    broker = start_with(cluster, {"https_proxy": proxy}, hook("h", "https://me:secret@far.invalid/secret?secret"),
                        key_set("https://far.invalid/secret"))
    broker.publish("t/1", "x")
    wait_for(lambda: reports(broker)["h"].get("last_error"))
    wait_for_line(broker, '[jwt "shop"]', "cannot")
    assert "cret" not in broker.stderr() + json.dumps(broker.cluster())
