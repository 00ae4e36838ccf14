"""The last release fills two brokers. It and today's program then have to give the same answers about them.

COMPARED_PROGRAM names another older program than the last release, and BROKER_BIN another newer one."""

import traceback
import pytest

from support import releases
from support.answers import changing, corrections, reading
from support.answers.comparison import compare
from support.answers.filling import fill
from support.answers.interview import Interview
from support.answers.site import Site
from support.cluster import BIN


def interview(site, stored, program):
    site.serve_saved(program)
    ask = Interview(site, stored)
    try:
        reading.ask_all(ask)
        changing.ask_all(ask)
    except Exception:  # the answers so far may show why the questions cannot go on
        ask.mishaps.append(f"{program}: {traceback.format_exc()}")
    return ask.exchanges(), ask.mishaps


@pytest.mark.long
@pytest.mark.loopback_only
@pytest.mark.not_emulated("the emulated clock does not reach the release, which is a native program")
def test_filled_brokers_answer_as_with_the_last_release(cluster):
    # Broken if an upgrade changes an answer, an exit code, or the meaning of something that is stored.
    release = releases.compared_program()
    site = Site(cluster, release)
    stored = fill(site)
    old, old_mishaps = interview(site, stored, release)
    new, new_mishaps = interview(site, stored, BIN)
    print(f"{len(old)} questions")
    differences = compare(old, new, corrections.select(corrections.OF_STORED_STATE, release))
    if problems := old_mishaps + new_mishaps + differences:
        pytest.fail("\n\n".join(problems), pytrace=False)
    assert len(old) == len(new) > 700
