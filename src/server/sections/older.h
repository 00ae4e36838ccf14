/* older.h - remembers which members run release 0.3.0.
 *
 * Core learns a member's release from a link, and assumes the newest release until then.  After a
 * restart, it would thus allow shared sections and corrections that an absent member cannot follow.
 * So a broker with shared sections or statistics writes a record for each older member that it
 * links to.  The record is deleted when that member has been upgraded.
 *
 * A member that no such broker has ever linked to counts as new.  Otherwise a cluster of new
 * brokers could refuse changes only because one broker is down. */
#ifndef SERVER_SECTIONS_OLDER_H
#define SERVER_SECTIONS_OLDER_H

#include <stdbool.h>

struct server;

/* Updates the records from the present links.  Call it regularly. */
void older_note_members(struct server *s);
/* Returns true if a member is known to run 0.3.0 or earlier.  Needs the embedded engine. */
bool older_has_member(const struct server *s);

#endif
