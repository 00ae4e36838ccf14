/* fetch.c - chooses the reads of a statement, and keeps what they find.
 *
 * Aggregates need one read for each reach, whose set of series has the result.  Single readings
 * need one read, whose set only passes their values on; the rows are kept here.
 *
 * last() and LIMIT often need only one end of a long range.  The statistics begin at that end, and
 * stop when the statement has enough.  Without them, a *probe* reads the log in the same way.  The
 * order of the log is not quite that of the readings' times, so the probe only shortens the range,
 * and the ordinary read follows. */
#include "front/influx/run.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/topics/filter.h"

#include <stdlib.h>

/* ---- rows ---- */

static size_t
row_bytes(const struct influx_run *r)
{
    return sizeof(struct influx_row) + r->field_count * sizeof(double);
}

const struct influx_row *
fetch_row(const struct influx_run *r, const struct influx_name *topic, size_t index)
{
    return index < topic->rows.n / row_bytes(r)
               ? (const void *)(topic->rows.p + index * row_bytes(r))
               : NULL;
}

static int
compare_rows(const void *a, const void *b)
{
    const struct influx_row *x = a, *y = b;
    if (x->ms != y->ms)
        return x->ms < y->ms ? -1 : 1;
    if (x->ns != y->ns)
        return x->ns < y->ns ? -1 : 1;
    return x->topic != y->topic ? str_compare(*x->topic, *y->topic)
                                : (x->serial > y->serial) - (x->serial < y->serial);
}

static int
compare_rows_backwards(const void *a, const void *b)
{
    return compare_rows(b, a);
}

size_t
fetch_sort_rows(const struct influx_run *r, struct influx_name *topic)
{
    size_t count = topic->rows.n / row_bytes(r);
    if (count > 1)
        qsort(topic->rows.p, count, row_bytes(r),
              r->statement->is_descending ? compare_rows_backwards : compare_rows);
    return count;
}

/* Returns how many rows of a series can be in the answer or before it, or 0 for any number. */
static size_t
count_needed_rows(const struct influx_run *r)
{
    return r->call_count == 0 && r->statement->limit > 0
               ? (size_t)r->statement->limit + r->statement->offset
               : 0;
}

static void
append_row(struct influx_run *r, struct influx_name *to, const struct influx_row *row,
           const double *values)
{
    size_t needed = count_needed_rows(r);
    if (needed > 0 && to->rows.n / row_bytes(r) / 2 >= needed) {
        r->row_count -= fetch_sort_rows(r, to) - needed;
        to->rows.n = needed * row_bytes(r);
    }
    CHECK(buf_add(&to->rows, (struct str){(const uint8_t *)row, sizeof *row}) == ERR_OK);
    CHECK(buf_add(&to->rows, (struct str){(const uint8_t *)values,
                                          r->field_count * sizeof *values}) == ERR_OK);
    r->row_count++;
}

static void
fail_for_size(struct influx_run *r, enum series_outcome outcome)
{
    if (outcome == SERIES_TOO_MANY_TOPICS)
        influx_fail(r,
                    "max-select-series limit exceeded: more than %u topics have values; add a "
                    "condition on topic",
                    r->reading->topics_max);
    else if (outcome == SERIES_TOO_MANY_POINTS)
        influx_fail(r,
                    "max-select-point limit exceeded: more than %d points; shorten the range, "
                    "choose fewer topics, or use a longer GROUP BY time()",
                    INFLUX_POINTS_MAX);
}

/* Includes the points of the earlier reaches, by which the limit of the current set is lower. */
static size_t
count_held_bytes(const struct influx_run *r)
{
    return r->query->out.cap + (size_t)(r->names.bytes + r->row_count * row_bytes(r)) +
           (INFLUX_POINTS_MAX - r->reading->points_max) * sizeof(struct series_point);
}

