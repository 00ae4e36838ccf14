"""Whole programs with the installed clients: the guides, the recipes, and how programs end."""

import contextlib
import json
import re
import signal
import sqlite3
import subprocess
import zipfile

import pytest
import yaml

from support import groups, lost_answers, npm
from support.browser import Browser
from support.client_packages import PYTHON, link_modules
from support.cluster import ROOT, wait_for
from support.documents import source, steps
from support.reader import Reader

RECIPES = "docs/guides/RECIPES.md"
FILES = dict(argument for _, kind, argument in steps(RECIPES) if kind == "file")
COUNTED = ["client.mjs", "outbox.mjs", "worker.mjs", "server.mjs", "request.mjs", "watch.mjs"]


@pytest.fixture(scope="session")
def modules(packages):
    return packages, npm.install("libsql"), npm.install("mqtt_clients")


@pytest.mark.ci
def test_the_packages_are_complete(packages):
    # Broken if a release has clients of another version, or without their types or licence.
    version = re.search(r'HEARSAY_VERSION "(.*)"', source("include/hearsay.h"))[1]
    with zipfile.ZipFile(packages / f"hearsay_client-{version}-py3-none-any.whl") as wheel:
        assert {"hearsay/py.typed", f"hearsay_client-{version}.dist-info/LICENSE"} <= set(wheel.namelist())
    folder = packages / "node_modules/hearsay-client"
    manifest = json.loads((folder / "package.json").read_text())
    assert manifest["version"] == version and "dependencies" not in manifest
    assert (folder / manifest["types"]).exists() and (folder / "LICENSE").exists()


@pytest.mark.long
def test_four_recipes_fit_into_32_lines(tmp_path):
    # Broken if programs have to do the client's work. The layout is Prettier's default, with 80 columns.
    for name in COUNTED:
        (tmp_path / name).write_text(FILES[name])
    script = '. tools/linters/common.sh && install_npm_packages && $npm_bin/prettier --no-config "$@"'
    text = subprocess.check_output(["bash", "-c", script, "-", *tmp_path.glob("*.mjs")], cwd=ROOT, text=True)
    lines = [line for line in map(str.strip, text.splitlines()) if line and not line.startswith("//")]
    print(len(lines), "lines")
    assert len(COUNTED) < len(lines) <= 32


@pytest.mark.long
@pytest.mark.loopback_only
@pytest.mark.parametrize("name", ["PYTHON", "JAVASCRIPT"])
def test_the_guide(name, packages, modules, tmp_path):
    # Broken if a new user's first programs do not work as shown, or the worker does not survive its broker.
    link_modules(tmp_path, *modules)
    with Reader(tmp_path, {"PYTHONPATH": f"{packages}/python"}) as reader:
        reader.follow(f"docs/guides/{name}.md")


@pytest.mark.long
@pytest.mark.loopback_only
def test_the_guide_to_deploying_a_worker(packages, tmp_path):
    # Broken if a worker of the guide does not finish its job at SIGTERM, or a supervisor would kill it during its drain.
    link_modules(tmp_path, packages)
    with Reader(tmp_path, {"PYTHONPATH": f"{packages}/python"}) as reader:
        reader.follow("docs/guides/WORKERS.md")
        reader.run("systemd-analyze verify ./mail-worker.service 2>&1 | (! grep mail-worker)")
    drain_s = int(re.search(r"stop_timeout=(\d+)", (tmp_path / "worker.py").read_text())[1])
    unit_s = int(re.search(r"TimeoutStopSec=(\d+)", (tmp_path / "mail-worker.service").read_text())[1])
    pod = yaml.safe_load((tmp_path / "mail-worker.yaml").read_text())["spec"]["template"]["spec"]
    assert unit_s == pod["terminationGracePeriodSeconds"] == drain_s + 10


@pytest.mark.long
@pytest.mark.loopback_only
def test_the_recipes(modules, tmp_path):
    # Broken if a recipe does not work as shown, or the chat misses or repeats a line when its broker is killed.
    visitor = """<script>setInterval(() => {
      const form = document.querySelector("form"), text = document.querySelector("pre").textContent;
      console.log("chat: " + text.replaceAll("\\n", ";"));
      if (!text.endsWith("?\\n") || window.hasReplied) return;
      window.hasReplied = form.line.value = "<b>yes";
      form.requestSubmit();
    }, 200)</script>"""
    link_modules(tmp_path, *modules)
    only_loopback = "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1"
    with Reader(tmp_path) as reader, contextlib.closing(Browser(tmp_path, only_loopback)) as browser:
        reader.follow(RECIPES)
        reader.write("chat.html", FILES["chat.html"] + visitor)
        reader.run("hearsay publish --topic chat --acks 2 hello")
        browser.origin = "http://localhost:8000"
        browser.open("chat.html")
        wait_for(lambda: "hello;" in browser.lines["chat"], 60, "the stored line")
        reader.run(f"kill -9 {reader.brokers[3000]}; hearsay publish --port 3001 --topic chat 'there?'")
        wait_for(lambda: "hello;there?;<b>yes;" in browser.lines["chat"], 60, "the lines at the other broker")


