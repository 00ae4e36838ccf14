/* store_meter.h - counts the bytes that SQLite writes to broker.db and its WAL, and the syncs.
 *
 * These two numbers decide how long an SD card lasts, and SQLite reports neither.  So this module
 * replaces the write and sync methods of a connection's files with methods that count.  It does not
 * see what the file system and the device add, such as a journal or the rest of an erase block.
 *
 * Since all writes pass here, this is also where the pages of broker.db are wiped (store_wipe.h).
 */
#ifndef STORE_WAL_STORE_METER_H
#define STORE_WAL_STORE_METER_H

#include "store/wal/store_sync.h"

#include <sqlite3.h>
#include <stdint.h>

/* Counts successful calls.  Connections on several threads may share one meter. */
struct meter {
    _Atomic uint64_t bytes, syncs;
    _Atomic uint64_t pages; /* the most that the file and its WAL were seen to have */
};

/* The methods of a file.  `io` is first, so that the counting methods can find the struct. */
struct metered_methods {
    sqlite3_io_methods        io;
    const sqlite3_io_methods *uncounted;
    struct meter             *meter;
    struct wal_sync          *sync; /* makes the syncs of the writer's WAL; NULL for other files */
};

struct metered_files {
    struct metered_methods main, wal;
};

/* Counts the writes and syncs of `db` in *meter, until the connection is closed.  Call it once,
 * outside a transaction, and after the connection's first read, which opens the WAL.  Both *meter
 * and *files have to outlive the connection, and must not move. */
void meter_attach(struct meter *meter, sqlite3 *db, struct metered_files *files);
/* Notes the size of the file and its WAL.  Call it before the first write, and before each commit.
 */
void meter_note_size(struct meter *meter, uint64_t bytes);
/* Returns a copy of the file's methods, whether or not it has a meter.  A module that replaces
 * further methods has to install such a copy, because the counting methods look for it. */
struct metered_methods meter_copy_methods(const sqlite3_file *file);

#endif
