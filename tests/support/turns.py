"""Checks that a broker spreads its work over many short turns of the loop."""

import re
import shutil

from support.speed import IS_BENCHMARK

LIMIT_MS = 5
TRIES = 3  # what other programs do to this one's processor time only adds to it


def milliseconds(broker, metric):
    said = broker.http("GET", "/metrics").body.decode()
    return 1000 * float(re.search(rf"^hearsay_{metric} (\S+)$", said, re.M)[1])


def keeps_turns_short(cluster, speed_goal, story, share=0.02):
    """In one of a few tries, each with a new broker, no turn takes more than this share of the story's work."""
    broker, tries = cluster.make(1)[0], []
    while True:
        story(broker)
        longest, total = (milliseconds(broker, name) for name in ("turn_longest_seconds", "turn_seconds_sum"))
        # The budgets of a turn are fixed times, so a fast machine rightly does a larger share in each turn.
        if longest <= LIMIT_MS or (longest <= share * total and not IS_BENCHMARK):
            break
        tries.append(f"{longest:.1f} of {total:.0f} ms")
        assert len(tries) < TRIES, f"the longest turns took {tries}"
        broker.kill()
        shutil.rmtree(broker.data)
        broker.start()
    speed_goal("milliseconds for the longest turn", longest, LIMIT_MS)
