/* pending_takes.c - delivers the messages that a work group grants to the workers of this broker.
 *
 * A pending take is one request of a connection for up to `want` messages of a group. Core answers
 * with grants, which name messages but do not contain them. Granted messages of one stream that lie
 * close together are fetched by one GRANT reader (dispatch_private.h). On the coordinator, that
 * reader usually finds them in the cache of recent.h; on any other broker it reads them from the
 * log.
 *
 * A take ends when each of its granted messages has been delivered or given back. The front's
 * callback is then called with NULL. */
#include "server/dispatch/dispatch_private.h"

#include "base/check.h"
#include "base/mem.h"
#include "core/log/journal.h"
#include "core/topics/filter.h"
#include "core/types/types_expiry.h"
#include "core/types/vector.h"
#include "front/access.h"
#include "front/hook_group.h"
#include "server/core_access.h"

#include <stdlib.h>

enum {
    GRANT_MSGS_MAX  = 256,  /* messages that one reader fetches */
    GRANT_SPAN_MAX  = 1000, /* their sequence numbers differ by less than this */
    FETCH_MSGS_MAX  = 1000, /* replaces both with fetches, so that a take keeps its order */
    PROBE_WAIT_MS   = 2000, /* a suspended take waits at least this long for its probe */
    RESUMED_WAIT_MS = 200,  /* a resumed take waits at least this long for messages */
};

/* A connection's request for messages of one group. */
struct pending_take {
    struct pending_take *next; /* the same connection's take for another group */
    struct conn         *conn;
    uint64_t             group, serial;
    uint32_t             want;
    uint32_t             left;          /* messages that are granted and not fetched yet */
    bool                 has_delivered; /* at least one message was passed to the front */
    bool                 is_full; /* the front accepts no more; the rest goes back to the group */
    bool                 is_buffered; /* the client sees no message until the take ends */
    bool         is_suspended; /* removed from the group's queue by dispatch_suspend_worker() */
    struct mono  since;
    struct mono  stays_until; /* after a suspension, the take does not time out before this */
    group_given *given;
};

/* ---- delivery to workers ---- */

static void
settle_message(struct server *s, const struct reader *r, struct mark m, enum group_end end)
{
    const struct group_ending how = {end, 0, NULL};
    struct group             *g   = groups_by_id(server_groups(s), r->group);
    (void)!group_settle(g, m, &how, server_now(s)); /* fails if the lease has ended */
    s->dispatch.groups->has_work = true;
}

/* Returns whether the lease for which the reader fetches the message still exists. While the reader
 * waited for the log, that lease may have expired, and another worker may have got the message. */
static bool
has_lease(const struct group *g, const struct reader *r, const struct granted_msg *w)
{
    return r->kind == READER_GRANT ? group_is_leased_to(g, w->mark, r->worker, w->attempt)
                                   : group_needs_dead_letter(g, w->mark);
}

/* Returns the connection's take for the group, or NULL. If `group` is 0, returns its first take,
 * for fronts that have only one. `c` may be NULL. */
static struct pending_take *
find_take(const struct conn *c, uint64_t group)
{
    struct pending_take *at = c ? c->shift : NULL;
    while (at && group != 0 && at->group != group)
        at = at->next;
    return at;
}

/* Removes the take from its connection and from the group's queue. The caller must free it. */
static void
unlink_take(struct pending_take *take)
{
    struct conn          *c  = take->conn;
    struct pending_take **at = &c->shift;
    while (*at != take)
        at = &(*at)->next;
    *at = take->next;
    group_cancel_wait(groups_by_id(server_groups(c->server), take->group), pool_handle(c));
    c->server->dispatch.groups->has_work = true;
}

static void
end_take(struct pending_take *take)
{
    unlink_take(take);
    take->given(take->conn, take->group, NULL, 0);
    mem_free(take);
}

/* Returns the take that the reader serves, or NULL if that take or its connection has ended. */
static struct pending_take *
take_of_reader(const struct server *s, const struct reader *r)
{
    const struct conn   *c  = pool_find(&s->conns.pool, r->worker);
    struct pending_take *at = find_take(c, r->group);
    return at && at->serial == r->take_serial && !conn_is_closing(c) ? at : NULL;
}

static bool
is_take_full(const struct server *s, const struct reader *r)
{
    const struct pending_take *take = take_of_reader(s, r);
    return take && take->is_full;
}

