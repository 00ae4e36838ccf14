#include "history/store/query.h"

#include "base/mem.h"
#include "core/topics/filter.h"
#include "core/types/vector.h"
#include "history/decode/influx_topic.h"
#include "history/store/query_figures.h"

#include <stdlib.h>

enum {
    SLICE_WORK = 16000,
    /* Topics that lack the fields only add to `skipped`, which ends after this much work. */
    IDLE_WORK_MAX = 2000000 * ROW_WORK,
    PERIOD_BLOCKS = 2, /* for a set that may need only a few readings of one topic */
};

enum query_phase { QUERY_NEW, QUERY_CHOOSING, QUERY_READING, QUERY_DONE };

struct chosen_topic {
    int64_t       id;        /* first, for keeper_compare_numbers() */
    struct claim *claim;     /* NULL if the topic is not read */
    bool          is_idle;   /* it lacks the fields */
    uint32_t      leg_index; /* a renamed topic is chosen once for each leg */
};

struct statistics_query {
    struct topic_choice topics;
    struct series_set  *set;
    struct query_part   part;

    enum query_phase     phase;
    uint64_t             opening; /* of the file, whose ids mean nothing after a rollback */
    struct chosen_topic *chosen;  /* sorted by id */
    size_t               count, next;
    struct span          period, rest; /* the latter has the times after it, in the query's order */
    uint64_t             idle_work;
};

/* Returns NULL if the topic has been removed.  Its rows have all readings of its blocks. */
static struct kept_topic *
find_topic(struct statistics *st, int64_t id)
{
    struct kept_topic *t = catalog_topic_by_id(st, id);
    if (t && ((t->waiting && t->waiting->lacks_rows) || !span_is_empty(t->underived)))
        buffer_settle_topic(st, t);
    return t;
}

/* ---- choosing the topics ---- */

/* Figures also need the last reading before their range. */
static struct leg
begin_legs(const struct statistics_query *q, const struct kept_topic *t)
{
    return (struct leg){
        t->name, .times.from = q->set->need == NEEDS_FIGURES ? -FAR_MS : series_times(q->set).from};
}

static void
list_topic(const struct statistics_query *q, const struct kept_topic *t, struct buf *list)
{
    struct chosen_topic chosen = {.id = t->messages.id};
    const struct str    bytes  = {(const uint8_t *)&chosen, sizeof chosen};
    if (series_is_renamed(q->set, t->name))
        for (struct leg leg = begin_legs(q, t);
             renames_next_leg(q->set->renames, &leg, q->set->range.until); chosen.leg_index++)
            CHECK(buf_add(list, bytes) == ERR_OK);
    else if (filter_match(q->topics.filter, t->name))
        CHECK(buf_add(list, bytes) == ERR_OK);
}

/* Each written point has a reading, so only a rule or a limit keeps its topic out.  Searching the
 * log for such topics would add milliseconds to each statement of InfluxQL. */
static bool
has_all_written_topics(const struct statistics *st)
{
    const struct reading_rules *rules = st->settings.rules;
    for (uint32_t i = 0; i < rules->count; i++)
        if (!rules->at[i].is_counted && str_starts(rules->at[i].filter, STR("$")))
            return false;
    return !st->state.is_rereading && st->topics.count < STATISTICS_SERIES_MAX / 2 &&
           st->fields.count < STATISTICS_SERIES_MAX / 2;
}

static void
begin_query(struct statistics_query *q, struct statistics *st)
{
    struct remainder *r = q->part.remainder;
    r->kept_from_ms     = st->state.kept_from_ms;
    r->has_all_topics   = influx_topic_has_prefix(q->topics.filter) && has_all_written_topics(st);
    CHECK(vector_copy(&r->cursor, &st->cursor) == ERR_OK);
    ids_unite(&r->decoded, &st->seen);
    ids_subtract(&r->decoded, &st->lacking);
    if (st->state.is_rereading && q->set->need == NEEDS_MESSAGES)
        ids_unite(&r->unread, &st->lacking);

    q->part.st           = st;
    q->part.is_rereading = st->state.is_rereading != 0;
    q->phase             = QUERY_CHOOSING;
    q->opening           = st->opening;
    q->rest = span_common(series_times(q->set), (struct span){r->kept_from_ms, FAR_MS});

    struct buf list = {0};
    if (!filter_is_literal(q->topics.filter) || q->set->renames) {
        TOPICS_EACH (t, st)
            list_topic(q, t, &list);
    } else if (catalog_topic(st, q->topics.filter)) {
        list_topic(q, catalog_topic(st, q->topics.filter), &list);
    }
    q->count  = list.n / sizeof *q->chosen;
    q->chosen = mem_resize(list.p, list.n + sizeof *q->chosen);
    qsort(q->chosen, q->count, sizeof *q->chosen, keeper_compare_numbers);
}

