-- ended.sql - streams that peers have retired before this broker
-- (retention/store_ended.h).  Streams that this broker retired itself are flagged in `streams`.
-- A row below the head of its stream says where the stream was retired before its revival.
-- The table needs no new schema version: an older release leaves it alone.

CREATE TABLE IF NOT EXISTS ended (
    stream   INTEGER PRIMARY KEY,
    seq      INTEGER NOT NULL,      -- at which it ended, and there:
    lamport  INTEGER NOT NULL,
    quiet_ms INTEGER NOT NULL,      -- the peer retires what was quiet for so long
    hash     INTEGER NOT NULL       -- XXH3-64 over all of this row
);
