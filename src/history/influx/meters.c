/* meters.c - increase() and average(), which are the figures of GET /series.
 *
 * Both need readings beyond the range, and need each series alone.  So after the ordinary reads,
 * each such call reads the courses of its field, and adds their steps to its cells.  A cell's `sum`
 * is the increase or the area, and its `low` is the time in which a value has held. */
#include "history/influx/run.h"

#include "base/blob.h"
#include "history/series/doubts.h"
#include "history/server/series_source.h"
#include "history/store/series_figures.h"

bool
meters_check_call(struct influx_run *r, const struct influx_node *call)
{
    const struct influx_node *kind = call->left->next;
    if (kind && (kind->kind != NODE_STRING || counter_kind_parse(kind->text) == COUNTER_UNDECLARED))
        return influx_fail(r, "second argument to increase must be 'lifetime', 'restarting' or "
                              "'net', in single quotes");
    if (r->child_count > 0 || condition_has_fields(r))
        return influx_fail(r,
                           "%s() needs all readings of a series: select from a measurement instead "
                           "of a subquery, and use only time and tags in WHERE",
                           call->function->name);
    return true;
}

/* ---- folding ---- */

static void
warn_of_doubts(struct influx_run *r, const struct course *c)
{
    const struct courses *set  = &r->figures->courses;
    const char           *kind = counter_kind_names[doubts_find_counter(c)];
    if (*kind)
        influx_warn(r, WARNING_COUNTER,
                    "the increase of %.*s is doubtful: if it is a %s counter, write "
                    "increase(\"%.*s\", '%s')",
                    STR_ARG(influx_shorten(c->topic)), kind, STR_ARG(influx_shorten(*set->field)),
                    kind);
    if (c->left_out_increase != 0)
        influx_warn(r, WARNING_BOUNDARY,
                    "the increase of %.*s is doubtful, because a rename leaves out an advance of "
                    "%.10g: " DOUBTS_SAME_METER,
                    STR_ARG(influx_shorten(c->topic)), c->left_out_increase);
    if (!set->wants_increase && doubts_find_held_ms(set, c) > 0)
        influx_warn(r, WARNING_HELD,
                    "the average of %.*s is doubtful, because a value counts for unusually long "
                    "without a new reading: set stale-after in a [topic] section",
                    STR_ARG(influx_shorten(c->topic)));
    if (c->is_approximate)
        influx_warn(r, WARNING_ROWS,
                    "some single readings of this range are gone, so increase() and average() are "
                    "approximate: use whole hours");
}

static void
warn_of_omissions(struct influx_run *r, const struct course *c)
{
    char time[WALL_TEXT_BYTES];
    wall_text((struct wall){c->leap_ms}, time);
    if (c->leap_count > 0)
        influx_warn(r, WARNING_LEAPS,
                    "the increase of %.*s leaves out %u leap%s, as of a replaced meter, most "
                    "recently at %s: if the meter has really counted that, and never restarts, "
                    "write increase(\"%.*s\", 'net')",
                    STR_ARG(influx_shorten(c->topic)), c->leap_count, c->leap_count == 1 ? "" : "s",
                    time, STR_ARG(influx_shorten(*r->figures->courses.field)));
    wall_text((struct wall){c->ignored_ms}, time);
    if (c->has_ignored_readings)
        influx_warn(r, WARNING_IGNORED,
                    "the increase of %.*s leaves out readings that look wrong, such as a spike, "
                    "most recently at %s: check them, and the kind of counter",
                    STR_ARG(influx_shorten(c->topic)), time);
}

