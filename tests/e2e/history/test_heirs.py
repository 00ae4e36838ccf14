"""Broken if a command takes history along, leaves it behind, or changes its unit, and does not say so."""

import os
import shlex
import subprocess
import urllib.parse
from typing import Any

import pytest

from support import rights
from support.charts import DAY, HOUR, drop_single_readings, import_text, iso, midnight, points, settle
from support.cluster import BIN, Broker, Cluster, clean_env, hearsay
from support.exports import apart
from support.line_protocol import select, start, write

START = midnight(9)
CUTOFF = START + 3 * DAY
HOME = "$influx/home/autogen/"


@pytest.fixture
def broker(cluster: Cluster) -> Broker:
    return start(cluster, "--statistics", "10y")


def run(broker: Broker, *words: str) -> str:
    """Returns the command's standard error."""
    done = broker.cli(*words)
    assert done.returncode == 0, done.stderr
    return done.stderr


def rename(broker: Broker, old: str, new: str, *options: str, at: int = CUTOFF) -> str:
    return run(broker, "rename", old, new, "--at", iso(at), *options)


def ask(broker: Broker, text: str) -> Any:
    return broker.http("POST", "/query?" + urllib.parse.urlencode({"q": text, "db": "home"})).json()["results"][0]


def count(broker: Broker, source: str) -> int:
    return sum(row[1] for row in select(broker, f"SELECT count(v) FROM {source}"))


def write_old_and_new(broker: Broker, old: str = "kWh,id=a", new: str = "Wh,id=a") -> None:
    write(broker, f"{old} v=1 {START}\n{old} v=2 {START + HOUR}\n{new} v=3 {CUTOFF}")
    rename(broker, HOME + old.replace(",", "/"), HOME + new.replace(",", "/"))


# ---- InfluxQL ----


def test_a_drop_that_would_erase_an_inherited_past_is_refused(broker: Broker) -> None:
    # Broken if an heir loses its past, if the named command does not work, or if the refusal outlasts that past.
    write_old_and_new(broker)
    write(broker, f"kWh,id=other v=1 {START}")
    for text in "DROP SERIES FROM kWh WHERE id = 'a'", "DELETE FROM /^kWh/", "DROP MEASUREMENT kWh":
        error = ask(broker, text)["error"]
        assert HOME + "Wh/id=a" in error and (count(broker, "Wh"), count(broker, "kWh")) == (3, 3)
    assert ask(broker, "DROP SERIES FROM kWh WHERE id = 'other'") == {"statement_id": 0}
    assert HOME + "Wh/id=a" in run(broker, *shlex.split(error.split("run: hearsay ")[1]))
    write(broker, f"kWh,id=a v=4 {CUTOFF}")
    assert ask(broker, "DROP MEASUREMENT kWh") == {"statement_id": 0}
    assert (count(broker, "Wh"), count(broker, "kWh")) == (1, 0)


def test_only_an_heir_outside_the_statement_prevents_a_drop(broker: Broker) -> None:
    # Broken if a chain or a field's rename hides an heir, or if a series cannot be dropped together with its heir.
    write_old_and_new(broker, "m,id=a", "m,id=b")
    assert HOME + "m/id=b" in ask(broker, "DROP SERIES FROM m WHERE id = 'a'")["error"]
    rename(broker, HOME + "m/id=b#v", "cellar#v", at=START + 1)
    assert "cellar#v" in ask(broker, "DROP MEASUREMENT m")["error"]
    run(broker, "rename", "--undo", HOME + "m/id=b#v")
    rename(broker, HOME + "m/id=b#absent", "cellar#v")
    rename(broker, HOME + "m/id=b", HOME + "m/id=b", "--factor", "10")
    assert ask(broker, "DROP MEASUREMENT m") == {"statement_id": 0} and count(broker, "m") == 0


def test_a_drop_is_refused_if_its_points_cannot_be_checked(broker: Broker) -> None:
    # Broken if more fields than one read can have let a drop pass, or prevent one that has no heir.
    write(broker, "\n".join(f"m,id={k} " + ",".join(f"f{k}_{i}=1" for i in range(50)) + f" {START}" for k in range(45)))
    rename(broker, HOME + "m/id=24", "heir")
    assert "hearsay delete --topic" in ask(broker, "DROP MEASUREMENT m")["error"]
    assert ask(broker, "DROP SERIES FROM m WHERE id != '24'") == {"statement_id": 0}


@pytest.mark.parametrize("kept", ["readings", "rows", "log"])
def test_a_deletion_with_a_time_warns_of_an_heir(cluster: Cluster, kept: str) -> None:
    broker = cluster.make(1)[0] if kept == "log" else start(cluster, "--statistics", "10y")
    write_old_and_new(broker)
    write(broker, f"kWh,id=a v=4 {CUTOFF}")
    if kept == "rows":
        settle(broker)
        drop_single_readings(broker)
    assert "error" in ask(broker, "DROP MEASUREMENT kWh")
    assert "rename" not in str(ask(broker, f"DELETE FROM kWh WHERE time >= {CUTOFF}s"))
    assert HOME + "Wh/id=a" in str(ask(broker, f"DELETE FROM kWh WHERE time < {START + HOUR}s")["messages"])
    assert count(broker, "Wh") == 2
    assert "rename" not in str(ask(broker, f"DELETE FROM Wh, kWh WHERE time < {CUTOFF}s"))
    assert count(broker, "Wh") == 1


