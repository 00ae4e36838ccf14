/* groups_ordering.c - order: of the messages whose topics share their first levels, one goes at a
 * time.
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
has_id(const void *order_key, const void *id)
{
    return ((const struct group_order_key *)order_key)->id == *(const uint64_t *)id;
}

/* Even, since it is the state of an open message in a record, where 1 says "done". */
uint64_t
ordering_key_of_topic(struct str topic, uint64_t levels)
{
    size_t end = 0;
    for (; end < topic.n && (topic.p[end] != '/' || --levels > 0); end++)
        ;
    return (hash64(str_cut(topic, 0, end)) | 2) & ~UINT64_C(1);
}

struct group_item *
ordering_first(const struct group_order_key *order_key)
{
    return list_is_empty(&order_key->items)
               ? NULL
               : LIST_OF(order_key->items.next, struct group_item, in_order_key);
}

bool
ordering_allows(const struct group *g, const struct group_item *it)
{
    uint64_t others = it->order_key->held - (it->state == ITEM_HELD);
    return g->options.ordered_by == 0 || (others == 0 && ordering_first(it->order_key) == it);
}

void
ordering_remove(struct group *g, struct group_item *it)
{
    struct group_order_key *order_key = it->order_key;
    it->order_key                     = &g->unknown_key;
    list_remove(&it->in_order_key);
    if (order_key == &g->unknown_key)
        return;
    if (!list_is_empty(&order_key->items)) {
        dispatcher_update_state(g, ordering_first(order_key));
        return;
    }
    map_remove(&g->order_keys, order_key->id, order_key);
    mem_free(order_key);
}

void
ordering_add(struct group *g, struct group_item *it, uint64_t id)
{
    struct group_order_key *order_key = map_find(&g->order_keys, id, has_id, &id);
    if (!order_key) {
        order_key     = mem_new(sizeof *order_key);
        order_key->id = id;
        list_init(&order_key->items);
        map_add(&g->order_keys, id, order_key);
    }
    dispatcher_set_state(g, it, ITEM_NONE);
    it->order_key = order_key;
    list_push_back(&order_key->items, &it->in_order_key);
    /* A sum has them in this order. */
    list_remove(&it->all);
    list_push_back(&g->item, &it->all);
    dispatcher_update_state(g, it);
}

/* A record of an older release has no lanes, and two brokers may have made the group at once, each
 * with another order. */
void
ordering_assign_missing(struct group *g)
{
    LIST_EACH(at, &g->item)
    {
        struct group_item *it  = LIST_OF(at, struct group_item, all);
        const struct str   own = {(const uint8_t *)&it->mark, sizeof it->mark};
        if (g->options.ordered_by > 0 && !it->done && it->order_key == &g->unknown_key &&
            vector_has(&g->seen, it->mark))
            ordering_add(g, it, ordering_key_of_topic(own, UINT64_MAX));
        else
            dispatcher_update_state(g, it);
    }
}
