"""Configures brokers with hooks, and checks what the hooks report and send."""

import base64
import hmac
import json
import pathlib
import re

from support.cluster import ROOT, hearsay

KEYS = [b"first key of 24 bytes...", b"second key of 24 bytes.."]
SECRETS = ["whsec_" + base64.b64encode(key).decode() for key in KEYS]
NOBODY = "http://127.0.0.1:8099"
WATCHED = "self-alarms = yes\n"


def hook(name, url, *options, topic="t/#"):
    return "\n".join([f'[hook "{name}"]', f"topic = {topic}", f"url = {url}", *options, ""])


def write(owner, name, text):
    pathlib.Path(owner.folder, name).write_text(text, encoding="utf-8")


def start(cluster, *sections, brokers=1):
    write(cluster, "hearsay.conf", "".join(sections))
    return cluster.make(brokers, args=["--config", "hearsay.conf"])[0]


def reports(broker):
    return {one["name"]: one for one in broker.cluster().get("connectors", [])}


def signature(key, request):
    signed = f"{request.headers['webhook-id']}.{request.headers['webhook-timestamp']}.".encode() + request.body
    return "v1," + base64.b64encode(hmac.digest(key, signed, "sha256")).decode()


def recipe(name):
    """Returns the section as the page shows it."""
    return re.search(
        rf'^    \[hook "{name}"\]\n(    .*\n)+', pathlib.Path(ROOT, "docs/reference/HOOKS.md").read_text("utf-8"), re.M
    )[0]


def send_test(broker, name, *options):
    return hearsay("hook", "test", name, "--data", broker.data, *options)


def told(phone, part):
    return [state for state in map(json.loads, phone.accepted()) if state["topic"].endswith(part)]
