-- standing.sql - the retained message of each topic (topics/store_retained.h).  The table needs no
-- new schema version: an older release leaves it alone, and store_retained.c later scans the
-- messages that such a release has added to the log.

CREATE TABLE IF NOT EXISTS standing (
    topic   INTEGER PRIMARY KEY,    -- topics.id
    name    TEXT    NOT NULL,
    lsn     INTEGER NOT NULL,       -- 0: a peer told it, it never was in messages
    stream  INTEGER NOT NULL,
    seq     INTEGER NOT NULL,
    lamport INTEGER NOT NULL,
    wall_ms INTEGER NOT NULL,
    origin  TEXT    NOT NULL,
    digest  BLOB    NOT NULL,
    headers TEXT,
    body    BLOB    NOT NULL        -- empty: none stands, and what is older does not either
);
CREATE INDEX IF NOT EXISTS standing_name ON standing(name) WHERE length(body) > 0;
