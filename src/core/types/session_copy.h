/* session_copy.h - decides which of two copies of an MQTT session is the better one.
 *
 * After crashes and network cuts, several brokers may each have a state of one client's session:
 * the session itself, the remains of a handover, a QoS 2 replica, a record, or a row from a backup.
 * A broker meets these copies in any order.  session_copy_compare() is a total order, so the broker
 * ends with the same copy whichever arrives first.  Core uses it for the answers to a TAKE, and
 * MQTT for the best answer against the local session, and for records against the local session. */
#ifndef CORE_TYPES_SESSION_COPY_H
#define CORE_TYPES_SESSION_COPY_H

#include "core/types/types_take.h"

/* After a session has moved, the other brokers keep their lent copies and replicas for this long,
 * in case the new broker dies before it has made copies of its own. */
enum { SESSION_COPY_KEEP_MS = 60000 };

/* The members are compared in this order. */
struct session_copy {
    /* A session that its broker still maintains beats a lent copy or a replica, whose session may
     * have ended.  Such a session also beats a denial, because its broker has agreed to the
     * handover. */
    enum handover_kind kind;
    uint64_t           stamp; /* the Lamport time of the client's latest connection */
    /* The highest Lamport time in the log of the broker when it made the copy.  This tells two
     * states of the same connection apart, such as a backup and a later replica. */
    uint64_t progress;
};

static inline struct session_copy
session_copy_of(const struct handover *h)
{
    return (struct session_copy){h->kind, h->stamp, h->seen_stamp};
}

/* Returns a number above 0 if `a` is the better copy, below 0 if `b` is, and 0 if they are equal.
 */
static inline int
session_copy_compare(struct session_copy a, struct session_copy b)
{
    static const int rank[HANDOVER_KIND_COUNT] = {
        [HANDOVER_LENT] = 1, [HANDOVER_DENIED] = 2, [HANDOVER_SESSION] = 3, [HANDOVER_NEWER] = 4};
    if (a.kind != b.kind)
        return rank[a.kind] - rank[b.kind];
    if (a.stamp != b.stamp)
        return a.stamp > b.stamp ? 1 : -1;
    return (a.progress > b.progress) - (a.progress < b.progress);
}

#endif
