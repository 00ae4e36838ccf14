/* groups_pause.h - a paused group hands out no messages; its leases go on.
 *
 * The record "group/ID/paused" has the body "GENERATION PAUSED".  It is apart from the definition,
 * so that a worker that defines its group at each start resumes nothing, and so that a pause
 * survives a change of the options on the other side of a cut.  The newest record counts, but only
 * for its series of generations: it outlasts a rewind, but not the deletion of the group. */
#ifndef CORE_GROUPS_GROUPS_PAUSE_H
#define CORE_GROUPS_GROUPS_PAUSE_H

#include "core/groups/groups.h"

enum pause_record {
    PAUSE_END,
    PAUSE_BEGIN,
    PAUSE_DELETE, /* follows the definition that removes the group */
};

/* Appends the headers and the body of the record, or returns false if the group needs none. */
bool group_write_pause(const struct group *g, enum pause_record kind, struct buf *headers,
                       struct buf *body);

/* ---- for the rest of this folder ---- */

/* Applies the record, if it is that of a pause. */
void pause_on_record(struct groups *gs, const struct record *r);

#endif
