/* durations.h - a histogram of durations, for Prometheus metrics.
 *
 * All histograms have the same buckets, with upper bounds from 50 microseconds to 5 seconds.  A
 * duration is counted in one bucket only, so the code that prints Prometheus's cumulative buckets
 * must add them up.  A zeroed struct is an empty histogram. */
#ifndef BASE_DURATIONS_H
#define BASE_DURATIONS_H

#include <stdint.h>

enum { DURATIONS_STEPS = 14 };

/* The inclusive upper bounds of the buckets in microseconds, in ascending order. */
extern const uint32_t durations_step_us[DURATIONS_STEPS];

struct durations {
    uint64_t count[DURATIONS_STEPS + 1]; /* the last bucket has no upper bound */
    uint64_t total_us;                   /* sum of all durations */
};

/* Counts `times` events that took `us` microseconds each.  The function takes no lock, so only one
 * thread may use a histogram at a time. */
void durations_add(struct durations *h, uint64_t us, uint64_t times);

#endif
