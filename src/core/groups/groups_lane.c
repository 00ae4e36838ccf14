/* groups_lane.c - order: of the messages whose topics share their first levels, one goes at a time.
 *
 * Such messages are a lane.  The first of them that is open may go, unless another one is with a
 * worker: after a change of the coordinator, or a cut, that need not be the first.
 *
 * The coordinator learns the lane of a message when it reads it, and its successor from the record
 * that sums up (groups_table.c).  A lane has its messages in the order in which they became known
 * so; those of each stream are read in order. */
#include "core/groups/groups_part.h"

#include "base/hash.h"

static bool
has_id(const void *lane, const void *id)
{
    return ((const struct group_lane *)lane)->id == *(const uint64_t *)id;
}

/* Even, since it is the state of an open message in a record, where 1 says "done". */
uint64_t
lane_of_topic(struct str topic, uint64_t levels)
{
    size_t end = 0;
    for (; end < topic.n && (topic.p[end] != '/' || --levels > 0); end++)
        ;
    return (hash64(str_cut(topic, 0, end)) | 2) & ~UINT64_C(1);
}

struct group_item *
lane_first(const struct group_lane *lane)
{
    return list_is_empty(&lane->items) ? NULL
                                       : LIST_OF(lane->items.next, struct group_item, in_lane);
}

bool
lane_lets_go(const struct group *g, const struct group_item *it)
{
    uint64_t others = it->lane->held - (it->place == PLACE_HELD);
    return g->options.ordered_by == 0 || (others == 0 && lane_first(it->lane) == it);
}

void
lane_leave(struct group *g, struct group_item *it)
{
    struct group_lane *lane = it->lane;
    it->lane                = &g->unread;
    list_remove(&it->in_lane);
    if (lane == &g->unread)
        return;
    if (!list_is_empty(&lane->items)) {
        office_sort(g, lane_first(lane));
        return;
    }
    map_remove(&g->lanes, lane->id, lane);
    mem_free(lane);
}

void
lane_enter(struct group *g, struct group_item *it, uint64_t id)
{
    struct group_lane *lane = map_find(&g->lanes, id, has_id, &id);
    if (!lane) {
        lane     = mem_new(sizeof *lane);
        lane->id = id;
        list_init(&lane->items);
        map_add(&g->lanes, id, lane);
    }
    office_move(g, it, PLACE_NONE);
    it->lane = lane;
    list_push_back(&lane->items, &it->in_lane);
    /* A sum has them in this order. */
    list_remove(&it->all);
    list_push_back(&g->item, &it->all);
    office_sort(g, it);
}

/* A record of an older release has no lanes, and two brokers may have made the group at once, each
 * with another order. */
void
lanes_complete(struct group *g)
{
    LIST_EACH(at, &g->item)
    {
        struct group_item *it  = LIST_OF(at, struct group_item, all);
        const struct str   own = {(const uint8_t *)&it->mark, sizeof it->mark};
        if (g->options.ordered_by > 0 && !it->done && it->lane == &g->unread &&
            vector_has(&g->seen, it->mark))
            lane_enter(g, it, lane_of_topic(own, UINT64_MAX));
        else
            office_sort(g, it);
    }
}
