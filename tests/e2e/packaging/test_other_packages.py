"""The package and the build beside other packages of the machine, for which scripts stand in."""

import shutil
import subprocess

import pytest

from support.cluster import ROOT, clean_env
from support.systemd import source


def write(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)


@pytest.fixture
def may_start(tmp_path):
    """Sets up a new installation beside Mosquitto, and returns a function that runs the service's check."""
    write(tmp_path / "hearsay/hearsay.conf", source("hearsay.conf"))
    write(tmp_path / "hearsay/yield-to-mosquitto", "")
    write(tmp_path / "bin/mosquitto", "")
    write(tmp_path / "bin/systemctl", '#!/bin/sh\nif [ $1 = is-active ]; then echo $STATE; else "$ENABLED"; fi\n')
    for name in "grep", "rm":
        (tmp_path / "bin" / name).symlink_to(shutil.which(name))

    def check(state, is_enabled=True):
        env = {"PATH": f"{tmp_path}/bin", "STATE": state, "ENABLED": str(is_enabled).lower()}
        command = [f"{ROOT}/packaging/debian/yield-to-mosquitto", tmp_path]
        done = subprocess.run(command, env=env, capture_output=True, text=True, timeout=60)
        assert ("disable --now mosquitto" in done.stderr) if done.returncode else not done.stderr
        return done.returncode == 0

    return check


def test_the_service_waits_until_mosquitto_is_disabled(may_start):
    # Broken if the broker takes the port from a Mosquitto that restarts, or gives way after it has been in use.
    assert not any(may_start(state) for state in ("active", "deactivating", "inactive", "failed"))
    assert not may_start("activating", is_enabled=False)
    assert may_start("inactive", is_enabled=False)
    assert may_start("activating")


def test_the_service_starts_once_mosquitto_is_removed(may_start, tmp_path):
    # Broken if the init script of a removed package keeps the broker waiting.
    (tmp_path / "bin/mosquitto").unlink()
    assert may_start("inactive")


@pytest.mark.parametrize(
    "path, text, starts",
    [
        ("hearsay/hearsay.conf", "listen = 11883 # instead of 1883\n", True),
        ("hearsay/hearsay.conf", '[listener "translated"]\naddress = *:1883\n', False),
        ("mosquitto/conf.d/own.conf", "#listener 1883\nlistener 1884\n", True),
        ("mosquitto/mosquitto.conf", "listener 8883\nlistener 1883 localhost\n", False),
    ],
)
def test_the_service_waits_only_for_the_same_port(may_start, tmp_path, path, text, starts):
    # Broken if the two brokers cannot run side by side on different ports.
    write(tmp_path / path, text)
    assert may_start("active") == starts


def test_an_old_esbuild_is_skipped(tmp_path):
    # Broken if an optional program makes the build fail.
    write(tmp_path / "esbuild", "#!/bin/sh\necho 'error: Invalid target: \"es2022\"' >&2\nexit 1\n")
    write(tmp_path / "page/main.js", "export const answer = 42;\n")
    command = [f"{ROOT}/tools/embed", tmp_path / "page"]
    with_old, without = (
        subprocess.check_output(command, env=clean_env({"ESBUILD": name})) for name in (f"{tmp_path}/esbuild", "none")
    )
    assert with_old == without
