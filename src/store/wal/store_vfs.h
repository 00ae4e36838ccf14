/* store_vfs.h - the VFS through which the store's connections reach their files.
 *
 * It lies on top of SQLite's default VFS, and passes every call on.  A file does more once it has
 * been given some of these helpers:
 *
 *     meter    counts the bytes and syncs, which decide how long an SD card lasts; and in
 *              broker.db, it has each page wiped (store_wipe.h)
 *     gather   combines the small writes of a transaction to the WAL (store_gather.h)
 *     sync     lets another thread wait for a sync of the WAL (store_sync.h)
 *     pace     slows a checkpoint down (store_pace.h)
 *
 * Other programs may write to the file and make checkpoints, as Litestream does.  So code that
 * bypasses SQLite to write to a file needs the lock that SQLite would take: see vfs_try_lock().
 *
 * The VFS also closes a race in SQLite before 3.51.3 (sqlite.org/wal.html#walresetbug), which loses
 * commits if one connection restarts the WAL just when another begins a checkpoint.  Our commits do
 * not restart the WAL while a checkpoint runs, and our checkpoints give up if it was restarted. */
#ifndef STORE_WAL_STORE_VFS_H
#define STORE_WAL_STORE_VFS_H

#include "store/wal/store_gather.h"
#include "store/wal/store_pace.h"
#include "store/wal/store_sync.h"

/* The first vfs_open() registers this name. */
#define VFS_NAME "hearsay"

/* Counts successful calls.  Connections on several threads may share one meter. */
struct meter {
    _Atomic uint64_t bytes, syncs;
    _Atomic uint64_t pages; /* the most that the file and its WAL were seen to have */
};

/* Notes the size of the file and its WAL.  Call it before the first write and each commit. */
void meter_note_size(struct meter *meter, uint64_t bytes);

/* Each member may be NULL.  The helpers have to outlive the connection. */
struct vfs_helpers {
    struct meter    *meter;
    struct gather   *gather;
    struct wal_sync *sync; /* needs a meter */
    struct pace     *pace;
};

/* Opens an existing database for writing, as sqlite3_open_v2() does. */
int vfs_open(const char *path, sqlite3 **db);

/* Gives the files of such a connection their helpers.  Call it once, outside a transaction, and
 * after the connection's first read, which opens the WAL. */
void vfs_attach(sqlite3 *db, const struct vfs_helpers *helpers);

/* The locks of "WAL-mode File Format", section 2.3.  Appending to the WAL needs the writer's lock.
 * Writing to the database file needs the checkpoint lock. */
enum vfs_lock { VFS_WRITER_LOCK, VFS_CHECKPOINT_LOCK };

/* Takes a lock that the connection does not hold.  Returns false if another connection has it. */
bool vfs_try_lock(sqlite3 *db, enum vfs_lock lock);
void vfs_unlock(sqlite3 *db, enum vfs_lock lock);

#endif