static void
add_steps(struct influx_run *r, const struct course *c, struct influx_cells *cells)
{
    bool is_increase = r->figures->courses.wants_increase;
    for (uint32_t i = 0; i < c->step_count && influx_hold_memory(r); i++) {
        const struct step_figures *step = &c->step[i];
        if (!is_increase && step->covered_ms == 0)
            continue;
        struct influx_cell *cell = cells_find(r, cells, influx_ns_of(step->start_ms));

        cell->sum = VALUE_FLOAT(
            meter_add(value_number(cell->sum), is_increase ? step->increase : step->area));
        cell->low.value = VALUE_INTEGER(cell->low.value.integer + step->covered_ms);
        cell->count++;
        cells->has_value = true;
    }
}

static void
fold_course(struct influx_run *r, struct course *c)
{
    if (!course_fold(&r->figures->courses, c, SERIES_POINTS_MAX))
        influx_fail(r,
                    "max-select-buckets limit exceeded: increase() and average() take %d "
                    "intervals; shorten the range, or use a longer GROUP BY time()",
                    SERIES_POINTS_MAX);
    if (c->step_count == 0 || !influx_charge(r, (int64_t)c->step_count + c->hold_count))
        return;
    const struct influx_series *s = fold_use_series(r, c->topic);
    for (uint32_t i = 0; s && i < s->group_count; i++)
        add_steps(r, c, &s->group[i]->cells[r->figures_index / INPUT_SUBQUERY]);
    if (s) {
        warn_of_doubts(r, c);
        warn_of_omissions(r, c);
    }
}

struct influx_value
meters_result(const struct influx_call *call, const struct influx_cell *cell)
{
    bool is_average = call->aggregate->function->id == FUNCTION_AVERAGE;
    return VALUE_FLOAT(course_round_figure(value_number(cell->sum) /
                                           (is_average ? value_number(cell->low.value) : 1)));
}

/* ---- reading ---- */

bool
meters_work(struct influx_run *r)
{
    struct series_figures *f = r->figures;
    if (f->source && !source_finish(f->source))
        return false;
    r->fold.source_bytes = courses_bytes(&f->courses);
    if (!influx_hold_memory(r) || (f->source && series_figures_plan_read(f)))
        return true;
    if (f->fold.is_stopped)
        influx_fail(r, QUERY_TOO_LARGE);
    struct course *c = influx_has_failed(r) ? NULL : map_next(&f->courses.all, &f->fold_at);
    if (!c)
        return true;
    fold_course(r, c);
    course_drop(&f->courses, c);
    return false;
}

static void
begin_call(struct influx_run *r, const struct influx_call *call)
{
    const struct influx_request *request = &r->query->request;
    const struct influx_node    *kind    = call->aggregate->left->next;
    r->reach                             = call->reach;

    struct series_query q = {r->filter[r->input], &r->field[call->field], 1,
                             MATCH_FLAT_NAME,     fetch_read_times(r),    .grid = fetch_grid(r),
                             request->rules};
    sources_describe_twins(r, &q);
    fold_connect(r);
    blob_keep(request->topic_rules);
    r->figures = series_figures_new(&q, request->topic_rules, request->now,
                                    call->aggregate->function->id == FUNCTION_INCREASE);

    r->figures->courses.counter = kind ? kind->text : STR("");
    r->figures->fold.room       = request->room;
    r->figures->fold.bytes      = r->fold.bytes;
    (void)series_figures_plan_read(r->figures);
}

bool
meters_plan_read(struct influx_run *r)
{
    for (; r->figures_index < r->call_count * INPUT_SUBQUERY; r->figures_index++) {
        const struct influx_call *call = &r->call[r->figures_index / INPUT_SUBQUERY];
        if (!call->uses_courses)
            continue;
        r->input = (enum influx_input)(r->figures_index % INPUT_SUBQUERY);
        if (!r->figures && r->filter[r->input].p)
            begin_call(r, call);
        if (r->figures && r->figures->source) {
            r->read                 = source_range(r->figures->source);
            r->read.is_continuation = true;
            return true;
        }
        series_figures_free(r->figures);
        r->figures           = NULL;
        r->fold.source_bytes = 0;
    }
    r->figures_index = 0;
    r->stage         = STAGE_WRITE;
    return false;
}
