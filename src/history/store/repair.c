/* repair.c - brings blocks and rows into line with deletions, and with new rules for topics.
 *
 * A reading cannot be taken out of a minimum.  So a repair marks the rows that may have it as
 * *stale*, drops them, takes the deleted readings out of the blocks, and derives the rows again. It
 * needs no log, but a bare row goes whole.  The marks are committed first, and are removed last, so
 * a crash only makes the repair begin again.  Meanwhile the cursor stands still, and reads of the
 * marked topics go to the log.
 *
 * A removal of one field's readings marks only that series, so the others keep their bare rows.  A
 * deletion of points by their ids marks no rows at all, and neither does one that returns to the
 * log (applied.c).  The repair then searches the blocks, and a point takes only the rows along that
 * can be derived again.  The footprint of an undo names the bare rows that go too.
 *
 * A topic that the rules leave out keeps its readings, and gets a mark for the time from then on.
 * The messages of that *pause* are reread when the rules take the topic in again. */
#include "history/store/keeper.h"

#include "base/mem.h"
#include "core/topics/deletions.h"
#include "core/types/types_text.h"
#include "history/store/field_types.h"
#include "history/store/footprint.h"
#include "history/store/kinds.h"
#include "history/store/outdated.h"

enum { DROP_WORK = 20000 }; /* statements in one call, or a hundred times as many comparisons */
enum { DAYS_AT_ONCE = 8 };  /* of one topic's blocks */

/* ---- marks ---- */

bool
repair_is_paused(const struct kept_topic *t, int64_t ms)
{
    for (const struct stale *stale = t->stale; stale; stale = stale->next)
        if (stale->is_pause && span_has(stale->times, ms))
            return true;
    return false;
}

bool
repair_is_due(const struct kept_topic *t, struct span times)
{
    for (const struct stale *stale = t->stale; stale; stale = stale->next)
        if (!stale->is_pause && span_meets(stale->times, times))
            return true;
    return false;
}

static bool
has_series(const struct stale *stale, const struct kept_series *s)
{
    return stale->series == s->id || stale->series == s->topic->messages.id;
}

bool
repair_is_due_for(const struct kept_series *s, struct span times)
{
    for (const struct stale *stale = s->topic->stale; stale; stale = stale->next)
        if (!stale->is_pause && span_meets(stale->times, times) && has_series(stale, s))
            return true;
    return false;
}

static void
remember_mark(struct kept_topic *t, int64_t series, struct span times, bool is_pause)
{
    struct stale *stale = mem_new(sizeof *stale);
    *stale              = (struct stale){t->stale, times, is_pause, series};
    t->stale            = stale;
}

/* The mark grows to whole rows. */
static void
add_mark(struct statistics *st, struct kept_topic *t, int64_t series, struct span times,
         bool is_pause)
{
    int64_t steps_from_ms = st->is_damaged ? FAR_MS : topic_steps_from(st, t);
    times                 = span_common(times, SPAN_ALL);
    if (span_is_empty(times))
        return;
    times.from = span_around(times.from, times.from < steps_from_ms ? HOUR_MS : STEP_MS).from;
    times.until =
        span_around(times.until - 1, times.until <= steps_from_ms ? HOUR_MS : STEP_MS).until;
    for (const struct stale *stale = t->stale; stale; stale = stale->next)
        if (stale->is_pause
                ? is_pause
                : span_includes(stale->times, times) && !is_pause && stale->series == series)
            return;
    remember_mark(t, series, times, is_pause);
    keeper_change(st, BIND(st, STALE_ADD, series, times.from, times.until, is_pause));
}

void
repair_mark(struct statistics *st, struct kept_topic *t, struct span times, bool is_pause)
{
    add_mark(st, t, t->messages.id, times, is_pause);
}

static void
restart_repair(struct statistics *st)
{
    st->repair = (struct repair){.phase = REPAIR_DROP_STEPS, .key = INT64_MIN};
}

