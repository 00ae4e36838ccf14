/* group_scans.c - reads the jobs of a group once, for two rare decisions.
 *
 *     MERGE     finds the jobs that a second creation has skipped (core/groups/groups_creations.h)
 *     REWIND    counts the unfinished jobs that a rewind would skip, while its request waits
 *
 * Both run at any broker, since each has the log and the group's progress. */
#include "core/groups/groups_creations.h"
#include "core/log/journal.h"
#include "core/members/roster.h"
#include "core/types/types_expiry.h"
#include "core/types/vector.h"
#include "front/take.h"
#include "server/core_access.h"
#include "server/dispatch/dispatch_private.h"
#include "server/sections/start.h"

enum {
    SCANS_MAX = 32,    /* of each kind at once */
    COUNT_MS  = 2000,  /* a rewind waits no longer for its count */
    KEPT_MS   = 10000, /* the count waits this much longer for a request that the log holds up */
};

static bool
publish_record(void *server, struct str headers, struct str body)
{
    struct server            *s       = server;
    const struct publish_args args    = publish_record_args(headers, body);
    s->dispatch.groups->publish_error = server_publish_own(s, &args);
    return s->dispatch.groups->publish_error == ERR_OK;
}

struct group_publisher
dispatch_publisher(struct server *s)
{
    return (struct group_publisher){publish_record, s, server_wall(s)};
}

enum err
dispatch_publish_views(struct server *s, struct group *g)
{
    const struct group_publisher to = dispatch_publisher(s);
    return group_publish_views(g, server_now(s), &to) ? ERR_OK : s->dispatch.groups->publish_error;
}

/* Returns the reader of this kind whose `worker` is `owner`, or NULL.  *count gets the number of
 * the other readers of the kind. */
static struct reader *
find_scan(const struct server *s, enum reader_kind kind, uint64_t owner, uint32_t *count)
{
    struct reader *found = NULL;
    *count               = 0;
    LIST_EACH(at, &s->dispatch.groups->all)
    {
        struct reader *r = LIST_OF(at, struct reader, in);
        if (r->kind == kind && r->worker == owner)
            found = r;
        else
            *count += r->kind == kind;
    }
    return found;
}

static struct reader *
open_scan(struct server *s, const struct group *g, enum reader_kind kind, uint64_t owner,
          const struct vector *from, struct wall since)
{
    struct reader *r = reader_new(s, group_id(g), kind);
    if (r && !reader_subscribe(s, r, from, since, 0)) {
        reader_end(s, r);
        return NULL;
    }
    if (r)
        r->worker = owner;
    dispatch_wake(s);
    return r;
}

/* ---- merges ---- */

/* The progress of the other side may arrive long before its jobs, and a broker that is behind
 * lacks some of the old messages that a merge has to close. */
static bool
has_whole_log(const struct server *s, const struct group *g)
{
    struct wall          since;
    const struct vector *seen = group_start(g, &since);
    bool                 has  = !server_broker(s) || start_may_settle(s);
    for (uint32_t i = 0; server_broker(s) && i < seen->count; i++)
        has &= server_services(s)->has_record(s, seen->at[i]);
    return has;
}

static bool
is_at_peers(const void *server, struct mark m)
{
    const struct broker *b = server_broker(server);
    if (!b)
        return true;
    const struct stream *stream = journal_find(broker_journal(b), m.stream);
    uint32_t             linked = roster_linked(broker_roster(b));
    for (uint8_t slot = ROSTER_SELF + 1; stream && slot < MEMBERS_MAX; slot++)
        if (linked >> slot & 1 && stream->known[slot] < m.seq &&
            broker_illness(b, slot) != ILLNESS_NO_STORE)
            return false;
    return true;
}

