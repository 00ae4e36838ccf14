-- statistics_blocks.sql - what version 2 of statistics.db adds to statistics.sql.  None of these
-- statements rewrites a row, so an upgrade takes no time.

-- The readings (docs/internals/BLOCKS.md).  `topic` is the id of the topic's series with the field
-- NULL.  The blocks of a topic may overlap in time, but none reaches beyond its day.
CREATE TABLE statistics_blocks (
    id         INTEGER PRIMARY KEY,
    day        INTEGER NOT NULL,
    topic      INTEGER NOT NULL,
    from_ms    INTEGER NOT NULL,
    until_ms   INTEGER NOT NULL,
    stage      INTEGER NOT NULL, -- enum block_stage
    age_day    INTEGER,          -- the day of its newest message, if that is after `day`
    expires_ms INTEGER,          -- the first expiry of a message in it
    data       BLOB    NOT NULL
);
CREATE INDEX statistics_places ON statistics_blocks(day, topic, from_ms, until_ms, stage, age_day);
CREATE INDEX statistics_expiries ON statistics_blocks(expires_ms) WHERE expires_ms NOT NULL;

-- The days that have blocks which are still to be merged, or rows without their figures.
CREATE TABLE statistics_untidy (day INTEGER PRIMARY KEY);

-- The readings of an hour have no id outside these ranges.
CREATE TABLE statistics_ids (
    hour   INTEGER NOT NULL, -- counted from 1970
    stream INTEGER NOT NULL,
    first  INTEGER NOT NULL,
    last   INTEGER NOT NULL,
    PRIMARY KEY (hour, stream)
) WITHOUT ROWID;

CREATE TABLE statistics_sizes (
    topic        INTEGER PRIMARY KEY,
    bytes        INTEGER NOT NULL,          -- of its blocks
    points_until INTEGER NOT NULL DEFAULT 0 -- its points have lower Lamport times
);

-- The kinds of readings that a field has had, and their days (history/store/kinds.h).
CREATE TABLE statistics_kinds (
    topic    INTEGER NOT NULL,
    field    TEXT NOT NULL,
    kinds    INTEGER NOT NULL,
    from_ms  INTEGER NOT NULL,
    until_ms INTEGER NOT NULL,
    PRIMARY KEY (topic, field)
) WITHOUT ROWID;

-- The hours that have lost a reading to a deletion by id.  A peer that has only a bare row cannot
-- locate that id, so its rows are refused.  `topic` is a hash, since the name may be gone.
CREATE TABLE statistics_purged (
    topic INTEGER NOT NULL,
    hour  INTEGER NOT NULL,
    PRIMARY KEY (hour, topic)
) WITHOUT ROWID;

-- The time of each hour's first text in a series of numbers.  It ends the value before it, also if
-- the hour has no number and so no row.
CREATE TABLE statistics_ends (
    series INTEGER NOT NULL,
    hour   INTEGER NOT NULL,
    ms     INTEGER NOT NULL,
    PRIMARY KEY (series, hour)
) WITHOUT ROWID;

-- The figures of history/series/figures.h.  `runs` is NULL if they are not known.  A NULL in `first` or
-- `first_age` otherwise stands for the value of `last` or `last_age`.
ALTER TABLE statistics_hours ADD COLUMN first REAL;
ALTER TABLE statistics_hours ADD COLUMN first_age INTEGER;
ALTER TABLE statistics_hours ADD COLUMN area REAL;
ALTER TABLE statistics_hours ADD COLUMN covered_ms INTEGER;
ALTER TABLE statistics_hours ADD COLUMN has_ended INTEGER;
ALTER TABLE statistics_hours ADD COLUMN stale_ms INTEGER;
ALTER TABLE statistics_hours ADD COLUMN runs BLOB;

DROP TABLE IF EXISTS main.statistics_late;
