/* fetch.c - takes a statement through its stages, and chooses its reads.
 *
 * After the names and the plan, each input is read once for each reach, since the reach decides
 * where the first row of the statistics is split.  A *probe* may shorten the range before that:
 *
 * - last() and LIMIT often need only one end of a long range.  The statistics begin at that end,
 *   and stop when the statement has enough.  Without them, a probe reads the log in the same way.
 *   The log is not quite in the order of the readings' times, so the ordinary read still follows.
 * - A lone min() or max() has the time of its reading.  A probe finds its hour among the rows. */
#include "history/influx/run.h"

#include "core/topics/filter.h"
#include "history/server/series_source.h"
#include "history/store/series_figures.h"

enum { STEPS_A_READ = 100000 }; /* nested subqueries multiply their reads */

/* ---- messages ---- */

static bool
has_probed_enough(struct influx_run *r)
{
    return r->stage == STAGE_PROBE && r->input == INPUT_MQTT && r->found_count > 0 &&
           fold_has_enough(r, r->filter[INPUT_MQTT]);
}

bool
fetch_visit(struct influx_run *r, const struct entry *e)
{
    /* With a literal filter, the store does not call wants_topic(). */
    if (str_eq(e->topic, r->filter[r->input]) && !sources_want_topic(r, e->topic))
        return true;
    if (r->figures)
        return series_figures_visit(r->figures, e);
    return source_add(r->source, e) && !has_probed_enough(r);
}

/* ---- one read ---- */

struct span
fetch_times_ns(const struct influx_run *r, int64_t reach)
{
    struct span ns       = r->times_ns;
    int64_t     extra_ns = influx_ns_of(reach * r->grid.step_ms);
    if (r->statement->is_descending)
        ns.until = time_min(ns.until, INT64_MAX - extra_ns) + extra_ns;
    else
        ns.from = time_max(ns.from, extra_ns - INT64_MAX) - extra_ns;
    return ns;
}

/* As in InfluxDB, a subquery reads nothing outside the range of the outermost statement, not even
 * the earlier interval that difference() needs. */
static struct span
find_read_ns(const struct influx_run *r)
{
    const struct span ns = fetch_times_ns(r, time_min(r->reach, r->read_reach_max));
    return r->parent ? span_common(ns, find_read_ns(r->query->top)) : ns;
}

struct span
fetch_read_times(const struct influx_run *r)
{
    const struct span ns = find_read_ns(r);
    return (struct span){-time_index(-ns.from, MS_NS), time_index(ns.until, MS_NS) + 1};
}

static struct span
find_times_of_all_reads(struct influx_run *r)
{
    struct span times = SPAN_NONE;
    for (r->reach = 0; r->reach <= INFLUX_REACH_MAX; r->reach++)
        if (r->reach == 0 || r->has_reach[r->reach])
            times = span_hull(times, fetch_read_times(r));
    r->reach = 0;
    return times;
}

struct grid
fetch_grid(const struct influx_run *r)
{
    return r->grid.step_ms > 0 ? r->grid
                               : (struct grid){.step_ms = 2 * FAR_MS, .offset_ms = -FAR_MS};
}

static bool
is_lone_extreme(const struct influx_run *r)
{
    return r->is_one_selector && (plan_has_only(r, FUNCTION_MIN) || plan_has_only(r, FUNCTION_MAX));
}

static enum series_need
find_need(const struct influx_run *r)
{
    bool needs_samples =
        !r->has_aggregates || condition_has_fields(r) ||
        (is_lone_extreme(r) && r->input == INPUT_WRITTEN && r->stage == STAGE_READ);
    for (const struct influx_call *c = r->call; c < r->call + r->call_count; c++)
        needs_samples |=
            c->reach == r->reach && (c->uses_rows || c->aggregate->function->id >= FUNCTION_FIRST);
    return needs_samples                     ? NEEDS_MESSAGES
           : plan_has_only(r, FUNCTION_LAST) ? NEEDS_LAST
                                             : NEEDS_POINTS;
}

static unsigned
find_single_kinds(const struct influx_run *r)
{
    unsigned kinds = find_need(r) == NEEDS_MESSAGES ? KIND_LONG | KIND_TEXT : KIND_LONG;
    for (uint32_t i = 0; i < r->call_count; i++) {
        kinds |= r->call[i].types & (1u << TYPE_TEXT) ? KIND_TEXT : 0;
        kinds |= r->call[i].types & (1u << TYPE_ENDED) ? KIND_END : 0;
    }
    return kinds;
}

