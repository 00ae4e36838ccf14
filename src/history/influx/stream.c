/* stream.c - computes the results of a call for one group.
 *
 * As in InfluxDB, fill() applies to the aggregate, before any transformation, and both work in the
 * order of the answer.  A transformation skips the intervals that are left without a value. */
#include "history/influx/run.h"

#include "base/mem.h"

enum { STEPS_A_ROW = 10 };

/* A subquery may give more, since the answer shows only what becomes of its values. */
bool
stream_append(struct influx_run *r, struct influx_stream *s, struct influx_point point)
{
    size_t count_max = r->parent ? INFLUX_KEPT_MAX : INFLUX_VALUES_MAX;
    if (++r->value_count > count_max)
        return influx_fail(r,
                           "max-select-buckets limit exceeded: more than %zu values; shorten the "
                           "range, or use a longer GROUP BY time() or fill(none)",
                           count_max);
    if (s->count == s->cap) {
        size_t more = s->cap / 2 + 16;
        r->stream_bytes += more * sizeof *s->at;
        if (!influx_hold_memory(r))
            return false;
        s->cap += more;
        s->at = mem_resize(s->at, s->cap * sizeof *s->at);
    }
    s->at[s->count++] = point;
    return true;
}

void
stream_clear(struct influx_stream *s)
{
    mem_free(s->at);
    *s = (struct influx_stream){0};
}

static void
put_in_order(const struct influx_run *r, struct influx_stream *s)
{
    for (size_t i = 0; r->statement->is_descending && i < s->count / 2; i++) {
        const struct influx_point first = s->at[i];
        s->at[i]                        = s->at[s->count - 1 - i];
        s->at[s->count - 1 - i]         = first;
    }
}

static int64_t
find_unit_ns(const struct influx_node *call, int64_t default_ns)
{
    return call->left->next ? call->left->next->integer : default_ns;
}

/* Returns the time of a row without an interval. */
static int64_t
find_start_ns(const struct influx_run *r)
{
    return r->times_ns.from == -INT64_MAX ? 0 : r->times_ns.from;
}

/* ---- fill() ---- */

/* Adds the intervals without a result.  Without a lower bound, they begin with the first result.
 * Even with fill(none), a subquery tells its parent which ones lie inside bare rows. */
static void
add_empty_intervals(struct influx_run *r, const struct influx_call *call,
                    const struct influx_cells *cells, struct influx_stream *s)
{
    struct influx_stream results = *s;
    const struct span    ns      = fetch_times_ns(r, call->reach);
    bool                 is_none = r->statement->fill == FILL_NONE;
    int64_t              ms =
        time_index(ns.from == -INT64_MAX ? s->at->ns : time_min(s->at->ns, ns.from), MS_NS);
    int64_t bare_until_ms = -FAR_MS;
    r->value_count -= s->count;
    *s = (struct influx_stream){0};
    for (uint32_t cell = 0; ms <= time_index(ns.until, MS_NS) && !influx_has_failed(r);) {
        const struct span step = grid_step_at(&r->grid, ms);
        for (; cell < cells->count && cells->at[cell].start_ms <= step.from; cell++)
            bare_until_ms = time_max(bare_until_ms, cells->at[cell].bare_until_ms);
        struct influx_point point    = {influx_ns_of(step.from),
                                        .value.type =
                                         step.from < bare_until_ms ? TYPE_UNKNOWN : TYPE_NONE};
        bool                has_more = results.next < results.count;
        ms                           = step.until;
        if (has_more && results.at[results.next].ns <= point.ns)
            stream_append(r, s, results.at[results.next++]);
        else if (!is_none || point.value.type == TYPE_UNKNOWN)
            stream_append(r, s, point);
        else
            ms = has_more ? time_max(ms, results.at[results.next].ns / MS_NS) : FAR_MS;
    }
    stream_clear(&results);
}

static struct influx_value
interpolate(const struct influx_run *r, const struct influx_point *before,
            const struct influx_point *after, int64_t ns)
{
    int64_t step_ns = r->grid.step_ms * MS_NS;
    int64_t first = before->ns / step_ns, last = after->ns / step_ns, now = ns / step_ns;
    if (before->value.type < TYPE_INTEGER || after->value.type < TYPE_INTEGER)
        return VALUE_NONE;
    double from = value_number(before->value), to = value_number(after->value);
    return value_cast((to - from) / (double)(last - first) * (double)(now - first) + from,
                      before->value.type);
}