/* Subtracts `count` from the messages to be fetched, and ends the take if none is left. */
static void
count_down_take(struct pending_take *take, uint32_t count)
{
    CHECK(take->left >= count);
    take->left -= count;
    if (take->left == 0)
        end_take(take);
}

void
grant_give_back(struct server *s, struct reader *r)
{
    struct pending_take *take = take_of_reader(s, r);
    const struct group  *g    = groups_by_id(server_groups(s), r->group);
    for (uint32_t i = 0; i < r->count; i++) {
        if (!r->wanted[i].is_found && has_lease(g, r, &r->wanted[i]))
            settle_message(s, r, r->wanted[i].mark, GROUP_BACK);
        if (!r->wanted[i].is_found)
            own_worker_on_fetched(s, r->worker, r->wanted[i].mark, NULL);
        r->wanted[i].is_found = true;
    }
    if (take && r->left > 0)
        count_down_take(take, r->left);
    r->left = 0;
}

static void
deliver_message(struct server *s, struct reader *r, struct granted_msg *w, const struct entry *e)
{
    struct pending_take *take      = take_of_reader(s, r);
    struct group        *g         = groups_by_id(server_groups(s), r->group);
    bool                 is_leased = has_lease(g, r, w);
    w->is_found                    = true;
    r->left--;
    if (!is_leased || group_is_done(g, w->mark) || entry_is_gone(e, s->wall)) {
        if (is_leased) /* if the message is done, this only ends the lease */
            settle_message(s, r, w->mark, GROUP_GONE);
        own_worker_on_fetched(s, r->worker, w->mark, NULL);
        if (take && take->left == 1 && !take->has_delivered) { /* wait for another message */
            take->left = 0;
            group_wait(g, r->worker, take->want);
            s->dispatch.groups->has_work = true;
            if (sock_is_hung_up(take->conn->sock))
                dispatch_suspend_worker(take->conn);
            return;
        }
    } else if (r->worker & OWN_WORKER_BIT) {
        own_worker_on_fetched(s, r->worker, w->mark, e);
    } else if (!take || take->is_full || !conn_may_read(take->conn, e->topic)) {
        /* A new alarm changes the rights to its topics while a take waits. */
        settle_message(s, r, w->mark, GROUP_BACK);
    } else {
        if (take->conn->program.is_counted)
            programs_count_job(take->conn, take->group, e->wall);
        take->has_delivered = true;
        take->is_full       = !take->given(take->conn, take->group, e, w->attempt);
    }
    if (take)
        count_down_take(take, 1);
}

/* Returns true if the topic is that of a dead letter of this group, or of a letter made of one. */
static bool
has_died_in(const struct group *g, struct str topic)
{
    while (str_eq(str_take_until(&topic, '/'), STR("$dead")))
        if (str_eq(str_take_until(&topic, '/'), group_name(g)))
            return true;
    return false;
}

/* The dead letter and the record that marks the message as done are published in the same turn.
 * They go into one batch, or else the batch with the dead letter comes first. An engine without
 * batches might store only the record, so the reader first waits for the dead letter there. */
static void
move_to_dead_letters(struct server *s, struct reader *r, struct granted_msg *w,
                     const struct entry *e)
{
    struct group *g = groups_by_id(server_groups(s), r->group);
    w->is_found     = true;
    r->left--;
    if (!has_lease(g, r, w))
        return;
    if (entry_is_gone(e, s->wall)) {
        settle_message(s, r, w->mark, GROUP_GONE);
        return;
    }
    if (has_died_in(g, e->topic)) { /* a group for $dead/# would feed itself for ever */
        settle_message(s, r, w->mark, GROUP_DONE);
        return;
    }
    group_note_losses(g, own_publishes_loss_mark(s));
    enum err err = dispatch_publish_dead_letter(s, group_name(g), group_generation(g), e,
                                                group_failure_reason(g, w->mark), w->attempt);
    if (err == ERR_OK && !server_services(s)->has_batches)
        r->letter = w->letter = own_receipt_of_last(s);
    else if (err == ERR_OK || err == ERR_FULL) /* FULL: a broker with disk space can do it */
        settle_message(s, r, w->mark, err == ERR_OK ? GROUP_DEAD : GROUP_BACK);
}

