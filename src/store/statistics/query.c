/* query.c - gives a set of series its rows, and lists the series. */
#include "store/statistics/keeper.h"

#include "core/topics/filter.h"
#include "core/types/vector.h"

/* Topics that lack the fields only add to `skipped`, which ends after so many of their rows. */
enum { SKIPPED_ROWS_MAX = 2000000 };

struct query {
    struct statistics *st;
    struct series_set *set;
    struct span        range;
    uint64_t           row_count, idle_row_count;
    /* The series that is being read, and the index of its field in the set. */
    const struct kept_series *series;
    uint32_t                  field;
};

static bool
is_over(const struct query *q)
{
    return q->set->outcome != SERIES_OK || q->st->error != ERR_OK ||
           atomic_load(&q->st->is_interrupted);
}

static void
add_row(struct query *q, struct span row, const struct summary *values)
{
    const struct kept_topic *t = q->series->topic;
    if (values->count == 0 || !span_meets(row, q->range))
        return;
    q->row_count++;
    if (q->series == &t->messages)
        series_add_messages(q->set, row, values->count);
    else
        series_add_row(q->set, t->name, q->field, row, values);
}

/* An hour from a peer or an import may have no steps. */
static void
add_hour(struct query *q, int64_t hour, const struct summary *values)
{
    const struct span row = row_span(HOURS, hour);
    struct summary    step[STEPS_AN_HOUR];
    if (!span_meets(row, q->range))
        return;
    if (series_fits(q->set, row) || row.from < q->st->state.steps_from_ms ||
        rows_get_steps(q->st, q->series, hour, step).count == 0) {
        add_row(q, row, values);
        return;
    }
    for (int i = 0; i < STEPS_AN_HOUR; i++)
        add_row(q, row_span(STEPS, hour * STEPS_AN_HOUR + i), &step[i]);
}

static void
read_day(struct query *q, int64_t day)
{
    for (sqlite3_stmt *row = BIND(q->st, HOURS_GET, day, q->series->id); keeper_next(q->st, row);) {
        int64_t        hour = sqlite3_column_int64(row, 0);
        struct summary values;
        if (hour >= 0 && hour < HOURS_A_DAY &&
            rows_read(row, 1, row_span(HOURS, day * HOURS_A_DAY + hour), &values))
            add_hour(q, day * HOURS_A_DAY + hour, &values);
        else
            keeper_fail(q->st, ERR_CORRUPT);
    }
}

static void
read_step(struct query *q, int64_t step)
{
    const struct summary values = rows_get(q->st, STEPS, q->series, step);
    add_row(q, row_span(STEPS, step), &values);
}

/* The series of a topic share their pages, so they are read together, day by day.  The list has
 * one for each field of the set, or NULL, and then the one that counts the messages. */
static void
read_series(struct query *q, const struct kept_series *const *series)
{
    struct statistics *st    = q->st;
    uint32_t           count = q->set->field_count + 1;
    const struct span  times = span_common(q->range, series_days(series[count - 1]));
    const struct span  closed =
        span_common(times, (struct span){-FAR_MS, st->state.closed_until_ms});
    for (int64_t day = time_index(closed.from, DAY_MS);
         !span_is_empty(closed) && day * DAY_MS < closed.until && !is_over(q); day++)
        for (q->field = 0; q->field < count; q->field++)
            if ((q->series = series[q->field]))
                read_day(q, day);
    int64_t step = time_index(time_max(times.from, st->state.closed_until_ms), STEP_MS);
    for (; !is_over(q) &&
           (step = rows_next_key(st, STEPS, step)) <= time_index(times.until - 1, STEP_MS);
         step++)
        for (q->field = 0; q->field < count; q->field++)
            if ((q->series = series[q->field]))
                read_step(q, step);
}

static bool
is_chosen(const struct topic_choice *topics, const struct kept_topic *t)
{
    return filter_match(topics->filter, t->name) && t->rule.is_counted &&
           !repair_is_due(t, SPAN_ALL) && topics->allows(topics->ctx, t->name);
}

static void
read_topic(struct query *q, const struct kept_topic *t)
{
    struct series_set        *set = q->set;
    const struct kept_series *series[SERIES_FIELDS_MAX + 1];
    bool                      has_any = false;
    for (uint32_t i = 0; i < set->field_count; i++) {
        series[i] = catalog_series(q->st, t, set->field[i]);
        has_any |= series[i] != NULL;
        if (!series[i] && t->is_partial)
            return;
    }
    series_claim_topic(set, t->name);
    series[set->field_count] = &t->messages;
    uint64_t before          = q->row_count;
    if (has_any || q->idle_row_count < SKIPPED_ROWS_MAX)
        read_series(q, series);
    q->idle_row_count += has_any ? 0 : q->row_count - before;
    for (const struct kept_series *s = t->messages.next; s && set->topic_count == 0; s = s->next)
        if (span_meets(series_days(s), q->range))
            series_name_field(set, s->field);
}

struct span
query_late_messages(struct statistics *st, const struct kept_topic *t, struct span readings)
{
    struct span   times = SPAN_NONE;
    sqlite3_stmt *q     = BIND(st, LATE_GET, t->messages.id, time_index(readings.from, HOUR_MS),
                               time_index(readings.until - 1, HOUR_MS));
    if (!span_is_empty(readings) && keeper_next(st, q))
        times = span_common(SPAN_ALL,
                            (struct span){sqlite3_column_int64(q, 0), sqlite3_column_int64(q, 1)});
    sqlite3_reset(q);
    return times;
}

static void
add_late_messages(struct query *q, const struct kept_topic *t)
{
    struct series_source *source = &q->set->source;
    for (int i = 0; i < SERIES_EDGES; i++)
        source->late[i] =
            span_hull(source->late[i], query_late_messages(q->st, t, source->edge[i]));
}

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
        st, set, .range = span_common(set->range, (struct span){st->state.kept_from_ms, FAR_MS})};
    if (!st->db || st->settings.keep_ms == 0)
        return;
    rows_flush(st);
    set->source.kept_from_ms  = st->state.kept_from_ms;
    set->source.steps_from_ms = st->state.steps_from_ms;
    CHECK(vector_copy(&set->source.cursor, &st->cursor) == ERR_OK);
    visit_topics(&q, topics, read_topic);
    series_end_rows(set);
    visit_topics(&q, topics, add_late_messages);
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
