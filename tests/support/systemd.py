"""Reads the systemd units of packaging/, and the system calls that they allow."""

import os
import re
import subprocess

from support.cluster import ROOT


def source(name):
    with open(os.path.join(ROOT, "packaging", name)) as f:
        return f.read()


def calls_of(name):
    """The system calls of a set of systemd's, or the one of that name."""
    if not name.startswith("@"):
        return {name}
    said = subprocess.check_output(["systemd-analyze", "syscall-filter", name], text=True)
    return set().union(*(calls_of(word) for word in re.findall(r"^    ([@\w-]+)$", said, re.M)))


def allowed_calls(unit="hearsay.service"):
    """What systemd makes of the rows of the unit, in their order."""
    allowed = set()
    for row in re.findall(r"^SystemCallFilter=(.*)$", source(unit), re.M):
        calls = set().union(*map(calls_of, row.lstrip("~").split()))
        allowed = allowed - calls if row.startswith("~") else allowed | calls
    return allowed
