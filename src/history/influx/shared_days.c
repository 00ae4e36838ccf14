/* shared_days.c - finds the days on which a named policy leaves out the points of its twin.
 *
 * A database's default policy and autogen are read as one, so that a series keeps the history that
 * was imported under the other name.  But a program may also write hourly values to one and daily
 * totals to the other, and name the policy in each query.  The series of the policy that is not
 * named is then a *guest*, which the answer shows only on the days, in UTC, on which its twin has
 * no point.  All fields and the whole day count, so a reading is shown or left out whatever the
 * statement selects.
 *
 * The days have to be known before the first reading is folded.  STAGE_SPANS asks the statistics
 * for the first and last day of each series, which costs no row.  STAGE_DAYS then goes through the
 * days where the spans of two twins overlap, usually with one row for each. */
#include "history/influx/run.h"

#include "history/series/meter.h"

enum { BITMAP_DAYS = 64 };

static bool
has_preference(const struct influx_series *s)
{
    return s && s->twin && s->is_guest != s->twin->is_guest;
}

static struct span
find_overlap(const struct influx_series *s)
{
    return has_preference(s) ? span_common(s->days, s->twin->days) : SPAN_NONE;
}

static struct str
bytes_of(const int64_t *index)
{
    return (struct str){(const uint8_t *)index, sizeof *index};
}

/* Returns a bit for each day with points, from the day BITMAP_DAYS * index on. */
static uint64_t
find_bitmap(const struct influx_run *r, const struct influx_series *s, int64_t index)
{
    const struct influx_name *name = names_find(&r->days, s->name, bytes_of(&index));
    return name ? *(const uint64_t *)name->data : 0;
}

static uint64_t
find_day_bit(int64_t ms)
{
    const int64_t day = time_index(ms, DAY_MS);
    return UINT64_C(1) << (day - time_floor(day, BITMAP_DAYS));
}

bool
shared_days_prefer_a_twin(const void *run, struct str topic)
{
    return has_preference(sources_find_written(run, topic));
}

bool
shared_days_leave_out(const void *run, struct str topic, int64_t ms)
{
    const struct influx_series *s = sources_find_written(run, topic);
    return has_preference(s) && s->is_guest &&
           (find_bitmap(run, s->twin, time_index(ms, BITMAP_DAYS * DAY_MS)) & find_day_bit(ms));
}

/* ---- reading ---- */

void
shared_days_begin(struct influx_run *r, bool has_spans)
{
    names_clear(r, &r->days);
    for (uint32_t i = 0; i < r->series[INPUT_WRITTEN].count; i++)
        ((struct influx_series *)r->series[INPUT_WRITTEN].at[i]->data)->days =
            has_spans ? SPAN_NONE : SPAN_ALL;
}

/* Meters also take readings after the range, and the last one before it, however old that is. */
static struct span
find_needed_days(const struct influx_run *r, struct span times)
{
    for (uint32_t i = 0; i < r->call_count; i++)
        if (r->call[i].uses_courses) {
            times = (struct span){-FAR_MS, times.until + METER_MARGIN_MS};
            break;
        }
    return span_common(SPAN_ALL, (struct span){time_floor(times.from - 1, DAY_MS),
                                               span_around(times.until - 1, DAY_MS).until});
}

static struct span
find_all_overlaps(const struct influx_run *r)
{
    struct span all = SPAN_NONE;
    for (uint32_t i = 0; i < r->series[INPUT_WRITTEN].count; i++)
        all = span_hull(all, find_overlap(r->series[INPUT_WRITTEN].at[i]->data));
    return all;
}

bool
shared_days_are_possible(const struct influx_run *r, struct span times)
{
    return span_meets(find_all_overlaps(r), find_needed_days(r, times));
}

static void
note_times(struct influx_run *r, struct str topic, struct span times)
{
    struct influx_series *s = sources_find_written(r, topic);
    if (!has_preference(s))
        return;
    if (r->stage == STAGE_SPANS) {
        s->days = span_hull(s->days, span_hull(span_around(times.from, DAY_MS),
                                               span_around(times.until - 1, DAY_MS)));
        return;
    }
    const int64_t       index = time_index(times.from, BITMAP_DAYS * DAY_MS);
    struct influx_name *name  = names_add(r, &r->days, s->name, bytes_of(&index));
    uint64_t           *bits  = name->data ? name->data : names_attach(r, name, sizeof *bits);
    *bits |= find_day_bit(times.from);
    r->fold.is_stopped |= influx_has_failed(r);
}

static void
on_sample(void *run, const struct feed *feed, const struct sample *sample,
          const struct reading *const *readings)
{
    (void)readings;
    note_times(run, feed->leg.to, span_around(sample->ms, 1));
}

static void
on_sum(void *run, const struct feed *feed, const struct series_sum *sum)
{
    note_times(run, feed->leg.to, sum->times);
}

static struct span
find_needed_ns(void *run, struct str topic)
{
    const struct span days = find_overlap(sources_find_written(run, topic));
    return span_is_empty(days)
               ? (struct span){INT64_MAX, -INT64_MAX}
               : (struct span){influx_ns_of(days.from), influx_ns_of(days.until) - 1};
}

void
shared_days_ask(struct influx_run *r, struct series_query *q, struct span times)
{
    static const struct str any_field = {(const uint8_t *)"", 0};
    q->field                          = &any_field;
    q->field_count                    = 1;
    q->match                          = MATCH_ANY;
    q->single_kinds                   = KIND_TEXT | KIND_END;
    q->need                           = r->stage == STAGE_SPANS ? NEEDS_SPANS : NEEDS_DAYS;
    q->grid                           = (struct grid){.step_ms = DAY_MS};
    q->range                          = find_needed_days(r, times);
    if (r->stage == STAGE_DAYS)
        q->range = span_common(q->range, find_all_overlaps(r));
    r->fold = (struct series_fold){r,
                                   on_sample,
                                   on_sum,
                                   .find_needed_ns = find_needed_ns,
                                   .room           = r->fold.room,
                                   .bytes          = r->fold.bytes};
}

/* ---- the warning ---- */

static bool
has_shared_day(const struct influx_run *r, const struct influx_name *bitmap, struct span times)
{
    const struct influx_series *s = sources_find_written(r, bitmap->owner);
    int64_t                     index;
    memcpy(&index, bitmap->text.p, sizeof index);
    const uint64_t shared = *(const uint64_t *)bitmap->data & find_bitmap(r, s->twin, index);
    for (int i = 0; shared != 0 && i < BITMAP_DAYS; i++)
        if ((shared >> i & 1) &&
            span_meets(span_around((index * BITMAP_DAYS + i) * DAY_MS, DAY_MS), times))
            return true;
    return false;
}

void
shared_days_warn(struct influx_run *r, struct span times)
{
    for (uint32_t i = 0; i < r->days.count; i++) {
        const struct influx_series *s = sources_find_written(r, r->days.at[i]->owner);
        if (!s->is_guest || !has_shared_day(r, r->days.at[i], times))
            continue;
        influx_warn(
            r, WARNING_SHARED_DAYS,
            "a series has points in both retention policies on some days, so on those the "
            "query reads only \"%.*s\" and leaves out \"%.*s\": name no policy to read both",
            STR_ARG(influx_shorten(s->twin->stored_policy)),
            STR_ARG(influx_shorten(s->stored_policy)));
        return;
    }
}