void
scans_review_creations(struct server *s)
{
    const struct group_publisher to = dispatch_publisher(s);
    size_t                       at = 0;
    uint32_t                     count;
    if (!server_services(s)->can_store(s))
        return;
    /* The peers wait only a few seconds for a view, so it leaves before this broker is ready. */
    for (struct group *g; (g = groups_next(server_groups(s), &at));)
        if (group_publish_views(g, server_now(s), &to) && server_has_caught_up(s) &&
            group_review_creations(g, server_now(s), &to, is_at_peers) &&
            !find_scan(s, READER_MERGE, group_id(g), &count) && count < SCANS_MAX &&
            has_whole_log(s, g))
            open_scan(s, g, READER_MERGE, group_id(g), group_begin_merge(g), (struct wall){0});
}

static void
run_merge(struct server *s, struct reader *r, struct group *g)
{
    struct entry e;
    while (reader_pull(s, r, &e))
        if (reader_is_job(s, g, &e))
            group_merge_job(g, &e);
    if (!r->is_at_end)
        return;
    const struct group_publisher to       = dispatch_publisher(s);
    uint64_t                     reopened = has_whole_log(s, g) ? group_end_merge(g, &to) : 0;
    if (reopened > 0)
        tracef(TRACE_INFO,
               "work group %.*s was created twice, or at a broker that was behind; it now hands "
               "out %llu job%s that its start had skipped",
               STR_ARG(group_name(g)), (unsigned long long)reopened, reopened == 1 ? "" : "s");
    reader_end(s, r);
}

/* ---- rewinds ---- */

bool
server_count_skipped(struct conn *c, const struct group *g, const struct group_definition *rewind,
                     struct group_skipped *skipped)
{
    struct server *s = c->server;
    uint32_t       count;
    *skipped = (struct group_skipped){0};
    if (!rewind->starts_at_latest && rewind->since.ms == 0)
        return true;
    struct reader *r = find_scan(s, READER_REWIND, pool_handle(c), &count);
    if (r && r->group != group_id(g)) { /* an earlier request was refused while it waited */
        reader_end(s, r);
        r = NULL;
    }
    if (!r && count < SCANS_MAX) {
        struct vector front = {0};
        struct wall   since;
        group_start(g, &since);
        group_finished_front(g, &front);
        r = open_scan(s, g, READER_REWIND, pool_handle(c), &front, since);
        vector_fini(&front);
        if (r) {
            r->until  = mono_after(server_now(s), COUNT_MS);
            r->before = rewind->starts_at_latest ? (struct wall){INT64_MAX} : rewind->since;
        }
    }
    if (r && !r->is_at_end && !mono_reached(server_now(s), r->until)) {
        server_wait_busy(c);
        return false;
    }
    *skipped = (struct group_skipped){r ? r->found : 0, !r || !r->is_at_end};
    if (skipped->is_partial && rewind->starts_at_latest &&
        group_status(g)->backlog > skipped->count)
        skipped->count = group_status(g)->backlog;
    return true;
}

void
server_end_count(struct conn *c)
{
    struct reader *r = find_scan(c->server, READER_REWIND, pool_handle(c), &(uint32_t){0});
    if (r)
        reader_end(c->server, r);
}

static void
run_count(struct server *s, struct reader *r, const struct group *g)
{
    struct entry e;
    while (reader_pull(s, r, &e))
        r->found += reader_is_job(s, g, &e) && e.wall.ms < r->before.ms &&
                    !entry_is_expired(&e, s->wall) && !group_is_done(g, e.mark);
    if (r->is_at_end) { /* the request is tried again in the next turn */
        s->answered = true;
        loop_again(s->loop);
    }
}

/* ---- both ---- */

bool
scan_is_needed(const struct server *s, const struct reader *r)
{
    return groups_find_by_id(server_groups(s), r->group) &&
           (r->kind == READER_MERGE || mono_since(server_now(s), r->until) < KEPT_MS);
}

void
scan_run(struct server *s, struct reader *r)
{
    struct group *g = groups_by_id(server_groups(s), r->group);
    if (r->kind == READER_MERGE)
        run_merge(s, r, g);
    else
        run_count(s, r, g);
}
