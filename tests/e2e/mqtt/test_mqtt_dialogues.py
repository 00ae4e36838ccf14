"""Runs tests/mqtt/dialogues.txt, whose head says what its lines mean, and looks at tests/mqtt/statements.tsv."""
import os
import re
import time

import pytest

from support import cluster as harness
from support.mqtt import Wire, packet, text
from support.tables import check_shown_by, read_table

pytestmark = pytest.mark.both_engines

MQTT = os.path.join(harness.ROOT, "tests", "mqtt")


def read_dialogues():
    found = {}
    with open(os.path.join(MQTT, "dialogues.txt")) as f:
        for number, line in enumerate(f, 1):
            line = line.strip()
            if line.startswith("== "):
                steps = found.setdefault(line[3:], [])
                assert not steps, f"{line} is there twice"
            elif line and not line.startswith("#"):
                steps.append((number, line))
    return found


DIALOGUES = read_dialogues()


def one_byte(pair):
    if pair == "__":
        return b"."
    return f"[\\x{pair[0]}0-\\x{pair[0]}f]".encode() if pair[1] == "_" else re.escape(bytes.fromhex(pair))


def parts(notation):
    """As a pattern of bytes."""
    out = b""
    for token in re.findall(r'"[^"]*"|\'[^\']*\'|\S+', notation):
        if token[0] == '"':
            out += re.escape(text(token[1:-1].encode()))
        elif token[0] == "'":
            out += re.escape(token[1:-1].encode())
        elif token == "..":
            out += b".*"
        else:
            out += b"".join(map(one_byte, re.findall("..", token)))
    return out


def to_bytes(notation):
    whole = re.sub(rb"\\(.)", rb"\1", parts(notation), flags=re.S)
    return packet(whole[0], whole[1:])


class Player:
    def __init__(self, broker):
        self.broker, self.wires = broker, {}

    def wire(self, name):
        if name not in self.wires:
            self.wires[name] = Wire(self.broker)
        return self.wires[name]

    def drop(self, name):
        self.wires.pop(name).close()

    def expect(self, name, notation):
        came = self.wire(name).read()
        came = bytes([came[0]]) + came[1] if came else b""
        if not re.fullmatch(parts(notation), came, re.S):
            raise AssertionError(f"what came: {came.hex(' ')}  {came!r}" if came else "the connection ended")

    def ask(self, name, question, answer):
        self.wire(name).send(to_bytes(question))
        self.expect(name, answer)

    def do(self, name, what, *more):
        if what == "connect":
            self.ask(name, f'10 "MQTT" 05 02 0000 00 "{name}"', "20 00 00 ..")
        elif what == "connect4":
            self.ask(name, f'10 "MQTT" 04 02 0000 "{name}"', "20 00 00")
        elif what in ("keep", "resume"):
            clean, present = ("02", "00") if what == "keep" else ("00", "01")
            self.ask(name, f'10 "MQTT" 05 {clean} 0000 05 11 00000064 "{name}"', f"20 {present} 00 ..")
        elif what == "sub":
            self.ask(name, f'82 0001 00 "{more[0]}" {more[1]}', f"90 0001 00 0{int(more[1], 16) & 3}")
        elif what == "pub":
            self.ask(name, f'32 "{more[0]}" 0001 00 \'{more[1]}\'', "40 0001")
        elif what == "ping":
            self.ask(name, "c0", "d0")
        elif what == "end":
            came = self.wire(name).read()
            if came:
                raise AssertionError(f"it goes on with {came}")
            self.drop(name)
        else:
            assert what == "drop", what
            self.drop(name)

    def play(self, line):
        if line.startswith("pause "):
            time.sleep(float(line.split()[1]))
        elif line[1:3] == "> ":
            self.wire(line[0]).send(b"".join(to_bytes(packet) for packet in line[3:].split(" ; ")))
        elif line[1:3] == "< ":
            self.expect(line[0], line[3:])
        else:
            self.do(*line.split())

    def close(self):
        for name in list(self.wires):
            self.drop(name)


@pytest.fixture(scope="module")
def one_broker(tmp_path_factory):
    c = harness.Cluster(tmp_path_factory.mktemp("dialogues"))
    yield c.make(1)[0]
    problems = c.close()
    assert not problems, "\n".join(problems)


@pytest.mark.parametrize("name", DIALOGUES)
def test_dialogue(one_broker, name):
    # Broken if the broker does not do what the statements of MQTT 5.0 say that name this dialogue.
    player = Player(one_broker)
    try:
        for number, line in DIALOGUES[name]:
            try:
                player.play(line)
            except (AssertionError, OSError) as e:
                problem = f"tests/mqtt/dialogues.txt:{number}: {line}\n{e}"
                break
        else:
            problem = None
    finally:
        player.close()
    if problem:
        pytest.fail(problem, pytrace=False)


def test_each_statement_has_its_test():
    # Broken if the table names a test that is gone, so that nothing shows any more what it is there for.
    rows = read_table(os.path.join(MQTT, "statements.tsv"))
    assert len({statement for statement, _ in rows}) == len(rows) == 251
    for statement, shown_by in rows:
        check_shown_by(statement, shown_by, DIALOGUES)


def test_each_mutant_still_fits_its_file():
    # Broken if a change of the product has left a row behind, which only the long run of the mutants would notice.
    for statement, path, original, *_ in read_table(os.path.join(harness.ROOT, "tests/mutants/mqtt.tsv")):
        with open(os.path.join(harness.ROOT, path)) as f:
            assert f.read().count(original) == 1, f"update the row {statement} of tests/mutants/mqtt.tsv"