/* A bare row's value in each of its intervals would add up many times in cumulative_sum().  With
 * fill(previous), a meter would also seem to stand still, and then to jump. */
static bool
is_misled_by_fill(const struct influx_node *call, enum influx_fill fill)
{
    for (; call->kind == NODE_CALL && !influx_is_aggregate(call); call = call->left) {
        enum influx_function_id id = call->function->id;
        if (id == FUNCTION_CUMULATIVE_SUM ||
            (fill == FILL_PREVIOUS && (id == FUNCTION_DIFFERENCE || id == FUNCTION_DERIVATIVE)))
            return true;
    }
    return false;
}

/* Returns true if the intervals inside a bare row are filled, too.  A constant never fills them,
 * because they had readings. */
static bool
fills_bare_rows(const struct influx_run *r, const struct influx_call *call)
{
    enum influx_fill fill = r->statement->fill;
    for (const struct influx_run *outer = r->parent; outer; outer = outer->parent)
        for (uint32_t i = 0; i < outer->call_count; i++)
            if (is_misled_by_fill(outer->call[i].node, fill))
                return false;
    return (fill == FILL_PREVIOUS || fill == FILL_LINEAR) && !is_misled_by_fill(call->node, fill);
}

static bool
is_gap(const struct influx_point *p, bool fills_rows)
{
    return p->value.type == TYPE_NONE || (fills_rows && p->value.type == TYPE_UNKNOWN);
}

/* Counts are 0 instead of null. */
static void
fill_gaps(const struct influx_run *r, const struct influx_call *call, struct influx_stream *s)
{
    const struct influx_point *before = NULL, *after = s->at, *end = s->at + s->count;
    enum influx_fill           fill       = r->statement->fill;
    const struct influx_value  number     = plan_fill_value(r, plan_type_of(r, call->aggregate));
    bool                       fills_rows = fills_bare_rows(r, call);
    for (struct influx_point *p = s->at; p < end; p++) {
        if (!is_gap(p, fills_rows)) {
            before = p->value.type == TYPE_UNKNOWN ? before : p;
            continue;
        }
        while (after < end && (after <= p || is_gap(after, fills_rows)))
            after++;
        if (fill == FILL_NUMBER ||
            (fill == FILL_NULL && (call->aggregate->function->traits & GIVES_INTEGER)))
            p->value = number;
        else if (fill == FILL_PREVIOUS && before)
            p->value = before->value;
        else if (fill == FILL_LINEAR && before && after < end)
            p->value = interpolate(r, before, after, p->ns);
    }
}

/* ---- aggregates ---- */

static void
add_rows_to_cells(struct influx_run *r, const struct influx_call *call, const struct buf *rows,
                  struct influx_cells *cells)
{
    for (size_t i = 0; call->uses_rows && i < kept_rows_count(r, rows); i++) {
        const struct influx_row *row = kept_rows_at(r, rows, i);
        if (influx_takes(call, row->value[call->field]))
            cells_add(r, call, row->series, cells_find(r, cells, row->ns),
                      (struct influx_reading){row->ns, row->value[call->field]});
    }
}

void
stream_settle_portion(struct influx_run *r, struct influx_group *g)
{
    for (uint32_t i = 0; g->cells && i < r->call_count; i++) {
        const struct influx_call *call  = &r->call[i];
        struct influx_cells      *cells = &g->cells[i];
        struct buf               *rows  = &g->rows[call->reach];
        size_t                    index = cells->settled.count;
        if (call->uses_rows && !influx_charge(r, STEPS_A_ROW * (int64_t)kept_rows_sort(r, rows)))
            return;
        if (call->aggregate->function->id == FUNCTION_INTEGRAL)
            add_rows_to_cells(r, call, rows, cells);
        else if (call->uses_rows)
            ranks_compute(r, call, rows, &cells->settled);
        for (; index < cells->settled.count; index++) {
            struct influx_point *p = &cells->settled.at[index];
            p->value               = names_keep_value(r, p->value);
            p->row                 = p->row ? kept_rows_select(r, p->row) : NULL;
        }
        cells_sort(cells);
        cells->settled_count = cells->count;
    }
    r->settled_bytes += r->stream_bytes;
    r->stream_bytes = r->value_count = 0;
}

