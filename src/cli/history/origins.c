#include "cli/history/origins.h"

#include "base/hash.h"
#include "history/store/statistics.h"

/* Far below the first limit, the import fails for the number of its series. */
enum { NOTED_MAX = 4 * STATISTICS_SERIES_MAX, SERIES_ORIGINS_MAX = 1000 };

/* An origin may pause while another one takes its place, but only a few times, and for long. */
enum { SPELLS_MAX = 8, PAUSES_MAX = 64, PAUSE_INTERVALS = 10 }; /* of an origin; of a series */

/* The lines of an origin between two pauses. */
struct spell {
    struct spell *next;
    struct origin origin;
    struct span   times, *all_times; /* the latter: also of its other spells and fields */
    int64_t       interval_ms;       /* the longest step by which `times` has grown */
    uint32_t      number;            /* among the spells of its origin */
};

static bool
are_same(struct origin a, struct origin b)
{
    return a.series == b.series && a.collector == b.collector;
}

static struct span *
find_times(struct origins *all, struct origin origin)
{
    const uint64_t hash  = 31 * origin.series + origin.collector;
    struct span   *times = map_get(&all->times, hash);
    if (!times) {
        map_add(&all->times, hash, times = arena_take(&all->arena, sizeof *times));
        *times = SPAN_NONE;
    }
    return times;
}

/* Returns NULL if the series has too many spells. */
static struct spell *
find_spell(struct origins *all, uint64_t hash, struct origin origin, int64_t ms)
{
    struct spell *first = map_get(&all->by_series, hash), **end = &first, *own = NULL;
    uint32_t      count = 0;
    for (; *end; end = &(*end)->next, count++)
        own = are_same((*end)->origin, origin) ? *end : own;
    const int64_t step_ms = own ? time_max(own->times.from - ms, ms + 1 - own->times.until) : 0;
    if (own && (own->number == SPELLS_MAX || count >= PAUSES_MAX || own->interval_ms == 0 ||
                step_ms < time_max(HOUR_MS, PAUSE_INTERVALS * own->interval_ms))) {
        own->interval_ms = time_max(own->interval_ms, step_ms);
        return own;
    }
    if (count == SERIES_ORIGINS_MAX + PAUSES_MAX)
        return NULL;
    *end  = arena_take(&all->arena, sizeof **end);
    **end = (struct spell){NULL, origin, SPAN_NONE, find_times(all, origin),
                           .number = own ? own->number + 1 : 1};
    if (count == 0)
        map_add(&all->by_series, hash, first);
    return *end;
}

void
origins_note(struct origins *all, struct str topic, struct str field, struct origin origin,
             int64_t ms)
{
    const uint64_t      hash  = 31 * hash64(topic) + hash64(field);
    const struct spell *other = map_get(&all->by_series, hash);
    if (all->mixed.first > 0 || (!other && all->by_series.count == NOTED_MAX))
        return;
    struct spell *own = find_spell(all, hash, origin, ms);
    if (own) {
        own->times      = span_hull(own->times, (struct span){ms, ms + 1});
        *own->all_times = span_hull(*own->all_times, own->times);
    }
    for (; other && all->mixed.first == 0; other = other->next) {
        const struct line_pair pair = {other->origin.line, origin.line};
        if (!own || (!are_same(other->origin, origin) && span_meets(other->times, own->times)))
            all->mixed = pair;
        if (other->origin.series != origin.series && all->joined.first == 0)
            all->joined = pair;
    }
}

void
origins_finish(struct origins *all)
{
    size_t at = 0;
    for (const struct spell *o; all->mixed.first == 0 && (o = map_next(&all->by_series, &at));)
        for (const struct spell *brief = NULL; o && all->mixed.first == 0; o = o->next) {
            if (o->all_times->until - o->all_times->from > 1)
                continue;
            if (brief && brief->origin.series != o->origin.series)
                all->mixed = (struct line_pair){brief->origin.line, o->origin.line};
            brief = o;
        }
}

void
origins_fini(struct origins *all)
{
    map_fini(&all->by_series);
    map_fini(&all->times);
    arena_fini(&all->arena);
}
