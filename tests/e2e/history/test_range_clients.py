"""Ranges and series in `subscribe`, `export`, `history` and libhearsay: docs/reference/HISTORY.md."""
import contextlib
import datetime
import http.server
import json
import subprocess
import threading

import pytest

from support import nats
from support.client import Client, broker_list, build_probe
from support.cluster import hearsay, wait_for
from support.terminal import Terminal

COUNT = 2500  # three pages
NUMBERS = [str(i) for i in range(COUNT)]


def publish_lines(broker, topic, lines):
    assert broker.cli("publish", "--topic", topic, "--lines", stdin="".join(f"{line}\n" for line in lines)).returncode == 0


@pytest.fixture(scope="module")
def house(tmp_path_factory):
    with nats.cluster_in(tmp_path_factory.mktemp("house")) as c:
        broker = c.make(1)[0]
        publish_lines(broker, "n", NUMBERS[:1200])
        publish_lines(broker, "n", NUMBERS[1200:])
        publish_lines(broker, "plug/a", [json.dumps({"ENERGY": {"Power": watts}}) for watts in (10, 40, 20)] + ["offline"])
        broker.publish('plug/"b"\u202e', '{"ENERGY":{"Power":"-1.5"}}')
        broker.publish("$own/x", "ON")
        yield broker


def lines(broker, *args, env=None):
    done = hearsay(*args, "--broker", broker_list(broker), env=env)
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()


def exported(broker, *args, env=None):
    return [json.loads(line)["body"] for line in lines(broker, "export", *args, env=env)]


@pytest.mark.both_engines
@pytest.mark.parametrize("options, expected", [
    ("--order oldest", NUMBERS), ("--order newest", NUMBERS[::-1]), ("--last 3 --until now", NUMBERS[-3:]),
    ("--last 1500 --order oldest", NUMBERS[-1500:]), ("--last 1500 --order newest", NUMBERS[::-1][:1500]), ("--until 1h", [])])
def test_commands_read_a_range_and_exit(house, options, expected):
    # Broken if a page is lost or repeated, or the command waits for new messages.
    assert lines(house, "subscribe", "-t", "n", *options.split()) == expected
    assert lines(house, "sub", "-t", "n", "-C", "1001", *options.split()) == expected[:1001]
    assert exported(house, "-t", "n", *options.split()) == expected


@pytest.mark.both_engines
def test_times_are_exact_and_in_the_zone_of_the_command(house):
    # Broken if a bound moves by the time that the request takes, or is read in the broker's zone.
    messages = house.read_all("n")
    bound = messages[1200]["time"]
    local = (datetime.datetime.fromisoformat(bound[:-1]) + datetime.timedelta(hours=5)).isoformat(" ", "milliseconds")
    before, zone = sum(m["time"] < bound for m in messages), {"TZ": "XXX-5"}
    assert exported(house, "-t", "n", "--until", local, env=zone) == NUMBERS[:before]
    assert exported(house, "-t", "n", "--since", local, env=zone) == NUMBERS[before:]
    assert lines(house, "subscribe", "-t", "n", "--from", local, "--until", "now", env=zone) == NUMBERS[before:]
    cursor = house.poll("n", extra="&limit=7")[1]
    assert lines(house, "subscribe", "-t", "n", "--from", cursor, "--order", "newest") == NUMBERS[7:][::-1]


@pytest.mark.both_engines
def test_export_has_all_topics_and_ignores_foreign_variables(house):
    # Broken if a range lacks the topics with $, or a script's own variable makes its export fail.
    assert exported(house, "--last", "1") == ["ON"]
    foreign = {"HEARSAY_LAST": "0", "HEARSAY_ORDER": "17", "HEARSAY_SINCE": "v1", "HEARSAY_UNTIL": "done"}
    assert exported(house, "-t", "n", env=foreign) == NUMBERS


@pytest.mark.both_engines
def test_last_continues_with_new_messages(cluster, broker):
    # Broken if a message is lost or repeated between the stored ones and the new ones.
    publish_lines(broker, "n", range(5))
    reader = Client("subscribe", "--broker", broker_list(broker), "-t", "n", "--last", "2", "--count", "3")
    cluster.closers.append(reader.process.kill)
    reader.wait_lines(2)
    broker.publish("n", "new")
    assert reader.end() == 0 and reader.lines() == ["3", "4", "new"]


