/* statistician.h - runs the statistics (history/store/statistics.h) on a thread of their own.
 *
 * The loop collects the batches that reach the disk, and hands them over once a second, or sooner
 * if there are many.  So a publish costs the loop one reference, and wakes no further thread.  If
 * the thread falls behind, the loop drops the batches, and the thread reads the log instead.
 *
 * The log holds each message until the statistics have committed it.  During a pause, only
 * `keep` waits for that.
 *
 * With `statistics = 0`, a file that exists is still opened, so that deletions reach it.
 *
 *     statistician.c   the thread, and the jobs that count
 *     warnings.c       tells of lowered limits and of damage
 *     querying.c       runs the slices of queries
 *     requests.c       lists and imports for clients
 *     deleted.c        takes part in deletions
 *     history.c        delays readiness until the peers' readings are here
 *     fetching.c       exchanges readings with the peers
 *     settling.c       lets packed writes leave the log
 *     filling.c        exchanges bare rows, also with version 0.3.0
 *
 * Call all functions on the loop's thread.  Those that take no options do nothing with the engine
 * `jetstream`. */
#ifndef SERVER_STATISTICS_STATISTICIAN_H
#define SERVER_STATISTICS_STATISTICIAN_H

#include "history/store/statistics.h"

struct background_work;
struct server;
struct statistics_query;

#define STATISTICS_FRAME "% " /* the text of each of their GROUP frames begins with this */

extern const struct layer_deletions history_deletions;

/* If broker.db is a backup that was copied by hand, moves its statistics into their own file.  Call
 * it before the store opens. */
MUST_USE enum err statistician_unpack_backup(struct server *s, struct buf *problem);
/* Call it when the store is open. */
MUST_USE enum err statistician_open(struct server *s, struct buf *problem);
void              statistician_apply_options(struct server *s);
/* Warns if the options lower a limit.  With `is_confirmed`, that takes effect without the wait. */
void statistician_review_limits(struct server *s, bool is_confirmed);
/* Ends the thread.  Call it once the server has closed, and before the reader's thread ends. */
void statistician_stop(struct server *s);
/* Counts the last batches, commits, and frees everything.  Call it after the store's thread has
 * ended. */
void statistician_close(struct server *s);

/* Call it once a second, but not from an effect.  `has_room` says that the disk has room for more
 * than the log. */
void statistician_tick(struct server *s, bool has_room, uint64_t free_bytes);
void statistician_on_batch(struct server *s, struct batch *batch, uint64_t lsn);
void statistician_on_frame(struct server *s, const struct addr *from, struct str text);

/* Decides whether server_history_problem() is over.  Call it after each turn of core. */
void statistician_review_history(struct server *s);
/* Returns all ids that the statistics know, borrowed for the turn. */
const struct ids *statistician_seen(const struct server *s);

/* These two compare with the versions in struct statistics_status, and are true without a file. */
bool statistician_has_noted(const struct server *s, uint64_t deletions_version);
bool statistician_has_erased(const struct server *s, uint64_t deletions_version);

/* Returns the messages that the statistics no longer need from the log, whatever crashes.  The
 * result is borrowed for the turn. */
const struct vector *statistician_finished(const struct server *s);
/* Has the statistics count what is stored, and commit before their time. */
void statistician_commit_soon(struct server *s);
/* Does the same because a lifetime or a limit is waiting.  During a pause, it ends the hold. */
void statistician_on_overdue_hold(struct server *s);

/* Runs one slice of the query, and then calls work->done().  The waiting batches are counted before
 * the first one.  At most 8 slices may be under way. */
void statistician_read(struct server *s, struct statistics_query *query, bool is_first,
                       struct background_work *work);

#endif
