/* anchors.h - tells when a message was published, on this broker's monotonic clock.
 *
 * The time in a message comes from its origin's wall clock, which may be wrong, and may be set at
 * any moment.  But while nobody sets that clock, the difference between two of its times is right.
 * So the origin notes an *anchor* for the first batch of a stream and for the first one after each
 * step of its clock: the batch's time, and the time of the monotonic clock.
 *
 *     seq  1   says 12:00:00   anchor: published at 20 s
 *     seq  7   says 12:00:05   so it was published at 25 s
 *     seq  8   says 09:00:00   anchor: published at 26 s
 *
 * Brokers send each other the *age* of each anchor, in AGES frames, and pass on those that are new
 * to them.  The receiver subtracts the age from its own monotonic clock.  The frame's way through
 * the network makes messages seem younger, never older.
 *
 * Anchors are kept in memory only.  A process that starts notes a *bound* for each stream on its
 * disk instead: an anchor which says only that the messages up to it had been published by then.
 * How much earlier that was, no clock but a wall clock can tell, since the machine may have been
 * off. */
#ifndef CORE_ANCHORS_H
#define CORE_ANCHORS_H

#include "core/types/types_frame.h"

enum {
    /* Without NTP, the monotonic clocks of two machines drift apart by about 0.2 s in this time. */
    ANCHOR_RENEWAL_MS = 3600000,
    ANCHOR_DRIFT_MS   = 400, /* the allowance for that drift */
    /* The loop reads the monotonic clock once for a whole turn, so the wall clock may seem to have
     * jumped ahead by this much.  Such a step needs no anchor, as it only makes messages younger.
     */
    ANCHOR_SLACK_MS = 100,
};

/* A zeroed struct is empty.  Beyond ANCHORS_MAX, the anchor with the lowest stamp is dropped.  All
 * brokers agree on that order, so a dropped anchor is never news again, and passing on ends. */
struct anchors {
    struct anchor *at; /* sorted by stream and seq; the ages are those at monotonic time 0 */
    uint32_t       count;
};

/* The time of one message according to the anchors, in milliseconds of the monotonic clock. */
struct anchored_time {
    int64_t ms;       /* it had been published by then; INT64_MAX if nothing is known */
    bool    is_exact; /* it was published then */
};

void anchors_fini(struct anchors *all);

/* Notes an anchor that has its age at the time `now`.  Returns true if the anchor is news. */
bool anchors_add(struct anchors *all, struct anchor anchor, struct mono now);
/* Returns true if a batch that this broker seals `now` needs an anchor. */
bool anchors_are_outdated(const struct anchors *all, const struct batch *batch, struct mono now);
/* Returns the anchor with this index, and with its age at the time `now`. */
struct anchor anchors_get(const struct anchors *all, uint32_t index, struct mono now);
/* `wall` is the time in the message. */
struct anchored_time anchors_date(const struct anchors *all, struct mark message, struct wall wall);

#endif
