"""The fixtures that run the installed clients."""

import contextlib
import shutil
import subprocess
from pathlib import Path
from types import SimpleNamespace

import pytest

from support import client_packages
from support.browser import Browser
from support.certificates import make_cert
from support.client_packages import environment
from support.remote_clients import FORMS, RemoteClient, Server, finish

PAGE = """<script type="importmap">{"imports": {"hearsay-client": "./node_modules/hearsay-client/src/index.js"}}</script>
<script type="module" src="driver.mjs"></script>"""
# Brokers behind relays listen at the second address.
ONLY_LOOPBACK = "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE 127.0.0.2"


@pytest.fixture(scope="session")
def packages(tmp_path_factory):
    return client_packages.installed(tmp_path_factory)


@pytest.fixture
def launch(packages, tmp_path):
    with contextlib.ExitStack() as stack:

        def start(*command, **options):
            process = subprocess.Popen(command, cwd=tmp_path, env=environment(packages), text=True, **options)
            stack.callback(stack.enter_context(process).kill)
            return process

        yield start


@pytest.fixture(scope="module")
def drivers(packages, tmp_path_factory):
    folder = tmp_path_factory.mktemp("drivers")
    client_packages.link_modules(folder, packages)
    for driver in Path(__file__).parent.glob("driver.*"):
        shutil.copy(driver, folder)
    (folder / "index.html").write_text(PAGE)
    trusted = make_cert(folder, "trusted")
    env = client_packages.environment(packages) | {"NODE_EXTRA_CA_CERTS": trusted[0]}
    with Server() as server, contextlib.ExitStack() as stack:
        stack.callback(server.shutdown)
        browser = stack.enter_context(contextlib.closing(Browser(folder, ONLY_LOOPBACK)))
        for form in FORMS[:3]:
            program = ["node", "driver.mjs"] if form == "node" else [client_packages.PYTHON, "driver.py"]
            stack.callback(
                stack.enter_context(subprocess.Popen([*program, form, server.url], cwd=folder, env=env)).kill
            )
        browser.open(f"index.html#{server.url}")
        yield SimpleNamespace(server=server, origin=browser.origin, trusted=trusted)


@pytest.fixture
def connect(drivers, cluster):
    """Returns a function that opens a client of each form. The brokers of `cluster` allow the browser's page."""
    cluster.engine_env["HEARSAY_CORS"] = drivers.origin
    opened = []

    def open_clients(*brokers, forms=FORMS, **options):
        clients = [RemoteClient(drivers.server, form) for form in forms]
        finish(c.open([b if isinstance(b, str) else b.url() for b in brokers], **options) for c in clients)
        opened.extend(clients)
        return clients

    yield open_clients
    finish(c.close() for c in opened)
