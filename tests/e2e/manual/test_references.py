"""The generated pages agree with a real broker. test_documents.py checks that they are up to date."""

import re
import subprocess

import pytest

from support.cluster import BIN, ROOT, clean_env
from support.documents import source
from support.reader import Reader

CALLS = "docs/reference/HTTP-CALLS.md"


@pytest.mark.loopback_only
def test_the_examples_of_the_http_calls_work(tmp_path):
    # Broken if the broker refuses an example, or answers something else than the page shows.
    with Reader(tmp_path) as reader:
        reader.follow(CALLS)


def test_each_example_makes_its_call():
    # Broken if a call has no example, or has that of another path.
    calls = re.findall(r"^### [A-Z]+ (/\S*)\n((?s:.*?))(?=^##)", source(CALLS), re.M)
    assert len(calls) > 80
    for path, text in calls:
        url = "localhost:3000" + re.sub(r"\{\w+\}", r"\\S+", path)
        assert re.search(rf"^    \$ curl .*{url}([?' ]|$)", text, re.M), path


def test_the_page_has_each_metric_of_a_broker(cluster):
    # Broken if the broker sends a metric that tools/reference has not found in the source, or has misread.
    [broker] = cluster.make(1, args=["--statistics", "1y"])
    assert broker.http("POST", "/groups/mail?topic=jobs", b"").status == 200
    metrics = re.findall(r"^# HELP (\w+) (.*)\n# TYPE \1 (\w+)", broker.http("GET", "/metrics").body.decode(), re.M)
    page = source("docs/reference/METRICS.md")
    assert len(metrics) > 100
    assert not [name for name, text, kind in metrics if f"| `{name}` | {kind} | {text} |" not in page]


@pytest.mark.parametrize(
    "path, old, new, problem",
    [
        ("tools/references/http_examples.md", "### pauseGroup\n", "", "pauseGroup"),
        ("src/server/metrics.def", "open connections", "open sockets", "METRICS.md is out of date"),
        ("clients/python/hearsay/_client.py", "keeps jobs in order", "orders jobs", "PYTHON-API.md is out of date"),
        ("clients/python/hearsay/_client.py", "  retry: the delay", "  again: the delay", "which it does not take"),
        ("clients/javascript/src/api.d.cts", "  user?:", "  login?:", "JAVASCRIPT-API.md is out of date"),
        ("clients/javascript/src/api.d.cts", "  user?: ", "  user?:\n", "not one whole declaration"),
    ],
)
def test_a_change_of_the_source_is_noticed(tmp_path, path, old, new, problem):
    # Broken if tools/reference --check accepts an outdated page, or silently leaves out what it cannot read.
    tables = ["src/server", "src/history/metrics.def", "src/jetstream/metrics.def"]
    parts = ["tools/reference", "tools/references", "docs/reference", "clients/python", "clients/javascript/src"]
    subprocess.run(["cp", "-r", "--parents", *parts, *tables, tmp_path], cwd=ROOT, check=True)
    assert old in source(path)
    (tmp_path / path).write_text(source(path).replace(old, new, 1), "utf-8")
    done = subprocess.run(
        [tmp_path / "tools/reference", "--check", BIN], env=clean_env(), capture_output=True, text=True
    )
    assert done.returncode == 1 and problem in done.stderr, done.stderr
