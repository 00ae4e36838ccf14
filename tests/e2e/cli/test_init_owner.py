"""Commands that root runs in the folder of another user's broker."""

import os
import subprocess

import pytest

from support.cluster import SLOW, hearsay
from support.machines import HAS_USERS


@pytest.mark.skipif(os.geteuid() != 0 or not HAS_USERS or SLOW, reason="it needs root, and a sanitizer cannot trace a change of user")
def test_root_writes_as_the_owner_of_the_folder(tmp_path):
    # Broken if a command with sudo leaves a private key that the broker cannot read at its next start.
    assert hearsay("init", cwd=tmp_path).returncode == 0
    subprocess.run(["chown", "-R", "3000:3000", tmp_path], check=True)
    assert hearsay("init", "--add-tls", cwd=tmp_path).returncode == 0
    assert {path.stat().st_uid for path in tmp_path.rglob("*")} == {3000}
