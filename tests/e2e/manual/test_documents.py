"""The pages are true: their commands work as shown, their links lead somewhere, and they leave nothing out."""

import contextlib
import glob
import itertools
import json
import os
import re
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import client_packages, nats, npm
from support.browser import Browser
from support.cluster import BIN, ROOT, clean_env, hearsay, install, wait_for
from support.documents import COMMAND, blocks, documents, headings, links, source, steps
from support.ntfy import NTFY, start_ntfy
from support.reader import Reader

# Lines that say themselves what to do, by how they begin.
CLEAR = (
    "...: ... is given twice, and line", "a member's release is too old for a deletion",
    "a revocation list in ... outdated", "... removes the user 'anonymous'", "the file '...' in ... cannot be",
    "the user 'anonymous' is missing or damaged", "...; 'hearsay user --data' has to use",
    "the record ... of a user is damaged", "accept-empty is set", "log-file ... cannot be opened",
    "the work groups could not be read from the disk: ...", "work group ...: a broker changed or removed it",
    "the positions of bridges could not be read from the disk: ...", "work group ...: the new group ... does not start at ...",
    "messages that are to be published later could not be read from the disk: ...",
    "MQTT publishes with QoS 1 and 2 are refused: mqtt-acks", "MQTT clients are disconnected: after",
    "the records could not be compared with the linked brokers",
    "stopping with ... that no other member has confirmed", "... changes the key_hash of all messages",
    "the member ... is cut off from this broker", "no thread can watch standard input", "the temporary folder ... cannot be",
    "store: ... has become read-only", "store: ... was removed or replaced",
    "store: another program is writing", "store: ...-wal holds", "member ... refused",
    "an operator has removed this broker", "... was forgotten as a former address", "the data folder is named",
    "the option data can mean two folders", "[user ...] has a filter with",
    "this process may open only", "--host ... resolves to", "--host ... has no address yet",
    "the peer ... is left out", "peers file", "more than ... addresses of peers",
    "a stored member is not valid", "...; the options stay as they are", "...; the peers known so far stay",
    "restart the broker to change", "... is not an option", "store: the disk of ... has ... free",
    "broker.db in ... is broken", "broker.db is broken, and another broker has all",
    "client events are lost", "refused the key of the broker",
    "the certificate in ... expires in ... days", "the certificate in ... has expired",
    "every user of this machine can read the private key", "link: this broker made a ... frame",
    "no reachable broker has", "... messages of ... are lost", "not ready any more: this broker started empty",
    "link with ... refused", "... refuses a link with us", "... connections are open, which is the limit",
    "the broker accepts no connections for now",
    "this process did not run for over a second", "data folder ... is on", "not all users could be read",
    "... cannot be written: 'hearsay user --data'", "the will of MQTT client ... is lost", "MQTT sessions are kept in memory alone",
    "not all MQTT sessions could be read", "store: ... notes on MQTT sessions are damaged", "no link with the broker at",
    "a connection could not be accepted", "a peer sent no HELLO in time", "no address for the peer", "stopping with answers",
    "a peer sends requests but does not read", "ready without",
    "publishes refused: the Lamport clock", "batch dropped: this broker knows", "store: meta... is damaged",
    "stream frozen at", "systemd was not told",
    "this broker has last run with", "... cannot work: ", "[topic ...] is one filter with a comma",
    "... is one value with a comma", "a token of ... gives no rights", "store: a write to ... has failed",
    "store: the broker has dropped what its SQLite cannot parse",
    "the revocation list of ... is partial", "the users and messages in ... are not used",
    "store: ... transactions at the end of ... cannot be read",
)
GUIDE = "docs/guides/{}.md".format
# Each of these pages has a test below, in test_bridges.py, test_client_recipes.py, test_references.py or test_socket_io.py.
WITH_OWN_TEST = ["docs/TUTORIAL.md", "docs/PROGRAMMING.md", "docs/reference/HTTP-CALLS.md",
                 *map(GUIDE, ["PYTHON", "JAVASCRIPT", "RECIPES", "WORKERS", "CELERY", "SOCKET-IO", "GO", "C", "WEB-PAGE", "SITE-AND-HUB"])]
WITH_COMMANDS = [name for name in documents() if any(kind in ("run", "tree") for _, kind, _ in steps(name))]
GO_PACKAGES = "/usr/share/gocode"


@pytest.mark.long
@pytest.mark.loopback_only
@pytest.mark.parametrize("name", [name for name in WITH_COMMANDS if name not in WITH_OWN_TEST])
def test_what_a_document_says_works(name, tmp_path):
    # Broken if a command of a page fails, or prints something else than the page shows.
    with Reader(tmp_path) as reader:
        reader.follow(name)


