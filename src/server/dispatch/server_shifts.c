/* server_shifts.c - the messages that a work group gives to the workers of this broker.
 *
 * A shift is one wait of a conn for messages.  A run is a part of what it was granted: messages of
 * one stream that lie close together.  A grant only names them: the coordinator has just read
 * them (recent.h), and any other broker reads them from its log. */
#include "server/dispatch/server_readers.h"

#include "base/check.h"
#include "base/mem.h"
#include "core/log/journal.h"
#include "core/types/types_expiry.h"
#include "core/types/vector.h"
#include "server/core_access.h"

enum {
    RUN_MAX  = 256,  /* messages of one reader */
    RUN_SPAN = 1000, /* ... and so far apart at the most */
    DOUBT_MS = 2000, /* a doubted worker may wait at least so long for its probe */
    TRUST_MS = 200,  /* and so long for messages once it is trusted again */
};

/* A conn that waits for messages of a group. */
struct shift {
    struct shift *next; /* of the conn: another group */
    struct conn  *conn;
    uint64_t      group, serial;
    uint32_t      want;
    uint32_t      left;       /* given, and still to be read */
    bool          has_given;  /* ... of which one came */
    bool          is_full;    /* the rest goes to others */
    bool          is_whole;   /* the client sees none before all are there */
    bool          is_doubted; /* it stands outside of the queue: server_group_doubt() */
    struct mono   since;
    struct mono   stays_until; /* after a doubt, its wait lasts at least until then */
    group_given  *given;
};

/* ---- what workers get ---- */

static void
settle(struct server *s, const struct reader *r, struct mark m, enum group_end end)
{
    const struct group_ending how = {end, 0, NULL};
    struct group             *g   = groups_by_id(server_groups(s), r->group);
    (void)!group_settle(g, m, &how, server_now(s)); /* its lease may have ended */
    s->dispatch.groups->has_news = true;
}

/* NULL: it does not wait for any of them.  group 0: of the only one for which it does. */
static struct shift *
find_shift(const struct conn *c, uint64_t group)
{
    struct shift *at = c ? c->shift : NULL;
    while (at && group != 0 && at->group != group)
        at = at->next;
    return at;
}

/* It waits no more, and is the caller's. */
static void
take_shift(struct shift *shift)
{
    struct conn   *c  = shift->conn;
    struct shift **at = &c->shift;
    while (*at != shift)
        at = &(*at)->next;
    *at = shift->next;
    group_wait_over(groups_by_id(server_groups(c->server), shift->group), pool_handle(c));
    c->server->dispatch.groups->has_news = true;
}

static void
end_shift(struct shift *shift)
{
    take_shift(shift);
    shift->given(shift->conn, shift->group, NULL, 0);
    mem_free(shift);
}

/* For whom it reads; NULL: the conn has ended, or waits anew. */
static struct shift *
shift_of(const struct server *s, const struct reader *r)
{
    const struct conn *c  = pool_find(&s->conns.pool, r->worker);
    struct shift      *at = find_shift(c, r->group);
    return at && at->serial == r->shift && !conn_is_closing(c) ? at : NULL;
}

static bool
is_full(const struct server *s, const struct reader *r)
{
    const struct shift *shift = shift_of(s, r);
    return shift && shift->is_full;
}

/* So many fewer are to be read for it. */
static void
shorten_shift(struct shift *shift, uint32_t count)
{
    CHECK(shift->left >= count);
    shift->left -= count;
    if (shift->left == 0)
        end_shift(shift);
}

void
shift_give_back(struct server *s, struct reader *r)
{
    struct shift *shift = shift_of(s, r);
    for (uint32_t i = 0; i < r->count; i++) {
        if (!r->wanted[i].is_found)
            settle(s, r, r->wanted[i].mark, GROUP_BACK);
        r->wanted[i].is_found = true;
    }
    if (shift && r->left > 0)
        shorten_shift(shift, r->left);
    r->left = 0;
}

static void
give(struct server *s, struct reader *r, struct wanted *w, const struct entry *e)
{
    struct shift *shift = shift_of(s, r);
    w->is_found         = true;
    r->left--;
    if (entry_is_gone(e, s->wall)) {
        settle(s, r, w->mark, GROUP_GONE);
        if (shift && shift->left == 1 && !shift->has_given) { /* it waits for another one */
            shift->left = 0;
            group_wait(groups_by_id(server_groups(s), r->group), r->worker, shift->want);
            if (sock_is_hung_up(shift->conn->sock))
                server_group_doubt(shift->conn);
            return;
        }
    } else if (!shift || shift->is_full) {
        settle(s, r, w->mark, GROUP_BACK);
    } else {
        shift->has_given = true;
        shift->is_full   = !shift->given(shift->conn, shift->group, e, w->attempt);
    }
    if (shift)
        shorten_shift(shift, 1);
}

