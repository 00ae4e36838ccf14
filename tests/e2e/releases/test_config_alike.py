"""Generated configuration files, read by release 0.3.0 and by this program."""

import contextlib
import random

import pytest

from support import nats
from support.cluster import BIN, free_ports
from support.releases import build

BLANKS = ["", "", "", " ", " ", "\t", "  "]
PIECES = [*"ab#;=:,'\"\\[]>/ \t", " #", " ;", "->", "\u00a0", "\u201c", "\u201d", "\f", "x" * 210]
COMMENTS = ["", "", "", "", " # note", " ; note", "#x", ";x", "\t# it's", ' ; "a"', " #"]
# A '*' stands for random text. The first two options of a named section are required.
SECTIONS = {
    "broker": [
        ("log-file", "l*"),
        ("hearsay-retention", "2d"),
        ("allowed-hosts", "a.test, b.test"),
        ("log-time", "no"),
    ],
    'topic "t/*"': [("time-field", "*"), ("store", "yes"), ("keep", "5"), ("keep", "all"), ("expire", "1 h")],
    'user "uN"': [("publish", "a/*"), ("subscribe", "#"), ("role", "monitor"), ("deny-publish", "*")],
    'alarm "aN"': [("topic", "a/*"), ("when", "text() = '*'"), ("message", "*"), ("topic", "#"), ("for", "1s")],
    "republish rN": [("topic", "a/# -> b*/#"), ("changed", "'*' || body"), ("topic", "$c/# -> $d/#")],
    'hook "hN"': [("topic", "*"), ("url", "http://127.0.0.1:9/;a=b"), ("content-type", "a/*"), ("when", "'*' > 1")],
    'bridge "bN"': [("url", "mqtt://127.0.0.1:9"), ("out", "z/# -> #"), ("status-topic", "s*")],
    "*": [],
}


def generate(rng, headers):
    def fill(text):
        return text.replace("*", "".join(rng.choices(PIECES, k=rng.randrange(4)))).replace("N", str(rng.randrange(3)))

    def vary(text):
        return rng.choice([text] * 9 + [text.upper(), text.replace("-", "_"), f" {text} "])

    lines = []
    for header in rng.sample(headers, rng.randint(1, 2)):
        lines.append(f"[{vary(fill(header))}]")
        for name, value in SECTIONS[header][:2] + [one for one in SECTIONS[header][2:] if rng.random() < 0.5]:
            quoted = rng.choice(["{}"] * 8 + ['"{}"', '"{}"', "'{}'", "\u201c{}\u201d"]).format(fill(value))
            lines.append(vary(name) + rng.choice(BLANKS) + rng.choice("=" * 15 + ":") + rng.choice(BLANKS) + quoted)
            lines += [rng.choice("\f\v") + fill(value)] * (rng.random() < 0.1)
            lines += rng.choice([[], [], [""], [fill("#*")], [fill(";*")]])
    end = rng.choice(["\n", "\n", "\r\n", "\r"])
    return rng.choice(["", "\ufeff"]) + "".join(
        rng.choice([""] * 30 + BLANKS * 4 + ["\f"]) + line + rng.choice(COMMENTS) + end for line in lines
    )


def compare(cluster, folder, headers, count):
    """Returns the kinds of section that were in the accepted files."""
    path, rng, kinds = folder / "generated.conf", random.Random(1), set()
    path.write_text("#\n")
    old, new = [
        cluster.add(port, program=program, args=["--config", str(path), "--cluster", f"c{port}"]).start()
        for port, program in zip(free_ports(2), [build("8c1487a7"), BIN])
    ]

    def read(broker):
        if broker.http("POST", "/reload").status != 200:
            return None
        return [one for one in broker.http("GET", "/config").json()["options"] if one["source"] == "file"]

    for _ in range(count):
        path.write_bytes(generate(rng, headers).encode())
        meaning = read(old)
        assert meaning is None or read(new) == meaning, path.read_bytes()
        kinds |= {one.get("section", "[broker")[1:].split()[0] for one in meaning or []}
    return kinds


@pytest.mark.ci
@pytest.mark.loopback_only
def test_files_keep_their_meaning(cluster, tmp_path):
    # Broken if an upgrade reads another value from a file, or refuses it.
    kinds = compare(cluster, tmp_path, [header for header in SECTIONS if "user" not in header], 1000)
    assert kinds == {"broker", "topic", "alarm", "republish", "hook", "bridge"}


@pytest.mark.long
@pytest.mark.loopback_only
def test_users_keep_their_rights(cluster, tmp_path):
    # Broken if the same happens to [user] sections, which only the engine jetstream has.
    with contextlib.closing(nats.Servers(tmp_path, 1)) as servers:
        cluster.use_servers(servers.start())
        assert compare(cluster, tmp_path, ['user "uN"', "*"], 400) == {"user"}
        assert not cluster.close()


@pytest.mark.ci
def test_a_repeated_option_gets_a_warning(cluster, tmp_path):
    # Broken if a later line replaces an earlier one silently.
    (tmp_path / "c").write_text('[topic "a"]\nkeep = 1\nKEEP = 2\n[topic "b"]\nkeep = 1\n')
    log = cluster.make(1, args=["--config", "c"])[0].stderr()
    assert '[topic "a"]: KEEP is given twice, and line 3' in log and '[topic "b"]' not in log
