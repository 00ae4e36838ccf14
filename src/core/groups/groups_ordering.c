/* groups_ordering.c - ordered groups: messages with the same key are handed out one at a time.
 *
 * The ordering key of a message is the first `ordered_by` levels of its topic.  With 2 levels,
 * "order/17/paid" has to wait for "order/17/created", but "order/18/created" does not.
 *
 * Only the first open message of a key may be handed out, and only while no worker holds another
 * message with that key.  Both tests are needed: after a change of coordinator or a network cut, a
 * worker may hold a message that is not the first.
 *
 * A worker may also hold a message that is done.  For example, a broker stores a result and crashes
 * before its peers have it, the message is handed out again, and then the broker returns.  Such a
 * repeat keeps its place in its key until the worker has settled it.  If the dispatcher no longer
 * knows the key, the whole group waits for that worker.
 *
 * The dispatcher learns the key of a message when it reads the message from the log, and its
 * successor learns the key from the snapshot (groups_table.c).  The messages of a key are listed in
 * the order in which their keys became known.  The messages of each stream are read in order. */
#include "core/groups/groups_part.h"

#include "base/hash.h"

static bool
has_id(const void *order_key, const void *id)
{
    return ((const struct group_order_key *)order_key)->id == *(const uint64_t *)id;
}

/* The id is even and not 0, because a snapshot stores it as the state of an open message, where 0
 * means "open without a key" and 1 means "done". */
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
    /* A snapshot lists the items in the order of g->item, which must match their order in the
     * key. */
    list_remove(&it->all);
    list_push_back(&g->item, &it->all);
    dispatcher_update_state(g, it);
}

/* Keys can be missing for two reasons: the snapshots of older releases have none, and two brokers
 * may have created the group at the same time with different values of `ordered_by`. */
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
