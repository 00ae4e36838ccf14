-- promises.sql - the newest record of each key (records/store_record_table.h).  The tables need no
-- new schema version: an older release leaves them alone, and store_record_table.c later applies
-- the records that such a release has added to the log.

CREATE TABLE IF NOT EXISTS promises (
    key     TEXT PRIMARY KEY,
    ended   INTEGER NOT NULL,       -- 1: nothing of this key or below it counts any more
    lsn     INTEGER NOT NULL,       -- the newest that there was when it came here
    stream  INTEGER NOT NULL,
    seq     INTEGER NOT NULL,
    lamport INTEGER NOT NULL,
    wall_ms INTEGER NOT NULL,
    origin  TEXT    NOT NULL,
    hash    INTEGER NOT NULL,       -- XXH3-64 over key, ended, stream, seq, lamport, wall_ms, body
    body    BLOB    NOT NULL        -- empty: it is deleted, and goes with this part of the log; or
                                    -- it ended, and stays
) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS promises_over ON promises(lsn) WHERE length(body) = 0 AND ended = 0;

-- The table `promises` reflects the messages in the log, except for the ranges in this table
-- (core/types/types_missed.h).
CREATE TABLE IF NOT EXISTS promised (
    stream INTEGER NOT NULL,
    first  INTEGER NOT NULL,        -- these messages were not seen; or 0: all up to `last` count as
    last   INTEGER NOT NULL,        -- seen, also those that are not in the log yet
    PRIMARY KEY (stream, first)
) WITHOUT ROWID;
