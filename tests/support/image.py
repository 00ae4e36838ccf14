"""Starts a broker with the command and the variables of packaging/Dockerfile."""

import json
import os
import re

from support.cluster import ROOT

with open(os.path.join(ROOT, "packaging/Dockerfile")) as dockerfile:
    IMAGE = dockerfile.read()
VARIABLES = dict(re.findall(r"^ENV (\w+)=(.*)$", IMAGE, re.M))
ENTRY = json.loads(re.search(r"^ENTRYPOINT (.*)$", IMAGE, re.M)[1])


def start(cluster, *args, port=3000, **variables):
    options = [f"data-{port}" if word == "/data" else word for word in ENTRY[2:]]
    return cluster.add(port, args=[*options, *args], env={**VARIABLES, **variables}).start()
