#include "history/store/series_figures.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/topics/filter.h"
#include "history/store/source.h"

#include <math.h>
#include <stdlib.h>

/* The window has all points, however old they are, since their messages may have any time. */
static void
add_sample(void *figures, const struct feed *feed, const struct sample *s,
           const struct reading *const *readings)
{
    struct series_figures *f     = figures;
    const struct str       topic = source_series_name(f->source, feed->leg.to);
    if (f->probe != PROBE_NONE && (s->is_point || !series_figures_wants_topic(f, topic)))
        return;
    for (uint32_t i = 0; i < f->query.field_count; i++) {
        const struct reading *r = readings[i];
        struct course        *c = courses_find(&f->courses, topic, i);
        f->may_lack_series |= f->probe == PROBE_NEWEST && !r && !c;
        if (!r)
            continue;
        if (!c) {
            c = courses_open(&f->courses, topic, i);
            f->lacking_count += f->probe == PROBE_LOG;
        }
        if ((f->probe == PROBE_LOG && c->has_start) ||
            (f->probe == PROBE_NEWEST &&
             (feed->renames || s->ms >= courses_window(&f->courses).from)))
            continue;
        f->courses.device = feed_find_effect(feed, r->field).device;
        course_add_reading(&f->courses, c, s->ms, reading_is_number(r) ? reading_number(r) : NAN);
        c->has_start |= s->is_point;
        f->lacking_count -= f->probe == PROBE_LOG && c->has_start;
    }
    f->fold.is_stopped |= courses_are_full(&f->courses);
    source_take_room(f->source, 0);
}

static void
clear_courses(void *figures)
{
    courses_clear(&((struct series_figures *)figures)->courses);
}

struct series_figures *
series_figures_new(const struct series_query *points, struct reading_rules *rules, struct wall now,
                   bool wants_increase)
{
    struct series_figures *f = mem_new(sizeof *f);

    f->rules      = rules;
    f->courses    = (struct courses){points->grid,   points->range, now.ms,
                                     wants_increase, rules,         .field = points->field};
    f->query      = *points;
    f->query.need = NEEDS_FIGURES;
    f->fold       = (struct series_fold){f, add_sample, .on_clear = clear_courses, &f->courses};
    return f;
}

void
series_figures_free(struct series_figures *f)
{
    if (!f)
        return;
    courses_clear(&f->courses);
    source_free(f->source);
    blob_drop(f->rules);
    mem_free(f->ranked);
    mem_free(f);
}

/* ---- reading ---- */

static bool
lacks_a_start(struct series_figures *f)
{
    const struct str filter = f->query.filter;
    size_t           at     = 0;
    for (uint32_t i = 0; i < f->query.field_count; i++)
        if (filter_is_literal(filter) && !planner_expects_rows(f->query.rules, filter))
            (void)courses_open(&f->courses, filter, i);
    for (const struct course *c; (c = map_next(&f->courses.all, &at));)
        f->lacking_count += !c->has_start;
    return f->lacking_count > 0 || f->may_lack_series;
}

bool
series_figures_plan_read(struct series_figures *f)
{
    struct series_query q = f->query;
    q.probe = f->probe = f->source ? planner_probe_start(&q, f->probe) : PROBE_NONE;
    q.range            = courses_window(&f->courses);
    bool is_needed =
        !f->fold.is_stopped && !span_is_empty(q.range) &&
        (q.probe == PROBE_LOG ? lacks_a_start(f) : q.probe == PROBE_NEWEST || !f->source);
    q.is_backward = f->courses.is_backward = is_needed && q.probe == PROBE_LOG;
    if (q.probe != PROBE_NONE)
        q.range = (struct span){-FAR_MS, q.is_backward ? q.range.from : FAR_MS};
    source_free(f->source);
    f->source = is_needed ? source_new(&q, &f->fold) : NULL;
    return is_needed;
}

bool
series_figures_wants_topic(const struct series_figures *f, struct str topic)
{
    if (f->probe != PROBE_LOG)
        return f->probe != PROBE_NEWEST || !planner_expects_rows(f->query.rules, topic);
    for (uint32_t i = 0; i < f->query.field_count; i++) {
        const struct course *c = courses_find(&f->courses, topic, i);
        if (c &&
            (!c->has_start || f->source->renames)) /* a reading must not go back to its old name */
            return true;
        if (!c && f->may_lack_series && !planner_expects_rows(f->query.rules, topic))
            return true;
    }
    return false;
}

bool
series_figures_visit(struct series_figures *f, const struct entry *e)
{
    return source_add(f->source, e) &&
           (f->probe != PROBE_LOG || f->lacking_count > 0 || f->may_lack_series);
}

/* ---- folding ---- */

struct ranked_course {
    struct course *course;
    int64_t        heard_ms; /* the time of its last reading before the end of the range */
};

static int
compare_ranks(const void *a, const void *b)
{
    const struct ranked_course *x = a, *y = b;
    if (x->heard_ms != y->heard_ms)
        return x->heard_ms > y->heard_ms ? -1 : 1;
    return str_compare(x->course->topic, y->course->topic);
}

/* The list ends with an item that has no course. */
static struct ranked_course *
rank_courses(struct courses *set)
{
    struct ranked_course *list = mem_new((set->all.count + 1) * sizeof *list);
    size_t                at = 0, count = 0;
    for (struct course *c; (c = map_next(&set->all, &at)); count++) {
        list[count] = (struct ranked_course){c, -FAR_MS};
        for (uint32_t i = 0; i < c->hold_count; i++)
            if (c->hold[i].at.first_ms < set->range.until)
                list[count].heard_ms = time_max(list[count].heard_ms, c->hold[i].at.last_ms);
    }
    qsort(list, count, sizeof *list, compare_ranks);
    return list;
}

bool
series_figures_fold(struct series_figures *f, struct chart *points)
{
    points->fold.is_stopped |= f->fold.is_stopped;
    if (!f->ranked)
        f->ranked = rank_courses(&f->courses);
    struct course *c = f->ranked[f->fold_at].course;
    if (!c || points->fold.is_stopped)
        return true;
    f->fold_at++;
    if (points->topic_count == SERIES_TOPICS_MAX && !chart_has_topic(points, c->topic)) {
        f->omitted_count += !course_fold(&f->courses, c, 0);
        return false;
    }
    if (!course_fold(&f->courses, c, SERIES_POINTS_MAX))
        points->fold.is_stopped = true;
    for (uint32_t i = 0; i < c->step_count && !points->fold.is_stopped; i++)
        chart_add(points, c->topic, c->field, c->step[i].start_ms, &(struct summary){0});
    f->is_approximate |= c->is_approximate;
    f->has_leaps |= c->leap_count > 0;
    f->has_ignored_readings |= c->has_ignored_readings;
    return false;
}
