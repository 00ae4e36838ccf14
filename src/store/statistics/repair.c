/* repair.c - brings the rows into line with deletions, and with new rules for topics.
 *
 * A reading cannot be taken out of a minimum.  So a repair marks the rows that may have it as
 * *stale*, drops them, and counts again the messages that the log still has for those times.  The
 * marks are committed first, and are removed last, so a crash only makes the repair begin again.
 * Meanwhile the cursor stands still, and reads of the marked topics go to the log.
 *
 * A topic that the rules leave out keeps its rows, and gets a mark for the time from then on.  That
 * *pause* is repaired when the rules take the topic in again. */
#include "store/statistics/keeper.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/topics/deletions.h"
#include "core/topics/filter.h"
#include "store/statistics/deleted_rows.h"

enum { DROP_WORK = 20000 }; /* statements in one call, or a hundred times as many comparisons */

/* ---- marks ---- */

static bool
is_active(const struct kept_topic *t, const struct stale *stale)
{
    return !stale->is_pause || t->rule.is_counted;
}

bool
repair_is_due(const struct kept_topic *t, struct span times)
{
    for (const struct stale *stale = t->stale; stale; stale = stale->next)
        if (is_active(t, stale) && span_meets(stale->times, times))
            return true;
    return false;
}

static void
remember_mark(struct kept_topic *t, struct span times, bool is_pause)
{
    struct stale *stale = mem_new(sizeof *stale);
    *stale              = (struct stale){t->stale, times, is_pause};
    t->stale            = stale;
}

/* The mark grows to whole rows. */
void
repair_mark(struct statistics *st, struct kept_topic *t, struct span times, bool is_pause)
{
    int64_t steps_from_ms = st->is_damaged ? FAR_MS : st->state.steps_from_ms;
    times                 = span_common(times, SPAN_ALL);
    if (span_is_empty(times))
        return;
    times.from = span_around(times.from, times.from < steps_from_ms ? HOUR_MS : STEP_MS).from;
    times.until =
        span_around(times.until - 1, times.until <= steps_from_ms ? HOUR_MS : STEP_MS).until;
    for (const struct stale *stale = t->stale; stale; stale = stale->next)
        if (stale->is_pause ? is_pause : span_includes(stale->times, times) && !is_pause)
            return;
    remember_mark(t, times, is_pause);
    keeper_change(st, BIND(st, STALE_ADD, t->messages.id, times.from, times.until, is_pause));
}

void
repair_restart(struct statistics *st)
{
    repair_cancel(st);
    st->repair = (struct repair){.phase = REPAIR_DROP_STEPS, .key = INT64_MIN};
}

void
repair_load(struct statistics *st)
{
    if (st->is_damaged)
        st->error = ERR_OK;
    for (sqlite3_stmt *q = st->sql[STALE_ALL]; keeper_next(st, q);) {
        const struct kept_series *s     = catalog_by_id(st, sqlite3_column_int64(q, 0));
        const struct span         times = {sqlite3_column_int64(q, 1), sqlite3_column_int64(q, 2)};
        if (s && span_includes(SPAN_ALL, times) && !span_is_empty(times))
            remember_mark(s->topic, times, sqlite3_column_int64(q, 3) != 0);
        if (sqlite3_column_int64(q, 3) == 0)
            repair_restart(st);
    }
    if (st->state.seeks_topics)
        repair_restart(st);
}

/* ---- planning ---- */

static void
mark_deleted(void *st, struct kept_topic *t, struct span times)
{
    repair_mark(st, t, times, false);
}

static void
plan_deletions(struct statistics *st)
{
    const struct deletions *set = st->settings.deletions;
    for (uint32_t i = 0; set && i < set->count && st->topics.count > 0; i++) {
        const struct deletion *d = &set->at[i];
        if (deletion_is_retirement(d) || !deletion_removes_readings(d) ||
            keeper_number(st, BIND(st, DELETION_GET, (int64_t)d->id), 0) != 0)
            continue;
        deleted_rows_visit(st, d, mark_deleted, st);
        /* The peers may have counted survivors that this log no longer has. */
        keeper_widen_hole(st,
                          (struct span){time_max(-FAR_MS, time_min(d->made.ms, keeper_now_ms(st))),
                                        keeper_now_ms(st) + 1});
    }
    keeper_change(st, st->sql[DELETIONS_CLEAR]);
    for (uint32_t i = 0; set && i < set->count; i++)
        keeper_change(st, BIND(st, DELETION_ADD, (int64_t)set->at[i].id));
}

