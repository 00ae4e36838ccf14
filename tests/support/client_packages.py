"""Builds the packages in clients/, and installs them as a user would."""

import contextlib
import fcntl
import os
import subprocess
from pathlib import Path

from support import levels
from support.cluster import ROOT, clean_env

PYTHON = "/usr/bin/python3"  # has Debian's packages


def environment(folder):
    """Returns the variables for a program that uses the packages in this folder."""
    env = clean_env({"PYTHONPATH": f"{folder}/python", "PYTHONUNBUFFERED": "1"})
    return {name: value for name, value in env.items() if not name.lower().endswith("_proxy")}


def install(folder):
    """Fills the subfolders `python` and `node_modules`."""
    subprocess.run([f"{ROOT}/packaging/clients", folder], check=True, timeout=120)
    [wheel], [archive] = folder.glob("*.whl"), folder.glob("*.tgz")
    (folder / "package.json").write_text("{}")
    for command in (
        [PYTHON, "-m", "pip", "--isolated", "install", "--no-index", "--no-deps", "--target", "python", wheel],
        ["npm", "install", "--offline", "--no-audit", "--no-update-notifier", "--cache", "cache", archive],
    ):
        done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=120)
        assert done.returncode == 0, done.stdout + done.stderr
    return folder


def installed(tmp_path_factory):
    """Returns a folder with the packages, which all workers of pytest share."""
    levels.require("ci", "pip and flit")
    base = tmp_path_factory.getbasetemp()
    folder = (base.parent if "PYTEST_XDIST_WORKER" in os.environ else base) / "client-packages"
    folder.mkdir(exist_ok=True)
    with open(folder / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        return folder if (folder / "node_modules").exists() else install(folder)


def link_modules(folder, *sources):
    """Lets the programs in `folder` import the npm packages of the other folders."""
    (folder / "node_modules").mkdir()
    for source in sources:
        for package in Path(source, "node_modules").glob("[a-z]*"):
            with contextlib.suppress(FileExistsError):
                (folder / "node_modules" / package.name).symlink_to(package)
