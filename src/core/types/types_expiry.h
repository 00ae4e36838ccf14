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
/* The rule for a lifetime, as the end of an error message. */
#define EXPIRY_TIMES "must be a time from 1s to 36500d, in whole seconds, such as 10m"

enum { EXPIRY_LINE_BYTES = 40 }; /* enough room for the header line */
enum { LIFETIME_MS_MIN = 1000 }; /* a message that arrives sooner has not expired on its way */

/* Parses a lifetime as users write it, such as "10m", into *seconds.  Returns false, and leaves
 * *seconds unchanged, if the text breaks the rule in EXPIRY_TIMES. */
bool expiry_read(struct str text, uint32_t *seconds);
/* Appends the expiry line, including its final '\n', to `headers`.  The buffer must be empty or end
 * with '\n', and must be able to grow by EXPIRY_LINE_BYTES.  Any value of `seconds` is allowed.
 * The function does not replace an existing expiry line; expiry_drop() removes that. */
void expiry_write(struct buf *headers, uint32_t seconds);
/* Sets *seconds to the lifetime in the first valid expiry line of a message's headers.  Any decimal
 * number from 0 to UINT32_MAX is valid there.  Returns false, and leaves *seconds unchanged, if
 * there is no such line, which means that the message never expires. */
bool expiry_find(struct str headers, uint32_t *seconds);
/* Appends all lines of `headers` except expiry lines to `to`, which must be able to grow by
 * headers.n bytes.  `headers` must not point into `to`. */
void expiry_drop(struct buf *to, struct str headers);
/* Returns the wall-clock time at which the message expires, or INT64_MAX if it never does. */
struct wall entry_expires(const struct entry *e);

/* Returns true if entry_expires() is at or before `now`.  It is false for a gap, which has no
 * headers. */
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

/* Shortens a gap before a client is told of it, by removing the `gap_expired` messages at its end:
 * the client would not have received those anyway.  Returns true if part of the gap remains.
 * Returns false, and leaves the entry unchanged, if all messages of the gap had expired; the client
 * is then told nothing.  The entry must be a gap.  Call the function only once for it, since
 * `gap_expired` is not reset. */
static inline bool
entry_trim_gap(struct entry *gap)
{
    if (gap->gap_expired > gap->gap_to - gap->mark.seq)
        return false;
    gap->gap_to -= gap->gap_expired;
    return true;
}

/* For each stream, a broker counts how many of the last messages up to the floor, without a break,
 * had already expired when retention removed them.  This function returns the new count when a gap
 * raises the floor.  `gap` is the batch that stands for the gap, and begins just above the old
 * floor.  `below` is the count at the old floor.
 *
 * The result is gap->gap_expired, plus `below` if every message of the gap had expired.  For
 * example, with `below` = 3, a gap of 10 messages gives 13 if all had expired, and 4 if only its
 * last 4 had. */
static inline uint64_t
batch_expired_at_floor(const struct batch *gap, uint64_t below)
{
    return gap->gap_expired + (gap->gap_expired > gap->gap_last - gap->first ? below : 0);
}

#endif
