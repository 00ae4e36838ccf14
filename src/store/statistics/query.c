/* query.c - gives a set of series its rows, and lists the series.
 *
 * The keys of both tables begin with the time.  So a read first chooses its series, and then goes
 * through the times once, for all of them together.  It reads each page only once that way. */
#include "store/statistics/keeper.h"

#include "base/mem.h"
#include "core/topics/filter.h"
#include "core/types/vector.h"

#include <stdlib.h>

/* Topics that lack the fields only add to `skipped`, which ends after so many of their rows. */
enum { SKIPPED_ROWS_MAX = 2000000 };

struct chosen_series {
    const struct kept_series *series;
    uint32_t                  field;   /* its index in the set */
    bool                      is_idle; /* it counts the messages of a topic that lacks the fields */
    struct span               times;
    /* Both have a bit for each hour of the current day: its steps are needed; a step was found. */
    uint32_t split_hours, found_hours;
};

struct query {
    struct statistics    *st;
    struct series_set    *set;
    struct span           range, times; /* of the request; of all chosen series */
    uint64_t              idle_row_count;
    struct chosen_series *chosen; /* sorted by id */
    size_t                count, cap;
};

static bool
is_over(const struct query *q)
{
    return q->set->outcome != SERIES_OK || q->st->error != ERR_OK ||
           atomic_load(&q->st->is_interrupted) ||
           (q->set->is_abandoned && atomic_load(q->set->is_abandoned));
}

/* ---- rows ---- */

static bool
is_needed(const struct query *q, const struct chosen_series *c, struct span times)
{
    return span_meets(c->times, times) && (!c->is_idle || q->idle_row_count < SKIPPED_ROWS_MAX);
}

static void
add_row(struct query *q, const struct chosen_series *c, struct span row,
        const struct summary *values)
{
    const struct kept_topic *t = c->series->topic;
    if (values->count == 0 || !span_meets(row, q->range))
        return;
    q->idle_row_count += c->is_idle;
    if (c->series == &t->messages)
        series_add_messages(q->set, row, values->count);
    else
        series_add_row(q->set, t->name, c->field, row, values);
}

/* Adds the hours that need no steps, and notes the others.  An open hour has a row only if some
 * clock was ahead, and that row counts only if the hour has no steps. */
static void
read_hours(struct query *q, struct chosen_series *c, int64_t day)
{
    for (sqlite3_stmt *s = BIND(q->st, HOURS_GET, day, c->series->id); keeper_next(q->st, s);) {
        int64_t        hour = sqlite3_column_int64(s, 0);
        struct summary values, steps[STEPS_AN_HOUR];
        if (hour < 0 || hour >= HOURS_A_DAY) {
            keeper_fail(q->st, ERR_CORRUPT);
            continue;
        }
        const struct span row = row_span(HOURS, day * HOURS_A_DAY + hour);
        if (!span_meets(row, q->range) ||
            (row.from >= q->st->state.closed_until_ms &&
             rows_get_steps(q->st, c->series, day * HOURS_A_DAY + hour, steps).count > 0))
            continue;
        if (!series_fits(q->set, row) && row.from >= q->st->state.steps_from_ms)
            c->split_hours |= UINT32_C(1) << hour;
        else if (rows_read(s, 1, row, &values))
            add_row(q, c, row, &values);
        else
            keeper_fail(q->st, ERR_CORRUPT);
    }
}

/* `hour_bit` is 0 for a step whose hour is still open. */
static void
read_step(struct query *q, int64_t step, uint32_t hour_bit)
{
    const struct span row = row_span(STEPS, step);
    for (struct chosen_series *c = q->chosen; c < q->chosen + q->count; c++) {
        if (hour_bit ? !(c->split_hours & hour_bit) : !is_needed(q, c, row))
            continue;
        const struct summary values = rows_get(q->st, STEPS, c->series, step);
        c->found_hours |= values.count > 0 ? hour_bit : 0;
        add_row(q, c, row, &values);
    }
}

