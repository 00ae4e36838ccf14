#include "automation/alarms/uptime.h"

#include "base/text.h"

/* At a start, the length of a silence comes from the clocks of two brokers, which may be wrong.  So
 * each device gets this long to report. */
enum { START_GRACE_MS = 10000 };

static int64_t
length_of(struct span s)
{
    return s.until - s.from;
}

void
uptime_add(struct uptime *u, struct span latest)
{
    /* Spans that begin in the future come from a clock that was wrong. */
    for (; u->count > 0 && u->span[u->count - 1].until >= latest.from; u->count--)
        if (u->span[u->count - 1].from < latest.from)
            latest.from = u->span[u->count - 1].from;
    if (u->count == UPTIME_SPANS_MAX) {
        uint32_t shortest = 0;
        for (uint32_t i = 1; i < u->count; i++)
            shortest = length_of(u->span[i]) < length_of(u->span[shortest]) ? i : shortest;
        memmove(u->span + shortest, u->span + shortest + 1,
                (--u->count - shortest) * sizeof latest);
    }
    u->span[u->count++] = latest;
}

uint64_t
uptime_left_ms(const struct uptime *u, int64_t from_ms, uint64_t length_ms)
{
    uint64_t sum_ms = 0, grace_ms = length_ms < START_GRACE_MS ? length_ms : START_GRACE_MS;
    for (const struct span *s = u->span; s < u->span + u->count; s++)
        if (s->until > from_ms)
            sum_ms += (uint64_t)(s->until - (s->from > from_ms ? s->from : from_ms));
    return sum_ms < length_ms - grace_ms ? length_ms - sum_ms : grace_ms;
}

void
uptime_read(struct uptime *u, struct str lines)
{
    u->count = 0;
    for (struct str line; text_next_line(&lines, &line);) {
        struct str times = str_cut(line, strlen("up "), line.n);
        size_t     blank = str_index(times, ' ');
        uint64_t   from, until;
        if (str_starts(line, STR("up ")) && str_to_u64(str_cut(times, 0, blank), &from) &&
            str_to_u64(str_cut(times, blank + 1, times.n), &until) && from <= until &&
            until <= INT64_MAX / 2)
            uptime_add(u, (struct span){(int64_t)from, (int64_t)until});
    }
}

void
uptime_write(const struct uptime *u, struct buf *lines)
{
    for (const struct span *s = u->span; s < u->span + u->count; s++)
        buf_sayf(lines, "up %lld %lld\n", (long long)s->from, (long long)s->until);
}
