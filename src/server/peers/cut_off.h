/* cut_off.h - finds out which members a reload has cut off by removing a cluster key.
 *
 * A link proves only that the member has the one key which the handshake of that link has used.
 * The reload therefore closes every link that rests on a removed key.  A member that has a
 * remaining key links again within milliseconds, long before it would count as unreachable.  The
 * members that stay away for ROSTER_HEARD_MS are those that the operator has to hear of. */
#ifndef SERVER_PEERS_CUT_OFF_H
#define SERVER_PEERS_CUT_OFF_H

#include "core/types/types_frame.h"

struct server;

/* The members whose links were closed, and which have not linked again. */
struct cut_off {
    struct addr member[MEMBERS_MAX];
    uint32_t    count;
    struct mono deadline;
};

/* Closes the links that the present cluster keys do not allow, and notes their members. */
void cut_off_begin(struct server *s);
/* Returns true while some of these members may still link again in time. */
bool cut_off_is_undecided(struct server *s);
/* Logs a warning for each member that has not linked again, and forgets them all. */
void cut_off_report(struct server *s);

#endif