/* Returns true if the set wants a field of the current leg that has no series. */
static bool
leg_lacks_a_field(const struct statistics_query *q, struct kept_topic *t)
{
    const struct series_set *set                             = q->set;
    const struct renames    *renames                         = set->leg ? set->renames->all : NULL;
    bool                     is_settled[SERIES_NO_FIELD + 1] = {[SERIES_NO_FIELD] = true};
    for (const struct kept_series *s = t->messages.next; s; s = s->next)
        is_settled[series_field_index(set, s->field)] = true;
    for (uint32_t i = 0; i < set->field_count; i++)
        if (!is_settled[set->leg ? series_field_index(set, set->field[i]) : i])
            return true;
    for (uint32_t i = 0; renames && !set->merges_fields && i < renames->count; i++) {
        const struct str old = renames->at[i].from.field;
        if (old.p && series_field_index(set, old) != SERIES_NO_FIELD &&
            !catalog_series(q->part.st, t, old))
            return true;
    }
    return false;
}

/* A field that a limit has kept out of the statistics comes from the log, with its whole topic. */
static bool
lacks_a_field(const struct statistics_query *q, struct kept_topic *t)
{
    bool lacks = false;
    if (!series_is_renamed(q->set, t->name))
        return leg_lacks_a_field(q, t);
    for (struct leg leg = begin_legs(q, t);
         !lacks && renames_next_leg(q->set->renames, &leg, q->set->range.until);) {
        series_enter_leg(q->set, &leg);
        lacks = leg_lacks_a_field(q, t);
        series_enter_leg(q->set, NULL);
    }
    return lacks;
}

/* Returns the days of the topic's series that the set needs for the rest of the query. */
static struct span
find_needed_days(const struct statistics_query *q, struct kept_topic *t)
{
    struct span days = SPAN_NONE;
    SERIES_EACH (s, t)
        if (query_part_find_field(q->set, s, q->rest) != SERIES_NO_FIELD)
            days = span_hull(days, series_days(s));
    KINDS_EACH (k, t)
        if (query_part_find_kinds(q->set, t, k, q->rest) != SERIES_NO_FIELD)
            days = span_hull(days, k->days);
    return span_common(days, series_leg_times(q->set));
}

static void
name_series(const struct series_set *set, const struct claim *claim, struct str path,
            unsigned kinds)
{
    if (series_rename_path(set, &path))
        set->on_name(set->ctx, claim->topic, path, kinds);
}

/* Until a repair ends, the catalog may have the names of deleted fields. */
static void
choose_topic(struct statistics_query *q, struct chosen_topic *chosen)
{
    struct series_set *set        = q->set;
    struct kept_topic *t          = find_topic(q->part.st, chosen->id);
    bool               is_renamed = t && series_is_renamed(set, t->name);
    q->part.work += STATEMENT_WORK;
    q->part.remainder->has_all_topics &= t && !t->stale && !t->is_partial;
    if (!t || !t->rule.is_counted || repair_is_paused(t, FAR_MS - 1) ||
        !q->topics.allows(q->topics.ctx, t->name) || (t->is_partial && lacks_a_field(q, t)))
        return;
    bool has_names = !repair_is_due(t, SPAN_ALL);
    if (set->need == NEEDS_NAMES && !has_names)
        return;
    struct leg leg = begin_legs(q, t);
    for (uint32_t i = 0; is_renamed && i <= chosen->leg_index; i++)
        (void)renames_next_leg(set->renames, &leg, set->range.until);
    chosen->claim = remainder_claim(q->part.remainder, &leg, chosen->id);
    remainder_enter_claim(q->part.remainder, chosen->claim);
    chosen->is_idle = true;
    for (const struct kept_series *s = t->messages.next; s; s = s->next) {
        chosen->is_idle &= series_field_index(set, s->field) == SERIES_NO_FIELD;
        if (set->need == NEEDS_NAMES &&
            !(influx_topic_has_prefix(t->name) && kinds_find(q->part.st, t, s->field)))
            name_series(set, chosen->claim, s->field, KIND_NUMBER);
        else if (set->need == NEEDS_ALL && has_names && span_meets(series_days(s), q->rest))
            series_name_field(set, s->field);
        q->part.work += ROW_WORK;
    }
    KINDS_EACH (k, t)
        if (set->need == NEEDS_NAMES)
            name_series(set, chosen->claim, k->field, k->kinds);
        else
            chosen->is_idle &= query_part_find_kinds(set, t, k, q->rest) == SERIES_NO_FIELD;
    if (set->need == NEEDS_FIGURES) {
        chosen->claim->times = query_figures_find_days(&q->part, t);
        q->rest              = span_hull(q->rest, chosen->claim->times);
    } else if (set->need != NEEDS_NAMES) {
        chosen->claim->times = find_needed_days(q, t);
    }
}

