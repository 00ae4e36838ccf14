"""The rules by which the answers of two programs are masked and compared."""

import pytest

from support.answers.comparison import Correction, Exchange, compare
from support.answers.moment import Moment

PAGE = {"status": 200, "body": {"messages": [{"topic": "a", "body": '{"state":"on"}'}], "sum": 24}}
COMMAND = {"exit": 0, "stdout": ["one", "two"], "stderr": ""}


def find_problems(old, new, *corrections):
    return compare([Exchange("the question", old)], [Exchange("the question", new)], corrections)


def page_with(**keys):
    return {**PAGE, "body": {**PAGE["body"], **keys}}


@pytest.mark.parametrize(
    "old, new, line",
    [
        (PAGE, page_with(sum=48), "body.sum: 24 -> 48"),
        (PAGE, page_with(sum=24.0), "body.sum: 24 -> 24.0"),
        (PAGE, page_with(messages=[{"topic": "a", "body": '{"state":"off"}'}]), 'body.state: "on" -> "off"'),
        (PAGE, page_with(messages=[{"topic": "a", "body": '{"state": "on"}'}]), "body.messages[0].body: "),
        (PAGE, page_with(messages=[{"body": '{"state":"on"}'}]), 'body.messages[0].topic: "a" -> "(absent)"'),
        (PAGE, page_with(error="no"), 'body.error: "(absent)" -> "no"'),
        (COMMAND, {**COMMAND, "exit": 1}, "exit: 0 -> 1"),
        (COMMAND, {**COMMAND, "stdout": ["one", "a remark", "two"]}, 'stdout[1]: "(absent)" -> "a remark"'),
        (COMMAND, {**COMMAND, "stdout": ["two", "one"]}, 'stdout[0]: "one" -> "two"'),
    ],
)
def test_a_change_is_noticed(old, new, line):
    # Broken if a changed value, a lost key or another exit code passes, or the failure does not show it.
    [problem] = find_problems(old, new)
    assert (
        problem.startswith("the question") and line in problem and "release: {" in problem and "today:   {" in problem
    )


def test_additions_are_allowed():
    # Broken if a new key or a new remark on standard error needs a correction.
    assert not find_problems(PAGE, page_with(messages=[{"topic": "a", "body": '{"state":"on","x":1}', "x": 1}], x=1))
    assert not find_problems(COMMAND, {**COMMAND, "stderr": "a warning"})


def test_a_correction_excuses_only_its_own_difference():
    # Broken if a correction hides another change, or stays in the list after it has stopped matching.
    correction = Correction("0.5.0", "a reason", "question", r"body\.sum", 24, 48)
    assert not find_problems(PAGE, page_with(sum=48), correction)
    [problem] = find_problems(PAGE, {**page_with(sum=48), "status": 500}, correction)
    assert "status: 200 -> 500" in problem and "body.sum:" not in problem
    assert len(find_problems(PAGE, page_with(sum=49), correction)) == 2
    [problem] = find_problems(PAGE, PAGE, correction)
    assert "matches nothing" in problem


def test_only_the_moment_is_masked():
    # Broken if a mask hides a stored id, time or Lamport time, or the loss of a key.
    moment = Moment({0xB}, saved_lamport=10)
    stored = {"id": "000000000000000a-1", "lamport": 10, "time": "2030-03-12T10:01:05.123Z", "key_hash": "c0ffee"}
    new = {"id": "000000000000000b-1", "lamport": 11, "time": "2030-03-12T12:11:05.123Z", "key_hash": "c0ffee"}
    assert moment.mask(stored) == stored
    assert moment.mask(new) == {"id": "(new id)", "lamport": "(later)", "time": "(now)", "key_hash": "(opaque)"}
    assert moment.mask({"a": [{"away": 5, "far_away": 6}]}, "away") == {"a": [{"away": "(varies)", "far_away": 6}]}