/* An hour from a peer or an import may have no steps.  The hour's own row then counts instead. */
static void
read_day(struct query *q, int64_t day)
{
    uint32_t split_hours = 0;
    for (struct chosen_series *c = q->chosen; c < q->chosen + q->count; c++) {
        c->split_hours = c->found_hours = 0;
        if (is_needed(q, c, span_around(day * DAY_MS, DAY_MS)))
            read_hours(q, c, day);
        split_hours |= c->split_hours;
    }
    for (int64_t hour = day * HOURS_A_DAY; split_hours != 0 && !is_over(q); hour++) {
        uint32_t bit = UINT32_C(1) << (hour - day * HOURS_A_DAY);
        if (!(split_hours & bit))
            continue;
        split_hours &= ~bit;
        for (int i = 0; i < STEPS_AN_HOUR; i++)
            read_step(q, hour * STEPS_AN_HOUR + i, bit);
        for (struct chosen_series *c = q->chosen; c < q->chosen + q->count; c++)
            if (c->split_hours & ~c->found_hours & bit) {
                const struct summary values = rows_get(q->st, HOURS, c->series, hour);
                add_row(q, c, row_span(HOURS, hour), &values);
            }
    }
}

static int
compare_ids(const void *a, const void *b)
{
    int64_t x = ((const struct chosen_series *)a)->series->id,
            y = ((const struct chosen_series *)b)->series->id;
    return (x > y) - (x < y);
}

static void
read_rows(struct query *q)
{
    struct statistics *st = q->st;
    if (q->count == 0)
        return;
    qsort(q->chosen, q->count, sizeof *q->chosen, compare_ids);
    for (int64_t day = time_index(q->times.from, DAY_MS); !is_over(q); day++) {
        if (day * DAY_MS >= st->state.closed_until_ms)
            day = rows_next_key(st, HOURS, day);
        if (day > time_index(q->times.until - 1, DAY_MS))
            break;
        read_day(q, day);
    }
    int64_t step = time_index(time_max(q->times.from, st->state.closed_until_ms), STEP_MS);
    for (; !is_over(q) &&
           (step = rows_next_key(st, STEPS, step)) <= time_index(q->times.until - 1, STEP_MS);
         step++)
        read_step(q, step, 0);
}

/* ---- choosing the series ---- */

/* Returns the start of the last day on which an hour of the series ends within the times. */
static int64_t
find_last_day(struct query *q, const struct kept_series *s, struct span times)
{
    for (int64_t day = time_index(times.until - 1, DAY_MS);
         day * DAY_MS > times.from && !is_over(q); day--) {
        int64_t hour = keeper_number(q->st, BIND(q->st, HOURS_GET, day, s->id), NO_KEY);
        if (hour >= 0 && hour < HOURS_A_DAY && day * DAY_MS + (hour + 1) * HOUR_MS <= times.until)
            return day * DAY_MS;
    }
    return times.from;
}

static void
choose_series(struct query *q, const struct kept_series *s, uint32_t field, bool is_idle)
{
    struct span times = span_common(q->range, series_days(s));
    if (span_is_empty(times))
        return;
    if (q->set->need == NEEDS_LAST)
        times.from = find_last_day(q, s, times);
    if (q->count == q->cap) {
        q->cap    = 2 * q->cap + 16;
        q->chosen = mem_resize(q->chosen, q->cap * sizeof *q->chosen);
    }
    q->chosen[q->count++] = (struct chosen_series){s, field, is_idle, .times = times};
    q->times              = span_hull(q->times, times);
}

static bool
is_chosen(const struct topic_choice *topics, const struct kept_topic *t)
{
    return filter_match(topics->filter, t->name) && t->rule.is_counted &&
           !repair_is_due(t, SPAN_ALL) && topics->allows(topics->ctx, t->name);
}

