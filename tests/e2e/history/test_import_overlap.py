"""What an import makes of the readings that the broker has, and of those that it refuses (docs/reference/IMPORT.md)."""

import re

import pytest

from support.charts import DAY, HOUR, ON, import_text, iso, listed, midnight, points, publish, settle
from support.cluster import BIN, Broker, Cluster, wait_for
from support.mixed_cluster import RELEASE_0_4
from support.releases import build

START, QUARTER = midnight(3), 900


@pytest.fixture
def broker(cluster: Cluster) -> Broker:
    return cluster.make(1, args=ON)[0]


def table(quarters: range, name: str = "") -> str:
    head, cell = (f"time,{name.split('=')[0]},value\n", name.split("=")[1] + ",") if name else ("time,value\n", "")
    return head + "".join(f"{START + i * QUARTER},{cell}{1 + i % 2}\n" for i in quarters)


def counts(broker: Broker, topic: str = "meter") -> list[int]:
    return points(broker, topic, f"since={(START - HOUR) * 1000}&step=1d", "count")


def test_an_overlap_is_added_with_a_warning(broker: Broker) -> None:
    # Broken if sums double in silence, or if a repeat or the next part of a file causes a false alarm.
    publish(broker, [("meter", "1", START + i * QUARTER + 3) for i in range(96)])
    assert "96 of its readings" in import_text(broker, table(range(192)), "--topic", "meter", "--dry-run")
    said = import_text(broker, table(range(192)), "--topic", "meter", "--quiet")
    assert "warning" in said and "96 of its readings" in said and "--fill-gaps" in said
    assert counts(broker) == [192, 96]
    for quarters in range(192), range(192, 200):
        assert import_text(broker, table(quarters), "--topic", "meter", "--quiet") == ""


def test_only_the_gaps_are_filled_at_each_broker(cluster: Cluster) -> None:
    # Broken if a late or early message does not stand for its row, or if "unavailable" hides an outage.
    brokers, outage = cluster.make(2, args=ON), {*range(110, 130), 150}
    live = [
        ("meter", "unavailable" if i in outage else "5", START + i * QUARTER + (3, -40, 400)[i % 3]) for i in range(192)
    ]
    publish(brokers[0], live)
    for left_out in 171, 192:
        said = import_text(brokers[0], table(range(192)), "--topic", "meter", "--fill-gaps")
        assert f"{left_out} readings left out" in said and "warning" not in said
        for one in brokers:
            wait_for(lambda one=one: counts(one) == [96, 96], 30, "two whole days")
    assert "of which 0 were new" in said and broker_values(brokers[1]).count("5") == 171
    assert brokers[0].cli("import", "--fill-gaps", stdin="topic,body\nt,1\n").returncode == 2


def broker_values(broker: Broker) -> list[str]:
    return [line.split(",")[3] for line in broker.cli("export", "--history").stdout.splitlines()[1:]]


@pytest.mark.ci
def test_gaps_beside_the_sums_of_an_earlier_release(cluster: Cluster) -> None:
    # Broken if a broker that cannot tell its gaps gets the whole file, or if an hour with only sums looks empty.
    [old] = cluster.make(1, program=build("8c1487a7"), args=ON)
    import_text(old, "time,value\n" + "".join(f"{START + i * QUARTER + 3},5\n" for i in range(8)), "--topic", "meter")
    assert "upgrade it" in import_text(old, table(range(12)), "--topic", "meter", "--fill-gaps", code=1)
    assert counts(old) == [8] and old.stop() == 0
    old.program = BIN
    settle(old.start())
    said = import_text(old, table(range(6)), "--topic", "meter", "--dry-run")
    assert all(words in said for words in ("6 of its readings", "of 1 hour", "cannot be undone", "--fill-gaps"))
    assert "undone" not in import_text(old, table(range(3)), "--topic", "meter", "--dry-run")
    assert "8 lie in hours" in import_text(old, table(range(12)), "--topic", "meter", "--fill-gaps")
    assert points(old, "meter", f"since={START * 1000}&step=1h", "mean", "count") == [(5, 4), (5, 4), (1.5, 4)]
    assert "the import cannot be undone" in import_text(old, table(range(4)), "--topic", "meter", "--quiet")


