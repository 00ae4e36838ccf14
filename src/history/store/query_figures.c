#include "history/store/query_figures.h"

#include "base/mem.h"
#include "history/series/course.h"

#include <math.h>

struct hour {
    struct figures row;
    int64_t        text_ms; /* of its first text */
    bool           has_figures, has_text, needs_readings;
};

struct figures_column {
    int64_t                   id;
    const struct kept_series *series; /* valid for one call; NULL if it has been removed */
    struct course            *course;
    struct hour               hour[HOURS_A_DAY];
    int                       next;  /* the course has the hours before this one */
    struct course             found; /* the readings of that hour so far */
    uint64_t                  number_count;
    struct rename_effect      effect;
};

struct figures_part {
    uint32_t              count;
    struct figures_column column[];
};

#define COLUMNS_EACH(c, p)                                                                         \
    for (struct figures_column * (c) = (p)->figures->column;                                       \
         (c) < (p)->figures->column + (p)->figures->count; (c)++)

static struct span
hour_times(const struct query_part *p, int64_t index)
{
    return row_span(HOURS, time_index(p->period.from, DAY_MS) * HOURS_A_DAY + index);
}

/* Returns the last day with a row that ends before the time, or else the series' first day. */
static int64_t
find_day_before(struct query_part *p, const struct feed *f, const struct kept_series *s, int64_t ms)
{
    int64_t day = time_min(time_index(ms, DAY_MS), s->last_day);
    for (; day > s->first_day && p->st->error == ERR_OK; day--) {
        if (feed_leaves_out(f, day * DAY_MS))
            continue;
        int64_t           first = keeper_number(p->st, BIND(p->st, HOURS_GET, day, s->id), -1);
        const struct span hour  = row_span(HOURS, day * HOURS_A_DAY + first % HOURS_A_DAY);
        p->work += STATEMENT_WORK;
        if (first >= 0 && hour.until <= ms && query_part_has_valid_rows(s, hour))
            return day;
    }
    return s->first_day;
}

/* Returns the last whole day before the time with a reading above 0, or else the first day.  For a
 * net meter, a reading below 0 is as good. */
static int64_t
find_positive_day(struct query_part *p, const struct feed *f, const struct kept_series *s,
                  bool is_net, int64_t ms)
{
    int64_t day = time_min(time_index(ms, DAY_MS) - 1, s->last_day);
    for (; day > s->first_day && p->st->error == ERR_OK; day--) {
        if (feed_leaves_out(f, day * DAY_MS))
            continue;
        p->work += STATEMENT_WORK;
        if (keeper_number(p->st, BIND(p->st, DAY_IS_POSITIVE, day, s->id, is_net), 0) > 0 &&
            query_part_has_valid_rows(s, span_around(day * DAY_MS, DAY_MS)))
            return day;
    }
    return s->first_day;
}

struct span
query_figures_find_days(struct query_part *p, const struct feed *f, struct kept_topic *t)
{
    struct span days = {FAR_MS, feed_times(f).until};
    int64_t     before_ms =
        time_min(time_min(f->query->range.from, days.until), p->st->state.closed_until_ms);
    for (struct kept_series *s = t->messages.next; s; s = s->next) {
        if (feed_find_field(f, s->field) == SERIES_NO_FIELD)
            continue;
        rows_flush_series(p->st, s);
        int64_t start_ms = before_ms;
        if (f->fold->courses->wants_increase) {
            bool    is_net = courses_find_counter(f->fold->courses, f->leg.to,
                                                  feed_find_field(f, s->field)) == COUNTER_NET;
            int64_t day    = find_positive_day(p, f, s, is_net,
                                               time_min(f->fold->courses->range.from, days.until));
            start_ms       = time_min(start_ms, (day + 1) * DAY_MS - METER_MARGIN_MS);
        }
        days.from = time_min(days.from, find_day_before(p, f, s, start_ms) * DAY_MS);
    }
    days.from = time_max(days.from, p->st->state.kept_from_ms);
    return span_common(days, f->leg.times);
}

/* ---- rows ---- */

