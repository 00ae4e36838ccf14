/* stall.h - notices that the process has stood still, for example under SIGSTOP or in a paused VM.
 *
 * The other brokers may have elected a new coordinator during such a stall.  The old coordinator
 * still holds its token when it wakes up, and would hand out jobs and publish delayed messages that
 * its successor has dealt with.  So it pauses until it has had the time to hear from its peers. */
#ifndef SERVER_DISPATCH_STALL_H
#define SERVER_DISPATCH_STALL_H

#include "base/instant.h"

enum {
    STALL_MS       = 2000, /* a gap of this length between two turns is a stall */
    STALL_PAUSE_MS = 2000,
};

/* To begin with, and after a time in which no turns were due, set `turn_at` to the present. */
struct stall_watch {
    struct mono turn_at, paused_until;
};

/* Returns true during the pause after a stall, and also before the turn that would begin it. */
static inline bool
stall_is_recent(const struct stall_watch *w, struct mono now)
{
    return mono_since(now, w->turn_at) >= STALL_MS || !mono_reached(now, w->paused_until);
}

/* Call it in each turn. */
static inline void
stall_on_turn(struct stall_watch *w, struct mono now)
{
    if (mono_since(now, w->turn_at) >= STALL_MS)
        w->paused_until = mono_after(now, STALL_PAUSE_MS);
    w->turn_at = now;
}

#endif
