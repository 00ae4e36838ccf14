/* overdue.h - remembers the streams for whose next message a take has waited in vain.
 *
 * A session's position may name a message that was lost with a disk.  Each take of that session
 * would wait the full TAKE_STORE_MS for it, and a client with a shorter timeout could never
 * connect. So the wait counts from the first take that missed the message, even if its client gave
 * up. */
#ifndef CORE_TAKEOVER_OVERDUE_H
#define CORE_TAKEOVER_OVERDUE_H

#include "core/log/journal.h"

enum { OVERDUE_MAX = 16 };

/* A ring of the last waits.  Zeroed memory is an empty ring. */
struct overdue {
    struct overdue_wait {
        struct mark visible; /* how far this disk had the stream when the wait began */
        struct mono until;
    } wait[OVERDUE_MAX];
    uint32_t next;
};

/* Notes that a take misses a message of `stream`.  Returns true if waiting is pointless: the stream
 * has not advanced for `wait_ms` since it was first missed, and no peer is known to have more. */
bool overdue_note(struct overdue *o, const struct journal *j, uint64_t stream, struct mono now,
                  uint64_t wait_ms);

#endif