static void
read_rows(struct query_part *p, struct figures_column *c)
{
    struct statistics *st  = p->st;
    int64_t            day = time_index(p->period.from, DAY_MS);
    for (sqlite3_stmt *q = BIND(st, FIGURES_GET, day, c->id); keeper_next(st, q);) {
        int64_t i = sqlite3_column_int64(q, 0);
        if (i < 0 || i >= HOURS_A_DAY || !rows_read(q, 1, hour_times(p, i), &c->hour[i].row.values))
            keeper_fail(st, ERR_CORRUPT);
        else
            c->hour[i].has_figures = rows_read_figures(q, hour_times(p, i), &c->hour[i].row);
        p->work += 2 * ROW_WORK;
    }
    for (sqlite3_stmt *q = BIND(st, ENDS_GET, c->id, day * HOURS_A_DAY); keeper_next(st, q);) {
        int64_t ms = sqlite3_column_int64(q, 0);
        if (time_index(ms, DAY_MS) != day)
            continue;
        struct hour *h = &c->hour[(ms - day * DAY_MS) / HOUR_MS];
        h->has_text    = true;
        h->text_ms     = ms;
    }
    p->work += 2 * STATEMENT_WORK;
}

static void
choose_source(struct query_part *p, struct figures_column *c, struct span times, struct hour *h)
{
    struct summary    step[STEPS_AN_HOUR];
    const struct span leg       = p->feed->leg.times;
    bool              is_needed = times.from < feed_times(p->feed).until && times.until > leg.from;
    if (!is_needed || times.from < leg.from || !query_part_has_valid_rows(c->series, times)) {
        *h = (struct hour){.row.runs = h->row.runs, .needs_readings = is_needed};
        return;
    }
    if (times.from >= p->st->state.closed_until_ms) {
        const struct summary all = rows_get_steps(p->st, c->series, times.from / HOUR_MS, step);
        h->row.values            = all.count > 0 ? all : h->row.values;
        h->has_figures           = false;
        p->work += STEPS_AN_HOUR * STATEMENT_WORK;
    }
    h->needs_readings =
        h->row.values.count > 0 &&
        (!h->has_figures || !courses_fit(p->source->fold->courses, course_hour_times(&h->row)) ||
         h->row.stale_ms != figures_stale_ms(c->course->stale_after_ms));
    h->needs_readings |= p->twin || times.until > leg.until ||
                         (p->scan.held && span_meets(p->scan.held->uncounted, times));
}

/* Rows of 5 minutes say more than their hour, if they are complete. */
static void
add_plain_row(struct query_part *p, struct figures_column *c, struct span times,
              const struct summary *values)
{
    struct courses *set = p->source->fold->courses;
    struct summary  step[STEPS_AN_HOUR];
    bool has_steps = c->series && times.from >= topic_steps_from(p->st, c->series->topic);
    p->work += has_steps ? STEPS_AN_HOUR * STATEMENT_WORK : 0;
    if (!has_steps ||
        rows_get_steps(p->st, c->series, times.from / HOUR_MS, step).count != values->count) {
        course_add_row(set, c->course, times.from, values);
        return;
    }
    for (int i = 0; i < STEPS_AN_HOUR; i++)
        if (step[i].count > 0)
            course_add_row(set, c->course, times.from + i * STEP_MS, &step[i]);
}

static void
add_row(struct query_part *p, struct figures_column *c, const struct hour *h)
{
    struct courses       *set    = p->source->fold->courses;
    const struct summary *values = &h->row.values;
    if (values->count > 0 && values->last_ms >= p->feed->leg.times.until) {
        c->course->is_approximate |= span_meets(hour_times(p, c->next), set->range);
        if (c->series && feed_mixes_units(p->feed, c->series->field, values->last_ms))
            return;
    }
    if (h->has_text && (h->has_figures ? h->text_ms < h->row.first_ms
                                       : values->count == 0 || h->text_ms > values->last_ms))
        course_add_reading(set, c->course, h->text_ms, NAN);
    if (h->has_figures)
        course_add_hour(set, c->course, &h->row);
    else if (values->count > 0)
        add_plain_row(p, c, hour_times(p, c->next), values);
}

/* Gives the course the hours before `end`. */
static void
settle_hours(struct query_part *p, struct figures_column *c, int64_t end)
{
    struct courses *set = p->source->fold->courses;
    set->device         = c->effect.device;
    set->factor         = c->effect.factor == 1 ? 0 : c->effect.factor;
    for (; c->next < end; c->next++) {
        const struct hour *h = &c->hour[c->next];
        if (h->needs_readings && c->number_count >= h->row.values.count)
            course_add_all(set, c->course, &c->found);
        else
            add_row(p, c, h);
        if (h->needs_readings && c->number_count < h->row.values.count)
            planner_note_missing(&p->source->planner, p->claim, hour_times(p, c->next));
        if (h->needs_readings)
            course_drop(set, &c->found);
        c->number_count = 0;
    }
    set->factor = 0;
    p->feed->fold->is_stopped |= courses_are_full(set);
}

