/* store_pace.h - makes SQLite's checkpoint write broker.db in pieces, with pauses between them.
 *
 * Left alone, SQLite fills the kernel's cache as fast as it can, and one sync then sends all of it
 * to the disk.  The sync of a commit waits behind that for milliseconds, and the checkpoint keeps a
 * core busy for as long.  So between two pieces, this module
 * waits for the disk writes that it started before, tells the kernel to start writing the piece
 * just finished, and sleeps.  A commit then waits for about one piece.
 *
 * This makes nothing durable; SQLite's sync does that.  But the kernel may report a lost write to
 * sync_file_range() and not again to the sync, so a failed piece counts as a failed sync. */
#ifndef STORE_WAL_STORE_PACE_H
#define STORE_WAL_STORE_PACE_H

#include "store/store.h"

#define PACE_NO_PAUSE UINT64_MAX /* a piece_bytes that turns the pacing off */

struct pace {
    /* Another descriptor of the file, which may be read-only.  Its owner closes it only after all
     * connections to the file, because closing any descriptor drops the process's locks. */
    int          fd;
    store_sleep *sleep_us;
    uint64_t     written; /* bytes of the current piece */
    /* The size of a piece.  Any thread may change it at any time. */
    _Atomic uint64_t piece_bytes;
};

/* The VFS (store_vfs.h) calls this before each write.  After a full piece, it calls
 * sync_file_range() and sleep_us(500), and returns false if the first of these fails.  On a system
 * that lacks or forbids that call, it only sleeps. */
bool pace_admit(struct pace *p, uint64_t bytes);

#endif
