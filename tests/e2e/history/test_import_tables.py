"""docs/reference/IMPORT.md with a real broker. The forms of tables are in src/cli/history/table_test.c."""

import os
import resource
import signal
import subprocess

import pytest

from support.charts import ON, import_text, listed, midnight, points
from support.cluster import BIN, Broker, Cluster, wait_for

START = int(midnight(100))
POWER = "Time UTC;power;note\n20.05.2025 10:00;950 W;\n20.05.2025 11:00;1,9 kW;\x1b[2J\n"


@pytest.fixture
def broker(cluster: Cluster) -> Broker:
    return cluster.make(1, args=[*ON, "--readings", "10y"])[0]


def values(broker: Broker) -> list[str]:
    rows = [line.split(",") for line in broker.cli("export", "--history").stdout.splitlines()[1:]]
    return [row[3] for row in rows if row[4] != "text"]


def test_a_dry_run_and_a_refusal_store_nothing(broker: Broker) -> None:
    # Broken if the first rows are stored before the last one shows that the table is ambiguous.
    done = broker.cli("import", "--history", "--dry-run", "--topic", "t", stdin=POWER)
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.splitlines() == [
        "times: from 'Time UTC', day first, in the zone UTC",
        "column 'note': 1 cell without a number, such as '?[2J'",
        "numbers: with decimal commas",
        "t#power: 2 readings, converted to W, min 950, max 1900",
        "  first 950 at 2025-05-20T10:00:00Z, last 1900 at 2025-05-20T11:00:00Z",
    ]
    assert "nothing was imported" in import_text(broker, POWER + "20.05.2025 12:00;3 kWh\n", code=1)
    for bad in ["--tz", "Mars"], ["--decimal", "x"], ["--time-format", "x"]:
        assert bad[0] in import_text(broker, POWER, *bad, code=2)
    assert broker.cli("import", "--dry-run", stdin="topic,body\nt,1\n").returncode == 2
    assert listed(broker) == [] and broker.read_all() == []


def test_the_report_names_its_assumptions(broker: Broker) -> None:
    # Broken if coarse timestamps need an option, or if a guess or an omitted row goes unmentioned.
    coarse = "time,p\n" + "".join(f"{START + i // 3 * 60},{i}\n" for i in range(9))
    assert "come from the same thing" in import_text(broker, coarse, "--topic", "t")
    assert values(broker) == [str(i) for i in range(9)]
    switch = "time,k,p\n" + "".join(f"{START + i},{i // 3},{i}\n" for i in range(6))
    assert "column 'k': assumed to have values" in import_text(broker, switch, "--topic", "u")
    assert "line 8: left out" in import_text(broker, f"{switch}{START},3,15\n", "--topic", "u")


@pytest.mark.parametrize("count", [1, 300])
def test_the_printed_command_undoes_a_correction(broker: Broker, count: int) -> None:
    # Broken if the command lacks an id, or has more of them than a deletion takes.
    def run(command: str, text: str = "") -> str:
        env = {"PATH": os.path.dirname(BIN) + ":" + os.environ["PATH"], "TMPDIR": str(broker.folder)}
        return subprocess.run(
            command, shell=True, env=env, input=text, text=True, capture_output=True, check=True
        ).stderr

    for value in "1", "2":
        table = "time,topic,value\n" + "".join(f"{START},t/{i},{value}\n" for i in range(count))
        said = run(f"hearsay import --history --port {broker.port}", table)
        assert values(broker) == [value] * count
    run(said.split("to undo it: ")[1])
    assert values(broker) == ["1"] * count


def test_the_parts_of_a_file_give_its_series(broker: Broker) -> None:
    # Broken if a part replaces its whole hour, or if a part with one name begins another series.
    import_text(broker, f"time,room,p\n{START},a,1\n{START},b,2\n{START + 1},a,3\n", "--topic", "t")
    import_text(broker, f"{START + 1},b,4\n", "--topic", "t", "--header", "time,room,p")
    assert listed(broker) == [("t/a", "p"), ("t/b", "p")] and values(broker) == ["1", "3", "2", "4"]