def test_a_deletion_with_a_time_warns_of_an_old_name(broker: Broker) -> None:
    # Broken if a deletion in the new name empties the old one in silence.
    write_old_and_new(broker)
    assert "rename" not in str(ask(broker, f"DELETE FROM Wh WHERE time >= {CUTOFF}s"))
    assert HOME + "kWh/id=a" in str(ask(broker, f"DELETE FROM Wh WHERE time < {CUTOFF}s").get("messages"))
    assert count(broker, "kWh") == 0


@pytest.mark.ci
def test_only_an_administrator_learns_the_name_of_an_heir(cluster: Cluster) -> None:
    broker = rights.start_closed(cluster, "--statistics", "10y")
    rights.ask(broker, "POST", "/write?db=home&precision=s", f"kWh v=1 {START}")
    rights.ask(broker, "POST", f"/renames?from={HOME}kWh&to=secret")
    login = rights.add_user(broker, "owner", publish=["$influx/#"], subscribe=["$influx/#"])
    for method, path in ("POST", "/query?db=home&q=DROP+MEASUREMENT+kWh"), ("GET", "/renames"):
        answer = broker.http(method, path, None, rights.authorization(login))
        assert answer.status == 403 and b"secret" not in answer.body
        assert b"secret" in rights.ask(broker, method, path).body


# ---- hearsay delete ----


@pytest.mark.ci
def test_delete_names_the_heirs(broker: Broker) -> None:
    # Broken if an heir of a chain or of a field is not named, or if one that loses nothing is.
    said = import_text(broker, f"time,t,h\n{START},1,2\n{START + DAY},3,4\n", "--topic", "home/a")
    rename(broker, "home/a", "home/b")
    rename(broker, "home/b", "loft")
    rename(broker, "home/a#h", "damp#h", at=START + HOUR)

    def heirs(*options: str) -> list[str]:
        lines = run(broker, "delete", *options).splitlines()
        return sorted(line.split()[2] for line in lines if "by a rename" in line)

    everyone = ["damp#h", "home/b", "loft"]
    assert heirs("--topic", "home/a", "--dry-run") == everyone
    assert heirs("--topic", "home/#", "--dry-run") == ["damp#h", "loft"]
    assert heirs("--id", said.split("--id ")[1].strip(), "--dry-run") == everyone
    for options in ["--messages-only"], ["--retained"], ["--before", iso(START - DAY)]:
        assert heirs("--topic", "home/a", "--dry-run", *options) == []
    times = "--since", iso(START), "--until", iso(START + 1)
    assert heirs("--readings", "--topic", "home/a", "--field", "h", *times) == ["damp#h"]
    assert heirs("--readings", "--topic", "loft", "--field", "t", *times) == []
    assert heirs("--topic", "home/a", "--yes") == ["home/b", "loft"]
    assert heirs("--topic", "home/a", "--yes") == []


def test_delete_names_the_heirs_that_the_preview_does_not_show(cluster: Cluster, broker: Broker) -> None:
    # Broken if an heir is missed among many series, or where the charts come from the log.
    import_text(broker, "time,topic,value\n" + "".join(f"{START + i * HOUR},t/{i},1\n" for i in range(30)))
    rename(broker, "t/29", "heir")
    assert "heir has inherited" in run(broker, "delete", "--topic", "t/#", "--dry-run")
    plain = apart(cluster)
    plain.publish("old", "1")
    run(plain, "rename", "old", "heir")
    for options in [], ["--messages-only"]:
        assert "heir has inherited" in run(plain, "delete", "--topic", "old", "--dry-run", *options)


# ---- hearsay copy ----


def test_the_advice_of_copy_moves_the_history(cluster: Cluster, broker: Broker) -> None:
    # Broken if the printed commands lose a reading, or leave those of the copies at the time of the copy.
    new, plain = apart(cluster, args=["--statistics", "10y", "--readings", "10y"]), apart(cluster)

    def copy(old: Broker, to: Broker, *options: str) -> str:
        done = hearsay("copy", "--from", old.url(), "--to", to.url(), "--quiet", *options)
        assert done.returncode == 0, done.stderr
        return done.stderr

    write(broker, f"cpu v=1 {START}")
    assert "history.csv" in copy(broker, plain) and copy(broker, plain, "--topic", "other") == copy(plain, new) == ""
    import_text(broker, f"time,v\n{START},1\n", "--topic", "gas")
    broker.publish("hall", '{"v":21}')
    commands = [line for line in copy(broker, new).splitlines() if line.startswith("  hearsay")]
    script = "\n".join(commands).replace("TOPIC", "hall").replace("FIELD", "v")
    env = clean_env() | {"PATH": os.path.dirname(BIN) + ":" + os.environ["PATH"]}
    subprocess.run(["sh", "-ec", script], env=env, stdin=subprocess.DEVNULL, check=True, timeout=60)
    for name in "cpu", "gas", "hall":
        assert select(new, f"SELECT v FROM {name}") == select(broker, f"SELECT v FROM {name}") and count(new, name) == 1