static void
keep_row(struct influx_run *r, struct str topic, const struct sample *s, const double *values)
{
    enum series_grouping grouping = r->reading->grouping;
    struct influx_name  *own      = names_add(&r->topics, topic, STR(""));
    struct influx_name  *sum = grouping == BY_TOPIC ? own : names_add(&r->topics, STR(""), STR(""));
    if (!own || !sum || (grouping != AS_SUM && r->topics.count > r->reading->topics_max)) {
        r->reading->outcome = SERIES_TOO_MANY_TOPICS;
        return;
    }
    const struct influx_row row = {s->ms, s->ns, r->serial++, &own->topic};
    append_row(r, sum, &row, values);
    if (grouping == BY_TOPIC_AND_AS_SUM)
        append_row(r, own, &row, values);
    if (r->row_count * r->field_count > INFLUX_POINTS_MAX)
        r->reading->outcome = SERIES_TOO_MANY_POINTS;
    r->reading->caller_bytes = count_held_bytes(r);
}

static void
forget_rows(void *ctx)
{
    struct influx_run *r = ctx;
    names_fini(&r->topics);
    r->topics    = (struct influx_names){0};
    r->row_count = 0;
}

/* ---- messages ---- */

static void
note_name(void *ctx, struct str topic, struct str path, unsigned kinds)
{
    struct influx_run *r = ctx;
    if (!(kinds & KIND_NUMBER))
        return;
    uint8_t room[FIELD_PATH_BYTES_MAX];
    bool    needs_fields =
        r->statement->kind == STATEMENT_SELECT || r->statement->kind == STATEMENT_FIELD_KEYS;
    (void)names_add(&r->names, topic, needs_fields ? body_field_flatten(path, room) : STR(""));
    r->reading->caller_bytes = count_held_bytes(r);
}

struct named_message {
    struct influx_run *run;
    struct str         topic;
};

static void
note_name_of_value(void *ctx, struct str path, struct str text)
{
    const struct named_message *m = ctx;
    double                      value;
    if ((m->run->reading->rules ? reading_parse : body_field_parse)(text, &value))
        note_name(m->run, m->topic, path, KIND_NUMBER);
}

static bool
is_only_last(const struct influx_run *r)
{
    uint32_t i = 0;
    while (i < r->call_count && r->call[i]->function->id == FUNCTION_LAST)
        i++;
    return i > 0 && i == r->call_count && r->grid.step_ms == 0;
}

static bool
has_found_enough(const struct influx_run *r)
{
    if (!r->has_aggregates)
        return r->found_count >= count_needed_rows(r);
    for (uint32_t i = 0; i < r->field_count; i++)
        if (r->is_selected[i] && !r->has_found[i])
            return false;
    return true;
}

static bool
has_enough_of_topic(void *ctx, struct str topic)
{
    const struct influx_run *r = ctx;
    if (!r->has_aggregates) {
        const struct influx_name *found =
            names_find(&r->topics, r->reading->grouping == AS_SUM ? STR("") : topic, STR(""));
        return found && found->rows.n / row_bytes(r) >= count_needed_rows(r);
    }
    for (uint32_t i = 0; i < r->field_count; i++)
        if (r->is_selected[i] && series_last_ms(r->reading, topic, i) == -FAR_MS)
            return false;
    return true;
}

static void
take_values(void *ctx, struct str topic, const struct sample *s,
            const struct reading *const *readings)
{
    struct influx_run *r = ctx;
    double             values[SERIES_SET_FIELDS_MAX];
    for (uint32_t i = 0; i < r->field_count; i++)
        values[i] =
            readings[i] && reading_is_number(readings[i]) ? reading_number(readings[i]) : NAN;
    bool has_value = false;
    if (r->has_field_condition && !condition_holds(r, topic, values))
        return;
    for (uint32_t i = 0; i < r->field_count; i++) {
        has_value |= r->is_selected[i] && !isnan(values[i]);
        r->has_found[i] |= !isnan(values[i]);
    }
    if (!has_value)
        return;
    if (r->has_aggregates)
        series_add_values(r->reading, topic, s, values);
    else if (r->stage == STAGE_READ)
        keep_row(r, topic, s, values);
    r->found = span_hull(r->found, (struct span){s->ms, s->ms + 1});
    r->found_count++;
}