def test_the_comparison_follows_renames(broker: Broker) -> None:
    # Broken if a chart counts a reading under both its old and its new name, or if a rename's cutoff is ignored.
    publish(broker, [("first", '{"p":1}', START + i * QUARTER) for i in range(8)])
    for names in ("first", "second"), ("second#p", "meter#"):
        assert broker.cli("rename", *names, "--at", iso(START + HOUR)).returncode == 0
    assert "4 of its readings" in import_text(broker, table(range(12)), "--topic", "meter", "--dry-run")
    assert "4 readings left out" in import_text(broker, table(range(12)), "--topic", "meter", "--fill-gaps")
    assert counts(broker) == [12]
    import_text(broker, table(range(-4, 0)), "--topic", "meter")
    earlier = table(range(-8, 0)).replace("value", "p")
    assert "4 readings left out" in import_text(broker, earlier, "--topic", "first", "--fill-gaps")
    assert points(broker, "meter", f"since={(START - DAY) * 1000}&step=1d", "count") == [8, 12]


def test_the_report_counts_the_texts_that_fill_no_gap(cluster: Cluster) -> None:
    # Broken if the report says that the broker keeps a text that was left out.
    broker = cluster.make(1, args=[*ON, "--readings", "1y"])[0]
    lines = [f'm s="a b" {START + i * QUARTER}\n' for i in range(3)]
    assert "also has 1 text" in import_text(broker, lines[0])
    said = import_text(broker, "".join(lines[:2]), "--fill-gaps")
    assert "1 reading left out" in said and "has 1 text, which the broker keeps" in said
    assert "2 readings left out" in import_text(broker, "".join(lines[:2]), "--fill-gaps")


def test_a_successor_continues_the_series(broker: Broker) -> None:
    # Broken if a replaced meter needs an option, or if a second meter or another room joins the first.
    def run(quarters: range, name: str, code: int = 0) -> str:
        return import_text(broker, table(quarters, name), "--topic", name.split("=")[0], "--quiet", code=code)

    assert run(range(50), "meter=A") == run(range(50), "room=A") == ""
    assert "--name-column 2" in run(range(25, 75), "meter=B", code=1) + run(range(50, 75), "room=B", code=1)
    assert "warning" in run(range(50, 75), "meter=B")
    assert run(range(50), "meter=A") == ""
    both = table(range(75, 80), "meter=B") + table(range(80, 96), "meter=C")
    assert "warning" in import_text(broker, both, "--topic", "meter")
    assert listed(broker) == [("meter", ""), ("room", "")] and counts(broker) == [96]


def test_line_protocol_may_change_its_tags(broker: Broker) -> None:
    # Broken if a tag that came and went refuses the file, or if no option joins series that alternate.
    def lines(spell: int) -> str:
        return "".join(
            f"m,topic=meter{',site=a' * (i // spell % 2)} value=1 {START + i * QUARTER}\n" for i in range(96)
        )

    assert "--name-column none" in import_text(broker, lines(1), code=1)
    assert "warning" in import_text(broker, lines(32), "--quiet")
    assert import_text(broker, lines(1), "--quiet", "--name-column", "none") == "" and counts(broker) == [96]


def test_an_import_fails_if_it_leaves_a_series_out(cluster: Cluster, tmp_path) -> None:
    # Broken if a script that removes the old database after exit code 0 loses a series.
    config = tmp_path / "rules.conf"
    config.write_text('statistics = 1y\n[topic "private/#"]\nretention = 1d\n')
    broker, good = cluster.make(1, args=["--config", str(config)])[0], f"m,topic=t v=1 {START}\n"
    old = START - 400 * DAY
    wide = "m,topic=wide " + ",".join(f"f{i}=1" for i in range(1000)) + f" {START}\n"
    assert "older than" in import_text(broker, f"{good}m,topic=t v=1 {old}\n{wide}")
    for line, word in [
        (f"m,topic=private/a v=1 {START}", "private/a#v"),
        (f"m,topic=gone v=1 {old}", "gone#v"),
        (f"m,topic=wide f0=1 {old}", "wide#f0"),
        (f"m,topic=wide more=1 {START}", "wide#more"),
        (f"m,topic=$SYS/load v=1 {START}", "begin with $"),
    ]:
        assert word in import_text(broker, f"{good}{line}\n", "--quiet", code=1)
    import_text(broker, f'm v=1 {START}\nn s="text" {old}\n', "--database", "home", code=1)