static void
await_dead_letters(struct server *s, struct reader *r)
{
    if (dispatch_awaits(s, r->letter))
        return;
    for (struct granted_msg *w = r->wanted; w < r->wanted + r->count; w++) {
        if (own_receipt_count(w->letter) > 0 && !own_receipt_has_loss(s, w->letter) &&
            has_lease(groups_by_id(server_groups(s), r->group), r, w))
            settle_message(s, r, w->mark, GROUP_DONE);
        w->letter = (struct own_receipt){0};
    }
    r->letter = (struct own_receipt){0};
}

static void
on_message_found(struct server *s, struct reader *r, struct granted_msg *w, const struct entry *e)
{
    if (r->kind == READER_GRANT)
        deliver_message(s, r, w, e);
    else
        move_to_dead_letters(s, r, w, e);
}

/* Returns the first message that has not been found yet, or NULL if all have been found. */
static struct granted_msg *
next_wanted(struct reader *r)
{
    while (r->next < r->count && r->wanted[r->next].is_found)
        r->next++;
    return r->next < r->count ? &r->wanted[r->next] : NULL;
}

static struct granted_msg *
find_wanted(struct reader *r, const struct entry *e)
{
    for (struct granted_msg *w = next_wanted(r); w && w < r->wanted + r->count; w++)
        if (!w->is_found && w->mark.stream == e->mark.stream && w->mark.seq >= e->mark.seq &&
            w->mark.seq <= (e->gap_to != 0 ? e->gap_to : e->mark.seq))
            return w;
    return NULL;
}

/* Delivers messages from the coordinator's cache, and stops at the first one that is not cached. */
static void
deliver_recent(struct server *s, struct reader *r)
{
    struct reader       *dispatcher = reader_of_group(s, groups_by_id(server_groups(s), r->group));
    const struct stream *stream =
        journal_find(broker_journal(server_broker(s)), r->wanted->mark.stream);
    for (struct granted_msg *w;
         dispatcher && stream && (w = next_wanted(r)) && !is_take_full(s, r);) {
        const struct entry *found = recent_find(&dispatcher->recent, w->lsn);
        if (!found)
            return;
        struct entry e = *found;
        e.origin       = stream->origin;
        on_message_found(s, r, w, &e);
    }
}

/* Opens a session right before the first message that is still wanted. Returns false if a limit
 * prevents that. */
static bool
subscribe_to_grant(struct server *s, struct reader *r)
{
    struct mark   before = {r->wanted->mark.stream, UINT64_MAX};
    uint64_t      lsn    = UINT64_MAX;
    struct vector from;
    for (const struct granted_msg *w = r->wanted; w < r->wanted + r->count; w++) {
        if (!w->is_found && w->mark.seq <= before.seq)
            before.seq = w->mark.seq - 1;
        if (!w->is_found && w->lsn < lsn)
            lsn = w->lsn;
    }
    vector_init(&from);
    bool has_begun = vector_copy(&from, server_vector(s)) == ERR_OK &&
                     vector_set(&from, before) == ERR_OK &&
                     reader_subscribe(s, r, &from, (struct wall){0}, lsn);
    vector_fini(&from);
    return has_begun;
}

/* A session passes over some messages without a gap, and the group would wait for them without end.
 * A hook's group may have got another filter.  And a cursor that begins before the first message
 * of a stream lacks that stream, so it counts as read up to its retired head.  The rest of a stream
 * that a peer has retired never arrives. */
static void
drop_passed_messages(struct server *s, struct reader *r)
{
    const struct journal *j = broker_journal(server_broker(s));
    struct vector         passed;
    uint64_t              stamp;
    vector_init(&passed);
    if (server_services(s)->cursor(s, r->session, &passed, &stamp))
        for (struct granted_msg *w = r->wanted; w < r->wanted + r->count; w++) {
            bool is_retired = journal_has(j, w->mark) && (journal_retired(j, w->mark.stream) ||
                                                          !vector_has(&j->visible, w->mark));
            if (!w->is_found && (is_retired || vector_has(&passed, w->mark)))
                deliver_message(s, r, w, &(struct entry){.mark = w->mark, .gap_to = w->mark.seq});
        }
    vector_fini(&passed);
}

