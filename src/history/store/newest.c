#include "history/store/newest.h"

static bool
wants_no_field(const void *ctx, struct str path)
{
    (void)ctx, (void)path;
    return false;
}

/* A row may have come without its readings.  An open hour has only rows of 5 minutes. */
static void
load_rows(struct statistics *st, struct kept_topic *t, struct span day)
{
    struct summary hour[HOURS_A_DAY];
    for (const struct kept_series *s = t->messages.next; s; s = s->next) {
        rows_get_day(st, s, t->messages.last_day, hour);
        for (int i = 0; i < HOURS_A_DAY; i++)
            if (hour[i].count > 0)
                newest_raise(t, hour[i].last_ms, 0);
    }
    int64_t step = time_max(st->state.closed_until_ms - 1, t->newest_ns / MS_NS) / STEP_MS;
    while (st->error == ERR_OK && (step = rows_next_key(st, STEPS, step + 1)) < day.until / STEP_MS)
        for (const struct kept_series *s = t->messages.next; s; s = s->next)
            if (rows_get(st, STEPS, s, step).count > 0)
                newest_raise(t, step * STEP_MS, 0);
}

void
newest_load(struct statistics *st, struct kept_topic *t)
{
    const struct span   day  = span_around(series_days(&t->messages).until - 1, DAY_MS);
    struct scan         scan = {day, .fields = {.wants = wants_no_field}};
    struct listed_block b;
    for (bool has_block = blocks_first(st, t, day, &b); has_block; has_block = blocks_next(st, &b))
        scan.times.from = time_max(scan.times.from, b.times.until - 1);
    newest_raise(t, scan.times.from, 0);
    while (t->newest_ns / MS_NS == scan.times.from && scan_next(st, t, &scan))
        for (size_t i = 0; i < scan.samples.count; i++)
            newest_raise(t, scan.samples.at[i].ms, scan.samples.at[i].ns);
    scan_fini(&scan);
    load_rows(st, t, day);
    t->has_newest = true;
}
