"""The client for JavaScript under the tools that programs use: Jest, a bundler, TypeScript and a browser with many tabs."""

import contextlib
import json
import os
import shutil
import signal
import subprocess

import pytest

from support import npm
from support.browser import Browser
from support.client_packages import environment, link_modules
from support.cluster import BIN, ROOT, free_ports, wait_for

IMPORT_MAP = (
    '<script type="importmap">{"imports": {"hearsay-client": "./node_modules/hearsay-client/src/index.js"}}</script>'
)


@pytest.fixture
def run(packages, tmp_path):
    link_modules(tmp_path, packages)

    def run_command(*command):
        env = environment(packages) | {"HEARSAY_PROGRAM": BIN}
        done = subprocess.run(command, cwd=tmp_path, env=env, capture_output=True, text=True, timeout=120)
        assert done.returncode == 0, done.stdout + done.stderr
        return done

    return run_command


@pytest.fixture
def open_page(cluster, run, tmp_path):
    """Returns a function that starts a broker, and opens tabs with a script that has `client` and its number, `tab`."""
    with contextlib.closing(Browser(tmp_path)) as browser:

        def start(script, tabs=1):
            broker = cluster.add(*free_ports(1), args=["--cors", browser.origin]).start()
            opening = f"""import {{Client}} from "hearsay-client";
                const client = new Client("{broker.url()}", {{onError() {{}}}}), tab = location.search.slice(1);"""
            (tmp_path / "page.html").write_text(f'{IMPORT_MAP}<script type="module">{opening}{script}</script>')
            for tab in range(tabs):
                browser.open(f"page.html?{tab}")
            return broker, browser.lines

        yield start


@pytest.mark.long
@pytest.mark.parametrize("jest_environment", ["node", "jsdom"])
def test_jest(jest_environment, run, tmp_path):
    # Broken if Jest cannot load the client, fake timers stop it, or it leaves a handle open.
    folder = npm.install("jest")
    shutil.copy(f"{folder}/client.test.js", tmp_path)
    settings = {
        "testEnvironment": f"{folder}/node_modules/jest-environment-{jest_environment}",
        "cacheDirectory": f"{tmp_path}/cache",
        "testTimeout": 60_000,
        "transform": {},
    }
    done = run(f"{folder}/node_modules/.bin/jest", "--config", json.dumps(settings), "--detectOpenHandles", "--json")
    results = json.loads(done.stdout)
    assert (results["numPassedTests"], results["openHandles"]) == (4, []), done.stderr


@pytest.mark.ci
@pytest.mark.parametrize(
    "load", ['import {Client} from "hearsay-client"', 'const {Client} = require("hearsay-client")']
)
def test_a_bundler(load, broker, run, tmp_path):
    # Broken if a bundle for browsers needs a module of Node.js, or one for Node.js needs the package's files.
    (tmp_path / "main.js").write_text(f'{load}; new Client("{broker.url()}").publish("t", "bundled");')
    for platform in "browser", "node":
        options = ["--bundle", "--minify", "--log-level=warning", f"--platform={platform}", f"--outfile={platform}.cjs"]
        assert run("esbuild", "main.js", *options).stderr == ""
    shutil.rmtree(tmp_path / "node_modules")
    for platform in "browser", "node":
        run("node", f"{platform}.cjs")
    assert [message["body"] for message in broker.read_all("t")] == ["bundled"] * 2


@pytest.mark.ci
def test_commonjs_and_modules_agree(packages, run):
    # Broken if the loader for CommonJS misses an export, or a handler's error from one copy is a stranger to the other.
    program = f"""
        import {{deepEqual, ok}} from "node:assert";
        import * as imported from "hearsay-client";
        import required from "{packages}/node_modules/hearsay-client/src/index.cjs";
        deepEqual(Object.keys(required).sort(), Object.keys(imported));
        class Special extends required.FinalFailure {{}}
        ok(required.Client !== imported.Client && new Special() instanceof imported.FinalFailure);
        ok(!(new imported.FinalFailure() instanceof Special) && !(new Special() instanceof imported.RetryLater));
    """
    run("node", "--input-type=module", "-e", program)


