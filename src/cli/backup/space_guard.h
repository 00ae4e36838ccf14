/* space_guard.h - ends a backup before it takes the disk space that a broker needs.
 *
 * A check before the copy is not enough.  Other programs write meanwhile, and the broker's
 * write-ahead log cannot shrink while the backup reads its snapshot.  So a thread watches the free
 * space of both folders.  If space runs low, the thread removes the unfinished copy, prints the
 * reason, and ends the process with EXIT_ERROR. */
#ifndef CLI_BACKUP_SPACE_GUARD_H
#define CLI_BACKUP_SPACE_GUARD_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

struct guarded_folder {
    const char *path;
    uint64_t    free_bytes_min;
};

struct space_guard {
    struct guarded_folder target, data;
    uint64_t              spare_bytes; /* begin a copy only if it leaves this much free */
    const char           *unfinished;
    pthread_t             thread;
    atomic_bool           is_stopped;
};

/* Works out the limits.  `reserve_bytes` is the broker's disk-reserve.  All paths are borrowed. */
void space_guard_init(struct space_guard *g, const char *target_folder, const char *data_folder,
                      uint64_t reserve_bytes);
void space_guard_start(struct space_guard *g, const char *unfinished);
/* Checks the space a last time, so this call may also end the process. */
void space_guard_stop(struct space_guard *g);

#endif
