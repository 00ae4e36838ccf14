#include "history/server/series_source.h"

#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"
#include "core/topics/filters.h"
#include "core/types/vector.h"
#include "front/access.h"
#include "history/decode/influx_topic.h"
#include "history/series/course.h"
#include "history/server/renames.h"
#include "history/server/statistician.h"
#include "history/store/query.h"
#include "server/embedded/range_source.h"
#include "store/store_walk.h"

enum { QUERY_BYTES = 256 << 10 }; /* about what a query holds before its first result */

/* A blob, because the store recognises by it the steps of one read. */
struct series_read {
    struct server        *server;
    struct series_set    *set;
    const struct filters *asked;
    struct store_walk    *walk;
    struct range_visitor *visitor;
    struct rename_view   *renames; /* NULL if none leads to a topic that is asked for */

    /* The topics that the visitor may get. */
    bool (*is_shown)(const void *ctx, struct str topic);
    const void *shown_ctx;

    /* These belong to a read that uses the statistics. */
    struct statistics_query *query;
    struct remainder         remainder;
    struct pass_topics      *pass_topics;
};

/* Likewise for one pass. */
struct pass_topics {
    const struct series_read *read;
};

/* ---- the log ---- */

static bool
is_wanted(const void *ctx, struct str topic)
{
    const struct series_read *r = ctx;
    if (r->renames && renames_concern(r->renames->all, topic))
        return renames_next_leg(r->renames, &(struct leg){topic, .times.from = -FAR_MS}, FAR_MS);
    return r->is_shown(r->shown_ctx, topic);
}

static void
choose_renames(struct series_read *r, const struct conn *c)
{
    struct series_set *set        = r->set;
    struct renames    *all        = server_renames(r->server);
    bool               has_effect = false;
    for (uint32_t i = 0; all && i < all->count && !has_effect; i++)
        has_effect = filters_match(r->asked, all->at[i].to.topic);
    set->renames = r->renames = has_effect ? mem_new(sizeof *r->renames) : NULL;
    if (!has_effect)
        return;
    blob_keep(all);
    *r->renames = (struct rename_view){all, r->is_shown, .ctx = r->shown_ctx};
    for (uint32_t i = 0; i < all->count && i < RENAMES_MAX; i++)
        r->renames->is_hidden[i] =
            !conn_may_read(c, all->at[i].from.topic) || !conn_may_read(c, all->at[i].to.topic);
    r->walk->read.literal = NULL;
    /* The newest message of an old topic need not be the last one that counts for the new name. */
    r->walk->is_newest_only &= set->need == NEEDS_NAMES || set->need == NEEDS_FIGURES;
}

/* A written point may have any time, whenever its message came. */
static bool
may_read_points(const struct series_read *r)
{
    for (uint32_t i = 0; r->renames && i < r->renames->all->count; i++) {
        const struct str old = r->renames->all->at[i].from.topic;
        if (influx_topic_has_prefix(old) && is_wanted(r, old))
            return true;
    }
    return influx_topic_has_prefix(r->asked->at[0]);
}

static void *
open_read(void *set, const struct conn *c, const struct filters *asked, struct store_walk *walk,
          struct range_visitor *visitor)
{
    struct series_read *r = blob_new(sizeof *r);

    *r                  = (struct series_read){conn_server(c),
                                               set,
                                               asked,
                                               walk,
                                               visitor,
                                               .is_shown  = walk->read.want,
                                               .shown_ctx = walk->read.want_ctx};
    walk->read.want     = is_wanted;
    walk->read.want_ctx = r;
    choose_renames(r, c);
    if (may_read_points(r)) {
        walk->since = RANGE_NO_SINCE;
        walk->until = RANGE_NO_UNTIL;
    }
    return r;
}

static void
set_deletions(void *state, struct deletions *deletions)
{
    ((struct series_read *)state)->set->deletions = deletions;
}

static void
close_read(void *state)
{
    struct series_read *r = state;
    if (r->renames)
        blob_drop((void *)(uintptr_t)r->renames->all);
    mem_free(r->renames);
    blob_drop(r->pass_topics);
    blob_drop(r);
}

