/* store_tally.h - writes the rows of many topics a few at a time, as part of the commits.
 *
 * The table `topics` holds each topic's counts up to the lsn meta.topics_lsn.  A start adds the
 * later messages, and the later rows of `removals`, which say what retention has removed.  The
 * store has to bring the table up to date regularly, but writing 25,000 rows in one transaction
 * delays every publish by 50 ms.
 *
 * A *tally* is one pass over the table in ranges of RANGE_TOPICS ids, in which each commit writes
 * the next few ranges.  For each written range, a row of `meta`, such as topics_range/7, says how
 * far that range is up to date, and a start adds only the messages and removals beyond that point.
 * Once all ranges are written, topics_lsn moves to where the tally began, and the earlier removals
 * are deleted:
 *
 *     lsn 1000   the tally begins; topics_lsn is 400
 *     lsn 1003   range 0 is written: a start counts its messages from 1004 on, and others from 401
 *     lsn 1900   the last range is written; topics_lsn is 1000
 *
 * topics_write() ends a tally and deletes the ranges' rows in `meta`.  A broker calls it when it
 * stops, because an older release would count some messages twice in a file that still has those
 * rows. */
#ifndef STORE_TOPICS_STORE_TALLY_H
#define STORE_TOPICS_STORE_TALLY_H

#include "store/store.h"

enum { RANGE_TOPICS = 128 }; /* part of the file format: the names in meta depend on it */

struct store;

/* How far the rows of some topics are up to date.  It is stored in `meta` as two varints. */
struct tally_point {
    uint64_t lsn;   /* the rows count the messages up to this lsn */
    uint64_t front; /* and the removals below this lsn, which was the log's first at the time */
};

/* All zero means that no tally is running and no range is ahead of topics_lsn. */
struct tally {
    struct tally_point *range; /* indexed by the number of the range */
    uint32_t            range_count;
    bool                has_rows; /* `meta` has rows for ranges */
    bool                is_running;
    uint32_t            next, end; /* the ranges [next, end) remain to be written */
    struct tally_point  began;
};

/* Starts a tally, unless one is running, and returns true.  Returns false instead if there is so
 * little to write that the caller can simply use topics_write(). */
bool tally_begin(struct store *s);
/* Writes the next ranges if a tally is running.  Call it inside the transaction of a commit.
 * `messages` is the number of messages in that commit; a larger commit writes more ranges. */
MUST_USE enum err tally_step(struct store *s, uint64_t messages);
/* Keeps the running tally from moving topics_lsn to `lsn` or beyond.  Call it when the message at
 * `lsn` is counted late, because the tally may already have passed its topic's range. */
void tally_stay_below(struct store *s, uint64_t lsn);
/* Ends the tally and deletes the ranges' rows in `meta`.  Call it in a transaction that has written
 * all changed topics. */
MUST_USE enum err tally_forget(struct store *s);
/* Loads the ranges' rows.  Call it after the topics are loaded, and before their messages and
 * removals are counted. */
MUST_USE enum err tally_load(struct store *s);
/* Returns how far the row of the topic with this id is up to date. */
struct tally_point tally_point_of(const struct store *s, uint32_t id);

#endif
