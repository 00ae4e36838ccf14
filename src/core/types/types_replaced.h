/* types_replaced.h - messages that a newer one of their topic has replaced: where the operator
 * wants that, only their digests are kept, and nobody looks for more. */
#ifndef CORE_TYPES_TYPES_REPLACED_H
#define CORE_TYPES_TYPES_REPLACED_H

#include "core/types/types.h"

/* A flag of struct msg, beside MSG_DIGEST_ONLY.  Peers with CAN_LONG know it. */
enum { MSG_REPLACED = 2 };

/* How many of its messages are digests alone. */
static inline uint32_t
batch_digest_count(const struct batch *b)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < b->count; i++)
        n += b->msg[i].flags & MSG_DIGEST_ONLY;
    return n;
}

/* ... and were not replaced, so that some peer may have them whole. */
static inline uint32_t
batch_unreplaced_digest_count(const struct batch *b)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < b->count; i++)
        n += b->msg[i].flags == MSG_DIGEST_ONLY;
    return n;
}

/* Is it better than `old`, the same batch?  It has more text, or says that nobody has more. */
static inline bool
batch_improves(const struct batch *b, const struct batch *old)
{
    uint32_t has = batch_digest_count(b), had = batch_digest_count(old);
    return has < had ||
           (has == had && batch_unreplaced_digest_count(b) < batch_unreplaced_digest_count(old));
}

#endif
