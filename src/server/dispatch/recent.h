/* recent.h - messages that the coordinator has just read for a work group, in the order of the log.
 *
 * The coordinator reads a message to hand it out.  If a worker of its own broker gets the message,
 * it is taken from here and not read again.  Any message may be missing: then the caller reads it
 * from the log. */
#ifndef SERVER_DISPATCH_RECENT_H
#define SERVER_DISPATCH_RECENT_H

#include "core/types/types.h"

enum {
    RECENT_MAX       = 4096,    /* messages of a group; then the oldest is dropped */
    RECENT_BYTES_MAX = 8 << 20, /* of the blobs that all groups keep; then nothing is added */
};

/* All zero but for `bytes`: it is empty. */
struct recent {
    struct entry *ring;
    uint32_t      first, count, cap;
    size_t       *bytes;   /* of all groups together */
    bool          is_used; /* since recent_tick() */
};

/* It keeps the blob of `e`, whose lsn is above all before.  The origin is not kept. */
void recent_add(struct recent *r, const struct entry *e);
/* The message at this lsn, borrowed until the next call; all before it are dropped.  NULL: it is
 * not here. */
const struct entry *recent_find(struct recent *r, uint64_t lsn);
/* Now and then: drops everything unless a message was found since the last time. */
void recent_tick(struct recent *r);
void recent_clear(struct recent *r);

#endif
