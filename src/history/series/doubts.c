#include "history/series/doubts.h"

#include "base/mem.h"

#include <math.h>

#define TOLERANCE 0.01
enum { HELD_PACES = 10, PACE_GAPS_MIN = 10, GAUGE_RANGE_DROPS = 10, GAUGE_ADVANCE_DROPS = 100 };

enum counter_kind
doubts_find_counter(const struct course *c)
{
    double a = c->whole.increase, b = c->likely_increase;
    return fabs(a - b) > TOLERANCE * fmax(fabs(a), fabs(b)) ? c->likely_counter
                                                            : COUNTER_UNDECLARED;
}

/* A clock is the topic's `time-field`, or shows the time of its reading, in any usual unit. */
static bool
is_clock(const struct courses *set, const struct course *c)
{
    const struct meter_run *run  = &c->runs.at[c->runs.count - 1];
    const struct str        path = reading_rules_find(set->rules, c->topic).time_field;
    for (int power = 3; power >= -6; power -= 3)
        if (run->at.last_ms > DAY_MS &&
            fabs(run->last * pow(10, power) - (double)run->at.last_ms) < DAY_MS)
            return true;
    return set->field && path.n > 0 && str_eq(path, set->field[c->field]);
}

/* A gauge falls repeatedly, and its deepest drop is comparable to its range and to the advance.  A
 * meter's noise is far smaller than one of these, and its dropouts and restarts do not count. */
static bool
is_gauge(const struct course *c)
{
    struct meter_verdict   *verdict    = meter_judge(&c->runs);
    const struct meter_run *previous   = NULL;
    uint32_t                fall_count = 0;
    double                  before = 0, low = 0, peak = 0, drop = 0, range = 0;
    for (uint32_t i = 0; i < 2 * c->runs.count; i++) {
        const struct meter_run *run   = &c->runs.at[i / 2];
        double                  value = i % 2 ? run->last : run->first;
        if (verdict[i / 2].change == CHANGE_DETOUR || value == 0)
            continue;
        if (!previous || previous->device != run->device ||
            (value < before / 2 && c->likely_counter != COUNTER_NET))
            before = low = peak = value;
        fall_count += value < before;
        low      = fmin(low, value);
        peak     = fmax(peak, value);
        drop     = fmax(drop, peak - value);
        range    = fmax(range, peak - low);
        before   = value;
        previous = run;
    }
    mem_free(verdict);
    return (fall_count >= 2 || c->likely_counter == COUNTER_NET) &&
           range <= GAUGE_RANGE_DROPS * drop && c->left_out_increase <= GAUGE_ADVANCE_DROPS * drop;
}

bool
doubts_is_like_counter(const struct courses *set, const struct course *c)
{
    return !is_clock(set, c) && (c->counter != COUNTER_UNDECLARED ||
                                 c->likely_counter == COUNTER_RESTARTING || !is_gauge(c));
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
