/* whole.h - backs up or verifies a whole broker.db, even while its broker runs.
 *
 * The commands for backup, restore and verification use this module.  It opens the file with a
 * read-only connection of its own, and copies or checks one consistent snapshot.  Only
 * whole_remove_side_files() and whole_settle_wal() write to the file.  While a copy or a check is
 * in progress, the WAL of a running broker cannot shrink, and grows with each commit.
 *
 * On failure, the functions write one line to `problem`.  The line says what is wrong and what to
 * do, but does not name the file.  Pass an empty buffer, because they may also clear it. */
#ifndef STORE_WHOLE_H
#define STORE_WHOLE_H

#include "base/buf.h"
#include "base/err.h"
#include "base/instant.h"

struct whole;

/* The callbacks run inside whole_copy() and whole_check(), and must not be NULL. */
struct whole_observer {
    /* Gets one line that says what is damaged and where, valid only during the call.  Only the
     * first 100 faults are reported. */
    void (*fault)(void *ctx, const char *line);
    /* Called very often.  Use only the ratio of `done` to `total`, which is an estimate. */
    void (*progress)(void *ctx, uint64_t done, uint64_t total);
    void       *ctx;
    struct wall now; /* the current time, for whole_report.expired */
};

struct whole_report {
    uint64_t messages; /* without records, gaps and digest-only messages */
    /* `removed` counts the digest-only messages, including the replaced ones.  `gaps` counts the
     * gaps in the log.  `streams` leaves out retired and empty streams, and `topics` those below
     * $hearsay/. */
    uint64_t    removed, gaps, streams, topics;
    struct wall first, last; /* publishing times of the first and last message in the log */
    uint64_t    faults;      /* all of them, also beyond the first 100 */
    /* Older releases treated Hearsay-Meta-Message-Expiry as an ordinary header, but this release
     * hides a message when that time is up.  These two counts warn of that before an upgrade, and
     * are 0 for a newer file.  `expiring` counts the messages with that header, and `expired` those
     * of them that this release would hide at the time whole_observer.now. */
    uint64_t expiring, expired;
};

/* The result of a layer's check of the statistics, which a backup bundles with the log. */
struct bundle_report {
    bool     has_statistics;
    uint64_t series_count, row_count, reading_count, faults;
    /* These are not among the faults, since each costs only its own readings. */
    uint64_t damaged_blocks, known_blocks; /* the latter: those that a broker has set aside */
};

/* With WHOLE_SHARED, a broker may write to the file meanwhile, and SQLite may leave an empty WAL
 * beside it.  WHOLE_ALONE is for a file that nothing changes, such as a backup; a WAL is then
 * ignored.  WHOLE_COPIED is the same for a file that whole_copy() has just written. */
enum whole_use { WHOLE_SHARED, WHOLE_ALONE, WHOLE_COPIED };

/* Opens a file with the current schema or an older one.  Returns OK and sets *w, which the caller
 * closes with whole_close(); after an error, *w is unchanged.  Returns STALE if the schema is
 * newer, INVALID if the file is empty or not a broker.db, CORRUPT if it is damaged or truncated,
 * BUSY if another program keeps it locked for 10 s, FULL if the disk is full, or IO, for example if
 * the file is missing. */
MUST_USE enum err whole_open(struct whole **w, const char *path, enum whole_use use,
                             struct buf *problem);
/* Closes the file and frees `w`.  Accepts NULL. */
void whole_close(struct whole *w);
/* Returns the name of the file's cluster, or "".  The text is valid until whole_close(). */
const char *whole_cluster(const struct whole *w);
/* Returns true if the file is a backup that includes statistics. */
bool whole_has_statistics(struct whole *w);

/* Returns an estimate of a copy's size: the size of the pages that were in use at whole_open().
 * The copy is usually slightly smaller, unless a broker has written more since. */
uint64_t whole_bytes(const struct whole *w);
/* Writes a copy, which needs no WAL and can shrink, into the file at the absolute path `to`, and
 * blocks until it is done.  The file is created if it is missing.  If it exists, it must be empty,
 * or the call fails.  The function reports to watch->progress(), and verifies no hashes.  The
 * caller has to sync the copy, or remove it after an error.  Returns OK, FULL if the disk is full,
 * CORRUPT or INVALID if the original is damaged, BUSY if it is locked, or IO. */
MUST_USE enum err whole_copy(struct whole *w, const char *to, const struct whole_observer *watch,
                             struct buf *problem);
/* Verifies SQLite's pages on a second thread, and meanwhile the hashes, numbers and order of the
 * log and the other tables.  Blocks until it is done, and overwrites *found.  Damage is not an
 * error: the function reports it to watch->fault(), counts it in found->faults and returns OK.  It
 * returns IO, BUSY, FULL or INVALID, as whole_open() does, only if the file cannot be read.  After
 * damage or an error, the counts in *found may be incomplete. */
MUST_USE enum err whole_check(struct whole *w, const struct whole_observer *watch,
                              struct whole_report *found, struct buf *problem);

/* Prepares the broker.db at `path`, which need not exist, to be replaced by another file; its
 * broker must be stopped.  Asks SQLite to copy the WAL into the file, and then deletes the files
 * beside it that end in -wal, -shm and -journal, and the markers of damage, .broken and
 * .rebuilding.
 *
 * Returns 0 on success.  Returns EBUSY or ENOSPC, and deletes nothing, if the copying fails on a
 * lock or a full disk.  Other failures of the copying are ignored, so that a damaged file can be
 * replaced.  If a file cannot be deleted, the function deletes the others and returns the errno. */
MUST_USE int whole_remove_side_files(const char *path);
/* Copies the WAL into the broker.db at `path`, whose broker must be stopped, and lets SQLite delete
 * the WAL.  Returns OK only if no WAL is left, BUSY if another program has the file open, or an
 * error as whole_copy() does. */
MUST_USE enum err whole_settle_wal(const char *path, struct buf *problem);

#endif