@pytest.mark.long
@pytest.mark.loopback_only
@pytest.mark.skipif(not os.path.exists(NTFY), reason="ntfy is not here: tools/setup --long, with micromamba")
def test_the_tutorial_with_a_phone(cluster, tmp_path_factory, monkeypatch):
    # Broken if the first commands that anybody tries do not work. A local ntfy stands in for the public one.
    monkeypatch.setenv("NTFY_VISITOR_REQUEST_LIMIT_BURST", "100000")  # The reader polls faster than a person.
    start_ntfy(cluster)
    with Reader(tmp_path_factory.mktemp("reader")) as reader:
        reader.run("curl 127.0.0.1:8080/v1/health")
        reader.follow("docs/TUTORIAL.md")


@pytest.fixture
def with_client(tmp_path_factory):
    return {"PYTHONPATH": f"{client_packages.installed(tmp_path_factory)}/python"}


@pytest.mark.ci
@pytest.mark.loopback_only
def test_the_tutorial_for_programmers(with_client, tmp_path):
    # Broken if a follower, a worker or a watcher misses a message across a crash or a partition.
    with Reader(tmp_path, with_client) as reader:
        reader.follow("docs/PROGRAMMING.md")


@pytest.mark.ci
@pytest.mark.loopback_only
def test_the_program_of_the_readme(with_client, tmp_path):
    # Broken if the first program that anybody sees does not get its own message.
    with Reader(tmp_path, with_client) as reader:
        reader.write("first.py", re.search(r"```python\n(.*?)```", source("README.md"), re.S)[1])
        reader.start_broker("hearsay broker")
        reader.start("python3 first.py", "orders/new {'item': 'tea'}")


@pytest.mark.long
@pytest.mark.loopback_only
def test_the_guide_for_celery(with_client, tmp_path):
    # Broken if the three settings are not enough for a task and its result.
    with Reader(tmp_path, with_client) as reader:
        reader.follow(GUIDE("CELERY"))


@pytest.fixture(scope="module")
def node_modules():
    return os.path.join(npm.install("mqtt_clients"), "node_modules")


@pytest.mark.long
@pytest.mark.loopback_only
@pytest.mark.skipif(not shutil.which("go") or not os.path.isdir(f"{GO_PACKAGES}/src/github.com/eclipse"),
                    reason="Go or its Paho is missing: tools/setup --long")
def test_the_guide_for_go(tmp_path):
    # Broken if a program of the guide does not compile or work.
    env = {"GO111MODULE": "off", "GOPATH": GO_PACKAGES, "GOCACHE": f"{ROOT}/build/go", "GOTMPDIR": str(tmp_path)}
    with Reader(tmp_path, env) as reader:
        reader.follow(GUIDE("GO"))


@pytest.mark.long
@pytest.mark.loopback_only
def test_the_guide_for_c(tmp_path):
    # Broken if a program of the guide does not compile or work with the installed library.
    install(f"prefix={tmp_path}/usr")
    env = {"PKG_CONFIG_PATH": f"{tmp_path}/usr/lib/pkgconfig", "LD_LIBRARY_PATH": f"{tmp_path}/usr/lib"}
    with Reader(tmp_path, env) as reader:
        reader.follow(GUIDE("C"))


@pytest.mark.long
@pytest.mark.loopback_only
def test_the_guide_for_a_web_page(node_modules, tmp_path):
    # Broken if a page of the guide does not show the stored message, or its button publishes nothing.
    visitor = """<script>setInterval(() => {
      console.log(location.pathname + ": " + document.querySelector("ul").textContent);
      document.querySelector("button").click();
    }, 200)</script>"""
    (tmp_path / "node_modules").symlink_to(node_modules)
    only_localhost = "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost"
    with Reader(tmp_path) as reader, contextlib.closing(Browser(tmp_path, only_localhost)) as browser:
        reader.follow(GUIDE("WEB-PAGE"))
        browser.origin = "http://localhost:8000"
        for page, published in ("index.html", "home/lamp: ON"), ("mqtt.html", "home/lamp: OFF"):
            reader.write(f"site/{page}", (tmp_path / "site" / page).read_text() + visitor)
            tab = browser.open(page)
            wait_for(lambda: any("home/hall: 21.5" in text and published in text for text in browser.lines[f"/{page}"]),
                     60, f"the messages in {page}")
            browser.close_tab(tab)


