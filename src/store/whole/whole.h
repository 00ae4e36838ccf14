/* whole.h - backs up or verifies a whole broker.db, even while its broker runs.
 *
 * The commands for backup, restore and verification use this module.  It opens the file with a
 * read-only connection of its own, and copies or checks one consistent snapshot.  Only
 * whole_remove_side_files() writes to the file.  While a copy or a check is in progress, the WAL of
 * a running broker cannot shrink, and grows with each commit.
 *
 * On failure, the functions append one line to `problem`.  The line says what is wrong and what to
 * do, but does not name the file. */
#ifndef STORE_WHOLE_H
#define STORE_WHOLE_H

#include "base/buf.h"
#include "base/err.h"
#include "base/instant.h"

struct whole;

struct whole_observer {
    /* Gets one line that says what is damaged and where.  Only the first 100 faults are
     * reported. */
    void (*fault)(void *ctx, const char *line);
    void (*progress)(void *ctx, uint64_t done, uint64_t total);
    void       *ctx;
    struct wall now;
};

struct whole_report {
    uint64_t    messages; /* without records, gaps and digest-only messages */
    uint64_t    removed, gaps, streams, topics;
    struct wall first, last; /* publishing times of the first and last message in the log */
    uint64_t    faults;
    /* These are set only for a file from a release without expiry, in which
     * Hearsay-Meta-Message-Expiry was an ordinary header: the number of messages with that header,
     * and how many of them have expired by `watch->now`. */
    uint64_t expiring, expired;
};

/* With WHOLE_SHARED, a broker may write to the file meanwhile, and SQLite may leave an empty WAL
 * beside it.  WHOLE_ALONE is for a file that nothing changes, such as a backup; a WAL is then
 * ignored. */
enum whole_use { WHOLE_SHARED, WHOLE_ALONE };

/* Opens a file with the current schema or an older one.  Returns STALE if the schema is newer,
 * INVALID if the file is not a broker.db, CORRUPT if it is damaged or truncated, BUSY if another
 * program has locked it, or IO. */
MUST_USE enum err whole_open(struct whole **w, const char *path, enum whole_use use,
                             struct buf *problem);
void              whole_close(struct whole *w);
/* Returns the name of the file's cluster, or "".  The text is valid until whole_close(). */
const char *whole_cluster(const struct whole *w);

/* Returns the size that a copy will have, or slightly more. */
uint64_t whole_bytes(const struct whole *w);
/* Writes a copy, which needs no WAL, into the empty file at the absolute path `to`.  The caller has
 * to sync the copy.  Returns FULL if the disk is full, CORRUPT if the original is damaged, BUSY or
 * IO. */
MUST_USE enum err whole_copy(struct whole *w, const char *to, const struct whole_observer *watch,
                             struct buf *problem);
/* Verifies the file in two passes: first SQLite's pages, then the hashes, numbers and order of the
 * log and the other tables.  Damage is not an error: the function reports it to watch->fault(),
 * counts it in found->faults and returns OK.  It fails only if the file cannot be read, as with
 * IO. */
MUST_USE enum err whole_check(struct whole *w, const struct whole_observer *watch,
                              struct whole_report *found, struct buf *problem);

/* Prepares the broker.db at `path` to be replaced by another file; its broker must be stopped.
 * Copies the WAL into the file, and then deletes the WAL, the other side files of SQLite and the
 * markers of damage.  The old file stays complete, unless it was damaged before.  Returns 0 or an
 * errno. */
MUST_USE int whole_remove_side_files(const char *path);

#endif
