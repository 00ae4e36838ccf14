-- tombstones.sql - what is left of retained messages that expired or were deleted
-- (store_tombstones.h).  The table came with version 5.

CREATE TABLE IF NOT EXISTS tombstones (
    id      INTEGER PRIMARY KEY,    -- rises with each new topic
    topic   BLOB    NOT NULL UNIQUE, -- 16 bytes of hashes of the topic's name
    stream  INTEGER NOT NULL,
    seq     INTEGER NOT NULL,
    lamport INTEGER NOT NULL,
    hash    INTEGER NOT NULL,       -- XXH3-64 over these four: a damaged row counts as none
    in_log  INTEGER NOT NULL        -- 0: the message never was in this broker's log
);