def test_the_commands_are_found():
    # Broken if the above looks at nothing, or a block of commands escapes it.
    assert {"README.md", "docs/TUTORIAL.md", "docs/reference/HTTP.md", "docs/reference/SQL.md"} <= set(WITH_COMMANDS)
    # The guides for Grafana and failover need a service, so test_house_move.py and test_shared_address.py run them.
    guides = {name for name in documents() if name.startswith("docs/guides/")}
    assert guides - set(WITH_COMMANDS) == set(map(GUIDE, ["FAILOVER", "GRAFANA", "TESTED"]))
    for name in documents():
        for line, told, _, text in blocks(name):
            if told is None and text and not re.match(r"\$ ", text[0]) and \
                    not COMMAND.match(text[0]):
                hidden = [x for x in text if COMMAND.match(x) and not x.startswith("for")]
                assert not hidden, f"{name}:{line}: begins with no command, but holds: {hidden}"


def rows(name, pattern):
    found = re.findall(pattern, source(name), re.M)
    assert found, f"{name} has no such rows"
    return found


def test_the_documents_know_what_there_is():
    # Broken if something is added that a reader finds in no document: a call, a refusal, a frame, a
    # command, a metric of which an operator is told to watch that is none.
    http = source("docs/reference/HTTP.md")
    tables = glob.glob(os.path.join(ROOT, "src/*/http/routes.def"))
    for method, path in (row for table in tables for row in rows(table, r'^ROUTE\((\w+), "([^"{]+)')):
        assert re.search(rf"`{method} {re.escape(path)}", http), f"HTTP.md lacks {method} {path}"
    codes = {code for f in glob.glob(os.path.join(ROOT, "src/*/http/*.c")) +
             glob.glob(os.path.join(ROOT, "src/codec/http*.c"))
             for code in re.findall(r'\b[45]\d\d,\s*"([a-z_]+)"', source(f))}
    assert len(codes) > 15
    assert not [code for code in codes if f"`{code}`" not in http], "HTTP.md lacks refusals"
    peer = source("docs/internals/PEER.md")
    for number, name in rows("src/codec/wire.def", r'^X\(\w+, (\d+), "(\w+)"'):
        assert f"\n{number}. {name}: " in peer, name
    words = "".join(source(name) for name in documents())
    for name in rows("src/cli/commands.def", r"^(?:LAYER_)?COMMAND\((\w+)"):
        assert f"hearsay {name}" in words, f"no document has hearsay {name}"
    known = set(rows("src/server/metrics.def", r"^[A-Z]+\((\w+)")) | set(rows("include/hearsay.h", r"\bhearsay_(\w+)"))
    known |= set(rows("src/jetstream/metrics.def", r"^[A-Z]+\((\w+)"))
    known |= set(rows("src/history/metrics.def", r"^[A-Z]+\((\w+)"))
    known |= set(rows("src/server/connector_metrics.def", r"^[A-Z]+\((\w+)"))
    known |= set(rows("src/server/dispatch/group_metrics.def", r"^[A-Z]+\((\w+)"))
    known |= set(rows("src/server/server_metrics.c", r"^ +HEAD\((\w+)"))
    told = set(re.findall(r"`hearsay_(\w+)", words))
    assert len(told) > 15 and not told - known, told - known


def traced():
    """What is traced as an error or a warning: (where, its text with X for what comes in)."""
    for path in glob.glob(os.path.join(ROOT, "src", "**", "*.c"), recursive=True):
        if path.endswith("_test.c"):
            continue
        name = os.path.relpath(path, ROOT)
        for m in re.finditer(r'tracef\(\s*TRACE_(?:ERROR|WARN),\s*((?:"(?:[^"\\]|\\.)*"\s*)+)',
                             source(name)):
            text = "".join(re.findall(r'"((?:[^"\\]|\\.)*)"', m[1]))
            text = re.sub(r"%[-.*0-9]*(?:ll|z)?[a-z]", "X", text)
            if text != "X":
                yield name, text


def test_an_operator_is_told_of_each_alarm():
    # Broken if a line that asks for something neither says what to do nor is in the table that does.
    alarms = source("docs/operation/MONITORING.md").split("## Log lines")[1].split("\n## ")[0]
    known = [re.escape(text).replace(re.escape("..."), ".+")
             for row in re.findall(r"^\| (`.*?) \|", alarms, re.M)
             for text in re.findall(r"`([^`]+)`", row)]
    known += [re.escape(text).replace(re.escape("..."), ".+") for text in CLEAR]
    told = list(traced())
    assert len(told) > 30
    unknown = [(name, text) for name, text in told if not any(re.match(k, text) for k in known)]
    assert not unknown, "\n".join(f"{name}: {text}" for name, text in unknown)


def test_links_lead_somewhere():
    # Broken if a document points at a file or a heading that is not there.
    known = {name: headings(name) for name in [*documents(), "bench/README.md", *glob.glob("src/*/README.md", root_dir=ROOT)]}
    broken = [f"{name}: {path}#{heading}" for name in known for path, heading in links(name)
              if not os.path.exists(os.path.join(ROOT, path)) or heading and heading not in known[path]]
    assert not broken, "\n".join(broken)


