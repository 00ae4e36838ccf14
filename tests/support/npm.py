"""Clients from npm, at the versions of their lock files."""
import fcntl
import os
import shutil
import subprocess

from support.cluster import ROOT


def replace_file(source, target):
    """Node.js may be reading the target for another worker, so it must never be seen half written."""
    os.replace(shutil.copy2(source, target + ".new"), target)


def install(name):
    """The folder in build/ that has the files of npm_packages/NAME and what its lock file names."""
    source, folder = os.path.join(ROOT, "tests/support/npm_packages", name), os.path.join(ROOT, "build", name)
    os.makedirs(folder, exist_ok=True)
    with open(os.path.join(folder, "lock"), "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        done = os.path.join(folder, "installed.json")
        with open(os.path.join(source, "package-lock.json")) as f:
            wanted = f.read()
        shutil.copytree(source, folder, dirs_exist_ok=True, copy_function=replace_file)
        if not os.path.exists(done) or open(done).read() != wanted:
            ran = subprocess.run(["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund"], cwd=folder,
                                 capture_output=True, text=True, timeout=300)
            assert ran.returncode == 0, f"npm could not install what {name} needs:\n{ran.stderr}"
            with open(done, "w") as f:
                f.write(wanted)
    return folder
