/* store_gather.h - combines SQLite's small writes to the WAL into large ones.
 *
 * SQLite writes each page of a transaction with two system calls, one for the frame's header and
 * one for the page.  Between gather_begin() and gather_end(), this module gathers consecutive
 * writes in a buffer.  It writes the buffer when the next write does not fit or goes to another
 * offset.  The VFS (store_vfs.h) also flushes it before the file is read, truncated, measured or
 * synced, and thus before the sync of the COMMIT.  Other connections see the frames only after
 * that.
 *
 * If writing the buffer fails, SQLite already believes that those writes succeeded.  So until
 * gather_end(), the module writes nothing more to the file, and every read or sync fails as well.
 * The transaction thus cannot commit, not even after a ROLLBACK TO a savepoint. */
#ifndef STORE_WAL_STORE_GATHER_H
#define STORE_WAL_STORE_GATHER_H

#include "base/buf.h"

#include <sqlite3.h>

/* A zeroed struct is ready for gather_begin(). */
struct gather {
    sqlite3_file *wal; /* below the VFS, which sets it */
    bool          is_on;
    sqlite3_int64 offset; /* of `bytes` in the file */
    struct buf    bytes;
    /* SQLite's result and the errno of a failed write.  The module repeats them to SQLite, so
     * callers see an ordinary SQLite error and need not read these fields. */
    int failure, reason;

    uint64_t written_bytes; /* of this transaction */
    /* The caller may set this after gather_begin().  If the transaction is large, COMMIT then only
     * requests its sync (store_sync.h). */
    bool may_postpone_sync;
};

/* Starts gathering, in a buffer of up to 124 KiB.  Call it after BEGIN IMMEDIATE, on a connection
 * with synchronous = FULL; the function checks neither condition. */
void gather_begin(struct gather *g);
/* Stops gathering, and forgets a failed write.  Call it at the end of each transaction that called
 * gather_begin(): after the COMMIT, if there is one, whether or not that succeeded, and before a
 * ROLLBACK of the whole transaction.  It is harmless if gathering has not started.  Bytes that are
 * still in the buffer belong to no committed transaction and are dropped, because another program
 * may be writing to that part of the WAL by now. */
void gather_end(struct gather *g);
/* Frees the buffer, which gather_end() keeps for the next transaction; *g remains usable.  Call it
 * only between transactions: when the store is idle, and before *g is discarded. */
void gather_trim(struct gather *g);

/* ---- for the VFS; results are those of SQLite ---- */

int gather_write(struct gather *g, const void *bytes, int count, sqlite3_int64 offset);
int gather_flush(struct gather *g);
/* Returns true if the sync that follows may be left to another thread. */
bool gather_postpones_sync(const struct gather *g);

#endif
