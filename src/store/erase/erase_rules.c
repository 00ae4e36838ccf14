/* erase_rules.c - decides when a message is due, by its expiry or by the rule of its topic.
 *
 * For `keep = N`, a topic has a heap of its N newest messages, with the oldest on top.  Messages
 * enter it in any order.  A message is due only if the heap is full of newer ones, so a heap that
 * is still being filled after a start erases too little, and never too much. */
#include "store/erase/eraser.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/types/types_expiry.h"

struct rank {
    uint64_t lamport, stream, lsn;
};

/* Only topics with a rule or with expiring messages have one. */
struct topic_watch {
    uint64_t retention_ms;
    /* The steady times at which the last expiring message, and the last retained one, arrived. */
    int64_t     arrived_ms, retained_ms;
    uint32_t    keep, count, cap;
    struct rank heap[];
};

static struct topic_watch *
watch_topic(struct topic *topic)
{
    if (!topic->watch)
        topic->watch = mem_new(sizeof *topic->watch);
    return topic->watch;
}

void
eraser_on_topic(struct store *s, struct topic *topic)
{
    const struct eraser     *x    = s->eraser;
    struct str               name = topics_name(topic);
    const struct topic_rule *rule = NULL;
    if (x->rules.find && x->rules.version != 0 && !topic_is_internal(name))
        rule = x->rules.find(x->rules.ctx, name);
    topic->has_rule =
        rule ? rule->keep > 0 || rule->retention_ms > 0 : str_eq(name, STR(POINTS_TOPIC));
    topic->keeps_newest = rule && rule->keep == 1;
    topic->spares_old   = rule && erase_rule_spares(x, rule);
    topic->may_be_deleted =
        x->deletions.version != 0 && x->deletions.concerns(x->deletions.ctx, name);
    if (!topic->has_rule)
        return;
    watch_topic(topic)->keep   = rule ? rule->keep : 0;
    topic->watch->retention_ms = rule ? rule->retention_ms : 0;
}

void
erase_adopt_rules(struct store *s)
{
    struct eraser *x      = s->eraser;
    bool           is_new = x->rules.find && x->agenda_version != x->rules.version;
    for (uint32_t i = 0; i < s->topics.count; i++) {
        struct topic *topic = s->topics.at[i];
        if (topic)
            eraser_on_topic(s, topic);
        if (topic && topic->watch && is_new)
            topic->watch->count = 0;
    }
    if (!is_new)
        return;
    x->agenda_version = x->rules.version;
    x->unseen_lsn     = s->lsn;
    agenda_advance(&x->log);
    if (x->rules.version != 0)
        agenda_note_all(&x->log, 0, s->lsn / RANGE_LSNS, AGENDA_UNSEEN);
}

void
store_set_rules(struct store *s, const struct store_rules *rules)
{
    if (rules->ctx)
        blob_keep((void *)(uintptr_t)rules->ctx);
    blob_drop((void *)(uintptr_t)s->eraser->rules.ctx);
    s->eraser->rules = *rules;
    enum err e       = erase_load_spared(s);
    (void)e; /* the next load of the store tries again */
    erase_adopt_rules(s);
}

/* ---- keep ---- */

static bool
is_older(const struct rank *a, const struct rank *b)
{
    return a->lamport != b->lamport ? a->lamport < b->lamport : a->stream < b->stream;
}

static void
add_rank(struct topic *topic, struct rank rank)
{
    struct topic_watch *w = topic->watch;
    if (w->count == w->cap) {
        w->cap = 2 * w->cap < w->keep ? 2 * w->cap + 1 : w->keep;
        w = topic->watch = mem_resize(w, sizeof *w + w->cap * sizeof rank);
    }
    uint32_t i = w->count++;
    for (; i > 0 && is_older(&rank, &w->heap[(i - 1) / 2]); i = (i - 1) / 2)
        w->heap[i] = w->heap[(i - 1) / 2];
    w->heap[i] = rank;
}