/* ---- samples ---- */

static struct figures_column *
find_column(const struct query_part *p, struct str path)
{
    COLUMNS_EACH (c, p)
        if (c->series && str_eq(c->series->field, path))
            return c;
    return NULL;
}

static bool
wants_field(const void *part, struct str path)
{
    return find_column(part, path) || query_part_needs_all_fields(part);
}

static void
add_sample(struct query_part *p, const struct sample *s)
{
    if (p->twin)
        source_join(p->source, p->claim->topic, s, 1);
    for (uint32_t i = 0; i < s->count; i++) {
        const struct reading  *r = &s->reading[i];
        struct figures_column *c = find_column(p, r->field);
        if (!c || r->is_hidden)
            continue;
        settle_hours(p, c, (s->ms - hour_times(p, 0).from) / HOUR_MS);
        if (!c->hour[c->next].needs_readings)
            continue;
        c->number_count += reading_is_number(r);
        if (!p->twin && span_has(p->feed->leg.times, s->ms))
            course_add_reading(p->source->fold->courses, &c->found, s->ms,
                               reading_is_number(r) ? reading_number(r) : NAN);
        p->work += 2;
    }
}

/* ---- a part ---- */

/* Returns the hours that need their readings, and end after the time. */
static struct span
find_scanned_times(const struct query_part *p, int64_t from_ms)
{
    struct span times = SPAN_NONE;
    COLUMNS_EACH (c, p)
        for (int i = c->next; i < HOURS_A_DAY; i++)
            if (c->hour[i].needs_readings && hour_times(p, i).until > from_ms)
                times = span_hull(times, hour_times(p, i));
    return times;
}

bool
query_figures_begin(struct query_part *p, struct kept_topic *t)
{
    const struct str name  = source_series_name(p->source, p->feed->leg.to);
    uint32_t         count = 0;
    for (const struct kept_series *s = t->messages.next; s; s = s->next)
        count += feed_find_field(p->feed, s->field) != SERIES_NO_FIELD;
    p->figures = mem_new(sizeof *p->figures + count * sizeof *p->figures->column);
    for (struct kept_series *s = t->messages.next; s; s = s->next) {
        uint32_t field = feed_find_field(p->feed, s->field);
        if (field == SERIES_NO_FIELD)
            continue;
        struct figures_column *c = &p->figures->column[p->figures->count++];
        c->id                    = s->id;
        c->series                = s;
        c->course                = courses_open(p->source->fold->courses, name, field);
        c->effect                = feed_find_effect(p->feed, s->field);
        c->course->has_start     = true;
        c->found.stale_after_ms  = c->course->stale_after_ms;
        c->found.counter         = c->course->counter;
        rows_flush_series(p->st, s);
        read_rows(p, c);
        for (int i = 0; i < HOURS_A_DAY; i++)
            choose_source(p, c, hour_times(p, i), &c->hour[i]);
    }
    p->scan = (struct scan){find_scanned_times(p, -FAR_MS),
                            {wants_field, p},
                            .samples        = p->scan.samples,
                            .held           = p->scan.held,
                            .applies_points = true};
    return !span_is_empty(p->scan.times) || query_figures_continue(p);
}

bool
query_figures_continue(struct query_part *p)
{
    const struct kept_topic *t    = catalog_topic_by_id(p->st, p->claim->id);
    struct scan             *scan = &p->scan;
    COLUMNS_EACH (c, p)
        c->series = catalog_by_id(p->st, c->id);
    if (t && !span_is_empty(scan->times) && scan_next(p->st, t, scan)) {
        p->work += WINDOW_WORK + scan->samples.count;
        for (size_t i = 0; i < scan->samples.count; i++)
            if (query_part_take_sample(p, t, &scan->samples.at[i]))
                add_sample(p, &scan->samples.at[i]);
        const struct span rest = find_scanned_times(p, scan->next.ms);
        if (rest.from > scan->next.ms)
            scan->next = (struct sample){.ms = rest.from};
        if (!span_is_empty(rest))
            return true;
    }
    COLUMNS_EACH (c, p)
        if (p->st->error == ERR_OK)
            settle_hours(p, c, HOURS_A_DAY);
    return false;
}

void
query_figures_end(struct query_part *p)
{
    if (!p->figures)
        return;
    COLUMNS_EACH (c, p) {
        course_drop(p->source->fold->courses, &c->found);
        for (int i = 0; i < HOURS_A_DAY; i++)
            mem_free(c->hour[i].row.runs.at);
    }
    mem_free(p->figures);
    p->figures = NULL;
}
