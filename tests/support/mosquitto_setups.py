"""Configurations of Mosquitto in the styles that people publish, with the differences that their translation has.

In the files, @ stands for the folder of the set-up, and PLUGIN for the dynamic security plugin."""
import base64
import collections
import hashlib
import json

from support.survey import Door

# `refused` and `withheld` name the intended differences. Each maps a reason to a test for the callers that Hearsay
# refuses, or for the deliveries that it does not make. Hearsay may never do more than Mosquitto.
# `renamed` maps a topic that arrives through a bridge of Mosquitto to its name with Hearsay.
Setup = collections.namedtuple("Setup", "conf doors files refused withheld renamed", defaults=({}, {}, {}, {}))

LOCAL, REMOTE, TLS = Door(1883), Door(1883, "127.0.0.2"), Door(8883, tls=True)
SALT = b"twelve bytes"


def encode(data):
    return base64.b64encode(data).decode()


def derive(name):
    return encode(hashlib.pbkdf2_hmac("sha512", f"{name}-pw".encode(), SALT, 101))


def passwords(*names):
    return "".join(f"{name}:$7$101${encode(SALT)}${derive(name)}\n" for name in names)


def client(name, roles=(), **more):
    return {"username": name, "password": derive(name), "salt": encode(SALT), "iterations": 101,
            "roles": [{"rolename": role, "priority": rank} for rank, role in enumerate(roles[::-1])], **more}


def role(name, *rules):
    """A rule is "TYPE allow|deny FILTER". The first has the highest priority, but is the last in the file."""
    return {"rolename": name, "acls": [{"acltype": kind, "topic": topic, "allow": verdict == "allow", "priority": rank}
                                       for rank, (kind, verdict, topic) in enumerate(map(str.split, rules[::-1]))]}


def dynamic(allowed, **more):
    checks = "publishClientSend", "publishClientReceive", "subscribe", "unsubscribe"
    return json.dumps({"defaultACLAccess": {check: check in allowed for check in checks}, **more}, indent="\t")


PASSWORDS = passwords("alice", "bob", "jörg")  # each set-up has them in @/passwd, unless it says otherwise
LOGIN = "listener 1883\npassword_file @/passwd\n"
CERTIFICATE = "cafile @/certs/ca.crt\ncertfile @/certs/localhost.crt\nkeyfile @/certs/localhost.key\n"
DYNAMIC = "listener 1883\nplugin PLUGIN\nplugin_opt_config_file @/dynamic-security.json\n"
DEBIAN = """# Place your local configuration in conf.d/
pid_file @/mosquitto.pid
persistence true
persistence_location @/
log_dest file @/mosquitto.log
include_dir @/conf.d
"""
ACL = """topic read public/#

user alice
topic readwrite #
topic $SYS/#

user bob
topic write home/bob/#
topic read home/+/state

user sensor
topic write home/sensor/#

pattern readwrite site/%u/#
"""
WRONG_PASSWORD = {"a user's name needs its password at every listener":
                  lambda c: (c.user, c.password) in (("alice", "wrong"), ("bob", None))}

