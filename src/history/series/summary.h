/* summary.h - the sum of the readings in a span of time. */
#ifndef SERIES_SUMMARY_H
#define SERIES_SUMMARY_H

#include "base/span.h"

/* The statistics have a row for each step and each hour. */
#define STEP_MS INT64_C(300000)

/* A zeroed struct stands for no readings. */
struct summary {
    double   min, max, sum, last;
    int64_t  last_ms; /* the time of `last` */
    uint64_t count;
    int64_t  last_ns; /* within last_ms; the rows of the statistics do not keep it */
};

static inline struct summary
summary_of(double value, int64_t ms)
{
    return (struct summary){value, value, value, value, ms, 1, 0};
}

/* Of two readings with the same time, the one in `other` counts as the later one. */
static inline void
summary_merge(struct summary *s, const struct summary *other)
{
    bool is_new = s->count == 0;
    if (other->count == 0)
        return;
    if (is_new || other->min < s->min)
        s->min = other->min;
    if (is_new || other->max > s->max)
        s->max = other->max;
    if (is_new || other->last_ms > s->last_ms ||
        (other->last_ms == s->last_ms && other->last_ns >= s->last_ns)) {
        s->last    = other->last;
        s->last_ms = other->last_ms;
        s->last_ns = other->last_ns;
    }
    s->sum += other->sum;
    s->count += other->count;
}

/* Rounding errors of the sum must not carry the mean beyond the extremes. */
static inline double
summary_mean(const struct summary *s)
{
    double mean = s->sum / (double)s->count;
    if (mean < s->min)
        return s->min;
    return mean > s->max ? s->max : mean;
}

#endif
