/* query_room.h - counts the memory of one running query against the budget that all queries share.
 *
 * A query cannot know its need in advance.  So it begins with a *seat*, which suffices for an
 * ordinary panel, and takes whatever else it needs from a common *pool*.  A room never shrinks
 * while its query runs.  history/server/query_budget.h decides when a query may begin. */
#ifndef HISTORY_SERIES_QUERY_ROOM_H
#define HISTORY_SERIES_QUERY_ROOM_H

#include <stdatomic.h>
#include <stddef.h>

enum { QUERY_SEAT_BYTES = 512 << 10 };

struct query_pool {
    atomic_size_t bytes, used_bytes;
};

struct query_room {
    struct query_pool *pool;
    size_t             pool_bytes;   /* that the query has taken */
    size_t             denied_bytes; /* 0, or how much of the pool it has asked for in vain */
};

static inline bool
query_pool_take(struct query_pool *pool, size_t bytes)
{
    size_t used = atomic_load(&pool->used_bytes);
    while (bytes == 0 || used + bytes <= pool->bytes)
        if (atomic_compare_exchange_weak(&pool->used_bytes, &used, used + bytes))
            return true;
    return false;
}

/* Call it with all the memory of the query, on whichever thread works on the query.  Returns false
 * if the query has to stop.  The call is cheap enough for each reading. */
static inline bool
query_room_hold(struct query_room *room, size_t bytes)
{
    if (bytes <= QUERY_SEAT_BYTES + room->pool_bytes)
        return true;
    size_t needed = bytes - bytes % QUERY_SEAT_BYTES;
    if (!query_pool_take(room->pool, needed - room->pool_bytes)) {
        room->denied_bytes = needed;
        return false;
    }
    room->pool_bytes = needed;
    return true;
}

/* Returns true if the query has stopped, and would not even fit alone. */
static inline bool
query_room_is_too_large(const struct query_room *room)
{
    return room->denied_bytes > room->pool->bytes;
}

#define QUERY_TOO_LARGE                                                                            \
    "the query needs more memory than this broker has for queries: shorten the range, choose "     \
    "fewer series, or use a longer interval"
#define QUERY_CROWDED_OUT "other queries use the broker's memory for queries: try again soon"

#endif