def test_the_library_continues_a_range_at_another_broker(cluster, tmp_path):
    # Broken if a failover restarts the range, or its cursor skips what was published between two pages.
    first, second = cluster.make(2)
    publish_lines(first, "n", range(9))
    wait_for(lambda: len(second.read_all()) == 9)
    probe = subprocess.Popen([build_probe("history/range_probe", tmp_path), broker_list(first, second)],
                             stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    cluster.closers.append(probe.kill)
    assert [probe.stdout.readline() for _ in range(2)] == ["8\n", "7\n"]
    first.kill()
    second.publish("n", "new")
    assert probe.communicate(timeout=30)[0].splitlines() == ["6", "5", "4 with a cursor", "the range has no more messages", "new"]


@contextlib.contextmanager
def mock_broker(series_status, **more):
    """Answers every read with one message, whatever its parameters are. Yields the port."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            message = {"id": "00c0ffee00c0ffee-1", "topic": "n", "lamport": 1, "body": "mock"}
            body = json.dumps({"messages": [message], "cursor": "A" * 16, "gaps": [], **more}).encode()
            self.send_response(series_status if self.path.startswith("/series/") else 200)
            self.send_header("Content-Length", len(body))
            self.end_headers()
            self.wfile.write(body)

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        try:
            yield server.server_port
        finally:
            server.shutdown()


def test_an_older_broker_is_passed_over(house):
    # Broken if the answer of a broker that ignores `last` is taken for the range. test_versions.py has the real ones.
    with mock_broker(404) as older:
        done = hearsay("subscribe", "--broker", broker_list(older, house), "-t", "n", "--last", "1", "--count", "1")
    assert (done.returncode, done.stdout.split()) == (0, NUMBERS[-1:])


def test_unreadable_messages_are_an_error(tmp_path):
    # Broken if a range with holes looks complete.
    with mock_broker(400, unreadable=2) as port:
        for command in ["subscribe"], ["export", str(tmp_path / "out")]:
            done = hearsay(*command, "--broker", broker_list(port), "-t", "n", "--until", "now")
            assert done.returncode == 1 and done.stderr.count("cannot read 2 messages") == 1, done.stderr
    assert not (tmp_path / "out").exists()


@pytest.mark.parametrize("command, code, text", [
    ("subscribe --last 0", 2, "from 1 to 1000000, not '0'"), ("export --order up", 2, "oldest or newest, not 'up'"),
    ("export --since soon", 2, "--since takes"), ("subscribe --last 1 --cursor-file c", 2, "--cursor-file"),
    ("sub -t n --last 1 --remove-retained", 2, "--remove-retained"), ("subscribe --from 1h --until 2h", 5, "until lies before"),
    ("history", 2, "give one --topic"), ("history -t a -t b", 2, "give one --topic"), ("history -t n --step 0s", 2, "--step takes"),
    ("history -t n --csv --json", 2, "only one of"), ("history -t n --step 1ms", 5, "step="),
    ("history -t none", 0, "no message matches"), ("history -t plug/a --field power", 0, "have values: ENERGY.Power"),
    ("history -t n --field power", 0, "leave out --field")])
def test_a_command_says_why_it_prints_nothing(house, command, code, text):
    # Broken if a mistake is ignored, or the user does not learn what would work.
    done = house.cli(*command.split())
    assert (done.returncode, done.stdout) == (code, "") and text in done.stderr, done.stderr


POWER = ["history", "-t", "plug/+", "--field", "ENERGY.Power", "--step", "36500d"]


@pytest.mark.both_engines
def test_history_prints_a_table(house):
    # Broken if a column has another one's numbers, or a chart gets into a pipe.
    done = house.cli(*POWER)
    assert done.stdout.splitlines() == [
        "TIME                       MIN              MEAN   MAX  LAST  COUNT  TOPIC",
        '1970-01-01T00:00:00.000Z  -1.5              -1.5  -1.5  -1.5      1  plug/"b"?',
        "1970-01-01T00:00:00.000Z    10  23.3333333333333    40    20      3  plug/a"]
    assert done.stderr == "hearsay history: skipped 1 message without a value\n"
    assert lines(house, *POWER, "--csv", env={"HEARSAY_JSON": "1"})[2].endswith(",plug/a,10,23.3333333333333,40,20,3")
    assert json.loads(lines(house, *POWER, "--json")[0])["skipped"] == 1
    charts = "\n".join(lines(house, *POWER, "--chart", env={"LC_ALL": "C"}))
    assert "plug/a\n40 |" in charts and "MEAN" not in charts and charts.isascii()


def test_history_draws_charts_at_a_terminal(house):
    # Broken if people get UTC or no chart, or a topic can control their terminal.
    terminal = Terminal(*POWER, "--broker", broker_list(house), env={"TZ": "XXX-5", "LC_ALL": "C.UTF-8", "NO_COLOR": "1"})
    shown = terminal.wait("skipped 1 message")
    assert terminal.end() == 0
    assert "1970-01-01 05:00:00    10  23.3    40" in shown and "plug/a\n40 ┤" in shown and "\u202e" not in shown