/* The dead letter, and what says that the message is done, are published in one turn: they go into
 * one batch, or that of the letter is the first. */
static void
bury(struct server *s, const struct reader *r, const struct wanted *w, const struct entry *e)
{
    const struct group *g = groups_by_id(server_groups(s), r->group);
    if (entry_is_gone(e, s->wall)) {
        settle(s, r, w->mark, GROUP_GONE);
        return;
    }
    enum err err = server_publish_dead(s, g, e, r->reason, w->attempt);
    if (err == ERR_OK || err == ERR_FULL) /* brokers with room may bury it */
        settle(s, r, w->mark, err == ERR_OK ? GROUP_DONE : GROUP_BACK);
}

/* The first that is not found yet; NULL: all are. */
static struct wanted *
next_wanted(struct reader *r)
{
    while (r->next < r->count && r->wanted[r->next].is_found)
        r->next++;
    return r->next < r->count ? &r->wanted[r->next] : NULL;
}

static struct wanted *
find_wanted(struct reader *r, const struct entry *e)
{
    for (struct wanted *w = next_wanted(r); w && w < r->wanted + r->count; w++)
        if (!w->is_found && w->mark.stream == e->mark.stream && w->mark.seq >= e->mark.seq &&
            w->mark.seq <= (e->gap_to != 0 ? e->gap_to : e->mark.seq))
            return w;
    return NULL;
}

/* Gives what the coordinator has just read, up to the first message that is not among it. */
static void
give_recent(struct server *s, struct reader *r)
{
    struct reader       *office = reader_of(s, groups_by_id(server_groups(s), r->group));
    const struct stream *stream =
        journal_find(broker_journal(server_broker(s)), r->wanted->mark.stream);
    for (struct wanted *w; office && stream && (w = next_wanted(r)) && !is_full(s, r);) {
        const struct entry *found = recent_find(&office->recent, w->lsn);
        if (!found)
            return;
        struct entry e = *found;
        e.origin       = stream->origin;
        give(s, r, w, &e);
    }
}

/* Opens a session right before the first message that is still wanted.  False: there is no room. */
static bool
begin_run(struct server *s, struct reader *r)
{
    struct mark   before = {r->wanted->mark.stream, UINT64_MAX};
    uint64_t      lsn    = UINT64_MAX;
    struct vector from;
    for (const struct wanted *w = r->wanted; w < r->wanted + r->count; w++) {
        if (!w->is_found && w->mark.seq <= before.seq)
            before.seq = w->mark.seq - 1;
        if (!w->is_found && w->lsn < lsn)
            lsn = w->lsn;
    }
    vector_init(&from);
    bool has_begun = vector_copy(&from, server_vector(s)) == ERR_OK &&
                     vector_set(&from, before) == ERR_OK &&
                     reader_begin(s, r, &from, (struct wall){0}, lsn);
    vector_fini(&from);
    return has_begun;
}

/* What could not be buried is tried again when its lease ends once more. */
void
shift_read_run(struct server *s, struct reader *r)
{
    struct entry   e;
    struct wanted *w;
    if (r->session == 0)
        give_recent(s, r);
    if (r->session == 0 && r->left > 0 && !is_full(s, r) && !begin_run(s, r))
        shift_give_back(s, r); /* others may have room for it */
    while (r->left > 0 && !is_full(s, r) && reader_pull(s, r, &e)) {
        reader_restore_topic(groups_by_id(server_groups(s), r->group), &e);
        while ((w = find_wanted(r, &e))) {
            if (r->kind == READS_RUN) {
                give(s, r, w, &e);
                continue;
            }
            w->is_found = true;
            r->left--;
            bury(s, r, w, &e);
        }
    }
    if (is_full(s, r))
        shift_give_back(s, r);
    if (r->left == 0)
        reader_end(s, r);
}

/* ---- what core wants ---- */

void
shift_start_run(struct server *s, struct reader *like)
{
    if (like->count == 0)
        return;
    struct reader *r = reader_new(s, like->group, like->kind);
    if (r) {
        r->worker = like->worker;
        r->shift  = like->shift;
        r->reason = like->reason;
        r->wanted = like->wanted;
        r->count = r->left = like->count;
    } else { /* others may have room for it */
        shift_give_back(s, like);
        mem_free(like->wanted);
    }
    *like = (struct reader){0};
}

static bool
goes_along(const struct reader *r, const struct group_act *act)
{
    const struct mark *first = r->count > 0 ? &r->wanted[0].mark : NULL;
    return first && r->count < RUN_MAX && r->kind == READS_RUN && act->kind == GROUP_GIVE &&
           r->worker == act->worker && r->group == act->group &&
           first->stream == act->mark.stream && act->mark.seq >= first->seq &&
           act->mark.seq - first->seq < RUN_SPAN;
}