def test_the_index_links_every_page():
    # Broken if a reader of the index cannot find a page.
    assert not set(documents()) - {path for path, _ in links("docs/README.md")} - {"docs/README.md"}


def test_pages_that_the_source_names_are_found():
    # Broken if an error message, a manual page, a package or a comment names a page that has moved.
    places = "src include packaging examples tools bench sim tests/e2e tests/support run test Makefile hearsay.conf.example".split()
    found = subprocess.run(["grep", "-rIoE", r"docs/[A-Za-z/-]+\.md", *places], cwd=ROOT, capture_output=True, text=True,
                           check=True).stdout.split()
    assert not [line for line in found if not os.path.exists(os.path.join(ROOT, line.split(":")[1]))]


def test_the_reference_knows_every_option():
    # Broken if an option of the broker or of a command has no row, or another default than its row says.
    done = subprocess.run([f"{ROOT}/tools/reference", "--check", BIN], env=clean_env(), capture_output=True, text=True)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("line, problem", [
    ("--retain-handling -U --unsubscribe", "no explanation"), ("--quiet", "no option"), ("--port N  the port again", "there twice"),
    ("--since TIME  where to start (such as", "cut off"), ("and a second line", "no option"), ("--tz ZONE  a `zone", "backquote")])
def test_a_garbled_row_stops_the_reference(tmp_path, line, problem):
    # Broken if tools/reference turns a stray line of --help into a row.
    program = tmp_path / "hearsay"
    program.write_text(f"""#!/bin/sh\n{BIN} "$@" | if [ "$1" = health ]; then sed '/^  --help/i\\  {line}'; else cat; fi\n""")
    program.chmod(0o700)
    done = subprocess.run([f"{ROOT}/tools/reference", "--check", program], env=clean_env(), capture_output=True, text=True)
    assert done.returncode == 1 and problem in done.stderr, done.stderr


@pytest.mark.long
@pytest.mark.skipif(not nats.IS_INSTALLED, reason=nats.MISSING)
def test_the_demonstration_on_jetstream(tmp_path):
    # Broken if `./run --engine jetstream` does not start servers and brokers, and send a message across.
    done = subprocess.run(["./run", "--engine", "jetstream", "--once"], cwd=ROOT, env=clean_env({"TMPDIR": str(tmp_path)}),
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, done.stdout + done.stderr
    assert done.stdout.count("engine       jetstream") == 2 and done.stdout.count("demo (1)") == 2, done.stdout
    assert not os.listdir(tmp_path), "it leaves files behind"


@pytest.mark.ci
def test_the_house_of_the_demonstration(cluster):
    # Broken if a chart of the demonstration's board is empty at one of the brokers.
    brokers = cluster.make(2, args=["--statistics", "10y"])
    subprocess.run([f"{ROOT}/tools/demo-house", "fill", BIN, *(str(b.port) for b in brokers)], env=clean_env(), check=True, timeout=60)
    board = json.loads(brokers[0].http("GET", "/latest/$boards/home").body)
    charts = [item["series"][0] for item in board["items"] if "series" in item]
    assert len(charts) == 2
    for broker, series in itertools.product(brokers, charts):
        table = hearsay("history", "--port", str(broker.port), "--topic", series["topic"], "--field", series["field"],
                        "--since", "4d", "--step", "1h", "--columns", "mean").stdout
        assert len([row for row in table.splitlines() if re.fullmatch(r"[^,]+(,[\d.]+)+", row)]) >= 95, table


@pytest.mark.long
def test_two_demonstrations_at_once(tmp_path):
    # Broken if two runs of `./run` choose the same free ports.
    def demonstrate(_):
        return subprocess.run(["./run", "--once"], cwd=ROOT, env=clean_env({"TMPDIR": str(tmp_path)}),
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=300)

    with ThreadPoolExecutor(2) as pool:
        for done in pool.map(demonstrate, range(2)):
            assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.long
def test_the_demonstration(tmp_path):
    # Broken if `./run` does not build, start three brokers and send a message across.
    done = subprocess.run(["./run", "--once"], cwd=ROOT, env=clean_env({"TMPDIR": str(tmp_path)}),
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "coordinator" in done.stdout and re.search(r"hot .* home/attic +The attic is at 3\d\.\d °C", done.stdout), done.stdout
    assert re.search(r"dead .* the mailbox is full", done.stdout) and re.search(r"retrying .* is busy", done.stdout), done.stdout
    # Brokers that run already may look for others at these ports: they must not join.
    assert len(set(re.findall(r"in cluster '(run-\d+)'", done.stdout))) == 1, done.stdout
    assert not os.listdir(tmp_path), "it leaves files behind"
