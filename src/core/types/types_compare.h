/* types_compare.h - how two brokers compare their records (core/gossip/compare.h says when and
 * why).
 *
 * One broker sends sums over intervals of keys.  The other answers with all of its rows in the
 * intervals that differ, and with a vector: these rows reflect every message up to there.  Rows of
 * deleted keys are neither summed nor sent; rows of keys that ended are, since they stay for good.
 *
 * What the receiver does with each interval that differs, in this order:
 *  - It drops a row of its own that is not in the answer though the vector covers its message: the
 *    sender saw that message, and then one that deleted the key.
 *  - It ignores a row of the answer if it has seen the message itself: the key was deleted here.
 *  - Of the remaining rows, the newest of each key counts.
 *
 * Once each of them has asked the other, both have the same rows. */
#ifndef CORE_TYPES_TYPES_COMPARE_H
#define CORE_TYPES_TYPES_COMPARE_H

#include "base/arena.h"
#include "core/types/types_record.h"

enum {
    RECORD_SUMS_MAX  = 64,        /* in one question */
    RECORD_SUM_ROWS  = 64,        /* that a sum is over */
    RECORD_ROWS_MAX  = 1024,      /* in one answer, */
    RECORD_SET_BYTES = 256 << 10, /* ... which ends behind the row that reaches so many */
    RECORD_MARKS_MAX = 32768,     /* of its vector: further streams count as not seen */
    RECORD_ROW_BYTES = 64,        /* about what a row takes beside its texts */
};

/* Over the keys behind the interval before, up to `upto`.  In the last one it may be empty: all
 * keys to the end. */
struct record_sum {
    struct str upto;
    uint64_t   sum; /* of the hashes of rows */
};
struct record_span {
    struct str after, upto; /* likewise */
};

/* What an answer says of its sender (core/newcomer.h). */
enum {
    RECORDS_WAITING = 1, /* it started empty, and may still lack records of the cluster */
    RECORDS_LOOKING = 2, /* it has not yet found all other brokers */
};

/* A question has sums; an answer the rest.  Borrowed, or a blob by record_set_copy(). */
struct record_set {
    struct str                after, upto; /* all that it speaks of: as a span */
    const struct record_sum  *sum;
    const struct record_span *span; /* that differ: all rows in them are here */
    const struct record      *row;  /* by key */
    const struct mark        *seen; /* what the rows reflect; none where no span differs */
    uint32_t                  sums, spans, rows, seens;
    uint8_t                   flags; /* of an answer: RECORDS_WAITING, RECORDS_LOOKING */
    bool                      ends;  /* a commit: all was compared, and the rows reflect `seen` */
};

/* One blob, with one reference. */
struct record_set *record_set_copy(const struct record_set *s);
/* By the limits above, with keys that rise and rows that lie in the spans. */
bool record_set_is_valid(const struct record_set *s);

bool record_span_has(const struct record_span *s, struct str key);
/* Does the vector of the set cover the message? */
bool record_set_has_seen(const struct record_set *s, struct mark m);
/* NULL: no row of this key. */
const struct record *record_set_find(const struct record_set *s, struct str key);
/* Does the set say that this row was deleted?  It lies in one of the spans. */
bool record_set_deletes(const struct record_set *s, const struct record *own);

/* ---- for the stores ---- */

/* The next row by key that is not deleted, also if its key ended.  False: there is none.  Borrowed
 * until the next call. */
typedef bool record_next(void *ctx, struct record *r);

/* The question about what comes behind `after`; a blob. */
struct record_set *record_set_ask(struct str after, record_next *next, void *ctx);
/* The answer without `seen`, in the arena.  `next` begins behind ask->after. */
struct record_set record_set_answer(const struct record_set *ask, record_next *next, void *ctx,
                                    struct arena *arena);

#endif
