/* changes.c - turns CREATE, ALTER, DELETE and DROP into the change that the caller carries out.
 *
 * A deletion chooses its written series as SHOW SERIES does.  Without a condition on time, it
 * deletes their topics.  With one, it needs removals (core/topics/deletions.h), because only those
 * go by the points' own times.  Removals are limited in number, so the statement first reads its
 * range, and makes one only for a field that has readings there.
 *
 * The deleted points may also be the past of an heir (history/series/heirs.h) that the statement
 * does not choose.  Then a statement with a time warns, and one without a time is refused, because
 * its author probably only wants to tidy up an old name.  A rename outlasts the points that it has
 * passed on, so a read of the old names finds out whether any are left.  Only an administrator gets
 * this far, who may read the names of all heirs.
 *
 * Each name in r->list has a struct target. */
#include "history/influx/run.h"

#include "base/blob.h"
#include "front/deletions.h"
#include "front/render.h"
#include "history/series/feed.h"
#include "history/series/heirs.h"

enum {
    CHANGES_MAX    = 4096,                       /* of a statement, which one commit stores */
    HEIR_BYTES_MAX = INFLUX_PROBLEM_BYTES - 100, /* of a name that fits into a warning */
};

struct target {
    struct span times; /* of the removal */
    struct span found; /* the milliseconds of the readings that have to go */
};

static bool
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

/* ---- whole topics ---- */

static void
write_measurement_filter(struct str database, struct str measurement, struct buf *filter)
{
    buf_reset(filter);
    render(filter, STR(INFLUX_TOPIC_PREFIX));
    influx_topic_add_name(filter, database);
    render(filter, STR("/+/"));
    influx_topic_add_name(filter, measurement);
    render(filter, STR("/#"));
}

/* One filter stands for a whole measurement, unless that filter would be too long. */
static void
list_topics(struct influx_run *r)
{
    struct buf filter = {0};
    for (uint32_t i = 0; i < r->series[INPUT_WRITTEN].count && !influx_has_failed(r); i++) {
        const struct influx_series *s = r->series[INPUT_WRITTEN].at[i]->data;
        if (!s->is_chosen)
            continue;
        write_measurement_filter(s->database, s->measurement, &filter);
        add_target(r, r->condition || filter.n > TOPIC_BYTES_MAX ? s->name : buf_str(&filter),
                   STR(""));
    }
    buf_fini(&filter);
}

/* Returns the listed filter that deletes the topic, or an empty text. */
static struct str
find_filter(const struct influx_run *r, struct str topic)
{
    const struct influx_name *name   = names_find(&r->list, topic, STR(""));
    struct buf                filter = {0};
    uint8_t                   room[TOPIC_BYTES_MAX];
    struct influx_key         key;
    if (!name && influx_topic_parse(topic, room, &key)) {
        write_measurement_filter(key.database, key.measurement, &filter);
        name = names_find(&r->list, buf_str(&filter), STR(""));
    }
    buf_fini(&filter);
    return name ? name->owner : STR("");
}

/* ---- heirs ---- */

struct heir_search {
    const struct influx_run *run;
    struct series_name       heir; /* its topic is empty until one is found */
};

static void
note_heir(void *ctx, struct series_name heir)
{
    struct heir_search         *search = ctx;
    const struct influx_series *s      = sources_find_written(search->run, heir.topic);
    if (changes_have_times(search->run) ? !s || !s->is_chosen
                                        : find_filter(search->run, heir.topic).n == 0)
        search->heir = heir;
}

/* Returns the newest heir that the statement does not choose.  Its topic is empty without one. */
static struct series_name
find_heir(const struct influx_run *r, struct series_name name, struct span times)
{
    struct heir_search search = {.run = r};
    heirs_visit(r->query->request.renames, (struct series_part){name, times}, note_heir, &search);
    return search.heir;
}

/* A command that is cut short could delete other topics, so a long one is left to the user. */
static void
refuse_for_heir(struct influx_run *r, struct series_name heir, struct str filter)
{
    struct buf text = {0};
    buf_sayf(&text, "nothing was deleted, because ");
    series_name_write(heir, &text);
    buf_sayf(&text,
             " has inherited these points by a rename, and would lose its past. To delete them "
             "anyway%s, run: hearsay delete --topic '",
             r->list.count > 1 ? " before you repeat the statement" : "");
    for (size_t i = 0; i < filter.n; i++)
        buf_sayf(&text, "%c%s", filter.p[i], filter.p[i] == '\'' ? "\\''" : "");
    buf_sayf(&text, "'");
    if (text.n < INFLUX_PROBLEM_BYTES)
        influx_fail(r, "%.*s", STR_ARG(buf_str(&text)));
    else
        influx_fail(r, "nothing was deleted, because a series that 'hearsay rename --list' shows "
                       "has inherited these points, and would lose its past. To delete them "
                       "anyway, use 'hearsay delete --topic'");
    buf_fini(&text);
}

