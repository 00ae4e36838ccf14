#include "history/store/row_walk.h"

#include "core/topics/deletions.h"

static struct walked_row *
find_loaded_row(struct row_walk *w, int64_t ms)
{
    int64_t            step = (ms - time_floor(ms, DAY_MS)) / STEP_MS;
    struct walked_row *hour = &w->step[step - step % STEPS_AN_HOUR];
    return span_has(hour->times, ms) ? hour : &w->step[step];
}

/* Returns true if the hour has a row. */
static bool
load_hour(struct statistics *st, struct row_walk *w, int64_t hour, uint64_t count)
{
    struct walked_row *row = &w->step[(hour - time_floor(hour, HOURS_A_DAY)) * STEPS_AN_HOUR];
    struct summary     step[STEPS_AN_HOUR];
    uint64_t           step_count = 0;
    if (hour * HOUR_MS >= topic_steps_from(st, w->series->topic) &&
        (count > 0 || hour * HOUR_MS >= st->state.closed_until_ms))
        step_count = rows_get_steps(st, w->series, hour, step).count;
    *row = (struct walked_row){row_span(HOURS, hour), .count = count};
    for (int i = 0; step_count > 0 && step_count >= count && i < STEPS_AN_HOUR; i++)
        row[i] =
            (struct walked_row){row_span(STEPS, hour * STEPS_AN_HOUR + i), .count = step[i].count};
    return count + step_count > 0;
}

static bool
is_field_of(const void *series, struct str field)
{
    return str_eq(((const struct kept_series *)series)->field, field);
}

/* Points of one time never count together, and a point stands for the message that it hides. */
static void
count_readings(struct statistics *st, struct row_walk *w, struct span times)
{
    struct scan scan = {.times = times, .fields = {is_field_of, w->series}, .keeps_removed = true};
    int64_t     last_ms  = -FAR_MS;
    uint32_t    last_ns  = 0;
    bool        has_kept = false, has_left = false; /* a reading at that time */
    while (scan_next(st, w->series->topic, &scan))
        for (const struct sample *s = scan.samples.at; s < scan.samples.at + scan.samples.count;
             s++) {
            if (w->series == &w->series->topic->messages
                    ? s->is_point
                    : s->count == 0 || !reading_is_number(s->reading))
                continue;
            struct walked_row *row     = find_loaded_row(w, s->ms);
            bool               is_left = !w->deletion || !deletion_has_id(w->deletion, s->id);
            if (s->ms != last_ms || s->ns != last_ns)
                has_kept = has_left = false;
            row->kept_count += !s->is_point || !has_kept;
            row->left_count += is_left && (!s->is_point || !has_left);
            has_kept = true;
            has_left |= is_left;
            last_ms = s->ms;
            last_ns = s->ns;
        }
    scan_fini(&scan);
}

static void
load_day(struct statistics *st, struct row_walk *w, int64_t ms)
{
    const int64_t  day = time_index(ms, DAY_MS);
    struct summary hour_row[HOURS_A_DAY];
    struct span    filled = SPAN_NONE;
    w->loaded.from        = time_floor(ms, HOUR_MS);
    w->loaded.until =
        time_min((day + 1) * DAY_MS, span_around(time_max(ms, w->times.until - 1), HOUR_MS).until);
    rows_get_day(st, w->series, day, hour_row);
    for (int64_t hour = w->loaded.from / HOUR_MS; hour < w->loaded.until / HOUR_MS; hour++)
        if (load_hour(st, w, hour, hour_row[hour - day * HOURS_A_DAY].count))
            filled = span_hull(filled, row_span(HOURS, hour));
    if (!span_is_empty(filled))
        count_readings(st, w, filled);
}

struct walked_row
row_walk_get(struct statistics *st, struct row_walk *w, int64_t ms)
{
    const struct span days = w->series ? series_days(w->series) : SPAN_NONE;
    if (span_is_empty(days) || ms >= days.until)
        return (struct walked_row){.times = {ms, FAR_MS}};
    if (ms < days.from)
        return (struct walked_row){.times = {ms, days.from}};
    if (!span_has(w->loaded, ms))
        load_day(st, w, ms);
    return *find_loaded_row(w, ms);
}
