"""An import does not report success for a file of which it has lost or invented a part."""

import time

from support.cluster import Broker, Cluster


def test_a_table_without_a_clear_body_publishes_nothing(broker: Broker) -> None:
    for table, cause in (
        ("topic,payload,body_base64\nt,,/w==\nt,21.5,\n", "lacks the column 'body'"),
        ("topic,type,body\nt,,21.5\nt,te", "ends before the column 'body'"),
        ("topic,body,Body\nt,,21.5\n", "twice"),
    ):
        done = broker.cli("import", stdin=table)
        assert done.returncode == 1 and cause in done.stderr
    assert broker.read_all() == []


def test_joined_tables_keep_their_own_columns(broker: Broker) -> None:
    tables = ["topic,body\nt,1\n", "\ufeffBody,Topic\n2,t\n,t\n", "id,topic,Body Base64\n7,t,Mw==\n"]
    assert broker.cli("import", stdin="".join(tables)).returncode == 0
    found = [(m["topic"], m["body"]) for m in broker.read_all()]
    assert found == [("t", "1"), ("t", "2"), ("t", ""), ("t", "3")]


def test_history_names_readings_without_a_body(cluster: Cluster) -> None:
    [broker] = cluster.make(1, args=["--statistics", "1y"])
    at = int(time.time()) - 86400
    for text in (
        f"time,topic,text,body_base64\n{at},t,,Mw==\n{at},t,4,\n",
        f"time,topic,body\n{at},t,3\n{at},t",
        f'{{"time":"{at}","topic":"t","body":"3"}}\n{{"time":"{at}","topic":"t","text":"4"}}\n',
    ):
        done = broker.cli("import", "--history", stdin=text)
        assert done.returncode == 1 and "1 line could not be used" in done.stderr
    joined = f"time,gas\n{at},1\ntime,water\n{at},2\n"
    assert "gave 2 series" in broker.cli("import", "--history", stdin=joined).stderr
