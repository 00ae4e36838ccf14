/* summary.h - spans of time, and the sum of the readings in such a span. */
#ifndef SERIES_SUMMARY_H
#define SERIES_SUMMARY_H

#include <stdbool.h>
#include <stdint.h>

/* All times are milliseconds since 1970.  The statistics have a row for each step and each hour. */
#define STEP_MS INT64_C(300000)
#define HOUR_MS INT64_C(3600000)
#define DAY_MS INT64_C(86400000)
/* No reading is so far from 1970, and no sum with this time overflows. */
#define FAR_MS (4000000 * DAY_MS)

/* `until` is exclusive. */
struct span {
    int64_t from, until;
};
#define SPAN_ALL ((struct span){-FAR_MS, FAR_MS})
#define SPAN_NONE ((struct span){FAR_MS, -FAR_MS})

static inline int64_t
time_min(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static inline int64_t
time_max(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* Returns the number of the unit that contains `ms`.  Unit 0 begins with the year 1970. */
static inline int64_t
time_index(int64_t ms, int64_t unit_ms)
{
    return ms / unit_ms - (ms % unit_ms < 0);
}

static inline int64_t
time_floor(int64_t ms, int64_t unit_ms)
{
    return time_index(ms, unit_ms) * unit_ms;
}

static inline struct span
span_around(int64_t ms, int64_t unit_ms)
{
    return (struct span){time_floor(ms, unit_ms), time_floor(ms, unit_ms) + unit_ms};
}

static inline bool
span_is_empty(struct span s)
{
    return s.from >= s.until;
}

static inline bool
span_has(struct span s, int64_t ms)
{
    return ms >= s.from && ms < s.until;
}

static inline bool
span_includes(struct span s, struct span part)
{
    return s.from <= part.from && part.until <= s.until;
}

static inline struct span
span_common(struct span a, struct span b)
{
    return (struct span){time_max(a.from, b.from), time_min(a.until, b.until)};
}

static inline bool
span_meets(struct span a, struct span b)
{
    return !span_is_empty(span_common(a, b));
}

/* Returns the shortest span that includes both. */
static inline struct span
span_hull(struct span a, struct span b)
{
    if (span_is_empty(a) || span_is_empty(b))
        return span_is_empty(a) ? b : a;
    return (struct span){time_min(a.from, b.from), time_max(a.until, b.until)};
}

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