static void
replace_oldest(struct topic_watch *w, struct rank rank)
{
    uint32_t i = 0;
    for (uint32_t child = 1; child < w->count; child = 2 * i + 1) {
        child += child + 1 < w->count && is_older(&w->heap[child + 1], &w->heap[child]);
        if (!is_older(&w->heap[child], &rank))
            break;
        w->heap[i] = w->heap[child];
        i          = child;
    }
    w->heap[i] = rank;
}

void
erase_rank(struct store *s, struct topic *topic, const struct entry *e)
{
    struct topic_watch *w    = topic->watch;
    struct rank         rank = {e->lamport, e->mark.stream, e->lsn};
    if (!topic->has_rule || w->keep == 0)
        return;
    s->eraser->keep_cost += COST_ERASE + e->body.n / STORE_PAGE_BYTES * COST_PAGE;
    if (erase_is_held(s, topic, e->lsn))
        s->eraser->hold.keep_bytes += e->headers.n + e->body.n;
    if (w->count < w->keep) {
        add_rank(topic, rank);
    } else if (is_older(w->heap, &rank)) {
        eraser_review(s, w->heap->lsn);
        replace_oldest(w, rank);
    }
}

/* ---- times ---- */

/* A time that a peer or a damaged row has supplied may have any value. */
static int64_t
add_ms(struct wall at, uint64_t ms)
{
    bool is_sane = at.ms > INT64_MIN / 2 && at.ms < INT64_MAX / 2 && ms < INT64_MAX / 4;
    return is_sane ? at.ms + (int64_t)ms : AGENDA_WAITING;
}

int64_t
erase_retention_due(const struct topic *topic, struct wall since)
{
    uint64_t ms = topic->has_rule ? topic->watch->retention_ms : 0;
    return ms > 0 ? add_ms(since, ms) : AGENDA_WAITING;
}

int64_t
erase_rule_due(const struct store *s, const struct topic *topic, const struct entry *e,
               struct wall since)
{
    const struct topic_watch *w = topic->watch;
    if (!topic->has_rule)
        return AGENDA_NEVER;
    if (topic->mark.stream == e->mark.stream && topic->mark.seq == e->mark.seq)
        return AGENDA_WAITING;
    if (w->keep > 0 && w->count == w->keep && !(topic->spares_old && erase_is_spared(s, e->lsn)) &&
        is_older(&(struct rank){e->lamport, e->mark.stream, e->lsn}, w->heap))
        return AGENDA_NOW;
    return erase_retention_due(topic, since);
}

int64_t
erase_expiry_due(const struct store *s, const struct entry *e, struct wall since)
{
    uint32_t seconds;
    if (!expiry_find(e->headers, &seconds) || (e->lsn > 0 && e->lsn < s->eraser->expiry_lsn) ||
        erase_is_spared(s, e->lsn))
        return AGENDA_NEVER;
    return add_ms(since.ms > e->wall.ms ? since : e->wall, seconds * UINT64_C(1000));
}

void
erase_note_arrival(struct store *s, struct topic *topic, struct str headers)
{
    struct topic_watch *w = watch_topic(topic);
    w->arrived_ms         = s->ages.now.ms - s->ages.ahead_ms;
    if (headers_have_retain(headers))
        w->retained_ms = w->arrived_ms;
}

/* A copy has no time of arrival.  It is at least as old as the time for which this process has had
 * it.  With a synchronised clock, the origin's time counts too, less the steps of our clock. */
struct wall
erase_copy_since(const struct store *s, const struct topic *topic, const struct entry *e)
{
    const struct topic_watch *w          = topic->watch;
    int64_t                   seen_ms    = s->eraser->loaded_ms;
    int64_t                   arrived_ms = !w                                ? seen_ms
                                           : headers_have_retain(e->headers) ? w->retained_ms
                                                                             : w->arrived_ms;
    struct wall seen = {(arrived_ms > seen_ms ? arrived_ms : seen_ms) + s->ages.ahead_ms};
    if (!s->ages.is_synced || add_ms(e->wall, 0) == AGENDA_WAITING)
        return seen;
    struct wall published = ages_adjusted(&s->ages, e->lsn, e->wall);
    return published.ms < seen.ms ? published : seen;
}
