"""A variable that is set for one command does not change a later option of another: src/cli/args/variables.h."""

import pathlib
import re
import subprocess

import pytest

from support.charts import ON, iso, midnight, points
from support.cluster import BIN, Cluster, clean_env, hearsay, wait_for
from support.releases import PROGRAMS, build

CONNECTION = {"host", "port", "broker", "cafile", "user", "credentials"}


def list_variables(program: str) -> dict[str, set[str]]:
    """Returns the options of each command that have a variable."""

    def read_help(*words: str) -> str:
        return subprocess.run([program, *words], env=clean_env(), capture_output=True, text=True, check=True).stdout

    found = {}
    for command in re.findall(r"^  ([a-z]+)  +\S", read_help("help"), re.M):
        text = read_help(command, "--help")
        table = text if command == "broker" else text[: text.index("\n  --help ") + 1].rsplit("\n\n", 1)[1]
        without = "".join(re.findall(r"There is no variable for[^.]*", text))
        found[command] = set(re.findall(r"^  (?:-\w, )?--([\w-]+)", table, re.M)) - set(
            re.findall(r"--([\w-]+)", without)
        )
    return found


@pytest.mark.ci
def test_no_command_gains_the_variable_of_another_or_loses_its_own() -> None:
    # Broken if the same environment makes a command do something else after an upgrade.
    before, released, now = map(list_variables, (build("8c1487a7"), build(PROGRAMS[-1]), BIN))
    before["alarms"].add("topic")  # Only mutes read it, and they are new in 0.4.0.
    for command, names in now.items():
        others = [options for other, options in now.items() if other != command]
        taken = set().union(*(before.values() if command == "broker" else others))
        own = before.get(command, released.get(command, CONNECTION | {"json"}))
        assert names & taken <= own, command
        assert names >= {name for name in released.get(command, ()) if name in own or name not in taken}, command
        assert names >= before.get(command, set()), command


def test_a_script_with_the_variables_of_other_commands(cluster: Cluster, tmp_path: pathlib.Path) -> None:
    # Broken if an import is only shown, lands in another zone, or if an export of messages has readings.
    [broker] = cluster.make(1, args=ON)
    env = {"HEARSAY_DRY_RUN": "yes", "HEARSAY_TZ": "Asia/Tokyo", "HEARSAY_HISTORY": "yes", "HEARSAY_TIMEOUT": "soon"}

    def run(command: str, *args: str) -> str:
        done = hearsay(command, "--host", broker.ip, "--port", str(broker.port), *args, env={**env, "TZ": "UTC"})
        assert done.returncode == 0, done.stderr
        return done.stdout

    run("health")
    del env["HEARSAY_TIMEOUT"]
    (tmp_path / "table").write_text(f"time,value\n{iso(midnight(3))[:19]},5\n")
    run("import", "--history", "--topic", "t", str(tmp_path / "table"))
    assert points(broker, "t", "since=1y&step=1h", "time", "last") == [(iso(midnight(3)), 5)]
    broker.publish("u", "a message")
    assert '"a message"' in run("export", "--topic", "u")
    assert run("delete", "--topic", "u") == "1 message would be deleted\n"


def test_an_export_warns_of_the_variable_that_it_ignores(cluster: Cluster) -> None:
    # Broken if a job that has exported readings with 0.4.0 writes messages without a word.
    [broker] = cluster.make(1, args=ON)
    broker.publish("t", "1")
    for value, flags, warns in (
        ("1", [], True),
        ("yes", ["--quiet"], True),
        ("1", ["--history"], False),
        ("1", ["--history=no"], False),
        *((value, [], False) for value in ("", " ", "no", "0", "False")),
    ):
        words = ["export", "--data", str(broker.data), *flags]
        done, plain = hearsay(*words, env={"HEARSAY_HISTORY": value}), hearsay(*words)
        assert (done.returncode, done.stdout) == (0, plain.stdout)
        assert bool(re.search("HEARSAY_HISTORY.*--history", done.stderr)) == warns, (value, flags)


def test_a_dry_run_by_variable_changes_no_section(cluster: Cluster) -> None:
    # Broken if a script that only checks its sections with 0.4.0 applies them after the upgrade.
    [broker] = cluster.make(1, args=["--shared-sections", "yes"])
    words = ["section", "set", "alarm", "warm", "topic=t", "when=value() > 30", "--data", str(broker.data)]
    for env, is_stored in ({"HEARSAY_DRY_RUN": "yes"}, False), ({}, True):
        assert hearsay(*words, env=env).returncode == 0
        assert ("warm" in hearsay("section", "print", "--data", str(broker.data)).stdout) == is_stored


def test_a_variable_narrows_a_mute_but_not_the_list(cluster: Cluster) -> None:
    # Broken if a script that mutes one topic with 0.4.0 mutes them all, or one of 0.3.0 cannot list the alarms.
    [broker] = cluster.make(1, args=["--shared-sections", "yes"])

    def run(*words: str) -> subprocess.CompletedProcess[str]:
        return hearsay(*words, "--data", str(broker.data), env={"HEARSAY_TOPIC": "t/attic"})

    assert run("section", "set", "alarm", "warm", "topic=t/+", "when=value() > 30").returncode == 0
    wait_for(lambda: "warm for t/attic" in run("alarms", "mute", "warm", "--for", "1h").stderr, 30, "the mute")
    assert run("alarms").returncode == 0
