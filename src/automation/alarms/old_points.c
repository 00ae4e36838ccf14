#include "automation/alarms/old_points.h"

#include "automation/expressions/fields.h"
#include "base/mem.h"

enum {
    /* Collectors send their points in batches, and should not cause a search at each start. */
    TIMELY_MS      = 60000,
    KEPT_BYTES_MAX = 64 << 20, /* of sought points; a further series waits for its next point */
};

/* The timers of the rows serve as queues. */
#define WAITS_FOR_SEARCH TIMER_MAIN
#define IS_IN_SEARCH TIMER_REPEAT
#define IS_FOUND TIMER_SOON

/* The alarm's knowledge of a series' newest point. */
enum knowledge {
    KNOWS_NOTHING, /* the log may have a newer one */
    KNOWS_AGE,
    KNOWS_POINT, /* the alarm has taken it since the start, or has searched for it */
};

struct sought_point {
    enum timer_kind queue;
    struct series   replay; /* of the log */
    struct entry   *copy;   /* of the best point so far, or NULL */
};

struct series_row {
    struct row           row;
    struct series        series;
    uint64_t             seq; /* of the newest point; 0: not known */
    enum knowledge       knowledge;
    struct sought_point *sought; /* may be NULL */
};

void
old_points_init(struct automaton *a)
{
    rows_init(&a->series, sizeof(struct series_row));
}

static struct series_row *
obtain_row(struct automaton *a, struct str topic)
{
    struct series_row *r = rows_find(&a->series, topic);
    if (r || !(r = automaton_row_in(a, &a->series, topic)))
        return r;
    const struct series *noted = notes_find_series(&a->notes, hash64(topic));
    if (noted)
        r->series = *noted;
    r->knowledge = noted || !a->is_starting ? KNOWS_AGE : KNOWS_NOTHING;
    return r;
}

/* A newer point that has only the battery's level must not hide a temperature.  Neither must one
 * that has only some fields of the condition, and so leaves its result open. */
static bool
belongs_to_series(struct automaton *a, const struct entry *e)
{
    struct failure_tally ignored = {0};
    struct field_text    field;
    for (uint32_t i = 0; i < a->others.count; i++)
        if (str_eq(buf_str(&a->others.at[i].topic), e->topic) &&
            fields_find(a->fields, e->body, buf_str(&a->others.at[i].path), &field))
            return true;
    if (!bridge_rules_match(&a->rules, e->topic))
        return a->devices && filters_match(a->devices, e->topic);
    const struct expression_result when = expression_run(a->condition, e, &ignored);
    if (!when.is_null || when.has_placeholder || (when.has_field && !when.lacks_field))
        return true;
    return a->ending && !expression_run(a->ending, e, &ignored).is_null;
}

/* ---- sought points ---- */

/* With NULL, it only drops the copy. */
static void
keep_copy(struct automaton *a, struct sought_point *s, const struct entry *e)
{
    a->sought_bytes -= s->copy ? automaton_copy_bytes(s->copy) : 0;
    mem_free(s->copy);
    s->copy = NULL;
    if (!e || a->sought_bytes + automaton_copy_bytes(e) > KEPT_BYTES_MAX)
        return;
    s->copy = automaton_copy(e);
    a->sought_bytes += automaton_copy_bytes(e);
}

static void
enter_queue(struct automaton *a, struct series_row *r, enum timer_kind queue)
{
    r->sought->queue = queue;
    rows_set_timer(&a->series, &r->row, queue, 0);
}

/* The copy counts if retention has left no point in the log. */
static void
begin_seeking(struct automaton *a, struct series_row *r, const struct entry *e)
{
    if (!r->sought) {
        r->sought = mem_new(sizeof *r->sought);
        enter_queue(a, r, WAITS_FOR_SEARCH);
    }
    if (r->sought->queue == WAITS_FOR_SEARCH)
        keep_copy(a, r->sought, e);
}

static void
end_seeking(struct automaton *a, struct series_row *r)
{
    if (r->sought)
        keep_copy(a, r->sought, NULL);
    mem_free(r->sought);
    r->sought = NULL;
    list_remove(&r->row.timer);
}

#define ROW_OF(node) ((struct series_row *)LIST_OF(node, struct row, timer))

bool
old_points_begin_search(struct automaton *a)
{
    LIST_EACH(node, &a->series.timers[WAITS_FOR_SEARCH])
    {
        enter_queue(a, ROW_OF(node), IS_IN_SEARCH);
    }
    return !list_is_empty(&a->series.timers[IS_IN_SEARCH]);
}

