"""`hearsay backup --rotate`, and the units of the package that run it each night."""

import os
import pathlib
import random
import re
import shutil
import signal
import subprocess

import pytest

from support.charts import path_of
from support.cluster import BIN, SLOW, clean_env, hearsay, wait_for
from support.disk import MiB, SmallDisk, runs_as_root
from support.endpoint import Endpoint
from support.hooks import WATCHED, hook, start, told
from support.imports import damage_bytes, import_values
from support.systemd import allowed_calls, source

pytestmark = pytest.mark.loopback_only

SERVICE = "hearsay-backup.service"
UNIT = dict(re.findall(r"^(\w+)=(.*)$", source(SERVICE), re.M))
needs_systemd = pytest.mark.skipif(not shutil.which("systemd-analyze"), reason="systemd is not installed")


def rotate(broker, folder, *options, keep=3, code=0):
    done = hearsay("backup", "--data", broker.data, "--rotate", str(keep), *options, str(folder))
    assert done.returncode == code, done.stderr
    return done.stderr


def names(folder):
    """Lists the folder, without the dates and ids."""
    return sorted(re.sub(r"^hearsay-[\d-]{10}-\w{8}-", "", path.name) for path in folder.iterdir())


def test_the_newest_copies_stay_and_can_be_restored(cluster, tmp_path):
    broker, folder = start(cluster, "readings = 1y\n"), tmp_path / "copies"
    for night in "1234":
        broker.publish("t", night)
        said = rotate(broker, folder)
        if night == "1":  # The clock was wrong that night.
            [first] = folder.iterdir()
            first.rename(folder / re.sub(r"\d{4}", "2099", first.name, count=1))
    assert names(folder) == ["2.db", "3.db", "4.db"] and "and statistics" in said
    assert not any(path.stat().st_mode & 0o077 for path in [folder, *folder.iterdir()])
    assert broker.stop() == 0
    shutil.rmtree(broker.data)
    assert hearsay("restore", "--data", broker.data, str(*folder.glob("*-4.db"))).returncode == 0
    broker.start()
    assert [message["body"] for message in broker.read_all("t")] == list("1234")


def test_foreign_files_and_the_copies_of_a_lost_disk_stay(broker, tmp_path):
    folder = tmp_path / "copies"
    rotate(broker, folder)
    assert broker.stop() == 0
    shutil.rmtree(broker.data)
    broker.start()
    own = pathlib.Path(rotate(broker, folder, keep=1).split(": ")[0])
    for name in "backup.db", "backup.db.hearsay-new", own.name + ".gz":
        (folder / name).touch()
    (folder / own.name.replace("-1.db", "-0.db")).symlink_to("backup.db")
    before = set(folder.iterdir())
    rotate(broker, folder, keep=1)
    assert before - set(folder.iterdir()) == {own} and len(before) == 6


def test_damage_never_pushes_out_the_last_good_copy(cluster, tmp_path):
    broker, folder = start(cluster, "readings = 10y\n"), tmp_path / "copies"
    import_values(broker, "large", [random.Random(i).random() for i in range(6000)], step=1)
    rotate(broker, folder, keep=1)
    assert broker.stop() == 0
    damage_bytes(path_of(broker))
    for code in 1, 0:
        assert "check the disk" in rotate(broker, folder, keep=1, code=code)
    pathlib.Path(path_of(broker)).write_bytes(b"x" * 8192)
    for _ in range(2):
        assert "no statistics" in rotate(broker, folder, keep=1, code=1)
    os.truncate(broker.db, 8192)
    rotate(broker, folder, keep=1, code=1)
    assert names(folder) == ["1.db.before-damage", "3-damaged.db.before-damage", "5-incomplete.db"]
    assert hearsay("verify", str(*folder.glob("*-1.db.before-damage"))).returncode == 0


def test_wrong_usage(broker, tmp_path):
    assert "at least 1" in rotate(broker, tmp_path, keep=0, code=2)
    assert "a folder" in rotate(broker, "-", code=2)
    assert "cannot open the folder" in rotate(broker, broker.db, code=1)
    for value in "3", "daily":  # Scripts may use this variable for another purpose.
        done = hearsay("backup", "--data", broker.data, str(tmp_path / value), env={"HEARSAY_ROTATE": value})
        assert done.returncode == 0 and (tmp_path / value).is_file()


# ---- small disks and interruptions -----------------------------------------


def fill_log(broker):
    for _ in range(8):
        broker.publish("t", os.urandom(MiB))


def unfinished_bytes(folder):
    try:
        return sum(path.stat().st_size for path in folder.glob("*.hearsay-new"))
    except FileNotFoundError:
        return 0