/* Every leg of the hour sifts the message, because a bare row may reach beyond its own leg. */
static bool
visit_legs(struct series_read *r, const struct entry *e)
{
    struct series_set *set       = r->set;
    int64_t            ms        = series_time_of(set, e);
    bool               needs_all = set->need == NEEDS_NAMES;
    const struct span  times =
        needs_all ? SPAN_ALL : span_around(time_max(-FAR_MS, time_min(ms, FAR_MS)), HOUR_MS);
    struct entry renamed = *e;
    bool         goes_on = true;
    for (struct leg leg = {e->topic, .times.from = times.from};
         goes_on && renames_next_leg(set->renames, &leg, times.until);) {
        renamed.topic = leg.to;
        series_enter_leg(set, &leg);
        if ((!r->query || remainder_sift(&r->remainder, e)) &&
            (needs_all || span_has(leg.times, ms)))
            goes_on = r->visitor->visit(r->visitor, &renamed);
        series_enter_leg(set, NULL);
    }
    return goes_on;
}

static bool
visit_message(void *state, const struct entry *e)
{
    struct series_read *r = state;
    if (series_is_renamed(r->set, e->topic))
        return visit_legs(r, e);
    return (r->query && !remainder_sift(&r->remainder, e)) || r->visitor->visit(r->visitor, e);
}

/* ---- the statistics ---- */

static bool
start_slice(void *state, struct background_work *work)
{
    struct series_read *r        = state;
    bool                is_first = !r->query;
    if (is_first) {
        const struct topic_choice topics = {r->asked->at[0], is_wanted, r};
        remainder_init(&r->remainder, r->set);
        r->query = statistics_query_new(&topics, &r->remainder);
    }
    if (statistics_query_is_done(r->query))
        return false;
    statistician_read(r->server, r->query, is_first, work);
    return true;
}

static size_t
count_held_bytes(const void *state)
{
    const struct series_read *r   = state;
    const struct series_set  *set = r->set;
    if (statistics_query_is_done(r->query))
        return 0;
    size_t item_count = (size_t)set->point_count + set->piece_count + r->remainder.claims.count +
                        r->remainder.bare_rows.count +
                        (set->courses ? set->courses->item_count : 0);
    return QUERY_BYTES + set->caller_bytes + 2 * sizeof(struct series_point) * item_count;
}

static bool
is_wanted_in_pass(const void *ctx, struct str topic)
{
    const struct series_read *r = ((const struct pass_topics *)ctx)->read;
    return is_wanted(r, topic) && remainder_wants_topic(&r->remainder, topic);
}

static bool
begin_pass(void *state)
{
    struct series_read *r     = state;
    struct remainder   *rest  = &r->remainder;
    struct store_walk  *w     = r->walk;
    const struct span   times = remainder_next_pass(rest, r->asked->at[0]);
    blob_drop(r->pass_topics);
    r->pass_topics      = blob_new(sizeof *r->pass_topics);
    *r->pass_topics     = (struct pass_topics){r};
    w->read.want        = is_wanted_in_pass;
    w->read.want_ctx    = r->pass_topics;
    w->since.ms         = times.from;
    w->until.ms         = times.until;
    w->upto             = rest->pass == PASS_NEWER ? NULL : &rest->cursor;
    w->expects_no_topic = rest->pass == PASS_OTHER_TOPICS;
    w->low = w->high = 0;
    if (rest->pass == PASS_NEWER)
        CHECK(vector_copy(&w->read.have, &rest->cursor) == ERR_OK);
    return rest->pass != PASS_NEWER;
}

/* The query and the remainder write to the visitor's set when they are freed, so they have to end
 * before the visitor finishes and frees that set. */
static void
end_query(void *state, bool is_complete)
{
    struct series_read *r = state;
    if (!r->query)
        return;
    if (is_complete)
        remainder_settle(&r->remainder);
    statistics_query_free(r->query);
    remainder_fini(&r->remainder);
    r->query = NULL;
}

const struct range_source *
series_source(bool uses_statistics)
{
    static const struct range_source log_only        = {open_read, set_deletions, close_read,
                                                        .visit = visit_message};
    static const struct range_source with_statistics = {
        open_read,   set_deletions,    close_read, visit_message,
        start_slice, count_held_bytes, begin_pass, end_query};
    return uses_statistics ? &with_statistics : &log_only;
}