@pytest.mark.long
@pytest.mark.parametrize("language", ["python", "javascript"])
def test_an_outbox_has_each_effect_once(language, cluster, modules, launch, tmp_path):
    # Broken if an order is booked twice or never, after a repeat across a partition or a crash of either program.
    def start(name, *urls):
        if language == "python":
            return launch(PYTHON, f"{ROOT}/examples/{name}.py", *urls)
        (tmp_path / f"{name}.mjs").write_text(FILES[f"{name}.mjs"])
        return launch("node", f"{name}.mjs", *urls)

    def execute(name, *statement):
        with contextlib.closing(sqlite3.connect(tmp_path / name, timeout=30)) as db, db:
            return [row[0] for row in db.execute(*statement)]

    def order(*items):
        execute("shop.db", "INSERT INTO outbox SELECT NULL, 'orders/new', value FROM json_each(?)", [json.dumps(items)])

    def wait_booked(item):
        wait_for(lambda: item in execute("ledger.db", "SELECT item FROM sales"), 60, f"the sale of {item}")

    link_modules(tmp_path, *modules)
    (tmp_path / "client.mjs").write_text(re.sub(r"\[.*\]", "process.argv.slice(2)", FILES["client.mjs"]))
    for command in re.findall(r"sqlite3 .*CREATE TABLE.*", source(RECIPES)):
        subprocess.run(command, shell=True, cwd=tmp_path, check=True)
    left, right = cluster.make(2, relays=True)
    cluster.wait_linked()
    for relay in cluster.relays:
        relay.cut()
    wait_for(lambda: cluster.reachable(left) == cluster.reachable(right) == 1, 30, "the partition")

    # The ledger saves its progress before any order has come.
    quiet = start("ledger", right.url())
    wait_for(
        lambda: right.publish("busy", "") and execute("ledger.db", "SELECT cursor FROM progress") != ["earliest"], 60
    )
    quiet.kill()
    quiet.wait()

    items = [f"item {number}" for number in range(40)]
    order(*items)
    programs = start("ledger", right.url()), start("outbox", lost_answers.start(cluster, left), right.url())
    wait_booked(items[3])
    for program in programs:
        program.kill()
        program.wait()
    start("outbox", left.url(), right.url())
    start("ledger", left.url(), right.url())
    order("apart")
    wait_booked("apart")
    for relay in cluster.relays:
        relay.heal()
    cluster.wait_equal(60)
    left.kill()
    order("last")
    wait_booked("last")
    assert [message["body"] for message in right.read_all("orders/new")].count(items[0]) == 2
    assert sorted(execute("ledger.db", "SELECT item FROM sales")) == sorted([*items, "apart", "last"])


@pytest.fixture
def recipe(packages, launch, tmp_path):
    """Starts a recipe at some brokers, after replacing texts in it. Its output goes to the file `out`."""
    link_modules(tmp_path, packages)
    (tmp_path / "client.mjs").write_text(re.sub(r"\[.*\]", "process.argv.slice(2)", FILES["client.mjs"]))

    def start(language, name, brokers, replacements={}):
        is_python = language == "python"
        text = source(f"examples/{name.replace('-', '_')}.py") if is_python else FILES[f"{name}.mjs"]
        for old, new in replacements.items():
            text = text.replace(old, new)
        program = [PYTHON, "-c"] if is_python else ["node", "--input-type=module", "-e"]
        urls = [broker.url() for broker in brokers]
        with open(tmp_path / "out", "a") as out:
            # Without a file, Node.js counts its arguments from one place earlier.
            return launch(*program, text, *([] if is_python else [name]), *urls, stdout=out)

    return start