void
old_points_search(struct automaton *a, const struct entry *e)
{
    struct series_row *r = rows_find(&a->series, e->topic);
    if (!r || !r->sought || r->sought->queue != IS_IN_SEARCH)
        return;
    const struct point_age point = point_age_of(e);
    if (point.rank.lamport != 0 && belongs_to_series(a, e) &&
        series_take(&r->sought->replay, point, e->wall, a->wall))
        keep_copy(a, r->sought, e);
}

/* The era of a replay may begin elsewhere, since retention has shortened the log. */
void
old_points_end_search(struct automaton *a)
{
    LIST_EACH(node, &a->series.timers[IS_IN_SEARCH])
    {
        struct series_row *r = ROW_OF(node);
        if (r->knowledge == KNOWS_NOTHING &&
            point_age_compare(r->sought->replay.newest, r->series.newest) >= 0) {
            series_raise(&r->series, r->sought->replay.newest, r->sought->replay.arrival);
            r->series.older_since = r->sought->replay.older_since;
        }
        r->knowledge = KNOWS_POINT;
        enter_queue(a, r, IS_FOUND);
    }
}

bool
old_points_take_found(struct automaton *a)
{
    if (a->is_starting || list_is_empty(&a->series.timers[IS_FOUND]))
        return false;
    struct series_row *r     = ROW_OF(a->series.timers[IS_FOUND].next);
    struct entry      *found = r->sought->copy ? automaton_copy(r->sought->copy) : NULL;
    end_seeking(a, r);
    if (found)
        automaton_take(a, found, OCCASION_SURVEY);
    mem_free(found);
    return true;
}

/* ---- messages ---- */

void
old_points_judge(struct automaton *a, const struct entry *e, bool is_from_log)
{
    a->point             = a->condition ? point_age_of(e) : (struct point_age){0};
    a->standing          = STANDING_NEWEST;
    struct series_row *r = a->point.rank.lamport != 0 ? obtain_row(a, e->topic) : NULL;
    if (!r)
        return;
    if (!belongs_to_series(a, e)) {
        if (point_age_compare(a->point, r->series.newest) < 0)
            a->standing = STANDING_OLD;
        return;
    }
    const bool is_late = a->point.era == 0 && a->point.time_ns / 1000000 < e->wall.ms - TIMELY_MS;
    if (r->knowledge == KNOWS_NOTHING && is_late)
        a->standing = STANDING_IN_DOUBT;
    else if (is_from_log ? !series_take(&r->series, a->point, e->wall, a->wall)
                         : !series_raise(&r->series, a->point, e->wall))
        a->standing = STANDING_OLD;
    if (a->standing == STANDING_NEWEST) {
        a->point     = r->series.newest;
        r->seq       = e->mark.seq;
        r->knowledge = KNOWS_POINT;
        end_seeking(a, r);
    } else if (r->knowledge != KNOWS_POINT) {
        begin_seeking(a, r, e);
    }
}

void
old_points_recall(struct automaton *a, struct str topic, struct point_age cause, struct wall time)
{
    struct series_row *r = obtain_row(a, topic);
    if (!r)
        return;
    if (point_age_compare(cause, r->series.newest) > 0)
        r->seq = 0;
    series_raise(&r->series, cause, time);
}

/* ---- all rows ---- */

void
old_points_update_notes(struct automaton *a)
{
    size_t at = 0;
    for (const struct series_row *r; (r = map_next(&a->series.by_topic, &at));)
        if (r->knowledge != KNOWS_NOTHING && r->series.newest.rank.lamport != 0)
            notes_set_series(&a->notes, hash64(rows_topic(&a->series, &r->row)), &r->series,
                             a->fields_hash);
}

/* A start follows each deletion, and finds the newest of the remaining points. */
static bool
forget_row(void *ctx, struct row *row)
{
    const struct forgetting *job    = ctx;
    struct automaton        *a      = job->automaton;
    struct series_row       *r      = (struct series_row *)row;
    const struct entry       newest = {.mark  = {r->series.newest.rank.stream, r->seq},
                                       .wall  = r->series.arrival,
                                       .topic = rows_topic(&a->series, row)};

    const bool is_deleted = r->seq != 0 && !r->sought
                                ? deletions_cover(job->deletions, &newest)
                                : deletions_concern(job->deletions, newest.topic);
    if (is_deleted)
        notes_set_series(&a->notes, hash64(newest.topic), NULL, 0);
    if (is_deleted || !job->deletions)
        end_seeking(a, r);
    return is_deleted || !job->deletions;
}

void
old_points_forget(struct automaton *a, const struct deletions *deletions)
{
    rows_remove_if(&a->series, forget_row, &(struct forgetting){a, deletions});
}