static void
ask_for_readings(struct influx_run *r, struct series_query *q)
{
    const struct span ms = span_common(r->window, r->portion.times);
    const struct span ns = span_common(
        find_read_ns(r), (struct span){influx_ns_of(ms.from), influx_ns_of(ms.until) - 1});
    bool is_only_last = plan_has_only(r, FUNCTION_LAST);
    bool needs_one_end =
        is_only_last || plan_has_only(r, FUNCTION_FIRST) || kept_rows_needed(r) > 0;
    q->field         = r->field;
    q->match         = MATCH_FLAT_NAME;
    q->field_count   = r->field_count;
    q->range         = (struct span){-time_index(-ns.from, MS_NS), time_index(ns.until, MS_NS) + 1};
    q->from_lead_ns  = (uint32_t)((MS_NS - ns.from % MS_NS) % MS_NS);
    q->until_lead_ns = (uint32_t)((MS_NS - 1 - ns.until % MS_NS) % MS_NS);
    q->need          = find_need(r);
    q->single_kinds  = find_single_kinds(r);
    q->shows_ns      = r->query->request.epoch_ns < MS_NS;
    q->is_backward   = is_only_last || portions_go_backward(r);
    r->fold.has_enough = needs_one_end && q->need == NEEDS_MESSAGES ? fold_has_enough : NULL;
}

/* Returns false if the statement does not have this input. */
static bool
begin_read(struct influx_run *r, enum influx_stage stage, enum influx_input input)
{
    r->stage = stage;
    r->input = input;
    if (!r->filter[input].p || !influx_charge(r, STEPS_A_READ))
        return false;
    struct series_query q = {r->filter[input], .range = SPAN_ALL, .rules = r->query->request.rules,
                             .need = NEEDS_NAMES};
    q.grid                = fetch_grid(r);
    q.probe               = stage == STAGE_PROBE ? r->probe : PROBE_NONE;
    fold_connect(r);
    if (stage == STAGE_SPANS || stage == STAGE_DAYS)
        shared_days_ask(r, &q, find_times_of_all_reads(r));
    else if (stage == STAGE_NUMBERS)
        words_ask_for_numbers(r, &q);
    else if (stage > STAGE_PLAN)
        (influx_is_deletion(r->statement) ? changes_ask_for_readings : ask_for_readings)(r, &q);
    if (!series_query_is_survey(&q))
        sources_describe_twins(r, &q);
    r->found       = SPAN_NONE;
    r->found_count = 0;

    r->source               = source_new(&q, &r->fold);
    r->read                 = source_range(r->source);
    r->read.is_continuation = true;
    /* A deletion also has to know the fields that only earlier points have. */
    r->read.is_newest_only &= !influx_is_deletion(r->statement) || input == INPUT_MQTT;
    return true;
}

static void
end_read(struct influx_run *r)
{
    influx_hold_memory(r); /* the source may have stopped for lack of room */
    if (r->fold.has_met_damage)
        influx_warn(r, WARNING_MISSING, DAMAGE_WARNING);
    if (!span_is_empty(r->fold.outdated) && !influx_is_deletion(r->statement)) {
        struct influx_shared *shared = r->query->shared;
        shared->outdated             = span_hull(shared->outdated, r->fold.outdated);
        series_explain_outdated(shared->outdated, shared->warning[WARNING_OUTDATED]);
    }
    if (planner_trusts_probe(&r->source->query, r->source->renames) && has_probed_enough(r))
        r->stage = STAGE_WRITE;
    if (r->source->query.need == NEEDS_NAMES) { /* the next stage judges topics in another way */
        map_fini(&r->verdicts);
        map_init(&r->verdicts);
    }
    source_free(r->source);
    r->source = NULL;
}

/* ---- stages ---- */

static bool
begin_statement(struct influx_run *r)
{
    if (influx_is_deletion(r->statement))
        changes_check_condition(r, r->statement->condition, false);
    if (!condition_plan(r) || !plan_dimensions(r))
        return false;
    sources_begin(r);
    return begin_read(r, STAGE_WRITTEN_NAMES, INPUT_WRITTEN);
}