void
shift_add(struct server *s, struct reader *next, const struct group_act *act)
{
    if (!goes_along(next, act))
        shift_start_run(s, next);
    if (next->count == 0) {
        const struct shift *shift = find_shift(pool_find(&s->conns.pool, act->worker), act->group);
        next->shift               = shift ? shift->serial : 0;
        next->kind                = act->kind == GROUP_GIVE ? READS_RUN : READS_DEAD;
        next->group               = act->group;
        next->worker              = act->worker;
        next->reason              = act->reason;
        next->wanted              = mem_resize(NULL, RUN_MAX * sizeof *next->wanted);
    }
    struct shift *waits = shift_of(s, next);
    if (waits) {
        waits->left++;
        next->left++;
    }
    next->wanted[next->count++] = (struct wanted){act->mark, act->lsn, act->attempt, false};
}

void
shift_over(const struct server *s, const struct group_act *act)
{
    const struct conn *c     = pool_find(&s->conns.pool, act->worker);
    struct shift      *shift = find_shift(c, act->group);
    if (shift && shift->left == 0 && !conn_is_closing(c))
        end_shift(shift);
}

/* ---- conns ---- */

static void
queue_shift(const struct shift *shift)
{
    struct conn *c = shift->conn;
    group_wait(groups_by_id(server_groups(c->server), shift->group), pool_handle(c), shift->want);
    server_name_worker(c);
    c->server->dispatch.groups->has_news = true;
}

void
server_group_wait(struct conn *c, struct group *g, uint32_t want, bool is_bound, group_given *given)
{
    struct shift *shift = mem_new(sizeof *shift);
    CHECK(!server_group_awaits(c, g));
    *shift   = (struct shift){.next     = c->shift,
                              .conn     = c,
                              .group    = group_id(g),
                              .serial   = ++c->server->dispatch.groups->shifts,
                              .want     = want,
                              .is_whole = true,
                              .since    = server_now(c->server),
                              .given    = given};
    c->shift = shift;
    c->works = c->works || is_bound;
    queue_shift(shift);
    if (sock_is_hung_up(c->sock))
        server_group_doubt(c);
}

void
server_group_doubt(struct conn *c)
{
    for (struct shift *shift = c->shift; shift; shift = shift->next) {
        struct group *g = groups_by_id(server_groups(c->server), shift->group);
        if (!group_waits(g, pool_handle(c))) /* its messages are on their way */
            continue;
        group_wait_over(g, pool_handle(c));
        shift->is_doubted = true;
        server_groups_wake(c->server);
        if (!c->front->doubted) /* this front cannot probe, and closes the conn anyway */
            continue;
        shift->stays_until = mono_after(server_now(c->server), DOUBT_MS);
        sock_probe(c->sock);
    }
}

void
server_group_trust(struct conn *c)
{
    for (struct shift *shift = c->shift; shift; shift = shift->next)
        if (shift->is_doubted) {
            shift->is_doubted  = false;
            shift->stays_until = mono_after(server_now(c->server), TRUST_MS);
            queue_shift(shift);
            server_groups_wake(c->server);
        }
}

void
server_group_sees_each(struct conn *c)
{
    c->shift->is_whole = false;
}

bool
server_group_awaits(const struct conn *c, const struct group *g)
{
    return find_shift(c, group_id(g)) != NULL;
}

bool
server_group_leave(struct conn *c, uint64_t group)
{
    struct shift *shift = find_shift(c, group);
    if (shift && (shift->left > 0 || !mono_reached(server_now(c->server), shift->stays_until)))
        return false;
    if (shift)
        take_shift(shift);
    mem_free(shift);
    return true;
}

/* Of a worker that is gone. */
static void
take_unread(struct server *s, uint64_t worker)
{
    LIST_EACH(at, &s->dispatch.groups->all)
    {
        struct reader *r = LIST_OF(at, struct reader, in);
        if (r->kind == READS_RUN && r->worker == worker)
            shift_give_back(s, r);
    }
}

/* It has failed at none of the messages that it never saw. */
void
server_group_drop(struct conn *c)
{
    struct server *s     = c->server;
    bool           reads = c->shift != NULL;
    while (c->shift) {
        struct shift *shift = c->shift;
        take_shift(shift);
        if (shift->is_whole)
            group_take_back(groups_by_id(server_groups(s), shift->group), pool_handle(c),
                            shift->since);
        mem_free(shift);
    }
    if (reads)
        take_unread(s, pool_handle(c));
    if (c->works)
        groups_worker_left(server_groups(s), pool_handle(c), server_now(s));
    c->works = false;
    if (s->dispatch.groups)
        s->dispatch.groups->has_news = true;
}
