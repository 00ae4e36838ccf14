-- notes.sql - what this broker remembers for itself (core/types/types_local_state.h).  It needs no
-- new schema version: an older release leaves the table alone.

CREATE TABLE IF NOT EXISTS notes (
    key  BLOB    PRIMARY KEY,
    body BLOB    NOT NULL,
    hash INTEGER NOT NULL           -- over both: a damaged note counts as none
) WITHOUT ROWID;