/* Returns the end of the topic's readings whose messages may have been deleted without them. */
static int64_t
find_end_of_spared(const struct statistics *st, const struct kept_topic *t)
{
    const struct deletions *set    = st->settings.deletions;
    int64_t                 end_ms = -FAR_MS;
    for (uint32_t i = 0; set && i < set->count; i++) {
        const struct deletion *d = &set->at[i];
        if (!deletion_removes_readings(d) && (d->filter.n == 0 || filter_match(d->filter, t->name)))
            end_ms = time_max(end_ms, time_min(d->before.ms, d->made.ms));
    }
    return time_min(end_ms, FAR_MS) + READING_AHEAD_MS;
}

/* The first rows of a pause also have readings from before it.  If their messages are deleted, the
 * log cannot supply them again, so the repair of the pause begins behind those rows. */
static void
shorten_pause(struct statistics *st, struct kept_topic *t)
{
    rows_flush(st);
    keeper_change(st, BIND(st, STALE_DROP, t->messages.id));
    for (struct stale *stale = t->stale; stale; stale = stale->next) {
        struct span *times = &stale->times;
        if (stale->is_pause) {
            const struct span spared = {times->from, find_end_of_spared(st, t)};
            times->from =
                time_max(times->from, deleted_rows_extent(st, &t->messages, spared).until);
        }
        keeper_change(
            st, BIND(st, STALE_ADD, t->messages.id, times->from, times->until, stale->is_pause));
    }
}

static void
plan_rules(struct statistics *st)
{
    const struct span pause = {time_min(st->state.counted_ms, st->state.aged_ms), FAR_MS};
    TOPICS_EACH (t, st)
        if (!t->rule.is_counted)
            repair_mark(st, t, pause, true);
        else if (t->stale)
            shorten_pause(st, t);
    if (st->state.rules_version == 0 || st->cursor.count == 0)
        return; /* no topic has been left out */
    st->state.seeks_topics = 1;
    keeper_widen_hole(st, (struct span){-FAR_MS, keeper_now_ms(st) + READING_AHEAD_MS});
}

void
repair_plan(struct statistics *st)
{
    const struct statistics_settings *settings = &st->settings;
    int64_t deletions_version = settings->deletions ? (int64_t)settings->deletions->version : 0;
    int64_t rules_version     = (int64_t)settings->rules->version;
    if (deletions_version == st->state.deletions_version &&
        rules_version == st->state.rules_version)
        return;
    if (deletions_version != st->state.deletions_version)
        plan_deletions(st);
    if (rules_version != st->state.rules_version && !st->is_damaged)
        plan_rules(st);
    st->state.deletions_version = deletions_version;
    st->state.rules_version     = rules_version;
    st->change_count++;
    if (st->is_damaged)
        return;
    bool has_work = st->state.seeks_topics;
    TOPICS_EACH (t, st)
        has_work |= repair_is_due(t, SPAN_ALL);
    if (has_work)
        repair_restart(st);
    keeper_commit(st);
}

/* ---- dropping ---- */

static void
drop_hours(struct statistics *st, struct kept_series *s, int64_t day, struct span times)
{
    int64_t first = time_index(times.from, HOUR_MS), last = time_index(times.until - 1, HOUR_MS);
    keeper_change(st, BIND(st, HOURS_DROP, day, s->id, first - day * HOURS_A_DAY,
                           last + 1 - day * HOURS_A_DAY));
    /* The other steps of these hours have stayed. */
    if (times.from % HOUR_MS != 0 && times.from < st->state.closed_until_ms)
        rows_sum_hour(st, s, first);
    if (times.until % HOUR_MS != 0 && times.until < st->state.closed_until_ms)
        rows_sum_hour(st, s, last);
}

/* Drops the stale rows of one step or day.  Those of all topics go together, because they share
 * their pages. */
static uint64_t
drop_key(struct statistics *st, struct kept_topic *const *topics, size_t count,
         enum row_table table, int64_t key)
{
    const struct span all =
        span_around(key * (table == STEPS ? STEP_MS : DAY_MS), table == STEPS ? STEP_MS : DAY_MS);
    uint64_t before = st->change_count;
    for (size_t i = 0; i < count; i++)
        for (const struct stale *stale = topics[i]->stale; stale; stale = stale->next) {
            const struct span times = span_common(stale->times, all);
            if (span_is_empty(times) || !is_active(topics[i], stale))
                continue;
            SERIES_EACH (s, topics[i])
                if (span_meets(series_days(s), all) && table == STEPS)
                    keeper_change(st, BIND(st, STEP_DROP, key, s->id));
                else if (span_meets(series_days(s), all))
                    drop_hours(st, s, key, times);
        }
    return st->change_count - before + count / 100 + 1;
}