/* The line between two readings is cut at the end of the earlier one's interval.  As in InfluxDB,
 * the rest counts for the later one's, and the intervals between them get no row. */
static void
compute_integrals(struct influx_run *r, const struct influx_call *call, struct influx_cells *cells,
                  struct influx_stream *s)
{
    const struct influx_cell *before  = NULL;
    double                    unit_ns = (double)find_unit_ns(call->aggregate, SECOND_NS);
    add_rows_to_cells(r, call, &r->group->rows[call->reach], cells);
    cells_sort(cells);
    for (uint32_t i = 0; i < cells->count; i++) {
        const struct influx_cell *cell = &cells->at[i];
        double                    area = value_number(cell->sum);
        if (cell->count == 0)
            continue;
        if (before) {
            int64_t cut_ns = influx_ns_of(
                time_min(cell->start_ms, time_max(before->bare_until_ms,
                                                  grid_step_at(&r->grid, before->start_ms).until)));
            double from = value_number(before->high.value), to = value_number(cell->low.value);
            double head_ns = influx_distance_ns(before->high.ns, cut_ns),
                   tail_ns = influx_distance_ns(cut_ns, cell->low.ns);
            double at_cut  = from + (to - from) * head_ns / (head_ns + tail_ns);
            s->at[s->count - 1].value.number += (from + at_cut) / 2 * head_ns / unit_ns;
            area += (at_cut + to) / 2 * tail_ns;
        }
        int64_t ns = r->grid.step_ms == 0 && cell->low.value.type == TYPE_INTEGER
                         ? find_start_ns(r)
                         : influx_ns_of(cell->start_ms);
        if (!stream_append(r, s, (struct influx_point){ns, VALUE_FLOAT(area / unit_ns), NULL}))
            return;
        before = cell;
    }
    s->count -= before && before->high.ns == s->at[s->count - 1].ns;
    put_in_order(r, s);
}

/* For MQTT topics, min() and max() keep the start of the range, which needs no single readings. */
static bool
keeps_times(const struct influx_run *r, const struct influx_call *call)
{
    enum influx_function_id id = call->aggregate->function->id;
    if ((id == FUNCTION_MIN || id == FUNCTION_MAX) && r->group->input == INPUT_MQTT &&
        !call->uses_rows)
        return false;
    return id == FUNCTION_TOP || id == FUNCTION_BOTTOM ||
           (r->is_one_selector && r->grid.step_ms == 0);
}

static void
compute_aggregate(struct influx_run *r, const struct influx_call *call, struct influx_cells *cells,
                  struct influx_stream *s)
{
    *s             = cells->settled;
    cells->settled = (struct influx_stream){0};
    r->value_count += s->count;
    cells_sort(cells);
    if (call->uses_rows)
        ranks_compute(r, call, &r->group->rows[call->reach], s);
    bool has_times = keeps_times(r, call);
    for (size_t i = 0; !has_times && i < s->count; i++)
        s->at[i].ns = influx_ns_of(cells_start_ms(r, s->at[i].ns));
    for (uint32_t i = 0; i < cells->count; i++) {
        if (cells->at[i].count == 0)
            continue;
        const struct influx_reading result = cells_result(call, &cells->at[i]);
        stream_append(
            r, s,
            (struct influx_point){has_times ? result.ns : influx_ns_of(cells->at[i].start_ms),
                                  result.value, NULL});
    }
    for (size_t i = 0; !has_times && r->grid.step_ms == 0 && i < s->count; i++)
        s->at[i].ns = find_start_ns(r);
    bool is_filled =
        r->grid.step_ms > 0 && s->count > 0 && !(call->aggregate->function->traits & GIVES_SEVERAL);
    if (is_filled && (r->statement->fill != FILL_NONE || r->parent))
        add_empty_intervals(r, call, cells, s);
    put_in_order(r, s);
    if (is_filled && s->count > 0)
        fill_gaps(r, call, s);
}

/* ---- transformations ---- */

