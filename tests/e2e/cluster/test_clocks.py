"""Clocks that are wrong, and are set: docs/operation/CLUSTER.md, Clocks.

The machine sleeps for days in no time, and the brokers keep messages for 30 days.
"""

import re
from datetime import datetime, timedelta

import pytest

from support.clocks import DAY, HOUR, LOOKS_OFTEN, Machine, kept, kept_without
from support.cluster import free_ports, wait_for

TIME = r"\d{4}-\d\d-\d\dT[\d:.]+(?=Z)"


@pytest.fixture
def machine(cluster):
    return Machine(cluster.folder)


@pytest.fixture
def board(cluster, machine):
    """A broker on that machine, not started yet."""
    return cluster.add(free_ports(1)[0], args=LOOKS_OFTEN, env=machine.env)


def publish(broker, *bodies):
    for body in bodies:
        broker.publish("door", body)


def jumps(broker):
    """By how many days the clock was set, of each warning about it: from one time to another."""
    found = []
    for line in broker.stderr().splitlines():
        if "warning" in line and "clock" in line:
            was, now = (datetime.fromisoformat(t) for t in re.findall(TIME, line)[:2])
            found.append(round((now - was) / timedelta(days=1)))
    return found


def test_a_clock_that_is_behind_at_boot(board, machine):
    # Broken if a board without a battery for its clock loses what it took before NTP answered, or
    # keeps that for longer than the rest.
    machine.set_clock(-70 * DAY, is_synced=False)
    board.start()
    publish(board, "old")
    machine.sleep(20 * DAY)
    publish(board, "1", "2", "3")
    machine.set_clock(0)
    publish(board, "4")
    machine.sleep(11 * DAY)
    assert kept_without(board, "old") == ["1", "2", "3", "4"]
    assert jumps(board) == [70]
    machine.sleep(20 * DAY)
    assert kept_without(board, "4") == []


@pytest.mark.long
def test_a_clock_that_is_ahead_for_a_moment(board, machine):
    # Broken if a bad NTP server empties the log, or what came meanwhile stays for a year.
    board.start()
    publish(board, "old")
    machine.sleep(20 * DAY)
    publish(board, "1", "2")
    machine.set_clock(365 * DAY)
    publish(board, "while it was ahead")
    machine.sleep(11 * DAY)
    assert kept_without(board, "old") == ["1", "2", "while it was ahead"]
    machine.set_clock(0)
    publish(board, "3")
    machine.sleep(20 * DAY)
    assert kept_without(board, "while it was ahead") == ["3"]
    assert jumps(board) == [365]


def test_a_log_from_the_future(board, machine):
    # Broken if a board that boots with a time before that of its own log loses that log when NTP
    # answers, or nobody is told.
    board.start()
    publish(board, "old")
    machine.sleep(20 * DAY)
    publish(board, "1")
    assert board.stop() == 0
    machine.set_clock(-70 * DAY, is_synced=False)
    board.start()
    wait_for(lambda: jumps(board) == [-70], 10, "a warning")
    publish(board, "2")
    machine.set_clock(0)
    machine.sleep(11 * DAY)
    assert kept_without(board, "old") == ["1", "2"]
    assert jumps(board) == [-70, 70]


@pytest.mark.long
def test_time_that_a_broker_was_off(board, machine):
    # Broken if a board that is off at night keeps its log for ever, though its clock is right.
    board.start()
    publish(board, "1")
    assert board.stop() == 0
    machine.sleep(31 * DAY)
    board.start()
    publish(board, "2")
    assert kept(board) == ["1", "2"]
    machine.sleep(HOUR)
    assert kept_without(board, "1") == ["2"]
    assert jumps(board) == []
