/* store_sync.h - syncs the WAL on any thread, so that the next transaction need not wait for it.
 *
 * SQLite syncs within COMMIT, so a busy store would be idle for half of its time.  Instead, a large
 * transaction only requests its sync (store_gather.h), and another thread waits for the disk:
 *
 *     store's thread    | rows of 1 | rows of 2 | rows of 3 | rows of 4 |
 *     other thread                  | sync, covers 1        | sync, covers 2 and 3 |
 *
 * A sync covers the requests that were made before it began.  Until then, a power cut may undo the
 * transaction although SQLite shows its rows, so nothing that depends on it may leave the broker.
 * The checksums of the WAL ensure that no transaction survives without all earlier ones, and SQLite
 * syncs the WAL before a checkpoint copies from it.
 *
 * All syncs of the writer's WAL pass through here, one at a time.  The kernel reports a lost write
 * only once for each descriptor, so one of two simultaneous syncs could succeed falsely. */
#ifndef STORE_WAL_STORE_SYNC_H
#define STORE_WAL_STORE_SYNC_H

#include <pthread.h>
#include <sqlite3.h>
#include <stdint.h>

struct wal_sync {
    sqlite3_file     *wal;
    _Atomic uint64_t *count;                 /* of the syncs that were made */
    _Atomic uint64_t  timed_count, timed_ms; /* the syncs of this WAL alone, and their duration */
    _Atomic uint64_t  last_ms;               /* the duration of the last one */
    struct mono (*clock)(void);              /* may be NULL */
    _Atomic uint64_t requested, covered;     /* numbers of requests */
    _Atomic uint64_t postponed;              /* the number of the last request that did not wait */
    pthread_mutex_t  lock;
    pthread_cond_t   has_ended;
    bool             is_running; /* under the lock */
};

/* Initialises *w, which must be zeroed and must not move afterwards. */
void wal_sync_init(struct wal_sync *w);
/* For the VFS (store_vfs.h), which passes the file below it. */
void wal_sync_attach(struct wal_sync *w, sqlite3_file *wal, _Atomic uint64_t *count);
/* Call this after the connection is closed. */
void wal_sync_fini(struct wal_sync *w);
/* Requests a sync of the writes so far, and leaves it to store_sync(). */
void wal_sync_postpone(struct wal_sync *w);
/* Requests a sync, and returns when it has ended.  A sync that fails ends the process. */
void wal_sync_now(struct wal_sync *w);
/* These functions call the file's method, and tell the observer of store_observe_calls(). */
int watched_read(sqlite3_file *file, void *bytes, int count, sqlite3_int64 offset);
int watched_sync(sqlite3_file *file, int flags);

#endif
