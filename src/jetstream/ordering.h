/* ordering.h - lets a work group with `ordered_by` get the jobs of one key in order.
 *
 * "door/7/open" and "door/7/close" share a key, but may lie in different streams, which know
 * nothing of each other.  Two rules restore their order:
 *
 *   - A publish waits until its connection's previous one with the same key is stored, and gets its
 *     time only then (publishing.c).  So every message that precedes "open" in its stream has an
 *     earlier time than "close".
 *   - The group's reader merges the streams by time.  Before it takes "close", it makes sure with a
 *     poll that it knows of everything that the other streams had stored by then (sessions.c).
 *
 * This file tells which publishes need the first rule.  All others pay for neither. */
#ifndef JETSTREAM_ORDERING_H
#define JETSTREAM_ORDERING_H

#include "base/buf.h"

struct server;

/* A zeroed struct is valid. */
struct js_ordering {
    struct buf groups;     /* the ids of the groups that need the rules */
    bool       is_current; /* the caller clears this when a group's record arrives */
};

/* Returns a key that the topic shares with all topics that any group orders together with it, or 0
 * if no ordered group reads the topic. */
uint64_t js_ordering_key(struct js_ordering *o, const struct server *s, struct str topic);

#endif
