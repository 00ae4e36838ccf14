/* store_pace.h - makes SQLite's checkpoint write broker.db in pieces, with pauses between them.
 *
 * Left alone, SQLite fills the kernel's cache as fast as it can, and one sync then sends all of it
 * to the disk.  The sync of a commit waits behind that for milliseconds, and the checkpoint keeps a
 * core busy for as long.  So this module replaces the file's write method: between two pieces, it
 * waits for the disk writes that it started before, tells the kernel to start writing the piece
 * just finished, and sleeps.  A commit then waits for about one piece.
 *
 * This makes nothing durable; SQLite's sync does that.  But the kernel may report a lost write to
 * sync_file_range() and not again to the sync, so a failed piece counts as a failed sync. */
#ifndef STORE_WAL_STORE_PACE_H
#define STORE_WAL_STORE_PACE_H

#include "store/store.h"
#include "store/wal/store_meter.h"

#include <sqlite3.h>
#include <stdint.h>

#define PACE_NO_PAUSE UINT64_MAX /* a piece_bytes that turns the pacing off */

struct pace {
    /* A copy of *real, the file's original methods, with the write method replaced.  It must be the
     * first member, because that method finds the struct through it. */
    struct metered_methods    methods;
    const sqlite3_io_methods *real;
    int                       fd;
    store_sleep              *sleep_us;
    uint64_t                  written; /* bytes of the current piece */
    /* The size of a piece.  Any thread may change it at any time. */
    _Atomic uint64_t piece_bytes;
};

/* Paces all writes of the open connection `db` to its main file, until the connection is closed.
 * Call it once, with a zeroed *p that outlives the connection and does not move.  There are no
 * pauses until the caller lowers p->piece_bytes from PACE_NO_PAUSE.  The first write after a full
 * piece then calls sync_file_range() and sleep_us(500).  If sync_file_range() fails, that write
 * returns SQLITE_IOERR_FSYNC and writes nothing.  On a system that lacks or forbids the call, the
 * write only sleeps and goes on.
 *
 * `fd` is another descriptor of the file, and may be read-only.  The caller closes it, but only
 * after all connections to the file, because closing any descriptor of a file drops the process's
 * locks on it. */
void pace_begin(struct pace *p, sqlite3 *db, int fd, store_sleep *sleep_us);

#endif