def test_a_part_follows_the_names_of_earlier_parts(broker: Broker) -> None:
    # Broken if a room's readings are divided between a topic with its name and one without.
    several, single = f"time,room,p\n{START},a,1\n{START},b,2\n", f"time,room,p\n{START + 1},c,3\n"
    for topic, text in ("t", several), ("t", single), ("u", single), ("u", single):
        import_text(broker, text, "--topic", topic)
    assert "--name-column" in import_text(broker, several, "--topic", "u", code=1)
    assert listed(broker) == [("t/a", "p"), ("t/b", "p"), ("t/c", "p"), ("u", "p")]


@pytest.mark.ci
def test_large_tables(broker: Broker) -> None:
    # Broken if the numbers of many rows become sensors, or if a refusal does not name its limit.
    for ids in range(0, 27000, 3), [*range(100)] * 3:
        table = "id,time,p\n" + "".join(f"{n},{START + 60 * i},1.5\n" for i, n in enumerate(ids))
        done = broker.cli("import", "--history", "--dry-run", "--topic", "t", stdin=table)
        assert f"t#p: {len(ids)} readings" in done.stdout

    def wide(count: int) -> str:
        return "time" + "".join(f",p{i}" for i in range(count)) + f"\n{START}" + ",1" * count + "\n"

    for table, limit in (
        (wide(2000), "2000 columns"),
        (wide(1100), "fields for each topic"),
        ("remark\n" * 200 + wide(1), "200 rows"),
        (wide(1) + "x" * (2**24 + 2) + "\n", "16 MiB"),
    ):
        assert limit in import_text(broker, table, "--dry-run", "--topic", "t", code=1)


def undo(broker: Broker, said: str) -> None:
    assert broker.cli("delete", "--yes", "--id", said.split("--id ")[1].strip()).returncode == 0


@pytest.mark.ci
@pytest.mark.parametrize("title", ["room", "wo"])
def test_parts_with_different_names_do_not_mix(broker: Broker, title: str) -> None:
    # Broken if the hall's readings continue the kitchen's series, or if an undone import still blocks them.
    def part(second: int, name: str) -> str:
        return f"time,{title},p.x\n{START + second},{name},{second}\n"

    said = [import_text(broker, part(second, "kitchen"), "--topic", "t") for second in (1, 2)]
    broker.kill()
    broker.start()
    for words in [], ["--dry-run"]:
        refusal = import_text(broker, part(3, "hall"), "--topic", "t", *words, code=1)
        assert "'kitchen'" in refusal and "--name-column 2" in refusal
    assert values(broker) == ["1", "2"] and broker.read_all() == []
    import_text(broker, part(4, "renamed"), "--topic", "t", "--name-column", "none")
    for text in said:
        undo(broker, text)
    import_text(broker, part(3, "hall"), "--topic", "t")
    assert values(broker) == ["3", "4"]


def test_parts_with_different_units_keep_their_proportion(broker: Broker) -> None:
    # Broken if 1.9 kW end below 950 W, or if a deleted series still dictates its unit.
    def import_part(second: int, cell: str, *words: str, code: int = 0) -> str:
        return import_text(
            broker, f"{START + second},{cell}\n", "--topic", "t", "--header", "time,p", *words, code=code
        )

    import_part(0, "950 W")
    assert "converted to W, min 1900" in import_part(1, "1.9 kW")
    assert "in W and in °C" in import_part(2, "20 °C", code=1)
    assert values(broker) == ["950", "1900"]
    assert "warning" in import_part(0, "950 W", "--unit", "kW")
    import_part(1, "1900 W")
    assert values(broker) == ["0.95", "1.9"]
    assert broker.cli("delete", "--yes", "--topic", "t").returncode == 0
    wait_for(lambda: listed(broker) == [], 30, "the deletion")
    import_part(2, "20 °C")


def test_many_labels_fit_into_small_messages(cluster: Cluster) -> None:
    # Broken if the units of a wide table exceed max-message, or if a later import misses some of them.
    broker = cluster.make(1, args=[*ON, "--readings", "10y", "--max-message", "1K"])[0]
    header = "time," + ",".join(f"p{i}" for i in range(40))
    for second, cell in (0, ",1000 W"), (1, ",1 kW"):
        import_text(broker, f"{header}\n{START + second}{cell * 40}\n", "--topic", "t")
    assert values(broker) == ["1000"] * 80