SETUPS = {
    "debian_untouched": Setup(DEBIAN, [LOCAL, REMOTE, Door(1883, "::1")], {"conf.d/README": "listener 1883\n"}),
    "open_container": Setup("listener 1883 0.0.0.0\nallow_anonymous true\nlog_dest stdout\nlistener 1884 ::\n",
                            [REMOTE, Door(1883, "::1"), Door(1884), Door(1884, "::1"), Door(3000)]),
    "debian_with_passwords": Setup(DEBIAN, [REMOTE, Door(3000), Door(3000, "127.0.0.2")], {
        "conf.d/a.conf": "allow_anonymous true\n", "conf.d/B.conf": "allow_anonymous false\n" + LOGIN,
        "conf.d/z.conf.bak": "allow_anonymous true\n"}),
    "guests_may_read": Setup(LOGIN + "allow_anonymous true\nacl_file @/acl\n", [REMOTE], {"acl": ACL}),
    "fleet_with_patterns": Setup(LOGIN + "acl_file @/acl\nmax_keepalive 120\nmessage_size_limit 4096\n", [REMOTE], {
        "acl": "topic #\npattern write clients/%c\npattern dev-%u/#\npattern read public/+\npattern $aws/#\n"
               "user alice\ntopic #\nuser bob\ntopic home/%u/#\n" + "".join(f"topic many/{i}\n" for i in range(40))}),
    "deny_rules": Setup(LOGIN + "allow_anonymous true\nacl_file @/acl\n", [LOCAL], {
        "acl": "topic deny home/#\nuser alice\ntopic #\nuser bob\ntopic home/#\ntopic deny home/+/state\n"
               "pattern deny +/secret/#\npattern #\n"},
        withheld={"a deny rule has no exceptions": lambda d: d.topic.startswith("home/secret")
                  and "bob" in (d.sender.user, d.receiver.user)}),
    "version_1_from_windows": Setup(
        "# für die Küche\r\nport 1883\r\nbind_address 127.0.0.2\r\npassword_file @/passwd\r\nacl_file @/acl\r\n"
        "retry_interval 20\r\npersistent_client_expiration 2m\r\n".encode("latin-1"), [LOCAL, REMOTE], {
            "passwd": b"# J\xf6rg\r\n" + passwords("jörg").encode() + b"bob:bob-pw\r\n"
            + f"alice:$6${encode(SALT)}${encode(hashlib.sha512(b'alice-pw' + SALT).digest())}\r\n\r\n".encode(),
            "acl": b"# K\xfcche\r\n" + "user jörg\r\ntopic write küche/licht an\r\nuser alice\r\ntopic #\r\n".encode()}),
    "lets_encrypt": Setup("password_file @/passwd\nlistener 1883 localhost\nlistener 8883\ntls_version tlsv1.2\n"
                          "cafile @/certs/middle.crt\ncertfile @/certs/site.crt\nkeyfile @/certs/site.key\n",
                          [LOCAL, REMOTE, TLS, Door(8883), Door(3000), Door(3000, tls=True)]),
    "dashboard": Setup(LOGIN + "acl_file @/acl\nlistener 9001\nsocket_domain ipv4\nprotocol websockets\n",
                       [LOCAL, Door(9001, websocket=True)], {"acl": ACL}),
    "certificates_as_users": Setup(
        "listener 8883\n" + CERTIFICATE + "require_certificate true\nuse_identity_as_username true\nacl_file @/acl\n"
        "password_file @/passwd\ncrlfile @/certs/crl.pem\n", [TLS, Door(8883), Door(3000)], {"acl": ACL},
        refused={"with rules, a certificate needs a user": lambda c: c.certificate in ("unlisted", "hearsay-admin")}),
    "any_certificate": Setup(
        "listener 8883\n" + CERTIFICATE.replace("cafile @/certs/ca.crt", "capath @/certs/hashed")
        + "require_certificate true\nuse_identity_as_username true\n", [TLS, Door(3000)]),
    "certificate_and_password": Setup("listener 8883\n" + CERTIFICATE + "require_certificate true\npassword_file @/passwd\n",
                                      [TLS, Door(3000), Door(3000, tls=True), Door(3000, "127.0.0.2", tls=True)]),
    "trusted_inside": Setup(
        "per_listener_settings true\nlistener 0 mqtt.sock\nallow_anonymous true\nlistener 1884 127.0.0.1\n"
        "allow_anonymous true\n" + LOGIN, [Door(0, "mqtt.sock"), Door(1884), Door(1884, "127.0.0.2"), REMOTE],
        refused=WRONG_PASSWORD),
    "tenants": Setup(
        "per_listener_settings true\n" + LOGIN + "listener 1884\npassword_file @/others\n"
        "listener 1885\npassword_file @/passwd\nmount_point site/\n", [LOCAL, Door(1884), Door(1885)],
        {"others": passwords("carol")},
        refused={"a broker has one set of users": lambda c: c.door.port == 1884,
                 "there is no mount_point": lambda c: c.door.port == 1885}),
    "name_as_client_id": Setup(LOGIN + "allow_anonymous true\nuse_username_as_clientid true\nacl_file @/acl\n", [LOCAL],
                               {"acl": "topic #\npattern clients/%c\nuser bob\ntopic read #\n"}),
    "rules_without_passwords": Setup(
        "listener 1883\nallow_anonymous true\nacl_file @/acl\n", [LOCAL],
        {"acl": "topic public/#\nuser anonymous\ntopic #\n" + ACL},
        refused={"a name without a password proves nothing": lambda c: c.user}),
    "dynamic_roles": Setup(DYNAMIC, [LOCAL], {"dynamic-security.json": dynamic(
        ["publishClientReceive", "unsubscribe"],
        clients=[client("alice", ["admin"]), client("bob", ["no-secrets", "home"]), client("jörg", ["home", "no-secrets"]),
                 client("carol", ["admin"], disabled=True)],
        roles=[role("admin", "publishClientSend allow #", "publishClientSend allow $CONTROL/dynamic-security/#",
                    "subscribePattern allow #"),
               role("no-secrets", "publishClientSend deny home/secret/#", "publishClientReceive deny +/secret"),
               role("home", "publishClientSend allow home/#", "subscribeLiteral allow home/+/state",
                    "subscribePattern allow public/#", "publishClientSend allow site/%u/#",
                    "publishClientSend allow $aws/#", "subscribePattern allow $aws/#")])},
        withheld={"the plugin's # covers only $SYS/ of the $ topics":
                  lambda d: d.topic == "$aws/shadow" and d.receiver.user == "alice"}),
    "dynamic_groups": Setup(DYNAMIC + "allow_anonymous true\n", [LOCAL], {"dynamic-security.json": dynamic(
        ["publishClientSend", "subscribe"], anonymousGroup="guests",
        clients=[client("alice"), client("bob"), client("jörg", ["reader"], groups=[{"groupname": "guests"}]),
                 client("carol", clientid="c4")],
        groups=[{"groupname": "guests", "roles": [{"rolename": "guest"}],
                 "clients": [{"username": "alice", "priority": 1}, {"username": "bob"}]},
                {"groupname": "staff", "roles": [{"rolename": "reader"}],
                 "clients": [{"username": "alice", "priority": 2}, {"username": "bob"}]}],
        roles=[role("guest", "publishClientSend allow public/+", "publishClientSend deny #", "subscribeLiteral deny #",
                    "publishClientReceive allow +/+/state", "publishClientReceive deny #"),
               role("reader", "publishClientReceive deny site/#", "publishClientReceive allow #")])},
        refused={"a user cannot be tied to a client id": lambda c: c.user == "carol"}),
    "bridge_to_a_hub": Setup("""listener 1883
allow_anonymous true
connection to/hub
address 127.0.0.1:1999
remote_username bob
remote_password bob-pw
cleansession false
topic # out 1 home/ site7/
topic +/state in 1 commands/ public/
topic "" in 1 key site/secret/key
topic sync both 1
""", [LOCAL], renamed={"site7/home": "site7"}),  # "home/#" matches "home", from which Mosquitto cannot cut "home/"
    "bridge_to_a_cloud": Setup(LOGIN + "include_dir @/conf.d\n", [LOCAL], {"conf.d/cloud.conf": """connection cloud
address localhost:8999
bridge_protocol_version mqttv311
bridge_insecure false
bridge_cafile @/certs/ca.crt
bridge_certfile @/certs/sensor.crt
bridge_keyfile @/certs/sensor.key
clientid gateway
start_type automatic
notifications false
keepalive_interval 30
topic public/# both 1
topic $aws/# out 1 # the device shadow
topic sync both 1
"""}),
}
HUB = ("listener 1999\npassword_file @/passwd\nlistener 8999\n" + CERTIFICATE
       + "require_certificate true\nuse_identity_as_username true\n")
