/* store_tally.h - writes the rows of many topics a few at a time, with the commits.
 *
 * To write 25,000 rows in one transaction holds every publish up for 50 ms.  A *tally* takes the
 * ids in ranges of RANGE_TOPICS instead, and each commit writes the next ranges.  A row of meta,
 * such as topics_range/7, then says up to which point the rows of that range are written.  A start
 * adds only the messages and removals beyond that point.  Once all ranges are written, topics_lsn
 * moves to where the tally began, and the removals before that are deleted:
 *
 *     lsn 1000   the tally begins; topics_lsn is 400
 *     lsn 1003   range 0 is written: a start counts its messages from 1004 on, and others from 401
 *     lsn 1900   the last range is written; topics_lsn is 1000
 *
 * topics_write() ends a tally, and deletes the ranges' rows of meta; a broker calls it when it
 * stops.  An older release would count some messages twice in a file that still has them. */
#ifndef STORE_TOPICS_STORE_TALLY_H
#define STORE_TOPICS_STORE_TALLY_H

#include "store/store.h"

enum { RANGE_TOPICS = 128 }; /* part of the format: names in meta depend on it */

struct store;

/* How far rows of topics are written; in meta, two varints. */
struct tally_point {
    uint64_t lsn;   /* they count the messages up to here */
    uint64_t front; /* ... and the rows of removals below this; it was lsn_first then */
};

/* All zero: none runs, and no range is ahead. */
struct tally {
    struct tally_point *range; /* by number */
    uint32_t            range_count;
    bool                has_rows; /* in meta */
    bool                is_running;
    uint32_t            next, end; /* numbers of ranges */
    struct tally_point  began;
};

/* True: a tally runs now.  False: there is so little to do that topics_write() takes no time. */
bool tally_begin(struct store *s);
/* Writes the next ranges, if a tally runs; in the transaction of a commit with so many messages. */
MUST_USE enum err tally_step(struct store *s, uint64_t messages);
/* The message at this lsn was counted only now, perhaps for a range that the tally has passed. */
void tally_stay_below(struct store *s, uint64_t lsn);
/* All rows were written in this transaction. */
MUST_USE enum err tally_forget(struct store *s);
/* Call it after the topics are loaded, and before their messages and removals are. */
MUST_USE enum err tally_load(struct store *s);
/* How far the row of this topic has got. */
struct tally_point tally_point_of(const struct store *s, uint32_t id);

#endif
