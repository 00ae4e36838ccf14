/* erase_hold.c - keeps the messages that the statistics have not committed yet.
 *
 * They commit every five minutes, to spare the disk.  `keep` promises no time, so it waits for
 * that. A lifetime or a size limit makes the hold *overdue* instead, and the server asks for a
 * commit. */
#include "store/erase/eraser.h"

#include "core/types/types_statistics.h"
#include "core/types/vector.h"

enum { KEEP_BYTES_MAX = 8 << 20 }; /* a busy house publishes a fifth of this in five minutes */

static void
widen_span(struct lsn_span *span, uint64_t lsn)
{
    if (span->first == 0 || lsn < span->first)
        span->first = lsn;
    if (lsn > span->last)
        span->last = lsn;
}

static void
review_span(struct store *s, struct lsn_span span)
{
    for (uint64_t at = span.first > s->lsn_first ? span.first : s->lsn_first; at < span.last;
         at += RANGE_LSNS)
        eraser_review(s, at);
    eraser_review(s, span.last);
}

void
store_hold(struct store *s, uint64_t lsn)
{
    struct hold *hold = &s->eraser->hold;
    review_span(s, hold->due);
    *hold = (struct hold){.lsn = lsn};
}

bool
store_is_hold_overdue(const struct store *s)
{
    return s->eraser->hold.is_overdue || s->eraser->hold.keep_bytes >= KEEP_BYTES_MAX;
}

static bool
holds_lsn(const struct hold *hold, uint64_t lsn)
{
    return hold->lsn != 0 && lsn >= hold->lsn;
}

bool
eraser_blocks_retention(struct store *s, uint64_t lsn)
{
    bool is_held = holds_lsn(&s->eraser->hold, lsn);
    s->eraser->hold.is_overdue |= is_held;
    return is_held;
}

bool
erase_is_held(const struct store *s, const struct topic *topic, uint64_t lsn)
{
    const struct store_rules *rules = &s->eraser->rules;
    if (!holds_lsn(&s->eraser->hold, lsn) ||
        (str_starts(topics_name(topic), STR("$")) &&
         !str_starts(topics_name(topic), STR(INFLUX_TOPIC_PREFIX))))
        return false;
    const struct topic_rule *rule =
        rules->find ? rules->find(rules->ctx, topics_name(topic)) : NULL;
    return !rule || topic_rule_has_statistics(rule);
}

int64_t
erase_postpone(struct store *s, uint64_t lsn, int64_t end_ms)
{
    struct hold *hold = &s->eraser->hold;
    widen_span(&hold->due, lsn);
    if (end_ms > s->eraser->now.ms)
        return end_ms;
    hold->is_overdue = true;
    return AGENDA_WAITING;
}

/* ---- packed writes, which the statistics of all members need ---- */

void
store_settle_writes(struct store *s, struct vector settled)
{
    struct eraser *x = s->eraser;
    vector_fini(&x->settled);
    x->settled = settled;
    review_span(s, x->unsettled);
    x->unsettled = (struct lsn_span){0};
}

bool
store_has_unsettled_writes(const struct store *s)
{
    return s->eraser->unsettled.last > 0;
}

int64_t
erase_points_due(struct store *s, const struct entry *e)
{
    if (points_write_filter(e->topic, e->headers).n == 0)
        return AGENDA_NEVER;
    if (vector_has(&s->eraser->settled, e->mark))
        return AGENDA_NOW;
    widen_span(&s->eraser->unsettled, e->lsn);
    return AGENDA_WAITING;
}
