/* groups_workers.c - the table of this broker's workers, and lists of them for the operator. */
#include "core/groups/groups_part.h"

static uint64_t
hash_of(uint64_t id)
{
    return hash64((struct str){(const uint8_t *)&id, sizeof id});
}

static bool
has_id(const void *worker, const void *id)
{
    return ((const struct group_worker *)worker)->id == *(const uint64_t *)id;
}

struct group_worker *
worker_find(const struct groups *gs, uint64_t id)
{
    return map_find(&gs->workers, hash_of(id), has_id, &id);
}

static struct worker_name *
new_name(void)
{
    struct worker_name *name = mem_new(sizeof *name);
    name->uses               = 1;
    return name;
}

struct group_worker *
worker_keep(struct groups *gs, uint64_t id)
{
    struct group_worker *w = worker_find(gs, id);
    if (!w) {
        w       = mem_new(sizeof *w);
        w->id   = id;
        w->name = new_name();
        list_init(&w->waits);
        map_add(&gs->workers, hash_of(id), w);
    }
    w->uses++;
    return w;
}

void
worker_drop(struct groups *gs, struct group_worker *w)
{
    if (--w->uses > 0)
        return;
    map_remove(&gs->workers, hash_of(w->id), w);
    worker_name_drop(w->name);
    mem_free(w);
}

void
groups_name_worker(struct groups *gs, uint64_t worker, struct str name)
{
    struct group_worker *w = worker_keep(gs, worker);
    size_t               n = GROUP_WORKER_BYTES - 1;
    while (n > 0 && n < name.n && (name.p[n] & 0xc0) == 0x80) /* do not cut a UTF-8 character */
        n--;
    name = str_cut(name, 0, n);
    if (w->name->uses > 1) {
        worker_name_drop(w->name);
        w->name = new_name();
    }
    memcpy(w->name->text, name.p, name.n);
    w->name->text[name.n] = '\0';
    worker_drop(gs, w);
}

void
groups_set_worker_grace(struct groups *gs, uint64_t worker, uint64_t ms)
{
    struct group_worker *w = worker_find(gs, worker);
    if (w)
        w->grace_ms = ms;
}

bool
group_worker_has_suspect(const struct group *g, uint64_t worker)
{
    const struct group_worker *w  = worker_find(g->all, worker);
    const struct group_item   *it = w && w->suspect.seq != 0 ? group_item(g, w->suspect) : NULL;
    return it && it->by == w && !it->is_ending;
}

/* ---- listing the workers ---- */

struct listing {
    uint64_t                  round;
    uint32_t                  count, most;
    struct group_worker_load *at;
};

static void
list_worker(struct listing *l, struct group_worker *w, struct mono since, uint32_t messages)
{
    if (w->round != l->round) {
        w->round = l->round;
        w->index = l->count++;
        if (w->index < l->most)
            l->at[w->index] = (struct group_worker_load){str_of(w->name->text), 0, since};
    }
    if (w->index < l->most)
        l->at[w->index].messages += messages;
}

uint32_t
group_list_workers(struct group *g, struct group_worker_load *at, uint32_t most)
{
    struct listing l = {.round = ++g->all->listings, .most = most, .at = at};
    LIST_EACH(in, &g->leases)
    {
        const struct group_item *it = LIST_OF(in, struct group_item, lease);
        list_worker(&l, it->by, it->since, 1);
    }
    LIST_EACH(in, &g->waiters)
    {
        const struct group_waiter *w = LIST_OF(in, struct group_waiter, in);
        list_worker(&l, w->by, w->since, 0);
    }
    return l.count;
}

bool
group_lease_holder(const struct group *g, struct mark m, struct group_worker_load *load)
{
    const struct group_item *it = group_item(g, m);
    if (!it || !it->by)
        return false;
    *load = (struct group_worker_load){str_of(it->by_name->text), 1, it->since};
    return true;
}
