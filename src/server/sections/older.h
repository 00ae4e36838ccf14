/* older.h - tells whether a member may still run release 0.3.0.
 *
 * That release cannot follow shared sections and corrections.  Core learns a member's release from
 * a link, so after a restart it knows nothing about a member that is down.  A broker with shared
 * sections or statistics therefore writes a record for each up-to-date member that it links to.
 * An absent member counts as older unless it has such a record. */
#ifndef SERVER_SECTIONS_OLDER_H
#define SERVER_SECTIONS_OLDER_H

#include <stdbool.h>

struct server;

/* Updates the records from the present links.  Call it regularly. */
void older_note_members(struct server *s);
/* Returns true if a member runs 0.3.0 or earlier, or may do so.  Needs the embedded engine. */
bool older_has_member(const struct server *s);

#endif
