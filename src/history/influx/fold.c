/* fold.c - brings samples, sums and the rows of subqueries to the cells and rows of their groups.
 */
#include "history/influx/run.h"

#include "base/mem.h"
#include "front/render.h"

/* ---- groups ---- */

/* The key sorts by the values of the tags.  Their lengths follow, since a value may have any byte.
 */
static struct influx_group *
find_group(struct influx_run *r, const struct influx_series *s, struct str measurement)
{
    uint32_t   count = r->dimensions.count;
    struct buf key   = {0};
    influx_charge(r, (int64_t)count * (s->tag_count + 1));
    for (uint32_t i = 0; i < count; i++) {
        render(&key, sources_find_tag(s, r->dimensions.at[i]->text));
        render(&key, STR("\0"));
    }
    for (uint32_t i = 1; i < count; i++)
        buf_sayf(&key, "%zu,", sources_find_tag(s, r->dimensions.at[i]->text).n);
    struct influx_name *name = names_add(r, &r->groups, measurement, buf_str(&key));
    buf_fini(&key);
    if (name->data)
        return name->data;
    struct influx_group *g = names_attach(r, name, sizeof *g + count * sizeof *s->tag);
    g->input               = s->input;
    g->series = (struct influx_series){INPUT_SUBQUERY, name->text, .measurement = name->owner,
                                       .tag = (void *)(g + 1), count};
    for (uint32_t i = 0; i < count; i++) {
        const struct str tag = r->dimensions.at[i]->text;
        g->series.tag[i]     = (struct influx_tag){tag, sources_find_tag(s, tag)};
    }
    return g;
}

static void
find_groups(struct influx_run *r, struct influx_series *s)
{
    struct str measurements[2];
    if (s->group_count > 0)
        return;
    s->group_count = sources_find_measurements(r, s, measurements);
    for (uint32_t i = 0; i < s->group_count; i++)
        s->group[i] = find_group(r, s, measurements[i]);
}

static size_t
count_cells_bytes(const struct influx_run *r)
{
    return (r->call_count + 1) * sizeof(struct influx_cells);
}

static struct influx_group *
use_group(struct influx_run *r, struct influx_group *g)
{
    if (g->cells)
        return g;
    uint32_t count_max = (uint32_t)time_min(INFLUX_GROUPS_MAX, INFLUX_SERIES_MAX / r->field_count);
    g->cells           = mem_new(count_cells_bytes(r));
    r->query->shared->array_bytes += count_cells_bytes(r);
    if (++r->used_group_count > count_max)
        influx_fail(r,
                    "max-select-series limit exceeded: more than %u topics or series have values; "
                    "add a condition on a tag",
                    count_max);
    return g;
}

static bool
keeps_rows(const struct influx_run *r)
{
    for (uint32_t i = 0; i < r->call_count; i++)
        if (r->call[i].uses_rows && r->call[i].reach == r->reach)
            return true;
    return r->call_count == 0 && r->stage == STAGE_READ;
}

/* Topics that only add to the cells of one group share a series, so their number has no limit. */
static struct influx_series *
find_series(struct influx_run *r, struct str topic)
{
    if (r->is_one_mqtt_group && r->input == INPUT_MQTT && !condition_has_fields(r) &&
        !keeps_rows(r))
        topic = STR("");
    if (!r->recent || !str_eq(r->recent->name, topic))
        r->recent = sources_find_series(r, topic);
    if (r->recent)
        find_groups(r, r->recent);
    return r->recent;
}

struct influx_series *
fold_use_series(struct influx_run *r, struct str topic)
{
    struct influx_series *s = find_series(r, topic);
    for (uint32_t i = 0; s && i < s->group_count; i++)
        use_group(r, s->group[i]);
    return s;
}

static void
clear_reach(struct influx_run *r, struct influx_group *g, uint32_t reach)
{
    for (uint32_t i = 0; g->cells && i < r->call_count; i++)
        if (r->call[i].reach == reach)
            cells_drop_unsettled(r, &g->cells[i]);
    kept_rows_clear(r, &g->rows[reach]);
    g->cut_series = NULL;
}

