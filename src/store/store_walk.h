/* store_walk.h - visits the messages of some topics in a range of time, in either direction.
 *
 * Times do not rise along the log: each broker has its own clock, messages arrive late, and clocks
 * are set back.  A binary search would therefore lose messages.  Instead, the index notes the
 * earliest and the latest time in each segment, and a walk skips the segments that lie outside its
 * range.  In the others, it reads only the rows of its topics.
 *
 * A walk takes many steps of a few milliseconds, each in a transaction of its own.  It reports no
 * gaps.  Call the functions on the reader's thread. */
#ifndef STORE_STORE_WALK_H
#define STORE_STORE_WALK_H

#include "store/store.h"

struct store_walk {
    /* The topics (`want`, `want_ctx` and `literal`), the messages to leave out (`have`), and the
     * end of the log (`lsn_last`). */
    struct read          read;
    const struct vector *upto;           /* if not NULL, only the messages that it covers */
    struct wall          since, until;   /* `until` is exclusive; INT64_MIN and INT64_MAX: any */
    size_t               body_bytes_max; /* a longer body is not read, and is visited as empty */
    bool                 is_backward;
    /* Entries get no origin, and are checked only against their digests, not their batches. */
    bool is_brief;
    /* The walk visits the end of the log, and then the newest message of each topic that has none
     * there.  It leaves out the others. */
    bool is_newest_only;
    /* The walk first checks whether the log has any wanted topic, unless it has thousands. */
    bool expects_no_topic;

    /* The lsns from `low` up to, but not including, `high` are still to be examined.  The first
     * step sets both if `high` is 0. */
    uint64_t low, high;
    /* With `is_newest_only`, the topics above this id are still to be looked at, for messages from
     * `newest_from` up to `newest_until`.  The latter is 0 if no topic is left. */
    uint64_t topic_id, newest_from, newest_until;
    bool     is_stopped;     /* the visitor has refused a message, which counts as not examined */
    uint64_t unreadable;     /* how many rows were damaged, or had only a digest */
    uint64_t unreadable_lsn; /* one such row of the last step, or 0 */
};

static inline bool
store_walk_is_complete(const struct store_walk *w)
{
    return w->low == w->high && w->newest_until == 0;
}

/* Gets a borrowed message.  Returns false to stop the walk before that message. */
typedef bool store_walk_visitor(void *ctx, const struct entry *e);

/* Takes one step.  Errors are those of store_read(). */
MUST_USE enum err store_walk_step(struct store_reader *r, struct store_walk *walk,
                                  store_walk_visitor *visit, void *ctx);

#endif
