"""Both packages install from the plain git URL of the repository."""

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from support.client_packages import PYTHON, environment
from support.cluster import ROOT
from support.documents import source

VERSION = re.search(r'HEARSAY_VERSION "(.*)"', source("include/hearsay.h"))[1]


def run(folder, *command):
    done = subprocess.run(command, cwd=folder, env=environment(folder), capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.fixture
def url(tmp_path_factory):
    """A repository with the working tree's top-level files and clients. A page of the manual stands for the rest."""
    folder = tmp_path_factory.mktemp("repository")
    shutil.copytree(f"{ROOT}/clients", folder / "clients", symlinks=True)
    (folder / "docs").mkdir()
    for path in [*Path(ROOT).iterdir(), Path(ROOT, "docs/TUTORIAL.md")]:
        if path.is_file() and path.name != ".git":
            shutil.copy(path, folder / path.relative_to(ROOT))
    run(folder, "git", "init", "--quiet")
    run(folder, "git", "add", "--all")
    run(folder, "git", "-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "--quiet", "-m", "test")
    return f"git+file://{folder}"


@pytest.mark.ci
def test_pip_installs_from_the_git_url(url, broker, tmp_path):
    # Broken if pip installs an empty package, or one without its README, licence or types.
    offline = ["--no-index", "--no-build-isolation", "--no-cache-dir"]
    run(tmp_path, PYTHON, "-m", "pip", "--isolated", "install", *offline, "--target", "python", url)
    about = tmp_path / f"python/hearsay_client-{VERSION}.dist-info"
    assert source("clients/python/README.md").strip() in (about / "METADATA").read_text()
    assert [path.read_text() for path in about.rglob("LICENSE")] == [source("LICENSE")]
    assert (tmp_path / "python/hearsay/py.typed").exists() and not list(tmp_path.rglob("TUTORIAL.md"))
    program = "import hearsay, hearsay.testing, sys; hearsay.Client(sys.argv[1]).publish('t', 'installed')"
    run(tmp_path, PYTHON, "-S", "-c", program, broker.url())  # -S hides all other packages
    assert [message["body"] for message in broker.read_all("t")] == ["installed"]


@pytest.mark.ci
def test_npm_installs_from_the_git_url(url, broker, tmp_path):
    # Broken if npm fails, installs the broker's source, or leaves out the README, the licence or a kind of module.
    (tmp_path / "package.json").write_text("{}")
    run(tmp_path, "npm", "install", "--offline", "--no-audit", "--no-update-notifier", "--cache", "cache", url)
    folder = tmp_path / "node_modules/hearsay-client"
    assert source("clients/javascript/README.md") in [path.read_text() for path in folder.rglob("README.md")]
    assert json.loads((folder / "package.json").read_text())["version"] == VERSION
    assert (folder / "LICENSE").read_text() == source("LICENSE")
    assert list(folder.rglob("api.d.ts")) and not list(folder.rglob("TUTORIAL.md"))
    for kind, load in ("module", "await import"), ("commonjs", "require"):
        program = f"""const {{Client}} = {load}("hearsay-client"), {{startBroker}} = {load}("hearsay-client/testing");
            new Client(process.argv[1]).publish("t", "{kind} " + typeof startBroker);"""
        run(tmp_path, "node", f"--input-type={kind}", "-e", program, broker.url())
    assert [message["body"] for message in broker.read_all("t")] == ["module function", "commonjs function"]