@pytest.mark.long
def test_typescript_finds_the_types(run, tmp_path):
    # Broken if a program of either kind of module gets no types, or wrong ones.
    program = """
        import {Client, type Group} from "hearsay-client";
        import {startBroker} from "hearsay-client/testing";
        export async function main(): Promise<Group> {
          await using broker = await startBroker({args: ["--max-message", "4096"]});
          // @ts-expect-error
          await new Client(broker.url).work("g", job => job.signal, {ordered_by: 2});
          return new Client(broker.url).createGroup("g", {topic: "t", orderedBy: 2});
        }
    """
    for name in "main.mts", "main.cts":
        (tmp_path / name).write_text(program)
    subprocess.run(["bash", "-c", ". tools/linters/common.sh && install_npm_packages"], cwd=ROOT, check=True)
    options = ["--strict", "--noEmit", "--module", "node16", "--target", "es2022", "--skipDefaultLibCheck"]
    run(f"{ROOT}/build/linters/node_modules/.bin/tsc", *options, "main.mts", "main.cts")


@pytest.mark.ci
def test_a_broker_for_tests_leaves_nothing_behind(packages, run, tmp_path):
    # Broken if a broker outlives a test that stops it, forgets it or is killed, or a failed start hides its reason.
    start = """
        import {rejects} from "node:assert";
        import {Client} from "hearsay-client";
        import {startBroker} from "hearsay-client/testing";
        await rejects(startBroker({program: "./missing"}), /ENOENT[^]*HEARSAY_PROGRAM/);
        await rejects(startBroker({args: ["--nonsense"]}), /--nonsense/);
        const broker = await startBroker({args: ["--max-message", "4096"]});
        await rejects(new Client(broker.url).publish("t", "x".repeat(5000)), {code: "body_too_large"});
    """
    folder = tmp_path / "temporary"
    folder.mkdir()
    env = environment(packages) | {"HEARSAY_PROGRAM": BIN, "TMPDIR": str(folder)}
    for ending, code in ("await broker.stop()", 0), ("", 0), ("process.kill(0, 'SIGKILL')", -signal.SIGKILL):
        command = ["node", "--input-type=module", "-e", start + ending]
        assert subprocess.run(command, cwd=tmp_path, env=env, start_new_session=True, timeout=60).returncode == code
        wait_for(lambda: not os.listdir(folder), 30, "the end of the broker")


@pytest.mark.long
def test_twenty_tabs(open_page):
    # Broken if the streams of a few tabs use up the browser's six connections, at first or after the broker's restart.
    script = """
        (async () => {
          const seen = new Set();
          for await (const {text} of client.follow("chat", {cursor: "earliest"})) console.log(`seen: ${seen.add(text).size}`);
        })();
        for await (const {values} of client.watch("round")) await client.publish("chat", `${tab} ${values.size}`);
    """
    broker, lines = open_page(script, tabs=20)
    wait_for(lambda: lines["seen"].count("20") == 20, 90, "the first line of each tab in each tab")
    broker.restart().publish("round", "2", headers={"Hearsay-Retain": "1"})
    wait_for(lambda: lines["seen"].count("40") == 20, 90, "the second line of each tab in each tab")
    assert len(lines["seen"]) == 20 * 40


@pytest.mark.long
def test_a_slow_page_resumes_from_its_cursor(open_page):
    # Broken if a page that does not keep up buffers without a limit, or misses messages when it closes its WebSocket.
    script = """
        let resume;
        const hasClosed = new Promise(resolve => (resume = resolve)), {close} = WebSocket.prototype, seen = [];
        WebSocket.prototype.close = function () { resume(close.call(this)); };
        for await (const {text} of client.follow("t", {cursor: "earliest"})) {
          await hasClosed;
          if (seen.push(parseInt(text)) === 12) console.log(`seen: ${seen}`);
        }
    """
    broker, lines = open_page(script)
    for number in range(12):
        broker.publish("t", str(number).ljust(500_000))
    assert wait_for(lambda: lines["seen"], 60, "all messages") == [",".join(map(str, range(12)))]


@pytest.mark.long
def test_a_page_that_may_not_open_websockets(open_page):
    # Broken if the client waits for the handshake's timeout, although the browser has refused the WebSocket at once.
    script = """
        document.head.innerHTML += `<meta http-equiv="Content-Security-Policy" content="connect-src http:">`;
        const {close} = WebSocket.prototype;
        WebSocket.prototype.close = function () { console.log(`closed: ${window.event?.type}`); close.call(this); };
        for await (const {text} of client.follow("t", {cursor: "earliest"})) console.log(`seen: ${text}`);
    """
    broker, lines = open_page(script)
    broker.publish("t", "hello")
    assert wait_for(lambda: lines["seen"], 60, "the message") == ["hello"]
    assert lines["closed"] == ["error"]
