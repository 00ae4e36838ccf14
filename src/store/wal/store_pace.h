/* store_pace.h - a checkpoint writes the file in pieces, and pauses between them.
 *
 * Left alone, SQLite fills the kernel's cache as fast as it can, and one sync then gives all of it
 * to the disk.  The sync of a commit waits behind that for milliseconds, and the checkpoint keeps a
 * core busy for as long.  So we stand between SQLite and the file: after each piece, we tell the
 * kernel to start writing it, and sleep.  A commit then waits for one piece at most.
 *
 * This makes nothing durable; SQLite's sync does.  But the kernel may report a lost write to
 * sync_file_range() and not again to that sync, so a refused piece counts as a failed sync. */
#ifndef STORE_WAL_STORE_PACE_H
#define STORE_WAL_STORE_PACE_H

#include "store/store.h"

#include <sqlite3.h>
#include <stdint.h>

#define PACE_NO_PAUSE UINT64_MAX

struct pace {
    sqlite3_io_methods        methods; /* the file's; first, to find the rest */
    const sqlite3_io_methods *real;
    int                       fd;
    store_sleep              *sleep_us;
    uint64_t                  written;     /* bytes of the piece in progress */
    _Atomic uint64_t          piece_bytes; /* any thread may change it at any time */
};

/* For all writes of `db` to its main file; `p` has to outlive the connection.  `fd` is another
 * descriptor of that file, and stays the caller's.  At first, there is no pause. */
void pace_begin(struct pace *p, sqlite3 *db, int fd, store_sleep *sleep_us);

#endif
