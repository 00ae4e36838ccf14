/* stream.c - computes the results of a call for one series.
 *
 * As in InfluxDB, fill() applies to the aggregate, before any transformation, and both work in the
 * order of the answer.  A transformation skips the intervals that are left without a value. */
#include "front/influx/run.h"

#include "base/mem.h"

#define SECOND_NS (1000 * MS_NS)

static bool
append_point(struct influx_run *r, struct influx_stream *s, int64_t ms, int64_t ns, double value)
{
    if (++r->value_count > INFLUX_VALUES_MAX)
        return influx_fail(r,
                           "max-select-buckets limit exceeded: more than %d values; shorten the "
                           "range, or use a longer GROUP BY time() or fill(none)",
                           INFLUX_VALUES_MAX);
    if (s->count == s->cap) {
        s->cap = 2 * s->cap + 16;
        s->at  = mem_resize(s->at, s->cap * sizeof *s->at);
    }
    s->at[s->count++] = (struct influx_point){ms, value, ns};
    return true;
}

/* ---- aggregates ---- */

static double
pick_value(enum influx_function_id id, const struct summary *v)
{
    const double values[] = {[FUNCTION_MEAN]   = summary_mean(v),
                             [FUNCTION_MIN]    = v->min,
                             [FUNCTION_MAX]    = v->max,
                             [FUNCTION_SUM]    = v->sum,
                             [FUNCTION_COUNT]  = (double)v->count,
                             [FUNCTION_LAST]   = v->last,
                             [FUNCTION_SPREAD] = v->max - v->min};
    return values[id];
}

static void
reverse(struct influx_stream *s)
{
    for (size_t i = 0; i < s->count / 2; i++) {
        const struct influx_point first = s->at[i];
        s->at[i]                        = s->at[s->count - 1 - i];
        s->at[s->count - 1 - i]         = first;
    }
}

static double
interpolate(const struct influx_run *r, const struct influx_point *before,
            const struct influx_point *after, int64_t ms)
{
    int64_t first = before->ms / r->grid.step_ms, last = after->ms / r->grid.step_ms,
            now = ms / r->grid.step_ms;
    return (after->value - before->value) / (double)(last - first) * (double)(now - first) +
           before->value;
}

/* Counts stay whole numbers, and are 0 instead of null. */
static void
fill_gaps(const struct influx_run *r, struct influx_stream *s, bool is_count)
{
    const struct influx_point *before = NULL, *after = s->at, *end = s->at + s->count;
    enum influx_fill           fill = r->statement->fill;
    for (struct influx_point *p = s->at; p < end; p++) {
        if (!isnan(p->value)) {
            before = p;
            continue;
        }
        while (after < end && (after <= p || isnan(after->value)))
            after++;
        if (fill == FILL_NUMBER || (fill == FILL_NULL && is_count))
            p->value = r->statement->fill_value;
        else if (fill == FILL_PREVIOUS && before)
            p->value = before->value;
        else if (fill == FILL_LINEAR && before && after < end)
            p->value = interpolate(r, before, after, p->ms);
        p->value = is_count ? trunc(p->value) : p->value;
    }
}

/* Without a lower bound, the intervals begin with the series' first reading. */
static void
compute_intervals(struct influx_run *r, enum influx_function_id id,
                  const struct series_points *points, struct span range, struct influx_stream *s)
{
    const struct series_point *p = points->at, *end = points->at + points->count;
    if (r->statement->fill == FILL_NONE) {
        while (p < end && append_point(r, s, p->start_ms, 0, pick_value(id, &p->values)))
            p++;
    } else {
        int64_t ms = r->range.from == INFLUX_TIMES.from ? p->start_ms
                                                        : range.from - (r->start_ns % MS_NS != 0);
        while (ms < range.until) {
            const struct span step   = grid_step_at(&r->grid, ms);
            struct summary    values = {0};
            for (; p < end && p->start_ms <= step.from; p++)
                summary_merge(&values, &p->values);
            if (!append_point(r, s, step.from, 0, values.count > 0 ? pick_value(id, &values) : NAN))
                return;
            ms = step.until;
        }
    }
    if (r->statement->is_descending)
        reverse(s);
    fill_gaps(r, s, id == FUNCTION_COUNT);
}

/* Returns true if all calls are last() of the same field.  Only then does the row have the time of
 * that reading. */