static void
take_differences(const struct influx_run *r, const struct influx_node *call,
                 struct influx_stream *s)
{
    enum influx_function_id id      = call->function->id;
    int64_t                 step_ns = r->grid.step_ms > 0 ? r->grid.step_ms * MS_NS : SECOND_NS;
    int64_t                 unit_ns = find_unit_ns(call, id == FUNCTION_ELAPSED ? 1 : step_ns);
    struct influx_point     before  = s->at[0];
    size_t                  kept    = 0;
    for (size_t i = 1; i < s->count; i++) {
        const struct influx_point p = s->at[i];
        if (p.ns == before.ns && id != FUNCTION_ELAPSED)
            continue;
        struct influx_value change = value_combine(OP_SUBTRACT, p.value, before.value);
        double              units  = influx_distance_ns(before.ns, p.ns) / (double)unit_ns;
        before                     = p;
        if ((call->function->traits & IS_NON_NEGATIVE) && value_number(change) < 0)
            continue;
        if (id == FUNCTION_DERIVATIVE)
            change = value_combine(OP_DIVIDE, change, VALUE_FLOAT(units));
        else if (id == FUNCTION_ELAPSED)
            change = value_cast(r->statement->is_descending ? -units : units, TYPE_INTEGER);
        s->at[kept++] = (struct influx_point){p.ns, change, NULL};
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
        sum += value_number(s->at[i].value);
        if (i + 1 < window)
            continue;
        const struct influx_point average = {s->at[i].ns, VALUE_FLOAT(sum / (double)window), NULL};
        sum -= value_number(s->at[kept].value);
        s->at[kept++] = average;
    }
    s->count = kept;
}

/* As in InfluxDB, the window grows with the first points, and gives no result until it is full. */
static void
take_exponential_averages(struct influx_stream *s, int64_t window)
{
    double average = 0;
    size_t kept    = 0;
    for (size_t i = 0; i < s->count; i++) {
        int64_t count = time_min((int64_t)i + 1, window);
        average += (value_number(s->at[i].value) - average) * (2 / (double)(count + 1));
        if (count == window)
            s->at[kept++] = (struct influx_point){s->at[i].ns, VALUE_FLOAT(average), NULL};
    }
    s->count = kept;
}

/* Applies the transformations from the innermost one up to this one. */
static void
transform(const struct influx_run *r, const struct influx_node *call, struct influx_stream *s)
{
    size_t kept = 0;
    if (call->kind != NODE_CALL || influx_is_aggregate(call))
        return;
    transform(r, call->left, s);
    for (size_t i = 0; i < s->count; i++)
        if (s->at[i].value.type >=
            (call->function->traits & TAKES_TEXTS ? TYPE_TEXT : TYPE_BOOLEAN))
            s->at[kept++] = s->at[i];
    s->count = kept;
    if (call->function->id == FUNCTION_MOVING_AVERAGE)
        take_moving_averages(s, (uint64_t)call->left->next->integer);
    else if (call->function->id == FUNCTION_EXPONENTIAL_AVERAGE)
        take_exponential_averages(s, call->left->next->integer);
    else if (call->function->id == FUNCTION_CUMULATIVE_SUM)
        for (size_t i = 1; i < s->count; i++)
            s->at[i].value = value_combine(OP_ADD, s->at[i].value, s->at[i - 1].value);
    else if (s->count > 0)
        take_differences(r, call, s);
}

void
stream_compute(struct influx_run *r, uint32_t call_index)
{
    const struct influx_statement *statement = r->statement;
    const struct influx_call      *call      = &r->call[call_index];
    const struct buf              *rows      = &r->group->rows[call->reach];
    struct influx_cells           *cells     = &r->group->cells[call_index];
    struct influx_stream          *s         = &r->stream[call_index];
    size_t                         count     = call->uses_rows ? kept_rows_count(r, rows) : 0;
    if (!influx_charge(r, STEPS_A_ROW * (int64_t)count))
        return;
    for (size_t i = 0; !call->aggregate && i < count; i++) {
        const struct influx_row *row =
            kept_rows_at(r, rows, statement->is_descending ? count - 1 - i : i);
        stream_append(r, s, (struct influx_point){row->ns, row->value[call->field], NULL});
    }
    if (call->aggregate && call->aggregate->function->id == FUNCTION_INTEGRAL)
        compute_integrals(r, call, cells, s);
    else if (call->aggregate)
        compute_aggregate(r, call, cells, s);
    cells_clear(r, cells);
    influx_charge(r, (int64_t)s->count);
    transform(r, call->node, s);
    s->next = statement->offset;
    if (statement->limit > 0 && s->count > s->next + statement->limit)
        s->count = s->next + statement->limit;
}