/* As in InfluxDB, a client also sees the databases that it may only write to. */
static bool
begin_list_for_writer(struct influx_run *r)
{
    r->read.is_for_writer = !r->read.is_for_writer && r->query->request.may_write_unread &&
                            influx_lists_databases(r->statement) &&
                            begin_read(r, STAGE_WRITTEN_NAMES, INPUT_WRITTEN);
    return r->read.is_for_writer;
}

static bool
needs_mqtt_names(const struct influx_run *r)
{
    return r->statement->kind != STATEMENT_SELECT || plan_has_wildcard(r->statement) ||
           r->measurements.count > 0 || (r->compares_texts && r->query->request.keeps_texts);
}

static void
continue_plan(struct influx_run *r)
{
    uint32_t index = 0;
    for (const struct influx_node *n = r->statement->sources; n; n = n->next)
        if (n->kind == NODE_SUBQUERY && index++ == r->child_count) {
            r->query->run = r->child[r->child_count++] = influx_run_new(r->query, n->subquery, r);
            return;
        }
    sources_collect_names(r);
    if (influx_is_deletion(r->statement))
        changes_check_condition(r, r->condition, false);
    plan_begin(r);
    condition_resolve(r);
    sources_narrow(r);
    r->stage = r->statement->kind == STATEMENT_SELECT ? STAGE_START : STAGE_WRITE;
    if (r->stage == STAGE_START && plan_columns(r) && r->query->shared->is_partial)
        influx_fail(r, "the topics have more than 200000 fields, which is too many for this "
                       "statement: name a measurement, or add a condition on topic");
    if (r->parent)
        r->query->run = r->parent;
}

/* Returns false if the planner has no further probe of the log. */
static bool
begin_next_probe(struct influx_run *r)
{
    r->probe = planner_probe_end(r->query->request.rules, r->filter[INPUT_MQTT], r->has_aggregates,
                                 r->probe);
    if (r->probe != PROBE_NONE && r->stage == STAGE_PROBE)
        fold_clear(r);
    return r->probe != PROBE_NONE && begin_read(r, STAGE_PROBE, INPUT_MQTT);
}

/* A probe of the log cannot know when it has seen all groups, so it needs a statement with one. */
static bool
begin_first_probe(struct influx_run *r)
{
    const struct str mqtt = r->filter[INPUT_MQTT], written = r->filter[INPUT_WRITTEN];
    r->stage = r->field_count > 0 ? STAGE_READ : STAGE_WRITE;
    if (r->field_count == 0 || r->child_count > 0 || (mqtt.p && written.p))
        return false;
    if (!mqtt.p)
        return written.p && planner_expects_rows(r->query->request.rules, written) &&
               is_lone_extreme(r) && !condition_has_fields(r) && !r->call->uses_rows &&
               begin_read(r, STAGE_PROBE, INPUT_WRITTEN);
    return (filter_is_literal(mqtt) || r->is_one_mqtt_group) &&
           (kept_rows_needed(r) > 0 || plan_has_only(r, FUNCTION_LAST)) && begin_next_probe(r);
}

static bool
read_shared_days(struct influx_run *r)
{
    return shared_days_are_possible(r, find_times_of_all_reads(r))
               ? begin_read(r, STAGE_DAYS, INPUT_WRITTEN)
               : begin_first_probe(r);
}

static bool
start_reading(struct influx_run *r)
{
    const bool has_statistics = r->query->request.rules != NULL;
    r->times_ns = r->parent ? span_common(r->own_ns, find_read_ns(r->parent)) : r->own_ns;
    if (r->grid.step_ms > 0 && r->times_ns.until == INT64_MAX)
        r->times_ns.until = influx_ns_of(r->query->request.now.ms + 1) - 1;
    portions_begin(r);
    r->window     = SPAN_ALL;
    r->probe      = PROBE_NONE;
    r->read_count = r->reach = 0;
    if (!r->has_guests || r->field_count == 0 || span_is_empty(find_times_of_all_reads(r)))
        return begin_first_probe(r);
    shared_days_begin(r, has_statistics);
    return has_statistics ? begin_read(r, STAGE_SPANS, INPUT_WRITTEN) : read_shared_days(r);
}

