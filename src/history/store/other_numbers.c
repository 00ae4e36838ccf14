#include "history/store/other_numbers.h"

#include "base/mem.h"
#include "history/store/query_part.h"

#include <math.h>

static bool
reveals_other_number(const struct summary *v)
{
    return v->count > 0 && (number_is_other(v->min) || number_is_other(v->max) ||
                            number_is_other(v->last) || v->sum != floor(v->sum));
}

/* Such a row has a 0, a 1, and at least two fractions that add up to a whole number. */
static bool
may_hide_other_number(const struct summary *v)
{
    return v->sum >= 2 && v->sum + 2 <= (double)v->count;
}

void
other_numbers_note(struct kept_series *s, const struct summary *values)
{
    if (other_numbers_are_awaited(s) && reveals_other_number(values))
        s->other_numbers =
            (struct number_search){SEARCH_FOUND, (int32_t)time_index(values->last_ms, DAY_MS)};
}

static bool
is_field_of(const void *series, struct str path)
{
    return str_eq(((const struct kept_series *)series)->field, path);
}

static bool
search_readings(struct statistics *st, const struct kept_series *s, struct span times,
                uint64_t *work)
{
    struct scan scan     = {times, .fields = {is_field_of, s}, .applies_points = true};
    bool        is_found = false;
    while (!is_found && scan_next(st, s->topic, &scan)) {
        const struct samples *list = &scan.samples;
        for (const struct sample *at = list->at; at < list->at + list->count; at++)
            for (const struct reading *r = at->reading; r && r < at->reading + at->count; r++)
                is_found |= !r->is_hidden && reading_is_number(r) &&
                            number_is_other(reading_number(r)) && is_field_of(s, r->field) &&
                            !(s->topic->stale && repair_is_deleted(st, s->topic->name, at));
        *work += WINDOW_WORK + list->count;
    }
    scan_fini(&scan);
    return is_found;
}

/* The figures of an hour outlast its readings, and have a few of its numbers.  A pace is the
 * difference of two readings. */
static bool
search_figures(struct statistics *st, const struct kept_series *s, int64_t day)
{
    struct figures f        = {0};
    bool           is_found = false;
    for (sqlite3_stmt *q = BIND(st, FIGURES_GET, day, s->id); keeper_next(st, q);) {
        const int64_t     index = sqlite3_column_int64(q, 0);
        const struct span hour  = row_span(HOURS, day * HOURS_A_DAY + index % HOURS_A_DAY);
        if (!query_part_has_valid_rows(s, hour) || !rows_read(q, 1, hour, &f.values) ||
            !rows_read_figures(q, hour, &f))
            continue;
        is_found |= number_is_other(f.first);
        for (uint32_t i = 0; i < f.runs.count; i++) {
            const struct meter_run *run = &f.runs.at[i];
            is_found |= number_is_other(run->first) || number_is_other(run->last) ||
                        run->pace != floor(run->pace);
        }
    }
    mem_free(f.runs.at);
    return is_found;
}

/* Returns true if the hour's rows reveal such a number.  Otherwise it may widen *doubtful. */
static bool
search_hour(struct statistics *st, const struct kept_series *s, struct span hour,
            const struct summary *row, struct span *doubtful, uint64_t *work)
{
    struct summary step[STEPS_AN_HOUR], all = {0};
    if (!query_part_has_valid_rows(s, hour)) {
        *doubtful = span_hull(*doubtful, hour);
        return false;
    }
    bool is_found = reveals_other_number(row), is_doubtful = may_hide_other_number(row);
    if (hour.from >= st->state.closed_until_ms ||
        (is_doubtful && hour.from >= topic_steps_from(st, s->topic))) {
        const int64_t first_step = hour.from / STEP_MS;
        if (rows_next_key(st, STEPS, first_step) < first_step + STEPS_AN_HOUR)
            all = rows_get_steps(st, s, hour.from / HOUR_MS, step);
        *work += STEPS_AN_HOUR * STATEMENT_WORK;
    }
    is_doubtful &= all.count != row->count;
    for (int i = 0; all.count > 0 && i < STEPS_AN_HOUR; i++) {
        is_found |= reveals_other_number(&step[i]);
        is_doubtful |= may_hide_other_number(&step[i]);
    }
    if (is_doubtful)
        *doubtful = span_hull(*doubtful, hour);
    return is_found;
}

static bool
search_day(struct statistics *st, const struct kept_series *s, int64_t day, uint64_t *work)
{
    struct summary row[HOURS_A_DAY];
    struct span    doubtful = SPAN_NONE;
    if (day * DAY_MS < st->state.kept_from_ms)
        return false;
    rows_get_day(st, s, day, row);
    *work += 3 * STATEMENT_WORK + HOURS_A_DAY * ROW_WORK;
    for (int i = 0; i < HOURS_A_DAY; i++)
        if (search_hour(st, s, row_span(HOURS, day * HOURS_A_DAY + i), &row[i], &doubtful, work))
            return true;
    return !span_is_empty(doubtful) &&
           (search_figures(st, s, day) || search_readings(st, s, doubtful, work));
}

/* A wrong clock may have left centuries without a reading.  During a repair, days lack their rows.
 */
static int64_t
find_next_day(struct statistics *st, const struct kept_series *s, int64_t day)
{
    const int64_t steps_a_day = DAY_MS / STEP_MS;
    const int64_t next =
        time_min(rows_next_key(st, HOURS, day),
                 time_index(rows_next_key(st, STEPS, day * steps_a_day), steps_a_day));
    return s->topic->stale
               ? time_min(next, blocks_next_day(st, s->topic, (struct span){day * DAY_MS, FAR_MS}))
               : next;
}

enum number_search_state
other_numbers_search(struct statistics *st, struct kept_series *s, uint64_t *work)
{
    struct number_search *search = &s->other_numbers;
    rows_flush_series(st, s);
    switch (search->state) {
    case SEARCH_NEW:
        *search = (struct number_search){SEARCH_RUNNING, (int32_t)s->first_day};
        break;
    case SEARCH_RUNNING: {
        const int64_t day = find_next_day(st, s, search->day);
        if (day > s->last_day)
            search->state = SEARCH_EXHAUSTED;
        else if (search_day(st, s, day, work))
            *search = (struct number_search){SEARCH_FOUND, (int32_t)day};
        else
            search->day = (int32_t)day + 1;
        break;
    }
    case SEARCH_FOUND:
        if (!search_day(st, s, search->day, work))
            search->state = SEARCH_NEW;
        break;
    case SEARCH_EXHAUSTED:
        break;
    }
    return search->state;
}