bool
fetch_visit(struct influx_run *r, const struct entry *e)
{
    struct series_set *set = r->reading;
    /* With a literal filter, the store does not call wants_topic(). */
    if (!condition_wants_topic(r, e->topic))
        return true;
    if (r->stage == STAGE_NAMES) {
        bool (*visit)(struct str, body_field_visitor *, void *) =
            set->rules ? reading_visit : body_fields_visit;
        if (visit(e->body, NULL, NULL))
            visit(e->body, note_name_of_value, &(struct named_message){r, e->topic});
        return true;
    }
    return series_add(set, e) && (r->stage == STAGE_READ || !has_found_enough(r));
}

/* ---- reads ---- */

struct span
fetch_range(const struct influx_run *r, uint32_t reach)
{
    struct span range = r->range;
    if (r->statement->is_descending)
        range.until += reach * r->grid.step_ms;
    else
        range.from -= reach * r->grid.step_ms;
    return span_common(range, INFLUX_TIMES);
}

static void
free_set(struct series_set *set)
{
    if (!set)
        return;
    set->grid.zone = NULL; /* the run owns it */
    series_fini(set);
    mem_free(set);
}

static enum series_need
find_need(const struct influx_run *r)
{
    if (r->stage == STAGE_NAMES)
        return NEEDS_NAMES;
    if (!r->has_aggregates || r->has_field_condition || r->stage != STAGE_READ)
        return NEEDS_MESSAGES;
    return is_only_last(r) ? NEEDS_LAST : NEEDS_POINTS;
}

static struct series_set *
make_set(struct influx_run *r, struct span range)
{
    struct series_set *set = mem_new(sizeof *set);
    memcpy(set->field, r->field, sizeof set->field);
    set->field_count = r->field_count;
    set->grid =
        r->grid.step_ms > 0 ? r->grid : (struct grid){.step_ms = 2 * FAR_MS, .offset_ms = -FAR_MS};
    set->range          = range;
    set->rules          = r->query->request.rules;
    set->need           = find_need(r);
    set->grouping       = r->is_by_topic || !r->has_consumer ? BY_TOPIC
                          : r->has_topic_sources             ? BY_TOPIC_AND_AS_SUM
                                                             : AS_SUM;
    set->has_flat_names = true;
    set->topics_max =
        (uint32_t)time_min(INFLUX_TOPICS_MAX, INFLUX_SERIES_MAX / time_max(1, r->field_count));
    set->points_max = INFLUX_POINTS_MAX;
    for (uint32_t reach = 0; reach < r->reach; reach++)
        set->points_max -= r->set[reach] ? r->set[reach]->point_count : 0;
    set->points_max += set->points_max == 0;
    bool needs_one_end = is_only_last(r) || count_needed_rows(r) > 0;
    set->from_lead_ns  = r->from_lead_ns;
    set->until_lead_ns = r->until_lead_ns;
    set->shows_ns      = r->query->request.epoch_ns < MS_NS;
    set->is_backward   = needs_one_end && (r->has_aggregates || r->statement->is_descending);
    set->has_enough    = needs_one_end && set->need == NEEDS_MESSAGES ? has_enough_of_topic : NULL;
    set->on_sample     = take_values;
    set->on_clear      = forget_rows;
    set->on_name       = note_name;
    set->ctx           = r;
    if (set->rules)
        blob_keep(set->rules);
    return set;
}

