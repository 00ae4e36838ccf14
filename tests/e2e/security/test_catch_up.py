"""A broker that has just started checks no login against stale users (docs/internals/ACCESS.md)."""
import json
import struct

from support.cluster import JsonSocket, is_listening, wait_for
from support.mqtt import Wire, packet, text
from support.raw import Raw, request_bytes
from support.users import add, basic, change, digest

BAD_LOGIN = (0x20, b"\0\4")


def restart_beside_paused(broker, peer):
    """The peer accepts connections, but answers nothing until it is resumed."""
    peer.pause()
    broker.start(ready=False)
    wait_for(lambda: is_listening(broker))


def begin_adding_admin(broker, headers):
    raw = Raw(broker)
    body = json.dumps({"add": True, "role": "admin", "hash": digest("spare")})
    raw.send(request_bytes(broker, "POST", "/users/spare", body, headers.items()))
    return raw


def test_a_user_who_was_removed_meanwhile_is_refused(cluster):
    # Broken if a removed administrator could log in at a restarted broker, or if the wait held health checks back.
    a, b = cluster.make(2)
    cluster.wait_linked()
    add(a, "guest", hash=digest("secret"), role="admin")
    add(a, "anonymous")
    wait_for(lambda: b.http("GET", "/users").status == 401)
    assert b.stop() == 0
    assert change(a, "guest", "DELETE").status == 200
    restart_beside_paused(b, a)

    over_json = JsonSocket(b.port)
    cluster.closers.append(over_json.close)
    with begin_adding_admin(b, basic("guest", "secret")) as over_http, Wire(b) as over_mqtt:
        over_json.send({"type": "login", "user": "guest", "password": "secret"})
        over_mqtt.send(packet(0x10, text(b"MQTT") + b"\4\xc2" + struct.pack("!H", 0) + text(b"id") + text(b"guest") + text(b"secret")))
        assert b.http("GET", "/healthz").status == 200
        assert b.http("GET", "/readyz").status == 503
        a.resume()
        assert over_http.answer()[0] == 401
        assert "login refused" in over_json.read()["error"]
        assert over_mqtt.read() == BAD_LOGIN