/* A field that a limit has kept out of the statistics comes from the log, with its whole topic. */
static bool
lacks_a_field(const struct series_set *set, const struct kept_topic *t)
{
    bool     has_field[SERIES_SET_FIELDS_MAX + 1] = {0};
    uint32_t index                                = 0;
    for (const struct kept_series *s = t->messages.next; s; s = s->next)
        has_field[series_field_index(set, s->field)] = true;
    while (index < set->field_count && has_field[index])
        index++;
    return index < set->field_count;
}

static void
choose_topic(struct query *q, const struct kept_topic *t)
{
    struct series_set *set     = q->set;
    bool               has_any = false;
    if (t->is_partial && lacks_a_field(set, t))
        return;
    series_claim_topic(set, t->name);
    for (const struct kept_series *s = t->messages.next; s && set->need != NEEDS_MESSAGES;
         s                           = s->next) {
        uint32_t field = series_field_index(set, s->field);
        has_any |= field < set->field_count;
        if (set->need == NEEDS_NAMES)
            set->on_name(set->ctx, t->name, s->field);
        else if (field < set->field_count)
            choose_series(q, s, field, false);
    }
    if (set->need == NEEDS_ALL)
        choose_series(q, &t->messages, 0, !has_any);
}

static void
name_fields(struct query *q, const struct kept_topic *t)
{
    for (const struct kept_series *s = t->messages.next; s; s = s->next)
        if (span_meets(series_days(s), q->range))
            series_name_field(q->set, s->field);
}

/* ---- a read ---- */

static void
visit_topics(struct query *q, const struct topic_choice *topics,
             void (*visit)(struct query *q, const struct kept_topic *t))
{
    if (filter_is_literal(topics->filter)) {
        const struct kept_topic *t = catalog_topic(q->st, topics->filter);
        if (t && is_chosen(topics, t))
            visit(q, t);
        return;
    }
    TOPICS_EACH (t, q->st)
        if (!is_over(q) && is_chosen(topics, t))
            visit(q, t);
}

void
statistics_read(struct statistics *st, const struct topic_choice *topics, struct series_set *set)
{
    struct query q = {
        st, set, .range = span_common(set->range, (struct span){st->state.kept_from_ms, FAR_MS}),
        .times = SPAN_NONE};
    if (!st->db || st->settings.keep_ms == 0)
        return;
    rows_flush(st);
    set->source.kept_from_ms  = st->state.kept_from_ms;
    set->source.steps_from_ms = st->state.steps_from_ms;
    CHECK(vector_copy(&set->source.cursor, &st->cursor) == ERR_OK);
    visit_topics(&q, topics, choose_topic);
    read_rows(&q);
    mem_free(q.chosen);
    if (set->need == NEEDS_ALL && set->topic_count == 0)
        visit_topics(&q, topics, name_fields);
    series_end_rows(set);
    for (int i = 0; i < SERIES_EDGES; i++)
        set->source.late[i] = (struct span){set->source.edge[i].from - READING_AHEAD_MS, FAR_MS};
    if (keeper_settle(st) != ERR_OK)
        series_clear(set);
}

enum err
statistics_list(struct statistics *st, const struct topic_choice *topics, struct str from,
                statistics_lister *visit, void *ctx)
{
    if (!st->db)
        return st->failure;
    sqlite3_stmt *q = st->sql[SERIES_FROM];
    keeper_bind_text(q, 1, from);
    while (keeper_next(st, q)) {
        const struct kept_series *s = catalog_by_id(st, sqlite3_column_int64(q, 0));
        if (s && is_chosen(topics, s->topic) &&
            !visit(ctx, s->topic->name, s->field,
                   span_common(series_days(s), (struct span){st->state.kept_from_ms, FAR_MS})))
            break;
    }
    sqlite3_reset(q);
    return keeper_settle(st);
}
