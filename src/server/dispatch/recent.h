/* recent.h - a cache of the messages that the coordinator has just read for a work group.
 *
 * The coordinator reads a message from the log in order to grant it to a worker. If that worker is
 * connected to the coordinator's own broker, the message would have to be read a second time for
 * delivery. This cache saves the second read.
 *
 * The cache is a queue in log order: messages are added with rising lsn, and a lookup drops all
 * earlier messages. Any message may be missing, and the caller then reads it from the log. */
#ifndef SERVER_DISPATCH_RECENT_H
#define SERVER_DISPATCH_RECENT_H

#include "core/types/types.h"

enum {
    RECENT_MAX = 4096, /* messages of one group; beyond this, the oldest is dropped */
    /* blob bytes of all groups together; beyond this, nothing is added */
    RECENT_BYTES_MAX = 8 << 20,
};

/* The cache of one group. To make an empty cache, zero the struct and set `bytes`. */
struct recent {
    struct entry *ring;
    uint32_t      first, count, cap;
    size_t       *bytes; /* points to the count of blob bytes that the caches of all groups share */
    bool          is_used; /* a lookup has succeeded since the last recent_tick() */
};

/* Adds a copy of the struct `e`. The texts are not copied: they still point into e->blob, to which
 * the cache keeps a reference. The copy has an empty `origin`. The lsn of `e` must be higher than
 * all lsns in the cache. This is not checked, and recent_find() may miss a message that was added
 * out of order.
 *
 * A cache with RECENT_MAX messages first drops its oldest. Nothing is added if `e` has no blob, or
 * if the size of its whole blob would take *r->bytes above RECENT_BYTES_MAX. Consecutive messages
 * in the same blob count it only once. */
void recent_add(struct recent *r, const struct entry *e);
/* Drops all messages before `lsn`, and returns the message at `lsn`, which stays in the cache, or
 * NULL if that message is not cached. The result and its texts are borrowed until the next call of
 * any function for this cache. */
const struct entry *recent_find(struct recent *r, uint64_t lsn);
/* Empties the cache unless a lookup has succeeded since the previous tick. dispatch.c calls it
 * every 200 ms, so that a group whose workers are at other brokers pins no memory. */
void recent_tick(struct recent *r);
/* Empties the cache, frees its memory, and subtracts its blobs from *r->bytes. The cache remains
 * usable. Call it also before the struct is discarded. */
void recent_clear(struct recent *r);

#endif
