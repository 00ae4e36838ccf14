#include "server/dispatch/own_worker.h"

#include "server/dispatch/dispatch_private.h"

#include <stdlib.h>

static struct group *
group_of(const struct own_worker *w)
{
    return groups_by_id(server_groups(w->server), w->group);
}

void
own_worker_add(struct server *s, struct own_worker *w)
{
    w->server = s;
    w->id     = OWN_WORKER_BIT | ++s->dispatch.groups->take_serial;
    list_push_back(&s->dispatch.groups->own_workers, &w->link);
}

void
own_worker_remove(struct own_worker *w)
{
    group_cancel_wait(group_of(w), w->id);
    group_take_back(group_of(w), w->id, (struct mono){0});
    list_remove(&w->link);
    dispatch_wake(w->server);
}

void
own_worker_ask(struct own_worker *w, uint32_t count)
{
    struct group *g = group_of(w);
    if (group_is_waiting(g, w->id) == (count > 0))
        return;
    if (count > 0) {
        group_wait(g, w->id, count);
        groups_name_worker(server_groups(w->server), w->id, group_name(g));
    } else {
        group_cancel_wait(g, w->id);
    }
    dispatch_wake(w->server);
}

static int
compare_leases(const void *first, const void *second)
{
    struct mark a = ((const struct own_lease *)first)->mark;
    struct mark b = ((const struct own_lease *)second)->mark;
    if (a.stream != b.stream)
        return a.stream < b.stream ? -1 : 1;
    return (a.seq > b.seq) - (a.seq < b.seq);
}

/* Only neighbours of one stream share a reader, so the leases are sorted first. */
void
own_worker_fetch(struct own_worker *w, struct own_lease *leases, uint32_t count)
{
    struct reader       next = {0};
    struct group_action act  = {.kind = GROUP_GIVE, .group = w->group, .worker = w->id};
    qsort(leases, count, sizeof *leases, compare_leases);
    for (uint32_t i = 0; i < count; i++) {
        act.mark    = leases[i].mark;
        act.lsn     = leases[i].lsn;
        act.attempt = leases[i].attempt;
        grant_add(w->server, &next, &act);
    }
    grant_start(w->server, &next);
    dispatch_wake(w->server);
}

void
own_worker_cancel_fetches(struct own_worker *w)
{
    grant_give_back_unread(w->server, w->id);
    dispatch_wake(w->server);
}

bool
own_worker_is_open(const struct own_worker *w, struct own_lease lease)
{
    const struct group *g = group_of(w);
    return group_is_leased_to(g, lease.mark, w->id, lease.attempt) && !group_is_done(g, lease.mark);
}

void
own_worker_settle(struct own_worker *w, struct own_lease lease, struct group_ending how)
{
    struct group *g = group_of(w);
    if (group_is_leased_to(g, lease.mark, w->id, lease.attempt))
        (void)!group_settle(g, lease.mark, &how,
                            server_now(w->server)); /* it may be done already */
    dispatch_wake(w->server);
}

static struct own_worker *
find_worker(const struct server *s, uint64_t id)
{
    LIST_EACH(node, &s->dispatch.groups->own_workers)
    {
        if (LIST_OF(node, struct own_worker, link)->id == id)
            return LIST_OF(node, struct own_worker, link);
    }
    return NULL;
}

void
own_worker_on_grant(struct server *s, const struct group_action *act)
{
    struct own_worker *w = find_worker(s, act->worker);
    if (w)
        w->on_lease(w->ctx, (struct own_lease){act->mark, act->lsn, act->attempt});
}

void
own_worker_on_fetched(struct server *s, uint64_t worker, struct mark mark, const struct entry *e)
{
    struct own_worker *w = find_worker(s, worker);
    if (w)
        w->on_fetched(w->ctx, mark, e);
}