static void
begin_read(struct influx_run *r, enum influx_stage stage)
{
    bool is_probe = stage == STAGE_NEWEST || stage == STAGE_PROBE;
    r->stage      = stage;
    free_set(r->set[r->reach]);
    struct series_set *set = make_set(
        r, stage == STAGE_NAMES ? SPAN_ALL
                                : fetch_range(r, (uint32_t)time_min(r->reach, r->read_reach_max)));
    r->reading = r->set[r->reach] = set;
    r->found                      = SPAN_NONE;
    r->found_count                = 0;
    set->caller_bytes             = count_held_bytes(r);
    memset(r->has_found, 0, sizeof r->has_found);
    r->read = (struct range){.filter          = &r->filter,
                             .filter_count    = 1,
                             .since           = {set->range.from},
                             .until           = {set->range.until},
                             .is_backward     = is_probe && set->is_backward,
                             .is_newest_only  = stage == STAGE_NAMES || stage == STAGE_NEWEST,
                             .is_continuation = true,
                             .brief_bytes     = READING_BODY_BYTES_MAX,
                             .series          = set->rules && !is_probe ? set : NULL};
}

/* A probe cannot know when it has seen all series, so it needs a statement with only one. */
static enum influx_stage
choose_first_stage(const struct influx_run *r)
{
    const struct reading_rules *rules        = r->query->request.rules;
    bool                        is_one_topic = filter_is_literal(r->filter);
    bool is_one_series = is_one_topic || (!r->is_by_topic && !r->has_topic_sources);
    bool is_counted = rules && (!is_one_topic || reading_rules_find(rules, r->filter).is_counted);
    if (is_counted || !is_one_series || (count_needed_rows(r) == 0 && !is_only_last(r)))
        return STAGE_READ;
    return r->has_aggregates && is_one_topic ? STAGE_NEWEST : STAGE_PROBE;
}

static void
begin_next_reach(struct influx_run *r, uint32_t reach)
{
    while (r->has_aggregates && reach <= INFLUX_REACH_MAX && !r->has_reach[reach])
        reach++;
    r->stage = STAGE_WRITE;
    if (reach > (r->has_aggregates ? INFLUX_REACH_MAX : 0))
        return;
    r->reach = reach;
    begin_read(r, STAGE_READ);
}

static void
begin_select(struct influx_run *r)
{
    if (!plan_columns(r))
        return;
    enum influx_stage first = choose_first_stage(r);
    if (r->names.is_partial)
        influx_fail(r, "the topics have more than 200000 fields, which is too many for a wildcard: "
                       "add a condition on topic");
    else if (r->field_count == 0)
        r->stage = STAGE_WRITE;
    else if (first == STAGE_READ)
        begin_next_reach(r, 0);
    else
        begin_read(r, first);
}

static void
begin_statement(struct influx_run *r)
{
    enum influx_statement_kind kind = r->statement->kind;
    if (!condition_plan(r) || !plan_dimensions(r))
        return;
    if (kind == STATEMENT_DATABASES || kind == STATEMENT_POLICIES)
        r->stage = STAGE_WRITE;
    else if (kind != STATEMENT_SELECT || plan_has_wildcard(r->statement))
        begin_read(r, STAGE_NAMES);
    else
        begin_select(r);
}

void
fetch_advance(struct influx_run *r)
{
    if (r->reading)
        fail_for_size(r, r->reading->outcome);
    if (influx_has_failed(r))
        return;
    switch (r->stage) {
    case STAGE_BEGIN:
        begin_statement(r);
        break;
    case STAGE_NAMES:
        r->stage = STAGE_WRITE;
        if (r->statement->kind == STATEMENT_SELECT)
            begin_select(r);
        break;
    case STAGE_NEWEST:
        r->stage = STAGE_WRITE;
        if (!has_found_enough(r))
            begin_read(r, STAGE_PROBE);
        break;
    case STAGE_PROBE:
        if (has_found_enough(r) && r->read.is_backward)
            r->range.from = r->found.from;
        else if (has_found_enough(r))
            r->range.until = r->found.until;
        begin_next_reach(r, 0);
        break;
    case STAGE_READ:
        series_sort(r->reading);
        begin_next_reach(r, r->reach + 1);
        break;
    case STAGE_WRITE:
        break;
    }
}

void
fetch_fini(struct influx_run *r)
{
    for (uint32_t reach = 0; reach <= INFLUX_REACH_MAX; reach++)
        free_set(r->set[reach]);
    names_fini(&r->names);
    names_fini(&r->topics);
}