void
repair_load(struct statistics *st)
{
    if (st->is_damaged)
        st->error = ERR_OK;
    for (sqlite3_stmt *q = st->sql[STALE_ALL]; keeper_next(st, q);) {
        int64_t                   id    = time_max(-INT64_MAX, sqlite3_column_int64(q, 0));
        const struct kept_series *s     = catalog_by_id(st, id < 0 ? -id : id);
        const struct span         times = {sqlite3_column_int64(q, 1), sqlite3_column_int64(q, 2)};
        if (s && span_includes(SPAN_ALL, times) && !span_is_empty(times))
            remember_mark(s->topic, id, times, sqlite3_column_int64(q, 3) != 0);
        if (sqlite3_column_int64(q, 3) == 0)
            restart_repair(st);
    }
}

/* ---- planning ---- */

/* Whole days keep the marks few. */
static void
mark_blocks(void *st, struct kept_topic *t, struct span times, enum deleted_sample kind)
{
    (void)kind;
    if (!span_is_empty(times))
        add_mark(st, t, -t->messages.id,
                 span_hull(span_around(times.from, DAY_MS), span_around(times.until - 1, DAY_MS)),
                 false);
}

static void
mark_deleted(void *st, struct kept_topic *t, struct span times, enum deleted_sample kind)
{
    if (kind == DELETED_MESSAGE)
        repair_mark(st, t, times, false);
    else
        mark_blocks(st, t, times, kind);
}

struct covered {
    struct statistics *st;
    int64_t            spared_ms;
};

static void
note_covered_rows(void *covered, struct kept_topic *t, struct span times, enum deleted_sample kind)
{
    const struct covered *c = covered;
    (void)kind;
    for (struct kept_series *s = t->messages.next; s; s = s->next)
        outdated_note_deletion(c->st, s, times, c->spared_ms);
}

/* Call it while the rows are still there. */
static void
note_outdated_rows(struct statistics *st, const struct deletion *d)
{
    struct kept_topic  *t = catalog_topic(st, d->filter);
    struct kept_series *s =
        t && d->kind == DELETE_READINGS ? catalog_series(st, t, d->field) : NULL;
    if (s)
        outdated_note_deletion(st, s, (struct span){d->since.ms, d->before.ms},
                               deleted_rows_find_spared_ms(st, d));
    else if (d->kind == DELETE_EVERYTHING && d->filter.n > 0)
        deleted_rows_visit(st, d, note_covered_rows,
                           &(struct covered){st, deleted_rows_find_spared_ms(st, d)});
}

/* The peers know the footprint of an undo, so their rows lack its points. */
static void
mark_deleted_id(void *st, struct kept_topic *t, struct span times, enum deleted_sample kind)
{
    for (struct kept_series *s = t->messages.next; s && kind != DELETED_UNDONE_POINT; s = s->next)
        outdated_mark_bare(st, s, times);
    mark_deleted(st, t, times, kind);
    for (int64_t hour = time_index(times.from, HOUR_MS);
         kind != DELETED_UNDONE_POINT && hour * HOUR_MS < times.until; hour++)
        keeper_change(st, BIND(st, PURGED_ADD, hour, (int64_t)hash64(t->name)));
}

/* A field that has only texts has no series. */
static void
mark_removed(struct statistics *st, const struct deletion *d, bool is_new)
{
    struct kept_topic        *t = catalog_topic(st, d->filter);
    const struct kept_series *s = t && is_new ? catalog_series(st, t, d->field) : NULL;
    if (t)
        add_mark(st, t, s ? s->id : -t->messages.id, (struct span){d->since.ms, d->before.ms},
                 false);
}

static void
plan_deletions(struct statistics *st)
{
    const struct deletions *set = st->settings.deletions;
    for (uint32_t i = 0; set && i < set->count && st->topics.count > 0; i++) {
        const struct deletion *d = &set->at[i];
        if (deletion_is_retirement(d) || !deletion_removes_readings(d))
            continue;
        enum deletion_past past = applied_find(st, d);
        if (past == DELETION_IN_FORCE)
            continue;
        if (d->kind == DELETE_UNDO || d->filter.n == 0)
            buffer_flush(st); /* only blocks can be searched for ids */
        if (d->kind == DELETE_UNDO && past == DELETION_NEW && !st->is_damaged)
            footprint_drop_bare_rows(st, d);
        if (past == DELETION_NEW && !st->is_damaged)
            note_outdated_rows(st, d);
        if (d->kind == DELETE_READINGS)
            mark_removed(st, d, past == DELETION_NEW);
        else if (past == DELETION_RETURNED)
            deleted_rows_visit(st, d, mark_blocks, st);
        else if (deleted_rows_visit(st, d, d->filter.n > 0 ? mark_deleted : mark_deleted_id, st) >
                 0)
            keeper_widen_hole(st, SPAN_ALL); /* a peer may have located the ids */
        /* The peers may have bare rows that were counted after the deletion. */
        keeper_widen_hole(st,
                          (struct span){time_max(-FAR_MS, time_min(d->made.ms, keeper_now_ms(st))),
                                        keeper_now_ms(st) + 1});
    }
    applied_note(st, set);
    field_types_forget(st);
}

