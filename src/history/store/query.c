#include "history/store/query.h"

#include "base/mem.h"
#include "history/store/newest.h"
#include "core/topics/filter.h"
#include "core/types/vector.h"
#include "history/decode/influx_topic.h"
#include "history/store/other_numbers.h"
#include "history/store/query_figures.h"

#include <stdlib.h>

enum {
    SLICE_WORK = 16000,
    /* Topics that lack the fields only add to `skipped`, which ends after this much work. */
    IDLE_WORK_MAX = 2000000 * ROW_WORK,
    PERIOD_BLOCKS = 2, /* for a fold that may need only a few readings of one topic */
};

enum query_phase { QUERY_NEW, QUERY_CHOOSING, QUERY_READING, QUERY_DONE };

struct chosen_feed {
    struct feed   feed;
    struct claim *claim;
    struct span   days;    /* in which it may have readings */
    bool          is_idle; /* it lacks the fields */
    int64_t       newest_ns;
};

struct statistics_query {
    struct source    *source;
    struct query_part part;

    enum query_phase phase;
    uint64_t         opening; /* of the file, whose ids mean nothing after a rollback */
    struct buf ids, feeds; /* of the matching topics, and of struct chosen_feed; see rank_feeds() */
    size_t     count, next;   /* in the first list while choosing, and then in the second */
    struct span period, rest; /* the latter has the times after it, in the query's order */
    struct span held;         /* the times of the held samples of all feeds */
    uint64_t    idle_work;
    int64_t     searched_id; /* with NEEDS_NUMBERS: of the topic that was chosen last, or 0 */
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

static void
list_topic(struct statistics_query *q, const struct kept_topic *t)
{
    if (filter_match(q->source->query.filter, t->name) || source_feeds(q->source, t->name).renames)
        buf_append(&q->ids, (struct str){(const uint8_t *)&t->messages.id, sizeof(int64_t)});
}

/* Each written point has a reading, so only a rule or a limit keeps its topic out.  Searching the
 * log for such topics would add milliseconds to each statement of InfluxQL. */
static bool
has_all_written_topics(struct statistics *st)
{
    const struct reading_rules *rules = st->settings.rules;
    for (uint32_t i = 0; i < rules->count; i++)
        if (!rules->at[i].is_counted && str_starts(rules->at[i].filter, STR("$")))
            return false;
    return !st->state.is_rereading && families_are_all_small(st);
}

/* If a rename joins a topic with statistics and one without, the log may have a later start for
 * the figures than the rows have. */
static bool
has_mixed_rename(const struct source *s, const struct reading_rules *rules)
{
    for (uint32_t i = 0; s->renames && i < s->renames->all->count; i++) {
        const struct rename *r = &s->renames->all->at[i];
        if (reading_rules_find(rules, r->from.topic).is_counted !=
                reading_rules_find(rules, r->to.topic).is_counted &&
            s->allows(s->allows_ctx, r->from.topic))
            return true;
    }
    return false;
}

/* Notes that some topics have no rows before the time.  `keep_ms` is that of their section. */
static void
leave_to_log(struct planner *p, const struct saved_state *state, int64_t until_ms, int64_t keep_ms)
{
    const struct span cut = {state->aged_ms - lower_limit(state->keep_ms, keep_ms), until_ms};
    p->kept_from_ms       = time_max(p->kept_from_ms, until_ms);
    p->dropped            = span_hull(p->dropped, span_common(series_query_times(p->query), cut));
}

static void
begin_query(struct statistics_query *q, struct statistics *st)
{
    const struct series_query *asked = &q->source->query;
    const struct saved_state  *state = &st->state;
    struct planner            *p     = &q->source->planner;
    const struct owner        *owner = owners_find(st, asked->filter);
    p->kept_from_ms                  = state->kept_from_ms;
    leave_to_log(p, state, time_max(state->kept_from_ms, owner ? owner->from_ms[HOURS] : -FAR_MS),
                 0);

    p->has_all_topics = influx_topic_has_prefix(asked->filter) && has_all_written_topics(st) &&
                        span_is_empty(p->dropped);
    if (asked->need == NEEDS_FIGURES && has_mixed_rename(q->source, st->settings.rules))
        p->times.from = -FAR_MS;
    CHECK(vector_copy(&p->cursor, &st->cursor) == ERR_OK);
    ids_unite(&p->decoded, &st->seen);
    ids_subtract(&p->decoded, &st->lacking);
    if (q->source->round != ROUND_SECOND) {
        p->gaps =
            state->is_rereading ? SPAN_ALL : (struct span){st->blocks_from_ms, state->cut_until_ms};
        p->lacks_texts =
            state->is_rereading && st->lacking.count > 0 && asked->need == NEEDS_MESSAGES;
    }

    q->part    = (struct query_part){st, q->source, .grid = asked->grid};
    q->phase   = QUERY_CHOOSING;
    q->opening = st->opening;
    q->rest    = span_common(series_query_times(asked), (struct span){state->kept_from_ms, FAR_MS});
    if (!filter_is_literal(asked->filter) || q->source->renames) {
        TOPICS_EACH (t, st)
            list_topic(q, t);
    } else if (catalog_topic(st, asked->filter)) {
        list_topic(q, catalog_topic(st, asked->filter));
    }
    q->count = q->ids.n / sizeof(int64_t);
    if (q->count > 1)
        qsort(q->ids.p, q->count, sizeof(int64_t), keeper_compare_numbers);
}

/* A field that a limit has kept out of the statistics comes from the log, with its whole topic. */
static bool
lacks_a_field(const struct statistics_query *q, struct kept_topic *t)
{
    const struct series_query *asked = &q->source->query;
    for (struct feed f = source_feeds(q->source, t->name); feed_next(&f, q->rest);) {
        bool is_settled[SERIES_NO_FIELD + 1] = {[SERIES_NO_FIELD] = true};
        for (const struct kept_series *s = t->messages.next; s; s = s->next)
            is_settled[feed_find_field(&f, s->field)] = true;
        for (uint32_t i = 0; i < asked->field_count; i++)
            if (!is_settled[f.renames ? feed_find_field(&f, asked->field[i]) : i])
                return true;
        for (uint32_t i = 0; f.renames && asked->match != MATCH_ANY && i < f.renames->all->count;
             i++) {
            const struct str old = f.renames->all->at[i].from.field;
            if (old.p && feed_find_field(&f, old) != SERIES_NO_FIELD &&
                !catalog_series(q->part.st, t, old))
                return true;
        }
    }
    return false;
}

/* Returns the days of the topic's series that the fold needs for the rest of the query. */
static struct span
find_needed_days(const struct statistics_query *q, const struct feed *f, struct kept_topic *t)
{
    struct span days = SPAN_NONE;
    SERIES_EACH (s, t)
        if (query_part_find_field(f, s, q->rest) != SERIES_NO_FIELD)
            days = span_hull(days, series_days(s));
    KINDS_EACH (k, t)
        if (query_part_needs_kinds(f, k, q->rest))
            days = span_hull(days, k->days);
    return span_common(days, f->leg.times);
}

static bool
wants_newest_first(const struct statistics_query *q)
{
    return q->source->query.is_backward && q->source->fold->find_needed_ns;
}

/* Until a repair ends, the catalog may have the names of deleted fields. */
static void
choose_feed(struct statistics_query *q, struct kept_topic *t, struct chosen_feed chosen)
{
    const struct feed     *f            = &chosen.feed;
    const enum series_need need         = f->query->need;
    const bool             names_fields = need == NEEDS_ALL && !repair_is_due(t, SPAN_ALL);
    for (const struct kept_series *s = t->messages.next; s; s = s->next) {
        chosen.is_idle &= feed_find_field(f, s->field) == SERIES_NO_FIELD;
        if (need == NEEDS_NAMES
                ? !(influx_topic_has_prefix(t->name) && kinds_find(q->part.st, t, s->field))
                : names_fields && span_meets(series_days(s), q->rest))
            feed_name(f, s->field, KIND_NUMBER);
        q->part.work += ROW_WORK;
    }
    KINDS_EACH (k, t)
        if (need == NEEDS_NAMES)
            feed_name(f, k->field, k->kinds);
        else
            chosen.is_idle &= !query_part_needs_kinds(f, k, q->rest);
    if (need == NEEDS_NAMES)
        return;
    KINDS_EACH (k, t)
        if ((k->kinds & KIND_WORD) && f->fold->on_words &&
            feed_find_field(f, k->field) != SERIES_NO_FIELD)
            f->fold->on_words(f->fold->ctx, f->leg.to, feed_find_field(f, k->field));
    chosen.days =
        span_hull(chosen.days, need == NEEDS_FIGURES ? query_figures_find_days(&q->part, f, t)
                                                     : find_needed_days(q, f, t));
    if (wants_newest_first(q) && q->count > 1 && !t->has_newest) {
        newest_load(q->part.st, t);
        q->part.work += WINDOW_WORK + STATEMENT_WORK * (uint64_t)t->field_count;
    }
    chosen.days.from = time_max(chosen.days.from, chosen.claim->kept_from_ms);
    if (need == NEEDS_SPANS) {
        if (!span_is_empty(chosen.days))
            f->fold->on_sum(f->fold->ctx, f, &(struct series_sum){.times = chosen.days});
        return;
    }
    chosen.newest_ns    = t->newest_ns;
    chosen.claim->times = span_hull(chosen.claim->times, chosen.days);
    buf_append(&q->feeds, (struct str){(const uint8_t *)&chosen, sizeof chosen});
}

/* During a repair, the log supplies the names.  But written points need not have messages, and a
 * query finds them only by their names, so those stay listed unless the whole topic is deleted. */
static bool
may_have_deleted_names(const struct kept_topic *t)
{
    return influx_topic_has_prefix(t->name)
               ? repair_is_due_for(&t->messages, (struct span){FAR_MS - 1, FAR_MS})
               : repair_is_due(t, SPAN_ALL);
}

static void
choose_topic(struct statistics_query *q, int64_t id)
{
    struct source     *s = q->source;
    struct kept_topic *t = find_topic(q->part.st, id);
    q->part.work += STATEMENT_WORK;
    s->planner.has_all_topics &= t && !t->stale && !t->is_partial;
    if (!t || !t->rule.is_counted || repair_is_paused(t, FAR_MS - 1) ||
        (s->allows && !s->allows(s->allows_ctx, t->name)) ||
        (t->is_partial && lacks_a_field(q, t)) ||
        (s->query.need == NEEDS_NAMES && may_have_deleted_names(t)))
        return;
    struct claim            *claim = planner_claim(&s->planner, t->name, id);
    const struct held_topic *held  = source_find_held(s, t->name);
    claim->kept_from_ms            = trim_kept_from(q->part.st, t, t->name);
    leave_to_log(&s->planner, &q->part.st->state, claim->kept_from_ms, t->rule.keep_ms);
    s->planner.has_all_topics |= !s->renames && str_eq(s->query.filter, t->name);
    if (s->query.need == NEEDS_NUMBERS) {
        q->searched_id = id;
        return;
    }
    const struct span times = held ? held->times : SPAN_NONE;
    q->held                 = span_hull(q->held, times);
    for (struct feed f = source_feeds(s, claim->topic);
         feed_next(&f, series_query_times(&s->query));)
        choose_feed(
            q, t,
            (struct chosen_feed){f, claim, span_common(times, f.leg.times), .is_idle = !held});
}

/* Searches one day of a field, or ends the search of the topic.  Only numbers have a factor. */
static void
search_other_numbers(struct statistics_query *q)
{
    const struct series_fold *fold = q->source->fold;
    struct kept_topic        *t    = find_topic(q->part.st, q->searched_id);
    for (struct kept_series *s = t ? t->messages.next : NULL; s; s = s->next, q->part.work++)
        for (struct feed f = source_feeds(q->source, t->name); feed_next(&f, SPAN_ALL);) {
            const uint32_t field = feed_find_field(&f, s->field);
            if (field == SERIES_NO_FIELD || !span_meets(series_days(s), f.leg.times) ||
                !fold->seeks_other_number(fold->ctx, f.leg.to, field))
                continue;
            const enum number_search_state state =
                feed_find_effect(&f, s->field).factor != 1
                    ? SEARCH_FOUND
                    : other_numbers_search(q->part.st, s, &q->part.work);
            if (state == SEARCH_FOUND)
                fold->on_other_number(fold->ctx, f.leg.to, field);
            else if (state != SEARCH_EXHAUSTED)
                return;
        }
    q->searched_id = 0;
}

static int
compare_newest(const void *a, const void *b)
{
    const struct chosen_feed *x = a, *y = b;
    if (x->newest_ns != y->newest_ns)
        return x->newest_ns > y->newest_ns ? -1 : 1;
    return str_compare(y->claim->topic, x->claim->topic);
}

/* Feeds have the order of their ids, as in the file, unless the newest may make the others
 * needless. */
static void
rank_feeds(struct statistics_query *q)
{
    struct chosen_feed *all   = (void *)q->feeds.p;
    size_t              count = q->feeds.n / sizeof *all;
    if (count > 1 && wants_newest_first(q))
        qsort(all, count, sizeof *all, compare_newest);
    for (size_t i = 0; i < count; i++)
        all[i].claim->rank = i;
}

/* ---- periods ---- */

static bool
is_finished(struct statistics_query *q, const struct chosen_feed *chosen)
{
    const struct feed *f = &chosen->feed;
    struct kept_topic *t = catalog_topic_by_id(q->part.st, chosen->claim->id);
    return !t || !span_meets(chosen->days, q->rest) ||
           (chosen->is_idle && q->idle_work > IDLE_WORK_MAX) ||
           (f->fold->has_enough && f->fold->has_enough(f->fold->ctx, f->leg.to)) ||
           (f->query->need == NEEDS_LAST && !span_meets(q->held, q->rest) &&
            span_is_empty(find_needed_days(q, f, t)));
}

/* Also shortens the rest to the times of the other feeds. */
static void
drop_finished_feeds(struct statistics_query *q)
{
    struct source      *s     = q->source;
    struct chosen_feed *all   = (void *)q->feeds.p;
    struct span         times = SPAN_NONE, passed = SPAN_NONE;
    if (!span_is_empty(q->period))
        passed = s->query.is_backward ? (struct span){q->period.from, FAR_MS}
                                      : (struct span){-FAR_MS, q->period.until};
    q->count = 0;
    for (size_t i = 0; i < q->feeds.n / sizeof *all; i++, q->part.work++)
        if (!is_finished(q, &all[i])) {
            times           = span_hull(times, all[i].days);
            all[q->count++] = all[i];
        }
    if (s->fold->has_enough && s->fold->has_enough(s->fold->ctx, STR("")))
        s->planner.times = span_common(s->planner.times, passed);
    q->feeds.n = q->count * sizeof *all;
    q->rest    = span_common(q->rest, times);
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
    struct statistics *st = q->part.st;
    int64_t low = time_index(time_max(st->state.closed_until_ms, q->held.until), DAY_MS) + 1;
    int64_t day =
        time_index(q->source->query.is_backward ? q->rest.until - 1 : q->rest.from, DAY_MS);
    if (!q->source->query.is_backward)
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
    if (count > PERIOD_BLOCKS && q->source->query.is_backward)
        q->period.from = time_max(q->period.from, list[count - PERIOD_BLOCKS].times.from);
    else if (count > PERIOD_BLOCKS)
        q->period.until = time_min(q->period.until, list[PERIOD_BLOCKS - 1].times.until);
    q->part.work += ROW_WORK * count;
    mem_free(list);
}

static void
begin_period(struct statistics_query *q)
{
    const struct chosen_feed *first = (void *)q->feeds.p;
    if (q->phase == QUERY_CHOOSING)
        rank_feeds(q);
    drop_finished_feeds(q);
    q->next   = 0;
    q->period = q->count > 0 ? span_around(find_next_day(q) * DAY_MS, DAY_MS) : SPAN_NONE;
    q->phase  = span_meets(q->period, q->rest) ? QUERY_READING : QUERY_DONE;
    if (q->phase == QUERY_READING && q->source->fold->has_enough && q->count == 1)
        shorten_period(q, catalog_topic_by_id(q->part.st, first->claim->id));
    if (q->source->query.is_backward)
        q->rest.until = q->period.from;
    else
        q->rest.from = q->period.until;
}

static void
read_feed(struct statistics_query *q, const struct chosen_feed *chosen)
{
    uint64_t           work_before = q->part.work;
    struct kept_topic *t;
    if (q->part.claim)
        query_part_continue(&q->part);
    else if (span_meets(chosen->days, q->period) && (t = find_topic(q->part.st, chosen->claim->id)))
        query_part_begin(&q->part, &chosen->feed, chosen->claim, t, q->period);
    q->idle_work += chosen->is_idle ? q->part.work - work_before : 0;
    q->next += !q->part.claim;
}

/* ---- slices ---- */

struct statistics_query *
statistics_query_new(struct source *source)
{
    struct statistics_query *q = mem_new(sizeof *q);
    q->source                  = source;
    return q;
}

void
statistics_query_free(struct statistics_query *q)
{
    if (!q)
        return;
    query_part_fini(&q->part);
    buf_fini(&q->ids);
    buf_fini(&q->feeds);
    mem_free(q);
}

static void
undo_query(struct statistics_query *q, enum query_phase phase)
{
    query_part_fini(&q->part);
    buf_fini(&q->ids);
    buf_fini(&q->feeds);
    source_restart(q->source);
    *q = (struct statistics_query){q->source, .phase = phase};
}

bool
statistics_query_is_done(const struct statistics_query *q)
{
    return q->phase == QUERY_DONE || q->source->fold->is_stopped;
}

void
statistics_query_continue(struct statistics_query *q, struct statistics *st)
{
    q->source->fold->has_met_damage |= st->settings.keep_ms > 0 && (!st->db || st->damaged);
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
        if (q->searched_id != 0)
            search_other_numbers(q);
        else if (q->next == q->count && q->source->joined.unfed)
            q->part.work += ROW_WORK * source_feed_joined(q->source);
        else if (q->next == q->count)
            begin_period(q);
        else if (q->phase == QUERY_CHOOSING)
            choose_topic(q, ((const int64_t *)(void *)q->ids.p)[q->next++]);
        else
            read_feed(q, (const struct chosen_feed *)(void *)q->feeds.p + q->next);
    }
    scan_fini(&q->part.scan); /* a query that waits for its turn holds no window */
    source_take_room(q->source, q->ids.cap + q->part.piece_bytes);
    if (keeper_settle(st) != ERR_OK) {
        undo_query(q, QUERY_DONE);
        q->source->fold->has_met_damage = true;
    }
}

void
statistics_read(struct statistics *st, const struct series_query *query, struct series_fold *fold)
{
    struct source           *source = source_new(query, fold);
    struct statistics_query *q      = statistics_query_new(source);
    while (!statistics_query_is_done(q))
        statistics_query_continue(q, st);
    statistics_query_free(q);
    source_free(source);
}
