/* table.c - makes the rows of a SELECT, a few thousand values at a time.  They go into the answer,
 * or from a subquery into the fold of its parent.
 *
 * A row of a statement with calls joins the points of their streams that have the same time. */
#include "history/influx/run.h"

#include "base/mem.h"
#include "front/render.h"

enum { STEPS_A_CALL = 20000, STEPS_A_VALUE = 4 };

/* ---- groups ---- */

/* Without an interval, only the newest reading counts for last(). */
static bool
call_has_value(struct influx_run *r, struct influx_group *g, uint32_t index)
{
    const struct influx_call  *call  = &r->call[index];
    const struct influx_cells *cells = &g->cells[index];
    struct buf                *rows  = &g->rows[call->reach];
    bool is_final                    = r->grid.step_ms == 0 && (call->types & (1u << TYPE_ENDED));
    if (!call->uses_rows)
        return cells->has_value && !(is_final && cells->at->high.value.type == TYPE_ENDED);
    for (size_t i = 0; i < cells->settled.count; i++)
        if (cells->settled.at[i].value.type != TYPE_ENDED)
            return true;
    for (size_t i = is_final ? kept_rows_sort(r, rows) : kept_rows_count(r, rows); i-- > 0;) {
        const struct influx_value value = kept_rows_at(r, rows, i)->value[call->field];
        if (influx_takes(call, value) && (is_final || value.type != TYPE_ENDED))
            return value.type != TYPE_ENDED;
    }
    return false;
}

/* A topic that carries only a name or an address would get an empty tile from last(). */
static bool
has_only_words(struct influx_run *r, struct influx_group *g)
{
    bool takes_words = false;
    for (uint32_t i = 0; i < r->call_count; i++)
        takes_words |= (r->call[i].types & (1u << TYPE_ENDED)) != 0;
    if (!takes_words || g->input != INPUT_MQTT)
        return false;
    for (uint32_t i = 0; i < r->call_count; i++)
        if (call_has_value(r, g, i))
            return false;
    return true;
}

/* SLIMIT and SOFFSET count within each measurement, before ORDER BY. */
static void
choose_groups(struct influx_run *r)
{
    const struct influx_statement *s     = r->statement;
    uint32_t                       index = 0;
    struct str                     last  = STR("");
    names_sort(&r->groups);
    r->shown =
        (struct influx_group **)mem_new((r->groups.count + 1) * sizeof(struct influx_group *));
    r->shown_count = r->shown_index = 0;
    for (uint32_t i = 0; i < r->groups.count; i++) {
        struct influx_group *g = r->groups.at[i]->data;
        if (!g->cells)
            continue;
        if (has_only_words(r, g)) {
            influx_warn(r, WARNING_TEXTS,
                        "no series has a last value: each ends with a string such as unavailable, "
                        "or with a word that the broker keeps only with the option readings");
            continue;
        }
        r->query->shared->has_mqtt_values |= g->input == INPUT_MQTT;
        index = str_eq(g->series.measurement, last) ? index + 1 : 0;
        last  = g->series.measurement;
        if (index >= s->series_offset &&
            (s->series_limit == 0 || index - s->series_offset < s->series_limit) &&
            (!r->parent || condition_allows(r->parent, &g->series)))
            r->shown[r->shown_count++] = g;
    }
}

struct influx_group *
table_group_at(const struct influx_run *r, uint32_t index)
{
    return r->shown[r->statement->is_descending ? r->shown_count - 1 - index : index];
}

static void
begin_group(struct influx_run *r)
{
    if (portions_read_more_groups(r))
        return;
    r->group = table_group_at(r, r->shown_index);
    for (uint32_t reach = 0; reach <= INFLUX_REACH_MAX; reach++)
        kept_rows_sort(r, &r->group->rows[reach]);
    for (uint32_t i = 0; i < r->call_count || i < r->field_count; i++)
        r->output[i] = VALUE_NONE;
    r->row_index    = r->statement->offset;
    r->passed_rows  = 0;
    r->stream_count = 0;
}

static void
end_group(struct influx_run *r)
{
    for (uint32_t i = 0; i < r->call_count; i++)
        stream_clear(&r->stream[i]);
    answer_end_series(r);
    r->value_count  = r->parent ? 0 : r->value_count;
    r->stream_bytes = 0;
    r->group        = NULL;
    r->shown_index++;
}

static void
write_head(struct influx_run *r)
{
    const struct influx_series *s   = &r->group->series;
    struct buf                 *out = &r->query->out;
    answer_begin_series(r, s->measurement);
    for (uint32_t i = 0; i < s->tag_count; i++) {
        render(out, i > 0 ? STR(",") : STR("\"tags\":{"));
        render_text(out, s->tag[i].key);
        render(out, STR(":"));
        render_text(out, s->tag[i].value);
    }
    render(out, s->tag_count > 0 ? STR("},\"columns\":[") : STR("\"columns\":["));
    render_text(out, r->time_name);
    for (uint32_t i = 0; i < r->column_count; i++) {
        render(out, STR(","));
        render_text(out, r->column[i].name);
    }
    render(out, STR("]"));
}

/* ---- rows ---- */

/* fill() also applies to a column that has no point at the time of a row. */
static void
set_value(struct influx_run *r, uint32_t index, struct influx_value value)
{
    if (value.type == TYPE_NONE && r->statement->fill == FILL_NUMBER)
        value = plan_fill_value(r, r->call_count > 0 ? plan_type_of(r, r->call[index].node)
                                                     : r->field_type[index]);
    if (value.type != TYPE_NONE || r->statement->fill != FILL_PREVIOUS)
        r->output[index] = value;
}

