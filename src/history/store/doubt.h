/* doubt.h - tells how much of the wall clock's time is not known to have passed.
 *
 * A time server that says 2046 for eight seconds must not make all rows 20 years old.  But a
 * machine that was first started with the date of its disk image makes a similar step, and has to
 * remove its rows in time all the same.
 *
 * So each step forward adds to the *doubt*, each step back takes from it, and ages count from the
 * wall clock minus the doubt.  A doubt ends when it has lasted for as long as rows are kept.  All
 * rows from before the step are then old enough, whichever clock was right. */
#ifndef STORE_STATISTICS_DOUBT_H
#define STORE_STATISTICS_DOUBT_H

#include "history/series/summary.h"

/* A zeroed struct trusts the clock. */
struct doubt {
    int64_t ms;
    int64_t lasting_ms, lasted_ms; /* this much of `ms` has been there for this long */
};

/* Notes that `passed_ms` have really passed, and that the clock has then made a step. */
static inline void
doubt_advance(struct doubt *d, int64_t passed_ms, int64_t step_ms, int64_t keep_ms)
{
    d->lasted_ms += passed_ms;
    if (d->lasted_ms >= keep_ms) {
        d->ms -= d->lasting_ms;
        d->lasting_ms = 0;
    }
    d->ms         = time_max(0, time_min(d->ms + step_ms, FAR_MS / 2));
    d->lasting_ms = time_min(d->lasting_ms, d->ms);
    if (d->lasting_ms < HOUR_MS) /* too little to wait for */
        *d = (struct doubt){.ms = d->ms, .lasting_ms = d->ms};
}

#endif
