#include "history/series/doubts.h"

#include <math.h>

#define TOLERANCE 0.01
enum { HELD_PACES = 10, PACE_GAPS_MIN = 10 };

enum counter_kind
doubts_find_counter(const struct course *c)
{
    double a = c->whole.increase, b = c->likely_increase;
    return fabs(a - b) > TOLERANCE * fmax(fabs(a), fabs(b)) ? c->likely_counter
                                                            : COUNTER_UNDECLARED;
}

static int
count_bits(int64_t ms)
{
    return 64 - __builtin_clzll((uint64_t)ms | 1);
}

/* The pace is the first power of two above nine tenths of the gaps between readings.  A median
 * would be too short for a switch, whose readings come in pairs. */
static int64_t
find_usual_hold_ms_max(const struct course *c)
{
    uint64_t by_bits[65] = {0}, count = 0;
    int      bits = 0;
    for (uint32_t i = 0; i < c->hold_count; i++) {
        const struct hold *h = &c->hold[i];
        if (h->gap_count > 0)
            by_bits[count_bits((h->at.last_ms - h->at.first_ms) / h->gap_count)] += h->gap_count;
        if (i > 0)
            by_bits[count_bits(h->at.first_ms - h[-1].at.last_ms)]++;
        count += h->gap_count + (i > 0);
    }
    for (uint64_t passed = 0; passed * 10 < count * 9;)
        passed += by_bits[++bits];
    return time_max((int64_t)HELD_PACES << bits, count < PACE_GAPS_MIN ? DAY_MS : HOUR_MS);
}

int64_t
doubts_find_held_ms(const struct courses *set, const struct course *c)
{
    if (c->stale_after_ms > 0)
        return 0;
    const struct span range    = {set->range.from, time_min(set->range.until, set->now_ms)};
    int64_t           usual_ms = find_usual_hold_ms_max(c), longest_ms = 0;
    double            area = 0; /* of the holds that are longer */
    for (uint32_t i = 0; i < c->hold_count; i++) {
        const struct hold *h = &c->hold[i];
        const struct span  held =
            course_held_times(c, h, i + 1 < c->hold_count ? h[1].at.first_ms : range.until);
        const struct span within = span_common(held, range);
        if (!span_is_empty(within) && held.until - held.from > usual_ms && h->last != 0) {
            area += fabs(h->last) * (double)(within.until - within.from);
            longest_ms = time_max(longest_ms, held.until - held.from);
        }
        if (h->longest_ms > usual_ms && span_has(range, h->at.first_ms)) {
            area += fabs(h->longest_value) * h->longest_ms;
            longest_ms = time_max(longest_ms, h->longest_ms);
        }
    }
    return area > TOLERANCE * fabs(c->whole.area) ? longest_ms : 0;
}