void
fold_drop_portion(struct influx_run *r)
{
    for (uint32_t i = 0; i < r->groups.count; i++) {
        struct influx_group *g = r->groups.at[i]->data;
        for (uint32_t reach = 0; g->cells && reach <= INFLUX_REACH_MAX; reach++)
            clear_reach(r, g, reach);
    }
    names_clear(r, &r->row_texts);
}

void
fold_clear(struct influx_run *r)
{
    fold_drop_portion(r);
    for (uint32_t i = 0; i < r->groups.count; i++) {
        struct influx_group *g = r->groups.at[i]->data;
        for (uint32_t k = 0; g->cells && k < r->call_count; k++)
            cells_clear(r, &g->cells[k]);
        mem_free(g->cells);
        *g = (struct influx_group){g->series, .input = g->input};
    }
    arena_fini(&r->selected_rows);
    r->query->shared->array_bytes -= count_cells_bytes(r) * r->used_group_count;
    r->settled_bytes    = 0;
    r->used_group_count = 0;
}

/* ---- samples ---- */

static bool
has_selected_value(const struct influx_run *r, const struct influx_value *values)
{
    for (uint32_t i = 0; i < r->field_count; i++)
        if (r->is_selected[i] &&
            (r->has_aggregates ? values[i].type != TYPE_NONE : !value_is_null(values[i])))
            return true;
    return false;
}

static void
keep_row(struct influx_run *r, struct influx_group *g, const struct influx_row *head,
         const struct influx_value *values)
{
    kept_rows_trim(r, g);
    if (portions_admit_row(r, use_group(r, g), head->ns, values))
        kept_rows_append(r, &g->rows[r->reach], head, values);
}

static void
add_to_cells(struct influx_run *r, const struct influx_series *s, struct influx_group *g,
             int64_t ns, const struct influx_value *values)
{
    for (uint32_t i = 0; i < r->call_count; i++) {
        const struct influx_call *call     = &r->call[i];
        const struct influx_value value    = values[call->field];
        bool                      is_taken = !call->uses_rows && influx_takes(call, value);
        if (call->reach != r->reach || (!is_taken && value.type != TYPE_UNKNOWN))
            continue;
        struct influx_cell *cell = cells_find(r, &use_group(r, g)->cells[i], ns);
        g->cells[i].has_value |= is_taken && value.type != TYPE_ENDED;
        if (is_taken)
            cells_add(r, call, s, cell, (struct influx_reading){ns, value});
        else
            cell->bare_until_ms = time_max(cell->bare_until_ms, cell->start_ms + 1);
    }
}

void
fold_add(struct influx_run *r, struct influx_series *s, int64_t ns,
         const struct influx_value *values)
{
    if (influx_has_failed(r) || !has_selected_value(r, values) || !condition_holds(r, s, values))
        return;
    find_groups(r, s);
    for (uint32_t i = 0; i < s->group_count; i++) {
        add_to_cells(r, s, s->group[i], ns, values);
        if (keeps_rows(r))
            keep_row(r, s->group[i], &(struct influx_row){ns, s, r->serial++, false}, values);
    }
    if (r->stage == STAGE_PROBE)
        r->found = span_hull(r->found, span_around(time_index(ns, MS_NS), 1));
    r->found_count++;
}

/* ---- the callbacks for the source ---- */

static void
report_to_source(struct influx_run *r)
{
    if (!influx_hold_memory(r) || r->is_disordered || r->portion.state == PORTION_TOO_LARGE)
        r->fold.is_stopped = true;
}

/* Home Assistant sends these instead of a number.  As values, they would make Grafana take the
 * whole column for texts. */
static bool
means_no_value(struct str text)
{
    return text.n == 0 || str_eq(text, STR("unavailable")) || str_eq(text, STR("unknown"));
}