static void
plan_rules(struct statistics *st)
{
    const struct span pause = {time_min(st->state.counted_ms, st->state.aged_ms), FAR_MS};
    TOPICS_EACH (t, st)
        if (!t->rule.is_counted)
            repair_mark(st, t, pause, true);
    if (st->state.rules_version == 0 || st->cursor.count == 0)
        return; /* no topic has been left out */
    st->state.seeks_topics = 1;
    follow_reread(st, -FAR_MS);
    keeper_widen_hole(st, SPAN_ALL);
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
    if (!buffer_has_bulk(st) || rules_version != st->state.rules_version)
        buffer_flush(st);
    if (deletions_version != st->state.deletions_version)
        plan_deletions(st);
    if (rules_version != st->state.rules_version && !st->is_damaged)
        plan_rules(st);
    st->state.deletions_version = deletions_version;
    st->state.rules_version     = rules_version;
    st->change_count++;
    if (st->is_damaged)
        return;
    /* The marks hide the deleted readings at once, while a bulk is committed in slices before the
     * repair begins.  Even a repair without marks keeps the peers' rows out until that commit. */
    if (buffer_has_bulk(st)) {
        restart_repair(st);
        st->committed_step = 0;
        return;
    }
    bool has_work = false;
    TOPICS_EACH (t, st)
        has_work |= repair_is_due(t, SPAN_ALL);
    if (has_work)
        restart_repair(st);
    keeper_commit(st);
}

/* ---- dropping ---- */

static void
drop_hours(struct statistics *st, struct kept_series *s, int64_t day, struct span times)
{
    int64_t first = time_index(times.from, HOUR_MS), last = time_index(times.until - 1, HOUR_MS);
    keeper_change(st, BIND(st, HOURS_DROP, day, s->id, first - day * HOURS_A_DAY,
                           last + 1 - day * HOURS_A_DAY));
    rows_drop_ends(st, s, times);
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
            if (span_is_empty(times) || stale->is_pause)
                continue;
            SERIES_EACH (s, topics[i]) {
                if (!has_series(stale, s) || !span_meets(series_days(s), all))
                    continue;
                if (table == STEPS)
                    keeper_change(st, BIND(st, STEP_DROP, key, s->id));
                else
                    drop_hours(st, s, key, times);
            }
        }
    return st->change_count - before + count / 100 + 1;
}

/* A text may lie on a day without rows. */
static void
drop_ends(struct statistics *st, struct kept_topic *t)
{
    for (const struct stale *stale = t->stale; stale; stale = stale->next)
        for (const struct kept_series *s = t->messages.next; s && !stale->is_pause; s = s->next)
            if (has_series(stale, s))
                rows_drop_ends(st, s, stale->times);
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
    for (size_t i = 0; table == HOURS && *key == NO_KEY && i < count; i++)
        drop_ends(st, topics[i]);
    mem_free((void *)topics);
    return count == 0 || *key == NO_KEY;
}

/* ---- blocks ---- */

bool
repair_is_deleted(const struct statistics *st, struct str topic, const struct sample *s)
{
    char         line[sizeof DELAYED_ID_HEADER + MARK_TEXT_BYTES] = DELAYED_ID_HEADER;
    struct entry e = {.mark = s->id, .wall = {time_min(s->ms, s->message_ms)}, .topic = topic};
    if (s->delayed_id.seq > 0) {
        (void)mark_text(s->delayed_id, line + strlen(DELAYED_ID_HEADER));
        e.headers = str_of(line);
    }
    return deletions_cover_readings(st->settings.deletions, &e);
}