/* Returns true when the table is done. */
static bool
drop_rows(struct statistics *st, enum row_table table)
{
    struct kept_topic **topics = mem_new((st->topics.count + 1) * sizeof(struct kept_topic *));
    size_t              count  = 0;
    int64_t            *key    = &st->repair.key;
    rows_flush(st);
    TOPICS_EACH (t, st)
        if (repair_is_due(t, SPAN_ALL))
            topics[count++] = t;
    for (uint64_t work = 0;
         count > 0 && work < DROP_WORK && (*key = rows_next_key(st, table, *key)) != NO_KEY; ++*key)
        work += drop_key(st, topics, count, table, *key);
    mem_free((void *)topics);
    return count == 0 || *key == NO_KEY;
}

/* ---- counting again ---- */

static bool
is_stale_topic(const void *ctx, struct str name)
{
    const struct statistics *st = *(const struct statistics *const *)ctx;
    const struct kept_topic *t  = catalog_topic(st, name);
    return t ? t->rule.is_counted && repair_is_due(t, SPAN_ALL)
             : st->state.seeks_topics && reading_rules_find(st->settings.rules, name).is_counted;
}

/* Returns the times of the messages that can have readings for the stale rows. */
static struct span
find_message_times(struct statistics *st)
{
    struct span all = st->state.seeks_topics ? SPAN_ALL : SPAN_NONE;
    TOPICS_EACH (t, st)
        for (const struct stale *stale = t->stale; stale && t->rule.is_counted;
             stale                     = stale->next) {
            const struct span near = {stale->times.from - READING_LATE_MS,
                                      stale->times.until + READING_LATE_MS};
            all = span_hull(all, span_hull(near, query_late_messages(st, t, stale->times)));
        }
    return all;
}

static void
begin_count(struct statistics *st, uint64_t lsn_last)
{
    const struct span   times = find_message_times(st);
    struct statistics **ctx =
        blob_new(sizeof(struct statistics *)); /* the log keeps its verdicts by this blob */
    *ctx             = st;
    st->repair.phase = REPAIR_COUNT;
    st->repair.walk  = (struct store_walk){
         .read           = {.lsn_last = lsn_last, .want = is_stale_topic, .want_ctx = (void *)ctx},
         .upto           = &st->cursor,
         .since          = {times.from},
         .until          = {times.until},
         .body_bytes_max = READING_BODY_BYTES_MAX,
         .is_brief       = true};
    if (span_is_empty(times) || st->cursor.count == 0)
        st->repair.walk.low = st->repair.walk.high = 1;
}

static bool
count_again(void *ctx, const struct entry *e)
{
    count_message(ctx, e, true);
    return true;
}

/* ---- the end ---- */

static bool
has_no_rows(struct statistics *st, struct kept_series *s, void *ctx)
{
    (void)ctx;
    if (!repair_is_due(s->topic, SPAN_ALL))
        return false;
    int64_t first_ms = rows_first_ms(st, s);
    if (first_ms == FAR_MS)
        return true;
    s->first_day = time_index(first_ms, DAY_MS);
    catalog_save(st, s);
    return false;
}

static void
end_repair(struct statistics *st)
{
    catalog_remove(st, has_no_rows, NULL);
    keeper_change(st, st->sql[STALE_CLEAR]);
    TOPICS_EACH (t, st) {
        struct stale *stale = t->stale;
        t->stale            = NULL;
        for (struct stale *next; stale; stale = next) {
            next = stale->next;
            if (!is_active(t, stale))
                repair_mark(st, t, stale->times, true);
            mem_free(stale);
        }
    }
    st->state.seeks_topics = 0;
    st->touched            = SPAN_ALL;
    repair_cancel(st);
    keeper_commit(st);
}

void
repair_cancel(struct statistics *st)
{
    blob_drop((void *)(uintptr_t)st->repair.walk.read.want_ctx);
    st->repair = (struct repair){0};
}

bool
repair_work(struct statistics *st, uint64_t lsn_last)
{
    struct store_walk *walk = &st->repair.walk;
    switch (st->repair.phase) {
    case REPAIR_NONE:
        break;
    case REPAIR_DROP_STEPS:
        if (drop_rows(st, STEPS))
            st->repair = (struct repair){.phase = REPAIR_DROP_HOURS, .key = INT64_MIN};
        break;
    case REPAIR_DROP_HOURS:
        if (drop_rows(st, HOURS))
            begin_count(st, lsn_last);
        break;
    case REPAIR_COUNT:
        if (walk->high > 0 && walk->low == walk->high)
            end_repair(st);
        else
            return store_walk_step(st->log, walk, count_again, st) == ERR_OK;
        break;
    }
    return true;
}
