/* portions.c - reads a long range in *portions*, so that a statement keeps few rows at a time.
 *
 * Readings come in no reliable order, so only the end of a read shows that a span of time is
 * complete.  A statement first tries its whole range.  If the rows do not fit into a portion, the
 * statement discards them, and retries with half of the span that those rows covered.  The size of
 * each portion then suggests the length of the next one.
 *
 * - For a function such as median(), a portion has whole intervals, and only their results stay.
 * - A plain SELECT writes each portion before it reads the next.  Its answer has one group after
 *   another, so if there may be several, the first read goes on as a *census* that only counts
 *   their rows.  A portion is then either a few whole groups, or some times of a single one. */
#include "history/influx/run.h"

enum {
    PORTION_BYTES_MIN   = 2 << 20,
    PORTION_BYTES_MAX   = 24 << 20,  /* stays below INFLUX_KEPT_MAX */
    SERIES_BYTES        = 128 << 10, /* each portion decodes at least one block of each series */
    PORTIONS_A_POOL     = 16,
    LOG_PORTIONS_A_POOL = 5,
    GROWTH_MAX          = 8,
};

static bool
is_plain(const struct influx_run *r)
{
    return r->call_count == 0;
}

/* The results of a subquery depend on the range that its parent reads. */
static bool
can_divide(const struct influx_run *r)
{
    return r->child_count == 0 && (is_plain(r) || (r->has_aggregates && r->grid.step_ms > 0));
}

bool
portions_go_backward(const struct influx_run *r)
{
    return is_plain(r) && r->statement->is_descending;
}

/* Without statistics, each portion of written points has to search the whole log. */
static size_t
find_bytes_max(const struct influx_run *r)
{
    const struct influx_request *request = &r->query->request;
    int64_t series_count = r->series[INPUT_WRITTEN].count + r->series[INPUT_MQTT].count;
    int64_t pool_bytes   = (int64_t)request->room->pool->bytes;
    int64_t bytes        = request->rules || !r->filter[INPUT_WRITTEN].p
                               ? time_min(pool_bytes / PORTIONS_A_POOL,
                                          PORTION_BYTES_MIN + series_count * SERIES_BYTES)
                               : pool_bytes / LOG_PORTIONS_A_POOL;
    return (size_t)time_min(bytes, PORTION_BYTES_MAX);
}

static size_t
count_bytes(const struct influx_run *r)
{
    return r->row_bytes + r->row_texts.bytes;
}

/* Returns the beginning of the times, in the order of the portions, with about this length.  It has
 * at least one interval. */
static struct span
take_times(struct influx_run *r, struct span times, int64_t length_ms)
{
    int64_t unit_ms = length_ms > 2 * HOUR_MS ? HOUR_MS : 1; /* so that no row is split */
    length_ms       = time_max(length_ms, 1);
    if (portions_go_backward(r))
        return (struct span){time_floor(times.until - length_ms, unit_ms), FAR_MS};
    if (is_plain(r))
        return (struct span){-FAR_MS, time_floor(times.from + length_ms, unit_ms)};
    const struct span step = grid_step_at(&r->grid, times.from + length_ms);
    return (struct span){-FAR_MS, step.from > times.from ? step.from : step.until};
}

static struct span
find_all_times(const struct influx_run *r)
{
    const struct span ns = fetch_times_ns(r, INFLUX_REACH_MAX);
    return (struct span){time_index(ns.from, MS_NS), time_index(ns.until, MS_NS) + 1};
}

static void
read_portion(struct influx_run *r, struct span times)
{
    fold_drop_portion(r);
    r->portion.state = PORTION_PART;
    r->portion.times = span_common(times, r->portion.rest);
    r->portion.seen  = SPAN_NONE;
    r->read_count    = 0;
    r->stage         = STAGE_READ;
}

void
portions_begin(struct influx_run *r)
{
    r->portion = (struct influx_portion){
        PORTION_WHOLE,           SPAN_ALL, find_all_times(r), SPAN_NONE, .until_index = UINT32_MAX,
        .steps = r->query->steps};
}

/* ---- during a read ---- */

static bool
may_have_several_groups(const struct influx_run *r)
{
    const struct influx_node *source = r->statement->sources;
    return r->dimensions.count > 0 || source->next || !source->literal.p;
}

