#include "history/server/series_source.h"

#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"
#include "core/topics/filters.h"
#include "core/types/vector.h"
#include "front/access.h"
#include "history/server/renames.h"
#include "history/server/statistician.h"
#include "history/store/query.h"
#include "server/embedded/range_source.h"
#include "store/store_walk.h"

/* A blob, because the store recognises by it the steps of one read. */
struct series_read {
    struct server        *server;
    struct source        *source;
    const struct filters *asked;
    struct store_walk    *walk;
    struct rename_view   *renames; /* NULL if none leads to a topic that is asked for */

    /* The topics that the visitor may get. */
    bool (*is_shown)(const void *ctx, struct str topic);
    const void *shown_ctx;

    /* These belong to a read that uses the statistics. */
    const struct str        *literal; /* as the walk had them before the passes */
    uint32_t                 literal_count;
    struct statistics_query *query;
    struct pass_topics      *pass_topics;
};

/* Likewise for one pass. */
struct pass_topics {
    const struct series_read *read;
    bool                      wants_points; /* of imports and packed writes */
    struct str                literal[2];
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
    struct source  *s          = r->source;
    struct renames *all        = server_renames(r->server);
    bool            has_effect = false;
    for (uint32_t i = 0; all && i < all->count && !has_effect; i++)
        has_effect = filters_match(r->asked, all->at[i].to.topic);
    s->renames = r->renames = has_effect ? mem_new(sizeof *r->renames) : NULL;
    if (!has_effect)
        return;
    blob_keep(all);
    *r->renames = (struct rename_view){all, r->is_shown, .ctx = r->shown_ctx};
    for (uint32_t i = 0; i < all->count && i < RENAMES_MAX; i++)
        r->renames->is_hidden[i] =
            !conn_may_read(c, all->at[i].from.topic) || !conn_may_read(c, all->at[i].to.topic);
    r->walk->read.literal = NULL;
    /* The newest message of an old topic need not be the last one that counts for the new name. */
    r->walk->is_newest_only &= s->query.need == NEEDS_NAMES || s->query.need == NEEDS_FIGURES;
}

/* A written point may have any time, whenever its message came. */
static bool
has_points(const struct series_read *r)
{
    for (uint32_t i = 0; r->renames && i < r->renames->all->count; i++) {
        const struct str old = r->renames->all->at[i].from.topic;
        if (influx_topic_has_prefix(old) && is_wanted(r, old))
            return true;
    }
    return influx_topic_has_prefix(r->source->query.filter);
}

static void *
open_read(void *source, const struct conn *c, const struct filters *asked, struct store_walk *walk)
{
    struct series_read *r = blob_new(sizeof *r);

    *r                = (struct series_read){conn_server(c),
                                             source,
                                             asked,
                                             walk,
                                             .is_shown  = walk->read.want,
                                             .shown_ctx = walk->read.want_ctx};
    r->source->allows = walk->read.want = is_wanted;
    r->source->allows_ctx = walk->read.want_ctx = r;
    choose_renames(r, c);
    r->literal       = walk->read.literal;
    r->literal_count = walk->read.literal_count;
    if (has_points(r)) {
        walk->since = RANGE_NO_SINCE;
        walk->until = RANGE_NO_UNTIL;
    }
    return r;
}

static void
set_deletions(void *state, struct deletions *deletions)
{
    ((struct series_read *)state)->source->deletions = deletions;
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

/* ---- the statistics ---- */

static bool
needs_slice(const void *state)
{
    const struct series_read *r = state;
    return !r->query || !statistics_query_is_done(r->query);
}

static void
start_slice(void *state, struct background_work *work)
{
    struct series_read *r        = state;
    bool                is_first = !r->query;
    if (is_first)
        r->query = statistics_query_new(r->source);
    statistician_read(r->server, r->query, is_first, work);
}

static const struct str imports = {(const uint8_t *)POINTS_TOPIC, sizeof POINTS_TOPIC - 1};

static bool
is_wanted_in_pass(const void *ctx, struct str topic)
{
    const struct pass_topics *t = ctx;
    const struct planner     *p = &t->read->source->planner;
    if (str_eq(topic, imports))
        return t->wants_points;
    return p->pass != PASS_IMPORTS && is_wanted(t->read, topic) && planner_wants_topic(p, topic);
}

static bool
packs_lines(const struct reading_rules *rules)
{
    for (uint32_t i = 0; i < rules->count; i++)
        if (rules->at[i].omits_lines)
            return true;
    return false;
}

static bool
begin_pass(void *state)
{
    struct series_read *r     = state;
    struct planner     *p     = &r->source->planner;
    struct store_walk  *w     = r->walk;
    const struct span   times = planner_next_pass(p, has_points(r));
    blob_drop(r->pass_topics);
    r->pass_topics = blob_new(sizeof *r->pass_topics);
    *r->pass_topics =
        (struct pass_topics){r, p->pass == PASS_IMPORTS, {imports, r->source->query.filter}};
    w->read.want        = is_wanted_in_pass;
    w->read.want_ctx    = r->pass_topics;
    w->since.ms         = times.from;
    w->until.ms         = times.until;
    w->upto             = p->pass == PASS_NEWER ? NULL : &p->cursor;
    w->expects_no_topic = p->pass == PASS_IMPORTS || p->pass == PASS_OTHER_TOPICS;
    w->low = w->high      = 0;
    w->read.literal       = p->pass == PASS_IMPORTS ? &imports : r->literal;
    w->read.literal_count = p->pass == PASS_IMPORTS ? 1 : r->literal_count;
    if (p->pass == PASS_NEWER && has_points(r)) {
        /* Each packed write that is not counted yet may have other series. */
        r->pass_topics->wants_points = true;
        w->is_newest_only &= !packs_lines(r->source->query.rules);
        w->read.literal       = r->literal ? r->pass_topics->literal : NULL;
        w->read.literal_count = 2;
    }
    CHECK(vector_copy(&w->read.have, w->upto ? &(struct vector){0} : &p->cursor) == ERR_OK);
    return p->pass != PASS_NEWER;
}

/* The query has to end before the visitor finishes and frees the source. */
static bool
end_query(void *state, bool is_complete)
{
    struct series_read *r = state;
    statistics_query_free(r->query);
    r->query = NULL;
    return is_complete && source_begin_second_round(r->source);
}

const struct range_source *
series_source(bool uses_statistics)
{
    static const struct range_source log_only = {open_read, set_deletions, .close = close_read};
    static const struct range_source with_statistics = {
        open_read, set_deletions, close_read, needs_slice, start_slice, begin_pass, end_query};
    return uses_statistics ? &with_statistics : &log_only;
}
