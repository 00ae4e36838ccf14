#include "cli/data/origins.h"

#include "base/hash.h"
#include "store/statistics/statistics.h"

/* Far below the first limit, the import fails for the number of its series. */
enum { SERIES_MAX = 4 * STATISTICS_SERIES_MAX, COLLECTORS_MAX = 1000 };

struct noted_origin {
    struct noted_origin *next;
    struct origin        origin;
    struct span          times;
};

void
origins_note(struct origins *all, struct str topic, struct str field, struct origin origin,
             int64_t ms)
{
    uint64_t             hash  = 31 * hash64(topic) + hash64(field);
    struct noted_origin *first = map_get(&all->by_series, hash), **own = &first;
    uint32_t             count = 0;
    if (!first && all->by_series.count == SERIES_MAX)
        return;
    for (; *own && (*own)->origin.collector != origin.collector; count++)
        own = &(*own)->next;
    if (!*own) {
        *own  = arena_take(&all->arena, sizeof **own);
        **own = (struct noted_origin){NULL, origin, SPAN_NONE};
        if (count == 0)
            map_add(&all->by_series, hash, first);
    }
    (*own)->times = span_hull((*own)->times, (struct span){ms, ms + 1});
    for (const struct noted_origin *other = first; other && all->mixed_line == 0;
         other                            = other->next)
        if (other->origin.series != origin.series || count == COLLECTORS_MAX ||
            (other != *own && span_meets(other->times, (*own)->times)))
            all->mixed_line = other->origin.line;
}

void
origins_fini(struct origins *all)
{
    map_fini(&all->by_series);
    arena_fini(&all->arena);
}
