#include "core/groups/groups_awake.h"

#include "core/groups/groups_part.h"

bool
group_is_awake(const struct group *g)
{
    return !list_is_empty(&g->awake);
}

void
group_wake(struct group *g)
{
    g->was_woken = true;
    if (g->exists && !group_is_awake(g))
        list_push_back(&g->all->awake, &g->awake);
}

void
groups_wake_all(struct groups *gs)
{
    size_t at = 0;
    for (struct group *g; (g = groups_next(gs, &at));)
        group_wake(g);
}

struct group *
groups_next_awake(const struct groups *gs, const struct group *g)
{
    struct list *next = g ? g->awake.next : gs->awake.next;
    return next == &gs->awake ? NULL : LIST_OF(next, struct group, awake);
}

void
groups_let_sleep(struct groups *gs)
{
    uint32_t count = 0;
    if (gs->leads && !groups_is_informed_leader(gs)) /* the turn could not grant anything */
        return;
    LIST_EACH(at, &gs->awake)
    {
        struct group *g = LIST_OF(at, struct group, awake);
        if (++count > GROUPS_FEW && !g->was_woken && !g->is_changed &&
            !group_is_write_due(g, gs->now))
            list_remove(at);
        g->was_woken = false;
    }
}
