/* bundle.h - puts the statistics into a backup of broker.db, and takes them out again.
 *
 * A backup stays one SQLite file, which has the tables and the view of statistics.db beside its
 * own.  The two parts are copied one after the other.  They need not be of the same moment, because
 * the cursor says which messages the rows include.
 *
 * A function that fails writes the error message for the user to `problem`. */
#ifndef STORE_STATISTICS_BUNDLE_H
#define STORE_STATISTICS_BUNDLE_H

#include "base/buf.h"

#include <stdint.h>

/* Adds a snapshot of the file `statistics`, whose broker may be running, to the backup.  It does
 * nothing if the backup has statistics already.  After CORRUPT, the backup is as it was. */
MUST_USE enum err bundle_pack(const char *statistics, const char *backup, struct buf *problem);
/* Returns true if a damaged file beside `statistics` may have rows that this file lacks. */
bool bundle_may_lack_rows(const char *statistics);
/* Removes the statistics from the backup, if it has any.  With `is_wanted`, they first replace the
 * file `statistics`.  No broker may have either file open. */
MUST_USE enum err bundle_unpack(const char *backup, const char *statistics, bool is_wanted,
                                struct buf *problem);
/* Returns true if no broker has run on this broker.db since it was made as a copy. */
bool bundle_is_backup(const char *path);

struct bundle_report {
    bool     has_statistics;
    uint64_t series_count, row_count, faults;
};

/* Checks the rows in a statistics.db or in a backup, and with `checks_pages` also SQLite's pages.
 * Damage is no error: fault() gets a line for each of the first faults. */
MUST_USE enum err bundle_check(const char *path, bool                            checks_pages,
                               void (*fault)(void *ctx, const char *line), void *ctx,
                               struct bundle_report *found, struct buf *problem);

#endif
