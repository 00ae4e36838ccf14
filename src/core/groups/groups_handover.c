/* groups_handover.c - the stopping broker's part of groups_handover.h.  groups_table.c reads and
 * writes the entries, and groups_lease.c adopts the leases. */
#include "core/groups/groups_handover.h"

#include "core/groups/groups_part.h"

bool
groups_can_hand_over(const struct groups *gs, groups_lease_limit_ms *limit_ms, const void *ctx)
{
    size_t at = 0;
    for (const struct group *g; (g = groups_next(gs, &at));)
        LIST_EACH(in, &g->leases)
        {
            const struct group_item *it = LIST_OF(in, struct group_item, lease);
            if (!it->is_ending && limit_ms(ctx, it->worker) == 0)
                return false;
        }
    return true;
}

void
groups_hand_over(struct groups *gs, groups_lease_limit_ms *limit_ms, const void *ctx,
                 struct mono now)
{
    size_t at = 0;
    for (struct group *g; (g = groups_next(gs, &at));)
        LIST_EACH(in, &g->item)
        {
            struct group_item *it    = LIST_OF(in, struct group_item, all);
            struct mono        until = it->by ? it->until : it->handed_over_until;
            if (it->done || it->is_ending || it->is_handed_over || mono_reached(now, until))
                continue;
            uint64_t left_ms = mono_since(until, now);
            uint64_t most_ms = it->by ? limit_ms(ctx, it->worker) : UINT64_MAX;
            if (most_ms == 0)
                continue;
            it->is_handed_over = true;
            it->how.end        = GROUP_LATER;
            it->how.delay_ms   = left_ms < most_ms ? left_ms : most_ms;
            list_remove(&it->end);
            list_push_back(&g->ends, &it->end);
            group_wake(g);
        }
}
