/* stall.h - notices that the process has stood still, for example under SIGSTOP or in a paused VM.
 *
 * During a stall, the other brokers take this one for dead.  They elect a new coordinator, take
 * over its clients, and send their wills.  The process wakes up with its old picture of the
 * cluster, and must not act on that until it has had the time to hear from its peers.
 *
 * A process that keeps stalling may never have that time.  Its stalls are *chronic* if they follow
 * each other within STALL_CALM_MS, and add up to STALL_CHRONIC_MS without the first one.
 *
 * A process has one watch, which belongs to its engine.  The engine says when it is next due to
 * run, and calls stall_notice() whenever it does run.  All other modules only ask the watch. */
#ifndef BASE_STALL_H
#define BASE_STALL_H

#include "base/instant.h"

enum {
    STALL_MS          = 1000, /* a process that runs later than this has stalled */
    STALL_RECOVERY_MS = 3000, /* the time in which all peers hear of it again, and say so */
    STALL_CALM_MS     = 10000,
    STALL_CHRONIC_MS  = 3000,
};

struct stall_watch {
    struct mono ran_at;      /* the last call of stall_notice() */
    struct mono due;         /* when the process wants to run; the engine keeps this up to date */
    struct mono woke_at;     /* the end of the last stall */
    uint64_t    last_ms;     /* the length of that stall */
    uint64_t    repeated_ms; /* the sum of the stalls since the last calm, without the first */
};

/* Returns true if the process has not run for longer than STALL_MS.  It may merely have been idle
 * for a part of that time, but a peer's request may have timed out meanwhile. */
static inline bool
stall_is_possible(const struct stall_watch *w, struct mono now)
{
    return mono_since(now, w->ran_at) > STALL_MS;
}

/* Returns how long the process has stalled since the last call, or 0 if it has not. */
static inline uint64_t
stall_notice(struct stall_watch *w, struct mono now)
{
    uint64_t late_ms = mono_since(now, w->due);
    w->ran_at        = now;
    if (late_ms <= STALL_MS)
        return 0;
    w->repeated_ms = w->last_ms == 0 || mono_since(w->due, w->woke_at) >= STALL_CALM_MS
                         ? 0
                         : w->repeated_ms + late_ms;
    w->last_ms     = late_ms;
    w->due         = now;
    w->woke_at     = now;
    return late_ms;
}

/* Returns true during the recovery from a stall, and also before stall_notice() has found it. */
static inline bool
stall_is_recent(const struct stall_watch *w, struct mono now)
{
    return mono_since(now, w->due) > STALL_MS ||
           (w->last_ms > 0 && mono_since(now, w->woke_at) < STALL_RECOVERY_MS);
}

/* Input that the process has read at `read_at` may have waited through a stall, before or after
 * that read.  Returns how old it may then be, and otherwise 0. */
static inline uint64_t
stall_input_age_ms(const struct stall_watch *w, struct mono read_at, struct mono now)
{
    if (mono_since(now, w->due) > STALL_MS)
        return mono_since(now, mono_min(read_at, w->due));
    return mono_since(read_at, w->woke_at) > STALL_MS || w->last_ms == 0
               ? 0
               : mono_since(now, mono_min(read_at, (struct mono){w->woke_at.ms - w->last_ms}));
}

static inline bool
stall_is_chronic(const struct stall_watch *w, struct mono now)
{
    return w->repeated_ms >= STALL_CHRONIC_MS && mono_since(now, w->woke_at) < STALL_CALM_MS;
}

#endif