def test_one_deletion_takes_256_ids(broker: Broker) -> None:
    # Broken if the client moves a long query into a body, which DELETE does not take.
    assert broker.cli("publish", "--topic", "t", "--lines", stdin="x\n" * 257).returncode == 0
    kept, *ids = [message["id"] for message in broker.read_all()]
    done = broker.cli("delete", "--yes", "--id", ",".join(ids))
    assert done.returncode == 0, done.stderr
    assert [message["id"] for message in broker.read_all()] == [kept]


@pytest.mark.parametrize("form", [[], ["--line-protocol"]])
def test_the_last_of_repeated_points_survives_an_export(broker: Broker, form: list[str]) -> None:
    # Broken if repeats below $influx all count, or if an export cannot restore the points.
    lines = [f"rain,at=roof mm={mm} {(START + second) * 10**9}\n" for mm, second in ((9, 0), (8, 0), (2, 1), (1, 0))]
    import_text(broker, "".join(lines), "--database", "home")
    assert values(broker) == ["1", "2"]
    wanted, saved = (broker.cli("export", "--history", *words).stdout for words in ([], form))
    assert "$influx/" in wanted
    assert broker.cli("delete", "--yes", "--topic", "$influx/#").returncode == 0
    assert values(broker) == []
    import_text(broker, saved)
    assert broker.cli("export", "--history").stdout == wanted


@pytest.mark.ci
def test_a_second_run_completes_an_interrupted_import(broker: Broker, tmp_path) -> None:
    # Broken if readings are lost or doubled after a full disk, or after a crash of the broker.
    path = tmp_path / "table.csv"
    path.write_text("time,t\n" + "".join(f"{START + i},1\n" for i in range(150000)))
    words = [BIN, "import", "--history", "--port", str(broker.port), path]

    def limit_files() -> None:
        signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
        resource.setrlimit(resource.RLIMIT_FSIZE, (10000, 10000))

    full = subprocess.run(words, preexec_fn=limit_files, capture_output=True, text=True)
    assert full.returncode == 1 and "TMPDIR" in full.stderr and listed(broker) == []
    with subprocess.Popen(words, stderr=subprocess.DEVNULL) as command:
        wait_for(lambda: listed(broker), 60, "the first page")
        broker.kill()
        command.kill()
    broker.start()
    import_text(broker, path.read_text())
    assert sum(points(broker, "t", "since=1y", "count")) == 150000


def test_the_figures_of_a_chart_are_not_taken_for_readings(broker: Broker) -> None:
    # Broken if the minimum and the count of each step become series.
    import_text(broker, f"time,t#p\n{START},1.5\n")
    ask = ["history", "--topic", "t", "--field", "p", "--since", "1y", "--step", "1d"]
    page = f'\ufefftime,"t#p (W)","t#p min (W)","t#p max (W)"\r\n{START},1,1,1\r\n'
    for text in page, *(broker.cli(*ask, *form).stdout for form in ([], ["--csv"], ["--json"])):
        assert "hearsay export --history" in import_text(broker, text, code=1)
    assert "of which 0 were new" in import_text(broker, broker.cli(*ask, "--columns", "mean").stdout)
    import_text(broker, f"time,u,u min,u max\n{START},2,1,3\n")


@pytest.mark.parametrize("zone", [[], ["--tz", "Europe/Berlin"]])
def test_a_column_of_figures_does_not_join_the_readings(broker: Broker, zone: list[str]) -> None:
    # Broken if the counts of `history --columns` become readings, or if its means join the readings that they sum up.
    import_text(broker, "time,t#p\n" + "".join(f"{START + 600 * i + 7},{i}.25\n" for i in range(18)))
    ask = [
        "history",
        "--topic",
        "t",
        "--field",
        "p",
        "--since",
        str(START * 1000),
        "--until",
        str((START + 86400) * 1000),
    ]
    tables = {
        figure: subprocess.run(
            [BIN, *ask, "--port", str(broker.port), "--step", "1h", *zone, "--columns", figure],
            capture_output=True,
            check=True,
        ).stdout
        for figure in ("count", "sum", "mean")
    }
    page = tables["mean"].replace(b"t#p", b'"t#p"')
    for table in *tables.values(), page, tables["count"].replace(b"t#p", b"u#p"):
        assert "hearsay export --history" in import_text(broker, table, *zone, code=1)
    assert len(values(broker)) == 18
    for _ in range(2):
        import_text(broker, tables["mean"].replace(b"t#p", b"u#p"), *zone)
    import_text(broker, tables["count"].replace(b"t#p", b"v#p"), "--time-column", "time")
