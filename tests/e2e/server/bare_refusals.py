"""The program of `make bare` refuses what only a layer can do.

Only `./test bare` builds that program and runs this file, so its name does not begin with test_.
"""

import pathlib
import subprocess

import pytest

from support.cluster import BIN, ROOT, Broker, clean_env, free_ports, hearsay

FULL = f"{ROOT}/build/hearsay"
pytestmark = pytest.mark.loopback_only

OPTIONS = {
    "layer history": "statistics=1y readings=1y statistics-bytes=1G influx-drop-tags=id",
    "layer automation": "self-alarms=yes shared-sections=yes heartbeat-url=http://127.0.0.1:1",
    "engine jetstream": "nats=nats://127.0.0.1:1 nats-user=ann streams=2",
}
TOPIC_KEYS = [
    "statistics=no",
    "readings=1d",
    "time-field=at",
    "Time-Zone=UTC",
    "stale-after=1h",
    "counter=net",
    "messages=no",
]
SECTIONS = {"alarm": "automation", "republish": "automation", "hook": "automation", "bridge": "bridge"}
SETTINGS = {
    "engine=jetstream": "engine = jetstream needs the engine jetstream",
    **{o: f"option {o.split('=')[0]} needs the {part}" for part in OPTIONS for o in OPTIONS[part].split()},
    **{f'[topic "a"]\n{key}': f"{key.split('=')[0]} needs the layer history" for key in TOPIC_KEYS},
    **{f'[{kind} "a"]': f'line 1: [{kind} "a"] needs the layer {layer}' for kind, layer in SECTIONS.items()},
}


def assert_refused(done, code, words):
    assert done.returncode == code and words in done.stdout + done.stderr, done


def test_settings_are_refused_by_name(cluster, tmp_path):
    # Broken if a broker starts, or reloads, with a setting that has no effect.
    file = tmp_path / "hearsay.conf"
    file.write_text("# no settings\n")
    broker = cluster.make(1, args=["--config", str(file)])[0]
    for text, words in SETTINGS.items():
        file.write_text(text + "\n")
        for check in [], ["--check-config"]:
            assert_refused(hearsay("broker", "--config", file, *check, cwd=tmp_path), 1, words)
        assert_refused(hearsay("reload", "--data", pathlib.Path(broker.db).parent), 5, words)
    assert_refused(hearsay("broker", "--readings", "1y", cwd=tmp_path), 1, "option readings needs")
    assert broker.is_ready()


def test_commands_and_their_options_are_refused_by_name(tmp_path):
    # Broken if a command crashes, or does something else than it was asked to do.
    for layer, commands in {"history": "history rename", "automation": "alarms section try hook"}.items():
        for command in commands.split():
            assert_refused(hearsay(command), 2, f"'{command}' needs the layer {layer}")
    for line in [
        "import --history file",
        "import --tz UTC file",
        "export --history",
        "delete --readings --topic a --since 2h --until 1h",
        "backup --no-readings file",
        "reload --shrink-statistics",
    ]:
        assert_refused(hearsay(*line.split(), cwd=tmp_path), 2, f"{line.split()[1]} needs the layer history")


def test_a_log_is_backed_up_and_restored(broker, tmp_path):
    # Broken if the commands for data need a layer although there are no statistics.
    broker.publish("hall", "21.5")
    assert broker.cli("delete", "--topic", "hall", "--dry-run").stdout == "1 message would be deleted\n"
    data = pathlib.Path(broker.db).parent
    for line in f"backup --data {data} b.db", "restore --data new b.db", "compact --data new", "verify --data new":
        done = hearsay(*line.split(), cwd=tmp_path)
        assert done.returncode == 0, done
    assert "1 message in 1 topic" in done.stdout


def test_statistics_are_not_dropped_silently(tmp_path):
    # Broken if a backup, a restored folder or the preview of a deletion lacks the statistics without a word.
    full = Broker(tmp_path, free_ports(1)[0], args=["--statistics", "1y", "--data", "data"], program=FULL)
    try:
        full.start()
        full.publish("hall", "21.5")
        subprocess.run([FULL, "backup", "--data", "data", "full.db"], cwd=tmp_path, env=clean_env(), check=True)
        assert "statistics of these topics" in full.cli("delete", "--topic", "hall", "--dry-run").stderr
    finally:
        full.stop()
    words = "its statistics need the layer history"
    for line in "backup --data data b.db", "compact --data data", "verify full.db", "restore --data new full.db":
        assert_refused(hearsay(*line.split(), cwd=tmp_path), 1, words)
    with open(tmp_path / "full.db", "rb") as backup:
        command = [BIN, "restore", "--damaged", "--data", tmp_path / "new", "-"]
        assert_refused(subprocess.run(command, stdin=backup, env=clean_env(), capture_output=True, text=True), 1, words)
    assert not (tmp_path / "b.db").exists() and not (tmp_path / "new").exists()


def test_init_and_help_offer_no_layer(tmp_path):
    # Broken if the program refuses the file that it has written, or lists commands that it lacks.
    for line in "init --dir . --host localhost", "broker --config hearsay.conf --check-config", "--help":
        done = hearsay(*line.split(), cwd=tmp_path)
        assert done.returncode == 0, done
    assert "alarm" not in done.stdout and "history" not in done.stdout
