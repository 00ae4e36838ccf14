/* changes.c - turns CREATE, ALTER, DELETE and DROP into the change that the caller carries out.
 *
 * A deletion chooses its written series as SHOW SERIES does.  Without a condition on time, it
 * deletes their topics.  With one, it needs removals (core/topics/deletions.h), because only those
 * go by the points' own times.  Removals are limited in number, so the statement first reads its
 * range, and makes one only for a field that has readings there.
 *
 * Each name in r->list has a struct target. */
#include "history/influx/run.h"

#include "base/blob.h"
#include "front/deletions.h"
#include "front/render.h"

enum { CHANGES_MAX = 4096 }; /* of a statement, which one commit stores */

struct target {
    struct span times; /* of the removal */
    struct span found; /* the milliseconds of the readings that have to go */
};

bool
changes_have_times(const struct influx_run *r)
{
    return r->own_ns.from > -INT64_MAX || r->own_ns.until < INT64_MAX;
}

static struct span
find_touched_ms(const struct influx_run *r)
{
    return (struct span){time_index(r->own_ns.from, MS_NS), time_index(r->own_ns.until, MS_NS) + 1};
}

static struct target *
add_target(struct influx_run *r, struct str owner, struct str text)
{
    struct influx_name *name = names_add(r, &r->list, owner, text);
    if (!name->data)
        *(struct target *)names_attach(r, name, sizeof(struct target)) =
            (struct target){find_touched_ms(r), SPAN_NONE};
    if (r->list.count > CHANGES_MAX)
        influx_fail(r,
                    "the statement needs more than %d deletions, so nothing was deleted: choose "
                    "fewer series, or use 'hearsay delete'",
                    CHANGES_MAX);
    r->fold.is_stopped |= influx_has_failed(r);
    return name->data;
}

/* SHOW ignores a comparison that it cannot decide.  A deletion would then take too much. */
void
changes_check_condition(struct influx_run *r, const struct influx_node *n, bool is_below_or)
{
    uint8_t room[FIELD_PATH_BYTES_MAX];
    if (n && n->kind == NODE_OPERATION && n->op <= OP_AND) {
        changes_check_condition(r, n->left, is_below_or || n->op == OP_OR);
        changes_check_condition(r, n->right, is_below_or || n->op == OP_OR);
    } else if (n && condition_is_about_time(n)) {
        if (r->statement->kind == STATEMENT_DROP)
            influx_fail(r, "DROP SERIES doesn't support time in WHERE clause: use DELETE");
        if (is_below_or)
            influx_fail(r, "a deletion cannot have OR with time: send one for each range");
    } else if (n && influx_charge(r, r->fields.count)) {
        bool is_tag = condition_is_about_text(n) && n->left->type != NAME_FIELD;
        for (uint32_t i = 0; is_tag && n->left->type == NAME_ANY && i < r->fields.count; i++)
            is_tag = !str_eq(body_field_flatten(r->fields.at[i]->text, room), n->left->text);
        if (!is_tag)
            influx_fail(r, "fields not supported in WHERE clause during deletion: compare the "
                           "time, or a tag as in room::tag = 'hall'");
    }
}

/* ---- the read ---- */

/* A removal has whole milliseconds, so it leaves out one at its edge if a point there must stay. */
static void
on_sample(void *run, const struct feed *feed, const struct sample *s,
          const struct reading *const *readings)
{
    struct influx_run *r  = run;
    const int64_t      ns = influx_ns_of(s->ms) + s->ns;
    for (uint32_t i = 0; i < r->field_count; i++) {
        if (!readings[i])
            continue;
        struct target *t = add_target(r, feed->leg.to, r->field[i]);
        if (ns < r->own_ns.from)
            t->times.from = time_max(t->times.from, s->ms + 1);
        else if (ns > r->own_ns.until)
            t->times.until = s->ms;
        else
            t->found = span_hull(t->found, span_around(s->ms, 1));
    }
}

/* A bare row stays or goes whole.  As in SELECT, its start decides. */
static void
on_sum(void *run, const struct feed *feed, const struct series_sum *sum)
{
    struct influx_run *r = run;
    struct target     *t = add_target(r, feed->leg.to, r->field[sum->field]);
    if (influx_ns_of(sum->times.from) < r->own_ns.from)
        t->times.from = time_max(t->times.from, sum->times.until);
    else
        t->found = span_hull(t->found, span_around(sum->times.from, 1));
    if (!span_includes(t->times, sum->times))
        influx_warn(r, WARNING_ROWS,
                    "some single readings of this range are gone, so a row of 5 minutes or of an "
                    "hour was deleted whole if it begins in the range, and kept otherwise");
}

static void
on_clear(void *run)
{
    names_clear(run, &((struct influx_run *)run)->list);
}

