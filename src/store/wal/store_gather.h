/* store_gather.h - writes the WAL in large pieces.
 *
 * SQLite writes each page of a transaction with two system calls, one for the frame's header and
 * one for the page.  While a transaction is open, we stand between SQLite and its WAL file, and
 * join writes that follow one another.  What was gathered is written before any other operation on
 * that file, and so before the sync of the COMMIT; other connections see frames only after that
 * sync.
 *
 * A write that fails here is one that SQLite believes done.  So each later operation of the
 * transaction fails as well, and it cannot commit, not even after ROLLBACK TO a savepoint. */
#ifndef STORE_WAL_STORE_GATHER_H
#define STORE_WAL_STORE_GATHER_H

#include "base/buf.h"

#include <sqlite3.h>

/* All zero: it gathers nothing. */
struct gather {
    sqlite3_io_methods        methods; /* the file's while it gathers; first, to find the rest */
    const sqlite3_io_methods *real;
    sqlite3_file             *wal;
    sqlite3_int64             offset; /* of `bytes` in the file */
    struct buf                bytes;
    int                       failure, reason; /* of a write: SQLite's result, and errno */
};

/* Behind BEGIN IMMEDIATE, on a connection with synchronous = FULL. */
void gather_begin(struct gather *g, sqlite3 *db);
/* Behind COMMIT, whether or not that worked.  What is left belongs to no committed transaction and
 * is dropped: another program may be writing there by now. */
void gather_end(struct gather *g);
/* Gives its memory back, between transactions. */
void gather_trim(struct gather *g);

#endif