static void
divide_portion(struct influx_run *r)
{
    struct influx_portion *p = &r->portion;
    if (is_plain(r) && may_have_several_groups(r)) {
        if (p->state == PORTION_WHOLE)
            p->state = PORTION_CENSUS;
        if (p->until_index != r->shown_index + 1)
            return;
    }
    const struct span half = take_times(r, p->seen, (p->seen.until - p->seen.from) / 2);
    if (span_includes(half, p->seen))
        return;
    p->state = PORTION_TOO_LARGE;
    p->times = span_common(p->times, half);
}

bool
portions_admit_row(struct influx_run *r, struct influx_group *g, int64_t ns,
                   const struct influx_value *values)
{
    struct influx_portion *p = &r->portion;
    if (p->state <= PORTION_CENSUS && is_plain(r)) {
        g->census_count++;
        g->census_bytes += kept_rows_bytes_of(r, values);
    }
    if (g->is_skipped || p->state == PORTION_CENSUS || p->state == PORTION_TOO_LARGE)
        return false;
    int64_t ms = time_max(p->times.from, time_min(time_index(ns, MS_NS), p->times.until - 1));
    p->seen    = span_hull(p->seen, (struct span){ms, ms + 1});
    if (count_bytes(r) > find_bytes_max(r) && can_divide(r))
        divide_portion(r);
    return true;
}

bool
portions_skip_topic(const struct influx_run *r, struct str topic)
{
    const struct influx_name *name =
        r->shown ? names_find(&r->series[r->input], topic, STR("")) : NULL;
    const struct influx_series *s = name ? name->data : NULL;
    return s && s->group_count > 0 && s->group[0]->is_skipped &&
           s->group[s->group_count - 1]->is_skipped;
}

/* ---- between the reads ---- */

/* The limit of steps applies to each portion, since a long range is no fault. */
bool
portions_read_more_times(struct influx_run *r)
{
    struct influx_portion *p           = &r->portion;
    bool                   is_backward = portions_go_backward(r);
    if (span_includes(p->times, p->rest))
        return false;
    p->rest          = is_backward ? (struct span){p->rest.from, p->times.from}
                                   : (struct span){p->times.until, p->rest.until};
    struct span next = p->rest;
    if (!span_is_empty(p->seen)) {
        int64_t length_ms =
            is_backward ? p->seen.until - p->times.from : p->times.until - p->seen.from;
        double growth = 0.7 * (double)find_bytes_max(r) / (double)(count_bytes(r) + 1);
        next          = take_times(r, p->rest,
                                   (int64_t)fmin((double)length_ms * fmin(growth, GROWTH_MAX),
                                                 (double)(p->rest.until - p->rest.from)));
    }
    for (uint32_t i = 0; !is_plain(r) && i < r->groups.count; i++)
        stream_settle_portion(r, r->groups.at[i]->data);
    r->query->steps = p->steps;
    read_portion(r, next);
    return true;
}

/* With a LIMIT, a group keeps at most twice the rows that it needs. */
bool
portions_read_more_groups(struct influx_run *r)
{
    struct influx_portion *p      = &r->portion;
    uint64_t               needed = 2 * (uint64_t)kept_rows_needed(r), bytes = 0;
    if (p->state != PORTION_CENSUS && r->shown_index < p->until_index)
        return false;
    for (uint32_t i = 0; i < r->groups.count; i++)
        ((struct influx_group *)r->groups.at[i]->data)->is_skipped = true;
    for (p->until_index = r->shown_index; p->until_index < r->shown_count; p->until_index++) {
        struct influx_group *g = table_group_at(r, p->until_index);
        bytes += needed > 0 && needed < g->census_count ? g->census_bytes / g->census_count * needed
                                                        : g->census_bytes;
        if (bytes > find_bytes_max(r) && p->until_index > r->shown_index)
            break;
        g->is_skipped = false;
    }
    p->rest         = find_all_times(r);
    r->query->steps = p->steps;
    read_portion(r, p->rest);
    return true;
}

bool
portions_read_again(struct influx_run *r)
{
    if (r->portion.state == PORTION_TOO_LARGE) {
        read_portion(r, r->portion.times);
        return true;
    }
    if (r->group)
        kept_rows_sort(r, r->group->rows);
    return !is_plain(r) && portions_read_more_times(r);
}