/* ---- periods ---- */

static bool
is_finished(struct statistics_query *q, const struct chosen_topic *chosen)
{
    const struct series_set *set = q->set;
    struct kept_topic       *t   = catalog_topic_by_id(q->part.st, chosen->id);
    remainder_enter_claim(q->part.remainder, chosen->claim);
    return !t || !span_meets(chosen->claim->times, q->rest) ||
           (chosen->is_idle && q->idle_work > IDLE_WORK_MAX) ||
           (set->has_enough && set->has_enough(set->ctx, chosen->claim->topic)) ||
           (set->need == NEEDS_LAST && span_is_empty(find_needed_days(q, t)));
}

/* Also shortens the rest to the times of the other topics. */
static void
drop_finished_topics(struct statistics_query *q)
{
    const struct series_set *set   = q->set;
    struct remainder        *r     = q->part.remainder;
    struct span              times = SPAN_NONE, passed = SPAN_NONE;
    size_t                   kept = 0;
    if (!span_is_empty(q->period))
        passed = set->is_backward ? (struct span){q->period.from, FAR_MS}
                                  : (struct span){-FAR_MS, q->period.until};
    for (const struct chosen_topic *chosen = q->chosen; chosen < q->chosen + q->count; chosen++)
        if (chosen->claim && is_finished(q, chosen)) {
            chosen->claim->times = span_common(chosen->claim->times, passed);
        } else if (chosen->claim) {
            times             = span_hull(times, chosen->claim->times);
            q->chosen[kept++] = *chosen;
        }
    if (set->has_enough && set->has_enough(set->ctx, STR("")))
        r->times = span_common(r->times, passed);
    q->part.work += q->count;
    q->count = kept;
    q->rest  = span_common(q->rest, times);
}

/* Returns the first day from this one on that has rows, or a day beyond all readings. */
static int64_t
find_day_with_rows(struct statistics *st, int64_t day)
{
    const int64_t steps_a_day = DAY_MS / STEP_MS;
    rows_flush(st);
    return time_min(time_min(rows_next_key(st, HOURS, day), FAR_MS / DAY_MS),
                    time_index(rows_next_key(st, STEPS, day * steps_a_day), steps_a_day));
}

/* A wrong clock may have left a reading after centuries without any, which the query skips. */
static int64_t
find_next_day(const struct statistics_query *q)
{
    struct statistics *st  = q->part.st;
    int64_t            low = time_index(st->state.closed_until_ms, DAY_MS) + 1;
    int64_t day = time_index(q->set->is_backward ? q->rest.until - 1 : q->rest.from, DAY_MS);
    if (!q->set->is_backward)
        return day > low ? find_day_with_rows(st, day) : day;
    while (low < day) {
        int64_t middle = day - (day - low) / 2;
        if (find_day_with_rows(st, middle) <= day)
            low = middle;
        else
            day = middle - 1;
    }
    return day;
}