static void
begin_reading(struct server *s, struct reader *r)
{
    if (server_services(s)->fetch_open) {
        reader_fetch(s, r);
        return;
    }
    deliver_recent(s, r);
    if (r->left > 0 && !is_take_full(s, r) && !subscribe_to_grant(s, r))
        grant_give_back(s, r); /* another broker may have a free session */
}

/* If a dead letter cannot be published, it is tried again when the message's lease next expires. */
void
grant_read(struct server *s, struct reader *r)
{
    struct entry        e;
    struct granted_msg *w;
    if (r->session == 0 && !r->fetch)
        begin_reading(s, r);
    while (r->left > 0 && !is_take_full(s, r) && reader_pull(s, r, &e)) {
        const struct group *g = groups_by_id(server_groups(s), r->group);
        reader_restore_topic(g, &e);
        /* A fetch has no filter, and the group may have got another one. */
        if (r->fetch && e.gap_to == 0 && !reader_wants_topic(g, e.topic))
            e.gap_to = e.mark.seq;
        while ((w = find_wanted(r, &e)))
            on_message_found(s, r, w, &e);
    }
    if (r->left > 0 && !r->fetch && r->session != 0) /* the cache alone may have filled the take */
        drop_passed_messages(s, r);
    if (is_take_full(s, r))
        grant_give_back(s, r);
    if (own_receipt_count(r->letter) > 0)
        await_dead_letters(s, r);
    if (r->left == 0 && own_receipt_count(r->letter) == 0)
        reader_end(s, r);
}

/* ---- actions that core requests ---- */

void
grant_start(struct server *s, struct reader *collected)
{
    if (collected->count == 0)
        return;
    struct reader *r = reader_new(s, collected->group, collected->kind);
    if (r) {
        r->worker      = collected->worker;
        r->take_serial = collected->take_serial;
        r->wanted      = collected->wanted;
        r->count = r->left = collected->count;
    } else { /* another broker may have a free reader */
        grant_give_back(s, collected);
        mem_free(collected->wanted);
    }
    *collected = (struct reader){0};
}

static uint32_t
grant_capacity(const struct server *s)
{
    return server_services(s)->fetch_open ? FETCH_MSGS_MAX : GRANT_MSGS_MAX;
}

static enum reader_kind
reader_kind_of(const struct group_action *act)
{
    return act->kind == GROUP_GIVE ? READER_GRANT : READER_DEAD_LETTER;
}

static bool
fits_grant(const struct server *s, const struct reader *r, const struct group_action *act)
{
    if (r->count == 0 || r->count == grant_capacity(s) || r->kind != reader_kind_of(act) ||
        r->worker != act->worker || r->group != act->group)
        return false;
    const struct mark *first = &r->wanted[0].mark;
    return server_services(s)->fetch_open ||
           (first->stream == act->mark.stream && act->mark.seq >= first->seq &&
            act->mark.seq - first->seq < GRANT_SPAN_MAX);
}

void
grant_add(struct server *s, struct reader *next, const struct group_action *act)
{
    if (!fits_grant(s, next, act))
        grant_start(s, next);
    if (next->count == 0) {
        const struct pending_take *take =
            find_take(pool_find(&s->conns.pool, act->worker), act->group);
        next->take_serial = take ? take->serial : 0;
        next->kind        = reader_kind_of(act);
        next->group       = act->group;
        next->worker      = act->worker;
        next->wanted      = mem_resize(NULL, grant_capacity(s) * sizeof *next->wanted);
    }
    struct pending_take *waits = take_of_reader(s, next);
    if (waits) {
        waits->left++;
        next->left++;
    }
    next->wanted[next->count++] =
        (struct granted_msg){.mark = act->mark, .lsn = act->lsn, .attempt = act->attempt};
}

static int
compare_actions(const void *first, const void *second)
{
    const struct group_action *a = first, *b = second;
    if (a->group != b->group)
        return a->group < b->group ? -1 : 1;
    return mark_compare(a->mark, b->mark);
}

/* Jobs die in any order, but only neighbours share a reader.  With a reader for each job, 20,000
 * dead letters read 20,000 pages of the log, which takes a hundred times as long. */
void
grant_start_dead_letters(struct server *s, struct buf *actions)
{
    struct reader next  = {0};
    size_t        count = actions->n / sizeof(struct group_action);
    if (count == 0)
        return;
    struct group_action *act = (void *)actions->p;
    qsort(act, count, sizeof *act, compare_actions);
    for (size_t i = 0; i < count; i++)
        grant_add(s, &next, &act[i]);
    grant_start(s, &next);
    buf_fini(actions);
}