/* A series whose numbers were all hidden has no rows, so an earlier repair may have removed it. */
static void
restore_series(struct statistics *st, const struct kept_topic *t, const struct sample *s)
{
    for (uint32_t i = 0; t->points_until > 0 && !t->is_partial && i < s->count; i++)
        if (reading_is_number(&s->reading[i]))
            (void)catalog_admit(st, t->name, s->reading[i].field, STATISTICS_FIELDS_MAX);
}

static void
drop_step(struct statistics *st, struct kept_series *s, int64_t step)
{
    rows_drop(st, STEPS, s, step);
    drop_hours(st, s, time_index(step * STEP_MS, DAY_MS), row_span(STEPS, step));
}

static void
drop_unmarked_removed_rows(struct statistics *st, struct kept_topic *t, const struct sample *s)
{
    const struct deletions *set  = st->settings.deletions;
    int64_t                 step = time_index(s->ms, STEP_MS);
    if (!deletions_cover_field(set, t->name, (struct str){0}, s->id, s->ms))
        return;
    for (const struct reading *r = s->reading; r < s->reading + s->count; r++) {
        struct kept_series *series = catalog_series(st, t, r->field);
        if (series && !repair_is_due_for(series, row_span(STEPS, step)) &&
            deletions_cover_field(set, t->name, series->field, s->id, s->ms))
            drop_step(st, series, step);
    }
}

/* Returns true if a mark that drops no rows meets the times. */
static bool
spares_bare_rows(const struct kept_topic *t, struct span times)
{
    for (const struct stale *stale = t->stale; stale; stale = stale->next)
        if (stale->series < 0 && span_meets(stale->times, times))
            return true;
    return false;
}

struct purge {
    int64_t last_step;
    bool    spares_bare_rows; /* of points; the whole rows of the day are dropped already */
};

/* A deleted message may have brought a reading for a time beyond the marks. */
static bool
drop_if_deleted(struct statistics *st, struct kept_topic *t, struct sample *s, void *ctx)
{
    struct purge *purge = ctx;
    int64_t       step  = time_index(s->ms, STEP_MS);
    if (!repair_is_deleted(st, t->name, s)) {
        drop_unmarked_removed_rows(st, t, s);
        sample_drop_removed(s, t->name, st->settings.deletions);
        restore_series(st, t, s);
        return s->is_point && s->count == 0;
    }
    if (s->is_point && purge->spares_bare_rows) {
        for (const struct reading *r = s->reading; r < s->reading + s->count; r++)
            if (!reading_is_number(r) && catalog_series(st, t, r->field))
                rows_drop_ends(st, catalog_series(st, t, r->field), span_around(s->ms, 1));
        return true;
    }
    if (step == purge->last_step || repair_is_due_for(&t->messages, row_span(STEPS, step)))
        return true;
    purge->last_step = step;
    SERIES_EACH (series, t)
        drop_step(st, series, step);
    return true;
}

/* Returns a bit for each hour of the day whose steps have all readings of its row. */
static uint32_t
find_summed_hours(struct statistics *st, struct kept_series *s, int64_t day)
{
    struct summary hour[HOURS_A_DAY], step[STEPS_AN_HOUR];
    uint32_t       hours = 0;
    rows_flush_series(st, s);
    rows_get_day(st, s, day, hour);
    for (int i = 0; i < HOURS_A_DAY; i++) {
        const int64_t index = day * HOURS_A_DAY + i;
        if (hour[i].count > 0 && index * HOUR_MS >= topic_steps_from(st, s->topic) &&
            index * HOUR_MS < st->state.closed_until_ms &&
            rows_get_steps(st, s, index, step).count == hour[i].count)
            hours |= UINT32_C(1) << i;
    }
    return hours;
}

