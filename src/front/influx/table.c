/* table.c - writes the series of the answer to a SELECT, a few thousand values at a time.
 *
 * A row of a statement with calls joins the points of their streams that have the same time. */
#include "front/influx/run.h"

#include "base/mem.h"
#include "front/render.h"

enum { STEPS_A_CALL = 20000, STEPS_A_VALUE = 4 };

/* ---- the series ---- */

/* SLIMIT and SOFFSET count within each measurement, before ORDER BY. */
static void
limit_groups(struct influx_run *r)
{
    const struct influx_statement *s    = r->statement;
    uint32_t                       kept = 0, index = 0;
    struct str                     last = STR("");
    for (uint32_t i = 0; i < r->group_count; i++) {
        index = str_eq(r->group[i].measurement, last) ? index + 1 : 0;
        last  = r->group[i].measurement;
        if (index >= s->series_offset &&
            (s->series_limit == 0 || index - s->series_offset < s->series_limit))
            r->group[kept++] = r->group[i];
    }
    r->group_count = kept;
}

static void
make_groups(struct influx_run *r)
{
    uint32_t count = r->topics.count;
    for (uint32_t reach = 0; reach <= INFLUX_REACH_MAX; reach++)
        count += r->set[reach] ? r->set[reach]->topic_count : 0;
    struct str *topics = mem_new((count + 1) * sizeof *topics);
    for (count = 0; count < r->topics.count; count++)
        topics[count] = r->topics.at[count]->topic;
    for (uint32_t reach = 0; reach <= INFLUX_REACH_MAX; reach++)
        for (uint32_t i = 0; r->set[reach] && i < r->set[reach]->topic_count; i++)
            topics[count++] = r->set[reach]->topic[i].name;
    names_make_groups(r, topics, names_sort_texts(topics, count));
    mem_free(topics);
    limit_groups(r);
}

static const struct influx_group *
current_group(const struct influx_run *r)
{
    return &r->group[r->statement->is_descending ? r->group_count - 1 - r->group_index
                                                 : r->group_index];
}

static void
begin_group(struct influx_run *r)
{
    const struct str topic = current_group(r)->topic;
    r->rows                = names_find(&r->topics, topic, STR(""));
    if (r->rows)
        fetch_sort_rows(r, r->rows);
    for (uint32_t i = 0; i < r->call_count; i++)
        stream_compute(r, r->call[i], topic, &r->stream[i]);
    for (uint32_t i = 0; i < r->call_count || i < r->field_count; i++)
        r->value[i] = NAN;
    r->row_index   = r->statement->offset;
    r->is_in_group = true;
}

/* A tag other than `topic` is empty in each series. */
static void
write_tags(struct influx_run *r, struct str topic)
{
    struct buf *out   = &r->query->out;
    uint32_t    count = 0;
    for (const struct influx_node *n = r->statement->dimensions; n; n = n->next)
        if (n->kind == NODE_NAME && !str_eq(n->text, TOPIC_TAG)) {
            render(out, count++ > 0 ? STR(",") : STR("\"tags\":{"));
            render_text(out, n->text);
            render(out, STR(":\"\""));
        }
    if (r->is_by_topic) {
        render(out, count++ > 0 ? STR(",\"topic\":") : STR("\"tags\":{\"topic\":"));
        render_text(out, topic);
    }
    render(out, count > 0 ? STR("},") : STR(""));
}

static void
write_head(struct influx_run *r)
{
    struct buf *out = &r->query->out;
    answer_begin_series(r, current_group(r)->measurement);
    write_tags(r, current_group(r)->topic);
    render(out, STR("\"columns\":["));
    render_text(out, r->time_name);
    for (uint32_t i = 0; i < r->column_count; i++) {
        render(out, STR(","));
        render_text(out, r->column[i].name);
    }
    render(out, STR("]"));
}

/* ---- rows ---- */

static bool
gives_integers(const struct influx_node *n)
{
    while (n->kind == NODE_CALL &&
           (n->function->id == FUNCTION_DIFFERENCE || n->function->id == FUNCTION_CUMULATIVE_SUM))
        n = n->left;
    return n->kind == NODE_CALL && n->function->id == FUNCTION_COUNT;
}

/* fill() also applies to a column that has no point at the time of a row. */
static void
set_value(struct influx_run *r, uint32_t index, double value)
{
    double number = r->statement->fill_value;
    if (isnan(value) && r->statement->fill == FILL_NUMBER)
        value = r->call_count > 0 && gives_integers(r->call[index]) ? trunc(number) : number;
    if (!isnan(value) || r->statement->fill != FILL_PREVIOUS)
        r->value[index] = value;
}

static void
write_row(struct influx_run *r, int64_t ms, int64_t ns, struct str topic)
{
    struct buf *out      = &r->query->out;
    int64_t     start_ms = time_index(r->start_ns, MS_NS);
    if (r->written_rows == 0)
        write_head(r);
    answer_begin_row(r);
    if (ms == INFLUX_START_MS)
        answer_time(r, start_ms, (r->start_ns % MS_NS + MS_NS) % MS_NS);
    else
        answer_time(r, ms, ns);
    for (uint32_t i = 0; i < r->column_count; i++) {
        const struct influx_node *n = r->column[i].node;
        render(out, STR(","));
        if (n->kind != NODE_NAME || n->type != NAME_TAG)
            answer_number(out, condition_compute(n, r->value));
        else if (str_eq(n->text, TOPIC_TAG))
            render_text(out, topic);
        else
            render(out, STR("null"));
    }
}

/* These two return false if the series has no further row. */
static bool
write_joined_row(struct influx_run *r)
{
    const struct influx_point *first = NULL;
    for (const struct influx_stream *s = r->stream; s < r->stream + r->call_count; s++)
        if (s->next < s->count && (!first || (influx_compare_times(&s->at[s->next], first) < 0) !=
                                                 r->statement->is_descending))
            first = &s->at[s->next];
    for (uint32_t i = 0; first && i < r->call_count; i++) {
        struct influx_stream *s = &r->stream[i];
        set_value(r, i,
                  s->next < s->count && influx_compare_times(&s->at[s->next], first) == 0
                      ? s->at[s->next++].value
                      : NAN);
    }
    if (first)
        write_row(r, first->ms, first->ns, STR(""));
    return first != NULL;
}

static bool
write_reading_row(struct influx_run *r)
{
    const struct influx_row *row = fetch_row(r, r->rows, r->row_index++);
    if (!row || (r->statement->limit > 0 && r->written_rows == r->statement->limit))
        return false;
    for (uint32_t i = 0; i < r->field_count; i++)
        set_value(r, i, row->value[i]);
    write_row(r, row->ms, row->ns, *row->topic);
    return true;
}

bool
table_write(struct influx_run *r)
{
    int64_t row_steps     = r->node_count + STEPS_A_VALUE * ((int64_t)r->column_count + 1);
    size_t  values_before = r->value_count, bytes_before = r->query->out.n;
    if (!r->group)
        make_groups(r);
    for (int64_t steps = 0; r->group_index < r->group_count; steps += row_steps) {
        size_t other_steps = r->value_count - values_before + (r->query->out.n - bytes_before) / 64;
        if (steps + (int64_t)other_steps > STEPS_A_CALL || !influx_charge(r, row_steps))
            return false;
        if (!r->is_in_group) {
            begin_group(r);
        } else if (!(r->call_count > 0 ? write_joined_row(r) : write_reading_row(r))) {
            answer_end_series(r);
            r->is_in_group = false;
            r->group_index++;
        }
    }
    return true;
}