static void
end_probe(struct influx_run *r)
{
    if (has_probed_enough(r))
        r->window = r->read.is_backward ? (struct span){r->found.from, FAR_MS}
                                        : (struct span){-FAR_MS, r->found.until};
    if (r->input == INPUT_WRITTEN)
        r->window = SPAN_NONE;
    for (uint32_t i = 0; r->input == INPUT_WRITTEN && i < r->groups.count; i++) {
        const struct influx_group *g = r->groups.at[i]->data;
        if (g->cells && g->cells->count > 0 && g->cells->at->count > 0)
            r->window = span_hull(
                r->window,
                span_around(time_index(cells_result(r->call, g->cells->at).ns, MS_NS), HOUR_MS));
    }
    fold_clear(r);
    r->stage = span_is_empty(r->window) ? STAGE_WRITE : STAGE_READ;
}

static bool
continue_reading(struct influx_run *r)
{
    if (r->is_disordered) {
        for (struct influx_call *c = r->call; c < r->call + r->call_count; c++)
            c->uses_rows |= c->aggregate->function->id == FUNCTION_INTEGRAL;
        fold_clear(r);
        portions_begin(r);
        r->is_disordered = false;
        r->read_count    = 0;
    }
    while (r->portion.state != PORTION_TOO_LARGE &&
           r->read_count < (INPUT_SUBQUERY + r->child_count) * (INFLUX_REACH_MAX + 1)) {
        uint32_t input = r->read_count / (INFLUX_REACH_MAX + 1);
        r->reach       = r->read_count++ % (INFLUX_REACH_MAX + 1);
        if (!r->has_reach[r->reach])
            continue;
        if (input < INPUT_SUBQUERY)
            return begin_read(r, STAGE_READ, (enum influx_input)input);
        r->query->run = r->child[input - INPUT_SUBQUERY];
        influx_charge(r, STEPS_A_READ);
        return false;
    }
    if (r->portion.state != PORTION_TOO_LARGE && words_need_check(r))
        return begin_read(r, STAGE_NUMBERS, INPUT_MQTT);
    if (!portions_read_again(r))
        r->stage = STAGE_METERS;
    return false;
}

/* A pattern that has taken a number for a word has also misled the probe and the census. */
static void
end_search_for_numbers(struct influx_run *r)
{
    r->stage = STAGE_READ;
    if (!r->has_found_numbers || !r->has_matched_a_word)
        return;
    r->window     = SPAN_ALL;
    r->read_count = 0;
    if (r->portion.state == PORTION_PART) {
        fold_drop_portion(r);
        r->portion.seen = SPAN_NONE;
    } else {
        fold_clear(r);
        portions_begin(r);
    }
}

bool
fetch_advance(struct influx_run *r)
{
    if (r->source)
        end_read(r);
    switch (influx_has_failed(r) ? STAGE_WRITE : r->stage) {
    case STAGE_BEGIN:
        return begin_statement(r);
    case STAGE_WRITTEN_NAMES:
        if (sources_need_full_list(r) || sources_widen_list(r)) {
            r->extent = EXTENT_ALL;
            return begin_read(r, STAGE_WRITTEN_NAMES, INPUT_WRITTEN);
        }
        if (begin_list_for_writer(r))
            return true;
        sources_choose(r);
        r->stage = STAGE_PLAN;
        return needs_mqtt_names(r) && begin_read(r, STAGE_MQTT_NAMES, INPUT_MQTT);
    case STAGE_MQTT_NAMES:
        r->stage = STAGE_PLAN;
        break;
    case STAGE_PLAN:
        continue_plan(r);
        if (influx_is_deletion(r->statement) && changes_plan_read(r))
            return begin_read(r, STAGE_READ, INPUT_WRITTEN);
        break;
    case STAGE_START:
        return start_reading(r);
    case STAGE_SPANS:
        return read_shared_days(r);
    case STAGE_DAYS:
        shared_days_warn(r, find_times_of_all_reads(r));
        return begin_first_probe(r);
    case STAGE_PROBE:
        if (r->input == INPUT_MQTT && begin_next_probe(r))
            return true;
        end_probe(r);
        break;
    case STAGE_READ:
        if (r->statement->kind == STATEMENT_SELECT)
            return continue_reading(r);
        r->stage = STAGE_WRITE;
        break;
    case STAGE_NUMBERS:
        end_search_for_numbers(r);
        break;
    case STAGE_METERS:
        return meters_plan_read(r) && influx_charge(r, STEPS_A_READ);
    case STAGE_WRITE:
    case STAGE_CHANGE:
    case STAGE_CHANGED:
        break;
    }
    return false;
}
