"""A local ntfy server, which stands in for a phone."""

import json
import os
import subprocess

from support.cluster import ROOT, Http, clean_env
from support.hooks import write

NTFY = os.path.join(ROOT, "build", "ntfy", "bin", "ntfy")


def notifications():
    with Http(8080) as http:
        return [json.loads(line) for line in http("GET", "/house/json?poll=1").body.splitlines()]


def start_ntfy(cluster):
    write(cluster, "server.yml", "listen-http: 127.0.0.1:8080\n")
    ntfy = subprocess.Popen(
        [NTFY, "serve", "--config", "server.yml"], cwd=cluster.folder, env=clean_env(), stderr=subprocess.DEVNULL
    )
    cluster.closers += [ntfy.kill, ntfy.wait]
