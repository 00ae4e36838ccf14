#include "core/groups/groups_restate.h"

#include "core/groups/groups_part.h"

bool
group_is_stored_outranked(const struct group *g)
{
    return g->outranked_lamport != 0 && g->outranked_lamport >= g->lamport;
}

bool
group_is_outranked_by_rewind(const struct group *g)
{
    return g->exists && g->outranked_generation < g->generation &&
           group_series_of(g->outranked_generation) == group_series_of(g->generation);
}

bool
group_needs_restating(const struct group *g)
{
    if (g->rank / 2 < g->generation) /* a definition with a higher rank is still to come */
        return false;
    return group_is_stored_outranked(g) || (g->exists && settings_differ_from_definition(g));
}

const struct group *
groups_next_to_restate(const struct groups *gs, size_t *at, struct group_definition *definition)
{
    const struct group *g = map_next(&gs->by_id, at);
    while (g && !group_needs_restating(g))
        g = map_next(&gs->by_id, at);
    if (g)
        *definition = (struct group_definition){.name        = group_name(g),
                                                .filter      = group_filter(g),
                                                .options     = g->options,
                                                .ends        = !g->exists,
                                                .is_restated = true};
    return g;
}
