"""Other people's programs against a broker: HTTP clients, and nginx and HAProxy in front of it."""
import http.client
import json
import subprocess
import types

import pytest

from support.cluster import JsonSocket, clean_env, free_ports, wait_for
from support.mqtt import Client
from support.proxies import OURS, Proxy, program, start_nginx
from support.raw import FORM, Raw, Stream, publish, request, request_bytes

NAME = "M\u00fcller"


def start_our_nginx(folder, broker):
    """As docs/operation/PROXIES.md shows it."""
    return start_nginx(folder, broker, OURS)


def start_haproxy(folder, broker):
    """With its usual health check: OPTIONS / in HTTP/1.0."""
    port, tcp = free_ports(2)
    with open(f"{folder}/haproxy.cfg", "w") as f:
        f.write(f"""
defaults
    mode http
    timeout connect 5s
    timeout client 60s
    timeout server 60s
listen hearsay
    bind 127.0.0.1:{port}
    option httpchk
    server one 127.0.0.1:{broker.port} check inter 100ms fall 1 rise 1
listen hearsay_tcp
    mode tcp
    bind 127.0.0.1:{tcp}
    server one 127.0.0.1:{broker.port}
""")
    return Proxy([program("haproxy"), "-db", "-f", "haproxy.cfg"], folder, port, tcp)


@pytest.fixture(params=[start_nginx, start_our_nginx, start_haproxy], ids=["nginx", "our nginx", "haproxy"])
def proxy(request, broker, tmp_path):
    one = request.param(tmp_path, broker)
    try:
        wait_for(lambda: one.says("/readyz") == 200, what="a broker that the proxy sends clients to")
        yield one
    finally:
        one.stop()


@pytest.mark.ci
def test_through_a_proxy(proxy, broker):
    # Broken if a broker behind a proxy were taken for dead, or a call worked less well than without.
    sent = publish(proxy, "t", "one", headers=[("Hearsay-Meta-A", "1")])
    for i in range(3):  # HAProxy has checked it again
        status, headers, body = request(proxy, "GET", "/topics/t?cursor=earliest&wait=0")
        assert status == 200 and json.loads(body)["messages"][0]["meta"] == {"a": "1"}
    with Raw(proxy) as raw:
        raw.send(request_bytes(proxy, "HEAD", "/latest/t"))
        while (line := raw.line().strip()):
            assert not line.lower().startswith(b"content-length") or line.endswith(b" 3")
        raw.send(request_bytes(proxy, "GET", "/latest/t"))
        assert raw.answer()[2] == b"one"
    form = f"cursor={sent['cursor']}&wait=0"
    assert request(proxy, "GET", "/topics/t", form, [FORM])[0] == 204, "the body came through"
    for accept in ("text/event-stream", "application/x-ndjson"):
        with Stream(proxy, "/topics/t?cursor=earliest", accept) as stream:
            stream.reads('"body":"one"')  # while the answer goes on
    assert request(proxy, "OPTIONS", "/topics")[1]["allow"] == "GET, HEAD, POST, DELETE, OPTIONS"


@pytest.mark.ci
@pytest.mark.parametrize("proxy", [start_our_nginx, start_haproxy], ids=["our nginx", "haproxy"], indirect=True)
def test_mqtt_of_web_pages_through_a_proxy(proxy, broker):
    # Broken if a page behind a proxy could not use MQTT, or a proxy's pieces of frames were misread.
    bodies = [b"x" * n for n in (0, 125, 126, 65536, 1 << 20)]
    with Client(proxy, path="/mqtt") as web, Client(broker) as other:
        web.subscribe("from/others", 1)
        other.subscribe("from/web", 1)
        for body in bodies:
            web.paho.publish("from/web", body, 1)
            other.paho.publish("from/others", body, 1)
        assert [other.next().payload for _ in bodies] == bodies
        assert [web.next().payload for _ in bodies] == bodies


@pytest.mark.ci
@pytest.mark.parametrize("proxy", [start_our_nginx, start_haproxy], ids=["our nginx", "haproxy"], indirect=True)
def test_receipts_come_through_while_the_request_is_sent(proxy):
    # Broken if who sends lines for hours learned at the end that they are stored, or could send no more than 1 MiB.
    with Raw(proxy) as raw:
        raw.send(b"POST /topics/log HTTP/1.1\r\nHost: x\r\nContent-Type: application/x-ndjson\r\n"
                 b"Transfer-Encoding: chunked\r\n\r\n")
        for line in (b"one\n", b"x" * 700000 + b"\n", b"y" * 700000 + b"\n"):
            raw.send(b"%x\r\n%s\r\n" % (len(line), line))
            while b'"id"' not in raw.line():
                pass


