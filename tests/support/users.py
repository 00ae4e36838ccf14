"""Adds and changes users over HTTP, and makes the headers with which they log in."""

import base64
import hashlib
import json
import os

from support import cluster as harness

SECRET = {name: f"{name}-0123456789abcdef" for name in ("all", "reader", "writer", "monitor", "admin", "nothing")}


def digest(secret):
    return "sha256:" + hashlib.sha256(secret.encode()).hexdigest()


def token(broker):
    """Of who can read the broker's folder.  Without a folder, the first call adds an administrator to the open broker."""
    if harness.JETSTREAM:
        broker.http("POST", "/users/local", json.dumps({"add": True, "role": "admin", "hash": digest("local-secret")}))
        return "local-secret"
    with open(os.path.join(broker.data, "local-admin")) as f:
        return f.read().split()[1]


def basic(name, secret=None):
    both = f"{name}:{SECRET[name] if secret is None else secret}"
    return {"Authorization": "Basic " + base64.b64encode(both.encode()).decode()}


def change(broker, name, method="POST", **members):
    headers = {"Authorization": "Bearer " + token(broker)}
    return broker.http(method, "/users/" + name, json.dumps(members), headers)


def add(broker, name, **members):
    answer = change(broker, name, add=True, **members)
    assert answer.status == 200, answer


def as_admin(password):
    return {"Authorization": "Basic " + base64.b64encode(f"admin:{password}".encode()).decode()}
