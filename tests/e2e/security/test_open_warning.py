"""An open broker that others can reach says so, with the command that closes it.

Each story runs in a namespace of its own, with loopback as the only network, since its broker listens at all addresses.
"""
import re
import subprocess
import sys
import tempfile

import pytest

from support import npm
from support.browser_page import Page
from support.cluster import BIN, Broker, Cluster, clean_env, free_ports, wait_for
from support.disk import cannot

WARNING = "his broker is open"


def start_exposed(cluster: Cluster, *args: str) -> Broker:
    broker = cluster.add(free_ports(1)[0], args=["--data", "it's a folder", *args])
    return broker.start()


def run_advice(cluster: Cluster, warning: str) -> None:
    command = re.search(r"hearsay (user add .*)", warning)[1]
    subprocess.run(f"{BIN} {command}", shell=True, check=True, cwd=cluster.folder, env=clean_env(), timeout=30)


def in_the_log_and_the_status(cluster: Cluster) -> None:
    # Broken if an operator is not told that strangers may do everything, or is told so of a broker that is safe.
    for args in [], ["--bind", "0.0.0.0", "--require-login", "yes"]:
        quiet = cluster.add(free_ports(1)[0], args=args).start()
        assert WARNING not in quiet.stderr() + quiet.cli("status").stdout
    for args in ["--listen", f"0.0.0.0:{free_ports(1)[0]}"], ["--bind", "0.0.0.0"]:
        broker = start_exposed(cluster, *args)
        broker.restart()
        assert broker.stderr().count(WARNING) == 2
        status = broker.cli("status").stdout
        assert WARNING in status
        broker.stop()

    broker.start()
    run_advice(cluster, status)
    assert broker.http("GET", "/topics").status == 401
    broker.restart()
    assert broker.stderr().count(WARNING) == 3


def on_the_page(cluster: Cluster) -> None:
    # Broken if the page says that all is well with a broker that anybody may administer.
    broker = start_exposed(cluster, "--bind", "0.0.0.0")
    with Page(broker.url("/")) as page:
        page.wait("#open-warning", WARNING)
        run_advice(cluster, page.text("#open-warning"))
        wait_for(lambda: page("return page.locator('#open-warning').isHidden()"), what="the end of the warning")


def run_story(name: str) -> None:
    spaces = ["unshare", "-rn"]
    if subprocess.run([*spaces, "true"], capture_output=True).returncode != 0:
        cannot("no namespaces here; run as root, or allow user namespaces")
    done = subprocess.run([*spaces, sys.executable, __file__, name], capture_output=True, text=True, timeout=200)
    assert done.returncode == 0, done.stdout + done.stderr


def test_in_the_log_and_the_status():
    run_story(in_the_log_and_the_status.__name__)


@pytest.mark.long
def test_on_the_page():
    npm.install("page")
    run_story(on_the_page.__name__)


def main(name: str) -> None:
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with tempfile.TemporaryDirectory() as folder:
        cluster = Cluster(folder)
        try:
            globals()[name](cluster)
        finally:
            problems = cluster.close()
        assert not problems, problems


if __name__ == "__main__":
    main(sys.argv[1])