/* Returns the current group's tag that the parent reads as this field, as in distinct(host). */
static struct influx_value
find_tag_for_parent(const struct influx_run *r, uint32_t field)
{
    if (r->parent->field_type[field] != TYPE_TEXT || r->output[0].type == TYPE_UNKNOWN)
        return VALUE_NONE;
    const struct str tag = sources_find_tag(&r->group->series, r->parent->field[field]);
    return tag.n > 0 || ((r->parent->call_count == 0 || !r->parent->is_selected[field]) &&
                         names_find(&r->dimensions, STR(""), r->parent->field[field]))
               ? value_of_text(tag)
               : VALUE_NONE;
}

static void
pass_row_to_parent(struct influx_run *r, int64_t ns, const struct influx_scope *scope)
{
    struct influx_run *parent = r->parent;
    for (uint32_t i = 0; i < parent->field_count; i++)
        parent->value[i] = find_tag_for_parent(r, i);
    for (uint32_t i = r->column_count; i-- > 0;) {
        const struct influx_column *c = &r->column[i];
        if (c->outer_field >= parent->field_count)
            continue;
        struct influx_value value = condition_compute(c->node, scope);
        if (value.type == TYPE_FLOAT)
            value.is_among_words = r->call_count == 0 && words_surround(r, c->node, scope);
        parent->value[c->outer_field] = value;
    }
    influx_charge(r, parent->node_count + parent->condition_node_count);
    r->group->series.is_sorted_by_name =
        parent->call_count == 0 && !parent->statement->sources->next &&
        !r->statement->is_descending && r->has_aggregates && r->grid.step_ms == 0;
    fold_add(parent, &r->group->series, ns, parent->value);
}

static void
write_row(struct influx_run *r, int64_t ns, const struct influx_scope *scope)
{
    if (r->parent) {
        pass_row_to_parent(r, ns, scope);
        return;
    }
    if (r->written_rows == 0)
        write_head(r);
    answer_begin_row(r);
    answer_time(r, ns);
    for (uint32_t i = 0; i < r->column_count; i++) {
        render(&r->query->out, STR(","));
        answer_value(&r->query->out, r->call_count > 0
                                         ? condition_compute(r->column[i].node, scope)
                                         : words_compute(r, r->column[i].node, scope));
    }
}

static const struct influx_point *
peek_point(const struct influx_stream *s)
{
    return s->next < s->count ? &s->at[s->next] : NULL;
}

/* These two return false if the group has no further row. */
static bool
write_joined_row(struct influx_run *r)
{
    const struct influx_point *first = NULL;
    for (const struct influx_stream *s = r->stream; s < r->stream + r->call_count; s++) {
        const struct influx_point *point = peek_point(s);
        if (point && (!first || (point->ns == first->ns
                                     ? point->value.type == TYPE_UNKNOWN
                                     : (point->ns < first->ns) != r->statement->is_descending)))
            first = point;
    }
    if (!first)
        return false;
    const struct influx_value missing =
        first->value.type == TYPE_UNKNOWN ? first->value : VALUE_NONE;
    for (uint32_t i = 0; i < r->call_count; i++) {
        const struct influx_point *point     = peek_point(&r->stream[i]);
        bool                       is_in_row = point && point->ns == first->ns;
        r->stream[i].next += is_in_row;
        set_value(r, i, is_in_row ? point->value : missing);
    }
    const struct influx_row *row = first->row;
    write_row(r, first->ns,
              &(struct influx_scope){row ? row->series : NULL, row ? row->value : NULL, r->output});
    return true;
}

static bool
write_reading_row(struct influx_run *r)
{
    size_t count = kept_rows_count(r, r->group->rows), index = r->row_index - r->passed_rows;
    if (r->statement->limit > 0 && r->row_index >= kept_rows_needed(r))
        return false;
    if (index >= count) {
        for (uint32_t i = 0; i < r->field_count; i++) /* for fill(previous) */
            r->output[i] = r->statement->fill == FILL_PREVIOUS ? names_keep_value(r, r->output[i])
                                                               : VALUE_NONE;
        r->passed_rows += count;
        return portions_read_more_times(r);
    }
    r->row_index++;
    const struct influx_row *row =
        kept_rows_at(r, r->group->rows, r->statement->is_descending ? count - 1 - index : index);
    for (uint32_t i = 0; i < r->field_count; i++)
        set_value(r, i, value_is_null(row->value[i]) ? VALUE_NONE : row->value[i]);
    write_row(r, row->ns, &(struct influx_scope){row->series, r->output, NULL});
    return true;
}

bool
table_write(struct influx_run *r)
{
    const struct influx_query *q = r->query;
    int64_t row_steps            = r->node_count + STEPS_A_VALUE * ((int64_t)r->column_count + 1),
            steps_before         = q->steps;
    if (!r->shown)
        choose_groups(r);
    while (r->shown_index < r->shown_count) {
        if (steps_before - q->steps > STEPS_A_CALL || q->out.n >= INFLUX_PIECE_BYTES ||
            r->stage != STAGE_WRITE || influx_has_failed(r))
            return false;
        if (!r->group)
            begin_group(r);
        else if (r->stream_count < r->call_count)
            stream_compute(r, r->stream_count++);
        else if (influx_charge(r, row_steps) &&
                 !(r->call_count > 0 ? write_joined_row(r) : write_reading_row(r)))
            end_group(r);
    }
    mem_free((void *)r->shown);
    r->shown = NULL;
    return true;
}