/* A bare hour cannot be derived, but it has to follow the changes of its whole steps. */
static void
purge_day(struct statistics *st, struct kept_topic *t, int64_t day)
{
    const struct span times  = span_around(day * DAY_MS, DAY_MS);
    struct purge      purge  = {NO_KEY, spares_bare_rows(t, times)};
    uint32_t         *summed = mem_new((t->field_count + 1) * sizeof *summed), count = 0;
    for (struct kept_series *s = t->messages.next; s; s = s->next)
        summed[count++] = find_summed_hours(st, s, day);
    if (purge.spares_bare_rows)
        derive_drop_rows(st, t, times);
    blocks_purge(st, t, times, drop_if_deleted, &purge);
    derive_rows(st, t, times);
    struct kept_series *s = t->messages.next;
    for (uint32_t k = 0; k < count; k++, s = s->next)
        for (int i = 0; i < HOURS_A_DAY; i++)
            if (summed[k] >> i & 1)
                rows_replace_hour(st, s, day * HOURS_A_DAY + i);
    mem_free(summed);
}

/* Returns false if the topic has no further day to repair. */
static bool
repair_next_day(struct statistics *st, struct kept_topic *t)
{
    int64_t day = NO_KEY;
    for (const struct stale *stale = t->stale; stale; stale = stale->next) {
        const struct span rest = {time_max(stale->times.from, st->repair.key * DAY_MS),
                                  stale->times.until + READING_AHEAD_MS};
        day = stale->is_pause ? day : time_min(day, blocks_next_day(st, t, rest));
    }
    if (day == NO_KEY)
        return false;
    purge_day(st, t, day);
    st->repair.key = day + 1;
    return true;
}

/* Returns true when all topics are done.  No topic comes or goes during a repair. */
static bool
repair_blocks(struct statistics *st)
{
    struct kept_topic *t =
        st->repair.topic ? catalog_topic_by_id(st, st->repair.topic) : st->first_topic;
    for (int work = 0; t && work < DAYS_AT_ONCE;)
        if (repair_next_day(st, t) ||
            (repair_is_due(t, SPAN_ALL) && kinds_check_words(st, t, &st->repair.words)))
            work++;
        else if ((t = t->next))
            st->repair = (struct repair){
                .phase = REPAIR_BLOCKS, .key = -FAR_MS / DAY_MS, .topic = t->messages.id};
    return !t;
}

/* ---- the end ---- */

static bool
has_no_rows(struct statistics *st, struct kept_series *s, void *ctx)
{
    (void)ctx;
    if (!repair_is_due(s->topic, SPAN_ALL))
        return false;
    int64_t first_ms = time_min(rows_first_ms(st, s), outdated_find(st, s, SPAN_ALL).from);
    if (first_ms == FAR_MS)
        return true;
    s->first_day = time_index(first_ms, DAY_MS);
    catalog_save(st, s);
    return false;
}

/* Ends either the pauses of the topics that count again, or the marks of the repair. */
static void
remove_marks(struct statistics *st, bool are_pauses)
{
    keeper_change(st, st->sql[STALE_CLEAR]);
    TOPICS_EACH (t, st) {
        struct stale *stale = t->stale;
        t->stale            = NULL;
        t->checked          = SPAN_NONE;
        for (struct stale *next; stale; stale = next) {
            next = stale->next;
            if (stale->is_pause != are_pauses || (are_pauses && !t->rule.is_counted))
                add_mark(st, t, stale->series, stale->times, stale->is_pause);
            mem_free(stale);
        }
    }
}

void
repair_end_pauses(struct statistics *st)
{
    remove_marks(st, true);
}

void
repair_work(struct statistics *st)
{
    switch (st->repair.phase) {
    case REPAIR_NONE:
        break;
    case REPAIR_DROP_STEPS:
        if (drop_rows(st, STEPS))
            st->repair = (struct repair){.phase = REPAIR_DROP_HOURS, .key = INT64_MIN};
        break;
    case REPAIR_DROP_HOURS:
        if (drop_rows(st, HOURS))
            st->repair = (struct repair){.phase = REPAIR_BLOCKS, .key = -FAR_MS / DAY_MS};
        break;
    case REPAIR_BLOCKS:
        if (!repair_blocks(st))
            break;
        keeper_change(st,
                      st->sql[STALE_CLEAR]); /* or each topic that goes would search all marks */
        catalog_remove(st, has_no_rows, NULL);
        remove_marks(st, false);
        st->touched = SPAN_ALL;
        st->repair  = (struct repair){0};
        keeper_commit(st);
        break;
    }
}