@pytest.mark.long
@pytest.mark.parametrize("language", ["python", "javascript"])
def test_a_schedule_has_one_job_for_each_time(language, cluster, recipe, tmp_path):
    # Broken if copies at different brokers double or skip a job, even while one of them is killed and restarted.
    faster = {"PERIOD_S = 5": "PERIOD_S = 0.125", "PERIOD_MS = 5000": "PERIOD_MS = 125", '"5s"': '"1s"'}
    brokers = cluster.make(3)
    cluster.wait_linked()
    groups.make(brokers[0], "cleanup", topic="jobs/cleanup", start="earliest", lease="1s")
    groups.wait_group(*brokers, name="cleanup")

    def read(topic):
        return [message["body"] for message in brokers[0].read_all(topic)]

    def read_runs():
        return re.findall(r"\d{4}-\S+?(?:Z|\+00:00)", (tmp_path / "out").read_text())

    def wait_for_more_runs():
        count = len(read_runs())
        wait_for(lambda: len(read_runs()) >= count + 8, 60, "further runs")

    copies = [recipe(language, "schedule", [broker], faster) for broker in brokers]
    wait_for(lambda: read("ticks/cleanup")[-1:] * 3 == read("ticks/cleanup")[-3:] != [], 60, "ticks of all copies")
    wait_for_more_runs()
    assert len(set(runs := read_runs())) == len(runs)
    for number, broker in enumerate(brokers):
        copies[number].kill()
        wait_for_more_runs()
        copies[number] = recipe(language, "schedule", [broker], faster)
        wait_for_more_runs()
    ticks = read("ticks/cleanup")
    wait_for(lambda: set(ticks) <= set(read_runs()) & set(read("jobs/cleanup")), 60, "a run for each time")
    jobs, runs = read("jobs/cleanup"), read_runs()
    print(len(ticks), "ticks for", len(set(ticks)), "times")
    assert len(jobs) == len(set(jobs)) and len(ticks) > len(set(ticks))
    assert len(runs) - len(set(runs)) <= len(copies)  # a copy may be killed between its job and the "done"


@pytest.mark.long
@pytest.mark.parametrize("language", ["python", "javascript"])
def test_waiting_for_a_result(language, cluster, recipe, tmp_path):
    # Broken if a caller misses a result that comes after its broker has died or before it asks, or waits for ever.
    left, right = cluster.make(2)
    cluster.wait_linked()
    assert recipe(language, "quote", [left], {"timeout=60": "timeout=0.2", "60_000": "200"}).wait(60) == 1
    caller = recipe(language, "quote", [left, right])
    wait_for(lambda: len(right.read_all("quotes")) == 2, 60, "the job")
    left.kill()
    recipe(language, "quote-worker", [right])
    assert caller.wait(60) == 0
    earlier = f"results/{right.read_all('quotes')[0]['id']}"
    wait_for(lambda: right.read_all(earlier), 60, "the result of the first job")
    by_id = {"results/{receipt.id}": earlier, "results/${id}": earlier}
    assert recipe(language, "quote", [right], by_id).wait(60) == 0
    assert (tmp_path / "out").read_text() == "3.5\n3.5\n"


INTERRUPTED = {
    "blocking": """
import contextlib, hearsay, sqlite3, sys, time
db = sqlite3.connect(":memory:")  # works only in this thread
def handle(job):
    print(*db.execute("SELECT 'working'").fetchone())
    time.sleep(600)
with contextlib.suppress(KeyboardInterrupt), hearsay.Client(sys.argv[1]) as client:
    for message in client.follow("t/a", last=1):
        break
    client.work("g", handle)
""",
    "asyncio": """
import asyncio, contextlib, hearsay, sys
async def handle(job):
    print("working")
    await asyncio.sleep(600)
async def main():
    async with hearsay.AsyncClient(sys.argv[1]) as client:
        async for message in client.follow("t/a", last=1):
            break
        await client.work("g", handle)
with contextlib.suppress(KeyboardInterrupt):
    asyncio.run(main())
""",
    "node": """
import {setTimeout as sleep} from "node:timers/promises";
import {Client} from "hearsay-client";
const client = new Client(process.argv[1]), stop = new AbortController();
process.once("SIGINT", () => stop.abort());
for await (const message of client.follow("t/a", {last: 1})) break;
await client.work("g", ({signal}) => sleep(600_000, console.log("working"), {signal}), {signal: stop.signal});
""",
}


@pytest.mark.long
@pytest.mark.parametrize("form", INTERRUPTED)
def test_ctrl_c_gives_the_job_back(form, broker, packages, launch, tmp_path):
    # Broken if a stopped worker keeps its lease or costs an attempt, or an abandoned iterator delays the program's end.
    link_modules(tmp_path, packages)
    groups.make(broker, lease="1h")
    broker.publish("t/a", "job")
    program = ["node", "--no-warnings", "--input-type=module", "-e"] if form == "node" else [PYTHON, "-c"]
    worker = launch(*program, INTERRUPTED[form], broker.url(), stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert worker.stdout.readline() == "working\n"
    worker.send_signal(signal.SIGINT)
    assert (worker.communicate(timeout=30)[0], worker.returncode) == ("", 0)
    assert [job["attempt"] for job in groups.take(broker, wait=20)] == [1]