void
changes_ask_for_readings(struct influx_run *r, struct series_query *q)
{
    if (r->fields.count > r->capacity)
        influx_fail(r, "the series have more than %u different fields: name one measurement",
                    r->capacity);
    for (; r->field_count < time_min(r->fields.count, r->capacity); r->field_count++)
        r->field[r->field_count] = r->fields.at[r->field_count]->text;
    q->field          = r->field;
    q->field_count    = r->field_count;
    q->range          = find_touched_ms(r);
    q->need           = NEEDS_MESSAGES;
    q->single_kinds   = KIND_LONG | KIND_TEXT | KIND_END;
    r->fold.on_sample = on_sample;
    r->fold.on_sum    = on_sum;
    r->fold.on_clear  = on_clear;
}

/* ---- the list ---- */

/* One filter stands for a whole measurement, unless that filter would be too long. */
static void
list_topics(struct influx_run *r)
{
    struct buf filter = {0};
    for (uint32_t i = 0; i < r->series[INPUT_WRITTEN].count && !influx_has_failed(r); i++) {
        const struct influx_series *s = r->series[INPUT_WRITTEN].at[i]->data;
        if (!s->is_chosen)
            continue;
        buf_reset(&filter);
        render(&filter, STR(INFLUX_TOPIC_PREFIX));
        influx_topic_add_name(&filter, s->database);
        render(&filter, STR("/+/"));
        influx_topic_add_name(&filter, s->measurement);
        render(&filter, STR("/#"));
        add_target(r, r->condition || filter.n > TOPIC_BYTES_MAX ? s->name : buf_str(&filter),
                   STR(""));
    }
    buf_fini(&filter);
}

static struct delete_targets *
make_targets(struct influx_run *r)
{
    size_t bytes = r->list.count * sizeof(struct delete_target);
    for (uint32_t i = 0; i < r->list.count; i++)
        bytes += r->list.at[i]->owner.n + r->list.at[i]->text.n;
    struct delete_targets *all  = blob_new(sizeof *all + bytes);
    uint8_t               *text = (uint8_t *)(all->at + r->list.count);
    for (uint32_t i = 0; i < r->list.count; i++) {
        const struct target *t   = r->list.at[i]->data;
        struct delete_target one = {str_copy(&text, r->list.at[i]->owner),
                                    .before = DELETION_ANY_TIME};
        if (changes_have_times(r)) {
            if (span_is_empty(t->found))
                continue;
            if (!span_includes(t->times, t->found))
                influx_fail(r, "the range divides the points of one millisecond, or a row that has "
                               "lost single readings, so nothing was deleted: widen the range");
            one.field     = str_copy(&text, r->list.at[i]->text);
            one.since.ms  = t->times.from;
            one.before.ms = t->times.until;
        }
        all->at[all->count++] = one;
    }
    return all;
}

void
changes_list(struct influx_run *r)
{
    r->stage  = STAGE_CHANGE;
    r->change = (struct influx_change){CHANGE_DATABASE, r->statement->database,
                                       .policy = r->statement->default_policy};
    if (r->statement->kind == STATEMENT_CREATE)
        return;
    if (r->query->request.database.n == 0)
        influx_fail(r, "database name required: add the parameter db");
    else if (r->query->shared->is_partial)
        influx_fail(r, "the series have too many fields for a deletion: use 'hearsay delete'");
    else if (r->names[INPUT_MQTT].count > 0)
        influx_fail(r, "InfluxQL deletes only written points: for MQTT topics, use 'hearsay "
                       "delete', with --readings for a range of time");
    else if (!changes_have_times(r))
        list_topics(r);
    r->change.kind    = changes_have_times(r) ? CHANGE_READINGS : CHANGE_TOPICS;
    r->change.targets = make_targets(r);
    if (r->query->request.is_get)
        influx_warn(
            r, WARNING_GET,
            "deprecated use of '%s' in a read only context, please use a POST request instead",
            r->statement->kind == STATEMENT_DROP ? "DROP" : "DELETE");
}

const struct influx_change *
influx_query_next_change(struct influx_query *q)
{
    const struct influx_run *r = q->run;
    return r && r->stage == STAGE_CHANGE && !influx_has_failed(r) ? &r->change : NULL;
}

void
influx_query_end_change(struct influx_query *q, const char *error, const char *warning)
{
    const struct influx_change *change = &q->run->change;
    const struct str            old    = sources_default_policy(q->run, change->database);
    if (error)
        influx_fail(q->run, "%s", error);
    if (warning)
        influx_warn(q->run, WARNING_POLICY, "%s", warning);
    else if (change->policy.n > 0 && old.n > 0 && !str_eq(old, change->policy) &&
             !str_eq(old, DEFAULT_POLICY))
        influx_warn(
            q->run, WARNING_POLICY,
            "the default policy has changed from \"%.*s\" to \"%.*s\", which need not exist. "
            "Points that were written without a policy move with the default, and those written to "
            "the old name are read only by that name. A policy without points reads as the "
            "default. To undo this, make the old policy the default again",
            STR_ARG(influx_shorten(old)), STR_ARG(influx_shorten(change->policy)));
    q->run->stage = STAGE_CHANGED;
}
