/* relayed.h - remembers the stretches of streams that MQTT subscribers got past a full disk.
 *
 * A broker that cannot store a batch relays its QoS 0 messages to the MQTT subscribers at once, and
 * fetches the batch when it has room again.  QoS 0 promises "at most once", so these subscribers
 * then skip the messages.  One range for each stream usually covers the whole time without room.
 *
 * The ranges are in memory only, because the disk takes nothing when they arise. */
#ifndef CORE_DELIVERY_RELAYED_H
#define CORE_DELIVERY_RELAYED_H

#include "core/types/types.h"

enum { RELAYED_RANGES_MAX = 512 }; /* a further range replaces the oldest one */

struct relayed_range {
    uint64_t stream, first, last;
};

/* A zeroed struct is empty. */
struct relayed {
    uint64_t             stamp; /* no message in a range has a higher one */
    uint32_t             count;
    struct relayed_range range[RELAYED_RANGES_MAX];
};

/* Adds a range, whose last message has this stamp.  Returns false if the range joins one that
 * reaches at least as far. */
bool relayed_add(struct relayed *r, struct relayed_range range, uint64_t stamp);
/* Takes one message out of its range, unless the list has no room for both parts. */
void relayed_remove(struct relayed *r, struct mark mark);
bool relayed_has(const struct relayed *r, struct mark mark, uint64_t stamp);

#endif