/* The log has texts that the statistics would not keep, and both have to give the same answer. */
static struct influx_value
convert_reading(struct influx_run *r, const struct reading *reading, enum influx_type type)
{
    bool is_written = r->input == INPUT_WRITTEN;
    if (reading->kind == READING_TEXT &&
        (is_written || (r->query->request.keeps_texts && !means_no_value(reading->text))))
        return value_of_text(reading->text);
    if (reading->kind == READING_END && !reading->is_long && !is_written) /* null or a date */
        return VALUE_NONE;
    if (!reading_is_number(reading))
        return (struct influx_value){.type = TYPE_ENDED};
    if (reading->kind == READING_NUMBER || !is_written || type == TYPE_FLOAT)
        return VALUE_FLOAT(reading_number(reading));
    return (struct influx_value){type == TYPE_BOOLEAN ? type : TYPE_INTEGER,
                                 .integer = reading->integer};
}

static void
on_sample(void *run, const struct feed *feed, const struct sample *sample,
          const struct reading *const *readings)
{
    struct influx_run *r           = run;
    int64_t            ns          = influx_ns_of(sample->ms) + sample->ns;
    bool               has_reading = false;
    for (uint32_t i = 0; i < r->field_count; i++) {
        r->value[i] = readings[i] ? convert_reading(r, readings[i], r->field_type[i]) : VALUE_NONE;
        has_reading |= readings[i] != NULL;
        if (readings[i] && reading_is_word(readings[i]))
            words_note(r, feed->leg.to, i);
        r->has_met_0_or_1 |= r->value[i].type == TYPE_FLOAT && !number_is_other(r->value[i].number);
    }
    struct influx_series *s = has_reading ? find_series(r, feed->leg.to) : NULL;
    if (s)
        fold_add(r, s, ns, r->value);
    report_to_source(r);
}

/* Puts the mean of a bare row into r->value, and returns true if that meets the condition. */
static bool
judge_bare_row(struct influx_run *r, const struct influx_series *s, const struct series_sum *sum)
{
    const struct summary *v = &sum->values;
    if ((r->source->query.need == NEEDS_MESSAGES || s->twin) && r->window.from == -FAR_MS)
        influx_warn(r, WARNING_ROWS,
                    "some single readings of this range are gone, so the rows of 5 minutes or of "
                    "an hour stand for them: the option readings keeps them for longer");
    for (uint32_t i = 0; i < r->field_count; i++)
        r->value[i] = VALUE_NONE;
    bool is_boolean = r->field_type[sum->field] == TYPE_BOOLEAN && s->input == INPUT_WRITTEN;
    r->value[sum->field] =
        is_boolean ? value_cast(v->last, TYPE_BOOLEAN) : VALUE_FLOAT(summary_mean(v));
    r->has_met_0_or_1 |= !number_is_other(summary_mean(v));
    return condition_holds(r, s, r->value);
}

static void
add_sum(struct influx_run *r, struct influx_series *s, struct influx_group *g,
        const struct series_sum *sum, bool counts)
{
    int64_t ns = influx_ns_of(sum->times.from);
    for (uint32_t i = 0; r->has_aggregates && i < r->call_count; i++) {
        const struct influx_call *call = &r->call[i];
        if (call->reach != r->reach || call->field != sum->field || call->uses_courses)
            continue;
        struct influx_cell *cell = cells_find(r, &use_group(r, g)->cells[i], ns);
        g->cells[i].has_value |= counts;
        if (sum->kind != SUM_EXACT)
            cell->bare_until_ms = time_max(cell->bare_until_ms, sum->times.until);
        if (counts && !call->uses_rows &&
            (sum->kind != SUM_REST || call->aggregate->function->id < FUNCTION_FIRST))
            cells_add_sum(r, call, s, cell, sum);
    }
    if (counts && sum->kind == SUM_BARE && keeps_rows(r))
        keep_row(r, g, &(struct influx_row){ns, s, r->serial++, true}, r->value);
}