/* A busy topic's day may have millions of readings, of which LIMIT 1 needs one. */
static void
shorten_period(struct statistics_query *q, const struct kept_topic *t)
{
    struct listed_block *list;
    q->period    = span_common(q->period, q->rest);
    size_t count = blocks_list(q->part.st, t, q->period, &list);
    if (count > PERIOD_BLOCKS && q->set->is_backward)
        q->period.from = time_max(q->period.from, list[count - PERIOD_BLOCKS].times.from);
    else if (count > PERIOD_BLOCKS)
        q->period.until = time_min(q->period.until, list[PERIOD_BLOCKS - 1].times.until);
    q->part.work += ROW_WORK * count;
    mem_free(list);
}

static void
begin_period(struct statistics_query *q)
{
    drop_finished_topics(q);
    series_enter_leg(q->set, NULL);
    q->next   = 0;
    q->period = q->count > 0 ? span_around(find_next_day(q) * DAY_MS, DAY_MS) : SPAN_NONE;
    q->phase  = span_meets(q->period, q->rest) ? QUERY_READING : QUERY_DONE;
    if (q->phase == QUERY_READING && q->set->has_enough && q->count == 1)
        shorten_period(q, catalog_topic_by_id(q->part.st, q->chosen->id));
    if (q->set->is_backward)
        q->rest.until = q->period.from;
    else
        q->rest.from = q->period.until;
}

static void
read_topic(struct statistics_query *q, const struct chosen_topic *chosen)
{
    uint64_t           work_before = q->part.work;
    struct kept_topic *t;
    remainder_enter_claim(q->part.remainder, chosen->claim);
    if (q->part.claim)
        query_part_continue(&q->part);
    else if (span_meets(chosen->claim->times, q->period) &&
             (t = find_topic(q->part.st, chosen->id)))
        query_part_begin(&q->part, chosen->claim, t, q->period);
    q->idle_work += chosen->is_idle ? q->part.work - work_before : 0;
    q->next += !q->part.claim;
}

/* ---- slices ---- */

struct statistics_query *
statistics_query_new(const struct topic_choice *topics, struct remainder *remainder)
{
    struct statistics_query *q = mem_new(sizeof *q);
    *q = (struct statistics_query){*topics, remainder->set, .part.remainder = remainder};
    return q;
}

void
statistics_query_free(struct statistics_query *q)
{
    if (!q)
        return;
    query_part_fini(&q->part);
    mem_free(q->chosen);
    mem_free(q);
}

static void
undo_query(struct statistics_query *q, enum query_phase phase)
{
    struct remainder *r = q->part.remainder;
    query_part_fini(&q->part);
    mem_free(q->chosen);
    remainder_fini(r);
    series_clear(q->set);
    if (q->set->on_clear)
        q->set->on_clear(q->set->ctx);
    remainder_init(r, q->set);
    *q = (struct statistics_query){q->topics, q->set, .part.remainder = r, .phase = phase};
}

bool
statistics_query_is_done(const struct statistics_query *q)
{
    return q->phase == QUERY_DONE || q->set->outcome != SERIES_OK;
}

void
statistics_query_continue(struct statistics_query *q, struct statistics *st)
{
    if (!st->db || st->settings.keep_ms == 0) {
        undo_query(q, QUERY_DONE);
        return;
    }
    if (q->phase != QUERY_NEW && q->opening != st->opening)
        undo_query(q, QUERY_NEW);
    if (q->phase == QUERY_NEW)
        begin_query(q, st);
    for (uint64_t end = q->part.work + SLICE_WORK;
         q->part.work < end && !statistics_query_is_done(q) && st->error == ERR_OK;
         q->part.work++) {
        if (q->next == q->count)
            begin_period(q);
        else if (q->phase == QUERY_CHOOSING)
            choose_topic(q, &q->chosen[q->next++]);
        else
            read_topic(q, &q->chosen[q->next]);
        series_enter_leg(q->set, NULL);
    }
    scan_fini(&q->part.scan); /* a query that waits for its turn holds no window */
    if (keeper_settle(st) != ERR_OK)
        undo_query(q, QUERY_DONE);
}

void
statistics_read(struct statistics *st, const struct topic_choice *topics, struct series_set *set)
{
    struct remainder remainder;
    remainder_init(&remainder, set);
    struct statistics_query *q = statistics_query_new(topics, &remainder);
    while (!statistics_query_is_done(q))
        statistics_query_continue(q, st);
    statistics_query_free(q);
    remainder_settle(&remainder);
    remainder_fini(&remainder);
}
