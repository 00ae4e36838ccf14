/* store_tally.h - writes the rows of many topics a few at a time, as part of the commits.
 *
 * For each topic, the table `topics` counts the messages that were stored and the messages that
 * retention has removed, up to the lsn meta.topics_lsn.  At startup, the store loads these counts.
 * It then adds to them the later messages of the log, and the later rows of the table `removals`,
 * which say what retention has removed.  The store has to bring `topics` up to date regularly, but
 * writing 25,000 rows in one transaction delays every publish by 50 ms.
 *
 * A *tally* is one pass over the table in ranges of RANGE_TOPICS ids, in which each commit writes
 * the next few ranges.  For each written range, a row of `meta`, such as topics_range/7, says how
 * far that range is up to date.  At startup, the store adds only the messages and removals beyond
 * that point.  Once all ranges are written, topics_lsn moves to where the tally began, and the
 * earlier removals are deleted:
 *
 *     lsn 1000   the tally begins; topics_lsn is 400
 *     lsn 1003   range 0 is written.  After a crash now, the store would count the messages of
 *                the topics in range 0 from lsn 1004 on, and those of other topics from 401 on
 *     lsn 1900   the last range is written; topics_lsn is 1000
 *
 * topics_write() ends a tally and deletes the ranges' rows in `meta`.  A broker calls it when it
 * stops, because an older release would count some messages twice in a file that still has those
 * rows.
 *
 * The functions that return an `enum err` return OK, or SQLite's error as FULL, BUSY, CORRUPT or
 * IO.  After an error inside a transaction, the caller rolls back and reloads the state in memory
 * with load_state(). */
#ifndef STORE_TOPICS_STORE_TALLY_H
#define STORE_TOPICS_STORE_TALLY_H

#include "store/store.h"

enum { RANGE_TOPICS = 128 }; /* part of the file format: the names in meta depend on it */

struct store;

/* How far the rows of some topics are up to date.  It is stored in `meta` as two varints. */
struct tally_point {
    /* The topics' rows count the messages up to and including this lsn. */
    uint64_t lsn;
    /* The first lsn of the log when the topics' rows were written.  They include the rows of
     * `removals` whose lsn is lower than this. */
    uint64_t front;
};

/* All zero means that no tally is running and no range is ahead of topics_lsn. */
struct tally {
    struct tally_point *range; /* indexed by the number of the range */
    uint32_t            range_count;
    bool                has_rows; /* `meta` has rows for ranges */
    bool                is_running;
    uint32_t            next, end; /* the ranges [next, end) remain to be written */
    struct tally_point  began;     /* the log when the tally began; topics_lsn moves to began.lsn */
};

/* Starts a tally, unless one is running, and returns true.  It writes nothing itself; tally_step()
 * does.  Returns false instead if no tally is running, at most 256 topics have changed, and there
 * are at most 16384 topic ids.  The caller can then simply use topics_write(). */
bool tally_begin(struct store *s);
/* Writes the next ranges, and completes the tally after the last one.  Call it inside the
 * transaction of a commit, after the commit's messages are counted.  `messages` is their number: a
 * step writes about 128 rows, and one more for every 4 messages.  Does nothing if no tally is
 * running, or if `messages` is 0. */
MUST_USE enum err tally_step(struct store *s, uint64_t messages);
/* Keeps the running tally, if there is one, from moving topics_lsn to `lsn` or beyond.  The
 * function changes memory only, and does not lower the point of any range.
 *
 * The store counts a digest-only message only when a peer supplies its content, which may be long
 * after its commit (damage/store_repair.c).  The caller then compares the message's `lsn` with the
 * lsn from tally_point_of() for its topic:
 * - If `lsn` is higher, call this function, so that the next startup still counts the message.  The
 *   tally may already have skipped the topic's range as unchanged.
 * - Otherwise the next startup will not count the message.  Do not call this function, but add the
 *   message to the count in the topic's row. */
void tally_stay_below(struct store *s, uint64_t lsn);
/* Ends any running tally, frees and zeroes the tally's state, and deletes the ranges' rows in
 * `meta`.  Call it in a transaction that has written all changed topics.  The caller then has to
 * move topics_lsn to the end of the log, as topics_write() does. */
MUST_USE enum err tally_forget(struct store *s);
/* Loads the ranges' rows in `meta` into the zeroed s->topics.tally, and skips damaged ones.  It
 * does not resume an interrupted tally.  Call it after the topics are loaded, and before their
 * messages and removals are counted. */
MUST_USE enum err tally_load(struct store *s);
/* Returns how far the row of the topic `id` is up to date; ids begin at 1.  The result's lsn is at
 * least topics_lsn.  Its `front` is 0 if the topic's range has no row in `meta`. */
struct tally_point tally_point_of(const struct store *s, uint32_t id);

#endif
