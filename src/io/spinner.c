#include "io/spinner.h"

#include "io/clock.h"

enum { PENALTY_PER_SKIP = 16, PENALTY_MAX = SPINNER_SKIPS_MAX * PENALTY_PER_SKIP };

uint32_t
spinner_wait(struct spinner *s, uint32_t limit_us, bool (*has_event)(void *ctx), void *ctx)
{
    if (s->skips_left > 0) {
        s->skips_left--;
        return 0;
    }
    uint64_t began_us = mono_us_now(), spent_us = 0;
    while (spent_us < limit_us && !has_event(ctx))
        spent_us = mono_us_now() - began_us;
    if (spent_us < limit_us) {
        s->penalty = s->penalty * 7 / 8;
        return (uint32_t)spent_us;
    }
    uint32_t doubled = 2 * s->penalty + PENALTY_PER_SKIP;
    s->penalty       = doubled < PENALTY_MAX ? doubled : PENALTY_MAX;
    s->skips_left    = s->penalty / PENALTY_PER_SKIP;
    return limit_us;
}