static bool
is_one_last(const struct influx_run *r)
{
    uint32_t i = 0;
    while (i < r->call_count && r->call[i]->function->id == FUNCTION_LAST &&
           r->call[i]->left->index == r->call[0]->left->index)
        i++;
    return i == r->call_count;
}

static void
compute_aggregate(struct influx_run *r, const struct influx_node *call, struct str topic,
                  uint32_t reach, struct influx_stream *s)
{
    const struct series_topic  *found  = series_find_topic(r->set[reach], topic);
    const struct series_points *points = found ? &found->field[call->left->index].points : NULL;
    enum influx_function_id     id     = call->function->id;
    if (!points || points->count == 0)
        return;
    const struct summary *all = &points->at->values;
    if (r->grid.step_ms > 0)
        compute_intervals(r, id, points, fetch_range(r, reach), s);
    else if (is_one_last(r))
        append_point(r, s, all->last_ms, all->last_ns, all->last);
    else
        append_point(r, s, INFLUX_START_MS, 0, pick_value(id, all));
}

/* ---- transformations ---- */

static void
take_differences(const struct influx_run *r, const struct influx_node *call,
                 struct influx_stream *s)
{
    const struct influx_node *unit    = call->left->next;
    int64_t                   unit_ns = unit                  ? unit->integer
                                        : r->grid.step_ms > 0 ? r->grid.step_ms * MS_NS
                                                              : SECOND_NS;
    struct influx_point       before  = s->at[0];
    size_t                    kept    = 0;
    for (size_t i = 1; i < s->count; i++) {
        const struct influx_point p = s->at[i];
        if (influx_compare_times(&p, &before) == 0)
            continue;
        double change     = p.value - before.value;
        double elapsed_ns = fabs((double)(p.ms - before.ms) * MS_NS + (double)(p.ns - before.ns));
        before            = p;
        if (change < 0 && call->function->is_non_negative)
            continue;
        if (call->function->id == FUNCTION_DERIVATIVE)
            change /= elapsed_ns / (double)unit_ns;
        s->at[kept++] = (struct influx_point){p.ms, change, p.ns};
    }
    s->count = kept;
}

/* Each result replaces the oldest point of its window, which no later result needs. */
static void
take_moving_averages(struct influx_stream *s, uint64_t window)
{
    double sum  = 0;
    size_t kept = 0;
    for (size_t i = 0; i < s->count; i++) {
        sum += s->at[i].value;
        if (i + 1 < window)
            continue;
        const struct influx_point average = {s->at[i].ms, sum / (double)window, s->at[i].ns};
        sum -= s->at[kept].value;
        s->at[kept++] = average;
    }
    s->count = kept;
}

static void
transform(const struct influx_run *r, const struct influx_node *call, struct influx_stream *s)
{
    size_t kept = 0;
    for (size_t i = 0; i < s->count; i++)
        if (!isnan(s->at[i].value))
            s->at[kept++] = s->at[i];
    s->count = kept;
    if (call->function->id == FUNCTION_MOVING_AVERAGE)
        take_moving_averages(s, (uint64_t)call->left->next->integer);
    else if (call->function->id == FUNCTION_CUMULATIVE_SUM)
        for (size_t i = 1; i < s->count; i++)
            s->at[i].value += s->at[i - 1].value;
    else if (s->count > 0)
        take_differences(r, call, s);
}

static void
compute(struct influx_run *r, const struct influx_node *n, struct str topic, uint32_t reach,
        struct influx_stream *s)
{
    if (n->kind == NODE_NAME) {
        const struct influx_row *row;
        for (size_t i = 0; (row = fetch_row(r, r->rows, i)); i++)
            if (!append_point(r, s, row->ms, row->ns, row->value[n->index]))
                return;
    } else if (influx_is_aggregate(n)) {
        compute_aggregate(r, n, topic, reach, s);
    } else {
        compute(r, n->left, topic, reach + influx_looks_back(n), s);
        transform(r, n, s);
    }
}

void
stream_compute(struct influx_run *r, const struct influx_node *call, struct str topic,
               struct influx_stream *s)
{
    const struct influx_statement *statement = r->statement;
    mem_free(s->at);
    *s = (struct influx_stream){0};
    if (!influx_has_failed(r))
        compute(r, call, topic, 0, s);
    s->next = statement->offset;
    if (statement->limit > 0 && s->count > s->next + statement->limit)
        s->count = s->next + statement->limit;
}
