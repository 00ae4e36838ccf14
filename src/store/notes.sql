-- notes.sql - local state, which this broker keeps across restarts and does not replicate
-- (core/types/types_local_state.h).  The table needs no new schema version: an older release
-- leaves it alone.

CREATE TABLE IF NOT EXISTS notes (
    key  BLOB    PRIMARY KEY,
    body BLOB    NOT NULL,
    hash INTEGER NOT NULL           -- over both: a damaged note counts as none
) WITHOUT ROWID;