/* Refuses a deletion of whole topics if an heir has this reading. */
static void
protect_reading(struct influx_run *r, const struct feed *feed, uint32_t field, int64_t ms)
{
    /* The feed has followed the renames up to leg.to, and only it knows how a field was stored. */
    const bool               keeps_name = feed_find_field(feed, r->field[field]) == field;
    const struct series_name name = {keeps_name ? feed->leg.from : feed->leg.to, r->field[field]};
    const struct series_name heir = find_heir(r, name, span_around(ms, 1));
    if (heir.topic.n > 0 && find_filter(r, feed->leg.from).n > 0)
        refuse_for_heir(r, heir, find_filter(r, feed->leg.from));
    r->fold.is_stopped |= influx_has_failed(r);
}

static void
protect_sample(void *run, const struct feed *feed, const struct sample *s,
               const struct reading *const *readings)
{
    struct influx_run *r = run;
    for (uint32_t i = 0; i < r->field_count; i++)
        if (readings[i])
            protect_reading(r, feed, i, s->ms);
}

static void
protect_sum(void *run, const struct feed *feed, const struct series_sum *sum)
{
    protect_reading(run, feed, sum->field, sum->times.from);
}

static void
keep_list(void *run)
{
    (void)run;
}

/* For a broker that cannot tell which points the old names have. */
static void
protect_all_old_names(struct influx_run *r)
{
    const struct renames *all = r->query->request.renames;
    for (uint32_t i = 0; all && i < all->count && !influx_has_failed(r); i++) {
        const struct str         filter = find_filter(r, all->at[i].from.topic);
        const struct series_name heir   = find_heir(r, all->at[i].from, SPAN_ALL);
        if (filter.n > 0 && heir.topic.n > 0)
            refuse_for_heir(r, heir, filter);
    }
}

/* Leaves only the series chosen whose renames lead out of the list, and returns true if there are
 * any. */
static bool
choose_old_names(struct influx_run *r)
{
    bool has_any = false;
    for (uint32_t i = 0; i < r->series[INPUT_WRITTEN].count; i++) {
        struct influx_series *s = r->series[INPUT_WRITTEN].at[i]->data;
        s->is_chosen            = s->is_chosen &&
                       find_heir(r, (struct series_name){.topic = s->name}, SPAN_ALL).topic.n > 0;
        has_any |= s->is_chosen;
    }
    return has_any;
}

/* The point may also be inherited itself, and its old name then loses it. */
static void
warn_of_heir(struct influx_run *r, const struct feed *feed, uint32_t field, int64_t ms)
{
    if (r->query->shared->warning[WARNING_HEIRS][0] != '\0')
        return;
    const struct series_name heir =
        find_heir(r, (struct series_name){feed->leg.to, r->field[field]}, span_around(ms, 1));
    const struct influx_series *old = sources_find_written(r, feed->leg.from);
    if (heir.topic.n == 0 && old && old->is_chosen)
        return;
    struct buf name = {0};
    series_name_write(heir.topic.n > 0 ? heir : (struct series_name){.topic = feed->leg.from},
                      &name);
    const struct str shown =
        name.n <= HEIR_BYTES_MAX ? buf_str(&name) : influx_shorten(buf_str(&name));
    influx_warn(r, WARNING_HEIRS,
                "the series that share these points by a rename lose them, too, such as "
                "%.*s",
                STR_ARG(shown));
    buf_fini(&name);
}

/* ---- the read ---- */

bool
changes_plan_read(struct influx_run *r)
{
    if (changes_have_times(r))
        return r->statement->kind == STATEMENT_DELETE && r->own_ns.from <= r->own_ns.until;
    if (r->query->request.database.n == 0 || r->query->shared->is_partial ||
        r->names[INPUT_MQTT].count > 0)
        return false; /* changes_list() refuses these */
    list_topics(r);
    if (r->query->request.warning || r->fields.count > r->capacity)
        protect_all_old_names(r);
    return !influx_has_failed(r) && choose_old_names(r);
}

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
        if (ns >= r->own_ns.from && ns <= r->own_ns.until)
            warn_of_heir(r, feed, i, s->ms);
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
    if (span_has(t->found, sum->times.from))
        warn_of_heir(r, feed, sum->field, sum->times.from);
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
    r->fold.on_sample = changes_have_times(r) ? on_sample : protect_sample;
    r->fold.on_sum    = changes_have_times(r) ? on_sum : protect_sum;
    r->fold.on_clear  = changes_have_times(r) ? on_clear : keep_list;
}

/* ---- the list ---- */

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
