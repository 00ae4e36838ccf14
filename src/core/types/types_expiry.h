/* types_expiry.h - messages that expire, after which no subscriber receives them.
 *
 * MQTT 5.0 calls this the Message Expiry Interval (MQTT-3.3.2-5).  A header line such as
 * "meta-message-expiry: 600" gives the lifetime of a message in seconds.  The lifetime counts from
 * the wall-clock time in the message's batch, which was set by the broker that accepted the
 * message.  So all brokers agree on the moment of expiry, as far as their clocks agree, no matter
 * when the message reaches them. */
#ifndef CORE_TYPES_TYPES_EXPIRY_H
#define CORE_TYPES_TYPES_EXPIRY_H

#include "base/buf.h"
#include "core/types/types.h"

#define EXPIRY_HEADER "meta-message-expiry: "
#define EXPIRY_TIMES "must be a time from 1s to 36500d, in whole seconds, such as 10m"

enum { EXPIRY_LINE_BYTES = 40 }; /* enough room for the header line */

/* Parses a lifetime as users write it, such as "10m", into *seconds.  Returns false if the text
 * breaks the rule in EXPIRY_TIMES. */
bool expiry_read(struct str text, uint32_t *seconds);
/* Appends the expiry line to `headers`, which must be able to grow by EXPIRY_LINE_BYTES. */
void expiry_write(struct buf *headers, uint32_t seconds);
/* Sets *seconds to the lifetime in the message's headers.  Returns false if they have no valid
 * expiry line, which means that the message never expires. */
bool expiry_find(struct str headers, uint32_t *seconds);
/* Appends all lines of `headers` except the expiry line to `to`. */
void expiry_drop(struct buf *to, struct str headers);
/* Returns the wall-clock time at which the message expires, or INT64_MAX if it never does. */
struct wall entry_expires(const struct entry *e);

/* Returns true if the message has expired at the time `now`. */
static inline bool
entry_is_expired(const struct entry *e, struct wall now)
{
    return e->headers.n > 0 && entry_expires(e).ms <= now.ms;
}

/* Returns true if the entry has no message to deliver, because it is a gap or has expired. */
static inline bool
entry_is_gone(const struct entry *e, struct wall now)
{
    return e->gap_to != 0 || entry_is_expired(e, now);
}

/* Shortens a gap before a client is told of it, by removing the expired messages at its end: the
 * client would not have received those anyway.  Returns false, and leaves the entry unchanged, if
 * all messages of the gap had expired; the client is then told nothing. */
static inline bool
entry_trim_gap(struct entry *gap)
{
    if (gap->gap_expired > gap->gap_to - gap->mark.seq)
        return false;
    gap->gap_to -= gap->gap_expired;
    return true;
}

/* Returns how many consecutive messages up to a stream's floor had expired, after the floor has
 * risen to the end of `gap`.  `below` is that number for the old floor.  It is added only if every
 * message of the gap had expired, since otherwise the series is broken. */
static inline uint64_t
batch_expired_at_floor(const struct batch *gap, uint64_t below)
{
    return gap->gap_expired + (gap->gap_expired > gap->gap_last - gap->first ? below : 0);
}

#endif