def freeze_backup(broker, folder, *options):
    """Returns a backup that is stopped while its copy is unfinished."""
    for _ in range(100):
        before = set(folder.iterdir())
        command = [BIN, "backup", "--data", broker.data, "--rotate", "9", *options, folder]
        backup = subprocess.Popen(command, env=clean_env(), stderr=subprocess.PIPE, text=True)
        while backup.poll() is None and not unfinished_bytes(folder):
            pass
        backup.send_signal(signal.SIGSTOP)
        if backup.returncode is None:
            os.waitid(os.P_PID, backup.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        if 0 < unfinished_bytes(folder) < 7 * MiB:
            return backup
        backup.kill()
        backup.communicate()
        for path in set(folder.iterdir()) - before:
            path.unlink()
    raise AssertionError("each backup ended before it could be stopped")


def test_the_next_run_cleans_up_after_a_kill(broker, tmp_path):
    folder = tmp_path / "copies"
    fill_log(broker)
    rotate(broker, folder)
    with freeze_backup(broker, folder) as backup:
        try:
            assert "another backup" in rotate(broker, folder, code=1)
        finally:
            backup.kill()
    for path in list(folder.glob("*.hearsay-new*")):  # The next run has another date.
        path.rename(folder / re.sub(r"\d{4}", "2001", path.name, count=1))
    assert "2.db.hearsay-new" in names(folder)
    rotate(broker, folder)
    assert names(folder) == ["1.db", "2.db"]


@runs_as_root
def test_the_broker_keeps_its_room_on_a_small_disk(cluster, tmp_path):
    # The disk is nearly full below 2 * 20 + 16 MiB, and a copy of 8 MiB has to leave 60 MiB.
    disk, folder = SmallDisk(str(tmp_path / "disk"), 160 * MiB), tmp_path / "disk/copies"
    try:
        broker = start(cluster, f"data = {disk.path}/data\ndisk-reserve = 20M\n")
        broker.data, config = f"{disk.path}/data", ("--config", f"{broker.folder}/hearsay.conf")
        fill_log(broker)
        assert broker.stop() == 0  # Otherwise its checkpoints would change the free space.
        for _ in range(2):
            rotate(broker, folder, *config)
        disk.eat(leave=64 * MiB)
        assert "early to make room" in rotate(broker, folder, *config)
        assert names(folder) == ["2.db", "3.db"] and disk.free() >= 60 * MiB
        disk.eat(leave=58 * MiB)
        assert "too little space" in rotate(broker, folder, *config, code=1)
        assert names(folder) == ["2.db", "3.db"]

        disk.give_back()
        broker.start()
        backup = freeze_backup(broker, folder, *config)
        disk.eat(leave=45 * MiB)
        backup.send_signal(signal.SIGCONT)
        assert "stopped, because" in backup.communicate(timeout=60)[1] and backup.returncode == 1
        assert [name for name in names(folder) if "journal" not in name] == ["2.db", "3.db"]
        broker.publish("t", "there is still room")
        rotate(broker, tmp_path / "other-disk", *config)
        assert broker.stop() == 0
    finally:
        disk.close()


# ---- the units -------------------------------------------------------------


def run_unit(broker, folder, launcher=()):
    """Runs the commands of the unit as systemd would, and returns whether the backup succeeded."""
    env = clean_env(dict(pair.split("=") for pair in UNIT["Environment"].split()) | {"BACKUP_DIR": str(folder)})
    command = UNIT["ExecStart"].replace("/usr/bin/hearsay", BIN).replace("/etc/hearsay", broker.folder)
    code = subprocess.call([*launcher, "sh", "-c", command], cwd=broker.folder, env=env, timeout=60)
    env["SERVICE_RESULT"] = "exit-code" if code else "success"
    subprocess.check_call(UNIT["ExecStopPost"].replace("$$", "$"), shell=True, cwd=broker.folder, env=env)
    return code == 0


@pytest.mark.long
def test_the_phone_hears_of_a_failure_and_of_its_end(cluster, tmp_path):
    assert f"\nWorkingDirectory={UNIT['WorkingDirectory']}\n" in source("hearsay.service")
    phone = Endpoint(cluster)
    broker = start(cluster, WATCHED, "data = data\n", hook("phone", phone.url, topic="$alarms/#"))
    assert not run_unit(broker, tmp_path / "not-mounted/copies")
    [state] = wait_for(lambda: told(phone, "/backup"), 30, "the alarm")
    assert state["state"] == "on" and "journalctl -u hearsay-backup" in state["message"]
    assert run_unit(broker, tmp_path / "copies")
    wait_for(lambda: told(phone, "/backup")[-1]["state"] == "off", 30, "the end of the alarm")


@needs_systemd
def test_systemd_accepts_the_units(tmp_path):
    units = [tmp_path / SERVICE, tmp_path / "hearsay-backup.timer"]
    for unit in units:
        unit.write_text(source(unit.name).replace("/usr/bin/hearsay", BIN))
    done = subprocess.run(["systemd-analyze", "verify", "--man=no", *units], capture_output=True, text=True, timeout=60)
    assert done.returncode == 0 and "hearsay-backup" not in done.stderr, done.stderr


@needs_systemd
@pytest.mark.skipif(SLOW or not shutil.which("strace"), reason="needs strace, and a plain native build")
def test_the_unit_allows_each_system_call_of_a_backup(cluster, tmp_path):
    broker = start(cluster, "data = data\nreadings = 1y\n")
    assert run_unit(broker, tmp_path / "copies", ["strace", "-f", "-qq", "-o", tmp_path / "calls"])
    calls = (tmp_path / "calls").read_text()
    called = set(re.findall(r"^\d+ +(\w+)\(", calls, re.M)) - {"fchown"}  # SQLite calls it only as root.
    assert "fsync" in called and not called - allowed_calls(SERVICE)
    assert set(re.findall(r" socket\((\w+)", calls)) == {UNIT["RestrictAddressFamilies"]}
