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
#include "store/whole/whole.h"

#include <stdint.h>

/* Adds a snapshot of the file `statistics`, whose broker may be running, to the backup.  It does
 * nothing if the backup has statistics already.  After CORRUPT, the backup is as it was. */
MUST_USE enum err bundle_pack(const char *statistics, const char *backup, struct buf *problem);
/* Does the same without the readings, which saves about bundle_block_bytes(). */
MUST_USE enum err bundle_pack_rows(const char *statistics, const char *backup, struct buf *problem);
uint64_t          bundle_block_bytes(const char *statistics);
/* Returns true if a damaged file beside `statistics` may have rows that this file lacks. */
bool bundle_may_lack_rows(const char *statistics);
/* Removes the statistics from the backup, if it has any.  With `is_wanted`, they first replace the
 * file `statistics`.  No broker may have either file open. */
MUST_USE enum err bundle_unpack(const char *backup, const char *statistics, bool is_wanted,
                                struct buf *problem);
/* Returns true if no broker has run on this broker.db since it was made as a copy. */
bool bundle_is_backup(const char *path);
/* Returns true if SQLite finds damage in the pages of a backup's statistics. */
bool bundle_needs_mending(const char *backup);
/* Rewrites such a backup, so that only the blocks in these pages are damaged.  Use it on a copy.
 * Unreadable sums give ERR_CORRUPT, or with `may_omit` a backup without statistics. */
MUST_USE enum err bundle_mend(const char *backup, bool may_omit, struct buf *problem);

/* Each includes the checks before it. */
enum bundle_depth { BUNDLE_ROWS, BUNDLE_BLOCKS, BUNDLE_PAGES };

/* Checks a statistics.db, or the statistics in a backup.
 * Damage is no error: fault() gets a line for each of the first faults. */
MUST_USE enum err bundle_check(const char *path, enum bundle_depth               depth,
                               void (*fault)(void *ctx, const char *line), void *ctx,
                               struct bundle_report *found, struct buf *problem);

#endif