void
pending_take_on_group_ended(const struct server *s, const struct group_action *act)
{
    const struct conn   *c    = pool_find(&s->conns.pool, act->worker);
    struct pending_take *take = find_take(c, act->group);
    if (take && take->left == 0 && !conn_is_closing(c))
        end_take(take);
}

/* ---- connections ---- */

static void
enqueue_take(const struct pending_take *take)
{
    struct conn *c = take->conn;
    group_wait(groups_by_id(server_groups(c->server), take->group), pool_handle(c), take->want);
    workers_set_name(c);
    c->server->dispatch.groups->has_work = true;
}

void
server_group_wait(struct conn *c, struct group *g, uint32_t want, bool is_bound, group_given *given)
{
    struct pending_take *take = mem_new(sizeof *take);
    CHECK(!server_group_awaits(c, g));
    *take    = (struct pending_take){.next        = c->shift,
                                     .conn        = c,
                                     .group       = group_id(g),
                                     .serial      = ++c->server->dispatch.groups->take_serial,
                                     .want        = want,
                                     .is_buffered = true,
                                     .since       = server_now(c->server),
                                     .given       = given};
    c->shift = take;
    c->works = c->works || is_bound;
    if (c->program.is_counted)
        programs_note_waiting(c);
    enqueue_take(take);
    if (sock_is_hung_up(c->sock))
        dispatch_suspend_worker(c);
}

void
dispatch_suspend_worker(struct conn *c)
{
    for (struct pending_take *take = c->shift; take; take = take->next) {
        struct group *g = groups_by_id(server_groups(c->server), take->group);
        if (!group_is_waiting(g, pool_handle(c))) /* its messages are granted already */
            continue;
        group_cancel_wait(g, pool_handle(c));
        take->is_suspended = true;
        dispatch_wake(c->server);
        if (!c->front->doubted) /* this front cannot probe, and closes the connection anyway */
            continue;
        take->stays_until = mono_after(server_now(c->server), PROBE_WAIT_MS);
        sock_probe(c->sock);
    }
}

void
dispatch_resume_worker(struct conn *c)
{
    for (struct pending_take *take = c->shift; take; take = take->next)
        if (take->is_suspended) {
            take->is_suspended = false;
            take->stays_until  = mono_after(server_now(c->server), RESUMED_WAIT_MS);
            enqueue_take(take);
            dispatch_wake(c->server);
        }
}

void
dispatch_set_streaming(struct conn *c)
{
    c->shift->is_buffered = false;
}

bool
server_group_awaits(const struct conn *c, const struct group *g)
{
    return find_take(c, group_id(g)) != NULL;
}

bool
server_group_leave(struct conn *c, uint64_t group)
{
    struct pending_take *take = find_take(c, group);
    if (take && (take->left > 0 || !mono_reached(server_now(c->server), take->stays_until)))
        return false;
    if (take)
        unlink_take(take);
    mem_free(take);
    return true;
}

void
grant_give_back_unread(struct server *s, uint64_t worker)
{
    LIST_EACH(at, &s->dispatch.groups->all)
    {
        struct reader *r = LIST_OF(at, struct reader, in);
        if (r->kind == READER_GRANT && r->worker == worker)
            grant_give_back(s, r);
    }
}

/* A message that the client never saw does not count as a failed attempt. */
void
dispatch_on_conn_closed(struct conn *c)
{
    struct server *s     = c->server;
    bool           reads = c->shift != NULL;
    while (c->shift) {
        struct pending_take *take = c->shift;
        unlink_take(take);
        /* The worker may still settle the messages of its previous take on another connection, and
         * it may have got them in the millisecond in which this take began. */
        if (take->is_buffered && (take->has_delivered || c->works))
            group_take_back(groups_by_id(server_groups(s), take->group), pool_handle(c),
                            take->since);
        mem_free(take);
    }
    if (reads)
        grant_give_back_unread(s, pool_handle(c));
    if (c->works)
        groups_worker_left(server_groups(s), pool_handle(c), server_now(s));
    c->works = false;
    if (s->dispatch.groups)
        s->dispatch.groups->has_work = true;
}
