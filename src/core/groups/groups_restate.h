/* groups_restate.h - finds the groups whose stored definition is not the one that counts.
 *
 * The store keeps only the newest definition of a group.  After a cut, that one may be wrong:
 *
 * - It is *outranked* if it changes or deletes a group that the other side has deleted, or deleted
 *   and created anew (groups_table.c).  A broker that restarts or joins would get the old group.
 * - It lacks an option that the other side has changed (groups_settings.h).  Releases up to 0.4.0
 *   would not see that change.
 *
 * Every broker that notices this *restates* the definition: it publishes the one that counts again,
 * which makes it the newest.  All of them publish the same, so their order does not matter. */
#ifndef CORE_GROUPS_GROUPS_RESTATE_H
#define CORE_GROUPS_GROUPS_RESTATE_H

#include "core/groups/groups.h"

/* Iterates as groups_next() does, but over the groups that need restating, including deleted ones.
 * Sets *definition to what the caller has to publish; it borrows from the group. */
const struct group *groups_next_to_restate(const struct groups *gs, size_t *at,
                                           struct group_definition *definition);
/* Stays true until the restated definition has been applied. */
bool group_needs_restating(const struct group *g);
bool group_is_stored_outranked(const struct group *g);
/* Returns true if the outranked definition has only missed a rewind, so that its changes count. */
bool group_is_outranked_by_rewind(const struct group *g);

#endif
