"""Changes the options of a running broker."""

import pathlib
import signal

from support.cluster import wait_for


def config_file(owner, text):
    """Writes hearsay.conf into the folder of a cluster or broker, and returns the options that name the file."""
    pathlib.Path(owner.folder, "hearsay.conf").write_text(text, encoding="utf-8")
    return ["--config", "hearsay.conf"]


def reload(broker, *sections, says="the options were reloaded"):
    before = broker.stderr().count(says)
    config_file(broker, "".join(sections) or "# A reload refuses an empty file.\n")
    broker.signal(signal.SIGHUP)
    wait_for(lambda: broker.stderr().count(says) > before, what=says)