static void
on_sum(void *run, const struct feed *feed, const struct series_sum *sum)
{
    struct influx_run    *r = run;
    struct influx_series *s = r->is_selected[sum->field] ? find_series(r, feed->leg.to) : NULL;
    if (s && sum->kind == SUM_BARE && sum->values.count == 0 && r->window.from == -FAR_MS)
        influx_warn(r, WARNING_CUT_ROWS,
                    "the result leaves out a row of 5 minutes or of an hour, whose single readings "
                    "are gone, because the start of the range or a rename divides it: begin the "
                    "range at a whole hour in UTC");
    if (s) {
        bool counts = sum->values.count > 0 &&
                      (sum->kind == SUM_EXACT || judge_bare_row(r, s, sum)) &&
                      (sum->kind != SUM_REST || !condition_has_fields(r));
        for (uint32_t i = 0; i < s->group_count; i++)
            add_sum(r, s, s->group[i], sum, counts);
    }
    report_to_source(r);
}

static void
on_clear(void *run)
{
    struct influx_run *r = run;
    for (uint32_t i = 0; i < r->groups.count; i++) {
        struct influx_group *g = r->groups.at[i]->data;
        if (g->input == r->input)
            clear_reach(r, g, r->reach);
    }
}

static const struct influx_cell *
find_only_cell(const struct influx_group *g, uint32_t call_index)
{
    const struct influx_cell *cell = g->cells ? g->cells[call_index].at : NULL;
    return cell && cell->count > 0 ? cell : NULL;
}

static int64_t
find_last_ms(void *run, struct str topic, uint32_t field)
{
    struct influx_run          *r     = run;
    const struct influx_series *s     = find_series(r, topic);
    uint32_t                    index = 0;
    int64_t                     ms    = FAR_MS;
    while (index < r->call_count && r->call[index].field != field)
        index++;
    for (uint32_t i = 0; s && index < r->call_count && i < s->group_count; i++) {
        const struct influx_cell *cell = find_only_cell(s->group[i], index);
        ms = time_min(ms, cell ? time_index(cell->high.ns, MS_NS) : -FAR_MS);
    }
    return ms;
}

static struct span
find_needed_ns(void *run, struct str topic)
{
    struct influx_run          *r  = run;
    const struct influx_series *s  = find_series(r, topic);
    const struct influx_group  *g  = s && s->group_count == 1 ? s->group[0] : NULL;
    struct span                 ns = {-INT64_MAX, INT64_MAX};
    if (g && g->cut_series && r->statement->is_descending)
        ns.from = g->cut_ns + (str_compare(s->name, g->cut_series->name) < 0);
    else if (g && g->cut_series)
        ns.until = g->cut_ns;
    return ns;
}

static bool
has_enough_in_group(struct influx_run *r, struct influx_group *g)
{
    size_t needed = r->has_aggregates ? 1 : kept_rows_needed(r);
    if (g->is_skipped || r->portion.state == PORTION_CENSUS)
        return g->is_skipped || g->census_count >= needed;
    if (keeps_rows(r))
        return kept_rows_count(r, g->rows) >= needed * r->field_count ||
               (kept_rows_count(r, g->rows) >= needed && kept_rows_sort(r, g->rows) >= needed);
    for (uint32_t i = 0; i < r->call_count; i++)
        if (!find_only_cell(g, i))
            return false;
    return r->has_aggregates || r->found_count >= needed;
}

/* An empty topic asks about all topics. */
bool
fold_has_enough(void *run, struct str topic)
{
    struct influx_run *r = run;
    if (topic.n == 0 && (r->input != INPUT_MQTT || !r->is_one_mqtt_group))
        return false;
    const struct influx_series *s =
        find_series(r, r->input == INPUT_MQTT && r->is_one_mqtt_group ? STR("") : topic);
    for (uint32_t i = 0; s && i < s->group_count; i++)
        if (!has_enough_in_group(r, s->group[i]))
            return false;
    return true;
}

void
fold_connect(struct influx_run *r)
{
    r->fold =
        (struct series_fold){r,
                             on_sample,
                             on_sum,
                             sources_note_name,
                             on_clear,
                             .find_last_ms   = find_last_ms,
                             .find_needed_ns = kept_rows_needed(r) > 0 ? find_needed_ns : NULL,
                             .on_words       = words_note,
                             .room           = r->query->request.room};
    r->recent = NULL;
    report_to_source(r);
}
