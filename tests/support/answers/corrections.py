"""The answers of the last release that today's program changes on purpose. CHANGELOG.md names each of them."""

import filecmp
import os

from support.answers.comparison import ABSENT, Correction
from support.answers.site import version_of
from support.cluster import BIN

CELL = r"body\.results\[0\]\.series\[0\]\.values\[\d+\]\[1\]"

# For test_stored_answers.py.
OF_STORED_STATE = [
    *(
        Correction(
            "0.5.0", "a stray word does not turn numbers into words", 'SELECT value FROM "home/fan"', CELL, *pair
        )
        for pair in [("off", 0), ("on", 1)]
    ),
    *(
        Correction("0.5.0", "a named policy wins on the days on which both have points", statement, CELL, old, new)
        for statement, old, new in [
            ("SELECT sum(kwh) FROM raw.energy", 96, 72),
            ("SELECT sum(kwh) FROM autogen.energy", 96, 72),
            ("SELECT count(kwh) FROM raw.energy", 27, 26),
            ("SELECT count(kwh) FROM autogen.energy", 27, 3),
            ("SELECT count(kwh) FROM energy in home&rp=raw", 27, 26),
        ]
    ),
    Correction(
        "0.5.0",
        "a point that an archive refuses with `partial write` becomes a dead letter",
        "GET /topics/$dead/hook.archive/#",
        r"body\.messages\[0\]",
        old=ABSENT,
    ),
    Correction(
        "0.5.0",
        "`unknown` is a report, so it clears an alarm with `silent` and `field`",
        "GET /topics/$alarms/lost/trackers/cat",
        r"body\.messages\[1\]",
        old=ABSENT,
    ),
    Correction("0.5.0", "a series with `statistics = no` does not fail an import", "private/scale", "exit", 1, 0),
]

# For test_same_answers.py.
RENAME_HINT = "a parameter is unknown, repeated or wrongly encoded, so nothing was changed: use from, to, at, factor"
OF_PARAMETERS = [
    Correction(
        "0.5.0",
        "the error message lists the new form of readiness",
        "GET /readyz",
        r"body\.detail",
        "write for=publishes, or leave it out",
        "write for=publishes or for=jobs, or leave it out",
    ),
    Correction(
        "0.5.0",
        "the error message lists a rename's new parameter",
        "POST /renames",
        r"body\.detail",
        RENAME_HINT,
        RENAME_HINT + ", same-meter",
    ),
]


def select(corrections, release):
    """Returns those that concern this older program. A program that is compared with itself corrects nothing."""
    version, is_itself = version_of(release), filecmp.cmp(release, BIN, shallow=False)
    outdated = [correction for correction in corrections if correction.release != version]
    assert not outdated or os.environ.get("COMPARED_PROGRAM"), f"the last release is {version}, so remove {outdated}"
    return [correction for correction in corrections if correction.release == version and not is_itself]