@pytest.mark.ci
@pytest.mark.parametrize("proxy", [start_our_nginx, start_haproxy], ids=["our nginx", "haproxy"], indirect=True)
def test_json_and_mqtt_through_a_proxy(proxy, broker):
    # Broken if a TCP proxy in front of the port changed what a client gets.
    if not proxy.tcp:
        pytest.skip("nginx has no module for TCP")
    json_client = JsonSocket(proxy.tcp)
    json_client.send({"type": "subscribe", "topic": "t", "ack": True})
    assert json_client.read()["type"] == "subscribed"
    with Client(types.SimpleNamespace(ip="127.0.0.1", port=proxy.tcp)) as mqtt:
        mqtt.subscribe("t", 1)
        publish(broker, "t", "x")
        assert json_client.read()["message"] == "x" and mqtt.next().payload == b"x"
    json_client.close()


@pytest.mark.ci
@pytest.mark.parametrize("start", [start_our_nginx, start_haproxy])
def test_a_page_beside_the_broker(cluster, tmp_path, start):
    # Broken if a page that the proxy serves under a listed name could read, but not publish.
    proxy = start(tmp_path, cluster.make(1, args=["--allowed-hosts", "hearsay.example"])[0])
    try:
        wait_for(lambda: proxy.says("/readyz") == 200)
        for host, status in (("hearsay.example", 201), ("evil.example", 403)):
            with Raw(proxy) as raw:
                raw.send(f"POST /topics/t HTTP/1.1\r\nHost: {host}\r\nOrigin: https://{host}\r\n"
                         "Content-Length: 1\r\n\r\nx".encode())
                assert raw.answer()[0] == status
    finally:
        proxy.stop()


@pytest.mark.ci
def test_haproxy_sends_nobody_to_a_broker_that_stops(broker, tmp_path):
    # Broken if the usual health check went on to find a broker well that is not.
    proxy = start_haproxy(tmp_path, broker)
    try:
        wait_for(lambda: proxy.says("/readyz") == 200)
        broker.kill()
        wait_for(lambda: proxy.says("/readyz") == 503)
        broker.start()
        wait_for(lambda: proxy.says("/readyz") == 200)
    finally:
        proxy.stop()


@pytest.mark.ci
def test_wget(broker):
    # Broken if the usual HEALTHCHECK of a container found every broker ill.
    for target in ("healthz", "readyz", ""):
        done = subprocess.run([program("wget"), "-q", "--spider", f"http://127.0.0.1:{broker.port}/{target}"],
                              timeout=30, env=clean_env())
        assert done.returncode == 0


def test_python(broker):
    # Broken if http.client could not send a name with an umlaut, or its HEAD waited for a body.
    conn = http.client.HTTPConnection("127.0.0.1", broker.port, timeout=10)
    conn.request("POST", "/topics/t", body=iter([b"a", b"b"]), headers={"Hearsay-Meta-Name": NAME})
    assert conn.getresponse().read().startswith(b'{"id"')
    for method in ("HEAD", "OPTIONS", "GET"):
        conn.request(method, "/topics/t?cursor=earliest")
        answer = conn.getresponse()
        assert answer.status == (204 if method == "OPTIONS" else 200)
        body = answer.read()
    assert json.loads(body)["messages"][0]["meta"] == {"name": NAME}
    conn.close()


SCRIPT = """
const [url, name] = process.argv.slice(1), http = require('http');
const say = async (r) => console.log(r.status, (await r.text()).length > 0);
(async () => {
  await say(await fetch(url + '/topics/t', {method: 'POST', body: 'x', headers: {'Hearsay-Meta-Name': name}}));
  await say(await fetch(url + '/latest/t', {method: 'HEAD'}));
  await say(await fetch(url + '/topics/t?wait=0'));
  await say(await fetch(url + '/topics/t', {method: 'POST', body: 'x'.repeat(17 << 20)}));
  http.request(url + '/topics/t', {method: 'POST', headers: {'Hearsay-Meta-Name': name}}, (r) => {
    console.log(r.statusCode); process.exit(0);
  }).end('y');
})();
"""


def test_node(broker):
    # Broken if fetch or http.request of Node could not send a name with an umlaut, or did not learn why
    # a message is refused.
    done = subprocess.run([program("node"), "-e", SCRIPT, f"http://127.0.0.1:{broker.port}", NAME],
                          capture_output=True, text=True, timeout=60, env=clean_env())
    assert done.stdout.splitlines() == ["201 true", "200 false", "204 false", "413 true", "201"], done
    page = json.loads(request(broker, "GET", "/topics/t?cursor=earliest")[2])
    assert [m["meta"] for m in page["messages"]] == [{"name": NAME}] * 2
