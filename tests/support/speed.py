"""Keeps the speed of the machine out of the tests' verdicts.

A test counts work, or compares it with other work. If Hearsay also has a goal in seconds for that work, the test passes
its figure to the fixture `speed_goal`, which only `make bench-goals` judges.
"""

import os
import time

IS_BENCHMARK = "SPEED_GOALS" in os.environ
# The timeout for work that takes seconds of processor time. Its only purpose is to end a test that hangs.
HUNG_S = 300
SAMPLES = 8


def seconds_of(call):
    """Returns how long the call took, and its result."""
    began = time.monotonic()
    result = call()
    return time.monotonic() - began, result


def assert_no_wait(wait_s, measure):
    """Fails if an action includes a fixed wait of the broker. measure() does the action, and returns its seconds.

    The wait would be part of every sample, whereas a busy machine delays only some. Returns the first sample."""
    samples = [measure()]
    while samples[-1] > 0.9 * wait_s:
        assert len(samples) < SAMPLES, f"each sample includes the wait of {wait_s} s: {samples}"
        samples.append(measure())
    return samples[0]