# ---- hearsay rename ----


def test_a_factor_names_its_fields(broker: Broker) -> None:
    for topic in "old", "same":
        import_text(broker, f"time,energy,voltage,power\n{START},1,230,5\n", "--topic", topic)
    rename(broker, "old#power", "load#power")
    assert "energy, voltage." in rename(broker, "old", "new", "--factor", "1000", "--json")
    said = rename(broker, "same", "same", "--factor", "1000")
    assert "energy, power, voltage." in said and "'same#FIELD' 'same#FIELD'" in said


# ---- hearsay import ----


def table(*rows: tuple[int, str]) -> str:
    return "time,e\n" + "".join(f"{time},{cell}\n" for time, cell in rows)


def chart(broker: Broker, topic: str) -> list[float]:
    return points(broker, topic, f"field=e&since={START * 1000}&step=5m", "max")


@pytest.mark.parametrize("first", ["before", "after", "both", "across"])
def test_an_import_uses_the_unit_of_each_time(broker: Broker, first: str) -> None:
    # Broken if a reading is off by the factor, whichever side of the change the first import lay on.
    change = CUTOFF + 1000
    rename(broker, "m", "m", "--factor", "1000", at=change)
    rows = {"before": [(change - 600, "3 kWh")], "after": [(change, "4000 Wh")]}
    rows["both"] = rows["across"] = rows["before"] + rows["after"]
    for part in [rows[first]] if first != "both" else [rows["before"], rows["after"]]:
        import_text(broker, table(*part), "--topic", "m")
    said = import_text(broker, table((START, "1000 Wh"), (change + DAY, "6 kWh")), "--topic", "m")
    assert f"in kWh before {iso(change)}, and in Wh from then on" in said and "min 1000, max 6000" in said
    import_text(broker, table((change + HOUR, "5 kWh")), "--topic", "m")
    import_text(broker, table((START + HOUR, "2000 Wh")), "--topic", "m")
    assert "warning" not in import_text(broker, table((change + 2 * DAY, "7 kWh")), "--topic", "m", "--unit", "Wh")
    assert chart(broker, "m") == sorted(
        [1000, 2000, 5000, 6000, 7000, *(3000 + 1000 * (t == change) for t, _ in rows[first])]
    )


def test_an_import_finds_the_unit_under_the_other_name(broker: Broker) -> None:
    import_text(broker, table((START, "1 kWh")), "--topic", "a")
    import_text(broker, table((CUTOFF, "2000 Wh")), "--topic", "d")
    rename(broker, "a#e", "b#e", "--factor", "1000")
    rename(broker, "c", "d", "--factor", "1000")
    import_text(broker, table((CUTOFF, "2 kWh")), "--topic", "b")
    import_text(broker, table((START, "1000 Wh")), "--topic", "c")
    assert chart(broker, "b") == chart(broker, "d") == [1000, 2000]


@pytest.mark.parametrize("old", ["m", "earlier"])
def test_a_calibration_is_no_change_of_unit(broker: Broker, old: str) -> None:
    # Broken if a factor that corrects a meter's past is also applied to the true readings of later imports.
    import_text(broker, table((START, "100 kWh")), "--topic", old)
    rename(broker, old, "m", "--factor", "1.5")
    import_text(broker, table((CUTOFF + DAY, "200 kWh")), "--topic", "m")
    assert chart(broker, "m") == [150, 200]


def test_an_import_warns_if_the_time_of_a_unit_is_unknown(broker: Broker) -> None:
    # Broken if an import that 0.5.0 stored fails, or is silent, when only the row with both sides of a change is left.
    import_text(broker, table((CUTOFF + 100, "1000 Wh")), "--topic", "m")
    rename(broker, "m", "m", "--factor", "1000", at=CUTOFF + 100)
    settle(broker)
    drop_single_readings(broker)
    later = table((CUTOFF + DAY, "2 kWh"))
    assert "import again with --unit" in import_text(broker, later, "--topic", "m", "--quiet")
    assert chart(broker, "m")[-1] == 2000
    import_text(broker, later, "--topic", "m", "--unit", "Wh")
    import_text(broker, table((CUTOFF + 2 * DAY, "3 kWh")), "--topic", "m")
    assert chart(broker, "m")[-2:] == [2000, 3000]
    assert "only one side" in import_text(broker, f"time,e (kWh)\n{START},1\n", "--topic", "m", "--quiet")
