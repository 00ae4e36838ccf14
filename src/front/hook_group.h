/* hook_group.h - tells the work group of a hook from the groups of clients.
 *
 * The hook [hook "door"] keeps its progress in the group "hook.door".  Clients may look at that
 * group, but not use or change it.  The name cannot be the mark of such a group: clients may have
 * made groups with any valid name, and a coordinator of an older release ignores all other names.
 * So the mark is a lease of ten years, whereas a client can ask for one day at most.  A hook needs
 * no shorter lease, because it settles each message itself, or dies together with its broker.
 *
 * If a client's group has the name already, the hook uses the spare name "hook_.door" from then on.
 * Clients cannot make groups with such names. */
#ifndef FRONT_HOOK_GROUP_H
#define FRONT_HOOK_GROUP_H

#include "core/groups/groups.h"

#define HOOK_GROUP_PREFIX "hook."
#define HOOK_SPARE_PREFIX "hook_."
#define HOOK_LEASE_MS (UINT64_C(3650) * 24 * 3600 * 1000)

struct server;

static inline bool
group_belongs_to_hook(const struct group *g)
{
    return group_options_of(g)->lease_ms == HOOK_LEASE_MS;
}

/* Returns whether a reachable broker has the section of the hook to which `g` belongs. */
bool server_has_hook_of(struct server *s, const struct group *g);

#endif
