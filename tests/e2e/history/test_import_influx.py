"""Broken if an import of line protocol mixes series, or keeps them apart from those of /write."""

from support.line_protocol import OLD, select, start, write

NS = OLD * 10**9


def part(policy, *lines, database="old"):
    return "\n".join([f"# CONTEXT-DATABASE:{database}", f"# CONTEXT-RETENTION-POLICY:{policy}", *lines, ""])


def run_import(broker, text, *options, code=0):
    ran = broker.cli("import", "--history", *options, stdin=text)
    assert ran.returncode == code, ran.stderr
    return ran.stdout + ran.stderr


def test_old_and_new_points_are_one_series(cluster):
    broker = start(cluster)
    write(broker, f"rain,at=roof,host=pi value=2 {OLD + 1}\nrain,at=roof,host=pi value=4")
    lines = [f"rain,host=pi,id=7,at=roof value={value} {ns}" for value, ns in ((9, NS), (2, NS + 10**9), (1, NS))]
    text = part("month", *lines, f'rain state="on" {NS}') + part("forever", f"rain,at=roof,host=pi value=30 {NS}")
    for _ in range(2):
        run_import(broker, text, "--database", "home", "--default-policy", "month", "--influx-drop-tags", "id")
        assert select(broker, "SELECT count(value), sum(value) FROM rain GROUP BY *") == [[0, 3, 7]]
    assert select(broker, "SELECT value FROM forever.rain") == [[OLD, 30]]
    assert select(broker, "SELECT state FROM rain") == [[OLD, "on"]]
    assert "--default-policy" in run_import(broker, text, "--database", "other")


def test_only_points_keep_long_strings(cluster):
    broker = start(cluster)
    texts = [f"{i:03}" * (20000 if i % 10 == 0 else 30) for i in range(40)]
    text = part("autogen", *(f'm,topic=t s="{s}",v=1 {NS + i * 10**9}' for i, s in enumerate(texts)))
    run_import(broker, text, "--database", "home")
    assert select(broker, "SELECT s, v FROM m") == [[OLD + i, s, 1] for i, s in enumerate(texts)]
    run_import(broker, f'n s="a\r\n\n# b" {NS}', "--database", "home")
    assert select(broker, "SELECT s FROM n") == [[OLD, "a\r\n\n# b"]]
    run_import(broker, text)
    assert [row[1:] for row in select(broker, "SELECT s, v FROM mqtt_consumer")] == [[None, 1]] * 40


def test_each_export_of_points_can_be_imported_again(cluster):
    broker = start(cluster)
    write(broker, f'%,a=b\\ c value=1.5,n.m=2i,on=t,s="21",long="{"ä%," * 16000}" {NS + 7}', "db=home")
    wanted = broker.cli("export", "--history").stdout
    for text in wanted, broker.cli("export", "--history", "--line-protocol").stdout, broker.cli("export").stdout:
        run_import(broker, text)
        assert sorted(broker.cli("export", "--history").stdout.splitlines()) == sorted(wanted.splitlines())
    assert len(wanted.splitlines()) == 6 and "ä%," * 16000 in wanted


def test_series_that_were_apart_are_not_mixed(cluster):
    broker, line = start(cluster), f"m,host=a,topic=t v=1 {NS}"
    for text in [
        part("autogen", line) + part("forever", line),
        part("autogen", line) + part("autogen", line, database="other"),
        f"{line}\nn,host=a,topic=t v=1 {NS + 10**9}",
        f"{line}\nm,host=a,topic=t,type=x v=1 {NS + 10**9}",
        f"{line}\nm,host=b,topic=t v=1 {NS + 10**9}\nm,host=a,topic=t v=1 {NS + 10**10}",
        f"cpu,host=a v=1 {NS}\ncpu,host=b v=1 {NS + 10**9}",
    ]:
        assert "--database" in run_import(broker, text, code=1)
    text = part("autogen", line) + part("month", line)
    assert "several databases" in run_import(broker, text + part("x", line, database="y"), "--database", "d", code=1)
    assert "would mix" in run_import(broker, text, "--database", "d", "--default-policy", "month", code=1)
    assert broker.sqlite("SELECT topic FROM log WHERE topic = '$hearsay/points'") == []
    run_import(broker, f"{line}\nm,host=renamed,topic=t v=2 {NS + 10**9}\nn,topic=t w=1 {NS}")
    assert select(broker, "SELECT sum(v), sum(w) FROM mqtt_consumer") == [[0, 3, 1]]