@pytest.mark.ci
def test_an_import_fails_if_it_leaves_a_series_of_texts_out(cluster: Cluster, tmp_path) -> None:
    # Broken if texts are lost in silence, or if a failed import that has stored something conceals its undo.
    config = tmp_path / "rules.conf"
    config.write_text('statistics = 1y\nreadings = 1y\n[topic "private/#"]\nretention = 1d\n')
    broker, good = cluster.make(1, args=["--config", str(config)])[0], f'm,topic=t v=1,s="a b" {START}\n'
    old, long = START - 400 * DAY, "x" * 100
    assert "older than" in import_text(broker, f'{good}m,topic=t s="c d" {old}\n')
    assert "line 2" in import_text(broker, f'{good}m,topic=t s="{long}" {START + 1}\n', "--quiet")
    for lines, word in [
        (f'm,topic=private/a s="a b" {START}', "a limit"),
        (f'm,topic=t gone="a b" {old}', "t#gone"),
        ("\n".join(f'm,topic=wide f{i}="a b" {START + i}' for i in range(1300)), "a limit"),
    ]:
        said = import_text(broker, f"{good}{lines}\n", code=1)
        assert word in said and "keeps, too" not in said
    assert "to undo it" in import_text(broker, f"{good}m,topic=private/a v=1 {START}\n", "--quiet", code=1)


@pytest.mark.ci
@pytest.mark.parametrize("release", [None, RELEASE_0_4, "cae38b3d"], ids=["this", "0.4.0", "0.5.0"])
def test_statistics_no_alone_fails_no_import(cluster: Cluster, tmp_path, release: str | None) -> None:
    # Broken if a nightly import fails for a topic that the operator has excluded, or if that hides another loss.
    config = tmp_path / "rules.conf"
    config.write_text(
        'statistics = 1y\nreadings = 1y\n[topic "private/#"]\nstatistics = no\n[topic "private/brief"]\nretention = 1d\n'
        '[topic "private/kept"]\nstatistics = yes\n[topic "$influx/home/+/secret/#"]\nstatistics = no\n'
    )
    [broker] = cluster.make(1, args=["--config", str(config)], program=build(release) if release else BIN)
    good = f'm,topic=t v=1,s="a b" {START}\nm,topic=private/a v=1 {START}\nm,topic=private/b s="a b" {START}\n'
    for text, *options in (
        [good],
        [good, "--quiet"],
        [good, "--dry-run"],
        [good, "--fill-gaps"],
        [table(range(-30000, 0)), "--topic", "private/a"],
        [f'{{"topic":"private/a","time":"{iso(START)}","body":"1"}}\n'],
        [f'm v=1 {START}\nsecret,k=a v=1,s="a b" {START}\n', "--database", "home"],
    ):
        assert re.search(r"series, such as \S*(private/a|secret).*statistics = no", import_text(broker, text, *options))
    losses = [
        f"m,topic=private/brief v=1 {START}",
        f'm,topic=private/brief s="a b" {START}',
        f"m,topic=private/kept v=1 {START - 400 * DAY}",
    ]
    if release != RELEASE_0_4:  # That release does not report the texts beyond its limit.
        losses.append("\n".join(f'm,topic=wide f{i}="a b" {START + i}' for i in range(1300)))
    for lines in losses:
        assert "statistics = no" in import_text(broker, f"{good}{lines}\n", "--quiet", code=1)


@pytest.mark.long
def test_an_import_fails_if_its_rows_do_not_fit(cluster: Cluster) -> None:
    # Broken if the command succeeds, and the broker then removes the rows to keep its limit.
    broker = cluster.make(1, args=[*ON, "--statistics-bytes", "1M"])[0]
    rows = "".join(f"{START - i * HOUR},t/{i // 5000},{i / 7}\n" for i in range(30000))
    said = import_text(broker, "time,topic,value\n" + rows, "--quiet", code=1)
    assert "statistics-bytes" in said and "series, such as t/" in said
