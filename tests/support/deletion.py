"""Runs `hearsay delete`, and lists the messages that remain."""

MARK = "marked-4f1c9e7b"


def bodies(broker):
    return [m["body"] for m in broker.read_all()]


def delete(broker, *options):
    done = broker.cli("delete", "--yes", "--timeout", "25s", *options)
    assert done.returncode == 0, done
    return done.stdout
