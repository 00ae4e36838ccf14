/* types_replaced.h - tells apart the two reasons why a broker has only the digest of a message.
 *
 * When the store erases a message (types_erased.h), it replaces the message by its digest (hash),
 * which keeps the batch verifiable.  A broker that has stored a message as replaced does not try to
 * get its content back.
 *
 * A digest-only message without that flag has lost its content by accident, for example because it
 * passed through an older release.  A peer may still have it in full, and the broker asks for
 * it. */
#ifndef CORE_TYPES_TYPES_REPLACED_H
#define CORE_TYPES_TYPES_REPLACED_H

#include "core/types/types.h"

/* A bit of msg.flags that says that a message was replaced.  It is set only together with
 * MSG_DIGEST_ONLY.  A peer understands this bit if it announces the capability CAN_LONG
 * (types_frame.h), which also stands for large messages.  Other peers receive the batch without the
 * bit.
 *
 * The functions below rely on MSG_DIGEST_ONLY being 1. */
enum { MSG_REPLACED = 2 };

/* Returns the number of digest-only messages in the batch, whether replaced or not. */
static inline uint32_t
batch_digest_count(const struct batch *b)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < b->count; i++)
        n += b->msg[i].flags & MSG_DIGEST_ONLY;
    return n;
}

/* Returns the number of digest-only messages that were not replaced, and that a peer may therefore
 * have in full. */
static inline uint32_t
batch_unreplaced_digest_count(const struct batch *b)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < b->count; i++)
        n += b->msg[i].flags == MSG_DIGEST_ONLY;
    return n;
}

/* Returns true if `b` is a better copy than `old` of the same batch.  It is better if it has fewer
 * digest-only messages, or equally many but more of them flagged as replaced.  The function
 * compares only these counts; the caller must make sure that both are copies of one batch. */
static inline bool
batch_improves(const struct batch *b, const struct batch *old)
{
    uint32_t has = batch_digest_count(b), had = batch_digest_count(old);
    return has < had ||
           (has == had && batch_unreplaced_digest_count(b) < batch_unreplaced_digest_count(old));
}

#endif
