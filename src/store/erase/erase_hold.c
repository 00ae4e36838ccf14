/* erase_hold.c - keeps the messages that the statistics have not committed yet.
 *
 * They commit every five minutes, to spare the disk.  `keep` promises no time, so it waits for
 * that. A lifetime or a size limit makes the hold *overdue* instead, and the server asks for a
 * commit. */
#include "store/erase/eraser.h"

#include "core/types/types_statistics.h"

enum { KEEP_BYTES_MAX = 8 << 20 }; /* a busy house publishes a fifth of this in five minutes */

void
store_hold(struct store *s, uint64_t lsn)
{
    struct hold *hold = &s->eraser->hold;
    for (uint64_t at = hold->first_due_lsn; at < hold->last_due_lsn; at += RANGE_LSNS)
        eraser_review(s, at);
    eraser_review(s, hold->last_due_lsn);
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
    if (!holds_lsn(&s->eraser->hold, lsn) || str_starts(topics_name(topic), STR("$")))
        return false;
    const struct topic_rule *rule =
        rules->find ? rules->find(rules->ctx, topics_name(topic)) : NULL;
    return !rule || topic_rule_has_statistics(rule);
}

int64_t
erase_postpone(struct store *s, uint64_t lsn, int64_t end_ms)
{
    struct hold *hold = &s->eraser->hold;
    if (hold->first_due_lsn == 0 || lsn < hold->first_due_lsn)
        hold->first_due_lsn = lsn;
    if (lsn > hold->last_due_lsn)
        hold->last_due_lsn = lsn;
    if (end_ms > s->eraser->now.ms)
        return end_ms;
    hold->is_overdue = true;
    return AGENDA_WAITING;
}
