/* span.h - spans of time.  All times are milliseconds since 1970. */
#ifndef BASE_SPAN_H
#define BASE_SPAN_H

#include <stdint.h>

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

#endif
