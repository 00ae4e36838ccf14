/* trim.c - removes the past of the topics that keep less than the file as a whole: because their
 * [topic] section has shorter durations, or because their owner has no room.
 *
 * A *round* goes through all topics, at the start and then once an hour.  The days of each series
 * show what is left to do, so a crash only makes the round begin again. */
#include "history/store/keeper.h"

enum { TRIM_WORK = 20000 }; /* statements in one call */

/* Returns the start of the first day that a section's duration keeps. */
static int64_t
find_first_ms(const struct statistics *st, int64_t duration_ms)
{
    const struct saved_state *state = &st->state;
    if (duration_ms == 0 || state->durations != st->settings.rules->durations)
        return -FAR_MS;
    int64_t ms = state->aged_ms - state->sections_doubt.ms - duration_ms;
    return time_floor(time_min(ms, state->closed_until_ms), DAY_MS);
}

int64_t
trim_kept_from(struct statistics *st, const struct kept_topic *t, struct str name)
{
    const struct owner *o = t ? t->owner : owners_find(st, name);
    int64_t keep_ms = t ? t->rule.keep_ms : reading_rules_find(st->settings.rules, name).keep_ms;
    return time_max(time_max(st->state.kept_from_ms, o ? o->from_ms[HOURS] : -FAR_MS),
                    find_first_ms(st, keep_ms));
}

void
trim_begin(struct statistics *st)
{
    st->tidying.trimmed_topic = 0;
}

/* Returns the number of days that it has looked at. */
static uint64_t
drop_old_blocks(struct statistics *st, struct kept_topic *t, int64_t kept_from_ms)
{
    int64_t     from_ms = find_first_ms(st, t->rule.readings_ms);
    struct span old     = {-FAR_MS, time_max(from_ms, kept_from_ms)};
    uint64_t    count   = 0;
    for (int64_t day; (day = blocks_next_day(st, t, old)) != NO_KEY; count++) {
        int64_t due_day = day * DAY_MS < kept_from_ms ? NO_KEY : from_ms / DAY_MS;
        buffer_settle_topic(st, t); /* old readings that were fetched have to reach their rows */
        for (sqlite3_stmt *q = BIND(st, BLOCKS_DUE, day, t->messages.id, due_day);
             keeper_next(st, q);)
            blocks_drop(st, t, sqlite3_column_int64(q, 0));
        old.from = (day + 1) * DAY_MS;
    }
    if (count == 0)
        t->first_block_day = time_max(t->first_block_day, old.until / DAY_MS);
    return count;
}

static void
drop_old_rows(struct statistics *st, struct kept_topic *t, int64_t kept_from_ms)
{
    SERIES_EACH (s, t) {
        if (series_days(s).from >= kept_from_ms)
            continue;
        rows_flush_series(st, s);
        rows_drop_series(st, s, kept_from_ms);
        rows_drop_ends(st, s, (struct span){-FAR_MS, kept_from_ms});
        s->first_day = kept_from_ms / DAY_MS;
        catalog_save(st, s);
    }
}

/* A new series has no days either, but a writer has reserved it. */
static bool
has_lost_all_days(struct statistics *st, struct kept_series *s, void *ctx)
{
    (void)st, (void)ctx;
    return s->first_day > s->last_day && s->first_day < FAR_MS / DAY_MS;
}

static void
remove_empty_series(struct statistics *st)
{
    bool has_empty = false;
    TOPICS_EACH (t, st)
        SERIES_EACH (s, t)
            has_empty |= has_lost_all_days(st, s, NULL);
    if (!has_empty)
        return;
    buffer_flush(st); /* a series gets its days only with its rows */
    catalog_remove(st, has_lost_all_days, NULL);
}

bool
trim_work(struct statistics *st)
{
    int64_t *place  = &st->tidying.trimmed_topic;
    uint64_t before = st->change_count, reads = 0;
    if (*place == NO_KEY)
        return false;
    TOPICS_EACH (t, st) {
        int64_t from_ms = trim_kept_from(st, t, t->name);
        if (t->messages.id <= *place ||
            (from_ms == st->state.kept_from_ms && t->rule.readings_ms == 0))
            continue;
        if (series_days(&t->messages).from < from_ms)
            buffer_settle_topic(st, t);
        reads += 1 + drop_old_blocks(st, t, from_ms);
        drop_old_rows(st, t, from_ms);
        *place = t->messages.id;
        if (st->change_count - before + reads >= TRIM_WORK)
            return true;
    }
    if (*place > 0) {
        remove_empty_series(st);
        keeper_measure(st);
    }
    *place = NO_KEY;
    return reads > 0;
}
