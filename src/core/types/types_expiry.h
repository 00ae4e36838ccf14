/* types_expiry.h - messages that expire: from then on nobody gets them.
 *
 * A line among a message's headers says how many seconds it lasts from the time of its batch, which
 * is the clock of the broker that took it.  So all brokers judge alike, as far as their clocks
 * agree, whenever they get the message.  MQTT 5.0 calls this the message expiry interval. */
#ifndef CORE_TYPES_TYPES_EXPIRY_H
#define CORE_TYPES_TYPES_EXPIRY_H

#include "base/buf.h"
#include "core/types/types.h"

#define EXPIRY_HEADER "meta-message-expiry: "
#define EXPIRY_TIMES "must be a time from 1s to 36500d, in whole seconds, such as 10m"

enum { EXPIRY_LINE_BYTES = 40 };

/* As people write it.  False: it is not what EXPIRY_TIMES says. */
bool expiry_read(struct str text, uint32_t *seconds);
/* Append the line. */
void expiry_write(struct buf *headers, uint32_t seconds);
/* False: it never expires. */
bool expiry_find(struct str headers, uint32_t *seconds);
/* Append all headers but that line. */
void expiry_drop(struct buf *to, struct str headers);
/* When it expires.  INT64_MAX: never. */
struct wall entry_expires(const struct entry *e);

static inline bool
entry_is_expired(const struct entry *e, struct wall now)
{
    return e->headers.n > 0 && entry_expires(e).ms <= now.ms;
}

/* ... or was removed? */
static inline bool
entry_is_gone(const struct entry *e, struct wall now)
{
    return e->gap_to != 0 || entry_is_expired(e, now);
}

/* A gap as a client is told of it: without the expired messages at its end.  False: nothing is
 * left. */
static inline bool
entry_trim_gap(struct entry *gap)
{
    if (gap->gap_expired > gap->gap_to - gap->mark.seq)
        return false;
    gap->gap_to -= gap->gap_expired;
    return true;
}

/* The run of expired messages at a floor that rises over `gap`.  `below` is the run at the old
 * floor; it counts only if all of the gap had expired. */
static inline uint64_t
batch_expired_at_floor(const struct batch *gap, uint64_t below)
{
    return gap->gap_expired + (gap->gap_expired > gap->gap_last - gap->first ? below : 0);
}

#endif
